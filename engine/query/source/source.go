// Package source gives a query its events. It compiles selections and fields against a view, skips the days and sections that
// cannot matter, hides what was erased, divides the persons among workers, and hands their rows to a kind of query.
package source

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"
	"weak"

	"spoor/engine"
	"spoor/engine/erasure"
	"spoor/engine/query/budget"
	"spoor/engine/query/lru"
	"spoor/engine/query/parser"
	"spoor/engine/query/result"
	"spoor/engine/query/scan"
	"spoor/index"
	"spoor/segment"
)

// Store is the database that queries read.
type Store interface {
	View() (*engine.View, error)
	Document(kind, name string) (engine.Document, bool)
}

// Limits bound one query. query.DefaultLimits replace the zero value.
type Limits struct {
	Buckets int          // points of a series
	Groups  int          // distinct values of a breakdown
	Cache   int64        // bytes of results that are kept
	Rows    int          // about how many rows a worker holds, if it goes person by person
	Workers int          // goroutines; default GOMAXPROCS
	Memory  *budget.Pool // of all queries
}

// Shared is what all queries on a store share. It is safe for concurrent use.
type Shared struct {
	Limits Limits
	Kept   *lru.Cache[RowsKey, any] // values of ranges of rows; see package measure

	store        Store
	merged       *lru.Cache[fileDay, keptMerged]
	personValues personValueCache
	workers      sync.Pool // of *scan.Worker, for their buffers
}

// NewShared returns empty caches for a store.
func NewShared(store Store, limits Limits) *Shared {
	return &Shared{
		Limits: limits, store: store,
		Kept:         lru.New[RowsKey, any](limits.Cache),
		merged:       lru.New[fileDay, keptMerged](MergedCacheFactor * limits.Cache),
		personValues: personValueCache{maxBytes: PersonValuesFactor * int(limits.Cache)},
		workers:      sync.Pool{New: func() any { return &scan.Worker{} }},
	}
}

// Source gives one run of a query the rows that it selects. It knows no kind of result.
//
// Compile selections before workers start. Reading is then safe for concurrent use.
type Source struct {
	*Shared
	Calendar
	result.Guard
	Warnings

	Memory     *budget.Account // nil if nothing is counted
	View       *engine.View
	Units      scan.Identity // what the query counts: persons, or accounts
	Persons    scan.Persons  // the units that it reads: all, unless Restrict was called
	Days       []Day
	EventNames []string // by number
	// Until, if not 0, hides later events, which the range in a comparison had not seen either.
	Until int64

	KeptKey string // what the values of a range of rows depend on besides the rows; "" to keep none
	MinKept int    // rows of a range for which it is worth it

	// What was read, for statistics and explain.
	Counters    Counters
	BytesBefore int64 // that the segments had read before the query
	Stages      *StageRecorder
	Selections  []*Selection
	Looked      scan.Times
	Strategy    string // how the kind computes its result, if it has a choice

	ctx     context.Context
	names   map[string]uint32     // number of each event name
	nesting int                   // depth of cohorts that refer to others
	cohorts map[string]index.Bits // members, by name or definition
	traits  *traits

	firstRows       map[string]*scan.Filter // of selections with `first time`, by their text
	orderTests      []orderTest
	numericMeasures []numericMeasure
	dropGoneFiles   sync.Once // from Shared.merged

	// commonFilter is that of the `where` and `user` clauses. All sections and workers share it, and with it the automatons of
	// its regular expressions and what it knows of dictionaries.
	commonFilter func() (*scan.Filter, error)
	// ByFields returns the fields of the breakdown. Workers share them: to find one can take a query of its own.
	ByFields func() []scan.Field

	masks struct {
		sync.Mutex
		of map[*segment.Section]erasure.Mask
	}
}

// Open returns the source of a query on a view. now is the time of `last 7d` and other relative ranges.
func (s *Shared) Open(ctx context.Context, memory *budget.Account, q *parser.Query, view *engine.View, now time.Time) *Source {
	x := s.newSource(ctx, memory, q, view, now)
	x.listDays()
	return x
}

func (s *Shared) newSource(ctx context.Context, memory *budget.Account, q *parser.Query, view *engine.View, now time.Time) *Source {
	x := &Source{
		Shared: s, ctx: ctx, Memory: memory, View: view, Units: view.Identity,
		Calendar: Calendar{Query: q, Location: q.Location(), Now: now, maxPeriods: s.Limits.Buckets},
		Guard:    result.Guard{Limit: q.Limit},
		traits:   &traits{byField: map[string]*scan.Trait{}, memory: memory},
	}
	x.From, x.To = q.Times(now)
	x.commonFilter = sync.OnceValues(x.compileCommon)
	x.ByFields = sync.OnceValue(x.compileBy)
	if q.Counting != nil {
		x.Units = x.accounts(q.Counting)
	}
	x.Persons.Hi = uint32(x.Units.Persons())
	return x
}

