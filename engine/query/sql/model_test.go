package sql

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	sqlite3 "github.com/ncruces/go-sqlite3"
	"github.com/stretchr/testify/require"

	"spoor/engine"
	"spoor/engine/event"
)

// TestVirtualTablesAnswerLikeRealOnes runs random statements on the virtual tables and on copies of them in a usual
// SQLite database. SPOOR_SQL_SEED and SPOOR_SQL_STATEMENTS repeat or extend it.
func TestVirtualTablesAnswerLikeRealOnes(t *testing.T) {
	setting := func(name string, otherwise int) int {
		if n, err := strconv.Atoi(os.Getenv(name)); err == nil {
			return n
		}
		return otherwise
	}
	seed := setting("SPOOR_SQL_SEED", 1)
	r := rand.New(rand.NewPCG(uint64(seed), 1))
	db, err := engine.Open(t.TempDir(), engine.Options{ManualCompaction: true})
	require.NoError(t, err)
	defer func() { require.NoError(t, db.Close()) }()
	for i := range 80 {
		line := fmt.Sprintf(`{"eventId":"e%d","eventName":%q,"userId":"u%d","anonymousId":"x%d","timestamp":%q,"properties":{"price":%s,"item":"i%d"}}`,
			i, []string{"view", "buy", "search"}[r.IntN(3)], r.IntN(5), r.IntN(7),
			time.Date(2026, 5, 1+r.IntN(4), r.IntN(24), r.IntN(4)*10, 0, 0, time.UTC).Format(time.RFC3339),
			[]string{"1", "2.5", `"2"`, "null", "true", "9007199254740993"}[r.IntN(6)], r.IntN(3))
		d := event.NewDecoder(event.DefaultLimits())
		require.NoError(t, d.AddAll([]byte(line), "", func() [16]byte { return [16]byte{} }, func(event.Item) error { return nil }))
		require.NotNil(t, db.Apply(db.AppliedIndex()+1, engine.EventsEntry(nil, d.Seal(int64(i)))).Events)
		if i == 50 {
			_, err := db.Checkpoint(context.Background())
			require.NoError(t, err)
		}
	}
	e := New(db, Limits{})
	usual, err := sqlite3.Open(":memory:")
	require.NoError(t, err)
	defer usual.Close()
	require.NoError(t, errors.Join(usual.CreateCollation(timeCollation, compareTimes), addTimeFunctions(usual)))
	columns := map[string][]string{}
	for name, fields := range map[string][]field{
		"events":  append(slices.Clone(eventFields), field{name: "price"}, field{name: "item"}),
		"persons": personFields, "sessions": sessionFields,
	} {
		var declared []string
		for _, f := range fields {
			columns[name] = append(columns[name], f.name)
			declared = append(declared, quoteName(f.name)+" "+f.typ)
		}
		require.NoError(t, usual.Exec("create table "+name+"("+strings.Join(declared, ", ")+")"))
		rows, err := e.Run(context.Background(), "select "+strings.Join(columns[name], ", ")+" from "+name, "")
		require.NoError(t, err)
		for _, row := range rows.Rows {
			values := make([]string, len(row))
			for i, v := range row {
				values[i] = fmt.Sprint(v)
				if text, isText := v.(string); isText {
					values[i] = literalText(text)
				}
				if v == nil {
					values[i] = "null"
				}
			}
			require.NoError(t, usual.Exec("insert into "+name+" values ("+strings.Join(values, ", ")+")"))
		}
	}

	pick := func(from ...string) string { return from[r.IntN(len(from))] }
	succeeded := 0
	for range setting("SPOOR_SQL_STATEMENTS", 300) {
		from, a, b := "events a", "events", ""
		switch r.IntN(6) {
		case 0:
			from, a = "sessions a", "sessions"
		case 1:
			b = "persons"
		case 2:
			b = "sessions"
		case 3:
			b = "events"
		}
		column := func() string {
			if b != "" && r.IntN(2) == 0 {
				return "b." + pick(columns[b]...)
			}
			return "a." + pick(columns[a]...)
		}
		value := func() string {
			return pick(column(), column(), "'view'", "'u1'", "'i1'", "2", "1", "null", "'2026-05-02'", "'2026-05-02T10:00:00Z'", "date('2026-05-03')", "('2026-05-0' || 2)")
		}
		condition := func() string {
			left := pick(column(), column(), "a.person", "a."+pick(columns[a][0], columns[a][1]), "date(a."+columns[a][1]+")")
			return left + " " + pick("=", "=", "=", "<", ">", ">=", "<=", "<>", "is", "is not") + " " + value()
		}
		statement := "select " + column() + ", " + column() + " from " + from
		if b != "" {
			statement += pick(" join ", " left join ") + b + " b on " + pick("a.person = b.person", condition(), condition()+" and "+condition())
		}
		if r.IntN(2) == 0 {
			statement += " where " + condition() + pick("", " and "+condition(), " or "+condition(), " and a."+columns[a][0]+" in ('buy', 'view', 'u1', 'u2')")
		}
		if r.IntN(3) == 0 {
			_, rest, _ := strings.Cut(statement, " from ")
			by := column() + pick("", ", "+column())
			statement = "select " + by + ", count(*), min(" + column() + ") from " + rest + " group by " + by
		}
		isOrdered := !strings.Contains(statement, " group by ") && r.IntN(3) == 0
		if isOrdered {
			by := column()
			_, rest, _ := strings.Cut(statement, " from ")
			statement = "select " + by + " from " + rest + " order by " + by + pick("", " desc")
		}
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		got, err := e.Run(ctx, statement, "")
		cancel()
		if err != nil {
			var wrong *Error
			require.ErrorAs(t, err, &wrong, statement)
			continue // for example, a text that is no time
		}
		succeeded++
		s, _, err := usual.Prepare(statement)
		require.NoError(t, err, statement)
		var want []string
		for s.Step() {
			row := make([]any, s.ColumnCount())
			for i := range row {
				row[i] = jsonValue(valueOf(s, i))
			}
			want = append(want, fmt.Sprint(row...))
		}
		require.NoError(t, errors.Join(s.Err(), s.Close()))
		var rows []string
		for _, row := range got.Rows {
			rows = append(rows, fmt.Sprint(row...))
		}
		if !isOrdered {
			slices.Sort(rows)
			slices.Sort(want)
		}
		require.Len(t, rows, len(want), "seed %d: %s", seed, statement)
		for i := range rows {
			require.Equal(t, want[i], rows[i], "seed %d: %s", seed, statement)
		}
	}
	require.Greater(t, succeeded, setting("SPOOR_SQL_STATEMENTS", 300)/2)
}
