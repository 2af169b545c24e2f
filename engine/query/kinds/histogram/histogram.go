// Package histogram describes how the numbers of events, or of persons, are distributed.
package histogram

import (
	"math"

	"spoor/engine/query/aggregate"
	"spoor/engine/query/budget"
	"spoor/engine/query/kernel"
	"spoor/engine/query/kinds"
	"spoor/engine/query/measure"
	"spoor/engine/query/parser"
	"spoor/engine/query/result"
	"spoor/engine/query/source"
)

// Result is the result of a histogram.
type Result struct {
	result.Common
	Value string `json:"value"` // what it is of
	// Count is the number of values. The other numbers are null without any.
	Count   int      `json:"count"`
	Mean    *float64 `json:"mean"`
	Median  *float64 `json:"median"`
	P90     *float64 `json:"p90"`
	Min     *float64 `json:"min"`
	Max     *float64 `json:"max"`
	Buckets []Bucket `json:"buckets"`
}

// Bucket counts the values from From up to, but not including, To. The first one has no From if there are
// a few much lower values, and the last one no To if there are a few much higher ones.
type Bucket struct {
	From  *float64 `json:"from"`
	To    *float64 `json:"to"`
	Count int      `json:"count"`
	Share float64  `json:"share"`
}

// largestInHistogram leaves room to calculate with the numbers. No real quantity is above it.
const largestInHistogram = 1e300

// Kind runs `histogram` queries.
var Kind = kinds.Define(newPlan)

type plan struct {
	*source.Source
	measurement measure.Measurement
}

func newPlan(x *source.Source) (*plan, error) {
	h := x.Query.Histogram
	sel, err := x.Select(&h.Of)
	if err != nil {
		return nil, err
	}
	m := &parser.Measure{Agg: aggregate.Median, PerUser: h.PerUser} // a median keeps all numbers
	if h.Field != nil {
		m.Field = *h.Field
	}
	if input := m.Input(); input != nil {
		x.NoteNumericMeasure(input, sel)
	}
	return &plan{x, measure.Measurement{Measure: m, Selection: sel, Times: x.Times(), Periods: x.OnePeriod()}}, nil
}

// Partial returns all numbers, because the buckets depend on their percentiles.
func (x *plan) Partial() (*kernel.Floats, error) {
	values, err := measure.Run(x.Source, x.measurement, x.NewTuples(0))
	if err != nil {
		return nil, err
	}
	values.Grow(1)
	numbers := &kernel.Floats{}
	x.Memory.Reserve(8*int(values.Events[0]), budget.Values)
	for v := range values.State.(aggregate.Lister).List(0).All() {
		if math.Abs(v) <= largestInHistogram {
			numbers.Add(v)
		}
	}
	return numbers, nil
}

func (x *plan) Merge(parts []*kernel.Floats) *kernel.Floats {
	for _, p := range parts[1:] {
		parts[0].Merge(p)
	}
	return parts[0]
}

func (x *plan) Finish(numbers *kernel.Floats) (*Result, error) {
	a := &Result{Value: x.Query.Histogram.Value(), Count: numbers.Count, Buckets: []Bucket{}}
	if numbers.Count == 0 {
		return a, nil
	}
	total := kernel.Sum{}
	for v := range numbers.All() {
		total.Add(v)
	}
	mean := total.Value() / float64(numbers.Count)
	quantile := numbers.Quantiles()
	at := func(share float64) *float64 {
		v := quantile(share)
		return &v
	}
	a.Mean, a.Median, a.P90, a.Min, a.Max = &mean, at(0.5), at(0.9), at(0), at(1)
	a.Buckets = histogramBuckets(numbers, quantile)
	return a, nil
}

// histogramWidths is the largest number of buckets between the 1st and the 99th percentile.
const histogramWidths = 20

// histogramBuckets divides numbers into buckets of equal width: 1, 2 or 5 times a power of 10. What is below
// the 1st percentile or above the 99th is in the outer ones, so that a few extreme values do not squeeze the rest.
func histogramBuckets(numbers *kernel.Floats, quantile func(share float64) float64) []Bucket {
	low := quantile(0.01)
	high := quantile(0.99)
	width := niceWidth(high-low, numbers)
	for largest := max(math.Abs(low), math.Abs(high)); largest+width.begin(1) == largest; { // too narrow for a float64
		width.power *= 10
	}
	first, last := width.bucket(low), width.bucket(high)
	buckets := make([]Bucket, int(last-first)+1)
	for i := range buckets {
		from, to := width.begin(first+float64(i)), width.begin(first+float64(i)+1)
		buckets[i].From, buckets[i].To = &from, &to
	}
	for v := range numbers.All() {
		buckets[int(min(max(width.bucket(v), first), last)-first)].Count++
	}
	if width.bucket(quantile(0)) < first {
		buckets[0].From = nil
	}
	if width.bucket(quantile(1)) > last {
		buckets[len(buckets)-1].To = nil
	}
	for i := range buckets {
		buckets[i].Share = result.Share(buckets[i].Count, numbers.Count)
	}
	return buckets
}

// bucketWidth is a number of times a power of 10. Negative powers divide, so that bucket 3 of 0.1 begins at 0.3.
type bucketWidth struct{ times, power, divisor float64 }

// begin returns where a bucket begins.
func (w bucketWidth) begin(i float64) float64 { return i * w.times * w.power / w.divisor }

// bucket returns the bucket of a value.
func (w bucketWidth) bucket(v float64) float64 {
	i := math.Floor(v * w.divisor / w.times / w.power)
	switch {
	case w.begin(i) > v:
		return i - 1
	case w.begin(i+1) <= v:
		return i + 1
	}
	return i
}

// niceWidth returns the width of buckets for a range of values. Whole numbers have buckets of at least 1.
func niceWidth(length float64, values *kernel.Floats) bucketWidth {
	width := bucketWidth{1, 1, 1}
	isWhole := true
	for v := range values.All() {
		if v != math.Trunc(v) {
			isWhole = false
			break
		}
	}
	if length == 0 || isWhole && length <= histogramWidths {
		return width
	}
	exponent := math.Floor(math.Log10(length / histogramWidths))
	if exponent < 0 {
		width.divisor = math.Pow(10, -exponent)
	} else {
		width.power = math.Pow(10, exponent)
	}
	for _, width.times = range [...]float64{1, 2, 5, 10} {
		if length <= histogramWidths*width.begin(1) {
			break
		}
	}
	return width
}
