// Previews say what a deletion or a retention would remove. They count rows in a view of the store
// and change nothing.

package engine

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"spoor/engine/erasure"
	"spoor/engine/query/scan"
	"spoor/index"
	"spoor/segment"
)

// Affected describes the events that a deletion would remove or change.
type Affected struct {
	// People is the number of persons who have such events.
	Persons int `json:"people,omitzero"`
	// FirstDay and LastDay are those of the events, in UTC; empty if there are none.
	FirstDay string        `json:"firstDay,omitempty"`
	LastDay  string        `json:"lastDay,omitempty"`
	Example  *ExampleEvent `json:"example,omitempty"`
}

// ExampleEvent is one of the events that a deletion would remove.
type ExampleEvent struct {
	Event string    `json:"event"`
	User  string    `json:"user"`
	Time  time.Time `json:"time"`
}

// affectedRows collects an Affected.
type affectedRows struct {
	identity    *Identity
	persons     scan.Bits // by current person
	first, last int32
	example     *ExampleEvent
	scratch     segment.Scratch
}

func newAffectedRows(v *View) *affectedRows {
	return &affectedRows{
		identity: v.Identity, persons: make(scan.Bits, v.Identity.Persons()/64+1),
		first: math.MaxInt32, last: math.MinInt32,
	}
}

// add adds rows of a section; nil means all.
func (a *affectedRows) add(s *segment.Section, rows scan.Bits) error {
	keys := make([]uint64, s.Rows())
	if err := s.Keys(keys, 0, len(keys), &a.scratch); err != nil {
		return err
	}
	for i, key := range keys {
		if rows != nil && !rows.Has(i) {
			continue
		}
		person := a.identity.Person(segment.KeyPerson(key))
		a.persons.Set(int(person))
		a.first = min(a.first, s.Day())
		a.last = max(a.last, s.Day())
		if a.example == nil {
			at := time.UnixMicro(segment.KeyTime(key, s.Day())).UTC()
			a.example = &ExampleEvent{Event: s.Event(), User: a.identity.Name(person), Time: at}
		}
	}
	return nil
}

func (a *affectedRows) result() Affected {
	if a.example == nil {
		return Affected{}
	}
	return Affected{Persons: a.persons.Count(), FirstDay: dayText(a.first), LastDay: dayText(a.last), Example: a.example}
}

// ErasurePreview is what a deletion request would remove.
type ErasurePreview struct {
	// Known is false if no user has the id.
	Known bool `json:"known"`
	// Events is the number of events that would be deleted or lose fields.
	Events int64 `json:"events"`
	// IDs is the number of ids that would be deleted.
	IDs int `json:"ids,omitzero"`
	// Devices is the number of anonymousIds that would be unlinked. Events are then those that would
	// belong to somebody else.
	Devices int `json:"devices,omitzero"`
	// StoredAgain is the number of events that unlinking stores again; see MaxUnlinkedEvents.
	StoredAgain int64 `json:"-"`
	Affected
}

// PreviewErasure counts what a request that has passed Check would delete.
func PreviewErasure(ctx context.Context, v *View, r *erasure.Request) (ErasurePreview, error) {
	if r.Kind == erasure.Unlink {
		return previewUnlink(ctx, v, r)
	}
	rec := erasure.NewRecord(r.Current(), math.MaxUint64, false, 0, nil)
	out := ErasurePreview{Known: r.User == ""}
	var gone *index.Persons
	if r.User != "" {
		person, ok := v.Identity.x.Find(r.User) // as Apply does
		if out.Known = ok; !ok {
			return out, nil
		}
		user, anons := v.Identity.IDs(person, math.MaxInt)
		if out.IDs = len(anons); user != nil {
			out.IDs++
		}
		gone = index.NewPersons(v.Identity.Ordinals(person))
		if r.Kind == erasure.Allow {
			return out, nil
		}
	}
	set, err := erasure.NewPreview(rec, gone)
	if err != nil {
		return out, err
	}
	w := scan.NewWorker(scan.Persons{}, v.Identity)
	affected := newAffectedRows(v)
	for _, reader := range v.Segments {
		if err := ctx.Err(); err != nil {
			return out, err
		}
		sections := reader.Sections()
		for i := range sections {
			rows, err := remainingRows(v, set, &sections[i], w)
			if err != nil {
				return out, err
			}
			if n := rows.Count(); n > 0 {
				out.Events += int64(n)
				if err := affected.add(&sections[i], rows); err != nil {
					return out, err
				}
			}
		}
	}
	out.Affected = affected.result()
	return out, nil
}

// remainingRows returns which of the remaining rows of a section a set would delete or change, or nil.
func remainingRows(v *View, set *erasure.Set, s *segment.Section, w *scan.Worker) (scan.Bits, error) {
	left, n, err := v.Left(s)
	if err != nil || n == 0 {
		return nil, err
	}
	left = slices.Clone(left)
	taken, err := set.Takes(s, w)
	if err != nil || taken == nil {
		return nil, err
	}
	if left != nil {
		for i := range taken {
			taken[i] &= left[i]
		}
	}
	return taken, nil
}

// ExpiringEvents is what a retention would remove of an event name.
type ExpiringEvents struct {
	Event  string `json:"event"`
	Days   int    `json:"days"` // number of days that are removed
	Events int64  `json:"events"`
	// Bytes is the size in files, in proportion to the rows.
	Bytes int64 `json:"bytes"`
}

// PreviewRetention returns what cutoffs would remove, most events first.
func PreviewRetention(ctx context.Context, v *View, c *erasure.Cutoffs) ([]ExpiringEvents, Affected, error) {
	by := map[string]*ExpiringEvents{}
	affected := newAffectedRows(v)
	for _, r := range v.Segments {
		perRow := float64(r.Size()) / float64(max(r.Rows(), 1))
		sections := r.Sections()
		for i := range sections {
			s := &sections[i]
			if v.Gone(s) || s.Day() >= c.Of(s.Event()) {
				continue
			}
			if err := errors.Join(ctx.Err(), affected.add(s, nil)); err != nil {
				return nil, Affected{}, err
			}
			e := by[s.Event()]
			if e == nil {
				e = &ExpiringEvents{Event: s.Event()}
				by[e.Event] = e
			}
			e.Days++
			e.Events += int64(s.Rows())
			e.Bytes += int64(perRow * float64(s.Rows()))
		}
	}
	out := make([]ExpiringEvents, 0, len(by))
	for _, e := range by {
		out = append(out, *e)
	}
	slices.SortFunc(out, func(a, b ExpiringEvents) int {
		return cmp.Or(cmp.Compare(b.Events, a.Events), cmp.Compare(a.Event, b.Event))
	})
	return out, affected.result(), nil
}
