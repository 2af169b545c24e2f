package engines

import (
	"bufio"
	"bytes"
	"context"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os/exec"
	"strings"
	"time"

	"spoor/engine/query"
	"spoor/engine/query/parser"
	"spoor/engine/query/sqlgen"
	"spoor/server/archive"
)

//go:embed driver.py
var driver string

// programs are how an engine runs: as a Python package, or as a command that reads SQL from standard input.
var programs = map[sqlgen.Dialect]struct {
	python  string
	command []string
}{
	sqlgen.DuckDB:     {"duckdb", []string{"duckdb", "-json"}},
	sqlgen.ClickHouse: {"chdb", []string{"clickhouse", "local", "--output-format", "JSONCompactEachRow"}},
	sqlgen.Spark:      {"pyspark", nil},
	sqlgen.Trino:      {"trino", nil}, // only the client
}

// Session is a running engine. It is used by one goroutine.
type Session struct {
	dialect  sqlgen.Dialect
	src      sqlgen.Source
	command  []string // runs for each statement, if there is no driver
	dir      string   // where it runs, and DuckDB puts what does not fit into memory; "" for the current directory
	maxBytes int64    // memory for a statement; 0 leaves it to the engine

	driver *exec.Cmd
	in     io.WriteCloser
	out    *bufio.Reader
	errs   bytes.Buffer
}

// ErrMissing is returned if an engine is not installed.
type ErrMissing struct{ Engine sqlgen.Dialect }

func (e *ErrMissing) Error() string {
	p := programs[e.Engine]
	text := fmt.Sprintf("%s is not installed: run `pip install %s`", e.Engine, p.python)
	if p.command != nil {
		text += fmt.Sprintf(", or put the program `%s` on the PATH", p.command[0])
	}
	return text
}

// find returns the command of an engine, or nil if Python has it.
func find(ctx context.Context, d sqlgen.Dialect) (command []string, err error) {
	p := programs[d]
	look := "import importlib.util, sys; sys.exit(importlib.util.find_spec('" + p.python + "') is None)"
	if exec.CommandContext(ctx, "python3", "-c", look).Run() == nil {
		return nil, nil
	}
	if len(p.command) == 0 {
		return nil, &ErrMissing{d}
	}
	if _, err := exec.LookPath(p.command[0]); err != nil {
		return nil, &ErrMissing{d}
	}
	return p.command, nil
}

// CheckInstalled returns ErrMissing if an engine is not installed.
func CheckInstalled(ctx context.Context, d sqlgen.Dialect) error {
	_, err := find(ctx, d)
	return err
}

// Start starts an engine in a process of its own.
func Start(ctx context.Context, d sqlgen.Dialect) (*Session, error) { return start(ctx, d, "") }

// ConnectTrino connects to a running Trino, which must have the archive's tables in the schema spoor of a catalog. address is
// http[s]://[USER@]HOST[:PORT]/CATALOG. A password comes from $TRINO_PASSWORD.
func ConnectTrino(ctx context.Context, address string) (*Session, error) {
	u, err := url.Parse(address)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || strings.Trim(u.Path, "/") == "" {
		return nil, errors.New("the URL of Trino must end with the catalog that has the archive, as in http://trino.example.com:8080/lake")
	}
	if _, hasPassword := u.User.Password(); hasPassword {
		return nil, errors.New("the URL of Trino has a password; put it into $TRINO_PASSWORD instead")
	}
	u.RawQuery = ""
	return start(ctx, sqlgen.Trino, "", u.String())
}

func start(ctx context.Context, d sqlgen.Dialect, dir string, arguments ...string) (*Session, error) {
	command, err := find(ctx, d)
	if err != nil {
		return nil, err
	}
	s := &Session{dialect: d, command: command, dir: dir}
	if command != nil {
		return s, nil
	}
	s.driver = exec.CommandContext(ctx, "python3", "-c", driver)
	s.driver.Dir = dir
	s.driver.Stderr = &s.errs
	if s.in, err = s.driver.StdinPipe(); err != nil {
		return nil, fmt.Errorf("start %s: %w", d, err)
	}
	out, err := s.driver.StdoutPipe()
	if err != nil {
		return nil, fmt.Errorf("start %s: %w", d, err)
	}
	s.out = bufio.NewReader(out)
	if err := s.driver.Start(); err != nil {
		return nil, fmt.Errorf("start %s: %w", d, err)
	}
	if _, err := fmt.Fprintln(s.in, d, strings.Join(arguments, " ")); err != nil {
		return nil, fmt.Errorf("start %s: %w", d, err)
	}
	return s, nil
}

// Close ends the engine.
func (s *Session) Close() error {
	if s.driver == nil {
		return nil
	}
	return errors.Join(s.in.Close(), s.driver.Wait())
}

