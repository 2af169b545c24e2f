package server_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"spoor/engine/query"
	"spoor/engine/query/parser"
	"spoor/server"
	"spoor/server/analytics/sqlapi"
)

// revocationTime is what SECURITY.md promises.
const revocationTime = 2 * time.Second

func (n *testNode) with(key string) browser {
	return browser{n, []string{"Authorization", "Bearer " + key}}
}

// ok sends a request that must succeed.
func (b browser) ok(method, path, body string) map[string]any {
	b.t.Helper()
	r := b.ask(method, path, body)
	require.Equal(b.t, 200, r.status, "%s %s: %s", method, path, r.body)
	return r.json(b.t)
}

// memberPath returns the path of the member who is signed in.
func (b browser) memberPath() string {
	return fmt.Sprint("/api/members/", b.ok("GET", "/api/account", "")["id"])
}

// open starts a response that lasts, and returns its body.
func (b browser) open(method, path, body string) io.Reader {
	b.t.Helper()
	request, err := http.NewRequest(method, "http://"+b.addr+path, strings.NewReader(body))
	require.NoError(b.t, err)
	for i := 0; i < len(b.header); i += 2 {
		request.Header.Set(b.header[i], b.header[i+1])
	}
	response, err := b.http.Do(request)
	require.NoError(b.t, err)
	b.t.Cleanup(func() { _ = response.Body.Close() })
	require.Equal(b.t, 200, response.StatusCode)
	return response.Body
}

// ending returns a channel that is closed when a response ends.
func ending(body io.Reader) <-chan struct{} {
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_, _ = io.Copy(io.Discard, body)
	}()
	return ended
}

func requireEnds(t *testing.T, ended <-chan struct{}, what string) {
	t.Helper()
	select {
	case <-ended:
	case <-time.After(revocationTime):
		t.Errorf("%s goes on", what)
	}
}

func TestStreamsEndWithTheRightsOfTheirCaller(t *testing.T) {
	n := start(t, server.Options{})
	other := startOver(t, n, server.Options{}) // learns of changes only through the log
	owner := browser{testNode: n}.invite("olga@shop.example", "owner")
	owner.ok("PUT", "/api/roles/agency", `{"hidden":[]}`)
	kept := ending(owner.open("GET", "/api/live/events", ""))
	streams := map[string]<-chan struct{}{}
	for i, c := range []struct{ kind, path string }{
		{`"read"`, "/api/live/events"},
		{`"read"`, "/growthbook/sub/x"},
		{`"write","source":"web"`, "/api/live/flags"},
	} {
		key := owner.ok("POST", "/api/keys", fmt.Sprintf(`{"name":"k%d","kind":%s}`, i, c.kind))
		streams[c.path] = ending(other.with(key["key"].(string)).open("GET", c.path, ""))
		owner.ok("DELETE", fmt.Sprint("/api/keys/", key["id"]), "")
	}
	for i, c := range [][2]string{{"PUT", `{"role":"agency"}`}, {"PUT", `{"role":""}`}, {"PUT", `{"disabled":true}`}, {"DELETE", ""}} {
		member := owner.invite(fmt.Sprintf("m%d@shop.example", i), "analyst")
		streams[c[0]+c[1]] = ending(browser{other, member.header}.open("GET", "/api/live/events", ""))
		owner.ok(c[0], member.memberPath(), c[1])
	}
	for name, b := range map[string]browser{
		"a member": owner.invite("anna@shop.example", "viewer"),
		"a key":    n.enter(`{"key":%q}`, owner.ok("POST", "/api/keys", `{"kind":"read"}`)["key"]),
	} {
		streams["the session of "+name] = ending(b.open("GET", "/api/live/events", ""))
		b.ok("DELETE", "/api/session", "")
	}
	for what, ended := range streams {
		requireEnds(t, ended, what)
	}
	select {
	case <-kept:
		t.Error("the stream of the owner has ended")
	default:
	}
}

func TestAQueryEndsWhenItsRoleIsEdited(t *testing.T) {
	running := make(chan struct{})
	n := startWithQueries(t, server.Options{QueryTimeout: 2 * revocationTime}, func(ctx context.Context, _ *parser.Query, _ query.Options) (query.Result, error) {
		close(running)
		<-ctx.Done()
		return nil, ctx.Err()
	})
	owner := browser{testNode: n}.invite("olga@shop.example", "owner")
	owner.ok("PUT", "/api/roles/agency", `{"hidden":[]}`)
	agency := owner.invite("anna@shop.example", "agency")
	replied := make(chan reply)
	go func() { replied <- agency.ask("POST", "/api/query", "top email of any") }()
	<-running
	owner.ok("PUT", "/api/roles/agency", `{"hidden":["email"]}`)
	require.Equal(t, "unauthorized", (<-replied).errorCode(t))
}

func TestADownloadIsCutOffWhenItsKeyIsRevoked(t *testing.T) {
	n := withKeys(t, server.Options{})
	admin := n.with(adminKey)
	event := `{"eventName":"big","userId":"u","properties":{"text":"` + strings.Repeat("x", 30_000) + `"}}` + "\n"
	for range 3 { // more than the system buffers
		admin.ok("POST", "/api/events/batch", strings.Repeat(event, 300))
	}
	key := n.makeKey(adminKey, `{"kind":"read"}`)
	body := n.with(key.Key).open("POST", "/api/events/export", "{}")
	admin.ok("DELETE", "/api/keys/"+key.ID, "")
	probe := n.makeKey(adminKey, `{"kind":"read"}`) // when its stream ends, the server has checked all callers
	ended := ending(n.with(probe.Key).open("GET", "/api/live/events", ""))
	admin.ok("DELETE", "/api/keys/"+probe.ID, "")
	requireEnds(t, ended, "a stream")
	_, err := io.Copy(io.Discard, body)
	require.ErrorIs(t, err, io.ErrUnexpectedEOF)
}

