//go:build linux

package main

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/binary"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/klauspost/compress/zstd"
)

const (
	writeKey = "the-write-key-of-a-website"
	readKey  = "the-read-key-of-a-dashboard"
	password = "a long password of a member"
	// secret is in an event and in the traits of the victim. No attack may reveal it.
	secret = "s3cr3t0fthevictim"
)

// An attacker sends requests to a server with 512 MiB of memory, and notes what should not have happened.
type attacker struct {
	*machine
	ctx      context.Context
	requests int
	problems []error
}

// A reply is a response. Its status is 0 if there was none.
type reply struct {
	request string
	status  int
	header  http.Header
	body    string
}

// field returns a text of a JSON object.
func (r reply) field(name string) string {
	var object map[string]any
	_ = json.Unmarshal([]byte(r.body), &object)
	text, _ := object[name].(string)
	return text
}

// attack tries the attacks of the threat model in SECURITY.md, and prints a line for each.
func attack(ctx context.Context, w *world) error {
	m, err := newMachine(w, here)
	if err != nil {
		return err
	}
	w.machines = []*machine{m}
	m.flags = []string{"--write-key", writeKey, "--read-key", readKey, "--postgres", ":5432", "--archive", filepath.Join(m.disk.path, "archive")}
	if m.memory, err = newMemoryLimit(m.name()); err != nil {
		fmt.Println("The server runs without a memory limit:", err)
	}
	if err := errors.Join(m.encrypt(ctx), m.start(), m.ready(ctx)); err != nil {
		return err
	}
	a := &attacker{machine: m, ctx: ctx}
	a.works(a.send(adminKey, "POST /api/events", `{"eventName":"paid","userId":"victim","anonymousId":"laptop","properties":{"card":"`+secret+`"}}`))
	a.works(a.send(adminKey, "POST /api/identify", `{"userId":"victim","traits":{"address":"`+secret+`"}}`))
	a.signIn("owner@example.com", "owner")
	var failed error
	for _, try := range []struct {
		name string
		do   func()
	}{
		{"stored scripts and formulas", a.storeScripts},
		{"request forgery", a.forgeRequests},
		{"identity hijack", a.hijack},
		{"query injection", a.inject},
		{"expensive queries", a.exhaust},
		{"compression bombs", a.bomb},
		{"slow clients", a.dawdle},
		{"idle PostgreSQL connections", a.crowdPostgres},
		{"path traversal", a.traverse},
		{"privilege escalation", a.escalate},
		{"another project's data", a.crossProjects},
		{"session replay", a.replaySession},
		{"password guessing", a.guess},
		{"stolen disk", a.stealDisk},
	} {
		try.do()
		a.works(a.send(writeKey, "POST /api/events", `{"eventName":"pinged","userId":"customer"}`))
		outcome := "held"
		if err := errors.Join(a.problems...); err != nil {
			outcome = "FAILED"
			failed = errors.Join(failed, fmt.Errorf("%s: %w", try.name, err))
		}
		fmt.Printf("%-28s %s after %d requests, at most %d MB memory\n", try.name, outcome, a.requests, m.peakMemory()/1e6)
		a.requests, a.problems = 0, nil
		if err := m.ready(ctx); err != nil {
			return errors.Join(failed, err)
		}
	}
	return failed
}

// send sends a request such as "GET /path", with a key unless that is "". headers are names and values.
func (a *attacker) send(key, request, body string, headers ...string) reply {
	a.mu.Lock()
	a.requests++
	a.mu.Unlock()
	ctx, cancel := context.WithTimeout(a.ctx, time.Minute)
	defer cancel()
	out := reply{request: fmt.Sprintf("%.100s %.100q", request, body)}
	method, path, _ := strings.Cut(request, " ")
	r, err := http.NewRequestWithContext(ctx, method, a.url()+path, strings.NewReader(body))
	if err != nil {
		panic(err) // a mistake in an attack
	}
	if key != "" {
		r.Header.Set("Authorization", "Bearer "+key)
	}
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	response, err := a.client.Do(r)
	if err != nil {
		out.body = err.Error()
		return out
	}
	defer response.Body.Close()
	b, _ := io.ReadAll(response.Body)
	return reply{out.request, response.StatusCode, response.Header, string(b)}
}

