package main

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheMemoryIsDivided(t *testing.T) {
	require.Equal(t, memoryPlan{total: 1 << 30, heap: 768 << 20, store: 256 << 20, queries: 256 << 20}, divideMemory(1<<30, 16<<30))
	require.Equal(t, memoryPlan{total: 16 << 30, heap: 12 << 30, store: 256 << 20, queries: 4 << 30}, divideMemory(0, 16<<30))
	require.EqualValues(t, 64<<20, divideMemory(0, 448<<20).store)
	require.Equal(t, divideMemory(minMemory, 16<<30), divideMemory(1, 16<<30))
}

func TestTheHeapOutgrowsItsLimitOnlyIfTheKernelAllowsIt(t *testing.T) {
	p := divideMemory(1<<30, 0)
	require.EqualValues(t, 768<<20, p.heapLimit(300<<20))
	require.EqualValues(t, 1280<<20, p.heapLimit(1<<30))
	p.isHard = true
	require.EqualValues(t, 768<<20, p.heapLimit(1<<30))
}
