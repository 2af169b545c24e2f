package server_test

import (
	"context"
	"fmt"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"spoor/engine/query"
	"spoor/engine/query/parser"
	"spoor/server"
)

// batchOf returns a body with count events that are unique among all calls.
func batchOf(serial *atomic.Int64, count int) string {
	var b strings.Builder
	for range count {
		b.WriteString(event(int(serial.Add(1))) + "\n")
	}
	return b.String()
}

// pace makes the log commit one entry every d, like a slow disk, until stop is called.
func (n *testNode) pace(d time.Duration) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer close(n.log.hold)
		ticker := time.NewTicker(d)
		defer ticker.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-ticker.C:
			}
			select {
			case n.log.hold <- struct{}{}:
			case <-ctx.Done():
			}
		}
	}()
	return func() {
		cancel()
		<-done
	}
}

func slowly(l *testLog) { l.hold = make(chan struct{}) }

// One key has 200 connections, another one 4, and the log is slow. In a single queue, the second key would
// get a fiftieth of the throughput.
func TestABusyKeyDoesNotStarveAnother(t *testing.T) {
	n := start(t, server.Options{MaxInFlight: 16}, slowly)
	defer n.pace(20 * time.Millisecond)()
	flood, quiet := n.makeKey("", `{"kind":"write","source":"flood"}`), n.makeKey("", `{"kind":"write","source":"quiet"}`)
	var serial, byFlood, byQuiet atomic.Int64
	ctx, stop := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	send := func(k madeKey, connections int, served *atomic.Int64) {
		for range connections {
			wg.Go(func() {
				for ctx.Err() == nil {
					r := n.post("/api/events", event(int(serial.Add(1))), "Authorization", bearer(k.Key))
					switch {
					case r.status == 200:
						served.Add(1)
					case r.status != 503 || k == quiet:
						t.Errorf("%s: %d: %s", k.Source, r.status, r.body)
						return
					}
				}
			})
		}
	}
	send(flood, 200, &byFlood)
	send(quiet, 4, &byQuiet)
	require.Eventually(t, func() bool { return byFlood.Load()+byQuiet.Load() >= 800 }, 60*time.Second, time.Millisecond)
	stop()
	share := float64(byQuiet.Load()) / float64(byFlood.Load()+byQuiet.Load())
	wg.Wait()
	t.Logf("the quiet key got %.0f %% of the places", 100*share)
	require.Greater(t, share, 0.08)
}

func TestUnfinishedBodiesOfOneKeyLeaveMemoryForOthers(t *testing.T) {
	n := start(t, server.Options{MaxBodyBytes: 1 << 20, BodyMemory: 1, WaitTimeout: 50 * time.Millisecond, BodyTimeout: 20 * time.Second})
	flood, quiet := n.makeKey("", `{"kind":"write","source":"flood"}`), n.makeKey("", `{"kind":"write","source":"quiet"}`)
	body := "[" + event(1) + "," + strings.Repeat(" ", 1<<20-len(event(1))-3) + "]"
	for range 4 {
		conn := n.dial()
		defer func() { _ = conn.Close() }()
		_, err := fmt.Fprintf(conn, "POST /api/events/batch HTTP/1.1\r\nHost: a\r\nAuthorization: Bearer %s\r\nContent-Length: %d\r\n\r\n%s", flood.Key, len(body), body[:len(body)-1])
		require.NoError(t, err)
	}
	n.becomes("spoor_body_bytes", 4*len(body))
	require.Equal(t, 503, n.post("/api/events", event(1), "Authorization", bearer(flood.Key)).status)
	require.Equal(t, 200, n.post("/api/events", event(1), "Authorization", bearer(quiet.Key)).status)
}

func TestRequestsOfOneKeyBeforeTheLogLeaveRoomForOthers(t *testing.T) {
	n := start(t, server.Options{MaxInFlight: 16, WaitTimeout: time.Second})
	flood, quiet := n.makeKey("", `{"kind":"write","source":"flood"}`), n.makeKey("", `{"kind":"write","source":"quiet"}`)
	goOn := n.stopLog()
	var wg sync.WaitGroup
	for i := range 16 {
		wg.Go(func() {
			if r := n.post("/api/events", event(i), "Authorization", bearer(flood.Key)); r.status != 200 {
				t.Errorf("event %d: %s", i, r.body)
			}
		})
	}
	n.becomes("spoor_collector_waiting", 16)
	r := n.post("/api/events", event(99), "Authorization", bearer(flood.Key))
	require.Equal(t, 503, r.status)
	require.Equal(t, "1", r.header.Get("Retry-After"))
	wg.Go(func() {
		if r := n.post("/api/events", event(100), "Authorization", bearer(quiet.Key)); r.status != 200 {
			t.Errorf("the other key: %s", r.body)
		}
	})
	n.becomes("spoor_collector_waiting", 17)
	goOn()
	wg.Wait()
}

