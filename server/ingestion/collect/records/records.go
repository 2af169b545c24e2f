// Package records is the format of what collectors write to a topic, and servers read from it.
//
// Each record is a JSON object. Version 1 has three kinds:
//
//   - An event, as in an export. Its source is that of the write key, and it always has a timestamp.
//   - A call that links IDs or sets traits. traits can be missing; once is for traits that a person does not have yet:
//     {"type":"identify","userId":"u1","anonymousId":"a1","source":"web","timestamp":"2026-05-01T10:00:00Z","once":true,"traits":{"plan":"pro"}}
//   - An event that was rejected and kept:
//     {"type":"dead_letter","eventId":"e1","eventName":"buy","source":"web","reason":"schema_violation","message":"…","path":"properties.price","version":3,"receivedAt":"…","event":{…}}
//
// Records of the same anonymousId, or userId if there is none, have the same key. So the first link of an anonymousId, which stays, is the
// first in its partition, too. The header VersionHeader tells these records from those that other programs write.
package records

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"spoor/engine/deadletter"
	"spoor/engine/event"
	"spoor/engine/person"
	"spoor/segment/batch"
)

const (
	// VersionHeader is the header of each record, with the version as its value.
	VersionHeader = "spoor-collector"
	Version       = "1"
)

// Values of the member type.
const (
	identifyType   = "identify"
	deadLetterType = "dead_letter"
)

// A list of records is what a collector writes at once. For each record, it has
//
//	| u32 length | key | u32 length | value |
//
// with little-endian lengths.

// ErrList is returned for a list of records that is damaged.
var ErrList = errors.New("the list of records is damaged")

const lengthBytes = 4

// begin appends the key of a record and room for the length of its value, which starts at value.
func begin(list, key []byte) (out []byte, value int) {
	list = binary.LittleEndian.AppendUint32(list, uint32(len(key)))
	list = append(append(list, key...), make([]byte, lengthBytes)...)
	return list, len(list)
}

// end sets the length of the value that starts at value.
func end(list []byte, value int) []byte {
	binary.LittleEndian.PutUint32(list[value-lengthBytes:], uint32(len(list)-value))
	return list
}

// Each calls f with each record of a list. Its texts share the memory of the list.
func Each(list []byte, f func(key, value []byte)) error {
	text := func() []byte {
		if len(list) < lengthBytes {
			return nil
		}
		size := binary.LittleEndian.Uint32(list)
		if uint64(size) > uint64(len(list)-lengthBytes) {
			return nil
		}
		t := list[lengthBytes : lengthBytes+int(size) : lengthBytes+int(size)]
		list = list[lengthBytes+int(size):]
		return t
	}
	for len(list) > 0 {
		key := text()
		value := text()
		if key == nil || value == nil {
			return ErrList
		}
		f(key, value)
	}
	return nil
}

// SizeOf returns how many bytes of a list a record takes.
func SizeOf(key, value []byte) int { return 2*lengthBytes + len(key) + len(value) }

// keyOf returns the key of what concerns a person.
func keyOf(userID, anonymousID []byte) []byte {
	if len(anonymousID) > 0 {
		return anonymousID
	}
	return userID
}

// AppendEvents appends the events of a batch to a list.
func AppendEvents(list []byte, b *batch.Batch) []byte {
	var encoder event.Encoder
	_ = event.EachRow(b, func(e *event.Row) error {
		e.StateTime()
		e.ReceivedAt = b.ReceivedAt
		var value int
		list, value = begin(list, keyOf(e.UserID, e.AnonymousID))
		list = end(encoder.AppendJSON(list, e), value)
		return nil
	})
	return list
}

// AppendIdentify appends a call to a list.
func AppendIdentify(list []byte, call *person.IdentifyCall) []byte {
	list, value := begin(list, keyOf(call.UserID, call.AnonymousID))
	list = append(list, `{"type":"`+identifyType+`"`...)
	if call.UserID != nil {
		list, _ = jsontext.AppendQuote(append(list, `,"userId":`...), call.UserID)
	}
	if call.AnonymousID != nil {
		list, _ = jsontext.AppendQuote(append(list, `,"anonymousId":`...), call.AnonymousID)
	}
	if call.Source != "" {
		list, _ = jsontext.AppendQuote(append(list, `,"source":`...), call.Source)
	}
	at := call.Time
	if at <= 0 { // see ingest.ReadIdentify
		at = -at
		list = append(list, `,"once":true`...)
	}
	list = time.UnixMicro(at).UTC().AppendFormat(append(list, `,"timestamp":"`...), time.RFC3339Nano)
	list = append(list, '"')
	if len(call.Traits) > 0 {
		traits := slices.Clone(call.Traits)
		slices.SortFunc(traits, func(a, b event.Leaf) int { return strings.Compare(a.Path, b.Path) })
		list = event.AppendObject(append(list, `,"traits":`...), traits)
	}
	return end(append(list, '}'), value)
}

// deadLetter is the JSON of a dead letter.
type deadLetter struct {
	Type     string         `json:"type"`
	ID       string         `json:"eventId"`
	Name     string         `json:"eventName"`
	Source   string         `json:"source,omitzero"`
	Reason   string         `json:"reason"`
	Message  string         `json:"message"`
	Path     string         `json:"path,omitzero"`
	Version  int            `json:"version,omitzero"`
	Received time.Time      `json:"receivedAt"`
	Event    jsontext.Value `json:"event"`
}

// AppendDeadLetter appends a dead letter to a list.
func AppendDeadLetter(list []byte, l *deadletter.Letter) ([]byte, error) {
	value, err := json.Marshal(deadLetter{
		Type: deadLetterType, ID: l.ID, Name: l.Name, Source: l.Source, Reason: l.Reason, Message: l.Message, Path: l.Path,
		Version: l.Version, Received: time.UnixMicro(l.Received).UTC(), Event: l.Event,
	}, jsontext.AllowInvalidUTF8(true))
	if err != nil {
		return list, fmt.Errorf("encode the dead letter %.100q: %w", l.ID, err)
	}
	list, at := begin(list, []byte(l.ID))
	return end(append(list, value...), at), nil
}

var deadLetterStart = []byte(`{"type":"` + deadLetterType + `"`)

// ReadDeadLetter returns the dead letter in a value; nil if it has something else.
func ReadDeadLetter(value []byte) (*deadletter.Letter, error) {
	if !bytes.HasPrefix(value, deadLetterStart) {
		return nil, nil
	}
	var l deadLetter
	if err := json.Unmarshal(value, &l, jsontext.AllowInvalidUTF8(true)); err != nil {
		return nil, fmt.Errorf("read a dead letter: %w", err)
	}
	if l.ID == "" {
		return nil, errors.New("read a dead letter: it has no eventId")
	}
	return &deadletter.Letter{
		ID: l.ID, Name: l.Name, Source: l.Source, Reason: l.Reason, Message: l.Message, Path: l.Path,
		Version: l.Version, Received: l.Received.UnixMicro(), Event: l.Event,
	}, nil
}
