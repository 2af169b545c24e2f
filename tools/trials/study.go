//go:build linux

package main

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"spoor/engine/query/oracle"
)

// A study is a client that asks all kinds of queries about events of its own, and compares the results with those of the oracle.
// It asks only when all its changes are confirmed, so there is one right result, whatever the other clients do.
type study struct {
	w      *world
	oracle oracle.Store
	first  time.Time // its events are in the studyDays from then on
	buyers []buyer   // who are not deleted
	events int
	asked  int
	// change is sent, and not yet confirmed; nil if there is none. It can be repeated.
	change func(context.Context, *rand.Rand) error
}

// A buyer has two devices.
type buyer struct {
	number   int
	signedIn bool
}

func (b buyer) user() string { return fmt.Sprintf("buyer-%d", b.number) }

const (
	studyDays   = 8
	studyBuyers = 60
	// maxStudyEvents keeps the oracle fast in a scenario of hours.
	maxStudyEvents = 20_000
)

// studyEvents are in the order of their names.
var studyEvents = []string{"browsed", "chose", "paid", "searched"}

func newStudy(w *world) *study {
	// All periods and conversion windows are over, even by a wrong clock. No day is so old that an object store gets it.
	s := &study{w: w, first: time.Now().UTC().Truncate(24*time.Hour).AddDate(0, 0, -20)}
	for i := range studyBuyers {
		s.buyers = append(s.buyers, buyer{number: i})
	}
	return s
}

// run is the life of the study.
func (s *study) run(ctx context.Context, r *rand.Rand) error {
	for ctx.Err() == nil {
		switch {
		case s.events >= maxStudyEvents:
		case s.events > 0 && r.IntN(8) == 0:
			s.leave(r)
		default:
			s.shop(r)
		}
		err := s.confirm(ctx, r)
		if err == nil {
			err = s.compare(oneOf(r, s.questions(r)...), func(path, body string) ([]byte, error) {
				return s.w.insist(ctx, r, http.MethodPost, path, body)
			})
		}
		if err != nil && ctx.Err() == nil {
			return err
		}
		pause(ctx, time.Duration(r.IntN(1000))*time.Millisecond)
	}
	return nil
}

// confirm repeats the last change until the cluster has it.
func (s *study) confirm(ctx context.Context, r *rand.Rand) error {
	if s.change == nil {
		return nil
	}
	if err := s.change(ctx, r); err != nil {
		return fmt.Errorf("study: %w", err)
	}
	s.change = nil
	return nil
}

// shop prepares some sessions. A buyer may sign in during one, and then owns what the device did before.
func (s *study) shop(r *rand.Rand) {
	var events []oracle.Event
	if s.events == 0 { // a funnel is open until there is an event after its conversion window
		events = append(events, oracle.Event{EventID: "study", Name: "studied", UserID: "analyst", Time: time.Now().UnixMicro(), Properties: map[string]any{}})
	}
	for range 10 {
		b := &s.buyers[r.IntN(len(s.buyers))]
		device, user := fmt.Sprintf("%s-%s", b.user(), oneOf(r, "phone", "laptop")), ""
		at := s.first.Add(time.Duration(r.Int64N(int64(studyDays * 24 * time.Hour))))
		for range 1 + r.IntN(6) {
			if r.IntN(10) == 0 {
				user = b.user()
				b.signedIn = true
			}
			s.events++
			at = at.Add(time.Duration(r.Int64N(int64(35 * time.Minute))))
			events = append(events, oracle.Event{
				EventID: fmt.Sprintf("study-%d", s.events), Name: oneOf(r, studyEvents...), UserID: user, AnonymousID: device, Time: at.UnixMicro(),
				Properties: map[string]any{"study": true, "amount": json.Number(strconv.Itoa(r.IntN(100))), "shelf": oneOf(r, "books", "games", "tools")},
			})
		}
	}
	s.oracle.Add(events...)
	var lines []string
	for _, e := range events {
		event := map[string]any{"eventId": e.EventID, "eventName": e.Name, "timestamp": time.UnixMicro(e.Time).UTC(), "properties": e.Properties}
		for name, id := range map[string]string{"userId": e.UserID, "anonymousId": e.AnonymousID} {
			if id != "" {
				event[name] = id
			}
		}
		line, _ := json.Marshal(event) // of texts and numbers
		lines = append(lines, string(line))
	}
	s.change = func(ctx context.Context, r *rand.Rand) error { return s.w.store(ctx, r, lines) }
}

