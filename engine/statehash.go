// State hashes identify the content of a replica, independent of how it is stored. Replicas that
// applied the same log have the same hashes, or one of them is wrong.
package engine

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"slices"

	"github.com/cespare/xxhash/v2"

	"spoor/engine/audit"
	"spoor/engine/deadletter"
	"spoor/engine/person"
	"spoor/engine/query/scan"

	"spoor/index"
	"spoor/segment"
)

// Hash is a sum of 128-bit hashes, so the order of the hashed items does not matter.
type Hash struct{ Hi, Lo uint64 }

func (h *Hash) add(x uint64) {
	h.Lo += mix64(x)
	h.Hi += mix64(x ^ 0x5851f42d4c957f2d)
}

// String returns the hash in hexadecimal.
func (h Hash) String() string {
	return hex.EncodeToString(binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, h.Hi), h.Lo))
}

func mix64(x uint64) uint64 {
	x ^= x >> 30
	x *= 0xbf58476d1ce4e5b9
	x ^= x >> 27
	x *= 0x94d049bb133111eb
	return x ^ x>>31
}

// DayHash covers the events of a UTC day: eventId, name, time, time of receipt, userId,
// anonymousId, source and every property.
type DayHash struct {
	Day  int32 `json:"day"` // since 1970
	Rows int64 `json:"events"`
	Hash Hash  `json:"hash"`
}

// StateHash identifies the content of a replica. It depends only on the log up to AppliedIndex.
type StateHash struct {
	AppliedIndex uint64    `json:"applied_index"`
	Rows         int64     `json:"events"`
	Days         []DayHash `json:"days"` // ascending
	// Identity covers all ids and their persons, Traits the traits of all persons and the calls
	// that set them.
	Identity    Hash `json:"persons"`
	Traits      Hash `json:"traits"`
	Documents   Hash `json:"documents"`
	DeadLetters Hash `json:"dead_letters"`
	Audit       Hash `json:"audit"`
}

// SumDays hashes the rows of segments by day.
func (h *RowHasher) SumDays(ctx context.Context, segments []*segment.Reader) ([]DayHash, error) {
	byDay := map[int32]*DayHash{}
	for _, r := range segments {
		err := h.Each(ctx, r, func(day int32, hash uint64) {
			d := byDay[day]
			if d == nil {
				d = &DayHash{Day: day}
				byDay[day] = d
			}
			d.Rows++
			d.Hash.add(hash)
		})
		if err != nil {
			return nil, fmt.Errorf("hash state: %w", err)
		}
	}
	days := make([]DayHash, 0, len(byDay))
	for _, d := range byDay {
		days = append(days, *d)
	}
	slices.SortFunc(days, func(a, b DayHash) int { return cmp.Compare(a.Day, b.Day) })
	return days, nil
}

