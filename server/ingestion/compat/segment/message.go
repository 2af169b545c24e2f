package segment

import (
	"bytes"
	"fmt"
	"time"
	"unicode/utf8"

	"spoor/engine/event"
	"spoor/server/core/httpd"
	"spoor/server/ingestion/compat"
)

// Names of the events for calls without a name, the same as in Spoor's SDKs.
const (
	pageEvent   = "page_viewed"
	screenEvent = "screen_viewed"
	groupEvent  = "$group"
)

// shared contains what a request specifies for all messages.
type shared struct {
	batch   *compat.Batch
	context compat.Object
	sentAt  []byte // time as JSON
	local   bool   // sentAt has no time zone, like all times of this device
	zone    time.Duration
	anon    []byte // from the header AnonymousId
	members compat.Object
	props   compat.Fields
	about   compat.Fields
}

// batch stores the messages of a body {"batch":[...]}.
func batch(x *compat.Exchange) error { return take(x, "") }

// single stores one message, whose type is in the path.
func single(x *compat.Exchange, kind string) error { return take(x, kind) }

func take(x *compat.Exchange, kind string) error {
	data, err := x.Body()
	if err != nil {
		return err
	}
	body, err := compat.Split(nil, data)
	if err != nil {
		return err
	}
	if err := x.Admit(body.ID("writeKey")); err != nil {
		return err
	}
	b := x.NewBatch(vendor)
	s := shared{batch: b, anon: anonymousHeader(x), sentAt: sentAt(x, body)}
	if sent, ok := compat.Local(body.Get("sentAt")); ok { // sent by analytics_flutter
		s.local, s.zone = true, compat.ZoneOf(sent, x.Host.Now())
		s.sentAt = compat.FormatTime(sent.Add(-s.zone))
	}
	messages := body.Get("batch")
	if messages != nil {
		if about := body.Get("context"); about != nil {
			if valid, _, rej := compat.Repair(about); rej == nil {
				s.context, _ = compat.Split(nil, valid) // only an object has members
			}
		}
		err = compat.Each(messages, func(_ int, item []byte) error { return s.message(item, "") })
	} else if kind != "" {
		err = s.message(bytes.TrimSpace(data), kind)
	} else {
		err = compat.BadRequest(event.CodeMalformed, `the body must be an object with an array of messages in "batch"`)
	}
	if err != nil {
		return err
	}
	if err := x.Store(b); err != nil {
		return err
	}
	if err := b.Failure(); err != nil && messages == nil {
		return err
	}
	return x.Answer(httpd.JSONType, append(b.AppendRefused([]byte(success)), '}'))
}

// anonymousHeader returns the id that RudderStack's JavaScript SDK repeats in a header.
func anonymousHeader(x *compat.Exchange) []byte {
	id := compat.FromBase64(x.Ctx.Request.Header.Peek("AnonymousId"))
	if !utf8.Valid(id) {
		return nil
	}
	return id
}

func sentAt(x *compat.Exchange, body compat.Object) []byte {
	value := compat.First(body.Get("sentAt"), compat.Quote(nil, x.Ctx.Request.Header.Peek("SentAt")))
	t, _ := compat.Time(value)
	return t
}

// message adds a message. kind is the type in the path, or "" for the message's own type.
func (s *shared) message(item []byte, kind string) error {
	index, m, err := s.batch.Open(s.members, item, "a message")
	if m == nil {
		return err
	}
	s.members = m
	if kind == "" {
		kind = string(m.ID("type"))
	}
	head := compat.Head{
		ID: m.ID("messageId"), UserID: m.ID("userId"), AnonymousID: m.ID("anonymousId"),
		SentAt: s.sentAt,
	}
	if len(head.UserID) == 0 && len(head.AnonymousID) == 0 {
		head.AnonymousID = s.anon
	}
	stamp, original := m.Get("timestamp"), m.Get("originalTimestamp")
	if original != nil && len(compat.String(stamp)) == 0 {
		stamp, original = original, nil
	}
	head.Time = compat.EventTime(stamp)
	if at, ok := compat.Local(stamp); ok && s.local {
		head.Time = compat.FormatTime(at.Add(-s.zone))
	}
	if at, ok := compat.Time(m.Get("sentAt")); ok && len(at) > 0 {
		head.SentAt = at
	}
	head.Consent = s.consent(m.Object("context"))
	return s.add(index, kind, m, &head, original)
}

