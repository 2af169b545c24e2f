package reports

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"spoor/server/core/api"
	"spoor/server/core/docstore"
	"spoor/server/core/docstore/docstoretest"
	"spoor/server/delivery/channels"
	"spoor/server/delivery/notify"
)

// world is a log of documents, a clock, and a chat.
type world struct {
	t    *testing.T
	chat *httptest.Server

	mu        sync.Mutex
	documents *docstore.Store
	now       time.Time
	received  []string
	status    int // of the chat
	query     string
}

func newWorld(t *testing.T) *world {
	w := &world{t: t, documents: docstoretest.New(), status: http.StatusOK, now: time.Date(2026, 12, 18, 12, 0, 0, 0, time.UTC)}
	w.chat = httptest.NewServer(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		w.mu.Lock()
		defer w.mu.Unlock()
		w.received = append(w.received, string(body))
		out.WriteHeader(w.status)
	}))
	t.Cleanup(w.chat.Close)
	_, err := docstore.Open(w.documents, &channels.Spec).Put(t.Context(), "team", &notify.Channel{Type: notify.Slack, URL: w.chat.URL})
	require.NoError(t, err)
	return w
}

// run returns two series, one of which has a name that wants to be code.
func (w *world) run(_ context.Context, text string) ([]byte, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.query = text
	return []byte(`{"kind":"trend","series":[
		{"measure":"count","event":"<script>alert(1)</script>","key":["<!channel> \"x\" ` + "```" + `"],"points":[{"t":"2026-12-14T00:00:00Z","value":3}],"total":1234,"previous_total":1102,"change":0.1198},
		{"measure":"count","event":"buy","key":[null],"points":[{"t":"2026-12-14T00:00:00Z","value":3}],"total":0,"previous_total":0}]}`), nil
}

func (w *world) set(change func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	change()
}

func (w *world) messages() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.received)
}

func (w *world) leader() *Reports {
	return New(w.documents, Options{
		Sender: notify.NewSender(notify.Options{AllowPrivate: true}), Log: slog.New(slog.DiscardHandler), Random: rand.Reader,
		Now: func() time.Time {
			w.mu.Lock()
			defer w.mu.Unlock()
			return w.now
		},
		Query:     w.run,
		Dashboard: "https://spoor.example",
	})
}

func (w *world) put(r *Reports, body string) {
	w.t.Helper()
	_, err := r.Put(&api.Request{Context: w.t.Context(), Name: "weekly", Body: []byte(body), Now: r.Now()})
	require.NoError(w.t, err)
}

const weekly = `{"title":"Numbers","query":"trend count of any by plan","schedule":{"every":"week","timezone":"Europe/Berlin"},"channels":["team"]}`

// sendDue sends what is due, and waits for it.
func sendDue(ctx context.Context, r *Reports) {
	_ = r.SendDue(ctx)
	r.outbox.Wait()
}

func TestAReportIsSentOnceAlsoByOtherLeaders(t *testing.T) {
	w := newWorld(t)
	first := w.leader()
	w.put(first, weekly)
	sendDue(t.Context(), first)
	require.Empty(t, w.messages(), "the last Monday was before the report")

	w.set(func() { w.now = time.Date(2026, 12, 21, 7, 0, 0, 0, time.UTC) }) // Monday, 8 o'clock in Berlin
	sendDue(t.Context(), first)
	sendDue(t.Context(), first)
	second := w.leader()
	sendDue(t.Context(), second)
	require.Len(t, w.messages(), 1)
	require.Contains(t, w.query, "from 2026-12-14T00:00:00+01:00 to 2026-12-21T00:00:00+01:00", "the last complete week")
	require.Contains(t, w.query, "compare from 2026-12-07T00:00:00+01:00 to 2026-12-14T00:00:00+01:00")

	// All servers were down for three weeks.
	w.set(func() { w.now = time.Date(2027, 1, 13, 9, 0, 0, 0, time.UTC) })
	sendDue(t.Context(), second)
	sendDue(t.Context(), w.leader())
	require.Len(t, w.messages(), 2)
	require.Contains(t, w.query, "from 2027-01-04T00:00:00+01:00 to 2027-01-11T00:00:00+01:00")
	status := second.status(mustFind(t, w))
	require.Equal(t, "2027-01-18T07:00:00Z", status.Next.Format(time.RFC3339))
	require.Equal(t, "2027-01-13T09:00:00Z", status.Sent.Format(time.RFC3339))
}

