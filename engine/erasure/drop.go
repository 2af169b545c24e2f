package erasure

import (
	"slices"
	"strings"

	"spoor/engine/query/scan"
	"spoor/index"
	"spoor/segment"
)

// Drop is what to remove when a section is rewritten.
type Drop struct {
	// Forgotten means that nothing of the section remains, not even eventIds.
	Forgotten bool
	// Rows are the deleted rows, or nil.
	Rows scan.Bits
	// Moved are those of them of which not even the eventId remains, because it is in another row.
	Moved scan.Bits
	// Counts is the number of deleted rows by request.
	Counts map[string]int64

	fields []*rule
}

// Drop returns what to remove when a section is rewritten.
func (s *Set) Drop(sec *segment.Section, f File, w *scan.Worker) (*Drop, error) {
	d := &Drop{}
	if s == nil {
		return d, nil
	}
	name := strings.TrimPrefix(sec.Event(), segment.ErasedPrefix)
	if d.Forgotten = s.HasExpired(name, sec.Day(), f.Last); d.Forgotten {
		return d, nil
	}
	if sec.Erased() {
		var err error
		d.Forgotten, err = s.forgetsAll(sec)
		return d, err
	}
	if f.Done >= s.Index {
		return d, nil
	}
	d.Counts = map[string]int64{}
	touched, err := holds(sec, s.Gone)
	if err != nil {
		return nil, err
	}
	if touched {
		rows, err := w.Rows(scan.OfPerson(s.Gone.Has), sec)
		if err != nil {
			return nil, err
		}
		if err := s.countPersons(sec, rows, d.Counts, w); err != nil {
			return nil, err
		}
		d.take(rows)
		if touched, err = holds(sec, s.Moved); err != nil {
			return nil, err
		}
		if touched {
			if rows, err = w.Rows(scan.OfPerson(s.Moved.Has), sec); err != nil {
				return nil, err
			}
			d.Moved = slices.Clone(rows)
		}
	}
	for _, r := range s.rows {
		if !r.meets(sec, f) {
			continue
		}
		where, err := r.filter(sec, f)
		if err != nil {
			return nil, err
		}
		rows, err := w.Rows(where, sec)
		if err != nil {
			return nil, err
		}
		if d.Moved != nil {
			if err := d.keepIDs(sec, rows, r, s.movedAt(f), w); err != nil {
				return nil, err
			}
		}
		if n := d.take(rows); n > 0 {
			d.Counts[r.id] += n
		}
	}
	for _, r := range s.fields {
		if r.meets(sec, f) {
			d.fields = append(d.fields, r)
		}
	}
	return d, nil
}

// keepIDs removes from d.Moved the rows that a rule deleted before their person was unlinked. They were not
// stored again, so their eventIds are only here.
func (d *Drop) keepIDs(sec *segment.Section, deleted scan.Bits, by *rule, movedAt func(person uint32) uint64,
	w *scan.Worker,
) error {
	return w.EachPerson(sec, func(row int, person uint32) {
		if deleted.Has(row) && d.Moved.Has(row) && by.index < movedAt(person) {
			d.Moved.Clear(row)
		}
	})
}

// forgetsAll reports whether all ids of a section of deleted events are forgotten, so that nothing
// of it is needed.
func (s *Set) forgetsAll(sec *segment.Section) (bool, error) {
	if !s.Forgets(sec.Day(), sec.Day()) {
		return false, nil
	}
	received := make([]int64, sec.Rows())
	if err := sec.Received(received, 0, len(received), &segment.Scratch{}); err != nil {
		return false, err
	}
	return s.Forgets(sec.Day(), segment.Day(slices.Max(received))), nil
}

// Takes returns the rows of a section that the set deletes or removes fields from, independent of
// the file; nil if there are none.
func (s *Set) Takes(sec *segment.Section, w *scan.Worker) (scan.Bits, error) {
	if sec.Erased() {
		return nil, nil
	}
	d, err := s.Drop(sec, File{}, w)
	if err != nil {
		return nil, err
	}
	for _, r := range s.fields {
		if r.persons != nil || !r.meets(sec, File{}) {
			continue
		}
		columns, err := sec.AllColumns()
		if err != nil {
			return nil, err
		}
		var has []*scan.Filter
		for _, c := range columns {
			if r.covers(c.Path()) {
				has = append(has, scan.Where(scan.Field{Kind: scan.FieldColumn, Path: c.Path()}, anyValue))
			}
		}
		if len(has) == 0 {
			continue
		}
		rows, err := w.Rows(scan.Or(has...), sec)
		if err != nil {
			return nil, err
		}
		d.take(rows)
	}
	return d.Rows, nil
}

// anyValue matches every value, including null.
var anyValue = scan.Test{
	String: func([]byte) bool { return true }, Number: func(float64) bool { return true },
	Int:  func(int64) bool { return true },
	Bool: func(bool) bool { return true }, JSON: func([]byte) bool { return true }, Null: true,
}

// Has reports whether a row is deleted.
func (d *Drop) Has(row int) bool { return d.Rows != nil && d.Rows.Has(row) }

// IsMoved reports whether nothing of a row remains.
func (d *Drop) IsMoved(row int) bool { return d.Moved != nil && d.Moved.Has(row) }

// take adds rows and returns how many are new.
func (d *Drop) take(rows scan.Bits) (fresh int64) {
	n := rows.Count()
	if d.Rows == nil {
		if n > 0 {
			d.Rows = slices.Clone(rows)
		}
		return int64(n)
	}
	before := d.Rows.Count()
	for i := range d.Rows {
		d.Rows[i] |= rows[i]
	}
	return int64(d.Rows.Count() - before)
}

// countPersons attributes rows to the requests that deleted their persons.
func (s *Set) countPersons(sec *segment.Section, rows scan.Bits, counts map[string]int64, w *scan.Worker) error {
	return w.EachPerson(sec, func(row int, person uint32) {
		if rows.Has(row) {
			if o := s.ownerOf(person); o != nil {
				counts[o.id]++
			}
		}
	})
}

// Column reports whether the column of a path is removed completely. The section may hide more
// columns because of newer deletions, whose conditions still need them.
func (d *Drop) Column(path string) bool {
	return slices.ContainsFunc(d.fields, func(r *rule) bool { return r.persons == nil && r.covers(path) })
}

// Wiped returns the persons whose values at a path are removed, or nil.
func (d *Drop) Wiped(path string) []*index.Persons {
	var out []*index.Persons
	for _, r := range d.fields {
		if r.persons != nil && r.covers(path) {
			out = append(out, r.persons)
		}
	}
	return out
}

// Wiped is Drop.Wiped for a section that is not being rewritten.
func (s *Set) Wiped(sec *segment.Section, f File, path string) (out []*index.Persons) {
	if s == nil {
		return nil
	}
	for _, r := range s.fields {
		if r.persons != nil && r.meets(sec, f) && r.covers(path) {
			out = append(out, r.persons)
		}
	}
	return out
}
