package query

import (
	"cmp"
	"iter"
	"math"
	"slices"

	"spoor/engine/query/scan"
	"spoor/engine/value"
	"spoor/segment"
)

// personGroups has the group of each person in each period, for queries in which a person is in one group.
type personGroups struct {
	groups  []personGroup
	members [][]groupMember // by period
}

type personGroup struct {
	index   int // in personGroups.groups
	key     []any
	other   bool // all beyond the limit
	persons int  // the size
	gone    int  // decides between groups of one size
}

type groupMember struct {
	person uint32
	group  int
}

// each returns all members with their period.
func (g *personGroups) each() iter.Seq2[int, groupMember] {
	return func(yield func(int, groupMember) bool) {
		for period, members := range g.members {
			for _, m := range members {
				if !yield(period, m) {
					return
				}
			}
		}
	}
}

// firstGroups returns the group of each person's first selected event in each period for which counts is true.
func (x *exec) firstGroups(sel *selection, times scan.Times, b *timeBuckets,
	counts func(person uint32, period int) bool,
) (*personGroups, error) {
	type start struct {
		person, tag uint32
		period      int32
	}
	days := x.daysOf(times)
	ranges, err := x.ranges(days, sel)
	if err != nil {
		return nil, err
	}
	fields := x.byFields()
	keys := make([]*scan.Tuples, len(ranges))
	starts := make([][]start, len(ranges))
	err = x.parallel(ranges, func(i int, w *scan.Worker) error {
		keys[i] = scan.NewTuples(len(x.q.By))
		until := make([]int64, w.Persons.Hi-w.Persons.Lo) // end of the last period with an event of each person
		for p := range until {
			until[p] = math.MinInt64
		}
		var tags []uint32
		return x.eachTimeline(w, days, sel, times, true, func(d *dayData, files []scan.DayFile, line *scan.Timeline) (err error) {
			line.Keep(func(key uint64) bool {
				person, t := segment.KeyPerson(key), segment.KeyTime(key, d.day)
				if t < until[person-w.Persons.Lo] {
					return false
				}
				period := b.Of(t)
				until[person-w.Persons.Lo] = b.Starts[period+1]
				return counts(person, period)
			})
			if tags, err = keys[i].Timeline(w, files, line, fields, tags[:0]); err != nil {
				return err
			}
			if err := x.checkGroups(keys[i]); err != nil {
				return err
			}
			for r, key := range line.K {
				period := b.Of(segment.KeyTime(key, d.day))
				starts[i] = append(starts[i], start{segment.KeyPerson(key), tags[r], int32(period)})
			}
			return nil
		})
	})
	if err != nil {
		return nil, err
	}
	out := &personGroups{members: make([][]groupMember, b.Len())}
	indexes := map[string]int{}
	for i, t := range keys {
		of := make([]int, t.Len()) // group by tag
		for tag := range of {
			key := t.Values(uint32(tag))
			text := keyText(key)
			group, ok := indexes[text]
			if !ok {
				group = len(out.groups)
				indexes[text] = group
				out.groups = append(out.groups, personGroup{index: group, key: key})
			}
			of[tag] = group
		}
		for _, s := range starts[i] {
			out.members[s.period] = append(out.members[s.period], groupMember{s.person, of[s.tag]})
		}
		starts[i] = nil
	}
	return out, nil
}

// listPersonGroups returns the largest groups, and one for all others. place is the index in it of each group.
func (x *exec) listPersonGroups(found *personGroups) (listed []personGroup, place []int) {
	ordered := slices.DeleteFunc(slices.Clone(found.groups), func(g personGroup) bool { return g.persons+g.gone == 0 })
	slices.SortFunc(ordered, func(p, q personGroup) int {
		return cmp.Or(cmp.Compare(q.persons, p.persons), cmp.Compare(q.gone, p.gone), value.CompareKeys(p.key, q.key))
	})
	var most []int
	if x.least > 0 {
		most = found.mostPersons()
	}
	listed, rest := listGroups(x, ordered, func(g personGroup) int { return most[g.index] })
	orderListed(x.q, listed, func(g personGroup) []any { return g.key })
	place = make([]int, len(found.groups))
	for at, g := range listed {
		place[g.index] = at
	}
	for _, g := range rest {
		place[g.index] = len(listed)
	}
	if len(rest) > 0 {
		listed = append(slices.Clip(listed), personGroup{key: otherKey(len(x.q.By)), other: true})
	}
	return listed, place
}

// mostPersons returns how many persons each group has in its largest period. It has at least as many in all periods
// together, in which a person can be several times.
func (g *personGroups) mostPersons() []int {
	most := make([]int, len(g.groups))
	for _, members := range g.members {
		in := make([]int, len(g.groups))
		for _, m := range members {
			in[m.group]++
			most[m.group] = max(most[m.group], in[m.group])
		}
	}
	return most
}

// byNames returns the fields of the breakdown as they are in results.
func (x *exec) byNames() []string {
	var names []string
	for _, by := range x.q.By {
		names = append(names, by.String())
	}
	return names
}
