package query

import (
	"cmp"
	"slices"
	"sync"

	"spoor/engine/query/kernel"
	"spoor/engine/query/parser"
	"spoor/engine/query/scan"
	"spoor/engine/value"
)

// SessionsResult is the result of a query for sessions.
type SessionsResult struct {
	Common
	SessionsTotals
	By     []string        `json:"by,omitempty"`
	Points []SessionsPoint `json:"points,omitempty"`
	Groups []SessionsGroup `json:"groups,omitempty"`
	// Previous has the numbers of the range that `compare` compares with.
	Previous *PreviousSessions `json:"previous,omitempty"`
}

// PreviousSessions describes the sessions of another time range.
type PreviousSessions struct {
	TimeRange
	SessionsTotals
	Points []SessionsPoint `json:"points,omitempty"`
	Groups []SessionsGroup `json:"groups,omitempty"`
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

// SessionsPoint describes the sessions that began in the period at T.
type SessionsPoint struct {
	T string `json:"t"`
	SessionsTotals
	// InProgress marks a period that is not over, so that its numbers can still change.
	InProgress bool `json:"in_progress,omitempty"`

	hidden hiddenNumbers // all together
}

// SessionsGroup describes the sessions with these values: the first ones in a session, or the last ones.
type SessionsGroup struct {
	Key   []any `json:"key"`
	Other bool  `json:"other,omitempty"`
	SessionsTotals
	Points []SessionsPoint `json:"points,omitempty"`
}

// sessionCell describes the sessions of one group and period.
type sessionCell struct {
	kernel.SessionTotals
	others      int // sessions that `with` or `without` leaves out
	conversions int
	value       kernel.Sum
	// Persons with a conversion, and a value if the query adds them up; and those of others.
	buyers, strangers kernel.OrdinalSet
}

func (c *sessionCell) merge(o *sessionCell) {
	c.SessionTotals.Merge(&o.SessionTotals)
	c.others += o.others
	c.conversions += o.conversions
	c.value.Merge(o.value)
	c.buyers.Merge(&o.buyers)
	c.strangers.Merge(&o.strangers)
}

func (x *exec) sessions() (Result, error) {
	a, err := x.sessionsInRange()
	if err != nil || x.q.Comparison == nil {
		return a, err
	}
	previous, times, err := x.previous()
	if err != nil {
		return nil, err
	}
	earlier, err := previous.sessionsInRange()
	if err != nil {
		return nil, err
	}
	a.Previous = &PreviousSessions{times, earlier.SessionsTotals, earlier.Points, earlier.Groups}
	return a, nil
}

func (x *exec) sessionsInRange() (*SessionsResult, error) {
	b, err := x.divide(x.q.Every, x.from, x.to)
	if err != nil {
		return nil, err
	}
	sel, err := x.selects(&everyEvent)
	if err != nil {
		return nil, err
	}
	conditions, err := x.newSessionConditions()
	if err != nil {
		return nil, err
	}
	times, err := x.sessionTimes(sel, x.q.Sessions.Gap, x.q.Sessions.Max)
	if err != nil {
		return nil, err
	}
	days := x.daysOf(times)
	var parts []sessionPart
	onlyTimes := len(x.q.By) == 0 && len(conditions.sels) == 0
	if onlyTimes && kernel.InPieces(x.q.Sessions.Gap, x.q.Sessions.Max) {
		parts, err = x.sessionsByDay(b, days, sel, times)
	} else {
		parts, err = x.sessionsByPerson(b, days, sel, conditions, times)
	}
	if err != nil {
		return nil, err
	}
	a := &SessionsResult{}
	groups := scan.NewTuples(len(x.q.By))
	var cells [][]sessionCell
	for _, p := range parts {
		for tag, c := range p.cells {
			if !slices.ContainsFunc(c, func(t sessionCell) bool { return t.Sessions+t.others > 0 }) {
				continue
			}
			g := uint32(0)
			if len(x.q.By) > 0 {
				g = groups.Import(p.groups, uint32(tag))
			}
			if int(g) == len(cells) {
				cells = append(cells, x.sessionCells(b))
			}
			for i := range c {
				cells[g][i].merge(&c[i])
			}
		}
	}
	keys := make([][]any, len(cells))
	for g := range keys {
		if len(x.q.By) > 0 {
			keys[g] = groups.Values(uint32(g))
		}
	}
	x.sessionsResult(a, b, keys, cells)
	return a, nil
}

var everyEvent = parser.EventSel{Alternatives: []parser.EventMatch{{Any: true}}}

// sessionConditions are what a query asks about the events of each session: a selection for each `with` and
// `without`, and for `goal`.
type sessionConditions struct {
	sels          []*selection
	with, without uint64 // bits of kernel.Session.Met
	goal          uint64 // 0 without the clause
	value         *scan.Field
}

func (x *exec) newSessionConditions() (*sessionConditions, error) {
	q := x.q.Sessions
	c := &sessionConditions{}
	add := func(of *parser.EventSel) (bit uint64, err error) {
		sel, err := x.selects(of)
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
		goal := c.sels[len(c.sels)-1]
		field := x.field(q.Value)
		field.Keep = x.keptMembers(field.ArrayPath(), goal)
		c.value = &field
		x.noteNumericMeasure(q.Value, goal)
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
	keys  []scan.Keys // by condition
	marks []kernel.Marks
}

func newSessionMarks(c *sessionConditions) *sessionMarks {
	return &sessionMarks{
		sessionConditions: c, keys: make([]scan.Keys, len(c.sels)), marks: make([]kernel.Marks, len(c.sels)),
	}
}

func (m *sessionMarks) read(x *exec, w *scan.Worker, d *dayData, times scan.Times) ([]kernel.Marks, error) {
	for i, sel := range m.sels {
		parts, err := x.parts(d, sel, times)
		if err != nil {
			return nil, err
		}
		hasValue := m.value != nil && m.goal == 1<<i
		if err := w.Keys(d.day, parts, times, hasValue, &m.keys[i]); err != nil {
			return nil, err
		}
		x.counters.rows.Add(int64(len(m.keys[i].K)))
		m.marks[i].Keys = m.keys[i].K
		if hasValue {
			if m.marks[i].Values, err = w.Numbers(parts, &m.keys[i], *m.value, m.marks[i].Values); err != nil {
				return nil, err
			}
		}
	}
	return m.marks, nil
}

// sessionPart is the result of one worker: totals by group and period.
type sessionPart struct {
	cells  [][]sessionCell
	groups *scan.Tuples // nil without a breakdown
}

// sessionsByPerson reads all days for one range of persons after the other.
func (x *exec) sessionsByPerson(b *timeBuckets, days []dayData, sel *selection, conditions *sessionConditions,
	times scan.Times,
) ([]sessionPart, error) {
	ranges, err := x.split(max(x.e.limits.Workers, x.timelinesFor(rowsOfLargest(days, sel))), days, sel) // a worker holds the rows of one day
	if err != nil {
		return nil, err
	}
	parts := make([]sessionPart, x.shares(ranges))
	for i := range parts {
		parts[i].groups = scan.NewTuples(len(x.q.By))
	}
	return parts, x.inShares(ranges, func(share int, w *scan.Worker) error {
		p := &parts[share]
		add := func(s *kernel.Session) {
			if !x.beginsInRange(s.Start) {
				return
			}
			for int(s.Tag) >= len(p.cells) {
				p.cells = append(p.cells, x.sessionCells(b))
			}
			cell := &p.cells[s.Tag][b.Of(s.Start)]
			if !conditions.meets(s) {
				cell.others++
				if x.least > 0 {
					cell.strangers.Add(s.Person)
				}
				return
			}
			cell.Add(s.Person, s.End-s.Start, s.Events)
			if s.Met&conditions.goal != 0 {
				value := kernel.Sum{Total: s.Value, Lost: s.Lost}
				cell.value.Merge(value)
				if least := x.q.Sessions.AtLeast; least == 0 || value.Value() >= float64(least) {
					cell.conversions++
					if x.least > 0 && (conditions.value == nil || s.Value != 0) {
						cell.buyers.Add(s.Person)
					}
				}
			}
		}
		s := kernel.NewSessions(x.q.Sessions.Gap, x.q.Sessions.Max, w.Persons.Lo, w.Persons.Hi, add)
		if len(x.q.By) > 0 {
			s.Fold = x.sessionKeys(p.groups)
			s.Complete = p.groups.Complete
		}
		return x.sweepSessions(w, days, sel, newSessionMarks(conditions), times, p.groups, s)
	})
}

// sessionKeys returns the function that finds the group of a session: the first value that the session has for each
// field of the breakdown, or the last one.
func (x *exec) sessionKeys(groups *scan.Tuples) func(key, next uint32) uint32 {
	atLast := make([]bool, len(x.q.By))
	for i := range x.q.By {
		atLast[i] = x.q.By[i].Step == parser.AtLast
	}
	return func(key, next uint32) uint32 { return groups.Fold(key, next, atLast) }
}

// sessionBy returns the names of the breakdown of sessions or paths.
func (x *exec) sessionBy() (names []string) {
	for _, by := range x.q.By {
		name := by.String()
		if by.Step == parser.AtLast {
			name += " at last"
		}
		names = append(names, name)
	}
	return names
}

func (x *exec) sweepSessions(w *scan.Worker, days []dayData, sel *selection, marks *sessionMarks, times scan.Times,
	groups *scan.Tuples, s *kernel.Sessions,
) error {
	var tags []uint32
	fields := x.byFields()
	err := x.eachTimeline(w, days, sel, times, len(fields) > 0, func(d *dayData, files []scan.DayFile, line *scan.Timeline) (err error) {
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
		s.Day(d.day, line.K, tags, met)
		return nil
	})
	if err != nil {
		return err
	}
	s.End()
	return nil
}

// eachTimeline calls each with the selected rows of the worker's persons, day by day. withRows says where they are in
// the files, to read their fields.
func (x *exec) eachTimeline(w *scan.Worker, days []dayData, sel *selection, times scan.Times, withRows bool,
	each func(d *dayData, files []scan.DayFile, line *scan.Timeline) error,
) error {
	var line scan.Timeline
	for i := range days {
		if err := x.ctx.Err(); err != nil {
			return err
		}
		files, err := x.timelineFiles(&days[i], sel, times)
		if err != nil {
			return err
		}
		if err := w.Timeline(files, times, withRows, &line); err != nil {
			return err
		}
		x.counters.rows.Add(int64(len(line.K)))
		if err := each(&days[i], files, &line); err != nil {
			return err
		}
	}
	return nil
}

// sessionSweep has the buffers and totals of a worker.
type sessionSweep struct {
	cells []sessionCell
	emit  kernel.Emit
	line  scan.Timeline
}

func (x *exec) newSessionSweep(b *timeBuckets) *sessionSweep {
	s := &sessionSweep{cells: x.sessionCells(b)}
	only := &s.cells[0]
	s.emit = func(person uint32, start, end int64, events int) {
		if !x.beginsInRange(start) {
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

// beginsInRange reports whether a session that begins at start counts.
func (x *exec) beginsInRange(start int64) bool { return x.from <= start && start < x.to }

// sessionsByDay divides each day into sessions on its own. Days can be read in any order, and each section only
// once. Sessions near midnight are joined afterwards.
func (x *exec) sessionsByDay(b *timeBuckets, days []dayData, sel *selection, times scan.Times) ([]sessionPart, error) {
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
		stitch = kernel.NewStitch(x.q.Sessions.Gap, middle.emit)
		all    = []*sessionSweep{middle}
	)
	err = x.parallel(ranges, func(i int, w *scan.Worker) error {
		mu.Lock()
		if len(free) == 0 {
			free = append(free, x.newSessionSweep(b))
			all = append(all, free[0])
		}
		s := free[len(free)-1]
		free = free[:len(free)-1]
		mu.Unlock()
		d, mine := of[i], &kernel.Pieces{}
		err := x.cutDay(w, d, sel, times, &s.line,
			func(p *kernel.Pieces) { p.Whole(d.day, x.q.Sessions.Gap, mine, s.emit) })
		if err != nil {
			return err
		}
		mu.Lock()
		defer mu.Unlock()
		free = append(free, s)
		for edges[i] = mine; next < len(edges) && edges[next] != nil; next++ {
			stitch.Add(of[next].day, edges[next])
			edges[next] = nil
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	stitch.End()
	parts := make([]sessionPart, len(all))
	for i, s := range all {
		parts[i].cells = [][]sessionCell{s.cells}
	}
	return parts, nil
}

// cutDay calls each with the events of a day, divided where a pause begins.
func (x *exec) cutDay(w *scan.Worker, d *dayData, sel *selection, times scan.Times, line *scan.Timeline,
	each func(*kernel.Pieces),
) error {
	if err := x.ctx.Err(); err != nil {
		return err
	}
	files, err := x.timelineFiles(d, sel, times)
	if err != nil {
		return err
	}
	gap, rows := x.q.Sessions.Gap, int64(0)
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
	x.counters.rows.Add(rows)
	return nil
}

// timelinesFor returns into how many ranges of persons the rows of a day are divided. Merging the files of a day takes another
// copy of its rows.
func (x *exec) timelinesFor(rows int) int { return 2*rows/max(x.e.limits.Rows, 1) + 1 }

// dayRanges returns one range of persons per day, or several if the day is large or there are fewer days than
// workers. of has the day of each range.
func (x *exec) dayRanges(days []dayData, sel *selection) (ranges []scan.Persons, of []*dayData, err error) {
	share := 0 // ranges per day, so that all workers are busy
	if len(days) > 0 {
		share = (2*x.e.limits.Workers + len(days) - 1) / len(days)
	}
	if x.e.limits.Workers < 2 {
		share = 1
	}
	for d := range days {
		some, err := x.split(max(share, x.timelinesFor(rowsOf(days[d:d+1], sel))), days[d:d+1], sel)
		if err != nil {
			return nil, nil, err
		}
		for _, r := range some {
			ranges, of = append(ranges, r), append(of, &days[d])
		}
	}
	return ranges, of, nil
}

// timelineFiles prepares the files of a day for reading the selected events in order.
func (x *exec) timelineFiles(d *dayData, sel *selection, times scan.Times) ([]scan.DayFile, error) {
	stepFiles, err := x.dayFiles(d, []*selection{sel}, nil, false, times)
	if err != nil {
		return nil, err
	}
	files := make([]scan.DayFile, len(stepFiles))
	for f := range stepFiles {
		files[f] = stepFiles[f].DayFile
		for i := range files[f].Take {
			if files[f].Take[i].Rows {
				where, _ := sel.match(files[f].Sections[i].Event())
				files[f].Take[i].Where = scan.And(files[f].Take[i].Where, where)
			}
		}
	}
	return files, nil
}

// dayFiles prepares the files of a day: which rows to read, and which steps they match.
func (x *exec) dayFiles(d *dayData, sels, voids []*selection, everything bool,
	times scan.Times,
) ([]scan.StepFile, error) {
	var out []scan.StepFile
	for fi := range d.files {
		f := scan.StepFile{DayFile: scan.DayFile{R: d.files[fi].r, Day: d.day, Sections: d.files[fi].sections}}
		f.Take, f.Steps = make([]scan.Take, len(f.Sections)), make([][]scan.StepFilter, len(f.Sections))
		wanted := false
		for i := range f.Sections {
			s := &f.Sections[i]
			if s.MaxTime() < times.From || s.MinTime() >= times.To {
				continue
			}
			mask, err := x.mask(s)
			if err != nil {
				return nil, err
			}
			if mask.All {
				continue
			}
			f.Take[i].Mark, f.Take[i].Where = x.names[s.Event()], mask.Where
			for k, sel := range sels {
				if where, ok := sel.match(s.Event()); ok {
					f.Steps[i] = append(f.Steps[i], scan.StepFilter{Step: k, Where: where})
				}
			}
			for k, sel := range voids {
				if where, ok := sel.match(s.Event()); ok {
					f.Steps[i] = append(f.Steps[i], scan.StepFilter{Step: k, Void: true, Where: where})
				}
			}
			if len(f.Steps[i]) > 0 || everything {
				f.Take[i].Rows, wanted = true, true
				if everything {
					common, err := x.commonFilter()
					if err != nil {
						return nil, err
					}
					f.Take[i].Where = scan.And(mask.Where, common)
				}
			}
		}
		if wanted {
			merged, err := x.mergedIn(&d.files[fi])
			if err != nil {
				return nil, err
			}
			f.Merged, f.Remap = merged.few, merged.many
			out = append(out, f)
		}
	}
	return out, nil
}

func (x *exec) sessionsResult(a *SessionsResult, b *timeBuckets, keys [][]any, cells [][]sessionCell) {
	all := x.sessionCells(b)
	sizes := make([][2]int, len(keys)) // sessions, and those that `with` or `without` leaves out
	for g := range cells {
		for i := range cells[g] {
			sizes[g][0] += cells[g][i].Sessions
			sizes[g][1] += cells[g][i].others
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
	if len(x.q.By) == 0 {
		return
	}
	a.By = x.sessionBy()
	order := make([]int, len(keys))
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(i, j int) int {
		return cmp.Or(sizes[j][0]-sizes[i][0], sizes[j][1]-sizes[i][1], value.CompareKeys(keys[i], keys[j]))
	})
	listed, others := listGroups(x, order, func(g int) int { return personsOfSessions(cells[g]) })
	orderListed(x.q, listed, func(g int) []any { return keys[g] })
	for _, g := range listed {
		a.Groups = append(a.Groups, SessionsGroup{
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
		a.Groups = append(a.Groups, SessionsGroup{
			Key: otherKey(len(x.q.By)), Other: true, SessionsTotals: x.totals(rest),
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

func (x *exec) sessionPoints(b *timeBuckets, cells []sessionCell) []SessionsPoint {
	if x.q.Every.IsZero() {
		return nil
	}
	out := make([]SessionsPoint, len(cells))
	for i := range cells {
		out[i] = SessionsPoint{
			T: x.formatLocal(b.Starts[i]), SessionsTotals: x.totals(cells[i : i+1]),
			InProgress: x.inProgress(b, i),
		}
	}
	return out
}

func (x *exec) sessionCells(b *timeBuckets) []sessionCell {
	cells := make([]sessionCell, b.Len())
	for i := range cells {
		cells[i].Persons.N = x.units.Persons()
		cells[i].buyers.N = x.units.Persons()
		cells[i].strangers.N = x.units.Persons()
	}
	return cells
}

// totals describes the sessions of several periods.
func (x *exec) totals(cells []sessionCell) SessionsTotals {
	t := &cells[0]
	if len(cells) > 1 {
		t = &sessionCell{}
		for i := range cells {
			t.merge(&cells[i])
		}
	}
	out := SessionsTotals{Sessions: t.Sessions, Users: t.Persons.Count(), buyers: t.buyers.Count(), others: t.strangers.Count()}
	q := x.q.Sessions
	if len(q.With)+len(q.Without) > 0 {
		all := t.Sessions + t.others
		part := share(t.Sessions, all)
		out.AllSessions = &all
		out.Share = &part
	}
	if q.Goal != nil {
		conversions := t.conversions
		rate := share(conversions, t.Sessions)
		out.Conversions = &conversions
		out.ConversionRate = &rate
	}
	if q.Value != nil {
		value := t.value.Value()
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
