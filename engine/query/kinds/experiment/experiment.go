// Package experiment compares the variants of an experiment, and tests whether their differences are significant.
package experiment

import (
	"cmp"
	"math"
	"slices"

	"spoor/engine/query/budget"
	"spoor/engine/query/kernel"
	"spoor/engine/query/kinds"
	"spoor/engine/query/parser"
	"spoor/engine/query/result"
	"spoor/engine/query/scan"
	"spoor/engine/query/source"
	"spoor/engine/value"
)

// Result is the result of an experiment.
type Result struct {
	result.Common
	// Variants compares the variants by the first goal.
	Variants []Variant `json:"variants"`
	// ValueCap is the limit of a person's value by which `cap` replaced higher ones.
	ValueCap *float64 `json:"value_cap,omitempty"`
	// Goals has every goal if there are several.
	Goals []GoalResult `json:"goals,omitempty"`
	// Guardrails are what the variants must not make worse.
	Guardrails []GuardrailResult `json:"guardrails,omitempty"`
	// SRM is the p-value of a sample ratio mismatch: that persons were distributed as the split says that assigned them.
	SRM *float64 `json:"srm_p_value"`
	// Multiple counts persons who saw two variants. Variants does not include them.
	Multiple int `json:"multiple_variants"`
}

// GoalResult compares the variants by one goal.
type GoalResult struct {
	Goal     string    `json:"goal"`
	ValueCap *float64  `json:"value_cap,omitempty"`
	Variants []Variant `json:"variants"`
}

// GuardrailResult compares the variants by what they must not make worse.
type GuardrailResult struct {
	GoalResult
	// MustNot is "rise" or "fall".
	MustNot string `json:"must_not"`
	// Harmed is set if any variant is significantly worse than the control.
	Harmed bool `json:"harmed"`
}

// Variant is one variant. The fields that compare it with the control are null for the control. They compare the
// conversion rate, or the value per user if the goal has a value.
type Variant struct {
	Name         any         `json:"name"`
	Control      bool        `json:"control"`
	Users        int         `json:"users"`
	Converted    int         `json:"converted"`
	Rate         *float64    `json:"rate"`
	Value        *float64    `json:"value,omitempty"`
	ValuePerUser *float64    `json:"value_per_user,omitempty"`
	Lift         *float64    `json:"lift"`
	LiftCI       *[2]float64 `json:"lift_ci"`
	PValue       *float64    `json:"p_value"`
	// AdjustedPValue is the p-value corrected for the number of goals and variants that were compared.
	AdjustedPValue *float64 `json:"adjusted_p_value,omitempty"`
	ChanceToWin    *float64 `json:"chance_to_win"`
	// Harmed is set if a guardrail is significantly worse than in the control.
	Harmed bool `json:"harmed,omitempty"`

	difference float64    // from the control
	responses  []response // of the persons who have one other than 0
}

// response is what one person contributes to a mean.
type response struct {
	Value  float64 // after the exposure
	Before float64 // the same before it
	// Converted is false if the person only reached the goal before the exposure.
	Converted bool
}

const (
	exposureBit = 1 << 0
	goalBit     = 1 << 1
)

// Kind runs `experiment` queries.
var Kind = kinds.Define(newPlan)

type plan struct {
	*source.Source
	exposure *source.Selection
	fields   []scan.Field // of exposures: the variant and, if any are recorded, the split
	goals    []target     // one for each of parser.Experiment.Targets
}

type target struct {
	events *source.Selection
	value  *scan.Field // nil: only whether a person reached it counts
}

func newPlan(src *source.Source) (x *plan, err error) {
	x = &plan{Source: src}
	ex := x.Query.Experiment
	if x.exposure, err = x.Select(&ex.Exposure); err != nil {
		return nil, err
	}
	for _, goal := range ex.Targets() {
		events, err := x.Select(&goal.EventSel)
		if err != nil {
			return nil, err
		}
		x.goals = append(x.goals, target{events, x.NumberField(goal.Value, events)})
	}
	x.fields = []scan.Field{x.Field(&ex.Variant)}
	if split := ex.SplitField(); ex.SplitBy != nil || x.HasField(split) {
		x.fields = append(x.fields, x.Field(split))
	}
	return x, nil
}

// partial has what a range of persons did.
type partial struct {
	Goals    [][]tally // by goal; a variant can be there several times
	Multiple int       // persons who saw several variants
}

