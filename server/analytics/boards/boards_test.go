package boards

import (
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"spoor/server/core/api"
	"spoor/server/core/docstore"
	"spoor/server/core/docstore/docstoretest"
)

func newAPI() *API { return &API{boards: docstore.Open(docstoretest.New(), &Boards)} }

func TestABoardComesBackAsItWasStored(t *testing.T) {
	a := newAPI()
	put := &api.Request{Context: t.Context(), Name: "shop", Body: []byte(`{"title":"Shop","tiles":[{"title":"Views","query":"trend count of any","wide":true},{"title":"Buyers","query":"trend users of buy"}]}`)}
	v, err := a.Put(put)
	require.NoError(t, err)
	require.EqualValues(t, 1, put.Index)
	want := &Board{Name: "shop", Index: 1, Title: "Shop", Tiles: []Tile{{Title: "Views", Query: "trend count of any", Wide: true}, {Title: "Buyers", Query: "trend users of buy"}}}
	require.Equal(t, want, v)
	v, err = a.Get(&api.Request{Context: t.Context(), Name: "shop"})
	require.NoError(t, err)
	require.Equal(t, want, v)
	_, err = a.Put(&api.Request{Context: t.Context(), Name: "empty", Body: []byte(`{"title":"Empty"}`)})
	require.NoError(t, err)
	v, err = a.List(&api.Request{})
	require.NoError(t, err)
	require.Equal(t, map[string][]*Board{"boards": {{Name: "empty", Index: 2, Title: "Empty", Tiles: []Tile{}}, want}}, v)
	_, err = a.boards.HandleDelete(&api.Request{Context: t.Context(), Name: "shop"})
	require.NoError(t, err)
	for _, f := range []func(*api.Request) (any, error){a.Get, a.boards.HandleDelete} {
		_, err = f(&api.Request{Context: t.Context(), Name: "shop"})
		var missing *api.Failure
		require.ErrorAs(t, err, &missing)
		require.Equal(t, 404, missing.Status)
	}
}

func TestABoardThatCannotBeShownIsRefused(t *testing.T) {
	a := newAPI()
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
		_, err := a.Put(&api.Request{Context: t.Context(), Name: "b", Body: []byte(body)})
		require.Error(t, err, what)
	}
	require.Empty(t, a.boards.AllStored())
}

func TestAWriteThatNamesWhatItHasSeenReplacesNothingElse(t *testing.T) {
	a := newAPI()
	put := func(title, match string) (*api.Request, error) {
		c := &api.Request{Context: t.Context(), Name: "b", Body: []byte(`{"title":"` + title + `","tiles":[]}`), IfMatch: match}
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
	seen := &api.Request{Context: t.Context(), Name: "b"}
	_, err = a.Get(seen)
	require.NoError(t, err)
	require.Equal(t, api.ETag(*first.Version), api.ETag(*seen.Version))

	second, err := put("second", api.ETag(*seen.Version))
	require.NoError(t, err)
	require.NotEqual(t, api.ETag(*seen.Version), api.ETag(*second.Version))
	_, err = put("of one who saw the first", api.ETag(*seen.Version))
	refused(err)
	_, err = a.boards.HandleDelete(&api.Request{Context: t.Context(), Name: "b", IfMatch: api.ETag(*seen.Version)})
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
			if _, err := put("one", api.ETag(*seen.Version)); err == nil {
				wrote.Add(1)
			}
		})
	}
	wg.Wait()
	require.EqualValues(t, 1, wrote.Load())
}
