package importer

import (
	"bytes"
	"errors"
	"fmt"
	"iter"
	"sync/atomic"

	"spoor/engine/event"
	"spoor/server/ingestion/compat"
)

// eventReader reads the events of a source.
type eventReader struct {
	recordReader
	mapping   *Mapping
	names     namer
	notes     *notes
	converted []byte
	last      int64 // number of the last record read
	stopped   func() error
}

// openEvents starts reading a source. It counts the bytes read.
func openEvents(s Source, read *atomic.Int64) (*eventReader, error) {
	r := &eventReader{names: namer{revision: s.Revision}, notes: &notes{}, stopped: s.Stopped}
	records, err := openRecords(&s, read, r.notes)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", s.Name, err)
	}
	r.recordReader = records
	r.mapping = s.Mapping
	r.names.encoder = encoderOf(s.CSV.Encoding)
	if head := records.header(); head != nil {
		r.names.begin(head)
	}
	return r, nil
}

// itemsOf returns the event and the identify calls that nextEvent returned.
func itemsOf(lines []byte) iter.Seq[[]byte] { return bytes.SplitSeq(lines, []byte("\n")) }

// nextEvent returns the next record and its event, after its identify calls on one line each. The event has
// no eventId yet, and is empty if the mapping skips the record. Errors are those of recordReader.next.
func (r *eventReader) nextEvent() (line []byte, from record, err error) {
	if r.stopped != nil {
		if err := r.stopped(); err != nil {
			return nil, from, err
		}
	}
	from, err = r.next()
	if err != nil {
		return nil, from, err
	}
	r.last = from.number
	r.names.begin(from.text)
	if r.mapping == nil { // the server repairs other encodings
		if bytes.HasPrefix(from.json, []byte{'['}) { // it would read the list as a batch
			return nil, from, &recordError{
				number: from.number, code: event.CodeNotObject, text: from.text,
				message: "an event must be a JSON object, not a list",
			}
		}
		return withTime(from.json), from, nil
	}
	text, changed := toUTF8(from.json)
	if changed {
		r.notes.decoded(from.number)
	}
	converted, skipped, err := r.mapping.Append(r.converted[:0], text)
	if err != nil {
		bad := &recordError{code: codeInvalidValue, message: err.Error()}
		_ = errors.As(err, &bad) // with a better code
		bad.number, bad.text = from.number, from.text
		return nil, from, bad
	}
	r.converted = converted
	if skipped {
		return nil, from, nil
	}
	if r.mapping.identity != nil {
		members, _ := compat.Split(nil, text) // it was converted
		r.names.identify(r.mapping.identity(members))
	}
	return converted, from, nil
}

// withTime returns an event that Spoor exported with its time of arrival as timestamp if it has none. Queries
// use that time, which would otherwise become the time of the import.
func withTime(line []byte) []byte {
	if !bytes.Contains(line, []byte(`"receivedAt"`)) {
		return line
	}
	members, err := compat.Split(nil, line)
	received := members.Get("receivedAt")
	if err != nil || received == nil || members.Get("timestamp") != nil {
		return line
	}
	return members.With("timestamp", received).AppendJSON(nil)
}

// place returns how far the source was read, for errors.
func (r *eventReader) place(s *Source) string {
	if r.last == 0 {
		return s.Name
	}
	return fmt.Sprintf("%s after %s %d", s.Name, r.unit(), r.last)
}
