package ingest

import (
	"errors"
	"fmt"
	"slices"

	"spoor/engine/event"
	"spoor/engine/person"
)

// IdentifyBatch holds the identify calls among the events of one request. It is an IdentifyReader. It
// keeps the JSON of the calls, which is the request's body, and decodes it again to store them: decoded
// values would take several times the memory.
//
// Calls are stored after all events of their request, but the links between IDs must be the same as if
// the items had been stored one by one. Since the first link of an anonymousId stays forever, there is
// one case to take care of: a call links an anonymousId first, and a later event links it to somebody
// else. Then the link of the call must be stored before the events. This is rare, and found in two
// further passes over the body: the first finds the anonymousIds in question, the second finds what
// links them first.
type IdentifyBatch struct {
	// Stripped counts the calls that All has stored without some of their traits.
	Stripped int
	// Verify is that of the Sender. Set it after Reset.
	Verify event.Verifier

	limits   event.Limits
	govern   IdentifyGovernor
	dec      *event.Decoder // created for the first call
	received int64          // microseconds
	items    []identifyItem

	pass       identifyPass
	linkedTo   map[string]string // anonymousId -> userId of the first call that links it
	conflicts  map[string]bool   // anonymousIds with several links; true once the first link was seen
	firstLinks []person.IdentifyCall
}

type identifyItem struct {
	index    int
	raw      []byte
	setsOnce bool
	withheld []string // see IdentifyGovernor
}

// identifyPass is what IdentifyBatch looks for while the body is read.
type identifyPass int

const (
	findConflicts identifyPass = iota
	findFirstLinks
	linksResolved
)

// ErrRetryInOrder asks to read the body again, after the calls from FirstLinks were stored.
var ErrRetryInOrder = errors.New("some links must be stored before the events")

// NewIdentifyBatch returns an empty batch. It can be reused after Reset. A nil govern allows every call.
func NewIdentifyBatch(limits event.Limits, govern IdentifyGovernor) *IdentifyBatch {
	return &IdentifyBatch{limits: limits, govern: govern}
}

// Reset prepares the batch for a request that arrived at received, in microseconds.
func (b *IdentifyBatch) Reset(received int64) {
	const maxKept = 1024
	clear(b.items)
	items := b.items[:0]
	if cap(items) > maxKept {
		items = nil
	}
	*b = IdentifyBatch{limits: b.limits, govern: b.govern, dec: b.dec, received: received, items: items}
}

// Begin implements IdentifyReader.
func (b *IdentifyBatch) Begin() (all bool) {
	clear(b.items)
	b.items = b.items[:0]
	return b.pass == findFirstLinks
}

// identifyType is the member "type" of an identify call in a batch.
const identifyType = "identify"

// Take implements IdentifyReader. raw must not change before the calls are stored.
func (b *IdentifyBatch) Take(index int, kind string, raw []byte) (taken bool, rej *event.Reject) {
	if kind != identifyType {
		return false, nil
	}
	if len(raw) > MaxIdentifyBytes {
		return true, &event.Reject{
			Code:    event.CodeEventTooLarge,
			Message: fmt.Sprintf("the identify call has %d bytes, the limit is %d", len(raw), MaxIdentifyBytes),
		}
	}
	if b.dec == nil {
		b.dec = event.NewDecoder(b.limits)
	}
	b.dec.Verify(b.Verify)
	call, rej := ReadIdentify(b.dec, raw, b.received, b.govern)
	if rej != nil {
		return true, rej
	}
	b.items = append(b.items, identifyItem{index, raw, call.SetsOnce, call.Withheld})
	if linksIDs(&call.IdentifyCall) {
		b.noteLink(&call.IdentifyCall)
	}
	return true, nil
}

func (b *IdentifyBatch) noteLink(c *person.IdentifyCall) {
	anonymousID := string(c.AnonymousID)
	switch b.pass {
	case findConflicts:
		if b.linkedTo == nil {
			b.linkedTo = map[string]string{}
			b.conflicts = map[string]bool{}
		}
		if _, linked := b.linkedTo[anonymousID]; !linked {
			b.linkedTo[anonymousID] = string(c.UserID)
		}
	case findFirstLinks:
		if seen, conflict := b.conflicts[anonymousID]; conflict && !seen {
			b.conflicts[anonymousID] = true
			link := CloneIdentify(c)
			link.Traits = nil
			b.firstLinks = append(b.firstLinks, link)
		}
	}
}

// Event implements IdentifyReader.
func (b *IdentifyBatch) Event(userID, anonymousID []byte) {
	if len(userID) == 0 || len(anonymousID) == 0 {
		return
	}
	switch b.pass {
	case findConflicts:
		if first, linked := b.linkedTo[string(anonymousID)]; linked && first != string(userID) {
			b.conflicts[string(anonymousID)] = false
		}
	case findFirstLinks:
		if _, conflict := b.conflicts[string(anonymousID)]; conflict {
			b.conflicts[string(anonymousID)] = true
		}
	}
}

// End implements IdentifyReader. It returns ErrRetryInOrder until the order of links is resolved.
func (b *IdentifyBatch) End() error {
	switch {
	case b.pass == linksResolved:
		return nil
	case b.pass == findConflicts && len(b.conflicts) == 0:
		b.pass = linksResolved
		return nil
	}
	b.pass++
	return ErrRetryInOrder
}

// FirstLinks calls store with the links that must precede the events, and forgets them.
func (b *IdentifyBatch) FirstLinks(store func(*IdentifyEntry) error) error {
	var e IdentifyEntry
	for _, link := range b.firstLinks {
		if err := e.Put(link, 0, store); err != nil {
			return err
		}
	}
	b.firstLinks = nil
	return e.Flush(store)
}

// All calls store with all identify calls.
func (b *IdentifyBatch) All(store func(*IdentifyEntry) error) error {
	var e IdentifyEntry
	var once []identifyItem
	for _, it := range b.items {
		if it.setsOnce {
			once = append(once, it)
			continue
		}
		if err := b.put(&e, it, store); err != nil {
			return err
		}
	}
	// Of two calls with the same time, the one stored last wins. Here the first one shall win.
	for _, it := range slices.Backward(once) {
		if err := b.put(&e, it, store); err != nil {
			return err
		}
	}
	return e.Flush(store)
}

func (b *IdentifyBatch) put(e *IdentifyEntry, it identifyItem, store func(*IdentifyEntry) error) error {
	call, rej := ReadIdentify(b.dec, it.raw, b.received, nil)
	if rej == nil && len(it.withheld) > 0 {
		b.Stripped++
		rej = withhold(&call.IdentifyCall, it.withheld)
	}
	if rej != nil {
		return rej // impossible: Take has read the same bytes
	}
	return e.Put(CloneIdentify(&call.IdentifyCall), it.index, store)
}
