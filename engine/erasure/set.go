package erasure

import (
	"slices"
	"strings"
	"sync"
	"time"

	"spoor/engine/query/parser"
	"spoor/engine/query/scan"
	"spoor/index"
	"spoor/segment"
)

// Set is everything that is deleted at one moment. It is immutable. A nil Set deletes nothing.
type Set struct {
	// Index is the log index of the last deletion.
	Index uint64
	// Gone are the persons, as written, whose rows are deleted, or nil.
	Gone *index.Persons
	// Moved are those of them whose rows were stored again, with the same eventIds.
	Moved *index.Persons
	// Cutoffs is nil if nothing expires.
	Cutoffs *Cutoffs
	past    []PastCutoffs

	rows   []*rule // of kind events
	shown  bool    // whether conditions see what queries see; for a set that only counts
	fields []*rule // of kinds field and anonymise, with paths
	owners []owner
	owner  *ownerIndex

	// The fields of kind anonymise, and the log index of each.
	blanks   []segment.PersonFields
	blanksAt []uint64
}

// owner is a request that deleted persons, as they were written.
type owner struct {
	id       string
	index    uint64
	unlinked bool
	ordinals []uint32 // nil if they are too many to be recorded
}

// ownerIndex finds the request that deleted a person. It is built on first use, so that a deletion
// does not get slower with the number of earlier ones.
type ownerIndex struct {
	once sync.Once
	of   map[uint32]*owner
}

// ownerOf returns nil if the person was not recorded.
func (s *Set) ownerOf(person uint32) *owner {
	s.owner.once.Do(func() {
		s.owner.of = map[uint32]*owner{}
		for i := range s.owners {
			for _, person := range s.owners[i].ordinals {
				s.owner.of[person] = &s.owners[i]
			}
		}
	})
	return s.owner.of[person]
}

// movedAt returns at which log index the rows of persons in Moved were stored again. The file still
// contains the old rows.
func (s *Set) movedAt(f File) func(person uint32) uint64 {
	// Without recorded ordinals, it was one of the requests after the file that lack them. The first is the
	// safe choice: no eventId may be in two rows.
	unrecorded := uint64(0)
	for i := range s.owners {
		if o := &s.owners[i]; o.unlinked && o.ordinals == nil && o.index > f.Last {
			unrecorded = o.index
			break
		}
	}
	return func(person uint32) uint64 {
		if o := s.ownerOf(person); o != nil {
			return o.index
		}
		return unrecorded
	}
}

// rule is a deletion that does not concern whole persons. It applies to rows from before it in the
// log.
type rule struct {
	index    uint64
	id       string
	version  int      // of the condition
	events   []string // nil means all
	from, to int64
	where    *scan.Filter   // nil means all
	paths    []string       // of fields
	persons  *index.Persons // nil means all

	// A condition sees the fields that existed when it was created, whether or not files have
	// already lost them. before are earlier deletions of fields that the condition uses; cond is
	// the condition itself.
	before []*rule
	cond   parser.Expr
}

