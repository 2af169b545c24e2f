package feed

import (
	"fmt"
	"sort"

	"spoor/engine/event"
	"spoor/engine/query"
)

// chunk is a page of events as Server-Sent Events. All connections share it.
type chunk struct {
	text   []byte
	events []mark
	end    query.Position
	before int64 // events of the stream before the chunk
}

// mark is where an event begins in the text of a chunk.
type mark struct {
	received int64 // receivedAt
	offset   int
}

// newChunk encodes the page after a position. Events with the same receivedAt share a position, so only the last of
// them has an id: a client that has seen a part of them gets them again.
func newChunk(page *query.FeedPage, start query.Position, skipped bool) *chunk {
	c := &chunk{end: page.Next, events: make([]mark, len(page.Events))}
	if skipped {
		c.text = skippedText(0)
	}
	for i, e := range page.Events {
		if i > 0 {
			c.events[i].offset = len(c.text)
		}
		c.events[i].received = e.ReceivedAt
		isLast := i+1 == len(page.Events)
		switch {
		case isLast:
			c.text = fmt.Appendf(c.text, "id: %s\n", page.Next)
		case page.Events[i+1].ReceivedAt != e.ReceivedAt:
			c.text = fmt.Appendf(c.text, "id: %s\n", query.Position{Received: e.ReceivedAt, Index: start.Index})
		}
		c.text = append(c.text, "data: "...)
		c.text = event.AppendJSON(c.text, e)
		c.text = append(c.text, "\n\n"...)
	}
	return c
}

// after returns the text of the events after a position.
func (c *chunk) after(received int64) []byte {
	i := sort.Search(len(c.events), func(i int) bool { return c.events[i].received > received })
	if i == len(c.events) {
		return nil
	}
	return c.text[c.events[i].offset:]
}

// skippedText tells a client that it has missed events; 0 if their number is unknown.
func skippedText(events int64) []byte {
	if events == 0 {
		return []byte("event: skipped\ndata: {}\n\n")
	}
	return fmt.Appendf(nil, "event: skipped\ndata: {\"events\":%d}\n\n", events)
}
