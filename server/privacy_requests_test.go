package server_test

import (
	"archive/zip"
	"bytes"
	"fmt"
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"spoor/server"
	"spoor/server/access/privacy"
)

func TestPersonsGetACopyOfTheirDataAndACertificateOfItsDeletion(t *testing.T) {
	n := start(t, server.Options{})
	events := []byte("[")
	for i := range 1005 { // more than a page
		events = fmt.Appendf(events, `{"eventName":"view","anonymousId":"phone","timestamp":"2026-05-01T10:00:00Z","properties":{"n":%d}},`, i)
	}
	n.post("/api/events/batch", string(events)+`{"eventName":"signup","userId":"ada \"x\"","anonymousId":"phone","properties":{"email":"ada@shop.example","plan":"pro"}},{"eventName":"view","userId":"bob"}]`)
	require.Equal(t, 200, n.post("/api/identify", `{"userId":"ada \"x\"","traits":{"name":"Ada"}}`).status)

	findings := n.do("GET", "/api/privacy/scan", nil)
	require.JSONEq(t, `{"findings":[{"field":"properties.email","class":"email","share":`+share(t, findings)+`}]}`, string(findings.body))

	archive := n.do("GET", "/api/users/ada%20%22x%22/copy", nil)
	require.Equal(t, 200, archive.status, "%s", archive.body)
	files := map[string]string{}
	z, err := zip.NewReader(bytes.NewReader(archive.body), int64(len(archive.body)))
	require.NoError(t, err)
	for _, f := range z.File {
		r, err := f.Open()
		require.NoError(t, err)
		text, err := io.ReadAll(r)
		require.NoError(t, err)
		files[f.Name] = string(text)
	}
	require.Equal(t, 1006, bytes.Count([]byte(files["events.ndjson"]), []byte("\n")))
	require.Contains(t, files["profile.json"], `"Ada"`)
	require.NotContains(t, files["events.ndjson"], "bob")

	create := func(body string) reply { return n.post("/api/privacy/requests", body) }
	require.Equal(t, "not_found", create(`{"kind":"deletion","user":"nobody"}`).errorCode(t))
	made := create(`{"kind":"deletion","user":"ada \"x\"","reference":"ticket 7","received":"2026-04-30T12:00:00Z"}`).json(t)
	require.Equal(t, "2026-05-30T12:00:00Z", made["due"])
	require.Equal(t, 200, create(`{"kind":"access","user":"ada \"x\""}`).status)
	path := "/api/privacy/requests/" + made["id"].(string)
	require.Equal(t, "no_certificate", n.do("GET", path+"/certificate", nil).errorCode(t))
	require.Equal(t, "bad_privacy_request", n.post(path+"/finish", `{"refuse":true}`).errorCode(t), "people have a right to know why")
	require.Equal(t, 200, n.post(path+"/finish", `{}`).status)
	require.Equal(t, "finished", n.post(path+"/finish", `{}`).errorCode(t))
	require.NotContains(t, string(n.do("GET", "/api/privacy/requests", nil).body), "ada ", "the record forgets who it was")
	require.Equal(t, 404, n.do("GET", "/api/users/ada%20%22x%22", nil).status)

	require.Equal(t, 200, n.post("/api/admin/compact", "").status)
	certificate := n.do("GET", path+"/certificate", nil)
	require.Equal(t, 200, certificate.status, "%s", certificate.body)
	signature := certificate.json(t)["signature"].(string)
	found, key, err := privacy.Verify(signature)
	require.NoError(t, err)
	require.Equal(t, "ticket 7", found.Reference)
	require.Equal(t, fmt.Sprintf("%x", key), n.do("GET", "/api/privacy/key", nil).json(t)["public_key"])
	_, _, err = privacy.Verify(signature[:len(signature)-10] + "AAAAAAAAAA")
	require.ErrorContains(t, err, "was changed")
}

func TestPrivacyRequestsForgetAUserWhoIsDeletedInAnotherWay(t *testing.T) {
	n := start(t, server.Options{})
	list := func() string { return string(n.do("GET", "/api/privacy/requests", nil).body) }
	for user, deletion := range map[string]func(args string) reply{
		"carol": func(args string) reply { return n.do("DELETE", "/api/users/carol"+args, nil) },
		"dora": func(args string) reply {
			return n.post("/api/erasures"+args, `{"kind":"anonymise","user":"dora"}`)
		},
	} {
		require.Equal(t, 200, n.post("/api/events", `{"eventName":"view","userId":"`+user+`"}`).status)
		require.Equal(t, 200, n.post("/api/privacy/requests", `{"kind":"access","user":"`+user+`"}`).status)
		require.Equal(t, 200, deletion("?dryRun=1").status)
		require.Contains(t, list(), user)
		require.Equal(t, 200, deletion("").status)
		require.NotContains(t, list(), user)
		require.NotContains(t, list(), `"state":"open"`)
		require.Equal(t, 200, deletion("").status, "it can be repeated")
	}
}

// share returns the only share in a response, which depends on a sample.
func share(t *testing.T, r reply) string {
	findings := r.json(t)["findings"].([]any)
	require.Len(t, findings, 1)
	return fmt.Sprint(findings[0].(map[string]any)["share"])
}
