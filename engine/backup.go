package engine

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"

	"spoor/engine/objstore"
	"spoor/internal/vfs"
	"spoor/segment"
)

// A backup is a directory like that of a store, with segments, identity and documents, and the
// manifest, which is written last and contains checksums of all files. It has no dedupe filters;
// the first start after a restore builds them. A later backup into the same directory copies only
// new files.

// backupFile is a file of a backup.
type backupFile struct {
	Name  string `json:"name"`
	Bytes int64  `json:"bytes"`  // valid size; an identity file can be longer
	SHA   string `json:"sha256"` // of these bytes, in hexadecimal
	// Offloaded is set only in snapshots, see SnapshotFile.
	Offloaded bool `json:"offloaded,omitempty"`
}

// BackupReport is the result of Backup or Restore.
type BackupReport struct {
	// AppliedIndex is the log index of the backup.
	AppliedIndex uint64 `json:"applied_index"`
	Files        int    `json:"files"`
	Bytes        int64  `json:"bytes"`  // size of the whole backup
	Linked       int    `json:"linked"` // files that are hard links to the store's
	Copied       int    `json:"copied"`
	CopiedBytes  int64  `json:"copied_bytes"`
	Reused       int    `json:"reused"` // files of an earlier backup
}

// ErrOtherBackup is wrapped if a directory does not contain the backup that it should, or something else.
var ErrOtherBackup = errors.New("wrong directory")

// Backup writes a consistent copy of the store while writing continues. Segments are hard links if
// dst is on the same file system, and copies otherwise. Every file is read once to compare it, and
// once from dst; new files are fully verified. Corrupt files of an earlier backup are replaced. If
// Backup fails, an earlier backup in dir remains valid.
func (db *DB) Backup(ctx context.Context, dst vfs.FS, dir string, progress Progress) (*BackupReport, error) {
	return db.BackupWith(ctx, dst, dir, BackupOptions{Progress: progress})
}

// BackupOptions are the options of BackupWith. All may be nil.
type BackupOptions struct {
	// Erased are the deletions that the store has applied. If its files have no data of them any more, EraseBackup does not need to open
	// the backup.
	Erased *BackupErasure
	// Prepare adds the caller's own files to the directory. It is called while the directory is locked, and only if it may be written to.
	Prepare  func() error
	Progress Progress
}

// BackupWith is Backup with options.
func (db *DB) BackupWith(ctx context.Context, dst vfs.FS, dir string, o BackupOptions) (*BackupReport, error) {
	report, err := db.backup(ctx, dst, dir, o)
	if err != nil {
		return nil, fmt.Errorf("back up %s to %s: %w", db.dir, dir, err)
	}
	return report, nil
}

func (db *DB) backup(ctx context.Context, dst vfs.FS, dir string, o BackupOptions) (*BackupReport, error) {
	if path.Clean(dir) == path.Clean(db.dir) && dst == db.fs {
		return nil, fmt.Errorf("%w: it is the directory of the store", ErrOtherBackup)
	}
	if err := dst.MkdirAll(dir); err != nil {
		return nil, err
	}
	lock, err := dst.Lock(path.Join(dir, lockName))
	if err != nil {
		return nil, err
	}
	defer func() { _ = lock.Close() }()
	if _, err := db.Checkpoint(ctx); err != nil {
		return nil, err
	}
	before, err := earlierBackup(dst, dir, db.state().idKey.Bytes())
	if err != nil {
		return nil, err
	}
	if o.Prepare != nil {
		if err := o.Prepare(); err != nil {
			return nil, err
		}
	}
	hasData, err := db.hasErasedData()
	if err != nil {
		return nil, err
	}
	if hasData {
		o.Erased = nil
	}
	return db.writeBackup(ctx, dst, dir, backupOrigin{before: before, erasure: o.Erased}, o.Progress)
}

// backupOrigin is what a directory has before a backup is written to it.
type backupOrigin struct {
	before map[string]backupFile // of an earlier backup
	// isSame: the store was made from that backup, so segments that are in both need not be compared.
	isSame  bool
	erasure *BackupErasure // for the manifest
}

