package governance

import (
	"cmp"
	"fmt"
	"hash/maphash"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"spoor/engine"
	"spoor/engine/event"
	"spoor/engine/person"
	"spoor/segment"
	"spoor/server/core/api"
)

// Quotas limit what each source may add, so that an app that puts IDs into names cannot flood the catalog or use up what other
// sources need. Names that the project has already always pass.
type Quotas struct {
	// EventNames and PropertyNames are the new names of a source in a day; 0 means no limit.
	EventNames    int `json:"eventNames"`
	PropertyNames int `json:"propertyNames"`
	// EventDays are the new pairs of an event name and a date other than about today, of a source in a day; 0 means no limit. Each is a
	// section, which takes memory for as long as it is stored. Every eventsPerDay events with such a date earn one more, so that
	// imports of any size pass, while scattered timestamps do not.
	EventDays int `json:"eventDays"`
	// TraitNames and TraitBytes limit the stored traits of a source, see person.Quota. 0 bytes means a share of the memory.
	TraitNames int   `json:"traitNames"`
	TraitBytes int64 `json:"traitBytes"`
}

// Names of quotas, as in the policy.
const (
	quotaEvents     = "eventNames"
	quotaProperties = "propertyNames"
	quotaDays       = "eventDays"
	quotaTraits     = "traitNames"
	quotaTraitBytes = "traitBytes"
)

func (q *Quotas) check() error {
	if min(q.EventNames, q.PropertyNames, q.EventDays) < 0 || q.TraitBytes < 0 || q.TraitNames < 1 || q.TraitNames > person.MaxTraitPathsOfAll {
		return fmt.Errorf("quotas must not be negative, and quotas.traitNames must be 1 to %d", person.MaxTraitPathsOfAll)
	}
	return nil
}

const (
	// quotaWindow is how long new names count, from the first one of a source on.
	quotaWindow = 24 * time.Hour
	// maxQuotaUses limits the pairs of source and quota; further sources share the quotas of Other. Only administrators create sources.
	maxQuotaUses     = 4096
	eventsPerDay     = 32 // see Quotas.EventDays
	maxQuotaExamples = 5
	maxExampleBytes  = 100
)

// QuotaUse is how much of a quota a source uses.
type QuotaUse struct {
	Source   string   `json:"source"`
	Quota    string   `json:"quota"`
	Used     int64    `json:"used"`
	Limit    int64    `json:"limit"`
	Rejected uint64   `json:"rejected"` // events or identify calls in the window
	Examples []string `json:"examples"` // the latest names that were new or rejected

	since  time.Time // start of the window
	events int64     // that earn more of Quotas.EventDays
}

func (u *QuotaUse) addExample(name string) {
	name = strings.ToValidUTF8(name[:min(len(name), maxExampleBytes)], "")
	if !slices.Contains(u.Examples, name) {
		u.Examples = append(u.Examples[max(len(u.Examples)+1-maxQuotaExamples, 0):], strings.Clone(name))
	}
}

// ledger knows which names the project has, and counts the new ones of each source.
//
// Only the leader stores events, so its ledger sees them all. The names come from the store, whenever another node may have added
// some. The counts are in memory: a restart or a new leader begins a new window, which errs on the side of accepting events.
// Decoders remember the names that have passed, so ordinary events do not get here.
type ledger struct {
	mu     sync.Mutex
	seed   maphash.Seed
	known  map[uint64]struct{} // see hash
	term   uint64              // of the cluster, when known was loaded
	loaded time.Time
	quotas Quotas    // at that time: names without a limit are not added
	asked  time.Time // for the term
	uses   map[[2]string]*QuotaUse

	now      func() time.Time
	exceeded func(source, quota string) // counts a rejection
}

// hash stands for a name in ledger.known, which therefore has no personal data.
func (l *ledger) hash(quota, name string) uint64 {
	return maphash.String(l.seed, name) + uint64(len(quota))
}

func (l *ledger) hashDay(name string, day int32) uint64 {
	return l.hash(quotaDays, name) + uint64(day)<<32
}

// use returns the use of a quota in the current window. The caller holds mu.
func (l *ledger) use(source, quota string) *QuotaUse {
	if l.uses[[2]string{source, quota}] == nil && len(l.uses) >= maxQuotaUses {
		source = Other
	}
	key, now := [2]string{source, quota}, l.now()
	if u := l.uses[key]; u == nil || now.Sub(u.since) >= quotaWindow {
		l.uses[key] = &QuotaUse{Source: source, Quota: quota, since: now}
	}
	return l.uses[key]
}

func (l *ledger) reject(u *QuotaUse, example string) {
	u.Rejected++
	u.addExample(example)
	l.exceeded(u.Source, u.Quota)
}

// forgetExamples is a platform.Eraser: a name can be personal data.
func (l *ledger) forgetExamples(uint64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, u := range l.uses {
		u.Examples = nil
	}
	return nil
}

