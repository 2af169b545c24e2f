package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"slices"
	"time"

	"spoor/engine"
	"spoor/engine/erasure"
	"spoor/engine/objstore"
	"spoor/internal/vfs"
	"spoor/segment"
	"spoor/server/archive/lakehouse"
	"spoor/server/archive/parquet"
	"spoor/server/core/store"
	"spoor/server/core/tasks"
)

// Options configure an Archive. Zero values have defaults.
type Options struct {
	// Store returns the id of the store, which is the same on all nodes.
	Store func(ctx context.Context) (string, error)
	// Restored is called if the archive has a log index that the store has not applied. If the store is not merely catching up, it was
	// restored from a backup, and must get another id: later, nothing would tell its lost events from deleted ones. It can be nil.
	Restored func(ctx context.Context, index uint64) error
	// Settings has the documents, dead letters and retention. If nil, the archive does not contain them.
	Settings *store.Store
	// Erasures returns the applied deletions. If nil, all files are compared after each deletion.
	Erasures func() ([]erasure.Record, error)
	// Leads reports whether this node is the leader; only the leader writes.
	Leads func() bool
	FS    vfs.FS // for temporary files; default: the operating system's
	Dir   string // for temporary files; it is emptied
	// Interval is how often new events are added. Default: 5 min.
	Interval time.Duration
	// Delay is how long to wait for late events after a day ends, before it is sealed. Default: 6 h.
	Delay time.Duration
	// EraseWithin is the maximum time until deleted data is removed from files. Default: 24 h.
	// Removal starts after half of it.
	EraseWithin time.Duration
	// Every is the time between rounds. Default: one minute, or Interval if that is shorter.
	Every   time.Duration
	MinRows int // per file; default: DefaultMinRows
	// Keys encrypt new files. nil: they are not encrypted.
	Keys *Keys
	// Adopt takes over the archive of another store when this one has all of its events.
	Adopt  bool
	Now    func() time.Time
	Logger *slog.Logger
}

func (o *Options) setDefaults() {
	if o.FS == nil {
		o.FS = vfs.OS()
	}
	if o.Leads == nil {
		o.Leads = func() bool { return true }
	}
	o.Delay = cmp.Or(o.Delay, 6*time.Hour)
	o.EraseWithin = cmp.Or(o.EraseWithin, 24*time.Hour)
	o.Interval = cmp.Or(o.Interval, DefaultInterval)
	o.Every = cmp.Or(o.Every, min(time.Minute, o.Interval))
	o.MinRows = cmp.Or(o.MinRows, DefaultMinRows)
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
}

// DefaultInterval leaves five minutes for writing, if the archive is to be at most ten minutes behind.
const DefaultInterval = 5 * time.Minute

const (
	// patience is how long to wait for newer events: a day is sealed when later events have
	// arrived, or none for this long.
	patience = 24 * time.Hour
	// sweepEvery is how often unused files are deleted.
	sweepEvery = 24 * time.Hour
	// orphanAge is the minimum age of such a file: another leader may be about to use it.
	orphanAge = 6 * time.Hour
	// followEvery is how often a follower checks whether it has become the leader.
	followEvery = 250 * time.Millisecond
	// maxBackoff is the maximum pause after failed rounds.
	maxBackoff = 15 * time.Minute
)

// Archive writes the archive of a store in a single goroutine, Run.
type Archive struct {
	opts   Options
	store  objstore.Store
	events Events
	shop   *workshop
	status status

	// Only used by Run, after this node has become the leader.
	days         map[int32]*daily
	table        *lakehouse.Table // nil if it must be read again
	isUnsynced   bool             // whether days have changed since the table did
	replaced     replacedFiles
	appendedAt   time.Time // when new events were last looked for
	appendEnded  time.Time
	appended     appended
	erased       Erased
	erasedV      string
	persons      Persons
	personsV     string
	personsAt    time.Time     // when they were last written,
	personsPause time.Duration // and how long to wait after that
	governed     governed
	erasedAt     time.Time // when a pending deletion was first seen
	swept        time.Time
	sweepPause   time.Duration
	tablesAt     time.Time // when the derived tables were up to date
	upgrading    bool      // whether a day got a new key or format in this round; others wait for the next one
}

// appended says that the archive has all events that were stored until a time, except those of some days that are yet to be sealed.
type appended struct {
	at     time.Time
	except []int32
}

