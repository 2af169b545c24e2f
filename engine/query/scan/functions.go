package scan

import (
	"math"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"spoor/engine/query/budget"
	"spoor/engine/query/parser"
	"spoor/engine/value"
	"spoor/segment"
	"spoor/segment/batch"
)

// function computes a value from that of a field.
type function struct {
	calls    []parser.Call
	location *time.Location
}

// newFunction returns the function of a field; nil if it has none.
func newFunction(f *parser.Field, location *time.Location) *function {
	if len(f.Calls) == 0 {
		return nil
	}
	return &function{calls: f.Calls, location: location}
}

// apply returns the result for a value; both have the types that Groups.Value returns.
func (f *function) apply(v any) any {
	if v == nil {
		return nil
	}
	for _, call := range f.calls {
		v = f.call(call, v)
	}
	return v
}

func (f *function) call(c parser.Call, v any) any {
	switch c.Func {
	case parser.FuncBucket:
		if str, ok := v.(string); ok {
			v = value.NumberIn([]byte(str))
		}
		return bucketOf(value.Float(v), c.Bounds)
	case parser.FuncHost, parser.FuncPath, parser.FuncRoute:
		str, ok := v.(string)
		if !ok {
			return nil
		}
		return ofURL(c.Func, str)
	}
	micros, ok := f.moment(v)
	if !ok {
		return nil
	}
	t := time.UnixMicro(micros).In(f.location)
	switch c.Func {
	case parser.FuncHour:
		return float64(t.Hour())
	case parser.FuncWeekday:
		day := (int(t.Weekday()) + 6) % 7 // from Monday
		return value.Label{Order: float64(day), Text: parser.Weekdays[day]}
	case parser.FuncDay:
		return t.Format(time.DateOnly)
	case parser.FuncMonth:
		return t.Format("2006-01")
	}
	return nil
}

// moment reads a time as people send it: as a string, or as seconds or milliseconds since 1970.
func (f *function) moment(v any) (micros int64, ok bool) {
	switch v := v.(type) {
	case value.Moment:
		return v.Micros, true
	case string:
		t, ok := value.ParseTime(v)
		if !ok {
			if n := value.NumberIn([]byte(v)); n == n {
				return f.moment(n)
			}
			return 0, false
		}
		return t.Resolve(f.location), true
	case float64:
		const (
			firstSecond = 1e8 // 1973; smaller numbers are no times
			firstMilli  = 1e11
		)
		switch {
		case v >= firstMilli && v < firstMilli*1e3:
			return int64(v * 1e3), true
		case v >= firstSecond && v < firstMilli:
			return int64(v * 1e6), true
		}
	}
	return 0, false
}

// bucketOf returns the bucket of a number: from its lower limit, which belongs to it, to the next one.
func bucketOf(v float64, bounds []float64) any {
	if v != v {
		return nil
	}
	if len(bounds) == 1 {
		size := bounds[0]
		n := math.Floor(v / size)
		if nearest := math.Round(v / size); math.Abs(v/size-nearest) < 1e-12*math.Abs(nearest) {
			n = nearest // 0.3 / 0.1 is a little less than 3
		}
		return value.Label{Order: n * size, Text: formatLimit(n*size) + " to " + formatLimit((n+1)*size)}
	}
	i, found := slices.BinarySearch(bounds, v)
	if found {
		i++
	}
	switch i {
	case 0:
		return value.Label{Order: math.Inf(-1), Text: "less than " + formatLimit(bounds[0])}
	case len(bounds):
		return value.Label{Order: bounds[i-1], Text: formatLimit(bounds[i-1]) + " or more"}
	}
	return value.Label{Order: bounds[i-1], Text: formatLimit(bounds[i-1]) + " to " + formatLimit(bounds[i])}
}

