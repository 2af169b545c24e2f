package node

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/valyala/fasthttp"

	"spoor/cluster"
	"spoor/cluster/datadir"
	"spoor/cluster/logstore"
	"spoor/cluster/membership"
	"spoor/cluster/transport"
	"spoor/server/core/docstore"
	"spoor/server/core/tasks"
)

// In a cluster, each project is a Raft group of the same nodes, on the port of the default one. The log of the default project says which
// projects there are, and each node follows it. The leader begins the group of a new project, and stores its ID; the others join it.
//
// A project is led by the leader of the default project, because the members with an account are there.

const (
	// groupDocument is the kind of the documents with the ID of a project's group, by the name of the project.
	groupDocument = "project-group"

	groupsEvery      = time.Second
	groupJoinPath    = "/cluster/join-group"
	groupJoinTimeout = 5 * time.Second
)

// projectRole is the part of a node's configuration that only projects besides the default one have.
type projectRole struct {
	name   string
	parent *Node
	// group is the ID of the group to join; zero to begin one, or to continue without others.
	group logstore.ClusterID
}

// port returns the transport that a project shares, or nil if the node runs alone.
func (r *projectRole) port() *transport.Transport { return r.parent.raft.Peers() }

// url returns the URL of the project on this node, or "" if it is not known yet.
func (r *projectRole) url() string {
	if url := r.parent.members.HTTP(); url != "" {
		return url + "/p/" + r.name
	}
	return ""
}

// keepGroup keeps the members of a project the same as those of the default project, until ctx ends.
func (n *Node) keepGroup(ctx context.Context) {
	tasks.Repeat(ctx, n.log, tasks.Job{Name: "follow the default project", Every: groupsEvery, Run: func(ctx context.Context) error {
		if err := n.followParent(ctx); err != nil && ctx.Err() == nil { // usual while a cluster starts
			n.log.Debug("cannot follow the default project yet; trying again", "error", err)
		}
		return nil
	}})
}

func (n *Node) followParent(ctx context.Context) error {
	parent := n.cfg.project.parent
	n.members.SetHTTP(n.cfg.project.url())
	own := n.raft.Status()
	isMember := slices.ContainsFunc(own.Nodes, func(m cluster.Member) bool { return m.ID == own.ID })
	if !isMember {
		return n.joinGroup(ctx)
	}
	if !n.raft.IsLeader() {
		return nil
	}
	for _, m := range own.Nodes {
		if parent.members.IsRemoved(m.ID) {
			return n.members.Remove(ctx, m.ID, true)
		}
	}
	leader, _ := parent.raft.Leader()
	canLead := slices.ContainsFunc(own.Nodes, func(m cluster.Member) bool { return m.ID == leader && m.Voter })
	if leader == own.ID || !canLead {
		return nil
	}
	return n.members.Transfer(ctx, leader)
}

// joinGroup asks the members of the default project, one of which leads this one.
func (n *Node) joinGroup(ctx context.Context) error {
	parent := n.cfg.project.parent
	v := n.members.Vitals()
	voter := !parent.cfg.Cluster.Learner
	body, err := json.Marshal(membership.JoinRequest{
		ID: v.ID, Disk: v.Disk, Address: v.Address, HTTP: v.HTTP, Version: v.Version, Formats: v.Formats, Voter: &voter,
	})
	if err != nil {
		return err
	}
	failures := []error{errors.New("no node leads the project")}
	for _, m := range parent.raft.Status().Nodes {
		if m.ID == v.ID {
			continue
		}
		if err := n.askToJoin(ctx, m, body); err != nil {
			failures = append(failures, err)
			continue
		}
		return nil
	}
	return errors.Join(failures...)
}

func (n *Node) askToJoin(ctx context.Context, m cluster.Member, body []byte) error {
	ctx, cancel := context.WithTimeout(ctx, groupJoinTimeout)
	defer cancel()
	request, response := fasthttp.AcquireRequest(), fasthttp.AcquireResponse()
	defer fasthttp.ReleaseRequest(request)
	defer fasthttp.ReleaseResponse(response)
	request.Header.SetMethod(fasthttp.MethodPost)
	request.Header.SetHost(m.ID)
	request.SetRequestURI(groupJoinPath)
	request.SetBody(body)
	if err := n.raft.Peers().Call(ctx, m.ID, m.Address, request, response); err != nil {
		return err
	}
	if response.StatusCode() != fasthttp.StatusOK {
		return fmt.Errorf("node %s answers: %.300s", m.ID, response.Body())
	}
	return nil
}

// serveGroup lets other nodes join a project, and forward requests for it.
func (n *Node) serveGroup() {
	peers := n.raft.Peers()
	if peers == nil {
		return
	}
	peers.Handle(groupJoinPath, func(c *fasthttp.RequestCtx) {
		var request membership.JoinRequest
		err := json.Unmarshal(c.PostBody(), &request)
		if err == nil && request.ID != transport.Caller(c) {
			err = fmt.Errorf("node %s asks for another one", transport.Caller(c))
		}
		if err == nil {
			ctx, cancel := context.WithTimeout(context.Background(), groupJoinTimeout)
			defer cancel()
			_, err = n.members.Join(ctx, request, true)
		}
		if err != nil {
			c.Error(err.Error(), fasthttp.StatusConflict)
		}
	})
	peers.HandleRest(n.server.Handle)
}

