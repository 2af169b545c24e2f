package flags

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-json-experiment/json/jsontext"
	"github.com/growthbook/growthbook-golang"

	"spoor/engine/event"
	"spoor/engine/person"
	"spoor/engine/query"
	"spoor/engine/query/parser"
	"spoor/engine/query/scan"
	"spoor/segment/batch"
	"spoor/server/core/docstore"
)

// Persons knows the people for whom flags are evaluated.
type Persons interface {
	// KnowsID reports whether an ID is known as a userId, and whether as an anonymousId.
	KnowsID(id string) (asUser, asAnonymous bool)
	// FindPerson returns what is stored about the person with these IDs, one of which may be "": the traits at some paths.
	// A path that ends with a dot stands for all below it.
	FindPerson(userID, anonymousID string, paths []string) (Person, bool)
	// Assign stores the traits that a person does not have yet, by path. It returns the error of a node that does
	// not lead if this one doesn't.
	Assign(ctx context.Context, userID, anonymousID string, traits map[string]string) error
	// MembersOf returns the people in a cohort.
	MembersOf(ctx context.Context, cohort *parser.InCohort) (*query.Cohort, error)
}

// Person is somebody who is known to the store.
type Person struct {
	Number uint32 // see engine.Identity
	// FirstID is the first anonymousId of the person, or else the userId. It stays the same when somebody signs up, or signs
	// in on another device.
	FirstID string
	Traits  []event.Leaf
}

// Subject is who flags are evaluated for.
type Subject struct {
	UserID, AnonymousID string // at least one, unless nothing is known about the person
	// Attributes are what the app knows. They count before the traits that are stored.
	Attributes map[string]any
	// MayKeep is false if nothing may be stored about the person. Then experiments depend on the ID only.
	MayKeep bool
	Source  string // stored with the events about experiments
	// IsPublic: anybody may have asked, so server-side flags do not exist.
	IsPublic bool
	// IsVerified: the caller has proved UserID, if there is one, and nothing else. Only that user's traits and cohorts count.
	IsVerified bool
}

func (s *Subject) isNobody() bool { return s.UserID == "" && s.AnonymousID == "" }

// Reason says why a flag has its value, in the words of OpenFeature.
type Reason string

// Reasons.
const (
	Static    Reason = "STATIC"          // everybody has this value
	Targeting Reason = "TARGETING_MATCH" // because of a rule, or since no rule applies
	Split     Reason = "SPLIT"           // an experiment has divided people
	Disabled  Reason = "DISABLED"
)

// Result is the value of a flag for somebody.
type Result struct {
	Flag       string
	Variant    string
	Value      jsontext.Value
	Reason     Reason
	Experiment string // "" if the flag does not divide people in an experiment
	Split      string // by which the person was assigned in the experiment, such as "control 90, new 10"; "" if that is not known
	OnUse      bool   // the app records who sees the variant
	// Err says why the flag has no value for this person, such as a cohort that cannot be read. Only Flag is set then.
	Err  error
	Rule int // number of the rule that applies, from 1; 0 for none
}

// Options are the settings of Flags.
type Options struct {
	Now func() time.Time
	Log *slog.Logger
	// Expose stores events that say who is in an experiment. Those with an ID that is stored already count once.
	Expose func(ctx context.Context, who *Subject, exposures []Exposure) error
	// Queries computes plans of experiments.
	Queries Queries
}

// Flags evaluates flags.
type Flags struct {
	documents *docstore.Store
	flags     *docstore.Collection[Flag]
	persons   Persons
	Options

	current   atomic.Pointer[rules]
	checked   atomic.Uint64 // DocumentsIndex when current was up to date
	compiling sync.Mutex

	cohorts cohorts
	exposed exposed
	changes changes
}

// New returns the flags of a store.
func New(documents *docstore.Store, persons Persons, options Options) *Flags {
	return &Flags{documents: documents, flags: docstore.Open(documents, &spec), persons: persons, Options: options}
}

