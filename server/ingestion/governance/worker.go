package governance

import (
	"slices"
	"strings"
	"sync/atomic"

	"spoor/engine/erasure"
	"spoor/engine/event"
	"spoor/engine/schema"
	"spoor/segment"
	"spoor/segment/batch"
	"spoor/server/ingestion/governance/enrich"
	"spoor/server/ingestion/governance/redact"
)

// Codes of rejected events. They are part of the API.
const (
	CodeViolation = "schema_violation"
	CodeUnknown   = "unknown_event"
	CodePersonal  = "personal_data"
	CodeLate      = "late_event"
	CodeQuota     = "quota_exceeded"
	// For events outside of the time for which eventIds are remembered.
	CodeTooOld      = "too_old"
	CodeTooFarAhead = "too_far_ahead"
)

// Fields that the server adds. If a client sent them, for example in an imported export, texts are
// extended and other values replaced.
const (
	markRedacted   = "context.spoor.redacted"
	markViolations = "context.spoor.violations"
	markLate       = "context.spoor.late"   // true
	markFuture     = "context.spoor.future" // true
	maxMarkBytes   = 1024
)

// addressPlaces returns the paths where clients send IP addresses.
func addressPlaces() [4]event.Place {
	return [4]event.Place{
		{Path: "context.ip"},
		{Path: "context.ipAddress"},
		{Path: "properties.$ip"},
		{Path: "properties.ip"},
	}
}

// worker applies the rules to the events of one decoder.
type worker struct {
	pipeline *Pipeline
	snap     *snapshot
	rules    map[*eventRules]map[string]*rule // for the memos of the decoder's paths
	numRules int

	ips      [4]event.Place
	names    map[string]map[string]*named // by source and event name
	numNames int                          // in names
	enrich   enrich.Worker
	checker  schema.Checker
	matches  []redact.Match
	text     []byte
	noted    QualityEvent
	counts   bool     // whether the event was not counted before
	changed  []string // paths of redacted or removed values
	paths    []string // that may be new
	refuse   string   // path of personal data that rejects the event
}

// rule is what to do with values of a path in events of a name.
type rule struct {
	schema *schema.Rule // nil if the schema does not define the path
	pii    schema.PII
	scan   bool // whether to search texts
	named  bool // whether the name suggests personal data
	inside bool // whether the path is in properties
}

// maxRules is the maximum number of cached rules.
const maxRules = 1 << 14

// Govern implements event.Governor.
func (w *worker) Govern(d *event.Draft) event.Verdict {
	s := w.pipeline.current()
	if s != w.snap {
		w.snap = s
		w.rules = nil
		w.numRules = 0
		w.names = nil
	}
	n := w.name(d)
	e := n.rules
	w.changed = w.changed[:0]
	w.refuse = ""
	w.noted = QualityEvent{Received: d.Origin().ReceivedAt}
	w.counts = !d.Origin().Counted
	w.enrich.Begin()
	var v event.Verdict
	if d.Origin().Collected {
		v = w.accept(d, s)
	} else {
		v = w.decide(d, s, e)
	}
	if v.Reject == nil {
		v = w.quota(d, n)
	}
	w.note(d, n, &v)
	return v
}

// count counts an event once, even if its body is read again.
func (w *worker) count(n *atomic.Uint64) {
	if w.counts {
		n.Add(1)
	}
}

// named holds the rules of an event name and its counters.
type named struct {
	rules   *eventRules
	series  *QualitySeries
	isKnown bool // whether the name is not new to the store
	// day is the last one that has passed the quota, if backdated, the number of events on it since then, is not 0.
	day       int32
	backdated int64
}

// maxNames is the maximum number of cached names.
const maxNames = 1024

