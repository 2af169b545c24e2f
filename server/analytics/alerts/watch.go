package alerts

import (
	"context"
	"fmt"
	"io"
	"math"
	"slices"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
	"github.com/google/uuid"

	"spoor/server/core/api"
	"spoor/server/core/docstore"
	"spoor/server/core/tasks"
)

// state is the document with the state of an alert.
type state struct {
	Firing bool `json:"firing"`
	// Silent is set if it began to fire while the alert was muted, so that nobody knows.
	Silent bool `json:"silent,omitzero"`
	// Groups are those that fire. Documents of earlier versions have none.
	Groups  []firingGroup `json:"groups,omitzero"`
	Changes []Change      `json:"changes"` // newest first
	// Pending are the notifications that have not arrived yet.
	Pending []notification `json:"pending,omitzero"`
	// Named are the groups that the texts of changes and notifications name, if AllNamed is set. See eraseGroups.
	Named    []Key `json:"named,omitzero"`
	AllNamed bool  `json:"all_named,omitzero"`
}

type firingGroup struct {
	Key    Key  `json:"key"`
	Silent bool `json:"silent,omitzero"`
}

// find returns a group if it fires.
func (s *state) find(key Key) (firingGroup, bool) {
	i := slices.IndexFunc(s.Groups, func(g firingGroup) bool { return g.Key == key })
	if i < 0 {
		return firingGroup{}, false
	}
	return s.Groups[i], true
}

// set changes the state of a group. It returns false if nobody heard of what ends with it.
func (s *state) set(key Key, firing, silent bool) (wasKnown bool) {
	before, _ := s.find(key)
	s.Groups = slices.DeleteFunc(s.Groups, func(g firingGroup) bool { return g.Key == key })
	if firing {
		s.Groups = append(s.Groups, firingGroup{key, silent})
	}
	s.Firing = len(s.Groups) > 0
	s.Silent = s.Firing && !slices.ContainsFunc(s.Groups, func(g firingGroup) bool { return !g.Silent })
	return !before.Silent
}

// Change is a change of state.
type Change struct {
	At     time.Time `json:"at"`
	Firing bool      `json:"firing"`
	Text   string    `json:"text"`
	Muted  bool      `json:"muted,omitzero"`
	// Undelivered are the channels that could not be reached for a day.
	Undelivered []string `json:"undelivered,omitzero"`
}

// notification is a message to one channel.
type notification struct {
	ID      string    `json:"id"`
	Channel string    `json:"channel"`
	At      time.Time `json:"at"`
	Firing  bool      `json:"firing"`
	Text    string    `json:"text"`
	Groups  string    `json:"groups,omitzero"` // names of those that it is about
	// OthersFire is set while other groups of the alert fire, so that it is not over.
	OthersFire bool `json:"others_fire,omitzero"`
}

const (
	maxChanges = 50
	maxPending = 200 // of one alert; the oldest go first
)

// observation is what the leader knows about an alert. It is not in the log.
type observation struct {
	index    uint64 // version of the alert
	deletion uint64 // the last one before the values were read
	next     time.Time
	checked  time.Time
	readings []groupReading
	groups   knownGroups
	more     bool // there are groups that are not watched
	err      error
	differs  map[Key]time.Time // since when a value has not fitted the state of its group
}

const (
	tick         = time.Second
	minInterval  = 3 * time.Second
	maxInterval  = 5 * time.Minute
	checkTimeout = 10 * time.Second
	maxChecking  = 4 // at once
	// idleShare bounds the work: all checks together take at most a tenth of the time of one CPU.
	idleShare = 10
)

// Watch returns the job that checks the alerts and sends their notifications.
func (a *Alerts) Watch() tasks.Job {
	run := func(ctx context.Context) error {
		a.startChecks(ctx)
		a.sendPending(ctx)
		return nil
	}
	return tasks.Job{Name: "check alerts", Every: tick, Run: run, Stop: a.forget}
}

// forget drops what the leader knows, because this node leads no longer.
func (a *Alerts) forget() {
	a.checks.Wait()
	a.outbox.Wait()
	a.mu.Lock()
	defer a.mu.Unlock()
	clear(a.observed)
}

