package compat

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/go-json-experiment/json/jsontext"

	"spoor/engine/event"
)

// Batch collects the events and identify calls of a request as JSON of the native API, in order,
// and the messages that were rejected. Create it with NewBatch and Release it.
type Batch struct {
	// items is a JSON array without its closing bracket, or empty.
	items []byte
	from  []int // index of the message of each item
	// Refused are the rejected messages, in no particular order.
	Refused []Rejection
	// Seen is the number of messages in the request.
	Seen int

	host   BatchHost
	vendor string
	sentID map[int][]byte // ids of messages whose event got another one, see eventID
	// repaired has what was repaired in each message.
	repaired map[int]event.Repairs
	frees    []func() // release reserved memory
	room     int
	scrap    []byte
}

// Rejection is a rejected message.
type Rejection struct {
	Index   int
	ID      []byte // if known
	Code    string
	Message string
}

const (
	// MaxBatchBytes limits the native JSON of a request. It can be larger than the request, since
	// what a batch specifies once is copied to every event.
	MaxBatchBytes = 16 << 20
	// MaxCallBytes limits an identify call, like in the native API.
	MaxCallBytes = 128 << 10
	// MaxMessages limits the messages of a request.
	MaxMessages = 10_000
	// ItemsPerMessage limits the items of a message: an event, a call that sets traits, and one
	// that sets them once.
	ItemsPerMessage = 3
	// reserveBytes is the unit in which memory is reserved.
	reserveBytes = 256 << 10
	maxKeptBytes = 1 << 20
)

var batches = sync.Pool{New: func() any { return new(Batch) }}

// NewBatch returns an empty batch for messages of a vendor, the name of its Dialect. It reserves its
// memory from host.
func NewBatch(host BatchHost, vendor string) *Batch {
	b := batches.Get().(*Batch)
	b.host = host
	b.vendor = vendor
	return b
}

// Release releases the memory of the batch, including everything it returned.
func (b *Batch) Release() {
	for _, free := range b.frees {
		free()
	}
	kept := Batch{items: b.items[:0], from: b.from[:0], scrap: b.scrap[:0]}
	if cap(kept.items) > maxKeptBytes {
		kept.items = nil
	}
	if cap(kept.scrap) > maxKeptBytes {
		kept.scrap = nil
	}
	*b = kept
	batches.Put(b)
}

// Items returns the events and calls as a JSON array for POST /api/events/batch, and the index of
// the message of each; nil if there are none.
func (b *Batch) Items() (array []byte, from []int) {
	if len(b.items) == 0 {
		return nil, nil
	}
	return append(b.items, ']'), b.from
}

// Now returns the time of receipt.
func (b *Batch) Now() time.Time { return b.host.Now() }

// NewID returns a random id.
func (b *Batch) NewID() string { return b.host.NewID() }

// Begin counts a message and returns its index. An error rejects the whole request.
func (b *Batch) Begin() (index int, err error) {
	if b.Seen >= MaxMessages {
		return 0, &Refusal{
			Status: 413, Code: "too_many_events",
			Message: fmt.Sprintf("a request may contain at most %d messages; split it", MaxMessages),
		}
	}
	b.Seen++
	return b.Seen - 1, nil
}

// Open starts a message and splits it into dst. o is nil if the message was rejected. what names
// the message in errors.
func (b *Batch) Open(dst Object, message []byte, what string) (index int, o Object, err error) {
	if index, err = b.Begin(); err != nil {
		return 0, nil, err
	}
	message, rej := b.Repair(message)
	if rej != nil {
		b.Refuse(index, nil, rej.Code, rej.Message)
		return index, nil, nil
	}
	if o, err = Split(dst[:0], message); err != nil {
		b.Refuse(index, nil, event.CodeNotObject, what+" must be a JSON object")
		return index, nil, nil
	}
	if o == nil {
		o = Object{}
	}
	return index, o, nil
}

