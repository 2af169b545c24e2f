package engine

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"
	"sync"

	"spoor/engine/audit"
	"spoor/engine/deadletter"
	"spoor/engine/objstore"
	"spoor/engine/person"
	"spoor/index"
	"spoor/internal/frame"
	"spoor/internal/vfs"
	"spoor/segment"
)

// A snapshot is the state of a store at a log index: a manifest like that of a backup, and the
// files that it names. Another replica copies the files, named by their checksums, into a directory
// next to its store, opens them (Stage) and replaces its state in one step (Swap).

// SnapshotFile is a file of a snapshot.
type SnapshotFile struct {
	Name   string `json:"name"`
	Bytes  int64  `json:"bytes"`
	SHA256 string `json:"sha256"` // in hexadecimal
	// Offloaded says that the sender keeps the segment in object storage. See OffloadReceived.
	Offloaded bool `json:"offloaded,omitempty"`
}

// PulledName returns the name of a copy: checksum and suffix, so that it is the same for every
// sender.
func (f *SnapshotFile) PulledName() string { return f.SHA256 + path.Ext(f.Name) }

// Snapshot keeps files of a store until Release, including those that compactions replace. They may
// contain data that was deleted since, so do not keep copies.
type Snapshot struct {
	// AppliedIndex is the log index of the snapshot.
	AppliedIndex uint64
	// Manifest names the files, see ReadSnapshot.
	Manifest []byte
	Files    []SnapshotFile

	readers map[string]io.ReaderAt
	close   []io.Closer
	files   *version
	once    sync.Once
}

// ReadAt reads from the valid part of a file.
func (s *Snapshot) ReadAt(name string, p []byte, off int64) (int, error) {
	r, ok := s.readers[name]
	if !ok {
		return 0, fmt.Errorf("read %s of a snapshot: %w", name, fs.ErrNotExist)
	}
	return r.ReadAt(p, off)
}

// Release releases the files. They must not be read any more.
func (s *Snapshot) Release() {
	s.once.Do(func() {
		for _, c := range s.close {
			_ = c.Close()
		}
		s.files.release()
	})
}

// Snapshot makes all applied entries durable and takes a snapshot. It reads every file once to
// compute its checksum, unless an earlier snapshot did.
func (db *DB) Snapshot(ctx context.Context) (*Snapshot, error) {
	if _, err := db.Checkpoint(ctx); err != nil {
		return nil, fmt.Errorf("take a snapshot of %s: %w", db.dir, err)
	}
	s, m, err := db.hold()
	if err == nil {
		if err = s.describe(ctx, m); err != nil {
			s.Release()
		}
	}
	if err != nil {
		return nil, fmt.Errorf("take a snapshot of %s: %w", db.dir, err)
	}
	return s, nil
}

// hold opens the files of the manifest while nobody changes it.
func (db *DB) hold() (s *Snapshot, m *manifest, err error) {
	db.saved.mu.Lock()
	defer db.saved.mu.Unlock()
	if m, err = readManifest(db.fs, db.dir); err != nil {
		return nil, nil, err
	}
	s = &Snapshot{AppliedIndex: m.Applied, readers: map[string]io.ReaderAt{}, files: db.files.acquire()}
	for _, f := range s.files.files {
		s.readers[f.meta.Name] = f.f
	}
	sizes, err := stateSizes(db.fs, db.dir, m)
	for name, n := range sizes {
		h, oerr := db.fs.Open(db.pathOf(name))
		if oerr != nil {
			err = errors.Join(err, oerr)
			continue
		}
		// The store may append to the file and delete it, but never changes the part that a
		// manifest covers.
		s.readers[name] = io.NewSectionReader(h, 0, n)
		s.close = append(s.close, h)
	}
	if err == nil && len(s.files.files) != len(m.Files) {
		err = fmt.Errorf("%w: it names %d files, but the store has %d", ErrManifest, len(m.Files), len(s.files.files))
	}
	if err != nil {
		s.Release()
		return nil, nil, err
	}
	return s, m, nil
}

