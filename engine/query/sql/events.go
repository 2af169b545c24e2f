package sql

import (
	"bytes"
	"encoding/binary"
	"math"
	"slices"
	"strings"

	sqlite3 "github.com/ncruces/go-sqlite3"

	"spoor/engine/event"
	"spoor/engine/query/scan"
	"spoor/segment"
	"spoor/segment/batch"
)

// field is a column of a table in SQL.
type field struct {
	name   string
	typ    string // declared type, with its collation
	kind   fieldKind
	path   string // of fieldPath and fieldTrait
	object bool   // the path has members
	about  string // for the reference of tables
}

type fieldKind uint8

const (
	fieldEvent fieldKind = iota
	fieldTimestamp
	fieldReceived
	fieldPerson
	fieldUserID
	fieldAnonymousID
	fieldEventID
	fieldSource
	fieldPath  // of properties or context
	fieldTrait // of the person
	// fieldPeriod is the date on which the event's day, week, month, quarter or year begins. path is the unit.
	fieldPeriod
)

const (
	textType = "TEXT"
	timeType = "TEXT COLLATE " + timeCollation
)

// eventFields are the columns that `select *` returns. Single properties follow as hidden columns.
var eventFields = []field{
	{name: "event", typ: textType, kind: fieldEvent, about: "name of the event"},
	{name: "timestamp", typ: timeType, kind: fieldTimestamp, about: "when it happened, in UTC"},
	{name: "person", typ: textType, kind: fieldPerson, about: "who did it: the userId, else the first anonymousId"},
	{name: "user_id", typ: textType, kind: fieldUserID, about: "userId that was sent"},
	{name: "anonymous_id", typ: textType, kind: fieldAnonymousID, about: "anonymousId that was sent"},
	{name: "properties", kind: fieldPath, path: "properties", object: true, about: "all properties as JSON"},
	{name: "context", kind: fieldPath, path: "context", object: true, about: "all of the context as JSON"},
	{name: "source", typ: textType, kind: fieldSource, about: "API key or product that sent it"},
	{name: "event_id", typ: textType, kind: fieldEventID, about: "unique id"},
	{name: "received_at", typ: timeType, kind: fieldReceived, about: "when the server received it, in UTC"},
}

// order is the order in which a table returns its rows.
type order uint8

const (
	anyOrder order = iota
	timeOrder
	eventOrder
	dayOrder    // also of longer periods; by event name within a day
	personOrder // rows of a person follow each other, by time
)

// plan is how SQLite decided to read a table.
type plan struct {
	conditions []condition
	order      order
	newest     bool  // times or event names descend
	persons    names // of personOrder
	key        int   // field that must equal the last argument, or -1
}

// names is the order in which persons follow each other.
type names int8

const (
	anyNames   names = 0
	ascending  names = 1
	descending names = -1
)

// eventsTable is the table of events.
type eventsTable struct {
	data    *snapshot
	fields  []field
	plans   []plan
	persons *byPerson
	lookups int
	scans   int
	hashes  map[int]*hashIndex
}

// maxScans is how often a table is read to find the rows with a value. After that, it is probably a join, for which an
// index pays off.
const maxScans = 2

