package engine

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"spoor/engine/erasure"
	"spoor/engine/person"

	"spoor/engine/audit"
	"spoor/engine/deadletter"

	"spoor/index"
	"spoor/internal/vfs"
	"spoor/segment"
	"spoor/segment/batch"
)

// Report is the result of Verify. A store without Problems returns correct results.
type Report struct {
	AppliedIndex uint64 `json:"applied_index"`
	Files        int    `json:"files"`
	Bytes        int64  `json:"bytes"` // read from all files
	Rows         int64  `json:"events"`
	Persons      int    `json:"persons"`
	Documents    int    `json:"documents"`
	// Problems lists at most MaxProblems; More is the number of others.
	Problems []Problem `json:"problems"`
	More     int       `json:"more_problems"`
	// Notes describe harmless irregularities.
	Notes []string `json:"notes"`
}

// Problem is a problem with a file.
type Problem struct {
	File string `json:"file"`
	Text string `json:"problem"`
}

// MaxProblems is the maximum length of the list in a Report.
const MaxProblems = 1000

func (r *Report) problem(file, format string, args ...any) {
	if len(r.Problems) == MaxProblems {
		r.More++
		return
	}
	r.Problems = append(r.Problems, Problem{file, fmt.Sprintf(format, args...)})
}

// Err returns an error with the first problem, or nil.
func (r *Report) Err() error {
	if len(r.Problems) == 0 {
		return nil
	}
	p := r.Problems[0]
	return fmt.Errorf("%w: %s: %s (%d problems)", ErrDamaged, p.File, p.Text, len(r.Problems)+r.More)
}

// ErrDamaged is wrapped if Verify found problems.
var ErrDamaged = errors.New("the store is corrupt")

// Progress is called with the number of processed bytes. It may be nil.
type Progress func(done, total int64)

// Verify checks the store in dir, which no process may have open: that the manifest matches the
// files, every byte and value of all segments, that eventIds are unique and in the dedupe filters,
// the identity graph and the documents. It changes nothing. An error means that the check failed;
// problems of the store are in the report.
func Verify(ctx context.Context, fsys vfs.FS, dir string, progress Progress) (*Report, error) {
	lock, err := fsys.Lock(path.Join(dir, lockName))
	if err != nil {
		return nil, fmt.Errorf("verify %s: %w", dir, err)
	}
	defer func() { _ = lock.Close() }()
	c := &checker{fsys: fsys, dir: dir, progress: progress, report: &Report{}}
	m, err := readManifest(fsys, dir)
	if err != nil {
		c.report.problem(manifestName, "%v", err)
		return c.report, nil
	}
	c.m = m
	if m.DedupeKey == nil {
		c.missingManifest()
		return c.report, nil
	}
	if c.key, err = parseIDKey(m.DedupeKey); err != nil {
		c.report.problem(manifestName, "%v", err)
		return c.report, nil
	}
	if m.Documents != "" {
		c.docs, c.docsErr = vfs.ReadFile(fsys, path.Join(dir, m.Documents))
	}
	if m.Traits.Name != "" {
		if c.traits, err = readPrefix(fsys, path.Join(dir, m.Traits.Name), m.Traits.Bytes); err != nil {
			c.report.problem(m.Traits.Name, "%v", err)
		}
	}
	if m.DeadLetters.Name != "" {
		if c.deadLetters, err = fsys.Open(path.Join(dir, m.DeadLetters.Name)); err != nil {
			c.report.problem(m.DeadLetters.Name, "%v", err)
			c.deadLetters = nil
		} else {
			defer func() { _ = c.deadLetters.Close() }()
		}
	}
	if m.Audit.Name != "" {
		if c.audit, err = fsys.Open(path.Join(dir, m.Audit.Name)); err != nil {
			c.report.problem(m.Audit.Name, "%v", err)
			c.audit = nil
		} else {
			defer func() { _ = c.audit.Close() }()
		}
	}
	var covered uint64
	if c.filters, covered, err = index.OpenFilters(fsys, dir); err != nil {
		c.filters = nil
		if len(m.Files) > 0 && m.Backup == nil { // backups have none
			c.note("the dedupe filters are unusable and will be rebuilt at the next start: %v", err)
		}
	}
	c.covered = covered
	c.orphans()
	return c.run(ctx)
}

