package features

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
	"github.com/maypok86/otter/v2"

	"spoor/engine/query"
	"spoor/engine/query/parser"
	"spoor/server/core/api"
)

// Profile is what is known of a person now.
type Profile struct {
	// Cohorts are the names of the saved `users` queries that find the person, sorted.
	Cohorts []string `json:"cohorts"`
	// BrokenCohorts are the cohorts whose definition is wrong, so that nobody knows whether the person is in them.
	BrokenCohorts []string `json:"brokenCohorts,omitempty"`
	// Features has a value or null for each feature.
	Features Values `json:"features"`
	// At is the time for which the values hold.
	At time.Time `json:"at"`
}

// Values are the features or the flags of a person, in the order of their names.
type Values []namedValue

type namedValue struct {
	name  string
	value any
}

// MarshalJSONTo writes an object.
func (v Values) MarshalJSONTo(e *jsontext.Encoder) error {
	if err := e.WriteToken(jsontext.BeginObject); err != nil {
		return err
	}
	for _, one := range v {
		if err := e.WriteToken(jsontext.String(one.name)); err != nil {
			return err
		}
		if err := json.MarshalEncode(e, one.value); err != nil {
			return err
		}
	}
	return e.WriteToken(jsontext.EndObject)
}

// Profile returns the features and cohorts of a person. found is false if nobody has the ID.
func (f *Features) Profile(ctx context.Context, id string) (p *Profile, found bool, err error) {
	current := f.Current()
	values, found, err := f.valuesOf(ctx, current.Set, id)
	if err != nil || !found {
		return nil, found, err
	}
	p = &Profile{Cohorts: []string{}, At: time.UnixMicro(values.At).UTC()}
	for i, one := range current.Set.Features {
		p.Features = append(p.Features, namedValue{one.Name, values.Values[i]})
	}
	for i, cohort := range current.Set.Cohorts {
		if values.IsMember[i] {
			p.Cohorts = append(p.Cohorts, cohort.Name)
		}
	}
	for _, cohort := range current.others {
		members, err := f.membersOf(ctx, cohort, p.At)
		if broken := (*api.QueryError)(nil); errors.As(err, &broken) {
			p.BrokenCohorts = append(p.BrokenCohorts, cohort.name)
			continue
		}
		if err != nil {
			return nil, true, err
		}
		wasThere := int(values.Person)>>6 < len(members.Members)
		if wasThere && members.Members.Has(values.Person) {
			p.Cohorts = append(p.Cohorts, cohort.name)
		}
	}
	slices.Sort(p.Cohorts)
	return p, true, nil
}

// cohortMembers are the members of a cohort at a time.
type cohortMembers struct {
	*query.Cohort
	at time.Time
}

// membersOf returns the members of a cohort at most cohortAge before now. Of several requests, one reads them.
func (f *Features) membersOf(ctx context.Context, cohort otherCohort, now time.Time) (*cohortMembers, error) {
	key := cohort.name + "\n" + cohort.definition
	if kept, known := f.members.GetIfPresent(key); known && now.Sub(kept.at) > cohortAge {
		f.members.Invalidate(key)
	}
	return f.members.Get(ctx, key, otter.LoaderFunc[string, *cohortMembers](func(ctx context.Context, _ string) (*cohortMembers, error) {
		members, err := f.runner.MembersOf(ctx, &parser.InCohort{Name: cohort.name})
		return &cohortMembers{Cohort: members, at: now}, err
	}))
}
