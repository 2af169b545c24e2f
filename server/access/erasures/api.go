// Package erasures deletes persons, events and properties on request, and events after their retention period.
//
// The engine removes the data from results at once, and from its files later. This package also reaches the copies that features
// hold (copies.go), and keeps what it takes to repeat a deletion in a backup (journal.go).
package erasures

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"spoor/engine"
	"spoor/engine/erasure"
	"spoor/server/core/api"
	"spoor/server/core/audit"
	"spoor/server/core/auth"
	"spoor/server/core/httpd"
	"spoor/server/core/platform"
	"spoor/server/core/tasks"
)

// API implements the API for deletion requests and retention.
type API struct {
	env         *platform.Env
	journal     *Journal
	retention   *Retention
	copies      *copies
	backupsWith func(*erasure.Record) int
}

// Register adds the feature to a server. backupsWith returns how many backups of this node may still have the data of a deletion.
func Register(env *platform.Env, backupsWith func(*erasure.Record) int) *API {
	a := &API{env: env, journal: OpenJournal(env.Store), retention: OpenRetention(env.Store), copies: newCopies(env), backupsWith: backupsWith}
	env.Tasks.OnLeader(tasks.Job{Name: "delete expired events", Every: expiryInterval, Run: func(ctx context.Context) error {
		return a.retention.Expire(ctx, env.Store.Now())
	}})
	env.HTTP.Add([]httpd.Route{
		{Method: "POST", Path: "/api/users/*/allow", Name: "allow", Key: auth.Admin, Param: httpd.PersonID, Audit: "user.allow", JSON: a.AllowUser},
		{Method: "GET", Path: "/api/erasures", Name: "erasures", Key: auth.Admin, JSON: a.List},
		{Method: "POST", Path: "/api/erasures", Name: "erasures", Key: auth.Admin, Audit: "deletion.create", JSON: a.Create},
		{Method: "GET", Path: "/api/erasures/journal", Name: "erasure_journal", Key: auth.Admin, Node: httpd.LeaderNode, Audit: "deletion.export", JSON: a.Journal},
		{Method: "GET", Path: "/api/erasures/*", Name: "erasure", Key: auth.Admin, JSON: a.Get},
		{Method: "GET", Path: "/api/retention", Name: "retention", Key: auth.Read, JSON: a.GetRetention},
		{Method: "PUT", Path: "/api/retention", Name: "retention", Key: auth.Admin, Versioned: true, Audit: "retention.save", JSON: a.PutRetention},
		{Method: "DELETE", Path: "/api/users/*", Name: "user", Key: auth.Admin, Param: httpd.PersonID, Audit: "user.delete", JSON: a.DeleteUser},
	})
	return a
}

// NewID returns the ID for a new request.
func NewID() string { return "er-" + uuid.Must(uuid.NewV7()).String() }

// Status is a deletion request and its progress:
//
//	in_force   the data is gone from all results
//	erased     it is also removed from files; the log may still contain it, and BackupsLeft
type Status struct {
	erasure.Record
	Ordinals any       `json:"ordinals,omitempty"` // not returned
	Version  any       `json:"version,omitempty"`  // likewise
	State    string    `json:"state"`
	Time     time.Time `json:"requestedAt"`
	At       any       `json:"at,omitempty"`
	// EventsErased were removed from files so far; FilesLeft remain to be checked.
	EventsErased int64 `json:"eventsErased"`
	FilesLeft    int   `json:"filesLeft"`
	// BackupsLeft are backups of this node whose files may still have the data.
	BackupsLeft int `json:"backupsLeft"`
}

func (a *API) status(r *erasure.Record) Status {
	s := Status{Record: *r, State: "in_force", Time: time.UnixMicro(r.At).UTC()}
	on := a.env.Store.DB.EraseStatus(r)
	if s.EventsErased, s.FilesLeft = on.Rows, on.Files; on.Erased && !a.copies.areInDocuments(r) {
		s.State = "erased"
	}
	s.BackupsLeft = a.backupsWith(r)
	return s
}

// prepare gives a request an ID if it has none, and checks it.
func prepare(r *erasure.Request) error {
	r.ID = cmp.Or(r.ID, NewID())
	if err := r.Check(); err != nil {
		return api.Fail(http.StatusBadRequest, "bad_erasure", "%v", reason(err))
	}
	return nil
}

