package event

import (
	"testing"

	"github.com/stretchr/testify/require"

	"spoor/segment/batch"
)

func TestPlaceholdersAreFoundInAnyWrapping(t *testing.T) {
	p := NewPlaceholderIDs(DefaultPlaceholderIDs)
	for _, id := range []string{
		"(null)", "<nil>", "[undefined]", `"null"`, "'None'", "( NULL )", "{userId}", `""`, "[object Object]", "(not set)",
		"{{user.id}}", "{{ DLV - User ID }}", "${uid}", "#{user.id}", "%UserId%", "%%USER%%", "%{id}", "<%= user.id %>", "{% id %}", "[[id]]",
	} {
		require.True(t, p.Contains([]byte(id)), id)
	}
	for _, id := range []string{
		"{3F2504E0-4F89-11D3-9A0C-0305E82C3301}", "$device:17", "$RCAnonymousID:ab", "%C3%A9ric", "%", "#17", "<ada@example.com>", "(555) 0100", "nullable",
	} {
		require.False(t, p.Contains([]byte(id)), id)
	}
}

// A batch with a later time cannot be decoded, which would stop every replica.
func TestACorrectedTimeStaysInRange(t *testing.T) {
	d := NewDecoder(DefaultLimits())
	g := &Draft{d: d}
	g.SetTime(batch.MaxTime + 1e9)
	require.Less(t, d.ev.ts.time, int64(batch.MaxTime))
	g.SetTime(batch.MinTime - 1e9)
	require.EqualValues(t, batch.MinTime, d.ev.ts.time)
}
