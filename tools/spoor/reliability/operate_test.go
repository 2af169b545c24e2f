package reliability

import (
	"bytes"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"spoor/segment"
)

// fill sends events of one writer in batches.
func fill(t testing.TB, p *process, book *ledger, from, to int) {
	t.Helper()
	for ; from < to; from += 500 {
		var events []numbered
		for i := from; i < min(from+500, to); i++ {
			events = append(events, eventOf(9, i))
		}
		require.Equal(t, http.StatusOK, book.send(p, events))
	}
}

var questions = []string{
	"funnel e0 -> e1 -> e2 within 10d by properties.v", "retention any -> any every day for 5 first", "sessions", "trend count, users of any every day",
	"users of any at least 2", "events of e3 limit 1000", "paths from e0 depth 3",
}

// answers are what a server says to the questions, but for what depends on the moment.
func answers(p *process) (all []string) {
	for _, q := range questions {
		text := string(p.ask("/api/query?cache=off", q+" from 2026-05-01 to 2026-06-01"))
		if head, _, found := strings.Cut(text, `"stats"`); found {
			text = head
		}
		all = append(all, text)
	}
	return all
}

// TestFault_ABackupThatIsTakenUnderLoadAnswersTheSameWhenItIsRestored takes backups over
// HTTP while events come in, and restores the last, which was taken in quiet.
func TestFault_ABackupThatIsTakenUnderLoadAnswersTheSameWhenItIsRestored(t *testing.T) {
	tmp := t.TempDir()
	backups, data := filepath.Join(tmp, "backups"), filepath.Join(tmp, "data")
	p := serve(t, "--data", data, "--backup-dir", backups, "--memory", "128MiB", "--flush-rows", "2000")
	book := newLedger()
	fill(t, p, book, 0, 4000)
	var load sync.WaitGroup
	load.Go(func() { fill(t, p, book, 4000, 20_000) })
	for range 3 {
		code, out := run(t, "backup", "--server", p.url(), "--to", "nightly")
		require.Zero(t, code, out)
		code, out = run(t, "verify", "--server", p.url(), "--grep", "no-such-text")
		require.Zero(t, code, "%s", out)
		require.Contains(t, string(out), "Not found: none of")
		code, out = run(t, "verify", "--server", p.url())
		require.Zero(t, code, out)
		verifies(t, filepath.Join(backups, "nightly"))
	}
	load.Wait()
	code, out := run(t, "backup", "--server", p.url(), "--to", "nightly")
	require.Zero(t, code, out)
	for _, bad := range []string{"../elsewhere", "/tmp/elsewhere", ".hidden", ""} {
		code, out = run(t, "backup", "--server", p.url(), "--to", bad)
		require.Equal(t, 1, code, out)
		require.Contains(t, out, "bad_name")
	}
	want := answers(p)
	p.kill()

	restored := filepath.Join(tmp, "restored")
	code, out = run(t, "restore", "--from", filepath.Join(backups, "nightly"), "--data", restored)
	require.Zero(t, code, out)
	p = serve(t, "--data", restored)
	require.Equal(t, want, answers(p))
	book.check(p)
	fill(t, p, book, 0, 21_000)
	book.check(p)
	p.kill()
	verifies(t, restored)
	p = serve(t, "--data", restored)
	book.check(p)
	p.stop()
}

// TestFault_ADamagedDirectoryIsRefusedByNameAtTheStart flips a byte of each file type below a
// server that has ended. Package cluster/datadir does so at many more places, without a process.
func TestFault_ADamagedDirectoryIsRefusedByNameAtTheStart(t *testing.T) {
	data := filepath.Join(t.TempDir(), "data")
	p := serve(t, "--data", data)
	book := newLedger()
	fill(t, p, book, 0, 2000)
	p.ask("/api/identify", `{"userId":"u1","traits":{"plan":"pro"}}`)
	p.ask("/api/admin/flush", "")
	fill(t, p, book, 2000, 2100)
	p.kill()
	refused := 0
	for pattern, needle := range map[string]string{
		"store/MANIFEST": "MANIFEST", "store/*.seg": ".seg", "store/*.identity": "identity", "store/*.docs": "documents", "store/*.traits": "traits",
		"log/meta": "meta", "log/*.log": ".log", "snapshots/*": "snapshot",
	} {
		files, err := filepath.Glob(filepath.Join(data, pattern))
		require.NoError(t, err)
		require.NotEmpty(t, files, pattern)
		b, err := os.ReadFile(files[0])
		require.NoError(t, err)
		at := min(len(b)-10, 200)
		if strings.HasSuffix(pattern, ".seg") {
			at = len(b) - 10 // else it is noticed when it is read
		}
		b[at] ^= 4
		require.NoError(t, os.WriteFile(files[0], b, 0o600))
		code, out := run(t, "verify", "--data", data)
		require.Equal(t, 1, code, "%s: %s", pattern, out)
		require.Contains(t, out, "DAMAGED", pattern)
		p := launch(t, nil, "--data", data)
		require.False(t, p.await(), "%s: it started", pattern)
		require.Equal(t, 1, p.cmd.ProcessState.ExitCode())
		require.Contains(t, p.out.String(), needle, pattern)
		refused++
		b[at] ^= 4
		require.NoError(t, os.WriteFile(files[0], b, 0o600))
	}
	p = serve(t, "--data", data)
	book.check(p)
	p.stop()
	t.Logf("%d of %d refused", refused, refused)
}

