package query

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"slices"
	"sort"

	"spoor/engine"
	"spoor/engine/event"
	"spoor/engine/query/parser"
	"spoor/engine/query/scan"
	"spoor/segment"
)

// EventsResult is the result of an `events` query.
type EventsResult struct {
	Common
	Events []json.RawMessage `json:"events"`
	Next   *string           `json:"next"`
}

// maxPageBytes is the size at which a page of events ends, even before the limit of the query.
const maxPageBytes = 16 << 20

func (x *exec) events() (Result, error) {
	a := &EventsResult{Events: []json.RawMessage{}}
	last, size := "", 0
	err := x.eachEvent(x.q.Limit+1, func(e *event.Row) error {
		if len(a.Events) == x.q.Limit || size >= maxPageBytes {
			a.Next = &last
			return errEnough
		}
		a.Events = append(a.Events, event.AppendJSON(nil, e))
		size += len(a.Events[len(a.Events)-1])
		last = cursorOf(e.Time, e.ID)
		return nil
	})
	if err != nil {
		return nil, err
	}
	return a, nil
}

// Export calls yield with the JSON of each event and a cursor to continue after it. It ignores the limit of the
// query and holds at most 16 MiB of events in memory. line is valid until yield returns.
func (e *Engine) Export(ctx context.Context, q *parser.Query, yield func(line []byte, cursor string) error) error {
	view, err := e.store.View()
	if err != nil {
		return err
	}
	defer view.Release()
	var buf []byte
	return e.Rows(ctx, view, q, func(row *event.Row) error {
		buf = event.AppendJSON(buf[:0], row)
		return yield(buf, cursorOf(row.Time, row.ID))
	})
}

// Rows is Export with a view that the caller holds, and with events as rows. A row is valid until yield returns.
func (e *Engine) Rows(ctx context.Context, view *engine.View, q *parser.Query, yield func(row *event.Row) error) error {
	if q.Kind != parser.KindEvents {
		return failf("bad_query", "expected an `events` query to export, found a %s query", q.Kind)
	}
	x, err := e.newExec(ctx, q, view)
	if err != nil {
		return err
	}
	return x.eachEvent(-1, yield)
}

// errEnough stops eachEvent without an error.
var errEnough = &Error{Code: "enough", Message: "enough"}

// cursor is a position in the order of time and eventId.
type cursor struct {
	time int64
	id   []byte
}

func cursorOf(t int64, id []byte) string {
	b := binary.BigEndian.AppendUint64(nil, uint64(t))
	return base64.RawURLEncoding.EncodeToString(append(b, id...))
}

func parseCursor(text string) (*cursor, error) {
	if text == "" {
		return nil, nil
	}
	b, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil || len(b) < 8 {
		return nil, failf("bad_cursor", "invalid cursor; use the value of \"next\" from the previous page")
	}
	return &cursor{int64(binary.BigEndian.Uint64(b)), b[8:]}, nil
}

// eventRef is a selected event that was not read yet.
type eventRef struct {
	time   int64
	part   uint32
	row    uint32
	person uint32 // ordinal in the segment, unless persons were merged since
}

// chunkEvents is how many events are read at once at first. It grows or shrinks with their size.
const chunkEvents = 2048

