package segment

import (
	"encoding/binary"
	"hash/crc32"
	"math"

	"spoor/segment/batch"
	"spoor/segment/encoding"
)

// Encodings of a column.
const (
	formCodes   = 0 // lanes of codes whose meaning depends on the kind
	formDict    = 1 // lanes of codes: 0 is absent, otherwise 1 + index into the file's dictionary of the path and kind
	formPlain   = 2 // inline strings
	formNumbers = 3
	formInts    = 4
)

func crc32Update(sum uint32, b []byte) uint32 { return crc32.Update(sum, castagnoli, b) }

// column locates a column of a section.
type column struct {
	path     uint32 // index into the file's paths
	kind     batch.Kind
	form     byte
	present  int // number of rows with a value
	off      uint64
	pages    []uint32 // sizes of consecutive pages, starting at off
	min, max float64  // only for formNumbers
	values   values
	blank    *blankRows // nil for a column as it is stored
	shared   []byte     // the values of a shared column, which has no pages
}

// sectionDir is the directory entry of a section. Its columns and block index are in a separate
// page that is read when the section is first used.
type sectionDir struct {
	day              int32
	name             string
	rows             int
	distinct         int // persons
	minTime, maxTime int64
	unit             uint64
	persons          ref

	byPath []Column // of properties and context, ascending by path
	paths  []uint32 // of byPath

	dir       ref // page with the fields below
	firstKeys []uint64
	columns   []column
	sharedRef ref // of length 0 if there are no shared columns

	shared *sharedColumns // while it is written, and in memory
}

type dayDir struct {
	day      int32
	from, to int // sections
	timeline column
	persons  ref // of all sections
}

type dictDir struct {
	path uint32
	kind batch.Kind
	ref  ref
}

// appendColumns appends the block index and columns of a section:
//
//	| lane of first keys, one per block | uvarint columns | columns | ref of shared columns, if any |
//
// where a column is
//
//	| kind u8 | form u8 | uvarint path | uvarint present | uvarint offset | uvarint pages | lane of page sizes |
//	| min f64 | max f64 (numbers only) | values (of columns with counts, see values.append) |
func appendColumns(dst []byte, s *sectionDir) []byte {
	dst = encoding.AppendLane(dst, s.firstKeys, false)
	dst = binary.AppendUvarint(dst, uint64(len(s.columns)))
	for i := range s.columns {
		dst = s.columns[i].append(dst)
		if c := &s.columns[i]; counted(c.kind, c.form) {
			dst = c.values.append(dst)
		}
	}
	if s.sharedRef.len > 0 {
		dst = s.sharedRef.append(dst)
	}
	return dst
}

func (c *column) append(dst []byte) []byte {
	dst = append(dst, byte(c.kind), c.form)
	dst = binary.AppendUvarint(dst, uint64(c.path))
	dst = binary.AppendUvarint(dst, uint64(c.present))
	dst = binary.AppendUvarint(dst, c.off)
	dst = binary.AppendUvarint(dst, uint64(len(c.pages)))
	dst = encoding.AppendLane(dst, c.pages, false)
	if c.form == formNumbers {
		dst = binary.LittleEndian.AppendUint64(dst, math.Float64bits(c.min))
		dst = binary.LittleEndian.AppendUint64(dst, math.Float64bits(c.max))
	}
	return dst
}

func readColumn(l *encoding.Lane, c *column, rows int) {
	c.kind, c.form = batch.Kind(l.Byte()), l.Byte()
	c.path = uint32(l.Count(math.MaxInt32))
	c.present = l.Count(rows)
	c.off = l.Uvarint()
	c.pages = make([]uint32, l.Count(pagesOf(rows)))
	_ = encoding.ReadInts(l, c.pages)
	if c.form == formNumbers {
		if b := l.Bytes(16); b != nil {
			c.min = math.Float64frombits(binary.LittleEndian.Uint64(b))
			c.max = math.Float64frombits(binary.LittleEndian.Uint64(b[8:]))
		}
	}
}

func blocksOf(rows int) int { return (rows + blockRows - 1) / blockRows }
func pagesOf(rows int) int  { return (rows + blockRows*pageBlocks - 1) / (blockRows * pageBlocks) }

