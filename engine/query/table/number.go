package table

import (
	"encoding/json"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
	"unicode"
)

// number is a JSON number as written; "" means null.
type number string

// UnmarshalJSON implements json.Unmarshaler.
func (n *number) UnmarshalJSON(data []byte) error {
	if string(data) == "null" {
		*n = ""
		return nil
	}
	var text json.Number
	if err := json.Unmarshal(data, &text); err != nil {
		return err
	}
	*n = number(text)
	return nil
}

// value returns the number, or 0 for null.
func (n number) value() float64 {
	v, err := strconv.ParseFloat(string(n), 64)
	if err != nil {
		return 0
	}
	return v
}

// cell formats the number with thousands separators.
func (n number) cell() Cell {
	if n == "" {
		return shown("–")
	}
	if whole, err := strconv.ParseInt(string(n), 10, 64); err == nil {
		return Cell{Show: Count(whole), Raw: string(n)}
	}
	return Cell{Show: Decimals(n.value()), Raw: string(n)}
}

// percent formats a share of 1.
func (n number) percent() Cell {
	if n == "" {
		return shown("–")
	}
	return Cell{Show: percent(n.value()), Raw: string(n)}
}

// duration formats seconds.
func (n number) duration() Cell {
	if n == "" {
		return shown("–")
	}
	return Cell{Show: Duration(n.value()), Raw: string(n)}
}

func percent(share float64) string { return strconv.FormatFloat(100*share, 'f', 1, 64) + " %" }

// Count formats an integer with commas.
func Count(n int64) string {
	digits := strconv.FormatInt(n, 10)
	sign := ""
	if digits[0] == '-' {
		sign, digits = "-", digits[1:]
	}
	var b strings.Builder
	b.WriteString(sign)
	for i, d := range digits {
		if i > 0 && (len(digits)-i)%3 == 0 {
			b.WriteByte(',')
		}
		b.WriteRune(d)
	}
	return b.String()
}

// Decimals formats a number with at least three significant digits, and at most two decimals from 1
// on.
func Decimals(v float64) string {
	switch a := math.Abs(v); {
	case math.IsInf(v, 0) || math.IsNaN(v):
		return strconv.FormatFloat(v, 'g', -1, 64)
	case a >= 1e15 || a > 0 && a < 0.001:
		return strconv.FormatFloat(v, 'g', 3, 64)
	case a >= 1:
		text := strconv.FormatFloat(v, 'f', 2, 64)
		whole, fraction, _ := strings.Cut(text, ".")
		n, err := strconv.ParseInt(whole, 10, 64)
		if err != nil {
			return text
		}
		if fraction = strings.TrimRight(fraction, "0"); fraction == "" {
			return Count(n)
		}
		return Count(n) + "." + fraction
	default:
		return strings.TrimRight(strings.TrimRight(strconv.FormatFloat(v, 'f', 4, 64), "0"), ".")
	}
}

// Duration formats seconds in their two largest units.
func Duration(seconds float64) string {
	if seconds < 1 {
		return Decimals(seconds*1000) + " ms"
	}
	if seconds < 60 {
		return Decimals(math.Round(seconds*10)/10) + " s"
	}
	s := int64(math.Round(seconds))
	switch {
	case s < 3600:
		return fmt.Sprintf("%d m %02d s", s/60, s%60)
	case s < 86400:
		return fmt.Sprintf("%d h %02d m", s/3600, s/60%60)
	default:
		return fmt.Sprintf("%s d %02d h", Count(s/86400), s/3600%24)
	}
}

// Moment shortens an RFC 3339 time: midnight becomes a date, and whole seconds and the T are left
// out.
func Moment(text string) string {
	t, err := time.Parse(time.RFC3339Nano, text)
	if err != nil {
		return Printable(text)
	}
	layout := "2006-01-02 15:04:05.999"
	switch {
	case t.Hour() == 0 && t.Minute() == 0 && t.Second() == 0 && t.Nanosecond() == 0:
		return t.Format("2006-01-02")
	case t.Second() == 0 && t.Nanosecond() == 0:
		layout = "2006-01-02 15:04"
	}
	return t.Format(layout)
}

func timeCell(text string) Cell { return Cell{Show: Moment(text), Raw: text} }

// period is a point in time of a result.
type period struct {
	T          string `json:"t"`
	InProgress bool   `json:"in_progress"`
}

func (p *period) startCell() Cell {
	c := timeCell(p.T)
	if p.InProgress {
		c.Show += " (in progress)"
	}
	return c
}

// barCells is the width of a full bar.
const barCells = 30

// sparkline draws values as one character each. If there are more than width, it adds up neighbors.
func sparkline(values []float64, width int) string {
	if len(values) > width {
		thin := make([]float64, width)
		for i, v := range values {
			thin[i*width/len(values)] += v
		}
		values = thin
	}
	top := 0.0
	for _, v := range values {
		top = max(top, v)
	}
	marks := []rune("▁▂▃▄▅▆▇█")
	var b strings.Builder
	for _, v := range values {
		if top <= 0 || v <= 0 {
			b.WriteRune(marks[0])
			continue
		}
		b.WriteRune(marks[min(int(v/top*8), 7)])
	}
	return b.String()
}

// Printable replaces characters that would control the terminal.
func Printable(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) || r == '\u2028' || r == '\u2029' || r >= '\u202a' && r <= '\u202e' || r >= '\u2066' &&
			r <= '\u2069' {
			return '\ufffd'
		}
		return r
	}, text)
}
