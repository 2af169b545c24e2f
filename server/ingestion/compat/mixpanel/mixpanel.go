// Package mixpanel implements Mixpanel's import API, for its server SDKs and for importing exports.
//
// An event becomes an event of the same name. $identify and $create_alias become identify calls.
// docs/guides/compatibility.md has the mapping of all fields.
package mixpanel

import (
	"bytes"
	"fmt"

	"github.com/google/uuid"
	"github.com/valyala/fasthttp"

	"spoor/engine/event"
	"spoor/server/core/httpd"
	"spoor/server/ingestion/compat"
)

// vendor is the name of the protocol.
const vendor = "mixpanel"

// Mixpanel is the protocol.
type Mixpanel struct{}

var _ compat.Claimant = Mixpanel{}

// Name implements compat.Dialect.
func (Mixpanel) Name() string { return vendor }

// Find implements compat.Dialect.
func (Mixpanel) Find(path string, _ bool) compat.Handler {
	switch path {
	case "/import":
		return func(x *compat.Exchange) error { return take(x, true) }
	case "/track":
		return func(x *compat.Exchange) error { return take(x, false) }
	case "/engage":
		return engage
	case "/groups":
		return groups
	}
	return nil
}

// Claims distinguishes its events from PostHog's, which have an api_key.
func (Mixpanel) Claims(_ string, body compat.Object) bool {
	if body.Get("api_key") != nil || body.Get("batch") != nil {
		return false
	}
	return body.Get("$token") != nil || body.Object("properties").Get("token") != nil
}

// Refusal uses Mixpanel's error format, which its clients pass on.
func (Mixpanel) Refusal(r compat.Refusal) compat.Refusal {
	if r.Status == fasthttp.StatusInsufficientStorage {
		r.Status = fasthttp.StatusServiceUnavailable
	}
	r.Body = compat.Quote(fmt.Appendf(nil, `{"code":%d,"error":`, r.Status), []byte(r.Message))
	r.Body = append(r.Body, `,"status":"error"}`...)
	return r
}

// sorting assigns properties.
var sorting = compat.Sorting{
	Context: map[string][2]string{
		"$current_url": {"page", "url"}, "$referrer": {"page", "referrer"},
		"$referring_domain": {"page", "referringDomain"},
		"$os":               {"os", "name"}, "$os_version": {"os", "version"}, "$browser": {"browser", "name"},
		"$browser_version": {"browser", "version"},
		"$device":          {"device", "name"}, "$device_id": {"device", "id"}, "$model": {"device", "model"},
		"$manufacturer": {"device", "manufacturer"}, "$brand": {"device", "brand"},
		"$screen_width": {"screen", "width"}, "$screen_height": {"screen", "height"},
		"$app_version_string": {"app", "version"}, "$app_build_number": {"app", "build"},
		"mp_lib": {"library", "name"}, "$lib_version": {"library", "version"},
		"$city": {"location", "city"}, "$region": {"location", "region"}, "mp_country_code": {"location", "country"},
		"$carrier": {"network", "carrier"}, "$wifi": {"network", "wifi"}, "ip": {"", "ip"},
		"utm_source": {"campaign", "source"}, "utm_medium": {"campaign", "medium"},
		"utm_campaign": {"campaign", "name"}, "utm_term": {"campaign", "term"}, "utm_content": {"campaign", "content"},
	},
	Dropped: map[string]bool{
		"time": true, "distinct_id": true, "token": true, "$insert_id": true, "$user_id": true, "$import": true,
		"mp_processing_time_ms": true, "mp_sent_by_lib_version": true,
		"$mp_api_endpoint": true, "$mp_api_timestamp_ms": true, "mp_api_endpoint": true, "mp_api_timestamp_ms": true,
	},
}

// taking is a request.
type taking struct {
	batch *compat.Batch
	ids   [][]byte // $insert_id of each event, if known
	event compat.Object
	said  compat.Object // properties of the event
	props compat.Fields
	about compat.Fields
}

// take stores events. If timed is set, each must have a time.
func take(x *compat.Exchange, timed bool) error {
	return each(x, func(t *taking, item []byte) error { return t.item(item, timed) })
}

