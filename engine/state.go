package engine

import (
	"encoding/json"
	"fmt"
	"path"

	"spoor/engine/audit"
	"spoor/engine/deadletter"
	"spoor/engine/erasure"
	"spoor/engine/event"
	"spoor/engine/person"
	"spoor/internal/frame"
	"spoor/internal/vfs"
	"spoor/segment/encoding"
)

// Persons are stored in two files: the identity graph and the traits. Checkpoints append changes.
// Both files may be ahead of the log index of the manifest, because applying an entry again changes
// nothing.
//
// Deletions are the exception: an earlier entry that is applied again after the deletion would find
// an id free or rejected. So no manifest covers less of the log than the last deletion, see
// flushTables and commitCovered.

// takePersons returns the unsaved changes of both files, at the same moment.
func (db *DB) takePersons() (ops []byte, change *person.TraitChange) {
	x := db.state().identity
	x.Lock()
	defer x.Unlock()
	return x.Take(), db.state().traits.Take()
}

// savePersons writes unsaved changes and returns the replaced file, or "". After an error, the next
// call tries again. The caller holds saved.mu.
func (db *DB) savePersons() (old string, err error) {
	ops, change := db.takePersons()
	if err := db.saveIdentity(ops); err != nil {
		x := db.state().identity
		x.Lock()
		x.Back(ops)
		x.Unlock()
		db.state().traits.Back(change)
		return "", err
	}
	if change == nil {
		return "", nil
	}
	if old, err = db.saveJournal(&db.saved.traits, person.TraitFileSuffix, change.Write); err != nil {
		db.state().traits.Back(change)
	}
	return old, err
}

// journalWriter makes the changes of a store durable, by appending to its file or by writing one with a new name.
type journalWriter func(fsys vfs.FS, dir string, old frame.File, newName func() string) (frame.File, error)

// saveJournal updates a file, and returns the one that it has replaced, or "". The caller holds saved.mu.
func (db *DB) saveJournal(file *frame.File, suffix string, write journalWriter) (old string, err error) {
	f, err := write(db.fs, db.dir, *file, func() string { return db.newStateName(suffix) })
	if err != nil {
		return "", err
	}
	if file.Name != f.Name {
		old = file.Name
	}
	*file = f
	return old, nil
}

// newName returns a new file name.
func (db *DB) newName(suffix string) string {
	return fmt.Sprintf("%s%08d%s", db.opts.filePrefix, db.saved.nextFile.Add(1)-1, suffix)
}

// newStateName returns the name of a new file for the manifest being written. Until then only
// strays knows the file. The caller holds saved.mu.
func (db *DB) newStateName(suffix string) string {
	name := db.newName(suffix)
	db.saved.strays = append(db.saved.strays, name)
	return name
}

const identitySuffix = ".identity"

// saveIdentity appends operations to the identity file. The caller holds saved.mu.
func (db *DB) saveIdentity(ops []byte) (err error) {
	f := db.saved.identity
	switch {
	case len(ops) == 0:
	case f.Name == "":
		f, err = person.GraphFormat.Create(db.fs, db.dir, db.newStateName(identitySuffix), ops)
	default:
		f, err = f.Append(db.fs, db.dir, ops)
	}
	if err != nil {
		return fmt.Errorf("write identity: %w", err)
	}
	db.saved.identity = f
	return nil
}

// rewriteIdentity writes a new identity file without deleted ids and returns the replaced one. The
// caller holds saved.mu.
func (db *DB) rewriteIdentity() (old string, err error) {
	if db.saved.identity.Name == "" {
		return "", nil
	}
	b, err := readPrefix(db.fs, db.pathOf(db.saved.identity.Name), db.saved.identity.Bytes)
	if err == nil {
		b, err = person.RewriteGraphFile(b)
	}
	name := db.newStateName(identitySuffix)
	if err == nil {
		err = db.writeWhole(name, b)
	}
	if err != nil {
		return "", fmt.Errorf("rewrite identity: %w", err)
	}
	old = db.saved.identity.Name
	db.saved.identity = frame.File{Name: name, Bytes: int64(len(b))}
	return old, nil
}

