package importer

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/go-json-experiment/json/jsontext"

	"spoor/engine/value"
)

// CSVOptions say how to read text and CSV. Zero values are detected, or have defaults.
type CSVOptions struct {
	Encoding  string // a name such as windows-1251
	Separator string // one of separators
	Decimal   string // "." or ","; without it, only the point is a decimal point
	// Guessed reports whether the looks of its cells decide the type of a column, which may need a warning.
	Guessed func(column string) bool
}

// separators of cells, the most usual first.
const separators = ",;\t|"

// csvReader converts the rows of a CSV file to objects with the names of the first row. It leaves out
// empty cells. Numbers, true and false keep their type if they print back the same; everything else is
// text.
type csvReader struct {
	text      *bufio.Scanner
	closeText func()
	options   CSVOptions
	notes     *notes
	separator byte
	line      int64 // of the next row
	head      []byte
	columns   []*column

	cells     [][]byte
	unescaped []byte
	problem   *recordError
	skipping  bool // the rest of a line that is too long
	object    []byte
}

// column is a column of a CSV file and what its cells look like.
type column struct {
	name    string
	quoted  []byte // as JSON
	guessed bool   // see CSVOptions
	numbers int64
	// Texts that may be numbers, but that queries do not read as such.
	doubtful int64
	example  string
}

func newCSVReader(in io.Reader, options CSVOptions, notes *notes) (*csvReader, error) {
	r := &csvReader{text: bufio.NewScanner(in), closeText: func() {}, options: options, notes: notes, line: 1}
	r.text.Buffer(make([]byte, readBytes), MaxLineBytes)
	r.text.Split(r.split)
	if options.Separator != "" {
		r.separator = options.Separator[0]
	}
	for {
		row, _, err := r.row()
		if errors.Is(err, io.EOF) {
			return nil, errors.New("the file is empty; the first line must hold the column names")
		}
		if err != nil {
			return nil, fmt.Errorf("read column names: %w", err)
		}
		if rest, ok := bytes.CutPrefix(row, []byte("sep=")); ok && len(rest) == 1 { // written for Excel
			if options.Separator == "" {
				r.separator = rest[0]
			}
			continue
		}
		r.head = bytes.Clone(row)
		break
	}
	seen := map[string]bool{}
	for i, cell := range r.cells {
		text, _ := toUTF8(cell)
		name := strings.TrimSpace(string(text))
		if name == "" {
			name = fmt.Sprintf("column %d", i+1)
		}
		if seen[name] {
			return nil, fmt.Errorf("duplicate column name %.100q; rename one of them", name)
		}
		seen[name] = true
		guessed := options.Guessed != nil && options.Guessed(name)
		r.columns = append(r.columns, &column{name: name, quoted: quote(name), guessed: guessed})
	}
	notes.separator = r.separator
	notes.columns = r.columns
	return r, nil
}

func (r *csvReader) header() []byte { return r.head }
func (r *csvReader) unit() string   { return unitLine }
func (r *csvReader) close()         { r.closeText() }

func (r *csvReader) next() (record, error) {
	row, line, err := r.row()
	if err != nil {
		return record{}, err
	}
	r.notes.rows++
	r.object = append(r.object[:0], '{')
	for i, cell := range r.cells {
		if len(cell) == 0 || i >= len(r.columns) {
			continue
		}
		if len(r.object) > 1 {
			r.object = append(r.object, ',')
		}
		r.object = append(append(r.object, r.columns[i].quoted...), ':')
		r.appendCell(r.columns[i], cell, line)
	}
	r.object = append(r.object, '}')
	return record{json: r.object, text: row, number: line}, nil
}

func (r *csvReader) appendCell(c *column, cell []byte, line int64) {
	if string(cell) == "true" || string(cell) == "false" {
		r.object = append(r.object, cell...)
		return
	}
	size := len(r.object)
	if r.object = appendPlainNumber(r.object, cell, r.options.Decimal); len(r.object) > size {
		c.numbers++
		return
	}
	if c.guessed && looksNumeric(cell) && !value.IsNumber(cell) {
		if c.doubtful++; c.doubtful == 1 {
			c.example = string(cell)
		}
	}
	text, changed := toUTF8(cell)
	if changed {
		r.notes.decoded(line)
	}
	r.object, _ = jsontext.AppendQuote(r.object, text)
}

