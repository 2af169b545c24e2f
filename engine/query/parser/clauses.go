package parser

import (
	"math"
	"strconv"
	"strings"

	"spoor/engine/value"
)

// kindSet is a set of kinds, a bit each.
type kindSet uint16

func kinds(of ...Kind) (s kindSet) {
	for _, k := range of {
		s |= 1 << k
	}
	return s
}

func (s kindSet) has(k Kind) bool { return s>>k&1 != 0 }

// String lists the kinds: funnel, trend and retention.
func (s kindSet) String() string {
	var names []string
	for k := KindFunnel; k <= lastKind; k++ {
		if s.has(k) {
			names = append(names, k.String())
		}
	}
	if n := len(names); n > 1 {
		return strings.Join(names[:n-1], ", ") + " and " + names[n-1]
	}
	return names[0]
}

var (
	everyKind = kindSet(1<<(lastKind+1) - 1<<KindFunnel)
	grouped   = kinds(KindFunnel, KindTrend, KindRetention, KindSessions, KindAttribution, KindLifecycle, KindStickiness) // `limit` is that of groups
	listed    = kinds(KindEvents, KindUsers)
	choosing  = everyKind | kinds(kindFeature) // clauses that choose events
)

// clause is one clause of the language.
type clause struct {
	word   string // its first word
	key    string // clauses with one key exclude each other
	kinds  kindSet
	repeat bool // it may stand more than once
}

// clauseTable is in the order in which canonical text has the clauses.
var clauseTable = [...]clause{
	{word: "within", key: "within", kinds: kinds(KindFunnel, KindExperiment)},
	{word: "each", key: "each", kinds: kinds(KindFunnel)},
	{word: "order", key: "order", kinds: kinds(KindFunnel)},
	{word: "totals", key: "totals", kinds: kinds(KindFunnel)},
	{word: "per", key: "per", kinds: kinds(KindFunnel)},
	{word: "excluding", key: "excluding", kinds: kinds(KindFunnel), repeat: true},
	{word: "never", key: "never", kinds: kinds(KindFunnel), repeat: true},
	{word: "holding", key: "holding", kinds: kinds(KindFunnel)},
	{word: "for", key: "for", kinds: kinds(KindRetention)},
	{word: "first", key: "first", kinds: kinds(KindRetention)},
	{word: "recurring", key: "first", kinds: kinds(KindRetention)},
	{word: "rolling", key: "rolling", kinds: kinds(KindRetention)},
	{word: "to", key: "end", kinds: kinds(KindPaths)},
	{word: "depth", key: "depth", kinds: kinds(KindPaths)},
	{word: "collapse", key: "collapse", kinds: kinds(KindPaths)},
	{word: "with", key: "with", kinds: kinds(KindSessions), repeat: true},
	{word: "without", key: "without", kinds: kinds(KindSessions), repeat: true},
	{word: "gap", key: "gap", kinds: kinds(KindSessions, KindPaths)},
	{word: "max", key: "max", kinds: kinds(KindSessions)},
	{word: "touch", key: "touch", kinds: kinds(KindAttribution)},
	{word: "model", key: "model", kinds: kinds(KindAttribution)},
	{word: "lookback", key: "lookback", kinds: kinds(KindAttribution)},
	{word: "half_life", key: "half_life", kinds: kinds(KindAttribution)},
	{word: "goal", key: "goal", kinds: kinds(KindSessions, KindExperiment)},
	{word: "guardrail", key: "guardrail", kinds: kinds(KindExperiment)},
	{word: "value", key: "value", kinds: kinds(KindSessions, KindAttribution, KindRetention)},
	{word: "cost", key: "cost", kinds: kinds(KindAttribution)},
	{word: "exposure", key: "exposure", kinds: kinds(KindExperiment)},
	{word: "control", key: "control", kinds: kinds(KindExperiment)},
	{word: "split", key: "split", kinds: kinds(KindExperiment)},
	{word: "cuped", key: "cuped", kinds: kinds(KindExperiment)},
	{word: "sequential", key: "sequential", kinds: kinds(KindExperiment)},
	{word: "relative", key: "relative", kinds: kinds(KindRetention)},
	{word: "at", key: "times", kinds: kinds(KindUsers, KindRetention)},
	{word: "exactly", key: "times", kinds: kinds(KindUsers)},
	{word: "where", key: "where", kinds: choosing},
	{word: "user", key: "user", kinds: everyKind},
	{word: "counting", key: "counting", kinds: kinds(KindFunnel, KindTrend, KindRetention, KindExperiment, KindTop, KindUsers,
		KindLifecycle, KindStickiness, KindHistogram)},
	{word: "by", key: "by", kinds: grouped | kinds(KindPaths)},
	{word: "every", key: "every", kinds: kinds(KindFunnel, KindTrend, KindRetention, KindSessions, KindLifecycle,
		KindStickiness)},
	{word: "from", key: "range", kinds: choosing},
	{word: "last", key: "range", kinds: choosing},
	{word: "this", key: "range", kinds: choosing},
	{word: "today", key: "range", kinds: choosing},
	{word: "yesterday", key: "range", kinds: choosing},
	{word: "compare", key: "compare", kinds: kinds(KindTrend, KindFunnel, KindRetention, KindSessions)},
	{word: "weeks", key: "weeks", kinds: choosing},
	{word: "tz", key: "tz", kinds: choosing},
	{word: "limit", key: "limit", kinds: grouped | listed | kinds(KindTop, KindPaths)},
	{word: "newest", key: "newest", kinds: listed},
	{word: "after", key: "after", kinds: listed},
}

