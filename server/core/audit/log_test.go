package audit_test

import (
	"bufio"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	enginelog "spoor/engine/audit"
	"spoor/server/core/audit"
	"spoor/server/core/docstore"
	"spoor/server/core/docstore/docstoretest"
)

// store is an audit log without a cluster.
type store struct {
	mu        sync.Mutex
	log       *enginelog.Store
	index     uint64
	documents *docstore.Store
	down      bool
}

func newStore() *store { return &store{log: enginelog.New(), documents: docstoretest.New()} }

func (s *store) AuditLog() *enginelog.Store { return s.log }

func (s *store) AppendAudit(_ context.Context, first uint64, records []enginelog.Record) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.down {
		return errors.New("there is no leader")
	}
	s.index++
	_, err := s.log.Append(s.index, enginelog.AppendEntry(nil, first, records))
	return err
}

func (s *store) EachUser(func([]byte) bool) {}

func (s *store) lines(t *testing.T) (lines []string) {
	require.NoError(t, s.log.Oldest(enginelog.Range{}, func(_ uint64, line []byte) bool {
		lines = append(lines, string(line))
		return true
	}))
	return lines
}

func options(now *time.Time) audit.Options {
	return audit.Options{
		Node: "n1", Log: slog.New(slog.DiscardHandler), Random: rand.Reader, Leads: func() error { return nil },
		Now: func() time.Time { return *now }, Members: func() []audit.Name { return nil },
	}
}

func viewed(actor, object string) audit.Record {
	return audit.Record{Action: "user.view", Actor: audit.Actor{Kind: audit.Key, ID: actor}, Object: object, Outcome: audit.OK}
}

// run runs a log until the test calls stop.
func run(l *audit.Log) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		l.Run(ctx)
	}()
	return func() {
		cancel()
		<-ended
	}
}

// TestAFloodIsCountedAndHidesNobodyElse sends 100,000 requests of one key, and one of another.
func TestAFloodIsCountedAndHidesNobodyElse(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)
	s := newStore()
	l := audit.New(s, s.documents, options(&now))
	for i := range 50_000 {
		l.Add(viewed("flood", fmt.Sprint("user", i)))
		l.Add(viewed("flood", "same"))
	}
	l.Add(viewed("quiet", "one"))
	run(l)()
	lines := s.lines(t)
	require.Less(t, len(lines), 400)
	all := strings.Join(lines, "\n")
	require.Contains(t, all, `"id":"quiet"`)
	require.Contains(t, all, `"object":"same","outcome":"ok","count":49999`)
	require.Contains(t, all, fmt.Sprint(`"outcome":"ok","count":`, 50_000-299))
	require.Contains(t, lines[0], "server.start")
	require.Contains(t, lines[len(lines)-1], "server.stop")
}

func TestAWrongClockDoesNotDeleteTheLog(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)
	s := newStore()
	for day := range 100 {
		record := enginelog.Record{Time: now.AddDate(0, 0, day).UnixMicro(), JSON: []byte(`{"action":"a"}`)}
		require.NoError(t, s.AppendAudit(t.Context(), 0, []enginelog.Record{record}))
	}
	now = now.AddDate(50, 0, 0)
	run(audit.New(s, s.documents, options(&now)))()
	require.Equal(t, uint64(1), s.log.Where().First, "at most a month expires at once")
	now = now.AddDate(-100, 0, 0) // and back
	run(audit.New(s, s.documents, options(&now)))()
	require.Equal(t, uint64(1), s.log.Where().First)
	lines := s.lines(t)
	v := new(enginelog.Verifier)
	require.NoError(t, v.Read(strings.NewReader(strings.Join(lines, "\n"))))
}

