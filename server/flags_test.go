package server_test

import (
	"bufio"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"spoor/server"
)

// evaluate returns the variant of a flag for a context, and why.
func (n *testNode) evaluate(flag, context string) string {
	n.t.Helper()
	r := n.do("POST", "/ofrep/v1/evaluate/flags/"+flag, []byte(`{"context":`+context+`}`))
	require.Equal(n.t, 200, r.status, "%s", r.body)
	result := r.json(n.t)
	return result["variant"].(string) + " " + result["reason"].(string)
}

func (n *testNode) putFlag(name, flag string) {
	n.t.Helper()
	r := n.do("PUT", "/api/flags/"+name, []byte(flag))
	require.Equal(n.t, 200, r.status, "%s", r.body)
}

func TestFlagsFollowTheirRules(t *testing.T) {
	n := start(t, server.Options{})
	n.do("POST", "/api/identify", []byte(`{"userId":"ann","traits":{"plan":"pro","address":{"city":"Bonn"},"tags":["beta"]}}`))
	cases := []struct{ flag, context, want string }{
		{`{}`, `{}`, "off STATIC"},
		{`{"rules":[{}]}`, `{}`, "on STATIC"},
		{`{"rules":[{}],"disabled":true}`, `{}`, "off DISABLED"},
		{`{"rules":[{"where":"plan = \"pro\""}]}`, `{"targetingKey":"ann"}`, "on TARGETING_MATCH"},
		{`{"rules":[{"where":"user.plan = \"pro\""}]}`, `{"targetingKey":"ann"}`, "on TARGETING_MATCH"},
		{`{"rules":[{"where":"plan = \"pro\""}]}`, `{"targetingKey":"ann","plan":"free"}`, "off TARGETING_MATCH"},
		{`{"rules":[{"where":"user.address.city in (\"Bonn\", \"Ulm\")"}]}`, `{"targetingKey":"ann"}`, "on TARGETING_MATCH"},
		{`{"rules":[{"where":"tags = \"beta\""}]}`, `{"targetingKey":"ann"}`, "on TARGETING_MATCH"},
		{`{"rules":[{"where":"version >= \"1.10\""}]}`, `{"version":"1.9.3"}`, "off TARGETING_MATCH"},
		{`{"rules":[{"where":"version >= \"1.10\""}]}`, `{"version":"1.10.2"}`, "on TARGETING_MATCH"},
		{`{"rules":[{"where":"age >= 18 and not (country starts with \"x\")"}]}`, `{"age":18,"country":"de"}`, "on TARGETING_MATCH"},
		{`{"rules":[{"where":"email ends with \"@ACME.com\" ignoring case"}]}`, `{"email":"bob@acme.com"}`, "on TARGETING_MATCH"},
		{`{"rules":[{"where":"zip = 10115"}]}`, `{"zip":"10115"}`, "on TARGETING_MATCH"},
		{`{"rules":[{"where":"user.address exists"}]}`, `{"targetingKey":"ann"}`, "on TARGETING_MATCH"},
		{`{"rules":[{"where":"plan missing"}]}`, `{"targetingKey":"bob"}`, "on TARGETING_MATCH"},
		{`{"rules":[{"percent":0}]}`, `{"targetingKey":"ann"}`, "off TARGETING_MATCH"},
		{`{"rules":[{"from":"2026-05-03T00:00:00Z"}]}`, `{}`, "off STATIC"},
		{`{"rules":[{"until":"2026-05-03T00:00:00Z"}]}`, `{}`, "on STATIC"},
		{`{"rules":[{"steps":[{"at":"2026-05-01T00:00:00Z","percent":0},{"at":"2026-05-03T00:00:00Z","percent":100}]}]}`, `{"targetingKey":"ann"}`, "off TARGETING_MATCH"},
		{`{"variants":[{"name":"red"},{"name":"blue"}],"default":"red","rules":[{"where":"vip = true","variant":"blue"}]}`, `{"vip":true}`, "blue TARGETING_MATCH"},
		{`{"variants":[{"name":"red"},{"name":"blue"}],"default":"red","rules":[{"where":"vip = true","variant":"blue"}]}`, `{}`, "red TARGETING_MATCH"},
	}
	for _, c := range cases {
		n.putFlag("f", c.flag)
		require.Equal(t, c.want, n.evaluate("f", c.context), "%s for %s", c.flag, c.context)
	}
}

