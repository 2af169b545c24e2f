package importer

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"spoor/engine/event"
)

// Preview is what an import would do with the first records of a file.
type Preview struct {
	File      string   `json:"file"`
	Format    Format   `json:"format"`
	Separator string   `json:"separator,omitempty"` // of CSV
	Encoding  string   `json:"encoding,omitempty"`
	Timezone  string   `json:"timezone,omitempty"` // of times without one; absent if there are none
	Numbers   []string `json:"numbers,omitempty"`  // columns of CSV that have numbers

	Records  int64          `json:"records"` // read for the preview
	Complete bool           `json:"complete"`
	Events   []PreviewEvent `json:"events"` // the first ones
	Skipped  int64          `json:"skipped"`
	Rejected int64          `json:"rejected"`
	Rejects  []Reject       `json:"rejects"` // the first ones
	Unused   []string       `json:"unused"`  // fields that the mapping does not use
	Warnings []string       `json:"warnings"`

	Unit string `json:"-"` // what the lines of events count: line or record
}

// PreviewEvent is an event as it would be stored.
type PreviewEvent struct {
	Line  int64           `json:"line"`
	Event json.RawMessage `json:"event"`
}

const (
	previewRecords = 10_000
	previewEvents  = 5
)

// NewPreview converts and validates the first records of a source. It sends nothing. The server may have
// stricter rules, such as schemas. It returns up to keepRejects rejects.
func NewPreview(s Source, keepRejects int) (*Preview, error) {
	events, err := openEvents(s, &atomic.Int64{})
	if err != nil {
		return nil, err
	}
	defer events.close()
	notes := events.notes
	p := &Preview{
		File: s.Name, Format: notes.format, Events: []PreviewEvent{}, Rejects: []Reject{}, Unused: []string{},
		Warnings: []string{}, Unit: events.unit(),
	}
	unused := map[string]bool{}
	mapping := s.Mapping
	isLastRejected := false
	rejectedLine := int64(0)
	for p.Records < previewRecords {
		event, from, err := events.nextEvent()
		if errors.Is(err, io.EOF) {
			p.Complete = !s.Partial
			if s.Partial && isLastRejected {
				p.dropLastReject(rejectedLine) // the rest of the record is still to come
			}
			break
		}
		var bad *recordError
		if s.Partial && err != nil && !errors.As(err, &bad) && p.Records > 0 {
			break
		}
		p.Records++
		isLastRejected = false
		if mapping != nil && from.json != nil {
			mapping.unused(unused, from.json)
		}
		var stored []json.RawMessage
		if err == nil && len(event) > 0 {
			stored, err = storedForm(event, from, &events.names)
		}
		switch {
		case errors.As(err, &bad):
			isLastRejected = true
			rejectedLine = bad.number
			p.Rejected++
			if len(p.Rejects) < keepRejects {
				p.Rejects = append(p.Rejects, Reject{
					unit: p.Unit, File: s.Name, Line: bad.number, Code: bad.code, Message: bad.message,
				})
			}
		case err != nil:
			return nil, fmt.Errorf("read %s: %w", events.place(&s), err)
		case stored == nil:
			p.Skipped++
		case len(p.Events) < previewEvents:
			for _, item := range stored {
				p.Events = append(p.Events, PreviewEvent{Line: from.number, Event: item})
			}
		}
	}
	p.Encoding = notes.encoding
	if notes.separator != 0 {
		p.Separator = string(notes.separator)
	}
	for _, c := range notes.columns {
		if c.guessed && c.numbers > 0 {
			p.Numbers = append(p.Numbers, c.name)
		}
	}
	p.Unused = slices.AppendSeq(p.Unused, maps.Keys(unused))
	slices.Sort(p.Unused)
	p.Warnings = append(p.Warnings, notes.warnings()...)
	if mapping != nil {
		p.Warnings = append(p.Warnings, mapping.Warnings()...)
		if mapping.times.Zoneless != "" {
			p.Timezone = mapping.times.Zone().String()
		}
	}
	return p, nil
}

func (p *Preview) dropLastReject(line int64) {
	p.Records--
	p.Rejected--
	if last := len(p.Rejects) - 1; last >= 0 && p.Rejects[last].Line == line {
		p.Rejects = p.Rejects[:last]
	}
}

// storedForm returns the identify calls and the event of a record as the server would store them.
func storedForm(lines []byte, from record, names *namer) (stored []json.RawMessage, err error) {
	for item := range itemsOf(lines) {
		if !bytes.HasPrefix(item, []byte(`{"type":"identify"`)) {
			if item, err = storedEvent(names.appendNamed(nil, item, from), from); err != nil {
				return nil, err
			}
		}
		stored = append(stored, bytes.Clone(item))
	}
	return stored, nil
}

func storedEvent(line []byte, from record) ([]byte, error) {
	limits := event.DefaultLimits()
	limits.Repair = true
	limits.Placeholders = event.NewPlaceholderIDs(event.DefaultPlaceholderIDs)
	decoder := event.NewDecoder(limits)
	if _, rejected := decoder.Add(line, "", func() [16]byte { return [16]byte{} }); rejected != nil {
		return nil, &recordError{number: from.number, code: rejected.Code, message: rejected.Message}
	}
	stored := event.RowOf(decoder.Seal(time.Now().UnixMicro()), 0)
	stored.ReceivedAt = 0
	return event.AppendJSON(nil, stored), nil
}

// Describe returns the format of the file in words.
func (p *Preview) Describe() string {
	names := map[string]string{",": "commas", ";": "semicolons", "\t": "tabs", "|": "pipes"}
	switch p.Format {
	case Parquet:
		return "Parquet"
	case CSV:
		separator := names[p.Separator]
		if separator == "" {
			separator = fmt.Sprintf("%q", p.Separator)
		}
		return fmt.Sprintf("CSV separated by %s, %s", separator, p.Encoding)
	}
	return "JSON, " + strings.TrimSpace(p.Encoding)
}
