package node

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/google/uuid"

	"spoor/engine/objstore"
	"spoor/internal/encrypted"
	"spoor/internal/vfs"
	"spoor/server/archive"
	"spoor/server/archive/engines"
	"spoor/server/archive/exports"
	"spoor/server/core/jobs"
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
func (c *ArchiveConfig) open(node Config, fsys vfs.FS, back *Backend) *archiveWriter {
	if c.Store == nil {
		return nil
	}
	w := &archiveWriter{jobs: jobs.New(time.Now)}
	w.archive = archive.New(c.Store, back, archive.Options{
		FS:          fsys,
		Store:       back.storeID,
		Restored:    back.replaceStoreID,
		Governs:     back,
		Erasures:    back.Erasures,
		Leads:       back.Leads,
		Dir:         filepath.Join(node.DataDir, archiveWorkDir),
		Interval:    c.Interval,
		Delay:       c.Delay,
		EraseWithin: node.EraseWithin,
		Adopt:       c.Adopt,
		Keys:        c.Keys,
		Logger:      node.Logger,
	})
	w.exports = exports.New(c.Store, back, exports.Options{
		FS:          fsys,
		Mine:        func() bool { return back.Leads() && w.archive.Healthy() },
		Leads:       back.Leads,
		Jobs:        w.jobs,
		Dir:         filepath.Join(node.DataDir, exportsWorkDir),
		EraseWithin: node.EraseWithin,
		Logger:      node.Logger,
	})
	back.router = &engines.Router{
		Store: back.db, Native: back.query, Archive: w.archive, Files: c.Store, Endpoint: c.Endpoint, Now: back.now, Logger: node.Logger,
	}
	dir := filepath.Join(node.DataDir, enginesWorkDir)
	if err := os.RemoveAll(dir); err != nil { // left by a crash
		node.Logger.Warn("cannot delete temporary files", "error", err)
	}
	if _, isEncrypted := fsys.(*encrypted.FS); !isEncrypted && c.Keys == nil {
		back.router.Dir = dir
	}
	return w
}

func (w *archiveWriter) run(ctx context.Context) {
	var running sync.WaitGroup
	running.Go(func() { w.exports.Run(ctx) })
	w.archive.Run(ctx)
	running.Wait()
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

// The document with the ID of the store, which all of its nodes share.
const (
	storeIDKind = "rawtier"
	storeIDName = "store"
)

// storeID returns the ID of the store. The first leader with an archive creates it.
func (b *Backend) storeID(ctx context.Context) (string, error) {
	if d, ok := b.Document(storeIDKind, storeIDName); ok {
		return string(d.Value), nil
	}
	if _, err := b.PutDocument(ctx, storeIDKind, storeIDName, []byte(uuid.NewString())); err != nil {
		return "", fmt.Errorf("create the ID of the store: %w", err)
	}
	d, _ := b.Document(storeIDKind, storeIDName)
	return string(d.Value), nil
}

// replaceStoreID gives the store another ID if its log has not reached an index.
func (b *Backend) replaceStoreID(ctx context.Context, index uint64) error {
	id, err := b.storeID(ctx)
	if err != nil {
		return err
	}
	// A new leader may not have applied its whole log yet. A new entry comes after all of it.
	next, err := b.PutDocument(ctx, storeIDKind, storeIDName, []byte(id))
	if err == nil && next <= index {
		_, err = b.PutDocument(ctx, storeIDKind, storeIDName, []byte(uuid.NewString()))
	}
	return err
}
