package budget

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"spoor/internal/cores"
)

// scheduler keeps one processor free for writes while queries would use all of them for long.
//
// Go has no priorities, and a process whose processors are all busy looks at its sockets only every 10 ms. A write passes several
// goroutines, and would wait at each. So once queries have used up their burst, and as long as events arrive, only all but one
// processor run goroutines of queries. The others are parked in Account.Check. At each tick, the job that has had the fewest turns goes
// next, so a short query overtakes long ones (least attained service).
//
// A goroutine that counts as running may in fact wait for a lock that a parked one holds, or for a disk. That cannot end in a deadlock:
// if nobody reaches Check for a while, the goroutine that was parked longest runs in addition.
type scheduler struct {
	count   int
	busy    atomic.Bool // queries want all processors
	mustAsk atomic.Bool // Check has to call takeTurns

	mu         sync.Mutex
	running    int
	parked     []*parked // oldest first
	burst      time.Duration
	settled    time.Time // up to which burst is right
	lastWrite  time.Time
	lastTurn   time.Time
	extraUntil time.Time // one more goroutine may run
	isTicking  bool
}

type parked struct {
	job  *job
	wake chan struct{}
}

const (
	// maxBurst is how long queries may use all processors. They earn it back at a quarter of the rate.
	maxBurst    = 500 * time.Millisecond
	burstRefill = 4
	// writesLinger is how long after a write the next one is expected.
	writesLinger = time.Second
	tick         = 2 * time.Millisecond
	stall        = 20 * time.Millisecond
)

func newScheduler() *scheduler { return &scheduler{count: cores.Count(), burst: maxBurst} }

// Writing tells the pool that a request with events has arrived. It is cheap enough for each of them.
func (p *Pool) Writing() {
	c := p.scheduler
	if !c.busy.Load() {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lastWrite = c.settle()
	c.dispatch()
}

// Join counts the calling goroutine as one more worker of the job, until leave is called.
func (a *Account) Join() (leave func()) { return a.count(+1) }

// Idle stops counting the calling goroutine while it waits for other workers, until resume is called.
func (a *Account) Idle() (resume func()) { return a.count(-1) }

func (a *Account) count(change int) (undo func()) {
	if a == nil || !a.job.takesTurns.Load() {
		return func() {}
	}
	c := a.job.pool.scheduler
	c.add(change)
	return func() { c.add(-change) }
}

// LeaveCores exempts the rest of a job from taking turns, because it goes at the pace of its client. It must have no other workers.
func (a *Account) LeaveCores() {
	if a.job.takesTurns.Swap(false) {
		a.job.pool.scheduler.add(-1)
	}
}

func (c *scheduler) add(change int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.settle()
	c.running += change
	c.busy.Store(c.running+len(c.parked) >= c.count)
	c.dispatch()
}

// settle updates the burst, and returns the time.
func (c *scheduler) settle() time.Time {
	now := time.Now()
	if passed := now.Sub(c.settled); c.busy.Load() {
		c.burst = max(c.burst-passed, 0)
	} else {
		c.burst = min(c.burst+passed/burstRefill, maxBurst)
	}
	c.settled = now
	return now
}

// dispatch wakes as many goroutines as may run, or asks the running ones to make room.
func (c *scheduler) dispatch() {
	allowed := c.running + len(c.parked)
	if c.burst == 0 && c.settled.Sub(c.lastWrite) < writesLinger {
		allowed = max(c.count-1, 1)
	}
	for c.running < allowed && len(c.parked) > 0 {
		next := 0
		for i, p := range c.parked {
			if p.job.turns <= c.parked[next].job.turns { // of one job, the worker that ran last: it may hold a lock
				next = i
			}
		}
		c.wake(next)
	}
	c.mustAsk.Store(c.running > allowed && c.settled.After(c.extraUntil))
}

func (c *scheduler) wake(i int) {
	p := c.parked[i]
	c.parked = slices.Delete(c.parked, i, i+1)
	c.running++
	c.lastTurn = c.settled
	p.job.turns++
	close(p.wake)
}

// takeTurns parks the calling goroutine until it is the turn of its job, or the job ends.
func (c *scheduler) takeTurns(j *job) {
	me := &parked{j, make(chan struct{})}
	c.mu.Lock()
	c.lastTurn = c.settle()
	c.running--
	c.parked = append(c.parked, me)
	c.dispatch()
	if !c.isTicking {
		c.isTicking = true
		time.AfterFunc(tick, c.tick)
	}
	c.mu.Unlock()
	select {
	case <-me.wake:
	case <-j.ctx.Done():
		c.mu.Lock()
		defer c.mu.Unlock()
		if i := slices.Index(c.parked, me); i >= 0 {
			c.wake(i)
		}
	}
}

func (c *scheduler) tick() {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.settle()
	c.dispatch()
	switch {
	case len(c.parked) == 0:
		c.isTicking = false
	case now.Sub(c.lastTurn) > stall:
		c.wake(0)
		c.extraUntil = now.Add(stall)
		c.mustAsk.Store(false)
		time.AfterFunc(stall, c.tick)
	default:
		c.mustAsk.Store(true)
		time.AfterFunc(tick, c.tick)
	}
}
