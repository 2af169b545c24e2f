package ingest

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"

	"spoor/engine/event"
	"spoor/segment/batch"
	"spoor/server/core/api"
)

// Request takes the events of one HTTP request through a Collector. Get one with NewRequest, set Input
// and Sender, call StoreEvent or StoreBatch, read Result, and Release it.
type Request struct {
	Input  Input
	Sender Sender
	Result Result

	collector *Collector
	load      *keyLoad // of Sender.Key, while the request is inside the collector
	paced     bool     // it counts in fairness.awake
	pacing    pacing
	decode    decodeState
	commit    commitState
}

// Input says how to read the body.
type Input struct {
	Origin   event.Origin // where the events come from; ReceivedAt defaults to now
	MaxItems int          // events and identify calls; default CollectorOptions.MaxEvents
	// Counted is how many items at the start of the body are in the statistics already. StoreBatch
	// updates it, so that a body that is stored in a second attempt counts once.
	Counted int
	// Identify takes the identify calls of a batch; nil rejects them.
	Identify IdentifyReader
	// Decoded is called once, when the request needs no more CPU or begins to give way to others; nil for nothing.
	Decoded func()
}

// Sender is who sent a request.
type Sender struct {
	Key    string // ID of the write key; the collector is fair between keys
	Source string // stored with each event; "" for none
	// Allows reports whether the sender may store events with a name; nil allows all names.
	Allows func(name []byte) bool
	Verify event.Verifier // nil believes every userId
}

// IdentifyReader takes the identify calls among the items of a body.
type IdentifyReader interface {
	// Begin starts reading a body, perhaps for a second time. If all is false, Event is called only for
	// events after the first identify call.
	Begin() (all bool)
	// Take gets an item without an eventName: its position in the body, its member "type", and its JSON,
	// which shares the memory of the body. It returns false if the item is not an identify call.
	Take(index int, kind string, raw []byte) (taken bool, rej *event.Reject)
	// Event gets the IDs of an event. They are valid until it returns.
	Event(userID, anonymousID []byte)
	// End is called after the last item. If it returns an error, nothing is stored, and StoreBatch
	// returns the same error.
	End() error
}

// decodeState is what a request needs while its body is decoded.
type decodeState struct {
	builder    *builder
	ownBuilder bool // no other request shares it
	firstRow   int  // of this request in builder

	sealed      []entry  // batches of a long body, held back until the whole body is valid
	sealedRows  int      // rows in them
	deadLetters [][]byte // dead letters, in chunks
	identified  []int    // positions of identify calls in the body
	hasReleased bool     // Input.Decoded was called
	watched     bool     // Input.Identify gets all further events

	onItem func(event.Item) error // the method addItem, bound once
}

// commitState is what a request needs until the log has decided on all of its parts.
type commitState struct {
	pending atomic.Int32 // undecided parts
	done    chan struct{}

	mu      sync.Mutex // guards Result and the fields below while parts are decided
	refused []refusedRow
	err     error
}

var requests = sync.Pool{New: func() any {
	r := &Request{}
	r.commit.done = make(chan struct{}, 1)
	r.decode.onItem = r.addItem
	return r
}}

// NewRequest returns an empty request.
func NewRequest() *Request { return requests.Get().(*Request) }

// Release allows the memory of the request to be reused. The request and its Result must not be used afterwards.
func (r *Request) Release() {
	r.reset()
	r.Input = Input{}
	r.Sender = Sender{}
	requests.Put(r)
}

func (r *Request) reset() {
	r.Result.reset()
	r.collector = nil

	d := &r.decode
	const maxKept = 1024
	if cap(d.identified) > maxKept {
		d.identified = nil
	}
	clear(d.sealed)
	*d = decodeState{sealed: d.sealed[:0], identified: d.identified[:0], onItem: d.onItem}

	clear(r.commit.refused)
	r.commit.refused = r.commit.refused[:0]
	r.commit.err = nil
}

// errBuilderFull: the events do not fit into a shared builder.
var errBuilderFull = errors.New("the shared batch is full")