// rules returns the flags as they are now.
func (f *Flags) rules() (*rules, error) {
	now := f.Now()
	index := f.documents.Index()
	if r := f.current.Load(); r != nil && f.checked.Load() == index && now.Before(r.until) {
		return r, nil
	}
	f.compiling.Lock()
	defer f.compiling.Unlock()
	index = f.documents.Index()
	documents := f.flags.AllStored()
	r := f.current.Load()
	if r == nil || !now.Before(r.until) || !r.isFrom(documents) {
		next, err := compile(documents, now, f.Log)
		if err != nil {
			return nil, err
		}
		f.current.Store(next)
		r = next
	}
	f.checked.Store(index)
	return r, nil
}

// isFrom reports whether these are the flags of the rules.
func (r *rules) isFrom(documents []docstore.Document) bool {
	last := uint64(0)
	for _, d := range documents {
		last = max(last, d.Index)
	}
	return last == r.index && len(documents) == len(r.flags)
}

// ErrNotFound says that there is no such flag.
var ErrNotFound = errors.New("unknown flag")

// Evaluate returns the values of flags, by default of all. When it returns, the person is in the experiments that it says.
// isUse says that the app is about to show the result, and does not just fetch it.
func (f *Flags) Evaluate(ctx context.Context, who *Subject, isUse bool, names ...string) ([]Result, error) {
	r, err := f.rules()
	if err != nil {
		return nil, err
	}
	if names == nil {
		names = r.names
		if who.IsPublic {
			names = r.public
		}
	}
	for _, name := range names {
		if !r.has(name, who) {
			return nil, fmt.Errorf("%w %q", ErrNotFound, name)
		}
	}
	e := &evaluation{f: f, rules: r, who: who, names: r.withRequired(names)}
	if err := e.run(ctx); err != nil {
		return nil, err
	}
	mayStore := who.MayKeep && !who.isNobody()
	if mayStore && (len(e.fresh) > 0 || e.isNewUser()) {
		if err := e.assign(ctx); err != nil {
			return nil, err
		}
	}
	if mayStore {
		if err := f.expose(ctx, e, len(names), isUse); err != nil {
			return nil, fmt.Errorf("record who is in an experiment: %w", err)
		}
	}
	return e.results[:len(names)], nil
}

// has reports whether a flag exists for whoever asks.
func (r *rules) has(name string, who *Subject) bool {
	c := r.flags[name]
	return c != nil && !(c.ServerOnly && who.IsPublic)
}

// Existing returns the names that flags have, for whoever asks.
func (f *Flags) Existing(who *Subject, names []string) ([]string, error) {
	r, err := f.rules()
	if err != nil {
		return nil, err
	}
	isUnknown := func(name string) bool { return !r.has(name, who) }
	return slices.DeleteFunc(slices.Clone(names), isUnknown), nil
}

// Payload returns the flags that an SDK of GrowthBook can evaluate by itself, as the response of its features endpoint.
func (f *Flags) Payload() ([]byte, error) {
	r, err := f.rules()
	if err != nil {
		return nil, err
	}
	return r.payload, nil
}

// Static returns all flags, without a value if it depends on the person.
func (f *Flags) Static() ([]Result, error) {
	r, err := f.rules()
	if err != nil {
		return nil, err
	}
	all := make([]Result, 0, len(r.names))
	for _, name := range r.names {
		result := r.flags[name].result(r.client.EvalFeature(context.Background(), name))
		if !r.flags[name].onlyOne {
			result = Result{Flag: name}
		}
		all = append(all, result)
	}
	return all, nil
}

// evaluation computes the values of flags for one person.
type evaluation struct {
	f     *Flags
	rules *rules
	who   *Subject
	names []string // those that were asked for, then those that they require

	id      string            // Person.FirstID, or that of a new person
	has     map[string]string // variants by experiment that the person has
	splits  map[string]string // by experiment: the split by which the person got that variant
	failed  map[string]error  // by the name of a flag that has no value
	results []Result
	fresh   map[string]string // variants by experiment that the person would get, and does not have yet
}

// isNewUser reports whether a visitor with variants has just become a user, who must have them on other devices, too.
func (e *evaluation) isNewUser() bool {
	if e.who.UserID == "" || e.who.AnonymousID == "" || len(e.has) == 0 {
		return false
	}
	asUser, _ := e.f.persons.KnowsID(e.who.UserID)
	return !asUser
}