// each calls item for each value of a JSON array or NDJSON body, and stores the result.
func each(x *compat.Exchange, item func(t *taking, item []byte) error) error {
	data, err := x.Form()
	if err != nil {
		return err
	}
	b := x.NewBatch(vendor)
	t := taking{batch: b}
	data = bytes.TrimSpace(data)
	add := func(_ int, value []byte) error {
		if !x.Admitted {
			first, _ := compat.Split(nil, value) // only an object can have a key
			key := compat.First(first.ID("$token", "token"), first.Object("properties").ID("token"), x.Ctx.QueryArgs().Peek("api_key"))
			if err := x.Admit(key); err != nil {
				return err
			}
		}
		return item(&t, value)
	}
	switch {
	case len(data) == 0 || data[0] != '[' && data[0] != '{':
		return compat.BadRequest(event.CodeMalformed, "the body must be a JSON array of events, or one event per line")
	case data[0] == '[':
		err = compat.Each(data, add)
	default:
		for line := range bytes.Lines(data) {
			if line = bytes.TrimSpace(line); len(line) > 0 && err == nil {
				err = add(0, line)
			}
		}
	}

	if err != nil {
		return err
	}
	if err := x.Store(b); err != nil {
		return err
	}
	switch {
	case string(x.Param("strict")) == "1":
		return x.Answer(httpd.JSONType, t.answer())
	case string(x.Param("verbose")) == "1":
		return x.Answer(httpd.JSONType, []byte(`{"error":null,"status":1}`))
	}
	return x.Answer("text/plain; charset=utf-8", []byte("1")) // clients compare the text
}

// answer returns the response to strict=1, but always with code 200: it lists the rejected events,
// which would be rejected again.
func (t *taking) answer() []byte {
	b := t.batch
	out := fmt.Appendf(nil, `{"code":200,"num_records_imported":%d,"status":"OK","failed_records":[`,
		b.Seen-len(b.Refused))
	for i := range b.Refused[:min(len(b.Refused), compat.MaxListed)] {
		r := &b.Refused[i]
		if i > 0 {
			out = append(out, ',')
		}
		out = fmt.Appendf(out, `{"index":%d,"insert_id":`, r.Index)
		out = append(compat.Quote(out, t.ids[r.Index]), `,"field":"event","code":`...)
		out = append(compat.Quote(out, []byte(r.Code)), `,"message":`...)
		out = append(compat.Quote(out, []byte(r.Message)), '}')
	}
	return append(out, "]}"...)
}

// item adds an event.
func (t *taking) item(item []byte, timed bool) error {
	index, e, err := t.begin(item)
	if e == nil {
		return err
	}
	if t.said, err = compat.Split(t.said[:0], e.Get("properties")); err != nil {
		t.said = nil
		t.batch.Refuse(index, nil, event.CodeBadProperties, "properties must be an object")
		return nil
	}
	insert := t.said.ID("$insert_id")
	t.ids[index] = insert
	head := compat.Head{Name: e.ID("event"), UserID: t.said.ID("$user_id"), AnonymousID: t.said.ID("$device_id")}
	head.Time = compat.EventTime(t.said.Get("time"))
	if timed && len(head.Time) == 0 {
		t.batch.Refuse(index, insert, event.CodeBadTimestamp, "property time: "+compat.TimeHelp)
		return nil
	}
	distinct := t.said.ID("distinct_id")
	if len(head.UserID) == 0 && len(distinct) > 0 {
		if device, ok := bytes.CutPrefix(distinct, devicePrefix); ok {
			head.AnonymousID = device
		} else if !bytes.Equal(distinct, head.AnonymousID) {
			head.UserID = distinct
		}
	}
	switch string(head.Name) {
	case "$identify":
		return t.identify(index, insert)
	case "$create_alias":
		return t.link(index, insert, distinct, t.said.ID("alias"))
	case "$merge":
		var ids [][]byte
		_ = compat.Each(t.said.Get("$distinct_ids"), func(_ int, id []byte) error { // anything else has no ids
			ids = append(ids, compat.String(id))
			return nil
		})
		return t.link(index, insert, ids...)
	}
	if len(insert) > 0 {
		// Exports may have the distinct_id of the merged person, but the device stays.
		who := compat.First(t.said.ID("$device_id"), distinct)
		head.ID = eventID(head.Name, head.Time, who, insert)
	}
	if len(head.UserID) == 0 && len(head.AnonymousID) == 0 {
		// An event of nobody, such as a nightly job's. Each gets an id of its own, since a common one would
		// be a person with the events of all jobs.
		if head.AnonymousID = head.ID; len(head.ID) == 0 {
			head.AnonymousID = []byte(t.batch.NewID())
		}
	}
	t.props.Reset()
	t.about.Reset()
	sorting.Sort(t.said, &t.props, &t.about)
	return t.batch.Event(index, &head, &t.props, &t.about)
}

// begin splits a message into its members; nil if it was rejected.
func (t *taking) begin(item []byte) (index int, o compat.Object, err error) {
	if index, o, err = t.batch.Open(t.event, item, "a message"); err != nil {
		return 0, nil, err
	}
	t.ids = append(t.ids, nil)
	if o != nil && len(o) == 0 {
		t.batch.Refuse(index, nil, event.CodeNotObject, "a message must be a JSON object with members")
		return index, nil, nil
	}
	t.event = o
	return index, o, nil
}

