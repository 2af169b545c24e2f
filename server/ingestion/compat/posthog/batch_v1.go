package posthog

import (
	"bytes"
	"strconv"

	"spoor/server/core/httpd"
	"spoor/server/ingestion/compat"
)

// captureV1 stores the events of a request in the format that posthog-python uses since version 8. The
// key is in the Authorization header, and the response has a result for each event:
//
//	{"results":{"<uuid>":{"result":"ok"},"<uuid>":{"result":"drop","details":"<code>: <message>"}}}
func captureV1(x *compat.Exchange) error {
	if err := x.Admit(nil); err != nil { // finds the key in the header
		return err
	}
	data, err := x.Form()
	if err != nil {
		return err
	}
	b := x.NewBatch(vendor)
	body, err := compat.Split(nil, data)
	if err != nil {
		return err
	}
	c := capturing{x: x, batch: b, v1: true}
	sent := bytes.TrimSpace(x.Ctx.Request.Header.Peek("PostHog-Request-Timestamp"))
	c.sentAt, _ = compat.Time(compat.Quote(nil, sent))
	var ids [][]byte
	err = compat.Each(body.Get("batch"), func(_ int, item []byte) error {
		c.event = c.event[:0] // stays empty if the event is not an object
		err := c.item(item)
		ids = append(ids, c.event.ID("uuid"))
		return err
	})
	if err != nil {
		return err
	}
	if err := x.Store(b); err != nil {
		return err
	}
	return x.Answer(httpd.JSONType, appendResults(nil, ids, b.Refused))
}

// v1Properties are the properties that this format has outside of properties, where older ones have them.
var v1Properties = []struct{ object, member, property string }{
	{"", "session_id", "$session_id"},
	{"", "window_id", "$window_id"},
	{"options", "process_person_profile", "$process_person_profile"},
}

// addV1Properties adds the v1Properties of an event to its properties, unless they are there already.
func addV1Properties(properties, e compat.Object) compat.Object {
	for _, p := range v1Properties {
		from := e
		if p.object != "" {
			from = e.Object(p.object)
		}
		if value := from.Get(p.member); value != nil && !properties.Has([]byte(p.property)) {
			properties = properties.With(p.property, value)
		}
	}
	return properties
}

// appendResults appends the results of events with the given uuids, by index of the event. Clients
// find them by uuid, so events without one have no result.
func appendResults(dst []byte, ids [][]byte, refused []compat.Rejection) []byte {
	reasons := make(map[int]*compat.Rejection, len(refused))
	for i := range refused {
		reasons[refused[i].Index] = &refused[i]
	}
	dst = append(dst, `{"results":{`...)
	seen := make(map[string]bool, len(ids))
	for i, id := range ids {
		if len(id) == 0 || seen[string(id)] {
			continue
		}
		seen[string(id)] = true
		if len(seen) > 1 {
			dst = append(dst, ',')
		}
		dst = append(compat.Quote(dst, id), `:{"result":`...)
		if r := reasons[i]; r != nil {
			dst = append(dst, `"drop","details":`...)
			dst = append(compat.Quote(dst, []byte(r.Code+": "+r.Message)), '}')
		} else {
			dst = append(dst, `"ok"}`...)
		}
	}
	dst = append(dst, '}')
	if len(refused) > 0 {
		dst = append(dst, `,"rejectedCount":`...)
		dst = strconv.AppendInt(dst, int64(len(refused)), 10)
	}
	return append(dst, '}')
}
