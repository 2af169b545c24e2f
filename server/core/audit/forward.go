package audit

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"spoor/engine/audit"
	"spoor/internal/sockets"
	"spoor/server/core/tasks"
)

// Copies of the log for other systems. The log itself is the queue: whoever is away gets everything later.
//
// Each node with Options.File appends all records to its file. The last line says where to go on; after the file was
// rotated, a small file beside it does. Only the leader sends to syslog. It keeps its position in a document, so that the next leader goes on there; a few
// records can arrive twice, and their seq tells.
const (
	forwardPause = 200 * time.Millisecond // until the next look at the log
	forwardBatch = 500                    // records

	positionEvery   = 10 * time.Second
	syslogPosition  = "syslog"
	syslogTimeout   = 10 * time.Second
	syslogConfirm   = 5 * time.Second // for the collector's machine to confirm what was sent; less than positionEvery
	forwardRetry    = 500 * time.Millisecond
	maxTailOfFile   = 64 << 10
	positionSuffix  = ".position" // of the file with the number of the last record
	forwardFileMode = 0o600
)

// forwardState is what the metrics say about a copy.
type forwardState struct {
	position atomic.Uint64 // number of the last record that was copied, at least 1; 0 if this node does not copy
	missed   atomic.Uint64 // records that expired before they could be copied
}

// Lag returns how many records the slowest copy does not have yet, and how many expired before they were
// copied.
func (l *Log) Lag() (behind, missed uint64) {
	last := l.store.AuditLog().Where().Next - 1
	for i := range l.forwarded {
		if at := l.forwarded[i].position.Load(); at > 0 && at < last {
			behind = max(behind, last-at)
		}
		missed += l.forwarded[i].missed.Load()
	}
	return behind, missed
}

func (l *Log) forward(ctx context.Context) {
	var running sync.WaitGroup
	if l.opts.File != "" {
		running.Go(func() { l.retry(ctx, "the file of the audit log", l.copyToFile) })
	}
	if l.opts.Syslog != nil {
		running.Go(func() { l.retry(ctx, "the syslog collector", l.sendToSyslog) })
	}
	running.Wait()
}

// retry calls run at least once and until ctx ends, and reports its first error in a row.
func (l *Log) retry(ctx context.Context, what string, run func(context.Context) error) {
	for failing := false; ; {
		err := run(ctx)
		if err != nil && ctx.Err() == nil && !failing {
			l.opts.Log.Warn("records of the audit log cannot be copied to "+what+" now; trying again", "error", err)
		}
		failing = err != nil
		if !tasks.Sleep(ctx, forwardRetry) {
			return
		}
	}
}

// follow calls put with the lines after a record, as they come, until it fails. When ctx ends, it goes on to the end of the
// batch after that, which has the records of a shutdown.
func (l *Log) follow(ctx context.Context, state *forwardState, after uint64, put func(lines [][]byte, last uint64) error) error {
	for {
		isLast := ctx.Err() != nil
		state.position.Store(max(after, 1))
		if first := l.store.AuditLog().Where().First; after > 0 && first > after+1 {
			state.missed.Add(first - after - 1)
			l.opts.Log.Error("records of the audit log expired before they were copied", "records", first-after-1)
			after = first - 1
		}
		var lines [][]byte
		last := after
		err := l.store.AuditLog().Oldest(audit.Range{After: after}, func(seq uint64, line []byte) bool {
			lines = append(lines, bytes.Clone(line))
			last = seq
			return len(lines) < forwardBatch
		})
		if err != nil {
			return err
		}
		if err := put(lines, last); err != nil {
			return err
		}
		after = last
		if isLast {
			return ctx.Err()
		}
		if len(lines) < forwardBatch {
			tasks.Sleep(ctx, forwardPause)
		}
	}
}

