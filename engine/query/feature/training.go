package feature

import (
	"cmp"
	"context"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"spoor/engine"
	"spoor/engine/query/aggregate"
	"spoor/engine/query/scan"
	"spoor/engine/query/source"
	"spoor/internal/cores"
	"spoor/segment"
	"spoor/segment/batch"
)

// Label asks for the features of a person at a time.
type Label struct {
	ID string // a userId or anonymousId
	At int64  // microseconds
}

// Column has the values of one feature, by label.
type Column struct {
	// Numbers has the values of a feature that is always a number; NaN for none.
	Numbers []float64
	// Values has those of other features, as Profiles returns them.
	Values []any
	// IsNumber reports whether all values are numbers, also those of other labels.
	IsNumber bool
}

// Value returns the value of a label; nil for none.
func (c *Column) Value(label int) any {
	switch {
	case c.Values != nil:
		return c.Values[label]
	case math.IsNaN(c.Numbers[label]):
		return nil
	}
	return c.Numbers[label]
}

// calculates reports whether the values of the feature are always numbers.
func (f *Feature) calculates() bool { return !f.TakesValues() || f.Agg == aggregate.Distinct }

// Options of a training set.
type Options struct {
	// AtOnce makes each event known when it happened, for events that were imported long afterwards.
	AtOnce bool
}

// Values are the features of all labels.
type Values struct {
	Columns []Column // by feature
	// Events is the number of events that features could use, by the time of each person's last label, and Late how many of them
	// were not known yet. Features that read other events or fields count them again.
	Events, Late int64
}

// eventsAtOnce is about how many events a worker of a training set holds in memory, 40 bytes each.
const eventsAtOnce = 1 << 19

// TrainingSet returns the features of persons as they were known at the times of labels: from events with an earlier timestamp
// that had been received by then. Of an unknown person, they are those of somebody without events.
//
// An event of an anonymousId counts for a user from the time on at which the first event with both ids was received. If only an
// identify call linked them, which leaves no event, it always counts.
func TrainingSet(ctx context.Context, view *engine.View, set *Set, labels []Label, options Options) (*Values, error) {
	t := &training{ctx: ctx, view: view, set: set, options: options, columns: make([]Column, len(set.Features)), earliest: math.MaxInt64}
	for i, f := range set.Features {
		if f.calculates() {
			t.columns[i] = Column{Numbers: make([]float64, len(labels)), IsNumber: true}
			continue
		}
		t.columns[i].Values = make([]any, len(labels))
		var err error
		if t.columns[i].IsNumber, err = f.readsNumbers(view); err != nil {
			return nil, err
		}
	}
	for i, label := range labels {
		person, found := view.Identity.Find(label.ID)
		if !found {
			t.compute(i, nil, label.At)
			continue
		}
		t.earliest = min(t.earliest, label.At)
		t.asked = append(t.asked, asked{person: person, device: view.Identity.Device(label.ID), label: i, at: label.At})
	}
	slices.SortFunc(t.asked, func(a, b asked) int {
		return cmp.Or(cmp.Compare(a.person, b.person), cmp.Compare(a.device, b.device), cmp.Compare(a.label, b.label))
	})
	pieces, err := t.split()
	if err == nil {
		err = t.run(pieces)
	}
	return &Values{Columns: t.columns, Events: t.usable.Load(), Late: t.late.Load()}, err
}

// readsNumbers reports whether the field of the feature has nothing but numbers, in all events that it selects.
func (f *Feature) readsNumbers(view *engine.View) (bool, error) {
	if n := len(f.Field.Calls); n > 0 {
		return f.Field.Calls[n-1].Func.IsNumeric(), nil
	}
	if !f.Field.Scope.HasKeys() {
		return false, nil
	}
	s := stream{Feature: f}
	for _, of := range f.Of.Alternatives {
		s.events.Alternatives = append(s.events.Alternatives, source.Alternative{Any: of.Any, Name: of.Name})
	}
	numbers := false
	for _, r := range view.Segments {
		if !view.HasPath(r, f.Field.Path) {
			continue
		}
		sections := r.Sections()
		for i := range sections {
			if _, ok := s.events.Match(sections[i].Event()); !ok || view.Gone(&sections[i]) {
				continue
			}
			columns, err := sections[i].Columns(f.Field.Path)
			if err != nil {
				return false, err
			}
			for _, c := range columns {
				switch c.Kind() {
				case batch.KindNumber, batch.KindInt, batch.KindNumString:
					numbers = true
				case batch.KindNull:
				default:
					return false, nil
				}
			}
		}
	}
	return numbers, nil
}

// training computes a training set. Each worker takes the labels of a range of persons.
type training struct {
	ctx      context.Context
	view     *engine.View
	set      *Set
	asked    []asked // by person and device
	earliest int64   // time of a label
	events   int     // that have to be read, once for each stream
	options  Options

	usable, late atomic.Int64 // see Values
	columns      []Column
}

type asked struct {
	person uint32
	device uint32 // that the label names, see Identity.Device; 0 for a userId
	label  int
	at     int64
}

