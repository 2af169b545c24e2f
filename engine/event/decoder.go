package event

import (
	"encoding/binary"
	"fmt"
	"math"

	"spoor/segment/batch"
)

// Decoder reads events and collects them in a batch. It first reads an event into a short list of
// values, and adds them to the batch only if the event is valid.
//
// A Decoder learns the members that events have and keeps its memory, within limits, so reuse it.
// It is not safe for concurrent use.
type Decoder struct {
	limits Limits
	b      *batch.Builder
	sealed bool // whether Seal has returned the builder's content; reset it before the next event

	root    *node
	nodes   int
	epoch   int
	seq     uint64 // number of the current event
	untimed []int  // rows whose time will be the time of receipt
	source  []byte
	allow   func(name []byte) bool // nil allows all names
	verify  Verifier

	// The current event.
	data    []byte
	scratch []byte
	leaves  []leaf
	ev      fields
	rej     *Reject
	spaced  bool // whether white space was found since it was cleared
	keys    keySet

	lastShape shape
	shapeBuf  []byte

	gov        Governor // may be nil
	draft      Draft    // passed to gov
	origin     Origin
	deadLetter *DeadLetter
	trees      int              // how often root was replaced
	byPath     map[string]*node // of paths that gov looked up

	repaired repaired // of the current event
}

// leaf is a value for a column. bits holds a float64, an int64, a bool or a span.
type leaf struct {
	node *node
	bits uint64
	kind batch.Kind
}

// fields are the members of an event that are not columns.
type fields struct {
	id, name, user, anon span
	source               span // of a collected event
	ts                   timestamp
	shape                shape
}

const (
	// A batch is full when Builder.Size reaches this limit. The encoded size can be three times
	// larger, so that even the largest event still fits in batch.MaxBytes.
	fullBytes = 2 << 20
	// Larger scratch memory and tables are released after use.
	maxKeptScratch = 1 << 20
)

// NewDecoder returns a decoder with an empty batch.
func NewDecoder(l Limits) *Decoder {
	d := &Decoder{limits: l.bounded(), b: batch.NewBuilder(), root: newRoot(), keys: newKeySet()}
	d.draft.d = d
	return d
}

// Rows returns the number of events in the batch.
func (d *Decoder) Rows() int {
	if d.sealed {
		return 0
	}
	return d.b.Rows()
}

// Size estimates the encoded size of the batch.
func (d *Decoder) Size() int {
	if d.sealed {
		return 0
	}
	return d.b.Size()
}

// Full reports whether Seal must be called before the next event.
func (d *Decoder) Full() bool {
	return !d.sealed && (d.b.Rows() >= batch.MaxRows || d.b.Size() >= fullBytes || d.b.Columns()+
		d.limits.Keys > batch.MaxColumns)
}

// EventID appends the eventId of a row to dst.
func (d *Decoder) EventID(dst []byte, row int) []byte { return d.b.IDString(dst, row) }

// Rollback removes the events from row rows on.
func (d *Decoder) Rollback(rows int) {
	if d.sealed && rows == 0 {
		return
	}
	d.b.Rollback(rows)
	for n := len(d.untimed); n > 0 && d.untimed[n-1] >= rows; n-- {
		d.untimed = d.untimed[:n-1]
	}
}

// Seal ends the batch and returns it. Events without a timestamp get receivedAt, in microseconds
// since the Unix epoch, truncated to milliseconds.
//
// The batch shares the decoder's memory and is valid until the next Add, AddAll or Seal. Encode or
// Clone it before.
func (d *Decoder) Seal(receivedAt int64) *batch.Batch {
	d.open()
	receivedAt -= receivedAt % microsPerMilli
	for _, row := range d.untimed {
		d.b.SetTime(row, receivedAt)
	}
	d.untimed = d.untimed[:0]
	d.sealed = true
	return d.b.Batch(receivedAt)
}

// open prepares the builder after a Seal.
func (d *Decoder) open() {
	if !d.sealed {
		return
	}
	d.b.Reset()
	d.sealed = false
	if d.b.Epoch() != d.epoch {
		d.epoch = d.b.Epoch()
		d.newTree()
	}
}

