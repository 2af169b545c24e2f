package sql_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"spoor/engine/query/budget"
	"spoor/engine/query/sql"
)

func TestNothingCanBeWrittenOrOpened(t *testing.T) {
	db := shop(t)
	folder := t.TempDir()
	t.Chdir(folder)
	secret := filepath.Join(folder, "secret")
	require.NoError(t, os.WriteFile(secret, []byte("secret"), 0o600))
	for _, text := range []string{
		"attach '" + secret + "' as x", "attach ':memory:' as x", "detach main", "vacuum into 'copy'", "vacuum",
		"create table x(a)", "create temp table x as select 1", "create view v as select 1", "create temp view v as select 1",
		"create virtual table x using events", "create virtual table temp.x using fts5(a)", "create table x as select * from events",
		"insert into events(event) values ('x')", "insert into events default values", "update events set event = 'x'", "delete from events", "replace into events(event) values ('x')",
		"delete from sqlite_master", "drop table events", "drop table if exists persons", "alter table events add column x",
		"pragma temp_store = file", "pragma temp_store_directory = '.'", "pragma journal_mode = wal", "pragma hard_heap_limit = 1", "select * from pragma_table_info('events')", "select * from pragma_database_list",
		"begin", "begin immediate", "commit", "savepoint x", "reindex", "analyze",
		"select load_extension('x')", "select readfile('" + secret + "')", "select writefile('x', 'y')", "select * from fsdir('.')", "select edit('x')", "select fts3_tokenizer('simple')",
		"select * from csv('" + secret + "')", "select * from lines('" + secret + "')", "select * from dbstat", "select * from sqlite_dbpage", "explain insert into events(event) values (1)",
		"with x as (select 1) insert into events(event) select * from x", "with x as (select 1) delete from events", "select 1; drop table events",
		"create trigger x after insert on events begin select 1; end",
	} {
		_, err := sql.New(db, sql.Limits{}).Run(context.Background(), text, "")
		require.Error(t, err, text)
		var wrong *sql.Error
		require.ErrorAs(t, err, &wrong, text)
	}
	files, err := os.ReadDir(folder)
	require.NoError(t, err)
	require.Len(t, files, 1)
	require.Equal(t, "5\n", table(t, db, "select count(*) from events"))
}

func TestExpensiveSQLEnds(t *testing.T) {
	db := shop(t)
	limits := sql.Limits{Rows: 1000, ResultBytes: 1 << 20, Bytes: 1 << 20, SQLiteBytes: 32 << 20}
	e := sql.New(db, limits)
	for _, text := range []string{
		"with recursive n(i) as (select 1 union all select i + 1 from n) select count(*) from n",
		"with recursive n(i) as (select 1 union all select i + 1 from n) select count(*) from n a, n b, n c",
		"select count(*) from events a, events b, events c, events d, events e, events f, events g, events h, events i, events j, events k, events l, events m",
	} {
		ctx, cancel := context.WithTimeout(context.Background(), 100*time.Millisecond)
		began := time.Now()
		_, err := e.Run(ctx, text, "")
		cancel()
		require.ErrorIs(t, err, context.DeadlineExceeded, text)
		require.Less(t, time.Since(began), 10*time.Second)
	}
	for _, text := range []string{
		"with recursive n(i) as (select 1 union all select i + 1 from n limit 10000000) select i, randomblob(100) from n order by 2",
		"with recursive n(i) as (select 1 union all select i + 1 from n limit 10000000) select count(distinct i || 'aaaaaaaaaaaaaaaa') from n",
		"with recursive n(i) as (select 1 union all select i + 1 from n limit 1000000) select group_concat(randomblob(1000)) over (order by i) from n",
		"select group_concat(x) from (select zeroblob(16000000) x union all select randomblob(16000000) union all select randomblob(15000000))",
	} {
		_, err := e.Run(context.Background(), text, "")
		var tooMuch *sql.LimitError
		var wrong *sql.Error
		require.True(t, errors.As(err, &tooMuch) || errors.As(err, &wrong), "%s: %v", text, err)
	}
	for _, text := range []string{
		"select zeroblob(1000000000)", "select printf('%1000000000d', 1)", "select replace(hex(zeroblob(8000000)), '0', 'aaaaaaaaaaaa')",
		"select 'a' like '" + strings.Repeat("%a", 1000) + "'",
		"select " + strings.Repeat("(", 5000) + "1" + strings.Repeat(")", 5000),
		"select 1" + strings.Repeat("+1", 5000),
		"select " + strings.Repeat("'", 4999), "select \"", "select [", "select /*", "select 'a\x00b", "\x00", "select $", "select ?1, :a from events where x = @y",
		"select * from events(1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12)",
	} {
		_, err := e.Run(context.Background(), text, "")
		var wrong *sql.Error
		var tooMuch *sql.LimitError
		require.True(t, errors.As(err, &tooMuch) || errors.As(err, &wrong), "%s: %v", text, err)
	}
	result, err := e.Run(context.Background(), "with recursive n(i) as (select 1 union all select i + 1 from n) select i from n", "")
	require.NoError(t, err)
	require.True(t, result.Cut)
	require.Len(t, result.Rows, 1000)
	require.Contains(t, result.Warnings[0], "more than 1000 rows")
}

func FuzzSQL(f *testing.F) {
	for _, text := range []string{"select event, price from events", "select context.page.path from events e where e.timestamp > '2026'", "select a.person from events a join sessions b using (person)", `select "a""b", [x], 'it''s' -- c`} {
		f.Add(text)
	}
	db := shop(f)
	e := sql.New(db, sql.Limits{Rows: 100, ResultBytes: 1 << 20, Bytes: 1 << 20, SQLiteBytes: 16 << 20})
	f.Fuzz(func(t *testing.T, text string) {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		_, err := e.Run(ctx, text, "")
		var wrong *sql.Error
		var tooMuch *sql.LimitError
		if err != nil && !errors.As(err, &wrong) && !errors.As(err, &tooMuch) && !errors.Is(err, context.DeadlineExceeded) {
			t.Fatal(err)
		}
	})
}

