// Package reports sends a dashboard or a query to people who do not open the dashboard: each morning, each Monday or
// each first of the month, by mail or to a chat.
//
// The leader sends the reports. When one is due, it commits that to the log with the recipients, so that no other
// leader begins again. Each message is committed as begun before it is sent, and as done after that. If a node stops
// between the two, the message may have arrived, so nobody sends it again; the dashboard shows it instead.
package reports

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/mail"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"spoor/server/core/api"
	"spoor/server/delivery/notify"
	"spoor/server/ingestion/governance"
)

// Kinds of documents.
const (
	ReportDocument = "report"
	StateDocument  = "report_state" // one for each report that has ever been due
	SecretDocument = "report_secret"
)

// Limits of reports.
const (
	MaxReports    = 500
	MaxRecipients = 50 // mail addresses, and channels
	MaxTitleBytes = 200
	MaxQueryBytes = 16 << 10
)

// Store keeps documents and checks queries.
type Store interface {
	PutDocument(ctx context.Context, kind, name string, value []byte) (index uint64, err error)
	DeleteDocument(ctx context.Context, kind, name string) (found bool, index uint64, err error)
	Document(kind, name string) (governance.Document, bool)
	Documents(kind string) []governance.Document
	// CheckQuery parses a query and returns its kind.
	CheckQuery(text string) (kind string, err error)
}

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
	Leads  func() error // nil while this node decides on writes
	// CatchUp returns when this node has applied all that any leader has committed before.
	CatchUp func(context.Context) error
	// Query runs a query and returns its result as JSON.
	Query func(ctx context.Context, text string) ([]byte, error)
	// Channel finds a channel of alerts.
	Channel func(name string) (notify.Channel, bool)
	// Dashboard is the URL of the dashboard, for links. Without it, nobody can unsubscribe with a link.
	Dashboard string
	Random    io.Reader // for the secret in these links
}

// Reports handles requests, and sends the reports while this node leads.
type Reports struct {
	Options
	store Store
	// writing is held from reading a document until its change is stored.
	writing sync.Mutex

	mu       sync.Mutex
	attempts map[string]*attempt // by report

	deliveries sync.WaitGroup
}

// New returns the reports of a store. Call Watch to send them.
func New(store Store, opts Options) *Reports {
	return &Reports{Options: opts, store: store, attempts: map[string]*attempt{}}
}

func invalid(format string, args ...any) error {
	return api.Fail(http.StatusBadRequest, "bad_report", format, args...)
}

func unknownReport(name string) error {
	return api.Fail(http.StatusNotFound, "not_found", "unknown report %.100q; GET /api/reports lists them", name)
}

func read(d governance.Document) (*Report, error) {
	var report Report
	err := json.Unmarshal(d.Value, &report)
	if err == nil {
		err = report.Schedule.prepare()
	}
	if err != nil {
		return nil, fmt.Errorf("report %q cannot be used any more, save it again: %w", d.Name, err)
	}
	report.Name = d.Name
	report.Index = d.Index
	return &report, nil
}

func (r *Reports) find(name string) (*Report, error) {
	d, ok := r.store.Document(ReportDocument, name)
	if !ok {
		return nil, unknownReport(name)
	}
	return read(d)
}

