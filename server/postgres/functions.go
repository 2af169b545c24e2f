package postgres

import (
	"crypto/md5" //nolint:gosec // md5() of SQL, which protects nothing
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"math/big"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
	"github.com/jeroenrinzema/psql-wire/codes"
	sqlite3 "github.com/ncruces/go-sqlite3"
)

// function says how SQLite computes a function of PostgreSQL.
type function struct {
	// sql has the arguments as $1 to $3, and all of them as $*.
	sql string
	typ Type
	// args are the types of quoted constants as arguments; the last one stands for those after it.
	args []Type
}

// same is the type of the first argument.
const same = Type(255)

func call(name string, typ Type, args ...Type) function { return function{name + "($*)", typ, args} }

// pathText passes its keys as a list, without the JSON before them.
var pathText = function{"json_text_at($1, json_remove(json_array($*), '$[0]'))", Text, []Type{JSON, Text}}

var functions = map[string]function{
	// Aggregates.
	"count": call("count", Int), "avg": call("avg", Float), "min": call("min", same), "max": call("max", same),
	"median": call("median", Float), "mode": call("mode", same), "string_agg": call("group_concat", Text, Text), "group_concat": call("group_concat", Text, Text),
	"array_agg": call("json_group_array", TextArray), "json_agg": call("json_group_array", JSON), "jsonb_agg": call("json_group_array", JSON),
	"bool_or": call("max", Bool), "bool_and": call("min", Bool), "every": call("min", Bool), "stddev": call("stddev_samp", Float),
	"stddev_samp": call("stddev_samp", Float), "stddev_pop": call("stddev_pop", Float), "variance": call("var_samp", Float),
	"var_samp": call("var_samp", Float), "var_pop": call("var_pop", Float), "corr": call("corr", Float), "covar_pop": call("covar_pop", Float),
	"covar_samp": call("covar_samp", Float), "regr_slope": call("regr_slope", Float), "regr_intercept": call("regr_intercept", Float), "regr_r2": call("regr_r2", Float),

	// Window functions.
	"row_number": call("row_number", Int), "rank": call("rank", Int), "dense_rank": call("dense_rank", Int), "percent_rank": call("percent_rank", Float),
	"cume_dist": call("cume_dist", Float), "ntile": call("ntile", Int), "lag": call("lag", same), "lead": call("lead", same),
	"first_value": call("first_value", same), "last_value": call("last_value", same), "nth_value": call("nth_value", same),

	// Texts.
	"lower": call("lower", Text, Text), "upper": call("upper", Text, Text), "length": call("length", Int, Text), "char_length": call("length", Int, Text),
	"character_length": call("length", Int, Text), "octet_length": call("octet_length", Int, Text), "substr": call("substring_of", Text, Text, Int), "substring": call("substring_of", Text, Text, Int),
	"btrim": call("trim", Text, Text), "ltrim": call("ltrim", Text, Text), "rtrim": call("rtrim", Text, Text), "replace": call("replace", Text, Text),
	"left": call("left_of", Text, Text, Int), "right": call("right_of", Text, Text, Int), "strpos": call("instr", Int, Text),
	"instr": call("instr", Int, Text), "position": call("instr", Int, Text), "split_part": call("split_part", Text, Text, Text, Int), "concat": call("concat", Text, Text),
	"concat_ws": call("concat_ws", Text, Text), "md5": call("md5", Text, Text), "quote_ident": {`case when $1 glob '[a-z_]*' and $1 not glob '*[^a-z0-9_]*' then $1 else '"' || replace($1, '"', '""') || '"' end`, Text, []Type{Text}},
	"starts_with": {"(substr($1, 1, length($2)) = $2)", Bool, []Type{Text}}, "regexp_like": {"($1 regexp $2)", Bool, []Type{Text}}, "chr": call("char", Text, Int),
	"repeat": call("repeat_text", Text, Text, Int), "regexp_replace": call("regexp_replace", Text, Text), "regexp_substr": call("regexp_substr", Text, Text),
	"array_to_string": {"(select group_concat(value, $2) from json_each($1))", Text, []Type{TextArray, Text}}, "array_length": {"json_array_length($1)", Int, []Type{TextArray}},
	"string_to_array": call("string_to_array", TextArray, Text), "parse_ident": {"string_to_array($1, '.')", TextArray, []Type{Text}}, "format": call("format_text", Text, Text),
	"cardinality": {"json_array_length($1)", Int, []Type{TextArray}}, "array_position": {"(select key + 1 from json_each($1) where value = $2 limit 1)", Int, []Type{TextArray, Text}},
	"array_upper": {"json_array_length($1)", Int, []Type{TextArray}}, "array_lower": {"1", Int, []Type{TextArray}},
	"to_json": {"$1", JSON, nil}, "to_jsonb": {"$1", JSON, nil}, "json_build_object": call("json_object", JSON, Text), "jsonb_build_object": call("json_object", JSON, Text), "json_extract_path_text": pathText, "jsonb_extract_path_text": pathText,

	// Numbers.
	"abs": call("abs", same, Float), "ceil": call("ceil", Float, Float), "ceiling": call("ceil", Float, Float), "floor": call("floor", Float, Float), "round": call("round_to", Float, Float, Int),
	"trunc": call("trunc", Float, Float), "power": call("power", Float, Float), "pow": call("power", Float, Float), "sqrt": call("sqrt", Float, Float), "exp": call("exp", Float, Float),
	"ln": call("ln", Float, Float), "log": call("log10", Float, Float), "mod": call("mod", same, Int), "sign": call("sign", Int, Float), "random": {"((random() + 9223372036854775808.0) / 18446744073709551616.0)", Float, nil},

	// Times.
	"to_date": {"date(to_time($1, 1))", Date, []Type{Text, Text}}, "make_date": {"printf('%04d-%02d-%02d', $1, $2, $3)", Date, []Type{Int}},
	"to_char": call("to_char", Text, Timestamp, Text), "unixepoch": call("unixepoch", Float, Timestamp, Text), "julianday": call("julianday", Float, Timestamp),

	// About the server. Descriptions and permissions that it does not have are NULL.
	"version": {"'PostgreSQL 16.0, served by Spoor'", Text, nil}, "current_schema": {"'public'", Text, nil}, "current_schemas": {`'["pg_catalog","public"]'`, TextArray, nil},
	"pg_get_userbyid": {"'spoor'", Text, nil},
	"pg_backend_pid":  {"1", Int, nil}, "pg_is_in_recovery": {"false", Bool, nil}, "txid_current": {"1", Int, nil}, "pg_encoding_to_char": {"'UTF8'", Text, nil},
	"to_regtype": {"(select oid from pg_type where $1 in (typname, sql_name))", OID, []Type{Text}}, "to_regclass": {"(select oid from pg_class where relname = $1)", OID, []Type{Text}},
	"format_type": {"(select sql_name from pg_type where oid = $1)", Text, nil}, "obj_description": {"(select description from pg_description where objoid = $1 and objsubid = 0)", Text, nil},
	"col_description": {"(select description from pg_description where objoid = $1 and objsubid = $2)", Text, nil},

	"pg_has_role": {"true", Bool, nil},

	"shobj_description": {"null", Text, nil}, "pg_relation_size": {"0", Int, nil}, "pg_total_relation_size": {"0", Int, nil}, "pg_table_size": {"0", Int, nil}, "pg_database_size": {"0", Int, nil}, "pg_relation_is_publishable": {"false", Bool, nil},
	"pg_size_pretty": {"($1 || ' bytes')", Text, nil}, "pg_my_temp_schema": {"0", OID, nil}, "pg_postmaster_start_time": {"null", TimestampTZ, nil}, "pg_tablespace_location": {"''", Text, nil}, "inet_server_addr": {"null", Text, nil},
	"set_config": {"$2", Text, []Type{Text}},
}

