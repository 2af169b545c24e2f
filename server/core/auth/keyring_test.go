package auth_test

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"math/rand"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"spoor/server/core/auth"
)

// store is a Store in memory.
type store struct {
	mu         sync.Mutex
	changed    uint64
	docs       map[string]auth.Stored
	hasMembers bool
}

func newStore() *store { return &store{docs: map[string]auth.Stored{}} }

func (s *store) Changed() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.changed
}

func (s *store) HasMembers() bool { return s.hasMembers }

func (s *store) HasOwner() bool { return s.hasMembers }

func (s *store) Keys() (out []auth.Stored) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, d := range s.docs {
		out = append(out, d)
	}
	slices.SortFunc(out, func(a, b auth.Stored) int { return strings.Compare(a.Name, b.Name) })
	return out
}

func (s *store) put(name string, value []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.changed++
	s.docs[name] = auth.Stored{Name: name, Value: value, Index: s.changed}
}

func (s *store) remove(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.changed++
	delete(s.docs, name)
}

var made = time.Date(2026, 5, 2, 12, 0, 0, 0, time.UTC)

func webKey() auth.Key {
	return auth.Key{
		Name: "web-write", Role: auth.Write, Source: "web", Made: made,
		Origins: []string{"https://shop.example"}, Events: []string{"page_*"}, Rate: 100, AddressRate: 2.5,
	}
}

// counting is a predictable source of random bytes.
type counting byte

func (c *counting) Read(p []byte) (int, error) {
	for i := range p {
		*c++
		p[i] = byte(*c)
	}
	return len(p), nil
}

// The document of a key is stored on disk. It can get new members and versions, but old documents must stay
// readable.
func TestTheDocumentOfAKeyIsPinned(t *testing.T) {
	issued, err := auth.New(webKey(), new(counting))
	require.NoError(t, err)
	require.Equal(t, "spoor_w_AQIDBAUGBwgJCgsMDQ4PEBESExQVFhcYGRobHB0eHyA", issued.Text)
	require.Equal(t, "ec28b0f3daf04c022e0f38eae2ed2d37c7bb37698fd93babb27d5e6d24631810", issued.DocumentName())
	require.Equal(t, `{"version":1,"name":"web-write","kind":"write","source":"web","made":"2026-05-02T12:00:00Z","origins":["https://shop.example"],"events":["page_*"],"rate":100,"address_rate":2.5}`, string(issued.Document))
}

func TestAKeyInTheLogIsValidUntilItIsRevoked(t *testing.T) {
	s, r := newStore(), &auth.Keyring{}
	r.Attach(s)
	issued, err := auth.New(webKey(), rand.New(rand.NewSource(1)))
	require.NoError(t, err)
	require.NotContains(t, string(issued.Document), issued.Text[8:])
	require.NotContains(t, issued.DocumentName(), issued.Text[8:])
	s.put(issued.DocumentName(), issued.Document)
	got, v := r.Admit(auth.Write, []byte(issued.Text))
	require.Equal(t, auth.Granted, v)
	require.Equal(t, issued.ID, got.ID)
	require.Equal(t, []string{"web", "web-write"}, []string{got.Source, got.Name})
	require.Equal(t, []float64{100, 2.5}, []float64{got.Rate, got.AddressRate})
	require.Equal(t, made, got.Made)
	_, v = r.Admit(auth.Read, []byte(issued.Text))
	require.Equal(t, auth.Denied, v)
	require.True(t, r.IsOpen(), "a write key alone closes nothing: nobody could open it again")
	_, v = r.Admit(auth.Read)
	require.Equal(t, auth.Granted, v)
	_, v = r.Admit(auth.Read, []byte("another key"))
	require.Equal(t, auth.Unknown, v)
	s.remove(issued.DocumentName())
	require.Nil(t, r.ByID(issued.ID))
	s.put(issued.DocumentName()[:63]+"0", issued.Document) // so that the ring is not empty
	_, v = r.Admit(auth.Write, []byte(issued.Text))
	require.Equal(t, auth.Unknown, v, "a revoked key stays out, also where keys are not asked for")
}

func TestTheFirstAdminKeyProtectsTheServer(t *testing.T) {
	s, r := newStore(), &auth.Keyring{}
	r.Attach(s)
	issued, err := auth.New(auth.Key{Name: "ops", Role: auth.Admin, Made: made}, rand.New(rand.NewSource(1)))
	require.NoError(t, err)
	require.True(t, strings.HasPrefix(issued.Text, "spoor_a_"))
	s.put(issued.DocumentName(), issued.Document)
	require.False(t, r.IsOpen())
	_, v := r.Admit(auth.Write)
	require.Equal(t, auth.Missing, v)
	require.True(t, r.IsLastAdmin(r.ByID(issued.ID)))
}

