package table

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
)

// withFacts adds the plain tables of a result for programs to the picture for people.
func withFacts(picture Table, answer []byte) ([]Table, error) {
	plain, err := plainTables(answer)
	if err != nil {
		return nil, err
	}
	tables := []Table{picture}
	for _, s := range plain {
		if len(s.Columns) > 0 && s.Columns[0].Only != People {
			s.Columns = onlyFor(Programs, s.Columns)
			tables = append(tables, s)
		}
	}
	return tables, nil
}

// lifecycleTables shows how many people are new, come back or leave in each period.
func lifecycleTables(answer []byte) ([]Table, error) {
	var l struct {
		Points []lifecyclePoint `json:"points"`
		By     []string         `json:"by"`
		Groups []struct {
			group
			Points []lifecyclePoint `json:"points"`
		} `json:"groups"`
	}
	if err := json.Unmarshal(answer, &l); err != nil {
		return nil, err
	}
	columns := append(left("t"), right("new", "returning", "resurrecting", "dormant")...)
	all := Table{Columns: onlyFor(People, slices.Clone(columns))}
	for _, p := range l.Points {
		all.Rows = append(all.Rows, p.cells())
	}
	if len(l.Groups) == 0 {
		return withFacts(all, answer)
	}
	groups := Table{Columns: append(left(l.By...), columns...)}
	for i := range l.Groups {
		for _, p := range l.Groups[i].Points {
			groups.Rows = append(groups.Rows, append(l.Groups[i].cells(len(l.By)), p.cells()...))
		}
	}
	return []Table{all, groups}, nil
}

type lifecyclePoint struct {
	period
	New          number `json:"new"`
	Returning    number `json:"returning"`
	Resurrecting number `json:"resurrecting"`
	Dormant      number `json:"dormant"`
}

func (p *lifecyclePoint) cells() []Cell {
	return []Cell{p.startCell(), p.New.cell(), p.Returning.cell(), p.Resurrecting.cell(), p.Dormant.cell()}
}

// stickinessTables shows in how many periods people were active.
func stickinessTables(answer []byte) ([]Table, error) {
	var a struct {
		Every      string          `json:"every"`
		Days       []stickinessDay `json:"days"`
		InProgress bool            `json:"in_progress"`
		By         []string        `json:"by"`
		Groups     []struct {
			group
			Days []stickinessDay `json:"days"`
		} `json:"groups"`
	}
	if err := json.Unmarshal(answer, &a); err != nil {
		return nil, err
	}
	heading := "periods"
	if a.Every != "" && !strings.ContainsAny(a.Every, "0123456789") {
		heading = "active " + Printable(a.Every) + "s"
	}
	s := Table{Columns: onlyFor(People, append(right(heading, "users", "share"), left("")...)), Rows: stickinessRows(a.Days)}
	if a.InProgress {
		s.Title = "The last period is in progress"
	}
	if len(a.Groups) == 0 {
		return withFacts(s, answer)
	}
	groups := Table{Columns: slices.Concat(left(a.By...), onlyFor(Programs, right("periods")), onlyFor(People, right(heading)),
		right("users"), onlyFor(People, append(right("share"), left("")...)))}
	for i := range a.Groups {
		for _, row := range stickinessRows(a.Groups[i].Days) {
			groups.Rows = append(groups.Rows, slices.Concat(a.Groups[i].cells(len(a.By)), row[:1], row))
		}
	}
	return []Table{s, groups}, nil
}

type stickinessDay struct {
	Periods number `json:"periods"`
	Users   number `json:"users"`
}

// stickinessRows returns the number of periods, the people, their share and a bar.
func stickinessRows(days []stickinessDay) [][]Cell {
	all, most := 0.0, 0.0
	for _, d := range days {
		all += d.Users.value()
		most = max(most, d.Users.value())
	}
	var rows [][]Cell
	for _, d := range days {
		users := d.Users.value()
		rows = append(rows, []Cell{
			d.Periods.cell(), d.Users.cell(), shown(percent(users / max(all, 1))), barCell(users/max(most, 1), barCells),
		})
	}
	return rows
}

