package governance

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"spoor/engine/event"
	"spoor/server/core/api"
	"spoor/server/core/docstore/docstoretest"
)

func call(name string, args map[string]string, body string) *api.Request {
	return &api.Request{Context: context.Background(), Reading: context.Background(), Name: name, Arg: func(n string) string { return args[n] }, Body: []byte(body), Limits: event.DefaultLimits()}
}

func decoder(p *Pipeline) *event.Decoder {
	d := event.NewDecoder(event.DefaultLimits())
	d.Govern(p.Governor())
	d.SetOrigin(event.Origin{ReceivedAt: 1.78e15, Address: netip.MustParseAddr("203.0.113.9"), UserAgent: "curl/8"})
	return d
}

func noID() [16]byte { return [16]byte{15: 1} }

// TestNoPersonalDataThatWasPlantedIsInABatchOrADeadLetter sends events with secrets
// in random places under random policies and looks for them in the encoded bytes.
func TestNoPersonalDataThatWasPlantedIsInABatchOrADeadLetter(t *testing.T) {
	secrets := []string{"ann.smith@example.com", "ann%40secret.example.org", "+4917155512345", "4111111111111111", "DE89370400440532013000", "eyJhbGciOiJIUzI1NiJ9.eyJzdWIiOiIxIn0.c2lnbmF0dXJl"}
	for seed := range 100 {
		r := rand.New(rand.NewSource(int64(seed)))
		pick := func(of ...string) string { return of[r.Intn(len(of))] }
		store := docstoretest.New()
		p := NewPipeline(store, nil, Lateness{}, slog.New(slog.DiscardHandler))
		act := func() string { return pick("mask", "hash", "drop", "reject") }
		_, err := p.PutPolicy(call("", nil, fmt.Sprintf(`{"unknownEvents":%q,"redact":{"scope":"all","email":%q,"phone":%q,"card":%q,"iban":%q,"jwt":%q,"keys":%q}}`,
			pick("off", "observe", "enforce"), act(), act(), act(), act(), act(), act())))
		require.NoError(t, err)
		_, err = p.PutSchema(call("known", map[string]string{"mode": pick("observe", "enforce")}, fmt.Sprintf(`{"required":["q"],"additional":%q,"properties":{"a":{"pii":%q},"b":{"type":"number"}}}`,
			pick("allow", "reject", "drop"), pick("forbid", "hash", "mask", "drop"))))
		require.NoError(t, err)
		d := decoder(p)
		var value func(depth int) string
		value = func(depth int) string {
			s := secrets[r.Intn(len(secrets))]
			switch n := r.Intn(8); {
			case n == 0 && depth < 3:
				return "[" + value(depth+1) + `,{"z":` + value(depth+1) + `}]`
			case n == 1 && depth < 3:
				return `{"x":` + value(depth+1) + `,"email":"plain name"}`
			case n == 2:
				return "4111111111111111"
			case n == 3:
				return `"` + strings.ReplaceAll(s, "@", `\u0040`) + `"`
			}
			return `"see ` + s + ` or ` + secrets[r.Intn(len(secrets))] + `"`
		}
		var kept [][]byte
		for range 20 {
			body := fmt.Sprintf(`{"eventName":%q,"userId":"u","extra":%s,"properties":{"a":%s,"b":%s,"c":%s},"context":{"page":%s}}`, pick("known", "other"), value(0), value(0), value(0), value(0), value(0))
			if _, rej := d.Add([]byte(body), "", noID); rej != nil {
				require.NotNil(t, d.DeadLetter(), "%v of %s", rej, body)
				kept = append(kept, d.DeadLetter().Event)
			}
		}
		kept = append(kept, d.Seal(1e15).AppendEncoded(nil))
		for _, bytes := range kept {
			for _, s := range append(secrets, "plain name") {
				require.NotContains(t, string(bytes), s, "seed %d", seed)
			}
		}
	}
}

// A user agent that is known to be clean is not looked through again: that must hold
// for it alone, and for no other value of its event or of the next.
func TestPersonalDataIsFoundBesideUserAgentsThatAreKnown(t *testing.T) {
	store := docstoretest.New()
	p := NewPipeline(store, nil, Lateness{}, slog.New(slog.DiscardHandler))
	governed(t, p)
	d := decoder(p)
	const clean = "Mozilla/5.0 (Windows NT 10.0; Win64; x64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/126.0.0.0 Safari/537.36"
	random := rand.New(rand.NewSource(7))
	agents := []string{clean, "Mozilla/5.0 (mail ada@example.com) Chrome/126", "Mozilla/5.0 +49 151 23456789", ""}
	for range 500 {
		var members []string
		for _, m := range []string{`"userAgent":"` + agents[random.Intn(len(agents))] + `"`, `"a":"ada@example.com"`, `"b":"x"`, `"c":"ada@example.com"`, `"browser":"ada@example.com"`} {
			if random.Intn(2) == 0 {
				members = append(members, m)
			}
		}
		random.Shuffle(len(members), func(i, k int) { members[i], members[k] = members[k], members[i] })
		_, rej := d.Add([]byte(`{"eventName":"x","userId":"u","context":{`+strings.Join(members, ",")+`}}`), "", noID)
		require.Nil(t, rej)
		bytes := string(d.Seal(1e15).AppendEncoded(nil))
		require.NotContains(t, bytes, "ada@")
		require.NotContains(t, bytes, "23456789")
	}
}