func TestABlockedMemberIsNoRecipient(t *testing.T) {
	r := newWorld(t).leader()
	r.IsBlocked = func(email string) bool { return email == "anna@shop.example" }
	list := r.recipients(&Report{Emails: []string{"anna@shop.example", "olga@shop.example"}})
	require.Len(t, list, 1)
	require.Equal(t, "olga@shop.example", list[0].Email)
}

func mustFind(t *testing.T, w *world) *Report {
	t.Helper()
	report, err := docstore.Open(w.documents, &spec).Get("weekly")
	require.NoError(t, err)
	return report
}

func TestAFailedMessageIsRepeatedAndAnInterruptedOneIsNot(t *testing.T) {
	w := newWorld(t)
	first := w.leader()
	w.put(first, weekly)
	w.set(func() {
		w.now = time.Date(2026, 12, 21, 7, 0, 0, 0, time.UTC)
		w.status = http.StatusBadGateway
	})
	sendDue(t.Context(), first)
	require.Len(t, w.messages(), 1)
	require.Contains(t, first.status(mustFind(t, w)).Error, "team: ")
	sendDue(t.Context(), first)
	require.Len(t, w.messages(), 1, "it waits")
	w.set(func() {
		w.now = w.now.Add(time.Minute)
		w.status = http.StatusOK
	})
	sendDue(t.Context(), first)
	require.Len(t, w.messages(), 2)
	require.Empty(t, first.status(mustFind(t, w)).Error)

	// A leader ends while it sends.
	w.set(func() { w.now = w.now.Add(7 * 24 * time.Hour) })
	require.NoError(t, first.updateState(t.Context(), "weekly", func(s *state) {
		s.Due = w.now
		s.Pending = []delivery{{ID: "1", Channel: "team", Begun: true}}
	}))
	second := w.leader()
	sendDue(t.Context(), second)
	require.Len(t, w.messages(), 2)
	require.Contains(t, second.status(mustFind(t, w)).Failed["team"], "may have arrived")
}

func TestAReportThatPanicsDoesNotStopTheServer(t *testing.T) {
	w := newWorld(t)
	r := w.leader()
	w.put(r, weekly)
	r.Query = func(context.Context, string) ([]byte, error) { panic("secret") }
	w.set(func() { w.now = time.Date(2026, 12, 21, 7, 0, 0, 0, time.UTC) })
	sendDue(t.Context(), r)
	require.Equal(t, "internal error; the server's log has the reason", r.status(mustFind(t, w)).Error)
}

func TestMailServersCanAnswerInAnyEncoding(t *testing.T) {
	w := newWorld(t)
	r := w.leader()
	w.put(r, weekly)
	to := delivery{ID: "1", Email: "ada@example.com"}
	require.NoError(t, r.updateState(t.Context(), "weekly", func(s *state) { s.finish(to, "550 Empf\xe4nger unbekannt") }))
	require.Equal(t, "550 Empf\uFFFDnger unbekannt", r.states.Value("weekly").Failed[to.Email])
}

func TestNamesOfEventsCannotBecomeCode(t *testing.T) {
	w := newWorld(t)
	r := w.leader()
	w.put(r, weekly)
	report, err := r.find("weekly")
	require.NoError(t, err)
	report.Title = `<img src=x onerror="alert(1)">`
	shown, err := r.compose(t.Context(), report, w.now)
	require.NoError(t, err)
	m, err := shown.mail("https://spoor.example/unsubscribe?to=a&report=b")
	require.NoError(t, err)
	require.NotContains(t, m.HTML, "<script>")
	require.NotContains(t, m.HTML, "<img")
	require.Contains(t, m.HTML, "&lt;script&gt;alert(1)&lt;/script&gt;")
	require.Contains(t, m.HTML, "1,234")
	require.Contains(t, m.HTML, "&#43;12%")
	require.Contains(t, m.Text, "1,234")

	_, err = r.Send(&api.Request{Context: t.Context(), Reading: t.Context(), Name: "weekly", Now: w.now})
	require.NoError(t, err)
	var posted struct{ Text string }
	require.NoError(t, json.Unmarshal([]byte(w.messages()[0]), &posted))
	require.Contains(t, posted.Text, "*Numbers: Dec 7 – Dec 13, 2026*")
	require.NotContains(t, posted.Text, "<!channel>")
	require.Equal(t, 2, strings.Count(posted.Text, "```"), "a name cannot end the table")
}

