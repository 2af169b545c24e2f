package ingest

import (
	crand "crypto/rand"

	"spoor/engine/event"
	"spoor/segment/batch"
)

// builder decodes events into a batch, and knows which requests have rows in it. It always belongs to
// one owner: a request that decodes into it, a list of the collector, or the committer that seals it.
type builder struct {
	dec   *event.Decoder
	parts []part
	ids   eventIDs
	newID func() [16]byte // the method ids.next, bound once
}

// part is a range of rows that belongs to one request.
type part struct {
	req    *Request
	from   int
	rows   int
	before int // rows of the request in earlier parts
}

// entry is what a committer takes: a builder, a batch that a request with a long body has sealed
// already, or a chunk of dead letters.
type entry struct {
	builder *builder

	sealed []byte       // the log entry
	part   part         // the rows of sealed
	names  *batch.Batch // names, sources and ReceivedAt of sealed, for CollectorOptions.Duplicates

	deadLetters *deadLetterChunk
}

// ungather removes the requests of an entry from the gathered ones. The caller holds Collector.mu.
func (e *entry) ungather() {
	if e.builder == nil {
		return
	}
	for i := range e.builder.parts {
		e.builder.parts[i].req.load.gathered--
	}
}

func (b *builder) isFull() bool {
	return b.dec.Rows() >= sealRows || b.dec.Size() >= sealBytes || b.dec.Full()
}

// take returns a builder: one without rows if own is set, otherwise one that other requests may have rows in.
func (c *Collector) take(own bool) (b *builder) {
	c.mu.Lock()
	if !own {
		b = pop(&c.open)
	}
	if b == nil {
		b = pop(&c.free)
	}
	c.mu.Unlock()
	if b == nil {
		b = c.newBuilder()
	}
	return b
}

// pop removes and returns the last builder of a list, or nil.
func pop(list *[]*builder) *builder {
	n := len(*list)
	if n == 0 {
		return nil
	}
	b := (*list)[n-1]
	*list = (*list)[:n-1]
	return b
}

func (c *Collector) newBuilder() *builder {
	b := &builder{dec: event.NewDecoder(c.opts.Limits)}
	b.ids = eventIDs{now: c.opts.Now, random: c.opts.Random}
	b.newID = b.ids.next
	if c.opts.Governor != nil {
		b.dec.Govern(c.opts.Governor())
	}
	return b
}

// giveBack puts a builder into the list that fits its rows. The caller holds mu.
func (c *Collector) giveBack(b *builder) {
	switch {
	case len(b.parts) == 0:
		if b.dec.Full() { // a rejected body had too many columns: sealing resets them
			b.dec.Seal(0)
		}
		if len(c.free) < maxFreeBuilders {
			c.free = append(c.free, b)
		}
	case b.isFull():
		c.full = append(c.full, entry{builder: b})
	default:
		c.open = append(c.open, b)
	}
}

// giveBackFull gives back a builder that is to be committed next, however few rows it has. The caller holds mu.
func (c *Collector) giveBackFull(b *builder) {
	if len(b.parts) == 0 {
		c.giveBack(b)
		return
	}
	c.full = append(c.full, entry{builder: b})
}

func cryptoRandom(p []byte) {
	// crypto/rand.Read never fails: it ends the process if the system has no randomness.
	_, _ = crand.Read(p)
}
