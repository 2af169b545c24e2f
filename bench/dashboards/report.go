package dashboards

import (
	"fmt"
	"io"
	"text/tabwriter"
)

// Report is the result of a benchmark. Times are in milliseconds, sizes in bytes.
type Report struct {
	Events  int64       `json:"events"` // stored before, including duplicates
	Rate    int         `json:"events_per_second"`
	Metrics *MetricsRow `json:"live_metrics,omitempty"`
	Rows    []Row       `json:"dashboards"`
	// Cancelled is how long the server worked on a query after its client had left, at most.
	Cancelled float64 `json:"cancelled_ms"`
}

// Load is what the server did during a part of the measurement.
type Load struct {
	CPU             float64 `json:"cpus"` // in use on average
	PeakRSS         int64   `json:"peak_rss_bytes"`
	EventsPerSecond float64 `json:"acknowledged_per_second"`
	BatchP99        float64 `json:"batch_p99_ms"` // of a request with events, from when it was due
}

// Row is the result for a number of viewers.
type Row struct {
	Viewers          int     `json:"viewers"`
	Dashboards       int     `json:"dashboards"`
	QueriesPerSecond float64 `json:"queries_per_second"`
	P50              float64 `json:"p50_ms"` // of a whole dashboard
	P99              float64 `json:"p99_ms"`
	Refused          int     `json:"refused"` // queries that waited in vain, and were asked again
	Load
}

// MetricsRow compares the server's CPU with and without a client that follows live metrics.
type MetricsRow struct {
	Metrics  int     `json:"metrics"`
	CPUAlone float64 `json:"cpus_alone"`
	CPU      float64 `json:"cpus"`
	Extra    float64 `json:"extra"` // 0.15 is 15 % more
	// Late is set if fewer events were stored than should arrive: the figures say little then.
	Late bool `json:"late,omitempty"`
}

// WriteTable writes the report as text.
func (r *Report) WriteTable(out io.Writer) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', tabwriter.AlignRight)
	_, _ = fmt.Fprintf(w, "%d events stored, %d more each second\n\n", r.Events, r.Rate)
	if m := r.Metrics; m != nil {
		note := ""
		if m.Late {
			note = ". The machine was too busy to store all events in time, so this says little"
		}
		_, _ = fmt.Fprintf(w, "%d live metrics: %.2f instead of %.2f CPUs, %+.0f %%%s\n\n", m.Metrics, m.CPU, m.CPUAlone, 100*m.Extra, note)
	}
	_, _ = fmt.Fprintln(w, "viewers\tqueries/s\tdashboard p50 ms\tp99 ms\trefused\tCPUs\tpeak MiB\tevents/s\tbatch p99 ms\t")
	for _, row := range r.Rows {
		_, _ = fmt.Fprintf(w, "%d\t%.0f\t%.0f\t%.0f\t%d\t%.2f\t%d\t%.0f\t%.0f\t\n", row.Viewers, row.QueriesPerSecond, row.P50, row.P99,
			row.Refused, row.CPU, row.PeakRSS>>20, row.EventsPerSecond, row.BatchP99)
	}
	if err := w.Flush(); err != nil {
		return err
	}
	_, err := fmt.Fprintf(out, "\nA cancelled query ended after %.0f ms at most.\n", r.Cancelled)
	return err
}
