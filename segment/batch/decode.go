package batch

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"slices"
	"unsafe"
)

// ErrCorrupt is returned by Decode for invalid data.
var ErrCorrupt = errors.New("corrupt batch")

// A decoded batch takes at most this many bytes of memory per encoded byte.
const maxExpansion = 64

// Decode decodes what AppendEncoded encoded. The batch does not share memory with data.
//
// For any input it returns a valid batch or an error, and its memory use is limited by
// maxExpansion.
func Decode(data []byte) (*Batch, error) {
	if len(data) > MaxBytes {
		return nil, fmt.Errorf("%w: %d bytes, limit %d", ErrCorrupt, len(data), MaxBytes)
	}
	if len(data) < headerBytes {
		return nil, fmt.Errorf("%w: %d bytes are shorter than the header", ErrCorrupt, len(data))
	}
	le := binary.LittleEndian
	if sum := crc32.Checksum(data[4:], castagnoli); sum != le.Uint32(data) {
		return nil, fmt.Errorf("%w: checksum %08x, want %08x", ErrCorrupt, sum, le.Uint32(data))
	}
	if data[4] != formatVersion {
		return nil, fmt.Errorf("unsupported batch format version %d, this program reads %d; upgrade this node", data[4],
			formatVersion)
	}
	d := decoder{data: data, at: headerBytes}
	if err := d.header(); err != nil {
		return nil, err
	}
	d.body()
	if d.bad != "" {
		return nil, fmt.Errorf("%w: %s, near byte %d", ErrCorrupt, d.bad, d.at)
	}
	return d.b, nil
}

// decoder reads the body. The first error is kept in bad. After it, all reads return zeros and all
// lengths are zero, so that callers need not check.
type decoder struct {
	data []byte // the whole input
	at   int
	end  int // end of the body, where the paths start
	bad  string

	b     *Batch
	paths string
	strs  []byte // remaining text area, a copy

	// Memory for the batch's slices, in the sizes that the header states.
	words []uint32
	longs []int64
	bools []bool

	zeros []uint32   // shared by the codes of all columns with a single distinct text
	sets  [][]uint32 // row sets that later columns can reference
}

func (d *decoder) header() error {
	le, h := binary.LittleEndian, d.data
	n, columns := int(le.Uint32(h[8:])), int(le.Uint32(h[12:]))
	paths, strs := int(le.Uint32(h[16:])), int(le.Uint32(h[20:]))
	words := int(le.Uint32(h[24:]))
	longs := int(le.Uint32(h[28:]))
	bools := int(le.Uint32(h[32:]))
	received := int64(le.Uint64(h[40:]))
	d.end = len(h) - paths - strs
	switch {
	case h[5]|h[6]|h[7]|h[36]|h[37]|h[38]|h[39] != 0:
		return fmt.Errorf("%w: reserved bytes are set", ErrCorrupt)
	case n > MaxRows || columns > MaxColumns:
		return fmt.Errorf("%w: %d rows (limit %d), %d columns (limit %d)", ErrCorrupt, n, MaxRows, columns, MaxColumns)
	case d.end < headerBytes:
		return fmt.Errorf("%w: a text area of %d bytes in %d bytes", ErrCorrupt, paths+strs, len(h))
	case 16*n+4*words+8*longs+bools+columns*int(unsafe.Sizeof(Column{})) > maxExpansion*len(h):
		return fmt.Errorf("%w: %d bytes cannot hold the stated number of values", ErrCorrupt, len(h))
	case received%1000 != 0 || received < MinTime || received >= MaxTime:
		return fmt.Errorf("%w: received at %d", ErrCorrupt, received)
	}
	d.b = &Batch{N: n, ReceivedAt: received, IDs: make([]ID, n), Columns: make([]Column, columns)}
	d.paths = string(h[d.end : d.end+paths])
	d.strs = slices.Clone(h[d.end+paths:])
	d.words = make([]uint32, words)
	d.longs = make([]int64, longs)
	d.bools = make([]bool, bools)
	return nil
}

