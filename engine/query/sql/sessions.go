package sql

import (
	"math"
	"slices"

	sqlite3 "github.com/ncruces/go-sqlite3"

	"spoor/engine/event"
	"spoor/engine/query/parser"
	"spoor/segment"
	"spoor/segment/batch"
)

const (
	sessionPerson = iota
	sessionStartedAt
	sessionEndedAt
	sessionDuration
	sessionEvents
	sessionEntryEvent
	sessionExitEvent
	sessionEntryPage
	sessionExitPage
)

// pagePath is the page of an event, as the SDKs and the endpoints for other products store it.
const pagePath = "context.page.path"

// sessionFields are the columns of the table of sessions.
var sessionFields = []field{
	{name: "person", typ: textType, about: "who"},
	{name: "started_at", typ: timeType, about: "time of the first event"},
	{name: "ended_at", typ: timeType, about: "time of the last event"},
	{name: "duration", typ: "REAL", about: "seconds between them"},
	{name: "events", typ: "INTEGER", about: "number of events"},
	{name: "entry_event", typ: textType, about: "name of the first event"},
	{name: "exit_event", typ: textType, about: "name of the last event"},
	{name: "entry_page", typ: textType, about: "first context.page.path"},
	{name: "exit_page", typ: textType, about: "last context.page.path"},
}

// session is a series of events of a person without a pause of more than parser.DefaultGap.
type session struct {
	person      uint32
	events      uint32
	first, last ref
}

const sessionBytes = 40

// sessionsTable lists the sessions of all events.
type sessionsTable struct {
	data     *snapshot
	plans    [][]condition
	selected *selection // the times in which the sessions below begin
	sessions []session  // by person and time
}

// collect finds the sessions that begin in a time range. Their events may go on after it.
func (t *sessionsTable) collect(times selection) error {
	if t.selected != nil && t.selected.holds(&times) {
		return nil
	}
	if t.selected != nil {
		times = everything()
	}
	t.sessions = nil
	t.selected = &times
	read := everything()
	if times.from > math.MinInt64+parser.DefaultGap {
		read.from = times.from - parser.DefaultGap // an event before the range may belong to a session that goes on
	}
	open := map[uint32]session{}
	var failed error
	end := func(s session) {
		if times.hasTime(s.first.time) && failed == nil {
			failed = t.data.hold(sessionBytes)
			t.sessions = append(t.sessions, s)
		}
	}
	nextDay := t.data.days(&read, false)
	for failed == nil {
		refs, err := nextDay()
		if err != nil {
			return err
		}
		if len(refs) == 0 {
			break
		}
		for _, r := range refs {
			key, err := t.data.key(t.data.sections[r.section], int(r.row))
			if err != nil {
				return err
			}
			person := t.data.view.Identity.Person(segment.KeyPerson(key))
			s, isOpen := open[person]
			if isOpen && r.time-s.last.time <= parser.DefaultGap {
				s.last = r
				s.events++
				open[person] = s
				continue
			}
			if isOpen {
				end(s)
			}
			open[person] = session{person: person, events: 1, first: r, last: r}
		}
		now := refs[len(refs)-1].time
		goesOn := now < times.to
		for person, s := range open {
			if now-s.last.time > parser.DefaultGap {
				end(s)
				delete(open, person)
			} else if times.hasTime(s.first.time) {
				goesOn = true
			}
		}
		if !goesOn {
			break
		}
	}
	for _, s := range open {
		end(s)
	}
	slices.SortFunc(t.sessions, func(a, b session) int {
		if a.person != b.person {
			return int(a.person) - int(b.person)
		}
		return int(min(max(a.first.time-b.first.time, -1), 1))
	})
	return failed
}

// BestIndex implements sqlite3.VTab. It takes over conditions on the start and on the person.
func (t *sessionsTable) BestIndex(info *sqlite3.IndexInfo) error {
	var conditions []condition
	rows := float64(t.data.rows)/10 + 1
	for i, c := range info.Constraint {
		isRange := c.Column == sessionStartedAt && isTimeRange(c.Op) && collates(info, i, timeCollation)
		isPerson := c.Column == sessionPerson && c.Op == sqlite3.INDEX_CONSTRAINT_EQ &&
			collates(info, i, binaryCollation)
		if !c.Usable || !isRange && !isPerson {
			continue
		}
		conditions = append(conditions, condition{field: c.Column, op: c.Op})
		info.ConstraintUsage[i] = sqlite3.IndexConstraintUsage{ArgvIndex: len(conditions), Omit: isRange}
		rows /= 4
		if isPerson {
			rows /= float64(t.data.view.Identity.Persons() + 1)
		}
	}
	rows = max(rows, 1)
	info.EstimatedRows = int64(rows)
	info.EstimatedCost = rows
	info.IdxNum = len(t.plans)
	t.plans = append(t.plans, conditions)
	return nil
}

