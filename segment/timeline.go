package segment

import (
	"fmt"
	"sort"

	"spoor/segment/encoding"
)

// Timeline reads the section of the events [from, to) of a day, sorted by (person, time, arrival)
// and counted from the day's first section.
func (r *Reader) Timeline(day int32, dst []uint32, from, to int, x *Scratch) error {
	if err := r.RawTimeline(day, dst, from, to, x); err != nil {
		return err
	}
	d := r.dayDir(day)
	if most, limit := encoding.Greatest(dst[:max(to-from, 0)]), uint32(d.to-d.from); to > from && most >= limit {
		return fmt.Errorf("read segment %s: %w", r.name, corrupt("timeline: section %d of %d", most, limit))
	}
	return nil
}

// RawTimeline is Timeline without a check for invalid sections. The caller must check them.
func (r *Reader) RawTimeline(day int32, dst []uint32, from, to int, x *Scratch) error {
	d := r.dayDir(day)
	if d == nil {
		return fmt.Errorf("read segment %s: no day %d", r.name, day)
	}
	return r.eachBlock(&d.timeline, d.timeline.present, from, to, func(b []byte, first, n int) error {
		x.Blocks++
		out := into(dst, &x.codes, from, to, first, n)
		if encoding.ReadInts(encoding.NewLane(b), out) != nil {
			return corrupt("timeline")
		}
		back(dst, out, from, to, first, n)
		return nil
	})
}

// dayDir returns the directory of a day, or nil.
func (r *Reader) dayDir(day int32) *dayDir {
	i := sort.Search(len(r.days), func(i int) bool { return r.days[i].day >= day })
	if i == len(r.days) || r.days[i].day != day {
		return nil
	}
	return &r.days[i]
}
