package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"
	"github.com/valyala/fasthttp"

	"spoor/cluster/transport"
)

// newTransport connects to the other nodes. Without an address it opens no port.
func (n *Node) newTransport() (raft.Transport, error) {
	c := &n.cfg
	if c.Port != nil {
		var err error
		if n.peers, err = c.Port.Group(c.Group, n.store.Cluster(), c.Logger); err != nil {
			return nil, err
		}
	} else if c.RaftAddr != "" {
		var err error
		if n.peers, err = transport.Open(transport.Options{
			Listen: c.RaftAddr, Advertise: c.RaftAdvertise, Cluster: n.store.Cluster(), ID: c.ID,
			Formats: c.Formats, TLS: c.PeerTLS, Logger: c.Logger, Dial: c.PeerDial,
		}); err != nil {
			return nil, err
		}
	}
	if n.peers != nil && c.OnTransport != nil {
		c.OnTransport(n.peers)
	}
	switch {
	case c.Transport != nil:
		return steady{c.Transport, n}, nil
	case n.peers != nil:
		return steady{n.peers.RaftTransport(newLogger(c.Logger)), n}, nil
	}
	_, t := raft.NewInmemTransport(raft.ServerAddress(c.ID))
	return steady{t, n}, nil
}

// Peers returns the transport to other nodes, or nil if Config.RaftAddr is empty.
func (n *Node) Peers() *transport.Transport { return n.peers }

// ErrNoPeer is wrapped if a node is not a member, or this one cannot talk to others.
var ErrNoPeer = errors.New("no such node in the cluster")

// Call sends a request to another member, see transport.Transport.Call.
func (n *Node) Call(ctx context.Context, id string, req *fasthttp.Request, resp *fasthttp.Response) error {
	if n.peers != nil {
		for _, s := range n.raft.GetConfiguration().Configuration().Servers {
			if s.ID == raft.ServerID(id) {
				return n.peers.Call(ctx, id, string(s.Address), req, resp)
			}
		}
	}
	return fmt.Errorf("call %q: %w: %w", id, transport.ErrNotReached, ErrNoPeer)
}

// steady is a transport that works around problems of the library.
type steady struct {
	raft.Transport
	node *Node
}

// SetHeartbeatHandler does nothing, so that heartbeats go to the library's main loop like all other messages. The library's fast
// path races with the main loop and is unsafe after a partition heals.
func (steady) SetHeartbeatHandler(func(raft.RPC)) {}

// InstallSnapshot sends the same snapshot until the follower has received its state, see Node.offerSnapshot.
func (s steady) InstallSnapshot(id raft.ServerID, target raft.ServerAddress, args *raft.InstallSnapshotRequest,
	resp *raft.InstallSnapshotResponse, data io.Reader,
) error {
	content, err := io.ReadAll(io.LimitReader(data, maxManifestBytes))
	if err != nil {
		return err
	}
	return s.node.offerSnapshot(args.Term, func() error {
		return s.Transport.InstallSnapshot(id, target, args, resp, bytes.NewReader(content))
	})
}

// RequestPreVote implements raft.WithPreVote, which embedding does not promote.
func (s steady) RequestPreVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestPreVoteRequest,
	resp *raft.RequestPreVoteResponse,
) error {
	t, ok := s.Transport.(raft.WithPreVote)
	if !ok {
		return fmt.Errorf("request pre-vote from %s: not supported by the transport", id)
	}
	return t.RequestPreVote(id, target, args, resp)
}

// Close implements raft.WithClose.
func (s steady) Close() error {
	if t, ok := s.Transport.(raft.WithClose); ok {
		return t.Close()
	}
	return nil
}
