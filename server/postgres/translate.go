package postgres

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jeroenrinzema/psql-wire/codes"

	"spoor/engine/query/sql"
)

// Table is a table or view that clients see.
type Table struct {
	Name    string
	About   string
	Columns []Column
	// Query is the SQL of a view; "" for a table of the store.
	Query string
}

// Column is a column of a table or result.
type Column struct {
	Name  string
	Type  Type
	About string
	// stored: the values come from the store, where times compare as times, and are never NULL if required is true.
	stored, required bool
	// mixed: the values have several types, so they are read as texts.
	mixed bool
}

// Stored returns a column that all tables of its kind have. kind is that of sql.Column.
func Stored(c sql.Column) Column {
	types := map[string]Type{"timestamp": Timestamp, "integer": Int, "number": Float, "array": TextArray, "json": JSON}
	typ, known := types[c.Type]
	if !known {
		typ = Text
	}
	return Column{Name: c.Name, Type: typ, About: c.About, required: requiredColumns[c.Name]}
}

// requiredColumns never have NULL.
var requiredColumns = map[string]bool{
	"event": true, "timestamp": true, "person": true, "event_id": true, "received_at": true, "started_at": true, "ended_at": true, "duration": true,
	"events": true, "first_seen": true, "last_seen": true,
}

// Property returns the column of a property or trait. kinds are those of its values: string, number, boolean, null or json.
func Property(name string, kinds []string) Column {
	types := map[string]Type{"string": Text, "number": Float, "boolean": Bool, "json": JSON}
	c := Column{Name: name}
	for _, kind := range kinds {
		switch typ := types[kind]; {
		case typ == unknown || typ == c.Type:
		case c.Type == unknown:
			c.Type = typ
		default:
			c.Type = Text
			c.mixed = true
		}
	}
	if c.Type == unknown {
		c.Type = Text
	}
	return c
}

// translated is a SELECT statement for SQLite.
type translated struct {
	text       string
	columns    []Column
	properties []string // columns of the store that the text uses
	parameters []Type
	catalog    bool // it reads the tables that describe tables
	data       bool // it reads those of the store
}

// translator writes SQL of PostgreSQL as SQL of SQLite, and finds the type of each column on the way.
type translator struct {
	// find returns the tables. Only statements that name one need them.
	find    func() ([]Table, error)
	session *session
	now     time.Time
	out     translated
	nesting int // of views
	err     error
	written int // bytes, see maxTranslatedBytes
}

// fail keeps the first error. The translation goes on, and its result is thrown away.
func (t *translator) fail(code codes.Code, format string, args ...any) expr {
	if t.err == nil {
		t.err = failure(code, format, args...)
	}
	return expr{text: "null"}
}

func (t *translator) tables() []Table {
	tables, err := t.find()
	if t.err == nil {
		t.err = err
	}
	return tables
}

// relation is a table in a FROM clause.
type relation struct {
	name    string
	columns []Column
	merged  []string // columns that USING has merged with those of a table before
	catalog bool     // it describes tables
}

// scope is where names are looked up.
type scope struct {
	outer     *scope
	relations []relation
	results   []Column // of the SELECT list, for ORDER BY and GROUP BY
	ctes      []relation
	arrays    []string // that the SELECT list unnests side by side
}

// cte returns the columns of a common table expression.
func (s *scope) cte(name string) ([]Column, bool) {
	for ; s != nil; s = s.outer {
		for _, c := range slices.Backward(s.ctes) {
			if c.name == name {
				return c.columns, true
			}
		}
	}
	return nil, false
}

// find returns a column. table may be "". PostgreSQL turns names without quotes into lower case, so productid also finds productId.
func (s *scope) find(table, name string) (c Column, from *relation) {
	c, from = s.findBy(table, func(known string) bool { return known == name })
	if from == nil && strings.ToLower(name) == name {
		c, from = s.findBy(table, func(known string) bool { return strings.EqualFold(known, name) })
	}
	return c, from
}

