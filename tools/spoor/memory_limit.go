package main

import (
	"bufio"
	"os"
	"path/filepath"
	"runtime/debug"
	"runtime/metrics"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

const (
	// containerShare of a container's memory is the limit from which on Go collects garbage more often.
	containerShare = 0.9
	// outsideHeapBytes of a small container stay free for what Go does not count: the program, sockets, and SQLite.
	outsideHeapBytes = 192 << 20
	// memoryFactor times --memory is that limit without a container: request bodies, queries and garbage
	// need memory, too.
	memoryFactor = 4
	// cgroup version 1 reports at least noLimit if there is no limit.
	noLimit = 1 << 60
)

// limitMemory sets the soft memory limit of the Go runtime for a --memory in bytes, until stop is called.
func limitMemory(memory int64) (stop func()) {
	if group, ok := containerMemory("/proc/self/cgroup", "/sys/fs/cgroup"); ok {
		debug.SetMemoryLimit(containerLimit(group))
		return func() {}
	}
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	adjust := func() {
		metrics.Read(live)
		debug.SetMemoryLimit(memoryLimit(memory, int64(live[0].Value.Uint64())))
	}
	adjust()
	stopped := make(chan struct{})
	var adjusting sync.WaitGroup
	adjusting.Go(func() {
		for seconds := time.Tick(time.Second); ; {
			select {
			case <-seconds:
				adjust()
			case <-stopped:
				return
			}
		}
	})
	return func() {
		close(stopped)
		adjusting.Wait()
	}
}

// memoryLimit returns the limit without a container, in bytes. It stays above what is in use: the ids of people and the
// filters of eventIds grow with the data, and under a limit that they fill, the server would collect garbage all the time.
func memoryLimit(memory, inUse int64) int64 {
	return max(memoryFactor*memory+256<<20, inUse+inUse/2)
}

// containerLimit returns the limit in a container with that many bytes.
func containerLimit(container int64) int64 {
	return min(int64(containerShare*float64(container)), max(container-outsideHeapBytes, container/2))
}

// containerMemory returns the smallest memory limit of the control groups of this process and their
// parents; ok is false if there is none.
func containerMemory(self, root string) (limit int64, ok bool) {
	f, err := os.Open(self)
	if err != nil {
		return 0, false
	}
	defer f.Close()
	for lines := bufio.NewScanner(f); lines.Scan(); {
		// Version 2 has one line "0::/group". Version 1 has one for each controller, such as "4:memory:/group".
		_, rest, _ := strings.Cut(lines.Text(), ":")
		controllers, group, found := strings.Cut(rest, ":")
		top := root
		file := "memory.max"
		switch {
		case !found:
			continue
		case slices.Contains(strings.Split(controllers, ","), "memory"):
			top = filepath.Join(root, "memory")
			file = "memory.limit_in_bytes"
		case controllers != "":
			continue
		}
		for dir := filepath.Join(top, group); strings.HasPrefix(dir, top); dir = filepath.Dir(dir) {
			text, err := os.ReadFile(filepath.Join(dir, file))
			if err != nil {
				continue
			}
			n, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)
			if err == nil && n < noLimit && (!ok || n < limit) {
				limit = n
				ok = true
			}
		}
	}
	return limit, ok
}