// BestIndex implements sqlite3.VTab. It takes over conditions on time, event and person, one other equality for joins,
// and simple orders.
func (t *eventsTable) BestIndex(info *sqlite3.IndexInfo) error {
	p := plan{key: -1}
	known := everything()
	share := 1.0
	argument := 0
	take := func(constraint int, exact bool) {
		argument++
		info.ConstraintUsage[constraint] = sqlite3.IndexConstraintUsage{ArgvIndex: argument, Omit: exact}
	}
	key := -1
	for i, c := range info.Constraint {
		if !c.Usable || c.Column < 0 {
			continue
		}
		f := &t.fields[c.Column]
		isEqual := c.Op == sqlite3.INDEX_CONSTRAINT_EQ
		switch {
		case f.kind == fieldTimestamp && isTimeRange(c.Op) && collates(info, i, timeCollation):
			take(i, true)
			p.conditions = append(p.conditions, condition{field: c.Column, op: c.Op})
			value, err := info.RHSValue(i)
			if err != nil || known.restrict(c.Op, f.name, value) != nil {
				share /= 4
			}
		case f.kind == fieldPeriod && f.path == "day" && isTimeRange(c.Op) && collates(info, i, timeCollation):
			take(i, false)
			p.conditions = append(p.conditions, condition{field: c.Column, op: c.Op})
			value, err := info.RHSValue(i)
			if err != nil || value.Type() != sqlite3.TEXT {
				share /= 4
			} else {
				known.restrictDay(c.Op, value.Text())
			}
		case f.kind == fieldEvent && isEqual && collates(info, i, binaryCollation):
			isList := info.In(i, -1)
			if isList {
				info.In(i, 1)
			}
			take(i, true)
			p.conditions = append(p.conditions, condition{field: c.Column, op: c.Op, in: isList})
			value, err := info.RHSValue(i)
			if isList || err != nil || known.restrictEvents(value, false) != nil {
				share /= 4
			}
		case isEqual && f.kind != fieldReceived && !f.object && collates(info, i, binaryCollation):
			if key < 0 || t.selectivity(f) > t.selectivity(&t.fields[info.Constraint[key].Column]) {
				key = i
			}
		}
	}
	rows := 0.0
	for _, sec := range t.data.sections {
		if known.mayHave(sec) {
			rows += float64(sec.Rows())
		}
	}
	rows = max(rows*share, 1)
	if key >= 0 {
		p.key = info.Constraint[key].Column
		take(key, false)
		rows = max(rows/t.selectivity(&t.fields[p.key]), 1)
	}
	info.OrderByConsumed = t.orderBy(info, &p)
	info.EstimatedRows = int64(rows)
	info.EstimatedCost = rows + 10
	info.IdxNum = len(t.plans)
	t.plans = append(t.plans, p)
	return nil
}

// selectivity is about how many values a field has.
func (t *eventsTable) selectivity(f *field) float64 {
	switch f.kind {
	case fieldEventID:
		return float64(t.data.rows)
	case fieldPerson, fieldUserID, fieldAnonymousID:
		return float64(t.data.view.Identity.Persons() + 1)
	}
	return 100
}

// maxSorted is up to how many events are sorted by person. SQLite sorts more of them, as long as it has memory.
const maxSorted = 30_000_000

// orderBy sets the order for ORDER BY, GROUP BY and window functions. It returns false if the table cannot produce it;
// SQLite then sorts, which takes longer.
func (t *eventsTable) orderBy(info *sqlite3.IndexInfo, p *plan) bool {
	by := info.OrderBy
	if len(by) == 0 || len(by) > 2 || slices.ContainsFunc(by, func(o sqlite3.IndexOrderBy) bool { return o.Column < 0 }) {
		return false
	}
	first := t.fields[by[0].Column].kind
	if first == fieldTimestamp && len(by) == 1 && (p.key < 0 || t.fields[p.key].kind == fieldPerson) {
		p.order = timeOrder
		p.newest = by[0].Desc
		return true
	}
	if p.key >= 0 || t.data.rows > maxSorted {
		return false
	}
	if first == fieldEvent && len(by) == 1 {
		p.order = eventOrder
		p.newest = by[0].Desc
		return true
	}
	if first == fieldPeriod {
		unit := t.fields[by[0].Column].path
		isByEvent := len(by) == 2 && unit == "day" && t.fields[by[1].Column].kind == fieldEvent && !by[1].Desc && !by[0].Desc
		if len(by) == 1 || isByEvent {
			p.order = dayOrder
			p.newest = by[0].Desc
			return true
		}
		return false
	}
	isByTime := len(by) == 2 && t.fields[by[1].Column].kind == fieldTimestamp
	if first != fieldPerson || len(by) == 2 && !isByTime {
		return false
	}
	p.order = personOrder
	p.newest = isByTime && by[1].Desc
	p.persons = ascending
	if by[0].Desc {
		p.persons = descending
	}
	const grouping, distinct = 1, 2 // rows with equal values must follow each other, in any order
	if len(by) == 1 && (info.Distinct() == grouping || info.Distinct() == distinct) {
		p.persons = anyNames
	}
	return true
}

// Open implements sqlite3.VTab.
func (t *eventsTable) Open() (sqlite3.VTabCursor, error) {
	return &cursor{&eventsCursor{table: t}, t.data}, nil
}

// eventsCursor reads the events of one scan: section by section, or rows that an index found.
type eventsCursor struct {
	table *eventsTable
	sel   selection
	ended bool

	section *section // of the current row
	row     int

	// Without an index.
	sections []*section // that follow
	kept     scan.Bits  // rows of the block that are not deleted; nil for all
	clip     bool       // not all rows of the section have a selected time

	// With an index.
	refs   []ref
	newest bool
	refill func() (refs []ref, err error) // the next rows; none at the end
}

