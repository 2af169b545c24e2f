package event

import (
	"bytes"
	"regexp"
	"strings"
	"sync/atomic"
)

// DefaultPlaceholderIDs are ids that applications send by mistake for users that they don't know.
var DefaultPlaceholderIDs = []string{
	"undefined", "null", "nil", "none", "nan", "true", "false", "0", "-1", "[object object]", "{}", "[]",
	"anonymous", "guest", "unknown", "not_set", "(not set)", "n/a", "distinct_id", "user_id", "userid",
	"00000000-0000-0000-0000-000000000000",
}

// PlaceholderIDs is a set of ids that identify nobody. Linking them to other ids would turn all people
// who share them into one person. It is safe for concurrent use.
type PlaceholderIDs struct {
	ids     map[string]bool
	ignored atomic.Uint64
}

// maxPlaceholderBytes is the maximum length of a placeholder.
const maxPlaceholderBytes = 64

// NewPlaceholderIDs returns a set of ids. Case and surrounding white space, brackets and quotes don't matter. Ids that
// consist of nothing else, and variables of templates, are always included.
func NewPlaceholderIDs(ids []string) *PlaceholderIDs {
	p := &PlaceholderIDs{ids: map[string]bool{"": true}}
	for _, id := range ids {
		p.ids[strings.ToLower(strings.TrimSpace(id))] = true
	}
	return p
}

// Contains reports whether an id is a placeholder. A nil set is empty.
func (p *PlaceholderIDs) Contains(id []byte) bool {
	if p == nil {
		return false
	}
	id = bytes.TrimSpace(id)
	if len(id) == 0 || strings.IndexByte(wrappers+"$#%", id[0]) < 0 {
		return p.lists(id)
	}
	return p.lists(id) || p.lists(bytes.Trim(id, wrappers)) || templateVariable.Match(id)
}

// wrappers are what programs print around a missing value, as in (null) and <nil>.
const wrappers = `()<>[]{}"' `

// templateVariable matches a variable that nothing has replaced. A single pair of braces is not enough: GUIDs have them.
var templateVariable = regexp.MustCompile(`^(\{\{.*\}\}|[$#%]\{.*\}|%.+%|<%.*%>|\{%.*%\}|\[\[.*\]\])$`)

func (p *PlaceholderIDs) lists(id []byte) bool {
	if len(id) > maxPlaceholderBytes {
		return false
	}
	var lower [maxPlaceholderBytes]byte
	for i, c := range id {
		if 'A' <= c && c <= 'Z' {
			c += 'a' - 'A'
		}
		lower[i] = c
	}
	return p.ids[string(lower[:len(id)])]
}

// Ignored returns how many ids of events and identify calls were ignored because of p.
func (p *PlaceholderIDs) Ignored() uint64 {
	if p == nil {
		return 0
	}
	return p.ignored.Load()
}

// markIgnoredID is where an event keeps a placeholder that was removed from its userId or anonymousId.
const markIgnoredID = "context.spoor.ignoredId"

// ignorePlaceholder removes the placeholder from an event with two ids, so that it doesn't link them.
func (d *Decoder) ignorePlaceholder() (ignored []byte) {
	placeholders := d.limits.Placeholders
	id := &d.ev.user
	if !placeholders.Contains(d.text(*id)) {
		id = &d.ev.anon
		if !placeholders.Contains(d.text(*id)) {
			return nil
		}
	}
	ignored = d.text(*id)
	*id = span{}
	placeholders.ignored.Add(1)
	return ignored
}

// hasBothIDs reports whether the event has a userId and an anonymousId.
func (d *Decoder) hasBothIDs() bool { return d.ev.user.n > 0 && d.ev.anon.n > 0 }
