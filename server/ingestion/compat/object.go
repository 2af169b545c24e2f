package compat

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/go-json-experiment/json/jsontext"

	"spoor/engine/event"
)

// Object is a JSON object as a list of members, which refer to the JSON.
type Object []Member

// Member is a member of an object.
type Member struct {
	Name   []byte // unescaped
	Quoted []byte // in quotes, as in the JSON
	Value  []byte // JSON
}

// MaxMembers limits the members of an object.
const MaxMembers = 2000

// Check validates a JSON value by the rules of the native API: RFC 8259, UTF-8, no duplicate names.
// It returns nil if the value is valid.
func Check(value []byte) *event.Reject {
	if jsontext.Value(value).IsValid() {
		return nil
	}
	d := jsontext.NewDecoder(bytes.NewBuffer(value))
	_, err := d.ReadValue()
	if err == nil {
		if err = d.SkipValue(); err == nil {
			err = errors.New("unexpected data after the value")
		}
	}
	rej := &event.Reject{Code: event.CodeMalformed, Message: strings.TrimPrefix(fmt.Sprintf("%.200s", err), "jsontext: ")}
	switch {
	case errors.Is(err, jsontext.ErrDuplicateName):
		rej.Code = event.CodeDuplicateKey
	case !utf8.Valid(value):
		rej.Code = event.CodeInvalidUTF8
	}
	return rej
}

// personIDs are the members of messages that identify people and events. In a damaged message, different
// ids must stay different.
var personIDs = map[string]bool{
	"userId": true, "anonymousId": true, "previousId": true, "messageId": true, "groupId": true,
	"distinct_id": true, "$distinct_id": true, "$user_id": true, "$device_id": true, "$anon_distinct_id": true,
	"alias": true, "uuid": true, "$insert_id": true, "$identified_id": true, "$anon_id": true, "$distinct_ids": true,
	"user_id": true, "device_id": true, "insert_id": true,
	"eid": true, "uid": true, "duid": true, "tnuid": true, "nuid": true,
}

// Repair validates a message like Check, and repairs the odd values that the native API repairs, such as
// NaN and half an emoji.
func Repair(message []byte) (valid []byte, repairs event.Repairs, rej *event.Reject) {
	if rej = Check(message); rej == nil {
		return message, 0, nil
	}
	// A message that is still invalid would make the others of its request invalid, too.
	if valid, repairs, ok := event.Repair(message, personIDs); ok && jsontext.Value(valid).IsValid() {
		return valid, repairs, nil
	}
	return nil, 0, rej
}

// Split appends the members of a JSON object to dst. It only finds where values end; use Check to
// validate them.
func Split(dst Object, value []byte) (Object, error) {
	p := SkipSpace(value, 0)
	if p >= len(value) || value[p] != '{' {
		return nil, errNotObject
	}
	if p = SkipSpace(value, p+1); p < len(value) && value[p] == '}' {
		return dst, end(value, p+1)
	}
	for {
		nameEnd := stringEnd(value, p)
		if nameEnd < 0 {
			return nil, errMalformed
		}
		m := Member{Quoted: value[p:nameEnd], Name: value[p+1 : nameEnd-1]}
		if bytes.IndexByte(m.Name, '\\') >= 0 {
			plain, err := jsontext.AppendUnquote(nil, m.Quoted)
			if err != nil {
				return nil, errMalformed
			}
			m.Name = plain
		}
		if p = SkipSpace(value, nameEnd); p >= len(value) || value[p] != ':' {
			return nil, errMalformed
		}
		from := SkipSpace(value, p+1)
		if p = SkipValue(value, from); p < 0 {
			return nil, errMalformed
		}
		m.Value = value[from:p]
		if len(dst) >= MaxMembers {
			return nil, errTooMany
		}
		dst = append(dst, m)
		if p = SkipSpace(value, p); p >= len(value) {
			return nil, errMalformed
		}
		switch value[p] {
		case ',':
			p = SkipSpace(value, p+1)
		case '}':
			return dst, end(value, p+1)
		default:
			return nil, errMalformed
		}
	}
}

// Each calls f for each value of a JSON array until f returns an error. Like Split, it doesn't
// validate the values.
func Each(value []byte, f func(index int, item []byte) error) error {
	p := SkipSpace(value, 0)
	if p >= len(value) || value[p] != '[' {
		return errNotArray
	}
	if p = SkipSpace(value, p+1); p < len(value) && value[p] == ']' {
		return end(value, p+1)
	}
	for i := 0; ; i++ {
		to := SkipValue(value, p)
		if to < 0 {
			return errMalformed
		}
		if err := f(i, value[p:to]); err != nil {
			return err
		}
		if p = SkipSpace(value, to); p >= len(value) {
			return errMalformed
		}
		switch value[p] {
		case ',':
			p = SkipSpace(value, p+1)
		case ']':
			return end(value, p+1)
		default:
			return errMalformed
		}
	}
}

var (
	errNotObject = BadRequest(event.CodeNotObject, "expected a JSON object")
	errNotArray  = BadRequest(event.CodeMalformed, "expected a JSON array")
	errMalformed = BadRequest(event.CodeMalformed,
		"the JSON is incomplete or its brackets and quotes don't match; nothing was stored")
	errTooMany = BadRequest(event.CodeTooManyKeys, fmt.Sprintf("an object has more than %d members", MaxMembers))
)

