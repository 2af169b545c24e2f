package intake

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"spoor/engine"
	"spoor/engine/deadletter"
	"spoor/engine/event"
	"spoor/engine/person"
	"spoor/segment/batch"
	"spoor/server/core/api"
	"spoor/server/core/store"
	"spoor/server/ingestion/governance"
	"spoor/server/ingestion/ingest"
)

// Log makes events and identify calls durable: in the log of a server, or in the topic of a collector.
type Log interface {
	ingest.Log
	// Identify commits calls as one log entry, at most person.MaxIdentifyCalls, and returns a result for each.
	Identify(ctx context.Context, calls []person.IdentifyCall) (results []engine.IdentifyResult, index uint64, err error)
}

// StoreLog is the Log of a server.
type StoreLog struct {
	store        *store.Store
	lastReceived int64 // of the last proposed events; used only by stamp
}

// NewStoreLog returns the Log of a node.
func NewStoreLog(s *store.Store) *StoreLog { return &StoreLog{store: s} }

// EventsEntry implements ingest.Log.
func (l *StoreLog) EventsEntry(dst []byte, events *batch.Batch) []byte {
	return engine.EventsEntry(l.store.AppendGuard(dst), events)
}

// CommitEvents implements ingest.Log.
func (l *StoreLog) CommitEvents(ctx context.Context, entry []byte) (v ingest.Verdicts, index uint64, err error) {
	return l.commitEvents(ctx, entry, func(ctx context.Context, entry []byte) (engine.Result, uint64, error) {
		return l.store.Log.ProposeInOrder(ctx, entry, func() { l.stamp(entry) })
	})
}

// RestoreEvents stores events with the receivedAt that they have.
func (l *StoreLog) RestoreEvents(ctx context.Context, entry []byte) (v ingest.Verdicts, index uint64, err error) {
	return l.commitEvents(ctx, entry, l.store.Log.Propose)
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
func (l *StoreLog) stamp(entry []byte) {
	now := l.store.Now().UnixMicro()
	last := max(l.lastReceived, l.store.DB.LastReceived())
	if last-now > wrongClock.Microseconds() {
		last = min(l.lastReceived, now)
	}
	received := engine.ReceivedAt(entry)
	if received <= last {
		received = last - last%1000 + 1000
		engine.SetReceivedAt(entry, received)
	}
	l.lastReceived = received
	if received-now > maxAhead.Microseconds() {
		time.Sleep(time.Millisecond)
	}
}

func (l *StoreLog) commitEvents(
	ctx context.Context, entry []byte, propose store.ProposeFunc,
) (v ingest.Verdicts, index uint64, err error) {
	result, index, err := l.store.ProposeWith(ctx, entry, propose)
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
		v.Refused[row] = rejections[reason]
	}
	v.DeadLetters, err = deadLettersOf(entry, applied.Refused)
	return v, index, err
}

// rejections are the rejections that clients get for events and identify calls that the engine refuses.
var rejections = [...]*event.Reject{
	engine.ErasedPerson: {Code: api.ErrErased.Code, Message: api.ErrErased.Message},
	engine.PersonLimit:  {Code: api.ErrPersonLimit.Code, Message: api.ErrPersonLimit.Message},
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

// deadLetterPaths has the refusals whose events are kept, and the field at fault. Usually an event with such a time becomes a dead
// letter before it reaches the log; these were overtaken by the clock.
var deadLetterPaths = map[engine.Refusal]string{engine.TooOld: "timestamp", engine.TooFarAhead: "timestamp", engine.PersonLimit: ""}

// deadLettersOf returns the dead letters of events that the engine refused, or nil if there are none.
func deadLettersOf(entry []byte, refused []engine.Refusal) (deadLetters []*deadletter.Letter, err error) {
	var events *batch.Batch
	for row, reason := range refused {
		path, isKept := deadLetterPaths[reason]
		if !isKept {
			continue
		}
		if events == nil {
			if events, err = engine.EventsOf(entry); err != nil {
				return nil, err
			}
			deadLetters = make([]*deadletter.Letter, events.N)
		}
		e := event.RowOf(events, row)
		source := string(e.Source)
		e.Source = nil // it is stored beside the event, not in its JSON
		deadLetters[row] = &deadletter.Letter{
			ID:       string(e.ID),
			Name:     string(e.Name),
			Source:   source,
			Reason:   rejections[reason].Code,
			Message:  rejections[reason].Message,
			Path:     path,
			Received: events.ReceivedAt,
			Event:    event.AppendJSON(nil, e),
		}
	}
	return deadLetters, nil
}

// CommitDeadLetters implements ingest.Log.
func (l *StoreLog) CommitDeadLetters(ctx context.Context, bounds deadletter.Bounds,
	encoded []byte,
) (index uint64, err error) {
	_, index, err = l.store.Propose(ctx, engine.DeadLettersEntry(bounds, encoded))
	return index, err
}

// Identify implements Log. It leaves out consent and assignments.
func (l *StoreLog) Identify(ctx context.Context, calls []person.IdentifyCall) (results []engine.IdentifyResult, index uint64, err error) {
	kept := make([]person.IdentifyCall, len(calls))
	reserved := make([][]person.LeftOut, len(calls))
	quota := l.store.TraitQuota()
	for i := range calls {
		kept[i], reserved[i] = withoutReserved(&calls[i])
		quota.Sources = append(quota.Sources, person.SourceOf(calls[i].Source))
	}
	results, index, err = l.commitCalls(ctx, l.store.AppendGuard(l.store.Quota(quota)), kept)
	for i := range results {
		results[i].LeftOut = append(reserved[i], results[i].LeftOut...)
	}
	return results, index, err
}

// RestorePersons is like Identify, but also restores consent, links any number of devices, and counts for no source.
func (l *StoreLog) RestorePersons(ctx context.Context, calls []person.IdentifyCall) (results []engine.IdentifyResult, index uint64, err error) {
	return l.commitCalls(ctx, l.store.Quota(person.Quota{}), calls)
}

func (l *StoreLog) commitCalls(ctx context.Context, prefix []byte, calls []person.IdentifyCall) ([]engine.IdentifyResult, uint64, error) {
	result, index, err := l.store.Propose(ctx, append(prefix, engine.IdentifyEntry(calls...)...))
	if err != nil {
		return nil, 0, err
	}
	if len(result.Identify) != len(calls) {
		return nil, 0, fmt.Errorf("apply %d identify calls: got %d results", len(calls), len(result.Identify))
	}
	return result.Identify, index, nil
}

// withoutReserved removes the traits from a call that only SetConsent and Assign may set.
func withoutReserved(call *person.IdentifyCall) (kept person.IdentifyCall, leftOut []person.LeftOut) {
	isReserved := func(trait event.Leaf) bool {
		if !person.IsInternal(trait.Path) {
			return false
		}
		name := person.LeftOut{Name: batch.SplitPath(trait.Path)[0], Limit: person.StoreLimit}
		if !slices.Contains(leftOut, name) {
			leftOut = append(leftOut, name)
		}
		return true
	}
	kept = *call
	kept.Traits = slices.DeleteFunc(slices.Clone(call.Traits), isReserved)
	return kept, leftOut
}
