package archive

import (
	"context"
	"fmt"
	"math"
	"slices"

	"spoor/engine"
	"spoor/engine/event"
	"spoor/server/archive/parquet"
)

// appendIfDue adds new events to the archive every Interval: one file for each day that has some, and one snapshot of the table for all.
func (t *Archive) appendIfDue(ctx context.Context, failed *failures) error {
	now := t.opts.Now()
	needsPause := !t.appendedAt.IsZero() && isWithin(now, t.appendEnded, t.opts.Interval/2) // or slow passes would leave no time for other work
	if needsPause || isWithin(now, t.appendedAt, t.opts.Interval) {
		return nil
	}
	view, err := t.events.View()
	if err != nil {
		return err
	}
	defer view.Release()
	var waiting []int32
	isComplete := true
	for _, day := range slices.Backward(t.daysOf(view)) {
		rows, err := rowsOf(view, day)
		switch {
		case err != nil:
		case t.days[day] != nil:
			err = t.appendTo(ctx, view, t.days[day].clone(), day, rows)
		case rows == 0:
		case t.isOver(view, day):
			waiting = append(waiting, day) // seal writes it once, in its final layout
		default:
			err = t.appendTo(ctx, view, newOpenDay(view, day), day, rows)
		}
		isComplete = isComplete && err == nil
		if err := failed.add(ctx, day, err); err != nil {
			return err
		}
	}
	t.appendedAt = now
	t.appendEnded = t.opts.Now()
	if err := t.syncTable(ctx); err != nil || !isComplete {
		return err
	}
	t.appended = appended{at: now, except: waiting}
	t.status.update(t)
	if !t.Healthy() || failed.all() != nil {
		return nil // the store may be older than the archive; the end of the round tells
	}
	return t.writePersons(ctx, routine)
}

func newOpenDay(view *engine.View, day int32) *Day {
	return &Day{Version: ManifestVersion, Date: dayName(day), Open: true, Sum: hexOf(0), Who: hexOf(0), Erasures: view.Erasures()}
}

// appendTo writes the events that were received after all those of d to an additional file. rows is the number of events of the day in the view.
func (t *Archive) appendTo(ctx context.Context, view *engine.View, d *Day, day int32, rows int64) error {
	missing := rows - d.Rows
	isErasing := t.hasDeleted(view, d)
	switch {
	case isErasing && (d.Through == 0 || d.Through > view.AppliedIndex):
		return nil // the files follow another log, so only comparing them tells what is new
	case !isErasing && missing <= 0:
		return nil
	}
	all, err := sumOfFiles(d)
	if err != nil {
		return err
	}
	newer := view
	if d.Through > 0 && d.Through <= view.AppliedIndex { // otherwise the files follow another log
		newer = view.Since(d.Through)
	}
	file, err := t.writeLate(ctx, newer, day, d.Received, d, func(row *event.Row) bool {
		all.add(row)
		return true
	})
	if err != nil {
		return err
	}
	defer file.drop(t.shop.fs)
	// While deleted events are still in the files, counts say nothing. Applying the deletion compares the day, and adds what was missed.
	if !isErasing && all.rows != rows {
		if t.days[day] == nil {
			return fmt.Errorf("%d events were written, but there are %d", all.rows, rows)
		}
		return t.rewrite(ctx, view, day) // a clock was set back, or events were restored with their old receivedAt
	}
	if file == nil {
		return nil
	}
	if err := t.publish(ctx, file, day, nil, d); err != nil {
		return err
	}
	all.describe(d)
	d.Through = view.AppliedIndex
	return t.commit(ctx, day, d, routine)
}

// writeLate writes the wanted events of a day that were received after a time to a local file. It returns nil if there are none.
func (t *Archive) writeLate(ctx context.Context, view *engine.View, day int32, after int64, d *Day, wanted func(*event.Row) bool) (*output, error) {
	var file *output
	err := t.eachRow(ctx, view, dayEvents{day: day, after: after}, func(row *event.Row) error {
		if !wanted(row) {
			return nil
		}
		if file == nil {
			paths, err := pathsOf(view, day)
			if err != nil {
				return err
			}
			if file, err = t.shop.output(restPlace, d.lateKind(), parquet.NewArchiveSchema(paths)); err != nil {
				return err
			}
		}
		return file.add(row)
	})
	if err != nil {
		file.drop(t.shop.fs)
		return nil, err
	}
	return file, nil
}

const (
	// maxLateFiles is the number of small files of late events above which they are merged.
	maxLateFiles = 16
	// maxRecentFiles is the same for an open day. At the default interval, a day is sealed before it has so many.
	maxRecentFiles = 500
	// largeFile times MinRows is the number of rows from which a file is not merged again.
	largeFile = 100
)

// toMerge returns the small files of late events of a day if there are too many.
func (t *Archive) toMerge(d *Day) []File {
	small := slices.DeleteFunc(slices.Clone(d.Files), func(f File) bool { return !f.Late || f.Rows >= largeFile*int64(t.opts.MinRows) })
	if len(small) <= maxLateFiles || d.Open && len(small) <= maxRecentFiles {
		return nil
	}
	return small
}

// merge replaces some files of late events with one. It reads no other files of the day.
func (t *Archive) merge(ctx context.Context, view *engine.View, day int32, files []File) error {
	var merged knownEvents
	var buf []byte
	first := int64(math.MaxInt64)
	for i := range files {
		err := t.eachOf(ctx, &files[i], func(e *parquet.Event) error {
			k := known{id: idOf(e.ID)}
			k.sum, buf = sumOf(e.JSON, e.Source, e.BelongsTo, e.ReceivedAt, buf)
			merged = append(merged, k)
			first = min(first, e.ReceivedAt)
			return nil
		})
		if isUnreadable(err) {
			return t.rewrite(ctx, view, day)
		}
		if err != nil {
			return err
		}
	}
	merged.sort()
	var stored sum
	d := t.days[day].clone()
	file, err := t.writeLate(ctx, view, day, first-1, d, func(row *event.Row) bool {
		k := merged.find(idOf(row.ID))
		return k != nil && k.sum == stored.add(row)
	})
	if err != nil {
		return err
	}
	defer file.drop(t.shop.fs)
	if file == nil || file.w.Rows() != len(merged) {
		return t.rewrite(ctx, view, day) // apply a deletion first
	}
	if err := t.publish(ctx, file, day, nil, d); err != nil {
		return err
	}
	for i := range files {
		d.retire(files[i].Key, becauseMerged, files[i].Rows, view.Erasures(), stamp(t.opts.Now()))
	}
	return t.commit(ctx, day, d, routine)
}

// sumOfFiles returns the sum that a manifest records.
func sumOfFiles(d *Day) (all *sum, err error) {
	all = &sum{rows: d.Rows, received: d.Received, lacksWho: d.Who == ""}
	if all.hash, err = parseHex(d.Sum); err == nil && !all.lacksWho {
		all.who, err = parseHex(d.Who)
	}
	if err != nil {
		return nil, fmt.Errorf("read manifest of %s: %w", d.Date, err)
	}
	return all, nil
}
