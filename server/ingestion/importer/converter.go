package importer

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
)

// Format is the format of a file.
type Format string

// Formats.
const (
	NDJSON  Format = "ndjson" // also a JSON array
	CSV     Format = "csv"
	Parquet Format = "parquet"
)

// Conversion says how to read the records of a source. The zero value reads Spoor's own events.
type Conversion struct {
	Format    Format    // "" to detect it
	Converter Converter // nil if the records are events
	CSV       CSVOptions
	Revision  int // see Mapping
}

// Converter converts exported records of another product to events.
type Converter interface {
	// Append appends the event of a record, which is a JSON object, to dst, on one line. Identify calls of
	// the record come before it, on lines of their own. skipped reports that there is nothing to store.
	// An event without an eventId gets one derived from the record.
	Append(dst, record []byte) (out []byte, skipped bool, err error)
}

// converterOf returns the converter for the exports of a product, or nil if from names none.
func converterOf(from string) Converter {
	if m := Known[from]; m != nil {
		return m
	}
	return nil
}

// NewConversion returns how to read files. from is the name of a product, a Format or "". mapping is the
// name of a file with a Mapping, or "".
func NewConversion(from, mapping string) (Conversion, error) {
	if mapping == "" {
		return ParseConversion(from, nil)
	}
	text, err := os.ReadFile(mapping)
	if err != nil {
		return Conversion{}, fmt.Errorf("--mapping: %w", err)
	}
	c, err := ParseConversion(from, text)
	if err != nil {
		return c, fmt.Errorf("--mapping %s: %w", mapping, err)
	}
	return c, nil
}

// ParseConversion is NewConversion with the text of a mapping, or nil.
func ParseConversion(from string, mapping []byte) (Conversion, error) {
	c := Conversion{Format: Format(from), Converter: converterOf(from)}
	if c.Converter != nil {
		c.Format = "" // products export the same records in several formats
	}
	if !slices.Contains([]Format{"", NDJSON, CSV, Parquet}, c.Format) {
		return c, fmt.Errorf("unknown format %.50q; use %s, ndjson, csv or parquet", from,
			strings.Join(slices.Sorted(maps.Keys(Known)), ", "))
	}
	if mapping == nil {
		return c, nil
	}
	m, err := ReadMapping(mapping)
	if err != nil {
		return c, err
	}
	return m.Conversion(c.Format), nil
}

// Conversion returns how to read files of a format with the mapping.
func (m *Mapping) Conversion(format Format) Conversion {
	return Conversion{Format: format, Converter: m, Revision: m.Revision, CSV: CSVOptions{
		Encoding: m.Encoding, Separator: m.Separator, Decimal: m.Decimal, Guessed: m.guesses,
	}}
}

// converterWarnings returns what the converter, which all sources share, says after an import.
func converterWarnings(sources []Source) []string {
	if len(sources) == 0 {
		return nil
	}
	if c, ok := sources[0].Converter.(interface{ Warnings() []string }); ok {
		return c.Warnings()
	}
	return nil
}