// Repair validates and repairs JSON of the latest message like the function Repair. The event is marked.
func (b *Batch) Repair(json []byte) (valid []byte, rej *event.Reject) {
	valid, repairs, rej := Repair(json)
	if repairs != 0 {
		if b.repaired == nil {
			b.repaired = map[int]event.Repairs{}
		}
		b.repaired[b.Seen-1] |= repairs
	}
	return valid, rej
}

// Refuse adds a rejected message.
func (b *Batch) Refuse(index int, id []byte, code, message string) {
	if sent, ok := b.sentID[index]; ok {
		id = sent
	}
	b.Refused = append(b.Refused, Rejection{
		Index: index, ID: bytes.Clone(id[:min(len(id), maxQuotedID)]), Code: code,
		Message: message,
	})
}

// maxQuotedID limits the length of an id in a response, in bytes.
const maxQuotedID = 100

func (b *Batch) grow(bytes int) error {
	if b.room >= bytes {
		b.room -= bytes
		return nil
	}
	if len(b.items)+bytes > MaxBatchBytes {
		return &Refusal{
			Status: 413, Code: "too_large",
			Message: fmt.Sprintf("the messages, each with the shared members of the batch, have more than %d bytes; split the request", MaxBatchBytes),
		}
	}
	more := max(bytes, reserveBytes)
	free, err := b.host.Reserve(more)
	if err != nil {
		return err
	}
	b.frees = append(b.frees, free)
	b.room += more - bytes
	return nil
}

// Head contains the ids and times of a message.
type Head struct {
	ID          []byte // string; empty: the server generates one
	Name        []byte // string
	UserID      []byte // string; empty: absent
	AnonymousID []byte // string; empty: absent
	Time        []byte // JSON from Time; empty: the time of receipt
	SentAt      []byte // JSON; empty: absent
	// Consent is a context with what the message says about consent, as JSON; empty: nothing. Only
	// Identify needs it, since an event has its context.
	Consent []byte
}

// Event adds an event. An error rejects the whole request. The event itself is checked when the
// batch is stored.
func (b *Batch) Event(index int, h *Head, properties, context *Fields) error {
	e := append(b.scrap[:0], '{')
	if id := eventID(b.vendor, h); len(id) > 0 { // first, so that a rejection can name it
		e = append(Quote(append(e, `"eventId":`...), id), ',')
		if !bytes.Equal(id, h.ID) {
			if b.sentID == nil {
				b.sentID = map[int][]byte{}
			}
			b.sentID[index] = bytes.Clone(h.ID[:min(len(h.ID), maxQuotedID)])
		}
	}
	e = Quote(append(e, `"eventName":`...), h.Name)
	e = h.appendPerson(e)
	if len(h.Time) > 0 {
		e = append(append(e, `,"timestamp":`...), h.Time...)
	}
	if len(h.SentAt) > 0 {
		e = append(append(e, `,"sentAt":`...), h.SentAt...)
	}
	e = properties.appendAs(e, "properties")
	e = b.marked(index, context).appendAs(e, "context")
	e = append(e, '}')
	b.scrap = e
	return b.add(index, e)
}

// marked returns the context of an event, with what was repaired in its message.
func (b *Batch) marked(index int, context *Fields) *Fields {
	repairs := b.repaired[index]
	if repairs == 0 {
		return context
	}
	if context == nil {
		context = &Fields{}
	}
	sent, _ := Split(nil, context.base) // anything else is rejected later
	if !sent.Has([]byte("spoor")) {
		context.In("spoor").Set("repaired", repairs.JSON())
	}
	return context
}

// Repairs returns what was repaired in the messages that were not rejected.
func (b *Batch) Repairs() []event.Repairs {
	if len(b.repaired) == 0 {
		return nil
	}
	stored := maps.Clone(b.repaired)
	for i := range b.Refused {
		delete(stored, b.Refused[i].Index)
	}
	return slices.Collect(maps.Values(stored))
}

func (b *Batch) add(index int, e []byte) error {
	if err := b.grow(len(e) + 1); err != nil {
		return err
	}
	if len(b.items) == 0 {
		b.items = append(b.items, '[')
	} else {
		b.items = append(b.items, ',')
	}
	b.items = append(b.items, e...)
	b.from = append(b.from, index)
	return nil
}

