// Package sessions divides the events of each person where they pause, and describes these sessions.
package sessions

import (
	"cmp"
	"slices"
	"sync"

	"spoor/engine/query/budget"
	"spoor/engine/query/kernel"
	"spoor/engine/query/kinds"
	"spoor/engine/query/parser"
	"spoor/engine/query/result"
	"spoor/engine/query/scan"
	"spoor/engine/query/source"
	"spoor/engine/value"
)

// Result is the result of a query for sessions.
type Result struct {
	result.Common
	SessionsTotals
	By     []string `json:"by,omitempty"`
	Points []Point  `json:"points,omitempty"`
	Groups []Group  `json:"groups,omitempty"`
	// Previous has the numbers of the range that `compare` compares with.
	Previous *Previous `json:"previous,omitempty"`
}

// Previous describes the sessions of another time range.
type Previous struct {
	result.TimeRange
	SessionsTotals
	Points []Point `json:"points,omitempty"`
	Groups []Group `json:"groups,omitempty"`
}

// SessionsTotals describes some sessions. Means and rates are null without any.
type SessionsTotals struct {
	Sessions       int      `json:"sessions"`
	Users          int      `json:"users"`
	MeanDuration   *float64 `json:"mean_duration_seconds"`
	MedianDuration *float64 `json:"median_duration_seconds"`
	MeanEvents     *float64 `json:"mean_events"`
	BounceRate     *float64 `json:"bounce_rate"`

	// AllSessions also counts those that `with` and `without` leave out. Share is Sessions / AllSessions. Both are nil
	// without these clauses.
	AllSessions *int     `json:"all_sessions,omitempty"`
	Share       *float64 `json:"share,omitempty"`

	// Conversions are the sessions with the goal. nil without `goal`.
	Conversions    *int     `json:"conversions,omitempty"`
	ConversionRate *float64 `json:"conversion_rate,omitempty"`

	// Value is the sum over the goal's events. nil without `value`.
	Value           *float64 `json:"value,omitempty"`
	ValuePerSession *float64 `json:"value_per_session,omitempty"`

	// Persons behind the conversions and their value, and behind the sessions that `with` and `without` leave out. They are
	// only counted to hide small groups.
	buyers, others int
}

// Point describes the sessions that began in the period at T.
type Point struct {
	T string `json:"t"`
	SessionsTotals
	// InProgress marks a period that is not over, so that its numbers can still change.
	InProgress bool `json:"in_progress,omitempty"`

	hidden result.HiddenNumbers // all together
}

// Group describes the sessions with these values: the first ones in a session, or the last ones.
type Group struct {
	Key   []any `json:"key"`
	Other bool  `json:"other,omitempty"`
	SessionsTotals
	Points []Point `json:"points,omitempty"`
}

// sessionBytes is the memory of a session: its duration, with room to grow or to find the median, and its person.
const sessionBytes = 20

// sessionCell describes the sessions of one group and period.
type sessionCell struct {
	kernel.SessionTotals
	Others      int // sessions that `with` or `without` leaves out
	Conversions int
	Value       kernel.Sum
	// Only to hide small groups: the value of each person with a conversion, and the persons of others.
	Buyers    result.Parts
	Strangers kernel.OrdinalSet
}

func (c *sessionCell) merge(o *sessionCell) {
	c.SessionTotals.Merge(&o.SessionTotals)
	c.Others += o.Others
	c.Conversions += o.Conversions
	c.Value.Merge(o.Value)
	c.Buyers.Merge(o.Buyers)
	c.Strangers.Merge(&o.Strangers)
}

// Kind runs `sessions` queries.
var Kind = kinds.Define(newPlan)

type plan struct {
	*source.Source
	periods    *source.Periods
	all        *source.Selection
	conditions *sessionConditions
}

func newPlan(src *source.Source) (x *plan, err error) {
	x = &plan{Source: src}
	if x.periods, err = x.Periods(); err != nil {
		return nil, err
	}
	if x.all, err = x.Select(&source.EveryEvent); err != nil {
		return nil, err
	}
	x.conditions, err = x.newSessionConditions()
	return x, err
}

// partial has the totals by group and period.
type partial struct {
	Cells  [][]sessionCell
	Groups *scan.Tuples // may be nil without a breakdown
}

