package mixpanel

import "spoor/server/ingestion/compat"

// beforeIdentity is the distinct_id that the client sent, if Mixpanel has replaced it by that of the
// merged person.
const beforeIdentity = "$distinct_id_before_identity"

// Import adds an event of a raw export, which has the form of /import.
func Import(b *compat.Batch, record []byte) error {
	e, err := compat.Split(nil, record)
	if err != nil {
		return err
	}
	properties := e.Object("properties")
	if sent := properties.Get(beforeIdentity); sent != nil {
		properties = properties.With("distinct_id", sent).With(beforeIdentity, nil)
		record = e.With("properties", properties.AppendJSON(nil)).AppendJSON(nil)
	}
	t := taking{batch: b}
	return t.item(record, true)
}
