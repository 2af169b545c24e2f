package sqlgen

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"spoor/engine/query/parser"
)

// value is a field as SQL: an expression for each type that it can have, "" for none. At most one of them is not null.
type value struct {
	text, number, boolean string
	time                  string // microseconds
	json                  string // its JSON text, null if the field is missing; "" for fields that are not sent as JSON
	order                 string // sorts texts such as the days of the week, as in key.order; "" for the texts themselves
}

// numberText matches text that is written like a number, and so counts as one.
const numberText = `^-?(0|[1-9][0-9]*)([.][0-9]+)?([eE][+-]?[0-9]+)?$`

func (w *writer) value(f *parser.Field) value {
	if f.Group != nil {
		return value{boolean: w.inCohort(f.Group)}
	}
	v := w.ofMember(f)
	if !f.Each {
		v = w.stored(f)
	}
	if f.Person != parser.EventValue {
		v = w.everHad(f, v)
	}
	for _, c := range f.Calls {
		v = w.call(c, v, f)
	}
	return v
}

// stored returns the value that an event has, or the trait of its person.
func (w *writer) stored(f *parser.Field) value {
	switch f.Scope {
	case parser.ScopeProperty, parser.ScopeContext:
		return w.property(f)
	case parser.ScopeUser:
		return w.trait(f.Keys)
	case parser.ScopeSource:
		return value{text: w.d.name("sourceName")}
	case parser.ScopeTimestamp:
		return value{time: "t"}
	case parser.ScopeReceivedAt:
		return value{time: "received"}
	}
	return value{text: w.d.name(f.Scope.String())}
}

// property returns the typed columns of a field. Only its JSON also has nulls and lists.
func (w *writer) property(f *parser.Field) (v value) {
	w.properties[f.Path] = true
	column := func(typ string) string {
		name := w.src.Column(f.Path, typ)
		if w.src.Columns != nil && !w.src.Columns[name] {
			return ""
		}
		w.columns[name] = true
		return w.d.name(name)
	}
	keys := append([]string{f.Scope.String()}, f.Keys...)
	v = value{text: column("str"), number: column("num"), boolean: column("bool")}
	v.json = fmt.Sprintf(w.json, w.d.name("json"), w.d.jsonPath(keys))
	if w.src.IsWide {
		w.columns["json"] = true
		sent := w.ofJSON(v.json, fmt.Sprintf(w.jsonText, w.d.name("json"), w.d.jsonPath(keys)))
		v.text, v.number, v.boolean = orElse(v.text, sent.text), orElse(v.number, sent.number), orElse(v.boolean, sent.boolean)
	}
	if v.text+v.number+v.boolean == "" {
		v.text = w.null(w.text)
	}
	return v
}

// orElse is a column or, where it is null, another expression.
func orElse(column, other string) string {
	if column == "" {
		return other
	}
	return "coalesce(" + column + ", " + other + ")"
}

// ofJSON returns the value in a JSON text.
func (w *writer) ofJSON(json, text string) value {
	return value{
		json: json, text: when(json+" LIKE '\"%'", text), number: fmt.Sprintf(w.toNumber, json),
		boolean: "CASE " + json + " WHEN 'true' THEN true WHEN 'false' THEN false END",
	}
}

const joinTraits = "LEFT JOIN traits ON traits.has_traits = stored.person"

func (w *writer) trait(keys []string) value {
	i := slices.IndexFunc(w.traits, func(t trait) bool { return slices.Equal(t.keys, keys) })
	if i < 0 {
		i = len(w.traits)
		w.traits = append(w.traits, trait{keys, fmt.Sprint("trait_", i+1), fmt.Sprint("trait_", i+1, "_text")})
	}
	t := w.traits[i]
	w.join(joinTraits, t.json, t.text)
	return w.ofJSON(t.json, t.text)
}

// join adds columns of another step to the events.
func (w *writer) join(clause string, columns ...string) {
	if !slices.Contains(w.joins, clause) {
		w.joins = append(w.joins, clause)
	}
	for _, c := range columns {
		if !slices.Contains(w.added, c) {
			w.added = append(w.added, c)
		}
	}
}

