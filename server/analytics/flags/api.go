package flags

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"spoor/server/core/api"
)

// maxVersions is how many earlier versions of a flag are kept, as long as they fit in its document.
const maxVersions = 50

// Listed is a flag in the list.
type Listed struct {
	*Flag
	// Stale says why the flag could be removed from the code; "" if it is in use.
	Stale string `json:"stale,omitzero"`
}

// List returns all flags without their history.
func (f *Flags) List(*api.Request) (any, error) {
	r, err := f.rules()
	if err != nil {
		return nil, err
	}
	list := []Listed{}
	for _, d := range f.store.Documents(DocumentKind) {
		flag, err := read(d)
		if err != nil {
			return nil, err
		}
		flag.History = nil
		listed := Listed{Flag: flag}
		if c := r.flags[flag.Name]; c != nil {
			listed.Stale = c.stale(f.Now())
		}
		list = append(list, listed)
	}
	return map[string][]Listed{"flags": list}, nil
}

// staleAfter is how long a flag must have had the same value for everybody before it is stale.
const staleAfter = 30 * 24 * time.Hour

func (c *compiled) stale(now time.Time) string {
	changed, err := time.Parse(time.RFC3339, c.Changed)
	if err != nil || !c.onlyOne || now.Sub(changed) < staleAfter {
		return ""
	}
	return fmt.Sprintf("Everybody has had the same variant since %s", changed.Format(time.DateOnly))
}

func (f *Flags) find(name string) (*Flag, error) {
	d, ok := f.store.Document(DocumentKind, name)
	if !ok {
		return nil, api.Fail(http.StatusNotFound, "not_found", "unknown flag %.100q; GET /api/flags lists them", name)
	}
	return read(d)
}

// Get returns a flag with its history.
func (f *Flags) Get(c *api.Request) (any, error) {
	flag, err := f.find(c.Name)
	if err != nil {
		return nil, err
	}
	c.Tag = tag(flag)
	return flag, nil
}

func tag(flag *Flag) string { return fmt.Sprintf("%q", fmt.Sprint(flag.Index)) }

// Check says which variant of a flag a user has, and why. It stores nothing.
func (f *Flags) Check(c *api.Request) (any, error) {
	if _, err := f.find(c.Name); err != nil {
		return nil, err
	}
	id := c.Arg("user")
	who := &Subject{}
	who.UserID, who.AnonymousID = f.Identify(id, nil)
	results, err := f.Evaluate(c.Reading, who, false, c.Name)
	if err != nil {
		return nil, err
	}
	_, isKnown := f.persons.FindPerson(who.UserID, who.AnonymousID, nil)
	return struct {
		Variant    string         `json:"variant"`
		Value      jsontext.Value `json:"value"`
		Reason     Reason         `json:"reason"`
		Rule       int            `json:"rule,omitzero"`
		Experiment string         `json:"experiment,omitzero"`
		IsKnown    bool           `json:"known"`
	}{results[0].Variant, results[0].Value, results[0].Reason, results[0].Rule, results[0].Experiment, isKnown}, nil
}

// Put creates or replaces a flag. If-Match makes sure that it replaces the version that the client has seen.
func (f *Flags) Put(c *api.Request) (any, error) {
	flag := &Flag{}
	if err := json.Unmarshal(c.Body, flag, json.RejectUnknownMembers(true)); err != nil {
		return nil, invalid(`the body must be a flag, for example {"rules":[{"percent":10}]}: %.300s`, err)
	}
	flag.Name = c.Name
	if err := flag.check(); err != nil {
		return nil, err
	}
	f.writing.Lock()
	defer f.writing.Unlock()
	if err := f.checkRequired(flag); err != nil {
		return nil, err
	}
	if err := f.checkExperiments(flag); err != nil {
		return nil, err
	}
	return f.put(c, flag)
}

