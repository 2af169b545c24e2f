package importer

import (
	"bytes"
	"encoding/binary"
	"strconv"

	"github.com/google/uuid"
	"golang.org/x/text/encoding"

	"spoor/server/ingestion/compat"
)

// idSpace is the UUID namespace of generated eventIds.
var idSpace = uuid.MustParse("5f8a0c7e-3f0e-5d53-9c51-6a9b1d0e7a21")

// namer generates eventIds for events without one, from the first record of the source, the number of
// the record and its text in the file. Importing the same file again generates the same ids, even if
// records were appended or the mapping changed, and equal records remain separate events.
type namer struct {
	revision int      // of the mapping
	source   [16]byte // of the first record, or the column names
	begun    bool
	used     bool // an event after the first record got an id
	data     []byte
	// encoder restores the bytes of the file if the mapping names its encoding, so that the ids are the same
	// as without the mapping. It may be nil.
	encoder *encoding.Encoder
}

// original returns a text as in the file.
func (n *namer) original(text []byte) []byte {
	if n.encoder == nil {
		return text
	}
	sent, err := n.encoder.Bytes(text)
	if err != nil {
		return text
	}
	return sent
}

// begin sets the source with its first record. Later calls change nothing.
func (n *namer) begin(first []byte) {
	if n.begun {
		return
	}
	n.begun = true
	n.source = uuid.NewSHA1(idSpace, n.original(first))
	if n.revision > 0 {
		n.source = uuid.NewSHA1(n.source, strconv.AppendInt(nil, int64(n.revision), 10))
	}
}

// appendNamed appends the event of a record with an eventId. It does not change events that are not JSON
// objects.
func (n *namer) appendNamed(dst, line []byte, r record) []byte {
	place := findID(line)
	if place.present || place.at == 0 {
		return append(dst, line...)
	}
	n.used = true
	n.data = append(n.data[:0], n.source[:]...)
	n.data = binary.AppendUvarint(n.data, uint64(r.number))
	n.data = append(n.data, n.original(r.text)...)
	return place.insert(dst, line, uuid.NewSHA1(idSpace, n.data).String())
}

// AppendWithID appends an event with an eventId, unless it has one or is not a JSON object.
func AppendWithID(dst, line []byte, id string) []byte {
	place := findID(line)
	if place.present || place.at == 0 {
		return append(dst, line...)
	}
	return place.insert(dst, line, id)
}

// insert appends the event with an ID at the place.
func (place idPlace) insert(dst, line []byte, id string) []byte {
	dst = append(dst, line[:place.at]...)
	if place.until > 0 { // replaces null or ""
		dst = append(append(append(dst, '"'), id...), '"')
		return append(dst, line[place.until:]...)
	}
	dst = append(append(append(dst, `"eventId":"`...), id...), '"')
	if !place.empty {
		dst = append(dst, ',')
	}
	return append(dst, line[place.at:]...)
}

// idPlace is the position of an event's id.
type idPlace struct {
	present bool
	at      int  // where to write the id; 0 if the line is not an object
	until   int  // end of the empty value to replace, or 0
	empty   bool // whether the object has no members
}

// findID looks for eventId in the object. It does not validate the rest; the server does.
func findID(line []byte) idPlace {
	const usual = `{"eventId":"`
	if bytes.HasPrefix(line, []byte(usual)) && len(line) > len(usual) && line[len(usual)] != '"' {
		return idPlace{present: true}
	}
	i := compat.SkipSpace(line, 0)
	if i == len(line) || line[i] != '{' {
		return idPlace{}
	}
	first := i + 1
	i = compat.SkipSpace(line, first)
	if i < len(line) && line[i] == '}' {
		return idPlace{at: first, empty: true}
	}
	for i < len(line) && line[i] == '"' {
		keyEnd, _ := stringEnd(line, i)
		value := compat.SkipSpace(line, keyEnd)
		if value >= len(line) || line[value] != ':' {
			return idPlace{}
		}
		value = compat.SkipSpace(line, value+1)
		end := compat.SkipValue(line, value)
		if end < 0 {
			return idPlace{}
		}
		if string(compat.String(line[i:keyEnd])) == "eventId" {
			switch string(line[value:end]) {
			case "null", `""`:
				return idPlace{at: value, until: end}
			}
			return idPlace{present: true}
		}
		i = compat.SkipSpace(line, end)
		if i >= len(line) || line[i] != ',' {
			break
		}
		i = compat.SkipSpace(line, i+1)
	}
	if i >= len(line) || line[i] != '}' {
		return idPlace{}
	}
	return idPlace{at: first}
}

// stringEnd returns the index after the string that starts at i. closed reports whether the string ends
// before the text does.
func stringEnd(text []byte, i int) (end int, closed bool) {
	for i++; i < len(text); i++ {
		switch text[i] {
		case '\\':
			i++
		case '"':
			return i + 1, true
		}
	}
	return len(text), false
}
