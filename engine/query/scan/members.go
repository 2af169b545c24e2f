package scan

import (
	"bytes"
	"encoding/json"
	"math"
	"slices"

	"spoor/engine/value"
	"spoor/segment"
	"spoor/segment/batch"
)

// Members lists the members of the arrays in some rows, so that a measure can count each of them.
type Members struct {
	array Field
	keep  *Filter // the members that count; nil: all

	// Row has the offset of the row of each member. A row without members has one entry.
	Row    []uint32
	json   [][]byte // nil for a row without members
	keys   []string // of the members, that the fields need
	usual  []usualKey
	values [][]byte // JSON by member and key
	arrays [][]byte // by row
	rows   []uint32 // values of whole rows
	floats []float64
}

// NewMembers returns a list for the array that some of the fields are members of; nil if there is none. Only these
// fields can be read. keep comes from Compiler.Members.
func NewMembers(fields []Field, keep func(array string) *Filter) *Members {
	var m *Members
	for i := range fields {
		for f := &fields[i]; f != nil; f = f.Times {
			if f.Array == "" {
				continue
			}
			if m == nil {
				m = &Members{array: Field{Kind: f.Kind, Path: f.Path, Trait: f.Trait}, keep: keep(f.Array)}
			}
			if len(f.Member) > 0 && !slices.Contains(m.keys, f.Member[0]) {
				m.keys = append(m.keys, f.Member[0])
			}
		}
	}
	return m
}

// Read lists the members in some rows of [from, to), counted from from. nil is all rows.
func (m *Members) Read(w *Worker, s *segment.Section, rows []uint32, from, to int) error {
	m.Row = m.Row[:0]
	m.json = m.json[:0]
	m.values = m.values[:0]
	if err := m.readArrays(w, s, from, to); err != nil {
		return err
	}
	if rows != nil {
		for _, row := range rows {
			m.add(w, row)
		}
		return nil
	}
	for row := range m.arrays {
		m.add(w, uint32(row))
	}
	return nil
}

func (m *Members) add(w *Worker, row uint32) {
	const memberBytes, keyBytes = 96, 48 // with what measures keep of each member
	before := len(m.Row)
	array := m.arrays[row]
	for i := firstMember(array); i < len(array) && array[i] != ']'; {
		end := m.read(array, i)
		if member := array[i:end]; m.keep == nil || m.keep.holds(member) {
			m.Row = append(m.Row, row)
			m.json = append(m.json, member)
		} else {
			m.values = m.values[:len(m.Row)*len(m.keys)]
		}
		i = nextMember(array, end)
	}
	if len(m.Row) == before {
		m.Row = append(m.Row, row)
		m.json = append(m.json, nil)
		m.addValues()
	}
	w.need(memberBuffer, len(m.Row)*(memberBytes+keyBytes*len(m.keys)))
}

// Keep leaves out the members for which wanted returns false.
func (m *Members) Keep(wanted func(i int) bool) {
	n, keys := 0, len(m.keys)
	for i := range m.Row {
		if wanted(i) {
			m.Row[n], m.json[n] = m.Row[i], m.json[i]
			copy(m.values[n*keys:(n+1)*keys], m.values[i*keys:])
			n++
		}
	}
	m.Row, m.json, m.values = m.Row[:n], m.json[:n], m.values[:n*keys]
}

// addValues makes room for the values of a member, and returns them.
func (m *Members) addValues() [][]byte {
	n := len(m.values)
	for range m.keys {
		m.values = append(m.values, nil)
	}
	return m.values[n:]
}

// usualKey is a key of the last member. The next one mostly has the same keys in the same order.
type usualKey struct {
	str   []byte // with quotes and colon
	index int    // in Members.keys, or -1
}

// read adds the values of the member at i, and returns the index after it.
func (m *Members) read(array []byte, i int) (end int) {
	values := m.addValues()
	if array[i] != '{' {
		return skipValue(array, i)
	}
	i = skipSpace(array, i+1)
	for n := 0; i < len(array) && array[i] == '"'; n++ {
		var index, from, to int
		if n < len(m.usual) && bytes.HasPrefix(array[i:], m.usual[n].str) {
			index = m.usual[n].index
			from = skipSpace(array, i+len(m.usual[n].str))
			to = skipValue(array, from)
		} else {
			var key []byte
			key, from, to = keyValue(array, i)
			index = slices.Index(m.keys, string(key))
			if array[from-1] == ':' {
				m.usual = append(m.usual[:min(n, len(m.usual))], usualKey{array[i:from], index})
			}
		}
		if index >= 0 {
			values[index] = array[from:to]
		}
		i = nextMember(array, to)
	}
	return min(i+1, len(array))
}

