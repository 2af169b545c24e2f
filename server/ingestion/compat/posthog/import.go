package posthog

import "spoor/server/ingestion/compat"

// columns are columns of an exported event, and the properties in which SDKs send them.
var columns = [][2]string{{"set", "$set"}, {"set_once", "$set_once"}, {"elements_chain", "$elements_chain"}, {"ip", "$ip"}}

// Import adds an event of a batch export or of the events API. Both have the properties as they came.
func Import(b *compat.Batch, record []byte) error {
	e, err := compat.Split(nil, record)
	if err != nil {
		return err
	}
	if e.Get("uuid") == nil {
		e = e.With("uuid", e.Get("id"))
	}
	c := capturing{batch: b}
	if said := e.Get("properties"); said != nil && said[0] != '{' {
		return c.item(e.AppendJSON(nil)) // rejects it
	}
	properties := e.Object("properties")
	for _, c := range columns {
		value := e.Get(c[0])
		if empty := len(value) <= len("{}"); !empty && !properties.Has([]byte(c[1])) {
			properties = properties.With(c[1], value)
		}
	}
	return c.item(e.With("properties", properties.AppendJSON(nil)).AppendJSON(nil))
}
