package flags

import (
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/go-json-experiment/json"
	"gonum.org/v1/gonum/mathext"

	"spoor/engine/query"
	"spoor/engine/query/parser"
	"spoor/server/analytics/queries"
	"spoor/server/core/api"
)

// Queries runs queries.
type Queries interface {
	RunTogether(ctx context.Context, queries []*parser.Query) []query.Outcome
}

// The error rates of a plan: how often an experiment shows a difference where there is none, and misses one that exists.
const (
	falsePositives = 0.05
	falseNegatives = 0.2
)

// planDays are the durations that a plan compares.
var planDays = []int{7, 14, 28}

// Plan says how long an experiment has to run, from what people did before.
type Plan struct {
	Goal string `json:"goal"`
	// Rate is the share of the people who reach the goal within a week; Mean the value of a person, if the goal has one.
	Rate float64  `json:"rate"`
	Mean *float64 `json:"mean,omitzero"`
	// Durations are what the experiment can find out in some time.
	Durations []PlannedDuration `json:"durations"`
}

// PlannedDuration is what an experiment can find out in some days.
type PlannedDuration struct {
	Days  int `json:"days"`
	Users int `json:"users"` // in all variants
	// Change is the smallest relative change of the goal that the experiment will probably show; nil if nobody reached the goal.
	Change *float64 `json:"change"`
}

// Plan estimates what an experiment can find out. The body has its query, the condition for its people, and the shares of the
// variants in percent.
func (f *Flags) Plan(c *api.Request) (any, error) {
	var request struct {
		Query string    `json:"query"`
		Where string    `json:"where"`
		Split []float64 `json:"split"`
	}
	if err := json.Unmarshal(c.Body, &request, json.RejectUnknownMembers(true)); err != nil {
		return nil, invalid(`the body must be like {"query":"experiment variant exposure experiment_viewed goal purchase","split":[50,50]}: %.300s`, err)
	}
	if len(request.Split) < 2 || !(slices.Min(request.Split) > 0) {
		return nil, invalid("split must have the shares of at least two variants, each above 0")
	}
	q, err := queries.Parse(request.Query)
	if err != nil {
		return nil, err
	}
	if q.Kind != parser.KindExperiment {
		return nil, invalid("query must be an experiment, not a %s", q.Kind)
	}
	goal := &q.Experiment.Goals[0]
	plan := &Plan{Goal: goal.String()}
	runs := make([]*parser.Query, len(planDays))
	for i, days := range planDays {
		if runs[i], err = queries.Parse(baseline(goal, request.Where, days)); err != nil {
			return nil, err
		}
	}
	for i, outcome := range f.Queries.RunTogether(c.Reading, runs) {
		if outcome.Err != nil {
			return nil, outcome.Err
		}
		m, err := readMoments(outcome.Result, goal.Value != nil)
		if err != nil {
			return nil, err
		}
		if i == 0 {
			plan.Rate = m.rate
			if goal.Value != nil {
				plan.Mean = &m.mean
			}
		}
		plan.Durations = append(plan.Durations, PlannedDuration{
			Days: planDays[i], Users: int(m.users * sum(request.Split) / 100), Change: m.detectable(request.Split),
		})
	}
	return plan, nil
}

// baseline is a query for the people of the last days, those of them who reached a goal, and their values.
func baseline(goal *parser.Goal, where string, days int) string {
	of := goal.EventSel.String()
	text := fmt.Sprintf("trend users of any, users of %s", of)
	if goal.Value != nil {
		text += fmt.Sprintf(", avg(sum(%[1]s) per user) of %[2]s, stddev(sum(%[1]s) per user) of %[2]s", goal.Value, of)
	}
	text += fmt.Sprintf(" last %dd", days)
	if where != "" {
		text += " where user in (users of any where (" + where + "\n) last 28d)"
	}
	return text
}

// moments describe what a goal is worth, over all people.
type moments struct {
	users, rate, mean, variance float64
}

func readMoments(result query.Result, hasValue bool) (m moments, err error) {
	trend, ok := result.(*query.TrendResult)
	if !ok {
		return m, fmt.Errorf("the baseline of an experiment is a %T", result)
	}
	value := func(i int) float64 {
		if i >= len(trend.Series) || len(trend.Series[i].Points) == 0 || trend.Series[i].Points[0].Value == nil {
			return 0
		}
		return *trend.Series[i].Points[0].Value
	}
	m.users = value(0)
	if m.users == 0 {
		return m, nil
	}
	m.rate = min(value(1)/m.users, 1)
	m.mean = m.rate
	m.variance = m.rate * (1 - m.rate)
	if hasValue { // those who did not reach the goal have the value 0
		mean, deviation := value(2), value(3)
		m.mean = m.rate * mean
		m.variance = m.rate*(mean*mean+deviation*deviation) - m.mean*m.mean
	}
	return m, nil
}

// detectable returns the smallest relative change between the control, which is the first share, and the smallest other variant that a
// two-sided test of two means finds with the error rates of a plan.
func (m moments) detectable(split []float64) *float64 {
	if m.mean == 0 {
		return nil
	}
	control := m.users * split[0] / 100
	variant := m.users * slices.Min(split[1:]) / 100
	z := mathext.NormalQuantile(1-falsePositives/2) + mathext.NormalQuantile(1-falseNegatives)
	change := z * math.Sqrt(m.variance*(1/control+1/variant)) / math.Abs(m.mean)
	if math.IsInf(change, 0) || math.IsNaN(change) { // the square of a huge value has overflowed
		return nil
	}
	return &change
}

func sum(numbers []float64) (total float64) {
	for _, n := range numbers {
		total += n
	}
	return total
}