// name returns the rules of the event's name and source.
func (w *worker) name(d *event.Draft) *named {
	n, ok := w.names[string(d.Source())][string(d.Name())]
	if ok {
		return n
	}
	n = &named{}
	if n.rules = w.snap.events[string(d.Name())]; n.rules == nil {
		n.rules = w.snap.unknown
	}
	n.series = w.pipeline.board.Series(d.Name(), d.Source())
	if w.names == nil || w.numNames >= maxNames {
		w.names = map[string]map[string]*named{}
		w.numNames = 0
	}
	ofSource := w.names[string(d.Source())]
	if ofSource == nil {
		ofSource = map[string]*named{}
		w.names[string(d.Source())] = ofSource
	}
	ofSource[string(d.Name())] = n
	w.numNames++
	return n
}

// note counts the event for data quality.
func (w *worker) note(d *event.Draft, as *named, v *event.Verdict) {
	n, e := &w.noted, as.rules
	if d.Origin().Again || !w.counts || n.Received == 0 { // already counted when it arrived
		return
	}
	n.Time = n.Received
	if t, sent := d.Time(); sent {
		n.Time = t
	}
	n.Redacted = n.Redacted || len(w.changed) > 0
	if v.Reject != nil {
		n.Refused, n.Dropped = v.Keep, !v.Keep
	}
	if e.schema != nil {
		n.Version = e.schema.Version
	}
	if age := as.series.Note(n); age > 0 {
		w.pipeline.Stats.LateBy[age].Add(1)
	}
	if n.Future {
		w.pipeline.Stats.Future.Add(1)
	}
}

// accept decides on an event that a collector has checked. Only the store knows when eventIds are forgotten, and who has withdrawn consent.
func (w *worker) accept(d *event.Draft, s *snapshot) event.Verdict {
	if s.consent != nil && w.consent(d, s.consent) == useNone {
		return event.Verdict{Reject: event.NoConsent()}
	}
	w.noted.Violating = d.Has(markViolations)
	w.noted.Future = d.Has(markFuture)
	w.noted.TooLate = d.Has(markLate)
	w.noted.Redacted = d.Has(markRedacted)
	v := w.unsure(d, &s.cutoffs)
	if v.Reject != nil {
		w.count(&w.pipeline.Stats.Refused)
	}
	return v
}

// decide is Govern without counting.
func (w *worker) decide(d *event.Draft, s *snapshot, e *eventRules) event.Verdict {
	allowed := useAll
	if s.consent != nil {
		allowed = w.consent(d, s.consent)
	}
	if allowed == useNone {
		return event.Verdict{Reject: event.NoConsent()}
	}
	if !s.plain && allowed == useAll && !d.Origin().Again {
		w.enrich.Apply(d, s.policy.Enrich) // before addresses are truncated
	}
	if s.policy.Redact.IP != ipKeep {
		w.addresses(d, s.policy.Redact.IP)
	}
	v := w.unsure(d, &s.cutoffs)
	if v.Reject == nil {
		v = w.late(d)
	}
	if !e.idle {
		if judged := w.judge(d, e); v.Reject == nil {
			v = judged
		}
	}
	if len(w.changed) > 0 {
		w.count(&w.pipeline.Stats.Redacted)
		w.mark(d, markRedacted, w.changed)
	}
	if v.Reject != nil {
		w.count(&w.pipeline.Stats.Refused)
	}
	return v
}

// unsure rejects an event whose eventId may be forgotten, now or before it is sent again, so that
// it might be stored twice.
func (w *worker) unsure(d *event.Draft, c *erasure.Cutoffs) event.Verdict {
	t, sent := d.Time()
	if c.Dedupe == 0 || !sent {
		return event.Verdict{}
	}
	received := d.Origin().ReceivedAt
	switch day := segment.Day(t); {
	case c.TooOld(day):
		return refusal(CodeTooOld, "timestamp", "the event is older than the time for which eventIds are remembered, so it may already be stored", 0)
	case received != 0 && c.TooFarAhead(day, segment.Day(received)):
		return refusal(CodeTooFarAhead, "timestamp",
			"the event's timestamp is too far in the future: its eventId would be forgotten before", 0)
	}
	return event.Verdict{}
}

