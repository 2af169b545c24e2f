package lakehouse

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"io"
	"testing"
	"time"

	"github.com/apache/iceberg-go"
	"github.com/stretchr/testify/require"
	"github.com/twmb/avro/ocf"

	"spoor/engine/objstore"
	"spoor/server/archive/parquet"
)

// avroFile is the content of an Avro file, without the descriptions of its fields.
type avroFile struct {
	header  map[string]string
	records []any
}

func decodeAvro(t *testing.T, b []byte) avroFile {
	r, err := ocf.NewReader(bytes.NewReader(b))
	require.NoError(t, err)
	f := avroFile{header: map[string]string{}}
	for name, value := range r.Metadata() {
		f.header[name] = string(value)
	}
	var schema any
	require.NoError(t, json.Unmarshal(r.Metadata()["avro.schema"], &schema))
	dropDocs(schema)
	canonical, err := json.Marshal(schema)
	require.NoError(t, err)
	f.header["avro.schema"] = string(canonical)
	for {
		var record any
		if err := r.Decode(&record); err == io.EOF {
			return f
		} else {
			require.NoError(t, err)
		}
		f.records = append(f.records, record)
	}
}

func dropDocs(schema any) {
	switch s := schema.(type) {
	case map[string]any:
		delete(s, "doc")
		for _, part := range s {
			dropDocs(part)
		}
	case []any:
		for _, part := range s {
			dropDocs(part)
		}
	}
}

// Earlier versions wrote their tables with iceberg-go, so this also shows that those tables can be continued.
func TestManifestsEqualThoseOfIcebergGo(t *testing.T) {
	for _, partitionBy := range []string{"at", ""} {
		ctx := t.Context()
		store, err := objstore.Open(t.TempDir(), objstore.Options{})
		require.NoError(t, err)
		read := func(key string) []byte {
			b, _, err := store.Read(ctx, key)
			require.NoError(t, err)
			return b
		}
		spec := Spec{Name: "t", Time: partitionBy, Columns: []parquet.Column{{Name: "at", Type: parquet.Timestamp, Required: true}}}
		table, err := Open(ctx, store, spec, nil, time.Now)
		require.NoError(t, err)
		const day = 20574
		at := time.Unix(day*24*60*60, 0).UnixMicro()
		files := []File{{Key: "a", Rows: 3, Bytes: 30, Oldest: at, Last: at}, {Key: "b", Rows: 5, Bytes: 50, Oldest: at, Last: at}}
		require.NoError(t, table.Sync(ctx, map[string][]File{"2026-05-01": files[:1]}))
		require.NoError(t, table.Sync(ctx, map[string][]File{"2026-05-01": files}))

		var meta struct {
			Schemas []*iceberg.Schema
			Specs   []iceberg.PartitionSpec `json:"partition-specs"`
		}
		require.NoError(t, json.Unmarshal(read(spec.metadataKey(2)), &meta))
		describe := func(f File) iceberg.DataFile {
			partition := map[int]any{}
			if partitionBy != "" {
				partition[dayField] = iceberg.Date(day)
			}
			b, err := iceberg.NewDataFileBuilder(meta.Specs[0], iceberg.EntryContentData, table.location+f.Key,
				iceberg.ParquetFile, partition, nil, nil, f.Rows, f.Bytes)
			require.NoError(t, err)
			bounds := map[int][]byte{}
			if partitionBy != "" {
				bounds[1] = binary.LittleEndian.AppendUint64(nil, uint64(at))
			}
			return b.ValueCounts(map[int]int64{1: f.Rows}).LowerBoundValues(bounds).UpperBoundValues(bounds).Build()
		}
		first, second := int64(1), int64(2)
		ours := table.days[manifestID("2026-05-01", files)]
		var manifest, list bytes.Buffer
		theirs, err := iceberg.WriteManifest(ours.Path, &manifest, formatVersion, meta.Specs[0], meta.Schemas[0], second,
			[]iceberg.ManifestEntry{
				iceberg.NewManifestEntry(iceberg.EntryStatusEXISTING, &first, &first, &first, describe(files[0])),
				iceberg.NewManifestEntry(iceberg.EntryStatusADDED, &second, nil, nil, describe(files[1])),
			})
		require.NoError(t, err)
		require.Equal(t, decodeAvro(t, manifest.Bytes()), decodeAvro(t, read(table.key(ours.Path))))

		require.NoError(t, iceberg.WriteManifestList(formatVersion, &list, second, &first, &second, 0, []iceberg.ManifestFile{theirs}))
		want := decodeAvro(t, list.Bytes())
		want.records[0].(map[string]any)["manifest_length"] = ours.Length
		require.Equal(t, want, decodeAvro(t, read(table.key(table.meta.Snapshots[1].ManifestList))))
	}
}
