package collect

import (
	"context"
	"errors"

	"spoor/engine/deadletter"
	"spoor/engine/person"
	"spoor/segment/batch"
	"spoor/server"
	"spoor/server/delivery/export"
	"spoor/server/ingestion/collect/records"
	"spoor/server/ingestion/ingest"
)

// backend implements what a server needs to take events. It writes them to a topic instead of a log. What only the store of a server knows, such
// as the consent of people, is unknown here; the server checks it when it reads the topic.
type backend struct {
	*settings
	delivery *delivery
	letters  *deadletter.Store // always empty
}

func (b *backend) parts() server.Backend {
	return server.Backend{Events: b, Persons: b, Documents: b, Governance: b, Status: b}
}

// EventsEntry implements ingest.Log. The entry is a list of records.
func (b *backend) EventsEntry(dst []byte, events *batch.Batch) []byte {
	return records.AppendEvents(dst, events)
}

// CommitEvents implements ingest.Log. Only the server finds duplicates.
func (b *backend) CommitEvents(ctx context.Context, entry []byte) (v ingest.Verdicts, index uint64, err error) {
	return v, 0, b.delivery.write(ctx, entry)
}

// CommitLetters implements ingest.Log.
func (b *backend) CommitLetters(ctx context.Context, _ deadletter.Bounds, encoded []byte) (index uint64, err error) {
	letters, err := deadletter.Decode(encoded)
	if err != nil {
		return 0, err
	}
	var list []byte
	for _, l := range letters {
		if list, err = records.AppendDeadLetter(list, l); err != nil {
			return 0, err
		}
	}
	return 0, b.delivery.write(ctx, list)
}

// Identify implements server.Persons. Whether the IDs get linked turns out at the server.
func (b *backend) Identify(ctx context.Context, call *person.IdentifyCall) (linked bool, leftOut []string, index uint64, err error) {
	return true, nil, 0, b.delivery.write(ctx, records.AppendIdentify(nil, call))
}

// IdentifyAll implements server.Persons.
func (b *backend) IdentifyAll(ctx context.Context, calls []person.IdentifyCall) (erased []int, index uint64, err error) {
	var list []byte
	for i := range calls {
		list = records.AppendIdentify(list, &calls[i])
	}
	return nil, 0, b.delivery.write(ctx, list)
}

// Person implements server.Persons.
func (b *backend) Person(string) (p server.Person, found bool) { return p, false }

// SharedUsers implements server.Persons.
func (b *backend) SharedUsers() []person.SharedUser { return nil }

// Letters implements governance.DeadLetters.
func (b *backend) Letters() *deadletter.Store { return b.letters }

var errAtServer = errors.New("only the server can do this")

// RemoveLetters implements governance.DeadLetters.
func (b *backend) RemoveLetters(context.Context, deadletter.Bounds, []string) (int, uint64, error) {
	return 0, 0, errAtServer
}

// SetConsent implements governance.Consents.
func (b *backend) SetConsent(context.Context, string, bool, int64, map[string]bool) (uint64, error) {
	return 0, errAtServer
}

// Consent implements governance.Consents.
func (b *backend) Consent(_, _ []byte, _ string) (granted, known bool) { return false, false }

// ConsentsOf implements governance.Consents.
func (b *backend) ConsentsOf(string) (purposes map[string]bool, found bool) { return nil, false }

// Export implements governance.Store.
func (b *backend) Export(context.Context, export.Spec, func([]byte) error) error { return errAtServer }

// Ready implements server.NodeStatus.
func (b *backend) Ready() error { return b.ready() }

// Cluster implements server.NodeStatus.
func (b *backend) Cluster() server.ClusterStatus { return server.ClusterStatus{Role: "leader"} }

// Store implements server.NodeStatus.
func (b *backend) Store() server.StoreStatus { return server.StoreStatus{} }
