package importer_test

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"

	"spoor/server/ingestion/importer"
)

func mapping(t *testing.T, text string) *importer.Mapping {
	t.Helper()
	m, err := importer.ReadMapping([]byte(text))
	require.NoError(t, err)
	return m
}

const everything = `{eventName: event, userId: user, properties: "*"`

func TestCellsKeepTheirLooks(t *testing.T) {
	for cell, want := range map[string]string{
		`1`: `1`, `-1.5`: `-1.5`, `0`: `0`, `0.25`: `0.25`, `9007199254740993`: `9007199254740993`, `true`: `true`,
		`1.10`: `"1.10"`, `1e5`: `"1e5"`, `12e45678`: `"12e45678"`, `007`: `"007"`, `+5`: `"+5"`, `1.`: `"1."`, `.5`: `".5"`,
		`12345678901234567890123`: `"12345678901234567890123"`, `0x10`: `"0x10"`, `1_000`: `"1_000"`, `NaN`: `"NaN"`,
		`Infinity`: `"Infinity"`, ` 1`: `" 1"`, `TRUE`: `"TRUE"`, `1,5`: `"1,5"`, `null`: `"null"`, `-`: `"-"`, `1-2`: `"1-2"`,
	} {
		got := lines(t, importer.CSV, mapping(t, everything+"}"), "event,user,x\ne,u,\""+cell+"\"\n")
		require.Equal(t, []string{`{"userId":"u","eventName":"e","properties":{"x":` + want + `}}`}, got, cell)
	}
}

func TestAMappingForcesTypes(t *testing.T) {
	for _, c := range []struct{ settings, cell, want string }{
		{"types: {x: number}", "1.10", "1.10"},
		{"types: {x: number}", "007", "7"},
		{"types: {x: number}", "+5", "5"},
		{"types: {x: number}", ".5", "0.5"},
		{"types: {x: number}", "1e5", "1e5"},
		{"types: {x: number}", "12e45678", `"12e45678"`},
		{"types: {x: number}", "1,234", `"1,234"`},
		{"types: {x: number}", "n/a", `"n/a"`},
		{`types: {x: number}, decimal: "."`, "1,234,567.50", "1234567.50"},
		{`types: {x: number}, decimal: ","`, "1.234.567,50", "1234567.50"},
		{`types: {x: number}, decimal: ","`, "1 234,5", "1234.5"},
		{`types: {x: number}, decimal: ","`, "1,234", "1.234"},
		{`types: {x: number}, decimal: ","`, "99,99", "99.99"},
		{`types: {x: number}, decimal: ","`, "19.90", `"19.90"`},
		{`decimal: ","`, "19,9", "19.9"},
		{`decimal: ","`, "19,90", `"19,90"`},
		{`decimal: ","`, "19.9", `"19.9"`},
		{"types: {x: text}", "5", `"5"`},
		{"types: {x: text}", "true", `"true"`},
		{"types: {x: boolean}", "TRUE", "true"},
		{"types: {x: boolean}", "0", "false"},
		{"types: {x: boolean}", "maybe", `"maybe"`},
		{"types: {x: time}, timezone: Europe/Berlin", "2026-12-01 10:00", `"2026-12-01T09:00:00Z"`},
		{"types: {x: json}", `[1, {""a"": null}]`, `[1,{"a":null}]`},
		{"types: {x: json}", `[1`, `"[1"`},
	} {
		m := mapping(t, everything+", "+c.settings+"}")
		got := lines(t, importer.CSV, m, "event;user;x\ne;u;\""+c.cell+"\"\n")
		require.Equal(t, []string{`{"userId":"u","eventName":"e","properties":{"x":` + c.want + `}}`}, got, c)
		keptAsText := strings.HasPrefix(c.want, `"`) && strings.Contains(c.settings, "types") && c.want != `"5"` && c.want != `"true"` && !strings.Contains(c.want, "T09")
		require.Equal(t, keptAsText, strings.Contains(strings.Join(m.Warnings(), "\n"), "not of type"), "%v %v", c, m.Warnings())
	}
	nested := mapping(t, `{eventName: event, userId: user, properties: p, types: {p.price: number, p.a.b: text}}`)
	require.Equal(t, []string{`{"userId":"u","eventName":"e","properties":{"a":{"b":"1"},"price":1.50}}`},
		lines(t, importer.NDJSON, nested, `{"event":"e","user":"u","p":"{\"price\":\"1.50\",\"a\":{\"b\":1}}"}`))
}

