// Package lakehouse presents the files of an archive as Apache Iceberg tables, which Spark,
// Trino, DuckDB, ClickHouse and others read with partition pruning, snapshots and new columns.
//
// A table refers to the files of the archive; it has no copy of their rows. Its metadata is next
// to them, in the layout that Iceberg calls a Hadoop table:
//
//	events/metadata/version-hint.text               N
//	events/metadata/vN.metadata.json                schema and snapshots
//	events/metadata/snap_N_UUID.avro                manifest list: the days of a snapshot
//	events/metadata/2026-05-01-HASH_N_UUID.avro     manifest: the files of a day
//
// The manifests of the archive decide what the table contains. Table.Sync compares both and commits
// the difference, so whatever a crash or another program left behind is repaired.
package lakehouse

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/google/uuid"

	"spoor/engine/objstore"
	"spoor/server/archive/parquet"
)

// Spec describes a table.
type Spec struct {
	Name    string           // also its directory
	Columns []parquet.Column // that all files have
	Time    string           // the column by whose day it is partitioned; "" for no partitions
}

// Events is the table of events.
var Events = Spec{Name: "events", Columns: parquet.FixedColumns(), Time: parquet.TimeColumn}

// Dir returns the directory of the metadata.
func (s Spec) Dir() string { return s.Name + "/metadata/" }

func (s Spec) hintKey() string { return s.Dir() + "version-hint.text" }

func (s Spec) metadataKey(version int) string {
	return fmt.Sprintf("%sv%d.metadata.json", s.Dir(), version)
}

const (
	// maxSnapshots is the number of snapshots that readers can go back to.
	maxSnapshots = 100
	// maxColumns limits the columns of the table. Further properties are only in the column json.
	maxColumns = 2000
	hashDigits = 32   // hexadecimal digits in the name of a manifest
	dayField   = 1000 // id of the partition field
	// unusedAge is how long metadata is kept for readers after it was replaced.
	unusedAge = 6 * time.Hour
)

// errUnreadable is wrapped if a manifest or a manifest list is damaged or missing.
var errUnreadable = errors.New("the file cannot be read")

// File is a file of one day, or of a table without partitions.
type File struct {
	Key          string
	Rows, Bytes  int64
	Event        string // if all events have this name
	Source       string // if all events have this source
	Oldest, Last int64  // of Spec.Time, microseconds since the Unix epoch
}

// Table is a table of an archive. It is used by one goroutine, the writer of the archive.
type Table struct {
	spec     Spec
	keys     parquet.Keys
	store    objstore.Store
	now      func() time.Time
	location string // of the archive, ends with "/"
	version  int    // N, or 0 if there is no table yet
	hint     string // version of hintKey in the store
	meta     *metadata
	days     map[string]*manifestFile // by id; see manifestID
	columns  map[string]map[int]bool  // field ids in the files of a day, by id; read when needed
	expired  int                      // version that dropped all earlier snapshots, or 0
	unsure   bool                     // whether the last writer may have stopped before it dropped columns
}

// Open reads the table. It does not have to exist. If its metadata can't be used, the next Sync
// creates a new table. keys are those of the files.
func Open(ctx context.Context, store objstore.Store, spec Spec, keys parquet.Keys, now func() time.Time) (*Table, error) {
	location, err := locationOf(store)
	if err != nil {
		return nil, err
	}
	t := &Table{spec: spec, store: store, keys: keys, now: now, location: location}
	if err := t.load(ctx); err != nil {
		return nil, fmt.Errorf("open Iceberg table: %w", err)
	}
	return t, nil
}

// load reads the newest version. The hint may be older after a crash.
func (t *Table) load(ctx context.Context) error {
	hint, hintVersion, err := t.store.Read(ctx, t.spec.hintKey())
	if err != nil && !errors.Is(err, objstore.ErrMissing) {
		return err
	}
	t.hint = hintVersion
	t.version, _ = strconv.Atoi(strings.TrimSpace(string(hint)))
	var content []byte
	for v := max(1, t.version); ; v++ {
		b, _, err := t.store.Read(ctx, t.spec.metadataKey(v))
		if errors.Is(err, objstore.ErrMissing) {
			break
		}
		if err != nil {
			return err
		}
		content, t.version = b, v
	}
	if content == nil {
		return nil
	}
	m := &metadata{}
	if json.Unmarshal(content, m) != nil || m.FormatVersion != formatVersion || m.Location != t.location+t.spec.Name {
		return nil // damaged, or moved
	}
	if _, err := m.schema(); err != nil || len(m.PartitionSpecs) != 1 {
		return nil
	}
	head, err := m.head()
	if err != nil {
		return nil
	}
	// Each version of this table has a snapshot of its own. Otherwise another program changed it.
	if written, ok := versionOf(head.ManifestList); !ok || written != t.version {
		return nil
	}
	manifests, err := readAvro[*manifestFile](ctx, t.store, t.key(head.ManifestList))
	if errors.Is(err, errUnreadable) {
		return nil
	}
	if err != nil {
		return err
	}
	t.meta = m
	if head.Summary["operation"] == overwrite {
		t.expired = t.version
		t.unsure = true
	}
	t.days = map[string]*manifestFile{}
	t.columns = map[string]map[int]bool{}
	for _, f := range manifests {
		t.days[idOf(f.Path)] = f
	}
	return nil
}