func TestALinkTakesOffOneReaderOnly(t *testing.T) {
	w := newWorld(t)
	r := w.leader()
	w.put(r, strings.Replace(weekly, `"channels":["team"]`, `"emails":["Ada@example.com","bob@example.com"]`, 1))
	require.Equal(t, notify.ErrNoMailServer.Error(), r.status(mustFind(t, w)).Error, "known before the first one is due")
	link, err := r.unsubscribeLink(t.Context(), "weekly", "Ada@example.com")
	require.NoError(t, err)
	u, err := url.Parse(link)
	require.NoError(t, err)
	ada := Reader{Report: u.Query().Get("report"), Email: u.Query().Get("to"), Key: u.Query().Get("key")}

	page, status := r.AskUnsubscribe(ada)
	require.Equal(t, http.StatusOK, status)
	require.Contains(t, page, `<form method="post">`)
	require.Empty(t, r.status(mustFind(t, w)).Unsubscribed, "programs that check links open them")
	for _, forged := range []Reader{{"weekly", "bob@example.com", ada.Key}, {"other", ada.Email, ada.Key}, {"weekly", ada.Email, ""}} {
		_, status, err = r.Unsubscribe(t.Context(), forged, false)
		require.NoError(t, err)
		require.Equal(t, http.StatusNotFound, status)
	}
	page, _, err = r.Unsubscribe(t.Context(), ada, false)
	require.NoError(t, err)
	require.Contains(t, page, "Ada@example.com does not get the report")
	require.Equal(t, []string{"ada@example.com"}, r.status(mustFind(t, w)).Unsubscribed)

	w.set(func() { w.now = time.Date(2026, 12, 21, 7, 0, 0, 0, time.UTC) })
	sendDue(t.Context(), r)
	require.ErrorContains(t, errors.New(r.status(mustFind(t, w)).Error), "bob@example.com: no mail server")
	require.NotContains(t, r.status(mustFind(t, w)).Error, "ada")

	_, _, err = r.Unsubscribe(t.Context(), ada, true)
	require.NoError(t, err)
	require.Empty(t, r.status(mustFind(t, w)).Unsubscribed)
}

func TestAReportThatCannotWorkIsRefused(t *testing.T) {
	r := newWorld(t).leader()
	for text, body := range map[string]string{
		"one of board":         `{"title":"x","schedule":{"every":"day"}}`,
		"does not exist":       `{"title":"x","board":"b","schedule":{"every":"day"}}`,
		"every must be":        `{"title":"x","query":"trend count of any","schedule":{"every":"year"}}`,
		"unknown time zone":    `{"title":"x","query":"trend count of any","schedule":{"every":"day","timezone":"Berlin"}}`,
		"hour must be":         `{"title":"x","query":"trend count of any","schedule":{"every":"day","hour":24}}`,
		"nobody to go to":      `{"title":"x","query":"trend count of any","schedule":{"every":"day"}}`,
		"is not a mail":        `{"title":"x","query":"trend count of any","schedule":{"every":"day"},"emails":["ada"]}`,
		"unknown channel":      `{"title":"x","query":"trend count of any","schedule":{"every":"day"},"channels":["nobody"]}`,
		"control characters":   `{"title":"x\r\nBcc: all@example.com","query":"trend count of any","schedule":{"every":"day"}}`,
		"language must be":     `{"title":"x","query":"trend count of any","schedule":{"every":"day"},"language":"xx"}`,
		"body must be a repor": `{"titel":"x"}`,
	} {
		_, err := r.Put(&api.Request{Context: t.Context(), Name: "x", Body: []byte(body), Now: r.Now()})
		require.ErrorContains(t, err, text)
	}
}

func TestNumbersAreWrittenInTheLanguageOfTheReport(t *testing.T) {
	for code, want := range map[string]string{
		"en": "1,234.5 −0.13 12.3% 31K Dec 7 – Dec 13, 2026", "de": "1.234,5 −0,13 12,3 % 31K 7. Dez. – 13. Dez. 2026",
		"zh": "1,234.5 −0.13 12.3% 31K 12月7日 – 2026年12月13日",
	} {
		l := languages[code]
		from := time.Date(2026, 12, 7, 0, 0, 0, 0, time.UTC)
		got := []string{l.number(1234.5), l.number(-0.126), l.share(0.1234), l.short(31000), l.period(from, from.AddDate(0, 0, 7))}
		require.Equal(t, want, strings.Join(got, " "))
	}
}
