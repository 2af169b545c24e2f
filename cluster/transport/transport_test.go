package transport

import (
	"bytes"
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
	"github.com/valyala/fasthttp"
	"go.uber.org/goleak"

	"spoor/internal/certs"
)

// Servers and clients of fasthttp leave goroutines behind that end by themselves when they wake.
func TestMain(m *testing.M) {
	goleak.VerifyTestMain(m,
		goleak.IgnoreAnyFunction("github.com/valyala/fasthttp.(*workerPool).Start.func2"),
		goleak.IgnoreAnyFunction("github.com/valyala/fasthttp.updateServerDate.func1"),
		goleak.IgnoreAnyFunction("github.com/valyala/fasthttp.(*HostClient).connsCleaner"))
}

func within(t testing.TB) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	t.Cleanup(cancel)
	return ctx
}

func options(id string) Options {
	v1 := Range{Min: 1, Max: 1}
	return Options{Listen: "127.0.0.1:0", Cluster: [16]byte{1}, ID: id, Formats: Formats{Commands: v1, Segments: v1}}
}

func open(t testing.TB, o Options) *Transport {
	t.Helper()
	p, err := Open(o)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, p.Close()) })
	return p
}

// ask calls the path of a node and returns the answer's body.
func ask(ctx context.Context, from *Transport, node, address, path, body string) (string, error) {
	req, resp := fasthttp.AcquireRequest(), fasthttp.AcquireResponse()
	defer fasthttp.ReleaseRequest(req)
	defer fasthttp.ReleaseResponse(resp)
	req.Header.SetMethod("POST")
	req.SetRequestURI(path)
	req.Header.SetHost("spoor")
	req.SetBodyString(body)
	if err := from.Call(ctx, node, address, req, resp); err != nil {
		return "", err
	}
	if resp.StatusCode() != fasthttp.StatusOK {
		return "", errors.New(string(resp.Body()))
	}
	return string(resp.Body()), nil
}

func echo(ctx *fasthttp.RequestCtx) { ctx.SetBody(ctx.PostBody()) }

func TestANodeCallsAnotherAndBothLearnWhatTheOtherUnderstands(t *testing.T) {
	o := options("n2")
	o.Formats.Commands.Max = 7
	a, b := open(t, options("n1")), open(t, o)
	_, known := a.Formats("n2")
	require.False(t, known)
	_, err := ask(within(t), a, "n2", b.Addr(), "/echo", "early")
	require.ErrorContains(t, err, "unknown path /echo yet")
	b.Handle("/echo", echo)
	for range 3 {
		answer, err := ask(within(t), a, "n2", b.Addr(), "/echo", "hello")
		require.NoError(t, err)
		require.Equal(t, "hello", answer)
	}
	f, known := a.Formats("n2")
	require.True(t, known)
	require.Equal(t, o.Formats, f)
	f, known = b.Formats("n1")
	require.True(t, known)
	require.Equal(t, options("").Formats, f)
	require.Len(t, b.conns, 1, "one connection served all")
}

func TestALargeRequestIsRefused(t *testing.T) {
	a, b := open(t, options("n1")), open(t, options("n2"))
	b.Handle("/echo", echo)
	_, err := ask(within(t), a, "n2", b.Addr(), "/echo", strings.Repeat("x", 64<<10))
	require.NoError(t, err)
	_, err = ask(within(t), a, "n2", b.Addr(), "/echo", strings.Repeat("x", 64<<10+1))
	require.Error(t, err)
}

func TestAHandlerLearnsWhichNodeCalls(t *testing.T) {
	a, b := open(t, options("n1")), open(t, options("n2"))
	b.Handle("/who", func(ctx *fasthttp.RequestCtx) { ctx.SetBodyString(Caller(ctx)) })
	answer, err := ask(within(t), a, "n2", b.Addr(), "/who", "")
	require.NoError(t, err)
	require.Equal(t, "n1", answer)
}

func TestWhoDoesNotBelongIsRefusedAndToldWhy(t *testing.T) {
	other := options("n1")
	other.Cluster[0] = 9
	for name, c := range map[string]struct {
		from       Options
		to         string
		code, text string
	}{
		"another cluster":          {other, "n2", RefusedCluster, "check the address and the data directory"},
		"another node is wanted":   {options("n1"), "n3", RefusedNode, "check the addresses"},
		"two nodes of the same id": {options("n2"), "n2", RefusedNode, "two nodes have the id n2"},
	} {
		t.Run(name, func(t *testing.T) {
			a, b := open(t, c.from), open(t, options("n2"))
			b.Handle("/echo", echo)
			_, err := ask(within(t), a, c.to, b.Addr(), "/echo", "x")
			require.ErrorIs(t, err, ErrNotReached)
			require.ErrorContains(t, err, c.text)
			var r *Refusal
			require.ErrorAs(t, err, &r)
			require.Equal(t, c.code, r.Code)
		})
	}
}

