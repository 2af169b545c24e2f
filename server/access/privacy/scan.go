package privacy

import (
	"fmt"
	"strings"

	"spoor/server/core/api"
	"spoor/server/ingestion/governance/redact"
)

// Finding is a property that seems to have personal data.
type Finding struct {
	Field string  `json:"field"` // as in a query
	Class string  `json:"class"` // email, phone, card, iban, jwt, or keys if only the name suggests it
	Share float64 `json:"share"` // of the events that have the property
}

// scanForPersonalData lists the properties that seem to have personal data. It sees a sample of their values, so it can miss rare ones.
func (a *API) scanForPersonalData(*api.Request) (any, error) {
	catalog, err := a.runner.Catalog("")
	var findings []Finding
	for _, f := range catalog.Fields {
		if class := classOf(f.Field, f.Examples); class != "" {
			findings = append(findings, Finding{f.Field, class, f.Share})
		}
	}
	return map[string][]Finding{"findings": findings}, err
}

func classOf(field string, values []any) string {
	for _, value := range values {
		if found := redact.Scan(nil, fmt.Append(nil, value)); len(found) > 0 {
			return found[0].Class.String()
		}
	}
	if redact.NameIsSensitive(field[strings.LastIndexByte(field, '.')+1:]) {
		return "keys"
	}
	return ""
}