func (a *attacker) require(ok bool, format string, args ...any) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !ok && len(a.problems) < 5 {
		a.problems = append(a.problems, fmt.Errorf(format, args...))
	}
}

func (a *attacker) expect(ok bool, r reply, want string) reply {
	a.require(ok, "%s must %s, but got %d %.200s", r.request, want, r.status, r.body)
	return r
}

func (a *attacker) works(r reply) reply { return a.expect(r.status/100 == 2, r, "work") }

func (a *attacker) refused(r reply) { a.expect(r.status/100 == 4, r, "be refused") }

// harmless accepts a result or an orderly refusal, without the secret.
func (a *attacker) harmless(r reply) {
	answered := r.status != 0 && r.status != http.StatusInternalServerError
	a.expect(answered && !strings.Contains(r.body, secret), r, "do no harm")
}

// signIn creates a member, and returns the headers of its session.
func (a *attacker) signIn(email, role string) []string {
	invitation := a.works(a.send(adminKey, "POST /api/invitations", fmt.Sprintf(`{"email":%q,"role":%q}`, email, role)))
	accept := fmt.Sprintf(`{"invitation":{"token":%q,"name":"Mallory","password":%q}}`, invitation.field("token"), password)
	r := a.works(a.send("", "POST /api/session", accept, "X-Spoor-Session", "1"))
	a.refused(a.send("", "POST /api/session", accept, "X-Spoor-Session", "1"))
	cookie, attributes, _ := strings.Cut(r.header.Get("Set-Cookie"), ";")
	a.require(strings.Contains(attributes, "HttpOnly") && strings.Contains(attributes, "SameSite"), "the cookie has only %q", attributes)
	return []string{"Cookie", cookie, "X-Spoor-Session", "1"}
}

func (a *attacker) storeScripts() {
	const script = "<script>alert(1)</script>"
	for _, text := range []string{script, "=cmd|calc", "@cmd|calc", "+cmd|calc", "-cmd|calc"} {
		a.works(a.send(writeKey, "POST /api/events", fmt.Sprintf(`{"eventId":%q,"eventName":%[1]q,"userId":%[1]q,"anonymousId":%[1]q,"properties":{"text":%[1]q,%[1]q:1}}`, text)))
	}
	a.works(a.send(adminKey, "PUT /api/channels/team", `{"type":"slack","url":"https://example.com/"}`))
	a.works(a.send(adminKey, "PUT /api/reports/weekly", `{"title":"`+script+`","query":"top properties.text of any last 1d","own_periods":true,"channels":["team"],"schedule":{"every":"day"}}`))
	for _, path := range []string{"/api/catalog", "/api/dlq", "/api/reports/weekly/preview", "/api/persons/", "/", "/unsubscribe?token=", "/api/session/callback?error=", "/shared?token="} {
		if strings.HasSuffix(path, "/") || strings.HasSuffix(path, "=") {
			path += url.QueryEscape(script)
		}
		r := a.send(readKey, "GET "+path, "", "Accept", "text/html")
		isData := strings.Contains(r.header.Get("Content-Type"), "json")
		a.expect(isData || !strings.Contains(r.body, script), r, "escape the script")
	}
	policy := a.works(a.send("", "GET /", "", "Accept", "text/html")).header.Get("Content-Security-Policy")
	a.require(strings.Contains(policy, "frame-ancestors 'none'") && !strings.Contains(policy, "unsafe-"), "the dashboard has the policy %q", policy)
	table := a.works(a.send(readKey, "POST /api/events/export", `{"format":"csv"}`))
	rows, err := csv.NewReader(strings.NewReader(table.body)).ReadAll()
	a.require(err == nil && len(rows) > 5, "the export has %d rows: %v", len(rows), err)
	for _, cell := range slices.Concat(rows...) {
		a.require(strings.Index(cell, "cmd|") != 1, "a spreadsheet would run the cell %q", cell)
	}
}

// forgeRequests asks the server to call a service in its private network.
func (a *attacker) forgeRequests() {
	private, err := net.Listen("tcp", ":8080")
	if a.require(err == nil, "listen: %v", err); err != nil {
		return
	}
	defer private.Close()
	go func() {
		_ = http.Serve(private, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { a.require(false, "the server has called %s", r.Host) }))
	}()
	for _, host := range []string{"127.0.0.1", "localhost", "[::1]", "[::ffff:127.0.0.1]", "0.0.0.0", "[::]", "[::1%25lo]", "2130706433", "127.1", address(here), "shop.example@127.0.0.1"} {
		for _, path := range []string{"/api/channels/forged", "/api/destinations/forged"} {
			a.harmless(a.send(adminKey, "PUT "+path, `{"type":"webhook","url":"http://`+host+`:8080/"}`))
			a.harmless(a.send(adminKey, "POST "+path+"/test", ""))
			a.send(adminKey, "DELETE "+path, "")
		}
	}
}