func (s *scope) findBy(table string, is func(name string) bool) (c Column, from *relation) {
	isColumn := func(c Column) bool { return is(c.Name) }
	for ; s != nil; s = s.outer {
		for i := range s.relations {
			r := &s.relations[i]
			if table != "" && r.name != table {
				continue
			}
			if at := slices.IndexFunc(r.columns, isColumn); at >= 0 {
				return r.columns[at], r
			}
		}
		if at := slices.IndexFunc(s.results, isColumn); table == "" && at >= 0 {
			return s.results[at], &relation{}
		}
	}
	return c, nil
}

// table returns the table with a name; nil if there is none.
func (s *scope) table(name string) *relation {
	for ; s != nil; s = s.outer {
		if at := slices.IndexFunc(s.relations, func(r relation) bool { return r.name == name }); at >= 0 {
			return &s.relations[at]
		}
	}
	return nil
}

func quoteName(name string) string { return `"` + strings.ReplaceAll(name, `"`, `""`) + `"` }
func quoteText(text string) string { return "'" + strings.ReplaceAll(text, "'", "''") + "'" }

// translate returns a SELECT statement for SQLite.
func (t *translator) translate(n node) (*translated, error) {
	t.out.text, t.out.columns = t.query(n, nil)
	return &t.out, t.err
}

// query translates a SELECT, VALUES or a combination of them.
func (t *translator) query(n node, outer *scope) (text string, columns []Column) {
	s := &scope{outer: outer}
	with := t.with(n.child("withClause"), s)
	if n.text("op") != "" && n.text("op") != "SETOP_NONE" {
		text, columns = t.combined(n, s)
	} else if rows := n.children("valuesLists"); len(rows) > 0 {
		text, columns = t.values(rows, s)
	} else {
		text, columns = t.selectList(n, s)
	}
	s.results = columns
	return with + text + t.orderBy(n.children("sortClause"), s) + t.limit(n, s), columns
}

func (t *translator) with(n node, s *scope) string {
	var parts []string
	for _, cte := range n.children("ctes") {
		name := cte.text("ctename")
		names := cte.names("aliascolnames")
		query := cte.child("ctequery")
		if n.flag("recursive") && query.text("op") == "SETOP_UNION" { // its own columns are those of the first part
			probe := &translator{find: t.find, session: t.session, now: t.now}
			_, columns := probe.query(query.child("larg"), s)
			s.ctes = append(s.ctes, relation{name: name, columns: renamed(columns, names)})
		}
		text, columns := t.query(query, s)
		columns = renamed(columns, names)
		s.ctes = append(s.ctes, relation{name: name, columns: columns})
		list := make([]string, len(columns))
		for i, c := range columns {
			list[i] = quoteName(c.Name)
		}
		parts = append(parts, quoteName(name)+"("+strings.Join(list, ", ")+") as ("+text+")")
	}
	if len(parts) == 0 {
		return ""
	}
	if n.flag("recursive") {
		return "with recursive " + strings.Join(parts, ", ") + " "
	}
	return "with " + strings.Join(parts, ", ") + " "
}

// renamed returns columns with new names, as far as there are some. They are no columns of the store any more.
func renamed(columns []Column, names []string) []Column {
	out := make([]Column, len(columns))
	for i, c := range columns {
		out[i] = Column{Name: c.Name, Type: c.Type}
		if i < len(names) {
			out[i].Name = names[i]
		}
	}
	return out
}

var setOperators = map[string]string{"SETOP_UNION": "union", "SETOP_INTERSECT": "intersect", "SETOP_EXCEPT": "except"}

func (t *translator) combined(n node, s *scope) (string, []Column) {
	part := func(side string) (string, []Column) {
		child := n.child(side)
		text, columns := t.query(child, s)
		isPlain := !child.has("sortClause") && !child.has("limitCount") && !child.has("limitOffset") && !child.has("withClause")
		isRight := side == "rarg" && child.text("op") != "SETOP_NONE"
		if !isPlain || isRight {
			text = "select * from (" + text + ")"
		}
		return text, columns
	}
	left, columns := part("larg")
	right, others := part("rarg")
	if len(columns) != len(others) {
		t.fail(codeSyntax, "each %s query must have the same number of columns", strings.ToUpper(setOperators[n.text("op")]))
		return "", columns
	}
	columns = renamed(columns, nil)
	for i := range columns {
		columns[i].Type = common(columns[i].Type, others[i].Type)
	}
	operator := setOperators[n.text("op")]
	if n.flag("all") {
		operator += " all"
	}
	return left + " " + operator + " " + right, columns
}

