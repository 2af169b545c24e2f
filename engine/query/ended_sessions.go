package query

import (
	"cmp"
	"context"
	"math"
	"slices"

	"spoor/engine/query/kinds/events"
	"spoor/engine/query/parser"
	"spoor/engine/query/scan"
	"spoor/engine/query/source"
	"spoor/segment"
	"spoor/segment/batch"
)

// EndedSession is a session of a person, as a `sessions` query counts it.
type EndedSession struct {
	Person      string
	UserID      []byte // nil without one
	AnonymousID []byte // if there is no UserID
	Start, End  int64  // event time in microseconds
	Events      int
	// Names of the first and the last event.
	EntryEvent, ExitEvent string
	// The first and the last context.page.path; "" if there is none.
	EntryPage, ExitPage string
}

// SessionsPage is a part of a feed of sessions.
type SessionsPage struct {
	Sessions []EndedSession // in the order in which they ended
	Next     Position       // where the next page begins
	More     bool
}

const (
	// sessionRows is how many new events a page of sessions looks at.
	sessionRows = 100_000
	// sessionPersons is how many people are read at once: all their events of some days are in memory.
	sessionPersons = 10_000
	// maxSessionDays is how many days before the new events a session can begin. Only a program is active for longer without
	// a pause.
	maxSessionDays = 7
	// maxPageTries is after how many events without a page a session has none.
	maxPageTries = 20

	pagePath = "context.page.path"
)

// EndedSessions returns the sessions with events that were received after a position. A session is complete if nobody
// was active for parser.DefaultGap after upTo, the time until which events are looked at.
//
// A session is on the page on which its last event was received. If an event comes later than that and changes the session,
// it is on that page again. So every session is at least once as it is in the end, and nothing but the position has to be
// remembered.
func (e *Engine) EndedSessions(ctx context.Context, after Position, upTo int64) (*SessionsPage, error) {
	page := &SessionsPage{Next: after}
	if upTo <= after.Received {
		return page, nil
	}
	view, err := e.store.View()
	if err != nil {
		return nil, err
	}
	defer view.Release()
	q, err := parser.Parse("events of any")
	if err != nil {
		return nil, err
	}
	r := newFeedReader(sessionRows, after.Received, upTo)
	fresh, _, err := r.fresh(e, view, 0)
	if err != nil {
		return nil, err
	}
	if len(fresh.Segments) > 0 {
		if _, _, err := r.find(ctx, e, q, fresh); err != nil {
			return nil, err
		}
	}
	page.More = r.upTo < upTo
	page.Next = Position{Received: r.upTo}
	if len(r.rows) == 0 {
		return page, nil
	}
	f := sessionFinder{after: after.Received}
	f.x = e.open(ctx, q, view)
	if f.sel, err = f.x.Select(&source.EveryEvent); err != nil {
		return nil, err
	}
	page.Sessions, err = f.all(r.rows)
	return page, err
}

// sessionFinder finds the sessions of new events.
type sessionFinder struct {
	x     *source.Source
	sel   *source.Selection
	after int64 // receivedAt of the last event that is not new
}

// moment is when a person did something.
type moment struct {
	person uint32
	time   int64
}

func (f *sessionFinder) all(rows []feedRow) (list []EndedSession, err error) {
	identity := f.x.View.Identity
	found := make([]moment, len(rows))
	for i, row := range rows {
		found[i] = moment{identity.Person(row.Person), row.Time}
	}
	slices.SortFunc(found, func(a, b moment) int { return cmp.Or(cmp.Compare(a.person, b.person), cmp.Compare(a.time, b.time)) })
	found = slices.Compact(found)
	for len(found) > 0 {
		persons, end := 1, 1
		for end < len(found) && persons <= sessionPersons {
			if found[end].person != found[end-1].person {
				persons++
			}
			end++
		}
		for end < len(found) && found[end].person == found[end-1].person {
			end++
		}
		some, err := f.some(found[:end])
		if err != nil {
			return nil, err
		}
		list = append(list, some...)
		found = found[end:]
	}
	slices.SortFunc(list, func(a, b EndedSession) int { return cmp.Or(cmp.Compare(a.End, b.End), cmp.Compare(a.Person, b.Person)) })
	return list, nil
}

// some returns the sessions of some people. It looks at earlier days only if a session may have begun there.
func (f *sessionFinder) some(found []moment) (list []EndedSession, err error) {
	for earlier := range int32(maxSessionDays + 1) {
		s := newPersonSweep(f, found)
		if err := s.run(earlier); err != nil {
			return nil, err
		}
		if s.isCut && earlier < maxSessionDays {
			continue
		}
		for _, refs := range s.ended {
			session, err := f.describe(s, refs)
			if err != nil {
				return nil, err
			}
			list = append(list, session)
		}
		break
	}
	return list, nil
}

// personSweep reads the events of people day by day, and divides them into sessions.
type personSweep struct {
	f     *sessionFinder
	new   map[moment]bool
	days  map[int32]bool // with new events
	w     *scan.Worker
	among []uint64 // persons with new events, from w.Persons.Lo on

	scratch segment.Scratch

	parts []scan.Part
	open  map[uint32]*openSession
	ended [][]events.Ref // those with new events
	// isCut is set if a session may have begun before the days that were read.
	isCut bool
}

