package sql

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"unicode/utf8"

	"github.com/ncruces/go-sqlite3"

	"spoor/engine/query/parser"
	"spoor/engine/value"
)

// Functions that are written in Go allocate outside of SQLite's memory. Those of its extensions that can do so without a bound are
// replaced by the ones here.

// addBoundedFunctions must follow stats.Register, whose mode it replaces.
func addBoundedFunctions(db *sqlite3.Conn, data *snapshot) error {
	const flags = sqlite3.DETERMINISTIC | sqlite3.INNOCUOUS
	errs := []error{db.CreateWindowFunction("mode", 1, flags, func() sqlite3.AggregateFunction { return &mode{data: data, times: map[any]int{}} })}
	all := &expressions{}
	add := func(name string, fewest, most int, f func(sqlite3.Context, *regexpCall)) {
		for args := fewest; args <= most; args++ {
			errs = append(errs, db.CreateFunction(name, args, flags, func(ctx sqlite3.Context, args ...sqlite3.Value) {
				text, pattern := args[0], args[1]
				if name == "regexp" {
					text, pattern = pattern, text
				}
				call := regexpCall{text: text.RawText(), args: args}
				if call.Regexp, call.err = all.compile(pattern.RawText(), len(call.text)); call.err == nil {
					f(ctx, &call)
				}
				if call.err != nil {
					ctx.ResultError(call.err)
				}
			}))
		}
	}
	matches := func(ctx sqlite3.Context, c *regexpCall) { ctx.ResultBool(c.Match(c.text)) }
	add("regexp", 2, 2, matches)
	add("regexp_like", 2, 2, matches)
	add("regexp_count", 2, 3, func(ctx sqlite3.Context, c *regexpCall) { ctx.ResultInt(len(c.find(c.number(2), 0))) })
	add("regexp_substr", 2, 5, func(ctx sqlite3.Context, c *regexpCall) {
		if at := c.part(c.number(4)); at != nil {
			ctx.ResultRawText(c.text[at[0]:at[1]])
		}
	})
	add("regexp_instr", 2, 6, func(ctx sqlite3.Context, c *regexpCall) {
		if at := c.part(c.number(5)); at != nil {
			ctx.ResultInt(at[min(c.number(4), 1)] + 1)
		}
	})
	add("regexp_replace", 3, 5, func(ctx sqlite3.Context, c *regexpCall) { ctx.ResultRawText(c.replace()) })
	return errors.Join(errs...)
}

// expressions are the compiled regular expressions of a statement.
type expressions struct {
	known map[string]expression
	steps int // of all
}

type expression struct {
	*regexp.Regexp
	steps int
}

func (e *expressions) compile(pattern []byte, textBytes int) (*regexp.Regexp, error) {
	const maxWork = 1 << 28 // steps × bytes: a match cannot be canceled
	found, ok := e.known[string(pattern)]
	if !ok {
		if len(pattern) > parser.MaxTextBytes {
			return nil, fmt.Errorf("a regular expression has more than %d bytes", parser.MaxTextBytes)
		}
		var err error
		if found.Regexp, found.steps, err = parser.CompileRegexp(string(pattern)); err != nil {
			return nil, fmt.Errorf("invalid regular expression: %w", err)
		}
		if e.steps += found.steps; e.known == nil || e.steps > parser.MaxAllRegexpSteps {
			e.known, e.steps = map[string]expression{}, found.steps
		}
		e.known[string(pattern)] = found
	}
	if int64(found.steps)*int64(textBytes) > maxWork {
		return nil, errors.New("a string is too long for this regular expression")
	}
	return found.Regexp, nil
}

// regexpCall is one call of a function with a regular expression.
type regexpCall struct {
	*regexp.Regexp
	text []byte
	args []sqlite3.Value
	err  error
}

// number returns an optional argument; 0 if it is missing or negative.
func (c *regexpCall) number(i int) int {
	if i >= len(c.args) {
		return 0
	}
	return max(c.args[i].Int(), 0)
}

