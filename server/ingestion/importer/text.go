package importer

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/htmlindex"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

const byteOrderMark = "\ufeff"

// Names of encodings in previews and warnings.
const (
	nameUTF8        = "UTF-8"
	nameUTF16       = "UTF-16"
	nameWindows1252 = "Windows-1252"
)

// decodeText returns text in UTF-8 with "\n" at the ends of lines. UTF-16 is recognized by its byte order
// mark, or by the zero bytes of ASCII characters. encoding is a name from a mapping, or "". Text in any
// 8-bit encoding passes unchanged; see toUTF8.
func decodeText(in *bufio.Reader, name string) (text *bufio.Reader, encodingName string, err error) {
	encodingName = nameUTF8
	var from encoding.Encoding
	if name != "" {
		if from, err = htmlindex.Get(name); err != nil {
			return nil, "", fmt.Errorf("unknown encoding %q; use a name such as windows-1251", name)
		}
		encodingName = name
	} else if from = utf16Of(buffered(in)); from != nil {
		encodingName = nameUTF16
	}
	if from != nil && from != unicode.UTF8 {
		in = bufio.NewReaderSize(transform.NewReader(in, from.NewDecoder()), readBytes)
	}
	if bytes.HasPrefix(buffered(in), []byte(byteOrderMark)) {
		_, _ = in.Discard(len(byteOrderMark))
	}
	if endsLinesWithCR(buffered(in)) {
		in = bufio.NewReaderSize(&carriageReturns{in}, readBytes)
	}
	return in, encodingName, nil
}

// encoderOf returns what reverses decodeText for an encoding that a mapping names. It is nil for UTF-8 and
// UTF-16, which are detected.
func encoderOf(name string) *encoding.Encoder {
	from, err := htmlindex.Get(name)
	if err != nil {
		return nil
	}
	if canonical, err := htmlindex.Name(from); err != nil || strings.HasPrefix(canonical, "utf-") {
		return nil
	}
	return encoding.ReplaceUnsupported(from.NewEncoder())
}

// buffered returns what one read of the input gives, without waiting for more.
func buffered(in *bufio.Reader) []byte {
	_, _ = in.Peek(1)
	head, _ := in.Peek(in.Buffered())
	return head
}

// utf16Of returns the byte order of UTF-16 text, or nil.
func utf16Of(head []byte) encoding.Encoding {
	if len(head) < 2 {
		return nil
	}
	switch {
	case head[0] == 0xff && head[1] == 0xfe, head[0] != 0 && head[1] == 0:
		return unicode.UTF16(unicode.LittleEndian, unicode.UseBOM)
	case head[0] == 0xfe && head[1] == 0xff, head[0] == 0 && head[1] != 0:
		return unicode.UTF16(unicode.BigEndian, unicode.UseBOM)
	}
	return nil
}

// endsLinesWithCR reports whether text has the line ends of old Mac programs.
func endsLinesWithCR(head []byte) bool {
	at := bytes.IndexByte(head, '\r')
	return at >= 0 && at < len(head)-1 && bytes.IndexByte(head, '\n') < 0
}

// carriageReturns replaces "\r" by "\n".
type carriageReturns struct{ in io.Reader }

func (c *carriageReturns) Read(p []byte) (int, error) {
	n, err := c.in.Read(p)
	for i, b := range p[:n] {
		if b == '\r' {
			p[i] = '\n'
		}
	}
	return n, err
}

// toUTF8 returns text that is not valid UTF-8 as if it were Windows-1252, which contains Latin-1.
func toUTF8(text []byte) (out []byte, changed bool) {
	if utf8.Valid(text) {
		return text, false
	}
	out, err := charmap.Windows1252.NewDecoder().Bytes(text)
	if err != nil {
		return bytes.ToValidUTF8(text, []byte("\ufffd")), true
	}
	return out, true
}