// nests reports whether a query in parentheses can have the clause.
func (c *clause) nests() bool {
	return c.key != "tz" && c.key != "weeks" && c.key != "limit" && c.key != "newest" && c.key != "after"
}

func findClause(word string) *clause {
	for i := range clauseTable {
		if clauseTable[i].word == word {
			return &clauseTable[i]
		}
	}
	return nil
}

// clauses reads all clauses up to the end of the text.
func (p *parser) clauses() {
	for p.cur().kind != tokenEnd && !(p.q.isNested && p.cur().isSymbol(")")) {
		t := p.cur()
		c := findClause(t.value)
		if p.q.isNested && c != nil && !c.nests() {
			p.fail(t.at, CodeClause, "write it after the parentheses", "`%s` has no use in a query in parentheses", c.word)
		}
		if t.kind != tokenWord || c == nil || !c.kinds.has(p.q.Kind) {
			p.expectClauses()
			hint := ""
			if p.q.Kind == KindExperiment && t.isWord("value") {
				hint = "write it directly after the event: goal purchase value price"
			}
			p.unexpectedHint(hint)
		}
		key := c.key
		if c.word == "from" && p.atAnchor() {
			key = "anchor"
		}
		if first, ok := p.q.clauses[key]; ok && !c.repeat {
			p.repeated(t, first)
		} else if !ok {
			p.q.clauses[key] = t.at
		}
		p.next()
		if key == "anchor" || key == "end" {
			p.anchor(c.word)
		} else {
			p.clause(c.word, t.at)
		}
	}
}

// expectClauses notes the clauses that can still follow.
func (p *parser) expectClauses() {
	for i := range clauseTable {
		c := &clauseTable[i]
		if _, used := p.q.clauses[c.key]; c.kinds.has(p.q.Kind) && (c.repeat || !used) && (!p.q.isNested || c.nests()) {
			p.expect(wantClause, c.word)
		}
	}
	if p.q.Kind == KindPaths && p.q.clauses["anchor"] == (Pos{}) {
		p.expect(wantClause, "from")
	}
}

func (p *parser) repeated(t *token, first Pos) {
	hint := ""
	switch t.value {
	case "where":
		hint = "join the conditions with `and`"
	case "goal", "guardrail":
		if p.q.Kind == KindExperiment {
			hint = "separate the " + t.value + "s by commas"
		}
	case "by", "holding":
		hint = "separate the fields by commas"
	case "from", "last", "this", "today", "yesterday":
		hint = "a query has one time range"
	case "to":
		hint = "for one of several events, write: to (a or b)"
	}
	p.fail(t.at, CodeRepeated, hint, "duplicate clause `%s`; the first one is at line %d, column %d", t.value,
		first.Line, first.Column)
}

