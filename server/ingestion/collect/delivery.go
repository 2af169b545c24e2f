package collect

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"spoor/server/core/api"
	"spoor/server/core/tasks"
	"spoor/server/delivery/kafka"
	"spoor/server/ingestion/collect/records"
)

const (
	// patience is how long Kafka may take to confirm records before the buffer takes them.
	patience = 3 * time.Second
	// pieceBytes is how much of the buffer is sent at once.
	pieceBytes = 4 << 20
	// restBytes is what may be left in the buffer when clients wait until it is empty.
	restBytes = 1 << 20

	firstPause = 250 * time.Millisecond
	maxPause   = 10 * time.Second

	// recordBytes is the size of the largest record, with what Kafka adds.
	recordBytes = 1_000_000
	// recordOverheadBytes is more than Kafka adds.
	recordOverheadBytes = 1 << 10
)

// delivery writes records to a topic, and to the buffer while Kafka is away. While the buffer has something, it takes everything, so that the
// records of a person stay in order.
type delivery struct {
	to      *kafka.Address
	options kafka.ProducerOptions
	buffer  *buffer
	log     *slog.Logger

	// mode is read-locked while records are written, and locked to change where they go.
	mode     sync.RWMutex
	producer *kafka.Producer // nil: to the buffer

	away chan struct{} // has an element when producer became nil

	mu  sync.Mutex
	err error // why Kafka is away; nil if it is not
}

func newDelivery(to *kafka.Address, password string, dial kafka.Dial, b *buffer, log *slog.Logger) *delivery {
	d := &delivery{to: to, buffer: b, log: log, away: make(chan struct{}, 1), options: kafka.ProducerOptions{
		Password: password, Dial: dial, Headers: []kafka.Header{{Key: records.VersionHeader, Value: records.Version}},
		Timeout: patience, MinBytes: recordBytes,
	}}
	d.away <- struct{}{}
	return d
}

// write returns when a list of records is in the topic or in the buffer.
func (d *delivery) write(ctx context.Context, list []byte) error {
	if err := checkSizes(list); err != nil {
		return err
	}
	for {
		d.mode.RLock()
		producer := d.producer
		if producer == nil {
			err := d.buffer.put(list)
			d.mode.RUnlock()
			return err
		}
		err := send(ctx, producer, list)
		d.mode.RUnlock()
		if err == nil {
			return nil
		}
		d.leave(producer, err)
	}
}

// checkSizes refuses a list with a record that Kafka would never take. In the buffer, it would hold up all later ones.
func checkSizes(list []byte) error {
	const limit = recordBytes - recordOverheadBytes
	if len(list) <= limit {
		return nil
	}
	largest := 0
	if err := records.Each(list, func(key, value []byte) { largest = max(largest, len(key)+len(value)) }); err != nil {
		return err
	}
	if largest > limit {
		return fmt.Errorf("%w: a record has %d bytes, and Kafka takes %d", api.ErrTooLarge, largest, limit)
	}
	return nil
}

func send(ctx context.Context, to *kafka.Producer, lists ...[]byte) error {
	var batch kafka.Batch
	for _, list := range lists {
		if err := records.Each(list, batch.Add); err != nil {
			return err
		}
	}
	return to.Write(ctx, &batch)
}

// leave makes the buffer take records, unless that has happened since the producer failed.
func (d *delivery) leave(failed *kafka.Producer, err error) {
	d.mode.Lock()
	defer d.mode.Unlock()
	if d.producer != failed {
		return
	}
	d.producer = nil
	d.note(err)
	failed.Close()
	d.away <- struct{}{}
}

// note keeps why Kafka is away, and logs it once.
func (d *delivery) note(err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case err != nil && d.err == nil:
		d.log.Warn("Kafka does not take events; keeping them on disk", "error", err)
	case err == nil && d.err != nil:
		d.log.Info("Kafka takes events again")
	}
	d.err = err
}

// run empties the buffer whenever Kafka is back, until ctx ends.
func (d *delivery) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-d.away:
		}
		for pauses := tasks.Backoff(firstPause, maxPause); ctx.Err() == nil; {
			err := d.empty(ctx)
			if ctx.Err() != nil {
				return
			}
			d.note(err)
			if err == nil {
				break
			}
			tasks.Sleep(ctx, pauses.NextBackOff())
		}
	}
}

// empty sends what is in the buffer. Then records go to the topic again.
func (d *delivery) empty(ctx context.Context) error {
	producer, err := kafka.NewProducer(ctx, d.to, d.options)
	if err != nil {
		return err
	}
	for err == nil {
		if d.buffer.bytes() <= restBytes {
			err = d.finish(ctx, producer)
			if err == nil {
				return nil
			}
			break
		}
		_, err = d.sendOldest(ctx, producer)
	}
	producer.Close()
	return err
}

// finish sends the rest while clients wait.
func (d *delivery) finish(ctx context.Context, producer *kafka.Producer) error {
	d.mode.Lock()
	defer d.mode.Unlock()
	for {
		isEmpty, err := d.sendOldest(ctx, producer)
		if err != nil {
			return err
		}
		if isEmpty {
			d.producer = producer
			return nil
		}
	}
}

// sendOldest sends a piece of the buffer, and removes it.
func (d *delivery) sendOldest(ctx context.Context, producer *kafka.Producer) (isEmpty bool, err error) {
	lists, last, err := d.buffer.oldest(pieceBytes)
	if err != nil || len(lists) == 0 {
		return err == nil, err
	}
	if err := send(ctx, producer, lists...); err != nil {
		return false, err
	}
	return false, d.buffer.drop(last)
}

// close ends the connection, when nobody writes any more.
func (d *delivery) close() {
	d.mode.Lock()
	defer d.mode.Unlock()
	if d.producer != nil {
		d.producer.Close()
	}
}

// problem returns why Kafka is away; nil if it is not.
func (d *delivery) problem() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.err
}

// gauges are the metrics of the delivery.
func (d *delivery) gauges() map[string]func() float64 {
	return map[string]func() float64{
		"spoor_kafka_buffer_bytes":       func() float64 { return float64(d.buffer.bytes()) },
		"spoor_kafka_buffer_bytes_limit": func() float64 { return float64(d.buffer.max) },
		"spoor_kafka_away":               func() float64 { return api.GaugeOf(d.problem() != nil) },
	}
}

// waitEmpty waits until the buffer is empty, unless Kafka is away or it takes too long.
func (d *delivery) waitEmpty(timeout time.Duration) {
	deadline := time.Now().Add(timeout)
	for d.buffer.bytes() > 0 && d.problem() == nil && time.Now().Before(deadline) {
		time.Sleep(firstPause / 10)
	}
}
