package oracle

import (
	"math"
	"slices"
)

// Histogram is the result of a histogram.
type Histogram struct {
	Kind    string   `json:"kind"`
	Value   string   `json:"value"`
	Count   int      `json:"count"`
	Mean    *float64 `json:"mean"`
	Median  *float64 `json:"median"`
	P90     *float64 `json:"p90"`
	Min     *float64 `json:"min"`
	Max     *float64 `json:"max"`
	Buckets []Bucket `json:"buckets"`
}

// Bucket counts the values from From up to To; nil is no bound.
type Bucket struct {
	From  *float64 `json:"from"`
	To    *float64 `json:"to"`
	Count int      `json:"count"`
	Share float64  `json:"share"`
}

func (r *run) histogram() *Histogram {
	h := r.q.Histogram
	var events []taken
	var numbers []float64
	for _, p := range r.persons {
		for _, e := range p.events {
			if !r.inRange(e) || !r.selects(&h.Of, p, e) {
				continue
			}
			if h.Field != nil {
				numbers = append(numbers, r.numbers(p, e, h.Field, &h.Of)...)
				continue
			}
			members := []any{absent}
			if array := arrayIn(&h.PerUser.Field); array != nil {
				members = r.keptMembers(p, e, array, &h.Of)
			}
			events = append(events, taken{person: p, event: e, members: members})
		}
	}
	if h.PerUser != nil {
		numbers = r.perUser(h.PerUser, events)
	}
	a := &Histogram{
		Kind: "histogram", Value: h.Value(), Count: len(numbers), Mean: mean(numbers), Median: median(numbers),
		P90: quantile(numbers, 0.9), Min: quantile(numbers, 0), Max: quantile(numbers, 1), Buckets: []Bucket{},
	}
	if len(numbers) > 0 {
		a.Buckets = buckets(numbers)
	}
	return a
}

// buckets are as wide as the least of 1, 2, 5, 10, 20, ... times a power of 10 of which 20 reach from the 1st to the 99th
// percentile.
func buckets(numbers []float64) []Bucket {
	low, high := *quantile(numbers, 0.01), *quantile(numbers, 0.99)
	exponent, times := 0.0, 1.0
	begin := func(i float64) float64 {
		if exponent < 0 {
			return i * times / math.Pow(10, -exponent)
		}
		return i * times * math.Pow(10, exponent)
	}
	whole := !slices.ContainsFunc(numbers, func(v float64) bool { return v != math.Round(v) })
	if high > low && !(whole && high-low <= 20) {
		exponent = math.Floor(math.Log10((high - low) / 20))
		for _, times = range []float64{1, 2, 5, 10} {
			if high-low <= 20*begin(1) {
				break
			}
		}
	}
	for largest := max(math.Abs(low), math.Abs(high)); largest+begin(1) == largest; {
		exponent++
	}
	i := math.Floor(low/begin(1)) - 2
	for begin(i+1) <= low {
		i++
	}
	var out []Bucket
	for ; begin(i) <= high; i++ {
		from, to := begin(i), begin(i+1)
		b := Bucket{From: &from, To: &to}
		for _, v := range numbers {
			isFirst, isLast := len(out) == 0, to > high
			if (v >= from || isFirst) && (v < to || isLast) {
				b.Count++
				if v < from {
					b.From = nil
				}
				if v >= to {
					b.To = nil
				}
			}
		}
		b.Share = share(b.Count, len(numbers))
		out = append(out, b)
	}
	return out
}
