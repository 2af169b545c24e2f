package scan

import (
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"spoor/engine/query/budget"
	"spoor/engine/query/parser"
	"spoor/engine/value"
	"spoor/segment"
	"spoor/segment/batch"
)

// Field is what a filter or a breakdown reads of an event.
type Field struct {
	Kind  FieldKind
	Path  string // column path, of FieldColumn
	Trait *Trait // of FieldTrait; filters are made by Trait.Where
	// Location is the time zone in which the values of FieldTime and FieldReceived are written.
	Location *time.Location
	// Hidden includes hidden columns, for conditions of erasure requests.
	Hidden bool

	// Array is the path of the array that has the field in each member, at Member. "" for a field of the event.
	Array  string
	Member []string
	// Keep selects the members that count, where a row needs one number.
	Keep     *Filter
	function *function // of the value; nil: the value itself
	Times    *Field    // another factor of a number

	// Memory counts what filters remember of the values.
	Memory *budget.Account
}

// Computed adds what a field of a query has beside the place where it is stored.
func (f Field) Computed(of *parser.Field, location *time.Location) Field {
	f.Location = location
	if of.Each {
		f.Array = of.Path
		f.Member = of.Member
	}
	f.function = newFunction(of, location)
	return f
}

// ArrayPath returns the path of the array that the field or a factor is a member of, or "".
func (f *Field) ArrayPath() string {
	if f.Array == "" && f.Times != nil {
		return f.Times.ArrayPath()
	}
	return f.Array
}

// FieldKind is where the value of a field is stored.
type FieldKind uint8

// The kinds of fields.
const (
	FieldColumn FieldKind = iota // a path of properties or context
	FieldUser
	FieldAnonymous
	FieldSource
	FieldEvent
	FieldTime
	FieldReceived
	FieldTrait
	FieldPerson // the person: userId, or first anonymousId
)

// Names resolves the ids that segments store as references.
type Names interface {
	// UserID and AnonymousID return the id of a reference in a row of a person; nil for none.
	UserID(person, ref uint32) []byte
	AnonymousID(person, ref uint32) []byte
	// Name returns the userId of a person, or the first anonymousId.
	Name(person uint32) string
}

// Filter is a condition on rows: a tree of tests. A test passes if the row has a value that it accepts, so it
// fails for missing fields, and its negation passes.
type Filter struct {
	op    op
	kids  []*Filter
	field Field
	test  Test
	// tables caches which strings of a dictionary pass.
	tables     sync.Map     // *batch.Strings -> *passTable
	pinned     atomic.Int64 // bytes of these dictionaries
	tableBytes atomic.Int64
	known      knownStrings
	names      verdicts // of persons' ids
	rows       RowSet
	// narrow is an `and` with fewer terms that means the same where each of its ranges is about a single column of numbers:
	// `price >= 20 and price < 50` is one range. nil if there is none.
	narrow *Filter
}

type op uint8

const (
	opTest op = iota
	opAnd
	opOr
	opNot
)

// Test accepts values by type. nil accepts no value of the type.
type Test struct {
	String func(s []byte) bool
	Number func(v float64) bool
	Int    func(v int64) bool        // an integer that does not fit into a float64, or the microseconds of a time field
	Big    func(v value.BigInt) bool // nil: Number gets the nearest float64
	Bool   func(v bool) bool
	JSON   func(str []byte) bool // an array or empty object
	// Between, if not nil, accepts the same numbers as Number: those from the first to the second.
	Between *[2]float64
	Null    bool // an explicit null
	Object  bool // an object with members
	// IsSlow is set if String takes longer than to look up a result.
	IsSlow bool
}

// Where returns a filter with one test.
func Where(f Field, t Test) *Filter { return &Filter{op: opTest, field: f, test: t} }

// And passes if all filters pass. nil filters always do.
func And(filters ...*Filter) *Filter { return combine(opAnd, filters) }

// Or passes if one of the filters passes.
func Or(filters ...*Filter) *Filter { return combine(opOr, filters) }

// Not passes if f does not.
func Not(f *Filter) *Filter { return &Filter{op: opNot, kids: []*Filter{f}} }

