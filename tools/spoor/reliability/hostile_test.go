package reliability

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"spoor/internal/testenv"
)

const hostileAdminKey = "admin-key-0123456789"

// TestFault_HostileKeysHurtNobodyElse attacks a server in 512 MiB with a read key and a write key at once, while a well-behaved
// client writes and reads. SPOOR_HOSTILE=queries or events runs one attack alone, and SPOOR_HOSTILE_SECONDS says for how long.
func TestFault_HostileKeysHurtNobodyElse(t *testing.T) {
	length := time.Duration(number(t, "SPOOR_HOSTILE_SECONDS", 15, 1800)) * time.Second
	if url := os.Getenv(attackVariable); url != "" {
		attack(t, url, length)
		return
	}
	procs, killed := smallMemory(t)
	dir := filepath.Join(t.TempDir(), "data")
	p := launch(t, inGroup(procs), "--data", dir, "--admin-key", hostileAdminKey)
	require.True(t, p.await(), "%s", p.out)
	out, err := exec.Command(binary, "demo", "--server", p.url(), "--key", hostileAdminKey, "--events", "100000", "--json").CombinedOutput()
	require.NoError(t, err, "%s", out)

	status, _, err := (&caller{p.client, p.url(), hostileAdminKey}).post(t.Context(), "/api/admin/compact", "")
	require.NoError(t, err)
	require.Equal(t, http.StatusOK, status)

	good := &goodClient{writer: newCaller(t, p.url(), "write", "good"), reader: newCaller(t, p.url(), "read", "")}
	usual := good.run(t, min(length/3, time.Minute))

	// An attacker has a machine of their own. In this process, making their input would hold up the well-behaved client.
	attacker := exec.CommandContext(t.Context(), "nice", "-n", "19", os.Args[0], "-test.v", "-test.run", "^"+t.Name()+"$")
	attacker.Env = append(os.Environ(), attackVariable+"="+p.url(), "SPOOR_BINARY="+binary)
	report := &output{}
	attacker.Stdout, attacker.Stderr = report, report
	require.NoError(t, attacker.Start())
	attacked := good.run(t, length)
	assert.NoError(t, attacker.Wait())
	t.Logf("%s", report)

	require.False(t, killed(), "the server was killed for memory")
	require.NotContains(t, p.out.String(), "panicked")
	select {
	case <-p.exited:
		t.Fatalf("the server has crashed: %.20000s", p.out)
	default:
	}
	t.Logf("peak RSS %d MiB\nusual:    %s\nattacked: %s", peakRSS(t, p.cmd.Process.Pid)>>20, usual, attacked)
	for line := range strings.Lines(p.out.String()) {
		if strings.Contains(line, "pausing") {
			t.Log(strings.TrimSpace(line))
		}
	}
	isTimed := os.Getenv(unpausedVariable) == ""
	if isTimed && length >= time.Minute { // a short run shares the machine with other tests
		assert.Less(t, quantile(attacked.writes, 0.5), 3*quantile(usual.writes, 0.5), "median of writes")
		assert.Less(t, quantile(attacked.writes, 0.99), 500*time.Millisecond, "p99 of writes")
	}
	if isTimed && length >= 30*time.Minute { // the first seconds of an attack, until it is paused, would be more than 1% of a shorter run
		assert.Less(t, quantile(attacked.writes, 0.99), 3*quantile(usual.writes, 0.99), "p99 of writes")
	}
	t.Logf("writes slower than 3 times the usual p99, by minute: %v", attacked.slowByMinute(3*quantile(usual.writes, 0.99)))
	began := time.Now()
	p.stop()
	require.Less(t, time.Since(began), 11*time.Second, "time to stop")
	verifies(t, dir)
}

// attackVariable has the URL of the server in the process that attacks it.
const attackVariable = "SPOOR_HOSTILE_URL"

// With unpausedVariable, the attacker has admin keys, which are never paused. Then the limits alone must keep the server alive.
const unpausedVariable = "SPOOR_HOSTILE_UNPAUSED"

func attack(t *testing.T, url string, length time.Duration) {
	ctx, stop := context.WithTimeout(t.Context(), length)
	defer stop()
	var attacks sync.WaitGroup
	var outcomes outcomes
	start := func(name string, c *caller, connections int, next func(*rand.Rand) (path, body string)) {
		if only := os.Getenv("SPOOR_HOSTILE"); only != "" && only != name {
			return
		}
		for i := range connections {
			r := rand.New(rand.NewPCG(testenv.Seed(t), uint64(i)))
			attacks.Go(func() { outcomes.attack(ctx, t, name, c, func() (string, string) { return next(r) }) })
		}
	}
	reader, writer := newCaller(t, url, "read", ""), newCaller(t, url, "write", "hostile")
	if os.Getenv(unpausedVariable) != "" {
		reader, writer = newCaller(t, url, "admin", ""), newCaller(t, url, "admin", "")
	}
	start("queries", reader, 6, hostileQuery)
	start("events", writer, 2, hostileEvents)
	attacks.Wait()
	require.NotEmpty(t, outcomes.counts)
	for _, outcome := range slices.Sorted(maps.Keys(outcomes.counts)) {
		t.Logf("%7d %s", outcomes.counts[outcome], outcome)
	}
}

// caller sends requests with a key of its own.
type caller struct {
	client   *http.Client
	url, key string
}

