package feature

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"math"
	"math/rand"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"spoor/engine"
	"spoor/engine/erasure"
	events "spoor/engine/event"
	"spoor/engine/person"
	"spoor/engine/query/oracle"
	"spoor/engine/query/oracle/workload"
	"spoor/engine/query/parser"
)

func openStore(t testing.TB) *engine.DB {
	t.Helper()
	db, err := engine.Open(t.TempDir(), engine.Options{ManualCompaction: true, OnFatal: func(err error) { t.Errorf("fatal: %v", err) }})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, db.Close()) })
	return db
}

func newSet(t testing.TB, definitions ...string) *Set {
	t.Helper()
	var features []*Feature
	for i, definition := range definitions {
		f, err := Parse(fmt.Sprint("f", i), definition)
		require.NoError(t, err, definition)
		features = append(features, f)
	}
	return NewSet(features, nil)
}

// randomWorlds calls test with random workloads, and one random choice for each.
func randomWorlds(t *testing.T, worlds int, test func(seed int64, r *rand.Rand, w *workload.Workload)) {
	if n, err := strconv.Atoi(os.Getenv("SPOOR_ORACLE_WORLDS")); err == nil {
		worlds = n
	}
	first, _ := strconv.ParseInt(os.Getenv("SPOOR_ORACLE_SEED"), 10, 64)
	for seed := first; seed < first+int64(worlds) && !t.Failed(); seed++ {
		r := rand.New(rand.NewSource(seed))
		test(seed, r, workload.Random(r, workload.Size{Persons: 1 + r.Intn(8), Events: 1 + r.Intn(150)}))
	}
}

// requireEqual compares a value with that of the oracle.
func requireEqual(t *testing.T, want, got any, about string) {
	t.Helper()
	plain := func(v any) any {
		text, err := json.Marshal(v)
		require.NoError(t, err)
		var out any
		require.NoError(t, json.Unmarshal(text, &out))
		return out
	}
	want, got = plain(want), plain(got)
	a, isNumber := want.(float64)
	b, isNumber2 := got.(float64)
	if isNumber && isNumber2 && math.Abs(a-b) <= 1e-9*(1+math.Abs(a)) {
		return
	}
	require.Equal(t, want, got, about)
}

// Events arrive, persons log in, files are written and merged; the profiles, which are kept all the time, always have the values
// of the oracle.
func TestProfilesMatchTheOracle(t *testing.T) {
	randomWorlds(t, 50, func(seed int64, r *rand.Rand, w *workload.Workload) {
		db := openStore(t)
		model := &oracle.Store{}
		now := w.Now
		profiles := NewProfiles(db, ProfileBytes, func() time.Time { return time.UnixMicro(now) })
		var definitions []string
		for range 12 {
			definitions = append(definitions, workload.Feature(r, w))
		}
		set := newSet(t, definitions...)
		var ids []string
		for i := range w.Batches {
			b := &w.Batches[i]
			workload.Apply(t, db, b)
			model.Add(b.Events...)
			for _, e := range b.Events {
				ids = append(ids, e.UserID, e.AnonymousID)
			}
			for _, l := range b.Links {
				model.Identify(l.UserID, l.AnonymousID)
			}
			switch r.Intn(6) {
			case 0:
				_, err := db.Checkpoint(context.Background())
				require.NoError(t, err)
			case 1:
				require.NoError(t, db.Compact(context.Background()))
			}
			for range 30 {
				if len(ids) == 0 {
					break
				}
				id := ids[r.Intn(len(ids))]
				ordinal, found := db.Persons().Find(id)
				if !found {
					continue
				}
				got, err := profiles.Read(context.Background(), set, ordinal)
				require.NoError(t, err)
				for i, f := range set.Features {
					requireEqual(t, model.Feature(f.Feature, id, got.At), got.Values[i], fmt.Sprintf("world %d, person %q: %s", seed, id, definitions[i]))
				}
			}
		}
	})
}

