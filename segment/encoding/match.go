package encoding

import (
	"encoding/binary"
	"math/bits"
)

// matchRows is the maximum number of values to match: a block.
const matchRows = 4096

// MatchLane sets, starting at bit at of out, a bit for each of the n values (at most 4096) of a
// lane for which pass is true. Runs and planes are matched without decoding single values. Values
// beyond len(pass) do not match and may return ErrCorrupt. It returns l.Err(); after an error the
// content of out is undefined.
func MatchLane(l *Lane, n int, pass []bool, out []uint64, at int) error {
	if n < 1 || n > matchRows || len(l.b) == 0 {
		l.fail()
		return l.err
	}
	switch l.b[0] {
	case laneConst:
		l.Byte()
		v := l.Varint()
		if v < 0 || v >= int64(len(pass)) {
			l.fail()
		}
		if l.err == nil && pass[v] {
			setRun(out, at, n)
		}
	case laneRuns:
		l.Byte()
		matchRuns(l, n, pass, out, at)
	case lanePlanes:
		l.Byte()
		matchPlanes(l, n, pass, out, at)
	default:
		var vals [matchRows]uint32
		if ReadInts(l, vals[:n]) == nil {
			matchValues(l, vals[:n], pass, out, at)
		}
	}
	return l.err
}

func matchValues(l *Lane, vals []uint32, pass []bool, out []uint64, at int) {
	if int64(Greatest(vals)) >= int64(len(pass)) {
		l.fail()
		return
	}
	var words [matchRows / 64]uint64
	whole := len(vals) &^ 7
	for i := 0; i < whole; i += 8 { // without branches that depend on the data
		v := (*[8]uint32)(vals[i:])
		group := bit(pass[v[0]]) | bit(pass[v[1]])<<1 | bit(pass[v[2]])<<2 | bit(pass[v[3]])<<3 |
			bit(pass[v[4]])<<4 | bit(pass[v[5]])<<5 | bit(pass[v[6]])<<6 | bit(pass[v[7]])<<7
		words[i>>6] |= group << (i & 63)
	}
	for i := whole; i < len(vals); i++ {
		words[i>>6] |= bit(pass[vals[i]]) << (i & 63)
	}
	OrBits(out, at, words[:(len(vals)+63)/64])
}

func bit(set bool) uint64 {
	if set {
		return 1
	}
	return 0
}

// Greatest returns the maximum of vals, or 0. It compares four at a time to avoid a dependency
// chain.
func Greatest(vals []uint32) uint32 {
	var a, b, c, d uint32
	for ; len(vals) >= 4; vals = vals[4:] {
		a = max(a, vals[0])
		b = max(b, vals[1])
		c = max(c, vals[2])
		d = max(d, vals[3])
	}
	for _, v := range vals {
		a = max(a, v)
	}
	return max(a, b, c, d)
}

func matchRuns(l *Lane, n int, pass []bool, out []uint64, at int) {
	runs := l.Count(n)
	base := uint32(l.Varint())
	if l.err != nil || runs == 0 {
		l.fail()
		return
	}
	var buffer [matchRows]uint32
	values := buffer[:runs]
	readPacked(l, values, base)
	width := int(l.Byte())
	if l.err != nil || width > 32 || len(l.b) < packedLen(runs, width) {
		l.fail()
		return
	}
	for _, v := range values {
		if int64(v) >= int64(len(pass)) {
			l.fail()
			return
		}
	}
	lengths := l.b
	mask := uint64(1)<<width - 1
	end := at + n
	word, wordAt := uint64(0), at>>6 // matched bits of the current word
	var tail [8]byte
	for r, v := range values {
		var w uint64
		bit := r * width
		if off := bit >> 3; off+8 <= len(lengths) {
			w = binary.LittleEndian.Uint64(lengths[off:])
		} else {
			clear(tail[:])
			copy(tail[:], lengths[min(off, len(lengths)):])
			w = binary.LittleEndian.Uint64(tail[:])
		}
		length := int(w>>(bit&7)&mask) + 1
		if length > end-at {
			l.fail()
			return
		}
		found := uint64(0)
		if pass[v] {
			found = ^uint64(0)
		}
		if in := at & 63; in+length < 64 {
			word |= found & (1<<length - 1) << in
			at += length
			continue
		}
		out[wordAt] |= word | found<<(at&63) // the run completes the word
		at += length
		for wordAt++; wordAt < at>>6; wordAt++ {
			out[wordAt] |= found
		}
		word = found & (1<<(at&63) - 1)
	}
	if word != 0 {
		out[wordAt] |= word
	}
	if at != end {
		l.fail()
		return
	}
	l.b = l.b[packedLen(runs, width):]
}

// CountLane adds to counts how many of the n values of a lane (at most 4096) have each value, of those whose bit is set in
// selected. Values beyond len(counts) may return ErrCorrupt. It returns l.Err().
func CountLane(l *Lane, n int, selected []uint64, counts []uint32) error {
	if n < 1 || n > matchRows || len(l.b) == 0 {
		l.fail()
		return l.err
	}
	switch kind := l.b[0]; {
	case kind == laneConst:
		l.Byte()
		v := l.Varint()
		if v < 0 || v >= int64(len(counts)) {
			l.fail()
		}
		if l.err == nil {
			counts[v] += uint32(countBits(selected))
		}
	case kind == lanePlanes && planesWidth(l.b) <= maxCountedPlanes:
		l.Byte()
		countPlanes(l, n, selected, counts)
	default:
		var vals [matchRows]uint32
		if ReadInts(l, vals[:n]) == nil {
			countValues(l, vals[:n], selected, counts)
		}
	}
	return l.err
}

func countBits(words []uint64) (n int) {
	for _, w := range words {
		n += bits.OnesCount64(w)
	}
	return n
}

func countValues(l *Lane, vals []uint32, selected []uint64, counts []uint32) {
	if most := Greatest(vals); int64(most) >= int64(len(counts)) {
		l.fail()
		return
	}
	for i, word := range selected {
		for ; word != 0; word &= word - 1 {
			counts[vals[i*64+bits.TrailingZeros64(word)]]++
		}
	}
}
