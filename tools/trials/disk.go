//go:build linux

package main

import (
	"context"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
)

// A disk is a directory that can fail like the disk of a machine, while processes use it.
type disk struct {
	path   string // as the machine sees it
	files  string // where the files really are
	server *fuse.Server
	fault  atomic.Pointer[diskFault] // nil: the disk is well

	failing sync.Mutex // held by the step that sets the fault
}

// diskCalls is a set of things that a process can ask of a disk.
type diskCalls uint8

const (
	reads diskCalls = 1 << iota
	writes
	syncs
	creations // of files, directories and links
	removals  // and renames: they need no space

	changes = writes | syncs | creations | removals
)

// A diskFault is what is wrong with a disk.
type diskFault struct {
	calls diskCalls     // the others are not affected
	err   syscall.Errno // what they return, such as ENOSPC; 0 if they succeed
	delay time.Duration // of each one
	met   atomic.Int64  // calls that were affected
}

func newDisk(path, files string) (*disk, error) {
	for _, dir := range []string{path, files} {
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return nil, err
		}
	}
	d := &disk{path: path, files: files}
	root := &fs.LoopbackRoot{Path: files}
	top := &diskNode{&fs.LoopbackNode{RootData: root}, d}
	root.RootNode = top
	second := time.Second
	server, err := fs.Mount(path, top, &fs.Options{
		AttrTimeout: &second, EntryTimeout: &second,
		MountOptions: fuse.MountOptions{
			DirectMountStrict: true, FsName: "trial", MaxWrite: 1 << 20, DisableSplice: true, // a read of MaxWrite bytes does not fit into a pipe
			DisabledCapabilities: fuse.CAP_PASSTHROUGH, // with it, the kernel reads and writes open files without asking
		},
	})
	if err != nil {
		return nil, fmt.Errorf("mount %s: %w", path, err)
	}
	d.server = server
	return d, nil
}

func (d *disk) close() error {
	if d.server == nil { // a plain directory
		return nil
	}
	d.fault.Store(nil)
	return d.server.Unmount()
}

// call returns the error of a call, after the delay of a slow disk.
func (d *disk) call(kind diskCalls) syscall.Errno {
	f := d.fault.Load()
	if f == nil || f.calls&kind == 0 {
		return 0
	}
	f.met.Add(1)
	time.Sleep(f.delay)
	return f.err
}

type diskNode struct {
	*fs.LoopbackNode
	disk *disk
}

// WrapChild makes every file below part of the same disk.
func (n *diskNode) WrapChild(_ context.Context, child fs.InodeEmbedder) fs.InodeEmbedder {
	return &diskNode{child.(*fs.LoopbackNode), n.disk}
}

// Statfs says that a full disk has no space.
func (n *diskNode) Statfs(ctx context.Context, out *fuse.StatfsOut) syscall.Errno {
	err := n.LoopbackNode.Statfs(ctx, out)
	if f := n.disk.fault.Load(); f != nil && f.err == syscall.ENOSPC {
		f.met.Add(1)
		out.Bavail, out.Bfree = 0, 0
	}
	return err
}

func (n *diskNode) Create(ctx context.Context, name string, flags, mode uint32, out *fuse.EntryOut) (*fs.Inode, fs.FileHandle, uint32, syscall.Errno) {
	if err := n.disk.call(creations); err != 0 {
		return nil, nil, 0, err
	}
	node, file, how, err := n.LoopbackNode.Create(ctx, name, flags, mode, out)
	return node, file, how | fuse.FOPEN_DIRECT_IO, err
}

// Open keeps the file out of the page cache, as Create does. Reads from the cache would never fail.
func (n *diskNode) Open(ctx context.Context, flags uint32) (fs.FileHandle, uint32, syscall.Errno) {
	file, how, err := n.LoopbackNode.Open(ctx, flags)
	return file, how | fuse.FOPEN_DIRECT_IO, err
}

func (n *diskNode) Mkdir(ctx context.Context, name string, mode uint32, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	if err := n.disk.call(creations); err != 0 {
		return nil, err
	}
	return n.LoopbackNode.Mkdir(ctx, name, mode, out)
}

func (n *diskNode) Link(ctx context.Context, target fs.InodeEmbedder, name string, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	if err := n.disk.call(creations); err != 0 {
		return nil, err
	}
	return n.LoopbackNode.Link(ctx, target, name, out)
}

func (n *diskNode) Rename(ctx context.Context, name string, parent fs.InodeEmbedder, newName string, flags uint32) syscall.Errno {
	if err := n.disk.call(removals); err != 0 {
		return err
	}
	return n.LoopbackNode.Rename(ctx, name, parent, newName, flags)
}

func (n *diskNode) Unlink(ctx context.Context, name string) syscall.Errno {
	if err := n.disk.call(removals); err != 0 {
		return err
	}
	return n.LoopbackNode.Unlink(ctx, name)
}

func (n *diskNode) Rmdir(ctx context.Context, name string) syscall.Errno {
	if err := n.disk.call(removals); err != 0 {
		return err
	}
	return n.LoopbackNode.Rmdir(ctx, name)
}

func (n *diskNode) Write(ctx context.Context, f fs.FileHandle, data []byte, off int64) (uint32, syscall.Errno) {
	if err := n.disk.call(writes); err != 0 {
		return 0, err
	}
	return f.(fs.FileWriter).Write(ctx, data, off)
}

func (n *diskNode) Fsync(ctx context.Context, f fs.FileHandle, flags uint32) syscall.Errno {
	if err := n.disk.call(syncs); err != 0 {
		return err
	}
	if file, ok := f.(fs.FileFsyncer); ok {
		return file.Fsync(ctx, flags)
	}
	return 0
}

func (n *diskNode) Read(ctx context.Context, f fs.FileHandle, dest []byte, off int64) (fuse.ReadResult, syscall.Errno) {
	if err := n.disk.call(reads); err != 0 {
		return nil, err
	}
	return f.(fs.FileReader).Read(ctx, dest, off)
}