// everHad is the first or last value that any event of a person has.
func (w *writer) everHad(f *parser.Field, v value) value {
	w.reach = reach{from: minTime, to: maxTime}
	w.usesOrder()
	name := w.unique("ever")
	order := []string{"t", w.d.name("eventName"), "received", w.d.name("eventId")}
	if f.Person == parser.LatestValue {
		for i := range order {
			order[i] += " DESC"
		}
	}
	columns := []string{"person AS " + name + "_person"}
	var present, added []string
	add := func(expression *string, suffix string) {
		if *expression == "" {
			return
		}
		column := name + suffix
		columns = append(columns, *expression+" AS "+column)
		present = append(present, *expression+" IS NOT NULL")
		added = append(added, column)
		*expression = column
	}
	add(&v.text, "_text")
	add(&v.number, "_number")
	add(&v.boolean, "_boolean")
	v.json = ""
	ranked := table{
		columns: append(columns, "row_number() OVER (PARTITION BY person ORDER BY "+list(order)+") AS place"),
		from:    "stored", where: []string{either(present...)},
	}
	w.steps = append(w.steps, step{name, f.String(), table{columns: []string{"*"}, from: inner(ranked) + " AS v", where: []string{"place = 1"}}.String()})
	w.join(fmt.Sprintf("LEFT JOIN %s ON %s.%s_person = stored.person", name, name, name), added...)
	return v
}

// inner returns a SELECT to read from.
func inner(t fmt.Stringer) string {
	return "(\n  " + strings.ReplaceAll(t.String(), "\n", "\n  ") + "\n)"
}

// call applies a function.
func (w *writer) call(c parser.Call, v value, f *parser.Field) value {
	switch c.Func {
	case parser.FuncBucket:
		return w.bucket(w.numeric(v), c.Bounds)
	case parser.FuncHost, parser.FuncPath, parser.FuncRoute:
		return value{text: w.partOfURL(c.Func, v.text)}
	}
	at := v.time
	if at == "" {
		at = w.derived(f, w.instant(v))
	}
	if c.Func == parser.FuncDaysSince {
		return value{number: fmt.Sprintf("floor(CAST(t - %s AS %s) / %d)", at, w.number, parser.Day)}
	}
	local := w.derived(f, w.local(at))
	day := w.day(local)
	written := "CAST(" + fmt.Sprintf(w.timestamp, local) + " AS " + w.text + ")"
	switch c.Func {
	case parser.FuncHour:
		return value{number: "CAST(" + fmt.Sprintf(w.divided, local+" - "+day+" * "+fmt.Sprint(parser.Day), parser.Hour) + " AS " + w.number + ")"}
	case parser.FuncDay:
		return value{text: "substr(" + written + ", 1, 10)"}
	case parser.FuncMonth:
		return value{text: "substr(" + written + ", 1, 7)"}
	}
	number := "(" + day + " + 140003) % 7" // 1970 began on a Thursday
	name, order := "CASE "+number, "CASE %s"
	for i, weekday := range parser.Weekdays {
		name += fmt.Sprintf(" WHEN %d THEN '%s'", i, weekday)
		order += fmt.Sprintf(" WHEN '%s' THEN %d", weekday, i)
	}
	return value{text: name + " END", order: order + " END"}
}

// derived makes an expression a column of the events or traits, because functions repeat their argument.
func (w *writer) derived(f *parser.Field, expression string) string {
	if f.Each || f.Person != parser.EventValue {
		if len(w.shifts()) > 1 {
			panic(refuse("%s in a time zone whose clocks change", f))
		}
		return expression
	}
	all := &w.eventColumns
	if f.Scope == parser.ScopeUser {
		all = &w.traitColumns
	}
	i := slices.IndexFunc(*all, func(column string) bool { return strings.HasPrefix(column, expression+" AS ") })
	if i < 0 {
		i = len(*all)
		*all = append(*all, expression+" AS "+w.unique("time"))
	}
	_, name := cutAs((*all)[i])
	if f.Scope == parser.ScopeUser {
		w.join(joinTraits, name)
	}
	return name
}

