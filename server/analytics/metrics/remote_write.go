package metrics

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/klauspost/compress/snappy"
	"google.golang.org/protobuf/encoding/protowire"

	"spoor/engine/query/parser"
	"spoor/server/core/docstore"
	"spoor/server/delivery/webhook"
)

// Remote is a server that takes metrics by Prometheus's remote-write protocol 1.0.
type Remote struct {
	URL   string // with a user and password, if the server wants them; "" for none
	Token string // sent as Authorization: Bearer
}

// Check returns an error for people if metrics cannot be sent. It has no secrets.
func (r Remote) Check() error {
	if r.URL == "" && r.Token == "" {
		return nil
	}
	if err := webhook.CheckURL(r.URL); err != nil {
		return errors.New("give the URL that takes remote write, such as https://USER:PASSWORD@prometheus.example/api/v1/write")
	}
	return nil
}

// RemoteOptions configure a RemoteWriter.
type RemoteOptions struct {
	Remote
	Project string // becomes a label, so that the metrics of several projects differ; "" for none
	Log     *slog.Logger
	Now     func() time.Time
}

const (
	remoteName = "state"

	remoteTick     = time.Second
	remoteMaxPause = time.Minute
	remoteTimeout  = 30 * time.Second // of queries and of the log, each
	// maxRemoteWindows is how many windows of a metric a request has.
	maxRemoteWindows = 100
	// remoteBacklog is how long windows wait for a server that is down.
	remoteBacklog = 24 * time.Hour
)

// remoteState is the document that says what was sent.
type remoteState struct {
	// Sent is the end of the last window that has arrived, by metric, in microseconds.
	Sent map[string]int64 `json:"sent"`
}

// remoteSpec is not for a rebuild: until its events are back, windows would be sent as empty.
var remoteSpec = docstore.Spec[remoteState]{
	Kind: "remote_write", Noun: "position of remote write", Limits: docstore.Limits{Documents: 1, Bytes: docstore.MaxBytes},
	NoReferences: true, NoPersonalData: true, Rebuild: docstore.RebuildNone,
}

// RemoteWriter sends each window once it is final. The event store is the queue, and the log has the position. So a new
// leader goes on where the last one was. If that had not stored its position, windows are sent again with the same
// times, and the receiver has them only once.
type RemoteWriter struct {
	RemoteOptions
	metrics *Metrics
	client  *webhook.Client
	// unreadable are the metrics whose last query has failed. Only SendDue uses it.
	unreadable map[string]bool

	mu       sync.Mutex // guards the fields below
	sent     int64      // samples
	rejected int64
	lag      time.Duration
}

// NewRemoteWriter returns a writer.
func (m *Metrics) NewRemoteWriter(opts RemoteOptions) *RemoteWriter {
	return &RemoteWriter{RemoteOptions: opts, metrics: m, unreadable: map[string]bool{}, client: webhook.NewClient(true)} // only who starts the server sets the URL
}

// explain returns the text of an error, with the answer of the receiver unless that repeats a secret.
func (w *RemoteWriter) explain(err error) string {
	text := webhook.Explain(err)
	secrets := []string{w.Token}
	if u, failed := url.Parse(w.URL); failed == nil {
		password, _ := u.User.Password()
		secrets = append(secrets, password)
	}
	if slices.ContainsFunc(secrets, func(secret string) bool { return secret != "" && strings.Contains(text, secret) }) {
		return err.Error()
	}
	return text
}

// remoteFailure is an error of the receiver, with a message that has no secrets.
type remoteFailure struct {
	cause   error
	message string
}

func (f *remoteFailure) Error() string { return f.message }
func (f *remoteFailure) Unwrap() error { return f.cause }

