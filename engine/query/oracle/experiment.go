package oracle

import (
	"math"
	"slices"

	"gonum.org/v1/gonum/mathext"

	"spoor/engine/query/parser"
)

// Experiment is the result of an experiment.
type Experiment struct {
	Kind     string           `json:"kind"`
	Variants []Variant        `json:"variants"` // by the first goal
	Cap      *float64         `json:"value_cap,omitempty"`
	Goals    []ExperimentGoal `json:"goals,omitempty"` // all, if there are several
	Guards   []Guardrail      `json:"guardrails,omitempty"`
	SRM      *float64         `json:"srm_p_value"`
	Multiple int              `json:"multiple_variants"`
}

// ExperimentGoal is the result for one goal.
type ExperimentGoal struct {
	Goal     string    `json:"goal"`
	Cap      *float64  `json:"value_cap,omitempty"`
	Variants []Variant `json:"variants"`
}

// Guardrail is what must not get worse.
type Guardrail struct {
	ExperimentGoal
	MustNot string `json:"must_not"`
	Harmed  bool   `json:"harmed"`
}

// Variant is one variant; what compares with the control is null for the control
// itself, and for all when nobody was shown the control.
type Variant struct {
	Name         any         `json:"name"`
	Control      bool        `json:"control"`
	Users        int         `json:"users"`
	Converted    int         `json:"converted"`
	Rate         float64     `json:"rate"`
	Value        *float64    `json:"value,omitempty"`
	ValuePerUser *float64    `json:"value_per_user,omitempty"`
	Lift         *float64    `json:"lift"`
	LiftCI       *[2]float64 `json:"lift_ci"`
	PValue       *float64    `json:"p_value"`
	Adjusted     *float64    `json:"adjusted_p_value,omitempty"`
	ChanceToWin  *float64    `json:"chance_to_win"`
	Harmed       bool        `json:"harmed,omitempty"`

	difference float64 // from the control
}

func (r *run) experiment() *Experiment {
	q := r.q.Experiment
	a := &Experiment{Kind: "experiment", Variants: []Variant{}}
	type exposed struct {
		*person
		first *Event
	}
	var gs groups[exposed]
	for _, p := range r.persons {
		var first *Event
		variants := map[string]value{}
		for _, e := range p.events {
			v := r.read(p, e, &q.Variant)
			if !r.inRange(e) || !r.selects(&q.Exposure, p, e) || !v.present() || v.kind == text && v.text == "" {
				continue
			}
			if first == nil {
				first = e
			}
			variants[v.identity()] = v
		}
		switch {
		case len(variants) > 1:
			a.Multiple++
		case len(variants) == 1:
			gs.add(key{r.read(p, first, &q.Variant)}, exposed{p, first})
		}
	}
	slices.SortFunc(gs.list, func(x, y *group[exposed]) int { return compareKeys(x.key, y.key) })
	control := 0
	if q.Control != nil {
		control = slices.IndexFunc(gs.list, func(g *group[exposed]) bool { return g.key[0].identity() == literalValue(q.Control).identity() })
	}
	var users []int
	for _, g := range gs.list {
		users = append(users, len(g.items))
	}
	var expected []float64
	seen := users
	for range users {
		expected = append(expected, 1)
	}
	if q.Split != nil {
		seen, expected = nil, nil
		for i := range q.Split {
			n := 0
			for k, g := range gs.list {
				if g.key[0].identity() == literalValue(&q.Split[i].Variant).identity() {
					n = users[k]
				}
			}
			seen = append(seen, n)
			expected = append(expected, q.Split[i].Weight)
		}
	}
	if len(seen) > 1 && slices.Max(seen) > 0 {
		p := sampleRatio(seen, expected)
		a.SRM = &p
	}
	var tests []*Variant
	compare := func(goal *parser.Goal) ExperimentGoal {
		result := ExperimentGoal{Goal: goal.String(), Variants: []Variant{}}
		measured := make([]goalNumbers, len(gs.list))
		var converted []float64 // numbers of those who did it
		for k, g := range gs.list {
			for _, x := range g.items {
				after, number := r.reach(x.person, x.first, goal, false)
				_, before := r.reach(x.person, x.first, goal, true)
				measured[k].after = append(measured[k].after, number)
				measured[k].before = append(measured[k].before, before)
				measured[k].converted += index(after)
				if after {
					converted = append(converted, number)
				}
			}
		}
		if goal.Cap > 0 {
			if result.Cap = quantile(converted, goal.Cap/100); result.Cap != nil {
				*result.Cap = max(0, *result.Cap)
				for _, m := range measured {
					for x := range m.after {
						m.after[x] = min(m.after[x], *result.Cap)
						m.before[x] = min(m.before[x], *result.Cap)
					}
				}
			}
		}
		for k, g := range gs.list {
			v := Variant{Name: g.key[0].json(r.loc), Control: k == control, Users: users[k], Converted: measured[k].converted}
			v.Rate = share(v.Converted, v.Users)
			if goal.Value != nil {
				total := sum(measured[k].after)
				v.Value, v.ValuePerUser = &total, mean(measured[k].after)
			}
			result.Variants = append(result.Variants, v)
		}
		for k := range result.Variants {
			if control < 0 || k == control {
				continue
			}
			v, c := &result.Variants[k], &result.Variants[control]
			isRate := goal.Value == nil && q.Cuped == 0
			if !isRate || q.Sequential {
				compareNumbers(v, measured[k], measured[control], q.Sequential, isRate)
			} else {
				compareVariants(v, c)
			}
			if isRate && q.Sequential {
				chance := chanceToBeat(v.Converted, v.Users, c.Converted, c.Users)
				v.ChanceToWin = &chance
			}
			if v.PValue != nil {
				tests = append(tests, v)
			}
		}
		return result
	}
	for i := range q.Goals {
		a.Goals = append(a.Goals, compare(&q.Goals[i]))
	}
	holm(tests)
	for i := range q.Guardrails {
		g := Guardrail{ExperimentGoal: compare(&q.Guardrails[i].Goal), MustNot: "rise"}
		if q.Guardrails[i].Falling {
			g.MustNot = "fall"
		}
		for k := range g.Variants {
			v := &g.Variants[k]
			v.ChanceToWin = nil
			isWorse := v.difference > 0
			if q.Guardrails[i].Falling {
				isWorse = v.difference < 0
			}
			v.Harmed = isWorse && v.PValue != nil && *v.PValue < 0.05
			g.Harmed = g.Harmed || v.Harmed
		}
		a.Guards = append(a.Guards, g)
	}
	a.Variants, a.Cap = a.Goals[0].Variants, a.Goals[0].Cap
	if len(a.Goals) == 1 {
		a.Goals = nil
	}
	return a
}

