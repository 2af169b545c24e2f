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
		strs := make([][]byte, PrefetchStrings)
		for i := range strs {
			strs[i] = make([]byte, 36)
		}
		for i := range size {
			binary.LittleEndian.PutUint64(strs[0], i)
			d.GetOrAdd(strs[0])
		}
		for _, prefetch := range []bool{false, true} {
			b.Run(fmt.Sprintf("ids=%d/prefetch=%v", size, prefetch), func(b *testing.B) {
				for i := 0; i < b.N; i += len(strs) {
					for _, str := range strs {
						binary.LittleEndian.PutUint64(str, rand.Uint64N(size))
					}
					if prefetch {
						d.Prefetch(strs)
					}
					for _, str := range strs {
						d.GetOrAdd(str)
					}
				}
			})
		}
	}
}
