package ingest

import (
	"context"
	"fmt"
	"time"
)

const (
	// maxOvertaking is how many full entries go before an open builder that waits.
	maxOvertaking = 4

	// See waitForReturning.
	maxReturnWait  = 2 * time.Millisecond
	returnWaitStep = 50 * time.Microsecond
	minReturning   = 4 // requests

	// commitForgetting is the part by which CommitLatency approaches each slower commit.
	commitForgetting = 64
)

// isReady reports whether there is something to commit now. The caller holds mu.
func (c *Collector) isReady() bool {
	if c.inFlight >= maxInFlight {
		return false
	}
	openIsDue := len(c.open) > 0 && (c.inFlight == 0 || c.overtook >= maxOvertaking)
	return len(c.full) > 0 || openIsDue
}

// waitForReturning waits for the clients that the last commit answered. Without it, the first client to
// return would get a log entry of its own, and all others would wait for its fsync. It ends when most
// clients of some key are back, or after half the time of a commit. A single client never waits. The
// caller holds mu.
func (c *Collector) waitForReturning() {
	wait := min(c.lastCommit/2, maxReturnWait)
	if wait < 2*returnWaitStep || c.fairness.largest() < minReturning {
		return
	}
	until := c.opts.Elapsed() + wait
	for len(c.full) == 0 && !c.closed && !c.fairness.anyReturned() && c.opts.Elapsed() < until {
		c.mu.Unlock()
		time.Sleep(returnWaitStep)
		c.mu.Lock()
	}
}

// next takes the entry to commit now, if there is one. The caller holds mu.
func (c *Collector) next() (e entry, ok bool) {
	if len(c.full) > 0 && (c.overtook < maxOvertaking || len(c.open) == 0) {
		e = c.full[0]
		e.ungather()
		c.full[0] = entry{}
		c.full = c.full[1:]
		if e.deadLetters == c.deadLetters {
			c.deadLetters = nil // it takes no more
		}
		if len(c.open) > 0 {
			c.overtook++
		}
		return e, true
	}
	if len(c.open) == 0 {
		return e, false
	}
	e.builder = c.open[0]
	e.ungather()
	c.open = append(c.open[:0], c.open[1:]...)
	c.overtook = 0
	return e, true
}

// signal wakes a committer if there is work. The caller holds mu.
func (c *Collector) signal() {
	if c.isReady() {
		c.work.Signal()
	}
}

// commitLoop commits entries until Close.
func (c *Collector) commitLoop() {
	var buf []byte // of the last entry, for the next one
	c.mu.Lock()
	defer c.mu.Unlock()
	for {
		for !c.isReady() {
			if c.closed && c.inside == 0 {
				return
			}
			c.work.Wait()
		}
		c.inFlight++
		if len(c.full) == 0 && c.overtook < maxOvertaking {
			c.waitForReturning()
		}
		e, ok := c.next()
		if !ok { // another committer took it meanwhile
			c.inFlight--
			continue
		}
		c.fairness.update()
		c.signal()
		c.mu.Unlock()

		began := c.opts.Elapsed()
		var rows int
		var err error
		switch {
		case e.builder != nil:
			rows, buf, err = c.commitBuilder(e.builder, buf[:0])
		case e.deadLetters != nil:
			err = c.commitDeadLetters(e.deadLetters)
		default:
			rows = e.part.rows
			err = c.commitSealed(e)
		}

		c.mu.Lock()
		c.noteCommit(c.opts.Elapsed() - began)
		c.inFlight--
		if err != nil {
			c.stats.Failed++
		} else {
			c.stats.Entries++
			c.stats.Rows += uint64(rows)
		}
		if e.builder != nil {
			c.giveBack(e.builder)
		}
		c.signal()
	}
}

// noteCommit updates CommitLatency: downwards at once, upwards slowly. The caller holds mu.
func (c *Collector) noteCommit(took time.Duration) {
	c.lastCommit = took
	least := c.minCommit.Load()
	if least == 0 || int64(took) < least {
		least = int64(took)
	} else {
		least += (int64(took) - least) / commitForgetting
	}
	c.minCommit.Store(least)
}

// commitBuilder seals and commits the rows of a builder, and answers their requests. It returns the
// memory of the entry if that can be reused.
func (c *Collector) commitBuilder(b *builder, buf []byte) (rows int, free []byte, err error) {
	rows = b.dec.Rows()
	sealed := b.dec.Seal(c.opts.Now().UnixMicro())
	data := c.log.EventsEntry(buf, sealed)
	v, index, err := c.commit(data, rows)
	if v.Duplicate != nil && c.opts.Duplicates != nil {
		c.opts.Duplicates(sealed, v.Duplicate)
	}
	c.sortFewestFirst(b.parts)
	for i := range b.parts {
		b.parts[i].req.decide(b.parts[i], v, index, err)
	}
	clear(b.parts)
	b.parts = b.parts[:0]
	if err != nil {
		return rows, nil, err
	}
	return rows, data, nil
}

func (c *Collector) commitSealed(e entry) error {
	v, index, err := c.commit(e.sealed, e.part.rows)
	if v.Duplicate != nil && c.opts.Duplicates != nil {
		c.opts.Duplicates(e.names, v.Duplicate)
	}
	e.part.req.decide(e.part, v, index, err)
	return err
}

func (c *Collector) commit(data []byte, rows int) (v Verdicts, index uint64, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), c.opts.CommitTimeout)
	defer cancel()
	v, index, err = c.log.CommitEvents(ctx, data)
	if err != nil {
		return v, index, err
	}
	if v.Duplicate != nil && len(v.Duplicate) != rows || v.Refused != nil && len(v.Refused) != rows {
		return v, index, fmt.Errorf("commit %d events: the log returned %d and %d verdicts", rows, len(v.Duplicate),
			len(v.Refused))
	}
	if v.DeadLetters != nil {
		index, v.deadLettersErr = c.commitRefused(v.DeadLetters, index)
	}
	return v, index, nil
}
