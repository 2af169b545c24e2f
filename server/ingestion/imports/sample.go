package imports

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"spoor/internal/workload"
	"spoor/server/core/api"
	"spoor/server/core/auth"
	"spoor/server/ingestion/importer"
)

// SampleSource is the source of sample events, by which they are deleted.
const SampleSource = "spoor-sample-data"

const sampleEvents = 20_000

// StartSample generates events of an online shop in the last 30 days and imports them like a file.
func (a *API) StartSample(r *api.Request, to importer.Destination) (any, error) {
	// Another seed each time: the eventIds of deleted events are remembered, and count as duplicates.
	seed := auth.RandomBytes(a.env.Random, 8)
	stream, err := workload.New(workload.Config{
		Events: sampleEvents, Seed: binary.LittleEndian.Uint64(seed), Until: r.Now, Details: true,
	})
	if err != nil {
		return nil, err
	}
	var content bytes.Buffer
	if _, err := workload.NewReader(stream).WriteTo(&content); err != nil {
		return nil, fmt.Errorf("generate sample data: %w", err)
	}
	created, err := a.create("Sample data", int64(content.Len()))
	if err != nil {
		return nil, err
	}
	if _, err := a.Append(created.ID, 0, content.Bytes()); err != nil {
		return nil, err
	}
	return a.start(created.ID, []byte(`{"from":"ndjson"}`), to)
}
