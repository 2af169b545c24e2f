// Package exports writes events into the archive's store as NDJSON, CSV or Parquet, once for a
// range or on a schedule.
//
// An export is defined by a document in the log, so every node knows it. The leader writes a file
// for each period, and records it in a manifest next to the files. A period is complete when a
// manifest names its file, so there is exactly one per period, whatever restarts or leader changes
// happen. Deletions reach the files within the same time as in the archive.
//
//	exports/NAME/date=2026-05-01/part-SHA.ndjson            a file per day,
//	exports/NAME/date=2026-05-01/hour=13/part-SHA.ndjson    or per hour
//	manifest/exports/NAME/2026-05.json                      files of a month, see Month
package exports

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"spoor/engine/value"
	"spoor/server/analytics/queries"
	"spoor/server/core/api"
	"spoor/server/core/docstore"
	"spoor/server/delivery/export"
)

var spec = docstore.Spec[Definition]{
	Kind: "export", Noun: "export", ErrorCode: "bad_export", Limits: docstore.Limits{Documents: MaxExports, Bytes: docstore.MaxBytes, Versions: docstore.DefaultVersions},
	References:     func(d *Definition) []docstore.Ref { return queries.ConditionRefs(d.Where) },
	NoPersonalData: true, Rebuild: docstore.RebuildAll,
}

// Limits of exports.
const (
	MaxExports      = 100
	MaxPeriods      = 200_000 // files of an export: 22 years of hours
	maxWindow       = 366
	maxNameBytes    = 100
	maxEvents       = 1000 // event names, and columns
	maxWhereBytes   = 16 << 10
	maxDelay        = 30 * 24 * time.Hour
	defaultDayDelay = 6 * time.Hour
	defaultHour     = 15 * time.Minute
)

const letters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_."

// Definition defines an export.
type Definition struct {
	// From and To limit the events, as RFC 3339 times or dates. Without To, an export with Every
	// continues forever, and any other ends now.
	From string `json:"from"`
	To   string `json:"to,omitempty"`
	// Every is "day" or "hour" for a file per completed period, or "" for a single export with a
	// file per day.
	Every string `json:"every,omitempty"`
	// Window is the number of periods in a file, ending with its own. Default: 1.
	Window int `json:"window,omitzero"`
	// Delay is how long to wait for late events after a period ends, such as "30m". Default: 6 h
	// for days, 15 min for hours.
	Delay string `json:"delay,omitempty"`
	// Late has a file written again when events of its period arrive after it.
	Late    bool     `json:"late,omitzero"`
	Format  string   `json:"format"` // ndjson, csv or parquet
	Where   string   `json:"where,omitempty"`
	Events  []string `json:"events,omitempty"`
	Columns []string `json:"columns,omitempty"`
	// State is the requested state: "", StateCanceled or stateRemoved.
	State string `json:"state,omitempty"`
}

// Requested states.
const (
	StateCanceled = "canceled" // write no more files; existing ones remain, and deletions still apply to them
	stateRemoved  = "removed"  // delete the files, then the export
)

// plan is a parsed definition.
type plan struct {
	Definition
	from, to time.Time // to is zero for an export without an end
	unit     time.Duration
	delay    time.Duration
}

// period is a file.
type period struct {
	name     string // 2026-05-01, or 2026-05-01T13
	from, to time.Time
}

func bad(format string, args ...any) error {
	return api.Fail(http.StatusBadRequest, "bad_export", format, args...)
}

func readTime(what, text string) (time.Time, error) {
	if t, ok := value.ParseUTC(text); ok {
		return t, nil
	}
	return time.Time{}, bad("invalid %s %.100q; write 2026-05-01, or 2026-05-01T10:00:00Z", what, text)
}

