package archive

import (
	"context"
	"fmt"
	"time"

	"spoor/server/archive/lakehouse"
)

// syncTable makes the Iceberg table contain the files of all days. Replaced files must be deleted
// after it, so that readers of the table find what it names.
func (t *Archive) syncTable(ctx context.Context) (err error) {
	if t.table != nil && !t.isUnsynced {
		return nil
	}
	defer func() {
		if err != nil {
			t.table = nil // read again what was committed
		}
	}()
	if t.table == nil {
		if t.table, err = lakehouse.Open(ctx, t.store, lakehouse.Events, t.opts.Keys.Parquet(), t.opts.Now); err != nil {
			return err
		}
	}
	days := make(map[string][]lakehouse.File, len(t.days))
	for _, d := range t.days {
		files := make([]lakehouse.File, len(d.Files))
		for i := range d.Files {
			if files[i], err = tableFile(&d.Files[i]); err != nil {
				return err
			}
		}
		days[d.Date] = files
	}
	if err := t.table.Sync(ctx, days); err != nil {
		return err
	}
	t.isUnsynced = false
	return nil
}

// checkTable replaces the Iceberg table if its metadata is damaged. Only readers would notice that in a day that no longer changes.
func (t *Archive) checkTable(ctx context.Context) error {
	if err := t.table.Check(ctx); err != nil {
		return err
	}
	t.isUnsynced = true
	return t.syncTable(ctx)
}

func tableFile(f *File) (lakehouse.File, error) {
	oldest, err := time.Parse(time.RFC3339, f.MinTime)
	if err != nil {
		return lakehouse.File{}, fmt.Errorf("read manifest: invalid minTime of %s: %w", f.Key, err)
	}
	last, err := time.Parse(time.RFC3339, f.MaxTime)
	if err != nil {
		return lakehouse.File{}, fmt.Errorf("read manifest: invalid maxTime of %s: %w", f.Key, err)
	}
	return lakehouse.File{
		Key: f.Key, Rows: f.Rows, Bytes: f.Bytes, Event: f.Event, Source: f.Source,
		Oldest: oldest.UnixMicro(), Last: last.UnixMicro(),
	}, nil
}

// Table returns the location and the content of the metadata of one of Tables. The error is
// objstore.ErrMissing if there is none yet.
func (t *Archive) Table(ctx context.Context, name string) (location string, metadata []byte, err error) {
	return lakehouse.Current(ctx, t.store, name)
}
