package sql

import (
	"errors"
	"regexp"
	"strconv"
	"strings"

	sqlite3 "github.com/ncruces/go-sqlite3"
)

// numberText matches text that the query language takes for a number.
var numberText = regexp.MustCompile(`^-?(0|[1-9][0-9]*)([.][0-9]+)?([eE][+-]?[0-9]+)?$`)

// addQueryFunctions adds the functions with which package sqlgen writes queries as SQL. Without a result, they return NULL.
func addQueryFunctions(db *sqlite3.Conn) error {
	const flags = sqlite3.DETERMINISTIC | sqlite3.INNOCUOUS
	var times timeWriter
	var ( // SQLite converts the time of a row again for each use
		last   string
		micros int64
		isTime bool
	)
	return errors.Join(
		db.CreateFunction("epoch_us", 1, flags, func(ctx sqlite3.Context, args ...sqlite3.Value) {
			if text := args[0].RawText(); string(text) != last {
				last = string(text)
				micros, isTime = parseTime(last)
			}
			if isTime {
				ctx.ResultInt64(micros)
			}
		}),
		db.CreateFunction("from_epoch_us", 1, flags, func(ctx sqlite3.Context, args ...sqlite3.Value) {
			if args[0].Type() != sqlite3.NULL {
				ctx.ResultRawText(times.append(nil, args[0].Int64()))
			}
		}),
		db.CreateFunction("text_of", 1, flags, func(ctx sqlite3.Context, args ...sqlite3.Value) {
			if args[0].Type() == sqlite3.TEXT {
				ctx.ResultValue(args[0])
			}
		}),
		db.CreateFunction("number_of", 1, flags, numberOf),
		db.CreateFunction("ends_with", 2, flags, func(ctx sqlite3.Context, args ...sqlite3.Value) {
			if args[0].Type() != sqlite3.NULL && args[1].Type() != sqlite3.NULL {
				ctx.ResultBool(strings.HasSuffix(args[0].Text(), args[1].Text()))
			}
		}),
	)
}

func numberOf(ctx sqlite3.Context, args ...sqlite3.Value) {
	switch args[0].Type() {
	case sqlite3.INTEGER, sqlite3.FLOAT:
		ctx.ResultFloat(args[0].Float())
	case sqlite3.TEXT:
		text := args[0].Text()
		if n, err := strconv.ParseFloat(text, 64); err == nil && numberText.MatchString(text) {
			ctx.ResultFloat(n)
		}
	}
}
