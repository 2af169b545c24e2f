package exports

import (
	"bufio"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"spoor/engine"
	"spoor/engine/erasure"
	"spoor/engine/objstore"
	"spoor/internal/vfs"
	"spoor/segment"
	"spoor/server/archive"
	"spoor/server/archive/parquet"
	"spoor/server/core/docstore"
	"spoor/server/core/jobs"
	"spoor/server/core/store"
	"spoor/server/core/tasks"
	"spoor/server/delivery/export"
)

// Store gives access to events.
type Store interface {
	export.Exporter
	View() (*engine.View, error)
}

// Options configure Exports. Zero values have defaults.
type Options struct {
	// Mine reports whether this node may write: it is the leader, and the last round of the archive
	// succeeded, so the archive belongs to this store.
	Mine func() bool
	// Leads reports whether this node is the leader. Default: Mine.
	Leads func() bool
	Jobs  *jobs.Jobs // for showing progress
	FS    vfs.FS     // for temporary files; default: the operating system's
	Dir   string     // for temporary files; it is emptied
	// EraseWithin is the maximum time until deleted data is removed from files. Default: 24 h.
	// Removal starts after half of it.
	EraseWithin time.Duration
	// Every is the time between checks for due work. Default: 10 s.
	Every  time.Duration
	Now    func() time.Time
	Logger *slog.Logger
}

// maxBackoff is the maximum pause after failed rounds.
const maxBackoff = 15 * time.Minute

// outputBytes is the size of a write. Between writes it is checked whether the export was canceled.
const outputBytes = 256 << 10

// Exports runs the exports of a store in a single goroutine, Run.
type Exports struct {
	definitions *docstore.Collection[Definition]
	from        *store.Store
	opts        Options
	raw         objstore.Store
	store       Store
	woken       chan struct{}

	mu       sync.Mutex
	progress map[string]progress

	// Only used by Run, after this node has become the leader.
	months   map[string]map[string]*month // by export
	erasedAt time.Time                    // since when deletions are pending
	erasedOf uint64                       // the latest pending deletion
	cutoffs  erasure.Cutoffs              // at the beginning of the round
	counts   counts                       // for exports with Late
	next     int
}

type progress struct {
	done          int
	events, bytes int64
	last, failed  string
	erasing       bool
	erasures      uint64 // log index of the last deletion that erasing takes into account
}

// New returns the exports of a store into an archive's object store. Run writes them.
func New(raw objstore.Store, from *store.Store, events Store, opts Options) *Exports {
	if opts.Leads == nil {
		opts.Leads = opts.Mine
	}
	if opts.FS == nil {
		opts.FS = vfs.OS()
	}
	opts.EraseWithin = cmp.Or(opts.EraseWithin, 24*time.Hour)
	opts.Every = cmp.Or(opts.Every, 10*time.Second)
	if opts.Now == nil {
		opts.Now = time.Now
	}
	if opts.Jobs == nil {
		opts.Jobs = jobs.New(opts.Now)
	}
	if opts.Logger == nil {
		opts.Logger = slog.New(slog.DiscardHandler)
	}
	return &Exports{opts: opts, raw: raw, store: events, from: from, definitions: docstore.Open(from.Documents, &spec), woken: make(chan struct{}, 1), progress: map[string]progress{}}
}

func (x *Exports) wake() {
	select {
	case x.woken <- struct{}{}:
	default:
	}
}

// Run writes exports until ctx is canceled. Failures are logged, shown and retried.
func (x *Exports) Run(ctx context.Context) {
	job := tasks.Job{Name: "write exports", Every: x.opts.Every, MaxPause: maxBackoff, Wake: x.woken, Run: x.Round}
	tasks.Repeat(ctx, x.opts.Logger.With("place", x.raw.String()), job)
}

