package sql

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"

	sqlite3 "github.com/ncruces/go-sqlite3"
	"github.com/ncruces/go-sqlite3/ext/regexp"
	"github.com/ncruces/go-sqlite3/ext/stats"

	"spoor/engine/query"
)

const binaryCollation = "BINARY"

// Limits of the parser, so that no text takes long to compile.
const (
	maxValueBytes   = 16 << 20
	maxPatternBytes = 1000 // LIKE needs time proportional to the product of both lengths
	maxDepth        = 200
	maxOperations   = 100_000
	maxNewColumns   = 500
)

// prepared is a statement with the database in which it runs.
type prepared struct {
	statement *sqlite3.Stmt
	text      *edited
	data      *snapshot
	warnings  []string
}

// close frees the memory of SQLite, which the garbage collector does not see. It also works after a panic of SQLite.
func (s *snapshot) close() {
	if s.db == nil {
		return
	}
	for statement := range s.db.Stmts() {
		quietly(statement.Close)
	}
	quietly(s.db.Close)
	s.db = nil
}

func quietly(f func() error) {
	defer func() { _ = recover() }()
	_ = f()
}

var errSQLiteMemory = &LimitError{"the SQL needs too much memory to sort or group rows"}

// outOfMemory turns the panic with which the SQLite package reports a lack of memory into an error.
func outOfMemory(err *error) {
	switch cause := recover(); {
	case cause == nil:
	case strings.Contains(fmt.Sprint(cause), "out of memory"):
		*err = errSQLiteMemory
	default:
		panic(cause)
	}
}

// catalog is the columns of the tables, as far as a statement uses them.
type catalog struct {
	data     *snapshot
	events   []field
	persons  []field
	traits   map[string]bool
	warnings []string
}

// prepare compiles SQL. Events may have thousands of properties, so a property becomes a column only when SQLite does
// not know a name. That way, names that the SQL defines win over properties.
func (e *Engine) prepare(ctx context.Context, data *snapshot, s Statement) (*prepared, error) {
	c := &catalog{
		data: data, events: slices.Clone(eventFields), persons: slices.Clone(personFields), traits: map[string]bool{},
	}
	for _, path := range data.view.Identity.TraitPaths() {
		c.traits[path] = true
	}
	for _, name := range s.Columns {
		c.add(name)
	}
	sql := quotePaths(s.Text, c.isSingle)
	for {
		data.close()
		p, err := e.compile(ctx, c, sql, s.SetUp)
		if err == nil {
			p.warnings = c.warnings
			return p, p.bind(s.Args)
		}
		name, isUnknown := unknownColumn(err)
		if !isUnknown || !c.add(name) {
			plain := quotePaths(s.Text, nil)
			if isUnknown && plain.text != sql.text { // the JSON of a subquery
				sql = plain
				continue
			}
			return nil, c.explain(ctx, err, sql)
		}
	}
}

var errNotSelect = &Error{
	Message: "only SELECT can run: SQL cannot change data, settings or files", Hint: "begin with SELECT or WITH",
}

// compile opens an empty database with the tables and compiles the statement in it.
func (e *Engine) compile(
	ctx context.Context, c *catalog, text *edited, more func(*sqlite3.Conn) error,
) (*prepared, error) {
	db, err := sqlite3.OpenContext(sqlite3.WithMaxMemory(ctx, int64(c.data.sqliteBytes)), ":memory:")
	if err != nil {
		return nil, fmt.Errorf("open SQLite: %w", err)
	}
	c.data.db = db
	db.SetInterrupt(ctx)
	if err := setUp(db, c, more); err != nil {
		return nil, fmt.Errorf("set up SQLite: %w", err)
	}
	statement, rest, err := db.Prepare(text.text)
	if err != nil {
		return nil, err
	}
	first := tokenize(text.text)
	isSelect := len(first) > 0 && slices.Contains([]string{"select", "with", "values"}, strings.ToLower(first[0].value))
	if statement != nil && !(isSelect && statement.ReadOnly()) { // the authorizer sees VACUUM INTO only when it runs
		return nil, errNotSelect
	}
	p := &prepared{statement: statement, text: text, data: c.data}
	if statement == nil {
		return nil, errorf("the SQL is empty; for example, write: select event, count(*) from events group by event")
	}
	if isMore := len(tokenize(rest)) > 0; isMore {
		line, column := place(text.original, text.position(len(text.text)-len(rest)))
		return nil, &Error{Message: "only one statement can run at a time", Line: line, Column: column}
	}
	return p, nil
}

// bind sets the values of parameters.
func (p *prepared) bind(args []any) error {
	for i, arg := range args {
		var err error
		switch v := arg.(type) {
		case nil:
			err = p.statement.BindNull(i + 1)
		case int64:
			err = p.statement.BindInt64(i+1, v)
		case float64:
			err = p.statement.BindFloat(i+1, v)
		case string:
			err = p.statement.BindText(i+1, v)
		default:
			return fmt.Errorf("parameter %d has the type %T", i+1, arg)
		}
		if err != nil {
			return fmt.Errorf("parameter %d: %w", i+1, err)
		}
	}
	return nil
}

