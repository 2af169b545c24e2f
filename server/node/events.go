package node

import (
	"context"
	"errors"
	"time"

	"spoor/engine"
	"spoor/engine/deadletter"
	"spoor/engine/event"
	"spoor/segment/batch"
	"spoor/server"
	"spoor/server/ingestion/governance"
	"spoor/server/ingestion/ingest"
)

// EventsEntry implements ingest.Log.
func (b *Backend) EventsEntry(dst []byte, events *batch.Batch) []byte {
	return engine.EventsEntry(dst, events)
}

// CommitEvents implements ingest.Log.
func (b *Backend) CommitEvents(ctx context.Context, entry []byte) (v ingest.Verdicts, index uint64, err error) {
	return b.commitEvents(ctx, entry, func(ctx context.Context, entry []byte) (engine.Result, uint64, error) {
		return b.log.ProposeInOrder(ctx, entry, func() { b.stamp(entry) })
	})
}

// RestoreEvents implements replay.Log.
func (b *Backend) RestoreEvents(ctx context.Context, entry []byte) (v ingest.Verdicts, index uint64, err error) {
	return b.commitEvents(ctx, entry, b.log.Propose)
}

const (
	// maxAhead is how far receivedAt may be ahead of the clock before entries have to wait.
	maxAhead = 10 * time.Second
	// wrongClock is the difference from which an earlier clock must have been wrong.
	wrongClock = time.Hour
)

// stamp gives new events a receivedAt after that of all earlier log entries, so that receivedAt is a position in
// the order of the log: see query.Feed. Clocks step back, leaders change, and several entries may be on their way.
// An entry takes a millisecond of its own; if there are more, they run ahead of the clock for a moment.
func (b *Backend) stamp(entry []byte) {
	now := b.now().UnixMicro()
	last := max(b.lastReceived, b.db.LastReceived())
	if last-now > wrongClock.Microseconds() {
		last = min(b.lastReceived, now)
	}
	received := engine.ReceivedAt(entry)
	if received <= last {
		received = last - last%1000 + 1000
		engine.SetReceivedAt(entry, received)
	}
	b.lastReceived = received
	if received-now > maxAhead.Microseconds() {
		time.Sleep(time.Millisecond)
	}
}

func (b *Backend) commitEvents(
	ctx context.Context, entry []byte, propose proposeFunc,
) (v ingest.Verdicts, index uint64, err error) {
	result, index, err := b.proposeWith(ctx, entry, propose)
	if err != nil {
		return v, 0, err
	}
	applied := result.Events
	if applied == nil {
		return v, 0, errors.New("apply events: there is no result")
	}
	v.Duplicate = applied.Duplicate
	if applied.Refused == nil {
		return v, index, nil
	}
	v.Refused = make([]*event.Reject, len(applied.Refused))
	for row, reason := range applied.Refused {
		v.Refused[row] = refusals[reason]
	}
	v.Letters, err = lettersOf(entry, applied.Refused)
	return v, index, err
}

// refusals are the rejections that clients get for events that the engine refuses.
var refusals = [...]*event.Reject{
	engine.ErasedPerson: server.Erased,
	engine.TooOld: {
		Code:    governance.CodeTooOld,
		Message: "the event is older than the eventIds that are still known, so it may be stored already; it was kept as a dead letter",
	},
	engine.TooFarAhead: {
		Code:    governance.CodeTooFarAhead,
		Message: "the event is too far in the future for its eventId to be remembered; it was kept as a dead letter",
	},
	engine.ExpiredEvent: {Code: "expired", Message: "the event is older than its retention period"},
}

// lettersOf returns the dead letters of events that the engine refused because of their time. Usually such
// events become dead letters before they reach the log; these were overtaken by the clock. It returns nil
// if there are none.
func lettersOf(entry []byte, refused []engine.Refusal) (letters []*deadletter.Letter, err error) {
	var events *batch.Batch
	for row, reason := range refused {
		if reason != engine.TooOld && reason != engine.TooFarAhead {
			continue
		}
		if events == nil {
			if events, err = engine.EventsOf(entry); err != nil {
				return nil, err
			}
			letters = make([]*deadletter.Letter, events.N)
		}
		e := event.RowOf(events, row)
		source := string(e.Source)
		e.Source = nil // it is stored beside the event, not in its JSON
		letters[row] = &deadletter.Letter{
			ID:       string(e.ID),
			Name:     string(e.Name),
			Source:   source,
			Reason:   refusals[reason].Code,
			Message:  refusals[reason].Message,
			Path:     "timestamp",
			Received: events.ReceivedAt,
			Event:    event.AppendJSON(nil, e),
		}
	}
	return letters, nil
}

// CommitLetters implements ingest.Log.
func (b *Backend) CommitLetters(ctx context.Context, bounds deadletter.Bounds,
	encoded []byte,
) (index uint64, err error) {
	_, index, err = b.propose(ctx, engine.DeadLettersEntry(bounds, encoded))
	return index, err
}

// RemoveLetters implements governance.DeadLetters.
func (b *Backend) RemoveLetters(ctx context.Context, bounds deadletter.Bounds,
	ids []string,
) (removed int, index uint64, err error) {
	result, index, err := b.propose(ctx, engine.RemoveDeadLettersEntry(bounds, ids))
	return result.DeadLetters, index, err
}

// Letters implements governance.DeadLetters.
func (b *Backend) Letters() *deadletter.Store { return b.db.DeadLetters() }
