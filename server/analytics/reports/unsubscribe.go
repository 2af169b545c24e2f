package reports

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	_ "embed"
	"encoding/base64"
	"fmt"
	"html/template"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"spoor/server/core/docstore"
)

// secretName is the name of the document with the key that signs the links. All nodes and reports share it.
const secretName = "unsubscribe"

const secretBytes = 32

// secret returns the key of the links, which the first one creates.
func (r *Reports) secret(ctx context.Context) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, commitTimeout)
	defer cancel()
	return r.secrets.GetOrCreate(ctx, secretName, docstore.Random(r.Random, secretBytes))
}

// sign returns the signature of a link, which is only valid for one reader of one report.
func sign(key []byte, report, email string) string {
	mac := hmac.New(sha256.New, key)
	_, _ = fmt.Fprintf(mac, "%d %s %s", len(report), report, strings.ToLower(email))
	return base64.RawURLEncoding.EncodeToString(mac.Sum(nil))
}

// UnsubscribePath is the path of the page where readers unsubscribe, without a key.
const UnsubscribePath = "/unsubscribe"

// unsubscribeLink returns the URL with which a reader unsubscribes; "" if nobody knows the address of the server.
func (r *Reports) unsubscribeLink(ctx context.Context, report, email string) (string, error) {
	if r.Dashboard == "" {
		return "", nil
	}
	key, err := r.secret(ctx)
	if err != nil {
		return "", fmt.Errorf("sign the link to unsubscribe: %w", err)
	}
	args := url.Values{"report": {report}, "to": {email}, "key": {sign(key, report, email)}}
	return r.Dashboard + UnsubscribePath + "?" + args.Encode(), nil
}

//go:embed unsubscribe.html
var unsubscribeText string

var unsubscribeTemplate = template.Must(template.New("unsubscribe").Parse(unsubscribeText))

type unsubscribePage struct {
	Lang, Title, Text string
	Button            string // may be empty
	Undo              bool   // the button subscribes again
}

// Reader is who follows a link to unsubscribe.
type Reader struct{ Report, Email, Key string }

// AskUnsubscribe returns the page that a link opens. It changes nothing, because mail programs open links, too.
func (r *Reports) AskUnsubscribe(reader Reader) (page string, status int) {
	report := r.reportOf(reader)
	if report == nil {
		return invalidLink()
	}
	lang := languages[report.Language]
	if slices.Contains(r.states.Value(report.Name).Unsubscribed, strings.ToLower(reader.Email)) {
		return unsubscribed(lang, report, reader)
	}
	return write(unsubscribePage{
		Lang: lang.code, Title: lang.askTitle, Text: fmt.Sprintf(lang.ask, report.Title, reader.Email), Button: lang.unsubscribe,
	}), http.StatusOK
}

func invalidLink() (page string, status int) {
	lang := languages["en"]
	return write(unsubscribePage{Lang: lang.code, Title: lang.askTitle, Text: lang.invalidLink}), http.StatusNotFound
}

func unsubscribed(lang *language, report *Report, reader Reader) (page string, status int) {
	return write(unsubscribePage{
		Lang: lang.code, Title: lang.doneTitle, Text: fmt.Sprintf(lang.done, report.Title, reader.Email),
		Button: lang.undo, Undo: true,
	}), http.StatusOK
}

// Unsubscribe takes a reader off a report or, with undo, puts them back. Others are not affected.
func (r *Reports) Unsubscribe(ctx context.Context, reader Reader, undo bool) (page string, status int, err error) {
	report := r.reportOf(reader)
	if report == nil {
		page, status = invalidLink()
		return page, status, nil
	}
	email := strings.ToLower(reader.Email)
	err = r.updateState(ctx, report.Name, func(s *state) {
		s.Unsubscribed = slices.DeleteFunc(s.Unsubscribed, func(other string) bool { return other == email })
		if !undo {
			s.Unsubscribed = append(s.Unsubscribed, email)
		}
	})
	if err != nil {
		return "", 0, err
	}
	lang := languages[report.Language]
	if !undo {
		page, status = unsubscribed(lang, report, reader)
		return page, status, nil
	}
	return write(unsubscribePage{
		Lang: lang.code, Title: report.Title, Text: fmt.Sprintf(lang.back, report.Title, reader.Email),
	}), http.StatusOK, nil
}

// reportOf returns the report of a link; nil if the link is not valid.
func (r *Reports) reportOf(reader Reader) *Report {
	key := r.secrets.Value(secretName)
	if key == nil || !hmac.Equal([]byte(reader.Key), []byte(sign(key, reader.Report, reader.Email))) {
		return nil
	}
	report, err := r.find(reader.Report)
	if err != nil {
		return nil
	}
	return report
}

func write(page unsubscribePage) string {
	var out strings.Builder
	if err := unsubscribeTemplate.Execute(&out, page); err != nil {
		panic(err) // the template and its data are fixed
	}
	return out.String()
}