// StoreEvent stores the single event in body and returns when it is durable. If the event is rejected,
// Result.Rejected has one element and the error is nil.
func (r *Request) StoreEvent(c *Collector, body []byte) error {
	if err := r.begin(c, len(body)); err != nil {
		return err
	}
	defer c.leave(r)
	r.takeBuilder(len(body) > maxSharedBody)
	row, rej := r.addOne(body)
	if rej != nil && rej.Code == event.CodeBatchFull && r.decode.firstRow > 0 {
		r.takeOwnBuilder()
		row, rej = r.addOne(body)
	}
	if rej == nil {
		if len(r.Result.Assigned) > 0 {
			r.Result.Assigned[0].id = r.keepID(row)
		}
		return r.commitParts()
	}
	if rej.Code == event.CodeNoConsent {
		r.Result.WithoutConsent++
	}
	isDeadLetter := r.keepDeadLetter(r.decode.builder.dec.DeadLetter(), rej)
	r.Result.Rejected = append(r.Result.Rejected, Rejection{
		Offset: rej.Offset, Code: rej.Code, Message: rej.Message,
		DeadLetter: isDeadLetter,
	})
	if !isDeadLetter {
		r.abort()
		return nil
	}
	return r.commitParts()
}

func (r *Request) addOne(body []byte) (row int, rej *event.Reject) {
	b := r.decode.builder
	made := b.ids.made
	row, rej = b.dec.Add(body, r.Sender.Source, b.newID)
	if rej == nil && b.ids.made != made {
		r.Result.Assigned = append(r.Result.Assigned, Assigned{})
	}
	if repairs := b.dec.Repairs(); rej == nil && repairs != 0 {
		r.Result.AddRepairs(repairs)
	}
	return row, rej
}

// StoreBatch stores the valid events in body, in any form that event.Decoder.AddAll reads, and returns
// when they are durable. An error of type *event.Reject says where the body is not JSON; nothing is
// stored then. After other errors, Result counts what may be stored already.
func (r *Request) StoreBatch(c *Collector, body []byte) error {
	if err := r.begin(c, len(body)); err != nil {
		return err
	}
	defer c.leave(r)
	r.takeBuilder(len(body) > maxSharedBody)
	err := r.addAll(body)
	if err == errBuilderFull {
		r.forgetItems()
		r.takeOwnBuilder()
		err = r.addAll(body)
	}
	if err != nil {
		r.forgetItems()
		r.abort()
		return err
	}
	return r.commitParts()
}

// addAll decodes the items of body into the builder.
func (r *Request) addAll(body []byte) error {
	b := r.decode.builder
	b.dec.Counted(r.Input.Counted > 0)
	identify := r.Input.Identify
	if identify == nil {
		return b.dec.AddAll(body, r.Sender.Source, b.newID, r.decode.onItem)
	}
	r.decode.watched = identify.Begin()
	if err := b.dec.AddAll(body, r.Sender.Source, b.newID, r.decode.onItem); err != nil {
		return err
	}
	err := identify.End()
	if err != nil && b.dec.Rows() > r.decode.firstRow {
		b.dec.Rollback(r.decode.firstRow)
	}
	return err
}

// forgetItems clears what addItem has recorded.
func (r *Request) forgetItems() {
	clear(r.Result.Rejected)
	r.Result.Rejected = r.Result.Rejected[:0]
	r.Result.Assigned = r.Result.Assigned[:0]
	r.Result.texts = r.Result.texts[:0]
	r.Result.WithoutConsent = 0
	r.Result.Repaired = [len(event.RepairNames)]int{}
	r.Result.CallsWithoutConsent = 0
	r.decode.deadLetters = nil
	r.decode.identified = r.decode.identified[:0]
}

