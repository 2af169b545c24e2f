package query

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"spoor/engine/query/parser"
	"spoor/engine/value"
)

// warnOfLists warns if the largest groups are lists of objects, because a member of the objects was probably meant.
func (x *exec) warnOfLists(f *parser.Field, groups int, key func(group int) any) {
	const tried = 10
	if x.least > 0 {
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
	x.warn("%s is a list; for its members, write %s%s", f, &member, others)
}
