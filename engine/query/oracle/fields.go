package oracle

import (
	"cmp"
	"math"
	"math/big"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"spoor/engine/query/parser"
	values "spoor/engine/value"
)

// read is the value of a field of a person's event, with its functions.
func (r *run) read(p *person, e *Event, f *parser.Field) value {
	if f.Group != nil {
		return value{kind: boolean, bool: r.cohort(f.Group)[p.who(e).personID] != f.Group.Negated}
	}
	v := read(p, e, f)
	if f.Person != parser.EventValue {
		v = everHad(p.who(e), f)
	}
	return r.call(f.Calls, v, e)
}

// everHad is the first or last value that any event of a person has. Of several at one time, the event's name decides.
func everHad(p *person, f *parser.Field) value {
	events := slices.Clone(p.history)
	if p.history == nil {
		events = slices.Clone(p.events)
	}
	slices.SortStableFunc(events, func(a, b *Event) int {
		return cmp.Or(cmp.Compare(a.Time, b.Time), cmp.Compare(a.Name, b.Name))
	})
	if f.Person == parser.LatestValue {
		slices.Reverse(events)
	}
	for _, e := range events {
		if v := read(p, e, f); v.present() {
			return v
		}
	}
	return value{}
}

// number is the number that a measure takes of an event; ok is false if there is none. Of a member of an array, it is
// that of one member.
func (r *run) number(p *person, e *Event, member any, f *parser.Field) (n float64, ok bool) {
	v := scalar(r.readMember(p, e, member, f))
	if v.kind != number {
		return 0, false
	}
	if f.Times == nil {
		return v.float, true
	}
	factor, ok := r.number(p, e, member, f.Times)
	return v.float * factor, ok
}

// numbers are those of a field of one event: of each member of an array that counts for the selection.
func (r *run) numbers(p *person, e *Event, f *parser.Field, of *parser.EventSel) (out []float64) {
	members := []any{absent}
	if array := arrayIn(f); array != nil {
		members = r.keptMembers(p, e, array, of)
	}
	for _, member := range members {
		if n, ok := r.number(p, e, member, f); ok {
			out = append(out, n)
		}
	}
	return out
}

// absent is the member of an array without members.
var absent = any(noMember{})

type noMember struct{}

// readMember is read, and for a field of the members of an array the value in one of them.
func (r *run) readMember(p *person, e *Event, member any, f *parser.Field) value {
	if !f.Each {
		return r.read(p, e, f)
	}
	v := value{}
	switch object, isObject := member.(map[string]any); {
	case isAbsent(member):
	case len(f.Member) == 0:
		v = valueOf(member)
	case isObject:
		v = lookup(object, f.Member)
	}
	return r.call(f.Calls, v, e)
}

// arrayIn is the array that a field or one of its factors is a member of; nil for none.
func arrayIn(fields ...*parser.Field) *parser.Field {
	for _, f := range fields {
		for ; f != nil; f = f.Times {
			if f.Each {
				array := parser.NewField(f.Scope, f.Keys...)
				return &array
			}
		}
	}
	return nil
}

// keptMembers are those of an array that count for a selection: they meet the conditions that it has for members. An event
// without any has an absent one.
func (r *run) keptMembers(p *person, e *Event, array *parser.Field, of *parser.EventSel) (out []any) {
	conditions := []parser.Expr{r.q.Where, of.Where, of.FirstWhere}
	if len(of.Alternatives) == 1 {
		conditions = append(conditions, of.Alternatives[0].Where)
	}
	for _, m := range elementsOf(read(p, e, array)) {
		counts := true
		for _, c := range conditions {
			for _, term := range terms(c) {
				if about(term) == array.Path {
					counts = counts && r.holdsFor(term, m)
				}
			}
		}
		if counts {
			out = append(out, m)
		}
	}
	if out == nil {
		out = []any{absent}
	}
	return out
}

// elementsOf are the members of an array, of any type.
func elementsOf(v value) []any {
	if v.kind != other {
		return nil
	}
	raw, err := decode([]byte(v.text))
	if err != nil {
		panic("oracle: bad JSON: " + v.text)
	}
	list, _ := raw.([]any)
	return list
}

// terms are the conditions that `and` joins; none for nil.
func terms(x parser.Expr) (out []parser.Expr) {
	if x == nil {
		return nil
	}
	and, ok := x.(*parser.And)
	if !ok {
		return []parser.Expr{x}
	}
	for _, t := range and.Terms {
		out = append(out, terms(t)...)
	}
	return out
}

