package metrics

import (
	"context"
	"maps"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/go-json-experiment/json"
)

const (
	// updatePause is the pause between two updates of the latest windows, while anybody wants them.
	updatePause = 500 * time.Millisecond
	// historyPause is after how long earlier windows are read again, for events that came late.
	historyPause = 2 * time.Minute
	// busyShare bounds the work: all metrics together take at most a twentieth of the time of one CPU.
	busyShare = 20
	// updateTimeout bounds one update.
	updateTimeout = 10 * time.Second
)

// live has the latest windows of all metrics, while clients follow them.
type live struct {
	mu      sync.Mutex
	clients int
	metrics map[string]*liveMetric
	version uint64        // grows with each change
	changed chan struct{} // closed with the next change
	// texts are the changes since earlier versions: most clients have seen the same.
	texts map[uint64][][]byte
}

type liveMetric struct {
	Metric
	windows []liveWindow // the latest defaultWindows, oldest first
	version uint64       // of the metric itself
	deleted bool

	next        time.Time // when the latest windows are due
	nextHistory time.Time // when all are
	history     []Window  // all, as they were read last; must not be changed
}

type liveWindow struct {
	Window
	version uint64
}

// update reads what is due. The longer a metric takes, the longer is the pause until the next time.
func (m *Metrics) update(ctx context.Context, now time.Time) error {
	ctx, cancel := context.WithTimeout(ctx, updateTimeout)
	defer cancel()
	metrics := m.all()
	m.live.keep(metrics)
	latest, old := m.live.due(metrics)
	pause := func(took time.Duration) time.Duration { return time.Duration(busyShare*len(metrics)) * took }
	if len(latest) > 0 {
		windows, took := m.recent(ctx, latest, now)
		for i, metric := range latest {
			m.live.put(metric.Name, windows[i])
			m.live.with(metric.Name, func(known *liveMetric) { known.next = time.Now().Add(pause(took[i])) })
		}
	}
	if old == nil {
		return nil
	}
	began := time.Now()
	var earlier []Window
	m.live.with(old.Name, func(known *liveMetric) { earlier = known.history })
	windows, err := m.history(ctx, old, defaultWindows, now, earlier)
	m.live.put(old.Name, windows)
	next := time.Now().Add(max(historyPause, pause(time.Since(began))))
	m.live.with(old.Name, func(known *liveMetric) {
		known.nextHistory = next
		known.history = windows
	})
	return err
}

// due returns the metrics whose latest windows are due, and one of which all are.
func (l *live) due(metrics []*Metric) (latest []*Metric, old *Metric) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	for _, metric := range metrics {
		known := l.metrics[metric.Name]
		switch {
		case now.After(known.nextHistory) && (old == nil || known.nextHistory.Before(l.metrics[old.Name].nextHistory)):
			old = metric
		case now.After(known.next) && len(known.windows) > 0:
			latest = append(latest, metric)
		}
	}
	return latest, old
}

// with calls f with a metric.
func (l *live) with(name string, f func(*liveMetric)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f(l.metrics[name])
}

func (l *live) isFollowed() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.clients > 0
}

// keep adds new metrics, and drops those that do not exist any more.
func (l *live) keep(metrics []*Metric) {
	l.mu.Lock()
	defer l.mu.Unlock()
	exists := map[string]bool{}
	for _, metric := range metrics {
		exists[metric.Name] = true
		if known := l.metrics[metric.Name]; known == nil || known.Index != metric.Index {
			l.next()
			l.metrics[metric.Name] = &liveMetric{Metric: *metric, version: l.version}
		}
	}
	for name, metric := range l.metrics {
		if !exists[name] && !metric.deleted {
			l.next()
			l.metrics[name] = &liveMetric{Metric: Metric{Name: name}, version: l.version, deleted: true}
		}
	}
}

// next begins a new version, and wakes the clients. The caller holds l.mu.
func (l *live) next() {
	l.version++
	l.texts = map[uint64][][]byte{}
	if l.changed != nil {
		close(l.changed)
		l.changed = nil
	}
}

// put stores windows of a metric, each with a new version if its values have changed.
func (l *live) put(name string, windows []Window) {
	l.mu.Lock()
	defer l.mu.Unlock()
	metric := l.metrics[name]
	if metric == nil || metric.deleted || len(windows) == 0 {
		return
	}
	var isNews bool
	for _, w := range windows {
		i, found := slices.BinarySearchFunc(metric.windows, w, func(a liveWindow, b Window) int { return a.From.Compare(b.From) })
		if found && (metric.windows[i].State == Revised && w.State == Final || reflect.DeepEqual(metric.windows[i].Window, w)) {
			continue // only the history tells what was revised
		}
		if !found {
			metric.windows = slices.Insert(metric.windows, i, liveWindow{})
		}
		metric.windows[i] = liveWindow{w, l.version + 1}
		isNews = true
	}
	if isNews {
		l.next()
	}
	metric.windows = metric.windows[max(0, len(metric.windows)-defaultWindows):]
}

// Follower is a client that follows the metrics.
type Follower struct {
	live *live
	seen uint64 // version
}

// Follow returns a client, which the caller closes. It first gets the latest windows of all metrics.
func (m *Metrics) Follow() *Follower {
	m.live.mu.Lock()
	defer m.live.mu.Unlock()
	m.live.clients++
	return &Follower{live: &m.live}
}

// Close ends the client.
func (f *Follower) Close() {
	f.live.mu.Lock()
	defer f.live.mu.Unlock()
	f.live.clients--
}

// Update is what has changed of a metric.
type Update struct {
	WithWindows
	Deleted bool `json:"deleted,omitzero"`
}

// Next returns what has changed since the last call, as Server-Sent Events. changed is closed when there may be more. A
// slow client misses values in between, but never the latest.
func (f *Follower) Next(context.Context) (text [][]byte, changed <-chan struct{}, err error) {
	l := f.live
	l.mu.Lock()
	defer l.mu.Unlock()
	text, known := l.texts[f.seen]
	if !known {
		if text, err = l.since(f.seen); err != nil {
			return nil, nil, err
		}
		l.texts[f.seen] = text
	}
	f.seen = l.version
	if l.changed == nil {
		l.changed = make(chan struct{})
	}
	return text, l.changed, nil
}

// since returns what has changed since a version. The caller holds l.mu.
func (l *live) since(version uint64) (text [][]byte, err error) {
	for _, name := range slices.Sorted(maps.Keys(l.metrics)) {
		metric := l.metrics[name]
		u := Update{WithWindows: WithWindows{Metric: metric.Metric, Windows: []Window{}}, Deleted: metric.deleted}
		for _, w := range metric.windows {
			if w.version > version {
				u.Windows = append(u.Windows, w.Window)
			}
		}
		isKnown := metric.deleted || len(metric.windows) > 0
		hasChanged := len(u.Windows) > 0 || metric.version > version
		if !isKnown || !hasChanged {
			continue
		}
		data, err := json.Marshal(u)
		if err != nil {
			return nil, err
		}
		text = append(text, slices.Concat([]byte("event: metric\ndata: "), data, []byte("\n\n")))
	}
	return text, nil
}

// Beat returns what to send when nothing has changed for a while.
func (f *Follower) Beat() []byte { return []byte(":\n\n") }
