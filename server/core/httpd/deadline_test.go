package httpd

import (
	"io"
	"net"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// pair returns both ends of a connection.
func pair(t *testing.T) (*plainConn, net.Conn) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer listener.Close()
	client, err := net.Dial("tcp", listener.Addr().String())
	require.NoError(t, err)
	conn, err := listener.Accept()
	require.NoError(t, err)
	t.Cleanup(func() { _ = client.Close(); _ = conn.Close() })
	return &plainConn{TCPConn: conn.(*net.TCPConn)}, client
}

func TestALaterDeadlineReplacesAnEarlierOne(t *testing.T) {
	conn, client := pair(t)
	began := time.Now()
	require.NoError(t, conn.SetReadDeadline(began.Add(20*time.Millisecond)))
	require.NoError(t, conn.SetReadDeadline(began.Add(100*time.Millisecond)))
	_, err := conn.Read(make([]byte, 1))
	require.ErrorIs(t, err, os.ErrDeadlineExceeded)
	require.GreaterOrEqual(t, time.Since(began), 100*time.Millisecond)

	require.NoError(t, conn.SetReadDeadline(time.Time{}), "none")
	time.AfterFunc(20*time.Millisecond, func() { _, _ = io.WriteString(client, "x") })
	n, err := conn.Read(make([]byte, 1))
	require.NoError(t, err)
	require.Equal(t, 1, n)
}

func TestAnEarlierDeadlineEndsAReadThatWaits(t *testing.T) {
	conn, _ := pair(t)
	require.NoError(t, conn.SetReadDeadline(time.Now().Add(time.Hour)))
	time.AfterFunc(20*time.Millisecond, func() { _ = conn.SetReadDeadline(time.Now()) })
	_, err := conn.Read(make([]byte, 1))
	require.ErrorIs(t, err, os.ErrDeadlineExceeded)
}

func TestALongWriteIsCompleteThoughADeadlinePasses(t *testing.T) {
	conn, client := pair(t)
	require.NoError(t, conn.SetWriteDeadline(time.Now().Add(20*time.Millisecond)))
	require.NoError(t, conn.SetWriteDeadline(time.Now().Add(time.Minute)))
	const size = 32 << 20 // beyond the buffers of the system
	received := make(chan int64)
	go func() {
		time.Sleep(60 * time.Millisecond)
		n, _ := io.Copy(io.Discard, io.LimitReader(client, size))
		received <- n
	}()
	n, err := conn.Write(make([]byte, size))
	require.NoError(t, err)
	require.Equal(t, size, n)
	require.EqualValues(t, size, <-received)
}
