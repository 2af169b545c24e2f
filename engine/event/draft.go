package event

import (
	"encoding/binary"
	"math"
	"net/netip"
	"slices"
	"strings"

	"spoor/segment/batch"
)

// Governor applies rules to events before they enter the batch: it can change or reject them. Each
// Decoder has its own, which is called by one goroutine at a time.
type Governor interface {
	// Govern is called once for each valid event. The draft is valid only during the call.
	Govern(d *Draft) Verdict
}

// Verdict is the decision of a Governor. The zero value accepts the event.
type Verdict struct {
	Reject  *Reject // why the event is rejected; nil accepts it
	Keep    bool    // whether the rejected event becomes a dead letter, in its current form
	Path    string  // path of the invalid value; may be empty
	Version int     // schema version that rejected it, or 0
}

// DeadLetter is a rejected event that becomes a dead letter.
type DeadLetter struct {
	ID      []byte // eventId, created if it was missing
	Name    []byte
	Source  []byte
	Path    string
	Version int
	Event   []byte // JSON with eventId and timestamp, so that it can be processed again
}

// Origin is what is known about an event in addition to its JSON.
type Origin struct {
	ReceivedAt int64      // microseconds since the Unix epoch; 0 if unknown
	SentAt     int64      // the same, by the client's clock; 0 if unknown
	Address    netip.Addr // of the client; the zero Addr if unknown
	UserAgent  string     // of the request
	Again      bool       // whether this is a dead letter, which was already enriched
	Counted    bool       // whether the event was counted before, because the body is read again
	Collected  bool       // whether a collector has checked and enriched it; then its JSON names its source
	Internal   bool       // whether the server has made it, so that no quota applies
}

// Govern sets the governor. nil accepts all events.
func (d *Decoder) Govern(g Governor) { d.gov = g }

// SetOrigin sets the origin of the next events.
func (d *Decoder) SetOrigin(o Origin) { d.origin = o }

// Counted sets whether the next events were counted before.
func (d *Decoder) Counted(before bool) { d.origin.Counted = before }

// DeadLetter returns the last rejected event if it becomes a dead letter, otherwise nil. It is valid
// until the next call.
func (d *Decoder) DeadLetter() *DeadLetter { return d.deadLetter }

// govern calls the governor. It returns false if the event is rejected.
func (d *Decoder) govern(p int, newID func() [16]byte) bool {
	v := d.gov.Govern(&d.draft)
	if v.Reject == nil {
		return true
	}
	if d.rej = v.Reject; d.rej.Offset == 0 {
		d.rej.Offset = p
	}
	if v.Keep {
		d.deadLetter = d.draft.deadLetter(&v, newID)
	}
	return false
}

// Memo is a note that a Governor attaches to a path for later events: Rule is derived from Key and
// the path. Notes can disappear at any time.
type Memo struct {
	Key, Rule any
	IsKnown   bool // whether the path is not new to the store
}

// Draft is an event that was read but is not in the batch yet. Returned strings share memory and are
// valid as long as the Draft. Strings passed in are copied.
type Draft struct{ d *Decoder }

// Name returns the eventName.
func (g *Draft) Name() []byte { return g.d.text(g.d.ev.name) }

// ID returns the eventId as it was sent, or an empty string.
func (g *Draft) ID() []byte { return g.d.text(g.d.ev.id) }

// UserID returns the userId, or an empty string.
func (g *Draft) UserID() []byte { return g.d.text(g.d.ev.user) }

// AnonymousID returns the anonymousId, or an empty string.
func (g *Draft) AnonymousID() []byte { return g.d.text(g.d.ev.anon) }

// Source returns the source of the write key, or an empty string.
func (g *Draft) Source() []byte { return g.d.sourceOfEvent() }

// RemoveAnonymousID removes the anonymousId of an event that has a userId.
func (g *Draft) RemoveAnonymousID() { g.d.ev.anon = span{} }

// Origin returns where the event comes from.
func (g *Draft) Origin() *Origin { return &g.d.origin }

// Time returns the timestamp in microseconds since the Unix epoch. sent is false if there is none;
// then the time of receipt is used.
func (g *Draft) Time() (micros int64, sent bool) {
	return g.d.ev.ts.time, g.d.ev.shape.form.kind != timeAbsent
}

