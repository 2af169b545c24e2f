package features

import (
	"context"

	"spoor/engine/query/feature"
	"spoor/server/analytics/queries"
)

func parse(name, definition string) (*feature.Feature, error) {
	one, err := feature.Parse(name, definition)
	return one, queries.Failure(err)
}

// warnings returns what is probably a mistake in a definition.
func (f *Features) warnings(ctx context.Context, one *feature.Feature) ([]string, error) {
	warnings, err := f.runner.Engine.FeatureWarnings(ctx, one.Feature)
	return warnings, f.runner.ReadFailure(err)
}

// valuesOf returns the features and cohorts of a person. found is false if nobody has the ID.
func (f *Features) valuesOf(ctx context.Context, set *feature.Set, id string) (p *feature.Profile, found bool, err error) {
	person, found := f.env.Store.DB.Persons().Find(id)
	if !found {
		return nil, false, nil
	}
	p, err = f.profiles.Read(ctx, set, person)
	return p, true, f.runner.ReadFailure(err)
}

// valuesAt returns features as they were known at the times of labels.
func (f *Features) valuesAt(ctx context.Context, set *feature.Set, labels []feature.Label, options feature.Options) (*feature.Values, error) {
	view, err := f.env.Store.DB.View()
	if err != nil {
		return nil, err
	}
	defer view.Release()
	values, err := feature.TrainingSet(ctx, view, set, labels, options)
	return values, f.runner.ReadFailure(err)
}

// sampleIDs returns up to limit IDs of persons, evenly from all.
func (f *Features) sampleIDs(limit int) []string {
	persons := f.env.Store.DB.Persons()
	n := persons.Persons()
	var ids []string
	seen := map[uint32]bool{}
	for i := range min(limit, n) {
		person := persons.Person(uint32(int64(i) * int64(n) / int64(min(limit, n))))
		if name := persons.Name(person); !seen[person] && name != "" {
			seen[person] = true
			ids = append(ids, name)
		}
	}
	return ids
}
