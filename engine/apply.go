package engine

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"time"

	"spoor/engine/audit"
	"spoor/engine/deadletter"
	"spoor/engine/erasure"
	"spoor/engine/event"
	"spoor/engine/person"
	"spoor/index"
	"spoor/segment"
	"spoor/segment/batch"
	"spoor/segment/encoding"
)

// Apply turns the log into state. The log is the only write-ahead log: Apply syncs nothing, and an entry is durable because Raft has
// it on a majority before it gets here. The store's own files only let the log be truncated. Three properties make this correct.
//
// Apply is deterministic. Replicas flush, merge, restart and offload at different times, and must still agree on every result. So
// whatever a decision needs from outside is in the entry: the proposer stamps receivedAt, and turns "30 days" into cutoffs. A
// decision may use local structures only to save work. The dedupe filters are such a structure: "no" is certain, and "maybe" is
// settled by comparing the id with the memtables and segments. A replica with other filters searches more or less often, but finds
// the same duplicates. Backpressure (awaitMemory) likewise changes when an entry is applied, never how. And if Apply cannot decide,
// because a segment is unreadable or an entry is unknown, it stops the store. A guess or a skipped entry would fork the replica
// silently, while a stopped one is repaired from the others.
//
// Entries can be applied again. The manifest has one index, Applied, and after a crash the log is replayed from there. Segments have
// exactly the events up to Applied, so a replayed event is judged as it was the first time. The other files are saved with each
// manifest as they are at that moment, which can be later than Applied:
//
//	log      ... 7 8 9 | 10 11 12 | 13 14
//	                   ^ Applied  ^ Through
//	segments ----------|
//	identity, traits, documents, dead letters, audit log
//	         ---------------------|
//
// Entries 10 to 12 then meet their own effects. The identity graph gives the same persons when it sees the same ids again. The other
// stores remember the last index that they have, and skip such entries. A new type of entry must do one or the other, and must not
// let state that can be ahead decide about state that is not; see applyIf. Deletions cannot meet that rule, so the manifest is never
// behind one; see erase.go. The same holds for entries at the limit of persons; see person_limit.go.
//
// Readers see a batch completely or not at all. One goroutine applies. It adds the rows of a batch and advances the applied index
// under db.mem, and View takes the memtables and that index under the same lock. A flush replaces a memtable by its segment under
// that lock too, so a view has each event exactly once. The filters are changed earlier, outside the lock, which is safe because
// queries do not read them, and an id too many only costs a search.

// A log entry is a byte for its type, followed by its content. The numbers are part of the log
// format and must not change.
//
//	entryEvents            |  1 | encoded batch |
//	entryIdentify          |  2 | string userId | string anonymousId |
//	entryIdentifies        |  8 | see person.AppendIdentifyCall |          links ids and sets traits
//	entryPut               |  4 | string kind | string name | bytes value |    stores a document
//	entryDelete            |  5 | string kind | string name |                  deletes a document
//	entryErase             |  9 | JSON of an erasure.Request |             deletes data, see package erasure; with a version: since version 3
//	entryRetention         | 10 | JSON of a retentionChange |              expires events; with lengthen: since version 4
//	entryDeadLetters       | 16 | see deadletter.Append |                  stores dead letters; with fair bounds: since version 9, like the next
//	entryRemoveDeadLetters | 17 | see deadletter.AppendBounds |            deletes dead letters
//	entryHash              | 18 |                                          requests a hash of the state before it
//	entryRefuse            | 19 | see person.AppendRefusedIDs |            rejects the deleted ids of another store; since version 2
//	entryAudited           | 20 | see audit.AppendEntry | entry |           adds records to the audit log, and applies the entry that they are about, if any; since version 5
//	entryAssign            | 21 | see person.AppendIdentifyCall |          sets traits that persons do not have yet; since version 6
//	entryIf                | 22 | uvarint version | entryPut or entryDelete |  applies that entry if its document has the version; since version 7
//	entryGuarded           | 23 | uvarint n | n strings | entry |          applies events or identify calls under a person.Guard; since version 8
//	entryQuota             | 24 | see person.AppendQuota | entry |         applies identify calls, which may be guarded, under a person.Quota; since version 9
//	entryDeleteTraits      | 25 | JSON of a person.TraitFilter |           deletes values of traits; since version 9
//
// A string is a uvarint length and its bytes.
const (
	entryEvents   byte = 1
	entryIdentify byte = 2
	entryPut      byte = 4
	entryDelete   byte = 5

	entryIdentifies byte = 8

	entryErase             byte = 9
	entryRetention         byte = 10
	entryDeadLetters       byte = 16
	entryRemoveDeadLetters byte = 17
	entryHash              byte = 18
	entryRefuse            byte = 19
	entryAudited           byte = 20
	entryAssign            byte = 21
	entryIf                byte = 22
	entryGuarded           byte = 23
	entryQuota             byte = 24
	entryDeleteTraits      byte = 25
)

