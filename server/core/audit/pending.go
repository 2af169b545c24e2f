package audit

import (
	"bytes"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"sync"

	"spoor/engine/audit"
)

// Pending is the record of a request that is being served. The first log entry of the request takes it
// along. If there is none, the record is written after the request.
type Pending struct {
	log *Log

	mu     sync.Mutex
	record Record
	sent   []string // members of the request's body, which tell what changes if nothing else does
	stored bool
}

type pendingKey struct{}

// With returns a context for the changes of a request. p may be nil.
func With(ctx context.Context, p *Pending) context.Context {
	if p == nil {
		return ctx
	}
	return context.WithValue(ctx, pendingKey{}, p)
}

// Without returns a context whose changes leave the record of the request to be written after it.
func Without(ctx context.Context) context.Context {
	return context.WithValue(ctx, pendingKey{}, (*Pending)(nil))
}

// Of returns the record of the request that a change belongs to, or nil.
func Of(ctx context.Context) *Pending {
	p, _ := ctx.Value(pendingKey{}).(*Pending)
	return p
}

// Edit changes the record.
func (p *Pending) Edit(change func(*Record)) {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	change(&p.record)
}

// Deletes says what a deletion is, and the user whom it is about, if any.
func (p *Pending) Deletes(action, userID string) {
	p.Edit(func(r *Record) { r.Action, r.userID = action, userID })
}

// maxRead is the size up to which Sent reads a body, in bytes.
const maxRead = 256 << 10

// Sent notes which members the body of the request has.
func (p *Pending) Sent(body []byte) {
	if p != nil && len(body) <= maxRead {
		p.sent = slices.Sorted(maps.Keys(membersOf(body)))
	}
}

// Replaces says that a change replaces a document; either can be nil. The record then names the members that
// differ.
func (p *Pending) Replaces(kind, name string, before, after []byte) {
	if p == nil {
		return
	}
	old, changed := membersOf(before), membersOf(after)
	latest := changed
	if after == nil {
		latest = old
	}
	p.Edit(func(r *Record) {
		titleIn, roleIn := "title", "role"
		if kind == keyDocument {
			name, titleIn, roleIn = name[:min(len(name), keyIDLength)], "name", "kind"
		}
		if r.Object == "" && r.userID == "" && kind != invitationDocument {
			r.Object = name
		}
		if title := stringOf(latest[titleIn]); r.Title == "" && title != r.Object {
			r.Title = title
		}
		r.Role = stringOf(latest[roleIn])
		if after == nil || r.Changes != nil {
			return
		}
		r.New = before == nil
		r.Changes = []string{}
		for _, member := range slices.Sorted(maps.Keys(changed)) {
			if !bytes.Equal(changed[member], old[member]) {
				r.Changes = append(r.Changes, member)
			}
		}
		for _, member := range slices.Sorted(maps.Keys(old)) {
			if _, kept := changed[member]; !kept {
				r.Changes = append(r.Changes, member)
			}
		}
	})
}

// Documents whose names are hashes. The ID of a key is the beginning of its hash.
const (
	keyDocument        = "key"
	keyIDLength        = 16
	invitationDocument = "invitation"
)

func stringOf(value json.RawMessage) (text string) {
	_ = json.Unmarshal(value, &text) // other values have no text
	return text
}

// membersOf returns the members of a JSON object, or nil.
func membersOf(text []byte) (members map[string]json.RawMessage) {
	if trimmed := bytes.TrimSpace(text); len(trimmed) > 0 && trimmed[0] == '{' {
		_ = json.Unmarshal(trimmed, &members) // what is not JSON has no members
	}
	return members
}

// Take returns the record for the log entry that contains the change; nil if there is none, or an earlier
// entry has it. The caller reports with Stored whether the entry was stored.
func (p *Pending) Take() []audit.Record {
	if p == nil {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.stored {
		return nil
	}
	r := p.record
	r.Outcome = OK
	if r.Changes == nil {
		r.Changes = p.sent
	}
	if err := p.log.hideUser(&r); err != nil {
		return nil // the record is written after the request
	}
	encoded, err := r.encode()
	if err != nil {
		return nil
	}
	p.stored = true
	return []audit.Record{encoded}
}

// Stored says whether the entry with the record was stored. If that is unknown, it counts as not stored:
// two records are better than none.
func (p *Pending) Stored(stored bool) {
	if p != nil {
		p.mu.Lock()
		p.stored = stored
		p.mu.Unlock()
	}
}

// Finish ends the request. code is that of the error, if there was one. If durable is set and the record is
// not stored yet, Finish waits until it is.
func (p *Pending) Finish(outcome Outcome, code string, durable bool) {
	p.mu.Lock()
	r, stored := p.record, p.stored
	p.stored = true
	if r.Changes == nil && outcome == OK {
		r.Changes = p.sent
	}
	p.mu.Unlock()
	if stored && outcome == OK {
		return
	}
	r.Outcome, r.Error = outcome, code
	if durable && outcome == OK {
		p.log.write(r)
		return
	}
	p.log.Add(r)
}
