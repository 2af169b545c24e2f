package alerts

import (
	"context"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"gonum.org/v1/gonum/stat/distuv"

	"spoor/engine/query/parser"
)

// fakeMeasure has a value for every window, and for every group if there are any.
type fakeMeasure struct {
	window time.Duration
	value  func(end time.Time) float64
	groups func(end time.Time) map[string]float64
}

func (m fakeMeasure) Window() time.Duration    { return m.window }
func (m fakeMeasure) Location() *time.Location { return time.UTC }
func (m fakeMeasure) Limit() int {
	if m.groups != nil {
		return 3
	}
	return 0
}

func (m fakeMeasure) Values(_ context.Context, from, to time.Time) (Values, error) {
	if m.groups == nil {
		return Values{Groups: []Value{{Whole, m.value(to)}}, Absent: math.NaN()}, nil
	}
	values := Values{}
	total := map[string]float64{}
	for end := to; end.After(from); end = end.Add(-m.window) {
		for name, v := range m.groups(end) {
			total[name] += v
		}
	}
	for _, name := range slices.Sorted(maps.Keys(total)) {
		values.Groups = append(values.Groups, Value{Key(`["` + name + `"]`), total[name]})
	}
	return values, nil
}

func (m fakeMeasure) Series(_ context.Context, from, to time.Time, _ int) (s Series, err error) {
	s.First = from.Truncate(m.window)
	s.Groups = []Key{Whole}
	if m.groups != nil {
		s.Groups = []Key{`["DE"]`, `["FR"]`}
	}
	s.Values = make([][]float64, len(s.Groups))
	for at := s.First; at.Before(to); at = at.Add(m.window) {
		end := at.Add(m.window)
		for i, key := range s.Groups {
			if m.groups != nil {
				s.Values[i] = append(s.Values[i], m.groups(end)[key.name()])
			} else {
				s.Values[i] = append(s.Values[i], m.value(end))
			}
		}
	}
	return s, nil
}

var monday = time.Date(2026, 5, 4, 12, 0, 0, 0, time.UTC)

func TestConditionsCompareTheValueWithItsLimitOrItsPast(t *testing.T) {
	none := math.NaN()
	for _, c := range []struct {
		condition        Condition
		value, lastWeek  float64
		met              bool
		whyMet, whyNoMet string
	}{
		{Condition{Type: "above", Value: 10}, 10, 0, false, "", "The value is 10, no longer above 10."},
		{Condition{Type: "above", Value: 10}, 10.5, 0, true, "The value is 10.5, above 10.", ""},
		{Condition{Type: "below", Value: 1}, 0, 0, true, "The value is 0, below 1.", ""},
		{Condition{Type: "below", Value: 1}, none, 0, false, "", ""},
		{Condition{Type: "fall", Value: 0.5}, 50, 100, true, "The value is 50, 50% less than at the same time the week before (100).", ""},
		{Condition{Type: "fall", Value: 0.5}, 51, 100, false, "", "The value is 51, which is normal again."},
		{Condition{Type: "rise", Value: 1}, 200, 100, true, "The value is 200, 100% more than at the same time the week before (100).", ""},
		{Condition{Type: "rise", Value: 1}, 500, 0, true, "The value is 500. At the same time the week before, it was 0.", ""},
		{Condition{Type: "rise", Value: 1}, 0, 0, false, "", ""},
		{Condition{Type: "fall", Value: 1}, 0, 0, false, "", ""},
		{Condition{Type: "fall", Value: 0.1}, 5, 0, false, "", ""},
		{Condition{Type: "fall", Value: 0.1}, -5, 0, true, "The value is -5. At the same time the week before, it was 0.", ""},
		{Condition{Type: "fall", Value: 0.5}, -15, -10, true, "The value is -15, 50% less than at the same time the week before (-10).", ""},
		{Condition{Type: "rise", Value: 0.5}, -5, -10, true, "The value is -5, 50% more than at the same time the week before (-10).", ""},
		{Condition{Type: "rise", Value: 0.5}, -15, -10, false, "", ""},
		{Condition{Type: "rise", Value: 1}, 200, none, false, "", ""},
	} {
		require.NoError(t, c.condition.check())
		m := fakeMeasure{window: time.Hour, value: func(end time.Time) float64 {
			if end.Equal(monday) {
				return c.value
			}
			require.Equal(t, monday.AddDate(0, 0, -7), end)
			return c.lastWeek
		}}
		r, err := c.condition.read(m, newPastValues(t.Context(), m).of(Whole), monday)
		require.NoError(t, err)
		require.Equal(t, c.met, r.Met, "%+v", c)
		if want := c.whyMet + c.whyNoMet; want != "" {
			require.Equal(t, want, c.condition.describe(r))
		}
	}
}