// Versions of log entries that this program supports. A new type of entry, or a changed meaning of
// an existing one, gets the next version. The cluster proposes it only when all members support it,
// so a new feature becomes available when the last node is upgraded.
const (
	MinEntryVersion = 1
	MaxEntryVersion = 9
)

// EntryVersion returns the version of an entry. Unknown entries have a higher version than all
// known ones.
func EntryVersion(entry []byte) uint32 {
	if len(entry) == 0 {
		return MaxEntryVersion + 1
	}
	switch entry[0] {
	case entryErase:
		var r struct{ Version int }
		if json.Unmarshal(entry[1:], &r) == nil && r.Version == 0 {
			return 1
		}
		if r.Version == erasure.DeviceVersion {
			return 7
		}
		return 3
	case entryRetention:
		var change struct{ Lengthen bool }
		if json.Unmarshal(entry[1:], &change) == nil && !change.Lengthen {
			return 1
		}
		return 4
	case entryDeadLetters, entryRemoveDeadLetters:
		if deadletter.HasFairBounds(entry[1:]) {
			return 9
		}
		return 1
	case entryEvents, entryIdentify, entryPut, entryDelete, entryIdentifies, entryHash:
		return 1
	case entryRefuse:
		return 2
	case entryAudited:
		_, _, audited, err := audit.ReadEntry(entry[1:])
		if err != nil || len(audited) > 0 && audited[0] == entryAudited {
			return MaxEntryVersion + 1
		}
		if len(audited) > 0 {
			return max(5, EntryVersion(audited))
		}
		return 5
	case entryAssign:
		return 6
	case entryIf:
		return 7
	case entryGuarded:
		return 8
	case entryQuota, entryDeleteTraits:
		return 9
	}
	return MaxEntryVersion + 1
}

// ErrEntry is wrapped if a log entry is invalid. Proposals are validated, so it means corruption or
// a newer program.
var ErrEntry = errors.New("invalid log entry")

// AppendGuard appends the beginning of a guarded entry. An EventsEntry, IdentifyEntry or AssignEntry must follow.
func AppendGuard(dst []byte, g *person.Guard) []byte {
	dst = binary.AppendUvarint(append(dst, entryGuarded), uint64(len(g.SharedAccounts)))
	for _, id := range g.SharedAccounts {
		dst = encoding.AppendPrefixed(dst, id)
	}
	return dst
}

// cutGuard returns an entry without its guard, and the guard, or nil. The rest is empty if the guard is invalid.
func cutGuard(entry []byte) (rest []byte, g *person.Guard) {
	if len(entry) == 0 || entry[0] != entryGuarded {
		return entry, nil
	}
	r := encoding.NewLane(entry[1:])
	g = &person.Guard{SharedAccounts: make([]string, r.Count(len(entry)))}
	for i := range g.SharedAccounts {
		g.SharedAccounts[i] = string(r.Prefixed())
	}
	if r.Err() != nil {
		return nil, nil
	}
	return r.Rest(), g
}