// loadNames makes the known names those of the store, after an election or a change of quotas. Once a day, it also drops those that have expired.
// The caller holds ledger.mu.
func (p *Pipeline) loadNames(q *Quotas) {
	l := &p.ledger
	now := l.now()
	isCurrent := l.known != nil && l.quotas == *q
	if isCurrent && now.Sub(l.asked).Abs() < time.Second {
		return
	}
	l.asked = now
	term := p.store.Log.Cluster().Term
	if isCurrent && term == l.term && now.Sub(l.loaded) < quotaWindow {
		return
	}
	l.known, l.term, l.loaded = map[uint64]struct{}{}, term, now
	l.quotas = *q
	p.store.DB.EachName(
		func(name string, day int32) {
			l.known[l.hash(quotaEvents, name)] = struct{}{}
			l.known[l.hashDay(name, day)] = struct{}{}
		},
		func(path string) { l.known[l.hash(quotaProperties, path)] = struct{}{} })
}

// admit makes the names of an event known, or none of them if a source has no quota left for some.
func (p *Pipeline) admit(source, name string, paths []string, q *Quotas) event.Verdict {
	l := &p.ledger
	l.mu.Lock()
	defer l.mu.Unlock()
	p.loadNames(q)
	wanted := [...]struct {
		quota, noun string
		limit       int
		names       []string
	}{{quotaEvents, "event", q.EventNames, []string{name}}, {quotaProperties, "property", q.PropertyNames, paths}}
	for i := range wanted {
		x := &wanted[i]
		x.names = slices.DeleteFunc(x.names, func(name string) bool {
			_, isKnown := l.known[l.hash(x.quota, name)]
			return isKnown
		})
		if x.limit == 0 { // known must not grow without a limit either
			x.names = nil
		}
		if len(x.names) == 0 {
			continue
		}
		if u := l.use(source, x.quota); u.Used+int64(len(x.names)) > int64(x.limit) {
			l.reject(u, x.names[0])
			return refusal(CodeQuota, "", fmt.Sprintf(
				"%q is a new %s name, and the source has used its quota of %d a day; send IDs as values instead of names, or raise quotas.%s in the policy",
				api.Quoted(x.names[0]), x.noun, x.limit, x.quota), 0)
		}
	}
	for _, x := range wanted {
		if len(x.names) == 0 {
			continue
		}
		u := l.use(source, x.quota)
		u.Used += int64(len(x.names))
		u.addExample(x.names[0])
		for _, name := range x.names {
			l.known[l.hash(x.quota, name)] = struct{}{}
		}
	}
	return event.Verdict{}
}

// admitDay makes a day of an event name known, if the source has quota left. events is how many back-dated ones it has sent since the
// last call.
func (p *Pipeline) admitDay(source, name string, day int32, events int64, q *Quotas) event.Verdict {
	l := &p.ledger
	l.mu.Lock()
	defer l.mu.Unlock()
	p.loadNames(q)
	u := l.use(source, quotaDays)
	u.events += events
	if _, isKnown := l.known[l.hashDay(name, day)]; !isKnown {
		if u.Used >= p.eventDays(q)+u.events/eventsPerDay {
			date := time.UnixMicro(int64(day) * segment.MicrosPerDay).UTC().Format(time.DateOnly)
			l.reject(u, date+" "+name)
			return refusal(CodeQuota, "timestamp", fmt.Sprintf(
				"there is no such event on %s yet, and the source has used its quota of %d new pairs of event name and date a day; check its timestamps, or raise quotas.%s in the policy",
				date, p.eventDays(q), quotaDays), 0)
		}
		u.Used++
		l.known[l.hashDay(name, day)] = struct{}{}
	}
	return event.Verdict{}
}

// quota rejects an event with new names that exceed a quota of its source. A collector leaves that to the server.
func (w *worker) quota(d *event.Draft, n *named) event.Verdict {
	if w.pipeline.store == nil || d.Origin().Internal {
		return event.Verdict{}
	}
	v := w.nameQuota(d, n)
	if v.Reject == nil {
		v = w.dayQuota(d, n)
	}
	if v.Reject != nil {
		w.count(&w.pipeline.Stats.Refused)
	}
	return v
}

func (w *worker) dayQuota(d *event.Draft, n *named) event.Verdict {
	t, isSent := d.Time()
	day, q := segment.Day(t), &w.snap.policy.Quotas
	if age := segment.Day(d.Origin().ReceivedAt) - day; !isSent || q.EventDays == 0 || -1 <= age && age <= 1 {
		return event.Verdict{}
	}
	if n.backdated > 0 && day == n.day {
		n.backdated++
		return event.Verdict{}
	}
	v := w.pipeline.admitDay(string(d.Source()), string(d.Name()), day, n.backdated, q)
	n.day, n.backdated = day, 1
	if v.Reject != nil {
		n.backdated = 0
	}
	return v
}

