package frame

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math"
	"path"
	"slices"

	"spoor/internal/vfs"
)

// Journal is the format of a file to which each checkpoint appends a frame:
//
//	magic, 8 bytes | version u32 | frames
//	frame: length u32 | CRC32C of the body u32 | body
//
// A length of 2^32-1 says that the real one follows the checksum as a u64. The manifest records how many bytes of the file are
// valid, so a frame counts only once it is synced, and the next one overwrites what a crash left behind.
type Journal struct {
	Magic   string
	Version uint32
}

// Sizes of the header of a journal, and of the head of a frame below 4 GiB.
const (
	HeaderBytes = 12
	HeadBytes   = 8
)

// longBody is the size from which a frame has a u64 length. Tests lower it.
var longBody = math.MaxUint32

// File names a journal and says how many of its bytes are valid.
type File struct {
	Name  string `json:"name"`
	Bytes int64  `json:"bytes"`
}

// Header returns the beginning of a file.
func (j Journal) Header() []byte { return binary.LittleEndian.AppendUint32([]byte(j.Magic), j.Version) }

// Append appends a frame with a body to dst.
func Append(dst, body []byte) []byte {
	le := binary.LittleEndian
	sum := crc32.Checksum(body, castagnoli)
	if len(body) < longBody {
		return append(le.AppendUint32(le.AppendUint32(dst, uint32(len(body))), sum), body...)
	}
	return append(le.AppendUint64(le.AppendUint32(le.AppendUint32(dst, math.MaxUint32), sum), uint64(len(body))), body...)
}

// Create durably writes a new file in dir that has one frame.
func (j Journal) Create(fsys vfs.FS, dir, name string, body []byte) (File, error) {
	b := Append(j.Header(), body)
	return File{name, int64(len(b))}, vfs.WriteFileAtomic(fsys, path.Join(dir, name), b)
}

// Append durably adds a frame to a file in dir. After an error, it returns f.
func (f File) Append(fsys vfs.FS, dir string, body []byte) (File, error) {
	h, err := fsys.OpenReadWrite(path.Join(dir, f.Name))
	if err != nil {
		return f, err
	}
	b := Append(nil, body)
	if _, err = h.WriteAt(b, f.Bytes); err == nil {
		err = h.Sync()
	}
	if err := errors.Join(err, h.Close()); err != nil {
		return f, err
	}
	return File{f.Name, f.Bytes + int64(len(b))}, nil
}

// Each calls f with the body of each frame in the first size bytes of a file, and with the position of that body. The body is valid
// until f returns.
func (j Journal) Each(file io.ReaderAt, size int64, f func(body []byte, at int64) error) error {
	r := Reader{File: file, End: size}
	header, err := r.next(HeaderBytes)
	if err != nil || string(header[:8]) != j.Magic {
		return errors.Join(fmt.Errorf("it does not start with %s", j.Magic), err)
	}
	if v := binary.LittleEndian.Uint32(header[8:]); v != j.Version {
		return fmt.Errorf("unsupported version %d, this program reads version %d", v, j.Version)
	}
	for r.At < size {
		body, err := r.Next()
		if err == nil {
			err = f(body, r.At-int64(len(body)))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Reader reads the frames in the bytes [At, End) of a file.
type Reader struct {
	File    io.ReaderAt
	At, End int64
	buffer  []byte
}

// Next returns the body of the frame at At, and moves behind it. The body is valid until the next call.
func (r *Reader) Next() ([]byte, error) {
	start := r.At
	head, err := r.next(HeadBytes)
	if err != nil {
		return nil, err
	}
	n, sum := uint64(binary.LittleEndian.Uint32(head)), binary.LittleEndian.Uint32(head[4:])
	if n == math.MaxUint32 {
		if head, err = r.next(8); err != nil {
			return nil, err
		}
		n = binary.LittleEndian.Uint64(head)
	}
	body, err := r.next(n)
	if err == nil && crc32.Checksum(body, castagnoli) != sum {
		return nil, fmt.Errorf("checksum mismatch in a frame of %d bytes at byte %d", n, start)
	}
	return body, err
}

func (r *Reader) next(n uint64) ([]byte, error) {
	if left := uint64(max(r.End-r.At, 0)); n > left {
		return nil, fmt.Errorf("%d bytes are missing at byte %d", n-left, r.At)
	}
	r.buffer = slices.Grow(r.buffer[:0], int(n))[:n]
	if got, err := r.File.ReadAt(r.buffer, r.At); got < len(r.buffer) {
		return nil, fmt.Errorf("%d of %d bytes at byte %d: %w", got, n, r.At, err)
	}
	r.At += int64(n)
	return r.buffer, nil
}
