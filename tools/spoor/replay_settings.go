package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"spoor/engine/erasure"
	"spoor/server/access/projects"
	"spoor/server/archive"
	"spoor/server/archive/metadata"
	"spoor/tools/internal/client"
)

// governancePath accepts settings.
const governancePath = "/api/admin/replay/governance"

// before restores what must exist before the events: the list of deleted users always, and with Rebuild the dead letters.
func (r *archiveReplay) before(ctx context.Context, g *archive.Governance, done map[string]bool) error {
	if err := r.part(ctx, &g.Refused, metadata.OfRefused, "", done, nil); err != nil || !r.config.Rebuild {
		return err
	}
	return r.part(ctx, &g.DeadLetters, metadata.OfDeadLetters, "", done, nil)
}

// behind restores what must not act before the events are back: retention, which could reject old events, and the documents. Alerts
// would fire for missing events, and destinations would pass over them. Keys and members come last of all, after the other projects,
// because they could lock this command out.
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
	isEarly := func(d *metadata.Document) bool { return !d.IsLast() && d.Kind != projects.Spec.Kind }
	if err := r.part(ctx, &g.Documents, metadata.OfDocuments, "?settings", done, isEarly); err != nil {
		return err
	}
	if err := r.survey(ctx, &g.Documents); err != nil {
		return err
	}
	return r.part(ctx, &g.Documents, metadata.OfDocuments, "?keys", done, (*metadata.Document).IsLast)
}

// survey collects the notices about withheld secrets, and rebuilds the other projects.
func (r *archiveReplay) survey(ctx context.Context, documents *archive.Part) error {
	if documents.Rows == 0 {
		return nil
	}
	var others []*metadata.Document
	var notices []notice
	err := archive.OpenPart(ctx, r.store, documents, metadata.OfDocuments, r.config.Keys, func(line []byte) error {
		l, err := metadata.Read(line)
		switch {
		case err != nil || l.Document == nil:
			return cmp.Or(err, metadata.ErrLine)
		case l.Document.Kind == projects.Spec.Kind:
			others = append(others, l.Document)
		case l.Document.Notice != "":
			notices = withNotice(notices, l.Document)
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("read settings: %w", err)
	}
	for _, n := range notices {
		r.sum.Notices = append(r.sum.Notices, fmt.Sprintf("%s %s: %s", strings.ReplaceAll(n.kind, "_", " "), strings.Join(n.names, ", "), n.text))
	}
	for _, project := range others {
		if err := r.rebuildProject(ctx, project); err != nil {
			return fmt.Errorf("rebuild the project %s: %w", project.Name, err)
		}
	}
	return nil
}

// notice is what some documents of one kind need after a rebuild.
type notice struct {
	kind, text string
	names      []string
}

func withNotice(list []notice, d *metadata.Document) []notice {
	if last := len(list) - 1; last >= 0 && list[last].kind == d.Kind && list[last].text == d.Notice {
		list[last].names = append(list[last].names, d.Name)
		return list
	}
	return append(list, notice{d.Kind, d.Notice, []string{d.Name}})
}

// rebuildProject creates a project, and rebuilds it from its own archive.
func (r *archiveReplay) rebuildProject(ctx context.Context, project *metadata.Document) error {
	if err := r.client.Call(ctx, client.Request{Method: http.MethodPut, Path: "/api/projects/" + url.PathEscape(project.Name), Body: project.Content()}, nil); err != nil {
		return err
	}
	store, err := r.config.OpenProject(project.Name)
	if err != nil {
		return err
	}
	if rules, err := archive.ReadGovernance(ctx, store); err != nil || rules == nil {
		r.sum.Notices = append(r.sum.Notices, fmt.Sprintf("project %s: is empty, because nothing of it is in %s", project.Name, store))
		return err
	}
	config := r.config
	if config.Resume != "" {
		config.Resume += "." + project.Name
	}
	other := newReplay(store, r.client.InProject(project.Name), config)
	err = other.run(ctx)
	r.sum.add(project.Name, &other.sum)
	return err
}

// add adds the result of another project.
func (s *replaySummary) add(project string, other *replaySummary) {
	s.Projects = append(s.Projects, project)
	s.Files += other.Files
	s.Skipped += other.Skipped
	s.Persons += other.Persons
	s.Rules += other.Rules
	s.LostRules += other.LostRules
	s.Events += other.Events
	s.Accepted += other.Accepted
	s.Duplicates += other.Duplicates
	s.Rejected += other.Rejected
	s.Rejects = append(s.Rejects, other.Rejects...)
	for _, text := range other.Notices {
		s.Notices = append(s.Notices, "in the project "+project+", "+text)
	}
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
	if err := r.client.Call(ctx, client.Request{Method: http.MethodPost, Path: "/api/erasures", Body: request}, nil); err != nil {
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
	wanted func(*metadata.Document) bool,
) error {
	if p.Rows == 0 || done[p.Key+mark] {
		return nil
	}
	lost := r.sum.LostRules
	err := r.governing(ctx, func(add func([]byte) error) error {
		return archive.OpenPart(ctx, r.store, p, of, r.config.Keys, func(b []byte) error {
			l, err := metadata.Read(b)
			if err != nil {
				return err
			}
			if of == metadata.OfDocuments && l.Document == nil {
				return fmt.Errorf("%w: it is not a document", metadata.ErrLine)
			}
			if wanted != nil && (!wanted(l.Document) || len(l.Document.Content()) == 0) {
				return nil
			}
			return add(b)
		})
	})
	if err != nil {
		return fmt.Errorf("restore settings: %w", err)
	}
	if r.sum.LostRules > lost {
		return nil // the next run tries again
	}
	return remember(r.config.Resume, p.Key+mark)
}

// governing sends lines in order.
func (r *archiveReplay) governing(ctx context.Context, read func(add func([]byte) error) error) error {
	return r.sending(ctx, 1, governancePath, read, func(in *client.Ingested, _ int) {
		r.sum.Rules += in.Accepted
		r.sum.LostRules += int64(len(in.Rejected))
	})
}