// assign stores the fresh variants, and takes those that another evaluation has stored first.
func (e *evaluation) assign(ctx context.Context) error {
	traits := map[string]string{}
	for _, result := range e.results {
		if variant, isFresh := e.fresh[result.Experiment]; isFresh {
			traits[AssignmentPath(result.Experiment)] = variant
			traits[AssignmentPath(result.Experiment+splitSuffix)] = result.Split
		}
	}
	if err := e.f.persons.Assign(ctx, e.who.UserID, e.who.AnonymousID, traits); err != nil {
		return fmt.Errorf("keep the variants of experiments: %w", err)
	}
	if err := e.run(ctx); err != nil || len(e.fresh) == 0 {
		return err
	}
	// There is no room for another trait. Nobody would keep a variant, so they are not in the experiment.
	e.f.Log.Warn("a person could not be assigned to experiments, because there are too many traits", "experiments", len(e.fresh))
	for i := range e.results {
		if _, isFresh := e.fresh[e.results[i].Experiment]; isFresh {
			e.results[i] = e.rules.flags[e.results[i].Flag].defaultResult()
		}
	}
	return nil
}

func (e *evaluation) run(ctx context.Context) error {
	r := e.rules
	attributes := e.attributes(ctx)
	var met []any
	for _, name := range e.names {
		for rule, holds := range r.flags[name].conditions {
			if holds(attributes) {
				met = append(met, rule)
			}
		}
	}
	attributes[rulesAttribute] = met
	client, err := r.client.WithAttributes(attributes)
	if err == nil && len(e.has) > 0 {
		client, err = client.WithForcedVariations(r.forced(e.names, e.has))
	}
	if err != nil {
		return fmt.Errorf("use the attributes of a person: %w", err)
	}
	e.results = make([]Result, 0, len(e.names))
	e.fresh = nil
	for _, name := range e.names {
		if err := e.failureOf(name); err != nil {
			e.results = append(e.results, Result{Flag: name, Err: err})
			continue
		}
		result := r.flags[name].result(client.EvalFeature(ctx, name))
		_, isAssigned := e.has[result.Experiment]
		if isAssigned {
			result.Split = e.splits[result.Experiment]
		}
		e.results = append(e.results, result)
		if result.Experiment != "" && !isAssigned && r.keeps(&result) {
			if e.fresh == nil {
				e.fresh = map[string]string{}
			}
			e.fresh[result.Experiment] = result.Variant
		}
	}
	return nil
}

// failureOf returns why a flag has no value: one of its cohorts cannot be read, or one of a flag that it requires.
func (e *evaluation) failureOf(name string) error {
	if len(e.failed) == 0 {
		return nil
	}
	for _, needed := range e.rules.withRequired([]string{name}) {
		if err := e.failed[needed]; err != nil {
			return err
		}
	}
	return nil
}

// attributes returns what is known about the person, and sets id and has.
func (e *evaluation) attributes(ctx context.Context) map[string]any {
	who := e.who
	attributes := maps.Clone(who.Attributes)
	if attributes == nil {
		attributes = map[string]any{}
	}
	maps.DeleteFunc(attributes, func(name string, _ any) bool { return slices.Contains(internalAttributes, name) })
	if groups, ok := who.Attributes[GroupsAttribute].(Groups); ok {
		attributes[GroupsAttribute] = map[string]any(groups)
	}
	e.id = cmp.Or(who.AnonymousID, who.UserID)
	e.has, e.splits = map[string]string{}, map[string]string{}
	if !who.isNobody() {
		paths, experiments := e.rules.paths(e.names)
		known, isKnown := e.f.persons.FindPerson(who.UserID, who.AnonymousID, paths)
		if isKnown {
			e.id = known.FirstID
		}
		mayRead := !who.IsVerified || e.isOwn(known)
		for i := range known.Traits {
			trait := &known.Traits[i]
			name, isAssignment := experiments[trait.Path]
			switch experiment, isSplit := strings.CutSuffix(name, splitSuffix); {
			case isSplit:
				e.splits[experiment] = string(trait.Text)
			case isAssignment:
				e.has[experiment] = string(trait.Text)
			case mayRead:
				nested(attributes, trait.Path, scan.ValueOf(trait))
			}
		}
		if isKnown && mayRead {
			attributes[cohortsAttribute] = e.cohortsOf(ctx, known.Number)
		}
	}
	id := cmp.Or(who.UserID, who.AnonymousID)
	for name, value := range map[string]string{"userId": who.UserID, "anonymousId": who.AnonymousID, "id": id, personAttribute: e.id} {
		delete(attributes, name)
		if value != "" {
			attributes[name] = value
		}
	}
	return attributes
}