// key returns the key of an object from its location.
func (t *Table) key(location string) string { return strings.TrimPrefix(location, t.location) }

// manifestID identifies the manifest of a day by its files.
func manifestID(date string, files []File) string {
	keys := make([]string, len(files))
	for i := range files {
		keys[i] = files[i].Key
	}
	slices.Sort(keys)
	sum := sha256.Sum256([]byte(strings.Join(keys, "\n")))
	return date + "-" + hex.EncodeToString(sum[:])[:hashDigits]
}

// The names of manifests and manifest lists end with the version that they were written for and a
// random part, because another writer may be at the same version.
func (t *Table) newKey(id string) string {
	return fmt.Sprintf("%s%s_%d_%s.avro", t.spec.Dir(), id, t.version+1, uuid.NewString())
}

// versionOf returns the version that an object was written for.
func versionOf(key string) (version int, ok bool) {
	name := path.Base(key)
	text, isMetadata := strings.CutSuffix(strings.TrimPrefix(name, "v"), ".metadata.json")
	if parts := strings.Split(name, "_"); !isMetadata && len(parts) == 3 {
		text = parts[1]
	}
	version, err := strconv.Atoi(text)
	return version, err == nil
}

// idOf returns the id of a manifest from its location. Those of other programs have none that
// equals one of this table.
func idOf(location string) string {
	id, _, _ := strings.Cut(path.Base(location), "_")
	return id
}

// Sync makes the table contain exactly these files, by date (2026-05-01). If it changes anything,
// that is one snapshot. If files were removed, earlier snapshots are dropped, and
// so are columns that no file has any more. If it meets damaged metadata, it creates a new table. The
// error is objstore.ErrChanged if another writer was faster; then open the table again.
func (t *Table) Sync(ctx context.Context, files map[string][]File) error {
	err := t.sync(ctx, files)
	if errors.Is(err, errUnreadable) {
		t.abandon()
		return t.sync(ctx, files)
	}
	return err
}

// Check reads the metadata of the current snapshot. If some is damaged, the next Sync creates a new table.
func (t *Table) Check(ctx context.Context) error {
	if t.meta == nil {
		return nil
	}
	head, err := t.meta.head()
	if err != nil {
		return err
	}
	manifests, err := readAvro[*manifestFile](ctx, t.store, t.key(head.ManifestList))
	for i := 0; i < len(manifests) && err == nil; i++ {
		err = t.entries(ctx, manifests[i], map[string]*manifestEntry{})
	}
	if errors.Is(err, errUnreadable) {
		t.abandon()
		return nil
	}
	return err
}

// abandon forgets all but the version of the table.
func (t *Table) abandon() {
	t.meta, t.days, t.columns = nil, nil, nil
	t.unsure = false
}

func (t *Table) sync(ctx context.Context, files map[string][]File) error {
	expired := false
	wanted := map[string]string{} // date by id of the manifest
	for date, of := range files {
		if len(of) > 0 {
			wanted[manifestID(date, of)] = date
		}
	}
	same := maps.EqualFunc(wanted, t.days, func(string, *manifestFile) bool { return true })
	if !same || t.meta == nil && len(files) > 0 {
		before := t.expired
		if err := t.commit(ctx, &change{wanted: wanted, files: files}); err != nil {
			return fmt.Errorf("update Iceberg table: %w", err)
		}
		expired = t.expired != before
	}
	if expired || t.unsure {
		unused, err := t.unusedColumns(ctx)
		if err == nil && len(unused) > 0 {
			err = t.commit(ctx, &change{wanted: wanted, files: files, drop: unused})
		}
		if err != nil {
			return fmt.Errorf("drop columns of the Iceberg table: %w", err)
		}
		t.unsure = false
	}
	return t.publish(ctx)
}

