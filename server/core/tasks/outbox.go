package tasks

import (
	"log/slog"
	"maps"
	"sync"
	"time"

	"github.com/cenkalti/backoff/v5"
)

// Outbox delivers messages at least once. It is the sending half of the transactional outbox pattern: a feature commits a
// message to the log in the same document as the change that causes it, offers all committed messages with Send on each run
// of a leader job, and removes a message from the document when it has arrived. So a new leader forgets none, and repeats
// only those that were on their way. The Outbox itself remembers only attempts, and may lose them.
//
// Set the exported fields before the first use.
type Outbox struct {
	Log                  *slog.Logger
	Now                  func() time.Time
	MaxSending           int // at once
	FirstPause, MaxPause time.Duration

	mu       sync.Mutex
	attempts map[string]*attempt // by the ID of the message
	sending  int
	running  sync.WaitGroup
}

type attempt struct {
	Failure
	isRunning bool
	next      time.Time
	pauses    *backoff.ExponentialBackOff
}

// Failure says why a message has not arrived yet.
type Failure struct {
	Err   error     // of the last attempt; nil if there was none
	Since time.Time // of the first attempt on this node
}

// Send calls deliver in the background, unless the message is on its way, waits for its next attempt, or has to wait for others.
func (o *Outbox) Send(id string, deliver func() error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	try := o.attempts[id]
	if try == nil {
		try = &attempt{Failure: Failure{Since: o.Now()}, pauses: Backoff(o.FirstPause, o.MaxPause)}
		try.pauses.RandomizationFactor = 0
	}
	if o.sending >= o.MaxSending || try.isRunning || o.Now().Before(try.next) {
		return
	}
	if o.attempts == nil {
		o.attempts = map[string]*attempt{}
	}
	o.attempts[id] = try
	try.isRunning = true
	o.sending++
	o.running.Go(func() { o.end(id, try, Try(o.Log, deliver)) })
}

func (o *Outbox) end(id string, try *attempt, err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.sending--
	if err == nil {
		delete(o.attempts, id)
		return
	}
	try.isRunning = false
	try.Err = err
	try.next = o.Now().Add(PauseAfter(err, try.pauses))
}

// Failure returns how the delivery of a message has failed so far.
func (o *Outbox) Failure(id string) Failure {
	o.mu.Lock()
	defer o.mu.Unlock()
	if try := o.attempts[id]; try != nil {
		return try.Failure
	}
	return Failure{}
}

// Retain forgets the attempts of messages that are no longer in the log.
func (o *Outbox) Retain(isPending func(id string) bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	maps.DeleteFunc(o.attempts, func(id string, try *attempt) bool { return !try.isRunning && !isPending(id) })
}

// Wait returns when no message is on its way.
func (o *Outbox) Wait() { o.running.Wait() }