// tested is the field of a single test; nil for any other condition.
func tested(x parser.Expr) *parser.Field {
	switch x := x.(type) {
	case *parser.Compare:
		return &x.Field
	case *parser.In:
		return &x.Field
	case *parser.Match:
		return &x.Field
	case *parser.Exists:
		return &x.Field
	}
	return nil
}

// about is the path of the array whose members a condition is about: tests of them, joined by and or or. It is "" for
// any other condition.
func about(x parser.Expr) string {
	var parts []parser.Expr
	switch x := x.(type) {
	case *parser.And:
		parts = x.Terms
	case *parser.Or:
		parts = x.Terms
	default:
		if f := tested(x); f != nil && f.Each {
			return f.Path
		}
		return ""
	}
	path := about(parts[0])
	if slices.ContainsFunc(parts, func(part parser.Expr) bool { return about(part) != path }) {
		return ""
	}
	return path
}

// holdsFor evaluates a condition on the members of an array for one of them.
func (r *run) holdsFor(x parser.Expr, member any) bool {
	switch x := x.(type) {
	case *parser.And:
		return !slices.ContainsFunc(x.Terms, func(t parser.Expr) bool { return !r.holdsFor(t, member) })
	case *parser.Or:
		return slices.ContainsFunc(x.Terms, func(t parser.Expr) bool { return r.holdsFor(t, member) })
	}
	if exists, ok := x.(*parser.Exists); isAbsent(member) {
		return ok && exists.Missing
	}
	return r.passes(x, r.readMember(nil, nil, member, tested(x)))
}

// all evaluates conditions that must all hold. Those on members of one array must hold for the same member.
func (r *run) all(conditions []parser.Expr, p *person, e *Event) bool {
	byArray := map[string][]parser.Expr{}
	for _, x := range conditions {
		if path := about(x); path != "" {
			byArray[path] = append(byArray[path], x)
		} else if !r.holds(x, p, e) {
			return false
		}
	}
	for _, tests := range byArray {
		of := tests[0]
		for tested(of) == nil {
			switch x := of.(type) {
			case *parser.And:
				of = x.Terms[0]
			case *parser.Or:
				of = x.Terms[0]
			}
		}
		members := elementsOf(read(p, e, arrayIn(tested(of))))
		if len(members) == 0 {
			members = []any{absent}
		}
		if !slices.ContainsFunc(members, func(member any) bool {
			return !slices.ContainsFunc(tests, func(t parser.Expr) bool { return !r.holdsFor(t, member) })
		}) {
			return false
		}
	}
	return true
}

// portion is the part of an event that falls to one key: of an array, its members with that key.
type portion struct {
	key     key
	members []any
}

// portions divides an event among the keys of the breakdown. input is the field that a measure reads; nil for none.
func (r *run) portions(p *person, e *Event, by []*parser.Field, input *parser.Field, of *parser.EventSel) (out []*portion) {
	members := []any{absent}
	if array := arrayIn(append(slices.Clone(by), input)...); array != nil {
		members = r.keptMembers(p, e, array, of)
	}
	byID := map[string]*portion{}
	for _, member := range members {
		k := r.keyOfMember(p, e, member, by)
		id := k.identity()
		if byID[id] == nil {
			byID[id] = &portion{key: k}
			out = append(out, byID[id])
		}
		byID[id].members = append(byID[id].members, member)
	}
	return out
}

func (r *run) keyOfMember(p *person, e *Event, member any, by []*parser.Field) key {
	k := make(key, len(by))
	for i, f := range by {
		k[i] = r.readMember(p, e, member, f)
	}
	return k
}

// breakdown has the fields of `by`.
func (r *run) breakdown() (by []*parser.Field) {
	for i := range r.q.By {
		by = append(by, &r.q.By[i].Field)
	}
	return by
}

// call applies functions to a value of an event.
func (r *run) call(calls []parser.Call, v value, e *Event) value {
	for _, c := range calls {
		switch c.Func {
		case parser.FuncBucket:
			v = bucket(scalar(v), c.Bounds)
		case parser.FuncHost, parser.FuncPath, parser.FuncRoute:
			v = partOfURL(c.Func, v)
		default:
			v = r.partOfTime(c.Func, v, e)
		}
	}
	return v
}

