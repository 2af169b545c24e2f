package topics

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"spoor/engine/deadletter"
	"spoor/server/core/tasks"
	"spoor/server/delivery/kafka"
	"spoor/server/ingestion/collect/records"
	"spoor/server/ingestion/importer"
	"spoor/server/ingestion/imports"
)

const (
	saveInterval = time.Second
	saveTimeout  = 5 * time.Second
	firstPause   = time.Second
	maxPause     = time.Minute
	maxBatch     = 10_000 // events
	maxReason    = 300    // bytes
	// partitionsInterval is the time between two looks for new partitions.
	partitionsInterval = time.Minute
)

// worker reads one topic.
type worker struct {
	all  *Topics
	name string
	from Topic

	mapping   *importer.Mapping // nil: messages are events
	address   *kafka.Address
	decoder   *kafka.Decoder // nil without a schema registry
	to        importer.Sender
	collected *imports.Sink

	mu    sync.Mutex // guards the fields below, which report reads
	state state
	err   error // of the last attempt
}

func (w *worker) report() (state, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.state, w.err
}

func (w *worker) note(change func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	change()
}

// Run reads the topic until ctx ends.
func (w *worker) Run(ctx context.Context) {
	pauses := tasks.Backoff(firstPause, maxPause)
	for ctx.Err() == nil {
		before := w.state.Stored
		err := tasks.Try(w.all.Log, func() error { return w.read(ctx) })
		w.save(context.WithoutCancel(ctx))
		if err == nil || ctx.Err() != nil {
			continue // there may be new partitions
		}
		w.all.Log.Warn("cannot read a topic; retrying", "topic", w.name, "error", err)
		w.note(func() { w.err = err })
		if w.state.Stored > before {
			pauses.Reset()
		}
		tasks.Sleep(ctx, tasks.PauseAfter(err, pauses))
	}
}

// read stores messages until it is time to look for new partitions.
func (w *worker) read(ctx context.Context) (err error) {
	if w.mapping, err = w.from.readMapping(); err != nil {
		return err
	}
	if w.address, err = kafka.ParseAddress(w.from.URL); err != nil {
		return err
	}
	if w.address.Registry != "" {
		if w.decoder, err = kafka.NewDecoder(w.address, w.all.dial); err != nil {
			return err
		}
	}
	all, err := kafka.FindOffsets(ctx, w.address, w.from.Password, w.all.dial, true)
	if err != nil {
		return err
	}
	for partition, known := range w.state.Offsets {
		all[partition] = known // a partition without an offset is new, and read from its start
	}
	reader, err := kafka.NewReader(w.address, w.from.Password, w.all.dial, all)
	if err != nil {
		return err
	}
	defer reader.Close()
	limited, cancel := context.WithTimeout(ctx, partitionsInterval)
	defer cancel()
	saved := time.Now()
	for limited.Err() == nil {
		messages, next, err := reader.Read(limited, all)
		if err != nil {
			return err
		}
		if err := w.store(ctx, messages); err != nil {
			return err
		}
		all = next
		w.note(func() {
			w.state.Offsets = next
			w.err = nil
		})
		if len(messages) > 0 && time.Since(saved) > saveInterval {
			saved = time.Now()
			w.save(ctx)
		}
	}
	return nil
}

// store stores messages in their order.
func (w *worker) store(ctx context.Context, messages []kafka.Message) error {
	for len(messages) > 0 {
		n := 1
		isCollected := messages[0].Header(records.VersionHeader) != ""
		for n < len(messages) && (messages[n].Header(records.VersionHeader) != "") == isCollected {
			n++
		}
		store := w.storeEvents
		if isCollected {
			store = w.storeCollected
		}
		if err := store(ctx, messages[:n]); err != nil {
			return err
		}
		messages = messages[n:]
	}
	return nil
}

// storeEvents stores the events in messages of other programs.
func (w *worker) storeEvents(ctx context.Context, messages []kafka.Message) error {
	var lines [][]byte
	for i := range messages {
		m := &messages[i]
		event := bytes.TrimSpace(m.Value)
		if w.decoder != nil {
			var err error
			if event, err = w.decoder.JSON(ctx, m.Value); errors.Is(err, kafka.ErrRegistry) {
				return err
			}
			if err != nil {
				w.reject(err.Error())
				continue
			}
		}
		if w.mapping != nil {
			converted, skipped, err := w.mapping.Append(nil, event)
			if skipped {
				continue
			}
			if err != nil {
				w.reject(err.Error())
				continue
			}
			event = converted
		}
		items := bytes.Split(event, []byte{'\n'}) // identify calls come before the event
		for n, item := range items {
			if n == len(items)-1 {
				item = importer.AppendWithID(nil, item, m.EventID(w.address.Topic))
			}
			lines = append(lines, item)
		}
	}
	return w.send(ctx, w.to, lines)
}

// storeCollected stores what collectors have written.
func (w *worker) storeCollected(ctx context.Context, messages []kafka.Message) error {
	lines := make([][]byte, 0, len(messages))
	var deadLetters []*deadletter.Letter
	for i := range messages {
		m := &messages[i]
		if version := m.Header(records.VersionHeader); version != records.Version {
			return fmt.Errorf("a newer collector has written version %.20q of the format; upgrade this server", version)
		}
		deadLetter, err := records.ReadDeadLetter(m.Value)
		switch {
		case err != nil:
			w.reject(err.Error())
		case deadLetter != nil:
			deadLetters = append(deadLetters, deadLetter)
		default:
			lines = append(lines, m.Value)
		}
	}
	if len(deadLetters) > 0 {
		if err := w.collected.StoreDeadLetters(ctx, deadLetters); err != nil {
			return err
		}
	}
	return w.send(ctx, w.collected, lines)
}

func (w *worker) send(ctx context.Context, to importer.Sender, lines [][]byte) error {
	for len(lines) > 0 {
		n := min(len(lines), maxBatch)
		stored, err := to.Send(ctx, lines[:n])
		if err != nil {
			return err
		}
		w.note(func() {
			w.state.Stored += stored.Accepted
			w.state.Duplicates += stored.Duplicates
		})
		for _, refused := range stored.Refused {
			w.reject(refused.Message)
		}
		lines = lines[n:]
	}
	return nil
}

func (w *worker) reject(reason string) {
	w.note(func() {
		w.state.Rejected++
		w.state.LastReject = reason[:min(len(reason), maxReason)]
	})
}

// save stores the progress. A reason stays in memory only until it is stored, where a deletion can remove it.
func (w *worker) save(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, saveTimeout)
	defer cancel()
	if !w.all.Store.Leads() {
		return
	}
	err := w.all.states.Update(ctx, w.name, func(s *state) error {
		reason := cmp.Or(w.state.LastReject, s.LastReject)
		*s = w.state
		s.LastReject = reason
		return nil
	})
	if err != nil {
		w.all.Log.Warn("cannot store how far a topic was read; retrying", "topic", w.name, "error", err)
		return
	}
	w.note(func() { w.state.LastReject = "" })
}
