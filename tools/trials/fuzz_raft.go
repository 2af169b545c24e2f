//go:build linux

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"
)

// A request of the Raft library is one of these bytes, and a structure in MessagePack.
const (
	appendEntries byte = iota
	requestVote
	installSnapshot
	timeoutNow
	requestPreVote
)

// edgeValues are MessagePack: nil, the largest number, and the beginnings of the largest or most deeply nested values of each type.
var edgeValues = []string{
	"\xc0", "\xc1", "\xcf\xff\xff\xff\xff\xff\xff\xff\xff", "\x91\xc0", "\xc6\xff\xff\xff\xff", "\xdb\xff\xff\xff\xff", "\xc9\xff\xff\xff\xff\x01",
	"\xdd\xff\xff\xff\xff", "\xdf\xff\xff\xff\xff", strings.Repeat("\x91", 5000),
}

func pack(dst []byte, values ...any) []byte {
	b := bytes.NewBuffer(dst)
	for _, v := range values {
		codec.NewEncoder(b, &codec.MsgpackHandle{}).MustEncode(v)
	}
	return b.Bytes()
}

// mutatePacked changes some bytes, or puts an edge value after the name of a field.
func mutatePacked(r *rand.Rand, b []byte) []byte {
	name := oneOf(r, "Addr", "ID", "Entries", "Data", "AppendedAt", "Configuration", "Size", "LastLog", "Term")
	if at := bytes.Index(b, []byte(name)); at >= 0 && r.IntN(2) == 0 {
		return slices.Insert(b, at+len(name), []byte(oneOf(r, edgeValues...))...)
	}
	return mutateBytes(r, b)
}

var guestHeader = raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(guestID), Addr: []byte("guest:7490")}

func someConfiguration() []byte {
	return raft.EncodeConfiguration(raft.Configuration{Servers: []raft.Server{{ID: "n1", Address: "n1:7490"}}})
}

// staleRequest returns a damaged request. If it can still be decoded, it is from before the first term, so nodes do not obey it.
func staleRequest(r *rand.Rand) []byte {
	entry := &raft.Log{Index: 1, Data: []byte("data"), AppendedAt: time.Now()}
	requests := [][]byte{
		pack([]byte{appendEntries}, raft.AppendEntriesRequest{RPCHeader: guestHeader, Entries: []*raft.Log{entry}}),
		pack([]byte{requestVote}, raft.RequestVoteRequest{RPCHeader: guestHeader}),
		pack([]byte{requestPreVote}, raft.RequestPreVoteRequest{RPCHeader: guestHeader}),
		pack([]byte{timeoutNow}, raft.TimeoutNowRequest{}),
		pack([]byte{installSnapshot}, raft.InstallSnapshotRequest{RPCHeader: guestHeader, SnapshotVersion: 1, Configuration: someConfiguration(), Size: 9}),
	}
	for {
		b := mutatePacked(r, slices.Clone(oneOf(r, requests...)))
		if len(b) == 0 {
			continue
		}
		var got struct {
			ProtocolVersion int
			Term            uint64
		}
		_ = codec.NewDecoderBytes(b[1:], &codec.MsgpackHandle{}).Decode(&got) // what it read before an error counts, too
		startsElection := b[0] == timeoutNow && got.ProtocolVersion != 0      // it has no term
		if got.Term == 0 && !startsElection {
			return b
		}
	}
}

// raftResponse returns a damaged response: an error text and a structure. It has no term, which would depose the leader.
func raftResponse(r *rand.Rand) []byte {
	for {
		response := raft.AppendEntriesResponse{RPCHeader: guestHeader, LastLog: r.Uint64() >> r.IntN(64), Success: r.IntN(2) == 0}
		b := mutatePacked(r, pack(nil, "", response))
		if r.IntN(10) == 0 {
			b = []byte(oneOf(r, edgeValues...))
		}
		var text string
		decoder := codec.NewDecoderBytes(b, &codec.MsgpackHandle{})
		_, _ = decoder.Decode(&text), decoder.Decode(&response)
		if response.Term == 0 {
			return b
		}
	}
}

