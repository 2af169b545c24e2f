package postgres

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/go-json-experiment/json"
	"github.com/jeroenrinzema/psql-wire/codes"
)

// expr is an expression for SQLite.
type expr struct {
	text string
	typ  Type
	// constant is the text of a quoted constant, whose type is unknown until it meets another one.
	constant   string
	isConstant bool
	parameter  int // from 1; 0 for none
	stored     bool
	required   bool
	decimal    bool // of the type numeric, which rounds a half away from zero
}

func (t *translator) exprs(nodes []node, s *scope) []expr {
	list := make([]expr, len(nodes))
	for i, n := range nodes {
		list[i] = t.expr(n, s)
	}
	return list
}

// maxTranslatedBytes bounds the texts of all expressions of a statement, inner ones included. Some translations repeat their
// arguments, so nested ones grow exponentially.
const maxTranslatedBytes = 32 << 20

func (t *translator) expr(n node, s *scope) expr {
	e := t.exprOfKind(n, s)
	if t.written += len(e.text); t.written > maxTranslatedBytes {
		return t.fail(codeTooComplex, "the statement is too complex; split it into several")
	}
	return e
}

func (t *translator) exprOfKind(n node, s *scope) expr {
	switch n.kind {
	case "A_Const":
		return t.constant(n)
	case "ColumnRef":
		return t.reference(n, s)
	case "ParamRef":
		number := int(n.number("number"))
		if number < 1 || number > math.MaxUint16 { // the protocol counts them in 16 bits
			return t.fail(codeSyntax, "there is no parameter $%d", number)
		}
		for len(t.out.parameters) < number {
			t.out.parameters = append(t.out.parameters, unknown)
		}
		return expr{text: "?" + strconv.Itoa(number), typ: t.out.parameters[number-1], parameter: number}
	case "TypeCast":
		return t.cast(t.expr(n.child("arg"), s), n.child("typeName"))
	case "CollateClause":
		return t.expr(n.child("arg"), s)
	case "A_Expr":
		return t.operation(n, s)
	case "BoolExpr":
		return t.logic(n, s)
	case "NullTest":
		not := ""
		if n.text("nulltesttype") == "IS_NOT_NULL" {
			not = "not "
		}
		return expr{text: "(" + t.expr(n.child("arg"), s).text + " is " + not + "null)", typ: Bool}
	case "BooleanTest":
		test := strings.ToLower(strings.ReplaceAll(n.text("booltesttype"), "_", " "))
		test = strings.ReplaceAll(test, "unknown", "null")
		return expr{text: "(" + t.as(t.expr(n.child("arg"), s), Bool).text + " " + test + ")", typ: Bool}
	case "CaseExpr":
		return t.caseOf(n, s)
	case "CoalesceExpr":
		list, typ := t.alike(t.exprs(n.children("args"), s))
		return expr{text: "coalesce(" + list + ", null)", typ: typ}
	case "MinMaxExpr":
		return t.extreme(t.exprs(n.children("args"), s), map[string]string{"IS_GREATEST": "max", "IS_LEAST": "min"}[n.text("op")])
	case "FuncCall":
		return t.call(n, s)
	case "SQLValueFunction":
		return t.valueFunction(n.text("op"))
	case "SubLink":
		return t.subquery(n, s)
	case "A_ArrayExpr":
		list, _ := t.alike(t.exprs(n.children("elements"), s))
		return expr{text: "json_array(" + list + ")", typ: TextArray}
	case "RowExpr":
		list, _ := t.alike(t.exprs(n.children("args"), s))
		return expr{text: "(" + list + ")"}
	case "A_Indirection":
		return t.element(n, s)
	case "SetToDefault":
		return expr{text: "null"}
	}
	return t.fail(codeUnsupported, "this expression is not supported (%s)", n.kind)
}

