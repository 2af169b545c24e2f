package ingest

import (
	"time"
)

// A body of megabytes takes a CPU for a long time, then fills the log, and then the flushes for which everybody waits. So while a light
// key is sending, the requests of heavy keys give way: long bodies pause while they are decoded and go to the log one entry at a
// time, and all of them wait for the store before it has to stop everybody. Without a light key, nothing is slowed down.
const (
	// heavyBytes is the recent size of bodies from which on a key is heavy. It counts half as much after each lightFor.
	heavyBytes = maxSharedBody
	// lightFor is how long after a request of a light key the others give way.
	lightFor = time.Second
	// pacedBytes is how much of a long body is decoded between two pauses.
	pacedBytes = 32 << 10
	// pacedShare: a long body is decoded with one part in so many of all CPUs. Flushing and merging its events takes about as much again.
	pacedShare = 16
	// maxPaused limits all pauses of a request, so that its client does not give up.
	maxPaused = 8 * time.Second
	// behindPause is the time between two looks at a store that is behind.
	behindPause = 5 * time.Millisecond
)

// pacing is the state of a request that may have to give way.
type pacing struct {
	isHeavy bool
	since   time.Duration // the last pause, by CollectorOptions.Elapsed
	bytes   int           // decoded since then
	paused  time.Duration
}

// weigh counts a body for its key, and reports whether the key is heavy. The caller holds mu.
func (f *fairness) weigh(load *keyLoad, bytes int, now time.Duration) (isHeavy bool) {
	halvings := (now - load.weighed) / lightFor
	load.bytes = load.bytes>>halvings + bytes
	load.weighed += halvings * lightFor
	if load.bytes <= heavyBytes {
		f.light, f.lightAt = load, now
	}
	return load.bytes > heavyBytes
}

// givesWay reports whether a request has to pause for another key.
func (r *Request) givesWay() bool {
	if !r.pacing.isHeavy || r.pacing.paused >= maxPaused {
		return false
	}
	c := r.collector
	c.mu.Lock()
	defer c.mu.Unlock()
	f := &c.fairness
	return !c.closed && f.light != nil && f.light != r.load && c.opts.Elapsed()-f.lightAt < lightFor
}

func (r *Request) pause(d time.Duration) {
	d = min(d, maxPaused-r.pacing.paused)
	time.Sleep(d)
	r.pacing.paused += d
	r.pacing.since = r.collector.opts.Elapsed()
}

// paceDecoding is called after each item of a long body.
func (r *Request) paceDecoding(itemBytes int) {
	if r.pacing.bytes += itemBytes; r.pacing.bytes < pacedBytes {
		return
	}
	c := r.collector
	r.pacing.bytes = 0
	if !r.givesWay() {
		r.pacing.since = c.opts.Elapsed()
		return
	}
	r.releaseCPU()
	worked := c.opts.Elapsed() - r.pacing.since
	r.pause(max(worked*pacedShare/time.Duration(cap(c.decoders))-worked, 0))
	c.decoders <- struct{}{}
	r.pacing.since = c.opts.Elapsed()
}

// awaitStore waits while the store is behind, if the request has to give way.
func (r *Request) awaitStore() {
	for isBehind := r.collector.opts.IsBehind; isBehind != nil && r.givesWay() && isBehind(); {
		r.pause(behindPause)
	}
}

// commitPaced commits the sealed batches and dead letters of a decoded body one at a time, as long as the request has to give way.
// It leaves the rest to commitParts.
func (r *Request) commitPaced() {
	c, d := r.collector, &r.decode
	r.releaseCPU()
	for len(d.sealed)+len(d.deadLetters) > 0 && r.commit.err == nil && r.givesWay() {
		began := c.opts.Elapsed()
		r.commit.pending.Store(1)
		c.mu.Lock()
		if len(d.sealed) > 0 {
			c.full = append(c.full, d.sealed[0])
			d.sealed[0] = entry{}
			d.sealed = d.sealed[1:]
		} else {
			c.addDeadLetters(r, d.deadLetters[:1])
			d.deadLetters[0] = nil
			d.deadLetters = d.deadLetters[1:]
		}
		c.signal()
		c.mu.Unlock()
		<-r.commit.done
		c.mu.Lock()
		c.fairness.sleep(r)
		c.mu.Unlock()
		r.pause(c.opts.Elapsed() - began) // the log is free half of the time
		r.awaitStore()
	}
	c.decoders <- struct{}{}
}
