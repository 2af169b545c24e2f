package benchstore_test

import (
	"context"
	"fmt"
	"math/rand"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"spoor/engine"
	"spoor/engine/query/feature"
	"spoor/internal/workload"
	"spoor/tools/internal/benchstore"
)

var features = []string{
	"count of purchase_completed last 30d", "sum(price) of purchase_completed last 90d", "days since last any",
	"mode(category) of view_product last 90d", "count of any last 7d", "last(context.device) of any",
	"avg(price) of purchase_completed", "distinct(category) of view_product last 30d",
}

// newFeatureStore has a million events in 90 days, and a time after them.
func newFeatureStore(b *testing.B) (*engine.DB, *feature.Set, time.Time) {
	db, err := benchstore.Open(context.Background(), b.TempDir(), workload.Config{Events: 1_000_000, Days: 90}, 1<<30, func(int64) {})
	require.NoError(b, err)
	b.Cleanup(func() { require.NoError(b, db.Close()) })
	var list []*feature.Feature
	for i, definition := range features {
		f, err := feature.Parse(fmt.Sprint(i), definition)
		require.NoError(b, err)
		list = append(list, f)
	}
	return db, feature.NewSet(list, nil), workload.DefaultStart.Add(91 * 24 * time.Hour)
}

// BenchmarkProfiles reads the features of random people, for the first time and again.
func BenchmarkProfiles(b *testing.B) {
	db, set, now := newFeatureStore(b)
	clock := func() time.Time { return now }
	persons := db.Persons().Persons()
	read := func(b *testing.B, profiles *feature.Profiles, person int) {
		_, err := profiles.Read(context.Background(), set, uint32(person))
		require.NoError(b, err)
	}
	b.Run("first", func(b *testing.B) {
		profiles := feature.NewProfiles(db, 1<<30, clock)
		order := rand.Perm(persons)
		for i := range b.N {
			read(b, profiles, order[i%persons])
		}
	})
	b.Run("again", func(b *testing.B) {
		profiles := feature.NewProfiles(db, 1<<30, clock)
		for person := range 1000 {
			read(b, profiles, person)
		}
		b.ResetTimer()
		for i := range b.N {
			read(b, profiles, i%1000)
		}
	})
}

// BenchmarkTrainingSet computes the features of 100,000 labels.
func BenchmarkTrainingSet(b *testing.B) {
	db, set, now := newFeatureStore(b)
	view, err := db.View()
	require.NoError(b, err)
	defer view.Release()
	labels := make([]feature.Label, 100_000)
	for i := range labels {
		labels[i] = feature.Label{ID: view.Identity.Name(uint32(rand.Intn(view.Identity.Persons()))), At: now.UnixMicro()}
	}
	for b.Loop() {
		_, err := feature.TrainingSet(context.Background(), view, set, labels, feature.Options{})
		require.NoError(b, err)
	}
}
