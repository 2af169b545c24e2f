package parquet

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/bits"
	"strings"

	"github.com/andybalholm/brotli"
	"github.com/klauspost/compress/snappy"
	"github.com/klauspost/compress/zstd"
	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/format"
)

// A file from an untrusted source can claim anything: a footer with a billion columns, a page that
// decompresses to terabytes, a run of two billion values in three bytes. The library trusts such
// counts and allocates memory for them, which recover does not catch. So untrusted files are
// validated first: the footer before the file is opened, and each row group before its rows are
// read.

// Limits for untrusted files. Reading a row group holds one page of each column in memory.
const (
	maxFooterBytes   = 32 << 20
	maxFooterStructs = 300_000 // columns of all row groups, and their metadata
	maxThriftDepth   = 16
	maxPageHeader    = 64 << 10
	maxPageBytes     = 128 << 20
	maxPageValues    = 8 << 20
	maxPagesBytes    = 1 << 30 // largest pages of all columns of a row group together
)

// ErrHostile is wrapped if a file claims implausible sizes.
var ErrHostile = errors.New("the file is corrupt or malicious")

func hostile(text string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrHostile, fmt.Sprintf(text, args...))
}

// guardFooter validates the footer.
func guardFooter(in io.ReaderAt, size int64) error {
	var tail [8]byte
	if size < 12 {
		return hostile("it has %d bytes", size)
	}
	if _, err := in.ReadAt(tail[:], size-8); err != nil {
		return fmt.Errorf("read end of Parquet file: %w", err)
	}
	n := int64(binary.LittleEndian.Uint32(tail[:]))
	if string(tail[4:]) != "PAR1" {
		return fmt.Errorf("%w: not a Parquet file, or encrypted", ErrHostile)
	}
	if n > maxFooterBytes || n > size-12 {
		return hostile("the footer has %d bytes in a file of %d, the limit is %d", n, size, maxFooterBytes)
	}
	b := make([]byte, n)
	if _, err := in.ReadAt(b, size-8-n); err != nil {
		return fmt.Errorf("read Parquet footer: %w", err)
	}
	return (&compact{b: b}).skipStruct(maxThriftDepth, nil)
}

// compact reads the Thrift compact protocol.
type compact struct {
	b       []byte
	structs int
}

func (c *compact) byte() (byte, error) {
	if len(c.b) == 0 {
		return 0, hostile("truncated data")
	}
	b := c.b[0]
	c.b = c.b[1:]
	return b, nil
}

func (c *compact) uvarint() (uint64, error) {
	n, used := binary.Uvarint(c.b)
	if used <= 0 {
		return 0, hostile("truncated number")
	}
	c.b = c.b[used:]
	return n, nil
}

func (c *compact) skip(n uint64) error {
	if n > uint64(len(c.b)) {
		return hostile("%d bytes are claimed, but only %d are left", n, len(c.b))
	}
	c.b = c.b[n:]
	return nil
}

// Types of the compact protocol.
const (
	thriftTrue, thriftFalse, thriftByte, thriftI16, thriftI32, thriftI64 = 1, 2, 3, 4, 5, 6
	thriftDouble, thriftBinary, thriftList, thriftSet, thriftMap         = 7, 8, 9, 10, 11
	thriftStruct                                                         = 12
)

// skipStruct skips a struct. field may read a field and then returns true; it may be nil.
func (c *compact) skipStruct(depth int, field func(id int16, kind byte) (read bool, err error)) error {
	if c.structs++; c.structs > maxFooterStructs || depth <= 0 {
		return hostile("more than %d fields, or nested more than %d levels deep", maxFooterStructs, maxThriftDepth)
	}
	id := int16(0)
	for {
		b, err := c.byte()
		if err != nil || b == 0 {
			return err
		}
		if delta := b >> 4; delta != 0 {
			id += int16(delta)
		} else {
			n, err := c.uvarint()
			if err != nil {
				return err
			}
			id = int16(n>>1) ^ -int16(n&1)
		}
		if field != nil {
			read, err := field(id, b&15)
			if err != nil {
				return err
			}
			if read {
				continue
			}
		}
		if err := c.skipValue(b&15, depth, false); err != nil {
			return err
		}
	}
}

