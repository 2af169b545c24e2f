// Package api has what the HTTP API consists of besides its server: requests and errors for handlers that do
// not know about HTTP, the OpenAPI description, and the lists of error codes and metrics in
// the documentation.
//
// On the path of an event or query, package httpd turns an HTTP request into a Request, calls the handler,
// and encodes the value that it returns.
//
// The server uses two JSON libraries. Requests and responses are read and written with
// github.com/go-json-experiment/json, which rejects duplicate names and invalid UTF-8. Query results and the
// reports of operations are types of lower layers with tags for encoding/json; they are written with that,
// because the other library would omit other members and clients rely on the bytes.
package api

import (
	"cmp"
	"context"
	"net/http"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"github.com/go-json-experiment/json"

	"spoor/engine/event"
)

// Request is one request to a handler.
type Request struct {
	Context context.Context // for writes: it does not end when the client leaves
	Reading context.Context // for reads: it ends when the client leaves
	Name    string          // the parameter in the path
	Arg     func(name string) string
	// IfMatch and IfNoneMatch are the headers; "" for no condition. See CheckVersion.
	IfMatch, IfNoneMatch string
	Body                 []byte // valid until the handler returns
	Now                  time.Time
	Caller               string // name of the member or key; "" without one
	Member               string // ID of the member; "" for a key
	// Creator is the ID of the member who answers for what the request creates: the caller, or who created the key.
	Creator string
	KeyID   string // of a key that can be revoked; "" for other callers
	IsAdmin bool   // the caller has the rights of an admin, such as to publish
	IsOwner bool   // the caller can manage owners
	Session string // ID of the member's session
	// Restriction is what the caller must not see; nil if there is none.
	Restriction *Restriction
	Address     netip.Addr
	Page        string // origin of the dashboard that sent the request, such as https://spoor.shop.example
	Limits      event.Limits

	// The handler can set these for the response.
	Index uint64 // log entry of a write
	// Version becomes the ETag: the log index of the last change of a document, or 0 for settings that have their defaults.
	Version *uint64
}

// Restriction is what a custom role hides from a member, besides single persons and events.
type Restriction struct {
	Role       string
	MinPersons int                    // hides numbers about fewer persons; 0 shows all
	Hides      func(path string) bool // reports whether a field is hidden
}

// Grant is something that gives access, and that outlasts the role of the member who created it.
type Grant struct {
	Kind          string `json:"kind"` // such as "admin key" or "public link"
	Name          string `json:"name"`
	Project       string `json:"project,omitzero"` // "" for the project of the request
	Path          string `json:"path"`             // in that project; DELETE revokes it
	Creator       string `json:"creator"`          // ID of the member
	ManagesOwners bool   `json:"-"`
}

// Deleted is the response to a deletion.
var Deleted = map[string]bool{"deleted": true}

// Raw is a response that is sent as it is, instead of being encoded as JSON.
type Raw struct {
	ContentType string // "" for JSON
	Body        []byte
}

// ETag returns the entity tag of a version.
func ETag(version uint64) string { return `"` + strconv.FormatUint(version, 10) + `"` }

// CheckVersion evaluates If-Match and If-None-Match (RFC 9110, section 13.1) for the current version of what the path names, which
// is 0 if that does not exist. Weak tags count, because proxies that compress responses make tags weak.
func (r *Request) CheckVersion(noun string, version uint64) error {
	matches := func(header string) bool {
		for tag := range strings.SplitSeq(header, ",") {
			if tag = strings.TrimPrefix(strings.TrimSpace(tag), "W/"); tag == ETag(version) || tag == "*" && version != 0 {
				return true
			}
		}
		return false
	}
	switch {
	case matches(r.IfNoneMatch):
		return Fail(http.StatusPreconditionFailed, "name_taken", "the %s %.100q already exists; nothing was changed", noun, r.Name)
	case r.IfMatch == "" || matches(r.IfMatch):
		return nil
	case version == 0:
		return Fail(http.StatusPreconditionFailed, "changed", "the %s %.100q no longer exists; nothing was changed", noun, r.Name)
	}
	return Fail(http.StatusPreconditionFailed, "changed",
		"the %s %.100q was changed by somebody else (now %s, expected %.40s); read it again before you change it", noun, r.Name, ETag(version), r.IfMatch)
}

// ReadJSON decodes a small body. It ignores unknown members unless opts say otherwise.
func ReadJSON(data []byte, into any, opts ...json.Options) error {
	if err := json.Unmarshal(data, into, opts...); err != nil {
		return Fail(http.StatusBadRequest, "malformed_json", "the body is not the expected JSON object: %.200s",
			err)
	}
	return nil
}

// Decode decodes a body that must have no unknown members. Otherwise, the response has the code, and begins with what is expected.
func Decode(body []byte, into any, code, expected string) error {
	if err := json.Unmarshal(body, into, json.RejectUnknownMembers(true)); err != nil {
		return Fail(http.StatusBadRequest, code, "%s: %.200s", expected, err)
	}
	return nil
}

// DecodeOptional is Decode for a body that can be empty.
func DecodeOptional(body []byte, into any, code, expected string) error {
	if len(body) == 0 {
		return nil
	}
	return Decode(body, into, code, expected)
}

// ReadCount reads a URL parameter that is a number from 1 to most, or missing. code is that of the error.
func ReadCount(name, given string, missing, most int, code string) (int, error) {
	n, err := strconv.Atoi(cmp.Or(given, strconv.Itoa(missing)))
	if err != nil || n < 1 || n > most {
		return 0, Fail(http.StatusBadRequest, code, "%s must be a number from 1 to %d", name, most)
	}
	return n, nil
}
