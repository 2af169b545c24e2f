// Mapping converts exported records of other systems to events.
package importer

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
	"go.yaml.in/yaml/v3"

	"spoor/engine/event"
	"spoor/engine/value"
	"spoor/segment/batch"
	"spoor/server/ingestion/compat"
)

// Paths are fields of a record; the first that exists is used. A dot separates nested names, and a
// backslash escapes a dot inside a name.
type Paths []string

// UnmarshalYAML accepts one path or a list.
func (p *Paths) UnmarshalYAML(n *yaml.Node) error {
	if n.Kind == yaml.ScalarNode {
		*p = Paths{n.Value}
		return nil
	}
	return n.Decode((*[]string)(p))
}

// Object selects properties or context: an object field, "*" for all fields that the mapping does
// not use, or a map from names to fields.
type Object struct {
	Path   string
	Fields map[string]string
}

// UnmarshalYAML accepts a path or a map.
func (o *Object) UnmarshalYAML(n *yaml.Node) error {
	if n.Kind == yaml.ScalarNode {
		o.Path = n.Value
		return nil
	}
	return n.Decode(&o.Fields)
}

// Mapping says which fields of a record become which fields of an event.
type Mapping struct {
	EventID     Paths  `yaml:"eventId"`
	EventName   Paths  `yaml:"eventName"`
	UserID      Paths  `yaml:"userId"`
	AnonymousID Paths  `yaml:"anonymousId"`
	Timestamp   Paths  `yaml:"timestamp"` // see parseTime
	Properties  Object `yaml:"properties"`
	Context     Object `yaml:"context"`
	// Names renames events. The name "" is that of records without one.
	Names map[string]string `yaml:"names"`
	// Skip drops records if a field has one of the listed values.
	Skip map[string][]string `yaml:"skip"`

	// Revision changes all eventIds, to import records again after their events were deleted. The ids of
	// deleted events are never accepted again.
	Revision int `yaml:"revision"`

	// Types are the types of fields whose looks mislead.
	Types map[string]Type `yaml:"types"`
	// Timezone is the IANA name of the zone of times without one.
	Timezone   string `yaml:"timezone"`
	TimeFormat string `yaml:"timeFormat"` // as in strptime
	Decimal    string `yaml:"decimal"`    // "." or ","
	Separator  string `yaml:"separator"`  // of CSV
	Encoding   string `yaml:"encoding"`

	times       value.TimeReader
	untimed     int64           // number of events without a time
	found       map[string]bool // the fields that records had
	unconverted map[string]*unconverted
	jsonTexts   map[string]bool // properties that hold JSON as text
	nested      bool            // the names in Object.Fields are paths, and values may be lists as JSON
	// For the formats in Known, which have none of the above.
	vendor string
	read   func(b *compat.Batch, record []byte) error
	// identity returns what tells a record from others, if the product exports no IDs. It must not change.
	identity func(record compat.Object) []byte
}

// unknownSetting is how the YAML package names a setting that a Mapping does not have.
var unknownSetting = regexp.MustCompile(`field (\S+) not found in type \S+`)

// maxMapping is the maximum size of a mapping file, in bytes.
const maxMapping = 1 << 20

// ReadMapping parses a YAML mapping.
func ReadMapping(text []byte) (*Mapping, error) {
	if len(text) > maxMapping {
		return nil, fmt.Errorf("the mapping is larger than %d bytes", maxMapping)
	}
	m := &Mapping{}
	d := yaml.NewDecoder(bytes.NewReader(text))
	d.KnownFields(true)
	if err := d.Decode(m); err != nil {
		return nil, fmt.Errorf("read mapping: %s", unknownSetting.ReplaceAllString(
			strings.TrimPrefix(err.Error(), "yaml: unmarshal errors:\n  "), `unknown setting "$1"`))
	}
	if len(m.EventName) == 0 && m.Names[""] == "" {
		return nil, errors.New(`the mapping needs eventName; if no field has it, write names: {"": order_placed}`)
	}
	if len(m.UserID)+len(m.AnonymousID) == 0 {
		return nil, errors.New("the mapping needs userId or anonymousId")
	}
	return m, m.prepare()
}

// prepare validates the settings and compiles them.
func (m *Mapping) prepare() (err error) {
	m.found = map[string]bool{}
	m.unconverted = map[string]*unconverted{}
	m.jsonTexts = map[string]bool{}
	if m.Timezone != "" {
		if m.times.Location, err = value.LoadZone(m.Timezone); err != nil {
			return fmt.Errorf("timezone: %w; write a name such as Europe/Berlin", err)
		}
	}
	if m.TimeFormat != "" {
		if err = m.times.SetFormat(m.TimeFormat); err != nil {
			return err
		}
	}
	if numberForms[m.Decimal] == nil {
		return fmt.Errorf(`decimal must be "." or ",", got %q`, m.Decimal)
	}
	if m.Separator == `\t` || m.Separator == "tab" {
		m.Separator = "\t"
	}
	if len(m.Separator) > 1 || strings.ContainsAny(m.Separator, "\"\r\n") {
		return fmt.Errorf("separator must be one character, got %q", m.Separator)
	}
	for path, t := range m.Types {
		switch t {
		case TypeNumber, TypeText, TypeBoolean, TypeTime, TypeJSON:
		default:
			return fmt.Errorf("types: %s must be number, text, boolean, time or json, got %q", path, t)
		}
	}
	return nil
}

