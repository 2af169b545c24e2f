package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"time"

	"spoor/engine/erasure"
	"spoor/server/archive"
	"spoor/server/archive/metadata"
	"spoor/server/core/auth"
	"spoor/tools/internal/client"
)

// governancePath accepts settings.
const governancePath = "/api/admin/replay/governance"

// before restores what must exist before the events: the list of deleted users always, and with
// Rebuild schemas, policy, saved queries, boards and dead letters.
func (r *archiveReplay) before(ctx context.Context, g *archive.Governance, done map[string]bool) error {
	if err := r.part(ctx, &g.Refused, metadata.OfRefused, "", done, nil); err != nil || !r.config.Rebuild {
		return err
	}
	if err := r.part(ctx, &g.Documents, metadata.OfDocuments, "", done,
		func(l *metadata.Line) bool { return l.Document.Kind != auth.DocumentKind }); err != nil {
		return err
	}
	return r.part(ctx, &g.Letters, metadata.OfLetters, "", done, nil)
}

// behind restores what would block the replay: retention, which could reject old events, and API
// keys, which could lock this command out.
func (r *archiveReplay) behind(ctx context.Context, g *archive.Governance, done map[string]bool) error {
	if !r.config.Rebuild {
		return nil
	}
	if err := r.deletedIDs(ctx, &g.Deleted, done); err != nil {
		return fmt.Errorf("restore the eventIds of deleted events: %w", err)
	}
	nothing := erasure.Cutoffs{Default: erasure.NoCutoff}
	if k := &g.Retention; k.Rules.Default != 0 || len(k.Rules.Events) > 0 || k.Rules.Dedupe != 0 ||
		!k.Cutoffs.Equal(nothing) {
		line, err := metadata.Append(nil, &metadata.Line{Retention: k})
		if err != nil {
			return err
		}
		if err := r.governing(ctx, func(add func([]byte) error) error { return add(line) }); err != nil {
			return fmt.Errorf("restore retention: %w", err)
		}
	}
	return r.part(ctx, &g.Documents, metadata.OfDocuments, "?keys", done,
		func(l *metadata.Line) bool { return l.Document.Kind == auth.DocumentKind })
}

// deletedEvent is the name and the anonymousId of events that stand for deleted ones.
const deletedEvent = "$deleted"

// deletedIDs makes the server treat deleted events as duplicates, as the lost one did. A store remembers the ids of what it
// deletes, so this stores an empty event for each id, and deletes them.
func (r *archiveReplay) deletedIDs(ctx context.Context, p *archive.Part, done map[string]bool) error {
	if p.Rows == 0 || done[p.Key] {
		return nil
	}
	err := r.sending(ctx, 1, eventsPath, func(add func([]byte) error) error {
		return archive.OpenPart(ctx, r.store, p, metadata.OfDeleted, r.config.Keys, func(line []byte) error {
			return addEmptyEvents(line, add)
		})
	}, func(*client.Ingested, int) {})
	if err != nil {
		return err
	}
	request := fmt.Appendf(nil, `{"kind":"events","events":[%q],"reference":"spoor replay"}`, deletedEvent)
	if _, err := r.client.Call(ctx, http.MethodPost, "/api/erasures", nil, request); err != nil {
		return err
	}
	return remember(r.config.Resume, p.Key)
}

func addEmptyEvents(line []byte, add func([]byte) error) error {
	var deleted metadata.Deleted
	if err := json.Unmarshal(line, &deleted); err != nil {
		return err
	}
	at := deleted.Date + "T00:00:00Z"
	received := min(at, time.Now().UTC().Format(time.DateOnly)+"T00:00:00Z") // some clocks are ahead
	for _, id := range deleted.IDs {
		event, err := json.Marshal(map[string]string{"eventId": id, "eventName": deletedEvent, "anonymousId": deletedEvent, "timestamp": at, "receivedAt": received})
		if err == nil {
			err = add(event)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// part sends the wanted lines of a file, or all of them if want is nil. It records completion under
// the file's key and mark.
func (r *archiveReplay) part(ctx context.Context, p *archive.Part, of, mark string, done map[string]bool,
	wanted func(*metadata.Line) bool,
) error {
	if p.Rows == 0 || done[p.Key+mark] {
		return nil
	}
	err := r.governing(ctx, func(add func([]byte) error) error {
		return archive.OpenPart(ctx, r.store, p, of, r.config.Keys, func(b []byte) error {
			l, err := metadata.Read(b)
			if err != nil {
				return err
			}
			if of == metadata.OfDocuments && (l.Document == nil || !slices.Contains(metadata.Kinds, l.Document.Kind)) {
				return fmt.Errorf("%w: unknown kind of document", metadata.ErrLine)
			}
			if wanted != nil && !wanted(l) {
				return nil
			}
			return add(b)
		})
	})
	if err != nil {
		return fmt.Errorf("restore settings: %w", err)
	}
	return remember(r.config.Resume, p.Key+mark)
}

// governing sends lines in order.
func (r *archiveReplay) governing(ctx context.Context, read func(add func([]byte) error) error) error {
	return r.sending(ctx, 1, governancePath, read, func(in *client.Ingested, _ int) {
		r.sum.Rules += in.Accepted
	})
}
