package alerts

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"spoor/server/core/api"
)

// Preview says how often an alert would have fired.
type Preview struct {
	From    time.Time  `json:"from"`
	To      time.Time  `json:"to"`
	Checked int        `json:"checked"` // values
	Fired   []Incident `json:"fired"`   // oldest first
	// Warnings are those of the query, such as names that no event has.
	Warnings []string `json:"warnings,omitzero"`
}

// Incident is a time in which an alert fires.
type Incident struct {
	From time.Time  `json:"from"`
	To   *time.Time `json:"to"` // null if it has not ended
	Text string     `json:"text"`
}

const (
	previewDays    = 30
	previewTimeout = 30 * time.Second
	// maxPreviewed is how many windows a preview reads, below the limit of points in a query.
	maxPreviewed = 18_000
	// maxPreviewedValues bounds the memory of a preview with groups.
	maxPreviewedValues = 500_000
)

// Preview checks the alert in the body on the events of the last 30 days, window by window.
func (a *Alerts) Preview(c *api.Request) (any, error) {
	alert, err := a.decode(c.Body)
	if err != nil {
		return nil, err
	}
	series, from, err := a.readSeries(c, alert)
	if err != nil {
		return nil, err
	}
	window := alert.measure.Window()
	r := rehearsal{alert: alert, series: series, differs: make([]time.Time, len(series.Groups)), incidents: make([]int, len(series.Groups))}
	p := Preview{From: from.UTC(), To: c.Now.UTC(), Fired: []Incident{}, Warnings: series.Warnings}
	for end := from.Add(window); !end.After(c.Now); end = end.Add(window) {
		if err := r.check(&p, end); err != nil {
			return nil, err
		}
		p.Checked++
	}
	return p, nil
}

// rehearsal checks an alert on past values.
type rehearsal struct {
	alert  *Alert
	series Series
	// By group:
	differs   []time.Time // since when the value has not fitted the state
	incidents []int       // the number of the incident in which it fires; 0 if it does not
}

// check adds what happens at the end of a window. Groups that begin to fire together are one incident, which ends with the
// last of them.
func (r *rehearsal) check(p *Preview, end time.Time) error {
	var begun []groupReading
	for g, key := range r.series.Groups {
		reading, err := r.alert.Condition.read(r.alert.measure, r.valuesOf(g), end)
		if err != nil {
			return err
		}
		if reading.fits(r.incidents[g] > 0) {
			r.differs[g] = time.Time{}
			continue
		}
		if r.differs[g].IsZero() {
			r.differs[g] = end
		}
		if end.Sub(r.differs[g]) < r.alert.wait {
			continue
		}
		if reading.Met {
			r.incidents[g] = len(p.Fired) + 1
			begun = append(begun, groupReading{Key: key, reading: reading})
			continue
		}
		incident := r.incidents[g]
		r.incidents[g] = 0
		if !slices.Contains(r.incidents, incident) {
			last := end.UTC()
			p.Fired[incident-1].To = &last
		}
	}
	if len(begun) > 0 {
		p.Fired = append(p.Fired, Incident{From: end.UTC(), Text: r.alert.summary(begun, nil)})
	}
	return nil
}

// valuesOf returns the values of a group.
func (r *rehearsal) valuesOf(group int) valueAt {
	window := r.alert.measure.Window()
	return func(end time.Time) (float64, error) {
		i := int(math.Round(float64(end.Sub(r.series.First))/float64(window))) - 1
		if i < 0 || i >= len(r.series.Values[group]) {
			return math.NaN(), nil
		}
		return r.series.Values[group][i], nil
	}
}

// readSeries reads the values of the last 30 days, and those before that the condition compares them with. from is where
// the preview begins.
func (a *Alerts) readSeries(c *api.Request, alert *Alert) (s Series, from time.Time, err error) {
	window := alert.measure.Window()
	history := 2 * window // the windows beside the same time of a week
	switch alert.Condition.Type {
	case "rise", "fall":
		history += time.Duration(alert.Condition.days()) * 24 * time.Hour
	case "unusual":
		history += seasonWeeks * 7 * 24 * time.Hour
	}
	length := max(previewDays*24*time.Hour, 3*window)
	if most := maxPreviewed - history/window; length/window > most {
		length = most * window
	}
	limit := alert.measure.Limit()
	groups := min(limit, maxPreviewedValues/int((length+history)/window))
	ctx, cancel := context.WithTimeout(c.Reading, previewTimeout)
	defer cancel()
	s, err = alert.measure.Series(ctx, c.Now.Add(-length-history), c.Now, groups)
	if s.More {
		s.Warnings = append(s.Warnings, fmt.Sprintf("There are more groups. The preview is about the %d largest.", groups))
	}
	return s, s.First.Add((history + window - 1) / window * window), err
}
