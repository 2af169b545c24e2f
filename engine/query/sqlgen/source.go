package sqlgen

import (
	"fmt"
	"maps"
	"math"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"spoor/engine/person"
)

// Source is an archive as the SQL engine sees it: files, or tables with the same columns.
type Source struct {
	// Base is the prefix of all keys: /var/archive/ or s3://bucket/prefix/. For ClickHouse an
	// object store is a URL, https://s3.example.com/bucket/prefix/.
	Base string
	// Files are the files of events. Persons is the key of the identity file, or "". A key can also be the absolute path of a
	// local file.
	Files   []File
	Persons string

	// EventsTable and PersonsTable are read instead of files if they are set. Spark and Trino need them.
	EventsTable, PersonsTable string

	// Column returns the name of the column of a path and a type: str, num or bool.
	Column func(path, typ string) string
	// Columns are the columns that the files have; nil if that is not known.
	Columns map[string]bool
	// IsWide is set if a file can lack the columns of rare fields, so that these must be read from the JSON of the events.
	IsWide bool
	// HasBelongsTo is set if there is the column belongsTo, with the person of events whose ids do not tell it.
	HasBelongsTo bool
	// Warning says why results can differ from those of Spoor; "" if they cannot. The SQL has it as a comment.
	Warning string
	// SortsJoins is set if the engine is DuckDB and runs SortJoins first. Most funnels take half the time then.
	SortsJoins bool
	// Cohort returns the text of a saved users query, or "". It can be nil.
	Cohort func(name string) string
	// Through is the time up to which there are events, in microseconds: Spoor's data_through.
	Through int64
}

// File is a file of events.
type File struct {
	Key      string
	Event    string // of all events in it; "" for several
	From, To int64  // times of the first and the last event, in microseconds
}

// maxGlob is the maximum number of names in a ClickHouse pattern.
const maxGlob = 1000

// fixed are the columns that every file has.
var fixed = []string{"eventId", "eventName", "userId", "anonymousId", "sourceName", "timestamp", "receivedAt"}

// reach is the part of an archive that a statement may read.
type reach struct {
	from, to int64           // microseconds, to exclusive
	events   map[string]bool // event names; nil means any
}

func (r *reach) include(from, to int64) {
	r.from = min(r.from, from)
	r.to = max(r.to, to)
}

// files returns the keys of files that may contain events within the reach.
func (r *reach) files(all []File) (keys []string) {
	for _, f := range all {
		if (f.Event == "" || r.events == nil || r.events[f.Event]) && f.From < r.to && f.To >= r.from {
			keys = append(keys, f.Key)
		}
	}
	slices.Sort(keys)
	return keys
}

// typeOf returns the type of a column.
func (s *script) typeOf(column string) string {
	required := func(t string) string { return strings.TrimSuffix(strings.TrimPrefix(t, "Nullable("), ")") }
	switch {
	case column == "timestamp" || column == "receivedAt":
		return s.time
	case column == "eventId" || column == "eventName" || column == "json":
		return required(s.text)
	case strings.HasSuffix(column, ":num"):
		return s.number
	case strings.HasSuffix(column, ":bool"):
		return s.boolean
	}
	return s.text
}

