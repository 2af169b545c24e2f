// Package testenv tells tests what their environment asks of them. Only tests import it.
package testenv

import (
	"os"
	"strconv"
	"testing"
)

// Seed returns the seed of a random test: 1, unless a long run sets SPOOR_SEED. So a change fails only for its own faults.
func Seed(t testing.TB) uint64 {
	seed, err := strconv.ParseUint(os.Getenv("SPOOR_SEED"), 10, 64)
	if err != nil {
		return 1
	}
	t.Logf("SPOOR_SEED=%d", seed)
	return seed
}

// Missing ends a test that needs a service or a tool that is not installed. In CI, the test fails, because nobody would notice a skip.
func Missing(t testing.TB, reason any) {
	t.Helper()
	if os.Getenv("CI") != "" {
		t.Fatal(reason)
	}
	t.Skip(reason)
}
