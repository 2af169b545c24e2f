package alerts

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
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

// world is a log of documents, a number that changes, and a webhook.
type world struct {
	t *testing.T

	mu        sync.Mutex
	documents *docstore.Store
	now       time.Time
	value     float64
	groups    func(end time.Time) map[string]float64 // instead of value
	received  []string                               // "ID title"
	failing   bool                                   // the webhook, after it has noted the message
}

func newWorld(t *testing.T) (*world, *httptest.Server) {
	w := &world{t: t, documents: docstoretest.New(), now: monday, value: 5}
	server := httptest.NewServer(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		var body struct{ ID, Title string }
		if json.NewDecoder(r.Body).Decode(&body) != nil {
			t.Error("no JSON")
		}
		w.mu.Lock()
		defer w.mu.Unlock()
		w.received = append(w.received, body.ID+" "+body.Title)
		if w.failing {
			out.WriteHeader(http.StatusBadGateway)
		}
	}))
	t.Cleanup(server.Close)
	return w, server
}

func (w *world) ParseMeasure(string) (Measure, error) {
	if w.groups != nil {
		return fakeMeasure{window: 15 * time.Minute, groups: w.groups}, nil
	}
	return fakeMeasure{window: 15 * time.Minute, value: func(time.Time) float64 {
		w.mu.Lock()
		defer w.mu.Unlock()
		return w.value
	}}, nil
}

func (w *world) set(change func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	change()
}

func (w *world) leader() *Alerts {
	return New(w.documents, Options{
		Sender: notify.NewSender(notify.Options{AllowPrivate: true}), Log: slog.New(slog.DiscardHandler),
		Now:          func() time.Time { w.mu.Lock(); defer w.mu.Unlock(); return w.now },
		ParseMeasure: w.ParseMeasure, LastDeletion: func() uint64 { return 0 },
	})
}

func (w *world) put(put func(*api.Request) (any, error), name, format string, args ...any) {
	w.t.Helper()
	_, err := put(&api.Request{Context: w.t.Context(), Name: name, Body: fmt.Appendf(nil, format, args...)})
	require.NoError(w.t, err)
}

func (w *world) putChannel(r *api.Request) (any, error) {
	var c notify.Channel
	require.NoError(w.t, json.Unmarshal(r.Body, &c))
	return nil, docstore.Open(w.documents, &channels.Spec).Replace(r, &c)
}

// settle sends until nothing is pending.
func (w *world) settle(ctx context.Context, a *Alerts) {
	w.t.Helper()
	require.Eventually(w.t, func() bool {
		a.sendPending(ctx)
		return len(a.states.Value("buys").Pending) == 0
	}, 5*time.Second, time.Millisecond)
}

func (w *world) titles() (titles []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, r := range w.received {
		_, title, _ := strings.Cut(r, " ")
		titles = append(titles, title)
	}
	return titles
}

const (
	fires    = "Alert: No purchases"
	resolves = "Resolved: No purchases"
)

func TestAnAlertWaitsForItsTimeAndTellsEachChangeOnce(t *testing.T) {
	w, server := newWorld(t)
	a := w.leader()
	w.put(w.putChannel, "team", `{"type":"webhook","url":%q}`, server.URL)
	w.put(a.Put, "buys", `{"title":"No purchases","query":"q","condition":{"type":"below","value":1},"for":"5m","channels":["team"]}`)
	pass := func(minutes int, value float64) string {
		for range minutes * 6 {
			w.set(func() { w.now = w.now.Add(10 * time.Second); w.value = value })
			checkAll(t.Context(), a)
		}
		w.settle(t.Context(), a)
		return a.status(a.alerts.Find("buys")).State
	}
	require.Equal(t, "ok", pass(10, 3))
	require.Equal(t, "pending", pass(3, 0))
	require.Equal(t, "ok", pass(3, 3))
	require.Equal(t, "pending", pass(4, 0))
	require.Empty(t, w.titles())
	require.Equal(t, "firing", pass(20, 0))
	require.Equal(t, "firing", pass(3, 3)) // it may come back
	require.Equal(t, "firing", pass(3, 0))
	require.Equal(t, "firing", pass(20, math.NaN())) // no events, so nobody knows
	require.Equal(t, []string{fires}, w.titles())
	require.Equal(t, "ok", pass(20, 3))
	require.Equal(t, []string{fires, resolves}, w.titles())
}

