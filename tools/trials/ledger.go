//go:build linux

package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"
)

// A ledger is what one client was promised. The client repeats each request until it has a definite response, as SDKs do, so
// at most the last one of each kind is in doubt.
type ledger struct {
	mu sync.Mutex

	number int
	app    *app // sends the events through an SDK, and nothing else; nil: the client uses HTTP itself
	acked  int  // events 0 to acked-1 are stored
	sent   int  // events from acked to sent-1 may be stored

	leavers  []leaver          // people who may ask to be deleted
	setting  int               // version of the client's saved query
	asked    int               // version that may be saved instead
	delayed  map[int]bool      // versions of requests without a response: a machine that was frozen can still save them
	variants map[string]string // what people have in the experiment
	revoked  []string          // keys

	lastWrite time.Time
}

type leaver struct {
	stored bool // this person's events are stored
	leaves bool // the deletion was sent
	gone   bool // and confirmed
}

const (
	visits       = 3 // events of a leaver
	population   = 400
	experimentID = "checkout"
)

func (l *ledger) user(i int) string { return fmt.Sprintf("leaver-%d-%d-end", l.number, i) }

// settingName is the saved query that counts the client's changes.
func (l *ledger) settingName() string { return fmt.Sprintf("client-%d", l.number) }

// insist repeats a request at random machines until one gives a definite response.
func (w *world) insist(ctx context.Context, r *rand.Rand, method, path, body string) ([]byte, error) {
	b, _, err := w.attempt(ctx, r, method, path, body)
	return b, err
}

// attempt is insist, and returns how many attempts it took.
func (w *world) attempt(ctx context.Context, r *rand.Rand, method, path, body string) (response []byte, attempts int, err error) {
	for attempts = 1; ctx.Err() == nil; attempts++ {
		m := w.pick(r)
		b, err := m.ask(ctx, method, path, body)
		var no *refusal
		switch {
		case err == nil:
			return b, attempts, nil
		case errors.As(err, &no) && !slices.Contains([]int{408, 429, 500, 502, 503, 504, 507}, no.status):
			return nil, attempts, fmt.Errorf("%s %s at %s: %w", method, path, m.name(), err)
		}
		pause(ctx, time.Duration(20+r.IntN(200))*time.Millisecond)
	}
	return nil, attempts, ctx.Err()
}

func pause(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}

// send is the life of a client: it sends events, lets people leave, saves settings and asks for variants.
func (l *ledger) send(ctx context.Context, w *world, r *rand.Rand) error {
	if l.app != nil {
		return l.app.use(ctx, r)
	}
	for ctx.Err() == nil {
		var err error
		switch r.IntN(9) {
		case 0:
			err = l.visitAndLeave(ctx, w, r)
		case 1:
			err = l.save(ctx, w, r)
		case 2:
			if w.flags.Load() {
				err = l.assign(ctx, w, r)
			}
		case 3:
			err = w.count(ctx, r)
		case 4:
			if r.IntN(4) == 0 {
				err = l.changeKey(ctx, w, r)
			}
		default:
			err = l.track(ctx, w, r)
		}
		if err != nil {
			if ctx.Err() != nil {
				return nil
			}
			return fmt.Errorf("client %d: %w", l.number, err)
		}
		l.mu.Lock()
		l.lastWrite = time.Now()
		l.mu.Unlock()
		pause(ctx, time.Duration(r.Int64N(int64(w.maxPause))))
	}
	return nil
}

// store sends events until they are accepted, or were before.
func (w *world) store(ctx context.Context, r *rand.Rand, events []string) error {
	b, err := w.insist(ctx, r, http.MethodPost, "/api/events/batch", strings.Join(events, "\n"))
	if err != nil {
		return err
	}
	var result struct{ Accepted, Duplicates int }
	if err := json.Unmarshal(b, &result); err != nil || result.Accepted+result.Duplicates != len(events) {
		return fmt.Errorf("%d events got the response %s", len(events), b)
	}
	return nil
}

