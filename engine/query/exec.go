package query

import (
	"context"
	"fmt"
	"maps"
	"math"
	"runtime"
	"slices"
	"sort"
	"sync"
	"sync/atomic"
	"time"

	"spoor/engine"
	"spoor/engine/erasure"
	"spoor/engine/query/parser"
	"spoor/engine/query/scan"
	"spoor/index"
	"spoor/segment"
)

// exec is one run of a query.
type exec struct {
	e        *Engine
	ctx      context.Context
	q        *parser.Query
	view     *engine.View
	units    scan.Identity // what the query counts: persons, or accounts
	loc      *time.Location
	now      time.Time
	from, to int64 // the queried range, microseconds
	// until, if not 0, hides later events, which the range in a comparison had not seen either.
	until   int64
	least   int                   // persons that each number must be about; 0 shows all
	hidden  SmallGroups           // because of least
	partial string                // what partials depend on beside the rows; "" to keep none
	minKept int                   // rows of a range for which it is worth it
	nesting int                   // depth of cohorts that refer to others
	cohorts map[string]index.Bits // members, by name or definition
	traits  *traits

	firstRows map[string]*scan.Filter // of selections with `first time`, by their text

	dropGoneFiles sync.Once // from Engine.merged

	masks struct {
		sync.Mutex
		of map[*segment.Section]erasure.Mask
	}

	common struct { // see commonFilter
		once   sync.Once
		filter *scan.Filter
		err    error
	}

	by struct { // of the breakdown
		once   sync.Once
		fields []scan.Field
	}

	days     []dayData
	names    map[string]uint32 // number of each event name
	nameList []string
	warned   sync.Mutex // guards warnings
	warnings []string
	counters counters
	read0    int64 // bytes that the segments had read before the query

	id         string // in the list of running queries
	began      time.Time
	rec        *stageRecorder
	sels       []*selection // all selections of the query
	orderTests []orderTest
	// numericMeasures are those of the query.
	numericMeasures []numericMeasure
	looked          scan.Times // time range that was read
	strategy        string     // of a funnel, for explain
}

// traits are the values of people that a query has read. Inner queries share them.
type traits struct {
	sync.Mutex // workers read traits, too
	byField    map[string]*scan.Trait
	err        error // of a trait that could not be read; it is empty
}

// dayData is the files with events of a day, oldest first.
type dayData struct {
	day   int32
	files []dayFile
}

type dayFile struct {
	r        *segment.Reader
	sections []segment.Section
	merged   *mergedInFile // see exec.mergedIn
}

func (e *Engine) newExec(ctx context.Context, q *parser.Query, view *engine.View) (*exec, error) {
	loc := q.Location()
	x := &exec{e: e, ctx: ctx, q: q, view: view, units: view.Identity, loc: loc, names: map[string]uint32{}}
	x.traits = &traits{byField: map[string]*scan.Trait{}}
	if q.Counting != nil {
		x.units = x.accounts(q.Counting)
	}
	x.now = e.now()
	x.from, x.to = q.Times(x.now)
	byDay := map[int32]int{}
	for _, r := range view.Segments {
		x.read0 += r.BytesRead()
		r.Days(func(day int32, sections []segment.Section) {
			i, ok := byDay[day]
			if !ok {
				i = len(x.days)
				byDay[day] = i
				x.days = append(x.days, dayData{day: day})
			}
			x.days[i].files = append(x.days[i].files, dayFile{r, sections, &mergedInFile{}})
			for s := range sections {
				if view.Gone(&sections[s]) {
					continue
				}
				if _, ok := x.names[sections[s].Event()]; !ok {
					x.names[sections[s].Event()] = uint32(len(x.nameList))
					x.nameList = append(x.nameList, sections[s].Event())
				}
			}
		})
	}
	slices.SortFunc(x.days, func(a, b dayData) int { return int(a.day) - int(b.day) })
	return x, nil
}