func (w *worker) nameQuota(d *event.Draft, n *named) event.Verdict {
	w.paths = w.paths[:0]
	for i := range d.Len() {
		if !d.Memo(i).IsKnown && d.Kind(i) != 0 {
			w.paths = append(w.paths, d.Path(i))
		}
	}
	if n.isKnown && len(w.paths) == 0 {
		return event.Verdict{}
	}
	v := w.pipeline.admit(string(d.Source()), string(d.Name()), w.paths, &w.snap.policy.Quotas)
	if v.Reject != nil {
		return v
	}
	n.isKnown = true
	for i := range d.Len() {
		if d.Kind(i) != 0 {
			d.Memo(i).IsKnown = true
		}
	}
	return v
}

func (p *Pipeline) traitQuota() person.Quota {
	q := p.current().policy.Quotas
	return person.Quota{Names: q.TraitNames, Bytes: cmp.Or(q.TraitBytes, max(p.memoryShare(8), 32<<20))}
}

// TraitsOverQuota counts an identify call that has lost traits to a quota of its source, and returns what to tell the client. It
// returns nil for other calls.
func (p *Pipeline) TraitsOverQuota(source string, leftOut []person.LeftOut) *event.Reject {
	first := slices.IndexFunc(leftOut, func(trait person.LeftOut) bool { return trait.Limit != person.StoreLimit })
	if first < 0 {
		return nil
	}
	quota := quotaTraits
	if leftOut[first].Limit == person.BytesQuota {
		quota = quotaTraitBytes
	}
	p.ledger.mu.Lock()
	defer p.ledger.mu.Unlock()
	p.ledger.reject(p.ledger.use(source, quota), leftOut[first].Name)
	return &event.Reject{Code: CodeQuota, Message: fmt.Sprintf(
		"%d of the call's traits, such as %q, were not stored, because the source has used its quota; the rest of the call was. "+
			"Delete traits with spoor person delete-traits, or raise quotas.%s in the policy",
		len(leftOut), api.Quoted(leftOut[first].Name), quota)}
}

// quotaUses returns the quotas that have rejected something or are half used, of one source or of all.
func (p *Pipeline) quotaUses(source string) []QuotaUse {
	names, traits := p.current().policy.Quotas, p.traitQuota()
	p.ledger.mu.Lock()
	defer p.ledger.mu.Unlock()
	out := []QuotaUse{}
	for _, known := range p.ledger.uses {
		u := *known
		u.Examples = append([]string{}, u.Examples...)
		switch u.Quota {
		case quotaEvents:
			u.Limit = int64(names.EventNames)
		case quotaProperties:
			u.Limit = int64(names.PropertyNames)
		case quotaDays:
			u.Limit = p.eventDays(&names) + u.events/eventsPerDay
		case quotaTraits:
			u.Used, u.Limit = int64(p.store.DB.TraitUsage(u.Source).Names), int64(traits.Names)
		case quotaTraitBytes:
			u.Used, u.Limit = p.store.DB.TraitUsage(u.Source).Bytes, traits.Bytes
		}
		matters := u.Rejected > 0 || u.Limit > 0 && 2*u.Used >= u.Limit
		if matters && p.ledger.now().Sub(u.since) < quotaWindow && (source == "" || source == u.Source) {
			out = append(out, u)
		}
	}
	slices.SortFunc(out, func(a, b QuotaUse) int {
		return cmp.Or(cmp.Compare(b.Rejected, a.Rejected), strings.Compare(a.Source, b.Source), strings.Compare(a.Quota, b.Quota))
	})
	return out
}

// deleteTraits deletes values of traits for all persons. Parameters: prefix, source and max_persons, of which all that are given must
// match, and dry_run=1.
func (p *Pipeline) deleteTraits(c *api.Request) (any, error) {
	const maxListedTraits = 100
	persons, err := api.ReadCount("max_persons", c.Arg("max_persons"), segment.MaxPersons, segment.MaxPersons, "bad_argument")
	if err != nil {
		return nil, err
	}
	f := person.TraitFilter{Prefix: c.Arg("prefix"), MaxPersons: persons}
	if source := c.Arg("source"); source != "" {
		f.Source = person.SourceOf(source)
	}
	if f == (person.TraitFilter{MaxPersons: segment.MaxPersons}) {
		return nil, api.Fail(http.StatusBadRequest, "bad_argument", "say which traits to delete, with prefix, source or max_persons")
	}
	count := p.store.DB.CountTraits(f)
	if c.Arg("dry_run") == "" {
		result, index, err := p.store.Propose(c.Context, engine.DeleteTraitsEntry(f))
		if err != nil {
			return nil, err
		}
		count, c.Index = result.Traits, index
	}
	examples := append([]string{}, count.Paths[:min(len(count.Paths), maxListedTraits)]...)
	return map[string]any{"names": len(count.Paths), "values": count.Values, "examples": examples}, nil
}
