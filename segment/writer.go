package segment

import (
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"

	"spoor/index"
	"spoor/segment/batch"
	"spoor/segment/encoding"
)

// Writer writes a segment: the keys first, then each column of all rows, then the ids, then Finish.
// Slices have one element per row, in the order of the layout, and are not kept. After an error all
// calls do nothing, and Finish returns the error.
type Writer struct {
	w      io.Writer
	off    uint64
	err    error
	layout *Layout

	comp  *encoding.Compressor
	keys  keyCoder
	page  []byte   // current page
	block []byte   // current block
	sizes []uint32 // sizes of the blocks in page

	paths     []string
	pathIdx   map[string]uint32
	sections  []sectionDir
	persons   []*index.Persons // by section
	days      []dayDir
	dicts     []dictDir
	ids       []idDir
	filter    ref
	stringIDs bool

	scratchInts   []int64
	scratchGaps   []uint64
	scratchFloats []float64
	scratchCodes  []uint32
	tally         tally
	dense         dense
	sharing       sharing

	memory *memory // that the segment is written to; nil for files
	shrink uint    // lets tests halve the limits so many times
}

// maxNames is the maximum number of event names, and of paths, in a segment.
const maxNames = 1 << 24

// fits reports whether a size is at most what its field holds and readers accept. Otherwise it fails the segment, which would
// replace readable files.
func (w *Writer) fits(what string, size int, limit int64) bool {
	if limit >>= w.shrink; int64(size) > limit && w.err == nil {
		w.err = fmt.Errorf("%d %s exceed the limit of %d in one file; lower --memory, or delete the events of the person who has most of them",
			size, what, limit)
	}
	return w.err == nil
}

// NewWriter starts a segment with the rows of layout.
func NewWriter(w io.Writer, layout *Layout) *Writer { return newWriter(w, layout, nil) }

func newWriter(w io.Writer, layout *Layout, m *memory) *Writer {
	wr := &Writer{w: w, layout: layout, comp: encoding.NewCompressor(), pathIdx: map[string]uint32{}, memory: m}
	wr.write(appendHeader(nil))
	wr.sections = make([]sectionDir, len(layout.Sections))
	wr.persons = make([]*index.Persons, len(layout.Sections))
	for s := range layout.Sections {
		wr.writeKeys(s)
	}
	for d := range layout.Days {
		wr.writeDay(&layout.Days[d])
	}
	return wr
}

func (w *Writer) write(b []byte) {
	if w.err != nil {
		return
	}
	if _, err := w.w.Write(b); err != nil {
		w.err = err
		return
	}
	w.off += uint64(len(b))
}

// region writes b as a region with its own checksum.
func (w *Writer) region(b []byte) ref {
	w.fits("bytes of a region", len(b), math.MaxInt32)
	r := ref{off: w.off, len: uint32(len(b)), crc: checksum(b)}
	w.write(b)
	return r
}

// endBlock adds w.block to the page.
func (w *Writer) endBlock() {
	w.sizes = append(w.sizes, uint32(len(w.block)))
	w.page = append(w.page, w.block...)
	w.block = w.block[:0]
}

// endPage writes the page and returns its size in the file:
//
//	| uvarint blocks | lane of block sizes | blocks | CRC32C u32 |
func (w *Writer) endPage() uint32 {
	head := binary.AppendUvarint(nil, uint64(len(w.sizes)))
	head = encoding.AppendLane(head, w.sizes, false)
	sum := checksum(head)
	sum = crc32Update(sum, w.page)
	w.page = binary.LittleEndian.AppendUint32(w.page, sum)
	w.write(head)
	w.write(w.page)
	w.fits("bytes of a page", len(head)+len(w.page), math.MaxUint32)
	size := uint32(len(head) + len(w.page))
	w.page, w.sizes = w.page[:0], w.sizes[:0]
	return size
}

// pages writes the rows [from, to) in blocks and pages. block fills w.block.
func (w *Writer) pages(from, to int, block func(from, to int)) column {
	c := column{off: w.off}
	for at := from; at < to && w.err == nil; at += blockRows {
		block(at, min(at+blockRows, to))
		w.endBlock()
		if len(w.sizes) == pageBlocks || at+blockRows >= to {
			c.pages = append(c.pages, w.endPage())
		}
	}
	return c
}