// clause reads what follows the clause's word.
func (p *parser) clause(word string, at Pos) {
	q := p.q
	switch word {
	case "where":
		q.Where = p.predicate()
	case "user":
		q.User = p.text("the userId of a person in double quotes", "user")
	case "compare":
		q.Comparison = p.comparison(at)
	case "counting":
		f := p.field()
		if f.Scope != ScopeUser || f.IsComputed() {
			p.fail(f.At, CodeType, "for example: counting user.groupId", "`counting` needs a trait of users, not `%s`", f)
		}
		q.Counting = &f
	case "by":
		p.by()
	case "every":
		q.Every = p.interval()
	case "from":
		q.Range = Range{At: at, From: p.time()}
		p.need("to")
		q.Range.To = p.time()
	case "last":
		if unit := p.calendarUnit("day", "yesterday"); unit != UnitNone {
			q.Range = Range{At: at, Calendar: unit, Previous: true}
		} else {
			q.Range = p.lastUnits()
			q.Range.At = at
		}
	case "this":
		unit := p.calendarUnit("day", "today")
		if unit == UnitNone {
			p.unexpected()
		}
		q.Range = Range{At: at, Calendar: unit}
	case "today", "yesterday":
		q.Range = Range{At: at, Calendar: UnitDay, Previous: word == "yesterday"}
	case "weeks":
		p.need("from")
		q.FromSunday = p.oneOf([]string{"monday", "sunday"}) == 1
	case "tz":
		q.TZ = p.zone()
	case "limit":
		q.Limit = int(p.integer("limit", 1, MaxLimit))
	case "newest":
		q.Newest = true
	case "after":
		q.After = p.text("a cursor in double quotes", "after")
		if len(q.After) > MaxCursorBytes {
			p.fail(at, CodeLimit, "", "expected a cursor of at most %d bytes, found %d", MaxCursorBytes, len(q.After))
		}
	default:
		p.headClause(word, at)
	}
}

// by reads the fields of the breakdown.
func (p *parser) by() {
	for {
		if len(p.q.By) == MaxByFields {
			p.fail(p.cur().at, CodeLimit, "", "expected at most %d fields after `by`, found more", MaxByFields)
		}
		f := ByField{}
		if next := p.peek(1); p.at("user") && (next.isWord("in") || next.isWord("not")) {
			f.Field = p.group()
		} else if p.q.Kind == KindTrend {
			f.Field = p.field()
		} else {
			f.Field = p.wholeField("`by` in this kind of query")
		}
		switch p.q.Kind {
		case KindSessions, KindPaths:
			if p.take("at") {
				p.need("last")
				f.Step = AtLast
			}
		case KindFunnel:
			f.Step = 1
			if p.take("at") {
				if p.take("last") {
					f.Step = AtLast
				} else {
					p.need("step")
					f.Step = p.stepNumber("step")
				}
			}
		}
		p.q.By = append(p.q.By, f)
		if !p.takeSymbol(",") {
			return
		}
	}
}

// calendarUnit reads week, month, quarter or year; UnitNone if none of them follows.
func (p *parser) calendarUnit(mistake, instead string) Unit {
	for u := UnitWeek; u <= UnitYear; u++ {
		if p.take(unitNames[u]) {
			return u
		}
	}
	if t := p.cur(); t.isWord(mistake) {
		p.unexpectedHint("write `" + instead + "`")
	}
	return UnitNone
}

// comparison reads what follows `compare`. `last month` belongs to it, but `last 30d` is the range of the query.
func (p *parser) comparison(at Pos) *Comparison {
	c := &Comparison{At: at}
	switch {
	case p.at("last") && p.peek(1).kind == tokenWord:
		p.next()
		if c.Earlier = p.calendarUnit("day", "yesterday"); c.Earlier == UnitNone {
			p.unexpected()
		}
	case p.take("yesterday"):
		c.Earlier = UnitDay
	case p.take("from"):
		c.From = p.time()
		p.need("to")
		c.To = p.time()
	case p.cur().isWord("previous"):
		p.expectClauses()
		p.unexpectedHint("`compare` alone compares with the previous period")
	}
	if c.MatchWeekday = p.option("match"); c.MatchWeekday {
		p.need("weekday")
	}
	return c
}

