package admission

import (
	"cmp"
	"context"
	"log/slog"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"spoor/server/core/tasks"
)

// Breaker pauses the heavy requests of clients that keep the whole process in trouble. It is a circuit breaker for each client, with
// exponential backoff. One Breaker serves all projects of a process. It is safe for concurrent use, and a nil Breaker pauses nobody.
//
// Queues and budgets divide CPUs and memory, but not the garbage collector. A client that allocates all the time keeps it running,
// and every write then waits for it at each step, whichever key it has. That cannot be made harmless, only rare.
//
// Heavy requests are queries and bodies of more than smallBodyBytes. Small writes are never paused, so whoever has a website's key
// cannot lock out its visitors. The process is in trouble while it collects garbage and small writes are slow: neither a slow disk
// nor a busy server that hurts nobody counts. A full heap is always trouble. For a writer whose bodies exceed the room of a key before
// the log, slow writes are enough: such bodies cannot take turns with others, and smaller ones would serve it as well.
//
// Go does not say who allocates, so the suspects are the busiest clients. A paused writer may lose events, so writers are suspects
// only while no reader is busy. A suspect is an address if one stands out, and otherwise a key. It is paused when enough trouble
// has added up. A client that comes back is on probation: much less trouble earns it a longer pause, and stops its running queries.
type Breaker struct {
	log *slog.Logger

	writes, slowWrites atomic.Int64 // small ones, since the last step
	paused             atomic.Int64 // number of clients, as of the last step
	trips              atomic.Uint64

	mu      sync.Mutex
	clients map[Client]*clientLoad
	stepped time.Time
	// Moving averages of the share of slow writes, and of Pressure.Collecting.
	slow, collecting float64
}

// Client is who sends a request.
type Client struct {
	Key     string     // "" without one
	Address netip.Addr // the zero value stands for all addresses of the key
	// IsTrusted is set for those who run the server. They are never paused.
	IsTrusted bool
}

func (c Client) wholeKey() Client { return Client{Key: c.Key, IsTrusted: c.IsTrusted} }

// clientLoad is a client that has sent heavy requests lately.
type clientLoad struct {
	running  map[*Turn]struct{}
	weight   int64     // of running
	isReader bool      // its last request was a query
	counted  time.Time // up to which recent is right
	recent   float64   // seconds of running requests since the last step, in units of queryWeight
	busy     float64   // moving average of recent per second

	strikes int
	until   time.Time     // end of the last pause
	isBack  bool          // it has not been paused, or has gone on since
	trouble time.Duration // while it was a suspect, beyond what is tolerated
}

const (
	// BreakerInterval is how often Breaker.Step must be called.
	BreakerInterval = 100 * time.Millisecond
	// smallBodyBytes is the largest body, after decompression, that is never paused. It is the most that a browser's beacon holds.
	smallBodyBytes = 64 << 10

	// While a client is a suspect, the process may be in trouble for toleratedTrouble of the time, and for maxTrouble on top of that.
	// On two cores and in 512 MiB, ordinary queries and events at full speed reach 0.05, and the hostile fuzzers 0.1 to 0.25.
	toleratedTrouble = 0.06
	maxTrouble       = 300 * time.Millisecond
	// On probation, it is toleratedRelapse of the time, and for maxRelapse on top of that.
	toleratedRelapse = 0.02
	maxRelapse       = 30 * time.Millisecond

	// A body weighs its bytes, and a query queryWeight. A client is busy if it has had minBusy of that running, on average.
	queryWeight = 1 << 20
	minBusy     = 0.5
	averageOver = time.Second

	firstPause  = 5 * time.Second
	pauseFactor = 3
	maxPause    = 5 * time.Minute
	// windDown is how long after a pause requests that began before it may go on. Otherwise one endless stream would explain all trouble.
	windDown = 30 * time.Second
	// probation is how long after a pause the next one is longer.
	probation = 5 * time.Minute
	// maxClients limits the addresses that are counted. Further ones count only for their key, which only administrators create.
	maxClients = 4096
)

// NewBreaker returns a Breaker that logs whom it pauses. The caller calls Step.
func NewBreaker(log *slog.Logger) *Breaker {
	return &Breaker{log: log, clients: map[Client]*clientLoad{}, stepped: time.Now()}
}