// newInner returns another query that the result of this one needs, on the same view and at the same time.
func (x *exec) newInner(q *parser.Query) (*exec, error) {
	inner, err := x.e.newExec(x.ctx, q, x.view)
	if err != nil {
		return nil, err
	}
	inner.now = x.now
	inner.from, inner.to = q.Times(x.now)
	inner.nesting = x.nesting
	inner.traits = x.traits
	return inner, nil
}

// daysOf returns the days with times in a range.
func (x *exec) daysOf(times scan.Times) []dayData {
	if times.From >= times.To {
		return nil
	}
	if x.looked == (scan.Times{}) {
		x.looked = times
	}
	x.looked = scan.Times{From: min(x.looked.From, times.From), To: max(x.looked.To, times.To)}
	lo, hi := segment.Day(times.From), segment.Day(times.To-1)
	i, _ := slices.BinarySearchFunc(x.days, lo, func(d dayData, day int32) int { return int(d.day) - int(day) })
	j, _ := slices.BinarySearchFunc(x.days, hi+1, func(d dayData, day int32) int { return int(d.day) - int(day) })
	return x.days[i:j]
}

// selection is a compiled parser.EventSel.
type selection struct {
	alts []alternative
	// conditions are those that all events of the selection meet.
	conditions []parser.Expr
}

type alternative struct {
	any   bool
	name  string
	where *scan.Filter
	// except, if not nil, selects events that the alternative leaves out.
	except *selection
}

// filter returns the filter for events of a name; ok is false if the alternative takes none of them.
func (a *alternative) filter(name string) (where *scan.Filter, ok bool) {
	if !a.any && a.name != name {
		return nil, false
	}
	if a.except == nil {
		return a.where, true
	}
	except, some := a.except.match(name)
	switch {
	case !some:
		return a.where, true
	case except == nil:
		return nil, false
	}
	return scan.And(a.where, scan.Not(except)), true
}

// selects compiles a selection, including the `where` and `user` clauses of the query.
func (x *exec) selects(sel *parser.EventSel) (*selection, error) {
	common, err := x.commonFilter()
	if err != nil {
		return nil, err
	}
	s := &selection{conditions: []parser.Expr{sel.Where, x.q.Where, sel.FirstWhere}}
	if len(sel.Alternatives) == 1 {
		s.conditions[0] = sel.Predicate(0)
	}
	for i := range sel.Alternatives {
		m := &sel.Alternatives[i]
		predicate := sel.Predicate(i)
		if scan.AboutMembers(predicate) && scan.AboutMembers(x.q.Where) {
			predicate = parser.Conjoin(predicate, x.q.Where) // of one member
		}
		own, err := x.filter(predicate)
		if err != nil {
			return nil, err
		}
		if _, known := x.names[m.Name]; !m.Any && !known {
			x.warn("no event is named %q%s", m.Name, nearest(m.Name, maps.Keys(x.names)))
		}
		s.alts = append(s.alts, alternative{any: m.Any, name: m.Name, where: scan.And(own, common)})
		x.noteOrderTests(sel.Predicate(i), s.alts[i])
		x.noteOrderTests(x.q.Where, s.alts[i])
	}
	if sel.First {
		if err := x.keepFirst(s, sel); err != nil {
			return nil, err
		}
	}
	x.sels = append(x.sels, s)
	return s, nil
}

// reach returns the time range of the events that can change the result.
func (x *exec) reach() (t scan.Times) {
	t.From, t.To = x.q.Reach(x.now)
	return t
}

// rowsIn counts the rows of the days in a time range.
func (x *exec) rowsIn(times scan.Times) (rows int64) {
	x.eachSection(times, func(s *segment.Section) { rows += int64(s.Rows()) })
	return rows
}

func (x *exec) eachSection(times scan.Times, f func(s *segment.Section)) {
	for d := range x.days {
		first := int64(x.days[d].day) * segment.MicrosPerDay
		if first >= times.To || first+segment.MicrosPerDay <= times.From {
			continue
		}
		for _, file := range x.days[d].files {
			for i := range file.sections {
				f(&file.sections[i])
			}
		}
	}
}

