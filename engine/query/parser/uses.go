package parser

import (
	"math"
	"reflect"
	"slices"
	"time"
)

// What a query depends on is read from its syntax tree, never from its text, in which a string such as "user.plan" looks like
// a trait.

// walk calls visit with a pointer to every struct in the syntax tree, and enters it if visit returns true. It uses reflection, so
// that a new clause cannot be left out.
func walk(v reflect.Value, visit func(node any) bool) {
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		walk(v.Elem(), visit)
	case reflect.Slice, reflect.Array:
		for i := range v.Len() {
			walk(v.Index(i), visit)
		}
	case reflect.Struct:
		if !visit(v.Addr().Interface()) {
			return
		}
		for i := range v.NumField() {
			if field := v.Field(i); field.CanInterface() { // others belong to types of the standard library
				walk(field, visit)
			}
		}
	}
}

// Uses calls field for every field of a query, and cohort for the name of every saved cohort, wherever they are.
func Uses(q *Query, field func(*Field), cohort func(name string)) {
	walk(reflect.ValueOf(q), func(node any) bool {
		switch node := node.(type) {
		case *Query:
			if node.User != "" {
				field(new(NewField(ScopeUserID)))
			}
		case *Field:
			if node.Path != "" {
				field(node)
			}
		case *InCohort:
			if node.Name != "" {
				cohort(node.Name)
			}
		}
		return true
	})
}

// Dependencies is a set of what a result depends on besides the stored rows in its Reach.
type Dependencies uint8

// The dependencies.
const (
	OnIDs          Dependencies = 1 << iota // userId or anonymousId, which rows store as references
	OnNames                                 // who a name belongs to: the `user` clause, or a list of users
	OnTraits                                // user.plan
	OnCohorts                               // user in ...
	OnPersonValues                          // initial() and latest(), which read all events of a person
	OnFirstTime                             // `first time`, which reads all earlier events
)

// Dependencies returns what the query and those nested in it depend on.
func (q *Query) Dependencies() (d Dependencies) {
	add := func(on Dependencies, applies bool) {
		if applies {
			d |= on
		}
	}
	walk(reflect.ValueOf(q), func(node any) bool {
		switch node := node.(type) {
		case *Query:
			add(OnNames, node.User != "" || node.Kind == KindUsers)
		case *Field:
			add(OnIDs, node.Scope == ScopeUserID || node.Scope == ScopeAnonymousID)
			add(OnTraits, node.Scope == ScopeUser)
			add(OnPersonValues, node.Person != EventValue)
		case *InCohort:
			d |= OnCohorts
		case *EventSel:
			add(OnFirstTime, node.First)
		}
		return true
	})
	return d
}

// Reach returns the time range of the events that can change the result at a time, apart from its Dependencies.
func (q *Query) Reach(now time.Time) (from, to int64) {
	from, to = q.reach(q.Times(now))
	if q.Comparison != nil {
		otherFrom, otherTo := q.reach(q.ComparedTimes(now))
		return min(from, otherFrom), max(to, otherTo)
	}
	return from, to
}

func (q *Query) reach(from, to int64) (int64, int64) {
	switch q.Kind {
	case KindTrend:
		if longest := q.Trend.LongestWindow(); longest > 0 {
			from -= longest + Day // a change of the clock can make a day longer
		}
	case KindFunnel:
		to += q.Funnel.Within + 1
	case KindExperiment:
		from -= q.Experiment.Cuped
		to += q.Experiment.Within + 1
		if q.Experiment.Within == 0 {
			to = math.MaxInt64
		}
	case KindAttribution:
		from -= q.Attribution.Lookback
	case KindSessions:
		// A session that begins in the range may go on for any time.
		from, to = from-q.Sessions.Gap, math.MaxInt64
		if q.Sessions.Max > 0 {
			from = math.MinInt64
		}
	case KindPaths:
		from, to = from-q.Paths.Gap, math.MaxInt64
	case KindRetention:
		from = q.Every.Start(from, q.Location())
		if q.Retention.First {
			from = math.MinInt64
		}
		for range q.Retention.Periods + 1 {
			to = q.Every.Next(to, q.Location())
		}
	case KindLifecycle:
		from = math.MinInt64
	}
	return from, to
}

// HoldsWithoutMembers reports whether a condition on the members of an array is true for an event without any. Only `missing` is, so
// that it selects the same events as the group null of a breakdown.
func HoldsWithoutMembers(e Expr) bool {
	switch e := e.(type) {
	case *And:
		return !slices.ContainsFunc(e.Terms, func(term Expr) bool { return !HoldsWithoutMembers(term) })
	case *Or:
		return slices.ContainsFunc(e.Terms, HoldsWithoutMembers)
	case *Exists:
		return e.Missing
	}
	return false
}