// Verify checks the files of an open store as of the time of the call, bypassing caches. Writes and
// queries continue.
func (db *DB) Verify(ctx context.Context, progress Progress) (*Report, error) {
	c := &checker{db: db, fsys: db.fs, dir: db.dir, progress: progress, report: &Report{}, covered: ^uint64(0)}
	pinned, m, err := db.pin()
	if err != nil {
		return nil, fmt.Errorf("verify %s: %w", db.dir, err)
	}
	defer pinned.release()
	c.cold = pinned.cold()
	c.m = m
	c.docs = pinned.docs
	c.traits = pinned.traits
	c.deadLetters, c.audit = pinned.deadLetters, pinned.audit
	c.key, c.filters = pinned.live.idKey, pinned.live.filters
	return c.run(ctx)
}

// pin is a manifest with its files, which are kept while it is held.
type pin struct {
	db          *DB
	live        *state
	files       *version
	docs        []byte
	traits      []byte   // a checkpoint may replace the file
	deadLetters vfs.File // as well
	audit       vfs.File // as well
}

func (p *pin) release() {
	if p.deadLetters != nil {
		_ = p.deadLetters.Close()
	}
	if p.audit != nil {
		_ = p.audit.Close()
	}
	if p.files != nil {
		p.files.release()
	}
	p.db.saved.readers.RUnlock()
}

// pin reads the manifest while nobody changes it.
func (db *DB) pin() (p *pin, m *manifest, err error) {
	db.saved.readers.RLock()
	p = &pin{db: db}
	defer func() {
		if err != nil {
			p.release()
			p = nil
		}
	}()
	db.saved.mu.Lock()
	defer db.saved.mu.Unlock()
	if m, err = readManifest(db.fs, db.dir); err != nil {
		return p, nil, err
	}
	p.live = db.state()
	if m.Documents != "" {
		if p.docs, err = vfs.ReadFile(db.fs, db.pathOf(m.Documents)); err != nil {
			return p, nil, err
		}
	}
	if m.DeadLetters.Name != "" {
		if p.deadLetters, err = db.fs.Open(db.pathOf(m.DeadLetters.Name)); err != nil {
			p.deadLetters = nil
			return p, nil, err
		}
	}
	if m.Audit.Name != "" {
		if p.audit, err = db.fs.Open(db.pathOf(m.Audit.Name)); err != nil {
			p.audit = nil
			return p, nil, err
		}
	}
	if m.Traits.Name != "" {
		if p.traits, err = readPrefix(db.fs, db.pathOf(m.Traits.Name), m.Traits.Bytes); err != nil {
			return p, nil, err
		}
	}
	p.files = db.files.acquire()
	if len(p.files.files) != len(m.Files) {
		return p, nil, fmt.Errorf("%w: it names %d files, but the store has %d", ErrManifest, len(m.Files),
			len(p.files.files))
	}
	return p, m, nil
}

// checker verifies a store.
type checker struct {
	db          *DB              // nil if no process has the store open
	cold        map[string]*file // offloaded files of db, by name
	fsys        vfs.FS
	dir         string
	m           *manifest
	key         idKey
	docs        []byte
	docsErr     error
	traits      []byte
	deadLetters vfs.File       // nil if there are none, or they cannot be opened
	audit       vfs.File       // the same for the audit log
	filters     *index.Filters // nil if they are not checked
	covered     uint64         // log index up to which ids are in filters
	progress    Progress
	report      *Report

	identity    *person.Graph // nil if its file is corrupt
	expired     *erasure.Set  // its cutoffs tell which events do not count, and may be stored again
	done, total int64
}

func (c *checker) note(format string, args ...any) {
	c.report.Notes = append(c.report.Notes, fmt.Sprintf(format, args...))
}

func (c *checker) missingManifest() {
	entries, err := c.fsys.ReadDir(c.dir)
	if err != nil {
		c.report.problem(manifestName, "%v", err)
		return
	}
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), segmentSuffix) {
			c.report.problem(manifestName, "it is missing, but the directory contains %s", e.Name())
			return
		}
	}
	c.note("the directory contains no store")
}

// orphans lists files that the next start removes.
func (c *checker) orphans() {
	entries, err := c.fsys.ReadDir(c.dir)
	if err != nil {
		c.report.problem(c.dir, "%v", err)
		return
	}
	for _, e := range entries {
		if isOrphan(e.Name(), c.m) {
			c.note("%s is left over from a crash; the next start removes it", e.Name())
		}
	}
}