// Round does what is due, one file of each export in turn. Run and tests call it.
func (x *Exports) Round(ctx context.Context) error {
	if !x.opts.Mine() {
		x.months = nil
		x.counts = counts{}
		if !x.opts.Leads() { // only the next leader knows how the exports go on
			x.mu.Lock()
			clear(x.progress)
			x.mu.Unlock()
		}
		return nil
	}
	erasures := x.from.DB.LastDeletion()
	var err error
	if _, x.cutoffs, err = x.from.DB.Retention(); err != nil {
		return err
	}
	switch {
	case x.months == nil:
		if err := x.opts.FS.RemoveAll(x.opts.Dir); err != nil {
			return fmt.Errorf("clear %s: %w", x.opts.Dir, err)
		}
		if err := x.opts.FS.MkdirAll(x.opts.Dir); err != nil {
			return err
		}
		// It is unknown how long deletions have been pending, so apply them immediately.
		x.months, x.erasedAt = map[string]map[string]*month{}, x.opts.Now().Add(-x.opts.EraseWithin)
	case erasures != x.erasedOf && x.erasedAt.IsZero():
		x.erasedAt = x.opts.Now()
	}
	x.erasedOf = erasures
	x.counts.isOfRound = false
	erasing := !x.erasedAt.IsZero() && x.opts.Now().Sub(x.erasedAt) >= x.opts.EraseWithin/2
	var failures []error
	failed := map[string]bool{}
	for more := true; more; {
		more = false
		for _, doc := range x.definitions.AllStored() {
			if failed[doc.Name] || !x.opts.Mine() {
				continue
			}
			did, err := x.step(ctx, doc.Name, erasures, erasing)
			if ctx.Err() != nil {
				return ctx.Err()
			}
			x.note(doc.Name, erasures, err)
			if err != nil {
				failed[doc.Name] = true
				delete(x.months, doc.Name) // another node may have been the leader; read what it did
				failures = append(failures, fmt.Errorf("export %s: %w", doc.Name, err))
			}
			more = more || did
		}
	}
	if erasing && len(failures) == 0 {
		x.erasedAt = time.Time{}
	}
	x.forget()
	return errors.Join(failures...)
}

// firstDay returns the first day with events, or today.
func (x *Exports) firstDay(now time.Time) (time.Time, error) {
	view, err := x.store.View()
	if err != nil {
		return now, err
	}
	defer view.Release()
	first := segment.Day(now.UnixMicro())
	for _, r := range view.Segments {
		r.Days(func(day int32, _ []segment.Section) { first = min(first, day) })
	}
	return time.UnixMicro(int64(first) * segment.MicrosPerDay).UTC(), nil
}

// step does one thing that is due for an export, and reports whether there was any.
func (x *Exports) step(ctx context.Context, name string, erasures uint64, erasing bool) (did bool, err error) {
	d, _, err := x.definition(name)
	if err != nil {
		return false, nil // just removed
	}
	if d.State == stateRemoved {
		return true, x.purge(ctx, name)
	}
	p, err := planOf(&d)
	if err != nil {
		return false, err
	}
	if x.months[name] == nil {
		if x.months[name], err = readMonths(ctx, x.raw, name); err != nil {
			return false, err
		}
		if err := x.sweep(ctx, name); err != nil {
			return false, err
		}
	}
	if p.Late && d.State == "" {
		if err := x.countIfDue(p.from); err != nil {
			return false, err
		}
	}
	if did, err := x.update(ctx, name, p, erasures, erasing); did || err != nil {
		return did, err
	}
	if d.State != "" {
		return false, nil
	}
	var due *period
	count, total := 0, 0
	p.periods(x.opts.Now(), func(w period) bool {
		total++
		if m := x.months[name][monthOf(w.name)]; m != nil && m.has(w.name) {
			count++
		} else if due == nil {
			due = &w
		}
		return total < MaxPeriods
	})
	if due == nil {
		return false, nil
	}
	return true, x.write(ctx, name, p, due, nil, erasures, count, total)
}

// note records the progress of an export.
func (x *Exports) note(name string, erasures uint64, err error) {
	n := progress{erasures: erasures}
	for _, m := range x.months[name] {
		for i := range m.Parts {
			q := &m.Parts[i]
			n.done = n.done + 1
			n.events = n.events + q.Rows
			n.bytes = n.bytes + q.Bytes
			n.last = max(n.last, q.Period)
			n.erasing = n.erasing || q.Erasures != erasures
		}
	}
	if err != nil {
		n.failed = err.Error()
	}
	x.mu.Lock()
	x.progress[name] = n
	x.mu.Unlock()
}