// commit applies a request.
func (a *API) commit(c *api.Request, r *erasure.Request) (any, error) {
	r.At = c.Now.UnixMicro()
	if err := prepare(r); err != nil {
		return nil, err
	}
	if r.Kind == erasure.Unlink {
		if err := a.checkUnlink(c, r); err != nil {
			return nil, err
		}
	}
	rec, index, err := a.erase(c.Context, r)
	if err != nil {
		return nil, err
	}
	if rec.Index != index && a.isOther(rec, r) {
		return nil, api.Fail(http.StatusConflict, "id_taken",
			"the id %q belongs to an earlier request; nothing was deleted. Use another id", r.ID)
	}
	c.Index = index
	a.copies.eraseNow(c)
	return a.status(rec), nil
}

// DeletePerson deletes a person with all events, as the request with an ID. Repeating it has no effect.
func (a *API) DeletePerson(c *api.Request, id, user, reference string) error {
	_, err := a.commit(c, &erasure.Request{ID: id, Kind: erasure.Person, User: user, Reference: reference})
	return err
}

// erasureActions are the names of deletions in the audit log, whichever request asks for them.
var erasureActions = map[erasure.Kind]string{
	erasure.Person:    "user.delete",
	erasure.History:   "user.delete_events",
	erasure.Anonymise: "user.anonymise",
	erasure.Allow:     "user.allow",
	erasure.Unlink:    "user.unlink",
	erasure.Events:    "event.delete",
	erasure.Field:     "property.delete",
}

// erase commits a request. It is in force when the call returns.
func (a *API) erase(ctx context.Context, r *erasure.Request) (record *erasure.Record, index uint64, err error) {
	audit.Of(ctx).Deletes(erasureActions[r.Kind], r.User)
	if r.Kind == erasure.Unlink {
		if err := a.env.Store.DB.ReachOffloaded(ctx); err != nil {
			return nil, 0, err
		}
	}
	if err := a.journal.record(ctx, r); err != nil {
		return nil, 0, err
	}
	entry, err := engine.EraseEntry(r)
	if err != nil {
		return nil, 0, err
	}
	result, index, err := a.env.Store.Propose(ctx, entry)
	if err != nil {
		return nil, 0, err
	}
	if result.Erasure == nil {
		return nil, 0, errors.New("apply a deletion: there is no result")
	}
	return result.Erasure, index, nil
}

// checkUnlink refuses to unlink a user with too many events: every node stores them again at once. Each device also
// needs a new person.
func (a *API) checkUnlink(c *api.Request, r *erasure.Request) error {
	if a.env.Store.DB.CheckUnlink(r) != nil {
		return api.ErrPersonLimit
	}
	view, err := a.env.Store.DB.View()
	if err != nil {
		return err
	}
	defer view.Release()
	would, err := engine.PreviewErasure(c.Reading, view, r)
	if err == nil && would.StoredAgain > engine.MaxUnlinkedEvents {
		return api.Fail(http.StatusConflict, "too_many_events",
			"the user has %d events, but at most %d can be moved at once; delete old ones with spoor erase events first",
			would.StoredAgain, engine.MaxUnlinkedEvents)
	}
	return err
}

// isOther reports whether a request differs from the one that was applied with its id. The record
// does not contain the user, and a deleted user is unknown.
func (a *API) isOther(rec *erasure.Record, r *erasure.Request) bool {
	if rec.Kind != r.Kind || rec.Where != r.Where || rec.From != r.From || rec.To != r.To ||
		!slices.Equal(rec.Events, r.Events) || !slices.Equal(rec.Fields, r.Fields) {
		return true
	}
	if r.Kind != erasure.Person && r.Kind != erasure.Anonymise {
		return false
	}
	_, known := a.env.Store.DB.Identity().Find(r.User)
	return known
}

// reason returns the message of a request error without its common prefix.
func reason(err error) string {
	return strings.TrimPrefix(err.Error(), erasure.ErrRequest.Error()+": ")
}