func TestAPostgreSQLConnectionEndsWithItsKey(t *testing.T) {
	n := withKeys(t, server.Options{})
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	go func() { _ = n.srv.SQL.ServePostgres(ln, func(string) *sqlapi.API { return nil }) }()
	key := n.makeKey(adminKey, `{"kind":"read"}`)
	connect := func() *pgx.Conn {
		conn, err := pgx.Connect(t.Context(), fmt.Sprintf("postgres://bi:%s@%s/spoor?sslmode=disable", key.Key, ln.Addr()))
		require.NoError(t, err)
		t.Cleanup(func() { _ = conn.PgConn().Conn().Close() })
		return conn
	}
	busy, idle := connect(), connect()
	_, err = busy.Exec(t.Context(), "select count(*) from events")
	require.NoError(t, err)
	n.with(adminKey).ok("DELETE", "/api/keys/"+key.ID, "")
	_, err = busy.Exec(t.Context(), "select count(*) from events")
	require.Error(t, err)
	requireEnds(t, ending(idle.PgConn().Conn()), "an idle connection")
}

func TestAFormerAdminCannotComeBack(t *testing.T) {
	for _, change := range [][2]string{{"DELETE", ""}, {"PUT", `{"role":"analyst"}`}, {"PUT", `{"disabled":true}`}} {
		n := start(t, server.Options{})
		owner := browser{testNode: n}.invite("olga@shop.example", "owner")
		admin, viewer := owner.invite("adam@shop.example", "admin"), owner.invite("vera@shop.example", "viewer")
		works := func(made map[string]any) bool {
			return n.post("/api/session/invitation", fmt.Sprintf(`{"token":%q}`, made["token"])).status == 200
		}
		invite := func(b browser, name string) map[string]any {
			return b.ok("POST", "/api/invitations", `{"role":"admin","email":"`+name+`@shop.example"}`)
		}
		owner.ok("POST", "/api/keys", `{"kind":"read","name":"rotated"}`)
		owner.ok("PUT", "/api/boards/shop", `{"title":"Shop","tiles":[]}`)
		key := n.with(admin.ok("POST", "/api/keys", `{"kind":"admin","name":"own"}`)["key"].(string))
		key.ok("POST", "/api/keys", `{"kind":"admin","name":"child"}`)
		admin.ok("POST", "/api/keys", `{"rotate":"rotated"}`)
		admin.ok("PUT", "/api/boards/shop/link", `{}`)
		links := []map[string]any{invite(admin, "a"), invite(key, "b"), admin.ok("POST", viewer.memberPath()+"/reset", "")}
		ofOwner := invite(owner, "c")
		require.Empty(t, owner.ok("GET", "/api/members", "")["left_behind"])

		// A request that was admitted before, and whose body comes later.
		slow, err := net.Dial("tcp", n.addr)
		require.NoError(t, err)
		const late = `{"kind":"admin","name":"late"}`
		fmt.Fprintf(slow, "POST /api/keys HTTP/1.1\r\nHost: x\r\nCookie: %s\r\nX-Spoor-Session: 1\r\nContent-Length: %d\r\n\r\n%s", admin.header[1], len(late), late[:2])

		owner.ok(change[0], admin.memberPath(), change[1])
		for i, link := range links {
			require.False(t, works(link), "link %d after %s", i, change)
		}
		require.True(t, works(ofOwner))
		fmt.Fprint(slow, late[2:])
		status, err := bufio.NewReader(slow).ReadString('\n')
		require.NoError(t, errors.Join(err, slow.Close()))
		require.Contains(t, status, " 40")

		afterwards := invite(key, "d")
		require.True(t, works(afterwards), "the key works until it is revoked")
		var names []any
		for _, left := range owner.ok("GET", "/api/members", "")["left_behind"].([]any) {
			names = append(names, left.(map[string]any)["name"])
			owner.ok("DELETE", left.(map[string]any)["path"].(string), "")
		}
		require.ElementsMatch(t, []any{"own", "child", "rotated", "Shop"}, names)
		require.False(t, works(afterwards))
		require.Empty(t, owner.ok("GET", "/api/members", "")["left_behind"])
	}
}

func TestAccountsNameTheAdminsWhoMayControlThem(t *testing.T) {
	n := start(t, server.Options{})
	owner := browser{testNode: n}.invite("olga@shop.example", "owner")
	admin := owner.invite("adam@shop.example", "admin")
	adminID := admin.ok("GET", "/api/account", "")["id"]
	reset := func(by, of browser) {
		n.enter(`{"invitation":{"token":%q,"password":%q}}`, by.ok("POST", of.memberPath()+"/reset", "")["token"], password)
	}
	owner.invite("colleague@shop.example", "viewer")
	reset(admin, owner.invite("taken@shop.example", "viewer"))
	between := admin.invite("between@shop.example", "admin")
	puppet := between.invite("puppet@shop.example", "admin")
	admin.ok("DELETE", between.memberPath(), "")
	reset(puppet, puppet)
	n.with(admin.ok("POST", "/api/keys", `{"kind":"admin"}`)["key"].(string)).invite("by-key@shop.example", "viewer")
	owner.ok("DELETE", admin.memberPath(), "")

	var emails []any
	for _, listed := range owner.ok("GET", "/api/members", "")["members"].([]any) {
		member := listed.(map[string]any)
		if sponsors, _ := member["sponsors"].([]any); slices.Contains(sponsors, adminID) {
			emails = append(emails, member["email"])
		}
	}
	require.ElementsMatch(t, []any{"taken@shop.example", "puppet@shop.example", "by-key@shop.example"}, emails)
}
