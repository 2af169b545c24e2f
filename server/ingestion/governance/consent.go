package governance

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"spoor/engine"
	"spoor/engine/event"
	"spoor/engine/person"
	"spoor/segment/batch"
	"spoor/server/core/api"
)

// ConsentPolicy says which events and properties need consent.
type ConsentPolicy struct {
	// Default is the purpose of events that are not in Events. If it is empty, they need no
	// consent.
	Default string `json:"default"`
	// Events maps event names to purposes. An empty purpose needs no consent.
	Events map[string]string `json:"events,omitempty"`
	// Properties maps paths such as properties.email, context.page and user.email, a trait, to
	// purposes. Without consent, the event or identify call is stored without them.
	Properties map[string]string `json:"properties,omitempty"`
	// Unknown says what to assume if a person's consent is unknown: "deny" or "allow".
	Unknown string `json:"unknown"`
	// Action says what happens to an event without consent: "drop" stores nothing, "strip" stores
	// only its name, ids and time.
	Action string `json:"action"`
}

const (
	consentDeny  = "deny"
	consentAllow = "allow"
	consentDrop  = "drop"
	consentStrip = "strip"

	maxPurposes     = 64  // of a person, and in a policy
	maxPurposeBytes = 64  // length of its name
	maxConsentRules = 500 // event names or properties in a policy
)

func checkPurpose(name string) error {
	if name == "" || len(name) > maxPurposeBytes {
		return fmt.Errorf("the name of a purpose must have 1 to %d bytes", maxPurposeBytes)
	}
	return nil
}

func (c *ConsentPolicy) check() error {
	if len(c.Events) > maxConsentRules || len(c.Properties) > maxConsentRules {
		return fmt.Errorf("consent can have up to %d events and %d properties", maxConsentRules, maxConsentRules)
	}
	for path, purpose := range c.Properties {
		isField := strings.HasPrefix(path, "properties.") || strings.HasPrefix(path, "context.") ||
			strings.HasPrefix(path, traitPrefix)
		if !isField {
			return fmt.Errorf("consent.properties: invalid path %.100q; use properties.x, context.x or user.x", path)
		}
		if err := checkPurpose(purpose); err != nil {
			return fmt.Errorf("consent.properties: %w", err)
		}
	}
	for name, purpose := range c.Events {
		if purpose != "" && checkPurpose(purpose) != nil {
			return fmt.Errorf("consent.events: %.100q: %w", name, checkPurpose(purpose))
		}
	}
	if c.Default != "" {
		return checkPurpose(c.Default)
	}
	return nil
}

// purpose is a purpose, with the paths at which clients may send consent.
type purpose struct {
	name  string
	paths [2]string
}

func newPurpose(name string) *purpose {
	if name == "" {
		return nil
	}
	return &purpose{name, [2]string{
		batch.JoinPath("context.consent", name),
		batch.JoinPath("context.consent.categoryPreferences", name), // as in Segment's SDKs
	}}
}

// traitPrefix is before the names of traits, as in queries.
const traitPrefix = "user."

// consentRules are the compiled rules of a policy.
type consentRules struct {
	otherwise *purpose
	events    map[string]*purpose
	paths     []consentPath // of events
	traits    []consentPath // of identify calls, without traitPrefix
	allow     bool          // if the consent is unknown
	strip     bool
}

type consentPath struct {
	path    string
	purpose *purpose
}

func newConsentRules(c *ConsentPolicy) *consentRules {
	if c.Default == "" && len(c.Events) == 0 && len(c.Properties) == 0 {
		return nil
	}
	r := &consentRules{
		otherwise: newPurpose(c.Default), events: map[string]*purpose{},
		allow: c.Unknown == consentAllow, strip: c.Action == consentStrip,
	}
	for name, p := range c.Events {
		r.events[name] = newPurpose(p)
	}
	for path, p := range c.Properties {
		if trait, ok := strings.CutPrefix(path, traitPrefix); ok {
			r.traits = append(r.traits, consentPath{trait, newPurpose(p)})
			continue
		}
		r.paths = append(r.paths, consentPath{path, newPurpose(p)})
	}
	return r
}

// sentConsent is the consent in the context of an event or identify call.
type sentConsent interface {
	// consent returns the consent for a purpose. known is false if the context doesn't say.
	consent(p *purpose) (granted, known bool)
}

// need returns the purpose of an event name, or nil if it needs no consent.
func (r *consentRules) need(name string) *purpose {
	if need, named := r.events[name]; named {
		return need
	}
	return r.otherwise
}

// answers is all that is known about the consent for an event or identify call.
type answers struct {
	stored engine.Consent
	sent   sentConsent
	// assumed is the answer if there is none.
	assumed bool
}

// answers looks up the stored consent. collected means that a collector has checked what was sent, so only a denial counts.
func (p *Pipeline) answers(r *consentRules, userID, anonymousID []byte, sent sentConsent, collected bool) answers {
	a := answers{sent: sent, assumed: r.allow || collected}
	if p.store != nil {
		a.stored = p.store.DB.Consent(userID, anonymousID)
	} else { // a collector does not know the links
		a.stored.Links = len(userID) > 0 && len(anonymousID) > 0
	}
	return a
}

