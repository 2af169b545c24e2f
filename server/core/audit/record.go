// Package audit writes the audit log: who did what, when and from where.
//
// Package server gives it a record for each request that changes something or shows single users. The
// record of a change is in the same log entry as the change (pending.go), so that neither is stored
// without the other. Others wait for up to a second and share an entry (log.go). Floods are counted
// instead of listed (repeats.go). The engine chains the records and keeps them on all nodes. search.go
// reads them, and forward.go copies them to files and syslog.
package audit

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"spoor/engine/audit"
)

// Record says who did what. It contains no personal data of users: only hashes of their ids.
type Record struct {
	Time    Time   `json:"time"`
	Action  string `json:"action"` // such as dashboard.delete
	Actor   Actor  `json:"actor"`
	Address string `json:"address,omitempty"` // of the client
	Object  string `json:"object,omitempty"`  // name of what it is about
	Title   string `json:"title,omitempty"`   // title of the object
	User    string `json:"user,omitempty"`    // the user that it is about, see Log.Pseudonym
	New     bool   `json:"new,omitempty"`     // the object did not exist
	// Changes names what is different, without values.
	Changes []string `json:"changes,omitempty"`
	Role    string   `json:"role,omitempty"` // role of the member, or kind of the key, that was changed
	Outcome Outcome  `json:"outcome"`
	Error   string   `json:"error,omitempty"` // code of the error
	// Count is set if the record stands for several like it, which came from Since to Time.
	Count int    `json:"count,omitempty"`
	Since *Time  `json:"since,omitempty"`
	Node  string `json:"node,omitempty"` // that served the request

	userID string // until it becomes User
}

// Outcome of a request.
type Outcome string

// Outcomes.
const (
	OK     Outcome = "ok"
	Denied Outcome = "denied" // 401 or 403
	Failed Outcome = "failed"
)

// Actor is who sent a request.
type Actor struct {
	Kind string `json:"kind"`
	ID   string `json:"id,omitempty"`
	Name string `json:"name,omitempty"`
}

// Name is how people know a member. Records have the ID only.
type Name struct{ ID, Name, Email string }

// Kinds of actors.
const (
	Key     = "key"
	Person  = "person"
	Local   = "local"   // a server without keys, which only this machine can reach
	Link    = "link"    // a visitor with a public link
	Unknown = "unknown" // without a valid key
	System  = "system"  // the server itself
)

// Time is written in UTC with milliseconds.
type Time time.Time

const timeLayout = "2006-01-02T15:04:05.000Z"

// MarshalText implements encoding.TextMarshaler.
func (t Time) MarshalText() ([]byte, error) {
	return time.Time(t).UTC().AppendFormat(nil, timeLayout), nil
}

// UnmarshalText implements encoding.TextUnmarshaler.
func (t *Time) UnmarshalText(text []byte) error { return (*time.Time)(t).UnmarshalText(text) }

const (
	maxTextBytes   = 256
	maxChanges     = 50
	maxChangeBytes = 64
)

// shorten bounds a text to a number of bytes. Control characters need no care here, because JSON escapes them.
func shorten(text string, limit int) string {
	text = strings.ToValidUTF8(text, "\uFFFD")
	if len(text) <= limit {
		return text
	}
	end := limit
	for !utf8.RuneStart(text[end]) {
		end--
	}
	return text[:end] + "…"
}

// encode returns the record for the engine.
func (r *Record) encode() (audit.Record, error) {
	for _, text := range []*string{&r.Object, &r.Title, &r.Role, &r.Actor.ID, &r.Actor.Name, &r.Address} {
		*text = shorten(*text, maxTextBytes)
	}
	r.Changes = slices.Clone(r.Changes[:min(len(r.Changes), maxChanges)]) // other records share them
	for i := range r.Changes {
		r.Changes[i] = shorten(r.Changes[i], maxChangeBytes)
	}
	text, err := json.Marshal(r)
	if len(text) > audit.MaxRecordBytes { // escapes make text up to six times as long
		r.Changes = nil
		text, err = json.Marshal(r)
	}
	if err != nil {
		return audit.Record{}, fmt.Errorf("encode a record of the audit log: %w", err)
	}
	return audit.Record{Time: time.Time(r.Time).UnixMicro(), JSON: text}, nil
}
