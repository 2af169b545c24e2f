package importer

import (
	"slices"

	"spoor/server/ingestion/compat"
)

// columns assigns the columns of an export to properties and context. Nothing is lost by oversight: a column that is not
// listed, or whose place is taken, is stored below context.VENDOR. Columns in records have paths such as geo.city.
type columns struct {
	vendor     string
	properties map[string]string // names of properties by column
	context    map[string]string // names in the context by column; their values are strings
	skipped    []string          // stored in another way, or listed as dropped in docs/guides/import.md
}

// noValues are what exports have in place of a value. The last two are ClickHouse's null in CSV and its empty country code.
var noValues = []string{"null", `""`, "[]", `"(not set)"`, `"\\N"`, `"\u0000\u0000"`}

// sort adds the members of a record, whose paths begin with a prefix.
func (c *columns) sort(record compat.Object, prefix string, properties, context *compat.Fields) {
	for _, m := range record {
		path := prefix + string(m.Name)
		property, inContext := c.properties[path], c.context[path]
		switch {
		case slices.Contains(c.skipped, path) || slices.Contains(noValues, string(m.Value)):
		case m.Value[0] == '{':
			c.sort(record.Object(string(m.Name)), path+".", properties, context)
		case property != "" && !properties.HasValue(property):
			properties.Set(property, m.Value)
		case inContext != "" && !context.HasValue(inContext):
			context.SetString(inContext, compat.String(m.Value))
		default:
			context.SetPath(c.vendor+"."+path, m.Value)
		}
	}
}

// appendIdentity appends the values of some members in a form that is the same for JSON, CSV and Parquet.
func appendIdentity(dst []byte, record compat.Object, names ...string) []byte {
	for _, name := range names {
		dst = compat.Quote(dst, record.ID(name))
	}
	return dst
}
