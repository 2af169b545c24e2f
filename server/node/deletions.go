package node

import (
	"context"
	"errors"
	"time"

	"spoor/cluster/datadir"
	"spoor/server/core/api"
	"spoor/server/core/tasks"
)

// journalEvery is how long a deletion may be missing in the journal next to the backups.
const journalEvery = 10 * time.Second

const journalWork = "write the journal of deletions next to the backups, without which a restore would bring deleted users back"

// journalJob returns the job that writes the journal of deletions next to the backups whenever it has changed, and when the server stops.
func (b *Maintenance) journalJob() tasks.Job {
	write := func(ctx context.Context) error {
		if b.store.Log.Ready() != nil {
			return nil
		}
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTimeout)
		defer cancel()
		if err := b.writeJournal(ctx, false); !errors.Is(err, api.ErrNotLeader) { // the leader creates the secret
			return err
		}
		return nil
	}
	last := func() {
		if err := write(context.Background()); err != nil {
			b.backups.log.Warn("cannot "+journalWork, "error", err)
		}
	}
	return tasks.Job{Name: journalWork, Every: journalEvery, Run: write, Stop: last}
}

// repairJournal writes the journal next to the backups if it is damaged or missing, or if this node has applied a deletion since it
// wrote it. Otherwise it stays: another node may have written it, with deletions that this one has not received yet.
func (b *Maintenance) repairJournal(ctx context.Context) {
	if !b.journal.HasSecret() {
		return
	}
	if err := b.writeJournal(ctx, !datadir.HasJournal(b.FS, b.backups.files.Dir)); err != nil {
		b.backups.log.Warn("cannot "+journalWork, "error", err)
	}
}

// writeJournal does nothing if this node has already written the same deletions, unless force is set.
func (b *Maintenance) writeJournal(ctx context.Context, force bool) error {
	b.journaling.Lock()
	defer b.journaling.Unlock()
	last := b.store.DB.LastDeletion()
	if !force && b.journaled != nil && *b.journaled == last {
		return nil
	}
	signed, err := b.journal.Signed(ctx)
	if err == nil {
		err = datadir.WriteJournal(b.FS, b.DataDir, b.backups.files.Dir, signed)
	}
	if err == nil {
		b.journaled = &last
	}
	return err
}
