package spoor

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// Event is something that a person did. It needs a name and a person. Events with the name
// IdentifyEvent are identify calls.
type Event struct {
	// ID is the unique id of the event, by which the server deduplicates. Empty: a new UUIDv7.
	ID   string
	Name string

	UserID      string // id of a known user
	AnonymousID string // id of a device or browser; an event with both ids links them

	Timestamp  time.Time // when it happened; zero: now
	Properties map[string]any
	Traits     map[string]any // of the person; only in an IdentifyEvent
	Context    map[string]any // has priority over the context of ctx and Options
}

// Limits of the server, in bytes and years.
const (
	maxEventBytes    = 1 << 20
	maxIdentifyBytes = 128 << 10
	maxNameBytes     = 256
	maxIDBytes       = 256
	maxPersonIDBytes = 1024
	minYear, maxYear = 1900, 2199
)

// ErrInvalid is wrapped by errors about events that the server would reject.
var ErrInvalid = errors.New("invalid event")

func invalid(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrInvalid, fmt.Sprintf(format, args...))
}

// isEmpty reports whether an identify call neither links two ids nor sets traits.
func (e *Event) isEmpty() bool {
	return e.Name == IdentifyEvent && len(e.Traits) == 0 && (e.UserID == "") != (e.AnonymousID == "")
}

func (e *Event) check() error {
	switch {
	case e.Name == "":
		return invalid("the event has no Name")
	case len(e.Name) > maxNameBytes:
		return invalid("the event's Name has %d bytes; the limit is %d", len(e.Name), maxNameBytes)
	case len(e.ID) > maxIDBytes:
		return invalid("the event's ID has %d bytes; the limit is %d", len(e.ID), maxIDBytes)
	case e.UserID == "" && e.AnonymousID == "":
		return invalid("event %.256q has neither a UserID nor an AnonymousID", e.Name)
	case max(len(e.UserID), len(e.AnonymousID)) > maxPersonIDBytes:
		return invalid("event %.256q has a UserID or AnonymousID of more than %d bytes", e.Name, maxPersonIDBytes)
	case len(e.Traits) > 0 && e.Name != IdentifyEvent:
		return invalid("event %.256q has Traits, which only Identify supports; use Properties", e.Name)
	case e.Timestamp.UTC().Year() < minYear || e.Timestamp.UTC().Year() > maxYear:
		return invalid("event %.256q has a Timestamp in the year %d, want %d to %d", e.Name, e.Timestamp.UTC().Year(),
			minYear, maxYear)
	}
	return nil
}

// append appends the event as JSON on one line. If several contexts have the same member, the first
// one wins.
func (e *Event) append(dst []byte, contexts ...map[string]any) ([]byte, error) {
	start := len(dst)
	dst = appendString(append(dst, eventPrefix...), e.ID)
	call := e.Name == IdentifyEvent
	if call {
		dst = append(dst, `,"type":"identify"`...)
	} else {
		dst = appendString(append(dst, `,"eventName":`...), e.Name)
	}
	if e.UserID != "" {
		dst = appendString(append(dst, `,"userId":`...), e.UserID)
	}
	if e.AnonymousID != "" {
		dst = appendString(append(dst, `,"anonymousId":`...), e.AnonymousID)
	}
	dst = append(dst, `,"timestamp":"`...)
	dst = append(appendTime(dst, e.Timestamp), '"')
	name := "properties"
	members := e.Properties
	limit := maxEventBytes
	if call {
		name = "traits"
		members = e.Traits
		limit = maxIdentifyBytes
	}
	var err error
	if len(members) > 0 {
		dst = append(append(append(dst, `,"`...), name...), `":`...)
		if dst, err = appendMap(dst, members, 1); err != nil {
			return dst[:start], invalid("%s of %.256q: %v", name, e.Name, err)
		}
	}
	if !call {
		dst = append(dst, `,"context":{`...)
		if dst, err = appendMerged(dst, contexts); err != nil {
			return dst[:start], invalid("context of %.256q: %v", e.Name, err)
		}
		dst = append(dst, '}')
	}
	dst = append(dst, '}')
	if n := len(dst) - start; n > limit {
		return dst[:start], invalid("event %.256q has %d bytes as JSON; the limit is %d", e.Name, n, limit)
	}
	return dst, nil
}

// eventPrefix is the start of every encoded event.
const eventPrefix = `{"eventId":`

// appendTime appends t as RFC 3339 in UTC with microseconds. The year must have four digits.
func appendTime(dst []byte, t time.Time) []byte {
	t = t.UTC()
	year, month, day := t.Date()
	hour, minute, second := t.Clock()
	digits := func(n, places int) {
		for at := len(dst) + places; len(dst) < at; {
			dst = append(dst, '0')
		}
		for at := len(dst) - 1; n > 0; at, n = at-1, n/10 {
			dst[at] += byte(n % 10)
		}
	}
	digits(year, 4)
	dst = append(dst, '-')
	digits(int(month), 2)
	dst = append(dst, '-')
	digits(day, 2)
	dst = append(dst, 'T')
	digits(hour, 2)
	dst = append(dst, ':')
	digits(minute, 2)
	dst = append(dst, ':')
	digits(second, 2)
	dst = append(dst, '.')
	digits(t.Nanosecond()/1000, 6)
	return append(dst, 'Z')
}

// appendMerged appends the members of all contexts, without braces.
func appendMerged(dst []byte, contexts []map[string]any) ([]byte, error) {
	first := len(dst)
	for i, members := range contexts {
		for name, value := range members {
			if hidden(name, contexts[:i]) {
				continue
			}
			if len(dst) > first {
				dst = append(dst, ',')
			}
			dst = append(appendString(dst, name), ':')
			var err error
			if dst, err = appendValue(dst, value, 2); err != nil {
				return dst, err
			}
		}
	}
	return dst, nil
}

func hidden(name string, stronger []map[string]any) bool {
	for _, m := range stronger {
		if _, ok := m[name]; ok {
			return true
		}
	}
	return false
}

type contextKey struct{}

// WithContext returns a ctx that adds members to the context of all events that are queued with it.
// members must not be changed afterwards.
func WithContext(ctx context.Context, members map[string]any) context.Context {
	return context.WithValue(ctx, contextKey{}, members)
}

func contextOf(ctx context.Context) map[string]any {
	members, _ := ctx.Value(contextKey{}).(map[string]any)
	return members
}
