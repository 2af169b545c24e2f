package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"
	"text/tabwriter"
	"time"

	"spoor/tools/internal/client"
	"spoor/tools/internal/render"
)

// archiveConsole is the environment of the archive commands.
type archiveConsole struct {
	Stdout, Stderr io.Writer
	Terminal       bool // whether Stderr is a terminal
	Connect        func(connections int) (*client.Client, error)
}

// adminConsole is the environment of the governance commands.
type adminConsole struct {
	Stdin          io.Reader
	Stdout, Stderr io.Writer
	Server         string // its URL
	Connect        func() (*client.Client, error)

	read client.Versions // so that a command never overwrites a change that it has not seen
}

// confirm shows what a command would do, and asks whether to go on. It writes to Stderr, so that the output
// of a command with --json stays JSON.
func (c *adminConsole) confirm(preview string) error {
	if _, err := fmt.Fprintf(c.Stderr, "%s\nType yes to continue: ", preview); err != nil {
		return err
	}
	answer, err := readAnswer(c.Stdin)
	if err != nil {
		return err
	}
	if answer != "yes" {
		_, _ = fmt.Fprintln(c.Stderr)
		return errors.New("nothing was changed; scripts can add --yes")
	}
	return nil
}

// affected describes the events that a command would delete or change.
type affected struct {
	People            int64
	FirstDay, LastDay string
	Example           struct {
		Event, User string
		Time        time.Time
	}
}

// describe returns text such as "3 events of 2 people from 2026-05-01 to 2026-05-03, such as view by ada on
// 2026-05-01 10:00".
func (a *affected) describe(events int64) string {
	if events == 0 {
		return "no events"
	}
	return fmt.Sprintf("%s of %s %s, such as %s by %s on %s", countOf(events, "event"), describePersons(a.People), a.days(),
		render.Printable(a.Example.Event), render.Printable(a.Example.User), a.Example.Time.Format("2006-01-02 15:04"))
}

// ofUser is describe for the events of a single user.
func (a *affected) ofUser(events int64) string {
	if events == 0 {
		return "no events"
	}
	return fmt.Sprintf("%s %s, such as %s", countOf(events, "event"), a.days(), render.Printable(a.Example.Event))
}

func (a *affected) days() string {
	if a.FirstDay == a.LastDay {
		return "on " + a.FirstDay
	}
	return "from " + a.FirstDay + " to " + a.LastDay
}

func describePersons(n int64) string {
	if n == 1 {
		return "1 person"
	}
	return render.Count(n) + " people"
}

// readAnswer reads the answer to a question, without surrounding white space. The end of the input is an
// empty answer.
func readAnswer(in io.Reader) (string, error) {
	line, err := bufio.NewReader(io.LimitReader(in, 1<<10)).ReadString('\n')
	if err != nil && !errors.Is(err, io.EOF) {
		return "", err
	}
	return strings.TrimSpace(line), nil
}

// maxFileBytes is the maximum size of a file that is sent in one request.
const maxFileBytes = 16 << 20

func (c *adminConsole) readFile(name string) ([]byte, error) {
	in := c.Stdin
	if name != "-" {
		f, err := os.Open(name)
		if err != nil {
			return nil, err
		}
		defer f.Close()
		in = f
	}
	b, err := io.ReadAll(io.LimitReader(in, maxFileBytes+1))
	if err == nil && len(b) > maxFileBytes {
		err = fmt.Errorf("%s is larger than %d bytes", name, maxFileBytes)
	}
	return b, err
}

// call sends a request and decodes the response into value, unless value is nil.
func (c *adminConsole) call(ctx context.Context, method, path string, args url.Values, body []byte,
	value any,
) (json.RawMessage, error) {
	server, err := c.Connect()
	if err != nil {
		return nil, err
	}
	defer server.Close()
	if c.read == nil {
		c.read = client.Versions{}
	}
	answer, err := server.CallWith(ctx, c.read, method, path, args, body)
	if err == nil && value != nil {
		err = json.Unmarshal(answer, value)
	}
	return answer, err
}

// warn writes the warnings of a response.
func (c *adminConsole) warn(warnings []string) {
	for _, warning := range warnings {
		_, _ = fmt.Fprintf(c.Stderr, "spoor: %s\n", render.Printable(warning))
	}
}

func (c *adminConsole) show(answer json.RawMessage) error { return client.WriteJSON(c.Stdout, answer) }

// list prints what the server has at path, which it reads into all: as JSON, or as the table that rows returns. none is for an empty one.
func (c *adminConsole) list(ctx context.Context, path string, asJSON bool, all any, none string, rows func() [][]string) error {
	answer, err := c.call(ctx, http.MethodGet, path, nil, nil, all)
	if err != nil {
		return err
	}
	if asJSON {
		return c.show(answer)
	}
	table := rows()
	if len(table) == 1 {
		_, err := fmt.Fprintln(c.Stdout, none)
		return err
	}
	return c.table(table)
}

// table prints rows with aligned columns. The first row is the header.
func (c *adminConsole) table(rows [][]string) error {
	w := tabwriter.NewWriter(c.Stdout, 0, 0, 2, ' ', 0)
	for _, row := range rows {
		for i := range row {
			row[i] = render.Printable(row[i])
		}
		_, _ = fmt.Fprintln(w, strings.Join(row, "\t"))
	}
	return w.Flush()
}

// clusterConsole is the environment of the cluster commands.
type clusterConsole struct {
	Stdin    io.Reader
	Stdout   io.Writer
	Terminal bool // whether Stdout is a terminal
	// Connect returns a client for a server; "" is the server that the flags name. Requests are
	// retried for retryFor, or not at all if it is negative.
	Connect func(server string, retryFor time.Duration) (*client.Client, error)
}

// patience is how long a change is retried while the cluster has no leader.
const patience = 30 * time.Second

func (c *clusterConsole) call(ctx context.Context, method, path string, args url.Values, body any,
	value any,
) (json.RawMessage, error) {
	server, err := c.Connect("", patience)
	if err != nil {
		return nil, err
	}
	defer server.Close()
	var b []byte
	if body != nil {
		if b, err = json.Marshal(body); err != nil {
			return nil, err
		}
	}
	answer, err := server.Call(ctx, method, path, args, b)
	if err == nil && value != nil {
		err = json.Unmarshal(answer, value)
	}
	return answer, err
}

func (c *clusterConsole) show(answer json.RawMessage) error {
	return client.WriteJSON(c.Stdout, answer)
}
