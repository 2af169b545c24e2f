package destinations

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/google/uuid"

	"spoor/engine/event"
	"spoor/engine/query"
	"spoor/engine/query/parser"
	"spoor/segment/batch"
)

// sessionEnded is the event that tells a destination of a session.
const sessionEnded = "session_ended"

const (
	// sessionDelay is how old the latest events are that are looked at. Then their sessions have ended, also if the next event
	// was on its way for a minute.
	sessionDelay    = time.Duration(parser.DefaultGap)*time.Microsecond + time.Minute
	sessionInterval = 10 * time.Second
	// busyShare bounds the work: looking for sessions takes at most a tenth of the time.
	busyShare = 10
)

// updateSessions sends the next sessions that have ended. The position is that of the events which were looked at.
func (w *worker) updateSessions(ctx context.Context) error {
	if !w.to.Sessions || time.Now().Before(w.sessionsAt) {
		return nil
	}
	began := time.Now()
	page, err := w.all.feed.EndedSessions(ctx, w.state.Sessions, w.all.Now().Add(-sessionDelay).UnixMicro())
	if err != nil {
		return fmt.Errorf("cannot read sessions: %w", err)
	}
	pause := busyShare * time.Since(began)
	if !page.More {
		pause = max(pause, sessionInterval)
	}
	events := make([]*event.Row, len(page.Sessions))
	for i := range events {
		events[i] = w.sessionEvent(&page.Sessions[i])
	}
	if err := w.deliver(ctx, events); err != nil {
		return err
	}
	w.note(func() { w.state.Sessions = page.Next })
	w.sessionsAt = time.Now().Add(pause)
	w.save(ctx, false)
	return nil
}

// sessionEvent returns the event for a session. Its properties are the columns of the table sessions in SQL.
func (w *worker) sessionEvent(s *query.EndedSession) *event.Row {
	at := func(micros int64) []byte { return []byte(time.UnixMicro(micros).UTC().Format(time.RFC3339Nano)) }
	// The same session has the same id, if it is sent again. One that a late event has changed has another.
	id := fmt.Sprintf("%s %s %d %d %d", sessionEnded, s.Person, s.Start, s.End, s.Events)
	e := &event.Row{
		Name: []byte(sessionEnded), ID: []byte(uuid.NewSHA1(uuid.NameSpaceOID, []byte(id)).String()),
		UserID: s.UserID, AnonymousID: s.AnonymousID, Person: []byte(s.Person), Time: s.End, ReceivedAt: w.all.Now().UnixMicro(),
	}
	text := func(name string, value []byte) {
		if len(value) > 0 {
			e.Leaves = append(e.Leaves, event.Leaf{Path: "properties." + name, Kind: batch.KindString, Text: value})
		}
	}
	e.Leaves = append(e.Leaves, event.Leaf{Path: "properties.duration", Kind: batch.KindNumber, Num: float64(s.End-s.Start) / 1e6})
	text("ended_at", at(s.End))
	text("entry_event", []byte(s.EntryEvent))
	text("entry_page", []byte(strings.ToValidUTF8(s.EntryPage, "\uFFFD")))
	e.Leaves = append(e.Leaves, event.Leaf{Path: "properties.events", Kind: batch.KindNumber, Num: float64(s.Events)})
	text("exit_event", []byte(s.ExitEvent))
	text("exit_page", []byte(strings.ToValidUTF8(s.ExitPage, "\uFFFD")))
	text("started_at", at(s.Start))
	return e
}