// AppendQuota appends the beginning of an entry under a quota. An IdentifyEntry or AssignEntry must follow, with or without a guard.
func AppendQuota(dst []byte, q *person.Quota) []byte {
	return person.AppendQuota(append(dst, entryQuota), q)
}

// cutQuota is like cutGuard.
func cutQuota(entry []byte) (rest []byte, q *person.Quota) {
	if len(entry) == 0 || entry[0] != entryQuota {
		return entry, nil
	}
	r := encoding.NewLane(entry[1:])
	q = person.ReadQuota(r)
	return r.Rest(), q
}

// EventsEntry appends the log entry that stores a batch to dst.
func EventsEntry(dst []byte, b *batch.Batch) []byte {
	return b.AppendEncoded(append(dst, entryEvents))
}

// EventsOf returns the batch of an entry created by EventsEntry.
func EventsOf(entry []byte) (*batch.Batch, error) {
	entry, _ = cutGuard(entry)
	if len(entry) == 0 || entry[0] != entryEvents {
		return nil, fmt.Errorf("%w: it contains no events", ErrEntry)
	}
	b, err := batch.Decode(entry[1:])
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrEntry, err)
	}
	return b, nil
}

// ReceivedAt returns when the events of an entry created by EventsEntry were received, in microseconds.
func ReceivedAt(entry []byte) int64 {
	entry, _ = cutGuard(entry)
	return batch.EncodedReceivedAt(entry[1:])
}

// SetReceivedAt changes it to another whole millisecond.
func SetReceivedAt(entry []byte, micros int64) {
	entry, _ = cutGuard(entry)
	batch.SetEncodedReceivedAt(entry[1:], micros)
}

// PutEntry stores a document, for example a saved query or a setting. It replaces a document of the
// same kind and name.
func PutEntry(kind, name string, value []byte) []byte {
	return append(encoding.AppendPrefixed(encoding.AppendPrefixed([]byte{entryPut}, kind), name), value...)
}

// DeleteEntry deletes a document.
func DeleteEntry(kind, name string) []byte {
	return encoding.AppendPrefixed(encoding.AppendPrefixed([]byte{entryDelete}, kind), name)
}

// IfEntry makes a PutEntry or DeleteEntry depend on the version of its document: Document.Index, or 0 if there is none.
// With another version, the entry has no effect, and its result is ErrDocumentChanged.
func IfEntry(version uint64, change []byte) []byte {
	return append(binary.AppendUvarint([]byte{entryIf}, version), change...)
}

// EventsResult is the result of applying a batch.
type EventsResult struct {
	Accepted   int
	Duplicates int
	// Duplicate marks the rows whose id was stored before; nil if there are none.
	Duplicate []bool
	// Refused says for each row why it may not be stored; nil if all may.
	Refused []Refusal
}

func (r *EventsResult) refuse(b *batch.Batch, row int, why Refusal) {
	if r.Refused == nil {
		r.Refused = make([]Refusal, b.N)
	}
	r.Refused[row] = why
}

// Refusal says why a valid event or identify call is not stored.
type Refusal uint8

// Refusals.
const (
	NotRefused   Refusal = iota
	ErasedPerson         // of a deleted person
	ExpiredEvent         // older than the retention time
	TooOld               // older than the time for which eventIds are remembered
	TooFarAhead          // so far in the future that its eventId would be forgotten earlier
	PersonLimit          // needs a new person, and the store has no room for one
)

// Result is the result of a log entry. Which fields are set depends on the type of the entry. Entries
// that were applied before have none.
type Result struct {
	Events      *EventsResult     // of events
	Identify    []IdentifyResult  // of each identify call
	Erasure     *erasure.Record   // of a deletion
	Traits      person.TraitCount // that were deleted
	DeadLetters int               // stored or removed
	Found       bool              // whether a document that was to be deleted existed
	Changed     bool              // whether the retention has changed
	Err         error             // why the entry had no effect
}

