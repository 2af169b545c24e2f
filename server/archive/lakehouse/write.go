package lakehouse

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sync/errgroup"

	"spoor/engine/objstore"
	"spoor/segment"
	"spoor/server/archive/parquet"
)

// maxFooters is the number of footers read concurrently.
const maxFooters = 8

// writing is a version being written.
type writing struct {
	table    *Table
	meta     *metadata
	snapshot int64                       // id and sequence number
	known    map[string]*manifestEntry   // files of earlier snapshots, by location
	columns  map[string][]parquet.Column // of new files, by key
}

// addColumns adds the columns of new files to the schema. Engines such as Trino ignore case in
// names, so of columns that differ only in case, the first is added.
func (w *writing) addColumns(ctx context.Context, files []File) error {
	var err error
	if w.columns, err = w.table.readColumns(ctx, files); err != nil {
		return err
	}
	schema, err := w.meta.schema()
	if err != nil {
		return err
	}
	fields := slices.Clone(schema.Fields)
	known := map[string]bool{}
	for _, f := range fields {
		known[strings.ToLower(f.Name)] = true
	}
	found := map[string]parquet.Column{}
	for _, columns := range w.columns {
		for _, c := range columns {
			found[c.Name] = c
		}
	}
	before := len(fields)
	last := w.meta.LastColumnID
	for _, name := range slices.Sorted(maps.Keys(found)) {
		if lower := strings.ToLower(name); !known[lower] && len(fields) < maxColumns {
			known[lower] = true
			last++
			fields = append(fields, fieldOf(last, found[name]))
		}
	}
	if len(fields) == before {
		return nil
	}
	return w.meta.evolve(schema.ID+1, fields)
}

// readColumns returns the columns of files by key. A damaged or missing file counts as having the fixed ones, because the archive
// cannot write it again while the table fails.
func (t *Table) readColumns(ctx context.Context, files []File) (map[string][]parquet.Column, error) {
	columns := make([][]parquet.Column, len(files))
	reading, ctx := errgroup.WithContext(ctx)
	reading.SetLimit(maxFooters)
	for i, f := range files {
		reading.Go(func() (err error) {
			in := &footer{ctx: ctx, store: t.store, key: f.Key, size: f.Bytes}
			if columns[i], err = t.keys.Columns(in, f.Bytes); err == nil {
				return nil
			}
			if in.failed != nil && !errors.Is(in.failed, objstore.ErrMissing) {
				return fmt.Errorf("read columns of %s: %w", f.Key, in.failed)
			}
			columns[i] = t.spec.Columns
			return nil
		})
	}
	if err := reading.Wait(); err != nil {
		return nil, err
	}
	out := make(map[string][]parquet.Column, len(files))
	for i, f := range files {
		out[f.Key] = columns[i]
	}
	return out, nil
}

// tailBytes is what is read at once from the end of a file. Most footers fit.
const tailBytes = 64 << 10

// footer reads an object and keeps its end.
type footer struct {
	ctx    context.Context
	store  objstore.Store
	key    string
	size   int64
	tail   []byte
	failed error // the last error of the store
}

func (f *footer) ReadAt(p []byte, off int64) (int, error) {
	start := max(0, f.size-tailBytes)
	if off < start || off+int64(len(p)) > f.size {
		if err := f.store.ReadAt(f.ctx, f.key, p, off); err != nil {
			f.failed = err
			return 0, err
		}
		return len(p), nil
	}
	if f.tail == nil {
		tail := make([]byte, f.size-start)
		if err := f.store.ReadAt(f.ctx, f.key, tail, start); err != nil {
			f.failed = err
			return 0, err
		}
		f.tail = tail
	}
	return copy(p, f.tail[off-start:]), nil
}