func TestAMutedAlertIsToldWhenItStillFiresAfterwards(t *testing.T) {
	w, server := newWorld(t)
	a := w.leader()
	w.put(w.putChannel, "team", `{"type":"webhook","url":%q}`, server.URL)
	mute := func(d time.Duration) {
		w.put(a.Put, "buys", `{"title":"No purchases","query":"q","condition":{"type":"below","value":1},"channels":["team"],"muted_until":%q}`,
			w.now.Add(d).Format(time.RFC3339))
	}
	pass := func(d time.Duration, value float64) {
		w.set(func() { w.now = w.now.Add(d); w.value = value })
		checkAll(t.Context(), a)
		w.settle(t.Context(), a)
	}
	mute(time.Hour)
	pass(time.Minute, 0)
	pass(time.Minute, 3)
	require.Empty(t, w.titles())
	pass(time.Minute, 0)
	require.Empty(t, w.titles())
	pass(time.Hour, 0)
	pass(time.Hour, 0)
	require.Equal(t, []string{fires}, w.titles())
	pass(time.Hour, 3)
	require.Equal(t, []string{fires, resolves}, w.titles())
}

// Leaders end at any moment: before and after a change is stored, while a message is on its way, and when it has
// arrived but nobody has noted that. Each change arrives, and a message that comes twice has the same ID.
func TestNoChangeIsLostWhateverHappensToLeaders(t *testing.T) {
	for seed := range uint64(10) {
		random := rand.New(rand.NewPCG(seed, 1))
		w, server := newWorld(t)
		w.put(w.putChannel, "team", `{"type":"webhook","url":%q}`, server.URL)
		w.put(w.leader().Put, "buys", `{"title":"No purchases","query":"q","condition":{"type":"below","value":1},"channels":["team"]}`)
		var want []string
		for i := range 20 {
			w.set(func() {
				w.value = float64(i % 2)
				w.failing = random.IntN(3) == 0
			})
			for range random.IntN(3) { // leaders that end too early
				ctx, stop := context.WithCancel(t.Context())
				a := w.leader()
				checkAll(ctx, a)
				a.sendPending(ctx)
				time.Sleep(time.Duration(random.IntN(1500)) * time.Microsecond)
				stop()
			}
			w.set(func() { w.failing = false })
			a := w.leader()
			checkAll(t.Context(), a)
			w.settle(t.Context(), a)
			want = append(want, []string{fires, resolves}[i%2])
		}
		w.set(func() {})
		slices.Sort(w.received)
		distinct := slices.Compact(w.received)
		count := map[string]int{}
		for _, r := range distinct {
			_, title, _ := strings.Cut(r, " ")
			count[title]++
		}
		require.Equal(t, map[string]int{fires: len(want) / 2, resolves: len(want) / 2}, count, "seed %d", seed)
	}
}

func TestGroupsThatChangeTogetherAreOneMessage(t *testing.T) {
	w, server := newWorld(t)
	broken := map[string]bool{}
	w.groups = func(end time.Time) map[string]float64 {
		values := map[string]float64{}
		for _, name := range []string{"DE", "FR", "IT"} {
			if !broken[name] || end.Before(w.now.Add(-time.Hour)) { // a group without events has no value
				values[name] = 7
			}
		}
		return values
	}
	w.put(w.putChannel, "team", `{"type":"webhook","url":%q}`, server.URL)
	w.put(w.leader().Put, "buys", `{"title":"No purchases","query":"q","condition":{"type":"below","value":1},"channels":["team"]}`)
	pass := func(d time.Duration, change map[string]bool) []string {
		w.received = nil
		maps.Copy(broken, change)
		a := w.leader() // each time another one
		for range 2 {
			w.set(func() { w.now = w.now.Add(d / 2) })
			checkAll(t.Context(), a)
			w.settle(t.Context(), a)
		}
		return w.titles()
	}
	require.Empty(t, pass(time.Minute, nil))
	require.Equal(t, []string{"Alert: No purchases (DE, FR)"}, pass(time.Minute, map[string]bool{"DE": true, "FR": true}))
	require.Empty(t, pass(20*time.Second, map[string]bool{"IT": true}), "others are collected for a minute")
	require.Equal(t, []string{"Alert: No purchases (IT)"}, pass(2*time.Minute, map[string]bool{"FR": false}))
	state := w.leader().states.Value("buys")
	require.Equal(t, "IT: The value is 0, below 1.\nFR: The value is 7, no longer below 1.\nStill firing: DE.", state.Changes[0].Text)
	require.Equal(t, []string{"Resolved: No purchases (DE, IT)"}, pass(4*time.Minute, map[string]bool{"DE": false, "IT": false}))
	require.False(t, w.leader().states.Value("buys").Firing)

	require.Len(t, pass(4*time.Minute, map[string]bool{"DE": true}), 1)
	w.groups = nil // the query is changed to one without groups
	require.Equal(t, []string{"Resolved: No purchases"}, pass(4*time.Minute, nil))
}

