// Package sql runs SQL on the events of a store, for questions that the query language has no words for.
//
// SQLite parses, plans and joins. The tables events, persons and sessions are virtual: they read a view of the store
// like any other query, only the days, events and columns that the SQL needs. Nothing is copied into a database, so the
// newest events are there, and nothing can be written.
package sql

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strconv"
	"sync"
	"time"
	"unicode/utf8"

	sqlite3 "github.com/ncruces/go-sqlite3"

	"spoor/engine"
	"spoor/engine/query"
	"spoor/engine/query/budget"
)

// Store is the database that SQL reads.
type Store interface {
	View() (*engine.View, error)
}

// Limits bound one statement. DefaultLimits replace the zero value.
type Limits struct {
	Rows        int // of the result
	ResultBytes int // of the values in the result
	Bytes       int // memory for indexes and decoded columns
	SQLiteBytes int // memory for sorting, grouping and intermediate results
	// Memory is shared with other queries; nil for a pool that is large enough for these limits.
	Memory *budget.Pool
}

// DefaultLimits returns the limits of a process that has set none.
func DefaultLimits() Limits {
	limits := LimitsFor(query.DefaultLimits().Memory)
	limits.Memory = nil
	return limits
}

// LimitsFor returns the limits of statements that share a pool.
func LimitsFor(memory *budget.Pool) Limits {
	const most = 512 << 20
	const copies = 8 // of a result, until it is sent
	bytes := int(min(memory.Stats().Size/2, most))
	return Limits{Rows: 100_000, ResultBytes: min(64<<20, int(memory.PerQuery()/copies)), Bytes: bytes, SQLiteBytes: bytes, Memory: memory}
}

// Engine runs SQL on a store. It is safe for concurrent use.
type Engine struct {
	store  Store
	limits Limits

	mu      sync.Mutex
	running map[*statement]struct{}
}

// New returns an engine.
func New(store Store, limits Limits) *Engine {
	if limits == (Limits{}) {
		limits = DefaultLimits()
	}
	if limits.Memory == nil {
		limits.Memory = budget.NewPool(math.MaxInt64 / 2)
	}
	return &Engine{store: store, limits: limits, running: map[*statement]struct{}{}}
}

// sqliteBytes returns the memory that a statement reserves for SQLite, which cannot ask for more later. While the pool is busy, it is
// only a part: most statements need little, and the others run again.
func (e *Engine) sqliteBytes(isRetry bool) int {
	const part, least = 8, 4 << 20
	pool := e.limits.Memory.Stats()
	if isRetry || pool.Used+int64(e.limits.SQLiteBytes) <= e.limits.Memory.PerQuery() {
		return e.limits.SQLiteBytes
	}
	return min(e.limits.SQLiteBytes, max(e.limits.SQLiteBytes/part, least))
}

// LimitError is returned for a statement that needs too much memory.
type LimitError struct{ Message string }

func (e *LimitError) Error() string { return e.Message }

// Error is SQL that cannot run.
type Error struct {
	Message      string
	Line, Column int // 0 if the place is unknown
	Hint         string
}

func (e *Error) Error() string { return e.Message }

func errorf(format string, args ...any) error { return &Error{Message: fmt.Sprintf(format, args...)} }

// Result is a table.
type Result struct {
	Kind     string   `json:"kind"` // sql
	Columns  []string `json:"columns"`
	Rows     [][]any  `json:"rows"`
	Cut      bool     `json:"cut,omitempty"` // there are more rows than the limit
	Warnings []string `json:"warnings,omitempty"`
	Stats    Stats    `json:"stats"`
}

// Stats is the cost of a statement.
type Stats struct {
	ElapsedMS   float64 `json:"elapsed_ms"`
	RowsScanned int64   `json:"rows_scanned"`
	BytesRead   int64   `json:"bytes_read"`
}

// statement is SQL in progress.
type statement struct {
	id    string
	text  string
	began time.Time
	data  *snapshot
}

// manyRows is from how many events on reading all of them is worth a warning.
const manyRows = 5_000_000

// Statement is one SELECT statement.
type Statement struct {
	Text string
	ID   string // names it in the list of running statements; may be empty
	// Args are the values of ?1, ?2 and so on: nil, int64, float64 or string.
	Args []any
	// Columns are properties and traits in the text. Others are found, too, but each takes another attempt to compile it.
	Columns []string
	// SetUp adds functions and tables that only this statement has; nil for none.
	SetUp func(*sqlite3.Conn) error
}

