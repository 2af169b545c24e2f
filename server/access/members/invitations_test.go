package members_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"spoor/server/access/members"
	"spoor/server/core/api"
	"spoor/server/ingestion/governance"
)

// racing is a Store in which another request changes something right after the first document was read.
type racing struct {
	docs  map[string]governance.Document // by kind and name
	index uint64
	other func()
}

func (r *racing) PutDocument(_ context.Context, kind, name string, value []byte) (uint64, error) {
	r.index++
	r.docs[kind+"/"+name] = governance.Document{Name: name, Value: value, Index: r.index}
	return r.index, nil
}

func (r *racing) PutDocumentIf(ctx context.Context, kind, name string, version uint64, value []byte) (uint64, error) {
	if r.docs[kind+"/"+name].Index != version {
		return 0, api.ErrConflict
	}
	return r.PutDocument(ctx, kind, name, value)
}

func (r *racing) DeleteDocument(_ context.Context, kind, name string) (bool, uint64, error) {
	r.index++
	_, found := r.docs[kind+"/"+name]
	delete(r.docs, kind+"/"+name)
	return found, r.index, nil
}

func (r *racing) Document(kind, name string) (governance.Document, bool) {
	d, found := r.docs[kind+"/"+name]
	if other := r.other; found && other != nil {
		r.other = nil
		other()
	}
	return d, found
}

func (r *racing) Documents(kind string) (all []governance.Document) {
	for key, d := range r.docs {
		if strings.HasPrefix(key, kind+"/") {
			all = append(all, d)
		}
	}
	return all
}

func (r *racing) DocumentsIndex() uint64 { return r.index }

// TestARoleInAProjectKeepsConcurrentChangesOfTheAccount: an old password must not come back, and neither must a deleted account.
func TestARoleInAProjectKeepsConcurrentChangesOfTheAccount(t *testing.T) {
	ctx := context.Background()
	for _, isDeleted := range []bool{false, true} {
		store := &racing{docs: map[string]governance.Document{}}
		account := func(password string) []byte {
			return []byte(`{"email":"ada@shop.example","name":"Ada","role":"viewer","created":"2026-05-01T00:00:00Z","password":"` + password + `"}`)
		}
		_, err := store.PutDocument(ctx, members.DocumentKind, "m1", account("old"))
		require.NoError(t, err)
		store.other = func() {
			if isDeleted {
				_, _, err = store.DeleteDocument(ctx, members.DocumentKind, "m1")
			} else {
				_, err = store.PutDocument(ctx, members.DocumentKind, "m1", account("new"))
			}
			require.NoError(t, err)
		}
		all := members.New(store, members.Options{Now: time.Now})
		_, err = all.In("staging").Invite(&api.Request{Context: ctx, IsOwner: true, Body: []byte(`{"email":"ada@shop.example","role":"analyst"}`)})
		require.Nil(t, store.other, "the account was not read: %v", err)
		if isDeleted {
			require.ErrorContains(t, err, "deleted")
			require.Empty(t, all.All())
			continue
		}
		require.NoError(t, err)
		ada := all.ByID("m1")
		require.Equal(t, "new", ada.Password)
		require.Equal(t, map[string]string{"staging": "analyst"}, ada.Projects)
	}
}
