package engine

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"math"
	"path"
	"slices"
	"sort"
	"strings"
	"sync"
	"sync/atomic"

	"spoor/engine/erasure"
	"spoor/engine/objstore"
	"spoor/engine/person"
	"spoor/internal/frame"
	"spoor/internal/vfs"
	"spoor/segment"
	"spoor/segment/batch"
)

// The manifest names the current files of a store. It is written to another file, synced and
// renamed, so there is always a complete one. It is JSON in a frame.
const (
	manifestName    = "MANIFEST"
	manifestMagic   = "SPOORMAN"
	manifestVersion = 1
)

// manifest is the durable state of a store at a log index.
type manifest struct {
	// Applied is the log index up to which all events are in the files below.
	Applied uint64 `json:"applied"`
	// Through is the log index up to which the files other than segments may be ahead, if that is
	// more than Applied.
	Through uint64 `json:"through,omitempty"`
	// LastReceived is the latest receivedAt in the files, in microseconds.
	LastReceived int64 `json:"lastReceived"`
	// MaxTime is the latest event time in the files, in microseconds.
	MaxTime int64 `json:"maxTime"`
	// NextFile is the number of the next file.
	NextFile uint64 `json:"nextFile"`
	// Files are the segments, oldest arrival first.
	Files []fileMeta `json:"files"`
	// IdentityFile and IdentityBytes name the identity file and its valid size.
	IdentityFile  string `json:"identityFile"`
	IdentityBytes int64  `json:"identityBytes"`
	// Traits names the file of traits and its valid size.
	Traits frame.File `json:"traits,omitzero"`
	// Letters names the file of dead letters and its valid size.
	DeadLetters frame.File `json:"letters,omitzero"`
	// Audit names the file of the audit log and its valid size.
	Audit frame.File `json:"audit,omitzero"`
	// DedupeKey is the store's secret, see idKey.
	DedupeKey []byte `json:"dedupeKey,omitempty"`
	// Backup lists the files with their checksums. It is nil for a store, and never nil for a
	// backup.
	Backup []backupFile `json:"backup"`
	// Erasure says which later deletions were applied to a backup; nil for none.
	Erasure *BackupErasure `json:"erasure,omitempty"`
	// Erased is the number of rows that each deletion has removed from files so far.
	Erased map[string]int64 `json:"erased,omitempty"`
	// Forgotten is the log index of the last deletion whose ids were removed from the identity
	// file.
	Forgotten uint64 `json:"forgotten,omitempty"`
	// Documents is the document file, or "".
	Documents string `json:"documents,omitempty"`
	// Cold is the unique key prefix of offloaded segments in object storage, or "". Snapshots and
	// backups have no offloaded segments.
	Cold string `json:"cold,omitempty"`
}

// fileMeta describes a segment file.
type fileMeta struct {
	Name string `json:"name"`
	// Level is 0 for files from flushes and 1 for files from compaction.
	Level  int    `json:"level"`
	Rows   int    `json:"rows"`
	Bytes  int64  `json:"bytes"`
	MinDay int32  `json:"minDay"`
	MaxDay int32  `json:"maxDay"`
	First  uint64 `json:"first"` // log indexes of the oldest and newest batch
	Last   uint64 `json:"last"`
	// LongStrings is the uncompressed size of the long strings in the column that has the most, or half of those in all
	// columns if that is more: whoever reads one event decodes them all.
	LongStrings int64 `json:"longTexts,omitempty"`
	// Erased is the log index of the last deletion applied to the file's bytes.
	Erased uint64 `json:"erased,omitempty"`
	// Cold is the SHA-256 of an offloaded segment in hexadecimal, of which a placeholder is here,
	// or "" for a local segment.
	Cold string `json:"cold,omitempty"`
}

// weight is the size with which a file counts towards the limit of a merge. Long strings count uncompressed and twice, because
// a merge has several copies of a column in memory.
func (fm *fileMeta) weight() int64 { return max(fm.Bytes, 2*fm.LongStrings) }

