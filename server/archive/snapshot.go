package archive

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"spoor/engine"
	"spoor/engine/query/scan"
	"spoor/segment"
	"spoor/server/archive/parquet"
)

// Selection is a part of the events of a view.
type Selection struct {
	From, To int64           // microseconds, To exclusive
	Events   map[string]bool // names; nil means any
}

// Each calls f with the sections that can have selected events.
func (sel *Selection) Each(view *engine.View, f func(*segment.Section) error) (err error) {
	for _, r := range view.Segments {
		r.Days(func(_ int32, sections []segment.Section) {
			for i := range sections {
				s := &sections[i]
				if err == nil && sel.has(s) && !view.Gone(s) {
					err = f(s)
				}
			}
		})
	}
	return err
}

func (sel *Selection) has(s *segment.Section) bool {
	return (sel.Events == nil || sel.Events[s.Event()]) && s.MinTime() < sel.To && s.MaxTime() >= sel.From
}

// Snapshot is a selection as Parquet files: each of its events is in exactly one, and nothing that was deleted is in any.
type Snapshot struct {
	Archived []File
	// Recent is the path of a local file with the events that the archive lacks, and Persons of one with the identity graph.
	Recent, Persons string
}

// maxSnapshotRows is the number of events and persons that a snapshot writes to local files.
const maxSnapshotRows = 2_000_000

// ErrNoSnapshot is wrapped if the files of the archive cannot stand for the store at present.
var ErrNoSnapshot = errors.New("the archive cannot answer")

// Snapshot completes the archive with unencrypted files in dir, which the caller deletes. Any goroutine on any node can call it.
func (t *Archive) Snapshot(ctx context.Context, view *engine.View, sel *Selection, columns parquet.Paths, dir string) (*Snapshot, error) {
	archived, recent, err := t.divide(ctx, view, sel)
	if err != nil {
		return nil, err
	}
	s := &Snapshot{Archived: archived, Recent: filepath.Join(dir, "recent.parquet"), Persons: filepath.Join(dir, "persons.parquet")}
	err = writeLocal(s.Recent, func(out io.Writer) error {
		w := parquet.NewWriter(out, parquet.NewArchiveSchema(columns), nil)
		for _, r := range recent {
			r.names = slices.Sorted(maps.Keys(sel.Events))
			if err := t.eachRow(ctx, view, r, w.Add); err != nil {
				return err
			}
		}
		return w.Close()
	})
	if err != nil {
		return nil, err
	}
	err = writeLocal(s.Persons, func(out io.Writer) error {
		_, err := writeIdentity(out, view.Identity, nil)
		return err
	})
	if err != nil {
		return nil, err
	}
	if t.mayHaveDeletionsAfter(view.Erasures()) { // the IDs of its events are read from the current identity graph
		return nil, fmt.Errorf("%w: something was deleted meanwhile", ErrNoSnapshot)
	}
	return s, nil
}

// divide finds out which events are in the archive, and which only in the store.
func (t *Archive) divide(ctx context.Context, view *engine.View, sel *Selection) (archived []File, recent []dayEvents, err error) {
	erased, err := t.readErased(ctx) // before the manifests, so that they are at least as new
	if err != nil {
		return nil, nil, err
	}
	selected := map[int32]int64{} // rows by day
	_ = sel.Each(view, func(s *segment.Section) error {
		selected[s.Day()] += int64(s.Rows())
		return nil
	})
	local := int64(view.Identity.Persons())
	for _, day := range slices.Sorted(maps.Keys(selected)) {
		var d Day
		if _, _, err := ReadJSON(ctx, t.store, manifestKey(day), &d); err != nil {
			return nil, nil, err
		}
		if slices.ContainsFunc(d.Files, func(f File) bool { return f.Encryption != "" }) {
			return nil, nil, fmt.Errorf("%w: it is encrypted", ErrNoSnapshot)
		}
		early, late, err := rowsAround(view, day, &d)
		if err != nil {
			return nil, nil, err
		}
		isErased := max(d.Erasures, erased) == view.Erasures() && !d.mayMistakePersons(view.Erasures())
		if d.Rows == 0 || early != d.Rows || !isErased || d.Through > view.AppliedIndex {
			recent = append(recent, dayEvents{day: day})
			local += selected[day]
			continue
		}
		archived = append(archived, d.Files...)
		if late > 0 {
			recent = append(recent, dayEvents{day: day, after: d.Received})
			local += late
		}
	}
	if len(archived) == 0 {
		return nil, nil, fmt.Errorf("%w: it does not have these days yet, or still has deleted events", ErrNoSnapshot)
	}
	if local > maxSnapshotRows {
		return nil, nil, fmt.Errorf("%w: more than %d people and recent events would have to be added to it", ErrNoSnapshot, maxSnapshotRows)
	}
	return archived, recent, nil
}

// readErased returns the last deletion of this store that was applied to all days.
func (t *Archive) readErased(ctx context.Context) (index uint64, err error) {
	var o owner
	if _, found, err := ReadJSON(ctx, t.store, ownerKey, &o); err != nil || !found {
		return 0, err
	}
	id, err := t.opts.Store(ctx)
	if err != nil {
		return 0, err
	}
	if o.Store != id {
		return 0, fmt.Errorf("%w: it belongs to another store", ErrNoSnapshot)
	}
	var e Erased
	_, _, err = ReadJSON(ctx, t.store, erasedKey, &e)
	return e.Erasures, err
}

// rowsAround counts the events of a day that were received until the last one in its manifest, and after it.
func rowsAround(view *engine.View, day int32, d *Day) (early, late int64, err error) {
	var x segment.Scratch
	var received []int64
	err = eachSection(view, day, func(s *segment.Section, left scan.Bits, n int) error {
		early += int64(n)
		if isOlder := engine.IsFile(s.Reader()) && s.Reader().Meta().LastIndex <= d.Through; isOlder {
			return nil
		}
		received = slices.Grow(received[:0], s.Rows())[:s.Rows()]
		if err := s.Received(received, 0, s.Rows(), &x); err != nil {
			return err
		}
		for i, at := range received {
			if at > d.Received && (left == nil || left.Has(i)) {
				late++
			}
		}
		return nil
	})
	return early - late, late, err
}

func writeLocal(path string, write func(io.Writer) error) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	buf := bufio.NewWriterSize(f, outputBytes)
	return errors.Join(write(buf), buf.Flush(), f.Close())
}
