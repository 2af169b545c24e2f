package clienttest

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"
	"github.com/stretchr/testify/require"
)

// TestPostgreSQLAgrees copies the tables that clients of PostgreSQL see into a real one, and compares the answers to the same
// statements.
func TestPostgreSQLAgrees(t *testing.T) {
	bin := postgresBin(t)
	spoor.start(t)
	binary := filepath.Join(spoor.dir, "spoor")
	dir := t.TempDir()
	address, door := freeAddress(t), freeAddress(t)
	start(t, exec.Command(binary, "serve", "--data", filepath.Join(dir, "data"), "--listen", address, "--postgres", door, "--log-level", "warn"))
	ours := connect(t, "postgres://reader:key@"+door+"/spoor?sslmode=disable")
	out, err := exec.Command(binary, "demo", "--server", "http://"+address, "--events", "20000").CombinedOutput()
	require.NoError(t, err, "%s", out)

	theirs := connect(t, startPostgres(t, bin))
	_, err = theirs.Exec(t.Context(), "set time zone 'UTC'")
	require.NoError(t, err)
	for _, table := range []string{"events", "persons", "sessions"} {
		copyTable(t, ours, theirs, table)
	}
	for i, statement := range statementsIn(t, "catalog.sql") { // that BI tools send to find tables and columns
		t.Run("catalog_"+strconv.Itoa(i+1), func(t *testing.T) {
			want, err := rowsOf(t, theirs, statement)
			require.NoError(t, err, "PostgreSQL refuses the statement:\n%s", statement)
			got, err := rowsOf(t, ours, statement)
			require.NoError(t, err, "%s", statement)
			require.Equal(t, len(want) > 1, len(got) > 1, "%s", statement)
		})
	}
	for i, statement := range statementsIn(t, "statements.sql") {
		t.Run(strconv.Itoa(i+1), func(t *testing.T) {
			want, err := rowsOf(t, theirs, statement)
			require.NoError(t, err, "PostgreSQL refuses the statement:\n%s", statement)
			got, err := rowsOf(t, ours, statement)
			require.NoError(t, err, "%s", statement)
			require.NotEmpty(t, want, "%s", statement)
			require.Equal(t, want, got, "%s", statement)
		})
	}
}

// statementsIn returns the statements in a file, which has each in a line of its own.
func statementsIn(t *testing.T, file string) []string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("testdata", file))
	require.NoError(t, err)
	return strings.Split(strings.TrimSpace(string(text)), ";\n")
}

// postgresBin returns the directory with the programs of PostgreSQL.
func postgresBin(t *testing.T) string {
	t.Helper()
	if path, err := exec.LookPath("initdb"); err == nil {
		return filepath.Dir(path)
	}
	found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/initdb")
	if len(found) == 0 {
		missing(t, "PostgreSQL is not installed")
	}
	return filepath.Dir(slices.Max(found))
}

// start starts a program that ends with the test.
func start(t *testing.T, cmd *exec.Cmd) {
	t.Helper()
	var log strings.Builder
	cmd.Stderr = &log
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		if t.Failed() {
			t.Logf("%s: %s", cmd.Path, &log)
		}
	})
}

// startPostgres starts an empty PostgreSQL, and returns its URL. It refuses to run as root.
func startPostgres(t *testing.T, bin string) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "spoor-postgres")
	require.NoError(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	attributes := &syscall.SysProcAttr{}
	if os.Getuid() == 0 {
		account, err := user.Lookup("nobody")
		require.NoError(t, err)
		uid, _ := strconv.Atoi(account.Uid)
		gid, _ := strconv.Atoi(account.Gid)
		attributes.Credential = &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}
		require.NoError(t, os.Chown(dir, uid, gid))
	}
	data := filepath.Join(dir, "data")
	initdb := exec.Command(filepath.Join(bin, "initdb"), "--pgdata", data, "--username", "test", "--auth", "trust", "--encoding", "UTF8", "--locale", "C.UTF-8", "--no-sync")
	initdb.SysProcAttr, initdb.Dir = attributes, dir
	out, err := initdb.CombinedOutput()
	require.NoError(t, err, "%s", out)
	address := freeAddress(t)
	_, port, _ := net.SplitHostPort(address)
	server := exec.Command(filepath.Join(bin, "postgres"), "-D", data, "-h", "127.0.0.1", "-p", port, "-k", dir, "-F")
	server.SysProcAttr, server.Dir = attributes, dir
	start(t, server)
	return "postgres://test@" + address + "/postgres?sslmode=disable"
}

func connect(t *testing.T, url string) *pgx.Conn {
	t.Helper()
	var err error
	for range 200 {
		var conn *pgx.Conn
		if conn, err = pgx.Connect(t.Context(), url); err == nil {
			t.Cleanup(func() { _ = conn.Close(context.Background()) })
			return conn
		}
		time.Sleep(100 * time.Millisecond)
	}
	require.NoError(t, err)
	return nil
}

// copyTable copies a table with all columns that clients see.
func copyTable(t *testing.T, from, to *pgx.Conn, table string) {
	t.Helper()
	columns, err := from.Query(t.Context(), "select column_name, data_type from information_schema.columns where table_schema = 'public' and table_name = $1 order by ordinal_position", table)
	require.NoError(t, err)
	var names, definitions []string
	var name, typ string
	_, err = pgx.ForEachRow(columns, []any{&name, &typ}, func() error {
		names = append(names, name)
		definitions = append(definitions, pgx.Identifier{name}.Sanitize()+" "+typ)
		return nil
	})
	require.NoError(t, err)
	_, err = to.Exec(t.Context(), "create table "+table+" ("+strings.Join(definitions, ", ")+")")
	require.NoError(t, err)
	rows, err := from.Query(t.Context(), "select * from "+table)
	require.NoError(t, err)
	copied, err := to.CopyFrom(t.Context(), pgx.Identifier{table}, names, pgx.CopyFromFunc(func() ([]any, error) {
		if !rows.Next() {
			return nil, rows.Err()
		}
		return rows.Values()
	}))
	require.NoError(t, err)
	require.Greater(t, copied, int64(100), table)
}

// rowsOf returns the names of the columns and the rows, as texts that do not depend on whether a number is an integer.
func rowsOf(t *testing.T, conn *pgx.Conn, statement string) (lines []string, err error) {
	t.Helper()
	rows, err := conn.Query(t.Context(), statement)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	head := ""
	for _, f := range rows.FieldDescriptions() {
		head += f.Name + " | "
	}
	lines = append(lines, head)
	for rows.Next() {
		values, err := rows.Values()
		if err != nil {
			return nil, err
		}
		line := ""
		for _, v := range values {
			line += plain(v) + " | "
		}
		lines = append(lines, line)
	}
	return lines, rows.Err()
}

func plain(value any) string {
	switch v := value.(type) {
	case time.Time:
		return v.UTC().Format(time.RFC3339Nano)
	case pgtype.Numeric:
		f, _ := v.Float64Value()
		return fmt.Sprintf("%.9g", f.Float64)
	case float32, float64, int16, int32, int64:
		text := fmt.Sprintf("%.9g", toFloat(v))
		return text
	case map[string]any, []any:
		text, _ := json.Marshal(v)
		return string(text)
	}
	return fmt.Sprint(value)
}

func toFloat(value any) float64 {
	f, _ := strconv.ParseFloat(fmt.Sprint(value), 64)
	return f
}
