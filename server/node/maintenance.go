package node

import (
	"context"
	"sync"

	"spoor/cluster"
	"spoor/cluster/datadir"
	"spoor/engine"
	"spoor/internal/vfs"
	"spoor/server/access/erasures"
	"spoor/server/core/store"
	"spoor/server/operations"
)

// Maintenance works on the files of a node: it flushes, compacts, verifies and backs them up. It implements
// operations.Maintenance. Set the exported fields before its first use.
type Maintenance struct {
	FS      vfs.FS // for DataDir and backups; default: the operating system's
	DataDir string // for Grep; "" if the data is in memory

	store      *store.Store
	journal    *erasures.Journal
	journaling sync.Mutex      // held while the journal is copied to the backups
	journaled  *uint64         // log index of the last deletion in that copy; nil before the first one
	backups    *backupErasures // nil without BackupDir
}

// NewMaintenance returns the maintenance of a store.
func NewMaintenance(s *store.Store) *Maintenance {
	return &Maintenance{FS: vfs.OS(), store: s, journal: erasures.OpenJournal(s)}
}

// Flush implements operations.Maintenance.
func (b *Maintenance) Flush(ctx context.Context) error { return b.store.Log.Checkpoint(ctx) }

// Compact implements operations.Maintenance.
func (b *Maintenance) Compact(ctx context.Context) error {
	if err := b.store.DB.Compact(ctx); err != nil {
		return err
	}
	if err := b.store.Log.CutLog(ctx); err != nil || b.backups == nil {
		return err
	}
	return b.backups.erase(ctx, true)
}

// Backup implements operations.Maintenance.
func (b *Maintenance) Backup(ctx context.Context, name string, progress engine.Progress) (*datadir.BackupReport, error) {
	if b.backups == nil {
		return nil, operations.ErrNoBackupDir
	}
	return b.backups.writeAll(ctx, name, progress)
}

// Verify implements operations.Maintenance.
func (b *Maintenance) Verify(ctx context.Context, progress engine.Progress) (*datadir.Report, error) {
	store, err := b.store.DB.Verify(ctx, progress)
	if err != nil {
		return nil, err
	}
	report := &datadir.Report{Report: *store}
	report.FirstIndex, report.LastIndex, err = b.store.Log.Verify(ctx)
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	if err != nil {
		report.Problems = append(report.Problems, engine.Problem{File: cluster.LogDir, Text: err.Error()})
	}
	return report, nil
}

// Grep implements operations.Maintenance.
func (b *Maintenance) Grep(ctx context.Context, needles []string, progress engine.Progress) (*datadir.Found, error) {
	if b.DataDir == "" {
		return nil, operations.ErrNoDataDir
	}
	return datadir.GrepInUse(ctx, b.FS, b.DataDir, b.store.DB.EachObject, needles, progress)
}
