package transport

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"
)

// checkRequest rejects what no leader sends. The Raft library would panic, some of it after storing it, and then at every start.
func checkRequest(request any) error {
	switch request := request.(type) {
	case *raft.AppendEntriesRequest:
		for i, entry := range request.Entries {
			index := request.PrevLogEntry + 1 + uint64(i)
			if err := checkEntry(entry, index); err != nil {
				return fmt.Errorf("%w: entry %d: %w", errMalformed, index, err)
			}
		}
	case *raft.InstallSnapshotRequest:
		if request.SnapshotVersion != raft.SnapshotVersionMax {
			return fmt.Errorf("%w: a snapshot of version %d", errMalformed, request.SnapshotVersion)
		}
		if err := checkConfiguration(request.Configuration); err != nil {
			return fmt.Errorf("%w: snapshot: %w", errMalformed, err)
		}
	}
	return nil
}

func checkEntry(entry *raft.Log, index uint64) error {
	if entry == nil {
		return errors.New("it is missing")
	}
	if entry.Index != index {
		return fmt.Errorf("it has the index %d", entry.Index)
	}
	switch entry.Type {
	case raft.LogCommand, raft.LogNoop, raft.LogBarrier:
		return nil
	case raft.LogConfiguration:
		return checkConfiguration(entry.Data)
	}
	return fmt.Errorf("unknown type %d", entry.Type)
}

func checkConfiguration(b []byte) error {
	var members raft.Configuration
	err := checkLengths(b)
	if err == nil {
		err = decode(b, &members)
	}
	if err != nil {
		return fmt.Errorf("read members: %w", err)
	}
	if !slices.ContainsFunc(members.Servers, func(s raft.Server) bool { return s.Suffrage == raft.Voter }) {
		return errors.New("no member has a vote")
	}
	return nil
}

// checkLengths returns an error unless b has all that its first MessagePack value announces, and no more than a message may have.
func checkLengths(b []byte) error {
	c := raftConn{in: bufio.NewReader(bytes.NewReader(b)), missing: 1}
	for c.missing > 0 {
		size, err := c.nextValue()
		if err != nil {
			return err
		}
		if _, err := c.in.Discard(size); err != nil {
			return err
		}
	}
	return nil
}
