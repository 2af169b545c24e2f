// Package enrich derives fields from what an event contains: browser, operating system and device
// from the user agent, campaign and channel from the page URL and the referrer, the country from
// the IP address, and a corrected timestamp if the device's clock is wrong.
//
// It runs before addresses are truncated. Fields that the client sent are never replaced, and
// corrected timestamps are stored together with the original.
package enrich

import (
	"bytes"
	"fmt"
	"net/netip"
	"net/url"
	"os"
	"strings"

	"github.com/mileusna/useragent"
	"github.com/oschwald/maxminddb-golang/v2"

	"spoor/engine/event"
	"spoor/segment/batch"
	"spoor/server/ingestion/governance/redact"
)

// Settings select what to add.
type Settings struct {
	UserAgent bool `json:"userAgent"`
	Campaign  bool `json:"campaign"` // and the channel
	Country   bool `json:"country"`  // if there is a database
	Clock     bool `json:"clock"`
}

// None reports whether there is nothing to do. database means that there is a country database.
func (s Settings) None(database bool) bool {
	return !s.UserAgent && !s.Campaign && !(s.Country && database) && !s.Clock
}

// Countries maps IP addresses to countries.
type Countries struct{ db *maxminddb.Reader }

// maxDatabaseBytes is the maximum size of a database, which is kept in memory.
const maxDatabaseBytes = 512 << 20

// OpenCountries opens a country database in MaxMind's format.
func OpenCountries(file string) (*Countries, error) {
	info, err := os.Stat(file)
	if err != nil {
		return nil, fmt.Errorf("open country database: %w", err)
	}
	if info.Size() > maxDatabaseBytes {
		return nil, fmt.Errorf("country database %s has %d bytes, the limit is %d", file, info.Size(), maxDatabaseBytes)
	}
	b, err := os.ReadFile(file)
	if err != nil {
		return nil, fmt.Errorf("open country database: %w", err)
	}
	db, err := maxminddb.OpenBytes(b)
	if err != nil {
		return nil, fmt.Errorf("read country database %s: %w", file, err)
	}
	return &Countries{db}, nil
}

// Find returns an ISO 3166 code, or "".
func (c *Countries) Find(a netip.Addr) string {
	var code string
	if !a.IsValid() || c.db.Lookup(a.Unmap().WithZone("")).DecodePath(&code, "country", "iso_code") != nil ||
		len(code) != 2 {
		return ""
	}
	return code
}

// Worker enriches the events of one decoder. It is not safe for concurrent use.
type Worker struct {
	Countries *Countries // nil without a database
	Clock     *Clock

	agents  map[string]*agent
	arrived map[string]*arrival
	key     []byte // key in arrived
	query   []byte // see withSession
	places  *places

	clean struct{ agent, from, to int } // see IsClean
}

// places are the paths that are looked up in every event.
type places struct {
	userAgent, pageURL, url, referrer, pageReferrer, ip, sentAt, sessionID, posthogSession event.Place

	browser, browserVersion, os, osVersion, device                                        event.Place
	utmSource, utmMedium, campaign, utmTerm, utmContent, referrerDomain, channel, country event.Place

	session []event.Place // of sessionFields
}

func newPlaces() *places {
	at := func(path string) event.Place { return event.Place{Path: path} }
	var session []event.Place
	for _, f := range sessionFields {
		session = append(session, at(f.path))
	}
	return &places{
		session:   session,
		userAgent: at("context.userAgent"), pageURL: at("context.page.url"), url: at("properties.url"),
		referrer: at("context.referrer"), pageReferrer: at("context.page.referrer"), ip: at("context.ip"),
		sentAt: at("sentAt"), sessionID: at("context.sessionId"), posthogSession: at("properties.$session_id"),
		browser: at("context.browser"), browserVersion: at("context.browserVersion"), os: at("context.os"),
		osVersion: at("context.osVersion"), device: at("context.device"),
		utmSource: at("context.utmSource"), utmMedium: at("context.utmMedium"), campaign: at("context.campaign"),
		utmTerm: at("context.utmTerm"), utmContent: at("context.utmContent"),
		referrerDomain: at("context.referrerDomain"), channel: at("context.channel"), country: at("context.country"),
	}
}

// Begin must be called before each event, even if nothing is added to it.
func (w *Worker) Begin() { w.clean.agent, w.clean.from, w.clean.to = -1, 0, 0 }

// IsClean reports whether value i, after Apply, is known to contain no personal data: a previously
// checked user agent, and fields derived from it.
func (w *Worker) IsClean(i int) bool {
	return i == w.clean.agent || i >= w.clean.from && i < w.clean.to
}

