package erasures

import (
	"context"
	"sync"
	"time"

	"spoor/engine/erasure"
	"spoor/server/core/api"
	"spoor/server/core/audit"
	"spoor/server/core/docstore"
	"spoor/server/core/platform"
	"spoor/server/core/tasks"
)

// progressSpec has one document: the log index of the last deletion that has reached all other documents.
var progressSpec = docstore.Spec[uint64]{
	Kind: "erasure_progress", Noun: "progress of deletions", Limits: docstore.Limits{Documents: 1, Bytes: 100},
	NoReferences: true, NoPersonalData: true, Rebuild: docstore.RebuildNone,
}

const (
	progressName = "documents"

	copiesEvery    = 500 * time.Millisecond
	copiesMaxPause = time.Minute
	copiesTimeout  = 10 * time.Minute
)

// copies removes deleted data from where features hold it: from documents, through the log, and from each node's files and memory.
//
// The request for a deletion does that before it responds. But it can fail in between, and a restore repeats deletions without any
// request. So jobs compare the index of the last deletion with how far they have come, and do the rest. They read that index first:
// a deletion that arrives while they work leaves them behind again. A request counts as erased only when they have passed it.
type copies struct {
	env      *platform.Env
	progress *docstore.Collection[uint64]

	mu         sync.Mutex
	doneOnNode uint64 // the last deletion that all erasers of this node have passed
}

func newCopies(env *platform.Env) *copies {
	c := &copies{env: env, progress: docstore.Open(env.Documents, &progressSpec)}
	env.Tasks.OnLeader(tasks.Job{Name: "erase from documents", Every: copiesEvery, MaxPause: copiesMaxPause, Run: func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, copiesTimeout)
		defer cancel()
		return c.eraseFromDocuments(ctx, "")
	}})
	env.Tasks.OnEveryNode(tasks.Job{Name: "erase all copies yet", Every: copiesEvery, Run: c.eraseOnThisNode})
	return c
}

// eraseNow does the work of the jobs for a request. They report what fails, and try again.
func (c *copies) eraseNow(r *api.Request) {
	_ = c.eraseFromDocuments(r.Context, r.Caller)
	_ = c.eraseOnThisNode(r.Context)
}

func (c *copies) eraseFromDocuments(ctx context.Context, by string) error {
	if c.env.Store.DB.LastDeletion() == c.progress.Value(progressName) {
		return nil
	}
	return c.progress.Update(audit.Without(ctx), progressName, func(done *uint64) error {
		last := c.env.Store.DB.LastDeletion()
		if last == *done {
			return nil
		}
		*done = last
		changed, err := c.env.Documents.Erase(ctx, docstore.Erasure{DB: c.env.Store.DB, Now: c.env.Now(), By: by})
		if err != nil || changed == 0 {
			return err
		}
		return c.env.Store.Log.Checkpoint(ctx) // replaces the file that has the old documents
	})
}

func (c *copies) eraseOnThisNode(context.Context) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	last := c.env.Store.DB.LastDeletion()
	if last == c.doneOnNode {
		return nil
	}
	if err := c.env.Erase(last); err != nil {
		return err
	}
	c.doneOnNode = last
	return nil
}

// areInDocuments reports whether documents may still have data of a request.
func (c *copies) areInDocuments(r *erasure.Record) bool {
	done := c.progress.Value(progressName)
	if r.Index <= done {
		return false
	}
	return c.env.Store.DB.LastDeletion() != done // otherwise, the request has deleted nothing
}