// tally is what some persons of one variant did for a goal.
type tally struct {
	Variant          any
	Split            string // by which they were assigned; "" if it is not recorded
	Users, Converted int
	Responses        []response // of the persons who have one other than 0
}

func (x *plan) Partial() (p *partial, err error) {
	p = &partial{Goals: make([][]tally, len(x.goals))}
	for i, goal := range x.goals {
		if p.Goals[i], p.Multiple, err = x.measureGoal(goal); err != nil {
			return nil, err
		}
	}
	return p, nil
}

func (x *plan) Merge(parts []*partial) *partial {
	sum := parts[0]
	for _, p := range parts[1:] {
		sum.Multiple += p.Multiple
		for i := range sum.Goals {
			sum.Goals[i] = append(sum.Goals[i], p.Goals[i]...)
		}
	}
	return sum
}

func (x *plan) Finish(whole *partial) (*Result, error) {
	measured := make([][]Variant, len(whole.Goals))
	for i, tallies := range whole.Goals {
		variants := result.ByKey[Variant]{List: []Variant{}}
		for _, t := range tallies {
			v := variants.At([]any{t.Variant}, Variant{Name: t.Variant})
			v.Users += t.Users
			v.Converted += t.Converted
			v.responses = append(v.responses, t.Responses...)
		}
		slices.SortFunc(variants.List, func(p, q Variant) int { return value.Compare(p.Name, q.Name) })
		measured[i] = variants.List
	}
	a := x.compareGoals(measured, whole.Multiple)
	a.SRM = x.sampleRatio(a.Variants, whole.Goals[0])
	return a, nil
}

// Response is what some persons of a variant did for a goal.
type Response struct {
	Variant   any    // as in Variant.Name
	Split     string // the value of parser.Experiment.SplitField
	Persons   int
	Converted bool    // they reached the goal after the exposure
	Value     float64 // the sum of each person's values, or 1 if the goal has none and they reached it
	Before    float64 // the same before the exposure, for `cuped`
}

// NewResult compares the variants of an experiment whose persons were counted elsewhere. responses has those to
// each of parser.Experiment.Targets. multiple is the number of persons who saw several variants.
func NewResult(q *parser.Query, responses [][]Response, multiple int) *Result {
	whole := &partial{Goals: make([][]tally, len(responses)), Multiple: multiple}
	for goal := range responses {
		for _, r := range responses[goal] {
			t := tally{Variant: r.Variant, Split: r.Split, Users: r.Persons}
			if r.Converted {
				t.Converted = r.Persons
			}
			if r.Converted || r.Before != 0 {
				t.Responses = slices.Repeat([]response{{r.Value, r.Before, r.Converted}}, r.Persons)
			}
			whole.Goals[goal] = append(whole.Goals[goal], t)
		}
	}
	x := &plan{Source: &source.Source{Calendar: source.Calendar{Query: q}}}
	a, _ := x.Finish(whole) // it has no error
	a.Warnings = x.Warned()
	return a
}

// compareGoals compares the variants by each goal and guardrail.
func (x *plan) compareGoals(measured [][]Variant, multiple int) *Result {
	ex := x.Query.Experiment
	a := &Result{Multiple: multiple}
	goals := make([]GoalResult, len(ex.Goals))
	control := x.controlOf(measured[0])
	for i := range goals {
		goals[i] = GoalResult{Goal: ex.Goals[i].String(), Variants: measured[i]}
		x.compareVariants(&goals[i], &ex.Goals[i], control)
	}
	adjustPValues(goals)
	a.Variants, a.ValueCap = goals[0].Variants, goals[0].ValueCap
	if len(goals) > 1 {
		a.Goals = goals
	}
	for i := range ex.Guardrails {
		a.Guardrails = append(a.Guardrails, x.guardrail(measured[len(goals)+i], &ex.Guardrails[i], control))
	}
	return a
}

// guardrail finds the variants that are significantly worse than the control. Their p-values are not adjusted for
// several comparisons: a missed harm is worse than a false alarm.
func (x *plan) guardrail(variants []Variant, g *parser.Guardrail, control int) (r GuardrailResult) {
	r.Goal, r.Variants = g.Goal.String(), variants
	r.MustNot = "rise"
	worse := 1.0
	if g.Falling {
		r.MustNot, worse = "fall", -1
	}
	x.compareVariants(&r.GoalResult, &g.Goal, control)
	for i := range r.Variants {
		v := &r.Variants[i]
		v.ChanceToWin = nil
		v.Harmed = v.PValue != nil && *v.PValue < errorRate && v.difference*worse > 0
		r.Harmed = r.Harmed || v.Harmed
	}
	return r
}