// row reads the next row into cells. It returns the text of the row without the line end.
func (r *csvReader) row() (text []byte, line int64, err error) {
	for r.text.Scan() {
		raw := r.text.Bytes()
		line = r.line
		r.line += int64(bytes.Count(raw, []byte("\n")))
		text = bytes.TrimRight(raw, "\r\n")
		if r.problem != nil {
			r.problem.number = line
			r.problem.text = text
			return nil, 0, r.problem
		}
		if len(text) > 0 {
			return text, line, nil
		}
	}
	if err := r.text.Err(); err != nil {
		return nil, 0, err
	}
	return nil, 0, io.EOF
}

// split implements bufio.SplitFunc. It returns a row with its line end. Of a row that cannot be read, it
// returns the first line, so that a stray quote costs no other rows.
func (r *csvReader) split(data []byte, atEOF bool) (advance int, token []byte, err error) {
	if len(data) == 0 {
		return 0, nil, nil
	}
	r.problem = nil
	firstLine := bytes.IndexByte(data, '\n') + 1
	if r.skipping {
		if firstLine == 0 {
			return len(data), nil, nil
		}
		r.skipping = false
		r.line++
		return firstLine, nil, nil
	}
	if r.separator == 0 {
		if firstLine == 0 && !atEOF && len(data) < MaxLineBytes {
			return 0, nil, nil
		}
		r.separator = detectSeparator(data[:max(firstLine, 0)], data)
	}
	size, message := r.parse(data, atEOF)
	if size > 0 && message == "" && r.columns != nil {
		message = r.checkCells(bytes.TrimRight(data[:size], "\r\n"))
	}
	if size > 0 && message == "" {
		return size, data[:size], nil
	}
	if message == "" {
		if !atEOF && len(data) < MaxLineBytes {
			return 0, nil, nil // read more
		}
		message = "a quote is not closed"
	}
	if firstLine == 0 && !atEOF {
		if len(data) < MaxLineBytes {
			return 0, nil, nil
		}
		r.skipping = true
		r.problem = tooLong(0)
		return len(data), data[:0], nil
	}
	if firstLine == 0 {
		firstLine = len(data)
	}
	r.problem = &recordError{code: codeInvalidCSV, message: message}
	return firstLine, data[:firstLine], nil
}

// checkCells returns what is wrong with the number of cells, or "". Empty cells at the end may be too
// many.
func (r *csvReader) checkCells(row []byte) string {
	n := len(r.cells)
	for n > len(r.columns) && len(r.cells[n-1]) == 0 {
		n--
	}
	if n == len(r.columns) || len(row) == 0 {
		return ""
	}
	return fmt.Sprintf("%d cells, but %d columns", n, len(r.columns))
}

// parse reads the first row of data into cells. size is 0 if the row is incomplete.
func (r *csvReader) parse(data []byte, atEOF bool) (size int, problem string) {
	r.cells = r.cells[:0]
	r.unescaped = r.unescaped[:0]
	for at := 0; ; {
		var cell []byte
		if at < len(data) && data[at] == '"' {
			end, style := quotedEnd(data, at+1, r.separator)
			if end < 0 {
				return 0, ""
			}
			cell = data[at+1 : end]
			if style != notEscaped {
				cell = r.unescape(cell, style)
			}
			at = end + 1
			if at < len(data) && data[at] != r.separator && data[at] != '\n' && data[at] != '\r' {
				return 0, "text after a closing quote; double the quotes inside a cell"
			}
			if bytes.HasPrefix(data[at:], []byte("\r\n")) {
				at++
			}
		} else {
			end := at
			for end < len(data) && data[end] != r.separator && data[end] != '\n' {
				end++
			}
			cell = data[at:end]
			at = end
			if at == len(data) || data[at] == '\n' {
				cell = bytes.TrimSuffix(cell, []byte("\r"))
			}
		}
		r.cells = append(r.cells, cell)
		switch {
		case at == len(data) && !atEOF:
			return 0, ""
		case at == len(data):
			return at, ""
		case data[at] == '\n':
			return at + 1, ""
		}
		at++
	}
}

