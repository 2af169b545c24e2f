package main

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/alecthomas/kong"
)

// parserMessages are the parser's messages that can be said more clearly.
var parserMessages = struct{ argument, suggestion, missing *regexp.Regexp }{
	argument:   regexp.MustCompile(`^unexpected argument (\S+)`),
	suggestion: regexp.MustCompile(`, did you mean (?:one of )?(.*)\?$`),
	missing:    regexp.MustCompile(`^expected "(<.*)"$`),
}

// explainUsage rewords the parser's error about a command line. The parser calls an unknown command an argument.
func explainUsage(parsed *kong.Context, err error) error {
	text := err.Error()
	suggested := parserMessages.suggestion.FindStringSubmatch(text)
	text = parserMessages.suggestion.ReplaceAllString(text, "")
	if parsed == nil || parsed.Selected() == nil || !parsed.Selected().Leaf() {
		text = parserMessages.argument.ReplaceAllString(text, `unknown command "$1"`)
		text = strings.Replace(text, "expected one of ", "missing command: ", 1)
	}
	text = parserMessages.missing.ReplaceAllString(text, "missing argument $1")
	if suggested != nil {
		text += "; did you mean " + strings.ReplaceAll(suggested[1], ", ", " or ") + "?"
	}
	return fmt.Errorf("%s", text)
}
