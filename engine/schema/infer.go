package schema

import (
	"math"
	"slices"
	"strings"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"spoor/engine/event"
	"spoor/segment/batch"
)

// Profile collects what the properties of events look like. It is an event.Governor that counts the
// decoded events.
type Profile struct {
	// Enums proposes the values of fields with few distinct strings. Without it, new values stay valid.
	Enums  bool
	Events int
	fields map[string]*fieldProfile
	// Personal reports whether a string is personal data. It may be nil.
	Personal func(path string, text []byte) bool
}

type fieldProfile struct {
	events   int
	kinds    kinds
	texts    map[string]int // nil if there are too many
	count    int            // number of strings
	personal bool
}

const (
	maxProfileFields  = 400 // fits in maxFields including nested objects
	maxProfileStrings = 12  // maximum number of distinct values for an enum
	enumEvents        = 20  // minimum number of events per value for an enum
	rareText          = 10  // a rarer value suggests that others were not seen
	maxEnumText       = 64  // in bytes
)

// Govern counts an event.
func (p *Profile) Govern(d *event.Draft) event.Verdict {
	if p.fields == nil {
		p.fields = map[string]*fieldProfile{}
	}
	p.Events++
	for i := range d.Len() {
		path := d.Path(i)
		if !strings.HasPrefix(path, Root+".") {
			continue
		}
		f := p.fields[path]
		if f == nil {
			if len(p.fields) >= maxProfileFields {
				continue
			}
			f = &fieldProfile{texts: map[string]int{}}
			p.fields[path] = f
		}
		f.events++
		f.note(d, i)
		if k := d.Kind(i); p.Personal != nil && !f.personal && (k == batch.KindString || k == batch.KindJSON) {
			f.personal = p.Personal(path, d.Text(i))
		}
	}
	return event.Verdict{}
}

func (f *fieldProfile) note(d *event.Draft, i int) {
	switch d.Kind(i) {
	case batch.KindString:
		f.kinds |= isString
		f.count++
		if f.texts == nil {
			return
		}
		text := d.Text(i)
		if f.texts[string(text)]++; len(f.texts) > maxProfileStrings || len(text) > maxEnumText {
			f.texts = nil
		}
	case batch.KindNumber:
		if v := d.Number(i); v == math.Trunc(v) {
			f.kinds |= isInteger
		} else {
			f.kinds |= isNumber
		}
	case batch.KindInt:
		f.kinds |= isInteger
	case batch.KindNumString:
		f.kinds |= isNumber
	case batch.KindBool:
		f.kinds |= isBoolean
	case batch.KindNull:
		f.kinds |= isNull
	case batch.KindJSON:
		if d.Text(i)[0] == '[' {
			f.kinds |= isArray
		} else {
			f.kinds |= isObject
		}
	}
}

type draftSchema struct {
	Type       any                     `json:"type,omitempty"`
	Enum       []string                `json:"enum,omitempty"`
	PII        string                  `json:"pii,omitempty"`
	Properties map[string]*draftSchema `json:"properties,omitempty"`
	Required   []string                `json:"required,omitempty"`

	events int
}

// Schema returns a schema that all counted events match: types, properties that every event had,
// masking of personal data, and the values of few distinct strings if Enums is set.
func (p *Profile) Schema() (jsontext.Value, error) {
	root := &draftSchema{Type: "object", events: p.Events}
	paths := make([]string, 0, len(p.fields))
	for path := range p.fields {
		paths = append(paths, path)
	}
	slices.Sort(paths)
	for _, path := range paths {
		f := p.fields[path]
		at, parts := root, batch.SplitPath(path[len(Root)+1:])
		for i, name := range parts {
			if at.Properties == nil {
				at.Properties = map[string]*draftSchema{}
			}
			next := at.Properties[name]
			if next == nil {
				next = &draftSchema{}
				at.Properties[name] = next
			}
			next.events += f.events
			if i == len(parts)-1 {
				f.describe(next, p.Enums)
			} else {
				next.Type = withKind(next.Type, isObject)
			}
			at = next
		}
	}
	root.require()
	return json.Marshal(root, json.Deterministic(true), jsontext.WithIndent("  "))
}

func (f *fieldProfile) describe(s *draftSchema, enums bool) {
	s.Type = withKind(s.Type, f.kinds)
	if enums && f.kinds == isString && len(f.texts) > 0 && f.count >= enumEvents*len(f.texts) && f.rarest() >= rareText {
		for text := range f.texts {
			s.Enum = append(s.Enum, text)
		}
		slices.Sort(s.Enum)
	}
	if f.personal {
		s.PII, s.Enum = piiNames[Mask], nil
	}
}

// rarest returns the number of events with the rarest text.
func (f *fieldProfile) rarest() int {
	least := f.count
	for _, n := range f.texts {
		least = min(least, n)
	}
	return least
}

// withKind adds types to the existing ones.
func withKind(have any, k kinds) any {
	var names []string
	switch t := have.(type) {
	case string:
		names = []string{t}
	case []string:
		names = t
	}
	for i, name := range kindNames {
		if k&(1<<i) == 0 || slices.Contains(names, name) || name == "integer" && k&isNumber != 0 {
			continue
		}
		names = append(names, name)
	}
	if len(names) == 1 {
		return names[0]
	}
	return names
}

// require lists the properties that every event had. Nested objects are counted once per leaf, so
// they are skipped.
func (s *draftSchema) require() {
	for name, kid := range s.Properties {
		if kid.Properties == nil && kid.events == s.events && s.events > 0 {
			s.Required = append(s.Required, name)
		}
		if kid.Properties != nil {
			kid.events = 0
			kid.require()
		}
	}
	slices.Sort(s.Required)
}
