package encoding

import (
	"encoding/binary"
	"slices"

	"github.com/klauspost/compress/zstd"
)

// Encoding of a string lane of n byte strings:
//
//	| integer lane of n lengths | kind u8 | uvarint stored bytes | bytes, zstd when kind is stringZstd |
const (
	stringRaw  = 0
	stringZstd = 1
)

// minCompress is the minimum size for compression. Smaller strings do not save the frame header.
const minCompress = 128

// MaxStringBytes is the maximum size of a string lane in bytes, before and after decompression.
const MaxStringBytes = 1 << 30

// windowBytes is how far back the compressor looks. It holds twice as much, and the strings of a block are seldom longer.
const windowBytes = 1 << 20

// Compressor compresses and decompresses. Only one goroutine at a time may compress; decompression
// is safe for concurrent use.
type Compressor struct {
	enc    *zstd.Encoder
	dec    *zstd.Decoder
	packed []byte
}

// NewCompressor returns a Compressor that refuses to decompress more than MaxStringBytes bytes.
func NewCompressor() *Compressor {
	enc, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithEncoderLevel(zstd.SpeedDefault),
		zstd.WithEncoderCRC(false), zstd.WithWindowSize(windowBytes))
	if err != nil {
		panic(err) // the options are constant
	}
	dec, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(0), zstd.WithDecoderMaxMemory(MaxStringBytes))
	if err != nil {
		panic(err)
	}
	return &Compressor{enc: enc, dec: dec}
}

// AppendStrings appends strings given by their lengths and concatenated bytes.
func (c *Compressor) AppendStrings(dst []byte, lengths []uint32, bytes []byte) []byte {
	dst = AppendLane(dst, lengths, true)
	return c.AppendBlob(dst, bytes)
}

// AppendBlob appends bytes, compressed if that saves at least an eighth.
func (c *Compressor) AppendBlob(dst, bytes []byte) []byte {
	if len(bytes) >= minCompress {
		worthwhile := len(bytes) - len(bytes)/8
		c.packed = c.enc.EncodeAll(bytes, slices.Grow(c.packed[:0], worthwhile))
		if len(c.packed) < worthwhile {
			dst = append(dst, stringZstd)
			dst = binary.AppendUvarint(dst, uint64(len(c.packed)))
			return append(dst, c.packed...)
		}
	}
	dst = append(dst, stringRaw)
	dst = binary.AppendUvarint(dst, uint64(len(bytes)))
	return append(dst, bytes...)
}

// ReadStrings reads n strings. offsets has n+1 elements. The bytes may share memory with the input.
func (c *Compressor) ReadStrings(l *Lane, n int) (offsets []uint32, bytes []byte, err error) {
	offsets = make([]uint32, n+1)
	if err := ReadInts(l, offsets[1:]); err != nil {
		return nil, nil, err
	}
	bytes, err = c.ReadBlob(l)
	if err != nil {
		return nil, nil, err
	}
	total := uint64(0)
	for i, length := range offsets[1:] {
		total += uint64(length)
		if total > uint64(len(bytes)) {
			l.fail()
			return nil, nil, l.err
		}
		offsets[i+1] = uint32(total)
	}
	if total != uint64(len(bytes)) {
		l.fail()
		return nil, nil, l.err
	}
	return offsets, bytes, nil
}

// ReadBlob reads what AppendBlob appended.
func (c *Compressor) ReadBlob(l *Lane) ([]byte, error) {
	kind := l.Byte()
	n := l.Count(MaxStringBytes)
	stored := l.Bytes(n)
	if l.err != nil {
		return nil, l.err
	}
	switch kind {
	case stringRaw:
		return stored, nil
	case stringZstd:
		bytes, err := c.dec.DecodeAll(stored, nil)
		if err != nil {
			l.fail()
			return nil, l.err
		}
		return bytes, nil
	}
	l.fail()
	return nil, l.err
}