// forget drops exports that no longer exist.
func (x *Exports) forget() {
	x.mu.Lock()
	defer x.mu.Unlock()
	for name := range x.progress {
		if !x.definitions.Has(name) {
			delete(x.progress, name)
			delete(x.months, name)
		}
	}
}

// errCanceled stops writing a file of a canceled export.
var errCanceled = errors.New("the export was canceled")

// watch stops writing when the export is canceled or this node is no longer the leader.
type watch struct {
	io.Writer
	x    *Exports
	name string
}

func (w watch) Write(p []byte) (int, error) {
	if d, _, err := w.x.definition(w.name); err != nil || d.State != "" || !w.x.opts.Mine() {
		return 0, errCanceled
	}
	return w.Writer.Write(p)
}

// write writes the file of a period, and replaces an old one if there is one.
func (x *Exports) write(whole context.Context, name string, p *plan, w *period, old *Part, erasures uint64, done,
	total int,
) (err error) {
	ctx, cancel := context.WithCancel(whole)
	defer cancel()
	job := x.opts.Jobs.Continue("export-"+name, "export", name, "files", cancel)
	job.Told(int64(done), int64(total))
	canceled := false
	defer func() {
		if canceled {
			job.Cancel()
		} else if err != nil || done+1 >= total {
			job.Told(int64(done+1), int64(total))
			job.End(err)
		}
	}()
	path := filepath.Join(x.opts.Dir, fmt.Sprintf("%d%s", x.next, vfs.TempSuffix))
	x.next++
	f, err := x.opts.FS.Create(path)
	if err != nil {
		return fmt.Errorf("write %s: %w", w.name, err)
	}
	defer func() {
		_ = f.Close()
		_ = x.opts.FS.Remove(path) // the next start removes leftovers
	}()
	h := sha256.New()
	var out io.Writer = io.MultiWriter(f, h)
	if old == nil { // deletions still apply to files of canceled exports
		out = watch{out, x, name}
	}
	buf := bufio.NewWriterSize(out, outputBytes)
	rows, err := x.content(ctx, p, w, buf)
	if err == nil {
		err = buf.Flush()
	}
	if err == nil && p.Format == "parquet" {
		rows, err = parquet.Rows(f, f.Size())
	}
	if ctx.Err() != nil && whole.Err() == nil { // through the list of jobs
		canceled = true
		return x.cancel(whole, name)
	}
	if errors.Is(err, errCanceled) {
		canceled = true
		return nil // the next step does what was requested
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", w.name, err)
	}
	sum := hex.EncodeToString(h.Sum(nil))
	part := Part{
		Period: w.name, From: w.from.Format(time.RFC3339), To: w.to.Format(time.RFC3339), Rows: rows, Bytes: f.Size(),
		SHA256: sum, Erasures: erasures, Expired: x.expired(w.from, w.to),
		Key: w.dir(name) + "part-" + sum[:shaInName] + "." + p.Format, Written: x.opts.Now().UTC().Format(time.RFC3339),
	}
	if p.Late {
		part.Stored = x.counts.between(w.from, w.to)
	}
	if old != nil && old.Key == part.Key {
		if !p.Late { // there, it limits how often a file is tried again
			part.Written = old.Written
		}
	} else if err := archive.Upload(ctx, x.raw, archive.Part{Key: part.Key, Bytes: part.Bytes, SHA256: sum}, f, nil); err != nil {
		return fmt.Errorf("write %s: %w", w.name, err)
	}
	if err := x.commit(ctx, name, part); err != nil {
		return err
	}
	if old != nil && old.Key != part.Key {
		return x.raw.Remove(ctx, old.Key)
	}
	return nil
}

const shaInName = 32 // hexadecimal digits

