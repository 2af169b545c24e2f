package scan

import (
	"encoding/binary"
	"math"
	"strconv"
	"time"

	"spoor/engine/query/budget"
	"spoor/engine/value"
	"spoor/segment"
	"spoor/segment/batch"
)

// Groups numbers the distinct values of a field, from 1. 0 is a missing value. The text "1", the number 1 and true
// are three groups.
type Groups struct {
	byString map[string]uint32
	byNum    map[uint64]uint32
	byTime   map[int64]uint32
	values   []any // string, float64, int64, value.BigInt, bool, value.Moment, value.Label or json text (value.RawJSON); values[0] is nil
	recent   []recentNumber
	tables   map[stringsOf][]uint32 // groups by code of a dictionary; 0 for codes that were not seen
	pinned   int                    // bytes of these tables and their dictionaries
	table    []uint32               // the same for other strings
	byCode   codeTables             // for fields that have only strings

	byLabel  map[value.Label]uint32
	computed *computed // of a field with a function
	memory   *budget.Account
}

// recentNumber remembers the group of a number, so that most numbers need no map.
type recentNumber struct {
	bits  uint64
	group uint32 // 0 for none
}

const (
	recentBits = 10                 // numbers are remembered at 2^recentBits places
	golden     = 0x9e3779b97f4a7c15 // 2^64 divided by the golden ratio, for Fibonacci hashing
)

type stringsOf struct {
	strs *batch.Strings
	kind batch.Kind
}

// NewGroups returns an empty numbering.
func NewGroups(memory *budget.Account) *Groups {
	return &Groups{
		memory:   memory,
		byString: map[string]uint32{}, byNum: map[uint64]uint32{}, byTime: map[int64]uint32{},
		values: []any{nil}, tables: map[stringsOf][]uint32{}, byLabel: map[value.Label]uint32{},
	}
}

// Len returns the number of groups, including the missing value.
func (g *Groups) Len() int { return len(g.values) }

// Value returns the value of a group: nil, string, float64, int64, value.BigInt, bool, value.Moment, value.Label or value.RawJSON.
func (g *Groups) Value(i uint32) any { return g.values[i] }

// Of returns the group of a value, which has one of the types that Value returns.
func (g *Groups) Of(v any) uint32 {
	switch v := v.(type) {
	case nil:
		return 0
	case string:
		return g.str(batch.KindString, []byte(v))
	case float64:
		return g.number(v)
	case int64:
		return g.str(batch.KindInt, strconv.AppendInt(nil, v, 10))
	case value.BigInt:
		return g.valueOf(batch.KindNumString, []byte(v.Digits), v)
	case bool:
		return g.bool(v)
	case value.RawJSON:
		return g.str(batch.KindJSON, []byte(v))
	case value.Moment:
		return g.moment(v.Micros, func() string { return v.Text })
	case value.Label:
		i, ok := g.byLabel[v]
		if !ok {
			i = g.add(v, len(v.Text))
			g.byLabel[v] = i
		}
		return i
	}
	return 0
}

func (g *Groups) str(kind batch.Kind, str []byte) uint32 {
	if kind == batch.KindNumString {
		return g.Of(value.ParseNumber(str))
	}
	return g.valueOf(kind, str, nil)
}

// valueOf returns the group of a kind and string. A new group gets v, or what the string says if that is nil.
func (g *Groups) valueOf(kind batch.Kind, str []byte, v any) uint32 {
	key := make([]byte, 0, 64)
	key = append(append(key, byte(kind)), str...)
	if i, ok := g.byString[string(key)]; ok {
		return i
	}
	switch {
	case v != nil:
	case kind == batch.KindJSON:
		v = value.RawJSON(str)
	case kind == batch.KindInt:
		v, _ = strconv.ParseInt(string(str), 10, 64)
	case kind == batch.KindBool:
		v = str[0] == 1
	default:
		v = string(str)
	}
	i := g.add(v, 2*len(str))
	g.byString[string(key)] = i
	return i
}

// groupBytes and tupleBytes are the memory of a new value and of a new combination, besides their strings and parts. They include
// what kinds of queries need to sort them.
const (
	groupBytes = 96
	tupleBytes = 96
)

