package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"strings"
	"text/tabwriter"
	"time"

	"spoor/tools/internal/client"
	"spoor/tools/internal/render"
)

// confirm shows what a command would do, and asks whether to go on. It writes to Stderr, so that the output
// of a command with --json stays JSON.
func (env *environment) confirm(preview string) error {
	env.notef("%s\nType yes to continue: ", preview)
	answer, err := readAnswer(env.Stdin)
	if err != nil {
		return err
	}
	if answer != "yes" {
		env.notef("\n")
		return errors.New("nothing was changed; scripts can add --yes")
	}
	return nil
}

// affected describes the events that a command would delete or change.
type affected struct {
	Persons           int64 `json:"people"`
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
	return fmt.Sprintf("%s of %s %s, such as %s by %s on %s", countOf(events, "event"), describePersons(a.Persons), a.days(),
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

func (env *environment) readFile(name string) ([]byte, error) {
	in, err := env.input(name)
	if err != nil {
		return nil, err
	}
	defer in.Close()
	b, err := io.ReadAll(io.LimitReader(in, maxFileBytes+1))
	if err == nil && len(b) > maxFileBytes {
		err = fmt.Errorf("%s is larger than %d bytes", name, maxFileBytes)
	}
	return b, err
}

// warn writes the warnings of a response.
func (env *environment) warn(warnings []string) {
	for _, warning := range warnings {
		env.notef("spoor: %s\n", render.Printable(warning))
	}
}

// table prints rows with aligned columns. The first row is the header.
func (env *environment) table(rows [][]string) error {
	w := tabwriter.NewWriter(env.Stdout, 0, 0, 2, ' ', 0)
	for _, row := range rows {
		for i := range row {
			row[i] = render.Printable(row[i])
		}
		_, _ = fmt.Fprintln(w, strings.Join(row, "\t"))
	}
	return w.Flush()
}

// call sends a request to the server and decodes the response into result, unless that is nil.
func (env *environment) call(ctx context.Context, r client.Request, result any) error {
	server, err := env.connect(1, time.Minute)
	if err != nil {
		return err
	}
	defer server.Close()
	r.Read = env.read
	return server.Call(ctx, r, result)
}

// do sends a request, and prints a message if it succeeds.
func (env *environment) do(ctx context.Context, r client.Request, format string, args ...any) error {
	if err := env.call(ctx, r, nil); err != nil {
		return err
	}
	return env.printf(format, args...)
}

// showResponse sends a request and prints the response as JSON.
func (env *environment) showResponse(ctx context.Context, r client.Request) error {
	var response json.RawMessage
	if err := env.call(ctx, r, &response); err != nil {
		return err
	}
	return env.show(response)
}

// jsonFlag is shared by the commands that can print the server's response instead of describing it.
type jsonFlag struct {
	JSON bool `help:"Print the response as JSON." name:"json"`
}

// ask sends a request and decodes the response into result. done reports that there is nothing to describe: the request has
// failed, or --json has printed the response.
func (f jsonFlag) ask(ctx context.Context, env *environment, r client.Request, result any) (done bool, err error) {
	if f.JSON {
		return true, env.showResponse(ctx, r)
	}
	err = env.call(ctx, r, result)
	return err != nil, err
}

// printf writes to Stdout. Like a bufio.Writer it keeps the first error, with which the command fails at its end, so callers may
// ignore the result.
func (env *environment) printf(format string, args ...any) error {
	if env.writeErr == nil {
		_, env.writeErr = fmt.Fprintf(env.Stdout, format, args...)
	}
	return env.writeErr
}

// notef writes to Stderr. If that fails, there is nowhere to say so.
func (env *environment) notef(format string, args ...any) {
	_, _ = fmt.Fprintf(env.Stderr, format, args...)
}

// show prints indented JSON.
func (env *environment) show(response json.RawMessage) error {
	var indented bytes.Buffer
	if err := json.Indent(&indented, response, "", "  "); err != nil {
		return fmt.Errorf("the response is not JSON: %w", err)
	}
	return env.printf("%s\n", &indented)
}

// list prints a table, or none if it has only a header.
func (env *environment) list(rows [][]string, none string) error {
	if len(rows) == 1 {
		return env.printf("%s\n", none)
	}
	return env.table(rows)
}

// input opens a file; - is standard input.
func (env *environment) input(name string) (io.ReadCloser, error) {
	if name == "-" {
		return io.NopCloser(env.Stdin), nil
	}
	return os.Open(name)
}

// nonEmpty returns the parameters of a request that have a value.
func nonEmpty(parameters map[string]string) url.Values {
	args := url.Values{}
	for name, value := range parameters {
		if value != "" {
			args.Set(name, value)
		}
	}
	return args
}

// withJSON is a decoded response together with its JSON, for commands that need both.
type withJSON[T any] struct {
	Value T
	JSON  json.RawMessage
}

// UnmarshalJSON implements json.Unmarshaler.
func (r *withJSON[T]) UnmarshalJSON(data []byte) error {
	r.JSON = bytes.Clone(data)
	return json.Unmarshal(data, &r.Value)
}

// print prints a response with --json, and describes it otherwise.
func (f jsonFlag) print(env *environment, response json.RawMessage, describe func() error) error {
	if f.JSON {
		return env.show(response)
	}
	return describe()
}

// do sends a request, and prints the response with --json and a message otherwise.
func (f jsonFlag) do(ctx context.Context, env *environment, r client.Request, message string) error {
	if f.JSON {
		return env.showResponse(ctx, r)
	}
	return env.do(ctx, r, "%s\n", message)
}
