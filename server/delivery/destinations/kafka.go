package destinations

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/google/uuid"

	"spoor/engine/event"
	"spoor/engine/query"
	"spoor/server/delivery/kafka"
)

// kafkaPageSize is how many events a transaction has at most, unless more were received at once.
const kafkaPageSize = 10_000

// maxKeptBytes is how much memory for records a worker keeps for the next page.
const maxKeptBytes = 16 << 20

// openWriter connects to Kafka, if that is where events go. What is in the topic counts: the last transaction may have been committed
// without an answer.
func (w *worker) openWriter(ctx context.Context) error {
	if w.to.Type != Kafka || w.writer != nil {
		return nil
	}
	to, err := kafka.ParseAddress(w.to.URL)
	if err != nil {
		return err
	}
	if w.state.Writer == "" {
		w.note(func() { w.state.Writer = uuid.NewString() })
	}
	writer, err := kafka.NewWriter(ctx, to, w.to.Secret, "spoor-"+w.state.Writer, w.all.dial)
	if err != nil {
		return err
	}
	written, err := writer.Positions(ctx)
	if err != nil {
		writer.Close()
		return err
	}
	for _, text := range written {
		var id string
		var generation int64
		var position query.Position
		n, _ := fmt.Sscanf(text, "%s %d %d-%d", &id, &generation, &position.Received, &position.Index)
		isOurs := n == 4 && id == w.state.Writer && generation == w.state.Generation
		if isOurs && position.Received > w.state.Position.Received {
			w.note(func() { w.state.Position = position })
		}
	}
	w.writer = writer
	return nil
}

func (w *worker) closeWriter() {
	if w.writer != nil {
		w.writer.Close()
		w.writer = nil
	}
}

// writePage writes the next page with the position after it.
func (w *worker) writePage(ctx context.Context) (*query.FeedPage, error) {
	page, err := w.reader.Read(ctx, w.state.Position, kafkaPageSize)
	if err != nil {
		return nil, fmt.Errorf("cannot read events: %w", err)
	}
	if len(page.Events) == 0 {
		return page, nil
	}
	w.note(func() { w.pending = page.Events[0].ReceivedAt })
	written, err := w.writeFitting(ctx, page.Events, page.Next)
	if err != nil {
		return nil, err
	}
	w.note(func() {
		w.state.Delivered += int64(written)
		w.state.LastSent = w.all.Now().UTC()
		w.err = nil
	})
	return page, nil
}

// writeFitting writes the events that are not too large for the topic, and returns their number. The others are listed as failures
// first, because the position in the topic passes them.
func (w *worker) writeFitting(ctx context.Context, events []*event.Row, next query.Position) (written int, err error) {
	var tooLarge *kafka.TooLargeError
	if err := w.write(ctx, events, next); !errors.As(err, &tooLarge) {
		return len(events), err
	}
	var rest []*event.Row
	for i, e := range events {
		if _, fails := slices.BinarySearch(tooLarge.Records, i); fails {
			w.newlyLost = append(w.newlyLost, w.all.failureOf(e, tooLarge))
		} else {
			rest = append(rest, e)
		}
	}
	if err := w.saveFailures(ctx); err != nil {
		w.newlyLost = nil // the next attempt finds them again
		return 0, err
	}
	if err := w.write(ctx, rest, next); err != nil {
		return 0, err
	}
	w.note(func() { w.state.Failed += int64(len(tooLarge.Records)) })
	return len(rest), nil
}

// write writes events in one transaction. After an error, only the topic knows whether they were written.
func (w *worker) write(ctx context.Context, events []*event.Row, next query.Position) error {
	if w.writer == nil {
		if err := w.openWriter(ctx); err != nil {
			return err
		}
	}
	position := fmt.Sprintf("%s %d %s", w.state.Writer, w.state.Generation, next)
	records, values := w.all.records(events, w.values[:0])
	err := w.writer.Write(ctx, records, position)
	if w.values = values; err != nil || cap(values) > maxKeptBytes {
		w.values = nil // after an error, the writer may still use it
	}
	if err != nil {
		w.closeWriter()
	}
	return err
}

// records appends the JSON of events to values, which the records share.
func (d *Destinations) records(events []*event.Row, values []byte) ([]kafka.Record, []byte) {
	records := make([]kafka.Record, len(events))
	var encoder event.Encoder
	keys := map[string][]byte{} // by person; most have several events on a page
	for i, e := range events {
		key := keys[string(e.Person)]
		if key == nil || len(e.Person) == 0 {
			key = d.personKey(e.UserID, e.AnonymousID)
			keys[string(e.Person)] = key
		}
		from := len(values)
		values = encoder.AppendJSON(values, e)
		records[i] = kafka.Record{Key: key, Value: values[from:len(values):len(values)], Name: e.Name}
	}
	return records, values
}

// post sends events that have no place among those of the store: about cohorts and sessions.
func (w *worker) post(ctx context.Context, events []*event.Row) error {
	if w.to.Type == Kafka {
		_, err := w.writeFitting(ctx, events, w.state.Position)
		return err
	}
	return w.all.post(ctx, &w.to, events)
}

// test sends events apart from the worker: one that is not stored, or one that has failed.
func (d *Destinations) test(ctx context.Context, to *Destination, events []*event.Row) error {
	if to.Type != Kafka {
		return d.post(ctx, to, events)
	}
	address, err := kafka.ParseAddress(to.URL)
	if err != nil {
		return err
	}
	writer, err := kafka.NewWriter(ctx, address, to.Secret, "spoor-test-"+uuid.NewString(), d.dial)
	if err != nil {
		return err
	}
	defer writer.Close()
	records, _ := d.records(events, nil)
	return writer.Write(ctx, records, "")
}
