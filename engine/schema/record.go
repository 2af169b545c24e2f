package schema

import (
	"fmt"
	"slices"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
)

// Kind is the kind of the documents that hold schemas. Their name is the event name.
const Kind = "schema"

// Mode is how strictly a schema is applied.
type Mode string

// Modes.
const (
	Off     Mode = "off"     // not applied
	Observe Mode = "observe" // violations are counted and tagged
	Enforce Mode = "enforce" // violating events become dead letters
)

// Valid reports whether m is a known mode.
func (m Mode) Valid() bool { return m == Off || m == Observe || m == Enforce }

// Record holds the schema versions of an event name.
type Record struct {
	Mode Mode `json:"mode"`
	// Versions are in ascending order; the last one is current. The oldest are dropped when the
	// record would exceed maxVersions or maxRecordBytes.
	Versions []Version `json:"versions"`
}

// Version is a schema version.
type Version struct {
	Version int            `json:"version"`
	At      time.Time      `json:"at"`
	Schema  jsontext.Value `json:"schema"`
}

const (
	maxVersions    = 100
	maxRecordBytes = 200 << 10 // a document can have 256 KiB
)

// ReadRecord decodes a document.
func ReadRecord(value []byte) (*Record, error) {
	r := &Record{}
	if err := json.Unmarshal(value, r); err != nil {
		return nil, fmt.Errorf("read schema versions: %w", err)
	}
	return r, nil
}

// Trim drops the oldest versions that do not fit in a document.
func (r *Record) Trim() {
	size := 0
	for i := len(r.Versions) - 1; i >= 0; i-- {
		size += len(r.Versions[i].Schema) + 100
		if i < len(r.Versions)-1 && (size > maxRecordBytes || len(r.Versions)-i > maxVersions) {
			r.Versions = r.Versions[i+1:]
			break
		}
	}
}

// Last returns the current version, or nil.
func (r *Record) Last() *Version {
	if len(r.Versions) == 0 {
		return nil
	}
	return &r.Versions[len(r.Versions)-1]
}

// Find returns a version by number, or nil.
func (r *Record) Find(version int) *Version {
	i := slices.IndexFunc(r.Versions, func(v Version) bool { return v.Version == version })
	if i < 0 {
		return nil
	}
	return &r.Versions[i]
}

// Put adds a version and returns it, or the current one if that is equal. If the compatibility
// forbids it, it adds nothing and returns the breaking changes.
func (r *Record) Put(event string, text jsontext.Value, compatibility Compatibility,
	at time.Time,
) (v *Version, breaks []Change, err error) {
	number := 1
	last := r.Last()
	if last != nil {
		number = last.Version + 1
	}
	next, err := Compile(event, number, text)
	if err != nil {
		return nil, nil, err
	}
	text = slices.Clone(text)
	if err := text.Compact(); err != nil {
		return nil, nil, &Error{Root, err.Error()}
	}
	if last != nil {
		if string(last.Schema) == string(text) {
			return last, nil, nil
		}
		old, err := Compile(event, last.Version, last.Schema)
		if err != nil {
			return nil, nil, err
		}
		if breaks := compatibility.Breaks(Compare(old, next)); len(breaks) > 0 {
			return nil, breaks, nil
		}
	}
	r.Versions = append(r.Versions, Version{number, at.UTC().Truncate(time.Millisecond), text})
	return r.Last(), nil, nil
}
