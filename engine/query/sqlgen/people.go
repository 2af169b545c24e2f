package sqlgen

import (
	"fmt"

	"spoor/engine/query/parser"
)

// tallied are the people of a users query, with the time that orders them.
func (w *writer) tallied() string {
	u := w.q.Users
	selected := w.selection(&u.Of)
	w.reach.events = nil // `at most` and `exactly 0` include people who did something else
	w.reach.include(w.from, w.to)
	since := "min(" + when(selected, "t") + ")"
	if u.Bound == parser.AtMost || u.Bound == parser.Exactly && u.Times == 0 {
		since = "min(t)"
	}
	bound := map[parser.Bound]string{parser.AtLeast: ">=", parser.AtMost: "<=", parser.Exactly: "="}[u.Bound]
	return w.step("people", "", table{
		columns: []string{w.person, since + " AS since"}, from: w.events, where: []string{w.inRange()}, groupBy: []string{w.person},
		having: fmt.Sprintf("%s %s %d", counted(selected), bound, u.Times),
	})
}

// members are the persons of a cohort. flag is a column that is true.
func (w *writer) members(flag string) table {
	people := w.tallied()
	if w.q.Counting == nil {
		return table{columns: []string{"person AS member", "true AS " + flag}, from: people}
	}
	v := w.keyOf(w.q.Counting) // everybody in these accounts
	return table{
		columns: []string{"has_traits AS member", "true AS " + flag}, from: "traits",
		where: []string{v.column + " IN (SELECT account FROM " + people + ")"},
	}
}

func (w *writer) users() string {
	if w.q.After != "" {
		panic(refuse("`after`"))
	}
	people := w.tallied()
	name := w.person
	if w.q.Counting != nil {
		w.keys = []key{w.keyOf(w.q.Counting)}
	} else {
		people, name = w.named(people)
	}
	order := []string{"since", "1"}
	if w.q.Newest {
		order = []string{"since DESC", "1 DESC"}
	}
	return table{
		columns: []string{name + " AS name", "count(*) OVER () AS people"}, from: people, orderBy: order, limit: w.q.Limit,
	}.String()
}

// named adds the names of persons to a step. A visitor can have the id of a user.
func (w *writer) named(step string) (from, name string) {
	name = "substr(person, 3)"
	persons := w.personsFrom()
	if persons == "" {
		return step, name
	}
	users := table{columns: []string{"'" + visitorPrefix + "' || " + w.d.name("userId") + " AS same_id"}, distinct: true, from: persons + " AS p"}
	return step + " AS p\nLEFT JOIN " + inner(users) + " AS u ON p.person = u.same_id",
		"CASE WHEN same_id IS NULL THEN " + name + " ELSE " + name + " || ' (anonymous)' END"
}

// eventList has a row for each event, as it was sent.
func (w *writer) eventList() string {
	if w.q.After != "" {
		panic(refuse("`after`"))
	}
	w.columns["json"] = true
	selected := w.selection(&w.q.Events.Of)
	from, name := w.named(w.events)
	order := []string{"t", w.d.name("eventId")}
	if w.q.Newest {
		order = []string{"t DESC", w.d.name("eventId") + " DESC"}
	}
	return table{
		columns: []string{w.d.name("json") + " AS event", fmt.Sprintf(w.timestamp, "received") + " AS received_at", w.d.name("sourceName") + " AS source", name + " AS person_name"},
		from:    from, where: []string{w.inRange(), selected}, orderBy: order, limit: w.q.Limit,
	}.String()
}