// noteUnreadable logs the first of several failures of a query. They cause no backoff, which would delay the other metrics.
func (w *RemoteWriter) noteUnreadable(metric string, err error) {
	switch {
	case err == nil:
		delete(w.unreadable, metric)
	case !w.unreadable[metric]:
		w.unreadable[metric] = true
		w.Log.Warn("cannot send a metric by remote write; retrying", "error", err)
	}
}

// SendDue sends the windows that are final and have not arrived.
func (w *RemoteWriter) SendDue(ctx context.Context) error {
	state := w.metrics.positions.Value(remoteName)
	now := w.Now()
	sent := map[string]int64{} // without deleted metrics
	lag := time.Duration(0)
	var undelivered error
	for _, metric := range w.metrics.all() {
		position := state.Sent[metric.Name]
		windows, to, err := w.read(ctx, metric, position, now)
		w.noteUnreadable(metric.Name, err)
		if undelivered == nil && len(windows) > 0 {
			if undelivered = w.send(ctx, metric, windows); undelivered == nil {
				position = to
			}
		}
		if position == 0 && len(windows) > 0 && undelivered != nil { // the first windows wait, too
			position = windows[0].From.UnixMicro()
		}
		if position > 0 {
			sent[metric.Name] = position
			lag = max(lag, time.Duration(metric.finalUntil(now)-position)*time.Microsecond)
		}
	}
	w.mu.Lock()
	w.lag = lag
	w.mu.Unlock()
	if undelivered != nil {
		undelivered = &remoteFailure{undelivered, w.explain(undelivered)}
	}
	if maps.Equal(sent, state.Sent) {
		return undelivered
	}
	ctx, cancel := context.WithTimeout(ctx, remoteTimeout)
	defer cancel()
	_, failure := w.metrics.positions.Put(ctx, remoteName, &remoteState{sent})
	return errors.Join(undelivered, failure)
}

// finalUntil returns the end of the last window that is final, in microseconds.
func (m *Metric) finalUntil(now time.Time) int64 {
	return m.query.Every.Start(now.Add(-m.settles).UnixMicro(), m.query.Location())
}

// read returns the next final windows of a metric after a time, and the end of the last one. A new metric begins with its
// latest window.
func (w *RemoteWriter) read(ctx context.Context, metric *Metric, after int64, now time.Time) (windows []Window, to int64, err error) {
	every, location := metric.query.Every, metric.query.Location()
	end := metric.finalUntil(now)
	if after >= end {
		return nil, after, nil
	}
	from := every.Start(end-1, location)
	if after > 0 {
		oldest := every.Start(now.Add(-remoteBacklog).UnixMicro(), location)
		from = min(from, max(every.Start(after, location), oldest))
	}
	to = from
	for range maxRemoteWindows {
		if to < end {
			to = every.Next(to, location)
		}
	}
	earlier := from // groups that had events lately are 0, not missing
	for range defaultWindows {
		earlier = every.Start(earlier-1, location)
	}
	ctx, cancel := context.WithTimeout(ctx, remoteTimeout)
	defer cancel()
	q := metric.between(earlier, to)
	outcome := w.metrics.runner.RunTogether(ctx, []*parser.Query{q})[0]
	if outcome.Err == nil {
		windows, outcome.Err = metric.windows(q, outcome.Result, now)
	}
	if outcome.Err != nil {
		return nil, after, fmt.Errorf("read the metric %s: %w", metric.Name, outcome.Err)
	}
	isEarlier := func(v Window) bool { return v.From.UnixMicro() < from }
	return slices.DeleteFunc(windows, isEarlier), to, nil
}

