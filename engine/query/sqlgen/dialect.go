package sqlgen

import (
	"fmt"
	"strconv"
	"strings"
)

// Dialect is the SQL dialect of an engine.
type Dialect string

// Supported dialects.
const (
	DuckDB     Dialect = "duckdb"
	ClickHouse Dialect = "clickhouse"
	Spark      Dialect = "spark"
	Trino      Dialect = "trino"
)

// Dialects are all of them.
var Dialects = []Dialect{DuckDB, ClickHouse, Spark, Trino}

// words are what the dialects write differently. Arguments are numbered, as in fmt.
type words struct {
	text, number, integer, boolean, time string // types, which can be null

	settings string // after the statement

	moment     string // a time in UTC, written as 2026-05-01 10:00:00
	micros     string // microseconds of a timestamp
	timestamp  string // timestamp of microseconds
	divided    string // quotient of integers, rounded down
	written    string // a number as text, as short as it can be
	toNumber   string // text as a number, null if it is none
	contains   string
	startsWith string
	endsWith   string
	matches    string // an RE2 expression
	lower      string
	quantile   string // of an expression, interpolated; the second argument is the share
	deviation  string // of a sample
	firstBy    string // an expression of the row that is first by others, nulls left out
	lastBy     string
	list       string // of several expressions, without nulls, ascending
	item       string // of a list, from 1; null beyond its end
	length     string // of a list
	json       string // JSON text of a value in JSON text; null if it is missing
	jsonText   string // the text in it, without quotes
	group      string // the first group of a regular expression; null if it is empty
	decoded    string // text without percent-encoding
	eachPart   string // the parts of a path between slashes, each as an expression of s

	zonedTime string // microseconds of a text with a time and its offset from UTC; null if it is none
	localTime string // the same of a text without an offset, as if it were UTC
	padded    string // text with zeros before each number, which sorts like versions

	listMembers string // of a list in JSON text, each as JSON text
	anyMember   string // whether a condition on m is true for a member of such a list
	sumMembers  string // the sum over the members for which a condition is true; null without any
	eachMember  string // a row for each member, and one with null if there is none
}

