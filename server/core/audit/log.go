package audit

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"spoor/engine/audit"
	"spoor/server/core/docstore"
	"spoor/server/core/tasks"
)

// Store holds the audit log on all nodes.
type Store interface {
	AuditLog() *audit.Store
	// AppendAudit commits records, and deletes those with a number below first. Only the leader can.
	AppendAudit(ctx context.Context, first uint64, records []audit.Record) error
	// EachUser calls f with the ids of all users until it returns false.
	EachUser(f func(id []byte) bool)
}

// Options configure a Log.
type Options struct {
	Node string // ID of this node
	// Project tells the copies of several projects apart; "" for the default one, see ForProject.
	Project string
	Keep    time.Duration // for how long records are kept; default DefaultKeep
	File    string        // gets a copy of all records as JSON lines; "" for none
	// Syslog is the address of a collector, see ParseSyslog; nil for none.
	Syslog *Syslog

	// Package server sets the rest.
	Log    *slog.Logger
	Now    func() time.Time
	Random io.Reader
	Leads  func() error // nil if this node is the leader
	// Members returns the names of all members.
	Members func() []Name
	// Send sends encoded records to the leader, which calls Receive.
	Send func(ctx context.Context, records []byte) error
}

// ForProject returns the options for another project. Its log is a chain of its own, so it has its own file:
// audit.staging.jsonl beside audit.jsonl.
func (o *Options) ForProject(name string) *Options {
	project := *o
	project.Project = name
	if o.File != "" {
		extension := filepath.Ext(o.File)
		project.File = strings.TrimSuffix(o.File, extension) + "." + name + extension
	}
	return &project
}

const (
	// DefaultKeep is for how long records are kept, if nothing else is said.
	DefaultKeep = 400 * 24 * time.Hour
	// MaxBytes is the size of the records that are kept, before compression. It shrinks to about a fifth.
	MaxBytes = 8 << 30

	flushEvery    = time.Second
	flushAtMost   = 1000 // records in one log entry
	warnAfter     = 5    // failures in a row; leaders change within a few seconds
	commitTimeout = 5 * time.Second
	lastFlush     = 2 * time.Second // when the server stops
	// maxPending is how many records wait while there is no leader. Others are counted.
	maxPending = 10_000

	expireEvery = 24 * time.Hour
	// maxExpiring is the time whose records can expire at once, so that a wrong clock does not delete the log.
	maxExpiring = 31 * 24 * time.Hour

	userKey      = "user-key" // secret for hashes of user ids
	userKeyBytes = 32
)

// spec declares the secret for user IDs and the position of syslog. Both belong to the records, which no archive has.
var spec = docstore.Spec[[]byte]{
	Kind: "audit", Noun: "setting of the audit log", Limits: docstore.Limits{Documents: 10, Bytes: 1 << 10},
	NoReferences: true, NoPersonalData: true, Rebuild: docstore.RebuildNone,
}

// Log writes records.
type Log struct {
	store     Store
	documents *docstore.Collection[[]byte]
	opts      Options

	mu      sync.Mutex
	pending []Record
	repeats repeats

	flushing chan struct{} // full from reading pending until its records are stored

	forwarded [2]forwardState // to the file and to syslog
}

// New returns a log. Call Run to write what Add got.
func New(store Store, documents *docstore.Store, opts Options) *Log {
	opts.Keep = cmp.Or(opts.Keep, DefaultKeep)
	l := &Log{store: store, documents: docstore.Open(documents, &spec), opts: opts, flushing: make(chan struct{}, 1)}
	l.pending = []Record{l.system("server.start")}
	return l
}

// Begin returns the record of a request that is about to be served.
func (l *Log) Begin(r Record, userID string) *Pending {
	r.Time, r.Node, r.userID = Time(l.opts.Now()), l.opts.Node, userID
	return &Pending{log: l, record: r}
}

