package kernel

import "spoor/segment"

// Pieces are the events of one day, divided where the person changes or a pause begins.
type Pieces struct {
	First, Last []uint64 // keys
	Events      []uint32
}

// InPieces reports whether sessions can be computed from Pieces. Keys of two persons must differ by more than gap,
// and sessions must have no maximum length.
func InPieces(gap, maxLength int64) bool {
	return maxLength == 0 && gap < 1<<segment.KeyTimeBits-segment.MicrosPerDay
}

func (p *Pieces) add(first, last uint64, events uint32) {
	p.First = append(p.First, first)
	p.Last = append(p.Last, last)
	p.Events = append(p.Events, events)
}

// Cut divides the events of a day, sorted by key. each gets some pieces at a time, which are valid until it returns.
func Cut(keys []uint64, gap int64, each func(*Pieces)) {
	const atOnce = 1024
	p := &Pieces{}
	for from, i := 0, 1; i <= len(keys); i++ {
		if i < len(keys) && keys[i]-keys[i-1] <= uint64(gap) {
			continue
		}
		p.add(keys[from], keys[i-1], uint32(i-from))
		from = i
		if i == len(keys) || len(p.First) == atOnce {
			each(p)
			*p = Pieces{p.First[:0], p.Last[:0], p.Events[:0]}
		}
	}
}

// Emit is called once per session, with the times of its first and last event.
type Emit func(person uint32, start, end int64, events int)

// Whole emits the pieces that are complete sessions. Those near midnight, which can continue on another day, go to
// edges.
func (p *Pieces) Whole(day int32, gap int64, edges *Pieces, emit Emit) {
	base := int64(day) * segment.MicrosPerDay
	last, events := p.Last[:len(p.First)], p.Events[:len(p.First)]
	for i, first := range p.First {
		start, end := int64(first&timeMask), int64(last[i]&timeMask)
		if start > gap && end < segment.MicrosPerDay-gap {
			emit(uint32(first>>segment.KeyTimeBits), start+base, end+base, int(events[i]))
			continue
		}
		edges.add(first, last[i], events[i])
	}
}

// Stitch joins pieces near midnight to sessions. It only keeps the state of sessions that reach midnight.
type Stitch struct {
	gap   int64
	emit  Emit
	day   int32
	open  []edge // from the previous day
	met   int    // number of open ones that were handled
	still []edge // from this day, can continue on the next
}

type edge struct {
	person     uint32
	events     int
	start, end int64
}

// NewStitch returns a Stitch for sessions for which InPieces is true.
func NewStitch(gap int64, emit Emit) *Stitch { return &Stitch{gap: gap, emit: emit} }

// Add takes the edges of one day, or of some of its persons, ordered by day, person and time.
func (s *Stitch) Add(day int32, edges *Pieces) {
	if day != s.day {
		s.turn()
		s.day = day
	}
	base := int64(day) * segment.MicrosPerDay
	for i, first := range edges.First {
		e := edge{person: uint32(first >> segment.KeyTimeBits), events: int(edges.Events[i]), start: base +
			int64(first&timeMask), end: base + int64(edges.Last[i]&timeMask)}
		for ; s.met < len(s.open) && s.open[s.met].person <= e.person; s.met++ {
			o := &s.open[s.met]
			if o.person == e.person && e.start-o.end <= s.gap {
				e.start = o.start
				e.events += o.events
				continue
			}
			s.give(o)
		}
		// Only the last piece of a person is near enough to the end of the day.
		if e.end >= base+segment.MicrosPerDay-s.gap {
			s.still = append(s.still, e)
			continue
		}
		s.give(&e)
	}
}

// End emits the sessions that reached the end of the last day.
func (s *Stitch) End() {
	s.turn()
	s.turn()
}

// turn ends the day.
func (s *Stitch) turn() {
	for ; s.met < len(s.open); s.met++ {
		s.give(&s.open[s.met])
	}
	s.open, s.still, s.met = s.still, s.open[:0], 0
}

func (s *Stitch) give(e *edge) { s.emit(e.person, e.start, e.end, e.events) }

// Sum returns the number of events.
func (p *Pieces) Sum() (n int64) {
	for _, e := range p.Events {
		n += int64(e)
	}
	return n
}
