package archive

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"

	"spoor/internal/vfs"
)

// known is an event in a file of the archive, or in the store.
type known struct {
	id  [16]byte // hash of the eventId
	sum uint64
	// file is the index of its file in the day, or inStore.
	file int32
	// name is the number of its eventName, see eventNames. place is its position among the store's events of the day with that name.
	name  uint32
	place uint64
}

// inStore sorts after all files.
const inStore = int32(1<<31 - 1)

func idOf(id []byte) (h [16]byte) {
	sum := sha256.Sum256(id)
	copy(h[:], sum[:])
	return h
}

// knownEvents are events in memory.
type knownEvents []known

// sort orders the events by id and file, as find needs them.
func (s knownEvents) sort() {
	slices.SortFunc(s, func(a, b known) int {
		return cmp.Or(bytes.Compare(a.id[:], b.id[:]), cmp.Compare(a.file, b.file))
	})
}

// find returns the first event with an id, or nil.
func (s knownEvents) find(id [16]byte) *known {
	i, ok := slices.BinarySearchFunc(s, id, func(k known, id [16]byte) int { return bytes.Compare(k.id[:], id[:]) })
	if !ok {
		return nil
	}
	return &s[i]
}

// defaultSortAtOnce is the number of events that eventsByID holds in memory: 10 MiB.
const defaultSortAtOnce = 1 << 18

// eventsByID groups any number of events by id in bounded memory, like a partitioned hash join. Each id belongs to a partition that
// fits into memory. Until all events are added, each partition has a small buffer, which is appended to a temporary file whenever it
// is full. There an event is:
//
//	id, 16 bytes | sum u64 | file u32 | name u32 | place u64
type eventsByID struct {
	shop       *workshop
	partitions []partition
	blockBytes int      // of a full buffer
	file       vfs.File // nil until a buffer is full
	path       string
}

const knownBytes = 40

type partition struct {
	buffer []byte
	blocks []int64 // offsets in the file
}

// newEventsByID returns an empty set for about so many events. The caller must drop it.
func (w *workshop) newEventsByID(events int64) *eventsByID {
	atOnce := cmp.Or(w.sortAtOnce, defaultSortAtOnce)
	partitions := int(events/int64(atOnce)) + 1
	return &eventsByID{shop: w, partitions: make([]partition, partitions), blockBytes: max(atOnce/partitions, 1) * knownBytes}
}

func (s *eventsByID) add(k known) (err error) {
	p := &s.partitions[binary.LittleEndian.Uint32(k.id[:])%uint32(len(s.partitions))]
	p.buffer = append(p.buffer, k.id[:]...)
	p.buffer = binary.LittleEndian.AppendUint64(p.buffer, k.sum)
	p.buffer = binary.LittleEndian.AppendUint32(p.buffer, uint32(k.file))
	p.buffer = binary.LittleEndian.AppendUint32(p.buffer, k.name)
	p.buffer = binary.LittleEndian.AppendUint64(p.buffer, k.place)
	if len(p.buffer) < s.blockBytes {
		return nil
	}
	if s.file == nil {
		if s.file, s.path, err = s.shop.create(); err != nil {
			return err
		}
	}
	p.blocks = append(p.blocks, s.file.Size())
	if _, err := s.file.Write(p.buffer); err != nil {
		return fmt.Errorf("write %s: %w", s.path, err)
	}
	p.buffer = p.buffer[:0]
	return nil
}

func (s knownEvents) appendEncoded(b []byte) knownEvents {
	for b := range slices.Chunk(b, knownBytes) {
		s = append(s, known{
			id: [16]byte(b), sum: binary.LittleEndian.Uint64(b[16:]), file: int32(binary.LittleEndian.Uint32(b[24:])),
			name: binary.LittleEndian.Uint32(b[28:]), place: binary.LittleEndian.Uint64(b[32:]),
		})
	}
	return s
}

// each calls f with the events of each id, ordered by file. They are valid until f returns.
func (s *eventsByID) each(ctx context.Context, f func(same knownEvents) error) error {
	var events knownEvents
	var block []byte
	for i := range s.partitions {
		if err := ctx.Err(); err != nil {
			return err
		}
		p := &s.partitions[i]
		events = events[:0].appendEncoded(p.buffer)
		for _, offset := range p.blocks {
			block = slices.Grow(block[:0], s.blockBytes)[:s.blockBytes]
			if n, err := s.file.ReadAt(block, offset); n < len(block) {
				return fmt.Errorf("read %s: %w", s.path, err)
			}
			events = events.appendEncoded(block)
		}
		events.sort()
		for rest := events; len(rest) > 0; {
			n := 1
			for n < len(rest) && rest[n].id == rest[0].id {
				n++
			}
			if err := f(rest[:n]); err != nil {
				return err
			}
			rest = rest[n:]
		}
	}
	return nil
}

// drop deletes the temporary file, if there is one.
func (s *eventsByID) drop() {
	if s.file != nil {
		_ = s.file.Close()
		_ = s.shop.fs.Remove(s.path) // the next start removes leftovers
	}
}