func (x *plan) Partial() (*partial, error) {
	q := x.Query.Sessions
	times, err := Times(x.Source, x.all, q.Gap, q.Max)
	if err != nil {
		return nil, err
	}
	var parts []*partial
	if onlyTimes := len(x.Query.By) == 0 && len(x.conditions.sels) == 0; onlyTimes && kernel.InPieces(q.Gap, q.Max) {
		parts, err = x.sessionsByDay(x.periods, x.DaysOf(times), x.all, times)
	} else {
		parts, err = x.sessionsByPerson(x.periods, x.DaysOf(times), x.all, x.conditions, times)
	}
	if err != nil {
		return nil, err
	}
	return x.Merge(parts), nil
}

func (x *plan) Merge(parts []*partial) *partial {
	sum := &partial{Groups: x.NewTuples(len(x.Query.By))}
	for _, p := range parts {
		for tag, c := range p.Cells {
			if !slices.ContainsFunc(c, func(t sessionCell) bool { return t.Sessions+t.Others > 0 }) {
				continue
			}
			g := uint32(0)
			if len(x.Query.By) > 0 {
				g = sum.Groups.Import(p.Groups, uint32(tag))
			}
			if int(g) == len(sum.Cells) {
				sum.Cells = append(sum.Cells, x.sessionCells(x.periods))
			}
			for i := range c {
				sum.Cells[g][i].merge(&c[i])
			}
		}
	}
	return sum
}

func (x *plan) Finish(p *partial) (*Result, error) {
	keys := make([][]any, len(p.Cells))
	for g := range p.Groups.Len() {
		keys[g] = p.Groups.Values(uint32(g))
	}
	a := &Result{}
	x.sessionsResult(a, x.periods, keys, p.Cells)
	return a, nil
}

// Compare implements kinds.Comparer.
func (x *plan) Compare(a, earlier *Result, times result.TimeRange) {
	a.Previous = &Previous{times, earlier.SessionsTotals, earlier.Points, earlier.Groups}
}

// sessionConditions are what a query asks about the events of each session: a selection for each `with` and
// `without`, and for `goal`.
type sessionConditions struct {
	sels          []*source.Selection
	with, without uint64 // bits of kernel.Session.Met
	goal          uint64 // 0 without the clause
	value         *scan.Field
}

func (x *plan) newSessionConditions() (*sessionConditions, error) {
	q := x.Query.Sessions
	c := &sessionConditions{}
	add := func(of *parser.EventSel) (bit uint64, err error) {
		sel, err := x.Select(of)
		c.sels = append(c.sels, sel)
		return 1 << (len(c.sels) - 1), err
	}
	for i := range q.With {
		bit, err := add(&q.With[i])
		if err != nil {
			return nil, err
		}
		c.with |= bit
	}
	for i := range q.Without {
		bit, err := add(&q.Without[i])
		if err != nil {
			return nil, err
		}
		c.without |= bit
	}
	if q.Goal != nil {
		var err error
		if c.goal, err = add(q.Goal); err != nil {
			return nil, err
		}
	}
	if q.Value != nil {
		c.value = x.NumberField(q.Value, c.sels[len(c.sels)-1])
	}
	return c, nil
}

// meets reports whether the result describes a session.
func (c *sessionConditions) meets(s *kernel.Session) bool {
	return s.Met&c.with == c.with && s.Met&c.without == 0
}

// sessionMarks reads the events of a day that meet the conditions.
type sessionMarks struct {
	*sessionConditions
	keys     []source.DayKeys // by condition
	marks    []kernel.Marks
	reserved int // bytes
}

func newSessionMarks(c *sessionConditions) *sessionMarks {
	return &sessionMarks{
		sessionConditions: c, keys: make([]source.DayKeys, len(c.sels)), marks: make([]kernel.Marks, len(c.sels)),
	}
}

func (m *sessionMarks) read(x *plan, w *scan.Worker, d *source.Day, times scan.Times) ([]kernel.Marks, error) {
	bytes := 0
	for i, sel := range m.sels {
		keys := &m.keys[i]
		keys.WithRows = m.value != nil && m.goal == 1<<i
		if err := x.ReadKeys(w, d, sel, times, keys); err != nil {
			return nil, err
		}
		bytes += 8 * cap(keys.K)
		w.Memory.Grow(&m.reserved, bytes, budget.Events)
		m.marks[i].Keys = keys.K
		if keys.WithRows {
			var err error
			if m.marks[i].Values, err = w.Numbers(keys.Parts, &keys.Keys, *m.value, m.marks[i].Values); err != nil {
				return nil, err
			}
		}
	}
	return m.marks, nil
}