func combine(o op, filters []*Filter) *Filter {
	var kids []*Filter
	for _, f := range filters {
		if f != nil {
			kids = append(kids, f)
		}
	}
	if len(kids) == 0 {
		return nil
	}
	if len(kids) == 1 {
		return kids[0]
	}
	f := &Filter{op: o, kids: kids}
	if o == opAnd {
		f.narrow = joinRanges(kids)
	}
	return f
}

// joinRanges returns an `and` of some tests in which those of ranges of one field are one; nil if there are none to join.
func joinRanges(tests []*Filter) *Filter {
	var joined []*Filter
	for _, f := range tests {
		i := slices.IndexFunc(joined, func(o *Filter) bool { return f.isRangeOf(o) })
		if i < 0 {
			joined = append(joined, f)
			continue
		}
		a, b := f.test.Between, joined[i].test.Between
		joined[i] = Where(f.field, Test{Between: &[2]float64{max(a[0], b[0]), min(a[1], b[1])}})
	}
	if len(joined) == len(tests) {
		return nil
	}
	return &Filter{op: opAnd, kids: joined}
}

// isRangeOf reports whether two tests are about ranges of the same column.
func (f *Filter) isRangeOf(o *Filter) bool {
	isRange := func(f *Filter) bool {
		return f.op == opTest && f.test.Between != nil && f.field.Kind == FieldColumn && f.field.function == nil && f.field.Array == ""
	}
	return isRange(f) && isRange(o) && f.field.Path == o.field.Path && f.field.Hidden == o.field.Hidden
}

// isNumeric reports whether each range is about a single column of numbers in a section.
func (f *Filter) isNumeric(s *segment.Section) (bool, error) {
	for _, kid := range f.kids {
		if kid.op != opTest || kid.test.Between == nil || kid.test.Number != nil {
			continue // it was not joined
		}
		cols, err := kid.columns(s)
		if err != nil || len(cols) != 1 || cols[0].Kind() != batch.KindNumber {
			return false, err
		}
	}
	return true, nil
}

// verdicts caches by person which of their usual ids pass. Most rows refer to one of these: with the odd references from 1 on.
// Others are those of ids that the person did not have when the row was written.
type verdicts struct {
	once     sync.Once
	byPerson []atomic.Uint64 // two bits for each id, from bit reference-1 on: 0 if unknown, passes or fails
}

const (
	passes uint64 = 1
	fails  uint64 = 2
	// usualIDs is how many ids of a person are cached.
	usualIDs = 32
)

// of returns the verdicts of all persons.
func (v *verdicts) of(persons int, memory *budget.Account) []atomic.Uint64 {
	v.once.Do(func() { v.byPerson = budget.Make[atomic.Uint64](memory, persons, budget.Conditions) })
	return v.byPerson
}

// evaluator runs filters with its own buffers.
type evaluator struct {
	population int // number of all persons
	persons    []uint32
	written    struct { // numbers in the strings that were read last
		strs    *batch.Strings
		numbers []float64
	}
	codes []uint32
	nums  []float64
	ints  []int64
	has   []bool
	keys  []uint64
	spare []Bits
	names Names

	worker    *Worker // that the evaluator belongs to
	tests     map[*Filter]*computedTest
	numbersBy map[*function]*Groups
	results   []uint32
}

func (e *evaluator) take(n int) Bits {
	var b Bits
	if len(e.spare) > 0 {
		b, e.spare = e.spare[len(e.spare)-1], e.spare[:len(e.spare)-1]
	}
	return b.resize(n)
}

