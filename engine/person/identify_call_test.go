package person

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAnEntryHasAtMostMaxIdentifyCalls(t *testing.T) {
	call := AppendIdentifyCall(nil, &IdentifyCall{UserID: []byte("u")})
	_, err := ReadIdentifyCalls(bytes.Repeat(call, MaxIdentifyCalls))
	require.NoError(t, err)
	_, err = ReadIdentifyCalls(bytes.Repeat(call, MaxIdentifyCalls+1))
	require.ErrorIs(t, err, ErrIdentifyCall)
	require.Greater(t, AssignmentTime(1<<51-2, MaxIdentifyCalls-1), AssignmentTime(1<<51-1, 0))
}
