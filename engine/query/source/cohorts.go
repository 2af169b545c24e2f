package source

import (
	"encoding/json"

	"spoor/engine/query/budget"
	"spoor/engine/query/parser"
	"spoor/engine/query/result"
	"spoor/engine/query/scan"
	"spoor/index"
	"spoor/segment"
)

// maxCohortDepth bounds cohorts that refer to other cohorts.
const maxCohortDepth = 8

// QueryDocument is the kind of the documents that hold saved queries. Their value is the JSON of Saved.
const QueryDocument = "query"

// Saved is a saved query.
type Saved struct {
	Kind  string `json:"kind"`
	Query string `json:"query"`
}

// Cohort returns the members of a cohort. It runs the `users` query that defines it once.
func (x *Source) Cohort(e *parser.InCohort) (index.Bits, error) {
	key := "cohort " + e.Name
	if e.Users != nil {
		key = e.Users.String()
	}
	if set, ok := x.cohorts[key]; ok {
		return set, nil
	}
	q := e.Users
	if q == nil {
		var err error
		if q, err = x.savedUsers(e.Name); err != nil {
			return nil, err
		}
	}
	if x.nesting >= maxCohortDepth {
		return nil, result.Errorf("bad_cohort", "cohorts are nested more than %d deep", maxCohortDepth)
	}
	inner := x.newInner(q)
	inner.nesting++
	inner.Memory = x.Memory.Sub()
	defer inner.Memory.Reset()
	x.Memory.Reserve(x.Units.Persons()/8, budget.Persons)
	match, err := inner.NewUserMatch()
	if err != nil {
		return nil, err
	}
	set, _, err := match.Run()
	if err != nil {
		return nil, err
	}
	if a, ok := inner.Units.(*accounts); ok {
		set = a.members(set)
	}
	if x.cohorts == nil {
		x.cohorts = map[string]index.Bits{}
	}
	x.cohorts[key] = set
	for _, w := range inner.Warned() {
		x.Warn("%s", w)
	}
	return set, nil
}

// savedUsers returns the `users` query that is saved under a name.
func (x *Source) savedUsers(name string) (*parser.Query, error) {
	doc, ok := x.store.Document(QueryDocument, name)
	if !ok {
		return nil, result.Errorf("unknown_cohort", "unknown cohort %q; save a `users` query under this name first", name)
	}
	var saved Saved
	if err := json.Unmarshal(doc.Value, &saved); err != nil {
		return nil, result.Errorf("bad_cohort", "the saved query %q is damaged; save it again", name)
	}
	q, err := parser.Parse(saved.Query)
	if err != nil {
		return nil, result.Errorf("bad_cohort", "the saved query %q has an error: %v", name, err)
	}
	if q.Kind != parser.KindUsers {
		return nil, result.Errorf("bad_cohort", "the saved query %q is a %s query; only `users` queries can be cohorts", name,
			q.Kind)
	}
	return q, nil
}

// tally counts events by person.
type tally struct {
	times []uint32 // by person: number of selected events
	first []int64  // by person: time of the first of them
	seen  index.Bits
}

func (x *Source) tally(sel *Selection, times scan.Times) (*tally, error) {
	n := x.Units.Persons()
	t := &tally{times: budget.Make[uint32](x.Memory, n, budget.Persons), first: budget.Make[int64](x.Memory, n, budget.Persons), seen: index.NewBits(n)}
	days := x.DaysOf(times)
	ranges, err := x.AlignedRanges(days, sel)
	if err != nil {
		return nil, err
	}
	return t, x.Parallel(ranges, func(_ int, w *scan.Worker) error {
		return x.EachKeys(w, days, sel, times, func(day int32, keys []uint64) {
			for _, k := range keys {
				p := segment.KeyPerson(k)
				if !t.seen.Has(p) {
					t.seen.Set(p)
					t.first[p] = segment.KeyTime(k, day)
				}
				t.times[p]++
			}
		})
	})
}

// UserMatch finds the persons of a `users` query, which is also what defines a cohort.
type UserMatch struct {
	x       *Source
	of      *Selection
	anybody *Selection // nil, unless persons without such an event match, too, if they have any event in the range
}

// NewUserMatch compiles the selections of a `users` query.
func (x *Source) NewUserMatch() (m UserMatch, err error) {
	u := x.Query.Users
	m.x = x
	if m.of, err = x.Select(&u.Of); err == nil && (u.Bound == parser.AtMost || u.Bound == parser.Exactly && u.Times == 0) {
		m.anybody, err = x.Select(&EveryEvent)
	}
	return m, err
}

// Run returns the persons, and the time of the first event of each.
func (m UserMatch) Run() (persons index.Bits, first []int64, err error) {
	x, u := m.x, m.x.Query.Users
	t, err := x.tally(m.of, x.Times())
	among := t
	if err == nil && m.anybody != nil {
		among, err = x.tally(m.anybody, x.Times())
	}
	if err != nil {
		return nil, nil, err
	}
	persons = index.NewBits(x.Units.Persons())
	for p, n := range t.times {
		n := int64(n)
		matches := u.Bound == parser.AtLeast && n >= u.Times || u.Bound == parser.AtMost && n <= u.Times || n == u.Times
		if matches && among.seen.Has(uint32(p)) {
			persons.Set(uint32(p))
		}
	}
	return persons, among.first, nil
}
