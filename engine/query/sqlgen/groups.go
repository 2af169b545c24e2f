package sqlgen

import (
	"fmt"
	"strings"

	"spoor/engine/query/parser"
)

// arrival is the order of a person's events. Of several at the same time, the first received comes first.
func (w *writer) arrival() string {
	w.usesOrder()
	return w.someOrder()
}

// someOrder is arrival where the order of events at the same time does not matter.
func (w *writer) someOrder() string { return "t, received, " + w.d.name("eventId") }

// by returns the columns by_1, by_2 and so on with the values of the breakdown, and remembers how to read them.
func (w *writer) by() (columns []string) {
	w.keys = nil
	for i := range w.q.By {
		k := w.keyOf(&w.q.By[i].Field)
		w.keys = append(w.keys, k)
		columns = append(columns, fmt.Sprintf("%s AS by_%d", k.column, i+1))
	}
	return columns
}

// byNames are the names of the columns of the breakdown.
func (w *writer) byNames() (names []string) {
	for i := range w.q.By {
		names = append(names, fmt.Sprintf("by_%d", i+1))
	}
	return names
}

// grouped finds the largest groups. Its rows are those of a step that has the columns of by, and two more: place is the
// rank of the group, or limit+1 for all that are smaller, and key_1, key_2 and so on are its values. Without a breakdown,
// it returns the step itself. The sizes are expressions over the rows of a group, of which the first decides.
func (w *writer) grouped(from string, limit int, sizes ...string) string {
	if len(w.q.By) == 0 {
		return from
	}
	names := w.byNames()
	order := make([]string, 0, len(sizes)+3*len(names))
	for _, size := range sizes {
		order = append(order, size+" DESC")
	}
	for i, name := range names {
		for _, o := range w.keys[i].order {
			order = append(order, ordering(o, name))
		}
	}
	groups := w.step("groups", "the largest groups", table{
		columns: append(append([]string{}, names...), "row_number() OVER (ORDER BY "+list(order)+") AS rank"), from: from, groupBy: names,
	})
	columns := []string{"f.*", fmt.Sprintf("CASE WHEN g.rank <= %d THEN g.rank ELSE %d END AS place", limit, limit+1)}
	var same []string
	for i, name := range names {
		columns = append(columns, fmt.Sprintf("CASE WHEN g.rank <= %d THEN f.%s END AS key_%d", limit, name, i+1))
		same = append(same, w.d.nullSafe("f."+name, "g."+name))
	}
	return w.step("grouped", "", table{columns: columns, from: from + " AS f\nJOIN " + groups + " AS g ON " + both(same...)})
}

// keyNames are the columns that grouped adds; none without a breakdown.
func (w *writer) keyNames() (names []string) {
	if len(w.q.By) == 0 {
		return nil
	}
	names = []string{"place"}
	for i := range w.q.By {
		names = append(names, fmt.Sprintf("key_%d", i+1))
	}
	return names
}

// keyColumns are the columns of the groups in the result, with the names of their fields.
func (w *writer) keyColumns() (columns []string) {
	if len(w.q.By) == 0 {
		return nil
	}
	columns = []string{"place"}
	for i := range w.q.By {
		columns = append(columns, fmt.Sprintf("key_%d AS %s", i+1, w.d.name(w.label(w.q.By[i].Field.String()))))
	}
	return columns
}

// label makes a text the name of a column.
func (w *writer) label(text string) string {
	text = strings.Map(func(r rune) rune {
		if r < ' ' {
			return ' '
		}
		return r
	}, text)
	return w.unique(text)
}

// sets groups rows by some columns, and with a breakdown by those and the group. Rows for everybody have no place.
func (w *writer) sets(columns ...string) []string {
	keys := w.keyNames()
	if len(keys) == 0 {
		return columns
	}
	return []string{fmt.Sprintf("GROUPING SETS ((%s), (%s))", list(columns), list(append(append([]string{}, columns...), keys...)))}
}

