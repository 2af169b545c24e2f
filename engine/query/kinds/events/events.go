// Package events reads whole events in the order of their time, for pages and exports.
package events

import (
	"bytes"
	"cmp"
	"encoding/json"
	"slices"
	"sort"

	"spoor/engine/event"
	"spoor/engine/query/budget"
	"spoor/engine/query/kinds"
	"spoor/engine/query/result"
	"spoor/engine/query/scan"
	"spoor/engine/query/source"
	"spoor/segment"
)

// Result is the result of an `events` query.
type Result struct {
	result.Common
	Events []json.RawMessage `json:"events"`
	Next   *string           `json:"next"`
}

// maxPageBytes is the size at which a page of events ends, even before the limit of the query.
const maxPageBytes = 16 << 20

// Kind runs `events` queries.
var Kind = kinds.Define(newPlan)

type plan struct {
	*source.Source
	of    *source.Selection
	after *result.Cursor

	refBytes, chunkBytes int // reserved
}

func newPlan(src *source.Source) (x *plan, err error) {
	x = &plan{Source: src}
	if x.after, err = result.ParseCursor(x.Query.After); err == nil {
		x.of, err = x.Select(&x.Query.Events.Of)
	}
	return x, err
}

// partial has a page of events in order, and the next event if there is one.
type partial struct{ Events []entry }

type entry struct {
	Time     int64
	ID, JSON []byte
}

// isFull reports whether a page with so many events and bytes takes no more.
func (x *plan) isFull(events, size int) bool {
	return events == x.Query.Limit || size >= x.bytesAtOnce(maxPageBytes)
}

// bytesAtOnce returns most, or less on a small server.
func (x *plan) bytesAtOnce(most int) int {
	const part, least = 12, 4 << 20 // an event of 1 MiB must fit
	return min(most, max(int(x.Limits.Memory.PerQuery()/part), least))
}

func (x *plan) Partial() (*partial, error) {
	p, size := &partial{}, 0
	return p, x.eachEvent(x.Query.Limit+1, func(row *event.Row) error {
		e := entry{Time: row.Time, ID: bytes.Clone(row.ID)}
		if x.isFull(len(p.Events), size) {
			p.Events = append(p.Events, e) // no page gets this far, so it needs no JSON
			return errEnough
		}
		e.JSON = event.AppendJSON(nil, row)
		size += len(e.JSON)
		x.Memory.Reserve(cap(e.JSON)+128, budget.Result)
		p.Events = append(p.Events, e)
		return nil
	})
}

func (x *plan) Merge(parts []*partial) *partial {
	sum := &partial{}
	for _, p := range parts {
		sum.Events = append(sum.Events, p.Events...)
	}
	slices.SortFunc(sum.Events, func(a, b entry) int { return x.inOrder(cmp.Or(cmp.Compare(a.Time, b.Time), bytes.Compare(a.ID, b.ID))) })
	return sum
}

func (x *plan) Finish(p *partial) (*Result, error) {
	a, size := &Result{Events: []json.RawMessage{}}, 0
	for i, e := range p.Events {
		if x.isFull(i, size) {
			a.Next = new(result.CursorOf(p.Events[i-1].Time, p.Events[i-1].ID))
			break
		}
		a.Events = append(a.Events, e.JSON)
		size += len(e.JSON)
	}
	return a, nil
}

// Each calls yield with all events of the query in order, whatever its limit. A row is valid until yield returns.
func Each(src *source.Source, yield func(*event.Row) error) error {
	x, err := newPlan(src)
	if err != nil {
		return err
	}
	return x.eachEvent(-1, yield)
}

// errEnough stops eachEvent without an error.
var errEnough = &result.Error{Code: "enough", Message: "enough"}

// Ref is a selected event that was not read yet.
type Ref struct {
	Time   int64
	Part   uint32
	Row    uint32
	Person uint32 // ordinal in the segment, unless persons were merged since
}

// ChunkEvents is how many events are read at once at first. It grows or shrinks with their size.
const ChunkEvents = 2048

