package archive

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"spoor/engine"
	"spoor/engine/event"
	"spoor/engine/person"
	"spoor/server/archive/parquet"
)

// own checks that the archive belongs to this store.
func (t *Archive) own(ctx context.Context) error {
	id, err := t.opts.Store(ctx)
	if err != nil {
		return err
	}
	var o owner
	version, found, err := ReadJSON(ctx, t.store, ownerKey, &o)
	switch {
	case err != nil:
		return err
	case found && o.Store == id && !t.opts.Adopt:
		return nil
	case found && o.Store != id && !t.opts.Adopt:
		return fmt.Errorf("%s belongs to another store, or to this one before it was restored; restore it into this one (spoor replay) and start once with --archive-adopt, or choose another archive", t.store)
	case found:
		if err := t.adopt(ctx); err != nil {
			return fmt.Errorf("adopt %s: %w", t.store, err)
		}
	}
	_, err = ReplaceJSON(ctx, t.store, ownerKey, owner{ManifestVersion, id}, version)
	return err
}

// checkRestored lets a store that is behind the archive find out why.
func (t *Archive) checkRestored(ctx context.Context, applied uint64) error {
	through := uint64(0)
	for _, d := range t.days {
		through = max(through, d.Through)
	}
	if through <= applied || t.opts.Restored == nil {
		return nil
	}
	t.days = nil // ask for the id again
	if err := t.opts.Restored(ctx, through); err != nil {
		return err
	}
	return t.load(ctx)
}

// checkStored returns ErrOlder unless every event in the files of a day is in the view, or was deleted there.
func (t *Archive) checkStored(ctx context.Context, view *engine.View, day int32, d *Day) error {
	var stored knownEvents
	add := func(id []byte) bool {
		stored = append(stored, known{id: idOf(id)})
		return true
	}
	if err := t.eachRow(ctx, view, dayEvents{day: day}, func(row *event.Row) error { add(row.ID); return nil }); err != nil {
		return err
	}
	for _, r := range view.Segments {
		sections := r.Sections()
		for i := range sections {
			if sections[i].Day() != day {
				continue
			}
			if err := view.EachDeletedID(&sections[i], add); err != nil {
				return err
			}
		}
	}
	stored.sort()
	refused := t.refusedIDs()
	missing := 0
	for i := range d.Files {
		err := t.eachOf(ctx, &d.Files[i], func(e *parquet.Event) error {
			if stored.find(idOf(e.ID)) == nil && !view.Expired(string(e.Name), day) && !refused.hasSenderOf(e) {
				missing++
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	if missing > 0 {
		return fmt.Errorf("%s: %d of %d events: %w", d.Date, missing, d.Rows, ErrOlder)
	}
	return nil
}

// refusedIDs are the hashes of the ids of deleted people, by their secret.
type refusedIDs map[string]map[[16]byte]bool

func (t *Archive) refusedIDs() refusedIDs {
	ids := refusedIDs{}
	if t.opts.Settings == nil {
		return ids
	}
	for _, r := range t.opts.Settings.DB.Refusals() {
		ids[string(r.Secret)] = map[[16]byte]bool{}
		for _, h := range r.Hashes {
			ids[string(r.Secret)][h] = true
		}
	}
	return ids
}

func (ids refusedIDs) hasSenderOf(e *parquet.Event) bool {
	var sender struct{ UserID, AnonymousID json.RawMessage }
	if json.Unmarshal(e.JSON, &sender) != nil {
		return false
	}
	for kind, raw := range map[byte]json.RawMessage{'u': sender.UserID, 'a': sender.AnonymousID} {
		id := string(raw)
		_ = json.Unmarshal(raw, &id) // a number stays as it is
		for secret, hashes := range ids {
			if hashes[person.HashID([]byte(secret), kind, []byte(id))] {
				return true
			}
		}
	}
	return false
}

// adopt takes over the archive of another store. This store must have all of its events. Log
// indexes in the manifests are reset, because this store has another log. It can be interrupted and
// repeated, because the owner is written last.
func (t *Archive) adopt(ctx context.Context) error {
	view, err := t.events.View()
	if err != nil {
		return err
	}
	defer view.Release()
	days, err := readDays(ctx, t.store)
	if err != nil {
		return err
	}
	for _, day := range slices.Sorted(maps.Keys(days)) {
		d := days[day]
		rows, err := rowsOf(view, day)
		if err == nil && (rows < d.Rows || d.Open) { // new events can make up the number of an open day
			err = t.checkStored(ctx, view, day, &d.Day)
		}
		if err != nil {
			return err
		}
	}
	if err := t.governsAlready(ctx); err != nil {
		return err
	}
	for day, d := range days {
		d.Through, d.Erasures = 0, 0
		if _, err := ReplaceJSON(ctx, t.store, manifestKey(day), &d.Day, d.version); err != nil {
			return err
		}
	}
	var e Erased
	if err := t.resetIndexes(ctx, erasedKey, &e, &e.Erasures); err != nil {
		return err
	}
	var g Governance
	if err := t.resetIndexes(ctx, governanceKey, &g, &g.Through, &g.Erasures); err != nil {
		return err
	}
	var p Persons
	return t.resetIndexes(ctx, personsKey, &p, &p.Through, &p.Erasures)
}

// resetIndexes reads a manifest, if it exists, and replaces it with 0 for some of its fields.
func (t *Archive) resetIndexes(ctx context.Context, key string, manifest any, indexes ...*uint64) error {
	version, found, err := ReadJSON(ctx, t.store, key, manifest)
	if err != nil || !found {
		return err
	}
	for _, index := range indexes {
		*index = 0
	}
	_, err = ReplaceJSON(ctx, t.store, key, manifest, version)
	return err
}
