package importer

import (
	"errors"
	"fmt"

	"spoor/server/ingestion/compat"
)

// errTotals explains why the export in Plausible's settings cannot be imported.
var errTotals = errors.New("this Plausible export has totals for each day, not events. On your own Plausible server, " +
	"export the table events_v2 from ClickHouse as JSON, CSV or Parquet")

var plausibleColumns = columns{
	vendor:     "plausible",
	properties: map[string]string{"revenue_reporting_amount": "revenue", "revenue_reporting_currency": "currency"},
	context: map[string]string{
		"referrer": "referrer", "session_id": "sessionId", "country_code": "country", "screen_size": "device",
		"operating_system": "os", "operating_system_version": "osVersion", "browser": "browser", "browser_version": "browserVersion",
		"utm_source": "utmSource", "utm_medium": "utmMedium", "utm_campaign": "campaign", "utm_term": "utmTerm", "utm_content": "utmContent",
	},
	skipped: []string{"name", "timestamp", "user_id", "hostname", "pathname", "meta.key", "meta.value"},
}

// identityInPlausible is Mapping.identity.
func identityInPlausible(e compat.Object) []byte {
	identity := appendIdentity(nil, e, "name", "user_id", "session_id", "site_id", "hostname", "pathname")
	return fmt.Appendf(identity, "%s%q%q", compat.EventTime(e.Get("timestamp")), stringsOf(e.Get("meta.key")), stringsOf(e.Get("meta.value")))
}

// readPlausible adds a row of the table events_v2 of a Plausible server.
func readPlausible(b *compat.Batch, record []byte) error {
	index, e, err := b.Open(nil, record, "the event")
	if err != nil || e == nil {
		return err
	}
	head := compat.Head{Name: e.ID("name"), AnonymousID: e.ID("user_id")}
	if string(head.Name) == "pageview" {
		head.Name = []byte(pageViewed)
	}
	when, err := (&Mapping{}).eventTime(string(e.ID("timestamp")))
	if err != nil {
		b.Refuse(index, nil, codeInvalidValue, err.Error())
		return nil
	}
	head.Time = quote(when)

	var properties, context compat.Fields
	page := context.In("page")
	path := e.ID("pathname")
	page.SetString("path", path)
	if host := e.ID("hostname"); len(host) > 0 {
		page.SetString("url", append(append([]byte("https://"), host...), path...))
	}
	keys := stringsOf(e.Get("meta.key"))
	values := stringsOf(e.Get("meta.value"))
	for i := range min(len(keys), len(values)) {
		if !properties.HasValue(keys[i]) {
			properties.SetString(keys[i], []byte(values[i]))
		}
	}
	plausibleColumns.sort(e, "", &properties, &context)
	return b.Event(index, &head, &properties, &context)
}

// stringsOf returns the texts in a list. ClickHouse writes lists in CSV like ['a','b'].
func stringsOf(list []byte) []string {
	if len(list) > 0 && list[0] == '"' {
		list = listInQuotes(compat.String(list))
	}
	var texts []string
	_ = compat.Each(list, func(_ int, item []byte) error { // anything else has no texts
		texts = append(texts, string(compat.String(item)))
		return nil
	})
	return texts
}

// listInQuotes returns a list with single quotes as JSON, or nil.
func listInQuotes(text []byte) []byte {
	out := make([]byte, 0, len(text))
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '\\' && i+1 < len(text) && text[i+1] == '\'':
			out = append(out, '\'')
			i++
		case c == '\\' && i+1 < len(text): // JSON has the other escapes, too
			out = append(out, c, text[i+1])
			i++
		case c == '\'':
			out = append(out, '"')
		case c == '"':
			out = append(out, '\\', '"')
		default:
			out = append(out, c)
		}
	}
	if !parseJSON(string(out)).IsValid() {
		return nil
	}
	return out
}
