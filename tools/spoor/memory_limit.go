package main

import (
	"bufio"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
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

// memoryLimit returns the soft memory limit for the Go runtime, in bytes.
func memoryLimit(memory int64) int64 {
	if group, ok := containerMemory("/proc/self/cgroup", "/sys/fs/cgroup"); ok {
		return min(int64(containerShare*float64(group)), max(group-outsideHeapBytes, group/2))
	}
	return memoryFactor*memory + 256<<20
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