// Filter implements sqlite3.VTabCursor: it starts a scan.
func (c *eventsCursor) Filter(number int, _ string, args ...sqlite3.Value) error {
	t := c.table
	p := &t.plans[number]
	*c = eventsCursor{table: t, sel: everything(), newest: p.newest}
	for i, condition := range p.conditions {
		var err error
		switch f := &t.fields[condition.field]; f.kind {
		case fieldEvent:
			err = c.sel.restrictEvents(args[i], condition.in)
		case fieldPeriod:
			c.sel.restrictDay(condition.op, args[i].Text())
		default:
			err = c.sel.restrict(condition.op, f.name, args[i])
		}
		if err != nil {
			return err
		}
	}
	if c.sel.from >= c.sel.to {
		c.ended = true
		return nil
	}
	useKey := p.key >= 0
	if useKey && t.fields[p.key].kind != fieldPerson && t.scans < maxScans {
		t.scans++ // SQLite leaves out the other rows itself
		useKey = false
	}
	switch {
	case useKey:
		refs, err := t.lookup(&c.sel, p.key, args[len(p.conditions)])
		if err != nil {
			return err
		}
		c.refs = refs
		c.refill = func() ([]ref, error) { return nil, nil }
	case p.order == timeOrder:
		c.refill = t.data.days(&c.sel, p.newest)
	case p.order == personOrder:
		index, err := t.index(&c.sel)
		if err != nil {
			return err
		}
		c.refill = t.data.persons(index, p.persons)
	default:
		for _, sec := range t.data.sections {
			if c.sel.mayHave(sec) {
				c.sections = append(c.sections, sec)
			}
		}
		if p.order == dayOrder && p.newest {
			slices.Reverse(c.sections)
		}
		if p.order == eventOrder {
			slices.SortStableFunc(c.sections, func(a, b *section) int {
				if p.newest {
					a, b = b, a
				}
				return strings.Compare(a.Event(), b.Event())
			})
		}
	}
	return c.Next()
}

// Next implements sqlite3.VTabCursor.
func (c *eventsCursor) Next() error {
	if c.refill != nil {
		return c.nextRef()
	}
	for {
		c.row++
		if c.section == nil || c.row >= c.section.Rows() {
			if c.section != nil {
				c.table.data.forget(c.section, c.section.Blocks()-1)
			}
			if len(c.sections) == 0 {
				c.ended = true
				return nil
			}
			c.section = c.sections[0]
			c.sections = c.sections[1:]
			c.row = 0
			c.clip = c.section.MinTime() < c.sel.from || c.section.MaxTime() >= c.sel.to
		}
		if c.row%segment.BlockRows == 0 {
			if err := c.startBlock(); err != nil {
				return err
			}
		}
		if c.kept != nil && !c.kept.Has(c.row%segment.BlockRows) {
			continue
		}
		if c.clip {
			key, err := c.table.data.key(c.section, c.row)
			if err != nil {
				return err
			}
			if !c.sel.hasTime(segment.KeyTime(key, c.section.Day())) {
				continue
			}
		}
		return nil
	}
}

func (c *eventsCursor) startBlock() error {
	data := c.table.data
	if err := data.ctx.Err(); err != nil {
		return err
	}
	number := c.row / segment.BlockRows
	if number > 0 {
		data.forget(c.section, number-1)
	}
	from, to := c.section.blockOf(number)
	data.rowsRead.Add(int64(to - from))
	kept, err := data.kept(c.section, number)
	c.kept = slices.Clone(kept)
	return err
}

// kept returns which rows of a block are not deleted, nil for all. The result is valid until the next call.
func (s *snapshot) kept(sec *section, number int) (scan.Bits, error) {
	if sec.where == nil {
		return nil, nil
	}
	from, to := sec.blockOf(number)
	return s.worker.Select(sec.where, sec.Section, from, to)
}