// sessionsByPerson reads all days for one range of persons after the other.
func (x *plan) sessionsByPerson(b *source.Periods, days []source.Day, sel *source.Selection, conditions *sessionConditions,
	times scan.Times,
) ([]*partial, error) {
	ranges, err := x.Split(max(x.Limits.Workers, x.timelinesFor(source.RowsOfLargest(days, sel))), days, sel) // a worker holds the rows of one day
	if err != nil {
		return nil, err
	}
	parts := make([]*partial, x.Shares(ranges))
	for i := range parts {
		parts[i] = &partial{Groups: x.NewTuples(len(x.Query.By))}
	}
	return parts, x.InShares(ranges, func(share int, w *scan.Worker) error {
		p, memory := parts[share], x.Memory.Sub()
		w.NeedPerPerson(56)
		add := func(s *kernel.Session) {
			if !x.BeginsInRange(s.Start) {
				return
			}
			for int(s.Tag) >= len(p.Cells) {
				p.Cells = append(p.Cells, x.sessionCells(b))
			}
			cell := &p.Cells[s.Tag][b.Of(s.Start)]
			if !conditions.meets(s) {
				cell.Others++
				if x.Least > 0 {
					cell.Strangers.Add(s.Person)
				}
				return
			}
			memory.Reserve(sessionBytes, budget.Values)
			cell.Add(s.Person, s.End-s.Start, s.Events)
			if s.Met&conditions.goal != 0 {
				value := kernel.Sum{Total: s.Value, Lost: s.Lost}
				cell.Value.Merge(value)
				if least := x.Query.Sessions.AtLeast; least == 0 || value.Value() >= float64(least) {
					cell.Conversions++
					if x.Least > 0 {
						cell.Buyers.Add(memory, s.Person, s.Value)
					}
				}
			}
		}
		s := kernel.NewSessions(x.Query.Sessions.Gap, x.Query.Sessions.Max, w.Persons.Lo, w.Persons.Hi, add)
		if len(x.Query.By) > 0 {
			s.Fold = x.sessionKeys(p.Groups)
			s.Complete = p.Groups.Complete
		}
		return x.sweepSessions(w, days, sel, newSessionMarks(conditions), times, p.Groups, s)
	})
}

// sessionKeys returns the function that finds the group of a session: the first value that the session has for each
// field of the breakdown, or the last one.
func (x *plan) sessionKeys(groups *scan.Tuples) func(key, next uint32) uint32 {
	atLast := make([]bool, len(x.Query.By))
	for i := range x.Query.By {
		atLast[i] = x.Query.By[i].Step == parser.AtLast
	}
	return func(key, next uint32) uint32 { return groups.Fold(key, next, atLast) }
}

// ByNames returns the names of the breakdown of sessions or paths.
func ByNames(x *source.Source) (names []string) {
	for _, by := range x.Query.By {
		name := by.String()
		if by.Step == parser.AtLast {
			name += " at last"
		}
		names = append(names, name)
	}
	return names
}

func (x *plan) sweepSessions(w *scan.Worker, days []source.Day, sel *source.Selection, marks *sessionMarks, times scan.Times,
	groups *scan.Tuples, s *kernel.Sessions,
) error {
	var tags []uint32
	fields := x.ByFields()
	err := x.EachTimeline(w, days, sel, times, len(fields) > 0, func(d *source.Day, files []scan.DayFile, line *scan.Timeline) (err error) {
		tags = tags[:0]
		if len(fields) > 0 {
			if tags, err = groups.Timeline(w, files, line, fields, tags); err != nil {
				return err
			}
		}
		met, err := marks.read(x, w, d, times)
		if err != nil {
			return err
		}
		s.Day(d.Number, line.K, tags, met)
		return nil
	})
	if err != nil {
		return err
	}
	s.End()
	return nil
}

// sessionSweep has the buffers and totals of a worker.
type sessionSweep struct {
	cells []sessionCell
	emit  kernel.Emit
	line  scan.Timeline
}

func (x *plan) newSessionSweep(b *source.Periods) *sessionSweep {
	s := &sessionSweep{cells: x.sessionCells(b)}
	only := &s.cells[0]
	s.emit = func(person uint32, start, end int64, events int) {
		if !x.BeginsInRange(start) {
			return
		}
		if len(s.cells) == 1 {
			only.Add(person, end-start, events)
			return
		}
		s.cells[b.Of(start)].Add(person, end-start, events)
	}
	return s
}

