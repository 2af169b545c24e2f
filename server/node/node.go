// Package node assembles one Spoor node: the engine, the Raft log, the Parquet archive and the HTTP server.
//
// On the path of an event and of a query it connects package server with the layers below. Open puts the
// parts together; the spoor command only fills in a Config.
package node

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"spoor/cluster"
	"spoor/cluster/datadir"
	"spoor/cluster/membership"
	"spoor/engine"
	"spoor/engine/query"
	"spoor/engine/query/budget"
	"spoor/internal/encrypted"
	"spoor/internal/sockets"
	"spoor/internal/vfs"
	"spoor/segment"
	"spoor/server"
	"spoor/server/analytics/queries"
	"spoor/server/core/api"
	"spoor/server/core/auth"
	"spoor/server/core/docstore"
	"spoor/server/core/health"
	"spoor/server/core/https"
	"spoor/server/core/store"
	"spoor/server/core/tasks"
)

// Config configures a node.
type Config struct {
	ID      string // of the node; it never changes
	DataDir string // created if it does not exist
	Listen  string // host and port of the HTTP server
	// Postgres is the host and port for clients of PostgreSQL; "" for none.
	Postgres string
	Version  string       // of the program, for other nodes
	Logger   *slog.Logger // default: discard

	MemoryBytes int64         // for recent events and caches
	MemoryLimit int64         // bytes of the whole process, by which quotas are sized; 0 for none
	QueryMemory *budget.Pool  // of all projects; default: that of query.DefaultLimits
	FlushRows   int           // events after which the memtable is written to a file
	EraseWithin time.Duration // how long deleted data may stay in files
	BackupDir   string        // for POST /api/admin/backup; "" allows none
	BackupKeys  string        // directory for the keys of backups, see datadir.Backups; "" for none

	// Encryption has the key that protects the files in DataDir and BackupDir; nil: they are not encrypted.
	Encryption encrypted.Master

	HTTPS    HTTPSConfig
	Cluster  ClusterConfig
	Replicas ReplicaConfig
	Archive  ArchiveConfig

	// HTTP configures the HTTP server. Open sets Logger, Cluster, BodyMemory, Archive, Exports and Jobs.
	HTTP server.Options
	// AdminKey is sent to a member of the cluster to join; "" for none.
	AdminKey string
	// Authorities are trusted when this node joins through HTTPS; nil: those of the system.
	Authorities *x509.CertPool

	// OnReady is called when the node serves requests; nil for nothing.
	OnReady func(url string)
	// OnFirstStart is called if other machines can reach the server, and it has neither an account nor an admin key. The
	// token creates the account of the owner. nil for nothing.
	OnFirstStart func(url, token string)
	// OnFatal is called when a write to disk has failed. The process must end: the next start recovers
	// from the log. Required.
	OnFatal func(error)

	project *projectRole // nil for the default project
}

// ConfigError is an error in the settings of a node.
type ConfigError struct{ Err error }

func (e *ConfigError) Error() string { return e.Err.Error() }
func (e *ConfigError) Unwrap() error { return e.Err }

// The parts of a shutdown take less than 10 seconds together.
const (
	handOverTimeout = 1500 * time.Millisecond // for another node to become the leader
	drainTimeout    = 4 * time.Second         // for running requests
	closeTimeout    = 4 * time.Second         // for the last checkpoint

	// cutRetryPause is the time until the next attempt to remove deleted data from the log.
	cutRetryPause = time.Minute
)

// Node is a running node.
type Node struct {
	cfg          Config
	fs           vfs.FS // for DataDir and BackupDir
	log          *slog.Logger
	db           *engine.DB
	raft         *cluster.Node
	members      *membership.Membership
	checks       *replicas
	store        *store.Store
	maintenance  *Maintenance
	raftLog      *RaftLog
	archive      *archiveWriter // nil without an archive
	others       *projects      // nil in these projects
	server       *server.Server
	certificate  https.Certificate             // nil: plain HTTP
	acme         *https.ACME                   // nil unless the certificate comes from it
	certificates map[string]health.Certificate // all in use, by who sees them
	erased       chan struct{}                 // deleted data has left the segments, but the log may still have it
	owner        *objectOwner
}