// local returns the name of the local file.
func (fm *fileMeta) local() string {
	if fm.Cold != "" {
		return strings.TrimSuffix(fm.Name, segmentSuffix) + objstore.PlaceholderSuffix
	}
	return fm.Name
}

// ErrManifest is wrapped if the manifest is corrupt or was written by a newer program.
var ErrManifest = errors.New("cannot read the manifest")

func readManifest(fsys vfs.FS, dir string) (*manifest, error) {
	name := path.Join(dir, manifestName)
	b, err := vfs.ReadFile(fsys, name)
	if errors.Is(err, fs.ErrNotExist) {
		return &manifest{NextFile: 1}, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", name, err)
	}
	body, err := frame.Unwrap(b, manifestMagic, manifestVersion)
	if err != nil {
		return nil, fmt.Errorf("%w: %s: %w", ErrManifest, name, err)
	}
	m := &manifest{}
	if err := json.Unmarshal(body, m); err != nil {
		return nil, fmt.Errorf("%w: %s: %w", ErrManifest, name, err)
	}
	return m, nil
}

func writeManifest(fsys vfs.FS, dir string, m *manifest) error {
	body, err := json.Marshal(m)
	if err != nil {
		return fmt.Errorf("write manifest: %w", err)
	}
	if err := vfs.WriteFileAtomic(fsys, path.Join(dir, manifestName),
		frame.Wrap(manifestMagic, manifestVersion, body)); err != nil {
		return fmt.Errorf("write manifest: %w", err)
	}
	return nil
}

// file is an open segment of the store. It is closed after its last reader, and then deleted if
// compaction replaced it.
type file struct {
	meta     fileMeta
	fsys     vfs.FS
	path     string
	f        segmentBytes
	r        *segment.Reader
	refs     atomic.Int32
	obsolete atomic.Bool
	done     atomic.Uint64          // log index of the last deletion applied to it
	sum      atomic.Pointer[string] // SHA-256, computed on demand
	shape    struct {
		once sync.Once
		compactionFile
	}
	received atomic.Pointer[int32]    // latest day of receipt of its rows, computed on demand
	sums     atomic.Pointer[coldSums] // of an offloaded file, computed on demand
}

// segmentBytes gives access to a local or offloaded segment.
type segmentBytes interface {
	io.ReaderAt
	io.Closer
	Size() int64
}

// isCold reports whether the rows of the file are in object storage.
func (f *file) isCold() bool { return f.meta.Cold != "" }

// behind returns the history of the file for package erasure.
func (f *file) history() erasure.File { return erasure.File{Last: f.meta.Last, Done: f.done.Load()} }

// described returns the file's entry for the manifest.
func (f *file) described() fileMeta {
	m := f.meta
	m.Erased = f.done.Load()
	return m
}

func (f *file) acquire() { f.refs.Add(1) }

func (f *file) release() {
	if f.refs.Add(-1) > 0 {
		return
	}
	_ = f.f.Close()
	if f.obsolete.Load() {
		// If it cannot be removed, the next start does it.
		_ = f.fsys.Remove(f.path)
	}
}

// openFile opens a segment with one reference, owned by the store.
func (db *DB) openFile(meta fileMeta) (*file, error) {
	name := path.Join(db.dir, meta.local())
	h, err := db.openBytes(&meta)
	if err != nil {
		return nil, fmt.Errorf("open segment %s: %w", name, err)
	}
	r, err := db.openSegment(h, meta.Name)
	if err != nil {
		_ = h.Close()
		return nil, err
	}
	if r.Rows() != meta.Rows || r.Size() != meta.Bytes {
		_ = h.Close()
		return nil, fmt.Errorf("open segment %s: %w: it has %d rows in %d bytes, but the manifest says %d in %d",
			meta.Name, segment.ErrCorrupt, r.Rows(), r.Size(), meta.Rows, meta.Bytes)
	}
	f := &file{meta: meta, fsys: db.fs, path: name, f: h, r: r}
	f.refs.Store(1)
	f.done.Store(meta.Erased)
	return f, nil
}