// Apply applies a log entry. Entries must come in log order; entries that were already applied are
// skipped. The result depends only on the log, so that all replicas agree: Apply uses no clock,
// option or random number, and it does not matter whether a row is in the memtable or a file. It
// does not keep data.
//
// If the entry is invalid or duplicates cannot be checked, the result has an error, and the store has
// called OnFatal, because replicas would diverge.
func (db *DB) Apply(index uint64, data []byte) Result {
	if index <= db.progress.applied.Load() {
		return Result{}
	}
	if err := db.broken(); err != nil {
		return Result{Err: fmt.Errorf("apply log entry %d: %w", index, err)}
	}
	result, err := db.apply(index, data)
	if err != nil {
		err = db.rememberDamage(fmt.Errorf("apply log entry %d: %w", index, err))
		db.fatal(err)
		return Result{Err: err}
	}
	db.progress.applied.Store(index)
	return result
}

func (db *DB) apply(index uint64, data []byte) (Result, error) {
	data, quota := cutQuota(data)
	data, guard := cutGuard(data)
	if len(data) == 0 {
		return Result{}, fmt.Errorf("%w: it is empty", ErrEntry)
	}
	kind, body := data[0], data[1:]
	switch kind {
	case entryEvents:
		db.awaitMemory()
		b, err := EventsOf(data)
		if err != nil {
			return Result{}, err
		}
		return db.addPersons(index, b.N, func() (Result, error) { return db.applyEvents(index, guard, b) })
	case entryIdentify:
		r := encoding.NewLane(body)
		user, anon := r.Prefixed(), r.Prefixed()
		if len(user) == 0 || len(anon) == 0 {
			return Result{}, fmt.Errorf("%w: an identify entry needs both ids", ErrEntry)
		}
		return db.apply(index, IdentifyEntry(person.IdentifyCall{UserID: user, AnonymousID: anon}))
	case entryIdentifies, entryAssign:
		calls, err := person.ReadIdentifyCalls(body)
		if err != nil {
			return Result{}, fmt.Errorf("%w: %w", ErrEntry, err)
		}
		if kind == entryAssign {
			for i := range calls {
				calls[i].Time = person.AssignmentTime(index, i)
			}
		}
		result, err := db.addPersons(index, len(calls), func() (Result, error) { return db.applyIdentify(index, guard, quota, calls), nil })
		if db.state().traits.Waiting() >= db.maxWaiting() {
			db.checkpointSoon()
		}
		return result, err
	case entryPut, entryDelete:
		kindName, name, value, err := readDocument(body)
		if err != nil {
			return Result{}, err
		}
		result := Result{}
		if kind == entryDelete {
			result.Found = db.state().docs.Remove(kindName, name, index)
		} else {
			result.Err = db.state().docs.Put(Document{
				Kind: kindName, Name: name, Value: append([]byte(nil), value...),
				Index: index,
			})
		}
		// set it after the change, so that a flush that clears it includes the change
		db.saved.documentsChanged.Store(true)
		return result, nil
	case entryDeleteTraits:
		return db.applyDeleteTraits(index, body)
	case entryIf:
		return db.applyIf(index, body)
	case entryErase:
		defer db.recent.forget() // after it, so that nothing comes back
		return db.applyErase(index, body)
	case entryRetention:
		defer db.recent.forget()
		return db.applyRetention(index, body)
	case entryDeadLetters, entryRemoveDeadLetters:
		return db.applyDeadLetters(index, kind, body)
	case entryHash:
		return Result{}, db.hashAt(index)
	case entryRefuse:
		defer db.recent.forget()
		return db.applyRefuse(body)
	case entryAudited:
		return db.applyAudited(index, body)
	}
	return Result{}, fmt.Errorf("%w: unknown type %d", ErrEntry, kind)
}

