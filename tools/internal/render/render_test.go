package render

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"
)

// TestAnswersLookAsTheFilesShow runs testdata/*: an answer and what is shown of
// it. "go test ./tools/internal/render -rewrite" writes them again.
func TestAnswersLookAsTheFilesShow(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			o := Options{Format: Format(d.Cmd), Width: 120, Color: d.HasArg("color")}
			var out, notes bytes.Buffer
			if err := Answer(&out, &notes, json.RawMessage(d.Input), o); err != nil {
				return "error: " + err.Error() + "\n"
			}
			if notes.Len() > 0 {
				out.WriteString("-- notes --\n" + notes.String())
			}
			return string(bytes.ReplaceAll(out.Bytes(), []byte("\x1b"), []byte("ESC")))
		})
	})
}

func TestABarGrowsWithItsShareAndFillsItsWidth(t *testing.T) {
	require.Empty(t, bar(0, 10))
	require.Empty(t, bar(-1, 10))
	require.Equal(t, "▏", bar(0.0001, 10))
	require.Equal(t, "█████", bar(0.5, 10))
	require.Equal(t, "██████████", bar(1, 10))
	require.Equal(t, "██████████", bar(7, 10))
	eighths := func(text string) (n int) {
		for _, r := range text {
			n += 1 + int('▏'-r) // ▏ to █ are eight neighbours, the full one first
		}
		return n
	}
	for i := 1; i <= 80; i++ {
		require.Equal(t, i, eighths(bar(float64(i)/80, 10)))
	}
}

func TestTheCaretStandsUnderTheCharacter(t *testing.T) {
	require.Equal(t, "  funnel a wihtin 7d\n           ^", Caret("funnel a wihtin 7d", 1, 10))
	require.Equal(t, "  b\n   ^", Caret("a\r\nb\r\nc", 2, 2), "behind the last character")
	require.Equal(t, "  \tx y\n  \t  ^", Caret("\tx y", 1, 4))
	require.Equal(t, "  日本 x\n       ^", Caret("日本 x", 1, 4), "wide characters take two columns")
	for _, place := range [][2]int{{0, 1}, {1, 0}, {2, 1}, {1, 9}} {
		require.Empty(t, Caret("a", place[0], place[1]))
	}
}

func TestNothingFromAnEventReachesTheTerminalAsACommand(t *testing.T) {
	answer := `{"kind":"top","values":[{"value":"a\u001b[31mb\n\u202ec","count":1,"users":1}]}`
	var out bytes.Buffer
	require.NoError(t, Answer(&out, &out, json.RawMessage(answer), Options{Format: Table}))
	require.NotContains(t, out.String(), "\x1b")
	require.NotContains(t, out.String(), "\u202e")
	require.Contains(t, out.String(), "a\ufffd[31mb\ufffd\ufffdc")
}

func FuzzNoAnswerBreaksAPicture(f *testing.F) {
	for _, kind := range strings.Fields("funnel trend retention sessions paths attribution experiment top histogram lifecycle stickiness events sql") {
		f.Add([]byte(`{"kind":"` + kind + `","steps":[],"groups":[{"key":[1]}],"points":[{"t":"x"}],"series":[{}],"cohorts":[{"retained":[1]}],"values":[{}],"events":[{}]}`))
	}
	f.Add([]byte(`{"kind":"x","a":[1,{"b":2},[3]],"c":{"d":1}}`))
	f.Fuzz(func(t *testing.T, answer []byte) {
		for _, format := range []Format{Table, CSV, JSON} {
			var out bytes.Buffer
			_ = Answer(&out, &out, answer, Options{Format: format, Color: true})
		}
	})
}
