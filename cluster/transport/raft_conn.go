package transport

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"
)

// Limits of a message of the Raft library, which has none of its own.
const (
	// MaxRaftMessageBytes allows for a batch of the largest entries.
	MaxRaftMessageBytes = 100 << 20
	// MaxRaftValueBytes allows for the largest entry.
	MaxRaftValueBytes = 2 << 20
	// maxRaftValues limits the names and values in a message. An entry has 13.
	maxRaftValues = 8192
	// maxSnapshotBytes limits a snapshot, and the request before it. A snapshot has no data, only an index.
	maxSnapshotBytes = 1 << 20
	// receiveTimeout is how long the rest of a request may take after its first byte. The sender gives up earlier.
	receiveTimeout = 3 * rpcTimeout
)

// installSnapshot is the first byte of a request that a snapshot follows.
const installSnapshot = 2

var errMalformed = errors.New("malformed Raft message")

// raftConn passes on what another node sends to the Raft library, as long as it is within the limits.
//
//	request:  1 byte for its type | one MessagePack value | only for installSnapshot: as many bytes as its Size says
//	response: two MessagePack values
//
// The library allocates what a length promises, and reads a snapshot in its main loop, where a silent sender would stop the node.
// So raftConn checks each length before the library sees it, and receives a snapshot completely first.
type raftConn struct {
	net.Conn
	in       *bufio.Reader
	requests bool // whether the other node sends requests or responses

	snapshot bytes.Buffer // checked, and not read yet
	checked  int          // bytes of in that are checked

	// Of the current message:
	missing int // values that have not begun
	values  int // all values announced so far
	bytes   int
}

func newRaftConn(c net.Conn) *raftConn { return &raftConn{Conn: c, in: bufio.NewReader(c)} }

// Read implements net.Conn.
func (c *raftConn) Read(b []byte) (int, error) {
	if c.checked == 0 && c.snapshot.Len() == 0 {
		if err := c.check(); err != nil {
			return 0, err
		}
	}
	if c.snapshot.Len() > 0 {
		return c.snapshot.Read(b)
	}
	n, err := c.in.Read(b[:min(len(b), c.checked)])
	c.checked -= n
	return n, err
}

// check makes more bytes available to Read.
func (c *raftConn) check() (err error) {
	if c.missing == 0 {
		c.missing, c.values, c.bytes = 1, 1, 0
		if c.requests {
			return c.beginRequest()
		}
	}
	c.checked, err = c.nextValue()
	return err
}

func (c *raftConn) beginRequest() error {
	if err := c.SetReadDeadline(time.Time{}); err != nil {
		return err
	}
	kind, err := c.in.Peek(1)
	if err != nil {
		return err
	}
	if err := c.SetReadDeadline(time.Now().Add(receiveTimeout)); err != nil {
		return err
	}
	if kind[0] == installSnapshot {
		return c.receiveSnapshot()
	}
	c.checked = 1
	return nil
}

func (c *raftConn) receiveSnapshot() error {
	var whole bytes.Buffer
	if _, err := io.CopyN(&whole, c.in, 1); err != nil {
		return err
	}
	for c.missing > 0 {
		size, err := c.nextValue()
		if err != nil {
			return err
		}
		if c.bytes > maxSnapshotBytes {
			return fmt.Errorf("%w: the request for a snapshot has more than %d bytes", errMalformed, maxSnapshotBytes)
		}
		if _, err := io.CopyN(&whole, c.in, int64(size)); err != nil {
			return err
		}
	}
	var request raft.InstallSnapshotRequest
	if err := decode(whole.Bytes()[1:], &request); err != nil {
		return fmt.Errorf("%w: %w", errMalformed, err)
	}
	if request.Size < 0 || request.Size > maxSnapshotBytes {
		return fmt.Errorf("%w: a snapshot of %d bytes, the limit is %d", errMalformed, request.Size, maxSnapshotBytes)
	}
	if _, err := io.CopyN(&whole, c.in, request.Size); err != nil {
		return err
	}
	c.snapshot = whole
	return nil
}

func decode(b []byte, v any) error {
	return codec.NewDecoderBytes(b, &codec.MsgpackHandle{}).Decode(v)
}

// nextValue returns the size of the next value, without the values in it. It does not consume it.
func (c *raftConn) nextValue() (int, error) {
	size, inner, err := peekValue(c.in)
	switch {
	case err != nil:
		return 0, err
	case size > MaxRaftValueBytes:
		return 0, fmt.Errorf("%w: a value of %d bytes, the limit is %d", errMalformed, size, MaxRaftValueBytes)
	case int64(c.bytes)+size > MaxRaftMessageBytes:
		return 0, fmt.Errorf("%w: more than %d bytes", errMalformed, MaxRaftMessageBytes)
	case int64(c.values)+inner > maxRaftValues:
		return 0, fmt.Errorf("%w: more than %d values", errMalformed, maxRaftValues)
	}
	c.bytes += int(size)
	c.values += int(inner)
	c.missing += int(inner) - 1
	return int(size), nil
}

// peekValue returns the size of the next MessagePack value, and the number of values that follow as its content.
// See https://github.com/msgpack/msgpack/blob/master/spec.md#formats.
func peekValue(in *bufio.Reader) (size, inner int64, err error) {
	first, err := in.Peek(1)
	if err != nil {
		return 0, 0, err
	}
	switch format := first[0]; {
	case format <= 0x7f, format >= 0xe0, format == 0xc0, format == 0xc2, format == 0xc3: // fixint, nil, false, true
		return 1, 0, nil
	case format <= 0x8f: // fixmap
		return 1, 2 * int64(format&0x0f), nil
	case format <= 0x9f: // fixarray
		return 1, int64(format & 0x0f), nil
	case format <= 0xbf: // fixstr
		return 1 + int64(format&0x1f), 0, nil
	case format == 0xc1:
		return 0, 0, fmt.Errorf("%w: no value begins with 0xc1", errMalformed)
	case format <= 0xc6: // bin
		head, length, err := peekLength(in, 1<<(format-0xc4))
		return head + length, 0, err
	case format <= 0xc9: // ext, with a byte for its type
		head, length, err := peekLength(in, 1<<(format-0xc7))
		return head + 1 + length, 0, err
	case format <= 0xcb: // float
		return 1 + 4<<(format-0xca), 0, nil
	case format <= 0xd3: // uint, int
		return 1 + 1<<(format&3), 0, nil
	case format <= 0xd8: // fixext
		return 2 + 1<<(format-0xd4), 0, nil
	case format <= 0xdb: // str
		head, length, err := peekLength(in, 1<<(format-0xd9))
		return head + length, 0, err
	case format <= 0xdd: // array
		return peekLength(in, 2<<(format-0xdc))
	default: // map
		head, length, err := peekLength(in, 2<<(format-0xde))
		return head, 2 * length, err
	}
}

// peekLength returns the number that follows the first byte of a value, and the size of both.
func peekLength(in *bufio.Reader, lengthBytes int) (head, length int64, err error) {
	b, err := in.Peek(1 + lengthBytes)
	if err != nil {
		return 0, 0, err
	}
	for _, digit := range b[1:] {
		length = length<<8 | int64(digit)
	}
	return int64(len(b)), length, nil
}