// writeBackup writes what the manifest of the store names. The caller has locked dir.
func (db *DB) writeBackup(ctx context.Context, dst vfs.FS, dir string, origin backupOrigin, progress Progress) (*BackupReport, error) {
	pinned, m, err := db.pin()
	if err != nil {
		return nil, err
	}
	defer pinned.release()
	c := &copier{
		cold: pinned.cold(), from: db.fs, fromDir: db.dir, to: dst, toDir: dir, before: origin.before, isSame: origin.isSame,
		progress: progress, report: &BackupReport{AppliedIndex: m.Applied}, total: m.IdentityBytes,
		files: []backupFile{},
	}
	for i := range m.Files {
		c.total += m.Files[i].Bytes
	}
	for i := range m.Files {
		if err := c.segment(ctx, &m.Files[i]); err != nil {
			return nil, err
		}
	}
	if m.IdentityFile != "" {
		// The store appends to this file; copy the part that the manifest covers. An earlier backup
		// of it is a prefix.
		b, err := readPrefix(db.fs, db.pathOf(m.IdentityFile), m.IdentityBytes)
		if err != nil {
			return nil, err
		}
		if err := c.whole(ctx, m.IdentityFile, b); err != nil {
			return nil, err
		}
	}
	if m.Traits.Name != "" {
		if err := c.whole(ctx, m.Traits.Name, pinned.traits); err != nil {
			return nil, err
		}
	}
	if m.DeadLetters.Name != "" {
		if err := c.prefix(ctx, m.DeadLetters.Name, pinned.deadLetters, m.DeadLetters.Bytes); err != nil {
			return nil, err
		}
	}
	if m.Audit.Name != "" {
		if err := c.prefix(ctx, m.Audit.Name, pinned.audit, m.Audit.Bytes); err != nil {
			return nil, err
		}
	}
	if m.Documents != "" {
		if err := c.whole(ctx, m.Documents, pinned.docs); err != nil {
			return nil, err
		}
	}
	if err := dst.SyncDir(dir); err != nil {
		return nil, err
	}
	m.Backup = c.files
	m.Erasure = origin.erasure
	m.warm()
	if err := writeManifest(dst, dir, m); err != nil {
		return nil, err
	}
	return c.report, removeReplaced(dst, dir, m)
}

// removeReplaced deletes files that only the previous backup needed.
func removeReplaced(fsys vfs.FS, dir string, m *manifest) error {
	entries, err := fsys.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if isOrphan(e.Name(), m) {
			if err := fsys.Remove(path.Join(dir, e.Name())); err != nil {
				return err
			}
		}
	}
	return nil
}

// earlierBackup returns the files of an earlier backup of the same store in dir.
func earlierBackup(fsys vfs.FS, dir string, dedupeKey []byte) (map[string]backupFile, error) {
	old, err := readManifest(fsys, dir)
	switch {
	case isDamage(err) && isOwnBackup(fsys, dir, dedupeKey): // all files are written again
		return nil, nil
	case isDamage(err):
		return nil, fmt.Errorf("%w: %s contains a backup that is damaged or encrypted; delete it or choose another directory: %w",
			ErrOtherBackup, dir, err)
	case err != nil:
		return nil, err
	case old.DedupeKey == nil: // there is none
		return nil, nil
	case old.Backup == nil:
		return nil, fmt.Errorf("%w: %s contains a store; choose an empty directory", ErrOtherBackup, dir)
	case string(old.DedupeKey) != string(dedupeKey):
		return nil, fmt.Errorf("%w: %s contains a backup of another store; choose another directory", ErrOtherBackup,
			dir)
	}
	return filesByName(old), nil
}

// isOwnBackup reports whether what is left of a damaged manifest shows that dir has a backup of the store with this key.
func isOwnBackup(fsys vfs.FS, dir string, dedupeKey []byte) bool {
	str, err := vfs.ReadFile(fsys, path.Join(dir, manifestName))
	return err == nil && bytes.Contains(str, base64.StdEncoding.AppendEncode(nil, dedupeKey)) && bytes.Contains(str, []byte(`"backup":[`))
}

func filesByName(m *manifest) map[string]backupFile {
	byName := make(map[string]backupFile, len(m.Backup))
	for _, f := range m.Backup {
		byName[f.Name] = f
	}
	return byName
}