// loadIdentity reads the valid part of the identity file.
func loadIdentity(fsys vfs.FS, dir string, m *manifest) (*person.Graph, error) {
	x := person.NewGraph(m.DedupeKey)
	if m.IdentityFile == "" {
		return x, nil
	}
	b, err := readPrefix(fsys, path.Join(dir, m.IdentityFile), m.IdentityBytes)
	if err != nil {
		return nil, fmt.Errorf("read identity: %w", err)
	}
	if err := x.Load(b); err != nil {
		return nil, fmt.Errorf("%s: %w", m.IdentityFile, err)
	}
	return x, nil
}

// loadTraits reads the valid part of the traits file. persons is the number of known persons.
func loadTraits(fsys vfs.FS, dir string, m *manifest, persons int) (*person.TraitStore, error) {
	if m.Traits.Name == "" {
		return person.NewTraitStore(), nil
	}
	b, err := readPrefix(fsys, path.Join(dir, m.Traits.Name), m.Traits.Bytes)
	if err != nil {
		return nil, fmt.Errorf("read traits: %w", err)
	}
	t, err := person.LoadTraits(b, persons)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", m.Traits.Name, err)
	}
	return t, nil
}

// writeWhole durably writes a new file.
func (db *DB) writeWhole(name string, b []byte) error {
	return vfs.WriteFileAtomic(db.fs, db.pathOf(name), b)
}

// saveDocuments writes changed documents to a new file and returns the replaced one, or "". The
// caller holds saved.mu.
func (db *DB) saveDocuments() (old string, err error) {
	if !db.saved.documentsChanged.Swap(false) && db.saved.documents != "" {
		return "", nil
	}
	b, err := db.state().docs.Marshal()
	name := db.newStateName(docsSuffix)
	if err == nil {
		err = db.writeWhole(name, b)
	}
	if err != nil {
		db.saved.documentsChanged.Store(true)
		return "", fmt.Errorf("write documents: %w", err)
	}
	old, db.saved.documents = db.saved.documents, name
	return old, nil
}

// DocumentsIndex returns the log index of the last change of a document.
func (db *DB) DocumentsIndex() uint64 { return db.state().docs.Changed() }

// IdentifyEntry links ids and sets traits, call by call.
func IdentifyEntry(calls ...person.IdentifyCall) []byte {
	b := []byte{entryIdentifies}
	for i := range calls {
		b = person.AppendIdentifyCall(b, &calls[i])
	}
	return b
}

// AssignEntry sets traits that people do not have yet, call by call. The times of the calls do not matter: the first
// entry in the log counts, also when two persons are merged.
func AssignEntry(calls ...person.IdentifyCall) []byte {
	b := IdentifyEntry(calls...)
	b[0] = entryAssign
	return b
}

// IdentifyResult is the result of applying an identify call.
type IdentifyResult struct {
	// Linked is false if the anonymousId belongs to another user, or the user gets no more devices.
	Linked bool
	// LeftOut are the traits that exceed a limit.
	LeftOut []person.LeftOut
	// Refused says why nothing was changed: ErasedPerson or PersonLimit.
	Refused Refusal
}

// maxWaiting returns the size of unsaved traits, or dead letters, that triggers a checkpoint. Otherwise it comes with the events.
func (db *DB) maxWaiting() int { return int(min(max(db.opts.MemoryBytes/32, 1<<20), 32<<20)) }

// DeleteTraitsEntry deletes values of traits for all persons.
func DeleteTraitsEntry(f person.TraitFilter) []byte {
	body, _ := json.Marshal(f) // strings and numbers cannot fail
	return append([]byte{entryDeleteTraits}, body...)
}

func (db *DB) applyDeleteTraits(index uint64, body []byte) (Result, error) {
	var f person.TraitFilter
	if err := json.Unmarshal(body, &f); err != nil {
		return Result{}, fmt.Errorf("%w: %w", ErrEntry, err)
	}
	x := db.state().identity
	x.Lock() // a checkpoint must not see the index without the change
	defer x.Unlock()
	if !db.state().traits.At(index) {
		return Result{}, nil
	}
	return Result{Traits: db.state().traits.Delete(f)}, nil
}

// CountTraits returns what a DeleteTraitsEntry would delete now.
func (db *DB) CountTraits(f person.TraitFilter) person.TraitCount { return db.state().traits.Count(f) }

// TraitUsage returns how much of its quota a source uses.
func (db *DB) TraitUsage(source string) person.Usage {
	return db.state().traits.Usage(person.SourceOf(source))
}

