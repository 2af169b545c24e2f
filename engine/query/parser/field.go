package parser

import (
	"slices"
	"strconv"

	"spoor/segment/batch"
)

// Func is a function of a field. grammar.md and docs/query-language.md say what each returns.
type Func uint8

// The functions.
const (
	FuncHour Func = iota
	FuncWeekday
	FuncDay
	FuncMonth
	FuncDaysSince
	FuncBucket
	FuncHost
	FuncPath
	FuncRoute
)

var funcNames = [...]string{
	FuncHour: "hour", FuncWeekday: "weekday", FuncDay: "day", FuncMonth: "month", FuncDaysSince: "days_since",
	FuncBucket: "bucket", FuncHost: "host", FuncPath: "path", FuncRoute: "route",
}

// String is the name in a query.
func (f Func) String() string { return funcNames[f] }

// takesTime reports whether the argument is a point in time.
func (f Func) takesTime() bool { return f <= FuncDaysSince }

// IsNumeric reports whether the result is a number.
func (f Func) IsNumeric() bool { return f == FuncHour || f == FuncDaysSince }

// isOrdered reports whether the results have an order of their own, in which a reader expects them.
func (f Func) isOrdered() bool { return f <= FuncBucket }

// HasOrderedGroups reports whether the groups of the breakdown are listed in the order of their keys, such as hours of
// the day, and not by size.
func (q *Query) HasOrderedGroups() bool {
	return len(q.By) > 0 && !slices.ContainsFunc(q.By, func(f ByField) bool {
		n := len(f.Calls)
		return n == 0 || !f.Calls[n-1].Func.isOrdered()
	})
}

// Weekdays are the values of `weekday`, in the order of a week.
var Weekdays = [...]string{"Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday", "Sunday"}

// Call is a function that is applied to a field.
type Call struct {
	Func Func
	// Bounds of `bucket`: the size of all buckets, or two or more limits between them, ascending.
	Bounds []float64
}

// IsTime reports whether the values of the field are points in time.
func (f *Field) IsTime() bool { return f.Scope.IsTime() && len(f.Calls) == 0 }

// IsAnyType reports whether values of the field can have different types.
func (f *Field) IsAnyType() bool { return f.Scope.HasKeys() || len(f.Calls) > 0 }

// IsComputed reports whether values of the field are not stored as such.
func (f *Field) IsComputed() bool {
	return len(f.Calls) > 0 || f.Each || f.Times != nil || f.Person != EventValue
}

// Array returns the path of the array that the field is a member of, or "".
func (f *Field) Array() string {
	switch {
	case f.Each:
		return f.Path
	case f.Times != nil:
		return f.Times.Array()
	}
	return ""
}

// atFunc reports whether a function of a field follows. Any other word is a name: `hour` alone is a property.
func (p *parser) atFunc() bool {
	return p.cur().kind == tokenWord && p.peek(1).isSymbol("(")
}

// function reads a function with its argument.
func (p *parser) function() Field {
	t := p.cur()
	if person := slices.Index(personValueNames[:], t.value); person > 0 {
		return p.personValue(PersonValue(person))
	}
	name := slices.Index(funcNames[:], t.value)
	if name < 0 {
		names := slices.Concat(funcNames[:], personValueNames[1:])
		hint := "use " + list(names)
		if best := Closest(t.value, names); best != "" {
			hint = "did you mean `" + best + "`?"
		}
		p.fail(t.at, CodeSyntax, hint, "unknown function `%s`", t.value)
	}
	call := Call{Func: Func(name)}
	p.next()
	p.needSymbol("(")
	p.enter(t.at)
	f := p.field()
	p.depth--
	p.checkArgument(&f, call.Func)
	if call.Func == FuncBucket {
		call.Bounds = p.bounds()
	}
	p.needSymbol(")")
	f.At = t.at
	f.Calls = append(f.Calls, call)
	return f
}

// group reads `user in cohort "x"` or `user in (users ...)` as the field of a breakdown.
func (p *parser) group() Field {
	at := p.cur().at
	group := p.inCohort().(*InCohort)
	return Field{At: at, Scope: ScopeUser, Path: ScopeUser.String(), Person: InGroup, Group: group}
}

// personValue reads the first or latest value of a person.
func (p *parser) personValue(which PersonValue) Field {
	t := p.next()
	at, word := t.at, t.value
	p.needSymbol("(")
	p.enter(at)
	f := p.field()
	p.depth--
	if f.IsComputed() || f.Scope != ScopeProperty && f.Scope != ScopeContext {
		p.fail(f.At, CodeType, "for example: "+word+"(context.campaign)", "`%s` needs a property or a field of the context, but found `%s`",
			word, f)
	}
	p.needSymbol(")")
	f.At = at
	f.Person = which
	return f
}

// checkArgument fails if a function cannot have a value for a field.
func (p *parser) checkArgument(f *Field, of Func) {
	inner := f.String()
	if n := len(f.Calls); n > 0 {
		if of != FuncBucket || !f.Calls[n-1].Func.IsNumeric() {
			p.fail(f.At, CodeType, "only bucket takes the result of a function, and only that of hour or days_since",
				"`%s` needs a field, but found `%s`", of, inner)
		}
		return
	}
	switch {
	case of == FuncDaysSince && (f.Each || !f.Scope.HasKeys()):
		p.fail(f.At, CodeType, "write days_since(user.createdAt), or another property or trait that holds a time",
			"`%s` counts from an earlier time to the event, and `%s` is none", of, inner)
	case f.Scope.HasKeys() || of.takesTime() && f.Scope.IsTime():
	case of.takesTime():
		p.fail(f.At, CodeType, "write "+of.String()+"(timestamp), or use a property that holds a time",
			"`%s` needs a time, but `%s` is text", of, inner)
	default:
		p.fail(f.At, CodeType, "use a property or trait", "`%s` needs %s, but found `%s`", of,
			[]string{"text such as a URL", "a number"}[boolIndex(of == FuncBucket)], inner)
	}
}