func TestJSONAsTextIsRead(t *testing.T) {
	m := `{eventName: event, userId: "props.user", properties: props, context: ctx}`
	want := []string{`{"userId":"u","eventName":"e","properties":{"user":"u","n":[1,"\"x\""]}}`}
	for _, c := range []struct {
		format importer.Format
		text   string
	}{
		{importer.NDJSON, `{"event":"e","props":{"user":"u","n":[1,"\"x\""]},"ctx":null}`},
		{importer.NDJSON, `{"event":"e","props":"{\"user\": \"u\",\n\"n\":[1,\"\\\"x\\\"\"]}","ctx":""}`},
		{importer.NDJSON, `{"event":"e","props":"\"{\\\"user\\\":\\\"u\\\",\\\"n\\\":[1,\\\"\\\\\\\"x\\\\\\\"\\\"]}\""}`},
		{importer.CSV, "event,props,ctx\ne,\"{\"\"user\"\":\"\"u\"\",\"\"n\"\":[1,\"\"\\\"\"x\\\"\"\"\"]}\",\n"},
		{importer.CSV, "event\tprops\ne\t{\"user\":\"u\",\"n\":[1,\"\\\"x\\\"\"]}\n"},
	} {
		require.Equal(t, want, lines(t, c.format, mapping(t, m), c.text), c.text)
	}
	odd := `{"event":"e","props":"{\"user\":\"u\",\"a\":NaN,\"b\":\"\\ud83d\",\"c\":1,\"c\":2}"}`
	require.Equal(t, []string{`{"userId":"u","eventName":"e","properties":{"user":"u","a":"NaN","b":"�","c":2}}`}, lines(t, importer.NDJSON, mapping(t, m), odd))
	mysql := "event,props\ne,\"{\\\"user\\\":\\\"u\\\",\\\"n\\\":1}\"\n"
	require.Equal(t, []string{`{"userId":"u","eventName":"e","properties":{"user":"u","n":1}}`}, lines(t, importer.CSV, mapping(t, m), mysql))
	mysql = "event,props,ctx\n" + `e,"{\"user\":\"u\",\"p\":\"C:\\\\\\\"\"}",""`
	require.Equal(t, []string{`{"userId":"u","eventName":"e","properties":{"user":"u","p":"C:\\\""}}`}, lines(t, importer.CSV, mapping(t, m), mysql))
	for _, text := range []string{`"{'user':'u'}"`, `"x"`, `[1]`, `7`, `"{\"a\":nothing}"`} {
		_, bad := importer.Events(t, importer.Source{
			In:         strings.NewReader(`{"event":"e","user":"u","ctx":` + text + `}`),
			Conversion: importer.Conversion{Mapping: mapping(t, `{eventName: event, userId: user, context: ctx}`)},
		})
		require.Len(t, bad, 1)
		require.Contains(t, bad[0], `1: field "ctx" is not a JSON object: `)
	}
}