// add numbers a new value that has so many bytes in strings.
func (g *Groups) add(v any, bytes int) uint32 {
	g.memory.Reserve(groupBytes+bytes, budget.Groups)
	g.values = append(g.values, v)
	return uint32(len(g.values) - 1)
}

func (g *Groups) number(v float64) uint32 {
	if g.recent == nil {
		g.recent = budget.Make[recentNumber](g.memory, 1<<recentBits, budget.Groups)
	}
	b := math.Float64bits(v)
	recent := &g.recent[b*golden>>(64-recentBits)]
	if recent.bits == b && recent.group != 0 {
		return recent.group
	}
	i, ok := g.byNum[b]
	if !ok {
		i = g.add(v, 0)
		g.byNum[b] = i
	}
	*recent = recentNumber{bits: b, group: i}
	return i
}

// inZone writes a time in a time zone.
func inZone(micros int64, loc *time.Location) func() string {
	return func() string { return time.UnixMicro(micros).In(loc).Format(time.RFC3339Nano) }
}

// moment numbers a time; str is called if it is new.
func (g *Groups) moment(micros int64, str func() string) uint32 {
	i, ok := g.byTime[micros]
	if !ok {
		i = g.add(value.Moment{Micros: micros, Text: str()}, len(time.RFC3339Nano))
		g.byTime[micros] = i
	}
	return i
}

func (g *Groups) bool(v bool) uint32 {
	if v {
		return g.str(batch.KindBool, []byte{1})
	}
	return g.str(batch.KindBool, []byte{0})
}

// Read writes the groups of the rows [from, to) to dst.
func (g *Groups) Read(w *Worker, s *segment.Section, field Field, dst []uint32, from, to int) error {
	if field.function != nil {
		return g.readComputed(w, s, field, dst, from, to)
	}
	clear(dst)
	e := &w.eval
	switch field.Kind {
	case FieldColumn:
		cols, err := s.Columns(field.Path)
		if err != nil {
			return err
		}
		for _, c := range cols {
			if err := g.column(w, c, dst, from, to); err != nil {
				return err
			}
		}
		return nil
	case FieldSource:
		c, ok, err := s.Sources()
		if err != nil || !ok {
			return err
		}
		return g.strs(w, c, batch.KindString, dst, from, to)
	case FieldEvent:
		i := g.str(batch.KindString, []byte(s.Event()))
		for r := range dst {
			dst[r] = i
		}
		return nil
	}
	e.keys = grow(e.keys, to-from)
	if err := s.Keys(e.keys, from, to, &w.x); err != nil {
		return err
	}
	e.codes = grow(e.codes, to-from)
	switch field.Kind {
	case FieldTrait:
		field.Trait.groups(g, e.keys, dst)
	case FieldUser:
		if err := s.Users(e.codes, from, to, &w.x); err != nil {
			return err
		}
		for r, k := range e.keys {
			if t := e.names.UserID(segment.KeyPerson(k), e.codes[r]); t != nil {
				dst[r] = g.str(batch.KindString, t)
			}
		}
	case FieldAnonymous:
		if err := s.Anons(e.codes, from, to, &w.x); err != nil {
			return err
		}
		for r, k := range e.keys {
			if t := e.names.AnonymousID(segment.KeyPerson(k), e.codes[r]); t != nil {
				dst[r] = g.str(batch.KindString, t)
			}
		}
	case FieldPerson:
		for r, k := range e.keys {
			dst[r] = g.str(batch.KindString, []byte(e.names.Name(segment.KeyPerson(k))))
		}
	case FieldTime:
		for r, k := range e.keys {
			dst[r] = g.moment(segment.KeyTime(k, s.Day()), inZone(segment.KeyTime(k, s.Day()), field.Location))
		}
	case FieldReceived:
		e.ints = grow(e.ints, to-from)
		if err := s.Received(e.ints, from, to, &w.x); err != nil {
			return err
		}
		for r, v := range e.ints {
			dst[r] = g.moment(v, inZone(v, field.Location))
		}
	}
	return nil
}

