package archive

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"

	"spoor/engine/deadletter"
	"spoor/engine/query/parser"
	"spoor/engine/query/scan"
	"spoor/engine/query/sql"
	"spoor/segment"
	"spoor/server/archive/lakehouse"
	"spoor/server/archive/parquet"
)

// IdentityTable is the name of the table with the rows of the file of persons.
const IdentityTable = "identity"

// identityTable follows the events closely, because it says whose they are.
var identityTable = derived{lakehouse.Spec{Name: IdentityTable, Columns: []parquet.Column{
	{Name: "userId"}, {Name: "anonymousId"}, {Name: "traits"},
}}, (*tableUpdate).identity}

// derivedTables are the others, which take reading all days.
var derivedTables = []derived{
	{lakehouse.Spec{Name: "dead_letters", Columns: []parquet.Column{
		{Name: "eventId"},
		{Name: "eventName"},
		{Name: "sourceName"},
		{Name: "receivedAt", Type: parquet.Timestamp},
		{Name: "reason"},
		{Name: "message"},
		{Name: "path"},
		{Name: "json"},
	}}, (*tableUpdate).deadLetters},
	{lakehouse.Spec{Name: "people", Columns: []parquet.Column{
		{Name: "person"},
		{Name: "userId"},
		{Name: "firstSeen", Type: parquet.Timestamp},
		{Name: "lastSeen", Type: parquet.Timestamp},
		{Name: "events", Type: parquet.Integer},
		{Name: "traits"},
	}}, (*tableUpdate).persons},
	{lakehouse.Spec{Name: "sessions", Time: "startedAt", Columns: []parquet.Column{
		{Name: "person"},
		{Name: "startedAt", Type: parquet.Timestamp},
		{Name: "endedAt", Type: parquet.Timestamp},
		{Name: "duration", Type: parquet.Number},
		{Name: "events", Type: parquet.Integer},
		{Name: "entryEvent"},
		{Name: "exitEvent"},
		{Name: "entryPage"},
		{Name: "exitPage"},
	}}, (*tableUpdate).sessions},
}

// People and sessions are those of the server's SQL, so both always agree.
const (
	selectPersons  = "select person, user_id, first_seen, last_seen, events, traits from persons"
	selectSessions = "select person, started_at, ended_at, duration, events, entry_event, exit_event, entry_page, exit_page " +
		"from sessions where started_at >= ?1 and started_at < ?2"
	// maxSelectBytes is the memory for one of them.
	maxSelectBytes = min(8<<30, math.MaxInt)
)

func (u *tableUpdate) identity(ctx context.Context) error {
	return u.whole(ctx, u.source(u.view.AppliedIndex, u.view.Fingerprint()), func(w io.Writer) (int64, error) {
		return writeIdentity(w, u.view.Identity, u.opts.Keys)
	})
}

func (u *tableUpdate) persons(ctx context.Context) error {
	return u.whole(ctx, u.source(u.view.AppliedIndex, u.view.Fingerprint()), func(w io.Writer) (int64, error) {
		return u.selectInto(ctx, w, sql.Statement{Text: selectPersons}, func([]any) {})
	})
}

func (u *tableUpdate) deadLetters(ctx context.Context) error {
	if u.opts.Settings == nil {
		return nil
	}
	deadLetters := u.opts.Settings.DB.DeadLetters()
	return u.whole(ctx, u.source(sumOfDeadLetters(deadLetters), u.view.Erasures()), func(w io.Writer) (rows int64, err error) {
		table := u.opts.Keys.Parquet().NewTable(w, u.spec.Columns)
		readErr := deadLetters.Each(func(l *deadletter.Letter) {
			if err == nil {
				rows++
				err = table.AddValues([]any{l.ID, l.Name, l.Source, l.Received, l.Reason, l.Message, l.Path, string(l.Event)})
			}
		})
		return rows, errors.Join(readErr, err, table.Close())
	})
}