func TestAnUnreadableKeyGrantsNothing(t *testing.T) {
	s, r := newStore(), &auth.Keyring{}
	r.Attach(s)
	issued, err := auth.New(webKey(), rand.New(rand.NewSource(1)))
	require.NoError(t, err)
	for i, bad := range []string{"", "{}", `{"version":2}`, strings.Replace(string(issued.Document), "write", "super", 2), strings.Replace(string(issued.Document), "2026-05", "soon", 1)} {
		s.put(issued.DocumentName(), []byte(bad))
		_, v := r.Admit(auth.Write, []byte(issued.Text))
		require.Equal(t, auth.Unknown, v, i)
		keys, broken := r.List()
		require.Empty(t, keys)
		require.Len(t, broken, 1)
		require.False(t, r.Empty())
	}
}

func TestKeysWithTheSameNameAreListedOldestFirst(t *testing.T) {
	s, r := newStore(), &auth.Keyring{}
	r.Attach(s)
	random := rand.New(rand.NewSource(1))
	var ids []string
	for range 5 {
		issued, err := auth.New(webKey(), random)
		require.NoError(t, err)
		s.put(issued.DocumentName(), issued.Document)
		ids = append(ids, issued.ID)
	}
	var got []string
	for _, k := range r.Live("web-write") {
		got = append(got, k.ID)
	}
	require.Equal(t, ids, got)
	require.Empty(t, r.Live("web"))
}

func TestTheAttributesOfAKeyAreChecked(t *testing.T) {
	for what, change := range map[string]func(*auth.Key){
		"name must have 1":    func(k *auth.Key) { k.Name = "" },
		"name must be UTF-8":  func(k *auth.Key) { k.Name = "a\nb" },
		"source must have":    func(k *auth.Key) { k.Source = strings.Repeat("x", 65) },
		"needs a source":      func(k *auth.Key) { k.Source = "" },
		"only write keys":     func(k *auth.Key) { k.Role = auth.Read },
		"kind":                func(k *auth.Key) { k.Role = auth.Open },
		"a rate":              func(k *auth.Key) { k.Rate = -1 },
		"event pattern":       func(k *auth.Key) { k.Events = []string{""} },
		"can have 64 origins": func(k *auth.Key) { k.Origins = make([]string, 65) },
		"not an origin":       func(k *auth.Key) { k.Origins = []string{"shop.example"} },
	} {
		k := webKey()
		change(&k)
		require.ErrorContains(t, k.Check(), what)
		_, err := auth.New(k, new(counting))
		require.ErrorContains(t, err, what)
	}
	k := webKey()
	require.NoError(t, k.Check())
}

func TestPatternsMatchEventNames(t *testing.T) {
	for _, c := range []struct {
		patterns, yes, no string
	}{
		{"page_viewed", "page_viewed", "page_view,page_viewed2,Page_viewed"},
		{"page_*", "page_,page_viewed", "page,xpage_"},
		{"*_viewed", "_viewed,page_viewed", "page_viewed_"},
		{"a*b*c", "abc,aXbXc,abbcbc", "ab,acb,abcX"},
		{"*", "a,b,", ""},
		{"**", "a,", ""},
		{"a|b*", "a,bc", "c"},
	} {
		k := auth.Key{Events: strings.Split(c.patterns, "|")}
		for _, name := range strings.Split(c.yes, ",") {
			require.True(t, k.AllowsEvent([]byte(name)), "%s: %q", c.patterns, name)
		}
		for _, name := range strings.Split(c.no, ",") {
			require.Equal(t, c.no == "", k.AllowsEvent([]byte(name)), "%s: %q", c.patterns, name)
		}
	}
	require.True(t, (&auth.Key{}).AllowsEvent([]byte("any")))
}

// matches must agree with a naive search.
func FuzzEventPatterns(f *testing.F) {
	f.Add("a*b", "acb")
	f.Fuzz(func(t *testing.T, pattern, name string) {
		if len(pattern) > 12 || len(name) > 24 || pattern == "" {
			return
		}
		require.Equal(t, naive(pattern, name), (&auth.Key{Events: []string{pattern}}).AllowsEvent([]byte(name)))
	})
}

func naive(p, t string) bool {
	switch {
	case p == "":
		return t == ""
	case p[0] == '*':
		return naive(p[1:], t) || t != "" && naive(p, t[1:])
	}
	return t != "" && p[0] == t[0] && naive(p[1:], t[1:])
}

func TestAPatternWithManyStarsIsFast(t *testing.T) {
	k := auth.Key{Events: []string{strings.Repeat("*a", 127) + "b"}}
	name := bytes.Repeat([]byte("a"), 256)
	begin := time.Now()
	for range 100 {
		require.False(t, k.AllowsEvent(name))
	}
	require.Less(t, time.Since(begin), time.Second)
}