// daily is a manifest in the store.
type daily struct {
	Day
	version string
	refused string // state of the store in which rows were missing without an explanation
}

// New returns the archive of a store. Run writes it.
func New(store objstore.Store, events Events, opts Options) *Archive {
	opts.setDefaults()
	return &Archive{opts: opts, store: store, events: events, shop: &workshop{fs: opts.FS, dir: opts.Dir, keys: opts.Keys}}
}

// Run writes the archive until ctx is canceled. Failures are logged, shown by Status and retried.
func (t *Archive) Run(ctx context.Context) {
	round := func(ctx context.Context) error {
		for {
			if err := t.Round(ctx); err != nil || t.leading() || ctx.Err() != nil {
				return err
			}
			tasks.Sleep(ctx, min(t.opts.Every, followEvery)) // a new leader begins soon
		}
	}
	tasks.Repeat(ctx, t.opts.Logger.With("place", t.store.String()), tasks.Job{Name: "write the archive", Every: t.opts.Every, MaxPause: maxBackoff, Run: round})
}

// Round does what is due. Run and tests call it.
func (t *Archive) Round(ctx context.Context) error {
	if !t.opts.Leads() {
		t.days = nil
		t.status.follow()
		return nil
	}
	t.status.lead(t.opts.Now())
	err := t.round(ctx)
	if err != nil {
		t.appendedAt = time.Time{} // the next round must not look fine only because it does less
	}
	if errors.Is(err, objstore.ErrChanged) {
		t.days = nil // another node was the leader; read what it did
	}
	t.status.ended(t, t.opts.Now(), err)
	return err
}

func (t *Archive) round(ctx context.Context) error {
	t.upgrading = false
	if t.days == nil {
		if err := t.load(ctx); err != nil {
			return err
		}
	}
	if err := t.syncTable(ctx); err != nil {
		return err
	}
	view, err := t.events.View()
	if err != nil {
		return err
	}
	began := t.opts.Now()
	applied := view.AppliedIndex
	days := t.daysOf(view)
	index := view.Erasures()
	empty := view.Empty()
	view.Release()
	if err := t.checkRestored(ctx, applied); err != nil {
		return err
	}
	if empty && len(t.days) > 0 {
		return fmt.Errorf("the store is empty: %w", ErrOlder)
	}
	erasing := t.erasingNow(index)
	failed := &failures{others: map[int32]error{}}
	failed.older = t.writeGovernance(ctx, erasing) // first, because restored stores must reject deleted users from now on
	if failed.older != nil && !errors.Is(failed.older, ErrOlder) {
		return failed.older
	}
	stopped := t.writeDays(ctx, days, erasing, failed)
	if errors.Is(stopped, objstore.ErrChanged) || ctx.Err() != nil {
		return cmp.Or(stopped, ctx.Err())
	}
	u := routine
	if erasing {
		u = urgent
	}
	// Files that wait for their readers can have deleted events that the current ones never had.
	t.replaced.isUrgent = t.replaced.isUrgent || erasing || errors.Is(stopped, objstore.ErrFull)
	if err := cmp.Or(stopped, t.removeReplaced(ctx), failed.all()); err != nil {
		return err
	}
	if err := t.writePersons(ctx, u); err != nil {
		return err
	}
	if err := t.writeTables(ctx, u); err != nil {
		return err
	}
	if err := t.removeReplaced(ctx); err != nil {
		return err
	}
	if !isWithin(t.opts.Now(), t.swept, t.sweepPause) {
		if err := t.sweep(ctx); err != nil {
			return err
		}
	}
	if !erasing {
		return nil
	}
	if err := t.replaceErased(ctx, index); err != nil {
		return err
	}
	t.erasedAt = began // deletions during this round wait their turn
	return nil
}

// isWithin reports whether less than a duration has passed since a time. It has not if the clock was set back.
func isWithin(now, since time.Time, d time.Duration) bool {
	return now.Sub(since) < d && !now.Before(since)
}

// writeDays brings the files of all days up to date. That can take hours, so new events are added in between.
func (t *Archive) writeDays(ctx context.Context, days []int32, erasing bool, failed *failures) error {
	if err := t.appendIfDue(ctx, failed); err != nil {
		return err
	}
	for _, day := range days {
		if err := failed.add(ctx, day, t.reconcile(ctx, day, erasing)); err != nil {
			return err
		}
		if err := t.appendIfDue(ctx, failed); err != nil {
			return err
		}
	}
	return nil
}

