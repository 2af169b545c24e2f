package cluster

import (
	"context"
	"fmt"
	"sync"

	"github.com/hashicorp/raft"
)

// maxInternal is the maximum number of pending internal entries.
const maxInternal = 64

// pending is a request to the library.
type pending struct {
	future raft.Future
	bytes  int64 // counted in load
	done   chan struct{}
	err    error
	// then is called with the result instead of closing done, if set.
	then func(error)
}

// load counts pending entries.
type load struct {
	maxCount int
	maxBytes int64

	mu     sync.Mutex
	count  int
	bytes  int64
	closed bool
	empty  chan struct{} // closed when closed is set and count is 0
}

func newLoad(c *Config) load {
	return load{maxCount: c.MaxInFlight, maxBytes: c.MaxInFlightBytes, empty: make(chan struct{})}
}

// addInternal counts an internal entry. There is always room for it.
func (l *load) addInternal() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed || l.count >= l.maxCount+maxInternal {
		return false
	}
	l.count++
	return true
}

// add counts an entry and returns the pending bytes including it.
func (l *load) add(bytes int64) (int64, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return 0, ErrClosed
	}
	if l.count >= l.maxCount || l.bytes+bytes > l.maxBytes {
		return 0, fmt.Errorf("%w: %d entries with %d bytes", ErrOverloaded, l.count, l.bytes)
	}
	l.count++
	l.bytes += bytes
	return l.bytes, nil
}

func (l *load) remove(bytes int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.count--
	l.bytes -= bytes
	if l.closed && l.count == 0 {
		close(l.empty)
	}
}

// close rejects new entries and returns a channel that is closed when none are pending.
func (l *load) close() <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.closed {
		l.closed = true
		if l.count == 0 {
			close(l.empty)
		}
	}
	return l.empty
}

func (l *load) get() (count int, bytes int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.count, l.bytes
}

// Propose stores an entry. It returns when a majority of voters has synced the entry and this node
// has applied it, with the state machine's result and the index. Concurrent calls share an fsync.
//
// After success the caller may reuse data. After an error it must not modify data, because the node
// may still use it. ErrNotLeader, ErrOverloaded, ErrTooLarge, ErrDiskFull and ErrClosed mean that
// the entry is definitely not stored, unless the error also wraps ErrUnknown.
func (n *Node) Propose(ctx context.Context, data []byte) (result any, index uint64, err error) {
	return n.propose(ctx, data, nil)
}

// ProposeInOrder is Propose for entries that depend on their order: it calls prepare, which may change data, in
// the order that the entries will have in the log. By then this node has applied all entries of earlier leaders.
func (n *Node) ProposeInOrder(ctx context.Context, data []byte, prepare func()) (result any, index uint64, err error) {
	if n.IsLeader() && !n.IsReady() {
		if err := n.WaitReady(ctx); err != nil {
			return nil, 0, fmt.Errorf("%w: %w", ErrNotLeader, err)
		}
	}
	return n.propose(ctx, data, prepare)
}

func (n *Node) propose(ctx context.Context, data []byte, prepare func()) (result any, index uint64, err error) {
	if len(data) > MaxEntryBytes {
		return nil, 0, fmt.Errorf("%w: %d bytes, the limit is %d", ErrTooLarge, len(data), MaxEntryBytes)
	}
	if err := ctx.Err(); err != nil {
		return nil, 0, fmt.Errorf("%w: %w", ErrOverloaded, err)
	}
	if err := n.CheckVersion(data); err != nil {
		return nil, 0, err
	}
	bytes := int64(len(data))
	inFlight, err := n.load.add(bytes)
	if err != nil {
		return nil, 0, err
	}
	if !n.store.HasRoom(inFlight) {
		n.load.remove(bytes)
		return nil, 0, fmt.Errorf("%w: no space for the log in %s", ErrDiskFull, n.cfg.Dir)
	}
	future := n.append(data, prepare)
	p := &pending{future: future, bytes: bytes, done: make(chan struct{})}
	n.queue <- p // has room for everything that load admits
	select {
	case <-p.done:
	case <-ctx.Done():
		return nil, 0, fmt.Errorf("%w: %w", ErrUnknown, ctx.Err())
	}
	if p.err != nil {
		return nil, 0, proposeError(p.err)
	}
	return future.Response(), future.Index(), nil
}

// append gives an entry to the library, which appends entries in the order of the calls.
func (n *Node) append(data []byte, prepare func()) raft.ApplyFuture {
	if prepare != nil {
		n.order.Lock()
		defer n.order.Unlock()
		prepare()
	}
	return n.raft.Apply(data, enqueueTimeout)
}

// answer delivers the library's results. It waits in the order of the requests, which is nearly the
// log order, to avoid a goroutine for each proposal.
func (n *Node) answer() {
	defer n.answering.Done()
	for p := range n.queue {
		p.err = p.future.Error()
		n.noteRefusal(p.err)
		n.load.remove(p.bytes)
		if p.then != nil {
			p.then(p.err)
			continue
		}
		close(p.done)
	}
}

// AllowCommands sets the newest entry version that all members support. Newer entries are rejected.
// It starts at 1.
func (n *Node) AllowCommands(version uint32) { n.commands.Store(version) }

// CheckVersion returns ErrTooNew unless all members are known to support an entry.
func (n *Node) CheckVersion(entry []byte) error {
	if n.cfg.EntryVersion == nil {
		return nil
	}
	if v, most := n.cfg.EntryVersion(entry), n.commands.Load(); v > most {
		return fmt.Errorf("%w: the entry has version %d, but a member supports only versions up to %d", ErrTooNew, v, most)
	}
	return nil
}

// Barrier returns when everything proposed before the call, on any node, is applied on this node,
// which must be the leader. Later reads see at least that state.
func (n *Node) Barrier(ctx context.Context) error {
	return n.do(ctx, "barrier", func() raft.Future { return n.raft.Barrier(enqueueTimeout) })
}
