package governance

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/go-json-experiment/json/jsontext"

	"spoor/engine/event"
	"spoor/engine/schema"
	"spoor/server/core/api"
	"spoor/server/core/docstore"
	"spoor/server/delivery/export"
	"spoor/server/ingestion/governance/redact"
)

// GetPolicy returns the current policy.
func (p *Pipeline) GetPolicy(c *api.Request) (any, error) {
	c.Version = new(p.policies.Version(policyName)) // first: a tag that is too old does no harm
	return p.current().policy, nil
}

// PutPolicy replaces the policy. Omitted settings get their default.
func (p *Pipeline) PutPolicy(c *api.Request) (any, error) {
	policy, err := ReadPolicy(c.Body)
	if err != nil {
		return nil, api.Fail(http.StatusBadRequest, "bad_policy", "%v", err)
	}
	c.Name = policyName
	return p.policies.Save(c, func(*Policy) (*Policy, error) { return &policy, p.createSecret(c.Context) })
}

// createSecret creates the key of keyed hashes, once for each store.
func (p *Pipeline) createSecret(ctx context.Context) error {
	const secretBytes = 32
	_, err := p.secrets.GetOrCreate(ctx, secretName, docstore.Random(rand.Reader, secretBytes))
	return err
}

// schemaEntry is an event's schema in a response.
type schemaEntry struct {
	Event      string           `json:"event"`
	Mode       schema.Mode      `json:"mode"`
	Version    int              `json:"version"`
	Index      uint64           `json:"index"` // log index of its last change, for If-Match
	At         *time.Time       `json:"at,omitempty"`
	Violations uint64           `json:"violations"` // events since this server was started
	Schema     jsontext.Value   `json:"schema,omitempty"`
	Versions   []schema.Version `json:"versions,omitempty"`
	Changes    []schema.Change  `json:"changes,omitempty"`
}

func (p *Pipeline) entry(name string, r *schema.Record) schemaEntry {
	e := schemaEntry{Event: name, Mode: r.Mode, Index: p.schemas.Version(name)}
	if v := r.Last(); v != nil {
		e.Version, e.At = v.Version, &v.At
	}
	if rules := p.current().events[name]; rules != nil {
		e.Violations = rules.violating.Load()
	}
	return e
}

// ListSchemas returns all events with a schema.
func (p *Pipeline) ListSchemas(*api.Request) (any, error) {
	list := []schemaEntry{}
	for _, d := range p.schemas.Entries() {
		list = append(list, p.entry(d.Name, d.Value))
	}
	return map[string]any{
		"schemas": list, "unknownEvents": p.current().policy.UnknownEvents,
		"unknownViolations": p.current().unknown.violating.Load(),
	}, nil
}

// GetSchema returns an event's schema, by default the current version.
func (p *Pipeline) GetSchema(c *api.Request) (any, error) {
	r, err := p.schemas.Read(c)
	if err != nil {
		return nil, err
	}
	e := p.entry(c.Name, r)
	v, err := version(r, c.Arg("version"), r.Last())
	if err != nil {
		return nil, err
	}
	e.Version = v.Version
	e.At = &v.At
	e.Schema = v.Schema
	return e, nil
}

func version(r *schema.Record, text string, otherwise *schema.Version) (*schema.Version, error) {
	if text == "" {
		return otherwise, nil
	}
	n, err := strconv.Atoi(text)
	if v := r.Find(n); err == nil && v != nil {
		return v, nil
	}
	return nil, api.Fail(http.StatusNotFound, "not_found", "unknown version %q; there are versions %d to %d",
		api.Quoted(text), r.Versions[0].Version, r.Last().Version)
}

// ListVersions returns all versions of an event's schema.
func (p *Pipeline) ListVersions(c *api.Request) (any, error) {
	r, err := p.schemas.Read(c)
	if err != nil {
		return nil, err
	}
	e := p.entry(c.Name, r)
	e.Versions = r.Versions
	return e, nil
}

