package node_test

import (
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// eventOfSize returns an event whose JSON has exactly so many bytes.
func eventOfSize(id, name string, bytes int) string {
	begin := fmt.Sprintf(`{"eventId":%q,"eventName":%q,"userId":"u1","properties":{"list":["`, id, name)
	const end = `"]}}`
	return begin + strings.Repeat("x", bytes-len(begin)-len(end)) + end
}

func TestEventsOfOneMiBAreStoredOrKeptAsDeadLetters(t *testing.T) {
	run(t, config(t, filepath.Join(t.TempDir(), "data")), func(url string) {
		c := client{t, url, http.Header{}}
		require.Equal(t, 200, c.status("POST", "/api/events", eventOfSize("alone", "a", 1<<20)))
		status, body, _ := c.do("POST", "/api/events", eventOfSize("over", "a", 1<<20+1))
		require.Equal(t, 413, status)
		require.Contains(t, body, "the event has 1048577 bytes, the limit is 1048576")

		almostFull := eventOfSize("first", "a", 380<<10) // of a log entry
		_, body, _ = c.do("POST", "/api/events/batch", almostFull+"\n"+eventOfSize("second", "a", 1<<20))
		require.Contains(t, body, `"accepted":2`)
		_, body, _ = c.do("POST", "/api/events/export", "{}")
		require.Equal(t, 2, strings.Count(body, strings.Repeat("x", 1<<20-100)))

		badTime := strings.Replace(eventOfSize("late", "a", 1<<20-100), "{", `{"timestamp":"soon",`, 1)
		_, body, _ = c.do("POST", "/api/events", badTime)
		require.Contains(t, body, `"deadLetter":true`)
	})
}
