package server_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"spoor/internal/certs"
	"spoor/server"
	"spoor/server/core/health"
	"spoor/server/core/https"
)

// secured returns the options of a server with HTTPS, the directory with its certificate, and a client that trusts it.
func secured(t *testing.T, opts server.Options) (o server.Options, dir string, client *http.Client) {
	t.Helper()
	dir = t.TempDir()
	authority, _, err := certs.OpenAuthority(dir, time.Hour)
	require.NoError(t, err)
	_, err = authority.Issue(dir, "shop", []string{"127.0.0.1"}, time.Hour)
	require.NoError(t, err)
	certificate, err := https.OpenFiles(filepath.Join(dir, "shop.pem"), filepath.Join(dir, "shop.key"), nil)
	require.NoError(t, err)
	opts.TLS = certificate.Config()
	opts.Certificates = map[string]health.Certificate{"clients": certificate.Leaf}
	roots := x509.NewCertPool()
	text, err := os.ReadFile(filepath.Join(dir, "ca.pem"))
	require.NoError(t, err)
	require.True(t, roots.AppendCertsFromPEM(text))
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}
	t.Cleanup(transport.CloseIdleConnections)
	return opts, dir, &http.Client{Transport: transport}
}

func TestHTTPSKeepsCookiesSecureAndTellsPlainClients(t *testing.T) {
	opts, _, client := secured(t, server.Options{})
	n := start(t, opts)
	request, err := http.NewRequest("DELETE", "https://"+n.addr+"/api/session", nil)
	require.NoError(t, err)
	response, err := client.Do(request)
	require.NoError(t, err)
	require.NoError(t, response.Body.Close())
	require.Contains(t, response.Header.Get("Set-Cookie"), "; secure")

	out := n.raw("POST /api/events HTTP/1.1\r\nHost: shop:1\r\nContent-Length: 2\r\n\r\n{}")
	require.Contains(t, out, "HTTP/1.1 400 ")
	require.Contains(t, out, "this port needs TLS; use https://shop:1")
	out = n.raw("GET /a?b=1 HTTP/1.1\r\nHost: shop:1\r\nAccept: text/html\r\n\r\n")
	require.Contains(t, out, "HTTP/1.1 302 ")
	require.Contains(t, out, "Location: https://shop:1/a?b=1\r\n")
	require.Empty(t, n.raw("\x05\x01\x00\r\n\r\n"), "neither TLS nor HTTP")
}

func TestASlowHandshakeHoldsUpNobodyAndEnds(t *testing.T) {
	opts, _, client := secured(t, server.Options{HeaderTimeout: time.Second, MaxConns: 50})
	n := start(t, opts)
	var slow sync.WaitGroup
	for i := range 50 {
		conn := n.dial()
		defer conn.Close()
		_, err := io.WriteString(conn, "\x16\x03\x01\x02\x00"[:i%6])
		require.NoError(t, err)
		slow.Go(func() {
			if _, err := io.Copy(io.Discard, conn); err != nil && !strings.Contains(err.Error(), "reset") {
				t.Errorf("a slow handshake was not cut off: %v", err)
			}
		})
	}
	get := func() int {
		response, err := client.Get("https://" + n.addr + "/healthz")
		require.NoError(t, err)
		require.NoError(t, response.Body.Close())
		return response.StatusCode
	}
	require.Equal(t, 503, get(), "there are too many connections")
	slow.Wait()
	require.Equal(t, 200, get())

	conn := n.dial()
	defer conn.Close()
	_, err := io.WriteString(conn, "\x16\x03\x01")
	require.NoError(t, err)
	began := time.Now()
	n.down()
	require.Less(t, time.Since(began), opts.HeaderTimeout, "the end waits for nobody's handshake")
}

func TestAQueryEndsWhenItsClientWithTLSLeaves(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("other systems cannot tell the end of TLS from data")
	}
	opts, _, client := secured(t, server.Options{QueryTimeout: time.Hour})
	back := &slow{began: make(chan struct{}), ended: make(chan struct{}, 1)}
	n := startWithQueries(t, opts, back.run)
	ctx, leave := context.WithCancel(t.Context())
	request, err := http.NewRequestWithContext(ctx, "GET", "https://"+n.addr+"/api/query?q=sessions", nil)
	require.NoError(t, err)
	go func() {
		<-back.began
		leave()
	}()
	response, err := client.Do(request)
	if err == nil {
		_ = response.Body.Close()
	}
	require.ErrorIs(t, err, context.Canceled)
	select {
	case <-back.ended:
	case <-time.After(20 * time.Second):
		t.Fatal("the query still runs although nobody waits for it")
	}
}
