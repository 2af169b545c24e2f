package governance

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/go-json-experiment/json"

	"spoor/engine/deadletter"
	"spoor/engine/person"
	"spoor/engine/schema"
	"spoor/server/ingestion/governance/enrich"
	"spoor/server/ingestion/governance/redact"
)

// Names of documents other than schemas.
const (
	policyName = "current"
	secretName = "redact"
)

// Policy holds an operator's decisions for all events. Omitted members have defaults.
type Policy struct {
	// UnknownEvents is the mode for events without a schema.
	UnknownEvents schema.Mode `json:"unknownEvents"`
	Redact        Redact      `json:"redact"`
	// Enrich selects what to add to events. The country also needs a database.
	Enrich  enrich.Settings `json:"enrich"`
	Consent ConsentPolicy   `json:"consent"`
	// DeadLetters limits the dead letters.
	DeadLetters DeadLetterPolicy `json:"letters"`
	// SharedAccounts are userIds that may link more than person.MaxPlausibleDevices.
	SharedAccounts []string `json:"sharedAccounts,omitempty"`
	// Quotas come last, because an earlier version stops reading at what it does not know.
	Quotas Quotas `json:"quotas"`
}

// maxSharedAccountBytes limits Policy.SharedAccounts, with a byte between them. Every log entry of events carries them.
const maxSharedAccountBytes = 16 << 10

// DeadLetterPolicy says how long dead letters are kept. When they are too large, the oldest of the source with the most
// bytes are deleted first.
type DeadLetterPolicy struct {
	MaxBytes int64 `json:"maxBytes"` // total size, in memory and on disk
	MaxDays  int   `json:"maxDays"`
}

// Redact says which personal data to find and what to do with it.
type Redact struct {
	// Scope is "enforced" for the properties of events whose schema is enforced, "all" for every
	// value of every event, or "off".
	Scope string `json:"scope"`
	// IP applies to context.ip and similar fields of all events: "truncate" to /24 or /48, "drop"
	// or "keep".
	IP string `json:"ip"`
	// Actions by class of personal data: "mask", "hash", "drop", "reject" or "off".
	Email Action `json:"email"`
	Phone Action `json:"phone"`
	Card  Action `json:"card"`
	IBAN  Action `json:"iban"`
	JWT   Action `json:"jwt"`
	Keys  Action `json:"keys"` // fields whose names suggest personal data
}

// Action is what to do with personal data.
type Action string

// Actions.
const (
	actOff    Action = "off"
	actMask   Action = "mask"   // replace the text with its class
	actHash   Action = "hash"   // replace it with its class and a keyed hash, which is the same for equal texts
	actDrop   Action = "drop"   // remove the field
	actReject Action = "reject" // the event becomes a dead letter, with the text masked
)

// Scopes, and actions for IP addresses.
const (
	scopeEnforced = "enforced"
	scopeAll      = "all"
	scopeOff      = "off"
	ipTruncate    = "truncate"
	ipDrop        = "drop"
	ipKeep        = "keep"
)

// DefaultPolicy returns the policy of a store without one.
func DefaultPolicy() Policy {
	return Policy{
		UnknownEvents: schema.Off,
		Enrich:        enrich.Settings{UserAgent: true, Campaign: true, Country: true},
		Consent:       ConsentPolicy{Unknown: consentDeny, Action: consentDrop},
		DeadLetters:   DeadLetterPolicy{MaxBytes: defaultDeadLetterBytes, MaxDays: 30},
		Quotas:        Quotas{EventNames: 5000, PropertyNames: 20_000, EventDays: defaultEventDays, TraitNames: person.MaxTraitPaths},
		Redact: Redact{
			Scope: scopeEnforced, IP: ipTruncate,
			Email: actMask, Phone: actMask, Card: actMask, IBAN: actMask, JWT: actMask, Keys: actMask,
		},
	}
}

// ReadPolicy parses a policy. Omitted members get their default; unknown ones are an error.
func ReadPolicy(text []byte) (Policy, error) {
	p := DefaultPolicy()
	if err := json.Unmarshal(text, &p, json.RejectUnknownMembers(true)); err != nil {
		return p, fmt.Errorf("invalid policy: %.200s", strings.TrimPrefix(err.Error(), "json: "))
	}
	return p, p.check()
}

// Dead letters, sections and traits take memory. On a small server, these defaults give way to a share of it; other values hold as they are.
const (
	defaultDeadLetterBytes = 128 << 20
	defaultEventDays       = 200_000
)

// memoryShare returns one part in so many of the server's memory.
func (p *Pipeline) memoryShare(parts int64) int64 {
	const withoutLimit = 4 << 30
	if p.store == nil || p.store.MemoryLimit == 0 {
		return withoutLimit / parts
	}
	return p.store.MemoryLimit / parts
}

func (p *Pipeline) deadLetterBytes(l DeadLetterPolicy) int64 {
	if l.MaxBytes != defaultDeadLetterBytes {
		return l.MaxBytes
	}
	return min(l.MaxBytes, p.memoryShare(32))
}

func (p *Pipeline) eventDays(q *Quotas) int64 {
	if q.EventDays != defaultEventDays {
		return int64(q.EventDays)
	}
	return min(defaultEventDays, p.memoryShare(16<<10))
}

// Limits of a DeadLetterPolicy.
const (
	minDeadLetterBytes = 1 << 20
	maxDeadLetterDays  = 3650
)

func (p *Policy) check() error {
	if l := &p.DeadLetters; l.MaxBytes < minDeadLetterBytes || l.MaxBytes > deadletter.MaxBytes || l.MaxDays < 1 ||
		l.MaxDays > maxDeadLetterDays {
		return fmt.Errorf("letters.maxBytes must be %d to %d, letters.maxDays 1 to %d", minDeadLetterBytes,
			deadletter.MaxBytes, maxDeadLetterDays)
	}
	if size := len(strings.Join(p.SharedAccounts, ",")); size > maxSharedAccountBytes {
		return fmt.Errorf("sharedAccounts has %d bytes, the limit is %d", size, maxSharedAccountBytes)
	}
	if err := cmp.Or(p.Consent.check(), p.Quotas.check()); err != nil {
		return err
	}
	type choice struct {
		name, value string
		of          []string
	}
	modes := []string{string(schema.Off), string(schema.Observe), string(schema.Enforce)}
	checks := []choice{
		{"unknownEvents", string(p.UnknownEvents), modes},
		{"consent.unknown", p.Consent.Unknown, []string{consentDeny, consentAllow}},
		{"consent.action", p.Consent.Action, []string{consentDrop, consentStrip}},
		{"redact.scope", p.Redact.Scope, []string{scopeEnforced, scopeAll, scopeOff}},
		{"redact.ip", p.Redact.IP, []string{ipTruncate, ipDrop, ipKeep}},
	}
	actions := p.Redact.actions()
	for c, a := range actions {
		checks = append(checks, choice{
			"redact." + redact.Class(c).String(), string(a),
			[]string{string(actOff), string(actMask), string(actHash), string(actDrop), string(actReject)},
		})
	}
	for _, c := range checks {
		if !slices.Contains(c.of, c.value) {
			return fmt.Errorf("invalid %s %.50q; use one of %q", c.name, c.value, c.of)
		}
	}
	return nil
}

func (r *Redact) actions() [redact.NumClasses]Action {
	return [...]Action{
		redact.Email: r.Email, redact.Phone: r.Phone, redact.Card: r.Card, redact.IBAN: r.IBAN,
		redact.JWT: r.JWT, redact.Name: r.Keys,
	}
}
