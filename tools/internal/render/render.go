// Package render prints query results: as tables with bars for people, as JSON or CSV for programs.
// Package table lays them out.
package render

import (
	"encoding/json"
	"fmt"
	"io"
	"time"

	"spoor/engine/query/table"
)

// Format is an output format.
type Format string

// Output formats.
const (
	Table Format = "table" // for persons
	JSON  Format = "json"  // as sent by the server
	CSV   Format = "csv"   // one header, one row per value, numbers as in the JSON
)

// Options describe the output device.
type Options struct {
	Format Format
	Width  int  // columns of the terminal; 0 means 100
	Color  bool // whether it supports ANSI colors
}

const defaultWidth = 100

// envelope holds the fields that every result has.
type envelope struct {
	Kind     string      `json:"kind"`
	Query    table.Query `json:"query"`
	Warnings []warning   `json:"warnings"`
	Next     string      `json:"next"`
	Stats    *struct {
		ElapsedMS   float64 `json:"elapsed_ms"`
		RowsScanned int64   `json:"rows_scanned"`
		Engine      string  `json:"engine"`
		EngineNote  string  `json:"engine_note"`
	} `json:"stats"`
	AsOf *struct {
		DataThrough  string `json:"data_through"`
		FutureEvents int64  `json:"future_events"`
	} `json:"as_of"`
}

// warning is a string, or an object with a message.
type warning string

// UnmarshalJSON implements json.Unmarshaler.
func (w *warning) UnmarshalJSON(data []byte) error {
	var text string
	if json.Unmarshal(data, &text) == nil {
		*w = warning(text)
		return nil
	}
	var shape struct {
		Message string `json:"message"`
		Hint    string `json:"hint"`
	}
	if json.Unmarshal(data, &shape) == nil && shape.Message != "" {
		*w = warning(shape.Message)
		if shape.Hint != "" {
			*w += warning("; " + shape.Hint)
		}
		return nil
	}
	*w = warning(data)
	return nil
}

// Answer prints a result to out, and warnings and the next cursor to notes.
func Answer(out, notes io.Writer, answer json.RawMessage, o Options) error {
	if o.Width <= 0 {
		o.Width = defaultWidth
	}
	var e envelope
	if err := json.Unmarshal(answer, &e); err != nil {
		return fmt.Errorf("read result: %w", err)
	}
	if o.Format != JSON {
		for _, w := range e.Warnings {
			if _, err := fmt.Fprintf(notes, "warning: %s\n", Printable(string(w))); err != nil {
				return err
			}
		}
	}
	if o.Format == JSON {
		if len(answer) > 0 && answer[len(answer)-1] != '\n' {
			answer = append(answer[:len(answer):len(answer)], '\n')
		}
		_, err := out.Write(answer)
		return err
	}

	if e.Kind == "explain" && o.Format == Table {
		return writeExplanation(out, answer)
	}
	audience := table.People
	if o.Format == CSV {
		audience = table.Programs
	}
	tables, err := table.Of(answer, audience)
	if err != nil {
		return err
	}
	if o.Format == CSV {
		_, err = out.Write(table.AppendCSV(nil, tables))
	} else if err = writeTables(out, tables, o); err == nil {
		err = e.footer(out)
	}
	if hint := e.rangeHint(); err == nil && hint != "" {
		_, err = fmt.Fprintln(notes, hint)
	}
	if err == nil && e.Next != "" {
		_, err = fmt.Fprintf(notes, "more results available; add to the query: after %q\n", e.Next)
	}
	return err
}

// rangeHint returns a suggestion if all events are older than the time range of the query, as after an
// import of old data: the default range is the last 30 days.
func (e *envelope) rangeHint() string {
	if e.Query.Kind == 0 || e.AsOf == nil {
		return ""
	}
	start := time.UnixMicro(e.Query.Range.From.Micros)
	newest, err := time.Parse(time.RFC3339Nano, e.AsOf.DataThrough)
	if err != nil || !newest.Before(start) {
		return ""
	}
	return fmt.Sprintf("hint: the newest event is from %s; choose an earlier time range, such as: from %s to %s",
		newest.Format(time.DateOnly), newest.AddDate(0, 0, -30).Format(time.DateOnly),
		newest.AddDate(0, 0, 1).Format(time.DateOnly))
}

// footer prints the cost of the query and the freshness of the data.
func (e *envelope) footer(out io.Writer) error {
	if e.Stats == nil {
		return nil
	}
	line := fmt.Sprintf("%s ms", table.Decimals(e.Stats.ElapsedMS))
	if e.Stats.Engine != "" {
		line += " on " + e.Stats.Engine
	}
	if e.Stats.EngineNote != "" {
		line += " (" + e.Stats.EngineNote + ")"
	}
	if e.Stats.RowsScanned > 0 {
		line += fmt.Sprintf(", %s rows", Count(e.Stats.RowsScanned))
	}
	if e.AsOf != nil && e.AsOf.DataThrough != "" {
		line += ", data through " + table.Moment(e.AsOf.DataThrough)
	}
	if e.AsOf != nil && e.AsOf.FutureEvents > 0 {
		line += fmt.Sprintf(", %s events are dated in the future", Count(e.AsOf.FutureEvents))
	}
	_, err := fmt.Fprintf(out, "\n%s\n", line)
	return err
}