// sessions has a file for each sealed day on which sessions begin.
func (u *tableUpdate) sessions(ctx context.Context) error {
	activity := &activity{tableUpdate: u, sums: map[int32]string{}, names: make([]uint64, u.view.Identity.Persons())}
	for _, day := range slices.Sorted(maps.Keys(u.days)) {
		if err := ctx.Err(); err != nil {
			return err
		}
		if u.days[day].Open {
			continue
		}
		date := dayName(day)
		source, err := activity.around(day, u.have[date])
		if err != nil {
			return err
		}
		if u.keep(date, source) {
			continue
		}
		p, err := u.sessionsOf(ctx, day)
		if err != nil {
			return fmt.Errorf("%s: %w", date, err)
		}
		if p.Source, err = activity.around(day, p); err != nil {
			return err
		}
		u.next[date] = p
	}
	return nil
}

func (u *tableUpdate) sessionsOf(ctx context.Context, day int32) (p tablePart, err error) {
	midnight := int64(day) * segment.MicrosPerDay
	p = tablePart{First: midnight + segment.MicrosPerDay, Last: midnight, End: midnight}
	file, err := u.put(ctx, "date="+dayName(day)+"/", func(w io.Writer) (int64, error) {
		return u.selectInto(ctx, w, sql.Statement{Text: selectSessions, Args: []any{dayName(day), dayName(day + 1)}}, func(row []any) {
			started, ended := row[1].(int64), row[2].(int64)
			p.First = min(p.First, started)
			p.Last = max(p.Last, started)
			p.End = max(p.End, ended)
		})
	})
	p.Part = file
	return p, err
}

// selectInto writes the result of a statement as Parquet. each gets the rows, with times in microseconds.
func (u *tableUpdate) selectInto(ctx context.Context, w io.Writer, s sql.Statement, each func(row []any)) (rows int64, err error) {
	limits := sql.DefaultLimits()
	limits.Bytes = maxSelectBytes
	table := u.opts.Keys.Parquet().NewTable(w, u.spec.Columns)
	err = sql.New(u.events, limits).Stream(ctx, s, func(row []any) error {
		for i, c := range u.spec.Columns {
			if text, ok := row[i].(string); ok && c.Type == parquet.Timestamp {
				at, err := time.Parse(time.DateTime, text)
				if err != nil {
					return err
				}
				row[i] = at.UnixMicro()
			}
		}
		rows++
		each(row)
		return table.AddValues(row)
	})
	return rows, errors.Join(err, table.Close())
}

// activity tells whether sessions can have changed, from who did something when. A sign-in changes that for earlier days,
// although their events stay the same.
type activity struct {
	*tableUpdate
	sums  map[int32]string // by day
	names []uint64         // hashes by person; 0 until needed
}

// around returns the source of the sessions of a day: the day before decides which begin, and later ones when they end.
func (a *activity) around(day int32, p tablePart) (source string, err error) {
	last := day
	if p.Rows > 0 {
		last = segment.Day(p.End + parser.DefaultGap)
	}
	var sums []string
	for d := day - 1; d <= last; d++ {
		if a.sums[d] == "" {
			if a.sums[d], err = a.of(d); err != nil {
				return "", fmt.Errorf("read events of %s: %w", dayName(d), err)
			}
		}
		sums = append(sums, a.sums[d])
	}
	return a.source(sums), nil
}

func (a *activity) of(day int32) (string, error) {
	var x segment.Scratch
	var sum uint64
	var keys []uint64
	err := eachSection(a.view, day, func(s *segment.Section, left scan.Bits, n int) error {
		keys = slices.Grow(keys[:0], s.Rows())[:s.Rows()]
		if err := s.Keys(keys, 0, s.Rows(), &x); err != nil {
			return err
		}
		for i, k := range keys {
			if left == nil || left.Has(i) {
				sum += a.hash(segment.KeyPerson(k), segment.KeyTime(k, day))
			}
		}
		return nil
	})
	content := "" // changes if a field, such as the page, is deleted
	if d := a.days[day]; d != nil {
		content = d.Sum
	} else if sum != 0 {
		content = a.view.DeletionFingerprint()
	}
	return hexOf(sum) + content, err
}

func (a *activity) hash(ordinal uint32, at int64) uint64 {
	if a.names[ordinal] == 0 {
		a.names[ordinal] = xxhash.Sum64String(a.view.Identity.Name(a.view.Identity.Person(ordinal)))
	}
	var b [8]byte
	binary.LittleEndian.PutUint64(b[:], a.names[ordinal]^uint64(at))
	return xxhash.Sum64(b[:])
}