// common returns the type of values that come from two places.
func common(a, b Type) Type {
	switch {
	case a == unknown || a == b:
		return b
	case b == unknown:
		return a
	case a.isNumber() && b.isNumber():
		return max(min(a, Float), min(b, Float))
	case a.isTime() && b.isTime():
		return Timestamp
	}
	return Text
}

func (t *translator) values(rows []node, s *scope) (string, []Column) {
	var columns []Column
	lines := make([]string, len(rows))
	for i, row := range rows {
		var cells []string
		for k, item := range row.children("items") {
			value := t.expr(item, s)
			if k == len(columns) {
				columns = append(columns, Column{Name: "column" + strconv.Itoa(k+1)})
			}
			columns[k].Type = common(columns[k].Type, value.typ)
			cells = append(cells, value.text)
		}
		lines[i] = "(" + strings.Join(cells, ", ") + ")"
	}
	return "values " + strings.Join(lines, ", "), columns
}

func (t *translator) selectList(n node, s *scope) (string, []Column) {
	from := ""
	if items := n.children("fromClause"); len(items) > 0 {
		parts := make([]string, len(items))
		for i, item := range items {
			parts[i] = t.from(item, s)
		}
		from = " from " + strings.Join(parts, ", ")
	}
	var list []string
	var columns []Column
	for _, target := range n.children("targetList") {
		value := target.child("val")
		if fields := value.children("fields"); value.kind == "ColumnRef" && len(fields) > 0 && fields[len(fields)-1].kind == "A_Star" {
			table := ""
			if len(fields) > 1 {
				table = fields[len(fields)-2].text("sval")
			}
			texts, all := t.star(table, s)
			list = append(list, texts...)
			columns = append(columns, all...)
			continue
		}
		e := t.expr(value, s)
		name := target.text("name")
		if name == "" {
			name = nameOf(value)
		}
		list = append(list, e.text+" as "+quoteName(name))
		columns = append(columns, Column{Name: name, Type: e.typ, required: e.required})
	}
	if len(s.arrays) > 0 {
		longest := s.arrays[0]
		if len(s.arrays) > 1 {
			longest = "(select value from json_each(json_array(json(" + strings.Join(s.arrays, "), json(") + "))) order by json_array_length(value) desc limit 1)"
		}
		from += [...]string{", ", " from "}[one(from == "")] + "json_each(" + longest + `) as "#item"`
	}
	text := "select "
	switch distinct := n.children("distinctClause"); {
	case len(distinct) == 1 && distinct[0].isNone():
		text += "distinct "
	case len(distinct) > 0:
		t.fail(codeUnsupported, "DISTINCT ON is not supported; use row_number() over (partition by ...) in a subquery")
	}
	if len(list) == 0 { // as in `where exists (select from events)`
		list = []string{"1"}
	}
	text += strings.Join(list, ", ") + from
	if where := n.child("whereClause"); !where.isNone() {
		text += " where " + t.expr(where, s).text
	}
	s.results = columns
	if groups := n.children("groupClause"); len(groups) > 0 {
		parts := make([]string, len(groups))
		for i, g := range groups {
			if g.kind == "GroupingSet" {
				t.fail(codeUnsupported, "ROLLUP, CUBE and GROUPING SETS are not supported; combine several queries with UNION ALL")
			}
			parts[i] = t.expr(g, s).text
		}
		text += " group by " + strings.Join(parts, ", ")
	}
	if having := n.child("havingClause"); !having.isNone() {
		text += " having " + t.expr(having, s).text
	}
	s.results = nil
	for i, w := range n.children("windowClause") {
		text += [...]string{" window ", ", "}[min(i, 1)] + quoteName(w.text("name")) + " as " + t.window(w, s)
	}
	return text, columns
}

