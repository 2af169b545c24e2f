package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"spoor/server/access/privacy"
	"spoor/tools/internal/client"
)

// privacyCmd groups the commands for requests of people about their data.
type privacyCmd struct {
	List        privacyListCmd        `cmd:"" help:"List requests by their deadline."`
	Request     privacyRequestCmd     `cmd:"" help:"Record a request."`
	Copy        privacyCopyCmd        `cmd:"" help:"Download everything that is known of a user."`
	Finish      privacyFinishCmd      `cmd:"" help:"Finish a request. That of a deletion deletes the user."`
	Certificate privacyCertificateCmd `cmd:"" help:"Download the certificate of a deletion."`
	Verify      privacyVerifyCmd      `cmd:"" help:"Check a certificate, without a server."`
	Scan        privacyScanCmd        `cmd:"" help:"Find properties with personal data."`
}

type privacyListCmd struct {
	jsonFlag
}

// Run implements the command.
func (x *privacyListCmd) Run(ctx context.Context, env *environment) error {
	var list struct {
		Requests []privacy.Request `json:"requests"`
	}
	if done, err := x.ask(ctx, env, client.Request{Path: "/api/privacy/requests"}, &list); done {
		return err
	}
	rows := [][]string{{"ID", "KIND", "USER", "REFERENCE", "DUE", "STATE"}}
	for _, r := range list.Requests {
		rows = append(rows, []string{r.ID, r.Kind, cmp.Or(r.User, "-"), cmp.Or(r.Reference, "-"), r.Due.Format(time.DateOnly), r.State})
	}
	return env.list(rows, "No requests.")
}

type privacyRequestCmd struct {
	Kind      string `arg:"" help:"What the person asks for: ${enum}." enum:"access,correction,deletion,objection,restriction"`
	User      string `arg:"" help:"ID of the user."`
	Reference string `help:"Number of the request elsewhere, such as that of a ticket." placeholder:"TEXT"`
}

// Run implements the command.
func (x *privacyRequestCmd) Run(ctx context.Context, env *environment) error {
	body := map[string]string{"kind": x.Kind, "user": x.User, "reference": x.Reference}
	var made privacy.Request
	if err := env.call(ctx, client.Request{Method: http.MethodPost, Path: "/api/privacy/requests", Body: body}, &made); err != nil {
		return err
	}
	return env.printf("%s is due on %s\n", made.ID, made.Due.Format(time.DateOnly))
}

type privacyCopyCmd struct {
	User string `arg:"" help:"ID of the user."`
	Out  string `help:"File to write." default:"personal-data.zip" type:"path" placeholder:"FILE"`
}

// Run implements the command.
func (x *privacyCopyCmd) Run(ctx context.Context, env *environment) error {
	server, err := env.connect(1, time.Minute)
	if err != nil {
		return err
	}
	defer server.Close()
	body, err := server.Open(ctx, client.Request{Path: "/api/users/" + url.PathEscape(x.User) + "/copy"})
	if err != nil {
		return err
	}
	defer body.Close()
	file, err := os.OpenFile(x.Out, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(file, body)
	if err = errors.Join(err, file.Close()); err != nil {
		return errors.Join(err, os.Remove(x.Out))
	}
	return env.printf("%s\n", x.Out)
}

type privacyFinishCmd struct {
	ID     string `arg:"" help:"ID of the request."`
	Refuse bool   `help:"Refuse the request. Say why with --note."`
	Note   string `help:"What was done." placeholder:"TEXT"`
	Yes    bool   `help:"Do not ask."`
}

// Run implements the command.
func (x *privacyFinishCmd) Run(ctx context.Context, env *environment) error {
	if !x.Yes && !x.Refuse {
		if err := env.confirm("If this is a deletion, the user is deleted with all events. That cannot be undone."); err != nil {
			return err
		}
	}
	body := map[string]any{"refuse": x.Refuse, "note": x.Note}
	var done privacy.Request
	if err := env.call(ctx, client.Request{Method: http.MethodPost, Path: "/api/privacy/requests/" + url.PathEscape(x.ID) + "/finish", Body: body}, &done); err != nil {
		return err
	}
	return env.printf("%s: %s\n", done.Kind, done.State)
}

type privacyCertificateCmd struct {
	ID string `arg:"" help:"ID of the request."`
}

// Run implements the command.
func (x *privacyCertificateCmd) Run(ctx context.Context, env *environment) error {
	return env.showResponse(ctx, client.Request{Path: "/api/privacy/requests/" + url.PathEscape(x.ID) + "/certificate"})
}

type privacyVerifyCmd struct {
	File string `arg:"" help:"File with the certificate." type:"existingfile"`
}

// Run implements the command.
func (x *privacyVerifyCmd) Run(env *environment) error {
	text, err := os.ReadFile(x.File)
	if err != nil {
		return err
	}
	signature := strings.TrimSpace(string(text))
	var whole struct {
		Signature string `json:"signature"`
	}
	if json.Unmarshal(text, &whole) == nil && whole.Signature != "" {
		signature = whole.Signature
	}
	certificate, key, err := privacy.Verify(signature)
	if err != nil {
		return err
	}
	if err := json.NewEncoder(env.Stdout).Encode(certificate); err != nil {
		return err
	}
	env.notef("The signature is valid. Compare its key with that of the server, GET /api/privacy/key:\n%x\n", key)
	return nil
}

type privacyScanCmd struct{}

// Run implements the command.
func (x *privacyScanCmd) Run(ctx context.Context, env *environment) error {
	var found struct {
		Findings []privacy.Finding `json:"findings"`
	}
	if err := env.call(ctx, client.Request{Path: "/api/privacy/scan"}, &found); err != nil {
		return err
	}
	rows := [][]string{{"PROPERTY", "LOOKS LIKE"}}
	for _, f := range found.Findings {
		rows = append(rows, []string{f.Field, f.Class})
	}
	return env.list(rows, "No personal data found in a sample of the events.")
}
