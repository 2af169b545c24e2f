// Package privacy keeps the requests of people about their own data: to see, correct or delete it, or to object to its use. Each has a
// deadline. A finished deletion gets a signed certificate.
//
// Requests are documents. That of a deletion forgets the id of the user as soon as the user is deleted.
package privacy

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/go-json-experiment/json"

	"spoor/server/core/api"
	"spoor/server/ingestion/governance"
)

// DocumentKind is the kind of the documents that hold requests.
const DocumentKind = "privacy_request"

// Kinds of requests, after the rights in the GDPR.
const (
	Access      = "access"      // a copy of all data
	Correction  = "correction"  // of wrong data
	Deletion    = "deletion"    //
	Objection   = "objection"   // to the use for some purposes
	Restriction = "restriction" // of the use until a question is answered
)

// States of requests.
const (
	Open    = "open"
	Done    = "done"
	Refused = "refused"
)

// Limits.
const (
	MaxRequests  = 5000 // the oldest finished ones make room
	maxTextBytes = 1000
	maxUserBytes = 1024
	answerWithin = 1 // month, after article 12 of the GDPR
)

// Request is a request of a person.
type Request struct {
	ID   string `json:"id,omitzero"` // from the name of the document
	Kind string `json:"kind"`
	User string `json:"user,omitzero"` // "" once the user was deleted
	// Reference is the number of the request elsewhere, such as that of a ticket. It stays, so it must not name the person.
	Reference string    `json:"reference,omitzero"`
	Received  time.Time `json:"received"`
	Due       time.Time `json:"due"`
	State     string    `json:"state"`
	Note      string    `json:"note,omitzero"` // why it was refused, or what was done
	By        string    `json:"by,omitzero"`   // who finished it
	Finished  time.Time `json:"finished,omitzero"`
	Erasure   string    `json:"erasure,omitzero"` // ID of the deletion request
}

// Store stores documents.
type Store interface {
	PutDocument(ctx context.Context, kind, name string, value []byte) (index uint64, err error)
	DeleteDocument(ctx context.Context, kind, name string) (found bool, index uint64, err error)
	Document(kind, name string) (governance.Document, bool)
	Documents(kind string) []governance.Document
}

// Options configure the API.
type Options struct {
	Random io.Reader
	// Knows reports whether there is a user with an ID.
	Knows func(user string) bool
	// Delete deletes a user with all events, and returns the ID of the deletion request.
	Delete func(c *api.Request, user, reference string) (erasure string, err error)
	// Erasure returns the state of a deletion request.
	Erasure func(id string) (governance.ErasureStatus, error)
	// Destinations names the other systems that events are forwarded to.
	Destinations func() []string
}

// API handles requests.
type API struct {
	store   Store
	opts    Options
	writing sync.Mutex
}

// New returns the API for a store.
func New(store Store, opts Options) *API { return &API{store: store, opts: opts} }

func read(d governance.Document) (*Request, error) {
	var r Request
	if err := json.Unmarshal(d.Value, &r); err != nil {
		return nil, fmt.Errorf("read privacy request %s: %w", d.Name, err)
	}
	r.ID = d.Name
	return &r, nil
}

func (a *API) find(id string) (*Request, error) {
	d, ok := a.store.Document(DocumentKind, id)
	if !ok {
		return nil, api.Fail(http.StatusNotFound, "not_found", "there is no privacy request %.60q", id)
	}
	return read(d)
}

func (a *API) put(c *api.Request, r *Request) error {
	stored := *r
	stored.ID = ""
	value, err := json.Marshal(stored)
	if err != nil {
		return err
	}
	c.Index, err = a.store.PutDocument(c.Context, DocumentKind, r.ID, value)
	return err
}

// List returns the requests: open ones first, by their deadline, then finished ones, newest first.
func (a *API) List(*api.Request) (any, error) {
	list := []*Request{}
	for _, d := range a.store.Documents(DocumentKind) {
		r, err := read(d)
		if err != nil {
			return nil, err
		}
		list = append(list, r)
	}
	slices.SortFunc(list, func(a, b *Request) int {
		if isOpen := a.State == Open; isOpen != (b.State == Open) {
			return map[bool]int{true: -1, false: 1}[isOpen]
		}
		return cmp.Or(b.Finished.Compare(a.Finished), a.Due.Compare(b.Due), cmp.Compare(a.ID, b.ID))
	})
	return map[string][]*Request{"requests": list}, nil
}