// call translates a call of a function.
func (t *translator) call(n node, s *scope) expr {
	name := n.lastName("funcname")
	args := t.exprs(n.children("args"), s)
	tail := ""
	if filter := n.child("agg_filter"); !filter.isNone() {
		tail = " filter (where " + t.expr(filter, s).text + ")"
	}
	if over := n.child("over"); !over.isNone() {
		tail += " over " + t.window(over, s)
	}
	if name == "set_config" && len(args) > 1 && args[1].isConstant && t.err == nil {
		t.err = checkSetting(args[0].constant, args[1].constant)
	}
	if e, ok := t.special(name, args, n, s); ok {
		e.text += tail
		return e
	}
	f, known := functions[name]
	switch {
	case known:
	case strings.HasPrefix(name, "pg_") && strings.HasSuffix(name, "_is_visible"):
		f = function{"true", Bool, nil}
	case strings.HasPrefix(name, "has_") && strings.HasSuffix(name, "_privilege") && len(args) > 0:
		privilege := strings.ToUpper(args[len(args)-1].constant)
		mayRead := privilege == "SELECT" || privilege == "USAGE" || privilege == "CONNECT"
		f = function{strconv.FormatBool(mayRead), Bool, nil}
	case strings.HasPrefix(name, "pg_get_"), name == "_pg_expandarray": // the definition of something that is not here
		f = function{"null", Text, nil}
	default:
		return t.fail(codes.UndefinedFunction, "function %s does not exist", name)
	}
	for i := range args {
		if len(f.args) > 0 {
			args[i] = t.as(args[i], f.args[min(i, len(f.args)-1)])
		}
	}
	typ := f.typ
	if typ == same {
		if len(args) == 0 {
			return t.fail(codes.UndefinedFunction, "function %s() does not exist", name)
		}
		typ = args[0].typ
	}
	texts := make([]string, len(args))
	for i, arg := range args {
		texts[i] = arg.text
	}
	list := strings.Join(texts, ", ")
	switch {
	case n.flag("agg_star"):
		list = "*"
	case n.flag("agg_distinct") && len(args) > 1: // SQLite accepts DISTINCT for one argument only
		return t.fail(codeUnsupported, "%s(DISTINCT ...) with several arguments is not supported", name)
	case n.flag("agg_distinct"):
		list = "distinct " + list
	}
	if order := n.children("agg_order"); len(order) > 0 {
		list += t.orderBy(order, s)
	}
	texts = append(texts, "null", "null", "null")
	// In one pass: an argument can be a text with $1 in it.
	text := strings.NewReplacer("$*", list, "$1", texts[0], "$2", texts[1], "$3", texts[2]).Replace(f.sql)
	if strings.Contains(f.sql, "from pg_") {
		t.out.catalog = true
	}
	return expr{text: text + tail, typ: typ}
}

