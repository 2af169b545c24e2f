package records

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"spoor/engine/deadletter"
	"spoor/engine/event"
	"spoor/engine/person"
	"spoor/segment/batch"
)

func recordsOf(t *testing.T, list []byte) (records [][2]string) {
	require.NoError(t, Each(list, func(key, value []byte) { records = append(records, [2]string{string(key), string(value)}) }))
	return records
}

// TestTheFormatOfVersion1 pins what collectors write, because servers of other releases read it.
func TestTheFormatOfVersion1(t *testing.T) {
	at := time.Date(2026, 5, 1, 10, 0, 0, 0, time.UTC).UnixMicro()
	d := event.NewDecoder(event.DefaultLimits())
	for _, line := range []string{
		`{"eventId":"e1","eventName":"buy","userId":"u1","anonymousId":"a1","timestamp":"2026-05-01T09:59:59+02:00","properties":{"price":9.50,"to":{"city":"Köln"}}}`,
		`{"eventId":"e2","eventName":"view","userId":"u1","context":{}}`,
	} {
		_, rej := d.Add([]byte(line), "web", nil)
		require.Nil(t, rej)
	}
	list := AppendEvents(nil, d.Seal(at))
	leaf := func(path, text string) event.Leaf {
		return event.Leaf{Path: path, Kind: batch.KindString, Text: []byte(text)}
	}
	list = AppendIdentify(list, &person.IdentifyCall{
		UserID: []byte("u1"), AnonymousID: []byte("a1"), Time: at, Traits: []event.Leaf{leaf("plan", "pro"), leaf("address.city", "Köln")},
	})
	list = AppendIdentify(list, &person.IdentifyCall{UserID: []byte(`u"2`), Time: -at - 1, Traits: []event.Leaf{leaf("first", "x")}})
	list, err := AppendDeadLetter(list, &deadletter.Letter{
		ID: "e3", Name: "buy", Source: "web", Reason: "schema_violation", Message: "no price", Path: "properties.price", Version: 2, Received: at,
		Event: []byte(`{"eventId":"e3"}`),
	})
	require.NoError(t, err)
	require.Equal(t, [][2]string{
		{"a1", `{"eventId":"e1","userId":"u1","anonymousId":"a1","eventName":"buy","timestamp":"2026-05-01T09:59:59+02:00","properties":{"price":9.5,"to":{"city":"Köln"}},"receivedAt":"2026-05-01T10:00:00.000Z","source":"web"}`},
		{"u1", `{"eventId":"e2","userId":"u1","eventName":"view","timestamp":"2026-05-01T10:00:00.000Z","context":{},"receivedAt":"2026-05-01T10:00:00.000Z","source":"web"}`},
		{"a1", `{"type":"identify","userId":"u1","anonymousId":"a1","timestamp":"2026-05-01T10:00:00Z","traits":{"address":{"city":"Köln"},"plan":"pro"}}`},
		{`u"2`, `{"type":"identify","userId":"u\"2","once":true,"timestamp":"2026-05-01T10:00:00.000001Z","traits":{"first":"x"}}`},
		{"e3", `{"type":"dead_letter","eventId":"e3","eventName":"buy","source":"web","reason":"schema_violation","message":"no price","path":"properties.price","version":2,"receivedAt":"2026-05-01T10:00:00Z","event":{"eventId":"e3"}}`},
	}, recordsOf(t, list))
}

func TestADamagedListIsAnError(t *testing.T) {
	list := AppendIdentify(nil, &person.IdentifyCall{UserID: []byte("u1")})
	for n := 1; n < len(list); n++ {
		require.ErrorIs(t, Each(list[:n], func(_, _ []byte) {}), ErrList, "%d bytes", n)
	}
}

func TestOnlyDeadLettersAreReadAsSuch(t *testing.T) {
	for value, valid := range map[string]bool{`{"type":"dead_letter"}`: false, `{"type":"dead_letter","eventId":"e1","event":{}}`: true, `{"type":"dead_letter","eventId"`: false} {
		l, err := ReadDeadLetter([]byte(value))
		require.Equal(t, valid, err == nil && l != nil, value)
	}
	l, err := ReadDeadLetter([]byte(`{"type":"identify"}`))
	require.NoError(t, err)
	require.Nil(t, l)
}