// TestTablesAreReadHoweverTheyWereWritten reads one table in the separators, line ends and encodings that
// programs write.
func TestTablesAreReadHoweverTheyWereWritten(t *testing.T) {
	want := []string{
		`{"userId":"Jürgen","eventName":"Kauf","properties":{"größe":"a,b;c\td|e","preis":"19,90"}}`,
		`{"userId":"u","eventName":"Kauf","properties":{"größe":"5\" \"x\"","preis":3}}`,
	}
	table := func(separator, end string) string {
		rows := [][]string{
			{"event", "user", "größe", "preis"}, {"Kauf", "Jürgen", "\"a,b;c\td|e\"", `"19,90"`}, {"Kauf", "u", `"5"" ""x"""`, "3"},
		}
		var b strings.Builder
		for _, row := range rows {
			b.WriteString(strings.Join(row, separator) + end)
		}
		return b.String()
	}
	encode := func(text string, err error) string { require.NoError(t, err); return text }
	for name, text := range map[string]string{
		"comma": table(",", "\n"), "semicolon": table(";", "\r\n"), "tab": table("\t", "\n"), "pipe": table("|", "\n"),
		"byte order mark": "\ufeff" + table(";", "\r\n"), "sep=": "sep=;\r\n" + table(";", "\r\n"),
		"old Mac": table(";", "\r"), "no line end": strings.TrimSpace(table(",", "\n")),
		"blank lines":      strings.ReplaceAll(table(",", "\n"), "\n", "\n\n"),
		"empty cells":      strings.ReplaceAll(table(";", "\n"), "\n", ";;\n"),
		"Windows-1252":     encode(charmap.Windows1252.NewEncoder().String(table(";", "\r\n"))),
		"UTF-16 LE":        encode(unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(table("\t", "\r\n"))),
		"UTF-16 BE":        encode(unicode.UTF16(unicode.BigEndian, unicode.UseBOM).NewEncoder().String(table(",", "\n"))),
		"UTF-16, no BOM":   encode(unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM).NewEncoder().String(table(",", "\r"))),
		"UTF-16 BE no BOM": encode(unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM).NewEncoder().String(table(",", "\n"))),
	} {
		require.Equal(t, want, lines(t, importer.CSV, mapping(t, everything+"}"), text), name)
	}
	cyrillic := encode(charmap.Windows1251.NewEncoder().String("event,user\nпокупка,u\n"))
	m := mapping(t, `{eventName: event, userId: user, encoding: windows-1251}`)
	require.Equal(t, []string{`{"userId":"u","eventName":"покупка"}`}, lines(t, importer.CSV, m, cyrillic))
	utf16 := encode(unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String("{\"user\":\"ü\",\"event\":\"e\"}\r\n"))
	require.Equal(t, []string{`{"userId":"ü","eventName":"e"}`}, lines(t, importer.NDJSON, mapping(t, everything+"}"), utf16))
	require.Equal(t, []string{`{"userId":"ü","eventName":"e"}`}, lines(t, importer.NDJSON, mapping(t, everything+"}"), "{\"user\":\"\xfc\",\"event\":\"e\"}"))
}

