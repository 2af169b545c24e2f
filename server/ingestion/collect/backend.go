package collect

import (
	"context"

	"spoor/engine"
	"spoor/engine/deadletter"
	"spoor/engine/person"
	"spoor/segment/batch"
	"spoor/server/ingestion/collect/records"
	"spoor/server/ingestion/ingest"
)

// backend implements intake.Log. It writes them to a topic instead of a log. What only the store of a server knows, such
// as the consent of people, is unknown here; the server checks it when it reads the topic.
type backend struct {
	delivery *delivery
}

// EventsEntry implements ingest.Log. The entry is a list of records.
func (b *backend) EventsEntry(dst []byte, events *batch.Batch) []byte {
	return records.AppendEvents(dst, events)
}

// CommitEvents implements ingest.Log. Only the server finds duplicates.
func (b *backend) CommitEvents(ctx context.Context, entry []byte) (v ingest.Verdicts, index uint64, err error) {
	return v, 0, b.delivery.write(ctx, entry)
}

// CommitDeadLetters implements ingest.Log.
func (b *backend) CommitDeadLetters(ctx context.Context, _ deadletter.Bounds, encoded []byte) (index uint64, err error) {
	deadLetters, err := deadletter.Decode(encoded)
	if err != nil {
		return 0, err
	}
	var list []byte
	for _, l := range deadLetters {
		if list, err = records.AppendDeadLetter(list, l); err != nil {
			return 0, err
		}
	}
	return 0, b.delivery.write(ctx, list)
}

// Identify implements intake.Log. Whether the IDs get linked turns out at the server.
func (b *backend) Identify(ctx context.Context, calls []person.IdentifyCall) (results []engine.IdentifyResult, index uint64, err error) {
	var list []byte
	for i := range calls {
		list = records.AppendIdentify(list, &calls[i])
	}
	return make([]engine.IdentifyResult, len(calls)), 0, b.delivery.write(ctx, list)
}
