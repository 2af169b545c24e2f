package postgres

import (
	"io"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"
)

type noData struct{ Database }

func (noData) OnRevoke(func()) func() { return func() {} }

func TestOnlyClientsThatSignInAndFollowTheProtocolKeepTheirConnection(t *testing.T) {
	t.Parallel()
	s, err := New(Options{Now: time.Now, SignInTimeout: time.Second, SignIn: func(_, _, _ string, _ netip.Addr) (Database, error) { return noData{}, nil }})
	require.NoError(t, err)
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer ln.Close()
	go func() { _ = s.Serve(ln) }()
	var client *pgconn.PgConn
	require.Eventually(t, func() bool {
		client, err = pgconn.Connect(t.Context(), "postgres://bi:key@"+ln.Addr().String()+"?sslmode=disable")
		return err == nil
	}, time.Minute, 10*time.Millisecond)
	defer client.Close(t.Context())

	stranger, err := net.Dial("tcp", ln.Addr().String())
	require.NoError(t, err)
	defer stranger.Close()
	require.NoError(t, stranger.SetDeadline(time.Now().Add(time.Minute)))
	_, err = io.ReadAll(stranger)
	require.NoError(t, err)
	require.NoError(t, client.Exec(t.Context(), "").Close())

	// A Bind message whose parameter has a negative length must not end this process.
	_, err = client.Conn().Write([]byte("B\x00\x00\x00\x0e\x00\x00\x00\x00\x00\x01\xff\xff\xff\xfe"))
	require.NoError(t, err)
	require.Error(t, client.Exec(t.Context(), "").Close())
}