// formatLimit writes a limit without the error of a multiplication: 0.3 and not 0.30000000000000004.
func formatLimit(v float64) string {
	short, err := strconv.ParseFloat(strconv.FormatFloat(v, 'g', 15, 64), 64)
	if err != nil {
		short = v
	}
	return strconv.FormatFloat(short+0, 'f', -1, 64)
}

// ofURL returns a part of a URL or path; nil if it has none.
func ofURL(part parser.Func, str string) any {
	u, err := url.Parse(strings.TrimSpace(str))
	if err != nil {
		return nil
	}
	if part == parser.FuncHost {
		if u.Hostname() == "" {
			return nil
		}
		return strings.ToLower(u.Hostname())
	}
	if u.Opaque != "" || u.Host == "" && !strings.HasPrefix(u.Path, "/") {
		return nil // mailto:, or any other string
	}
	path := "/" + strings.Trim(u.Path, "/")
	if part == parser.FuncPath {
		return path
	}
	steps := strings.Split(path, "/")
	for i, step := range steps {
		if isID(step) {
			steps[i] = "*"
		}
	}
	return strings.Join(steps, "/")
}

// isID reports whether a step of a path names one thing of many: a number, a UUID, or a mix of letters and digits
// that nobody reads.
func isID(step string) bool {
	const shortest = 8 // of hexadecimal ids
	digits, hex, others := 0, 0, 0
	for _, c := range strings.ToLower(step) {
		switch {
		case c >= '0' && c <= '9':
			digits++
		case c >= 'a' && c <= 'f':
			hex++
		case c == '-':
		default:
			others++
		}
	}
	return digits > 0 && others == 0 && (hex == 0 || digits+hex >= shortest)
}

// computed has the groups of the values that a function was applied to.
type computed struct {
	values *Groups
	groups []uint32 // by group in values: that of the result
	starts []int64  // of days_since, by group in values: the time that it is, or noTime
	keys   []uint64
	times  []int64
	recent []recentNumber // by quarter of an hour, of the time of events
}

const noTime = math.MinInt64

// readComputed is Read for a field with a function. The function runs once for each value.
func (g *Groups) readComputed(w *Worker, s *segment.Section, field Field, dst []uint32, from, to int) error {
	c := g.computing()
	f := field.function
	field.function = nil
	if field.Kind == FieldTime || field.Kind == FieldReceived {
		return g.ofTimes(w, s, field, f, dst, from, to)
	}
	if err := c.values.Read(w, s, field, dst, from, to); err != nil {
		return err
	}
	if f.calls[0].Func == parser.FuncDaysSince {
		return g.daysSince(w, s, f, dst, from, to)
	}
	for i, value := range dst {
		dst[i] = g.result(f, value)
	}
	return nil
}

func (g *Groups) computing() *computed {
	if g.computed == nil {
		g.computed = &computed{values: NewGroups(g.memory), recent: budget.Make[recentNumber](g.memory, 1<<recentBits, budget.Groups)}
	}
	return g.computed
}

// result returns the group of what a function makes of a value, which is a group of computed.values.
func (g *Groups) result(f *function, value uint32) uint32 {
	c := g.computed
	for len(c.groups) <= int(value) {
		c.groups = append(c.groups, g.Of(f.apply(c.values.Value(uint32(len(c.groups))))))
	}
	return c.groups[value]
}

// ofTimes groups times by a part of the calendar.
func (g *Groups) ofTimes(w *Worker, s *segment.Section, field Field, f *function, dst []uint32, from, to int) error {
	c := g.computed
	c.times = grow(c.times, to-from)
	if field.Kind == FieldReceived {
		if err := s.Received(c.times, from, to, &w.x); err != nil {
			return err
		}
	} else {
		c.keys = grow(c.keys, to-from)
		if err := s.Keys(c.keys, from, to, &w.x); err != nil {
			return err
		}
		for i, k := range c.keys {
			c.times[i] = segment.KeyTime(k, s.Day())
		}
	}
	for i, t := range c.times {
		quarter := uint64(t-batch.MinTime) / quarterHour
		recent := &c.recent[quarter%(1<<recentBits)]
		if recent.group != 0 && recent.bits == quarter {
			dst[i] = recent.group
			continue
		}
		dst[i] = g.Of(f.apply(value.Moment{Micros: t}))
		if f.isSameIn(quarter) {
			*recent = recentNumber{bits: quarter, group: dst[i]}
		}
	}
	return nil
}

