package kernel

import (
	"iter"
	"math"
	"math/bits"
	"slices"
	"sort"
)

// Quantiles returns values at the given shares of the order of vals, ascending
// shares in 0..1, interpolated linearly between the two nearest. It does not
// sort: histograms find the few values that must be ordered. There must be a value.
func Quantiles(vals []int64, shares ...float64) []float64 {
	return QuantilesOf([][]int64{vals}, shares...)
}

// QuantilesOf does the same for values in pieces, none of which is empty.
func QuantilesOf(pieces [][]int64, shares ...float64) []float64 {
	n := 0
	for _, vals := range pieces {
		n += len(vals)
	}
	ranks := newRanks(pieces)
	out := make([]float64, len(shares))
	for i, p := range shares {
		place := p * float64(n-1)
		rank := int(place)
		out[i] = float64(ranks.at(rank))
		if part := place - float64(rank); part > 0 {
			out[i] += part * (float64(ranks.at(rank+1)) - out[i])
		}
	}
	return out
}

// ranks finds single values of an order.
type ranks struct {
	pieces [][]int64
	*histogram
	found int     // the bin that vals has; -1 for none
	vals  []int64 // of the bin
}

func newRanks(pieces [][]int64) *ranks {
	return &ranks{pieces: pieces, histogram: newHistogram(pieces), found: -1}
}

// at returns the value at a rank, from 0.
func (r *ranks) at(rank int) int64 {
	if b := r.bin(rank); b != r.found {
		r.vals = r.values(r.pieces, b, r.vals[:0])
		r.found = b
	}
	return Nth(slices.Clone(r.vals), rank-r.before[r.found])
}

// Floats is a list of numbers, stored as integers of the same order. They are in pieces that are never copied.
type Floats struct {
	Pieces [][]int64
	Count  int
}

// The first piece is that long. Each next one doubles the room, up to the longest.
const (
	firstPiece   = 8
	longestPiece = 1 << 16
)

// Add adds a number.
func (f *Floats) Add(v float64) {
	last := len(f.Pieces) - 1
	if last < 0 || len(f.Pieces[last]) == cap(f.Pieces[last]) {
		f.Pieces = append(f.Pieces, make([]int64, 0, min(max(f.Count, firstPiece), longestPiece)))
		last++
	}
	f.Pieces[last] = append(f.Pieces[last], orderedFloat(v))
	f.Count++
}

// Merge adds the numbers of o, and shares their memory.
func (f *Floats) Merge(o *Floats) {
	for _, piece := range o.Pieces {
		f.Pieces = append(f.Pieces, slices.Clip(piece))
	}
	f.Count += o.Count
}

// All returns the numbers in no order.
func (f *Floats) All() iter.Seq[float64] {
	return func(yield func(float64) bool) {
		for _, piece := range f.Pieces {
			for _, i := range piece {
				if !yield(fromOrdered(i)) {
					return
				}
			}
		}
	}
}

func orderedFloat(v float64) int64 {
	b := int64(math.Float64bits(v))
	return b ^ int64(uint64(b>>63)>>1)
}

func fromOrdered(i int64) float64 {
	return math.Float64frombits(uint64(i ^ int64(uint64(i>>63)>>1)))
}

// Percentile interpolates between the two nearest values. There must be a value.
func (f *Floats) Percentile(p float64) float64 { return f.Quantiles()(p / 100) }

// Quantiles returns a function for the value at a share of the order, interpolated between the two nearest. There must
// be a value.
func (f *Floats) Quantiles() func(share float64) float64 {
	var value func(rank int) float64
	if f.Count <= fewValues {
		sorted := slices.Concat(f.Pieces...)
		slices.Sort(sorted)
		value = func(rank int) float64 { return fromOrdered(sorted[rank]) }
	} else {
		ranks := newRanks(f.Pieces)
		value = func(rank int) float64 { return fromOrdered(ranks.at(rank)) }
	}
	return func(share float64) float64 {
		place := share * float64(f.Count-1)
		rank := int(place)
		low := value(rank)
		if part := place - float64(rank); part > 0 {
			return low + part*(value(rank+1)-low)
		}
		return low
	}
}

// histogram counts values in bins of equal width, a power of 2: to divide by any
// number takes ten times as long as a shift.
type histogram struct {
	lo     int64
	shift  int
	before [maxBins + 1]int // by bin: values of lower bins
}

const maxBins = 2048

func newHistogram(pieces [][]int64) *histogram {
	lo, hi := pieces[0][0], pieces[0][0]
	for _, vals := range pieces {
		for _, v := range vals {
			lo, hi = min(lo, v), max(hi, v)
		}
	}
	h := &histogram{lo: lo, shift: max(0, bits.Len64(uint64(hi-lo))-bits.Len(maxBins-1))}
	for _, vals := range pieces {
		for _, v := range vals {
			h.before[uint64(v-lo)>>h.shift+1]++
		}
	}
	for b := 1; b <= maxBins; b++ {
		h.before[b] += h.before[b-1]
	}
	return h
}

// bin is where the value at rank lies.
func (h *histogram) bin(rank int) int {
	return sort.Search(len(h.before), func(b int) bool { return h.before[b] > rank }) - 1
}

// values appends the values of a bin to dst.
func (h *histogram) values(pieces [][]int64, bin int, dst []int64) []int64 {
	for _, vals := range pieces {
		for _, v := range vals {
			if int(uint64(v-h.lo)>>h.shift) == bin {
				dst = append(dst, v)
			}
		}
	}
	return dst
}

// fewValues are compared rather than counted once more.
const fewValues = 512

// Nth is the value at rank of the order of vals, which it uses as memory.
func Nth(vals []int64, rank int) int64 {
	for len(vals) > fewValues {
		h := newHistogram([][]int64{vals})
		bin := h.bin(rank)
		if h.shift == 0 {
			return h.lo + int64(bin)
		}
		rank -= h.before[bin]
		vals = h.values([][]int64{vals}, bin, vals[:0])
	}
	return quickselect(vals, rank)
}

// quickselect is Nth for few values (Hoare's algorithm). It takes quadratic time in the worst case.
func quickselect(vals []int64, rank int) int64 {
	const sorted = 12 // up to as many values are sorted
	for len(vals) > sorted {
		first, middle, last := vals[0], vals[len(vals)/2], vals[len(vals)-1]
		pivot := max(min(first, middle), min(max(first, middle), last))
		i := 0
		j := len(vals) - 1
		for i <= j {
			for vals[i] < pivot {
				i++
			}
			for vals[j] > pivot {
				j--
			}
			if i <= j {
				vals[i], vals[j] = vals[j], vals[i]
				i++
				j--
			}
		}
		switch {
		case rank <= j:
			vals = vals[:j+1]
		case rank >= i:
			vals = vals[i:]
			rank -= i
		default:
			return pivot
		}
	}
	slices.Sort(vals)
	return vals[rank]
}
