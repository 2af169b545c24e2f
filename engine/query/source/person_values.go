package source

import (
	"cmp"
	"slices"
	"strings"
	"sync"

	"spoor/engine"
	"spoor/engine/query/budget"
	"spoor/engine/query/parser"
	"spoor/engine/query/scan"
	"spoor/segment"
)

// personValues are the first or the last values that events of persons had in a field: initial(f) and latest(f).
//
// They are found once for the stored files. After that, only new files and the events in memory are read. Compaction
// writes events again, which changes nothing, and deletions start all over.
type personValues struct {
	isLatest   bool
	of         []personValue // by person
	values     []any         // by code; the first one is nil
	valueBytes int
	events     []string // names of events, by number
	// files are those that were read, of the view at index. A deletion changes deletions.
	files     map[string]bool
	index     uint64
	deletions string
}

// personValue is the value of one person, and the event that has it.
type personValue struct {
	time  int64
	event uint32
	code  uint32 // 0: none
}

// personValueBytes is the memory of a personValue.
const personValueBytes = 16

// PersonValuesFactor times Limits.Cache is the size of the cache: at most eight million persons in one field.
const PersonValuesFactor = 4

// personValueCache keeps the values of the stored files by field. They must not be changed.
type personValueCache struct {
	maxBytes int
	mu       sync.Mutex
	of       map[string]*personValues
}

func (c *personValueCache) get(field string, view *engine.View) *personValues {
	c.mu.Lock()
	defer c.mu.Unlock()
	v := c.of[field]
	if v == nil || v.index > view.AppliedIndex || v.deletions != view.DeletionFingerprint() {
		return nil
	}
	return v
}

// put stores values. Other fields make room for them.
func (c *personValueCache) put(field string, v *personValues) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.of == nil {
		c.of = map[string]*personValues{}
	}
	delete(c.of, field)
	bytes := v.bytes()
	if bytes > c.maxBytes {
		return
	}
	for _, other := range c.of {
		bytes += other.bytes()
	}
	for name, other := range c.of {
		if bytes <= c.maxBytes {
			break
		}
		bytes -= other.bytes()
		delete(c.of, name)
	}
	c.of[field] = v
}

func (v *personValues) bytes() int {
	return len(v.of)*personValueBytes + v.valueBytes + 64*len(v.files)
}

// clone returns a copy that can be changed, with room for so many persons.
func (v *personValues) clone(persons int) *personValues {
	c := *v
	c.of = make([]personValue, persons)
	copy(c.of, v.of)
	c.values = slices.Clone(v.values)
	c.events = slices.Clone(v.events)
	return &c
}

// readPersonValues returns the values of initial(f) or latest(f).
func (x *Source) readPersonValues(f *parser.Field) (*scan.Trait, error) {
	// The values are those of persons, also in a query that counts accounts, and of all their events.
	inner := x.newInner(&parser.Query{Kind: parser.KindEvents, TZ: x.Query.TZ, Range: x.Query.Range})
	inner.traits = &traits{byField: map[string]*scan.Trait{}, memory: x.Memory}
	defer func() { x.Counters.Rows.Add(inner.Counters.Rows.Load()) }()

	persons := x.View.Identity.Persons()
	inner.Memory = x.Memory.Sub()
	defer inner.Memory.Reset()
	inner.Memory.Reserve(3*persons*personValueBytes, budget.Persons) // of the files, of all events, and found
	known := x.personValues.get(f.String(), x.View)
	if known == nil {
		known = &personValues{isLatest: f.Person == parser.LatestValue, values: []any{nil}}
	}
	isNew := func(r *segment.Reader) bool { return engine.IsFile(r) && !known.files[r.Name()] }
	if days := inner.daysOfFiles(isNew); len(days) > 0 {
		next := known.clone(persons)
		if err := inner.addPersonValues(next, f, days); err != nil {
			return nil, err
		}
		next.index = x.View.AppliedIndex
		next.deletions = x.View.DeletionFingerprint()
		next.files = map[string]bool{}
		for _, r := range x.View.Segments {
			next.files[r.Name()] = engine.IsFile(r)
		}
		x.personValues.put(f.String(), next)
		known = next
	}
	current := known.clone(persons)
	if days := inner.daysOfFiles(func(r *segment.Reader) bool { return !engine.IsFile(r) }); len(days) > 0 {
		if err := inner.addPersonValues(current, f, days); err != nil {
			return nil, err
		}
	}
	for _, w := range inner.Warned() {
		x.Warn("%s", w)
	}
	return current.trait(x.View.Identity), nil
}

// trait returns the value of each person. Persons who were merged since the events were read share theirs.
func (v *personValues) trait(persons *engine.Identity) *scan.Trait {
	for p := range v.of {
		if current := &v.of[persons.Person(uint32(p))]; current != &v.of[p] && v.replaces(&v.of[p], current) {
			*current = v.of[p]
		}
	}
	codes := make([]uint32, len(v.of))
	for p := range codes {
		codes[p] = v.of[persons.Person(uint32(p))].code
	}
	return scan.NewValues(codes, v.values)
}

// replaces reports whether a value counts instead of another one, whose event was stored earlier. Compaction does not
// keep the order of different events at the same time, so their names decide.
func (v *personValues) replaces(a, b *personValue) bool {
	if a.code == 0 || b.code == 0 {
		return a.code != 0
	}
	order := cmp.Or(cmp.Compare(a.time, b.time), strings.Compare(v.events[a.event], v.events[b.event]))
	if v.isLatest {
		return order >= 0
	}
	return order < 0
}