// stateSizes returns the valid sizes of the files of a manifest that are not segments.
func stateSizes(fsys vfs.FS, dir string, m *manifest) (map[string]int64, error) {
	sizes := map[string]int64{
		m.IdentityFile: m.IdentityBytes, m.Traits.Name: m.Traits.Bytes,
		m.DeadLetters.Name: m.DeadLetters.Bytes, m.Audit.Name: m.Audit.Bytes,
	}
	if m.Documents != "" {
		info, err := fsys.Stat(path.Join(dir, m.Documents))
		if err != nil {
			return nil, err
		}
		sizes[m.Documents] = info.Size()
	}
	delete(sizes, "")
	return sizes, nil
}

// describe computes checksums and encodes the manifest.
func (s *Snapshot) describe(ctx context.Context, m *manifest) error {
	sums := map[string]*file{}
	for _, f := range s.files.files {
		sums[f.meta.Name] = f
	}
	m.Backup = []backupFile{}
	m.warm() // the receiver gets the content of offloaded segments
	for _, name := range manifestFiles(m) {
		f := backupFile{Name: name}
		if seg := sums[name]; seg != nil {
			sum, err := seg.sha(ctx)
			if err != nil {
				return err
			}
			f.Bytes, f.SHA = seg.meta.Bytes, sum
			f.Offloaded = seg.isCold()
		} else {
			r := s.readers[name].(*io.SectionReader)
			sum, err := sumOf(ctx, r, r.Size())
			if err != nil {
				return fmt.Errorf("read %s: %w", name, err)
			}
			f.Bytes, f.SHA = r.Size(), sum
		}
		m.Backup = append(m.Backup, f)
	}
	body, err := json.Marshal(m)
	if err != nil {
		return err
	}
	s.Manifest = frame.Wrap(manifestMagic, manifestVersion, body)
	s.Files, _, err = ReadSnapshot(s.Manifest)
	return err
}

// sha returns the checksum of a segment, which never changes.
func (f *file) sha(ctx context.Context) (string, error) {
	if f.isCold() {
		return f.meta.Cold, nil
	}
	if sum := f.sum.Load(); sum != nil {
		return *sum, nil
	}
	sum, err := sumOf(ctx, f.f, f.meta.Bytes)
	if err != nil {
		return "", fmt.Errorf("read %s: %w", f.meta.Name, err)
	}
	f.sum.Store(&sum)
	return sum, nil
}

// sumOf hashes the first n bytes.
func sumOf(ctx context.Context, r io.ReaderAt, n int64) (string, error) {
	h, b := sha256.New(), make([]byte, min(copyBytes, max(n, 1)))
	for off := int64(0); off < n; {
		if err := ctx.Err(); err != nil {
			return "", err
		}
		p := b[:min(int64(len(b)), n-off)]
		if got, err := r.ReadAt(p, off); got < len(p) {
			return "", fmt.Errorf("%d of %d bytes at %d: %w", got, len(p), off, err)
		}
		h.Write(p)
		off += int64(len(p))
	}
	return hex.EncodeToString(h.Sum(nil)), nil
}

// ErrSnapshot is wrapped if a snapshot is invalid.
var ErrSnapshot = errors.New("invalid snapshot")

// ErrSourceDamaged is wrapped if the files match the manifest's checksums but are corrupt.
var ErrSourceDamaged = errors.New("the snapshot comes from a corrupt store")

// ReadSnapshot returns the files of a snapshot's manifest, each once, and its log index.
func ReadSnapshot(manifest []byte) (files []SnapshotFile, applied uint64, err error) {
	m, err := parseSnapshot(manifest)
	if err != nil {
		return nil, 0, err
	}
	return snapshotFiles(m), m.Applied, nil
}

