package engine

import (
	"fmt"
	"testing"

	"spoor/engine/event"
	"spoor/engine/person"

	"spoor/segment/batch"
)

// BenchmarkWhatChangesInPlace sums a million persons with one trait each: Apply waits as long.
func BenchmarkWhatChangesInPlace(b *testing.B) {
	const persons = 1 << 20
	x, t := person.NewGraph(make([]byte, 16)), person.NewTraitStore()
	x.Lock()
	t.At(1)
	for i := range persons {
		p, _, _ := x.Observe(nil, fmt.Appendf(nil, "user-%d", i), nil)
		t.Set(nil, p, 1, i, []event.Leaf{{Path: "plan", Kind: batch.KindString, Text: []byte("pro")}})
	}
	x.Unlock()
	b.Run("persons", func(b *testing.B) {
		for b.Loop() {
			hashPersons(x)
		}
	})
	b.Run("traits", func(b *testing.B) {
		for b.Loop() {
			hashTraits(t)
		}
	})
}