func (x *exec) blocksIn(times scan.Times) (blocks int64) {
	x.eachSection(times, func(s *segment.Section) { blocks += int64(s.Blocks()) })
	return blocks
}

// cacheKey returns a key that changes whenever the result can: it has the query with absolute times, the files in
// its reach and the version of the identity graph. Funnels depend on how far the data goes, too.
//
// Rows in memory have no stable name. If there are any in reach, or if the query depends on names, traits or
// cohorts, the key has the log index instead.
func (x *exec) cacheKey(depends parser.Dependencies) string {
	text := x.q.Resolved(x.now)
	if x.least > 0 {
		text += fmt.Sprintf("\nat least %d persons", x.least)
	}
	if depends&parser.OnCohorts != 0 { // its time range moves
		text += x.now.Format("\n2006-01-02T15:04")
	}
	all := depends&(parser.OnNames|parser.OnTraits|parser.OnCohorts|parser.OnPersonValues) != 0
	key := fmt.Appendf(nil, "%s\n%s %d", text, x.view.Fingerprint(), x.currentPeriod())
	if x.q.Kind == parser.KindFunnel {
		key = fmt.Appendf(key, " %d", x.view.DataThrough)
	}
	reach := x.reach()
	if depends&parser.OnFirstTime != 0 { // any earlier event can be the first
		reach.From = math.MinInt64
	}
	for _, r := range x.view.Segments {
		near := false
		r.Days(func(day int32, _ []segment.Section) {
			first := int64(day) * segment.MicrosPerDay
			near = near || first < reach.To && first+segment.MicrosPerDay > reach.From
		})
		if !near {
			continue
		}
		if all = all || !engine.IsFile(r); all {
			break
		}
		key = fmt.Appendf(key, " %s", r.Name())
	}
	if all {
		return fmt.Sprintf("%s\n@%d %d", text, x.view.AppliedIndex, x.currentPeriod())
	}
	return string(key)
}

// parts returns the sections of a day that can contain selected events, oldest first.
func (x *exec) parts(d *dayData, sel *selection, times scan.Times) ([]scan.Part, error) {
	var out []scan.Part
	for f := range d.files {
		secs := d.files[f].sections
		first := 0 // index of secs[0] in the day
		if len(sel.alts) == 1 && !sel.alts[0].any {
			name := sel.alts[0].name
			i := sort.Search(len(secs), func(i int) bool { return secs[i].Event() >= name })
			if i == len(secs) || secs[i].Event() != name {
				continue
			}
			secs, first = secs[i:i+1], i
		}
		for i := range secs {
			s := &secs[i]
			where, ok := sel.match(s.Event())
			if !ok || s.MaxTime() < times.From || s.MinTime() >= times.To {
				continue
			}
			mask, err := x.mask(s)
			if err != nil {
				return nil, err
			}
			if mask.All {
				continue
			}
			where, some, err := scan.And(mask.Where, where).In(s)
			if err != nil {
				return nil, err
			}
			if !some {
				continue
			}
			merged, err := x.mergedIn(&d.files[f])
			if err != nil {
				return nil, err
			}
			out = append(out, scan.Part{S: s, Where: where, Merged: merged.few.Section(first + i), Remap: merged.many})
		}
	}
	return out, nil
}

// mask returns which rows of a section are erased.
func (x *exec) mask(s *segment.Section) (erasure.Mask, error) {
	if x.view.Whole() {
		return x.view.Mask(s)
	}
	x.masks.Lock()
	defer x.masks.Unlock()
	m, ok := x.masks.of[s]
	if ok {
		return m, nil
	}
	m, err := x.view.Mask(s)
	if err == nil {
		if x.masks.of == nil {
			x.masks.of = map[*segment.Section]erasure.Mask{}
		}
		x.masks.of[s] = m
	}
	return m, err
}

// and returns the events of a selection that also pass a filter, which is tested first.
func (s *selection) and(f *scan.Filter) *selection {
	both := &selection{alts: slices.Clone(s.alts), conditions: s.conditions}
	for i := range both.alts {
		both.alts[i].where = scan.And(f, both.alts[i].where)
	}
	return both
}