// rows runs a statement.
func (s *Session) rows(ctx context.Context, sql string) ([][]any, error) {
	if s.src.SortsJoins {
		sql = sqlgen.SortJoins + ";\n" + sql
	}
	switch {
	case s.maxBytes == 0:
	case s.dialect == sqlgen.DuckDB:
		sql = fmt.Sprintf("SET memory_limit = '%dB';\n%s", s.maxBytes, sql)
	case s.dialect == sqlgen.ClickHouse: // its statements end with settings
		sql += fmt.Sprint(", max_memory_usage = ", s.maxBytes)
	}
	if s.driver != nil {
		return s.request(map[string]string{"sql": sql})
	}
	cmd := exec.CommandContext(ctx, s.command[0], s.command[1:]...)
	cmd.Stdin = strings.NewReader(sql + ";\n")
	cmd.Dir = s.dir
	cmd.Stderr = &s.errs
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%s: %s", s.dialect, tail(s.errs.String()))
	}
	rows, err := rowsOf(out)
	if err != nil {
		return nil, fmt.Errorf("read the answer of %s: %w", s.dialect, err)
	}
	return rows, nil
}

// rowsOf reads rows: arrays one after the other, or a list of objects whose members are in the order of the columns.
func rowsOf(text []byte) (rows [][]any, err error) {
	if text = bytes.TrimSpace(text); bytes.Equal(text, []byte("[]")) {
		return nil, nil
	}
	areObjects := bytes.HasPrefix(text, []byte("[{"))
	d := json.NewDecoder(bytes.NewReader(text))
	isObject := false
	for {
		token, err := d.Token()
		if errors.Is(err, io.EOF) {
			return rows, nil
		}
		if err != nil {
			return nil, err
		}
		switch token {
		case json.Delim('{'):
			rows, isObject = append(rows, nil), true
			continue
		case json.Delim('['):
			if !areObjects {
				rows = append(rows, nil)
			}
			continue
		case json.Delim('}'), json.Delim(']'):
			isObject = false
			continue
		}
		if isObject { // after the name comes the value
			if token, err = d.Token(); err != nil {
				return nil, err
			}
		}
		rows[len(rows)-1] = append(rows[len(rows)-1], token)
	}
}

// request sends a request to the driver and returns the rows of the answer.
func (s *Session) request(request any) ([][]any, error) {
	line, err := json.Marshal(request)
	if err != nil {
		return nil, err
	}
	if _, err := s.in.Write(append(line, '\n')); err != nil {
		return nil, s.ended()
	}
	text, err := s.out.ReadBytes('\n')
	if err != nil {
		return nil, s.ended()
	}
	var answer struct {
		Rows  [][]any
		Error string
	}
	if err := json.Unmarshal(text, &answer); err != nil {
		return nil, fmt.Errorf("read the answer of %s: %w", s.dialect, err)
	}
	if answer.Error != "" {
		return nil, fmt.Errorf("%s: %s", s.dialect, answer.Error)
	}
	return answer.Rows, nil
}

// ended says why the driver has ended.
func (s *Session) ended() error {
	status := s.driver.Wait() // until then, errs is being written
	return fmt.Errorf("%s has ended (%v): %s", s.dialect, status, tail(s.errs.String()))
}

// tail returns the end of what a process reported.
func tail(text string) string {
	text = strings.TrimSpace(text)
	return text[max(0, len(text)-1000):]
}

// Tables makes SQL read the Iceberg tables instead of files.
func Tables(src sqlgen.Source) sqlgen.Source {
	src.EventsTable = "spoor.events"
	if src.Persons != "" {
		src.PersonsTable = "spoor." + archive.IdentityTable
	}
	return src
}

// Use chooses the archive that is asked.
func (s *Session) Use(src sqlgen.Source) error {
	s.src = src
	s.src.SortsJoins = s.dialect == sqlgen.DuckDB
	if s.dialect != sqlgen.Spark && s.dialect != sqlgen.Trino {
		return nil
	}
	if len(src.Files) == 0 {
		return errors.New("the archive has no events yet")
	}
	if s.dialect == sqlgen.Trino {
		s.src = Tables(s.src)
		return nil
	}
	s.src.EventsTable = "spoor_events" // Spark reads files through views
	views := map[string][]string{}
	for _, f := range src.Files {
		views[s.src.EventsTable] = append(views[s.src.EventsTable], src.Base+f.Key)
	}
	if src.Persons != "" {
		s.src.PersonsTable = "spoor_persons"
		views[s.src.PersonsTable] = []string{src.Base + src.Persons}
	}
	_, err := s.request(map[string]any{"views": views})
	return err
}

// Query asks a question. Relative times are relative to now.
func (s *Session) Query(ctx context.Context, q *parser.Query, now time.Time) (query.Result, error) {
	t, err := sqlgen.Generate(q, s.dialect, s.src, now)
	if err != nil {
		return nil, err
	}
	return s.run(ctx, t, now)
}

// run runs a translation for the source of the session.
func (s *Session) run(ctx context.Context, t *sqlgen.Translation, now time.Time) (_ query.Result, err error) {
	began := time.Now()
	reply := Reply{Engine: s.dialect, Through: s.src.Through}
	if reply.Rows, err = s.rows(ctx, t.SQL); err != nil {
		return nil, err
	}
	if t.Previous != nil {
		if reply.Previous, err = s.rows(ctx, t.Previous.SQL); err != nil {
			return nil, err
		}
	}
	reply.Elapsed = time.Since(began)
	result, err := Result(t, now, reply)
	if err == nil && s.src.Warning != "" {
		c := query.CommonOf(result)
		c.Warnings = append(c.Warnings, s.src.Warning)
	}
	return result, err
}