// DiffSchema compares the versions from and to, by default the last two.
func (p *Pipeline) DiffSchema(c *api.Request) (any, error) {
	r, err := p.schemas.Read(c)
	if err != nil {
		return nil, err
	}
	before := &r.Versions[max(0, len(r.Versions)-2)]
	from, err := version(r, c.Arg("from"), before)
	if err != nil {
		return nil, err
	}
	to, err := version(r, c.Arg("to"), r.Last())
	if err != nil {
		return nil, err
	}
	changes, err := changesBetween(c.Name, from, to)
	if err != nil {
		return nil, err
	}
	return map[string]any{"event": c.Name, "from": from.Version, "to": to.Version, "changes": changes}, nil
}

func changesBetween(name string, from, to *schema.Version) ([]schema.Change, error) {
	a, err := schema.Compile(name, from.Version, from.Schema)
	if err != nil {
		return nil, err
	}
	b, err := schema.Compile(name, to.Version, to.Schema)
	if err != nil {
		return nil, err
	}
	return schema.Compare(a, b), nil
}

// PutSchema adds a version of an event's schema if it is compatible with the current one. An empty
// body only changes the mode. Parameters: mode, compatibility. With dryRun=1 nothing is stored, and the response
// says which events of the last week would have been rejected.
func (p *Pipeline) PutSchema(c *api.Request) (any, error) {
	mode, compatibility := schema.Mode(c.Arg("mode")), schema.Compatibility(c.Arg("compatibility"))
	switch compatibility {
	case "":
		compatibility = schema.Backward
	case schema.Backward, schema.Forward, schema.Full, schema.None:
	default:
		return nil, api.Fail(http.StatusBadRequest, "bad_compatibility",
			"unknown compatibility %q; use backward, forward, full or none", api.Quoted(string(compatibility)))
	}
	if mode != "" && !mode.Valid() {
		return nil, api.Fail(http.StatusBadRequest, "bad_mode", "unknown mode %q; use off, observe or enforce",
			api.Quoted(string(mode)))
	}
	var before *schema.Version
	change := func(r *schema.Record) (*schema.Record, error) {
		r = cmp.Or(r, &schema.Record{Mode: schema.Observe})
		if last := r.Last(); last != nil {
			before = new(*last)
		}
		r.Mode = cmp.Or(mode, r.Mode)
		return r, addVersion(c, r, compatibility)
	}
	if c.Arg("dryRun") != "" {
		r, err := change(p.schemas.Find(c.Name))
		if err != nil {
			return nil, err
		}
		review, err := p.reviewSchema(c, r)
		return map[string]any{"dryRun": true, "event": c.Name, "mode": r.Mode, "version": r.Last().Version, "review": review}, err
	}
	r, err := p.schemas.Save(c, func(r *schema.Record) (*schema.Record, error) {
		r, err := change(r)
		if err != nil {
			return nil, err
		}
		r.Trim()
		return r, p.createSecret(c.Context)
	})
	if err != nil {
		return nil, err
	}
	e := p.entry(c.Name, r)
	if before != nil {
		e.Changes, err = changesBetween(c.Name, before, r.Last())
	}
	return e, err
}

// addVersion adds the schema in the body of a request, if there is one.
func addVersion(c *api.Request, r *schema.Record, compatibility schema.Compatibility) error {
	if len(c.Body) == 0 {
		if r.Last() == nil {
			return api.Fail(http.StatusBadRequest, "bad_schema", "the body must be the schema; it is empty, and the event has none yet")
		}
		return nil
	}
	_, breaks, err := r.Put(c.Name, jsontext.Value(c.Body), compatibility, c.Now)
	if err != nil {
		return api.Fail(http.StatusBadRequest, "bad_schema", "%.500v", err)
	}
	if len(breaks) > 0 {
		return api.Fail(http.StatusConflict, "incompatible_schema",
			"%s; %d changes are not %s compatible; use compatibility=none to ignore this", describe(breaks[0]), len(breaks), compatibility)
	}
	return nil
}