// special translates functions whose translation depends on the types of their arguments.
func (t *translator) special(name string, args []expr, n node, s *scope) (expr, bool) {
	switch {
	case (name == "unnest" || name == "generate_subscripts") && len(args) > 0: // each row becomes one for each item of the array
		array := t.as(args[0], TextArray).text
		if !slices.Contains(s.arrays, array) {
			s.arrays = append(s.arrays, array)
		}
		if name == "unnest" {
			return expr{text: "json_extract(" + array + `, '$[' || "#item".key || ']')`}, true
		}
		return expr{text: `("#item".key + 1)`, typ: Int}, true
	case (name == "sum" || name == "avg") && len(args) == 1 && (args[0].typ == Text || args[0].typ.isTime()):
		return t.fail(codes.UndefinedFunction, "function %s(%s) does not exist; write a cast, such as price::numeric", name, args[0].typ), true
	case (name == "sum" || name == "avg") && len(args) == 1 && args[0].typ == Interval:
		return t.fail(codeUnsupported, "%s of intervals is not supported; write %s(extract(epoch from ...)), in seconds", name, name), true
	case name == "sum" && len(args) == 1:
		typ := Float
		if args[0].typ == Int {
			typ = Numeric
		}
		distinct := [...]string{"", "distinct "}[one(n.flag("agg_distinct"))]
		return expr{text: "sum(" + distinct + args[0].text + ")", typ: typ}, true
	case (name == "now" || name == "transaction_timestamp" || name == "statement_timestamp" || name == "clock_timestamp") && len(args) == 0:
		return t.valueFunction("CURRENT_TIMESTAMP"), true
	case name == "current_database":
		return t.valueFunction("CURRENT_CATALOG"), true
	case name == "current_setting" && len(args) > 0:
		return expr{text: quoteText(t.session.setting(args[0].constant)), typ: Text}, true
	case name == "date_trunc" && len(args) > 1:
		at := t.as(args[1], Timestamp)
		if args[0].isConstant && strings.EqualFold(args[0].constant, "second") {
			return expr{text: "substr(" + at.text + ", 1, 19)", typ: at.typ}, true
		}
		text := "date_trunc(" + args[0].text + ", " + at.text
		if len(args) > 2 {
			text += ", " + args[2].text
		}
		return expr{text: text + ")", typ: Timestamp}, true
	case name == "timezone" && len(args) == 2: // at time zone
		at := t.as(args[1], TimestampTZ)
		if at.typ == TimestampTZ {
			return expr{text: "timezone(" + zoneText(args[0]) + ", " + at.text + ")", typ: Timestamp}, true
		}
		return expr{text: "time_from_zone(" + zoneText(args[0]) + ", " + at.text + ")", typ: TimestampTZ}, true
	case (name == "extract" || name == "date_part") && len(args) == 2:
		at := t.as(args[1], Timestamp)
		function := "time_part"
		if at.typ == Interval {
			function = "interval_part"
		}
		return expr{text: function + "(" + args[0].text + ", " + at.text + ")", typ: Float}, true
	case name == "date" && len(args) == 1:
		return expr{text: "date(" + t.as(args[0], Timestamp).text + ")", typ: Date}, true
	case name == "age":
		return t.fail(codeUnsupported, "age is not supported; subtract the times"), true
	case (name == "to_timestamp" || name == "to_date") && len(args) == 2 && !strings.HasPrefix(args[1].constant, "YYYY-MM") && !strings.HasPrefix(args[1].constant, "YYYYMMDD"):
		return t.fail(codeUnsupported, "%s reads times that begin with YYYY-MM or YYYYMMDD only", name), true
	case name == "to_timestamp" && len(args) == 1: // seconds since 1970
		return expr{text: "strftime('%Y-%m-%d %H:%M:%f', " + t.as(args[0], Float).text + ", 'unixepoch')", typ: TimestampTZ}, true
	case name == "to_timestamp" && len(args) == 2: // with a pattern, which the text shows by itself
		if e := t.as(args[0], TimestampTZ); e.typ == TimestampTZ {
			return e, true
		}
		return expr{text: "to_time(" + args[0].text + ", 0)", typ: TimestampTZ}, true
	case (name == "percentile_cont" || name == "percentile_disc") && n.flag("agg_within_group") && len(args) == 1:
		order := n.children("agg_order")
		value := t.expr(order[0].child("node"), s)
		part := args[0].text
		if order[0].text("sortby_dir") == "SORTBY_DESC" {
			part = "1 - " + part
		}
		return expr{text: name + "(" + value.text + ", " + part + ")", typ: Float}, true
	case name == "mode" && n.flag("agg_within_group"):
		value := t.expr(n.children("agg_order")[0].child("node"), s)
		return expr{text: "mode(" + value.text + ")", typ: value.typ}, true
	}
	return expr{}, false
}

