package importer

import (
	"fmt"
	"slices"
	"strings"
)

// notes are remarks about how a source was read.
type notes struct {
	format    Format
	encoding  string
	firstByte int64 // line of the first text that is not UTF-8, or 0
	separator byte  // of CSV, or 0
	columns   []*column
	rows      int64 // of CSV
}

// decoded notes that a line was read as Windows-1252.
func (n *notes) decoded(line int64) {
	if n.firstByte == 0 {
		n.firstByte = line
		n.encoding = nameWindows1252
	}
}

// warnings says which guesses may be wrong, and what to do then.
func (n *notes) warnings() []string {
	var out []string
	if n.firstByte > 0 {
		out = append(out, fmt.Sprintf(`line %d is not UTF-8 and was read as Windows-1252; `+
			`if letters are wrong, add "encoding: NAME" to the mapping`, n.firstByte))
	}
	for _, c := range n.columns {
		if c.doubtful == 0 || c.numbers == 0 && !strings.ContainsAny(c.example, ".,") {
			continue
		}
		setting := fmt.Sprintf("types: {%s: number}", c.name)
		if strings.Contains(c.example, ",") {
			setting += ` and decimal: ","`
		}
		out = append(out, fmt.Sprintf(`column %q has text such as %s in %d of %d rows, which sums leave out; `+
			`if these are numbers, add %s to the mapping, otherwise types: {%s: text}`,
			c.name, c.example, c.doubtful, n.rows, setting, c.name))
	}
	return out
}

// unconverted counts the values of a field that do not have the type that the mapping forces.
type unconverted struct {
	count   int64
	example string
}

// Warnings returns what a user of the mapping should know after an import.
func (m *Mapping) Warnings() []string {
	var out []string
	for path, u := range m.unconverted {
		hint := ""
		if m.Types[path] == TypeNumber && strings.ContainsAny(u.example, ".,") {
			hint = `; add decimal: "," or decimal: "." to the mapping`
		}
		out = append(out, fmt.Sprintf("field %q has text such as %q in %d records, which is not of type %s%s",
			path, u.example, u.count, m.Types[path], hint))
	}
	if m.untimed > 0 {
		out = append(out, fmt.Sprintf("%d events have no time, so they get the time of the import; "+
			"if a field has it, add timestamp: FIELD to the mapping", m.untimed))
	}
	for path := range m.jsonTexts {
		out = append(out, fmt.Sprintf("field %q holds JSON as text; to store the objects, add types: {%s: json} to the mapping",
			path, path))
	}
	for _, paths := range m.paths() {
		if !slices.ContainsFunc(paths, func(p string) bool { return m.found[p] }) {
			out = append(out, fmt.Sprintf("field %q of the mapping is missing or empty in all records",
				strings.Join(paths, ", ")))
		}
	}
	slices.Sort(out)
	return out
}