// send makes a request. If the receiver refuses the samples, such as those that it already has, the windows are halved until
// those that it refuses are alone, because it then stores nothing of the request.
func (w *RemoteWriter) send(ctx context.Context, metric *Metric, windows []Window) error {
	body, samples := metric.writeRequest(w.Project, windows)
	if samples == 0 {
		return nil
	}
	header := http.Header{
		"Content-Type": {"application/x-protobuf"}, "Content-Encoding": {"snappy"}, "X-Prometheus-Remote-Write-Version": {"0.1.0"},
	}
	if w.Token != "" {
		header.Set("Authorization", "Bearer "+w.Token)
	}
	err := w.client.Post(ctx, w.URL, header, snappy.Encode(nil, body))
	var refusal *webhook.Refusal
	isRefused := errors.As(err, &refusal) && refusal.IsFinal()
	switch {
	case isRefused && len(windows) > 1:
		half := len(windows) / 2
		if err := w.send(ctx, metric, windows[:half]); err != nil {
			return err
		}
		return w.send(ctx, metric, windows[half:])
	case isRefused:
		w.Log.Warn("the receiver of remote write refuses a window", "metric", metric.Name, "window", windows[0].To, "error", w.explain(err))
	case err != nil:
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if isRefused {
		w.rejected += samples
	} else {
		w.sent += samples
	}
	return nil
}

// writeRequest encodes windows as a WriteRequest, one series for each group. The time of a sample is when the last event
// could happen that counts: the end of its window, or for a funnel the end of the conversion window after it. Prometheus
// refuses earlier times.
//
//	WriteRequest  1 timeseries: repeated TimeSeries
//	TimeSeries    1 labels: repeated Label, sorted by name    2 samples: repeated Sample, sorted by time
//	Label         1 name: string    2 value: string
//	Sample        1 value: double   2 timestamp: int64, in milliseconds
func (m *Metric) writeRequest(project string, windows []Window) (request []byte, samples int64) {
	series := map[string][]byte{}
	var order []string
	for _, w := range windows {
		written := map[string]bool{}
		for _, v := range w.Values {
			labels := ofProject(project, m.labels(v))
			key := labelText(labels)
			if v.Value == nil || written[key] {
				continue
			}
			written[key] = true
			if series[key] == nil {
				order = append(order, key)
				series[key] = appendLabels(nil, append(labels, label{"__name__", m.Name}))
			}
			sample := protowire.AppendFixed64(protowire.AppendTag(nil, 1, protowire.Fixed64Type), math.Float64bits(*v.Value))
			sample = protowire.AppendVarint(protowire.AppendTag(sample, 2, protowire.VarintType), uint64(w.To.Add(m.reach).UnixMilli()))
			series[key] = appendMessage(series[key], 2, sample)
			samples++
		}
	}
	for _, key := range order {
		request = appendMessage(request, 1, series[key])
	}
	return request, samples
}

// ofProject adds the name of a project. A label of the same name gets the one that Prometheus gives it in this case.
func ofProject(project string, labels []label) []label {
	if project == "" {
		return labels
	}
	for i := range labels {
		if labels[i].name == "project" {
			labels[i].name = "exported_project"
		}
	}
	return append(labels, label{"project", project})
}

func appendLabels(out []byte, labels []label) []byte {
	slices.SortFunc(labels, func(a, b label) int { return strings.Compare(a.name, b.name) })
	for _, l := range labels {
		if l.value == "" { // the same as no label
			continue
		}
		text := appendMessage(nil, 1, []byte(l.name))
		out = appendMessage(out, 1, appendMessage(text, 2, []byte(l.value)))
	}
	return out
}

func appendMessage(out []byte, field protowire.Number, message []byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(out, field, protowire.BytesType), message)
}

// WriteMetrics writes the progress in Prometheus's format. Only the leader knows it.
func (w *RemoteWriter) WriteMetrics(out io.Writer) {
	w.mu.Lock()
	defer w.mu.Unlock()
	_, _ = fmt.Fprintf(out, "spoor_remote_write_samples_total %d\n", w.sent)
	_, _ = fmt.Fprintf(out, "spoor_remote_write_rejected_total %d\n", w.rejected)
	_, _ = fmt.Fprintf(out, "spoor_remote_write_lag_seconds %g\n", w.lag.Seconds())
}