// TimeText returns the timestamp as it was sent, as RFC 3339 or milliseconds, or nil.
func (g *Draft) TimeText() []byte {
	f := &g.d.ev
	switch f.shape.form.kind {
	case timeText:
		return appendTime(nil, f.ts.time, &f.shape.form, f.ts.extra)
	case timeInteger:
		return appendNumber(nil, float64(f.ts.time/microsPerMilli))
	}
	return nil
}

// SetTime replaces the timestamp, in UTC and truncated to milliseconds.
func (g *Draft) SetTime(micros int64) {
	micros = min(max(micros, batch.MinTime), batch.MaxTime-1)
	micros -= ((micros % microsPerMilli) + microsPerMilli) % microsPerMilli
	f := &g.d.ev
	f.ts = timestamp{time: micros}
	f.shape.form = timeForm{kind: timeText, zone: 'Z', places: 3}
}

// ParseTime parses an RFC 3339 timestamp by the rules for events.
func ParseTime(text []byte) (micros int64, ok bool) {
	ts, ok := parseTimestamp(text)
	return ts.time, ok
}

// Len returns the number of values, including removed ones.
func (g *Draft) Len() int { return len(g.d.leaves) }

// Path returns the path of value i, as in batch.Column.
func (g *Draft) Path(i int) string { return g.d.leaves[i].node.path }

// Kind returns the kind of value i, or 0 if it was removed.
func (g *Draft) Kind(i int) batch.Kind { return g.d.leaves[i].kind }

// Text returns value i of a kind with text.
func (g *Draft) Text(i int) []byte {
	bits := g.d.leaves[i].bits
	return g.d.text(span{uint32(bits >> 32), uint32(bits)})
}

// Number returns value i of KindNumber.
func (g *Draft) Number(i int) float64 { return math.Float64frombits(g.d.leaves[i].bits) }

// Leaf returns value i. Its text shares memory.
func (g *Draft) Leaf(i int) Leaf {
	l := &g.d.leaves[i]
	return g.d.leafAt(l, l.node.path)
}

// Memo returns the note at the path of value i.
func (g *Draft) Memo(i int) *Memo { return &g.d.leaves[i].node.memo }

// Find returns the index of the value at path, or -1 if there is none or an object.
func (g *Draft) Find(path string) int {
	n := g.d.at(path)
	if n.stamp != g.d.seq || int(n.leaf) >= len(g.d.leaves) {
		return -1
	}
	if l := &g.d.leaves[n.leaf]; l.node != n || l.kind == 0 {
		return -1
	}
	return int(n.leaf)
}

// FindEscaped is Find for paths with escapes. It checks every value.
func (g *Draft) FindEscaped(path string) int {
	for i := range g.d.leaves {
		if l := &g.d.leaves[i]; l.kind != 0 && l.node.path == path {
			return i
		}
	}
	return -1
}

// Place is a path that is looked up in every event. It works best with a single decoder.
type Place struct {
	Path string
	node *node
	d    *Decoder // whose node it is
	tree int      // Decoder.trees when node was found
}

// FindAt is Find without a lookup of the path.
func (g *Draft) FindAt(p *Place) int {
	d, n := g.d, g.d.atPlace(p)
	if n.stamp != d.seq || int(n.leaf) >= len(d.leaves) {
		return -1
	}
	if l := &d.leaves[n.leaf]; l.node != n || l.kind == 0 {
		return -1
	}
	return int(n.leaf)
}

// Has reports whether the client sent a value or an object at path.
func (g *Draft) Has(path string) bool { return g.d.at(path).stamp == g.d.seq }

// HasAt is Has without a lookup of the path.
func (g *Draft) HasAt(p *Place) bool { return g.d.atPlace(p).stamp == g.d.seq }

// SetString replaces value i with a string.
func (g *Draft) SetString(i int, text []byte) { g.setString(i, batch.KindString, text) }

// SetJSON replaces value i with compact JSON: an array, or an object that is not split into
// columns.
func (g *Draft) SetJSON(i int, text []byte) { g.setString(i, batch.KindJSON, text) }

func (g *Draft) setString(i int, kind batch.Kind, text []byte) {
	d := g.d
	from := len(d.scratch)
	d.scratch = append(d.scratch, text...)
	d.leaves[i].kind = kind
	d.leaves[i].bits = uint64(uint32(from)|inScratch)<<32 | uint64(len(text))
}