// Pressure is the state of the Go runtime during a step.
type Pressure struct {
	Collecting float64 // share of the time in which the garbage collector ran, 0 to 1
	IsHeapFull bool
}

// Step looks at the time since the last step, and pauses clients if it has to.
func (b *Breaker) Step(p Pressure) {
	b.mu.Lock()
	defer b.mu.Unlock()
	now := time.Now()
	passed := now.Sub(b.stepped)
	if passed <= 0 {
		return
	}
	b.stepped = now
	average(&b.slow, min(float64(b.slowWrites.Swap(0))/float64(max(b.writes.Swap(0), 1)), 1), passed)
	average(&b.collecting, p.Collecting, passed)
	trouble := min(b.slow, b.collecting)
	if p.IsHeapFull {
		trouble = 1
	}
	// A process that was suspended has not been in trouble all that time.
	beyond := func(trouble, tolerated float64) time.Duration {
		return time.Duration((trouble - tolerated) * float64(min(passed, 2*BreakerInterval)))
	}
	b.updateClients(now, passed)
	for _, client := range b.suspects() {
		load := b.clients[client]
		own, tolerated, limit := trouble, toleratedTrouble, maxTrouble
		if !load.isReader && load.busy*queryWeight > logBytesPerKey {
			own = max(trouble, b.slow)
		}
		if load.strikes > 0 {
			tolerated, limit = toleratedRelapse, maxRelapse
		}
		load.trouble = max(load.trouble+beyond(own, tolerated), 0)
		if load.trouble > limit {
			b.pause(client, now)
		}
	}
}

// average moves a moving average toward the value of a step.
func average(mean *float64, value float64, passed time.Duration) {
	*mean += (value - *mean) * min(float64(passed)/float64(averageOver), 1)
}

// updateClients averages how busy each client is, ends probations and forgets idle clients. It needs mu.
func (b *Breaker) updateClients(now time.Time, passed time.Duration) {
	paused := int64(0)
	for client, load := range b.clients {
		load.count(now)
		average(&load.busy, load.recent/passed.Seconds(), passed)
		load.recent = 0
		if now.Before(load.until) {
			paused++
		} else if load.strikes > 0 && now.Sub(load.until) > probation {
			load.strikes, load.trouble = 0, 0
		}
		if len(load.running) > 0 && now.Sub(load.until) > windDown {
			load.isBack = true
		}
		if load.strikes == 0 && len(load.running) == 0 && load.busy < minBusy/16 {
			delete(b.clients, client)
		}
	}
	b.paused.Store(paused)
}

// suspects returns the clients that may be paused now. Those that are trusted or paused already are never among them, but others
// must be at least half as busy as they are. An administrator's import explains any trouble. It needs mu.
func (b *Breaker) suspects() (suspects []Client) {
	busiest := map[bool]float64{} // by isReader
	for client, load := range b.clients {
		if client.IsTrusted && client.Key != "" && !load.isReader && load.busy >= minBusy {
			return nil
		}
		busiest[load.isReader] = max(busiest[load.isReader], load.busy)
	}
	isReader := busiest[true] >= minBusy
	least := max(busiest[isReader]/2, minBusy)
	standsOut := func(load *clientLoad) bool { return load.isReader == isReader && load.busy >= least }
	hasAddress := map[string]bool{} // by key
	for client, load := range b.clients {
		if standsOut(load) && client.Address.IsValid() {
			hasAddress[client.Key] = true
		}
	}
	for client, load := range b.clients {
		isNarrowest := client.Address.IsValid() || !hasAddress[client.Key]
		if standsOut(load) && isNarrowest && load.isBack && !client.IsTrusted {
			suspects = append(suspects, client)
		}
	}
	return suspects
}

func (l *clientLoad) count(now time.Time) {
	if len(l.running) > 0 {
		l.recent += now.Sub(l.counted).Seconds() * float64(l.weight) / queryWeight
	}
	l.counted = now
}