// first keeps the first row of each partition by an order.
func (w *writer) first(name, comment string, t table, partition []string, order string) string {
	rank := w.unique("rank_in_" + name)
	t.columns = append(t.columns, "row_number() OVER (PARTITION BY "+list(partition)+" ORDER BY "+order+") AS "+rank)
	return w.step(name, comment, table{columns: []string{"*"}, from: inner(t) + " AS r", where: []string{rank + " = 1"}})
}

// Period is [From, To) in microseconds.
type Period struct{ From, To int64 }

// periods returns the periods that a range touches; without an interval, the range itself.
func (t *Translation) Periods() (out []Period) {
	every, loc := t.Query.Every, t.Query.Location()
	if every.IsZero() {
		return []Period{{t.From, t.To}}
	}
	for from := every.Start(t.From, loc); from < t.To; {
		to := every.Next(from, loc)
		out = append(out, Period{from, to})
		from = to
	}
	return out
}

// calendar numbers periods in SQL, without time zones: for each run of periods of the same length, one division.
type calendar struct {
	w     *writer
	first int // number of the first period
	runs  []run
}

type run struct {
	from, to, length int64
	first            int
}

func (w *writer) calendar(first int, periods []Period) *calendar {
	c := &calendar{w: w, first: first}
	for i, p := range periods {
		length := p.To - p.From
		if n := len(c.runs); n > 0 && c.runs[n-1].length == length {
			c.runs[n-1].to = p.To
			continue
		}
		c.runs = append(c.runs, run{p.From, p.To, length, first + i})
	}
	return c
}

// number returns the number of the period of a time, which must be in one of them.
func (c *calendar) number(t string) string {
	return c.pick(func(r run) string { return fmt.Sprintf("%s < %d", t, r.to) }, func(r run) string {
		n := fmt.Sprintf(c.w.divided, fmt.Sprintf("%s - %d", t, r.from), r.length)
		if r.from+r.length == r.to {
			n = "0"
		}
		return sum(n, r.first)
	})
}

// start returns the beginning of a period as a timestamp.
func (c *calendar) start(number string) string {
	return fmt.Sprintf(c.w.timestamp, c.pick(func(r run) string {
		return fmt.Sprintf("%s < %d", number, int64(r.first)+(r.to-r.from)/r.length)
	}, func(r run) string {
		return fmt.Sprintf("%d + (%s) * %d", r.from, sum(number, -r.first), r.length)
	}))
}

func sum(expression string, n int) string {
	switch {
	case n > 0:
		return fmt.Sprintf("%s + %d", expression, n)
	case n < 0:
		return fmt.Sprintf("%s - %d", expression, -n)
	}
	return expression
}

// pick returns the expression of the first run whose condition is true.
func (c *calendar) pick(condition, value func(run) string) string {
	last := len(c.runs) - 1
	if last == 0 {
		return value(c.runs[0])
	}
	var b strings.Builder
	b.WriteString("CASE")
	for _, r := range c.runs[:last] {
		b.WriteString(" WHEN " + condition(r) + " THEN " + value(r))
	}
	return b.String() + " ELSE " + value(c.runs[last]) + " END"
}

// extended are the periods of the query, some before them and some after.
func (w *writer) extended(before, after int) (periods []Period) {
	t := Translation{Query: w.q, From: w.from, To: w.to}
	periods = t.Periods()
	every, loc := w.q.Every, w.q.Location()
	for range before {
		from := every.Start(periods[0].From-1, loc)
		periods = append([]Period{{from, periods[0].From}}, periods...)
	}
	for range after {
		from := periods[len(periods)-1].To
		periods = append(periods, Period{from, every.Next(from, loc)})
	}
	return periods
}

// isDivided reports whether the answer has periods.
func (w *writer) isDivided() bool { return w.q.Every != parser.Interval{} && !w.q.Every.IsZero() }