// unusedColumns returns the columns that no file has, except for the fixed ones.
func (t *Table) unusedColumns(ctx context.Context) (map[int]bool, error) {
	schema, err := t.meta.schema()
	if err != nil {
		return nil, err
	}
	unused := map[int]bool{}
	for _, f := range schema.Fields[len(t.spec.Columns):] {
		unused[f.ID] = true
	}
	for id, manifest := range t.days {
		if t.columns[id] == nil {
			known := map[string]*manifestEntry{}
			if err := t.entries(ctx, manifest, known); err != nil {
				return nil, err
			}
			t.columns[id] = columnsOf(maps.Values(known))
		}
		for column := range t.columns[id] {
			delete(unused, column)
		}
	}
	return unused, nil
}

// columnsOf returns the ids of the columns of some files.
func columnsOf(entries iter.Seq[*manifestEntry]) map[int]bool {
	columns := map[int]bool{}
	for e := range entries {
		for _, count := range e.File.ValueCounts {
			columns[count.ID] = true
		}
	}
	return columns
}

// publish points the hint to the current version.
func (t *Table) publish(ctx context.Context) error {
	if t.version == 0 {
		return nil
	}
	hint, err := t.store.Replace(ctx, t.spec.hintKey(), strconv.AppendInt(nil, int64(t.version), 10), t.hint)
	if err != nil {
		return fmt.Errorf("update Iceberg table: %w", err)
	}
	t.hint = hint
	return nil
}

// create returns the metadata of an empty table.
func (t *Table) create() (*metadata, error) {
	m := &metadata{
		FormatVersion: formatVersion, TableUUID: uuid.NewString(), Location: t.location + t.spec.Name,
		PartitionSpecs: []partitionSpec{{Fields: []partitionField{}}}, LastPartitionID: dayField - 1,
		SortOrders: []sortOrder{{Fields: []struct{}{}}}, MetadataLog: []struct{}{}, Properties: map[string]string{},
	}
	var fields []field
	for i, c := range t.spec.Columns {
		fields = append(fields, fieldOf(i+1, c))
		if c.Name == t.spec.Time {
			m.PartitionSpecs[0].Fields = []partitionField{{SourceID: i + 1, ID: dayField, Name: "day", Transform: "day"}}
			m.LastPartitionID = dayField
		}
	}
	return m, m.evolve(0, fields)
}

func fieldOf(id int, c parquet.Column) field {
	f := field{ID: id, Name: c.Name, Required: c.Required, Type: "string"}
	switch c.Type {
	case parquet.Number:
		f.Type = "double"
	case parquet.Integer:
		f.Type = "long"
	case parquet.Boolean:
		f.Type = "boolean"
	case parquet.Timestamp:
		f.Type = "timestamptz"
	}
	return f
}

// change is what a commit does.
type change struct {
	wanted map[string]string // date by id of the manifest
	files  map[string][]File // by date
	drop   map[int]bool      // columns to drop; then all manifests are written again, because they contain the schema
}

// commit writes a version. It changes t only if it succeeds.
func (t *Table) commit(ctx context.Context, c *change) error {
	m := &metadata{}
	var err error
	if t.meta == nil {
		if m, err = t.create(); err != nil {
			return err
		}
	} else {
		*m = *t.meta
		m.Properties = maps.Clone(m.Properties)
	}
	kept := map[string]*manifestFile{}
	w := &writing{table: t, meta: m, snapshot: m.LastSequenceNumber + 1, known: map[string]*manifestEntry{}}
	for id, manifest := range t.days {
		if _, ok := c.wanted[id]; ok && c.drop == nil {
			kept[id] = manifest
		} else if err := t.entries(ctx, manifest, w.known); err != nil {
			return err
		}
	}
	gone := maps.Clone(w.known)
	var fresh []File
	for id, date := range c.wanted {
		if kept[id] != nil {
			continue
		}
		for _, f := range c.files[date] {
			location := t.location + f.Key
			delete(gone, location)
			if w.known[location] == nil {
				fresh = append(fresh, f)
			}
		}
	}
	if c.drop != nil {
		err = m.dropColumns(c.drop)
	} else {
		err = w.addColumns(ctx, fresh)
	}
	if err != nil {
		return err
	}
	days := kept
	columns := map[string]map[int]bool{}
	for _, id := range slices.Sorted(maps.Keys(c.wanted)) {
		if kept[id] != nil {
			columns[id] = t.columns[id]
			continue
		}
		if days[id], columns[id], err = w.manifest(ctx, t.newKey(id), c.files[c.wanted[id]]); err != nil {
			return err
		}
	}
	replacesTable := t.meta == nil && t.version > 0
	expires := len(gone) > 0 || c.drop != nil || replacesTable // earlier snapshots may refer to files that are about to be deleted
	if err := w.finish(ctx, days, len(fresh), len(gone), expires); err != nil {
		return err
	}
	content, err := json.Marshal(m)
	if err != nil {
		return fmt.Errorf("encode metadata: %w", err)
	}
	// Of several writers, one creates the version.
	if _, err := t.store.Replace(ctx, t.spec.metadataKey(t.version+1), content, ""); err != nil {
		return err
	}
	t.version++
	t.meta, t.days, t.columns = m, days, columns
	if expires {
		t.expired = t.version
	}
	return nil
}