// lifecycle has a row for each period and state.
func (w *writer) lifecycle() string {
	selected := w.selection(&w.q.Lifecycle.Of)
	periods := w.extended(1, 0) // the first one is before the range
	w.reach.include(minTime, w.to)
	calendar := w.calendar(0, periods)
	period := fmt.Sprintf("CASE WHEN t < %d THEN -1 ELSE %s END", periods[0].From, calendar.number("t"))
	did := w.step("did", "", table{
		columns: append([]string{w.person, "t", "received", w.d.name("eventId"), period + " AS period"}, w.by()...),
		from:    w.events, where: []string{selected, between("t", minTime, w.to)},
	})
	active := w.first("active", "the first event of each person in each period; -1 is before all periods", table{
		columns: []string{"*", "max(CASE WHEN " + w.inRange() + " THEN 1 ELSE 0 END) OVER (PARTITION BY " + w.person + ", period) AS counts"},
		from:    did,
	}, []string{w.person, "period"}, w.arrival())
	neighbours := w.step("neighbours", "", table{
		columns: []string{
			"*", w.d.neighbour("lag", "period") + " OVER (PARTITION BY " + w.person + " ORDER BY period) AS before",
			w.d.neighbour("lead", "period") + " OVER (PARTITION BY " + w.person + " ORDER BY period) AS after",
		}, from: active,
	})
	states := w.step("states", "", union{
		table{columns: append([]string{
			"period", "CASE WHEN before IS NULL THEN 'new' WHEN before = period - 1 THEN 'returning' ELSE 'resurrecting' END AS state",
		}, w.byNames()...), from: neighbours, where: []string{"period > 0", "counts = 1"}},
		table{columns: append([]string{"period + 1 AS period", "'dormant' AS state"}, w.byNames()...), from: neighbours, where: []string{
			fmt.Sprintf("period >= 0 AND period < %d", len(periods)-1), "coalesce(after > period + 1, true)",
		}},
	})
	grouped := w.grouped(states, w.q.Limit, counted("state <> 'dormant'"), counted("state = 'dormant'"))
	columns := append([]string{calendar.start("period") + " AS period_start"}, w.keyColumns()...)
	for _, state := range []string{"new", "returning", "resurrecting", "dormant"} {
		columns = append(columns, counted("state = '"+state+"'")+" AS "+w.d.name(state+"_people"))
	}
	return table{columns: columns, from: grouped, groupBy: w.sets("period"), orderBy: w.ordered("period")}.String()
}

// ordered sorts by columns, after the place of the group if there is one.
func (w *writer) ordered(columns ...string) []string {
	if len(w.q.By) == 0 {
		return columns
	}
	return append([]string{"coalesce(place, 0)"}, columns...)
}

// union has the rows of several SELECTs.
type union []table

func (u union) String() string {
	text := u[0].String()
	for _, t := range u[1:] {
		text += "\nUNION ALL\n" + t.String()
	}
	return text
}

// stickiness has a row for each number of periods.
func (w *writer) stickiness() string {
	selected := w.selection(&w.q.Stickiness.Of)
	w.reach.include(w.from, w.to)
	periods := w.extended(0, 0)
	end := w.to
	for _, p := range periods { // those that have not begun do not count
		if p.From > w.now.UnixMicro() {
			end = min(end, p.From)
		}
	}
	did := w.step("did", "", table{
		columns: append([]string{w.person, "t", "received", w.d.name("eventId"), w.calendar(0, periods).number("t") + " AS period"}, w.by()...),
		from:    w.events, where: []string{selected, between("t", w.from, end)},
	})
	active := w.step("active", "", table{
		columns: []string{w.person, "count(DISTINCT period) AS periods"}, from: did, groupBy: []string{w.person},
	})
	from := active
	if len(w.q.By) > 0 {
		first := w.first("firsts", "the first event decides the group", table{columns: append([]string{w.person}, w.byNames()...), from: did}, []string{w.person}, w.arrival())
		from = w.grouped(w.step("people", "", table{
			columns: append([]string{"periods"}, w.byNames()...), from: active + " AS a\nJOIN " + first + " AS f ON a." + w.person + " = f." + w.person,
		}), w.q.Limit, "count(*)")
	}
	return table{
		columns: append(append([]string{"periods"}, w.keyColumns()...), "count(*) AS people"), from: from,
		groupBy: w.sets("periods"), orderBy: w.ordered("periods"),
	}.String()
}
