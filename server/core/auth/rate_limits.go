package auth

import (
	"math"
	"net/netip"
	"sync"
	"time"
)

// Limits enforces the rates of keys with token buckets: one for each key, and one for each key and address.
// It is safe for concurrent use.
//
// A bucket holds the tokens of one second, at least one. It is stored as the time at which it is full again,
// and forgotten after that. Since the size of a batch is known only after it was read, a request can take
// more tokens than there are; the next one waits until the debt is paid.
type Limits struct {
	maxBuckets int

	mu      sync.Mutex
	fullAt  map[bucketID]time.Duration
	sweptAt time.Duration
}

type bucketID struct {
	key     string
	address netip.Addr // zero for the bucket of the key
}

const (
	// MaxBuckets limits the memory of Limits; a bucket needs about 100 bytes.
	MaxBuckets = 1 << 16
	// maxDebt is the longest time that a key has to wait.
	maxDebt = 24 * time.Hour
	// sweepInterval is how often a full table is searched for full buckets.
	sweepInterval = time.Second
)

// NewLimits returns limits with at most maxBuckets buckets.
func NewLimits(maxBuckets int) *Limits {
	return &Limits{maxBuckets: maxBuckets, fullAt: map[bucketID]time.Duration{}}
}

// Wait returns how long a key has to wait until its next request. now is the time of a monotonic clock.
func (l *Limits) Wait(k *Key, address netip.Addr, now time.Duration) time.Duration {
	if !hasRate(k) {
		return 0
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	wait := time.Duration(0)
	for _, b := range bucketsOf(k, address) {
		if b.rate > 0 {
			capacity := max(time.Second, time.Duration(float64(time.Second)/b.rate))
			wait = max(wait, l.fullAt[l.find(b.id, now)]-now-capacity+refillTime(1, b.rate))
		}
	}
	return wait
}

// Spend takes n tokens of a key.
func (l *Limits) Spend(k *Key, address netip.Addr, n int, now time.Duration) {
	if n <= 0 || !hasRate(k) {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, b := range bucketsOf(k, address) {
		if b.rate > 0 {
			id := l.find(b.id, now)
			l.fullAt[id] = min(max(l.fullAt[id], now)+refillTime(n, b.rate), now+maxDebt)
		}
	}
}

func hasRate(k *Key) bool { return k != nil && (k.Rate > 0 || k.AddressRate > 0) }

// refillTime is how long n tokens take to come back.
func refillTime(n int, rate float64) time.Duration {
	return time.Duration(math.Min(float64(n)/rate*float64(time.Second), float64(maxDebt)))
}

type bucket struct {
	id   bucketID
	rate float64
}

func bucketsOf(k *Key, address netip.Addr) [2]bucket {
	return [2]bucket{
		{bucketID{k.ID, netip.Addr{}}, k.Rate},
		{bucketID{k.ID, clientNetwork(address)}, k.AddressRate},
	}
}

// clientNetwork returns the addresses that one client can choose from: a single IPv4 address, or 64 bits of
// IPv6.
func clientNetwork(a netip.Addr) netip.Addr {
	a = a.Unmap().WithZone("")
	if a.Is6() {
		if p, err := a.Prefix(64); err == nil {
			return p.Addr()
		}
	}
	return a
}

// find returns the bucket to use for id. If the table is full, all new addresses of a key share a bucket, so
// that a flood of addresses does not avoid the limit.
func (l *Limits) find(id bucketID, now time.Duration) bucketID {
	if _, exists := l.fullAt[id]; exists || len(l.fullAt) < l.maxBuckets {
		return id
	}
	if now-l.sweptAt >= sweepInterval {
		l.sweptAt = now
		for other, fullAt := range l.fullAt {
			if fullAt <= now {
				delete(l.fullAt, other)
			}
		}
		if len(l.fullAt) < l.maxBuckets {
			return id
		}
	}
	if !id.address.IsValid() {
		return id // there are not more of these than keys
	}
	return bucketID{id.key, netip.IPv6Unspecified()}
}