// match returns the filter for events of a name. ok is false if none of them is selected.
func (s *selection) match(name string) (where *scan.Filter, ok bool) {
	var filters []*scan.Filter
	for i := range s.alts {
		f, ok := s.alts[i].filter(name)
		if !ok {
			continue
		}
		if f == nil {
			return nil, true
		}
		filters = append(filters, f)
	}
	if len(filters) == 0 {
		return nil, false
	}
	return scan.Or(filters...), true
}

func (x *exec) warn(format string, args ...any) {
	w := fmt.Sprintf(format, args...)
	x.warned.Lock()
	defer x.warned.Unlock()
	if !slices.Contains(x.warnings, w) {
		x.warnings = append(x.warnings, w)
	}
}

// lastWarnings warns of `last 3m` in a query that looks for months. Live views have short periods, or round numbers of
// minutes without any.
func (x *exec) lastWarnings() []string {
	minutes := x.q.Range.Last / parser.Minute
	isLive := minutes%5 == 0 || minutes > 24
	if every := x.q.Every; !every.IsZero() {
		isLive = !every.FollowsCalendar() && every.Duration() < parser.Day
	}
	if isLive || minutes == 0 || minutes >= 60 || x.q.Range.Last%parser.Minute != 0 {
		return nil
	}
	return []string{fmt.Sprintf("`last %dm` is %s; for months, write `last %s`", minutes, plural(minutes, "minute"), plural(minutes, "month"))}
}

func plural(n int64, unit string) string {
	if n == 1 {
		return "1 " + unit
	}
	return fmt.Sprintf("%d %ss", n, unit)
}

// ranges divides the persons among the workers, with about the same number of rows each.
func (x *exec) ranges(days []dayData, sels ...*selection) ([]scan.Persons, error) {
	return x.split(x.rangesByDay(days, sels...), days, sels...)
}

// keysPerRow is how many keys take as much memory as one of Limits.Rows.
const keysPerRow = 4

// rangesByDay returns the number of ranges with which all workers are busy, and each can hold the keys of a day in memory.
func (x *exec) rangesByDay(days []dayData, sels ...*selection) int {
	return max(x.e.limits.Workers, rowsOfLargest(days, sels...)/max(keysPerRow*x.e.limits.Rows, 1)+1)
}

// gatherRanges divides the persons so that a worker can hold the events of a range in memory.
func (x *exec) gatherRanges(days []dayData, sels ...*selection) ([]scan.Persons, error) {
	return x.split(max(x.e.limits.Workers, rowsOf(days, sels...)/max(x.e.limits.Rows, 1)+1), days, sels...)
}

// rowsOf returns the number of events with the names of some selections.
func rowsOf(days []dayData, sels ...*selection) int {
	rows := 0
	for d := range days {
		for f := range days[d].files {
			for s := range days[d].files[f].sections {
				section := &days[d].files[f].sections[s]
				if slices.ContainsFunc(sels, func(sel *selection) bool {
					_, ok := sel.match(section.Event())
					return ok
				}) {
					rows += section.Rows()
				}
			}
		}
	}
	return rows
}

// rowsOfLargest is rowsOf for the day that has most.
func rowsOfLargest(days []dayData, sels ...*selection) (rows int) {
	for d := range days {
		rows = max(rows, rowsOf(days[d:d+1], sels...))
	}
	return rows
}

// split divides the persons into at most so many ranges with about the same number of rows.
func (x *exec) split(workers int, days []dayData, sels ...*selection) ([]scan.Persons, error) {
	persons := uint32(x.units.Persons())
	if workers = min(workers, int(persons)/2); workers < 2 {
		return []scan.Persons{{Lo: 0, Hi: persons}}, nil
	}
	var sample []uint32
	for d := range days {
		for f := range days[d].files {
			secs := days[d].files[f].sections
			for i := range secs {
				wanted := false
				for _, sel := range sels {
					_, ok := sel.match(secs[i].Event())
					wanted = wanted || ok && !x.view.Gone(&secs[i])
				}
				if !wanted {
					continue
				}
				b, err := secs[i].BlockPersons()
				if err != nil {
					return nil, err
				}
				sample = append(sample, b...)
			}
		}
	}
	slices.Sort(sample)
	out := make([]scan.Persons, 0, workers)
	lo := uint32(0)
	for w := 1; w < workers; w++ {
		hi := uint32(uint64(persons) * uint64(w) / uint64(workers))
		if len(sample) >= 8*workers {
			hi = sample[len(sample)*w/workers]
		}
		if hi > lo {
			out = append(out, scan.Persons{Lo: lo, Hi: hi})
			lo = hi
		}
	}
	return append(out, scan.Persons{Lo: lo, Hi: persons}), nil
}

