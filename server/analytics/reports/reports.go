// Package reports sends a dashboard or a query to people who do not open the dashboard: each morning, each Monday or
// each first of the month, by mail or to a chat.
//
// The leader sends the reports. When one is due, it commits that to the log with the recipients, so that no other
// leader begins again. Each message is committed as begun before it is sent, and as done after that. If a node stops
// between the two, the message may have arrived, so nobody sends it again; the dashboard shows it instead.
package reports

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/mail"
	"slices"
	"strings"
	"time"

	"github.com/go-json-experiment/json/jsontext"

	"spoor/server/analytics/boards"
	"spoor/server/analytics/queries"
	"spoor/server/core/api"
	"spoor/server/core/docstore"
	"spoor/server/core/tasks"
	"spoor/server/delivery/channels"
	"spoor/server/delivery/notify"
)

var spec = docstore.Spec[Report]{
	Kind: "report", Noun: "report", ErrorCode: "bad_report",
	Limits: docstore.Limits{Documents: MaxReports, Bytes: 128 << 10, Versions: docstore.DefaultVersions},
	References: func(r *Report) []docstore.Ref {
		refs := slices.Concat(queries.Refs(r.Query), docstore.RefsTo(boards.Boards.Kind, r.Board), docstore.RefsTo(queries.SavedQueries.Kind, r.SavedQuery))
		for _, name := range r.Channels {
			refs = append(refs, docstore.Ref{Kind: channels.Spec.Kind, Name: name, As: channels.ForReports})
		}
		return refs
	},
	NoPersonalData: true, Rebuild: docstore.RebuildAll,
	Stamp: func(r *Report, name string, version uint64) { r.Name, r.Index = name, version },
}

// stateSpec has a document for each report that has ever been due. Its addresses are those of readers, not of tracked persons.
var stateSpec = docstore.Spec[state]{
	Kind: "report_state", Noun: "state of a report", PartOf: spec.Kind, Limits: docstore.Limits{Documents: MaxReports, Bytes: docstore.MaxBytes},
	NoReferences: true, NoPersonalData: true, Rebuild: docstore.RebuildAll,
}

var secretSpec = docstore.Spec[[]byte]{
	Kind: "report_secret", Noun: "secret of reports", Limits: docstore.Limits{Documents: 1, Bytes: 1 << 10},
	NoReferences: true, NoPersonalData: true, Rebuild: docstore.RebuildSecrets,
	Withhold: func(string, *[]byte) (*[]byte, string) {
		return nil, "gets a new value, so readers can only unsubscribe with the link in a new message"
	},
}

// Limits of reports.
const (
	MaxReports    = 500
	MaxRecipients = 50 // mail addresses, and channels
	MaxTitleBytes = 200
	MaxQueryBytes = 16 << 10
)

// Report is a dashboard or a query that people get regularly.
type Report struct {
	Name  string `json:"name,omitzero"`  // from the path; not in the document
	Index uint64 `json:"index,omitzero"` // log index of its last change; not in the document
	Title string `json:"title"`

	// What it shows is one of these.
	Board      string `json:"board,omitzero"`       // name of a dashboard
	SavedQuery string `json:"saved_query,omitzero"` // name of a saved query
	Query      string `json:"query,omitzero"`

	Schedule Schedule `json:"schedule"`
	// OwnPeriods keeps the time ranges of the queries. Otherwise a daily report shows the day before, a weekly one the
	// week before, and a monthly one the month before.
	OwnPeriods bool     `json:"own_periods,omitzero"`
	Emails     []string `json:"emails"`
	Channels   []string `json:"channels"`          // those of alerts
	Language   string   `json:"language,omitzero"` // en, de, es, fr or zh

	// Since is when the schedule was set. Times before it are not due.
	Since time.Time `json:"since,omitzero"`
}

// Options configure Reports.
type Options struct {
	Sender *notify.Sender
	Log    *slog.Logger
	Now    func() time.Time
	// Query runs a query and returns its result as JSON.
	Query func(ctx context.Context, text string) ([]byte, error)
	// Dashboard is the URL of the dashboard, for links. Without it, nobody can unsubscribe with a link.
	Dashboard string
	Random    io.Reader // for the secret in these links
	// IsBlocked reports whether an address is that of a member who must get nothing. Optional.
	IsBlocked func(email string) bool
}

// Reports handles requests, and sends the reports while this node leads.
type Reports struct {
	Options
	documents *docstore.Store
	reports   *docstore.Collection[Report]
	states    *docstore.Collection[state]
	secrets   *docstore.Collection[[]byte]
	channels  *docstore.Collection[notify.Channel]
	outbox    tasks.Outbox // by report
}

