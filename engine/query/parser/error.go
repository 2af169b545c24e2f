package parser

import (
	"fmt"
	"strings"
	"unicode/utf8"
)

// Codes of errors.
const (
	CodeSyntax   = "syntax"            // unexpected token
	CodeClause   = "unknown_clause"    // clause that this kind of query does not have
	CodeRepeated = "repeated_clause"   // duplicate clause
	CodeMissing  = "missing_clause"    // missing clause
	CodeType     = "incompatible_type" // comparison or measure that does not fit the field
	CodeValue    = "invalid_value"     // invalid duration, date, number, time zone or regular expression
	CodeLimit    = "limit_exceeded"    // limit exceeded
)

// Error is an error in a query, with its position.
type Error struct {
	Code    string `json:"code"`
	Message string `json:"message"`
	Line    int    `json:"line"`   // from 1
	Column  int    `json:"column"` // from 1, in characters
	Hint    string `json:"hint,omitempty"`
}

// Error returns the position, message and hint in one line.
func (e *Error) Error() string {
	text := fmt.Sprintf("line %d, column %d: %s", e.Line, e.Column, e.Message)
	if e.Hint != "" {
		text += " (" + e.Hint + ")"
	}
	return text
}

// ErrorAt returns an error at a position, for checks outside of the parser.
func ErrorAt(at Pos, code, message, hint string) *Error {
	return &Error{Code: code, Message: message, Line: at.Line, Column: at.Column, Hint: hint}
}

// maxNearestBytes is the longest word that gets suggestions.
const maxNearestBytes = 64

// minNearestBytes is the shortest word that gets suggestions. Shorter ones look too similar.
const minNearestBytes = 3

// Closest returns the candidate that a misspelled or abbreviated word probably means, or "". It ignores case.
func Closest(word string, candidates []string) string {
	if len(word) < minNearestBytes || len(word) > maxNearestBytes {
		return ""
	}
	lower := strings.ToLower(word)
	best, bestDistance := "", 1+min(2, (utf8.RuneCountInString(word)+1)/3)
	for _, c := range candidates {
		if len(c) > maxNearestBytes {
			continue
		}
		if strings.HasPrefix(strings.ToLower(c), lower) {
			return c
		}
		if len(c) > len(word)+2 || len(word) > len(c)+2 {
			continue
		}
		if d := EditDistance(lower, strings.ToLower(c)); d < bestDistance {
			best, bestDistance = c, d
		}
	}
	return best
}

// EditDistance returns the number of insertions, deletions, replacements and swaps that turn a into b (optimal
// string alignment). Of very long words, it compares the beginnings.
func EditDistance(a, b string) int {
	a, b = a[:min(len(a), maxNearestBytes)], b[:min(len(b), maxNearestBytes)]
	var rows [3][maxNearestBytes + 1]int
	before := &rows[0]
	last := &rows[1]
	row := &rows[2]
	for j := range len(b) + 1 {
		last[j] = j
	}
	for i := 1; i <= len(a); i++ {
		row[0] = i
		for j := 1; j <= len(b); j++ {
			cost := 1
			if a[i-1] == b[j-1] {
				cost = 0
			}
			row[j] = min(last[j]+1, row[j-1]+1, last[j-1]+cost)
			if i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1] {
				row[j] = min(row[j], before[j-2]+1)
			}
		}
		before, last, row = last, row, before
	}
	return last[len(b)]
}

// list joins words as prose does: a, b or c.
func list(words []string) string {
	switch len(words) {
	case 0:
		return ""
	case 1:
		return words[0]
	}
	return strings.Join(words[:len(words)-1], ", ") + " or " + words[len(words)-1]
}
