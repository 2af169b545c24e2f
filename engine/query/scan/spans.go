package scan

import "spoor/segment"

// spans covers some rows of a section with at most one range in each block, so that no other block is decoded. The values of
// these ranges are kept in one slice, one range after the other.
type spans []span

// span is the rows [from, to) of a block; to is 0 for none. The value of a row is at index row-skipped.
type span struct{ from, to, skipped uint32 }

func newSpans(s *segment.Section) spans { return make(spans, s.Blocks()) }

// spansOf covers all rows of the worker's persons in the section of a part.
func (w *Worker) spansOf(p Part) (spans, error) {
	s := newSpans(p.S)
	if p.Remap {
		s.addRange(0, p.S.Rows())
		return s, nil
	}
	from, to, err := w.rowsOf(p.S)
	if err != nil {
		return nil, err
	}
	s.addRange(from, to)
	moved, err := w.movedTo(w.Persons, p.S, p.Merged)
	for _, m := range moved {
		s.add(m.row)
	}
	return s, err
}

func (s spans) add(row uint32) {
	b := &s[row/segment.BlockRows]
	if b.to == 0 || row < b.from {
		b.from = row
	}
	b.to = max(b.to, row+1)
}

// addRange adds the rows [from, to).
func (s spans) addRange(from, to int) {
	for from < to {
		end := min(from-from%segment.BlockRows+segment.BlockRows, to)
		s.add(uint32(from))
		s.add(uint32(end - 1))
		from = end
	}
}

// index returns where readSpans has put the value of a row.
func (s spans) index(row uint32) uint32 { return row - s[row/segment.BlockRows].skipped }

// readRange writes the values of the rows [from, to) to dst.
type readRange[T any] func(dst []T, from, to int) error

// readSpans returns the values of all spans, in the memory of buffer if it is large enough.
func readSpans[T any](s spans, buffer []T, read readRange[T]) ([]T, error) {
	n := uint32(0)
	for i := range s {
		s[i].skipped = s[i].from - n
		n += s[i].to - s[i].from
	}
	values := grow(buffer, int(n))
	for i := 0; i < len(s); i++ {
		joined := s[i]
		if joined.to == 0 {
			continue
		}
		for ; i+1 < len(s) && s[i+1].from == joined.to; i++ {
			joined.to = s[i+1].to
		}
		if err := read(values[joined.from-joined.skipped:joined.to-joined.skipped], int(joined.from), int(joined.to)); err != nil {
			return nil, err
		}
	}
	return values, nil
}

// readKeyed writes the value of each of the keys to dst. buffers is reusable memory.
func readKeyed[T any](parts []Part, keys *Keys, dst []T, buffers *[][]T, reader func(s *segment.Section) readRange[T]) (err error) {
	byPart := make([]spans, len(parts))
	for p := range parts {
		byPart[p] = newSpans(parts[p].S)
	}
	rows := keys.Row[:len(keys.K)]
	for i, row := range rows {
		byPart[keys.Part[i]].add(row)
	}
	*buffers = grow(*buffers, len(parts))
	values := *buffers
	for p := range parts {
		if values[p], err = readSpans(byPart[p], values[p], reader(parts[p].S)); err != nil {
			return err
		}
	}
	for i, row := range rows {
		p := keys.Part[i]
		dst[i] = values[p][byPart[p].index(row)]
	}
	return nil
}
