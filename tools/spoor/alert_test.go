package main

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAlertsAreLookedAfterFromTheShell(t *testing.T) {
	s := startServe(t, "--data", filepath.Join(t.TempDir(), "data"))
	defer s.end()
	s.awaitReady()
	require.Contains(t, s.spoor(exitUsage, "", "alert", "put", "stop", "--query", "trend count of buy last 15m"), "--below")
	s.spoor(exitDone, "", "channel", "put", "team", "--type", "slack", "--url", "https://chat.example/secret")
	s.spoor(exitDone, "", "alert", "put", "stop", "--query", "trend count of buy by country last 15m", "--fall", "50", "--channel", "team")
	s.spoor(exitDone, "", "alert", "mute", "stop", "2h")
	s.spoor(exitDone, "", "alert", "put", "stop", "--for", "10m") // keeps the rest
	require.Regexp(t, `stop +\w+, muted +\S.* 50% less than a week ago +trend count of buy by country last 15m`, s.spoor(exitDone, "", "alert", "list"))
	s.spoor(exitDone, "", "alert", "unmute", "stop")
	require.Regexp(t, `stop: (ok|unknown)\n`, s.spoor(exitDone, "", "alert", "show", "stop"))
	require.Contains(t, s.spoor(exitDone, "", "alert", "preview", "stop", "--below", "1"), `no event is named "buy"`)
	require.Regexp(t, `team +slack +chat.example +stop`, s.spoor(exitDone, "", "channel", "list"))
	s.spoor(exitDone, "", "alert", "put", "stop", "--above", "0")
	s.spoor(exitDone, "", "alert", "mute", "stop") // keeps a limit of 0
	require.Contains(t, s.spoor(exitDone, "", "alert", "show", "stop"), "Fires when it is above 0.")
	s.spoor(exitDone, "", "alert", "delete", "stop")
	s.spoor(exitDone, "", "channel", "delete", "team")
}
