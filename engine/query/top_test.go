package query_test

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"spoor/engine/query"
	"spoor/engine/query/oracle"
)

// pageViews returns an engine and an oracle with sections of several blocks. The first day has few paths, which directories
// count, the second many in a dictionary, and the third so many that it has no dictionary.
func pageViews(t *testing.T, limits query.Limits) (*query.Engine, *oracle.Store) {
	r := rand.New(rand.NewPCG(1, 2))
	model := &oracle.Store{}
	db := openStore(t)
	for day, uniquePercent := range []int{0, 30, 70} {
		var lines [][]byte
		for i := range 5000 {
			path := fmt.Sprintf(`"/page/%d"`, day+r.IntN(1+r.IntN(12)))
			switch n := r.IntN(100); {
			case n < uniquePercent:
				path = fmt.Sprintf(`"/order/%d"`, r.IntN(50_000))
			case n > 90 && day == 1:
				path = "404"
			case n == 90:
				path = "null"
			}
			line := fmt.Appendf(nil, `{"eventId":"e%d-%d","userId":"u%d","eventName":"view","timestamp":"2026-05-0%dT%02d:00:00Z","properties":{"path":%s,"n":%d}}`,
				day, i, r.IntN(900), day+1, r.IntN(24), path, r.IntN(100))
			lines = append(lines, line)
			model.Add(oracleEvent(t, line, 1))
		}
		load(t, db, lines, len(lines))
		_, err := db.Checkpoint(t.Context())
		require.NoError(t, err)
	}
	return query.New(db, limits, func() time.Time { return worldNow.AddDate(1, 0, 0) }), model
}

func requireOracleResults(t *testing.T, e *query.Engine, model *oracle.Store, texts ...string) {
	t.Helper()
	for _, text := range texts {
		want, err := model.Query(text, worldNow.AddDate(1, 0, 0).UnixMicro())
		require.NoError(t, err, text)
		got, err := e.Query(t.Context(), text)
		require.NoError(t, err, text)
		require.Empty(t, difference("", plain(t, want), plain(t, got)), text)
	}
}

func TestFieldsWithThousandsOfValuesMatchTheOracle(t *testing.T) {
	e, model := pageViews(t, query.DefaultLimits())
	requireOracleResults(t, e, model,
		"top properties.path of view limit 1"+may,
		"top properties.path of view limit 14"+may,
		"top properties.path of view limit 40"+may, // the last ones are rarer than the noise of the sketch
		`top properties.path of view where properties.path matches "^/order/.*7$" limit 5`+may,
		"top properties.path of view where n < 3 limit 20"+may,
		"top properties.path of view limit 9 from 2026-05-03T04:00:00Z to 2026-05-03T05:00:00Z",
		"trend distinct(properties.path) of view every day"+may,
		"trend avg(n) of view where n > 50 by properties.path limit 3 every 6h"+may,
	)
}

func TestValuesThatAreRareOrFilteredOutDoNotCountAsGroups(t *testing.T) {
	limits := query.DefaultLimits()
	limits.Groups = 500
	e, model := pageViews(t, limits)
	requireOracleResults(t, e, model,
		"top properties.path of view limit 5"+may,
		"trend users of view where n = 7 by properties.path limit 5"+may,
	)
}
