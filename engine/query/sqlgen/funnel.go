package sqlgen

import (
	"fmt"
	"math"
	"math/bits"
	"slices"
	"strings"

	"spoor/engine/query/parser"
)

// funnel writes a funnel. The events of one person at one time are a moment, because their order does not matter. A chain
// needs only two numbers: when it began and where it is now. So for each moment and step there is the latest beginning of a
// chain that takes the step there (began_1, began_2, ...). Later beginnings can do all that earlier ones can.
type funnel struct {
	*writer
	*parser.Funnel
	unit     []string // columns of what is counted
	lane     []string // columns that all events of a chain have in common
	every    bool     // each period is computed as if it were the range
	begin    string   // of the range, as a condition on t
	sessions string   // the step with sessions, if they are counted
	sets     []uint64
	optional []optional
	places   []int  // of the steps in the query
	starts   string // of `totals`: the first steps with their attempts
}

// maxSteps bounds the steps that one event can match: their subsets are counted.
const maxSteps = 6

func (w *writer) funnel() string {
	f := &funnel{writer: w, Funnel: w.q.Funnel, every: w.isDivided() && !w.q.Funnel.Totals}
	f.check()
	f.setOptional()
	f.addSets()
	marked := f.marked()
	period := []string(nil)
	if f.every {
		period = []string{"period"}
	}
	var chains, reached, open string
	if f.canJoin() {
		reached, open = f.byJoins(marked)
	} else {
		chains, reached, open = f.byMoments(marked, period)
	}
	unit := slices.Concat(f.unit, period)
	all := reached
	if len(f.optional) > 0 {
		all = f.withOptional(reached, chains, unit)
	}
	if len(w.q.By) > 0 {
		all = f.withGroups(all, reached, marked, unit)
	}
	if f.Totals && w.isDivided() {
		all, period = f.periodsOfAttempts(all, reached), []string{"period"}
	}
	groups := append(slices.Clone(period), "step")
	columns := []string{as(f.place("step"), "step"), "count(*) AS people"}
	seconds := fmt.Sprintf("CAST(reached_at - began_at AS %s) / 1000000", w.number)
	columns = append(columns, fmt.Sprintf(w.quantile, seconds, "0.5")+" AS median_seconds", fmt.Sprintf(w.quantile, seconds, "0.9")+" AS p90_seconds",
		"max(o.still_open) AS still_open")
	if w.isDivided() {
		calendar := w.calendar(0, w.extended(0, 0))
		period = []string{when("period >= 0", calendar.start("period")) + " AS period_start"}
	}
	return table{
		columns: slices.Concat(period, w.keyColumns(), columns), from: all + "\nCROSS JOIN " + open + " AS o",
		groupBy: w.sets(groups...), orderBy: w.ordered(groups...),
	}.String()
}

const reachedComment = "when each step was reached first, and when that chain began"

// byMoments adds the steps with the chains, with when each step was reached, and with the number of those who are still open.
func (f *funnel) byMoments(marked string, period []string) (chains, reached, open string) {
	w := f.writer
	moments := f.moments(marked)
	var at, began string
	if f.Order == parser.OrderAny {
		chains, at, began = f.inAnyOrder(moments), f.perStep("at"), "t"
	} else {
		chains, at, began = f.inOrder(moments), "t", f.perStep("began")
	}
	numbers := make([][]int64, len(f.Steps))
	for i := range numbers {
		numbers[i] = []int64{int64(i + 1)}
	}
	candidates := w.step("candidates", "", table{
		columns: append(slices.Concat(f.lane, period), "step", at+" AS reached_at", began+" AS began_at"),
		from:    chains + "\nCROSS JOIN " + w.d.rows("steps", []string{"step"}, numbers),
	})
	unit := slices.Concat(f.unit, period)
	if f.Totals {
		candidates, unit = f.attempts(chains, candidates)
	}
	order := "reached_at, began_at DESC"
	if len(f.Holding) > 0 && len(w.q.By) > 0 { // of chains that begin at the same time, the one whose first event came first
		candidates = w.step("by_arrival", "", table{
			columns: []string{"c.*", "m.arrival AS arrival"},
			from: candidates + " AS c\nLEFT JOIN " + f.step("arrivals", "", table{
				columns: append(slices.Clone(f.lane), "t", "min(CAST(received AS "+w.text+") || "+w.d.name("eventId")+") AS arrival"),
				from:    marked, where: []string{either("is_1", fmt.Sprint(f.Order == parser.OrderAny))}, groupBy: append(slices.Clone(f.lane), "t"),
			}) + " AS m ON " + matching("c", "m", f.lane) + " AND c.began_at = m.t",
		})
		order += ", arrival"
	}
	isReached := []string{"reached_at IS NOT NULL", "began_at IS NOT NULL"}
	steps := append(slices.Clone(unit), "step")
	if len(f.Holding) == 0 || f.Totals {
		reached = w.step("reached", reachedComment, table{
			columns: append(slices.Clone(steps), "min(reached_at) AS reached_at", fmt.Sprintf(w.firstBy, "began_at", "reached_at, -began_at")+" AS began_at"),
			from:    candidates, where: isReached, groupBy: steps,
		})
	} else { // which of the chains it is matters for the group
		reached = w.first("reached", reachedComment, table{columns: []string{"*"}, from: candidates, where: isReached}, steps, order)
	}
	if f.Totals {
		open = f.openAttempts(reached)
	} else {
		open = f.open(chains)
	}
	return chains, reached, open
}