var dialects = map[Dialect]words{
	DuckDB: {
		text: "VARCHAR", number: "DOUBLE", integer: "BIGINT", boolean: "BOOLEAN", time: "TIMESTAMPTZ",
		moment:  "TIMESTAMPTZ '%s+00'",
		firstBy: "arg_min(%[1]s, row(%[2]s)) FILTER (WHERE %[1]s IS NOT NULL)", lastBy: "arg_max(%[1]s, row(%[2]s)) FILTER (WHERE %[1]s IS NOT NULL)",
		decoded: "url_decode(%s)", eachPart: "array_to_string(list_transform(string_split(%s, '/'), lambda s: %s), '/')",
		zonedTime: "epoch_us(TRY_CAST(%s AS TIMESTAMPTZ))", localTime: "epoch_us(TRY_CAST(%s AS TIMESTAMP))",
		padded:      `regexp_replace(regexp_replace(%s, '([0-9]+)', '000000000000000000\1', 'g'), '[0-9]*([0-9]{18})', '\1', 'g')`,
		listMembers: "CAST(json_extract(%s, %s) AS VARCHAR[])", anyMember: "len(list_filter(%s, lambda m: %s)) > 0",
		sumMembers: "list_sum(list_transform(list_filter(%s, lambda m: %s), lambda m: %s))",
		eachMember: "unnest(CASE WHEN len(%[1]s) = 0 THEN [NULL] ELSE %[1]s END)",
		written:    "CAST(%s AS VARCHAR)",
		micros:     "epoch_us(%s)", timestamp: "make_timestamp(%s)", divided: "(%s) // %d",
		toNumber: "TRY_CAST(%s AS DOUBLE)", contains: "contains(%s, %s)", startsWith: "starts_with(%s, %s)", endsWith: "ends_with(%s, %s)",
		matches: "regexp_matches(%s, %s)", lower: "lower(%s)", quantile: "quantile_cont(%s, %s)", deviation: "stddev_samp(%s)",
		list: "list_sort(list_filter([%s], lambda x: x IS NOT NULL))", item: "%s[%d]", length: "len(%s)",
		json: "CAST(json_extract(%s, %s) AS VARCHAR)", jsonText: "json_extract_string(%s, %s)",
		group: "nullif(regexp_extract(%s, %s, 1), '')",
	},
	ClickHouse: {
		settings: "\nSETTINGS join_use_nulls = 1, group_by_use_nulls = 1, prefer_column_name_to_alias = 1, input_format_parquet_allow_missing_columns = 1",
		text:     "Nullable(String)", number: "Nullable(Float64)", integer: "Nullable(Int64)", boolean: "Nullable(Bool)", time: "DateTime64(6, 'UTC')",
		moment:  "toDateTime64('%s', 6, 'UTC')",
		firstBy: "argMin(%[1]s, tuple(%[2]s)) FILTER (WHERE %[1]s IS NOT NULL)", lastBy: "argMax(%[1]s, tuple(%[2]s)) FILTER (WHERE %[1]s IS NOT NULL)",
		decoded: "decodeURLComponent(%s)", eachPart: "arrayStringConcat(arrayMap(s -> %[2]s, splitByChar('/', assumeNotNull(%[1]s))), '/')",
		zonedTime: "toUnixTimestamp64Micro(parseDateTime64BestEffortOrNull(%s, 6, 'UTC'))", localTime: "toUnixTimestamp64Micro(parseDateTime64BestEffortOrNull(%s, 6, 'UTC'))",
		padded:      `replaceRegexpAll(replaceRegexpAll(%s, '([0-9]+)', '000000000000000000\\1'), '[0-9]*([0-9]{18})', '\\1')`,
		listMembers: "JSONExtractArrayRaw(%s, %s)", anyMember: "arrayExists(m -> %[2]s, %[1]s)",
		sumMembers: "arrayReduce('sumOrNull', arrayMap(m -> %[3]s, arrayFilter(m -> %[2]s, %[1]s)))",
		eachMember: "arrayJoin(if(empty(%[1]s), [NULL], %[1]s))",
		written:    "toString(%s)",
		micros:     "toUnixTimestamp64Micro(%s)", timestamp: "fromUnixTimestamp64Micro(toInt64(%s), 'UTC')", divided: "intDiv(%s, %d)",
		toNumber: "toFloat64OrNull(%s)", contains: "position(%s, %s) > 0", startsWith: "startsWith(%s, %s)", endsWith: "endsWith(%s, %s)",
		matches: "match(%s, %s)", lower: "lowerUTF8(%s)", quantile: "quantileExactInclusive(%[2]s)(%[1]s)", deviation: "stddevSamp(%s)",
		list: "arraySort(arrayFilter(x -> x IS NOT NULL, [%s]))", item: "arrayElementOrNull(%s, %d)", length: "length(%s)",
		json: "nullIf(JSONExtractRaw(%s, %s), '')", jsonText: "JSONExtractString(%s, %s)",
		group: "nullIf(extract(%s, %s), '')",
	},
	Spark: {
		text: "STRING", number: "DOUBLE", integer: "BIGINT", boolean: "BOOLEAN", time: "TIMESTAMP",
		moment:  "TIMESTAMP '%sZ'",
		firstBy: "min_by(%[1]s, struct(%[2]s)) FILTER (WHERE %[1]s IS NOT NULL)", lastBy: "max_by(%[1]s, struct(%[2]s)) FILTER (WHERE %[1]s IS NOT NULL)",
		decoded: "try_url_decode(replace(%s, '+', '%%2B'))", eachPart: "array_join(transform(split(%s, '/'), s -> %s), '/')",
		zonedTime: "unix_micros(try_cast(%s AS TIMESTAMP))", localTime: "unix_micros(try_cast(%s AS TIMESTAMP))",
		padded:      `regexp_replace(regexp_replace(%s, '([0-9]+)', '000000000000000000$1'), '[0-9]*([0-9]{18})', '$1')`,
		listMembers: "coalesce(transform(try_variant_get(parse_json(%s), %s, 'array<variant>'), v -> to_json(v)), array())", anyMember: "exists(%s, m -> %s)",
		sumMembers: "aggregate(filter(%s, m -> %s), CAST(NULL AS DOUBLE), (total, m) -> coalesce(total, 0D) + %s)",
		eachMember: "explode_outer(%s)",
		written:    "CAST(%s AS STRING)",
		micros:     "unix_micros(%s)", timestamp: "timestamp_micros(%s)", divided: "(%s) div %d",
		toNumber: "try_cast(%s AS DOUBLE)", contains: "contains(%s, %s)", startsWith: "startswith(%s, %s)", endsWith: "endswith(%s, %s)",
		matches: "%s RLIKE %s", lower: "lower(%s)", quantile: "percentile(%s, %s)", deviation: "stddev_samp(%s)",
		list: "sort_array(filter(array(%s), x -> x IS NOT NULL))", item: "get(%s, %d - 1)", length: "size(%s)",
		json: "to_json(variant_get(parse_json(%s), %s, 'variant'))", jsonText: "get_json_object(%s, %s)",
		group: "nullif(regexp_extract(%s, %s, 1), '')",
	},
	Trino: {
		text: "VARCHAR", number: "DOUBLE", integer: "BIGINT", boolean: "BOOLEAN", time: "TIMESTAMP(6) WITH TIME ZONE",
		moment:  "TIMESTAMP '%s UTC'",
		firstBy: "min_by(%[1]s, ROW(%[2]s)) FILTER (WHERE %[1]s IS NOT NULL)", lastBy: "max_by(%[1]s, ROW(%[2]s)) FILTER (WHERE %[1]s IS NOT NULL)",
		decoded: "TRY(url_decode(replace(%s, '+', '%%2B')))", eachPart: "array_join(transform(split(%s, '/'), s -> %s), '/')",
		zonedTime:   "CAST(round(to_unixtime(TRY(from_iso8601_timestamp_nanos(replace(%s, ' ', 'T')))) * 1000000) AS BIGINT)",
		localTime:   "CAST(round(to_unixtime(with_timezone(TRY_CAST(replace(%s, 'T', ' ') AS TIMESTAMP(6)), 'UTC')) * 1000000) AS BIGINT)",
		padded:      `regexp_replace(regexp_replace(%s, '([0-9]+)', '000000000000000000$1'), '[0-9]*([0-9]{18})', '$1')`,
		listMembers: "coalesce(transform(TRY(CAST(json_extract(%s, %s) AS ARRAY(JSON))), v -> json_format(v)), ARRAY[])", anyMember: "any_match(%s, m -> %s)",
		sumMembers: "reduce(filter(%s, m -> %s), CAST(NULL AS DOUBLE), (total, m) -> coalesce(total, 0e0) + %s, total -> total)",
		written:    "json_format(CAST(%s AS JSON))",
		micros:     "CAST(round(to_unixtime(%s) * 1000000) AS BIGINT)", timestamp: "at_timezone(from_unixtime_nanos((%s) * 1000), 'UTC')", divided: "(%s) / %d",
		toNumber: "TRY_CAST(%s AS DOUBLE)", contains: "strpos(%s, %s) > 0", startsWith: "starts_with(%s, %s)", endsWith: "starts_with(reverse(%s), reverse(%s))",
		matches: "regexp_like(%s, %s)", lower: "lower(%s)",
		// Trino has only approximate percentiles, so this interpolates between the sorted values.
		quantile: "element_at(transform(ARRAY[array_sort(array_agg(CAST(%[1]s AS DOUBLE)) FILTER (WHERE (%[1]s) IS NOT NULL))], a -> " +
			"element_at(a, CAST(floor(%[2]s * (cardinality(a) - 1)) AS INTEGER) + 1) + (%[2]s * (cardinality(a) - 1) - floor(%[2]s * (cardinality(a) - 1))) * " +
			"(element_at(a, CAST(ceiling(%[2]s * (cardinality(a) - 1)) AS INTEGER) + 1) - element_at(a, CAST(floor(%[2]s * (cardinality(a) - 1)) AS INTEGER) + 1))), 1)",
		deviation: "stddev_samp(%s)",
		list:      "array_sort(filter(ARRAY[%s], x -> x IS NOT NULL))", item: "element_at(%s, %d)", length: "cardinality(%s)",
		json: "json_format(json_extract(%s, %s))", jsonText: "json_extract_scalar(%s, %s)",
		group: "regexp_extract(%s, %s, 1)",
	},
}