// reach returns whether a person reached the goal from their exposure on, or before it, and the number that
// counts for it: the sum of the values, or 1.
func (r *run) reach(p *person, exposure *Event, goal *parser.Goal, before bool) (reached bool, number float64) {
	var values []float64
	for _, e := range p.events {
		after := e.Time - exposure.Time
		counts := after >= 0 && (r.q.Experiment.Within == 0 || after <= r.q.Experiment.Within)
		if before {
			counts = after < 0 && after >= -r.q.Experiment.Cuped
		}
		if !counts || e == exposure || !r.selects(&goal.EventSel, p, e) {
			continue
		}
		reached = true
		if goal.Value != nil {
			values = append(values, r.numbers(p, e, goal.Value, &goal.EventSel)...)
		}
	}
	if goal.Value == nil {
		return reached, float64(index(reached))
	}
	return reached, sum(values)
}

// goalNumbers are those of each person of a variant, after and before the exposure.
type goalNumbers struct {
	after, before []float64
	converted     int
}

// compareNumbers compares means. isRate is for conversions that are not adjusted: the variance of a rate p is p(1-p).
func compareNumbers(v *Variant, a, control goalNumbers, sequential, isRate bool) {
	n1, n0 := float64(len(a.after)), float64(len(control.after))
	plain1, plain0 := *mean(a.after), *mean(control.after)
	slope := slopeOf(slices.Concat(a.before, control.before), slices.Concat(a.after, control.after))
	adjusted := func(g goalNumbers) []float64 {
		out := slices.Clone(g.after)
		for i := range out {
			out[i] -= slope * g.before[i]
		}
		return out
	}
	adjusted1, adjusted0 := adjusted(a), adjusted(control)
	difference := *mean(adjusted1) - *mean(adjusted0)
	if math.Abs(difference) <= 1e-12*(math.Abs(plain1)+math.Abs(plain0)) {
		difference = 0
	}
	v.difference = difference
	variance := func(values, original []float64) float64 {
		d := deviation(values)
		if d == nil {
			return math.NaN()
		}
		if *d <= 1e-6**deviation(original) || *d <= 1e-12*math.Abs(*mean(original)) {
			return 0
		}
		return *d * *d
	}
	v1, v0 := variance(adjusted1, a.after)/n1, variance(adjusted0, control.after)/n0
	if isRate {
		v1, v0 = plain1*(1-plain1)/n1, plain0*(1-plain0)/n0
	}
	if plain0 > 0 {
		lift := difference / plain0
		v.Lift = &lift
	}
	if !(v1+v0 > 0) {
		return
	}
	z := difference / math.Sqrt(v1+v0)
	chance := math.Erfc(-z/math.Sqrt2) / 2
	freedom := (v1 + v0) * (v1 + v0) / (v1*v1/(n1-1) + v0*v0/(n0-1))
	p := func(t float64) float64 { return mathext.RegIncBeta(freedom/2, 0.5, freedom/(freedom+t*t)) }
	if sequential {
		rho := math.Sqrt((-2*math.Log(0.05) + math.Log(-2*math.Log(0.05)+1)) / 5000)
		t := n1 + n0
		p = func(z float64) float64 {
			evidence := math.Exp(t*rho*rho*z*z/(2*(t*rho*rho+1))) / math.Sqrt(t*rho*rho+1)
			return min(1, 1/evidence)
		}
	}
	value := p(z)
	v.PValue, v.ChanceToWin = &value, &chance
	if v.Lift != nil {
		// The interval has the errors that the test would not reject.
		low, high := 0.0, 1.0
		for p(high) > 0.05 {
			high *= 2
		}
		for range 200 {
			if middle := (low + high) / 2; p(middle) > 0.05 {
				low = middle
			} else {
				high = middle
			}
		}
		width := high * math.Sqrt(v1/(plain0*plain0)+v0*plain1*plain1/(plain0*plain0*plain0*plain0))
		v.LiftCI = &[2]float64{*v.Lift - width, *v.Lift + width}
	}
}