// zoneText returns the name of a zone. PostgreSQL ignores its letter case.
func zoneText(e expr) string {
	if strings.EqualFold(e.constant, "utc") {
		return "'UTC'"
	}
	return e.text
}

// The bits of a window frame in the parse tree.
const (
	frameDefined = 1 << iota
	frameRange
	frameRows
	frameGroups
	frameBetween
	frameFromStart
	_
	_
	frameToEnd
	frameFromCurrent
	frameToCurrent
	frameFromPreceding
	frameToPreceding
	frameFromFollowing
	frameToFollowing
)

// window translates a window definition.
func (t *translator) window(n node, s *scope) string {
	if name := n.text("name"); name != "" && !n.has("orderClause") && !n.has("partitionClause") && n.number("frameOptions")&frameDefined == 0 && !n.has("refname") {
		return quoteName(name)
	}
	text := "("
	if base := n.text("refname"); base != "" {
		text += quoteName(base)
	}
	for i, by := range n.children("partitionClause") {
		text += [...]string{" partition by ", ", "}[min(i, 1)] + t.expr(by, s).text
	}
	text += t.orderBy(n.children("orderClause"), s)
	options := n.number("frameOptions")
	if options&frameDefined != 0 {
		unit := "range"
		if options&frameRows != 0 {
			unit = "rows"
		} else if options&frameGroups != 0 {
			unit = "groups"
		}
		offset := func(name string) string { return t.expr(n.child(name), s).text }
		start, end := "current row", "current row"
		switch {
		case options&frameFromStart != 0:
			start = "unbounded preceding"
		case options&frameFromPreceding != 0:
			start = offset("startOffset") + " preceding"
		case options&frameFromFollowing != 0:
			start = offset("startOffset") + " following"
		}
		switch {
		case options&frameToEnd != 0:
			end = "unbounded following"
		case options&frameToPreceding != 0:
			end = offset("endOffset") + " preceding"
		case options&frameToFollowing != 0:
			end = offset("endOffset") + " following"
		}
		text += " " + unit + " between " + start + " and " + end
	}
	return text + ")"
}