func TestWrongFlagsAreRefusedWithTheReason(t *testing.T) {
	n := start(t, server.Options{})
	n.putFlag("a", `{}`)
	n.putFlag("b", `{"requires":[{"flag":"a","variant":"on"}]}`)
	n.putFlag("test", `{"rules":[{"split":[{"variant":"on","percent":50},{"variant":"off","percent":50}]}]}`)
	for flag, reason := range map[string]string{
		`{"rulez":[]}`:                                   "unknown object member name",
		`{"rules":[{"where":"plan = "}]}`:                "rule 1: where: line 1, column 8",
		`{"rules":[{"where":"timestamp > 2026-01-01"}]}`: "timestamp belongs to an event",
		`{"rules":[{"percent":101}]}`:                    "from 0 to 100",
		`{"rules":[{"variant":"blue"}]}`:                 `unknown variant \"blue\"`,
		`{"rules":[{"experiment":"x"}]}`:                 "needs a split",
		`{"rules":[{"split":[{"variant":"on","percent":60},{"variant":"off","percent":50}]}]}`:                   "at most 100 percent, not 110",
		`{"rules":[{"experiment":"test","split":[{"variant":"on","percent":5},{"variant":"off","percent":5}]}]}`: `flag \"test\" has the experiment \"test\" already`,
		`{"variants":[{"name":"x","value":1},{"name":"y","value":"1"}]}`:                                         "same type",
		`{"requires":[{"flag":"b","variant":"on"}]}`:                                                             "cannot depend on itself: a → b → a",
		`{"requires":[{"flag":"c","variant":"on"}]}`:                                                             `unknown flag \"c\"`,
	} {
		r := n.do("PUT", "/api/flags/a", []byte(flag))
		require.Equal(t, 400, r.status, "%s", flag)
		require.Contains(t, string(r.body), reason)
	}
}

func TestAPersonKeepsTheirVariant(t *testing.T) {
	n := start(t, server.Options{})
	n.putFlag("price", `{"rules":[{"split":[{"variant":"on","percent":50},{"variant":"off","percent":50}]}]}`)
	const phone = "018f3c1e-7b2a-7c3d-9e4f-5a6b7c8d9e0f"
	first := n.evaluate("price", `{"targetingKey":"`+phone+`"}`)
	require.Contains(t, first, "SPLIT")

	// Everybody else gets the other variant.
	other := map[string]string{"on SPLIT": "off", "off SPLIT": "on"}[first]
	r := n.do("PUT", "/api/flags/price", []byte(`{"rules":[{"split":[{"variant":"`+other+`","percent":99.9},{"variant":"`+strings.Fields(first)[0]+`","percent":0.1}]}]}`))
	require.Equal(t, 200, r.status, "%s", r.body)
	require.Equal(t, other+" SPLIT", n.evaluate("price", `{"targetingKey":"somebody"}`))

	require.Equal(t, first, n.evaluate("price", `{"targetingKey":"`+phone+`"}`))
	require.Equal(t, first, n.evaluate("price", `{"targetingKey":"ann","anonymousId":"`+phone+`"}`), "after signing up")
	require.Equal(t, first, n.evaluate("price", `{"targetingKey":"ann"}`), "on another device")
	require.Equal(t, first, n.evaluate("price", `{"targetingKey":"ann","anonymousId":"tablet"}`))

	exposures := n.do("POST", "/api/query", []byte(`trend users of experiment_viewed[experiment = "price"] by variant last 7d`)).json(t)
	require.Len(t, exposures["series"], 2)
	identify := n.do("POST", "/api/identify", []byte(`{"userId":"ann","traits":{"$experiment/price":"hack"}}`))
	require.Equal(t, 200, identify.status)
	require.Contains(t, string(identify.body), "$experiment/price")
	require.Equal(t, first, n.evaluate("price", `{"targetingKey":"ann"}`))
}

