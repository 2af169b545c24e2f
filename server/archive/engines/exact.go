package engines

import (
	"context"
	"slices"
	"strings"

	"spoor/engine/query/parser"
	"spoor/engine/query/sqlgen"
	"spoor/segment"
	"spoor/segment/batch"
	"spoor/server/archive"
	"spoor/server/archive/parquet"
)

// checkExact declines a query whose SQL could count the events of the view otherwise than the native engine, and one with
// an unknown name, of which only that engine warns. It finds the columns that the SQL reads.
func (j *job) checkExact(needs *sqlgen.Needs) error {
	if needs.Caveat != "" {
		return declined("the result depends on " + needs.Caveat)
	}
	all, err := j.census()
	if err != nil {
		return err
	}
	j.src.IsWide = len(all) >= parquet.MaxColumns
	j.src.Columns = map[string]bool{}
	j.columns = parquet.Paths{}
	for _, path := range needs.Properties {
		if err := j.addColumns(path, all); err != nil {
			return err
		}
	}
	traits := j.view.Identity.TraitPaths()
	for _, keys := range needs.Traits {
		i := slices.IndexFunc(traits, func(path string) bool { return slices.Equal(batch.SplitPath(path), keys) })
		if i < 0 {
			return declined("nobody has the trait " + strings.Join(keys, "."))
		}
		for _, v := range j.view.Identity.Trait(traits[i]).Values {
			if !fitsColumn(v.Kind) {
				return declined("the trait " + traits[i] + " has lists or very long numbers")
			}
		}
	}
	return nil
}

// checkTies declines a query that depends on the order of events at the same time, if there are such events.
func checkTies(ctx context.Context, s *Session, t *sqlgen.Translation) error {
	sql := t.Ties()
	if sql == "" {
		return nil
	}
	ties, err := s.rows(ctx, sql)
	if len(ties) > 0 {
		return declined("somebody has several events at the same time, whose order only Spoor knows")
	}
	return err
}

// census returns the fields of all events on the days of the query: events of different names can share a file.
func (j *job) census() (parquet.Paths, error) {
	days := map[int32]bool{}
	names := map[string]bool{}
	_ = j.sel.Each(j.view, func(s *segment.Section) error {
		days[s.Day()] = true
		names[s.Event()] = true
		return nil
	})
	if len(names) < len(j.sel.Events) {
		return nil, declined("an event of the query does not occur in its time range")
	}
	all := parquet.Paths{}
	always := archive.Selection{From: batch.MinTime, To: batch.MaxTime + 1}
	return all, always.Each(j.view, func(s *segment.Section) error {
		if !days[s.Day()] {
			return nil
		}
		columns, err := s.AllColumns()
		for _, c := range columns {
			all[parquet.Path{Path: c.Path(), Kind: c.Kind()}]++
		}
		return err
	})
}

func (j *job) addColumns(path string, all parquet.Paths) error {
	isKnown := false
	for p := range all {
		switch {
		case !strings.EqualFold(p.Path, path):
		case p.Path != path: // engines ignore case in names
			return declined(parser.FieldName(path) + " is also written with other capitals")
		case !fitsColumn(p.Kind):
			return declined(parser.FieldName(path) + " has lists or very long numbers")
		default:
			isKnown = true
			j.columns[p] = 1
			j.src.Columns[p.Column()] = true
		}
	}
	if !isKnown {
		return declined(parser.FieldName(path) + " does not occur in the time range")
	}
	return nil
}

func fitsColumn(k batch.Kind) bool {
	return k != batch.KindJSON && k != batch.KindInt && k != batch.KindNumString
}
