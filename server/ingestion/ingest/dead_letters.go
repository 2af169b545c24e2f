package ingest

import (
	"context"
	"time"

	"spoor/engine/deadletter"
	"spoor/engine/event"
)

const (
	// A chunk of dead letters takes no more from this size on. The last letter may exceed it.
	sealLetterBytes = 384 << 10
	// maxLetterBytes is the limit for one dead letter, so that a chunk fits into a log entry.
	maxLetterBytes = MaxEventBytes + 64<<10
)

// letterChunk holds the dead letters of one or more requests until they are committed.
type letterChunk struct {
	bytes []byte
	parts []part
}

// keepLetter stores a rejected event as a dead letter when the request is committed. It returns false
// if the event is not to be kept, or too large.
func (r *Request) keepLetter(l *event.DeadLetter, why *event.Reject) bool {
	if l == nil || len(l.Event) > maxLetterBytes {
		return false
	}
	chunks := r.decode.letters
	if n := len(chunks); n == 0 || len(chunks[n-1])+len(l.Event) > sealLetterBytes {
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
	r.decode.letters = chunks
	return true
}

// addLetters hands the dead letters of a request to the committers. The caller holds mu.
func (c *Collector) addLetters(r *Request) {
	for _, bytes := range r.decode.letters {
		if c.letters == nil || len(c.letters.bytes)+len(bytes) > sealLetterBytes {
			c.letters = &letterChunk{}
			c.full = append(c.full, entry{letters: c.letters})
		}
		c.letters.bytes = append(c.letters.bytes, bytes...)
		c.letters.parts = append(c.letters.parts, part{req: r})
	}
}

// commitLetters commits a chunk and answers its requests.
func (c *Collector) commitLetters(chunk *letterChunk) error {
	index, err := c.commitEncodedLetters(chunk.bytes)
	for _, p := range chunk.parts {
		p.req.decide(p, Verdicts{}, index, err)
	}
	return err
}

func (c *Collector) commitEncodedLetters(encoded []byte) (index uint64, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), c.opts.CommitTimeout)
	defer cancel()
	return c.log.CommitLetters(ctx, c.opts.LetterBounds(c.opts.Now()), encoded)
}

// StoreDeadLetters commits dead letters that were rejected elsewhere. Known ones are skipped.
func StoreDeadLetters(to Log, letters []*deadletter.Letter, bounds deadletter.Bounds, timeout time.Duration) error {
	return inChunks(letters, func(encoded []byte) error {
		ctx, cancel := context.WithTimeout(context.Background(), timeout)
		defer cancel()
		_, err := to.CommitLetters(ctx, bounds, encoded)
		return err
	})
}

// inChunks calls commit with encoded dead letters that fit into a log entry. It skips nil, and sets letters that are too large to nil.
func inChunks(letters []*deadletter.Letter, commit func(encoded []byte) error) error {
	var chunk []byte
	for i, l := range letters {
		if l == nil {
			continue
		}
		if len(l.Event) > maxLetterBytes {
			letters[i] = nil
			continue
		}
		if len(chunk) > 0 && len(chunk)+len(l.Event) > sealLetterBytes {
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
func (c *Collector) commitRefused(letters []*deadletter.Letter, index uint64) (uint64, error) {
	err := inChunks(letters, func(encoded []byte) error {
		at, err := c.commitEncodedLetters(encoded)
		index = max(index, at)
		return err
	})
	return index, err
}
