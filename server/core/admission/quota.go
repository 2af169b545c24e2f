package admission

import (
	"context"
	"slices"
	"sync"
	"time"
)

// Quota shares a number of units between keys. Keys that wait take turns by start-time fair queueing
// (Goyal, Vin, Cheng 1996): each has a clock that advances with what it gets, and the key with the
// earliest clock is next. Requests of one key are served in their order, so that small ones do not
// overtake a large one forever. No key holds more than its share.
//
// A Quota is safe for concurrent use.
type Quota struct {
	capacity       int64
	share          int64        // of one key
	contendedShare func() int64 // of one key while others are active; nil for share

	mu      sync.Mutex
	free    int64 // negative after ForceAcquire took more than was free
	clock   int64 // start of the last grant, on the clock of its key
	keys    map[string]*keyQueue
	waiting int

	grants       int64
	lastGrant    grant
	lastOfOthers grant // the last grant of another key than lastGrant's
}

// grant is a grant to a key. Numbers start at 1.
type grant struct {
	key    string
	number int64
}

// keyQueue is a key that holds units or waits for them.
type keyQueue struct {
	name  string
	held  int64
	clock int64
	queue []*waiter
}

type waiter struct {
	units int64
	cost  int64
	ready chan struct{}
}

const (
	// minRequests of the same size always fit into the share of a key, however small that is.
	minRequests = 4
	// A quota is contended if another key got one of the last contendedGrants grants.
	contendedGrants = 256
	// maxIdleKeys: beyond this many keys, idle ones are forgotten although their clocks are ahead.
	maxIdleKeys = 1024
)

// NewQuota returns a quota of capacity units, of which one key holds at most share.
func NewQuota(capacity, share int64) *Quota {
	return &Quota{capacity: capacity, share: min(share, capacity), free: capacity, keys: map[string]*keyQueue{}}
}

// LimitContended reduces the share of a key to share() while other keys are active. A few requests of
// a key always fit. It must be called before the first Acquire.
func (q *Quota) LimitContended(share func() int64) { q.contendedShare = share }

// Acquire takes units for a key. It waits for at most wait, and returns false if that was not enough.
// cost is what the clock of the key advances by: the units, or the work that follows, in any measure
// that is the same for all keys.
func (q *Quota) Acquire(ctx context.Context, key string, units, cost int64, wait time.Duration) bool {
	if ctx.Err() != nil {
		return false
	}
	q.mu.Lock()
	k := q.find(key)
	if len(k.queue) == 0 && q.fits(k, units) && !q.isOthersTurn(k) {
		q.grant(k, units, cost)
		q.mu.Unlock()
		return true
	}
	if wait <= 0 {
		q.forget(k)
		q.mu.Unlock()
		return false
	}
	if len(k.queue) == 0 {
		k.clock = max(k.clock, q.clock)
	}
	w := &waiter{units: units, cost: cost, ready: make(chan struct{})}
	k.queue = append(k.queue, w)
	q.waiting++
	q.mu.Unlock()

	timer := time.NewTimer(wait)
	defer timer.Stop()
	select {
	case <-w.ready:
		return true
	case <-timer.C:
	case <-ctx.Done():
	}
	return !q.cancel(k, w)
}

// cancel removes a waiter. It returns false if the waiter got its units in the meantime.
func (q *Quota) cancel(k *keyQueue, w *waiter) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	i := slices.Index(k.queue, w)
	if i < 0 {
		return false
	}
	k.queue = slices.Delete(k.queue, i, i+1)
	q.waiting--
	q.serveWaiting() // smaller requests may have waited for this one
	q.forget(k)
	return true
}

// ForceAcquire takes units without waiting, even if none are free. It is for work that has started and
// must end; the caller limits how much of that there is.
func (q *Quota) ForceAcquire(key string, units int64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.free -= units
	q.find(key).held += units
}

// Release gives back units of a key.
func (q *Quota) Release(key string, units int64) {
	if units == 0 {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	k := q.keys[key]
	if k == nil || k.held < units {
		panic("admission: a key releases more units than it holds")
	}
	k.held -= units
	q.free += units
	q.serveWaiting()
	q.forget(k)
}

// InUse returns how many units are taken.
func (q *Quota) InUse() int64 {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.capacity - q.free
}

// Waiting returns how many requests wait.
func (q *Quota) Waiting() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.waiting
}

// find returns the state of a key. A new key starts at the current clock: absence earns nothing.
func (q *Quota) find(key string) *keyQueue {
	k := q.keys[key]
	if k == nil {
		k = &keyQueue{name: key, clock: q.clock}
		q.keys[key] = k
	}
	return k
}

func (q *Quota) fits(k *keyQueue, units int64) bool {
	return units <= q.free && q.isWithinShare(k, units)
}

// isWithinShare reports whether a key may hold units more. A key without units may always take some.
func (q *Quota) isWithinShare(k *keyQueue, units int64) bool {
	share := q.share
	if q.contendedShare != nil && q.isContended(k) {
		share = min(share, max(q.contendedShare(), minRequests*units))
	}
	return k.held+units <= share || k.held == 0
}

// isContended reports whether other keys than k were active recently.
func (q *Quota) isContended(k *keyQueue) bool {
	other := q.lastGrant
	if other.key == k.name {
		other = q.lastOfOthers
	}
	return other.number > 0 && q.grants-other.number < contendedGrants
}

// isOthersTurn reports whether another key waits whose clock is not after that of k, which has no queue.
func (q *Quota) isOthersTurn(k *keyQueue) bool {
	if q.waiting == 0 {
		return false
	}
	next := q.nextKey()
	return next != nil && next.clock <= max(k.clock, q.clock)
}

// nextKey returns the waiting key with the earliest clock among those within their share. Names break
// ties, so that tests are deterministic.
func (q *Quota) nextKey() *keyQueue {
	var next *keyQueue
	for _, k := range q.keys {
		if len(k.queue) == 0 || !q.isWithinShare(k, k.queue[0].units) {
			continue
		}
		if next == nil || k.clock < next.clock || k.clock == next.clock && k.name < next.name {
			next = k
		}
	}
	return next
}

func (q *Quota) grant(k *keyQueue, units, cost int64) {
	q.grants++
	if q.lastGrant.key != k.name {
		q.lastOfOthers = q.lastGrant
	}
	q.lastGrant = grant{k.name, q.grants}
	q.free -= units
	k.held += units
	q.clock = max(k.clock, q.clock)
	k.clock = q.clock + max(cost, 1)
}

// serveWaiting grants units as long as the next request fits. It does not skip a request that is too
// large for now, which would otherwise wait forever.
func (q *Quota) serveWaiting() {
	for q.waiting > 0 {
		k := q.nextKey()
		if k == nil || k.queue[0].units > q.free {
			return
		}
		w := k.queue[0]
		k.queue[0] = nil
		k.queue = k.queue[1:]
		q.waiting--
		q.grant(k, w.units, w.cost)
		close(w.ready)
	}
}

// forget removes a key that holds nothing, waits for nothing, and is not ahead of the others.
func (q *Quota) forget(k *keyQueue) {
	if k.held == 0 && len(k.queue) == 0 && k.clock <= q.clock {
		delete(q.keys, k.name)
	}
	if len(q.keys) <= maxIdleKeys || q.waiting > 0 {
		return
	}
	for name, other := range q.keys {
		if other.held == 0 && len(other.queue) == 0 {
			delete(q.keys, name)
		}
	}
}