func (t *translator) constant(n node) expr {
	switch {
	case n.flag("isnull"):
		return expr{text: "null"}
	case n.has("ival"):
		return expr{text: strconv.FormatInt(n.child("ival").number("ival"), 10), typ: Int, required: true}
	case n.has("fval"):
		text := n.child("fval").text("fval")
		if _, err := strconv.ParseInt(text, 10, 64); err == nil {
			return expr{text: text, typ: Int}
		}
		return expr{text: text, typ: Float, decimal: true}
	case n.has("boolval"):
		return expr{text: strconv.FormatBool(n.child("boolval").flag("boolval")), typ: Bool}
	case n.has("sval"):
		text := n.child("sval").text("sval")
		return expr{text: quoteText(text), constant: text, isConstant: true}
	}
	return t.fail(codeUnsupported, "this constant is not supported")
}

// reference translates the name of a column. context.device is one column, unless there is a table of that name.
func (t *translator) reference(n node, s *scope) expr {
	fields := n.names("fields")
	table, name := "", fields[len(fields)-1]
	switch {
	case len(fields) > 1 && isObject(fields[0]) && s.table(fields[0]) == nil:
		name = strings.Join(fields, ".")
	case len(fields) > 1:
		table = fields[len(fields)-2]
	}
	name = strings.TrimPrefix(name, "properties.")
	c, from := s.find(table, name)
	named := s.table(table)
	if from == nil && named != nil && named.catalog { // of a newer version of PostgreSQL
		return expr{text: "null"}
	}
	if from == nil && table != "" && named == nil {
		return t.fail(codes.UndefinedTable, "missing FROM-clause entry for table %q", table)
	}
	if from == nil {
		return t.fail(codes.UndefinedColumn, "column %q does not exist", strings.Join(fields, "."))
	}
	return t.column(table, c)
}

// as converts a constant or parameter whose type was unknown. Other values stay as they are.
func (t *translator) as(e expr, typ Type) expr {
	if e.parameter > 0 && e.typ == unknown && typ != unknown {
		t.out.parameters[e.parameter-1] = typ
		e.typ = typ
		return e
	}
	if !e.isConstant || typ == unknown {
		return e
	}
	text := strings.TrimSpace(e.constant)
	bad := func() expr {
		return t.fail(codeBadValue, "invalid input syntax for type %s: %q", typ, e.constant)
	}
	switch typ {
	case Int, OID:
		if _, err := strconv.ParseInt(text, 10, 64); err != nil {
			return bad()
		}
		return expr{text: text, typ: typ}
	case Float, Numeric:
		if _, err := strconv.ParseFloat(text, 64); err != nil || strings.ContainsAny(text, "xXnN") {
			return bad()
		}
		if strings.ContainsAny(text, ".eE") {
			typ = Float
		}
		return expr{text: text, typ: typ}
	case Bool:
		switch strings.ToLower(text) {
		case "t", "true", "yes", "y", "on", "1":
			return expr{text: "true", typ: Bool}
		case "f", "false", "no", "n", "off", "0":
			return expr{text: "false", typ: Bool}
		}
		return bad()
	case Timestamp, TimestampTZ, Date:
		switch strings.ToLower(text) {
		case "now":
			return expr{text: quoteText(formatTime(t.now)), typ: typ}
		case "today":
			return expr{text: quoteText(t.now.Format("2006-01-02")), typ: typ}
		}
		at, err := parseTime(text)
		if err != nil {
			return bad()
		}
		if typ == Date {
			return expr{text: quoteText(at.Format("2006-01-02")), typ: typ}
		}
		return expr{text: quoteText(formatTime(at)), typ: typ}
	case Interval:
		s, err := parseInterval(text)
		if err != nil && t.err == nil {
			t.err = err
		}
		return expr{text: quoteText(s.String()), typ: typ}
	case TextArray: // '{a,b}'
		items := []string{}
		if inner := strings.Trim(text, "{}"); inner != "" {
			for item := range strings.SplitSeq(inner, ",") {
				items = append(items, strings.Trim(strings.TrimSpace(item), `"`))
			}
		}
		list, _ := json.Marshal(items)
		return expr{text: quoteText(string(list)), typ: typ}
	}
	return expr{text: e.text, typ: typ}
}

