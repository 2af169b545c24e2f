package person

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"spoor/internal/frame"
	"spoor/internal/vfs"
)

func quotaOf(source string) *Quota {
	return &Quota{Names: 2, Bytes: 100, Sources: []Source{SourceOf(source)}}
}

func TestEachSourceHasItsOwnQuotaOfTraits(t *testing.T) {
	fsys := vfs.NewMem()
	var f frame.File
	s := NewTraitStore()
	s.At(1)
	web, app := quotaOf("web"), quotaOf("app")
	require.Equal(t, []LeftOut{{"c", NamesQuota}}, s.Set(web, 1, 1, 0, leaves(t, `{"a":1,"b":1,"c":1}`)))
	require.Empty(t, s.Set(app, 2, 1, 0, leaves(t, `{"c":1}`)))
	require.Empty(t, s.Set(web, 3, 1, 0, leaves(t, `{"c":1}`)), "a name in use passes")
	text := func(n int) string { return `{"a":"` + strings.Repeat("x", n) + `"}` }
	require.Equal(t, []LeftOut{{"a", BytesQuota}}, s.Set(web, 1, 2, 0, leaves(t, text(61))))
	require.Empty(t, s.Set(web, 1, 2, 0, leaves(t, text(60))))
	s.Join(3, 2)
	used := Usage{Names: 2, Bytes: 84, values: 2} // app has set c with the same stamp, and keeps it
	require.Equal(t, used, s.Usage(SourceOf("web")))
	require.Equal(t, used, saved(t, fsys, s, &f).Usage(SourceOf("web")))

	require.Equal(t, TraitCount{[]string{"b"}, 1}, s.Delete(TraitFilter{Prefix: "b", Source: SourceOf("web")}))
	s = saved(t, fsys, s, &f) // rewritten
	require.Equal(t, Usage{Names: 1, Bytes: 68, values: 1}, s.Usage(SourceOf("web")))
	require.Empty(t, s.Set(web, 1, 3, 0, leaves(t, `{"d":1}`)))
}

func TestInternalTraitsShareNoLimit(t *testing.T) {
	s := NewTraitStore()
	s.At(1)
	for i := range MaxTraitPaths {
		require.Empty(t, s.Set(nil, uint32(i/MaxTraitsPerPerson), 1, 0, leaves(t, fmt.Sprintf(`{"junk%d":1}`, i))))
	}
	variant := leaves(t, `{"$experiment/color":"red"}`)
	require.NotEmpty(t, s.Set(nil, 0, 1, 0, variant), "earlier entries keep their meaning")
	require.Empty(t, s.Set(&Quota{}, 0, 1, 0, variant))
	require.Empty(t, s.Set(quotaOf("web"), 0, 2, 0, leaves(t, `{"junk0":2}`)), "the variant takes no room of the person")
	require.NotEmpty(t, s.Set(quotaOf("web"), 0, 2, 0, leaves(t, `{"plan":"pro"}`)))
	require.Empty(t, s.Set(quotaOf("web"), 5, 2, 0, leaves(t, `{"plan":"pro"}`)))
	require.Len(t, s.Delete(TraitFilter{MaxPersons: 1}).Paths, MaxTraitPaths+1)
	require.Equal(t, []string{"$experiment/color"}, s.Paths())
}
