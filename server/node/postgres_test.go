package node_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"spoor/server/core/auth"
)

func connect(t *testing.T, address, database, password string) (*pgx.Conn, error) {
	conn, err := pgx.Connect(t.Context(), fmt.Sprintf("postgres://bi:%s@%s/%s?sslmode=disable", password, address, database))
	if err == nil {
		t.Cleanup(func() { _ = conn.Close(context.Background()) })
	}
	return conn, err
}

// lines returns the rows of a statement as texts.
func lines(t *testing.T, conn *pgx.Conn, statement string, args ...any) (out []string) {
	rows, err := conn.Query(t.Context(), statement, args...)
	require.NoError(t, err)
	for rows.Next() {
		values, err := rows.Values()
		require.NoError(t, err)
		out = append(out, strings.Trim(fmt.Sprint(values), "[]"))
	}
	require.NoError(t, rows.Err())
	return out
}

func TestClientsOfPostgreSQLReadEvents(t *testing.T) {
	cfg := config(t, filepath.Join(t.TempDir(), "data"))
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	cfg.Postgres = ln.Addr().String()
	require.NoError(t, ln.Close())
	const readKey, writeKey = "read-key-0123456789", "write-key-0123456789"
	cfg.HTTP.Keys, err = auth.NewKeyring([]string{writeKey}, []string{readKey}, nil)
	require.NoError(t, err)
	run(t, cfg, func(url string) {
		send(t, "POST", url+"/api/events/batch", writeKey, `[{"eventName":"buy","userId":"ann","timestamp":"2026-05-01T10:00:00Z","properties":{"price":20,"note":"it's"}},
			{"eventName":"buy","userId":"bob","timestamp":"2026-05-02T11:30:00Z","properties":{"price":2.5,"size":3}},{"eventName":"view","userId":"ann","timestamp":"2026-05-02T12:00:00Z","properties":{"size":"L"}}]`)

		for password, problem := range map[string]string{"": "read key", "wrong-key-0123456789": "read key", writeKey: "this is a write key"} {
			_, err := connect(t, cfg.Postgres, "spoor", password)
			require.ErrorContains(t, err, problem)
		}
		conn, err := connect(t, cfg.Postgres, "spoor", readKey)
		require.NoError(t, err)
		require.Equal(t, []string{"buy 22.5 2", "view <nil> 1"}, lines(t, conn, "select event, sum(price), count(*) from events group by event order by event"))
		require.Equal(t, []string{"ann"}, lines(t, conn, "select person from events where price > $1 and timestamp < $2 and note = $3 limit $4",
			5, time.Date(2026, 5, 2, 0, 0, 0, 0, time.UTC), "it's", 10))
		require.Equal(t, []string{"3 bob", "L ann"}, lines(t, conn, "select size, person from events where size is not null order by size"), "a property with numbers and texts is a text")

		require.Equal(t, []string{"it's"}, lines(t, conn, "select properties #>> array['note']::text[] from events where price = 20"))
		require.Equal(t, []string{"y <nil> 2"}, lines(t, conn, `select j #>> '{a,b,-1}', j #>> '{a,c,d}', json_extract_path_text(j, 'a', 'c') from (select '{"a":{"b":["x","y"],"c":2}}'::json as j) as t`))

		require.Equal(t, []string{"COSTS $2"}, lines(t, conn, "select upper('costs $2')"))
		_, err = conn.Exec(t.Context(), "select "+strings.Repeat("quote_ident(", 20)+"'a'"+strings.Repeat(")", 20))
		require.ErrorContains(t, err, "too complex")
		for statement, problem := range map[string]string{
			"selec 1":                               `syntax error at or near "selec"`,
			"select * from payments":                `relation "payments" does not exist`,
			"select prize from events":              `column "prize" does not exist`,
			"select * from events where event = 5":  "operator does not exist: text = bigint",
			"select sum(note) from events":          "function sum(text) does not exist",
			"select $0":                             "there is no parameter $0",
			"select $2000000000":                    "there is no parameter",
			"select format()":                       "does not exist",
			"select array(select)":                  "one column",
			"delete from events":                    "the tables are read-only",
			"select 'x'::int":                       "invalid input syntax",
			"select note::int from events":          "invalid input syntax",
			"select timestamp > 'soon' from events": "invalid input syntax",
			"copy events to stdout":                 "only SELECT is supported",
		} {
			_, err := conn.Exec(t.Context(), statement)
			require.ErrorContains(t, err, problem, statement)
		}

		for _, zone := range []string{"'Europe/Berlin'", "2", "-3.5", "'UTC+1'", "interval '+02:00' hour to minute"} {
			_, err := conn.Exec(t.Context(), "set time zone "+zone)
			require.ErrorContains(t, err, "times are always in UTC", zone)
		}
		_, err = conn.Exec(t.Context(), "select set_config('TimeZone', 'Europe/Berlin', false)")
		require.ErrorContains(t, err, "times are always in UTC")
		for _, zone := range []string{"'UTC'", "'Etc/UTC'", "gmt", "0", "'+00:00'", "interval '+00:00' hour to minute", "default", "local"} {
			_, err := conn.Exec(t.Context(), "set time zone "+zone)
			require.NoError(t, err, zone)
		}
		// Some drivers send the zone of their machine when they connect. They are told which one counts.
		local, err := pgx.Connect(t.Context(), fmt.Sprintf("postgres://bi:%s@%s/spoor?sslmode=disable&TimeZone=Europe/Berlin", readKey, cfg.Postgres))
		require.NoError(t, err)
		require.Equal(t, "UTC", local.PgConn().ParameterStatus("TimeZone"))
		require.NoError(t, local.Close(t.Context()))

		// A client that gives up stops its statement.
		ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
		defer cancel()
		_, err = conn.Exec(ctx, "select count(*) from generate_series(1, 1000000000) as n")
		require.Error(t, err)
		require.Eventually(t, func() bool {
			return strings.Contains(send(t, "GET", url+"/api/query/running", readKey, ""), `"running":[]`)
		}, 10*time.Second, 50*time.Millisecond)
	})
}

func TestSavedQueriesAreViews(t *testing.T) {
	cfg := config(t, filepath.Join(t.TempDir(), "data"))
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	cfg.Postgres = ln.Addr().String()
	require.NoError(t, ln.Close())
	run(t, cfg, func(url string) {
		post(t, url+"/api/events", `{"eventName":"buy","userId":"ann","timestamp":"2026-05-01T10:00:00Z","properties":{"price":20}}`)
		send(t, "PUT", url+"/api/queries/revenue", "", `{"query":"trend sum(price) of buy every day from 2026-05-01 to 2026-05-03"}`)
		conn, err := connect(t, cfg.Postgres, "spoor", "none")
		require.NoError(t, err)
		require.Equal(t, []string{"saved revenue VIEW"}, lines(t, conn, "select table_schema, table_name, table_type from information_schema.tables where table_schema = 'saved'"))
		require.Equal(t, []string{"2026-05-01 00:00:00 +0000 UTC 20"}, lines(t, conn, "select * from saved.revenue"))
		require.Equal(t, []string{"period", "sum(properties.price)"}, lines(t, conn, "select column_name from information_schema.columns where table_name = 'revenue' order by ordinal_position"))
	})
}

func send(t *testing.T, method, url, key, body string) string {
	request, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
	require.NoError(t, err)
	if key != "" {
		request.Header.Set("Authorization", "Bearer "+key)
	}
	response, err := http.DefaultClient.Do(request)
	require.NoError(t, err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	require.Less(t, response.StatusCode, 300, "%s", text)
	return string(text)
}
