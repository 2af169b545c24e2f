package ingest_test

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"spoor/engine/deadletter"
	"spoor/engine/event"
	"spoor/server/ingestion/ingest"
)

// picky is a Governor that turns events with the name "bad" into dead letters.
type picky struct{}

func (picky) Govern(d *event.Draft) event.Verdict {
	if string(d.Name()) != "bad" {
		return event.Verdict{}
	}
	return event.Verdict{Reject: &event.Reject{Code: "picky", Message: "it is bad"}, Keep: true, Path: "properties.n", Version: 3}
}

func withPicky() ingest.CollectorOptions {
	return ingest.CollectorOptions{Governor: func() event.Governor { return picky{} }}
}

// kept returns a store with the committed dead letters.
func (m *memory) kept(t testing.TB) *deadletter.Store {
	t.Helper()
	s := deadletter.New()
	for i, chunk := range m.chunks {
		_, err := s.Put(uint64(i+1), chunk)
		require.NoError(t, err)
	}
	return s
}

func TestARejectedEventIsADeadLetterBeforeTheResponse(t *testing.T) {
	m := &memory{}
	c := ingest.NewCollector(m, withPicky())
	defer c.Close()
	var wg sync.WaitGroup
	for w := range 16 {
		wg.Go(func() {
			for i := range 50 {
				var lines []string
				for k := range 5 {
					name := []string{"good", "bad"}[(i+k)%2]
					lines = append(lines, fmt.Sprintf(`{"eventId":"%d-%d-%d","eventName":%q,"userId":"u"}`, w, i, k, name))
				}
				r := ingest.NewRequest()
				r.Sender.Source = "web"
				if err := r.StoreBatch(c, []byte(strings.Join(lines, "\n"))); err != nil || r.Result.Accepted+len(r.Result.Rejected) != 5 || !r.Result.Rejected[0].DeadLetter || r.Result.Index == 0 {
					t.Errorf("%v: %d accepted, %v", err, r.Result.Accepted, r.Result.Rejected)
				}
				r.Release()
				r = ingest.NewRequest()
				if err := r.StoreEvent(c, fmt.Appendf(nil, `{"eventId":"one-%d-%d","eventName":"bad","userId":"u"}`, w, i)); err != nil || len(r.Result.Rejected) != 1 || !r.Result.Rejected[0].DeadLetter {
					t.Errorf("%v: %v", err, r.Result.Rejected)
				}
				r.Release()
			}
		})
	}
	wg.Wait()
	s := m.kept(t)
	n, _, _ := s.Len()
	require.Equal(t, 16*50*5/2+16*50, n)
	list, _, err := s.List(deadletter.Filter{Source: "web"}, "", 1, 1<<20)
	require.NoError(t, err)
	require.Equal(t, "picky", list[0].Reason)
	require.Equal(t, "it is bad", list[0].Message)
	require.Equal(t, "properties.n", list[0].Path)
	require.Equal(t, 3, list[0].Version)
	require.Contains(t, string(list[0].Event), `"timestamp":"`, "sent again it has its time")
	require.Less(t, len(m.chunks), n, "letters of many requests share an entry")
}

func TestADeadLetterWithoutAnEventIdGetsOne(t *testing.T) {
	m := &memory{}
	c := ingest.NewCollector(m, withPicky())
	defer c.Close()
	r := ingest.NewRequest()
	defer r.Release()
	require.NoError(t, r.StoreEvent(c, []byte(`{"eventName":"bad","userId":"u"}`)))
	list, _, err := m.kept(t).List(deadletter.Filter{}, "", 10, 1<<20)
	require.NoError(t, err)
	require.Len(t, list, 1)
	require.Len(t, list[0].ID, 36)
	require.Contains(t, string(list[0].Event), list[0].ID)
}

func TestIfDeadLettersFailTheRequestFails(t *testing.T) {
	m := &memory{err: errors.New("no disk")}
	c := ingest.NewCollector(m, withPicky())
	defer c.Close()
	r := ingest.NewRequest()
	defer r.Release()
	require.ErrorContains(t, r.StoreEvent(c, []byte(`{"eventName":"bad","userId":"u"}`)), "no disk")
	require.ErrorContains(t, r.StoreBatch(c, []byte(`[{"eventName":"bad","userId":"u"}]`)), "no disk")
}