// New returns the reports of a store. Watch sends them.
func New(documents *docstore.Store, opts Options) *Reports {
	return &Reports{
		Options: opts, documents: documents, reports: docstore.Open(documents, &spec), states: docstore.Open(documents, &stateSpec),
		secrets: docstore.Open(documents, &secretSpec), channels: docstore.Open(documents, &channels.Spec),
		outbox: tasks.Outbox{Log: opts.Log, Now: opts.Now, MaxSending: maxSending, FirstPause: firstPause, MaxPause: maxPause},
	}
}

func invalid(format string, args ...any) error {
	return api.Fail(http.StatusBadRequest, "bad_report", format, args...)
}

func (r *Reports) find(name string) (*Report, error) {
	report, err := r.reports.Get(name)
	if err != nil {
		return nil, err
	}
	return report, report.Schedule.prepare()
}

// decode reads a report from a request and validates it.
func (r *Reports) decode(body []byte) (*Report, error) {
	report := Report{Schedule: Schedule{Hour: defaultHour}}
	const expected = `the body must be a report, for example {"title":"Weekly numbers","board":"growth",` +
		`"schedule":{"every":"week","timezone":"Europe/Berlin"},"emails":["ada@example.com"]}`
	if err := api.Decode(body, &report, "bad_report", expected); err != nil {
		return nil, err
	}
	report.Name = ""
	report.Index = 0
	report.Since = time.Time{}
	if report.Language == "" {
		report.Language = "en"
	}
	if languages[report.Language] == nil {
		return nil, invalid("language must be en, de, es, fr or zh")
	}
	if !api.IsLine(report.Title, 1, MaxTitleBytes) {
		return nil, invalid("the title must have 1 to %d bytes of UTF-8 without control characters", MaxTitleBytes)
	}
	if err := report.Schedule.prepare(); err != nil {
		return nil, err
	}
	if err := r.checkSource(&report); err != nil {
		return nil, err
	}
	return &report, r.checkRecipients(&report)
}

func (r *Reports) checkSource(report *Report) error {
	given := slices.DeleteFunc([]string{report.Board, report.SavedQuery, report.Query}, func(s string) bool { return s == "" })
	if len(given) != 1 {
		return invalid("a report shows one of board, saved_query and query")
	}
	if len(report.Query) > MaxQueryBytes {
		return invalid("the query has %d bytes, the limit is %d", len(report.Query), MaxQueryBytes)
	}
	if report.Query != "" {
		_, err := queries.Parse(report.Query)
		return err
	}
	_, _, err := r.sources(report)
	return err
}

func (r *Reports) checkRecipients(report *Report) error {
	if len(report.Emails) > MaxRecipients || len(report.Channels) > MaxRecipients {
		return invalid("a report can have up to %d mail addresses and %d channels", MaxRecipients, MaxRecipients)
	}
	emails := []string{}
	for _, text := range report.Emails {
		address, err := mail.ParseAddress(strings.TrimSpace(text))
		if err != nil {
			return invalid("%.100q is not a mail address", text)
		}
		if !slices.ContainsFunc(emails, func(other string) bool { return strings.EqualFold(other, address.Address) }) {
			emails = append(emails, address.Address)
		}
	}
	report.Emails = emails
	if report.Channels == nil {
		report.Channels = []string{}
	}
	for _, name := range report.Channels {
		channel := r.channels.Find(name)
		if channel == nil {
			return invalid("unknown channel %.100q; create it with PUT /api/channels/NAME", name)
		}
		if channel.Type == notify.PagerDuty {
			return invalid("the channel %.100q calls people who are on duty; it is for alerts, not for reports", name)
		}
	}
	return nil
}

// Status is a report as the API shows it.
type Status struct {
	Report
	Next time.Time `json:"next,omitzero"` // when it is due again
	Sent time.Time `json:"sent,omitzero"` // when it was last sent to somebody
	// Failed are the reasons why recipients did not get the latest one, by address or channel.
	Failed map[string]string `json:"failed,omitzero"`
	// Unsubscribed are the addresses that get no mail, because their readers said so.
	Unsubscribed []string `json:"unsubscribed,omitzero"`
	Error        string   `json:"error,omitzero"` // why nothing can be sent; it is tried again
}

func (r *Reports) status(report *Report) Status {
	if err := report.Schedule.prepare(); err != nil {
		return Status{Report: *report, Error: fmt.Sprintf("report %q cannot be used any more, save it again: %v", report.Name, err)}
	}
	stored := r.states.Value(report.Name)
	s := Status{
		Report: *report, Next: report.Schedule.next(r.Now()).UTC(), Sent: stored.Sent, Failed: stored.Failed,
		Unsubscribed: stored.Unsubscribed,
	}
	if len(report.Emails) > 0 && !r.Sender.SendsMail() {
		s.Error = notify.ErrNoMailServer.Error()
	}
	if err := r.outbox.Failure(report.Name).Err; err != nil {
		s.Error = err.Error()
	}
	return s
}