// addItem records the outcome of one item of a body.
func (r *Request) addItem(it event.Item) error {
	if it.Index >= cmp.Or(r.Input.MaxItems, r.collector.opts.MaxEvents) {
		return errors.Join(ErrTooManyEvents, api.Fail(http.StatusRequestEntityTooLarge, "too_many_events",
			"a request may hold %d events; send several requests", r.collector.opts.MaxEvents))
	}
	d := &r.decode
	rejected := len(r.Result.Rejected)
	switch {
	case it.Reject != nil && it.Reject.Code == event.CodeBatchFull && !d.ownBuilder:
		return errBuilderFull
	case it.Reject != nil && it.Reject.Code == event.CodeMissingName && r.Input.Identify != nil && r.takeIdentify(&it):
	case it.Reject != nil:
		if it.Reject.Code == event.CodeNoConsent {
			r.Result.WithoutConsent++
		}
		r.Result.Rejected = append(r.Result.Rejected, Rejection{
			Index:      it.Index,
			Offset:     it.Reject.Offset,
			Code:       it.Reject.Code,
			Message:    it.Reject.Message,
			DeadLetter: r.keepDeadLetter(it.DeadLetter, it.Reject),
			id:         r.keepRejectedID(it.ID),
		})
	case it.Assigned:
		r.Result.Assigned = append(r.Result.Assigned, Assigned{Index: it.Index, id: r.keepID(it.Row)})
	}
	if it.Repairs != 0 && len(r.Result.Rejected) == rejected {
		r.Result.AddRepairs(it.Repairs)
	}
	if it.Index+1 >= r.Input.Counted {
		r.Input.Counted = it.Index + 1
		d.builder.dec.Counted(false) // the next item was not counted before
	}
	if d.watched && it.Row >= 0 {
		r.Input.Identify.Event(d.builder.dec.Who())
	}
	if d.ownBuilder && d.builder.isFull() {
		r.seal()
	}
	if d.ownBuilder {
		r.paceDecoding(len(it.Raw))
	}
	return nil
}

// takeIdentify hands an item to Input.Identify. It returns false if the item is not an identify call.
func (r *Request) takeIdentify(it *event.Item) bool {
	taken, rej := r.Input.Identify.Take(it.Index, r.decode.builder.dec.Type(), it.Raw)
	if !taken {
		return false
	}
	if rej == nil {
		r.decode.identified = append(r.decode.identified, it.Index)
		r.decode.watched = true
		return true
	}
	if rej.Code == event.CodeNoConsent {
		r.Result.WithoutConsent++
		r.Result.CallsWithoutConsent++
	}
	itemStart := it.Reject.Offset // an item without a name is rejected at its first byte
	r.Result.Rejected = append(r.Result.Rejected, Rejection{
		Index:   it.Index,
		Offset:  itemStart + rej.Offset,
		Code:    rej.Code,
		Message: rej.Message,
		id:      r.keepRejectedID(it.ID),
	})
	return true
}

func (r *Request) keepRejectedID(id []byte) span {
	return r.Result.keepString(id[:min(len(id), maxQuotedID)])
}

// keepID copies the eventId of a row into the result.
func (r *Request) keepID(row int) span {
	off := len(r.Result.texts)
	r.Result.texts = r.decode.builder.dec.EventID(r.Result.texts, row)
	return span{off, len(r.Result.texts) - off}
}

// seal turns the rows of a request's own builder into a log entry. The entry is held back until the
// rest of the body is decoded.
func (r *Request) seal() {
	c := r.collector
	d := &r.decode
	rows := d.builder.dec.Rows()
	b := d.builder.dec.Seal(c.opts.Now().UnixMicro())
	e := entry{sealed: c.log.EventsEntry(nil, b), part: part{req: r, rows: rows, before: d.sealedRows}}
	if c.opts.Duplicates != nil {
		e.names = &batch.Batch{
			N: b.N, ReceivedAt: b.ReceivedAt, Names: cloneCodes(b.Names),
			Sources: cloneCodes(b.Sources),
		}
	}
	d.sealed = append(d.sealed, e)
	d.sealedRows += rows
}

func cloneCodes(c batch.Codes) batch.Codes {
	return batch.Codes{Row: slices.Clone(c.Row), Dict: batch.Strings{
		Off:   slices.Clone(c.Dict.Off),
		Bytes: slices.Clone(c.Dict.Bytes),
	}}
}

func (r *Request) begin(c *Collector, bodyBytes int) error {
	if err := c.enter(r, bodyBytes); err != nil {
		if r.Input.Decoded != nil {
			r.Input.Decoded()
		}
		return err
	}
	r.reset()
	r.collector = c
	return nil
}

// takeBuilder waits for a CPU and takes a builder: one of its own, or one that it shares.
func (r *Request) takeBuilder(own bool) {
	r.collector.decoders <- struct{}{}
	r.useBuilder(own)
	r.pacing.since = r.collector.opts.Elapsed()
}

