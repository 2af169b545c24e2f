package segment

import (
	"encoding/binary"
	"slices"

	"spoor/segment/batch"
	"spoor/segment/encoding"
)

// The directory stores how many rows have each value of a column, if there are few distinct values.
// Counts with a condition, and conditions that no row or every row matches, then need no row. Other
// conditions are evaluated on the encoded codes.

const (
	// maxValues is the maximum number of distinct values with counts, including no value.
	maxValues = 256
	// rowsPerValue is the minimum number of rows per distinct value, so that the counts take at
	// most about an eighth of a byte per row.
	rowsPerValue = 16
)

// values holds the codes of a column in ascending order, 0 for no value, and the number of rows of
// each.
type values struct {
	codes []uint32
	rows  []uint32
}

// counted reports whether a column gets counts. Only columns that conditions use do.
func counted(kind batch.Kind, form byte) bool {
	return (form == formCodes || form == formDict) && (kind < kindReceived || kind == kindSource)
}

// append appends
//
//	| uvarint values, 0: not counted | lane of codes | lane of rows |
func (v *values) append(dst []byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(v.codes)))
	if len(v.codes) == 0 {
		return dst
	}
	return encoding.AppendLane(encoding.AppendLane(dst, v.codes, false), v.rows, false)
}

// readValues reads what append appended, for column c of a section of rows rows.
func readValues(l *encoding.Lane, c *column, rows int) {
	n := l.Count(maxValues)
	if n == 0 || l.Err() != nil {
		return
	}
	v := values{make([]uint32, n), make([]uint32, n)}
	_ = encoding.ReadInts(l, v.codes)
	_ = encoding.ReadInts(l, v.rows)
	sum := uint64(0)
	for i, code := range v.codes {
		if i > 0 && code <= v.codes[i-1] || v.rows[i] == 0 {
			l.Fail()
			return
		}
		sum += uint64(v.rows[i])
	}
	if present := rows - v.of(0); sum != uint64(rows) || present != c.present {
		l.Fail()
		return
	}
	c.values = v
}

// of returns the number of rows with a code.
func (v *values) of(code uint32) int {
	if i, ok := slices.BinarySearch(v.codes, code); ok {
		return int(v.rows[i])
	}
	return 0
}

// tally counts the codes of sections.
type tally struct {
	rows []uint32 // by code; all zero between sections
	seen []uint32 // codes with a nonzero count
}

// denseCodes is the code up to which rows are counted in a table.
const denseCodes = 4096

// count returns the number of rows with a value, and the values if there are few.
func (t *tally) count(codes []uint32) (present int, v values) {
	few := min(maxValues, len(codes)/rowsPerValue)
	if most := encoding.Greatest(codes); int(most) < min(len(codes), denseCodes) {
		return t.dense(codes, int(most)+1, few)
	}
	for i := 0; i < len(codes); {
		code, first := codes[i], i
		for i++; i < len(codes) && codes[i] == code; i++ {
		}
		if code != 0 {
			present += i - first
		}
		if few < 0 {
			continue
		}
		if int(code) >= len(t.rows) {
			t.rows = append(t.rows, make([]uint32, int(code)+1-len(t.rows))...)
		}
		if t.rows[code] == 0 {
			if t.seen = append(t.seen, code); len(t.seen) > few {
				few = -1 // too many; count only rows with a value
			}
		}
		t.rows[code] += uint32(i - first)
	}
	if few >= 0 {
		slices.Sort(t.seen)
		v.codes, v.rows = slices.Clone(t.seen), make([]uint32, len(t.seen))
		for i, code := range t.seen {
			v.rows[i] = t.rows[code]
		}
	}
	for _, code := range t.seen {
		t.rows[code] = 0
	}
	t.seen = t.seen[:0]
	return present, v
}

// dense counts codes below n in two alternating tables, because consecutive rows often have the
// same code and would wait for each other.
func (t *tally) dense(codes []uint32, n, few int) (present int, v values) {
	if len(t.rows) < 2*n {
		t.rows = make([]uint32, 2*n)
	}
	even, odd := t.rows[:n], t.rows[n:2*n]
	for i := 0; i+1 < len(codes); i += 2 {
		even[codes[i]]++
		odd[codes[i+1]]++
	}
	if len(codes)%2 != 0 {
		even[codes[len(codes)-1]]++
	}
	distinct := 0
	for code := range even {
		if even[code] += odd[code]; even[code] > 0 {
			distinct++
		}
	}
	present = len(codes) - int(even[0])
	if distinct <= few {
		v.codes, v.rows = make([]uint32, 0, distinct), make([]uint32, 0, distinct)
		for code, rows := range even {
			if rows > 0 {
				v.codes, v.rows = append(v.codes, uint32(code)), append(v.rows, rows)
			}
		}
	}
	clear(t.rows[:2*n])
	return present, v
}