func readPrefix(fsys vfs.FS, name string, n int64) ([]byte, error) {
	f, err := fsys.Open(name)
	if err != nil {
		return nil, err
	}
	b := make([]byte, n)
	read, err := f.ReadAt(b, 0)
	if read == len(b) && errors.Is(err, io.EOF) {
		err = nil
	}
	if cerr := f.Close(); err == nil {
		err = cerr
	}
	return b, err
}

// copier copies files between directories.
type copier struct {
	cold           map[string]*file // by name: segments in object storage
	from, to       vfs.FS
	fromDir, toDir string
	before         map[string]backupFile
	isSame         bool // see backupOrigin
	files          []backupFile
	progress       Progress
	report         *BackupReport
	done, total    int64
	buf            []byte
}

func (c *copier) add(f backupFile) {
	c.files = append(c.files, f)
	c.report.Files++
	c.report.Bytes += f.Bytes
	c.done += f.Bytes
	if c.progress != nil {
		c.progress(c.done, c.total)
	}
}

// segment links or copies a segment, unless the backup already has it.
func (c *copier) segment(ctx context.Context, fm *fileMeta) error {
	if f, ok := c.before[fm.Name]; ok && c.isSame {
		c.report.Reused++
		c.add(f)
		return nil
	}
	src, dst := path.Join(c.fromDir, fm.Name), path.Join(c.toDir, fm.Name)
	far := c.cold[fm.Name]
	sum, err := fm.Cold, error(nil)
	if far == nil {
		sum, err = c.sum(ctx, c.from, src, fm.Bytes, nil)
	}
	if err != nil {
		return err
	}
	f := backupFile{Name: fm.Name, Bytes: fm.Bytes, SHA: sum}
	if c.before[fm.Name] != f && far == nil { // offloaded segments were verified when they were uploaded
		if err := c.sound(ctx, src, fm.Name); err != nil {
			return err
		}
	}
	info, err := c.to.Stat(dst)
	switch {
	case err == nil && c.before[fm.Name] == f && info.Size() == f.Bytes && c.holds(ctx, dst, f):
		c.report.Reused++
		c.add(f)
		return nil
	case err == nil && c.before[fm.Name].Name != "" && c.before[fm.Name] != f:
		return fmt.Errorf("%w: %s contains a different file %s, for example after a restore; choose another directory",
			ErrOtherBackup, c.toDir, fm.Name)
	case err == nil: // from an interrupted attempt, or corrupt
		if err := c.to.Remove(dst); err != nil {
			return err
		}
	case !errors.Is(err, fs.ErrNotExist):
		return err
	}
	if far != nil {
		if err := c.fetch(ctx, far, dst, f); err != nil {
			return err
		}
		c.add(f)
		return nil
	}
	if c.from == c.to && c.to.Link(src, dst) == nil {
		c.report.Linked++
		c.add(f)
		return nil
	}
	if err := c.copy(ctx, src, dst, f); err != nil {
		return err
	}
	c.add(f)
	return nil
}

// sound verifies a segment before it is backed up for the first time: a corrupt one must not
// replace a good backup.
func (c *copier) sound(ctx context.Context, src, name string) error {
	h, err := c.from.Open(src)
	if err != nil {
		return err
	}
	defer func() { _ = h.Close() }()
	r, err := segment.Open(h, h.Size(), name, nil)
	if err == nil {
		_, err = r.Verify(ctx)
	}
	if err != nil && ctx.Err() == nil {
		return fmt.Errorf("%w: %s: %w; restore the store from an earlier backup", ErrDamaged, src, err)
	}
	return err
}

// holds reports whether a file of an earlier backup is still intact.
func (c *copier) holds(ctx context.Context, name string, f backupFile) bool {
	sum, err := c.sum(ctx, c.to, name, f.Bytes, nil)
	return err == nil && sum == f.SHA
}

