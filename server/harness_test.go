package server_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"spoor/engine"
	"spoor/engine/query"
	"spoor/engine/query/parser"
	"spoor/internal/vfs"
	"spoor/server"
	"spoor/server/analytics/queries"
	"spoor/server/core/api"
	"spoor/server/core/store"
	"spoor/server/node"
)

func TestMain(m *testing.M) {
	// fasthttp leaves these behind: one ends after its next sleep, one never.
	goleak.VerifyTestMain(m,
		goleak.IgnoreAnyFunction("github.com/valyala/fasthttp.(*workerPool).Start.func2"),
		goleak.IgnoreAnyFunction("github.com/valyala/fasthttp.updateServerDate.func1"))
}

// now is the time in all tests.
func now() time.Time { return time.Date(2026, 5, 2, 12, 0, 0, 123_456_789, time.UTC) }

// testLog is a log in memory. It applies entries in the order of their proposals.
type testLog struct {
	db       *engine.DB
	mu       sync.Mutex
	asked    atomic.Int64 // proposals, those included that wait
	entries  atomic.Int64
	hold     chan struct{} // if not nil, each proposal takes one from it
	fail     atomic.Pointer[error]
	room     int64 // entries, beyond which the log is overloaded; 0: no bound
	notReady atomic.Bool
	refuse   func(entry []byte) error // if not nil, called under mu
}

func (l *testLog) Propose(ctx context.Context, data []byte) (engine.Result, uint64, error) {
	return l.ProposeInOrder(ctx, data, func() {})
}

func (l *testLog) ProposeInOrder(ctx context.Context, data []byte, prepare func()) (engine.Result, uint64, error) {
	l.asked.Add(1)
	if l.hold != nil {
		select {
		case <-l.hold:
		case <-ctx.Done():
			return engine.Result{}, 0, api.ErrUnknown
		}
	}
	if err := l.fail.Load(); err != nil {
		return engine.Result{}, 0, *err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.room > 0 && l.entries.Load() >= l.room {
		return engine.Result{}, 0, api.ErrOverloaded
	}
	if l.refuse != nil {
		if err := l.refuse(data); err != nil {
			return engine.Result{}, 0, err
		}
	}
	l.entries.Add(1)
	prepare()
	index := l.db.AppliedIndex() + 1
	return l.db.Apply(index, data), index, nil
}

func (l *testLog) Ready() error {
	if l.notReady.Load() {
		return io.ErrNoProgress
	}
	return nil
}

func (l *testLog) Cluster() store.ClusterStatus {
	return store.ClusterStatus{Node: "n1", Role: "leader", Leader: "n1", Members: []store.Member{{ID: "n1", Voter: true}}}
}

func (l *testLog) Checkpoint(ctx context.Context) error {
	_, err := l.db.Checkpoint(ctx)
	return err
}

func (l *testLog) CutLog(ctx context.Context) error { return l.Checkpoint(ctx) }

func (l *testLog) Verify(context.Context) (first, last uint64, err error) {
	return 1, l.db.AppliedIndex(), nil
}

// clock is a clock that a test sets while the server reads it.
type clock struct{ micros atomic.Int64 }

func clockAt(at time.Time) *clock {
	c := &clock{}
	c.micros.Store(at.UnixMicro())
	return c
}

func (c *clock) pass(d time.Duration) { c.micros.Add(d.Microseconds()) }

func (c *clock) set(text string) {
	at, err := time.Parse(time.TimeOnly, text)
	if err != nil {
		panic(err)
	}
	day := now().Truncate(24 * time.Hour)
	c.micros.Store(day.Add(time.Duration(at.Hour())*time.Hour + time.Duration(at.Minute())*time.Minute + time.Duration(at.Second())*time.Second).UnixMicro())
}

func (c *clock) now() time.Time { return time.UnixMicro(c.micros.Load()).UTC() }

// testNode is a server on a real port, with a real engine in memory.
type testNode struct {
	t     testing.TB
	log   *testLog
	store *store.Store
	srv   *server.Server
	addr  string
	http  *http.Client
	down  func()
}

func start(t testing.TB, opts server.Options, change ...func(*testLog)) *testNode {
	t.Helper()
	n := newTestNode(t, change...)
	n.serve(opts, n.log.db.Close)
	return n
}

// startWithQueries starts a server that runs all queries with a function.
func startWithQueries(t testing.TB, opts server.Options, run func(context.Context, *parser.Query, query.Options) (query.Result, error)) *testNode {
	t.Helper()
	n := newTestNode(t)
	opts.Queries = queries.NewRunner(n.store, query.DefaultLimits())
	opts.Queries.Route = run
	n.serve(opts, n.log.db.Close)
	return n
}

// startOver starts another server over the log of a first one.
func startOver(t testing.TB, first *testNode, opts server.Options) *testNode {
	t.Helper()
	n := &testNode{t: t, log: first.log, store: storeOver(first.log)}
	n.serve(opts, func() error { return nil })
	return n
}

func newTestNode(t testing.TB, change ...func(*testLog)) *testNode {
	t.Helper()
	db, err := engine.Open("store", engine.Options{FS: vfs.NewMem(), ManualCompaction: true, OnFatal: func(err error) { t.Errorf("fatal: %v", err) }})
	require.NoError(t, err)
	n := &testNode{t: t, log: &testLog{db: db}}
	for _, f := range change {
		f(n.log)
	}
	n.store = store.New(n.log, db, now)
	return n
}

func (n *testNode) serve(opts server.Options, closeStore func() error) {
	t := n.t
	t.Helper()
	if opts.Now == nil {
		opts.Now = now
	}
	if opts.Maintenance == nil {
		opts.Maintenance = node.NewMaintenance(n.store)
	}
	n.srv = server.New(n.store, opts)
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	n.addr = ln.Addr().String()
	served := make(chan error, 1)
	go func() { served <- n.srv.Serve(ln) }()
	transport := &http.Transport{MaxIdleConnsPerHost: 256}
	n.http = &http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }, Transport: transport, Timeout: maxAnswer}
	n.down = sync.OnceFunc(func() {
		transport.CloseIdleConnections()
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		require.NoError(t, n.srv.Shutdown(ctx))
		require.NoError(t, <-served)
		require.NoError(t, closeStore())
	})
	t.Cleanup(n.down)
}