func (d *decoder) body() {
	b := d.b
	d.ids()
	d.codes(&b.Names)
	d.codes(&b.Users)
	d.codes(&b.Anons)
	d.codes(&b.Shapes)
	d.codes(&b.Sources)
	d.names()
	d.times()
	for i := range b.Columns {
		if d.bad != "" {
			return
		}
		d.column(&b.Columns[i])
		if i > 0 {
			d.order(&b.Columns[i-1], &b.Columns[i])
		}
	}
	d.onePerPath()
	if d.bad == "" && (d.at != d.end || len(d.paths) != 0 || len(d.strs) != 0 || len(d.words)+len(d.longs)+
		len(d.bools) != 0) {
		d.fail("unexpected bytes or values at the end")
	}
}

func (d *decoder) fail(what string) {
	if d.bad == "" {
		d.bad = what
	}
}

// take returns the next n bytes and everything after them, because readers of packed values load
// beyond their end.
func (d *decoder) take(n int) []byte {
	if d.bad != "" || n < 0 || n > d.end-d.at {
		d.fail("the body is truncated")
		return nil
	}
	src := d.data[d.at:]
	d.at += n
	return src
}

func (d *decoder) byte() byte {
	if src := d.take(1); src != nil {
		return src[0]
	}
	return 0
}

// uvarint reads a number that must not exceed limit.
func (d *decoder) uvarint(limit int) int {
	if d.bad != "" {
		return 0
	}
	v, n := binary.Uvarint(d.data[d.at:d.end])
	if n <= 0 || v > uint64(limit) {
		d.fail("a number is out of range")
		return 0
	}
	d.at += n
	return int(v)
}

func (d *decoder) varint() int64 {
	if d.bad != "" {
		return 0
	}
	v, n := binary.Varint(d.data[d.at:d.end])
	if n <= 0 {
		d.fail("a number is truncated")
		return 0
	}
	d.at += n
	return v
}

func (d *decoder) takeWords(n int) []uint32 {
	if d.bad != "" || n > len(d.words) {
		d.fail("more values than the header states")
		return nil
	}
	out := d.words[:n:n]
	d.words = d.words[n:]
	return out
}

func (d *decoder) takeLongs(n int) []int64 {
	if d.bad != "" || n > len(d.longs) {
		d.fail("more values than the header states")
		return nil
	}
	out := d.longs[:n:n]
	d.longs = d.longs[n:]
	return out
}

func (d *decoder) takeBools(n int) []bool {
	if d.bad != "" || n > len(d.bools) {
		d.fail("more values than the header states")
		return nil
	}
	out := d.bools[:n:n]
	d.bools = d.bools[n:]
	return out
}

func (d *decoder) takeString(n int) []byte {
	if d.bad != "" || n > len(d.strs) {
		d.fail("the text area is truncated")
		return nil
	}
	out := d.strs[:n:n]
	d.strs = d.strs[n:]
	return out
}

// packed reads len(out) values. Their width comes first.
func (d *decoder) packed(out []uint32, base uint32, width uint) (largest uint32) {
	if width > 32 {
		d.fail("a width above 32 bits")
		return 0
	}
	src := d.take(packedBytes(len(out), width))
	if src == nil {
		return 0
	}
	return unpack32(out, src, base, width)
}

func (d *decoder) ids() {
	b := d.b
	uuids := b.N
	switch d.byte() {
	case idsAllUUID:
	case idsMixed:
		b.IDIsString = d.takeBools(b.N)
		d.unpackBools(b.IDIsString)
		for _, isString := range b.IDIsString {
			if isString {
				uuids--
			}
		}
	default:
		d.fail("unknown encoding of ids")
	}
	src := d.take(16 * uuids)
	if src == nil {
		return
	}
	if b.IDIsString == nil {
		for i := range b.IDs {
			b.IDs[i] = ID{binary.BigEndian.Uint64(src[16*i:]), binary.BigEndian.Uint64(src[16*i+8:])}
		}
		return
	}
	d.stringIDs(src, b.N-uuids)
}

