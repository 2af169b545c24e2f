package kafka

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Record is an event to write.
type Record struct {
	Key   []byte // records with the same key stay in order
	Value []byte
	Name  []byte // of the event, as the header eventName
}

// positionHeader has the position after the page to which a record belongs.
const positionHeader = "spoor-position"

// Timeouts of the writer.
const (
	connectTimeout = 15 * time.Second
	writeTimeout   = 30 * time.Second
)

// Writer writes pages of events to a topic.
type Writer struct {
	to       *Address
	password string
	dial     Dial
	client   *kgo.Client
	encoder  *encoder // nil: JSON
	maxBytes int      // of a batch of records
}

// Sizes of records.
const (
	// maxRecordBytes is enough for every event.
	maxRecordBytes = 4 << 20
	// overheadBytes is more than Kafka adds to a record that is alone in its batch, with the position.
	overheadBytes = 512
)

// TooLargeError says that the topic cannot take some records of a page. Nothing was written.
type TooLargeError struct {
	Records []int // their places in the page, ascending
	Limit   int   // bytes
}

func (e *TooLargeError) Error() string {
	return fmt.Sprintf("the event is larger than the %d bytes that the topic takes; raise its max.message.bytes", e.Limit)
}

// batchLimit returns how large a batch for a topic may be.
func batchLimit(ctx context.Context, to *Address, password string, dial Dial) (int, error) {
	client, err := to.newClient(password, dial)
	if err != nil {
		return 0, err
	}
	defer client.Close()
	if err := client.Ping(ctx); err != nil {
		return 0, explain("reach Kafka", err)
	}
	limit, ok := messageLimit(ctx, client, to.Topic)
	if !ok {
		return maxBatchBytes, nil
	}
	return min(max(limit, overheadBytes), maxRecordBytes), nil
}

// NewWriter returns a writer. id is the transactional ID: of several writers with the same one, only the latest can write.
func NewWriter(ctx context.Context, to *Address, password, id string, dial Dial) (*Writer, error) {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	limit, err := batchLimit(ctx, to, password, dial)
	if err != nil {
		return nil, err
	}
	w := &Writer{to: to, password: password, dial: dial, maxBytes: limit}
	w.client, err = to.newClient(password, dial,
		kgo.DefaultProduceTopic(to.Topic), kgo.TransactionalID(id), kgo.TransactionTimeout(time.Minute),
		kgo.ProducerBatchCompression(kgo.SnappyCompression(), kgo.NoCompression()), kgo.RecordDeliveryTimeout(writeTimeout),
		kgo.ProducerLinger(0), kgo.AllowAutoTopicCreation(), kgo.MaxBufferedRecords(maxPageRecords), kgo.ProducerBatchMaxBytes(int32(limit)),
	)
	if err != nil {
		return nil, err
	}
	if _, _, err := w.client.ProducerID(ctx); err != nil { // ends what an earlier writer has begun
		w.client.Close()
		return nil, explain("reach Kafka", err)
	}
	if to.Registry != "" {
		if w.encoder, err = newEncoder(ctx, to, dial); err != nil {
			w.client.Close()
			return nil, err
		}
	}
	return w, nil
}

// maxPageRecords is how many records a page can have.
const maxPageRecords = 50_000

// Close ends the connection.
func (w *Writer) Close() { w.client.Close() }

// Write writes a page in one transaction. position is where the next one begins.
func (w *Writer) Write(ctx context.Context, page []Record, position string) error {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	tooLarge := &TooLargeError{Limit: w.maxBytes}
	records := make([]*kgo.Record, len(page))
	all := make([]kgo.Record, len(page))
	headers := make([]kgo.RecordHeader, 0, 2*len(page))
	at := []byte(position)
	now := time.Now() // otherwise, the client reads the clock for each record
	for i := range page {
		value := page[i].Value
		if w.encoder != nil {
			var err error
			if value, err = w.encoder.encode(value); err != nil {
				return err
			}
		}
		if len(page[i].Key)+len(value)+len(page[i].Name)+overheadBytes > w.maxBytes {
			tooLarge.Records = append(tooLarge.Records, i)
		}
		headers = append(headers, kgo.RecordHeader{Key: "eventName", Value: page[i].Name}, kgo.RecordHeader{Key: positionHeader, Value: at})
		all[i] = kgo.Record{Key: page[i].Key, Value: value, Headers: headers[2*i : 2*i+2], Timestamp: now}
		records[i] = &all[i]
	}
	if len(tooLarge.Records) > 0 {
		return tooLarge
	}
	if err := w.client.BeginTransaction(); err != nil {
		return explain("begin a transaction", err)
	}
	err := w.client.ProduceSync(ctx, records...).FirstErr()
	if err != nil {
		ending, cancel := context.WithTimeout(context.WithoutCancel(ctx), connectTimeout)
		defer cancel()
		return explain("write events", errors.Join(err, w.client.EndTransaction(ending, kgo.TryAbort)))
	}
	if err := w.client.EndTransaction(ctx, kgo.TryCommit); err != nil {
		return explain("commit events", err)
	}
	return nil
}

// tailRecords is how many records of a partition are read first to find the last page.
const tailRecords = 100

// Positions returns the positions in the last records of all partitions. One of them is that of the last page, which the caller
// knows to be the largest.
func (w *Writer) Positions(ctx context.Context) (positions []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	admin := kadm.NewClient(w.client)
	ends, err := admin.ListCommittedOffsets(ctx, w.to.Topic)
	if err != nil {
		return nil, explain("find the last events", err)
	}
	starts, err := admin.ListStartOffsets(ctx, w.to.Topic)
	if err != nil {
		return nil, explain("find the last events", err)
	}
	for partition, end := range ends[w.to.Topic] {
		first := starts[w.to.Topic][partition].Offset
		for length := int64(tailRecords); end.Offset > first; length *= 10 {
			from := max(end.Offset-length, first)
			position, err := w.lastPosition(ctx, partition, from, end.Offset)
			if err != nil {
				return nil, err
			}
			if position != "" {
				positions = append(positions, position)
			}
			if position != "" || from == first {
				break
			}
		}
	}
	return positions, nil
}

// lastPosition returns the position in the last committed record of a part of a partition, or "".
func (w *Writer) lastPosition(ctx context.Context, partition int32, from, end int64) (position string, err error) {
	client, err := w.to.newClient(w.password, w.dial,
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{w.to.Topic: {partition: kgo.NewOffset().At(from)}}),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords())
	if err != nil {
		return "", err
	}
	defer client.Close()
	for next := from; next < end; {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return "", explain("read the last events", err)
		}
		fetches.EachRecord(func(r *kgo.Record) {
			next = r.Offset + 1
			if r.Attrs.IsControl() {
				return
			}
			for _, header := range r.Headers {
				if header.Key == positionHeader && len(header.Value) > 0 {
					position = string(header.Value)
				}
			}
		})
	}
	return position, nil
}

// explain says what could not be done, for people.
func explain(what string, err error) error {
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("cannot %s: no answer in time", what)
	}
	return fmt.Errorf("cannot %s: %w", what, err)
}
