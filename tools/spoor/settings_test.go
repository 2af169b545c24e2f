package main

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestServeWarnsOfVariablesThatAreNoSettings(t *testing.T) {
	var stderr bytes.Buffer
	env := &environment{Stdout: &stderr, Stderr: &stderr, Getenv: func(string) string { return "" }}
	env.Environ = []string{"SPOOR_SERVE_RAW=archive", "SPOOR_SERVE_ARCHIVE=archive", "SPOOR_SERVER=http://localhost", "HOME=/root"}
	parser, err := newParser(&commands{}, env)
	require.NoError(t, err)
	parsed, err := parser.Parse([]string{"serve", "--data", t.TempDir()})
	require.NoError(t, err)
	warnOfUnknownVariables(env, parsed)
	require.Equal(t, "spoor: SPOOR_SERVE_RAW is not a setting, so it has no effect; see spoor serve --help\n", stderr.String())
}