func (l *ledger) track(ctx context.Context, w *world, r *rand.Rand) error {
	events := make([]string, 1+r.IntN(200))
	for i := range events {
		n := l.sent + i
		at := time.Now()
		if r.IntN(10) == 0 { // late
			at = at.Add(-time.Duration(r.IntN(20*24)) * time.Hour)
		}
		events[i] = fmt.Sprintf(`{"eventId":"%d-%d","eventName":"kept","userId":"u%d","timestamp":%q,"properties":{"n":%d,"note":%q}}`,
			l.number, n, r.IntN(population), at.UTC().Format(time.RFC3339Nano), n, strings.Repeat("x", r.IntN(40)))
	}
	l.mu.Lock()
	l.sent += len(events)
	l.mu.Unlock()
	if err := w.store(ctx, r, events); err != nil {
		return err
	}
	l.mu.Lock()
	l.acked = l.sent
	l.mu.Unlock()
	return nil
}

func (l *ledger) visitAndLeave(ctx context.Context, w *world, r *rand.Rand) error {
	l.mu.Lock()
	i := len(l.leavers)
	l.leavers = append(l.leavers, leaver{})
	l.mu.Unlock()
	change := func(f func(*leaver)) {
		l.mu.Lock()
		defer l.mu.Unlock()
		f(&l.leavers[i])
	}
	user, events := l.user(i), make([]string, visits)
	for n := range events {
		events[n] = fmt.Sprintf(`{"eventId":"visit %d-%d-%d","eventName":"visited","userId":%q,"anonymousId":"a%s","timestamp":%q}`, l.number, i, n, user, user, time.Now().UTC().Format(time.RFC3339Nano))
	}
	if err := w.store(ctx, r, events); err != nil {
		return err
	}
	change(func(p *leaver) { p.stored = true })
	if r.IntN(2) == 0 {
		return nil
	}
	i = r.IntN(i + 1) // most have been there for a while: their events are in files and backups
	user = l.user(i)
	change(func(p *leaver) { p.leaves = true })
	if _, err := w.insist(ctx, r, http.MethodDelete, "/api/users/"+user, ""); err != nil {
		return err
	}
	change(func(p *leaver) { p.gone = true })
	return nil
}

func (l *ledger) save(ctx context.Context, w *world, r *rand.Rand) error {
	l.mu.Lock()
	l.asked++
	l.mu.Unlock()
	_, attempts, err := w.attempt(ctx, r, http.MethodPut, "/api/queries/"+l.settingName(), fmt.Sprintf(`{"query":"trend count of kept[properties.n > %d]"}`, l.asked))
	if attempts > 1 {
		l.delayed[l.asked] = true
	}
	if err != nil {
		return err
	}
	l.mu.Lock()
	l.setting = l.asked
	l.mu.Unlock()
	return l.checkSetting(ctx, func(path string) ([]byte, error) {
		return w.insist(ctx, r, http.MethodGet, path, "")
	})
}

func (l *ledger) checkSetting(_ context.Context, get func(path string) ([]byte, error)) error {
	if l.asked == 0 {
		return nil
	}
	b, err := get("/api/queries/" + l.settingName() + "?consistency=linearizable")
	var no *refusal
	if errors.As(err, &no) && no.status == http.StatusNotFound && l.setting == 0 {
		return nil
	}
	if err != nil {
		return err
	}
	var saved struct{ Query string }
	var version int
	if err := json.Unmarshal(b, &saved); err != nil {
		return err
	}
	if _, err := fmt.Sscanf(saved.Query, "trend count of kept[properties.n > %d]", &version); err != nil || (version < l.setting || version > l.asked) && !l.delayed[version] {
		return fmt.Errorf("saved query %s is %q; version %d was confirmed, %d sent", l.settingName(), saved.Query, l.setting, l.asked)
	}
	return nil
}

// assign asks for the variant of somebody in the experiment. It must be the same each time.
func (l *ledger) assign(ctx context.Context, w *world, r *rand.Rand) error {
	user := fmt.Sprintf("visitor-%d-%d", l.number, r.IntN(50))
	b, err := w.insist(ctx, r, http.MethodPost, "/ofrep/v1/evaluate/flags/"+experimentID, fmt.Sprintf(`{"context":{"targetingKey":%q}}`, user))
	if err != nil {
		return err
	}
	var got struct{ Variant, Reason string }
	if err := json.Unmarshal(b, &got); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if before := l.variants[user]; before != "" && before != got.Variant {
		return fmt.Errorf("%s had variant %s, and now %s", user, before, got.Variant)
	}
	if got.Variant == "" {
		return fmt.Errorf("no variant for %s: %s", user, b)
	}
	l.variants[user] = got.Variant
	return nil
}