// DeleteUser deletes a user, or with ?events=only the events of a user. With ?dryRun=1 it only returns what would
// be deleted.
func (a *API) DeleteUser(c *api.Request) (any, error) {
	r := &erasure.Request{Kind: erasure.Person, User: c.Name, Reference: c.Arg("reference"), ID: c.Arg("id")}
	switch c.Arg("events") {
	case "":
	case "only":
		r.Kind = erasure.History
	default:
		return nil, api.Fail(http.StatusBadRequest, "bad_argument", `events must be "only" or omitted`)
	}
	if c.Arg("dryRun") != "" {
		return a.preview(c, r)
	}
	return a.commit(c, r)
}

// AllowUser accepts events of a deleted user again.
func (a *API) AllowUser(c *api.Request) (any, error) {
	return a.commit(c, &erasure.Request{
		Kind: erasure.Allow, User: c.Name, Reference: c.Arg("reference"),
		ID: c.Arg("id"),
	})
}

// Create applies the request in the body. With ?dryRun=1 it only returns what would be deleted.
func (a *API) Create(c *api.Request) (any, error) {
	r := &erasure.Request{}
	if err := api.Decode(c.Body, r, "malformed_json", "the body must be a deletion request"); err != nil {
		return nil, err
	}
	if c.Arg("dryRun") == "" {
		return a.commit(c, r)
	}
	return a.preview(c, r)
}

// preview returns what a request would delete.
func (a *API) preview(c *api.Request, r *erasure.Request) (any, error) {
	if err := prepare(r); err != nil {
		return nil, err
	}
	view, err := a.env.Store.DB.View()
	if err != nil {
		return nil, err
	}
	defer view.Release()
	would, err := engine.PreviewErasure(c.Reading, view, r)
	if err != nil {
		return nil, err
	}
	return map[string]any{"dryRun": true, "kind": r.Kind, "would": would}, nil
}

// maxListedErasures is the maximum number of requests in a response.
const maxListedErasures = 1000

// List returns the requests, newest first.
func (a *API) List(*api.Request) (any, error) {
	records, err := a.env.Store.DB.Erasures()
	if err != nil {
		return nil, err
	}
	slices.Reverse(records)
	out := make([]Status, 0, min(len(records), maxListedErasures))
	for i := range records[:min(len(records), maxListedErasures)] {
		out = append(out, a.status(&records[i]))
	}
	return map[string]any{"erasures": out, "total": len(records)}, nil
}

// Journal returns what a restore from a backup needs to repeat the deletions since.
func (a *API) Journal(c *api.Request) (any, error) {
	text, err := a.journal.Signed(c.Context)
	return map[string]string{"journal": string(text)}, err
}

// Get returns a request.
func (a *API) Get(c *api.Request) (any, error) { return a.Status(c.Name) }

// Status returns the request with an ID.
func (a *API) Status(id string) (Status, error) {
	records, err := a.env.Store.DB.Erasures()
	if err != nil {
		return Status{}, err
	}
	for i := range records {
		if records[i].ID == id {
			return a.status(&records[i]), nil
		}
	}
	return Status{}, api.Fail(http.StatusNotFound, "not_found", "unknown deletion request %.100q", id)
}

// CopiesLeft returns an error that says where features on this node may still have data of a deletion, or nil.
func (a *API) CopiesLeft(ctx context.Context) error { return a.copies.eraseOnThisNode(ctx) }

// retentionStatus is how long events are kept, and what follows from it.
type retentionStatus struct {
	erasure.Retention
	// First is the first day that is kept, for events without a time of their own and for others.
	First  string            `json:"first,omitempty"`
	Firsts map[string]string `json:"firsts,omitempty"`
	// DedupeFirst is the first day whose eventIds are remembered. Older events are rejected.
	DedupeFirst string `json:"dedupeFirst,omitempty"`
	// Expiring is what will be deleted: at DeletesAt, or without one at the next midnight UTC.
	Expiring []engine.ExpiringEvents `json:"expiring"`
	Affected engine.Affected         `json:"affected"`
	// DeletesAt is when a new retention begins to delete events. Until then, Previous undoes it.
	DeletesAt *time.Time         `json:"deletesAt,omitempty"`
	Previous  *erasure.Retention `json:"previous,omitempty"`
}

