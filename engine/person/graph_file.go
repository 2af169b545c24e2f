package person

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	"spoor/internal/frame"
)

// The identity file is a frame.Journal with a frame of operations for each checkpoint with changes.
//
// Operations are the ids that caused a change; replaying them in order restores the state. An
// operation is
//
//	| uvarint 1+len(userId), or 0 | userId | uvarint 1+len(anonymousId), or 0 | anonymousId |
//
// or, after two zeros, which no such operation has, a byte for its type:
//
//	| 0 | 0 | 1 | mode u8 | uvarint 1+person, 0 if unknown | uvarint n | n hashes of rejected ids, 16 bytes each |
//	| 0 | 0 | 2 | uvarint n | n hashes of ids that are allowed again |
//	| 0 | 0 | 3 | ids rejected by another store, see AppendRefusedIDs |
//	| 0 | 0 | 4 | those of them that are allowed again, in the same form |
//	| 0 | 0 | 5 | uvarint user | uvarint 1+anonymousId, 0 for all |  a user separated from devices, see Unlink
//	| 0 | 0 | 6 | the same |                                          the separation ends
//	| 0 | 0 | 7 | the same |                                          a user has borrowed a device, see Guard
//
// When ids were deleted, the file is rewritten (RewriteGraphFile). Each deleted id is replaced by a
// text that no client can send: 0xff, the kind of the id, and its ordinal.
const (
	opErase        = 1
	opAllow        = 2
	opRefuse       = 3
	opAllowForeign = 4
	opUnlink       = 5
	opRelink       = 6
	opBorrow       = 7
)

// GraphFormat is the format of the identity file.
var GraphFormat = frame.Journal{Magic: "SPOORIDN", Version: 1}

// ErrGraphFile is wrapped if the file is invalid.
var ErrGraphFile = errors.New("invalid identity file")

func appendIDs(dst, userID, anonID []byte) []byte {
	for _, id := range [2][]byte{userID, anonID} {
		if id == nil {
			dst = append(dst, 0)
			continue
		}
		dst = binary.AppendUvarint(dst, uint64(len(id))+1)
		dst = append(dst, id...)
	}
	return dst
}

func (x *Graph) appendErase(mode ErasureMode, person uint32, known bool, hashes []refused) {
	n := uint64(0)
	if known {
		n = uint64(person) + 1
	}
	x.pending = binary.AppendUvarint(append(x.pending, 0, 0, opErase, byte(mode)), n)
	x.pending = appendHashes(x.pending, hashes)
}

func appendHashes(dst []byte, hashes []refused) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(hashes)))
	for i := range hashes {
		dst = append(dst, hashes[i][:]...)
	}
	return dst
}

// Take returns the operations since the last Take. The caller holds the lock.
func (x *Graph) Take() []byte {
	ops := x.pending
	x.pending = nil
	return ops
}

// Back returns operations that could not be written. The caller holds the lock.
func (x *Graph) Back(ops []byte) { x.pending = append(ops, x.pending...) }

// Load replays an identity file.
func (x *Graph) Load(b []byte) error {
	return eachFrame(b, func(ops []byte) error { return x.replay(ops, nil) })
}

func eachFrame(b []byte, f func(ops []byte) error) error {
	err := GraphFormat.Each(bytes.NewReader(b), int64(len(b)), func(ops []byte, _ int64) error { return f(ops) })
	if err != nil && !errors.Is(err, ErrGraphFile) {
		return fmt.Errorf("%w: %w", ErrGraphFile, err)
	}
	return err
}

// resolved is called for each replayed operation with its bytes and, if it has ids, what they
// resolved to.
type resolved func(op, userID, anonID []byte, user, anon uint32)

// replay applies operations. seen may be nil.
func (x *Graph) replay(ops []byte, seen resolved) error {
	for len(ops) > 0 {
		before := ops
		var ids [2][]byte
		for i := range ids {
			n, used := binary.Uvarint(ops)
			if used <= 0 || n == 1 || n > uint64(len(ops)-used)+1 { // ids are not empty
				return fmt.Errorf("%w: a text of %d bytes is truncated to %d", ErrGraphFile, len(ops), n)
			}
			ops = ops[used:]
			if n > 0 {
				ids[i] = ops[: n-1 : n-1]
				ops = ops[n-1:]
			}
		}
		var user, anon uint32
		if ids[0] == nil && ids[1] == nil {
			var err error
			if ops, err = x.special(ops); err != nil {
				return err
			}
		} else {
			_, user, anon = x.Observe(nil, ids[0], ids[1])
		}
		if seen != nil {
			seen(before[:len(before)-len(ops)], ids[0], ids[1], user, anon)
		}
	}
	x.pending = x.pending[:0]
	return nil
}

