package batch

import (
	"encoding/binary"
	"math/bits"
	"slices"

	"spoor/segment/encoding"
)

// Bit packing: value i is in the bits [i*width, (i+1)*width) of the bytes, little endian, without
// padding. Unused bits of the last byte are zero.

// maxPackedWidth is the widest value that a single unaligned 8-byte load can read at any bit
// offset. Wider values are stored as 8 bytes each, with width 64.
const maxPackedWidth = 56

func packedBytes(n int, width uint) int { return (n*int(width) + 7) / 8 }

// unpack32 fills out with base plus the packed values, and returns the largest packed value. src
// must have at least packedBytes(len(out), width) bytes; bytes after them are ignored.
func unpack32(out []uint32, src []byte, base uint32, width uint) (largest uint32) {
	_ = encoding.Unpack32(out, src, base, int(width))
	for _, v := range out {
		largest = max(largest, v-base)
	}
	return largest
}

// appendInts encodes vals as multiples of unit above the minimum:
//
//	width byte, minimum zigzag varint, packed (val-minimum)/unit
//
// Every difference to the minimum must be a multiple of unit. The width is at least minWidth.
func appendInts(dst []byte, vals []int64, unit int64, minWidth uint) []byte {
	lo, hi := vals[0], vals[0]
	for _, v := range vals {
		lo, hi = min(lo, v), max(hi, v)
	}
	width := max(uint(bits.Len64((uint64(hi)-uint64(lo))/uint64(unit))), minWidth)
	if width > maxPackedWidth {
		width = 64
	}
	dst = append(dst, byte(width))
	dst = binary.AppendVarint(dst, lo)
	if unit == 1 {
		return encoding.AppendPacked64(dst, vals, lo, int(width))
	}
	var multiples [256]int64 // a multiple of 8, so that each chunk fills whole bytes
	for chunk := range slices.Chunk(vals, len(multiples)) {
		for i, v := range chunk {
			multiples[i] = int64((uint64(v) - uint64(lo)) / uint64(unit))
		}
		dst = encoding.AppendPacked64(dst, multiples[:len(chunk)], 0, int(width))
	}
	return dst
}

// unpack64 is like unpack32, for widths up to maxPackedWidth and 64. Sums may overflow; the caller
// checks the range.
func unpack64(out []int64, src []byte, base, unit int64, width uint) {
	_ = encoding.Unpack64(out, src, 0, int(width))
	for i, v := range out {
		out[i] = base + v*unit
	}
}