// eachEvent calls f with the selected events, ordered by time and eventId. It needs at most want events, or all if
// want is negative.
func (x *exec) eachEvent(want int, f func(*event.Row) error) error {
	after, err := parseCursor(x.q.After)
	if err != nil {
		return err
	}
	sel, err := x.selects(&x.q.Events.Of)
	if err != nil {
		return err
	}
	times := scan.Times{From: x.from, To: x.to}
	if after != nil {
		if x.q.Newest {
			times.To = min(times.To, after.time+1)
		} else {
			times.From = max(times.From, after.time)
		}
	}
	days := slices.Clone(x.daysOf(times))
	if x.q.Newest {
		slices.Reverse(days)
	}
	w := scan.NewWorker(x.personRange(), x.view.Identity)
	r := &rowReader{x: x, chunk: chunkEvents}
	defer func() {
		x.counters.took(w.TakeBlocks())
		x.counters.took(r.scratch.KeyBlocks, r.scratch.Blocks)
	}()
	for d := range days {
		parts, err := x.parts(&days[d], sel, times)
		if err != nil {
			return err
		}
		for rest := times; rest.From < rest.To && want != 0; {
			if err := x.ctx.Err(); err != nil {
				return err
			}
			var refs []eventRef
			if refs, rest, err = x.nextRefs(w, days[d].day, parts, rest); err != nil {
				return err
			}
			if after != nil && days[d].day == segment.Day(after.time) {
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
func (x *exec) personRange() scan.Persons {
	if x.q.User != "" {
		if p, ok := x.view.Identity.Find(x.q.User); ok {
			return scan.Persons{Lo: p, Hi: p + 1}
		}
	}
	return scan.Persons{Lo: 0, Hi: uint32(x.view.Identity.Persons())}
}

// maxPasses is how often the keys of a day are read, each time for the next Limits.Rows events. Larger days take more memory instead.
const maxPasses = 16

// nextRefs returns the first selected events of a day within times, unsorted, and the times that remain to be read.
func (x *exec) nextRefs(w *scan.Worker, day int32, parts []scan.Part, times scan.Times) (refs []eventRef, rest scan.Times, err error) {
	rows := 0
	for _, p := range parts {
		rows += p.S.Rows()
	}
	keep := max(x.e.limits.Rows, rows/maxPasses, 1)
	full := 2 * keep
	covered := times
	var keys scan.Keys
	for i, p := range parts {
		if x.q.User != "" && !p.Moves(w.Persons) {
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
		x.counters.rows.Add(int64(len(keys.K)))
		refs = slices.Grow(refs, min(len(keys.K), full-len(refs)))
		for j, k := range keys.K {
			at := segment.KeyTime(k, day)
			if at < covered.From || at >= covered.To {
				continue
			}
			refs = append(refs, eventRef{at, uint32(i), keys.Row[j], segment.KeyPerson(k)})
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
func (x *exec) splitAfter(times scan.Times, refs []eventRef) (first, rest scan.Times) {
	last := slices.MaxFunc(refs, func(a, b eventRef) int { return x.inOrder(cmp.Compare(a.time, b.time)) }).time
	if x.q.Newest {
		return scan.Times{From: last, To: times.To}, scan.Times{From: times.From, To: last}
	}
	return scan.Times{From: times.From, To: last + 1}, scan.Times{From: last + 1, To: times.To}
}

// readEvents calls f with the events of refs in order: at least want of them, or all if want is negative.
func (x *exec) readEvents(r *rowReader, parts []scan.Part, refs []eventRef, want int, f func(*event.Row) error) (given int, err error) {
	if want >= 0 && want < len(refs) {
		refs = x.firstRefs(refs, want)
	}
	slices.SortFunc(refs, func(a, b eventRef) int { return x.inOrder(cmp.Compare(a.time, b.time)) })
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
		rows, err := r.read(parts, refs[:n], maxChunkBytes)
		if err == errTooLong && n > 1 {
			r.chunk = max(n/chunkShrink, 1)
			if err = x.sortTies(r, parts, refs); err == nil {
				continue
			}
		}
		if err != nil {
			return given, err
		}
		if n >= r.chunk {
			r.chunk = max(min(2*r.chunk, maxChunkBytes/4*3/(r.bytes/n)), r.chunk) // leaves room for events that are a bit larger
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
		if err := x.ctx.Err(); err != nil {
			return given, err
		}
	}
	return given, nil
}

// inOrder reverses a comparison if the newest events come first.
func (x *exec) inOrder(c int) int {
	if x.q.Newest {
		return -c
	}
	return c
}

// dropSeen removes the events up to and including the cursor. Any number of events may share its time.
func (x *exec) dropSeen(parts []scan.Part, refs []eventRef, after *cursor) ([]eventRef, error) {
	var tied, later []eventRef
	for _, ref := range refs {
		switch c := x.inOrder(cmp.Compare(ref.time, after.time)); {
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
		if x.inOrder(bytes.Compare(ids[i], after.id)) > 0 {
			later = append(later, ref)
		}
	}
	return later, nil
}

// sortTies orders refs with the same time by eventId if they are too many to be read together.
func (x *exec) sortTies(r *rowReader, parts []scan.Part, refs []eventRef) error {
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
	x    *exec
	refs []eventRef
	ids  [][]byte
}

func (s *refsByID) Len() int           { return len(s.refs) }
func (s *refsByID) Less(i, j int) bool { return s.x.inOrder(bytes.Compare(s.ids[i], s.ids[j])) < 0 }
func (s *refsByID) Swap(i, j int) {
	s.refs[i], s.refs[j] = s.refs[j], s.refs[i]
	s.ids[i], s.ids[j] = s.ids[j], s.ids[i]
}

// tieStart returns the first of the refs, sorted by time, that share the time of refs[i].
func tieStart(refs []eventRef, i int) int {
	for i > 0 && refs[i-1].time == refs[i].time {
		i--
	}
	return i
}

// tieEnd returns the index after the last of them.
func tieEnd(refs []eventRef, i int) int {
	for i++; i < len(refs) && refs[i].time == refs[i-1].time; i++ {
	}
	return i
}

// firstRefs keeps at least the first want refs, and all others with the same time as the last of them. It uses a
// histogram, because sorting takes longer.
func (x *exec) firstRefs(refs []eventRef, want int) []eventRef {
	const bins = 4096
	lo, hi := refs[0].time, refs[0].time
	for i := range refs {
		lo, hi = min(lo, refs[i].time), max(hi, refs[i].time)
	}
	width := (hi-lo)/bins + 1
	var count [bins]int
	for i := range refs {
		count[(refs[i].time-lo)/width]++
	}
	need := want
	kept := refs[:0]
	if x.q.Newest {
		b := bins - 1
		for ; b > 0 && need > count[b]; b-- {
			need -= count[b]
		}
		for _, r := range refs {
			if int((r.time-lo)/width) >= b {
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
		if int((r.time-lo)/width) <= b {
			kept = append(kept, r)
		}
	}
	return kept
}
