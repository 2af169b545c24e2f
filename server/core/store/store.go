// Package store connects the features of a server with the layers below: writes become entries of the replicated log, and reads go
// to the engine that has applied them.
package store

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"sync/atomic"
	"time"

	"spoor/engine"
	enginelog "spoor/engine/audit"
	"spoor/engine/person"
	"spoor/server/core/api"
	"spoor/server/core/audit"
	"spoor/server/core/docstore"
)

// Log commits log entries. Its errors are those of package api.
type Log interface {
	// Propose returns when the entry is committed and applied, with the result of applying it.
	Propose(ctx context.Context, data []byte) (result engine.Result, index uint64, err error)
	// ProposeInOrder is Propose, and calls prepare, which may change data, in the order of the log.
	ProposeInOrder(ctx context.Context, data []byte, prepare func()) (result engine.Result, index uint64, err error)
	// Ready returns nil as soon as the log takes entries.
	Ready() error
	Cluster() ClusterStatus
	// Checkpoint writes everything that was applied to segment files.
	Checkpoint(ctx context.Context) error
	// CutLog is like Checkpoint, and removes earlier entries from the disk.
	CutLog(ctx context.Context) error
	// Verify reads the whole log and returns its first and last index.
	Verify(ctx context.Context) (first, last uint64, err error)
}

// ClusterStatus is the cluster as this node sees it.
type ClusterStatus struct {
	Node    string   `json:"node"`
	Role    string   `json:"role"` // leader, follower or candidate
	Leader  string   `json:"leader"`
	Term    uint64   `json:"term"`
	Commit  uint64   `json:"commit_index"`
	Members []Member `json:"members"`
}

// Member is one node of a cluster.
type Member struct {
	ID      string `json:"id"`
	Address string `json:"address"`
	Voter   bool   `json:"voter"`
}

// Store commits entries to the log of one node, and gives access to the database that applies them.
type Store struct {
	// MemoryLimit is that of the whole process in bytes, or 0 if there is none.
	MemoryLimit int64

	Log       Log
	DB        *engine.DB // for reading; only the log changes it
	Documents *docstore.Store
	Now       func() time.Time
	// CheckVersion returns an error if a node of the cluster is too old for an entry; nil: none is. Set it before the first use.
	CheckVersion func(entry []byte) error
	// Guard returns the guard for events and identify calls, which follows from the policy. Set it before the first use.
	Guard func() *person.Guard
	// TraitQuota returns the quota for the identify calls of clients, which follows from the policy. Set it before the first use.
	TraitQuota func() person.Quota

	noAuditUntil atomic.Int64 // nodes are too old for the audit log, in nanoseconds since the Unix epoch
}

// New returns the store of a node. now is the clock for the receipt of events and for relative times in queries.
func New(log Log, db *engine.DB, now func() time.Time) *Store {
	s := &Store{Log: log, DB: db, Now: now, Guard: func() *person.Guard { return &person.Guard{} }}
	s.Documents = docstore.New(db, s.commitDocument)
	return s
}

// AppendGuard appends what comes before an entry of events or identify calls: the guard, or nothing while a node is too old for it.
func (s *Store) AppendGuard(dst []byte) []byte {
	guarded := engine.AppendGuard(dst, s.Guard())
	if !s.Supports(guarded[len(dst):]) {
		return dst
	}
	return guarded
}

// Quota returns what comes before an entry of identify calls, and before its guard: the quota, or nothing while a node is too old for it.
func (s *Store) Quota(q person.Quota) []byte {
	if entry := engine.AppendQuota(nil, &q); s.Supports(entry) {
		return entry
	}
	return nil
}

// Supports reports whether all nodes know an entry, of which the beginning is enough.
func (s *Store) Supports(entry []byte) bool {
	return s.CheckVersion == nil || s.CheckVersion(entry) == nil
}

// maxStall is how long Apply may wait for the disk before the node stops saying that it is ready.
const maxStall = 3 * time.Second

// CheckWrites returns an error while writes are stalled.
func (s *Store) CheckWrites() error {
	if stalled := s.DB.Stalled(); stalled >= maxStall {
		return fmt.Errorf("writes have been waiting for a flush or compaction for %s", stalled.Round(time.Second))
	}
	return nil
}

// Leads reports whether this node is ready and the leader of its cluster.
func (s *Store) Leads() bool {
	c := s.Log.Cluster()
	return s.Log.Ready() == nil && c.Leader == c.Node
}

