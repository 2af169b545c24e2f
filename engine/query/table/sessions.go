package table

import "encoding/json"

type sessionFigures struct {
	Sessions   number `json:"sessions"`
	Users      number `json:"users"`
	Mean       number `json:"mean_duration_seconds"`
	Median     number `json:"median_duration_seconds"`
	MeanEvents number `json:"mean_events"`
	Bounce     number `json:"bounce_rate"`

	// nil if the query does not ask for them
	All             *number `json:"all_sessions"`
	Share           *number `json:"share"`
	Conversions     *number `json:"conversions"`
	ConversionRate  *number `json:"conversion_rate"`
	Value           *number `json:"value"`
	ValuePerSession *number `json:"value_per_session"`
}

type sessionsAnswer struct {
	sessionFigures
	By     []string `json:"by"`
	Points []struct {
		sessionFigures
		period
	} `json:"points"`
	Groups []struct {
		sessionFigures
		group
	} `json:"groups"`
	// Previous is what the query compares with.
	Previous *struct {
		timeRange
		sessionFigures
	} `json:"previous"`
}

// heads returns the names of the cells, in a table and in CSV.
func (f *sessionFigures) heads() (table, csv []string) {
	table = []string{"sessions", "users"}
	csv = []string{"sessions", "users"}
	if f.All != nil {
		table = append(table, "of all", "share")
		csv = append(csv, "all_sessions", "share")
	}
	if f.Conversions != nil {
		table = append(table, "conversions", "rate")
		csv = append(csv, "conversions", "conversion_rate")
	}
	if f.Value != nil {
		table = append(table, "value", "per session")
		csv = append(csv, "value", "value_per_session")
	}
	table = append(table, "mean duration", "median", "events", "bounce")
	return table, append(csv, "mean_duration_seconds", "median_duration_seconds", "mean_events", "bounce_rate")
}

func (f *sessionFigures) cells() []Cell {
	cells := []Cell{f.Sessions.cell(), f.Users.cell()}
	if f.All != nil {
		cells = append(cells, f.All.cell(), f.Share.percent())
	}
	if f.Conversions != nil {
		cells = append(cells, f.Conversions.cell(), f.ConversionRate.percent())
	}
	if f.Value != nil {
		perSession := number("")
		if f.ValuePerSession != nil {
			perSession = *f.ValuePerSession
		}
		cells = append(cells, f.Value.cell(), perSession.cell())
	}
	return append(cells, f.Mean.duration(), f.Median.duration(), f.MeanEvents.cell(), f.Bounce.percent())
}

// sessionsTables shows the metrics of all sessions, and of each group and period.
func sessionsTables(answer []byte) ([]Table, error) {
	var a sessionsAnswer
	if err := json.Unmarshal(answer, &a); err != nil {
		return nil, err
	}
	keys := len(a.By)
	for i := range a.Groups {
		keys = max(keys, len(a.Groups[i].Key))
	}
	fields := fieldNames(a.By, keys)

	sessionHeads, sessionFacts := a.heads()
	all := Table{Columns: onlyFor(People, right(sessionHeads...)), Rows: [][]Cell{a.cells()}}
	if a.Previous != nil {
		all.Title = a.Previous.heading()
		all.Columns = append(onlyFor(People, left("")), all.Columns...)
		all.Rows = [][]Cell{
			append([]Cell{shown("now")}, a.cells()...),
			append([]Cell{shown("previous")}, a.Previous.cells()...),
		}
	}
	groups := Table{Columns: onlyFor(People, append(append(left(fields...), right(sessionHeads...)...), left("")...))}
	points := Table{Columns: onlyFor(People, append(append(left("t"), right(sessionHeads...)...), left("")...))}
	facts := Table{Columns: onlyFor(Programs, append(append(left(fields...), left("t")...), right(sessionFacts...)...))}
	top := 0.0
	for i := range a.Points {
		top = max(top, a.Points[i].Sessions.value())
	}
	for i := range a.Groups {
		g := &a.Groups[i]
		row := append(g.group.cells(keys), g.sessionFigures.cells()...)
		groups.Rows = append(groups.Rows, append(row, barCell(g.Sessions.value()/a.Sessions.value(), barCells/2)))
		facts.Rows = append(facts.Rows, append(append(g.group.cells(keys), Cell{}), g.sessionFigures.cells()...))
	}
	for i := range a.Points {
		p := &a.Points[i]
		row := append([]Cell{p.startCell()}, p.cells()...)
		points.Rows = append(points.Rows, append(row, barCell(p.Sessions.value()/top, barCells/2)))
		facts.Rows = append(facts.Rows, append(append(make([]Cell, keys), Cell{Raw: p.T}), p.cells()...))
	}
	if len(facts.Rows) == 0 {
		facts.Rows = append(facts.Rows, append(make([]Cell, keys+1), a.cells()...))
	}
	tables := []Table{all}
	if len(groups.Rows) > 0 {
		tables = append(tables, groups)
	}
	if len(points.Rows) > 0 {
		tables = append(tables, points)
	}
	return append(tables, facts), nil
}
