package node

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/google/uuid"

	"spoor/engine/objstore"
	"spoor/internal/encrypted"
	"spoor/internal/vfs"
	"spoor/server/analytics/queries"
	"spoor/server/archive"
	"spoor/server/archive/engines"
	"spoor/server/archive/exports"
	"spoor/server/core/docstore"
	"spoor/server/core/jobs"
	"spoor/server/delivery/export"
)

// ArchiveConfig configures the Parquet archive, and the segments that are moved to object storage.
type ArchiveConfig struct {
	Store objstore.Store // nil: no archive
	// Endpoint is that of Store, if it is S3-compatible.
	Endpoint string
	// OpenProject opens the store for the archive of another project; nil: only the default one has an archive.
	OpenProject func(name string) (objstore.Store, error)
	// Keys encrypt new files; nil: they are not encrypted.
	Keys *archive.Keys
	// Interval is how often new events are added; 0: archive.DefaultInterval.
	Interval time.Duration
	// Delay is how long after its end a day is sealed. Later events go to further files.
	Delay time.Duration
	// Adopt continues the archive of another store, after its events were replayed into this one.
	Adopt bool
	// CacheBytes is the disk space for blocks of segments that are in object storage only.
	CacheBytes int64
}

// Subdirectories of the data directory for files that are being written.
const (
	archiveWorkDir = "rawtier"
	exportsWorkDir = "exports"
	enginesWorkDir = "engines"
)

// archiveWriter writes the archive and its exports.
type archiveWriter struct {
	archive *archive.Archive
	exports *exports.Exports
	jobs    *jobs.Jobs
}

// ofProject returns the configuration for another project.
func (c *ArchiveConfig) ofProject(name string) (ArchiveConfig, error) {
	if c.Store == nil || c.OpenProject == nil {
		return ArchiveConfig{}, nil
	}
	store, err := c.OpenProject(name)
	if err != nil {
		return ArchiveConfig{}, fmt.Errorf("open the archive of project %s: %w", name, err)
	}
	return ArchiveConfig{Store: store, Endpoint: c.Endpoint, Interval: c.Interval, Delay: c.Delay, Keys: c.Keys, CacheBytes: c.CacheBytes / projectCacheShare}, nil
}

// open returns nil without an archive.
func (c *ArchiveConfig) open(node Config, fsys vfs.FS, runner *queries.Runner) *archiveWriter {
	if c.Store == nil {
		return nil
	}
	w := &archiveWriter{jobs: jobs.New(time.Now)}
	from, events := runner.Store, export.NewEvents(runner)
	identity := storeIdentity{docstore.Open(from.Documents, &storeIDSpec)}
	w.archive = archive.New(c.Store, events, archive.Options{
		FS:          fsys,
		Store:       identity.get,
		Restored:    identity.replace,
		Settings:    from,
		Erasures:    from.DB.Erasures,
		Leads:       from.Leads,
		Dir:         filepath.Join(node.DataDir, archiveWorkDir),
		Interval:    c.Interval,
		Delay:       c.Delay,
		EraseWithin: node.EraseWithin,
		Adopt:       c.Adopt,
		Keys:        c.Keys,
		Logger:      node.Logger,
	})
	w.exports = exports.New(c.Store, from, events, exports.Options{
		FS:          fsys,
		Mine:        func() bool { return from.Leads() && w.archive.Healthy() },
		Leads:       from.Leads,
		Jobs:        w.jobs,
		Dir:         filepath.Join(node.DataDir, exportsWorkDir),
		EraseWithin: node.EraseWithin,
		Logger:      node.Logger,
	})
	router := &engines.Router{
		Store: from.DB, Native: runner.Engine, Archive: w.archive, Files: c.Store, Endpoint: c.Endpoint, Now: from.Now, Logger: node.Logger,
	}
	dir := filepath.Join(node.DataDir, enginesWorkDir)
	if err := os.RemoveAll(dir); err != nil { // left by a crash
		node.Logger.Warn("cannot delete temporary files", "error", err)
	}
	if _, isEncrypted := fsys.(*encrypted.FS); !isEncrypted && c.Keys == nil {
		router.Dir = dir
	}
	runner.Route = router.Run
	return w
}

// offloadOptions lets the engine move segments to object storage, encrypted like fsys. A day is moved only after it was sealed in the archive.
func (c *ArchiveConfig) offloadOptions(fsys vfs.FS) objstore.OffloadOptions {
	if c.Store == nil {
		return objstore.OffloadOptions{}
	}
	archived := map[int32]bool{} // by day; used by one goroutine at a time
	isArchived := func(ctx context.Context, day int32) (bool, error) {
		if archived[day] {
			return true, nil
		}
		sealed, err := archive.Sealed(ctx, c.Store, day)
		if err != nil {
			return false, err
		}
		archived[day] = sealed
		return sealed, nil
	}
	store := objstore.ForSegments(c.Store)
	if e, ok := fsys.(*encrypted.FS); ok {
		store = objstore.EncryptedSegments(store, e.SharedKeys())
	}
	return objstore.OffloadOptions{Store: store, CacheBytes: c.CacheBytes, Held: isArchived}
}

// storeIDSpec has the ID of the store, which all of its nodes share. A rebuilt server is another store.
var storeIDSpec = docstore.Spec[[]byte]{
	Kind: "rawtier", Noun: "ID of the store", Limits: docstore.Limits{Documents: 1, Bytes: 100},
	NoReferences: true, NoPersonalData: true, Rebuild: docstore.RebuildNone,
}

const storeIDName = "store"

// storeIdentity tells the archive which store writes to it.
type storeIdentity struct{ ids *docstore.Collection[[]byte] }

// get returns the ID of the store. The first leader with an archive creates it.
func (s storeIdentity) get(ctx context.Context) (string, error) {
	id, err := s.ids.GetOrCreate(ctx, storeIDName, func() ([]byte, error) { return []byte(uuid.NewString()), nil })
	if err != nil {
		return "", fmt.Errorf("create the ID of the store: %w", err)
	}
	return string(id), nil
}

// replace gives the store another ID if its log has not reached an index.
func (s storeIdentity) replace(ctx context.Context, index uint64) error {
	id, err := s.get(ctx)
	if err != nil {
		return err
	}
	// A new leader may not have applied its whole log yet. A new entry comes after all of it.
	next, err := s.ids.Put(ctx, storeIDName, new([]byte(id)))
	if err == nil && next <= index {
		_, err = s.ids.Put(ctx, storeIDName, new([]byte(uuid.NewString())))
	}
	return err
}