func (c *eventsCursor) nextRef() error {
	for {
		if len(c.refs) == 0 {
			refs, err := c.refill()
			if err != nil {
				return err
			}
			if len(refs) == 0 {
				c.ended = true
				return nil
			}
			c.refs = refs
		}
		at := 0
		if c.newest {
			at = len(c.refs) - 1
		}
		r := c.refs[at]
		if c.newest {
			c.refs = c.refs[:at]
		} else {
			c.refs = c.refs[1:]
		}
		c.section = c.table.data.sections[r.section]
		c.row = int(r.row)
		if c.sel.hasTime(r.time) && c.sel.hasEvent(c.section.Event()) {
			return nil
		}
	}
}

// EOF implements sqlite3.VTabCursor.
func (c *eventsCursor) EOF() bool { return c.ended }

// RowID implements sqlite3.VTabCursor.
func (c *eventsCursor) RowID() (int64, error) { return int64(c.section.number)<<32 | int64(c.row), nil }

// Column implements sqlite3.VTabCursor.
func (c *eventsCursor) Column(ctx sqlite3.Context, number int) error {
	value, err := c.table.value(c.section, c.row, number)
	if err != nil {
		return err
	}
	resultLeaf(ctx, &value)
	return nil
}

// persons returns the rows of one person after another.
func (s *snapshot) persons(index *byPerson, order names) func() ([]ref, error) {
	persons := []uint32{}
	for person := range uint32(len(index.ends)) {
		if len(index.of(person)) > 0 {
			persons = append(persons, person)
		}
	}
	if order != anyNames {
		slices.SortFunc(persons, func(a, b uint32) int { return int(order) * bytes.Compare(s.person(a), s.person(b)) })
	}
	return func() ([]ref, error) {
		if len(persons) == 0 {
			return nil, s.ctx.Err()
		}
		refs := index.of(persons[0])
		persons = persons[1:]
		return refs, nil
	}
}

// days returns the selected rows day by day, each sorted by time.
func (s *snapshot) days(sel *selection, newest bool) func() ([]ref, error) {
	remaining := []int{}
	for i, sec := range s.sections {
		if sel.mayHave(sec) {
			remaining = append(remaining, i)
		}
	}
	var current []int
	held := 0
	return func() ([]ref, error) {
		s.release(held)
		held = 0
		for _, i := range current {
			for number := range s.sections[i].Blocks() {
				s.forget(s.sections[i], number)
			}
		}
		for len(remaining) > 0 {
			day := s.sections[remaining[0]].Day()
			if newest {
				day = s.sections[remaining[len(remaining)-1]].Day()
			}
			isOfDay := func(i int) bool { return s.sections[i].Day() == day }
			current = current[:0]
			for _, i := range remaining {
				if isOfDay(i) {
					current = append(current, i)
				}
			}
			remaining = slices.DeleteFunc(remaining, isOfDay)
			refs, err := s.refsOf(current, sel)
			if err != nil {
				return nil, err
			}
			if len(refs) > 0 {
				held = len(refs) * refBytes
				return refs, s.hold(held)
			}
		}
		return nil, nil
	}
}

// refsOf returns the selected rows of sections by time.
func (s *snapshot) refsOf(sections []int, sel *selection) (refs []ref, err error) {
	for _, i := range sections {
		sec := s.sections[i]
		for number := range sec.Blocks() {
			if err := s.ctx.Err(); err != nil {
				return nil, err
			}
			kept, err := s.kept(sec, number)
			if err != nil {
				return nil, err
			}
			keys, err := s.keysOf(sec, number)
			if err != nil {
				return nil, err
			}
			from, to := sec.blockOf(number)
			s.rowsRead.Add(int64(to - from))
			for at, key := range keys {
				t := segment.KeyTime(key, sec.Day())
				if (kept == nil || kept.Has(at)) && sel.hasTime(t) {
					refs = append(refs, ref{t, uint32(i), uint32(from + at)})
				}
			}
		}
	}
	sortByTime(refs)
	return refs, nil
}

// index returns an index by person that has all selected rows. If the selection changes from row to row of a join, it
// has all rows of the table.
func (t *eventsTable) index(sel *selection) (*byPerson, error) {
	if t.persons != nil && t.persons.selection.holds(sel) {
		return t.persons, nil
	}
	wanted := *sel
	if t.persons != nil {
		wanted = everything()
	}
	index, err := t.data.indexPersons(wanted)
	t.persons = index
	return index, err
}