func (c *compact) skipValue(kind byte, depth int, inList bool) error {
	switch kind {
	case thriftTrue, thriftFalse:
		if inList {
			return c.skip(1)
		}
		return nil
	case thriftByte:
		return c.skip(1)
	case thriftI16, thriftI32, thriftI64:
		_, err := c.uvarint()
		return err
	case thriftDouble:
		return c.skip(8)
	case thriftBinary:
		n, err := c.uvarint()
		if err != nil {
			return err
		}
		return c.skip(n)
	case thriftList, thriftSet:
		if depth <= 1 {
			return hostile("lists that are nested more than %d levels deep", maxThriftDepth)
		}
		b, err := c.byte()
		if err != nil {
			return err
		}
		n := uint64(b >> 4)
		if n == 15 {
			if n, err = c.uvarint(); err != nil {
				return err
			}
		}
		if n > uint64(len(c.b)) {
			return hostile("a list of %d elements in %d bytes", n, len(c.b))
		}
		for range n {
			if err := c.skipValue(b&15, depth-1, true); err != nil {
				return err
			}
		}
		return nil
	case thriftStruct:
		return c.skipStruct(depth-1, nil)
	}
	return hostile("unknown field type %d", kind) // footers contain no maps
}

// pageHead is the relevant part of a page header.
type pageHead struct {
	kind               int64 // 0 data, 2 dictionary, 3 data of version 2
	unpacked, packed   int64
	values             int64
	encoding, levels   int64
	repBytes, defBytes int64
	plain              bool // version 2: values are not compressed
	hasData            bool
	headBytes          int64
}

func (c *compact) number(into *int64) func(kind byte) (bool, error) {
	return func(kind byte) (bool, error) {
		if kind != thriftI16 && kind != thriftI32 && kind != thriftI64 {
			return false, hostile("a number has type %d", kind)
		}
		n, err := c.uvarint()
		*into = int64(n>>1) ^ -int64(n&1)
		return true, err
	}
}

func readPageHead(b []byte) (h pageHead, err error) {
	c := &compact{b: b}
	inner := func(fields map[int16]*int64, plain int16) func(byte) (bool, error) {
		return func(kind byte) (bool, error) {
			if kind != thriftStruct {
				return false, hostile("a page header has type %d", kind)
			}
			return true, c.skipStruct(maxThriftDepth, func(id int16, kind byte) (bool, error) {
				if id == plain && plain != 0 {
					h.plain = kind == thriftFalse
					return true, nil
				}
				if into := fields[id]; into != nil {
					return c.number(into)(kind)
				}
				return false, nil
			})
		}
	}
	err = c.skipStruct(maxThriftDepth, func(id int16, kind byte) (bool, error) {
		switch id {
		case 1:
			return c.number(&h.kind)(kind)
		case 2:
			return c.number(&h.unpacked)(kind)
		case 3:
			return c.number(&h.packed)(kind)
		case 5:
			h.hasData = true
			return inner(map[int16]*int64{1: &h.values, 2: &h.encoding, 3: &h.levels}, 0)(kind)
		case 7:
			return inner(map[int16]*int64{1: &h.values, 2: &h.encoding}, 0)(kind)
		case 8:
			h.hasData = true
			return inner(map[int16]*int64{1: &h.values, 4: &h.encoding, 5: &h.defBytes, 6: &h.repBytes}, 7)(kind)
		}
		return false, nil
	})
	h.headBytes = int64(len(b) - len(c.b))
	return h, err
}

// guardGroup validates the pages of a row group.
func guardGroup(in io.ReaderAt, size int64, schema *parquet.Schema, group *format.RowGroup) error {
	if group.NumRows < 0 || group.NumRows > 1<<40 {
		return hostile("%d rows", group.NumRows)
	}
	paths := schema.Columns()
	if len(paths) != len(group.Columns) {
		return hostile("%d columns, but the schema has %d", len(group.Columns), len(paths))
	}
	held := int64(0)
	for i := range group.Columns {
		leaf, ok := schema.Lookup(paths[i]...)
		if !ok {
			return hostile("a column that is missing in the schema")
		}
		levels := maxLevels{definition: leaf.MaxDefinitionLevel, repetition: leaf.MaxRepetitionLevel}
		largest, err := guardColumn(in, size, &group.Columns[i].MetaData, levels, group.NumRows)
		if err != nil {
			return fmt.Errorf("column %.200s: %w", strings.Join(paths[i], "."), err)
		}
		if held += largest; held > maxPagesBytes {
			return hostile("its pages need more than %d bytes of memory at a time", maxPagesBytes)
		}
	}
	return nil
}

// maxLevels are the largest levels of a column. Only lists have repetition levels.
type maxLevels struct{ definition, repetition int }

