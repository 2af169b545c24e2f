package peers

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"

	"spoor/bench/process"
)

const (
	victoriaBatchBytes  = 256 << 10 // like the batches for Spoor
	victoriaConnections = 16
	victoriaStart       = 30 * time.Second
)

// victoria measures how VictoriaLogs loads the file and how much disk it uses. It doesn't
// deduplicate, and buffers events in memory for a second.
func victoria(ctx context.Context, binary, dir, file string, events int64) (l Load, err error) {
	l.Name = "VictoriaLogs"
	if version, err := exec.CommandContext(ctx, binary, "-version").Output(); err == nil {
		if f := bytes.Fields(version); len(f) > 0 {
			l.Name = "VictoriaLogs " + string(f[0])
		}
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return l, err
	}
	address := listener.Addr().String()
	if err := listener.Close(); err != nil {
		return l, err
	}
	var output bytes.Buffer
	cmd := exec.CommandContext(ctx, binary, "-storageDataPath="+dir, "-httpListenAddr="+address,
		"-retentionPeriod=100y", "-loggerLevel=ERROR")
	cmd.Stdout, cmd.Stderr = &output, &output
	if err := cmd.Start(); err != nil {
		return l, fmt.Errorf("start VictoriaLogs: %w", err)
	}
	defer func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait() // the error only says that it was killed
		err = errors.Join(err, os.RemoveAll(dir))
	}()
	server := process.Client{URL: "http://" + address}
	for limit := time.Now().Add(victoriaStart); ; {
		if err = server.Send(ctx, http.MethodGet, "/health", nil); err == nil {
			break
		}
		if time.Now().After(limit) {
			return l, fmt.Errorf("start VictoriaLogs: %w: %s", err, output.String())
		}
		if err := process.Sleep(ctx, 50*time.Millisecond); err != nil {
			return l, err
		}
	}
	pid := strconv.Itoa(cmd.Process.Pid)
	before, err := process.UsageOf(pid)
	if err != nil {
		return l, err
	}
	begin := time.Now()
	if err := sendLines(ctx, file, server, "/insert/jsonline?_stream_fields=eventName&_time_field=timestamp&_msg_field=eventName"); err != nil {
		return l, fmt.Errorf("load VictoriaLogs: %w", err)
	}
	l.Seconds = time.Since(begin).Seconds()
	begin = time.Now()
	for _, path := range []string{"/internal/force_flush", "/internal/force_merge"} {
		if err := server.Send(ctx, http.MethodGet, path, nil); err != nil {
			return l, err
		}
	}
	if l.Bytes, err = settledSize(ctx, dir); err != nil {
		return l, err
	}
	l.PrepareSeconds = time.Since(begin).Seconds()
	after, err := process.UsageOf(pid)
	if err != nil {
		return l, err
	}
	l.CPU, l.PeakRSS = (after.CPU - before.CPU).Seconds(), after.PeakRSS
	l.derive(events)
	return l, nil
}

// settledSize waits for merges to finish, which it can only see from a size that is constant for
// two seconds.
func settledSize(ctx context.Context, dir string) (int64, error) {
	last, still := int64(-1), 0
	for range 120 {
		_, size, err := process.DiskUsage(dir)
		if err != nil {
			return 0, err
		}
		if size != last {
			last, still = size, 0
		} else if still++; still == 4 {
			return size, nil
		}
		if err := process.Sleep(ctx, 500*time.Millisecond); err != nil {
			return 0, err
		}
	}
	return last, nil
}

// sendLines sends a file in batches of whole lines over several connections.
func sendLines(ctx context.Context, file string, server process.Client, path string) error {
	f, err := os.Open(file)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	senders, ctx := errgroup.WithContext(ctx)
	senders.SetLimit(victoriaConnections)
	err = cut(f, func(piece []byte) error {
		senders.Go(func() error { return server.Send(ctx, http.MethodPost, path, piece) })
		return ctx.Err()
	})
	return cmp.Or(senders.Wait(), err)
}

// cut splits a stream into batches of about victoriaBatchBytes that end with a line.
func cut(r io.Reader, to func([]byte) error) error {
	var rest []byte
	for {
		buf := make([]byte, len(rest)+victoriaBatchBytes)
		copy(buf, rest)
		n, err := io.ReadFull(r, buf[len(rest):])
		buf = buf[:len(rest)+n]
		if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
			return err
		}
		end := bytes.LastIndexByte(buf, '\n') + 1
		if err != nil {
			end = len(buf)
		}
		if end > 0 {
			if err := to(buf[:end:end]); err != nil {
				return err
			}
		}
		if err != nil {
			return nil
		}
		rest = buf[end:]
	}
}
