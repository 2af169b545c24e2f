package flags

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"spoor/server/analytics/alerts"
	"spoor/server/core/api"
)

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
	for _, flag := range f.flags.All() {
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

// Get returns a flag with its history.
func (f *Flags) Get(c *api.Request) (any, error) {
	flag, err := f.flags.Read(c)
	if err != nil {
		return nil, err
	}
	return f.withHistory(flag)
}

// Check says which variant of a flag a user has, and why. It stores nothing.
func (f *Flags) Check(c *api.Request) (any, error) {
	if _, err := f.flags.Get(c.Name); err != nil {
		return nil, err
	}
	id := c.Arg("user")
	who := &Subject{}
	who.UserID, who.AnonymousID = f.Identify(id, nil)
	results, err := f.Evaluate(c.Reading, who, false, c.Name)
	if err == nil {
		err = results[0].Err
	}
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

// Put creates or replaces a flag.
func (f *Flags) Put(c *api.Request) (any, error) {
	flag := &Flag{}
	if err := json.Unmarshal(c.Body, flag, json.RejectUnknownMembers(true)); err != nil {
		return nil, invalid(`the body must be a flag, for example {"rules":[{"percent":10}]}: %.300s`, err)
	}
	flag.Name = c.Name
	if err := flag.check(); err != nil {
		return nil, err
	}
	return f.save(c, func(current *Flag) (*Flag, error) {
		return flag, cmp.Or(flag.checkForSDKs(current), f.checkExperiments(flag))
	})
}

// checkExperiments returns an error if another flag has an experiment of the same name, whose people would be mixed.
func (f *Flags) checkExperiments(flag *Flag) error {
	own := flag.experiments()
	if len(own) == 0 {
		return nil
	}
	for _, other := range f.flags.All() {
		if other.Name == flag.Name {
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

// checkServerOnly returns an error if a public flag would reveal a server-side one by requiring it.
func (f *Flags) checkServerOnly(flag *Flag) error {
	for _, other := range f.flags.All() {
		public, private := flag, other
		if flag.ServerOnly {
			public, private = other, flag
		}
		requires := slices.ContainsFunc(public.Requires, func(r Requirement) bool { return r.Flag == private.Name })
		if requires && private.ServerOnly && !public.ServerOnly {
			return invalid("flag %q requires %q and would reveal its value; make %[1]q server-side only first", public.Name, private.Name)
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

// save stores the version of a flag that change returns, with who made it and when.
func (f *Flags) save(c *api.Request, change func(current *Flag) (*Flag, error)) (any, error) {
	flag, err := f.flags.Save(c, func(current *Flag) (*Flag, error) {
		flag, err := change(current)
		if err != nil {
			return nil, err
		}
		if err := f.checkServerOnly(flag); err != nil {
			return nil, err
		}
		now := c.Now.UTC().Format(time.RFC3339)
		flag.Created = cmp.Or(current, &Flag{Created: now}).Created
		flag.Changed, flag.ChangedBy, flag.History = now, c.Caller, nil
		if value, _ := json.Marshal(flag); len(value) > MaxFlagBytes {
			return nil, invalid("the flag has %d bytes, the limit is %d", len(value), MaxFlagBytes)
		}
		return flag, nil
	})
	if err != nil {
		return nil, err
	}
	return f.withHistory(flag)
}

// bare returns the flag as a client would send it.
func (f *Flag) bare() *Flag {
	bare := *f
	bare.Name, bare.Index, bare.History = "", 0, nil
	bare.Created, bare.Changed, bare.ChangedBy, bare.Comment = "", "", "", ""
	return &bare
}

// withHistory lists the earlier versions of a flag. Documents of earlier releases have their own list, which comes after them.
func (f *Flags) withHistory(flag *Flag) (*Flag, error) {
	for _, earlier := range f.flags.History(flag.Name) {
		value, err := json.Marshal(earlier.bare())
		if err != nil {
			return nil, err
		}
		flag.History = append(flag.History, Version{Flag: value, Changed: earlier.Changed, ChangedBy: earlier.ChangedBy, Comment: earlier.Comment})
		flag.History = append(flag.History, earlier.History...)
	}
	return flag, nil
}

// Undo brings back the previous version of a flag.
func (f *Flags) Undo(c *api.Request) (any, error) {
	return f.save(c, func(*Flag) (*Flag, error) { return f.previous(c.Name) })
}

// previous returns the version of a flag before the current one.
func (f *Flags) previous(name string) (*Flag, error) {
	current, err := f.flags.Get(name)
	if err == nil {
		current, err = f.withHistory(current)
	}
	if err != nil {
		return nil, err
	}
	if len(current.History) == 0 {
		return nil, api.Fail(http.StatusConflict, "no_history", "flag %q has no earlier version", name)
	}
	last := current.History[0]
	flag := &Flag{}
	if err := json.Unmarshal(last.Flag, flag); err != nil {
		return nil, fmt.Errorf("read the previous version of flag %q: %w", name, err)
	}
	flag.Name = name
	flag.Comment = "Undo"
	if last.Changed != "" {
		flag.Comment = "Back to the version of " + last.Changed
	}
	return flag, f.checkExperiments(flag)
}

// Delete deletes a flag. Apps then use the value in their code. The response has the flag, which can be saved again.
func (f *Flags) Delete(c *api.Request) (any, error) {
	flag, err := f.flags.Remove(c)
	return map[string]any{"deleted": true, "flag": cmp.Or(flag, &Flag{}).bare()}, err
}

// guardPause is the time between two checks of the alerts that stop flags.
const guardPause = 2 * time.Second

// guard disables the flags whose alerts have begun to fire since they were changed.
func (f *Flags) guard(ctx context.Context) error {
	r, err := f.rules()
	if err != nil {
		return err
	}
	for _, name := range r.names {
		c := r.flags[name]
		if c.Disabled || len(c.StopOn) == 0 {
			continue
		}
		changed, _ := parseTime("", c.Changed)
		firing := slices.IndexFunc(c.StopOn, func(alert string) bool { return alerts.FiresSince(f.documents, alert, changed) })
		if firing < 0 {
			continue
		}
		err = errors.Join(err, f.stop(ctx, name, c.Index, c.StopOn[firing]))
	}
	return err
}

// stop disables a version of a flag, unless somebody has changed it meanwhile.
func (f *Flags) stop(ctx context.Context, name string, version uint64, alert string) error {
	err := f.flags.Update(ctx, name, func(flag *Flag) error {
		if flag.Index != version {
			return api.ErrConflict
		}
		flag.Disabled = true
		flag.Comment = fmt.Sprintf("Disabled, because the alert %s fires", alert)
		flag.Changed, flag.ChangedBy, flag.History = f.Now().UTC().Format(time.RFC3339), "alert "+alert, nil
		return nil
	})
	if err != nil {
		return fmt.Errorf("flag %q: %w", name, err)
	}
	f.Log.Warn("disabled a flag, because its alert fires", "flag", name, "alert", alert)
	return nil
}
