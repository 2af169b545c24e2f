package experiment

import (
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"spoor/engine/query/parser"
	"spoor/engine/query/source"
	"spoor/internal/race"
)

// generated returns the responses of the persons of a variant, from a linear congruential generator.
func generated(seed uint64, users int, rate, scale float64) (all []response) {
	next := func() float64 {
		seed = (seed*1103515245 + 12345) % (1 << 31)
		return float64(seed) / (1 << 31)
	}
	for range users {
		before, after, size := next(), next(), next()
		r := response{Converted: after < rate}
		if before < rate {
			r.Before = math.Trunc(before * 100)
		}
		if r.Converted {
			r.Value = math.Trunc(size * scale)
		}
		r.Value += r.Before / 2 * float64(boolIndex(r.Converted))
		if r != (response{}) {
			all = append(all, r)
		}
	}
	return all
}

func boolIndex(b bool) int {
	if b {
		return 1
	}
	return 0
}

// The expected numbers were computed from the same data with scipy 1.17.1 (ttest_ind with equal_var=False, for p) and
// GrowthBook's gbstats 0.8.0: TwoSidedTTest and SequentialTwoSidedTTest of a SampleMeanStatistic or, with CUPED, a
// RegressionAdjustedStatistic; intervals with the relative difference, p-values with the absolute one.
func TestMeansMatchGrowthBookAndSciPy(t *testing.T) {
	type test struct {
		p, lift float64
		ci      [2]float64
	}
	for _, c := range []struct {
		control, users          int
		controlRate, rate       float64
		fixed, watched, twoTime test
	}{
		{
			1000, 900, 0.3, 0.35,
			test{0.002530121164313051, 0.27605653015144827, [2]float64{0.07705166976921995, 0.4750613905336766}},
			test{0.06464453836359155, 0.27605653015144827, [2]float64{-0.04205298044587413, 0.5941660407487707}},
			test{0.006406599393530721, 0.24891654985126832, [2]float64{0.050120966452098153, 0.44771213325043846}},
		},
		{
			40, 15, 0.5, 0.6,
			test{0.5333769469200176, 0.2417946401686239, [2]float64{-0.6027922514878463, 1.0863815318250942}},
			test{1, 0.2417946401686239, [2]float64{-3.3271714132610906, 3.8107606935983385}},
			test{0.4954751526083281, 0.26382697303975167, [2]float64{-0.5775202599370005, 1.1051742060165037}},
		},
		{
			20000, 21000, 0.05, 0.06,
			test{2.5338475814977804e-07, 0.280321038775145, [2]float64{0.16006593089557813, 0.4005761466547119}},
			test{1.6770150046971295e-05, 0.280321038775145, [2]float64{0.08304410129649961, 0.4775979762537904}},
			test{3.5112159268990695e-07, 0.27696834217545935, [2]float64{0.15671716544052422, 0.3972195189103945}},
		},
	} {
		control := newSample(generated(1, c.control, c.controlRate, 100), c.control)
		users := newSample(generated(2, c.users, c.rate, 110), c.users)
		check := func(want test, a, b sample, sequential bool) {
			t.Helper()
			var v Variant
			compareMeans(&v, newDifference(a, b), sequential)
			require.InEpsilon(t, want.p, *v.PValue, 1e-8)
			require.InEpsilon(t, want.lift, *v.Lift, 1e-9)
			require.InEpsilonSlice(t, want.ci[:], v.LiftCI[:], 1e-7)
		}
		check(c.twoTime, users, control, false)
		for _, s := range []*sample{&users, &control} {
			s.squares, s.products, s.before = 0, 0, 0
		}
		check(c.fixed, users, control, false)
		check(c.watched, users, control, true)
	}
}

// simulations is how many experiments a test invents; SPOOR_SIMULATIONS sets another number.
func simulations() int {
	if n, err := strconv.Atoi(os.Getenv("SPOOR_SIMULATIONS")); err == nil {
		return n
	}
	return 400
}

// buyers are persons of whom a fifth buys, the more the more they bought before; lift is on top of their expected value.
func buyers(r *rand.Rand, n int, lift float64) []response {
	all := make([]response, n)
	for i := range all {
		if r.Float64() < 0.3 {
			all[i].Before = r.ExpFloat64() * 20
		}
		if r.Float64() < 0.2 {
			all[i].Value = (all[i].Before + r.ExpFloat64()*10) * (1 + lift)
		}
	}
	return all
}

// requireShare fails if a share of the simulations is more than four standard errors from the expected one.
func requireShare(t *testing.T, want float64, count, of int) {
	t.Helper()
	require.InDelta(t, want, float64(count)/float64(of), 4*math.Sqrt(want*(1-want)/float64(of)))
}