// addFunctions adds the functions to a database that the translation uses.
func addFunctions(db *sqlite3.Conn) error {
	const flags = sqlite3.DETERMINISTIC | sqlite3.INNOCUOUS
	var errs []error
	add := func(name string, args int, f func(args []sqlite3.Value) (any, error)) {
		errs = append(errs, db.CreateFunction(name, args, flags, func(ctx sqlite3.Context, args ...sqlite3.Value) {
			for _, arg := range args {
				if arg.Type() == sqlite3.NULL {
					ctx.ResultNull()
					return
				}
			}
			value, err := f(args)
			switch v := value.(type) {
			case string:
				ctx.ResultText(v)
			case int64:
				ctx.ResultInt64(v)
			case float64:
				ctx.ResultFloat(v)
			default:
				ctx.ResultNull()
			}
			if err != nil {
				ctx.ResultError(err)
			}
		}))
	}
	errs = append(errs, db.Exec("PRAGMA case_sensitive_like = on"))
	add("json_text_at", 2, func(args []sqlite3.Value) (any, error) { return textAt(args[0].RawText(), args[1].RawText()) })
	add("lower", 1, func(a []sqlite3.Value) (any, error) { return strings.ToLower(a[0].Text()), nil })
	add("upper", 1, func(a []sqlite3.Value) (any, error) { return strings.ToUpper(a[0].Text()), nil })
	add("md5", 1, func(a []sqlite3.Value) (any, error) {
		sum := md5.Sum([]byte(a[0].Text())) //nolint:gosec // see above
		return hex.EncodeToString(sum[:]), nil
	})
	add("repeat_text", 2, func(a []sqlite3.Value) (any, error) {
		const longest = 1 << 20
		text, times := a[0].Text(), max(a[1].Int64(), 0)
		if int64(len(text))*min(times, longest+1) > longest {
			return nil, errors.New("repeat: the text is too long")
		}
		return strings.Repeat(text, int(times)), nil
	})
	// Negative numbers count from the other end in left and right, and before the first character in substring.
	part := func(text string, from, to int64) (any, error) {
		runes := []rune(text)
		size := int64(len(runes))
		from, to = min(max(from, 0), size), min(max(to, 0), size)
		return string(runes[from:max(from, to)]), nil
	}
	sizeOf := func(v sqlite3.Value) int64 { return int64(utf8.RuneCountInString(v.Text())) }
	add("substring_of", 2, func(a []sqlite3.Value) (any, error) { return part(a[0].Text(), a[1].Int64()-1, sizeOf(a[0])) })
	add("substring_of", 3, func(a []sqlite3.Value) (any, error) {
		if a[2].Int64() < 0 {
			return nil, errors.New("negative substring length not allowed")
		}
		return part(a[0].Text(), a[1].Int64()-1, a[1].Int64()-1+a[2].Int64())
	})
	add("left_of", 2, func(a []sqlite3.Value) (any, error) {
		n := a[1].Int64()
		if n < 0 {
			n += sizeOf(a[0])
		}
		return part(a[0].Text(), 0, n)
	})
	add("right_of", 2, func(a []sqlite3.Value) (any, error) {
		from := -a[1].Int64()
		if from <= 0 {
			from += sizeOf(a[0])
		}
		return part(a[0].Text(), from, sizeOf(a[0]))
	})
	add("round_to", 1, func(a []sqlite3.Value) (any, error) { return roundTo(a[0].Float(), 0) })
	add("round_to", 2, func(a []sqlite3.Value) (any, error) { return roundTo(a[0].Float(), a[1].Int64()) })
	add("split_part", 3, func(a []sqlite3.Value) (any, error) {
		parts := strings.Split(a[0].Text(), a[1].Text())
		at := int(a[2].Int64())
		if at < 0 {
			at += len(parts) + 1
		}
		if at < 1 || at > len(parts) {
			return "", nil
		}
		return parts[at-1], nil
	})
	add("string_to_array", 2, func(a []sqlite3.Value) (any, error) {
		list, err := json.Marshal(strings.Split(a[0].Text(), a[1].Text()))
		return string(list), err
	})
	add("format_text", -1, func(a []sqlite3.Value) (any, error) { return formatText(a) })
	add("time_add", 2, func(a []sqlite3.Value) (any, error) {
		at, err := parseTime(a[0].Text())
		s, spanErr := readSpan(a[1].Text())
		return formatTime(s.after(at)), errors.Join(err, spanErr)
	})
	add("time_diff", 2, func(a []sqlite3.Value) (any, error) {
		to, err := parseTime(a[0].Text())
		from, fromErr := parseTime(a[1].Text())
		micros := to.Sub(from).Microseconds()
		return span{days: micros / dayMicros, micros: micros % dayMicros}.String(), errors.Join(err, fromErr)
	})
	add("interval_add", 2, func(a []sqlite3.Value) (any, error) {
		x, err := readSpan(a[0].Text())
		y, otherErr := readSpan(a[1].Text())
		return span{x.months + y.months, x.days + y.days, x.micros + y.micros}.String(), errors.Join(err, otherErr)
	})
	add("interval_times", 2, func(a []sqlite3.Value) (any, error) {
		s, err := readSpan(a[0].Text())
		return s.times(a[1].Float()).String(), err
	})
	add("to_interval", 1, func(a []sqlite3.Value) (any, error) {
		s, err := parseInterval(a[0].Text())
		return s.String(), err
	})
	add("to_time", 2, func(a []sqlite3.Value) (any, error) {
		at, err := parseTime(a[0].Text())
		if a[1].Int64() == 1 {
			return at.Format(time.DateOnly), err
		}
		return formatTime(at), err
	})
	add("time_from_zone", 2, func(a []sqlite3.Value) (any, error) {
		at, err := parseTime(a[1].Text())
		zone, zoneErr := time.LoadLocation(a[0].Text())
		if err := errors.Join(err, zoneErr); err != nil {
			return nil, err
		}
		return formatTime(time.Date(at.Year(), at.Month(), at.Day(), at.Hour(), at.Minute(), at.Second(), at.Nanosecond(), zone)), nil
	})
	add("time_part", 2, func(a []sqlite3.Value) (any, error) {
		at, err := parseTime(a[1].Text())
		if err != nil {
			return nil, err
		}
		return timePart(a[0].Text(), at)
	})
	add("interval_part", 2, func(a []sqlite3.Value) (any, error) {
		s, err := readSpan(a[1].Text())
		if err != nil {
			return nil, err
		}
		return s.part(a[0].Text())
	})
	add("to_char", 2, func(a []sqlite3.Value) (any, error) {
		if a[0].Type() != sqlite3.TEXT {
			return nil, errors.New("to_char formats times only; for numbers, use round and ::text")
		}
		at, err := parseTime(a[0].Text())
		if err != nil {
			return nil, err
		}
		return formatPattern(at, a[1].Text()), nil
	})
	add("to_number", 2, func(a []sqlite3.Value) (any, error) {
		n, err := strconv.ParseFloat(strings.TrimSpace(a[0].Text()), 64)
		if err != nil {
			return nil, fmt.Errorf("invalid input syntax for a number: %q", a[0].Text())
		}
		if a[1].Int64() == 1 {
			return int64(math.RoundToEven(n)), nil
		}
		return n, nil
	})
	add("to_bool", 1, func(a []sqlite3.Value) (any, error) {
		switch strings.ToLower(a[0].Text()) {
		case "t", "true", "yes", "y", "on", "1", "1.0":
			return int64(1), nil
		case "f", "false", "no", "n", "off", "0", "0.0":
			return int64(0), nil
		}
		return nil, fmt.Errorf("invalid input syntax for type boolean: %q", a[0].Text())
	})
	add("to_text", 2, func(a []sqlite3.Value) (any, error) {
		switch Type(a[1].Int64()) {
		case Timestamp, TimestampTZ:
			at, err := parseTime(a[0].Text())
			text := at.Format("2006-01-02 15:04:05.999999")
			if Type(a[1].Int64()) == TimestampTZ {
				text += "+00"
			}
			return text, err
		case Interval:
			s, err := readSpan(a[0].Text())
			return s.text(), err
		}
		if a[0].Type() == sqlite3.FLOAT {
			return strconv.FormatFloat(a[0].Float(), 'g', -1, 64), nil
		}
		return a[0].Text(), nil
	})
	return errors.Join(errs...)
}

