package auth

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"crypto/subtle"
	"fmt"
	"slices"
	"sort"
	"sync"
	"sync/atomic"
)

// DocumentKind is the kind of document that stores a key.
const DocumentKind = "key"

// Store has the keys of the log.
type Store interface {
	// Changed returns a number that grows with every change.
	Changed() uint64
	// Keys returns the documents of the kind DocumentKind. It is faster if they are sorted by name.
	Keys() []Stored
	// HasMembers reports whether somebody has an account, and HasOwner whether one of them is an owner.
	HasMembers() bool
	HasOwner() bool
}

// Stored is the document of a key.
type Stored struct {
	Name  string
	Value []byte
	Index uint64 // log entry that stored it
}

// Keyring has all valid keys: those of the command line, and those in the log. The zero value has none.
// It is safe for concurrent use.
type Keyring struct {
	static   []*Key
	store    Store
	required atomic.Bool // requests need a key even if there is none
	outer    *Keyring    // of the default project, if this one is of another

	mu   sync.Mutex // held while a snapshot is built
	last atomic.Pointer[snapshot]
}

// snapshot has the keys for one state of the store.
type snapshot struct {
	changed    uint64   // of Store
	byHash     []*Key   // sorted; those of the command line first
	list       []*Key   // by name, then the oldest first
	documents  []Stored // including unreadable ones
	decoded    []*Key   // by document; nil if it is unreadable
	hasAdmin   bool
	hasMembers bool
	hasOwner   bool
	unreadable []error
}

// NewKeyring returns a keyring with the keys of the command line. Its errors name the role and position of
// a key, but never its text.
func NewKeyring(write, read, admin []string) (*Keyring, error) {
	r := &Keyring{}
	for _, group := range []struct {
		role Role
		keys []string
	}{{Write, write}, {Read, read}, {Admin, admin}} {
		for i, text := range group.keys {
			if len(text) < MinKeyBytes || len(text) > maxKeyBytes {
				return nil, fmt.Errorf("%s key %d has %d characters; use %d to %d random ones, for example from `openssl rand -base64 32`", group.role, i+1, len(text), MinKeyBytes, maxKeyBytes)
			}
			k := &Key{Name: "--" + group.role.String() + "-key", Role: group.role, Static: true}
			k.setHash(sha256.Sum256([]byte(text)))
			k.ID = fmt.Sprintf("flag-%s-%d", group.role, i+1)
			if slices.ContainsFunc(r.static, func(other *Key) bool { return other.hash == k.hash }) {
				return nil, fmt.Errorf("%s key %d is used twice; a key can have only one role", group.role, i+1)
			}
			r.static = append(r.static, k)
		}
	}
	return r, nil
}

// NewProjectKeyring returns the keyring of a project. The admin keys of the default project work there, too, and it is open only as
// long as the default project is.
func NewProjectKeyring(outer *Keyring) *Keyring { return &Keyring{outer: outer} }

// Attach adds the keys of the log. Call it before the keyring is used.
func (r *Keyring) Attach(s Store) { r.store = s }

// Require makes every request need a key, even if there is none. It is for servers that other machines can
// reach.
func (r *Keyring) Require() { r.required.Store(true) }

// current returns the keys of now, including every change that this node has applied before the call.
func (r *Keyring) current() *snapshot {
	changed := uint64(0)
	if r.store != nil {
		changed = r.store.Changed()
	}
	if s := r.last.Load(); s != nil && s.changed == changed {
		return s
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.store != nil { // read again, and before the list, so that no change is missed
		changed = r.store.Changed()
	}
	if s := r.last.Load(); s != nil && s.changed == changed {
		return s
	}
	s := r.build(changed)
	r.last.Store(s)
	return s
}

// build makes the next snapshot. Every change of a document leads here while requests wait, so it decodes and sorts only the
// keys that are new.
func (r *Keyring) build(changed uint64) *snapshot {
	s := &snapshot{changed: changed}
	if r.store != nil {
		s.hasMembers = r.store.HasMembers()
		s.hasOwner = r.store.HasOwner()
		s.documents = r.store.Keys()
	}
	var added, removed []*Key
	old := r.last.Load()
	if old == nil {
		old, added = &snapshot{}, slices.Clone(r.static)
	}
	s.decoded = make([]*Key, len(s.documents))
	at := 0 // in the old documents
	for i, d := range s.documents {
		for ; at < len(old.documents) && old.documents[at].Name < d.Name; at++ {
			removed = append(removed, old.decoded[at])
		}
		if at < len(old.documents) && old.decoded[at] != nil && old.documents[at].equal(d) {
			s.decoded[i] = old.decoded[at]
			at++
			continue
		}
		k, err := readKey(d)
		if err != nil {
			s.unreadable = append(s.unreadable, err)
			continue
		}
		s.decoded[i] = k
		added = append(added, k)
	}
	removed = append(removed, old.decoded[at:]...)
	s.list = updated(old.list, removed, added, func(a, b *Key) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Index, b.Index))
	})
	s.byHash = updated(old.byHash, removed, added, func(a, b *Key) int { return bytes.Compare(a.hash[:], b.hash[:]) })
	s.hasAdmin = slices.ContainsFunc(s.list, func(k *Key) bool { return k.Role == Admin })
	return s
}

func (d Stored) equal(other Stored) bool {
	return d.Index == other.Index && d.Name == other.Name && bytes.Equal(d.Value, other.Value)
}