// Texts that are times: a date or a time of the clock, or one with its offset from UTC.
const (
	localTime = `^[0-9]{4}-[0-9]{2}-[0-9]{2}([T ][0-9]{2}:[0-9]{2}(:[0-9]{2}([.][0-9]{1,6})?)?)?$`
	zonedTime = `^[0-9]{4}-[0-9]{2}-[0-9]{2}[T ][0-9]{2}:[0-9]{2}(:[0-9]{2}([.][0-9]{1,6})?)?(Z|[+-][0-9]{2}:[0-9]{2})$`
)

// instant returns the time that a value stands for, in microseconds: a text, or seconds or milliseconds since 1970.
func (w *writer) instant(v value) string {
	var any []string
	if v.text != "" && !isNothing(v) {
		any = append(any, w.timeOf(v.text))
	}
	if number := w.numeric(v); number != "" {
		any = append(any, fmt.Sprintf("CASE WHEN %[1]s >= 1e8 AND %[1]s < 1e11 THEN CAST(%[1]s * 1e6 AS %[2]s) WHEN %[1]s >= 1e11 AND %[1]s < 1e14 THEN CAST(%[1]s * 1e3 AS %[2]s) END",
			number, w.integer))
	}
	if len(any) == 0 {
		return w.null(w.integer)
	}
	return "coalesce(" + strings.Join(any, ", ") + ")"
}

// timeOf returns the time in a text, null if it is none.
func (w *writer) timeOf(text string) string {
	w.caveat = textRules
	is := func(pattern string) string { return fmt.Sprintf(w.matches, text, w.d.quoted(pattern)) }
	return fmt.Sprintf("CASE WHEN %s THEN %s WHEN %s THEN %s END", is(zonedTime), fmt.Sprintf(w.zonedTime, text), is(localTime), w.absolute(fmt.Sprintf(w.localTime, text)))
}

// partOfURL returns the host of a URL, or its path, or its path without numbers and ids.
func (w *writer) partOfURL(part parser.Func, url string) string {
	w.caveat = textRules
	if url == "" {
		return w.null(w.text)
	}
	const (
		host  = `^[A-Za-z][A-Za-z0-9+.-]*://(?:[^/?#@]*@)?([^/?#:]*)`
		path  = `^(?:[A-Za-z][A-Za-z0-9+.-]*://(?:[^/?#@]*@)?[^/?#:]*(?::[0-9]*)?)?([^?#]*)`
		isURL = `^([A-Za-z][A-Za-z0-9+.-]*://|/)`

		badEscape = `%([^0-9A-Fa-f]|.[^0-9A-Fa-f]|.?$)` // some engines leave it as it is
	)
	if part == parser.FuncHost {
		return fmt.Sprintf(w.lower, fmt.Sprintf(w.group, url, w.d.quoted(host)))
	}
	encoded := "coalesce(" + fmt.Sprintf(w.group, url, w.d.quoted(path)) + ", '')"
	steps := "trim(BOTH '/' FROM " + fmt.Sprintf(w.decoded, encoded) + ")"
	if part == parser.FuncRoute {
		is := func(pattern string) string { return fmt.Sprintf(w.matches, "s", w.d.quoted(pattern)) }
		isID := is("^-*[0-9][0-9-]*$") + " OR " + is("^[0-9a-fA-F-]*[0-9][0-9a-fA-F-]*$") + " AND length(replace(s, '-', '')) >= 8"
		steps = fmt.Sprintf(w.eachPart, steps, "CASE WHEN "+isID+" THEN '*' ELSE s END")
	}
	isValid := both(fmt.Sprintf(w.matches, url, w.d.quoted(isURL)), "NOT "+fmt.Sprintf(w.matches, encoded, w.d.quoted(badEscape)))
	return when(isValid, "'/' || "+steps)
}