// fields holds the members of an object. Nested objects are parsed on demand.
type fields map[string]jsontext.Value

// object returns a member that is an object, or text with one.
func (f fields) object(key string) fields {
	v := f[key]
	if v.Kind() == '"' {
		v = parseJSON(stringOf(v))
	}
	var inner fields
	if v.Kind() != '{' || json.Unmarshal(v, &inner) != nil {
		return nil
	}
	return inner
}

func (f fields) at(path string) jsontext.Value {
	keys := batch.SplitPath(path)
	for _, key := range keys[:len(keys)-1] {
		f = f.object(key)
	}
	return f[keys[len(keys)-1]]
}

// set sets the value at a path, and creates the objects on the way.
func (f fields) set(keys []string, v jsontext.Value) (err error) {
	if len(keys) == 1 {
		f[keys[0]] = v
		return nil
	}
	inner := f.object(keys[0])
	if inner == nil {
		inner = fields{}
	}
	if err := inner.set(keys[1:], v); err != nil {
		return err
	}
	f[keys[0]], err = json.Marshal(inner, json.Deterministic(true))
	return err
}

// at returns the value of a field, and notes that the field exists.
func (m *Mapping) at(f fields, path string) jsontext.Value {
	v := f.at(path)
	if v != nil && m.found != nil && !m.found[path] {
		m.found[path] = true
	}
	return v
}

// text returns a field as an id or name, or "".
func (m *Mapping) text(f fields, paths Paths) string {
	for _, p := range paths {
		switch v := m.at(f, p); v.Kind() {
		case '"':
			if text := stringOf(v); text != "" {
				return text
			}
		case '0':
			return string(v)
		}
	}
	return ""
}

// force converts the fields whose types the mapping says. Values that cannot be converted stay text.
func (m *Mapping) force(f fields) error {
	for path, t := range m.Types {
		v := m.at(f, path)
		if v == nil || v.Kind() == 'n' || string(v) == `""` {
			continue
		}
		converted := m.typed(v, t)
		if converted == nil {
			u := m.unconverted[path]
			if u == nil {
				u = &unconverted{example: stringOf(v)}
				m.unconverted[path] = u
			}
			u.count++
			continue
		}
		if err := f.set(batch.SplitPath(path), converted); err != nil {
			return err
		}
	}
	return nil
}

// Append appends the event of a record, which is a JSON object, to dst, on one line. Identify calls of
// the record come before it, on lines of their own. skipped reports that there is nothing to store.
// An event without an eventId gets one derived from the record.
func (m *Mapping) Append(dst, object []byte) (out []byte, skipped bool, err error) {
	if m.read != nil {
		return m.appendItems(dst, object)
	}
	var r fields
	if err := json.Unmarshal(object, &r); err != nil || r == nil {
		return dst, false, fmt.Errorf("the record is not a JSON object: %.100s", object)
	}
	if err := m.force(r); err != nil {
		return dst, false, err
	}
	for path, values := range m.Skip {
		if slices.Contains(values, m.text(r, Paths{path})) {
			return dst, true, nil
		}
	}
	user, anon := m.text(r, m.UserID), m.text(r, m.AnonymousID)
	if user == anon && anon != "" {
		user = "" // some systems send the device id as user id until the user signs in
	}
	name := m.text(r, m.EventName)
	if other, ok := m.Names[name]; ok {
		name = other
	}
	when := m.text(r, m.Timestamp)
	if when, err = m.eventTime(when); err != nil {
		return dst, false, err
	}
	if event.StandsForNoTime(when) {
		m.untimed++
	}
	id := m.text(r, m.EventID)
	if id != "" && m.Revision > 0 {
		id = fmt.Sprintf("%s.%d", id, m.Revision)
	}
	dst = append(dst, '{')
	comma := ""
	for _, f := range [][2]string{
		{"eventId", id},
		{"userId", user},
		{"anonymousId", anon},
		{"eventName", name},
		{"timestamp", when},
	} {
		if f[1] == "" {
			continue
		}
		dst = append(append(append(dst, comma...), `"`+f[0]+`":`...), quote(f[1])...)
		comma = ","
	}
	for _, o := range []struct {
		name string
		of   Object
	}{{"properties", m.Properties}, {"context", m.Context}} {
		v, err := m.object(r, o.of)
		if err != nil {
			return dst, false, err
		}
		if v != nil {
			dst = append(append(append(dst, comma...), `"`+o.name+`":`...), v...)
			comma = ","
		}
	}
	return append(dst, '}'), false, nil
}

// quote returns text as JSON. Invalid UTF-8 was rejected when the record was read.
func quote(text string) []byte { return compat.Quote(nil, []byte(text)) }

