package flags

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/growthbook/growthbook-golang"

	"spoor/engine/query/parser"
	"spoor/server/core/docstore"
)

// rules are all flags at one moment, ready for evaluation. They are never changed.
type rules struct {
	index  uint64 // log entry of the last change of a flag
	until  time.Time
	flags  map[string]*compiled
	names  []string // sorted
	public []string // those that are not server-side only

	client *growthbook.Client
	// attributes are the paths of attributes that conditions read: traits, if the app does not send them.
	attributes []string

	// payload is the response of GrowthBook's features endpoint: the flags that an SDK can evaluate by itself. The others are in
	// left.
	payload []byte
	left    []string
}

// compiled is a flag in rules.
type compiled struct {
	*Flag
	variants []Variant
	standard int
	cohorts  []*parser.InCohort // that its conditions use
	rules    map[string]*Rule   // by the ID of the feature's rule
	// conditions are those of the rules, by the name that rulesAttribute has for them. The server decides them, and leaves only
	// the rest to GrowthBook: shares, experiments and required flags.
	conditions map[string]predicate
	isPrivate  bool // only the server can evaluate it
	onlyOne    bool // everybody has the same variant
}

// growthBookFeature is a flag in GrowthBook's format: https://docs.growthbook.io/lib/build-your-own
type growthBookFeature struct {
	DefaultValue json.RawMessage `json:"defaultValue"`
	Rules        []featureRule   `json:"rules,omitempty"`
}

type featureRule struct {
	ID               string            `json:"id,omitempty"`
	Condition        map[string]any    `json:"condition,omitempty"`
	ParentConditions []parentCondition `json:"parentConditions,omitempty"`
	HashAttribute    string            `json:"hashAttribute,omitempty"`
	HashVersion      int               `json:"hashVersion,omitempty"`
	Seed             string            `json:"seed,omitempty"`
	Coverage         *float64          `json:"coverage,omitempty"`
	Force            json.RawMessage   `json:"force,omitempty"`

	Key        string            `json:"key,omitempty"`
	Variations []json.RawMessage `json:"variations,omitempty"`
	Weights    []float64         `json:"weights,omitempty"`
	Meta       []variation       `json:"meta,omitempty"`
	Namespace  []any             `json:"namespace,omitempty"`
	Phase      string            `json:"phase,omitempty"`

	exported map[string]any // replaces Condition in the payload for SDKs
}

type parentCondition struct {
	ID        string         `json:"id"`
	Condition map[string]any `json:"condition"`
}

type variation struct {
	Key string `json:"key"`
}

// personAttribute is the attribute by which people are divided, unless a rule says otherwise: Person.FirstID. Only the server
// knows it.
const personAttribute = "spoorPerson"

// hashVersion is GrowthBook's current hash, which has 10,000 buckets.
const hashVersion = 2

// compile makes the rules of flags at a time.
func compile(documents []docstore.Document, now time.Time, log *slog.Logger) (*rules, error) {
	r := &rules{flags: map[string]*compiled{}, until: now.AddDate(100, 0, 0)}
	features := map[string]*growthBookFeature{}
	for _, d := range documents {
		r.index = max(r.index, d.Index)
		f := &Flag{}
		err := json.Unmarshal(d.Value, f)
		f.Name, f.Index = d.Name, d.Index
		if err != nil {
			log.Error("cannot use a flag", "flag", d.Name, "error", err)
			continue
		}
		c := &compiled{Flag: f, variants: f.variants(), standard: f.standard(), rules: map[string]*Rule{}, conditions: map[string]predicate{}}
		if features[f.Name], err = r.feature(c, now); err != nil {
			log.Error("cannot use a flag", "flag", f.Name, "error", err)
			delete(features, f.Name)
			continue
		}
		r.flags[f.Name] = c
	}
	r.names = slices.Sorted(maps.Keys(r.flags))
	r.public = slices.DeleteFunc(slices.Clone(r.names), func(name string) bool { return r.flags[name].ServerOnly })
	r.require(features)

	all, err := json.Marshal(features)
	if err != nil {
		return nil, fmt.Errorf("encode flags: %w", err)
	}
	r.client, err = growthbook.NewClient(context.Background(), growthbook.WithLogger(slog.New(slog.DiscardHandler)),
		growthbook.WithJsonFeatures(string(all)))
	if err != nil {
		return nil, fmt.Errorf("read flags: %w", err)
	}
	for _, name := range r.names {
		for i := range features[name].Rules {
			rule := &features[name].Rules[i]
			rule.Condition = rule.exported
		}
		if r.flags[name].isPrivate {
			r.left = append(r.left, name)
			delete(features, name)
		}
	}
	r.payload, err = json.Marshal(map[string]any{"status": 200, "features": features, "dateUpdated": now.UTC()})
	return r, err
}