// List returns all reports, sorted by name.
func (r *Reports) List(*api.Request) (any, error) {
	list := []Status{}
	for _, report := range r.reports.All() {
		list = append(list, r.status(report))
	}
	return map[string][]Status{"reports": list}, nil
}

// Get returns a report.
func (r *Reports) Get(c *api.Request) (any, error) {
	report, err := r.reports.Read(c)
	if err != nil {
		return nil, err
	}
	return r.status(report), nil
}

// Put creates or replaces a report. Readers who have unsubscribed stay so.
func (r *Reports) Put(c *api.Request) (any, error) {
	report, err := r.decode(c.Body)
	if err != nil {
		return nil, err
	}
	if len(report.Emails)+len(report.Channels) == 0 {
		return nil, invalid("the report has nobody to go to; add emails or channels")
	}
	_, err = r.reports.Save(c, func(earlier *Report) (*Report, error) {
		report.Since = c.Now.UTC()
		if earlier != nil && earlier.Schedule.prepare() == nil && earlier.Schedule.same(&report.Schedule) {
			report.Since = earlier.Since
		}
		return report, nil
	})
	if err != nil {
		return nil, err
	}
	return r.status(report), nil
}

// RemoveReader takes an address off all reports.
func (r *Reports) RemoveReader(ctx context.Context, email string) (err error) {
	for _, stored := range r.reports.AllStored() {
		err = errors.Join(err, r.reports.Update(ctx, stored.Name, func(report *Report) error {
			report.Emails = slices.DeleteFunc(report.Emails, func(other string) bool { return strings.EqualFold(other, email) })
			return nil
		}))
	}
	return err
}

func (s *Schedule) same(other *Schedule) bool {
	return s.Every == other.Every && s.Weekday == other.Weekday && s.Hour == other.Hour && s.Zone == other.Zone
}

// Preview returns a report as a page: the one whose JSON is text, or without that the stored one.
func (r *Reports) Preview(ctx context.Context, name, text string) (page string, err error) {
	var report *Report
	if text != "" {
		report, err = r.decode([]byte(text))
	} else {
		report, err = r.find(name)
	}
	if err != nil {
		return "", err
	}
	shown, err := r.compose(ctx, report, r.Now())
	if err != nil {
		return "", err
	}
	return shown.preview()
}

// testRequest is the body of a request to send a report now. Without a report, it is the stored one. With recipients,
// it is a test; otherwise it goes to those of the report.
type testRequest struct {
	Report   jsontext.Value `json:"report"`
	Emails   []string       `json:"emails"`
	Channels []string       `json:"channels"`
}

// Send sends a report now, and returns when it has arrived.
func (r *Reports) Send(c *api.Request) (any, error) {
	var request testRequest
	if err := api.DecodeOptional(c.Body, &request, "bad_report", `the body must say where to send the test, for example {"emails":["ada@example.com"]}`); err != nil {
		return nil, err
	}
	var report *Report
	var err error
	if len(request.Report) > 0 {
		report, err = r.decode(request.Report)
	} else {
		report, err = r.find(c.Name)
	}
	if err != nil {
		return nil, err
	}
	report.Name = c.Name
	isTest := len(request.Emails)+len(request.Channels) > 0
	if isTest {
		report.Emails = request.Emails
		report.Channels = request.Channels
		if err := r.checkRecipients(report); err != nil {
			return nil, err
		}
	}
	recipients := r.recipients(report)
	if !isTest {
		s := r.states.Value(report.Name)
		recipients = slices.DeleteFunc(recipients, func(to delivery) bool { return s.hasUnsubscribed(to) })
	}
	if len(recipients) == 0 {
		return nil, invalid("there is nobody to send the report to; add emails or channels")
	}
	shown, err := r.compose(c.Reading, report, c.Now)
	if err != nil {
		return nil, err
	}
	shown.IsTest = isTest
	for _, to := range recipients {
		if err := r.send(c.Reading, report, shown, to); err != nil {
			return nil, api.Fail(http.StatusBadGateway, "not_delivered", "the report did not reach %s: %.400s", to.name(), err)
		}
		if !isTest {
			if err := r.updateState(c.Context, report.Name, func(s *state) { s.Sent = c.Now.UTC() }); err != nil {
				return nil, err
			}
		}
	}
	return map[string]int{"sent": len(recipients)}, nil
}
