package privacy

import (
	"fmt"

	"spoor/server/ingestion/governance/redact"
)

// Finding is a property that seems to have personal data.
type Finding struct {
	Field string  `json:"field"` // as in a query
	Class string  `json:"class"` // email, phone, card, iban, jwt, or keys if only the name suggests it
	Share float64 `json:"share"` // of the events that have the property
}

// Field is a property with some of its values.
type Field struct {
	Name   string
	Last   string // the last part of its path
	Share  float64
	Values []any
}

// Scan looks for personal data in properties. It sees a sample of their values, so it can miss rare ones.
func Scan(fields []Field) []Finding {
	findings := []Finding{}
	for _, f := range fields {
		if class := classOf(&f); class != "" {
			findings = append(findings, Finding{f.Name, class, f.Share})
		}
	}
	return findings
}

func classOf(f *Field) string {
	for _, value := range f.Values {
		text := fmt.Sprint(value)
		if found := redact.Scan(nil, []byte(text)); len(found) > 0 {
			return found[0].Class.String()
		}
	}
	if redact.NameIsSensitive(f.Last) {
		return "keys"
	}
	return ""
}
