//go:build linux

package main

import (
	"context"
	"fmt"
	"os"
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
}

// A diskFault is what is wrong with a disk.
type diskFault struct {
	write syscall.Errno // what writes return, such as ENOSPC; 0 if they succeed
	read  syscall.Errno
	delay time.Duration // of each write and sync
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
		MountOptions: fuse.MountOptions{DirectMountStrict: true, FsName: "trial", MaxWrite: 1 << 20},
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

// writing returns the error of a call that changes the disk, after the delay of a slow one.
func (d *disk) writing() syscall.Errno {
	f := d.fault.Load()
	if f == nil {
		return 0
	}
	time.Sleep(f.delay)
	return f.write
}

// removing is writing for calls that need no space: they succeed on a full disk.
func (d *disk) removing() syscall.Errno {
	if err := d.writing(); err != syscall.ENOSPC {
		return err
	}
	return 0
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
	if f := n.disk.fault.Load(); f != nil && f.write == syscall.ENOSPC {
		out.Bavail, out.Bfree = 0, 0
	}
	return err
}

func (n *diskNode) Create(ctx context.Context, name string, flags, mode uint32, out *fuse.EntryOut) (*fs.Inode, fs.FileHandle, uint32, syscall.Errno) {
	if err := n.disk.writing(); err != 0 {
		return nil, nil, 0, err
	}
	return n.LoopbackNode.Create(ctx, name, flags, mode, out)
}

func (n *diskNode) Mkdir(ctx context.Context, name string, mode uint32, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	if err := n.disk.writing(); err != 0 {
		return nil, err
	}
	return n.LoopbackNode.Mkdir(ctx, name, mode, out)
}

func (n *diskNode) Link(ctx context.Context, target fs.InodeEmbedder, name string, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	if err := n.disk.writing(); err != 0 {
		return nil, err
	}
	return n.LoopbackNode.Link(ctx, target, name, out)
}

func (n *diskNode) Rename(ctx context.Context, name string, parent fs.InodeEmbedder, newName string, flags uint32) syscall.Errno {
	if err := n.disk.removing(); err != 0 {
		return err
	}
	return n.LoopbackNode.Rename(ctx, name, parent, newName, flags)
}

func (n *diskNode) Unlink(ctx context.Context, name string) syscall.Errno {
	if err := n.disk.removing(); err != 0 {
		return err
	}
	return n.LoopbackNode.Unlink(ctx, name)
}

func (n *diskNode) Rmdir(ctx context.Context, name string) syscall.Errno {
	if err := n.disk.removing(); err != 0 {
		return err
	}
	return n.LoopbackNode.Rmdir(ctx, name)
}

func (n *diskNode) Write(ctx context.Context, f fs.FileHandle, data []byte, off int64) (uint32, syscall.Errno) {
	if err := n.disk.writing(); err != 0 {
		return 0, err
	}
	return f.(fs.FileWriter).Write(ctx, data, off)
}

func (n *diskNode) Fsync(ctx context.Context, f fs.FileHandle, flags uint32) syscall.Errno {
	if err := n.disk.writing(); err != 0 {
		return err
	}
	if file, ok := f.(fs.FileFsyncer); ok {
		return file.Fsync(ctx, flags)
	}
	return 0
}

func (n *diskNode) Read(ctx context.Context, f fs.FileHandle, dest []byte, off int64) (fuse.ReadResult, syscall.Errno) {
	if fault := n.disk.fault.Load(); fault != nil && fault.read != 0 {
		return nil, fault.read
	}
	return f.(fs.FileReader).Read(ctx, dest, off)
}