// grant reports whether data may be used for a purpose, which may be nil. A denial always counts, wherever
// it comes from. Consent that was sent with the data counts if the store has no record.
func (a *answers) grant(need *purpose) bool {
	if need == nil {
		return true
	}
	stored, isStored := a.stored.Person[need.name]
	_, isSent := a.sent.consent(need)
	if isStored && !stored || a.deviceDenies(need) {
		return false
	}
	return isStored || isSent || a.assumed
}

// deviceDenies reports whether a denial was sent, or is stored for a device that has no user yet.
func (a *answers) deviceDenies(need *purpose) bool {
	if need == nil {
		return false
	}
	stored, isStored := a.stored.Device[need.name]
	sent, isSent := a.sent.consent(need)
	return isStored && !stored || isSent && !sent
}

// forbidLink reports whether an event or call with a purpose would link a device against its will: the device has denied that
// purpose, that of identify calls, or one that the user has granted, whose consent would then apply to its events.
func (a *answers) forbidLink(r *consentRules, need *purpose) bool {
	for name, granted := range a.stored.Device {
		if !granted && a.stored.Person[name] {
			return true
		}
	}
	return a.stored.Links && (a.deviceDenies(need) || a.deviceDenies(r.need(identifyEvent)))
}

// draftConsent is the consent in an event.
type draftConsent struct{ draft *event.Draft }

// Where RudderStack's SDKs list purposes.
const (
	deniedIDs  = "context.consentManagement.deniedConsentIds"
	allowedIDs = "context.consentManagement.allowedConsentIds"
)

func (c draftConsent) consent(p *purpose) (granted, known bool) {
	d := c.draft
	for _, path := range p.paths {
		if i := d.FindEscaped(path); i >= 0 && d.Kind(i) == batch.KindBool {
			if !d.Leaf(i).Bool {
				return false, true
			}
			granted, known = true, true
		}
	}
	lists := func(path string) bool {
		i := d.Find(path)
		return i >= 0 && d.Kind(i) == batch.KindJSON && includes(d.Text(i), p.name)
	}
	if lists(deniedIDs) {
		return false, true
	}
	if lists(allowedIDs) {
		return true, true
	}
	return granted, known
}

// includes reports whether a JSON array includes a string.
func includes(array []byte, text string) bool {
	var list []any
	return json.Unmarshal(array, &list) == nil && slices.Contains(list, any(text))
}

// callConsent is the consent in the context of an identify call.
type callConsent struct {
	answers         map[string]any
	denied, allowed []any
}

// readConsent reads the consent in a context. What it can't read says nothing about consent, so the
// policy for unknown consent applies.
func readConsent(context []byte) *callConsent {
	c := &callConsent{}
	var members, lists map[string]jsontext.Value
	if len(context) == 0 || json.Unmarshal(context, &members) != nil {
		return c
	}
	_ = json.Unmarshal(members["consent"], &c.answers)
	if json.Unmarshal(members["consentManagement"], &lists) == nil {
		_ = json.Unmarshal(lists["deniedConsentIds"], &c.denied)
		_ = json.Unmarshal(lists["allowedConsentIds"], &c.allowed)
	}
	return c
}

func (c *callConsent) consent(p *purpose) (granted, known bool) {
	preferences, _ := c.answers["categoryPreferences"].(map[string]any)
	for _, answers := range []map[string]any{c.answers, preferences} {
		if answer, ok := answers[p.name].(bool); ok {
			if !answer {
				return false, true
			}
			granted, known = true, true
		}
	}
	if slices.Contains(c.denied, any(p.name)) {
		return false, true
	}
	if slices.Contains(c.allowed, any(p.name)) {
		return true, true
	}
	return granted, known
}

// identifyEvent is the name of identify calls in ConsentPolicy.Events.
const identifyEvent = "$identify"

// GovernIdentify applies the consent policy to an identify call. It is an ingest.IdentifyGovernor.
func (p *Pipeline) GovernIdentify(call *event.Identify) (withheld []string, rej *event.Reject) {
	return p.governIdentify(call, false)
}

// GovernCollectedIdentify is GovernIdentify for a call that a collector has checked.
func (p *Pipeline) GovernCollectedIdentify(call *event.Identify) (withheld []string, rej *event.Reject) {
	return p.governIdentify(call, true)
}

func (p *Pipeline) governIdentify(call *event.Identify, collected bool) (withheld []string, rej *event.Reject) {
	rules := p.current().consent
	if rules == nil {
		return nil, nil
	}
	need := rules.need(identifyEvent)
	if name, err := jsontext.AppendUnquote(nil, call.Event); err == nil {
		need = rules.need(string(name))
	}
	a := p.answers(rules, call.UserID, call.AnonymousID, readConsent(call.Context), collected)
	switch granted := a.grant(need); {
	case !granted && !rules.strip:
		return nil, event.NoConsent()
	case a.forbidLink(rules, need):
		return nil, &event.Reject{Code: event.CodeNoConsent, Message: "the device has not consented to being linked to this user; nothing was stored"}
	case !granted:
		return []string{""}, nil // stores the ids, as for events
	}
	for _, trait := range rules.traits {
		if !a.grant(trait.purpose) {
			withheld = append(withheld, trait.path)
		}
	}
	return withheld, nil
}