// currentRequest returns a request that a follower takes for one of its leader, with content that no leader sends. It returns
// nil if the node is not a follower.
func (g *guest) currentRequest(ctx context.Context, m *machine, r *rand.Rand) []byte {
	var cluster struct {
		Leader string
		Term   uint64
		Nodes  []struct{ ID, Address string }
	}
	if m.get(ctx, http.MethodGet, "/api/cluster", "", &cluster) != nil || cluster.Leader == "" || cluster.Leader == m.name() {
		return nil
	}
	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(cluster.Leader)}
	for _, n := range cluster.Nodes {
		if n.ID == cluster.Leader {
			header.Addr = []byte(n.Address)
		}
	}
	var log struct {
		Last uint64 `json:"last_index"`
	}
	if b, err := g.call(ctx, m, peerCall{method: http.MethodPost, path: "/cluster/vitals"}); err != nil || json.Unmarshal(b, &log) != nil {
		return nil
	}
	valid := someConfiguration()
	broken := oneOf(r, valid[:r.IntN(len(valid))], []byte(oneOf(r, edgeValues...)))
	if r.IntN(2) == 0 {
		body := oneOf(r, "", "null", "{", `{"version":2,"machine_index":1}`, `{"version":1,"machine_index":-1}`)
		return append(pack([]byte{installSnapshot}, raft.InstallSnapshotRequest{
			RPCHeader: header, Term: cluster.Term, SnapshotVersion: oneOf[raft.SnapshotVersion](r, 1, 1, 1, 0, 2), LastLogIndex: log.Last,
			Configuration: oneOf(r, valid, broken), Peers: broken, Size: int64(len(body)) + oneOf[int64](r, 0, 0, 1, -100, 1<<62),
		}), body...)
	}
	next := log.Last + 1
	entry := oneOf(r, nil,
		&raft.Log{Index: next, Term: cluster.Term, Type: raft.LogConfiguration, Data: broken},
		&raft.Log{Index: next, Term: cluster.Term, Type: oneOf(r, raft.LogAddPeerDeprecated, raft.LogRemovePeerDeprecated, 200), Data: broken},
		&raft.Log{Index: oneOf(r, 0, log.Last-1, 1<<64-1), Type: raft.LogNoop})
	return pack([]byte{appendEntries}, raft.AppendEntriesRequest{
		RPCHeader: header, Term: cluster.Term, PrevLogEntry: log.Last, PrevLogTerm: cluster.Term, Entries: []*raft.Log{entry},
	})
}

// raft sends a malformed request of the Raft library. The node must go on while the connection is still open.
func (g *guest) raft(ctx context.Context, r *rand.Rand) error {
	m, b := g.w.pick(r), staleRequest(r)
	switch n := r.IntN(1000); {
	case n < 2: // endless entries, or an endless text
		begin := oneOf(r, "\x81\xa7Entries\xdd\xff\xff\xff\xff", "\x81\xa4Addr\xc6\xff\xff\xff\xff")
		return g.flood(ctx, m, "raft", append([]byte{appendEntries}, begin...), 0x80)
	case n < 300:
		if current := g.currentRequest(ctx, m, r); current != nil {
			b = current
		}
	}
	c, err := g.connect(ctx, m, "raft", "")
	if err != nil {
		return err
	}
	defer c.Close()
	_, _ = c.Write(b)
	_ = c.SetDeadline(time.Now().Add(20 * time.Millisecond))
	_, _ = c.Read(make([]byte, 1)) // time to act on it
	if err := g.probe(ctx, m); err != nil {
		return fmt.Errorf("%w, after %.400q", err, b)
	}
	return nil
}

// probe returns an error unless the main loop of Raft responds on a node.
func (g *guest) probe(ctx context.Context, m *machine) error {
	c, err := g.connect(ctx, m, "raft", "")
	if err != nil {
		return err
	}
	defer c.Close()
	_, _ = c.Write(pack([]byte{appendEntries}, raft.AppendEntriesRequest{RPCHeader: guestHeader})) // reading fails, too
	if _, err := c.Read(make([]byte, 1)); err != nil {
		return fmt.Errorf("no response from Raft on %s: %w", m.name(), err)
	}
	return nil
}
