package lakehouse

import (
	"bytes"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/twmb/avro"
	"github.com/twmb/avro/ocf"

	"spoor/engine/objstore"
)

// The Avro schemas of manifests and manifest lists; see https://iceberg.apache.org/spec/#manifests.
// The tests read what this package writes with iceberg-go, which is too large to be part of the binary.
var (
	//go:embed manifest_entry.avsc
	entrySchema string // of a table without partitions
	//go:embed manifest_file.avsc
	listSchema string

	dayEntrySchema = strings.Replace(entrySchema, `"fields": []`,
		`"fields": [{"name": "day", "field-id": 1000, "type": ["null", {"type": "int", "logicalType": "date"}]}]`, 1)
)

// manifestFile is a record of a manifest list.
type manifestFile struct {
	Path              string              `avro:"manifest_path"`
	Length            int64               `avro:"manifest_length"`
	SpecID            int32               `avro:"partition_spec_id"`
	Content           int32               `avro:"content"`
	SequenceNumber    int64               `avro:"sequence_number"`
	MinSequenceNumber int64               `avro:"min_sequence_number"`
	SnapshotID        int64               `avro:"added_snapshot_id"`
	AddedFiles        int32               `avro:"added_files_count"`
	ExistingFiles     int32               `avro:"existing_files_count"`
	DeletedFiles      int32               `avro:"deleted_files_count"`
	Partitions        *[]partitionSummary `avro:"partitions"`
	AddedRows         int64               `avro:"added_rows_count"`
	ExistingRows      int64               `avro:"existing_rows_count"`
	DeletedRows       int64               `avro:"deleted_rows_count"`
	KeyMetadata       any                 `avro:"key_metadata"`
}

type partitionSummary struct {
	ContainsNull bool   `avro:"contains_null"`
	ContainsNaN  bool   `avro:"contains_nan"`
	Lower        []byte `avro:"lower_bound"`
	Upper        []byte `avro:"upper_bound"`
}

// manifestEntry is a record of a manifest. An added file has no sequence numbers: it inherits that of the manifest.
type manifestEntry struct {
	Status             int32    `avro:"status"`
	SnapshotID         int64    `avro:"snapshot_id"`
	SequenceNumber     *int64   `avro:"sequence_number"`
	FileSequenceNumber *int64   `avro:"file_sequence_number"`
	File               dataFile `avro:"data_file"`
}

// Statuses of entries. Files that leave the table are not listed as deleted, because earlier snapshots leave with them.
const (
	statusExisting = 0
	statusAdded    = 1
)

// dataFile describes a Parquet file. The fields of type any are always null.
type dataFile struct {
	Content         int32              `avro:"content"`
	Path            string             `avro:"file_path"`
	Format          string             `avro:"file_format"`
	Rows            int64              `avro:"record_count"`
	Bytes           int64              `avro:"file_size_in_bytes"`
	ValueCounts     []byColumn[int64]  `avro:"value_counts"`
	Lower           []byColumn[[]byte] `avro:"lower_bounds"`
	Upper           []byColumn[[]byte] `avro:"upper_bounds"`
	Partition       map[string]any     `avro:"partition"`
	ColumnSizes     any                `avro:"column_sizes"`
	NullValueCounts any                `avro:"null_value_counts"`
	NaNValueCounts  any                `avro:"nan_value_counts"`
	KeyMetadata     any                `avro:"key_metadata"`
	SplitOffsets    any                `avro:"split_offsets"`
	EqualityIDs     any                `avro:"equality_ids"`
	SortOrderID     any                `avro:"sort_order_id"`
}

type byColumn[T any] struct {
	ID    int `avro:"key"`
	Value T   `avro:"value"`
}

// writeAvro stores records as an Avro file and returns its size.
func writeAvro[T any](ctx context.Context, store objstore.Store, key, schema string, header map[string][]byte, records []T) (int64, error) {
	parsed, err := avro.Parse(schema)
	if err != nil {
		return 0, fmt.Errorf("encode %s: %w", key, err)
	}
	header["format-version"] = decimal(formatVersion)
	var b bytes.Buffer
	w, err := ocf.NewWriter(&b, parsed, ocf.WithMetadata(header), ocf.WithCodec(ocf.DeflateCodec(-1)))
	if err != nil {
		return 0, fmt.Errorf("encode %s: %w", key, err)
	}
	for i := 0; i < len(records) && err == nil; i++ {
		err = w.Encode(&records[i])
	}
	if err := errors.Join(err, w.Close()); err != nil {
		return 0, fmt.Errorf("encode %s: %w", key, err)
	}
	return int64(b.Len()), store.Put(ctx, key, bytes.NewReader(b.Bytes()), int64(b.Len()))
}

// readAvro returns the records of an Avro file. The error wraps errUnreadable if the file is damaged or missing.
func readAvro[T any](ctx context.Context, store objstore.Store, key string) ([]T, error) {
	unreadable := func(err error) error { return fmt.Errorf("read %s: %w: %w", key, errUnreadable, err) }
	b, _, err := store.Read(ctx, key)
	if errors.Is(err, objstore.ErrMissing) {
		return nil, unreadable(err)
	}
	if err != nil {
		return nil, err
	}
	r, err := ocf.NewReader(bytes.NewReader(b))
	if err != nil {
		return nil, unreadable(err)
	}
	defer r.Close()
	if version := r.Metadata()["format-version"]; !bytes.Equal(version, decimal(formatVersion)) {
		return nil, unreadable(fmt.Errorf("unknown format version %q", version))
	}
	var records []T
	for {
		var record T
		if err := r.Decode(&record); err == io.EOF {
			return records, nil
		} else if err != nil {
			return nil, unreadable(err)
		}
		records = append(records, record)
	}
}

func decimal(n int64) []byte { return strconv.AppendInt(nil, n, 10) }