// Create stores a new request.
func (a *API) Create(c *api.Request) (any, error) {
	var r Request
	var body struct {
		Kind      string    `json:"kind"`
		User      string    `json:"user"`
		Reference string    `json:"reference"`
		Received  time.Time `json:"received"`
	}
	if err := json.Unmarshal(c.Body, &body, json.RejectUnknownMembers(true)); err != nil {
		return nil, api.Fail(http.StatusBadRequest, "bad_privacy_request", `the body must be like {"kind":"access","user":"u1"}: %.200s`, err)
	}
	r = Request{Kind: body.Kind, User: body.User, Reference: body.Reference, Received: body.Received, State: Open}
	if r.Received.IsZero() {
		r.Received = c.Now
	}
	switch {
	case !slices.Contains([]string{Access, Correction, Deletion, Objection, Restriction}, r.Kind):
		return nil, api.Fail(http.StatusBadRequest, "bad_privacy_request", "unknown kind %.40q; use access, correction, deletion, objection or restriction", r.Kind)
	case !api.IsLine(r.User, 1, maxUserBytes):
		return nil, api.Fail(http.StatusBadRequest, "bad_privacy_request", "name the user by ID")
	case !api.IsLine(r.Reference, 0, maxTextBytes):
		return nil, api.Fail(http.StatusBadRequest, "bad_privacy_request", "the reference must be one line of at most %d bytes", maxTextBytes)
	case r.Received.After(c.Now.Add(24 * time.Hour)):
		return nil, api.Fail(http.StatusBadRequest, "bad_privacy_request", "the request cannot have arrived in the future")
	case !a.opts.Knows(r.User):
		return nil, api.Fail(http.StatusNotFound, "not_found", "no user has the ID %.100q; look for other ids of the person on the page Users", r.User)
	}
	r.Received = r.Received.UTC().Truncate(time.Second)
	r.Due = r.Received.AddDate(0, answerWithin, 0)
	var id [8]byte
	if _, err := io.ReadFull(a.opts.Random, id[:]); err != nil {
		return nil, err
	}
	r.ID = hex.EncodeToString(id[:])
	a.writing.Lock()
	defer a.writing.Unlock()
	if err := a.makeRoom(c); err != nil {
		return nil, err
	}
	return &r, a.put(c, &r)
}

// makeRoom deletes the oldest finished request if there are too many.
func (a *API) makeRoom(c *api.Request) error {
	all := a.store.Documents(DocumentKind)
	if len(all) < MaxRequests {
		return nil
	}
	var oldest *Request
	for _, d := range all {
		if r, err := read(d); err == nil && r.State != Open && (oldest == nil || r.Finished.Before(oldest.Finished)) {
			oldest = r
		}
	}
	if oldest == nil {
		return api.Fail(http.StatusConflict, "too_many_documents", "there are %d open privacy requests, which is the limit", len(all))
	}
	_, _, err := a.store.DeleteDocument(c.Context, DocumentKind, oldest.ID)
	return err
}

// ForgetDeleted removes users who were deleted from their requests, and finishes those.
func (a *API) ForgetDeleted(c *api.Request) error {
	a.writing.Lock()
	defer a.writing.Unlock()
	return a.forgetDeleted(c, "")
}

// forgetDeleted leaves out the request with the ID except. The caller holds writing.
func (a *API) forgetDeleted(c *api.Request, except string) error {
	for _, d := range a.store.Documents(DocumentKind) {
		r, err := read(d)
		if err != nil || r.ID == except || r.User == "" || a.opts.Knows(r.User) {
			continue
		}
		r.User = ""
		if r.State == Open {
			r.State, r.Note, r.By = Done, "the user was deleted", c.Caller
			r.Finished = c.Now.UTC().Truncate(time.Second)
		}
		if err := a.put(c, r); err != nil {
			return err
		}
	}
	return nil
}

// Finish ends a request. It deletes the user of a deletion request; what other requests ask for is done before.
func (a *API) Finish(c *api.Request) (any, error) {
	var body struct {
		Refuse bool   `json:"refuse"`
		Note   string `json:"note"`
	}
	if len(c.Body) > 0 {
		if err := json.Unmarshal(c.Body, &body, json.RejectUnknownMembers(true)); err != nil {
			return nil, api.Fail(http.StatusBadRequest, "bad_privacy_request", `the body must be like {"note":"sent by post"}: %.200s`, err)
		}
	}
	a.writing.Lock()
	defer a.writing.Unlock()
	r, err := a.find(c.Name)
	switch {
	case err != nil:
		return nil, err
	case r.State != Open:
		return nil, api.Fail(http.StatusConflict, "finished", "this request was finished on %s", r.Finished.Format(time.DateOnly))
	case !api.IsLine(body.Note, 0, maxTextBytes):
		return nil, api.Fail(http.StatusBadRequest, "bad_privacy_request", "the note must be one line of at most %d bytes", maxTextBytes)
	case body.Refuse && body.Note == "":
		return nil, api.Fail(http.StatusBadRequest, "bad_privacy_request", "say in the note why the request is refused; the person has a right to know")
	}
	if r.Kind == Deletion && !body.Refuse {
		if r.Erasure, err = a.opts.Delete(c, r.User, cmp.Or(r.Reference, r.ID)); err != nil {
			return nil, err
		}
		if err := a.forgetDeleted(c, r.ID); err != nil {
			return nil, err
		}
		r.User = ""
	}
	r.State = Done
	if body.Refuse {
		r.State = Refused
	}
	r.Note = body.Note
	r.By = c.Caller
	r.Finished = c.Now.UTC().Truncate(time.Second)
	return r, a.put(c, r)
}
