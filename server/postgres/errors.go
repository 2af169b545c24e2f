package postgres

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/jeroenrinzema/psql-wire/codes"
	wireerrors "github.com/jeroenrinzema/psql-wire/errors"

	"spoor/engine/query/budget"
	"spoor/engine/query/sql"
	"spoor/server/core/admission"
)

// Codes of errors, see https://www.postgresql.org/docs/16/errcodes-appendix.html.
const (
	codeSyntax      codes.Code = "42601"
	codeUnsupported codes.Code = "0A000"
	codeBadTime     codes.Code = "22007"
	codeBadValue    codes.Code = "22P02"
	codeMismatch    codes.Code = "42804"
	codeReadOnly    codes.Code = "25006"
	codeNoType      codes.Code = "42704"
	codeNoCast      codes.Code = "42846"
	codeAborted     codes.Code = "25P02"
	codeBusy        codes.Code = "53000"
	codeTooComplex  codes.Code = "54001"
)

// failure returns an error with a code of PostgreSQL.
func failure(code codes.Code, format string, args ...any) error {
	return wireerrors.WithCode(fmt.Errorf(format, args...), code)
}

// explain gives an error of the engine the code that clients of PostgreSQL know.
func explain(err error) error {
	var wrong *sql.Error
	var tooMuch *sql.LimitError
	var busy *admission.BusyError
	switch {
	case errors.As(err, &wrong):
		return wireerrors.WithHint(wireerrors.WithCode(err, codeSyntax), wrong.Hint)
	case errors.As(err, &tooMuch), errors.Is(err, budget.ErrCrowded):
		return wireerrors.WithCode(err, codes.OutOfMemory)
	case errors.As(err, &busy):
		return wireerrors.WithCode(err, codeBusy)
	case errors.Is(err, context.DeadlineExceeded):
		return failure(codes.QueryCanceled, "canceling statement due to statement timeout")
	case errors.Is(err, context.Canceled):
		return failure(codes.QueryCanceled, "canceling statement due to user request")
	}
	return err
}

// newSecret returns the number with which a client can cancel its statements.
func newSecret() int32 {
	var b [4]byte
	_, _ = rand.Read(b[:]) // never fails
	return int32(binary.LittleEndian.Uint32(b[:]))
}
