// Package erasure defines what is deleted: persons, events that match a condition, fields, and
// events beyond the retention time.
//
// A deletion is a log entry. As soon as it is applied, queries leave out its rows (Set.Mask).
// Compaction then rewrites the files that contain them; Set says what to remove. Only the eventId
// of a deleted event remains, so that it is recognized as a duplicate if it is sent again.
package erasure

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"

	"spoor/engine/query/parser"
	"spoor/engine/value"
	"spoor/segment/batch"
)

// Kind is what a request deletes.
type Kind string

// Kinds of requests.
const (
	Person    Kind = "person"    // a user: events, ids and traits; later events are rejected until it is allowed again
	History   Kind = "history"   // the events of a user, but not the user
	Anonymise Kind = "anonymise" // the ids and traits of a user, and Fields of its events; the events remain
	Events    Kind = "events"    // events by name, condition and time
	Field     Kind = "field"     // Fields of all events, or of events with some names
	Allow     Kind = "allow"     // nothing: accept new events of a deleted user again, and links of an unlinked one
	Unlink    Kind = "unlink"    // the links between a user and AnonymousID, or all its devices; the events remain
)

// Limits of a request.
const (
	MaxIDBytes     = 128
	MaxUserBytes   = 1024
	MaxNames       = 100 // number of event names or fields
	MaxWhereBytes  = 16 << 10
	MaxReference   = 256
	maxNameBytes   = 256
	earliest       = "1900-01-01"
	latest         = "2199-12-31"
	noUpperBoundTo = batch.MaxTime + 1
)

// Request is a deletion request.
type Request struct {
	ID   string `json:"id"`
	Kind Kind   `json:"kind"`
	// User is a userId, or the anonymousId of a visitor who never signed in. It is required by the
	// kinds about a user.
	User string `json:"user,omitempty"`
	// AnonymousID is the device to unlink; empty means all. Only for the kind unlink.
	AnonymousID string `json:"anonymousId,omitempty"`
	// Events are event names, for the kinds events and field. Empty means all.
	Events []string `json:"events,omitempty"`
	// Where is a condition of the query language on the event's own fields. From and To limit the
	// event time, To exclusive. Only for the kind events.
	Where string `json:"where,omitempty"`
	From  string `json:"from,omitempty"`
	To    string `json:"to,omitempty"`
	// Fields are properties.x or context.x, including nested fields. Only for the kinds field and
	// anonymise.
	Fields []string `json:"fields,omitempty"`
	// Reference is chosen by the caller, for example a ticket number.
	Reference string `json:"reference,omitempty"`
	// At is the time of the request in microseconds since the Unix epoch.
	At int64 `json:"at"`
	// Version is what the request means: 0, WhereVersion or DeviceVersion. It never changes for a stored request.
	Version int `json:"version,omitzero"`
}

// WhereVersion is the version of new conditions. Before it, an object counted as missing, and whole numbers
// beyond 2^63 were equal if their nearest float64 was.
const WhereVersion = 2

// DeviceVersion is the version of new requests to unlink a single device. Before it, events of the device stayed with the user if
// they had any userId, even a placeholder that was unlinked itself.
const DeviceVersion = 3

// Current returns the request with the current version.
func (r *Request) Current() *Request {
	current := *r
	switch {
	case r.Kind == Unlink && r.AnonymousID != "":
		current.Version = DeviceVersion
	case r.Kind == Unlink || r.Where != "":
		current.Version = WhereVersion
	default:
		current.Version = 0
	}
	return &current
}

// ErrRequest is wrapped if a request is invalid.
var ErrRequest = errors.New("invalid deletion request")

func refuse(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrRequest, fmt.Sprintf(format, args...))
}

var idForm = regexp.MustCompile(`^[A-Za-z0-9_-]+$`)

// Check validates a request before it is proposed.
func (r *Request) Check() error {
	if len(r.ID) > MaxIDBytes || !idForm.MatchString(r.ID) {
		return refuse("id must have 1 to %d letters, digits, - or _", MaxIDBytes)
	}
	if len(r.Reference) > MaxReference {
		return refuse("reference is longer than %d bytes", MaxReference)
	}
	about := map[Kind]bool{Person: true, History: true, Anonymise: true, Allow: true, Unlink: true}[r.Kind]
	switch {
	case !about && r.Kind != Events && r.Kind != Field:
		return refuse("unknown kind %q; use person, history, anonymise, unlink, events, field or allow", r.Kind)
	case about && (r.User == "" || len(r.User) > MaxUserBytes):
		return refuse("user must have 1 to %d bytes", MaxUserBytes)
	case r.AnonymousID != "" && (r.Kind != Unlink || len(r.AnonymousID) > MaxUserBytes):
		return refuse("anonymousId is only allowed for kind unlink, with at most %d bytes", MaxUserBytes)
	case !about && r.User != "":
		return refuse("user is not allowed for kind %s; omit it, or use kind person or history", r.Kind)
	case r.Kind != Events && (r.Where != "" || r.From != "" || r.To != ""):
		return refuse("where, from and to are only allowed for kind events")
	case r.Kind != Events && r.Kind != Field && len(r.Events) > 0:
		return refuse("events is only allowed for kinds events and field")
	case r.Kind != Field && r.Kind != Anonymise && len(r.Fields) > 0:
		return refuse("fields is only allowed for kinds field and anonymise")
	case r.Kind == Field && len(r.Fields) == 0:
		return refuse("fields is empty; name properties.x or context.x")
	case r.Kind == Events && len(r.Events) == 0 && r.Where == "" && r.From == "" && r.To == "":
		return refuse("this would delete all events; give event names, a condition or a time range")
	case r.Version != 0 && r.Version != WhereVersion && r.Version != DeviceVersion:
		return refuse("unknown version %d of the request", r.Version)
	case len(r.Events) > MaxNames || len(r.Fields) > MaxNames || len(r.Where) > MaxWhereBytes:
		return refuse("at most %d events and fields, and %d bytes of condition are allowed", MaxNames, MaxWhereBytes)
	}
	if slices.ContainsFunc(r.Events, func(name string) bool { return name == "" || len(name) > maxNameBytes }) {
		return refuse("an event name must have 1 to %d bytes", maxNameBytes)
	}
	_, err := r.compile()
	return err
}