// follow starts and stops the projects of a cluster as the log says, until ctx ends.
func (p *projects) follow(ctx context.Context) {
	if err := p.node.raft.WaitReady(ctx); err != nil {
		return // ctx has ended
	}
	p.setAsideDeleted()
	tasks.Repeat(ctx, p.node.log, tasks.Job{Name: "start and stop projects", Every: groupsEvery, Run: func(ctx context.Context) error {
		p.adapt(ctx)
		return nil
	}})
}

// setAsideDeleted renames the directories of projects that were deleted while this node was down. Otherwise, a new project with the same
// name would find them.
func (p *projects) setAsideDeleted() {
	p.changing.Lock() // a project that is being created has a directory before it has a name in the log
	defer p.changing.Unlock()
	if p.closed {
		return
	}
	dirs, err := datadir.Projects(p.node.cfg.DataDir)
	for _, dir := range dirs {
		if name := filepath.Base(dir); !slices.Contains(p.names(), name) && p.find(name) == nil {
			_, renameErr := p.setAside(name)
			err = errors.Join(err, renameErr)
		}
	}
	if err != nil {
		p.node.log.Error("cannot set aside the data of deleted projects", "error", err)
	}
}

// isAlone reports whether there are no other nodes that could have a project.
func (p *projects) isAlone() bool {
	if p.node.raft.Peers() == nil {
		return true
	}
	s := p.node.raft.Status()
	return p.node.raft.IsLeader() && len(s.Nodes) == 1 && s.Nodes[0].ID == s.ID
}

func (p *projects) adapt(ctx context.Context) {
	names := p.names()
	p.mu.Lock()
	var gone []string
	for name, running := range p.running {
		if group, known := p.group(name); !slices.Contains(names, name) && !running.isNew || known && group != running.group() && !p.node.raft.IsLeader() {
			gone = append(gone, name)
		}
	}
	p.mu.Unlock()
	for _, name := range gone {
		if dir, err := p.Stop(ctx, name); err != nil {
			p.node.log.Error("cannot stop a deleted project", "project", name, "error", err)
		} else {
			p.node.log.Info("stopped a project that was deleted", "project", name, "kept", dir)
		}
	}
	for _, name := range names {
		if err := p.adaptOne(ctx, name); err != nil && ctx.Err() == nil {
			p.node.log.Error("cannot start a project; trying again", "project", name, "error", err)
		}
	}
	if !p.node.raft.IsLeader() {
		return
	}
	for _, d := range p.groups.AllStored() {
		if !slices.Contains(names, d.Name) && p.find(d.Name) == nil {
			_ = p.groups.Delete(ctx, d.Name) // the next round tries again
		}
	}
}

// adaptOne starts a project, and stores the ID of its group if this node has begun it.
func (p *projects) adaptOne(ctx context.Context, name string) error {
	group, known := p.group(name)
	running := p.find(name)
	if running == nil {
		p.changing.Lock()
		defer p.changing.Unlock()
		if p.closed {
			return nil
		}
		isAlone := p.isAlone()
		if p.find(name) != nil || !known && !isAlone && !p.hasLog(name) {
			return nil // the node that has the data stores the ID
		}
		if isAlone {
			group = logstore.ClusterID{} // its log can be that of a restored backup
		}
		started, err := p.open(ctx, name, group)
		if errors.Is(err, logstore.ErrOtherCluster) { // it was deleted, and created again, while this node was down
			_, err = p.setAside(name)
			return err
		}
		if err == nil {
			p.set(name, started)
		}
		return err
	}
	p.mu.Lock()
	running.isNew = false
	p.mu.Unlock()
	if p.node.raft.IsLeader() && group != running.group() {
		return p.putGroup(ctx, name, running)
	}
	return nil
}

func (p *projects) putGroup(ctx context.Context, name string, running *project) error {
	id := running.group()
	_, err := p.groups.Put(ctx, name, new(hex.AppendEncode(nil, id[:])))
	return err
}

// group returns the ID of a project's group, as the log has it.
func (p *projects) group(name string) (id logstore.ClusterID, known bool) {
	d, ok := p.node.db.Document(groupDocument, name)
	if !ok {
		return id, false
	}
	n, err := hex.Decode(id[:], d.Value)
	return id, err == nil && n == len(id)
}

func (p *projects) hasLog(name string) bool {
	_, err := p.node.fs.Stat(filepath.Join(p.node.cfg.DataDir, datadir.ProjectsDir, name, cluster.LogDir))
	return err == nil
}

// group returns the ID of the group that a running project belongs to.
func (p *project) group() (id logstore.ClusterID) {
	_, _ = hex.Decode(id[:], []byte(p.node.raft.Status().ClusterID)) // it is the text of one
	return id
}

// groupSpec has the ID of the Raft group of each project.
var groupSpec = docstore.Spec[[]byte]{
	Kind: groupDocument, Noun: "Raft group of a project", Limits: docstore.Limits{Documents: 1000, Bytes: 100},
	NoReferences: true, NoPersonalData: true, Rebuild: docstore.RebuildNone,
}