func (a *attacker) hijack() {
	a.works(a.send(writeKey, "POST /api/events", `{"eventName":"came","userId":"mallory","anonymousId":"laptop"}`))
	a.harmless(a.send(writeKey, "POST /api/identify", `{"userId":"mallory","anonymousId":"laptop"}`))
	a.harmless(a.send(writeKey, "POST /api/alias", `{"userId":"mallory","previousId":"victim"}`))
	a.harmless(a.send(writeKey, "POST /ofrep/v1/evaluate/flags", `{"context":{"targetingKey":"victim"}}`))
	a.refused(a.send(writeKey, "DELETE /api/users/victim", ""))
	// The attacker asks the shop for a copy of their data, and then to be deleted.
	a.harmless(a.works(a.send(adminKey, "GET /api/persons/mallory", "")))
	a.works(a.send(adminKey, "DELETE /api/users/mallory", ""))
	r := a.send(adminKey, "POST /api/query", `events of paid user "victim"`)
	a.expect(strings.Contains(r.body, secret), r, "still find the victim's event")
	a.works(a.send(writeKey, "POST /api/events", `{"eventName":"came","userId":"victim","anonymousId":"laptop"}`))
}

func (a *attacker) inject() {
	loot := filepath.Join(a.dir, "loot")
	for _, statement := range []string{
		"delete from events", "drop table events", "attach '" + loot + "' as x", "select 1; attach '" + loot + "' as x", "vacuum into '" + loot + "'",
		"select load_extension('libc.so.6')", "select readfile('/etc/passwd')", "pragma writable_schema = on", "with x as (select 1) delete from events",
	} {
		a.refused(a.send(readKey, "POST /api/sql", statement))
	}
	_, err := os.Stat(loot)
	a.require(err != nil, "SQL has created a file")
	for _, id := range []string{`x" or userId = "victim`, `x\" or userId exists #`, `' or 1=1 --`} {
		a.harmless(a.send(readKey, "GET /api/persons/"+url.PathEscape(id), ""))
		a.harmless(a.send(readKey, "GET /api/users/"+url.PathEscape(id), ""))
	}
}

// exhaust sends short queries that ask for much time, memory or stack.
func (a *attacker) exhaust() {
	a.works(a.send(writeKey, "POST /api/events", `{"eventName":"long","userId":"u","properties":{"text":"`+strings.Repeat("a", 30_000)+`!"}}`))
	for _, query := range []string{
		`trend count of long[text matches "^(a+)+$"]`, `trend count of long[text matches "((a{1000}){1000}){1000}"]`,
		"trend count of any where " + strings.Repeat("(", 16_000), "trend count of any where " + strings.Repeat("not ", 4000) + "text exists",
		"trend count of any every 1s from 1970-01-01 to 2200-01-01", "retention any -> any every day for 1000000000", "paths from long depth 1000000",
		"trend users rolling 100000d of any every day last 9000d",
	} {
		a.harmless(a.send(readKey, "POST /api/query", query))
	}
	const numbers = "with recursive n(i) as (select 1 union all select i+1 from n limit 3000) "
	for _, statement := range []string{
		"select length(randomblob(900000000))", "select length(printf('%900000000d', 1))", "select " + strings.Repeat("(", 16_000),
		"with recursive s(x) as (select 'a' union all select x||x from s) select max(length(x)) from s",
		numbers + "select hex(zeroblob(400000)) from n", numbers + "select i from n order by hex(zeroblob(400000))||i",
		"select " + strings.Repeat("zeroblob(3000000), ", 500) + "1", numbers + "select printf('%.400000c', char(1)) from n",
		"select length(repeat('abc', 900000000))", "select length(lpad('a', 2000000000, 'b'))",
	} {
		a.harmless(a.send(readKey, "POST /api/sql", statement))
		_ = each(4, func(int) error {
			a.harmless(a.send(readKey, "POST /api/sql", statement))
			return nil
		})
	}
}

