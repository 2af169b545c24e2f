package index

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"testing"
)

func BenchmarkLookupsWithPrefetch(b *testing.B) {
	for _, size := range []uint64{20_000, 4_000_000} {
		d := NewDirectory()
		texts := make([][]byte, PrefetchStrings)
		for i := range texts {
			texts[i] = make([]byte, 36)
		}
		for i := range size {
			binary.LittleEndian.PutUint64(texts[0], i)
			d.GetOrAdd(texts[0])
		}
		for _, prefetch := range []bool{false, true} {
			b.Run(fmt.Sprintf("ids=%d/prefetch=%v", size, prefetch), func(b *testing.B) {
				for i := 0; i < b.N; i += len(texts) {
					for _, text := range texts {
						binary.LittleEndian.PutUint64(text, rand.Uint64N(size))
					}
					if prefetch {
						d.Prefetch(texts)
					}
					for _, text := range texts {
						d.GetOrAdd(text)
					}
				}
			})
		}
	}
}
