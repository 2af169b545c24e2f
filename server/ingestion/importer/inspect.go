package importer

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"spoor/segment/batch"

	"github.com/go-json-experiment/json/jsontext"

	"spoor/engine/value"
	"spoor/server/ingestion/compat"
)

// OwnEvents is the Product of files with Spoor's own events.
const OwnEvents = "spoor"

// Inspection is what the first records of a source look like.
type Inspection struct {
	Format  Format  `json:"format"`
	Product string  `json:"product"` // a key of Known, OwnEvents, or "" if the file needs a mapping
	Fields  []Field `json:"fields"`
	// Mapping is a first guess for files that need one, in the form that ReadMapping reads.
	Mapping map[string]any `json:"mapping,omitempty"`
}

// Field is a field of the records.
type Field struct {
	Path     string   `json:"path"`
	Examples []string `json:"examples"`
	Object   bool     `json:"object,omitempty"` // its members follow as fields of their own
	// TimeFormat is set for dates such as 01/12/2026, which have two meanings. It is the likelier one.
	TimeFormat string `json:"timeFormat,omitempty"`

	decimal   string // the decimal sign, if all values are amounts such as 19,90
	hasCommas bool   // some values are amounts such as 1,234.50
}

const (
	inspectedRecords = 200
	maxFields        = 500
	maxFieldDepth    = 3
	maxExamples      = 3
	maxExampleBytes  = 60
)

// Inspect reads the first records of a source. The next reader of the source starts again.
func Inspect(s Source) (*Inspection, error) {
	if s.Mapping == nil {
		s.Mapping = &Mapping{} // so that the columns need not be those of events
	}
	notes := &notes{}
	records, err := openRecords(&s, &atomic.Int64{}, notes)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("read %s: %w", s.Name, err), s.rewind())
	}
	found := &fieldCollector{byPath: map[string]*fieldSample{}}
	in := &Inspection{Format: notes.format, Fields: []Field{}}
	products := map[string]int{}
	for range inspectedRecords {
		from, err := records.next()
		var bad *recordError
		if errors.As(err, &bad) {
			continue
		}
		if err != nil { // the import itself reports it
			break
		}
		text, _ := toUTF8(from.json)
		object, err := compat.Split(nil, text)
		if err != nil || object == nil {
			continue
		}
		products[productOf(object)]++
		found.add("", object, 1)
	}
	records.close()
	for _, name := range slices.Sorted(maps.Keys(products)) {
		if products[name] > products[in.Product] || in.Product == "" && products[name] == products[""] {
			in.Product = name
		}
	}
	in.Fields = found.fields()
	if hasTotalsOfPlausible(in.Fields) {
		return nil, errors.Join(errTotals, s.rewind())
	}
	if in.Product == "" && len(in.Fields) > 0 {
		in.Mapping = suggestMapping(in.Fields, s.Name)
	}
	return in, s.rewind()
}

// Recognize sets the mapping of an export of a known product, unless a format or a mapping is set.
// It needs a file that can be read again.
func (s *Source) Recognize() error {
	if s.Mapping != nil || s.Format != "" || !s.canRewind() {
		return nil
	}
	in, err := Inspect(*s)
	if errors.Is(err, errTotals) {
		return fmt.Errorf("%s: %w", s.Name, errTotals)
	}
	if err != nil {
		return nil //nolint:nilerr // reading the source reports it, with what was stored before
	}
	s.Mapping = Known[in.Product]
	return nil
}

func (s *Source) canRewind() bool {
	seeker, ok := s.In.(io.Seeker)
	if !ok {
		return false
	}
	_, err := seeker.Seek(0, io.SeekStart)
	return err == nil
}

func (s *Source) rewind() error {
	seeker, ok := s.In.(io.Seeker)
	if !ok {
		return nil
	}
	_, err := seeker.Seek(0, io.SeekStart)
	return err
}

func hasTotalsOfPlausible(fields []Field) bool {
	has := func(path string) bool {
		return slices.ContainsFunc(fields, func(f Field) bool { return f.Path == path })
	}
	return has("date") && has("visitors") && has("visits") && has("visit_duration")
}

// productOf returns which product exports records with these members.
func productOf(record compat.Object) string {
	has := func(names ...string) bool {
		return !slices.ContainsFunc(names, func(name string) bool { return record.Get(name) == nil })
	}
	segmentTypes := []string{"track", "identify", "page", "screen", "group", "alias"}
	kind := string(compat.String(record.Get("type")))
	switch {
	case has("eventName") && (has("userId") || has("anonymousId")), (kind == "identify" || kind == "alias") && !has("messageId"):
		return OwnEvents
	case has("messageId") && slices.Contains(segmentTypes, kind):
		return "segment"
	case has("event_name", "event_timestamp") && (has("event_params") || has("user_pseudo_id")):
		return "ga4"
	case has("event_type") && (has("event_properties") || has("amplitude_id") || has("device_id", "event_time")):
		return "amplitude"
	case has("name", "timestamp", "user_id", "pathname"):
		return "plausible"
	case has("event", "distinct_id") && (has("properties") || has("uuid")):
		return "posthog"
	case has("event", "properties") && record.Object("properties").Get("distinct_id") != nil:
		return "mixpanel"
	}
	return ""
}

