package members_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"spoor/server/access/members"
	"spoor/server/core/api"
	"spoor/server/core/docstore"
	"spoor/server/core/docstore/docstoretest"
)

// racing is a log in which another request changes something right after the first document was read.
type racing struct {
	*docstoretest.Log
	other func()
}

func (r *racing) Document(kind, name string) (docstore.Document, bool) {
	d, found := r.Log.Document(kind, name)
	if other := r.other; found && other != nil {
		r.other = nil
		other()
	}
	return d, found
}

// TestARoleInAProjectKeepsConcurrentChangesOfTheAccount: an old password must not come back, and neither must a deleted account.
func TestARoleInAProjectKeepsConcurrentChangesOfTheAccount(t *testing.T) {
	ctx := context.Background()
	for _, isDeleted := range []bool{false, true} {
		store := &racing{Log: docstoretest.NewLog()}
		account := func(password string) []byte {
			return []byte(`{"email":"ada@shop.example","name":"Ada","role":"viewer","created":"2026-05-01T00:00:00Z","password":"` + password + `"}`)
		}
		_, err := store.Commit(ctx, docstore.Change{Kind: "member", Name: "m1", Value: account("old")})
		require.NoError(t, err)
		store.other = func() {
			_, err = store.Commit(ctx, docstore.Change{Kind: "member", Name: "m1", Value: account("new"), Delete: isDeleted, Replaces: 1})
			require.NoError(t, err)
		}
		all := members.New(docstore.New(store, store.Commit), members.Options{Now: time.Now})
		_, err = all.In("staging").Invite(&api.Request{Context: ctx, IsOwner: true, Body: []byte(`{"email":"ada@shop.example","role":"analyst"}`)})
		require.Nil(t, store.other, "the account was not read: %v", err)
		if isDeleted {
			require.ErrorContains(t, err, "deleted")
			require.Empty(t, all.Names())
			continue
		}
		require.NoError(t, err)
		ada := all.ByID("m1")
		require.Equal(t, "new", ada.Password)
		require.Equal(t, map[string]string{"staging": "analyst"}, ada.Projects)
	}
}