// star returns the columns of `*` or, with a table, `table.*`.
func (t *translator) star(table string, s *scope) (list []string, columns []Column) {
	found := false
	for _, r := range s.relations {
		if table != "" && r.name != table {
			continue
		}
		found = true
		for _, c := range r.columns {
			if table == "" && slices.Contains(r.merged, c.Name) {
				continue
			}
			value := t.column(r.name, c)
			list = append(list, value.text+" as "+quoteName(c.Name))
			columns = append(columns, Column{Name: c.Name, Type: c.Type, required: c.required})
		}
	}
	if !found {
		t.fail(codes.UndefinedTable, "missing FROM-clause entry for table %q", table)
	}
	return list, columns
}

// column returns a column of a table.
func (t *translator) column(table string, c Column) expr {
	text := quoteName(c.Name)
	if table != "" {
		text = quoteName(table) + "." + text
	}
	if c.stored && !c.required {
		t.out.properties = append(t.out.properties, c.Name)
	}
	if c.mixed {
		text = "cast(" + text + " as text)"
	}
	return expr{text: text, typ: c.Type, stored: c.stored, required: c.required}
}

var joins = map[string]string{"JOIN_INNER": "join", "JOIN_LEFT": "left join", "JOIN_RIGHT": "right join", "JOIN_FULL": "full join"}

// from translates a table, subquery, function or join, and adds its columns to the scope.
func (t *translator) from(n node, s *scope) string {
	switch n.kind {
	case "RangeVar":
		return t.table(n, s)
	case "RangeSubselect":
		outer := s.outer
		if n.flag("lateral") {
			outer = s
		}
		text, columns := t.query(n.child("subquery"), &scope{outer: outer, ctes: s.ctes})
		return t.derived(text, renamed(columns, nil), n.child("alias"), s)
	case "RangeFunction":
		return t.tableFunction(n, s)
	case "JoinExpr":
		left := t.from(n.child("larg"), s)
		before := len(s.relations)
		right := t.from(n.child("rarg"), s)
		if n.child("rarg").kind == "JoinExpr" {
			right = "(" + right + ")"
		}
		join := joins[n.text("jointype")]
		switch using := n.names("usingClause"); {
		case n.flag("isNatural"):
			t.fail(codeUnsupported, "NATURAL JOIN is not supported; write USING with the names of the columns")
		case len(using) > 0:
			list := make([]string, len(using))
			for i, name := range using {
				list[i] = quoteName(name)
			}
			for i := before; i < len(s.relations); i++ {
				s.relations[i].merged = append(s.relations[i].merged, using...)
			}
			return left + " " + join + " " + right + " using (" + strings.Join(list, ", ") + ")"
		case n.has("quals"):
			return left + " " + join + " " + right + " on " + t.expr(n.child("quals"), s).text
		}
		return left + " cross join " + right
	}
	t.fail(codeUnsupported, "this kind of table is not supported")
	return ""
}

// derived returns a subquery with the names that its alias gives.
func (t *translator) derived(text string, columns []Column, alias node, s *scope) string {
	name := alias.text("aliasname")
	if names := alias.names("colnames"); len(names) > 0 {
		list := make([]string, len(columns))
		columns = renamed(columns, names)
		for i, c := range columns {
			list[i] = quoteName(c.Name)
		}
		text = "with r(" + strings.Join(list, ", ") + ") as (" + text + ") select * from r"
	}
	s.relations = append(s.relations, relation{name: name, columns: columns})
	if name == "" {
		return "(" + text + ")"
	}
	return "(" + text + ") as " + quoteName(name)
}

const (
	publicSchema      = "public"
	savedSchema       = "saved"
	catalogSchema     = "pg_catalog"
	informationSchema = "information_schema"
	maxNesting        = 10 // of views
)

