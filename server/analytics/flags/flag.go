// Package flags evaluates feature flags and assigns people to the variants of experiments.
//
// A flag is a document in the log, so all nodes and backups have it. Its rules become a payload in the format of GrowthBook,
// whose documented rules have SDKs in many languages: the server and every SDK compute the same value from it. Evaluations
// with this package also know what only the server does: the traits of a person, cohorts, and the variant of an experiment
// that a person already has, on whatever device.
package flags

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/go-json-experiment/json/jsontext"

	"spoor/engine/query/parser"
	"spoor/engine/value"
	"spoor/server/analytics/alerts"
	"spoor/server/analytics/queries"
	"spoor/server/core/api"
	"spoor/server/core/docstore"
)

var spec = docstore.Spec[Flag]{
	Kind: "flag", Noun: "flag", ErrorCode: "bad_flag",
	Limits:     docstore.Limits{Documents: MaxFlags, Bytes: docstore.MaxBytes, Versions: docstore.DefaultVersions},
	References: (*Flag).references, NoPersonalData: true, Rebuild: docstore.RebuildAll,
	Serves: func(f *Flag, as string) bool {
		kind := f.variants()[0].Value.Kind()
		isComparable := kind != '{' && kind != '['
		return isComparable && slices.ContainsFunc(f.variants(), func(v Variant) bool { return asRequirement(v.Name) == as })
	},
	Stamp: func(f *Flag, name string, version uint64) { f.Name, f.Index = name, version },
}

// asRequirement is docstore.Ref.As for a flag of which another one requires a variant.
func asRequirement(variant string) string {
	return fmt.Sprintf("a requirement for the variant %q", variant)
}

func (f *Flag) references() []docstore.Ref {
	refs := docstore.RefsTo(alerts.Definitions.Kind, f.StopOn...)
	for _, needed := range f.Requires {
		refs = append(refs, docstore.Ref{Kind: "flag", Name: needed.Flag, As: asRequirement(needed.Variant)})
	}
	for i := range f.Rules {
		refs = append(refs, queries.ConditionRefs(f.Rules[i].Where)...)
	}
	return refs
}

// Limits of flags.
const (
	MaxFlags         = 2000
	MaxRules         = 50
	MaxVariants      = 20
	MaxValueBytes    = 16 << 10 // of a variant
	MaxTextBytes     = 2000     // of a description or hypothesis
	MaxWhereBytes    = 8 << 10
	MaxSteps         = 50
	MaxFlagBytes     = 200 << 10
	maxNameBytes     = 100
	maxRuleNameBytes = 200
)

// On and Off are the variants of a flag without variants of its own.
const (
	On  = "on"
	Off = "off"
)

// Flag decides which variant of something a person gets: the first rule that applies decides, or else Default.
type Flag struct {
	Name  string `json:"name,omitzero"`  // from the path; not in the document
	Index uint64 `json:"index,omitzero"` // log entry of its last change; not in the document

	Description string `json:"description,omitzero"`
	// Disabled flags have the variant Default for everybody.
	Disabled bool `json:"disabled,omitzero"`
	// ServerOnly flags do not exist for public write keys, with which anybody could learn who meets their conditions.
	ServerOnly bool `json:"serverOnly,omitzero"`
	// Variants are the values that the flag can have. Without them, it is on (true) or off (false).
	Variants []Variant `json:"variants,omitempty"`
	// Default is the variant of those to whom no rule applies, by default the last one.
	Default string `json:"default,omitzero"`
	Rules   []Rule `json:"rules,omitempty"`
	// Requires are other flags on which this one depends. Where one has another variant, this one has Default.
	Requires []Requirement `json:"requires,omitempty"`
	// StopOn names alerts. When one of them fires, the flag is disabled.
	StopOn []string `json:"stopOn,omitempty"`

	Created   string    `json:"created,omitzero"` // RFC 3339
	Changed   string    `json:"changed,omitzero"`
	ChangedBy string    `json:"changedBy,omitzero"`
	Comment   string    `json:"comment,omitzero"` // why it was changed
	History   []Version `json:"history,omitempty"`
}

// Variant is a value with a name.
type Variant struct {
	Name  string         `json:"name"`
	Value jsontext.Value `json:"value,omitzero"` // default: the name
}

