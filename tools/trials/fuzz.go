//go:build linux

package main

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"
)

const (
	// maxFindings is the number of different failures after which the fuzzers stop.
	maxFindings = 20
	// hangsAfter is how long a request may take.
	hangsAfter = 90 * time.Second
	// maintenanceHangsAfter is the same for requests whose work grows with the data, such as exports. A compaction after a deletion also rewrites
	// every backup that the fuzzer has made.
	maintenanceHangsAfter = 10 * time.Minute
)

// A fuzzer sends malformed input to a cluster of two, and to a server with HTTPS. Only the cluster gets requests that change data.
type fuzzer struct {
	*corpus
	w     *world
	peer  *tls.Config // of a node
	guest *guest
}

// fuzz runs a fuzzer for each port. No input may cause a panic, a crash, status 500 or a hang. Afterwards the replicas must be
// equal, and start again.
func fuzz(ctx context.Context, w *world, o *options) (err error) {
	w.more = []string{"--postgres", ":5432", "--read-key", readKey, "--archive", filepath.Join(w.dir, "archive")}
	if err := w.found(ctx, 2); err != nil {
		return err
	}
	cert, key := filepath.Join(w.dir, "certs", "n2.pem"), filepath.Join(w.dir, "certs", "n2.key")
	pair, err := tls.LoadX509KeyPair(cert, key)
	if err != nil {
		return err
	}
	f := &fuzzer{w: w, peer: &tls.Config{Certificates: []tls.Certificate{pair}, InsecureSkipVerify: true}}
	if f.corpus, err = readCorpus(ctx, w.all()[0], o.source); err != nil {
		return err
	}
	secure, err := newMachine(w, here)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, secure.close()) }()
	secure.flags = []string{"--tls-cert", cert, "--tls-key", key, "--http-redirect", ":80"}
	if err := errors.Join(secure.start(), retry(ctx, time.Minute, func() error { return exchange(address(here)+":80", nil, nil) })); err != nil {
		return err
	}
	if f.guest, err = invite(ctx, w, f.corpus, rand.New(rand.NewPCG(o.seed, here))); err != nil {
		return err
	}
	if err := errors.Join(f.run(ctx, o), f.guest.leave(ctx), w.settle(ctx, time.Minute)); err != nil {
		return err
	}
	for _, m := range w.all() {
		if err := errors.Join(m.end(syscall.SIGKILL), m.start()); err != nil {
			return err
		}
	}
	return errors.Join(w.settle(ctx, time.Minute), w.verify(ctx))
}

func (f *fuzzer) run(ctx context.Context, o *options) error {
	more, stop := context.WithTimeout(ctx, o.fuzz) // the last inputs go on, because they may hang
	var watching sync.WaitGroup
	defer watching.Wait()
	defer stop()
	for _, m := range f.w.all() {
		watching.Go(func() { m.keepLargestHeap(more) })
	}
	ports := []struct {
		name string
		try  func(context.Context, *rand.Rand) error
	}{
		{"HTTP API", func(ctx context.Context, r *rand.Rand) error {
			method, path, body := f.request(r)
			return f.call(ctx, r, method, path, body)
		}},
		{"events and queries", f.eventsAndQueries},
		{"HTTP, HTTPS, redirects", f.framing},
		{"PostgreSQL", f.postgres},
		{"cluster: greeting", f.greeting},
		{"cluster: Raft", f.guest.raft},
		{"cluster: calls", f.guest.calls},
	}
	var mu sync.Mutex
	findings := map[string]bool{}
	_ = each(len(ports), func(i int) error {
		r := rand.New(rand.NewPCG(o.seed, uint64(i)))
		inputs := 0
		for ; more.Err() == nil; inputs++ {
			if err := ports[i].try(ctx, r); err != nil && ctx.Err() == nil {
				mu.Lock()
				if kind := fmt.Sprintf("%.30s", err); !findings[kind] {
					findings[kind] = true
					fmt.Printf("%s, input %d: %v\n", ports[i].name, inputs, err)
				}
				if len(findings) >= maxFindings || errors.Is(err, syscall.ECONNREFUSED) {
					stop()
				}
				mu.Unlock()
			}
			pause(ctx, time.Second/time.Duration(max(o.rate, 1)))
		}
		fmt.Printf("%-24s %d inputs\n", ports[i].name, inputs)
		return nil
	})
	if len(findings) > 0 {
		return fmt.Errorf("%d findings", len(findings))
	}
	return nil
}

