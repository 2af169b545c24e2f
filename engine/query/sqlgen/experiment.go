package sqlgen

import (
	"cmp"
	"fmt"
)

// experiment has a row for each different response of the people of a variant to a goal: guardrails are further goals. Rows
// of goal 0 count who saw several variants.
func (w *writer) experiment() string {
	e := w.q.Experiment
	from, to := w.from-e.Cuped, int64(maxTime)
	if e.Within > 0 {
		to = w.to + e.Within + 1
	}
	w.reach.include(from, to)
	variant := w.keyOf(&e.Variant)
	w.keys = []key{variant}
	split := cmp.Or(w.value(e.SplitField()).text, "CAST(NULL AS "+w.text+")")
	exposures := w.step("exposures", "", table{
		columns: []string{w.person, "t", "received", w.d.name("eventId"), variant.column + " AS variant", split + " AS assigned_split"}, from: w.events,
		where: []string{w.inRange(), w.selection(&e.Exposure), variant.present()},
	})
	seen := w.step("seen", "", table{columns: []string{w.person + " AS seen_by", "count(DISTINCT variant) AS variants"}, from: exposures, groupBy: []string{w.person}})
	people := w.first("people", "", table{
		columns: []string{w.person, "t", "received", w.d.name("eventId"), "variant", "assigned_split", "variants"}, from: exposures + "\nJOIN " + seen + " ON " + w.person + " = seen_by",
	}, []string{w.person}, w.arrival())
	goals := e.Targets()
	all := union{{columns: []string{"0 AS goal", "min(variant) AS variant", "0 AS converted", "0 AS value", "0 AS value_before", "min(assigned_split) AS assigned_split", "count(*) AS people"}, from: people, where: []string{"variants > 1"}}}
	for i := range goals {
		value := "1"
		if goals[i].Value != nil {
			value = "coalesce(" + w.summed(goals[i].Value, &goals[i].EventSel) + ", 0)"
		}
		reached := w.step(fmt.Sprint("goal_", i+1), "", table{
			columns: []string{w.person, "t", w.d.name("eventId"), value + " AS value"}, from: w.events,
			where: []string{w.selection(&goals[i].EventSel), between("t", from, to)},
		})
		after, before := "g.t >= p.t", fmt.Sprintf("g.t < p.t AND g.t >= p.t - %d", e.Cuped)
		if e.Within > 0 {
			after += fmt.Sprintf(" AND g.t - p.t <= %d", e.Within)
		}
		number := func(condition string) string {
			if goals[i].Value == nil {
				return "max(CASE WHEN " + condition + " THEN 1 ELSE 0 END)"
			}
			return "coalesce(sum(" + when(condition, "value") + "), 0)"
		}
		responses := w.step(fmt.Sprint("responses_", i+1), "what each person did after the exposure, and before it", table{
			columns: []string{
				"p." + w.person + " AS who", "p.variant AS variant", "max(CASE WHEN " + after + " THEN 1 ELSE 0 END) AS converted",
				number(after) + " AS value", number(before) + " AS value_before", "p.assigned_split AS assigned_split",
			},
			from:  fmt.Sprintf("%s AS p\nLEFT JOIN %s AS g ON p.%s = g.%s AND p.%s <> g.%s", people, reached, w.person, w.person, w.d.name("eventId"), w.d.name("eventId")),
			where: []string{"variants = 1"}, groupBy: []string{"p." + w.person, "p.variant", "p.assigned_split"},
		})
		groups := []string{"variant", "converted", "value", "value_before", "assigned_split"}
		all = append(all, table{columns: append([]string{fmt.Sprint(i+1, " AS goal")}, append(groups, "count(*) AS people")...), from: responses, groupBy: groups})
	}
	return all.String() + "\nORDER BY goal, variant, converted, value, value_before, assigned_split"
}
