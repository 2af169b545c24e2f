package source

import (
	"slices"
	"time"

	"spoor/engine/query/parser"
	"spoor/engine/query/result"
	"spoor/engine/query/scan"
	"spoor/segment"
)

// Calendar is the time range of a query, its zone and its periods.
type Calendar struct {
	Query    *parser.Query
	Location *time.Location
	Now      time.Time
	From, To int64 // the queried range, in microseconds

	maxPeriods int
}

// Times returns the queried range.
func (x *Calendar) Times() scan.Times { return scan.Times{From: x.From, To: x.To} }

// Reach returns the time range of the events that can change the result.
func (x *Calendar) Reach() (t scan.Times) {
	t.From, t.To = x.Query.Reach(x.Now)
	return t
}

// OnePeriod returns the queried range as a single period.
func (x *Calendar) OnePeriod() *Periods { return &Periods{Starts: []int64{x.From, x.To}} }

// Periods returns the periods of the queried range.
func (x *Calendar) Periods() (*Periods, error) { return x.Divide(x.From, x.To) }

// Divide returns the periods of [from, to), or a single one if the query has no `every`.
func (x *Calendar) Divide(from, to int64) (*Periods, error) {
	every := x.Query.Every
	if every.IsZero() || from >= to {
		return &Periods{Starts: []int64{from, to}}, nil
	}
	starts := []int64{every.Start(from, x.Location)}
	for at := starts[0]; at < to; starts = append(starts, at) {
		if len(starts) > x.maxPeriods {
			return nil, result.Errorf(result.ErrTooMuch, "the range has more than %d periods of %s; use a longer period or a shorter range", x.maxPeriods, every)
		}
		at = every.Next(at, x.Location)
	}
	return NewPeriods(starts), nil
}

// TimeBytes is the memory of a result of FormatLocal.
const TimeBytes = 32

// FormatLocal formats a time as RFC 3339 in the time zone of the query.
func (x *Calendar) FormatLocal(micros int64) string {
	return time.UnixMicro(micros).In(x.Location).Format(time.RFC3339Nano)
}

// BeginsInRange reports whether a session that begins at start counts.
func (x *Calendar) BeginsInRange(start int64) bool { return x.From <= start && start < x.To }

// BegunPoints returns how many points of a result are about periods that have begun.
func (x *Calendar) BegunPoints(points int) int {
	b, err := x.Periods()
	if err != nil {
		return points
	}
	return min(points, x.Begun(b))
}

// Periods are the periods of a query. Period i is [Starts[i], Starts[i+1]). The first one may begin before the
// time range.
type Periods struct {
	Starts []int64
	// fixed is the length of all periods, if they have the same; 0 otherwise.
	fixed int64
}

// Len returns the number of periods.
func (b *Periods) Len() int { return len(b.Starts) - 1 }

// Of returns the period of a time, which must be in one of them.
func (b *Periods) Of(t int64) int {
	if b.fixed > 0 {
		return int((t - b.Starts[0]) / b.fixed)
	}
	lo, hi := 0, len(b.Starts)-1
	for hi-lo > 1 {
		mid := int(uint(lo+hi) / 2)
		if b.Starts[mid] <= t {
			lo = mid
		} else {
			hi = mid
		}
	}
	return lo
}

// Add turns groups into cells: it multiplies each with the number of periods and adds the period of its key. Keys
// outside of all periods get any cell.
func (b *Periods) Add(groups []uint32, keys []uint64, day int32) {
	periods := uint32(b.Len())
	keys = keys[:len(groups)]
	start := int64(day) * segment.MicrosPerDay
	if b.fixed > 0 {
		// A division takes several times as long as a multiplication that may be one off.
		perMicro := 1 / float64(b.fixed)
		for i, k := range keys {
			t := segment.KeyTime(k, day) - b.Starts[0]
			period := int64(float64(t) * perMicro)
			if period*b.fixed > t {
				period--
			} else if (period+1)*b.fixed <= t {
				period++
			}
			groups[i] = groups[i]*periods + uint32(period)
		}
		return
	}
	first := b.Of(start)
	later := b.Starts[first+1 : b.Of(start+segment.MicrosPerDay-1)+1]
	for i, k := range keys {
		t := segment.KeyTime(k, day)
		period := uint32(first)
		for _, begin := range later {
			if t >= begin {
				period++
			}
		}
		groups[i] = groups[i]*periods + period
	}
}

// InProgress reports whether a period ends in the future, so that its numbers can still change. Without `every`, that
// is a range such as `this month`.
func (x *Calendar) InProgress(b *Periods, period int) bool {
	if x.Query.Every.IsZero() {
		return x.Query.Range.Current()
	}
	return b.Starts[period+1] > x.Now.UnixMicro()
}

// Begun returns how many of the periods have begun.
func (x *Calendar) Begun(b *Periods) int {
	now := x.Now.UnixMicro()
	n, _ := slices.BinarySearchFunc(b.Starts[:b.Len()], now, func(start, now int64) int {
		if start <= now {
			return -1
		}
		return 1
	})
	return n
}

// CurrentPeriod is the beginning of the current period, or the end of the last one of the query if it is over: what is in
// progress does not change before the next period.
func (x *Calendar) CurrentPeriod() int64 {
	if x.Query.Every.IsZero() {
		if x.Query.Range.Current() {
			return x.From
		}
		return 0
	}
	last := x.To
	if x.Query.Kind == parser.KindRetention {
		last = x.Reach().To
	}
	end := x.Query.Every.Next(x.Query.Every.Start(last, x.Location), x.Location)
	return x.Query.Every.Start(min(x.Now.UnixMicro(), end), x.Location)
}

// NewPeriods returns the periods between some times, which are in order.
func NewPeriods(starts []int64) *Periods {
	b := &Periods{Starts: starts, fixed: starts[1] - starts[0]}
	for i := 1; i < len(starts); i++ {
		if starts[i]-starts[i-1] != b.fixed {
			b.fixed = 0
			break
		}
	}
	return b
}