// eachEvent calls f with the selected events, ordered by time and eventId. It needs at most want events, or all if
// want is negative.
func (x *plan) eachEvent(want int, f func(*event.Row) error) error {
	after, sel, times := x.after, x.of, x.Times()
	if after != nil {
		if x.Query.Newest {
			times.To = min(times.To, after.Time+1)
		} else {
			times.From = max(times.From, after.Time)
		}
	}
	days := slices.Clone(x.DaysOf(times))
	if x.Query.Newest {
		slices.Reverse(days)
	}
	w := scan.NewWorker(x.personRange(), x.View.Identity)
	w.Memory = x.Memory
	r := &RowReader{View: x.View, chunk: ChunkEvents}
	defer func() {
		x.Counters.Took(w.TakeBlocks())
		x.Counters.Took(r.scratch.KeyBlocks, r.scratch.Blocks)
	}()
	for d := range days {
		parts, err := x.Parts(&days[d], sel, times)
		if err != nil {
			return err
		}
		for rest := times; rest.From < rest.To && want != 0; {
			if err := x.Err(); err != nil {
				return err
			}
			var refs []Ref
			if refs, rest, err = x.nextRefs(w, days[d].Number, parts, rest); err != nil {
				return err
			}
			if after != nil && days[d].Number == segment.Day(after.Time) {
				if refs, err = x.dropSeen(parts, refs, after); err != nil {
					return err
				}
			}
			n, err := x.readEvents(r, parts, refs, want, f)
			if err == errEnough {
				return nil
			}
			if err != nil {
				return err
			}
			if want > 0 {
				want = max(want-n, 0)
			}
		}
		if want == 0 {
			return nil
		}
	}
	return nil
}

// personRange returns the person of the `user` clause, or all persons.
func (x *plan) personRange() scan.Persons {
	if x.Query.User != "" {
		if p, ok := x.View.Identity.Find(x.Query.User); ok {
			return scan.Persons{Lo: p, Hi: p + 1}
		}
	}
	return scan.Persons{Lo: 0, Hi: uint32(x.View.Identity.Persons())}
}

// maxPasses is how often the keys of a day are read, each time for the next Limits.Rows events. Larger days take more memory instead.
const maxPasses = 16

// nextRefs returns the first selected events of a day within times, unsorted, and the times that remain to be read.
func (x *plan) nextRefs(w *scan.Worker, day int32, parts []scan.Part, times scan.Times) (refs []Ref, rest scan.Times, err error) {
	rows := 0
	for _, p := range parts {
		rows += p.S.Rows()
	}
	keep := max(x.Limits.Rows, rows/maxPasses, 1)
	full := 2 * keep
	covered := times
	var keys scan.Keys
	for i, p := range parts {
		if x.Query.User != "" && !p.Moves(w.Persons) {
			persons, err := p.S.Persons()
			if err != nil {
				return nil, rest, err
			}
			if !persons.Has(w.Persons.Lo) {
				continue
			}
		}
		if err := w.Keys(day, parts[i:i+1], covered, true, &keys); err != nil {
			return nil, rest, err
		}
		x.Counters.Rows.Add(int64(len(keys.K)))
		x.Memory.Grow(&x.refBytes, 2*budget.SizeOf[Ref](min(len(refs)+len(keys.K), full)), budget.Events)
		refs = slices.Grow(refs, min(len(keys.K), full-len(refs)))
		for j, k := range keys.K {
			at := segment.KeyTime(k, day)
			if at < covered.From || at >= covered.To {
				continue
			}
			refs = append(refs, Ref{at, uint32(i), keys.Row[j], segment.KeyPerson(k)})
			if len(refs) == full {
				refs = x.firstRefs(refs, keep)
				full = max(full, 2*len(refs)) // any number of events can have the same time
				covered, rest = x.splitAfter(times, refs)
			}
		}
	}
	return refs, rest, nil
}

// splitAfter splits times after the last of the refs, in the order of the query.
func (x *plan) splitAfter(times scan.Times, refs []Ref) (first, rest scan.Times) {
	last := slices.MaxFunc(refs, func(a, b Ref) int { return x.inOrder(cmp.Compare(a.Time, b.Time)) }).Time
	if x.Query.Newest {
		return scan.Times{From: last, To: times.To}, scan.Times{From: times.From, To: last}
	}
	return scan.Times{From: times.From, To: last + 1}, scan.Times{From: last + 1, To: times.To}
}