// bounds reads the numbers of `bucket` after the field.
func (p *parser) bounds() (bounds []float64) {
	for p.takeSymbol(",") {
		t := p.cur()
		if t.kind != tokenNumber {
			p.expect(wantOther, "a number")
			p.unexpected()
		}
		if len(bounds) == MaxBuckets {
			p.fail(t.at, CodeLimit, "", "expected at most %d limits in `bucket`, found more", MaxBuckets)
		}
		v := p.number(t).Num
		if n := len(bounds); n > 0 && v <= bounds[n-1] {
			p.fail(t.at, CodeValue, "write them in ascending order, such as bucket(price, 0, 10, 50)",
				"each limit of `bucket` must be greater than the one before")
		}
		p.next()
		bounds = append(bounds, v)
	}
	if len(bounds) == 0 {
		p.fail(p.cur().at, CodeSyntax, "write bucket(price, 10) for buckets of that size, or bucket(price, 0, 10, 50)",
			"expected `,` and a number in `bucket`, found %s", p.cur().describe())
	}
	if len(bounds) == 1 && bounds[0] <= 0 {
		p.fail(p.cur().at, CodeValue, "", "the size of the buckets must be greater than zero")
	}
	return bounds
}

// numericField reads a field that holds numbers, or a product of them.
func (p *parser) numericField(of string) Field {
	f := p.field()
	p.numeric(&f, of)
	if p.takeSymbol("*") {
		factor := p.numericField(of)
		if a, b := f.Array(), factor.Array(); a != "" && b != "" && a != b {
			p.fail(factor.At, CodeType, "", "`%s` and `%s` are members of different arrays", f, factor)
		}
		f.Times = &factor
	}
	return f
}

// wholeField reads a field that has one value in each event, because an event has one place in what.
func (p *parser) wholeField(what string) Field {
	f := p.field()
	if f.Array() != "" {
		p.fail(f.At, CodeType, "array members go with `trend`, `top` and conditions such as "+f.String()+` = "x"`,
			"`%s` has several values in an event, but %s needs one", f, what)
	}
	return f
}

// checkArrays fails if the breakdown and a measure have members of different arrays.
func (p *parser) checkArrays() {
	array, of := "", (*Field)(nil)
	check := func(f *Field) {
		switch a := f.Array(); {
		case a == "" || a == array:
		case array == "":
			array, of = a, f
		default:
			p.fail(f.At, CodeType, "use members of one array", "`%s` and `%s` are members of different arrays", of, f)
		}
	}
	for i := range p.q.By {
		check(&p.q.By[i].Field)
	}
	inBreakdown, first := array, of
	for i := range p.q.Trend.Series {
		for k := range p.q.Trend.Series[i].Measures {
			if input := p.q.Trend.Series[i].Measures[k].Input(); input != nil {
				array, of = inBreakdown, first
				check(input)
			}
		}
	}
}

// checkWeekday fails for a text that is no day of the week.
func (p *parser) checkWeekday(f *Field, v *Literal) {
	n := len(f.Calls)
	if n == 0 || f.Calls[n-1].Func != FuncWeekday || v.Kind != LitString || slices.Contains(Weekdays[:], v.Text) {
		return
	}
	hint := "the days are Monday to Sunday"
	if best := Closest(v.Text, Weekdays[:]); best != "" {
		hint = "write " + quote(best)
	}
	p.fail(v.At, CodeValue, hint, "%s is no day of the week", quote(v.Text))
}

// member reads what follows `[]`.
func (p *parser) member(f *Field) {
	f.Each = true
	path := f.Path
	for p.takeSymbol(".") {
		key := p.cur()
		p.needName("the name of a member", f.At.Offset, path+"[].")
		f.Member = append(f.Member, key.value)
		path = batch.JoinPath(path, key.value)
	}
	if t := p.cur(); t.isSymbol("[") {
		p.fail(t.at, CodeSyntax, "", "only one `[]` can be in a field")
	}
}

func (p *printer) fieldCalls(f *Field) {
	if f.Group != nil {
		p.expr(f.Group, bindOr)
		return
	}
	for i := len(f.Calls) - 1; i >= 0; i-- {
		p.raw(f.Calls[i].Func.String() + "(")
	}
	if f.Person != EventValue {
		p.raw(personValueNames[f.Person] + "(")
	}
	p.keys(f.Scope.String(), f.Keys)
	if f.Each {
		p.keys("[]", f.Member)
	}
	if f.Person != EventValue {
		p.raw(")")
	}
	for _, c := range f.Calls {
		for _, bound := range c.Bounds {
			v, _ := numberLiteral(strconv.FormatFloat(bound, 'g', -1, 64))
			p.raw(", " + v.Text)
		}
		p.raw(")")
	}
	if f.Times != nil {
		p.raw(" * ")
		p.field(f.Times)
	}
}
