package source

import (
	"cmp"
	"iter"
	"math"
	"slices"

	"spoor/engine/query/budget"
	"spoor/engine/query/result"
	"spoor/engine/query/scan"
	"spoor/engine/value"
	"spoor/segment"
)

// PersonGroups has the group of each person in each period, for queries in which a person is in one group.
type PersonGroups struct {
	Groups  result.ByKey[PersonGroup]
	Members [][]GroupMember // by period
}

// PersonGroup is one value of a breakdown.
type PersonGroup struct {
	Index   int // in PersonGroups.Groups
	Key     []any
	Other   bool // all beyond the limit
	Persons int  // the size
	Gone    int  // decides between groups of one size
}

// GroupMember is a person in a group.
type GroupMember struct {
	Person uint32
	Group  int
}

// Each returns all members with their period.
func (g *PersonGroups) Each() iter.Seq2[int, GroupMember] {
	return func(yield func(int, GroupMember) bool) {
		for period, members := range g.Members {
			for _, m := range members {
				if !yield(period, m) {
					return
				}
			}
		}
	}
}

// FirstGroups returns the group of each person's first selected event in each period for which counts is true.
// It is nil without a breakdown.
func (x *Source) FirstGroups(sel *Selection, times scan.Times, b *Periods,
	counts func(person uint32, period int) bool,
) (*PersonGroups, error) {
	if len(x.Query.By) == 0 {
		return nil, nil
	}
	type start struct {
		person, tag uint32
		period      int32
	}
	days := x.DaysOf(times)
	ranges, err := x.Ranges(days, sel)
	if err != nil {
		return nil, err
	}
	fields := x.ByFields()
	keys := make([]*scan.Tuples, len(ranges))
	starts := make([][]start, len(ranges))
	err = x.Parallel(ranges, func(i int, w *scan.Worker) error {
		keys[i] = x.NewTuples(len(x.Query.By))
		w.NeedPerPerson(8)
		until := make([]int64, w.Persons.Hi-w.Persons.Lo) // end of the last period with an event of each person
		for p := range until {
			until[p] = math.MinInt64
		}
		var tags []uint32
		return x.EachTimeline(w, days, sel, times, true, func(d *Day, files []scan.DayFile, line *scan.Timeline) (err error) {
			line.Keep(func(key uint64) bool {
				person, t := segment.KeyPerson(key), segment.KeyTime(key, d.Number)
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
			if err := x.CheckGroups(keys[i]); err != nil {
				return err
			}
			x.Memory.Reserve(2*(budget.SizeOf[start](len(line.K))+budget.SizeOf[GroupMember](len(line.K))), budget.Persons)
			for r, key := range line.K {
				period := b.Of(segment.KeyTime(key, d.Number))
				starts[i] = append(starts[i], start{segment.KeyPerson(key), tags[r], int32(period)})
			}
			return nil
		})
	})
	if err != nil {
		return nil, err
	}
	out := &PersonGroups{Members: make([][]GroupMember, b.Len())}
	for i, t := range keys {
		of := make([]int, t.Len()) // group by tag
		for tag := range of {
			of[tag] = out.index(t.Values(uint32(tag)))
		}
		for _, s := range starts[i] {
			out.Members[s.period] = append(out.Members[s.period], GroupMember{s.person, of[s.tag]})
		}
		starts[i] = nil
	}
	return out, nil
}

// ListPersonGroups returns the largest groups, and one for all others. place is the index in it of each group.
func (x *Source) ListPersonGroups(found *PersonGroups) (listed []PersonGroup, place []int) {
	ordered := slices.DeleteFunc(slices.Clone(found.Groups.List), func(g PersonGroup) bool { return g.Persons+g.Gone == 0 })
	slices.SortFunc(ordered, func(p, q PersonGroup) int {
		return cmp.Or(cmp.Compare(q.Persons, p.Persons), cmp.Compare(q.Gone, p.Gone), value.CompareKeys(p.Key, q.Key))
	})
	var most []int
	if x.Least > 0 {
		most = found.mostPersons()
	}
	listed, rest := result.ListGroups(&x.Guard, ordered, func(g PersonGroup) int { return most[g.Index] })
	result.OrderListed(x.Query, listed, func(g PersonGroup) []any { return g.Key })
	place = make([]int, len(found.Groups.List))
	for at, g := range listed {
		place[g.Index] = at
	}
	for _, g := range rest {
		place[g.Index] = len(listed)
	}
	if len(rest) > 0 {
		listed = append(slices.Clip(listed), PersonGroup{Key: result.OtherKey(len(x.Query.By)), Other: true})
	}
	return listed, place
}

// mostPersons returns how many persons each group has in its largest period. It has at least as many in all periods
// together, in which a person can be several times.
func (g *PersonGroups) mostPersons() []int {
	most := make([]int, len(g.Groups.List))
	for _, members := range g.Members {
		in := map[int]int{}
		for _, m := range members {
			in[m.Group]++
			most[m.Group] = max(most[m.Group], in[m.Group])
		}
	}
	return most
}

func (g *PersonGroups) index(key []any) int {
	return g.Groups.Index(key, PersonGroup{Index: len(g.Groups.List), Key: key})
}

// Merge returns the groups of both, which are about different persons. Either can be nil. It may change g.
func (g *PersonGroups) Merge(o *PersonGroups) *PersonGroups {
	if o == nil {
		return g
	}
	if g == nil {
		g = &PersonGroups{Members: make([][]GroupMember, len(o.Members))}
	}
	of := make([]int, len(o.Groups.List))
	for i := range of {
		of[i] = g.index(o.Groups.List[i].Key)
	}
	for period, m := range o.Each() {
		g.Members[period] = append(g.Members[period], GroupMember{m.Person, of[m.Group]})
	}
	return g
}
