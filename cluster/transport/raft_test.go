package transport

import (
	"bytes"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
)

// raftPair is a node that sends, and one that receives.
type raftPair struct {
	a, b     *Transport
	from, to raft.Transport
}

func newRaftPair(t *testing.T) raftPair {
	t.Helper()
	p := raftPair{a: open(t, options("n1")), b: open(t, options("n2"))}
	p.from, p.to = p.a.RaftTransport(hclog.NewNullLogger()), p.b.RaftTransport(hclog.NewNullLogger())
	t.Cleanup(func() {
		require.NoError(t, p.from.(raft.WithClose).Close())
		require.NoError(t, p.to.(raft.WithClose).Close())
	})
	return p
}

// send writes bytes after the hello, and leaves the connection open.
func (p raftPair) send(t *testing.T, b []byte) net.Conn {
	t.Helper()
	c, err := p.a.dial(within(t), target{"n2", p.b.Addr()}, purposeRaft)
	require.NoError(t, err)
	t.Cleanup(func() { _ = c.Close() })
	require.NoError(t, c.SetDeadline(time.Now().Add(10*time.Second)))
	_, err = c.Write(b)
	require.NoError(t, err)
	return c
}

func packed(kind byte, v any) []byte {
	b := bytes.NewBuffer([]byte{kind})
	codec.NewEncoder(b, &codec.MsgpackHandle{}).MustEncode(v)
	return b.Bytes()
}

func members() []byte {
	return raft.EncodeConfiguration(raft.Configuration{Servers: []raft.Server{{ID: "n1", Address: "a:1"}}})
}

func TestMalformedRequestsDoNotReachTheRaftLibrary(t *testing.T) {
	entries := func(entries ...*raft.Log) []byte {
		return packed(0, raft.AppendEntriesRequest{PrevLogEntry: 4, Entries: entries})
	}
	snapshot := func(configuration []byte, size int64) []byte {
		return packed(installSnapshot, raft.InstallSnapshotRequest{SnapshotVersion: 1, Configuration: configuration, Size: size})
	}
	for name, request := range map[string][]byte{
		"missing entry":              entries(nil),
		"gap":                        entries(&raft.Log{Index: 5}, &raft.Log{Index: 7}),
		"obsolete type":              entries(&raft.Log{Index: 5, Type: raft.LogAddPeerDeprecated}),
		"torn members":               entries(&raft.Log{Index: 5, Type: raft.LogConfiguration, Data: members()[:9]}),
		"no members":                 entries(&raft.Log{Index: 5, Type: raft.LogConfiguration, Data: []byte{0xc0}}),
		"snapshot with torn members": snapshot(members()[:9], 0),
		"huge snapshot":              snapshot(members(), 1<<40),
		"endless entries":            []byte("\x00\x81\xa7Entries\xdd\xff\xff\xff\xff"),
		"endless text":               []byte("\x00\x81\xa4Addr\xc6\x7f\xff\xff\xff"),
	} {
		t.Run(name, func(t *testing.T) {
			p := newRaftPair(t)
			c := p.send(t, request)
			// Nobody responds to requests here, so this is a refusal or the end of the connection.
			if _, err := c.Read(make([]byte, 1)); err != nil {
				require.ErrorIs(t, err, io.EOF)
			}
		})
	}
}

func TestASnapshotReachesTheRaftLibraryOnlyWhenItIsComplete(t *testing.T) {
	p := newRaftPair(t)
	request := raft.InstallSnapshotRequest{SnapshotVersion: 1, Configuration: members(), Size: 4}
	slow := p.send(t, append(packed(installSnapshot, request), "sl"...))
	p.send(t, append(packed(installSnapshot, request), "fast"...))
	for _, want := range []string{"fast", "slow"} {
		rpc := <-p.to.Consumer()
		got, err := io.ReadAll(rpc.Reader)
		require.NoError(t, err)
		require.Equal(t, want, string(got))
		rpc.Respond(&raft.InstallSnapshotResponse{}, nil)
		_, err = slow.Write([]byte("ow"))
		require.NoError(t, err)
	}
}

func TestEntriesOfAllSizesArriveUnchanged(t *testing.T) {
	p := newRaftPair(t)
	request := raft.AppendEntriesRequest{Term: 1 << 40}
	for i, size := range []int{1, 31, 32, 255, 256, 65535, 65536, MaxRaftValueBytes - 5} {
		request.Entries = append(request.Entries, &raft.Log{Index: uint64(i + 1), Term: 1 << (8 * i), Data: []byte(strings.Repeat("\xc1", size))})
	}
	for range 3 { // on the same connection
		sent := make(chan error)
		var response raft.AppendEntriesResponse
		go func() { sent <- p.from.AppendEntries("n2", raft.ServerAddress(p.b.Addr()), &request, &response) }()
		rpc := <-p.to.Consumer()
		rpc.Respond(&raft.AppendEntriesResponse{LastLog: 8}, nil)
		require.NoError(t, <-sent)
		require.EqualValues(t, 8, response.LastLog)
		for i, got := range rpc.Command.(*raft.AppendEntriesRequest).Entries {
			require.True(t, bytes.Equal(request.Entries[i].Data, got.Data))
		}
	}
}

func TestAnEndlessRaftResponseIsAnError(t *testing.T) {
	p := raftPair{a: open(t, options("n1")), b: open(t, options("n2"))}
	from := p.a.RaftTransport(hclog.NewNullLogger())
	defer from.(raft.WithClose).Close()
	go func() {
		if c, err := p.b.raft.Accept(); err == nil {
			_, _ = c.Write([]byte("\xdb\x7f\xff\xff\xff"))
		}
	}()
	err := from.RequestVote("n2", raft.ServerAddress(p.b.Addr()), &raft.RequestVoteRequest{}, &raft.RequestVoteResponse{})
	require.ErrorContains(t, err, "malformed Raft message")
}
