package server_test

import (
	"bytes"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"spoor/engine"
	"spoor/server"
	"spoor/server/core/api"
)

// storeLate makes the outcome of the next change of a kind of document unknown. It is stored right before the change after it, as
// when a new leader commits what the old one has left.
func (n *testNode) storeLate(kind string) {
	l := n.log
	l.mu.Lock()
	defer l.mu.Unlock()
	var late []byte
	l.refuse = func(entry []byte) error {
		switch {
		case !bytes.Contains(entry, append([]byte{byte(len(kind))}, kind...)):
			return nil
		case late == nil:
			late = bytes.Clone(entry)
			return api.ErrUnknown
		}
		l.refuse = nil
		return l.db.Apply(l.db.AppliedIndex()+1, late).Err
	}
}

func TestAChangeDoesNotReplaceOneThatWasStoredLate(t *testing.T) {
	for _, c := range []struct {
		name, kind, method, path, body string
		hasTag                         bool
		code                           string
	}{
		{"board with If-Match", "board", "PUT", "/api/boards/x", `{"title":"TEXT"}`, true, "changed"},
		{"deletion with If-Match", "board", "DELETE", "/api/boards/x", `{"title":"TEXT"}`, true, "changed"},
		{"board", "board", "PUT", "/api/boards/x", `{"title":"TEXT"}`, false, "conflict"},
		{"flag with If-Match", "flag", "PUT", "/api/flags/x", `{"comment":"TEXT"}`, true, "changed"},
		{"flag", "flag", "PUT", "/api/flags/x", `{"comment":"TEXT"}`, false, "conflict"},
		{"saved query", "query", "PUT", "/api/queries/x", `trend count of TEXT`, false, "conflict"},
	} {
		t.Run(c.name, func(t *testing.T) {
			n := start(t, server.Options{})
			body := func(text string) []byte { return bytes.ReplaceAll([]byte(c.body), []byte("TEXT"), []byte(text)) }
			first := n.do("PUT", c.path, body("original"))
			require.Equal(t, 200, first.status, "%s", first.body)
			var match []string
			if c.hasTag {
				match = []string{"If-Match", first.header.Get("ETag")}
			}
			n.storeLate(c.kind)
			require.Equal(t, "unknown", n.do("PUT", c.path, body("delayed"), match...).errorCode(t))

			var next []byte
			if c.method == "PUT" {
				next = body("next")
			}
			require.Equal(t, c.code, n.do(c.method, c.path, next, match...).errorCode(t))
			require.Contains(t, string(n.do("GET", c.path, nil).body), "delayed")
			require.Equal(t, 200, n.do(c.method, c.path, next).status)
		})
	}
}

func TestDocumentsCanBeChangedWhileNodesAreTooOldForConditions(t *testing.T) {
	checkVersion := func(entry []byte) error {
		if engine.EntryVersion(entry) > 6 {
			return errors.New("an old node cannot apply this entry")
		}
		return nil
	}
	n := newTestNode(t, func(l *testLog) { l.refuse = checkVersion })
	n.store.CheckVersion = checkVersion
	n.serve(server.Options{}, n.log.db.Close)
	board := []byte(`{"title":"a"}`)
	first := n.do("PUT", "/api/boards/x", board).header.Get("ETag")
	second := n.do("PUT", "/api/boards/x", board, "If-Match", first)
	require.Equal(t, 200, second.status)
	require.Equal(t, 412, n.do("PUT", "/api/boards/x", board, "If-Match", first).status)
	require.Equal(t, 200, n.do("DELETE", "/api/boards/x", nil, "If-Match", second.header.Get("ETag")).status)
}

func TestAChangeOfAnAccountDoesNotUndoOneThatWasStoredLate(t *testing.T) {
	n := start(t, server.Options{})
	owner := browser{testNode: n}.invite("olga@shop.example", "owner")
	for _, c := range []struct{ email, method, body string }{
		{"disabled@shop.example", "PUT", `{"disabled":true}`},
		{"deleted@shop.example", "DELETE", ""},
	} {
		leaving := owner.invite(c.email, "analyst")
		id := leaving.ask("GET", "/api/account", "").json(t)["id"].(string)
		n.storeLate("member")
		require.Equal(t, "unknown", owner.ask(c.method, "/api/members/"+id, c.body).errorCode(t))
		renamed := leaving.ask("PUT", "/api/account", `{"name":"still here"}`)
		require.Equal(t, 401, leaving.ask("GET", "/api/account", "").status, c.email)
		require.Equal(t, "conflict", renamed.errorCode(t))
	}
}