func describe(x schema.Change) string {
	switch {
	case x.From != "" && x.To != "":
		return fmt.Sprintf("%.200s: %s changes from %.100s to %.100s", x.Path, x.What, x.From, x.To)
	case x.To != "":
		return fmt.Sprintf("%.200s: %s %.100s", x.Path, x.What, x.To)
	}
	return fmt.Sprintf("%.200s: %s %.100s", x.Path, x.What, x.From)
}

// CheckSchema validates the events in the body against the current schema, whatever its mode.
// Nothing is stored or counted.
func (p *Pipeline) CheckSchema(c *api.Request) (any, error) {
	r, err := p.schemas.Read(c)
	if err != nil {
		return nil, err
	}
	s, err := schema.Compile(c.Name, r.Last().Version, r.Last().Schema)
	if err != nil {
		return nil, err
	}
	k := &checking{schema: s}
	d := event.NewDecoder(c.Limits)
	d.Govern(k)
	verdicts := []checkVerdict{}
	err = d.AddAll(c.Body, "", func() [16]byte { return [16]byte{} }, func(it event.Item) error {
		if d.Full() {
			d.Seal(0)
		}
		if len(verdicts) >= maxChecked {
			return api.Fail(http.StatusRequestEntityTooLarge, "too_many_events", "a request can check up to %d events",
				maxChecked)
		}
		v := checkVerdict{Index: it.Index, Violations: []checkViolation{}}
		if it.Reject != nil {
			v.Violations = append(v.Violations, checkViolation{Keyword: it.Reject.Code, Message: it.Reject.Message})
		} else {
			for _, x := range k.checker.Violations {
				v.Violations = append(v.Violations, checkViolation{x.Path, x.Keyword, s.Explain(x)})
			}
		}
		v.Valid = len(v.Violations) == 0
		verdicts = append(verdicts, v)
		return nil
	})
	return map[string]any{"event": c.Name, "version": s.Version, "mode": r.Mode, "events": verdicts}, err
}

const maxChecked = 1000

type checkVerdict struct {
	Index      int              `json:"index"`
	Valid      bool             `json:"valid"`
	Violations []checkViolation `json:"violations"`
}

type checkViolation struct {
	Path    string `json:"path,omitempty"`
	Keyword string `json:"keyword"`
	Message string `json:"message"`
}

// checking is a governor that only validates.
type checking struct {
	schema  *schema.Schema
	checker schema.Checker
}

func (k *checking) Govern(d *event.Draft) event.Verdict {
	k.checker.Begin(k.schema)
	for i := range d.Len() {
		if path := d.Path(i); len(path) > len(schema.Root) && path[:len(schema.Root)+1] == schema.Root+"." {
			k.checker.Value(k.schema.Resolve(path), d, i)
		}
	}
	k.checker.End()
	return event.Verdict{}
}

// maxInferred is the maximum number of events to infer a schema from.
const maxInferred = 10_000

// InferSchema suggests a schema based on stored events between from and to.
func (p *Pipeline) InferSchema(c *api.Request) (any, error) {
	profile := &schema.Profile{Enums: c.Arg("enums") != "", Personal: func(path string, text []byte) bool {
		return redact.NameIsSensitive(lastPart(path)) || len(redact.Scan(nil, text)) > 0
	}}
	spec := export.Spec{Events: []string{c.Name}, Limit: maxInferred, From: c.Arg("from"), To: c.Arg("to")}
	if _, err := p.governStored(c, spec, profile, func([]byte) error { return nil }); err != nil {
		return nil, err
	}
	if profile.Events == 0 {
		return nil, api.Fail(http.StatusNotFound, "not_found",
			"there are no stored events named %q to infer a schema from", api.Quoted(c.Name))
	}
	text, err := profile.Schema()
	return map[string]any{"event": c.Name, "events": profile.Events, "schema": text}, err
}