const counterPath = "/api/boards/counter"

// count adds one to a number that all clients share. Each change names the version that it was made from, so that nobody
// replaces a change that they have not seen.
func (w *world) count(ctx context.Context, r *rand.Rand) error {
	b, err := w.pick(r).ask(ctx, http.MethodGet, counterPath, "")
	if err != nil {
		return nil // this machine is down
	}
	n, index, err := counter(b)
	if err != nil {
		return err
	}
	w.counting.Add(1)
	_, err = w.pick(r).ask(ctx, http.MethodPut, counterPath, board(n+1), "If-Match", fmt.Sprintf("\"%d\"", index))
	if err == nil {
		w.counted.Add(1)
	}
	var no *refusal
	if err == nil || errors.As(err, &no) && no.status < 500 {
		w.counting.Add(-1)
	}
	return nil
}

// board is the shared counter, as a dashboard.
func board(n int) string { return fmt.Sprintf(`{"title":"%d","tiles":[]}`, n) }

func counter(board []byte) (n int, index uint64, err error) {
	var b struct {
		Title string
		Index uint64
	}
	if err := json.Unmarshal(board, &b); err != nil {
		return 0, 0, err
	}
	_, err = fmt.Sscan(b.Title, &n)
	return n, b.Index, err
}

// changeKey creates a key, uses it, and revokes it.
func (l *ledger) changeKey(ctx context.Context, w *world, r *rand.Rand) error {
	m := w.pick(r)
	b, err := m.ask(ctx, http.MethodPost, "/api/keys", fmt.Sprintf(`{"kind":"write","source":"trials","name":"key %d"}`, r.Uint64()))
	if err != nil {
		return nil // try again later
	}
	var key apiKey
	if err := json.Unmarshal(b, &key); err != nil {
		return err
	}
	_ = w.pick(r).tryKey(ctx, key.Key, http.StatusOK) // so that a node has seen it work, unless it is down
	_, err = w.insist(ctx, r, http.MethodDelete, "/api/keys/"+key.ID, "")
	var no *refusal
	if err != nil && !(errors.As(err, &no) && no.status == http.StatusNotFound) { // an attempt without a response has worked
		return err
	}
	l.mu.Lock()
	l.revoked = append(l.revoked, key.Key)
	l.mu.Unlock()
	return nil
}

// tryKey sends an event with a key.
func (m *machine) tryKey(ctx context.Context, key string, status int) error {
	_, err := m.ask(ctx, http.MethodPost, "/api/events", `{"eventName":"pinged","userId":"operator"}`, "Authorization", "Bearer "+key)
	got := http.StatusOK
	var no *refusal
	if errors.As(err, &no) {
		got, err = no.status, nil
	}
	if err == nil && got != status {
		err = fmt.Errorf("key %.8s... got status %d instead of %d", key, got, status)
	}
	return err
}

// checkShared checks what no client has alone: the counter, and keys that must not work.
func (w *world) checkShared(ctx context.Context, m *machine) error {
	b, err := m.ask(ctx, http.MethodGet, counterPath+"?consistency=linearizable", "")
	if err != nil {
		return err
	}
	counted, counting := int(w.counted.Load()), int(w.counting.Load())
	if n, _, err := counter(b); err != nil || n < counted || n > counted+counting {
		return errors.Join(err, fmt.Errorf("the counter is %d after %d confirmed changes and %d in doubt", n, counted, counting))
	}
	for _, l := range w.ledgers {
		for _, key := range l.revoked[max(0, len(l.revoked)-5):] {
			if err := m.tryKey(ctx, key, http.StatusUnauthorized); err != nil {
				return err
			}
		}
	}
	return nil
}

