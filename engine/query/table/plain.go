package table

import (
	"bytes"
	"encoding/json"
	"errors"

	"github.com/go-json-experiment/json/jsontext"
)

// member is one member of an object.
type member struct {
	name  string
	value value
}

// ordered returns an object's members in their original order.
func ordered(object json.RawMessage) ([]member, error) {
	if len(object) == 0 {
		return nil, nil
	}
	d := jsontext.NewDecoder(bytes.NewReader(object), jsontext.AllowDuplicateNames(true),
		jsontext.AllowInvalidUTF8(true))
	if d.PeekKind() != '{' {
		return nil, errNotObject
	}
	if _, err := d.ReadToken(); err != nil {
		return nil, err
	}
	var list []member
	for d.PeekKind() != '}' {
		name, err := d.ReadToken()
		if err != nil {
			return nil, err
		}
		text := name.String()
		v, err := d.ReadValue()
		if err != nil {
			return nil, err
		}
		list = append(list, member{text, value{json.RawMessage(v.Clone())}})
	}
	return list, nil
}

// aside are members that are not shown in tables.
var aside = map[string]bool{"kind": true, "query": true, "stats": true, "as_of": true, "warnings": true, "next": true}

// plainTables shows any result: single values in one table, and each list in another.
func plainTables(answer []byte) ([]Table, error) {
	list, err := ordered(answer)
	if err != nil {
		return nil, err
	}
	var tables []Table
	single := Table{Columns: left("name", "value")}
	for _, m := range list {
		if aside[m.name] {
			continue
		}
		var elements []json.RawMessage
		if json.Unmarshal(m.value.RawMessage, &elements) != nil || elements == nil {
			single.Rows = append(single.Rows, []Cell{same(m.name), m.value.cell()})
			continue
		}
		tables = append(tables, listTable(m.name, elements))
	}
	switch {
	case len(single.Rows) == 0:
	case len(tables) > 0: // in CSV, a list stands alone
		single.Columns = onlyFor(People, single.Columns)
		fallthrough
	default:
		tables = append([]Table{single}, tables...)
	}
	return tables, nil
}

// listTable shows a list of objects with a column for each name. Other elements get a column named
// after the list.
func listTable(name string, elements []json.RawMessage) Table {
	s := Table{}
	at := map[string]int{}
	place := func(name string, numeric bool) int {
		i, ok := at[name]
		if !ok {
			i = len(s.Columns)
			at[name] = i
			s.Columns = append(s.Columns, Column{Name: Printable(name), IsNumber: numeric})
		}
		return i
	}
	for _, element := range elements {
		list, err := ordered(element)
		if err != nil {
			list = []member{{name, value{element}}}
		}
		row := make([]Cell, len(s.Columns), len(s.Columns)+len(list))
		for _, m := range list {
			var n number
			numeric := json.Unmarshal(m.value.RawMessage, &n) == nil && n != ""
			i := place(m.name, numeric)
			for len(row) <= i {
				row = append(row, Cell{})
			}
			row[i] = m.value.cell()
			if m.name == "t" {
				row[i] = timeCell(row[i].Raw)
			}
		}
		s.Rows = append(s.Rows, row)
	}
	if len(s.Columns) == 0 {
		s.Columns = left(name)
	}
	for i := range s.Rows { // columns that first appeared in a later row
		for len(s.Rows[i]) < len(s.Columns) {
			s.Rows[i] = append(s.Rows[i], Cell{})
		}
	}
	return s
}

var errNotObject = errors.New("not a JSON object")