func TestANewerProtocolIsRefusedByAnOlderNode(t *testing.T) {
	p := open(t, options("n1"))
	h := p.hello("n1", purposeCall)
	h.From, h.Protocol = "n2", Protocol+1
	require.Equal(t, RefusedProtocol, p.check(h).Code)
}

func TestBytesThatAreNoHelloEndTheConnectionWithoutAnAnswer(t *testing.T) {
	p := open(t, options("n1"))
	for _, garbage := range []string{"GET / HTTP/1.1\r\n\r\n", "SPOORPER\xff\xff\xff\xff", "SPOORPER\x02\x00\x00\x00{}abcd"} {
		conn, err := net.Dial("tcp", p.Addr())
		require.NoError(t, err)
		_, err = conn.Write([]byte(garbage))
		require.NoError(t, err)
		answer, _ := io.ReadAll(conn)
		require.Empty(t, answer)
		require.NoError(t, conn.Close())
	}
}

func TestACallToNobodyHasSentNothing(t *testing.T) {
	a := open(t, options("n1"))
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	require.NoError(t, ln.Close())
	_, err = ask(within(t), a, "n2", ln.Addr().String(), "/echo", "x")
	require.ErrorIs(t, err, ErrNotReached)
}

func TestACallWhoseAnswerIsLostMayHaveArrived(t *testing.T) {
	a, b := open(t, options("n1")), open(t, options("n2"))
	arrived := make(chan struct{})
	b.Handle("/slow", func(ctx *fasthttp.RequestCtx) {
		close(arrived)
		<-b.ctx.Done()
	})
	failed := make(chan error)
	go func() {
		_, err := ask(within(t), a, "n2", b.Addr(), "/slow", "x")
		failed <- err
	}()
	<-arrived
	require.NoError(t, b.Close())
	err := <-failed
	require.Error(t, err)
	require.NotErrorIs(t, err, ErrNotReached)
}

// A node that has restarted leaves connections behind on which a call would be
// written without an error, and nobody could tell whether it arrived.
func TestACallAfterARestartOfTheOtherNodeIsSentAgainOnANewConnection(t *testing.T) {
	a := open(t, options("n1"))
	b := open(t, options("n2"))
	at := b.Addr()
	b.Handle("/echo", echo)
	_, err := ask(within(t), a, "n2", at, "/echo", "x")
	require.NoError(t, err)
	require.NoError(t, b.Close())
	again := options("n2")
	again.Listen = at
	b = open(t, again)
	b.Handle("/echo", echo)
	answer, err := ask(within(t), a, "n2", at, "/echo", "once more")
	require.NoError(t, err)
	require.Equal(t, "once more", answer)
}

func TestManyCallsAtOnceAreAllAnswered(t *testing.T) {
	a, b := open(t, options("n1")), open(t, options("n2"))
	b.Handle("/echo", echo)
	var wg sync.WaitGroup
	for range 64 {
		wg.Go(func() {
			body := strings.Repeat("x", MaxRequestBytes)
			answer, err := ask(within(t), a, "n2", b.Addr(), "/echo", body)
			if err != nil || answer != body {
				t.Errorf("%d bytes, %v", len(answer), err)
			}
		})
	}
	wg.Wait()
}

// certificates writes an authority, unless there is one, and a certificate for each of the names.
func certificates(t testing.TB, dir string, names ...string) {
	t.Helper()
	authority, _, err := certs.OpenAuthority(dir, time.Hour)
	require.NoError(t, err)
	for _, name := range names {
		_, err := authority.Issue(dir, name, nil, time.Hour)
		require.NoError(t, err)
	}
}

func load(t testing.TB, dir, id string) *TLS {
	t.Helper()
	c, err := LoadTLS(id, filepath.Join(dir, id+".pem"), filepath.Join(dir, id+".key"), filepath.Join(dir, "ca.pem"), nil)
	require.NoError(t, err)
	return c
}

