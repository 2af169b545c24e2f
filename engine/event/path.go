package event

import (
	"encoding/binary"
	"strings"

	"spoor/segment/batch"
)

// node is a column path of earlier events. The tree of nodes finds the columns of a path without
// hashing, predicts the next member name (events of one client have the same order), detects
// duplicate names by the stamp, and knows which members have a meaning.
type node struct {
	key    string
	quoted string // the name in compact JSON, including quotes; a string that never matches if it needs an escape
	head   uint64 // first 8 bytes of quoted, or fewer, masked by mask
	tail   uint64 // last 8 bytes of quoted, if it has that many
	mask   uint64
	path   string
	stamp  uint64 // Decoder.seq of the last event with the path
	first  *node  // the first member of an object at this path, when last seen
	next   *node  // the member after this one, when last seen
	member member
	leaf   int32 // index of its value in Decoder.leaves, if that belongs to this node
	flat   bool  // whether an object here is split into columns instead of stored as JSON
	depth  int   // number of parts in the path
	memo   Memo  // for the governor

	columns [batch.KindJSON + 1]*batch.ColumnBuilder
	kids    []*node
	byKey   map[string]*node // like kids, if there are many
}

// member is the meaning of a top-level member of an event.
type member uint8

const (
	memberOther member = iota // stored as a single value
	memberEventID
	memberUserID
	memberAnonymousID
	memberEventName
	memberTimestamp
	memberProperties
	memberContext
	memberSource
	memberIgnored // added by exports
)

var members = map[string]member{
	"eventId": memberEventID, "userId": memberUserID, "anonymousId": memberAnonymousID,
	"eventName": memberEventName, "timestamp": memberTimestamp,
	"properties": memberProperties, "context": memberContext,
	"receivedAt": memberIgnored, "person": memberIgnored, "source": memberSource,
}

const (
	// Maximum number of parts of a path. Deeper objects are stored as JSON.
	maxFlatDepth = 16
	// With more nodes than this, the decoder starts a new tree.
	maxNodes = 1 << 14
	// Up to this number, children are searched one by one.
	maxListedKids = 8
)

func newRoot() *node { return &node{flat: true} }

// setQuoted prepares standsAt. A name that needs an escape gets a string that never matches.
func (n *node) setQuoted() {
	n.quoted = "\x00"
	if !strings.ContainsFunc(n.key, func(r rune) bool { return r < 0x20 || r == '"' || r == '\\' }) {
		n.quoted = `"` + n.key + `"`
	}
	var buf [8]byte
	size := copy(buf[:], n.quoted)
	n.head = binary.LittleEndian.Uint64(buf[:])
	n.mask = ^uint64(0) >> (64 - 8*size)
	if len(n.quoted) >= 8 {
		n.tail = binary.LittleEndian.Uint64([]byte(n.quoted[len(n.quoted)-8:]))
	}
}

// standsAt reports whether the quoted name is the text at p.
func (n *node) standsAt(b []byte, p int) bool {
	size := len(n.quoted)
	if len(b)-p < max(size, 8) {
		return len(b)-p >= size && string(b[p:p+size]) == n.quoted
	}
	if binary.LittleEndian.Uint64(b[p:])&n.mask != n.head {
		return false
	}
	if size <= 8 {
		return true
	}
	if binary.LittleEndian.Uint64(b[p+size-8:]) != n.tail {
		return false
	}
	return size <= 16 || string(b[p+8:p+size-8]) == n.quoted[8:size-8]
}

// child returns the child of parent for key, and creates it if needed.
func (d *Decoder) child(parent *node, key []byte) *node {
	if parent.byKey != nil {
		if n := parent.byKey[string(key)]; n != nil {
			return n
		}
	} else {
		for _, n := range parent.kids {
			if n.key == string(key) {
				return n
			}
		}
	}
	n := &node{key: string(key), depth: parent.depth + 1}
	n.path = batch.JoinPath(parent.path, n.key)
	n.setQuoted()
	if parent.depth == 0 {
		n.member = members[n.key]
	}
	// Every possible path of a member must fit, so that the result does not depend on the members.
	n.flat = n.depth < maxFlatDepth && len(n.path)+1+2*d.limits.KeyBytes <= batch.MaxPathBytes
	d.nodes++
	parent.kids = append(parent.kids, n)
	if parent.byKey == nil && len(parent.kids) > maxListedKids {
		parent.byKey = make(map[string]*node, 2*maxListedKids)
		for _, k := range parent.kids {
			parent.byKey[k.key] = k
		}
	} else if parent.byKey != nil {
		parent.byKey[n.key] = n
	}
	return n
}
