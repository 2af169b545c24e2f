package metrics

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"spoor/server/core/api"
)

// WritePrometheus writes each metric with the value of the last window that has ended, in Prometheus's text format. It
// leaves out values that do not exist, and metrics that fail.
func (m *Metrics) WritePrometheus(ctx context.Context, out io.Writer, now time.Time) {
	metrics := m.all()
	latest, _ := m.recent(ctx, metrics, now)
	for i, windows := range latest {
		metric := metrics[i]
		for len(windows) > 0 && windows[len(windows)-1].To.After(now) {
			windows = windows[:len(windows)-1]
		}
		if len(windows) == 0 {
			continue
		}
		help := metric.Title
		if help == "" {
			help = metric.Query
		}
		_, _ = fmt.Fprintf(out, "# HELP %s %s\n# TYPE %s gauge\n", metric.Name, helpEscapes.Replace(help), metric.Name)
		written := map[string]bool{}
		for _, v := range windows[len(windows)-1].Values {
			labels := labelText(metric.labels(v))
			if v.Value == nil || written[labels] { // Prometheus takes no text for the number 1 and the text "1"
				continue
			}
			written[labels] = true
			_, _ = fmt.Fprintf(out, "%s%s %g\n", metric.Name, labels, *v.Value)
		}
	}
}

var helpEscapes = strings.NewReplacer(`\`, `\\`, "\n", `\n`, "\r", `\n`)

// label is a name and a value of a series in Prometheus.
type label struct{ name, value string }

// labels returns the group of a value; none without `by`. The groups beyond the limit are "other", with a label of their
// own, since a value can have that name.
func (m *Metric) labels(v Value) []label {
	var labels []label
	used := map[string]bool{"all_others": true}
	for i := range m.query.By {
		name := labelName(strings.TrimPrefix(m.query.By[i].String(), "properties."))
		for used[name] { // Prometheus refuses all metrics if one has the same label twice
			name += "_"
		}
		used[name] = true
		value := ""
		switch {
		case v.Other:
			value = "other"
		case i < len(v.Key) && v.Key[i] != nil:
			value = strings.ToValidUTF8(fmt.Sprint(v.Key[i]), "\uFFFD")
		}
		labels = append(labels, label{name, value})
	}
	if v.Other {
		labels = append(labels, label{"all_others", "true"})
	}
	return labels
}

// labelText returns labels in Prometheus's text format, such as `{context_country="DE"}`.
func labelText(labels []label) string {
	if len(labels) == 0 {
		return ""
	}
	texts := make([]string, len(labels))
	for i, l := range labels {
		texts[i] = fmt.Sprintf(`%s="%s"`, l.name, api.EscapeLabel(l.value))
	}
	return "{" + strings.Join(texts, ",") + "}"
}

// labelName turns a field such as context.country into a name that Prometheus accepts.
func labelName(field string) string {
	name := strings.Map(func(r rune) rune {
		if r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' {
			return r
		}
		return '_'
	}, field)
	if name[0] >= '0' && name[0] <= '9' {
		name = "_" + name
	}
	return name
}
