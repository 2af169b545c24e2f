// Data quality: counts of late events, events with future timestamps, duplicates, violations and
// unknown names by event name and source, for the last two days. The counts cover this server since
// its start. They are in memory and limited in number.
package governance

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"spoor/engine/person"
)

const (
	// QualityHours is how many hours are kept for each series.
	QualityHours = 48
	// MaxSeries is the maximum number of pairs of event name and source; the rest share one series.
	MaxSeries = 2000
	// Beyond that, reservedSeries more are for sources with fewer than minSourceSeries, which another source has crowded out.
	reservedSeries  = 500
	minSourceSeries = 100
	// Other is the event name of that series.
	Other = "(other)"
	// DefaultMaxAhead is how far after its receipt an event's timestamp may be by default.
	DefaultMaxAhead = 5 * time.Minute
	maxVersions     = 16 // schema versions of a series
)

// LatenessBuckets are the upper limits of lateness buckets, from event time to receipt. The last
// bucket has none.
var LatenessBuckets = [...]time.Duration{
	time.Minute, time.Hour, 24 * time.Hour, 7 * 24 * time.Hour,
	30 * 24 * time.Hour,
}

var ageNames = [len(LatenessBuckets) + 1]string{"1m", "1h", "1d", "7d", "30d", "older"}

// QualityCounts counts events.
type QualityCounts struct {
	Received   uint64 `json:"received"`
	Duplicates uint64 `json:"duplicates"`
	Future     uint64 `json:"future"`    // timestamp more than five minutes after receipt
	Violating  uint64 `json:"violating"` // violates its schema
	Missing    uint64 `json:"missing"`   // lacks a required field; included in Violating
	Unknown    uint64 `json:"unknown"`   // no schema, although the policy requires one
	Refused    uint64 `json:"refused"`   // became a dead letter
	Dropped    uint64 `json:"dropped"`   // dropped for lack of consent
	Redacted   uint64 `json:"redacted"`  // a value was redacted
	TooLate    uint64 `json:"tooLate"`   // later than allowed
	ages       [len(LatenessBuckets) + 1]uint64
}

func (c *QualityCounts) add(o *QualityCounts) {
	c.Received += o.Received
	c.Duplicates += o.Duplicates
	c.Future += o.Future
	c.Violating += o.Violating
	c.Missing += o.Missing
	c.Unknown += o.Unknown
	c.Refused += o.Refused
	c.Dropped += o.Dropped
	c.Redacted += o.Redacted
	c.TooLate += o.TooLate
	for i := range c.ages {
		c.ages[i] += o.ages[i]
	}
}

// Late returns the number of events by lateness: up to 1m, 1h, 1d, 7d, 30d, and older.
func (c *QualityCounts) Late() map[string]uint64 {
	out := map[string]uint64{}
	for i, n := range c.ages {
		out[ageNames[i]] = n
	}
	return out
}

// QualityEvent is the result of processing an event.
type QualityEvent struct {
	Received                             int64 // microseconds since the Unix epoch
	Time                                 int64 // timestamp; equal to Received if there is none
	Violating, Unknown, Refused, Dropped bool
	Missing, Redacted, TooLate           bool
	Version                              int  // of the schema, or 0
	Future                               bool // whether the timestamp is too far after the receipt
}

// QualitySeries holds the counts of an event name from a source.
type QualitySeries struct {
	mu       sync.Mutex
	key      key
	hours    [QualityHours]hour
	versions map[int]uint64
	latest   int64 // receipt of the last event
}

type key struct{ event, source string }

type hour struct {
	number int64 // since the Unix epoch
	counts QualityCounts
}

const microsPerHour = int64(time.Hour / time.Microsecond)

func (s *QualitySeries) at(micros int64) *QualityCounts {
	n := micros / microsPerHour
	h := &s.hours[uint64(n)%QualityHours]
	if h.number < n {
		*h = hour{number: n}
	}
	return &h.counts
}

// LatenessBucketName returns the name of a lateness bucket.
func LatenessBucketName(bucket int) string { return ageNames[bucket] }

// Note counts an event and returns its lateness bucket.
func (s *QualitySeries) Note(e *QualityEvent) (bucket int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := s.at(e.Received)
	c.Received++
	s.latest = max(s.latest, e.Received)
	age := time.Duration(e.Received-e.Time) * time.Microsecond
	if e.Future {
		c.Future++
	}
	for bucket < len(LatenessBuckets) && age > LatenessBuckets[bucket] {
		bucket++
	}
	c.ages[bucket]++
	c.Violating += one(e.Violating)
	c.Missing += one(e.Missing)
	c.Unknown += one(e.Unknown)
	c.Refused += one(e.Refused)
	c.Dropped += one(e.Dropped)
	c.Redacted += one(e.Redacted)
	c.TooLate += one(e.TooLate)
	if e.Version > 0 {
		if s.versions == nil {
			s.versions = map[int]uint64{}
		}
		if _, ok := s.versions[e.Version]; ok || len(s.versions) < maxVersions {
			s.versions[e.Version]++
		}
	}
	return bucket
}

func one(is bool) uint64 {
	if is {
		return 1
	}
	return 0
}

// Duplicates counts duplicates.
func (s *QualitySeries) Duplicates(n int, received int64) {
	s.mu.Lock()
	s.at(received).Duplicates += uint64(n)
	s.mu.Unlock()
}