func (r *run) partOfTime(f parser.Func, v value, e *Event) value {
	at, ok := r.instant(v)
	if !ok {
		return value{}
	}
	t := time.UnixMicro(at).In(r.loc)
	switch f {
	case parser.FuncHour:
		return numberOf(strconv.Itoa(t.Hour()))
	case parser.FuncWeekday:
		day := t.Weekday()
		return value{kind: label, text: day.String(), float: float64((day + 6) % 7)}
	case parser.FuncDay:
		return value{kind: text, text: t.Format("2006-01-02")}
	case parser.FuncMonth:
		return value{kind: text, text: t.Format("2006-01")}
	}
	days := new(big.Int).Div(big.NewInt(e.Time-at), big.NewInt(parser.Day)) // rounds down for a positive divisor
	return numberOf(days.String())
}

// instant is the time that a value stands for: seconds from 1973 on, milliseconds, or a string.
func (r *run) instant(v value) (micros int64, ok bool) {
	if v.kind == moment {
		return v.time, true
	}
	if v.kind == text {
		if t, ok := values.ParseTime(v.text); ok {
			return t.Resolve(r.loc), true
		}
	}
	v = scalar(v)
	if v.kind != number || !v.num.IsInt() && v.float < 1e8 {
		return 0, false
	}
	switch {
	case v.float >= 1e8 && v.float < 1e11:
		return int64(v.float * 1e6), true
	case v.float >= 1e11 && v.float < 1e14:
		return int64(v.float * 1e3), true
	}
	return 0, false
}

func bucket(v value, bounds []float64) value {
	if v.kind != number {
		return value{}
	}
	write := func(n *big.Rat) string {
		f, _ := n.Float64()
		return strconv.FormatFloat(f, 'f', -1, 64)
	}
	if len(bounds) == 1 {
		size := shortest(bounds[0])
		n := new(big.Rat).Quo(shortest(v.float), size)
		whole := new(big.Int).Div(n.Num(), n.Denom()) // rounds down
		low := new(big.Rat).Mul(new(big.Rat).SetInt(whole), size)
		order, _ := low.Float64()
		return value{kind: label, float: order, text: write(low) + " to " + write(new(big.Rat).Add(low, size))}
	}
	low := math.Inf(-1)
	for _, high := range append(slices.Clone(bounds), math.Inf(1)) {
		if v.float < high {
			name := write(shortest(max(low, -math.MaxFloat64))) + " to " + write(shortest(min(high, math.MaxFloat64)))
			if math.IsInf(low, -1) {
				name = "less than " + write(shortest(high))
			} else if math.IsInf(high, 1) {
				name = write(shortest(low)) + " or more"
			}
			return value{kind: label, float: low, text: name}
		}
		low = high
	}
	return value{}
}

var (
	absoluteURL = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9+.-]*://(?:[^/?#@]*@)?([^/?#:]*)(?::[0-9]*)?([^?#]*)`)
	pathOnly    = regexp.MustCompile(`^()(/[^?#]*)`)
	wholeNumber = regexp.MustCompile(`^-*[0-9][0-9-]*$`)
	hexadecimal = regexp.MustCompile(`^[0-9a-fA-F-]*[0-9][0-9a-fA-F-]*$`)
)

func partOfURL(f parser.Func, v value) value {
	parts := absoluteURL.FindStringSubmatch(v.text)
	if parts == nil {
		parts = pathOnly.FindStringSubmatch(v.text)
	}
	if v.kind != text || parts == nil {
		return value{}
	}
	if f == parser.FuncHost {
		if parts[1] == "" {
			return value{}
		}
		return value{kind: text, text: strings.ToLower(parts[1])}
	}
	path, err := url.PathUnescape(parts[2])
	if err != nil {
		return value{}
	}
	steps := strings.Split(strings.Trim(path, "/"), "/")
	for i, s := range steps {
		isHex := hexadecimal.MatchString(s) && len(strings.ReplaceAll(s, "-", "")) >= 8
		if f == parser.FuncRoute && (wholeNumber.MatchString(s) || isHex) {
			steps[i] = "*"
		}
	}
	return value{kind: text, text: "/" + strings.Join(steps, "/")}
}

func isAbsent(member any) bool {
	_, ok := member.(noMember)
	return ok
}