// sessionsByDay divides each day into sessions on its own. Days can be read in any order, and each section only
// once. Sessions near midnight are joined afterwards.
func (x *plan) sessionsByDay(b *source.Periods, days []source.Day, sel *source.Selection, times scan.Times) ([]*partial, error) {
	ranges, of, err := x.dayRanges(days, sel)
	if err != nil {
		return nil, err
	}
	var (
		mu     sync.Mutex
		free   []*sessionSweep                       // not in use
		edges  = make([]*kernel.Pieces, len(ranges)) // not joined yet
		next   int                                   // index in edges
		middle = x.newSessionSweep(b)
		stitch = kernel.NewStitch(x.Query.Sessions.Gap, middle.emit)
		all    = []*sessionSweep{middle}
	)
	take := func() *sessionSweep {
		mu.Lock()
		defer mu.Unlock()
		if len(free) == 0 {
			free = append(free, x.newSessionSweep(b))
			all = append(all, free[0])
		}
		s := free[len(free)-1]
		free = free[:len(free)-1]
		return s
	}
	err = x.Parallel(ranges, func(i int, w *scan.Worker) error {
		s := take()
		d, mine := of[i], &kernel.Pieces{}
		err := x.cutDay(w, d, sel, times, &s.line,
			func(p *kernel.Pieces) {
				x.Memory.Reserve(sessionBytes*len(p.First), budget.Values)
				p.Whole(d.Number, x.Query.Sessions.Gap, mine, s.emit)
			})
		if err != nil {
			return err
		}
		mu.Lock()
		defer mu.Unlock()
		free = append(free, s)
		for edges[i] = mine; next < len(edges) && edges[next] != nil; next++ {
			stitch.Add(of[next].Number, edges[next])
			edges[next] = nil
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	stitch.End()
	parts := make([]*partial, len(all))
	for i, s := range all {
		parts[i] = &partial{Cells: [][]sessionCell{s.cells}}
	}
	return parts, nil
}

// cutDay calls each with the events of a day, divided where a pause begins.
func (x *plan) cutDay(w *scan.Worker, d *source.Day, sel *source.Selection, times scan.Times, line *scan.Timeline,
	each func(*kernel.Pieces),
) error {
	if err := x.Err(); err != nil {
		return err
	}
	files, err := x.TimelineFiles(d, sel, times)
	if err != nil {
		return err
	}
	gap, rows := x.Query.Sessions.Gap, int64(0)
	ok, err := w.Pieces(files, times, uint64(gap), func(p *kernel.Pieces) {
		rows += p.Sum()
		each(p)
	})
	if err != nil {
		return err
	}
	if !ok {
		if err := w.Timeline(files, times, false, line); err != nil {
			return err
		}
		rows += int64(len(line.K))
		kernel.Cut(line.K, gap, each)
	}
	x.Counters.Rows.Add(rows)
	return nil
}

// timelinesFor returns into how many ranges of persons the rows of a day are divided. Merging the files of a day takes another
// copy of its rows.
func (x *plan) timelinesFor(rows int) int { return 2*rows/max(x.Limits.Rows, 1) + 1 }

// dayRanges returns one range of persons per day, or several if the day is large or there are fewer days than
// workers. of has the day of each range.
func (x *plan) dayRanges(days []source.Day, sel *source.Selection) (ranges []scan.Persons, of []*source.Day, err error) {
	share := 0 // ranges per day, so that all workers are busy
	if len(days) > 0 {
		share = (2*x.Limits.Workers + len(days) - 1) / len(days)
	}
	if x.Limits.Workers < 2 {
		share = 1
	}
	for d := range days {
		some, err := x.Split(max(share, x.timelinesFor(source.RowsOf(days[d:d+1], sel))), days[d:d+1], sel)
		if err != nil {
			return nil, nil, err
		}
		for _, r := range some {
			ranges, of = append(ranges, r), append(of, &days[d])
		}
	}
	return ranges, of, nil
}

func (x *plan) sessionsResult(a *Result, b *source.Periods, keys [][]any, cells [][]sessionCell) {
	all := x.sessionCells(b)
	sizes := make([][2]int, len(keys)) // sessions, and those that `with` or `without` leaves out
	for g := range cells {
		for i := range cells[g] {
			sizes[g][0] += cells[g][i].Sessions
			sizes[g][1] += cells[g][i].Others
		}
		if len(cells) == 1 {
			all = cells[g]
			break
		}
		for i := range cells[g] {
			all[i].merge(&cells[g][i])
		}
	}
	a.SessionsTotals = x.totals(all)
	a.Points = x.sessionPoints(b, all)
	if len(x.Query.By) == 0 {
		return
	}
	a.By = ByNames(x.Source)
	order := make([]int, len(keys))
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(i, j int) int {
		return cmp.Or(sizes[j][0]-sizes[i][0], sizes[j][1]-sizes[i][1], value.CompareKeys(keys[i], keys[j]))
	})
	listed, others := result.ListGroups(&x.Guard, order, func(g int) int { return personsOfSessions(cells[g]) })
	result.OrderListed(x.Query, listed, func(g int) []any { return keys[g] })
	for _, g := range listed {
		a.Groups = append(a.Groups, Group{
			Key: keys[g], SessionsTotals: x.totals(cells[g]),
			Points: x.sessionPoints(b, cells[g]),
		})
	}
	if len(others) > 0 {
		rest := x.sessionCells(b)
		for _, g := range others {
			for i := range rest {
				rest[i].merge(&cells[g][i])
			}
		}
		a.Groups = append(a.Groups, Group{
			Key: result.OtherKey(len(x.Query.By)), Other: true, SessionsTotals: x.totals(rest),
			Points: x.sessionPoints(b, rest),
		})
	}
}

// personsOfSessions returns how many persons had a session in any of the periods.
func personsOfSessions(cells []sessionCell) int {
	all := sessionCell{}
	all.Persons.N = cells[0].Persons.N
	for i := range cells {
		all.Persons.Merge(&cells[i].Persons)
	}
	return all.Persons.Count()
}

func (x *plan) sessionPoints(b *source.Periods, cells []sessionCell) []Point {
	if x.Query.Every.IsZero() {
		return nil
	}
	const numberBytes = 9 * 8 // that the totals point to
	x.Memory.Reserve(len(cells)*(source.TimeBytes+numberBytes), budget.Cells)
	out := budget.Make[Point](x.Memory, len(cells), budget.Cells)
	for i := range cells {
		out[i] = Point{
			T: x.FormatLocal(b.Starts[i]), SessionsTotals: x.totals(cells[i : i+1]),
			InProgress: x.InProgress(b, i),
		}
	}
	return out
}

func (x *plan) sessionCells(b *source.Periods) []sessionCell {
	x.Memory.Check()
	cells := budget.Make[sessionCell](x.Memory, b.Len(), budget.Cells)
	for i := range cells {
		cells[i].Persons.N = x.Units.Persons()
		cells[i].Strangers.N = x.Units.Persons()
	}
	return cells
}

// totals describes the sessions of several periods.
func (x *plan) totals(cells []sessionCell) SessionsTotals {
	t := &cells[0]
	if len(cells) > 1 {
		t = &sessionCell{}
		for i := range cells {
			t.merge(&cells[i])
		}
	}
	out := SessionsTotals{Sessions: t.Sessions, Users: t.Persons.Count(), buyers: x.buyers(t.Buyers), others: t.Strangers.Count()}
	q := x.Query.Sessions
	if len(q.With)+len(q.Without) > 0 {
		all := t.Sessions + t.Others
		part := result.Share(t.Sessions, all)
		out.AllSessions = &all
		out.Share = &part
	}
	if q.Goal != nil {
		conversions := t.Conversions
		rate := result.Share(conversions, t.Sessions)
		out.Conversions = &conversions
		out.ConversionRate = &rate
	}
	if q.Value != nil {
		value := t.Value.Value()
		out.Value = &value
	}
	if t.Sessions == 0 {
		return out
	}
	n := float64(t.Sessions)
	mean := float64(t.Duration) / n / 1e6
	events := float64(t.Events) / n
	bounce := float64(t.Bounces) / n
	median := kernel.QuantilesOf(t.Durations, 0.5)[0] / 1e6
	out.MeanDuration = &mean
	out.MedianDuration = &median
	out.MeanEvents = &events
	out.BounceRate = &bounce
	if out.Value != nil {
		perSession := *out.Value / n
		out.ValuePerSession = &perSession
	}
	return out
}
