package table

import "encoding/json"

// topTables shows values with a bar for their frequency.
func topTables(answer []byte) ([]Table, error) {
	var t struct {
		Values []struct {
			Value value  `json:"value"`
			Other bool   `json:"other"`
			Count number `json:"count"`
			Users number `json:"users"`
		} `json:"values"`
	}
	if err := json.Unmarshal(answer, &t); err != nil {
		return nil, err
	}
	most := 0.0
	for _, v := range t.Values {
		if !v.Other {
			most = max(most, v.Count.value())
		}
	}
	columns := append(left("value"), right("count", "users")...)
	s := Table{Columns: append(columns, onlyFor(People, left(""))...)}
	for _, v := range t.Values {
		first := v.Value.cell()
		if v.Other {
			first = Cell{Show: "(other)", Raw: "other"}
		}
		s.Rows = append(s.Rows, []Cell{
			first, v.Count.cell(), v.Users.cell(),
			barCell(v.Count.value()/most, barCells),
		})
	}
	return []Table{s}, nil
}