func (w *Writer) writeKeys(s int) {
	span := &w.layout.Sections[s]
	dir := &w.sections[s]
	keys := w.layout.Keys[span.From:span.To]
	dir.day = span.Day
	dir.name = span.Name
	dir.rows = len(keys)
	dir.unit = timeUnit(keys)
	dir.minTime, dir.maxTime = math.MaxInt64, math.MinInt64
	var persons []uint32
	for i, k := range keys {
		if p := KeyPerson(k); i == 0 || p != persons[len(persons)-1] {
			persons = append(persons, p)
		}
		t := KeyTime(k, span.Day)
		dir.minTime, dir.maxTime = min(dir.minTime, t), max(dir.maxTime, t)
	}
	c := w.pages(0, len(keys), func(from, to int) {
		dir.firstKeys = append(dir.firstKeys, keys[from])
		w.block = w.keys.appendBlock(w.block, keys[from:to], dir.unit)
	})
	c.kind, c.present = kindKeys, len(keys)
	dir.columns = append(dir.columns, c)
	w.persons[s] = index.NewPersons(persons)
	dir.persons = w.region(w.persons[s].AppendTo(nil))
	dir.distinct = len(persons)
}

func (w *Writer) writeDay(d *DaySpan) {
	dir := dayDir{day: d.Day, from: d.From, to: d.To}
	dir.timeline = w.pages(0, len(d.Timeline), func(from, to int) {
		w.block = encoding.AppendLane(w.block, d.Timeline[from:to], false)
	})
	dir.timeline.present = len(d.Timeline)
	sets := make([]*index.Persons, 0, d.To-d.From)
	for s := d.From; s < d.To; s++ {
		if !strings.HasPrefix(w.sections[s].name, ErasedPrefix) {
			sets = append(sets, w.persons[s])
		}
	}
	dir.persons = w.region(index.Union(sets...).AppendTo(nil))
	clear(w.persons[d.From:d.To])
	w.days = append(w.days, dir)
}

// section adds a column to section s unless it is empty.
func (w *Writer) section(s int, c column) {
	if c.present > 0 {
		w.sections[s].columns = append(w.sections[s].columns, c)
	}
}

func (w *Writer) path(path string) uint32 {
	i, ok := w.pathIdx[path]
	if !ok {
		i = uint32(len(w.paths))
		w.pathIdx[path] = i
		w.paths = append(w.paths, path)
		w.sharing.paths = append(w.sharing.paths, 0)
	}
	return i
}

// Received writes the time of receipt of every row.
func (w *Writer) Received(micros []int64) {
	for s, span := range w.layout.Sections {
		c := w.pages(span.From, span.To, func(from, to int) {
			w.block = appendScaled(w.block, micros[from:to], &w.scratchInts)
		})
		c.kind, c.present = kindReceived, span.To-span.From
		w.section(s, c)
	}
}

// appendScaled appends times as a unit byte (1: milliseconds) and a lane.
func appendScaled(dst []byte, micros []int64, scratch *[]int64) []byte {
	v := (*scratch)[:0]
	for _, t := range micros {
		if t%1000 != 0 {
			return encoding.AppendLane(append(dst, 0), micros, false)
		}
		v = append(v, t/1000)
	}
	*scratch = v
	return encoding.AppendLane(append(dst, 1), v, false)
}

// Users writes the engine's reference to the userId of each row, 0 for none.
func (w *Writer) Users(refs []uint32) { w.codes("", kindUser, refs, formCodes) }

// Anons writes the engine's reference to the anonymousId of each row, 0 for none.
func (w *Writer) Anons(refs []uint32) { w.codes("", kindAnon, refs, formCodes) }

// Sources writes the source of each row: 0 for none, otherwise 1 + index into dict.
func (w *Writer) Sources(codes []uint32, dict *batch.Strings) { w.Text("", kindSource, codes, dict) }

// Shapes writes the shape of each row, like Sources.
func (w *Writer) Shapes(codes []uint32, dict *batch.Strings) { w.Text("", kindShape, codes, dict) }

// Bools writes a column of booleans: 0 for no value, 1 false, 2 true.
func (w *Writer) Bools(path string, codes []uint32) { w.codes(path, batch.KindBool, codes, formCodes) }

