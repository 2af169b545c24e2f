// Package governance applies an operator's rules to events before they are stored: it enriches
// them, validates them against schemas, checks consent, and redacts personal data. Rejected events
// become dead letters. It also implements the API for schemas, policy, consent,
// dead letters and data quality.
//
// The rules come from documents in the log: schemas by event name, a policy, and the secret of
// keyed hashes. They are compiled into an immutable snapshot after each change, so a change applies
// to every event that is received after its response. Without documents, only IP addresses are
// processed.
package governance

import (
	"cmp"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-json-experiment/json"

	"spoor/engine/erasure"
	"spoor/engine/event"
	"spoor/engine/schema"
	"spoor/server/core/docstore"
	"spoor/server/core/store"
	"spoor/server/delivery/export"
	"spoor/server/ingestion/governance/enrich"
)

// Pipeline applies the rules to the events of a server. It is safe for concurrent use.
type Pipeline struct {
	policies  *docstore.Collection[Policy]
	schemas   *docstore.Collection[schema.Record]
	secrets   *docstore.Collection[[]byte]
	retention *docstore.Collection[[]byte]
	documents *docstore.Store
	// store and exporter are set by Register. A collector has neither, so it knows nobody's stored consent.
	store    *store.Store
	exporter export.Exporter

	log   *slog.Logger
	now   atomic.Pointer[snapshot]
	build sync.Mutex
	Stats Stats

	countries *enrich.Countries // nil without a database
	clock     *enrich.Clock
	lateness  Lateness
	board     *QualityStats
	ledger    ledger // set up by Register
}

// Stats are counters since the start.
type Stats struct {
	Violating atomic.Uint64 // events that violate their schema, observed or rejected
	Refused   atomic.Uint64 // events that became dead letters
	Dropped   atomic.Uint64 // events and identify calls dropped for lack of consent
	Late      atomic.Uint64 // events later than allowed
	Future    atomic.Uint64 // events with a timestamp after their receipt
	// LateBy counts events by lateness. The first bucket, for events on time, is unused.
	LateBy   [len(LatenessBuckets) + 1]atomic.Uint64
	Stripped atomic.Uint64 // events and identify calls that lost fields for lack of consent
	Redacted atomic.Uint64 // events with redacted values
}

// Counters returns the counters for metrics by name.
func (p *Pipeline) Counters() map[string]*atomic.Uint64 {
	counters := map[string]*atomic.Uint64{
		"spoor_schema_violating_events_total": &p.Stats.Violating,
		"spoor_events_redacted_total":         &p.Stats.Redacted,
		"spoor_dead_letters_total":            &p.Stats.Refused,
		"spoor_events_too_late_total":         &p.Stats.Late,
		"spoor_consent_dropped_total":         &p.Stats.Dropped,
		"spoor_consent_stripped_total":        &p.Stats.Stripped,
		"spoor_events_future_total":           &p.Stats.Future,
	}
	for i := 1; i < len(p.Stats.LateBy); i++ {
		counters[fmt.Sprintf("spoor_events_late_total{age=%q}", LatenessBucketName(i))] = &p.Stats.LateBy[i]
	}
	return counters
}

// Lateness says how long after its timestamp an event may arrive.
type Lateness struct {
	Allowed time.Duration // 0 means no limit
	Refuse  bool          // whether later events become dead letters; otherwise they are tagged
	// MaxAhead is how far after its receipt an event's timestamp may be. Others are tagged. The default is
	// DefaultMaxAhead.
	MaxAhead time.Duration
}

// NewPipeline returns the pipeline for a store. countries may be nil.
func NewPipeline(documents *docstore.Store, countries *enrich.Countries, lateness Lateness, log *slog.Logger) *Pipeline {
	lateness.MaxAhead = cmp.Or(lateness.MaxAhead, DefaultMaxAhead)
	return &Pipeline{
		documents: documents, policies: docstore.Open(documents, &policySpec), schemas: docstore.Open(documents, &schemaSpec),
		secrets: docstore.Open(documents, &docstore.Secrets), retention: docstore.Open(documents, &Retention),
		log: log, countries: countries, clock: enrich.NewClock(), lateness: lateness,
		board: NewQualityStats(),
	}
}

