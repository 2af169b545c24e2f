package server_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"spoor/internal/testenv"
	"spoor/server"
)

// Each person has one value, as a property and as a trait, and an event whose property `bit` is a power of two. So the sum of these
// says exactly who meets a condition.
func TestAConditionMeansTheSameInQueriesCohortsFlagsAndAlerts(t *testing.T) {
	n := start(t, server.Options{})
	literals := []string{
		`0`, `9`, `10`, `-2.5`, `"10"`, `"9.0"`, `"true"`, `""`, `"beta"`, `"Été"`, `"1.9"`, `"v1.10.0"`, `"2.0.0-beta.1"`, `"2.0.0"`,
		`"2026-03-15"`, `"2026-03-02T10:00:00Z"`, `"2026-03-15T00:30:00+01:00"`,
	}
	objects := []string{`{}`}
	for _, v := range append([]string{`true`, `false`, `null`, `[]`, `["beta",10]`, `{"w":9}`}, literals...) {
		objects = append(objects, `{"v":`+v+`}`)
	}
	for i, object := range objects {
		n.must(200, "POST", "/api/identify", fmt.Sprintf(`{"userId":"u%d","anonymousId":"a%[1]d","traits":%s}`, i, object))
		n.must(200, "POST", "/api/events", fmt.Sprintf(`{"userId":"u%d","eventName":"a","timestamp":%q,"properties":%s,"context":{"bit":%d}}`,
			i, now().Add(-3*time.Hour).Format(time.RFC3339), object, 1<<i))
	}
	r := rand.New(rand.NewPCG(testenv.Seed(t), 0))
	pick := func(of ...string) string { return of[r.IntN(len(of))] }
	test := func(field string) string {
		return field + pick(
			" "+pick("=", "!=", "<", "<=", ">", ">=")+" "+pick(literals...), " "+pick("<", ">=")+" "+pick(literals...),
			pick(" in (", " not in (")+pick(literals...)+", "+pick("true", "false", "10")+")",
			pick(" exists", " missing", " = null", " != true", ".w > 1", ` contains "et"`, ` = "été" ignoring case`, ` matches "^v?[0-9]"`))
	}
	sum := func(where string) int {
		series := n.post("/api/query", "trend sum(context.bit) of a where "+where).json(t)["series"]
		require.NotNil(t, series, where)
		return int(series.([]any)[0].(map[string]any)["points"].([]any)[0].(map[string]any)["value"].(float64))
	}
	for i := range 60 {
		field := []string{"v", "user.v"}[i%2]
		where := pick(test(field), test(field), "not "+test(field), test(field)+pick(" and ", " or ")+test(field))
		want := sum(where)

		n.must(200, "PUT", "/api/queries/c", "users of a where "+where)
		require.Equal(t, want, sum(`user in cohort "c"`), "a cohort: %s", where)

		n.putFlag("f", fmt.Sprintf(`{"rules":[{"where":%q}]}`, where))
		got := 0
		for k, context := range objects {
			if field == "user.v" {
				context = fmt.Sprintf(`{"targetingKey":"u%d"}`, k)
			}
			if strings.HasPrefix(n.evaluate("f", context), "on") {
				got += 1 << k
			}
		}
		require.Equal(t, want, got, "a flag: %s", where)

		alert := fmt.Sprintf(`{"title":"t","query":%q,"condition":{"type":"above","value":0}}`, "trend sum(context.bit) of a last 1h where "+where)
		fired := `"fired":[]`
		if want > 0 {
			fired = fmt.Sprintf("The value is %d,", want)
		}
		require.Contains(t, n.must(200, "POST", "/api/alerts/x/preview", alert), fired, "an alert: %s", where)
	}
}
