// Package encrypted is a file system whose files are encrypted on disk.
//
// A file begins with a header of one sector, which names the data key. The rest has the length and the offsets of the
// plaintext, encrypted by AES-256 in counter mode with a key of its own. So a write changes only the sectors that it would
// change without encryption, and what a power failure can do to a file stays the same. That is why there is no authentication
// tag: the formats above have checksums, which find damage, but not a change by somebody who can write to the disk.
//
// Zeros stay zeros. Otherwise, files that are filled with zeros before they are written would show their key stream to whoever
// sees both versions.
package encrypted

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/bits"
	"path/filepath"
	"sync"

	"spoor/internal/vfs"
)

// The header:
//
//	 0  8   magic
//	 8  u32 version
//	12  16  ID of the data key
//	28  32  salt, from which the key of the file is derived
//	60      zeros
//
// It has the size of a sector, so that sectors of the plaintext stay sectors.
const (
	magic       = "SPOORENC"
	version     = 1
	headerBytes = 512
	saltBytes   = 32
	unit        = aes.BlockSize
	// pieceBytes is how much is encrypted at once.
	pieceBytes = 32 << 10
)

// FS encrypts new files, and reads both encrypted files and those from before encryption was turned on.
type FS struct {
	vfs.FS
	keys keyring
}

// keyring is implemented by Keys and FileKeys.
type keyring interface {
	// next returns the key for a new file.
	next() (*dataKey, error)
	// find returns nil if there is no key with the ID.
	find(id [idBytes]byte) *dataKey
}

// NewFS returns a file system that stores its files in another one.
func NewFS(inner vfs.FS, keys *Keys) *FS { return &FS{inner, keys} }

// Create implements vfs.FS.
func (e *FS) Create(name string) (vfs.File, error) {
	key, err := e.keys.next()
	if err != nil {
		return nil, err
	}
	f, err := e.FS.Create(name)
	if err != nil {
		return nil, err
	}
	h := newHeader(key, NewSalt())
	if _, err := f.Write(h); err != nil {
		_ = f.Close()
		return nil, err
	}
	return newFile(f, key, h)
}

// SharedKeys returns the keys in KeyFile. It is nil if each file has a key of its own in another place, see FileKeys.
func (e *FS) SharedKeys() *Keys {
	keys, _ := e.keys.(*Keys)
	return keys
}

func newHeader(key *dataKey, salt [saltBytes]byte) []byte {
	h := make([]byte, headerBytes)
	copy(h, magic)
	binary.LittleEndian.PutUint32(h[8:], version)
	copy(h[12:], key.id[:])
	copy(h[28:], salt[:])
	return h
}

// Open implements vfs.FS.
func (e *FS) Open(name string) (vfs.File, error) { return e.open(name, e.FS.Open) }

// OpenReadWrite implements vfs.FS.
func (e *FS) OpenReadWrite(name string) (vfs.File, error) { return e.open(name, e.FS.OpenReadWrite) }

func (e *FS) open(name string, open func(string) (vfs.File, error)) (vfs.File, error) {
	f, err := open(name)
	if err != nil {
		return nil, err
	}
	h, err := readHeader(f)
	if err != nil || h == nil {
		if err != nil {
			_ = f.Close()
			return nil, fmt.Errorf("open %s: %w", name, err)
		}
		return f, nil
	}
	key := e.keys.find([idBytes]byte(h[12:]))
	if v := binary.LittleEndian.Uint32(h[8:]); v != version {
		err = fmt.Errorf("it is encrypted in version %d; this program reads version %d", v, version)
	} else if key == nil && e.SharedKeys() != nil {
		err = fmt.Errorf("%w %x with which it is encrypted; it is not in %s", ErrNoKey, h[12:12+idBytes], KeyFile)
	} else if key == nil {
		err = ErrForgotten
	}
	if err != nil {
		_ = f.Close()
		return nil, fmt.Errorf("open %s: %w", name, err)
	}
	return newFile(f, key, h)
}

// ErrForgotten is wrapped if FileKeys do not have the key of a file.
var ErrForgotten = errors.New("its key was deleted, because the file had data of somebody who was deleted; or these are the keys of another backup")

// ErrNoKey is wrapped if a file is from another data directory.
var ErrNoKey = errors.New("the data directory does not have the key")

// readHeader returns nil for a file that is not encrypted.
func readHeader(f vfs.File) ([]byte, error) {
	if f.Size() < headerBytes {
		return nil, nil
	}
	h := make([]byte, headerBytes)
	if n, err := f.ReadAt(h, 0); n < len(h) {
		return nil, err
	}
	if !bytes.HasPrefix(h, []byte(magic)) {
		return nil, nil
	}
	return h, nil
}

// Stat implements vfs.FS. The size is that of the plaintext.
func (e *FS) Stat(name string) (fs.FileInfo, error) {
	info, err := e.FS.Stat(name)
	if err != nil || !info.Mode().IsRegular() || info.Size() < headerBytes {
		return info, err
	}
	f, err := e.FS.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	if h, err := readHeader(f); err != nil || h == nil {
		return info, err
	}
	return plainInfo{info}, nil
}

// plainInfo describes an encrypted file.
type plainInfo struct{ fs.FileInfo }

func (i plainInfo) Size() int64 { return i.FileInfo.Size() - headerBytes }

// ReadDir implements vfs.FS.
func (e *FS) ReadDir(dir string) ([]fs.DirEntry, error) {
	entries, err := e.FS.ReadDir(dir)
	for i, inner := range entries {
		entries[i] = entry{inner, e, filepath.Join(dir, inner.Name())}
	}
	return entries, err
}

