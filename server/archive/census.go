package archive

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"spoor/engine"
	"spoor/engine/event"
	"spoor/engine/query/parser"
	"spoor/engine/query/scan"
	"spoor/segment"
	"spoor/server/archive/parquet"
)

// Events gives the archive access to the store.
type Events interface {
	View() (*engine.View, error)
	// Rows calls yield with the events of a query over a view, sorted by time, then eventId.
	Rows(ctx context.Context, view *engine.View, q *parser.Query, yield func(row *event.Row) error) error
}

// sumOf returns a hash of everything that a file keeps of an event. Sums of these hashes tell
// whether two sets of events are equal.
func sumOf(json, source, belongsTo []byte, receivedAt int64, buf []byte) (sum uint64, next []byte) {
	buf = append(append(buf[:0], json...), 0)
	buf = append(append(buf, source...), 0)
	if source != nil {
		buf = append(buf, 1)
	}
	buf = binary.LittleEndian.AppendUint64(buf, uint64(receivedAt))
	buf = append(buf, belongsTo...)
	h := sha256.Sum256(buf)
	return binary.LittleEndian.Uint64(h[:]), buf
}

// whoOf returns a hash of the eventId, userId, anonymousId and belongsTo of an event.
func whoOf(id, user, anon, belongsTo, buf []byte) (sum uint64, next []byte) {
	buf = buf[:0]
	for _, t := range [][]byte{id, user, anon} {
		buf = binary.AppendUvarint(buf, uint64(len(t)))
		buf = append(buf, t...)
	}
	buf = append(buf, belongsTo...)
	h := sha256.Sum256(buf)
	return binary.LittleEndian.Uint64(h[:]), buf
}

// whoRows is the number of rows to read at a time.
const whoRows = 32 << 10

// whoIn adds up whoOf for the events of a day. It reads only ids, which takes a fourth to a seventh
// of the time of whole events (BenchmarkErasureOfOnePerson).
func whoIn(view *engine.View, day int32) (rows int64, sum uint64, err error) {
	var x segment.Scratch
	var id, buf []byte
	keys := make([]uint64, whoRows)
	users := make([]uint32, whoRows)
	anons := make([]uint32, whoRows)
	err = eachSection(view, day, func(s *segment.Section, left scan.Bits, n int) error {
		rows += int64(n)
		for from := 0; from < s.Rows(); from += whoRows {
			to := min(from+whoRows, s.Rows())
			k := keys[:to-from]
			u := users[:to-from]
			a := anons[:to-from]
			ids, err := s.Reader().IDs(s.FirstRow()+from, s.FirstRow()+to)
			if err != nil {
				return err
			}
			if err := errors.Join(s.Keys(k, from, to, &x), s.Users(u, from, to, &x),
				s.Anons(a, from, to, &x)); err != nil {
				return err
			}
			for i := range k {
				if left != nil && !left.Has(from+i) {
					continue
				}
				person := segment.KeyPerson(k[i])
				var h uint64
				id = ids.AppendText(id[:0], i)
				h, buf = whoOf(id, view.Identity.UserID(person, u[i]), view.Identity.AnonymousID(person, a[i]),
					view.Identity.BelongsTo(person, u[i], a[i]), buf)
				sum += h
			}
		}
		return nil
	})
	return rows, sum, err
}

func hexOf(sum uint64) string { return fmt.Sprintf("%016x", sum) }

func parseHex(text string) (uint64, error) { return strconv.ParseUint(text, 16, 64) }

// census summarizes a day.
type census struct {
	rows   int
	groups map[group]int
	paths  map[string]parquet.Paths // by event
}

// rowsOf counts the events of a day.
func rowsOf(view *engine.View, day int32) (rows int64, err error) {
	err = eachSection(view, day, func(_ *segment.Section, _ scan.Bits, n int) error {
		rows += int64(n)
		return nil
	})
	return rows, err
}

// eachSection calls f with the sections of a day that have rows which are not deleted: n of them, those in left, or all if that is nil.
func eachSection(view *engine.View, day int32, f func(s *segment.Section, left scan.Bits, n int) error) error {
	midnight := int64(day) * segment.MicrosPerDay
	return (&Selection{From: midnight, To: midnight + segment.MicrosPerDay}).Each(view, func(s *segment.Section) error {
		left, n, err := view.Left(s)
		if err != nil || n == 0 {
			return err
		}
		return f(s, left, n)
	})
}