// The footer:
//
//	| first, last, identity index uvarint | min, max receivedAt: in the engine's manifest |
//	| text ids u8 | names: uvarint count, text lane | paths likewise |
//	| uvarint sections, each: varint day gap, uvarint name, rows, persons, varint min time, uvarint
//	|   max-min time, unit, ref persons, ref columns |
//	| uvarint days, each: varint day gap, uvarint first section, sections, column timeline, ref persons |
//	| uvarint dictionaries, each: uvarint path, kind u8, ref |
//	| uvarint id blocks, each: uvarint rows, uvarint UUIDs, ref places, pages: first Lo u64, ref | ref filter |
//	| uvarint shared columns; if any: lane by path, 1 if it has some |
func (w *Writer) appendFooter(dst []byte, meta Meta) []byte {
	for i := range w.sections {
		s := &w.sections[i]
		if s.shared != nil {
			s.sharedRef = w.writeShared(s.shared)
		}
		s.dir = w.region(appendColumns(nil, s))
	}
	dst = binary.AppendUvarint(dst, meta.FirstIndex)
	dst = binary.AppendUvarint(dst, meta.LastIndex)
	dst = binary.AppendUvarint(dst, meta.IdentityIndex)
	stringIDs := byte(0)
	if w.stringIDs {
		stringIDs = 1
	}
	dst = append(dst, stringIDs)
	nameIdx := map[string]uint64{}
	var names []string
	for i := range w.sections {
		if _, ok := nameIdx[w.sections[i].name]; !ok {
			nameIdx[w.sections[i].name] = uint64(len(names))
			names = append(names, w.sections[i].name)
		}
	}
	dst = w.appendStrings(dst, names)
	dst = w.appendStrings(dst, w.paths)
	dst = binary.AppendUvarint(dst, uint64(len(w.sections)))
	day := int32(0)
	for i := range w.sections {
		s := &w.sections[i]
		dst = binary.AppendVarint(dst, int64(s.day-day))
		day = s.day
		dst = binary.AppendUvarint(dst, nameIdx[s.name])
		dst = binary.AppendUvarint(dst, uint64(s.rows))
		dst = binary.AppendUvarint(dst, uint64(s.distinct))
		dst = binary.AppendVarint(dst, s.minTime)
		dst = binary.AppendUvarint(dst, uint64(s.maxTime-s.minTime))
		dst = binary.AppendUvarint(dst, s.unit)
		dst = s.dir.append(s.persons.append(dst))
	}
	dst = binary.AppendUvarint(dst, uint64(len(w.days)))
	day = 0
	for i := range w.days {
		d := &w.days[i]
		dst = binary.AppendVarint(dst, int64(d.day-day))
		day = d.day
		dst = binary.AppendUvarint(dst, uint64(d.from))
		dst = binary.AppendUvarint(dst, uint64(d.to-d.from))
		dst = d.persons.append(d.timeline.append(dst))
	}
	dst = binary.AppendUvarint(dst, uint64(len(w.dicts)))
	for _, d := range w.dicts {
		dst = binary.AppendUvarint(dst, uint64(d.path))
		dst = d.ref.append(append(dst, byte(d.kind)))
	}
	dst = binary.AppendUvarint(dst, uint64(len(w.ids)))
	for _, d := range w.ids {
		dst = binary.AppendUvarint(dst, uint64(d.rows))
		dst = binary.AppendUvarint(dst, uint64(d.uuids))
		dst = d.place.append(dst)
		for _, p := range d.pages {
			dst = p.ref.append(binary.LittleEndian.AppendUint64(dst, p.firstLo))
		}
	}
	dst = binary.AppendUvarint(w.filter.append(dst), uint64(w.sharing.columns))
	if w.sharing.columns > 0 {
		dst = encoding.AppendLane(dst, w.sharing.paths, false)
	}
	return dst
}

func (w *Writer) appendStrings(dst []byte, strs []string) []byte {
	lengths := make([]uint32, len(strs))
	var bytes []byte
	for i, t := range strs {
		lengths[i] = uint32(len(t))
		bytes = append(bytes, t...)
	}
	dst = binary.AppendUvarint(dst, uint64(len(strs)))
	return w.comp.AppendStrings(dst, lengths, bytes)
}