// run sets the bits of the rows [from, to) that pass f. out must be empty.
func (e *evaluator) run(f *Filter, s *segment.Section, from, to int, out Bits, x *segment.Scratch) error {
	n := to - from
	switch f.op {
	case opTest:
		f.field.Memory.Check()
		return e.test(f, s, from, to, out, x)
	case opNot:
		if err := e.run(f.kids[0], s, from, to, out, x); err != nil {
			return err
		}
		out.not(n)
		return nil
	}
	if f.narrow != nil {
		is, err := f.narrow.isNumeric(s)
		if err != nil {
			return err
		}
		if is {
			f = f.narrow
		}
	}
	for i, kid := range f.kids {
		if i == 0 {
			if err := e.run(kid, s, from, to, out, x); err != nil {
				return err
			}
			continue
		}
		if f.op == opAnd && !out.any() {
			return nil
		}
		b := e.take(n)
		if err := e.run(kid, s, from, to, b, x); err != nil {
			return err
		}
		for w := range out {
			if f.op == opAnd {
				out[w] &= b[w]
			} else {
				out[w] |= b[w]
			}
		}
		e.spare = append(e.spare, b)
	}
	return nil
}

// columns returns the columns whose values the test reads.
func (f *Filter) columns(s *segment.Section) ([]segment.Column, error) {
	own := s.Columns
	all := s.AllColumns
	if f.field.Hidden {
		own = s.StoredColumns
		all = s.AllStoredColumns
	}
	cols, err := own(f.field.Path)
	if err != nil || !f.test.Object {
		return cols, err
	}
	members, err := all()
	for _, c := range members {
		if strings.HasPrefix(c.Path(), f.field.Path+".") {
			cols = append(cols, c)
		}
	}
	return cols, err
}

func (e *evaluator) test(f *Filter, s *segment.Section, from, to int, out Bits, x *segment.Scratch) error {
	if f.field.function != nil {
		return e.testComputed(f, s, from, to, out)
	}
	switch f.field.Kind {
	case fieldRows:
		if rows := f.rows.in(s); rows != nil {
			for i := range to - from {
				if rows.Has(from + i) {
					out.Set(i)
				}
			}
		}
		return nil
	case FieldColumn:
		cols, err := f.columns(s)
		if err != nil {
			return err
		}
		for _, c := range cols {
			if err := e.column(f, c, from, to, out, x); err != nil {
				return err
			}
		}
		return nil
	case FieldSource:
		c, ok, err := s.Sources()
		if err != nil || !ok {
			return err
		}
		return e.strs(f, c, f.test.String, from, to, out, x)
	case FieldEvent:
		if f.test.String != nil && f.test.String([]byte(s.Event())) {
			out.fill(to - from)
		}
		return nil
	}
	return e.fixed(f, s, from, to, out, x)
}

// fixed tests ids and times, which are not stored as columns of codes.
func (e *evaluator) fixed(f *Filter, s *segment.Section, from, to int, out Bits, x *segment.Scratch) error {
	n := to - from
	if f.field.Kind == FieldReceived {
		e.ints = grow(e.ints, n)
		if err := s.Received(e.ints, from, to, x); err != nil {
			return err
		}
		for i, v := range e.ints {
			if f.test.Int != nil && f.test.Int(v) {
				out.Set(i)
			}
		}
		return nil
	}
	switch f.field.Kind {
	case fieldOrdinal, FieldTime:
		e.keys = grow(e.keys, n)
		if err := s.Keys(e.keys, from, to, x); err != nil {
			return err
		}
		for i, k := range e.keys {
			v := int64(segment.KeyPerson(k))
			if f.field.Kind == FieldTime {
				v = segment.KeyTime(k, s.Day())
			}
			if f.test.Int != nil && f.test.Int(v) {
				out.Set(i)
			}
		}
		return nil
	}
	if f.test.String == nil {
		return nil
	}
	return e.ids(f, s, from, to, out, x)
}

