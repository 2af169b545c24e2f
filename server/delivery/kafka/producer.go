package kafka

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Header is a header of records.
type Header struct{ Key, Value string }

// Producer writes records without transactions: after an error, some may be in the topic. It is safe for concurrent use.
type Producer struct {
	client  *kgo.Client
	timeout time.Duration
	headers []kgo.RecordHeader
	closing sync.Once
}

// ProducerOptions configure a Producer.
type ProducerOptions struct {
	Password string
	Dial     Dial
	Headers  []Header      // of all records
	Timeout  time.Duration // for Kafka to confirm records; after that, the producer closes
	MinBytes int           // how large records can become; the topic must take them
}

const (
	// maxBatchBytes is the size of a request for one partition, before compression: what brokers take by default.
	maxBatchBytes = 1_000_000
	// maxProducerRecords is how many records wait for Kafka. Then Write waits.
	maxProducerRecords = 200_000
)

// NewProducer returns a producer after it has reached the topic.
func NewProducer(ctx context.Context, to *Address, o ProducerOptions) (*Producer, error) {
	client, err := to.newClient(o.Password, o.Dial,
		kgo.DefaultProduceTopic(to.Topic), kgo.AllowAutoTopicCreation(),
		kgo.ProducerBatchCompression(kgo.Lz4Compression(), kgo.NoCompression()), kgo.ProducerBatchMaxBytes(maxBatchBytes),
		kgo.ProducerLinger(0), kgo.MaxBufferedRecords(maxProducerRecords),
		kgo.DisableClientMetrics(), // Close would wait for them
	)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	if err := checkTopic(ctx, client, to.Topic, o.MinBytes); err != nil {
		client.Close()
		return nil, err
	}
	p := &Producer{client: client, timeout: o.Timeout}
	for _, h := range o.Headers {
		p.headers = append(p.headers, kgo.RecordHeader{Key: h.Key, Value: []byte(h.Value)})
	}
	return p, nil
}

// checkTopic returns an error if Kafka cannot be reached, or if the topic refuses records of some size. It creates the topic if it can.
func checkTopic(ctx context.Context, client *kgo.Client, topic string, bytes int) error {
	if err := client.Ping(ctx); err != nil {
		return explain("reach Kafka", err)
	}
	admin := kadm.NewClient(client)
	const asTheBrokerLikes = -1
	_, _ = admin.CreateTopic(ctx, asTheBrokerLikes, asTheBrokerLikes, nil, topic) // it may exist, or somebody else must create it
	if limit, ok := messageLimit(ctx, client, topic); ok && limit < bytes {
		return fmt.Errorf("the topic %s takes messages of up to %d bytes, and events can be larger; set its max.message.bytes to %d or more", topic, limit, bytes)
	}
	return nil
}

// messageLimit returns the max.message.bytes of a topic. ok is false if the topic does not exist, or the user may not see its settings.
func messageLimit(ctx context.Context, client *kgo.Client, topic string) (bytes int, ok bool) {
	configs, err := kadm.NewClient(client).DescribeTopicConfigs(ctx, topic)
	if err != nil || len(configs) != 1 || configs[0].Err != nil {
		return 0, false
	}
	for _, setting := range configs[0].Configs {
		if setting.Key == "max.message.bytes" && setting.Value != nil {
			bytes, err = strconv.Atoi(*setting.Value)
			return bytes, err == nil
		}
	}
	return 0, false
}

// Close ends the connection. Write returns an error for records that wait.
func (p *Producer) Close() { p.closing.Do(p.client.Close) }

// Batch is a list of records to write.
type Batch struct{ records []kgo.Record }

// Add adds a record. It keeps the texts until the batch is written.
func (b *Batch) Add(key, value []byte) {
	b.records = append(b.records, kgo.Record{Key: key, Value: value})
}

// Write returns when all replicas that are in sync have the records. Nothing uses their texts afterwards. After an error, the producer must be closed.
func (p *Producer) Write(ctx context.Context, b *Batch) error {
	var written kgo.FirstErrPromise

	// The client repeats requests for as long as it is open, so closing it is the only way to give up in time.
	patience := time.AfterFunc(p.timeout, p.Close)
	defer patience.Stop()
	now := time.Now()
	for i := range b.records {
		r := &b.records[i]
		r.Headers = p.headers
		r.Timestamp = now
		p.client.Produce(ctx, r, written.Promise())
	}
	err := written.Err()
	if errors.Is(err, kgo.ErrClientClosed) {
		return fmt.Errorf("no confirmation from Kafka within %s", p.timeout)
	}
	if err != nil {
		return explain("write to the topic", err)
	}
	return nil
}
