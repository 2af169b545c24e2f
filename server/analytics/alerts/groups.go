package alerts

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"spoor/server/delivery/notify"
)

// Key names a group: the values of `by` as a JSON array, such as ["DE"].
type Key string

// Whole is the only group of a query without `by`.
const Whole Key = "[]"

const (
	// MaxGroups is how many groups an alert watches.
	MaxGroups = 100
	// MaxFoundGroups is how many groups a query of an alert returns. Those beyond the watched ones keep an alert from
	// ending only because its group is not among the largest any more.
	MaxFoundGroups = 1000
	// MaxKeyBytes bounds the states in the log. Groups with longer values are not watched.
	MaxKeyBytes = 500
	// groupSpan is how far back a group has its last event if it is watched. So a group whose events stop is still known.
	groupSpan = 7 * 24 * time.Hour
	// groupsPause is after how long the groups are read again. New ones are watched at once if there are fewer than the limit.
	groupsPause = 10 * time.Minute
	// groupInterval is the least time between two messages about groups of one alert: in an outage, they rarely change at
	// the same moment.
	groupInterval = time.Minute

	maxNamedGroups = 10 // in a message
	maxTitleGroups = 3
	maxNameLetters = 60
)

// Values are the values of groups at a time.
type Values struct {
	Groups []Value // the largest group first
	// Absent is the value of every other group: 0 for a count, NaN for an average or if there are too many groups.
	Absent float64
	More   bool // there are groups that are not listed
	// Warnings are those of the query, such as names that no event has.
	Warnings []string
}

// Value is the value of one group.
type Value struct {
	Key   Key
	Value float64 // NaN if there is none, such as an average of nothing
}

// KeyOf returns the key of a group.
func KeyOf(values []any) (Key, error) {
	text, err := json.Marshal(values, jsontext.AllowInvalidUTF8(true))
	return Key(text), err
}

// values returns the values of `by`.
func (k Key) values() []any {
	values := []any{}
	_ = json.Unmarshal([]byte(k), &values) // KeyOf has written it
	return values
}

// name returns a group for people.
func (k Key) name() string {
	values := k.values()
	if len(values) == 0 {
		return "all"
	}
	names := make([]string, len(values))
	for i, v := range values {
		switch v := v.(type) {
		case nil:
			names[i] = "(not set)"
		case string:
			names[i] = v
		default:
			names[i] = fmt.Sprint(v)
		}
	}
	return notify.Truncate(strings.Join(strings.Fields(strings.Join(names, " · ")), " "), maxNameLetters)
}

// namesOf lists groups: "DE, FR and 3 more".
func namesOf(keys []Key, limit int) string {
	names := make([]string, min(len(keys), limit))
	for i := range names {
		names[i] = keys[i].name()
	}
	text := strings.Join(names, ", ")
	if more := len(keys) - len(names); more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	return text
}

// windowValues are the values of one window.
type windowValues struct {
	of     map[Key]float64
	absent float64
}

func (v windowValues) get(group Key) float64 {
	if value, ok := v.of[group]; ok {
		return value
	}
	return v.absent
}

// pastValues reads the values of windows, each only once for all groups.
type pastValues struct {
	read  func(end time.Time) (Values, error)
	known map[int64]windowValues // by the end of the window, in microseconds
}

func newPastValues(ctx context.Context, m Measure) *pastValues {
	return &pastValues{
		read:  func(end time.Time) (Values, error) { return m.Values(ctx, end.Add(-m.Window()), end) },
		known: map[int64]windowValues{},
	}
}

// at returns the values of the window that ends at a time.
func (p *pastValues) at(end time.Time) (windowValues, error) {
	if known, ok := p.known[end.UnixMicro()]; ok {
		return known, nil
	}
	values, err := p.read(end)
	if err != nil {
		return windowValues{}, err
	}
	known := windowValues{of: make(map[Key]float64, len(values.Groups)), absent: values.Absent}
	for _, v := range values.Groups {
		known.of[v.Key] = v.Value
	}
	p.known[end.UnixMicro()] = known
	return known, nil
}

