package query_test

import (
	"encoding/json"
	"errors"
	"math"
	"math/rand"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"spoor/engine/query"
	"spoor/engine/query/kinds"
	"spoor/engine/query/oracle"
	"spoor/engine/query/oracle/workload"
	"spoor/engine/query/parser"
	"spoor/engine/query/querytest"
	"spoor/engine/query/scan"
)

func TestMergedPartialResultsEqualTheDirectResult(t *testing.T) {
	compared := map[parser.Kind]int{}
	for seed := range int64(24) {
		r := rand.New(rand.NewSource(seed))
		w := workload.Random(r, workload.Size{Persons: 1 + r.Intn(20), Events: 1 + r.Intn(300)})
		db := openStore(t)
		saveCohorts(t, db)
		for i := range w.Batches {
			workload.Apply(t, db, &w.Batches[i])
			if r.Intn(len(w.Batches)) == 0 {
				_, err := db.Checkpoint(t.Context())
				require.NoError(t, err)
			}
		}
		view, err := db.View()
		require.NoError(t, err)
		defer view.Release()
		// Each engine stands for a node: they share nothing but the data.
		node := func() *query.Engine {
			return query.New(db, smallRanges(r.Intn(100)), func() time.Time { return time.UnixMicro(w.Now) })
		}
		for range 40 {
			text := workload.Query(r, w)
			q, err := parser.Parse(text)
			require.NoError(t, err, text)
			split := query.Split{Query: q, Now: time.UnixMicro(w.Now), LeastPersons: 2 * (r.Intn(5) / 4)}
			want, wantErr := node().Run(t.Context(), q, query.Options{LeastPersons: split.LeastPersons})

			bounds := []uint32{0, math.MaxUint32}
			for range r.Intn(4) {
				bounds = append(bounds, uint32(r.Intn(view.Identity.Persons()+1)))
			}
			slices.Sort(bounds)
			round := func() (partials [][]byte, _ query.Result, err error) {
				for _, i := range r.Perm(len(bounds) - 1) {
					p, err := node().Partial(t.Context(), view, split, scan.Persons{Lo: bounds[i], Hi: bounds[i+1]})
					if err != nil {
						return nil, nil, err
					}
					partials = append(partials, p)
				}
				got, err := node().Finish(t.Context(), view, split, partials)
				return partials, got, err
			}
			var got query.Result
			if split.FirstRound, got, err = round(); errors.Is(err, kinds.ErrSecondRound) {
				_, got, err = round()
			}
			require.Equal(t, wantErr, err, "workload %d: %s", seed, text)
			if err != nil {
				continue
			}
			compared[q.Kind]++
			require.ElementsMatch(t, query.CommonOf(want).Warnings, query.CommonOf(got).Warnings, "workload %d: %s", seed, text)
			require.Empty(t, oracle.Diff(withoutStats(t, want), withoutStats(t, got)), "workload %d, ranges %v: %s", seed, bounds, text)
		}
	}
	for kind := parser.KindFunnel; kind <= parser.KindHistogram; kind++ {
		require.Greater(t, compared[kind], 5, kind)
	}
}

func withoutStats(t *testing.T, a query.Result) []byte {
	query.CommonOf(a).Stats = query.Stats{}
	query.CommonOf(a).Warnings = nil
	data, err := json.Marshal(a)
	require.NoError(t, err)
	return data
}

func TestPartialResultsMustFitTogether(t *testing.T) {
	db := querytest.Store(t, `{"userId":"ann","eventName":"a"}`, `{"userId":"bob","eventName":"a"}`)
	view, err := db.View()
	require.NoError(t, err)
	defer view.Release()
	e := newEngine(db)
	q, err := parser.Parse("trend count of a")
	require.NoError(t, err)
	split := query.Split{Query: q, Now: worldNow}
	partial := func(s query.Split, lo, hi uint32) []byte {
		p, err := e.Partial(t.Context(), view, s, scan.Persons{Lo: lo, Hi: hi})
		require.NoError(t, err)
		return p
	}
	later := query.Split{Query: q, Now: worldNow.Add(time.Hour)}
	for _, c := range []struct {
		partials [][]byte
		reason   string
	}{
		{nil, "do not cover each person once"},
		{[][]byte{partial(split, 0, 1)}, "do not cover each person once"},
		{[][]byte{partial(split, 0, 2), partial(split, 1, 2)}, "do not cover each person once"},
		{[][]byte{partial(split, 0, 1), partial(later, 1, 2)}, "another query or view"},
		{[][]byte{[]byte("nonsense")}, "decode a partial result"},
	} {
		_, err := e.Finish(t.Context(), view, split, c.partials)
		require.ErrorContains(t, err, c.reason)
	}
}