// listDays finds the days and the event names of the view.
func (x *Source) listDays() {
	const fileBytes, nameBytes = 192, 80
	view, files := x.View, 0
	x.names = map[string]uint32{}
	byDay := map[int32]int{}
	for _, r := range view.Segments {
		x.BytesBefore += r.BytesRead()
		r.Days(func(day int32, sections []segment.Section) {
			files++
			i, ok := byDay[day]
			if !ok {
				i = len(x.Days)
				byDay[day] = i
				x.Days = append(x.Days, Day{Number: day})
			}
			x.Days[i].Files = append(x.Days[i].Files, DayFile{r, sections, &mergedInFile{}})
			for s := range sections {
				if view.Gone(&sections[s]) {
					continue
				}
				if _, ok := x.names[sections[s].Event()]; !ok {
					x.names[sections[s].Event()] = uint32(len(x.EventNames))
					x.EventNames = append(x.EventNames, sections[s].Event())
				}
			}
		})
	}
	slices.SortFunc(x.Days, func(a, b Day) int { return int(a.Number) - int(b.Number) })
	x.Memory.Reserve(files*fileBytes+len(x.names)*nameBytes, budget.Events)
}

// Restrict hides the events of all persons outside a range. Call it before anything is selected. Cohorts and the values
// of persons are still computed from all events.
func (x *Source) Restrict(to scan.Persons) {
	x.Persons.Hi = min(to.Hi, x.Persons.Hi)
	x.Persons.Lo = min(to.Lo, x.Persons.Hi)
}

// IsWhole reports whether the source has all persons.
func (x *Source) IsWhole() bool { return x.Persons == scan.Persons{Hi: uint32(x.Units.Persons())} }

// NewTuples returns an empty numbering of the combinations of n fields.
func (x *Source) NewTuples(n int) *scan.Tuples { return scan.NewTuples(n, x.Memory) }

// NewSets returns n empty sets of persons.
func (x *Source) NewSets(n int) []index.Bits {
	x.Memory.Reserve(n*(32+x.Units.Persons()/8), budget.Persons)
	sets := make([]index.Bits, n)
	for i := range sets {
		sets[i] = index.NewBits(x.Units.Persons())
	}
	return sets
}

// Err returns an error if the query was canceled. It includes budget.Account.Check.
func (x *Source) Err() error {
	x.Memory.Check()
	return x.ctx.Err()
}

// TraitErr returns the error of a trait that could not be read. Such a trait is empty, so check this before using a result.
func (x *Source) TraitErr() error { return x.traits.err }

// newInner returns another query that the result of this one needs, on the same view and at the same time.
func (x *Source) newInner(q *parser.Query) *Source {
	x.Memory.Check()
	inner := x.newSource(x.ctx, x.Memory, q, x.View, x.Now)
	if x.names != nil && q.Counting == nil && x.Query.Counting == nil { // days remember the merged persons or accounts
		inner.Days, inner.EventNames, inner.names = x.Days, x.EventNames, x.names
	} else {
		inner.listDays()
	}
	inner.nesting = x.nesting
	inner.traits = x.traits
	return inner
}

// Previous returns the same query for the range that `compare` compares with.
func (x *Source) Previous() (*Source, result.TimeRange) {
	from, to := x.Query.ComparedTimes(x.Now)
	q := *x.Query
	q.Comparison = nil
	q.Range = parser.Range{From: parser.Time{Micros: from}, To: parser.Time{Micros: to}}
	inner := x.newInner(&q)
	inner.Restrict(x.Persons)
	inner.Least = x.Least
	inner.Until = to + max(0, x.Now.UnixMicro()-x.To)
	return inner, result.TimeRange{From: x.FormatLocal(from), To: x.FormatLocal(to)}
}

// traits are the values of persons that a query has read. Inner queries share them.
type traits struct {
	sync.Mutex // workers read traits, too
	byField    map[string]*scan.Trait
	memory     *budget.Account
	err        error // of a trait that could not be read; it is empty
}

// Day is the files with events of a day, oldest first.
type Day struct {
	Number int32
	Files  []DayFile
}

// DayFile is the sections of a day in one file.
type DayFile struct {
	Reader   *segment.Reader
	Sections []segment.Section
	merged   *mergedInFile // see Source.mergedIn
}

// RowsKey names everything that the values of a range of rows depend on.
type RowsKey struct {
	Section  weak.Pointer[segment.Section] // does not keep the segment in memory
	From, To int
	Measure  string
	Periods  string // and the part of them that counts
}

// Counters are shared by all workers of a query.
type Counters struct {
	Rows      atomic.Int64
	Kept      atomic.Int64 // rows that were not read again
	KeyBlocks atomic.Int64
	Blocks    atomic.Int64 // of other columns
}

// Took adds the blocks that a worker decoded.
func (c *Counters) Took(keys, others int64) {
	c.KeyBlocks.Add(keys)
	c.Blocks.Add(others)
}