// MarshalText implements encoding.TextMarshaler.
func (h Hash) MarshalText() ([]byte, error) { return []byte(h.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (h *Hash) UnmarshalText(b []byte) error {
	const hashBytes = 16
	raw, err := hex.AppendDecode(nil, b)
	if err != nil || len(raw) != hashBytes {
		return fmt.Errorf("%.100q is not a hash of %d hexadecimal digits", b, hex.EncodedLen(hashBytes))
	}
	h.Hi, h.Lo = binary.BigEndian.Uint64(raw[:8]), binary.BigEndian.Uint64(raw[8:])
	return nil
}

// hashPersons covers all ids and the names of their persons.
func hashPersons(x *person.Graph) (h Hash) {
	x.RLock()
	defer x.RUnlock()
	x.Each(func(kind byte, id []byte, name string) { h.add(hashStrings(kind, id, []byte(name))) })
	return h
}

// hashTraits covers the traits of all persons and the calls that set them.
func hashTraits(t *person.TraitStore) (h Hash) {
	t.Each(func(person uint32, path string, value []byte, time int64, seq uint64) {
		call := binary.AppendUvarint(binary.AppendVarint(binary.AppendUvarint(nil, uint64(person)), time), seq)
		h.add(hashStrings('t', []byte(path), value, call))
	})
	return h
}

// hashDeadLetters covers the dead letters, by their checksums in the file.
func hashDeadLetters(s *deadletter.Store) (h Hash) {
	s.EachSum(h.add)
	return h
}

// hashAudit covers the audit log, whose last hash covers all records.
func hashAudit(s *audit.Store) (h Hash) {
	where := s.Where()
	if where.Next > 1 {
		h.add(hashStrings('u', where.Head[:], binary.AppendUvarint(binary.AppendUvarint(nil, where.First), where.Next)))
	}
	return h
}

// hashDocuments covers the documents.
func hashDocuments(d *DocumentStore) (h Hash) {
	d.Each(func(doc Document) {
		h.add(hashStrings('d', []byte(doc.Kind), []byte(doc.Name), doc.Value, binary.AppendUvarint(nil, doc.Index)))
	})
	return h
}

// hashStrings hashes strings with their lengths.
func hashStrings(kind byte, strs ...[]byte) uint64 {
	b := []byte{kind}
	for _, t := range strs {
		b = append(binary.AppendUvarint(b, uint64(len(t))), t...)
	}
	return xxhash.Sum64(b)
}

// hashStep is the number of rows to read at a time.
const hashStep = 1 << 15

// RowHasher hashes the rows of segments. Equal events have equal hashes, whichever files they are
// in.
type RowHasher struct {
	x    *person.Graph
	strs idStrings
	left func(*segment.Section) (scan.Bits, int, error)
	// wiped returns the persons whose values at a path are deleted but still in a section; may be nil.
	wiped   func(s *segment.Section, path string) []*index.Persons
	without []*index.Persons // of the current column
	Yield   func()           // called after every hashStep rows; may be nil
	scratch segment.Scratch
	keys    []uint64
	refs    []uint32
	micros  []int64
	values  segment.Values
	sums    []uint64 // by row: hash of what was read so far
}

// idStrings resolves the ids of rows, under the lock of the identity graph.
type idStrings interface {
	UserID(person, ref uint32) []byte
	AnonymousID(person, ref uint32) []byte
}

// newRowHasher returns a RowHasher for rows whose persons are in x. left returns the rows of a
// section that exist, as engine.View.Left; nil includes deleted ones.
func newRowHasher(x *person.Graph, left func(*segment.Section) (scan.Bits, int, error)) *RowHasher {
	return &RowHasher{x: x, strs: x, left: left}
}

// rowHasher hashes the rows of a view as they will be when deleted data has left the files.
func (v *View) rowHasher() *RowHasher {
	h := newRowHasher(v.Identity.x, v.Left)
	h.wiped = func(s *segment.Section, path string) []*index.Persons {
		return v.erased.set.Wiped(s, v.erased.files[s.Reader()], path)
	}
	return h
}

// Each calls f with the day and hash of every row of a segment.
func (h *RowHasher) Each(ctx context.Context, r *segment.Reader, f func(day int32, hash uint64)) error {
	sections := r.Sections()
	for i := range sections {
		s := &sections[i]
		if s.Erased() {
			continue
		}
		left := scan.Bits(nil)
		n := s.Rows()
		err := error(nil)
		if h.left != nil {
			left, n, err = h.left(s)
		}
		if err != nil {
			return err
		}
		if n == 0 {
			continue
		}
		for from := 0; from < s.Rows(); from += hashStep {
			if err := ctx.Err(); err != nil {
				return err
			}
			if err := h.rows(r, s, from, min(from+hashStep, s.Rows())); err != nil {
				return err
			}
			if h.Yield != nil {
				h.Yield()
			}
			for row, sum := range h.sums {
				if left == nil || left.Has(from+row) {
					f(s.Day(), sum)
				}
			}
		}
	}
	return nil
}

// value adds a value to the hash of a row: its column and its hash.
func (h *RowHasher) value(row int, of uint64, hash uint64) {
	for _, persons := range h.without {
		if persons.Has(segment.KeyPerson(h.keys[row])) {
			return
		}
	}
	h.sums[row] += mix64(of ^ mix64(hash))
}

func sized[T any](s []T, n int) []T { return slices.Grow(s[:0], n)[:n] }

func (h *RowHasher) rows(r *segment.Reader, s *segment.Section, from, to int) error {
	n := to - from
	h.keys = sized(h.keys, n)
	h.refs = sized(h.refs, n)
	h.micros = sized(h.micros, n)
	h.sums = sized(h.sums, n)
	clear(h.sums)
	h.without = nil
	ids, err := r.IDs(s.FirstRow()+from, s.FirstRow()+to)
	if err != nil {
		return err
	}
	if err := s.Keys(h.keys, from, to, &h.scratch); err != nil {
		return err
	}
	if err := s.Received(h.micros, from, to, &h.scratch); err != nil {
		return err
	}
	name := hashStrings('n', []byte(s.Event()))
	var id []byte
	for row, key := range h.keys {
		id = ids.AppendText(id[:0], row)
		h.value(row, 'i', xxhash.Sum64(id))
		h.value(row, 'n', name)
		h.value(row, 't', uint64(segment.KeyTime(key, s.Day())))
		h.value(row, 'r', uint64(h.micros[row]))
	}
	if err := h.ids(s, from, to); err != nil {
		return err
	}
	for kind, column := range map[uint64]func() (segment.Column, bool, error){'s': s.Sources, 'f': s.Shapes} {
		c, ok, err := column()
		if err != nil {
			return err
		}
		if ok {
			if err := h.column(c, kind, from, to); err != nil {
				return err
			}
		}
	}
	columns, err := s.AllStoredColumns() // AllColumns could have blanks of deletions after the view
	if err != nil {
		return err
	}
	for _, c := range columns {
		if s.IsHidden(c.Path()) {
			continue
		}
		if h.wiped != nil {
			h.without = h.wiped(s, c.Path())
		}
		if err := h.column(c, hashStrings(byte(c.Kind()), []byte(c.Path())), from, to); err != nil {
			return err
		}
	}
	return nil
}

// ids adds the userId and anonymousId, and validates the references to them.
func (h *RowHasher) ids(s *segment.Section, from, to int) error {
	if err := s.Users(h.refs, from, to, &h.scratch); err != nil {
		return err
	}
	h.x.RLock()
	defer h.x.RUnlock()
	for row, ref := range h.refs {
		p := segment.KeyPerson(h.keys[row])
		if !h.x.ValidUser(p, ref) {
			return fmt.Errorf("read segment %s: %w: row %d of %s has the invalid user reference %d for person %d",
				s.Reader().Name(), segment.ErrCorrupt, from+row, s.Event(), ref, p)
		}
		if str := h.strs.UserID(p, ref); str != nil {
			h.value(row, 'u', xxhash.Sum64(str))
		}
	}
	if err := s.Anons(h.refs, from, to, &h.scratch); err != nil {
		return err
	}
	for row, ref := range h.refs {
		p := segment.KeyPerson(h.keys[row])
		if !h.x.ValidAnon(p, ref) {
			return fmt.Errorf("read segment %s: %w: row %d of %s has the invalid anonymousId reference %d for person %d", s.Reader().Name(), segment.ErrCorrupt, from+row, s.Event(), ref, p)
		}
		if str := h.strs.AnonymousID(p, ref); str != nil {
			h.value(row, 'a', xxhash.Sum64(str))
		}
	}
	return nil
}

// column adds the values of a column, as those of what of stands for.
func (h *RowHasher) column(c segment.Column, of uint64, from, to int) error {
	v := &h.values
	if err := c.Read(v, from, to, &h.scratch); err != nil {
		return err
	}
	for i, row := range v.Rows {
		bits := v.Bits[i]
		if v.Strings != nil {
			bits = xxhash.Sum64(v.Text(i))
		}
		h.value(int(row)-from, of, bits)
	}
	return nil
}

// AddDayHashes adds the hashes of disjoint rows. Both lists are ascending.
func AddDayHashes(a, b []DayHash) []DayHash {
	out := make([]DayHash, 0, len(a)+len(b))
	for len(a) > 0 || len(b) > 0 {
		switch {
		case len(b) == 0 || len(a) > 0 && a[0].Day < b[0].Day:
			out, a = append(out, a[0]), a[1:]
		case len(a) == 0 || b[0].Day < a[0].Day:
			out, b = append(out, b[0]), b[1:]
		default:
			d := a[0]
			d.Rows += b[0].Rows
			d.Hash.Hi += b[0].Hash.Hi
			d.Hash.Lo += b[0].Hash.Lo
			out = append(out, d)
			a = a[1:]
			b = b[1:]
		}
	}
	return out
}
