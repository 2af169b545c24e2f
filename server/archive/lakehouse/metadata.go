package lakehouse

import (
	"encoding/json"
	"fmt"
	"slices"
)

// metadata is the content of vN.metadata.json: version 2 of the Iceberg table format, without the
// parts that this table does not use. See https://iceberg.apache.org/spec/#table-metadata-fields.
type metadata struct {
	FormatVersion      int               `json:"format-version"`
	TableUUID          string            `json:"table-uuid"`
	Location           string            `json:"location"`
	LastSequenceNumber int64             `json:"last-sequence-number"`
	LastUpdatedMs      int64             `json:"last-updated-ms"`
	LastColumnID       int               `json:"last-column-id"`
	CurrentSchemaID    int               `json:"current-schema-id"`
	Schemas            []*schema         `json:"schemas"`
	DefaultSpecID      int               `json:"default-spec-id"`
	PartitionSpecs     []partitionSpec   `json:"partition-specs"`
	LastPartitionID    int               `json:"last-partition-id"`
	DefaultSortOrderID int               `json:"default-sort-order-id"`
	SortOrders         []sortOrder       `json:"sort-orders"`
	Properties         map[string]string `json:"properties"`
	CurrentSnapshotID  int64             `json:"current-snapshot-id"`
	Refs               map[string]ref    `json:"refs"`
	Snapshots          []snapshot        `json:"snapshots"`
	SnapshotLog        []logged          `json:"snapshot-log"`
	MetadataLog        []struct{}        `json:"metadata-log"`
}

type schema struct {
	Type        string  `json:"type"`
	Fields      []field `json:"fields"`
	ID          int     `json:"schema-id"`
	Identifiers []int   `json:"identifier-field-ids"`
}

type field struct {
	Type     string `json:"type"`
	ID       int    `json:"id"`
	Name     string `json:"name"`
	Required bool   `json:"required"`
}

type partitionSpec struct {
	ID     int              `json:"spec-id"`
	Fields []partitionField `json:"fields"`
}

type partitionField struct {
	SourceID  int    `json:"source-id"`
	ID        int    `json:"field-id"`
	Name      string `json:"name"`
	Transform string `json:"transform"`
}

type sortOrder struct {
	ID     int        `json:"order-id"`
	Fields []struct{} `json:"fields"`
}

type ref struct {
	SnapshotID int64  `json:"snapshot-id"`
	Type       string `json:"type"`
}

type snapshot struct {
	ID             int64             `json:"snapshot-id"`
	ParentID       *int64            `json:"parent-snapshot-id,omitempty"`
	SequenceNumber int64             `json:"sequence-number"`
	TimestampMs    int64             `json:"timestamp-ms"`
	ManifestList   string            `json:"manifest-list"`
	Summary        map[string]string `json:"summary"`
	SchemaID       int               `json:"schema-id"`
}

type logged struct {
	SnapshotID  int64 `json:"snapshot-id"`
	TimestampMs int64 `json:"timestamp-ms"`
}

const (
	formatVersion = 2
	mainBranch    = "main"
	appended      = "append" // operations of snapshots
	overwrite     = "overwrite"
	// nameMapping is the property that gives the columns of files without field ids their ids.
	nameMapping = "schema.name-mapping.default"
)

// schema returns the current schema.
func (m *metadata) schema() (*schema, error) {
	for _, s := range m.Schemas {
		if s != nil && s.ID == m.CurrentSchemaID {
			return s, nil
		}
	}
	return nil, fmt.Errorf("schema %d is missing", m.CurrentSchemaID)
}

// head returns the current snapshot.
func (m *metadata) head() (*snapshot, error) {
	for i := range m.Snapshots {
		if m.Snapshots[i].ID == m.CurrentSnapshotID {
			return &m.Snapshots[i], nil
		}
	}
	return nil, fmt.Errorf("snapshot %d is missing", m.CurrentSnapshotID)
}

// evolve adds a schema and makes it the current one.
func (m *metadata) evolve(id int, fields []field) error {
	type mapping struct {
		Names []string `json:"names"`
		ID    int      `json:"field-id"`
	}
	var mappings []mapping
	for _, f := range fields {
		mappings = append(mappings, mapping{[]string{f.Name}, f.ID})
		m.LastColumnID = max(m.LastColumnID, f.ID)
	}
	names, err := json.Marshal(mappings)
	if err != nil {
		return fmt.Errorf("encode column names: %w", err)
	}
	m.Schemas = append(slices.Clone(m.Schemas), &schema{Type: "struct", Fields: fields, ID: id, Identifiers: []int{}})
	m.CurrentSchemaID = id
	m.Properties[nameMapping] = string(names)
	return nil
}

// dropColumns removes columns from the schema. Their ids are not used again.
func (m *metadata) dropColumns(ids map[int]bool) error {
	schema, err := m.schema()
	if err != nil {
		return err
	}
	fields := slices.DeleteFunc(slices.Clone(schema.Fields), func(f field) bool { return ids[f.ID] })
	return m.evolve(schema.ID+1, fields)
}

// add makes a snapshot the current one and drops expired ones with their schemas.
func (m *metadata) add(s snapshot, keep int) {
	kept := m.Snapshots[max(0, len(m.Snapshots)-keep):]
	m.Snapshots = append(slices.Clone(kept), s)
	m.SnapshotLog = nil
	used := map[int]bool{m.CurrentSchemaID: true}
	for _, s := range m.Snapshots {
		m.SnapshotLog = append(m.SnapshotLog, logged{s.ID, s.TimestampMs})
		used[s.SchemaID] = true
	}
	var schemas []*schema
	for _, s := range m.Schemas {
		if used[s.ID] {
			schemas = append(schemas, s)
		}
	}
	m.Schemas = schemas
	m.CurrentSnapshotID = s.ID
	m.LastSequenceNumber = s.SequenceNumber
	m.LastUpdatedMs = s.TimestampMs
	m.Refs = map[string]ref{mainBranch: {s.ID, "branch"}}
}
