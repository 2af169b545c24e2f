package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"spoor/server/access/privacy"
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
	JSON bool `help:"Print the response as JSON." name:"json"`
}

// Run implements the command.
func (x *privacyListCmd) Run(ctx context.Context, c *adminConsole) error {
	var list struct {
		Requests []privacy.Request `json:"requests"`
	}
	answer, err := c.call(ctx, http.MethodGet, "/api/privacy/requests", nil, nil, &list)
	if err != nil {
		return err
	}
	if x.JSON {
		return c.show(answer)
	}
	if len(list.Requests) == 0 {
		_, err := fmt.Fprintln(c.Stdout, "No requests.")
		return err
	}
	rows := [][]string{{"ID", "KIND", "USER", "REFERENCE", "DUE", "STATE"}}
	for _, r := range list.Requests {
		rows = append(rows, []string{r.ID, r.Kind, cmp.Or(r.User, "-"), cmp.Or(r.Reference, "-"), r.Due.Format(time.DateOnly), r.State})
	}
	return c.table(rows)
}

type privacyRequestCmd struct {
	Kind      string `arg:"" help:"What the person asks for: ${enum}." enum:"access,correction,deletion,objection,restriction"`
	User      string `arg:"" help:"ID of the user."`
	Reference string `help:"Number of the request elsewhere, such as that of a ticket." placeholder:"TEXT"`
}

// Run implements the command.
func (x *privacyRequestCmd) Run(ctx context.Context, c *adminConsole) error {
	body, err := json.Marshal(map[string]string{"kind": x.Kind, "user": x.User, "reference": x.Reference})
	if err != nil {
		return err
	}
	var made privacy.Request
	if _, err := c.call(ctx, http.MethodPost, "/api/privacy/requests", nil, body, &made); err != nil {
		return err
	}
	_, err = fmt.Fprintf(c.Stdout, "%s is due on %s\n", made.ID, made.Due.Format(time.DateOnly))
	return err
}

type privacyCopyCmd struct {
	User string `arg:"" help:"ID of the user."`
	Out  string `help:"File to write." default:"personal-data.zip" type:"path" placeholder:"FILE"`
}

// Run implements the command.
func (x *privacyCopyCmd) Run(ctx context.Context, c *adminConsole) error {
	server, err := c.Connect()
	if err != nil {
		return err
	}
	defer server.Close()
	body, err := server.Download(ctx, "/api/users/"+url.PathEscape(x.User)+"/copy")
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
	_, err = fmt.Fprintln(c.Stdout, x.Out)
	return err
}

type privacyFinishCmd struct {
	ID     string `arg:"" help:"ID of the request."`
	Refuse bool   `help:"Refuse the request. Say why with --note."`
	Note   string `help:"What was done." placeholder:"TEXT"`
	Yes    bool   `help:"Do not ask."`
}

// Run implements the command.
func (x *privacyFinishCmd) Run(ctx context.Context, c *adminConsole) error {
	if !x.Yes && !x.Refuse {
		if err := c.confirm("If this is a deletion, the user is deleted with all events. That cannot be undone."); err != nil {
			return err
		}
	}
	body, err := json.Marshal(map[string]any{"refuse": x.Refuse, "note": x.Note})
	if err != nil {
		return err
	}
	var done privacy.Request
	if _, err := c.call(ctx, http.MethodPost, "/api/privacy/requests/"+url.PathEscape(x.ID)+"/finish", nil, body, &done); err != nil {
		return err
	}
	_, err = fmt.Fprintf(c.Stdout, "%s: %s\n", done.Kind, done.State)
	return err
}

type privacyCertificateCmd struct {
	ID string `arg:"" help:"ID of the request."`
}

// Run implements the command.
func (x *privacyCertificateCmd) Run(ctx context.Context, c *adminConsole) error {
	answer, err := c.call(ctx, http.MethodGet, "/api/privacy/requests/"+url.PathEscape(x.ID)+"/certificate", nil, nil, nil)
	if err != nil {
		return err
	}
	return c.show(answer)
}

type privacyVerifyCmd struct {
	File string `arg:"" help:"File with the certificate." type:"existingfile"`
}

// Run implements the command.
func (x *privacyVerifyCmd) Run(c *adminConsole) error {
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
	if err := json.NewEncoder(c.Stdout).Encode(certificate); err != nil {
		return err
	}
	_, err = fmt.Fprintf(c.Stderr, "The signature is valid. Compare its key with that of the server, GET /api/privacy/key:\n%x\n", key)
	return err
}

type privacyScanCmd struct{}

// Run implements the command.
func (x *privacyScanCmd) Run(ctx context.Context, c *adminConsole) error {
	var found struct {
		Findings []privacy.Finding `json:"findings"`
	}
	if _, err := c.call(ctx, http.MethodGet, "/api/privacy/scan", nil, nil, &found); err != nil {
		return err
	}
	if len(found.Findings) == 0 {
		_, err := fmt.Fprintln(c.Stdout, "No personal data found in a sample of the events.")
		return err
	}
	rows := [][]string{{"PROPERTY", "LOOKS LIKE"}}
	for _, f := range found.Findings {
		rows = append(rows, []string{f.Field, f.Class})
	}
	return c.table(rows)
}