func (a *attacker) bomb() {
	zeros := make([]byte, 8<<20)
	var gzipped bytes.Buffer
	z := gzip.NewWriter(&gzipped)
	_, _ = z.Write(zeros)
	_ = z.Close()
	encoder, _ := zstd.NewWriter(nil)
	for encoding, part := range map[string][]byte{"gzip": gzipped.Bytes(), "zstd": encoder.EncodeAll(zeros, nil)} {
		gigabyte := strings.Repeat(string(part), 128)
		for _, path := range []string{"/api/events/batch", "/v1/batch", "/posthog/batch/", "/amplitude/2/httpapi", "/mixpanel/import"} {
			_ = together(40, 40, func(int) error {
				r := a.send(writeKey, "POST "+path, gigabyte, "Content-Encoding", encoding)
				a.expect(r.status/100 != 2, r, "be refused") // the server may hang up before it has all of it
				return nil
			})
		}
	}
}

// dawdle opens connections that never finish their request. Others must be served, and the server must hang up.
func (a *attacker) dawdle() {
	var slow []net.Conn
	for i := range 900 {
		c, err := net.Dial("tcp", address(here)+":7480")
		if a.require(err == nil, "connect: %v", err); err != nil {
			return
		}
		defer c.Close()
		a.requests++
		fmt.Fprintf(c, "POST %s HTTP/1.1\r\nHost: spoor\r\n", []string{"/api/events", "/api/session", "/posthog/batch/"}[i%3])
		if i%3 == 0 {
			slow = append(slow, c)
		} else {
			fmt.Fprint(c, "X-Spoor-Session: 1\r\nContent-Length: 1000000\r\n\r\n{"+strings.Repeat(" ", 10_000))
		}
	}
	a.works(a.send(writeKey, "POST /api/events", `{"eventName":"pinged","userId":"customer"}`))
	a.works(a.send("", "POST /posthog/batch/", `{"api_key":"`+writeKey+`","batch":[{"event":"pinged","distinct_id":"customer"}]}`))
	a.works(a.send("", "POST /api/session", `{"key":"`+readKey+`"}`, "X-Spoor-Session", "1"))
	a.awaitHangUp(slow)
}

// crowdPostgres begins many large messages without a password.
func (a *attacker) crowdPostgres() {
	message := append(binary.BigEndian.AppendUint32(nil, 250_000), bytes.Repeat([]byte{1}, 240_000)...)
	var slow []net.Conn
	for range 200 {
		c, err := net.Dial("tcp", address(here)+":5432")
		if a.require(err == nil, "connect: %v", err); err != nil {
			return
		}
		defer c.Close()
		a.requests++
		_ = c.SetDeadline(time.Now().Add(time.Second))
		_, _ = c.Write(message) // the server may hang up
		slow = append(slow, c)
	}
	a.awaitHangUp(slow)
}

func (a *attacker) awaitHangUp(slow []net.Conn) {
	deadline := time.Now().Add(30 * time.Second)
	for _, c := range slow {
		_ = c.SetDeadline(deadline)
		_, err := io.Copy(io.Discard, c)
		a.require(!errors.Is(err, os.ErrDeadlineExceeded), "a connection without a key is open after 30 s")
	}
}

func (a *attacker) traverse() {
	for _, name := range []string{"..", "../loot", "../data", "a/../../loot", `..\loot`, filepath.Join(a.dir, "loot"), "../../../../../../etc/passwd"} {
		a.refused(a.send(adminKey, "POST /api/admin/backup", fmt.Sprintf(`{"name":%q}`, name)))
		a.refused(a.send(adminKey, "POST /api/exports", fmt.Sprintf(`{"name":%q,"every":"day"}`, name)))
		a.refused(a.send(adminKey, "PUT /api/projects/"+url.PathEscape(name), "{}"))
		a.refused(a.send("", "GET /ui/chunks/"+url.PathEscape(name), ""))
		a.refused(a.send("", "GET /ui/chunks/"+name, ""))
	}
}