func snapshotFiles(m *manifest) []SnapshotFile {
	files := make([]SnapshotFile, 0, len(m.Backup))
	for _, f := range m.Backup {
		files = append(files, SnapshotFile{Name: f.Name, Bytes: f.Bytes, SHA256: f.SHA, Offloaded: f.Offloaded})
	}
	return files
}

var snapshotSuffixes = []string{segmentSuffix, identitySuffix, docsSuffix, person.TraitFileSuffix, deadletter.Suffix, audit.Suffix}

func parseSnapshot(b []byte) (*manifest, error) {
	body, err := frame.Unwrap(b, manifestMagic, manifestVersion)
	if err != nil {
		return nil, fmt.Errorf("%w: its manifest: %w", ErrSnapshot, err)
	}
	m := &manifest{}
	if err := json.Unmarshal(body, m); err != nil {
		return nil, fmt.Errorf("%w: its manifest: %w", ErrSnapshot, err)
	}
	listed := filesByName(m)
	if len(listed) != len(m.Backup) {
		return nil, fmt.Errorf("%w: duplicate file", ErrSnapshot)
	}
	names := manifestFiles(m)
	for _, name := range names {
		f, ok := listed[name]
		sum, err := hex.DecodeString(f.SHA)
		if !ok || err != nil || len(sum) != sha256.Size || f.Bytes < 0 {
			return nil, fmt.Errorf("%w: %q has no size or checksum", ErrSnapshot, name)
		}
		if !slices.Contains(snapshotSuffixes, path.Ext(name)) {
			return nil, fmt.Errorf("%w: invalid file name %q", ErrSnapshot, name)
		}
	}
	if len(names) != len(listed) {
		return nil, fmt.Errorf("%w: %d files are listed, but %d are named", ErrSnapshot, len(listed), len(names))
	}
	return m, nil
}

// LinkHeld links or copies a file of the store with the wanted size and checksum to dst, and
// reports whether there is one. It reads the file, because a corrupt one has another checksum.
func (db *DB) LinkHeld(ctx context.Context, want SnapshotFile, dst string) (bool, error) {
	v := db.files.acquire()
	defer v.release()
	for _, f := range v.files {
		if f.meta.Bytes != want.Bytes || f.isCold() {
			continue
		}
		sum, err := sumOf(ctx, f.f, f.meta.Bytes)
		if err != nil || sum != want.SHA256 {
			if ctx.Err() != nil {
				return false, ctx.Err()
			}
			continue
		}
		return true, linkOrCopy(ctx, db.fs, f.path, dst, want)
	}
	return false, nil
}

// linkOrCopy creates a hard link, or a copy if the file system has no links. The directory is not
// synced.
func linkOrCopy(ctx context.Context, fsys vfs.FS, src, dst string, f SnapshotFile) error {
	if err := fsys.Link(src, dst); err == nil || errors.Is(err, fs.ErrExist) {
		return err
	}
	c := &copier{from: fsys, to: fsys, report: &BackupReport{}}
	return c.copy(ctx, src, dst, backupFile{Name: f.Name, Bytes: f.Bytes, SHA: f.SHA256})
}

// Staged is the state of another replica, opened next to the current one. Call Swap or Discard.
type Staged struct {
	// AppliedIndex is the log index of the state.
	AppliedIndex uint64

	m     *manifest
	files []*file
	state *state
	names []string
	// shared are offloaded files of the store whose placeholders and objects the new state has, too.
	shared []*file
}

// Stage opens a snapshot whose files are in dir, each under its PulledName and with the listed
// size. It reads segments completely. The files get names of this store; after a crash, the next
// start removes them. Other operations continue meanwhile.
func (db *DB) Stage(ctx context.Context, snapshot []byte, dir string) (*Staged, error) {
	m, err := parseSnapshot(snapshot)
	if err != nil {
		return nil, err
	}
	s := &Staged{AppliedIndex: m.Applied, m: m}
	if err = s.open(ctx, db, dir); err == nil {
		err = s.buildFilters(db)
	}
	if err != nil {
		s.Discard(db)
		return nil, fmt.Errorf("open snapshot of log index %d: %w", m.Applied, err)
	}
	return s, nil
}