// decode reads a report from a request and validates it.
func (r *Reports) decode(body []byte) (*Report, error) {
	report := Report{Schedule: Schedule{Hour: defaultHour}}
	if err := json.Unmarshal(body, &report, json.RejectUnknownMembers(true)); err != nil {
		return nil, invalid(`the body must be a report, for example {"title":"Weekly numbers","board":"growth",`+
			`"schedule":{"every":"week","timezone":"Europe/Berlin"},"emails":["ada@example.com"]}: %.200s`, err)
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
		_, err := r.store.CheckQuery(report.Query)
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
		channel, ok := r.Channel(name)
		if !ok {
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

func (r *Reports) status(d governance.Document) Status {
	report, err := read(d)
	if err != nil {
		s := Status{Error: err.Error()}
		_ = json.Unmarshal(d.Value, &s.Report)
		s.Name = d.Name
		s.Index = d.Index
		return s
	}
	stored := r.state(d.Name)
	s := Status{
		Report: *report, Next: report.Schedule.next(r.Now()).UTC(), Sent: stored.Sent, Failed: stored.Failed,
		Unsubscribed: stored.Unsubscribed,
	}
	if len(report.Emails) > 0 && !r.Sender.SendsMail() {
		s.Error = notify.ErrNoMailServer.Error()
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if try := r.attempts[d.Name]; try != nil && try.err != nil {
		s.Error = try.err.Error()
	}
	return s
}

// List returns all reports, sorted by name.
func (r *Reports) List(*api.Request) (any, error) {
	list := []Status{}
	for _, d := range r.store.Documents(ReportDocument) {
		list = append(list, r.status(d))
	}
	return map[string][]Status{"reports": list}, nil
}

// Get returns a report.
func (r *Reports) Get(c *api.Request) (any, error) {
	d, ok := r.store.Document(ReportDocument, c.Name)
	if !ok {
		return nil, unknownReport(c.Name)
	}
	return r.status(d), nil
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
	r.writing.Lock()
	defer r.writing.Unlock()
	report.Since = c.Now.UTC()
	d, exists := r.store.Document(ReportDocument, c.Name)
	if !exists && len(r.store.Documents(ReportDocument)) >= MaxReports {
		return nil, api.Fail(http.StatusConflict, "too_many_documents", "there are already %d reports; delete some", MaxReports)
	}
	if exists {
		if earlier, err := read(d); err == nil && earlier.Schedule.same(&report.Schedule) {
			report.Since = earlier.Since
		}
	}
	value, err := json.Marshal(report)
	if err != nil {
		return nil, err
	}
	if c.Index, err = r.store.PutDocument(c.Context, ReportDocument, c.Name, value); err != nil {
		return nil, err
	}
	return r.status(governance.Document{Name: c.Name, Value: value, Index: c.Index}), nil
}

func (s *Schedule) same(other *Schedule) bool {
	return s.Every == other.Every && s.Weekday == other.Weekday && s.Hour == other.Hour && s.Zone == other.Zone
}

// Delete deletes a report.
func (r *Reports) Delete(c *api.Request) (any, error) {
	r.writing.Lock()
	defer r.writing.Unlock()
	err := c.Delete(r.store, ReportDocument, unknownReport(c.Name))
	if err != nil {
		return nil, err
	}
	if _, exists := r.store.Document(StateDocument, c.Name); exists {
		if _, c.Index, err = r.store.DeleteDocument(c.Context, StateDocument, c.Name); err != nil {
			return nil, err
		}
	}
	return map[string]bool{"deleted": true}, nil
}

// Uses returns the names of the reports that go to a channel.
func (r *Reports) Uses(channel string) (names []string) {
	for _, d := range r.store.Documents(ReportDocument) {
		if report, err := read(d); err == nil && slices.Contains(report.Channels, channel) {
			names = append(names, d.Name)
		}
	}
	return names
}

// Preview returns a report as a page: the one in the URL parameter report, or the stored one.
func (r *Reports) Preview(c *api.Request) (page string, err error) {
	var report *Report
	if text := c.Arg("report"); text != "" {
		report, err = r.decode([]byte(text))
	} else {
		report, err = r.find(c.Name)
	}
	if err != nil {
		return "", err
	}
	shown, err := r.compose(c.Reading, report, c.Now)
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
	if len(c.Body) > 0 {
		if err := json.Unmarshal(c.Body, &request, json.RejectUnknownMembers(true)); err != nil {
			return nil, invalid(`the body must say where to send the test, for example {"emails":["ada@example.com"]}: %.200s`, err)
		}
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
		s := r.state(report.Name)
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