// Rule gives people a variant (a rollout), or divides them among several (an experiment).
type Rule struct {
	Name string `json:"name,omitzero"`
	// Where chooses people by a condition of the query language, such as `user.plan = "pro"`. Without it, everybody.
	Where string `json:"where,omitzero"`
	// Unit is the attribute by which people are divided, such as companyId, so that those of one company get the same. By
	// default each person is on their own.
	Unit string `json:"unit,omitzero"`
	// The rule applies from From until Until, as RFC 3339.
	From  string `json:"from,omitzero"`
	Until string `json:"until,omitzero"`
	// Recompute divides people by the ID that the app sends, and nothing else. Then SDKs can evaluate the flag by themselves, but
	// somebody who signs in can get something else. Otherwise people keep what they have.
	Recompute bool `json:"recompute,omitzero"`

	// A rollout has these.
	Variant string   `json:"variant,omitzero"` // default: the first one
	Percent *float64 `json:"percent,omitzero"` // of the people who match; default 100
	Steps   []Step   `json:"steps,omitempty"`  // of a gradual rollout: the last one that has begun replaces Percent

	// An experiment has these.
	Experiment string  `json:"experiment,omitzero"` // its name in events
	Split      []Share `json:"split,omitempty"`
	// Layer makes experiments exclusive: people are in one experiment of a layer at most, if their ranges don't overlap.
	Layer *Layer `json:"layer,omitzero"`
	// OnUse says that the app records when somebody sees a variant. Otherwise each evaluation does.
	OnUse bool `json:"onUse,omitzero"`
	// Hypothesis is what the experiment should show, and Query an `experiment` query with its goals.
	Hypothesis string    `json:"hypothesis,omitzero"`
	Query      string    `json:"query,omitzero"`
	Decision   *Decision `json:"decision,omitzero"`
}

// Decision is how an experiment has ended.
type Decision struct {
	Variant string `json:"variant"`
	Comment string `json:"comment,omitzero"`
	By      string `json:"by,omitzero"`
	At      string `json:"at,omitzero"` // RFC 3339
}

// IsExperiment reports whether the rule is an experiment.
func (r *Rule) IsExperiment() bool { return len(r.Split) > 0 }

// isPersonal reports whether a person is the same for the rule on all devices.
func (r *Rule) isPersonal() bool { return !r.Recompute && r.Unit == "" }

// keeps reports whether people keep their variant of the experiment.
func (r *Rule) keeps() bool { return r.IsExperiment() && r.isPersonal() }

// describeSplit returns the split in the form that experiment queries read; see parser.AssignedSplit.
func (r *Rule) describeSplit() string {
	shares := make([]string, len(r.Split))
	for i, share := range r.Split {
		shares[i] = share.Variant + " " + strconv.FormatFloat(share.Percent, 'f', -1, 64)
	}
	return strings.Join(shares, ", ")
}

// Step is the share of people from a time on.
type Step struct {
	At      string  `json:"at"` // RFC 3339
	Percent float64 `json:"percent"`
}

// Share is the part of the people who get a variant of an experiment, in percent. Those beyond the sum are not in it.
type Share struct {
	Variant string  `json:"variant"`
	Percent float64 `json:"percent"`
}

// Layer is the part of a layer that an experiment has, in percent.
type Layer struct {
	Name string  `json:"name"`
	From float64 `json:"from"`
	To   float64 `json:"to"`
}

// Requirement is the variant that another flag must have.
type Requirement struct {
	Flag    string `json:"flag"`
	Variant string `json:"variant"`
}

// Version is an earlier state of a flag.
type Version struct {
	Flag      jsontext.Value `json:"flag"`
	Changed   string         `json:"changed,omitzero"`
	ChangedBy string         `json:"changedBy,omitzero"`
	Comment   string         `json:"comment,omitzero"`
}

// variants returns the variants of a flag, those without a value with their name.
func (f *Flag) variants() []Variant {
	if len(f.Variants) == 0 {
		return []Variant{{On, jsontext.Value("true")}, {Off, jsontext.Value("false")}}
	}
	all := slices.Clone(f.Variants)
	for i := range all {
		if len(all[i].Value) == 0 {
			name, _ := jsontext.AppendQuote(nil, all[i].Name)
			all[i].Value = name
		}
	}
	return all
}

// variant returns the index of a variant. The name "" stands for the one at fallback.
func (f *Flag) variant(name string, fallback int) int {
	if name == "" {
		return fallback
	}
	return slices.IndexFunc(f.variants(), func(v Variant) bool { return v.Name == name })
}