// setUp adds the tables and functions, and then forbids everything but reading them.
func setUp(db *sqlite3.Conn, c *catalog, more func(*sqlite3.Conn) error) error {
	for limit, value := range map[sqlite3.LimitCategory]int{
		sqlite3.LIMIT_LENGTH: maxValueBytes, sqlite3.LIMIT_LIKE_PATTERN_LENGTH: maxPatternBytes,
		sqlite3.LIMIT_EXPR_DEPTH: maxDepth, sqlite3.LIMIT_VDBE_OP: maxOperations, sqlite3.LIMIT_ATTACHED: 0,
		sqlite3.LIMIT_WORKER_THREADS: 0,
	} {
		db.Limit(limit, value)
	}
	for option, on := range map[sqlite3.DBConfig]bool{
		sqlite3.DBCONFIG_DEFENSIVE: true, sqlite3.DBCONFIG_TRUSTED_SCHEMA: false,
		// "name" must be a column. SQLite would take a mistyped one for a text.
		sqlite3.DBCONFIG_DQS_DML: false, sqlite3.DBCONFIG_DQS_DDL: false,
	} {
		if _, err := db.Config(option, on); err != nil {
			return err
		}
	}
	// Sorting must not write files.
	if err := db.Exec("PRAGMA temp_store = memory"); err != nil {
		return err
	}
	events := &eventsTable{data: c.data, fields: c.events}
	persons := &personsTable{data: c.data, fields: c.persons}
	sessions := &sessionsTable{data: c.data}
	if more != nil {
		if err := more(db); err != nil {
			return err
		}
	}
	return errors.Join(
		db.CreateCollation(timeCollation, compareTimes),
		addTimeFunctions(db),
		stats.Register(db),
		regexp.Register(db),
		addTable(db, "events", events, c.events, len(eventFields)),
		addTable(db, "persons", persons, c.persons, len(personFields)),
		addTable(db, "sessions", sessions, sessionFields, len(sessionFields)),
		db.SetAuthorizer(authorize),
	)
}

// authorize allows to read tables and to call functions.
func authorize(action sqlite3.AuthorizerActionCode, _, _, _, _ string) sqlite3.AuthorizerReturnCode {
	switch action {
	case sqlite3.AUTH_SELECT, sqlite3.AUTH_READ, sqlite3.AUTH_FUNCTION, sqlite3.AUTH_RECURSIVE:
		return sqlite3.AUTH_OK
	}
	return sqlite3.AUTH_DENY
}

// addTable declares a virtual table. `select *` returns its first columns only.
func addTable[T sqlite3.VTab](db *sqlite3.Conn, name string, table T, fields []field, shown int) error {
	columns := make([]string, len(fields))
	for i, f := range fields {
		typ, collation, _ := strings.Cut(f.typ, " ")
		if typ == "" {
			typ = "BLOB" // values keep their type; SQLite would take HIDDEN for a type of numbers
		}
		if i >= shown {
			typ += " HIDDEN"
		}
		columns[i] = quoteName(f.name) + " " + typ + " " + collation
	}
	declaration := "CREATE TABLE t(" + strings.Join(columns, ", ") + ")"
	//lint:ignore SA1019 the generic method that replaces it needs Go 1.27
	return sqlite3.CreateModule(db, name, nil, func(db *sqlite3.Conn, _, _, _ string, _ ...string) (T, error) {
		return table, db.DeclareVTab(declaration)
	})
}

// messageOf returns the text of an error without SQLite's name for its kind.
func messageOf(err error) string {
	var failed *sqlite3.Error
	if !errors.As(err, &failed) {
		return err.Error()
	}
	return strings.TrimPrefix(failed.Error(), failed.ExtendedCode().Error()+": ")
}

// unknownColumn returns the name that SQLite did not find, possibly with the name of a table before it.
func unknownColumn(err error) (name string, ok bool) {
	name, ok = strings.CutPrefix(messageOf(err), "no such column: ")
	name, _, _ = strings.Cut(name, " - should this be")
	return strings.Trim(name, `"`), ok
}

// add makes a property or trait a column. name may begin with the name of a table.
func (c *catalog) add(name string) bool {
	if len(c.events)+len(c.persons) > maxNewColumns {
		return false
	}
	if c.addTo(name) {
		return true
	}
	_, member, hasTable := strings.Cut(name, ".")
	return hasTable && c.addTo(member)
}