// Apply adds the selected fields.
func (w *Worker) Apply(d *event.Draft, s Settings) {
	if w.places == nil {
		w.places = newPlaces()
	}
	if s.Clock && w.Clock != nil {
		w.Clock.correct(d, w.places)
	}
	if s.UserAgent {
		w.userAgent(d)
	}
	if s.Campaign {
		w.campaign(d)
	}
	if s.Country && w.Countries != nil {
		w.country(d)
	}
}

// add sets a field of context unless the client sent it.
func add(d *event.Draft, p *event.Place, text string) {
	if text != "" && !d.HasAt(p) {
		d.AddStringAt(p, []byte(text))
	}
}

// stringAt returns the string at a place, or nil.
func stringAt(d *event.Draft, p *event.Place) []byte {
	if i := d.FindAt(p); i >= 0 && d.Kind(i) == batch.KindString {
		return d.Text(i)
	}
	return nil
}

func (w *Worker) country(d *event.Draft) {
	if d.HasAt(&w.places.country) {
		return
	}
	a := d.Origin().Address
	if text := stringAt(d, &w.places.ip); text != nil {
		a, _ = netip.ParseAddr(string(text)) // of the end user, if a server sends the event
	}
	add(d, &w.places.country, w.Countries.Find(a))
}

// agent is the result of parsing a user agent.
type agent struct {
	browser, browserVersion, os, osVersion, device string

	clean bool // whether neither it nor the derived fields contain personal data
}

const (
	maxAgents     = 1024 // cache size of a worker; then it starts again
	maxAgentBytes = 1024 // maximum length of a parsed user agent
)

func (w *Worker) userAgent(d *event.Draft) {
	at, text := -1, []byte(nil)
	if i := d.FindAt(&w.places.userAgent); i >= 0 && d.Kind(i) == batch.KindString {
		at, text = i, d.Text(i)
	} else {
		// A server's user agent says nothing about the end user.
		ua := d.Origin().UserAgent
		if !strings.HasPrefix(ua, "Mozilla/") && !strings.HasPrefix(ua, "Opera/") {
			return
		}
		text = []byte(ua)
	}
	if len(text) == 0 || len(text) > maxAgentBytes {
		return
	}
	a := w.agents[string(text)]
	if a == nil {
		if a = parseAgent(string(text)); w.agents == nil || len(w.agents) >= maxAgents {
			w.agents = make(map[string]*agent, 64)
		}
		w.agents[string(text)] = a
	}
	from := d.Len()
	add(d, &w.places.browser, a.browser)
	add(d, &w.places.browserVersion, a.browserVersion)
	add(d, &w.places.os, a.os)
	add(d, &w.places.osVersion, a.osVersion)
	add(d, &w.places.device, a.device)
	if a.clean {
		w.clean.agent = at
		w.clean.from = from
		w.clean.to = d.Len()
	}
	if a.device == "bot" && !d.Has("context.bot") {
		d.AddBool("context.bot", true)
	}
}

func parseAgent(text string) *agent {
	u := useragent.Parse(text)
	a := &agent{browser: u.Name, os: u.OS}
	if strings.Contains(u.Name, "/") || u.Name == "Dalvik" { // not recognized, and Android's own HTTP client
		a.browser, u.Version = "", ""
	}
	// Only the major version; the rest has many values and little meaning.
	a.browserVersion, _, _ = strings.Cut(u.Version, ".")
	a.osVersion, _, _ = strings.Cut(u.OSVersion, ".")
	switch {
	case u.Bot:
		a.device = "bot"
	case u.Tablet:
		a.device = "tablet"
	case u.Mobile:
		a.device = "mobile"
	case u.Desktop:
		a.device = "desktop"
	}
	for _, s := range []*string{&a.browser, &a.browserVersion, &a.os, &a.osVersion} {
		*s = strings.ToValidUTF8((*s)[:min(len(*s), maxFieldBytes)], "")
	}
	a.clean = true
	for _, s := range []string{text, a.browser, a.browserVersion, a.os, a.osVersion} {
		a.clean = a.clean && len(redact.Scan(nil, []byte(s))) == 0
	}
	return a
}

const maxFieldBytes = 256 // length of an added field

// arrival says how a visitor reached a page.
type arrival struct {
	arguments
	domain  string // the referring site, or ""
	channel string
}

const (
	maxArrivals     = 1024 // cache size of a worker; then it starts again
	maxArrivalBytes = 512  // maximum length of a cache key
)