func TestPatternsMatchOrigins(t *testing.T) {
	for _, c := range []struct{ pattern, yes, no string }{
		{"https://shop.example", "https://shop.example", "http://shop.example,https://shop.example:8443,https://a.shop.example,https://shop.example.evil,null,"},
		{"https://*.shop.example", "https://a.shop.example,https://a.b.shop.example", "https://shop.example,https://.shop.example,https://evilshop.example,https://evil/.shop.example,https://x@.shop.example"},
		{"http://localhost:3000", "http://localhost:3000", "http://localhost"},
	} {
		k := auth.Key{Origins: []string{c.pattern}}
		for _, o := range strings.Split(c.yes, ",") {
			require.True(t, k.AllowsOrigin([]byte(o)), "%s: %s", c.pattern, o)
		}
		for _, o := range strings.Split(c.no, ",") {
			require.False(t, k.AllowsOrigin([]byte(o)), "%s: %s", c.pattern, o)
		}
	}
	for _, bad := range []string{"", "*", "shop.example", "https://", "https://Shop.example", "https://shop.example/", "https://a*.b", "https://x.*.b", "https://*", "https://a b"} {
		k := webKey()
		k.Origins = []string{bad}
		require.Error(t, k.Check(), bad)
	}
	require.Equal(t, "https://a.b", string(auth.OriginOf(nil, []byte("https://a.b/c?d"))))
	require.Equal(t, "https://a.b", string(auth.OriginOf(nil, []byte("https://a.b"))))
	require.Equal(t, "null", string(auth.OriginOf([]byte("null"), []byte("https://a.b/"))))
	require.Empty(t, auth.OriginOf(nil, nil))
}

func TestConcurrentRequestsSeeRevocations(t *testing.T) {
	s, r := newStore(), &auth.Keyring{}
	r.Attach(s)
	random := rand.New(rand.NewSource(1))
	var wg sync.WaitGroup
	for range 4 {
		wg.Go(func() {
			for range 200 {
				s.mu.Lock()
				k := webKey()
				issued, err := auth.New(k, random)
				s.mu.Unlock()
				if err != nil {
					t.Error(err)
					return
				}
				s.put(issued.DocumentName(), issued.Document)
				if k, _ := r.Identify([]byte(issued.Text)); k == nil {
					t.Error("a key that was applied is not known")
				}
				s.remove(issued.DocumentName())
				if k, _ := r.Identify([]byte(issued.Text)); k != nil {
					t.Error("a key that was revoked is known")
				}
			}
		})
	}
	wg.Wait()
}

func BenchmarkAdmit(b *testing.B) {
	for _, keys := range []int{1, 10_000} {
		b.Run(fmt.Sprint(keys), func(b *testing.B) {
			s, r := newStore(), &auth.Keyring{}
			r.Attach(s)
			random := rand.New(rand.NewSource(1))
			var texts [][]byte
			for range keys {
				issued, err := auth.New(webKey(), random)
				require.NoError(b, err)
				s.put(issued.DocumentName(), issued.Document)
				texts = append(texts, []byte(issued.Text))
			}
			b.ResetTimer()
			b.ReportAllocs()
			for i := range b.N {
				if _, v := r.Admit(auth.Write, texts[i%keys]); v != auth.Granted {
					b.Fatal(v)
				}
			}
		})
	}
}

func TestAChangeDecodesOnlyNewKeys(t *testing.T) {
	s, r, random := newStore(), &auth.Keyring{}, rand.New(rand.NewSource(1))
	r.Attach(s)
	var texts, names []string
	want := map[string]*auth.Key{} // nil once revoked
	for i := range 100 {
		k, err := auth.New(auth.Key{Name: fmt.Sprint("key ", random.Int()), Role: auth.Read, Made: made}, random)
		require.NoError(t, err)
		s.put(k.DocumentName(), k.Document)
		if i%3 == 2 {
			n := random.Intn(i)
			s.remove(names[n])
			want[texts[n]] = nil
		}
		texts, names = append(texts, k.Text), append(names, k.DocumentName())
		want[k.Text], _ = r.Identify([]byte(k.Text))
		require.NotNil(t, want[k.Text])
		for text, key := range want {
			got, _ := r.Identify([]byte(text))
			require.Same(t, key, got)
		}
		list, _ := r.List()
		require.Len(t, list, len(s.docs))
		require.True(t, slices.IsSortedFunc(list, func(a, b *auth.Key) int { return strings.Compare(a.Name, b.Name) }))
	}
}

func TestAKeyWhoseSecretWasWithheldAcceptsNoUser(t *testing.T) {
	issued, err := auth.New(auth.Key{Name: "web", Role: auth.Write, Source: "web", VerifiesIdentity: true}, rand.New(rand.NewSource(1)))
	require.NoError(t, err)
	public, name := auth.WithoutSecret(issued.Document)
	require.Equal(t, "web", name)
	require.NotContains(t, string(public), issued.IdentitySecret)
	r := &auth.Keyring{}
	r.Attach(&store{docs: map[string]auth.Stored{"web": {Name: issued.DocumentName(), Value: public}}})
	restored, _ := r.Identify([]byte(issued.Text))
	mac := hmac.New(sha256.New, nil)
	mac.Write([]byte("ada"))
	_, ok := r.Verifier(restored)(fmt.Appendf(nil, "ada.%x", mac.Sum(nil)))
	require.False(t, ok)
}