func (c *checker) run(ctx context.Context) (*Report, error) {
	r, m := c.report, c.m
	r.AppliedIndex, r.Files = m.Applied, len(m.Files)
	c.total = m.IdentityBytes + m.Traits.Bytes + m.DeadLetters.Bytes + m.Audit.Bytes
	for i := range m.Files {
		c.total += m.Files[i].Bytes
	}
	c.checkIdentity()
	c.checkDocuments()
	seen := map[string]bool{}
	var readable []*segment.Reader
	for i := range m.Files {
		fm := &m.Files[i]
		if seen[fm.Name] {
			r.problem(manifestName, "%s is listed twice", fm.Name)
			continue
		}
		seen[fm.Name] = true
		if fm.Cold != "" {
			if err := c.checkCold(ctx, fm); err != nil {
				return nil, fmt.Errorf("verify %s: %w", c.dir, err)
			}
			continue
		}
		h, err := c.fsys.Open(path.Join(c.dir, fm.Name))
		if err != nil {
			r.problem(fm.Name, "%v", err)
			continue
		}
		defer func() { _ = h.Close() }()
		if s := c.checkFile(ctx, fm, h); s != nil {
			readable = append(readable, s)
		}
		if err := ctx.Err(); err != nil {
			return nil, fmt.Errorf("verify %s: %w", c.dir, err)
		}
	}
	if err := c.checkUnique(ctx, readable); err != nil {
		return nil, fmt.Errorf("verify %s: %w", c.dir, err)
	}
	return r, nil
}

func (c *checker) step(n int64) {
	c.done += n
	c.report.Bytes += n
	if c.progress != nil {
		c.progress(c.done, c.total)
	}
}

func (c *checker) checkIdentity() {
	m := c.m
	x, err := loadIdentity(c.fsys, c.dir, m)
	if err != nil {
		c.report.problem(m.IdentityFile, "%v", err)
		return
	}
	c.step(m.IdentityBytes)
	persons := len(x.Canon())
	c.identity, c.report.Persons = x, persons
	if c.traits != nil {
		if _, err := person.LoadTraits(c.traits, persons); err != nil {
			c.report.problem(m.Traits.Name, "%v", err)
			return
		}
		c.step(m.Traits.Bytes)
	}
}

func (c *checker) checkDocuments() {
	if c.deadLetters != nil {
		if err := deadletter.Check(c.deadLetters, c.m.DeadLetters.Bytes); err != nil {
			c.report.problem(c.m.DeadLetters.Name, "%v", err)
		} else {
			c.step(c.m.DeadLetters.Bytes)
		}
	}
	if c.audit != nil {
		if err := audit.Check(c.audit, c.m.Audit.Bytes); err != nil {
			c.report.problem(c.m.Audit.Name, "%v", err)
		} else {
			c.step(c.m.Audit.Bytes)
		}
	}
	if c.m.Documents == "" {
		return
	}
	d, err := NewDocumentStore(), c.docsErr
	if err == nil {
		err = d.Unmarshal(c.docs)
	}
	if err != nil {
		c.report.problem(c.m.Documents, "%v", err)
		return
	}
	c.report.Documents = d.Len()
	cutoffs, err := cutoffsIn(d)
	if err != nil {
		c.report.problem(c.m.Documents, "%v", err)
	}
	past, err := pastCutoffsIn(d)
	if err != nil {
		c.report.problem(c.m.Documents, "%v", err)
	}
	c.expired = (*erasure.Set)(nil).Until(cutoffs).WithPast(past)
	if c.identity != nil {
		c.expired.Moved = c.identity.Snapshot().Moved
	}
}

// checkFile reads a segment completely. It returns nil if its ids cannot be read.
func (c *checker) checkFile(ctx context.Context, fm *fileMeta, h vfs.File) *segment.Reader {
	s := c.checkDirectory(fm, h)
	if s == nil {
		return nil
	}
	if err := c.checkBytes(ctx, s); err != nil && ctx.Err() == nil {
		c.report.problem(fm.Name, "%v", err)
		return nil
	}
	c.step(fm.Bytes)
	return s
}

