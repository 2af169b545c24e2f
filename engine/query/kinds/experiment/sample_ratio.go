package experiment

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"gonum.org/v1/gonum/mathext"

	"spoor/engine/query/parser"
	"spoor/engine/query/result"
)

// expectation is how many persons a variant has, and how many it should have.
type expectation struct {
	persons  int
	expected float64
}

// sampleRatio returns the p-value of a chi-square test that persons were distributed as planned; nil without several variants.
//
// The split of an experiment can change while persons keep their variants. So the persons of each split are tested against it, and
// the statistics and their degrees of freedom are added up. Splits with too few persons for that are tested together, by the sum of
// their expected counts. Such counts vary less than the test assumes, so it errs on the side of not raising an alarm.
func (x *plan) sampleRatio(variants []Variant, tallies []tally) *float64 {
	written := x.writtenSplit(variants)
	splits := map[string]*split{"": written} // by what is recorded
	for _, t := range tallies {
		s := splits[t.Split]
		if s == nil {
			if s = parseSplit(t.Split); s != nil {
				splits[t.Split] = s
			} else {
				s = written
				x.Warn(`some persons have no valid split in %s, such as "control 90, new 10"; they are checked against `+"`split`", x.Query.Experiment.SplitField())
			}
		}
		name := fmt.Sprint(t.Variant)
		if s == written {
			if name = identify(t.Variant); s.weights[name] == 0 {
				x.Warn("the variant %v is not in `split`, so it is not in the check of the distribution", t.Variant)
				continue
			}
		}
		s.persons[name] += t.Users
	}
	var test chiSquare
	small := map[string]expectation{}
	for _, recorded := range slices.Sorted(maps.Keys(splits)) {
		counts := splits[recorded].counts()
		isSmall := func(e expectation) bool { return 0 < e.expected && e.expected < minExpected }
		if recorded == "" || !slices.ContainsFunc(slices.Collect(maps.Values(counts)), isSmall) {
			test.add(counts)
			continue
		}
		for name, e := range counts {
			small[name] = expectation{small[name].persons + e.persons, small[name].expected + e.expected}
		}
	}
	test.add(small)
	if test.degrees == 0 {
		return nil
	}
	return new(mathext.GammaIncRegComp(float64(test.degrees)/2, test.statistic/2)) // the upper tail
}

// minExpected is the usual least expected count for a chi-square test.
const minExpected = 5

// split has the persons who were assigned by the same weights. Both are by variant.
type split struct {
	weights map[string]float64
	persons map[string]int
}

func newSplit() *split { return &split{map[string]float64{}, map[string]int{}} }

// identify tells the variants 7 and "7" apart, as the clause `split` does.
func identify(variant any) string { return result.KeyString([]any{variant}) }

// writtenSplit returns the split of the query, or an even one.
func (x *plan) writtenSplit(variants []Variant) *split {
	s := newSplit()
	shares := x.Query.Experiment.Split
	for _, share := range shares {
		s.weights[identify(share.Variant.Value())] = share.Weight
	}
	for i := 0; len(shares) == 0 && i < len(variants); i++ {
		s.weights[identify(variants[i].Name)] = 1
	}
	return s
}

func (s *split) counts() map[string]expectation {
	counts := map[string]expectation{}
	persons, total := 0, 0.0
	for name, n := range s.persons {
		counts[name] = expectation{persons: n}
		persons += n
	}
	for _, name := range slices.Sorted(maps.Keys(s.weights)) {
		total += s.weights[name]
	}
	for name, weight := range s.weights {
		counts[name] = expectation{s.persons[name], float64(persons) * (weight / total)}
	}
	return counts
}

type chiSquare struct {
	statistic float64
	degrees   int
}

// add adds the counts of one distribution. A variant that should have nobody expects half a person, so that a single one raises no
// alarm, and several do.
func (c *chiSquare) add(counts map[string]expectation) {
	cells := 0
	for _, name := range slices.Sorted(maps.Keys(counts)) {
		e := counts[name]
		if e == (expectation{}) {
			continue
		}
		expected := cmp.Or(e.expected, 0.5)
		c.statistic += math.Pow(float64(e.persons)-expected, 2) / expected
		cells++
	}
	c.degrees += max(cells-1, 0)
}

// parseSplit reads a string such as "control 90, new 10". It returns nil if that is not one.
func parseSplit(recorded string) *split {
	s := newSplit()
	for share := range strings.SplitSeq(recorded, ",") {
		share = strings.TrimSpace(share)
		space := strings.LastIndexByte(share, ' ')
		weight, err := strconv.ParseFloat(share[space+1:], 64)
		if space < 0 || err != nil || !(weight >= 0) || weight > math.MaxFloat32 || len(s.weights) == parser.MaxVariants {
			return nil
		}
		if weight > 0 {
			s.weights[share[:space]] = weight
		}
	}
	if len(s.weights) == 0 {
		return nil
	}
	return s
}