// timeFor returns how long a request may take before it counts as hanging.
func timeFor(path string) time.Duration {
	if strings.HasPrefix(path, "/api/admin/") || strings.HasPrefix(path, "/api/events/export") {
		return maintenanceHangsAfter
	}
	return hangsAfter
}

func (f *fuzzer) call(ctx context.Context, r *rand.Rand, method, path, body string) error {
	limit := timeFor(path)
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	kind := "text/plain"
	if strings.HasPrefix(body, "{") {
		kind = "application/json"
	}
	m := f.w.pick(r)
	b, err := m.wait(ctx, method, path, body, "Content-Type", kind, "X-Spoor-Session", "1")
	if errors.Is(err, context.DeadlineExceeded) {
		m.signal(syscall.SIGABRT)
		err = fmt.Errorf("%w; the log of %s shows what its goroutines did", err, m.name())
	}
	if err == nil && path == "/api/query" && !json.Valid(b) {
		err = fmt.Errorf("invalid JSON: %.300s", b)
	}
	if status := statusOf(err); status == 0 || status == http.StatusInternalServerError {
		return fmt.Errorf("%s %s %q: %w", method, path, body, err)
	}
	return nil
}

func (f *fuzzer) eventsAndQueries(ctx context.Context, r *rand.Rand) error {
	path, body := "/api/query", mutateText(r, f.queries...)
	switch r.IntN(8) {
	case 0, 1:
		path, body = "/api/events", mutateText(r, edgeEvent(r))
	case 2:
		path, body, _ = strings.Cut(oneOf(r, f.foreign...), "\n")
		body = mutateText(r, strings.ReplaceAll(body, `"k"`, toJSON(adminKey)))
	case 3:
		path, body = "/api/sql", oneOf(r, mutateText(r, f.statements...), "select "+f.expression(r, 2))
	}
	return f.call(ctx, r, http.MethodPost, path, body)
}

// exchange sends bytes, with TLS unless that is nil, and reads for a moment. Only a port that does not accept is an error.
func exchange(address string, secure *tls.Config, b []byte) error {
	c, err := net.DialTimeout("tcp", address, 3*patience)
	if err != nil {
		return err
	}
	defer c.Close()
	if secure != nil {
		c = tls.Client(c, secure)
	}
	sendAndDrain(c, b)
	return nil
}

// sendAndDrain sends the last bytes of a connection, and reads for a moment.
func sendAndDrain(c net.Conn, b []byte) {
	_ = c.SetDeadline(time.Now().Add(time.Second))
	_, _ = c.Write(b)
	_ = c.(interface{ CloseWrite() error }).CloseWrite()
	_, _ = io.Copy(io.Discard, c)
}

// tlsRecord begins a handshake.
const tlsRecord = "\x16\x03\x01\x00\x2d\x01\x00\x00\x29\x03\x03thirty-two random bytes go here.\x00\x00\x02\x13\x01\x01\x00"

