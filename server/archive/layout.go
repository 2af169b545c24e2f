// Package archive keeps all events long-term as Parquet files in a directory or object storage, for
// other engines and for restoring a store.
//
// Every few minutes, the leader writes the new events of each day to a file, uploads and verifies it,
// and names it in the day's manifest. When a day is over and late events have had time to arrive, it is
// sealed: files by event, source and hour replace the small ones. Only files in a manifest
// count. Everything follows from the current state of the store, so each step can be interrupted,
// and another leader continues from the manifests.
//
//	owner.json                                         the store that it belongs to
//	manifest/date=2026-05-01.json                      files of a day, see Day
//	manifest/erased.json, manifest/persons.json        see Erased and Persons
//	persons/persons-SHA.parquet                        identity graph and traits
//	manifest/governance.json                           settings for a restored store, see Governance
//	governance/documents-SHA.ndjson, refused-, letters-, deleted-
//	events/date=2026-05-01/hour=13/event=E/source=S/base-SHA.parquet
//	events/date=2026-05-01/hour=all/event=_rest/source=_rest/late-SHA.parquet     added after the day was sealed
//	events/date=2026-05-02/hour=all/event=_rest/source=_rest/recent-SHA.parquet   of a day that is open
//	events/metadata/                                   the same files as an Iceberg table, see package lakehouse
//	people/, identity/, sessions/, dead_letters/       further Iceberg tables, see derived
//	manifest/tables/people.json                        their files, see tableManifest
//
// See docs/guides/archive.md for how to read it with other engines.
package archive

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"time"

	"spoor/segment"
)

// Names in the layout. Those starting with "_" are not event or source names.
const (
	ownerKey      = "owner.json"
	manifestDir   = "manifest/"
	erasedKey     = manifestDir + "erased.json"
	personsKey    = manifestDir + "persons.json"
	governanceKey = manifestDir + "governance.json"
	tablesDir     = manifestDir + "tables/"
	governanceDir = "governance/"
	eventsDir     = "events/"
	personsDir    = "persons/"
	rest          = "_rest" // for events with too few rows for a file of their own
	noSource      = "_none"
	allHours      = -1
)

// A name in a path has at most maxEscaped bytes. Longer ones are truncated and distinguished by a
// hash.
const (
	maxEscaped  = 100
	cutEscaped  = 80
	hashDigits  = 16
	shaInName   = 32 // hexadecimal digits
	hexDigits   = "0123456789ABCDEF"
	plainLetter = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-"
)

// escape converts an event or source name to a part of a path.
func escape(name string) string {
	var b strings.Builder
	for i := range len(name) {
		c := name[i]
		if strings.IndexByte(plainLetter, c) >= 0 || c == '_' && i > 0 {
			b.WriteByte(c)
		} else {
			b.Write([]byte{'%', hexDigits[c>>4], hexDigits[c&15]})
		}
	}
	text := b.String()
	if len(text) <= maxEscaped {
		return text
	}
	cut := text[:cutEscaped]
	if i := strings.LastIndexByte(cut, '%'); i > len(cut)-3 {
		cut = cut[:i]
	}
	sum := sha256.Sum256([]byte(name))
	return cut + "~" + hex.EncodeToString(sum[:])[:hashDigits]
}

// dayName returns a day as YYYY-MM-DD.
func dayName(day int32) string {
	return time.Unix(int64(day)*24*60*60, 0).UTC().Format(time.DateOnly)
}

func manifestKey(day int32) string { return manifestDir + "date=" + dayName(day) + ".json" }

func dayDir(day int32) string { return eventsDir + "date=" + dayName(day) + "/" }

// fileKind is how the name of a file of events begins.
type fileKind string

const (
	baseFile   fileKind = "base-"
	lateFile   fileKind = "late-"
	recentFile fileKind = "recent-"
)

// place is the location of a file in the layout.
type place struct {
	hour          int // allHours for the whole day
	event, source string
	rest          bool
}

var restPlace = place{hour: allHours, rest: true}

// dir returns the directory of a place.
func (p place) dir(day int32) string {
	hour := "all"
	event := rest
	source := rest
	if p.hour != allHours {
		hour = fmt.Sprintf("%02d", p.hour)
	}
	if !p.rest {
		event, source = escape(p.event), noSource
		if p.source != "" {
			source = escape(p.source)
		}
	}
	return dayDir(day) + "hour=" + hour + "/event=" + event + "/source=" + source + "/"
}

// group is what events are counted by.
type group struct {
	event, source string
	hour          int8
}

func hourOf(micros int64, day int32) int8 {
	return int8((micros - int64(day)*segment.MicrosPerDay) / (segment.MicrosPerDay / 24))
}

// DefaultMinRows is the minimum number of events in a file, except for one file of remaining events
// per day, one with the quiet hours of a frequent event, and late events.
const DefaultMinRows = 10_000

// layOut decides which file gets the events of each group. A day of n events has at most n/least +
// 1 files, and one more for each event of a source that fills 24 of them.
func layOut(counts map[group]int, least int) map[group]place {
	type pair struct{ event, source string }
	sums := map[pair]int{}
	for g, n := range counts {
		sums[pair{g.event, g.source}] += n
	}
	out := make(map[group]place, len(counts))
	for g, n := range counts {
		sum := sums[pair{g.event, g.source}]
		switch {
		case sum >= 24*least && n >= least:
			out[g] = place{hour: int(g.hour), event: g.event, source: g.source}
		case sum >= least:
			out[g] = place{hour: allHours, event: g.event, source: g.source}
		default:
			out[g] = restPlace
		}
	}
	return out
}

// pass is a set of files to write while reading the day once.
type pass struct {
	events  []string // nil means any
	sources map[string]bool
	rest    bool
}

const (
	// maxOpenFiles limits the files written concurrently, each of which buffers a row group.
	maxOpenFiles = 8
	// maxNamedEvents is the maximum number of names in a query; beyond it, all events are read.
	maxNamedEvents = 64
)

// passes splits a layout into passes with few open files. The files of an event with one per hour
// follow each other.
func passes(layout map[group]place) []pass {
	sources := map[string][]string{}
	restNames := map[string]bool{}
	for g, p := range layout {
		if p.rest {
			restNames[g.event] = true
		} else if !slices.Contains(sources[g.event], g.source) {
			sources[g.event] = append(sources[g.event], g.source)
		}
	}
	var out []pass
	for event, of := range sources {
		slices.Sort(of)
		// for each event a file of an hour, and the one of quiet hours
		for chunk := range slices.Chunk(of, maxOpenFiles/2) {
			p := pass{events: []string{event}, sources: map[string]bool{}}
			for _, s := range chunk {
				p.sources[s] = true
			}
			out = append(out, p)
		}
	}
	slices.SortStableFunc(out, func(a, b pass) int { return strings.Compare(a.events[0], b.events[0]) })
	if len(restNames) > 0 {
		p := pass{rest: true}
		if len(restNames) <= maxNamedEvents {
			for name := range restNames {
				p.events = append(p.events, name)
			}
			slices.Sort(p.events)
		}
		out = append(out, p)
	}
	return out
}