func (h *Head) appendPerson(e []byte) []byte {
	if len(h.UserID) > 0 {
		e = Quote(append(e, `,"userId":`...), h.UserID)
	}
	if len(h.AnonymousID) > 0 {
		e = Quote(append(e, `,"anonymousId":`...), h.AnonymousID)
	}
	return e
}

// Identify adds a call that links the ids of h if there are two, and sets traits, a JSON object or
// nil. Calls that do neither are left out. If once is set, only traits that the person doesn't have yet
// are set: the first such call wins, and any other call has priority over it.
func (b *Batch) Identify(index int, h *Head, traits []byte, once bool) error {
	if len(h.UserID) == 0 && len(h.AnonymousID) == 0 {
		b.Refuse(index, h.ID, event.CodeMissingPerson,
			"the message has neither a userId nor an anonymousId, or what this SDK calls them")
		return nil
	}
	empty := len(traits) == 0 || traits[0] != '{' || SkipSpace(traits, 1) < len(traits) && traits[SkipSpace(traits, 1)] == '}'
	if empty && (len(h.UserID) == 0 || len(h.AnonymousID) == 0) {
		return nil
	}
	e := h.appendPerson(append(b.scrap[:0], `{"type":"identify"`...))
	if len(h.Time) > 0 {
		e = append(append(e, `,"timestamp":`...), h.Time...)
	}
	if len(h.Name) > 0 { // the event that the call comes with, which may need a consent of its own
		e = Quote(append(e, `,"event":`...), h.Name)
	}
	if len(h.Consent) > 0 {
		e = append(append(e, `,"context":`...), h.Consent...)
	}
	if !empty {
		e = append(append(e, `,"traits":`...), traits...)
	}
	if once {
		e = append(e, `,"once":true`...)
	}
	e = append(e, '}')
	b.scrap = e
	if len(e) > MaxCallBytes {
		b.Refuse(index, h.ID, event.CodeEventTooLarge, fmt.Sprintf("the traits have more than %d bytes", MaxCallBytes))
		return nil
	}
	return b.add(index, e)
}

// Failure returns the error for a request with a single message: why the message was rejected, or nil.
// A missing consent isn't an error of the client.
func (b *Batch) Failure() error {
	for i := range b.Refused {
		if r := &b.Refused[i]; r.Code != event.CodeNoConsent {
			return BadRequest(r.Code, r.Message)
		}
	}
	return nil
}

// MaxListed limits the rejected messages listed in a response.
const MaxListed = 100

// AppendRefused appends the rejected messages as members of a JSON object, each after a comma;
// nothing if there are none:
//
//	,"rejectedCount":n,"rejected":[{"index","eventId","code","message"}]
func (b *Batch) AppendRefused(dst []byte) []byte {
	if len(b.Refused) == 0 {
		return dst
	}
	dst = fmt.Appendf(dst, `,"rejectedCount":%d,"rejected":[`, len(b.Refused))
	for i := range b.Refused[:min(len(b.Refused), MaxListed)] {
		r := &b.Refused[i]
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = fmt.Appendf(dst, `{"index":%d`, r.Index)
		if len(r.ID) > 0 {
			dst = Quote(append(dst, `,"eventId":`...), r.ID)
		}
		dst = Quote(append(dst, `,"code":`...), []byte(r.Code))
		dst = append(Quote(append(dst, `,"message":`...), []byte(r.Message)), '}')
	}
	return append(dst, ']')
}

// Fields builds a JSON object. Members keep the order in which they are set; nested objects come
// last. The zero value is empty.
type Fields struct {
	base   []byte    // JSON object whose members come first, see Base
	json   []byte    // members, each after a comma
	names  []string  // of the members that were set
	copied [][]byte  // names that were copied from JSON
	inner  []*Fields // nested objects; the capacity is reused
	titles []string  // names of inner
}

// Reset removes all members and keeps the memory.
func (f *Fields) Reset() {
	f.base = nil
	f.json = f.json[:0]
	f.names = f.names[:0]
	f.copied = f.copied[:0]
	f.inner = f.inner[:0]
	f.titles = f.titles[:0]
}