// Remove removes value i.
func (g *Draft) Remove(i int) { g.d.leaves[i].kind = 0 }

// RemoveAt removes the values at, above and below path, so that a value can be added there.
func (g *Draft) RemoveAt(path string) {
	for i := range g.d.leaves {
		l := &g.d.leaves[i]
		if p := l.node.path; p == path || within(p, path) || within(path, p) {
			l.kind = 0
		}
	}
}

// AddString adds a string under context, at a free path. It returns false if the event has too many
// values or the text is too long.
func (g *Draft) AddString(path string, text []byte) bool {
	return g.addString(g.d.at(path), text)
}

// AddStringAt is AddString without a lookup of the path.
func (g *Draft) AddStringAt(p *Place, text []byte) bool { return g.addString(g.d.atPlace(p), text) }

func (g *Draft) addString(n *node, text []byte) bool {
	if len(text) > g.d.limits.StringBytes || !g.add(n, batch.KindString, 0) {
		return false
	}
	g.SetString(len(g.d.leaves)-1, text)
	return true
}

// AddBool is AddString for a boolean.
func (g *Draft) AddBool(path string, v bool) bool {
	var bits uint64
	if v {
		bits = 1
	}
	return g.add(g.d.at(path), batch.KindBool, bits)
}

// AddNumber is AddString for a number.
func (g *Draft) AddNumber(path string, v float64) bool {
	return g.add(g.d.at(path), batch.KindNumber, math.Float64bits(v))
}

func (g *Draft) add(n *node, kind batch.Kind, bits uint64) bool {
	d := g.d
	if len(d.leaves) >= d.limits.Keys {
		return false
	}
	n.stamp, n.leaf = d.seq, int32(len(d.leaves))
	d.leaves = append(d.leaves, leaf{n, bits, kind})
	d.ev.shape.empty[emptyContext] = notEmpty
	return true
}

// at returns the node of a path without escapes, and creates it if needed.
func (d *Decoder) at(path string) *node {
	if n := d.byPath[path]; n != nil {
		return n
	}
	n := d.root
	for part := range strings.SplitSeq(path, ".") {
		n = d.child(n, []byte(part))
	}
	if d.byPath == nil {
		d.byPath = map[string]*node{}
	}
	d.byPath[path] = n
	return n
}

// atPlace is at with a remembered node.
func (d *Decoder) atPlace(p *Place) *node {
	if p.d != d || p.tree != d.trees {
		p.node = d.at(p.Path)
		p.d = d
		p.tree = d.trees
	}
	return p.node
}

// newTree forgets all paths.
func (d *Decoder) newTree() {
	d.root, d.nodes = newRoot(), 0
	d.trees++
	clear(d.byPath)
}

// deadLetter encodes the event in its current form.
func (g *Draft) deadLetter(v *Verdict, newID func() [16]byte) *DeadLetter {
	d := g.d
	row := Row{ID: g.ID(), Name: g.Name(), UserID: g.UserID(), AnonymousID: g.AnonymousID(), Time: d.ev.ts.time}
	if len(row.ID) == 0 {
		id := newID()
		row.ID = batch.AppendUUID(nil, batch.ID{
			Hi: binary.BigEndian.Uint64(id[:]),
			Lo: binary.BigEndian.Uint64(id[8:]),
		})
	}
	if len(row.UserID) == 0 {
		row.UserID = nil
	}
	if len(row.AnonymousID) == 0 {
		row.AnonymousID = nil
	}
	if d.ev.shape.form.kind == timeAbsent { // when it is processed again, it keeps the time of this receipt
		g.SetTime(d.origin.ReceivedAt)
		row.Time = d.ev.ts.time
	}
	row.Shape = d.shapeText()
	for i := range d.leaves {
		if l := &d.leaves[i]; l.kind != 0 {
			row.Leaves = append(row.Leaves, d.leafAt(l, l.node.path))
		}
	}
	slices.SortFunc(row.Leaves, func(a, b Leaf) int { return strings.Compare(a.Path, b.Path) })
	return &DeadLetter{ID: row.ID, Name: row.Name, Source: g.Source(), Path: v.Path, Version: v.Version, Event: AppendJSON(nil, &row)}
}
