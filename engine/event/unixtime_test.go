package event

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestUnixTimesOfEventsAreStoredAsTheTimeThatTheyMean(t *testing.T) {
	for sent, want := range map[string]string{
		`1795867200`: `"2026-11-28T12:00:00Z"`, `"1795867200"`: `"2026-11-28T12:00:00Z"`, `1795867200.25`: `"2026-11-28T12:00:00.250Z"`,
		`1795867200123456`: `"2026-11-28T12:00:00.123456Z"`, `1795867200123`: `1795867200123`,
	} {
		got := roundTrip(t, NewDecoder(DefaultLimits()), with(`"timestamp":`+sent))
		sameJSON(t, with(`"timestamp":`+want), got)
	}
}

// Earlier versions stored Unix seconds as milliseconds, in January 1970.
func TestEveryStoredTimeIsWrittenSoThatItIsReadBack(t *testing.T) {
	for micros, want := range map[int64]string{
		1_777_629_600_000: `"1970-01-21T13:47:09.600Z"`, 0: `0`, -1000: `"1969-12-31T23:59:59.999Z"`,
		1_777_629_600_000_000: `1777629600000`, 100_000_000_000_000: `100000000000`, -2_000_000_000_000_000: `-2000000000000`,
	} {
		text := AppendJSON(nil, &Row{ID: []byte("a"), UserID: []byte("u"), Name: []byte("n"), Time: micros, Shape: []byte("i")})
		require.Equal(t, `{"eventId":"a","userId":"u","eventName":"n","timestamp":`+want+`}`, string(text))
		d := NewDecoder(DefaultLimits())
		_, rejected := d.Add(text, "", nil)
		require.Nil(t, rejected)
		require.Equal(t, micros, RowOf(d.Seal(0), 0).Time)
	}
}