// ids tests the ids of the persons in the rows [from, to).
func (e *evaluator) ids(f *Filter, s *segment.Section, from, to int, out Bits, x *segment.Scratch) (err error) {
	e.persons = grow(e.persons, to-from)
	if err := s.RowPersons(e.persons, from, to, x); err != nil {
		return err
	}
	e.codes = grow(e.codes, to-from)
	usual := uint32(1) // the highest reference of which verdicts are kept
	switch f.field.Kind {
	case FieldUser:
		err = s.Users(e.codes, from, to, x)
	case FieldAnonymous:
		usual = 2*usualIDs - 1
		err = s.Anons(e.codes, from, to, x)
	default:
		for i := range e.codes {
			e.codes[i] = 1
		}
	}
	if err != nil {
		return err
	}
	verdicts := f.names.of(e.population, f.field.Memory)
	for i := 0; ; i++ {
		i += knownToFail(e.persons[i:], e.codes[i:], verdicts)
		if i == len(e.persons) {
			return nil
		}
		person, ref := e.persons[i], e.codes[i]
		known := uint64(0)
		isUsual := ref&1 != 0 && ref <= usual && int(person) < len(verdicts)
		if isUsual {
			known = verdicts[person].Load() >> (ref - 1) & 3
		}
		if known == 0 {
			known = fails
			if ref != 0 && e.idPasses(f, person, ref) {
				known = passes
			}
			if isUsual {
				verdicts[person].Or(known << (ref - 1))
			}
		}
		out[i>>6] |= known & passes << (i & 63)
	}
}

// knownToFail returns how many of the first rows have an id that has failed before.
func knownToFail(persons, refs []uint32, verdicts []atomic.Uint64) int {
	refs = refs[:len(persons)]
	for i, person := range persons {
		ref := refs[i]
		isUsual := ref&^(2*usualIDs-2) == 1 && int(person) < len(verdicts)
		if !isUsual || verdicts[person].Load()>>((ref-1)&63)&fails == 0 {
			return i
		}
	}
	return len(persons)
}

// idPasses tests the id that a reference of a row stands for.
func (e *evaluator) idPasses(f *Filter, person, ref uint32) bool {
	var str []byte
	switch f.field.Kind {
	case FieldUser:
		str = e.names.UserID(person, ref)
	case FieldAnonymous:
		str = e.names.AnonymousID(person, ref)
	default:
		str = []byte(e.names.Name(person))
	}
	return str != nil && f.test.String(str)
}

func (e *evaluator) column(f *Filter, c segment.Column, from, to int, out Bits, x *segment.Scratch) error {
	t := &f.test
	n := to - from
	switch c.Kind() {
	case batch.KindString:
		return e.strs(f, c, t.String, from, to, out, x)
	case batch.KindJSON:
		return e.strs(f, c, t.JSON, from, to, out, x)
	case batch.KindNumString:
		return e.strs(f, c, t.numString(), from, to, out, x)
	case batch.KindNumber:
		if t.Between != nil {
			return c.MatchNumbers(t.Between[0], t.Between[1], out, from, to, x)
		}
		if t.Number == nil {
			return nil
		}
		e.nums = grow(e.nums, n)
		if err := c.Numbers(e.nums, from, to, x); err != nil {
			return err
		}
		for i, v := range e.nums {
			if v == v && t.Number(v) {
				out.Set(i)
			}
		}
	case batch.KindInt:
		if t.Int == nil {
			return nil
		}
		e.ints, e.has = grow(e.ints, n), grow(e.has, n)
		clear(e.has)
		if err := c.Ints(e.ints, e.has, from, to, x); err != nil {
			return err
		}
		for i, v := range e.ints {
			if e.has[i] && t.Int(v) {
				out.Set(i)
			}
		}
	default:
		if pass := t.codes(c.Kind()); pass != nil {
			return e.codesOf(c, pass, from, to, out, x)
		}
	}
	return nil
}

// strings tests a column of strings, and each string of a dictionary only once.
func (e *evaluator) strs(f *Filter, c segment.Column, pass func([]byte) bool, from, to int, out Bits,
	x *segment.Scratch,
) error {
	if pass == nil {
		return nil
	}
	dict, err := c.Dict()
	if err != nil {
		return err
	}
	if dict != nil {
		return e.codesOf(c, f.table(c, dict, pass), from, to, out, x)
	}
	for first, end := from, from; first < to; first = end { // block by block, so that no text is copied
		end = min(first-first%segment.BlockRows+segment.BlockRows, to)
		e.codes = grow(e.codes, end-first)
		strs, err := c.Codes(e.codes, first, end, x)
		if err != nil {
			return err
		}
		for i, code := range e.codes {
			f.field.Memory.Check()
			if code != 0 && pass(strs.At(int(code-1))) {
				out.Set(first - from + i)
			}
		}
	}
	return nil
}