// reading returns an expression that reads Parquet files.
func (s *script) reading(base string, keys, columns []string) string {
	if s.d == DuckDB {
		quoted := make([]string, len(keys))
		for i, k := range keys {
			quoted[i] = s.d.quoted(base + k)
		}
		return "read_parquet([" + list(quoted) + "], union_by_name = true, hive_partitioning = false)"
	}
	var fields []string
	for _, c := range columns {
		fields = append(fields, s.d.name(c)+" "+s.typeOf(c))
	}
	function := "file"
	if strings.Contains(base, "://") {
		function = "s3"
		escaped := make([]string, len(keys))
		for i, k := range keys {
			escaped[i] = strings.ReplaceAll(k, "%", "%25") // escape for URLs
		}
		keys = escaped
	}
	read := func(keys []string) string {
		glob := strings.Join(keys, ",")
		if len(keys) > 1 {
			glob = "{" + glob + "}"
		}
		return fmt.Sprintf("%s(%s, 'Parquet', %s)", function, s.d.quoted(base+glob), s.d.quoted(strings.Join(fields, ", ")))
	}
	if len(keys) <= maxGlob {
		return read(keys)
	}
	var parts []string
	for chunk := range slices.Chunk(keys, maxGlob) {
		parts = append(parts, "SELECT * FROM "+read(chunk))
	}
	return "(" + strings.Join(parts, " UNION ALL ") + ")"
}

// nothing returns a SELECT of columns without a row.
func (s *script) nothing(columns []string) string {
	typed := make([]string, len(columns))
	for i, c := range columns {
		typed[i] = "CAST(NULL AS " + s.typeOf(c) + ") AS " + s.d.name(c)
		if s.d == ClickHouse && !strings.HasPrefix(s.typeOf(c), "Nullable(") {
			typed[i] = "CAST(0 AS " + s.typeOf(c) + ") AS " + s.d.name(c)
		}
	}
	return "SELECT " + list(typed) + " WHERE false"
}

// eventsFrom returns what the events are read from.
func (s *script) eventsFrom(columns []string) string {
	if s.src.EventsTable != "" {
		return s.src.EventsTable
	}
	var parts, archived []string
	for _, key := range s.reach.files(s.src.Files) {
		if filepath.IsAbs(key) {
			parts = append(parts, s.reading("", []string{key}, columns))
		} else {
			archived = append(archived, key)
		}
	}
	if len(archived) > 0 {
		parts = append(parts, s.reading(s.src.Base, archived, columns))
	}
	switch {
	case len(parts) == 0:
		return "(" + s.nothing(columns) + ")"
	case s.d == DuckDB: // a column can be missing in all of these files
		const union = "\n  UNION ALL BY NAME\n  SELECT * FROM "
		return "(\n  " + s.nothing(columns) + union + strings.Join(parts, union) + "\n)"
	case len(parts) == 1:
		return parts[0]
	}
	return "(SELECT * FROM " + strings.Join(parts, " UNION ALL SELECT * FROM ") + ")"
}

// personsFrom returns what the identity graph is read from; "" if there is none.
func (s *script) personsFrom() string {
	if s.src.PersonsTable != "" || s.src.Persons == "" {
		return s.src.PersonsTable
	}
	base := s.src.Base
	if filepath.IsAbs(s.src.Persons) {
		base = ""
	}
	return s.reading(base, []string{s.src.Persons}, []string{"userId", "anonymousId", "traits"})
}

// Persons are named as in the column belongsTo.
const (
	userPrefix    = person.UserPrefix
	visitorPrefix = person.DevicePrefix
)

