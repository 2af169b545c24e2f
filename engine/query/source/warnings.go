package source

import (
	"encoding/json"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"sync"

	"spoor/engine/person"
	"spoor/engine/query/parser"
	"spoor/engine/query/scan"
	"spoor/engine/value"
	"spoor/segment"
)

// Warnings collects what is probably a mistake in a query. It is safe for concurrent use.
type Warnings struct {
	mu   sync.Mutex
	list []string
}

// Warn adds a warning, unless it is there already.
func (w *Warnings) Warn(format string, args ...any) {
	warning := fmt.Sprintf(format, args...)
	w.mu.Lock()
	defer w.mu.Unlock()
	if !slices.Contains(w.list, warning) {
		w.list = append(w.list, warning)
	}
}

// Warned returns the warnings so far.
func (w *Warnings) Warned() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clip(w.list)
}

func (x *Source) warnNoTrait(trait *scan.Trait, f *parser.Field) {
	if trait.Empty() {
		path := person.TraitPath(f.Path)
		x.Warn("no person has the trait %q%s", path, didYouMean(path, slices.Values(x.View.Identity.TraitPaths())))
	}
}

// warnShadowed warns if events have a property with the name of a built-in field, such as source.
func (x *Source) warnShadowed(f *parser.Field) {
	if f.Scope.HasKeys() {
		return
	}
	path := "properties." + f.String()
	if slices.ContainsFunc(x.View.Segments, func(r *segment.Reader) bool { return x.View.HasPath(r, path) }) {
		x.Warn("%s is the built-in field; for the property of the same name, write %s", f, path)
	}
}

// HasField reports whether any event has a property or a field of the context.
func (x *Source) HasField(f *parser.Field) bool {
	return slices.ContainsFunc(x.View.Segments, func(r *segment.Reader) bool { return x.View.HasPath(r, f.Path) })
}

// known warns if no event has a field.
func (x *Source) known(f *parser.Field) {
	if x.HasField(f) {
		return
	}
	if member := x.memberOf(f); member != nil {
		x.Warn("no event has the field %s; for the members of a list, write %s", f, member)
		return
	}
	scope, name, _ := strings.Cut(f.Path, ".")
	known := map[string]bool{} // in the same scope, without it
	for _, r := range x.View.Segments {
		for _, p := range r.Paths() {
			if !x.View.HasPath(r, p) {
				continue // an erased field is not named
			}
			if strings.HasPrefix(p, f.Path+".") {
				return // it is an object
			}
			if rest, ok := strings.CutPrefix(p, scope+"."); ok {
				known[rest] = true
			}
		}
	}
	hint := ""
	if best := Nearest(name, maps.Keys(known)); best != "" {
		hint = fmt.Sprintf("; did you mean %q?", scope+"."+best)
	}
	if other := x.elsewhere(scope, name); other != "" {
		hint = fmt.Sprintf("; did you mean %q?", other)
	} else if slices.Contains(periodNames, name) {
		hint = "; for periods, write: every " + name
	}
	x.Warn("no event has the field %s%s", f, hint)
}

// periodNames are words that `every` takes and that people write after `by`.
var periodNames = []string{"minute", "hour", "day", "week", "month", "quarter", "year"}

// elsewhere returns a field of the same name in another scope: properties, context or the traits of persons.
func (x *Source) elsewhere(scope, name string) string {
	for _, other := range []string{"context", "properties"} {
		path := other + "." + name
		if other != scope && slices.ContainsFunc(x.View.Segments, func(r *segment.Reader) bool { return x.View.HasPath(r, path) }) {
			return path
		}
	}
	if slices.Contains(x.View.Identity.TraitPaths(), name) {
		return "user." + name
	}
	return ""
}

// memberOf returns a field as a member of an array, if a part of its path has values of its own; nil if not.
func (x *Source) memberOf(f *parser.Field) *parser.Field {
	for n := 1; n < len(f.Keys); n++ {
		member := parser.NewField(f.Scope, f.Keys[:n]...)
		member.Each = true
		member.Member = f.Keys[n:]
		hasValues := func(r *segment.Reader) bool { return x.View.HasPath(r, member.Path) }
		if slices.ContainsFunc(x.View.Segments, hasValues) {
			return &member
		}
	}
	return nil
}

// didYouMean returns a hint with the most similar known name, or "".
func didYouMean(name string, names iter.Seq[string]) string {
	if best := Nearest(name, names); best != "" {
		return "; did you mean \"" + best + "\"?"
	}
	return ""
}

// Nearest returns the most similar name, or "" if all differ in more than a third of the letters.
func Nearest(name string, names iter.Seq[string]) string {
	best, bestDistance := "", 1+len(name)/3
	for known := range names {
		if max(len(known)-len(name), len(name)-len(known)) > bestDistance {
			continue
		}
		if d := parser.EditDistance(strings.ToLower(known), strings.ToLower(name)); d < bestDistance ||
			d == bestDistance && known < best {
			best, bestDistance = known, d
		}
	}
	return best
}

// LastWarnings warns of `last 3m` in a query that looks for months. Live views have short periods, or round numbers of
// minutes without any.
func (x *Source) LastWarnings() []string {
	minutes := x.Query.Range.Last / parser.Minute
	isLive := minutes%5 == 0 || minutes > 24
	if every := x.Query.Every; !every.IsZero() {
		isLive = !every.FollowsCalendar() && every.Duration() < parser.Day
	}
	if isLive || minutes == 0 || minutes >= 60 || x.Query.Range.Last%parser.Minute != 0 {
		return nil
	}
	return []string{fmt.Sprintf("`last %dm` is %s; for months, write `last %s`", minutes, plural(minutes, "minute"), plural(minutes, "month"))}
}

func plural(n int64, unit string) string {
	if n == 1 {
		return "1 " + unit
	}
	return fmt.Sprintf("%d %ss", n, unit)
}

// WarnOfLists warns if the largest groups are lists of objects, because a member of the objects was probably meant.
func (x *Source) WarnOfLists(f *parser.Field, groups int, key func(group int) any) {
	const tried = 10
	if x.Least > 0 {
		return // one person may have sent such a list
	}
	members := map[string]bool{}
	for g := range min(groups, tried) {
		text, isList := key(g).(value.RawJSON)
		var objects []map[string]json.RawMessage
		if !isList || f.IsComputed() || json.Unmarshal([]byte(text), &objects) != nil {
			continue
		}
		for _, object := range objects {
			for name, v := range object {
				if v[0] != '{' && v[0] != '[' {
					members[name] = true
				}
			}
		}
	}
	if len(members) == 0 {
		return
	}
	names := slices.Sorted(maps.Keys(members))
	if i := slices.Index(names, "name"); i > 0 {
		names = slices.Insert(slices.Delete(names, i, i+1), 0, "name")
	}
	member := parser.NewField(f.Scope, f.Keys...)
	member.Each = true
	member.Member = names[:1]
	others := ""
	if len(names) > 1 {
		others = "; they also have " + strings.Join(names[1:min(len(names), 6)], ", ")
	}
	x.Warn("%s is a list; for its members, write %s%s", f, &member, others)
}