// writeBytes is the size of a write to a segment file.
const writeBytes = 256 << 10

// writeFile builds a durable segment file from the sources and opens it. It returns nil if they
// have no rows. erased is the log index of the last deletion that they already exclude.
func (db *DB) writeFile(inputs []rowSource, view *person.GraphSnapshot, level int, meta segment.Meta,
	erased uint64,
) (*file, error) {
	name, built, err := db.writeSegment(func(w io.Writer) (builtSegment, error) {
		return buildSegment(stoppable{db.run.ctx, w}, inputs, db.state().identity, view, meta)
	})
	if err != nil || built.rows == 0 {
		return nil, err
	}
	fm := fileMeta{Name: name, Level: level, Bytes: built.bytes, LongStrings: built.longStrings, First: meta.FirstIndex, Last: meta.LastIndex, Erased: erased}
	return db.openWritten(fm)
}

// stoppable fails as soon as its context ends, so that Close does not wait for a long flush or merge.
type stoppable struct {
	ctx context.Context
	w   io.Writer
}

func (s stoppable) Write(b []byte) (int, error) {
	if err := s.ctx.Err(); err != nil {
		return 0, err
	}
	return s.w.Write(b)
}

// weight is fileMeta.weight with the memory that a merge needs for many sections and names.
func (f *file) weight() int64 {
	return f.meta.weight() + sectionBytes*int64(len(f.r.Sections())) + columnBytes*int64(len(f.r.Paths())) +
		sharedBytes*int64(f.r.SharedColumns())
}

// writeSegment durably writes a segment under a new name. It leaves no file if there are no rows.
func (db *DB) writeSegment(build func(io.Writer) (builtSegment, error)) (name string, built builtSegment, err error) {
	name = db.newName(segmentSuffix)
	tmp := path.Join(db.dir, name+".tmp")
	h, err := db.fs.Create(tmp)
	if err != nil {
		return "", built, fmt.Errorf("write segment %s: %w", name, err)
	}
	buf := bufio.NewWriterSize(h, writeBytes)
	built, err = build(buf)
	if err == nil && built.rows == 0 {
		_ = h.Close()
		return "", built, db.fs.Remove(tmp)
	}
	if err == nil {
		err = buf.Flush()
	}
	if err == nil {
		err = h.Sync()
	}
	if cerr := h.Close(); err == nil {
		err = cerr
	}
	if err == nil {
		err = db.fs.Rename(tmp, path.Join(db.dir, name))
	}
	if err == nil {
		if err = db.fs.SyncDir(db.dir); err != nil {
			tmp = path.Join(db.dir, name) // after the rename
		}
	}
	if err != nil {
		_ = db.fs.Remove(tmp)
		return "", built, fmt.Errorf("write segment %s: %w", name, err)
	}
	return name, built, nil
}

// openWritten opens a new file and computes its entry for the manifest.
func (db *DB) openWritten(fm fileMeta) (*file, error) {
	h, err := db.fs.Open(path.Join(db.dir, fm.Name))
	if err != nil {
		return nil, fmt.Errorf("open segment %s: %w", fm.Name, err)
	}
	r, err := db.openSegment(h, fm.Name)
	if err != nil {
		_ = h.Close()
		return nil, err
	}
	fm.Rows = r.Rows()
	sections := r.Sections()
	fm.MinDay, fm.MaxDay = sections[0].Day(), sections[len(sections)-1].Day()
	f := &file{meta: fm, fsys: db.fs, path: path.Join(db.dir, fm.Name), f: h, r: r}
	f.refs.Store(1)
	f.done.Store(fm.Erased)
	db.hide(r, f.history(), 0)
	return f, nil
}

// version is an immutable list of the current files, oldest arrival first.
type version struct {
	files []*file
}