// inTurn runs a query until the test lets it proceed.
type inTurn struct {
	asked   chan string
	proceed chan struct{}
}

func (b *inTurn) run(ctx context.Context, q *parser.Query, _ query.Options) (query.Result, error) {
	b.asked <- q.Users.Of.String()
	select {
	case <-b.proceed:
		return &query.UsersResult{Common: query.Common{Kind: "users"}, Users: []string{}}, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func TestKeysTakeTurnsWithQueries(t *testing.T) {
	back := &inTurn{asked: make(chan string, 20), proceed: make(chan struct{})}
	n := startWithQueries(t, server.Options{MaxQueries: 1, WaitTimeout: maxBecoming}, back.run)
	flood, quiet := n.makeKey("", `{"kind":"read","name":"flood"}`), n.makeKey("", `{"kind":"read","name":"quiet"}`)
	var wg sync.WaitGroup
	ask := func(k madeKey) {
		wg.Go(func() {
			if r := n.post("/api/query?cache=off", "users of "+k.Name, "Authorization", bearer(k.Key)); r.status != 200 {
				t.Errorf("%s: %s", k.Name, r.body)
			}
		})
	}
	for range 8 {
		ask(flood)
	}
	n.becomes("spoor_queries_waiting", 7)
	ask(quiet)
	n.becomes("spoor_queries_waiting", 8)
	var order []string
	for range 9 {
		order = append(order, <-back.asked)
		back.proceed <- struct{}{}
	}
	wg.Wait()
	require.Equal(t, "quiet", order[1], "%v", order)
}

func TestAShortOverloadDelaysRequestsButRefusesNone(t *testing.T) {
	n := start(t, server.Options{MaxInFlight: 1, WaitTimeout: maxBecoming})
	goOn := n.stopLog()
	var wg sync.WaitGroup
	for i := range 8 {
		wg.Go(func() {
			if r := n.post("/api/events", event(i)); r.status != 200 {
				t.Errorf("event %d: %s", i, r.body)
			}
		})
	}
	n.becomes("spoor_requests_waiting", 7)
	goOn()
	wg.Wait()
}

// Five times the connections that saturate a slow log must not reduce its throughput, and the server must
// respond normally afterwards. SPOOR_OVERLOAD=strict demands 90 % of the peak, which a quiet machine reaches.
// Beside other tests, two thirds are enough, in one of three attempts.
func TestOverloadDoesNotReduceThroughput(t *testing.T) {
	n := start(t, server.Options{WaitTimeout: 200 * time.Millisecond, MaxInFlight: 16}, slowly)
	defer n.pace(20 * time.Millisecond)()
	var serial atomic.Int64
	goodput := func(connections int, d time.Duration) (good, refused int64) {
		var ok, busy atomic.Int64
		var senders sync.WaitGroup
		until := time.Now().Add(d)
		for range connections {
			senders.Go(func() {
				for time.Now().Before(until) {
					switch r := n.post("/api/events/batch", batchOf(&serial, 20)); r.status {
					case 200:
						ok.Add(1)
					case 503:
						busy.Add(1)
						if r.header.Get("Retry-After") == "" {
							t.Error("a refusal does not say when to come again")
						}
					default:
						t.Errorf("%d: %s", r.status, r.body)
					}
				}
			})
		}
		senders.Wait()
		return ok.Load(), busy.Load()
	}
	const measured = time.Second
	want, tries := 0.66, 3
	if os.Getenv("SPOOR_OVERLOAD") == "strict" {
		want, tries = 0.9, 1
	}
	goodput(40, measured/2)
	var peak, over int64
	for range tries { // another process may take the processors in either second
		var refused int64
		peak, _ = goodput(40, measured)
		over, refused = goodput(200, measured)
		begin := time.Now()
		require.Equal(t, 200, n.post("/api/events", event(0)).status)
		require.Less(t, time.Since(begin), 5*time.Second)
		t.Logf("%d batches at the peak, %d and %d refused at five times its connections", peak, over, refused)
		if float64(over) > want*float64(peak) {
			return
		}
	}
	t.Fatalf("five times the connections brought %d batches, the peak is %d", over, peak)
}