// escape says how quotes are written inside a quoted cell.
type escape uint8

const (
	notEscaped escape = iota
	doubled           // "" is a quote
	backslash         // \" is a quote, as MySQL writes it
)

// quotedEnd returns the index of the quote that closes a cell, or -1.
func quotedEnd(data []byte, from int, separator byte) (end int, style escape) {
	for at := from; ; at++ {
		next := bytes.IndexByte(data[at:], '"')
		if next < 0 {
			return -1, style
		}
		at += next
		afterBackslash := at > from && data[at-1] == '\\'
		if style == backslash {
			before := len(bytes.TrimRight(data[from:at], `\`))
			if (at-from-before)%2 == 1 {
				continue
			}
			return at, style
		}
		if at+1 == len(data) {
			return at, style
		}
		after := data[at+1]
		switch {
		case after == '"':
			style = doubled
			at++
		case afterBackslash && after != separator && after != '\n' && after != '\r':
			style = backslash // text cannot follow a closing quote
		default:
			return at, style
		}
	}
}

// unescape replaces escaped quotes, and in the style of MySQL also escaped backslashes.
func (r *csvReader) unescape(cell []byte, style escape) []byte {
	start := len(r.unescaped)
	for i := 0; i < len(cell); i++ {
		escapes := style == doubled && cell[i] == '"' ||
			style == backslash && cell[i] == '\\' && i+1 < len(cell) && (cell[i+1] == '"' || cell[i+1] == '\\')
		if escapes {
			i++
		}
		r.unescaped = append(r.unescaped, cell[i])
	}
	return r.unescaped[start:len(r.unescaped):len(r.unescaped)]
}

// detectSeparator returns the separator that the column names contain most often, outside quotes.
func detectSeparator(line, data []byte) byte {
	if len(line) == 0 {
		line = data
	}
	var counts [256]int
	quoted := false
	for _, c := range line {
		if c == '"' {
			quoted = !quoted
		}
		if !quoted {
			counts[c]++
		}
	}
	best := separators[0]
	for _, c := range []byte(separators) {
		if counts[c] > counts[best] {
			best = c
		}
	}
	return best
}

// appendPlainNumber appends a cell as a JSON number if the number prints back as the same text. It
// appends nothing for 1.10, 1e5, 007 and +5.
func appendPlainNumber(dst, cell []byte, decimal string) []byte {
	const longest = 32
	if len(cell) > longest || cell[0] != '-' && (cell[0] < '0' || cell[0] > '9') {
		return dst
	}
	var plain [longest]byte
	text := append(plain[:0], cell...)
	if decimal == "," {
		if bytes.IndexByte(text, '.') >= 0 {
			return dst
		}
		if comma := bytes.IndexByte(text, ','); comma >= 0 {
			text[comma] = '.'
		}
	}
	var printed [64]byte
	if n, err := strconv.ParseInt(string(text), 10, 64); err == nil {
		if !bytes.Equal(strconv.AppendInt(printed[:0], n, 10), text) {
			return dst
		}
		return append(dst, text...)
	}
	f, err := strconv.ParseFloat(string(text), 64)
	if err != nil || !bytes.Equal(strconv.AppendFloat(printed[:0], f, 'f', -1, 64), text) {
		return dst
	}
	return append(dst, text...)
}

// looksNumeric reports whether a cell may be a number in some notation, such as 007, 1.10 or 1.234,50.
func looksNumeric(cell []byte) bool {
	const longest = 32
	if len(cell) > longest || len(bytes.Trim(cell, "+-.,0123456789")) > 0 || len(bytes.Trim(cell, "+-.,")) == 0 {
		return false
	}
	return numberForms["."].Match(cell) || numberForms[","].Match(cell)
}