// readDocument reads the content of an entryPut or entryDelete.
func readDocument(body []byte) (kind, name string, value []byte, err error) {
	r := encoding.NewLane(body)
	kind, name = string(r.Prefixed()), string(r.Prefixed())
	if r.Err() != nil {
		return "", "", nil, fmt.Errorf("%w: the name of a document is truncated", ErrEntry)
	}
	return kind, name, r.Rest(), nil
}

// applyIf applies the change of a document that has the expected version.
//
// After a restart, the documents can be ahead of the entry, so that the comparison has another outcome than before. That is
// harmless only because they also skip the change then. No other type of entry may depend on it.
func (db *DB) applyIf(index uint64, body []byte) (Result, error) {
	version, used := binary.Uvarint(body)
	change := body[max(used, 0):]
	if used <= 0 || len(change) == 0 || change[0] != entryPut && change[0] != entryDelete {
		return Result{}, fmt.Errorf("%w: a condition needs a version and the change of a document", ErrEntry)
	}
	kind, name, _, err := readDocument(change[1:])
	if err != nil {
		return Result{}, err
	}
	if current, _ := db.Document(kind, name); current.Index != version {
		return Result{Err: ErrDocumentChanged}, nil
	}
	return db.apply(index, change)
}

// applyEvents stores the rows of b that are not duplicates.
func (db *DB) applyEvents(index uint64, guard *person.Guard, b *batch.Batch) (Result, error) {
	p := &part{b: b, person: make([]uint32, b.N), user: make([]uint32, b.N), anon: make([]uint32, b.N)}
	res := &EventsResult{}
	db.refuse(res, b, index)
	refused := func(i int) bool { return res.Refused != nil && res.Refused[i] != NotRefused }
	hasRoom := db.hasRoom(b.N)
	hashes := make([]uint64, b.N)
	maybe := make([]bool, b.N)
	for i := range hashes {
		hashes[i] = db.state().idKey.Hash(b.IDs[i], stringOf(b, i))
	}
	db.state().filters.HasAll(hashes, maybe)
	db.state().filters.Reach(lastDay(b))
	// An id that changes the filters is new. Otherwise the filters may have had it before this
	// batch, or from an earlier row of it. If they started a new generation meanwhile, ids of
	// earlier rows may be in the previous one.
	generations := db.state().filters.Stats().Generations
	for i, h := range hashes {
		if !refused(i) {
			maybe[i] = !db.state().filters.Add(h) || maybe[i]
		}
	}
	if db.state().filters.Stats().Generations != generations {
		for i := range maybe {
			maybe[i] = true
		}
	}

	db.mem.Lock()
	defer db.mem.Unlock()
	m := db.mem.active
	first := m.begin(p)
	var v *version
	leaveOut := func(i int) {
		if p.skip == nil {
			p.skip = make([]bool, b.N)
		}
		p.skip[i] = true
	}
	for i, h := range hashes {
		if refused(i) {
			leaveOut(i)
			continue
		}
		stored := false
		if maybe[i] {
			var err error
			if v == nil {
				v = db.files.acquire()
				defer v.release()
			}
			if stored, err = db.storedBefore(v, h, b, i, index); err != nil {
				return Result{}, err
			}
		}
		if stored {
			if res.Duplicate == nil {
				res.Duplicate = make([]bool, b.N)
			}
			res.Duplicate[i] = true
			res.Duplicates++
			leaveOut(i)
			continue
		}
		if !hasRoom && !db.admit(guard, b, i) {
			res.refuse(b, i, PersonLimit)
			leaveOut(i)
			continue
		}
		m.ids.Insert(h, first+uint32(i))
		p.rows++
	}
	res.Accepted = p.rows
	db.resolve(guard, p)
	if p.rows > 0 {
		m.add(p, index)
		latest := db.progress.maxTime.Load()
		for i, t := range b.Times {
			if (p.skip == nil || !p.skip[i]) && t > latest {
				latest = t
			}
		}
		db.progress.maxTime.Store(latest)
		db.recent.add(p, index, db.progress.lastReceived.Load())
		db.progress.lastReceived.Store(max(db.progress.lastReceived.Load(), b.ReceivedAt))
		db.progress.accepted.Add(int64(p.rows))
	} else {
		m.forget(first)
	}
	m.last = index
	if m.rows >= db.opts.FlushRows || m.bytes >= min(db.opts.MemoryBytes/8, maxMemtableBytes) {
		db.rotate()
	}
	db.progress.applied.Store(index) // under the lock, because a view records the index of what it shows
	return Result{Events: res}, nil
}