// Record is what is kept about a request. It contains no ids of the user.
type Record struct {
	Request
	// Index is the log index at which the request became effective.
	Index uint64 `json:"index"`
	// Known is false if no user had the id. IDs is the number of the user's ids.
	Known bool `json:"known,omitzero"`
	IDs   int  `json:"ids,omitzero"`
	// Letters is the number of dead letters deleted with it.
	DeadLetters int `json:"letters,omitzero"`
	// Ordinals are those of the user's rows.
	Ordinals []uint32 `json:"ordinals,omitempty"`
}

// maxOrdinals is the maximum number of ordinals in a record. Users with more are deleted all the
// same, but their rows are not counted. An anonymized user with Fields needs all of them.
const maxOrdinals = 1000

// NewRecord returns the record of an applied request.
func NewRecord(r *Request, index uint64, known bool, ids int, ordinals []uint32) *Record {
	out := &Record{Request: *r, Index: index, Known: known, IDs: ids}
	out.User = ""
	out.AnonymousID = ""
	if len(ordinals) <= maxOrdinals || r.Kind == Anonymise && len(r.Fields) > 0 {
		out.Ordinals = slices.Clone(ordinals)
	}
	return out
}

// Parse decodes a request from the log.
func Parse(b []byte) (*Request, error) {
	r := &Request{}
	if err := json.Unmarshal(b, r); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrRequest, err)
	}
	return r, r.Check()
}

// parsed is a request with its strings parsed.
type parsed struct {
	where    parser.Expr
	from, to int64 // microseconds, to exclusive
	paths    []string
}

func (r *Request) compile() (*parsed, error) {
	p := &parsed{}
	for _, f := range r.Fields {
		path, err := columnPath(f)
		if err != nil {
			return nil, err
		}
		p.paths = append(p.paths, path)
	}
	if r.Kind != Events {
		return p, nil
	}
	var err error
	if p.from, err = moment("from", r.From, earliest); err != nil {
		return nil, err
	}
	if p.to, err = moment("to", r.To, ""); err != nil {
		return nil, err
	}
	if p.from >= p.to {
		return nil, refuse("from is not before to")
	}
	if r.Where == "" {
		return p, nil
	}
	// Put the condition in parentheses on lines of its own, so that it cannot be anything else.
	q, err := parser.Parse("events of any where (\n" + r.Where + "\n)")
	if err != nil {
		return nil, refuse("where: %v", err)
	}
	p.where = q.Where
	return p, ownFields(q.Where)
}

// columnPath returns the column of a field in an event's JSON.
func columnPath(field string) (string, error) {
	q, err := parser.Parse("top " + field + " of any")
	if err != nil || q.Top.Field.Scope != parser.ScopeProperty && q.Top.Field.Scope != parser.ScopeContext {
		return "", refuse("%.100q is not an event field; write properties.x or context.x", field)
	}
	return q.Top.Field.Path, nil
}

// moment parses a date or time. The default time zone is UTC.
func moment(name, str, otherwise string) (int64, error) {
	if str == "" {
		if otherwise == "" {
			return noUpperBoundTo, nil
		}
		str = otherwise
	}
	if t, ok := value.ParseTime(str); ok && t.Micros >= batch.MinTime && t.Micros <= noUpperBoundTo {
		return t.Micros, nil
	}
	return 0, refuse("invalid %s; write 2026-05-01 or 2026-05-01T10:30:00Z", name)
}

// ownFields checks that a condition uses only the event's own fields, because its person can change
// before the row is rewritten.
func ownFields(e parser.Expr) error {
	check := func(f *parser.Field) error {
		if f.IsComputed() { // nodes with an older version cannot read it
			return refuse("where: deletions need a field as it was sent, but %s is computed", f)
		}
		switch f.Scope {
		case parser.ScopeUser, parser.ScopeUserID, parser.ScopeAnonymousID:
			return refuse("where: %s belongs to a person; to delete a person's events use kind history or person", f)
		}
		return nil
	}
	switch e := e.(type) {
	case *parser.And:
		return each(e.Terms)
	case *parser.Or:
		return each(e.Terms)
	case *parser.Not:
		return ownFields(e.Term)
	case *parser.Compare:
		return check(&e.Field)
	case *parser.In:
		return check(&e.Field)
	case *parser.Match:
		if e.IgnoreCase { // nodes with an older version cannot read it
			return refuse("where: `ignoring case` is not supported in deletions; use matches \"(?i)...\"")
		}
		return check(&e.Field)
	case *parser.Exists:
		return check(&e.Field)
	case *parser.InCohort:
		return refuse("where: a cohort consists of persons; to delete a person's events use kind history or person")
	}
	return nil
}

func each(terms []parser.Expr) error {
	for _, t := range terms {
		if err := ownFields(t); err != nil {
			return err
		}
	}
	return nil
}