// readEvents calls f with the events of refs in order: at least want of them, or all if want is negative.
func (x *plan) readEvents(r *RowReader, parts []scan.Part, refs []Ref, want int, f func(*event.Row) error) (given int, err error) {
	if want >= 0 && want < len(refs) {
		refs = x.firstRefs(refs, want)
	}
	slices.SortFunc(refs, func(a, b Ref) int { return x.inOrder(cmp.Compare(a.Time, b.Time)) })
	if err := x.sortTies(r, parts, refs); err != nil {
		return 0, err
	}
	for len(refs) > 0 {
		n := min(r.chunk, len(refs))
		if want >= 0 {
			n = min(n, max(want-given, 1))
		}
		if end := tieEnd(refs, n-1); end-tieStart(refs, n-1) <= r.chunk {
			n = end
		}
		maxBytes := x.bytesAtOnce(MaxChunkBytes)
		rows, err := r.Read(parts, refs[:n], maxBytes)
		x.Memory.Grow(&x.chunkBytes, min(r.bytes, maxBytes), budget.Events)
		if err == ErrTooLong && n > 1 {
			r.chunk = max(n/ChunkShrink, 1)
			if err = x.sortTies(r, parts, refs); err == nil {
				continue
			}
		}
		if err != nil {
			return given, err
		}
		if n >= r.chunk {
			r.chunk = max(min(2*r.chunk, maxBytes/4*3/(r.bytes/n)), r.chunk) // leaves room for events that are a bit larger
		}
		slices.SortFunc(rows, func(a, b *event.Row) int {
			return x.inOrder(cmp.Or(cmp.Compare(a.Time, b.Time), bytes.Compare(a.ID, b.ID)))
		})
		for _, row := range rows {
			if err := f(row); err != nil {
				return given, err
			}
			given++
		}
		refs = refs[n:]
		if err := x.Err(); err != nil {
			return given, err
		}
	}
	return given, nil
}

// inOrder reverses a comparison if the newest events come first.
func (x *plan) inOrder(c int) int {
	if x.Query.Newest {
		return -c
	}
	return c
}

// dropSeen removes the events up to and including the cursor. Any number of events may share its time.
func (x *plan) dropSeen(parts []scan.Part, refs []Ref, after *result.Cursor) ([]Ref, error) {
	var tied, later []Ref
	for _, ref := range refs {
		switch c := x.inOrder(cmp.Compare(ref.Time, after.Time)); {
		case c == 0:
			tied = append(tied, ref)
		case c > 0:
			later = append(later, ref)
		}
	}
	ids, err := readIDs(parts, tied)
	if err != nil {
		return nil, err
	}
	for i, ref := range tied {
		if x.inOrder(bytes.Compare(ids[i], after.ID)) > 0 {
			later = append(later, ref)
		}
	}
	return later, nil
}

// sortTies orders refs with the same time by eventId if they are too many to be read together.
func (x *plan) sortTies(r *RowReader, parts []scan.Part, refs []Ref) error {
	for i := 0; i < len(refs); {
		end := tieEnd(refs, i)
		if tied := refs[i:end]; len(tied) > r.chunk {
			ids, err := readIDs(parts, tied)
			if err != nil {
				return err
			}
			sort.Sort(&refsByID{x, tied, ids})
		}
		i = end
	}
	return nil
}

type refsByID struct {
	x    *plan
	refs []Ref
	ids  [][]byte
}

func (s *refsByID) Len() int { return len(s.refs) }

func (s *refsByID) Less(i, j int) bool { return s.x.inOrder(bytes.Compare(s.ids[i], s.ids[j])) < 0 }

func (s *refsByID) Swap(i, j int) {
	s.refs[i], s.refs[j] = s.refs[j], s.refs[i]
	s.ids[i], s.ids[j] = s.ids[j], s.ids[i]
}

// tieStart returns the first of the refs, sorted by time, that share the time of refs[i].
func tieStart(refs []Ref, i int) int {
	for i > 0 && refs[i-1].Time == refs[i].Time {
		i--
	}
	return i
}

// tieEnd returns the index after the last of them.
func tieEnd(refs []Ref, i int) int {
	for i++; i < len(refs) && refs[i].Time == refs[i-1].Time; i++ {
	}
	return i
}

// firstRefs keeps at least the first want refs, and all others with the same time as the last of them. It uses a
// histogram, because sorting takes longer.
func (x *plan) firstRefs(refs []Ref, want int) []Ref {
	const bins = 4096
	lo, hi := refs[0].Time, refs[0].Time
	for i := range refs {
		lo, hi = min(lo, refs[i].Time), max(hi, refs[i].Time)
	}
	width := (hi-lo)/bins + 1
	var count [bins]int
	for i := range refs {
		count[(refs[i].Time-lo)/width]++
	}
	need := want
	kept := refs[:0]
	if x.Query.Newest {
		b := bins - 1
		for ; b > 0 && need > count[b]; b-- {
			need -= count[b]
		}
		for _, r := range refs {
			if int((r.Time-lo)/width) >= b {
				kept = append(kept, r)
			}
		}
		return kept
	}
	b := 0
	for ; b < bins-1 && need > count[b]; b++ {
		need -= count[b]
	}
	for _, r := range refs {
		if int((r.Time-lo)/width) <= b {
			kept = append(kept, r)
		}
	}
	return kept
}