// alike gives constants the type of the other values, and returns all of them as a list.
func (t *translator) alike(values []expr) (list string, typ Type) {
	for _, v := range values {
		typ = common(typ, v.typ)
	}
	texts := make([]string, len(values))
	for i, v := range values {
		texts[i] = t.as(v, typ).text
	}
	return strings.Join(texts, ", "), typ
}

// extreme translates GREATEST and LEAST. They skip NULL, which those functions of SQLite return.
func (t *translator) extreme(args []expr, function string) expr {
	_, typ := t.alike(args)
	texts := make([]string, len(args))
	for i, arg := range args {
		texts[i] = t.as(arg, typ).text
	}
	if len(args) == 1 { // of one value, they are aggregates
		return expr{text: texts[0], typ: typ}
	}
	values := make([]string, len(args))
	for i := range texts {
		values[i] = "coalesce(" + strings.Join(append(slices.Clone(texts[i:]), texts[:i]...), ", ") + ")"
	}
	return expr{text: function + "(" + strings.Join(values, ", ") + ")", typ: typ}
}

func (t *translator) logic(n node, s *scope) expr {
	args := t.exprs(n.children("args"), s)
	texts := make([]string, len(args))
	for i, arg := range args {
		texts[i] = t.as(arg, Bool).text
	}
	switch n.text("boolop") {
	case "NOT_EXPR":
		return expr{text: "(not " + texts[0] + ")", typ: Bool}
	case "OR_EXPR":
		return expr{text: balanced(texts, " or "), typ: Bool}
	}
	return expr{text: balanced(texts, " and "), typ: Bool}
}

// balanced joins conditions in pairs, since SQLite limits how deep an expression nests.
func balanced(conditions []string, by string) string {
	if len(conditions) == 1 {
		return conditions[0]
	}
	half := len(conditions) / 2
	return "(" + balanced(conditions[:half], by) + by + balanced(conditions[half:], by) + ")"
}

func (t *translator) caseOf(n node, s *scope) expr {
	text := "case"
	subject := expr{}
	if arg := n.child("arg"); !arg.isNone() {
		subject = t.expr(arg, s)
		text += " " + subject.text
	}
	var results []expr
	for _, when := range n.children("args") {
		results = append(results, t.expr(when.child("result"), s))
	}
	if otherwise := n.child("defresult"); !otherwise.isNone() {
		results = append(results, t.expr(otherwise, s))
	}
	_, typ := t.alike(results)
	for i, when := range n.children("args") {
		condition := t.expr(when.child("expr"), s)
		if subject.text != "" {
			condition = t.as(condition, subject.typ)
		}
		text += " when " + condition.text + " then " + t.as(results[i], typ).text
	}
	if n.has("defresult") {
		text += " else " + t.as(results[len(results)-1], typ).text
	}
	return expr{text: text + " end", typ: typ}
}