// lastDay returns the last day on which the ids of a batch may be needed.
func lastDay(b *batch.Batch) int32 {
	day := segment.Day(b.ReceivedAt)
	for _, t := range b.Times {
		day = max(day, segment.Day(t))
	}
	return day
}

func stringOf(b *batch.Batch, row int) []byte {
	if isString(b, row) {
		return idString(b, row)
	}
	return nil
}

// storedBefore compares an id that passed the filters with all stored ids, and those of earlier rows of the
// batch, whose log index is given. The caller holds db.mem.
func (db *DB) storedBefore(v *version, hash uint64, b *batch.Batch, row int, index uint64) (bool, error) {
	id, str := b.IDs[row], stringOf(b, row)
	for i := len(db.mem.flushing); i >= 0; i-- {
		m, last := db.mem.active, index
		if i < len(db.mem.flushing) {
			m = db.mem.flushing[i]
			last = m.last
		}
		if m.has(hash, id, str, func(b *batch.Batch, row int) bool {
			return !db.expired(b, row, last) &&
				!db.idForgotten(b, row)
		}) {
			return true, nil
		}
	}
	// A duplicate has the timestamp of the first attempt, so start with its day.
	day := segment.Day(b.Times[row])
	for pass := range 2 {
		for i := len(v.files) - 1; i >= 0; i-- {
			f := v.files[i]
			if f.isCold() {
				continue // all its ids are forgotten, so Apply does not need the object store
			}
			own := f.meta.MinDay <= day && day <= f.meta.MaxDay
			if own != (pass == 0) {
				continue
			}
			found, err := f.r.HasID(id, str)
			if found && err == nil {
				found, err = db.isKept(f, id, str)
			}
			if err != nil || found {
				return found, err
			}
		}
	}
	return false, nil
}

// resolve assigns persons to the rows that are kept.
func (db *DB) resolve(guard *person.Guard, p *part) {
	b := p.b
	x := db.state().identity
	x.Lock()
	defer x.Unlock()
	// Consecutive rows often belong to the same person.
	lastUser, lastAnon := ^uint32(0), ^uint32(0)
	var person, user, anon uint32
	for i := range b.N {
		if i%index.PrefetchStrings == 0 {
			prefetchPersons(x, b, i)
		}
		if p.skip != nil && p.skip[i] {
			continue
		}
		u, a := b.Users.Row[i], b.Anons.Row[i]
		if u != lastUser || a != lastAnon {
			userID, anonID := idsOf(b, i)
			person, user, anon = x.Observe(guard, userID, anonID)
			lastUser, lastAnon = u, a
		}
		p.person[i] = person
		if u != 0 {
			p.user[i] = user + 1
		}
		if a != 0 {
			p.anon[i] = anon + 1
		}
	}
}

// idsOf returns the ids of a row. One may be nil.
func idsOf(b *batch.Batch, row int) (userID, anonymousID []byte) {
	userID, _ = b.Users.At(row)
	anonymousID, _ = b.Anons.At(row)
	return userID, anonymousID
}