// checkDirectory compares a segment with the manifest. It returns nil if it cannot be read.
func (c *checker) checkDirectory(fm *fileMeta, h segmentBytes) *segment.Reader {
	r := c.report
	s, err := segment.Open(h, h.Size(), fm.Name, nil)
	if err != nil {
		r.problem(fm.Name, "%v", err)
		return nil
	}
	for i := range s.Sections() { // only the ids of deleted events remain
		if section := &s.Sections()[i]; !section.Erased() {
			r.Rows += int64(section.Rows())
		}
	}
	if s.Rows() != fm.Rows || s.Size() != fm.Bytes {
		r.problem(fm.Name, "it has %d rows in %d bytes, but the manifest says %d in %d", s.Rows(), s.Size(), fm.Rows,
			fm.Bytes)
	}
	if meta := s.Meta(); meta.FirstIndex != fm.First || meta.LastIndex != fm.Last {
		r.problem(fm.Name, "it covers the log from %d to %d, but the manifest says %d to %d", meta.FirstIndex,
			meta.LastIndex, fm.First, fm.Last)
	}
	if sections := s.Sections(); len(sections) > 0 &&
		(sections[0].Day() != fm.MinDay || sections[len(sections)-1].Day() != fm.MaxDay) {
		r.problem(fm.Name, "its days are %d to %d, but the manifest says %d to %d", sections[0].Day(),
			sections[len(sections)-1].Day(), fm.MinDay, fm.MaxDay)
	}
	if fm.Last > c.m.Applied {
		r.problem(fm.Name, "it has events up to log index %d, but the manifest covers %d", fm.Last, c.m.Applied)
	}
	return s
}

// checkBytes reads a segment completely and checks that its rows refer to existing ids.
func (c *checker) checkBytes(ctx context.Context, s *segment.Reader) error {
	if c.identity != nil {
		if err := newRowHasher(c.identity, nil).Each(ctx, s, func(int32, uint64) {}); err != nil {
			return err
		}
	}
	_, err := s.Verify(ctx)
	return err
}

// maxIDsAtOnce limits the memory for finding duplicate ids to 128 MiB.
const maxIDsAtOnce = 16 << 20

// checkUnique finds duplicate ids, and ids that are missing in the filters.
func (c *checker) checkUnique(ctx context.Context, files []*segment.Reader) error {
	rows := 0
	for _, s := range files {
		rows += s.Rows()
	}
	passes := uint64(rows/maxIDsAtOnce + 1)
	hashes := make([]uint64, 0, min(rows, maxIDsAtOnce+maxIDsAtOnce/4))
	twice := map[uint64][]string{}
	for pass := range passes {
		hashes = hashes[:0]
		for _, s := range files {
			if err := ctx.Err(); err != nil {
				return err
			}
			missing := 0
			known := c.filters == nil || pass > 0 || s.Meta().LastIndex > c.covered
			err := eachKeptID(s, c.expired, func(id batch.ID, str []byte) error {
				hash := c.key.Hash(id, str)
				if hash>>32*passes>>32 == pass {
					hashes = append(hashes, hash)
				}
				if !known && !c.filters.Has(hash) {
					missing++
				}
				return nil
			})
			if err != nil {
				c.report.problem(s.Name(), "%v", err)
			}
			if missing > 0 && !c.forgets(c.filters.Forgot()) {
				c.report.problem(s.Name(), "%d of its ids are missing in the dedupe filters, so duplicates of these events would be stored; stop the server, delete dedupe-*.bloom and start it again", missing)
			}
		}
		slices.Sort(hashes)
		for i := 1; i < len(hashes); i++ {
			if hashes[i] == hashes[i-1] && len(twice) < MaxProblems {
				twice[hashes[i]] = nil
			}
		}
	}
	if len(twice) == 0 {
		return nil
	}
	first := map[string]string{} // id to file
	for _, s := range files {
		_ = eachKeptID(s, c.expired, func(id batch.ID, str []byte) error {
			if _, ok := twice[c.key.Hash(id, str)]; !ok {
				return nil
			}
			name := string(str)
			if str == nil {
				name = string(batch.AppendUUID(nil, id))
			}
			if other, ok := first[name]; ok {
				c.report.problem(s.Name(), "event %q is also in %s", name, other)
			}
			first[name] = s.Name()
			return nil
		})
	}
	return nil
}

// forgets reports whether the filters have meanwhile forgotten more than the manifest says.
func (c *checker) forgets(day int32) bool {
	return day > 0 && (c.expired == nil || c.expired.Cutoffs == nil || day > c.expired.Cutoffs.Dedupe)
}

// eachID calls f with every id of a segment. str is nil for a UUID.
func eachID(r *segment.Reader, f func(id batch.ID, str []byte) error) error {
	const step = 1 << 16
	for from := 0; from < r.Rows(); from += step {
		ids, err := r.IDs(from, min(from+step, r.Rows()))
		if err != nil {
			return err
		}
		for i, id := range ids.IDs {
			var str []byte
			if ids.Strings != nil {
				str = ids.Strings[i]
			}
			if err := f(id, str); err != nil {
				return err
			}
		}
	}
	return nil
}
