package engines

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"spoor/engine"
	"spoor/engine/objstore"
	"spoor/engine/query"
	"spoor/engine/query/parser"
	"spoor/engine/query/sqlgen"
	"spoor/segment"
	"spoor/server/archive"
	"spoor/server/archive/lakehouse"
	"spoor/server/archive/parquet"
)

// Router sends the queries that a Setting names to another engine. That engine reads a snapshot of the store: the archive,
// and files with the newest events. Results of parts are never added up, because people are in several of them.
//
// The store has every event of the archive. So if the result could differ, or the engine fails, the native engine answers.
type Router struct {
	Store    query.Store
	Native   *query.Engine
	Archive  *archive.Archive
	Files    objstore.Store // of the archive
	Endpoint string         // of Files, if that is not Amazon S3
	// Dir is for files that the engine reads; it is deleted after each query. It is "" if files must be encrypted.
	Dir    string
	Now    func() time.Time
	Logger *slog.Logger

	busy sync.Mutex // an engine uses all cores, so one runs at a time
}

// declined is why a query beyond the limits does not go to the other engine.
type declined string

func (d declined) Error() string { return string(d) }

var errWithinLimits = errors.New("the query is within the limits")

// Run runs a query. Stats.Engine says where, if the project has another engine.
func (r *Router) Run(ctx context.Context, q *parser.Query, opt query.Options) (query.Result, error) {
	s := Setting{Engine: Native}
	if doc, ok := r.Store.Document(SettingKind, SettingName); ok {
		if err := json.Unmarshal(doc.Value, &s); err != nil {
			return nil, fmt.Errorf("read which engine answers queries: %w", err)
		}
	}
	if s.Engine == Native {
		return r.Native.Run(ctx, q, opt)
	}
	began := time.Now()
	result, why := r.send(ctx, &s, q, opt)
	if why != nil {
		var err error
		if result, err = r.Native.Run(ctx, q, opt); err != nil {
			return nil, err
		}
		r.explain(query.CommonOf(result), s.Engine, why)
	}
	query.CommonOf(result).Stats.ElapsedMS = float64(time.Since(began).Microseconds()) / 1000
	return result, nil
}

// explain says in a result why the native engine answered.
func (r *Router) explain(c *query.Common, other string, why error) {
	c.Stats.Engine = Native
	var unsupported *sqlgen.ErrUnsupported
	switch {
	case errors.Is(why, errWithinLimits):
	case errors.As(why, &unsupported):
		c.Stats.EngineNote = "there is no SQL for " + unsupported.What
	case errors.As(why, new(declined)), errors.Is(why, archive.ErrNoSnapshot):
		c.Stats.EngineNote = why.Error()
	default: // the message of an engine can quote the query, so it is not logged
		r.Logger.Warn("another engine failed, so the server answered; the result of the query says why", "engine", other)
		reason, _, _ := strings.Cut(why.Error(), "\n")
		c.Stats.EngineNote = other + " failed"
		c.Warnings = append(slices.Clip(c.Warnings), fmt.Sprintf("%s failed, so Spoor answered; the result is complete (%.300s)", other, reason))
	}
}

// job is a query on its way to another engine.
type job struct {
	q       *parser.Query
	now     time.Time
	dialect sqlgen.Dialect
	view    *engine.View
	src     sqlgen.Source
	sel     archive.Selection
	columns parquet.Paths // that the query reads
}

func (r *Router) send(ctx context.Context, s *Setting, q *parser.Query, opt query.Options) (query.Result, error) {
	j := &job{q: q, now: r.Now(), dialect: sqlgen.Dialect(s.Engine)}
	switch {
	case opt.LeastPersons > 0: // first, because the choice of an engine tells how many events there are
		return nil, declined("only Spoor hides small groups")
	case q.Kind == parser.KindEvents || q.Kind == parser.KindUsers:
		return nil, errWithinLimits // lists have cursors, and read little
	case j.hasManyPeriods():
		return nil, declined("the query has too many periods")
	}
	var err error
	if j.view, err = r.Store.View(); err != nil {
		return nil, err
	}
	defer j.view.Release()
	j.src = sqlgen.Source{Column: parquet.ColumnName, Through: j.view.DataThrough, Cohort: r.cohort, HasBelongsTo: true}
	t, err := sqlgen.Generate(q, j.dialect, j.src, j.now)
	if err != nil {
		return nil, err
	}
	needs := t.Needs()
	j.sel = archive.Selection{From: needs.From, To: needs.To, Events: needs.Events}
	isOld := s.OlderThanDays > 0 && t.From < j.now.AddDate(0, 0, -s.OlderThanDays).UnixMicro()
	isLarge := s.MoreThanEvents > 0 && j.events() > s.MoreThanEvents
	if !isOld && !isLarge {
		return nil, errWithinLimits
	}
	if r.Dir == "" {
		return nil, declined("the events are encrypted")
	}
	if err := j.checkExact(&needs); err != nil {
		return nil, err
	}
	if !r.busy.TryLock() {
		return nil, declined(s.Engine + " is busy with another query")
	}
	defer r.busy.Unlock()
	return r.ask(ctx, j)
}