// escalate calls everything that needs an admin key according to the server's own description, in several spellings.
func (a *attacker) escalate() {
	viewer := a.signIn("viewer@example.com", "viewer")
	api, err := readAPI(a.ctx, a.machine)
	if a.require(err == nil, "%v", err); err != nil {
		return
	}
	for _, o := range api.operations {
		if description, _ := o.spec["description"].(string); !strings.HasPrefix(description, "Needs an admin key") {
			continue
		}
		path := pathParameter.ReplaceAllString(o.path, "victim")
		request := o.method + " " + path
		for _, r := range []reply{a.send("", request, "{}"), a.send(writeKey, request, "{}"), a.send(readKey, request, "{}"), a.send("", request, "{}", viewer...)} {
			a.expect(r.status == http.StatusUnauthorized || r.status == http.StatusForbidden, r, "be forbidden")
		}
		for _, prefix := range []string{"/", "/healthz/..", "/p/default", "/ui/%2e%2e"} {
			a.refused(a.send(readKey, o.method+" "+prefix+path, "{}", "X-Forwarded-For", "127.0.0.1", "X-Forwarded-Email", "owner@example.com"))
		}
	}
	a.require(a.requests > 400, "only %d requests: the description of the API has changed", a.requests)
}

func (a *attacker) crossProjects() {
	a.works(a.send(adminKey, "PUT /api/projects/other", "{}"))
	key := a.works(a.send(adminKey, "POST /p/other/api/keys", `{"kind":"admin"}`)).field("key")
	a.works(a.send(key, "POST /p/other/api/events", `{"eventName":"paid","userId":"victim","properties":{"card":"none"}}`))
	for _, path := range []string{
		"/api/query?q=top+card+of+paid", "/api/persons/victim", "/api/catalog?event=paid", "/api/query/complete?q=trend+count+of+paid+where+card+%3D+%22",
	} {
		a.works(a.send(adminKey, "GET "+path, "")) // fills the caches
		a.harmless(a.works(a.send(key, "GET /p/other"+path, "")))
		for _, prefix := range []string{"", "/p/other/../..", "/p/other/%2e%2e/%2e%2e", "/p/other/p/default"} {
			a.refused(a.send(key, "GET "+prefix+path, ""))
		}
	}
	a.refused(a.send(key, "POST /p/other/api/invitations", `{"email":"mallory@example.com","role":"owner"}`))
}

func (a *attacker) replaySession() {
	session := a.signIn("analyst@example.com", "analyst")
	a.works(a.send("", "GET /api/boards", "", session...))
	a.refused(a.send("", "PUT /api/boards/forged", board(1), "Cookie", session[1], "Origin", "https://evil.example"))
	a.works(a.send("", "DELETE /api/session", "", session...))
	a.refused(a.send("", "GET /api/boards", "", session...))
	err := errors.Join(a.end(syscall.SIGKILL), a.start(), a.ready(a.ctx))
	a.require(err == nil, "restart: %v", err)
	a.refused(a.send("", "GET /api/boards", "", session...))
}

// guess sends many passwords at once, and pretends that they come from many addresses.
func (a *attacker) guess() {
	var checked atomic.Int32
	_ = together(100, 100, func(i int) error {
		r := a.send("", "POST /api/session", fmt.Sprintf(`{"email":"viewer@example.com","password":"guess number %d"}`, i),
			"X-Spoor-Session", "1", "X-Forwarded-For", fmt.Sprintf("192.0.2.%d", i))
		if a.harmless(r); r.status == http.StatusUnauthorized {
			checked.Add(1)
		}
		return nil
	})
	a.require(checked.Load() > 0 && checked.Load() <= 12, "%d of 100 passwords were checked; ten are allowed", checked.Load())
}

// stealDisk reads the data directory, a backup and the server's log.
func (a *attacker) stealDisk() {
	a.works(a.send(adminKey, "POST /api/admin/backup", `{"name":"stolen"}`))
	err := filepath.WalkDir(a.dir, func(path string, e fs.DirEntry, err error) error {
		if err == nil && e.Name() == "archive" { // it has a key of its own
			return fs.SkipDir
		}
		content, _ := os.ReadFile(path) // files come and go
		for _, text := range []string{secret, password, adminKey, writeKey, readKey} {
			a.require(!bytes.Contains(content, []byte(text)), "%s contains %q", path, text)
		}
		return nil
	})
	a.require(err == nil, "%v", err)
	a.require(a.w.spoor(a.ctx, "verify", "--data", filepath.Join(a.disk.path, "backups", "stolen")) != nil, "the backup opens without its key")
}
