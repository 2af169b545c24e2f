package aggregate

import (
	"cmp"
	"strings"

	"spoor/engine/query/kernel"
	"spoor/segment"
)

// First is the number of the first event that has one.
const First Func = "first"

var _ = define(First, Definition{Input: TimedNumbers, PerPerson: true, Rank: 11, New: func(spec *Spec) State { return &chosen{name: spec.Name} }})

// Order has what puts rows of one section into the order of all events.
type Order struct {
	Keys    []uint64 // the person and time of each row
	Rows    []uint32 // their places in the section
	Day     int32
	Event   string
	Arrival int // numbers the parts of sections with one event and day, in the order in which they were stored
}

// chosen has the first or the last event of each cell.
type chosen struct {
	Cells  []timedNumber
	isLast bool
	name   func(person uint32) string
}

type timedNumber struct {
	Number      float64
	Time        int64
	Event       string // "" for none
	Arrival     int
	Person, Row uint32
}

func (s *chosen) Grow(cells int) { s.Cells = kernel.Lengthen(s.Cells, cells) }

func (s *chosen) Add(at []uint32, rows *Rows) {
	o := &rows.Order
	for r, v := range rows.Numbers[:len(at)] {
		if v != v {
			continue
		}
		have, t := &s.Cells[at[r]], segment.KeyTime(o.Keys[r], o.Day)
		if have.Event == "" || t == have.Time || t > have.Time == s.isLast {
			s.choose(have, &timedNumber{v, t, o.Event, o.Arrival, segment.KeyPerson(o.Keys[r]), o.Rows[r]})
		}
	}
}

func (s *chosen) choose(have, next *timedNumber) {
	// Equal ones are several values of one event, of which the later is the last.
	if have.Event == "" || next.Event != "" && s.compare(next, have) >= 0 == s.isLast {
		*have = *next
	}
}

// compare orders events. Compaction does not keep the order of different events at the same time, or of different
// persons, so their names decide.
func (s *chosen) compare(a, b *timedNumber) int {
	if a.Time != b.Time {
		return cmp.Compare(a.Time, b.Time)
	}
	order := strings.Compare(a.Event, b.Event)
	if order == 0 && a.Person != b.Person {
		order = strings.Compare(s.name(a.Person), s.name(b.Person))
	}
	return cmp.Or(order, cmp.Compare(a.Arrival, b.Arrival), cmp.Compare(a.Row, b.Row))
}

func (s *chosen) Merge(i int, from State, j int) { s.choose(&s.Cells[i], &from.(*chosen).Cells[j]) }

func (s *chosen) Value(i int, _ int64) (float64, bool) {
	return s.Cells[i].Number, s.Cells[i].Event != ""
}

func (s *chosen) Bytes(cells, _ int) int { return cellBytes[timedNumber](cells) }
