package importer

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"
	"strings"
	"sync/atomic"

	"spoor/segment/batch"

	"spoor/server/archive/parquet"
)

// record is one record of a source. Its bytes are valid until the next one is read.
type record struct {
	json []byte // an object on one line, unless the file is invalid; not always UTF-8
	// text is the record as in the file. Its eventId is derived from it, so that it does not depend on
	// how the record is converted.
	text   []byte
	number int64 // line where it starts, or its position in files without lines, from 1
}

// recordReader reads the records of a source.
type recordReader interface {
	// next returns the next record, or io.EOF at the end. After a *recordError, the next call continues
	// with the next record.
	next() (record, error)
	// header returns the record that names the columns, or nil.
	header() []byte
	// unit returns what the numbers of records count: unitLine or unitRecord.
	unit() string
	close()
}

const (
	unitLine   = "line"
	unitRecord = "record"
)

// recordError is a record that cannot be read.
type recordError struct {
	number  int64
	code    string
	message string
	text    []byte // may be nil
}

func (e *recordError) Error() string { return e.message }

// Codes of records that are rejected before they reach the server.
const (
	codeTooLong      = "line_too_long"
	codeInvalidCSV   = "invalid_csv"
	codeInvalidValue = "invalid_value"
)

func tooLong(number int64) *recordError {
	return &recordError{
		number: number, code: codeTooLong,
		message: fmt.Sprintf("the line is longer than %d bytes", MaxLineBytes),
	}
}

// openRecords starts reading a source. It sets the mapping of CSV with the columns of Spoor's own exports.
func openRecords(s *Source, read *atomic.Int64, notes *notes) (_ recordReader, err error) {
	if f, ok := s.In.(parquet.File); ok && (s.Format == Parquet || s.Format == "" && hasMagic(f, parquetMagic)) {
		notes.format = Parquet
		if s.Mapping == nil {
			r := newParquetReader(f, "Z")
			r.ownColumns = true
			return r, nil
		}
		return newParquetReader(f, ""), nil // the mapping knows the zone
	}
	plain, closePlain, err := openPlain(*s, read)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			closePlain()
		}
	}()
	text, encodingName, err := decodeText(plain, s.CSV.Encoding)
	if err != nil {
		return nil, err
	}
	notes.encoding = encodingName
	if head := buffered(text); isBinary(head) && !bytes.HasPrefix(head, []byte(parquetMagic)) {
		return nil, errors.New("this is no text; import JSON, CSV or Parquet, plain or compressed with gzip, zstd or ZIP")
	}
	if notes.format = s.Format; s.Format == "" {
		notes.format = detectFormat(buffered(text))
	}
	if notes.format == Parquet {
		return nil, errors.New("a Parquet file cannot be read from standard input, or compressed; name the file")
	}
	if notes.format == CSV {
		r, err := newCSVReader(text, s.CSV, notes)
		if err == nil && s.Mapping == nil {
			s.Mapping, err = ownColumns(r)
		}
		if err != nil {
			return nil, err
		}
		r.closeText = closePlain
		return r, nil
	}
	if head := bytes.TrimLeft(buffered(text), " \t\r\n"); isDocument(head) {
		return newValueReader(text, closePlain), nil
	}
	return &lineReader{text: text, closeText: closePlain}, nil
}

// ownColumns returns the mapping of files that "spoor export --format csv" wrote.
func ownColumns(r *csvReader) (*Mapping, error) {
	if !slices.ContainsFunc(r.columns, func(c *column) bool { return c.name == "eventName" }) {
		return nil, errors.New("this looks like CSV; say what its columns mean with --mapping FILE")
	}
	m := &Mapping{
		EventID: Paths{"eventId"}, EventName: Paths{"eventName"}, UserID: Paths{"userId"},
		AnonymousID: Paths{"anonymousId"}, Timestamp: Paths{"timestamp", "receivedAt"},
		Properties: Object{Path: "properties"}, Context: Object{Path: "context"},
		nested: true,
	}
	for _, c := range r.columns { // of files for spreadsheets, with a column for each property
		for prefix, object := range map[string]*Object{"properties.": &m.Properties, "context.": &m.Context} {
			if name, ok := strings.CutPrefix(c.name, prefix); ok {
				if object.Fields == nil {
					*object = Object{Fields: map[string]string{}}
				}
				object.Fields[name] = batch.JoinPath("", c.name)
			}
		}
	}
	return m, nil
}

