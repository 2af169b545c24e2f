package ingest

import (
	"math"
	"slices"
	"sync"
	"time"

	"spoor/internal/cores"
)

// fairness keeps a key with many connections from slowing down a key with few, in a collector where
// their events share log entries. It counts the requests of each key, and uses the counts three times:
//
//   - Before a commit, the collector waits briefly for the clients that the last commit answered. It
//     stops waiting as soon as most clients of any one key are back (anyReturned).
//   - After a commit, requests of keys with few requests are answered first (sortFewestFirst).
//   - The many requests of a busy key are answered a few at a time while a smaller key is active.
//     Otherwise all of them would compete for the CPUs with the next request of the smaller key (answer).
//
// The mutex of the collector guards all fields.
type fairness struct {
	keys     map[string]*keyLoad
	smallest int // recent load of the least active key, in sixteenths

	waking []*keyLoad // keys with requests to answer, the next one first
	awake  int        // requests that wakeLoop has answered and that have not left yet
	wake   sync.Cond  // waking has an element, or the collector was closed

	light   *keyLoad // of the last request that was not heavy, see pacing
	lightAt time.Duration
}

// keyLoad counts the requests of one key in the collector.
type keyLoad struct {
	inside   int        // requests, until they leave
	gathered int        // of those, decoded and waiting for the log
	recent   int        // recent maximum of inside, in sixteenths
	decided  []*Request // to be answered by wakeLoop

	bytes   int // of recent bodies, as of weighed
	weighed time.Duration
}

const (
	sixteenth = 16
	// maxKeys is how many keys are counted separately; all others share one keyLoad.
	maxKeys = 256
	// minPacedRequests: the requests of a key with fewer than this are always answered at once.
	minPacedRequests = 8
	// similarFactor: keys whose load differs by less than this factor do not have to wait for each other.
	similarFactor = 4
	// wakePause is the time between two rounds of wakeLoop, in which the CPUs can do other work.
	wakePause = 50 * time.Microsecond
)

func (f *fairness) init(mu *sync.Mutex) {
	f.keys = map[string]*keyLoad{}
	f.wake.L = mu
}

func (f *fairness) loadOf(key string) *keyLoad {
	load := f.keys[key]
	if load == nil && len(f.keys) >= maxKeys {
		key = ""
		load = f.keys[key]
	}
	if load == nil {
		load = &keyLoad{}
		f.keys[key] = load
	}
	return load
}

// update follows the load of each key: upwards at once, downwards slowly.
func (f *fairness) update() {
	f.smallest = math.MaxInt
	for key, load := range f.keys {
		load.recent = max(load.inside*sixteenth, load.recent-(load.recent+7)/8)
		if load.recent == 0 {
			delete(f.keys, key)
			continue
		}
		f.smallest = min(f.smallest, load.recent)
	}
}

// largest returns the recent load of the most active key, in requests.
func (f *fairness) largest() int {
	requests := 0
	for _, load := range f.keys {
		requests = max(requests, load.recent/sixteenth)
	}
	return requests
}

// anyReturned reports whether three quarters of the recent requests of some key are gathered again.
func (f *fairness) anyReturned() bool {
	for _, load := range f.keys {
		if load.gathered > 0 && 4*sixteenth*load.gathered >= 3*load.recent {
			return true
		}
	}
	return false
}

// sortFewestFirst sorts the requests of a builder by the load of their keys.
func (c *Collector) sortFewestFirst(parts []part) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.fairness.keys) > 1 {
		slices.SortStableFunc(parts, func(a, b part) int { return a.req.load.recent - b.req.load.recent })
	}
}

// answer lets a request continue whose events are decided: at once, or through wakeLoop if its key is
// much busier than another one.
func (c *Collector) answer(r *Request) {
	c.mu.Lock()
	f := &c.fairness
	load := r.load
	paced := load.recent > minPacedRequests*sixteenth && load.recent/similarFactor >= f.smallest
	if paced {
		load.decided = append(load.decided, r)
		if len(load.decided) == 1 {
			f.waking = append(f.waking, load)
			f.wake.Signal()
		}
	}
	c.mu.Unlock()
	if !paced {
		r.commit.done <- struct{}{}
	}
}

// sleep makes room for wakeLoop to answer another request in place of r.
func (f *fairness) sleep(r *Request) {
	if r.paced {
		r.paced = false
		f.awake--
	}
}

// wakeLoop answers the requests of busy keys until Close, one key after the other, as many at a time
// as keep the CPUs busy.
func (c *Collector) wakeLoop() {
	f := &c.fairness
	maxAwake := 2 * cores.Count()
	c.mu.Lock()
	defer c.mu.Unlock()
	for {
		for len(f.waking) == 0 {
			if c.closed && c.inside == 0 {
				return
			}
			f.wake.Wait()
		}
		for f.awake < maxAwake && len(f.waking) > 0 {
			load := f.waking[0]
			f.waking = append(f.waking[:0], f.waking[1:]...)
			r := load.decided[0]
			load.decided[0] = nil
			load.decided = load.decided[1:]
			if len(load.decided) > 0 {
				f.waking = append(f.waking, load)
			}
			f.awake++
			r.paced = true
			r.commit.done <- struct{}{} // never blocks: the channel has a buffer
		}
		c.mu.Unlock()
		time.Sleep(wakePause)
		c.mu.Lock()
	}
}
