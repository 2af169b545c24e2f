package encoding

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"math"
)

// Encodings of an integer lane of n values, where n is stored elsewhere:
//
//	laneConst   | kind | svarint value |
//	lanePacked  | kind | svarint min | width u8 | n values of width bits |
//	laneRuns    | kind | uvarint runs | svarint min | width u8 | run values | width u8 | run lengths-1 |
//	lanePatched | kind | svarint min | width u8 | uvarint exceptions | n values of width bits |
//	            |        then for each exception: uvarint gap of position, uvarint high bits |
//	lanePlanes  | see planes.go |
//
// Except for const, the packed value is value-min (frame of reference).
const (
	laneConst   = 0
	lanePacked  = 1
	laneRuns    = 2
	lanePatched = 3
	lanePlanes  = 4
)

// AppendLane appends vals in the smallest encoding of const, packed and runs. patch also allows
// patched, which suits small values with a few outliers.
func AppendLane[T Word](dst []byte, vals []T, patch bool) []byte {
	return appendLane(dst, vals, patch, false)
}

// appendLane with planes uses planes instead of packed, and instead of runs unless runs take less
// than half the space.
func appendLane[T Word](dst []byte, vals []T, patch, planes bool) []byte {
	if len(vals) == 0 {
		return append(dst, laneConst, 0)
	}
	lo, hi := vals[0], vals[0]
	runs := 1
	longest := 1
	current := 1
	for i := 1; i < len(vals); i++ {
		v := vals[i]
		lo, hi = min(lo, v), max(hi, v)
		if v == vals[i-1] {
			current++
			continue
		}
		longest = max(longest, current)
		runs++
		current = 1
	}
	longest = max(longest, current)
	if lo == hi {
		dst = append(dst, laneConst)
		return binary.AppendVarint(dst, int64(lo))
	}
	width := widthOf(uint64(hi - lo))
	packed := packedLen(len(vals), width)
	lenWidth := widthOf(uint64(longest - 1))
	asRuns := packedLen(runs, width) + packedLen(runs, lenWidth) + 4
	asPatched, patchWidth := math.MaxInt, 0
	if patch && width <= maxPackWidth {
		asPatched, patchWidth = patchedSize(vals, lo, width)
	}
	planes = planes && width <= maxPlanes && len(vals) <= matchRows
	switch {
	case planes && 2*asRuns >= packed:
		dst = append(dst, lanePlanes)
		dst = binary.AppendVarint(dst, int64(lo))
		return appendPlanes(append(dst, byte(width)), vals, lo, width)
	case asRuns < packed && asRuns <= asPatched:
		return appendRuns(dst, vals, lo, width, runs, lenWidth)
	case asPatched < packed:
		return appendPatched(dst, vals, lo, patchWidth)
	}
	dst = append(dst, lanePacked)
	dst = binary.AppendVarint(dst, int64(lo))
	dst = append(dst, byte(width))
	return appendPacked(dst, vals, lo, width)
}

func appendRuns[T Word](dst []byte, vals []T, lo T, width, runs, lenWidth int) []byte {
	values := make([]T, 0, runs)
	lengths := make([]uint32, 0, runs)
	for i := 0; i < len(vals); {
		j := i + 1
		for j < len(vals) && vals[j] == vals[i] {
			j++
		}
		values = append(values, vals[i])
		lengths = append(lengths, uint32(j-i-1))
		i = j
	}
	dst = append(dst, laneRuns)
	dst = binary.AppendUvarint(dst, uint64(runs))
	dst = binary.AppendVarint(dst, int64(lo))
	dst = append(dst, byte(width))
	dst = appendPacked(dst, values, lo, width)
	dst = append(dst, byte(lenWidth))
	return appendPacked(dst, lengths, 0, lenWidth)
}

// patchedSize returns the width at which packed values plus exceptions are smallest.
func patchedSize[T Word](vals []T, lo T, full int) (size, width int) {
	var count [65]int
	for _, v := range vals {
		count[widthOf(uint64(v-lo))]++
	}
	size, width = math.MaxInt, full
	exceptions := 0
	for w := full; w >= 0; w-- {
		if w < full {
			exceptions += count[w+1]
		}
		perException := 1 + (full-w+6)/7 + 1
		if s := packedLen(len(vals), w) + exceptions*perException + 3; s < size {
			size, width = s, w
		}
	}
	return size, width
}