// check refuses what has no exact translation.
func (f *funnel) check() {
	switch {
	case f.Totals && f.Order == parser.OrderAny:
		panic(refuse("`totals` with `order any`"))
	case f.Totals && f.d == Trino:
		panic(refuse("`totals`, because the recursion of Trino ends after 10 conversions of a person"))
	case f.HasAll() && (f.Order != parser.OrderOrdered || f.Totals || len(f.Excluding)+len(f.Gaps)+len(f.Holding) > 0 || f.Per.Kind == parser.PerField):
		panic(refuse("steps such as `(a and b)` with `order`, `totals`, `excluding`, `each within`, `holding` or `per` a field"))
	case f.Order == parser.OrderStrict && (len(f.Holding) > 0 || f.Per.Kind == parser.PerField):
		panic(refuse("`order strict` with `holding` or `per` a field"))
	case f.Order == parser.OrderAny && len(f.Excluding) > 0:
		panic(refuse("`order any` with `excluding`"))
	case f.Order == parser.OrderAny && slices.ContainsFunc(f.q.By, func(by parser.ByField) bool { return by.Step != 1 }):
		panic(refuse("`order any` with `by ... at`"))
	}
	if f.d == ClickHouse && slices.ContainsFunc(f.Gaps, func(gap int64) bool { return gap > math.MaxInt32 }) {
		panic(refuse("`each within` more than 35 minutes, which is beyond a window of ClickHouse"))
	}
	hasOptional := slices.ContainsFunc(f.Steps, func(s parser.Step) bool { return s.Optional })
	if hasOptional && (f.Order != parser.OrderOrdered || f.Totals || len(f.Excluding)+len(f.Gaps) > 0) {
		panic(refuse("optional steps with `order`, `totals`, `excluding` or `each within`"))
	}
	for i := range f.Excluding {
		if f.Excluding[i].Strict || f.Excluding[i].From > 1 {
			panic(refuse("`excluding` with `strict`, or from a later step than the first"))
		}
	}
	for i := range f.q.By {
		if step := f.q.By[i].Step; step > 1 && (step < len(f.Steps) || hasOptional) {
			panic(refuse("`by` at a step in the middle"))
		}
	}
}

// optional is a step that can be skipped.
type optional struct {
	parser.Step
	place int // among all steps, from 1
	after int // required steps before it
}

// setOptional takes the optional steps out of the funnel, because a chain is as deep without them. They get the numbers
// after those of the required steps.
func (f *funnel) setOptional() {
	required := *f.Funnel
	required.Steps = nil
	for i, s := range f.Steps {
		if s.Optional {
			f.optional = append(f.optional, optional{s, i + 1, len(required.Steps)})
		} else {
			required.Steps = append(required.Steps, s)
			f.places = append(f.places, i+1)
		}
	}
	for _, o := range f.optional {
		for _, s := range required.Steps {
			if overlap(&o.Step, &s) {
				panic(refuse("an optional step whose events match another step"))
			}
		}
		f.places = append(f.places, o.place)
	}
	f.Funnel = &required
}

// place returns the number of a step in the query.
func (f *funnel) place(step string) string {
	if len(f.optional) == 0 {
		return step
	}
	text := "CASE " + step
	for i, place := range f.places {
		text += fmt.Sprintf(" WHEN %d THEN %d", i+1, place)
	}
	return text + " END"
}