// copyToFile appends records to the file. It opens the file for each batch, so that other programs can
// rotate it at any time.
func (l *Log) copyToFile(ctx context.Context) error {
	l.forwarded[0].position.CompareAndSwap(0, 1) // everything is missing if the file cannot be read
	after, err := l.endOfFile()
	if err != nil {
		return err
	}
	return l.follow(ctx, &l.forwarded[0], after, func(lines [][]byte, last uint64) error {
		if len(lines) == 0 {
			return nil
		}
		f, err := os.OpenFile(l.opts.File, os.O_CREATE|os.O_APPEND|os.O_WRONLY, forwardFileMode)
		if err != nil {
			return err
		}
		_, err = f.Write(append(bytes.Join(lines, []byte{'\n'}), '\n'))
		if err := errors.Join(err, f.Close()); err != nil {
			return err
		}
		return os.WriteFile(l.opts.File+positionSuffix, strconv.AppendUint(nil, last, 10), forwardFileMode)
	})
}

// endOfFile returns the number of the last record in the file, or in the one before it was rotated. It removes a line that
// was cut off.
func (l *Log) endOfFile() (seq uint64, err error) {
	f, err := os.OpenFile(l.opts.File, os.O_CREATE|os.O_RDWR, forwardFileMode)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	size, err := f.Seek(0, io.SeekEnd)
	if err != nil {
		return 0, err
	}
	if size == 0 {
		text, _ := os.ReadFile(l.opts.File + positionSuffix) // without one, the file gets the whole log
		seq, _ = strconv.ParseUint(string(text), 10, 64)
		return min(seq, l.store.AuditLog().Where().Next-1), nil
	}
	tail := make([]byte, min(size, maxTailOfFile))
	if _, err := f.ReadAt(tail, size-int64(len(tail))); err != nil {
		return 0, err
	}
	whole := tail[:bytes.LastIndexByte(tail, '\n')+1]
	if len(whole) < len(tail) {
		if err := f.Truncate(size - int64(len(tail)-len(whole))); err != nil {
			return 0, err
		}
	}
	if len(whole) == 0 {
		return 0, nil
	}
	start := bytes.LastIndexByte(whole[:len(whole)-1], '\n') + 1
	var last struct {
		Seq  uint64
		Hash string
	}
	if err := json.Unmarshal(whole[start:], &last); err != nil || last.Seq == 0 {
		return 0, fmt.Errorf("%s does not end with a record of the audit log; choose another file", l.opts.File)
	}
	if !l.has(last.Seq, last.Hash) {
		where := l.store.AuditLog().Where()
		l.opts.Log.Warn("the file continues another audit log, perhaps because a backup was restored; only new records are added",
			"file", l.opts.File)
		return where.Next - 1, nil
	}
	return last.Seq, nil
}

// has reports whether a record is in the log, or so old that it cannot tell.
func (l *Log) has(seq uint64, hash string) bool {
	where := l.store.AuditLog().Where()
	if seq < where.First {
		return true
	}
	found := false
	_ = l.store.AuditLog().Oldest(audit.Range{After: seq - 1, Before: seq + 1}, func(_ uint64, line []byte) bool {
		found = bytes.Contains(line, []byte(`"hash":"`+hash))
		return false
	})
	return found
}

// Syslog is a collector that understands RFC 5424.
type Syslog struct {
	network string // tcp, udp or tls
	address string
}

// ParseSyslog reads syslog://HOST:PORT for TCP, syslog+tls:// or syslog+udp://.
func ParseSyslog(text string) (*Syslog, error) {
	u, err := url.Parse(text)
	networks := map[string]string{"syslog": "tcp", "syslog+tls": "tls", "syslog+udp": "udp"}
	if err != nil || networks[u.Scheme] == "" || u.Hostname() == "" || u.Path != "" {
		return nil, fmt.Errorf("%.200q is not the address of a syslog collector; write syslog://HOST:PORT, syslog+tls://HOST:PORT or syslog+udp://HOST:PORT", text)
	}
	port := u.Port()
	if port == "" {
		port = map[string]string{"tcp": "601", "tls": "6514", "udp": "514"}[networks[u.Scheme]]
	}
	return &Syslog{networks[u.Scheme], net.JoinHostPort(u.Hostname(), port)}, nil
}