// Run runs one SELECT statement. id, if not empty, names it in the list of running statements.
func (e *Engine) Run(ctx context.Context, text, id string) (result *Result, err error) {
	warnings, cost, err := e.run(ctx, Statement{Text: text, ID: id}, func(ctx context.Context, p *prepared) (err error) {
		result, err = e.read(ctx, p)
		return err
	})
	if err != nil {
		return nil, err
	}
	result.Warnings = append(result.Warnings, warnings...)
	result.Stats = cost
	return result, nil
}

// Stream passes each row of a result to use, without a limit for their number. Values are nil, int64, float64, string or
// []byte; the slice is valid until use returns.
func (e *Engine) Stream(ctx context.Context, s Statement, use func(row []any) error) error {
	_, _, err := e.run(ctx, s, func(ctx context.Context, p *prepared) error {
		row := make([]any, p.statement.ColumnCount())
		for p.statement.Step() {
			p.data.hasSentRows = true
			p.data.memory.LeaveCores()
			size := 0
			for i := range row {
				row[i] = valueOf(p.statement, i)
				if size += resultBytes(row[i]); size > max(e.limits.ResultBytes, maxValueBytes) {
					return errLargeRow
				}
			}
			if err := use(row); err != nil {
				return err
			}
		}
		if err := p.statement.Err(); err != nil {
			return p.failure(ctx, err)
		}
		return nil
	})
	return err
}

// run compiles a statement and calls use to read its rows.
func (e *Engine) run(ctx context.Context, s Statement, use func(context.Context, *prepared) error) (warnings []string, cost Stats, err error) {
	var data *snapshot // of the last attempt
	err = e.limits.Memory.Run(ctx, func(ctx context.Context, memory *budget.Account) (err error) {
		if data != nil && data.hasSentRows {
			return &LimitError{budget.ErrCrowded.Error() + "; run the statement again"}
		}
		data = &snapshot{ctx: checkedContext{ctx, memory}, memory: memory, maxHeld: e.limits.Bytes, sqliteBytes: e.sqliteBytes(data != nil)}
		warnings, cost, err = e.attempt(data, s, use)
		if errors.Is(err, errSQLiteMemory) && data.sqliteBytes < e.limits.SQLiteBytes {
			return budget.ErrCrowded
		}
		return err
	})
	if tooMuch := (*budget.LimitError)(nil); errors.As(err, &tooMuch) {
		err = &LimitError{tooMuch.Error()}
	}
	return warnings, cost, err
}

// checkedContext lets a statement take turns with other queries: SQLite asks for Err every few instructions.
type checkedContext struct {
	context.Context
	memory *budget.Account
}

func (c checkedContext) Err() error {
	_ = budget.Try(func() error { // it fails only if the context has ended
		c.memory.Check()
		return nil
	})
	return c.Context.Err()
}

func (e *Engine) attempt(data *snapshot, s Statement, use func(context.Context, *prepared) error) (warnings []string, cost Stats, err error) {
	ctx := data.ctx
	data.memory.Reserve(data.sqliteBytes, budget.SQL)
	began := time.Now()
	view, err := e.store.View()
	if err != nil {
		return nil, cost, err
	}
	defer view.Release()
	var before int64
	for _, r := range view.Segments {
		before += r.BytesRead()
	}
	if err := data.open(view); err != nil {
		return nil, cost, err
	}
	running := &statement{id: s.ID, text: s.Text, began: began, data: data}
	e.mu.Lock()
	e.running[running] = struct{}{}
	e.mu.Unlock()
	defer func() {
		e.mu.Lock()
		delete(e.running, running)
		e.mu.Unlock()
	}()
	defer outOfMemory(&err)
	defer data.close()
	p, err := e.prepare(ctx, data, s)
	if err != nil {
		return nil, cost, err
	}
	if err := use(ctx, p); err != nil {
		return nil, cost, err
	}
	cost.RowsScanned = data.rowsRead.Load()
	if cost.RowsScanned >= data.rows && data.rows > manyRows {
		p.warnings = append(p.warnings, fmt.Sprintf(
			"this read all %d events; a condition on timestamp or event makes it faster", data.rows))
	}
	for _, r := range view.Segments {
		cost.BytesRead += r.BytesRead()
	}
	cost.BytesRead -= before
	cost.ElapsedMS = float64(time.Since(began).Microseconds()) / 1000
	return p.warnings, cost, nil
}