// lookup returns the rows in which a field has a value. They may be outside the selection.
func (t *eventsTable) lookup(sel *selection, number int, value sqlite3.Value) ([]ref, error) {
	if value.Type() == sqlite3.NULL {
		return nil, nil
	}
	f := &t.fields[number]
	if f.kind != fieldPerson {
		index, err := t.hash(sel, number)
		if err != nil {
			return nil, err
		}
		return index.find(keyOf(f, value)), nil
	}
	person, ok := t.data.view.Identity.Find(value.Text())
	if !ok {
		return nil, nil
	}
	const direct = 8 // lookups before an index pays off
	t.lookups++
	if t.lookups <= direct && t.persons == nil {
		return t.data.rowsOfPerson(sel, person)
	}
	index, err := t.index(sel)
	if err != nil {
		return nil, err
	}
	return index.of(person), nil
}

// rowsOfPerson finds the rows of one person without an index.
func (s *snapshot) rowsOfPerson(sel *selection, person uint32) (refs []ref, err error) {
	ordinals := s.view.Identity.Ordinals(person)
	for i, sec := range s.sections {
		if !sel.mayHave(sec) {
			continue
		}
		for _, ordinal := range ordinals {
			from, to, err := sec.RowsOf(uint64(ordinal), uint64(ordinal)+1, &s.scratch)
			if err != nil {
				return nil, err
			}
			s.rowsRead.Add(int64(to - from))
			for row := from; row < to; row++ {
				kept, err := s.isKept(sec, row)
				if err != nil {
					return nil, err
				}
				if !kept {
					continue
				}
				key, err := s.key(sec, row)
				if err != nil {
					return nil, err
				}
				refs = append(refs, ref{segment.KeyTime(key, sec.Day()), uint32(i), uint32(row)})
			}
		}
	}
	sortByTime(refs)
	return refs, nil
}

func (s *snapshot) isKept(sec *section, row int) (bool, error) {
	if sec.where == nil {
		return true, nil
	}
	bits, err := s.worker.Select(sec.where, sec.Section, row, row+1)
	return err == nil && bits.Has(0), err
}

// hashIndex finds rows by the value of a field, for joins.
type hashIndex struct {
	selection selection
	rows      map[string][]ref
}

func (x *hashIndex) find(key string) []ref { return x.rows[key] }

// hash returns the index of a field. It is built once, or twice if the selection changes.
func (t *eventsTable) hash(sel *selection, number int) (*hashIndex, error) {
	before := t.hashes[number]
	if before != nil && before.selection.holds(sel) {
		return before, nil
	}
	x := &hashIndex{selection: *sel, rows: map[string][]ref{}}
	if before != nil {
		x.selection = everything()
	}
	var failed error
	err := t.data.eachKey(&x.selection, func(section, row int, _ uint32, at int64) {
		if failed != nil {
			return
		}
		value, err := t.value(t.data.sections[section], row, number)
		if err != nil {
			failed = err
			return
		}
		if value.Kind == 0 || value.Kind == batch.KindNull {
			return
		}
		key := keyOfLeaf(&value)
		const entryBytes = 64 // of the map
		if failed = t.data.hold(refBytes + entryBytes + len(key)); failed == nil {
			x.rows[key] = append(x.rows[key], ref{at, uint32(section), uint32(row)})
		}
	})
	if failed != nil {
		return nil, failed
	}
	if err != nil {
		return nil, err
	}
	if t.hashes == nil {
		t.hashes = map[int]*hashIndex{}
	}
	t.hashes[number] = x
	return x, nil
}

// keyOf returns a text that is the same for values that SQLite finds equal.
func keyOf(f *field, value sqlite3.Value) string {
	if f.typ == "" && (value.Type() == sqlite3.INTEGER || value.Type() == sqlite3.FLOAT) {
		return numberKey(value.Float())
	}
	return "t" + value.Text()
}

func keyOfLeaf(l *event.Leaf) string {
	switch l.Kind {
	case batch.KindNumber:
		return numberKey(l.Num)
	case batch.KindInt:
		return numberKey(float64(l.Int))
	case batch.KindBool:
		if l.Bool {
			return numberKey(1)
		}
		return numberKey(0)
	case batch.KindNumString:
		if number, isNumber := floatOf(l.Text); isNumber {
			return numberKey(number)
		}
	}
	return "t" + string(l.Text)
}

func numberKey(v float64) string {
	return string(binary.BigEndian.AppendUint64([]byte{'n'}, math.Float64bits(v+0))) // +0 turns -0 into 0
}