type openSession struct {
	refs      []events.Ref
	hasNew    bool
	isLastNew bool
	mayBeCut  bool
}

func newPersonSweep(f *sessionFinder, found []moment) *personSweep {
	lo, hi := found[0].person, found[len(found)-1].person+1
	s := &personSweep{
		f: f, new: make(map[moment]bool, len(found)), days: map[int32]bool{}, open: map[uint32]*openSession{},
		w: scan.NewWorker(scan.Persons{Lo: lo, Hi: hi}, f.x.View.Identity), among: make([]uint64, (hi-lo+63)/64),
	}
	for _, m := range found {
		s.new[m] = true
		s.days[segment.Day(m.time)] = true
		s.among[(m.person-lo)/64] |= 1 << ((m.person - lo) % 64)
	}
	return s
}

// run reads the days with new events, so many days before each, and those after them on which sessions go on.
func (s *personSweep) run(earlier int32) error {
	last := int32(math.MinInt32)
	for i := range s.f.x.Days {
		d := &s.f.x.Days[i]
		isWanted := d.Number == last+1 && s.goesOn(d.Number)
		for ahead := range earlier + 1 {
			isWanted = isWanted || s.days[d.Number+ahead]
		}
		if !isWanted {
			continue
		}
		wasSkipped := i > 0 && s.f.x.Days[i-1].Number == d.Number-1 && last != d.Number-1
		if err := s.read(d, wasSkipped); err != nil {
			return err
		}
		last = d.Number
	}
	for _, o := range s.open {
		if err := s.end(o); err != nil {
			return err
		}
	}
	return nil
}

// goesOn reports whether a session with new events may have more on a day.
func (s *personSweep) goesOn(day int32) bool {
	midnight := int64(day) * segment.MicrosPerDay
	for _, o := range s.open {
		if o.hasNew && midnight-o.refs[len(o.refs)-1].Time <= parser.DefaultGap {
			return true
		}
	}
	return false
}

// read adds the events of a day. wasSkipped says that there are events on the day before that were not read.
func (s *personSweep) read(d *source.Day, wasSkipped bool) error {
	if err := s.f.x.Err(); err != nil {
		return err
	}
	always := scan.Times{From: math.MinInt64, To: math.MaxInt64}
	parts, err := s.f.x.Parts(d, s.f.sel, always)
	if err != nil {
		return err
	}
	var keys scan.Keys
	if err := s.w.KeysOf(s.among, d.Number, parts, always, true, &keys); err != nil {
		return err
	}
	first := uint32(len(s.parts))
	s.parts = append(s.parts, parts...)
	midnight := int64(d.Number) * segment.MicrosPerDay
	for i, k := range keys.K {
		ref := events.Ref{Time: segment.KeyTime(k, d.Number), Part: first + uint32(keys.Part[i]), Row: keys.Row[i], Person: segment.KeyPerson(k)}
		o := s.open[ref.Person]
		if o != nil && ref.Time-o.refs[len(o.refs)-1].Time > parser.DefaultGap {
			if err := s.end(o); err != nil {
				return err
			}
			o = nil
		}
		if o == nil {
			o = &openSession{mayBeCut: wasSkipped && ref.Time-midnight <= parser.DefaultGap}
			s.open[ref.Person] = o
		}
		o.refs = append(o.refs, ref)
		o.isLastNew = s.new[moment{ref.Person, ref.Time}]
		o.hasNew = o.hasNew || o.isLastNew
	}
	return nil
}

// end keeps a session if its last event is new, or if a new one has changed it later.
func (s *personSweep) end(o *openSession) error {
	if !o.hasNew {
		return nil
	}
	s.isCut = s.isCut || o.mayBeCut
	if !o.isLastNew {
		last := o.refs[len(o.refs)-1]
		received, err := s.parts[last.Part].S.ReceivedAt(int(last.Row))
		if err != nil || received > s.f.after { // it comes on a later page
			return err
		}
	}
	s.ended = append(s.ended, o.refs)
	return nil
}

func (f *sessionFinder) describe(s *personSweep, refs []events.Ref) (EndedSession, error) {
	first, last := refs[0], refs[len(refs)-1]
	identity := f.x.View.Identity
	session := EndedSession{
		Person: identity.Name(first.Person), Start: first.Time, End: last.Time, Events: len(refs),
		EntryEvent: s.parts[first.Part].S.Event(), ExitEvent: s.parts[last.Part].S.Event(),
	}
	userID, anonymousIDs := identity.IDs(first.Person, 1)
	session.UserID = userID
	if userID == nil && len(anonymousIDs) > 0 {
		session.AnonymousID = anonymousIDs[0]
	}
	var err error
	if session.EntryPage, err = s.page(refs); err != nil {
		return session, err
	}
	slices.Reverse(refs)
	session.ExitPage, err = s.page(refs)
	return session, err
}

// page returns the first page of some events.
func (s *personSweep) page(refs []events.Ref) (string, error) {
	for _, ref := range refs[:min(len(refs), maxPageTries)] {
		columns, err := s.parts[ref.Part].S.Columns(pagePath)
		if err != nil {
			return "", err
		}
		for _, c := range columns {
			if c.Kind() != batch.KindString {
				continue
			}
			if text, ok, err := c.StringAt(int(ref.Row), &s.scratch); ok || err != nil {
				return string(text), err
			}
		}
	}
	return "", nil
}
