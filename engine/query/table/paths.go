package table

import "encoding/json"

type pathFigures struct {
	Sessions number `json:"sessions"`
	Links    []struct {
		Depth number `json:"depth"`
		From  string `json:"from"`
		To    string `json:"to"`
		Count number `json:"count"`
		Users number `json:"users"`
	} `json:"links"`
	DropOffs []struct {
		Depth number `json:"depth"`
		Step  string `json:"step"`
		Count number `json:"count"`
		Users number `json:"users"`
	} `json:"drop_offs"`
}

func (f *pathFigures) linkCells() (rows [][]Cell) {
	for _, l := range f.Links {
		rows = append(rows, []Cell{l.Depth.cell(), same(l.From), same(l.To), l.Count.cell(), l.Users.cell()})
	}
	return rows
}

// pathsTables shows the links, and in tables also where sessions ended. CSV has the links only, those of the groups if
// there are any.
func pathsTables(answer []byte) ([]Table, error) {
	var a struct {
		pathFigures
		By     []string `json:"by"`
		Groups []struct {
			pathFigures
			group
		} `json:"groups"`
	}
	if err := json.Unmarshal(answer, &a); err != nil {
		return nil, err
	}
	linkColumns := func() []Column {
		return append(append(right("depth"), left("from", "to")...), right("count", "users")...)
	}
	links := Table{Columns: linkColumns(), Rows: a.linkCells()}
	ends := Table{Columns: onlyFor(People, append(append(right("depth"), left("ends with")...), right("count", "users")...))}
	for _, d := range a.DropOffs {
		ends.Rows = append(ends.Rows, []Cell{d.Depth.cell(), same(d.Step), d.Count.cell(), d.Users.cell()})
	}
	tables := []Table{links}
	if len(a.By) > 0 {
		tables[0].Columns = onlyFor(People, links.Columns)
		groups := Table{Columns: append(left(fieldNames(a.By, len(a.By))...), linkColumns()...)}
		for i := range a.Groups {
			g := &a.Groups[i]
			for _, row := range g.linkCells() {
				groups.Rows = append(groups.Rows, append(g.group.cells(len(a.By)), row...))
			}
		}
		tables = append(tables, groups)
	}
	if len(ends.Rows) > 0 {
		tables = append(tables, ends)
	}
	return tables, nil
}