// Open implements sqlite3.VTab.
func (t *sessionsTable) Open() (sqlite3.VTabCursor, error) {
	return &cursor{&sessionsCursor{table: t}, t.data}, nil
}

type sessionsCursor struct {
	table    *sessionsTable
	times    selection
	sessions []session // from the current one on
}

// Filter implements sqlite3.VTabCursor.
func (c *sessionsCursor) Filter(number int, _ string, args ...sqlite3.Value) error {
	t := c.table
	c.times = everything()
	c.sessions = nil
	var person *uint32
	for i, condition := range t.plans[number] {
		if condition.field == sessionPerson {
			found, ok := t.data.view.Identity.Find(args[i].Text())
			if !ok || args[i].Type() == sqlite3.NULL {
				return nil
			}
			person = &found
			continue
		}
		if err := c.times.restrict(condition.op, sessionFields[condition.field].name, args[i]); err != nil {
			return err
		}
	}
	if err := t.collect(c.times); err != nil {
		return err
	}
	c.sessions = t.sessions
	if person != nil {
		byPerson := func(s session, person uint32) int { return int(s.person) - int(person) }
		from, _ := slices.BinarySearchFunc(t.sessions, *person, byPerson)
		to, _ := slices.BinarySearchFunc(t.sessions, *person+1, byPerson)
		c.sessions = t.sessions[from:to]
	}
	c.skip()
	return nil
}

// skip goes on to the next session that begins in the wanted range.
func (c *sessionsCursor) skip() {
	for len(c.sessions) > 0 && !c.times.hasTime(c.sessions[0].first.time) {
		c.sessions = c.sessions[1:]
	}
}

// Next implements sqlite3.VTabCursor.
func (c *sessionsCursor) Next() error {
	c.sessions = c.sessions[1:]
	c.skip()
	return nil
}

// EOF implements sqlite3.VTabCursor.
func (c *sessionsCursor) EOF() bool { return len(c.sessions) == 0 }

// RowID implements sqlite3.VTabCursor.
func (c *sessionsCursor) RowID() (int64, error) {
	first := c.sessions[0].first
	return int64(first.section)<<32 | int64(first.row), nil
}

// Column implements sqlite3.VTabCursor.
func (c *sessionsCursor) Column(ctx sqlite3.Context, number int) error {
	data := c.table.data
	s := &c.sessions[0]
	switch number {
	case sessionPerson:
		ctx.ResultText(string(data.person(s.person)))
	case sessionStartedAt:
		ctx.ResultText(string(data.times.append(nil, s.first.time)))
	case sessionEndedAt:
		ctx.ResultText(string(data.times.append(nil, s.last.time)))
	case sessionDuration:
		ctx.ResultFloat(float64(s.last.time-s.first.time) / 1e6)
	case sessionEvents:
		ctx.ResultInt64(int64(s.events))
	case sessionEntryEvent:
		ctx.ResultText(data.sections[s.first.section].Event())
	case sessionExitEvent:
		ctx.ResultText(data.sections[s.last.section].Event())
	case sessionEntryPage, sessionExitPage:
		at := s.first
		if number == sessionExitPage {
			at = s.last
		}
		page, err := data.text(at, pagePath)
		if err != nil {
			return err
		}
		resultLeaf(ctx, &page)
	}
	return nil
}

// text reads a text of a single row.
func (s *snapshot) text(at ref, path string) (event.Leaf, error) {
	columns, err := s.sections[at.section].Columns(path)
	if err != nil {
		return event.Leaf{}, err
	}
	for _, c := range columns {
		if c.Kind() != batch.KindString {
			continue
		}
		text, ok, err := c.StringAt(int(at.row), &s.scratch)
		if ok || err != nil {
			return textLeaf(text), err
		}
	}
	return event.Leaf{}, nil
}