// compute sets the values of one label.
func (t *training) compute(label int, events []history, at int64) {
	for i, f := range t.set.Features {
		var own history
		if events != nil {
			own = events[t.set.streamOf[i]]
		}
		value := f.at(own.events, own.values, at)
		c := &t.columns[i]
		if c.Values != nil {
			c.Values[label] = asJSON(value)
			continue
		}
		number, ok := value.(float64)
		if !ok {
			number = math.NaN()
		}
		c.Numbers[label] = number
	}
}

// split divides the labels, so that each piece has persons with about eventsAtOnce events.
func (t *training) split() (pieces [][]asked, err error) {
	r := &reader{}
	if err := r.open(t.view, t.view.Identity, scan.Persons{}, t.set, t.earliest); err != nil {
		return nil, err
	}
	var sample []uint32 // the person of the first row of each block, once for each stream that reads it
	for _, segment := range t.view.Segments {
		sections := segment.Sections()
		for i := range sections {
			readers := r.readersOf(&sections[i])
			if readers == 0 {
				continue
			}
			persons, err := sections[i].BlockPersons()
			if err != nil {
				return nil, err
			}
			for range readers {
				sample = append(sample, persons...)
			}
			t.events += readers * sections[i].Rows()
		}
	}
	slices.Sort(sample)
	rest := t.asked
	n := t.events/eventsAtOnce + 1
	for i := 1; i < n && len(rest) > 0; i++ {
		limit := sample[len(sample)*i/n]
		end, _ := slices.BinarySearchFunc(rest, limit, func(a asked, person uint32) int { return cmp.Compare(a.person, person) })
		if end > 0 {
			pieces = append(pieces, rest[:end])
			rest = rest[end:]
		}
	}
	if len(rest) > 0 {
		pieces = append(pieces, rest)
	}
	return pieces, nil
}

func (t *training) run(pieces [][]asked) error {
	var next atomic.Int32
	var once sync.Once
	var failed error
	ctx, stop := context.WithCancel(t.ctx)
	defer stop()
	work := func() {
		r := &reader{withDevices: true, atOnce: t.options.AtOnce}
		r.w.Stop = ctx.Err
		for ctx.Err() == nil {
			i := int(next.Add(1)) - 1
			if i >= len(pieces) {
				return
			}
			if err := t.piece(r, pieces[i]); err != nil {
				once.Do(func() { failed = err })
				stop()
				return
			}
		}
	}
	var workers sync.WaitGroup
	for range min(len(pieces), cores.Count()) {
		workers.Go(work)
	}
	workers.Wait()
	if err := t.ctx.Err(); err != nil {
		return err
	}
	return failed
}

// piece computes the labels of some persons, who are in order.
func (t *training) piece(r *reader, labels []asked) error {
	p := newPersons(t.view.Identity, labels)
	earliest := int64(math.MaxInt64)
	for _, a := range labels {
		earliest = min(earliest, a.at)
	}
	if err := r.open(t.view, t.view.Identity, p.persons, t.set, earliest); err != nil {
		return err
	}
	events := make([]history, t.set.streams)
	hasDevices := slices.ContainsFunc(labels, func(a asked) bool { return a.device != 0 })
	owner := func(row int) (uint64, bool) {
		person := t.view.Identity.Person(segment.KeyPerson(r.keys[row]))
		device := r.devices[row]
		hasDevices = hasDevices || device != 0
		return uint64(person)<<32 | uint64(device), p.has(person)
	}
	err := p.eachRange(r.w.Stop, t.view, r.needs, &r.scratch, func(s *segment.Section, from, to int) error {
		return r.rows(s, from, to, events, owner)
	})
	if err != nil {
		return err
	}
	firsts := make([][]uint32, len(events))
	for i := range events {
		firsts[i] = events[i].groupByPerson(p.persons)
	}
	var since map[uint32]int64
	if hasDevices {
		if since, err = t.linkedSince(r, p); err != nil {
			return err
		}
	}
	own := make([]history, len(events))
	for len(labels) > 0 {
		person, device := labels[0].person, labels[0].device
		last := labels[0].at
		for i := 1; i < len(labels) && labels[i].person == person && labels[i].device == device; i++ {
			last = max(last, labels[i].at)
		}
		for i := range events {
			first := firsts[i][person-p.persons.Lo:]
			received := events[i].events[first[0]:first[1]]
			t.countLate(received, last)
			own[i].values = events[i].values
			own[i].events = knownTo(received, device, since)
		}
		for len(labels) > 0 && labels[0].person == person && labels[0].device == device {
			if err := r.w.Stop(); err != nil { // somebody can have very many events
				return err
			}
			t.compute(labels[0].label, own, labels[0].at)
			labels = labels[1:]
		}
	}
	return nil
}

// countLate counts the events of a person before a time, and those of them that were not known yet.
func (t *training) countLate(events []observation, at int64) {
	usable, late := int64(0), int64(0)
	for i := range events {
		if events[i].time >= at {
			break
		}
		usable++
		if events[i].known >= at {
			late++
		}
	}
	t.usable.Add(usable)
	t.late.Add(late)
}