// fileSet holds the current version. Readers acquire it with references.
type fileSet struct {
	mu      sync.Mutex
	current *version
	kept    []*file // replaced files that are still being read
}

func (s *fileSet) acquire() *version {
	s.mu.Lock()
	defer s.mu.Unlock()
	v := &version{files: slices.Clone(s.current.files)}
	for _, f := range v.files {
		f.acquire()
	}
	return v
}

func (v *version) release() {
	for _, f := range v.files {
		f.release()
	}
}

// drain yields some files of the version, and releases all of them as early as it can: the others at once, and each of these
// after its turn. So long work does not keep replaced files on the disk. The caller still calls release.
func (v *version) drain(some []*file) iter.Seq[*file] {
	return func(yield func(*file) bool) {
		all := &version{files: v.files}
		v.files = slices.Clone(some)
		for _, f := range v.files {
			f.acquire()
		}
		all.release()
		for len(v.files) > 0 && yield(v.files[0]) {
			v.files[0].release()
			v.files = v.files[1:]
		}
	}
}

// offloaded returns the files that are in object storage.
func (v *version) offloaded() []*file {
	return slices.DeleteFunc(slices.Clone(v.files), func(f *file) bool { return !f.isCold() })
}

// level0 counts the files that were not merged yet.
func (s *fileSet) level0() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := 0
	for _, f := range s.current.files {
		if f.meta.Level == 0 {
			n++
		}
	}
	return n
}

// after returns the files of a version after replacing gone with added.
func (v *version) after(gone, added []*file) []*file {
	return placeCompacted(v.files, gone, added, (*file).days)
}

// replace replaces gone with added.
func (s *fileSet) replace(gone, added []*file) {
	s.mu.Lock()
	s.current = &version{files: s.current.after(gone, added)}
	s.mu.Unlock()
	s.retire(gone)
}

// retire deletes files that are no longer current after their last reader.
func (s *fileSet) retire(gone []*file) {
	for _, f := range gone {
		f.obsolete.Store(true)
		f.release()
	}
	s.mu.Lock()
	s.kept = slices.DeleteFunc(append(s.kept, gone...), (*file).closed)
	s.mu.Unlock()
}

// keptWith counts replaced files that somebody still reads and to which a deletion was not applied.
func (s *fileSet) keptWith(erasure uint64) (n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.kept = slices.DeleteFunc(s.kept, (*file).closed)
	for _, f := range s.kept {
		if f.holds(erasure) {
			n++
		}
	}
	return n
}

// closed reports whether the last reader has released the file.
func (f *file) closed() bool { return f.refs.Load() <= 0 }

// holds reports whether the file may contain data of a deletion.
func (f *file) holds(erasure uint64) bool { return f.done.Load() < erasure && f.meta.First <= erasure }

// isKept reports whether a stored event with this id counts: it has not expired and its id is not
// forgotten. Otherwise it is treated as if it had never been stored, whether or not this replica
// has already removed its bytes.
func (db *DB) isKept(f *file, id batch.ID, str []byte) (kept bool, err error) {
	set := db.state().erasures.Load()
	if set == nil || set.Cutoffs == nil || f.meta.MinDay >= max(set.LastCutoff(), set.Cutoffs.Dedupe) {
		return true, nil
	}
	if _, all := f.expired(set); all {
		return false, nil
	}
	sections := f.r.Sections()
	err = f.r.EachRowOf(id, str, func(row int) error {
		s := &sections[sort.Search(len(sections), func(i int) bool { return sections[i].FirstRow() > row })-1]
		if kept || isExpired(s, set, f.meta.Last) {
			return nil
		}
		if s.Day() >= set.Cutoffs.Dedupe {
			kept = true
			return nil
		}
		received, err := s.ReceivedAt(row - s.FirstRow())
		kept = !set.Forgets(s.Day(), segment.Day(received))
		return err
	})
	return kept, err
}

