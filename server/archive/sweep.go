package archive

import (
	"context"
	"path"
	"strings"

	"spoor/engine/objstore"
	"spoor/server/archive/lakehouse"
)

// there returns the sizes of all files of a day in the store, whether or not a manifest names them.
func (t *Archive) there(ctx context.Context, day int32) (map[string]int64, error) {
	out := map[string]int64{}
	err := t.store.List(ctx, dayDir(day), func(o objstore.Object) error {
		out[o.Key] = o.Bytes
		return nil
	})
	return out, err
}

// sweep deletes files that no manifest names: those that an earlier leader replaced immediately, others
// when they are so old that nobody can be about to use them.
func (t *Archive) sweep(ctx context.Context) error {
	if err := t.checkTable(ctx); err != nil {
		return err
	}
	extra, err := t.table.Unused(ctx)
	if err != nil {
		return err
	}
	named, gone := map[string]bool{t.persons.Key: true}, map[string]bool{}
	for _, key := range t.persons.Gone {
		gone[key] = true
	}
	sealed := map[string]bool{} // directories in which no manifest will name a recent file again
	for day, d := range t.days {
		sealed[restPlace.dir(day)] = !d.Open
		for i := range d.Gone {
			gone[d.Gone[i].Key] = true
		}
		for i := range d.Files {
			named[d.Files[i].Key] = true
		}
	}
	pause := sweepEvery
	for _, dir := range []string{eventsDir, personsDir, governanceDir} {
		err := t.store.List(ctx, dir, func(o objstore.Object) error {
			isUsed := named[o.Key] || t.governed.names(o.Key) || t.replaced.has(o.Key)
			if isUsed || strings.HasPrefix(o.Key, lakehouse.Events.Dir()) {
				return nil
			}
			dir, name := path.Split(o.Key)
			isReplaced := gone[o.Key] || sealed[dir] && strings.HasPrefix(name, string(recentFile))
			if isReplaced || t.opts.Now().Sub(o.Changed) >= orphanAge {
				extra = append(extra, o.Key)
			} else {
				pause = orphanAge // it can have deleted data
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	if err := t.remove(ctx, extra); err != nil {
		return err
	}
	t.swept = t.opts.Now()
	t.sweepPause = pause
	return nil
}

func (t *Archive) remove(ctx context.Context, keys []string) error {
	for _, key := range keys {
		if err := t.store.Remove(ctx, key); err != nil {
			return err
		}
	}
	return nil
}