// isOwn reports whether a person is the user of the subject, or a device that is about to become theirs. A user with too many
// devices stands for whoever has the device, so naming a userId is not enough.
func (e *evaluation) isOwn(found Person) bool {
	if e.who.UserID == "" {
		return false
	}
	own, isKnown := e.f.persons.FindPerson(e.who.UserID, "", nil)
	return !isKnown || own.Number == found.Number
}

// withRequired appends the flags that others require.
func (r *rules) withRequired(names []string) []string {
	all := names[:len(names):len(names)]
	for i := 0; i < len(all); i++ {
		for _, needed := range r.flags[all[i]].Requires {
			if r.flags[needed.Flag] != nil && !slices.Contains(all, needed.Flag) {
				all = append(all, needed.Flag)
			}
		}
	}
	return all
}

// paths returns the paths of the traits that flags need, and the experiments whose assignments are among them.
func (r *rules) paths(names []string) (paths []string, experiments map[string]string) {
	paths = r.attributes[:len(r.attributes):len(r.attributes)]
	for _, name := range names {
		for _, rule := range r.flags[name].rules {
			if !rule.keeps() {
				continue
			}
			if experiments == nil {
				experiments = map[string]string{}
			}
			experiment := r.flags[name].experiment(rule)
			for _, trait := range []string{experiment, experiment + splitSuffix} {
				experiments[AssignmentPath(trait)] = trait
				paths = append(paths, AssignmentPath(trait))
			}
		}
	}
	return paths, experiments
}

// splitSuffix makes the name of the trait with the split that gave a person their variant. No experiment has a slash in its name.
const splitSuffix = "/split"

// AssignmentPath is the path of the trait that holds the variant of an experiment that a person keeps.
func AssignmentPath(experiment string) string {
	return batch.JoinPath("", person.AssignmentPrefix+experiment)
}

// forced returns the numbers of the variants that a person has.
func (r *rules) forced(names []string, has map[string]string) growthbook.ForcedVariationsMap {
	forced := growthbook.ForcedVariationsMap{}
	for _, name := range names {
		c := r.flags[name]
		for _, rule := range c.rules {
			if !rule.keeps() {
				continue
			}
			experiment := c.experiment(rule)
			for i, share := range rule.Split {
				if share.Variant == has[experiment] {
					forced[experiment] = i
				}
			}
		}
	}
	return forced
}

func (r *rules) keeps(result *Result) bool {
	c := r.flags[result.Flag]
	for _, rule := range c.rules {
		if rule.IsExperiment() && c.experiment(rule) == result.Experiment {
			return rule.keeps()
		}
	}
	return false
}

func (c *compiled) defaultResult() Result {
	standard := c.variants[c.standard]
	result := Result{Flag: c.Name, Variant: standard.Name, Value: standard.Value, Reason: Targeting}
	switch {
	case c.Disabled:
		result.Reason = Disabled
	case c.onlyOne:
		result.Reason = Static
	}
	return result
}

// result translates what GrowthBook's evaluation returns.
func (c *compiled) result(found *growthbook.FeatureResult) Result {
	result := c.defaultResult()
	rule := c.rules[found.RuleId]
	if rule == nil {
		return result
	}
	for i := range c.Rules {
		if rule == &c.Rules[i] {
			result.Rule = i + 1
		}
	}
	switch {
	case !rule.IsExperiment():
		v := c.variants[c.variant(rule.Variant, 0)]
		result.Variant, result.Value = v.Name, v.Value
		if rule.percentShown() {
			result.Reason = Split
		}
	default:
		v := c.variants[max(c.variant(found.ExperimentResult.Key, 0), 0)]
		result.Variant, result.Value = v.Name, v.Value
		result.Reason = Split
		result.Experiment = c.experiment(rule)
		result.OnUse = rule.OnUse
		result.Split = rule.describeSplit()
	}
	return result
}

// percentShown reports whether a rollout divides people.
func (r *Rule) percentShown() bool { return r.Percent != nil && *r.Percent < 100 || len(r.Steps) > 0 }