func TestOneInTwentyTestsOfEqualVariantsIsSignificant(t *testing.T) {
	if race.Enabled {
		t.Skip("runs in one goroutine")
	}
	const users, lift = 2000, 0.25
	var widths []float64
	for _, cuped := range []bool{false, true} {
		r := rand.New(rand.NewPCG(1, 2))
		significant, covered, width := 0, 0, 0.0
		for range simulations() {
			sampleOf := func(lift float64) sample {
				all := buyers(r, users, lift)
				for i := range all {
					if !cuped {
						all[i].Before = 0
					}
				}
				return newSample(all, users)
			}
			control := sampleOf(0)
			var same, better Variant
			compareMeans(&same, newDifference(sampleOf(0), control), false)
			compareMeans(&better, newDifference(sampleOf(lift), control), false)
			significant += boolIndex(*same.PValue < errorRate)
			covered += boolIndex(better.LiftCI[0] <= lift && lift <= better.LiftCI[1])
			width += better.LiftCI[1] - better.LiftCI[0]
		}
		requireShare(t, errorRate, significant, simulations())
		requireShare(t, 1-errorRate, covered, simulations())
		widths = append(widths, width)
	}
	require.Less(t, widths[1], widths[0], "what people did before explains a part of the variance")
}

func TestWatchingASequentialTestDailyDoesNotAddFalseAlarms(t *testing.T) {
	if race.Enabled {
		t.Skip("runs in one goroutine")
	}
	const daily, days = 100, 30
	r := rand.New(rand.NewPCG(3, 4))
	fixed, sequential, missed, rates := 0, 0, 0, 0
	runs := simulations() / 4
	for range runs {
		var a, b []response
		var conversions [2]int
		alarms := [4]bool{}
		for day := 1; day <= days; day++ {
			a, b = append(a, buyers(r, daily, 0)...), append(b, buyers(r, daily, 0)...)
			users := day * daily
			d := newDifference(newSample(a, users), newSample(b, users))
			var v, w Variant
			compareMeans(&v, d, false)
			compareMeans(&w, d, true)
			alarms[0] = alarms[0] || *v.PValue < errorRate
			alarms[1] = alarms[1] || *w.PValue < errorRate
			alarms[2] = alarms[2] || w.LiftCI[0] > 0 || w.LiftCI[1] < 0
			for i := range conversions {
				for range daily {
					conversions[i] += boolIndex(r.Float64() < 0.05)
				}
			}
			var rate Variant
			compareMeans(&rate, newDifference(proportion{conversions[0], users}.sample(),
				proportion{conversions[1], users}.sample()), true)
			alarms[3] = alarms[3] || rate.PValue != nil && *rate.PValue < errorRate
		}
		fixed += boolIndex(alarms[0])
		sequential += boolIndex(alarms[1])
		missed += boolIndex(alarms[2])
		rates += boolIndex(alarms[3])
	}
	t.Logf("of %d: fixed %d, sequential %d, intervals %d, rates %d", runs, fixed, sequential, missed, rates)
	most := int(errorRate * float64(runs))
	require.Greater(t, fixed, 3*most, "the reason for the sequential test")
	require.LessOrEqual(t, sequential, most)
	require.LessOrEqual(t, missed, most)
	require.LessOrEqual(t, rates, most)
}

// The expected numbers come from scipy 1.17.1: chisquare(users, sum(users) * weights / sum(weights)).
func TestSampleRatioMatchesSciPy(t *testing.T) {
	for _, c := range []struct {
		users   []int
		weights []float64
		p       float64
	}{
		{[]int{973, 518, 550}, []float64{50, 25, 25}, 0.06636132398396426},
		{[]int{973, 518, 550}, []float64{1, 1, 1}, 6.736200236107443e-42},
		{[]int{5000, 5210}, []float64{50, 50}, 0.037682535473058755},
		{[]int{90, 10, 0}, []float64{8, 1, 1}, 0.0036065631360157305},
		{[]int{700, 200, 100}, []float64{7.5, 1.5, 1}, 4.539992976248486e-05},
	} {
		x := &plan{Source: &source.Source{Calendar: source.Calendar{Query: &parser.Query{Experiment: &parser.Experiment{}}}}}
		var variants []Variant
		var tallies []tally
		var shares []string
		for i, weight := range c.weights {
			shares = append(shares, fmt.Sprint(i, " ", weight))
		}
		for i, users := range c.users {
			variants = append(variants, Variant{Name: fmt.Sprint(i)})
			tallies = append(tallies, tally{Variant: fmt.Sprint(i), Users: users, Split: strings.Join(shares, ", ")})
		}
		require.InEpsilon(t, c.p, *x.sampleRatio(variants, tallies), 1e-9)
	}
}
