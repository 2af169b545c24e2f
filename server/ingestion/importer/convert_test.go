package importer_test

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/parquet-go/parquet-go"
	"github.com/stretchr/testify/require"

	"spoor/server/ingestion/importer"
)

// lines returns the events of a text, which has no bad records.
func lines(t *testing.T, format importer.Format, m *importer.Mapping, text string) []string {
	t.Helper()
	conversion := importer.Conversion{Format: format}
	if m != nil {
		conversion = m.Conversion(format)
	}
	events, bad := importer.Events(t, importer.Source{In: strings.NewReader(text), Conversion: conversion})
	require.Empty(t, bad)
	return events
}

func TestExportsOfOthersBecomeTheSameEventsAsRequestsOfTheirSDKs(t *testing.T) {
	for name, c := range map[string]struct{ in, want string }{
		"segment": {
			`{"type":"track","messageId":"6b3c1a52-9f0e-4c1d-8a57-0d2f3f1c9e11","event":"Order Completed","userId":"u1","anonymousId":"a1","timestamp":"2026-05-01T10:00:00.5Z","properties":{"total":12345678901234567890},"context":{"ip":"1.2.3.4"}}`,
			`{"eventId":"6b3c1a52-9f0e-4c1d-8a57-0d2f3f1c9e11","eventName":"Order Completed","userId":"u1","anonymousId":"a1","timestamp":"2026-05-01T10:00:00.5Z","properties":{"total":12345678901234567890},"context":{"ip":"1.2.3.4"}}`,
		},
		"posthog": {
			`{"uuid":"018f2a10-0000-7000-8000-000000000001","event":"$pageview","distinct_id":"d1","timestamp":"2026-05-01 10:00:00.123456+00:00","properties":{"$device_id":"d1","x":1}}`,
			`{"eventId":"018f2a10-0000-7000-8000-000000000001","eventName":"$pageview","anonymousId":"d1","timestamp":"2026-05-01T10:00:00.123456Z","properties":{"x":1},"context":{"device":{"id":"d1"}}}`,
		},
		"mixpanel": {
			`{"event":"Signed up","properties":{"time":1777629600,"distinct_id":"u9","$insert_id":"i1","$device_id":"dev"}}`,
			`{"eventId":"20a6b1e7-3c47-52bb-85ad-bc31349dc727","eventName":"Signed up","userId":"u9","anonymousId":"dev","timestamp":"2026-05-01T10:00:00Z","context":{"device":{"id":"dev"}}}`,
		},
		"amplitude": {
			`{"$insert_id":"6b3c1a52-9f0e-4c1d-8a57-0d2f3f1c9e11","uuid":"other","event_type":"open","user_id":42,"device_id":"dev","event_time":"2026-05-01 10:00:00.123000","event_properties":{"a":[1]},"country":"DE","city":null}`,
			`{"eventId":"6b3c1a52-9f0e-4c1d-8a57-0d2f3f1c9e11","eventName":"open","userId":"42","anonymousId":"dev","timestamp":"2026-05-01T10:00:00.123Z","properties":{"a":[1]},"context":{"location":{"country":"DE"}}}`,
		},
	} {
		got := lines(t, importer.NDJSON, importer.Known[name], c.in+"\n\n")
		require.Equal(t, []string{c.want}, got, name)
	}
	require.Empty(t, lines(t, importer.NDJSON, importer.Known["segment"], `{"type":"identify","userId":"u1"}`))
	require.Equal(t, []string{
		`{"type":"identify","userId":"u","event":"buy","traits":{"plan":"pro"}}`,
		`{"type":"identify","userId":"u","event":"buy","traits":{"first":1},"once":true}`,
		`{"eventName":"buy","userId":"u"}`,
	}, lines(t, importer.NDJSON, importer.Known["posthog"], `{"event":"buy","distinct_id":"u","properties":{"$set":{"plan":"pro"},"$set_once":{"first":1}}}`), "a record can have several items")
	require.Equal(t, []string{
		`{"type":"identify","userId":"u","timestamp":"2026-05-01T10:00:00Z","event":"buy","traits":{"plan":"pro"}}`,
		`{"eventId":"018f2a10-0000-7000-8000-000000000001","eventName":"buy","userId":"u","timestamp":"2026-05-01T10:00:00Z","properties":{"n":1}}`,
	}, lines(t, importer.CSV, importer.Known["posthog"], `uuid,event,distinct_id,timestamp,properties
018f2a10-0000-7000-8000-000000000001,buy,u,2026-05-01 10:00:00,"{""n"":1,
 ""$set"":{""plan"":""pro""}}"
`), "files other than JSON have objects as text")
	require.Equal(t, []string{`{"eventId":"018f2a10-0000-7000-8000-000000000001","eventName":"open","userId":"u","timestamp":"2026-05-01T10:00:00Z","properties":{"a":[1]}}`},
		lines(t, importer.CSV, importer.Known["amplitude"], "$insert_id;event_type;user_id;event_time;event_properties\n018f2a10-0000-7000-8000-000000000001;open;u;2026-05-01 10:00:00;\"{\"\"a\"\":[1]}\"\n"))
	_, _, err := importer.Known["posthog"].Append(nil, []byte(`{"event":"buy","distinct_id":"u","properties":"lost?"}`))
	require.ErrorContains(t, err, "properties must be an object")
}

