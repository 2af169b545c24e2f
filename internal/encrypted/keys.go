package encrypted

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"time"

	"github.com/go-json-experiment/json"

	"spoor/internal/vfs"
)

// KeyFile is the file in a data directory or backup with its data keys. They are wrapped: only who has the master key can
// use them.
const KeyFile = "encryption.json"

const idBytes = 16

// Keys are the data keys of a data directory.
type Keys struct {
	active *dataKey // for new files
	all    []*dataKey
}

type dataKey struct {
	id     [idBytes]byte
	secret [32]byte
}

func (k *Keys) next() (*dataKey, error) { return k.active, nil }

func (k *Keys) find(id [idBytes]byte) *dataKey {
	for _, key := range k.all {
		if key.id == id {
			return key
		}
	}
	return nil
}

// keyFile is the content of KeyFile. The newest key is the active one.
type keyFile struct {
	Version int `json:"version"`
	// Complete: all files of the directory are encrypted.
	Complete bool `json:"complete,omitzero"`
	// Merged: the keys are from several data directories, which can have different master keys.
	Merged bool         `json:"merged,omitzero"`
	Keys   []wrappedKey `json:"keys"` // oldest first
}

type wrappedKey struct {
	ID      string    `json:"id"`
	Created time.Time `json:"created"`
	Master  string    `json:"master"` // name of the master key
	Wrapped []byte    `json:"wrapped"`
}

// Master wraps data keys.
type Master interface {
	// Name identifies the master key, so that a wrong one is recognized. It is no secret.
	Name() string
	Wrap(ctx context.Context, secret []byte) ([]byte, error)
	Unwrap(ctx context.Context, wrapped []byte) ([]byte, error)
}

// ErrNoMaster: the directory is encrypted, and there is no master key.
var ErrNoMaster = errors.New("the data is encrypted, and there is no key for it")