// Add reads a single event and returns its row. A leading byte order mark is skipped. newID creates
// a missing eventId. source is stored with the event and may be empty. A rejected event does not
// change the batch.
func (d *Decoder) Add(data []byte, source string, newID func() [16]byte) (row int, rej *Reject) {
	d.setSource(source)
	d.data = data
	start := space(data, skipBOM(data))
	end := d.read(start, true)
	if end < 0 {
		return -1, d.rej
	}
	if end = space(data, end); end < len(data) {
		d.malformed(end, "unexpected text after the event; send several events to the batch endpoint")
		return -1, d.rej
	}
	row, _ = d.commit(start, newID)
	if row < 0 {
		return -1, d.rej
	}
	return row, nil
}

// Who returns the ids of the last event, as far as they were read. They are valid until the next
// event.
func (d *Decoder) Who() (user, anon []byte) { return d.text(d.ev.user), d.text(d.ev.anon) }

// Repairs returns what was repaired in the last event.
func (d *Decoder) Repairs() Repairs { return d.repaired.kinds }

// Type returns the member type of the last event, which has no meaning for events, or "".
func (d *Decoder) Type() string {
	for i := range d.leaves {
		if l := &d.leaves[i]; l.kind == batch.KindString && l.node.path == "type" {
			return string(d.text(span{uint32(l.bits >> 32), uint32(l.bits)}))
		}
	}
	return ""
}

// Restrict rejects events whose name allow does not accept. nil accepts all. The argument of allow
// is valid only during the call.
func (d *Decoder) Restrict(allow func(name []byte) bool) { d.allow = allow }

// sourceOfEvent returns the source that is stored with the current event.
func (d *Decoder) sourceOfEvent() []byte {
	if d.origin.Collected {
		return d.text(d.ev.source)
	}
	return d.source
}

func skipBOM(data []byte) int {
	if len(data) >= 3 && string(data[:3]) == "\xef\xbb\xbf" {
		return 3
	}
	return 0
}

func (d *Decoder) setSource(source string) {
	d.open()
	if string(d.source) != source {
		d.source = append(d.source[:0], source...)
	}
}

// read reads the event at p and returns the index after it, or -1. alone means that only white
// space may follow; the caller checks that as well. If the event was repaired, d.data contains it until
// the caller sets d.data again.
func (d *Decoder) read(p int, alone bool) int {
	if d.repaired.end > 0 {
		d.repaired = repaired{}
	}
	end := d.readValid(p, alone)
	if end < 0 && d.limits.Repair {
		return d.readRepaired(p, alone)
	}
	return end
}

func (d *Decoder) readValid(p int, alone bool) int {
	if d.begin(p, alone) < 0 {
		return -1
	}
	end := d.event(p)
	if end >= 0 && end-p > d.limits.EventBytes {
		return d.fail(CodeEventTooLarge, p, "the event has %d bytes, the limit is %d", end-p, d.limits.EventBytes)
	}
	return end
}

// begin resets the decoder and returns p if an object starts there, otherwise -1.
func (d *Decoder) begin(p int, alone bool) int {
	d.open()
	d.seq++
	d.rej, d.deadLetter = nil, nil
	d.leaves = d.leaves[:0]
	d.ev = fields{}
	d.keys.begin()
	if d.scratch = d.scratch[:0]; cap(d.scratch) > maxKeptScratch {
		d.scratch = nil
	}
	if d.nodes > maxNodes {
		d.newTree()
	}
	if p >= len(d.data) {
		return d.malformed(p, "expected an event, but the input is empty")
	}
	if d.data[p] != '{' {
		end := d.jsonValue(p, 0)
		switch {
		case end < 0:
		case alone && space(d.data, end) < len(d.data):
			d.malformed(space(d.data, end), "an event must be a JSON object; found another value and more text after it")
		default:
			d.fail(CodeNotObject, p, "an event must be a JSON object")
		}
		return -1
	}
	return p
}