func (g *Groups) column(w *Worker, c segment.Column, dst []uint32, from, to int) error {
	e := &w.eval
	switch c.Kind() {
	case batch.KindString, batch.KindJSON, batch.KindNumString:
		return g.strs(w, c, c.Kind(), dst, from, to)
	case batch.KindNumber:
		e.nums = grow(e.nums, to-from)
		if err := c.Numbers(e.nums, from, to, &w.x); err != nil {
			return err
		}
		last, lastGroup := math.NaN(), uint32(0)
		for r, v := range e.nums {
			if v != v {
				continue
			}
			if v != last {
				last, lastGroup = v, g.number(v)
			}
			dst[r] = lastGroup
		}
	case batch.KindInt:
		e.ints, e.has = grow(e.ints, to-from), grow(e.has, to-from)
		clear(e.has)
		if err := c.Ints(e.ints, e.has, from, to, &w.x); err != nil {
			return err
		}
		for r, v := range e.ints {
			if e.has[r] {
				dst[r] = g.Of(v)
			}
		}
	case batch.KindBool:
		e.codes = grow(e.codes, to-from)
		if _, err := c.Codes(e.codes, from, to, &w.x); err != nil {
			return err
		}
		for r, code := range e.codes {
			if code != 0 {
				dst[r] = g.bool(code == 2)
			}
		}
	case batch.KindNull:
		// An explicit null counts as missing.
	}
	return nil
}

func (g *Groups) strs(w *Worker, c segment.Column, kind batch.Kind, dst []uint32, from, to int) error {
	e := &w.eval
	e.codes = grow(e.codes, to-from)
	strs, err := c.Codes(e.codes, from, to, &w.x)
	if err != nil {
		return err
	}
	table, err := g.tableOf(c, strs, kind)
	if err != nil {
		return err
	}
	for r, code := range e.codes {
		if code == 0 {
			continue
		}
		if table[code] == 0 {
			table[code] = g.str(kind, strs.At(int(code-1)))
		}
		dst[r] = table[code]
	}
	return nil
}

// maxPinnedBytes is how much memory a query keeps in use for the dictionaries of one field that it has read before. A query reads the few
// files of a day in turn, and seldom comes back to them.
const maxPinnedBytes = 4 << 20

func bytesOf(strs *batch.Strings) int { return len(strs.Bytes) + 4*len(strs.Off) }

// tableOf returns the groups by code. Those of a dictionary are kept.
func (g *Groups) tableOf(c segment.Column, strs *batch.Strings, kind batch.Kind) ([]uint32, error) {
	dict, err := c.Dict()
	if err != nil {
		return nil, err
	}
	if dict != strs {
		g.table = grow(g.table, strs.Len()+1)
		clear(g.table)
		return g.table, nil
	}
	key := stringsOf{strs: strs, kind: kind}
	table := g.tables[key]
	if table == nil {
		if g.pinned > maxPinnedBytes {
			clear(g.tables)
			g.memory.Release(g.pinned)
			g.pinned = 0
		}
		g.memory.Grow(&g.pinned, g.pinned+bytesOf(strs)+4*strs.Len(), budget.Groups)
		table = make([]uint32, strs.Len()+1)
		g.tables[key] = table
	}
	return table, nil
}

// Tuples numbers the distinct combinations of several fields, from 0.
type Tuples struct {
	fields []*Groups
	index  map[string]uint32
	pairs  map[uint64]uint32 // index, if there are two fields
	recent []recentPair      // of pairs, so that most rows need no map
	tuples [][]uint32
	buf    []byte
	cols   [][]uint32
	table  []uint32   // combination by group, if there is one field
	byCode codeTables // the same by code
	rows   []uint32
	memory *budget.Account
}

// NewTuples returns an empty numbering for n fields.
func NewTuples(n int, memory *budget.Account) *Tuples {
	t := &Tuples{cols: make([][]uint32, n), memory: memory}
	if n == 2 {
		t.pairs = map[uint64]uint32{}
		t.recent = budget.Make[recentPair](memory, 1<<recentBits, budget.Groups)
	} else if n != 1 {
		t.index = map[string]uint32{}
	}
	for range n {
		t.fields = append(t.fields, NewGroups(memory))
	}
	return t
}

