package export

import (
	"fmt"
	"net/http"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"spoor/engine/query/table"
	"spoor/segment/batch"
	"spoor/server/core/api"
)

// CSV writes events as RFC 4180 records. Texts, numbers and literals are written as they were sent,
// objects and arrays as JSON.
type CSV struct {
	names []string
	paths [][]string // keys of each column, from the event's top level
}

// eventColumns are the default columns.
var eventColumns = []string{
	"eventId", "eventName", "timestamp", "receivedAt", "userId", "anonymousId", "person", "source", "properties",
	"context",
}

// maxColumns is the maximum number of columns.
const maxColumns = 1000

// NewCSV returns the format for columns given as paths, such as properties.price, or for the
// default columns.
func NewCSV(columns []string) (*CSV, error) {
	if len(columns) == 0 {
		columns = eventColumns
	}
	if len(columns) > maxColumns {
		return nil, api.Fail(http.StatusBadRequest, "bad_columns", "columns has more than %d entries", maxColumns)
	}
	c := &CSV{names: columns}
	for _, name := range columns {
		c.paths = append(c.paths, batch.SplitPath(name))
	}
	return c, nil
}

// ContentType returns the media type.
func (c *CSV) ContentType() string { return "text/csv; charset=utf-8; header=present" }

// Head appends the column names.
func (c *CSV) Head(dst []byte) []byte {
	for i, name := range c.names {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = table.AppendString(dst, []byte(name))
	}
	return append(dst, "\r\n"...)
}

// Line appends an event.
func (c *CSV) Line(dst, event []byte) ([]byte, error) {
	var members map[string]jsontext.Value
	if err := json.Unmarshal(event, &members); err != nil {
		return dst, fmt.Errorf("export event as CSV: %w", err)
	}
	objects := map[string]map[string]jsontext.Value{"": members}
	for i, path := range c.paths {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = appendValueCell(dst, find(objects, path))
	}
	return append(dst, "\r\n"...), nil
}

// find returns the value at path, or nil. objects caches nested objects by their joined path.
func find(objects map[string]map[string]jsontext.Value, path []string) jsontext.Value {
	at := ""
	members := objects[""]
	for _, key := range path[:len(path)-1] {
		at = batch.JoinPath(at, key)
		inner, ok := objects[at]
		if !ok {
			if v := members[key]; v.Kind() == '{' {
				_ = json.Unmarshal(v, &inner) // it is part of valid JSON
			}
			objects[at] = inner
		}
		members = inner
	}
	return members[path[len(path)-1]]
}

func appendValueCell(dst []byte, v jsontext.Value) []byte {
	switch v.Kind() {
	case 0, 'n':
		return dst
	case '"':
		text, err := jsontext.AppendUnquote(nil, v)
		if err != nil {
			return dst
		}
		return table.AppendString(dst, text)
	}
	return table.AppendJSON(dst, v)
}