// pause needs mu.
func (b *Breaker) pause(client Client, now time.Time) {
	load := b.clients[client]
	length := firstPause
	for range load.strikes {
		length = min(length*pauseFactor, maxPause)
	}
	if load.strikes > 0 {
		for t := range load.running {
			t.stop(&BusyError{Resource: ClientShare, RetryAfter: length})
		}
	}
	if length < maxPause {
		load.strikes++
	}
	load.until = now.Add(length)
	load.isBack = false
	load.trouble = 0
	b.trips.Add(1)
	b.log.Warn("a client slows down the server; pausing its queries and large requests",
		"key", client.Key, "all_addresses", !client.Address.IsValid(), "seconds", length.Seconds())
}

// noteWrite counts a small write that was stored.
func (b *Breaker) noteWrite(isSlow bool) {
	if b == nil {
		return
	}
	b.writes.Add(1)
	if isSlow {
		b.slowWrites.Add(1)
	}
}

// remaining returns how long a client is still paused; 0 or less if it is not. It needs mu.
func (b *Breaker) remaining(client Client) (longest time.Duration) {
	for _, scope := range [...]Client{client, client.wholeKey()} {
		if load := b.clients[scope]; load != nil {
			longest = max(longest, time.Until(load.until))
		}
	}
	return longest
}

// await returns when a client is not paused, or a *BusyError after at most wait. It waits even if that will not be enough: a client that
// ignores Retry-After would otherwise keep the server busy with refusing it.
func (b *Breaker) await(ctx context.Context, client Client, wait time.Duration) error {
	if b == nil {
		return nil
	}
	for deadline := time.Now().Add(wait); ; {
		b.mu.Lock()
		remaining := b.remaining(client)
		b.mu.Unlock()
		if remaining <= 0 {
			return nil
		}
		if !time.Now().Before(deadline) {
			return &BusyError{Resource: ClientShare, RetryAfter: remaining}
		}
		if !tasks.Sleep(ctx, min(remaining, time.Until(deadline))) {
			return ctx.Err()
		}
	}
}

// Turn is a heavy request that was admitted. Its owner calls either Run or End, once.
type Turn struct {
	stopped context.Context // its cause is a *BusyError
	stop    context.CancelCauseFunc
	release func() // what else it holds; may be nil

	breaker *Breaker
	loads   []*clientLoad
	weight  int64
}

// begin counts a heavy request until its turn ends. bodyBytes is 0 for a query. It fails if the client is paused.
func (b *Breaker) begin(client Client, bodyBytes int64) (*Turn, error) {
	t := &Turn{breaker: b, weight: cmp.Or(bodyBytes, queryWeight)}
	t.stopped, t.stop = context.WithCancelCause(context.Background())
	if b == nil {
		return t, nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if remaining := b.remaining(client); remaining > 0 {
		return nil, &BusyError{Resource: ClientShare, RetryAfter: remaining}
	}
	scopes := []Client{client.wholeKey()}
	if client.Address.IsValid() && (b.clients[client] != nil || len(b.clients) < maxClients) {
		scopes = append(scopes, client)
	}
	now := time.Now()
	for _, scope := range scopes {
		load := b.clients[scope]
		if load == nil {
			load = &clientLoad{running: map[*Turn]struct{}{}}
			b.clients[scope] = load
		}
		load.count(now)
		load.running[t] = struct{}{}
		load.weight += t.weight
		load.isReader = bodyBytes == 0
		load.isBack = true
		t.loads = append(t.loads, load)
	}
	return t, nil
}

// Run calls work and ends the turn. If the client is paused meanwhile, the context of work may end, and the error is a *BusyError.
func (t *Turn) Run(ctx context.Context, work func(context.Context) error) error {
	defer t.End()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(t.stopped, cancel)()
	err := work(ctx)
	if err != nil && t.stopped.Err() != nil {
		return context.Cause(t.stopped)
	}
	return err
}

// End ends a turn without Run.
func (t *Turn) End() {
	if t.release != nil {
		t.release()
	}
	if len(t.loads) == 0 {
		return
	}
	t.breaker.mu.Lock()
	defer t.breaker.mu.Unlock()
	now := time.Now()
	for _, load := range t.loads {
		load.count(now)
		delete(load.running, t)
		load.weight -= t.weight
	}
}
