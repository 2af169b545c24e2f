package lakehouse

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/apache/iceberg-go"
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
	snapshot int64                            // id and sequence number
	known    map[string]iceberg.ManifestEntry // files of earlier snapshots, by location
	columns  map[string][]parquet.Column      // of new files, by key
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
	fields := schema.Fields()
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
			fields = append(fields, field(last, found[name]))
		}
	}
	if len(fields) == before {
		return nil
	}
	return w.meta.evolve(iceberg.NewSchema(schema.ID+1, fields...))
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
func (w *writing) manifest(ctx context.Context, key string, files []File) (iceberg.ManifestFile, map[int]bool, error) {
	schema, err := w.meta.schema()
	if err != nil {
		return nil, nil, err
	}
	entries := make([]iceberg.ManifestEntry, 0, len(files))
	for i := range files {
		location := w.table.location + files[i].Key
		if e := w.known[location]; e != nil {
			snapshot, sequence := e.SnapshotID(), e.SequenceNum()
			entries = append(entries, iceberg.NewManifestEntry(iceberg.EntryStatusEXISTING, &snapshot, &sequence,
				e.FileSequenceNum(), e.DataFile()))
			continue
		}
		data, err := w.dataFile(schema, location, &files[i])
		if err != nil {
			return nil, nil, err
		}
		entries = append(entries, iceberg.NewManifestEntry(iceberg.EntryStatusADDED, &w.snapshot, nil, nil, data))
	}
	var b bytes.Buffer
	m, err := iceberg.WriteManifest(w.table.location+key, &b, formatVersion, w.meta.PartitionSpecs[0], schema, w.snapshot, entries)
	if err != nil {
		return nil, nil, fmt.Errorf("encode %s: %w", key, err)
	}
	return m, columnsOf(slices.Values(entries)), w.table.store.Put(ctx, key, bytes.NewReader(b.Bytes()), int64(b.Len()))
}

// dataFile describes a file with its partition and the bounds that let engines skip it.
func (w *writing) dataFile(schema *iceberg.Schema, location string, f *File) (iceberg.DataFile, error) {
	spec := w.meta.PartitionSpecs[0]
	partition := map[int]any{}
	if w.table.spec.Time != "" {
		partition[dayField] = iceberg.Date(segment.Day(f.Oldest))
	}
	b, err := iceberg.NewDataFileBuilder(spec, iceberg.EntryContentData, location, iceberg.ParquetFile, partition, nil, nil,
		f.Rows, f.Bytes)
	if err != nil {
		return nil, fmt.Errorf("describe %s: %w", f.Key, err)
	}
	lower, upper := map[int][]byte{}, map[int][]byte{}
	bound := func(column string, low, high []byte) {
		if c, ok := schema.FindFieldByName(column); ok {
			lower[c.ID], upper[c.ID] = low, high
		}
	}
	bound(w.table.spec.Time, binary.LittleEndian.AppendUint64(nil, uint64(f.Oldest)),
		binary.LittleEndian.AppendUint64(nil, uint64(f.Last)))
	if f.Event != "" {
		bound(parquet.EventColumn, []byte(f.Event), []byte(f.Event))
	}
	if f.Source != "" {
		bound(parquet.SourceColumn, []byte(f.Source), []byte(f.Source))
	}
	counts := map[int]int64{}
	for _, column := range w.columns[f.Key] {
		if c, ok := schema.FindFieldByName(column.Name); ok {
			counts[c.ID] = f.Rows
		}
	}
	return b.ValueCounts(counts).LowerBoundValues(lower).UpperBoundValues(upper).Build(), nil
}

// finish writes the manifest list and adds the snapshot to the metadata.
func (w *writing) finish(ctx context.Context, days map[string]iceberg.ManifestFile, added, removed int,
	expires bool,
) error {
	var parent *int64
	if len(w.meta.Snapshots) > 0 {
		parent = &w.meta.Snapshots[len(w.meta.Snapshots)-1].ID
	}
	manifests := make([]iceberg.ManifestFile, 0, len(days))
	rows, files := int64(0), int64(0)
	for _, id := range slices.Sorted(maps.Keys(days)) {
		m := days[id]
		manifests = append(manifests, m)
		rows += m.AddedRows() + m.ExistingRows()
		files += int64(m.AddedDataFiles()) + int64(m.ExistingDataFiles())
	}
	var b bytes.Buffer
	if err := iceberg.WriteManifestList(formatVersion, &b, w.snapshot, parent, &w.snapshot, 0, manifests); err != nil {
		return fmt.Errorf("encode manifest list: %w", err)
	}
	key := w.table.newKey("snap")
	if err := w.table.store.Put(ctx, key, bytes.NewReader(b.Bytes()), int64(b.Len())); err != nil {
		return err
	}
	written, err := iceberg.ReadManifestList(&b) // with the sequence numbers that the list assigns
	if err != nil {
		return fmt.Errorf("read manifest list: %w", err)
	}
	for _, m := range written {
		days[idOf(m.FilePath())] = m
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