// takeCensus counts the events of a day by event, source and hour, and the values of their fields.
func takeCensus(view *engine.View, day int32) (*census, error) {
	c := &census{groups: map[group]int{}, paths: map[string]parquet.Paths{}}
	var x segment.Scratch
	err := eachSection(view, day, func(s *segment.Section, left scan.Bits, n int) error {
		c.rows += n
		keys, sources := make([]uint64, s.Rows()), make([]uint32, s.Rows())
		if err := s.Keys(keys, 0, s.Rows(), &x); err != nil {
			return err
		}
		names := []string{""}
		column, ok, err := s.Sources()
		if err != nil {
			return err
		}
		if ok {
			texts, err := column.Codes(sources, 0, s.Rows(), &x)
			if err != nil {
				return err
			}
			for i := range texts.Len() {
				names = append(names, string(texts.At(i)))
			}
		}
		for i, k := range keys {
			if left == nil || left.Has(i) {
				c.groups[group{s.Event(), names[sources[i]], hourOf(segment.KeyTime(k, day), day)}]++
			}
		}
		if c.paths[s.Event()] == nil {
			c.paths[s.Event()] = parquet.Paths{}
		}
		return countPaths(s, left, c.paths[s.Event()])
	})
	return c, err
}

// countPaths adds the values in a section to paths. left are its rows that are not deleted, or nil for all. Paths that only deleted
// rows have are left out: a name can be personal data, too.
func countPaths(s *segment.Section, left scan.Bits, paths parquet.Paths) error {
	columns, err := s.AllColumns()
	if err != nil {
		return err
	}
	deleted := 0
	if left != nil {
		deleted = s.Rows() - left.Count()
	}
	for _, col := range columns {
		path := parquet.Path{Path: col.Path(), Kind: col.Kind()}
		if !path.HasColumn() {
			continue
		}
		isLeft := col.Present() > deleted
		if !isLeft && left != nil {
			if isLeft, err = hasValueIn(col, left); err != nil {
				return err
			}
		}
		if isLeft {
			paths[path] += col.Present()
		}
	}
	return nil
}

// hasValueIn reports whether one of some rows has a value in a column.
func hasValueIn(col segment.Column, rows scan.Bits) (bool, error) {
	var x segment.Scratch
	var v segment.Values
	all := col.Section().Rows()
	for from := 0; from < all; from += whoRows {
		if err := col.Read(&v, from, min(from+whoRows, all), &x); err != nil {
			return false, err
		}
		if slices.ContainsFunc(v.Rows, func(row uint32) bool { return rows.Has(int(row)) }) {
			return true, nil
		}
	}
	return false, nil
}

// pathsOf returns the paths of all events of a day. Unlike a census, it rarely reads rows.
func pathsOf(view *engine.View, day int32) (parquet.Paths, error) {
	paths := parquet.Paths{}
	err := eachSection(view, day, func(s *segment.Section, left scan.Bits, n int) error {
		return countPaths(s, left, paths)
	})
	return paths, err
}

// schema returns the columns for some events, or for all if events is nil.
func (c *census) schema(events []string) *parquet.Schema {
	all := parquet.Paths{}
	add := func(paths parquet.Paths) {
		for p, n := range paths {
			all[p] += n
		}
	}
	if events == nil {
		for _, paths := range c.paths {
			add(paths)
		}
	}
	for _, e := range events {
		add(c.paths[e])
	}
	return parquet.NewArchiveSchema(all)
}

// dayEvents selects events of a day.
type dayEvents struct {
	day   int32
	names []string // nil means any
	after int64    // receivedAt, in microseconds; 0 means any
}

// eachRow calls yield with some events of a view, sorted by time, then eventId.
func (t *Archive) eachRow(ctx context.Context, view *engine.View, of dayEvents, yield func(*event.Row) error) error {
	day := of.day
	text := fmt.Sprintf("events of any from %s to %s", quoteDay(day), quoteDay(day+1))
	if of.after != 0 {
		text += fmt.Sprintf(" where receivedAt > %q", stamp(time.UnixMicro(of.after)))
	}
	q, err := parser.Parse(text)
	if err != nil {
		return fmt.Errorf("read the events of %s: %w", dayName(day), err)
	}
	if day == segment.Day(lastTime) {
		q.Range.To = parser.Time{Micros: lastTime + 1}
	}
	if of.names != nil {
		q.Events.Of = parser.EventSel{}
		for _, name := range of.names {
			q.Events.Of.Alternatives = append(q.Events.Of.Alternatives, parser.EventMatch{Name: name})
		}
	}
	return t.events.Rows(ctx, view, q, yield)
}

func quoteDay(day int32) string { return `"` + dayName(min(day, segment.Day(lastTime))) + `"` }
