package destinations

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"spoor/engine/event"
	"spoor/server/core/api"
	"spoor/server/core/docstore"
	"spoor/server/core/docstore/docstoretest"
	"spoor/server/delivery/feed"
)

// unreadable is a store that cannot read events now.
type unreadable struct{ feed.Store }

func (unreadable) FindEvent(context.Context, feed.EventRef, func(*event.Row) error) error {
	return errors.New("busy")
}

func TestAFailureThatCannotBeReadStaysListed(t *testing.T) {
	documents := docstoretest.New()
	d := &Destinations{feed: unreadable{}, states: docstore.Open(documents, &stateSpec), failures: docstore.Open(documents, &failuresSpec)}
	_, err := d.failures.Put(t.Context(), "crm", &[]Failure{{EventID: "1"}, {EventID: "2"}})
	require.NoError(t, err)
	_, err = d.resend(&api.Request{Context: t.Context(), Reading: t.Context(), Name: "crm"}, &Destination{})
	require.NoError(t, err)
	require.Len(t, d.failures.Value("crm"), 2)
}