// fieldSample is a field and some of its values.
type fieldSample struct {
	examples []string
	dates    []string // with two meanings
	values   int
	amounts  map[string]int // by their decimal sign
	isObject bool
	// hasCommas is set if there are amounts such as 1,234.50.
	hasCommas bool
}

// fieldCollector collects fields in the order in which they appear.
type fieldCollector struct {
	order  []string
	byPath map[string]*fieldSample
}

func (c *fieldCollector) add(prefix string, record compat.Object, depth int) {
	for i := range record {
		member := &record[i]
		name := batch.JoinPath("", string(member.Name))
		sample := c.byPath[prefix+name]
		if sample == nil {
			if len(c.order) == maxFields {
				continue
			}
			sample = &fieldSample{}
			c.byPath[prefix+name] = sample
			c.order = append(c.order, prefix+name)
		}
		value := jsontext.Value(member.Value)
		if value.Kind() == '{' && depth < maxFieldDepth {
			if inner, err := compat.Split(nil, value); err == nil {
				sample.isObject = true
				c.add(prefix+name+".", inner, depth+1)
			}
		}
		sample.add(value)
	}
}

// amount is a number with two decimals. As a guess, it would stay text, since 19.90 and 19.9 are the same number.
var amount = regexp.MustCompile(`^-?(?:[0-9]{1,3}(?:[., ][0-9]{3})+|[1-9][0-9]*|0)([.,])[0-9]{2}$`)

func (s *fieldSample) decimal() string {
	for _, sign := range []string{",", "."} {
		if s.values > 0 && s.amounts[sign] == s.values {
			return sign
		}
	}
	return ""
}

func (s *fieldSample) add(raw jsontext.Value) {
	if raw.Kind() == 'n' {
		return
	}
	text := stringOf(raw)
	if text != "" {
		s.values++
	}
	if parts := amount.FindStringSubmatch(text); parts != nil {
		if s.amounts == nil {
			s.amounts = map[string]int{}
		}
		s.amounts[parts[1]]++
		s.hasCommas = s.hasCommas || parts[1] == "." && strings.Contains(text, ",")
	}
	if value.IsDayOrMonthFirst(text) {
		s.dates = append(s.dates, text)
	}
	if len(text) > maxExampleBytes {
		text = strings.ToValidUTF8(text[:maxExampleBytes], "") + "…"
	}
	if text != "" && len(s.examples) < maxExamples && !slices.Contains(s.examples, text) {
		s.examples = append(s.examples, text)
	}
}

func (c *fieldCollector) fields() []Field {
	fields := make([]Field, 0, len(c.order))
	for _, path := range c.order {
		sample := c.byPath[path]
		fields = append(fields, Field{
			Path: path, Examples: append([]string{}, sample.examples...), Object: sample.isObject, TimeFormat: timeFormatOf(sample.dates),
			decimal: sample.decimal(), hasCommas: sample.hasCommas,
		})
	}
	return fields
}

var dateParts = regexp.MustCompile(`^([0-9]{1,2})([/-])([0-9]{1,2})[/-]([0-9]{4}|[0-9]{2})(.*)$`)

// timeFormatOf returns the timeFormat of dates such as 01/12/2026. The day comes first unless a date says
// otherwise: only the United States write the month first.
func timeFormatOf(dates []string) string {
	format := ""
	for _, date := range dates {
		parts := dateParts.FindStringSubmatch(strings.TrimSpace(date))
		if parts == nil {
			continue
		}
		second, _ := strconv.Atoi(parts[3])
		isMonthFirst := second > 12
		if format != "" && !isMonthFirst {
			continue
		}
		format = "%d" + parts[2] + "%m"
		if isMonthFirst {
			format = "%m" + parts[2] + "%d"
		}
		year := "%y"
		if len(parts[4]) == len("2026") {
			year = "%Y"
		}
		format += parts[2] + year + clockFormat(parts[5])
		if isMonthFirst {
			return format
		}
	}
	return format
}

// clockFormat returns the format of the time after a date, such as " 10:30 PM".
func clockFormat(text string) string {
	parts := regexp.MustCompile(`^([ T,]*)[0-9]{1,2}:[0-9]{2}(:[0-9]{2})?(?:\.[0-9]+)?( ?)([AaPp][Mm])?$`).FindStringSubmatch(text)
	if parts == nil {
		return ""
	}
	hour := "%H"
	end := ""
	if parts[4] != "" {
		hour = "%I"
		end = parts[3] + "%p"
	}
	if parts[2] != "" {
		hour += ":%M:%S"
	} else {
		hour += ":%M"
	}
	return parts[1] + hour + end
}

