package node

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"spoor/cluster"
	"spoor/cluster/datadir"
	"spoor/engine"
	enginelog "spoor/engine/audit"
	"spoor/engine/query"
	"spoor/engine/query/feature"
	"spoor/engine/query/parser"
	"spoor/engine/query/sql"
	"spoor/internal/vfs"
	"spoor/server"
	"spoor/server/archive/engines"
	"spoor/server/core/api"
	"spoor/server/core/audit"
)

// Log commits log entries. Its errors are those of package server.
type Log interface {
	// Propose returns when the entry is committed and applied, with the result of applying it.
	Propose(ctx context.Context, data []byte) (result engine.Result, index uint64, err error)
	// ProposeInOrder is Propose, and calls prepare, which may change data, in the order of the log.
	ProposeInOrder(ctx context.Context, data []byte, prepare func()) (result engine.Result, index uint64, err error)
	// Ready returns nil as soon as the log takes entries.
	Ready() error
	Cluster() server.ClusterStatus
	// Checkpoint writes everything that was applied to segment files.
	Checkpoint(ctx context.Context) error
	// CutLog is like Checkpoint, and removes earlier entries from the disk.
	CutLog(ctx context.Context) error
	// Verify reads the whole log and returns its first and last index.
	Verify(ctx context.Context) (first, last uint64, err error)
}

// Backend implements the interfaces of package server for one node: writes become log entries, reads go
// to the engine. Set the exported fields before its first use.
type Backend struct {
	FS      vfs.FS // for DataDir and backups; default: the operating system's
	DataDir string // for Grep; "" if the data is in memory
	// CheckVersion returns an error if a node of the cluster is too old for an entry; nil: none is.
	CheckVersion func(entry []byte) error

	log   Log
	db    *engine.DB
	query *query.Engine
	sql   *sql.Engine
	// profiles answers for single people.
	profiles *feature.Profiles
	now      func() time.Time

	deleting   sync.Mutex      // held while the journal of deletions is read or written
	journaling sync.Mutex      // held while it is copied to the backups; before deleting
	backups    *backupErasures // nil without BackupDir

	lastReceived int64 // of the last proposed events; used only by stamp

	router *engines.Router // nil without an archive

	noAuditUntil atomic.Int64 // nodes are too old for the audit log, in nanoseconds since the Unix epoch
}

// NewBackend returns the backend of one node. now is the clock for relative times in queries.
func NewBackend(log Log, db *engine.DB, now func() time.Time) *Backend {
	return &Backend{
		FS: vfs.OS(), log: log, db: db, query: query.New(db, query.Limits{}, now), sql: sql.New(db, sql.Limits{}),
		profiles: feature.NewProfiles(db, feature.ProfileBytes, now), now: now,
	}
}

// Parts returns the backend as package server uses it.
func (b *Backend) Parts() server.Backend {
	return server.Backend{
		Events:      b,
		Persons:     b,
		Documents:   b,
		Queries:     b,
		SQL:         b,
		QueryEditor: b,
		Exporter:    b,
		Governance:  b,
		Erasure:     b,
		Boards:      b,
		Feed:        b,
		Alerts:      b,
		Metrics:     b,
		Features:    b,
		Flags:       b,
		Replay:      b,
		Status:      b,
		Storage:     b,
		Audit:       b,
		Maintenance: b,
		Checks:      b,
	}
}

// propose commits an entry. If applying it results in an error, that is the error.
//
// If the context has a record for the audit log, the entry takes it along.
func (b *Backend) propose(ctx context.Context, entry []byte) (result engine.Result, index uint64, err error) {
	pending := audit.Of(ctx)
	records := pending.Take()
	if records == nil {
		return b.proposeWith(ctx, entry, b.log.Propose)
	}
	result, index, err = b.proposeAudited(ctx, engine.AuditedEntry(0, records, entry))
	pending.Stored(err == nil)
	if errors.Is(err, server.ErrOldNodes) { // the record is written when all nodes are upgraded
		return b.proposeWith(ctx, entry, b.log.Propose)
	}
	return result, index, err
}

// AuditLog implements audit.Store.
func (b *Backend) AuditLog() *enginelog.Store { return b.db.AuditLog() }

// AppendAudit implements audit.Store.
func (b *Backend) AppendAudit(ctx context.Context, first uint64, records []enginelog.Record) error {
	_, _, err := b.proposeAudited(ctx, engine.AuditedEntry(first, records, nil))
	return err
}

