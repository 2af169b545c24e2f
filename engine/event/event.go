// Package event decodes events from JSON into batches, and encodes them as JSON equal to what was
// sent.
//
// A Decoder validates and splits events in a single pass: each leaf of properties and context
// becomes a value of the column (path, kind). What columns cannot express, such as the spelling of
// the timestamp and members that were null or empty, goes into the row's shape. AppendJSON is the
// inverse, for queries and exports.
//
// The decoder accepts valid JSON (RFC 8259) in UTF-8 with unique member names and no lone
// surrogates, within Limits. Numbers beyond a float64 are rejected. With Limits.Repair, it changes
// values that break these rules, so that one odd value does not lose an event.
package event

import "fmt"

// Limits of an event. Sizes are bytes after unescaping, unless stated otherwise.
type Limits struct {
	EventBytes    int // the event's JSON, including white space
	Depth         int // nested objects and arrays, including the event itself
	Keys          int // column values: leaves of properties and context, and other members
	KeyBytes      int // a member name
	NameBytes     int // eventName
	IDBytes       int // eventId
	PersonIDBytes int // userId, anonymousId
	StringBytes   int // a string value of a column
	NumberBytes   int // the text of a number
	// Placeholders are ids that link nothing; nil means none.
	Placeholders *PlaceholderIDs
	// Repair stores events with invalid values instead of rejecting them, see Repairs.
	Repair bool
}

// DefaultLimits returns the documented limits.
func DefaultLimits() Limits {
	return Limits{
		EventBytes:    1 << 20,
		Depth:         64,
		Keys:          1000,
		KeyBytes:      256,
		NameBytes:     256,
		IDBytes:       256,
		PersonIDBytes: 1024,
		StringBytes:   64 << 10,
		NumberBytes:   1024,
	}
}

// ExportLimits are DefaultLimits for events that Spoor has written itself. They have more members than
// were sent, and some characters take three times as many bytes.
func ExportLimits() Limits {
	l := DefaultLimits()
	l.EventBytes *= 4
	return l
}

// Maximum values of Limits, which the storage formats can hold.
const (
	maxDepth    = 512 // the decoder is recursive
	maxKeys     = 4096
	maxKeyBytes = 500 // so that a path of two parts fits in batch.MaxPathBytes, even if every byte is escaped
	maxIDBytes  = 1<<16 - 1
)

func (l Limits) bounded() Limits {
	l.Depth = min(l.Depth, maxDepth)
	l.Keys = min(l.Keys, maxKeys)
	l.KeyBytes = min(l.KeyBytes, maxKeyBytes)
	l.IDBytes = min(l.IDBytes, maxIDBytes)
	return l
}

// Reject says why an event or a body was rejected.
type Reject struct {
	Code    string // one of the Code constants
	Message string // what is wrong, where, and what to do; valid UTF-8
	Offset  int    // position of the error in the input
}

func (r *Reject) Error() string {
	return fmt.Sprintf("%s: %s (byte %d)", r.Code, r.Message, r.Offset)
}

// NoConsent returns the rejection of an event or identify call whose person did not consent.
func NoConsent() *Reject {
	return &Reject{Code: CodeNoConsent, Message: "the person has not consented; nothing was stored"}
}

// Error codes are part of the API and must not change.
const (
	CodeMalformed     = "malformed_json"
	CodeInvalidUTF8   = "invalid_utf8"
	CodeDuplicateKey  = "duplicate_key"
	CodeNotObject     = "not_an_object"
	CodeTooDeep       = "too_deep"
	CodeTooManyKeys   = "too_many_keys"
	CodeKeyTooLong    = "key_too_long"
	CodeStringTooLong = "string_too_long"
	CodeNumberTooLong = "number_too_long"
	CodeNumberRange   = "number_out_of_range"
	CodeEventTooLarge = "event_too_large"
	CodeMissingName   = "missing_event_name"
	CodeBadName       = "bad_event_name"
	CodeMissingPerson = "missing_person"
	CodeBadPerson     = "bad_person_id"
	CodeBadEventID    = "bad_event_id"
	CodeBadTimestamp  = "bad_timestamp"
	CodeBadProperties = "bad_properties"
	CodeNoConsent     = "no_consent"        // dropped by a Governor; not an error of the client
	CodeNotAllowed    = "event_not_allowed" // by Decoder.Restrict
	CodeUnverified    = "unverified_user"   // by Decoder.Verify
	CodeBatchFull     = "batch_full"        // call Seal and add the event again
)
