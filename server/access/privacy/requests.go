// Package privacy keeps the requests of people about their own data: to see, correct or delete it, or to object to its use. Each has a
// deadline. A finished deletion gets a signed certificate.
//
// Requests are documents. That of a deletion forgets the id of the user as soon as the user is deleted.
package privacy

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"sync"
	"time"

	"spoor/server/access/erasures"
	"spoor/server/analytics/queries"
	"spoor/server/core/api"
	"spoor/server/core/audit"
	"spoor/server/core/auth"
	"spoor/server/core/docstore"
	"spoor/server/core/httpd"
	"spoor/server/core/platform"
	"spoor/server/ingestion/governance"
)

var spec = docstore.Spec[Request]{
	Kind: "privacy_request", Noun: "privacy request", Limits: docstore.Limits{Documents: MaxRequests, Bytes: 32 << 10},
	NoReferences: true, Erase: forgetDeleted, Rebuild: docstore.RebuildAll,
	Stamp: func(r *Request, name string, _ uint64) { r.ID = name },
}

// forgetDeleted removes a deleted user from a request, and finishes it unless Finish is about to.
func forgetDeleted(_ context.Context, e *docstore.Erasure, _ string, r *Request) error {
	if r.User == "" || e.Knows(r.User) {
		return nil
	}
	r.User = ""
	if r.State == Open && r.Erasure == "" {
		r.State, r.Note, r.By = Done, "the user was deleted", e.By
		r.Finished = e.Now.UTC().Truncate(time.Second)
	}
	return nil
}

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

// API handles requests.
type API struct {
	env        *platform.Env
	runner     *queries.Runner
	erasures   *erasures.API
	governance *governance.Pipeline

	requests *docstore.Collection[Request]
	secrets  *docstore.Collection[[]byte]
	writing  sync.Mutex // held while a request is created or finished, which can take several writes
}

// Register adds the feature to a server.
func Register(env *platform.Env, runner *queries.Runner, deletions *erasures.API, rules *governance.Pipeline) {
	a := &API{
		env: env, runner: runner, erasures: deletions, governance: rules,
		requests: docstore.Open(env.Documents, &spec), secrets: docstore.Open(env.Documents, &docstore.Secrets),
	}
	env.HTTP.Add([]httpd.Route{
		{Method: "GET", Path: "/api/users/*/copy", Name: "user_copy", Key: auth.Admin, Param: httpd.PersonID, Audit: "user.copy", HTTP: a.getPersonCopy},
		{Method: "GET", Path: "/api/privacy/requests", Name: "privacy_requests", Key: auth.Admin, JSON: a.List},
		{Method: "POST", Path: "/api/privacy/requests", Name: "privacy_requests", Key: auth.Admin, MaxBody: httpd.SmallBody, Audit: "privacy.request", JSON: a.Create},
		{Method: "POST", Path: "/api/privacy/requests/*/finish", Name: "privacy_finish", Key: auth.Admin, MaxBody: httpd.SmallBody, Audit: "privacy.finish", JSON: a.Finish},
		{Method: "GET", Path: "/api/privacy/requests/*/certificate", Name: "privacy_certificate", Key: auth.Admin, Node: httpd.LeaderNode, JSON: a.Certify},
		{Method: "GET", Path: "/api/privacy/key", Name: "privacy_key", Key: auth.Admin, Node: httpd.LeaderNode, JSON: a.PublicKey},
		{Method: "GET", Path: "/api/privacy/scan", Name: "privacy_scan", Key: auth.Admin, JSON: a.scanForPersonalData},
	})
}

func (a *API) knows(user string) bool {
	_, found := a.env.Store.DB.Identity().Find(user)
	return found
}

// List returns the requests: open ones first, by their deadline, then finished ones, newest first.
func (a *API) List(*api.Request) (any, error) {
	list := a.requests.All()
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
	if err := api.Decode(c.Body, &body, "bad_privacy_request", `the body must be like {"kind":"access","user":"u1"}`); err != nil {
		return nil, err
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
	case !a.knows(r.User):
		return nil, api.Fail(http.StatusNotFound, "not_found", "no user has the ID %.100q; look for other ids of the person on the page Users", r.User)
	}
	r.Received = r.Received.UTC().Truncate(time.Second)
	r.Due = r.Received.AddDate(0, answerWithin, 0)
	r.ID = auth.NewID(a.env.Random)
	a.writing.Lock()
	defer a.writing.Unlock()
	if err := a.makeRoom(c); err != nil {
		return nil, err
	}
	c.Name = r.ID
	return &r, a.requests.Replace(c, &r)
}

// makeRoom deletes the oldest finished request if there are too many.
func (a *API) makeRoom(c *api.Request) error {
	if a.requests.Len() < MaxRequests {
		return nil
	}
	var oldest *Request
	for _, r := range a.requests.All() {
		if r.State != Open && (oldest == nil || r.Finished.Before(oldest.Finished)) {
			oldest = r
		}
	}
	if oldest == nil {
		return api.Fail(http.StatusConflict, "too_many_documents", "there are %d open privacy requests, which is the limit", MaxRequests)
	}
	return a.requests.Delete(audit.Without(c.Context), oldest.ID)
}

// Finish ends a request. It deletes the user of a deletion request; what other requests ask for is done before.
func (a *API) Finish(c *api.Request) (any, error) {
	var body struct {
		Refuse bool   `json:"refuse"`
		Note   string `json:"note"`
	}
	if err := api.DecodeOptional(c.Body, &body, "bad_privacy_request", `the body must be like {"note":"sent by post"}`); err != nil {
		return nil, err
	}
	a.writing.Lock()
	defer a.writing.Unlock()
	r, err := a.requests.Get(c.Name)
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
		if err := a.deleteUser(c, r); err != nil {
			return nil, err
		}
	}
	return a.requests.Save(c, func(*Request) (*Request, error) {
		r, err := a.requests.Get(c.Name) // again: it may have lost its user
		if err != nil {
			return nil, err
		}
		r.State = Done
		if body.Refuse {
			r.State = Refused
		} else if r.Kind == Deletion {
			r.User = ""
		}
		r.Note, r.By, r.Finished = body.Note, c.Caller, c.Now.UTC().Truncate(time.Second)
		return r, nil
	})
}

// deleteUser deletes the user of a request. The ID of the deletion is stored first, so that a request that fails halfway can be
// finished again and still gets its certificate.
func (a *API) deleteUser(c *api.Request, r *Request) error {
	id := cmp.Or(r.Erasure, erasures.NewID())
	err := a.requests.Update(audit.Without(c.Context), r.ID, func(stored *Request) error {
		stored.Erasure = id
		return nil
	})
	if err != nil || r.User == "" {
		return err
	}
	return a.erasures.DeletePerson(c, id, r.User, cmp.Or(r.Reference, r.ID))
}