// withOptional adds who took an optional step in a chain that is as deep as their deepest.
func (f *funnel) withOptional(reached, chains string, unit []string) string {
	n := len(f.Steps)
	depths := f.step("depths", "", table{columns: append(slices.Clone(unit), "max(step) AS depth"), from: reached, groupBy: unit})
	// done_k_d is the earliest time at which the steps from k to d are complete, from here on.
	for length := range n - 1 {
		columns := []string{"*"}
		for d := n; d-length > 1; d-- {
			k := d - length
			done := "t"
			if length > 0 {
				done = fmt.Sprintf("done_%d_%d", k+1, d)
			}
			columns = append(columns, fmt.Sprintf("min(%s) %s AS done_%d_%d", when(f.can(k-1, k), done), f.window(" ROWS BETWEEN CURRENT ROW AND UNBOUNDED FOLLOWING"), k, d))
		}
		chains = f.step("completions", "", table{columns: columns, from: chains})
	}
	columns := []string{"*"}
	for i, o := range f.optional {
		columns = append(columns, fmt.Sprintf("max(began_%d) %s AS optional_%d", o.after, f.window(" ROWS BETWEEN UNBOUNDED PRECEDING AND CURRENT ROW"), i+1))
	}
	from := f.step("with_optional", "", table{columns: columns, from: chains})
	period := []string(nil)
	if f.every {
		period = []string{"period"}
	}
	keep := append(slices.Concat(f.lane, period), "step", "reached_at", "began_at")
	all := union{{columns: keep, from: reached}}
	for i, o := range f.optional {
		began := fmt.Sprintf("optional_%d", i+1)
		goesOn := fmt.Sprintf("CASE depth WHEN %d THEN true", o.after)
		for d := o.after + 1; d <= n; d++ {
			goesOn += fmt.Sprintf(" WHEN %d THEN done_%d_%d - %s <= %d", d, o.after+1, d, began, f.Within)
		}
		first := f.first("optional", "", table{
			columns: append(aliased("c", slices.Concat(f.lane, period)), fmt.Sprintf("%d AS step", n+i+1), "t AS reached_at", began+" AS began_at"),
			from:    from + " AS c\nJOIN " + depths + " AS d ON " + matching("c", "d", unit),
			where:   []string{setName(1<<(n+i)) + " >= 1", fmt.Sprintf("t - %s <= %d", began, f.Within), goesOn + " END"},
		}, prefixed("c", unit), "t, "+began+" DESC")
		all = append(all, table{columns: keep, from: first})
	}
	return f.step("all_reached", "", all)
}

// overlap reports whether an event can match two steps.
func (f *funnel) overlap(a, b int) bool { return overlap(&f.Steps[a], &f.Steps[b]) }

func overlap(a, b *parser.Step) bool {
	for _, x := range a.Alternatives {
		for _, y := range b.Alternatives {
			if x.Any || y.Any || x.Name == y.Name {
				return true
			}
		}
	}
	return false
}

// perStep picks the column of a step, such as began_2.
func (f *funnel) perStep(name string) string {
	text := "CASE step"
	for i := range f.Steps {
		text += fmt.Sprintf(" WHEN %d THEN %s_%d", i+1, name, i+1)
	}
	return text + " END"
}

// marked are the events that matter, with the steps that they match.
func (f *funnel) marked() string {
	w := f.writer
	f.reach.include(f.from, f.to+f.Within+1)
	from := w.events
	f.unit = []string{w.person}
	if f.Per.Kind == parser.PerSession {
		f.reach.include(f.from, maxTime)
		f.sessions = w.sessionized(f.Per.Gap)
		from = f.sessions
		f.unit = append(f.unit, "session")
	}
	columns := append(slices.Clone(f.unit), "t")
	if len(w.q.By) > 0 {
		columns = append(columns, "received", w.d.name("eventId"))
	}
	where := []string{between("t", f.from, f.to+f.Within+1)}
	f.lane = slices.Clone(f.unit)
	lane := func(field *parser.Field) {
		k := w.keyOf(field)
		name := fmt.Sprint("held_", len(f.lane))
		columns = append(columns, k.column+" AS "+name)
		f.lane = append(f.lane, name)
	}
	if f.Per.Kind == parser.PerField {
		lane(&f.Per.Field)
		f.unit = slices.Clone(f.lane)
	}
	for i := range f.Holding {
		lane(&f.Holding[i])
	}
	var useful []string
	for i := range f.Steps {
		selection := w.selection(&f.Steps[i].EventSel)
		columns = append(columns, fmt.Sprintf("%s AS is_%d", selection, i+1))
		useful = append(useful, fmt.Sprintf("is_%d", i+1))
	}
	for i := range f.optional {
		name := fmt.Sprintf("is_%d", len(f.Steps)+i+1)
		columns = append(columns, w.selection(&f.optional[i].EventSel)+" AS "+name)
		useful = append(useful, name)
	}
	if f.HasAll() {
		columns = append(columns, f.parts()...)
	}
	columns = append(columns, w.by()...)
	partition := list(f.unit[:1])
	if f.Per.Kind == parser.PerSession {
		partition = list(f.unit[:2])
	}
	for i := range f.Excluding {
		selection := w.selection(&f.Excluding[i].EventSel)
		columns = append(columns, fmt.Sprintf("max(%s) OVER (PARTITION BY %s ORDER BY t RANGE BETWEEN UNBOUNDED PRECEDING AND 1 PRECEDING) AS excluded_%d",
			when(selection, "t"), partition, i+1))
	}
	for i := range f.Never {
		selection := w.selection(&f.Never[i].EventSel)
		columns = append(columns, fmt.Sprintf("max(CASE WHEN %s THEN 1 ELSE 0 END) OVER (PARTITION BY %s) AS never_%d", both(selection, f.inRange()), w.person, i+1))
	}
	marked := w.step("marked", "events with the steps that they match", table{columns: columns, from: from, where: where})
	kept := []string{}
	if f.Order != parser.OrderStrict {
		kept = append(kept, either(useful...))
	} else {
		f.reach.events = nil
	}
	for i := range f.Never {
		kept = append(kept, fmt.Sprintf("never_%d = 0", i+1))
	}
	for _, held := range f.lane[len(f.lane)-len(f.Holding):] {
		kept = append(kept, held+" IS NOT NULL")
	}
	if f.Per.Kind == parser.PerField {
		kept = append(kept, f.unit[len(f.unit)-1]+" IS NOT NULL")
	}
	if len(kept) == 0 {
		return marked
	}
	return w.step("useful", "", table{columns: []string{"*"}, from: marked, where: kept})
}