// Nulls writes 1 for rows with an explicit null, otherwise 0.
func (w *Writer) Nulls(path string, codes []uint32) { w.codes(path, batch.KindNull, codes, formCodes) }

func (w *Writer) codes(path string, kind batch.Kind, codes []uint32, form byte) {
	for s, span := range w.spans() {
		present, values := w.tally.count(codes[span.From:span.To])
		if present == 0 {
			continue
		}
		c := w.pages(span.From, span.To, func(from, to int) {
			if counted(kind, form) {
				w.block = encoding.AppendCodes(w.block, codes[from:to])
			} else {
				w.block = encoding.AppendLane(w.block, codes[from:to], false)
			}
		})
		c.path = w.path(path)
		c.kind = kind
		c.form = form
		c.present = present
		c.values = values
		w.section(s, c)
	}
}

// Text writes a text column: 0 for no value, otherwise 1 + index into dict. It is stored with a
// dictionary if that is smaller.
func (w *Writer) Text(path string, kind batch.Kind, codes []uint32, dict *batch.Strings) {
	if w.fitsStrings(path, dict) {
		w.text(path, kind, codes, dict, nil)
	}
}

// fitsStrings fails the segment if the offsets of dict have wrapped.
func (w *Writer) fitsStrings(path string, dict *batch.Strings) bool {
	return int64(len(dict.Bytes)) <= int64(math.MaxUint32)>>w.shrink || w.fits("bytes of distinct strings in "+path, len(dict.Bytes), math.MaxUint32)
}

// text is Text for a column that also has the codes rare in shared columns. It returns the form. If that has a dictionary, it
// changes rare to its codes.
func (w *Writer) text(path string, kind batch.Kind, codes []uint32, dict *batch.Strings, rare []uint64) (form byte) {
	present, distinct := 0, 0
	remap := make([]uint32, dict.Len()+1) // given code to code in the file, by first use
	use := func(c uint32) {
		present++
		if remap[c] == 0 {
			distinct++
			remap[c] = uint32(distinct)
		}
	}
	for _, span := range w.spans() {
		for _, c := range codes[span.From:span.To] {
			if c != 0 {
				use(c)
			}
		}
	}
	if present == 0 && len(rare) < minOwnValues {
		return formPlain
	}
	for _, c := range rare {
		use(uint32(c))
	}
	isLarge := len(dict.Bytes) > encoding.MaxStringBytes>>w.shrink // for a dictionary
	if (distinct > 64 && distinct*2 > present || isLarge) && w.memory == nil {
		w.plain(path, kind, codes, dict)
		return formPlain
	}
	used := make([]uint32, distinct)
	for given, c := range remap {
		if c != 0 {
			used[c-1] = uint32(given - 1)
		}
	}
	w.dictionary(path, kind, dict, used)
	mapped := grow(w.scratchCodes, len(codes))
	w.scratchCodes = mapped
	for _, span := range w.spans() {
		for i, c := range codes[span.From:span.To] {
			mapped[span.From+i] = remap[c]
		}
	}
	for i, c := range rare {
		rare[i] = uint64(remap[c])
	}
	w.codes(path, kind, mapped, formDict)
	return formDict
}

// dictionary writes the strings of dict that are used.
func (w *Writer) dictionary(path string, kind batch.Kind, dict *batch.Strings, used []uint32) {
	if w.memory != nil {
		strs := &batch.Strings{Off: make([]uint32, 0, len(used)+1)}
		for _, d := range used {
			strs.Append(dict.At(int(d)))
		}
		w.memory.strs.Store(dictKey{w.path(path), kind}, strs)
		return
	}
	lengths := make([]uint32, len(used))
	var bytes []byte
	for i, d := range used {
		t := dict.At(int(d))
		lengths[i] = uint32(len(t))
		bytes = append(bytes, t...)
	}
	body := binary.AppendUvarint(nil, uint64(len(used)))
	body = w.comp.AppendStrings(body, lengths, bytes)
	w.dicts = append(w.dicts, dictDir{path: w.path(path), kind: kind, ref: w.region(body)})
}

