package archive

import (
	"context"
	"fmt"
	"io"
	"math"
	"slices"

	"spoor/engine"
	"spoor/engine/event"
	"spoor/engine/objstore"
	"spoor/server/archive/parquet"
)

// personsShare limits the time for the identity graph, which is always written as a whole, to one part in so many.
const personsShare = 10

// writePersons writes the identity graph if it is time: to the file of persons, and to its Iceberg table.
func (t *Archive) writePersons(ctx context.Context, u urgency) error {
	began := t.opts.Now()
	isBehind := t.personsAt.Before(t.appendedAt) || began.Before(t.personsAt)
	if u == routine && (!isBehind || isWithin(began, t.personsAt, t.personsPause)) {
		return nil
	}
	if err := t.replacePersons(ctx, u); err != nil {
		return fmt.Errorf("write identity graph to the archive: %w", err)
	}
	if err := t.writeTable(ctx, identityTable, u); err != nil {
		return err
	}
	t.personsAt = began
	t.personsPause = personsShare * t.opts.Now().Sub(began)
	return nil
}

func (t *Archive) replacePersons(ctx context.Context, u urgency) error {
	view, err := t.events.View()
	if err != nil {
		return err
	}
	defer view.Release()
	old := t.persons
	isCurrent := !t.personsAt.IsZero() // otherwise the key or the format can be an earlier one
	if isCurrent && view.AppliedIndex == old.Through && view.Erasures() == old.Erasures {
		return nil
	}
	file, err := t.shop.write(func(w io.Writer) (int64, error) { return writeIdentity(w, view.Identity, t.opts.Keys) })
	if err != nil {
		return err
	}
	defer file.drop()
	file.Key = personsDir + "persons-" + file.SHA256[:shaInName] + ".parquet"
	p := Persons{
		Version: ManifestVersion, Key: file.Key, Rows: file.Rows, Bytes: file.Bytes, SHA256: file.SHA256, Encryption: t.opts.Keys.name(),
		Through: view.AppliedIndex, Erasures: view.Erasures(), At: stamp(t.opts.Now()), Gone: old.Gone,
	}
	isReplacing := old.Key != "" && old.Key != p.Key
	if isReplacing {
		p.Gone = append(slices.Clone(old.Gone[max(0, len(old.Gone)-maxGone+1):]), old.Key)
	}
	if p.Key != old.Key {
		if err := t.upload(ctx, file.Part, file.content, nil); err != nil {
			return err
		}
	}
	if t.personsV, err = ReplaceJSON(ctx, t.store, personsKey, p, t.personsV); err != nil {
		t.days = nil
		return err
	}
	t.persons = p
	if isReplacing {
		if old.Encryption != p.Encryption {
			u = urgent
		}
		t.discard(old.Key, old.Bytes, u)
	}
	return nil
}

// writeIdentity writes a file of persons.
func writeIdentity(out io.Writer, who *engine.Identity, keys *Keys) (rows int64, err error) {
	w := parquet.NewPersonWriter(out, keys.Parquet())
	withTraits := map[string]bool{} // users
	for n := range uint32(who.Persons()) {
		if who.Person(n) != n {
			continue // merged into another person
		}
		if who.IsRetired(n) {
			continue // it still has the devices that were unlinked
		}
		user, anons := who.IDs(n, math.MaxInt)
		traits := who.Traits(n)
		if user == nil && len(traits) == 0 {
			continue // its events contain everything
		}
		if user != nil && len(traits) > 0 {
			if withTraits[string(user)] { // a visitor has signed in since the view was taken
				traits = nil // in two rows, they would double the user's events in a join
			}
			withTraits[string(user)] = true
		}
		if err := w.Add(user, anons, event.AppendObject(nil, slices.Clone(traits))); err != nil {
			return 0, err
		}
	}
	return int64(w.Rows()), w.Close()
}

// mayMistakePersons reports whether the ids in a file can name the wrong person, because it does not say who was anonymised or
// unlinked. erasures is the log index of the last deletion of any kind: those two are not recorded for ever.
func (f *File) mayMistakePersons(erasures uint64) bool { return erasures > 0 && !f.HasBelongsTo }

func (d *Day) mayMistakePersons(erasures uint64) bool {
	return slices.ContainsFunc(d.Files, func(f File) bool { return f.mayMistakePersons(erasures) })
}

// DoubtAboutPersons says why the days and the identity graph of an archive may not tell the person of every event, or returns "".
// persons can be nil.
func DoubtAboutPersons(ctx context.Context, store objstore.Store, days []Day, persons *Persons) (string, error) {
	var erased Erased
	if _, _, err := ReadJSON(ctx, store, erasedKey, &erased); err != nil || persons == nil {
		return "", err
	}
	for i := range days {
		d := &days[i]
		switch {
		case d.Rows == 0:
		case max(d.Erasures, erased.Erasures) != persons.Erasures:
			return "a deletion has reached only a part of the archive, so people can be counted twice; ask again after the server's --erase-within", nil
		case d.mayMistakePersons(persons.Erasures):
			return "an earlier version wrote " + d.Date + " without saying who was anonymised or unlinked, so such people are counted wrongly; " +
				"a running server rewrites one such day a minute", nil
		}
	}
	return "", nil
}