// value returns the JSON of a field in member i.
func (m *Members) value(i int, field *Field) []byte {
	if len(field.Member) == 0 {
		return m.json[i]
	}
	value := m.values[i*len(m.keys)+slices.Index(m.keys, field.Member[0])]
	return memberOf(value, field.Member[1:])
}

// readArrays reads the JSON of the array in each row; nil for none.
func (m *Members) readArrays(w *Worker, s *segment.Section, from, to int) error {
	m.arrays = grow(m.arrays, to-from)
	clear(m.arrays)
	e := &w.eval
	if m.array.Kind == FieldTrait {
		e.keys = grow(e.keys, to-from)
		if err := s.Keys(e.keys, from, to, &w.x); err != nil {
			return err
		}
		for i, k := range e.keys {
			if array, ok := m.array.Trait.values[m.array.Trait.codes[segment.KeyPerson(k)]].(value.RawJSON); ok {
				m.arrays[i] = []byte(array)
			}
		}
		return nil
	}
	columns, err := s.Columns(m.array.Path)
	if err != nil {
		return err
	}
	for _, c := range columns {
		if c.Kind() != batch.KindJSON {
			continue
		}
		e.codes = grow(e.codes, to-from)
		strs, err := c.Codes(e.codes, from, to, &w.x)
		if err != nil {
			return err
		}
		for i, code := range e.codes {
			if code != 0 {
				m.arrays[i] = strs.At(int(code - 1))
			}
		}
	}
	return nil
}

// Groups writes the group of a field to dst for each member. A field of the event has the same value for all
// members in a row.
func (m *Members) Groups(w *Worker, s *segment.Section, g *Groups, field Field, dst []uint32, from, to int) error {
	if field.Array == "" {
		m.rows = grow(m.rows, to-from)
		if err := g.Read(w, s, field, m.rows, from, to); err != nil {
			return err
		}
		for i, row := range m.Row {
			dst[i] = m.rows[row]
		}
		return nil
	}
	for i := range m.Row {
		dst[i] = g.ofJSON(m.value(i, &field), field.function)
	}
	return nil
}

// Numbers writes the number of a field to dst for each member; NaN for none.
func (m *Members) Numbers(w *Worker, s *segment.Section, field Field, dst []float64, from, to int) error {
	factor := field
	factor.Times = nil
	if field.Array == "" {
		m.floats = grow(m.floats, to-from)
		if err := w.ReadNumbers(s, factor, m.floats, from, to); err != nil {
			return err
		}
		for i, row := range m.Row {
			dst[i] = m.floats[row]
		}
	} else {
		for i := range m.Row {
			dst[i] = numberInJSON(m.value(i, &field), field.function)
		}
	}
	if field.Times == nil {
		return nil
	}
	others := make([]float64, len(dst))
	if err := m.Numbers(w, s, *field.Times, others, from, to); err != nil {
		return err
	}
	for i, v := range others {
		dst[i] *= v
	}
	return nil
}

// numberInJSON returns the number that a query sees in a JSON value, or NaN.
func numberInJSON(raw []byte, f *function) float64 {
	if f == nil {
		if v, ok := shortNumber(raw); ok {
			return v
		}
	}
	v := fromJSON(raw)
	if f != nil {
		v = f.apply(v)
	}
	if str, ok := v.(string); ok {
		return value.NumberIn([]byte(str))
	}
	return value.Float(v)
}

// ofJSON returns the group of a JSON value, or of what a function makes of it.
func (g *Groups) ofJSON(value []byte, f *function) uint32 {
	if f == nil && len(value) > 0 && value[0] == '"' {
		return g.str(batch.KindString, unquote(value))
	}
	v := fromJSON(value)
	if f != nil {
		v = f.apply(v)
	}
	return g.Of(v)
}