// checkRequired returns an error if a flag that this one requires does not exist, or requires it.
func (f *Flags) checkRequired(flag *Flag) error {
	for _, needed := range flag.Requires {
		other, err := f.find(needed.Flag)
		if err != nil {
			return invalid("requires: unknown flag %.100q", needed.Flag)
		}
		if needed.Variant == "" || other.variant(needed.Variant, -1) < 0 {
			return invalid("requires: flag %q has no variant %.100q", needed.Flag, needed.Variant)
		}
		if kind := other.variants()[0].Value.Kind(); kind == '{' || kind == '[' {
			return invalid("requires: flag %q has JSON values, which cannot be compared", needed.Flag)
		}
		if f.leadsTo(needed.Flag, flag.Name, map[string]bool{}) {
			return invalid("requires: flag %q depends on this one already", needed.Flag)
		}
	}
	return nil
}

// leadsTo reports whether a flag is another one, or requires it.
func (f *Flags) leadsTo(from, to string, seen map[string]bool) bool {
	if from == to {
		return true
	}
	if seen[from] {
		return false
	}
	seen[from] = true
	flag, err := f.find(from)
	return err == nil && slices.ContainsFunc(flag.Requires, func(needed Requirement) bool { return f.leadsTo(needed.Flag, to, seen) })
}

// checkExperiments returns an error if another flag has an experiment of the same name, whose people would be mixed.
func (f *Flags) checkExperiments(flag *Flag) error {
	own := flag.experiments()
	if len(own) == 0 {
		return nil
	}
	for _, d := range f.store.Documents(DocumentKind) {
		other, err := read(d)
		if err != nil || other.Name == flag.Name {
			continue
		}
		for _, name := range other.experiments() {
			if slices.Contains(own, name) {
				return invalid("flag %q has the experiment %q already; choose another name", other.Name, name)
			}
		}
	}
	return nil
}

func (f *Flag) experiments() (names []string) {
	for i := range f.Rules {
		if f.Rules[i].IsExperiment() {
			names = append(names, f.experiment(&f.Rules[i]))
		}
	}
	return names
}

// put stores a flag with the history of the version that it replaces. The caller holds f.writing.
func (f *Flags) put(c *api.Request, flag *Flag) (any, error) {
	stored, _ := f.store.Document(DocumentKind, c.Name) // first, and also if it is unreadable
	previous, err := f.find(c.Name)
	if err != nil {
		previous = nil
		if len(f.store.Documents(DocumentKind)) >= MaxFlags {
			return nil, api.Fail(http.StatusConflict, "too_many_documents", "there are already %d flags; delete some", MaxFlags)
		}
	}
	if c.IfMatch != "" && (previous == nil || c.IfMatch != "*" && c.IfMatch != tag(previous)) {
		return nil, errChanged(c.Name)
	}
	flag.History = nil
	flag.Created = c.Now.UTC().Format(time.RFC3339)
	if previous != nil {
		flag.Created = previous.Created
		if flag.History, err = previous.withHistory(); err != nil {
			return nil, err
		}
	}
	flag.Changed = c.Now.UTC().Format(time.RFC3339)
	flag.ChangedBy = c.Caller
	value, err := flag.encode()
	if err != nil {
		return nil, err
	}
	c.Index, err = f.store.PutDocumentIf(c.Context, DocumentKind, c.Name, stored.Index, value)
	if errors.Is(err, api.ErrConflict) && c.IfMatch != "" && c.IfMatch != "*" {
		return nil, errChanged(c.Name)
	}
	if err != nil {
		return nil, err
	}
	flag.Index = c.Index
	c.Tag = tag(flag)
	return flag, nil
}

func errChanged(name string) error {
	return api.Fail(http.StatusPreconditionFailed, "changed", "flag %.100q was changed by somebody else; read it again before you change it", name)
}

// bare returns the flag as a client would send it.
func (f *Flag) bare() *Flag {
	bare := *f
	bare.Name, bare.Index, bare.History = "", 0, nil
	bare.Created, bare.Changed, bare.ChangedBy, bare.Comment = "", "", "", ""
	return &bare
}

// withHistory returns the history of the next version: this one, and the earlier ones.
func (f *Flag) withHistory() ([]Version, error) {
	value, err := json.Marshal(f.bare())
	if err != nil {
		return nil, err
	}
	newest := Version{Flag: jsontext.Value(value), Changed: f.Changed, ChangedBy: f.ChangedBy, Comment: f.Comment}
	all := append([]Version{newest}, f.History...)
	return all[:min(len(all), maxVersions)], nil
}

