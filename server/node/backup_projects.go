package node

import (
	"context"
	"errors"
	"time"

	"spoor/cluster/datadir"
	"spoor/engine"
)

// backupCatchUp is how long a backup waits for the writes that the leader of a project has confirmed.
const backupCatchUp = 5 * time.Second

// backUp writes the part of a project in a backup of the server.
func (p *projects) backUp(ctx context.Context, project, backup string, progress engine.Progress) (*engine.BackupReport, error) {
	p.changing.Lock() // so that the project is not deleted meanwhile
	defer p.changing.Unlock()
	running := p.find(project)
	if running == nil {
		return nil, errors.New("it is starting, or could not start; the log of the server says more")
	}
	n := running.node
	wait, cancel := context.WithTimeout(ctx, backupCatchUp)
	defer cancel()
	if index, err := n.raft.ReadIndex(wait); err == nil { // without a leader, a backup of what is here is better than none
		_ = n.raft.WaitApplied(wait, index)
	}
	return n.maintenance.backups.write(ctx, datadir.PartName(backup), progress)
}
