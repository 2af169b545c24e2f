package archive

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"spoor/engine"
	"spoor/engine/event"
	"spoor/engine/objstore"
	"spoor/internal/vfs"
	"spoor/server/archive/parquet"
)

const (
	// personsEvery is how often the identity graph is checked for changes if no day was written.
	// The file is always written as a whole.
	personsEvery = time.Hour
	// maxPersonIDs is the maximum number of anonymousIds of a person in the file.
	maxPersonIDs = 1 << 20
)

// writePersons writes the identity graph if it has changed and it is time.
func (t *Archive) writePersons(ctx context.Context, erasing bool) error {
	now := t.opts.Now()
	if at, err := time.Parse(time.RFC3339, t.persons.At); err == nil && !erasing && !t.wrote &&
		now.Sub(at) < personsEvery && !now.Before(at) {
		return nil
	}
	view, err := t.events.View()
	if err != nil {
		return err
	}
	defer view.Release()
	isCurrent := !t.wrote && (t.opts.Keys == nil || t.persons.Encryption == t.opts.Keys.name())
	t.wrote = false
	if isCurrent && view.AppliedIndex == t.persons.Through && view.Erasures() == t.persons.Erasures {
		return nil
	}
	p, file, name, err := t.personsFile(view)
	if err != nil {
		return err
	}
	defer func() {
		_ = file.Close()
		_ = t.shop.fs.Remove(name)
	}()
	p.Version = manifestVersion
	p.Through = view.AppliedIndex
	p.Erasures = view.Erasures()
	p.At = stamp(now)
	old := t.persons.Key
	if p.Key != old {
		if err := upload(ctx, t.store, p.Key, file, p.Bytes, p.SHA256, nil); err != nil {
			return fmt.Errorf("write identity graph to the archive: %w", err)
		}
	}
	if t.personsV, err = replaceJSON(ctx, t.store, personsKey, p, t.personsV); err != nil {
		t.days = nil
		return fmt.Errorf("write identity graph to the archive: %w", err)
	}
	t.persons = *p
	if old != "" && old != p.Key {
		return t.store.Remove(ctx, old)
	}
	return nil
}

// personsFile writes the identity graph to a local file.
func (t *Archive) personsFile(view *engine.View) (p *Persons, file vfs.File, name string, err error) {
	file, name, err = t.shop.create()
	if err != nil {
		return nil, nil, "", err
	}
	defer func() {
		if err != nil {
			_ = file.Close()
			_ = t.shop.fs.Remove(name)
		}
	}()
	h := newHash()
	buf := bufio.NewWriterSize(file, outputBytes)
	rows, err := writeIdentity(io.MultiWriter(buf, h), view.Identity, t.opts.Keys)
	if err == nil {
		err = buf.Flush()
	}
	if err != nil {
		return nil, nil, "", fmt.Errorf("write identity graph: %w", err)
	}
	sum := string(hexSum(h))
	return &Persons{
		Key: personsDir + "persons-" + sum[:shaInName] + ".parquet", Rows: rows,
		Bytes: file.Size(), SHA256: sum, Encryption: t.opts.Keys.name(),
	}, file, name, nil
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
		user, anons := who.IDs(n, maxPersonIDs)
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
	if _, _, err := readJSON(ctx, store, erasedKey, &erased); err != nil || persons == nil {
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