// A training set has the values that the oracle had known at the time of each label, and those of the present are the ones that
// Profiles has.
func TestTrainingSetsMatchTheOracle(t *testing.T) {
	randomWorlds(t, 50, func(seed int64, r *rand.Rand, w *workload.Workload) {
		db := openStore(t)
		model := &oracle.Store{}
		ids := []string{"nobody"}
		last := w.From
		for i := range w.Batches {
			b := &w.Batches[i]
			workload.Apply(t, db, b)
			model.Add(b.Events...)
			for _, e := range b.Events {
				ids = append(ids, e.UserID, e.AnonymousID)
			}
			for _, l := range b.Links {
				model.Identify(l.UserID, l.AnonymousID)
			}
			if r.Intn(6) == 0 {
				require.NoError(t, db.Compact(context.Background()))
			}
			last = b.ReceivedAt
		}
		var definitions []string
		for range 10 {
			definitions = append(definitions, workload.Feature(r, w))
		}
		set := newSet(t, definitions...)
		now := max(w.Now, last+1)
		var labels []Label
		for range 40 {
			at := w.From + r.Int63n(now-w.From+1)
			if b := w.Batches[r.Intn(len(w.Batches))]; r.Intn(2) == 0 {
				at = b.ReceivedAt + r.Int63n(3) - 1 // just before, at, or just after it arrives
			}
			labels = append(labels, Label{ID: ids[r.Intn(len(ids))], At: at}, Label{ID: ids[r.Intn(len(ids))], At: now})
		}
		view, err := db.View()
		require.NoError(t, err)
		defer view.Release()
		values, err := TrainingSet(context.Background(), view, set, labels, Options{})
		require.NoError(t, err)
		columns := values.Columns
		for k, label := range labels {
			for i, f := range set.Features {
				requireEqual(t, model.Feature(f.Feature, label.ID, label.At), columns[i].Value(k),
					fmt.Sprintf("world %d, person %q at %s: %s", seed, label.ID, time.UnixMicro(label.At).UTC(), definitions[i]))
			}
			if person, found := db.Persons().Find(label.ID); found && label.At == now {
				profiles := NewProfiles(db, ProfileBytes, func() time.Time { return time.UnixMicro(now) })
				got, err := profiles.Read(context.Background(), set, person)
				require.NoError(t, err)
				require.Equal(t, now, got.At)
				for i := range got.Values {
					require.Equal(t, got.Values[i], columns[i].Value(k), definitions[i])
				}
			}
		}

		// With AtOnce, every event is as good as received when it happened.
		prompt := &oracle.Store{}
		for i := range w.Batches {
			for _, e := range w.Batches[i].Events {
				e.ReceivedAt = e.Time
				prompt.Add(e)
			}
			for _, l := range w.Batches[i].Links {
				prompt.Identify(l.UserID, l.AnonymousID)
			}
		}
		values, err = TrainingSet(context.Background(), view, set, labels, Options{AtOnce: true})
		require.NoError(t, err)
		require.Zero(t, values.Late)
		for k, label := range labels {
			for i, f := range set.Features {
				if strings.Contains(definitions[i], "receivedAt") {
					continue // the model has another one
				}
				requireEqual(t, prompt.Feature(f.Feature, label.ID, label.At), values.Columns[i].Value(k),
					fmt.Sprintf("world %d, person %q at %s, at once: %s", seed, label.ID, time.UnixMicro(label.At).UTC(), definitions[i]))
			}
		}
	})
}

