package dfa

import (
	"math/rand/v2"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
)

func pick(r *rand.Rand, choices ...string) string { return choices[r.IntN(len(choices))] }

func randomExpression(r *rand.Rand, depth int) string {
	if depth == 0 {
		return pick(r, "a", "b", "k", "A", "é", ".", "[ab]", "[^a]", `\d`, `\pL`, `\n`, "^", "$", "", `\x{212a}`, pick(r, `\b`, `\A`, `\z`))
	}
	left, right := randomExpression(r, depth-1), randomExpression(r, r.IntN(depth))
	group := pick(r, "(", "(?:", "(?i:", "(?s:", "(?m:") + left + ")" + pick(r, "", "*", "+", "?", "*?", "{2}", "{1,3}")
	return pick(r, left+right, left+right, left+"|"+right, group, group+right)
}

func TestRandomExpressionsMatchAsInPackageRegexp(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		re := regexp.MustCompile(randomExpression(r, 1+r.IntN(5)))
		match := Matcher(re)
		for range 40 {
			var text []byte
			for range r.IntN(7) {
				text = append(text, pick(r, "a", "a", "b", "b", "A", "K", "1", "\n", " ", pick(r, "é", "\xff", "\u212a"))...)
			}
			if got := match(text); got != re.Match(text) {
				t.Fatalf("%q on %q: %v", re, text, got)
			}
		}
	}
}

func TestTextsThatNeedTooManyStatesStillMatch(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	re := regexp.MustCompile("a[ab]{10}$")
	require.Len(t, build(re.String()).next, maxStates)
	match := Matcher(re)
	for range 2000 {
		var text []byte
		for range r.IntN(20) {
			text = append(text, pick(r, "a", "b")...)
		}
		require.Equal(t, re.Match(text), match(text), "%s", text)
	}
}

func TestUsualConditionsNeedOnlyTheAutomaton(t *testing.T) {
	for _, expression := range []string{`^/orders/\d+$`, "(?i)ORDERS", "cart|orders"} {
		a := build(expression)
		require.Equal(t, matched, a.run([]byte("/orders/17")), expression)
		require.Equal(t, failed, a.run([]byte("/blog/17")), expression)
	}
}

func FuzzMatchesAsInPackageRegexp(f *testing.F) {
	f.Add(`^/orders/\d+$`, []byte("/orders/17"))
	f.Add(`(?i)(^|k)*$^`, []byte("K\n"))
	f.Fuzz(func(t *testing.T, expression string, text []byte) {
		if re, err := regexp.Compile(expression); err == nil {
			require.Equal(t, re.Match(text), Matcher(re)(text))
		}
	})
}

func BenchmarkContainsIgnoringCase(b *testing.B) {
	re := regexp.MustCompile("(?i)pricing")
	text := []byte("https://shop.example/products/4711?utm_source=newsletter")
	for name, match := range map[string]func([]byte) bool{"regexp": re.Match, "dfa": Matcher(re)} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				match(text)
			}
		})
	}
}