// day returns the number of a day since 1970. Some engines round quotients towards 0, so times before are moved.
func (w *writer) day(local string) string {
	if !slices.ContainsFunc(w.src.Files, func(f File) bool { return f.From < parser.Day }) {
		return fmt.Sprintf(w.divided, local, parser.Day)
	}
	const weeks = 20_000
	return fmt.Sprintf("(%s - %d)", fmt.Sprintf(w.divided, fmt.Sprintf("%s + %d", local, weeks*parser.Week), parser.Day), 7*weeks)
}

// numeric returns the field as a number: text that is written like one counts, too. It is "" if it never is one.
func (w *writer) numeric(v value) string {
	text := v.text
	if text != "" && !isNothing(v) {
		text = when(fmt.Sprintf(w.matches, text, w.d.quoted(numberText)), fmt.Sprintf(w.toNumber, text))
	}
	switch {
	case text == "":
		return v.number
	case v.number == "" || isNothing(v):
		return "CAST(" + text + " AS " + w.number + ")"
	}
	return "coalesce(" + v.number + ", " + text + ")"
}

const nothing = "CAST(NULL AS "

// null returns a null of a type.
func (s *script) null(typ string) string {
	if s.d == ClickHouse { // which fails to join constants in some places
		return "materialize(" + nothing + typ + "))"
	}
	return nothing + typ + ")"
}

// isNothing reports whether no event has the field.
func isNothing(v value) bool { return strings.Contains(v.text, nothing) }

// measured is the number that a measure takes of an event, null if there is none.
func (w *writer) measured(f *parser.Field) string {
	v := w.numeric(w.value(f))
	if v == "" {
		v = w.null(w.number)
	}
	if f.Times != nil {
		return v + " * " + w.measured(f.Times)
	}
	return v
}

// bucket names the range that a number is in.
func (w *writer) bucket(number string, bounds []float64) value {
	if number == "" {
		return value{text: w.null(w.text)}
	}
	if size := bounds[0]; len(bounds) == 1 {
		if size != math.Trunc(size) || size > 1e9 {
			panic(refuse("`bucket` with a size that is no whole number"))
		}
		low := fmt.Sprintf("CAST(floor(%s / %s) * %s AS %s)", number, w.d.float(size), w.d.float(size), w.integer)
		written := func(n string) string { return "CAST(" + n + " AS " + w.text + ")" }
		return value{text: written(low) + " || ' to ' || " + written(low+" + "+strconv.FormatFloat(size, 'f', -1, 64)), order: fmt.Sprintf(w.toNumber, fmt.Sprintf(w.group, "%s", w.d.quoted("^(-?[0-9]+)")))}
	}
	name, order := "CASE", "CASE %s"
	for i := range len(bounds) + 1 {
		condition := number + " >= " + w.d.float(bounds[max(i-1, 0)])
		if i < len(bounds) {
			condition = number + " < " + w.d.float(bounds[i])
		}
		name += " WHEN " + condition + " THEN " + w.d.quoted(bucketName(bounds, i))
		order += fmt.Sprintf(" WHEN %s THEN %d", w.d.quoted(bucketName(bounds, i)), i)
	}
	return value{text: name + " END", order: order + " END"}
}

// bucketName returns the name of a bucket as in results.
func bucketName(bounds []float64, i int) string {
	written := func(i int) string { return strconv.FormatFloat(bounds[i], 'f', -1, 64) }
	switch i {
	case 0:
		return "less than " + written(0)
	case len(bounds):
		return written(i-1) + " or more"
	}
	return written(i-1) + " to " + written(i)
}

// shift is a stretch of time with one distance between the clock of the query and UTC, in microseconds.
type shift struct{ to, offset int64 }

