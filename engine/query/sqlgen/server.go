package sqlgen

import (
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"

	"spoor/engine/query/parser"
)

// server is the dialect of package sql, as far as the PostgreSQL port understands it, too: saved queries are views there.
//
// Its table of events knows the person of each one, and has one column for a field, whatever the types of its values.
const server Dialect = "spoor"

var serverWords = words{
	text: "TEXT", number: "DOUBLE PRECISION", integer: "BIGINT", boolean: "BOOLEAN",
	moment: "'%s'", micros: "epoch_us(%s)", timestamp: "from_epoch_us(%s)", divided: "(%s) / %d", toNumber: "number_of(%s)",
	contains: "instr(%s, %s) > 0", startsWith: "instr(%s, %s) = 1", endsWith: "ends_with(%s, %s)", matches: "regexp_like(%s, %s)",
	quantile: "percentile_cont(%s, %s)", deviation: "stddev_samp(%s)",

	firstBy: lacks("the first or last of several values"), lastBy: lacks("the first or last of several values"),
	lower: lacks("`ignoring case` and hosts of URLs"), padded: lacks("the order of texts"), list: lacks("`order any`"),
	group: lacks("parts of texts"), zonedTime: lacks("times in properties"),
}

// lacking encloses the name of something that a dialect has no words for. A statement that has it is refused.
const lacking = "\x00"

func lacks(what string) string { return lacking + what + lacking }

// serverKinds are the kinds of queries whose rows need no further computation.
var serverKinds = []parser.Kind{
	parser.KindTrend, parser.KindFunnel, parser.KindRetention, parser.KindSessions, parser.KindTop, parser.KindEvents, parser.KindUsers,
	parser.KindLifecycle, parser.KindStickiness,
}

// ForServer translates a query to the SQL that the server runs. It has all groups, whatever the limit, and no rows with totals.
func ForServer(q *parser.Query, now time.Time) (*Translation, error) {
	switch {
	case !slices.Contains(serverKinds, q.Kind):
		return nil, refuse("a query of kind %s", q.Kind)
	case q.Kind == parser.KindFunnel && (q.Funnel.Totals || q.Funnel.HasAll()):
		return nil, refuse("`totals`, or steps such as `(a and b)`")
	case q.Comparison != nil:
		return nil, refuse("`compare`")
	}
	return Generate(q, server, Source{Through: now.UnixMicro()}, now)
}

// serverNames are the names that the server has for the fixed columns of the archive.
var serverNames = map[string]string{
	"eventId": "event_id", "eventName": "event", "userId": "user_id", "anonymousId": "anonymous_id", "sourceName": "source",
}

// serverField returns a property or trait.
func (w *writer) serverField(f *parser.Field) value {
	if slices.ContainsFunc(f.Keys, func(key string) bool { return strings.ContainsAny(key, `.\`) }) {
		panic(refuse("the field %s", f))
	}
	path := f.Scope.String() + "." + strings.Join(f.Keys, ".")
	i := slices.Index(w.fields, path)
	if i < 0 {
		i = len(w.fields)
		w.fields = append(w.fields, path)
	}
	column := fmt.Sprint("field_", i+1)
	text := "text_of(" + column + ")"
	number := when(text+" IS NULL", fmt.Sprintf(w.toNumber, column))
	return value{untyped: column, text: text, number: number, boolean: number}
}

// serverSteps are the events with the columns that a statement uses. SQLite would read the others, too.
func (s *script) serverSteps(last string) []step {
	rest := s.render(last) + " " + strings.Join(s.eventColumns, " ")
	used := strings.FieldsFunc(rest, func(r rune) bool { return r != '_' && r != '.' && !unicode.IsLetter(r) })
	columns := []string{"person", "event", "epoch_us(timestamp) AS t"}
	for _, c := range []string{"epoch_us(received_at) AS received", "event_id", "user_id", "anonymous_id", "source", "properties", "context"} {
		name := c[strings.LastIndexByte(c, ' ')+1:]
		if slices.Contains(used, name) {
			columns = append(columns, c)
		}
	}
	for i, path := range s.fields {
		columns = append(columns, fmt.Sprintf("%s AS field_%d", s.d.name(path), i+1))
	}
	stored := table{columns: columns, from: "events", where: append(s.timeBounds("timestamp", s.reach.from, s.reach.to), s.isReached("event"))}
	return computed(step{"stored", "", stored.String()}, s.eventColumns)
}