// baseSteps are the events with their persons, and the traits that the statement uses.
func (s *script) baseSteps() []step {
	columns := slices.Concat(fixed, slices.Sorted(maps.Keys(s.columns)))
	var own []string
	for _, c := range columns {
		if c != "timestamp" && c != "receivedAt" {
			own = append(own, "e."+as(s.d.name(c), s.d.name(c)))
		}
	}
	own = append(own, as(fmt.Sprintf(s.micros, "e."+s.d.name("timestamp")), "t"), as(fmt.Sprintf(s.micros, "e."+s.d.name("receivedAt")), "received"))
	persons := s.personsFrom()
	user := "'" + userPrefix + "' || e." + s.d.name("userId")
	visitor := "'" + visitorPrefix + "' || e." + s.d.name("anonymousId")
	// The first of these that is not null is the person, unless it is a device that has a user.
	keys := []string{user, visitor}
	device := when("e."+s.d.name("userId")+" IS NULL", "e."+s.d.name("anonymousId"))
	if s.src.HasBelongsTo {
		columns = append(columns, "belongsTo")
		belongsTo := "e." + s.d.name("belongsTo")
		keys = slices.Insert(keys, 0, belongsTo)
		device = fmt.Sprintf("CASE WHEN %s IS NULL THEN %s WHEN %s THEN substr(%[1]s, 3) END", belongsTo, device,
			fmt.Sprintf(s.startsWith, belongsTo, s.d.quoted(visitorPrefix)))
	}
	stored := table{columns: own, from: s.eventsFrom(columns) + " AS e"}
	var steps []step
	if persons != "" {
		steps = append(steps, step{"linked", "the user of each device", table{
			columns: []string{s.d.name("anonymousId") + " AS device", "min(" + s.d.name("userId") + ") AS owner"},
			from:    persons + " AS p", where: []string{s.d.name("anonymousId") + " IS NOT NULL", s.d.name("userId") + " IS NOT NULL"},
			groupBy: []string{s.d.name("anonymousId")},
		}.String()})
		keys = slices.Insert(keys, 0, "'"+userPrefix+"' || linked.owner")
		stored.from += "\nLEFT JOIN linked ON " + device + " = linked.device"
	}
	stored.columns = append(stored.columns, "coalesce("+strings.Join(keys, ", ")+") AS person")
	stored.where = s.timeBounds("e."+s.d.name("timestamp"), s.reach.from, s.reach.to)
	steps = append(steps, computed(step{"stored", "events with their person", stored.String()}, s.eventColumns)...)
	if len(s.traits) > 0 {
		steps = append(steps, computed(s.traitsStep(persons), s.traitColumns)...)
	}
	return steps
}

// computed adds columns to a step, one after the other.
func computed(of step, columns []string) []step {
	steps := []step{of}
	for i, column := range columns {
		last := &steps[i]
		next := step{name: last.name, body: table{columns: []string{"*", column}, from: fmt.Sprint(of.name, "_", i)}.String()}
		last.name = fmt.Sprint(of.name, "_", i)
		steps = append(steps, next)
	}
	return steps
}

// The whole history and the future.
const (
	minTime = math.MinInt64
	maxTime = math.MaxInt64
)

// timeBounds are conditions on a timestamp, which let engines skip files and row groups.
func (s *script) timeBounds(column string, from, to int64) (out []string) {
	literal := func(micros int64) string {
		return fmt.Sprintf(s.moment, time.UnixMicro(micros).UTC().Format("2006-01-02 15:04:05.999999"))
	}
	if from > minTime {
		out = append(out, column+" >= "+literal(from))
	}
	if to < maxTime {
		out = append(out, column+" < "+literal(to))
	}
	return out
}

// traitsStep has the latest traits of persons as JSON text, in the columns of s.traits.
func (s *script) traitsStep(persons string) step {
	const comment = "the latest traits of each person"
	columns := []string{"coalesce('" + userPrefix + "' || " + s.d.name("userId") + ", '" + visitorPrefix + "' || " + s.d.name("anonymousId") + ") AS has_traits"}
	if persons == "" {
		columns = []string{"'' AS has_traits"}
		for _, t := range s.traits {
			columns = append(columns, "CAST(NULL AS "+s.text+") AS "+t.json, "CAST(NULL AS "+s.text+") AS "+t.text)
		}
		return step{"traits", comment, "SELECT " + list(columns) + " WHERE false"}
	}
	for _, t := range s.traits {
		columns = append(columns, fmt.Sprintf(s.json, "traits", s.d.jsonPath(t.keys))+" AS "+t.json,
			fmt.Sprintf(s.jsonText, "traits", s.d.jsonPath(t.keys))+" AS "+t.text)
	}
	return step{"traits", comment, table{columns: columns, from: persons + " AS p", where: []string{"traits IS NOT NULL"}}.String()}
}
