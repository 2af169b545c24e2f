package ingest

import (
	"bytes"
	"slices"
	"strings"

	"github.com/go-json-experiment/json/jsontext"

	"spoor/engine/event"
	"spoor/engine/person"
)

const (
	// MaxIdentifyBytes is the limit for the JSON of one identify call.
	MaxIdentifyBytes = 128 << 10
	// maxIdentifyLogBytes is the limit for one call in the log, estimated. Long names around many values
	// make it larger than its JSON.
	maxIdentifyLogBytes = 512 << 10
	// A log entry, which holds 1 MiB at most, takes calls up to these limits.
	maxIdentifyEntryBytes = 768 << 10
	maxIdentifyEntryCalls = 1000 // below person.MaxCalls
)

// IdentifyGovernor decides what of an identify call may be stored: nothing if rej is set, otherwise all
// but the traits at and below the paths in withheld. An empty path stands for all traits.
type IdentifyGovernor func(call *event.Identify) (withheld []string, rej *event.Reject)

// IdentifyCall is an identify call as it is stored.
type IdentifyCall struct {
	person.IdentifyCall
	SetsOnce bool     // see event.Identify.Once
	Withheld []string // see IdentifyGovernor
}

// ReadIdentify reads an identify call, with the source that it claims. received is the time of its arrival in
// microseconds. It replaces a missing time, and a time in the future, which would win over every later call. The call is valid
// until the next use of the decoder. A nil govern allows everything.
func ReadIdentify(d *event.Decoder, data []byte, received int64, govern IdentifyGovernor) (
	call IdentifyCall, rej *event.Reject,
) {
	decoded, rej := d.Identify(data)
	if rej != nil {
		return call, rej
	}
	call.IdentifyCall = person.IdentifyCall{
		UserID: decoded.UserID, AnonymousID: decoded.AnonymousID, Time: received,
		Traits: decoded.Traits,
	}
	if decoded.Source != nil {
		source, _ := jsontext.AppendUnquote(nil, decoded.Source) // anything but a string is no source
		call.Source = string(source)
	}
	if decoded.HasTime {
		call.Time = min(decoded.Time, received)
	}
	if decoded.Once {
		// The latest call wins. A negative time is earlier than that of any other call, and the earliest
		// of these calls gets the latest negative time.
		call.SetsOnce = true
		call.Time = -max(call.Time, 0)
	}
	switch {
	case len(call.Traits) == 0 && !linksIDs(&call.IdentifyCall):
		return call, &event.Reject{
			Code:    event.CodeMissingPerson,
			Message: "identify needs traits, or a userId and an anonymousId to link",
		}
	case identifyLogBytes(&call.IdentifyCall) > maxIdentifyLogBytes:
		return call, &event.Reject{
			Code:    event.CodeEventTooLarge,
			Message: "the traits are too large; shorten nested names",
		}
	}
	if govern == nil {
		return call, nil
	}
	if call.Withheld, rej = govern(decoded); rej == nil {
		rej = withhold(&call.IdentifyCall, call.Withheld)
	}
	return call, rej
}

// withhold removes the traits at and below paths. It rejects a call of which nothing remains.
func withhold(call *person.IdentifyCall, paths []string) *event.Reject {
	if len(paths) == 0 {
		return nil
	}
	call.Traits = slices.DeleteFunc(call.Traits, func(trait event.Leaf) bool {
		return slices.ContainsFunc(paths, func(path string) bool {
			return path == "" || trait.Path == path || strings.HasPrefix(trait.Path, path+".")
		})
	})
	if len(call.Traits) == 0 && !linksIDs(call) {
		return event.NoConsent()
	}
	return nil
}

func linksIDs(c *person.IdentifyCall) bool { return c.UserID != nil && c.AnonymousID != nil }

// identifyLogBytes estimates the size of a call in the log.
func identifyLogBytes(c *person.IdentifyCall) int {
	const overhead = 16 // lengths, kind and number
	size := len(c.UserID) + len(c.AnonymousID) + overhead
	for i := range c.Traits {
		size += len(c.Traits[i].Path) + len(c.Traits[i].Text) + overhead
	}
	return size
}

// CloneIdentify copies a call, so that it outlives the next use of its decoder.
func CloneIdentify(c *person.IdentifyCall) person.IdentifyCall {
	clone := person.IdentifyCall{
		UserID:      bytes.Clone(c.UserID),
		AnonymousID: bytes.Clone(c.AnonymousID),
		Time:        c.Time,
		Source:      c.Source,
		Traits:      slices.Clone(c.Traits),
	}
	for i := range clone.Traits {
		clone.Traits[i].Text = bytes.Clone(clone.Traits[i].Text)
	}
	return clone
}

// IdentifyEntry gathers identify calls for one log entry.
type IdentifyEntry struct {
	Calls []person.IdentifyCall
	Index []int // position of each call in the body
	size  int
}

// Put adds a call, which the entry keeps. If the entry is full, it calls store with the earlier calls first.
func (e *IdentifyEntry) Put(c person.IdentifyCall, index int, store func(*IdentifyEntry) error) error {
	size := identifyLogBytes(&c)
	if len(e.Calls) >= maxIdentifyEntryCalls || e.size+size > maxIdentifyEntryBytes {
		if err := e.Flush(store); err != nil {
			return err
		}
	}
	e.Calls = append(e.Calls, c)
	e.Index = append(e.Index, index)
	e.size += size
	return nil
}

// Flush calls store with the calls, if there are any, and forgets them.
func (e *IdentifyEntry) Flush(store func(*IdentifyEntry) error) error {
	if len(e.Calls) == 0 {
		return nil
	}
	err := store(e)
	clear(e.Calls)
	e.Calls = e.Calls[:0]
	e.Index = e.Index[:0]
	e.size = 0
	return err
}