// entries adds the files of a manifest to known, as a later manifest lists them.
func (t *Table) entries(ctx context.Context, manifest *manifestFile, known map[string]*manifestEntry) error {
	entries, err := readAvro[*manifestEntry](ctx, t.store, t.key(manifest.Path))
	if err != nil {
		return err
	}
	if len(entries) != int(manifest.AddedFiles+manifest.ExistingFiles) {
		return fmt.Errorf("read %s: %w: it lacks entries", t.key(manifest.Path), errUnreadable)
	}
	for _, e := range entries {
		e.Status = statusExisting
		e.SequenceNumber = cmp.Or(e.SequenceNumber, &manifest.SequenceNumber)
		e.FileSequenceNumber = cmp.Or(e.FileSequenceNumber, &manifest.SequenceNumber)
		known[e.File.Path] = e
	}
	return nil
}

// Unused returns the keys of metadata that can be deleted: the current version does not refer to it,
// and nobody can be reading or writing a version that does.
func (t *Table) Unused(ctx context.Context) (unused []string, err error) {
	keys := map[string]bool{t.spec.hintKey(): true}
	if t.meta != nil {
		keys[t.spec.metadataKey(t.version)] = true
		for _, m := range t.days {
			keys[t.key(m.Path)] = true
		}
		for i := range t.meta.Snapshots {
			list := t.key(t.meta.Snapshots[i].ManifestList)
			manifests, err := readAvro[*manifestFile](ctx, t.store, list)
			if err != nil && !errors.Is(err, errUnreadable) { // then no reader finds its manifests, either
				return nil, fmt.Errorf("read snapshots of the Iceberg table: %w", err)
			}
			keys[list] = true
			for _, m := range manifests {
				keys[t.key(m.Path)] = true
			}
		}
	}
	err = t.store.List(ctx, t.spec.Dir(), func(o objstore.Object) error {
		version, ok := versionOf(o.Key)
		mayBeInUse := t.now().Sub(o.Changed) < unusedAge && (!ok || version >= t.expired)
		if !keys[o.Key] && !mayBeInUse {
			unused = append(unused, o.Key)
		}
		return nil
	})
	return unused, err
}

// Current returns the location and the content of the newest metadata, for a catalog. The error is
// objstore.ErrMissing if there is no table yet.
func Current(ctx context.Context, store objstore.Store, name string) (location string, content []byte, err error) {
	spec := Spec{Name: name}
	hint, _, err := store.Read(ctx, spec.hintKey())
	if err != nil {
		return "", nil, fmt.Errorf("read Iceberg table: %w", err)
	}
	version, err := strconv.Atoi(string(hint))
	if err != nil {
		return "", nil, fmt.Errorf("read Iceberg table: %s: %w", spec.hintKey(), err)
	}
	if content, _, err = store.Read(ctx, spec.metadataKey(version)); err != nil {
		return "", nil, fmt.Errorf("read Iceberg table: %w", err)
	}
	root, err := locationOf(store)
	return root + spec.metadataKey(version), content, err
}

// locationOf returns the location of an archive as Iceberg writes it, with "/" at the end.
func locationOf(store objstore.Store) (string, error) {
	location := store.String()
	if !strings.Contains(location, "://") {
		dir, err := filepath.Abs(location)
		if err != nil {
			return "", fmt.Errorf("locate Iceberg table: %w", err)
		}
		location = "file:///" + strings.TrimPrefix(filepath.ToSlash(dir), "/")
	}
	return strings.TrimSuffix(location, "/") + "/", nil
}

// Columns returns the names of the columns that the files of events have. The error is objstore.ErrMissing if there is no
// table yet.
func Columns(ctx context.Context, store objstore.Store) ([]string, error) {
	_, content, err := Current(ctx, store, Events.Name)
	if err != nil {
		return nil, err
	}
	var m metadata
	if err := json.Unmarshal(content, &m); err != nil {
		return nil, fmt.Errorf("read Iceberg table: %w", err)
	}
	schema, err := m.schema()
	if err != nil {
		return nil, fmt.Errorf("read Iceberg table: %w", err)
	}
	var names []string
	for _, f := range schema.Fields {
		names = append(names, f.Name)
	}
	return names, nil
}
