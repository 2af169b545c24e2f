package event

import (
	"math"

	"spoor/segment/batch"
)

// Identify is an identify call: it links ids and sets traits of a person.
type Identify struct {
	UserID      []byte // nil if absent
	AnonymousID []byte // nil if absent
	Time        int64  // microseconds since the Unix epoch; see HasTime
	HasTime     bool
	// Event is the name of the event that the call belongs to, as JSON, or nil. Context is the JSON of
	// the context, or nil. Neither is stored; they say which consent the call needs and has.
	Event, Context []byte
	Source         []byte // JSON of the member source, which collectors add, or nil
	Once           bool   // sets only traits that the person doesn't have yet
	// Traits are encoded like event columns, with paths relative to the person (plan,
	// address.city), in the order of the JSON.
	Traits []Leaf
}

// traitsMember is the member that contains the traits.
const traitsMember = "traits"

// Identify reads a single call: userId, anonymousId, traits and timestamp, by the rules and limits
// of events. Other members are validated and ignored. It does not change the batch. The result is
// valid until the next call of the decoder.
func (d *Decoder) Identify(data []byte) (*Identify, *Reject) {
	d.repaired = repaired{}
	call, rej := d.identifyValid(data)
	if rej == nil || !d.limits.Repair {
		return call, rej
	}
	fixed, ok := d.repair(space(data, skipBOM(data)))
	if !ok || fixed.badTime || space(data, fixed.end) < len(data) {
		return nil, rej
	}
	call, rej = d.identifyValid(fixed.json)
	d.repaired = fixed
	return call, rej
}

func (d *Decoder) identifyValid(data []byte) (*Identify, *Reject) {
	d.data = data
	p := d.begin(space(data, skipBOM(data)), true)
	var about callMembers
	if p >= 0 {
		p = d.identify(p, &about)
	}
	if p < 0 {
		return nil, d.rej
	}
	if p = space(data, p); p < len(data) {
		d.malformed(p, "unexpected text after the call; send one call per request")
		return nil, d.rej
	}
	if !d.verifyUser() {
		d.fail(CodeUnverified, 0, UnverifiedHelp)
		return nil, d.rej
	}
	if placeholder := d.rejectedPlaceholder(); placeholder != nil {
		d.fail(CodeBadPerson, 0, "%q is a placeholder that identifies nobody; send the user's id", placeholder)
		return nil, d.rej
	}
	call := &Identify{Time: d.ev.ts.time, HasTime: d.ev.shape.form.kind != timeAbsent}
	call.Event, call.Context, call.Once = about.event, about.context, about.once
	call.Source = about.source
	if d.ev.user.n > 0 {
		call.UserID = d.text(d.ev.user)
	}
	if d.ev.anon.n > 0 {
		call.AnonymousID = d.text(d.ev.anon)
	}
	if call.UserID == nil && call.AnonymousID == nil {
		d.fail(CodeMissingPerson, 0, "userId or anonymousId is required, as a non-empty string")
		return nil, d.rej
	}
	if d.verify != nil && call.UserID == nil && len(d.leaves) > 0 { // the anonymousId may be linked to a user
		d.fail(CodeUnverified, 0, UnverifiedHelp)
		return nil, d.rej
	}
	for i := range d.leaves {
		l := &d.leaves[i]
		call.Traits = append(call.Traits, d.leafAt(l, l.node.path[len(traitsMember)+1:]))
	}
	return call, nil
}

// rejectedPlaceholder removes a placeholder from a call with two ids. It returns the placeholder if the
// call has no meaning without it.
func (d *Decoder) rejectedPlaceholder() []byte {
	if d.hasBothIDs() {
		ignored := d.ignorePlaceholder()
		if ignored == nil || len(d.leaves) > 0 {
			return nil
		}
		return ignored
	}
	for _, id := range []span{d.ev.user, d.ev.anon} {
		if id.n > 0 && d.limits.Placeholders.Contains(d.text(id)) {
			d.limits.Placeholders.ignored.Add(1)
			return d.text(id)
		}
	}
	return nil
}

// callMembers are members of an identify call that are not stored.
type callMembers struct {
	event, context, source []byte
	once                   bool
}

// identify reads the call at p and returns the index after it, or -1.
func (d *Decoder) identify(p int, about *callMembers) int {
	p = space(d.data, p+1)
	if p < len(d.data) && d.data[p] == '}' {
		return p + 1
	}
	for {
		n, v := d.key(p, d.root, nil)
		if v < 0 {
			return -1
		}
		var empty emptiness
		switch {
		case n.key == traitsMember:
			p = d.fieldObject(v, n, &empty)
		case n.member == memberUserID, n.member == memberAnonymousID, n.member == memberTimestamp:
			p = d.known(v, n)
		default:
			p = d.jsonValue(v, 1)
		}
		if p < 0 {
			return -1
		}
		switch n.key {
		case "event":
			about.event = d.data[v:p]
		case "context":
			about.context = d.data[v:p]
		case "source":
			about.source = d.data[v:p]
		case "once":
			about.once = string(d.data[v:p]) == "true"
		}
		var last bool
		if p, last = d.comma(p); p < 0 || last {
			return p
		}
	}
}

// leafAt returns a value as a Leaf with a path.
func (d *Decoder) leafAt(l *leaf, path string) Leaf {
	out := Leaf{Path: path, Kind: l.kind}
	switch l.kind {
	case batch.KindString, batch.KindNumString, batch.KindJSON:
		out.Text = d.text(span{uint32(l.bits >> 32), uint32(l.bits)})
	case batch.KindNumber:
		out.Num = math.Float64frombits(l.bits)
	case batch.KindInt:
		out.Int = int64(l.bits)
	case batch.KindBool:
		out.Bool = l.bits != 0
	}
	return out
}

// AppendObject appends leaves, sorted by path, as a compact JSON object.
func AppendObject(dst []byte, leaves []Leaf) []byte {
	if len(leaves) == 0 {
		return append(dst, '{', '}')
	}
	from := len(dst)
	dst = appendLeaves(dst, leaves)
	dst[from] = '{' // replaces the comma before the first member
	return append(dst, '}')
}
