package workload

import (
	"fmt"
	"time"
)

// Config configures a stream.
type Config struct {
	Events int64 // lines, including duplicates
	Seed   uint64
	Start  time.Time // start of the time range; zero is DefaultStart
	Days   int       // length of the range; zero is DefaultDays
	// Until moves all events by the same time, so that the range ends then. Zero moves nothing.
	Until time.Time

	// Details adds the page and referrer of each event, and the products of orders. Benchmarks go without.
	Details bool
	// Paths adds the property path to page views. Six of ten paths have an id and occur only once.
	Paths bool
}

// Defaults of a Config.
var DefaultStart = time.Date(2026, time.May, 1, 0, 0, 0, 0, time.UTC)

// DefaultDays is the default length of the time range.
const DefaultDays = 30

// Limits of a Config. MaxEvents keeps persons within 32 bits.
const (
	MaxEvents = 100_000_000_000
	MaxDays   = 3660
)

// EventsPerPerson is the average number of events of a person.
const EventsPerPerson = 50

// Shares of the stream.
const (
	resentPerMille   = 10
	knownPerMille    = 800 // sessions with a userId, for persons who have one
	latePerMille     = 20
	minLateMillis    = 1 * millisPerHour
	maxLateMillis    = 14 * millisPerHour
	minResendMillis  = 2_000
	resendSpanMillis = 5 * 60_000
)

// Generator generates a stream. It is not safe for concurrent use.
type Generator struct {
	config   Config
	rng      rng
	calendar *calendar
	persons  *population
	shop     []item

	moved int64 // milliseconds added to the time of each event

	planned uint64 // events of the sessions planned so far, including duplicates
	made    int64  // lines returned

	next    *session // the next session to start at next.now; nil at the end
	open    queue[*session]
	resends queue[*Event]
}

// New returns a generator.
func New(config Config) (*Generator, error) {
	if config.Start.IsZero() {
		config.Start = DefaultStart
	}
	if config.Days == 0 {
		config.Days = DefaultDays
	}
	if config.Events < 1 || config.Events > MaxEvents {
		return nil, fmt.Errorf("workload: %d events requested, want 1 to %d", config.Events, int64(MaxEvents))
	}
	if config.Days < 1 || config.Days > MaxDays {
		return nil, fmt.Errorf("workload: a range of %d days requested, want 1 to %d", config.Days, MaxDays)
	}
	g := &Generator{
		config:   config,
		rng:      rng{scramble(config.Seed ^ goldenGamma)},
		calendar: newCalendar(config.Start, config.Days),
		persons:  newPopulation(scramble(config.Seed), uint32(max(config.Events/EventsPerPerson, 1))),
		shop:     newItems(scramble(config.Seed)),
	}
	if !config.Until.IsZero() {
		g.moved = config.Until.UnixMilli() - g.calendar.end
	}
	g.next = g.plan()
	return g, nil
}

// Persons returns the number of persons in the stream.
func (g *Generator) Persons() int { return int(g.persons.size) }

// Next appends the next event to dst as JSON, without a newline. It returns false after the last
// event.
func (g *Generator) Next(dst []byte) ([]byte, bool) {
	var e Event
	if !g.NextEvent(&e) {
		return dst, false
	}
	return e.AppendJSON(dst), true
}

// NextEvent sets e to the next event and returns false after the last.
func (g *Generator) NextEvent(e *Event) bool {
	if !g.generate(e) {
		return false
	}
	e.Time += g.moved
	return true
}

func (g *Generator) generate(e *Event) bool {
	if g.made == g.config.Events {
		return false
	}
	g.made++

	g.begin()
	if g.resends.len() > 0 && (g.open.len() == 0 || g.resends.first().at <= g.open.first().at) {
		*e = *g.resends.first().thing
		g.resends.dropFirst()
		e.Resent = true
		return true
	}
	top := g.open.first()
	s, at := top.thing, top.at
	kind := s.next(e, g.shop, g.calendar.end)
	if g.config.Paths && kind == pageViewed {
		e.Properties.Path = pathOf(e)
	}
	if g.config.Details {
		e.details = g.detail(e, kind, s.referrer)
	}
	if s.left > 0 {
		top.at = s.now + s.delay
		g.open.settleFirst()
	} else {
		g.open.dropFirst()
	}
	if g.rng.chance(resentPerMille) {
		again := *e
		g.resends.push(at+minResendMillis+int64(g.rng.below(resendSpanMillis)), &again)
		g.planned++
	}
	return true
}

// begin starts the sessions that are due before anything else happens.
func (g *Generator) begin() {
	for g.next != nil && !g.earlier(g.next.now) {
		s := g.next
		g.open.push(s.now+s.delay, s)
		g.next = g.plan()
	}
}

// earlier reports whether an event or duplicate is due before a time.
func (g *Generator) earlier(moment int64) bool {
	return g.open.len() > 0 && g.open.first().at < moment ||
		g.resends.len() > 0 && g.resends.first().at < moment
}

// plan returns the next session, or nil if enough are planned. Its start depends on the share of
// the stream that is planned before it, so that the stream fills its time range.
func (g *Generator) plan() *session {
	whole := uint64(g.config.Events)
	if g.planned >= whole {
		return nil
	}
	r := &g.rng
	length := drawLength(r)
	part := min(g.planned+uint64(r.below(uint32(length))), whole-1)
	begin := g.calendar.at(part, whole)

	var person uint32
	fresh := g.persons.due(g.planned, whole)
	if fresh {
		person = g.persons.appear()
	} else {
		person = g.persons.returning(r, g.calendar.day(begin), g.config.Days)
	}
	g.planned += uint64(length)
	return g.visit(person, fresh, begin, length)
}

func (g *Generator) visit(person uint32, fresh bool, begin int64, length int32) *session {
	r, p := &g.rng, g.persons
	known := p.known(person)
	device := r.below(p.devices(person))
	home, machine := p.home(person), p.machine(person, device)
	s := &session{
		rng:         rng{r.next()},
		person:      person,
		anonymousID: p.anonymousID(person, device),
		currency:    home.currency,
		now:         begin,
		left:        length,
		variant:     p.variant(person),
		quantity:    1,
	}
	if known && r.chance(knownPerMille) {
		s.userID = p.userID(person)
	}
	// Persons who appear in the first half existed before.
	s.arrives = fresh && s.userID != "" && person > p.size/2
	if r.chance(latePerMille) {
		s.delay = minLateMillis + int64(scaleWide(r.next(), uint64(maxLateMillis-minLateMillis)))
	}
	release := min(g.calendar.day(begin)/7+4, len(releases)-1)
	s.context = &Context{
		Device:     machine.device,
		OS:         machine.os,
		Browser:    machine.browser,
		Country:    home.country,
		Locale:     home.locale,
		AppVersion: releases[release-int(scale(trait(p.seed, uint64(person), traitDevice+uint64(device)), 16))/4%4],
		Campaign:   campaigns.draw(r.next()),
	}
	s.context.render()
	s.referrer = referrers.draw(scramble(s.rng.state))
	s.pick(g.shop)
	return s
}