func (m *Mapping) object(r fields, o Object) (jsontext.Value, error) {
	switch {
	case o.Path == "*":
		rest := fields{}
		for k, v := range r {
			if !m.names(k) {
				rest[k] = v
				m.noteJSON(k, v)
			}
		}
		if len(rest) == 0 {
			return nil, nil
		}
		return json.Marshal(rest, json.Deterministic(true))
	case o.Path != "":
		return objectOf(o.Path, m.at(r, o.Path))
	case len(o.Fields) == 0:
		return nil, nil
	}
	out := fields{}
	for name, path := range o.Fields {
		v := m.at(r, path)
		if v == nil || v.Kind() == 'n' {
			continue
		}
		if m.nested {
			if list := parseJSON(stringOf(v)); list.Kind() == '[' {
				v = list
			}
			if err := out.set(batch.SplitPath(name), v); err != nil {
				return nil, err
			}
			continue
		}
		out[name] = v
		m.noteJSON(path, v)
	}
	if len(out) == 0 {
		return nil, nil
	}
	return json.Marshal(out, json.Deterministic(true))
}

// noteJSON notes that a property is text with a JSON object.
func (m *Mapping) noteJSON(path string, v jsontext.Value) {
	if m.jsonTexts == nil || m.jsonTexts[path] || m.Types[path] != "" || !bytes.HasPrefix(v, []byte(`"{`)) {
		return
	}
	if parseJSON(stringOf(v)).Kind() == '{' {
		m.jsonTexts[path] = true
	}
}

// objectOf returns the object in a field, which may be JSON as text.
func objectOf(path string, v jsontext.Value) (jsontext.Value, error) {
	if v.Kind() == '{' {
		return v, nil
	}
	text := strings.TrimSpace(stringOf(v))
	if text == "" || text == "null" {
		return nil, nil
	}
	if object := parseJSON(text); object.Kind() == '{' {
		return object, nil
	}
	return nil, fmt.Errorf("field %q is not a JSON object: %.100s", path, text)
}

// paths returns the fields that the mapping reads. Of those in one list, the first that exists counts.
func (m *Mapping) paths() []Paths {
	all := []Paths{m.EventID, m.EventName, m.UserID, m.AnonymousID, m.Timestamp}
	for _, o := range []Object{m.Properties, m.Context} {
		if o.Path != "" && o.Path != "*" {
			all = append(all, Paths{o.Path})
		}
		for _, p := range o.Fields {
			all = append(all, Paths{p})
		}
	}
	return slices.DeleteFunc(all, func(p Paths) bool { return len(p) == 0 })
}

// names reports whether the mapping uses a top-level field.
func (m *Mapping) names(key string) bool {
	for _, paths := range m.paths() {
		for _, p := range paths {
			if batch.SplitPath(p)[0] == key {
				return true
			}
		}
	}
	return false
}

// guesses reports whether a column becomes a property whose type the mapping does not say.
func (m *Mapping) guesses(column string) bool {
	if m.Types[column] != "" {
		return false
	}
	for _, o := range []Object{m.Properties, m.Context} {
		for _, path := range o.Fields {
			if path == column {
				return true
			}
		}
		if o.Path == "*" && !m.names(column) {
			return true
		}
	}
	return false
}

// unused adds the fields of a record that the mapping does not use to out.
func (m *Mapping) unused(out map[string]bool, record []byte) {
	if m.read != nil || m.Properties.Path == "*" || m.Context.Path == "*" {
		return
	}
	used := map[string]bool{} // also the objects that contain used fields
	add := func(path string) {
		keys := batch.SplitPath(path)
		for i := range keys {
			used[strings.Join(keys[:i+1], ".")] = used[strings.Join(keys[:i+1], ".")] || i == len(keys)-1
		}
	}
	for _, paths := range m.paths() {
		for _, path := range paths {
			add(path)
		}
	}
	for path := range m.Skip {
		add(path)
	}
	var collect func(prefix string, f fields)
	collect = func(prefix string, f fields) {
		for key := range f {
			whole, known := used[prefix+key]
			if !known {
				out[prefix+key] = true
			} else if !whole {
				collect(prefix+key+".", f.object(key))
			}
		}
	}
	var f fields
	if json.Unmarshal(record, &f) == nil {
		collect("", f)
	}
}

// parseTime returns a time as RFC 3339. One that is written like that keeps its offset.
func (m *Mapping) parseTime(text string) (rfc3339 string, err error) {
	text = event.NormalizeTime(strings.TrimSpace(text))
	if _, ok := event.ParseTime([]byte(text)); ok && m.TimeFormat == "" && text[len(text)-1] != 'z' {
		return text, nil
	}
	t, err := m.times.Read(text)
	if err != nil {
		return "", err
	}
	if t = t.UTC(); t.Year() < 1900 || t.Year() > 2199 {
		return "", fmt.Errorf("invalid time: the year %d is not between 1900 and 2199", t.Year())
	}
	return t.Format(time.RFC3339Nano), nil
}

// eventTime is parseTime for the timestamp of an event. One that was never set stays as it is, for the server to record.
func (m *Mapping) eventTime(text string) (string, error) {
	if text = strings.TrimSpace(text); event.StandsForNoTime(text) {
		return text, nil
	}
	return m.parseTime(text)
}