func TestWithCertificatesBothSidesShowWhoTheyAre(t *testing.T) {
	dir, foreign := t.TempDir(), t.TempDir()
	certificates(t, dir, "n1", "n2", "n3")
	certificates(t, foreign, "n1")
	secured := func(dir, id string) *Transport {
		o := options(id)
		o.TLS = load(t, dir, id)
		return open(t, o)
	}
	n2 := secured(dir, "n2")
	n2.Handle("/echo", echo)

	n1 := secured(dir, "n1")
	for range 2 {
		answer, err := ask(within(t), n1, "n2", n2.Addr(), "/echo", "secret")
		require.NoError(t, err)
		require.Equal(t, "secret", answer)
	}
	_, err := ask(within(t), n1, "n3", n2.Addr(), "/echo", "x")
	require.ErrorContains(t, err, "TLS", "n2 has no certificate of n3")

	_, err = ask(within(t), open(t, options("n1")), "n2", n2.Addr(), "/echo", "x")
	require.ErrorIs(t, err, ErrNotReached, "without TLS")
	_, err = ask(within(t), secured(foreign, "n1"), "n2", n2.Addr(), "/echo", "x")
	require.ErrorIs(t, err, ErrNotReached, "the certificate of another authority")

	liar := secured(dir, "n3") // it has a certificate, but says that it is n1
	liar.opts.ID = "n1"
	_, err = ask(within(t), liar, "n2", n2.Addr(), "/echo", "x")
	require.ErrorContains(t, err, "the certificate does not belong to node")
}

func TestCertificatesAndTheirAuthorityAreReplacedWhileNodesRun(t *testing.T) {
	old, dir := t.TempDir(), t.TempDir()
	certificates(t, old, "n1", "n2")
	certificates(t, dir, "n1", "n2")
	read := func(dir, name string) []byte {
		text, err := os.ReadFile(filepath.Join(dir, name))
		require.NoError(t, err)
		return text
	}
	replace := func(name string, text []byte) {
		require.NoError(t, os.WriteFile(filepath.Join(old, name), text, 0o600))
	}
	o1, o2 := options("n1"), options("n2")
	o1.TLS, o2.TLS = load(t, old, "n1"), load(t, old, "n2")
	n1, n2 := open(t, o1), open(t, o2)
	n2.Handle("/echo", echo)
	connect := func() {
		t.Helper()
		conn, err := n1.dial(within(t), target{"n2", n2.Addr()}, purposeCall)
		require.NoError(t, err)
		require.NoError(t, conn.Close())
	}
	replace("n1.pem", read(dir, "n1.pem")) // its key is missing, and nobody knows the authority
	connect()
	replace("n1.key", read(dir, "n1.key"))
	connect()
	_, problem := o1.TLS.Certificate()
	require.ErrorContains(t, problem, "not signed by the authority")
	replace("ca.pem", append(read(old, "ca.pem"), read(dir, "ca.pem")...))
	connect()
	leaf, problem := o1.TLS.Certificate()
	require.NoError(t, problem)
	replace("n2.key", read(dir, "n2.key"))
	replace("n2.pem", read(dir, "n2.pem"))
	connect()
	replace("ca.pem", read(dir, "ca.pem"))
	connect()
	require.NoError(t, leaf.CheckSignatureFrom(parse(t, read(dir, "ca.pem"))))
}

func parse(t *testing.T, text []byte) *x509.Certificate {
	t.Helper()
	block, _ := pem.Decode(text)
	cert, err := x509.ParseCertificate(block.Bytes)
	require.NoError(t, err)
	return cert
}

func TestCertificatesOfAnotherNodeOrAuthorityAreRefusedAtTheStart(t *testing.T) {
	dir, foreign := t.TempDir(), t.TempDir()
	certificates(t, dir, "n1")
	certificates(t, foreign, "n1")
	path := func(dir, name string) string { return filepath.Join(dir, name) }
	_, err := LoadTLS("n2", path(dir, "n1.pem"), path(dir, "n1.key"), path(dir, "ca.pem"), nil)
	require.ErrorContains(t, err, "does not belong to node n2")
	_, err = LoadTLS("n1", path(dir, "n1.pem"), path(dir, "n1.key"), path(foreign, "ca.pem"), nil)
	require.ErrorContains(t, err, "is not signed by the authority")
	_, err = LoadTLS("n1", path(dir, "n1.pem"), path(dir, "none"), path(dir, "ca.pem"), nil)
	require.Error(t, err)
}