// name quotes the name of a column.
func (d Dialect) name(s string) string {
	switch d {
	case ClickHouse:
		return "`" + strings.NewReplacer(`\`, `\\`, "`", "\\`").Replace(s) + "`"
	case Spark:
		return "`" + strings.ReplaceAll(s, "`", "``") + "`"
	}
	return `"` + strings.ReplaceAll(s, `"`, `""`) + `"`
}

// quoted returns a string literal on one line.
func (d Dialect) quoted(s string) string {
	if d == ClickHouse || d == Spark {
		return "'" + strings.NewReplacer(`\`, `\\`, `'`, `\'`, "\n", `\n`, "\r", `\r`, "\x00", `\0`).Replace(s) + "'"
	}
	var parts []string
	text := 0
	flush := func(end int) {
		if end > text || len(s) == 0 {
			parts = append(parts, "'"+strings.ReplaceAll(s[text:end], "'", "''")+"'")
		}
	}
	for i := range len(s) {
		if s[i] == 0 || s[i] == '\n' || s[i] == '\r' {
			flush(i)
			parts = append(parts, fmt.Sprintf("chr(%d)", s[i]))
			text = i + 1
		}
	}
	flush(len(s))
	if len(parts) == 1 {
		return parts[0]
	}
	return "(" + strings.Join(parts, " || ") + ")"
}

// float returns a number that is exactly v.
func (d Dialect) float(v float64) string {
	text := strconv.FormatFloat(v, 'g', -1, 64)
	switch {
	case d == ClickHouse:
		return "toFloat64('" + text + "')"
	case d == Spark:
		return text + "D"
	}
	if !strings.Contains(text, "e") {
		text += "e0"
	}
	return text
}

// jsonPath returns the place of a value in JSON text.
func (d Dialect) jsonPath(keys []string) string {
	if d == ClickHouse {
		parts := make([]string, len(keys))
		for i, key := range keys {
			parts[i] = d.quoted(key)
		}
		return strings.Join(parts, ", ")
	}
	path := "$"
	for _, key := range keys {
		if d == DuckDB {
			path += `."` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(key) + `"`
		} else {
			path += `["` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(key) + `"]`
		}
	}
	if d == Spark {
		path = strings.NewReplacer(`["`, `['`, `"]`, `']`).Replace(path)
	}
	return d.quoted(path)
}

// membersPath is jsonPath for the members of a list.
func (d Dialect) membersPath(keys []string) string {
	path := d.jsonPath(keys)
	if d == DuckDB {
		return strings.TrimSuffix(path, "'") + "[*]'"
	}
	return path
}

// neighbour returns the value of the row before (lag) or after (lead); null if there is none.
func (d Dialect) neighbour(function, column string) string {
	if d == ClickHouse { // else 0 or an empty text
		column = "toNullable(" + column + ")"
	}
	return function + "(" + column + ")"
}

// rows returns a table of numbers to select from.
func (d Dialect) rows(alias string, columns []string, rows [][]int64) string {
	texts := make([]string, len(rows))
	for i, row := range rows {
		numbers := make([]string, len(row))
		for k, n := range row {
			numbers[k] = strconv.FormatInt(n, 10)
			if i == 0 && d != ClickHouse {
				numbers[k] = "CAST(" + numbers[k] + " AS BIGINT)"
			}
		}
		texts[i] = "(" + strings.Join(numbers, ", ") + ")"
	}
	list := strings.Join(texts, ", ")
	if d == ClickHouse {
		return fmt.Sprintf("values('%s Int64', %s) AS %s", strings.Join(columns, " Int64, "), list, alias)
	}
	return fmt.Sprintf("(VALUES %s) AS %s(%s)", list, alias, strings.Join(columns, ", "))
}

// nullSafe compares two expressions that can both be null.
func (d Dialect) nullSafe(a, b string) string {
	if d == ClickHouse || d == Spark {
		return a + " <=> " + b
	}
	return a + " IS NOT DISTINCT FROM " + b
}
