// Package encoding encodes integers, floats and strings: the innermost layer of a segment. An encoded
// sequence is called a lane. It starts with a byte that names its encoding; the writer chooses the
// smallest one. Decoders return ErrCorrupt for invalid input and never panic.
package encoding

import (
	"encoding/binary"
	"errors"
	"math/bits"
	"slices"
	"unsafe"
)

// ErrCorrupt is returned for data that no encoder wrote.
var ErrCorrupt = errors.New("corrupt lane")

// Pad is the number of readable bytes that must follow a lane for the fast unpack loop. Readers
// allocate buffers with Pad additional bytes.
const Pad = 8

// maxPackWidth is the widest value that a single unaligned 8-byte load can read at any bit offset.
const maxPackWidth = 57

// Word is the element type of an integer lane.
type Word interface{ ~uint32 | ~uint64 | ~int64 }

// packedLen returns the size of n values of width bits, in bytes.
func packedLen(n, width int) int {
	if width > maxPackWidth {
		return 8 * n
	}
	return (n*width + 7) / 8
}

// appendPacked appends v-base for each v with width bits each, least significant bit first.
func appendPacked[T Word](dst []byte, vals []T, base T, width int) []byte {
	if width == 0 {
		return dst
	}
	if width > maxPackWidth {
		for _, v := range vals {
			dst = binary.LittleEndian.AppendUint64(dst, uint64(v-base))
		}
		return dst
	}
	at := len(dst)
	end := at + packedLen(len(vals), width)
	dst = slices.Grow(dst, end-at+8)[:end+8] // each step stores a whole word
	var acc uint64
	var fill uint
	for _, v := range vals {
		acc |= uint64(v-base) << (fill & 7)
		binary.LittleEndian.PutUint64(dst[at:], acc)
		fill += uint(width)
		at += int(fill >> 3)
		acc >>= fill &^ 7
		fill &= 7
	}
	return dst[:end]
}

//go:generate go run ./genunpack

// unpack reads len(dst) values of width bits and adds base to each. src may be longer than the
// packed bytes; the loop is fast if Pad bytes follow them.
func unpack[T Word](dst []T, src []byte, base T, width int) error {
	n := len(dst)
	if width == 0 {
		for i := range dst {
			dst[i] = base
		}
		return nil
	}
	need := packedLen(n, width)
	if len(src) < need {
		return ErrCorrupt
	}
	if width > maxPackWidth {
		for i := range dst {
			dst[i] = T(binary.LittleEndian.Uint64(src[8*i:])) + base
		}
		return nil
	}
	mask := uint64(1)<<width - 1
	fast := n
	if len(src) < need+Pad { // the last values may be in the last 8 bytes of src
		fast = 0
		if len(src) >= 8 {
			fast = min(n, (len(src)-8)*8/width)
		}
	}
	// The first fast values are within 8 bytes of the end of src, as checked above, so the loop
	// needs no further checks.
	step := uintptr(width)
	groups := fast &^ 7
	bit := uintptr(groups) * step
	if fast > 0 {
		p := unsafe.Pointer(unsafe.SliceData(src))
		unpackGroups(dst[:groups], p, base, width)
		for i := groups; i < fast; i++ {
			dst[i] = T(*(*uint64)(unsafe.Add(p, bit>>3))>>(bit&7)&mask) + base
			bit += step
		}
	}
	if fast < n {
		var tail [24]byte
		start := int(bit >> 3)
		for i := fast; i < n; i++ {
			at := int(bit >> 3)
			if at-start > 8 || i == fast {
				start = at
				clear(tail[:])
				copy(tail[:], src[at:])
			}
			w := binary.LittleEndian.Uint64(tail[at-start:])
			dst[i] = T(w>>(bit&7)&mask) + base
			bit += step
		}
	}
	return nil
}

// widthOf returns the number of bits that hold v.
func widthOf(v uint64) int { return bits.Len64(v) }

// These are appendPacked and unpack for package batch. They are not generic, so that importers do not compile the loops again.

// AppendPacked32 appends v-base for each v with width bits each, least significant bit first.
func AppendPacked32(dst []byte, vals []uint32, base uint32, width int) []byte {
	return appendPacked(dst, vals, base, width)
}

// AppendPacked64 is AppendPacked32 for wider values. Above 57 bits, each takes 8 bytes.
func AppendPacked64(dst []byte, vals []int64, base int64, width int) []byte {
	return appendPacked(dst, vals, base, width)
}

// Unpack32 reads what AppendPacked32 wrote. It fails if src is too short.
func Unpack32(dst []uint32, src []byte, base uint32, width int) error {
	return unpack(dst, src, base, width)
}

// Unpack64 reads what AppendPacked64 wrote. It fails if src is too short.
func Unpack64(dst []int64, src []byte, base int64, width int) error {
	return unpack(dst, src, base, width)
}