// TestFault_ADamagedNodeReceivesTheStoreOfAnotherOne flips a byte of each file type that a start reads, below a node that was killed.
func TestFault_ADamagedNodeReceivesTheStoreOfAnotherOne(t *testing.T) {
	g := startGroup(t)
	book := newLedger()
	fill(t, g.at(1), book, 0, 3000)
	g.at(1).ask("/api/identify", `{"userId":"u1","traits":{"plan":"pro"}}`)
	from, received := 3000, 0
	for _, pattern := range []string{"MANIFEST", "*.identity", "*.docs", "*.traits", "*.audit"} {
		for range 2 { // the first checkpoint may keep the whole log
			g.at(1).ask("/api/admin/flush", "")
			fill(t, g.at(0), book, from, from+100)
			from += 100
		}
		g.kill(1)
		fill(t, g.at(2), book, from, from+100) // meanwhile, the others go on
		from += 100
		files, err := filepath.Glob(filepath.Join(g.data(1), "store", pattern))
		require.NoError(t, err)
		require.NotEmpty(t, files, pattern)
		b, err := os.ReadFile(files[0])
		require.NoError(t, err)
		b[min(len(b)-10, 200)] ^= 4
		require.NoError(t, os.WriteFile(files[0], b, 0o600))
		p := g.launch(1)
		require.True(t, p.await(), "%s: %s", pattern, p.out)
		require.Contains(t, p.out.String(), "the store is damaged; replacing it by that of another node", pattern)
		g.settle()
		book.check(p)
		require.NoDirExists(t, filepath.Join(g.data(1), "store.damaged"))
		if strings.Contains(p.out.String(), "receiving that of another one") {
			received++
		}
	}
	require.Positive(t, received, "the log had everything")
	g.kill(0, 1, 2)
	verifies(t, g.data(1))

	// Alone, the node keeps what it has.
	manifest := filepath.Join(g.data(1), "store", "MANIFEST")
	b, err := os.ReadFile(manifest)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(manifest, b[:len(b)-1], 0o600))
	p := g.launch(1)
	require.False(t, p.await(), "it started")
	require.Contains(t, p.out.String(), "no other node has this state")
	require.NoError(t, os.WriteFile(manifest, b, 0o600))
	verifies(t, g.data(1))
}

// TestFault_ANodeThatMeetsDamageWhileItLooksForDuplicatesRepairsItself overwrites the inner bytes of a segment, which a start does not read.
func TestFault_ANodeThatMeetsDamageWhileItLooksForDuplicatesRepairsItself(t *testing.T) {
	g := startGroup(t)
	book := newLedger()
	fill(t, g.at(0), book, 0, 3000)
	g.settle()
	g.at(1).ask("/api/admin/flush", "")
	g.kill(1)
	files, err := filepath.Glob(filepath.Join(g.data(1), "store", "*.seg"))
	require.NoError(t, err)
	for _, name := range files {
		b, err := os.ReadFile(name)
		require.NoError(t, err)
		r, err := segment.Open(bytes.NewReader(b), int64(len(b)), name, nil)
		require.NoError(t, err)
		directory := r.Directory()
		for i := 1; i < len(directory); i++ {
			clear(b[directory[i-1].Off+directory[i-1].Len : directory[i].Off])
		}
		require.NoError(t, os.WriteFile(name, b, 0o600))
	}
	fill(t, g.at(0), book, 0, 500) // duplicates

	p := g.launch(1)
	select {
	case <-p.exited:
	case <-time.After(2 * time.Minute):
		t.Fatalf("it goes on without knowing what is a duplicate: %s", p.out)
	}
	require.Contains(t, p.out.String(), "start this node again and it repairs itself")
	p = g.launch(1)
	require.True(t, p.await(), "%s", p.out)
	g.settle()
	book.check(p)
	g.kill(0, 1, 2)
	verifies(t, g.data(1))
}

// TestFault_TinyInsertsNeverMakeManyFiles sends one event per request, for days that come
// in any order, to a server that flushes every 25 rows.
func TestFault_TinyInsertsNeverMakeManyFiles(t *testing.T) {
	const requests, maxFiles = 6000, 60
	data := filepath.Join(t.TempDir(), "data")
	p := serve(t, "--data", data, "--flush-rows", "25", "--memory", "128MiB")
	book := newLedger()
	count := func() int {
		files, err := os.ReadDir(filepath.Join(data, "store"))
		require.NoError(t, err)
		return len(files)
	}
	most, sent := 0, 0
	for sent < requests {
		var senders sync.WaitGroup
		for w := range 8 {
			senders.Go(func() {
				for i := range 10 {
					if status := book.send(p, []numbered{eventOf(w, sent/8+i)}); status != http.StatusOK {
						t.Errorf("an event was answered with %d", status)
					}
				}
			})
		}
		senders.Wait()
		sent += 80
		most = max(most, count())
	}
	require.LessOrEqual(t, most, maxFiles)
	p.ask("/api/admin/flush", "")
	p.ask("/api/admin/compact", "")
	require.Less(t, count(), 20)
	book.check(p)
	logs, err := os.ReadDir(filepath.Join(data, "log"))
	require.NoError(t, err)
	require.LessOrEqual(t, len(logs), 8)
	require.Less(t, len(p.out.String()), 64<<10, "the log of the server stays small")
	p.stop()
	t.Logf("%d requests of one event, at most %d files in the store, %d after a compaction", requests, most, count())
}