// QualityStats holds all series. It is safe for concurrent use.
type QualityStats struct {
	mu       sync.RWMutex
	series   map[key]*QualitySeries
	bySource map[string]int // number of series
}

// NewQualityStats returns empty statistics.
func NewQualityStats() *QualityStats {
	return &QualityStats{series: map[key]*QualitySeries{}, bySource: map[string]int{}}
}

// Series returns the series of a name and a source, and creates it if needed. It copies the texts.
func (b *QualityStats) Series(event, source []byte) *QualitySeries {
	b.mu.RLock()
	s := b.series[key{string(event), string(source)}]
	b.mu.RUnlock()
	if s != nil {
		return s
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	k := key{string(event), string(source)}
	if s := b.series[k]; s != nil {
		return s
	}
	hasReserve := b.bySource[k.source] < minSourceSeries && len(b.series) < MaxSeries+reservedSeries
	if len(b.series) >= MaxSeries && !hasReserve {
		k = key{event: Other}
		if s := b.series[k]; s != nil {
			return s
		}
	}
	s = &QualitySeries{key: k}
	b.series[k] = s
	b.bySource[k.source]++
	return s
}

// QualityReport covers some hours.
type QualityReport struct {
	Series  []QualitySeriesReport `json:"series"` // most events first
	Sources []QualitySourceReport `json:"sources"`
	// SharedUsers are userIds that link an implausible number of devices.
	SharedUsers []person.SharedUser `json:"sharedUsers"`
	// Quotas are those that have rejected something or are half used.
	Quotas []QuotaUse `json:"quotas"`
}

// QualitySeriesReport is the total of a series, and its hours.
type QualitySeriesReport struct {
	Event  string `json:"event"`
	Source string `json:"source"`
	QualityCounts
	Late     map[string]uint64 `json:"late"`
	Versions map[string]uint64 `json:"versions"` // of schemas, since the start
	Points   []QualityPoint    `json:"points,omitempty"`
}

// QualityPoint is an hour.
type QualityPoint struct {
	At time.Time `json:"t"`
	QualityCounts
}

// QualitySourceReport says how complete the data of a source is.
type QualitySourceReport struct {
	Source string    `json:"source"`
	Latest time.Time `json:"latest"` // receipt of its last event
	// Watermark is the event time up to which 99 % of the source's events have arrived, estimated
	// from their lateness. It is absent if too many are later than the last bucket.
	Watermark *time.Time `json:"watermark,omitempty"`
}

// QualityFilter selects the content of a report.
type QualityFilter struct {
	Event, Source string // empty means all
	Hours         int    // before now
	Points        bool
}

// Report returns a report.
func (b *QualityStats) Report(f QualityFilter, now time.Time) QualityReport {
	b.mu.RLock()
	all := make([]*QualitySeries, 0, len(b.series))
	for _, s := range b.series {
		if (f.Event == "" || f.Event == s.key.event) && (f.Source == "" || f.Source == s.key.source) {
			all = append(all, s)
		}
	}
	b.mu.RUnlock()
	first := now.UnixMicro()/microsPerHour - int64(f.Hours) + 1
	out := QualityReport{Series: []QualitySeriesReport{}, Sources: []QualitySourceReport{}}
	type source struct {
		latest int64
		counts QualityCounts
	}
	sources := map[string]*source{}
	for _, s := range all {
		r, latest := s.report(first, f.Points)
		out.Series = append(out.Series, r)
		x := sources[s.key.source]
		if x == nil {
			x = &source{}
			sources[s.key.source] = x
		}
		x.latest = max(x.latest, latest)
		x.counts.add(&r.QualityCounts)
	}
	slices.SortFunc(out.Series, func(a, b QualitySeriesReport) int {
		return cmp.Or(cmp.Compare(b.Received, a.Received), strings.Compare(a.Event, b.Event),
			strings.Compare(a.Source, b.Source))
	})
	for name, x := range sources {
		r := QualitySourceReport{Source: name, Latest: time.UnixMicro(x.latest).UTC()}
		var sum uint64
		for i, n := range x.counts.ages {
			if sum += n; i < len(LatenessBuckets) && x.counts.Received > 0 && sum*100 >= x.counts.Received*99 {
				at := r.Latest.Add(-LatenessBuckets[i])
				r.Watermark = &at
				break
			}
		}
		out.Sources = append(out.Sources, r)
	}
	slices.SortFunc(out.Sources, func(a, b QualitySourceReport) int { return strings.Compare(a.Source, b.Source) })
	return out
}

func (s *QualitySeries) report(first int64, points bool) (r QualitySeriesReport, latest int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r = QualitySeriesReport{Event: s.key.event, Source: s.key.source, Versions: map[string]uint64{}}
	for v, n := range s.versions {
		r.Versions[strconv.Itoa(v)] = n
	}
	for i := range s.hours {
		h := &s.hours[i]
		if h.number < first || h.counts == (QualityCounts{}) {
			continue
		}
		r.QualityCounts.add(&h.counts)
		if points {
			r.Points = append(r.Points, QualityPoint{time.UnixMicro(h.number * microsPerHour).UTC(), h.counts})
		}
	}
	slices.SortFunc(r.Points, func(a, b QualityPoint) int { return a.At.Compare(b.At) })
	r.Late = r.QualityCounts.Late()
	return r, s.latest
}