// Members adds the combination of some fields for each member to dst, which has room for them.
func (t *Tuples) Members(w *Worker, s *segment.Section, fields []Field, m *Members, dst []uint32, from, to int) error {
	for f := range fields {
		t.cols[f] = grow(t.cols[f], len(m.Row))
		if err := m.Groups(w, s, t.fields[f], fields[f], t.cols[f], from, to); err != nil {
			return err
		}
	}
	t.combine(dst)
	return nil
}

// sumOfMembers writes the sum over the members in each row to out; NaN if none has a number.
func (w *Worker) sumOfMembers(s *segment.Section, field Field, out []float64, from, to int) error {
	m := NewMembers([]Field{field}, func(string) *Filter { return field.Keep })
	if err := m.Read(w, s, nil, from, to); err != nil {
		return err
	}
	numbers := make([]float64, len(m.Row))
	if err := m.Numbers(w, s, field, numbers, from, to); err != nil {
		return err
	}
	for i := range out {
		out[i] = math.NaN()
	}
	for i, v := range numbers {
		if v != v {
			continue
		}
		if total := &out[m.Row[i]]; *total == *total {
			*total += v
		} else {
			*total = v
		}
	}
	return nil
}

// holds evaluates a condition of Compiler.Members for one member.
func (f *Filter) holds(member []byte) bool {
	switch f.op {
	case opNot:
		return !f.kids[0].holds(member)
	case opAnd:
		for _, kid := range f.kids {
			if !kid.holds(member) {
				return false
			}
		}
		return true
	case opOr:
		for _, kid := range f.kids {
			if kid.holds(member) {
				return true
			}
		}
		return false
	}
	value := memberOf(member, f.field.Member)
	if f.field.function != nil {
		return f.test.acceptsValue(f.field.function.apply(fromJSON(value)))
	}
	return f.test.acceptsJSON(value)
}

// acceptsJSON tests a JSON value; nil is a missing one.
func (t *Test) acceptsJSON(value []byte) bool {
	switch {
	case len(value) == 0:
		return false
	case value[0] == 'n':
		return t.Null
	case isFullObject(value):
		return t.Object
	}
	return t.acceptsValue(fromJSON(value))
}

// acceptsValue tests a value of a type that Groups.Value returns.
func (t *Test) acceptsValue(v any) bool {
	switch v := v.(type) {
	case string:
		return t.String != nil && t.String([]byte(v))
	case value.Label:
		return t.String != nil && t.String([]byte(v.Text))
	case float64:
		return t.Number != nil && t.Number(v)
	case int64:
		return t.Int != nil && t.Int(v)
	case value.BigInt:
		if t.Big != nil {
			return t.Big(v)
		}
		return t.Number != nil && t.Number(v.Num)
	case bool:
		return t.Bool != nil && t.Bool(v)
	case value.RawJSON:
		return t.JSON != nil && t.JSON([]byte(v))
	}
	return false
}

// fromJSON returns the raw that a query sees: nil for a missing raw, null, and objects with members.
func fromJSON(raw []byte) any {
	if len(raw) == 0 {
		return nil
	}
	switch raw[0] {
	case '"':
		return string(unquote(raw))
	case 't', 'f':
		return raw[0] == 't'
	case 'n':
		return nil
	case '[', '{':
		if isFullObject(raw) {
			return nil
		}
		return value.RawJSON(raw)
	}
	return value.ParseNumber(raw)
}

func isFullObject(value []byte) bool {
	return value[0] == '{' && value[skipSpace(value, 1)] != '}'
}

// The functions below read JSON that was checked when it was stored.

// eachMember calls f with the members of an array until it returns false. Other values have no members.
func eachMember(array []byte, f func(member []byte) (more bool)) {
	for i := firstMember(array); i < len(array) && array[i] != ']'; {
		end := skipValue(array, i)
		if !f(array[i:end]) {
			return
		}
		i = nextMember(array, end)
	}
}

// firstMember returns the index of the first member of an array, or of the closing bracket. Other values have none.
func firstMember(array []byte) int {
	if len(array) == 0 || array[0] != '[' {
		return len(array)
	}
	return skipSpace(array, 1)
}