// planOf parses and validates a definition.
func planOf(d *Definition) (p *plan, err error) {
	p = &plan{Definition: *d, unit: 24 * time.Hour, delay: defaultDayDelay}
	switch d.Every {
	case "":
		p.delay = 0
	case "day":
	case "hour":
		p.unit, p.delay = time.Hour, defaultHour
	default:
		return nil, bad(`invalid every %.100q; use "day" or "hour", or omit it`, d.Every)
	}
	if p.from, err = readTime("from", d.From); err != nil {
		return nil, err
	}
	if d.To != "" {
		if p.to, err = readTime("to", d.To); err != nil {
			return nil, err
		}
		if !p.to.After(p.from) {
			return nil, bad("to must be after from")
		}
		if p.to.Sub(p.from)/p.unit > MaxPeriods {
			return nil, bad("the export would have more than %d files", MaxPeriods)
		}
	}
	if d.Delay != "" {
		if p.delay, err = time.ParseDuration(d.Delay); err != nil || p.delay < 0 || p.delay > maxDelay {
			return nil, bad("invalid delay %.100q; use a duration such as 30m, at most %s", d.Delay, maxDelay)
		}
	}
	switch {
	case !slices.Contains([]string{"ndjson", "csv", "parquet"}, d.Format):
		return nil, api.Fail(http.StatusBadRequest, "bad_format", "unknown format %.100q; use ndjson, csv or parquet",
			d.Format)
	case d.Every == "" && (d.Window != 0 || d.Delay != ""):
		return nil, bad("window and delay need every")
	case d.Window < 0 || d.Window > maxWindow:
		return nil, bad("window must be 1 to %d periods", maxWindow)
	case len(d.Events) > maxEvents || len(d.Columns) > maxEvents || slices.Contains(d.Events, ""):
		return nil, bad("events and columns can list up to %d non-empty names", maxEvents)
	case len(d.Where) > maxWhereBytes:
		return nil, bad("where is longer than %d bytes", maxWhereBytes)
	case slices.Contains(d.Columns, "*"): // the files of one export must have the same columns
		return nil, bad("columns must be names in an export to the archive, without *")
	case d.Columns != nil && d.Format == "ndjson":
		return nil, bad("columns is only supported for csv and parquet; ndjson contains whole events")
	}

	return p, nil
}

func checkName(name string) error {
	if name == "" || len(name) > maxNameBytes || strings.HasPrefix(name, ".") || strings.Trim(name, letters) != "" {
		return api.Fail(http.StatusBadRequest, "bad_name",
			"name must have 1 to %d letters, digits, hyphens, underscores or dots, and must not start with a dot",
			maxNameBytes)
	}
	return nil
}

// periods calls f with the periods that are due at a time, in order, until it returns false.
func (p *plan) periods(now time.Time, f func(period) bool) {
	for at := p.from.Truncate(p.unit); p.to.IsZero() || at.Before(p.to); at = at.Add(p.unit) {
		end := at.Add(p.unit)
		if p.Every != "" && now.Before(end.Add(p.delay)) {
			return
		}
		w := period{name: at.Format(time.DateOnly), from: end.Add(-time.Duration(max(1, p.Window)) * p.unit), to: end}
		if p.unit == time.Hour {
			w.name = at.Format("2006-01-02T15")
		}
		if w.from.Before(p.from) {
			w.from = p.from
		}
		if !p.to.IsZero() && w.to.After(p.to) {
			w.to = p.to
		}
		if !f(w) {
			return
		}
	}
}

// ended reports whether there are no more periods.
func (p *plan) ended(now time.Time) bool {
	return !p.to.IsZero() && (p.Every == "" || !now.Before(p.to.Add(p.unit+p.delay)))
}

// spec returns the specification of a period's events.
func (p *plan) spec(w *period) export.Spec {
	return export.Spec{
		From: w.from.Format(time.RFC3339), To: w.to.Format(time.RFC3339), Where: p.Where,
		Events: p.Events, Columns: p.columns(),
	}
}

func (p *plan) columns() []string {
	if p.Format == "parquet" {
		return p.Columns
	}
	return nil
}

// dir returns the directory of a period's file.
func (w *period) dir(name string) string {
	date, hour, hourly := strings.Cut(w.name, "T")
	dir := fmt.Sprintf("%s%s/date=%s/", filesDir, name, date)
	if hourly {
		dir += "hour=" + hour + "/"
	}
	return dir
}

const (
	filesDir     = "exports/"
	manifestsDir = "manifest/exports/"
)
