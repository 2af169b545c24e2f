package importer

import (
	"bufio"
	"bytes"
	"errors"
	"io"

	"spoor/server/ingestion/compat"
)

// isDocument reports whether JSON is not one record per line: it is an array, or objects that span
// lines.
func isDocument(head []byte) bool {
	if bytes.HasPrefix(head, []byte("[")) {
		return true
	}
	line, _, found := bytes.Cut(head, []byte("\n"))
	return found && string(bytes.TrimSpace(line)) == "{"
}

// valueReader reads the elements of a JSON array, or objects one after the other, whatever the line
// breaks.
type valueReader struct {
	text      *bufio.Scanner
	closeText func()
	number    int64
	begun     bool
	compact   []byte // the value without white space
	problem   string
}

func newValueReader(in io.Reader, closeText func()) *valueReader {
	r := &valueReader{text: bufio.NewScanner(in), closeText: closeText}
	r.text.Buffer(make([]byte, readBytes), MaxLineBytes)
	r.text.Split(r.split)
	return r
}

func (r *valueReader) header() []byte { return nil }
func (r *valueReader) unit() string   { return unitRecord }
func (r *valueReader) close()         { r.closeText() }

func (r *valueReader) next() (record, error) {
	if !r.text.Scan() {
		if err := r.text.Err(); err != nil {
			return record{}, err
		}
		return record{}, io.EOF
	}
	r.number++
	if r.problem != "" {
		return record{}, &recordError{
			number: r.number, code: "invalid_json", message: r.problem, text: r.text.Bytes(),
		}
	}
	return record{json: r.compact, text: r.compact, number: r.number}, nil
}

var errBrokenValue = errors.New("line break inside a string")

// split implements bufio.SplitFunc.
func (r *valueReader) split(data []byte, atEOF bool) (advance int, token []byte, err error) {
	start := 0
	for start < len(data) {
		c := data[start]
		outerBracket := c == '[' && !r.begun
		if !outerBracket && bytes.IndexByte([]byte(" \t\r\n,]}"), c) < 0 {
			break
		}
		r.begun = r.begun || outerBracket
		start++
	}
	if start == len(data) {
		return start, nil, nil
	}
	r.begun = true
	size, err := r.value(data[start:])
	switch {
	case size > 0 && err == nil && (start+size < len(data) || atEOF || isClosed(data[start+size-1])):
		r.problem = ""
		return start + size, data[start : start+size], nil
	case err == nil && !atEOF && len(data) < MaxLineBytes:
		return start, nil, nil // read more
	case err != nil:
		r.problem = "a text is not closed before the end of the line"
	default:
		r.problem = "the object is not closed before the end of the file, or too long"
	}
	end := nextObject(data[start:])
	return start + end, data[start : start+end], nil
}

func isClosed(last byte) bool { return last == '}' || last == ']' || last == '"' }

// value copies the JSON value at the start of data to compact. size is 0 if it is incomplete.
func (r *valueReader) value(data []byte) (size int, err error) {
	r.compact = r.compact[:0]
	depth := 0
	for i := 0; i < len(data); {
		switch c := data[i]; c {
		case '"':
			end := compat.SkipValue(data, i)
			closed := end >= 0
			if !closed {
				end = len(data)
			}
			if bytes.IndexByte(data[i:end], '\n') >= 0 {
				return 0, errBrokenValue
			}
			if !closed {
				return 0, nil
			}
			r.compact = append(r.compact, data[i:end]...)
			i = end
			if depth == 0 {
				return i, nil
			}
			continue
		case '{', '[':
			depth++
		case '}', ']':
			if depth == 0 {
				return i, nil
			}
			if depth--; depth == 0 {
				r.compact = append(r.compact, c)
				return i + 1, nil
			}
		case ',':
			if depth == 0 {
				return i, nil
			}
		case ' ', '\t', '\r', '\n':
			if depth == 0 {
				return i, nil
			}
			i++
			continue
		}
		r.compact = append(r.compact, data[i])
		i++
	}
	if depth > 0 {
		return 0, nil
	}
	return len(data), nil
}

// nextObject returns the start of the next line that begins with an object, or the length of data.
func nextObject(data []byte) int {
	for at := 0; ; {
		next := bytes.IndexByte(data[at:], '\n')
		if next < 0 {
			return len(data)
		}
		at += next + 1
		if rest := bytes.TrimLeft(data[at:], " \t,"); len(rest) > 0 && rest[0] == '{' {
			return at
		}
	}
}