// moments have the number of events of a person at one time that match each step, or any of several.
func (f *funnel) moments(marked string) string {
	keys := append(slices.Clone(f.lane), "t")
	columns := slices.Clone(keys)
	for _, set := range f.sets {
		columns = append(columns, fmt.Sprintf("%s AS %s", counted(f.anyOf(set)), setName(set)))
	}
	for i := range f.optional {
		number := len(f.Steps) + i
		columns = append(columns, fmt.Sprintf("%s AS %s", counted(fmt.Sprintf("is_%d", number+1)), setName(1<<number)))
	}
	if f.HasAll() {
		for k := range f.Steps {
			for p := range f.Steps[k].Parts() {
				columns = append(columns, fmt.Sprintf("max(CASE WHEN part_%d_%d THEN t END) AS part_%d_%d", k+1, p+1, k+1, p+1))
			}
		}
	}
	if f.Order == parser.OrderStrict {
		columns = append(columns, "count(*) AS everything")
	}
	for i := range f.Excluding {
		columns = append(columns, fmt.Sprintf("max(excluded_%d) AS excluded_%d", i+1, i+1))
	}
	moments := f.step("moments", "", table{columns: columns, from: marked, groupBy: keys})
	f.begin = f.inRange()
	if !f.every {
		return moments
	}
	f.begin = "t >= begin AND t < until"
	rows := [][]int64{{-1, f.from, f.to}}
	for i, p := range f.extended(0, 0) {
		rows = append(rows, []int64{int64(i), max(p.From, f.from), min(p.To, f.to)})
	}
	return f.step("divided", "for each period, and -1 for the whole range", table{
		columns: []string{"*"}, from: moments + "\nCROSS JOIN " + f.d.rows("periods", []string{"period", "begin", "until"}, rows),
		where: []string{"t >= begin", fmt.Sprintf("t < until + %d", f.Within+1)},
	})
}

// addSets finds the sets of steps for which events are counted, as bits: single steps, and those that one event can match.
func (f *funnel) addSets() {
	for i := range f.Steps {
		f.sets = append(f.sets, 1<<i)
	}
	for n := 0; n < len(f.sets); n++ {
		set := f.sets[n]
		if bits.OnesCount64(set) > maxSteps {
			panic(refuse("more than %d steps that one event matches", maxSteps))
		}
		for a := range f.Steps {
			for b := range f.Steps {
				larger := set | 1<<b
				if set&(1<<a) != 0 && f.overlap(a, b) && !slices.Contains(f.sets, larger) {
					f.sets = append(f.sets, larger)
				}
			}
		}
	}
}

func setName(set uint64) string {
	name := "n"
	for i := range 64 {
		if set&(1<<i) != 0 {
			name += fmt.Sprintf("_%d", i+1)
		}
	}
	return name
}

func (f *funnel) anyOf(set uint64) string {
	var any []string
	for i := range f.Steps {
		if set&(1<<i) != 0 {
			any = append(any, fmt.Sprintf("is_%d", i+1))
		}
	}
	return either(any...)
}

// can is the condition that a moment has different events for the steps from i up to k. By Hall's theorem, each set of
// these steps must have as many events as steps.
func (f *funnel) can(i, k int) string {
	all := uint64(1)<<k - uint64(1)<<i
	var conditions []string
	for _, set := range f.sets {
		if set&all == set {
			conditions = append(conditions, fmt.Sprintf("%s >= %d", setName(set), bits.OnesCount64(set)))
		}
	}
	return both(conditions...)
}

