// Package frame puts checksums around the content of files. It has three formats: Wrap for a small binary file, WrapLine for a
// small file that operators can read, and Journal for a file that grows with each checkpoint.
package frame

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// A frame:
//
//	magic, 8 bytes | version u32 | length u32 | CRC32C of the body u32 | body
const headBytes = 20

// Wrap returns a frame with a body.
func Wrap(magic string, version uint32, body []byte) []byte {
	b := append(make([]byte, 0, headBytes+len(body)), magic...)
	b = binary.LittleEndian.AppendUint32(b, version)
	b = binary.LittleEndian.AppendUint32(b, uint32(len(body)))
	b = binary.LittleEndian.AppendUint32(b, crc32.Checksum(body, castagnoli))
	return append(b, body...)
}

// A VersionError says that another version of the program wrote a file.
type VersionError struct{ Found, Known uint32 }

func (e *VersionError) Error() string {
	return fmt.Sprintf("the file has version %d; this program reads version %d", e.Found, e.Known)
}

// Unwrap returns the body of a frame, or an error that describes what is wrong with it.
func Unwrap(b []byte, magic string, version uint32) (body []byte, err error) {
	if len(b) < headBytes || string(b[:8]) != magic {
		return nil, fmt.Errorf("the file does not start with %s", magic)
	}
	if v := binary.LittleEndian.Uint32(b[8:]); v != version {
		return nil, &VersionError{v, version}
	}
	body = b[headBytes:]
	if n := binary.LittleEndian.Uint32(b[12:]); int(n) != len(body) ||
		binary.LittleEndian.Uint32(b[16:]) != crc32.Checksum(body, castagnoli) {
		return nil, fmt.Errorf("the length or the checksum of %d bytes is wrong", len(body))
	}
	return body, nil
}

// WrapLine returns the checksum of a line in hexadecimal, a space, and the line.
func WrapLine(line []byte) []byte {
	return append(fmt.Appendf(nil, "%08x ", crc32.Checksum(line, castagnoli)), line...)
}

// UnwrapLine returns the line of WrapLine. ok is false if it is corrupt.
func UnwrapLine(b []byte) (line []byte, ok bool) {
	_, line, _ = bytes.Cut(b, []byte(" "))
	return line, bytes.Equal(b, WrapLine(line))
}