// engage sets traits.
func engage(x *compat.Exchange) error {
	return each(x, func(t *taking, item []byte) error {
		index, o, err := t.begin(item)
		if o == nil {
			return err
		}
		var head compat.Head
		var ok bool
		if head.Time, ok = compat.Time(o.Get("$time")); !ok {
			t.batch.Refuse(index, nil, event.CodeBadTimestamp, "$time: "+compat.TimeHelp)
			return nil
		}
		id := o.ID("$distinct_id", "$user_id", "$device_id")
		if device, ok := bytes.CutPrefix(id, devicePrefix); ok {
			head.AnonymousID = device
		} else {
			head.UserID = id
		}
		if err := t.batch.Identify(index, &head, compat.Unset(o.Get("$set"), o.Get("$unset")), false); err != nil ||
			len(id) == 0 {
			return err
		}
		return t.batch.Identify(index, &head, o.Get("$set_once"), true)
	})
}

// groups stores the properties of a group as an event, like group calls of other vendors.
func groups(x *compat.Exchange) error {
	return each(x, func(t *taking, item []byte) error {
		index, o, err := t.begin(item)
		if o == nil {
			return err
		}
		key, id := o.ID("$group_key"), o.ID("$group_id")
		if len(key) == 0 || len(id) == 0 {
			t.batch.Refuse(index, nil, "missing_group", "$group_key or $group_id is missing or empty")
			return nil
		}
		head := compat.Head{Name: []byte("$group"), AnonymousID: fmt.Appendf(nil, "$%s_%s", key, id)}
		var ok bool
		if head.Time, ok = compat.Time(o.Get("$time")); !ok {
			t.batch.Refuse(index, nil, event.CodeBadTimestamp, "$time: "+compat.TimeHelp)
			return nil
		}
		t.props.Reset()
		t.props.SetString("groupType", key)
		t.props.SetString("groupId", id)
		set := compat.First(o.Get("$set"), o.Get("$set_once"))
		t.props.Set("traits", compat.Unset(set, o.Get("$unset")))
		return t.batch.Event(index, &head, &t.props, nil)
	})
}

// devicePrefix is before the anonymous ids of newer SDKs.
var devicePrefix = []byte("$device:")

// identify links the ids in an $identify event. Its SDKs use different names for them.
func (t *taking) identify(index int, insert []byte) error {
	user := t.said.ID("$identified_id", "$user_id", "distinct_id")
	anonymous := t.said.ID("$anon_id", "$anon_distinct_id", "$device_id")
	if len(user) == 0 {
		return t.link(index, insert, user, anonymous)
	}
	if len(anonymous) == 0 || bytes.Equal(user, anonymous) {
		return nil // there is nothing to link
	}
	return t.batch.Identify(index, &compat.Head{
		UserID: user, AnonymousID: bytes.TrimPrefix(anonymous, devicePrefix),
	}, nil, false)
}

// link adds a call that links two ids. The one that an SDK has created is the anonymous one, and otherwise
// the second.
func (t *taking) link(index int, insert []byte, ids ...[]byte) error {
	if len(ids) != 2 || len(ids[0]) == 0 || len(ids[1]) == 0 {
		t.batch.Refuse(index, insert, event.CodeMissingPerson,
			"$identify needs $identified_id and $anon_id, $create_alias needs distinct_id and alias, "+
				"$merge needs two $distinct_ids")
		return nil
	}
	user, anonymous := ids[0], ids[1]
	if isDevice(user) && !isDevice(anonymous) {
		user, anonymous = anonymous, user
	}
	return t.batch.Identify(index, &compat.Head{
		UserID: bytes.TrimPrefix(user, devicePrefix), AnonymousID: bytes.TrimPrefix(anonymous, devicePrefix),
	}, nil, false)
}

func isDevice(id []byte) bool { return bytes.HasPrefix(id, devicePrefix) || compat.IsRandom(id) }

// space is the namespace of the ids below. It must not change.
var space = uuid.MustParse("8e5b2f0e-6d5c-4c53-9b0e-5a9b7c1d2f40")

// secondsBytes is the length of a time up to its seconds, with the opening quote.
const secondsBytes = len(`"2026-11-28T11:40:00`)

// eventID returns a UUID that is the same for all events that Mixpanel considers duplicates: those
// with equal names, times, persons and $insert_ids. Fractions of a second don't count, since
// exports don't have them.
func eventID(name, at, who, insert []byte) []byte {
	if len(at) > secondsBytes && at[secondsBytes] == '.' {
		zone := bytes.TrimLeft(at[secondsBytes+1:], "0123456789")
		at = append(at[:secondsBytes:secondsBytes], zone...)
	}
	return compat.DeriveID(space, name, at, who, insert)
}
