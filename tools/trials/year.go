//go:build linux

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"syscall"
	"time"
)

// year is a year in the life of one server. Its clock goes forward by a day at a time, from before a leap day until after it.
type year struct {
	*machine
	r     *rand.Rand
	shift time.Duration
	zone  *time.Location

	sold     map[string]int // events by day in zone
	viewed   map[string]int // by day in UTC; they expire
	campaign map[string]int
	persons  map[string][]event // what each person did
	next     int
	key      apiKey
	started  time.Time // the server looks for expired events soon after its start, and then every minute of real time

	measures []measure
}

// An event is one that somebody who leaves takes away: the counter and its key.
type event struct {
	counter map[string]int
	key     string
}

type apiKey struct{ ID, Key string }

const (
	keptDays = 40 // of events that expire
	homeZone = "Europe/Berlin"
)

// liveYear simulates days from first on. It returns what the server needed.
func liveYear(ctx context.Context, w *world, r *rand.Rand, first time.Time, days int) ([]measure, error) {
	zone, err := time.LoadLocation(homeZone)
	if err != nil {
		return nil, err
	}
	m, err := newMachine(w, 1)
	if err != nil {
		return nil, err
	}
	w.machines = []*machine{m}
	y := &year{machine: m, r: r, zone: zone, sold: map[string]int{}, viewed: map[string]int{}, campaign: map[string]int{}, persons: map[string][]event{}}
	if err := y.encrypt(ctx); err != nil {
		return nil, err
	}
	y.set(first)
	if err := errors.Join(m.start(), y.ready(ctx)); err != nil {
		return nil, err
	}
	if _, err := y.ask(ctx, http.MethodPut, "/api/retention?now=1", fmt.Sprintf(`{"default":0,"events":{"viewed":%d}}`, keptDays)); err != nil {
		return nil, err
	}
	var week measure
	for day := range days {
		today := first.AddDate(0, 0, day)
		y.set(today.Add(23*time.Hour + 30*time.Minute))
		if err := y.day(ctx, today, &week); err != nil {
			return y.measures, fmt.Errorf("%s: %w", today.Format(time.DateOnly), err)
		}
		if day%7 == 6 {
			if err := y.endOfWeek(ctx, today, &week); err != nil {
				return y.measures, fmt.Errorf("week until %s: %w", today.Format(time.DateOnly), err)
			}
			week = measure{}
		}
		if today.Day() == 1 {
			if err := y.newMonth(ctx, today); err != nil {
				return y.measures, fmt.Errorf("month from %s: %w", today.Format(time.DateOnly), err)
			}
		}
	}
	if err := y.end(syscall.SIGTERM); err != nil {
		return y.measures, err
	}
	return y.measures, w.spoor(ctx, append([]string{"verify", "--data", y.data()}, y.encryption()...)...)
}

func (y *year) set(now time.Time) {
	y.shift = time.Until(now)
	y.clock.set(y.shift)
}

// timed sends a request and keeps the longest time in slowest.
func (y *year) timed(ctx context.Context, slowest *float64, path, body string) ([]byte, error) {
	began := time.Now()
	b, err := y.ask(ctx, http.MethodPost, path, body)
	*slowest = max(*slowest, float64(time.Since(began).Microseconds())/1000)
	return b, err
}

// day sends the events of a day. One in ten is up to ten days late. Then somebody asks to be deleted.
func (y *year) day(ctx context.Context, today time.Time, week *measure) error {
	const batch = 200
	campaign := "c" + today.Format("2006-01")
	for range 5 + y.r.IntN(5) {
		lines := make([]string, batch)
		for i := range lines {
			at := today.Add(time.Duration(y.r.IntN(23*3600)) * time.Second)
			if y.r.IntN(10) == 0 {
				at = at.AddDate(0, 0, -1-y.r.IntN(10))
			}
			name, properties := "viewed", ""
			user := fmt.Sprintf("u%d", y.r.IntN(3000))
			did := func(counter map[string]int, key string) {
				counter[key]++
				y.persons[user] = append(y.persons[user], event{counter, key})
			}
			if y.r.IntN(3) == 0 {
				name, properties = "sold", fmt.Sprintf(`,"properties":{"price":%d,"campaign":%q,"since%s":true}`, 1+y.r.IntN(100), campaign, today.Format("200601"))
				did(y.sold, at.In(y.zone).Format(time.DateOnly))
				did(y.campaign, campaign)
			} else {
				did(y.viewed, at.Format(time.DateOnly))
			}
			y.next++
			lines[i] = fmt.Sprintf(`{"eventId":"y%d","eventName":%q,"userId":%q,"timestamp":%q%s}`, y.next, name, user, at.Format(time.RFC3339), properties)
		}
		b, err := y.timed(ctx, &week.write, "/api/events/batch", strings.Join(lines, "\n"))
		if err != nil {
			return err
		}
		if !strings.HasPrefix(string(b), fmt.Sprintf(`{"accepted":%d,"duplicates":0,"rejected":[]`, batch)) {
			return fmt.Errorf("%d events got the response %.500s", batch, b)
		}
	}
	return nil
}