const shop = `
eventId: order
eventName: kind
userId: [customer, "user.id"]
timestamp: at
properties: "*"
context: {country: land}
names: {"1": ordered}
skip: {state: [draft]}
`

func TestAMappingFileSaysWhatTheColumnsAre(t *testing.T) {
	m, err := importer.ReadMapping([]byte(shop))
	require.NoError(t, err)
	csv := "\ufefforder,kind,customer,at,land,price,name,code,state\r\n7,1,c1,2026-05-01,DE,9.50,\"a, \"\"b\"\"\",007,\r\n8,1,c1,2026-05-01,DE,1,x,1,draft\n9,2,c2,1777629600123,,,=1+1,true,\n"
	require.Equal(t, []string{
		`{"eventId":"7","userId":"c1","eventName":"ordered","timestamp":"2026-05-01T00:00:00Z","properties":{"code":"007","name":"a, \"b\"","price":"9.50"},"context":{"country":"DE"}}`,
		`{"eventId":"9","userId":"c2","eventName":"2","timestamp":"2026-05-01T10:00:00.123Z","properties":{"code":true,"name":"=1+1"}}`,
	}, lines(t, importer.CSV, m, csv))
	require.Equal(t, []string{`{"userId":"deep","eventName":"x","properties":{"a":1}}`}, lines(t, importer.NDJSON, m, `{"kind":"x","user":{"id":"deep"},"a":1}`))
	m, err = importer.ReadMapping([]byte(`{userId: who, names: {"": ordered}}`))
	require.NoError(t, err)
	require.Equal(t, []string{`{"userId":"u","eventName":"ordered"}`}, lines(t, importer.CSV, m, "who,total\nu,1\n"))
	for _, bad := range []string{"", "eventName: a", "userId: a", "eventname: a\nuserId: b", "eventName: [a\n", "- a"} {
		_, err := importer.ReadMapping([]byte(bad))
		require.Error(t, err, bad)
	}
}

