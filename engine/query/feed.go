package query

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"spoor/engine"
	"spoor/engine/event"
	"spoor/engine/query/kinds/events"
	"spoor/engine/query/parser"
	"spoor/engine/query/result"
	"spoor/engine/query/scan"
	"spoor/engine/query/source"
	"spoor/segment"
)

// Position is a place in the order in which events were received. The zero value is before all events.
type Position struct {
	// Received is the receivedAt of the last events before the position, in microseconds. New events always have a
	// later one, because the leader gives each log entry its own.
	Received int64 `json:"received"`
	// Index is a log entry that the position is not before. Files without later entries have nothing new.
	Index uint64 `json:"index"`
}

// String returns the position as text, for ParsePosition.
func (p Position) String() string { return fmt.Sprintf("%d-%d", p.Received, p.Index) }

// ParsePosition reads the result of String.
func ParsePosition(text string) (p Position, err error) {
	var rest string
	n, _ := fmt.Sscanf(text, "%d-%d%s", &p.Received, &p.Index, &rest)
	if n != 2 || p.Received < 0 {
		return Position{}, result.Errorf("bad_position", "%.40q is not a position in the stream of events; leave it out to begin now", text)
	}
	return p, nil
}

// FeedPage is a part of a feed.
type FeedPage struct {
	Events []*event.Row // in the order in which they were received
	Next   Position     // where the next page begins
	More   bool         // whether there are more events already
}

// futureTolerance is how far receivedAt may be ahead of the clock. Events beyond it were received while a clock was
// wrong; they are not in a feed, because it would then miss all others until that time.
const futureTolerance = time.Hour

// Feed returns about limit events after a position, or fewer large ones, of an `events` query without a time range. All events with the
// same receivedAt are on one page. Events that were restored with an earlier receivedAt are not new.
//
// It reads only the rows of sections that have new events.
func (e *Engine) Feed(ctx context.Context, q *parser.Query, after Position, limit int) (*FeedPage, error) {
	view, err := e.store.View()
	if err != nil {
		return nil, err
	}
	defer view.Release()
	if after.Index > view.AppliedIndex {
		after.Index = 0 // the position is from another cluster, or this node has not caught up
	}
	page := &FeedPage{Next: after}
	latest := e.LatestInFeed()
	r := newFeedReader(limit, after.Received, latest)
	fresh, last, err := r.fresh(e, view, after.Index)
	if err != nil {
		return nil, err
	}
	page.Next.Received = max(page.Next.Received, last)
	if len(fresh.Segments) > 0 {
		if err := r.read(ctx, e, q, fresh); err != nil {
			return nil, err
		}
		page.Events = r.events
		if n := len(r.rows); n > 0 {
			page.Next.Received = max(page.Next.Received, r.rows[n-1].received)
		}
		page.More = r.upTo < latest
	}
	if page.More {
		page.Next.Received = r.upTo
	} else {
		page.Next.Index = max(after.Index, view.AppliedIndex)
	}
	return page, nil
}

// LatestInFeed returns the latest receivedAt that an event in a feed can have now.
func (e *Engine) LatestInFeed() int64 { return e.now().Add(futureTolerance).UnixMicro() }

// LatestPosition returns the position after all events.
func (e *Engine) LatestPosition() (Position, error) {
	view, err := e.store.View()
	if err != nil {
		return Position{}, err
	}
	defer view.Release()
	return Position{Received: min(view.LastReceived, e.now().UnixMicro()), Index: view.AppliedIndex}, nil
}

// CheckFeed returns an error if a query cannot be the filter of a feed, because it depends on other events.
func CheckFeed(q *parser.Query) error {
	if q.Dependencies()&(parser.OnCohorts|parser.OnPersonValues) != 0 {
		return result.Errorf("bad_feed", "new events cannot be filtered by cohorts, initial() or latest(), which depend on all "+
			"events of a person; use properties or traits, such as user.plan")
	}
	return nil
}

// feedReader collects the first events after a position.
type feedReader struct {
	limit int
	after int64 // receivedAt
	upTo  int64 // last receivedAt that can be on the page
	// arrivals are those of the sections that have events after the position.
	arrivals map[*segment.Section]arrival
	rows     []feedRow
	// trimAt is how many rows are collected before those after the page are dropped.
	trimAt int
	events []*event.Row
}

type feedRow struct {
	received int64
	events.Ref
}

func newFeedReader(limit int, after, upTo int64) *feedReader {
	return &feedReader{limit: limit, after: after, upTo: upTo, trimAt: 2*limit + events.ChunkEvents, arrivals: map[*segment.Section]arrival{}}
}

// fresh returns the view with only the segments that have new events. last is the receivedAt of the last one that can be on
// the page. Files without entries after an index have none.
func (r *feedReader) fresh(e *Engine, view *engine.View, index uint64) (fresh *engine.View, last int64, err error) {
	some := *view
	some.Segments = nil
	for _, s := range view.Since(index).Segments {
		arrivals, err := e.arrivals.of(s)
		if err != nil {
			return nil, 0, err
		}
		isFresh := false
		for section, a := range arrivals {
			if a.last <= r.after || a.first > r.upTo {
				continue
			}
			isFresh = true
			r.arrivals[section] = a
			if a.last <= r.upTo {
				last = max(last, a.last)
			}
		}
		if isFresh {
			some.Segments = append(some.Segments, s)
		}
	}
	e.arrivals.keep(view.Segments)
	return &some, last, nil
}

