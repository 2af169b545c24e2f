package server_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"math"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	"github.com/klauspost/compress/s2"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protowire"

	"spoor/engine/query"
	"spoor/server"
	"spoor/server/analytics/metrics"
	"spoor/server/analytics/queries"
	"spoor/server/core/docstore"
	"spoor/server/core/store"
)

// prometheus takes remote writes as Prometheus does: it refuses a whole request if a sample is not newer than the last one
// of its series, unless that is the same.
type prometheus struct {
	t       *testing.T
	samples map[string]map[int64]float64 // by series and time
	latest  map[string]int64
	down    bool
}

// fields calls f with each field of a protobuf message.
func (p *prometheus) fields(message []byte, f func(field protowire.Number, bytes []byte, number uint64)) {
	for len(message) > 0 {
		field, kind, n := protowire.ConsumeTag(message)
		require.Positive(p.t, n)
		message = message[n:]
		var bytes []byte
		var number uint64
		switch kind {
		case protowire.BytesType:
			bytes, n = protowire.ConsumeBytes(message)
		case protowire.VarintType:
			number, n = protowire.ConsumeVarint(message)
		case protowire.Fixed64Type:
			number, n = protowire.ConsumeFixed64(message)
		default:
			p.t.Fatalf("unknown wire type %d", kind)
		}
		require.Positive(p.t, n)
		message = message[n:]
		f(field, bytes, number)
	}
}

func (p *prometheus) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if p.down {
		w.WriteHeader(http.StatusServiceUnavailable)
		return
	}
	require.Equal(p.t, "Bearer secret", r.Header.Get("Authorization"))
	require.Equal(p.t, []string{"application/x-protobuf", "snappy"}, []string{r.Header.Get("Content-Type"), r.Header.Get("Content-Encoding")})
	compressed, err := io.ReadAll(r.Body)
	require.NoError(p.t, err)
	request, err := s2.Decode(nil, compressed)
	require.NoError(p.t, err)
	var accept []func()
	isRefused := false
	p.fields(request, func(_ protowire.Number, timeSeries []byte, _ uint64) {
		series := ""
		latest := int64(0)
		p.fields(timeSeries, func(field protowire.Number, message []byte, _ uint64) {
			if field == 1 {
				p.fields(message, func(_ protowire.Number, text []byte, _ uint64) { series += string(text) + " " })
				latest = p.latest[series]
				return
			}
			var value float64
			var at int64
			p.fields(message, func(field protowire.Number, _ []byte, number uint64) {
				if field == 1 {
					value = math.Float64frombits(number)
				} else {
					at = int64(number)
				}
			})
			isSame := at == latest && p.samples[series][at] == value
			isRefused = isRefused || at <= latest && !isSame
			latest = at
			accept = append(accept, func() {
				if p.samples[series] == nil {
					p.samples[series] = map[int64]float64{}
				}
				p.samples[series][at] = value
				p.latest[series] = at
			})
		})
	})
	if isRefused {
		w.WriteHeader(http.StatusConflict) // as Thanos does; Prometheus itself answers 400
		return
	}
	for _, f := range accept {
		f()
	}
}

// forgetful returns documents whose leader sometimes ends before it has stored a position.
func forgetful(s *store.Store, random *rand.Rand) *docstore.Store {
	return docstore.New(s.DB, func(ctx context.Context, change docstore.Change) (uint64, error) {
		if random.IntN(3) == 0 {
			return 0, errors.New("the leader ended")
		}
		_, index, err := s.Propose(ctx, change.Entry())
		return index, err
	})
}

func TestRemoteWriteHasEachWindowOnceWhateverHappensToLeaders(t *testing.T) {
	var c clock
	c.set("10:00:00")
	n := start(t, server.Options{Now: c.now})
	require.Equal(t, 200, n.do("PUT", "/api/metrics/orders", []byte(`{"query":"trend count of purchase by region every 1m"}`)).status)
	p := &prometheus{t: t, samples: map[string]map[int64]float64{}, latest: map[string]int64{}}
	receiver := httptest.NewServer(p)
	defer receiver.Close()
	random := rand.New(rand.NewPCG(22, 1))
	want := map[int64]float64{c.now().UnixMilli(): 0}
	for minute := range 60 {
		at := fmt.Sprintf("10:%02d:30", minute)
		c.set(at)
		orders := 1 + random.IntN(3)
		for i := range orders {
			n.buy(fmt.Sprint(minute, "-", i), at, "eu")
		}
		want[c.now().Truncate(time.Minute).Add(time.Minute).UnixMilli()] = float64(orders)
		p.down = random.IntN(4) == 0
		leader := metrics.New(forgetful(n.store, random), queries.NewRunner(n.store, query.DefaultLimits())).NewRemoteWriter(metrics.RemoteOptions{
			Remote: metrics.Remote{URL: receiver.URL, Token: "secret"}, Project: "shop", Log: slog.New(slog.DiscardHandler), Now: c.now,
		})
		for range random.IntN(3) {
			_ = leader.SendDue(t.Context())
		}
	}
	c.set("11:01:00")
	p.down = false
	leader := metrics.New(n.store.Documents, queries.NewRunner(n.store, query.DefaultLimits())).NewRemoteWriter(metrics.RemoteOptions{
		Remote: metrics.Remote{URL: receiver.URL, Token: "secret"}, Project: "shop", Log: slog.New(slog.DiscardHandler), Now: c.now,
	})
	require.NoError(t, leader.SendDue(t.Context()))
	got := p.samples["__name__ orders project shop region eu "]
	for at := range want { // but those before the first one that was final when a leader could send
		if at < slices.Min(slices.Collect(maps.Keys(got))) {
			delete(want, at)
		}
	}
	require.Greater(t, len(want), 50)
	require.Equal(t, want, got)
}
