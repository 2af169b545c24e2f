package query

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"

	"spoor/engine"
	"spoor/engine/event"
	"spoor/engine/person"
	"spoor/engine/query/scan"
	"spoor/segment"
	"spoor/segment/batch"
)

// Limits of the sample that a catalog reads.
const (
	sampleSections = 4    // per event, the largest ones
	latestSections = 3    // per event, the ones that arrived last: they may have new fields
	sampleRows     = 4096 // per section
	sampleEvents   = 20   // that the fields of `any` are collected from: the most frequent ones
	newestEvents   = 5    // and those that were first seen last
	sampleTraits   = 4096 // persons per trait
	maxValueBytes  = 200  // longer strings are not suggested
	maxExamples    = 5
)

// CatalogEvent is an event name with its volume. Times are in microseconds.
type CatalogEvent struct {
	Name        string
	Events      int64
	First, Last int64

	sections []*segment.Section // the largest ones
	latest   []*segment.Section // the last ones to arrive, without those in sections
	arrival  int                // position among all events, by their first arrival
}

// samples returns the sections that fields and values are collected from.
func (e *CatalogEvent) samples() []*segment.Section { return slices.Concat(e.sections, e.latest) }

// CatalogField is a field of an event, with types and examples of its values.
type CatalogField struct {
	Path     string // as in parser.Field
	Kinds    []string
	Share    float64 // of the sampled events have the field
	Examples []any
}

// Catalog lists the events and fields of a view. It is valid as long as the view.
type Catalog struct {
	events  []*CatalogEvent // most frequent first
	byName  map[string]*CatalogEvent
	left    map[*segment.Section]scan.Bits // rows that are not erased; only of sections with erased rows
	cohorts []string
	persons *engine.Identity
}

// NewCatalog returns the catalog of a view. cohorts are the names of saved `users` queries.
func NewCatalog(v *engine.View, cohorts []string) *Catalog {
	c := &Catalog{byName: map[string]*CatalogEvent{}, left: map[*segment.Section]scan.Bits{}, cohorts: cohorts, persons: v.Identity}
	for _, r := range v.Segments {
		r.Days(func(_ int32, sections []segment.Section) {
			for i := range sections {
				c.add(v, &sections[i])
			}
		})
	}
	slices.SortFunc(c.events, func(a, b *CatalogEvent) int {
		return cmp.Or(cmp.Compare(b.Events, a.Events), strings.Compare(a.Name, b.Name))
	})
	return c
}

// add adds a section. It ignores unreadable ones: a query on them reports the error.
func (c *Catalog) add(v *engine.View, s *segment.Section) {
	left, n, err := v.Left(s)
	if err != nil || n == 0 {
		return
	}
	if left != nil {
		c.left[s] = left
	}
	first, last, err := times(s, left)
	if err != nil {
		return
	}
	e := c.byName[s.Event()]
	if e == nil {
		e = &CatalogEvent{Name: s.Event(), First: first, Last: last, arrival: len(c.events)}
		c.byName[e.Name] = e
		c.events = append(c.events, e)
	}
	e.Events += int64(n)
	e.First, e.Last = min(e.First, first), max(e.Last, last)
	if len(e.sections) < sampleSections {
		e.sections = append(e.sections, s)
		return
	}
	least := slices.MinFunc(e.sections, func(a, b *segment.Section) int { return a.Rows() - b.Rows() })
	if least.Rows() < s.Rows() {
		e.sections[slices.Index(e.sections, least)] = s
		return
	}
	if len(e.latest) == latestSections {
		e.latest = slices.Delete(e.latest, 0, 1)
	}
	e.latest = append(e.latest, s)
}

// times returns the times of the first and last event that is not erased. left is nil if none is.
func times(s *segment.Section, left scan.Bits) (first, last int64, err error) {
	if left == nil {
		return s.MinTime(), s.MaxTime(), nil
	}
	var x segment.Scratch
	keys := make([]uint64, s.Rows())
	if err := s.Keys(keys, 0, len(keys), &x); err != nil {
		return 0, 0, err
	}
	first, last = math.MaxInt64, math.MinInt64
	for row, k := range keys {
		if left.Has(row) {
			t := segment.KeyTime(k, s.Day())
			first, last = min(first, t), max(last, t)
		}
	}
	return first, last, nil
}

// present counts the rows that are not erased and have a value in a column.
func (c *Catalog) present(s *segment.Section, col segment.Column) (n int, err error) {
	left, some := c.left[s]
	if !some {
		return col.Present(), nil
	}
	var v segment.Values
	err = col.Read(&v, 0, s.Rows(), &segment.Scratch{})
	for _, row := range v.Rows {
		if left.Has(int(row)) {
			n++
		}
	}
	return n, err
}