// end checks that only white space follows.
func end(b []byte, p int) error {
	if SkipSpace(b, p) < len(b) {
		return errMalformed
	}
	return nil
}

// SkipSpace returns the index after the white space at p.
func SkipSpace(b []byte, p int) int {
	for p < len(b) && (b[p] == ' ' || b[p] == '\n' || b[p] == '\t' || b[p] == '\r') {
		p++
	}
	return p
}

// stringEnd returns the index after the string at p, or -1.
func stringEnd(b []byte, p int) int {
	if p >= len(b) || b[p] != '"' {
		return -1
	}
	for p++; p < len(b); p++ {
		switch b[p] {
		case '"':
			return p + 1
		case '\\':
			p++
		}
	}
	return -1
}

// SkipValue returns the index after the value at p, or -1 if the value is incomplete.
func SkipValue(b []byte, p int) int {
	for from, depth := p, 0; p < len(b); {
		switch b[p] {
		case '"':
			if p = stringEnd(b, p); p < 0 {
				return -1
			}
		case '{', '[':
			depth++
			p++
			continue
		case '}', ']':
			if depth == 0 {
				return bound(from, p)
			}
			depth--
			p++
		case ',', ' ', '\n', '\t', '\r':
			if depth == 0 {
				return bound(from, p)
			}
			p++
			continue
		default:
			p++
			continue
		}
		if depth == 0 {
			return p
		}
	}
	return -1
}

// bound returns the end of a value, which has at least one byte.
func bound(from, p int) int {
	if from == p {
		return -1
	}
	return p
}

// Get returns the value of a member, or nil if it is missing or null.
func (o Object) Get(name string) []byte {
	for i := range o {
		if string(o[i].Name) == name {
			if string(o[i].Value) == "null" {
				return nil
			}
			return o[i].Value
		}
	}
	return nil
}

// Has reports whether a member exists, including null.
func (o Object) Has(name []byte) bool {
	for i := range o {
		if bytes.Equal(o[i].Name, name) {
			return true
		}
	}
	return false
}

// Object returns the members of a nested object, or nil.
func (o Object) Object(name string) Object {
	v := o.Get(name)
	if len(v) == 0 || v[0] != '{' {
		return nil
	}
	members, err := Split(nil, v)
	if err != nil {
		return nil
	}
	return members
}

// Objects returns the objects in a valid JSON array. Anything else has none.
func Objects(list []byte) (objects []Object) {
	_ = Each(list, func(_ int, item []byte) error {
		if object, err := Split(nil, item); err == nil {
			objects = append(objects, object)
		}
		return nil
	})
	return objects
}

// ID returns the first of some members that is a non-empty string or a number, as text; some
// clients send ids as numbers. It returns nil if there is none.
func (o Object) ID(names ...string) []byte {
	for _, name := range names {
		if id := String(o.Get(name)); len(id) > 0 {
			return id
		}
	}
	return nil
}

// String returns the content of a JSON string or number, and nil for other values.
func String(value []byte) []byte {
	switch {
	case len(value) == 0:
		return nil
	case value[0] == '-' || value[0]-'0' <= 9:
		return value
	case value[0] != '"':
		return nil
	}
	if len(value) < 2 || bytes.IndexByte(value, '\\') < 0 {
		return bytes.Trim(value, `"`)
	}
	text, err := jsontext.AppendUnquote(nil, value)
	if err != nil {
		return nil
	}
	return text
}

// Quote appends text as a JSON string.
func Quote(dst, text []byte) []byte {
	dst, _ = jsontext.AppendQuote(dst, text)
	return dst
}

// AppendJSON appends the object.
func (o Object) AppendJSON(dst []byte) []byte {
	dst = append(dst, '{')
	for i := range o {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = append(append(append(dst, o[i].Quoted...), ':'), o[i].Value...)
	}
	return append(dst, '}')
}

// With returns the object with a member that has a JSON value. It replaces an existing one, and removes
// it if value is nil.
func (o Object) With(name string, value []byte) Object {
	out := make(Object, 0, len(o)+1)
	for _, m := range o {
		if string(m.Name) != name {
			out = append(out, m)
		}
	}
	if value == nil {
		return out
	}
	return append(out, Member{Name: []byte(name), Quoted: Quote(nil, []byte(name)), Value: value})
}

// Unset returns the traits in set, a JSON object or nil, with null for the names in unset, a JSON array of
// names, or an object whose names count. What a message sets and unsets, it sets.
func Unset(set, unset []byte) []byte {
	var names []Member
	if len(unset) > 0 && unset[0] == '{' {
		names, _ = Split(nil, unset) // valid, as part of a message
	} else {
		_ = Each(unset, func(_ int, name []byte) error { // anything else has no names
			if text := String(name); len(text) > 0 && name[0] == '"' {
				names = append(names, Member{Name: text, Quoted: name})
			}
			return nil
		})
	}
	if len(names) == 0 {
		return set
	}
	var traits Object
	if len(set) > 0 {
		var err error
		if traits, err = Split(nil, set); err != nil {
			return set // not an object: the native API rejects it
		}
	}
	for _, m := range names {
		if !traits.Has(m.Name) {
			traits = append(traits, Member{Name: m.Name, Quoted: m.Quoted, Value: []byte("null")})
		}
	}
	return traits.AppendJSON(nil)
}

// First returns the first value that is not empty, or nil.
func First(values ...[]byte) []byte {
	for _, value := range values {
		if len(value) > 0 {
			return value
		}
	}
	return nil
}