// window is where earlier moments of the same chain are.
func (f *funnel) window(frame string) string {
	partition := slices.Clone(f.lane)
	if f.every {
		partition = append(partition, "period")
	}
	return "OVER (PARTITION BY " + list(partition) + " ORDER BY t" + frame + ")"
}

// allowed is the condition that a chain which began at a time can take step k at this moment.
func (f *funnel) allowed(began string, k int) string {
	conditions := []string{fmt.Sprintf("t - %s <= %d", began, f.Within)}
	for i := range f.Excluding {
		if k <= f.Excluding[i].To {
			conditions = append(conditions, fmt.Sprintf("coalesce(excluded_%d <= %s, true)", i+1, began))
		}
	}
	return both(conditions...)
}

// inOrder adds began_k for each step.
func (f *funnel) inOrder(moments string) string {
	if f.HasAll() {
		return f.inSets(moments)
	}
	isStrict := f.Order == parser.OrderStrict
	from := f.step("chain_1", "began_1, began_2, ...: the latest beginning of a chain that takes this step here", table{
		columns: []string{"*", when(both(f.can(0, 1), f.begin), "t") + " AS began_1"}, from: moments,
	})
	if isStrict {
		from = f.step("open_1", "", table{columns: []string{"*", f.d.neighbour("lag", "began_1") + " " + f.window("") + " AS before_1", f.d.neighbour("lag", "t") + " " + f.window("") + " AS t_before"}, from: from})
	}
	competes := false
	for k := 2; k <= len(f.Steps); k++ {
		for i := range k - 1 {
			competes = competes || f.overlap(i, k-1)
		}
		frame := " ROWS BETWEEN UNBOUNDED PRECEDING AND CURRENT ROW"
		if gap := f.Gap(k - 1); gap > 0 {
			frame = fmt.Sprintf(" RANGE BETWEEN %d PRECEDING AND CURRENT ROW", gap)
		}
		if !competes && !isStrict {
			before := f.step(fmt.Sprint("before_", k), "", table{
				columns: []string{"*", fmt.Sprintf("max(began_%d) %s AS before_%d", k-1, f.window(frame), k-1)}, from: from,
			})
			began := fmt.Sprint("before_", k-1)
			from = f.step(fmt.Sprint("chain_", k), "", table{
				columns: []string{"*", when(both(f.can(k-1, k), f.allowed(began, k)), began) + fmt.Sprintf(" AS began_%d", k)}, from: before,
			})
			continue
		}
		if !isStrict {
			from = f.earlier(from, k)
		}
		ended, open := f.extensions(k, isStrict)
		columns := []string{"*", latest(ended) + fmt.Sprintf(" AS began_%d", k)}
		if isStrict {
			columns = append(columns, latest(open)+fmt.Sprintf(" AS open_%d", k))
		}
		from = f.step(fmt.Sprint("chain_", k), "", table{columns: columns, from: from})
		if isStrict && k < len(f.Steps) {
			from = f.step(fmt.Sprint("open_", k), "", table{columns: []string{"*", fmt.Sprintf("%s %s AS before_%d", f.d.neighbour("lag", fmt.Sprint("open_", k)), f.window(""), k)}, from: from})
		}
	}
	return from
}

// parts are columns that tell which part of a step such as `(a and b)` an event is.
func (f *funnel) parts() (columns []string) {
	var names []string
	for k := range f.Steps {
		for p, part := range f.Steps[k].Parts() {
			for _, a := range part.Alternatives {
				if a.Any || slices.Contains(names, a.Name) {
					panic(refuse("steps such as `(a and b)` where one event matches two parts"))
				}
				names = append(names, a.Name)
			}
			columns = append(columns, fmt.Sprintf("%s AS part_%d_%d", f.selection(&part), k+1, p+1))
		}
	}
	return columns
}