func TestLargeDeadLettersAreSplitAndHugeOnesDropped(t *testing.T) {
	m := &memory{}
	c := ingest.NewCollector(m, withPicky())
	defer c.Close()
	bad := func(size int) string {
		var props []string
		for i := range size / 50_000 {
			props = append(props, fmt.Sprintf(`"p%d":"%s"`, i, strings.Repeat("x", 50_000)))
		}
		return `{"eventName":"bad","userId":"u","properties":{` + strings.Join(props, ",") + `}}`
	}
	r := ingest.NewRequest()
	defer r.Release()
	require.NoError(t, r.StoreBatch(c, []byte(strings.Repeat(bad(200_000)+"\n", 20))))
	require.Len(t, r.Result.Rejected, 20)
	for _, chunk := range m.chunks {
		require.Less(t, len(chunk), 1<<20)
	}
	n, _, _ := m.kept(t).Len()
	require.Equal(t, 20, n)

	escaped := `{"eventName":"bad","userId":"u","properties":{`
	for i := range 4 { // two bytes that are written as six
		escaped += fmt.Sprintf(`"p%d":"%s",`, i, strings.Repeat(`\b`, 60_000))
	}
	require.NoError(t, r.StoreEvent(c, []byte(escaped+`"z":1}}`)))
	require.Len(t, r.Result.Rejected, 1)
	require.False(t, r.Result.Rejected[0].DeadLetter)
}

func TestATooLongLineIsNotADeadLetter(t *testing.T) {
	m := &memory{}
	opts := withPicky()
	opts.Limits = event.DefaultLimits()
	opts.Limits.EventBytes = 100
	c := ingest.NewCollector(m, opts)
	defer c.Close()
	r := ingest.NewRequest()
	defer r.Release()
	require.NoError(t, r.StoreBatch(c, []byte(`{"eventName":"bad","userId":"u"}`+"\n"+`{"eventName":"bad","userId":"`+strings.Repeat("u", 200)+`"}`)))
	require.Len(t, r.Result.Rejected, 2)
	require.True(t, r.Result.Rejected[0].DeadLetter)
	require.False(t, r.Result.Rejected[1].DeadLetter)
}

func TestRowsRefusedByTheLogCanBecomeDeadLetters(t *testing.T) {
	m := &memory{refuse: map[string]bool{"u1": true}, keep: true}
	c := ingest.NewCollector(m, ingest.CollectorOptions{})
	defer c.Close()
	long := strings.Repeat("x", 300)
	for name, count := range map[string]int{"short": 10, "long": 5000} {
		t.Run(name, func(t *testing.T) {
			var body strings.Builder
			for i := range count {
				fmt.Fprintf(&body, "{\"eventId\":\"%s%d\",\"eventName\":\"home\",\"userId\":\"u%d\",\"properties\":{\"text\":%q}}\n", name, i, i%5, long)
			}
			m.chunks, m.noRoom = nil, nil
			r := ingest.NewRequest()
			defer r.Release()
			require.NoError(t, r.StoreBatch(c, []byte(body.String())))
			require.Equal(t, count-count/5, r.Result.Accepted)
			require.Len(t, r.Result.Rejected, count/5)
			for i, x := range r.Result.Rejected {
				require.Equal(t, 5*i+1, x.Index)
				require.True(t, x.DeadLetter)
			}
			var kept []byte
			for _, chunk := range m.chunks {
				require.Less(t, len(chunk), 1<<20)
				kept = append(kept, chunk...)
			}
			require.Equal(t, count/5, strings.Count(string(kept), "person_erased"))

			m.noRoom = errors.New("no room")
			require.ErrorIs(t, r.StoreBatch(c, []byte(body.String())), ingest.ErrPartly)
			require.NoError(t, r.StoreBatch(c, []byte(line(2))), "who has nothing refused is not told of it")
		})
	}
}
