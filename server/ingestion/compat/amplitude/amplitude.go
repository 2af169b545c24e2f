// Package amplitude implements Amplitude's HTTP API v2, for its SDKs with a custom server URL and
// for importing exports.
//
// An event becomes an event of the same name, with user_id and device_id as its ids. $identify
// events, and user_properties of other events, set traits. docs/guides/compatibility.md has the
// mapping of all fields.
package amplitude

import (
	"fmt"

	"github.com/valyala/fasthttp"

	"spoor/engine/event"
	"spoor/server/core/httpd"
	"spoor/server/ingestion/compat"
)

// vendor is the name of the protocol.
const vendor = "amplitude"

// Amplitude is the protocol.
type Amplitude struct{}

var _ compat.Claimant = Amplitude{}

// Name implements compat.Dialect.
func (Amplitude) Name() string { return vendor }

// Find implements compat.Dialect.
func (Amplitude) Find(path string, _ bool) compat.Handler {
	switch path {
	case "/2/httpapi", "/batch":
		return take
	}
	return nil
}

// Claims distinguishes its batches from PostHog's, which have a member batch.
func (Amplitude) Claims(_ string, body compat.Object) bool {
	return body.Get("events") != nil && body.Get("batch") == nil
}

// Refusal repeats the status in the body, where Amplitude's clients look for it.
func (Amplitude) Refusal(r compat.Refusal) compat.Refusal {
	switch r.Status {
	case fasthttp.StatusInsufficientStorage, fasthttp.StatusRequestTimeout:
		r.Status = fasthttp.StatusServiceUnavailable
	}
	r.Body = compat.Quote(fmt.Appendf(nil, `{"code":%d,"error":`, r.Status), []byte(r.Message))
	r.Body = append(r.Body, '}')
	return r
}

// sorting assigns the members of an event that have no other meaning.
var sorting = compat.Sorting{
	Context: map[string][2]string{
		"session_id": {"", "sessionId"}, "ip": {"", "ip"}, "language": {"", "locale"}, "user_agent": {"", "userAgent"},
		"platform": {"", "platform"}, "library": {"library", "name"},
		"app_version": {"app", "version"}, "version_name": {"app", "version"},
		"os_name": {"os", "name"}, "os_version": {"os", "version"},
		"device_brand": {"device", "brand"}, "device_manufacturer": {"device", "manufacturer"},
		"device_model": {"device", "model"}, "device_type": {"device", "type"},
		"carrier": {"network", "carrier"},
		"country": {"location", "country"}, "region": {"location", "region"}, "city": {"location", "city"},
		"dma":          {"location", "dma"},
		"location_lat": {"location", "latitude"}, "location_lng": {"location", "longitude"},
		"groups": {"", "groups"}, "plan": {"", "plan"},
	},
	Dropped: map[string]bool{
		"event_type": true, "user_id": true, "device_id": true, "time": true, "insert_id": true, "event_id": true,
		"event_properties": true, "user_properties": true, "$skip_user_properties_sync": true,
		"ingestion_metadata": true,
	},
}

// remoteAddress is the ip that SDKs send for the server to replace.
const remoteAddress = `"$remote"`

// taking is a request.
type taking struct {
	batch  *compat.Batch
	sentAt []byte
	event  compat.Object
	named  compat.Object // event_properties
	others compat.Object // other members
	props  compat.Fields
	about  compat.Fields
}

func take(x *compat.Exchange) error {
	data, err := x.Body()
	if err != nil {
		return err
	}
	body, err := compat.Split(nil, data)
	if err != nil {
		return err
	}
	if err := x.Admit(body.ID("api_key")); err != nil {
		return err
	}
	events := body.Get("events")
	if events == nil {
		return compat.BadRequest(event.CodeMalformed, `the body must be an object with an array of events in "events"`)
	}
	b := x.NewBatch(vendor)
	t := taking{batch: b}
	t.sentAt, _ = compat.Time(body.Get("client_upload_time"))
	if err := compat.Each(events, func(_ int, item []byte) error { return t.item(item) }); err != nil {
		return err
	}
	if err := x.Store(b); err != nil {
		return err
	}
	answer := fmt.Appendf(nil, `{"code":200,"events_ingested":%d,"payload_size_bytes":%d,"server_upload_time":%d`,
		b.Seen-len(b.Refused), len(data), x.Host.Now().UnixMilli())
	return x.Answer(httpd.JSONType, append(b.AppendRefused(answer), '}'))
}

// item adds an event.
func (t *taking) item(item []byte) error {
	index, e, err := t.batch.Open(t.event, item, "an event")
	if e == nil {
		return err
	}
	t.event = e
	head := compat.Head{
		ID: e.ID("insert_id"), Name: e.ID("event_type"), UserID: e.ID("user_id"),
		AnonymousID: e.ID("device_id"), SentAt: t.sentAt, Time: compat.EventTime(e.Get("time")),
	}
	if err := t.traits(index, &head, e); err != nil || string(head.Name) == "$identify" {
		return err
	}
	t.props.Reset()
	t.about.Reset()
	t.props.Base(e.Get("event_properties"))
	if t.named, err = compat.Split(t.named[:0], e.Get("event_properties")); err != nil {
		t.named = t.named[:0] // not an object: the native API rejects it
	}
	others := t.others[:0]
	for i := range e { // members such as price, unless there is a property of the same name
		value := string(e[i].Value)
		if !t.named.Has(e[i].Name) && value != "null" && value != remoteAddress {
			others = append(others, e[i])
		}
	}
	t.others = others
	sorting.Sort(others, &t.props, &t.about)
	return t.batch.Event(index, &head, &t.props, &t.about)
}

// traits adds the traits in user_properties, which are either plain values or operations. $set, $setOnce
// and $unset are supported.
func (t *taking) traits(index int, head *compat.Head, e compat.Object) error {
	who := *head
	if string(head.Name) != "$identify" {
		if len(who.UserID) > 0 {
			who.AnonymousID = nil // the event itself links the two ids
		} else if len(who.AnonymousID) == 0 {
			return nil // the event is rejected for the same reason
		}
	}
	all := e.Object("user_properties")
	set, once := all.Get("$set"), all.Get("$setOnce")
	operations := false
	for i := range all {
		operations = operations || len(all[i].Name) > 0 && all[i].Name[0] == '$'
	}
	if !operations {
		set = e.Get("user_properties")
	}
	set = compat.Unset(set, all.Get("$unset"))
	if err := t.batch.Identify(index, &who, set, false); err != nil || len(once) == 0 {
		return err
	}
	return t.batch.Identify(index, &who, once, true)
}