func TestAllFlagsHaveATagAndAStream(t *testing.T) {
	n := start(t, server.Options{})
	n.putFlag("banner", `{"variants":[{"name":"red","value":{"color":"#f00"}},{"name":"blue","value":{"color":"#00f"}}]}`)
	all := func(tag string) reply {
		return n.do("POST", "/ofrep/v1/evaluate/flags", []byte(`{"context":{"targetingKey":"ann"}}`), "If-None-Match", tag)
	}
	first := all("")
	require.Equal(t, 200, first.status)
	require.JSONEq(t, `{"flags":[{"key":"banner","value":{"color":"#00f"},"variant":"blue","reason":"STATIC"}],
		"eventStreams":[{"type":"sse","endpoint":{"requestUri":"/api/live/flags"}}]}`, string(first.body))
	require.Equal(t, 304, all(first.header.Get("ETag")).status)

	request, err := http.NewRequest("GET", "http://"+n.addr+"/api/live/flags", nil)
	require.NoError(t, err)
	request.Header.Set("Origin", "https://shop.example.com")
	stream, err := n.http.Do(request)
	require.NoError(t, err)
	defer stream.Body.Close()
	require.Equal(t, "https://shop.example.com", stream.Header.Get("Access-Control-Allow-Origin"))
	lines := bufio.NewScanner(stream.Body)
	next := func() string {
		for lines.Scan() {
			if data, isData := strings.CutPrefix(lines.Text(), "data: {"); isData {
				return data
			}
		}
		return ""
	}
	require.Contains(t, next(), "refetchEvaluation")
	began := time.Now()
	n.putFlag("banner", `{"disabled":true}`)
	require.Contains(t, next(), "refetchEvaluation")
	require.Less(t, time.Since(began), maxBecoming)
	require.Equal(t, 200, all(first.header.Get("ETag")).status)
}

func TestAFlagHasAHistory(t *testing.T) {
	n := start(t, server.Options{})
	n.putFlag("f", `{"rules":[{}],"comment":"For everybody"}`)
	n.putFlag("f", `{"disabled":true}`)
	require.Equal(t, "off DISABLED", n.evaluate("f", `{}`))
	require.Equal(t, 200, n.do("POST", "/api/flags/f/undo", nil).status)
	require.Equal(t, "on STATIC", n.evaluate("f", `{}`))

	flag := n.do("GET", "/api/flags/f", nil)
	var stored struct {
		History []struct {
			Flag    json.RawMessage
			Comment string
		}
	}
	require.NoError(t, json.Unmarshal(flag.body, &stored))
	require.Len(t, stored.History, 2)
	require.JSONEq(t, `{"disabled":true}`, string(stored.History[0].Flag))
	require.Equal(t, "For everybody", stored.History[1].Comment)
	require.Equal(t, 412, n.do("PUT", "/api/flags/f", []byte(`{}`), "If-Match", `"1"`).status)
	require.Equal(t, 200, n.do("DELETE", "/api/flags/f", nil, "If-Match", flag.header.Get("ETag")).status)
	require.Equal(t, 404, n.do("POST", "/ofrep/v1/evaluate/flags/f", []byte(`{"context":{}}`)).status)
}

func TestFlagsKnowCohortsAndOtherFlags(t *testing.T) {
	n := start(t, server.Options{})
	n.post("/api/events/batch", `[{"eventName":"purchase","userId":"ann","timestamp":"2026-05-01T10:00:00Z"},{"eventName":"search","userId":"bob","timestamp":"2026-05-01T10:00:00Z"}]`)
	require.Equal(t, 200, n.do("PUT", "/api/queries/buyers", []byte(`users of purchase`)).status)
	n.putFlag("saved", `{"rules":[{"where":"user in cohort \"buyers\""}]}`)
	n.putFlag("inline", `{"rules":[{"where":"user not in (users of purchase last 30d)"}]}`)
	n.putFlag("both", `{"rules":[{}],"requires":[{"flag":"saved","variant":"on"}]}`)
	require.Equal(t, "on TARGETING_MATCH", n.evaluate("saved", `{"targetingKey":"ann"}`))
	require.Equal(t, "off TARGETING_MATCH", n.evaluate("saved", `{"targetingKey":"bob"}`))
	require.Equal(t, "off TARGETING_MATCH", n.evaluate("saved", `{"targetingKey":"new"}`))
	require.Equal(t, "off TARGETING_MATCH", n.evaluate("inline", `{"targetingKey":"ann"}`))
	require.Equal(t, "on TARGETING_MATCH", n.evaluate("inline", `{"targetingKey":"bob"}`))
	require.Equal(t, "on TARGETING_MATCH", n.evaluate("both", `{"targetingKey":"ann"}`))
	require.Equal(t, "off TARGETING_MATCH", n.evaluate("both", `{"targetingKey":"bob"}`))
	require.Equal(t, 409, n.do("DELETE", "/api/flags/saved", nil).status, "another flag requires it")

	check := n.do("GET", "/api/flags/saved/check?user=ann", nil).json(t)
	require.Equal(t, []any{"on", 1.0, true}, []any{check["variant"], check["rule"], check["known"]})
	features := string(n.do("GET", "/growthbook/api/features/any", nil).body)
	require.NotContains(t, features, "saved", "an SDK does not know cohorts")
	require.NotContains(t, features, "both")

	n.putFlag("share", `{"rules":[{"percent":50}]}`)
	require.NotContains(t, string(n.do("GET", "/growthbook/api/features/any", nil).body), "share", "nor who is the same person")
	n.putFlag("share", `{"rules":[{"percent":50,"recompute":true}]}`)
	require.Contains(t, string(n.do("GET", "/growthbook/api/features/any", nil).body), "share")
}

