package flags

import (
	"context"
	"fmt"
	"sync"
	"time"

	"spoor/engine/query"
	"spoor/engine/query/parser"
)

// cohortAge is how old the members of a cohort can be for an evaluation.
const cohortAge = 30 * time.Second

// cohorts keeps the members of the cohorts that flags use.
type cohorts struct {
	mu     sync.Mutex
	byName map[string]*members
}

// members are the members of one cohort.
type members struct {
	reading sync.Mutex // held while the cohort is read
	mu      sync.Mutex
	at      time.Time
	cohort  *query.Cohort
}

// cohortsOf returns the names of those cohorts that a person is in, of the cohorts that the evaluated flags use. One that cannot be
// read fails only the flags that use it.
func (e *evaluation) cohortsOf(ctx context.Context, person uint32) []any {
	in := []any{}
	e.failed = nil
	for _, flag := range e.names {
		for _, cohort := range e.rules.flags[flag].cohorts {
			name := cohortName(cohort)
			current, err := e.f.cohorts.find(name).read(ctx, e.f, cohort)
			if err != nil {
				if e.failed == nil {
					e.failed = map[string]error{}
				}
				e.failed[flag] = fmt.Errorf("flag %q: %w", flag, err)
				continue
			}
			isOld := int(person)>>6 < len(current.Members)
			if isOld && current.Members.Has(person) {
				in = append(in, name)
			}
		}
	}
	return in
}

func (c *cohorts) find(name string) *members {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byName[name] == nil {
		if c.byName == nil {
			c.byName = map[string]*members{}
		}
		c.byName[name] = &members{}
	}
	return c.byName[name]
}

// read returns the members. Only the first evaluation waits for them; later ones use the previous members while one of them
// reads the cohort again.
func (m *members) read(ctx context.Context, f *Flags, cohort *parser.InCohort) (*query.Cohort, error) {
	now := f.Now()
	current, at := m.get()
	if current != nil && now.Sub(at) < cohortAge {
		return current, nil
	}
	if current == nil {
		m.reading.Lock()
	} else if !m.reading.TryLock() {
		return current, nil
	}
	defer m.reading.Unlock()
	if again, at := m.get(); again != nil && now.Sub(at) < cohortAge {
		return again, nil
	}
	next, err := f.persons.MembersOf(ctx, cohort)
	if err != nil {
		return nil, err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.cohort = next
	m.at = now
	return next, nil
}

func (m *members) get() (*query.Cohort, time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.cohort, m.at
}