func (f *fuzzer) framing(_ context.Context, r *rand.Rand) error {
	method, path, body := f.request(r)
	header := oneOf(r, "Expect: 100-continue", "Content-Encoding: gzip", "Content-Encoding: zstd", "Range: bytes=1-", "Origin: null", `If-Match: "1"`,
		"Cookie: a=b", "X-Forwarded-For: ::1", "Accept-Encoding: gzip", "Content-Type: multipart/form-data; boundary=a", "Connection: upgrade")
	rest := oneOf(r, fmt.Sprintf("Content-Length: %d\r\n\r\n%s", len(body), body), fmt.Sprintf("Transfer-Encoding: chunked\r\n\r\n%x\r\n%s\r\n0\r\n\r\n", len(body), body))
	request := fmt.Sprintf("%s %s HTTP/1.1\r\nHost: spoor\r\nAuthorization: Bearer %s\r\n%s\r\n%s", method, path, readKey, header, rest)
	b := mutateBytes(r, []byte(oneOf(r, request, request, request+request, tlsRecord)))
	if r.IntN(4) == 0 {
		return exchange(address(here)+":7480", f.peer, b)
	}
	return exchange(oneOf(r, address(1)+":7480", address(2)+":7480", address(here)+":7480", address(here)+":80"), nil, b)
}

func (f *fuzzer) postgres(_ context.Context, r *rand.Rand) error {
	b := (&pgproto3.StartupMessage{ProtocolVersion: pgproto3.ProtocolVersionNumber, Parameters: map[string]string{"user": "spoor", "database": "spoor"}}).Encode(nil)
	b = (&pgproto3.PasswordMessage{Password: readKey}).Encode(b)
	if r.IntN(5) == 0 {
		b = mutateBytes(r, b)
	}
	statement := mutateText(r, oneOf(r, f.statements, []string{
		"select $1::int + $2", "select * from events where event = $1 limit 3", "set timezone = 'UTC'", "show server_version", "begin; select 1; commit",
		"select relname from pg_catalog.pg_class where relname ~ '^e'", "select extract(year from now() - interval '1 day'), E'\\n', $$a$$ /* b */",
	})...)
	for range 10 {
		b = (&pgproto3.Query{String: "select " + f.expression(r, 2) + oneOf(r, "", "", "", "", " order by 0", " group by 2", " union select")}).Encode(b)
	}
	formats := []int16{int16(r.IntN(3)), int16(r.IntN(2))}[:r.IntN(3)]
	for _, message := range []pgproto3.FrontendMessage{
		&pgproto3.Parse{Query: statement, ParameterOIDs: []uint32{oneOf[uint32](r, 0, 16, 20, 23, 25, 701, 1184, 1700), 21}[:r.IntN(3)]},
		&pgproto3.Bind{ParameterFormatCodes: formats, ResultFormatCodes: formats, Parameters: [][]byte{[]byte(oneOf(r, edgeTexts...)), nil}[:r.IntN(3)]},
		&pgproto3.Describe{ObjectType: oneOf[byte](r, 'S', 'P')},
		&pgproto3.Execute{MaxRows: oneOf[uint32](r, 0, 1, 1<<31)},
		&pgproto3.Close{ObjectType: oneOf[byte](r, 'S', 'P')},
		&pgproto3.Execute{},
		&pgproto3.Sync{},
		&pgproto3.Query{String: statement},
	} {
		switch r.IntN(10) {
		case 0: // left out
		case 1:
			b = append(b, mutateBytes(r, message.Encode(nil))...)
		default:
			b = message.Encode(b)
		}
	}
	return exchange(address(f.w.pick(r).number)+":5432", nil, b)
}

// greeting connects as a stranger, or with the certificate of a node but not the ID of the cluster.
func (f *fuzzer) greeting(_ context.Context, r *rand.Rand) error {
	b := frameHello(mutateText(r, `{"protocol":1,"cluster":"00","from":"n2","to":"n1","purpose":"raft","group":"a","formats":{"commands":{"min":1,"max":9}}}`))
	if r.IntN(2) == 0 {
		b = mutateBytes(r, oneOf(r, b, []byte(tlsRecord)))
	}
	return exchange(address(1)+":7490", oneOf(r, nil, f.peer, f.peer, &tls.Config{InsecureSkipVerify: true}), b)
}
