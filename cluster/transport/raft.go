package transport

import (
	"context"
	"fmt"
	"io"
	"net"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

const (
	// rpcTimeout is the timeout of a Raft request.
	rpcTimeout = 10 * time.Second
	// pooledConnections is the number of idle connections to each node.
	pooledConnections = 3
)

// RaftTransport returns the transport for the Raft library. Closing it does not close the port.
func (p *Transport) RaftTransport(log hclog.Logger) raft.Transport {
	t := &addressed{checked: make(chan raft.RPC)}
	t.NetworkTransport = raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream:  stream{p.raft, p},
		Logger:  log,
		MaxPool: pooledConnections,
		// With more than one, a follower whose log failed for a moment can remain without entries
		// forever.
		MaxRPCsInFlight: 1,
		Timeout:         rpcTimeout,
	})
	p.wg.Go(func() { t.checkRequests(p.raft.done, log) })
	return t
}

// stream is the Raft library's part of the port.
type stream struct {
	*queue
	p *Transport
}

// Accept implements raft.StreamLayer.
func (s stream) Accept() (net.Conn, error) {
	conn, err := s.queue.Accept()
	if err != nil {
		return nil, err
	}
	checked := newRaftConn(conn)
	checked.requests = true
	return checked, nil
}

// Dial implements raft.StreamLayer. addressed created the address.
func (s stream) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	node, at, ok := strings.Cut(string(address), "@")
	if !ok {
		return nil, fmt.Errorf("dial %s: the address does not name a node", address)
	}
	ctx, cancel := context.WithTimeout(s.p.ctx, timeout)
	defer cancel()
	conn, err := s.p.dial(ctx, target{node, at}, purposeRaft)
	if err != nil {
		return nil, err
	}
	return newRaftConn(conn), nil
}

// addressed adds the expected node to addresses, as node@address: the library knows it for each
// request, but dials only the address.
type addressed struct {
	*raft.NetworkTransport
	checked chan raft.RPC // requests of other nodes that have passed checkRequest
}

// Consumer implements raft.Transport.
func (t *addressed) Consumer() <-chan raft.RPC { return t.checked }

// checkRequests refuses malformed requests and passes on the others, until the transport is closed.
func (t *addressed) checkRequests(closed <-chan struct{}, log hclog.Logger) {
	for {
		var rpc raft.RPC
		select {
		case rpc = <-t.NetworkTransport.Consumer():
		case <-closed:
			return
		}
		if err := checkRequest(rpc.Command); err != nil {
			log.Error("refused a request of another node", "error", err)
			rpc.Respond(nil, err)
			continue
		}
		select {
		case t.checked <- rpc:
		case <-closed:
			return
		}
	}
}

func at(id raft.ServerID, target raft.ServerAddress) raft.ServerAddress {
	return raft.ServerAddress(string(id) + "@" + string(target))
}

func (t *addressed) AppendEntriesPipeline(id raft.ServerID, target raft.ServerAddress) (raft.AppendPipeline, error) {
	return t.NetworkTransport.AppendEntriesPipeline(id, at(id, target))
}

func (t *addressed) AppendEntries(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest,
	resp *raft.AppendEntriesResponse,
) error {
	return t.NetworkTransport.AppendEntries(id, at(id, target), args, resp)
}

func (t *addressed) RequestVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestVoteRequest,
	resp *raft.RequestVoteResponse,
) error {
	return t.NetworkTransport.RequestVote(id, at(id, target), args, resp)
}

func (t *addressed) RequestPreVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestPreVoteRequest,
	resp *raft.RequestPreVoteResponse,
) error {
	return t.NetworkTransport.RequestPreVote(id, at(id, target), args, resp)
}

func (t *addressed) InstallSnapshot(id raft.ServerID, target raft.ServerAddress, args *raft.InstallSnapshotRequest,
	resp *raft.InstallSnapshotResponse, data io.Reader,
) error {
	return t.NetworkTransport.InstallSnapshot(id, at(id, target), args, resp, data)
}

func (t *addressed) TimeoutNow(id raft.ServerID, target raft.ServerAddress, args *raft.TimeoutNowRequest,
	resp *raft.TimeoutNowResponse,
) error {
	return t.NetworkTransport.TimeoutNow(id, at(id, target), args, resp)
}
