package statesync

import (
	"context"
	"errors"
	"io"
	"path/filepath"
	"slices"

	"spoor/engine"
	"spoor/internal/vfs"
	"spoor/segment"
)

// Nodes flush and merge at different times, so no two of them write the same file. But the bytes of a segment follow from its rows,
// except for three numbers in the footer that say when it was written. Two nodes that have merged a day completely have twins:
// segments that differ only there. A download begins with the bytes of a local twin, and fetches the rest.
//
// A twin is only a guess. What counts is the checksum of the whole file; if that is wrong, the file is downloaded completely.

const (
	segmentSuffix = ".seg"
	// twinSlackBytes is by how much the sizes of twins can differ: three uvarints.
	twinSlackBytes = 30
	// minTwinBytes is the size below which a file is downloaded without looking for a twin.
	minTwinBytes = 64 << 10
)

// localSegment is a file that may be a twin.
type localSegment struct {
	path  string
	bytes int64
}

// localSegments lists the segments in Options.Stores. It leaves out what it cannot read: that may be the damage.
func (p *Puller) localSegments() (all []localSegment) {
	for _, dir := range p.opts.Stores {
		entries, _ := p.opts.FS.ReadDir(dir)
		for _, e := range entries {
			if filepath.Ext(e.Name()) != segmentSuffix {
				continue
			}
			path := filepath.Join(dir, e.Name())
			if h, err := p.opts.FS.Open(path); err == nil { // an encrypted file is larger than its content
				all = append(all, localSegment{path, h.Size()})
				_ = h.Close()
			}
		}
	}
	return all
}

// beginWithTwin writes the bytes that a file shares with a local twin to part. It reports whether there was one.
func (p *Puller) beginWithTwin(ctx context.Context, src Source, f *engine.SnapshotFile, part string) bool {
	if filepath.Ext(f.Name) != segmentSuffix || f.Bytes < minTwinBytes {
		return false
	}
	var wanted *segment.Reader
	for _, local := range p.local {
		if local.bytes < f.Bytes-twinSlackBytes || local.bytes > f.Bytes+twinSlackBytes {
			continue
		}
		if wanted == nil {
			var err error
			if wanted, err = segment.Open(remoteFile{ctx, src, f.Name}, f.Bytes, f.Name, nil); err != nil {
				return false // the download finds out why
			}
		}
		if p.copyTwin(local.path, wanted, part) == nil {
			return true
		}
	}
	return false
}

var errNoTwin = errors.New("the segment has other rows")

func (p *Puller) copyTwin(path string, wanted *segment.Reader, part string) error {
	h, err := p.opts.FS.Open(path)
	if err != nil {
		return err
	}
	defer func() { _ = h.Close() }()
	own, err := segment.Open(h, h.Size(), path, nil)
	if err != nil {
		return err
	}
	if !slices.Equal(layoutOf(own), layoutOf(wanted)) {
		return errNoTwin
	}
	directory := own.Directory()
	shared := directory[len(directory)-1].Off // the last extent has the footer
	return writeFile(p.opts.FS, part, io.NewSectionReader(h, 0, shared))
}

// layoutOf returns numbers that twins have in common, and other segments hardly ever.
func layoutOf(r *segment.Reader) (numbers []int64) {
	for _, extent := range r.Directory() {
		numbers = append(numbers, extent.Off)
	}
	sections := r.Sections()
	for i := range sections {
		numbers = append(numbers, int64(sections[i].Rows()), sections[i].MinTime(), sections[i].MaxTime())
	}
	return numbers
}

// writeFile creates a file, or leaves none. It does not sync it.
func writeFile(fsys vfs.FS, name string, content io.Reader) error {
	h, err := fsys.Create(name)
	if err != nil {
		return err
	}
	_, err = io.CopyBuffer(io.NewOffsetWriter(h, 0), content, make([]byte, MaxPieceBytes))
	if err = errors.Join(err, h.Close()); err != nil {
		return errors.Join(err, fsys.Remove(name))
	}
	return nil
}

// remoteFile reads a file of a snapshot.
type remoteFile struct {
	ctx  context.Context
	src  Source
	name string
}

// ReadAt implements io.ReaderAt.
func (r remoteFile) ReadAt(p []byte, off int64) (int, error) {
	if err := r.src.ReadAt(r.ctx, r.name, p, off); err != nil {
		return 0, err
	}
	return len(p), nil
}