// cancel records that an export was canceled.
func (x *Exports) cancel(ctx context.Context, name string) error {
	d, _, err := x.definition(name)
	if err != nil || d.State != "" {
		return nil
	}
	d.State = StateCanceled
	_, err = x.definitions.Put(ctx, name, &d)
	return err
}

// content writes the events of a period. For Parquet, the footer has the number of rows.
func (x *Exports) content(ctx context.Context, p *plan, w *period, out io.Writer) (rows int64, err error) {
	var format export.Format
	switch p.Format {
	case "ndjson":
		format = export.NDJSON{}
	case "csv":
		if format, err = export.NewCSV(p.Columns); err != nil {
			return 0, err
		}
	}
	return export.Write(ctx, x.store, p.spec(w), format, out)
}

// commit records a part in the manifest of its month.
func (x *Exports) commit(ctx context.Context, name string, part Part) error {
	key := monthOf(part.Period)
	m := x.months[name][key]
	if m == nil {
		m = &month{Month: Month{Version: archive.ManifestVersion, Name: name, Month: key}}
	}
	next := month{Month: m.with(part)}
	var err error
	if next.version, err = archive.ReplaceJSON(ctx, x.raw, manifestKey(name, key), next.Month, m.version); err != nil {
		return err
	}
	x.months[name][key] = &next
	return nil
}

// update writes the first file again that needs it: for the retention, for deletions if it is time, or for late events.
func (x *Exports) update(ctx context.Context, name string, p *plan, erasures uint64, erasing bool) (did bool, err error) {
	for _, key := range slices.Sorted(maps.Keys(x.months[name])) {
		m := x.months[name][key]
		for i := range m.Parts {
			old := m.Parts[i]
			from, ferr := time.Parse(time.RFC3339, old.From)
			to, terr := time.Parse(time.RFC3339, old.To)
			if err := errors.Join(ferr, terr); err != nil {
				return false, fmt.Errorf("read %s: %w", manifestKey(name, key), err)
			}
			isErased := !erasing || old.Erasures == erasures
			if isErased && old.Expired == x.expired(from, to) && !x.lacksEvents(p, &old, from, to) {
				continue
			}
			return true, x.write(ctx, name, p, &period{name: old.Period, from: from, to: to}, &old, erasures, i,
				len(m.Parts))
		}
	}
	return false, nil
}

// expired returns Part.Expired for a period.
func (x *Exports) expired(from, to time.Time) string {
	first, end := segment.Day(from.UnixMicro()), segment.Day(to.UnixMicro()-1)+1
	if x.cutoffs.Last() <= first {
		return ""
	}
	within := func(cutoff int32) int32 { return min(max(cutoff, first), end) }
	events := map[string]int32{}
	for name, cutoff := range x.cutoffs.Events {
		events[name] = within(cutoff)
	}
	return archive.SumOf(fmt.Append(nil, within(x.cutoffs.Default), events))[:shaInName]
}

// sweep deletes files that no manifest names, left over from interrupted attempts.
func (x *Exports) sweep(ctx context.Context, name string) error {
	named := map[string]bool{}
	for _, m := range x.months[name] {
		for i := range m.Parts {
			named[m.Parts[i].Key] = true
		}
	}
	return x.removeAll(ctx, filesDir+name+"/", func(key string) bool { return !named[key] })
}

// purge removes an export: its files, its manifests, and then its definition.
func (x *Exports) purge(ctx context.Context, name string) error {
	for _, dir := range []string{filesDir, manifestsDir} {
		if err := x.removeAll(ctx, dir+name+"/", func(string) bool { return true }); err != nil {
			return err
		}
	}
	delete(x.months, name)
	return x.definitions.Delete(ctx, name)
}

func (x *Exports) removeAll(ctx context.Context, prefix string, wanted func(key string) bool) error {
	var keys []string
	err := x.raw.List(ctx, prefix, func(o objstore.Object) error {
		if wanted(o.Key) {
			keys = append(keys, o.Key)
		}
		return nil
	})
	for _, key := range keys {
		if err == nil {
			err = x.raw.Remove(ctx, key)
		}
	}
	return err
}
