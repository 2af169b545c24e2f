package engine_test

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"spoor/engine"
	"spoor/engine/erasure"
	"spoor/engine/event"
	"spoor/segment"
)

// loader feeds events into a store as the log would.
type loader struct {
	t     testing.TB
	db    *engine.DB
	index uint64
	d     *event.Decoder
}

func newLoader(t testing.TB, db *engine.DB) *loader {
	return &loader{t: t, db: db, index: db.AppliedIndex(), d: event.NewDecoder(event.DefaultLimits())}
}

func noID() [16]byte { panic("every event of the test has an id") }

// apply proposes lines of events as one entry.
func (l *loader) apply(lines []byte) *engine.EventsResult {
	l.t.Helper()
	err := l.d.AddAll(lines, "", noID, func(it event.Item) error {
		if it.Reject != nil {
			return it.Reject
		}
		return nil
	})
	require.NoError(l.t, err)
	l.index++
	res := l.db.Apply(l.index, engine.EventsEntry(nil, l.d.Seal(1_700_000_000_000_000+int64(l.index)*1000)))
	require.NotNil(l.t, res.Events, "%v", res.Err)
	return res.Events
}

// ecom returns the lines of the shared data set in chunks of size lines.
func ecom(t testing.TB, size int) [][]byte {
	f, err := os.Open(filepath.Join("..", "..", "shared", "data", "ecom.ndjson.gz"))
	if err != nil {
		t.Skip("the shared data set is not here: ../shared/data/ecom.ndjson.gz")
	}
	defer f.Close()
	z, err := gzip.NewReader(f)
	require.NoError(t, err)
	var chunks [][]byte
	var buf bytes.Buffer
	n := 0
	for s := bufio.NewScanner(z); s.Scan(); {
		buf.Write(s.Bytes())
		buf.WriteByte('\n')
		if n++; n%size == 0 {
			chunks = append(chunks, bytes.Clone(buf.Bytes()))
			buf.Reset()
		}
	}
	return append(chunks, bytes.Clone(buf.Bytes()))
}

func openStore(t testing.TB, dir string, opts engine.Options) *engine.DB {
	t.Helper()
	opts.ManualCompaction = true
	opts.OnFatal = func(err error) { t.Errorf("fatal: %v", err) }
	db, err := engine.Open(dir, opts)
	require.NoError(t, err)
	return db
}

func rowsOf(t testing.TB, db *engine.DB) int {
	t.Helper()
	v, err := db.View()
	require.NoError(t, err)
	defer v.Release()
	n := 0
	for _, s := range v.Segments {
		n += s.Rows()
		var x segment.Scratch
		for i := range s.Sections() {
			sec := &s.Sections()[i]
			keys := make([]uint64, sec.Rows())
			require.NoError(t, sec.Keys(keys, 0, len(keys), &x))
			require.IsNonDecreasing(t, keys)
		}
	}
	return n
}

func TestAResendIsADuplicateBeforeAndAfterFlushCompactionAndRestart(t *testing.T) {
	dir := t.TempDir()
	db := openStore(t, dir, engine.Options{})
	l := newLoader(t, db)
	chunks := ecom(t, 500)
	total := 0
	for _, c := range chunks {
		res := l.apply(c)
		require.Zero(t, res.Duplicates)
		total += res.Accepted
	}
	require.Equal(t, 31106, total)
	again := func() {
		t.Helper()
		for _, c := range chunks[:9] {
			require.Zero(t, l.apply(c).Accepted)
		}
		require.Equal(t, total, rowsOf(t, db))
	}
	again()
	_, err := db.Checkpoint(context.Background())
	require.NoError(t, err)
	again()
	require.NoError(t, db.Compact(context.Background()))
	again()
	_, err = db.Checkpoint(context.Background())
	require.NoError(t, err)
	require.NoError(t, db.Close())

	db = openStore(t, dir, engine.Options{})
	require.Equal(t, l.index, db.AppliedIndex())
	l = newLoader(t, db)
	again()
	require.NoError(t, db.Close())
}

// watching is a context that looks whenever it is asked for its end.
type watching struct {
	context.Context
	look func()
}

func (w watching) Err() error { w.look(); return w.Context.Err() }

func TestAMergeTellsWhatItReadsAndHowFarItIs(t *testing.T) {
	db := openStore(t, t.TempDir(), engine.Options{ManualCompaction: true, MergeRows: 600})
	l := newLoader(t, db)
	for file := range 3 {
		var lines []byte
		for i := range 500 {
			lines = fmt.Appendf(lines, `{"eventId":"e%d-%d","userId":"u%d","eventName":"a","timestamp":"2026-05-01T10:00:00Z"}`+"\n", file, i, i)
		}
		l.apply(lines)
		_, err := db.Checkpoint(context.Background())
		require.NoError(t, err)
	}
	_, running := db.Merging()
	require.False(t, running)
	require.Nil(t, db.FailedMerge())
	interrupted, interrupt := context.WithCancel(context.Background())
	defer interrupt()
	require.Error(t, db.Compact(watching{interrupted, func() {
		if _, running := db.Merging(); running {
			interrupt()
		}
	}}))
	require.ErrorIs(t, db.FailedMerge().Err, context.Canceled)
	var seen []engine.Merge
	require.NoError(t, db.Compact(watching{context.Background(), func() {
		if m, running := db.Merging(); running {
			seen = append(seen, m)
		}
	}}))
	further := 0
	for i, m := range seen {
		require.Positive(t, m.Files)
		require.LessOrEqual(t, m.Last-m.First, int32(1))
		require.LessOrEqual(t, m.Done, m.Bytes)
		if i > 0 && m.Began == seen[i-1].Began {
			require.Greater(t, m.Done, seen[i-1].Done)
			further++
		} else {
			require.Zero(t, m.Done)
		}
	}
	require.Positive(t, further, "a merge of several pieces tells more than once")
	_, running = db.Merging()
	require.False(t, running)
}

