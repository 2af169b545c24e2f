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
)

// Options configure an Archive. Zero values have defaults.
type Options struct {
	// Store returns the id of the store, which is the same on all nodes.
	Store func(ctx context.Context) (string, error)
	// Governs gives access to the settings of the store. If nil, the archive does not contain them.
	Governs Governs
	// Erasures returns the applied deletions. If nil, all files are compared after each deletion.
	Erasures func() ([]erasure.Record, error)
	// Leads reports whether this node is the leader; only the leader writes.
	Leads func() bool
	FS    vfs.FS // for temporary files; default: the operating system's
	Dir   string // for temporary files; it is emptied
	// Delay is how long to wait for late events after a day ends. Default: 6 h.
	Delay time.Duration
	// EraseWithin is the maximum time until deleted data is removed from files. Default: 24 h.
	// Removal starts after half of it.
	EraseWithin time.Duration
	// LateEvery is how long late events are collected before they are written. Default: one hour.
	LateEvery time.Duration
	// Every is the time between rounds. Default: one minute.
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
	for _, d := range []struct {
		value *time.Duration
		def   time.Duration
	}{{&o.Delay, 6 * time.Hour}, {&o.EraseWithin, 24 * time.Hour}, {&o.LateEvery, time.Hour}, {&o.Every, time.Minute}} {
		if *d.value == 0 {
			*d.value = d.def
		}
	}
	if o.MinRows == 0 {
		o.MinRows = DefaultMinRows
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
}

const (
	// patience is how long to wait for newer events: a day is archived when later events have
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
	days          map[int32]*daily
	table         *lakehouse.Table // nil if it must be read again
	replaced      []string         // keys of files that no manifest names any more
	replacedBytes int64
	erased        Erased
	erasedV       string
	persons       Persons
	personsV      string
	governed      governed
	erasedSeen    uint64    // latest known deletion,
	erasedAt      time.Time // and when it was first seen
	swept         time.Time
	tablesAt      time.Time // when the derived tables were up to date
	wrote         bool      // whether a day was written after the identity graph
	encrypting    bool      // whether a day was encrypted in this round; others wait for the next one
}

// daily is a manifest in the store.
type daily struct {
	Day
	version string
	lateAt  time.Time // when late events were last written
	refused string    // state of the store in which rows were missing without an explanation
}

// New returns the archive of a store. Run writes it.
func New(store objstore.Store, events Events, opts Options) *Archive {
	opts.setDefaults()
	return &Archive{opts: opts, store: store, events: events, shop: &workshop{fs: opts.FS, dir: opts.Dir, keys: opts.Keys}}
}

// Run writes the archive until ctx is canceled. Failures are logged, shown by Status and retried.
func (t *Archive) Run(ctx context.Context) {
	pause := t.opts.Every
	for {
		err := t.Round(ctx)
		switch {
		case ctx.Err() != nil:
			return
		case err != nil:
			t.opts.Logger.Error("cannot write the archive; retrying", "place", t.store.String(), "error", err)
			pause = min(2*pause, maxBackoff)
		case !t.leading():
			pause = min(t.opts.Every, followEvery)
		default:
			pause = t.opts.Every
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		}
	}
}

// Round does what is due. Run and tests call it.
func (t *Archive) Round(ctx context.Context) error {
	if !t.opts.Leads() {
		t.days = nil
		t.status.follow()
		return nil
	}
	err := t.round(ctx)
	if errors.Is(err, objstore.ErrChanged) {
		t.days = nil // another node was the leader; read what it did
	}
	t.status.ended(t, t.opts.Now(), err)
	return err
}

func (t *Archive) round(ctx context.Context) error {
	t.encrypting = false
	if t.days == nil {
		if err := t.load(ctx); err != nil {
			return err
		}
	}
	if t.table == nil {
		if err := t.syncTable(ctx); err != nil {
			return err
		}
	}
	view, err := t.events.View()
	if err != nil {
		return err
	}
	due := t.due(view)
	index := view.Erasures()
	through := view.DataThrough
	empty := view.Empty()
	view.Release()
	if empty && len(t.days) > 0 {
		return fmt.Errorf("the store is empty: %w", ErrOlder)
	}
	erasing := t.erasingNow(index)
	var failures []error
	var stopped error
	older := t.writeGovernance(ctx, erasing) // first, because restored stores must reject deleted users from now on
	if older != nil && !errors.Is(older, ErrOlder) {
		return older
	}
	for _, day := range due {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := t.reconcile(ctx, day, through, erasing); err != nil {
			if errors.Is(err, objstore.ErrChanged) || ctx.Err() != nil {
				return err
			}
			if errors.Is(err, objstore.ErrDenied) || errors.Is(err, objstore.ErrFull) {
				stopped = err
				break
			}
			switch {
			case errors.Is(err, ErrOlder):
				older = cmp.Or(older, err) // only this day failed; continue with the others
			default:
				failures = append(failures, err)
			}
			if len(failures) >= maxFailures {
				break
			}
		}
	}
	if err := t.removeReplaced(ctx); err != nil || stopped != nil {
		return cmp.Or(stopped, err)
	}
	if err := errors.Join(append(failures, older)...); err != nil {
		return err
	}
	if err := t.writePersons(ctx, erasing); err != nil {
		return err
	}
	if err := t.writeTables(ctx, erasing); err != nil {
		return err
	}
	if erasing && t.erased.Erasures != index {
		if err := t.replaceErased(ctx, index); err != nil {
			return err
		}
	}
	if now := t.opts.Now(); now.Sub(t.swept) >= sweepEvery || now.Before(t.swept) {
		if err := t.sweep(ctx); err != nil {
			return err
		}
		t.swept = now
	}
	return nil
}

// maxFailures is the number of failed days that ends a round.
const maxFailures = 3

// load reads the state of the archive after this node has become the leader.
func (t *Archive) load(ctx context.Context) error {
	if err := t.shop.clear(); err != nil {
		return err
	}
	if err := t.own(ctx); err != nil {
		return err
	}
	days := map[int32]*daily{}
	err := t.store.List(ctx, manifestDir+"date=", func(o objstore.Object) error {
		d := &daily{}
		var found bool
		var err error
		if d.version, found, err = readJSON(ctx, t.store, o.Key, &d.Day); err != nil || !found {
			return err
		}
		for i := range d.Files {
			if err := t.opts.Keys.Check(d.Files[i].Encryption); err != nil {
				return err
			}
		}
		day, err := d.day()
		days[day] = d
		return err
	})
	if err != nil {
		return err
	}
	t.erased, t.persons = Erased{}, Persons{}
	if t.erasedV, _, err = readJSON(ctx, t.store, erasedKey, &t.erased); err != nil {
		return err
	}
	if t.personsV, _, err = readJSON(ctx, t.store, personsKey, &t.persons); err != nil {
		return err
	}
	t.governed = governed{}
	if t.governed.version, _, err = readJSON(ctx, t.store, governanceKey, &t.governed.Governance); err != nil {
		return err
	}
	t.table = nil
	t.replaced, t.replacedBytes = nil, 0 // sweep finds them
	// It is unknown how long deletions have been pending, so apply them immediately.
	t.days = days
	t.swept = time.Time{}
	t.tablesAt = time.Time{}
	t.erasedAt = t.opts.Now().Add(-t.opts.EraseWithin)
	return nil
}

// due returns the days that are over or have files.
func (t *Archive) due(view *engine.View) []int32 {
	over := map[int32]bool{}
	last := segment.Day(t.opts.Now().Add(-t.opts.Delay).UnixMicro()) - 1
	for _, r := range view.Segments {
		r.Days(func(day int32, _ []segment.Section) {
			if day <= last {
				over[day] = true
			}
		})
	}
	for day := range t.days {
		over[day] = true
	}
	return slices.Sorted(maps.Keys(over))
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
	t.erasedSeen = index
	return now.Sub(t.erasedAt) >= t.opts.EraseWithin/2
}

// reconcile updates the files of a day to match the store.
func (t *Archive) reconcile(ctx context.Context, day int32, through int64, erasing bool) error {
	view, err := t.events.View()
	if err != nil {
		return err
	}
	defer view.Release()
	rows, err := rowsOf(view, day)
	if err != nil {
		return fmt.Errorf("count events of %s: %w", dayName(day), err)
	}
	if err := t.reconcileWith(ctx, view, day, rows, through, erasing); err != nil {
		return fmt.Errorf("write %s to the archive: %w", dayName(day), err)
	}
	return nil
}

func (t *Archive) reconcileWith(ctx context.Context, view *engine.View, day int32, rows, through int64,
	erasing bool,
) error {
	have := t.days[day]
	now := t.opts.Now()
	end := time.UnixMicro(int64(day+1) * segment.MicrosPerDay)
	switch {
	case have == nil && (rows == 0 || through < end.UnixMicro() && now.Before(end.Add(t.opts.Delay+patience))):
		return nil
	case have == nil:
		t.tablesAt = time.Time{}
		return t.seal(ctx, view, day)
	case view.Erasures() != have.Erasures && view.Erasures() != t.erased.Erasures:
		if !erasing {
			return nil
		}
		same, err := t.same(ctx, view, day)
		if err != nil || same {
			return err
		}
		return t.rewrite(ctx, view, day)
	case rows < have.Rows:
		state := fmt.Sprintf("%s %d", view.Fingerprint(), rows)
		if have.refused == state {
			return ErrOlder // nothing has changed since all files were read
		}
		err := t.rewrite(ctx, view, day) // fails if the retention does not explain the difference
		if errors.Is(err, ErrOlder) {
			have.refused = state
		}
		return err
	case rows == have.Rows && !t.encrypting && (slices.ContainsFunc(have.Files, t.hasOtherKey) || have.mayMistakePersons(view.Erasures())):
		t.encrypting = true
		return t.rewrite(ctx, view, day)
	case rows > have.Rows && now.Sub(have.lateAt) >= t.opts.LateEvery:
		have.lateAt = now
		ok, err := t.late(ctx, view, day, rows)
		if err == nil && !ok {
			err = t.rewrite(ctx, view, day)
		}
		if err != nil {
			return err
		}
		if count := len(slices.DeleteFunc(slices.Clone(t.days[day].Files),
			func(f File) bool { return !f.Late })); count > maxLateFiles {
			return t.mergeLate(ctx, view, day)
		}
	}
	return nil
}

// hasOtherKey reports whether a file is not encrypted with the key for new ones. Without such a key, files stay as they are.
func (t *Archive) hasOtherKey(f File) bool {
	return t.opts.Keys != nil && f.Encryption != t.opts.Keys.name()
}

// commit replaces the manifest of a day. Files that it no longer names are deleted at the end of the
// round.
func (t *Archive) commit(ctx context.Context, day int32, d *Day) error {
	d.Changed = stamp(t.opts.Now())
	slices.SortFunc(d.Files, func(a, b File) int {
		if a.Key < b.Key {
			return -1
		}
		return 1
	})
	version, lateAt := "", time.Time{}
	var old []File
	if have := t.days[day]; have != nil {
		version = have.version
		old = have.Files
		lateAt = have.lateAt
	}
	next, err := replaceJSON(ctx, t.store, manifestKey(day), d, version)
	if err != nil {
		return err
	}
	t.days[day] = &daily{Day: *d, version: next, lateAt: lateAt}
	t.wrote = true
	t.opts.Logger.Info("day written to the archive", "date", d.Date, "files", len(d.Files), "events", d.Rows)
	t.replaced = slices.DeleteFunc(t.replaced, d.names) // equal content has the same key
	for i := range old {
		if !d.names(old[i].Key) {
			t.replaced = append(t.replaced, old[i].Key)
			t.replacedBytes += old[i].Bytes
		}
	}
	switch {
	case len(t.replaced) == 0:
		return t.syncTable(ctx)
	case t.replacedBytes >= maxReplacedBytes:
		return t.removeReplaced(ctx)
	}
	return nil
}

// maxReplacedBytes is the size of replaced files that are kept until the end of a round.
const maxReplacedBytes = 4 << 30

// removeReplaced deletes replaced files after the Iceberg table no longer refers to them. This
// happens once a round, because it makes the queries fail that are reading the table.
func (t *Archive) removeReplaced(ctx context.Context) error {
	if len(t.replaced) == 0 {
		return nil
	}
	synced := t.syncTable(ctx)
	if synced != nil && !errors.Is(synced, objstore.ErrFull) { // without space, deleting is all that helps
		return synced
	}
	if err := t.remove(ctx, t.replaced); err != nil {
		return err
	}
	t.replaced, t.replacedBytes = nil, 0
	return synced
}

func (d *Day) names(key string) bool {
	return slices.ContainsFunc(d.Files, func(f File) bool { return f.Key == key })
}

// replaceErased records that a deletion was applied to all days.
func (t *Archive) replaceErased(ctx context.Context, index uint64) error {
	e := Erased{Version: manifestVersion, Erasures: index, At: stamp(t.opts.Now())}
	version, err := replaceJSON(ctx, t.store, erasedKey, e, t.erasedV)
	if err != nil {
		return err
	}
	t.erased, t.erasedV = e, version
	return nil
}

// eachOf downloads, verifies and reads a file.
func (t *Archive) eachOf(ctx context.Context, f *File, each func(*parquet.Event) error) error {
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
	return t.opts.Keys.Parquet().Each(file, f.Bytes, each)
}
