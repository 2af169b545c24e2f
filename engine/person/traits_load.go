package person

import (
	"bytes"
	"fmt"

	"spoor/engine/event"
	"spoor/index"
	"spoor/segment/encoding"
)

// LoadTraits decodes a file. persons is the number of known persons. It does not keep b.
func LoadTraits(b []byte, persons int) (*TraitStore, error) {
	s := NewTraitStore()
	err := traitFormat.Each(bytes.NewReader(b), int64(len(b)), func(body []byte, _ int64) error {
		r := reader{Lane: encoding.NewLane(body), s: s, persons: uint64(persons)}
		s.last = r.Uvarint()
		for len(r.Rest()) > 0 {
			r.op()
		}
		if r.whole {
			s.base = int64(len(body))
		} else {
			s.behind += int64(len(body))
		}
		return r.Err()
	})
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrTraitFile, err)
	}
	return s, nil
}

// reader applies operations. After an error it reads zeros.
type reader struct {
	*encoding.Lane
	s       *TraitStore
	persons uint64
	whole   bool
}

// below reads a number that must be below a limit.
func (r *reader) below(limit uint64, what string) uint64 {
	v := r.Uvarint()
	if v >= limit && r.Err() == nil {
		r.Failf("%s %d, there are %d", what, v, limit)
		return 0
	}
	return v
}

func (r *reader) op() {
	s := r.s
	switch op := r.Uvarint(); op {
	case opPath:
		str := r.Prefixed()
		if r.Err() == nil && s.byPath[string(str)] != nil {
			r.Failf("duplicate path %q", str)
		}
		if r.Err() == nil {
			s.column(string(str)).logged = true
		}
	case opSet:
		r.set(0)
	case opSourceSet:
		r.set(Source(r.Uvarint()))
	case opSources:
		if s.paths > 0 {
			r.Failf("sources are only allowed before values")
			return
		}
		for i := range s.stamps {
			s.stamps[i].source = Source(r.Uvarint())
		}
	case opJoin:
		from, to := r.below(r.persons, "person"), r.below(r.persons, "person")
		if r.Err() == nil && from == to {
			r.Failf("person %d merged into itself", from)
		}
		if r.Err() == nil {
			s.join(uint32(from), uint32(to))
		}
	case opTables:
		r.tables()
	case opColumn:
		r.column()
	default:
		r.Failf("unknown operation %d", op)
	}
}

func (r *reader) set(source Source) {
	s := r.s
	person := uint32(r.below(r.persons, "person"))
	st := stamp{time: r.Varint(), seq: r.Uvarint(), source: source}
	leaves := make([]event.Leaf, 0, 16)
	for range r.Count(len(r.Rest())) {
		number, value := r.below(uint64(len(s.columns)), "path"), r.Prefixed()
		if r.Err() != nil {
			return
		}
		l, ok := leafOf(s.columns[number].path, value)
		if !ok {
			r.Failf("a value of %d bytes has an unknown kind", len(value))
			return
		}
		leaves = append(leaves, l)
	}
	if r.Err() != nil {
		return
	}
	ref := s.newStamp(st)
	for len(leaves) > 0 {
		name, trait := firstTrait(leaves)
		s.assign(person, name, trait, ref)
		leaves = leaves[len(trait):]
	}
}

func (r *reader) tables() {
	s := r.s
	if s.values.Len() > 0 || len(s.stamps) > 0 {
		r.Failf("tables are only allowed at the start")
		return
	}
	r.whole = true
	for range r.Count(len(r.Rest())) {
		t := r.Prefixed()
		if _, ok := leafOf("", t); !ok || len(t) > index.MaxStringBytes {
			r.Failf("a value of %d bytes has an unknown kind", len(t))
		}
		if r.Err() != nil {
			return
		}
		if _, added := s.values.GetOrAdd(t); !added {
			r.Failf("duplicate value")
			return
		}
	}
	for range r.Count(len(r.Rest())) {
		st := stamp{time: r.Varint(), seq: r.Uvarint()}
		if r.Err() != nil {
			return
		}
		s.stamps = append(s.stamps, st)
	}
}

func (r *reader) column() {
	s := r.s
	number := r.below(uint64(len(s.columns)), "path")
	person := uint64(0)
	for i := range r.Count(len(r.Rest())) {
		gap := r.Uvarint()
		value := r.below(uint64(s.values.Len()), "value")
		ref := r.below(uint64(len(s.stamps)), "stamp")
		if person += gap; r.Err() == nil && (i > 0 && gap == 0 || gap >= r.persons || person >= r.persons) {
			r.Failf("person %d of %d", person, r.persons)
		}
		if r.Err() != nil {
			return
		}
		c := s.columns[number]
		if c.get(uint32(person)).value != 0 {
			r.Failf("person %d has two values of %s", person, c.path)
			return
		}
		s.put(c, uint32(person), cell{uint32(value) + 1, uint32(ref)})
	}
}
