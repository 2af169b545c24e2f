package table

import "encoding/json"

// sqlTables shows the table of an SQL result as it is.
func sqlTables(answer []byte) ([]Table, error) {
	var result struct {
		Columns []string
		Rows    [][]value
	}
	if err := json.Unmarshal(answer, &result); err != nil {
		return nil, err
	}
	s := Table{Columns: left(result.Columns...), Rows: make([][]Cell, len(result.Rows))}
	for i := range s.Columns {
		s.Columns[i].Name = Printable(s.Columns[i].Name)
	}
	for i, row := range result.Rows {
		s.Rows[i] = make([]Cell, len(row))
		for k, v := range row {
			s.Rows[i][k] = v.cell()
			isNumber := len(v.RawMessage) > 0 && (v.RawMessage[0] == '-' || v.RawMessage[0] >= '0' && v.RawMessage[0] <= '9')
			s.Columns[k].IsNumber = s.Columns[k].IsNumber || isNumber
		}
	}
	return []Table{s}, nil
}