func appendPatched[T Word](dst []byte, vals []T, lo T, width int) []byte {
	low := make([]T, len(vals))
	mask := T(uint64(1)<<width - 1)
	exceptions := 0
	for i, v := range vals {
		d := v - lo
		low[i] = d & mask
		if low[i] != d {
			exceptions++
		}
	}
	dst = append(dst, lanePatched)
	dst = binary.AppendVarint(dst, int64(lo))
	dst = append(dst, byte(width))
	dst = binary.AppendUvarint(dst, uint64(exceptions))
	dst = appendPacked(dst, low, 0, width)
	last := 0
	for i, v := range vals {
		if d := uint64(v - lo); d>>width != 0 {
			dst = binary.AppendUvarint(dst, uint64(i-last))
			dst = binary.AppendUvarint(dst, d>>width)
			last = i
		}
	}
	return dst
}

// Lane reads an encoded lane part by part. After the first error all reads fail.
type Lane struct {
	b   []byte
	err error
}

// NewLane returns a Lane that reads b.
func NewLane(b []byte) *Lane { return &Lane{b: b} }

// Err returns the first error, which is ErrCorrupt after a failed read.
func (l *Lane) Err() error { return l.err }

// Rest returns the unread bytes.
func (l *Lane) Rest() []byte { return l.b }

func (l *Lane) fail() {
	l.err, l.b = cmp.Or(l.err, ErrCorrupt), nil
}

// Fail makes this and all later reads fail. Callers use it for values that they know to be invalid.
func (l *Lane) Fail() { l.fail() }

// Failf is Fail with a reason, which Err returns unless there was an earlier error.
func (l *Lane) Failf(format string, args ...any) {
	l.err = cmp.Or(l.err, fmt.Errorf(format, args...))
	l.fail()
}

// Uvarint reads an unsigned varint.
func (l *Lane) Uvarint() uint64 {
	v, n := binary.Uvarint(l.b)
	if n <= 0 {
		l.fail()
		return 0
	}
	l.b = l.b[n:]
	return v
}

// Varint reads a signed varint.
func (l *Lane) Varint() int64 {
	v, n := binary.Varint(l.b)
	if n <= 0 {
		l.fail()
		return 0
	}
	l.b = l.b[n:]
	return v
}

// Count reads an unsigned varint that must not exceed limit.
func (l *Lane) Count(limit int) int {
	v := l.Uvarint()
	if v > uint64(limit) {
		l.fail()
		return 0
	}
	return int(v)
}

// Byte reads one byte.
func (l *Lane) Byte() byte {
	if len(l.b) == 0 {
		l.fail()
		return 0
	}
	c := l.b[0]
	l.b = l.b[1:]
	return c
}

// Bytes reads n bytes. They share memory with the input.
func (l *Lane) Bytes(n int) []byte {
	if n < 0 || n > len(l.b) {
		l.fail()
		return nil
	}
	p := l.b[:n:n]
	l.b = l.b[n:]
	return p
}

// Prefixed reads what AppendPrefixed wrote. It shares memory with the input.
func (l *Lane) Prefixed() []byte { return l.Bytes(l.Count(len(l.b))) }

// AppendPrefixed appends the length of s as a uvarint, and s.
func AppendPrefixed[S ~string | ~[]byte](dst []byte, s S) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(s))), s...)
}

// SkipConst skips a lane of which all values are v. It reads nothing of others.
func (l *Lane) SkipConst(v int64) bool {
	if len(l.b) == 0 || l.b[0] != laneConst {
		return false
	}
	all, n := binary.Varint(l.b[1:])
	if n <= 0 || all != v {
		return false
	}
	l.b = l.b[1+n:]
	return true
}