// table translates the name of a table.
func (t *translator) table(n node, s *scope) string {
	schema, name := n.text("schemaname"), n.text("relname")
	alias := n.child("alias")
	visible := alias.text("aliasname")
	if visible == "" {
		visible = name
	}
	add := func(columns []Column, inSQLite string) string {
		if alias.has("colnames") {
			return t.derived("select * from "+quoteName(inSQLite), renamed(columns, nil), alias, s)
		}
		s.relations = append(s.relations, relation{name: visible, columns: columns})
		return quoteName(inSQLite) + " as " + quoteName(visible)
	}
	if columns, ok := s.cte(name); ok && schema == "" {
		return add(columns, name)
	}
	if columns, ok := catalogColumns(schema, name); ok {
		t.out.catalog = true
		text := add(columns, catalogTable(schema, name))
		s.relations[len(s.relations)-1].catalog = true
		return text
	}
	tables := t.tables()
	for i := range tables {
		table := &tables[i]
		if table.Name != name || schema != "" && schema != table.schema() {
			continue
		}
		if table.Query == "" {
			t.out.data = true
			columns := slices.Clone(table.Columns)
			for k := range columns {
				columns[k].stored = true
			}
			return add(columns, name)
		}
		text, columns := t.view(table)
		if alias.isNone() {
			alias = node{fields: map[string]any{"aliasname": name}}
		}
		return t.derived(text, columns, alias, s)
	}
	if schema != "" {
		name = schema + "." + name
	}
	t.fail(codes.UndefinedTable, "relation %q does not exist", name)
	return ""
}

func (t *Table) schema() string {
	if t.Query != "" {
		return savedSchema
	}
	return publicSchema
}

// view translates the query of a view.
func (t *translator) view(v *Table) (string, []Column) {
	if t.nesting == maxNesting {
		t.fail(codeUnsupported, "views refer to each other")
		return "", nil
	}
	statements, err := parse(v.Query)
	if err != nil || len(statements) != 1 {
		t.fail(codeUnsupported, "the saved query %q cannot be read as a table", v.Name)
		return "", nil
	}
	t.nesting++
	text, columns := t.query(statements[0].node, nil)
	t.nesting--
	return text, renamed(columns, nil)
}

// tableFunction translates a function in a FROM clause.
func (t *translator) tableFunction(n node, s *scope) string {
	functions := n.children("functions")
	if len(functions) != 1 {
		t.fail(codeUnsupported, "ROWS FROM is not supported")
		return ""
	}
	call := functions[0].children("items")[0]
	name := call.lastName("funcname")
	alias := n.child("alias")
	if alias.isNone() {
		alias = node{fields: map[string]any{"aliasname": name}}
	}
	if !alias.has("colnames") && !n.flag("ordinality") { // the alias names the column, too
		alias.fields["colnames"] = []any{map[string]any{"String": map[string]any{"sval": alias.text("aliasname")}}}
	}
	text, columns, ok := t.rowsOf(name, t.exprs(call.children("args"), s))
	if !ok { // one value
		value := t.expr(call, s)
		text, columns = "select "+value.text+" as "+quoteName(name), []Column{{Name: name, Type: value.typ}}
	}
	if n.flag("ordinality") {
		text = "select *, row_number() over () as ordinality from (" + text + ")"
		columns = append(columns, Column{Name: "ordinality", Type: Int})
	}
	return t.derived(text, columns, alias, s)
}