// leave prepares the deletion of a buyer, whose place a new one takes.
func (s *study) leave(r *rand.Rand) {
	b := &s.buyers[r.IntN(len(s.buyers))]
	if !b.signedIn {
		return
	}
	user := b.user()
	*b = buyer{number: b.number + studyBuyers}
	s.oracle.EraseUser(user)
	s.change = func(ctx context.Context, r *rand.Rand) error {
		_, err := s.w.insist(ctx, r, http.MethodDelete, "/api/users/"+user, "")
		return err
	}
}

// A question is a query with a way to get the right result.
type question struct {
	path, text string
	want       func() (any, error)
}

// questions returns one of each kind.
func (s *study) questions(r *rand.Rand) (all []question) {
	from, to := s.first.AddDate(0, 0, r.IntN(3)), s.first.AddDate(0, 0, studyDays-r.IntN(3))
	for _, text := range []string{
		"funnel browsed -> chose -> paid " + oneOf(r, "within 1h", "within 2d by properties.shelf", "within 1d order strict", "within 1d holding properties.shelf", "within 1d every day"),
		"retention browsed -> paid every day for 5" + oneOf(r, "", " first", " rolling", " by properties.shelf"),
		"sessions " + oneOf(r, "gap 30m every day", "gap 10m by properties.shelf", "gap 30m goal paid value properties.amount"),
		"paths " + oneOf(r, "from browsed depth 3", "to paid depth 2", "from searched depth 4 collapse"),
		"trend count, users, sum(properties.amount) of paid " + oneOf(r, "every day", "by properties.shelf"),
	} {
		text += fmt.Sprintf(" where properties.study = true from %s to %s", from.Format(time.DateOnly), to.Format(time.DateOnly))
		all = append(all, question{"/api/query", text, func() (any, error) { return s.oracle.Query(text, time.Now().UnixMicro()) }})
	}
	sql := fmt.Sprintf("select event, count(*), count(distinct person), sum(amount) from events where event in ('%s') and timestamp >= '%s' group by event order by event",
		strings.Join(studyEvents, "', '"), from.Format(time.DateOnly))
	return append(all, question{"/api/sql", sql, func() (any, error) { return s.totals(from) }})
}

// totals is the result of the question in SQL, which the oracle does not speak.
func (s *study) totals(from time.Time) (any, error) {
	var rows [][]any
	for _, name := range studyEvents {
		var persons []string
		var sum int64
		for _, e := range s.oracle.Events() {
			if e.Name != name || e.Time < from.UnixMicro() {
				continue
			}
			amount, err := e.Properties["amount"].(json.Number).Int64()
			if err != nil {
				return nil, err
			}
			sum += amount
			persons = append(persons, s.oracle.Person(e.UserID, e.AnonymousID))
		}
		if count := len(persons); count > 0 {
			slices.Sort(persons)
			rows = append(rows, []any{name, count, len(slices.Compact(persons)), sum})
		}
	}
	return map[string]any{"rows": rows}, nil
}

// compare asks a server and the oracle.
func (s *study) compare(q question, post func(path, body string) ([]byte, error)) error {
	got, err := post(q.path+"?consistency=linearizable", q.text)
	if err != nil {
		return fmt.Errorf("%s: %w", q.text, err)
	}
	result, err := q.want()
	if err != nil {
		return fmt.Errorf("oracle: %s: %w", q.text, err)
	}
	want, err := json.Marshal(result)
	if err != nil {
		return err
	}
	if difference := oracle.Diff(want, got); difference != "" {
		return fmt.Errorf("%s: the result is not the oracle's: %s", q.text, difference)
	}
	s.asked++
	return nil
}

// check asks each machine each kind of question. The study must have stopped.
func (s *study) check(ctx context.Context, r *rand.Rand) error {
	confirming, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	if err := s.confirm(confirming, r); err != nil || s.events == 0 {
		return err
	}
	for _, m := range s.w.all() {
		for _, q := range s.questions(r) {
			if err := s.compare(q, func(path, body string) ([]byte, error) { return m.wait(ctx, http.MethodPost, path, body) }); err != nil {
				return fmt.Errorf("%s: %w", m.name(), err)
			}
		}
	}
	s.w.say("%d results are those of the oracle, over %d events", s.asked, s.events)
	return nil
}
