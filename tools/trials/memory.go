//go:build linux

package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
)

// smallMemory is the memory of a machine in bytes, including the page cache.
const smallMemory = 512 << 20

// A memoryLimit is a control group of version 2 or 1 with smallMemory.
type memoryLimit struct {
	dir    string
	events string // file that counts the processes that were killed
}

func newMemoryLimit(name string) (*memoryLimit, error) {
	top, limit, events := "/sys/fs/cgroup", "memory.max", "memory.events"
	if _, err := os.Stat(filepath.Join(top, "cgroup.subtree_control")); err != nil {
		top, limit, events = filepath.Join(top, "memory"), "memory.limit_in_bytes", "memory.oom_control"
	}
	l := &memoryLimit{filepath.Join(top, fmt.Sprintf("spoor-trials-%d-%s", os.Getpid(), name)), events}
	if err := os.Mkdir(l.dir, 0o755); err != nil {
		return nil, err
	}
	if err := os.WriteFile(filepath.Join(l.dir, limit), []byte(strconv.Itoa(smallMemory)), 0o600); err != nil {
		return nil, errors.Join(err, os.Remove(l.dir))
	}
	_ = os.WriteFile(filepath.Join(l.dir, "memory.swap.max"), []byte("0"), 0o600) // where there is swap
	return l, nil
}

// within returns a command that runs another one in the group.
func (l *memoryLimit) within(command []string) []string {
	return append([]string{"sh", "-ec", `echo $$ >"$0"; exec "$@"`, filepath.Join(l.dir, "cgroup.procs")}, command...)
}

// close removes the group. It returns an error if the kernel has killed a process in it.
func (l *memoryLimit) close() error {
	defer os.Remove(l.dir)
	events, err := os.ReadFile(filepath.Join(l.dir, l.events))
	if regexp.MustCompile(`oom_kill [1-9]`).Match(events) {
		return fmt.Errorf("the server was killed because it needed more than %d MiB of memory", smallMemory>>20)
	}
	return err
}