func TestTimesHaveTheZoneThatTheyName(t *testing.T) {
	for _, c := range []struct{ settings, text, want string }{
		{"", "2026-12-01T10:00:00Z", "2026-12-01T10:00:00Z"},
		{"", "2026-12-01T10:00:00.123456789+05:30", "2026-12-01T10:00:00.123456789+05:30"},
		{"", "2026-12-01 10:00:00", "2026-12-01T10:00:00Z"},
		{"", "2026-12-01 10:00:00.123456 UTC", "2026-12-01T10:00:00.123456Z"},
		{"", "2026-12-01 10:00:00+02", "2026-12-01T08:00:00Z"},
		{"", "2026-12-01 10:00:00 -0330", "2026-12-01T13:30:00Z"},
		{"", "2026-12-01 10:00 CET", "2026-12-01T09:00:00Z"},
		{"", "2026-07-01 10:00 CEST", "2026-07-01T08:00:00Z"},
		{"", "2026-12-01 10:00:00 PST", "2026-12-01T18:00:00Z"},
		{"", "2026-12-01 10:00:00 GMT+1", "2026-12-01T09:00:00Z"},
		{"", "2026-12-01 10:00:00 UTC+02:00", "2026-12-01T08:00:00Z"},
		{"", "2026-12-01T10:00:00+01:00[Europe/Berlin]", "2026-12-01T09:00:00Z"},
		{"", "2026-12-01T10:00:00[Europe/Berlin]", "2026-12-01T09:00:00Z"},
		{"", "2026-12-01 10:00:00 Europe/Berlin", "2026-12-01T09:00:00Z"},
		{"", "Tue Dec 01 2026 10:00:00 GMT+0100 (Central European Standard Time)", "2026-12-01T09:00:00Z"},
		{"", "Tue, 01 Dec 2026 10:00:00 GMT", "2026-12-01T10:00:00Z"},
		{"", "Dec 1, 2026, 3:04:05\u202fPM", "2026-12-01T15:04:05Z"},
		{"", "01.12.2026 10:00", "2026-12-01T10:00:00Z"},
		{"", "20261201", "2026-12-01T00:00:00Z"},
		{"", "20261201100000", "2026-12-01T10:00:00Z"},
		{"", "1796119200", "2026-12-01T10:00:00Z"},
		{"", "1796119200.5", "2026-12-01T10:00:00.5Z"},
		{"", "1796119200123", "2026-12-01T10:00:00.123Z"},
		{"", "1796119200123456", "2026-12-01T10:00:00.123456Z"},
		{"", "1796119200123456789", "2026-12-01T10:00:00.123456Z"},
		{"timezone: Europe/Berlin", "2026-12-01 10:00:00", "2026-12-01T09:00:00Z"},
		{"timezone: Europe/Berlin", "2026-07-01 10:00:00", "2026-07-01T08:00:00Z"},
		{"timezone: Europe/Berlin", "20261201", "2026-11-30T23:00:00Z"},
		{"timezone: Europe/Berlin", "2026-12-01T10:00:00Z", "2026-12-01T10:00:00Z"},
		{"timezone: Europe/Berlin", "1796119200", "2026-12-01T10:00:00Z"},
		{"timezone: Europe/Berlin", "2026-12-01 10:00 PST", "2026-12-01T18:00:00Z"},
		{"timezone: Asia/Kolkata", "2026-12-01 10:00 IST", "2026-12-01T04:30:00Z"},
		{"timezone: Asia/Shanghai", "2026-12-01 10:00 CST", "2026-12-01T02:00:00Z"},
		{"timezone: Asia/Manila", "2026-12-01 10:00 PST", "2026-12-01T02:00:00Z"},
		{`timeFormat: "%d/%m/%Y %H:%M"`, "1/12/2026 9:05", "2026-12-01T09:05:00Z"},
		{`timeFormat: "%m/%d/%y %I:%M:%S %p", timezone: America/New_York`, "12/01/26 10:00:00.25 PM", "2026-12-02T03:00:00.25Z"},
		{`timeFormat: "%Y%m%d%H"`, "2026120110", "2026-12-01T10:00:00Z"},
		{`timeFormat: "%Y-%m-%d %H:%M:%S.%f %z"`, "2026-12-01 10:00:00.123 +0100", "2026-12-01T09:00:00.123Z"},

		{"", "01/12/2026", "!add timeFormat to the mapping"},
		{"", "01/12/2026 10:00", "!the day or the month"},
		{"", "2026-12-01 10:00 IST", "!timezone: America/Chicago"},
		{"", "2026-12-01 10:00 CST", "!several have this name"},
		{"", "2026-12-01 10:00 XYZ", "!time zone"},
		{"", "yesterday", "!invalid time"},
		{"", "2026-13-01", "!invalid time"},
		{"", "46357", "!between 1973 and 2199"},
		{"", "0", "0"}, // never set, which the server records
		{"", "-1", "-1"},
		{"", "1970-01-01 01:00:00", "1970-01-01 01:00:00"},
		{"", "5000000", "!between 1973 and 2199"},
		{"", "2569-12-01 10:00:00", "2026-12-01T10:00:00Z"},
		{"", "٢٠٢٦-١٢-٠١ ١٠:٠٠", "2026-12-01T10:00:00Z"},
		{"", "2300-12-01 10:00:00", "!the year 2300"},
		{"", "3026-12-01 10:00:00", "!the year 3026"},
		{`timeFormat: "%d/%m/%Y"`, "2026-12-01", "!the mapping says"},
	} {
		m := mapping(t, "{eventName: event, userId: user, timestamp: at, "+c.settings+"}")
		events, bad := importer.Events(t, importer.Source{
			In:         strings.NewReader(`{"event":"e","user":"u","at":"` + c.text + `"}`),
			Conversion: importer.Conversion{Mapping: m},
		})
		if message, invalid := strings.CutPrefix(c.want, "!"); invalid {
			require.Len(t, bad, 1, "%v %v", c, events)
			require.Contains(t, bad[0], message)
			continue
		}
		require.Empty(t, bad, c)
		require.Equal(t, []string{`{"userId":"u","eventName":"e","timestamp":"` + c.want + `"}`}, events, c)
	}
	for _, bad := range []string{"timezone: Berlin", "timezone: CET+1", `timeFormat: "DD/MM/YYYY"`, `timeFormat: "%q"`, `decimal: ";"`, `separator: ",,"`, "types: {a: float}"} {
		_, err := importer.ReadMapping([]byte("{eventName: event, userId: user, " + bad + "}"))
		require.Error(t, err, bad)
	}
}

