package flags

import (
	"context"
	"fmt"
	"sync"
	"time"
)

// watchPause is the time between two looks at the flags for those who follow them.
const watchPause = 200 * time.Millisecond

// changes tells clients when flags have changed.
type changes struct {
	mu        sync.Mutex
	followers int
	version   *rules
	changed   chan struct{} // closed by the next change
}

// Follower is a client that follows the flags.
type Follower struct {
	f       *Flags
	seen    *rules
	message func(*rules) []byte
}

// Follow returns a client that gets a message now and after each change: it should evaluate its flags again. OpenFeature's
// providers read the data, GrowthBook's SDKs the type of a second message. The caller closes the client.
func (f *Flags) Follow() *Follower {
	return f.follow(func(r *rules) []byte {
		return fmt.Appendf(nil, "id: %d\ndata: {\"type\":\"refetchEvaluation\",\"etag\":\"%d\"}\n\nevent: features-updated\ndata: %d\n\n",
			r.index, r.index, r.index)
	})
}

// FollowPayload returns a client that gets the rules themselves, as GrowthBook's SDKs expect them.
func (f *Flags) FollowPayload() *Follower {
	return f.follow(func(r *rules) []byte {
		return fmt.Appendf(nil, "id: %d\nevent: features\ndata: %s\n\n", r.index, r.payload)
	})
}

func (f *Flags) follow(message func(*rules) []byte) *Follower {
	f.changes.mu.Lock()
	defer f.changes.mu.Unlock()
	f.changes.followers++
	if f.changes.changed == nil {
		f.changes.changed = make(chan struct{})
	}
	return &Follower{f: f, message: message}
}

// Next returns the message about a change, if there was one, and what is closed by the next.
func (c *Follower) Next(context.Context) (texts [][]byte, changed <-chan struct{}, err error) {
	c.f.changes.mu.Lock()
	changed = c.f.changes.changed
	c.f.changes.mu.Unlock()
	r, err := c.f.rules()
	if err != nil || r == c.seen {
		return nil, changed, err
	}
	c.seen = r
	return [][]byte{c.message(r)}, changed, nil
}

// Beat returns a comment, which keeps the connection open.
func (c *Follower) Beat() []byte { return []byte(": \n\n") }

// Close ends the client.
func (c *Follower) Close() {
	c.f.changes.mu.Lock()
	defer c.f.changes.mu.Unlock()
	c.f.changes.followers--
}

// notify tells those who follow the flags about changes.
func (f *Flags) notify(context.Context) error {
	f.changes.mu.Lock()
	followed := f.changes.followers > 0
	f.changes.mu.Unlock()
	if !followed {
		return nil
	}
	r, err := f.rules()
	if err != nil {
		return err
	}
	f.changes.mu.Lock()
	defer f.changes.mu.Unlock()
	if r != f.changes.version {
		f.changes.version = r
		close(f.changes.changed)
		f.changes.changed = make(chan struct{})
	}
	return nil
}
