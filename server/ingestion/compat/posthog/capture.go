package posthog

import (
	"math"
	"strconv"
	"time"

	"github.com/google/uuid"

	"spoor/engine/event"
	"spoor/server/core/httpd"
	"spoor/server/ingestion/compat"
)

const success = `{"status":"Ok"`

// capturing is a request.
type capturing struct {
	x       *compat.Exchange
	batch   *compat.Batch
	v1      bool   // the format of captureV1
	visitor []byte // id of the event's person if the client has none
	sentAt  []byte // time as JSON
	event   compat.Object
	said    compat.Object // properties of the event
	props   compat.Fields
	about   compat.Fields
}

// capture stores an event, an array of events, or {"batch":[...]}.
func capture(x *compat.Exchange) error {
	data, err := x.Form()
	if err != nil {
		return err
	}
	b := x.NewBatch(vendor)
	c := capturing{x: x, batch: b}
	many, err := c.read(data)
	if err != nil {
		return err
	}
	if err := x.Store(b); err != nil {
		return err
	}
	if err := b.Failure(); err != nil && !many {
		return err
	}
	return x.Answer(httpd.JSONType, append(b.AppendRefused([]byte(success)), '}'))
}

// read adds the events of a body. It first checks the key, which the body or its first event
// contains.
func (c *capturing) read(data []byte) (many bool, err error) {
	items := data
	many = len(data) == 0 || data[0] == '['
	var body compat.Object
	if !many {
		if body, err = compat.Split(nil, data); err != nil {
			return false, err
		}
		items = body.Get("batch")
		many = items != nil
	}
	c.sentAt, _ = compat.Time(body.Get("sent_at"))
	key := compat.First(keyOf(body), c.x.Ctx.QueryArgs().Peek("token"), c.x.Ctx.QueryArgs().Peek("api_key"))
	add := func(_ int, item []byte) error {
		if !c.x.Admitted {
			first, _ := compat.Split(nil, item) // only an object can have a key
			if err := c.x.Admit(compat.First(key, keyOf(first))); err != nil {
				return err
			}
		}
		return c.item(item)
	}
	if !many {
		return false, add(0, data)
	}
	if err := compat.Each(items, add); err != nil {
		return true, err
	}
	return true, c.x.Admit(key) // of an empty batch
}

// keyOf returns the project token in a body or an event, or nil.
func keyOf(o compat.Object) []byte {
	if key := o.ID("api_key", "token", "$token"); len(key) > 0 {
		return key
	}
	return o.Object("properties").ID("token", "api_key")
}

// item adds an event.
func (c *capturing) item(item []byte) error {
	index, e, err := c.batch.Open(c.event, item, "an event")
	if e == nil {
		return err
	}
	c.event, c.said = e, c.said[:0]
	if p := e.Get("properties"); len(p) > 0 && p[0] == '{' {
		if c.said, err = compat.Split(c.said, p); err != nil {
			c.batch.Refuse(index, e.ID("uuid"), event.CodeTooManyKeys, err.Error())
			return nil
		}
	} else if p != nil && string(p) != "[]" {
		c.batch.Refuse(index, e.ID("uuid"), event.CodeBadProperties, "properties must be an object")
		return nil
	}
	if c.v1 {
		c.said = addV1Properties(c.said, e)
	}
	head := compat.Head{ID: e.ID("uuid"), Name: e.ID("event"), SentAt: c.sentAt}
	if len(head.ID) == 0 {
		head.ID = c.said.ID("$insert_id")
	}
	distinct := compat.First(e.ID("distinct_id", "$distinct_id"), c.said.ID("distinct_id", "$distinct_id"))
	var ok bool
	if head.Time, ok = c.time(); !ok {
		c.batch.Refuse(index, head.ID, event.CodeBadTimestamp, compat.TimeHelp)
		return nil
	}
	if string(distinct) == "" {
		c.batch.Refuse(index, head.ID, event.CodeMissingPerson, "distinct_id is missing or empty")
		return nil
	}
	if c.visitor = nil; string(distinct) == cookieless {
		if c.visitor, err = c.visitorID(head.Time); err != nil {
			return err
		}
		head.AnonymousID = c.visitor
	} else if c.anonymous(distinct) {
		head.AnonymousID = distinct
	} else {
		head.UserID = distinct
	}
	return c.add(index, &head)
}

