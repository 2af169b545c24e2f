package engines

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"spoor/engine/objstore"
	"spoor/engine/query"
	"spoor/engine/query/parser"
	"spoor/engine/query/sqlgen"
	"spoor/server/archive"
	"spoor/server/archive/lakehouse"
	"spoor/server/archive/metadata"
	"spoor/server/archive/parquet"
)

var errEncrypted = errors.New("the archive is encrypted, which other engines cannot read this way; docs/guides/archive.md has examples for DuckDB and Python")

// Source reads what an archive has. base is the prefix of its files, as the engine needs it.
func Source(ctx context.Context, store objstore.Store, base string) (sqlgen.Source, error) {
	src := sqlgen.Source{Base: base, Column: parquet.ColumnName, Through: math.MinInt64}
	days, err := archive.Days(ctx, store)
	if err != nil {
		return src, err
	}
	received := int64(math.MinInt64)
	for i := range days {
		received = max(received, days[i].Received)
		files, err := filesOf(days[i].Files)
		if err != nil {
			return src, err
		}
		src.Files = append(src.Files, files...)
	}
	for _, f := range src.Files {
		src.Through = max(src.Through, f.To)
	}
	src.Through = min(src.Through, received)
	persons, err := archive.ReadPersons(ctx, store)
	if err != nil {
		return src, err
	}
	if persons != nil {
		src.Persons = persons.Key
	}
	if src.Warning, err = archive.DoubtAboutPersons(ctx, store, days, persons); err != nil {
		return src, err
	}
	for i := range days {
		src.HasBelongsTo = src.HasBelongsTo || slices.ContainsFunc(days[i].Files, func(f archive.File) bool { return f.HasBelongsTo })
	}
	saved, err := cohorts(ctx, store)
	if err != nil {
		return src, err
	}
	src.Cohort = func(name string) string { return saved[name] }
	columns, err := lakehouse.Columns(ctx, store)
	if errors.Is(err, objstore.ErrMissing) { // written by an earlier version
		src.IsWide = true
		return src, nil
	}
	if err != nil {
		return src, err
	}
	src.Columns = map[string]bool{}
	for _, name := range columns {
		src.Columns[name] = true
	}
	src.IsWide = len(columns) >= parquet.MaxColumns
	return src, nil
}

// cohorts returns the saved users queries.
func cohorts(ctx context.Context, store objstore.Store) (map[string]string, error) {
	g, err := archive.ReadGovernance(ctx, store)
	if err != nil || g == nil {
		return nil, err
	}
	out := map[string]string{}
	return out, archive.OpenPart(ctx, store, &g.Documents, metadata.OfDocuments, nil, func(b []byte) error {
		l, err := metadata.Read(b)
		if err != nil || l.Document == nil || l.Document.Kind != query.QueryDocument {
			return err
		}
		var saved query.Saved
		if err := json.Unmarshal([]byte(l.Document.Value), &saved); err != nil {
			return fmt.Errorf("read the saved query %q: %w", l.Document.Name, err)
		}
		if saved.Kind == parser.KindUsers.String() {
			out[l.Document.Name] = saved.Query
		}
		return nil
	})
}

func filesOf(archived []archive.File) (files []sqlgen.File, err error) {
	for i := range archived {
		f := &archived[i]
		if f.Encryption != "" {
			return nil, errEncrypted
		}
		first, firstErr := time.Parse(time.RFC3339Nano, f.MinTime)
		last, lastErr := time.Parse(time.RFC3339Nano, f.MaxTime)
		if err := errors.Join(firstErr, lastErr); err != nil {
			return nil, fmt.Errorf("read manifest of %s: %w", f.Key, err)
		}
		files = append(files, sqlgen.File{Key: f.Key, Event: f.Event, From: first.UnixMicro(), To: last.UnixMicro()})
	}
	return files, nil
}

// Base returns the URL or path prefix of the archive's files, in the form that the SQL engine
// expects.
func Base(place, endpoint string, d sqlgen.Dialect) (string, error) {
	rest, isStore := strings.CutPrefix(place, "s3://")
	switch {
	case !isStore:
		dir, err := filepath.Abs(place)
		return dir + "/", err
	case d == sqlgen.Spark:
		return "s3a://" + strings.TrimSuffix(rest, "/") + "/", nil
	case d == sqlgen.DuckDB:
		return strings.TrimSuffix(place, "/") + "/", nil
	case endpoint == "":
		bucket, prefix, _ := strings.Cut(strings.TrimSuffix(rest, "/"), "/")
		return strings.TrimSuffix("https://"+bucket+".s3.amazonaws.com/"+prefix, "/") + "/", nil
	}
	base, err := url.JoinPath(endpoint, rest)
	if err != nil {
		return "", fmt.Errorf("--archive-endpoint: %w", err)
	}
	return strings.TrimSuffix(base, "/") + "/", nil
}