// daysOfFiles returns the days of some files.
func (x *Source) daysOfFiles(wanted func(r *segment.Reader) bool) []Day {
	var days []Day
	for _, d := range x.Days {
		files := slices.DeleteFunc(slices.Clone(d.Files), func(f DayFile) bool { return !wanted(f.Reader) })
		if len(files) > 0 {
			days = append(days, Day{Number: d.Number, Files: files})
		}
	}
	return days
}

// addPersonValues adds the values in the events of some days.
func (x *Source) addPersonValues(v *personValues, f *parser.Field, days []Day) error {
	plain := parser.NewField(f.Scope, f.Keys...)
	hasValue := scan.Where(x.Field(&plain), scan.AnyValue())
	sel := &Selection{Alternatives: []Alternative{{Any: true, Where: hasValue}}}
	first, last := int64(days[0].Number), int64(days[len(days)-1].Number)
	times := scan.Times{From: first * segment.MicrosPerDay, To: (last + 1) * segment.MicrosPerDay}
	if v.isLatest {
		slices.Reverse(days)
	}
	ranges, err := x.AlignedRanges(days, sel)
	if err != nil {
		return err
	}
	found := make([]personValue, x.Units.Persons()) // code is 1 + the index in the groups of the range
	groups := make([]*scan.Tuples, len(ranges))
	err = x.Parallel(ranges, func(i int, w *scan.Worker) error {
		groups[i] = x.NewTuples(1)
		r := personValueReader{x: x, w: w, isLatest: v.isLatest, groups: groups[i], fields: []scan.Field{x.Field(&plain)}}
		return r.read(days, sel, times, found)
	})
	if err != nil {
		return err
	}
	numbers := scan.NewGroups(x.Memory)
	for _, value := range v.values[1:] {
		numbers.Of(value)
	}
	numberOf := make(map[string]int, len(v.events))
	for number, name := range v.events {
		numberOf[name] = number
	}
	event := make([]uint32, len(x.EventNames))
	for i, name := range x.EventNames {
		number, ok := numberOf[name]
		if !ok {
			number = len(v.events)
			v.events = append(v.events, name)
		}
		event[i] = uint32(number)
	}
	for i, in := range ranges {
		codes := make([]uint32, groups[i].Len())
		for g := range codes {
			codes[g] = numbers.Of(groups[i].Values(uint32(g))[0])
		}
		for p := in.Lo; p < in.Hi; p++ {
			if one := found[p]; one.code != 0 {
				one.code = codes[one.code-1]
				one.event = event[one.event]
				if v.replaces(&one, &v.of[p]) {
					v.of[p] = one
				}
			}
		}
	}
	for g := len(v.values); g < numbers.Len(); g++ {
		v.values = append(v.values, numbers.Value(uint32(g)))
	}
	v.valueBytes = 32*numbers.Len() + int(numbers.Freeze())
	return nil
}

// personValueReader finds the values of a range of persons.
type personValueReader struct {
	x        *Source
	w        *scan.Worker
	isLatest bool
	groups   *scan.Tuples
	fields   []scan.Field
	keys     DayKeys
	chosen   scan.Keys
	codes    []uint32
}

// read goes through the days from the first one or, for latest values, from the last one. Once a person has a value,
// their other events are skipped.
func (r *personValueReader) read(days []Day, sel *Selection, times scan.Times, found []personValue) error {
	persons := r.w.Persons
	missing := make([]uint64, (persons.Hi-persons.Lo+63)/64)
	for i := range missing {
		missing[i] = ^uint64(0)
	}
	r.keys.WithRows, r.keys.Wanted = true, missing
	for d := range days {
		if err := r.x.ReadKeys(r.w, &days[d], sel, times, &r.keys); err != nil {
			return err
		}
		parts := r.keys.Parts
		r.choose(parts)
		r.codes = slices.Grow(r.codes[:0], len(r.chosen.K))[:len(r.chosen.K)]
		if err := r.groups.Rows(r.w, parts, &r.chosen, r.fields, r.codes); err != nil {
			return err
		}
		if err := r.x.CheckGroups(r.groups); err != nil {
			return err
		}
		for i, k := range r.chosen.K {
			person := segment.KeyPerson(k)
			found[person] = personValue{
				time: segment.KeyTime(k, days[d].Number), code: r.codes[i] + 1,
				event: r.x.names[parts[r.chosen.Part[i]].S.Event()],
			}
			bit := person - persons.Lo
			missing[bit/64] &^= 1 << (bit % 64)
		}
	}
	return nil
}

// choose keeps one of the keys of each person: the first or the last one.
func (r *personValueReader) choose(parts []scan.Part) {
	keys, out := &r.keys, &r.chosen
	out.K, out.Part, out.Row = out.K[:0], out.Part[:0], out.Row[:0]
	name := func(i int) string { return parts[keys.Part[i]].S.Event() }
	for from := 0; from < len(keys.K); {
		to := from + 1
		for to < len(keys.K) && segment.KeyPerson(keys.K[to]) == segment.KeyPerson(keys.K[from]) {
			to++
		}
		one := from
		if r.isLatest {
			one = to - 1
			for i := to - 2; i >= from && keys.K[i] == keys.K[to-1]; i-- {
				if name(i) > name(one) {
					one = i
				}
			}
		} else {
			for i := from + 1; i < to && keys.K[i] == keys.K[from]; i++ {
				if name(i) < name(one) {
					one = i
				}
			}
		}
		out.K = append(out.K, keys.K[one])
		out.Part = append(out.Part, keys.Part[one])
		out.Row = append(out.Row, keys.Row[one])
		from = to
	}
}
