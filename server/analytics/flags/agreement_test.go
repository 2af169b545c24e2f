package flags

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/growthbook/growthbook-golang"
	"github.com/stretchr/testify/require"

	"spoor/engine/query"
	"spoor/engine/query/querytest"
	"spoor/server/core/docstore"
	"spoor/server/core/docstore/docstoretest"
)

// judges decide in three ways whether values meet a condition: by a query, by a flag on the server, and by that flag in an SDK.
type judges struct {
	t       *testing.T
	values  []string // the property v as JSON; "" if it is missing
	queries *query.Engine
}

func newJudges(t *testing.T, values ...string) *judges {
	var events []string
	for i, v := range values {
		events = append(events, fmt.Sprintf(`{"userId":"%d","eventName":"a","timestamp":"2026-05-01T10:00:00Z","properties":%s}`, i, object(v)))
	}
	now := func() time.Time { return time.Date(2026, 5, 2, 0, 0, 0, 0, time.UTC) }
	return &judges{t, values, query.New(querytest.Store(t, events...), query.Limits{}, now)}
}

func object(v string) string {
	if v == "" {
		return "{}"
	}
	return `{"v":` + v + `}`
}

// agree returns the values that meet a condition, and whether SDKs get the flag. It fails the test if the judges disagree.
func (j *judges) agree(where string) (met []string, isLocal bool) {
	t := j.t
	found, err := j.queries.Query(t.Context(), "users of a where "+where+" limit 1000")
	require.NoError(t, err, where)

	flag := fmt.Appendf(nil, `{"rules":[{"where":%q}]}`, where)
	log := docstoretest.NewLog()
	_, err = log.Commit(t.Context(), docstore.Change{Kind: spec.Kind, Name: "f", Value: flag})
	require.NoError(t, err)
	server := New(docstore.New(log, log.Commit), &fixed{}, Options{Now: time.Now, Log: slog.New(slog.DiscardHandler)})
	payload, err := server.Payload()
	require.NoError(t, err)
	sdk, err := growthbook.NewClient(t.Context(), growthbook.WithLogger(slog.New(slog.DiscardHandler)))
	require.NoError(t, err)
	require.NoError(t, sdk.UpdateFromApiResponseJSON(string(payload)))
	isLocal = sdk.Features()["f"] != nil

	for i, v := range j.values {
		var attributes map[string]any
		require.NoError(t, json.Unmarshal([]byte(object(v)), &attributes))
		inQuery := slices.Contains(found.(*query.UsersResult).Users, fmt.Sprint(i))
		if inQuery {
			met = append(met, v)
		}
		results, err := server.Evaluate(t.Context(), &Subject{Attributes: attributes}, false, "f")
		require.NoError(t, err, where)
		require.Equal(t, inQuery, results[0].Variant == "on", "the server, for `%s` and %s", where, v)
		if isLocal {
			client, err := sdk.WithAttributes(attributes)
			require.NoError(t, err)
			require.Equal(t, inQuery, client.EvalFeature(t.Context(), "f").On, "an SDK, for `%s` and %s with %s", where, v, payload)
		}
	}
	return met, isLocal
}

func TestConditionsMeanWhatPeopleExpect(t *testing.T) {
	for _, c := range []struct {
		where   string
		yes, no []string
		isLocal bool
	}{
		{`v >= "2026-03-15"`, []string{`"2026-03-14T23:00:00.123456789-02:00"`}, []string{`"2026-03-02T10:00:00Z"`}, false},
		{`v > 9`, []string{`"10"`, `10`, `["x",9.5]`}, []string{`"9"`, `"ten"`, `true`}, true},
		{`v = true`, []string{`"true"`, `true`}, []string{`"yes"`, `1`}, true},
		{`v >= "2.0.0"`, []string{`"v2"`, `"2.0.0+7"`, `"10.0.0-rc.1"`}, []string{`"v1.1.0"`, `"2.0.0-beta.1"`}, true},
		{`v > "2.0.0-beta.2"`, []string{`"2.0.0-beta.11"`, `"2.0.0-rc"`, `"2.0.0"`}, []string{`"2.0.0-beta"`, `"2.0.0-3"`}, false},
		{`v contains "et"`, []string{`"beta"`, `["alpha","beta"]`}, []string{`"alpha"`}, true},
		{`v exists`, []string{`null`, `0`}, []string{``}, false},
	} {
		met, isLocal := newJudges(t, slices.Concat(c.yes, c.no)...).agree(c.where)
		require.Equal(t, c.yes, met, c.where)
		require.Equal(t, c.isLocal, isLocal, c.where)
	}
}