// feature translates a flag, except for what it requires.
func (r *rules) feature(c *compiled, now time.Time) (*growthBookFeature, error) {
	f := &growthBookFeature{DefaultValue: json.RawMessage(c.variants[c.standard].Value)}
	c.onlyOne = true
	if c.Disabled {
		return f, nil
	}
	for i := range c.Rules {
		rule := &c.Rules[i]
		if !r.applies(rule, now) {
			continue
		}
		where, err := readCondition(rule.Where)
		if err != nil {
			return nil, err
		}
		r.attributes = append(r.attributes, where.attributes...)
		c.cohorts = append(c.cohorts, where.cohorts...)
		out := featureRule{ID: strconv.Itoa(i), exported: where.exported, HashAttribute: rule.Unit, HashVersion: hashVersion}
		if where.holds != nil {
			name := c.Name + " " + out.ID
			c.conditions[name] = where.holds
			out.Condition = mongo{rulesAttribute: mongo{"$in": []string{name}}}
		}
		if rule.isPersonal() {
			out.HashAttribute = personAttribute
		}
		c.rules[out.ID] = rule
		if rule.IsExperiment() {
			c.split(&out, rule)
		} else {
			r.noteSteps(rule, now)
			share := rule.percentAt(now) / 100
			out.Seed = c.Name
			out.Coverage = &share
			out.Force = json.RawMessage(c.variants[c.variant(rule.Variant, 0)].Value)
			if share == 1 {
				out.Coverage = nil // so that it applies to those without an ID, too
			}
		}
		dividesPersons := out.Coverage != nil || rule.IsExperiment()
		c.isPrivate = c.isPrivate || where.holds != nil && where.exported == nil || dividesPersons && rule.isPersonal()
		c.onlyOne = c.onlyOne && where.holds == nil && !dividesPersons
		f.Rules = append(f.Rules, out)
	}
	return f, nil
}

// applies reports whether now is in the time of a rule, and notes when that changes.
func (r *rules) applies(rule *Rule, now time.Time) bool {
	from, _ := parseTime("", rule.From)
	until, _ := parseTime("", rule.Until)
	r.noteChange(from, now)
	r.noteChange(until, now)
	return !now.Before(from) && (until.IsZero() || now.Before(until))
}

func (r *rules) noteSteps(rule *Rule, now time.Time) {
	for _, step := range rule.Steps {
		at, _ := parseTime("", step.At)
		r.noteChange(at, now)
	}
}

func (r *rules) noteChange(at, now time.Time) {
	if at.After(now) && at.Before(r.until) {
		r.until = at
	}
}

// split makes a rule an experiment. Raising a share moves nobody who is in the experiment already to another variant.
func (c *compiled) split(out *featureRule, rule *Rule) {
	sum := 0.0
	for _, share := range rule.Split {
		sum += share.Percent
	}
	coverage := min(sum/100, 1)
	out.Coverage = &coverage
	out.Key = c.experiment(rule)
	out.Seed = out.Key
	for _, share := range rule.Split {
		value := c.variants[c.variant(share.Variant, 0)].Value
		out.Variations = append(out.Variations, json.RawMessage(value))
		out.Weights = append(out.Weights, share.Percent/sum)
		out.Meta = append(out.Meta, variation{share.Variant})
	}
	if l := rule.Layer; l != nil {
		out.Namespace = []any{l.Name, l.From / 100, l.To / 100}
	}
}

// require puts a rule before the others for each flag that a flag depends on: if that has another variant, the default counts.
func (r *rules) require(features map[string]*growthBookFeature) {
	for _, name := range r.names {
		c := r.flags[name]
		if c.Disabled {
			continue
		}
		var first []featureRule
		for _, needed := range c.Requires {
			standard := featureRule{Force: features[name].DefaultValue}
			if parent := r.flags[needed.Flag]; parent != nil {
				value := parent.variants[max(parent.variant(needed.Variant, 0), 0)].Value
				standard.ParentConditions = []parentCondition{{needed.Flag, map[string]any{"value": map[string]any{"$ne": json.RawMessage(value)}}}}
				c.isPrivate = c.isPrivate || parent.isPrivate
			}
			c.onlyOne = false
			first = append(first, standard)
		}
		features[name].Rules = append(first, features[name].Rules...)
	}
	for changed := true; changed; { // a flag is private if one that it requires is
		changed = false
		for _, c := range r.flags {
			for _, needed := range c.Requires {
				if parent := r.flags[needed.Flag]; parent != nil && parent.isPrivate && !c.isPrivate {
					c.isPrivate = true
					changed = true
				}
			}
		}
	}
	slices.Sort(r.attributes)
	r.attributes = slices.Compact(r.attributes)
}

// nested puts a value at the path of an attribute, unless there is one already.
func nested(attributes map[string]any, path string, value any) {
	for {
		name, rest, isNested := strings.Cut(path, ".")
		if !isNested {
			if _, exists := attributes[name]; !exists {
				attributes[name] = value
			}
			return
		}
		inner, ok := attributes[name].(map[string]any)
		if attributes[name] != nil && !ok {
			return
		}
		if !ok {
			inner = map[string]any{}
			attributes[name] = inner
		}
		attributes, path = inner, rest
	}
}
