package server_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"spoor/server"
)

func TestNumbersThatOverflowAreNull(t *testing.T) {
	n := start(t, server.Options{})
	for i, price := range []string{"1e308", "1.5e308", "1.7e308", "-1.7e308", "1e200", "3"} {
		for range 2 {
			for minute, name := range []string{"view", "buy"} {
				event := fmt.Sprintf(`{"eventName":%q,"userId":"u%d","timestamp":"2026-05-02T10:0%d:00Z","properties":{"price":%s,"variant":"v%d"}}`,
					name, i, minute, price, i%2)
				require.Equal(t, 200, n.post("/api/events", event).status)
			}
		}
	}
	sums := string(n.post("/api/query", "trend sum(price) of buy by userId").body)
	assert.Contains(t, sums, `"value":null`)
	assert.Contains(t, sums, `"value":6`)

	for _, query := range []string{
		"trend sum(price), avg(price), stddev(price), median(price), p95(price) of buy",
		"trend sum(price) cumulative of buy every day last 7d compare",
		"trend avg(sum(price) per user), p90(sum(price) per user), sum(price * price) of buy by variant",
		"sessions goal buy value price by variant",
		"attribution buy by variant value price cost price of view",
		"experiment variant exposure view goal buy value price",
		"experiment variant exposure view goal buy value price cap p99 cuped 14d sequential",
		"experiment variant exposure view[price < 1e300 and price > 0] goal buy value price",
	} {
		r := n.post("/api/query", query)
		assert.Equal(t, 200, r.status, "%s: %s", query, r.body)
	}
	assert.Equal(t, "query_limit", n.post("/api/query", "retention buy -> buy every day for 2 value price").errorCode(t), "its values cannot be null")

	for _, c := range []struct{ method, path, body string }{
		{"POST", "/api/sql", `select sum(properties ->> 'price'), avg(properties ->> 'price') from events`},
		{"PUT", "/api/features/spent", `{"definition":"sum(price) of buy"}`},
		{"PUT", "/api/features/spread", `{"definition":"stddev(price) of buy"}`},
		{"POST", "/api/features/spent/preview", `{"definition":"sum(price) of buy"}`},
		{"GET", "/api/persons/u1", ""},
		{"PUT", "/api/metrics/revenue", `{"query":"trend sum(price) of buy[price > 0] every day"}`},
		{"GET", "/api/metrics/revenue", ""},
		{"GET", "/api/metrics", ""},
		{"POST", "/api/experiments/plan", `{"query":"experiment variant exposure view goal buy[price = 1e200] value price","split":[50,50]}`},
		{"POST", "/api/training-sets?known=happened", "userId,timestamp\nu1,2026-05-02T11:00:00Z\n"},
		{"GET", "/metrics", ""},
	} {
		r := n.do(c.method, c.path, []byte(c.body))
		assert.Equal(t, 200, r.status, "%s %s: %s", c.method, c.path, r.body)
	}
}