// maxFailures is the number of failed days that ends a round.
const maxFailures = 3

// failures are the errors of single days in a round.
type failures struct {
	older  error           // the first ErrOlder
	others map[int32]error // by day
}

// add records the result of writing a day. It returns an error if the round cannot continue with other days.
func (f *failures) add(ctx context.Context, day int32, err error) error {
	if err == nil {
		return ctx.Err()
	}
	err = fmt.Errorf("write %s to the archive: %w", dayName(day), err)
	affectsAll := errors.Is(err, objstore.ErrChanged) || errors.Is(err, objstore.ErrDenied) || errors.Is(err, objstore.ErrFull)
	switch {
	case affectsAll || ctx.Err() != nil:
		return err
	case errors.Is(err, ErrOlder):
		f.older = cmp.Or(f.older, err)
		return nil
	}
	if f.others[day] = err; len(f.others) >= maxFailures {
		return f.all()
	}
	return nil
}

func (f *failures) all() error {
	return errors.Join(append(slices.Collect(maps.Values(f.others)), f.older)...)
}

// load reads the state of the archive after this node has become the leader.
func (t *Archive) load(ctx context.Context) error {
	if err := t.shop.clear(); err != nil {
		return err
	}
	if err := t.own(ctx); err != nil {
		return err
	}
	days, err := readDays(ctx, t.store)
	if errors.Is(err, ErrDamaged) {
		return fmt.Errorf("%w. Or delete it, and the day is written again from the events of this server", err)
	}
	if err != nil {
		return err
	}
	for _, d := range days {
		for i := range d.Files {
			if err := t.opts.Keys.Check(d.Files[i].Encryption); err != nil {
				return err
			}
		}
	}
	t.erased, t.persons = Erased{}, Persons{}
	if t.erasedV, _, err = ReadJSON(ctx, t.store, erasedKey, &t.erased); err != nil {
		return err
	}
	t.status.erased(t.erased.Erasures)
	if t.personsV, _, err = ReadJSON(ctx, t.store, personsKey, &t.persons); err != nil {
		return err
	}
	t.governed = governed{}
	if t.governed.version, _, err = ReadJSON(ctx, t.store, governanceKey, &t.governed.Governance); err != nil {
		return err
	}
	t.table = nil
	t.replaced = replacedFiles{} // sweep finds them
	t.appendedAt = time.Time{}
	t.appended = appended{}
	t.personsAt = time.Time{}
	// It is unknown how long deletions have been pending, so apply them immediately.
	t.days = days
	t.swept = time.Time{}
	t.tablesAt = time.Time{}
	t.erasedAt = t.opts.Now().Add(-t.opts.EraseWithin)
	return nil
}

// daysOf returns the days that have events or files.
func (t *Archive) daysOf(view *engine.View) []int32 {
	days := map[int32]bool{}
	for _, r := range view.Segments {
		r.Days(func(day int32, _ []segment.Section) { days[day] = true })
	}
	for day := range t.days {
		days[day] = true
	}
	return slices.Sorted(maps.Keys(days))
}

// isOver reports whether the events of a day have had time to arrive.
func (t *Archive) isOver(view *engine.View, day int32) bool {
	end := time.UnixMicro(int64(day+1) * segment.MicrosPerDay)
	wait := t.opts.Delay
	if view.DataThrough < end.UnixMicro() {
		wait += patience
	}
	return !t.opts.Now().Before(end.Add(wait))
}

// hasDeleted reports whether the files of a day can have events that were deleted in a view.
func (t *Archive) hasDeleted(view *engine.View, d *Day) bool {
	return view.Erasures() != d.Erasures && view.Erasures() != t.erased.Erasures
}

// erasingNow reports whether it is time to apply deletions to files.
func (t *Archive) erasingNow(index uint64) bool {
	now := t.opts.Now()
	if t.erased.Erasures == index {
		t.erasedAt = time.Time{}
		return false
	}
	if t.erasedAt.IsZero() {
		t.erasedAt = now
	}
	return now.Sub(t.erasedAt) >= t.opts.EraseWithin/2
}

