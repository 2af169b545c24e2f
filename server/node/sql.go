package node

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"spoor/engine/query/parser"
	"spoor/engine/query/sql"
	"spoor/server"
)

// codeSQL is the code of errors in SQL.
const codeSQL = "bad_sql"

// SQL implements server.SQL.
func (b *Backend) SQL(ctx context.Context, text, id string) ([]byte, error) {
	result, err := b.sql.Run(ctx, text, id)
	if err != nil {
		return nil, b.sqlFailure(err)
	}
	var out bytes.Buffer
	enc := json.NewEncoder(&out)
	enc.SetEscapeHTML(false)
	if err := enc.Encode(result); err != nil {
		return nil, fmt.Errorf("encode the result of SQL: %w", err)
	}
	return out.Bytes(), nil
}

// Stream implements server.SQL.
func (b *Backend) Stream(ctx context.Context, s sql.Statement, use func(row []any) error) error {
	return b.sql.Stream(ctx, s, use)
}

// TranslateQuery implements server.SQL.
func (b *Backend) TranslateQuery(text string) (string, error) {
	q, err := parser.Parse(text)
	if err != nil {
		return "", queryFailure(err)
	}
	statement, err := sql.Translate(q, b.now())
	if err != nil {
		return "", b.sqlFailure(err)
	}
	return statement, nil
}

func (b *Backend) sqlFailure(err error) error {
	var wrong *sql.Error
	var tooMuch *sql.LimitError
	switch {
	case errors.As(err, &wrong):
		return &server.QueryError{
			Code: codeSQL, Message: wrong.Message, Line: wrong.Line, Column: wrong.Column, Hint: wrong.Hint,
		}
	case errors.As(err, &tooMuch):
		return fmt.Errorf("%w: %s", server.ErrLimit, tooMuch.Message)
	}
	return b.readFailure(err)
}