func TestRecordsWithoutATimeAreReported(t *testing.T) {
	m := mapping(t, "{eventName: event, userId: user, timestamp: at}")
	events := lines(t, importer.CSV, m, "event,user,at\ne,u,2026-12-01\ne,u,\ne,u,0000-00-00 00:00:00\n")
	require.Equal(t, []string{
		`{"userId":"u","eventName":"e","timestamp":"2026-12-01T00:00:00Z"}`, `{"userId":"u","eventName":"e"}`,
		`{"userId":"u","eventName":"e","timestamp":"0000-00-00 00:00:00"}`, // the server repairs it
	}, events)
	require.Contains(t, m.Warnings()[0], "2 events have no time")
}

func TestAnUnknownSettingIsNamed(t *testing.T) {
	_, err := importer.ReadMapping([]byte("eventName: e\nuser: u\n"))
	require.ErrorContains(t, err, `line 2: unknown setting "user"`)
	require.NotContains(t, err.Error(), "importer")
}

// FuzzEveryRecordIsAnEventOrARejection reads any bytes as each format. Events must be JSON on one line.
func FuzzEveryRecordIsAnEventOrARejection(f *testing.F) {
	for _, text := range []string{
		"event,user\na,b\n\"x\"\"y\",\"z\n", "event;user\r\na;\"b\\\"c\"\r\n", "\xff\xfea\x00,\x00b\x00\n\x00", "event,user\ra,b\r",
		`[{"event":"a","user":"b"},{"x":"y},` + "\n" + `{"event":"a"}]`, "{\n\"event\": \"a\",\n\"user\": [1, {}]}\n{\"a\":1}}", `[1,"a",[2],{"b":`, "[\"\\",
	} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		for _, format := range []importer.Format{"", importer.CSV, importer.NDJSON} {
			events, _ := importer.Events(t, importer.Source{In: bytes.NewReader(text), Conversion: mapping(t, everything+"}").Conversion(format)})
			for _, event := range events {
				require.True(t, json.Valid([]byte(event)), "%q", event)
				require.NotContains(t, event, "\n")
			}
			events, _ = importer.Events(t, importer.Source{In: bytes.NewReader(text), Conversion: importer.Conversion{Format: importer.NDJSON}})
			for _, event := range events {
				require.NotContains(t, event, "\n")
			}
		}
	})
}