const (
	// maxAnswer is the timeout of a request.
	maxAnswer = time.Minute
	// maxBecoming is how long a test waits for a state. Other tests may slow it down.
	maxBecoming = 30 * time.Second
)

// stopLog blocks proposals until goOn is called or the test ends, because Shutdown waits for the log.
func (n *testNode) stopLog() (goOn func()) {
	n.log.mu.Lock()
	goOn = sync.OnceFunc(n.log.mu.Unlock)
	n.t.Cleanup(goOn)
	return goOn
}

// becomes waits until a metric has a value.
func (n *testNode) becomes(metric string, value int) {
	n.t.Helper()
	line := fmt.Sprintf("%s %d\n", metric, value)
	require.Eventually(n.t, func() bool {
		return strings.Contains(string(n.do("GET", "/metrics", nil).body), line)
	}, maxBecoming, time.Millisecond, "%s", line)
}

// reply is a response that was read completely.
type reply struct {
	status int
	header http.Header
	body   []byte
}

func (n *testNode) do(method, path string, body []byte, header ...string) reply {
	n.t.Helper()
	req, err := http.NewRequest(method, "http://"+n.addr+path, bytes.NewReader(body))
	require.NoError(n.t, err)
	for i := 0; i+1 < len(header); i += 2 {
		if header[i] != "" {
			req.Header.Add(header[i], header[i+1])
		}
	}
	resp, err := n.http.Do(req)
	require.NoError(n.t, err)
	defer resp.Body.Close()
	out, err := io.ReadAll(resp.Body)
	require.NoError(n.t, err)
	r := reply{resp.StatusCode, resp.Header, out}
	d, err := described()
	require.NoError(n.t, err)
	d.check(n.t, method, path, r)
	return r
}

func (n *testNode) post(path, body string, header ...string) reply {
	n.t.Helper()
	return n.do("POST", path, []byte(body), header...)
}

// errorCode returns the code of an error response.
func (r reply) errorCode(t testing.TB) string {
	t.Helper()
	var v struct {
		Error struct{ Code, Message string }
	}
	require.NoError(t, json.Unmarshal(r.body, &v), "%s", r.body)
	require.NotEmpty(t, v.Error.Message)
	return v.Error.Code
}

func (r reply) json(t testing.TB) map[string]any {
	t.Helper()
	var v map[string]any
	require.NoError(t, json.Unmarshal(r.body, &v), "%s", r.body)
	return v
}

// storeOver returns another store for a log, as another process would have.
func storeOver(l *testLog) *store.Store { return store.New(l, l.db, now) }
