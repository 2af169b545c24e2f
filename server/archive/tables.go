package archive

import (
	"context"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"spoor/engine"
	"spoor/engine/objstore"
	"spoor/server/archive/lakehouse"
)

// tablesEvery is how often the derived tables are brought up to date if no day was added and nothing was deleted.
const tablesEvery = 6 * time.Hour

// derived is an Iceberg table beside that of the events. It follows from the store, and nothing is restored from it, so a
// file that is out of date or missing is written again.
type derived struct {
	lakehouse.Spec
	update func(u *tableUpdate, ctx context.Context) error
}

// Tables returns the names of the Iceberg tables of an archive.
func Tables() []string {
	names := []string{lakehouse.Events.Name, identityTable.Name}
	for _, d := range derivedTables {
		names = append(names, d.Name)
	}
	return names
}

// tableManifest names the files of a derived table.
type tableManifest struct {
	Version int                  `json:"version"`
	Parts   map[string]tablePart `json:"parts"` // by date, or wholeTable
}

// wholeTable is the only part of a table without partitions.
const wholeTable = "all"

// tablePart is a file of a derived table. Without rows, it has no key.
type tablePart struct {
	Part
	// Source is a hash of what the rows were computed from.
	Source string `json:"source"`
	// First and Last are the earliest and the latest beginning of a session, and End the latest end, in microseconds.
	First int64 `json:"first,omitzero"`
	Last  int64 `json:"last,omitzero"`
	End   int64 `json:"end,omitzero"`
}

// tableUpdate is a derived table being brought up to date.
type tableUpdate struct {
	*Archive
	spec       lakehouse.Spec
	urgency    urgency
	view       *engine.View     // rows are read later, so they are at least as new
	stored     map[string]int64 // sizes of the data files before the update, by key
	have, next map[string]tablePart
}

// writeTables updates the derived tables if it is time.
func (t *Archive) writeTables(ctx context.Context, u urgency) error {
	now := t.opts.Now()
	if len(t.days) == 0 || u == routine && isWithin(now, t.tablesAt, tablesEvery) {
		return nil
	}
	for _, d := range derivedTables {
		if err := t.writeTable(ctx, d, u); err != nil {
			return err
		}
	}
	t.tablesAt = now
	return nil
}

func (t *Archive) writeTable(ctx context.Context, d derived, urgency urgency) (err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("write table %s to the archive: %w", d.Name, err)
		}
	}()
	key := tablesDir + d.Name + ".json"
	var m tableManifest
	version, _, err := ReadJSON(ctx, t.store, key, &m)
	if err != nil {
		return err
	}
	u := &tableUpdate{Archive: t, spec: d.Spec, urgency: urgency, stored: map[string]int64{}, have: m.Parts, next: map[string]tablePart{}}
	err = t.store.List(ctx, d.Name+"/", func(o objstore.Object) error {
		if partKey.MatchString(strings.TrimPrefix(o.Key, d.Name)) {
			u.stored[o.Key] = o.Bytes
		}
		return nil
	})
	if err != nil {
		return err
	}
	if u.view, err = t.events.View(); err != nil {
		return err
	}
	defer u.view.Release()
	if err := d.update(u, ctx); err != nil {
		return err
	}
	if !maps.Equal(u.have, u.next) {
		if _, err := ReplaceJSON(ctx, t.store, key, tableManifest{ManifestVersion, u.next}, version); err != nil {
			return err
		}
	}
	return u.replaceFiles(ctx)
}

// partKey matches the keys that put gives to files, after the name of the table.
var partKey = regexp.MustCompile(`^/(date=[0-9-]+/)?part-[0-9a-f]{32}\.parquet$`)

// replaceFiles makes the Iceberg table name the new files, and discards the others with the snapshots that had them.
func (u *tableUpdate) replaceFiles(ctx context.Context) error {
	table, err := lakehouse.Open(ctx, u.store, u.spec, u.opts.Keys.Parquet(), u.opts.Now)
	if err != nil {
		return err
	}
	files := map[string][]lakehouse.File{}
	for name, p := range u.next {
		files[name] = nil
		if p.Rows > 0 {
			files[name] = []lakehouse.File{{Key: p.Key, Rows: p.Rows, Bytes: p.Bytes, Oldest: p.First, Last: p.Last}}
			delete(u.stored, p.Key)
		}
	}
	if err := table.Sync(ctx, files); err != nil {
		return err
	}
	unused, err := table.Unused(ctx)
	if err != nil {
		return err
	}
	for _, key := range slices.AppendSeq(unused, maps.Keys(u.stored)) {
		u.discard(key, u.stored[key], u.urgency)
	}
	return nil
}

// source returns a tablePart.Source.
func (u *tableUpdate) source(of ...any) string {
	return SumOf(fmt.Appendln(nil, u.opts.Keys.name(), of))[:shaInName]
}

// keep keeps a part if it is up to date, and reports whether it is.
func (u *tableUpdate) keep(name, source string) bool {
	p := u.have[name]
	if p.Source != source || u.stored[p.Key] != p.Bytes {
		return false
	}
	u.next[name] = p
	return true
}

// whole updates a table that is one file.
func (u *tableUpdate) whole(ctx context.Context, source string, write func(io.Writer) (rows int64, err error)) error {
	if u.keep(wholeTable, source) {
		return nil
	}
	p, err := u.put(ctx, "", write)
	u.next[wholeTable] = tablePart{Part: p, Source: source}
	return err
}

// put writes a file to a directory of the table, unless it has no rows.
func (u *tableUpdate) put(ctx context.Context, dir string, write func(io.Writer) (rows int64, err error)) (Part, error) {
	file, err := u.shop.write(write)
	if err != nil {
		return Part{}, err
	}
	defer file.drop()
	if file.Rows == 0 {
		return Part{}, nil
	}
	file.Key = u.spec.Name + "/" + dir + "part-" + file.SHA256[:shaInName] + ".parquet"
	return file.Part, u.upload(ctx, file.Part, file.content, u.stored)
}
