package features

import (
	"bytes"
	"context"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/go-json-experiment/json"

	"spoor/engine/query/feature"
	"spoor/engine/query/table"
	"spoor/engine/value"
	"spoor/server/archive/parquet"
	"spoor/server/core/api"
)

// Limits of a training set. Clients send more labels in several requests.
const (
	MaxLabels = 500_000
	maxValues = 20_000_000 // labels times features
)

// Names of the columns that say who and when, in the order in which they are looked for.
var (
	idColumns   = []string{"userId", "user_id", "user", "person", "id"}
	timeColumns = []string{"time", "timestamp", "event_timestamp", "at", "date"}
)

// Labels is a table with a row for each person and time.
type Labels struct {
	columns []string
	rows    [][]string
	labels  []feature.Label
	timeAt  int // the column with the time
}

// ReadLabels reads CSV with a header.
func ReadLabels(body []byte) (*Labels, error) {
	r := csv.NewReader(bytes.NewReader(bytes.TrimPrefix(body, []byte("\ufeff"))))
	columns, err := r.Read()
	if errors.Is(err, io.EOF) {
		return nil, badLabels("the body is empty; send CSV with the columns userId and time, and any others such as label")
	}
	if err != nil {
		return nil, badLabels("the header is not CSV: %v", err)
	}
	l := &Labels{columns: columns}
	idAt := findColumn(columns, idColumns)
	l.timeAt = findColumn(columns, timeColumns)
	if idAt < 0 || l.timeAt < 0 {
		return nil, badLabels("the header needs the columns userId and time; it has %.200s", strings.Join(columns, ", "))
	}
	for i, name := range columns {
		if slices.Index(columns, name) != i {
			return nil, badLabels("two columns have the name %.100q", name)
		}
	}
	for {
		row, err := r.Read()
		if errors.Is(err, io.EOF) {
			return l, nil
		}
		if err != nil {
			return nil, badLabels("%v", err)
		}
		line, _ := r.FieldPos(0)
		at, ok := value.ParseTime(row[l.timeAt])
		if !ok {
			return nil, badLabels("line %d: %.40q is not a time; write 2026-05-01 or 2026-05-01T10:00:00Z", line, row[l.timeAt])
		}
		if row[idAt] == "" {
			return nil, badLabels("line %d has no %s", line, columns[idAt])
		}
		if len(l.rows) == MaxLabels {
			return nil, badLabels("there are more than %d labels; send the others in another request", MaxLabels)
		}
		micros := at.Resolve(time.UTC)
		row[l.timeAt] = time.UnixMicro(micros).UTC().Format(time.RFC3339Nano)
		l.rows = append(l.rows, row)
		l.labels = append(l.labels, feature.Label{ID: row[idAt], At: micros})
	}
}

func badLabels(format string, args ...any) error {
	return api.Fail(http.StatusBadRequest, "bad_labels", format, args...)
}

func findColumn(columns, names []string) int {
	for _, name := range names {
		if i := slices.IndexFunc(columns, func(column string) bool { return strings.EqualFold(column, name) }); i >= 0 {
			return i
		}
	}
	return -1
}

// numbers returns which columns are written as numbers: the named ones, or those that have only numbers.
func (l *Labels) numbers(named []string) []bool {
	numbers := make([]bool, len(l.columns))
	for i, column := range l.columns {
		if named != nil {
			numbers[i] = slices.Contains(named, column)
			continue
		}
		isOther := func(row []string) bool {
			_, err := strconv.ParseFloat(row[i], 64)
			return err != nil && row[i] != ""
		}
		hasValue := func(row []string) bool { return row[i] != "" }
		isID := l.timeAt == i || findColumn(l.columns, idColumns) == i
		numbers[i] = !isID && !slices.ContainsFunc(l.rows, isOther) && slices.ContainsFunc(l.rows, hasValue)
	}
	return numbers
}

// TrainingSet is labels with the features that were known at their times.
type TrainingSet struct {
	labels  *Labels
	names   []string // of features
	values  []feature.Column
	numbers []bool // by column of the labels
}

// Choices say what a training set has.
type Choices struct {
	Features []string // names; nil for all
	Numbers  []string // columns of the labels that are numbers; nil for those that look like it
	// Known says since when an event is known: "received", or "happened" for events that were imported. By default it is
	// "received", but an error if most events were received too late for their labels.
	Known string
}