func TestTheRaftLibraryReachesTheNodeThatItMeans(t *testing.T) {
	a, b := open(t, options("n1")), open(t, options("n2"))
	ta, tb := a.RaftTransport(hclog.NewNullLogger()), b.RaftTransport(hclog.NewNullLogger())
	defer func() {
		require.NoError(t, ta.(raft.WithClose).Close())
		require.NoError(t, tb.(raft.WithClose).Close())
	}()
	require.Equal(t, raft.ServerAddress(b.Addr()), tb.LocalAddr())
	var answered atomic.Bool
	done := make(chan struct{})
	go func() {
		defer close(done)
		rpc := <-tb.Consumer()
		answered.Store(true)
		rpc.Respond(&raft.RequestVoteResponse{Term: 4, Granted: true}, nil)
	}()
	var resp raft.RequestVoteResponse
	require.NoError(t, ta.RequestVote("n2", raft.ServerAddress(b.Addr()), &raft.RequestVoteRequest{Term: 4}, &resp))
	require.True(t, resp.Granted)
	<-done
	require.True(t, answered.Load())
	err := ta.RequestVote("n3", raft.ServerAddress(b.Addr()), &raft.RequestVoteRequest{Term: 4}, &resp)
	require.ErrorContains(t, err, "check the addresses")
}

func TestAnAddressThatNobodyCanDialIsRefused(t *testing.T) {
	dir := t.TempDir()
	certificates(t, dir, "n1")
	o := options("n1")
	o.TLS, o.Listen = load(t, dir, "n1"), "0.0.0.0:0"
	_, err := Open(o)
	require.ErrorContains(t, err, "other nodes cannot reach this one at")
	o.Advertise = "10.1.2.3:7481"
	require.Equal(t, "10.1.2.3:7481", open(t, o).Addr())
}

func FuzzReadHello(f *testing.F) {
	p := &Transport{opts: options("n1"), cluster: clusterText([16]byte{1})}
	b, err := appendHello(nil, p.hello("n2", purposeRaft))
	require.NoError(f, err)
	f.Add(b)
	f.Add(b[:len(b)-1])
	f.Fuzz(func(t *testing.T, b []byte) {
		h, err := readHello(bytes.NewReader(b))
		if err != nil {
			return
		}
		_ = p.check(h)
		again, err := appendHello(nil, h)
		if err != nil {
			return // larger once it is written in full
		}
		back, err := readHello(bytes.NewReader(again))
		require.NoError(t, err)
		require.Equal(t, h.From, back.From)
	})
}

func TestTheHelloIsPinned(t *testing.T) {
	p := &Transport{opts: options("n1"), cluster: clusterText([16]byte{1})}
	b, err := appendHello(nil, p.hello("n2", purposeRaft))
	require.NoError(t, err)
	require.Equal(t, "SPOORPER\xa8\x00\x00\x00"+
		`{"protocol":1,"cluster":"01000000000000000000000000000000","from":"n1","to":"n2","purpose":"raft","formats":{"commands":{"min":1,"max":1},"segments":{"min":1,"max":1}}}`, string(b[:len(b)-4]))
}

func TestGroupsShareAPortAndNothingElse(t *testing.T) {
	ctx := within(t)
	a, b := open(t, options("n1")), open(t, options("n2"))
	log := slog.New(slog.DiscardHandler)
	group := func(p *Transport, name string, cluster byte) *Transport {
		g, err := p.Group(name, [16]byte{cluster}, log)
		require.NoError(t, err)
		return g
	}
	first := group(a, "shop", 2)
	_, err := ask(ctx, first, "n2", b.Addr(), "/echo", "early")
	require.ErrorIs(t, err, ErrNotReached)
	require.ErrorContains(t, err, "does not have \"shop\" yet")
	second := group(b, "shop", 2)
	b.Handle("/who", func(c *fasthttp.RequestCtx) { c.SetBodyString("all") })
	second.Handle("/who", func(c *fasthttp.RequestCtx) { c.SetBodyString("shop of " + Caller(c)) })
	for from, want := range map[*Transport]string{a: "all", first: "shop of n1"} {
		got, err := ask(ctx, from, "n2", b.Addr(), "/who", "")
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
	_, err = a.Group("shop", [16]byte{3}, log)
	require.Error(t, err)
	other := group(a, "blog", 3)
	defer other.Close()
	defer group(b, "blog", 4).Close()
	_, err = ask(ctx, other, "n2", b.Addr(), "/who", "")
	require.ErrorContains(t, err, "belongs to cluster")

	require.NoError(t, second.Close())
	_, err = ask(ctx, first, "n2", b.Addr(), "/who", "")
	require.Error(t, err, "its connections end with it")
	require.NoError(t, first.Close())
	got, err := ask(ctx, a, "n2", b.Addr(), "/who", "")
	require.NoError(t, err)
	require.Equal(t, "all", got)
	require.NoError(t, group(a, "shop", 2).Close())
}