func guardColumn(in io.ReaderAt, size int64, m *format.ColumnMetaData, levels maxLevels,
	rows int64,
) (largest int64, err error) {
	at := m.DataPageOffset
	if d := m.DictionaryPageOffset; d != 0 { // where the library begins, wherever that is
		at = d
	}
	end := at + m.TotalCompressedSize
	if at < 4 || m.TotalCompressedSize < 0 || end < at || end > size {
		return 0, hostile("it starts at byte %d and has %d of %d bytes", at, m.TotalCompressedSize, size)
	}
	isList := levels.repetition > 0
	if m.NumValues < rows || m.NumValues > rows && !isList {
		return 0, hostile("%d values for %d rows", m.NumValues, rows)
	}
	lists := rowLengths{}
	seen := int64(0)
	for at < end { // the library also reads pages after the last value
		head := make([]byte, min(maxPageHeader, end-at))
		if _, err := in.ReadAt(head, at); err != nil && !errors.Is(err, io.EOF) {
			return 0, err
		}
		h, err := readPageHead(head)
		if err != nil {
			return 0, fmt.Errorf("page at byte %d: %w", at, err)
		}
		if h.packed < 0 || h.packed > end-at-h.headBytes || h.unpacked < 0 || h.unpacked > maxPageBytes ||
			h.packed > maxPageBytes || h.values < 0 || h.values > maxPageValues {
			return 0, hostile("page at byte %d: %d bytes that decompress to %d with %d values; the limits are %d bytes and %d values", at, h.packed, h.unpacked, h.values, maxPageBytes, maxPageValues)
		}
		body := make([]byte, h.packed)
		if _, err := in.ReadAt(body, at+h.headBytes); err != nil && !errors.Is(err, io.EOF) {
			return 0, err
		}
		if err := h.guard(body, m.Codec, levels, &lists); err != nil {
			return 0, fmt.Errorf("page at byte %d: %w", at, err)
		}
		largest = max(largest, h.packed+h.unpacked+16*h.values)
		if h.hasData {
			seen += h.values
		}
		at += h.headBytes + h.packed
	}
	if seen != m.NumValues || isList && lists.rows != rows {
		return 0, hostile("%d of %d values in its pages, for %d rows", seen, m.NumValues, rows)
	}
	return largest + lists.longest*valueBytes, nil
}

// guard checks that a page decompresses to the stated size, and that its runs do not exceed the
// number of values.
func (h *pageHead) guard(body []byte, codec format.CompressionCodec, most maxLevels, lists *rowLengths) error {
	var repetitions []byte
	levels := body
	if h.kind == 3 {
		if h.defBytes < 0 || h.repBytes < 0 || h.defBytes > h.packed || h.repBytes > h.packed-h.defBytes {
			return hostile("levels of %d and %d bytes in %d bytes", h.repBytes, h.defBytes, h.packed)
		}
		repetitions = body[:h.repBytes]
		levels = body[h.repBytes : h.repBytes+h.defBytes]
		body = body[h.repBytes+h.defBytes:]
		if h.plain {
			codec = format.Uncompressed
		}
	}
	body, err := unpack(body, codec, h.unpacked)
	if err != nil {
		return err
	}
	if h.hasData && most.repetition > 0 {
		if h.kind != 3 {
			if repetitions, body, err = prefixed(body); err != nil {
				return err
			}
		}
		if err := lists.add(repetitions, bits.Len(uint(most.repetition)), h.values); err != nil {
			return err
		}
	}
	width := bits.Len(uint(most.definition))
	switch {
	case !h.hasData || most.definition == 0:
		levels = nil
	case h.kind != 3:
		if h.levels != int64(format.RLE) {
			return hostile("unsupported encoding of levels: %d", h.levels)
		}
		if levels, body, err = prefixed(body); err != nil {
			return err
		}
	}
	if err := guardRuns(levels, width, h.values); err != nil {
		return err
	}
	if !h.hasData {
		return nil
	}
	switch format.Encoding(h.encoding) {
	case format.Plain, format.ByteStreamSplit:
		return nil
	case olderDictionary, format.RLEDictionary:
		if len(body) == 0 {
			return nil
		}
		return guardRuns(body[1:], int(body[0]), h.values)
	case format.RLE:
		runs, _, err := prefixed(body)
		if err != nil {
			return err
		}
		return guardRuns(runs, 1, h.values)
	case format.DeltaBinaryPacked, format.DeltaLengthByteArray:
		return guardDelta(body, h.values)
	}
	return fmt.Errorf("encoding %s is not supported; write the file with plain or dictionary encoding",
		format.Encoding(h.encoding))
}

const (
	maxRowValues = 1 << 18 // of a column in one row; an event holds far fewer
	valueBytes   = 24      // of a value in memory
)

// rowLengths counts the rows of a column of lists, and the values of the longest one, because a row is held
// in memory.
type rowLengths struct {
	rows    int64
	current int64
	longest int64
}