// Open opens the data of a node, and joins the cluster if the configuration says so. Errors in the
// configuration are of the type *ConfigError. The caller calls Run, and then Close.
func Open(ctx context.Context, cfg Config) (*Node, error) {
	cfg.setDefaults()
	if err := cfg.check(); err != nil {
		return nil, &ConfigError{err}
	}
	fsys, err := cfg.openFS(ctx)
	if err != nil {
		return nil, &ConfigError{err}
	}
	n := &Node{
		cfg: cfg, fs: fsys, log: cfg.Logger, checks: newReplicas(cfg.Replicas, cfg.Logger),
		certificates: map[string]health.Certificate{}, erased: make(chan struct{}, 1),
		owner: newObjectOwner(cfg.Archive.Store, cfg.ID),
	}
	if err := n.openCertificate(); err != nil {
		return nil, err
	}
	if err := n.openStore(ctx); err != nil {
		return nil, err
	}
	n.owner.setCluster(n.raft.Status().ClusterID)
	n.checks.start(n.raft, n.db)
	n.raftLog = NewRaftLog(n.raft)
	n.store = store.New(n.raftLog, n.db, time.Now)
	n.store.CheckVersion = n.raft.CheckVersion
	n.store.MemoryLimit = cfg.MemoryLimit
	n.maintenance = NewMaintenance(n.store)
	n.maintenance.FS = fsys
	n.maintenance.DataDir = cfg.DataDir
	if cfg.BackupDir != "" {
		backups := datadir.Backups{Dir: cfg.BackupDir, KeysDir: cfg.BackupKeys}
		if cfg.project != nil {
			backups = backups.ForProject(cfg.project.name)
		}
		n.maintenance.KeepBackups(backups, cfg.EraseWithin, n.log)
	}
	limits := query.LimitsFor(cfg.QueryMemory)
	if cfg.project != nil {
		limits.Cache /= projectMemoryShare
	}
	runner := queries.NewRunner(n.store, limits)
	n.archive = cfg.Archive.open(cfg, fsys, runner)
	n.openACME()
	options := n.httpOptions()
	options.Queries = runner
	if cfg.project == nil {
		n.others = &projects{node: n, groups: docstore.Open(n.store.Documents, &groupSpec), running: map[string]*project{}}
		options.Projects = n.others
		if n.maintenance.backups != nil {
			n.maintenance.backups.others = n.others
		}
	}
	n.server = server.New(n.store, options)
	if cfg.project != nil {
		n.serveGroup()
	}
	return n, nil
}

// The decoded directories of all files take one part in directoryShare of the memory of the process.
const directoryShare = 24

func (n *Node) openEngine() (err error) {
	cfg := &n.cfg
	offloading := cfg.Archive.offloadOptions(n.fs)
	offloading.Claim = n.owner.claim
	var cache *segment.Cache
	if cfg.project != nil {
		cache = cfg.project.parent.db.Cache()
	}
	n.db, err = engine.Open(filepath.Join(cfg.DataDir, datadir.StoreDir), engine.Options{
		FS:          n.fs,
		Logger:      n.log,
		MemoryBytes: cfg.MemoryBytes,
		Cache:       cache,
		FlushRows:   cfg.FlushRows,
		EraseWithin: cfg.EraseWithin,
		OnFatal:     cfg.OnFatal,
		OnErased:    n.noteErased,
		OnHash:      n.checks.checker.OnHash,
		OnDamage:    n.checks.noteDamage,
		Cold:        offloading,
	})
	if err == nil && cfg.MemoryLimit > 0 {
		n.db.Cache().LimitDirectories(cfg.MemoryLimit / directoryShare)
	}
	return err
}