// prefetchPersons prepares the lookups for the next rows of a batch.
func prefetchPersons(x *person.Graph, b *batch.Batch, from int) {
	users := make([][]byte, 0, index.PrefetchStrings)
	anons := make([][]byte, 0, index.PrefetchStrings)
	for i := from; i < min(from+index.PrefetchStrings, b.N); i++ {
		if id, ok := b.Users.At(i); ok {
			users = append(users, id)
		}
		if id, ok := b.Anons.At(i); ok {
			anons = append(anons, id)
		}
	}
	x.Prefetch(users, anons)
}

// maxLevel0 is the number of flushed files that may wait for a running merge.
const maxLevel0 = 24

// awaitMemory slows down ingestion to the speed of the disk: it waits while closed memtables exceed
// their share of memory, or merges are far behind flushes. It does not affect results, so replicas
// need not wait alike.
func (db *DB) awaitMemory() {
	if db.opts.ManualCompaction {
		return // the caller of Apply also flushes
	}
	db.mem.Lock()
	defer db.mem.Unlock()
	for db.run.ctx.Err() == nil && db.broken() == nil &&
		(db.mem.closed > db.opts.MemoryBytes/4 || db.compactions.running.Load() && db.files.level0() > maxLevel0) {
		db.flushes.blockedSince.CompareAndSwap(nil, new(time.Now())) // for display only
		db.mem.room.Wait()
	}
	db.flushes.blockedSince.Store(nil)
}

// checkpointSoon starts a flush, which also saves the other stores, unless one is pending.
func (db *DB) checkpointSoon() {
	db.mem.Lock()
	defer db.mem.Unlock()
	if len(db.mem.flushing) == 0 {
		db.rotate()
	}
}

// rotate closes the active memtable and lets the background flush it. The caller holds db.mem.
func (db *DB) rotate() {
	if db.closeActive() {
		db.wake()
	}
}

// closeActive closes the active memtable, unless it is empty. The caller holds db.mem.
func (db *DB) closeActive() (closed bool) {
	if db.mem.active.rows == 0 {
		return false
	}
	db.mem.flushing = append(db.mem.flushing, db.mem.active)
	db.mem.closed += db.mem.active.bytes
	db.mem.active = newMemtable()
	return true
}

func (db *DB) wake() {
	select {
	case db.flushes.wake <- struct{}{}:
	default:
	}
}

// EntryStrings calls f with every decoded string of a log entry, including numbers in their written
// form.
func EntryStrings(data []byte, f func(where string, str []byte)) error {
	data, _ = cutQuota(data)
	data, guard := cutGuard(data)
	if guard != nil {
		f("shared accounts", AppendGuard(nil, guard))
	}
	if len(data) > 0 && (data[0] == entryIdentifies || data[0] == entryAssign) {
		calls, err := person.ReadIdentifyCalls(data[1:])
		if err != nil {
			return fmt.Errorf("%w: %w", ErrEntry, err)
		}
		for i := range calls {
			for _, l := range calls[i].Traits {
				f(l.Path, event.AppendObject(nil, []event.Leaf{l}))
			}
		}
	}
	if len(data) == 0 || data[0] != entryEvents {
		f("entry", data) // other entries store strings unencoded
		return nil
	}
	b, err := EventsOf(data)
	if err != nil {
		return err
	}
	for i := range b.N {
		f("eventId", b.IDString(nil, i))
	}
	for where, d := range map[string]*batch.Strings{
		"eventName": &b.Names.Dict, "userId": &b.Users.Dict,
		"anonymousId": &b.Anons.Dict, "source": &b.Sources.Dict, "shape": &b.Shapes.Dict,
	} {
		for i := range d.Len() {
			f(where, d.At(i))
		}
	}
	for i := range b.Columns {
		c := &b.Columns[i]
		f("column name", []byte(c.Path))
		for i := range c.Dict.Len() {
			f(c.Path, c.Dict.At(i))
		}
		for _, v := range c.Nums {
			f(c.Path, strconv.AppendFloat(nil, v, 'f', -1, 64))
		}
		for _, v := range c.Ints {
			f(c.Path, strconv.AppendInt(nil, v, 10))
		}
	}
	return nil
}
