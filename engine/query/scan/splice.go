package scan

// splicer merges two sorted runs of keys, and the columns that belong to them. It copies stretches instead of single rows,
// because the events of a person mostly stay together.
type splicer struct {
	order []stretch
	// Spare memory for columns.
	keys  []uint64
	words []uint32
	files []uint16
}

// stretch is the indexes [from, to).
type stretch struct{ from, to int }

// moves describes a second run that has the rows of merged persons.
type moves struct {
	without []uint32 // persons to leave out of the first run, ascending
	ahead   []bool   // by row of the second run: whether it comes before equal keys of the first
}

// plan returns the order of the runs keys[:second] and keys[second:]. Of equal keys, those of the first run come first, unless
// m says otherwise. The result is valid until the next call.
func (s *splicer) plan(keys []uint64, second int, m moves) []stretch {
	without := m.without
	isAhead := func(j int) bool { return j-second < len(m.ahead) && m.ahead[j-second] }
	s.order = s.order[:0]
	first := keys[:second]
	i, j := 0, second
	for i < len(first) {
		passed, dropped := nextOf(without, 0, first, i)
		without = without[passed:]
		for end := dropped.from; i < end; {
			j = s.take(j, seek(keys, j, first[i]))
			switch {
			case j == len(keys):
				i = s.take(i, end)
			case !isAhead(j):
				i = s.take(i, seek(first[:end], i, keys[j]+1))
			case keys[j] == first[i]:
				j = s.take(j, j+1)
			default:
				i = s.take(i, seek(first[:end], i, keys[j]))
			}
		}
		i = dropped.to
	}
	s.take(j, len(keys))
	return s.order
}

// take adds a stretch to the order and returns its end.
func (s *splicer) take(from, to int) int {
	switch last := len(s.order) - 1; {
	case from == to:
	case last >= 0 && s.order[last].to == from:
		s.order[last].to = to
	default:
		s.order = append(s.order, stretch{from, to})
	}
	return to
}

// splice puts a column in order. It can exchange its memory with spare.
func splice[T any](column, spare *[]T, order []stretch) {
	if len(order) == 1 && order[0].from == 0 {
		*column = (*column)[:order[0].to]
		return
	}
	sorted := grow(*spare, len(*column))[:0]
	for _, s := range order {
		sorted = append(sorted, (*column)[s.from:s.to]...)
	}
	*column, *spare = sorted, *column
}

// timeline puts a timeline in the order of plan.
func (s *splicer) timeline(t *Timeline, second int, m moves, withRows bool) {
	order := s.plan(t.K, second, m)
	splice(&t.K, &s.keys, order)
	splice(&t.Mark, &s.words, order)
	if withRows {
		splice(&t.File, &s.files, order)
		splice(&t.Section, &s.words, order)
		splice(&t.Row, &s.words, order)
	}
}

// insert merges the keys of b into a.
func (s *splicer) insert(a, b *Keys, withRows bool) {
	if len(a.K) == 0 {
		*a, *b = *b, *a
	}
	if len(b.K) == 0 {
		return
	}
	second := len(a.K)
	a.append(b, withRows)
	order := s.plan(a.K, second, moves{})
	splice(&a.K, &s.keys, order)
	if withRows {
		splice(&a.Row, &s.words, order)
		splice(&a.Part, &s.files, order)
	}
}
