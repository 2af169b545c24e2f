package docstore_test

import (
	"context"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"spoor/server/core/api"
	"spoor/server/core/docstore"
	"spoor/server/core/docstore/docstoretest"
)

type note struct {
	Text  string   `json:"text"`
	Needs []string `json:"needs,omitempty"`
}

func complete() *docstore.Spec[note] {
	return &docstore.Spec[note]{
		Kind: "note", Noun: "note", ErrorCode: "bad_note", Limits: docstore.Limits{Documents: 3, Bytes: 100 << 10, Versions: 4},
		References: func(n *note) []docstore.Ref { return docstore.RefsTo("note", n.Needs...) }, Serves: docstore.Always[note],
		NoPersonalData: true, Rebuild: docstore.RebuildAll,
	}
}

func TestADeclarationMustAnswerEveryQuestion(t *testing.T) {
	for name, omit := range map[string]func(*docstore.Spec[note]){
		"count":         func(s *docstore.Spec[note]) { s.Limits.Documents = 0 },
		"size":          func(s *docstore.Spec[note]) { s.Limits.Bytes = 0 },
		"references":    func(s *docstore.Spec[note]) { s.References = nil },
		"personal data": func(s *docstore.Spec[note]) { s.NoPersonalData = false },
		"rebuild":       func(s *docstore.Spec[note]) { s.Rebuild = 0 },
		"secrets":       func(s *docstore.Spec[note]) { s.Rebuild = docstore.RebuildSecrets },
	} {
		spec := complete()
		omit(spec)
		require.Panics(t, func() { docstore.Open(docstoretest.New(), spec) }, name)
	}
	store := docstoretest.New()
	docstore.Open(store, complete())
	require.Panics(t, func() { docstore.Open(store, complete()) }, "two declarations of one kind")
}

func TestLimitsHoldAtTheirEdges(t *testing.T) {
	notes := docstore.Open(docstoretest.New(), complete())
	put := func(name string, size int) error {
		_, err := notes.Put(t.Context(), name, &note{Text: strings.Repeat("x", size-len(`{"text":""}`))})
		return err
	}
	require.ErrorContains(t, put("a", 100<<10+1), "too_large")
	for _, name := range []string{"a", "b", "c"} {
		require.NoError(t, put(name, 100<<10))
	}
	require.ErrorContains(t, put("d", 20), "too_many_documents")

	for i := range 3 {
		require.NoError(t, put("a", 99<<10+i))
	}
	require.Len(t, notes.History("a"), 2, "as many as fit")
	for i := range 10 {
		require.NoError(t, put("a", 20+i))
	}
	require.Len(t, notes.History("a"), 4)
}

func TestAFailedWriteLeavesNoVersionInTheHistory(t *testing.T) {
	log := docstoretest.NewLog()
	isDown := false
	notes := docstore.Open(docstore.New(log, func(ctx context.Context, c docstore.Change) (uint64, error) {
		if isDown && !c.Internal {
			return 0, api.ErrNotLeader
		}
		return log.Commit(ctx, c)
	}), complete())
	for _, text := range []string{"first", "lost", "second"} {
		isDown = text == "lost"
		_, err := notes.Put(t.Context(), "a", &note{Text: text})
		require.Equal(t, isDown, err != nil)
		require.Equal(t, text == "second", len(notes.History("a")) > 0)
	}
	require.Equal(t, []*note{{Text: "first"}}, notes.History("a"))
}

func TestAReferenceAndADeletionCannotBothWin(t *testing.T) {
	targetSpec, userSpec := complete(), complete()
	userSpec.Kind = "user"
	for range 200 {
		store := docstoretest.New()
		targets, users := docstore.Open(store, targetSpec), docstore.Open(store, userSpec)
		_, err := targets.Put(t.Context(), "a", &note{})
		require.NoError(t, err)
		var both sync.WaitGroup
		both.Go(func() { _ = targets.Delete(t.Context(), "a") })
		both.Go(func() { _, _ = users.Put(t.Context(), "b", &note{Needs: []string{"a"}}) })
		both.Wait()
		require.Equal(t, targets.Has("a"), users.Has("b"))
	}
}