// shifts returns those of the time in which events or their properties can be.
func (w *writer) shifts() (out []shift) {
	first, last := time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC).UnixMicro(), time.Date(2040, 1, 1, 0, 0, 0, 0, time.UTC).UnixMicro()
	for _, f := range w.src.Files {
		first, last = min(first, f.From), max(last, f.To)
	}
	at := time.UnixMicro(first).In(w.q.Location())
	for {
		_, offset := at.Zone()
		_, end := at.ZoneBounds()
		micros := int64(offset) * parser.Second
		if end.IsZero() || end.UnixMicro() > last {
			return append(out, shift{maxTime, micros})
		}
		if !end.After(at) { // the end of a year can be one of a zone, too
			end = at.AddDate(0, 0, 1)
		}
		if n := len(out); n > 0 && out[n-1].offset == micros {
			out[n-1].to = end.UnixMicro()
		} else {
			out = append(out, shift{end.UnixMicro(), micros})
		}
		at = end
	}
}

// local is a time as the clock of the query shows it: microseconds, as if the zone were UTC.
func (w *writer) local(t string) string {
	return moved(t, w.shifts(), func(s shift) (to, by int64) { return s.to, s.offset })
}

// absolute is the time at which the clock of the query shows a time. Of two, it is the first.
func (w *writer) absolute(local string) string {
	return moved(local, w.shifts(), func(s shift) (to, by int64) { return s.to + s.offset, -s.offset })
}

// moved adds to a time what belongs to its stretch.
func moved(t string, shifts []shift, of func(shift) (to, by int64)) string {
	if len(shifts) == 1 {
		_, by := of(shifts[0])
		if by == 0 {
			return t
		}
		return fmt.Sprintf("(%s + %d)", t, by)
	}
	text := "CASE"
	for _, s := range shifts[:len(shifts)-1] {
		to, by := of(s)
		text += fmt.Sprintf(" WHEN %s < %d THEN %d", t, to, by)
	}
	_, by := of(shifts[len(shifts)-1])
	return fmt.Sprintf("(%s + %s ELSE %d END)", t, text, by)
}

// key is a value that rows are grouped by.
type key struct {
	column string   // an expression
	order  []string // expressions that sort equally large groups; %s stands for the column
	kind   keyKind
	isText bool // it is only text
}

// keyKind says how a key is read.
type keyKind uint8

const (
	keyPlain keyKind = iota // text, a number or a boolean as such
	keyMixed                // of several types, as text: `"shoes`, `7` or `true`
	keyTime                 // microseconds
)

// keyOf returns the expression by which events are grouped.
func (w *writer) keyOf(f *parser.Field) key { return w.keyOfValue(w.value(f)) }

func (w *writer) keyOfValue(v value) key {
	missing := "CASE WHEN %s IS NULL THEN 0 ELSE 1 END"
	var one []string
	for _, e := range []string{v.text, v.number, v.boolean, v.time} {
		if e != "" {
			one = append(one, e)
		}
	}
	switch {
	case v.time != "":
		return key{column: v.time, order: []string{missing, "%s"}, kind: keyTime}
	case len(one) == 1:
		order := "%s"
		if v.order != "" {
			order = v.order
		}
		return key{column: one[0], order: []string{missing, order}, isText: v.text != ""}
	}
	var texts []string
	if v.text != "" {
		texts = append(texts, "'\"' || "+v.text)
	}
	if v.number != "" {
		texts = append(texts, "CAST("+v.number+" AS "+w.text+")")
	}
	if v.boolean != "" {
		texts = append(texts, "CASE WHEN "+v.boolean+" THEN 'true' WHEN NOT "+v.boolean+" THEN 'false' END")
	}
	return key{
		column: "coalesce(" + strings.Join(texts, ", ") + ")", kind: keyMixed,
		order: []string{
			"CASE WHEN %s IS NULL THEN 0 WHEN %[1]s IN ('true', 'false') THEN 1 WHEN %[1]s LIKE '\"%%' THEN 3 ELSE 2 END",
			fmt.Sprintf(w.toNumber, "%s"), "%s",
		},
	}
}

// present is the condition that a key is neither missing nor an empty text.
func (k *key) present() string {
	out := k.column + " IS NOT NULL"
	switch {
	case k.kind == keyMixed:
		out += " AND " + k.column + " <> '\"'"
	case k.isText:
		out += " AND " + k.column + " <> ''"
	}
	return out
}
