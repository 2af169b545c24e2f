package server_test

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"spoor/engine/query"
	"spoor/engine/query/parser"
	"spoor/server"
	"spoor/server/core/admission"
)

func TestAPausedWriterStillStoresSmallBodies(t *testing.T) {
	for path, format := range map[string]string{
		"/api/events/batch": `[{"eventName":"x","userId":"u","properties":{%[2]s}}]`,
		"/posthog/batch/":   `{"api_key":%[1]q,"batch":[{"event":"x","distinct_id":"u","properties":{%[2]s}}]}`, // the key is only in the body
	} {
		t.Run(path, func(t *testing.T) {
			breaker := admission.NewBreaker(slog.New(slog.DiscardHandler))
			n := startWithVendors(t, server.Options{Breaker: breaker, WaitTimeout: 100 * time.Millisecond})
			admin, bad, good := n.twoSources()
			send := func(header []string, kilobytes int) reply {
				var properties []string
				for i := range kilobytes {
					properties = append(properties, fmt.Sprintf(`"p%d":"%s"`, i, strings.Repeat(fmt.Sprintf("%04d ", i), 200)))
				}
				body := fmt.Sprintf(format, strings.TrimPrefix(header[1], "Bearer "), strings.Join(properties, ","))
				if strings.Contains(format, "api_key") {
					header = nil
				}
				return n.do("POST", path, gzipped([]byte(body)), header...)
			}

			goOn := n.stopLog()
			var sending sync.WaitGroup
			sending.Go(func() { send(bad, 700) })
			require.Eventually(t, func() bool {
				breaker.Step(admission.Pressure{IsHeapFull: true})
				return strings.Contains(string(n.do("GET", "/metrics", nil, admin...).body), "spoor_clients_paused 1\n")
			}, maxBecoming, 20*time.Millisecond)
			goOn()

			refused := send(bad, 70)
			require.Contains(t, string(refused.body), "this client has slowed down the server")
			require.NotEmpty(t, refused.header.Get("Retry-After"))
			require.Equal(t, 200, send(bad, 60).status)
			require.Equal(t, 200, send(good, 70).status)
			sending.Wait()
		})
	}
}

func TestAStoppedQueryRunsAgainForThoseWhoSharedIt(t *testing.T) {
	breaker := admission.NewBreaker(slog.New(slog.DiscardHandler))
	var hasRun atomic.Bool
	n := startWithQueries(t, server.Options{Breaker: breaker}, func(ctx context.Context, q *parser.Query, _ query.Options) (query.Result, error) {
		if q.Users.Of.String() == "b" || !hasRun.Swap(true) {
			<-ctx.Done()
			return nil, ctx.Err()
		}
		return &query.UsersResult{Common: query.Common{Kind: "users"}, Users: []string{}}, nil
	})
	hog, other := n.makeKey("", `{"kind":"read","name":"hog"}`), n.makeKey("", `{"kind":"read","name":"other"}`)
	ask := func(key madeKey, text string) <-chan int {
		status := make(chan int, 1)
		go func() { status <- n.post("/api/query", text, "Authorization", bearer(key.Key)).status }()
		return status
	}
	troubleUntil := func(metric string) {
		require.Eventually(t, func() bool {
			breaker.Step(admission.Pressure{IsHeapFull: true})
			return strings.Contains(string(n.do("GET", "/metrics", nil, "Authorization", bearer(other.Key)).body), metric+"\n")
		}, maxBecoming, 20*time.Millisecond)
	}
	first := ask(hog, "users of a")
	troubleUntil("spoor_client_pauses_total 1")
	shared := ask(other, "users of a")
	second := ask(hog, "users of b") // it waits for the end of the pause
	troubleUntil("spoor_client_pauses_total 2")
	require.Equal(t, []int{429, 429, 200}, []int{<-first, <-second, <-shared})
}