const quarterHour = uint64(15 * parser.Minute)

// isSameIn reports whether a quarter of an hour, counted from batch.MinTime, is one of the local clock, too. That is so
// everywhere today, except where clocks change.
func (f *function) isSameIn(quarter uint64) bool {
	begin := int64(quarter*quarterHour) + batch.MinTime
	_, offset := time.UnixMicro(begin).In(f.location).Zone()
	_, later := time.UnixMicro(begin + int64(quarterHour) - 1).In(f.location).Zone()
	return offset == later && int64(offset)*parser.Second%int64(quarterHour) == 0
}

// daysSince groups rows by the whole days from a time to the event. dst has the groups of the times.
func (g *Groups) daysSince(w *Worker, s *segment.Section, f *function, dst []uint32, from, to int) error {
	c := g.computed
	for len(c.starts) < c.values.Len() {
		micros, ok := f.moment(c.values.Value(uint32(len(c.starts))))
		if !ok {
			micros = noTime
		}
		c.starts = append(c.starts, micros)
	}
	c.keys = grow(c.keys, to-from)
	if err := s.Keys(c.keys, from, to, &w.x); err != nil {
		return err
	}
	rest := function{calls: f.calls[1:]}
	for i, value := range dst {
		start := c.starts[value]
		if start == noTime {
			dst[i] = 0
			continue
		}
		days := float64(wholeDays(segment.KeyTime(c.keys[i], s.Day()) - start))
		if len(rest.calls) == 0 {
			dst[i] = g.number(days)
		} else {
			dst[i] = g.Of(rest.apply(days))
		}
	}
	return nil
}

// wholeDays returns how many days of 24 hours a duration has, rounded down.
func wholeDays(micros int64) int64 {
	days := micros / parser.Day
	if micros < days*parser.Day {
		days--
	}
	return days
}

// computedTest is a test of a field with a function, with the results that a worker knows.
type computedTest struct {
	groups *Groups
	passes []bool // by group
}

// testComputed tests what the function of a field makes of the rows [from, to).
func (e *evaluator) testComputed(f *Filter, s *segment.Section, from, to int, out Bits) error {
	t := e.tests[f]
	if t == nil {
		if e.tests == nil {
			e.tests = map[*Filter]*computedTest{}
		}
		t = &computedTest{groups: NewGroups(e.worker.Memory)}
		e.tests[f] = t
	}
	e.results = grow(e.results, to-from)
	if err := t.groups.Read(e.worker, s, f.field, e.results, from, to); err != nil {
		return err
	}
	for len(t.passes) < t.groups.Len() {
		t.passes = append(t.passes, f.test.acceptsValue(t.groups.Value(uint32(len(t.passes)))))
	}
	for i, group := range e.results {
		if t.passes[group] {
			out.Set(i)
		}
	}
	return nil
}

// computedNumbers is ReadNumbers for a field with a function.
func (w *Worker) computedNumbers(s *segment.Section, field Field, out []float64, from, to int) error {
	e := &w.eval
	groups := e.numbersBy[field.function]
	if groups == nil {
		if e.numbersBy == nil {
			e.numbersBy = map[*function]*Groups{}
		}
		groups = NewGroups(w.Memory)
		e.numbersBy[field.function] = groups
	}
	e.results = grow(e.results, to-from)
	if err := groups.Read(w, s, field, e.results, from, to); err != nil {
		return err
	}
	for i, group := range e.results {
		out[i] = value.Float(groups.Value(group))
	}
	return nil
}
