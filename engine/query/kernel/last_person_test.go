package kernel

import (
	"testing"

	"github.com/stretchr/testify/require"

	"spoor/segment"
)

// The guards of a list look like keys of the last person.
func TestAFunnelCountsTheLastPerson(t *testing.T) {
	for _, person := range []uint32{0, segment.MaxPersons - 2, segment.MaxPersons - 1} {
		at := func(day int32) []uint64 {
			return []uint64{segment.Key(person, int64(day+1)*segment.MicrosPerDay-1, day)}
		}
		var f Funnel
		f.Reset(2, 7*segment.MicrosPerDay, person, person+1, false)
		f.Begin(1, at(1), nil)
		f.Step(1, nil)
		f.End()
		f.Begin(2, nil, nil)
		f.Step(1, at(2))
		f.End()
		require.Equal(t, 1, f.carried[1].users, "person %d", person)
	}
}