// histogramTables shows a bar for each bucket.
func histogramTables(answer []byte) ([]Table, error) {
	var h struct {
		Value   string `json:"value"`
		Count   number `json:"count"`
		Mean    number `json:"mean"`
		Median  number `json:"median"`
		P90     number `json:"p90"`
		Min     number `json:"min"`
		Max     number `json:"max"`
		Buckets []struct {
			From  number `json:"from"`
			To    number `json:"to"`
			Count number `json:"count"`
			Share number `json:"share"`
		} `json:"buckets"`
	}
	if err := json.Unmarshal(answer, &h); err != nil {
		return nil, err
	}
	most := 0.0
	for _, b := range h.Buckets {
		most = max(most, b.Count.value())
	}
	s := Table{Columns: onlyFor(People, append(append(left(Printable(h.Value)), right("count", "share")...), left("")...))}
	if h.Mean != "" {
		s.Title = fmt.Sprintf("%s values from %s to %s: mean %s, median %s, 90th percentile %s",
			h.Count.cell().Show, h.Min.cell().Show, h.Max.cell().Show, h.Mean.cell().Show, h.Median.cell().Show,
			h.P90.cell().Show)
	}
	whole := h.Value == "count per user"
	for _, b := range h.Buckets {
		s.Rows = append(s.Rows, []Cell{
			shown(bucketName(b.From, b.To, whole)), b.Count.cell(), b.Share.percent(),
			barCell(b.Count.value()/most, barCells),
		})
	}
	return withFacts(s, answer)
}

// bucketName names the values from a number up to another, without it. Whole numbers are named with the last one:
// 1, or 2 to 3.
func bucketName(from, to number, whole bool) string {
	switch {
	case from == "":
		return "less than " + to.cell().Show
	case to == "":
		return from.cell().Show + " or more"
	case !whole:
		return from.cell().Show + " to " + to.cell().Show
	case to.value()-from.value() <= 1:
		return from.cell().Show
	}
	return from.cell().Show + " to " + Count(int64(to.value())-1)
}

// attributionTables shows the conversions of each channel.
func attributionTables(answer []byte) ([]Table, error) {
	var a struct {
		Conversions number `json:"conversions"`
		Value       number `json:"value"`
		Cost        number `json:"cost"`
		Touchpoints []struct {
			Key         value  `json:"key"`
			Other       bool   `json:"other"`
			Conversions number `json:"conversions"`
			Value       number `json:"value"`
			Cost        number `json:"cost"`
			Each        number `json:"cost_per_conversion"`
			Return      number `json:"return_on_ad_spend"`
		} `json:"touchpoints"`
	}
	if err := json.Unmarshal(answer, &a); err != nil {
		return nil, err
	}
	names := []string{"conversions", "share"}
	title := a.Conversions.cell().Show + " conversions"
	if a.Value != "" {
		names = append(names, "value")
		title += ", value " + a.Value.cell().Show
	}
	if a.Cost != "" {
		names = append(names, "cost", "per conversion")
		title += ", cost " + a.Cost.cell().Show
		if a.Value != "" {
			names = append(names, "return")
		}
	}
	s := Table{Title: title, Columns: onlyFor(People, append(append(left("key"), right(names...)...), left("")...))}
	most := 0.0 // conversions of a channel
	for _, t := range a.Touchpoints {
		most = max(most, t.Conversions.value())
	}
	for _, t := range a.Touchpoints {
		key := t.Key.cell()
		if t.Other {
			key = shown("(other)")
		}
		row := []Cell{key, t.Conversions.cell(), shown(percent(t.Conversions.value() / max(a.Conversions.value(), 1)))}
		if a.Value != "" {
			row = append(row, t.Value.cell())
		}
		if a.Cost != "" {
			row = append(row, t.Cost.cell(), t.Each.cell())
			if a.Value != "" {
				row = append(row, t.Return.cell())
			}
		}
		s.Rows = append(s.Rows, append(row, barCell(t.Conversions.value()/max(most, 1e-9), barCells)))
	}
	return withFacts(s, answer)
}