// applyIdentify links ids and sets traits.
func (db *DB) applyIdentify(index uint64, guard *person.Guard, quota *person.Quota, calls []person.IdentifyCall) Result {
	hasRoom := db.hasRoom(len(calls))
	x := db.state().identity
	x.Lock()
	defer x.Unlock()
	fresh := db.state().traits.At(index)
	out := make([]IdentifyResult, len(calls))
	for i := range calls {
		c := &calls[i]
		if x.Refused(c.UserID, c.AnonymousID) {
			out[i].Refused = ErasedPerson
			continue
		}
		if !hasRoom && !x.Admits(guard, db.opts.MaxPersons, c.UserID, c.AnonymousID) {
			out[i].Refused = PersonLimit
			continue
		}
		x.Relink(c.UserID, c.AnonymousID)
		person, user, anon := x.Observe(guard, c.UserID, c.AnonymousID)
		out[i].Linked = c.UserID == nil || c.AnonymousID == nil || x.Linked(anon, user)
		if fresh && len(c.Traits) > 0 {
			out[i].LeftOut = db.state().traits.Set(quota, person, c.Time, i, c.Traits)
		}
	}
	return Result{Identify: out}
}

// RefuseEntry is the log entry that rejects the deleted ids of another store.
func RefuseEntry(r *person.RefusedIDs) []byte {
	return person.AppendRefusedIDs([]byte{entryRefuse}, r)
}

// applyRefuse returns an error without any change if there are lists of too many stores.
func (db *DB) applyRefuse(body []byte) (Result, error) {
	r, _, err := person.ReadRefusedIDs(body)
	if err != nil {
		return Result{}, fmt.Errorf("%w: %w", ErrEntry, err)
	}
	x := db.state().identity
	x.Lock()
	defer x.Unlock()
	if err := x.Refuse(r); err != nil {
		return Result{Err: err}, nil
	}
	return Result{}, nil
}

// Refusals returns the hashes of all rejected ids.
func (db *DB) Refusals() []person.RefusedIDs {
	x := db.state().identity
	x.RLock()
	defer x.RUnlock()
	return x.Refusals()
}

// RefusedCount returns the number of rejected ids.
func (db *DB) RefusedCount() int {
	x := db.state().identity
	x.RLock()
	defer x.RUnlock()
	return x.RefusedCount()
}

// DeadLettersEntry is the log entry that stores dead letters, each encoded by deadletter.Append.
func DeadLettersEntry(b deadletter.Bounds, encoded []byte) []byte {
	return append(deadletter.AppendBounds([]byte{entryDeadLetters}, b), encoded...)
}

// RemoveDeadLettersEntry is the log entry that deletes dead letters and expires others.
func RemoveDeadLettersEntry(b deadletter.Bounds, ids []string) []byte {
	entry := deadletter.AppendBounds([]byte{entryRemoveDeadLetters}, b)
	for _, id := range ids {
		entry = encoding.AppendPrefixed(entry, id)
	}
	return entry
}

// DeadLetters returns the dead letters. Only log entries change them.
func (db *DB) DeadLetters() *deadletter.Store { return db.state().deadLetters }

// applyDeadLetters stores or deletes dead letters and returns their number.
func (db *DB) applyDeadLetters(index uint64, kind byte, body []byte) (Result, error) {
	change := db.state().deadLetters.Put
	if kind == entryRemoveDeadLetters {
		change = db.state().deadLetters.Remove
	}
	n, err := change(index, body)
	if err != nil {
		return Result{}, fmt.Errorf("%w: %w", ErrEntry, err)
	}
	if x := db.state().identity; kind == entryDeadLetters {
		x.RLock()
		if x.RefusesAny() {
			var refused int
			refused, err = db.state().deadLetters.Erase(index, index, func(l *deadletter.Letter) bool {
				user, anon := erasure.IDs(l.Event)
				return (user != nil || anon != nil) && x.Refused(user, anon)
			})
			n -= refused
		}
		x.RUnlock()
		if err != nil {
			return Result{}, err
		}
	}
	if db.state().deadLetters.Waiting() >= db.maxWaiting() {
		db.checkpointSoon()
	}
	return Result{DeadLetters: n}, nil
}