// CountIdentify counts identify calls that were dropped, or stored without some traits.
func (p *Pipeline) CountIdentify(dropped, stripped int) {
	p.Stats.Dropped.Add(uint64(dropped))
	p.Stats.Stripped.Add(uint64(stripped))
}

// use is how an event may be used.
type use uint8

const (
	useAll  use = iota // without the fields that were removed
	useBare            // only name, ids and time; nothing may be added
	useNone
)

// consent applies the consent policy to an event.
func (w *worker) consent(d *event.Draft, r *consentRules) use {
	need := r.need(string(d.Name()))
	a := w.pipeline.answers(r, d.UserID(), d.AnonymousID(), draftConsent{d}, d.Origin().Collected)
	granted := a.grant(need)
	if !granted && !r.strip {
		w.count(&w.pipeline.Stats.Dropped)
		return useNone
	}
	if a.forbidLink(r, need) {
		d.RemoveAnonymousID()
		w.changed = append(w.changed, "anonymousId")
	}
	if !granted {
		w.count(&w.pipeline.Stats.Stripped)
		for i := range d.Len() {
			d.Remove(i)
		}
		w.changed = append(w.changed, "properties", "context")
		return useBare
	}
	stripped := false
	for i := range r.paths {
		x := &r.paths[i]
		first := true
		for k := range d.Len() {
			if d.Kind(k) == 0 || !isBelow(d.Path(k), x.path) {
				continue
			}
			if first && a.grant(x.purpose) {
				break
			}
			first, stripped = false, true
			w.drop(d, k)
		}
	}
	if stripped {
		w.count(&w.pipeline.Stats.Stripped)
	}
	return useAll
}

// isBelow reports whether path is at or below another one.
func isBelow(path, at string) bool {
	return strings.HasPrefix(path, at) && (len(path) == len(at) || path[len(at)] == '.')
}

// GetConsent returns a person's consent.
func (p *Pipeline) GetConsent(c *api.Request) (any, error) { return p.ConsentOf(c.Name) }

// ConsentOf returns what a person has consented to, as the API shows it.
func (p *Pipeline) ConsentOf(id string) (any, error) {
	number, found := p.store.DB.Identity().Find(id)
	if !found {
		return nil, api.Fail(http.StatusNotFound, "not_found", "unknown person %q", api.Quoted(id))
	}
	return map[string]any{"id": id, "purposes": p.store.DB.ConsentOf(number)}, nil
}

// PutConsent replaces a person's consent: {"purposes":{"analytics":true}}. An unknown id is a
// userId, or an anonymousId with id=anonymous.
func (p *Pipeline) PutConsent(c *api.Request) (any, error) {
	var body struct {
		Purposes map[string]bool `json:"purposes"`
	}
	if err := json.Unmarshal(c.Body, &body, json.RejectUnknownMembers(true)); err != nil || body.Purposes == nil {
		return nil, api.Fail(http.StatusBadRequest, "bad_consent",
			`the body must be like {"purposes":{"analytics":true}}, with true or false for each purpose`)
	}
	if len(body.Purposes) > maxPurposes {
		return nil, api.Fail(http.StatusBadRequest, "bad_consent", "a person can have up to %d purposes", maxPurposes)
	}
	for name := range body.Purposes {
		if err := checkPurpose(name); err != nil {
			return nil, api.Fail(http.StatusBadRequest, "bad_consent", "%v", err)
		}
	}
	if c.Name == "" || len(c.Name) > c.Limits.PersonIDBytes {
		return nil, api.Fail(http.StatusBadRequest, event.CodeBadPerson, "the id has %d bytes; it must have 1 to %d",
			len(c.Name), c.Limits.PersonIDBytes)
	}
	call := person.IdentifyCall{Time: c.Now.UnixMicro(), Traits: person.ConsentLeaves(body.Purposes)}
	asUser, asAnonymous := p.store.DB.KnowsID([]byte(c.Name))
	switch kind := c.Arg("id"); {
	case kind != "" && kind != "user" && kind != "anonymous":
		return nil, api.Fail(http.StatusBadRequest, "bad_argument", "id must be user or anonymous, not %q", api.Quoted(kind))
	case kind == "anonymous" || asAnonymous && !asUser:
		call.AnonymousID = []byte(c.Name)
	default:
		call.UserID = []byte(c.Name)
	}
	result, index, err := p.store.Propose(c.Context, engine.IdentifyEntry(call))
	if err == nil && result.Identify[0].Refused == engine.PersonLimit {
		return nil, api.ErrPersonLimit
	}
	c.Index = index
	return map[string]any{"id": c.Name, "purposes": body.Purposes}, err
}
