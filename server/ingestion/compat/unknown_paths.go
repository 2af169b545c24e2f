package compat

import (
	"fmt"
	"sync"
	"time"

	"github.com/VictoriaMetrics/metrics"
)

const (
	// unknownPathPause is the time between two log messages about the same path.
	unknownPathPause = time.Hour
	// maxUnknownPaths limits the paths that are logged within that time.
	maxUnknownPaths = 100
)

// unknownPaths counts and logs requests of other vendors' SDKs that no compatibility endpoint serves. A
// new version of an SDK may have changed its path, and then all of its events are lost.
type unknownPaths struct {
	counters map[string]*metrics.Counter // by vendor

	mu     sync.Mutex
	logged map[string]bool // paths since began
	began  time.Time
}

func newUnknownPaths(set *metrics.Set, vendors []string) *unknownPaths {
	u := &unknownPaths{counters: map[string]*metrics.Counter{}, logged: map[string]bool{}}
	for _, name := range vendors {
		u.counters[name] = set.NewCounter(fmt.Sprintf("spoor_compat_unknown_paths_total{product=%q}", name))
	}
	return u
}

// isNew reports whether a path should be logged now.
func (u *unknownPaths) isNew(path string, now time.Time) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	if now.Sub(u.began) >= unknownPathPause {
		clear(u.logged)
		u.began = now
	}
	if u.logged[path] || len(u.logged) >= maxUnknownPaths {
		return false
	}
	u.logged[path] = true
	return true
}

// Unknown counts and logs a path that does not exist, if a vendor's SDK may have sent it.
func (e *endpoints) Unknown(method, path []byte) {
	vendor, shown := e.mounted.VendorOf(path)
	counter := e.unknown.counters[vendor]
	if counter == nil {
		return
	}
	counter.Inc()
	if e.unknown.isNew(shown, e.env.Now()) {
		e.env.Log.Warn("an SDK requested a path that Spoor doesn't serve; its data may be lost",
			"product", vendor, "method", string(method), "path", shown)
	}
}