func TestQueriesFlagsAndSDKsAgreeOnEveryOperatorAndType(t *testing.T) {
	numbers := []string{`0`, `9`, `10`, `100`, `-3`, `-10`, `0.05`, `9.5`, `9.55`, `-0.5`, `1.1`, `1990`}
	strings := []string{
		`""`, `"a"`, `"Beta"`, `"beta"`, `"été"`, `"true"`, `"false"`, `"v"`, `"vx"`, `"-"`, `"-0"`, `"-0.0"`, `"010"`, `"10.0"`, `"9.50"`, `"10."`,
		`"2026-03-15"`, `"2026-03-02T10:00:00Z"`, `"2026-03-15T00:30:00+01:00"`, `"2026-03-14 23:30:00-01:00"`,
		`"1.9"`, `"1.10"`, `"1.10.0"`, `"1.010.1"`, `"v1.1.0"`, `"2.0.0"`, `"v2.0.0"`, `"2"`, `"2.0.0.1"`, `"2.0.0+5"`, `"2.0.0 (17)"`, `"2.0.x"`,
		`"2.0.0-beta.1"`, `"2.0.0-beta.10+5"`, `"2.0-1"`, `"2.0.1-rc"`, `"0.0.0"`, `"0.0.1"`, `"19.99.100000"`,
	}
	for _, n := range numbers {
		strings = append(strings, `"`+n+`"`)
	}
	j := newJudges(t, slices.Concat(numbers, strings,
		[]string{``, `null`, `true`, `false`, `[]`, `{}`, `{"w":1}`, `[0,"x"]`, `["10",false]`, `[null,"2.1.0"]`, `[[10]]`, `["beta",-4]`})...)

	conditions := []string{
		`v exists`, `v missing`, `v = null`, `v != null`, `v.w = 1`, `v.length = 2`, `v in (9, "10", true)`, `v not in (9.5, "beta")`, `v in ("a", null)`,
		`v contains "1"`, `v starts with "2.0"`, `v ends with "ETA" ignoring case`, `v = "ÉTÉ" ignoring case`, `v matches "^v?\\d+$"`,
		`v matches "(?i)^\\pL+$"`, `not (v > 9 or v contains "e")`, `v >= 9 and v < 100`,
	}
	for _, literal := range slices.Concat(numbers, strings, []string{`true`, `false`}) {
		operators := []string{"=", "!=", "<", "<=", ">", ">="}
		if literal == `true` || literal == `false` {
			operators = operators[:2]
		}
		for _, op := range operators {
			conditions = append(conditions, "v "+op+" "+literal)
		}
	}
	local := 0
	for _, where := range conditions {
		if _, isLocal := j.agree(where); isLocal {
			local++
		}
	}
	require.Greater(t, local, len(conditions)/2, "most conditions reach SDKs")
}

func TestARuleForSDKsIsRefusedIfTheyCouldDisagree(t *testing.T) {
	check := func(where string, recompute bool) error {
		flag := &Flag{Name: "f", Rules: []Rule{{Where: where, Recompute: recompute}}}
		require.NoError(t, flag.checkForSDKs(flag), "an earlier version has stored it, and it must be possible to disable it")
		return flag.checkForSDKs(nil)
	}
	for _, where := range []string{`v >= "2026-03-15"`, `v exists`, `user in cohort "buyers"`, `v > 9 and w matches "(?i)a"`} {
		require.ErrorContains(t, check(where, true), "turn recompute off", where)
		require.NoError(t, check(where, false), where)
	}
	for _, where := range []string{``, `v > 9`, `v >= "2.0.0" or w = true`} {
		require.NoError(t, check(where, true), where)
	}
}