// measureGoal returns what the persons of each variant did, and the number of persons who saw several.
func (x *plan) measureGoal(goal target) (tallies []tally, multiple int, err error) {
	ex := x.Query.Experiment
	sels := []*source.Selection{x.exposure, goal.events}
	// Goals may follow after the range, so that persons who came late have the same chance.
	times := scan.Times{From: x.From - ex.Cuped, To: math.MaxInt64}
	if ex.Within > 0 {
		times.To = x.To + ex.Within + 1
	}
	days := x.DaysOf(times)
	ranges, err := x.GatherRanges(days, sels...)
	if err != nil {
		return nil, 0, err
	}
	type part struct {
		groups   *scan.Tuples
		variants []tally // by group
		multiple int
	}
	parts := make([]part, len(ranges))
	hasResponses := goal.value != nil || ex.Cuped > 0
	err = x.Parallel(ranges, func(i int, w *scan.Worker) error {
		p := &parts[i]
		p.groups = x.NewTuples(len(x.fields))
		g := &scan.Gather{Fields: x.fields, Groups: p.groups, Value: goal.value}
		var err error
		if g.Wanted, err = x.PersonsWith(w, days, x.exposure, x.Times(), sels...); err != nil {
			return err
		}
		return x.EachPerson(w, days, sels, times, g, func(_ uint32, events []kernel.Event) error {
			tag, exposed, several := x.firstExposure(events, p.groups)
			if several {
				p.multiple++
			}
			if several || exposed < 0 {
				return nil
			}
			for int(tag) >= len(p.variants) {
				x.Memory.Reserve(2*budget.SizeOf[tally](1)+2*budget.SizeOf[Variant](1), budget.Groups)
				values := p.groups.Values(uint32(len(p.variants)))
				t := tally{Variant: values[0]}
				if len(values) > 1 {
					t.Split, _ = values[1].(string)
				}
				p.variants = append(p.variants, t)
			}
			v := &p.variants[tag]
			v.Users++
			r := x.responseOf(events, exposed, goal.value != nil)
			if r.Converted {
				v.Converted++
			}
			if hasResponses && (r.Converted || r.Before != 0) {
				x.Memory.Reserve(3*budget.SizeOf[response](1), budget.Values)
				v.Responses = append(v.Responses, r)
			}
			return nil
		})
	})
	if err != nil {
		return nil, 0, err
	}
	for _, p := range parts {
		multiple += p.multiple
		tallies = append(tallies, slices.DeleteFunc(p.variants, func(t tally) bool { return t.Users == 0 })...)
	}
	return tallies, multiple, nil
}

// firstExposure returns the tag and index of a person's first exposure with a variant; at is -1 without one.
func (x *plan) firstExposure(events []kernel.Event, groups *scan.Tuples) (tag uint32, at int, several bool) {
	at = -1
	for i := range events {
		e := &events[i]
		if e.Steps&exposureBit == 0 || e.Time < x.From || e.Time >= x.To || !groups.HasValue(e.Tag, 0) {
			continue
		}
		if at < 0 {
			tag, at = e.Tag, i
		} else if groups.Part(e.Tag, 0) != groups.Part(tag, 0) {
			several = true
		}
	}
	return tag, at, several
}

// responseOf adds up the goals that follow the exposure, or have the same time, and those before it.
// Without a value, it is 1 if there is any.
func (x *plan) responseOf(events []kernel.Event, exposed int, hasValue bool) (r response) {
	ex := x.Query.Experiment
	start := events[exposed].Time
	var value, before kernel.Sum
	for i := range events {
		e := &events[i]
		if i == exposed || e.Steps&goalBit == 0 {
			continue
		}
		number := e.Num
		if !hasValue || number != number {
			number = 0
		}
		switch {
		case e.Time < start-ex.Cuped:
		case e.Time < start:
			before.Add(number)
			if !hasValue {
				r.Before = 1
			}
		case ex.Within == 0 || e.Time-start <= ex.Within:
			value.Add(number)
			r.Converted = true
		}
	}
	switch {
	case hasValue:
		r.Value, r.Before = value.Value(), before.Value()
	case r.Converted:
		r.Value = 1
	}
	return r
}

