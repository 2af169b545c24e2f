package server

import (
	"github.com/valyala/fasthttp"

	"spoor/cluster/membership"
	"spoor/engine"
	"spoor/server/core/api"
	"spoor/server/core/auth"
)

// checkLeads returns nil while this node decides on writes.
func (s *Server) checkLeads() error {
	if !s.opts.Cluster.IsLeader() {
		return ErrNotLeader
	}
	return s.back.Status.Ready()
}

// singleNodeStatus is the state of a cluster that consists of this node.
func (s *Server) singleNodeStatus() membership.Status {
	c := s.back.Status.Cluster()
	self := membership.NodeStatus{
		ID: c.Node, Voter: true, State: membership.StateLeader, Applied: c.Applied,
		Silent: new(float64),
	}
	return membership.Status{
		Leader: c.Node, Term: c.Term, CommandVersion: engine.MaxEntryVersion,
		Nodes: []membership.NodeStatus{self},
	}
}

// postJoin adds a node to the cluster. The request needs an admin key, or a join token in its body.
func (s *Server) postJoin(ctx *fasthttp.RequestCtx, to target) error {
	if err := s.checkReady(); err != nil {
		return err
	}
	trusted := s.checkAccess(ctx, accessRule{role: auth.Admin}) == nil
	ctx.Response.Header.Del(fasthttp.HeaderWWWAuthenticate)
	join := s.serveJSON(func(r *api.Request) (any, error) { return s.membersAPI.Join(r, trusted) })
	return join(ctx, to)
}