// has reports whether a row is not erased.
func (c *Catalog) has(s *segment.Section, row int) bool {
	left, ok := c.left[s]
	return !ok || left.Has(row)
}

// Events returns the most frequent events.
func (c *Catalog) Events(limit int) []*CatalogEvent { return c.events[:min(limit, len(c.events))] }

// EventNames implements parser.Catalog.
func (c *Catalog) EventNames(prefix string, limit int) (names []string) {
	for _, e := range c.events {
		if len(names) < limit && begins(e.Name, prefix) {
			names = append(names, e.Name)
		}
	}
	return names
}

// begins reports whether a string begins with a prefix, ignoring case.
func begins(text, prefix string) bool {
	return len(text) >= len(prefix) && strings.EqualFold(text[:len(prefix)], prefix)
}

// Cohorts implements parser.Catalog.
func (c *Catalog) Cohorts(prefix string, limit int) (names []string) {
	for _, n := range c.cohorts {
		if len(names) < limit && begins(n, prefix) {
			names = append(names, n)
		}
	}
	return names
}

// of returns the events with a name; for "", the most frequent and the newest ones.
func (c *Catalog) of(event string) []*CatalogEvent {
	if event == "" {
		frequent := c.Events(sampleEvents)
		rest := slices.Clone(c.events[len(frequent):])
		slices.SortFunc(rest, func(a, b *CatalogEvent) int { return cmp.Compare(b.arrival, a.arrival) })
		return slices.Concat(frequent, rest[:min(newestEvents, len(rest))])
	}
	if e := c.byName[event]; e != nil {
		return []*CatalogEvent{e}
	}
	return nil
}

// Fields implements parser.Catalog. Fields of most events come first.
func (c *Catalog) Fields(event, prefix string, limit int) (paths []string) {
	for _, f := range c.describe(event, prefix, false) {
		if len(paths) < limit {
			paths = append(paths, f.Path)
		}
	}
	return paths
}

// Describe returns the fields of an event with types and examples.
func (c *Catalog) Describe(event string) []CatalogField { return c.describe(event, "", true) }

// Kinds returns the fields of all events with types, but without examples.
func (c *Catalog) Kinds() []CatalogField { return c.describe("", "", false) }

func (c *Catalog) describe(event, prefix string, examples bool) []CatalogField {
	type tally struct {
		present int
		kinds   uint8 // a bit for each batch.Kind
	}
	found := map[string]tally{}
	rows := 0
	for _, e := range c.of(event) {
		for _, s := range e.samples() {
			columns, err := s.AllColumns()
			if err != nil {
				continue // a query on these rows reports the error
			}
			if left, some := c.left[s]; some {
				rows += left.Count()
			} else {
				rows += s.Rows()
			}
			for _, col := range columns {
				path := col.Path()
				if !begins(path, prefix) {
					continue
				}
				n, err := c.present(s, col)
				if err != nil || n == 0 {
					continue
				}
				before := found[path]
				found[path] = tally{before.present + n, before.kinds | 1<<col.Kind()}
			}
		}
	}
	out := make([]CatalogField, 0, len(found))
	for path, t := range found {
		out = append(out, CatalogField{Path: path, Share: float64(t.present) / float64(max(rows, 1))})
	}
	slices.SortFunc(out, func(a, b CatalogField) int {
		return cmp.Or(cmp.Compare(b.Share, a.Share), strings.Compare(a.Path, b.Path))
	})
	out = out[:min(len(out), maxFields)]
	for i := range out {
		for kind, name := range kindNames {
			if found[out[i].Path].kinds>>kind&1 != 0 && !slices.Contains(out[i].Kinds, name) {
				out[i].Kinds = append(out[i].Kinds, name)
			}
		}
		slices.Sort(out[i].Kinds)
	}
	if examples {
		for i := range out[:min(len(out), maxWithExamples)] {
			out[i].Examples = c.examples(event, out[i].Path)
		}
	}
	return append(out, c.traits(prefix, examples)...)
}

// maxFields is how many fields of events are listed at most: the most frequent ones. Others are found by their prefix.
const maxFields = 5000

// maxWithExamples is how many fields have examples: the most frequent ones. More fields than that are a mistake, such as ids in
// the names of properties.
const maxWithExamples = 500

// traitPrefix begins the path of a trait in queries.
const traitPrefix = "user."