// inSets adds began_k for steps that need several events. Such a step is complete here if the one before was complete when
// the part whose last event is the oldest one happened.
func (f *funnel) inSets(moments string) string {
	from := moments
	running := f.window(" ROWS BETWEEN UNBOUNDED PRECEDING AND CURRENT ROW")
	columns := []string{"*"}
	for k := range f.Steps {
		var last, here []string
		for p := range f.Steps[k].Parts() {
			name := fmt.Sprintf("part_%d_%d", k+1, p+1)
			last = append(last, fmt.Sprintf("coalesce(max(%s) %s, %s)", name, running, never))
			here = append(here, name+" IS NOT NULL")
		}
		oldest := last[0]
		if len(last) > 1 {
			oldest = "least(" + list(last) + ")"
		}
		columns = append(columns, fmt.Sprintf("%s AS since_%d", when(either(here...), "nullif("+oldest+", "+never+")"), k+1))
		if k == 0 { // who began too late can have begun before
			columns = append(columns, fmt.Sprintf("max(%s) %s AS last_start", when(both(either(here...), f.begin), "t"), running))
		}
	}
	from = f.step("since", "since_k: all parts of the step happened between then and now", table{columns: columns, from: from})
	end := fmt.Sprint(f.to)
	if f.every {
		end = "until"
	}
	began := fmt.Sprintf("CASE WHEN since_1 IS NULL THEN NULL WHEN since_1 < %s THEN since_1 ELSE last_start END", end)
	from = f.step("began", "", table{columns: []string{"*", began + " AS first_start"}, from: from})
	begin := strings.ReplaceAll(f.begin, "t >=", "first_start >=")
	begin = strings.ReplaceAll(begin, "t <", "first_start <")
	from = f.step("chain_1", "", table{columns: []string{"*", when(both(begin, fmt.Sprintf("t - first_start <= %d", f.Within)), "first_start") + " AS began_1"}, from: from})
	lane := slices.Clone(f.lane)
	if f.every {
		lane = append(lane, "period")
	}
	for k := 2; k <= len(f.Steps); k++ {
		from = f.step(fmt.Sprint("running_", k), "", table{columns: []string{"*", fmt.Sprintf("max(began_%d) %s AS running_%d", k-1, running, k-1)}, from: from})
		before := fmt.Sprintf("b.running_%d", k-1)
		from = f.step(fmt.Sprint("chain_", k), "", table{
			columns: []string{"c.*", when(fmt.Sprintf("c.t - %s <= %d", before, f.Within), before) + fmt.Sprintf(" AS began_%d", k)},
			from:    fmt.Sprintf("%s AS c\nLEFT JOIN %s AS b ON %s AND c.since_%d = b.t", from, from, matching("c", "b", lane), k),
		})
	}
	return from
}

// earlier adds the columns earlier_1 up to earlier_(k-1): the latest beginning of a chain that took a step strictly before.
func (f *funnel) earlier(from string, k int) string {
	columns := []string{"*"}
	for j := 1; j < k; j++ {
		frame := " RANGE BETWEEN UNBOUNDED PRECEDING AND 1 PRECEDING"
		if gap := f.Gap(j); gap > 0 {
			frame = fmt.Sprintf(" RANGE BETWEEN %d PRECEDING AND 1 PRECEDING", gap)
		}
		columns = append(columns, fmt.Sprintf("max(began_%d) %s AS earlier_%d_%d", j, f.window(frame), j, k))
	}
	return f.step(fmt.Sprint("earlier_", k), "", table{columns: columns, from: from})
}

// extensions are the ways to get to step k here: with several steps at this moment, or one. In strict order, no event may
// be left over between two steps, so only some of these chains are open for another step.
func (f *funnel) extensions(k int, isStrict bool) (ended, open []string) {
	whole := when(both(f.can(0, k), f.begin), "t")
	ended, open = append(ended, whole), append(open, whole)
	for j := 1; j < k; j++ {
		before := fmt.Sprintf("earlier_%d_%d", j, k)
		if isStrict {
			before = fmt.Sprint("before_", j)
		}
		condition := both(f.can(j, k), f.allowed(before, k))
		if gap := f.Gap(j); isStrict && gap > 0 {
			condition = both(condition, fmt.Sprintf("t - t_before <= %d", gap))
		}
		ended = append(ended, when(condition, before))
		open = append(open, when(both(condition, fmt.Sprintf("everything = %d", k-j)), before))
	}
	return ended, open
}

// never is before all times.
const never = "-9000000000000000000"

// latest returns the largest of some times; null if all are.
func latest(times []string) string {
	if len(times) == 1 {
		return times[0]
	}
	for i := range times {
		times[i] = "coalesce(" + times[i] + ", " + never + ")"
	}
	return "nullif(greatest(" + list(times) + "), " + never + ")"
}

// inAnyOrder adds at_k: the time of the k-th step that is taken by a chain that begins at this moment.
func (f *funnel) inAnyOrder(moments string) string {
	for a := range f.Steps {
		for b := range a {
			if f.overlap(a, b) {
				panic(refuse("`order any` where one event matches two steps"))
			}
		}
	}
	columns := []string{"*"}
	var next []string
	for k := 1; k <= len(f.Steps); k++ {
		columns = append(columns, fmt.Sprintf("min(%s) %s AS next_%d", when(f.can(k-1, k), "t"), f.window(" ROWS BETWEEN CURRENT ROW AND UNBOUNDED FOLLOWING"), k))
		next = append(next, fmt.Sprintf("CASE WHEN next_%d - t <= %d THEN next_%d END", k, f.Within, k))
	}
	following := f.step("following", "when each step happens next", table{columns: columns, from: moments})
	sorted := f.step("sorted", "", table{columns: []string{"*", fmt.Sprintf(f.list, list(next)) + " AS times"}, from: following, where: []string{f.begin}})
	columns = []string{"*"}
	for k := 1; k <= len(f.Steps); k++ {
		columns = append(columns, fmt.Sprintf(f.item, "times", k)+fmt.Sprintf(" AS at_%d", k))
	}
	return f.step("chains", "", table{columns: columns, from: sorted})
}