// cohort returns the text of a saved query.
func (r *Router) cohort(name string) (text string) {
	var saved query.Saved
	if doc, ok := r.Store.Document(query.QueryDocument, name); ok && json.Unmarshal(doc.Value, &saved) == nil {
		return saved.Query
	}
	return ""
}

// maxPeriods bounds the periods of a query, which are part of its SQL.
const maxPeriods = 10_000

func (j *job) hasManyPeriods() bool {
	if j.q.Every.IsZero() {
		return false
	}
	exceeds := func(from, to int64) bool {
		loc := j.q.Location()
		from = j.q.Every.Start(from, loc)
		for n := 0; n < maxPeriods && from < to; n++ {
			from = j.q.Every.Next(from, loc)
		}
		return from < to
	}
	return exceeds(j.q.Times(j.now)) || j.q.Comparison != nil && exceeds(j.q.ComparedTimes(j.now))
}

func (j *job) events() (n int64) {
	_ = j.sel.Each(j.view, func(s *segment.Section) error {
		n += int64(s.Rows())
		return nil
	})
	return n
}

// maxEngineBytes is the memory for the data of a query in an engine, which shares the machine with the server.
const maxEngineBytes = 2 << 30

// ask runs the engine. It leaves half of the time to the native one.
func (r *Router) ask(ctx context.Context, j *job) (result query.Result, err error) {
	if deadline, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)/2)
		defer cancel()
	}
	defer func() {
		if err != nil && ctx.Err() != nil {
			err = errors.New("no answer within half of the time limit of queries")
		}
	}()
	dir, err := filepath.Abs(r.Dir)
	if err != nil {
		return nil, err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	if err := r.addFiles(ctx, j, dir); err != nil {
		return nil, err
	}
	session, err := start(ctx, j.dialect, dir)
	if err != nil {
		return nil, err
	}
	defer session.Close()
	session.maxBytes = maxEngineBytes
	if err := session.Use(j.src); err != nil {
		return nil, err
	}
	t, err := sqlgen.Generate(j.q, j.dialect, session.src, j.now) // the first translation has decided which files and columns there are
	if err != nil {
		return nil, err
	}
	if err := checkTies(ctx, session, t); err != nil {
		return nil, err
	}
	if result, err = session.run(ctx, t, j.now); err != nil {
		return nil, err
	}
	query.CommonOf(result).AsOf, err = r.Native.AsOf(ctx, j.view, j.q)
	return result, err
}

// addFiles takes the snapshot that the engine reads.
func (r *Router) addFiles(ctx context.Context, j *job, dir string) error {
	snapshot, err := r.Archive.Snapshot(ctx, j.view, &j.sel, j.columns, dir)
	if err != nil {
		return err
	}
	if j.src.Base, err = Base(r.Files.String(), r.Endpoint, j.dialect); err != nil {
		return err
	}
	if j.src.Files, err = filesOf(snapshot.Archived); err != nil {
		return err
	}
	recent := sqlgen.File{Key: snapshot.Recent, From: math.MaxInt64, To: math.MinInt64}
	_ = j.sel.Each(j.view, func(s *segment.Section) error {
		recent.From = min(recent.From, s.MinTime())
		recent.To = max(recent.To, s.MaxTime())
		return nil
	})
	j.src.Files = append(j.src.Files, recent)
	j.src.Persons = snapshot.Persons
	columns, err := lakehouse.Columns(ctx, r.Files)
	j.src.IsWide = j.src.IsWide || len(columns) >= parquet.MaxColumns
	return err
}
