package engine

import (
	"slices"
	"sync"

	"spoor/engine/event"
)

// maxRecentBytes is the size of the batches in recent, unless the store has little memory. The memtable has most of them, too.
const maxRecentBytes = 32 << 20

// recent has the latest batches in the order of their arrival. Who follows new events reads them here: files are sorted by person, so that a page
// of new events would be all over them.
type recent struct {
	mu    sync.RWMutex
	list  []arrived // consecutive, with rising receivedAt
	bytes int64
	max   int64 // bytes
	// after is a receivedAt: everything that was received later is in the list. It has no meaning while the list is empty.
	after int64
}

// arrived is a batch with the log entry that stored it.
type arrived struct {
	*part
	index uint64
}

// add appends a batch. before is the latest receivedAt of earlier ones.
func (r *recent) add(p *part, index uint64, before int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if p.b.ReceivedAt <= before { // restored events, or a clock that was wrong
		r.list, r.bytes = nil, 0
		return
	}
	if len(r.list) == 0 {
		r.after = before
	}
	r.list = append(r.list, arrived{p, index})
	r.bytes += batchBytes(p.b)
	for r.bytes > r.max && len(r.list) > 1 {
		r.after = r.list[0].b.ReceivedAt
		r.bytes -= batchBytes(r.list[0].b)
		r.list[0] = arrived{}
		r.list = r.list[1:]
	}
}

// forget empties the list, because earlier events may have been deleted or changed.
func (r *recent) forget() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.list, r.bytes = nil, 0
}

// since returns the batches after a receivedAt. ok is false if they may not be all.
func (r *recent) since(received int64) (list []arrived, ok bool) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	if len(r.list) == 0 || received < r.after {
		return nil, false
	}
	first, _ := slices.BinarySearchFunc(r.list, received+1, func(a arrived, at int64) int { return int(a.b.ReceivedAt - at) })
	return slices.Clone(r.list[first:]), true
}

// maxFirstLeaves is for how many values of a batch there is memory at first.
const maxFirstLeaves = 1 << 15

// uuidBytes is the length of most eventIds.
const uuidBytes = 36

// RecentPage is a page of the latest events.
type RecentPage struct {
	Events   []*event.Row // in the order of their arrival
	Received int64        // receivedAt of the last event that was considered
	Index    uint64       // log entry that stored it
	More     bool         // whether there are later ones
}

// Recent returns about limit events that takes accepts and that were received after a time, up to another one. It returns nil if memory does not
// have them all any more, or none that is new; then they are in a View.
func (db *DB) Recent(after, upTo int64, limit int, takes func(name []byte) bool) *RecentPage {
	list, ok := db.recent.since(after)
	if !ok || len(list) == 0 || list[len(list)-1].b.ReceivedAt > upTo {
		return nil
	}
	page := &RecentPage{}
	persons := db.Persons()
	names := map[uint32][]byte{}
	for i, a := range list {
		// The events of a batch share memory. What outgrows it stays valid for those before.
		ids := make([]byte, 0, a.rows*uuidBytes)
		var leaves []event.Leaf
		rows := make([]event.Row, 0, a.rows)
		row := -1
		_ = event.EachRow(a.b, func(e *event.Row) error { // returns no error, because f does not
			row++
			if a.skip != nil && a.skip[row] || !takes(e.Name) {
				return nil
			}
			person := persons.Person(a.person[row])
			name, isKnown := names[person]
			if !isKnown {
				name = []byte(persons.Name(person))
				names[person] = name
			}
			rows = append(rows, *e)
			kept := &rows[len(rows)-1]
			ids = append(ids, e.ID...)
			kept.ID = ids[len(ids)-len(e.ID) : len(ids) : len(ids)]
			if leaves == nil {
				leaves = make([]event.Leaf, 0, min(len(e.Leaves)*a.rows, maxFirstLeaves))
			}
			leaves = append(leaves, e.Leaves...)
			kept.Leaves = leaves[len(leaves)-len(e.Leaves) : len(leaves) : len(leaves)]
			kept.ReceivedAt = a.b.ReceivedAt
			kept.Person = name
			page.Events = append(page.Events, kept)
			return nil
		})
		page.Received, page.Index = a.b.ReceivedAt, a.index
		if len(page.Events) >= limit {
			page.More = i < len(list)-1
			break
		}
	}
	return page
}