// The numbers are those of Python's statsmodels 0.14:
// NormalIndPower().solve_power(nobs1=500, alpha=0.05, power=0.8) * sqrt(0.1 * 0.9) / 0.1
func TestAPlanSaysWhatAnExperimentCanShow(t *testing.T) {
	n := start(t, server.Options{})
	var events []string
	for i := range 1000 {
		name := "visit"
		if i%10 == 0 {
			name = "purchase"
		}
		events = append(events, fmt.Sprintf(`{"eventName":%q,"userId":"u%d","timestamp":"2026-05-01T10:00:00Z","properties":{"price":%d}}`, name, i, 10+i%20))
	}
	n.post("/api/events/batch", "["+strings.Join(events, ",")+"]")
	r := n.post("/api/experiments/plan", `{"query":"experiment variant exposure experiment_viewed goal purchase","split":[50,50]}`)
	require.Equal(t, 200, r.status, "%s", r.body)
	var plan struct {
		Rate      float64
		Durations []struct {
			Days, Users int
			Change      float64
		}
	}
	require.NoError(t, json.Unmarshal(r.body, &plan))
	require.InDelta(t, 0.1, plan.Rate, 1e-12)
	require.Len(t, plan.Durations, 3)
	require.Equal(t, 1000, plan.Durations[0].Users)
	require.InDelta(t, 0.5316, plan.Durations[0].Change, 0.0005)

	r = n.post("/api/experiments/plan", `{"query":"experiment variant exposure experiment_viewed goal purchase value price","where":"price > 5","split":[50,50]}`)
	require.Equal(t, 200, r.status, "%s", r.body)
	require.Contains(t, string(r.body), `"mean":`)
}

func TestChangingTheSplitIsNoSampleRatioMismatch(t *testing.T) {
	var c clock
	n := start(t, server.Options{Now: c.now})
	assign := func(from, to, on int) {
		rule := `{"experiment":%q,"onUse":%t,"split":[{"variant":"on","percent":%d},{"variant":"off","percent":%d}]}`
		n.putFlag("a", `{"rules":[`+fmt.Sprintf(rule, "a", false, on, 100-on)+`]}`)
		n.putFlag("b", `{"rules":[`+fmt.Sprintf(rule, "b", true, on, 100-on)+`]}`)
		for i := from; i < to; i++ {
			n.must(200, "POST", "/ofrep/v1/evaluate/flags", fmt.Sprintf(`{"context":{"targetingKey":"u%d"}}`, i))
		}
	}
	pValue := func(experiment, clauses string) float64 {
		const text = `experiment variant exposure experiment_viewed[experiment = %q] goal buy split "on" 50, "off" 50 %s`
		result := n.post("/api/query", fmt.Sprintf(text, experiment, clauses)).json(t)
		require.NotNil(t, result["srm_p_value"], "%v", result)
		return result["srm_p_value"].(float64)
	}
	c.set("10:00:00")
	c.pass(-24 * time.Hour)
	assign(0, 150, 90)
	c.pass(24 * time.Hour)
	assign(0, 300, 50) // the first 150 come back
	for i := range 300 {
		variant := strings.Fields(n.evaluate("b", fmt.Sprintf(`{"targetingKey":"u%d"}`, i)))[0]
		n.must(200, "POST", "/api/events", fmt.Sprintf(`{"userId":"u%d","eventName":"experiment_viewed","timestamp":%q,"properties":{"experiment":"c","variant":%q}}`,
			i, c.now().Format(time.RFC3339), variant))
	}
	require.Greater(t, pValue("a", "last 7d"), 0.01)
	require.Greater(t, pValue("a", "today"), 0.01, "those who come back keep the split that assigned them")
	require.Less(t, pValue("c", "last 7d"), 1e-6, "the exposures that an app sends record nothing")
	require.Greater(t, pValue("c", `by user."$experiment/b/split" last 7d`), 0.01)
}
