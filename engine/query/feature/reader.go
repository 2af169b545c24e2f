package feature

import (
	"math"
	"slices"
	"unique"

	"spoor/engine"
	"spoor/engine/query/parser"
	"spoor/engine/query/scan"
	"spoor/engine/query/source"
	"spoor/segment"
)

// reader reads the events of features from segments. It keeps its buffers, but compiles the conditions for each view: filters
// remember the dictionaries of the segments that they saw.
type reader struct {
	w       scan.Worker
	view    *engine.View
	streams []stream
	// atOnce makes events known when they happened, and not when they were received.
	atOnce bool
	// withDevices reads the anonymousIds of events without a userId into devices.
	withDevices bool
	// buffers
	scratch  segment.Scratch
	keys     []uint64
	received []int64
	selected scan.Bits
	numbers  []float64
	groups   []uint32
	users    []uint32
	anons    []uint32
	devices  []uint32
}

// stream is the events that some features select, with the field that they read.
type stream struct {
	*Feature // one of them
	events   source.Selection
	value    scan.Field
	groups   *scan.Groups
	codes    []uint32 // by group: the index of its value in the history
	isNamed  bool     // names decide the order at equal times
	earliest int64    // earlier events are not needed
}

// open compiles the conditions of features. now is the earliest time for which values are needed.
func (r *reader) open(view *engine.View, identity scan.Identity, persons scan.Persons, set *Set, now int64) error {
	r.w.For(persons, identity)
	r.scratch.Forget()
	r.view = view
	r.streams = make([]stream, set.streams)
	for i, f := range set.all {
		out := &r.streams[set.streamOf[i]]
		if out.Feature != nil {
			out.earliest = min(out.earliest, f.earliest(now))
			continue
		}
		out.Feature = f
		out.earliest = f.earliest(now)
		if f.takesNumbers() || f.TakesValues() {
			out.value = fieldOf(f, &f.Field)
		}
		out.isNamed = f.TakesValues() && (len(f.Of.Alternatives) > 1 || f.Of.Alternatives[0].Any)
		compiler := scan.Compiler{Location: f.Location(), Coerce: true, Where: func(field *parser.Field, t scan.Test) *scan.Filter {
			return scan.Where(fieldOf(f, field), t)
		}}
		for a := range f.Of.Alternatives {
			where, err := compiler.Filter(parser.Conjoin(f.Of.Predicate(a), f.Where))
			if err != nil {
				return err
			}
			out.events.Alternatives = append(out.events.Alternatives, source.Alternative{Any: f.Of.Alternatives[a].Any, Name: f.Of.Alternatives[a].Name, Where: where})
		}
	}
	return nil
}

func fieldOf(of *Feature, f *parser.Field) scan.Field {
	out := scan.FieldOf(f).Computed(f, of.Location())
	if f.Times != nil {
		factor := fieldOf(of, f.Times)
		out.Times = &factor
	}
	return out
}

// readersOf returns how many streams need events of a section.
func (r *reader) readersOf(s *segment.Section) (n int) {
	if s.Erased() {
		return 0
	}
	for i := range r.streams {
		if _, ok := r.streams[i].events.Match(s.Event()); ok && s.MaxTime() >= r.streams[i].earliest {
			n++
		}
	}
	return n
}

func (r *reader) needs(s *segment.Section) bool { return r.readersOf(s) > 0 }

// rows reads the rows [from, to) of a section into the histories of the streams. owner returns who did the event of a row, or
// where it is from; ok is false to leave it out.
func (r *reader) rows(s *segment.Section, from, to int, histories []history, owner func(row int) (owner uint64, ok bool)) error {
	mask, err := r.view.Mask(s)
	if err != nil || mask.All {
		return err
	}
	isRead := false
	for i := range r.streams {
		f := &r.streams[i]
		where, ok := f.events.Match(s.Event())
		if !ok || s.MaxTime() < f.earliest {
			continue
		}
		var selected scan.Bits // nil for all
		if where = scan.And(mask.Where, where); where != nil {
			if selected, err = r.w.Select(where, s, from, to); err != nil {
				return err
			}
			if selected.Count() == 0 {
				continue
			}
			r.selected = append(r.selected[:0], selected...) // reading values uses the worker's buffers
			selected = r.selected
		}
		if !isRead {
			isRead = true
			if err := r.readKeys(s, from, to); err != nil {
				return err
			}
			if r.withDevices {
				if err := r.readDevices(s, from, to); err != nil {
					return err
				}
			}
		}
		if err := r.readValues(f, s, from, to); err != nil {
			return err
		}
		r.collect(f, s, selected, &histories[i], owner)
	}
	return nil
}

