//go:build linux

package main

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFilesOfOneKindDifferOnlyInNumbers(t *testing.T) {
	for name, kind := range map[string]string{
		"node":                  "node",
		"store/MANIFEST":        "store/MANIFEST",
		"store/00000007.seg":    "store/*.seg",
		"store/dedupe-1.bloom":  "store/*.bloom",
		"snapshots/installed":   "snapshots/installed",
		"snapshots/snapshot-93": "snapshots/*",
		"_cold/1f20ddeeb9b652d788cdeb76dda9fab3/00000007.seg": "_cold/*.seg",
		"events/date=2026-10-23/hour=all/base-af66.parquet":   "events/*.parquet",
		"people/metadata/v2.metadata.json":                    "*/metadata/*.json",
		"manifest/date=2026-10-23.json":                       "manifest/*.json",
		"manifest/persons.json":                               "manifest/persons.json",
	} {
		require.Equal(t, kind, kindOf(name))
	}
}
