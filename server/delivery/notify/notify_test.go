package notify

import (
	"bufio"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

var message = Message{
	ID: "msg_p5jXN8AQM9LWM0D4loKWxJek", Group: "spoor-buys", Title: "Alert: No <purchases>", Text: "The value is 0 & falls.",
	Link: "https://spoor.example/#/alerts", At: time.Date(2026, 5, 4, 12, 0, 0, 0, time.UTC),
}

func TestEachServiceGetsTheMessageInItsOwnForm(t *testing.T) {
	var got map[string]any
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		got = nil
		if json.NewDecoder(r.Body).Decode(&got) != nil {
			t.Error("no JSON")
		}
	}))
	defer server.Close()
	s := NewSender(Options{AllowPrivate: true})
	send := func(c Channel, m Message) {
		t.Helper()
		c.URL = server.URL
		require.NoError(t, c.Check())
		require.NoError(t, s.Send(t.Context(), c, m))
	}
	send(Channel{Type: Slack}, message)
	require.Equal(t, "*Alert: No &lt;purchases&gt;*\nThe value is 0 &amp; falls.\nhttps://spoor.example/#/alerts", got["text"])
	send(Channel{Type: Discord}, message)
	require.Equal(t, "**Alert: No <purchases>**\nThe value is 0 & falls.\nhttps://spoor.example/#/alerts", got["content"])
	send(Channel{Type: Teams}, message)
	require.Equal(t, "message", got["type"])
	send(Channel{Type: PagerDuty, Secret: "key"}, message)
	require.Equal(t, []any{"trigger", "spoor-buys", "key"}, []any{got["event_action"], got["dedup_key"], got["routing_key"]})
	solved := message
	solved.Solved = true
	send(Channel{Type: PagerDuty, Secret: "key"}, solved)
	require.Equal(t, []any{"resolve", "spoor-buys"}, []any{got["event_action"], got["dedup_key"]})
}

func TestAChannelThatCannotWorkIsRefused(t *testing.T) {
	for text, c := range map[string]Channel{
		"unknown type":         {Type: "fax"},
		"1 to 50":              {Type: Email},
		"not a mail address":   {Type: Email, To: []string{"ada"}},
		"https://":             {Type: Slack, URL: "file:///etc/passwd"},
		"integration key":      {Type: PagerDuty},
		"secret must be base6": {Type: Webhook, URL: "https://example.com", Secret: "my secret"},
	} {
		require.ErrorContains(t, c.Check(), text)
	}
}

func TestAMailArrives(t *testing.T) {
	s, received := newMailServer(t)
	c := Channel{Type: Email, To: []string{"ada@example.com", "bob@example.com"}}
	require.NoError(t, s.Send(t.Context(), c, message))
	text := <-received
	for _, part := range []string{
		"RCPT TO:<ada@example.com>", "RCPT TO:<bob@example.com>", "Subject: Alert: No <purchases>", "The value is 0 & falls.",
		"Message-ID: <msg_p5jXN8AQM9LWM0D4loKWxJek@spoor>", "Auto-Submitted: auto-generated",
	} {
		require.Contains(t, text, part)
	}
	require.ErrorContains(t, NewSender(Options{}).Send(t.Context(), c, message), "--smtp")
}

func TestAMailWithPicturesCanBeUnsubscribedFrom(t *testing.T) {
	s, received := newMailServer(t)
	report := message
	report.HTML = `<p>3 &lt; 4</p><img src="cid:chart1.png">`
	report.Pictures = []Picture{{"chart1.png", []byte("PNG")}}
	report.Unsubscribe = "https://spoor.example/unsubscribe?to=ada"
	require.NoError(t, s.Send(t.Context(), Channel{Type: Email, To: []string{"ada@example.com"}}, report))
	text := <-received
	for _, part := range []string{
		"multipart/alternative", "text/plain", "text/html", "Content-Id: <chart1.png>", "<https://spoor.example/unsubscribe?to=ada>",
		"List-Unsubscribe-Post: List-Unsubscribe=One-Click",
	} {
		require.Contains(t, text, part)
	}
}

func TestARefusedRecipientIsFinalAndAMissingServerIsNot(t *testing.T) {
	s, _ := newMailServer(t)
	c := Channel{Type: Email, To: []string{"nobody@example.com"}}
	err := s.Send(t.Context(), c, message)
	require.ErrorContains(t, err, "no such user")
	require.True(t, IsFinal(err))
	require.False(t, IsFinal(NewSender(Options{}).Send(t.Context(), c, message)))
}

// newMailServer receives one mail.
func newMailServer(t *testing.T) (*Sender, <-chan string) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = listener.Close() })
	received := make(chan string, 1)
	go func() {
		conn, err := listener.Accept()
		if err == nil {
			received <- receiveMail(conn)
		}
	}()
	server, err := ParseMailServer("smtp://"+listener.Addr().String(), "Spoor <spoor@example.com>")
	require.NoError(t, err)
	return NewSender(Options{Mail: server}), received
}

// receiveMail speaks SMTP with a client and returns what it said.
func receiveMail(conn net.Conn) string {
	defer func() { _ = conn.Close() }()
	var all strings.Builder
	in := bufio.NewReader(conn)
	say := func(line string) { _, _ = io.WriteString(conn, line+"\r\n") }
	say("220 test")
	isBody := false
	for {
		line, err := in.ReadString('\n')
		if err != nil {
			return all.String()
		}
		all.WriteString(line)
		switch verb := strings.ToUpper(strings.TrimSpace(line)); {
		case isBody && verb == ".":
			isBody = false
			say("250 stored")
		case isBody:
		case verb == "DATA":
			isBody = true
			say("354 go on")
		case strings.HasPrefix(verb, "RCPT TO:<NOBODY@"):
			say("550 no such user")
		case verb == "QUIT":
			return all.String() // without an answer: the mail has arrived all the same
		default:
			say("250 ok")
		}
	}
}
