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
	Format   Format   // "" to detect it
	Mapping  *Mapping // nil if the records are events
	CSV      CSVOptions
	Revision int // see Mapping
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
	c := Conversion{Format: Format(from), Mapping: Known[from]}
	if c.Mapping != nil {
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
	return Conversion{Format: format, Mapping: m, Revision: m.Revision, CSV: CSVOptions{
		Encoding: m.Encoding, Separator: m.Separator, Decimal: m.Decimal, Guessed: m.guesses,
	}}
}
