package archive

import (
	"context"
	"errors"
	"slices"

	"spoor/engine"
	"spoor/engine/erasure"
	"spoor/engine/event"
)

// ErrOlder is wrapped if the archive contains events that the store does not, and neither a
// deletion nor the retention explains it: the store was restored from a backup, or the archive
// belongs to another one.
var ErrOlder = errors.New("the archive contains events that are missing in this store but were not deleted; restore them (spoor replay) and start once with --archive-adopt, or choose another archive")

// idsTell reports whether the ids of a day reveal what was deleted since the day was last checked.
// Deletions of persons and events remove rows or ids. Only deletions of fields leave all ids
// unchanged.
func (t *Archive) idsTell(have *Day) (bool, error) {
	if have.Who == "" || t.opts.Erasures == nil {
		return false, nil
	}
	records, err := t.opts.Erasures()
	if err != nil {
		return false, err
	}
	since := max(have.Erasures, t.erased.Erasures)
	for i := range records {
		r := &records[i]
		if r.Index > since && r.Kind != erasure.Person && r.Kind != erasure.History && r.Kind != erasure.Allow &&
			(r.Kind != erasure.Events || len(r.Fields) > 0) {
			return false, nil
		}
	}
	return true, nil // only records of kinds that remove rows are ever dropped
}

// same reports whether the files of a day match the view.
func (t *Archive) same(ctx context.Context, view *engine.View, day int32) (bool, error) {
	if ids, err := t.idsTell(&t.days[day].Day); err != nil {
		return false, err
	} else if ids {
		rows, who, err := whoIn(view, day)
		return rows == t.days[day].Rows && hexOf(who) == t.days[day].Who, err
	}
	all := sum{}
	if err := t.eachRow(ctx, view, dayEvents{day: day}, func(row *event.Row) error { all.add(row); return nil }); err != nil {
		return false, err
	}
	have := &t.days[day].Day
	return all.rows == have.Rows && hexOf(all.hash) == have.Sum, nil
}

// rewrite updates the files of a day to match the view: changed files are rewritten, and late
// events go to an additional file.
func (t *Archive) rewrite(ctx context.Context, view *engine.View, day int32) error {
	c, err := t.compare(ctx, view, day)
	if err != nil {
		return err
	}
	have := &t.days[day].Day
	d := have.clone()
	reason := becauseErased
	if !slices.ContainsFunc(c.files, func(f comparedFile) bool { return f.dirty }) {
		reason = becauseKey
	}
	if reason == becauseKey && !slices.ContainsFunc(have.Files, t.hasOtherKey) {
		reason = becauseFormat
	}
	for i := range have.Files {
		c.files[i].dirty = c.files[i].dirty || t.hasOtherKey(have.Files[i]) || have.Files[i].mayMistakePersons(view.Erasures())
	}
	if c.expired {
		reason = becauseExpired
	}
	if err := t.rewriteFiles(ctx, view, day, c, d, reason); err != nil {
		return err
	}
	if c.fresh > 0 {
		if err := t.addFresh(ctx, view, day, c, d); err != nil {
			return err
		}
	}
	c.all.describe(d)
	d.Through, d.Erasures = view.AppliedIndex, view.Erasures()
	return t.commit(ctx, day, d, urgent)
}

func (t *Archive) addFresh(ctx context.Context, view *engine.View, day int32, c *compared, d *Day) error {
	files := c.finder()
	file, err := t.writeLate(ctx, view, day, 0, d, func(row *event.Row) bool { return files.next(row) == inStore })
	if err != nil {
		return err
	}
	defer file.drop(t.shop.fs)
	if file == nil || int64(file.w.Rows()) != c.fresh {
		return errors.New("the number of late events changed while they were written")
	}
	return t.publish(ctx, file, day, nil, d)
}

// rewriteFiles rewrites the changed files of a day from the view, several at a time. Those of late events become one.
func (t *Archive) rewriteFiles(ctx context.Context, view *engine.View, day int32, c *compared, d *Day,
	reason string,
) error {
	there, err := t.there(ctx, day)
	if err != nil {
		return err
	}
	count, err := takeCensus(view, day)
	if err != nil {
		return err
	}
	old := t.days[day].Files
	var targets [][]int // each element is a file to write, and lists the old files it replaces
	var late []int
	for i := range old {
		switch {
		case !c.files[i].dirty || c.files[i].unreadable:
		case old[i].Late:
			late = append(late, i)
		default:
			targets = append(targets, []int{i})
		}
	}
	if late != nil {
		targets = append(targets, late)
	}
	for chunk := range slices.Chunk(targets, maxOpenFiles) {
		if err := t.rewriteSome(ctx, view, day, chunk, c, count, there, d); err != nil {
			return err
		}
	}
	for i, f := range c.files {
		switch {
		case f.unreadable:
			d.retire(old[i].Key, becauseDamaged, 0, view.Erasures(), stamp(t.opts.Now()))
		case f.dirty:
			d.retire(old[i].Key, reason, f.left, view.Erasures(), stamp(t.opts.Now()))
		}
	}
	return nil
}

// rewriteSome writes several files while reading the day once.
func (t *Archive) rewriteSome(ctx context.Context, view *engine.View, day int32, targets [][]int, c *compared,
	count *census, there map[string]int64, d *Day,
) error {
	old := t.days[day].Files
	var events []string // of the targets; nil means any
	to := map[int32]int{}
	for i, target := range targets {
		for _, f := range target {
			to[int32(f)] = i
			events = append(events, old[f].Event) // empty for several events
		}
	}
	if slices.Contains(events, "") || len(events) > maxNamedEvents {
		events = nil
	} else {
		slices.Sort(events)
		events = slices.Compact(events)
	}
	open := make([]*output, len(targets))
	defer func() {
		for _, o := range open {
			o.drop(t.shop.fs)
		}
	}()
	schema := count.schema(events)
	files := c.finder()
	err := t.eachRow(ctx, view, dayEvents{day: day, names: events}, func(row *event.Row) error {
		i, wanted := to[files.next(row)]
		if !wanted {
			return nil
		}
		if open[i] == nil {
			f := &old[targets[i][0]]
			at := place{hour: allHours, event: f.Event, source: f.Source, rest: f.Event == ""}
			if f.Hour != nil {
				at.hour = *f.Hour
			}
			kind := baseFile
			if f.Late {
				kind = d.lateKind()
			}
			var err error
			if open[i], err = t.shop.output(at, kind, schema); err != nil {
				return err
			}
		}
		return open[i].add(row)
	})
	if err != nil {
		return err
	}
	for i, o := range open {
		if o == nil {
			continue // nothing is left of it
		}
		open[i] = nil
		if err := t.publish(ctx, o, day, there, d); err != nil {
			return err
		}
	}
	return nil
}
