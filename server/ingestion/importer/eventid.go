package importer

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"
	"strconv"

	"github.com/cespare/xxhash/v2"
	"github.com/google/uuid"
	"golang.org/x/text/encoding"

	"spoor/server/ingestion/compat"
)

// idSpace is the UUID namespace of generated eventIds.
var idSpace = uuid.MustParse("5f8a0c7e-3f0e-5d53-9c51-6a9b1d0e7a21")

// namer generates eventIds for events without one, from the first record of the source, the number of
// the record and its text in the file. Importing the same file again generates the same ids, even if
// records were appended or the mapping changed, and equal records remain separate events.
//
// Exports of a product overlap, so their records are named by their identity instead, and by how many equal ones the source
// had before. An event then has the same id in every file.
type namer struct {
	revision int      // of the mapping
	source   [16]byte // of the first record, or the column names
	begun    bool
	used     bool // an event after the first record got an id
	data     []byte
	// encoder restores the bytes of the file if the mapping names its encoding, so that the ids are the same
	// as without the mapping. It may be nil.
	encoder *encoding.Encoder

	identity   []byte // of the current record with its count; nil if its position names it
	byPosition bool   // an earlier version has imported the source, and named its records by their position
	// young and old count records by a hash of their identity. When young is full, it becomes old.
	young, old map[uint64]uint32
}

// maxCounted is how many records can lie between two equal ones that remain separate events. It takes about 200 MB.
const maxCounted = 3 << 20

// identify sets the identity of the current record.
func (n *namer) identify(identity []byte) {
	if n.young == nil || len(n.young) >= maxCounted {
		n.old, n.young = n.young, map[uint64]uint32{}
	}
	hash := xxhash.Sum64(identity)
	n.young[hash] = cmp.Or(n.young[hash], n.old[hash]) + 1
	n.identity = binary.BigEndian.AppendUint32(identity, n.young[hash])
}

// original returns a text as in the file.
func (n *namer) original(text []byte) []byte {
	if n.encoder == nil {
		return text
	}
	sent, err := n.encoder.Bytes(text)
	if err != nil {
		return text
	}
	return sent
}

// begin sets the source with its first record. Later calls change nothing.
func (n *namer) begin(first []byte) {
	if n.begun {
		return
	}
	n.begun = true
	n.source = uuid.NewSHA1(idSpace, n.original(first))
	if n.revision > 0 {
		n.source = uuid.NewSHA1(n.source, strconv.AppendInt(nil, int64(n.revision), 10))
	}
}

// appendNamed appends the event of a record with an eventId. It does not change events that are not JSON
// objects.
func (n *namer) appendNamed(dst, line []byte, r record) []byte {
	return appendWithID(dst, line, func() string {
		if n.identity != nil && !n.byPosition {
			return uuid.NewSHA1(idSpace, n.identity).String()
		}
		n.used = true
		return n.positionID(r)
	})
}

// positionID returns the eventId that follows from the position of a record in its source.
func (n *namer) positionID(r record) string {
	n.data = append(n.data[:0], n.source[:]...)
	n.data = binary.AppendUvarint(n.data, uint64(r.number))
	n.data = append(n.data, n.original(r.text)...)
	return uuid.NewSHA1(idSpace, n.data).String()
}

// AppendWithID appends an event with an eventId, unless it has one or is not a JSON object.
func AppendWithID(dst, line []byte, id string) []byte {
	return appendWithID(dst, line, func() string { return id })
}

// appendWithID calls newID only for an event that needs one. It does not validate the values; the server does.
func appendWithID(dst, line []byte, newID func() string) []byte {
	const usual = `{"eventId":"`
	if bytes.HasPrefix(line, []byte(usual)) && !bytes.HasPrefix(line, []byte(usual+`"`)) {
		return append(dst, line...)
	}
	members, err := compat.Split(make(compat.Object, 0, 8), line)
	if id := members.Get("eventId"); err != nil || id != nil && string(id) != `""` {
		return append(dst, line...)
	}
	members = members.With("eventId", quote(newID()))
	last := len(members) - 1
	return slices.Concat(members[last:], members[:last]).AppendJSON(dst) // first, so that a rejection can name it
}