// openStore opens the store and the log. In a cluster, a store that is damaged is replaced by that of another node.
func (n *Node) openStore(ctx context.Context) error {
	store := filepath.Join(n.cfg.DataDir, datadir.StoreDir)
	aside := store + damagedSuffix
	_, err := n.fs.Stat(aside)
	damage := errors.New("the store was damaged at the last start")
	if err != nil { // otherwise that start did not get to the end
		damage = n.openEngine()
		if damage == nil {
			return n.openRaft(ctx, false)
		}
		if !errors.Is(damage, engine.ErrDamaged) {
			return damage
		}
		hasOthers := n.cfg.Cluster.Raft != "" || n.cfg.project != nil && n.cfg.project.port() != nil
		if !hasOthers || n.cfg.Replicas.NoRepair {
			return fmt.Errorf("%w\nRun spoor verify --data %s to see what is damaged, and restore a backup. In a cluster, you can also remove this node and start a new one with an empty directory", damage, n.cfg.DataDir)
		}
		n.log.Error("the store is damaged; replacing it by that of another node", "error", damage)
		if err := n.rename(store, aside); err != nil {
			return errors.Join(damage, err)
		}
	}
	if err := n.openEngine(); err != nil {
		return err
	}
	err = n.openRaft(ctx, true)
	if errors.Is(err, cluster.ErrNoOther) { // so the damaged store is still the best one
		return errors.Join(damage, err, n.fs.RemoveAll(store), n.rename(aside, store))
	}
	if err != nil {
		return err
	}
	return n.fs.RemoveAll(aside)
}

// damagedSuffix is appended to the name of a damaged store until another one has replaced it.
const damagedSuffix = ".damaged"

func (n *Node) rename(from, to string) error {
	if err := n.fs.Rename(from, to); err != nil {
		return err
	}
	return n.fs.SyncDir(n.cfg.DataDir)
}