// Running returns the statements in progress.
func (e *Engine) Running() []query.Running {
	e.mu.Lock()
	defer e.mu.Unlock()
	out := []query.Running{}
	for s := range e.running {
		r := query.Running{
			ID: s.id, Query: s.text, ElapsedMS: float64(time.Since(s.began).Microseconds()) / 1000,
			Rows: s.data.rowsRead.Load(), RowsTotal: s.data.rows,
		}
		if r.RowsTotal > 0 {
			r.Progress = min(float64(r.Rows)/float64(r.RowsTotal), 0.99)
		}
		out = append(out, r)
	}
	return out
}

// read runs a prepared statement.
func (e *Engine) read(ctx context.Context, p *prepared) (*Result, error) {
	s := p.statement
	result := &Result{Kind: "sql", Columns: make([]string, s.ColumnCount()), Rows: [][]any{}}
	for i := range result.Columns {
		result.Columns[i] = p.columnName(i)
	}
	size := 0
	for s.Step() {
		if len(result.Rows) == e.limits.Rows || size > e.limits.ResultBytes {
			result.Cut = true
			result.Warnings = append(result.Warnings, fmt.Sprintf(
				"the result has more than %d rows, which is the limit; add WHERE, GROUP BY or LIMIT", len(result.Rows)))
			return result, nil
		}
		before := size
		row := make([]any, len(result.Columns))
		for i := range row {
			row[i] = jsonValue(valueOf(s, i))
			size += resultBytes(row[i])
			if size-before > max(e.limits.ResultBytes, maxValueBytes) {
				return nil, errLargeRow
			}
		}
		p.data.memory.Reserve(size-before+32*len(row), budget.Result)
		result.Rows = append(result.Rows, row)
	}
	if err := s.Err(); err != nil {
		return nil, p.failure(ctx, err)
	}
	return result, nil
}

var errLargeRow = &LimitError{"a row of the result is too large; select fewer or shorter values"}

// resultBytes estimates the size of a value in a response.
func resultBytes(value any) int {
	const overhead, escape = 8, len(`\u0000`) - 1
	size := overhead
	switch v := value.(type) {
	case []byte:
		size += hex.EncodedLen(len(v))
	case string:
		size += len(v)
		for _, c := range v {
			if c < ' ' || c == utf8.RuneError || c == '<' || c == '>' || c == '&' {
				size += escape
			}
		}
	}
	return size
}

func valueOf(s *sqlite3.Stmt, column int) any {
	switch s.ColumnType(column) {
	case sqlite3.INTEGER:
		return s.ColumnInt64(column)
	case sqlite3.FLOAT:
		return s.ColumnFloat(column)
	case sqlite3.TEXT:
		return s.ColumnText(column)
	case sqlite3.BLOB:
		return s.ColumnRawBlob(column)
	}
	return nil
}

// jsonValue returns a value as it appears in JSON. BLOBs are written in hexadecimal.
func jsonValue(value any) any {
	switch v := value.(type) {
	case float64:
		text := strconv.FormatFloat(v, 'g', -1, 64)
		if math.IsInf(v, 0) || math.IsNaN(v) {
			return text
		}
		return json.Number(text)
	case []byte:
		return hex.EncodeToString(v)
	}
	return value
}

// Table describes a table for users.
type Table struct {
	Name    string   `json:"name"`
	About   string   `json:"about"`
	Columns []Column `json:"columns"`
}

// Column describes a column for users.
type Column struct {
	Name  string `json:"name"`
	Type  string `json:"type"` // text, timestamp, integer, number, array or json
	About string `json:"about"`
}

// Tables returns the tables with the columns that everybody has.
func Tables() []Table {
	tables := []Table{
		{Name: "events", About: "Every event. Properties and context are columns, too: price, context.device"},
		{Name: "persons", About: "Everybody with an event. Traits are columns, too: traits.plan"},
		{Name: "sessions", About: "Series of events of a person without a pause of more than 30 minutes"},
	}
	for i, fields := range [][]field{eventFields, personFields, sessionFields} {
		for _, f := range fields {
			tables[i].Columns = append(tables[i].Columns, Column{Name: f.name, Type: f.kindOfValues(), About: f.about})
		}
	}
	return tables
}

func (f *field) kindOfValues() string {
	switch {
	case f.name == anonymousIDsColumn:
		return "array"
	case f.object:
		return "json"
	case f.typ == timeType:
		return "timestamp"
	case f.typ == "INTEGER":
		return "integer"
	case f.typ == "REAL":
		return "number"
	}
	return "text"
}
