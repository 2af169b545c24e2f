package main

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"spoor/tools/internal/client"
	"spoor/tools/internal/render"
)

// ExportCmd exports events.
type ExportCmd struct {
	Out         string   `help:"Output file; - is standard output." short:"o" default:"-" placeholder:"FILE"`
	Format      string   `help:"Output format: ${enum}." enum:"ndjson,csv,parquet" default:"ndjson" short:"f"`
	From        string   `help:"Start time: 2026-05-01, or 2026-05-01T10:00:00Z." placeholder:"TIME"`
	To          string   `help:"End time, exclusive." placeholder:"TIME"`
	Where       string   `help:"Condition in the query language." placeholder:"CONDITION"`
	Event       []string `help:"Event names; all by default." placeholder:"NAME"`
	Columns     []string `help:"Columns of a CSV file, or fields that get their own column in Parquet. In CSV, * is one column for each property, for spreadsheets." placeholder:"FIELD"`
	Limit       int      `help:"Maximum number of events." placeholder:"N"`
	Name        string   `help:"Let the server write the export into its Parquet archive under this name. Needs an admin key." placeholder:"NAME"`
	Every       string   `help:"With --name: write a file for each day or hour that ends, starting at --from." enum:",day,hour" default:"" placeholder:"PERIOD"`
	Window      int      `help:"With --every: number of periods that each file covers." placeholder:"N"`
	Delay       string   `help:"With --every: how long to wait for late events after a period ends. Default: 6h for days, 15m for hours." placeholder:"TIME"`
	IncludeLate bool     `help:"With --name: write a file again, under a new name, when more events of its period arrive."`
	Resume      bool     `help:"Continue after the last complete line of the output file (ndjson only)."`
}

// Help implements kong.HelpProvider.
func (ExportCmd) Help() string {
	return `Events are sorted by time, then eventId. An ndjson export continues by itself after a lost connection, and with --resume after an interruption. In CSV, text that a spreadsheet would run as a formula starts with an apostrophe.

Examples:

    spoor export --from 2026-05-01 --to 2026-06-01 -o may.ndjson
    spoor export --from 2026-05-01 --to 2026-06-01 -o may.ndjson --resume
    spoor export --event purchase --where 'properties.price > 100' --format csv --columns eventId,timestamp,properties.price
    spoor export --format parquet -o all.parquet
    spoor export --format parquet --from 2026-05-01 --to 2026-06-01 --name may   # into the archive, in the background
    spoor export --format csv --name daily --from 2026-05-01 --every day --window 7
    spoor exports                                                              # list exports`
}

// call is the body of the API request.
type call struct {
	From    string          `json:"from,omitempty"`
	To      string          `json:"to,omitempty"`
	Where   string          `json:"where,omitempty"`
	Events  []string        `json:"events,omitempty"`
	Format  string          `json:"format"`
	Columns []string        `json:"columns,omitempty"`
	Limit   int             `json:"limit,omitempty"`
	Cursor  json.RawMessage `json:"cursor,omitempty"`
}

// maxTries is how often an interrupted export is resumed without receiving another line.
const maxTries = 5

// maxLine is the maximum length of a line of an export, in bytes.
const maxLine = 8 << 20

// Run implements the command.
func (c *ExportCmd) Run(ctx context.Context, env *environment) (err error) {
	if c.Resume && (c.Format != "ndjson" || c.Out == "-") {
		return errors.New("--resume continues an ndjson file; name it with --out")
	}
	if c.Name != "" {
		return c.intoArchive(ctx, env)
	}
	server, err := env.connect(1, 2*time.Minute)
	if err != nil {
		return err
	}
	defer server.Close()
	if c.Every != "" || c.Window != 0 || c.Delay != "" || c.IncludeLate {
		return errors.New("--every, --window, --delay and --include-late need --name")
	}
	request := call{
		From: c.From, To: c.To, Where: c.Where, Events: c.Event, Format: c.Format, Columns: c.Columns,
		Limit: c.Limit,
	}
	out, before := env.Stdout, int64(0)
	if c.Out != "-" {
		flags := os.O_CREATE | os.O_RDWR | os.O_TRUNC
		if c.Resume {
			flags = os.O_CREATE | os.O_RDWR
		}
		f, err := os.OpenFile(c.Out, flags, 0o600)
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, f.Close()) }()
		if c.Resume {
			if request.Cursor, before, err = lastLine(f); err != nil {
				return fmt.Errorf("--resume %s: %w", c.Out, err)
			}
		}
		out = f
	}
	if c.Limit > 0 {
		if request.Limit = c.Limit - int(before); request.Limit <= 0 {
			return nil
		}
	}
	var done, total atomic.Int64
	done.Store(before)
	total.Store(c.count(ctx, server, env))
	stop := env.bar(func() (int64, int64) { return done.Load(), total.Load() })
	err = c.copy(ctx, server, request, out, &done)
	stop()
	if err == nil && c.Out != "-" && c.Format == "ndjson" {
		env.notef("%s events in %s\n", render.Count(done.Load()), c.Out)
	}
	return err
}

