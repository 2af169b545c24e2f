package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"time"

	"github.com/hashicorp/raft"

	"spoor/cluster/logstore"
	"spoor/cluster/transport"
	"spoor/internal/vfs"
)

// Limits and defaults.
const (
	// MaxEntryBytes is the maximum size of a proposal: a full batch and the largest event. The Raft
	// library limits messages by entries, not bytes. Versions that proposed up to 1 MiB store and
	// apply larger entries, too.
	MaxEntryBytes = 1536 << 10
	// maxBatchEntries is the maximum number of entries that are written, sent and applied together.
	maxBatchEntries = 64

	DefaultMaxInFlight      = 4096
	DefaultMaxInFlightBytes = 64 << 20
	DefaultCheckpointBytes  = 256 << 20
	DefaultCutDelay         = 5 * time.Minute
	DefaultTrailingBytes    = 64 << 20
	DefaultElectionTimeout  = time.Second

	// enqueueTimeout is how long a proposal waits before the log accepts it.
	enqueueTimeout = 2 * time.Second
	// maxUnappliedBytes limits how far the log is read ahead of the state machine when a node
	// starts or catches up. It must exceed two batches.
	maxUnappliedBytes = (2*maxBatchEntries + 1) * MaxEntryBytes
)

// The transport must allow for the largest batch. Otherwise this does not compile.
const (
	_ = uint(transport.MaxRaftValueBytes - MaxEntryBytes)
	_ = uint(transport.MaxRaftMessageBytes - maxBatchEntries*MaxEntryBytes)
)

// StateMachine is what the log replicates: the engine.
type StateMachine interface {
	// Apply applies entries one at a time, in log order. It must not fail, because every node
	// applies the same entries. data is valid only during the call.
	Apply(index uint64, data []byte) any
	// DurableIndex returns the index up to which all entries are durable in the state machine's own
	// files. Entries up to its value at start are not applied again.
	DurableIndex() uint64
	// Checkpoint makes all previously applied entries durable and returns the index up to which
	// that holds. It may take seconds; Apply continues meanwhile.
	Checkpoint(ctx context.Context) (uint64, error)
}

// Config configures a node.
type Config struct {
	// ID is the permanent name of the node in the cluster.
	ID string
	// RaftAddr is the address to listen on for other nodes, or "" for a single node.
	RaftAddr string
	// RaftAdvertise is the address at which other nodes reach this one. Default: RaftAddr.
	RaftAdvertise string
	// Port is the transport of another cluster of the same nodes. If it is set, this one uses it under the name Group, instead of RaftAddr.
	Port  *transport.Transport
	Group string
	// PeerTLS holds the node's certificates. It may be nil only if RaftAddr is a loopback address.
	PeerTLS *transport.TLS
	// Formats are the format versions that this program supports.
	Formats transport.Formats
	// EntryVersion returns the version of an entry. nil means that all have version 1.
	EntryVersion func(entry []byte) uint32
	// PeerDial connects to other nodes. Default: TCP. Tests inject faults here.
	PeerDial func(ctx context.Context, address string) (net.Conn, error)
	// Dir contains the log and the snapshots.
	Dir string
	FS  vfs.FS // default: the operating system's
	// Bootstrap creates a cluster of this node if Dir has no log.
	Bootstrap bool
	// MustHaveJoined makes Open fail with ErrOwnCluster if the log is that of a node that has never had a port for others.
	MustHaveJoined bool
	// ClusterID is the expected id of the log, or the id of a new one. Zero accepts any and
	// generates a random one.
	ClusterID logstore.ClusterID
	Logger    *slog.Logger
	// OnFatal is called once when the node cannot continue. The process must exit immediately; the
	// next start recovers. OnFatal must not call the node.
	OnFatal func(error)

	MaxInFlight      int           // maximum number of pending proposals
	MaxInFlightBytes int64         // and their size
	SegmentBytes     int64         // size of a log file
	CheckpointBytes  int64         // log size that triggers a checkpoint
	TrailingBytes    int64         // log size to keep after a checkpoint, for slower nodes
	CutDelay         time.Duration // how long slower nodes can still get entries after CutLog
	ElectionTimeout  time.Duration // how long a node waits without a leader before it starts an election
	StallLimit       time.Duration // maximum duration of a disk operation

	// Installer receives the state of another node if this node needs entries that the log no
	// longer has. If it is nil, such a node must be replaced.
	Installer StateReceiver
	// StateLost says that the state machine is empty because its files were damaged. The node receives the state of another
	// one before it starts. Its log and its votes are intact, so it stays the same member.
	StateLost bool
	// OnStateLost is called with the id of the cluster before that transfer, during which Open does not return. It can be nil.
	OnStateLost func(clusterID string)
	// OnTransport is called with the connection to the other nodes, before the node starts.
	OnTransport func(*transport.Transport)

	// Transport replaces the Raft transport on RaftAddr, for tests.
	Transport raft.Transport
}

func (c *Config) setDefaults() error {
	if c.ID == "" {
		return errors.New("the node needs an id")
	}
	if c.OnFatal == nil {
		return errors.New("OnFatal is required: a failed node must end the process")
	}
	if c.FS == nil {
		c.FS = vfs.OS()
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	setDefault(&c.MaxInFlight, DefaultMaxInFlight)
	setDefault(&c.MaxInFlightBytes, DefaultMaxInFlightBytes)
	setDefault(&c.SegmentBytes, logstore.DefaultSegmentBytes)
	setDefault(&c.CheckpointBytes, DefaultCheckpointBytes)
	setDefault(&c.CutDelay, DefaultCutDelay)
	setDefault(&c.TrailingBytes, DefaultTrailingBytes)
	setDefault(&c.ElectionTimeout, DefaultElectionTimeout)
	setDefault(&c.StallLimit, logstore.DefaultStallLimit)
	if c.MaxInFlightBytes < MaxEntryBytes {
		return fmt.Errorf("MaxInFlightBytes is %d, less than the size of one entry (%d)", c.MaxInFlightBytes,
			MaxEntryBytes)
	}
	return nil
}

func setDefault[T comparable](v *T, to T) {
	var zero T
	if *v == zero {
		*v = to
	}
}

// raftConfig returns the configuration of the Raft library. Its own snapshot triggers are disabled;
// see watch.
func (c *Config) raftConfig(notify chan<- bool) *raft.Config {
	rc := raft.DefaultConfig()
	rc.LocalID = raft.ServerID(c.ID)
	rc.HeartbeatTimeout = c.ElectionTimeout
	rc.ElectionTimeout = c.ElectionTimeout
	rc.LeaderLeaseTimeout = c.ElectionTimeout / 2
	rc.MaxAppendEntries = maxBatchEntries
	rc.BatchApplyCh = true
	rc.ShutdownOnRemove = false
	rc.TrailingLogs = 1
	rc.SnapshotThreshold = 1 << 62
	rc.SnapshotInterval = 24 * time.Hour
	rc.NoSnapshotRestoreOnStart = true
	rc.NoLegacyTelemetry = true
	rc.NotifyCh = notify
	rc.Logger = newLogger(c.Logger)
	return rc
}
