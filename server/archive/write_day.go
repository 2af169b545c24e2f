package archive

import (
	"context"
	"fmt"

	"spoor/engine"
	"spoor/engine/event"
	"spoor/engine/query/parser"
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

// seal writes a day for the first time.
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
	d := &Day{Version: manifestVersion, Date: dayName(day), Through: view.AppliedIndex, Erasures: view.Erasures()}
	all := sum{}
	for _, p := range passes(layout) {
		if err := t.writePass(ctx, view, day, p, layout, c.schema(p.events), there, d, &all); err != nil {
			return err
		}
	}
	if all.rows != int64(c.rows) {
		return fmt.Errorf("%d events were written, but there are %d", all.rows, c.rows)
	}
	d.Rows = all.rows
	d.Sum = hexOf(all.hash)
	d.Who = hexOf(all.who)
	d.Received = all.received
	return t.commit(ctx, day, d)
}

// writePass reads the day once and writes the files of a pass.
func (t *Archive) writePass(ctx context.Context, view *engine.View, day int32, p pass, layout map[group]place,
	schema *parquet.Schema, there map[string]int64, d *Day, all *sum,
) error {
	q, err := dayQuery(day, p.events, 0)
	if err != nil {
		return err
	}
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
	err = t.events.Rows(ctx, view, q, func(row *event.Row) error {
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
			if o, err = t.shop.output(at, false, schema); err != nil {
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
	if err := upload(ctx, t.store, f.Key, o.f, f.Bytes, f.SHA256, there); err != nil {
		return err
	}
	t.status.add(f)
	d.Files = append(d.Files, *f)
	return nil
}

// late writes events that arrived after the day was archived to an additional file. If as many
// events were received later than all archived ones as the files lack, these are the late ones.
// Otherwise a clock was set back, and ok is false.
func (t *Archive) late(ctx context.Context, view *engine.View, day int32, rows int64) (ok bool, err error) {
	have := t.days[day].Day
	q, err := dayQuery(day, nil, have.Received)
	if err != nil {
		return false, err
	}
	c, err := takeCensus(view, day)
	if err != nil {
		return false, err
	}
	d := have.clone()
	all := sum{received: have.Received}
	if all.hash, err = parseHex(have.Sum); err != nil {
		return false, fmt.Errorf("read manifest of %s: %w", have.Date, err)
	}
	if have.Who != "" {
		if all.who, err = parseHex(have.Who); err != nil {
			return false, fmt.Errorf("read manifest of %s: %w", have.Date, err)
		}
	}
	ok, err = t.writeLate(ctx, view, day, q, c.schema(nil), d, &all, rows-have.Rows,
		func(*event.Row) bool { return true })
	if err != nil || !ok {
		return false, err
	}
	d.Rows = rows
	d.Sum = hexOf(all.hash)
	d.Received = all.received
	if have.Who != "" {
		d.Who = hexOf(all.who)
	}
	d.Through = view.AppliedIndex
	return true, t.commit(ctx, day, d)
}

// writeLate writes the selected events of q to an additional file, if their number is as expected.
func (t *Archive) writeLate(ctx context.Context, view *engine.View, day int32, q *parser.Query, schema *parquet.Schema,
	d *Day, all *sum, expected int64, wanted func(*event.Row) bool,
) (ok bool, err error) {
	there, err := t.there(ctx, day)
	if err != nil {
		return false, err
	}
	o, err := t.shop.output(restPlace, true, schema)
	if err != nil {
		return false, err
	}
	err = t.events.Rows(ctx, view, q, func(row *event.Row) error {
		if !wanted(row) {
			return nil
		}
		all.add(row)
		return o.add(row)
	})
	if err != nil || int64(o.w.Rows()) != expected {
		o.drop(t.shop.fs)
		return false, err
	}
	return true, t.publish(ctx, o, day, there, d)
}
