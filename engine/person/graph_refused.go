package person

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
)

// A restored store also rejects the ids that the original store rejected. They exist only as hashes
// with that store's secret. So a graph can have lists with other secrets, and rejects an id that is
// in any of them.

// RefusedIDs are rejected ids, as hashes with a secret.
type RefusedIDs struct {
	Secret []byte
	Hashes [][hashBytes]byte // ascending
}

// Limits for lists of other stores.
const (
	MaxSecretBytes = 64
	// MaxForeign is the maximum number of lists with other secrets: each id is hashed once for
	// every list.
	MaxForeign = 16
	// MaxRefusals is the maximum number of hashes in a call.
	MaxRefusals = 8192
)

// ErrTooManySecrets is returned if a store would have more than MaxForeign lists with other
// secrets.
var ErrTooManySecrets = errors.New("the store already has lists of deleted users from too many other stores")

// AppendRefusedIDs appends
//
//	| uvarint length of the secret | secret | uvarint n | n hashes of 16 bytes |
func AppendRefusedIDs(dst []byte, r *RefusedIDs) []byte {
	dst = append(binary.AppendUvarint(dst, uint64(len(r.Secret))), r.Secret...)
	return appendHashes(dst, r.Hashes)
}

// ReadRefusedIDs decodes what AppendRefusedIDs appended, and returns the rest. It does not keep b.
func ReadRefusedIDs(b []byte) (r RefusedIDs, rest []byte, err error) {
	n, used := binary.Uvarint(b)
	if used <= 0 || n == 0 || n > MaxSecretBytes || n > uint64(len(b)-used) {
		return r, nil, fmt.Errorf("%w: a secret of %d bytes in %d bytes", ErrGraphFile, n, len(b))
	}
	r.Secret = slices.Clone(b[used : used+int(n)])
	r.Hashes, rest, err = readHashes(b[used+int(n):])
	return r, rest, err
}

// list holds the ids rejected with one secret.
type list struct {
	secret []byte
	hashes map[refused]struct{}
}

func (l *list) has(kind byte, id []byte) bool {
	_, ok := l.hashes[HashID(l.secret, kind, id)]
	return ok
}

// Refuse rejects ids from now on. The result does not depend on this replica's own secret. The
// caller holds the lock.
func (x *Graph) Refuse(r RefusedIDs) error {
	if x.listOf(r.Secret) == nil && len(x.foreign) >= MaxForeign {
		return fmt.Errorf("%w: %d", ErrTooManySecrets, MaxForeign)
	}
	x.pending = AppendRefusedIDs(append(x.pending, 0, 0, opRefuse), &r)
	x.refuse(r)
	return nil
}

// refuse applies a decision of Refuse, also when it is replayed.
func (x *Graph) refuse(r RefusedIDs) {
	l := x.listOf(r.Secret)
	if l == nil {
		x.foreign = append(x.foreign, list{r.Secret, map[refused]struct{}{}})
		l = &x.foreign[len(x.foreign)-1]
	}
	for _, h := range r.Hashes {
		l.hashes[h] = struct{}{}
	}
}

func (x *Graph) listOf(secret []byte) *list {
	for i := range x.foreign {
		if bytes.Equal(x.foreign[i].secret, secret) {
			return &x.foreign[i]
		}
	}
	return nil
}

// Refusals returns all rejected ids, the list with the graph's own secret first, without empty
// lists. The caller holds the lock.
func (x *Graph) Refusals() (out []RefusedIDs) {
	for _, l := range append([]list{{x.secret, x.refused}}, x.foreign...) {
		if len(l.hashes) == 0 {
			continue
		}
		r := RefusedIDs{Secret: slices.Clone(l.secret), Hashes: make([][hashBytes]byte, 0, len(l.hashes))}
		for h := range l.hashes {
			r.Hashes = append(r.Hashes, h)
		}
		slices.SortFunc(r.Hashes, func(a, b [hashBytes]byte) int { return bytes.Compare(a[:], b[:]) })
		out = append(out, r)
	}
	return out
}

// allowForeign removes an id from the lists with other secrets, and reports whether one had it.
func (x *Graph) allowForeign(id []byte) (found bool) {
	for i := range x.foreign {
		l := &x.foreign[i]
		gone := RefusedIDs{Secret: l.secret}
		for _, kind := range []byte{'u', 'a'} {
			if l.has(kind, id) {
				gone.Hashes = append(gone.Hashes, HashID(l.secret, kind, id))
			}
		}
		if len(gone.Hashes) > 0 {
			found = true
			x.pending = AppendRefusedIDs(append(x.pending, 0, 0, opAllowForeign), &gone)
			x.unrefuse(gone)
		}
	}
	return found
}

func (x *Graph) unrefuse(r RefusedIDs) {
	if l := x.listOf(r.Secret); l != nil {
		for _, h := range r.Hashes {
			delete(l.hashes, h)
		}
	}
}
