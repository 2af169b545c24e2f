package imports

import (
	"bytes"
	"context"
	"errors"
	"sync/atomic"
	"time"

	"spoor/engine/deadletter"
	"spoor/engine/event"
	"spoor/server/core/api"
	"spoor/server/core/platform"
	"spoor/server/core/tasks"
	"spoor/server/ingestion/importer"
	"spoor/server/ingestion/ingest"
	"spoor/server/ingestion/intake"
)

const (
	importRetryPause = 200 * time.Millisecond
	importRetryFor   = 2 * time.Minute
)

// Sink stores events like a request to /api/events/batch, but waits for an overloaded server.
type Sink struct {
	env         *platform.Env
	intake      *intake.Intake
	sender      ingest.Sender
	isCollected bool // a collector has checked the events
	retries     atomic.Int64
}

// NewSink returns a sink for the events of a sender.
func NewSink(env *platform.Env, in *intake.Intake, sender ingest.Sender) *Sink {
	return &Sink{env: env, intake: in, sender: sender}
}

// NewCollectedSink is NewSink for events that a collector has checked.
func NewCollectedSink(env *platform.Env, in *intake.Intake, sender ingest.Sender) *Sink {
	return &Sink{env: env, intake: in, sender: sender, isCollected: true}
}

// NewSender implements importer.Destination.
func (i *Sink) NewSender() (importer.Sender, error) { return i, nil }

// Retries implements importer.Destination.
func (i *Sink) Retries() int64 { return i.retries.Load() }

// Send implements importer.Sender.
func (i *Sink) Send(ctx context.Context, lines [][]byte) (importer.Stored, error) {
	var sum importer.Stored
	err := i.send(ctx, lines, 0, &sum)
	return sum, err
}

// send stores lines, of which the first has the index from. A line that is not JSON fails all of them, so it
// divides them until the line is alone.
func (i *Sink) send(ctx context.Context, lines [][]byte, from int, sum *importer.Stored) error {
	body := append(bytes.Join(lines, []byte{'\n'}), '\n')
	err := i.retry(ctx, func() error { return i.store(body, from, sum) })
	var refused *event.Reject
	isRefusal := errors.As(err, &refused) || errors.Is(err, api.ErrTooLarge) || errors.Is(err, ingest.ErrTooManyEvents)
	switch {
	case err == nil || !isRefusal:
		return err
	case len(lines) == 1:
		f := i.env.HTTP.FailureOf(err)
		sum.Refused = append(sum.Refused, importer.Refused{Index: from, Code: f.Code, Message: f.Message})
		return nil
	}
	half := len(lines) / 2
	if err := i.send(ctx, lines[:half], from, sum); err != nil {
		return err
	}
	return i.send(ctx, lines[half:], from+half, sum)
}

// retry repeats what may succeed later. All events have an eventId, so that is safe.
func (i *Sink) retry(ctx context.Context, store func() error) error {
	mayPass := func(err error) bool {
		return api.IsBusy(err) || errors.Is(err, api.ErrUnknown) || errors.Is(err, api.ErrDiskFull)
	}
	attempts := 0
	return tasks.Retry(ctx, importRetryPause, importRetryFor, mayPass, func() error {
		if attempts++; attempts > 1 {
			i.retries.Add(1)
		}
		return store()
	})
}

// StoreDeadLetters stores what a collector has rejected.
func (i *Sink) StoreDeadLetters(ctx context.Context, deadLetters []*deadletter.Letter) error {
	return i.retry(ctx, func() error { return i.intake.StoreDeadLetters(deadLetters) })
}

func (i *Sink) store(body []byte, from int, sum *importer.Stored) error {
	r := ingest.NewRequest()
	defer r.Release()
	r.Input.Origin = event.Origin{ReceivedAt: i.env.Now().UnixMicro(), Collected: i.isCollected}
	r.Sender = i.sender
	if err := i.intake.Store(r, body); err != nil {
		return err
	}
	i.intake.Count(&r.Result)
	sum.Accepted += int64(r.Result.Accepted + r.Result.Identified)
	sum.Duplicates += int64(r.Result.Duplicates)
	for n := range r.Result.Rejected {
		rejected := &r.Result.Rejected[n]
		sum.Refused = append(sum.Refused, importer.Refused{
			Index: from + rejected.Index, EventID: string(r.Result.RejectedID(n)), Code: rejected.Code, Message: rejected.Message,
		})
	}
	return nil
}
