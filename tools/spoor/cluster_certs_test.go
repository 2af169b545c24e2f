package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCommandsReachAServerWithACertificateOfOnesOwn(t *testing.T) {
	dir := t.TempDir()
	file := func(name string) string { return filepath.Join(dir, name) }
	s := &serving{t: t}
	require.Contains(t, s.spoor(exitDone, "", "cluster", "certs", "--dir", dir, "n1=127.0.0.1", "n2"), "Keep ca.key off these machines")
	require.Contains(t, s.spoor(exitDone, "", "cluster", "certs", "--dir", dir, "n1"), "without a restart")
	require.Contains(t, s.spoor(exitUsage, "", "cluster", "certs", "--dir", dir, "ca"), "cannot be named")

	s = startServe(t, "--data", file("data"), "--tls-cert", file("n1.pem"), "--tls-key", file("n1.key"))
	s.awaitReady()
	require.Contains(t, s.spoor(exitFailed, "", "query", "events of any"), "--ca FILE")
	require.Contains(t, s.spoor(exitFailed, "", "doctor", "--data", dir), "--ca FILE")
	require.Contains(t, s.spoor(exitDone, "", "doctor", "--ca", file("ca.pem")), "for clients, valid until")
	require.Contains(t, s.spoor(exitDone, "", "bench", "ingest", "--remote", "--events", "100", "--ca", file("ca.pem")), "99 accepted, 1 duplicates, 0 rejected")
	require.NoError(t, os.Rename(file("n2.key"), file("n1.key")))
	require.Contains(t, s.spoor(exitFailed, "", "doctor", "--ca", file("ca.pem")), "private key does not match")
	s.end()

	s = startServe(t, "--data", file("data"), "--tls-cert", file("n1.pem"), "--tls-key", file("n1.key"))
	require.Equal(t, exitUsage, <-s.code)
	s.stop()
	require.Contains(t, s.log.String(), "private key does not match")
}