func (s *Staged) open(ctx context.Context, db *DB, dir string) error {
	m, own := s.m, map[string]string{"": ""}
	offloaded := map[string]string{} // checksums by the sender's name
	for _, f := range m.Backup {
		if name := db.receivedAs(f.SHA); name != "" && f.Offloaded {
			own[f.Name], offloaded[f.Name] = name, f.SHA
			continue
		}
		name := db.newName(path.Ext(f.Name))
		want := SnapshotFile{Name: f.Name, Bytes: f.Bytes, SHA256: f.SHA}
		if err := linkOrCopy(ctx, db.fs, path.Join(dir, want.PulledName()), db.pathOf(name), want); err != nil {
			return err
		}
		s.names = append(s.names, name)
		own[f.Name] = name
	}
	if err := db.fs.SyncDir(db.dir); err != nil {
		return err
	}
	for i := range m.Files {
		m.Files[i].Cold = offloaded[m.Files[i].Name]
		m.Files[i].Name = own[m.Files[i].Name]
	}
	m.IdentityFile, m.Traits.Name = own[m.IdentityFile], own[m.Traits.Name]
	m.DeadLetters.Name, m.Audit.Name = own[m.DeadLetters.Name], own[m.Audit.Name]
	m.Documents = own[m.Documents]
	m.Backup = nil
	var err error
	if s.state, err = loadState(db.fs, db.dir, m); err != nil {
		return fmt.Errorf("%w: %w", ErrSourceDamaged, err)
	}
	for _, fm := range m.Files {
		f, err := db.openFile(fm)
		if err != nil {
			return err
		}
		s.files = append(s.files, f)
		if f.isCold() { // verified before its upload
			continue
		}
		if _, err := f.r.Verify(ctx); err != nil {
			if ctx.Err() == nil {
				err = fmt.Errorf("%w: %w", ErrSourceDamaged, err)
			}
			return fmt.Errorf("%s: %w", fm.Name, err)
		}
	}
	return nil
}

func (s *Staged) buildFilters(db *DB) error {
	s.state.filters = index.NewFilters(db.fs, db.dir, db.opts.firstFilterKeys)
	return s.state.know(s.files, 0, segment.Day(s.m.LastReceived))
}

// discard releases a staged file that no manifest names.
func (f *file) discard() {
	f.obsolete.Store(!f.isCold()) // placeholders stay until ForgetReceived, or belong to the store
	f.release()
}

// takeShared makes sure that the old state does not remove placeholders that a manifest of the new one names.
func (s *Staged) takeShared() {
	for _, f := range s.shared {
		f.obsolete.Store(false)
		f.release()
	}
	s.shared = nil
}

// Discard releases a state that is not used. After Swap it does nothing.
func (s *Staged) Discard(db *DB) {
	for _, f := range s.files {
		f.discard()
	}
	for _, f := range s.shared {
		f.release()
	}
	for _, name := range s.names {
		_ = db.fs.Remove(db.pathOf(name)) // the next start removes leftovers
	}
	if s.state != nil && len(s.names) > 0 { // otherwise it belongs to the store
		s.state.close()
	}
	s.files, s.names, s.shared = nil, nil, nil
}