// Len returns the number of combinations.
func (t *Tuples) Len() int { return len(t.tuples) }

// Values returns the values of a combination; nil for missing ones.
func (t *Tuples) Values(i uint32) []any {
	out := make([]any, len(t.fields))
	for f, g := range t.tuples[i] {
		out[f] = t.fields[f].Value(g)
	}
	return out
}

// Part returns the group of field f in a combination.
func (t *Tuples) Part(i uint32, f int) uint32 { return t.tuples[i][f] }

// keyOf returns the key in index of the combination in row i of cols. It is valid until the next call.
func (t *Tuples) keyOf(i int) []byte {
	t.buf = t.buf[:0]
	for f := range t.fields {
		t.buf = binary.LittleEndian.AppendUint32(t.buf, t.cols[f][i])
	}
	return t.buf
}

// of returns the combination in row i of cols.
func (t *Tuples) of(i int) uint32 {
	if t.pairs != nil {
		return t.ofPair(t.cols[0][i], t.cols[1][i])
	}
	if len(t.fields) == 1 {
		return t.one(t.cols[0][i])
	}
	key := t.keyOf(i)
	n, ok := t.index[string(key)]
	if !ok {
		tuple := make([]uint32, len(t.fields))
		for f := range tuple {
			tuple[f] = t.cols[f][i]
		}
		n = t.add(tuple...)
		t.index[string(key)] = n
	}
	return n
}

// add numbers a new combination, and keeps the slice.
func (t *Tuples) add(groups ...uint32) uint32 {
	t.memory.Reserve(tupleBytes+24*len(groups), budget.Groups)
	t.tuples = append(t.tuples, groups)
	return uint32(len(t.tuples) - 1)
}

// recentPair remembers a combination of two fields.
type recentPair struct {
	pair  uint64
	tuple uint32 // plus 1; 0 for none
}

func (t *Tuples) ofPair(a, b uint32) uint32 {
	pair := uint64(a)<<32 | uint64(b)
	recent := &t.recent[pair*golden>>(64-recentBits)]
	if recent.pair == pair && recent.tuple != 0 {
		return recent.tuple - 1
	}
	n, ok := t.pairs[pair]
	if !ok {
		n = t.add(a, b)
		t.pairs[pair] = n
	}
	*recent = recentPair{pair, n + 1}
	return n
}

// Import returns the number of a combination of another numbering of the same fields.
func (t *Tuples) Import(from *Tuples, i uint32) uint32 {
	for f, g := range from.tuples[i] {
		t.cols[f] = append(t.cols[f][:0], t.fields[f].Of(from.fields[f].Value(g)))
	}
	return t.of(0)
}

// Section writes the combinations of the rows [from, to) of a section to dst.
func (t *Tuples) Section(w *Worker, s *segment.Section, fields []Field, dst []uint32, from, to int) error {
	if err := w.stopped(); err != nil {
		return err
	}
	if len(fields) == 0 {
		t.combine(dst)
		return nil
	}
	_, err := t.Selected(w, s, fields, dst[:to-from], nil, from, to)
	return err
}

// combine writes the combination of each row of cols to dst.
func (t *Tuples) combine(dst []uint32) {
	if len(t.fields) == 1 {
		t.single(dst)
		return
	}
	last, lastGroup := -1, uint32(0)
	for i := range dst {
		same := last >= 0
		for f := range t.fields {
			same = same && t.cols[f][i] == t.cols[f][last]
		}
		if !same {
			lastGroup = t.of(i)
		}
		last = i
		dst[i] = lastGroup
	}
}

// single is combine for one field.
func (t *Tuples) single(dst []uint32) {
	for i, group := range t.cols[0][:len(dst)] {
		if int(group) < len(t.table) && t.table[group] != noTuple {
			dst[i] = t.table[group]
		} else {
			dst[i] = t.one(group)
		}
	}
}

// one returns the combination of a group of the only field.
func (t *Tuples) one(group uint32) uint32 {
	for len(t.table) <= int(group) {
		t.table = append(t.table, noTuple)
	}
	if t.table[group] == noTuple {
		t.table[group] = t.add(group)
	}
	return t.table[group]
}

