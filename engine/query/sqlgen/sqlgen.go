// Package sqlgen translates queries to SQL over the Parquet archive, for DuckDB, ClickHouse, Spark and Trino.
//
// Results are exactly those of Spoor. Queries that cannot be translated exactly return ErrUnsupported.
//
// Every kind of query is a list of steps (see statement): the events with their persons, then for example sessions or the
// chains of a funnel, then groups and numbers. What engines write differently is in the table of dialects.
package sqlgen

import (
	"fmt"
	"slices"
	"time"

	"spoor/engine/query/parser"
)

// ErrUnsupported is returned for queries without an exact translation.
type ErrUnsupported struct{ What string }

func (e *ErrUnsupported) Error() string {
	return "cannot translate to SQL: " + e.What + "; run the query on the server instead"
}

func refuse(format string, args ...any) error { return &ErrUnsupported{fmt.Sprintf(format, args...)} }

// Translation is a query as SQL.
type Translation struct {
	Query *parser.Query
	// From and To are the time range in microseconds.
	From, To int64
	// SQL is one SELECT. Result says what its rows mean.
	SQL string
	// Previous is the same query for the range that `compare` names. It is nil without the clause, and for trends, whose
	// rows have both.
	Previous *Translation

	script       *script
	keys         []key  // of the breakdown
	overlaps     bool   // events of a trend can be in several periods
	counterparts []bool // whether each period has one in the range that a trend compares with
}

// Generate translates a query. Relative times are relative to now.
func Generate(q *parser.Query, d Dialect, src Source, now time.Time) (t *Translation, err error) {
	from, to := q.Times(now)
	t, err = translate(q, d, &src, now, from, to, maxTime)
	if err != nil || q.Comparison == nil || q.Kind == parser.KindTrend {
		return t, err
	}
	before, until := q.ComparedTimes(now)
	end := int64(maxTime)
	if q.Kind != parser.KindRetention { // as much later than the range as now is later than that of the query
		end = until + max(0, now.UnixMicro()-to)
	}
	t.Previous, err = translate(q, d, &src, now, before, until, end)
	return t, err
}

// translate translates a query for a range. Events from end on do not count.
func translate(q *parser.Query, d Dialect, src *Source, now time.Time, from, to, end int64) (*Translation, error) {
	w, text, err := write(q, d, src, now, Period{from, to}, end, (*writer).body)
	if err != nil {
		return nil, err
	}
	return &Translation{Query: q, From: from, To: to, SQL: text, script: w.script, keys: w.keys, overlaps: w.overlapping, counterparts: w.counterparts}, nil
}

// maxClickHouse is the default of max_query_size, in bytes.
const maxClickHouse = 256 << 10

// write writes a statement whose last SELECT is that of body.
func write(q *parser.Query, d Dialect, src *Source, now time.Time, in Period, end int64, body func(*writer) string) (w *writer, text string, err error) {
	defer func() {
		p := recover()
		failed, refused := p.(*ErrUnsupported)
		if p != nil && !refused {
			panic(p)
		}
		if refused {
			err = failed
		}
	}()
	s := &script{d: d, words: dialects[d], src: src, now: now, columns: map[string]bool{}, properties: map[string]bool{}, cohorts: map[string]string{}}
	s.reach = reach{from: in.From, to: in.To, events: map[string]bool{}}
	w = s.writer(q, in.From, in.To)
	w.end = end
	last := body(w)
	w.finish()
	s.steps = slices.Concat(s.baseSteps(), s.steps)
	date := func(micros int64) string { return time.UnixMicro(micros).UTC().Format(time.RFC3339Nano) }
	text = fmt.Sprintf("-- %s\n-- Times are microseconds since 1970: %d is %s, and %d is %s.\n%s", q.Resolved(now), in.From, date(in.From), in.To, date(in.To), s.render(last))
	text += s.settings
	if src.Warning != "" {
		text = "-- Warning: " + src.Warning + "\n" + text
	}
	if d == ClickHouse && len(text) > maxClickHouse {
		return nil, "", refuse("so many periods, because ClickHouse reads at most %d KiB of SQL; use longer ones or a shorter range", maxClickHouse>>10)
	}
	return w, text, nil
}