// standard returns the index of the variant Default.
func (f *Flag) standard() int { return f.variant(f.Default, len(f.variants())-1) }

// experiment returns the name of a rule's experiment.
func (f *Flag) experiment(r *Rule) string { return cmp.Or(r.Experiment, f.Name) }

// percentAt returns the share of people who get the variant of a rollout.
func (r *Rule) percentAt(now time.Time) float64 {
	percent := 100.0
	if r.Percent != nil {
		percent = *r.Percent
	}
	for _, step := range r.Steps { // in the order of their times
		if at, ok := value.ParseUTC(step.At); ok && !at.After(now) {
			percent = step.Percent
		}
	}
	return percent
}

var nameForm = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]*$`)

func invalid(format string, args ...any) error {
	return api.Fail(400, "bad_flag", format, args...)
}

func checkName(what, name string) error {
	if len(name) > maxNameBytes || !nameForm.MatchString(name) {
		return invalid("%s %.100q is not a valid name: use up to %d letters, digits, dots, hyphens and underscores", what, name, maxNameBytes)
	}
	return nil
}

// check returns an error if the flag is invalid by itself.
func (f *Flag) check() error {
	if err := checkName("flag", f.Name); err != nil {
		return err
	}
	if !api.IsText(f.Description, MaxTextBytes) {
		return invalid("description must have at most %d bytes of UTF-8", MaxTextBytes)
	}
	if err := f.checkVariants(); err != nil {
		return err
	}
	if len(f.Rules) > MaxRules {
		return invalid("a flag has at most %d rules", MaxRules)
	}
	experiments := map[string]bool{}
	for i := range f.Rules {
		r := &f.Rules[i]
		if err := f.checkRule(r); err != nil {
			return invalid("rule %d: %s", i+1, err)
		}
		if !r.IsExperiment() {
			continue
		}
		if name := f.experiment(r); experiments[name] {
			return invalid("rule %d: another rule has the experiment %q already; give this one a name of its own", i+1, name)
		}
		experiments[f.experiment(r)] = true
	}
	return nil
}

// checkForSDKs refuses a new rule that is meant for SDKs if they could decide it differently. Rules that current has already are
// left alone, so that a flag of an earlier version can still be disabled. current may be nil.
func (f *Flag) checkForSDKs(current *Flag) error {
	for i, r := range f.Rules {
		isSame := func(old Rule) bool { return old.Recompute && old.Where == r.Where }
		if !r.Recompute || current != nil && slices.ContainsFunc(current.Rules, isSame) {
			continue
		}
		if where, err := readCondition(r.Where); err == nil && where.holds != nil && where.exported == nil {
			return invalid("rule %d: with recompute, SDKs evaluate the rule by themselves, but they could decide this condition differently from the server: "+
				"they cannot use cohorts, exists, missing or null, or order dates and other strings. Change the condition, or turn recompute off", i+1)
		}
	}
	return nil
}

func (f *Flag) checkVariants() error {
	if len(f.Variants) == 1 || len(f.Variants) > MaxVariants {
		return invalid("a flag has 2 to %d variants; without any, it is on or off", MaxVariants)
	}
	names := map[string]bool{}
	kind := jsontext.Kind(0)
	for _, v := range f.variants() {
		if err := checkName("variant", v.Name); err != nil {
			return err
		}
		if names[v.Name] {
			return invalid("two variants have the name %q", v.Name)
		}
		names[v.Name] = true
		if len(v.Value) > MaxValueBytes {
			return invalid("the value of variant %q has %d bytes, the limit is %d", v.Name, len(v.Value), MaxValueBytes)
		}
		own := v.Value.Kind()
		switch own {
		case 't':
			own = 'f'
		case '[':
			own = '{'
		case 'n':
			return invalid("variant %q has no value; null is not one", v.Name)
		}
		if kind != 0 && own != kind {
			return invalid("the values of all variants must have the same type, so that the code that reads the flag can rely on it")
		}
		kind = own
	}
	if f.standard() < 0 {
		return invalid("default: unknown variant %q", f.Default)
	}
	return nil
}

func (f *Flag) checkRule(r *Rule) error {
	from, err := parseTime("from", r.From)
	if err != nil {
		return err
	}
	until, err := parseTime("until", r.Until)
	if err != nil {
		return err
	}
	if !from.IsZero() && !until.IsZero() && !from.Before(until) {
		return fmt.Errorf("until must be after from")
	}
	if !api.IsLine(r.Name, 0, maxRuleNameBytes) || !api.IsLine(r.Unit, 0, maxNameBytes) {
		return fmt.Errorf("name and unit must be short lines of text")
	}
	if _, err := readCondition(r.Where); err != nil {
		return fmt.Errorf("where: %w", err)
	}
	if r.IsExperiment() {
		return f.checkExperiment(r)
	}
	if r.Experiment != "" || r.Layer != nil || r.OnUse || r.Hypothesis != "" || r.Query != "" || r.Decision != nil {
		return fmt.Errorf("an experiment needs a split, such as [{\"variant\":\"on\",\"percent\":50},{\"variant\":\"off\",\"percent\":50}]")
	}
	if f.variant(r.Variant, 0) < 0 {
		return fmt.Errorf("unknown variant %q", r.Variant)
	}
	if r.Percent != nil && !isPercent(*r.Percent) {
		return fmt.Errorf("percent must be a number from 0 to 100")
	}
	if len(r.Steps) > MaxSteps {
		return fmt.Errorf("a rollout has at most %d steps", MaxSteps)
	}
	last := time.Time{}
	for _, step := range r.Steps {
		at, err := parseTime("steps", step.At)
		switch {
		case err != nil:
			return err
		case !at.After(last):
			return fmt.Errorf("steps must be in the order of their times")
		case !isPercent(step.Percent):
			return fmt.Errorf("percent must be a number from 0 to 100")
		}
		last = at
	}
	return nil
}

func (f *Flag) checkExperiment(r *Rule) error {
	if r.Variant != "" || r.Percent != nil || len(r.Steps) > 0 {
		return fmt.Errorf("a rule has either a split or a variant")
	}
	if len(r.Split) < 2 {
		return fmt.Errorf("a split has at least two variants")
	}
	if err := checkName("experiment", f.experiment(r)); err != nil {
		return err
	}
	if !api.IsText(r.Hypothesis, MaxTextBytes) {
		return fmt.Errorf("hypothesis must have at most %d bytes of UTF-8", MaxTextBytes)
	}
	if r.Query != "" {
		if len(r.Query) > MaxWhereBytes {
			return fmt.Errorf("query must have at most %d bytes", MaxWhereBytes)
		}
		q, err := parser.Parse(r.Query)
		if err != nil {
			return fmt.Errorf("query: %w", err)
		}
		if q.Kind != parser.KindExperiment {
			return fmt.Errorf("query must be an experiment, not a %s", q.Kind)
		}
	}
	if d := r.Decision; d != nil && (f.variant(d.Variant, -1) < 0 || !api.IsText(d.Comment, MaxTextBytes)) {
		return fmt.Errorf("decision: unknown variant %q, or the comment is too long", d.Variant)
	}
	sum := 0.0
	seen := map[string]bool{}
	for _, share := range r.Split {
		switch {
		case share.Variant == "" || f.variant(share.Variant, -1) < 0:
			return fmt.Errorf("unknown variant %q", share.Variant)
		case seen[share.Variant]:
			return fmt.Errorf("variant %q is in the split twice", share.Variant)
		case !isPercent(share.Percent):
			return fmt.Errorf("percent must be a number from 0 to 100")
		}
		seen[share.Variant] = true
		sum += share.Percent
	}
	if sum <= 0 || sum > 100+1e-9 {
		return fmt.Errorf("the shares of a split have a sum of more than 0 and at most 100 percent, not %g", sum)
	}
	if l := r.Layer; l != nil && (checkName("layer", l.Name) != nil || !isPercent(l.From) || !isPercent(l.To) || l.From >= l.To) {
		return fmt.Errorf(`a layer has a name and a range in percent, such as {"name":"checkout","from":0,"to":50}`)
	}
	return nil
}

func isPercent(x float64) bool { return x >= 0 && x <= 100 && !math.IsNaN(x) }

func parseTime(what, text string) (time.Time, error) {
	if text == "" {
		return time.Time{}, nil
	}
	at, ok := value.ParseUTC(text)
	if !ok {
		return at, fmt.Errorf("%s: %.40q is not a time; write 2026-05-01T10:00:00Z", what, text)
	}
	return at, nil
}
