package ingest

import (
	"context"
	"time"

	"spoor/engine/deadletter"
	"spoor/engine/event"
)

const (
	// A chunk of dead letters takes no more from this size on. The last letter may exceed it.
	sealDeadLetterBytes = 384 << 10
	// maxDeadLetterBytes is the limit for one dead letter, so that a chunk fits into a log entry.
	maxDeadLetterBytes = MaxEventBytes + 64<<10
)

// deadLetterChunk holds the dead letters of one or more requests until they are committed.
type deadLetterChunk struct {
	bytes []byte
	parts []part
}

// keepDeadLetter stores a rejected event as a dead letter when the request is committed. It returns false
// if the event is not to be kept, or too large.
func (r *Request) keepDeadLetter(l *event.DeadLetter, why *event.Reject) bool {
	if l == nil || len(l.Event) > maxDeadLetterBytes {
		return false
	}
	chunks := r.decode.deadLetters
	if n := len(chunks); n == 0 || len(chunks[n-1])+len(l.Event) > sealDeadLetterBytes {
		chunks = append(chunks, nil)
	}
	last := &chunks[len(chunks)-1]
	*last = deadletter.Append(*last, &deadletter.Letter{
		ID:       string(l.ID),
		Name:     string(l.Name),
		Source:   string(l.Source),
		Reason:   why.Code,
		Message:  why.Message,
		Path:     l.Path,
		Version:  l.Version,
		Received: r.Input.Origin.ReceivedAt,
		Event:    l.Event,
	})
	r.decode.deadLetters = chunks
	return true
}

// addDeadLetters hands dead letters of a request to the committers. The caller holds mu.
func (c *Collector) addDeadLetters(r *Request, chunks [][]byte) {
	for _, bytes := range chunks {
		if c.deadLetters == nil || len(c.deadLetters.bytes)+len(bytes) > sealDeadLetterBytes {
			c.deadLetters = &deadLetterChunk{}
			c.full = append(c.full, entry{deadLetters: c.deadLetters})
		}
		c.deadLetters.bytes = append(c.deadLetters.bytes, bytes...)
		c.deadLetters.parts = append(c.deadLetters.parts, part{req: r})
	}
}

// commitDeadLetters commits a chunk and answers its requests.
func (c *Collector) commitDeadLetters(chunk *deadLetterChunk) error {
	index, err := c.commitEncodedDeadLetters(chunk.bytes)
	for _, p := range chunk.parts {
		p.req.decide(p, Verdicts{}, index, err)
	}
	return err
}

func (c *Collector) commitEncodedDeadLetters(encoded []byte) (index uint64, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), c.opts.CommitTimeout)
	defer cancel()
	return c.log.CommitDeadLetters(ctx, c.opts.DeadLetterBounds(c.opts.Now()), encoded)
}

// StoreDeadLetters commits dead letters that were rejected elsewhere. Known ones are skipped.
func StoreDeadLetters(to Log, deadLetters []*deadletter.Letter, bounds deadletter.Bounds, timeout time.Duration) error {
	return inChunks(deadLetters, func(encoded []byte) error {
		ctx, cancel := context.WithTimeout(context.Background(), timeout)
		defer cancel()
		_, err := to.CommitDeadLetters(ctx, bounds, encoded)
		return err
	})
}

// inChunks calls commit with encoded dead letters that fit into a log entry. It skips nil, and sets letters that are too large to nil.
func inChunks(deadLetters []*deadletter.Letter, commit func(encoded []byte) error) error {
	var chunk []byte
	for i, l := range deadLetters {
		if l == nil {
			continue
		}
		if len(l.Event) > maxDeadLetterBytes {
			deadLetters[i] = nil
			continue
		}
		if len(chunk) > 0 && len(chunk)+len(l.Event) > sealDeadLetterBytes {
			if err := commit(chunk); err != nil {
				return err
			}
			chunk = nil
		}
		chunk = deadletter.Append(chunk, l)
	}
	if len(chunk) == 0 {
		return nil
	}
	return commit(chunk)
}

// commitRefused commits the dead letters of rows that the log refused because the rules changed after
// the events were checked. It sets letters that are too large to nil, and returns the index of the last entry.
func (c *Collector) commitRefused(deadLetters []*deadletter.Letter, index uint64) (uint64, error) {
	err := inChunks(deadLetters, func(encoded []byte) error {
		at, err := c.commitEncodedDeadLetters(encoded)
		index = max(index, at)
		return err
	})
	return index, err
}
