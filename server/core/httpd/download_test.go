package httpd

import (
	"errors"
	"io"
	"math"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// begin runs write as a download, and waits for its first piece or its end.
func begin(t *testing.T, write func(w io.Writer) error) *download {
	conn, other := net.Pipe()
	t.Cleanup(func() { _, _ = conn.Close(), other.Close() })
	d := &download{conn: conn, timeout: time.Minute, started: make(chan struct{}), flushed: time.Now().Add(time.Hour)}
	d.out, d.in = io.Pipe()
	go func() { d.end(write(d)) }()
	<-d.started
	return d
}

func TestADownloadTellsAnErrorBeforeItsFirstPieceAndIsCutOffByALaterOne(t *testing.T) {
	broken := errors.New("broken")
	failAfter := func(lines int) func(io.Writer) error {
		return func(w io.Writer) error {
			for range lines {
				if _, err := io.WriteString(w, "{}\n"); err != nil {
					return err
				}
			}
			return broken
		}
	}
	require.ErrorIs(t, begin(t, failAfter(1)).failure, broken)

	late := begin(t, failAfter(20_000))
	require.NoError(t, late.failure)
	got, err := io.ReadAll(late)
	require.ErrorIs(t, err, broken)
	require.NotEmpty(t, got)

	ended := make(chan error, 1)
	left := begin(t, func(w io.Writer) error {
		ended <- failAfter(math.MaxInt)(w)
		return nil
	})
	require.NoError(t, left.failure)
	require.NoError(t, left.Close())
	require.ErrorIs(t, <-ended, io.ErrClosedPipe)
}
