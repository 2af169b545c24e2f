package table

import (
	"cmp"
	"encoding/json"
	"strings"
)

type eventLine struct {
	EventID     value           `json:"eventId"`
	Person      value           `json:"person"`
	UserID      value           `json:"userId"`
	AnonymousID value           `json:"anonymousId"`
	EventName   string          `json:"eventName"`
	Timestamp   value           `json:"timestamp"`
	ReceivedAt  value           `json:"receivedAt"`
	Properties  json.RawMessage `json:"properties"`
	Context     json.RawMessage `json:"context"`
}

// maxPropertyCells is the maximum width of the properties in a line.
const maxPropertyCells = 90

// eventsTables shows one event per line.
func eventsTables(answer []byte) ([]Table, error) {
	var e struct {
		Events []eventLine `json:"events"`
	}
	if err := json.Unmarshal(answer, &e); err != nil {
		return nil, err
	}
	picture := Table{Columns: onlyFor(People, left("time", "person", "event", "properties"))}
	facts := Table{Columns: onlyFor(Programs, left("timestamp", "receivedAt", "person", "userId", "anonymousId", "eventName",
		"eventId", "properties", "context"))}
	for i := range e.Events {
		l := &e.Events[i]
		picture.Rows = append(picture.Rows, []Cell{
			timeCell(l.at()), l.who(), same(l.EventName),
			shown(members(l.Properties)),
		})
		facts.Rows = append(facts.Rows, []Cell{
			l.Timestamp.cell(), l.ReceivedAt.cell(), l.Person.cell(), l.UserID.cell(), l.AnonymousID.cell(),
			same(l.EventName), l.EventID.cell(),
			{Raw: string(l.Properties)},
			{Raw: string(l.Context)},
		})
	}
	return []Table{picture, facts}, nil
}

// at returns the time of an event.
func (l *eventLine) at() string { return cmp.Or(l.Timestamp.cell().Raw, l.ReceivedAt.cell().Raw) }

// who returns the person of an event.
func (l *eventLine) who() Cell {
	for _, id := range []value{l.Person, l.UserID, l.AnonymousID} {
		if c := id.cell(); c.Raw != "" {
			return c
		}
	}
	return Cell{}
}

// members shows an object as name=value pairs, truncated to fit the line.
func members(object json.RawMessage) string {
	list, err := ordered(object)
	if err != nil {
		return Printable(string(object))
	}
	var b strings.Builder
	for _, m := range list {
		if b.Len() > 0 {
			b.WriteByte(' ')
		}
		b.WriteString(Printable(m.name) + "=" + m.value.cell().Show)
	}
	text := []rune(b.String())
	if len(text) > maxPropertyCells {
		return string(text[:maxPropertyCells-1]) + "…"
	}
	return string(text)
}

// EventCells returns an event as one row: when it was received, its name, its person and its properties.
func EventCells(object json.RawMessage) (received, name, person, properties Cell, err error) {
	var l eventLine
	err = json.Unmarshal(object, &l)
	return l.ReceivedAt.cell(), same(l.EventName), l.who(), shown(members(l.Properties)), err
}