// late tags or rejects an event that arrives later than allowed, and tags one from the future.
func (w *worker) late(d *event.Draft) event.Verdict {
	o, l := d.Origin(), &w.pipeline.lateness
	t, sent := d.Time()
	if sent && o.ReceivedAt != 0 && t-o.ReceivedAt > l.MaxAhead.Microseconds() {
		w.noted.Future = true
		d.RemoveAt(markFuture)
		d.AddBool(markFuture, true)
	}
	if l.Allowed <= 0 || !sent || o.ReceivedAt == 0 || o.Again || o.ReceivedAt-t <= l.Allowed.Microseconds() {
		return event.Verdict{}
	}
	w.noted.TooLate = true
	w.count(&w.pipeline.Stats.Late)
	if l.Refuse {
		return refusal(CodeLate, "timestamp", "the event arrived later than allowed", 0)
	}
	d.RemoveAt(markLate)
	d.AddBool(markLate, true)
	return event.Verdict{}
}

// addresses redacts IP addresses.
func (w *worker) addresses(d *event.Draft, what string) {
	for k := range w.ips {
		if i := d.FindAt(&w.ips[k]); i >= 0 {
			w.address(d, i, what)
			continue
		}
		if !d.HasAt(&w.ips[k]) {
			continue
		}
		for i := range d.Len() { // an object
			if d.Kind(i) != 0 && strings.HasPrefix(d.Path(i), w.ips[k].Path+".") {
				w.address(d, i, what)
			}
		}
	}
}

// address redacts a value that is an address or contains some.
func (w *worker) address(d *event.Draft, i int, what string) {
	kind := d.Kind(i)
	if kind == batch.KindNull || kind == batch.KindBool {
		return
	}
	if what == ipDrop {
		w.drop(d, i)
		return
	}
	var changed bool
	switch kind {
	case batch.KindString:
		if w.text, changed = redact.AppendTruncated(w.text[:0], d.Text(i)); changed {
			d.SetString(i, w.text)
		}
	case batch.KindJSON:
		if w.text, changed = redact.AppendTruncatedJSON(w.text[:0], d.Text(i)); changed {
			d.SetJSON(i, w.text)
		}
	default:
		changed = true
		d.SetString(i, []byte("[ip]"))
	}
	if changed {
		w.changed = append(w.changed, d.Path(i))
	}
}

// judge validates the event against its schema and searches for personal data.
func (w *worker) judge(d *event.Draft, e *eventRules) event.Verdict {
	if e.schema != nil {
		w.checker.Begin(e.schema)
	}
	for i := range d.Len() {
		if d.Kind(i) == 0 {
			continue
		}
		r := w.ruleAt(e, d, i)
		if r.schema != nil && w.checker.Value(r.schema, d, i) && e.mode == schema.Enforce {
			w.drop(d, i)
			continue
		}
		if r.pii > schema.Permit {
			w.personal(d, i, r.pii)
		} else if r.scan && (r.named || !w.enrich.IsClean(i)) {
			w.search(d, i, r)
		}
	}
	if e.schema != nil {
		w.checker.End()
	}
	return w.verdict(d, e)
}

func (w *worker) verdict(d *event.Draft, e *eventRules) event.Verdict {
	switch {
	case e.schema == nil && e.name == "" && e.mode != schema.Off:
		w.violating(e)
		if e.mode == schema.Enforce {
			return refusal(CodeUnknown, "", "the event has no schema, and events without a schema are rejected", 0)
		}
		w.mark(d, markViolations, []string{"eventName:unknown"})
	case e.schema != nil && len(w.checker.Violations) > 0:
		w.violating(e)
		w.noted.Missing = slices.ContainsFunc(w.checker.Violations, schema.Violation.Missing)
		if first := w.checker.Violations[0]; e.mode == schema.Enforce {
			return refusal(CodeViolation, first.Path, e.schema.Explain(first), e.schema.Version)
		}
		marks := make([]string, 0, len(w.checker.Violations))
		for _, v := range w.checker.Violations {
			marks = append(marks, v.Path+":"+v.Keyword)
		}
		w.mark(d, markViolations, marks)
	}
	if w.refuse != "" {
		return refusal(CodePersonal, w.refuse, w.refuse+" contains personal data, which is not allowed", 0)
	}
	return event.Verdict{}
}