// roundTo rounds as numeric does: by the decimal digits, with halves away from zero.
func roundTo(x float64, digits int64) (any, error) {
	const most = 30
	exact, ok := new(big.Rat).SetString(strconv.FormatFloat(x, 'g', 15, 64))
	if !ok {
		return x, nil // infinite
	}
	digits = min(max(digits, -most), most)
	unit := new(big.Rat).SetInt(new(big.Int).Exp(big.NewInt(10), big.NewInt(max(-digits, 0)), nil))
	rounded, _ := new(big.Rat).SetString(exact.Quo(exact, unit).FloatString(int(max(digits, 0))))
	result, _ := rounded.Mul(rounded, unit).Float64()
	return result, nil
}

// formatText implements format with %s, %I and %L.
func formatText(a []sqlite3.Value) (any, error) {
	if len(a) == 0 {
		return "", errors.New("function format() does not exist")
	}
	var out strings.Builder
	rest := a[0].Text()
	for next := 1; ; {
		before, after, found := strings.Cut(rest, "%")
		out.WriteString(before)
		if !found {
			return out.String(), nil
		}
		kind := after[:min(len(after), 1)]
		rest = strings.TrimPrefix(after, kind)
		if kind == "%" {
			out.WriteString(kind)
			continue
		}
		if next >= len(a) || !strings.Contains("sIL", kind) || kind == "" {
			return nil, errors.New("format: only %s, %I and %L are supported, each with an argument")
		}
		text := a[next].Text()
		next++
		if kind == "L" {
			text = quoteText(text)
		}
		out.WriteString(text)
	}
}