func TestMemoryIsFreedAfterTooMuch(t *testing.T) {
	status := func() (kilobytes int) {
		text, err := os.ReadFile("/proc/self/status")
		if err != nil {
			t.Skip("needs Linux")
		}
		_, rest, _ := strings.Cut(string(text), "VmSize:")
		_, err = fmt.Sscan(rest, &kilobytes)
		require.NoError(t, err)
		return kilobytes
	}
	e := sql.New(shop(t), sql.Limits{Rows: 10, ResultBytes: 1 << 20, Bytes: 1 << 20, SQLiteBytes: 64 << 20})
	before := status()
	for range 20 {
		_, err := e.Run(context.Background(), "select group_concat(x) from (select randomblob(16000000) x union all select randomblob(16000000) union all select randomblob(15000000) union all select randomblob(15000000) order by 1)", "")
		var tooMuch *sql.LimitError
		require.ErrorAs(t, err, &tooMuch)
		_, err = e.Run(context.Background(), "select count(*) from events", "")
		require.NoError(t, err)
	}
	require.Less(t, status()-before, 10*64<<10)
}

func TestTheSizeOfAResultHasALimit(t *testing.T) {
	e := sql.New(shop(t), sql.Limits{Rows: 100_000, ResultBytes: 100_000, Bytes: 1 << 20, SQLiteBytes: 64 << 20})
	for _, columns := range []string{"printf('%.1000c', char(1))", strings.Repeat("i, ", 100) + "i"} {
		result, err := e.Run(t.Context(), "with recursive n(i) as (select 1 union all select i + 1 from n) select "+columns+" from n", "")
		require.NoError(t, err)
		require.True(t, result.Cut)
		b, err := json.Marshal(result)
		require.NoError(t, err)
		require.Less(t, len(b), 120_000)
	}
	wide := "select " + strings.Repeat("zeroblob(1000000), ", 10) + "1"
	require.ErrorContains(t, e.Stream(t.Context(), sql.Statement{Text: wide}, func([]any) error { return nil }), "too large")
}

func TestStatementsShareTheMemoryOfASmallServer(t *testing.T) {
	pool := budget.NewPool(128 << 20)
	e := sql.New(shop(t), sql.LimitsFor(pool))
	large := func([]any) error {
		_, err := e.Run(t.Context(), "select length(zeroblob(9000000) || 'a'), length(zeroblob(9000001) || 'b')", "")
		return err
	}
	require.NoError(t, large(nil))
	require.Zero(t, pool.Stats().Used)

	// Beside another statement, it gets only a part at first, and runs again with all.
	release := pool.Hold(50<<20, func() {})
	require.NoError(t, large(nil))
	release()
	require.Zero(t, pool.Stats().Used)
}

func TestFunctionsInGoHaveBounds(t *testing.T) {
	e := sql.New(shop(t), sql.LimitsFor(budget.NewPool(128<<20)))
	const long, count = "hex(zeroblob(500000))", "with recursive c(x) as (select 1 union all select x + 1 from c limit 500) "
	for text, says := range map[string]string{
		count + "select mode(x || " + long + ") from c":                 "more than",
		"select regexp_replace(hex(zeroblob(5000)), '0', " + long + ")": "too long",
		"select regexp_count(" + long + ", '')":                         "matches more than",
		"select " + long + " regexp '(0{100}1){9}'":                     "too long for this",
		"select 'a' regexp '(' || hex(zeroblob(400)) || '){1000}'":      "steps",
	} {
		_, err := e.Run(t.Context(), text, "")
		require.ErrorContains(t, err, says, text)
	}
	result, err := e.Run(t.Context(), count+`select count(m), regexp_replace('a1b22', '(\d+)', '<$1>'), regexp_replace('a1b2', '\d', '', 1, 2), regexp_count('é1b2', '\d', 3),
		regexp_substr('a1b22', '([a-z])(\d+)', 1, 2, 2), regexp_instr('a1b2', '\d', 3), (select mode(column1) from (values ('b'), (2.0), (2), ('b'), (null), (null), (null)))
		from (select length(mode(x || `+long+`)) m from c group by x)`, "")
	require.NoError(t, err, "each group gives its memory back")
	require.Equal(t, []any{int64(500), "a<1>b<22>", "a1b", int64(1), "22", int64(4), int64(2)}, result.Rows[0])
}

func TestAScanGivesBackTheBlocksThatItHasRead(t *testing.T) {
	const days, perDay = 200, 50
	var lines []string
	for i := range days * perDay {
		at := time.Date(2026, 1, 1+i/perDay, 0, 0, i%perDay, 0, time.UTC).Format(time.RFC3339)
		lines = append(lines, fmt.Sprintf(`{"eventId":"e%d","eventName":"view","userId":"u","timestamp":%q,"properties":{"price":%d}}`, i, at, i))
	}
	pool := budget.NewPool(128 << 20)
	e := sql.New(openStore(t, lines...), sql.LimitsFor(pool))
	for _, text := range []string{"select timestamp, price from events", "select timestamp, price from events order by timestamp"} {
		var used []int64
		require.NoError(t, e.Stream(t.Context(), sql.Statement{Text: text}, func([]any) error {
			used = append(used, pool.Stats().Used)
			return nil
		}))
		require.Len(t, used, days*perDay)
		require.Less(t, used[len(used)-1]-used[0], int64(1<<20), text)
	}
}
