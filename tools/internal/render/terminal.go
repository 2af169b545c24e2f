package render

import (
	"encoding/json"
	"fmt"
	"io"
	"math"
	"strings"
	"time"

	pretty "github.com/jedib0t/go-pretty/v6/table"
	"github.com/jedib0t/go-pretty/v6/text"

	"spoor/engine/query/table"
)

// drawBars draws the bars of a table, but leaves out a last column of them if the table would be too wide with it.
func drawBars(t *table.Table, width int) {
	all := 0
	for i, c := range t.Columns {
		widest := text.StringWidthWithoutEscSequences(c.Name)
		for _, row := range t.Rows {
			row[i].Show += bar(row[i].Bar, row[i].BarWidth)
			widest = max(widest, text.StringWidthWithoutEscSequences(row[i].Show))
		}
		all += widest + 2 // with a space on both sides
	}
	if last := len(t.Columns) - 1; all > width && last > 0 && t.Columns[last].Name == "" {
		t.Columns = t.Columns[:last]
	}
}

// writeTables prints tables for people.
func writeTables(out io.Writer, tables []table.Table, o Options) error {
	for n, s := range tables {
		drawBars(&s, o.Width)
		var header pretty.Row
		var configs []pretty.ColumnConfig
		for i, c := range s.Columns {
			header = append(header, c.Name)
			config := pretty.ColumnConfig{Number: i + 1}
			if c.IsNumber {
				config.Align, config.AlignHeader = text.AlignRight, text.AlignRight
			}
			configs = append(configs, config)
		}
		w := pretty.NewWriter()
		style := pretty.StyleLight
		style.Options = pretty.OptionsNoBordersAndSeparators
		style.Options.SeparateHeader = true
		style.Format.Header = text.FormatDefault
		w.SetStyle(style)
		w.SuppressTrailingSpaces()
		w.SetAllowedRowLength(o.Width)
		w.AppendHeader(header)
		w.SetColumnConfigs(configs)
		for _, row := range s.Rows {
			shownRow := make(pretty.Row, len(header))
			for i := range header {
				shownRow[i] = paint(row[i], o.Color)
			}
			w.AppendRow(shownRow)
		}
		if n > 0 {
			if _, err := io.WriteString(out, "\n"); err != nil {
				return err
			}
		}
		if s.Title != "" {
			if _, err := fmt.Fprintln(out, s.Title); err != nil {
				return err
			}
		}
		body := w.Render()
		if len(s.Rows) == 0 {
			body += "\n (nothing)"
		}
		if _, err := fmt.Fprintln(out, body); err != nil {
			return err
		}
	}
	return nil
}

// heatColors are background colors of the 256-color palette, from cold to hot.
var heatColors = [...]int{17, 18, 19, 20, 26, 32, 38, 44}

func paint(c table.Cell, color bool) string {
	if !color || c.Heat <= 0 {
		return c.Show
	}
	shade := min(int(c.Heat*float64(len(heatColors))), len(heatColors)-1)
	return fmt.Sprintf("\x1b[48;5;%dm\x1b[97m%s\x1b[0m", heatColors[shade], c.Show)
}

// bar draws a share of 1 with a resolution of an eighth of a character.
func bar(share float64, width int) string {
	if math.IsNaN(share) || share <= 0 {
		return ""
	}
	eighths := int(math.Round(min(share, 1) * float64(width) * 8))
	text := strings.Repeat("█", eighths/8)
	if rest := eighths % 8; rest > 0 {
		text += string([]rune("▏▎▍▌▋▊▉")[rest-1])
	}
	if text == "" {
		return "▏" // small, but not zero
	}
	return text
}

// Event shows an event in one line: when it arrived, in local time, person, name and properties.
func Event(object json.RawMessage, color bool) (string, error) {
	at, event, person, properties, err := table.EventCells(object)
	if err != nil {
		return "", err
	}
	received, err := time.Parse(time.RFC3339Nano, at.Raw)
	if err != nil {
		return "", fmt.Errorf("an event without receivedAt: %w", err)
	}
	name := fmt.Sprintf("%-20s", event.Show)
	if color {
		name = "\x1b[1m" + name + "\x1b[0m"
	}
	return strings.TrimRight(fmt.Sprintf("%s  %s  %-16s  %s", received.Local().Format("15:04:05.000"), name, person.Show, properties.Show), " "), nil
}

// Count formats an integer with commas.
func Count(n int64) string { return table.Count(n) }

// Duration formats seconds in their two largest units.
func Duration(seconds float64) string { return table.Duration(seconds) }

// Printable replaces characters that would control the terminal.
func Printable(s string) string { return table.Printable(s) }