// Propose commits an entry. If applying it results in an error, that is the error.
//
// If the context has a record for the audit log, the entry takes it along.
func (s *Store) Propose(ctx context.Context, entry []byte) (result engine.Result, index uint64, err error) {
	pending := audit.Of(ctx)
	records := pending.Take()
	if records == nil {
		return s.ProposeWith(ctx, entry, s.Log.Propose)
	}
	result, index, err = s.proposeAudited(ctx, engine.AuditedEntry(0, records, entry))
	pending.Stored(err == nil)
	if errors.Is(err, api.ErrOldNodes) { // the record is written when all nodes are upgraded
		return s.ProposeWith(ctx, entry, s.Log.Propose)
	}
	return result, index, err
}

// AppendAudit implements audit.Store.
func (s *Store) AppendAudit(ctx context.Context, first uint64, records []enginelog.Record) error {
	_, _, err := s.proposeAudited(ctx, engine.AuditedEntry(first, records, nil))
	return err
}

// oldNodesPause is how long entries for the audit log fail at once after the log has refused one because of
// old nodes. Otherwise each change would wait for the log's attempts during an upgrade.
const oldNodesPause = 10 * time.Second

func (s *Store) proposeAudited(ctx context.Context, entry []byte) (result engine.Result, index uint64, err error) {
	if s.Now().UnixNano() < s.noAuditUntil.Load() {
		return result, 0, api.ErrOldNodes
	}
	result, index, err = s.ProposeWith(ctx, entry, s.Log.Propose)
	if errors.Is(err, api.ErrOldNodes) {
		s.noAuditUntil.Store(s.Now().Add(oldNodesPause).UnixNano())
	}
	return result, index, err
}

// ProposeFunc is a way to commit an entry, such as Log.Propose.
type ProposeFunc func(ctx context.Context, entry []byte) (result engine.Result, index uint64, err error)

// ProposeWith commits an entry without an audit record.
func (s *Store) ProposeWith(ctx context.Context, entry []byte, propose ProposeFunc) (result engine.Result, index uint64, err error) {
	if s.DB.DiskFull() {
		return result, 0, fmt.Errorf("%w: recent events fill the memory and cannot be written to files",
			api.ErrDiskFull)
	}
	result, index, err = propose(ctx, entry)
	if err == nil {
		err = result.Err
	}
	return result, index, err
}

// AuditLog implements audit.Store.
func (s *Store) AuditLog() *enginelog.Store { return s.DB.AuditLog() }

// EachUser implements audit.Store.
func (s *Store) EachUser(f func(id []byte) bool) {
	identity := s.DB.Identity()
	for number := range uint32(identity.Persons()) {
		userID, anonymousIDs := identity.IDs(number, math.MaxInt)
		if userID != nil && !f(userID) {
			return
		}
		for _, id := range anonymousIDs {
			if !f(id) {
				return
			}
		}
	}
}

// commitDocument implements docstore.Commit.
func (s *Store) commitDocument(ctx context.Context, change docstore.Change) (index uint64, err error) {
	if change.Internal {
		ctx = audit.Without(ctx)
	}
	before, _ := s.DB.Document(change.Kind, change.Name)
	audit.Of(ctx).Replaces(change.Kind, change.Name, before.Value, change.Value)

	// While a node is too old for conditions, the change has none: the caller has just read the version on the leader, which is
	// all that older nodes check.
	entry := engine.IfEntry(change.Replaces, change.Entry())
	if !s.Supports(entry) {
		entry = change.Entry()
	}
	_, index, err = s.Propose(ctx, entry)
	switch {
	case errors.Is(err, engine.ErrDocumentChanged):
		return 0, api.ErrConflict
	case errors.Is(err, engine.ErrTooManyDocuments):
		return 0, api.Fail(http.StatusConflict, "too_many_documents", "the server has %d documents, which is the limit; delete saved queries, dashboards or keys",
			engine.MaxDocuments)
	}
	return index, err
}

// Gauges returns the metrics of the log and the database, by name.
func (s *Store) Gauges() map[string]func() float64 {
	return map[string]func() float64{
		"spoor_applied_index":           func() float64 { return float64(s.DB.AppliedIndex()) },
		"spoor_durable_index":           func() float64 { return float64(s.DB.DurableIndex()) },
		"spoor_commit_index":            func() float64 { return float64(s.Log.Cluster().Commit) },
		"spoor_cluster_term":            func() float64 { return float64(s.Log.Cluster().Term) },
		"spoor_cluster_members":         func() float64 { return float64(len(s.Log.Cluster().Members)) },
		"spoor_person_limit_used_ratio": s.DB.PersonLimitUsed,
		"spoor_dead_letters":            func() float64 { n, _, _ := s.DB.DeadLetters().Len(); return float64(n) },
		"spoor_dead_letter_bytes":       func() float64 { _, bytes, _ := s.DB.DeadLetters().Len(); return float64(bytes) },
	}
}
