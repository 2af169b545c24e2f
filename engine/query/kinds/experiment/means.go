package experiment

import (
	"cmp"
	"math"
	"slices"

	"gonum.org/v1/gonum/mathext"

	"spoor/engine/query/kernel"
)

// sample is what a test of means needs to know about the persons of a variant.
type sample struct {
	users      float64
	total      float64
	mean       float64 // with CUPED, adjusted by what persons did before the exposure
	unadjusted float64
	variance   float64 // of mean, for one person
	before     float64 // mean before the exposure
	squares    float64 // sum of the squared distances from before
	products   float64 // sum of the distances from both means, multiplied
	responses  []response
}

// newSample computes the moments of responses; persons without one count as 0. It sorts responses, so that the sums do
// not depend on the number of workers.
func newSample(responses []response, users int) sample {
	slices.SortFunc(responses, func(a, b response) int {
		return cmp.Or(cmp.Compare(a.Value, b.Value), cmp.Compare(a.Before, b.Before))
	})
	n := float64(users)
	var total, before kernel.Sum
	for _, r := range responses {
		total.Add(r.Value)
		before.Add(r.Before)
	}
	s := sample{users: n, total: total.Value(), before: before.Value() / n, responses: responses}
	s.mean = s.total / n
	s.unadjusted = s.mean
	var variance, squares, products kernel.Sum
	add := func(r response, times float64) {
		value, before := r.Value-s.mean, r.Before-s.before
		variance.Add(value * value * times)
		squares.Add(before * before * times)
		products.Add(value * before * times)
	}
	for _, r := range responses {
		add(r, 1)
	}
	add(response{}, n-float64(len(responses)))
	s.variance = withoutRounding(variance.Value()/(n-1), s.mean*s.mean, constant)
	s.squares = squares.Value()
	s.products = products.Value()
	return s
}

// Results below these shares of the numbers that they come from are rounding errors.
const (
	constant  = 1e-24 // of the squared mean of equal values, for their variance
	explained = 1e-12 // of the variance before it was adjusted, and of means for their difference
)

func withoutRounding(variance, of, share float64) float64 {
	if variance <= share*of {
		return 0
	}
	return variance
}

func (p proportion) sample() sample {
	rate := p.rate()
	return sample{users: float64(p.Users), mean: rate, unadjusted: rate, variance: rate * (1 - rate)}
}

// difference compares the means of two samples.
type difference struct{ a, control sample }

// newDifference adjusts both means by what their persons did before the exposure, if that is known (CUPED). As in Deng
// et al., Improving the Sensitivity of Online Controlled Experiments by Utilizing Pre-Experiment Data (2013), the
// factor is the slope of a regression over all persons.
func newDifference(a, control sample) difference {
	// The sums for both samples together have a part from the distance between their means.
	between := a.users * control.users / (a.users + control.users)
	distance := a.before - control.before
	squares := a.squares + control.squares + between*distance*distance
	if squares > constant*(a.users+control.users)*a.before*a.before {
		products := a.products + control.products + between*distance*(a.mean-control.mean)
		slope := products / squares
		a, control = a.adjusted(slope), control.adjusted(slope)
	}
	return difference{a, control}
}

func (s sample) adjusted(slope float64) sample {
	s.mean -= slope * s.before
	// The moments would give the variance, too, but a small one would be lost to rounding.
	var squares kernel.Sum
	add := func(r response, times float64) {
		distance := r.Value - slope*r.Before - s.mean
		squares.Add(distance * distance * times)
	}
	for _, r := range s.responses {
		add(r, 1)
	}
	add(response{}, s.users-float64(len(s.responses)))
	s.variance = withoutRounding(squares.Value()/(s.users-1), s.variance, explained)
	return s
}

// variance is that of the difference of the means. It is NaN if a sample has a single person.
func (d *difference) variance() float64 {
	return d.a.variance/d.a.users + d.control.variance/d.control.users
}

// value is 0 for a difference that comes from rounding.
func (d *difference) value() float64 {
	difference := d.a.mean - d.control.mean
	if math.Abs(difference) <= explained*(math.Abs(d.a.unadjusted)+math.Abs(d.control.unadjusted)) {
		return 0
	}
	return difference
}

func (d *difference) standardized() float64 { return d.value() / math.Sqrt(d.variance()) }

func (d *difference) chanceToWin() float64 { return math.Erfc(-d.standardized()/math.Sqrt2) / 2 }

// freedom returns the degrees of freedom by Welch and Satterthwaite.
func (d *difference) freedom() float64 {
	a := d.a.variance / d.a.users
	control := d.control.variance / d.control.users
	return (a + control) * (a + control) / (a*a/(d.a.users-1) + control*control/(d.control.users-1))
}

// pValue is that of a two-sided t-test by Welch.
func (d *difference) pValue() float64 {
	t, freedom := d.standardized(), d.freedom()
	return mathext.RegIncBeta(freedom/2, 0.5, freedom/(freedom+t*t))
}

// quantile is half the width of a 95 % interval in standard errors.
func (d *difference) quantile() float64 {
	freedom := d.freedom()
	x := mathext.InvRegIncBeta(freedom/2, 0.5, 0.05) // 5 % of Student's t are beyond it, on both sides together
	return math.Sqrt(freedom * (1 - x) / x)
}

// lift is relative to the control's mean before it was adjusted.
func (d *difference) lift() float64 { return d.value() / d.control.unadjusted }

// liftError is the standard error of the lift by the delta method.
func (d *difference) liftError() float64 {
	ratio := d.a.unadjusted / d.control.unadjusted
	return math.Sqrt(d.a.variance/d.a.users+ratio*ratio*d.control.variance/d.control.users) / d.control.unadjusted
}

// The sequential test is the asymptotic confidence sequence of Waudby-Smith et al., Time-uniform central limit theory
// and asymptotic confidence sequences (2023), equations 9 and 155, as in GrowthBook. It holds at all times together,
// and is narrowest when about sequentialUsers persons take part.
const (
	sequentialUsers = 5000
	errorRate       = 0.05
)

// mixture returns the number of persons times the squared parameter rho of the sequence, by equation 161.
func (d *difference) mixture() float64 {
	doubled := -2 * math.Log(errorRate)
	return (d.a.users + d.control.users) * (doubled + math.Log(doubled+1)) / sequentialUsers
}

func (d *difference) sequentialPValue() float64 {
	m, z := d.mixture(), d.standardized()
	return min(1, math.Sqrt(m+1)*math.Exp(-z*z*m/(2*(m+1))))
}

// sequentialQuantile is half the width of the interval in standard errors.
func (d *difference) sequentialQuantile() float64 {
	m := d.mixture()
	return math.Sqrt(2 * (m + 1) / m * math.Log(math.Sqrt(m+1)/errorRate))
}