// personOf returns who did an event of a training set.
func (e *observation) personOf() uint32 { return uint32(e.owner >> 32) }

// device returns 1 + the anonymousId of an event of a training set without a userId, otherwise 0.
func (e *observation) device() uint32 { return uint32(e.owner) }

// groupByPerson orders the events by person and time. It returns the index of each person's first event, and the number of
// all events at the end.
func (h *history) groupByPerson(persons scan.Persons) []uint32 {
	n := int(persons.Hi - persons.Lo)
	first := make([]uint32, n+1)
	for i := range h.events {
		first[h.events[i].personOf()-persons.Lo+1]++
	}
	for i := range n {
		first[i+1] += first[i]
	}
	next := slices.Clone(first)
	sorted := make([]observation, len(h.events))
	for i := range h.events {
		at := &next[h.events[i].personOf()-persons.Lo]
		sorted[*at] = h.events[i]
		*at++
	}
	h.events = sorted
	for i := range n {
		slices.SortStableFunc(sorted[first[i]:first[i+1]], func(a, b observation) int { return h.order(&a, &b) })
	}
	return first
}

// knownTo returns the events of a person with the time since when they were known to be of the device that a label names, or of
// the user if that is 0.
func knownTo(events []observation, asked uint32, since map[uint32]int64) []observation {
	isLinked := func(device uint32) bool {
		_, linked := since[device]
		return linked
	}
	if !isLinked(asked) && !slices.ContainsFunc(events, func(o observation) bool { return isLinked(o.device()) }) {
		return events
	}
	out := slices.Clone(events)
	for i := range out {
		o := &out[i]
		if o.device() != 0 && o.device() == asked {
			continue
		}
		for _, device := range [...]uint32{o.device(), asked} {
			if at, linked := since[device]; linked {
				o.known = max(o.known, at)
			}
		}
	}
	return out
}

// linkedSince returns, by device, when the first event was received that has the device and its user.
func (t *training) linkedSince(r *reader, p *persons) (map[uint32]int64, error) {
	since := map[uint32]int64{}
	all := func(s *segment.Section) bool { return !s.Erased() }
	err := p.eachRange(r.w.Stop, t.view, all, &r.scratch, func(s *segment.Section, from, to int) error {
		mask, err := t.view.Mask(s)
		if err != nil || mask.All {
			return err
		}
		var left scan.Bits // nil for all
		if mask.Where != nil {
			if left, err = r.w.Select(mask.Where, s, from, to); err != nil {
				return err
			}
			left = slices.Clone(left)
		}
		if err := r.readKeys(s, from, to); err != nil {
			return err
		}
		return r.eachDevice(s, from, to, func(row int, device uint32, _, links bool) {
			if !links || left != nil && !left.Has(row) {
				return
			}
			if at, known := since[device]; !known || r.received[row] < at {
				since[device] = r.received[row]
			}
		})
	})
	return since, err
}

// persons are those of some labels.
type persons struct {
	persons scan.Persons
	wanted  []bool // by person, from persons.Lo
	// spans are ranges of the ordinals with which their events may have been written.
	spans []scan.Persons
}

// nearPersons is how many persons in between are read with two others, instead of looking up each of the two.
const nearPersons = 256

func newPersons(identity *engine.Identity, labels []asked) *persons {
	p := &persons{persons: scan.Persons{Lo: labels[0].person, Hi: labels[len(labels)-1].person + 1}}
	p.wanted = make([]bool, p.persons.Hi-p.persons.Lo)
	var ordinals []uint32
	for _, a := range labels {
		if !p.wanted[a.person-p.persons.Lo] {
			p.wanted[a.person-p.persons.Lo] = true
			ordinals = append(ordinals, identity.Ordinals(a.person)...)
		}
	}
	slices.Sort(ordinals)
	for _, o := range ordinals {
		if n := len(p.spans); n > 0 && o < p.spans[n-1].Hi+nearPersons {
			p.spans[n-1].Hi = o + 1
		} else {
			p.spans = append(p.spans, scan.Persons{Lo: o, Hi: o + 1})
		}
	}
	return p
}

func (p *persons) has(person uint32) bool {
	return p.persons.Has(person) && p.wanted[person-p.persons.Lo]
}

// eachRange calls f with the rows of the persons in each section that is needed.
func (p *persons) eachRange(stop func() error, view *engine.View, needs func(s *segment.Section) bool, x *segment.Scratch,
	f func(s *segment.Section, from, to int) error,
) error {
	for _, r := range view.Segments {
		sections := r.Sections()
		for i := range sections {
			s := &sections[i]
			if !needs(s) {
				continue
			}
			if err := stop(); err != nil {
				return err
			}
			persons, err := s.Persons()
			if err != nil {
				return err
			}
			for _, span := range p.spans {
				if span.Hi == span.Lo+1 && !persons.Has(span.Lo) {
					continue
				}
				from, to, err := s.RowsOf(uint64(span.Lo), uint64(span.Hi), x)
				if err != nil {
					return err
				}
				if from == to {
					continue
				}
				if err := f(s, from, to); err != nil {
					return err
				}
			}
		}
	}
	return nil
}