func TestTheFileGoesOnWhereItEnded(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)
	s := newStore()
	opts := options(&now)
	opts.File = filepath.Join(t.TempDir(), "audit.jsonl")
	content := func() string {
		text, err := os.ReadFile(opts.File)
		if !errors.Is(err, os.ErrNotExist) {
			require.NoError(t, err)
		}
		return string(text)
	}
	for i := range 3 {
		l := audit.New(s, s.documents, opts)
		stop := run(l)
		l.Add(viewed("k", fmt.Sprint("object", i)))
		require.Eventually(t, func() bool { return strings.Contains(content(), fmt.Sprint("object", i)) }, 20*time.Second, 5*time.Millisecond)
		stop()
		if i == 0 { // a crash in the middle of a line
			require.NoError(t, os.WriteFile(opts.File, []byte(content()+`{"seq":1000,"ac`), 0o600))
		}
	}
	want := strings.Join(s.lines(t), "\n") + "\n"
	require.Equal(t, want, content(), "also the last record, of the stop")

	require.NoError(t, os.Rename(opts.File, opts.File+".1")) // rotated
	run(audit.New(s, s.documents, opts))()
	require.Equal(t, strings.Join(s.lines(t), "\n")+"\n", want+content())
}

// TestAFollowerNamesUsersThoughTheLeaderNeverDid: only the leader can make the secret for user ids.
func TestAFollowerNamesUsersThoughTheLeaderNeverDid(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)
	s := newStore()
	leader := audit.New(s, s.documents, options(&now))
	opts := options(&now)
	opts.Leads = func() error { return errors.New("another node leads") }
	opts.Send = leader.Receive
	follower := audit.New(s, s.documents, opts)
	follower.Begin(viewed("k", ""), "anna").Finish(audit.OK, "", false)
	require.Error(t, follower.Flush(t.Context()), "the secret is on its way")
	require.NoError(t, follower.Flush(t.Context()))
	require.Regexp(t, `"user":"u_[0-9a-f]{24}"`, strings.Join(s.lines(t), ""))
}

func TestMalformedRecordsOfAnotherNodeAreRefused(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)
	s := newStore()
	leader := audit.New(s, s.documents, options(&now))
	sent := enginelog.AppendEntry(nil, 0, []enginelog.Record{{JSON: []byte(`{"action":,}`)}})
	require.ErrorIs(t, leader.Receive(t.Context(), sent), audit.ErrMalformed)
	require.ErrorIs(t, leader.Receive(t.Context(), sent[:5]), audit.ErrMalformed)
	require.Empty(t, s.lines(t))
}

// TestSyslogGetsEveryRecordThoughTheCollectorBreaks closes the first connection.
func TestSyslogGetsEveryRecordThoughTheCollectorBreaks(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer ln.Close()
	opts := options(&now)
	opts.Syslog, err = audit.ParseSyslog("syslog://" + ln.Addr().String())
	require.NoError(t, err)
	s := newStore()
	l := audit.New(s, s.documents, opts)
	stop := run(l)
	defer stop()

	receive := func(want string) {
		conn, err := ln.Accept()
		require.NoError(t, err)
		defer conn.Close()
		require.NoError(t, conn.SetReadDeadline(time.Now().Add(20*time.Second)))
		for lines := bufio.NewScanner(conn); lines.Scan(); {
			require.Regexp(t, regexp.MustCompile(`^<110>1 2027-01-15T08:00:00\.000Z \S+ spoor \d+ [a-z._]+ - \{"seq":\d+.*\}$`), lines.Text())
			if strings.Contains(lines.Text(), want) {
				return
			}
		}
		t.Errorf("%s did not arrive", want)
	}
	for _, object := range []string{"first", "second"} {
		l.Begin(viewed("k", object), "").Finish(audit.OK, "", false)
		require.NoError(t, l.Flush(t.Context()))
		receive(`"object":"` + object + `"`)
	}

	for _, wrong := range []string{"logs.example.com:514", "syslog://", "http://logs.example.com", "syslog://host/path"} {
		_, err := audit.ParseSyslog(wrong)
		require.ErrorContains(t, err, "syslog://HOST:PORT")
	}
}