// Base sets an object whose members come first, unchanged. The caller must not set any of them
// again. If the JSON isn't an object, it replaces the whole object, so that the native API rejects
// it. An empty array is ignored, since PHP encodes an empty map that way.
func (f *Fields) Base(object []byte) {
	if len(object) > 1 && object[0] == '[' && object[SkipSpace(object, 1)] == ']' {
		object = nil
	}
	f.base = object
}

// Set adds a member with a JSON value. The caller must not set a name twice.
func (f *Fields) Set(name string, value []byte) {
	if len(value) == 0 {
		return
	}
	f.begin(name)
	f.json = append(f.json, value...)
}

func (f *Fields) begin(name string) {
	f.json, _ = jsontext.AppendQuote(append(f.json, ','), name)
	f.json = append(f.json, ':')
	f.names = append(f.names, name)
}

// SetString adds a member with a string, unless it is empty.
func (f *Fields) SetString(name string, text []byte) {
	if len(text) > 0 {
		f.begin(name)
		f.json = Quote(f.json, text)
	}
}

// maxPathParts limits the nesting of SetPath.
const maxPathParts = 8

// SetPath is Set for a path with dots into nested objects. The first value of a name wins.
func (f *Fields) SetPath(path string, value []byte) {
	parts := strings.Split(path, ".")
	if len(parts) > maxPathParts {
		return
	}
	for _, part := range parts[:len(parts)-1] {
		if f.HasValue(part) {
			return
		}
		f = f.In(part)
	}
	if name := parts[len(parts)-1]; !f.Has(name) {
		f.Set(name, value)
	}
}

// Copy adds a member of another object.
func (f *Fields) Copy(m *Member) {
	f.json = append(append(append(append(f.json, ','), m.Quoted...), ':'), m.Value...)
	f.copied = append(f.copied, m.Name)
}

// HasValue reports whether a member was set, other than by In.
func (f *Fields) HasValue(name string) bool {
	for _, n := range f.copied {
		if string(n) == name {
			return true
		}
	}
	return slices.Contains(f.names, name)
}

// Has reports whether a member was set or created by In.
func (f *Fields) Has(name string) bool {
	return slices.Contains(f.titles, name) || f.HasValue(name)
}

// In returns the nested object with a name, and creates it if necessary. The member must not be set
// otherwise.
func (f *Fields) In(name string) *Fields {
	for i, t := range f.titles {
		if t == name {
			return f.inner[i]
		}
	}
	f.titles = append(f.titles, name)
	n := len(f.inner)
	if n < cap(f.inner) && f.inner[:n+1][n] != nil {
		f.inner = f.inner[:n+1]
		f.inner[n].Reset()
	} else {
		f.inner = append(f.inner, &Fields{})
	}
	return f.inner[n]
}

func (f *Fields) appendAs(dst []byte, name string) []byte {
	if f == nil || len(f.base) == 0 && len(f.json) == 0 && len(f.inner) == 0 {
		return dst
	}
	dst, _ = jsontext.AppendQuote(append(dst, ','), name)
	return f.AppendJSON(append(dst, ':'))
}

// AppendJSON appends the object.
func (f *Fields) AppendJSON(dst []byte) []byte {
	if len(f.base) > 0 && (len(f.json) == 0 && len(f.inner) == 0 || f.base[0] != '{') {
		return append(dst, f.base...)
	}
	at := len(dst)
	dst = append(dst, '{')
	if len(f.base) > 0 {
		if p := SkipSpace(f.base, 1); f.base[p] != '}' {
			dst = append(append(dst, ','), f.base[p:len(f.base)-1]...)
		}
	}
	dst = append(dst, f.json...)
	for i, in := range f.inner {
		dst = in.appendAs(dst, f.titles[i])
	}
	if len(dst) > at+1 {
		dst = append(dst[:at+1], dst[at+2:]...) // remove the comma before the first member
	}
	return append(dst, '}')
}