func refusal(code, path, message string, version int) event.Verdict {
	return event.Verdict{
		Reject: &event.Reject{Code: code, Message: message + "; the event was kept as a dead letter"},
		Keep:   true, Path: path, Version: version,
	}
}

func (w *worker) violating(e *eventRules) {
	w.noted.Violating, w.noted.Unknown = e.schema != nil, e.schema == nil
	w.count(e.violating)
	w.count(&w.pipeline.Stats.Violating)
}

// mark sets a server field to a list of paths.
func (w *worker) mark(d *event.Draft, path string, list []string) {
	w.text = w.text[:0]
	if d.Has("context.spoor") { // a dead letter that is processed again, or an imported export
		if i := d.Find(path); i >= 0 && d.Kind(i) == batch.KindString && len(d.Text(i)) <= maxMarkBytes {
			w.text = append(w.text, d.Text(i)...)
		}
		d.RemoveAt(path)
	}
	before := len(w.text)
	var listed []string
	if before > 0 {
		listed = strings.Split(string(w.text), ",")
	}
	for _, entry := range list {
		if slices.Contains(listed, entry) {
			continue // already listed
		}
		if len(w.text)+len(entry) > before+maxMarkBytes {
			w.text = append(w.text, ",..."...)
			break
		}
		if len(w.text) > 0 {
			w.text = append(w.text, ',')
		}
		w.text = append(w.text, entry...)
	}
	d.AddString(path, w.text)
}

// recent caches the rules of a path for the last events.
type recent struct {
	of [8]struct {
		event *eventRules
		rule  *rule
	}
	next int
}

// ruleAt returns the rule of value i. Outside of properties, rules are the same for all names.
func (w *worker) ruleAt(e *eventRules, d *event.Draft, i int) *rule {
	m := d.Memo(i)
	if m.Key != any(w.snap) {
		m.Key, m.Rule = w.snap, nil
	}
	switch known := m.Rule.(type) {
	case *rule:
		return known
	case *recent:
		for k := range known.of {
			if x := &known.of[k]; x.event == e {
				return x.rule
			}
		}
	}
	r := w.rule(e, d.Path(i))
	if !r.inside {
		m.Rule = r
		return r
	}
	known, ok := m.Rule.(*recent)
	if !ok {
		known = &recent{}
		m.Rule = known
	}
	x := &known.of[known.next%len(known.of)]
	known.next++
	x.event, x.rule = e, r
	return r
}

// rule returns the rule of a path, and creates it if needed.
func (w *worker) rule(e *eventRules, path string) *rule {
	if r := w.rules[e][path]; r != nil {
		return r
	}
	inside := strings.HasPrefix(path, schema.Root+".")
	r := &rule{inside: inside}
	if e.schema != nil && inside {
		r.schema = e.schema.Resolve(path)
		r.pii = r.schema.PII
	}
	if r.pii == schema.Unstated && (inside && e.scan || e.scanAll) && !strings.HasPrefix(path, "context.spoor.") {
		r.scan = true
		r.named = redact.NameIsSensitive(lastPart(path))
	}
	if w.numRules >= maxRules || w.rules == nil {
		w.rules, w.numRules = map[*eventRules]map[string]*rule{}, 0
	}
	if w.rules[e] == nil {
		w.rules[e] = map[string]*rule{}
	}
	w.rules[e][path] = r
	w.numRules++
	return r
}

// lastPart returns the field name. A dot within the name truncates it, which does no harm.
func lastPart(path string) string { return path[strings.LastIndexByte(path, '.')+1:] }