// add reads the repetition levels of a page. Level 0 begins a row.
func (r *rowLengths) add(levels []byte, width int, values int64) error {
	if err := guardRuns(levels, width, values); err != nil {
		return err
	}
	left := values
	for len(levels) > 0 && left > 0 {
		n, used := binary.Uvarint(levels)
		levels = levels[used:]
		if len(levels) == 0 {
			break
		}
		if n&1 == 0 {
			count := min(int64(n>>1), left)
			left -= count
			begins := levels[0] == 0
			levels = levels[1:]
			if begins {
				r.rows += count
				r.current = 1
			} else {
				r.current += count
			}
			r.longest = max(r.longest, r.current)
			continue
		}
		count := min(int64(n>>1)*8, left)
		left -= count
		packed := levels[:min(int(n>>1)*width, len(levels))]
		levels = levels[len(packed):]
		for i := range count {
			if isZeroAt(packed, int(i)*width, width) {
				r.rows++
				r.current = 0
			}
			r.current++
			r.longest = max(r.longest, r.current)
		}
	}
	if r.longest > maxRowValues {
		return hostile("a list of %d values in a row, the limit is %d", r.longest, maxRowValues)
	}
	return nil
}

// isZeroAt reports whether the bits from a position on are zero. Bits beyond the end are.
func isZeroAt(packed []byte, from, width int) bool {
	for i := from; i < from+width; i++ {
		if i/8 < len(packed) && packed[i/8]>>(i%8)&1 != 0 {
			return false
		}
	}
	return true
}

func prefixed(b []byte) (inner, rest []byte, err error) {
	if len(b) < 4 || uint64(binary.LittleEndian.Uint32(b)) > uint64(len(b)-4) {
		return nil, nil, hostile("a page of %d bytes is truncated", len(b))
	}
	n := 4 + int(binary.LittleEndian.Uint32(b))
	return b[4:n], b[n:], nil
}

// maxRunPadding is how many values more than a page has its last run may have. DuckDB fills up 256.
const maxRunPadding = 256

// guardRuns adds up the runs of the RLE/bit-packing hybrid encoding.
func guardRuns(b []byte, width int, values int64) error {
	if width > 32 {
		return hostile("numbers of %d bits", width)
	}
	total := uint64(0)
	for len(b) > 0 {
		n, used := binary.Uvarint(b)
		if used <= 0 || n > 1<<32 {
			return hostile("a run of %d values", n>>1)
		}
		b = b[used:]
		if n>>1 == 0 && len(b) == 0 { // the page has only nulls
			return nil
		}
		length := uint64((width + 7) / 8)
		if count := n >> 1; n&1 == 1 {
			total += 8 * count
			length = count * uint64(width)
		} else {
			total += count
		}
		if total > uint64(values)+maxRunPadding {
			return hostile("runs of %d values or more, but the page has %d", total, values)
		}
		if length > uint64(len(b)) {
			if n&1 == 1 { // writers may omit the end of the last group
				length = uint64(len(b))
			} else {
				return hostile("truncated run")
			}
		}
		b = b[length:]
	}
	return nil
}

// olderDictionary is the RLEDictionary encoding of older writers.
const olderDictionary = format.Encoding(2)

// guardDelta validates the header of delta encoding.
func guardDelta(b []byte, values int64) error {
	c := &compact{b: b}
	var head [3]uint64
	for i := range head {
		var err error
		if head[i], err = c.uvarint(); err != nil {
			return err
		}
	}
	if block, minis, total := head[0], head[1], head[2]; block > 64<<10 || minis > 512 || total > uint64(values) {
		return hostile("delta encoding of %d values in blocks of %d with %d parts, but the page has %d values", total,
			block, minis, values)
	}
	return nil
}

// unpack decompresses a page up to its stated size.
func unpack(b []byte, codec format.CompressionCodec, most int64) ([]byte, error) {
	var in io.Reader
	switch codec {
	case format.Uncompressed:
		return b, nil
	case format.Snappy:
		n, err := snappy.DecodedLen(b)
		if err != nil || int64(n) > most {
			return nil, hostile("it decompresses to %d bytes instead of %d", n, most)
		}
		out, err := snappy.Decode(nil, b)
		if err != nil {
			return nil, hostile("unpack a page: %v", err)
		}
		return out, nil
	case format.Zstd:
		z, err := zstd.NewReader(bytes.NewReader(b), zstd.WithDecoderConcurrency(1),
			zstd.WithDecoderMaxMemory(maxPageBytes))
		if err != nil {
			return nil, err
		}
		defer z.Close()
		in = z
	case format.Brotli:
		in = brotli.NewReader(bytes.NewReader(b))
	case format.Gzip:
		z, err := gzip.NewReader(bytes.NewReader(b))
		if err != nil {
			return nil, hostile("unpack a page: %v", err)
		}
		in = z
	default:
		return nil, fmt.Errorf("compression %s is not supported; write the file with zstd, snappy, gzip, Brotli or none", codec)
	}
	out, err := io.ReadAll(io.LimitReader(in, most+1))
	if err != nil {
		return nil, hostile("unpack a page: %v", err)
	}
	if int64(len(out)) > most {
		return nil, hostile("it decompresses to more than the stated %d bytes", most)
	}
	return out, nil
}
