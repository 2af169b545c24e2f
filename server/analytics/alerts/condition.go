package alerts

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Condition says which values are not as they should be.
type Condition struct {
	Type string `json:"type"` // above, below, rise, fall or unusual
	// Value is the limit for above and below. For rise and fall it is the change as a share of the earlier value: 0.3
	// is 30 %. A change of exactly that share counts, and so does any change from 0.
	Value float64 `json:"value,omitzero"`
	// Compare is what rise and fall compare with: the same time a "day" or a "week" earlier. The default is a week.
	Compare string `json:"compare,omitzero"`
}

func (c Condition) check() error {
	types := []string{"above", "below", "rise", "fall", "unusual"}
	switch {
	case !slices.Contains(types, c.Type):
		return invalid("unknown type of condition %.40q; use %s", c.Type, strings.Join(types, ", "))
	case (c.Type == "rise" || c.Type == "fall") && c.Value <= 0:
		return invalid("the value of %s must be a share above 0: 0.3 is 30 %%", c.Type)
	case c.Type == "fall" && c.Value > 1:
		return invalid("a value cannot fall by more than 1, which is 100 %%")
	case c.Type == "unusual" && c.Value != 0:
		return invalid("unusual has no value")
	case !slices.Contains([]string{"", "day", "week"}, c.Compare):
		return invalid("compare must be day or week")
	case c.Compare != "" && c.Type != "rise" && c.Type != "fall":
		return invalid("compare belongs to rise and fall")
	}
	return nil
}

// days returns how many days earlier the values are that a condition compares with.
func (c Condition) days() int {
	if c.Compare == "day" {
		return 1
	}
	return 7
}

// reading is a value, and whether it meets the condition.
type reading struct {
	Value float64 // NaN: none, which meets no condition
	// Low and High are what was expected; both are NaN if nothing was.
	Low, High float64
	Met       bool
}

// fits reports whether an alert can stay as it is. A missing value says nothing, so that an alert about a rate does not
// end because there are no events at all.
func (r reading) fits(firing bool) bool { return math.IsNaN(r.Value) || r.Met == firing }

// valueAt returns the value of the window that ends at a time.
type valueAt func(end time.Time) (float64, error)

// read compares the value of the window that ends at a time with earlier ones, where the condition needs them.
func (c Condition) read(m Measure, at valueAt, end time.Time) (reading, error) {
	none := math.NaN()
	r := reading{Low: none, High: none}
	var err error
	if r.Value, err = at(end); err != nil || math.IsNaN(r.Value) {
		return r, err
	}
	switch c.Type {
	case "above":
		r.Met = exceeds(r.Value, c.Value)
	case "below":
		r.Met = exceeds(c.Value, r.Value)
	case "rise", "fall":
		before, err := at(end.In(m.Location()).AddDate(0, 0, -c.days()))
		if err != nil || math.IsNaN(before) {
			return r, err
		}
		r.Low, r.High = before, before
		now := r.Value
		if c.Type == "fall" {
			now, before = -now, -before
		}
		r.Met = exceeds(now, before) && !exceeds(before+c.Value*math.Abs(before), now) // any change from 0 is large enough
	case "unusual":
		r.Low, r.High, err = usual(m, at, end)
		r.Met = exceeds(r.Low, r.Value) || exceeds(r.Value, r.High)
	}
	return r, err
}

// exceeds reports whether a is greater than b by more than rounding can explain: 0.1 + 0.2 is not above 0.3, and 12 is not below
// 10 * 1.2.
func exceeds(a, b float64) bool {
	const rounding = 1e-13
	return a-b > rounding*max(math.Abs(a), math.Abs(b))
}

const (
	// Weeks and neighbors are what a value is compared with: the same hour of the same weekday.
	seasonWeeks = 6
	// minSeason is how many earlier values are needed to say what is usual: those of three weeks.
	minSeason = 3
	// maxDeviation is how many standard deviations are usual. With 100 checks a day, chance alone exceeds 4 about
	// once in half a year if values are distributed normally.
	maxDeviation = 4
)