// loadDeadLetters opens the dead letters of a manifest.
func loadDeadLetters(fsys vfs.FS, dir string, m *manifest) (*deadletter.Store, error) {
	if m.DeadLetters.Name == "" {
		return deadletter.New(), nil
	}
	return deadletter.Load(fsys, dir, m.DeadLetters)
}

// Consent is the stored consent that applies to an event, by purpose.
type Consent struct {
	// Person is that of the person to whom the event belongs.
	Person map[string]bool
	// Links is set if the event would link its device to its user. Then Device is the consent of the device.
	Links  bool
	Device map[string]bool
}

// Consent returns the consent for an event with these ids, of which one may be empty.
func (db *DB) Consent(userID, anonymousID []byte) (c Consent) {
	now := db.state()
	now.identity.RLock()
	defer now.identity.RUnlock()
	if number, ok := now.identity.Next(nil, userID, anonymousID); ok {
		c.Person = now.traits.Consent(number)
	}
	if c.Links = len(userID) > 0 && len(anonymousID) > 0 && now.identity.Unclaimed(anonymousID); !c.Links {
		return c
	}
	if number, ok := now.identity.Next(nil, nil, anonymousID); ok {
		c.Device = now.traits.Consent(number)
	}
	return c
}

// ConsentOf returns the consent of a person by purpose.
func (db *DB) ConsentOf(number uint32) map[string]bool { return db.state().traits.Consent(number) }

// KnowsID reports whether an id is known as a userId, and whether as an anonymousId.
func (db *DB) KnowsID(id []byte) (asUser, asAnonymous bool) { return db.state().identity.Knows(id) }

// PersonOf returns the person to whom an event with these ids would belong, one of which may be empty, and the first id of
// that person: the first anonymousId, or else the userId. ok is false for a new person.
func (db *DB) PersonOf(g *person.Guard, userID, anonymousID []byte) (number uint32, firstID []byte, ok bool) {
	x := db.state().identity
	x.RLock()
	defer x.RUnlock()
	if number, ok = x.Next(g, userID, anonymousID); !ok {
		return 0, nil, false
	}
	firstID, anonymousIDs := x.IDs(number, 1)
	if len(anonymousIDs) > 0 {
		firstID = anonymousIDs[0]
	}
	return number, firstID, true
}

// TraitsAt returns those traits of a person that have one of the paths.
func (db *DB) TraitsAt(number uint32, paths []string) (traits []event.Leaf) {
	for _, path := range paths {
		if trait, ok := db.state().traits.Value(number, path); ok {
			traits = append(traits, trait)
		}
	}
	return traits
}

// DocumentStrings calls f with every document of a document file.
func DocumentStrings(file []byte, f func(where string, str []byte)) error {
	d := NewDocumentStore()
	if err := d.Unmarshal(file); err != nil {
		return err
	}
	d.Each(func(doc Document) {
		f("name of a "+doc.Kind, []byte(doc.Name))
		f(doc.Kind+" "+doc.Name, doc.Value)
	})
	return nil
}

// AuditedEntry is the log entry that adds records to the audit log, and deletes those with a number below
// first. change is the entry that the records are about, or nil. Either both are applied or neither.
func AuditedEntry(first uint64, records []audit.Record, change []byte) []byte {
	return append(audit.AppendEntry([]byte{entryAudited}, first, records), change...)
}

// AuditLog returns the audit log. Only log entries change it.
func (db *DB) AuditLog() *audit.Store { return db.state().audit }

// maxWaitingAudit is the size of unsaved records that triggers a checkpoint. Otherwise it comes with the
// events.
const maxWaitingAudit = 8 << 20

func (db *DB) applyAudited(index uint64, body []byte) (Result, error) {
	change, err := db.state().audit.Append(index, body)
	if err != nil {
		return Result{}, fmt.Errorf("%w: %w", ErrEntry, err)
	}
	if db.state().audit.Waiting() >= maxWaitingAudit {
		db.checkpointSoon()
	}
	switch {
	case len(change) == 0:
		return Result{}, nil
	case change[0] == entryAudited:
		return Result{}, fmt.Errorf("%w: records of the audit log about others", ErrEntry)
	}
	return db.apply(index, change)
}

// loadAudit opens the audit log of a manifest.
func loadAudit(fsys vfs.FS, dir string, m *manifest) (*audit.Store, error) {
	if m.Audit.Name == "" {
		return audit.New(), nil
	}
	return audit.Load(fsys, dir, m.Audit)
}