// IsEncrypted reports whether a directory has data keys.
func IsEncrypted(fsys vfs.FS, dir string) (bool, error) {
	_, err := fsys.Stat(filepath.Join(dir, KeyFile))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// OpenKeys returns the data keys of a directory, and creates the first one if there is none.
func OpenKeys(ctx context.Context, fsys vfs.FS, dir string, master Master) (*Keys, error) {
	stored, err := readKeyFile(fsys, dir)
	if err != nil {
		return nil, err
	}
	if len(stored.Keys) == 0 {
		return addKey(ctx, fsys, dir, master, stored, &Keys{})
	}
	own := slices.DeleteFunc(slices.Clone(stored.Keys), func(w wrappedKey) bool { return w.Master != master.Name() })
	if stored.Merged && len(own) > 0 {
		stored.Keys = own
	}
	return unwrapAll(ctx, master, stored)
}

// MergeKeys adds the data keys of one directory to those of another, which is created if necessary. Keys that only to has are kept: files of
// another data directory need them.
func MergeKeys(fsys vfs.FS, from, to string) (err error) {
	added, err := readKeyFile(fsys, from)
	if err != nil {
		return err
	}
	if merged, err := withKeys(fsys, to, added); err != nil || merged == nil {
		return err
	}
	if err := fsys.MkdirAll(to); err != nil {
		return err
	}
	lock, err := fsys.Lock(filepath.Join(to, KeyFile+".lock"))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	merged, err := withKeys(fsys, to, added) // another node may have added its keys meanwhile
	if err != nil || merged == nil {
		return err
	}
	return writeKeyFile(fsys, to, merged)
}

// withKeys returns the key file of a directory with more keys, or nil if it has them.
func withKeys(fsys vfs.FS, dir string, added *keyFile) (*keyFile, error) {
	stored, err := readKeyFile(fsys, dir)
	if err != nil {
		return nil, err
	}
	isNew := func(a wrappedKey) bool {
		return !slices.ContainsFunc(stored.Keys, func(w wrappedKey) bool { return w.ID == a.ID && bytes.Equal(w.Wrapped, a.Wrapped) })
	}
	if !slices.ContainsFunc(added.Keys, isNew) {
		return nil, nil
	}
	others := slices.DeleteFunc(stored.Keys, func(w wrappedKey) bool {
		return slices.ContainsFunc(added.Keys, func(a wrappedKey) bool { return a.ID == w.ID })
	})
	return &keyFile{Version: added.Version, Merged: len(others) > 0, Keys: append(others, added.Keys...)}, nil
}

// RotateKeys adds a data key for new files, and wraps all keys with another master key. It does nothing if they have that one
// already, so it can be repeated.
func RotateKeys(ctx context.Context, fsys vfs.FS, dir string, old, next Master) error {
	stored, err := readKeyFile(fsys, dir)
	if err != nil {
		return err
	}
	if old.Name() != next.Name() && !slices.ContainsFunc(stored.Keys, func(w wrappedKey) bool { return w.Master != next.Name() }) {
		return nil
	}
	keys, err := unwrapAll(ctx, old, stored)
	if err != nil {
		return err
	}
	for i, key := range keys.all {
		if stored.Keys[i].Wrapped, err = next.Wrap(ctx, key.secret[:]); err != nil {
			return fmt.Errorf("wrap a data key: %w", err)
		}
		stored.Keys[i].Master = next.Name()
	}
	_, err = addKey(ctx, fsys, dir, next, stored, keys)
	return err
}

func unwrapAll(ctx context.Context, master Master, stored *keyFile) (*Keys, error) {
	keys := &Keys{}
	for _, w := range stored.Keys {
		if w.Master != master.Name() {
			return nil, fmt.Errorf("%s says that the data is encrypted with the key %s; the given key is %s", KeyFile, w.Master, master.Name())
		}
		secret, err := master.Unwrap(ctx, w.Wrapped)
		key := &dataKey{}
		if err == nil && len(secret) != len(key.secret) {
			err = errors.New("it has the wrong length")
		}
		if err == nil {
			var n int
			if n, err = hex.Decode(key.id[:], []byte(w.ID)); err == nil && n != idBytes {
				err = errors.New("its ID has the wrong length")
			}
		}
		if err != nil {
			return nil, fmt.Errorf("unwrap the data key %.32s in %s: %w", w.ID, KeyFile, err)
		}
		copy(key.secret[:], secret)
		keys.all = append(keys.all, key)
		keys.active = key
	}
	return keys, nil
}

func addKey(ctx context.Context, fsys vfs.FS, dir string, master Master, stored *keyFile, keys *Keys) (*Keys, error) {
	key := &dataKey{}
	_, _ = rand.Read(key.id[:]) // never fails
	_, _ = rand.Read(key.secret[:])
	wrapped, err := master.Wrap(ctx, key.secret[:])
	if err != nil {
		return nil, fmt.Errorf("wrap a data key: %w", err)
	}
	stored.Keys = append(stored.Keys, wrappedKey{hex.EncodeToString(key.id[:]), time.Now().UTC().Truncate(time.Second), master.Name(), wrapped})
	if err := fsys.MkdirAll(dir); err != nil {
		return nil, err
	}
	if err := writeKeyFile(fsys, dir, stored); err != nil {
		return nil, err
	}
	keys.all = append(keys.all, key)
	keys.active = key
	return keys, nil
}

func writeKeyFile(fsys vfs.FS, dir string, stored *keyFile) error {
	text, err := json.Marshal(stored)
	if err != nil {
		return err
	}
	return vfs.WriteFileAtomic(fsys, filepath.Join(dir, KeyFile), text)
}

func readKeyFile(fsys vfs.FS, dir string) (*keyFile, error) {
	stored := &keyFile{Version: 1}
	name := filepath.Join(dir, KeyFile)
	text, err := vfs.ReadFile(fsys, name)
	if errors.Is(err, fs.ErrNotExist) {
		return stored, nil
	}
	if err == nil {
		err = json.Unmarshal(text, stored)
	}
	if err == nil && stored.Version != 1 {
		err = fmt.Errorf("it has version %d; this program reads version 1", stored.Version)
	}
	if err == nil && len(stored.Keys) == 0 { // a new key would take the place of the only copy of the old ones
		err = errors.New("it lists no keys, so it is damaged; put a good copy in its place, such as that of a backup")
	}
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", name, err)
	}
	return stored, nil
}