// plain writes strings that rarely repeat:
//
//	| lane of 0 absent, 1 present | lane of lengths | blob |
func (w *Writer) plain(path string, kind batch.Kind, codes []uint32, dict *batch.Strings) {
	var has, lengths []uint32
	var bytes []byte
	for s, span := range w.spans() {
		present := 0
		for _, c := range codes[span.From:span.To] {
			if c != 0 {
				present++
			}
		}
		if present == 0 {
			continue
		}
		c := w.pages(span.From, span.To, func(from, to int) {
			has = has[:0]
			lengths = lengths[:0]
			size := 0
			for _, c := range codes[from:to] {
				if c == 0 {
					has = append(has, 0)
					continue
				}
				n := len(dict.At(int(c - 1)))
				has = append(has, 1)
				lengths = append(lengths, uint32(n))
				size += n
			}
			if !w.fits("bytes of strings in a block of "+path, size, encoding.MaxStringBytes) {
				return
			}
			bytes = slices.Grow(bytes[:0], size) // megabytes of long strings would be copied many times
			for _, c := range codes[from:to] {
				if c != 0 {
					bytes = append(bytes, dict.At(int(c-1))...)
				}
			}
			w.block = encoding.AppendLane(w.block, has, false)
			w.block = w.comp.AppendStrings(w.block, lengths, bytes)
		})
		c.path = w.path(path)
		c.kind = kind
		c.form = formPlain
		c.present = present
		w.section(s, c)
	}
}

// Numbers writes a column of numbers. NaN means no value.
//
//	| lane of 0 absent, 1 present | float lane of the present |
func (w *Writer) Numbers(path string, vals []float64) {
	var has []uint32
	for s, span := range w.spans() {
		present := 0
		lo, hi := math.Inf(1), math.Inf(-1)
		for _, v := range vals[span.From:span.To] {
			if v == v {
				present++
				lo, hi = min(lo, v), max(hi, v)
			}
		}
		if present == 0 {
			continue
		}
		c := w.pages(span.From, span.To, func(from, to int) {
			has = has[:0]
			dense := w.scratchFloats[:0]
			for _, v := range vals[from:to] {
				if v == v {
					has = append(has, 1)
					dense = append(dense, v)
				} else {
					has = append(has, 0)
				}
			}
			w.scratchFloats = dense
			w.block = encoding.AppendLane(w.block, has, false)
			w.block = encoding.AppendFloats(w.block, dense, &w.scratchInts)
		})
		c.path = w.path(path)
		c.kind = batch.KindNumber
		c.form = formNumbers
		c.present = present
		c.min = lo
		c.max = hi
		w.section(s, c)
	}
}

// Ints writes a column of integers beyond 2^53. present says which rows have one.
func (w *Writer) Ints(path string, vals []int64, present []bool) {
	var has []uint32
	for s, span := range w.spans() {
		count := 0
		for _, p := range present[span.From:span.To] {
			if p {
				count++
			}
		}
		if count == 0 {
			continue
		}
		c := w.pages(span.From, span.To, func(from, to int) {
			has = has[:0]
			dense := w.scratchInts[:0]
			for i := from; i < to; i++ {
				if present[i] {
					has = append(has, 1)
					dense = append(dense, vals[i])
				} else {
					has = append(has, 0)
				}
			}
			w.scratchInts = dense
			w.block = encoding.AppendLane(w.block, has, false)
			w.block = encoding.AppendLane(w.block, dense, false)
		})
		c.path = w.path(path)
		c.kind = batch.KindInt
		c.form = formInts
		c.present = count
		w.section(s, c)
	}
}

// Err returns the error that Finish will return, if there is one already.
func (w *Writer) Err() error { return w.err }

// Meta is what the engine stores in the file's footer.
type Meta struct {
	// FirstIndex and LastIndex delimit the log entries whose rows are in the file.
	FirstIndex, LastIndex uint64
	// IdentityIndex is the number of merges of persons that the file reflects.
	IdentityIndex uint64
}

// Finish writes the directory and returns the file size.
func (w *Writer) Finish(meta Meta) (int64, error) {
	w.fits("rows", len(w.layout.Keys), math.MaxInt32)
	w.fits("paths or sections", max(len(w.paths), len(w.sections)), maxNames)
	footer := w.appendFooter(nil, meta)
	r := w.region(footer)
	w.write(appendTrailer(nil, r))
	if w.err != nil {
		return 0, fmt.Errorf("write segment: %w", w.err)
	}
	return int64(w.off), nil
}