// stringIDs reads the ids of a batch that has n text ids. src holds the others.
func (d *decoder) stringIDs(src []byte, n int) {
	b := d.b
	if d.uvarint(b.N) != n || n == 0 {
		d.fail("the number of text ids is wrong")
		return
	}
	lo, width := d.uvarint(math.MaxUint16), uint(d.byte())
	if lo == 0 {
		d.fail("an empty id")
		return
	}
	lens := make([]uint32, n)
	if d.packed(lens, uint32(lo), width); d.bad != "" {
		return
	}
	total := 0
	for _, l := range lens {
		if l > math.MaxUint16 || l < uint32(lo) {
			d.fail("an id that is too long")
			return
		}
		total += int(l)
	}
	b.IDBytes = d.takeString(total)
	if d.bad != "" {
		return
	}
	off, next := 0, 0
	for i, isString := range b.IDIsString {
		if !isString {
			b.IDs[i] = ID{binary.BigEndian.Uint64(src), binary.BigEndian.Uint64(src[8:])}
			src = src[16:]
			continue
		}
		str := b.IDBytes[off : off+int(lens[next])]
		if _, isUUID := ParseUUID(str); isUUID {
			d.fail("a UUID is stored as text") // it would not equal the same id elsewhere
			return
		}
		b.IDs[i] = stringID(str, off)
		off += len(str)
		next++
	}
}

// readStrings reads a list of up to limit strings.
func (d *decoder) readStrings(limit int) Strings {
	n := d.uvarint(limit)
	if n == 0 {
		return Strings{}
	}
	lo, width := d.uvarint(MaxBytes), uint(d.byte())
	if lo == 0 && width == 0 {
		d.fail("an empty text in a packed list")
		return Strings{}
	}
	off := d.takeWords(n + 1)
	if d.bad != "" {
		return Strings{}
	}
	d.packed(off[1:], uint32(lo), width)
	sum := uint64(0)
	for i := 1; i < len(off); i++ {
		sum += uint64(off[i])
		if sum > MaxBytes {
			d.fail("the texts are longer than a batch can be")
			return Strings{}
		}
		off[i] = uint32(sum)
	}
	return Strings{Off: off, Bytes: d.takeString(int(sum))}
}

func (d *decoder) codes(c *Codes) {
	c.Dict = d.readStrings(d.b.N)
	lo, width := d.uvarint(d.b.N), uint(d.byte())
	c.Row = d.takeWords(d.b.N)
	largest := d.packed(c.Row, uint32(lo), width)
	if uint64(lo)+uint64(largest) > uint64(c.Dict.Len()) {
		d.fail("a code outside its dictionary")
	}
	for i := range c.Dict.Len() {
		if d.bad == "" && len(c.Dict.At(i)) == 0 {
			d.fail("an empty text")
		}
	}
}

func (d *decoder) names() {
	for _, code := range d.b.Names.Row {
		if code == 0 {
			d.fail("an event without a name")
			return
		}
	}
}

func (d *decoder) times() {
	d.b.Times = d.takeLongs(d.b.N)
	if d.b.N == 0 {
		return
	}
	unit := int64(1)
	switch d.byte() {
	case 0:
	case 3:
		unit = 1e3
	case 6:
		unit = 1e6
	default:
		d.fail("unknown unit of time")
	}
	d.ints(d.b.Times, unit, 0)
	for _, t := range d.b.Times {
		if t < MinTime || t >= MaxTime {
			d.fail("a time is out of range")
			return
		}
	}
}

func (d *decoder) ints(out []int64, unit int64, minWidth uint) {
	width, lo := uint(d.byte()), d.varint()
	if width < minWidth || width > maxPackedWidth && width != 64 {
		d.fail("a width is out of range")
		return
	}
	if src := d.take(packedBytes(len(out), width)); src != nil {
		unpack64(out, src, lo, unit, width)
	}
}

func (d *decoder) unpackBools(out []bool) {
	src := d.take((len(out) + 7) / 8)
	if src == nil {
		return
	}
	for i := range out {
		out[i] = src[i>>3]>>(i&7)&1 != 0
	}
}
