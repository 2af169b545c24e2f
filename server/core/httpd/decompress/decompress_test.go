package decompress_test

import (
	"bytes"
	"errors"
	"io"
	"math/rand"
	"runtime"
	"testing"
	"time"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"

	"spoor/server/core/httpd/decompress"
)

func gzipped(t testing.TB, b []byte) []byte {
	var out bytes.Buffer
	w, err := gzip.NewWriterLevel(&out, gzip.BestSpeed)
	require.NoError(t, err)
	_, err = w.Write(b)
	require.NoError(t, err)
	require.NoError(t, w.Close())
	return out.Bytes()
}

func zstded(t testing.TB, b []byte, opts ...zstd.EOption) []byte {
	w, err := zstd.NewWriter(nil, opts...)
	require.NoError(t, err)
	defer w.Close()
	return w.EncodeAll(b, nil)
}

func free(int) error { return nil }

const limit = 4 << 20

// text returns random text that compresses to about half its size.
func text(n int) []byte {
	r := rand.New(rand.NewSource(1))
	b := make([]byte, n)
	for i := range b {
		b[i] = "0123456789abcdef"[r.Intn(16)]
	}
	return b
}

func TestCompressedBodiesAreRestored(t *testing.T) {
	p := decompress.NewDecompressor()
	defer p.Close()
	for _, size := range []int{0, 1, 100, 256 << 10, 1<<20 + 7, limit} {
		want := text(size)
		for coding, packed := range map[decompress.Encoding][]byte{decompress.Gzip: gzipped(t, want), decompress.Zstd: zstded(t, want)} {
			if size > 0 {
				require.Equal(t, coding, decompress.DetectEncoding(packed))
			}
			got, err := p.Append([]byte("before"), packed, coding, limit, free)
			require.NoError(t, err)
			require.True(t, bytes.Equal(append([]byte("before"), want...), got), "%d bytes", size)
		}
	}
}

func TestEveryCutAndFlippedByteIsDetectedOrHarmless(t *testing.T) {
	p := decompress.NewDecompressor()
	defer p.Close()
	want := text(300)
	for coding, packed := range map[decompress.Encoding][]byte{decompress.Gzip: gzipped(t, want), decompress.Zstd: zstded(t, want)} {
		for cut := range len(packed) {
			_, err := p.Append(nil, packed[:cut], coding, limit, free)
			require.ErrorIs(t, err, decompress.ErrCorrupt, "coding %d cut at %d", coding, cut)
		}
		for i := range packed {
			for bit := range 8 {
				bad := bytes.Clone(packed)
				bad[i] ^= 1 << bit
				got, err := p.Append(nil, bad, coding, limit, free)
				if err == nil { // a time stamp or a flag of the header
					require.True(t, bytes.Equal(want, got), "coding %d, byte %d, bit %d", coding, i, bit)
				}
			}
		}
		_, err := p.Append(nil, append(bytes.Clone(packed), "more"...), coding, limit, free)
		require.ErrorIs(t, err, decompress.ErrCorrupt)
	}
}

func TestDecompressionBombsStopAtTheLimit(t *testing.T) {
	p := decompress.NewDecompressor()
	defer p.Close()
	zeros := make([]byte, 64<<20)
	bombs := map[string]struct {
		coding decompress.Encoding
		packed []byte
	}{
		"gzip":           {decompress.Gzip, gzipped(t, zeros)},
		"zstd":           {decompress.Zstd, zstded(t, zeros)},
		"gzip in pieces": {decompress.Gzip, bytes.Repeat(gzipped(t, nil), 100_000)},
	}
	zeros = nil
	for name, b := range bombs {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		begin := time.Now()
		got, err := p.Append(nil, b.packed, b.coding, limit, free)
		runtime.ReadMemStats(&after)
		require.True(t, errors.Is(err, decompress.ErrTooLarge) || errors.Is(err, decompress.ErrRatio), "%s: %v", name, err)
		require.Empty(t, got)
		require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(16<<20), name)
		require.Less(t, time.Since(begin), time.Second, name)
	}
}

func TestASuspiciousRatioIsRefused(t *testing.T) {
	p := decompress.NewDecompressor()
	defer p.Close()
	_, err := p.Append(nil, gzipped(t, make([]byte, 3<<20)), decompress.Gzip, limit, free)
	require.ErrorIs(t, err, decompress.ErrRatio)
	_, err = p.Append(nil, gzipped(t, make([]byte, 1<<20)), decompress.Gzip, limit, free)
	require.NoError(t, err, "small bodies may be as repetitive as they like")
}

func TestATooLargeZstdWindowIsRefused(t *testing.T) {
	p := decompress.NewDecompressor()
	defer p.Close()
	var packed bytes.Buffer
	w, err := zstd.NewWriter(&packed, zstd.WithWindowSize(64<<20), zstd.WithSingleSegment(false))
	require.NoError(t, err)
	_, err = w.Write(text(9 << 20)) // as a stream: the frame does not say how large it is
	require.NoError(t, err)
	require.NoError(t, w.Close())
	_, err = p.Append(nil, packed.Bytes(), decompress.Zstd, 16<<20, free)
	require.ErrorIs(t, err, decompress.ErrTooLarge)
}

func TestAHugeSkippableFrameNeedsNoMemory(t *testing.T) {
	p := decompress.NewDecompressor()
	defer p.Close()
	frame := []byte{0x50, 0x2a, 0x4d, 0x18, 0xff, 0xff, 0xff, 0xff, 1, 2, 3}
	_, err := p.Append(nil, frame, decompress.Zstd, limit, free)
	require.ErrorIs(t, err, decompress.ErrCorrupt)
}

func TestMemoryIsReservedAndCanBeRefused(t *testing.T) {
	p := decompress.NewDecompressor()
	defer p.Close()
	asked := 0
	full := errors.New("full")
	_, err := p.Append(nil, gzipped(t, text(2<<20)), decompress.Gzip, limit, func(n int) error {
		if asked += n; asked > 1<<20 {
			return full
		}
		return nil
	})
	require.ErrorIs(t, err, full)
	require.LessOrEqual(t, asked, 3<<20)
}

func FuzzInflate(f *testing.F) {
	f.Add(gzipped(f, []byte("hello")), true)
	f.Add(zstded(f, []byte("hello")), false)
	p := decompress.NewDecompressor()
	f.Fuzz(func(t *testing.T, packed []byte, isGzip bool) {
		coding := decompress.Zstd
		if isGzip {
			coding = decompress.Gzip
		}
		got, err := p.Append(nil, packed, coding, 1<<20, free)
		if err != nil || !isGzip || len(packed) == 0 {
			return
		}
		r, err := gzip.NewReader(bytes.NewReader(packed))
		require.NoError(t, err)
		want, err := io.ReadAll(r)
		require.NoError(t, err)
		require.True(t, bytes.Equal(want, got))
	})
}