// campaign reads the URL parameters of the page and the referrer. The paths of a site's pages do
// not matter, so results are cached by the rest of both URLs.
func (w *Worker) campaign(d *event.Draft) {
	page := stringAt(d, &w.places.pageURL)
	if page == nil {
		if page = stringAt(d, &w.places.url); page == nil {
			return
		}
	}
	origin, query := cutPath(page)
	from := stringAt(d, &w.places.pageReferrer)
	if from == nil {
		from = stringAt(d, &w.places.referrer)
	}
	referrer, _ := cutPath(from)
	query = w.withSession(d, query)
	w.key = append(append(append(append(append(w.key[:0], origin...), 0), query...), 0), referrer...)
	a := w.arrived[string(w.key)]
	if a == nil {
		a = newArrival(origin, query, referrer)
		if len(w.key) <= maxArrivalBytes && !a.paid { // click ids are unique, so caching them is useless
			if w.arrived == nil || len(w.arrived) >= maxArrivals {
				w.arrived = make(map[string]*arrival, 64)
			}
			w.arrived[string(w.key)] = a
		}
	}
	add(d, &w.places.utmSource, a.source)
	add(d, &w.places.utmMedium, a.medium)
	add(d, &w.places.campaign, a.name)
	add(d, &w.places.utmTerm, a.term)
	add(d, &w.places.utmContent, a.content)
	add(d, &w.places.referrerDomain, a.domain)
	add(d, &w.places.channel, a.channel)
}

// sessionFields are where this project's SDK keeps what the address of a session's first page said, for the events
// after it.
var sessionFields = []struct{ path, parameter string }{
	{"context.utm.source", "utm_source"},
	{"context.utm.medium", "utm_medium"},
	{"context.utm.campaign", "utm_campaign"},
	{"context.utm.term", "utm_term"},
	{"context.utm.content", "utm_content"},
	{"context.clickIds.gclid", "gclid"},
	{"context.clickIds.msclkid", "msclkid"},
	{"context.clickIds.ttclid", "ttclid"},
}

// withSession returns the parameters of the page with those of the session's first page before them, so that the
// page's own count.
func (w *Worker) withSession(d *event.Draft, query []byte) []byte {
	w.query = w.query[:0]
	for i, f := range sessionFields {
		if text := stringAt(d, &w.places.session[i]); text != nil {
			w.query = append(append(append(w.query, f.parameter...), '='), url.QueryEscape(string(text))...)
			w.query = append(w.query, '&')
		}
	}
	if len(w.query) == 0 {
		return query
	}
	w.query = append(w.query, query...)
	return w.query
}

func newArrival(origin, query, referrer []byte) *arrival {
	host, from := hostOf(origin), hostOf(referrer)
	a := &arrival{arguments: readArguments(query)}
	if from != host {
		a.domain = from
	}
	a.channel = a.arguments.channel(host, from)
	return a
}

// cutPath splits a URL into the part before its path and its query. Single-page applications may have
// the query in the fragment, as in /#/cart?utm_source=news.
func cutPath(address []byte) (origin, query []byte) {
	address, fragment, _ := bytes.Cut(address, []byte{'#'})
	origin, query, _ = bytes.Cut(address, []byte{'?'})
	if len(query) == 0 {
		_, query, _ = bytes.Cut(fragment, []byte{'?'})
	}
	if i := bytes.Index(origin, []byte("://")); i >= 0 {
		if j := bytes.IndexByte(origin[i+3:], '/'); j >= 0 {
			origin = origin[:i+3+j]
		}
	}
	return origin, query
}

type arguments struct {
	source, medium, name, term, content string
	paid                                bool // whether it has the click id of an advertising network
}

// maxParameterBytes is longer than the name of every known parameter.
const maxParameterBytes = 32

func readArguments(query []byte) (c arguments) {
	for len(query) > 0 {
		var arg []byte
		arg, query, _ = bytes.Cut(query, []byte{'&'})
		name, value, _ := bytes.Cut(arg, []byte{'='})
		switch strings.ToLower(string(name[:min(len(name), maxParameterBytes)])) {
		case "utm_source":
			c.source = unescape(value)
		case "utm_medium":
			c.medium = unescape(value)
		case "utm_campaign":
			c.name = unescape(value)
		case "utm_term":
			c.term = unescape(value)
		case "utm_content":
			c.content = unescape(value)
		case "gclid", "msclkid", "gbraid", "wbraid", "ttclid":
			c.paid = c.paid || len(value) > 0
		}
	}
	return c
}
