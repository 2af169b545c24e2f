// Package feed sends events to whoever wants to know of them as they happen.
//
// The event store is the queue: a Reader returns the events after a position, in the order in which they were
// received, so they are deduplicated, redacted and have their persons. Nothing else is stored for a reader, and a
// deleted event is never sent. Hub streams events to many HTTP clients at once; package destinations sends them to
// other systems.
package feed

import (
	"context"
	"time"

	"spoor/engine/event"
	"spoor/engine/query"
)

// Filter selects events.
type Filter struct {
	Where  string   `json:"where,omitzero"`  // a condition of the query language
	Events []string `json:"events,omitzero"` // event names; none for all
}

// Store opens feeds.
type Store interface {
	// OpenFeed returns a reader for the events that a filter selects.
	OpenFeed(f Filter) (Reader, error)
	// Warnings returns what may be wrong with a filter, such as names that no event has.
	Warnings(ctx context.Context, f Filter) []string
	// LatestPosition returns the position after all events.
	LatestPosition() (query.Position, error)
	// EndedSessions returns the sessions of events after a position and up to a time, in microseconds.
	EndedSessions(ctx context.Context, after query.Position, upTo int64) (*query.SessionsPage, error)
	// Cohort returns the current members of a saved cohort.
	Cohort(ctx context.Context, name string) (*query.Cohort, error)
	// FindEvent calls f with a stored event, unless it was deleted. The event is valid until f returns.
	FindEvent(ctx context.Context, ref EventRef, f func(*event.Row) error) error
}

// EventRef finds an event quickly.
type EventRef struct {
	ID   string
	Name string
	Time time.Time
}

// Reader reads the events of a feed.
type Reader interface {
	// Read returns about limit events after a position. It costs little if there are none.
	Read(ctx context.Context, after query.Position, limit int) (*query.FeedPage, error)
}