func newCaller(t *testing.T, url, kind, source string) *caller {
	c := &caller{&http.Client{Timeout: 2 * time.Minute, Transport: &http.Transport{MaxIdleConnsPerHost: 64}}, url, hostileAdminKey}
	t.Cleanup(c.client.CloseIdleConnections)
	status, response, err := c.post(t.Context(), "/api/keys", fmt.Sprintf(`{"kind":%q,"source":%q,"name":"key %d"}`, kind, source, time.Now().UnixNano()))
	require.NoError(t, err)
	var made struct{ Key string }
	require.NoError(t, json.Unmarshal(response, &made))
	require.NotEmpty(t, made.Key, "%d %s", status, response)
	c.key = made.Key
	return c
}

// post returns the beginning of the response.
func (c *caller) post(ctx context.Context, path, body string) (status int, response []byte, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, c.url+path, strings.NewReader(body))
	if err != nil {
		return 0, nil, err
	}
	request.Header.Set("Authorization", "Bearer "+c.key)
	resp, err := c.client.Do(request)
	if err != nil {
		return 0, nil, err
	}
	defer resp.Body.Close()
	if response, err = io.ReadAll(io.LimitReader(resp.Body, 4<<10)); err == nil {
		_, err = io.Copy(io.Discard, resp.Body)
	}
	return resp.StatusCode, response, err
}

// outcomes counts the responses to attacks by status and error code.
type outcomes struct {
	mu     sync.Mutex
	counts map[string]int
}

func (o *outcomes) attack(ctx context.Context, t *testing.T, name string, c *caller, next func() (path, body string)) {
	for n := 1; ; n++ {
		path, body := next()
		patience := time.Minute
		if name == "queries" && n%20 != 0 { // otherwise, the few that run into the time limit would fill the run
			patience = 4 * time.Second
		}
		began := time.Now()
		request, cancel := context.WithTimeout(ctx, patience)
		status, response, err := c.post(request, path, body)
		cancel()
		if ctx.Err() != nil {
			return
		}
		var failure struct{ Error struct{ Code string } }
		_ = json.Unmarshal(response, &failure)
		outcome := fmt.Sprintf("%s: %d %s", name, status, failure.Error.Code)
		if err != nil { // canceled, or the server has not read a body that it refuses
			outcome = name + ": no response"
			time.Sleep(100 * time.Millisecond)
		}
		if status == http.StatusInternalServerError || name == "queries" && time.Since(began) > 45*time.Second {
			t.Errorf("%s after %s: %s\n%.3000s", outcome, time.Since(began), response, body)
		}
		o.mu.Lock()
		if o.counts == nil {
			o.counts = map[string]int{}
		}
		if o.counts[outcome]++; o.counts[outcome] == 1 && status != http.StatusOK {
			t.Logf("the first of %s: %.300s %v", outcome, response, err)
		}
		o.mu.Unlock()
	}
}

// goodClient is an app that sends 50 small batches a second, and a dashboard that refreshes every second.
type goodClient struct {
	writer, reader *caller
	sent           int
}

const writesPerSecond = 50

type latencies struct {
	writes, queries []time.Duration
	failed          int
}

func (l latencies) String() string {
	return fmt.Sprintf("%d writes, p50 %v, p90 %v, p99 %v, max %v; %d queries, p50 %v, max %v; %d failed",
		len(l.writes), quantile(l.writes, 0.5), quantile(l.writes, 0.9), quantile(l.writes, 0.99), quantile(l.writes, 1),
		len(l.queries), quantile(l.queries, 0.5), quantile(l.queries, 1), l.failed)
}

func (l latencies) slowByMinute(limit time.Duration) (counts []int) {
	for minute := range slices.Chunk(l.writes, 60*writesPerSecond) {
		counts = append(counts, len(slices.DeleteFunc(slices.Clone(minute), func(d time.Duration) bool { return d <= limit })))
	}
	return counts
}

func quantile(times []time.Duration, share float64) time.Duration {
	if len(times) == 0 {
		return 0
	}
	return slices.Sorted(slices.Values(times))[int(share*float64(len(times)-1))].Round(10 * time.Microsecond)
}

// run sends on a schedule, without waiting for earlier responses, so that a stall counts for every write that meets it.
func (g *goodClient) run(t *testing.T, length time.Duration) (l latencies) {
	var mu sync.Mutex
	var requests sync.WaitGroup
	var isDown atomic.Bool
	send := func(c *caller, path, body, expected string, times *[]time.Duration) {
		began := time.Now()
		status, response, err := c.post(t.Context(), path, body)
		mu.Lock()
		defer mu.Unlock()
		*times = append(*times, time.Since(began))
		if err != nil {
			isDown.Store(true)
		}
		if status == http.StatusOK && bytes.Contains(response, []byte(expected)) {
			return
		}
		if l.failed++; l.failed <= 10 {
			t.Errorf("the well-behaved client got %d from %s: %.300s %v", status, path, response, err)
		}
	}
	ticker := time.NewTicker(time.Second / writesPerSecond)
	defer ticker.Stop()
	for end := time.Now().Add(length); time.Now().Before(end) && !isDown.Load(); <-ticker.C {
		var batch strings.Builder
		for range 10 {
			g.sent++
			fmt.Fprintf(&batch, `{"eventId":"good-%d","eventName":"good_%d","userId":"good-%d","properties":{"price":%d}}`+"\n", g.sent, g.sent%3, g.sent%997, g.sent%100)
		}
		requests.Go(func() { send(g.writer, "/api/events/batch", batch.String(), `"rejected":[]`, &l.writes) })
		if g.sent%(10*writesPerSecond) == 0 {
			requests.Go(func() { send(g.reader, "/api/query", "funnel good_0 -> good_1 -> good_2 last 7d", "steps", &l.queries) })
		}
	}
	requests.Wait()
	return l
}
