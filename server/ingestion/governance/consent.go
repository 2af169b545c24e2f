package governance

import (
	"context"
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

func (c *ConsentPolicy) empty() bool {
	return c.Default == "" && len(c.Events) == 0 && len(c.Properties) == 0
}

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
	if c.empty() {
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

// granted reports whether data of a person may be used for a purpose. A denial always counts, wherever
// it comes from. Consent that was sent with the data counts if the store has no record.
func (p *Pipeline) granted(userID, anonymousID []byte, sent sentConsent, r *consentRules, need *purpose) bool {
	stored, isStored := p.storedConsent(userID, anonymousID, need.name)
	if isStored && !stored {
		return false
	}
	granted, isSent := sent.consent(need)
	switch {
	case isSent:
		return granted
	case isStored:
		return stored
	}
	return r.allow
}

func (w *worker) granted(d *event.Draft, r *consentRules, p *purpose) bool {
	if d.Origin().Collected {
		return w.pipeline.notWithdrawn(d.UserID(), d.AnonymousID(), p)
	}
	return w.pipeline.granted(d.UserID(), d.AnonymousID(), draftConsent{d}, r, p)
}

// notWithdrawn reports whether the store has no denial of a person. Everything else about consent was checked by a collector.
func (p *Pipeline) notWithdrawn(userID, anonymousID []byte, need *purpose) bool {
	granted, isStored := p.storedConsent(userID, anonymousID, need.name)
	return granted || !isStored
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
	rules := p.current().consent
	if rules == nil {
		return nil, nil
	}
	sent := readConsent(call.Context)
	return rules.governIdentify(call, func(need *purpose) bool {
		return p.granted(call.UserID, call.AnonymousID, sent, rules, need)
	})
}

// GovernCollectedIdentify is GovernIdentify for a call that a collector has checked.
func (p *Pipeline) GovernCollectedIdentify(call *event.Identify) (withheld []string, rej *event.Reject) {
	rules := p.current().consent
	if rules == nil {
		return nil, nil
	}
	return rules.governIdentify(call, func(need *purpose) bool {
		return p.notWithdrawn(call.UserID, call.AnonymousID, need)
	})
}

func (rules *consentRules) governIdentify(call *event.Identify, hasGranted func(*purpose) bool) (withheld []string, rej *event.Reject) {
	name := identifyEvent
	if len(call.Event) > 0 {
		if sent, err := jsontext.AppendUnquote(nil, call.Event); err == nil {
			name = string(sent)
		}
	}
	granted := func(need *purpose) bool { return need == nil || hasGranted(need) }
	need, named := rules.events[name]
	if !named {
		need = rules.otherwise
	}
	switch {
	case granted(need):
	case rules.strip:
		return []string{""}, nil // stores the ids, as for events
	default:
		return nil, event.NoConsent()
	}
	for i := range rules.traits {
		if !granted(rules.traits[i].purpose) {
			withheld = append(withheld, rules.traits[i].path)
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
	need, named := r.events[string(d.Name())]
	if !named {
		need = r.otherwise
	}
	if need != nil && !w.granted(d, r, need) {
		if !r.strip {
			w.count(&w.pipeline.Stats.Dropped)
			return useNone
		}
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
			if first && w.granted(d, r, x.purpose) {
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
	purposes, found := p.consentsOf(id)
	if !found {
		return nil, api.Fail(http.StatusNotFound, "not_found", "unknown person %q", api.Quoted(id))
	}
	return map[string]any{"id": id, "purposes": purposes}, nil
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
	anonymous := false
	switch kind := c.Arg("id"); kind {
	case "", "user":
	case "anonymous":
		anonymous = true
	default:
		return nil, api.Fail(http.StatusBadRequest, "bad_argument", "id must be user or anonymous, not %q",
			api.Quoted(kind))
	}
	var err error
	c.Index, err = p.setConsent(c.Context, c.Name, anonymous, c.Now.UnixMicro(), body.Purposes)
	return map[string]any{"id": c.Name, "purposes": body.Purposes}, err
}

func (p *Pipeline) setConsent(ctx context.Context, id string, anonymous bool, received int64,
	purposes map[string]bool,
) (index uint64, err error) {
	call := person.IdentifyCall{UserID: []byte(id), Time: received}
	if anonymous || isOnlyAnonymous(p.store.DB.Identity(), id) {
		call = person.IdentifyCall{AnonymousID: []byte(id), Time: received}
	}
	for name, granted := range purposes {
		call.Traits = append(call.Traits, event.Leaf{
			Path: batch.JoinPath(person.ConsentTrait, name),
			Kind: batch.KindBool, Bool: granted,
		})
	}
	slices.SortFunc(call.Traits, func(a, b event.Leaf) int { return strings.Compare(a.Path, b.Path) })
	if len(call.Traits) == 0 { // removes the consent
		call.Traits = []event.Leaf{{Path: person.ConsentTrait, Kind: batch.KindJSON, Text: []byte("{}")}}
	}
	_, index, err = p.store.Propose(ctx, engine.IdentifyEntry(call))
	return index, err
}

// isOnlyAnonymous reports whether an ID is known as an anonymousId, but not as a userId.
func isOnlyAnonymous(identity *engine.Identity, id string) bool {
	const all = 1 << 20
	number, ok := identity.Find(id)
	if !ok {
		return false
	}
	userID, anonymousIDs := identity.IDs(number, all)
	return string(userID) != id && slices.ContainsFunc(anonymousIDs, func(a []byte) bool { return string(a) == id })
}

func (p *Pipeline) storedConsent(userID, anonymousID []byte, purpose string) (granted, known bool) {
	if p.store == nil {
		return false, false
	}
	return p.store.DB.Consent(userID, anonymousID, batch.JoinPath(person.ConsentTrait, purpose))
}

func (p *Pipeline) consentsOf(id string) (purposes map[string]bool, found bool) {
	identity := p.store.DB.Identity()
	number, ok := identity.Find(id)
	if !ok {
		return nil, false
	}
	unescape := strings.NewReplacer(`\.`, ".", `\\`, `\`)
	purposes = map[string]bool{}
	for _, trait := range identity.Traits(number) {
		name, isConsent := strings.CutPrefix(trait.Path, person.ConsentTrait+".")
		if isConsent && trait.Kind == batch.KindBool {
			purposes[unescape.Replace(name)] = trait.Bool
		}
	}
	return purposes, true
}