func TestEverythingThatIsDecidedFollowsFromTheEventAndTheDocuments(t *testing.T) {
	store := docstoretest.New()
	p := NewPipeline(store, nil, Lateness{}, slog.New(slog.DiscardHandler))
	governed(t, p)
	body := benchBody(300)
	run := func(d *event.Decoder) []byte {
		require.NoError(t, d.AddAll(body, "web", noID, func(event.Item) error { return nil }))
		return d.Seal(1e15).AppendEncoded(nil)
	}
	used := decoder(p)
	first := slices.Clone(run(used))
	require.Equal(t, first, run(used), "paths that are known already")
	require.Equal(t, first, run(decoder(NewPipeline(store, nil, Lateness{}, slog.New(slog.DiscardHandler)))), "another server")
}

func governed(t testing.TB, p *Pipeline) {
	t.Helper()
	_, err := p.PutPolicy(call("", nil, `{"redact":{"scope":"all"},"enrich":{"userAgent":true,"campaign":true,"clock":true}}`))
	require.NoError(t, err)
	for _, name := range benchNames {
		_, err := p.PutSchema(call(name, map[string]string{"mode": "enforce"}, `{"type":"object","required":["productId","price"],"properties":{
			"productId":{"type":"string","maxLength":40},"category":{"type":"string","pattern":"^cat_[0-9]+$"},"price":{"type":"number","minimum":0},
			"quantity":{"type":"integer","minimum":1},"currency":{"enum":["EUR","USD"]},"coupon":{"type":["string","null"]},"firstTime":{"type":"boolean"}}}`))
		require.NoError(t, err)
	}
}

var benchNames = []string{"page_view", "product_viewed", "add_to_cart", "checkout_started", "purchase", "search", "signup", "login"}

// benchBody makes NDJSON of n events of about 500 bytes.
func benchBody(n int) []byte {
	r := rand.New(rand.NewSource(1))
	var b strings.Builder
	for range n {
		k := r.Intn(len(benchNames))
		fmt.Fprintf(&b, `{"eventId":"%08x-%04x-4%03x-8%03x-%012x","eventName":"%s","userId":"user_%07d","anonymousId":"anon-%016x","timestamp":"2026-03-%02dT%02d:%02d:%02d.%03dZ","properties":{"productId":"sku-%05d","category":"cat_%02d","price":%d.25,"quantity":%d,"currency":"EUR","coupon":null,"firstTime":true,"own_%d":"v%d"},"context":{"platform":"web","country":"DE","appVersion":"4.%d.%d","ip":"203.0.113.%d","page":{"url":"https://shop.example.com/p/%05d?utm_source=news&utm_medium=mail","referrer":"https://www.google.com/"},"locale":"en-US","userAgent":"Mozilla/5.0 (Windows NT 10.0; Win64; x64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/1%d.0.0.0 Safari/537.36"}}`+"\n",
			r.Uint32(), r.Intn(65536), r.Intn(4096), r.Intn(4096), r.Int63()&0xffffffffffff,
			benchNames[k], r.Intn(200000), r.Uint64(), 1+r.Intn(28), r.Intn(24), r.Intn(60), r.Intn(60), r.Intn(1000),
			r.Intn(100000), r.Intn(40), r.Intn(1000), 1+r.Intn(5), k, r.Intn(10), r.Intn(20), r.Intn(10), 1+r.Intn(254), r.Intn(100000), 20+r.Intn(20))
	}
	return []byte(b.String())
}

func benchmark(b *testing.B, d *event.Decoder) {
	const events = 1000
	body := benchBody(events)
	b.ReportAllocs()
	for b.Loop() {
		if err := d.AddAll(body, "web", noID, func(it event.Item) error {
			if it.Reject != nil {
				return it.Reject
			}
			return nil
		}); err != nil {
			b.Fatal(err)
		}
		d.Seal(1e15)
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/events, "ns/event")
}

func BenchmarkUngoverned(b *testing.B) { benchmark(b, event.NewDecoder(event.DefaultLimits())) }

func BenchmarkDefault(b *testing.B) {
	benchmark(b, decoder(NewPipeline(docstoretest.New(), nil, Lateness{}, slog.New(slog.DiscardHandler))))
}

func BenchmarkGoverned(b *testing.B) {
	store := docstoretest.New()
	p := NewPipeline(store, nil, Lateness{}, slog.New(slog.DiscardHandler))
	governed(b, p)
	benchmark(b, decoder(p))
}
