package engine

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/bits"

	"spoor/segment/batch"
)

// idKey is the key of the hashes of eventIds in filters and memtables. Clients choose the ids. If
// they could compute the hashes, they could send a million ids with the same hash, each of which
// would have to be compared with all previous ones. The key is random for each store and stored in
// the manifest. Candidates are compared in full, so replicas with different keys agree.
//
// The filter in a segment file has no key, so that the file is self-contained. It is only asked
// about ids that passed the store's filters.
type idKey struct{ k0, k1 uint64 }

// idKeySize is the length of a key in bytes.
const idKeySize = 16

// newIDKey returns a key for a new store.
func newIDKey(random io.Reader) ([]byte, error) {
	b := make([]byte, idKeySize)
	if _, err := io.ReadFull(random, b); err != nil {
		return nil, fmt.Errorf("create dedupe key: %w", err)
	}
	return b, nil
}

// errIDKey is wrapped if a key is invalid.
var errIDKey = errors.New("invalid dedupe key")

// parseIDKey decodes what Bytes encoded.
func parseIDKey(b []byte) (idKey, error) {
	if len(b) != idKeySize {
		return idKey{}, fmt.Errorf("%w: %d bytes", errIDKey, len(b))
	}
	return idKey{binary.LittleEndian.Uint64(b), binary.LittleEndian.Uint64(b[8:])}, nil
}

// Bytes encodes the key.
func (k idKey) Bytes() []byte {
	return binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(nil, k.k0), k.k1)
}

// sip is SipHash-1-3 (Aumasson, Bernstein: SipHash: a fast short-input PRF, 2012, with fewer rounds
// for hash tables). Without the key, its values cannot be predicted.
type sip struct{ v0, v1, v2, v3 uint64 }

func (k idKey) sip() sip {
	return sip{
		k.k0 ^ 0x736f6d6570736575, k.k1 ^ 0x646f72616e646f6d, k.k0 ^ 0x6c7967656e657261,
		k.k1 ^ 0x7465646279746573,
	}
}

func (s *sip) round() {
	s.v0 += s.v1
	s.v2 += s.v3
	s.v1 = bits.RotateLeft64(s.v1, 13) ^ s.v0
	s.v3 = bits.RotateLeft64(s.v3, 16) ^ s.v2
	s.v0 = bits.RotateLeft64(s.v0, 32)
	s.v2 += s.v1
	s.v0 += s.v3
	s.v1 = bits.RotateLeft64(s.v1, 17) ^ s.v2
	s.v3 = bits.RotateLeft64(s.v3, 21) ^ s.v0
	s.v2 = bits.RotateLeft64(s.v2, 32)
}

func (s *sip) word(w uint64) {
	s.v3 ^= w
	s.round()
	s.v0 ^= w
}

func (s *sip) finish() uint64 {
	s.v2 ^= 0xff
	s.round()
	s.round()
	s.round()
	return s.v0 ^ s.v1 ^ s.v2 ^ s.v3
}

// Hash returns the hash of an id. str is nil for a UUID.
func (k idKey) Hash(id batch.ID, str []byte) uint64 {
	if str != nil {
		return k.str(str)
	}
	return k.uuid(id)
}

func (k idKey) uuid(id batch.ID) uint64 {
	s := k.sip()
	s.word(id.Hi)
	s.word(id.Lo)
	return s.finish() // a string always ends with a word for its length
}

func (k idKey) str(t []byte) uint64 {
	s := k.sip()
	n := uint64(len(t))
	for ; len(t) >= 8; t = t[8:] {
		s.word(binary.LittleEndian.Uint64(t))
	}
	last := n << 56
	for i, c := range t {
		last |= uint64(c) << (8 * i)
	}
	s.word(last)
	return s.finish()
}
