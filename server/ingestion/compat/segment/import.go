package segment

import "spoor/server/ingestion/compat"

// Import adds a message that Segment or RudderStack has archived. Both store messages as they came, and
// add members of their own.
func Import(b *compat.Batch, record []byte) error {
	m, err := compat.Split(nil, record)
	if err != nil {
		return err
	}
	if compat.HasTime(m.Get("originalTimestamp")) { // timestamp is computed by the vendor
		m = m.With("timestamp", m.Get("originalTimestamp")).With("originalTimestamp", nil)
	}
	if m.Get("projectId") != nil { // Segment adds the channel, which its SDKs don't send
		m = m.With("channel", nil)
	}
	s := shared{batch: b}
	return s.message(m.AppendJSON(nil), "")
}