// add adds an event and the identify calls that it implies.
func (c *capturing) add(index int, head *compat.Head) error {
	plain := false
	switch string(head.Name) {
	case "$identify":
		if c.visitor != nil {
			break
		}
		if len(head.UserID) == 0 { // the id in an $identify event always belongs to a user
			head.UserID = head.AnonymousID
		}
		if head.AnonymousID = c.said.ID("$anon_distinct_id"); string(head.AnonymousID) == cookieless {
			head.AnonymousID = nil // several people can share the id of a visitor, so it is never linked
		}
	case "$create_alias", "$merge_dangerously":
		alias := c.said.ID("alias")
		if c.visitor != nil || string(alias) == cookieless {
			return nil // see $identify
		}
		if len(alias) == 0 {
			c.batch.Refuse(index, head.ID, event.CodeMissingPerson, "the property alias is missing or empty")
			return nil
		}
		switch {
		case len(head.UserID) == 0: // an unknown person gets the userId
			head.UserID = alias
		case c.aliasIsUser(head.UserID, alias):
			head.UserID, head.AnonymousID = alias, head.UserID
		default:
			head.AnonymousID = alias
		}
	case "$set", "$set_once", "$unset":
	case "":
		if !c.sets() { // like /engage
			c.batch.Refuse(index, head.ID, event.CodeMissingName, "event is missing or empty")
			return nil
		}
	default:
		plain = true
	}
	if !plain && len(head.UserID) > 0 && len(head.AnonymousID) > 0 && string(head.UserID) != string(head.AnonymousID) {
		if err := c.batch.Identify(index, head, nil, false); err != nil {
			return err
		}
	}
	who := *head
	if len(who.UserID) > 0 {
		who.AnonymousID = nil
	}
	if err := c.batch.Identify(index, &who, compat.Unset(c.member("$set"), c.member("$unset")), false); err != nil {
		return err
	}
	if err := c.batch.Identify(index, &who, c.member("$set_once"), true); err != nil {
		return err
	}
	if !plain {
		return nil
	}
	c.props.Reset()
	c.about.Reset()
	sorting.Sort(c.said, &c.props, &c.about)
	return c.batch.Event(index, head, &c.props, &c.about)
}

// cookieless is the distinct_id of everybody whose browser may not store an id.
const cookieless = "$posthog_cookieless"

// visitorID returns an id for the event's visitor. at is the time of the event.
func (c *capturing) visitorID(at []byte) (id []byte, err error) {
	day := c.batch.Now()
	if micros, ok := event.ParseTime(compat.String(at)); ok && compat.HasTime(at) {
		day = time.UnixMicro(micros)
	}
	minutes, err := strconv.ParseFloat(string(c.said.ID("$timezone_offset")), 64)
	if err == nil && math.Abs(minutes) <= maxOffsetMinutes {
		day = day.Add(-time.Duration(minutes) * time.Minute)
	}
	if c.x == nil { // PostHog replaces the id in its exports
		return nil, compat.BadRequest(event.CodeMissingPerson, "distinct_id is "+cookieless+", which identifies nobody")
	}
	return c.x.Host.Visitor(c.x.Ctx, c.x.Source, compat.Visitor{
		Day: day, Address: string(c.said.ID("$ip")), UserAgent: string(c.said.ID("$raw_user_agent")),
	})
}

// maxOffsetMinutes limits the offset of a time zone from UTC.
const maxOffsetMinutes = 15 * 60

// aliasIsUser reports which of two aliased ids is the user's. To PostHog it makes no difference, and its
// SDKs disagree: most send the user's id as distinct_id, posthog-python sends the earlier id there.
func (c *capturing) aliasIsUser(distinct, alias []byte) bool {
	if looksLikeUUID(distinct) != looksLikeUUID(alias) {
		return looksLikeUUID(distinct)
	}
	return string(c.said.ID("$lib")) == "posthog-python"
}

// member returns a member of the properties, or else of the event.
func (c *capturing) member(name string) []byte {
	return compat.First(c.said.Get(name), c.event.Get(name))
}

func (c *capturing) sets() bool {
	return c.member("$set") != nil || c.member("$set_once") != nil || c.member("$unset") != nil
}

// anonymous reports whether a distinct_id is an anonymous id. PostHog has only one kind of id. Its
// browser and mobile SDKs send which one it is, older ones send the device's id too, and servers
// generate a UUID for events without a person.
func (c *capturing) anonymous(distinct []byte) bool {
	switch string(c.said.Get("$is_identified")) {
	case "true":
		return false
	case "false":
		return true
	}
	if device := c.said.ID("$device_id"); len(device) > 0 {
		return string(device) == string(distinct)
	}
	return string(c.said.Get("$process_person_profile")) == "false" && looksLikeUUID(distinct)
}

func looksLikeUUID(id []byte) bool { return len(id) == 36 && uuid.Validate(string(id)) == nil }

// time returns the time of an event: timestamp, $time, or offset milliseconds ago.
func (c *capturing) time() (stamp []byte, ok bool) {
	for _, value := range [][]byte{c.event.Get("timestamp"), c.member("$time")} {
		if isEmpty := len(value) == 0 || string(value) == `""`; !isEmpty {
			return compat.EventTime(value), true
		}
	}
	if text := compat.String(c.event.Get("offset")); len(text) > 0 {
		ms, err := strconv.ParseFloat(string(text), 64)
		if err != nil || math.IsNaN(ms) || math.Abs(ms) > maxOffset {
			return nil, false
		}
		return compat.FormatTime(c.batch.Now().Add(-time.Duration(ms * float64(time.Millisecond)))), true
	}
	return nil, true
}

// maxOffset is a year in milliseconds.
const maxOffset = 366 * 24 * 3600 * 1000