func (r *feedReader) read(ctx context.Context, e *Engine, q *parser.Query, view *engine.View) error {
	x, parts, err := r.find(ctx, e, q, view)
	if err != nil {
		return err
	}
	for {
		refs := make([]events.Ref, len(r.rows))
		for i := range r.rows {
			refs[i] = r.rows[i].Ref
		}
		maxBytes := events.MaxChunkBytes
		if n := len(r.rows); n == 0 || r.rows[0].received == r.rows[n-1].received { // the page cannot be shorter
			maxBytes = math.MaxInt
		}
		if r.events, err = (&events.RowReader{View: x.View}).Read(parts, refs, maxBytes); err != events.ErrTooLong {
			return err
		}
		r.limit = max(min(r.limit, len(r.rows))/events.ChunkShrink, 1)
		r.trim()
	}
}

// find collects the rows of the page, but does not read the events.
func (r *feedReader) find(ctx context.Context, e *Engine, q *parser.Query, view *engine.View) (*source.Source, []scan.Part, error) {
	x := e.open(ctx, q, view)
	sel, err := x.Select(&q.Events.Of)
	if err != nil {
		return nil, nil, err
	}
	w := scan.NewWorker(scan.Persons{Hi: uint32(view.Identity.Persons())}, view.Identity)
	var parts []scan.Part
	for _, day := range r.inOrderOfArrival(x.Days) {
		if day.first > r.upTo {
			break
		}
		if err := ctx.Err(); err != nil {
			return nil, nil, err
		}
		ofDay, err := x.Parts(day.Day, sel, scan.Times{From: math.MinInt64, To: math.MaxInt64})
		if err != nil {
			return nil, nil, err
		}
		for _, p := range ofDay {
			if a, isFresh := r.arrivals[p.S]; !isFresh || a.first > r.upTo {
				continue
			}
			parts = append(parts, p)
			if err := r.collect(w, &p, uint32(len(parts)-1)); err != nil {
				return nil, nil, err
			}
		}
		r.trim()
	}
	return x, parts, nil
}

type arrivedDay struct {
	*source.Day
	first int64 // receivedAt
}

// inOrderOfArrival sorts days by their first new event. Most events arrive on their day, so a page needs few days.
func (r *feedReader) inOrderOfArrival(days []source.Day) []arrivedDay {
	list := make([]arrivedDay, 0, len(days))
	for i := range days {
		first := int64(math.MaxInt64)
		for _, file := range days[i].Files {
			for s := range file.Sections {
				if a, isFresh := r.arrivals[&file.Sections[s]]; isFresh {
					first = min(first, a.first)
				}
			}
		}
		list = append(list, arrivedDay{&days[i], first})
	}
	slices.SortFunc(list, func(a, b arrivedDay) int { return cmp.Compare(a.first, b.first) })
	return list
}

// collect adds the new rows of a section.
func (r *feedReader) collect(w *scan.Worker, p *scan.Part, part uint32) error {
	var x segment.Scratch
	received := make([]int64, min(segment.BlockRows, p.S.Rows()))
	keys := make([]uint64, len(received))
	for from := 0; from < p.S.Rows(); from += segment.BlockRows {
		to := min(from+segment.BlockRows, p.S.Rows())
		received, keys = received[:to-from], keys[:to-from]
		if err := p.S.Received(received, from, to, &x); err != nil {
			return err
		}
		if !slices.ContainsFunc(received, r.takes) {
			continue
		}
		var selected scan.Bits
		if p.Where != nil {
			var err error
			if selected, err = w.Select(p.Where, p.S, from, to); err != nil {
				return err
			}
		}
		if err := w.ReadKeys(p.S, keys, from, to); err != nil {
			return err
		}
		for i, at := range received {
			if r.takes(at) && (selected == nil || selected.Has(i)) {
				k := keys[i]
				ref := events.Ref{Time: segment.KeyTime(k, p.S.Day()), Part: part, Row: uint32(from + i), Person: segment.KeyPerson(k)}
				r.rows = append(r.rows, feedRow{at, ref})
			}
		}
		if len(r.rows) > r.trimAt {
			r.trim()
		}
	}
	return nil
}

func (r *feedReader) takes(received int64) bool { return received > r.after && received <= r.upTo }

// trim sorts the rows and drops those after the page.
func (r *feedReader) trim() {
	slices.SortFunc(r.rows, func(a, b feedRow) int {
		return cmp.Or(cmp.Compare(a.received, b.received), cmp.Compare(a.Time, b.Time), cmp.Compare(a.Part, b.Part),
			cmp.Compare(a.Row, b.Row))
	})
	if len(r.rows) <= r.limit {
		return
	}
	last := r.rows[r.limit-1].received
	end := r.limit
	for end < len(r.rows) && r.rows[end].received == last {
		end++
	}
	if end < len(r.rows) {
		r.upTo = last
		r.rows = r.rows[:end]
	}
	r.trimAt = 2*len(r.rows) + events.ChunkEvents
}
