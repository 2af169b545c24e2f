package engine

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"strings"

	"github.com/cespare/xxhash/v2"

	"spoor/engine/erasure"
	"spoor/engine/person"
	"spoor/engine/query/scan"
	"spoor/segment"
)

// A digest says whether two sets of segments have the same meaning for the same persons and deletions. It is the state hash of
// their events, and what that leaves out: the number of each event's person, and the eventIds of deleted events, which still make
// others duplicates.

// Digest reads all events of the snapshot, except offloaded ones whose hashes are known. See Salvage.
func (s *Snapshot) Digest(ctx context.Context) (Hash, error) {
	l, err := s.personsAndDeletions()
	if err != nil {
		return Hash{}, fmt.Errorf("digest snapshot: %w", err)
	}
	return l.digest(ctx, s.files.files)
}

// personsAndDeletions loads them as they are in the snapshot. Those of the store have moved on.
func (s *Snapshot) personsAndDeletions() (*state, error) {
	m, err := parseSnapshot(s.Manifest)
	if err != nil {
		return nil, err
	}
	l := &state{identity: person.NewGraph(m.DedupeKey), traits: person.NewTraitStore(), docs: NewDocumentStore()}
	for name, load := range map[string]func([]byte) error{m.IdentityFile: l.identity.Load, m.Documents: l.docs.Unmarshal} {
		r, ok := s.readers[name].(*io.SectionReader)
		if !ok {
			continue // the store has no such file
		}
		content := make([]byte, r.Size())
		if n, err := r.ReadAt(content, 0); n < len(content) {
			return nil, fmt.Errorf("read %s: %w", name, err)
		}
		if err := load(content); err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
	}
	return l, l.loadErasures()
}

// digest returns the digest of files.
func (l *state) digest(ctx context.Context, files []*file) (digest Hash, err error) {
	set := l.erasures.Load()
	v := &View{Identity: l.persons(), files: &version{}, erased: erasedIn{set, map[*segment.Reader]erasure.File{}}}
	for _, f := range files {
		// A reader of its own bypasses the cache, and hides no field that was deleted later.
		own := &file{meta: f.meta}
		if own.r, err = segment.Open(f.f, f.meta.Bytes, f.meta.Name, nil); err != nil {
			return Hash{}, err
		}
		own.done.Store(f.done.Load())
		own.sums.Store(f.sums.Load())
		if set != nil {
			hideErased(set, own.r, own.history(), 0)
		}
		v.erased.files[own.r] = own.history()
		v.files.files = append(v.files.files, own)
	}
	rows, ids := v.rowHasher(), l.storedIDs()
	days, err := v.sumCold(ctx, rows)
	if err != nil {
		return Hash{}, err
	}
	for _, f := range v.files.files {
		if f.isCold() { // its ids are forgotten
			continue
		}
		more, err := rows.SumDays(ctx, []*segment.Reader{f.r})
		if err != nil {
			return Hash{}, err
		}
		days = AddDayHashes(days, more)
		if err := ids.addRemembered(ctx, f, &digest); err != nil {
			return Hash{}, err
		}
	}
	for _, d := range days {
		digest.Hi += d.Hash.Hi
		digest.Lo += d.Hash.Lo
	}
	return digest, nil
}

// storedIDs reads the eventIds of segments.
type storedIDs struct {
	set      *erasure.Set
	persons  *Identity
	worker   *scan.Worker
	scratch  segment.Scratch
	keys     []uint64
	received []int64
}

func (l *state) storedIDs() *storedIDs {
	persons := l.persons()
	return &storedIDs{set: l.erasures.Load(), persons: persons, worker: scan.NewWorker(scan.Persons{}, persons)}
}

// storedID is a row that is an event, or the id of a deleted one.
type storedID struct {
	row int // in its section
	// hash covers the eventId, the name, the day and the day of receipt. These tell an event from all others, and are all that
	// remains of a deleted one.
	hash      uint64
	person    uint32 // as written
	deleted   bool
	forgotten bool // by deduplication
}

// drop returns what a merge would remove from a section of a file.
func (x *storedIDs) drop(f *file, s *segment.Section) (*erasure.Drop, error) {
	return x.set.Drop(s, f.history(), x.worker)
}

// each calls use with the rows of a section that have not expired, and were not stored again elsewhere.
func (x *storedIDs) each(s *segment.Section, drop *erasure.Drop, use func(storedID)) error {
	name := strings.TrimPrefix(s.Event(), segment.ErasedPrefix)
	section := hashStrings('n', []byte(name), binary.AppendVarint(nil, int64(s.Day())))
	var str []byte
	for from := 0; from < s.Rows() && !drop.Forgotten; from += hashStep {
		to := min(from+hashStep, s.Rows())
		ids, err := s.Reader().IDs(s.FirstRow()+from, s.FirstRow()+to)
		if err != nil {
			return err
		}
		x.keys = sized(x.keys, to-from)
		if err := s.Keys(x.keys, from, to, &x.scratch); err != nil {
			return err
		}
		x.received = sized(x.received, to-from)
		if err := s.Received(x.received, from, to, &x.scratch); err != nil {
			return err
		}
		for i, key := range x.keys {
			if drop.IsMoved(from + i) {
				continue
			}
			str = ids.AppendText(str[:0], i)
			received := segment.Day(x.received[i])
			use(storedID{
				row:       from + i,
				hash:      mix64(mix64(section+uint64(received)) ^ xxhash.Sum64(str)),
				person:    segment.KeyPerson(key),
				deleted:   s.Erased() || drop.Has(from+i),
				forgotten: x.set.Forgets(s.Day(), received),
			})
		}
	}
	return nil
}

// addRemembered adds the ids of a file that deduplication remembers, and their persons, to a sum.
func (x *storedIDs) addRemembered(ctx context.Context, f *file, sum *Hash) error {
	sections := f.r.Sections()
	for i := range sections {
		if err := ctx.Err(); err != nil {
			return err
		}
		drop, err := x.drop(f, &sections[i])
		if err != nil {
			return err
		}
		err = x.each(&sections[i], drop, func(id storedID) {
			switch {
			case id.forgotten:
			case id.deleted:
				sum.add(id.hash)
			default:
				sum.add(id.hash + 1 + uint64(x.persons.Person(id.person)))
			}
		})
		if err != nil {
			return err
		}
	}
	return nil
}