// Add writes a record within a second.
func (l *Log) Add(r Record) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.repeats.admit(&r, len(l.pending) >= maxPending) {
		l.pending = append(l.pending, r)
	}
}

func (l *Log) system(action string) Record {
	return Record{Time: Time(l.opts.Now()), Action: action, Actor: Actor{Kind: System}, Outcome: OK, Node: l.opts.Node}
}

// write returns when a record is stored. If that fails, the record waits with the others.
func (l *Log) write(r Record) {
	ctx, cancel := context.WithTimeout(context.Background(), commitTimeout)
	defer cancel()
	if err := l.commit(ctx, []Record{r}); err != nil { // concurrent calls share the log's fsync
		l.Add(r)
		l.opts.Log.Warn("cannot write to the audit log yet; trying again", "action", r.Action, "error", err)
	}
}

// commit stores records, on the leader or through it.
func (l *Log) commit(ctx context.Context, records []Record) error {
	encoded := make([]audit.Record, len(records))
	for i := range records {
		r := records[i]
		if err := l.hideUser(&r); err != nil {
			return err
		}
		var err error
		if encoded[i], err = r.encode(); err != nil {
			return err
		}
	}
	if l.opts.Leads() == nil {
		return l.store.AppendAudit(ctx, 0, encoded)
	}
	return l.opts.Send(ctx, audit.AppendEntry(nil, 0, encoded))
}

// ErrMalformed is wrapped if another node sends something that is not records.
var ErrMalformed = audit.ErrEntry

// Receive stores what another node has sent. A node that needs the secret for user ids sends no records.
func (l *Log) Receive(ctx context.Context, sent []byte) error {
	_, records, rest, err := audit.ReadEntry(sent)
	if err != nil || len(rest) > 0 {
		return fmt.Errorf("%w: from another node", cmp.Or(err, audit.ErrEntry))
	}
	if slices.ContainsFunc(records, func(r audit.Record) bool { return !json.Valid(r.JSON) }) {
		return fmt.Errorf("%w: a record from another node is not JSON", ErrMalformed)
	}
	if len(records) == 0 {
		_, err := l.secret()
		return err
	}
	return l.store.AppendAudit(ctx, 0, records)
}

// Flush writes all waiting records. It gives up after a few seconds.
func (l *Log) Flush(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, commitTimeout)
	defer cancel()
	select {
	case l.flushing <- struct{}{}:
		defer func() { <-l.flushing }()
	case <-ctx.Done():
		return ctx.Err()
	}
	for {
		l.mu.Lock()
		batch := slices.Clone(l.pending[:min(len(l.pending), flushAtMost)])
		l.mu.Unlock()
		if len(batch) == 0 {
			return nil
		}
		if err := l.commit(ctx, batch); err != nil {
			return err
		}
		l.mu.Lock()
		l.pending = slices.Delete(l.pending, 0, len(batch))
		l.mu.Unlock()
	}
}

// endWindow writes what was counted instead of listed.
func (l *Log) endWindow() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.pending = append(l.pending, l.repeats.end()...)
}

// Waiting returns the number of records that are not stored yet.
func (l *Log) Waiting() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.pending)
}

