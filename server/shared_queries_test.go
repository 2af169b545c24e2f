package server_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"spoor/engine/query"
	"spoor/engine/query/budget"
	"spoor/engine/query/parser"
	"spoor/server"
)

func TestManyDashboardsWaitAndShareTheirQueries(t *testing.T) {
	const dashboards, tiles = 32, 10
	var runs atomic.Int32
	proceed := make(chan struct{})
	n := startWithQueries(t, server.Options{MaxQueries: 1, WaitTimeout: time.Millisecond}, func(_ context.Context, q *parser.Query, _ query.Options) (query.Result, error) {
		runs.Add(1)
		<-proceed
		return &query.UsersResult{Users: []string{q.Users.Of.String()}}, nil
	})
	var requests sync.WaitGroup
	ask := func(event string) {
		requests.Go(func() {
			r := n.post("/api/query", "users of "+event)
			assert.Equal(t, 200, r.status)
			assert.Contains(t, string(r.body), `"`+event+`"`)
		})
	}
	ask("first")
	n.becomes("spoor_queries_running", 1)
	for i := range dashboards * tiles {
		ask(fmt.Sprint("tile", i%tiles))
	}
	n.becomes("spoor_queries_waiting", dashboards*tiles)
	close(proceed)
	requests.Wait()
	require.EqualValues(t, 1+tiles, runs.Load())
}

func TestAQueryDoesNotShareOneThatMissesAWrite(t *testing.T) {
	back := &inTurn{asked: make(chan string, 2), proceed: make(chan struct{})}
	n := startWithQueries(t, server.Options{}, back.run)
	var requests sync.WaitGroup
	for i := range 2 {
		require.Equal(t, 200, n.post("/api/events", event(i)).status)
		requests.Go(func() { assert.Equal(t, 200, n.post("/api/query", "users of a").status) })
		n.becomes("spoor_queries_running", i+1)
	}
	close(back.proceed)
	requests.Wait()
}

func TestOneKeyLeavesRoomForTheQueriesOfOthers(t *testing.T) {
	back := &inTurn{asked: make(chan string, 20), proceed: make(chan struct{})}
	n := startWithQueries(t, server.Options{MaxQueries: 2}, back.run)
	flood, quiet := n.makeKey("", `{"kind":"read","name":"flood"}`), n.makeKey("", `{"kind":"read","name":"quiet"}`)
	var requests sync.WaitGroup
	for range 5 {
		requests.Go(func() { n.post("/api/query?cache=off", "users of a", "Authorization", bearer(flood.Key)) })
	}
	n.becomes("spoor_queries_waiting", 3)
	requests.Go(func() { n.post("/api/query?cache=off", "users of a", "Authorization", bearer(quiet.Key)) })
	n.becomes("spoor_queries_running", 3)
	close(back.proceed)
	requests.Wait()
}

func TestAResultThatRepeatsALongStringIsRefused(t *testing.T) {
	long := strings.Repeat("x", 1<<20)
	n := startWithQueries(t, server.Options{}, func(context.Context, *parser.Query, query.Options) (query.Result, error) {
		return &query.UsersResult{Users: slices.Repeat([]string{long}, 100_000)}, nil
	})
	r := n.post("/api/query", "users of a")
	require.Equal(t, 422, r.status)
	require.Contains(t, string(r.body), "lower the limit")
}

func TestClientsThatDoNotReadCannotFillTheMemory(t *testing.T) {
	pool := budget.NewPool(40 << 20)
	n := startWithQueries(t, server.Options{QueryMemory: pool}, func(context.Context, *parser.Query, query.Options) (query.Result, error) {
		return &query.UsersResult{Users: []string{strings.Repeat("x", 16<<20)}}, nil
	})
	for i := range 5 {
		conn := n.dial()
		defer func() { _ = conn.Close() }()
		_, err := fmt.Fprint(conn, "GET /api/query?cache=off&q=users HTTP/1.1\r\nHost: localhost\r\n\r\n")
		require.NoError(t, err)
		_, err = conn.Read(make([]byte, 1))
		require.NoError(t, err)
		n.becomes("spoor_query_memory_evicted_total", max(i-1, 0))
	}
	require.Eventually(t, func() bool { return pool.Stats().Used < 40<<20 }, maxBecoming, time.Millisecond)
}
