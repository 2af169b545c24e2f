package node

import (
	"context"

	"spoor/engine/query/feature"
)

// ParseFeature implements features.Store.
func (b *Backend) ParseFeature(name, definition string) (*feature.Feature, error) {
	f, err := feature.Parse(name, definition)
	if err != nil {
		return nil, queryFailure(err)
	}
	return f, nil
}

// FeatureWarnings implements features.Store.
func (b *Backend) FeatureWarnings(ctx context.Context, f *feature.Feature) ([]string, error) {
	warnings, err := b.query.FeatureWarnings(ctx, f.Feature)
	return warnings, b.readFailure(err)
}

// Profile implements features.Store.
func (b *Backend) Profile(ctx context.Context, set *feature.Set, id string) (p *feature.Profile, found bool, err error) {
	person, found := b.db.Persons().Find(id)
	if !found {
		return nil, false, nil
	}
	p, err = b.profiles.Read(ctx, set, person)
	return p, true, b.readFailure(err)
}

// TrainingSet implements features.Store.
func (b *Backend) TrainingSet(ctx context.Context, set *feature.Set, labels []feature.Label, options feature.Options) (*feature.Values, error) {
	view, err := b.db.View()
	if err != nil {
		return nil, err
	}
	defer view.Release()
	values, err := feature.TrainingSet(ctx, view, set, labels, options)
	return values, b.readFailure(err)
}

// SampleIDs implements features.Store.
func (b *Backend) SampleIDs(limit int) []string {
	people := b.db.Persons()
	n := people.Len()
	var ids []string
	seen := map[uint32]bool{}
	for i := range min(limit, n) {
		person := people.Person(uint32(int64(i) * int64(n) / int64(min(limit, n))))
		if name := people.Name(person); !seen[person] && name != "" {
			seen[person] = true
			ids = append(ids, name)
		}
	}
	return ids
}
