package person

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"spoor/engine/event"
	"spoor/internal/frame"
	"spoor/internal/vfs"
	"spoor/segment/batch"
	"spoor/segment/encoding"
)

// The file is a frame.Journal. Each checkpoint with changes appends a frame. When the appended data outgrows the initial size, or a
// person was deleted, the file is rewritten from the columns:
//
//	body:  uvarint log index | operations
//
// Operations consist of numbers (uvarint) and strings (uvarint length and bytes). Paths, values and
// stamps are numbered in the order of their appearance:
//
//	1 path text                                                   the next path
//	2 person, time (varint), seq, n, n x (path, value text)       traits set by a call
//	3 from, to                                                    merge of two persons
//	4 n, n x value text; n, n x (time (varint), seq)              all values and stamps
//	5 path, n, n x (gap to the previous person, value, stamp)     a whole column
//	6 source, and the rest of 2                                   traits set by a call of a source
//	7 source of each stamp                                        follows 4 if any has one
var traitFormat = frame.Journal{Magic: "SPOORTRT", Version: 1}

const (
	opPath   = 1
	opSet    = 2
	opJoin   = 3
	opTables = 4
	opColumn = 5

	opSourceSet = 6
	opSources   = 7

	// Operations are kept up to this size even if there is little else.
	minJournal = 1 << 20
	// TraitFileSuffix is the file name suffix.
	TraitFileSuffix = ".traits"
)

// ErrTraitFile is wrapped if the file is invalid.
var ErrTraitFile = errors.New("invalid file of traits")

// journal holds what the file does not have yet.
type journal struct {
	ops     []byte // since the last checkpoint
	dirty   bool   // whether there is something to write, even if only the log index
	rewrite bool
	base    int64 // size of the columns at the start of the file
	behind  int64 // size of the operations after them, including ops
}

// TraitChange is what a checkpoint writes. Take it under the lock that orders identity and traits.
type TraitChange struct {
	whole bool
	body  []byte
}

// Take returns what the file does not have yet, or nil. If it cannot be written, call Back.
func (s *TraitStore) Take() *TraitChange {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.dirty {
		return nil
	}
	c := &TraitChange{whole: s.rewrite || s.behind > max(s.base, minJournal)}
	c.body = binary.AppendUvarint(nil, s.last)
	if c.whole {
		c.body = s.compact(c.body)
		s.base, s.behind = int64(len(c.body)), 0
	} else {
		c.body = append(c.body, s.ops...)
	}
	s.ops = nil
	s.dirty = false
	s.rewrite = false
	return c
}

// Waiting returns the number of bytes that wait for a checkpoint.
func (s *TraitStore) Waiting() int {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return len(s.ops)
}

// Back returns a change that could not be written. The next one rewrites the file.
func (s *TraitStore) Back(c *TraitChange) {
	if c != nil {
		s.mu.Lock()
		s.dirty, s.rewrite = true, true
		s.mu.Unlock()
	}
}

// Write makes a change durable. newName returns the name of a rewritten file; the caller deletes
// the old one when nothing names it any more.
func (c *TraitChange) Write(fsys vfs.FS, dir string, old frame.File, newName func() string) (frame.File, error) {
	var f frame.File
	var err error
	if c.whole || old.Name == "" {
		f, err = traitFormat.Create(fsys, dir, newName(), c.body)
	} else {
		f, err = old.Append(fsys, dir, c.body)
	}
	if err != nil {
		return old, fmt.Errorf("write traits: %w", err)
	}
	return f, nil
}

// logSet records the traits set by a call.
func (s *TraitStore) logSet(person uint32, st stamp, leaves []event.Leaf) {
	before := len(s.ops)
	for i := range leaves {
		if c := s.byPath[leaves[i].Path]; !c.logged {
			s.ops = encoding.AppendPrefixed(append(s.ops, opPath), []byte(c.path))
			c.logged = true
		}
	}
	if st.source == 0 {
		s.ops = append(s.ops, opSet)
	} else {
		s.ops = binary.AppendUvarint(append(s.ops, opSourceSet), uint64(st.source))
	}
	s.ops = binary.AppendUvarint(s.ops, uint64(person))
	s.ops = binary.AppendUvarint(binary.AppendVarint(s.ops, st.time), st.seq)
	s.ops = binary.AppendUvarint(s.ops, uint64(len(leaves)))
	for i := range leaves {
		s.ops = binary.AppendUvarint(s.ops, uint64(s.byPath[leaves[i].Path].number))
		s.ops = encoding.AppendPrefixed(s.ops, appendValue(nil, &leaves[i]))
	}
	s.behind += int64(len(s.ops) - before)
	s.dirty = true
}