// rowsOf returns the rows of a function that returns several.
func (t *translator) rowsOf(name string, args []expr) (text string, columns []Column, ok bool) {
	switch {
	case name == "unnest" && len(args) == 1:
		return "select value as unnest from json_each(" + args[0].text + ")", []Column{{Name: name, Type: Text}}, true
	case name == "generate_series" && (len(args) == 2 || len(args) == 3):
		first, last := args[0], t.as(args[1], args[0].typ)
		if first.typ == unknown {
			first = t.as(first, last.typ)
		}
		step := expr{text: "1", typ: Int}
		if len(args) == 3 {
			step = args[2]
		}
		if first.typ.isTime() {
			step = t.as(step, Interval)
			text = "with recursive s(value) as (select time_add(" + first.text + ", " + quoteText(span{}.String()) + ") union all select time_add(value, " + step.text +
				") from s where time_add(value, " + step.text + ") <= " + last.text + " collate TIME) select value as generate_series from s"
			return text, []Column{{Name: name, Type: Timestamp}}, true
		}
		text = "with recursive s(value) as (select " + first.text + " where " + first.text + " <= " + last.text + " union all select value + " + step.text +
			" from s where value + " + step.text + " <= " + last.text + ") select value as generate_series from s"
		return text, []Column{{Name: name, Type: Int}}, true
	case strings.HasPrefix(name, "pg_"): // about what this server does not have, such as replication slots
		return "select null as " + quoteName(name) + " where false", []Column{{Name: name, Type: Text}}, true
	}
	return "", nil, false
}

// orderBy translates ORDER BY. NULL comes last in PostgreSQL unless the order descends, and first in SQLite.
func (t *translator) orderBy(items []node, s *scope) string {
	text := ""
	for i, item := range items {
		by := item.child("node")
		value := t.expr(by, s)
		required := value.required
		if by.kind == "A_Const" && by.has("ival") {
			if at := by.child("ival").number("ival"); at >= 1 && int(at) <= len(s.results) {
				required = s.results[at-1].required
			}
		}
		isDown := item.text("sortby_dir") == "SORTBY_DESC"
		text += [...]string{" order by ", ", "}[min(i, 1)] + value.text
		if isDown {
			text += " desc"
		}
		nulls := item.text("sortby_nulls")
		switch {
		case required:
		case nulls == "SORTBY_NULLS_FIRST" || nulls == "SORTBY_NULLS_DEFAULT" && isDown:
			text += " nulls first"
		default:
			text += " nulls last"
		}
	}
	return text
}

func (t *translator) limit(n node, s *scope) string {
	count, offset := n.child("limitCount"), n.child("limitOffset")
	if n.text("limitOption") == "LIMIT_OPTION_WITH_TIES" {
		t.fail(codeUnsupported, "WITH TIES is not supported")
	}
	if count.isNone() && offset.isNone() {
		return ""
	}
	text := " limit -1"
	if !count.isNone() && !count.flag("isnull") {
		text = " limit " + t.as(t.expr(count, s), Int).text
	}
	if !offset.isNone() {
		text += " offset " + t.as(t.expr(offset, s), Int).text
	}
	return text
}

// nameOf returns the name that PostgreSQL gives a column without one.
func nameOf(n node) string {
	switch n.kind {
	case "ColumnRef":
		fields := n.names("fields")
		if len(fields) == 2 && isObject(fields[0]) {
			return fields[0] + "." + fields[1]
		}
		return fields[len(fields)-1]
	case "FuncCall":
		return n.lastName("funcname")
	case "TypeCast":
		if name := nameOf(n.child("arg")); name != "?column?" {
			return name
		}
		return n.child("typeName").lastName("names")
	case "CaseExpr":
		return "case"
	case "CoalesceExpr":
		return "coalesce"
	case "MinMaxExpr":
		return strings.ToLower(strings.TrimPrefix(n.text("op"), "IS_"))
	case "SQLValueFunction":
		return strings.ToLower(strings.TrimPrefix(n.text("op"), "SVFOP_"))
	case "CollateClause", "A_Indirection":
		return nameOf(n.child("arg"))
	case "A_ArrayExpr":
		return "array"
	case "SubLink":
		switch n.text("subLinkType") {
		case "EXISTS_SUBLINK":
			return "exists"
		case "ARRAY_SUBLINK":
			return "array"
		case "EXPR_SUBLINK":
			if targets := n.child("subselect").children("targetList"); len(targets) > 0 {
				if name := targets[0].text("name"); name != "" {
					return name
				}
				return nameOf(targets[0].child("val"))
			}
		}
	}
	return "?column?"
}

// isObject reports whether a name is that of a column with members: context.device.
func isObject(name string) bool {
	return name == "properties" || name == "context" || name == "user" || name == "traits"
}
