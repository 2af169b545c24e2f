// Package benchstore creates stores of generated events for benchmarks. It applies the workload
// directly, as the log would, compacts the store, and reuses a filled directory.
package benchstore

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"spoor/bench/questions"
	"spoor/engine"
	"spoor/engine/event"
	"spoor/engine/person"
	"spoor/engine/query"
	"spoor/internal/workload"
)

const (
	entryLines    = 10_000 // events in one log entry
	identifyCalls = 4_000  // identify calls in one log entry
	entryGap      = 1_000  // microseconds between the receipt of two entries
	ahead         = 4      // entries generated ahead of the engine
	markerName    = "WORKLOAD"
)

// Progress is called with the number of applied events.
type Progress func(events int64)

// Open opens the store of a workload in dir and fills it if the directory is missing or empty. It
// fails if the directory holds another or an incomplete workload. memory bounds memtables and
// caches, in bytes.
func Open(ctx context.Context, dir string, c workload.Config, memory int64, progress Progress) (*engine.DB, error) {
	want := fmt.Sprintf("events %d seed %d days %d\n", c.Events, c.Seed, c.Days)
	if c.Details {
		want = "detailed " + want
	}
	if c.Paths {
		want = "with paths, " + want
	}
	marker := filepath.Join(dir, markerName)
	have, err := os.ReadFile(marker)
	filled := err == nil
	if filled && string(have) != want {
		return nil, fmt.Errorf("%s holds another workload: %s; choose another directory", dir,
			strings.TrimSpace(string(have)))
	}
	if !filled {
		names, err := os.ReadDir(dir)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		if len(names) > 0 {
			return nil, fmt.Errorf("%s is not empty and does not hold a complete workload; delete it or choose another directory", dir)
		}
	}
	db, err := engine.Open(dir, engine.Options{MemoryBytes: memory, ManualCompaction: filled})
	if err != nil || filled {
		return db, err
	}
	if err = fill(ctx, db, c, progress); err == nil {
		err = os.WriteFile(marker, []byte(want), 0o644)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("load workload into %s: %w", dir, err), db.Close())
	}
	return db, nil
}

// fill applies the workload and compacts until each day is in one file.
func fill(ctx context.Context, db *engine.DB, c workload.Config, progress Progress) error {
	g, err := workload.New(c)
	if err != nil {
		return err
	}
	ctx, stop := context.WithCancel(ctx)
	bodies := make(chan []byte, ahead)
	done := make(chan struct{})
	go func() {
		defer close(done)
		generate(ctx, g, bodies)
	}()
	defer func() { stop(); <-done }()
	received := workload.DefaultStart.Add(time.Duration(max(c.Days, workload.DefaultDays)) * 24 * time.Hour).UnixMicro()
	applied := int64(0)
	for body := range bodies {
		d := event.NewDecoder(event.DefaultLimits())
		err := d.AddAll(body, "bench", noID, func(it event.Item) error {
			if it.Reject != nil {
				return it.Reject
			}
			return nil
		})
		if err != nil {
			return err
		}
		rows := d.Rows()
		index := db.AppliedIndex() + 1
		if err := db.Apply(index, engine.EventsEntry(nil,
			d.Seal(received+int64(index)*entryGap))).Err; err != nil {
			return err
		}
		applied += int64(rows)
		progress(applied)
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	if c.Details {
		if err := setTraits(db, g, received); err != nil {
			return err
		}
	}
	return db.Compact(ctx)
}

// setTraits applies an identify call for each person who has traits.
func setTraits(db *engine.DB, g *workload.Generator, received int64) error {
	var calls []person.IdentifyCall
	for number := range uint32(g.Persons()) {
		line, ok := g.AppendTraits(nil, number)
		if !ok {
			continue
		}
		call, rejected := event.NewDecoder(event.DefaultLimits()).Identify(line)
		if rejected != nil {
			return rejected
		}
		calls = append(calls, person.IdentifyCall{UserID: call.UserID, Time: received, Traits: call.Traits})
	}
	for chunk := range slices.Chunk(calls, identifyCalls) {
		if err := db.Apply(db.AppliedIndex()+1, engine.IdentifyEntry(chunk...)).Err; err != nil {
			return err
		}
	}
	return nil
}

// noID is never called: every event of the workload has an id.
func noID() [16]byte { panic("an event of the workload has no id") }

func generate(ctx context.Context, g *workload.Generator, bodies chan<- []byte) {
	defer close(bodies)
	for more := true; more; {
		var body []byte
		for n := 0; n < entryLines && more; n++ {
			if body, more = g.Next(body); more {
				body = append(body, '\n')
			}
		}
		if len(body) == 0 {
			return
		}
		select {
		case bodies <- body:
		case <-ctx.Done():
			return
		}
	}
}

// Person returns a user with an average number of events, for queries about one user's history.
func Person(ctx context.Context, e *query.Engine) (string, error) {
	a, err := e.Query(ctx, questions.AveragePerson)
	if err != nil {
		return "", err
	}
	users, ok := a.(*query.UsersResult)
	if !ok || len(users.Users) == 0 {
		return "", fmt.Errorf("no user in the workload has %d events", workload.EventsPerPerson)
	}
	return users.Users[0], nil
}