// startChecks begins to check the alerts that are due. A slow one does not delay the others.
func (a *Alerts) startChecks(ctx context.Context) {
	documents := a.alerts.AllStored()
	deletion := a.LastDeletion()
	for _, d := range documents {
		if !a.beginCheck(d, deletion) {
			continue
		}
		a.checks.Go(func() {
			a.checking <- struct{}{}
			err := tasks.Try(a.Log, func() error {
				if ctx.Err() == nil {
					a.check(ctx, d, len(documents))
				}
				return nil
			})
			if err != nil {
				a.observe(d, observation{next: a.Now().Add(maxInterval), err: err}, &state{})
			}
			<-a.checking
			a.mu.Lock()
			defer a.mu.Unlock()
			delete(a.begun, d.Name)
		})
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	for name := range a.observed {
		if !slices.ContainsFunc(documents, func(d docstore.Document) bool { return d.Name == name }) {
			delete(a.observed, name)
		}
	}
}

// beginCheck reports whether an alert is due, and marks it as being checked.
func (a *Alerts) beginCheck(d docstore.Document, deletion uint64) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	o := a.observed[d.Name]
	isDue := o == nil || o.index != d.Index || o.err == nil && o.deletion != deletion || !a.Now().Before(o.next)
	if !isDue || a.begun[d.Name] {
		return false
	}
	a.begun[d.Name] = true
	return true
}

// check runs the query of an alert, and changes its state if the condition has long enough been different.
// The more alerts there are, the longer the pause until the next check of a slow one.
func (a *Alerts) check(ctx context.Context, d docstore.Document, alerts int) {
	began := time.Now()
	now := a.Now()
	alert, err := a.alerts.Get(d.Name)
	if err == nil {
		d.Index = alert.Index
		err = a.prepare(alert)
	}
	if err != nil {
		a.observe(d, observation{next: now.Add(maxInterval), err: err}, &state{})
		return
	}
	s := a.states.Value(d.Name)
	o := a.measure(ctx, alert, &s, now)
	o.next = now.Add(min(max(minInterval, time.Duration(idleShare*alerts)*time.Since(began)), maxInterval))
	o = a.observe(d, o, &s)
	muted := now.Before(alert.MutedUntil)
	changed := o.changed(&s, alert.wait, muted)
	isCollecting := alert.measure.Limit() > 0 && len(s.Changes) > 0 && now.Sub(s.Changes[0].At) < groupInterval
	if len(changed) == 0 || isCollecting {
		return
	}
	if err := a.change(ctx, alert, changed, &o, muted); err != nil && ctx.Err() == nil {
		a.Log.Warn("cannot store the state of an alert; retrying", "alert", d.Name, "error", err)
	}
	a.sendPendingOf(ctx, d.Name)
}

// measure reads the values of an alert.
func (a *Alerts) measure(ctx context.Context, alert *Alert, s *state, now time.Time) observation {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	o := observation{checked: now, deletion: a.LastDeletion()}
	if last := a.observation(alert.Name, alert.Index); last != nil {
		o.groups = last.groups
	}
	if o.groups, o.err = alert.findGroups(ctx, o.groups, now); o.err == nil {
		o.readings, o.more, o.err = alert.readGroups(ctx, o.groups, s, now)
	}
	return o
}

// observation returns the last one of this version of an alert, if any. Its groups must not outlive a deletion.
func (a *Alerts) observation(name string, index uint64) *observation {
	if o := a.lastObservation(name, index); o != nil && (o.err != nil || o.deletion == a.LastDeletion()) {
		return o
	}
	return nil
}

func (a *Alerts) lastObservation(name string, index uint64) *observation {
	a.mu.Lock()
	defer a.mu.Unlock()
	if o := a.observed[name]; o != nil && o.index == index {
		return o
	}
	return nil
}