func (s *TraitStore) logJoin(from, to uint32) {
	s.ops = binary.AppendUvarint(binary.AppendUvarint(append(s.ops, opJoin), uint64(from)), uint64(to))
	s.behind += 8
	s.dirty = true
}

// compact drops unused values, renumbers the others, and appends everything as operations.
func (s *TraitStore) compact(dst []byte) []byte {
	oldColumns := s.columns
	oldValues := s.values
	oldStamps := s.stamps
	s.clear()
	values, stamps := make([]uint32, oldValues.Len()+1), make([]uint32, len(oldStamps))
	var columns []byte
	for _, c := range oldColumns {
		if c.live == 0 {
			continue
		}
		n := s.column(c.path)
		n.logged = true
		dst = encoding.AppendPrefixed(append(dst, opPath), []byte(c.path))
		columns = binary.AppendUvarint(append(columns, opColumn), uint64(n.number))
		columns = binary.AppendUvarint(columns, uint64(c.live))
		last := uint32(0)
		c.each(func(person uint32, x cell) {
			if values[x.value] == 0 {
				v, _ := s.values.GetOrAdd(oldValues.Text(x.value - 1))
				values[x.value] = v + 1
			}
			if stamps[x.stamp] == 0 {
				s.stamps = append(s.stamps, oldStamps[x.stamp])
				stamps[x.stamp] = uint32(len(s.stamps))
			}
			x = cell{values[x.value], stamps[x.stamp] - 1}
			s.put(n, person, x)
			columns = binary.AppendUvarint(columns, uint64(person-last))
			columns = binary.AppendUvarint(columns, uint64(x.value-1))
			columns = binary.AppendUvarint(columns, uint64(x.stamp))
			last = person
		})
	}
	dst = binary.AppendUvarint(append(dst, opTables), uint64(s.values.Len()))
	for v := range s.values.Len() {
		dst = encoding.AppendPrefixed(dst, s.values.Text(uint32(v)))
	}
	dst = binary.AppendUvarint(dst, uint64(len(s.stamps)))
	for _, st := range s.stamps {
		dst = binary.AppendUvarint(binary.AppendVarint(dst, st.time), st.seq)
	}
	if len(s.usage) > 0 {
		dst = append(dst, opSources)
		for _, st := range s.stamps {
			dst = binary.AppendUvarint(dst, uint64(st.source))
		}
	}
	return append(dst, columns...)
}

// A value is stored as its kind, one byte, followed by its string or the 8 bytes of a number.
func appendValue(dst []byte, l *event.Leaf) []byte {
	dst = append(dst, byte(l.Kind))
	switch l.Kind {
	case batch.KindNumber:
		return binary.LittleEndian.AppendUint64(dst, math.Float64bits(l.Num))
	case batch.KindInt:
		return binary.LittleEndian.AppendUint64(dst, uint64(l.Int))
	case batch.KindBool:
		if l.Bool {
			return append(dst, 1)
		}
		return append(dst, 0)
	}
	return append(dst, l.Text...)
}

// valueSize returns how much a value counts, in bytes.
func valueSize(l *event.Leaf) int {
	switch l.Kind {
	case batch.KindNumber, batch.KindInt:
		return 8
	case batch.KindBool:
		return 1
	}
	return len(l.Text)
}

// leafOf decodes a value. ok is false for an unknown kind.
func leafOf(path string, value []byte) (l event.Leaf, ok bool) {
	if len(value) == 0 {
		return l, false
	}
	l = event.Leaf{Path: path, Kind: batch.Kind(value[0])}
	value = value[1:]
	switch l.Kind {
	case batch.KindNumber, batch.KindInt:
		if len(value) != 8 {
			return l, false
		}
		bits := binary.LittleEndian.Uint64(value)
		if l.Kind == batch.KindInt {
			l.Int = int64(bits)
		} else {
			l.Num = math.Float64frombits(bits)
		}
	case batch.KindBool:
		if len(value) != 1 {
			return l, false
		}
		l.Bool = value[0] == 1
	case batch.KindNull:
		return l, len(value) == 0
	case batch.KindString, batch.KindNumString, batch.KindJSON:
		l.Text = value
	default:
		return l, false
	}
	return l, true
}