// usualNames are the names of fields by their meaning, the most specific first, in lower case without punctuation.
var usualNames = map[string][]string{
	"eventId":   {"eventid", "uuid", "insertid", "messageid"},
	"eventName": {"eventname", "event", "eventtype", "action", "activity", "actionname", "activitytype", "kind", "type"},
	"userId": {
		"userid", "customerid", "memberid", "accountid", "personid", "contactid", "subscriberid", "clientid", "uid", "user",
		"customer", "useremail", "customeremail", "email", "emailaddress", "mail", "username",
	},
	"anonymousId": {"anonymousid", "visitorid", "deviceid", "cookieid", "visitor", "fingerprint"},
	"timestamp": {
		"timestamp", "eventtime", "eventtimestamp", "occurredat", "time", "datetime", "createdat", "date", "at", "created",
		"orderdate", "purchasedate", "ts", "when",
	},
}

var notInPlainNames = regexp.MustCompile(`[^\p{L}\p{N}]+`)

// isNamed reports whether a path, or its last part, is a name in the form of usualNames.
func isNamed(path, name string) bool {
	plain := func(text string) string { return strings.ToLower(notInPlainNames.ReplaceAllString(text, "")) }
	return plain(path) == name || plain(path[strings.LastIndexByte(path, '.')+1:]) == name
}

// suggestMapping guesses from the names of fields what they mean.
func suggestMapping(fields []Field, file string) map[string]any {
	mapping := map[string]any{"properties": "*"}
	taken := map[string]bool{}
	for _, member := range []string{"eventId", "eventName", "timestamp", "userId", "anonymousId"} {
		for _, name := range usualNames[member] {
			at := slices.IndexFunc(fields, func(f Field) bool {
				return !taken[f.Path] && len(f.Examples) > 0 && !f.Object && isNamed(f.Path, name)
			})
			if at >= 0 {
				taken[fields[at].Path] = true
				mapping[member] = fields[at].Path
				if member == "timestamp" && fields[at].TimeFormat != "" {
					mapping["timeFormat"] = fields[at].TimeFormat
				}
				break
			}
		}
	}
	if mapping["userId"] == nil && mapping["anonymousId"] == nil {
		if at := slices.IndexFunc(fields, func(f Field) bool { return !taken[f.Path] && hasAddresses(f) }); at >= 0 {
			taken[fields[at].Path] = true
			mapping["userId"] = fields[at].Path
		}
	}
	if mapping["timestamp"] == nil {
		for _, f := range fields {
			if _, err := (&Mapping{}).parseTime(cmp.Or(slices.Concat(f.Examples, []string{""})[0], "-")); err == nil &&
				!value.IsNumber([]byte(f.Examples[0])) || f.TimeFormat != "" {
				mapping["timestamp"] = f.Path
				if f.TimeFormat != "" {
					mapping["timeFormat"] = f.TimeFormat
				}
				break
			}
		}
	}
	types := map[string]Type{}
	for _, f := range fields {
		isVersion := strings.Contains(strings.ToLower(f.Path), "version")
		if f.decimal != "" && !taken[f.Path] && !isVersion {
			types[f.Path] = TypeNumber
			if f.decimal == "," || f.hasCommas && mapping["decimal"] == nil {
				mapping["decimal"] = f.decimal
			}
		}
	}
	if len(types) > 0 {
		mapping["types"] = types
	}
	if mapping["eventName"] == nil {
		mapping["names"] = map[string]string{"": eventNameOf(file)}
	}
	return mapping
}

// hasAddresses reports whether all examples are email addresses.
func hasAddresses(f Field) bool {
	isOther := func(text string) bool { return !strings.Contains(text, "@") || strings.Contains(text, " ") }
	return len(f.Examples) > 0 && !slices.ContainsFunc(f.Examples, isOther)
}

var fileEndings = regexp.MustCompile(`(?i)(\.(csv|tsv|txt|json|jsonl|ndjson|parquet|gz|zst|zip))+$`)

// eventNameOf returns the name of a file as an event name: "Orders 2026.csv" becomes "orders".
func eventNameOf(file string) string {
	name := strings.ToLower(fileEndings.ReplaceAllString(path.Base(strings.ReplaceAll(file, `\`, "/")), ""))
	name = strings.Trim(regexp.MustCompile(`[^\p{L}]+`).ReplaceAllString(name, "_"), "_")
	return cmp.Or(name, "imported")
}

// isBinary reports whether the start of a file is no text.
func isBinary(head []byte) bool { return bytes.IndexByte(head, 0) >= 0 }
