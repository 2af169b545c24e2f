package objstore

import (
	"context"
	"fmt"
	"io"

	"spoor/internal/vfs"
)

// OffloadedSegment is a segment in object storage. It implements io.ReaderAt.
type OffloadedSegment struct {
	tier    *Offloader
	key     string
	number  uint64 // key in the cache
	stub    vfs.File
	size    int64
	extents []extent
}

// OpenFile opens the segment of a placeholder; key is the key of the object. It does not access the
// store.
func (t *Offloader) OpenFile(stub, key string) (*OffloadedSegment, error) {
	f, err := t.fs.Open(stub)
	if err != nil {
		return nil, fmt.Errorf("open placeholder of an offloaded segment: %w", err)
	}
	c := &OffloadedSegment{tier: t, key: key, number: t.files.Add(1), stub: f}
	if c.size, c.extents, err = readStub(f); err != nil {
		_ = f.Close()
		return nil, fmt.Errorf("%s: %w", stub, err)
	}
	return c, nil
}

// Size returns the size of the segment.
func (f *OffloadedSegment) Size() int64 { return f.size }

// Key returns the key of the object.
func (f *OffloadedSegment) Key() string { return f.key }

// LocalBytes returns the size of the placeholder.
func (f *OffloadedSegment) LocalBytes() int64 { return f.stub.Size() }

// ReadAt implements io.ReaderAt. After an error that wraps ErrUnavailable, the same read can
// succeed later.
func (f *OffloadedSegment) ReadAt(p []byte, off int64) (int, error) {
	if off < 0 || off > f.size {
		return 0, fmt.Errorf("read offloaded segment of %d bytes at %d: %w", f.size, off, io.EOF)
	}
	var end error
	if left := f.size - off; int64(len(p)) > left {
		p, end = p[:left], io.EOF
	}
	if len(p) == 0 {
		return 0, end
	}
	if e := find(f.extents, off, int64(len(p))); e != nil {
		if n, err := f.stub.ReadAt(p, e.at+off-e.Off); n < len(p) {
			return n, err
		}
		return len(p), end
	}
	if len(p) > wholeBytes { // a sequential read of everything must not replace the cache
		for n := 0; n < len(p); n += wholeBytes {
			b := p[n:min(n+wholeBytes, len(p))]
			if err := f.tier.fetch(f.tier.ctx, f.key, b, off+int64(n), wholeFactor*f.tier.opts.Timeout); err != nil {
				return n, err
			}
		}
		return len(p), end
	}
	for n, block := 0, int(f.tier.opts.BlockBytes); n < len(p); {
		at := off + int64(n)
		in := int(at % int64(block))
		b := p[n:min(n+block-in, len(p))]
		if err := f.tier.block(f, at/int64(block), b, in); err != nil {
			return n, err
		}
		n += len(b)
	}
	return len(p), end
}

// Whole copies the whole segment to w, bypassing the cache, and verifies its SHA-256.
func (f *OffloadedSegment) Whole(ctx context.Context, sum string, w io.Writer) error {
	return f.tier.whole(ctx, f.key, f.size, sum, w)
}

// VerifyPlaceholder reads the list of the placeholder again. The extents have checksums of their own.
func (f *OffloadedSegment) VerifyPlaceholder() error {
	_, _, err := readStub(f.stub)
	return err
}

// DropCache removes the blocks of the segment from the cache.
func (f *OffloadedSegment) DropCache() {
	if err := f.tier.cache.forget(f.number); err != nil {
		f.tier.log.Error("the cache of offloaded segments may contain deleted data until the next start", "error", err)
	}
}

// Close releases the segment after its last reader.
func (f *OffloadedSegment) Close() error {
	f.tier.closed.Add(1)
	f.DropCache()
	return f.stub.Close()
}
