package measure

import (
	"slices"

	"spoor/engine/query/aggregate"
	"spoor/engine/query/kernel"
	"spoor/engine/query/scan"
	"spoor/engine/query/source"
	"spoor/segment"
)

// memberReader lets a measure count the members of an array instead of whole events. An event counts once in each
// group that it has a member in.
type memberReader struct {
	*scan.Members
	ofMembers bool // the value is one of each member, not of the event
	keys      []uint64
	at        []uint32 // the cell of each member
	counted   []uint32 // cells, each once for a row
	rows      []uint32 // of counted
	lastRow   []uint64 // by cell: the last row in it, counted from 1 over all blocks
	before    uint64   // number of rows in the blocks before
	more      int      // members than events

	// Spare memory for the values of rows.
	groups  []uint32
	numbers []float64
}

func newMemberReader(x *source.Source, r *Reader) *memberReader {
	fields := slices.Clone(r.By)
	if r.value != nil {
		fields = append(fields, *r.value)
	}
	members := scan.NewMembers(fields, func(array string) *scan.Filter {
		return x.KeptMembers(array, r.Measurement.Selection)
	})
	if members == nil {
		return nil
	}
	return &memberReader{Members: members, ofMembers: r.value != nil && r.value.ArrayPath() != ""}
}

// moreMembers returns how many more rows than events were added.
func (r *Reader) moreMembers() int {
	if r.members == nil {
		return 0
	}
	return r.members.more
}

// addMembers adds the members in the selected rows of a block.
func (r *Reader) addMembers(s *RowRange, from, to int) error {
	m := r.members
	if err := m.Read(r.w, s.S, r.selected(), from, to); err != nil {
		return err
	}
	if err := r.findMemberCells(s, from, to); err != nil {
		return err
	}
	m.countEvents(to - from)
	if !m.ofMembers {
		r.findMemberPersons(s, m.rows)
		return r.addCounted(s, from, to)
	}
	r.findMemberPersons(s, m.Row)
	r.rows.Counted = m.counted
	if r.input == aggregate.Values {
		r.rows.Values = resize(r.rows.Values, len(m.Row))
		if err := m.Groups(r.w, s.S, r.dictionary(), *r.value, r.rows.Values, from, to); err != nil {
			return err
		}
	} else {
		r.rows.Numbers = resize(r.rows.Numbers, len(m.Row))
		if err := m.Numbers(r.w, s.S, *r.value, r.rows.Numbers, from, to); err != nil {
			return err
		}
	}
	if r.needsOrder {
		r.all = false
		r.findOrder(s, from, m.Row)
	}
	m.more += len(m.at) - len(m.counted)
	r.Add(m.at, &r.rows)
	return nil
}

// findMemberCells finds the cell of each member.
func (r *Reader) findMemberCells(s *RowRange, from, to int) error {
	m := r.members
	m.at = resize(m.at, len(m.Row))
	if len(r.By) == 0 {
		r.Groups.Empty()
		clear(m.at)
	} else if err := r.Groups.Members(r.w, s.S, r.By, m.Members, m.at, from, to); err != nil {
		return err
	}
	r.GrowGroups(r.Groups.Len())
	if r.Only != nil || r.Except != nil {
		r.keepListedMembers()
	}
	if s.period < 0 {
		m.keys = pick(m.keys, r.keys, m.Row)
		r.Periods.Add(m.at, m.keys, s.S.Day())
		return nil
	}
	for i := range m.at {
		m.at[i] = m.at[i]*uint32(r.PeriodCount) + uint32(s.period)
	}
	return nil
}

// keepListedMembers leaves out members whose group does not count.
func (r *Reader) keepListedMembers() {
	r.listNewGroups()
	m := r.members
	other := slices.Index(r.listed, true)
	m.Keep(func(i int) bool { return r.listed[m.at[i]] })
	m.at = slices.DeleteFunc(m.at, func(group uint32) bool { return !r.listed[group] })
	if r.Except != nil {
		for i := range m.at {
			m.at[i] = uint32(other)
		}
	}
}

// countEvents lists each cell once for a row of a block of n rows.
func (m *memberReader) countEvents(n int) {
	m.counted = m.counted[:0]
	m.rows = m.rows[:0]
	for i, cell := range m.at {
		if int(cell) >= len(m.lastRow) {
			m.lastRow = kernel.Lengthen(m.lastRow, int(cell)+1)
		}
		row := m.before + uint64(m.Row[i]) + 1
		if m.lastRow[cell] != row {
			m.lastRow[cell] = row
			m.counted = append(m.counted, cell)
			m.rows = append(m.rows, m.Row[i])
		}
	}
	m.before += uint64(n)
}

// addCounted adds each event once to the cells of its members.
func (r *Reader) addCounted(s *RowRange, from, to int) error {
	m := r.members
	if r.value != nil {
		r.all = true // a row can count several times, so its value is copied afterwards
		if err := r.readValues(s, from, to); err != nil {
			return err
		}
		r.all = false
		if r.input == aggregate.Values {
			r.rows.Values, m.groups = pick(m.groups, r.rows.Values, m.rows), r.rows.Values
		} else {
			r.rows.Numbers, m.numbers = pick(m.numbers, r.rows.Numbers, m.rows), r.rows.Numbers
		}
		if r.needsOrder {
			r.findOrder(s, from, m.rows)
		}
	}
	r.Add(m.counted, &r.rows)
	return nil
}

// findMemberPersons finds the person of each of some rows, if the measure needs them.
func (r *Reader) findMemberPersons(s *RowRange, rows []uint32) {
	if !r.needsPersons {
		return
	}
	r.rows.Persons = resize(r.rows.Persons, len(rows))
	for i, row := range rows {
		person := segment.KeyPerson(r.keys[row])
		if s.Remap || s.Merged != nil {
			person = r.w.Person(person)
		}
		r.rows.Persons[i] = person
	}
}
