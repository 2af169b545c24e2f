package boards

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"spoor/server/core/api"
	"spoor/server/ingestion/governance"
)

// memory is a Store without a log.
type memory struct {
	docs  map[string]governance.Document
	index uint64
}

func (m *memory) PutDocument(_ context.Context, kind, name string, value []byte) (uint64, error) {
	m.index++
	m.docs[kind+"/"+name] = governance.Document{Name: name, Value: value, Index: m.index}
	return m.index, nil
}

func (m *memory) PutDocumentIf(ctx context.Context, kind, name string, version uint64, value []byte) (uint64, error) {
	if m.docs[kind+"/"+name].Index != version {
		return 0, api.ErrConflict
	}
	return m.PutDocument(ctx, kind, name, value)
}

func (m *memory) DeleteDocumentIf(ctx context.Context, kind, name string, version uint64) (uint64, error) {
	if m.docs[kind+"/"+name].Index != version {
		return 0, api.ErrConflict
	}
	_, index, err := m.DeleteDocument(ctx, kind, name)
	return index, err
}

func (m *memory) DeleteDocument(_ context.Context, kind, name string) (bool, uint64, error) {
	_, ok := m.docs[kind+"/"+name]
	delete(m.docs, kind+"/"+name)
	m.index++
	return ok, m.index, nil
}

func (m *memory) Document(kind, name string) (governance.Document, bool) {
	d, ok := m.docs[kind+"/"+name]
	return d, ok
}

func (m *memory) Documents(kind string) (out []governance.Document) {
	for k, d := range m.docs {
		if strings.HasPrefix(k, kind+"/") {
			out = append(out, d)
		}
	}
	slices.SortFunc(out, func(a, b governance.Document) int { return strings.Compare(a.Name, b.Name) })
	return out
}

func (m *memory) CheckQuery(text string) (string, error) {
	if !strings.HasPrefix(text, "trend ") {
		return "", errors.New("it does not parse")
	}
	return "trend", nil
}

func TestABoardComesBackAsItWasStored(t *testing.T) {
	a := New(&memory{docs: map[string]governance.Document{}}, rand.Reader)
	put := &api.Request{Name: "shop", Body: []byte(`{"title":"Shop","tiles":[{"title":"Views","query":"trend count of any","wide":true},{"title":"Buyers","query":"trend users of buy"}]}`)}
	v, err := a.Put(put)
	require.NoError(t, err)
	require.EqualValues(t, 1, put.Index)
	want := &Board{Name: "shop", Index: 1, Title: "Shop", Tiles: []Tile{{Title: "Views", Query: "trend count of any", Wide: true}, {Title: "Buyers", Query: "trend users of buy"}}}
	require.Equal(t, want, v)
	v, err = a.Get(&api.Request{Name: "shop"})
	require.NoError(t, err)
	require.Equal(t, want, v)
	_, err = a.Put(&api.Request{Name: "empty", Body: []byte(`{"title":"Empty"}`)})
	require.NoError(t, err)
	v, err = a.List(&api.Request{})
	require.NoError(t, err)
	require.Equal(t, map[string][]*Board{"boards": {{Name: "empty", Index: 2, Title: "Empty", Tiles: []Tile{}}, want}}, v)
	_, err = a.Delete(&api.Request{Name: "shop"})
	require.NoError(t, err)
	for _, f := range []func(*api.Request) (any, error){a.Get, a.Delete} {
		_, err = f(&api.Request{Name: "shop"})
		var missing *api.Failure
		require.ErrorAs(t, err, &missing)
		require.Equal(t, 404, missing.Status)
	}
}

func TestABoardThatCannotBeShownIsRefused(t *testing.T) {
	store := &memory{docs: map[string]governance.Document{}}
	a := New(store, rand.Reader)
	tile := `{"title":"t","query":"trend count of any"}`
	for what, body := range map[string]string{
		"no JSON":             `{`,
		"no title":            `{"tiles":[]}`,
		"a long title":        `{"title":"` + strings.Repeat("x", MaxTitleBytes+1) + `","tiles":[]}`,
		"a title of two rows": `{"title":"a\nb","tiles":[]}`,
		"a tile without one":  `{"title":"a","tiles":[{"query":"trend count of any"}]}`,
		"a wrong query":       `{"title":"a","tiles":[{"title":"t","query":"nonsense"}]}`,
		"a long query":        `{"title":"a","tiles":[{"title":"t","query":"trend ` + strings.Repeat("x", MaxQueryBytes) + `"}]}`,
		"too many tiles":      `{"title":"a","tiles":[` + strings.Repeat(tile+",", MaxTiles) + tile + `]}`,
		"another member":      `{"title":"a","tiles":[],"colour":"red"}`,
		"too many bytes":      `{"title":"a","tiles":[]` + strings.Repeat(" ", MaxBoardBytes) + `}`,
	} {
		_, err := a.Put(&api.Request{Name: "b", Body: []byte(body)})
		require.Error(t, err, what)
	}
	require.Empty(t, store.docs)
}

func TestAWriteThatNamesWhatItHasSeenReplacesNothingElse(t *testing.T) {
	store := &memory{docs: map[string]governance.Document{}}
	a := New(store, rand.Reader)
	put := func(title, match string) (*api.Request, error) {
		c := &api.Request{Name: "b", Body: []byte(`{"title":"` + title + `","tiles":[]}`), IfMatch: match}
		_, err := a.Put(c)
		return c, err
	}
	refused := func(err error) {
		t.Helper()
		var f *api.Failure
		require.ErrorAs(t, err, &f)
		require.Equal(t, []any{412, "changed"}, []any{f.Status, f.Code})
	}
	_, err := put("none is there", `"1"`)
	refused(err)
	first, err := put("first", "")
	require.NoError(t, err)
	seen := &api.Request{Name: "b"}
	_, err = a.Get(seen)
	require.NoError(t, err)
	require.Equal(t, first.Tag, seen.Tag)

	second, err := put("second", seen.Tag)
	require.NoError(t, err)
	require.NotEqual(t, seen.Tag, second.Tag)
	_, err = put("of one who saw the first", seen.Tag)
	refused(err)
	_, err = a.Delete(&api.Request{Name: "b", IfMatch: seen.Tag})
	refused(err)
	v, err := a.Get(seen)
	require.NoError(t, err)
	require.Equal(t, "second", v.(*Board).Title)
	_, err = put("any", "*")
	require.NoError(t, err)
	_, err = put("last writer", "")
	require.NoError(t, err)

	// Of many who saw the same board one writes.
	_, err = a.Get(seen)
	require.NoError(t, err)
	var wrote atomic.Int32
	var wg sync.WaitGroup
	for range 8 {
		wg.Go(func() {
			if _, err := put("one", seen.Tag); err == nil {
				wrote.Add(1)
			}
		})
	}
	wg.Wait()
	require.EqualValues(t, 1, wrote.Load())
}
