package importer

import (
	"bytes"
	"regexp"
	"strconv"
	"strings"

	"github.com/go-json-experiment/json/jsontext"

	"spoor/server/ingestion/compat"
)

// Type is a type that a mapping forces on a field.
type Type string

// Types.
const (
	TypeNumber  Type = "number"
	TypeText    Type = "text"
	TypeBoolean Type = "boolean"
	TypeTime    Type = "time"
	TypeJSON    Type = "json"
)

// numberForms are the numbers that a mapping's decimal accepts. Only with a decimal are there separators
// of thousands, because 1,234 has two meanings.
var numberForms = map[string]*regexp.Regexp{
	"":  regexp.MustCompile(`^[+-]?[0-9]*(\.[0-9]*)?([eE][+-]?[0-9]+)?$`),
	".": regexp.MustCompile(`^[+-]?([0-9]{1,3}([, '\x{a0}\x{202f}][0-9]{3})+|[0-9]*)(\.[0-9]*)?([eE][+-]?[0-9]+)?$`),
	",": regexp.MustCompile(`^[+-]?([0-9]{1,3}([. '\x{a0}\x{202f}][0-9]{3})+|[0-9]*)(,[0-9]*)?([eE][+-]?[0-9]+)?$`),
}

var thousands = map[string]*strings.Replacer{
	"":  strings.NewReplacer(),
	".": strings.NewReplacer(",", "", " ", "", "'", "", "\u00a0", "", "\u202f", ""),
	",": strings.NewReplacer(".", "", " ", "", "'", "", "\u00a0", "", "\u202f", "", ",", "."),
}

// parseNumber returns text as a JSON number, or nil.
func parseNumber(text, decimal string) jsontext.Value {
	text = strings.TrimSpace(text)
	if !numberForms[decimal].MatchString(text) {
		return nil
	}
	text = strings.TrimPrefix(thousands[decimal].Replace(text), "+")
	n, err := strconv.ParseFloat(text, 64)
	if err != nil {
		return nil
	}
	if v := jsontext.Value(text); v.IsValid() {
		return v
	}
	if whole, err := strconv.ParseInt(text, 10, 64); err == nil {
		return strconv.AppendInt(nil, whole, 10)
	}
	return strconv.AppendFloat(nil, n, 'g', -1, 64)
}

var booleans = map[string]string{
	"true": "true", "t": "true", "yes": "true", "y": "true", "1": "true", "on": "true",
	"false": "false", "f": "false", "no": "false", "n": "false", "0": "false", "off": "false",
}

// typed returns a value as the given type, or nil if it has another one.
func (m *Mapping) typed(v jsontext.Value, t Type) jsontext.Value {
	text := stringOf(v)
	switch t {
	case TypeText:
		return quote(text)
	case TypeNumber:
		if v.Kind() == '0' {
			return v // reading 1.234 again with a decimal comma would give 1234
		}
		return parseNumber(text, m.Decimal)
	case TypeBoolean:
		if b := booleans[strings.ToLower(strings.TrimSpace(text))]; b != "" {
			return jsontext.Value(b)
		}
	case TypeTime:
		if when, err := m.parseTime(text); err == nil {
			return quote(when)
		}
	case TypeJSON:
		return parseJSON(text)
	}
	return nil
}

// stringOf returns a string without quotes, and other values as JSON.
func stringOf(v jsontext.Value) string {
	if v.Kind() != '"' {
		return string(v)
	}
	return string(compat.String(v))
}

// parseJSON returns text as compact JSON, or nil if it is not valid. Odd values such as NaN are repaired.
// Text inside text, as some exports have it, is unpacked.
func parseJSON(text string) jsontext.Value {
	const maxNested = 3
	for range maxNested {
		v := jsontext.Value(bytes.TrimSpace([]byte(text)))
		if !v.IsValid() {
			v, _, _ = compat.Repair(v) // nil if that is impossible
		}
		if v == nil || v.Compact() != nil {
			return nil
		}
		if v.Kind() != '"' {
			return v
		}
		text = stringOf(v)
	}
	return nil
}