// askQuestions is the life of an analyst: counts must lie between what was confirmed before the question and what was sent until the answer.
func (w *world) askQuestions(ctx context.Context, r *rand.Rand) error {
	for ctx.Err() == nil {
		before, _ := w.totals()
		b, err := w.insist(ctx, r, http.MethodPost, "/api/query?consistency=linearizable", "trend count of kept from 2020-01-01 to 2050-01-01")
		if err != nil {
			if ctx.Err() != nil {
				return nil
			}
			return fmt.Errorf("analyst: %w", err)
		}
		_, after := w.totals()
		count, err := total(b)
		if err != nil {
			return err
		}
		if count < before || count > after {
			return fmt.Errorf("a query counted %d events: %d were confirmed before it, %d sent until its result", count, before, after)
		}
		pause(ctx, time.Duration(r.Int64N(int64(5*w.maxPause))))
	}
	return nil
}

func total(response []byte) (int, error) {
	var result struct {
		Series []struct{ Points []struct{ Value int } }
	}
	if err := json.Unmarshal(response, &result); err != nil {
		return 0, err
	}
	n := 0
	for _, s := range result.Series {
		for _, p := range s.Points {
			n += p.Value
		}
	}
	return n, nil
}

// totals returns the number of events that are confirmed and that were sent.
func (w *world) totals() (acked, sent int) {
	for _, l := range w.ledgers {
		l.mu.Lock()
		acked += l.acked
		sent += l.sent
		l.mu.Unlock()
	}
	return acked, sent
}

// check compares a machine with everything that was promised. Clients must have stopped.
func (w *world) check(ctx context.Context, m *machine) error {
	if err := m.checkEvents(ctx, w.ledgers); err != nil {
		return err
	}
	for _, l := range w.ledgers {
		if err := l.checkSetting(ctx, func(path string) ([]byte, error) { return m.ask(ctx, http.MethodGet, path, "") }); err != nil {
			return err
		}
	}
	return nil
}

// promised returns a copy of what the ledgers say about events and people now.
func (w *world) promised() (copies []*ledger) {
	for _, l := range w.ledgers {
		l.mu.Lock()
		copies = append(copies, &ledger{number: l.number, acked: l.acked, sent: l.sent, leavers: slices.Clone(l.leavers)})
		l.mu.Unlock()
	}
	return copies
}

// checkEvents compares every event of a machine with ledgers that do not change.
func (m *machine) checkEvents(ctx context.Context, ledgers []*ledger) error {
	seen := make([][]bool, len(ledgers))
	for i, l := range ledgers {
		seen[i] = make([]bool, l.sent)
	}
	visited := map[string]int{}
	body, err := m.wait(ctx, http.MethodPost, "/api/events/export?consistency=linearizable", `{"events":["kept","visited"]}`)
	if err != nil {
		return err
	}
	lines := bufio.NewScanner(bytes.NewReader(body))
	for lines.Scan() {
		var e struct {
			EventID, EventName, UserID string
			Properties                 struct {
				Client string
				N      int
			}
		}
		if err := json.Unmarshal(lines.Bytes(), &e); err != nil {
			return fmt.Errorf("export: %w: %s", err, lines.Bytes())
		}
		if e.EventName == "visited" {
			visited[e.UserID]++
			continue
		}
		if e.Properties.Client != "" { // an SDK has chosen the eventId
			e.EventID = fmt.Sprintf("%s-%d", e.Properties.Client, e.Properties.N)
		}
		var client, n int
		if _, err := fmt.Sscanf(e.EventID, "%d-%d", &client, &n); err != nil || client >= len(seen) || n >= len(seen[client]) || n != e.Properties.N {
			return fmt.Errorf("nobody has sent this event: %s", lines.Bytes())
		}
		if seen[client][n] {
			return fmt.Errorf("event %s is stored twice", e.EventID)
		}
		seen[client][n] = true
	}
	for i, l := range ledgers {
		lost := 0
		for _, there := range seen[i][:l.acked] {
			if !there {
				lost++
			}
		}
		if lost > 0 {
			return fmt.Errorf("%d confirmed events of client %d are lost; the first is %d of %d", lost, i, slices.Index(seen[i], false), l.acked)
		}
		for n, p := range l.leavers {
			switch count := visited[l.user(n)]; {
			case p.gone && count > 0:
				return fmt.Errorf("%s was deleted and is back with %d events", l.user(n), count)
			case p.stored && !p.leaves && count != visits:
				return fmt.Errorf("%s has %d events instead of %d", l.user(n), count, visits)
			}
		}
	}
	return nil
}