// oldNodesPause is how long entries for the audit log fail at once after the log has refused one because of
// old nodes. Otherwise each change would wait for the log's attempts during an upgrade.
const oldNodesPause = 10 * time.Second

func (b *Backend) proposeAudited(ctx context.Context, entry []byte) (result engine.Result, index uint64, err error) {
	if b.now().UnixNano() < b.noAuditUntil.Load() {
		return result, 0, server.ErrOldNodes
	}
	result, index, err = b.proposeWith(ctx, entry, b.log.Propose)
	if errors.Is(err, server.ErrOldNodes) {
		b.noAuditUntil.Store(b.now().Add(oldNodesPause).UnixNano())
	}
	return result, index, err
}

// EachUser implements audit.Store.
func (b *Backend) EachUser(f func(id []byte) bool) {
	const all = 1 << 20
	identity := b.db.Identity()
	for number := range uint32(identity.Persons()) {
		userID, anonymousIDs := identity.IDs(number, all)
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

type proposeFunc func(ctx context.Context, entry []byte) (result engine.Result, index uint64, err error)

func (b *Backend) proposeWith(ctx context.Context, entry []byte, propose proposeFunc) (result engine.Result, index uint64, err error) {
	if b.db.DiskFull() {
		return result, 0, fmt.Errorf("%w: recent events fill the memory and cannot be written to files",
			server.ErrDiskFull)
	}
	result, index, err = propose(ctx, entry)
	if err == nil {
		err = result.Err
	}
	return result, index, err
}

// PutDocument implements server.Documents.
func (b *Backend) PutDocument(ctx context.Context, kind, name string, value []byte) (index uint64, err error) {
	return b.putDocument(ctx, kind, name, value, engine.PutEntry(kind, name, value))
}

// PutDocumentIf implements server.Documents.
func (b *Backend) PutDocumentIf(ctx context.Context, kind, name string, version uint64, value []byte) (index uint64, err error) {
	index, err = b.putDocument(ctx, kind, name, value, b.ifUnchanged(version, engine.PutEntry(kind, name, value)))
	return index, conflictFailure(err)
}

// ifUnchanged makes the change of a document depend on its version. While a node is too old for that, the change has no condition:
// the caller has just read that version on the leader, which is all that older nodes check.
func (b *Backend) ifUnchanged(version uint64, change []byte) []byte {
	conditional := engine.IfEntry(version, change)
	if b.CheckVersion != nil && b.CheckVersion(conditional) != nil {
		return change
	}
	return conditional
}

func conflictFailure(err error) error {
	if errors.Is(err, engine.ErrDocumentChanged) {
		return api.ErrConflict
	}
	return err
}

func (b *Backend) putDocument(ctx context.Context, kind, name string, value, entry []byte) (index uint64, err error) {
	if len(value) > engine.MaxDocumentBytes || len(name) > engine.MaxDocumentNameBytes {
		return 0, fmt.Errorf("store %s %q: %w", kind, name, server.ErrTooLarge)
	}
	if pending := audit.Of(ctx); pending != nil {
		before, _ := b.db.Document(kind, name)
		pending.Replaces(kind, name, before.Value, value)
	}
	_, index, err = b.propose(ctx, entry)
	if errors.Is(err, engine.ErrTooManyDocuments) {
		return 0, api.Fail(http.StatusConflict, "too_many_documents", "the server has %d documents, which is the limit; delete saved queries, dashboards or keys",
			engine.MaxDocuments)
	}
	return index, err
}

// DeleteDocument implements server.Documents.
func (b *Backend) DeleteDocument(ctx context.Context, kind, name string) (found bool, index uint64, err error) {
	return b.deleteDocument(ctx, kind, name, engine.DeleteEntry(kind, name))
}

// DeleteDocumentIf implements boards.Store.
func (b *Backend) DeleteDocumentIf(ctx context.Context, kind, name string, version uint64) (index uint64, err error) {
	_, index, err = b.deleteDocument(ctx, kind, name, b.ifUnchanged(version, engine.DeleteEntry(kind, name)))
	return index, conflictFailure(err)
}

func (b *Backend) deleteDocument(ctx context.Context, kind, name string, entry []byte) (found bool, index uint64, err error) {
	if pending := audit.Of(ctx); pending != nil {
		before, exists := b.db.Document(kind, name)
		if !exists {
			ctx = audit.Without(ctx) // nothing is deleted, and the response will say so
		}
		pending.Replaces(kind, name, before.Value, nil)
	}
	result, index, err := b.propose(ctx, entry)
	return result.Found, index, err
}

// Document implements server.Documents.
func (b *Backend) Document(kind, name string) (server.Document, bool) {
	d, ok := b.db.Document(kind, name)
	return server.Document{Name: d.Name, Value: d.Value, Index: d.Index}, ok
}

// Documents implements server.Documents.
func (b *Backend) Documents(kind string) []server.Document {
	stored := b.db.Documents(kind)
	documents := slices.Grow([]server.Document(nil), len(stored))
	for _, d := range stored {
		documents = append(documents, server.Document{Name: d.Name, Value: d.Value, Index: d.Index})
	}
	return documents
}

// DocumentsIndex returns the log entry that changed a document last.
func (b *Backend) DocumentsIndex() uint64 { return b.db.DocumentsIndex() }

// Ready implements server.NodeStatus.
func (b *Backend) Ready() error { return b.log.Ready() }

// Cluster implements server.NodeStatus.
func (b *Backend) Cluster() server.ClusterStatus {
	s := b.log.Cluster()
	s.Applied = b.db.AppliedIndex()
	s.Durable = b.db.DurableIndex()
	return s
}

// Store implements server.NodeStatus.
func (b *Backend) Store() server.StoreStatus {
	return server.StoreStatus{AppliedIndex: b.db.AppliedIndex(), DurableIndex: b.db.DurableIndex()}
}

// Cold implements server.Storage.
func (b *Backend) Cold() engine.OffloadStatus { return b.db.OffloadStatus() }

// Merging implements server.Storage.
func (b *Backend) Merging() (engine.Merge, bool) { return b.db.Merging() }

// FailedMerge implements server.Storage.
func (b *Backend) FailedMerge() *engine.Merge { return b.db.FailedMerge() }

// Flush implements server.Maintenance.
func (b *Backend) Flush(ctx context.Context) error { return b.log.Checkpoint(ctx) }

// Compact implements server.Maintenance.
func (b *Backend) Compact(ctx context.Context) error {
	if err := b.db.Compact(ctx); err != nil {
		return err
	}
	if err := b.log.CutLog(ctx); err != nil || b.backups == nil {
		return err
	}
	return b.backups.erase(ctx, true)
}

// Backup implements server.Maintenance.
func (b *Backend) Backup(ctx context.Context, name string, progress engine.Progress) (*datadir.BackupReport, error) {
	if b.backups == nil {
		return nil, server.ErrNoBackupDir
	}
	return b.backups.writeAll(ctx, name, progress)
}

// Verify implements server.Checks.
func (b *Backend) Verify(ctx context.Context, progress engine.Progress) (*datadir.Report, error) {
	store, err := b.db.Verify(ctx, progress)
	if err != nil {
		return nil, err
	}
	report := &datadir.Report{Report: *store}
	report.FirstIndex, report.LastIndex, err = b.log.Verify(ctx)
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	if err != nil {
		report.Problems = append(report.Problems, engine.Problem{File: cluster.LogDir, Text: err.Error()})
	}
	return report, nil
}

// Grep implements server.Checks.
func (b *Backend) Grep(ctx context.Context, texts []string, progress engine.Progress) (*datadir.Found, error) {
	if b.DataDir == "" {
		return nil, server.ErrNoDataDir
	}
	return datadir.GrepInUse(ctx, b.FS, b.DataDir, b.db.EachObject, texts, progress)
}

// readFailure is queryFailure for errors of reading segment files.
func (b *Backend) readFailure(err error) error {
	b.db.Suspect(err)
	return queryFailure(err)
}

// queryFailure translates errors of the query engine.
func queryFailure(err error) error {
	var syntax *parser.Error
	var planned *query.Error
	switch {
	case errors.As(err, &syntax):
		return &server.QueryError{
			Code: syntax.Code, Message: syntax.Message, Line: syntax.Line, Column: syntax.Column,
			Hint: syntax.Hint,
		}
	case errors.As(err, &planned) && planned.Code == query.ErrTooMuch:
		return fmt.Errorf("%w: %s", server.ErrLimit, planned.Message)
	case errors.As(err, &planned):
		return &server.QueryError{Code: planned.Code, Message: planned.Message}
	}
	return err
}
