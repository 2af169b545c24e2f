package main

import (
	"bytes"
	"context"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"spoor/server/archive/parquet"
	"spoor/tools/internal/client"
	"spoor/tools/internal/render"
)

// featureExport makes a training set.
type featureExport struct {
	Labels   string   `help:"CSV or Parquet file with a row for each person and time: the columns userId and time, and any others, which are copied." required:"" type:"existingfile" placeholder:"FILE"`
	Out      string   `help:"Output file, .parquet or .csv; - is standard output, as CSV." short:"o" aliases:"to" default:"-" placeholder:"FILE"`
	Features []string `help:"Names of features; all by default." placeholder:"NAME"`
	Known    string   `help:"When an event counts: received, only for later rows; happened, also if it was received later, because it was imported." enum:",received,happened" default:"" placeholder:"SINCE"`
}

// Help implements kong.HelpProvider.
func (featureExport) Help() string {
	return examples("Each row gets the features as they were known at its time: only events count that had happened and been received by then. So a model learns nothing from the future.",
		"spoor feature export --labels labels.csv -o training.parquet",
		"spoor feature export --labels labels.parquet --features orders_30d,revenue -o training.csv")
}

// Limits of a request for a part of a training set.
const (
	exportedRows  = 100_000
	exportedBytes = 8 << 20
)

// Run implements the command.
func (x *featureExport) Run(ctx context.Context, env *environment) (err error) {
	labels, err := x.read()
	if err != nil {
		return fmt.Errorf("read %s: %w", x.Labels, err)
	}
	server, err := env.connect(1, 2*time.Minute)
	if err != nil {
		return err
	}
	defer server.Close()
	out := env.Stdout
	if x.Out != "-" {
		f, err := os.OpenFile(x.Out+".part", os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
		if err != nil {
			return err
		}
		defer func() {
			if err = errors.Join(err, f.Close()); err != nil {
				_ = os.Remove(f.Name())
				return
			}
			err = os.Rename(f.Name(), x.Out)
		}()
		out = f
	}
	var done atomic.Int64
	stop := env.bar(func() (int64, int64) { return done.Load(), int64(len(labels.rows)) })
	err = x.export(ctx, server, labels, out, &done)
	stop()
	if err == nil && x.Out != "-" {
		env.notef("%s rows in %s\n", render.Count(done.Load()), x.Out)
	}
	return err
}

// labelTable is a file of labels.
type labelTable struct {
	header []string
	rows   [][]string
}

func (x *featureExport) read() (*labelTable, error) {
	f, err := os.Open(x.Labels)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	magic := make([]byte, 4)
	if _, err := f.ReadAt(magic, 0); err == nil && string(magic) == "PAR1" {
		return readParquetTable(f)
	}
	rows, err := csv.NewReader(f).ReadAll()
	if err != nil {
		return nil, err
	}
	if len(rows) == 0 {
		return nil, errors.New("the file is empty")
	}
	rows[0][0] = strings.TrimPrefix(rows[0][0], "\ufeff")
	return &labelTable{header: rows[0], rows: rows[1:]}, nil
}

func readParquetTable(f *os.File) (*labelTable, error) {
	t := &labelTable{}
	at := map[string]int{}
	err := parquet.EachRow(f, "Z", func(object []byte) error {
		row := make([]string, len(t.header))
		d := json.NewDecoder(bytes.NewReader(object))
		d.UseNumber()
		if _, err := d.Token(); err != nil { // {
			return err
		}
		for d.More() {
			key, err := d.Token()
			if err != nil {
				return err
			}
			var value any
			if err := d.Decode(&value); err != nil {
				return err
			}
			name := key.(string)
			if _, known := at[name]; !known {
				at[name] = len(t.header)
				t.header = append(t.header, name)
				row = append(row, "")
			}
			if row[at[name]], err = cellText(value); err != nil {
				return err
			}
		}
		t.rows = append(t.rows, row)
		return nil
	})
	for i, row := range t.rows { // columns that had no value at first
		t.rows[i] = append(row, make([]string, len(t.header)-len(row))...)
	}
	return t, err
}

// cellText writes a value of JSON as a cell.
func cellText(value any) (string, error) {
	if text, ok := value.(string); ok {
		return text, nil
	}
	text, err := json.Marshal(value)
	return string(text), err
}

// numbers returns the columns that have nothing but numbers.
func (t *labelTable) numbers() (names []string) {
	for i, name := range t.header {
		some, all := false, true
		for _, row := range t.rows {
			if row[i] != "" {
				_, err := strconv.ParseFloat(row[i], 64)
				some = true
				all = all && err == nil
			}
		}
		if some && all {
			names = append(names, name)
		}
	}
	return names
}

// part returns the next rows as CSV with a header, and their number.
func (t *labelTable) part(from int) ([]byte, int, error) {
	var b bytes.Buffer
	w := csv.NewWriter(&b)
	if err := w.Write(t.header); err != nil {
		return nil, 0, err
	}
	n := 0
	for from+n < len(t.rows) && n < exportedRows && b.Len() < exportedBytes {
		if err := w.Write(t.rows[from+n]); err != nil {
			return nil, 0, err
		}
		n++
	}
	w.Flush()
	return b.Bytes(), n, w.Error()
}

// export sends the labels in parts, and joins what comes back.
func (x *featureExport) export(ctx context.Context, server *client.Client, labels *labelTable, out io.Writer, done *atomic.Int64) error {
	args := url.Values{"known": {x.Known}, "numbers": {strings.Join(labels.numbers(), ",")}}
	if len(x.Features) > 0 {
		args.Set("features", strings.Join(x.Features, ","))
	}
	var joined *parquet.Joined
	if strings.HasSuffix(strings.ToLower(x.Out), ".parquet") {
		args.Set("format", "parquet")
		joined = parquet.NewJoined(out)
	}
	for from := 0; from == 0 || from < len(labels.rows); {
		body, n, err := labels.part(from)
		if err != nil {
			return err
		}
		answer, err := server.Open(ctx, client.Request{
			Method: http.MethodPost, Path: "/api/training-sets", Args: args, Header: http.Header{"Content-Type": {"text/csv"}}, Body: body,
		})
		if err != nil {
			return hintKnown(err)
		}
		part, err := io.ReadAll(answer)
		if err = errors.Join(err, answer.Close()); err != nil {
			return fmt.Errorf("the server stopped in the middle of a part: %w", err)
		}
		switch {
		case joined != nil:
			err = joined.Add(part)
		case from > 0:
			_, rest, _ := bytes.Cut(part, []byte("\r\n"))
			_, err = out.Write(rest)
		default:
			_, err = out.Write(part)
		}
		if err != nil {
			return err
		}
		done.Add(int64(n))
		if from += n; n == 0 {
			break
		}
	}
	if joined != nil {
		return joined.Close()
	}
	return nil
}

// hintKnown names the flag that decides about events that were received later.
func hintKnown(err error) error {
	var refused *client.Error
	if errors.As(err, &refused) && refused.Code == "events_received_later" {
		return fmt.Errorf("%w. Here, that is --known happened or --known received", err)
	}
	return err
}