// observe remembers the result of a check, and since when values have not fitted the state.
func (a *Alerts) observe(d docstore.Document, o observation, s *state) observation {
	last := a.lastObservation(d.Name, d.Index)
	o.index = d.Index
	o.differs = map[Key]time.Time{}
	if last != nil && o.err != nil {
		o.differs = last.differs
	}
	if last != nil && last.err == nil && o.err != nil {
		a.Log.Warn("cannot check an alert; retrying", "alert", d.Name, "error", o.err)
	}
	for _, r := range o.readings {
		if _, fires := s.find(r.Key); r.fits(fires) {
			continue
		}
		o.differs[r.Key] = o.checked
		if last != nil && !last.differs[r.Key].IsZero() {
			o.differs[r.Key] = last.differs[r.Key]
		}
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.observed[d.Name] = &o
	return o
}

// changed returns the groups whose state has to change, or that people have to hear of now.
func (o *observation) changed(s *state, wait time.Duration, muted bool) (list []groupReading) {
	for _, r := range o.readings {
		since := o.differs[r.Key]
		hasChanged := !since.IsZero() && o.checked.Sub(since) >= wait
		group, _ := s.find(r.Key)
		isNews := r.Met && group.Silent && !muted // it began while it was muted, and goes on
		if hasChanged || isNews {
			list = append(list, r)
		}
	}
	slices.SortStableFunc(list, func(a, b groupReading) int { // those that fire come first
		switch {
		case a.Met == b.Met:
			return 0
		case a.Met:
			return -1
		}
		return 1
	})
	return list
}

// change commits the new states of groups, with one notification for each channel.
func (a *Alerts) change(ctx context.Context, alert *Alert, changed []groupReading, o *observation, muted bool) error {
	return a.updateState(ctx, alert.Name, func(s *state) error {
		// A deletion is applied before eraseGroups runs, under the same lock as this. So either it sees this change, or this sees it.
		if a.LastDeletion() != o.deletion {
			return nil // the next check reads the values again
		}
		s.AllNamed = s.AllNamed || len(s.Changes) == 0
		defer s.noteNamed(changed)
		var told []groupReading
		for _, r := range changed {
			wasKnown := s.set(r.Key, r.Met, r.Met && muted)
			if r.Met && !muted || !r.Met && wasKnown { // whoever heard that it began hears that it is over
				told = append(told, r)
			}
		}
		c := Change{At: o.checked.UTC(), Firing: changed[0].Met, Text: alert.summary(changed, s.others(changed)), Muted: muted}
		s.Changes = append([]Change{c}, s.Changes[:min(len(s.Changes), maxChanges-1)]...)
		if len(told) == 0 {
			return nil
		}
		others := s.others(told)
		n := notification{At: c.At, Firing: told[0].Met, Text: alert.summary(told, others), OthersFire: len(others) > 0}
		if alert.measure.Limit() > 0 {
			n.Groups = namesOf(keysLike(told, n.Firing), maxTitleGroups)
		}
		for _, n.Channel = range alert.Channels {
			n.ID = uuid.NewString()
			s.Pending = append(s.Pending, n)
		}
		s.Pending = s.Pending[max(0, len(s.Pending)-maxPending):]
		return nil
	})
}

// others returns the groups that fire and are known to people, without those that have just changed.
func (s *state) others(changed []groupReading) (keys []Key) {
	for _, g := range s.Groups {
		isNew := slices.ContainsFunc(changed, func(r groupReading) bool { return r.Key == g.Key })
		if !isNew && !g.Silent {
			keys = append(keys, g.Key)
		}
	}
	return keys
}

// keysLike returns the groups that have begun to fire, or those that have ended.
func keysLike(list []groupReading, firing bool) (keys []Key) {
	for _, r := range list {
		if r.Met == firing {
			keys = append(keys, r.Key)
		}
	}
	return keys
}

func decodeState(value []byte) (*state, error) {
	s := &state{}
	err := json.Unmarshal(value, s)
	if s.Firing && s.Groups == nil {
		s.Groups = []firingGroup{{Whole, s.Silent}}
	}
	return s, err
}

// updateState changes the state of an alert, unless the alert was deleted.
func (a *Alerts) updateState(ctx context.Context, name string, change func(*state) error) error {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	return a.states.Update(ctx, name, change)
}

// Status is an alert as the API shows it.
type Status struct {
	Alert
	// State is ok, pending (the condition is met, but not for long enough), firing, or unknown. That of an alert with
	// groups is the worst of theirs.
	State string `json:"state"`
	// Value is the latest value. Low and High are the limits of what was expected.
	Value *float64 `json:"value"`
	Low   *float64 `json:"low,omitzero"`
	High  *float64 `json:"high,omitzero"`
	// Groups are the watched groups of a query with `by`, the worst first.
	Groups     []GroupStatus `json:"groups,omitzero"`
	MoreGroups bool          `json:"more_groups,omitzero"` // there are groups that are not watched
	Checked    time.Time     `json:"checked,omitzero"`
	Error      string        `json:"error,omitzero"` // why it cannot be checked
	Changes    []Change      `json:"changes"`        // newest first
	// Waiting are the errors of notifications that will be sent again, by channel.
	Waiting map[string]string `json:"waiting,omitzero"`
	// Warnings are those of the query, such as names that no event has. Only Put returns them.
	Warnings []string `json:"warnings,omitzero"`
}

// GroupStatus is the state of one group.
type GroupStatus struct {
	Key   jsontext.Value `json:"key"` // the values of `by`
	State string         `json:"state"`
	Value *float64       `json:"value"`
	Low   *float64       `json:"low,omitzero"`
	High  *float64       `json:"high,omitzero"`
}

// severity sorts states.
var severity = map[string]int{"unknown": 0, "ok": 1, "pending": 2, "firing": 3}

func (a *Alerts) status(alert *Alert) Status {
	s := Status{Alert: *alert, State: "unknown", Changes: []Change{}}
	if err := a.prepare(alert); err != nil {
		s.Error = fmt.Sprintf("alert %q cannot be used any more, save it again: %v", alert.Name, err)
		return s
	}
	stored := a.states.Value(alert.Name)
	if stored.Changes != nil {
		s.Changes = stored.Changes
	}
	if stored.Firing {
		s.State = "firing"
	}
	s.Waiting = a.waiting(&stored)
	o := a.observation(alert.Name, alert.Index)
	if o == nil {
		return s
	}
	s.Checked = o.checked.UTC()
	if o.err != nil {
		s.Error = o.err.Error()
		return s
	}
	s.MoreGroups = o.more
	for _, r := range o.readings {
		group := r.status(&stored)
		if severity[group.State] > severity[s.State] {
			s.State = group.State
		}
		if alert.measure.Limit() == 0 {
			s.Value, s.Low, s.High = group.Value, group.Low, group.High
			continue
		}
		s.Groups = append(s.Groups, group)
	}
	slices.SortStableFunc(s.Groups, func(a, b GroupStatus) int { return severity[b.State] - severity[a.State] })
	return s
}

func (r groupReading) status(stored *state) GroupStatus {
	s := GroupStatus{
		Key: jsontext.Value(r.Key), State: "ok",
		Value: number(r.Value), Low: number(r.Low), High: number(r.High),
	}
	_, fires := stored.find(r.Key)
	switch {
	case fires:
		s.State = "firing"
	case math.IsNaN(r.Value): // no events, no rate
		s.State = "unknown"
	case r.Met:
		s.State = "pending"
	}
	return s
}

// waiting returns the errors of notifications that will be sent again, by channel.
func (a *Alerts) waiting(stored *state) map[string]string {
	var errors map[string]string
	for _, n := range stored.Pending {
		if err := a.outbox.Failure(n.ID).Err; err != nil {
			if errors == nil {
				errors = map[string]string{}
			}
			errors[n.Channel] = err.Error()
		}
	}
	return errors
}

func number(v float64) *float64 {
	if math.IsNaN(v) || math.IsInf(v, 0) {
		return nil
	}
	return &v
}

// title says what happened to an alert.
func (n notification) title(alert string) string {
	if n.Groups != "" {
		alert += " (" + n.Groups + ")"
	}
	if n.Firing {
		return fmt.Sprintf("Alert: %s", alert)
	}
	return fmt.Sprintf("Resolved: %s", alert)
}

// WriteMetrics writes the latest value and the state of each alert in Prometheus's format. Only the leader knows them.
func (a *Alerts) WriteMetrics(out io.Writer) {
	for _, alert := range a.alerts.All() {
		s := a.status(alert)
		label := api.EscapeLabel(alert.Name)
		_, _ = fmt.Fprintf(out, "spoor_alert_firing{alert=\"%s\"} %g\n", label, api.GaugeOf(s.State == "firing"))
		if s.Value != nil {
			_, _ = fmt.Fprintf(out, "spoor_alert_value{alert=\"%s\"} %g\n", label, *s.Value)
		}
		for _, group := range s.Groups {
			if group.Value != nil {
				_, _ = fmt.Fprintf(out, "spoor_alert_value{alert=\"%s\",group=\"%s\"} %g\n", label,
					api.EscapeLabel(string(group.Key)), *group.Value)
			}
		}
	}
}

// FiresSince reports whether an alert fires, and has begun to after a time.
func FiresSince(documents *docstore.Store, name string, after time.Time) bool {
	s := docstore.Open(documents, &stateSpec).Value(name)
	return s.Firing && slices.ContainsFunc(s.Changes, func(c Change) bool { return c.Firing && c.At.After(after) })
}