// count returns the number of events for the progress bar, or 0 if it is unknown.
func (c *ExportCmd) count(ctx context.Context, server *client.Client, env *environment) int64 {
	if !env.StderrTerminal || c.Format != "ndjson" || len(c.Event) > 0 || strings.ContainsAny(c.Where, "#\n") {
		return 0
	}
	text := fmt.Sprintf("trend count of any from %q to %q", cmp.Or(c.From, "1900-01-01"), cmp.Or(c.To, "2199-12-31"))
	if c.Where != "" {
		text += " where (" + c.Where + ")"
	}
	answer, err := server.Query(ctx, text, false)
	var a struct {
		Series []struct{ Points []struct{ Value int64 } }
	}
	if err != nil || json.Unmarshal(answer, &a) != nil || len(a.Series) != 1 || len(a.Series[0].Points) != 1 {
		return 0
	}
	if n := a.Series[0].Points[0].Value; c.Limit == 0 || n < int64(c.Limit) {
		return n
	}
	return int64(c.Limit)
}

// copy writes the response to out. An interrupted ndjson export resumes after the last complete
// line.
func (c *ExportCmd) copy(ctx context.Context, server *client.Client, request call, out io.Writer,
	done *atomic.Int64,
) error {
	for tries := 0; ; tries++ {
		body, err := server.Open(ctx, client.Request{Method: http.MethodPost, Path: "/api/events/export", Body: request})
		if err != nil {
			return err
		}
		if c.Format != "ndjson" {
			_, err = io.Copy(out, body)
			return errors.Join(err, body.Close())
		}
		n, last, err := copyLines(out, body, done)
		if cerr := body.Close(); err == nil {
			err = cerr
		}
		if err == nil {
			return nil
		}
		if n > 0 {
			tries, request.Cursor = 0, last
			if c.Limit > 0 {
				if request.Limit = c.Limit - int(done.Load()); request.Limit <= 0 {
					return nil
				}
			}
		}
		var own *writeError
		if ctx.Err() != nil || errors.As(err, &own) || tries >= maxTries {
			return fmt.Errorf("export interrupted after %d events: %w; run it again with --resume", done.Load(), err)
		}
	}
}

// writeError is a failure of the local disk, which a retry does not fix.
type writeError struct{ error }

// copyLines copies complete lines only.
func copyLines(out io.Writer, in io.Reader, done *atomic.Int64) (n int64, last json.RawMessage, err error) {
	lines := bufio.NewReaderSize(in, 256<<10)
	buffered := bufio.NewWriterSize(out, 256<<10)
	defer func() {
		if ferr := buffered.Flush(); ferr != nil {
			err = &writeError{ferr}
		}
	}()
	for {
		line, err := lines.ReadBytes('\n')
		if errors.Is(err, io.EOF) && len(line) == 0 {
			return n, last, nil
		}
		if err != nil {
			return n, last, err
		}
		if _, err := buffered.Write(line); err != nil {
			return n, last, &writeError{err}
		}
		last = json.RawMessage(bytes.TrimSpace(line))
		n++
		done.Add(1)
	}
}

// lastLine finds the last complete line of an ndjson file, truncates the file after it, and counts
// the lines.
func lastLine(f *os.File) (last json.RawMessage, lines int64, err error) {
	in := bufio.NewReaderSize(f, 256<<10)
	end := int64(0)
	for {
		line, err := in.ReadBytes('\n')
		if len(line) > maxLine {
			return nil, 0, fmt.Errorf("line %d has %d bytes; this file is not an export", lines+1, len(line))
		}
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, 0, err
		}
		last, end = json.RawMessage(bytes.TrimSpace(line)), end+int64(len(line))
		lines++
	}
	if last != nil && !json.Valid(last) {
		return nil, 0, fmt.Errorf("line %d is not an event", lines)
	}
	if err := f.Truncate(end); err != nil {
		return nil, 0, err
	}
	_, err = f.Seek(end, io.SeekStart)
	return last, lines, err
}