// usual returns the range of usual values at this time of the week: the median of the same time in earlier weeks, and
// four times the deviation. Outliers, such as the last incident, hardly change either. The deviation is at least a
// tenth of the median and, for whole numbers, what chance does to counts (the square root). The range is NaN if there
// is not enough history.
func usual(m Measure, at valueAt, end time.Time) (low, high float64, err error) {
	none := math.NaN()
	shifts := []time.Duration{0}
	if m.Window() <= 3*time.Hour { // the windows before and after are much alike
		shifts = []time.Duration{-m.Window(), 0, m.Window()}
	}
	var values []float64
	hasHistory := false
	weeks := 0
	for week := seasonWeeks; week > 0; week-- {
		center := end.In(m.Location()).AddDate(0, 0, -7*week)
		var found []float64
		for _, shift := range shifts {
			v, err := at(center.Add(shift))
			if err != nil {
				return none, none, err
			}
			if !math.IsNaN(v) {
				found = append(found, v)
			}
			hasHistory = hasHistory || v > 0
		}
		if hasHistory && len(found) > 0 { // before the first event, counts are 0
			values = append(values, found...)
			weeks++
		}
	}
	if weeks < minSeason {
		return none, none, nil
	}
	center := median(values)
	areCounts := true
	distances := make([]float64, len(values))
	for i, v := range values {
		distances[i] = math.Abs(v - center)
		areCounts = areCounts && v == math.Trunc(v)
	}
	// 1.4826 times the median distance estimates the standard deviation of a normal distribution.
	deviation := max(1.4826*median(distances), 0.1*math.Abs(center))
	if areCounts {
		deviation = max(deviation, math.Sqrt(max(center, 1)))
	}
	return center - maxDeviation*deviation, center + maxDeviation*deviation, nil
}

func median(values []float64) float64 {
	sorted := slices.Sorted(slices.Values(values))
	middle := len(sorted) / 2
	if len(sorted)%2 == 1 {
		return sorted[middle]
	}
	return (sorted[middle-1] + sorted[middle]) / 2
}

// describe says in a sentence why the state changed.
func (c Condition) describe(r reading) string {
	value := "The value is " + formatValue(r.Value)
	if !r.Met {
		if c.Type == "above" || c.Type == "below" {
			return fmt.Sprintf("%s, no longer %s %s.", value, c.Type, formatValue(c.Value))
		}
		return value + ", which is normal again."
	}
	switch c.Type {
	case "above", "below":
		return fmt.Sprintf("%s, %s %s.", value, c.Type, formatValue(c.Value))
	case "rise", "fall":
		when := "week"
		if c.Compare == "day" {
			when = "day"
		}
		direction := "more"
		if c.Type == "fall" {
			direction = "less"
		}
		if r.Low == 0 {
			return fmt.Sprintf("%s. At the same time the %s before, it was 0.", value, when)
		}
		return fmt.Sprintf("%s, %.0f%% %s than at the same time the %s before (%s).",
			value, 100*math.Abs(r.Value/r.Low-1), direction, when, formatValue(r.Low))
	}
	if r.Low <= 0 {
		return fmt.Sprintf("%s. At this time of the week it is usually below %s.", value, formatValue(r.High))
	}
	return fmt.Sprintf("%s. At this time of the week it is usually between %s and %s.", value, formatValue(r.Low), formatValue(r.High))
}

// formatValue writes a number with at most four significant decimals.
func formatValue(v float64) string {
	if math.IsNaN(v) {
		return "missing"
	}
	if math.Abs(v) >= 1000 {
		return strconv.FormatFloat(math.Round(v), 'f', 0, 64)
	}
	short, _ := strconv.ParseFloat(strconv.FormatFloat(v, 'g', 4, 64), 64)
	return strconv.FormatFloat(short, 'f', -1, 64)
}