// encode returns the document. The oldest versions are left out if it would be too large.
func (f *Flag) encode() ([]byte, error) {
	stored := *f
	stored.Name, stored.Index = "", 0
	for {
		value, err := json.Marshal(&stored)
		if err != nil || len(value) <= MaxFlagBytes {
			return value, err
		}
		if len(stored.History) == 0 {
			return nil, invalid("the flag has %d bytes, the limit is %d", len(value), MaxFlagBytes)
		}
		stored.History = stored.History[:len(stored.History)-1]
	}
}

// Undo brings back the previous version of a flag.
func (f *Flags) Undo(c *api.Request) (any, error) {
	f.writing.Lock()
	defer f.writing.Unlock()
	current, err := f.find(c.Name)
	if err != nil {
		return nil, err
	}
	if len(current.History) == 0 {
		return nil, api.Fail(http.StatusConflict, "no_history", "flag %q has no earlier version", c.Name)
	}
	last := current.History[0]
	flag := &Flag{}
	if err := json.Unmarshal(last.Flag, flag); err != nil {
		return nil, fmt.Errorf("read the previous version of flag %q: %w", c.Name, err)
	}
	flag.Name = c.Name
	flag.Comment = "Undo"
	if last.Changed != "" {
		flag.Comment = "Back to the version of " + last.Changed
	}
	if err := errors.Join(f.checkRequired(flag), f.checkExperiments(flag)); err != nil {
		return nil, err
	}
	return f.put(c, flag)
}

// Delete deletes a flag. Apps then use the value in their code. The response has the flag, which can be saved again.
func (f *Flags) Delete(c *api.Request) (any, error) {
	f.writing.Lock()
	defer f.writing.Unlock()
	flag, err := f.find(c.Name)
	if err != nil {
		return nil, err
	}
	for _, d := range f.store.Documents(DocumentKind) {
		other, err := read(d)
		if err == nil && slices.ContainsFunc(other.Requires, func(needed Requirement) bool { return needed.Flag == c.Name }) {
			return nil, api.Fail(http.StatusConflict, "in_use", "flag %q requires this one; change it first", other.Name)
		}
	}
	if _, c.Index, err = f.store.DeleteDocument(c.Context, DocumentKind, c.Name); err != nil {
		return nil, err
	}
	return map[string]any{"deleted": true, "flag": flag.bare()}, nil
}

// guardPause is the time between two checks of the alerts that stop flags.
const guardPause = 2 * time.Second

// guard disables the flags whose alerts have begun to fire since they were changed.
func (f *Flags) guard(ctx context.Context) {
	if f.Leads() != nil {
		return
	}
	r, err := f.rules()
	if err != nil {
		return
	}
	for _, name := range r.names {
		c := r.flags[name]
		if c.Disabled || len(c.StopOn) == 0 {
			continue
		}
		changed, _ := parseTime("", c.Changed)
		firing := slices.IndexFunc(c.StopOn, func(alert string) bool { return f.FiresSince(alert, changed) })
		if firing < 0 {
			continue
		}
		if err := f.stop(ctx, name, c.Index, c.StopOn[firing]); err != nil {
			f.Log.Error("cannot disable a flag whose alert fires; retrying", "flag", name, "error", err)
		}
	}
}

// stop disables a flag, unless somebody has changed it meanwhile.
func (f *Flags) stop(ctx context.Context, name string, index uint64, alert string) error {
	f.writing.Lock()
	defer f.writing.Unlock()
	flag, err := f.find(name)
	if err != nil || flag.Index != index {
		return err
	}
	flag.Disabled = true
	flag.Comment = fmt.Sprintf("Disabled, because the alert %s fires", alert)
	change := &api.Request{Context: ctx, Name: name, Now: f.Now(), Caller: "alert " + alert}
	if _, err := f.put(change, flag); err != nil {
		return err
	}
	f.Log.Warn("disabled a flag, because its alert fires", "flag", name, "alert", alert)
	return nil
}
