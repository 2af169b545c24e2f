package main

import (
	"math"

	"spoor/segment"
)

// The entropy of a column is the size of an ideal encoding that knows how frequent each value is in
// its section: either over all rows or, if smaller, over rows whose value differs from the same
// person's previous row, plus the positions of those rows. Real encodings, which must decode a row
// in a nanosecond, cannot reach it everywhere. It shows where bytes can still be saved.

// randomBits is the entropy of a version 4 UUID.
const randomBits = 122

func (a *account) entropy(r *segment.Reader) error {
	var x segment.Scratch
	a.floors["ids"] += randomBits * float64(r.Rows()) // sorting saves bits here, and the positions cost them again
	sections := r.Sections()
	for i := range sections {
		s := &sections[i]
		keys := make([]uint64, s.Rows())
		if err := s.Keys(keys, 0, len(keys), &x); err != nil {
			return err
		}
		a.floors[keysPart] += keyBits(keys, s.MaxTime()-s.MinTime())
		received := make([]int64, s.Rows())
		if err := s.Received(received, 0, len(received), &x); err != nil {
			return err
		}
		a.floors[receivedPart] += valueBits(received, keys)
		columns, err := s.AllColumns()
		if err != nil {
			return err
		}
		for _, c := range columns {
			name := c.Path() + " (" + c.Kind().String() + ")"
			if c.Kind().HasBytes() {
				codes := make([]uint32, s.Rows())
				if d, err := c.Dict(); err != nil || d == nil {
					continue // inline texts rarely repeat
				}
				if _, err := c.Codes(codes, 0, len(codes), &x); err != nil {
					return err
				}
				a.floors[name] += valueBits(codes, keys)
				continue
			}
			numbers := make([]float64, s.Rows())
			if err := c.Numbers(numbers, 0, len(numbers), &x); err != nil {
				continue // integers, booleans and nulls are few
			}
			words := make([]uint64, len(numbers))
			for i, n := range numbers {
				words[i] = math.Float64bits(n)
			}
			a.floors[name] += valueBits(words, keys)
		}
	}
	return nil
}

// Names of parts, as in segment.Reader.Parts.
const (
	keysPart     = "keys: person and time"
	receivedPart = "receivedAt"
)

// keyBits is the entropy of the gaps between persons and of timestamps that are spread evenly over
// the section and sorted for each person.
func keyBits(keys []uint64, span int64) float64 {
	const milli = 1000
	gaps := map[uint64]int{}
	each := math.Log2(float64(span/milli + 1))
	sum := 0.0
	last := uint64(0)
	run := 0.0
	for i, k := range keys {
		person := uint64(segment.KeyPerson(k))
		gaps[person-last]++
		if run++; i == 0 || person != last {
			run = 1
		}
		sum += each - math.Log2(run)
		last = person
	}
	return sum + entropy(gaps, len(keys))
}

// valueBits is the entropy of the values of rows with these keys.
func valueBits[T comparable](values []T, keys []uint64) float64 {
	all := map[T]int{}
	fresh := map[T]int{}
	again := map[bool]int{}
	freshRows, againRows := 0, 0
	for i, v := range values {
		all[v]++
		if i > 0 && segment.KeyPerson(keys[i]) == segment.KeyPerson(keys[i-1]) {
			same := v == values[i-1]
			again[same]++
			if againRows++; same {
				continue
			}
		}
		fresh[v]++
		freshRows++
	}
	return min(entropy(all, len(values)), entropy(again, againRows)+entropy(fresh, freshRows))
}

// entropy returns the entropy of n values in bits.
func entropy[T comparable](counts map[T]int, n int) float64 {
	sum := 0.0
	for _, c := range counts {
		sum -= float64(c) * math.Log2(float64(c)/float64(n))
	}
	return sum
}
