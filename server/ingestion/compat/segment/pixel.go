package segment

import (
	"strings"

	"spoor/engine/event"
	"spoor/server/ingestion/compat"
)

// pixel stores an event from the query of an image URL, like RudderStack: each parameter is a
// member of the message, and dots in its name refer to members of properties and context.
func pixel(x *compat.Exchange, kind string) error {
	if err := x.Admit(x.Ctx.QueryArgs().Peek("writeKey")); err != nil {
		return err
	}
	b := x.NewBatch(vendor)
	index, err := b.Begin()
	if err != nil {
		return err
	}
	var properties, about compat.Fields
	head := compat.Head{}
	for key, value := range x.Ctx.QueryArgs().All() {
		name := string(event.ValidString(key))
		value = event.ValidString(value)
		switch name {
		case "messageId":
			head.ID = value
		case "userId":
			head.UserID = value
		case "anonymousId":
			head.AnonymousID = value
		case "event":
			head.Name = value
		case "timestamp", "originalTimestamp":
			head.Time = compat.EventTime(compat.Quote(nil, value))
		case "name", "category":
			if kind == "page" {
				setPath(&properties, name, value)
			}
		default:
			if path, ok := strings.CutPrefix(name, "properties."); ok {
				setPath(&properties, path, value)
			} else if path, ok := strings.CutPrefix(name, "context."); ok {
				setPath(&about, path, value)
			}
		}
	}
	if kind == "page" {
		head.Name = []byte(pageEvent)
	}
	if err := b.Event(index, &head, &properties, &about); err != nil {
		return err
	}
	if err := x.Store(b); err != nil {
		return err
	}
	return x.Pixel()
}

// setPath sets a string, unless it is empty.
func setPath(f *compat.Fields, path string, value []byte) {
	if len(value) > 0 {
		f.SetPath(path, compat.Quote(nil, value))
	}
}