// takeOwnBuilder replaces a shared builder that is too full.
func (r *Request) takeOwnBuilder() {
	c := r.collector
	c.mu.Lock()
	c.giveBackFull(r.decode.builder)
	c.signal()
	c.mu.Unlock()
	r.useBuilder(true)
}

func (r *Request) useBuilder(own bool) {
	b := r.collector.take(own)
	r.decode.builder = b
	r.decode.ownBuilder = own
	r.decode.firstRow = b.dec.Rows()
	if r.Input.Origin.ReceivedAt == 0 {
		r.Input.Origin.ReceivedAt = r.collector.opts.Now().UnixMicro()
	}
	b.dec.SetOrigin(r.Input.Origin)
	b.dec.Restrict(r.Sender.Allows)
	b.dec.Verify(r.Sender.Verify)
}

// abort gives the builder back without rows of this request.
func (r *Request) abort() {
	c := r.collector
	clear(r.decode.sealed)
	r.decode.sealed = r.decode.sealed[:0]
	c.mu.Lock()
	c.giveBack(r.decode.builder)
	c.signal()
	c.mu.Unlock()
	r.endDecoding()
}

func (r *Request) endDecoding() {
	r.decode.builder = nil
	r.releaseCPU()
}

func (r *Request) releaseCPU() {
	<-r.collector.decoders
	if r.Input.Decoded != nil && !r.decode.hasReleased {
		r.decode.hasReleased = true
		r.Input.Decoded()
	}
}

// commitParts hands the rows and dead letters to the committers and waits for the log.
func (r *Request) commitParts() error {
	c := r.collector
	d := &r.decode
	if d.ownBuilder && r.givesWay() {
		r.commitPaced()
	}
	b := d.builder
	rows := b.dec.Rows() - d.firstRow
	parts := len(d.sealed) + len(d.deadLetters)
	if rows > 0 {
		b.parts = append(b.parts, part{req: r, from: d.firstRow, rows: rows, before: d.sealedRows})
		parts++
	}
	r.commit.pending.Store(int32(parts))
	c.mu.Lock()
	if rows > 0 {
		r.load.gathered++
	}
	c.addDeadLetters(r, d.deadLetters)
	c.full = append(c.full, d.sealed...)
	if d.ownBuilder {
		c.giveBackFull(b)
	} else {
		c.giveBack(b)
	}
	c.signal()
	c.mu.Unlock()
	r.endDecoding()
	if parts > 0 {
		<-r.commit.done
	}
	r.awaitStore()
	r.Result.addRefused(r.commit.refused, d.identified)
	return r.commit.err
}

// decide records the outcome of one part. After the last part, the request continues.
func (r *Request) decide(p part, v Verdicts, index uint64, err error) {
	r.commit.mu.Lock()
	refused := 0
	if v.Refused != nil && err == nil {
		refused, err = r.addRefusedRows(p, v)
	}
	switch {
	case err != nil && r.commit.err == nil:
		r.commit.err = err
	case err == nil:
		duplicates := 0
		if v.Duplicate != nil {
			duplicates = countTrue(v.Duplicate[p.from : p.from+p.rows])
		}
		r.Result.Accepted += p.rows - duplicates - refused
		r.Result.Duplicates += duplicates
		r.Result.Index = max(r.Result.Index, index)
	}
	r.commit.mu.Unlock()
	if r.commit.pending.Add(-1) == 0 {
		r.collector.answer(r)
	}
}

// addRefusedRows records the refused rows of a part. The caller holds commit.mu.
func (r *Request) addRefusedRows(p part, v Verdicts) (refused int, err error) {
	for row, why := range v.Refused[p.from : p.from+p.rows] {
		if why == nil {
			continue
		}
		refused++
		isDeadLetter := v.DeadLetters != nil && v.DeadLetters[p.from+row] != nil
		r.commit.refused = append(r.commit.refused, refusedRow{p.before + row, why, isDeadLetter})
		if isDeadLetter && v.deadLettersErr != nil {
			err = fmt.Errorf("%w: %v", ErrPartly, v.deadLettersErr)
		}
	}
	return refused, err
}

func countTrue(list []bool) int {
	n := 0
	for _, b := range list {
		if b {
			n++
		}
	}
	return n
}