// Values returns the codes of the section in ascending order, including 0 for no value, and the
// number of rows of each. ok is false if the file has no counts: for many values, small sections,
// and files of version 1. The slices must not be modified.
func (c Column) Values() (codes, rows []uint32, ok bool) {
	return c.c.values.codes, c.c.values.rows, len(c.c.values.codes) > 0
}

// Match sets a bit in out for each of the rows [from, to) whose code, as returned by Codes, is
// marked in pass. The column must have codes, with strings in a dictionary if any. pass has an
// element for each code and for 0.
func (c Column) Match(pass []bool, out []uint64, from, to int, x *Scratch) error {
	if c.c.form != formCodes && c.c.form != formDict {
		return corrupt("column of form %d has no codes", c.c.form)
	}
	if c.c.blank != nil || c.IsShared() {
		return c.matchDecoded(pass, out, from, to, x)
	}
	return c.s.r.eachBlock(c.c, c.s.rows, from, to, func(b []byte, first, n int) error {
		x.Blocks++
		words, at := out, first-from
		inside := first >= from && first+n <= to
		if !inside {
			x.words = grow(x.words, blockRows/64)
			clear(x.words)
			words, at = x.words, 0
		}
		if err := encoding.MatchLane(encoding.NewLane(b), n, pass, words, at); err != nil {
			return corrupt("codes of column %d", c.c.path)
		}
		if !inside {
			orRows(out, words, from, to, first, n)
		}
		return nil
	})
}

// orRows sets the bits of the rows [from, to), counted from from, that are set in a block of n rows from first on.
func orRows(out, block []uint64, from, to, first, n int) {
	for row := max(first, from); row < min(first+n, to); row++ {
		at, to := row-first, row-from
		out[to>>6] |= block[at>>6] >> (at & 63) & 1 << (to & 63)
	}
}

// Count adds to rows, by code, how many of the rows [from, to) have each code, as returned by Codes, of those whose bit is
// set in selected. from must be where a block begins. rows has an element for each code and for 0.
func (c Column) Count(selected []uint64, rows []uint32, from, to int, x *Scratch) error {
	if c.c.form != formCodes && c.c.form != formDict {
		return corrupt("column of form %d has no codes", c.c.form)
	}
	if c.c.blank != nil || c.IsShared() {
		return c.countDecoded(selected, rows, from, to, x)
	}
	return c.s.r.eachBlock(c.c, c.s.rows, from, to, func(b []byte, first, n int) error {
		words := selected[(first-from)/64:]
		words = words[:min((n+63)/64, len(words))]
		if len(words)*64 < n { // the rows end within the block
			x.words = grow(x.words, blockRows/64)
			clear(x.words)
			copy(x.words, words)
			words = x.words[:(n+63)/64]
		}
		if !slices.ContainsFunc(words, func(w uint64) bool { return w != 0 }) {
			return nil
		}
		x.Blocks++
		if err := encoding.CountLane(encoding.NewLane(b), n, words, rows); err != nil {
			return corrupt("codes of column %d", c.c.path)
		}
		return nil
	})
}

// MatchNumbers sets a bit in out for each of the rows [from, to) with a number from low to high, ends included.
func (c Column) MatchNumbers(low, high float64, out []uint64, from, to int, x *Scratch) error {
	if c.c.form != formNumbers {
		return corrupt("column of form %d has no numbers", c.c.form)
	}
	if c.c.blank != nil || c.IsShared() {
		return c.matchDecodedNumbers(low, high, out, from, to, x)
	}
	return c.s.r.eachBlock(c.c, c.s.rows, from, to, func(b []byte, first, n int) error {
		x.Blocks++
		x.words = grow(x.words, blockRows/64)
		clear(x.words)
		l := encoding.NewLane(b)
		present, err := readPresence(l, n, x)
		if err != nil {
			return err
		}
		if present > 0 && encoding.MatchFloats(l, present, low, high, x.words, 0, &x.ints) != nil {
			return corrupt("numbers of column %d", c.c.path)
		}
		if present < n {
			scatter(x.words, x.codes)
		}
		if first >= from && first+n <= to {
			encoding.OrBits(out, first-from, x.words[:(n+63)/64])
		} else {
			orRows(out, x.words, from, to, first, n)
		}
		return nil
	})
}

// scatter moves the bits of the rows with a value, which are the first ones, to these rows. has is 1 for them, 0 for others.
func scatter(words []uint64, has []uint32) {
	var packed [blockRows / 64]uint64
	copy(packed[:], words)
	clear(words)
	at := uint32(0)
	for i, some := range has {
		bit := packed[at>>6&(blockRows/64-1)] >> (at & 63) & uint64(some)
		words[i>>6] |= bit << (i & 63)
		at += some
	}
}

// Section returns the section of the column.
func (c Column) Section() *Section { return c.s }
