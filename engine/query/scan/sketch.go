package scan

import (
	"hash/maphash"
	"math/bits"

	"spoor/segment"
	"spoor/segment/batch"
)

// Sketch counts the strings of a column by their hash, in memory that does not depend on how many different ones there are.
// Strings share counters, so a counter is an upper bound for each of its strings: a count-min sketch with one row (Cormode and
// Muthukrishnan, 2005). It is not safe for concurrent use.
type Sketch struct {
	counters []int64
	// Others is at least the number of rows whose value is not a string.
	Others int

	// Rows with a dictionary are counted by code first, so that each text is hashed once.
	dict   *batch.Strings
	byCode []uint32
	rows   []uint32
}

// The size of a sketch.
const (
	rowsPerCounter = 32
	maxCounters    = 1 << 20
)

// sketchSeed is that of all sketches, so that they can be merged.
var sketchSeed = maphash.MakeSeed()

// NewSketch returns an empty sketch for about so many rows.
func NewSketch(rows int) *Sketch {
	return &Sketch{counters: make([]int64, min(1<<bits.Len(uint(rows/rowsPerCounter+63)), maxCounters))}
}

// Add counts the values at a path in the rows [from, to) of a part. from must be where a block begins.
func (k *Sketch) Add(w *Worker, p Part, path string, from, to int) error {
	columns, err := p.S.Columns(path)
	if err != nil {
		return err
	}
	for _, c := range columns {
		switch c.Kind() {
		case batch.KindNull:
		case batch.KindString:
			if err := k.addStrings(w, c, p.Where, from, to); err != nil {
				return err
			}
		default:
			k.Others += min(c.Present(), to-from)
		}
	}
	return nil
}

func (k *Sketch) addStrings(w *Worker, c segment.Column, where *Filter, from, to int) (err error) {
	var selected Bits
	if where != nil {
		if selected, err = w.Select(where, c.Section(), from, to); err != nil {
			return err
		}
	}
	for first := from; first < to; first += segment.BlockRows {
		end := min(first+segment.BlockRows, to)
		var rows []uint32
		if where != nil {
			k.rows = selected.AppendRows(k.rows[:0], first-from, end-from)
			if rows = k.rows; len(rows) == 0 {
				continue
			}
		}
		codes, strs, err := w.readCodes(c, rows, first, end)
		if err != nil {
			return err
		}
		if strs != k.dict {
			k.flush()
			k.dict = strs
			k.byCode = grow(k.byCode, strs.Len()+1)
			clear(k.byCode)
		}
		byCode := k.byCode
		for _, code := range codes {
			byCode[code]++
		}
	}
	return nil
}

// AddString adds rows that were counted elsewhere.
func (k *Sketch) AddString(str string, rows int64) { k.counters[k.counterOf([]byte(str))] += rows }

// flush moves the counts by code to the counters.
func (k *Sketch) flush() {
	if k.dict == nil {
		return
	}
	for i, rows := range k.byCode[1:] {
		if rows > 0 {
			k.counters[k.counterOf(k.dict.At(i))] += int64(rows)
		}
	}
	k.dict = nil
}

func (k *Sketch) counterOf(str []byte) int {
	return int(maphash.Bytes(sketchSeed, str)) & (len(k.counters) - 1)
}

// Counters returns the counters, which must not be changed.
func (k *Sketch) Counters() []int64 {
	k.flush()
	return k.counters
}

// Merge adds another sketch for the same number of rows.
func (k *Sketch) Merge(o *Sketch) {
	for i, n := range o.Counters() {
		k.counters[i] += n
	}
	k.Others += o.Others
}

// Candidates returns a test that passes all strings with at least so many rows, some other strings, and all values of other types.
func (k *Sketch) Candidates(rows int64) Test {
	frequent := Bits{}.resize(len(k.counters))
	for i, n := range k.Counters() {
		if n >= rows {
			frequent.Set(i)
		}
	}
	test := AnyValue()
	test.String = func(str []byte) bool { return frequent.Has(k.counterOf(str)) }
	return test
}