// timePart returns a field of a time, as date_part does.
func timePart(field string, t time.Time) (any, error) {
	seconds := float64(t.Second()) + float64(t.Nanosecond())/1e9
	isoYear, week := t.ISOWeek()
	fields := map[string]float64{
		"epoch": float64(t.UnixMicro()) / 1e6, "year": float64(t.Year()), "month": float64(t.Month()), "day": float64(t.Day()), "hour": float64(t.Hour()),
		"minute": float64(t.Minute()), "second": seconds, "milliseconds": seconds * 1e3, "microseconds": seconds * 1e6, "dow": float64(t.Weekday()),
		"isodow": float64((int(t.Weekday())+6)%7 + 1), "doy": float64(t.YearDay()), "week": float64(week), "isoyear": float64(isoYear),
		"quarter": float64((t.Month()-1)/3 + 1), "decade": math.Floor(float64(t.Year()) / 10), "century": math.Ceil(float64(t.Year()) / 100),
	}
	value, ok := fields[strings.ToLower(field)]
	if !ok {
		return nil, fmt.Errorf("unit %q not recognized for a time", field)
	}
	return value, nil
}

func (s span) part(field string) (any, error) {
	fields := map[string]float64{
		// PostgreSQL counts a month as 30 days, and a year as 365.25.
		"epoch": float64(s.months/12)*365.25*86400 + float64(s.months%12)*30*86400 + float64(s.days)*86400 + float64(s.micros)/1e6,
		"year":  float64(s.months / 12), "month": float64(s.months % 12), "day": float64(s.days), "hour": float64(s.micros / 3600e6),
		"minute": float64(s.micros / 60e6 % 60), "second": float64(s.micros%60e6) / 1e6,
	}
	value, ok := fields[strings.ToLower(field)]
	if !ok {
		return nil, fmt.Errorf("unit %q not recognized for an interval", field)
	}
	return value, nil
}

// text writes an interval as PostgreSQL does: 1 day 02:03:04.
func (s span) text() string {
	var parts []string
	for _, p := range []struct {
		n    int64
		unit string
	}{{s.months / 12, "year"}, {s.months % 12, "mon"}, {s.days, "day"}} {
		if p.n != 0 {
			parts = append(parts, strconv.FormatInt(p.n, 10)+" "+p.unit+[...]string{"s", ""}[one(p.n == 1)])
		}
	}
	if s.micros != 0 || len(parts) == 0 {
		sign, micros := "", s.micros
		if micros < 0 {
			sign, micros = "-", -micros
		}
		clock := fmt.Sprintf("%s%02d:%02d:%02d", sign, micros/3600e6, micros/60e6%60, micros/1e6%60)
		if fraction := micros % 1e6; fraction != 0 {
			clock += strings.TrimRight(fmt.Sprintf(".%06d", fraction), "0")
		}
		parts = append(parts, clock)
	}
	return strings.Join(parts, " ")
}