func TestRowsOfAParquetFileOfOthersAreRead(t *testing.T) {
	type row struct {
		Order    string  `parquet:"order"`
		Kind     int64   `parquet:"kind"`
		Customer *string `parquet:"customer,optional"`
		At       int64   `parquet:"at,timestamp(millisecond)"`
		Price    float64 `parquet:"price"`
		Paid     bool    `parquet:"paid"`
	}
	c := "c1"
	var b bytes.Buffer
	w := parquet.NewGenericWriter[row](&b)
	_, err := w.Write([]row{{"o1", 1, &c, 1777629600123, 2.5, true}, {"o2", 2, nil, 1777629600000, 0, false}})
	require.NoError(t, err)
	require.NoError(t, w.Close())
	name, mapping := filepath.Join(t.TempDir(), "x.parquet"), filepath.Join(t.TempDir(), "m.yaml")
	require.NoError(t, os.WriteFile(name, b.Bytes(), 0o600))
	require.NoError(t, os.WriteFile(mapping, []byte(shop), 0o600))
	conversion, err := importer.NewConversion("parquet", mapping)
	require.NoError(t, err)
	f, err := os.Open(name)
	require.NoError(t, err)
	defer f.Close()
	events, bad := importer.Events(t, importer.Source{In: f, Conversion: conversion})
	require.Empty(t, bad)
	require.Equal(t, []string{
		`{"eventId":"o1","userId":"c1","eventName":"ordered","timestamp":"2026-05-01T10:00:00.123Z","properties":{"paid":true,"price":2.5}}`,
		`{"eventId":"o2","eventName":"2","timestamp":"2026-05-01T10:00:00Z","properties":{"paid":false,"price":0}}`,
	}, events)
	require.NoError(t, os.WriteFile(name, b.Bytes()[:b.Len()-100], 0o600))
	_, err = importer.NewPreview(importer.Source{Name: name, In: f, Conversion: conversion}, 0)
	require.ErrorContains(t, err, "read "+name+": the file is corrupt")
	_, bad = importer.Events(t, importer.Source{In: strings.NewReader("kind,customer\nx,u\n"), Conversion: importer.Conversion{Format: importer.CSV}})
	require.Len(t, bad, 1)
	require.Contains(t, bad[0], "--mapping")
	events, bad = importer.Events(t, importer.Source{In: strings.NewReader("eventId,eventName,timestamp,userId,properties\n7,x,2026-12-01T10:00:00Z,u,\"{\"\"a\"\":1}\"\n")})
	require.Empty(t, bad)
	require.Equal(t, []string{`{"eventId":"7","userId":"u","eventName":"x","timestamp":"2026-12-01T10:00:00Z","properties":{"a":1}}`}, events)
	none, err := importer.NewConversion("", "")
	require.NoError(t, err)
	require.Equal(t, importer.Conversion{}, none)
}

func TestColumnsOfEventsMayHoldJSONAsText(t *testing.T) {
	type row struct {
		EventName  string `parquet:"eventName"`
		UserID     string `parquet:"userId"`
		Properties string `parquet:"properties"`
	}
	name := filepath.Join(t.TempDir(), "x.parquet")
	require.NoError(t, parquet.WriteFile(name, []row{{"x", "u", `{"a":1}`}}))
	f, err := os.Open(name)
	require.NoError(t, err)
	defer f.Close()
	events, bad := importer.Events(t, importer.Source{In: f})
	require.Empty(t, bad)
	require.Equal(t, []string{`{"eventName":"x","userId":"u","properties":{"a":1}}`}, events)
}

func TestExportedEventsKeepTheirTime(t *testing.T) {
	for text, want := range map[string]string{
		`{"eventId":"1","eventName":"x","userId":"u","receivedAt":"2026-05-01T10:00:00Z"}`:                  `"timestamp":"2026-05-01T10:00:00Z"`,
		`{"eventId":"1","eventName":"x","timestamp":null,"userId":"u","receivedAt":"2026-05-01T10:00:00Z"}`: `"timestamp":"2026-05-01T10:00:00Z"`,
		`{"eventId":"1","timestamp":"2026-04-01T10:00:00Z","receivedAt":"2026-05-01T10:00:00Z"}`:            `"timestamp":"2026-04-01T10:00:00Z"`,
		"eventId,eventName,userId,timestamp,receivedAt\n1,x,u,,2026-05-01T10:00:00Z\n":                      `"timestamp":"2026-05-01T10:00:00Z"`,
	} {
		events, bad := importer.Events(t, importer.Source{In: strings.NewReader(text)})
		require.Empty(t, bad)
		require.Equal(t, 1, strings.Count(events[0], `"timestamp"`), events[0])
		require.Contains(t, events[0], want)
	}
}

func FuzzAppendGivesJSONOrAnError(f *testing.F) {
	f.Add(`{"type":"track","event":"a","userId":1e3,"timestamp":"x","properties":{}}`, "a,b\n1,\"x\n\"")
	f.Add(`{"uuid":"p1","event":"$pageview","timestamp":-99999999999}`, "\n")
	f.Fuzz(func(t *testing.T, object, table string) {
		for _, m := range importer.Known {
			if out, skipped, err := m.Append(nil, []byte(object)); err == nil && !skipped {
				for line := range bytes.Lines(out) {
					require.True(t, json.Valid(line), "%s", line)
				}
			}
			events, _ := importer.Events(t, importer.Source{In: strings.NewReader(table), Conversion: importer.Conversion{Format: importer.CSV, Mapping: m}})
			for _, event := range events {
				require.True(t, json.Valid([]byte(event)), "%s", event)
			}
		}
	})
}