// updated returns a changed copy of sorted keys. Added keys come after equal ones.
func updated(sorted, removed, added []*Key, compare func(a, b *Key) int) []*Key {
	gone := map[*Key]bool{}
	for _, k := range removed {
		gone[k] = true
	}
	sorted = slices.DeleteFunc(slices.Clone(sorted), func(k *Key) bool { return gone[k] })
	for _, k := range added {
		sorted = slices.Insert(sorted, sort.Search(len(sorted), func(i int) bool { return compare(sorted[i], k) > 0 }), k)
	}
	return sorted
}

// find returns the key with a hash, or nil.
func (s *snapshot) find(hash [sha256.Size]byte) *Key {
	i, found := slices.BinarySearchFunc(s.byHash, hash, func(k *Key, hash [sha256.Size]byte) int { return bytes.Compare(k.hash[:], hash[:]) })
	if !found {
		return nil
	}
	return s.byHash[i]
}

// Empty reports whether there is neither a key nor a member.
func (r *Keyring) Empty() bool {
	s := r.current()
	return len(r.static) == 0 && len(s.documents) == 0 && !s.hasMembers && (r.outer == nil || r.outer.Empty())
}

// IsOpen reports whether requests without a key can do everything: there is neither an admin key nor a member yet,
// and only this machine can reach the server.
func (r *Keyring) IsOpen() bool {
	s := r.current()
	return !r.required.Load() && len(r.static) == 0 && !s.hasAdmin && !s.hasMembers && (r.outer == nil || r.outer.IsOpen())
}

// HasMembers reports whether somebody has an account.
func (r *Keyring) HasMembers() bool { return r.current().hasMembers }

// NeedsOwner reports whether nobody can manage the server: it is not open, and has neither an admin key nor an owner.
func (r *Keyring) NeedsOwner() bool {
	s := r.current()
	return !r.IsOpen() && !s.hasAdmin && !s.hasOwner
}

// Identify finds the key of a request. candidates are the texts that may be the key, such as a header and a
// URL parameter; the first known one counts, and empty ones are skipped. key is nil if none is known. sent
// reports whether there was a candidate.
//
// Candidates are looked up by their SHA-256, so that the time this takes reveals nothing about the keys.
func (r *Keyring) Identify(candidates ...[]byte) (key *Key, sent bool) {
	s := r.current()
	for _, text := range candidates {
		if len(text) == 0 {
			continue
		}
		sent = true
		if len(text) > maxKeyBytes {
			continue
		}
		hash := sha256.Sum256(text)
		if k := s.find(hash); k != nil && subtle.ConstantTimeCompare(hash[:], k.hash[:]) == 1 {
			return k, true
		}
	}
	if r.outer != nil {
		if k, _ := r.outer.Identify(candidates...); k != nil && k.Role == Admin {
			return k, true
		}
	}
	return nil, sent
}

// Admit finds the key of a request, see Identify, and checks its role. An unknown key is refused even if
// IsOpen, unless there are no keys at all: otherwise a revoked key would become an admin key.
func (r *Keyring) Admit(need Role, candidates ...[]byte) (key *Key, v Verdict) {
	if need == Open {
		return nil, Granted
	}
	key, sent := r.Identify(candidates...)
	switch {
	case key != nil && key.Role.Allows(need):
		return key, Granted
	case key != nil:
		return key, Denied
	case r.IsOpen() && (!sent || r.Empty()):
		return nil, Granted
	case sent:
		return nil, Unknown
	}
	return nil, Missing
}

// Holds reports whether a key that Admit has returned is still valid. nil stands for a request without one.
func (r *Keyring) Holds(k *Key) bool {
	if k == nil {
		return r.IsOpen()
	}
	return r.current().find(k.hash) != nil || r.outer != nil && r.outer.Holds(k)
}

// List returns all keys by name, then the oldest first, and an error for each key in the log that is not
// readable. The caller must not change the keys.
func (r *Keyring) List() (keys []*Key, unreadable []error) {
	s := r.current()
	return s.list, s.unreadable
}

// Documents returns all keys as documents, also those of the command line, so that a collector can check requests.
func (r *Keyring) Documents() ([]Stored, error) {
	keys, _ := r.List()
	documents := make([]Stored, 0, len(keys))
	for _, k := range keys {
		value, err := k.document()
		if err != nil {
			return nil, err
		}
		documents = append(documents, Stored{Name: k.DocumentName(), Value: value, Index: k.Index})
	}
	if r.outer == nil {
		return documents, nil
	}
	outer, err := r.outer.Documents()
	if err != nil {
		return nil, err
	}
	for _, d := range outer { // only its admin keys work here
		if k, err := readKey(d); err == nil && k.Role == Admin {
			documents = append(documents, d)
		}
	}
	return documents, nil
}

// Live returns the keys in the log with a name, the oldest first.
func (r *Keyring) Live(name string) []*Key {
	return r.stored(func(k *Key) bool { return k.Name == name })
}

// ByID returns the key in the log with an ID, or nil.
func (r *Keyring) ByID(id string) *Key {
	if found := r.stored(func(k *Key) bool { return k.ID == id }); len(found) > 0 {
		return found[0]
	}
	return nil
}

func (r *Keyring) stored(matches func(*Key) bool) []*Key {
	var found []*Key
	for _, k := range r.current().list {
		if !k.Static && matches(k) {
			found = append(found, k)
		}
	}
	return found
}

// IsLastAdmin reports whether k is the only admin key, and there are no members.
func (r *Keyring) IsLastAdmin(k *Key) bool {
	return k.Role == Admin && !r.current().hasMembers && !slices.ContainsFunc(r.current().list,
		func(other *Key) bool { return other != k && other.Role == Admin })
}
