package oracle

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"spoor/engine/query/parser"
)

// Result is the result of a query. Only the field of Kind is set. It marshals to the JSON of the API, without
// query, stats and as_of.
type Result struct {
	Kind        parser.Kind
	Funnel      *Funnel
	Trend       *Trend
	Retention   *Retention
	Sessions    *Sessions
	Paths       *Paths
	Attribution *Attribution
	Experiment  *Experiment
	Top         *Top
	Events      *Events
	Users       *Users
	Lifecycle   *Lifecycle
	Stickiness  *Stickiness
	Histogram   *Histogram
}

// MarshalJSON writes the result that is set.
func (a *Result) MarshalJSON() ([]byte, error) {
	return json.Marshal([...]any{
		parser.KindFunnel: a.Funnel, parser.KindTrend: a.Trend, parser.KindRetention: a.Retention,
		parser.KindSessions: a.Sessions,
		parser.KindPaths:    a.Paths, parser.KindAttribution: a.Attribution, parser.KindExperiment: a.Experiment,
		parser.KindTop:    a.Top,
		parser.KindEvents: a.Events, parser.KindUsers: a.Users, parser.KindLifecycle: a.Lifecycle,
		parser.KindStickiness: a.Stickiness, parser.KindHistogram: a.Histogram,
	}[a.Kind])
}

// run is one run of a query.
type run struct {
	*Store
	q        *parser.Query
	now      int64
	loc      *time.Location
	from     int64
	to       int64
	timeline *parser.Timeline
	persons  []*person // with only the events that pass `where` and `user`
	known    map[string]map[personID]bool
	nesting  int
}

// maxCohortDepth bounds cohorts that are defined by other cohorts.
const maxCohortDepth = 8

// Run runs a query; now is microseconds since the Unix epoch. It fails for unknown or invalid cohorts.
func (s *Store) Run(q *parser.Query, now int64) (a *Result, err error) {
	defer func() {
		if p := recover(); p != nil {
			failed, ok := p.(*cohortError)
			if !ok {
				panic(p)
			}
			a, err = nil, failed
		}
	}()
	return s.run(q, now, 0).result(), nil
}

// Query parses and runs a query.
func (s *Store) Query(text string, now int64) (*Result, error) {
	q, err := parser.Parse(text)
	if err != nil {
		return nil, err
	}
	return s.Run(q, now)
}

func (s *Store) run(q *parser.Query, now int64, nesting int) *run {
	r := &run{Store: s, q: q, now: now, loc: q.Location(), known: map[string]map[personID]bool{}, nesting: nesting}
	r.timeline = q.Timeline(time.UnixMicro(now))
	r.from, r.to = r.timeline.Range.From, r.timeline.Range.To
	for _, p := range s.everyone() {
		if q.User != "" && p != s.named(q.User) {
			continue
		}
		kept := &person{personID: p.personID, traits: p.traits, history: p.events}
		for _, e := range p.events {
			if r.holds(q.Where, p, e) {
				kept.events = append(kept.events, e)
			}
		}
		if len(kept.events) > 0 {
			r.persons = append(r.persons, kept)
		}
	}
	if q.Counting != nil {
		r.persons = accounts(r.persons, q.Counting)
	}
	return r
}

// accounts makes one person of those with the same value of a trait. Those without a value are left out.
func accounts(persons []*person, trait *parser.Field) (out []*person) {
	byValue := map[string]*person{}
	for _, p := range persons {
		id, ok := accountOf(p, trait)
		if !ok {
			continue
		}
		v := lookup(p.traits, trait.Keys)
		a := byValue[v.identity()]
		if a == nil {
			a = &person{personID: id, members: map[*Event]*person{}}
			byValue[v.identity()] = a
			out = append(out, a)
		}
		a.events = append(a.events, p.events...)
		for _, e := range p.events {
			a.members[e] = p
		}
	}
	for _, a := range out {
		slices.SortStableFunc(a.events, func(a, b *Event) int { return cmp.Compare(a.Time, b.Time) })
	}
	slices.SortFunc(out, comparePersons)
	return out
}

// accountOf is the account of a person; ok is false if there is none.
func accountOf(p *person, trait *parser.Field) (id personID, ok bool) {
	v := lookup(p.traits, trait.Keys)
	if !v.present() || v.kind == text && v.text == "" {
		return personID{}, false
	}
	return personID{true, fmt.Sprint(v.json(time.UTC))}, true
}

// named is the person that a userId, else an anonymousId, stands for.
func (s *Store) named(id string) *person {
	for _, want := range [2]personID{{true, id}, s.identify("", id)} {
		for _, p := range s.everyone() {
			if p.personID == want {
				return p
			}
		}
	}
	return nil
}

func (r *run) result() *Result {
	a := &Result{Kind: r.q.Kind}
	switch r.q.Kind {
	case parser.KindFunnel:
		a.Funnel = r.funnel()
	case parser.KindTrend:
		a.Trend = r.trend()
	case parser.KindRetention:
		a.Retention = r.retention()
	case parser.KindSessions:
		a.Sessions = r.sessions()
	case parser.KindPaths:
		a.Paths = r.paths()
	case parser.KindAttribution:
		a.Attribution = r.attribution()
	case parser.KindExperiment:
		a.Experiment = r.experiment()
	case parser.KindTop:
		a.Top = r.top()
	case parser.KindEvents:
		a.Events = r.events()
	case parser.KindUsers:
		a.Users = r.users()
	case parser.KindLifecycle:
		a.Lifecycle = r.lifecycle()
	case parser.KindStickiness:
		a.Stickiness = r.stickiness()
	case parser.KindHistogram:
		a.Histogram = r.histogram()
	default:
		panic(fmt.Sprintf("oracle: unknown kind %d", r.q.Kind))
	}
	return a
}

// cohortError is a cohort that cannot be resolved.
type cohortError struct{ name, reason string }

func (e *cohortError) Error() string { return fmt.Sprintf("cohort %q %s", e.name, e.reason) }

// cohort is the persons of a users query, saved or in place.
func (r *run) cohort(x *parser.InCohort) map[personID]bool {
	key := "cohort " + x.Name
	if x.Users != nil {
		key = x.Users.String()
	}
	if set, ok := r.known[key]; ok {
		return set
	}
	q := x.Users
	if q == nil {
		q = r.savedUsers(x.Name)
	}
	if r.nesting == maxCohortDepth {
		panic(&cohortError{x.Name, "is defined by too many others"})
	}
	set := map[personID]bool{}
	for _, m := range r.Store.run(q, r.now, r.nesting+1).members() {
		set[m.personID] = true
	}
	if q.Counting != nil { // everybody in these accounts
		found := set
		set = map[personID]bool{}
		for _, p := range r.everyone() {
			account, ok := accountOf(p, q.Counting)
			set[p.personID] = ok && found[account]
		}
	}
	r.known[key] = set
	return set
}

func (r *run) savedUsers(name string) *parser.Query {
	saved, ok := r.cohorts[name]
	if !ok {
		panic(&cohortError{name, "is not saved"})
	}
	q, err := parser.Parse(saved)
	if err != nil {
		panic(&cohortError{name, "does not parse: " + err.Error()})
	}
	if q.Kind != parser.KindUsers {
		panic(&cohortError{name, "is no users query"})
	}
	return q
}

// inRange reports whether an event lies in the queried range.
func (r *run) inRange(e *Event) bool { return r.from <= e.Time && e.Time < r.to }

// by names the fields of the breakdown.
func (r *run) by() (names []string) {
	for i := range r.q.By {
		names = append(names, r.q.By[i].String())
	}
	return names
}
