package trend

import (
	"time"

	"spoor/engine/query/parser"
	"spoor/engine/query/scan"
	"spoor/engine/query/source"
)

// measuredRange is a time range with its periods.
type measuredRange struct {
	scan.Times
	periods *source.Periods
}

// trendRanges returns the range of a trend and, with `compare`, the one that it is compared with.
func (x *plan) trendRanges() ([]measuredRange, error) {
	periods, err := x.Periods()
	if err != nil {
		return nil, err
	}
	ranges := []measuredRange{{x.Times(), periods}}
	if x.Query.Comparison == nil {
		return ranges, nil
	}
	from, to := x.Query.ComparedTimes(x.Now)
	compared := scan.Times{From: from, To: to}
	if periods, err = x.comparedPeriods(periods, compared); err != nil {
		return nil, err
	}
	return append(ranges, measuredRange{compared, periods}), nil
}

// comparedPeriods returns the periods to compare with those of the query, one by one. Months and longer periods are
// those of the calendar. Others are as far from the beginning of their range as their counterparts, so that they have
// the same length also where a range begins in the middle of a week. They are empty if the compared range is
// shorter. If it is longer, there is one more period with the rest.
func (x *plan) comparedPeriods(current *source.Periods, compared scan.Times) (*source.Periods, error) {
	if x.Query.Every.IsZero() || x.Query.Every.FollowsCalendar() {
		return x.Divide(compared.From, compared.To)
	}
	b := &source.Periods{Starts: []int64{compared.From}}
	for _, start := range current.Starts[1:] {
		b.Starts = append(b.Starts, min(x.moved(start, compared), compared.To))
	}
	if b.Starts[b.Len()] < compared.To {
		b.Starts = append(b.Starts, compared.To)
	}
	return b, nil
}

// moved returns the time that is as far from the beginning of the compared range as t is from that of the query.
func (x *plan) moved(t int64, compared scan.Times) int64 {
	if unit := x.Query.Every.Unit; unit != parser.UnitDay && unit != parser.UnitWeek {
		return compared.From + t - x.From
	}
	clock := localMicros(compared.From, x.Location) + localMicros(t, x.Location) - localMicros(x.From, x.Location)
	return parser.Time{Local: true, Micros: clock}.Resolve(x.Location)
}

// localMicros returns what the clock of a zone shows, as microseconds since 1970 on that clock.
func localMicros(t int64, loc *time.Location) int64 {
	_, offset := time.UnixMicro(t).In(loc).Zone()
	return t + int64(offset)*parser.Second
}
