package source

import (
	"cmp"
	"fmt"
	"runtime"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"

	"spoor/engine/query/budget"
	"spoor/engine/query/scan"
)

// Ranges divides the persons among the workers, with about the same number of rows each.
func (x *Source) Ranges(days []Day, sels ...*Selection) ([]scan.Persons, error) {
	return x.Split(x.RangesByDay(days, sels...), days, sels...)
}

// keysPerRow is how many keys take as much memory as one of Limits.Rows.
const keysPerRow = 4

// RangesByDay returns the number of ranges with which all workers are busy, and each can hold the keys of a day in memory.
func (x *Source) RangesByDay(days []Day, sels ...*Selection) int {
	return max(x.Limits.Workers, RowsOfLargest(days, sels...)/max(keysPerRow*x.Limits.Rows, 1)+1)
}

// GatherRanges divides the persons so that a worker can hold the events of a range in memory.
func (x *Source) GatherRanges(days []Day, sels ...*Selection) ([]scan.Persons, error) {
	return x.Split(max(x.Limits.Workers, RowsOf(days, sels...)/max(x.Limits.Rows, 1)+1), days, sels...)
}

// RowsOf returns the number of events with the names of some selections.
func RowsOf(days []Day, sels ...*Selection) int {
	rows := 0
	for d := range days {
		for f := range days[d].Files {
			for s := range days[d].Files[f].Sections {
				section := &days[d].Files[f].Sections[s]
				if slices.ContainsFunc(sels, func(sel *Selection) bool {
					_, ok := sel.Match(section.Event())
					return ok
				}) {
					rows += section.Rows()
				}
			}
		}
	}
	return rows
}

// RowsOfLargest is RowsOf for the day that has most.
func RowsOfLargest(days []Day, sels ...*Selection) (rows int) {
	for d := range days {
		rows = max(rows, RowsOf(days[d:d+1], sels...))
	}
	return rows
}

// Split divides the persons into at most so many ranges with about the same number of rows.
func (x *Source) Split(workers int, days []Day, sels ...*Selection) ([]scan.Persons, error) {
	lo, end := x.Persons.Lo, x.Persons.Hi
	if workers = min(workers, int(end-lo)/2); workers < 2 {
		return []scan.Persons{x.Persons}, nil
	}
	var sample []uint32
	for d := range days {
		for f := range days[d].Files {
			secs := days[d].Files[f].Sections
			for i := range secs {
				wanted := false
				for _, sel := range sels {
					_, ok := sel.Match(secs[i].Event())
					wanted = wanted || ok && !x.View.Gone(&secs[i])
				}
				if !wanted {
					continue
				}
				b, err := secs[i].BlockPersons()
				if err != nil {
					return nil, err
				}
				sample = append(sample, b...)
			}
		}
	}
	sample = slices.DeleteFunc(sample, func(person uint32) bool { return person < lo || person >= end })
	slices.Sort(sample)
	out := make([]scan.Persons, 0, workers)
	for w := 1; w < workers; w++ {
		hi := x.Persons.Lo + uint32(uint64(end-x.Persons.Lo)*uint64(w)/uint64(workers))
		if len(sample) >= 8*workers {
			hi = sample[len(sample)*w/workers]
		}
		if hi > lo {
			out = append(out, scan.Persons{Lo: lo, Hi: hi})
			lo = hi
		}
	}
	return append(out, scan.Persons{Lo: lo, Hi: end}), nil
}