// slopeOf is that of the line through the points with the least squares; 0 if all x are equal.
func slopeOf(x, y []float64) float64 {
	if d := deviation(x); d == nil || *d <= 1e-12*math.Abs(*mean(x)) {
		return 0
	}
	middleX, middleY := *mean(x), *mean(y)
	above, below := 0.0, 0.0
	for i := range x {
		above += (x[i] - middleX) * (y[i] - middleY)
		below += (x[i] - middleX) * (x[i] - middleX)
	}
	return above / below
}

// holm multiplies the smallest p-value by their number, the next by one less, and so on; none gets below a smaller one.
func holm(tests []*Variant) {
	if len(tests) < 2 {
		return
	}
	for _, v := range tests {
		adjusted := 0.0
		for _, other := range tests {
			if *other.PValue > *v.PValue {
				continue
			}
			atLeast := 0
			for _, x := range tests {
				atLeast += index(*x.PValue >= *other.PValue)
			}
			adjusted = max(adjusted, min(1, *other.PValue*float64(atLeast)))
		}
		v.Adjusted = &adjusted
	}
}

// compareVariants fills in how v differs from the control.
func compareVariants(v, control *Variant) {
	p1, n1 := v.Rate, float64(v.Users)
	p0, n0 := control.Rate, float64(control.Users)
	v.difference = p1 - p0
	pooled := float64(v.Converted+control.Converted) / (n1 + n0)
	if variance := pooled * (1 - pooled) * (1/n1 + 1/n0); variance > 0 {
		p := twoSided((p1 - p0) / math.Sqrt(variance))
		v.PValue = &p
	}
	if p0 > 0 {
		// The delta method for the ratio of two independent rates.
		lift := p1/p0 - 1
		variance := p1*(1-p1)/n1/(p0*p0) + p1*p1*p0*(1-p0)/n0/(p0*p0*p0*p0)
		width := 1.959963984540054 * math.Sqrt(variance)
		v.Lift, v.LiftCI = &lift, &[2]float64{lift - width, lift + width}
	}
	chance := chanceToBeat(v.Converted, v.Users, control.Converted, control.Users)
	v.ChanceToWin = &chance
}

// twoSided is the probability of a normal value as far from 0 as z, or farther.
func twoSided(z float64) float64 { return math.Erfc(math.Abs(z) / math.Sqrt2) }

// chanceToBeat is P(A > B) for A ~ Beta(1+a, 1+n-a) and B ~ Beta(1+b, 1+m-b): the
// integral of A's density times B's distribution, by Simpson's rule where A has weight.
func chanceToBeat(a, n, b, m int) float64 {
	a1, a2 := float64(1+a), float64(1+n-a)
	b1, b2 := float64(1+b), float64(1+m-b)
	mean := a1 / (a1 + a2)
	deviation := math.Sqrt(mean * (1 - mean) / (a1 + a2 + 1))
	lo, hi := max(0, mean-40*deviation), min(1, mean+40*deviation)
	log := func(base, power float64) float64 {
		if power == 0 {
			return 0
		}
		return power * math.Log(base)
	}
	density := func(x float64) float64 {
		return math.Exp(log(x, a1-1) + log(1-x, a2-1) - mathext.Lbeta(a1, a2))
	}
	const panels = 20_000
	step := (hi - lo) / panels
	total := 0.0
	for i := 0; i <= panels; i++ {
		x := min(lo+float64(i)*step, 1)
		weight := 2.0 + 2*float64(i%2)
		if i == 0 || i == panels {
			weight = 1
		}
		total += weight * density(x) * mathext.RegIncBeta(b1, b2, x)
	}
	return min(1, max(0, total*step/3))
}

// sampleRatio is the chi-square p-value of a distribution by some weights.
func sampleRatio(users []int, weights []float64) float64 {
	total := 0
	for _, n := range users {
		total += n
	}
	chi := 0.0
	for i, n := range users {
		expected := float64(total) * weights[i] / sum(weights)
		chi += (float64(n) - expected) * (float64(n) - expected) / expected
	}
	return mathext.GammaIncRegComp(float64(len(users)-1)/2, chi/2)
}