// TrainingSet computes features for labels.
func (f *Features) TrainingSet(ctx context.Context, labels *Labels, choices Choices) (*TrainingSet, error) {
	if !slices.Contains([]string{"", "received", "happened"}, choices.Known) {
		return nil, api.Fail(http.StatusBadRequest, "bad_argument", "known must be received or happened, not %.40q", choices.Known)
	}
	set, err := f.choose(choices.Features)
	if err != nil {
		return nil, err
	}
	out := &TrainingSet{labels: labels, numbers: labels.numbers(choices.Numbers)}
	for _, one := range set.Features {
		if slices.Contains(labels.columns, one.Name) {
			return nil, badLabels("the labels have a column %s, which is the name of a feature; rename it", one.Name)
		}
		out.names = append(out.names, one.Name)
	}
	if n := len(set.Features) * len(labels.labels); n > maxValues {
		return nil, badLabels("%d labels with %d features are too many at once; send at most %d labels in a request",
			len(labels.labels), len(set.Features), maxValues/len(set.Features))
	}
	values, err := f.valuesAt(ctx, set, labels.labels, feature.Options{AtOnce: choices.Known == "happened"})
	if err != nil {
		return nil, err
	}
	if choices.Known == "" && values.Late > values.Events/2 {
		return nil, api.Fail(http.StatusConflict, "events_received_later",
			"%d %% of the events that happened before the times of the labels were received afterwards. If they were imported, choose known=happened to count them; known=received leaves them out",
			100*values.Late/values.Events)
	}
	out.values = values.Columns
	return out, nil
}

// choose returns the features with some names, in that order, or all.
func (f *Features) choose(names []string) (*feature.Set, error) {
	all := f.Current().Set.Features
	if names == nil {
		if len(all) == 0 {
			return nil, invalid("there are no features yet; define one with PUT /api/features/NAME")
		}
		return feature.NewSet(all, nil), nil
	}
	var chosen []*feature.Feature
	for i, name := range names {
		at := slices.IndexFunc(all, func(one *feature.Feature) bool { return one.Name == name })
		if at < 0 {
			return nil, api.Fail(http.StatusNotFound, "not_found", "unknown feature %.100q; GET /api/features lists them", name)
		}
		if slices.Index(names, name) == i {
			chosen = append(chosen, all[at])
		}
	}
	return feature.NewSet(chosen, nil), nil
}

// cells appends the values of a row as text.
func (t *TrainingSet) cells(dst []string, row int) []string {
	dst = append(dst, t.labels.rows[row]...)
	for i := range t.values {
		dst = append(dst, stringOf(t.values[i].Value(row)))
	}
	return dst
}

// stringOf writes a value as a cell; a missing one is empty.
func stringOf(v any) string {
	switch v := v.(type) {
	case nil:
		return ""
	case string:
		return v
	case float64:
		if v == math.Trunc(v) && math.Abs(v) < 1<<53 {
			return strconv.FormatInt(int64(v), 10)
		}
		return strconv.FormatFloat(v, 'g', -1, 64)
	}
	text, err := json.Marshal(v)
	if err != nil {
		return fmt.Sprint(v)
	}
	return string(text)
}

// WriteParquet writes the set as a Parquet file.
func (t *TrainingSet) WriteParquet(w io.Writer) error {
	var columns []parquet.TableColumn
	for i, name := range t.labels.columns {
		columns = append(columns, parquet.TableColumn{Name: name, Number: t.numbers[i], Time: i == t.labels.timeAt})
	}
	for i, name := range t.names {
		columns = append(columns, parquet.TableColumn{Name: name, Number: t.values[i].IsNumber})
	}
	table, err := parquet.NewTable(w, columns)
	if err != nil {
		return err
	}
	var cells []string
	for row := range t.labels.rows {
		cells = t.cells(cells[:0], row)
		if err := table.Add(cells); err != nil {
			return err
		}
	}
	return table.Close()
}

// WriteCSV writes the set as CSV with a header.
func (t *TrainingSet) WriteCSV(w io.Writer) error {
	header := slices.Concat(t.labels.columns, t.names)
	var line []byte
	write := func(cells []string) error {
		line = line[:0]
		for i, cell := range cells {
			if i > 0 {
				line = append(line, ',')
			}
			if _, err := strconv.ParseFloat(cell, 64); err == nil {
				line = append(line, cell...)
			} else {
				line = table.AppendString(line, []byte(cell))
			}
		}
		_, err := w.Write(append(line, "\r\n"...))
		return err
	}
	if err := write(header); err != nil {
		return err
	}
	var cells []string
	for row := range t.labels.rows {
		cells = t.cells(cells[:0], row)
		if err := write(cells); err != nil {
			return err
		}
	}
	return nil
}