// of returns the values of a group.
func (p *pastValues) of(group Key) valueAt {
	return func(end time.Time) (float64, error) {
		values, err := p.at(end)
		return values.get(group), err
	}
}

// groupReading is what an alert reads of one group.
type groupReading struct {
	Key Key
	reading
	// Gone is set for a group that fires, but is not watched any more: the query has changed, or it has had no events for
	// a long time.
	Gone bool
}

func (r groupReading) fits(firing bool) bool { return !r.Gone && r.reading.fits(firing) }

// knownGroups are the groups that have had events lately, the largest first.
type knownGroups struct {
	keys []Key
	more bool // than are watched
	at   time.Time
}

// findGroups reads which groups there are, unless that was known a moment ago.
func (alert *Alert) findGroups(ctx context.Context, known knownGroups, now time.Time) (knownGroups, error) {
	if alert.measure.Limit() == 0 {
		return knownGroups{keys: []Key{Whole}, at: now}, nil
	}
	if !known.at.IsZero() && now.Sub(known.at) < groupsPause {
		return known, nil
	}
	span := groupSpan + alert.measure.Window()
	values, err := alert.measure.Values(ctx, now.Add(-span), now)
	found := knownGroups{at: now, more: values.More || len(values.Groups) > alert.measure.Limit()}
	for _, v := range values.Groups {
		found.keys = append(found.keys, v.Key)
	}
	return found, err
}

// readGroups compares each watched group with the condition. more is set if there are others.
func (alert *Alert) readGroups(ctx context.Context, known knownGroups, s *state, now time.Time) (list []groupReading, more bool, err error) {
	past := newPastValues(ctx, alert.measure)
	current, err := past.at(now)
	if err != nil {
		return nil, false, err
	}
	limit := max(alert.measure.Limit(), 1)
	watched := slices.Clone(known.keys[:min(len(known.keys), limit)])
	more = known.more
	for _, key := range slices.Sorted(maps.Keys(current.of)) { // new since known was read
		switch {
		case slices.Contains(known.keys, key):
		case len(watched) < limit:
			watched = append(watched, key)
		default:
			more = true
		}
	}
	for _, firing := range s.Groups {
		if slices.Contains(watched, firing.Key) {
			continue
		}
		if _, hasEvents := current.of[firing.Key]; hasEvents || slices.Contains(known.keys, firing.Key) {
			watched = append(watched, firing.Key)
			continue
		}
		list = append(list, groupReading{Key: firing.Key, reading: reading{Value: math.NaN(), Low: math.NaN(), High: math.NaN()}, Gone: true})
	}
	for _, key := range watched {
		r, err := alert.Condition.read(alert.measure, past.of(key), now)
		if err != nil {
			return nil, false, err
		}
		list = append(list, groupReading{Key: key, reading: r})
	}
	return list, more, nil
}

// summary says what has happened to groups, and which others still fire.
func (alert *Alert) summary(changed []groupReading, still []Key) string {
	if len(changed) == 1 && changed[0].Key == Whole && len(still) == 0 {
		return alert.explain(changed[0])
	}
	// Groups about which there is the same to say share a line.
	var texts []string
	groups := map[string][]Key{}
	for _, r := range changed {
		text := alert.explain(r)
		if groups[text] == nil {
			texts = append(texts, text)
		}
		groups[text] = append(groups[text], r.Key)
	}
	var lines []string
	for i, text := range texts {
		if i == maxNamedGroups {
			lines = append(lines, fmt.Sprintf("... and %d more", len(texts)-i))
			break
		}
		lines = append(lines, namesOf(groups[text], maxNamedGroups)+": "+text)
	}
	if len(still) > 0 {
		lines = append(lines, "Still firing: "+namesOf(still, maxNamedGroups)+".")
	}
	return strings.Join(lines, "\n")
}

func (alert *Alert) explain(r groupReading) string {
	if r.Gone {
		return "The alert no longer watches it."
	}
	return alert.Condition.describe(r.reading)
}