// eachKeptID is eachID without events that do not count, see isKept, or were stored again elsewhere.
func eachKeptID(r *segment.Reader, set *erasure.Set, f func(id batch.ID, str []byte) error) error {
	sections := r.Sections()
	var x segment.Scratch
	var received []int64 // of the section, if its ids may be forgotten
	var keys []uint64    // of the section, if rows were stored again
	row, at := 0, -1
	return eachID(r, func(id batch.ID, str []byte) error {
		for at < 0 || row >= sections[at].FirstRow()+sections[at].Rows() {
			at++
			received = received[:0]
			if s := &sections[at]; set.Forgets(s.Day(), s.Day()) {
				received = slices.Grow(received, s.Rows())[:s.Rows()]
				if err := s.Received(received, 0, s.Rows(), &x); err != nil {
					return err
				}
			}
			touched, err := set.HasMoved(&sections[at])
			if err != nil {
				return err
			}
			if keys = keys[:0]; touched {
				keys = slices.Grow(keys, sections[at].Rows())[:sections[at].Rows()]
				if err := sections[at].Keys(keys, 0, len(keys), &x); err != nil {
					return err
				}
			}
		}
		s := &sections[at]
		in := row - s.FirstRow()
		row++
		if isExpired(s, set, r.Meta().LastIndex) || len(received) > 0 && set.Forgets(s.Day(), segment.Day(received[in])) {
			return nil
		}
		if len(keys) > 0 && set.Moved.Has(segment.KeyPerson(keys[in])) {
			return nil
		}
		return f(id, str)
	})
}

// isExpired reports whether the events of a section, including deleted ones, are beyond the
// retention time. last is the log index of the newest row of the file.
func isExpired(s *segment.Section, set *erasure.Set, last uint64) bool {
	return set.HasExpired(strings.TrimPrefix(s.Event(), segment.ErasedPrefix), s.Day(), last)
}

// openBytes opens a local or offloaded segment.
func (db *DB) openBytes(fm *fileMeta) (segmentBytes, error) {
	if fm.Cold != "" {
		return db.cold.OpenFile(db.pathOf(fm.local()), db.objectKey(fm.Name))
	}
	return db.fs.Open(db.pathOf(fm.Name))
}

func (db *DB) objectKey(name string) string {
	db.saved.mu.Lock()
	defer db.saved.mu.Unlock()
	return path.Join(db.saved.offloadKey, name)
}

// warm changes the manifest to one with all segments local.
func (m *manifest) warm() {
	m.Cold = ""
	for i := range m.Files {
		m.Files[i].Cold = ""
	}
}

// lastReceived returns the latest day of receipt of a row, including deleted ones.
func (f *file) lastReceived() (int32, error) {
	if day := f.received.Load(); day != nil {
		return *day, nil
	}
	last := int32(math.MinInt32)
	var x segment.Scratch
	buf := make([]int64, segment.BlockRows)
	sections := f.r.Sections()
	for i := range sections {
		s := &sections[i]
		for from := 0; from < s.Rows(); from += segment.BlockRows {
			b := buf[:min(segment.BlockRows, s.Rows()-from)]
			if err := s.Received(b, from, from+len(b), &x); err != nil {
				return 0, err
			}
			last = max(last, segment.Day(slices.Max(b)))
		}
	}
	f.received.Store(&last)
	return last, nil
}

// expired reports whether some, and whether all, sections are beyond the retention time.
func (f *file) expired(set *erasure.Set) (some, all bool) {
	all = true
	sections := f.r.Sections()
	for i := range sections {
		gone := isExpired(&sections[i], set, f.meta.Last)
		some, all = some || gone, all && gone
	}
	return some, all
}

// cold returns the keys of the objects that may be in use.
func (s *fileSet) cold() map[string]bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	keys := map[string]bool{}
	for _, f := range slices.Concat(s.current.files, s.kept) {
		if f.isCold() && !f.closed() {
			keys[f.f.(*objstore.OffloadedSegment).Key()] = true
		}
	}
	return keys
}