// ReadInts reads a lane of len(dst) values. It returns l.Err().
func ReadInts[T Word](l *Lane, dst []T) error {
	switch l.Byte() {
	case laneConst:
		v := T(l.Varint())
		if l.err != nil {
			return l.err
		}
		for i := range dst {
			dst[i] = v
		}
	case lanePacked:
		base := T(l.Varint())
		readPacked(l, dst, base)
	case laneRuns:
		readRuns(l, dst)
	case lanePatched:
		readPatched(l, dst)
	case lanePlanes:
		readPlanes(l, dst)
	default:
		l.fail()
	}
	return l.err
}

func readPacked[T Word](l *Lane, dst []T, base T) {
	width := int(l.Byte())
	if l.err != nil || width > 64 {
		l.fail()
		return
	}
	if unpack(dst, l.b, base, width) != nil {
		l.fail()
		return
	}
	l.b = l.b[packedLen(len(dst), width):]
}

// runsAtOnce is how many runs are unpacked together. It is a multiple of 8, so that the next ones begin with a byte.
const runsAtOnce = 256

// readRuns notes by how much the value changes where each run begins, and adds up the changes. Filling the runs one by one
// would take a branch that is mispredicted for each of them.
func readRuns[T Word](l *Lane, dst []T) {
	runs := l.Count(len(dst))
	base := T(l.Varint())
	packedValues, valueWidth := l.skipPacked(runs, 64)
	packedLengths, lengthWidth := l.skipPacked(runs, 32)
	if l.err != nil || runs == 0 {
		l.fail()
		return
	}
	clear(dst)
	var values [runsAtOnce]T
	var lengths [runsAtOnce]uint32
	at, last := uint64(0), T(0)
	for first := 0; first < runs; first += runsAtOnce {
		n := min(runs-first, runsAtOnce)
		// skipPacked has checked the sizes.
		_ = unpack(values[:n], packedValues[packedLen(first, valueWidth):], base, valueWidth)
		_ = unpack(lengths[:n], packedLengths[packedLen(first, lengthWidth):], 0, lengthWidth)
		for r, v := range values[:n] {
			if at >= uint64(len(dst)) {
				l.fail()
				return
			}
			dst[at] = v - last
			last = v
			at += uint64(lengths[r]) + 1
		}
	}
	if at != uint64(len(dst)) {
		l.fail()
		return
	}
	AddUp(dst)
}

// skipPacked skips a width and n packed values. It returns the bytes from the first value on.
func (l *Lane) skipPacked(n, maxWidth int) (packed []byte, width int) {
	if width = int(l.Byte()); width > maxWidth {
		l.fail()
	}
	packed = l.b
	l.Bytes(packedLen(n, width))
	return packed, width
}

// AddUp replaces each value by the sum up to and including it. It returns the last sum, which does not overflow for values of 32 bits.
func AddUp[T Word](vals []T) (sum uint64) {
	whole := len(vals) &^ 3
	for i := 0; i < whole; i += 4 {
		v := (*[4]T)(vals[i : i+4 : i+4])
		first := sum + uint64(v[0])
		second := first + uint64(v[1])
		third := second + uint64(v[2])
		sum = third + uint64(v[3])
		v[0], v[1], v[2], v[3] = T(first), T(second), T(third), T(sum)
	}
	for i := whole; i < len(vals); i++ {
		sum += uint64(vals[i])
		vals[i] = T(sum)
	}
	return sum
}

func readPatched[T Word](l *Lane, dst []T) {
	base := T(l.Varint())
	width := int(l.Byte())
	exceptions := l.Count(len(dst))
	if l.err != nil || width > maxPackWidth {
		l.fail()
		return
	}
	if unpack(dst, l.b, base, width) != nil {
		l.fail()
		return
	}
	l.b = l.b[packedLen(len(dst), width):]
	at := 0
	for e := range exceptions {
		var gap int
		var high uint64
		if b := l.b; len(b) >= 2 && b[0]|b[1] < 0x80 { // mostly a byte each
			gap, high = int(b[0]), uint64(b[1])
			l.b = l.b[2:]
		} else {
			gap, high = l.Count(len(dst)), l.Uvarint()
		}
		at += gap
		if l.err != nil || at >= len(dst) || (e > 0 && gap == 0) {
			l.fail()
			return
		}
		dst[at] += T(high << width)
	}
}
