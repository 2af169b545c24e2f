package cluster

import (
	"sync"
	"time"
)

// pendingCuts are the calls of CutLog whose entries are still kept for slower nodes. Without that delay, a follower that
// restarts at the wrong moment would need a state transfer. It is safe for concurrent use.
type pendingCuts struct {
	mu             sync.Mutex
	oldest, newest logCut // those in between are done with the newest
}

// logCut asks to delete the entries before an index. The zero value is none.
type logCut struct {
	before uint64
	due    time.Time
}

func (p *pendingCuts) add(c logCut) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.oldest.before == 0 {
		p.oldest = c
	} else {
		p.newest = c
	}
}

// due returns the index before which no entry may be kept any longer, or 0.
func (p *pendingCuts) due(now time.Time) uint64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	if now.Before(p.oldest.due) {
		return 0
	}
	return p.oldest.before
}

// done notes that the entries before an index are gone.
func (p *pendingCuts) done(before uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.oldest.before <= before {
		p.oldest, p.newest = p.newest, logCut{}
	}
}
