package api

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

// IsLine reports whether a text is one line of least to most bytes: valid UTF-8 without control characters.
func IsLine(text string, least, most int) bool {
	return len(text) >= least && len(text) <= most && utf8.ValidString(text) && !strings.ContainsFunc(text, unicode.IsControl)
}

// IsText reports whether a text has at most so many bytes of valid UTF-8.
func IsText(text string, most int) bool { return len(text) <= most && utf8.ValidString(text) }