func (c *Config) setDefaults() {
	if c.QueryMemory == nil {
		c.QueryMemory = query.DefaultLimits().Memory
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if c.HTTP.Keys == nil {
		c.HTTP.Keys = &auth.Keyring{}
	}
	if c.OnReady == nil {
		c.OnReady = func(string) {}
	}
	if c.OnFirstStart == nil {
		c.OnFirstStart = func(string, string) {}
	}
}

func (c *Config) openFS(ctx context.Context) (vfs.FS, error) {
	if c.Encryption == nil {
		return datadir.OpenFS(ctx, c.DataDir, nil)
	}
	return datadir.Encrypt(ctx, c.DataDir, c.Encryption, c.Logger)
}

func (c *Config) check() error {
	if err := errors.Join(c.Cluster.Check(c.ID), c.HTTPS.Check()); err != nil {
		return err
	}
	if auth.IsLoopback(c.Listen) {
		return nil
	}
	c.HTTP.Keys.Require()
	return nil
}

// openRaft opens the log, and closes the store if that fails. lost says that the store is empty because it was damaged.
func (n *Node) openRaft(ctx context.Context, lost bool) (err error) {
	defer func() {
		if err != nil {
			err = errors.Join(err, n.db.Close())
		}
	}()
	cfg := cluster.Config{
		ID:        n.cfg.ID,
		FS:        n.fs,
		Dir:       n.cfg.DataDir,
		Logger:    n.log,
		OnFatal:   n.cfg.OnFatal,
		Installer: n.checks.receiver(n.db, n.fs, n.cfg.DataDir),
		StateLost: lost, OnStateLost: n.owner.setCluster, OnTransport: n.checks.transport.Store,
	}
	options, err := n.joinCluster(ctx, &cfg)
	if err != nil {
		return err
	}
	n.raft, err = cluster.Open(cfg, datadir.StateMachine{DB: n.db})
	if errors.Is(err, cluster.ErrOwnCluster) {
		return fmt.Errorf("--join: %s has the data of a restored backup or a single server, which cannot join another cluster. To join, use an empty directory: the node gets all data from the cluster. To start a new cluster with this data, leave out --join", n.cfg.DataDir)
	}
	if err != nil {
		return err
	}
	n.members = membership.New(n.raft, n.db, options)
	return nil
}

func (n *Node) httpOptions() server.Options {
	o := n.cfg.HTTP
	o.Logger = n.log
	o.Cluster = Peers{Membership: n.members, Checker: n.checks.checker}
	o.BodyMemory = n.cfg.MemoryBytes / 4
	o.QueryMemory = n.cfg.QueryMemory
	o.Certificates = n.certificates
	if n.certificate != nil {
		o.TLS = n.certificate.Config()
		o.StrictTransport = strings.HasSuffix(n.cfg.HTTPS.HTTPRedirect, ":80")
	}
	o.Maintenance = n.maintenance
	o.FS = n.fs
	o.ImportDir = filepath.Join(n.cfg.DataDir, "imports")
	o.CheckMachine = func() []health.Check {
		version := health.Check{Name: "version", Status: health.OK, Message: n.cfg.Version}
		checks := append([]health.Check{version}, health.Machine(n.cfg.DataDir)...)
		if n.maintenance.backups != nil {
			checks = append(checks, n.maintenance.backups.check())
		}
		return checks
	}
	if n.archive != nil {
		o.Archive = n.archive.archive
		o.Exports = n.archive.exports
		o.Jobs = n.archive.jobs
	}
	return o
}

// Run serves requests until ctx ends or serving fails. Then it hands over the leadership, and lets running
// requests finish.
func (n *Node) Run(ctx context.Context) error {
	stopBackground := n.startBackground()
	defer stopBackground() // last: the node stays a member of the cluster while it drains
	err := n.serve(ctx)
	if ctx.Err() != nil {
		err = nil
		n.log.Info("shutting down; a second signal stops the server at once")
		leaving, cancel := context.WithTimeout(context.Background(), handOverTimeout)
		n.members.HandOver(leaving)
		cancel()
	}
	draining, cancel := context.WithTimeout(context.Background(), drainTimeout)
	defer cancel()
	var others sync.WaitGroup
	defer others.Wait()
	if n.others != nil {
		others.Go(func() {
			if err := n.others.close(); err != nil {
				n.log.Warn("a project did not stop well; its next start recovers", "error", err)
			}
		})
	}
	if err := n.server.Shutdown(draining); err != nil {
		n.log.Warn("some requests did not finish in time", "error", err)
	}
	if ctx.Err() != nil {
		n.log.Info("stopped serving requests")
	}
	return err
}

// serve listens until ctx ends or serving fails.
func (n *Node) serve(ctx context.Context) error {
	if n.cfg.project != nil { // the default project passes its requests on
		<-ctx.Done()
		return nil
	}
	ln, err := net.Listen("tcp", n.cfg.Listen)
	if errors.Is(err, sockets.ErrAddressInUse) {
		return fmt.Errorf("address %s is already in use; stop the other server, or choose another port with --listen", n.cfg.Listen)
	}
	if err != nil {
		return explainListen(fmt.Errorf("--listen: %w", err))
	}
	address := ln.Addr().(*net.TCPAddr)
	url := n.urlOf(address.String())
	if !address.IP.IsUnspecified() && n.cfg.Cluster.Advertise == "" {
		n.members.SetHTTP(url)
	}
	stopRedirects, err := n.serveRedirects(address)
	if err != nil {
		return errors.Join(err, ln.Close())
	}
	defer stopRedirects()
	if err := n.startACME(); err != nil {
		return errors.Join(err, ln.Close())
	}
	n.warnOfPlainHTTP()
	if peers := n.members.Peers(); peers != nil {
		peers.HandleRest(n.server.Handle)
	}
	served := make(chan error, 1)
	go func() { served <- n.server.Serve(ln) }()
	n.log.Info("listening", "address", address.String(), "data", n.cfg.DataDir, "node", n.cfg.ID)

	if n.cfg.Postgres != "" {
		clients, err := net.Listen("tcp", n.cfg.Postgres)
		if err != nil {
			return explainListen(fmt.Errorf("--postgres: %w", err))
		}
		go func() {
			if err := n.server.SQL.ServePostgres(clients, n.others.sql); err != nil {
				n.log.Error("clients of PostgreSQL cannot connect any more", "error", err)
			}
		}()
		n.log.Info("listening for clients of PostgreSQL", "address", clients.Addr().String())
	}

	waiting, stopWaiting := context.WithCancel(ctx)
	defer stopWaiting()
	ready := make(chan error, 1)
	go func() { ready <- n.raftLog.Wait(waiting) }()
	select {
	case err := <-served:
		return err
	case err := <-ready:
		if err != nil {
			return err
		}
	}
	if n.cfg.Cluster.Raft == "" {
		n.others.startAll(ctx)
	}
	n.warnIfAlone()
	n.log.Info("ready")
	n.cfg.OnReady(url)
	if n.cfg.HTTP.Keys.NeedsOwner() {
		n.inviteOwner(ctx, url)
	}
	select {
	case err := <-served:
		return err
	case <-ctx.Done():
		return nil
	}
}

// inviteOwner makes the link that creates the first account. In a cluster, the leader has it.
func (n *Node) inviteOwner(ctx context.Context, url string) {
	token, err := n.server.Members.InviteFirstOwner(ctx)
	switch {
	case err == nil:
		n.cfg.OnFirstStart(url, token)
	case !errors.Is(err, api.ErrNotLeader):
		n.log.Error("cannot create the link for the first account; restart the server, or set --admin-key", "error", err)
	}
}

// startBackground starts what a node does besides serving requests. stop waits for it.
func (n *Node) startBackground() (stop func()) {
	jobs := tasks.NewRunner(n.log, nil)
	jobs.Go(n.members.Run)
	jobs.Go(n.cutErased)
	jobs.Go(n.checks.reportDamage)
	jobs.Go(n.watchCertificates)
	if n.others != nil && n.raft.Peers() != nil {
		jobs.Go(n.others.follow)
	}
	if n.others == nil && n.raft.Peers() != nil {
		jobs.Go(n.keepGroup)
	}
	if n.cfg.BackupDir != "" {
		jobs.OnEveryNode(n.maintenance.journalJob())
		jobs.OnEveryNode(n.maintenance.backups.job())
	}
	if n.archive != nil {
		jobs.Go(n.archive.archive.Run)
		jobs.Go(n.archive.exports.Run)
		jobs.Go(n.removeAbandoned)
	}
	jobs.Start(context.Background())
	return jobs.Stop
}

// noteErased is called when deleted data has left the segments.
func (n *Node) noteErased(uint64) {
	select {
	case n.erased <- struct{}{}:
	default: // the next cut covers both
	}
}

// cutErased removes deleted data from the log, after it has left the segments.
func (n *Node) cutErased(ctx context.Context) {
	for {
		select {
		case <-n.erased:
		case <-ctx.Done():
			return
		}
		for {
			err := n.raftLog.CutLog(ctx)
			if err == nil || ctx.Err() != nil {
				break
			}
			n.log.Error("deleted data is still in the log; trying again", "error", err)
			tasks.Sleep(ctx, cutRetryPause)
		}
	}
}

// Close writes a checkpoint and closes the files.
func (n *Node) Close() error {
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	err := n.server.Shutdown(ctx) // does nothing after Run
	if n.acme != nil {
		n.acme.Close()
	}
	n.checks.close()
	raftErr := n.raft.Close(ctx)
	if errors.Is(raftErr, context.DeadlineExceeded) {
		// The store stays open: the checkpoint still uses it.
		n.log.Warn("ended before everything was written to files; the next start reads it from the log", "error",
			raftErr)
		return err
	}
	if raftErr != nil {
		return errors.Join(err, raftErr)
	}
	return errors.Join(err, n.db.Close())
}
