package docstore

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"spoor/engine/query/parser"
	"spoor/server/core/api"
)

// Ref names a document that another one needs.
type Ref struct {
	Kind, Name string
	// As is what the document is needed as, if it can have several uses, such as "a cohort" for a saved query. See Spec.Serves.
	As string
}

// RefsTo returns references to documents of one kind. Empty names are left out.
func RefsTo(kind string, names ...string) []Ref {
	var refs []Ref
	for _, name := range names {
		if name != "" {
			refs = append(refs, Ref{Kind: kind, Name: name})
		}
	}
	return refs
}

// Use says that a document needs another one.
type Use struct {
	Kind, Noun, Name string // of the document that needs it
	Title            string // see Spec.Title
	As               string
}

// maxNamedUses is how many documents an error names.
const maxNamedUses = 10

func (c *collection) UsedBy(name string) []Use {
	var uses []Use
	for _, other := range c.store.all() {
		of := other.Declaration
		if !of.HasReferences {
			continue
		}
		for _, d := range c.store.reader.Documents(of.Kind) {
			isSelf := of.Kind == c.Kind && d.Name == name
			for _, ref := range other.references(d) {
				if ref.Kind != c.Kind || ref.Name != name || isSelf {
					continue
				}
				use := Use{Kind: of.Kind, Noun: of.Noun, Name: d.Name, Title: other.title(d), As: ref.As}
				if !slices.Contains(uses, use) {
					uses = append(uses, use)
				}
			}
		}
	}
	return uses
}

func (c *collection) errInUse(verb, name string, uses []Use) error {
	var names []string
	for _, use := range uses {
		names = append(names, strings.TrimSuffix(fmt.Sprintf("the %s %.100q as %s", use.Noun, use.Title, use.As), " as "))
	}
	names = slices.Compact(names)
	list := strings.Join(names[:min(len(names), maxNamedUses)], ", ")
	if more := len(names) - maxNamedUses; more > 0 {
		list += fmt.Sprintf(" and %d more", more)
	}
	return api.Fail(http.StatusConflict, "in_use", "cannot %s the %s %.100q, because it is used by %s; change that first", verb, c.Noun, name, list)
}

func (c *collection) references(d Document) []Ref {
	if c.funcs.References == nil {
		return nil
	}
	v := c.readable(d)
	if v == nil {
		return nil
	}
	return c.funcs.References(v)
}

func (c *collection) title(d Document) string {
	if v := c.readable(d); v != nil && c.funcs.Title != nil {
		return c.funcs.Title(v)
	}
	return d.Name
}

func (c *collection) serves(d Document, as string) bool {
	v := c.readable(d)
	return v != nil && c.funcs.Serves != nil && c.funcs.Serves(v, as)
}

// checkReferences refuses a version that has a wrong reference, or that no longer serves those who use the document. References
// that were broken before do not count: a broken flag can still be turned off. The caller holds Store.graph.
func (c *collection) checkReferences(name string, before Document, v any) error {
	if c.funcs.References != nil {
		earlier := c.references(before)
		for _, ref := range c.funcs.References(v) {
			if slices.Contains(earlier, ref) {
				continue
			}
			if err := c.store.checkReference(Ref{Kind: c.Kind, Name: name}, ref); err != nil {
				return api.Fail(http.StatusBadRequest, c.ErrorCode, "%v", err)
			}
		}
	}
	if c.funcs.Serves == nil || before.Index == 0 {
		return nil
	}
	broken := slices.DeleteFunc(c.UsedBy(name), func(use Use) bool { return c.funcs.Serves(v, use.As) || !c.serves(before, use.As) })
	if len(broken) > 0 {
		return c.errInUse("change", name, broken)
	}
	return nil
}

func (s *Store) checkReference(from, to Ref) error {
	target := s.find(to.Kind)
	if target == nil {
		return fmt.Errorf("this server has no documents of the kind %q", to.Kind)
	}
	noun := target.Declaration.Noun
	if path := s.pathTo(from, to, map[Ref]bool{}); path != nil {
		return fmt.Errorf("a %s cannot depend on itself: %.300s", noun, strings.Join(append([]string{from.Name}, path...), " → "))
	}
	d, exists := s.reader.Document(to.Kind, to.Name)
	if exists && target.serves(d, to.As) {
		return nil
	}
	if exists {
		return fmt.Errorf("the %s %.100q cannot be used as %.120s", noun, to.Name, to.As)
	}
	var candidates []string
	for _, d := range s.reader.Documents(to.Kind) {
		if target.serves(d, to.As) {
			candidates = append(candidates, d.Name)
		}
	}
	if similar := parser.Closest(to.Name, candidates); similar != "" {
		return fmt.Errorf("unknown %s %.100q; did you mean %q?", noun, to.Name, similar)
	}
	return fmt.Errorf("unknown %s %.100q; create it first", noun, to.Name)
}

// checkPublic refuses a request to change what a public document shows, unless it is from an admin.
func (c *collection) checkPublic(r *api.Request) error {
	if r.IsAdmin || c.funcs.Serves == nil && c.funcs.IsPublic == nil {
		return nil
	}
	changed, seen := Ref{Kind: c.Kind, Name: r.Name}, map[Ref]bool{}
	for _, other := range c.store.all() {
		if other.funcs.IsPublic == nil {
			continue
		}
		for _, d := range other.AllStored() {
			v := other.readable(d)
			if v != nil && other.funcs.IsPublic(v) && c.store.pathTo(changed, Ref{Kind: d.Kind, Name: d.Name}, seen) != nil {
				return api.Fail(http.StatusForbidden, "forbidden",
					"this would change the public %s %.100q, which only an admin can do; ask one, or save a copy under another name", other.Noun, other.title(d))
			}
		}
	}
	return nil
}

// pathTo returns the names of the documents that lead from at to goal, both included; nil if there is no such path.
func (s *Store) pathTo(goal, at Ref, seen map[Ref]bool) []string {
	at.As = ""
	if at == goal {
		return []string{at.Name}
	}
	d, exists := s.reader.Document(at.Kind, at.Name)
	c := s.find(at.Kind)
	if seen[at] || !exists || c == nil {
		return nil
	}
	seen[at] = true
	for _, next := range c.references(d) {
		if rest := s.pathTo(goal, next, seen); rest != nil {
			return append([]string{at.Name}, rest...)
		}
	}
	return nil
}