// patterns of to_char, longest first.
var patterns = []struct {
	pattern string
	format  func(time.Time) string
}{
	{"HH24", func(t time.Time) string { return t.Format("15") }},
	{"HH12", func(t time.Time) string { return t.Format("03") }},
	{"YYYY", func(t time.Time) string { return t.Format("2006") }},
	{"Month", func(t time.Time) string { return fmt.Sprintf("%-9s", t.Month()) }},
	{"IYYY", func(t time.Time) string { year, _ := t.ISOWeek(); return strconv.Itoa(year) }},
	{"DDD", func(t time.Time) string { return fmt.Sprintf("%03d", t.YearDay()) }},
	{"Day", func(t time.Time) string { return fmt.Sprintf("%-9s", t.Weekday()) }},
	{"Mon", func(t time.Time) string { return t.Format("Jan") }},
	{"MON", func(t time.Time) string { return strings.ToUpper(t.Format("Jan")) }},
	{"Dy", func(t time.Time) string { return t.Format("Mon") }},
	{"YY", func(t time.Time) string { return t.Format("06") }},
	{"MM", func(t time.Time) string { return t.Format("01") }},
	{"DD", func(t time.Time) string { return t.Format("02") }},
	{"HH", func(t time.Time) string { return t.Format("03") }},
	{"MI", func(t time.Time) string { return t.Format("04") }},
	{"SS", func(t time.Time) string { return t.Format("05") }},
	{"MS", func(t time.Time) string { return fmt.Sprintf("%03d", t.Nanosecond()/1e6) }},
	{"US", func(t time.Time) string { return fmt.Sprintf("%06d", t.Nanosecond()/1e3) }},
	{"IW", func(t time.Time) string { _, week := t.ISOWeek(); return fmt.Sprintf("%02d", week) }},
	{"ID", func(t time.Time) string { return strconv.Itoa((int(t.Weekday())+6)%7 + 1) }},
	{"AM", func(t time.Time) string { return t.Format("PM") }},
	{"PM", func(t time.Time) string { return t.Format("PM") }},
	{"Q", func(t time.Time) string { return strconv.Itoa(int(t.Month()-1)/3 + 1) }},
	{"D", func(t time.Time) string { return strconv.Itoa(int(t.Weekday()) + 1) }},
}

// formatPattern formats a time like to_char. Texts in double quotes are copied.
func formatPattern(t time.Time, pattern string) string {
	var out strings.Builder
next:
	for pattern != "" {
		if text, rest, found := strings.Cut(pattern[1:], `"`); pattern[0] == '"' && found {
			out.WriteString(text)
			pattern = rest
			continue
		}
		isShort := strings.HasPrefix(pattern, "FM") // without padding
		word := strings.TrimPrefix(pattern, "FM")
		for _, p := range patterns {
			if rest, ok := strings.CutPrefix(word, p.pattern); ok {
				text := p.format(t)
				if isShort {
					text = strings.TrimLeft(strings.TrimSpace(text), "0")
				}
				out.WriteString(text)
				pattern = rest
				continue next
			}
		}
		_, size := utf8.DecodeRuneInString(pattern)
		out.WriteString(pattern[:size])
		pattern = pattern[size:]
	}
	return out.String()
}

// textAt returns the value at a path in a JSON document as text, or nil. path is a JSON list of keys, and of positions in lists.
func textAt(document jsontext.Value, path []byte) (any, error) {
	var keys []string
	if err := json.Unmarshal(path, &keys); err != nil {
		return nil, errors.New("a path in JSON must be a list of texts, such as '{item,name}'")
	}
	for _, key := range keys {
		var members map[string]jsontext.Value
		if json.Unmarshal(document, &members) == nil {
			document = members[key]
			continue
		}
		var items []jsontext.Value
		at, err := strconv.Atoi(key)
		if err != nil || json.Unmarshal(document, &items) != nil || at >= len(items) || at < -len(items) {
			return nil, nil
		}
		document = items[(at+len(items))%len(items)] // negative positions count from the end
	}
	switch document.Kind() {
	case 0, 'n':
		return nil, nil
	case '"':
		var text string
		err := json.Unmarshal(document, &text)
		return text, err
	}
	return string(document), nil
}