// traits describes the traits of persons, those of most persons first.
func (c *Catalog) traits(prefix string, examples bool) (out []CatalogField) {
	for _, path := range c.persons.TraitPaths() {
		if !begins(traitPrefix+path, prefix) || path == person.ConsentTrait || begins(path, person.ConsentTrait+".") {
			continue
		}
		sample, persons := c.persons.TraitSample(path, sampleTraits)
		f := CatalogField{Path: traitPrefix + path, Share: float64(persons) / float64(max(c.persons.Persons(), 1))}
		for _, leaf := range sample {
			if k := kindNames[leaf.Kind]; !slices.Contains(f.Kinds, k) {
				f.Kinds = append(f.Kinds, k)
			}
			if value := valueOf(leaf); examples && value != nil && len(f.Examples) < maxExamples && !slices.Contains(f.Examples, value) {
				f.Examples = append(f.Examples, value)
			}
		}
		slices.Sort(f.Kinds)
		out = append(out, f)
	}
	slices.SortStableFunc(out, func(a, b CatalogField) int { return cmp.Compare(b.Share, a.Share) })
	return out
}

// EventFields returns the fields that any event in a view has, sorted. Without names, it is about all events.
func EventFields(v *engine.View, names []string) []string {
	c := NewCatalog(v, nil)
	found := map[string]bool{}
	for _, r := range v.Segments {
		r.Days(func(_ int32, sections []segment.Section) {
			for i := range sections {
				s := &sections[i]
				if len(names) > 0 && !slices.Contains(names, s.Event()) {
					continue
				}
				columns, err := s.AllColumns()
				if err != nil {
					continue // reading the events reports it
				}
				for _, col := range columns {
					if path := col.Path(); !found[path] {
						n, err := c.present(s, col)
						found[path] = err == nil && n > 0
					}
				}
			}
		})
	}
	maps.DeleteFunc(found, func(_ string, exists bool) bool { return !exists })
	return slices.Sorted(maps.Keys(found))
}

// valueOf returns a string or number as an example, or nil.
func valueOf(leaf event.Leaf) any {
	switch leaf.Kind {
	case batch.KindString:
		if len(leaf.Text) <= maxValueBytes {
			return string(leaf.Text)
		}
	case batch.KindNumber:
		return leaf.Num
	case batch.KindInt:
		return float64(leaf.Int)
	}
	return nil
}

var kindNames = [...]string{
	batch.KindString: "string", batch.KindNumber: "number", batch.KindInt: "number", batch.KindNumString: "number",
	batch.KindBool: "boolean", batch.KindNull: "null", batch.KindJSON: "json",
}

func (c *Catalog) examples(event, path string) (out []any) {
	for _, v := range c.Values(event, path, "", maxExamples) {
		out = append(out, v)
	}
	if len(out) > 0 {
		return out
	}
	var x segment.Scratch
	for _, e := range c.of(event) {
		for _, s := range e.samples() {
			columns, err := s.Columns(path)
			if err != nil {
				continue
			}
			for _, col := range columns {
				if col.Kind() != batch.KindNumber {
					continue
				}
				nums := make([]float64, min(s.Rows(), sampleRows))
				if col.Numbers(nums, 0, len(nums), &x) != nil {
					continue
				}
				for row, v := range nums {
					if v == v && c.has(s, row) && len(out) < maxExamples && !slices.Contains(out, any(v)) {
						out = append(out, v)
					}
				}
			}
		}
	}
	return out
}

// Values implements parser.Catalog. It returns the most frequent strings in a sample of rows.
func (c *Catalog) Values(event, path, prefix string, limit int) []string {
	if path == "eventName" {
		return c.EventNames(prefix, limit)
	}
	count := map[string]int{}
	if trait, ok := strings.CutPrefix(path, traitPrefix); ok {
		sample, _ := c.persons.TraitSample(trait, sampleTraits)
		for _, leaf := range sample {
			if text, ok := valueOf(leaf).(string); ok && begins(text, prefix) {
				count[text]++
			}
		}
	}
	var x segment.Scratch
	for _, e := range c.of(event) {
		for _, s := range e.samples() {
			columns, err := s.Columns(path)
			if err != nil {
				continue
			}
			for _, col := range columns {
				if col.Kind() != batch.KindString {
					continue
				}
				codes := make([]uint32, min(s.Rows(), sampleRows))
				strs, err := col.Codes(codes, 0, len(codes), &x)
				if err != nil {
					continue
				}
				for row, code := range codes {
					if code == 0 || !c.has(s, row) {
						continue
					}
					if t := strs.At(int(code - 1)); len(t) <= maxValueBytes && begins(string(t), prefix) {
						count[string(t)]++
					}
				}
			}
		}
	}
	values := make([]string, 0, len(count))
	for v := range count {
		values = append(values, v)
	}
	slices.SortFunc(values, func(a, b string) int {
		return cmp.Or(cmp.Compare(count[b], count[a]),
			strings.Compare(a, b))
	})
	return values[:min(limit, len(values))]
}