// Run writes waiting records every second until ctx ends, and then the rest. The first record is that the
// node has started, the last one that it stops. So a start without a stop tells of a crash, after which
// records of the last second may be missing.
func (l *Log) Run(ctx context.Context) {
	copying, stopCopying := context.WithCancel(context.Background())
	defer stopCopying()
	var forwarding sync.WaitGroup
	forwarding.Go(func() { l.forward(copying) })
	windowEnds, failed := time.Now().Add(window), 0
	nextExpiry := time.Now()
	write := func(ctx context.Context) error {
		if time.Now().After(windowEnds) && l.Waiting() < maxPending { // otherwise, they are counted on
			l.endWindow()
			windowEnds = time.Now().Add(window)
		}
		err := l.Flush(ctx)
		failed++
		if err == nil {
			failed = 0
		}
		if failed >= warnAfter {
			return err
		}
		if err == nil && l.opts.Leads() == nil && time.Now().After(nextExpiry) {
			nextExpiry = time.Now().Add(expireEvery)
			if err := l.expire(ctx); err != nil {
				return fmt.Errorf("delete old records: %w", err)
			}
		}
		return nil
	}
	tasks.Repeat(ctx, l.opts.Log, tasks.Job{Name: "write to the audit log", Every: flushEvery, Run: write})
	l.endWindow()
	l.mu.Lock()
	l.pending = append(l.pending, l.system("server.stop"))
	l.mu.Unlock()
	last, cancel := context.WithTimeout(context.Background(), lastFlush)
	defer cancel()
	if err := l.Flush(last); err != nil {
		l.opts.Log.Error("the last records of the audit log were lost", "records", l.Waiting(), "error", err)
	}
	stopCopying()
	forwarding.Wait()
}

// expire deletes old records. Only the leader can.
func (l *Log) expire(ctx context.Context) error {
	log := l.store.AuditLog()
	before := l.opts.Now().Add(-l.opts.Keep).UnixMicro()
	if oldest := log.OldestTime(); oldest > 0 {
		before = min(before, oldest+maxExpiring.Microseconds())
	}
	first := max(log.FirstSince(before), log.FirstWithin(MaxBytes))
	where := log.Where()
	if first <= where.First {
		return nil
	}
	r := l.system("audit.expire")
	r.Count = int(first - where.First)
	encoded, err := r.encode()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, commitTimeout)
	defer cancel()
	return l.store.AppendAudit(ctx, first, []audit.Record{encoded})
}

var errNoSecret = errors.New("the leader has just made the secret for user ids, and this node does not have it yet")

// secret returns the secret for user ids. The leader makes it when a node needs it first.
func (l *Log) secret() ([]byte, error) {
	if secret := l.documents.Value(userKey); secret != nil {
		return secret, nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), commitTimeout)
	defer cancel()
	if l.opts.Leads() != nil {
		return nil, cmp.Or(l.opts.Send(ctx, audit.AppendEntry(nil, 0, nil)), errNoSecret)
	}
	return l.documents.GetOrCreate(ctx, userKey, docstore.Random(l.opts.Random, userKeyBytes))
}

// hideUser replaces the id of a user by its pseudonym.
func (l *Log) hideUser(r *Record) (err error) {
	if r.userID != "" {
		r.User, err = l.Pseudonym(r.userID)
		r.userID = ""
	}
	return err
}

// pseudonymBytes is long enough that two of a billion users differ.
const pseudonymBytes = 12

// Pseudonym returns what stands for a user id in records: a hash with a secret. As long as the store knows
// the id, Users finds it. After the user was deleted, nothing leads from the record to the person.
func (l *Log) Pseudonym(id string) (string, error) {
	secret, err := l.secret()
	if err != nil {
		return "", err
	}
	return pseudonym(secret, []byte(id)), nil
}

func pseudonym(secret, id []byte) string {
	sum := hmac.New(sha256.New, secret)
	sum.Write(id)
	return "u_" + hex.EncodeToString(sum.Sum(nil)[:pseudonymBytes])
}

// Users returns the ids behind pseudonyms. It reads the ids of all users, which takes about a second for a
// million.
func (l *Log) Users(ctx context.Context, pseudonyms map[string]bool) (map[string]string, error) {
	ids := map[string]string{}
	if len(pseudonyms) == 0 {
		return ids, nil
	}
	secret, err := l.secret()
	if err != nil {
		return nil, err
	}
	l.store.EachUser(func(id []byte) bool {
		if hidden := pseudonym(secret, id); pseudonyms[hidden] {
			ids[hidden] = string(id)
		}
		return len(ids) < len(pseudonyms) && ctx.Err() == nil
	})
	return ids, ctx.Err()
}