// commit adds the event to the batch. assigned is true if it had no eventId.
func (d *Decoder) commit(p int, newID func() [16]byte) (row int, assigned bool) {
	f := &d.ev
	switch {
	case f.name.n == 0:
		return d.fail(CodeMissingName, p, "eventName is missing or empty"), false
	case f.user.n == 0 && f.anon.n == 0:
		return d.fail(CodeMissingPerson, p, "userId or anonymousId is required, as a non-empty string"), false
	case d.allow != nil && !d.allow(d.text(f.name)):
		return d.fail(CodeNotAllowed, p, "this key may not send events named %.100q", d.text(f.name)), false
	case d.Full():
		return d.fail(CodeBatchFull, p, "the batch is full; send fewer events per request"), false
	case !d.verifyUser():
		return d.fail(CodeUnverified, p, UnverifiedHelp), false
	}
	if d.limits.Placeholders != nil && d.hasBothIDs() {
		if id := d.ignorePlaceholder(); id != nil {
			d.draft.RemoveAt(markIgnoredID)
			d.draft.AddString(markIgnoredID, id)
		}
	}
	if d.repaired.end > 0 {
		d.markRepairs()
	}
	if d.gov != nil && !d.govern(p, newID) {
		return -1, false
	}
	if d.repaired.badTime {
		d.fail(CodeBadTimestamp, p, timestampHelp)
		d.deadLetter = d.draft.deadLetter(&Verdict{Path: "timestamp"}, newID)
		return -1, false
	}
	head := batch.Head{
		Name: d.text(f.name), User: d.text(f.user), Anon: d.text(f.anon),
		Time: f.ts.time, Shape: d.shapeText(), Source: d.sourceOfEvent(), Values: len(d.leaves),
	}
	if assigned = f.id.n == 0; assigned {
		id := newID()
		head.ID = batch.ID{Hi: binary.BigEndian.Uint64(id[:]), Lo: binary.BigEndian.Uint64(id[8:])}
	} else {
		text := d.text(f.id)
		var isUUID bool
		if head.ID, isUUID = batch.ParseUUID(text); !isUUID {
			head.IDString = text
		}
	}
	row = d.b.AddRow(&head)
	if f.shape.form.kind == timeAbsent {
		d.untimed = append(d.untimed, row)
	}
	for i := range d.leaves {
		l := &d.leaves[i]
		if l.kind == 0 { // removed by the governor
			continue
		}
		c := l.node.columns[l.kind]
		if c == nil {
			c = d.b.Column(l.node.path, l.kind)
			l.node.columns[l.kind] = c
		}
		switch l.kind {
		case batch.KindString, batch.KindNumString, batch.KindJSON:
			c.Text(row, d.text(span{uint32(l.bits >> 32), uint32(l.bits)}))
		case batch.KindNumber:
			c.Number(row, math.Float64frombits(l.bits))
		case batch.KindInt:
			c.Int(row, int64(l.bits))
		case batch.KindBool:
			c.Bool(row, l.bits != 0)
		case batch.KindNull:
			c.Null(row)
		}
	}
	return row, assigned
}

// push adds a value and returns next, or -1 if the event has too many.
func (d *Decoder) push(n *node, kind batch.Kind, bits uint64, next int) int {
	if len(d.leaves) >= d.limits.Keys {
		return d.fail(CodeTooManyKeys, next, "the event has more than %d values; use arrays for lists, which count as one value", d.limits.Keys)
	}
	n.leaf = int32(len(d.leaves))
	d.leaves = append(d.leaves, leaf{n, bits, kind})
	return next
}

func (d *Decoder) pushString(n *node, kind batch.Kind, s span, next int) int {
	return d.push(n, kind, uint64(s.off)<<32|uint64(s.n), next)
}

// fail records why the event is rejected and returns -1. Only the first reason counts.
func (d *Decoder) fail(code string, at int, format string, args ...any) int {
	if d.rej == nil {
		d.rej = &Reject{Code: code, Message: fmt.Sprintf(format, args...), Offset: at}
	}
	return -1
}

func (d *Decoder) malformed(at int, what string) int {
	return d.fail(CodeMalformed, at, "%s", what)
}
