package render

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"

	"spoor/engine/query/table"
)

// explanation describes how a query was executed.
type explanation struct {
	Of       string `json:"of"`
	Query    string `json:"query"`
	Strategy string `json:"strategy"`
	Stages   []struct {
		Name    string  `json:"name"`
		MS      float64 `json:"ms"`
		Rows    int64   `json:"rows"`
		Workers int     `json:"workers"`
	} `json:"stages"`
	Partitions  share   `json:"partitions"`
	Files       share   `json:"files"`
	Sections    share   `json:"sections"`
	Blocks      share   `json:"blocks"`
	Rows        share   `json:"rows"`
	Cached      bool    `json:"cached"`
	RowsKept    int64   `json:"rows_kept"`
	RowsScanned int64   `json:"rows_scanned"`
	BytesRead   int64   `json:"bytes_read"`
	ElapsedMS   float64 `json:"elapsed_ms"`
}

type share struct {
	Total, Read int64
	Pruned      []struct {
		Reason string
		Count  int64
	}
}

// writeExplanation prints an explanation as a tree.
func writeExplanation(out io.Writer, answer []byte) error {
	var e explanation
	if err := json.Unmarshal(answer, &e); err != nil {
		return fmt.Errorf("read explanation: %w", err)
	}
	var b strings.Builder
	for line := range strings.Lines(e.Query) {
		b.WriteString(Printable(strings.TrimRight(line, "\r\n")) + "\n")
	}
	fmt.Fprintf(&b, "\n%s, %s ms\n", Printable(e.Of), table.Decimals(e.ElapsedMS))
	if e.Strategy != "" {
		fmt.Fprintf(&b, "├─ %s\n", Printable(e.Strategy))
	}
	b.WriteString("├─ stages\n")
	for i, s := range e.Stages {
		fmt.Fprintf(&b, "│  %s %s ms  %s", branch(i, len(e.Stages)), pad(table.Decimals(s.MS), 8), Printable(s.Name))
		if s.Workers > 0 {
			fmt.Fprintf(&b, ", %s rows on %d workers", Count(s.Rows), s.Workers)
		}
		b.WriteByte('\n')
	}
	for _, l := range []struct {
		name string
		share
	}{
		{"partitions", e.Partitions},
		{"files", e.Files},
		{"sections", e.Sections},
		{"blocks", e.Blocks},
		{"rows", e.Rows},
	} {
		fmt.Fprintf(&b, "├─ %s: %s of %s used\n", l.name, Count(l.Read), Count(l.Total))
		for i, p := range l.Pruned {
			fmt.Fprintf(&b, "│  %s %s skipped: %s\n", branch(i, len(l.Pruned)), Count(p.Count),
				Printable(p.Reason))
		}
	}
	if e.RowsKept > 0 {
		fmt.Fprintf(&b, "├─ cache: values of %s rows, from earlier queries\n", Count(e.RowsKept))
	}
	if e.Cached {
		b.WriteString("├─ cache: the whole result; without --explain, nothing of this is done\n")
	}
	fmt.Fprintf(&b, "└─ read: %s rows decoded, %s bytes\n", Count(e.RowsScanned), Count(e.BytesRead))
	_, err := io.WriteString(out, b.String())
	return err
}

// branch returns the line drawing before item i of n.
func branch(i, n int) string {
	if i == n-1 {
		return "└─"
	}
	return "├─"
}

// pad right-aligns text.
func pad(text string, width int) string {
	return strings.Repeat(" ", max(width-len(text), 0)) + text
}
