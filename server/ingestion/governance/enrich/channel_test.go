package enrich

import (
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestALongParameterKeepsAllCharactersThatFit(t *testing.T) {
	for _, character := range []string{"a", "ü", "語", "😀"} {
		sent := url.QueryEscape(strings.Repeat(character, 2*maxFieldBytes))
		require.Equal(t, strings.Repeat(character, maxFieldBytes/len(character)), unescape([]byte(sent)))
	}
}