// Swap replaces the store's state with a staged one. After a crash, the store has one or the other.
// Existing views remain valid. It must not run concurrently with Apply; the next entry to apply
// follows the AppliedIndex of s, even if the store was ahead. After an error other than ErrClosed,
// the store has called OnFatal.
func (db *DB) Swap(s *Staged) error {
	db.compactions.mu.Lock()
	defer db.compactions.mu.Unlock()
	db.flushes.mu.Lock()
	defer db.flushes.mu.Unlock()
	db.erasures.Lock()
	defer db.erasures.Unlock()
	db.saved.mu.Lock()
	defer db.saved.mu.Unlock()
	db.filters.Lock()
	defer db.filters.Unlock()
	if err := db.broken(); err != nil {
		return err
	}
	if db.run.ctx.Err() != nil {
		return ErrClosed
	}
	defer s.takeShared()
	old, err := db.replaceManifest(s)
	if err != nil {
		db.adoptReceived(s.files) // a manifest on disk may name them
		err = fmt.Errorf("replace the state with that of log index %d: %w", s.AppliedIndex, err)
		db.fatal(err)
		return err
	}
	s.state.swaps = db.state().swaps + 1
	if set := s.state.erasures.Load(); set != nil {
		for _, f := range s.files {
			hideErased(set, f.r, f.history(), 0)
		}
	}
	db.mem.Lock()
	before := db.state()
	db.content.Store(s.state)
	db.recent.forget()
	db.suspects.acquit(db.suspects.list())
	db.adopt(s.m)
	db.progress.lastErasure, db.compactions.purged = 0, purgeState{}
	db.saved.documentsChanged.Store(false)
	db.mem.active = newMemtable()
	db.mem.flushing = nil
	db.mem.closed = 0
	db.files.become(s.files)
	db.mem.room.Broadcast()
	db.mem.Unlock()
	before.close()
	db.adoptReceived(s.files)
	s.files, s.names = nil, nil
	for _, name := range old {
		_ = db.fs.Remove(db.pathOf(name)) // the next start removes leftovers
	}
	return nil
}

// replaceManifest writes the manifest of a staged state and returns files other than segments that
// are no longer needed. It removes the dedupe filters of the old state first, because they would
// not recognize ids of the new one. If they are missing, the next start builds them.
func (db *DB) replaceManifest(s *Staged) (old []string, err error) {
	entries, err := db.fs.ReadDir(db.dir)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), ".bloom") {
			if err := db.fs.Remove(db.pathOf(e.Name())); err != nil {
				return nil, err
			}
		}
	}
	if err := db.fs.SyncDir(db.dir); err != nil {
		return nil, err
	}
	// unused objects below it are removed from now on
	s.m.NextFile, s.m.Cold = db.saved.nextFile.Load(), db.saved.offloadKey
	if err := writeManifest(db.fs, db.dir, s.m); err != nil {
		return nil, err
	}
	for _, name := range append([]string{
		db.saved.identity.Name, db.saved.documents, db.saved.traits.Name,
		db.saved.deadLetters.Name, db.saved.audit.Name,
	}, db.saved.strays...) {
		if name != "" && isOrphan(name, s.m) {
			old = append(old, name)
		}
	}
	db.saved.strays = nil
	return old, nil
}

// become makes files the current ones. The previous ones are deleted after their last reader.
func (s *fileSet) become(files []*file) {
	s.mu.Lock()
	gone := s.current.files
	s.current = &version{files: files}
	s.mu.Unlock()
	s.retire(gone)
}

// EachObject calls f with every object of offloaded segments, needed or not, as a local file that
// exists until f returns.
func (db *DB) EachObject(ctx context.Context, f func(name string, content vfs.File) error) error {
	db.saved.mu.Lock()
	key := db.saved.offloadKey
	db.saved.mu.Unlock()
	if key == "" {
		return nil
	}
	return db.cold.List(ctx, key+"/", func(key string, bytes int64) error {
		name := db.pathOf(db.newName(vfs.TempSuffix))
		defer func() { _ = db.fs.Remove(name) }()
		content, err := db.fs.Create(name)
		if err != nil {
			return err
		}
		defer func() { _ = content.Close() }()
		if err := db.cold.Copy(ctx, key, bytes, content); err != nil {
			if errors.Is(err, objstore.ErrSegmentMissing) { // deleted meanwhile
				return nil
			}
			return err
		}
		return f(key, content)
	})
}
