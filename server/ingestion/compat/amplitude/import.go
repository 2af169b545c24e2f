package amplitude

import "spoor/server/ingestion/compat"

// exported maps the columns of the Export API to the members that clients send. Columns that are not
// listed are computed by Amplitude and left out; docs/guides/import.md names them.
var exported = map[string]string{
	"event_type": "event_type", "user_id": "user_id", "device_id": "device_id", "$insert_id": "insert_id",
	"insert_id": "insert_id", "client_event_time": "time", "session_id": "session_id",
	"event_properties": "event_properties", "user_properties": "user_properties", "groups": "groups",
	"platform": "platform", "os_name": "os_name", "os_version": "os_version", "language": "language",
	"library": "library", "ip_address": "ip", "version_name": "app_version", "device_carrier": "carrier",
	"device_brand": "device_brand", "device_manufacturer": "device_manufacturer", "device_model": "device_model",
	"device_type": "device_type", "country": "country", "region": "region", "city": "city", "dma": "dma",
	"location_lat": "location_lat", "location_lng": "location_lng",
	"price": "price", "quantity": "quantity", "revenue": "revenue", "productId": "productId", "revenueType": "revenueType",
	"currency": "currency", "group_properties": "group_properties", "plan": "plan", "partner_id": "partner_id",
	"adid": "adid", "idfa": "idfa", "idfv": "idfv",
}

// Import adds an event of the Export API.
func Import(b *compat.Batch, record []byte) error {
	e, err := compat.Split(nil, record)
	if err != nil {
		return err
	}
	sent := compat.Object{}
	for i := range e {
		name, ok := exported[string(e[i].Name)]
		if empty := len(e[i].Value) <= len("{}"); ok && (!empty || e[i].Value[0] != '{' && e[i].Value[0] != '"') {
			sent = sent.With(name, e[i].Value)
		}
	}
	for _, other := range []string{"event_time", "time"} {
		if !compat.HasTime(sent.Get("time")) && e.Get(other) != nil {
			sent = sent.With("time", e.Get(other))
		}
	}
	sent = sent.With("insert_id", compat.First(sent.Get("insert_id"), e.Get("uuid")))
	t := taking{batch: b}
	t.sentAt, _ = compat.Time(e.Get("client_upload_time"))
	return t.item(sent.AppendJSON(nil))
}
