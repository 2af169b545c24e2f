package kafka

import (
	"context"
	"errors"
	"fmt"
	"maps"

	"github.com/google/uuid"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Offsets are the next records to read, by partition.
type Offsets map[int32]int64

// Message is a record that was read.
type Message struct {
	Partition int32
	Offset    int64
	Value     []byte // valid until the next call of Read
	headers   []kgo.RecordHeader
}

// Header returns the value of a header; "" if the message has none.
func (m *Message) Header(name string) string {
	for i := range m.headers {
		if m.headers[i].Key == name {
			return string(m.headers[i].Value)
		}
	}
	return ""
}

// idSpace is the UUID namespace of the eventIds of messages without one.
var idSpace = uuid.MustParse("0b6ee2c4-5d0b-5f0d-9d0e-3f4c1a6a5b5e")

// EventID returns an eventId for the event in a message of a topic: the same whenever the message is read.
func (m *Message) EventID(topic string) string {
	return uuid.NewSHA1(idSpace, fmt.Appendf(nil, "%s/%d/%d", topic, m.Partition, m.Offset)).String()
}

// Reader reads a topic. It belongs to no consumer group: the caller keeps the offsets.
type Reader struct {
	client *kgo.Client
	topic  string
}

// FindOffsets returns the offsets of all partitions of a topic: of their first records, or after their last ones.
func FindOffsets(ctx context.Context, from *Address, password string, dial Dial, first bool) (Offsets, error) {
	client, err := from.newClient(password, dial)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	list := kadm.NewClient(client).ListCommittedOffsets
	if first {
		list = kadm.NewClient(client).ListStartOffsets
	}
	listed, err := list(ctx, from.Topic)
	if err == nil {
		err = listed.Error()
	}
	if errors.Is(err, kerr.UnknownTopicOrPartition) {
		return nil, fmt.Errorf("there is no topic %q yet; create it, or start what writes to it", from.Topic)
	}
	if err != nil {
		return nil, explain("reach the topic", err)
	}
	offsets := Offsets{}
	for partition, at := range listed[from.Topic] {
		offsets[partition] = at.Offset
	}
	if len(offsets) == 0 {
		return nil, fmt.Errorf("there is no topic %q", from.Topic)
	}
	return offsets, nil
}

// NewReader returns a reader that begins at some offsets.
func NewReader(from *Address, password string, dial Dial, offsets Offsets) (*Reader, error) {
	starts := map[int32]kgo.Offset{}
	for partition, offset := range offsets {
		starts[partition] = kgo.NewOffset().At(offset)
	}
	client, err := from.newClient(password, dial,
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{from.Topic: starts}),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.ConsumeResetOffset(kgo.NoResetOffset()),
		kgo.FetchMaxBytes(maxFetchBytes), kgo.FetchMaxPartitionBytes(maxFetchBytes/4), kgo.MaxConcurrentFetches(2))
	if err != nil {
		return nil, err
	}
	return &Reader{client: client, topic: from.Topic}, nil
}

// Limits of what is read at once.
const (
	maxFetchBytes = 16 << 20
	maxMessages   = 10_000
)

// ErrDeleted says that the topic has deleted messages before they were read.
var ErrDeleted = errors.New("the topic has deleted messages before they were read; to read on, delete the topic here and add it again")

// Read waits for messages, and returns the offsets after them. There can be none if ctx ends.
func (r *Reader) Read(ctx context.Context, offsets Offsets) ([]Message, Offsets, error) {
	fetches := r.client.PollRecords(ctx, maxMessages)
	if ctx.Err() != nil {
		return nil, offsets, nil
	}
	if failed := fetches.Errors(); len(failed) > 0 {
		if errors.Is(failed[0].Err, kerr.OffsetOutOfRange) {
			return nil, offsets, ErrDeleted
		}
		return nil, offsets, explain("read the topic", failed[0].Err)
	}
	next := maps.Clone(offsets)
	messages := make([]Message, 0, fetches.NumRecords())
	fetches.EachRecord(func(record *kgo.Record) {
		messages = append(messages, Message{record.Partition, record.Offset, record.Value, record.Headers})
		next[record.Partition] = record.Offset + 1
	})
	return messages, next, nil
}

// Close ends the connection.
func (r *Reader) Close() { r.client.Close() }
