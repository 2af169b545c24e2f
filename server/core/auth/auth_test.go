package auth_test

import (
	"encoding/base64"
	"testing"

	"github.com/stretchr/testify/require"

	"spoor/server/core/auth"
)

func TestAKeyHasOneRoleAndAnAdminKeyAllRoles(t *testing.T) {
	r, err := auth.NewKeyring([]string{"write-key-0123456789"}, []string{"read-key-0123456789"}, []string{"admin-key-0123456789"})
	require.NoError(t, err)
	for _, c := range []struct {
		key  string
		need auth.Role
		want auth.Verdict
	}{
		{"", auth.Open, auth.Granted},
		{"", auth.Read, auth.Missing},
		{"other", auth.Read, auth.Unknown},
		{"write-key-0123456789", auth.Write, auth.Granted},
		{"write-key-0123456789", auth.Read, auth.Denied},
		{"write-key-0123456789", auth.Admin, auth.Denied},
		{"read-key-0123456789", auth.Read, auth.Granted},
		{"read-key-0123456789", auth.Write, auth.Denied},
		{"admin-key-0123456789", auth.Write, auth.Granted},
		{"admin-key-0123456789", auth.Read, auth.Granted},
		{"admin-key-0123456789", auth.Admin, auth.Granted},
		{"admin-key-0123456789 ", auth.Admin, auth.Unknown},
	} {
		_, got := r.Admit(c.need, []byte(c.key))
		require.Equal(t, c.want, got, "%q for %s", c.key, c.need)
	}
}

func TestTheFirstKnownCandidateIsTheKey(t *testing.T) {
	r, err := auth.NewKeyring([]string{"write-key-0123456789"}, []string{"read-key-0123456789"}, nil)
	require.NoError(t, err)
	k, sent := r.Identify(nil, []byte("a token of somebody else"), []byte("write-key-0123456789"), []byte("read-key-0123456789"))
	require.True(t, sent)
	require.Equal(t, auth.Write, k.Role)
	k, sent = r.Identify(nil, []byte(""))
	require.Nil(t, k)
	require.False(t, sent)
	k, sent = r.Identify(make([]byte, 1<<20))
	require.Nil(t, k)
	require.True(t, sent)
}

func TestWithoutKeysEverythingIsAllowed(t *testing.T) {
	r := &auth.Keyring{}
	require.True(t, r.Empty())
	for _, key := range []string{"", "some key"} {
		_, v := r.Admit(auth.Admin, []byte(key))
		require.Equal(t, auth.Granted, v, key)
	}
	beyond := &auth.Keyring{}
	beyond.Require()
	_, v := beyond.Admit(auth.Write)
	require.Equal(t, auth.Missing, v)
	_, v = beyond.Admit(auth.Write, []byte("some key"))
	require.Equal(t, auth.Unknown, v)
}

func TestErrorsAboutKeysDoNotContainThem(t *testing.T) {
	_, err := auth.NewKeyring([]string{"short"}, nil, nil)
	require.ErrorContains(t, err, "write key 1")
	require.NotContains(t, err.Error(), `"short"`)
	_, err = auth.NewKeyring([]string{"0123456789abcdef"}, nil, []string{"0123456789abcdef"})
	require.ErrorContains(t, err, "admin key 1 is used twice")
	require.NotContains(t, err.Error(), "0123456789abcdef")
}

func TestLoopbackIsRecognized(t *testing.T) {
	for address, loopback := range map[string]bool{
		"127.0.0.1:7480": true, "127.8.8.8:1": true, "[::1]:7480": true, "localhost:7480": true, "LOCALHOST:7480": true,
		":7480": false, "0.0.0.0:7480": false, "[::]:7480": false, "10.0.0.1:7480": false, "example.org:7480": false, "localhost.example.org:80": false, "": false,
	} {
		require.Equal(t, loopback, auth.IsLoopback(address), address)
	}
}

func TestAKeyIsReadFromTheAuthorizationHeader(t *testing.T) {
	basic := base64.StdEncoding.EncodeToString([]byte("key:password"))
	for header, key := range map[string]string{
		"Bearer key": "key", "bearer  key ": "key", "Basic " + basic: "key", "BASIC " + basic: "key",
		"": "", "Bearer": "", "Basic !!!": "", "Digest key": "", "key": "",
	} {
		require.Equal(t, key, string(auth.FromAuthorization([]byte(header))), header)
	}
}

func FuzzFromAuthorization(f *testing.F) {
	f.Add([]byte("Basic a2V5OnBhc3N3b3Jk"))
	f.Fuzz(func(t *testing.T, header []byte) {
		require.LessOrEqual(t, len(auth.FromAuthorization(header)), len(header))
	})
}