func TestAPreviewFindsTheIncidentsOfTheMonth(t *testing.T) {
	w, _ := newWorld(t)
	a := w.leader()
	outage := monday.AddDate(0, 0, -10)
	measure := fakeMeasure{window: time.Hour, value: func(end time.Time) float64 {
		if end.After(outage) && !end.After(outage.Add(3*time.Hour)) {
			return 0
		}
		return 100
	}}
	a.ParseMeasure = func(string) (Measure, error) { return measure, nil }
	for _, condition := range []string{`{"type":"below","value":1}`, `{"type":"fall","value":0.5}`, `{"type":"unusual"}`} {
		v, err := a.Preview(&api.Request{
			Context: t.Context(), Reading: t.Context(), Now: monday.Add(10 * time.Minute),
			Body: fmt.Appendf(nil, `{"title":"t","query":"q","condition":%s,"for":"1h"}`, condition),
		})
		require.NoError(t, err)
		p := v.(Preview)
		require.Len(t, p.Fired, 1, condition)
		require.Equal(t, outage.Add(2*time.Hour), p.Fired[0].From, condition)
		require.Equal(t, outage.Add(5*time.Hour), *p.Fired[0].To, condition)
		require.Equal(t, 30*24, p.Checked, condition)
	}
}

func TestDeletingAnAlertThatFiresClosesItsIncident(t *testing.T) {
	w, _ := newWorld(t)
	actions := make(chan string, 10)
	pagerDuty := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var event struct {
			Action string `json:"event_action"`
			Key    string `json:"dedup_key"`
		}
		_ = json.NewDecoder(r.Body).Decode(&event)
		actions <- event.Action + " " + event.Key
	}))
	defer pagerDuty.Close()
	a := w.leader()
	w.put(w.putChannel, "oncall", `{"type":"pagerduty","secret":"key","url":%q}`, pagerDuty.URL)
	w.put(a.Put, "buys", `{"title":"No purchases","query":"q","condition":{"type":"below","value":1},"channels":["oncall"]}`)
	w.set(func() { w.value = 0 })
	checkAll(t.Context(), a)
	w.settle(t.Context(), a)
	require.Equal(t, "trigger spoor-buys", <-actions)
	_, err := a.Delete(&api.Request{Context: t.Context(), Name: "buys"})
	require.NoError(t, err)
	require.Equal(t, "resolve spoor-buys", <-actions)

	_, err = a.Put(&api.Request{Context: t.Context(), Name: "buys", Body: []byte(`{"title":"x","query":"q","condition":{"type":"below"},"channels":[]}`)})
	require.ErrorContains(t, err, "needs a value")
}

func TestAPanicEndsOneCheckOnly(t *testing.T) {
	w, _ := newWorld(t)
	a := w.leader()
	w.put(a.Put, "buys", `{"title":"No purchases","query":"q","condition":{"type":"below","value":1},"channels":[]}`)
	w.groups = func(time.Time) map[string]float64 { panic("a bug") }
	checkAll(t.Context(), a)
	require.Contains(t, a.status(a.alerts.Find("buys")).Error, "internal error")
	w.groups = nil
	w.set(func() { w.now = w.now.Add(maxInterval) })
	checkAll(t.Context(), a)
	require.Equal(t, "ok", a.status(a.alerts.Find("buys")).State)
}

// checkAll checks the alerts that are due, and waits for the results.
func checkAll(ctx context.Context, a *Alerts) {
	a.startChecks(ctx)
	a.checks.Wait()
}