// open counts who has not converted, but whose window goes on after the end of the data.
func (f *funnel) open(chains string) string {
	last := len(f.Steps)
	began, converted := "began_1", fmt.Sprintf("began_%d IS NOT NULL", last)
	if f.Order == parser.OrderAny {
		began, converted = "t", fmt.Sprintf("at_%d IS NOT NULL", last)
	}
	where, having := []string(nil), ""
	if f.every {
		where = []string{"period = -1"}
	}
	if f.HasAll() { // each of its events can begin another chain
		began, having = "last_start", "max(began_1) IS NOT NULL"
	}
	columns := append(slices.Clone(f.unit), "max("+began+") AS latest", "max(CASE WHEN "+converted+" THEN 1 ELSE 0 END) AS converted")
	attempts := f.step("attempts", "", table{columns: columns, from: chains, where: where, groupBy: f.unit, having: having})
	conditions := []string{"converted = 0", fmt.Sprintf("latest + %d > %d", f.Within, f.src.Through)}
	return f.stillOpen(attempts+" AS a", "a", conditions)
}

// attempts tells the attempts of one person apart, by the column attempt: when it began. An attempt ends with a conversion,
// or when its window is over; what follows a conversion belongs to the next one.
func (f *funnel) attempts(chains, candidates string) (attempted string, unit []string) {
	w, lane, last := f.writer, f.lane, fmt.Sprintf("began_%d", len(f.Steps))
	of := func(table string) []string { return prefixed(table, lane) }
	same := func(a, b string) string { return matching(a, b, lane) }
	ends := w.step("ends", "", table{columns: append(slices.Clone(lane), "t", last+" AS began"), from: chains, where: []string{last + " IS NOT NULL"}})
	next := w.step("next_ends", "the first conversion that begins after another one", table{
		columns: append(of("e"), "e.t AS t", "min(n.t) AS next_t"), from: ends + " AS e\nJOIN " + ends + " AS n ON " + same("e", "n") + " AND n.began > e.t",
		groupBy: append(of("e"), "e.t"),
	})
	first := w.step("first_ends", "", table{columns: append(slices.Clone(lane), "min(t) AS ended"), from: ends, groupBy: lane})
	conversions := w.unique("conversions")
	if w.recursive == nil {
		w.recursive = map[string][]string{}
	}
	w.recursive[conversions] = append(slices.Clone(lane), "ended")
	w.own = append(w.own, step{conversions, "", union{
		{columns: append(slices.Clone(lane), "ended"), from: first},
		{columns: append(of("n"), "n.next_t"), from: conversions + " AS c\nJOIN " + next + " AS n ON " + same("c", "n") + " AND c.ended = n.t"},
	}.String()})
	starts := w.step("starts", "each first step between two conversions", table{
		columns: append(of("s"), "s.t AS t", "max("+when("c.ended < s.t", "c.ended")+") AS previous_end", "min("+when("c.ended >= s.t", "c.ended")+") AS next_end"),
		from:    chains + " AS s\nLEFT JOIN " + conversions + " AS c ON " + same("s", "c"), where: []string{"s.began_1 IS NOT NULL"}, groupBy: append(of("s"), "s.t"),
	})
	partition := " OVER (PARTITION BY " + list(append(slices.Clone(lane), "previous_end")) + " ORDER BY t"
	pauses := w.step("start_pauses", "", table{columns: []string{"*", w.d.neighbour("lag", "t") + partition + ") AS t_before"}, from: starts})
	numbered := w.step("numbered_starts", "", table{
		columns: []string{"*", fmt.Sprintf("max(CASE WHEN t - t_before <= %d THEN NULL ELSE t END)%s ROWS BETWEEN UNBOUNDED PRECEDING AND CURRENT ROW) AS attempt", f.Within, partition)},
		from:    pauses,
	})
	f.starts = numbered
	unit = append(slices.Clone(lane), "attempt")
	f.unit = unit
	return w.step("attempted", "", table{
		columns: []string{"c.*", "s.attempt AS attempt"}, from: candidates + " AS c\nJOIN " + numbered + " AS s ON " + same("c", "s") + " AND c.began_at = s.t",
		where: []string{"(s.next_end IS NULL OR c.reached_at <= s.next_end)"},
	}), unit
}