type entry struct {
	fs.DirEntry
	fs   *FS
	path string
}

func (d entry) Info() (fs.FileInfo, error) { return d.fs.Stat(d.path) }

// file is an encrypted file. A unit is a block of the cipher.
type file struct {
	vfs.File
	block cipher.Block

	mu sync.RWMutex // held while units change that a write covers only in part
	at int64        // offset of the next Write
}

func newFile(f vfs.File, key *dataKey, header []byte) (*file, error) {
	secret, err := hkdf.Key(sha256.New, key.secret[:], header[28:28+saltBytes], "spoor file", len(key.secret))
	if err != nil {
		return nil, fmt.Errorf("derive a key: %w", err)
	}
	block, err := aes.NewCipher(secret)
	if err != nil {
		return nil, fmt.Errorf("derive a key: %w", err)
	}
	return &file{File: f, block: block}, nil
}

// crypt encrypts or decrypts b in place, which begins at a unit. at is its offset in the plaintext.
func (f *file) crypt(b []byte, at int64) {
	for len(b) > 0 {
		piece := b[:min(len(b), pieceBytes)]
		var zeros [pieceBytes / unit / 64]uint64 // units that stay as they are
		hasZeros := false
		for i := 0; i+unit <= len(piece); i += unit {
			if binary.LittleEndian.Uint64(piece[i:])|binary.LittleEndian.Uint64(piece[i+8:]) == 0 {
				zeros[i/unit/64] |= 1 << (i / unit % 64)
				hasZeros = true
			}
		}
		var counter [unit]byte
		binary.BigEndian.PutUint64(counter[8:], uint64(at/unit))
		cipher.NewCTR(f.block, counter[:]).XORKeyStream(piece, piece)
		if hasZeros {
			for word, set := range zeros {
				for ; set != 0; set &= set - 1 {
					i := (word*64 + bits.TrailingZeros64(set)) * unit
					clear(piece[i : i+unit])
				}
			}
		}
		b = b[len(piece):]
		at += int64(len(piece))
	}
}

// Size implements vfs.File.
func (f *file) Size() int64 { return f.File.Size() - headerBytes }

// ReadAt implements vfs.File.
func (f *file) ReadAt(p []byte, off int64) (int, error) {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.readAt(p, off)
}

// readAt reads whole units, and copies the part that is asked for.
func (f *file) readAt(p []byte, off int64) (int, error) {
	if off < 0 {
		return 0, errors.New("negative offset")
	}
	before := int(off % unit)
	after := -(before + len(p)) & (unit - 1)
	if before+after == 0 {
		n, err := f.File.ReadAt(p, off+headerBytes)
		f.crypt(p[:n], off)
		return n, err
	}
	whole := make([]byte, before+len(p)+after)
	n, err := f.File.ReadAt(whole, off-int64(before)+headerBytes)
	f.crypt(whole[:n], off-int64(before))
	n = copy(p, whole[min(before, n):n])
	if n == len(p) {
		err = nil // the end of the file is behind what was asked for
	}
	return n, err
}

// WriteAt implements vfs.File.
func (f *file) WriteAt(p []byte, off int64) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if err := f.grow(off); err != nil {
		return 0, err
	}
	before := int(off % unit)
	end := off + int64(len(p))
	after := 0
	if size := f.Size(); end < size { // the rest of the last unit, as far as the file has it
		after = int(min(-end&(unit-1), size-end))
	}
	whole := make([]byte, before+len(p)+after)
	if before > 0 { // what is behind the end of the file is zero
		if _, err := f.readAt(whole[:before], off-int64(before)); err != nil && !errors.Is(err, io.EOF) {
			return 0, err
		}
	}
	if after > 0 {
		if n, err := f.readAt(whole[before+len(p):], end); n < after {
			return 0, err
		}
	}
	copy(whole[before:], p)
	f.crypt(whole, off-int64(before))
	n, err := f.File.WriteAt(whole, off-int64(before)+headerBytes)
	return max(0, min(n-before, len(p))), err
}

// grow prepares a file whose last unit is not whole for a write or length beyond it. What is between is zero. Whether a unit of zeros is
// encrypted depends on whether it is whole.
func (f *file) grow(to int64) error {
	size := f.Size()
	part := size % unit
	if part == 0 || to <= size {
		return nil
	}
	whole := make([]byte, unit)
	if n, err := f.readAt(whole[:part], size-part); n < int(part) {
		return err
	}
	whole = whole[:min(unit, to-(size-part))]
	f.crypt(whole, size-part)
	_, err := f.File.WriteAt(whole, size-part+headerBytes)
	return err
}

// Write implements vfs.File.
func (f *file) Write(p []byte) (int, error) {
	n, err := f.WriteAt(p, f.at)
	f.at += int64(n)
	return n, err
}

// Truncate implements vfs.File.
func (f *file) Truncate(size int64) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	part := size % unit
	if size > f.Size() {
		if err := f.grow(size); err != nil {
			return err
		}
		had := f.Size()
		if err := f.File.Truncate(size + headerBytes); err != nil || size-part < had || part == 0 {
			return err
		}
		zeros := make([]byte, part)
		f.crypt(zeros, size-part)
		_, err := f.File.WriteAt(zeros, size-part+headerBytes)
		return err
	}
	tail := make([]byte, part)
	if n, err := f.readAt(tail, size-part); n < int(part) {
		return err
	}
	if err := f.File.Truncate(size + headerBytes); err != nil || part == 0 {
		return err
	}
	f.crypt(tail, size-part)
	_, err := f.File.WriteAt(tail, size-part+headerBytes)
	return err
}