// interval reads what follows `every`.
func (p *parser) interval() Interval {
	at := p.cur().at
	for u := UnitMinute; u <= UnitYear; u++ {
		if p.take(unitNames[u]) {
			return Interval{At: at, Unit: u}
		}
	}
	hint := ""
	if t := p.cur(); t.kind == tokenNumber {
		hint = "write the unit directly after the number, such as 15m"
	}
	if p.cur().kind != tokenDuration {
		p.expect(wantOther, "a duration such as 15m")
		p.unexpectedHint(hint)
	}
	return Interval{At: at, Unit: UnitDuration, Length: p.duration("every", MaxDuration)}
}

// lastUnits reads how far `last` goes back: 7d, or a number and a unit of the calendar, such as 3 months.
func (p *parser) lastUnits() Range {
	number := p.cur()
	if number.kind != tokenNumber || p.peek(1).kind == tokenEnd {
		return Range{Last: p.duration("last", MaxLast)}
	}
	n := p.integer("last", 1, MaxLast/Day)
	for unit := UnitMinute; unit <= UnitYear; unit++ {
		if !p.option(unitNames[unit]+"s") && !p.option(unitNames[unit]) {
			continue
		}
		interval := Interval{Unit: unit}
		r := Range{Last: n * interval.Duration(), Months: int(n) * interval.months()}
		if r.Last > MaxLast || r.Months > MaxLastMonths {
			p.fail(number.at, CodeLimit, "", "expected at most 100 years for `last`, found %d %ss", n, unitNames[unit])
		}
		return r
	}
	p.expect(wantOther, "a unit such as days or months")
	p.unexpected()
	return Range{}
}

// shortDuration returns a number and a unit in words, such as 30 days, as a duration; "" if the word is no unit.
func shortDuration(number, unit *token) string {
	n, err := strconv.Atoi(number.value)
	if err != nil || n <= 0 || n > 1000 || unit.kind != tokenWord {
		return ""
	}
	switch strings.TrimSuffix(unit.value, "s") {
	case "minute":
		return strconv.Itoa(n) + "m"
	case "hour":
		return strconv.Itoa(n) + "h"
	case "day":
		return strconv.Itoa(n) + "d"
	case "week":
		return strconv.Itoa(n) + "w"
	case "month":
		return strconv.Itoa(30*n) + "d"
	case "year":
		return strconv.Itoa(365*n) + "d"
	}
	return ""
}

// duration reads the duration of a clause: above zero, at most longest.
func (p *parser) duration(clause string, longest int64) int64 {
	t := p.cur()
	if t.kind != tokenDuration {
		p.expect(wantOther, "a duration such as 7d")
		hint := ""
		if t.kind == tokenNumber {
			hint = "write the unit directly after the number: ms, s, m, h, d or w"
			if short := shortDuration(t, &p.tokens[min(p.i+1, len(p.tokens)-1)]); short != "" {
				hint = "write: " + clause + " " + short
			}
		}
		p.unexpectedHint(hint)
	}
	p.next()
	number := strings.TrimPrefix(t.value, "-")
	n := digits(number)
	unit := int64(0)
	for _, u := range durationUnits {
		if number[n:] == u.name {
			unit = u.micros
		}
	}
	if unit == 0 {
		p.fail(t.at, CodeValue, durationHint(clause, number, n),
			"expected a duration in ms, s, m, h, d or w for `%s`, found `%s`", clause, t.value)
	}
	count, err := strconv.ParseInt(number[:n], 10, 64)
	if err != nil || count > longest/unit {
		p.fail(t.at, CodeLimit, "", "expected at most %s for `%s`, found `%s`", FormatDuration(longest), clause,
			t.value)
	}
	if count == 0 || t.value[0] == '-' {
		p.fail(t.at, CodeValue, "", "expected a duration above zero for `%s`, found `%s`", clause, t.value)
	}
	return count * unit
}

