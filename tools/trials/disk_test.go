//go:build linux

package main

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestFault_AFaultReachesFilesThatAreOpenAlready(t *testing.T) {
	dir := t.TempDir()
	d, err := newDisk(filepath.Join(dir, "disk"), filepath.Join(dir, "files"))
	if err != nil {
		t.Skipf("this needs root and /dev/fuse: %v", err)
	}
	// A lazy unmount does not fail while the kernel is still closing files.
	defer func() { assert.NoError(t, syscall.Unmount(d.path, syscall.MNT_DETACH)) }()
	require.NoError(t, os.WriteFile(filepath.Join(d.files, "opened"), nil, 0o600))

	for _, name := range []string{"created", "opened"} {
		file, err := os.OpenFile(filepath.Join(d.path, name), os.O_CREATE|os.O_RDWR, 0o600)
		require.NoError(t, err)
		page := make([]byte, 4096)
		calls := []struct {
			name string
			kind diskCalls
			do   func() error
		}{
			{"write", writes, func() error { _, err := file.WriteAt(page, 0); return err }},
			{"sync", syncs, file.Sync},
			{"read", reads, func() error { _, err := file.ReadAt(page, 0); return err }},
		}
		for _, call := range calls {
			require.NoError(t, call.do()) // the kernel could cache the page now
			fault := &diskFault{calls: call.kind, err: syscall.EIO}
			d.fault.Store(fault)
			assert.ErrorIs(t, call.do(), syscall.EIO, "%s of a file that was %s", call.name, name)
			assert.Positive(t, fault.met.Load())
			d.fault.Store(nil)
			assert.NoError(t, call.do())
		}
		require.NoError(t, file.Close())
	}
}
