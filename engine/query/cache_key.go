package query

import (
	"fmt"
	"math"

	"spoor/engine"
	"spoor/engine/query/parser"
	"spoor/engine/query/source"
	"spoor/segment"
)

// cacheKey returns a key that changes whenever the result can: it has the query with absolute times, the files in
// its reach and the version of the identity graph. Funnels depend on how far the data goes, too.
//
// Rows in memory have no stable name. If there are any in reach, or if the query depends on names, traits or
// cohorts, the key has the log index instead.
func cacheKey(x *source.Source, depends parser.Dependencies) string {
	text := x.Query.Resolved(x.Now)
	if x.Least > 0 {
		text += fmt.Sprintf("\nat least %d persons", x.Least)
	}
	isRolling := x.Query.Trend != nil && x.Query.Trend.LongestWindow() > 0 && x.To >= x.Now.UnixMicro()
	if depends&parser.OnCohorts != 0 || isRolling { // the time range of a cohort moves, and so does the current window
		text += x.Now.Format("\n2006-01-02T15:04")
	}
	all := depends&(parser.OnNames|parser.OnTraits|parser.OnCohorts|parser.OnPersonValues) != 0
	key := fmt.Appendf(nil, "%s\n%s %d", text, x.View.Fingerprint(), x.CurrentPeriod())
	if x.Query.Kind == parser.KindFunnel {
		key = fmt.Appendf(key, " %d", x.View.DataThrough)
	}
	reach := x.Reach()
	if depends&parser.OnFirstTime != 0 { // any earlier event can be the first
		reach.From = math.MinInt64
	}
	for _, r := range x.View.Segments {
		near := false
		r.Days(func(day int32, _ []segment.Section) {
			first := int64(day) * segment.MicrosPerDay
			near = near || first < reach.To && first+segment.MicrosPerDay > reach.From
		})
		if !near {
			continue
		}
		if all = all || !engine.IsFile(r); all {
			break
		}
		key = fmt.Appendf(key, " %s", r.Name())
	}
	if all {
		return fmt.Sprintf("%s\n@%d %d", text, x.View.AppliedIndex, x.CurrentPeriod())
	}
	return string(key)
}

// keepPartials lets the query use and keep the values of ranges of rows, if the rows alone decide on them: what is known of
// persons changes.
func keepPartials(x *source.Source, depends parser.Dependencies) {
	if x.Query.Kind == parser.KindTrend && depends == 0 {
		q := *x.Query
		q.Range = parser.Range{Last: parser.Day}
		x.KeptKey = q.String() + "\n" + x.View.DeletionFingerprint()
	}
}