const parquetMagic = "PAR1"

// hasMagic reports whether a file begins with the bytes of a format.
func hasMagic(f io.ReaderAt, magic string) bool {
	head := make([]byte, len(magic))
	_, err := f.ReadAt(head, 0)
	return err == nil && string(head) == magic
}

// detectFormat returns the format of text. It is CSV if its first lines are no objects and the first one has
// several columns.
func detectFormat(head []byte) Format {
	if bytes.HasPrefix(head, []byte(parquetMagic)) {
		return Parquet
	}
	head = bytes.TrimSpace(head)
	if len(head) == 0 || head[0] == '{' || head[0] == '[' {
		return NDJSON
	}
	first, rest, _ := bytes.Cut(head, []byte("\n"))
	isTable := bytes.ContainsAny(first, separators) && !bytes.HasPrefix(bytes.TrimSpace(rest), []byte("{"))
	if isTable {
		return CSV
	}
	return NDJSON
}

// lineReader reads one record per line.
type lineReader struct {
	text      *bufio.Reader
	closeText func()
	number    int64
	long      []byte
}

func (r *lineReader) header() []byte { return nil }
func (r *lineReader) unit() string   { return unitLine }
func (r *lineReader) close()         { r.closeText() }

// next returns the next non-blank line without surrounding white space.
func (r *lineReader) next() (record, error) {
	for {
		r.number++
		line, err := r.text.ReadSlice('\n')
		if errors.Is(err, bufio.ErrBufferFull) {
			line, err = r.rest(line)
		}
		if err != nil && !errors.Is(err, io.EOF) {
			return record{}, err
		}
		if line = bytes.TrimSpace(line); len(line) > 0 {
			return record{json: line, text: line, number: r.number}, nil
		}
		if err != nil {
			return record{}, err
		}
	}
}

// rest reads the rest of a line that is longer than the buffer.
func (r *lineReader) rest(start []byte) (line []byte, err error) {
	r.long = append(r.long[:0], start...)
	skipping := false
	for {
		more, err := r.text.ReadSlice('\n')
		if len(r.long)+len(more) > MaxLineBytes {
			skipping = true
		} else {
			r.long = append(r.long, more...)
		}
		switch {
		case errors.Is(err, bufio.ErrBufferFull):
		case skipping && (err == nil || errors.Is(err, io.EOF)):
			return nil, tooLong(r.number)
		default:
			return r.long, err
		}
	}
}

// parquetReader reads the rows of a Parquet file.
type parquetReader struct {
	pull   func() ([]byte, error, bool)
	stop   func()
	number int64
	// ownColumns is set if the columns are those of events. Then properties and context may be JSON as text.
	ownColumns bool
}

func newParquetReader(f parquet.File, localZone string) *parquetReader {
	var rows iter.Seq2[[]byte, error] = func(yield func([]byte, error) bool) {
		errStopped := errors.New("stopped")
		err := parquet.EachRow(f, localZone, func(object []byte) error {
			if !yield(object, nil) {
				return errStopped
			}
			return nil
		})
		if err != nil && !errors.Is(err, errStopped) {
			yield(nil, err)
		}
	}
	pull, stop := iter.Pull2(rows)
	return &parquetReader{pull: pull, stop: stop}
}

func (r *parquetReader) header() []byte { return nil }
func (r *parquetReader) unit() string   { return unitRecord }
func (r *parquetReader) close()         { r.stop() }

func (r *parquetReader) next() (record, error) {
	row, err, ok := r.pull()
	if !ok {
		return record{}, io.EOF
	}
	if err != nil {
		return record{}, err
	}
	r.number++
	from := record{json: row, text: row, number: r.number}
	if r.ownColumns {
		from.json = withObjects(row)
	}
	return from, nil
}
