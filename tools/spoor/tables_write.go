package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"time"

	"go.yaml.in/yaml/v3"

	"spoor/engine/objstore"
	"spoor/engine/query/parser"
	"spoor/engine/query/table"
	"spoor/server/archive"
	"spoor/server/archive/parquet"
)

// warehouseTable is the definition of a table: the results of one query for each day, for warehouses,
// notebooks and training data. The files are stored next to the archive:
//
//	tables/NAME/date=2026-05-01/part-SHA.parquet
//	manifest/tables/NAME/date=2026-05-01.json      inputs of the table
type warehouseTable struct {
	Name  string `yaml:"name"`
	Query string `yaml:"query"`
	// Refresh is the number of latest days that are always recomputed. Their results can still
	// change: anonymous visitors sign in, and funnels continue.
	Refresh int `yaml:"refresh"`
}

// Limits of a definition file.
const (
	maxConfig  = 1 << 20
	maxTables  = 1000
	maxRefresh = 366
)

var nameForm = regexp.MustCompile(`^[a-z][a-z0-9_]{0,62}$`)

// readTables parses a YAML list of tables.
func readTables(text []byte) ([]warehouseTable, error) {
	if len(text) > maxConfig {
		return nil, fmt.Errorf("the file is larger than %d bytes", maxConfig)
	}
	var c struct {
		Tables []warehouseTable `yaml:"tables"`
	}
	d := yaml.NewDecoder(bytes.NewReader(text))
	d.KnownFields(true)
	if err := d.Decode(&c); err != nil {
		return nil, fmt.Errorf("read tables: %w", err)
	}
	if len(c.Tables) == 0 || len(c.Tables) > maxTables {
		return nil, fmt.Errorf("found %d tables; tables must list 1 to %d", len(c.Tables), maxTables)
	}
	seen := map[string]bool{}
	for i := range c.Tables {
		t := &c.Tables[i]
		if !nameForm.MatchString(t.Name) || seen[t.Name] {
			return nil, fmt.Errorf("table %d: invalid or duplicate name %.100q; use lower-case letters, digits and _",
				i+1, t.Name)
		}
		seen[t.Name] = true
		if t.Refresh < 0 || t.Refresh > maxRefresh {
			return nil, fmt.Errorf("table %s: refresh must be 0 to %d days", t.Name, maxRefresh)
		}
		if _, err := t.of("2026-05-01"); err != nil {
			return nil, fmt.Errorf("table %s: %w", t.Name, err)
		}
	}
	return c.Tables, nil
}

// of returns the query for one day.
func (t *warehouseTable) of(date string) (string, error) {
	q, err := parser.Parse(t.Query)
	if err != nil {
		return "", err
	}
	switch {
	case q.PosOf("range") != q.At:
		return "", errors.New("remove the time range from the query; it runs once for each day")
	case q.Kind == parser.KindEvents || q.Kind == parser.KindUsers:
		return "", fmt.Errorf("%s queries cannot be tables; use spoor export", q.Kind)
	}
	day, err := time.Parse(time.DateOnly, date)
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("%s\nfrom %q to %q", t.Query, date, day.AddDate(0, 0, 1).Format(time.DateOnly)), nil
}

// state records the inputs of a table for one day.
type state struct {
	Version int    `json:"version"`
	Query   string `json:"query"`
	Day     string `json:"day"` // checksum of the day's events
	Rows    int    `json:"rows"`
	Key     string `json:"key"`
	Bytes   int    `json:"bytes"`
	SHA256  string `json:"sha256"`
}

// tablesReport counts written and unchanged tables.
type tablesReport struct {
	Made, Kept int
}

// writeTables updates the tables of all sealed days from one date up to another, exclusive; ""
// means no limit. ask runs a query.
func writeTables(ctx context.Context, store objstore.Store, all []warehouseTable, from, to string,
	ask func(ctx context.Context, query string) (json.RawMessage, error),
) (tablesReport, error) {
	var r tablesReport
	days, err := archive.Days(ctx, store)
	if err != nil {
		return r, err
	}
	days = slices.DeleteFunc(days, func(d archive.Day) bool { return d.Open })
	last := len(days)
	for i := range all {
		for j := range days {
			d := &days[j]
			if from != "" && d.Date < from || to != "" && d.Date >= to {
				continue
			}
			made, err := all[i].make(ctx, store, d, last-j <= all[i].Refresh, ask)
			if err != nil {
				return r, fmt.Errorf("table %s of %s: %w", all[i].Name, d.Date, err)
			}
			if made {
				r.Made++
			} else {
				r.Kept++
			}
		}
	}
	return r, nil
}

func (t *warehouseTable) make(ctx context.Context, store objstore.Store, d *archive.Day, fresh bool,
	ask func(context.Context, string) (json.RawMessage, error),
) (made bool, err error) {
	text, err := t.of(d.Date)
	if err != nil {
		return false, err
	}
	key := "manifest/tables/" + t.Name + "/date=" + d.Date + ".json"
	var old state
	version, found, err := archive.ReadJSON(ctx, store, key, &old)
	if err != nil || found && !fresh && old.Query == text && old.Day == d.Sum {
		return false, err
	}
	answer, err := ask(ctx, text)
	if err != nil {
		return false, err
	}
	columns, rows, err := table.Records(answer)
	if err != nil {
		return false, err
	}
	var typed []parquet.TableColumn
	for _, c := range columns {
		typed = append(typed, parquet.TableColumn{Name: c.Name, Number: c.IsNumber})
	}
	var b bytes.Buffer
	if err := parquet.WriteTable(&b, typed, slices.Clip(rows)); err != nil {
		return false, err
	}
	dir := "tables/" + t.Name + "/date=" + d.Date + "/"
	next := state{Version: archive.ManifestVersion, Query: text, Day: d.Sum, Rows: len(rows), Bytes: b.Len()}
	next.SHA256 = archive.SumOf(b.Bytes())
	next.Key = dir + "part-" + next.SHA256[:32] + ".parquet"
	part := archive.Part{Key: next.Key, Bytes: int64(b.Len()), SHA256: next.SHA256}
	if err := archive.Upload(ctx, store, part, bytes.NewReader(b.Bytes()), nil); err != nil {
		return false, err
	}
	if _, err := archive.ReplaceJSON(ctx, store, key, next, version); err != nil {
		return false, err
	}
	// Remove files of earlier or interrupted runs.
	return true, store.List(ctx, dir, func(o objstore.Object) error {
		if o.Key == next.Key {
			return nil
		}
		return store.Remove(ctx, o.Key)
	})
}