func (t *translator) operation(n node, s *scope) expr {
	operator := n.lastName("name")
	left := expr{}
	if n.has("lexpr") {
		left = t.expr(n.child("lexpr"), s)
	}
	right := n.child("rexpr")
	switch n.text("kind") {
	case "AEXPR_IN":
		return t.in(left, t.exprs(right.children("items"), s), operator == "<>")
	case "AEXPR_BETWEEN", "AEXPR_NOT_BETWEEN", "AEXPR_BETWEEN_SYM", "AEXPR_NOT_BETWEEN_SYM":
		ends := t.exprs(right.children("items"), s)
		low, high := t.compare(">=", left, ends[0]), t.compare("<=", left, ends[1])
		text := "(" + low.text + " and " + high.text + ")"
		if strings.HasSuffix(n.text("kind"), "_SYM") {
			text = "(" + text + " or (" + t.compare(">=", left, ends[1]).text + " and " + t.compare("<=", left, ends[0]).text + "))"
		}
		if strings.HasPrefix(n.text("kind"), "AEXPR_NOT") {
			text = "(not " + text + ")"
		}
		return expr{text: text, typ: Bool}
	case "AEXPR_DISTINCT":
		return t.compare("is not", left, t.expr(right, s))
	case "AEXPR_NOT_DISTINCT":
		return t.compare("is", left, t.expr(right, s))
	case "AEXPR_NULLIF":
		other := t.expr(right, s)
		return expr{text: "nullif(" + t.as(left, other.typ).text + ", " + t.as(other, left.typ).text + ")", typ: common(left.typ, other.typ)}
	case "AEXPR_LIKE", "AEXPR_ILIKE":
		return t.like(left, right, operator, s)
	case "AEXPR_OP_ANY", "AEXPR_OP_ALL":
		isAny := n.text("kind") == "AEXPR_OP_ANY"
		if isAny && operator != "=" || !isAny && operator != "<>" {
			return t.fail(codeUnsupported, "only = ANY and <> ALL are supported for arrays")
		}
		if right.kind == "A_ArrayExpr" {
			return t.in(left, t.exprs(right.children("elements"), s), !isAny)
		}
		array := t.as(t.expr(right, s), TextArray)
		value := t.as(left, Text).text
		if left.typ.isNumber() {
			return expr{text: "(" + value + [...]string{" not in ", " in "}[one(isAny)] + "(select cast(value as numeric) from json_each(" + array.text + ")))", typ: Bool}
		}
		return expr{text: "(" + value + [...]string{" not in ", " in "}[one(isAny)] + "(select value from json_each(" + array.text + ")))", typ: Bool}
	case "AEXPR_OP":
		return t.binary(operator, left, t.expr(right, s), n.has("lexpr"))
	}
	return t.fail(codeUnsupported, "the operator %s is not supported here", operator)
}

func one(b bool) int {
	if b {
		return 1
	}
	return 0
}

func (t *translator) in(value expr, items []expr, not bool) expr {
	typ := value.typ
	for _, item := range items {
		typ = common(typ, item.typ)
	}
	texts := make([]string, len(items))
	for i, item := range items {
		t.checkComparable("=", value, item)
		texts[i] = t.as(item, typ).text
	}
	text := t.as(value, typ).text
	if typ.isTime() && !value.stored {
		text += " collate TIME"
	}
	return expr{text: "(" + text + [...]string{"", " not"}[one(not)] + " in (" + strings.Join(texts, ", ") + "))", typ: Bool}
}