// periodsOfAttempts has each row twice: for the whole range, and for the period in which the deepest chain of the attempt began.
func (f *funnel) periodsOfAttempts(all, reached string) string {
	deepest := f.first("deepest_chains", "", table{columns: []string{"*"}, from: reached}, f.unit, "step DESC")
	number := f.calendar(0, f.extended(0, 0)).number("d.began_at")
	return f.step("in_periods", "", union{
		{columns: []string{"*", "-1 AS period"}, from: all},
		{columns: []string{"a.*", number + " AS period"}, from: all + " AS a\nJOIN " + deepest + " AS d ON " + matching("a", "d", f.unit)},
	})
}

// openAttempts counts the attempts that have not converted, but whose window goes on after the end of the data.
func (f *funnel) openAttempts(reached string) string {
	latest := f.step("latest_starts", "", table{columns: append(slices.Clone(f.unit), "max(t) AS latest"), from: f.starts, groupBy: f.unit})
	depths := f.step("depths", "", table{columns: append(slices.Clone(f.unit), "max(step) AS depth"), from: reached, groupBy: f.unit})
	from := latest + " AS l\nJOIN " + depths + " AS d ON " + matching("l", "d", f.unit)
	return f.stillOpen(from, "l", []string{fmt.Sprint("depth < ", len(f.Steps)), fmt.Sprintf("latest + %d > %d", f.Within, f.src.Through)})
}

// stillOpen counts rows. With sessions, the session must still run, too.
func (f *funnel) stillOpen(from, alias string, where []string) string {
	if f.Per.Kind == parser.PerSession {
		session := []string{f.person, "session"}
		ends := f.step("session_ends", "", table{columns: append(slices.Clone(session), "max(t) AS last_event"), from: f.sessions, groupBy: session})
		from += fmt.Sprintf("\nJOIN %s AS e ON %s.%s = e.%s AND %s.session = e.session", ends, alias, f.person, f.person, alias)
		where = append(where, fmt.Sprintf("last_event + %d > %d", f.Per.Gap, f.src.Through))
	}
	return f.step("still_open", "", table{columns: []string{"count(*) AS still_open"}, from: from, where: where})
}

// withGroups finds the values of the breakdown in the deepest chain. A person is in one group only.
func (f *funnel) withGroups(all, reached, marked string, unit []string) string {
	w := f.writer
	deepest := w.first("deepest", "the chain that decides the group", table{columns: []string{"*"}, from: reached}, unit, "step DESC")
	matches := "CASE step"
	numbers := make([][]int64, len(f.Steps))
	var any []string
	for i := range f.Steps {
		numbers[i] = []int64{int64(i + 1)}
		matches += fmt.Sprintf(" WHEN %d THEN is_%d", i+1, i+1)
		any = append(any, fmt.Sprint("is_", i+1))
	}
	matches += " END"
	if f.Order == parser.OrderAny {
		matches = either(any...)
	}
	place := append(slices.Clone(f.lane), "t", "step")
	values := w.first("step_values", "", table{
		columns: append(slices.Clone(place), w.byNames()...), from: marked + "\nCROSS JOIN " + w.d.rows("steps", []string{"step"}, numbers), where: []string{matches},
	}, place, w.arrival())
	columns := make([]string, 0, len(unit)+len(w.q.By))
	for _, name := range unit {
		columns = append(columns, "d."+name)
	}
	from := deepest + " AS d"
	for i := range w.q.By {
		at, step := "d.began_at", "1"
		switch chosen := w.q.By[i].Step; {
		case chosen == parser.AtLast:
			at, step = "d.reached_at", "d.step"
		case chosen > 1:
			at, step = "d.reached_at", fmt.Sprintf("%d AND d.step = %d", chosen, chosen)
		}
		v := fmt.Sprint("v", i+1)
		from += fmt.Sprintf("\nLEFT JOIN %s AS %s ON %s AND %s.t = %s AND %s.step = %s", values, v, matching(v, "d", f.lane), v, at, v, step)
		columns = append(columns, fmt.Sprintf("%s.by_%d AS by_%d", v, i+1, i+1))
	}
	chosen := w.step("chosen", "", table{columns: columns, from: from})
	columns = []string{"r.*"}
	for _, name := range w.byNames() {
		columns = append(columns, "c."+name)
	}
	all = w.step("by_step", "", table{columns: columns, from: all + " AS r\nJOIN " + chosen + " AS c ON " + matching("r", "c", unit)})
	size := counted("step = 1")
	if f.every {
		size = counted("step = 1 AND period = -1")
	}
	return w.grouped(all, w.q.Limit, size)
}