// A profile has the cohorts whose query finds the person.
func TestCohortsMatchTheOracle(t *testing.T) {
	known, all := 0, 0
	randomWorlds(t, 50, func(seed int64, r *rand.Rand, w *workload.Workload) {
		db := openStore(t)
		model := &oracle.Store{}
		ids := map[string]bool{}
		for i := range w.Batches {
			b := &w.Batches[i]
			workload.Apply(t, db, b)
			model.Add(b.Events...)
			for _, l := range b.Links {
				model.Identify(l.UserID, l.AnonymousID)
			}
			for _, e := range b.Events {
				if e.UserID == "" || r.Intn(3) > 0 {
					continue
				}
				ids[e.UserID] = true
				values := map[string]any{"plan": []any{"pro", "free", 2, true, nil, map[string]any{"name": "pro"}}[r.Intn(6)], "visits": r.Intn(5)}
				line, err := json.Marshal(map[string]any{"userId": e.UserID, "traits": values})
				require.NoError(t, err)
				call, rejected := events.NewDecoder(events.DefaultLimits()).Identify(line)
				require.Nil(t, rejected)
				db.Apply(db.AppliedIndex()+1, engine.IdentifyEntry(person.IdentifyCall{UserID: call.UserID, Time: b.ReceivedAt, Traits: call.Traits}))
				var plain map[string]any
				text, _ := json.Marshal(values)
				d := json.NewDecoder(bytes.NewReader(text))
				d.UseNumber()
				require.NoError(t, d.Decode(&plain))
				model.SetTraits(e.UserID, "", b.ReceivedAt, plain)
			}
		}
		var cohorts []*Cohort
		for range 30 {
			text := workload.Users(r, w)
			condition := []string{
				`user.plan = "pro"`, `user.plan != "pro"`, `user.plan exists`, `user.plan missing`, `user.plan = null`,
				`user.visits > 2 or user.plan = true`, `not user.plan in ("free", 2)`, `user.plan.name = "pro" and user.visits <= 3`,
			}[r.Intn(8)]
			if !strings.Contains(text, " where ") && r.Intn(2) == 0 {
				text += " where " + condition
			}
			q, err := parser.Parse(text)
			require.NoError(t, err, text)
			all++
			if c, ok := NewCohort(text, q); ok {
				known++
				cohorts = append(cohorts, c)
			}
		}
		set := NewSet(nil, cohorts)
		profiles := NewProfiles(db, ProfileBytes, func() time.Time { return time.UnixMicro(w.Now) })
		for id := range ids {
			number, found := db.Persons().Find(id)
			require.True(t, found)
			got, err := profiles.Read(context.Background(), set, number)
			require.NoError(t, err)
			for i, c := range cohorts {
				result, err := model.Query(c.Name+" limit 1000", got.At)
				require.NoError(t, err)
				require.Equal(t, slices.Contains(result.Users.Users, id), got.IsMember[i], "world %d, person %q: %s", seed, id, c.Name)
			}
		}
	})
	require.Greater(t, known, all/4)
}

// Deleted events disappear from profiles that have read them, and so do persons who are separated from a device.
func TestDeletedEventsLeaveAProfileThatIsKept(t *testing.T) {
	db := openStore(t)
	set := newSet(t, "count of any", "last(item) of any")
	profiles := NewProfiles(db, ProfileBytes, func() time.Time { return time.Unix(1_800_000_000, 0) })
	event := func(id, user, device, item string) {
		workload.Apply(t, db, &workload.Batch{ReceivedAt: 1_790_000_000_000_000 + int64(db.AppliedIndex())*1000, Events: []oracle.Event{{
			EventID: id, UserID: user, AnonymousID: device, Name: "view", Time: 1_790_000_000_000_000 + int64(len(id)),
			Properties: map[string]any{"item": item},
		}}})
	}
	erase := func(r *erasure.Request) {
		entry, err := engine.EraseEntry(r)
		require.NoError(t, err)
		require.NoError(t, db.Apply(db.AppliedIndex()+1, entry).Err)
	}
	values := func(id string) []any {
		person, found := db.Persons().Find(id)
		require.True(t, found)
		got, err := profiles.Read(context.Background(), set, person)
		require.NoError(t, err)
		return got.Values
	}
	event("1", "", "phone", "hat")
	event("22", "ada", "phone", "shoe")
	event("333", "ada", "", "coat")
	require.Equal(t, []any{3.0, "coat"}, values("ada"))
	erase(&erasure.Request{ID: "a", Kind: erasure.Events, From: "2026-01-01T00:00:00Z", To: "2027-01-01T00:00:00Z", Where: `item = "coat"`})
	require.Equal(t, []any{2.0, "shoe"}, values("ada"))
	event("4444", "ada", "", "sock")
	require.Equal(t, []any{3.0, "sock"}, values("ada"))
	_, err := db.Checkpoint(context.Background())
	require.NoError(t, err)
	require.Equal(t, []any{3.0, "sock"}, values("ada"))
	erase(&erasure.Request{ID: "b", Kind: erasure.Unlink, User: "ada", AnonymousID: "phone"})
	require.Equal(t, []any{2.0, "sock"}, values("ada"))
	require.Equal(t, []any{1.0, "hat"}, values("phone"))
	require.NoError(t, db.Compact(context.Background()))
	require.Equal(t, []any{2.0, "sock"}, values("ada"))
	require.Equal(t, []any{1.0, "hat"}, values("phone"))
}