func (s *Syslog) dial(ctx context.Context) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, syslogTimeout)
	defer cancel()
	dialer := &net.Dialer{}
	if s.network == "udp" {
		return dialer.DialContext(ctx, s.network, s.address)
	}
	dialer.Control = sockets.LimitUnconfirmed(syslogConfirm)
	if s.network == "tls" {
		return (&tls.Dialer{NetDialer: dialer, Config: &tls.Config{MinVersion: tls.VersionTLS12}}).DialContext(ctx, "tcp", s.address)
	}
	return dialer.DialContext(ctx, s.network, s.address)
}

// sendToSyslog sends records while this node is the leader. A collector does not confirm what it got. So
// after an error, the records of the last seconds are sent again.
func (l *Log) sendToSyslog(ctx context.Context) error {
	state := &l.forwarded[1]
	if l.opts.Leads() != nil {
		state.position.Store(0)
		return nil
	}
	after := uint64(0)
	if position := l.documents.Value(syslogPosition); position != nil {
		after, _ = strconv.ParseUint(string(position), 10, 64)
		after = min(after, l.store.AuditLog().Where().Next-1) // an older backup may have been restored
	}
	state.position.Store(max(after, 1))
	conn, err := l.opts.Syslog.dial(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	defer context.AfterFunc(ctx, func() { _ = conn.SetWriteDeadline(time.Now().Add(lastFlush)) })()
	saved, arrived, sent, next := after, after, after, time.Now().Add(positionEvery)
	err = l.follow(ctx, state, after, func(lines [][]byte, last uint64) error {
		if err := l.opts.Leads(); err != nil {
			return err
		}
		if sockets.Check(conn) == sockets.Closed {
			return errDisconnected
		}
		if time.Now().After(next) {
			if arrived > saved {
				saving, cancel := context.WithTimeout(ctx, commitTimeout)
				_, err := l.documents.Put(saving, syslogPosition, new(strconv.AppendUint(nil, arrived, 10)))
				cancel()
				if err != nil {
					return err
				}
				saved = arrived
			}
			arrived, next = sent, time.Now().Add(positionEvery) // unless the connection breaks until then
		}
		if ctx.Err() == nil {
			_ = conn.SetWriteDeadline(time.Now().Add(syslogTimeout)) // a closed connection fails below
		}
		sent = last
		return l.opts.Syslog.write(conn, l.opts.Project, lines)
	})
	if l.opts.Leads() != nil {
		return nil // the new leader goes on
	}
	return err
}

var errDisconnected = errors.New("the collector has closed the connection")

// write sends a message for each record: one datagram, or one line.
func (s *Syslog) write(conn net.Conn, project string, lines [][]byte) error {
	program := "spoor"
	if project != "" {
		program += "/" + project // at most 48 bytes, as RFC 5424 wants
	}
	host, err := os.Hostname()
	if err != nil {
		host = "-"
	}
	var all []byte
	for _, line := range lines {
		var r Record
		if err := json.Unmarshal(line, &r); err != nil {
			return err
		}
		// Facility 13 is the audit log. Severity 4 is a warning, 6 is information.
		priority := 13*8 + 6
		if r.Outcome == Denied {
			priority = 13*8 + 4
		}
		at, _ := r.Time.MarshalText()
		message := fmt.Appendf(nil, "<%d>1 %s %s %s %d %s - %s", priority, at, host, program, os.Getpid(), r.Action, line)
		if s.network == "udp" {
			if _, err := conn.Write(message); err != nil {
				return err
			}
			continue
		}
		all = append(append(all, message...), '\n')
	}
	if len(all) > 0 {
		_, err = conn.Write(all)
	}
	return err
}