// consent returns what a message says about consent: in its own context, or in that of its batch.
func (s *shared) consent(own compat.Object) []byte {
	var consent compat.Fields
	for _, name := range []string{"consent", "consentManagement"} {
		consent.Set(name, compat.First(own.Get(name), s.context.Get(name)))
	}
	if !consent.Has("consent") && !consent.Has("consentManagement") {
		return nil
	}
	return consent.AppendJSON(nil)
}

func (s *shared) add(index int, kind string, m compat.Object, head *compat.Head, original []byte) error {
	switch kind {
	case "identify":
		return s.batch.Identify(index, head, traits(m), false)
	case "alias":
		return s.alias(index, m, head)
	case "merge":
		return s.merge(index, m, head)
	}
	s.props.Reset()
	properties := m.Get("properties")
	switch kind {
	case "track":
		head.Name = m.ID("event")
		s.props.Base(properties)
	case "page", "screen":
		if head.Name = []byte(pageEvent); kind == "screen" {
			head.Name = []byte(screenEvent)
		}
		s.props.Base(properties)
		named := m.Object("properties")
		for _, name := range []string{"name", "category"} {
			if !named.Has([]byte(name)) {
				s.props.SetString(name, m.ID(name))
			}
		}
	case "group":
		group := m.ID("groupId")
		if len(group) == 0 {
			s.batch.Refuse(index, head.ID, "missing_group", "groupId is missing or empty")
			return nil
		}
		head.Name = []byte(groupEvent)
		s.props.SetString("groupId", group)
		s.props.Set("traits", m.Get("traits"))
		if err := s.member(index, head, group); err != nil {
			return err
		}
	default:
		s.batch.Refuse(index, head.ID, "unknown_type", fmt.Sprintf("%.100q is not a message type", kind))
		return nil
	}
	s.contextOf(m, original)
	return s.batch.Event(index, head, &s.props, &s.about)
}

// member sets the trait groupId of a person to the group's id.
func (s *shared) member(index int, head *compat.Head, group []byte) error {
	if len(head.UserID) == 0 && len(head.AnonymousID) == 0 {
		return nil // the event is rejected for the same reason
	}
	var f compat.Fields
	f.SetString("groupId", group)
	return s.batch.Identify(index, head, f.AppendJSON(nil), false)
}

// traits returns the traits of an identify call. RudderStack's JavaScript SDK sends them in the
// context.
func traits(m compat.Object) []byte {
	if own := m.Get("traits"); len(own) > 2 {
		return own
	}
	return m.Object("context").Get("traits")
}

func (s *shared) alias(index int, m compat.Object, head *compat.Head) error {
	previous := m.ID("previousId", "anonymousId")
	if len(head.UserID) == 0 || len(previous) == 0 {
		s.batch.Refuse(index, head.ID, event.CodeMissingPerson, "alias needs userId and previousId")
		return nil
	}
	head.AnonymousID = previous
	return s.batch.Identify(index, head, nil, false)
}

// merge handles RudderStack's merge call, which links two identifiers. Only a userId and an
// anonymousId can be linked.
func (s *shared) merge(index int, m compat.Object, head *compat.Head) error {
	head.UserID, head.AnonymousID = nil, nil
	for _, pair := range compat.Objects(m.Get("mergeProperties")) {
		switch string(pair.ID("type")) {
		case "userId", "user_id":
			head.UserID = pair.ID("value")
		case "anonymousId", "anonymous_id":
			head.AnonymousID = pair.ID("value")
		}
	}
	if len(head.UserID) == 0 || len(head.AnonymousID) == 0 {
		s.batch.Refuse(index, head.ID, "unsupported_merge",
			"mergeProperties must contain a userId and an anonymousId; other identifiers can't be linked")
		return nil
	}
	return s.batch.Identify(index, head, nil, false)
}

// contextOf combines the context of a message with that of its batch. The message has priority.
func (s *shared) contextOf(m compat.Object, original []byte) {
	s.about.Reset()
	own := m.Get("context")
	channel := m.ID("channel")
	s.about.Base(own)
	if len(s.context) == 0 && len(original) == 0 && len(channel) == 0 {
		return
	}
	members := m.Object("context")
	for i := range s.context {
		if !members.Has(s.context[i].Name) {
			s.about.Copy(&s.context[i])
		}
	}
	set := func(name string, value []byte) {
		if len(value) > len(`""`) && !members.Has([]byte(name)) && !s.about.Has(name) {
			s.about.Set(name, value)
		}
	}
	set("channel", compat.Quote(nil, channel))
	set("originalTimestamp", original)
}