// manifest writes the manifest of a day and returns the ids of the columns that its files have.
func (w *writing) manifest(ctx context.Context, key string, files []File) (*manifestFile, map[int]bool, error) {
	schema, err := w.meta.schema()
	if err != nil {
		return nil, nil, err
	}
	m := &manifestFile{
		Path: w.table.location + key, SnapshotID: w.snapshot, SequenceNumber: w.snapshot, MinSequenceNumber: w.snapshot,
		Partitions: &[]partitionSummary{},
	}
	entries := make([]*manifestEntry, len(files))
	for i := range files {
		e := w.known[w.table.location+files[i].Key]
		if e != nil {
			m.ExistingFiles++
			m.ExistingRows += e.File.Rows
			m.MinSequenceNumber = min(m.MinSequenceNumber, *e.SequenceNumber)
		} else {
			e = &manifestEntry{Status: statusAdded, SnapshotID: w.snapshot, File: w.dataFile(schema, &files[i])}
			m.AddedFiles++
			m.AddedRows += e.File.Rows
		}
		entries[i] = e
	}
	avroSchema := entrySchema
	if w.table.spec.Time != "" {
		avroSchema = dayEntrySchema
		day := binary.LittleEndian.AppendUint32(nil, uint32(segment.Day(files[0].Oldest)))
		m.Partitions = &[]partitionSummary{{Lower: day, Upper: day}}
	}
	header := map[string][]byte{"schema-id": decimal(int64(schema.ID)), "partition-spec-id": decimal(0), "content": []byte("data")}
	if header["schema"], err = json.Marshal(schema); err != nil {
		return nil, nil, fmt.Errorf("encode %s: %w", key, err)
	}
	if header["partition-spec"], err = json.Marshal(w.meta.PartitionSpecs[0].Fields); err != nil {
		return nil, nil, fmt.Errorf("encode %s: %w", key, err)
	}
	m.Length, err = writeAvro(ctx, w.table.store, key, avroSchema, header, entries)
	return m, columnsOf(slices.Values(entries)), err
}

// dataFile describes a file with its partition and the bounds that let engines skip it.
func (w *writing) dataFile(schema *schema, f *File) dataFile {
	d := dataFile{Path: w.table.location + f.Key, Format: "PARQUET", Rows: f.Rows, Bytes: f.Bytes, Partition: map[string]any{}}
	d.Lower, d.Upper = []byColumn[[]byte]{}, []byColumn[[]byte]{} // empty, not null
	if w.table.spec.Time != "" {
		d.Partition["day"] = int32(segment.Day(f.Oldest))
	}
	has := map[string]bool{}
	for _, c := range w.columns[f.Key] {
		has[c.Name] = true
	}
	for _, c := range schema.Fields {
		if has[c.Name] {
			d.ValueCounts = append(d.ValueCounts, byColumn[int64]{c.ID, f.Rows})
		}
		var low, high []byte
		switch c.Name {
		case w.table.spec.Time:
			low = binary.LittleEndian.AppendUint64(nil, uint64(f.Oldest))
			high = binary.LittleEndian.AppendUint64(nil, uint64(f.Last))
		case parquet.EventColumn:
			low, high = []byte(f.Event), []byte(f.Event)
		case parquet.SourceColumn:
			low, high = []byte(f.Source), []byte(f.Source)
		}
		if len(low) > 0 {
			d.Lower = append(d.Lower, byColumn[[]byte]{c.ID, low})
			d.Upper = append(d.Upper, byColumn[[]byte]{c.ID, high})
		}
	}
	return d
}

// finish writes the manifest list and adds the snapshot to the metadata.
func (w *writing) finish(ctx context.Context, days map[string]*manifestFile, added, removed int,
	expires bool,
) error {
	var parent *int64
	if len(w.meta.Snapshots) > 0 {
		parent = &w.meta.Snapshots[len(w.meta.Snapshots)-1].ID
	}
	manifests := make([]*manifestFile, 0, len(days))
	rows, files := int64(0), int64(0)
	for _, id := range slices.Sorted(maps.Keys(days)) {
		m := days[id]
		manifests = append(manifests, m)
		rows += m.AddedRows + m.ExistingRows
		files += int64(m.AddedFiles + m.ExistingFiles)
	}
	header := map[string][]byte{
		"snapshot-id": decimal(w.snapshot), "sequence-number": decimal(w.snapshot), "parent-snapshot-id": []byte("null"),
	}
	if parent != nil {
		header["parent-snapshot-id"] = decimal(*parent)
	}
	key := w.table.newKey("snap")
	if _, err := writeAvro(ctx, w.table.store, key, listSchema, header, manifests); err != nil {
		return err
	}
	operation, keep := appended, maxSnapshots-1
	if expires {
		operation, keep, parent = overwrite, 0, nil
	}
	w.meta.add(snapshot{
		ID: w.snapshot, ParentID: parent, SequenceNumber: w.snapshot, TimestampMs: w.table.now().UnixMilli(),
		ManifestList: w.table.location + key, SchemaID: w.meta.CurrentSchemaID,
		Summary: map[string]string{
			"operation": operation, "added-data-files": strconv.Itoa(added), "deleted-data-files": strconv.Itoa(removed),
			"total-records": strconv.FormatInt(rows, 10), "total-data-files": strconv.FormatInt(files, 10),
		},
	}, keep)
	return nil
}