// Parallel calls f for each range on all workers and waits. After an error, it starts no further range. A panic of a worker becomes
// one of the caller, who can recover from it.
func (x *Source) Parallel(ranges []scan.Persons, f func(i int, w *scan.Worker) error) error {
	if len(ranges) == 0 {
		return nil
	}
	errs := make([]error, len(ranges))
	var next atomic.Int32
	var failed atomic.Bool
	var panicked atomic.Pointer[string]
	work := func() {
		defer func() {
			if cause := recover(); cause != nil {
				failed.Store(true)
				panicked.Store(new(fmt.Sprintf("%v\n%s", cause, debug.Stack())))
			}
		}()
		w := x.workers.Get().(*scan.Worker)
		w.Stop, w.Memory = x.Yield, x.Memory.Sub()
		defer w.Memory.Reset()
		for !failed.Load() {
			i := int(next.Add(1)) - 1
			if i >= len(ranges) {
				w.Stop, w.Memory = nil, nil
				x.workers.Put(w)
				return
			}
			if errs[i] = budget.Try(func() error { return f(i, w.For(ranges[i], x.Units)) }); errs[i] != nil {
				failed.Store(true)
			}
			x.Counters.Took(w.TakeBlocks())
		}
	}
	before := x.Counters.Rows.Load()
	x.Stages.Stage("prepare", 0, 0)
	workers := x.Shares(ranges)
	var wg sync.WaitGroup
	for range workers - 1 {
		wg.Go(func() {
			defer x.Memory.Join()()
			work()
		})
	}
	work()
	resume := x.Memory.Idle()
	wg.Wait()
	resume()
	x.Stages.Stage("sweep", x.Counters.Rows.Load()-before, workers)
	if cause := panicked.Load(); cause != nil {
		panic(*cause)
	}
	return cmp.Or(errs...)
}

// Shares returns how many workers share some ranges.
func (x *Source) Shares(ranges []scan.Persons) int { return min(len(ranges), max(x.Limits.Workers, 1)) }

// InShares is Parallel for results that are too large to keep one for each range. Each worker gets a share of neighboring ranges,
// always the same ones, and calls f with them in order.
func (x *Source) InShares(ranges []scan.Persons, f func(share int, w *scan.Worker) error) error {
	shares := x.Shares(ranges)
	return x.Parallel(make([]scan.Persons, shares), func(share int, w *scan.Worker) error {
		for _, r := range ranges[share*len(ranges)/shares : (share+1)*len(ranges)/shares] {
			if err := f(share, w.For(r, x.Units)); err != nil {
				return err
			}
		}
		return nil
	})
}

// Yield lets others use the processor, such as requests with events, which need it for microseconds. Without it, they would wait
// for 10 ms at each step. It returns an error if the query was cancelled.
func (x *Source) Yield() error {
	runtime.Gosched()
	return x.Err()
}

// Spread calls f for 0 to n-1 on all workers.
func (x *Source) Spread(n int, f func(i int) error) error {
	if n == 0 {
		return nil
	}
	var next atomic.Int64
	ranges := make([]scan.Persons, min(x.Limits.Workers, n))
	return x.Parallel(ranges, func(int, *scan.Worker) error {
		for {
			i := int(next.Add(1)) - 1
			if i >= n {
				return nil
			}
			if err := f(i); err != nil {
				return err
			}
		}
	})
}

// AlignedRanges divides the persons so that no two workers write to the same word of a set.
func (x *Source) AlignedRanges(days []Day, sels ...*Selection) ([]scan.Persons, error) {
	ranges, err := x.Ranges(days, sels...)
	if err != nil {
		return nil, err
	}
	out := ranges[:0]
	lo := x.Persons.Lo
	for i, r := range ranges {
		hi := r.Hi &^ 63
		if i == len(ranges)-1 {
			hi = r.Hi
		}
		if hi > lo || i == len(ranges)-1 {
			out = append(out, scan.Persons{Lo: lo, Hi: hi})
			lo = hi
		}
	}
	return out, nil
}

// EachRange is Parallel where each range has a result.
func EachRange[T any](x *Source, ranges []scan.Persons, f func(w *scan.Worker) (T, error)) ([]T, error) {
	results := make([]T, len(ranges))
	return results, x.Parallel(ranges, func(i int, w *scan.Worker) (err error) {
		results[i], err = f(w)
		return err
	})
}