// reconcile seals a day, removes what was deleted from its files, and merges small ones.
func (t *Archive) reconcile(ctx context.Context, day int32, erasing bool) error {
	view, err := t.events.View()
	if err != nil {
		return err
	}
	defer view.Release()
	rows, err := rowsOf(view, day)
	if err != nil {
		return fmt.Errorf("count events: %w", err)
	}
	have := t.days[day]
	if have == nil {
		if rows == 0 || !t.isOver(view, day) {
			return nil
		}
		return t.seal(ctx, view, day)
	}
	if erasing && t.hasDeleted(view, &have.Day) {
		same, err := t.same(ctx, view, day)
		if err != nil {
			return err
		}
		if !same {
			if err := t.rewrite(ctx, view, day); err != nil {
				return err
			}
			have = t.days[day]
		}
	}
	isOutdated := slices.ContainsFunc(have.Files, t.hasOtherKey) || have.mayMistakePersons(view.Erasures())
	switch {
	case rows < have.Rows && !t.hasDeleted(view, &have.Day):
		state := fmt.Sprintf("%s %d", view.Fingerprint(), rows)
		if have.refused == state {
			return ErrOlder // nothing has changed since all files were read
		}
		err := t.rewrite(ctx, view, day) // fails if the retention does not explain the difference
		if errors.Is(err, ErrOlder) {
			have.refused = state
		}
		return err
	case have.Open && t.isOver(view, day):
		return t.sealOpen(ctx, view, day, rows)
	case isOutdated && !t.upgrading && !t.hasDeleted(view, &have.Day):
		t.upgrading = true
		return t.rewrite(ctx, view, day)
	}
	if files := t.toMerge(&have.Day); files != nil {
		return t.merge(ctx, view, day, files)
	}
	return nil
}

// hasOtherKey reports whether a file is not encrypted with the key for new ones. Without such a key, files stay as they are.
func (t *Archive) hasOtherKey(f File) bool {
	return t.opts.Keys != nil && f.Encryption != t.opts.Keys.name()
}

// commit replaces the manifest of a day, and discards the files that it no longer names.
func (t *Archive) commit(ctx context.Context, day int32, d *Day, u urgency) error {
	d.Changed = stamp(t.opts.Now())
	slices.SortFunc(d.Files, func(a, b File) int { return cmp.Compare(a.Key, b.Key) })
	have := cmp.Or(t.days[day], &daily{})
	next, err := ReplaceJSON(ctx, t.store, manifestKey(day), d, have.version)
	if err != nil {
		return err
	}
	t.days[day] = &daily{Day: *d, version: next}
	t.isUnsynced = true
	for i := range have.Files {
		if f := &have.Files[i]; !d.names(f.Key) {
			t.discard(f.Key, f.Bytes, u)
		}
	}
	if t.replaced.urgentBytes >= maxUrgentBytes {
		return t.removeReplaced(ctx)
	}
	return nil
}

func (d *Day) names(key string) bool {
	return slices.ContainsFunc(d.Files, func(f File) bool { return f.Key == key })
}

// replaceErased records that a deletion was applied to all days.
func (t *Archive) replaceErased(ctx context.Context, index uint64) error {
	e := Erased{Version: ManifestVersion, Erasures: index, At: stamp(t.opts.Now())}
	version, err := ReplaceJSON(ctx, t.store, erasedKey, e, t.erasedV)
	if err != nil {
		return err
	}
	t.erased, t.erasedV = e, version
	t.status.erased(index)
	return nil
}

// eachOf downloads, verifies and reads a file.
func (t *Archive) eachOf(ctx context.Context, f *File, each func(*parquet.Event) error) error {
	return t.download(ctx, f, func(content io.ReaderAt) error { return t.opts.Keys.Parquet().Each(content, f.Bytes, each) })
}

// download calls read with a verified copy of a file.
func (t *Archive) download(ctx context.Context, f *File, read func(content io.ReaderAt) error) error {
	file, name, err := t.shop.create()
	if err != nil {
		return err
	}
	defer func() {
		_ = file.Close()
		_ = t.shop.fs.Remove(name)
	}()
	if err := Fetch(ctx, t.store, f.Key, f.Bytes, f.SHA256, io.Writer(file)); err != nil {
		return err
	}
	return read(file)
}
