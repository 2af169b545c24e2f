package archive

import (
	"context"
	"fmt"
	"slices"
	"time"

	"spoor/engine"
	"spoor/engine/event"
	"spoor/segment/batch"
	"spoor/server/archive/parquet"
)

// lastTime is the latest possible event time.
const lastTime = batch.MaxTime

// sum adds up the events in the files of a day.
type sum struct {
	rows     int64
	hash     uint64
	who      uint64
	lacksWho bool  // whether an earlier version began the sum
	received int64 // the latest
	json     []byte
	buf      []byte
}

func (s *sum) add(row *event.Row) uint64 {
	s.json = parquet.AppendEvent(s.json[:0], row)
	var h uint64
	h, s.buf = sumOf(s.json, row.Source, row.BelongsTo, row.ReceivedAt, s.buf)
	var who uint64
	who, s.buf = whoOf(row.ID, row.UserID, row.AnonymousID, row.BelongsTo, s.buf)
	s.rows++
	s.hash += h
	s.who += who
	s.received = max(s.received, row.ReceivedAt)
	return h
}

// describe records the sum in a manifest.
func (s *sum) describe(d *Day) {
	d.Rows = s.rows
	d.Sum = hexOf(s.hash)
	d.Received = s.received
	if !s.lacksWho {
		d.Who = hexOf(s.who)
	}
}

// sealOpen replaces the small files of an open day, unless they have events that the store has lost.
func (t *Archive) sealOpen(ctx context.Context, view *engine.View, day int32, rows int64) error {
	if err := t.appendTo(ctx, view, t.days[day].clone(), day, rows); err != nil {
		return err
	}
	same, err := t.same(ctx, view, day)
	if err == nil && !same {
		_, err = t.compare(ctx, view, day)
	}
	if err != nil {
		return err
	}
	return t.seal(ctx, view, day)
}

// seal writes a day that is over, with files by event, source and hour.
func (t *Archive) seal(ctx context.Context, view *engine.View, day int32) error {
	c, err := takeCensus(view, day)
	if err != nil {
		return err
	}
	layout := layOut(c.groups, t.opts.MinRows)
	there, err := t.there(ctx, day)
	if err != nil {
		return err
	}
	d := &Day{Version: ManifestVersion, Date: dayName(day), Through: view.AppliedIndex, Erasures: view.Erasures()}
	all := sum{}
	for _, p := range passes(layout) {
		if err := t.writePass(ctx, view, day, p, layout, c.schema(p.events), there, d, &all); err != nil {
			return err
		}
	}
	if all.rows != int64(c.rows) {
		return fmt.Errorf("%d events were written, but there are %d", all.rows, c.rows)
	}
	all.describe(d)
	if open := t.days[day]; open != nil {
		d.Gone = slices.DeleteFunc(slices.Clone(open.Gone), func(g Gone) bool { return g.Reason == becauseMerged })
	}
	if err := t.commit(ctx, day, d, routine); err != nil {
		return err
	}
	t.opts.Logger.Info("day written to the archive", "date", d.Date, "files", len(d.Files), "events", d.Rows)
	t.tablesAt = time.Time{}
	t.personsAt = time.Time{}
	return t.syncTable(ctx)
}

// writePass reads the day once and writes the files of a pass.
func (t *Archive) writePass(ctx context.Context, view *engine.View, day int32, p pass, layout map[group]place,
	schema *parquet.Schema, there map[string]int64, d *Day, all *sum,
) error {
	open := map[place]*output{}
	defer func() {
		for _, o := range open {
			o.drop(t.shop.fs)
		}
	}()
	end := func(at place) error {
		o := open[at]
		delete(open, at)
		return t.publish(ctx, o, day, there, d)
	}
	err := t.eachRow(ctx, view, dayEvents{day: day, names: p.events}, func(row *event.Row) error {
		at := layout[group{string(row.Name), string(row.Source), hourOf(row.Time, day)}]
		if at.rest != p.rest || !p.rest && !p.sources[at.source] {
			return nil
		}
		o := open[at]
		if o == nil {
			for other := range open { // files of past hours
				if other.hour != allHours && other.hour != at.hour && at.hour != allHours {
					if err := end(other); err != nil {
						return err
					}
				}
			}
			var err error
			if o, err = t.shop.output(at, baseFile, schema); err != nil {
				return err
			}
			open[at] = o
		}
		all.add(row)
		return o.add(row)
	})
	if err != nil {
		return err
	}
	for at := range open {
		if err := end(at); err != nil {
			return err
		}
	}
	return nil
}

// publish completes and uploads a file, and adds it to a new manifest.
func (t *Archive) publish(ctx context.Context, o *output, day int32, there map[string]int64, d *Day) error {
	defer o.drop(t.shop.fs)
	f, err := o.finish(day, t.opts.Now())
	if err != nil {
		return err
	}
	if err := t.upload(ctx, Part{Key: f.Key, Bytes: f.Bytes, SHA256: f.SHA256}, o.f, there); err != nil {
		return err
	}
	t.status.countUpload()
	d.Files = append(d.Files, *f)
	return nil
}