// passTable has the codes of a dictionary that pass. The first worker that needs them computes them.
type passTable struct {
	once  sync.Once
	codes []bool
}

// table returns which codes of the dictionary of a column pass.
func (f *Filter) table(c segment.Column, dict *batch.Strings, pass func([]byte) bool) []bool {
	known, ok := f.tables.Load(dict)
	if !ok {
		if f.pinned.Load() > maxPinnedBytes {
			f.pinned.Store(0)
			f.field.Memory.Release(int(f.tableBytes.Swap(0)))
			f.tables.Clear()
		}
		bytes := dict.Len() + 128
		f.field.Memory.Reserve(bytes, budget.Conditions)
		f.tableBytes.Add(int64(bytes))
		f.pinned.Add(int64(bytesOf(dict)))
		known, _ = f.tables.LoadOrStore(dict, &passTable{})
	}
	t := known.(*passTable)
	t.once.Do(func() {
		if f.test.IsSlow && c.Kind() == batch.KindString { // an array can have the same string
			t.codes = f.known.passing(dict, pass, f.field.Memory)
		} else {
			t.codes = passing(dict, pass, f.field.Memory)
		}
	})
	f.field.Memory.Check() // the worker that computed the table may have been stopped
	return t.codes
}

// knownStrings remembers which strings pass a slow test. The files of different days mostly have the same strings.
type knownStrings struct {
	sync.Mutex
	passes map[string]bool
	bytes  int
}

// maxKnownBytes limits the memory of knownStrings.
const maxKnownBytes = 16 << 20

// passing is the function passing with fewer calls of pass.
func (k *knownStrings) passing(dict *batch.Strings, pass func([]byte) bool, memory *budget.Account) []bool {
	table := make([]bool, dict.Len()+1)
	var missing []int
	k.Lock()
	for i := range dict.Len() {
		known := false
		if table[i+1], known = k.passes[string(dict.At(i))]; !known {
			missing = append(missing, i)
		}
	}
	k.Unlock()
	for _, i := range missing {
		memory.Check()
		table[i+1] = pass(dict.At(i))
	}
	k.Lock()
	defer k.Unlock()
	if k.passes == nil {
		k.passes = map[string]bool{}
	}
	for _, i := range missing {
		if k.bytes > maxKnownBytes {
			break
		}
		memory.Grow(&k.bytes, k.bytes+len(dict.At(i))+48, budget.Conditions)
		k.passes[string(dict.At(i))] = table[i+1]
	}
	return table
}

// passing returns which codes pass. Code 0 is a missing value.
func passing(dict *batch.Strings, pass func([]byte) bool, memory *budget.Account) []bool {
	table := make([]bool, dict.Len()+1)
	for i := range dict.Len() {
		memory.Check()
		table[i+1] = pass(dict.At(i))
	}
	return table
}

func grow[T any](s []T, n int) []T {
	if cap(s) < n {
		return make([]T, n, n+n/4)
	}
	return s[:n]
}

// numString returns the test for numbers that are stored as a string, or nil if the test accepts no numbers.
func (t *Test) numString() func([]byte) bool {
	if t.Number == nil && t.Int == nil && t.Big == nil {
		return nil
	}
	return func(str []byte) bool {
		switch v := value.ParseNumber(str).(type) {
		case value.BigInt:
			if t.Big != nil {
				return t.Big(v)
			}
			return t.Number != nil && t.Number(v.Num)
		case float64:
			return t.Number != nil && t.Number(v)
		case int64:
			return t.Int != nil && t.Int(v)
		}
		return false
	}
}

// OfPerson passes for rows of some persons. wanted gets the ordinal stored in the segment.
func OfPerson(wanted func(person uint32) bool) *Filter {
	return &Filter{
		op: opTest, field: Field{Kind: fieldOrdinal},
		test: Test{Int: func(p int64) bool { return wanted(uint32(p)) }},
	}
}

const (
	fieldOrdinal FieldKind = 255 - iota
	fieldRows
)
