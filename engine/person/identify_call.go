package person

import (
	"encoding/binary"
	"errors"
	"fmt"

	"spoor/engine/event"
	"spoor/segment/encoding"
)

// IdentifyCall is an identify call in a log entry.
type IdentifyCall struct {
	UserID, AnonymousID []byte // nil if absent; at least one is set
	Time                int64  // microseconds since the Unix epoch
	Traits              []event.Leaf
	Source              string // of the write key; a log entry has it only in its Quota
}

// ErrIdentifyCall is wrapped if the calls in a log entry are invalid.
var ErrIdentifyCall = errors.New("invalid identify calls")

// AppendIdentifyCall appends a call to the body of a log entry:
//
//	| text userId | text anonymousId | varint time | uvarint n | n x (text path, text value) |
//
// A string is a uvarint length and its bytes. Absent ids are empty.
func AppendIdentifyCall(dst []byte, c *IdentifyCall) []byte {
	dst = encoding.AppendPrefixed(encoding.AppendPrefixed(dst, c.UserID), c.AnonymousID)
	dst = binary.AppendUvarint(binary.AppendVarint(dst, c.Time), uint64(len(c.Traits)))
	for i := range c.Traits {
		dst = encoding.AppendPrefixed(dst, []byte(c.Traits[i].Path))
		dst = encoding.AppendPrefixed(dst, appendValue(nil, &c.Traits[i]))
	}
	return dst
}

// ReadIdentifyCalls decodes the calls of a log entry. They share memory with body.
func ReadIdentifyCalls(body []byte) ([]IdentifyCall, error) {
	r := encoding.NewLane(body)
	var calls []IdentifyCall
	for len(r.Rest()) > 0 {
		c := IdentifyCall{UserID: r.Prefixed(), AnonymousID: r.Prefixed(), Time: r.Varint()}
		if len(c.UserID) == 0 {
			c.UserID = nil
		}
		if len(c.AnonymousID) == 0 {
			c.AnonymousID = nil
		}
		for range r.Count(len(r.Rest())) {
			path, value := r.Prefixed(), r.Prefixed()
			l, ok := leafOf(string(path), value)
			if !ok {
				r.Failf("a value of %d bytes has an unknown kind", len(value))
			}
			if r.Err() != nil {
				break
			}
			c.Traits = append(c.Traits, l)
		}
		if c.UserID == nil && c.AnonymousID == nil {
			r.Failf("a call without ids")
		}
		if r.Err() != nil {
			return nil, fmt.Errorf("%w: %w", ErrIdentifyCall, r.Err())
		}
		if calls = append(calls, c); len(calls) > MaxIdentifyCalls {
			return nil, fmt.Errorf("%w: more than %d calls", ErrIdentifyCall, MaxIdentifyCalls)
		}
	}
	return calls, nil
}