func (c *catalog) addTo(name string) bool {
	added := false
	declare := func(fields *[]field, f field) {
		isKnown := slices.ContainsFunc(*fields, func(known field) bool { return strings.EqualFold(known.name, f.name) })
		if !isKnown {
			*fields = append(*fields, f)
			added = true
		}
	}
	if i := slices.Index(periodColumns, name); i >= 0 {
		declare(&c.events, field{name: name, typ: timeType, kind: fieldPeriod, path: periodUnits[i]})
		return added
	}
	member, isTrait := strings.CutPrefix(name, "user.")
	if isTrait {
		if path, object, ok := c.find(c.traits, member); ok {
			declare(&c.events, field{name: name, kind: fieldTrait, path: path, object: object})
		}
	}
	for _, path := range []string{name, "properties." + name} {
		isFull := strings.HasPrefix(path, "properties.") || strings.HasPrefix(path, "context.")
		if !isFull {
			continue
		}
		if path, object, ok := c.find(c.data.paths, path); ok {
			declare(&c.events, field{name: name, kind: fieldPath, path: path, object: object})
			break
		}
	}
	if path, object, ok := c.find(c.traits, strings.TrimPrefix(name, "traits.")); ok {
		declare(&c.persons, field{name: name, kind: fieldTrait, path: path, object: object})
	}
	return added
}

// find returns the path of a name, which may be written in other letter case. object is set if the path has members.
func (c *catalog) find(paths map[string]bool, name string) (path string, object, ok bool) {
	var spellings []string
	for known := range paths {
		head := known[:min(len(name), len(known))]
		isMember := len(known) > len(name) && known[len(name)] == '.'
		if !strings.EqualFold(head, name) || len(known) != len(name) && !isMember {
			continue
		}
		object = object || isMember
		if !slices.Contains(spellings, head) {
			spellings = append(spellings, head)
		}
	}
	if len(spellings) == 0 {
		return "", false, false
	}
	slices.Sort(spellings)
	path = spellings[0]
	if slices.Contains(spellings, name) {
		path = name
	}
	if len(spellings) > 1 {
		c.warnings = append(c.warnings, fmt.Sprintf(
			"%s is also spelled %s; SQL ignores the case of names, so this reads %s only. For another one, write properties ->> '$.name'",
			path, strings.Join(slices.DeleteFunc(spellings, func(s string) bool { return s == path }), " and "), path))
	}
	return path, object, true
}

// isSingle reports whether a path can be read as a column instead of from the JSON of all properties.
func (c *catalog) isSingle(path string) bool {
	if !c.data.paths[path] {
		return false
	}
	for known := range c.data.paths {
		if known != path && (strings.EqualFold(known, path) || strings.HasPrefix(known, path+".")) {
			return false
		}
	}
	return true
}

// names returns all names that a statement could have meant.
func (c *catalog) names() iter.Seq[string] {
	names := map[string]bool{}
	for _, fields := range [][]field{c.events, c.persons, sessionFields} {
		for _, f := range fields {
			names[f.name] = true
		}
	}
	for path := range c.data.paths {
		names[path] = true
		names[strings.TrimPrefix(path, "properties.")] = true
	}
	for path := range c.traits {
		names["user."+path] = true
		names["traits."+path] = true
	}
	return maps.Keys(names)
}

// explain turns an error of SQLite into one with a place and a hint.
func (c *catalog) explain(ctx context.Context, err error, text *edited) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	var own *Error
	var failed *sqlite3.Error
	if errors.As(err, &own) || !errors.As(err, &failed) {
		return err
	}
	message := messageOf(err)
	if failed.Code() == sqlite3.AUTH || strings.HasSuffix(message, "may not be modified") {
		return errNotSelect
	}
	e := &Error{Message: message}
	if rest := failed.SQL(); rest != "" {
		e.Line, e.Column = place(text.original, text.position(len(text.text)-len(rest)))
	}
	if strings.HasPrefix(message, `near "."`) {
		e.Hint = `put a path with several dots in double quotes: "cart.items.total"`
	}
	if name, ok := unknownColumn(err); ok {
		e.Message = fmt.Sprintf("unknown column %q", name)
		e.Hint = c.nearest(name)
		if e.Hint == "" && strings.Contains(message, "single-quotes") {
			e.Hint = "texts are written in single quotes: '" + name + "'"
		}
	}
	if name, ok := strings.CutPrefix(message, "no such table: "); ok {
		e.Message = fmt.Sprintf("unknown table %q", name)
		e.Hint = "the tables are events, persons and sessions"
	}
	return e
}

func (c *catalog) nearest(name string) string {
	_, member, hasTable := strings.Cut(name, ".")
	best := query.Nearest(name, c.names())
	if best == "" && hasTable {
		best = query.Nearest(member, c.names())
	}
	if best == "" {
		return ""
	}
	return "did you mean " + best + "?"
}

// failure explains an error while a statement runs.
func (p *prepared) failure(ctx context.Context, err error) error {
	var failed *sqlite3.Error
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case p.data.failed != nil:
		return p.data.failed
	case errors.As(err, &failed):
		return errorf("%s", messageOf(err))
	}
	return errorf("%s", strings.TrimPrefix(err.Error(), "sqlite3: "))
}

// columnName returns the name of a column of the result as the user wrote it.
func (p *prepared) columnName(i int) string {
	return p.statement.ColumnName(i)
}