// NewSet returns the set of all recorded deletions, in log order. An unreadable record is an error:
// its data would reappear.
func NewSet(records []Record, gone *index.Persons, cutoffs *Cutoffs) (*Set, error) {
	s := &Set{Gone: gone, Cutoffs: cutoffs, owner: &ownerIndex{}}
	for i := range records {
		if err := s.add(&records[i]); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// NewPreview returns a set with a single request, to count what it would delete.
func NewPreview(r *Record, gone *index.Persons) (*Set, error) {
	s := &Set{Gone: gone, owner: &ownerIndex{}, shown: true}
	return s, s.add(r)
}

// With returns the set with another deletion. gone are all persons whose rows are then deleted.
func (s *Set) With(r *Record, gone *index.Persons) (*Set, error) {
	next := &Set{}
	if s != nil {
		*next = *s
		next.rows = slices.Clip(s.rows)
		next.fields = slices.Clip(s.fields)
		next.owners = slices.Clip(s.owners)
		next.blanks = slices.Clip(s.blanks)
		next.blanksAt = slices.Clip(s.blanksAt)
	}
	next.Gone, next.owner = gone, &ownerIndex{}
	return next, next.add(r)
}

// Until returns the set with other cutoffs.
func (s *Set) Until(c *Cutoffs) *Set {
	next := &Set{owner: &ownerIndex{}}
	if s != nil {
		*next = *s
	}
	next.Cutoffs = c
	return next
}

// WithPast returns the set with other past cutoffs.
func (s *Set) WithPast(past []PastCutoffs) *Set {
	next := &Set{owner: &ownerIndex{}}
	if s != nil {
		*next = *s
	}
	next.past = past
	for _, p := range past {
		next.Index = max(next.Index, p.Index)
	}
	return next
}

func (s *Set) add(r *Record) error {
	s.Index = max(s.Index, r.Index)
	p, err := r.compile()
	if err != nil {
		return err
	}
	switch r.Kind {
	case Person, History, Unlink:
		s.owners = append(s.owners, owner{
			id: r.ID, index: r.Index, unlinked: r.Kind == Unlink && r.Known, ordinals: r.Ordinals,
		})
	case Events:
		r := &rule{
			index: r.Index, id: r.ID, version: r.Version, events: r.Events, from: p.from, to: p.to,
			cond: p.where,
		}
		if r.where, err = r.compile(s.shown, nil, func(path string) []*rule {
			for _, f := range s.fields {
				if (f.covers(path) || f.isWithin(path)) && !slices.Contains(r.before, f) {
					r.before = append(r.before, f)
				}
			}
			return nil
		}); err != nil {
			return err
		}
		s.rows = append(s.rows, r)
	case Field:
		s.fields = append(s.fields, &rule{index: r.Index, id: r.ID, events: r.Events, paths: p.paths})
	case Anonymise:
		if len(p.paths) > 0 {
			persons := index.NewPersons(slices.Sorted(slices.Values(r.Ordinals)))
			s.fields = append(s.fields, &rule{index: r.Index, id: r.ID, paths: p.paths, persons: persons})
			s.blanks = append(s.blanks, segment.PersonFields{Paths: p.paths, Persons: persons})
			s.blanksAt = append(s.blanksAt, r.Index)
		}
	}
	return nil
}

// Last returns the log index of the last deletion, or 0.
func (s *Set) Last() uint64 {
	if s == nil {
		return 0
	}
	return s.Index
}

// Expired reports whether new events of a name on a day are beyond the retention time.
func (s *Set) Expired(name string, day int32) bool {
	return s != nil && s.Cutoffs != nil && day < s.Cutoffs.Of(name)
}

// HasExpired reports whether stored events of a name on a day are beyond the retention time, or were
// before it got longer. last is the log index of the newest row of their file.
func (s *Set) HasExpired(name string, day int32, last uint64) bool {
	if s.Expired(name, day) {
		return true
	}
	if s == nil {
		return false
	}
	for i := range s.past {
		if last <= s.past[i].Index && day < s.past[i].Cutoffs.Of(name) {
			return true
		}
	}
	return false
}

// LastCutoff returns a day from which on nothing has expired, not even before the retention got longer.
func (s *Set) LastCutoff() int32 {
	last := int32(NoCutoff)
	if s == nil {
		return last
	}
	if s.Cutoffs != nil {
		last = s.Cutoffs.Last()
	}
	for i := range s.past {
		last = max(last, s.past[i].Cutoffs.Last())
	}
	return last
}

// Forgets reports whether the id of an event of a day, received on another day, is forgotten.
func (s *Set) Forgets(day, received int32) bool {
	return s != nil && s.Cutoffs != nil && s.Cutoffs.Forgets(day, received)
}

// File is the history of a segment file.
type File struct {
	// Last is the log index of its newest rows, Done that of the last deletion applied to its
	// bytes.
	Last, Done uint64
}

// Mask is what a query leaves out of a section.
type Mask struct {
	// All means the whole section.
	All bool
	// Where matches the remaining rows; nil matches all.
	Where *scan.Filter
}

// GoneAsAWhole reports whether a section is completely deleted, as far as its footer tells.
func (s *Set) GoneAsAWhole(sec *segment.Section, f File) bool {
	return sec.Erased() || s.HasExpired(sec.Event(), sec.Day(), f.Last) ||
		s != nil && f.Done < s.Index && slices.ContainsFunc(s.rows,
			func(r *rule) bool { return r.meets(sec, f) && r.takesAll(sec) })
}

// Mask returns what to leave out of a section of a file.
func (s *Set) Mask(sec *segment.Section, f File) (Mask, error) {
	switch {
	case s.GoneAsAWhole(sec, f):
		return Mask{All: true}, nil
	case s == nil || f.Done >= s.Index:
		return Mask{}, nil
	}
	m := Mask{}
	touched, err := holds(sec, s.Gone)
	if err != nil {
		return Mask{}, err
	}
	if touched {
		m.Where = scan.OfPerson(func(p uint32) bool { return !s.Gone.Has(p) })
	}
	for _, r := range s.rows {
		if !r.meets(sec, f) {
			continue
		}
		where, err := r.filter(sec, f)
		if err != nil {
			return Mask{}, err
		}
		m.Where = scan.And(m.Where, scan.Not(where))
	}
	return m, nil
}

// HasMoved reports whether a section has rows of persons in Moved.
func (s *Set) HasMoved(sec *segment.Section) (bool, error) {
	if s == nil || sec.Erased() {
		return false, nil
	}
	return holds(sec, s.Moved)
}

// holds reports whether a section has rows of any of the persons, as they were written.
func holds(sec *segment.Section, persons *index.Persons) (bool, error) {
	if persons == nil {
		return false, nil
	}
	p, err := sec.Persons()
	if err != nil {
		return false, err
	}
	return p.Intersects(persons), nil
}

// meets reports whether a rule can apply to rows that are still in a section.
func (r *rule) meets(sec *segment.Section, f File) bool {
	return f.Last <= r.index && f.Done < r.index && (r.events == nil || slices.Contains(r.events, sec.Event())) &&
		(r.paths != nil || sec.MaxTime() >= r.from && sec.MinTime() < r.to)
}

// covers reports whether a rule deletes the field of a path.
func (r *rule) covers(path string) bool {
	return slices.ContainsFunc(r.paths, func(p string) bool { return path == p || strings.HasPrefix(path, p+".") })
}

// isWithin reports whether a rule deletes a member of the object at path.
func (r *rule) isWithin(path string) bool {
	return slices.ContainsFunc(r.paths, func(p string) bool { return strings.HasPrefix(p, path+".") })
}

// compile returns a filter for the condition of a rule. lost returns deletions of a field that the
// rows may still contain, although it was already deleted when the rule was created. members returns
// the paths of the members of an object, which exists if one of them does; nil: none of them was deleted.
func (r *rule) compile(shown bool, members func(path string) []string, lost func(path string) []*rule,
) (*scan.Filter, error) {
	where := func(path string, t scan.Test) *scan.Filter {
		field := scan.Field{Kind: scan.FieldColumn, Path: path, Hidden: !shown}
		out := scan.Where(field, t)
		for _, l := range lost(path) {
			if l.persons == nil {
				return scan.Where(field, scan.Test{})
			}
			out = scan.And(out, scan.Not(scan.OfPerson(l.persons.Has)))
		}
		return out
	}
	c := scan.Compiler{Location: time.UTC, Old: r.version < WhereVersion}
	c.Where = func(f *parser.Field, t scan.Test) *scan.Filter {
		field := scan.FieldOf(f)
		if field.Kind != scan.FieldColumn {
			return scan.Where(field, t)
		}
		if !t.Object || members == nil {
			return where(field.Path, t)
		}
		t.Object = false
		exists := where(field.Path, t)
		for _, path := range members(field.Path) {
			exists = scan.Or(exists, where(path, t))
		}
		return exists
	}
	return c.Filter(r.cond)
}

// filter matches the rows that a rule deletes in a section.
func (r *rule) filter(sec *segment.Section, f File) (where *scan.Filter, err error) {
	where = r.where
	if slices.ContainsFunc(r.before, func(b *rule) bool { return b.meets(sec, f) }) {
		columns, err := sec.AllStoredColumns()
		if err != nil {
			return nil, err
		}
		members := func(object string) (paths []string) {
			for _, c := range columns {
				if path := c.Path(); strings.HasPrefix(path, object+".") {
					paths = append(paths, path)
				}
			}
			slices.Sort(paths)
			return slices.Compact(paths)
		}
		if where, err = r.compile(false, members, func(path string) (lost []*rule) {
			for _, b := range r.before {
				if b.covers(path) && b.meets(sec, f) {
					lost = append(lost, b)
				}
			}
			return lost
		}); err != nil {
			return nil, err
		}
	}
	within := scan.Where(scan.Field{Kind: scan.FieldTime},
		scan.Test{Int: func(t int64) bool { return r.from <= t && t < r.to }})
	return scan.And(within, where), nil
}

// takesAll reports whether a rule deletes all rows of a section.
func (r *rule) takesAll(sec *segment.Section) bool {
	return r.cond == nil && r.from <= sec.MinTime() && sec.MaxTime() < r.to
}

// Blank hides the fields of anonymized persons that a file still has.
func (s *Set) Blank(r *segment.Reader, f File) {
	first, _ := slices.BinarySearch(s.blanksAt, max(f.Last, f.Done+1)) // as in rule.meets
	if n := len(s.blanks); first < n {
		r.Blank(s.blanksAt[n-1], s.blanks[first:])
	}
}

// Hide hides fields that are deleted in the whole section. Deletions before the log index since are
// already hidden.
func (s *Set) Hide(sec *segment.Section, f File, since uint64) {
	if s == nil {
		return
	}
	for i := len(s.fields) - 1; i >= 0 && s.fields[i].index >= since; i-- {
		r := s.fields[i]
		if r.persons == nil && r.meets(sec, f) {
			for _, path := range r.paths {
				sec.Hide(path)
			}
		}
	}
}

// Lost reports whether the field of a path is deleted in a whole file, even if its bytes still
// contain it.
func (s *Set) Lost(path string, f File) bool {
	return s != nil && slices.ContainsFunc(s.fields, func(r *rule) bool {
		return r.persons == nil && r.events == nil && f.Last <= r.index && f.Done < r.index && r.covers(path)
	})
}

// Due reports whether a file contains deleted data and must be rewritten.
func (s *Set) Due(r *segment.Reader, f File) (bool, error) {
	if s == nil {
		return false, nil
	}
	sections := r.Sections()
	for i := range sections {
		sec := &sections[i]
		if s.HasExpired(strings.TrimPrefix(sec.Event(), segment.ErasedPrefix), sec.Day(), f.Last) {
			return true, nil
		}
		if sec.Erased() || f.Done >= s.Index {
			continue
		}
		if touched, err := holds(sec, s.Gone); err != nil || touched {
			return touched, err
		}
		for _, r := range slices.Concat(s.rows, s.fields) {
			if !r.meets(sec, f) {
				continue
			}
			if r.persons == nil {
				return true, nil
			}
			if touched, err := holds(sec, r.persons); err != nil || touched {
				return touched, err
			}
		}
	}
	return false, nil
}
