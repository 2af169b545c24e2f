package main

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheMemoryLimitLeavesRoomAboveWhatIsInUse(t *testing.T) {
	require.EqualValues(t, 1280<<20, memoryLimit(256<<20, 300<<20))
	require.EqualValues(t, 3<<30, memoryLimit(256<<20, 2<<30))
}