// series asks for a number per period.
func (y *year) series(ctx context.Context, week *measure, query string) (map[string]int, error) {
	b, err := y.timed(ctx, &week.query, "/api/query", query)
	if err != nil {
		return nil, err
	}
	var result struct {
		Series []struct {
			Key    []string
			Points []struct {
				T     time.Time
				Value int
			}
		}
	}
	if err := json.Unmarshal(b, &result); err != nil {
		return nil, err
	}
	all := map[string]int{}
	for _, s := range result.Series {
		for _, p := range s.Points {
			if p.Value > 0 {
				all[strings.Join(append([]string{p.T.In(y.zone).Format(time.DateOnly)}, s.Key...), " ")] += p.Value
			}
		}
	}
	return all, nil
}

func (y *year) compare(ctx context.Context, week *measure, query string, want map[string]int) error {
	got, err := y.series(ctx, week, query)
	if err != nil {
		return fmt.Errorf("%s: %w", query, err)
	}
	if !maps.Equal(got, want) {
		for _, key := range slices.Sorted(maps.Keys(want)) {
			if got[key] != want[key] {
				return fmt.Errorf("%s: %s is %d instead of %d", query, key, got[key], want[key])
			}
		}
		return fmt.Errorf("%s: %d values instead of %d", query, len(got), len(want))
	}
	return nil
}

func (y *year) endOfWeek(ctx context.Context, today time.Time, week *measure) error {
	// Somebody leaves, with all they did.
	if user := fmt.Sprintf("u%d", y.r.IntN(3000)); y.persons[user] != nil {
		if _, err := y.ask(ctx, http.MethodPost, "/api/erasures", fmt.Sprintf(`{"kind":"history","user":%q}`, user)); err != nil {
			return err
		}
		for _, e := range y.persons[user] {
			if e.counter[e.key]--; e.counter[e.key] == 0 {
				delete(e.counter, e.key)
			}
		}
		delete(y.persons, user)
	}
	tomorrow := today.AddDate(0, 0, 2).Format(time.DateOnly)
	if err := y.compare(ctx, week, fmt.Sprintf("trend count of sold every day from 2020-01-01 to %s tz %q", tomorrow, homeZone), y.sold); err != nil {
		return err
	}
	if err := y.compareCampaigns(ctx, week, tomorrow); err != nil {
		return err
	}
	months := map[string]int{}
	for day, n := range y.sold {
		months[day[:8]+"01"] += n
	}
	if err := y.compare(ctx, week, fmt.Sprintf("trend count of sold every month from 2020-01-01 to %s tz %q", tomorrow, homeZone), months); err != nil {
		return err
	}
	// Old page views are gone, others are there.
	got := map[string]int{}
	b, err := y.timed(ctx, &week.query, "/api/query", fmt.Sprintf("trend count of viewed every day from 2020-01-01 to %s", tomorrow))
	if err != nil {
		return err
	}
	var result struct {
		Series []struct {
			Points []struct {
				T     time.Time
				Value int
			}
		}
	}
	if err := json.Unmarshal(b, &result); err != nil {
		return err
	}
	for _, s := range result.Series {
		for _, p := range s.Points {
			got[p.T.UTC().Format(time.DateOnly)] += p.Value
		}
	}
	for day, n := range y.viewed {
		at, _ := time.Parse(time.DateOnly, day)
		switch age := int(today.Sub(at).Hours() / 24); {
		case age < keptDays && got[day] != n:
			return fmt.Errorf("%d views of %s instead of %d", got[day], day, n)
		case at.Before(y.started.AddDate(0, 0, -keptDays-1)) && got[day] != 0:
			return fmt.Errorf("%d views of %s are there after %d days", got[day], day, age)
		}
	}
	week.at = today
	if err := y.measure(ctx, week); err != nil {
		return err
	}
	y.measures = append(y.measures, *week)
	return y.w.spoor(ctx, "backup", "--to", "weekly", "--server", y.url(), "--key", adminKey)
}

// compareCampaigns groups by a property that has a new value each month.
func (y *year) compareCampaigns(ctx context.Context, week *measure, until string) error {
	got, err := y.series(ctx, week, "trend count of sold by properties.campaign from 2020-01-01 to "+until)
	if err != nil {
		return err
	}
	for campaign, n := range y.campaign {
		if found := got["2020-01-01 "+campaign]; found != n {
			return fmt.Errorf("campaign %s has %d events instead of %d", campaign, found, n)
		}
	}
	return nil
}

// newMonth rotates keys, and restarts the server as an update does.
func (y *year) newMonth(ctx context.Context, today time.Time) error {
	old := y.key
	b, err := y.ask(ctx, http.MethodPost, "/api/keys", fmt.Sprintf(`{"kind":"write","source":"shop","name":"shop %s"}`, today.Format("2006-01")))
	if err != nil {
		return err
	}
	if err := json.Unmarshal(b, &y.key); err != nil {
		return err
	}
	if old.ID != "" {
		if _, err := y.ask(ctx, http.MethodDelete, "/api/keys/"+old.ID, ""); err != nil {
			return err
		}
	}
	if err := y.end(syscall.SIGTERM); err != nil {
		return err
	}
	if today.Month()%3 == 1 {
		if err := y.encrypt(ctx); err != nil {
			return err
		}
	}
	if err := errors.Join(y.start(), y.ready(ctx)); err != nil {
		return err
	}
	y.started = today
	pause(ctx, 2*time.Second) // until it has looked
	for _, k := range []struct {
		key    apiKey
		status int
	}{{old, http.StatusUnauthorized}, {y.key, http.StatusOK}} {
		if k.key.Key == "" {
			continue
		}
		if err := y.tryKey(ctx, k.key.Key, k.status); err != nil {
			return err
		}
	}
	return nil
}