// Governor returns a governor for one decoder.
func (p *Pipeline) Governor() event.Governor {
	return &worker{pipeline: p, ips: addressPlaces(), enrich: enrich.Worker{Countries: p.countries, Clock: p.clock}}
}

// snapshot holds all compiled rules.
type snapshot struct {
	index   uint64 // log index of the documents
	policy  Policy
	events  map[string]*eventRules
	unknown *eventRules
	hash    *hasher       // nil without a secret
	plain   bool          // whether nothing is added to events
	consent *consentRules // nil if no consent is needed
	cutoffs erasure.Cutoffs
}

// eventRules are the rules for an event name, or for all without a schema.
type eventRules struct {
	snap    *snapshot
	name    string
	mode    schema.Mode
	schema  *schema.Schema // nil if there is none or its mode is off
	scan    bool           // whether to search properties for personal data
	scanAll bool           // and everything else
	idle    bool           // whether only IP addresses are processed
	index   uint64         // of the document

	violating *atomic.Uint64 // number of violating events; kept over snapshots
}

// current returns the snapshot of the current documents.
func (p *Pipeline) current() *snapshot {
	index := p.documents.Index()
	if s := p.now.Load(); s != nil && s.index == index {
		return s
	}
	return p.rebuild()
}

func (p *Pipeline) rebuild() *snapshot {
	p.build.Lock()
	defer p.build.Unlock()
	old := p.now.Load()
	// Read the index before the documents: a change in between creates another snapshot.
	index := p.documents.Index()
	if old != nil && old.index == index {
		return old
	}
	s := &snapshot{index: index, policy: DefaultPolicy(), events: map[string]*eventRules{}}
	if d := p.policies.Stored(policyName); d.Index != 0 {
		policy, err := ReadPolicy(d.Value)
		if err != nil { // from a newer version; apply what is understood
			p.log.Error("cannot read the whole policy", "error", err)
		}
		s.policy = policy
	}
	if d := p.secrets.Stored(secretName); d.Index != 0 {
		s.hash = newHasher(d.Value)
	}
	if d := p.retention.Stored(erasure.InForce); d.Index != 0 {
		if err := json.Unmarshal(d.Value, &s.cutoffs); err != nil {
			p.log.Error("cannot read the retention", "error", err)
		}
	}
	for _, d := range p.schemas.AllStored() {
		if old != nil {
			if e := old.events[d.Name]; e != nil && e.index == d.Index {
				kept := *e
				kept.snap = s
				s.events[d.Name] = kept.settle()
				continue
			}
		}
		e, err := compileRecord(d)
		if err != nil { // from a newer version; do not silently accept everything
			p.log.Error("cannot read a schema; it is not applied", "event", d.Name, "error", err)
			continue
		}
		e.snap = s
		if e.violating = new(atomic.Uint64); old != nil && old.events[d.Name] != nil {
			e.violating = old.events[d.Name].violating
		}
		s.events[d.Name] = e.settle()
	}
	s.consent = newConsentRules(&s.policy.Consent)
	s.plain = s.policy.Enrich.None(p.countries != nil)
	s.unknown = (&eventRules{snap: s, mode: s.policy.UnknownEvents, violating: new(atomic.Uint64)}).settle()
	if old != nil {
		s.unknown.violating = old.unknown.violating
	}
	p.now.Store(s)
	return s
}

func compileRecord(d docstore.Document) (*eventRules, error) {
	r, err := schema.ReadRecord(d.Value)
	if err != nil {
		return nil, err
	}
	e := &eventRules{name: d.Name, mode: r.Mode, index: d.Index}
	if v := r.Last(); v == nil {
		return nil, fmt.Errorf("the schema of %q has no version", d.Name)
	} else if r.Mode != schema.Off {
		e.schema, err = schema.Compile(d.Name, v.Version, v.Schema)
	}
	return e, err
}

// settle combines the rules with the policy.
func (e *eventRules) settle() *eventRules {
	r := &e.snap.policy.Redact
	e.scanAll = r.Scope == scopeAll
	e.scan = e.scanAll || r.Scope == scopeEnforced && e.schema != nil && e.mode == schema.Enforce
	unknown := e.schema == nil && e.name == "" && e.mode != schema.Off
	e.idle = e.schema == nil && !e.scan && !unknown
	return e
}
