package experiment

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"gonum.org/v1/gonum/mathext"

	"spoor/engine/query/parser"
	"spoor/engine/value"
)

// expectation is how many persons a variant has, and how many it should have.
type expectation struct {
	persons  int
	expected float64
}

// sampleRatio returns the p-value of a chi-square test that persons were distributed as planned; nil without several variants.
//
// The split of an experiment can change while persons keep their variants. So each person adds the shares of the split that assigned
// them to the expected counts. Counts that come from several splits vary less than the test assumes, so it errs on the side of not
// raising an alarm.
func (x *plan) sampleRatio(variants []Variant, tallies []tally) *float64 {
	// Variants are identified by their place in variants. Those that nobody saw come after them.
	all := make([]expectation, len(variants))
	unseen := map[parser.Literal]int{}
	placeOf := func(name parser.Literal, isVariant func(v Variant) bool) int {
		if i := slices.IndexFunc(variants, isVariant); i >= 0 {
			return i
		}
		if _, ok := unseen[name]; !ok {
			unseen[name] = len(all)
			all = append(all, expectation{})
		}
		return unseen[name]
	}
	splits := map[string]map[int]float64{} // the weight of each place, by what is recorded
	weightsOf := func(recorded string) map[int]float64 {
		weights := map[int]float64{}
		for name, weight := range parseSplit(recorded) {
			weights[placeOf(parser.Literal{Kind: parser.LitString, Text: name}, func(v Variant) bool { return fmt.Sprint(v.Name) == name })] = weight
		}
		if len(weights) > 0 {
			return weights
		}
		if recorded != "" {
			x.Warn(`some persons have no valid split in %s, such as "control 90, new 10"; they are checked against `+"`split`", x.Query.Experiment.SplitField())
		}
		for _, share := range x.Query.Experiment.Split {
			name := share.Variant
			name.At = parser.Pos{}
			weights[placeOf(name, func(v Variant) bool { return isLiteral(v.Name, &share.Variant) })] = share.Weight
		}
		for i := 0; len(x.Query.Experiment.Split) == 0 && i < len(variants); i++ {
			weights[i] = 1
		}
		return weights
	}
	persons := map[string]int{} // by what is recorded
	for _, t := range tallies {
		if splits[t.Split] == nil {
			splits[t.Split] = weightsOf(t.Split)
		}
		i, _ := slices.BinarySearchFunc(variants, t.Variant, func(v Variant, name any) int { return value.Compare(v.Name, name) })
		if splits[t.Split][i] == 0 {
			x.Warn("the variant %v is not in `split`, so it is not in the check of the distribution", t.Variant)
			continue
		}
		all[i].persons += t.Users
		persons[t.Split] += t.Users
	}
	for _, recorded := range slices.Sorted(maps.Keys(persons)) {
		places := slices.Sorted(maps.Keys(splits[recorded]))
		total := 0.0
		for _, i := range places {
			total += splits[recorded][i]
		}
		for _, i := range places {
			all[i].expected += float64(persons[recorded]) * (splits[recorded][i] / total)
		}
	}
	return chiSquarePValue(slices.DeleteFunc(all, func(e expectation) bool { return e.expected == 0 }))
}

// parseSplit reads the weights in a string such as "control 90, new 10". It returns nil if that is not one.
func parseSplit(recorded string) map[string]float64 {
	weights := map[string]float64{}
	for share := range strings.SplitSeq(recorded, ",") {
		share = strings.TrimSpace(share)
		space := strings.LastIndexByte(share, ' ')
		weight, err := strconv.ParseFloat(share[space+1:], 64)
		if space < 0 || err != nil || !(weight >= 0) || weight > math.MaxFloat32 || len(weights) == parser.MaxVariants {
			return nil
		}
		if weight > 0 {
			weights[share[:space]] = weight
		}
	}
	return weights
}

func chiSquarePValue(counts []expectation) *float64 {
	if len(counts) < 2 {
		return nil
	}
	chi := 0.0
	for _, c := range counts {
		d := float64(c.persons) - c.expected
		chi += d * d / c.expected
	}
	return new(mathext.GammaIncRegComp(float64(len(counts)-1)/2, chi/2)) // the upper tail
}
