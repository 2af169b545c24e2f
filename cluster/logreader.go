package cluster

import (
	"bytes"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"spoor/cluster/logstore"
)

// logReader is the log store as the Raft library sees it. When a node starts or catches up, the
// library reads up to 8192 committed entries ahead of the state machine, whatever their size.
// logReader makes it wait if more than a limit of bytes is unapplied.
//
// It only delays committed entries. These are already on their way to the state machine, so the
// wait ends. Entries above the commit index are read immediately, because the commit index can
// depend on them.
type logReader struct {
	*logstore.Store
	committed atomic.Pointer[func() uint64] // nil until the library runs
	newest    func() (index, term uint64)   // of the newest snapshot
	ghosts    phantomEntries

	applied atomic.Uint64
	waiting atomic.Int32
	mu      sync.Mutex
	cond    *sync.Cond
	closed  bool
}

func newFeed(s *logstore.Store, newest func() (index, term uint64)) *logReader {
	f := &logReader{Store: s, newest: newest}
	applied, _ := newest()
	f.cond = sync.NewCond(&f.mu)
	f.applied.Store(applied)
	return f
}

// GetLog reads an entry when there is room for it.
func (f *logReader) GetLog(index uint64, l *raft.Log) error {
	if f.tooFarAhead(index) {
		f.waiting.Add(1)
		f.mu.Lock()
		for !f.closed && f.tooFarAhead(index) {
			f.cond.Wait()
		}
		f.mu.Unlock()
		f.waiting.Add(-1)
	}
	err := f.Store.GetLog(index, l)
	switch {
	case errors.Is(err, raft.ErrLogNotFound):
		if f.ghosts.get(index, l) {
			return nil
		}
	case err != nil && !errors.Is(err, logstore.ErrDamaged):
		// A leader would go on sending heartbeats, so nobody would replace it, and it could commit nothing.
		return f.Fail(err)
	}
	return err
}

func (f *logReader) tooFarAhead(index uint64) bool {
	applied, committed := f.applied.Load(), f.committed.Load()
	return index > applied && committed != nil && index <= (*committed)() && f.Bytes(applied, index) > maxUnappliedBytes
}

// advance is called after the state machine has applied an entry.
func (f *logReader) advance(index uint64) {
	f.applied.Store(index)
	if f.waiting.Load() > 0 {
		f.mu.Lock()
		f.cond.Broadcast()
		f.mu.Unlock()
	}
}

// caughtUp reports whether the state machine has applied everything up to a committed index.
// Internal entries of the library never reach it.
func (f *logReader) caughtUp(committed uint64) bool {
	for index := f.applied.Load() + 1; index <= committed; index++ {
		var l raft.Log
		if err := f.Store.GetLog(index, &l); err != nil || l.Type == raft.LogCommand ||
			l.Type == raft.LogConfiguration {
			return false
		}
	}
	return true
}

// release unblocks all readers when the node stops.
func (f *logReader) release() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.closed = true
	f.cond.Broadcast()
}

// phantomEntries work around a bug of the Raft library (MonotonicLogStore in 1.8.0, found by the
// partition tests). When a node accepts a snapshot with an index below the end of its log, the
// entries after the index conflict with the leader's log. The library deletes the whole log but
// still assumes the old last index. It then finds neither the previous entry of what the leader
// sends nor those it believes to have, rejects the message, receives the same snapshot again, and
// so on without end.
//
// Phantom entries stand for the deleted entries until the next entry is stored. The entry of the
// snapshot has its term, the others have none, so that they conflict with whatever follows and are
// "deleted" once more, which corrects the library. A node with phantom entries does not stand for
// election, because its log has a gap.
type phantomEntries struct {
	mu       sync.Mutex
	snapshot uint64 // last index of the snapshot; 0 if there are no phantom entries
	term     uint64 // term of that entry
	last     uint64 // last index that the library assumes
}

// phantomData marks a phantom entry that reaches the state machine. Nobody can propose it. The
// library may consider a phantom entry committed if it learns of a commit at that very moment; the
// process then exits, and the next start reads the real log.
var phantomData = []byte{0}

// errPhantom is returned if a node with phantom entries would vote for itself.
var errPhantom = errors.New("the end of the log was deleted and not replaced yet; this node cannot stand for election")

// appear records the deleted entries after a snapshot.
func (g *phantomEntries) appear(snapshot, term, last uint64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.snapshot = snapshot
	g.term = term
	g.last = last
}

// vanish is called when an entry is stored.
func (g *phantomEntries) vanish() { g.appear(0, 0, 0) }

func (g *phantomEntries) present() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.snapshot > 0
}

// get returns a phantom entry.
func (g *phantomEntries) get(index uint64, l *raft.Log) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	switch {
	case g.snapshot == 0 || index < g.snapshot || index > g.last:
		return false
	case index == g.snapshot:
		*l = raft.Log{Index: index, Term: g.term, Type: raft.LogNoop}
	default:
		*l = raft.Log{Index: index, Type: raft.LogCommand, Data: phantomData}
	}
	return true
}

// DeleteRange deletes entries. If the log becomes empty while the library assumes a last index
// beyond the newest snapshot, phantom entries appear.
func (f *logReader) DeleteRange(lowest, highest uint64) error {
	last, err := f.LastIndex()
	if err == nil {
		err = f.Store.DeleteRange(lowest, highest)
	}
	if err != nil {
		return err
	}
	if now, err := f.LastIndex(); err != nil || now > 0 {
		return err
	}
	if index, term := f.newest(); index > 0 && last > index {
		f.ghosts.appear(index, term, last)
	}
	return nil
}

// StoreLogs stores entries.
func (f *logReader) StoreLogs(logs []*raft.Log) error {
	err := f.Store.StoreLogs(logs)
	if err == nil && len(logs) > 0 {
		f.ghosts.vanish()
	}
	return err
}

// StoreLog stores an entry.
func (f *logReader) StoreLog(l *raft.Log) error { return f.StoreLogs([]*raft.Log{l}) }

// votes is the stable store as the Raft library sees it. The library panics if it cannot store its
// term. After a failure the process is about to exit, so votes ignores failures to store a term:
// the node can neither vote nor append any more, and a term alone has no effect.
type votes struct {
	*logstore.Stable
	ghosts *phantomEntries
	self   []byte // the id of this node as a candidate
}

const (
	keyCurrentTerm   = "CurrentTerm"
	keyVoteCandidate = "LastVoteCand"
)

// Set stores a value.
func (v votes) Set(key, val []byte) error {
	if string(key) == keyVoteCandidate && v.ghosts.present() && bytes.Equal(val, v.self) {
		return errPhantom
	}
	return v.Stable.Set(key, val)
}

// SetUint64 stores a number.
func (v votes) SetUint64(key []byte, val uint64) error {
	err := v.Stable.SetUint64(key, val)
	if err != nil && string(key) == keyCurrentTerm && v.Failed() {
		return nil
	}
	return err
}