// script is what all queries of a statement share, those in parentheses too.
type script struct {
	statement
	words
	d          Dialect
	src        *Source
	now        time.Time
	reach      reach
	columns    map[string]bool // stored columns in use
	properties map[string]bool // paths in use
	caveat     string          // see Needs
	isOrdered  bool            // see Ties
	traits     []trait
	// eventColumns and traitColumns are computed columns. Each can use those before.
	eventColumns, traitColumns []string
	cohorts                    map[string]string // steps with the persons of a cohort, by its text
}

// trait is a trait that a statement uses: the names of its columns, as JSON text and as plain text.
type trait struct {
	keys       []string
	json, text string
}

// writer writes the steps of one query.
type writer struct {
	*script
	q        *parser.Query
	from, to int64 // the time range
	end      int64 // events from here on do not exist
	events   string
	own      []step
	joins    []string // to the stored events
	added    []string // columns that the joins add
	firsts   []string // columns that tell the first event of a selection
	person   string   // the column of what is counted
	member   string   // the current member of a list; "" outside of conditions and steps about one
	keys     []key

	overlapping  bool
	counterparts []bool
}

func (s *script) writer(q *parser.Query, from, to int64) *writer {
	w := &writer{script: s, q: q, from: from, to: to, end: maxTime, events: s.unique("events"), person: "person"}
	if q.Counting != nil {
		w.person = "account"
	}
	return w
}

// step adds a step and returns its name.
func (w *writer) step(name, comment string, t fmt.Stringer) string {
	name = w.unique(name)
	w.own = append(w.own, step{name, comment, t.String()})
	return name
}

// finish puts the events before the steps that read them.
func (w *writer) finish() {
	where := []string{w.condition(w.q.Where)}
	if w.end < maxTime {
		where = append(where, fmt.Sprint("t < ", w.end))
	}
	if w.q.User != "" {
		where = append(where, w.one(w.q.User))
	}
	if w.q.Counting != nil {
		account := w.keyOf(w.q.Counting)
		where = append(where, account.present())
		w.added = append(w.added, account.column+" AS account")
	}
	events := table{columns: append([]string{"stored.*"}, w.added...), from: "stored", where: where}
	for _, join := range w.joins {
		events.from += "\n" + join
	}
	if len(w.firsts) == 0 {
		w.steps = append(w.steps, step{w.events, "", events.String()})
	} else {
		considered := w.unique("considered")
		w.steps = append(w.steps, step{considered, "", events.String()},
			step{w.events, "", table{columns: append([]string{"*"}, w.firsts...), from: considered}.String()})
	}
	w.steps = append(w.steps, w.own...)
}

// one returns the condition for the events of one person: a userId, else an anonymousId.
func (w *writer) one(id string) string {
	quoted := w.d.quoted(id)
	persons := w.personsFrom()
	if persons == "" {
		return fmt.Sprintf("person = coalesce((SELECT min(person) FROM stored WHERE person = '%s' || %s), '%s' || %s)",
			userPrefix, quoted, visitorPrefix, quoted)
	}
	return fmt.Sprintf("person = coalesce((SELECT '%s' || min(%s) FROM %s AS p WHERE %s = %s), (SELECT '%s' || min(owner) FROM linked WHERE device = %s), '%s' || %s)",
		userPrefix, w.d.name("userId"), persons, w.d.name("userId"), quoted, userPrefix, quoted, visitorPrefix, quoted)
}

// inRange is the condition for events in the time range.
func (w *writer) inRange() string { return between("t", w.from, w.to) }

// between is the condition for a number in [from, to).
func between(column string, from, to int64) string {
	var out []string
	if from > minTime {
		out = append(out, fmt.Sprint(column, " >= ", from))
	}
	if to < maxTime {
		out = append(out, fmt.Sprint(column, " < ", to))
	}
	return both(out...)
}

func (w *writer) body() string {
	switch w.q.Kind {
	case parser.KindFunnel:
		return w.funnel()
	case parser.KindTrend:
		return w.trend()
	case parser.KindRetention:
		return w.retention()
	case parser.KindSessions:
		return w.sessions()
	case parser.KindPaths:
		return w.paths()
	case parser.KindAttribution:
		return w.attribution()
	case parser.KindExperiment:
		return w.experiment()
	case parser.KindTop:
		return w.top()
	case parser.KindUsers:
		return w.users()
	case parser.KindLifecycle:
		return w.lifecycle()
	case parser.KindStickiness:
		return w.stickiness()
	case parser.KindHistogram:
		return w.histogram()
	}
	return w.eventList()
}