// like translates LIKE and ILIKE, where a backslash makes the next character plain.
func (t *translator) like(value expr, pattern node, operator string, s *scope) expr {
	escape := `\`
	if pattern.kind == "FuncCall" && pattern.lastName("funcname") == "like_escape" {
		args := pattern.children("args")
		escape = args[1].child("sval").text("sval")
		pattern = args[0]
	}
	text, match := t.as(value, Text).text, t.as(t.expr(pattern, s), Text).text
	if strings.HasSuffix(operator, "*") {
		text, match = "lower("+text+")", "lower("+match+")"
	}
	not := ""
	if strings.HasPrefix(operator, "!") {
		not = " not"
	}
	clause := ""
	if len([]rune(escape)) == 1 {
		clause = " escape " + quoteText(escape)
	}
	return expr{text: "(" + text + not + " like " + match + clause + ")", typ: Bool}
}

// checkComparable refuses to compare a text with a number: SQLite would say that they are never equal.
func (t *translator) checkComparable(operator string, a, b expr) {
	isWrong := func(a, b Type) bool { return a == Text && (b.isNumber() || b == Bool || b.isTime()) }
	if isWrong(a.typ, b.typ) || isWrong(b.typ, a.typ) {
		t.fail(codes.UndefinedFunction, "operator does not exist: %s %s %s; write a cast, such as price::numeric", a.typ, operator, b.typ)
	}
}

// compare translates a comparison. Times are texts in SQLite, which only compare as times if one is a column of the store.
func (t *translator) compare(operator string, a, b expr) expr {
	a, b = t.as(a, b.typ), t.as(b, a.typ)
	t.checkComparable(operator, a, b)
	left := a.text
	if a.typ.isTime() && b.typ.isTime() && !a.stored && !b.stored {
		left += " collate TIME"
	}
	return expr{text: "(" + left + " " + operator + " " + b.text + ")", typ: Bool}
}

func (t *translator) binary(operator string, a, b expr, isBinary bool) expr {
	if !isBinary {
		if operator == "-" && b.typ == Interval {
			return expr{text: "interval_times(" + b.text + ", -1)", typ: Interval}
		}
		return expr{text: "(" + operator + b.text + ")", typ: b.typ}
	}
	switch operator {
	case "=", "<>", "<", "<=", ">", ">=":
		return t.compare(operator, a, b)
	case "~", "!~", "~*", "!~*":
		pattern := t.as(b, Text).text
		if strings.HasSuffix(operator, "*") {
			pattern = "'(?i)' || " + pattern
		}
		not := [...]string{"", "not "}[one(operator[0] == '!')]
		return expr{text: "(" + t.as(a, Text).text + " " + not + "regexp (" + pattern + "))", typ: Bool}
	case "||":
		return expr{text: "(" + t.asText(t.as(a, Text)).text + " || " + t.asText(t.as(b, Text)).text + ")", typ: Text}
	case "#>>":
		return expr{text: "json_text_at(" + a.text + ", " + t.as(b, TextArray).text + ")", typ: Text}
	case "->", "->>":
		typ := JSON
		text := "(" + a.text + " " + operator + " " + t.as(b, Text).text + ")"
		if operator != "->" {
			typ = Text
			text = "cast(" + text + " as text)"
		}
		return expr{text: text, typ: typ}
	case "+", "-", "*", "/", "%", "^", "&", "|", "<<", ">>":
		return t.arithmetic(operator, a, b)
	}
	return t.fail(codeUnsupported, "the operator %s is not supported", operator)
}

func (t *translator) arithmetic(operator string, a, b expr) expr {
	switch {
	case a.typ.isTime() && b.typ.isTime() && operator == "-":
		if a.typ == Date && b.typ == Date {
			return expr{text: "cast(julianday(" + a.text + ") - julianday(" + b.text + ") as integer)", typ: Int}
		}
		return expr{text: "time_diff(" + a.text + ", " + b.text + ")", typ: Interval}
	case a.typ.isTime() && (operator == "+" || operator == "-"):
		typ := a.typ
		switch {
		case b.typ.isNumber() && a.typ == Date:
			b = expr{text: "interval_times(" + quoteText(span{days: 1}.String()) + ", " + b.text + ")", typ: Interval}
		case a.typ == Date:
			typ = Timestamp
		}
		if b = t.as(b, Interval); b.typ != Interval {
			break
		}
		if operator == "-" {
			b.text = "interval_times(" + b.text + ", -1)"
		}
		return expr{text: "time_add(" + a.text + ", " + b.text + ")", typ: typ}
	case b.typ.isTime() && operator == "+":
		return t.arithmetic(operator, b, a)
	case a.typ == Interval && b.typ == Interval && (operator == "+" || operator == "-"):
		sign := map[string]string{"+": "1", "-": "-1"}[operator]
		return expr{text: "interval_add(" + a.text + ", interval_times(" + b.text + ", " + sign + "))", typ: Interval}
	case a.typ == Interval && b.typ.isNumber() && operator == "*":
		return expr{text: "interval_times(" + a.text + ", " + b.text + ")", typ: Interval}
	case a.typ == Interval && b.typ.isNumber() && operator == "/":
		return expr{text: "interval_times(" + a.text + ", 1.0 / " + b.text + ")", typ: Interval}
	case b.typ == Interval && a.typ.isNumber() && operator == "*":
		return expr{text: "interval_times(" + b.text + ", " + a.text + ")", typ: Interval}
	}
	a, b = t.as(a, b.typ), t.as(b, a.typ)
	for _, side := range []expr{a, b} {
		if side.typ != unknown && !side.typ.isNumber() {
			return t.fail(codes.UndefinedFunction, "operator does not exist: %s %s %s; write a cast, such as price::numeric", a.typ, operator, b.typ)
		}
	}
	typ := common(a.typ, b.typ)
	switch {
	case operator == "^":
		return expr{text: "power(" + a.text + ", " + b.text + ")", typ: Float}
	case operator == "%":
		return expr{text: "mod(" + a.text + ", " + b.text + ")", typ: typ}
	case operator == "/" && typ != Int: // values of a fractional column can be whole, and SQLite would drop the fraction
		return expr{text: "(cast(" + a.text + " as real) / " + b.text + ")", typ: Float}
	}
	return expr{text: "(" + a.text + " " + operator + " " + b.text + ")", typ: typ}
}

// asText returns a value as PostgreSQL writes it in a text.
func (t *translator) asText(e expr) expr {
	switch {
	case e.typ == Bool:
		return expr{text: "case " + e.text + " when true then 'true' when false then 'false' end", typ: Text}
	case e.typ == Int || e.typ == OID:
		return expr{text: "cast(" + e.text + " as text)", typ: Text}
	case e.typ == Text || e.typ == unknown || e.typ == JSON:
		return expr{text: e.text, typ: Text, constant: e.constant, isConstant: e.isConstant}
	}
	return expr{text: fmt.Sprintf("to_text(%s, %d)", e.text, e.typ), typ: Text}
}

// cast translates CAST(e AS name) and e::name.
func (t *translator) cast(e expr, name node) expr {
	typeName := name.lastName("names")
	if name.has("arrayBounds") {
		e = t.as(e, TextArray)
		return expr{text: e.text, typ: TextArray, parameter: e.parameter}
	}
	typ, known := typesByName[typeName]
	if typeName == "time" || typeName == "timetz" {
		return expr{text: "time(" + t.as(e, Timestamp).text + ")", typ: Text}
	}
	if !known {
		return t.fail(codeNoType, "type %q does not exist", typeName)
	}
	if strings.HasPrefix(typeName, "reg") {
		return t.catalogCast(e, typeName)
	}
	limit := int64(-1)
	if modifiers := name.children("typmods"); len(modifiers) > 0 {
		limit = modifiers[len(modifiers)-1].child("ival").number("ival")
	}
	from := e.typ
	if e = t.as(e, typ); from == unknown && e.typ == typ && typ != Text {
		return e
	}
	switch {
	case typ == Int && e.decimal:
		return expr{text: "cast(round(" + e.text + ") as integer)", typ: Int}
	case typ == Text:
		e = t.asText(e)
		if limit >= 0 && (typeName == "varchar" || typeName == "bpchar") {
			e = expr{text: fmt.Sprintf("substr(%s, 1, %d)", e.text, limit)}
		}
	case typ == Numeric && e.typ == Int:
	case typ == Numeric && limit > 0 && e.typ.isNumber():
		e.text = fmt.Sprintf("round(%s, %d)", e.text, limit)
		typ = Float
	case typ == Numeric && (e.typ.isNumber() || e.typ == Text):
		typ = Float
		fallthrough
	case typ.isNumber() && (e.typ == Text || e.typ == Float || e.typ == JSON):
		e.text = fmt.Sprintf("to_number(%s, %d)", e.text, one(typ != Float))
	case typ == Float && e.typ.isNumber():
		e.text = "cast(" + e.text + " as real)"
	case typ == Bool && (e.typ == Text || e.typ.isNumber()):
		e.text = "to_bool(" + e.text + ")"
	case typ == Date && e.typ.isTime():
		e.text = "date(" + e.text + ")"
	case typ.isTime() && e.typ == Text:
		e.text = fmt.Sprintf("to_time(%s, %d)", e.text, one(typ == Date))
	case typ == Interval && e.typ == Text:
		e.text = "to_interval(" + e.text + ")"
	case typ.isTime() && e.typ.isTime(), typ.isNumber() && e.typ.isNumber(), typ.isNumber() && e.typ == Bool, typ == JSON, typ == e.typ, e.typ == unknown:
		return expr{text: e.text, typ: typ, parameter: e.parameter, stored: e.stored, required: e.required}
	default:
		return t.fail(codeNoCast, "cannot cast type %s to %s", e.typ, typeName)
	}
	return expr{text: e.text, typ: typ, decimal: typeName == "numeric"}
}

func (t *translator) valueFunction(op string) expr {
	switch strings.TrimPrefix(op, "SVFOP_") {
	case "CURRENT_DATE":
		return expr{text: quoteText(t.now.Format("2006-01-02")), typ: Date}
	case "CURRENT_TIMESTAMP", "CURRENT_TIMESTAMP_N":
		return expr{text: quoteText(formatTime(t.now)), typ: TimestampTZ}
	case "LOCALTIMESTAMP", "LOCALTIMESTAMP_N":
		return expr{text: quoteText(formatTime(t.now)), typ: Timestamp}
	case "CURRENT_USER", "CURRENT_ROLE", "SESSION_USER", "USER":
		return expr{text: quoteText(t.session.user), typ: Text}
	case "CURRENT_CATALOG":
		return expr{text: quoteText(t.session.database), typ: Text}
	case "CURRENT_SCHEMA":
		return expr{text: quoteText(publicSchema), typ: Text}
	}
	return t.fail(codeUnsupported, "%s is not supported", strings.TrimPrefix(op, "SVFOP_"))
}

func (t *translator) subquery(n node, s *scope) expr {
	text, columns := t.query(n.child("subselect"), s)
	typ := unknown
	if len(columns) > 0 {
		typ = columns[0].Type
	}
	switch n.text("subLinkType") {
	case "EXISTS_SUBLINK":
		return expr{text: "exists (" + text + ")", typ: Bool}
	case "EXPR_SUBLINK":
		return expr{text: "(" + text + ")", typ: typ}
	case "ARRAY_SUBLINK":
		if len(columns) != 1 {
			return t.fail(codeSyntax, "subquery must return only one column")
		}
		return expr{text: "(select json_group_array(" + quoteName(columns[0].Name) + ") from (" + text + "))", typ: TextArray}
	case "ANY_SUBLINK", "ALL_SUBLINK":
		operator := n.lastName("operName")
		isAny := n.text("subLinkType") == "ANY_SUBLINK"
		if isAny && (operator == "" || operator == "=") || !isAny && operator == "<>" {
			value := t.expr(n.child("testexpr"), s)
			t.checkComparable("=", value, expr{typ: typ})
			subject := t.as(value, typ).text
			if typ.isTime() {
				subject += " collate TIME"
			}
			return expr{text: "(" + subject + [...]string{" not in (", " in ("}[one(isAny)] + text + "))", typ: Bool}
		}
	}
	return t.fail(codeUnsupported, "only IN, EXISTS and = ANY are supported for subqueries")
}

// element translates an index in an array, from 1.
func (t *translator) element(n node, s *scope) expr {
	array := t.expr(n.child("arg"), s)
	for _, index := range n.children("indirection") {
		if index.kind == "String" && t.out.catalog { // of a key or index, and there are none
			return expr{text: "null"}
		}
		if index.kind != "A_Indices" || index.flag("is_slice") {
			return t.fail(codeUnsupported, "only an index such as [1] is supported after a value")
		}
		at := t.expr(index.child("uidx"), s)
		array = expr{text: "json_extract(" + array.text + ", '$[' || (" + at.text + " - 1) || ']')"}
	}
	return array
}