// collect adds the selected rows in the buffers to a history.
func (r *reader) collect(f *stream, s *segment.Section, selected scan.Bits, h *history, owner func(row int) (owner uint64, ok bool)) {
	name := uint32(0)
	if f.isNamed {
		name = h.code(unique.Make(s.Event()).Value())
	}
	for row, key := range r.keys {
		if selected != nil && !selected.Has(row) {
			continue
		}
		e := observation{time: segment.KeyTime(key, s.Day()), known: r.received[row], name: name}
		if e.time < f.earliest {
			continue
		}
		var ok bool
		if e.owner, ok = owner(row); !ok {
			continue
		}
		switch {
		case f.takesNumbers():
			if math.IsNaN(r.numbers[row]) {
				continue
			}
			e.value = math.Float64bits(r.numbers[row])
		case f.TakesValues():
			group := r.groups[row]
			if group == 0 {
				continue
			}
			for n := len(f.codes); n <= int(group); n++ {
				f.codes = append(f.codes, h.code(f.groups.Value(uint32(n))))
			}
			e.value = uint64(f.codes[group])
		}
		h.events = append(h.events, e)
	}
}

// readKeys reads the keys and receivedAt of rows into the buffers.
func (r *reader) readKeys(s *segment.Section, from, to int) error {
	n := to - from
	r.keys = slices.Grow(r.keys[:0], n)[:n]
	if err := s.Keys(r.keys, from, to, &r.scratch); err != nil { // RowsOf has just decoded them
		return err
	}
	r.received = slices.Grow(r.received[:0], n)[:n]
	if r.atOnce {
		for row, key := range r.keys {
			r.received[row] = segment.KeyTime(key, s.Day())
		}
		return nil
	}
	return s.Received(r.received, from, to, &r.scratch)
}

// eachDevice calls f with the anonymousIds of rows whose keys were read, see Identity.RowDevices.
func (r *reader) eachDevice(s *segment.Section, from, to int, f func(row int, device uint32, hasUser, links bool)) error {
	n := to - from
	r.users = slices.Grow(r.users[:0], n)[:n]
	r.anons = slices.Grow(r.anons[:0], n)[:n]
	if err := s.Users(r.users, from, to, &r.scratch); err != nil {
		return err
	}
	if err := s.Anons(r.anons, from, to, &r.scratch); err != nil {
		return err
	}
	r.view.Identity.RowDevices(r.keys, r.users, r.anons, f)
	return nil
}

// readDevices reads the anonymousIds of rows without a userId.
func (r *reader) readDevices(s *segment.Section, from, to int) error {
	r.devices = slices.Grow(r.devices[:0], to-from)[:to-from]
	return r.eachDevice(s, from, to, func(row int, device uint32, hasUser, _ bool) {
		if hasUser {
			device = 0
		}
		r.devices[row] = device
	})
}

// readValues reads the field of a stream into the buffers.
func (r *reader) readValues(f *stream, s *segment.Section, from, to int) error {
	n := to - from
	switch {
	case f.takesNumbers():
		r.numbers = slices.Grow(r.numbers[:0], n)[:n]
		return r.w.ReadNumbers(s, f.value, r.numbers, from, to)
	case f.TakesValues():
		r.groups = slices.Grow(r.groups[:0], n)[:n]
		if f.groups == nil {
			f.groups = scan.NewGroups(nil)
		}
		return f.groups.Read(&r.w, s, f.value, r.groups, from, to)
	}
	return nil
}
