package sqlgen

import (
	"fmt"
	"slices"

	"spoor/engine/query/parser"
)

// sessionized numbers the sessions of each person, in the column session.
func (w *writer) sessionized(gap int64) string {
	order := " OVER (PARTITION BY " + w.person + " ORDER BY " + w.someOrder()
	w.reach.events = nil
	pauses := w.step("pauses", "", table{columns: []string{"*", w.d.neighbour("lag", "t") + order + ") AS t_before"}, from: w.events})
	return w.step("sessionized", "a longer pause begins a new session", table{
		columns: []string{"*", fmt.Sprintf("sum(CASE WHEN t - t_before <= %d THEN 0 ELSE 1 END)%s ROWS BETWEEN UNBOUNDED PRECEDING AND CURRENT ROW) AS session", gap, order)},
		from:    pauses,
	})
}

// sessionBy returns the values of the breakdown for a session: the first one that it has, or the last one.
func (w *writer) sessionBy(where string) (columns []string) {
	for i, column := range w.by() {
		value, _ := cutAs(column)
		pick := w.firstBy
		if w.q.By[i].Step == parser.AtLast {
			pick = w.lastBy
		}
		columns = append(columns, fmt.Sprintf(pick, when(where, value), w.arrival())+fmt.Sprintf(" AS by_%d", i+1))
	}
	return columns
}

func (w *writer) sessions() string {
	s := w.q.Sessions
	if s.Max != 0 {
		panic(refuse("`max`, because where a session is cut depends on the one before"))
	}
	w.reach.include(w.from-s.Gap-1, maxTime)
	sessionized := w.sessionized(s.Gap)
	unit := []string{w.person, "session"}
	columns := append(slices.Clone(unit), "min(t) AS began", "max(t) AS ended", "count(*) AS events")
	var counts []string
	flag := func(of *parser.EventSel, isThere bool) {
		name := fmt.Sprint("has_", len(counts)+1)
		columns = append(columns, counted(w.selection(of))+" AS "+name)
		if isThere {
			counts = append(counts, name+" > 0")
		} else {
			counts = append(counts, name+" = 0")
		}
	}
	for i := range s.With {
		flag(&s.With[i], true)
	}
	for i := range s.Without {
		flag(&s.Without[i], false)
	}
	if s.Goal != nil {
		goal := w.selection(s.Goal)
		columns = append(columns, counted(goal)+" AS goals")
		if s.Value != nil {
			columns = append(columns, "coalesce(sum("+when(goal, w.summed(s.Value, s.Goal))+"), 0) AS worth")
		}
	}
	columns = append(columns, w.sessionBy("true")...)
	all := w.step("sessions", "", table{
		columns: columns, from: sessionized, where: []string{fmt.Sprint("t >= ", w.from-s.Gap-1)}, groupBy: unit, having: between("min(t)", w.from, w.to),
	})
	is := both(counts...)
	periods, order := []string(nil), []string(nil)
	calendar := w.calendar(0, w.extended(0, 0))
	from := w.grouped(all, w.q.Limit, counted(is), "count(*)")
	if w.isDivided() {
		periods = []string{calendar.start("period") + " AS period_start"}
		order = []string{"coalesce(period, -1)"}
		from = w.step("placed", "", table{columns: []string{"*", "CAST(" + calendar.number("began") + " AS " + w.integer + ") AS period"}, from: from})
	}
	seconds := when(is, "CAST(ended - began AS "+w.number+") / 1000000")
	columns = append(append(periods, w.keyColumns()...),
		counted(is)+" AS sessions", "count(DISTINCT "+when(is, w.person)+") AS people", "avg("+seconds+") AS mean_duration_seconds",
		fmt.Sprintf(w.quantile, seconds, "0.5")+" AS median_duration_seconds", "avg(CAST("+when(is, "events")+" AS "+w.number+")) AS mean_events",
		w.quotient(counted(both(is, "events = 1")), counted(is))+" AS bounce_rate", "count(*) AS all_sessions")
	if s.Goal != nil {
		converted := both(is, "goals > 0")
		if s.AtLeast > 0 {
			converted = both(converted, fmt.Sprint("worth >= ", s.AtLeast))
		}
		columns = append(columns, counted(converted)+" AS conversions")
		if s.Value != nil {
			columns = append(columns, "coalesce(sum("+when(is, "worth")+"), 0) AS value")
		}
	}
	return table{columns: columns, from: from, groupBy: w.allSets(), orderBy: append(order, w.ordered()...)}.String()
}

// allSets groups rows by period, by group, by both, and all together.
func (w *writer) allSets() []string {
	keys := w.keyNames()
	switch {
	case w.isDivided() && len(keys) > 0:
		return []string{fmt.Sprintf("GROUPING SETS ((), (period), (%s), (period, %s))", list(keys), list(keys))}
	case w.isDivided():
		return []string{"GROUPING SETS ((), (period))"}
	case len(keys) > 0:
		return []string{fmt.Sprintf("GROUPING SETS ((), (%s))", list(keys))}
	}
	return nil
}
