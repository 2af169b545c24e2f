package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"spoor/cluster/datadir"
	"spoor/cluster/logstore"
	serverprojects "spoor/server/access/projects"
	"spoor/server/analytics/sqlapi"
	"spoor/server/core/auth"
	"spoor/server/core/docstore"
	"spoor/server/core/httpd"
	"spoor/server/ingestion/ingest"
)

const (
	// minProjectMemory is the memory of a project for recent events; it gets a quarter of the default project's, and shares its cache.
	minProjectMemory   = 32 << 20
	projectMemoryShare = 4
	// projectCacheShare is the same for the disk space for days in object storage.
	projectCacheShare = 4
	stopTimeout       = 8 * time.Second
)

// projects runs the other projects of a node: nodes without a port of their own.
type projects struct {
	node   *Node // of the default project
	groups *docstore.Collection[[]byte]

	changing sync.Mutex // held while a project starts or stops, which can take long
	closed   bool       // no project starts any more; under changing

	mu      sync.Mutex
	running map[string]*project
}

type project struct {
	node  *Node
	stop  context.CancelFunc
	done  chan error
	isNew bool // the log may not have it yet
}

// Find implements projects.Runner.
func (p *projects) Find(name string) *httpd.Server {
	if found := p.find(name); found != nil {
		return found.node.server.Server
	}
	return nil
}

// sql returns what serves the SQL of a running project, or nil.
func (p *projects) sql(name string) *sqlapi.API {
	if found := p.find(name); found != nil {
		return found.node.server.SQL
	}
	return nil
}

// names returns the names of all projects, whether they run or not.
func (p *projects) names() []string { return serverprojects.Names(p.node.store.Documents) }

// startAll starts all projects. Errors are logged, so that one damaged project does not stop the others.
func (p *projects) startAll(ctx context.Context) {
	for _, name := range p.names() {
		if err := p.Start(ctx, name); err != nil {
			p.node.log.Error("cannot start a project", "project", name, "error", err)
		}
	}
}

func (p *projects) find(name string) *project {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.running[name]
}

// set changes which project has a name; nil for none.
func (p *projects) set(name string, to *project) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if to == nil {
		delete(p.running, name)
	} else {
		p.running[name] = to
	}
}

// config returns the settings of a project: those of the default one, except for what is its own.
func (p *projects) config(name string, group logstore.ClusterID) (cfg Config, err error) {
	cfg = p.node.cfg
	cfg.DataDir = filepath.Join(cfg.DataDir, datadir.ProjectsDir, name)
	cfg.Logger = cfg.Logger.With("project", name)
	cfg.MemoryBytes = max(minProjectMemory, cfg.MemoryBytes/projectMemoryShare)
	if cfg.Archive, err = cfg.Archive.ofProject(name); err != nil {
		return cfg, err
	}
	cfg.HTTPS = HTTPSConfig{}
	cfg.Postgres = ""
	cfg.OnReady = nil
	cfg.OnFirstStart = nil
	cfg.project = &projectRole{name: name, parent: p.node, group: group}
	cfg.Cluster = ClusterConfig{}
	cfg.HTTP.Keys = auth.NewProjectKeyring(cfg.HTTP.Keys)
	cfg.HTTP.Members = p.node.server.Members.In(name)
	cfg.HTTP.Project = name
	if cfg.HTTP.Audit != nil {
		cfg.HTTP.Audit = cfg.HTTP.Audit.ForProject(name)
	}
	cfg.HTTP.Projects = nil
	if cfg.HTTP.DashboardURL != "" {
		cfg.HTTP.DashboardURL += "/p/" + name
	}
	return cfg, nil
}

// Start implements projects.Runner.
func (p *projects) Start(ctx context.Context, name string) error {
	p.changing.Lock()
	defer p.changing.Unlock()
	if p.closed {
		return ingest.ErrClosed
	}
	if p.find(name) != nil {
		return nil
	}
	begins := p.isAlone() || !slices.Contains(p.names(), name)
	group, known := p.group(name)
	switch {
	case begins:
		group = logstore.ClusterID{}
	case !known: // another node has the data
		return errors.New("the project is starting; try again in a moment")
	}
	started, err := p.open(ctx, name, group)
	if err != nil {
		return err
	}
	started.isNew = true
	p.set(name, started)
	if err := started.node.raftLog.Wait(ctx); err != nil {
		p.set(name, nil)
		started.stop()
		return errors.Join(err, <-started.done)
	}
	if begins && p.node.raft.Peers() != nil { // before others learn of the project
		return p.putGroup(ctx, name, started)
	}
	return nil
}

// open runs a project, which can need a while until it is ready. The caller holds changing, and calls set.
func (p *projects) open(ctx context.Context, name string, group logstore.ClusterID) (*project, error) {
	cfg, err := p.config(name, group)
	if err != nil {
		return nil, err
	}
	n, err := Open(ctx, cfg)
	if err != nil {
		return nil, err
	}
	running, stop := context.WithCancel(context.Background())
	started := &project{node: n, stop: stop, done: make(chan error, 1)}
	go func() { started.done <- errors.Join(n.Run(running), n.Close()) }()
	go func() { _ = n.raftLog.Wait(running) }() // until then, requests are told to try again
	return started, nil
}

// Stop implements projects.Runner.
func (p *projects) Stop(ctx context.Context, name string) (dir string, err error) {
	p.changing.Lock()
	defer p.changing.Unlock()
	if found := p.find(name); found != nil {
		p.set(name, nil)
		if err := found.end(ctx); err != nil {
			return "", err
		}
	}
	return p.setAside(name)
}

// setAside renames the directory of a project that does not run, and returns its new name.
func (p *projects) setAside(name string) (kept string, err error) {
	dir := filepath.Join(p.node.cfg.DataDir, datadir.ProjectsDir, name)
	kept = dir + "." + time.Now().UTC().Format("20060102-150405") + datadir.DeletedSuffix
	if err := os.Rename(dir, kept); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", fmt.Errorf("set the data aside: %w", err)
	}
	return kept, nil
}

func (p *project) end(ctx context.Context) error {
	p.stop()
	select {
	case err := <-p.done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// close stops all projects at the same time.
func (p *projects) close() error {
	p.changing.Lock()
	defer p.changing.Unlock()
	p.closed = true
	ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
	defer cancel()
	p.mu.Lock()
	all := p.running
	p.running = map[string]*project{}
	p.mu.Unlock()
	for _, running := range all {
		running.stop()
	}
	var errs []error
	for _, running := range all {
		errs = append(errs, running.end(ctx))
	}
	return errors.Join(errs...)
}