// RetentionGrace is how long a new retention deletes nothing, so that it can be undone.
const RetentionGrace = 24 * time.Hour

// GetRetention returns how long events are kept, and what expires at the next midnight.
func (a *API) GetRetention(c *api.Request) (any, error) {
	c.Version = new(a.retention.version())
	rules, cutoffs, err := a.env.Store.DB.Retention()
	if err != nil {
		return nil, err
	}
	pending, err := a.retention.pending()
	if err != nil {
		return nil, err
	}
	if pending == nil {
		return a.foresee(c, rules, cutoffs.Advance(rules.At(c.Now.AddDate(0, 0, 1).UnixMicro())))
	}
	out, err := a.foresee(c, pending.Rules, cutoffs.Advance(pending.Rules.At(pending.At)))
	if err != nil {
		return nil, err
	}
	at := time.UnixMicro(pending.At).UTC()
	out.DeletesAt, out.Previous = &at, &pending.Previous
	return out, nil
}

// PutRetention sets how long events are kept. If it deletes stored events, it does so after RetentionGrace,
// or with ?now=1 at once. With ?dryRun=1 it only returns what would be deleted.
func (a *API) PutRetention(c *api.Request) (any, error) {
	rules := &erasure.Retention{}
	if err := api.Decode(c.Body, rules, "malformed_json", `the body must be a retention in days, for example {"default":365,"events":{"page_viewed":90},"dedupe":30}; 0 means forever`); err != nil {
		return nil, err
	}
	if err := rules.Check(); err != nil {
		return nil, api.Fail(http.StatusBadRequest, "bad_retention", "%v", reason(err))
	}
	a.retention.changing.Lock()
	defer a.retention.changing.Unlock()
	if err := c.CheckVersion("retention", a.retention.version()); err != nil {
		return nil, err
	}
	previous, cutoffs, err := a.env.Store.DB.Retention()
	if err != nil {
		return nil, err
	}
	pending, err := a.retention.pending()
	if err != nil {
		return nil, err
	}
	isRepeated := rules.Equal(&previous) // confirms what the clock alone may not expire
	deletesAt := c.Now.Add(RetentionGrace).UTC()
	if pending != nil {
		previous = pending.Previous
		if rules.Equal(&pending.Rules) {
			deletesAt = time.UnixMicro(pending.At).UTC()
		}
	}
	next, _ := cutoffs.Lengthen(rules.At(c.Now.UnixMicro()), nil, 0)
	out, err := a.foresee(c, *rules, next)
	if err != nil {
		return nil, err
	}
	waits := len(out.Expiring) > 0 && c.Arg("now") == "" && !isRepeated
	if waits {
		out.DeletesAt, out.Previous = &deletesAt, &previous
	}
	switch {
	case c.Arg("dryRun") != "":
	case waits:
		c.Index, err = a.retention.schedule(c.Context, &erasure.PendingRetention{
			Rules: *rules, At: deletesAt.UnixMicro(), Previous: previous, Cutoffs: rules.At(c.Now.UnixMicro()),
		}, c.Now)
	default:
		c.Index, err = a.retention.Set(c.Context, rules, c.Now)
	}
	c.Version = new(a.retention.version())
	return out, err
}

// foresee describes a retention with the cutoffs that it leads to.
func (a *API) foresee(c *api.Request, rules erasure.Retention, cutoffs erasure.Cutoffs) (*retentionStatus, error) {
	view, err := a.env.Store.DB.View()
	if err != nil {
		return nil, err
	}
	defer view.Release()
	out := &retentionStatus{Retention: rules, Firsts: map[string]string{}}
	if out.Expiring, out.Affected, err = engine.PreviewRetention(c.Reading, view, &cutoffs); err != nil {
		return nil, err
	}
	day := func(d int32) string {
		if d == erasure.NoCutoff {
			return ""
		}
		return time.Unix(int64(d)*86400, 0).UTC().Format(time.DateOnly)
	}
	out.First = day(cutoffs.Default)
	if cutoffs.Dedupe != 0 {
		out.DedupeFirst = day(cutoffs.Dedupe)
	}
	for name, d := range cutoffs.Events {
		out.Firsts[name] = day(d)
	}
	return out, nil
}