// value returns the value of a field in a row. Its text is valid until the next call.
func (t *eventsTable) value(sec *section, row, number int) (event.Leaf, error) {
	s := t.data
	f := &t.fields[number]
	switch f.kind {
	case fieldEvent:
		return textLeaf(sec.name), nil
	case fieldPeriod:
		return textLeaf(s.periods.of(f.path, sec.Day())), nil
	case fieldTimestamp, fieldPerson, fieldTrait:
		key, err := s.key(sec, row)
		if err != nil {
			return event.Leaf{}, err
		}
		switch f.kind {
		case fieldTimestamp:
			s.buffer = s.times.append(s.buffer[:0], segment.KeyTime(key, sec.Day()))
			return textLeaf(s.buffer), nil
		case fieldPerson:
			return textLeaf(s.person(segment.KeyPerson(key))), nil
		}
		return s.trait(segment.KeyPerson(key), f), nil
	}
	b, err := s.block(sec, t.fields, number, row)
	if err != nil {
		return event.Leaf{}, err
	}
	at := row % segment.BlockRows
	switch f.kind {
	case fieldReceived:
		s.buffer = s.times.append(s.buffer[:0], b.ints[at])
		return textLeaf(s.buffer), nil
	case fieldEventID:
		s.buffer = b.ids.AppendText(s.buffer[:0], at)
		return textLeaf(s.buffer), nil
	case fieldUserID, fieldAnonymousID:
		key, err := s.key(sec, row)
		if err != nil || b.codes[at] == 0 {
			return event.Leaf{}, err
		}
		if f.kind == fieldUserID {
			return textLeaf(s.view.Identity.UserID(segment.KeyPerson(key), b.codes[at])), nil
		}
		return textLeaf(s.view.Identity.AnonymousID(segment.KeyPerson(key), b.codes[at])), nil
	}
	return s.member(b, f, at), nil
}

// member returns the value at a path, or an object with all members of it.
func (s *snapshot) member(b *block, f *field, at int) event.Leaf {
	s.leaves = s.leaves[:0]
	for i := range b.values {
		if leaf, ok := b.values[i].leaf(at); ok {
			s.leaves = append(s.leaves, leaf)
		}
	}
	if first, found := slices.BinarySearchFunc(b.shared, at, func(v sharedValue, row int) int { return v.row - row }); found {
		for i := first; i < len(b.shared) && b.shared[i].row == at; i++ {
			s.leaves = append(s.leaves, b.shared[i].leaf)
		}
		slices.SortStableFunc(s.leaves, func(x, y event.Leaf) int { return strings.Compare(x.Path, y.Path) })
	}
	for i := range s.leaves {
		leaf := &s.leaves[i]
		if !f.object || leaf.Path == f.path {
			return *leaf
		}
		leaf.Path = leaf.Path[len(f.path)+1:]
	}
	return s.object(s.leaves, len(f.path) > 0 && !strings.Contains(f.path, "."))
}

// object returns leaves as JSON. Without leaves, it is an empty object or missing.
func (s *snapshot) object(leaves []event.Leaf, always bool) event.Leaf {
	if len(leaves) == 0 && !always {
		return event.Leaf{}
	}
	s.buffer = event.AppendObject(s.buffer[:0], leaves)
	return event.Leaf{Kind: batch.KindJSON, Text: s.buffer}
}

func textLeaf(text []byte) event.Leaf {
	if text == nil {
		return event.Leaf{}
	}
	return event.Leaf{Kind: batch.KindString, Text: text}
}

func (s *snapshot) decodeField(sec *section, f *field, from, to int) (b block, err error) {
	switch f.kind {
	case fieldReceived:
		b.ints = make([]int64, to-from)
		return b, sec.Received(b.ints, from, to, &s.scratch)
	case fieldEventID:
		ids, err := sec.Reader().IDs(sec.FirstRow()+from, sec.FirstRow()+to)
		b.ids = ids
		return b, err
	case fieldUserID:
		b.codes = make([]uint32, to-from)
		return b, sec.Users(b.codes, from, to, &s.scratch)
	case fieldAnonymousID:
		b.codes = make([]uint32, to-from)
		return b, sec.Anons(b.codes, from, to, &s.scratch)
	case fieldSource:
		c, ok, err := sec.Sources()
		if err != nil || !ok {
			return b, err
		}
		return s.decode([]segment.Column{c}, from, to)
	}
	columns, err := sec.storedColumns(f)
	if err != nil {
		return b, err
	}
	return s.decode(columns, from, to)
}