// parallel calls f for each range on all workers and waits. After an error, it starts no further range.
func (x *exec) parallel(ranges []scan.Persons, f func(i int, w *scan.Worker) error) error {
	if len(ranges) == 0 {
		return nil
	}
	errs := make([]error, len(ranges))
	var next atomic.Int32
	var failed atomic.Bool
	work := func() {
		w := x.e.workers.Get().(*scan.Worker)
		w.Stop = x.rest
		defer func() {
			w.Stop = nil
			x.e.workers.Put(w)
		}()
		for !failed.Load() {
			i := int(next.Add(1)) - 1
			if i >= len(ranges) {
				return
			}
			if errs[i] = f(i, w.For(ranges[i], x.units)); errs[i] != nil {
				failed.Store(true)
			}
			x.counters.took(w.TakeBlocks())
		}
	}
	before := x.counters.rows.Load()
	x.rec.Stage("prepare", 0, 0)
	workers := x.shares(ranges)
	var wg sync.WaitGroup
	for range workers - 1 {
		wg.Go(work)
	}
	work()
	wg.Wait()
	x.rec.Stage("sweep", x.counters.rows.Load()-before, workers)
	for _, err := range errs {
		if err != nil {
			return err
		}
	}
	return nil
}

// shares returns how many workers share some ranges.
func (x *exec) shares(ranges []scan.Persons) int { return min(len(ranges), max(x.e.limits.Workers, 1)) }

// inShares is parallel for results that are too large to keep one for each range. Each worker gets a share of neighbouring ranges,
// always the same ones, and calls f with them in order.
func (x *exec) inShares(ranges []scan.Persons, f func(share int, w *scan.Worker) error) error {
	shares := x.shares(ranges)
	return x.parallel(make([]scan.Persons, shares), func(share int, w *scan.Worker) error {
		for _, r := range ranges[share*len(ranges)/shares : (share+1)*len(ranges)/shares] {
			if err := f(share, w.For(r, x.units)); err != nil {
				return err
			}
		}
		return nil
	})
}

// rest lets others use the processor, such as requests with events, which need it for microseconds. Without it, they would wait
// for 10 ms at each step. It returns an error if the query was cancelled.
func (x *exec) rest() error {
	runtime.Gosched()
	return x.ctx.Err()
}

func (x *exec) statistics(start time.Time) Stats {
	s := Stats{
		RowsScanned: x.counters.rows.Load(), BlocksRead: x.counters.keyBlocks.Load() + x.counters.blocks.Load(),
		Segments: len(x.view.Segments),
	}
	for _, r := range x.view.Segments {
		s.BytesRead += r.BytesRead()
	}
	s.BytesRead -= x.read0
	s.BlocksSkipped = max(0, x.blocksIn(x.looked)-x.counters.keyBlocks.Load())
	s.Partitions = len(x.daysOf(scan.Times{From: x.from, To: x.to}))
	s.ElapsedMS = milliseconds(start)
	return s
}

// divide returns the periods of a time range.
func (x *exec) divide(every parser.Interval, from, to int64) (*timeBuckets, error) {
	b, ok := divideTime(every, from, to, x.loc, x.e.limits.Buckets)
	if !ok {
		return nil, failf(ErrTooMuch, "the range has more than %d periods of %s; use a longer period or a shorter range", x.e.limits.Buckets, every)
	}
	return b, nil
}