// durationHint says how a duration with a foreign unit is written.
func durationHint(clause, number string, n int) string {
	calendar := "" // the alternative with the calendar's unit
	if clause == "every" {
		calendar = ", or `" + clause + " %s`"
	}
	unit := strings.ToLower(number[n:])
	isCalendar := strings.HasPrefix(unit, "mo") || strings.HasPrefix(unit, "y")
	if clause == "last" && isCalendar {
		plural := "s"
		if number[:n] == "1" {
			plural = ""
		}
		return "write: last " + number[:n] + " " + map[byte]string{'m': "month", 'y': "year"}[unit[0]] + plural
	}
	switch {
	case strings.HasPrefix(unit, "mo"):
		return "a month has no fixed length; write days, such as 30d" + strings.Replace(calendar, "%s", "month", 1)
	case strings.HasPrefix(unit, "y"):
		return "a year has no fixed length; write days, such as 365d" + strings.Replace(calendar, "%s", "year", 1)
	case unit[0] == '.':
		return "write a whole number of a smaller unit, such as 90m for 1.5h"
	case digits(unit[1:]) > 0 || strings.ContainsAny(unit, "0123456789"):
		return "write one number and one unit, such as 90m for 1h30m"
	case strings.HasPrefix(unit, "ms"), strings.HasPrefix(unit, "mil"):
		return "did you mean " + number[:n] + "ms?"
	case strings.IndexByte("mshdw", unit[0]) >= 0:
		return "did you mean " + number[:n] + unit[:1] + "?"
	}
	return ""
}

// integer reads the whole number of a clause, within [least, most].
func (p *parser) integer(clause string, least, most int64) int64 {
	t := p.cur()
	if t.kind != tokenNumber {
		p.expect(wantOther, "a whole number")
		p.unexpected()
	}
	p.next()
	n, err := strconv.ParseInt(t.value, 10, 64)
	switch {
	case err != nil && strings.ContainsAny(t.value, ".eE"):
		p.fail(t.at, CodeValue, "", "expected a whole number for `%s`, found %s", clause, t.value)
	case err != nil && t.value[0] == '-':
		n = math.MinInt64
	case err != nil:
		n = math.MaxInt64
	}
	if n < least || n > most {
		p.fail(t.at, CodeLimit, "", "expected a number from %d to %d for `%s`, found %s", least, most, clause,
			t.describe())
	}
	return n
}

// text reads a string that must not be empty.
func (p *parser) text(what, clause string) string {
	t := p.cur()
	if t.kind != tokenString {
		p.expect(wantOther, what)
		p.unexpectedHint(stringHint(t))
	}
	p.next()
	if t.value == "" {
		p.fail(t.at, CodeValue, "", "expected %s after `%s`, found an empty string", what, clause)
	}
	return t.value
}

// stringHint is for a word where a string is due.
func stringHint(t *token) string {
	if t.kind == tokenWord || t.kind == tokenTime {
		return "put strings in double quotes: " + quote(t.value)
	}
	return ""
}

// zone reads the name of a time zone.
func (p *parser) zone() string {
	t := p.cur()
	if t.kind != tokenString {
		p.expect(wantZone, "the name of a time zone in double quotes")
		p.unexpectedHint(`such as "Europe/Berlin"`)
	}
	p.next()
	if _, err := value.LoadZone(t.value); err != nil {
		p.fail(t.at, CodeValue, nearestZone(t.value), "unknown time zone %s", quote(t.value))
	}
	return t.value
}

func (p *parser) usersClause(word string) {
	u := p.q.Users
	least := int64(0)
	switch {
	case word == "exactly":
		u.Bound = Exactly
	case p.take("least"):
		u.Bound, least = AtLeast, 1
	default:
		p.need("most")
		u.Bound = AtMost
	}
	u.Times = p.integer(u.Bound.String(), least, MaxTimes)
}

func (p *parser) retentionClause(word string) {
	r := p.q.Retention
	switch word {
	case "for":
		p.retentionColumns()
	case "relative":
		r.Relative, r.First = true, true
	case "value":
		f := p.numericField("value")
		r.Value = &f
		r.Cumulative = p.option("cumulative")
	case "rolling":
		r.Rolling = true
	case "at":
		p.need("least")
		r.Times = p.integer(AtLeast.String(), 1, MaxTimes)
	default:
		r.First = word == "first"
	}
}

// nearestZone is a hint for a name that is none.
func nearestZone(name string) string {
	if best := Closest(name, value.ZoneNames()); best != "" {
		return `did you mean "` + best + `"?`
	}
	return `write a name of the IANA database, such as "Europe/Berlin" or "UTC"`
}