// nextMember returns the index of the value after the one that ends at i, or of the closing bracket.
func nextMember(str []byte, i int) int {
	i = skipSpace(str, i)
	if i < len(str) && str[i] == ',' {
		return skipSpace(str, i+1)
	}
	return i
}

// memberOf follows keys into nested objects. It returns nil if there is no such value.
func memberOf(value []byte, keys []string) []byte {
	for _, key := range keys {
		if len(value) == 0 || value[0] != '{' {
			return nil
		}
		value = valueOfKey(value, key)
	}
	return value
}

func valueOfKey(object []byte, key string) []byte {
	i := skipSpace(object, 1)
	for i < len(object) && object[i] == '"' {
		found, from, to := keyValue(object, i)
		if string(found) == key {
			return object[from:to]
		}
		i = nextMember(object, to)
	}
	return nil
}

// keyValue returns the key at i in an object, and where its value is.
func keyValue(object []byte, i int) (key []byte, from, to int) {
	end, isEscaped := skipString(object, i)
	key = object[i+1 : end-1]
	if isEscaped {
		key = unquote(object[i:end])
	}
	colon := skipSpace(object, end)
	from = skipSpace(object, colon+1)
	return key, from, skipValue(object, from)
}

func skipSpace(str []byte, i int) int {
	for i < len(str) && (str[i] == ' ' || str[i] == '\n' || str[i] == '\t' || str[i] == '\r') {
		i++
	}
	return i
}

// skipString returns the index after the string at i, and whether it has escapes.
func skipString(str []byte, i int) (end int, isEscaped bool) {
	i++
	if n := bytes.IndexByte(str[i:], '"'); n >= 0 && bytes.IndexByte(str[i:i+n], '\\') < 0 {
		return i + n + 1, false
	}
	for ; i < len(str) && str[i] != '"'; i++ {
		if str[i] == '\\' {
			isEscaped = true
			i++
		}
	}
	return i + 1, isEscaped
}

// endOfString returns the index after the string at i.
func endOfString(str []byte, i int) int {
	if n := bytes.IndexByte(str[i+1:], '"'); n >= 0 && str[i+n] != '\\' {
		return i + n + 2
	}
	end, _ := skipString(str, i)
	return end
}

// skipValue returns the index after the value at i.
func skipValue(str []byte, i int) int {
	switch c := str[i]; {
	case c == '"':
		return endOfString(str, i)
	case c != '[' && c != '{':
		for i < len(str) && !isJSONEnd(str[i]) {
			i++
		}
		return i
	}
	depth := 0
	for i < len(str) {
		switch str[i] {
		case '"':
			i = endOfString(str, i)
			continue
		case '[', '{':
			depth++
		case ']', '}':
			depth--
			if depth == 0 {
				return i + 1
			}
		}
		i++
	}
	return len(str)
}

func isJSONEnd(c byte) bool {
	switch c {
	case ',', ']', '}', ' ', '\n', '\t', '\r':
		return true
	}
	return false
}

// shortNumber reads a number of up to 15 digits without an exponent; ok is false for anything else. Its digits and the
// power of ten are exact, and so their quotient is the nearest float64.
func shortNumber(str []byte) (v float64, ok bool) {
	digits := str
	if len(str) > 0 && str[0] == '-' {
		digits = str[1:]
	}
	const mostDigits = 15
	if len(digits) == 0 || len(digits) > mostDigits+1 {
		return 0, false
	}
	whole := int64(0)
	scale := 0.0 // 0 before the point
	for _, c := range digits {
		switch {
		case c >= '0' && c <= '9':
			whole = whole*10 + int64(c-'0')
			scale *= 10
		case c == '.' && scale == 0:
			scale = 1
		default:
			return 0, false
		}
	}
	if scale == 0 {
		scale = 1
		if len(digits) > mostDigits {
			return 0, false
		}
	}
	v = float64(whole) / scale
	if len(digits) < len(str) {
		v = -v + 0 // no negative zero
	}
	return v, true
}

// unquote returns the content of a JSON string. Most have no escapes and share its memory.
func unquote(str []byte) []byte {
	for _, c := range str {
		if c == '\\' {
			var s string
			if json.Unmarshal(str, &s) != nil {
				return nil
			}
			return []byte(s)
		}
	}
	return str[1 : len(str)-1]
}