// find returns the matches from a character on, which counts from 1: only the nth one, or all if that is 0.
func (c *regexpCall) find(start, nth int) [][]int {
	const maxParts = 100_000
	from := 0
	for ; start > 1 && from < len(c.text); start-- {
		_, size := utf8.DecodeRune(c.text[from:])
		from += size
	}
	most := maxParts / (c.NumSubexp() + 1)
	found := c.FindAllSubmatchIndex(c.text[from:], min(cmp.Or(nth, most+1), most+1))
	if len(found) > most {
		c.err = fmt.Errorf("a regular expression matches more than %d times in one string", most)
		return nil
	}
	found = found[min(max(nth-1, 0), len(found)):]
	for _, match := range found {
		for i, at := range match {
			if at >= 0 {
				match[i] += from
			}
		}
	}
	return found
}

// part returns where a group of the match begins and ends that the third and fourth argument choose; nil for none.
func (c *regexpCall) part(group int) []int {
	found := c.find(c.number(2), max(c.number(3), 1))
	if len(found) == 0 || group > c.NumSubexp() || found[0][2*group] < 0 {
		return nil
	}
	return found[0][2*group:]
}

func (c *regexpCall) replace() []byte {
	template := c.args[2].RawText()
	references := bytes.Count(template, []byte("$"))
	out, end := []byte{}, 0
	for _, match := range c.find(c.number(3), c.number(4)) {
		if len(out)+len(template)+references*(match[1]-match[0]) > maxValueBytes {
			c.err = errors.New("the result of regexp_replace is too long")
			return nil
		}
		out = c.Expand(append(out, c.text[end:match[0]]...), template, c.text, match)
		end = match[1]
	}
	return append(out, c.text[end:]...)
}

// mode is the aggregate for the most frequent value; of several, the first in the order of SQL.
type mode struct {
	data  *snapshot
	times map[any]int // by int64, float64, string or blob
	held  int         // bytes
}

type blob string

func modeKey(v sqlite3.Value) (key any, bytes int) {
	const entryBytes = 64
	switch v.Type() {
	case sqlite3.INTEGER:
		return v.Int64(), entryBytes
	case sqlite3.FLOAT:
		if f := v.Float(); f != float64(int64(f)) {
			return f, entryBytes
		}
		return v.Int64(), entryBytes
	case sqlite3.TEXT:
		return v.Text(), entryBytes + len(v.RawText())
	case sqlite3.BLOB:
		return blob(v.RawBlob()), entryBytes + len(v.RawBlob())
	}
	return nil, 0
}

func (m *mode) Step(ctx sqlite3.Context, args ...sqlite3.Value) {
	key, bytes := modeKey(args[0])
	if key == nil {
		return
	}
	if m.times[key]++; m.times[key] > 1 {
		return
	}
	m.held += bytes
	if err := m.data.hold(bytes); err != nil {
		m.data.failed = err
		ctx.ResultError(err)
	}
}

func (m *mode) Inverse(_ sqlite3.Context, args ...sqlite3.Value) {
	key, bytes := modeKey(args[0])
	if m.times[key]--; m.times[key] <= 0 {
		delete(m.times, key)
		m.release(bytes)
	}
}

// Close is called after the last value of a group.
func (m *mode) Close() error {
	m.release(m.held)
	return nil
}

func (m *mode) release(bytes int) {
	m.held -= bytes
	m.data.release(bytes)
}

func (m *mode) Value(ctx sqlite3.Context) {
	var best any
	for key, n := range m.times {
		if most := m.times[best]; n > most || n == most && isBefore(key, best) {
			best = key
		}
	}
	switch v := best.(type) {
	case int64:
		ctx.ResultInt64(v)
	case float64:
		ctx.ResultFloat(v)
	case string:
		ctx.ResultText(v)
	case blob:
		ctx.ResultBlob([]byte(v))
	}
}

func isBefore(a, b any) bool {
	x, isBlob := a.(blob)
	y, isOtherBlob := b.(blob)
	if isBlob || isOtherBlob {
		return isOtherBlob && (!isBlob || x < y)
	}
	return value.Compare(a, b) < 0
}