// A merge has the strings of each new file in memory several times, however well they compress.
func TestMergesOfLongTextsStaySmall(t *testing.T) {
	const events, stringBytes, limit = 200, 50_000, 4 << 20
	for _, days := range []int{1, 10} {
		db := openStore(t, t.TempDir(), engine.Options{ManualCompaction: true, MemoryBytes: 32 << 20})
		l := newLoader(t, db)
		for i := range events {
			l.apply(fmt.Appendf(nil, `{"eventId":"e%d","userId":"u%[1]d","eventName":"a","timestamp":"2026-05-%02dT10:00:00Z","properties":{"trace":"%[1]d%[3]s"}}`+"\n",
				i, 1+i%days, strings.Repeat("x", stringBytes)))
		}
		require.NoError(t, db.Compact(t.Context()))
		v, err := db.View()
		require.NoError(t, err)
		rows := 0
		for _, r := range v.Segments {
			require.LessOrEqual(t, r.Rows()*stringBytes, limit+stringBytes, "%d days", days)
			rows += r.Rows()
		}
		v.Release()
		require.Equal(t, events, rows)
	}
}

func TestReplicasAreEqualWhetherOrNotAnonymisedFieldsHaveLeftTheirFiles(t *testing.T) {
	db := openStore(t, t.TempDir(), engine.Options{ManualCompaction: true})
	newLoader(t, db).apply([]byte(`{"eventId":"1","userId":"ann","eventName":"a","properties":{"city":"Bonn","age":30,"n":1}}
{"eventId":"2","userId":"bob","eventName":"a","properties":{"city":"Kiel","age":40,"n":2}}
`))
	entry, err := engine.EraseEntry(&erasure.Request{ID: "r", Kind: erasure.Anonymise, User: "ann", Fields: []string{"properties.city", "properties.age"}})
	require.NoError(t, err)
	require.True(t, db.Apply(db.AppliedIndex()+1, entry).Erasure.Known)
	before, err := db.StateHash(t.Context())
	require.NoError(t, err)
	require.NoError(t, db.Compact(t.Context()))
	after, err := db.StateHash(t.Context())
	require.NoError(t, err)
	require.Equal(t, before, after)
}

func TestAReplicaCheckIgnoresFieldsThatAreAnonymisedAfterItsEntry(t *testing.T) {
	var point *engine.HashPoint
	db := openStore(t, t.TempDir(), engine.Options{ManualCompaction: true, OnHash: func(p *engine.HashPoint) { point = p }})
	newLoader(t, db).apply([]byte(`{"eventId":"1","userId":"ann","eventName":"a","properties":{"city":"Bonn"}}` + "\n"))
	require.NoError(t, db.Apply(db.AppliedIndex()+1, engine.HashEntry()).Err)
	defer point.Release()
	before, err := point.Sum(t.Context(), func() {})
	require.NoError(t, err)
	entry, err := engine.EraseEntry(&erasure.Request{ID: "r", Kind: erasure.Anonymise, User: "ann", Fields: []string{"properties.city"}})
	require.NoError(t, err)
	require.True(t, db.Apply(db.AppliedIndex()+1, entry).Erasure.Known)
	view, err := db.View() // hides the field in the memtable, which the check reads, too
	require.NoError(t, err)
	view.Release()
	after, err := point.Sum(t.Context(), func() {})
	require.NoError(t, err)
	require.Equal(t, before, after)
}

// Reading one event decodes a block of every column.
func TestFilesWithManyColumnsOfLongTextsStaySmall(t *testing.T) {
	const events, columns, stringBytes, limit = 60, 10, 50_000, 8 << 20
	db := openStore(t, t.TempDir(), engine.Options{ManualCompaction: true, MemoryBytes: 32 << 20})
	l := newLoader(t, db)
	for i := range events {
		line := fmt.Appendf(nil, `{"eventId":"e%d","userId":"u%[1]d","eventName":"a","timestamp":"2026-05-01T10:00:00Z","properties":{"n":1`, i)
		for c := range columns {
			line = fmt.Appendf(line, `,"text%d":"%d%s"`, c, i, strings.Repeat("x", stringBytes))
		}
		l.apply(append(line, "}}\n"...))
	}
	require.NoError(t, db.Compact(t.Context()))
	v, err := db.View()
	require.NoError(t, err)
	defer v.Release()
	for _, r := range v.Segments {
		require.LessOrEqual(t, (r.Rows()-1)*columns*stringBytes, limit)
	}
}
