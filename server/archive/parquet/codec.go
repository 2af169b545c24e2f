package parquet

import (
	"sync"

	"github.com/klauspost/compress/zstd"
	parquetzstd "github.com/parquet-go/parquet-go/compress/zstd"
)

// codec compresses the pages of all files. The library's own would take 16 MB for each open file and processor.
var codec = &pageCodec{}

// pageCodec is zstd that looks back no further than two pages are long. It is safe for concurrent use.
type pageCodec struct {
	parquetzstd.Codec
	encoders sync.Pool // of *zstd.Encoder
}

// Encode implements compress.Codec.
func (c *pageCodec) Encode(dst, src []byte) (_ []byte, err error) {
	e, ok := c.encoders.Get().(*zstd.Encoder)
	if !ok {
		e, err = zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(2*pageBytes), zstd.WithLowerEncoderMem(true),
			zstd.WithZeroFrames(true), zstd.WithEncoderCRC(false))
		if err != nil {
			return nil, err
		}
	}
	defer c.encoders.Put(e)
	return e.EncodeAll(src, dst[:0]), nil
}