const noTuple = ^uint32(0)

// reader returns a function that reads the combinations of a section.
func (t *Tuples) reader(w *Worker, s *segment.Section, fields []Field) readRange[uint32] {
	return func(dst []uint32, from, to int) error { return t.Section(w, s, fields, dst, from, to) }
}

// Rows writes the combinations of the rows of keys to dst.
func (t *Tuples) Rows(w *Worker, parts []Part, keys *Keys, fields []Field, dst []uint32) error {
	if len(keys.K) == 0 {
		return nil
	}
	if len(parts) == 1 && !parts[0].Moves(w.Persons) { // rows ascend
		lo, hi := int(keys.Row[0]), int(keys.Row[len(keys.Row)-1])+1
		if hi-lo == len(keys.K) {
			return t.Section(w, parts[0].S, fields, dst, lo, hi)
		}
		t.rows = grow(t.rows, hi-lo)
		if err := t.Section(w, parts[0].S, fields, t.rows, lo, hi); err != nil {
			return err
		}
		for i, row := range keys.Row[:len(keys.K)] {
			dst[i] = t.rows[int(row)-lo]
		}
		return nil
	}
	return readKeyed(parts, keys, dst, &w.keyedGroups, func(s *segment.Section) readRange[uint32] { return t.reader(w, s, fields) })
}

// Empty adds the combination of no fields.
func (t *Tuples) Empty() {
	if len(t.tuples) == 0 {
		t.of(0)
	}
}

// Timeline returns the combinations of the events of a timeline, which must have rows.
func (t *Tuples) Timeline(w *Worker, files []DayFile, line *Timeline, fields []Field, dst []uint32) ([]uint32, error) {
	type groupsOf struct { // the rows of a section that belong to the persons of the worker
		rows   spans
		groups []uint32
	}
	bySection := make([][]groupsOf, len(files))
	for f := range files {
		bySection[f] = make([]groupsOf, len(files[f].Sections))
	}
	for i := range line.K {
		f, s := line.File[i], line.Section[i]
		of := &bySection[f][s]
		if of.groups == nil {
			var err error
			if of.rows, err = w.spansOf(files[f].part(int(s))); err != nil {
				return nil, err
			}
			if of.groups, err = readSpans(of.rows, nil, t.reader(w, &files[f].Sections[s], fields)); err != nil {
				return nil, err
			}
		}
		dst = append(dst, of.groups[of.rows.index(line.Row[i])])
	}
	return dst, nil
}

// Fold returns the combination of one event and then another one. Of each field it has the first value that is not
// missing, or the last one if atLast is set.
func (t *Tuples) Fold(first, next uint32, atLast []bool) uint32 {
	if first == next {
		return first
	}
	a, b := t.tuples[first], t.tuples[next]
	isFirst, isNext := true, true
	for f := range a {
		value := a[f]
		if value == 0 || atLast[f] && b[f] != 0 {
			value = b[f]
		}
		t.cols[f] = append(t.cols[f][:0], value)
		isFirst = isFirst && value == a[f]
		isNext = isNext && value == b[f]
	}
	switch {
	case isFirst:
		return first
	case isNext:
		return next
	}
	return t.of(0)
}

// Missing stands for an event that does not exist in Pick.
const Missing = noTuple

// Pick returns the combination that has the value of each field from another combination. Those of Missing are missing.
func (t *Tuples) Pick(from []uint32) uint32 {
	if len(from) == 1 && from[0] != Missing {
		return from[0]
	}
	for f, i := range from {
		value := uint32(0)
		if i != Missing {
			value = t.tuples[i][f]
		}
		t.cols[f] = append(t.cols[f][:0], value)
	}
	return t.of(0)
}

// NonEmpty reports whether no value of a combination is missing or an empty string.
func (t *Tuples) NonEmpty(i uint32) bool {
	for f := range t.tuples[i] {
		if !t.HasValue(i, f) {
			return false
		}
	}
	return true
}

// HasValue is NonEmpty for one field.
func (t *Tuples) HasValue(i uint32, field int) bool {
	v := t.fields[field].Value(t.tuples[i][field])
	return v != nil && v != ""
}