// copy copies the valid part of a file and verifies the copy.
func (c *copier) copy(ctx context.Context, src, dst string, f backupFile) error {
	err := vfs.WriteAtomic(c.to, dst, func(w io.Writer) error {
		sum, err := c.sum(ctx, c.from, src, f.Bytes, w)
		if err == nil && sum != f.SHA {
			err = fmt.Errorf("%w: the content of %s changed while it was copied", ErrDamaged, src)
		}
		return err
	})
	if err != nil {
		return err
	}
	back, err := c.sum(ctx, c.to, dst, f.Bytes, nil)
	if err == nil && back != f.SHA {
		err = fmt.Errorf("%w: %s does not contain what was written", ErrDamaged, dst)
	}
	if err == nil {
		c.report.Copied++
		c.report.CopiedBytes += f.Bytes
	}
	return err
}

// whole writes a small file from memory.
func (c *copier) whole(ctx context.Context, name string, b []byte) error {
	sum := sha256.Sum256(b)
	f := backupFile{Name: name, Bytes: int64(len(b)), SHA: hex.EncodeToString(sum[:])}
	if info, err := c.to.Stat(path.Join(c.toDir, name)); err == nil && info.Size() >= f.Bytes && c.before[name] == f &&
		c.holds(ctx, path.Join(c.toDir, name), f) {
		c.report.Reused++
	} else {
		if err := vfs.WriteFileAtomic(c.to, path.Join(c.toDir, name), b); err != nil {
			return err
		}
		c.report.Copied++
		c.report.CopiedBytes += f.Bytes
	}
	c.add(f)
	return nil
}

// prefix copies the valid part of a file to which the store appends.
func (c *copier) prefix(ctx context.Context, name string, from io.ReaderAt, n int64) error {
	sum, err := sumOf(ctx, from, n)
	if err != nil {
		return fmt.Errorf("read %s: %w", name, err)
	}
	f, dst := backupFile{Name: name, Bytes: n, SHA: sum}, path.Join(c.toDir, name)
	if info, err := c.to.Stat(dst); err == nil && info.Size() >= n && c.before[name] == f && c.holds(ctx, dst, f) {
		c.report.Reused++
		c.add(f)
		return nil
	}
	err = vfs.WriteAtomic(c.to, dst, func(w io.Writer) error {
		_, err := io.CopyBuffer(w, io.NewSectionReader(from, 0, n), make([]byte, copyBytes))
		return err
	})
	if err == nil && !c.holds(ctx, dst, f) {
		err = fmt.Errorf("%w: %s does not contain what was written", ErrDamaged, dst)
	}
	if err != nil {
		return err
	}
	c.report.Copied++
	c.report.CopiedBytes += n
	c.add(f)
	return nil
}

// copyBytes is the size of a read.
const copyBytes = 1 << 20

// sum hashes the first n bytes of a file and copies them to w, unless w is nil.
func (c *copier) sum(ctx context.Context, fsys vfs.FS, name string, n int64, w io.Writer) (string, error) {
	f, err := fsys.Open(name)
	if err != nil {
		return "", err
	}
	defer func() { _ = f.Close() }()
	if c.buf == nil {
		c.buf = make([]byte, copyBytes)
	}
	if f.Size() < n {
		return "", fmt.Errorf("%w: %s has %d bytes instead of %d", ErrDamaged, name, f.Size(), n)
	}
	h := sha256.New()
	for off := int64(0); off < n; {
		if err := ctx.Err(); err != nil {
			return "", err
		}
		b := c.buf[:min(copyBytes, n-off)]
		if n, err := f.ReadAt(b, off); n < len(b) {
			return "", fmt.Errorf("read %s: %d of %d bytes at %d: %w", name, n, len(b), off, err)
		}
		h.Write(b)
		if w != nil {
			if _, err := w.Write(b); err != nil {
				return "", err
			}
		}
		off += int64(len(b))
	}
	return hex.EncodeToString(h.Sum(nil)), nil
}

// BackupDocuments returns the documents of a kind in a backup.
func BackupDocuments(fsys vfs.FS, dir, kind string) ([]Document, error) {
	m, err := readManifest(fsys, dir)
	if err != nil || m.Documents == "" {
		return nil, err
	}
	documents := NewDocumentStore()
	b, err := vfs.ReadFile(fsys, path.Join(dir, m.Documents))
	if err == nil {
		err = documents.Unmarshal(b)
	}
	if err != nil {
		return nil, fmt.Errorf("read the documents of %s: %w", dir, err)
	}
	return documents.List(kind), nil
}

