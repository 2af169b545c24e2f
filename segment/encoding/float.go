package encoding

import (
	"encoding/binary"
	"math"
	"slices"
)

// Encodings of a float lane:
//
//	floatDecimal | kind | scale u8 | integer lane of value*10^scale |
//	floatRaw     | kind | n values of 8 bytes, IEEE 754 little endian |
//
// Decimal is used if every value is exactly an integer divided by 10^scale, as prices and most
// measurements are. The division is correctly rounded, so it returns the original float64.
const (
	floatDecimal = 0
	floatRaw     = 1
)

const maxScale = 9

var pow10 = [maxScale + 1]float64{1, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9}

// AppendFloats appends vals, which must not contain NaN. scratch is reusable memory.
func AppendFloats(dst []byte, vals []float64, scratch *[]int64) []byte {
	*scratch = slices.Grow((*scratch)[:0], len(vals))[:len(vals)]
	for scale, factor := range pow10 {
		if toDecimals(*scratch, vals, factor) {
			return AppendLane(append(dst, floatDecimal, byte(scale)), *scratch, true)
		}
	}
	dst = append(dst, floatRaw)
	for _, v := range vals {
		dst = binary.LittleEndian.AppendUint64(dst, math.Float64bits(v))
	}
	return dst
}

// toDecimals writes the values times a power of ten to dst, and reports whether all of them can be restored. A value that
// is exact with one factor can be too large for the next, so each factor must be tried on all values.
func toDecimals(dst []int64, vals []float64, factor float64) bool {
	for i, v := range vals {
		scaled := math.Round(v * factor)
		if math.Abs(scaled) > 1<<53 || scaled/factor != v {
			return false
		}
		dst[i] = int64(scaled)
	}
	return true
}

// ReadFloats reads a lane of len(dst) values. scratch is reusable memory.
func ReadFloats(l *Lane, dst []float64, scratch *[]int64) error {
	switch l.Byte() {
	case floatDecimal:
		scale := int(l.Byte())
		if scale > maxScale {
			l.fail()
			return l.err
		}
		ints := (*scratch)[:0]
		if cap(ints) < len(dst) {
			ints = make([]int64, 0, len(dst))
		}
		ints = ints[:len(dst)]
		*scratch = ints
		if err := ReadInts(l, ints); err != nil {
			return err
		}
		if scale == 0 {
			for i, v := range ints {
				dst[i] = float64(v)
			}
			return nil
		}
		p := pow10[scale]
		for i, v := range ints {
			dst[i] = float64(v) / p
		}
	case floatRaw:
		b := l.Bytes(8 * len(dst))
		if l.err != nil {
			return l.err
		}
		for i := range dst {
			dst[i] = floatFrom(b[8*i:])
		}
	default:
		l.fail()
	}
	return l.err
}

func floatFrom(b []byte) float64 { return math.Float64frombits(binary.LittleEndian.Uint64(b)) }

// maxDecimal is above every number of a decimal lane times its scale.
const maxDecimal = 1 << 54

// MatchFloats sets, starting at bit at of out, a bit for each of the n values of a lane from low to high, ends included.
// Decimal lanes are compared as integers. scratch is reusable memory. It returns l.Err().
func MatchFloats(l *Lane, n int, low, high float64, out []uint64, at int, scratch *[]int64) error {
	if len(l.b) < 2 || l.b[0] != floatDecimal || l.b[1] > maxScale {
		vals := make([]float64, n)
		if ReadFloats(l, vals, scratch) != nil {
			return l.err
		}
		for i, v := range vals {
			if v >= low && v <= high {
				out[(at+i)>>6] |= 1 << ((at + i) & 63)
			}
		}
		return nil
	}
	l.Byte()
	p := pow10[l.Byte()]
	ints := *scratch
	if cap(ints) < n {
		ints = make([]int64, n)
		*scratch = ints
	}
	ints = ints[:n]
	if ReadInts(l, ints) != nil {
		return l.err
	}
	least := firstFrom(low, p)
	most := -firstFrom(-high, p)
	if least > most {
		return nil
	}
	if at&63 != 0 {
		for i, v := range ints {
			if v >= least && v <= most {
				out[(at+i)>>6] |= 1 << ((at + i) & 63)
			}
		}
		return nil
	}
	matchInts(ints, least, most, out[at>>6:])
	return nil
}

// firstFrom returns the smallest integer v, at least -maxDecimal and at most maxDecimal, for which v/p is not below low.
func firstFrom(low, p float64) int64 {
	if low <= -maxDecimal {
		return -maxDecimal
	}
	if low >= maxDecimal || low*p >= maxDecimal {
		return maxDecimal
	}
	v := int64(max(math.Ceil(low*p), -maxDecimal))
	for v > -maxDecimal && float64(v-1)/p >= low { // the product was rounded
		v--
	}
	for v < maxDecimal && float64(v)/p < low {
		v++
	}
	return v
}

// matchInts sets the bits of the values from least to most. It has no branch that depends on the data: a difference is
// negative, with its highest bit set, outside the range.
func matchInts(vals []int64, least, most int64, out []uint64) {
	outside := func(v int64) uint64 { return uint64((v-least)|(most-v)) >> 63 }
	for len(vals) >= 64 {
		word := uint64(0)
		for i := 0; i < 64; i += 8 {
			v := (*[8]int64)(vals[i:])
			group := outside(v[0]) | outside(v[1])<<1 | outside(v[2])<<2 | outside(v[3])<<3 |
				outside(v[4])<<4 | outside(v[5])<<5 | outside(v[6])<<6 | outside(v[7])<<7
			word |= group << i
		}
		out[0] |= ^word
		out = out[1:]
		vals = vals[64:]
	}
	for i, v := range vals {
		out[0] |= (outside(v) ^ 1) << i
	}
}