// special applies an operation after two zeros and returns the rest.
func (x *Graph) special(ops []byte) ([]byte, error) {
	if len(ops) == 0 {
		return nil, fmt.Errorf("%w: an operation without ids", ErrGraphFile)
	}
	kind := ops[0]
	ops = ops[1:]
	switch kind {
	case opErase:
		if len(ops) == 0 || ops[0] < byte(Person) || ops[0] > byte(Ids) {
			return nil, fmt.Errorf("%w: a deletion with an unknown mode", ErrGraphFile)
		}
		mode := ErasureMode(ops[0])
		person, used := binary.Uvarint(ops[1:])
		if used <= 0 || person > uint64(len(x.canon)) || person > 0 && x.canon[person-1] != uint32(person-1) {
			return nil, fmt.Errorf("%w: a deletion of person %d of %d", ErrGraphFile, person, len(x.canon))
		}
		hashes, rest, err := readHashes(ops[1+used:])
		if err != nil {
			return nil, err
		}
		x.erase(mode, uint32(person-1), person > 0, hashes)
		return rest, nil
	case opAllow:
		hashes, rest, err := readHashes(ops)
		if err != nil {
			return nil, err
		}
		x.allow(hashes)
		return rest, nil
	case opUnlink, opRelink, opBorrow:
		s, rest, err := x.readPair(ops)
		if err != nil {
			return nil, err
		}
		switch kind {
		case opUnlink:
			x.unlink(s)
		case opRelink:
			delete(x.separated, s)
		case opBorrow:
			x.borrowed[s] = struct{}{}
		}
		return rest, nil
	case opRefuse, opAllowForeign:
		r, rest, err := ReadRefusedIDs(ops)
		if err != nil {
			return nil, err
		}
		if kind == opRefuse {
			x.refuse(r)
		} else {
			x.unrefuse(r)
		}
		return rest, nil
	}
	return nil, fmt.Errorf("%w: unknown operation %d", ErrGraphFile, kind)
}

func readHashes(b []byte) (hashes []refused, rest []byte, err error) {
	n, used := binary.Uvarint(b)
	if used <= 0 || n > uint64(len(b)-used)/hashBytes {
		return nil, nil, fmt.Errorf("%w: %d hashes in %d bytes", ErrGraphFile, n, len(b))
	}
	b = b[used:]
	hashes = make([]refused, n)
	for i := range hashes {
		copy(hashes[i][:], b[hashBytes*i:])
	}
	return hashes, b[hashBytes*n:], nil
}

// RewriteGraphFile returns an identity file with the same state as b, without deleted ids.
func RewriteGraphFile(b []byte) ([]byte, error) {
	final := NewGraph(nil)
	if err := final.Load(b); err != nil {
		return nil, err
	}
	x := NewGraph(nil)
	out, ops := GraphFormat.Header(), []byte(nil)
	write := func(op, userID, anonID []byte, user, anon uint32) {
		erasedUser := userID != nil && len(final.users.Text(user)) == 0
		erasedAnon := anonID != nil && len(final.anons.Text(anon)) == 0
		if !erasedUser && !erasedAnon {
			ops = append(ops, op...)
			return
		}
		if erasedUser {
			userID = placeholder('u', user)
		}
		if erasedAnon {
			anonID = placeholder('a', anon)
		}
		ops = appendIDs(ops, userID, anonID)
	}
	err := eachFrame(b, func(stored []byte) error {
		ops = ops[:0]
		err := x.replay(stored, write)
		out = frame.Append(out, ops)
		return err
	})
	return out, err
}

func placeholder(kind byte, ordinal uint32) []byte {
	return binary.BigEndian.AppendUint32([]byte{0xff, kind}, ordinal)
}
