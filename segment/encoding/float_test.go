package encoding

import (
	"math"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

// floatsOf are numbers of one kind: prices, whole numbers, large ones, or any.
func floatsOf(r *rand.Rand, n int) []float64 {
	scale := []float64{1, 10, 100, 1000}[r.IntN(4)]
	kind := r.IntN(4)
	vals := make([]float64, n)
	for i := range vals {
		switch kind {
		case 0:
			vals[i] = float64(r.IntN(5000)) / scale
		case 1:
			vals[i] = float64(r.IntN(100)-50) / scale
		case 2:
			vals[i] = float64(r.Int64N(1<<53) - 1<<52)
		default:
			vals[i] = math.Float64frombits(r.Uint64())
			if vals[i] != vals[i] {
				vals[i] = 0
			}
		}
	}
	return vals
}

func TestRangesOfNumbersMatchAsOneByOne(t *testing.T) {
	r := rand.New(rand.NewPCG(21, 22))
	var scratch []int64
	for range 5000 {
		n := 1 + r.IntN(300)
		vals := floatsOf(r, n)
		bound := func() float64 {
			v := vals[r.IntN(n)]
			return []float64{v, math.Nextafter(v, math.Inf(1)), math.Nextafter(v, math.Inf(-1)), v + 0.5, math.Inf(1), math.Inf(-1), 0, 1e300}[r.IntN(8)]
		}
		low, high := bound(), bound()
		if low > high && r.IntN(4) > 0 {
			low, high = high, low
		}
		at := r.IntN(3) * 37
		out := make([]uint64, (at+n+63)/64)
		want := make([]uint64, len(out))
		for i, v := range vals {
			if v >= low && v <= high {
				want[(at+i)>>6] |= 1 << ((at + i) & 63)
			}
		}
		enc := append(AppendFloats(nil, vals, &scratch), make([]byte, Pad)...)
		require.NoError(t, MatchFloats(NewLane(enc), n, low, high, out, at, &scratch))
		require.Equal(t, want, out, "%v from %v to %v", vals, low, high)
	}
}

func FuzzRangesOfNumbersAgreeWithReading(f *testing.F) {
	r := rand.New(rand.NewPCG(23, 24))
	for range 8 {
		f.Add(AppendFloats(nil, floatsOf(r, 100), new([]int64)), uint16(100), 1.5, 30.0)
	}
	f.Fuzz(func(t *testing.T, data []byte, n uint16, low, high float64) {
		var scratch []int64
		vals := make([]float64, n)
		out := make([]uint64, int(n)/64+1)
		matched := MatchFloats(NewLane(data), int(n), low, high, out, 0, &scratch)
		if ReadFloats(NewLane(data), vals, &scratch) != nil || matched != nil {
			return
		}
		for i, v := range vals {
			isWritten := math.Abs(v) <= 1<<44 // by AppendFloats, at any scale
			if is := out[i>>6]>>(i&63)&1 != 0; isWritten && is != (v >= low && v <= high) {
				t.Fatalf("%v from %v to %v: %v", v, low, high, is)
			}
		}
	})
}

// One property can hold a time in milliseconds in one event and a fraction in the next.
func TestLargeNumbersKeepTheirValueBesideFractions(t *testing.T) {
	r := rand.New(rand.NewPCG(25, 26))
	lanes := [][]float64{{1766625624123, 0.1234567}, {1<<53 - 1, 0.5}}
	for range 20_000 {
		vals := make([]float64, 2+r.IntN(3))
		for i := range vals {
			vals[i] = float64(r.Int64N(2<<r.IntN(54))-3) / pow10[r.IntN(len(pow10))]
		}
		lanes = append(lanes, vals)
	}
	var scratch []int64
	for _, vals := range lanes {
		got := make([]float64, len(vals))
		require.NoError(t, ReadFloats(NewLane(AppendFloats(nil, vals, &scratch)), got, &scratch))
		require.Equal(t, vals, got)
	}
}