// shopPerHour is how many visits a shop has on average in the hour before a time: few at night, half on weekends.
func shopPerHour(end time.Time) float64 {
	at := end.Add(-30 * time.Minute)
	day := 500 * (1 - math.Cos(2*math.Pi*float64(at.Hour())/24))
	if at.Weekday() == time.Saturday || at.Weekday() == time.Sunday {
		day /= 2
	}
	return 5 + day
}

func TestUnusualKnowsTheHourAndTheWeekdayAndRarelyErrs(t *testing.T) {
	const seed = 7
	random := rand.New(rand.NewPCG(seed, seed))
	visits := map[time.Time]float64{}
	m := fakeMeasure{window: time.Hour, value: func(end time.Time) float64 {
		if _, ok := visits[end]; !ok {
			visits[end] = distuv.Poisson{Lambda: shopPerHour(end), Src: random}.Rand()
		}
		return visits[end]
	}}
	unusual := Condition{Type: "unusual"}
	const hours = 24 * 365
	falseAlarms, missed := 0, 0
	for i := range hours {
		end := monday.Add(time.Duration(i) * time.Hour)
		r, err := unusual.read(m, newPastValues(t.Context(), m).of(Whole), end)
		require.NoError(t, err)
		if r.Met {
			falseAlarms++
		}
		// Half of the visits are missing, in an hour that has many.
		if end.Hour() == 14 && end.Weekday() == time.Wednesday {
			normal := visits[end]
			visits[end] = math.Trunc(normal / 2)
			r, err := unusual.read(m, newPastValues(t.Context(), m).of(Whole), end)
			require.NoError(t, err)
			if !r.Met {
				missed++
			}
			visits[end] = normal
		}
	}
	t.Logf("%d false alarms in a year of hours, %d of 52 incidents missed", falseAlarms, missed)
	require.LessOrEqual(t, falseAlarms, 6)
	require.LessOrEqual(t, missed, 2)
}

func TestNothingIsUnusualWithoutThreeWeeksOfHistory(t *testing.T) {
	for weeks := range 6 {
		begin := monday.AddDate(0, 0, -7*weeks).Add(-3 * time.Hour)
		m := fakeMeasure{window: time.Hour, value: func(end time.Time) float64 {
			if end.Before(begin) {
				return 0
			}
			return 100
		}}
		if weeks == 0 {
			m.value = func(time.Time) float64 { return 0 }
		}
		values := func(end time.Time) (float64, error) {
			if end.Equal(monday) {
				return 1000, nil
			}
			return m.value(end), nil
		}
		r, err := Condition{Type: "unusual"}.read(m, values, monday)
		require.NoError(t, err)
		require.Equal(t, weeks >= 3, r.Met, "%d weeks", weeks)
	}
}

func TestAChangeOfExactlyTheThresholdFiresAndOneLessDoesNot(t *testing.T) {
	end := time.Date(2026, 5, 20, 0, 0, 0, 0, time.UTC)
	fires := func(c Condition, before, now float64) bool {
		r, err := c.read(measure{query: &parser.Query{TZ: "UTC"}}, func(at time.Time) (float64, error) {
			if at.Equal(end) {
				return now, nil
			}
			return before, nil
		}, end)
		require.NoError(t, err)
		return r.Met
	}
	for percent := 1; percent <= 100; percent++ {
		for _, hundreds := range []int{1, 3, 7, 1000, 123456789} {
			before, change, share := float64(100*hundreds), float64(percent*hundreds), float64(percent)/100
			require.True(t, fires(Condition{Type: "rise", Value: share}, before, before+change), "%v by %d%%", before, percent)
			require.False(t, fires(Condition{Type: "rise", Value: share}, before, before+change-1), "%v by %d%%", before, percent)
			require.True(t, fires(Condition{Type: "fall", Value: share}, before, before-change), "%v by %d%%", before, percent)
			require.False(t, fires(Condition{Type: "fall", Value: share}, before, before-change+1), "%v by %d%%", before, percent)
		}
	}
	tenth := 0.1
	require.False(t, fires(Condition{Type: "above", Value: 0.3}, 0, tenth+tenth+tenth))
	require.False(t, fires(Condition{Type: "below", Value: 0.8}, 0, tenth+0.7))
}