// controlOf returns the index of the control, or -1.
func (x *plan) controlOf(variants []Variant) int {
	c := x.Query.Experiment.Control
	if c == nil || len(variants) == 0 {
		return 0
	}
	control := slices.IndexFunc(variants, func(v Variant) bool { return isLiteral(v.Name, c) })
	if control < 0 {
		x.Warn("no person was shown the control variant %s", c.Text)
	}
	return control
}

func (x *plan) compareVariants(out *GoalResult, goal *parser.Goal, control int) {
	ex := x.Query.Experiment
	variants := out.Variants
	if goal.Cap > 0 {
		out.ValueCap = capResponses(variants, goal.Cap)
	}
	isRate := goal.Value == nil && ex.Cuped == 0
	samples := make([]sample, len(variants))
	for i := range variants {
		v := &variants[i]
		rate := result.Share(v.Converted, v.Users)
		v.Rate = &rate
		v.Control = i == control
		if isRate {
			samples[i] = v.proportion().sample()
		} else {
			samples[i] = newSample(v.responses, v.Users)
		}
		if goal.Value != nil {
			value, perUser := samples[i].total, samples[i].mean
			v.Value, v.ValuePerUser = &value, &perUser
		}
	}
	for i := range variants {
		if control < 0 || i == control {
			continue
		}
		x.Memory.Check()
		v := &variants[i]
		d := newDifference(samples[i], samples[control])
		v.difference = d.value()
		if !isRate || ex.Sequential {
			compareMeans(v, d, ex.Sequential)
		}
		if isRate {
			compareRates(v, &variants[control], ex.Sequential)
		}
	}
}

// capResponses limits values to a percentile of those of the persons who reached the goal, whatever their variant.
func capResponses(variants []Variant, percentile float64) *float64 {
	var values kernel.Floats
	for i := range variants {
		for _, r := range variants[i].responses {
			if r.Converted {
				values.Add(r.Value)
			}
		}
	}
	if values.Count == 0 {
		return nil
	}
	limit := max(0, values.Percentile(percentile)) // persons without a value have 0
	for i := range variants {
		for k := range variants[i].responses {
			r := &variants[i].responses[k]
			r.Value = min(r.Value, limit)
			r.Before = min(r.Before, limit)
		}
	}
	return &limit
}

func isLiteral(v any, l *parser.Literal) bool {
	switch l.Kind {
	case parser.LitString:
		return v == l.Text
	case parser.LitBool:
		return v == l.Bool
	case parser.LitNumber:
		return v == l.Num || v == l.Int
	}
	return false
}

func (v *Variant) proportion() proportion { return proportion{Converted: v.Converted, Users: v.Users} }

// compareRates compares two conversion rates. With sequential, it only adds the chance to win.
func compareRates(v, control *Variant, sequential bool) {
	a, b := v.proportion(), control.proportion()
	chance := chanceToBeat(a, b)
	v.ChanceToWin = &chance
	if sequential {
		return
	}
	if p, ok := pValue(a, b); ok {
		v.PValue = &p
	}
	if lift, interval, ok := relativeLift(a, b); ok {
		v.Lift, v.LiftCI = &lift, &interval
	}
}

func compareMeans(v *Variant, d difference, sequential bool) {
	if d.control.unadjusted > 0 {
		lift := d.lift()
		v.Lift = &lift
	}
	if !(d.variance() > 0) {
		return
	}
	chance, p := d.chanceToWin(), d.pValue()
	if sequential {
		p = d.sequentialPValue()
	}
	v.ChanceToWin, v.PValue = &chance, &p
	if v.Lift != nil {
		width := d.liftError()
		if sequential {
			width *= d.sequentialQuantile()
		} else {
			width *= d.quantile()
		}
		v.LiftCI = &[2]float64{*v.Lift - width, *v.Lift + width}
	}
}

// adjustPValues corrects the p-values of all goals and variants for their number, by Holm's method: if nothing
// differs, the chance that any of them is below 0.05 is at most 5 %, however the goals depend on each other.
func adjustPValues(goals []GoalResult) {
	var compared []*Variant
	for i := range goals {
		for k := range goals[i].Variants {
			if v := &goals[i].Variants[k]; v.PValue != nil {
				compared = append(compared, v)
			}
		}
	}
	if len(compared) < 2 {
		return
	}
	slices.SortStableFunc(compared, func(a, b *Variant) int { return cmp.Compare(*a.PValue, *b.PValue) })
	adjusted := 0.0
	for i, v := range compared {
		adjusted = max(adjusted, min(1, *v.PValue*float64(len(compared)-i)))
		p := adjusted
		v.AdjustedPValue = &p
	}
}
