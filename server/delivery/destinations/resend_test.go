package destinations

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"spoor/engine/event"
	"spoor/server/core/api"
	"spoor/server/delivery/feed"
	"spoor/server/ingestion/governance"
)

// documents holds documents by kind.
type documents map[string][]byte

func (d documents) PutDocument(_ context.Context, kind, _ string, value []byte) (uint64, error) {
	d[kind] = value
	return 1, nil
}

func (d documents) DeleteDocument(context.Context, string, string) (bool, uint64, error) {
	return false, 0, nil
}

func (d documents) Document(kind, name string) (governance.Document, bool) {
	value, ok := d[kind]
	return governance.Document{Name: name, Value: value}, ok
}

func (d documents) Documents(string) []governance.Document { return nil }

// unreadable is a store that cannot read events now.
type unreadable struct{ feed.Store }

func (unreadable) FindEvent(context.Context, feed.EventRef, func(*event.Row) error) error {
	return errors.New("busy")
}

func TestAFailureThatCannotBeReadStaysListed(t *testing.T) {
	d := New(documents{}, unreadable{}, Options{})
	_, err := d.put(t.Context(), failuresDocument, "crm", []Failure{{EventID: "1"}, {EventID: "2"}})
	require.NoError(t, err)
	_, err = d.resend(&api.Request{Context: t.Context(), Reading: t.Context(), Name: "crm"}, &Destination{})
	require.NoError(t, err)
	require.Len(t, d.failures("crm"), 2)
}