// Restore copies a backup to an empty directory, compares every byte with its checksum, and
// verifies the new store. A new log must continue after the report's AppliedIndex, which can be higher than that of the backup.
func Restore(ctx context.Context, src vfs.FS, srcDir string, dst vfs.FS, dstDir string,
	progress Progress,
) (*BackupReport, error) {
	report, err := restore(ctx, src, srcDir, dst, dstDir, progress)
	if err != nil {
		return nil, fmt.Errorf("restore %s to %s: %w", srcDir, dstDir, err)
	}
	return report, nil
}

func restore(ctx context.Context, src vfs.FS, srcDir string, dst vfs.FS, dstDir string,
	progress Progress,
) (*BackupReport, error) {
	m, err := readManifest(src, srcDir)
	if err != nil {
		return nil, err
	}
	if m.Backup == nil {
		return nil, fmt.Errorf("%w: %s is not a backup", ErrOtherBackup, srcDir)
	}
	if err := dst.MkdirAll(dstDir); err != nil {
		return nil, err
	}
	if err := copyBack(ctx, src, srcDir, dst, dstDir, m, progress); err != nil {
		return nil, err
	}
	checked, err := Verify(ctx, dst, dstDir, nil)
	if err == nil {
		err = checked.Err()
	}
	if err != nil {
		return nil, err
	}
	report := &BackupReport{AppliedIndex: m.asStore().Applied, Files: len(m.Backup), Copied: len(m.Backup)}
	for _, f := range m.Backup {
		report.Bytes += f.Bytes
	}
	report.CopiedBytes = report.Bytes
	return report, nil
}

// copyBack copies the files of a backup, and then the manifest.
func copyBack(ctx context.Context, src vfs.FS, srcDir string, dst vfs.FS, dstDir string, m *manifest,
	progress Progress,
) error {
	lock, err := dst.Lock(path.Join(dstDir, lockName))
	if err != nil {
		return err
	}
	defer func() { _ = lock.Close() }()
	if _, err := dst.Stat(path.Join(dstDir, manifestName)); err == nil {
		return fmt.Errorf("%w: %s contains a store; choose an empty directory", ErrOtherBackup, dstDir)
	} else if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	c := &copier{from: src, fromDir: srcDir, to: dst, toDir: dstDir, progress: progress, report: &BackupReport{}}
	listed := filesByName(m)
	for _, f := range m.Backup {
		c.total += f.Bytes
	}
	for _, name := range manifestFiles(m) {
		f, ok := listed[name]
		if !ok {
			return fmt.Errorf("%w: the backup does not list %s", ErrDamaged, name)
		}
		if err := c.copy(ctx, path.Join(srcDir, name), path.Join(dstDir, name), f); err != nil {
			return err
		}
		c.add(f)
	}
	return writeManifest(dst, dstDir, m.asStore())
}

// asStore returns the manifest of a store that is made from a backup. Such a store gets a new log, which must begin after Through:
// the files that are ahead would skip its entries, as if they had them already.
func (m *manifest) asStore() *manifest {
	store := *m
	store.Applied = max(m.Applied, m.Through)
	store.Through = 0
	store.Backup = nil
	store.Erasure = nil
	return &store
}

// manifestFiles returns the names of all files of a manifest.
func manifestFiles(m *manifest) []string {
	var names []string
	for i := range m.Files {
		names = append(names, m.Files[i].Name)
	}
	for _, name := range []string{m.IdentityFile, m.Traits.Name, m.DeadLetters.Name, m.Audit.Name, m.Documents} {
		if name != "" {
			names = append(names, name)
		}
	}
	return names
}

// fetch copies an offloaded segment from object storage.
func (c *copier) fetch(ctx context.Context, far *file, dst string, f backupFile) error {
	if err := vfs.WriteAtomic(c.to, dst, func(w io.Writer) error {
		return far.f.(*objstore.OffloadedSegment).Whole(ctx,
			f.SHA, w)
	}); err != nil {
		return err
	}
	if !c.holds(ctx, dst, f) {
		return fmt.Errorf("%w: %s does not contain what was written", ErrDamaged, dst)
	}
	c.report.Copied++
	c.report.CopiedBytes += f.Bytes
	return nil
}
