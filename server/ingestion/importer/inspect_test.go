package importer

import (
	"archive/zip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// file writes a file and opens it.
func file(t *testing.T, name, content string) Source {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	require.NoError(t, os.WriteFile(path, []byte(content), 0o600))
	source, err := Open(path, nil)
	require.NoError(t, err)
	t.Cleanup(func() { _ = source.In.(*os.File).Close() })
	return source
}

func TestExportsAreRecognizedByTheirFields(t *testing.T) {
	const ga4 = `{"event_date":"20260501","event_timestamp":"1777629600000000","event_name":"page_view","user_pseudo_id":"1.2",` +
		`"event_params":[{"key":"page_location","value":{"string_value":"https://x.example/a"}},{"key":"n","value":{"int_value":"5"}},` +
		`{"key":"ga_session_id","value":{"int_value":"77"}}],"device":{"category":"mobile","web_info":{"browser":"Chrome"}},` +
		`"geo":{"country":"Germany"},"user_properties":[{"key":"plan","value":{"string_value":"pro","set_timestamp_micros":"1777629600000000"}}]}`
	for product, record := range map[string]string{
		"ga4":     ga4,
		"posthog": `{"uuid":"1","event":"x","distinct_id":"u","properties":{},"timestamp":"2026-05-01T10:00:00Z"}`,
		"mixpanel": `{"event":"x","properties":{"distinct_id":"u","time":1777629600}}
`,
		"amplitude": `[{"event_type":"x","user_id":"u","event_properties":{},"event_time":"2026-05-01 10:00:00"}]`,
		"segment":   `{"type":"track","event":"x","messageId":"1","userId":"u"}`,
		"plausible": "name,timestamp,user_id,pathname\npageview,2026-05-01 10:00:00,1,/a\n",
		OwnEvents:   `{"eventName":"x","userId":"u"}`,
		"":          "kind,customer\nx,u\n",
	} {
		s := file(t, "export", record)
		in, err := Inspect(s)
		require.NoError(t, err)
		require.Equal(t, product, in.Product, record)
		require.NoError(t, s.Recognize())
		require.Equal(t, product != "" && product != OwnEvents, s.Mapping != nil, product)
	}
	s := file(t, "ga4.json", ga4)
	require.NoError(t, s.Recognize())
	events, bad := Events(t, s)
	require.Empty(t, bad)
	require.Equal(t, []string{
		`{"type":"identify","anonymousId":"1.2","timestamp":"2026-05-01T10:00:00Z","event":"page_viewed","traits":{"plan":"pro"}}`,
		`{"eventName":"page_viewed","anonymousId":"1.2","timestamp":"2026-05-01T10:00:00Z","properties":{"n":5},` +
			`"context":{"sessionId":"77","browser":"Chrome","country":"DE","device":"mobile","page":{"url":"https://x.example/a"}}}`,
	}, events)

	_, err := Inspect(file(t, "imported_visitors.csv", "date,visitors,pageviews,bounces,visits,visit_duration\n2026-05-01,1,1,1,1,1\n"))
	require.ErrorIs(t, err, errTotals)
}

func TestAMappingIsSuggested(t *testing.T) {
	in, err := Inspect(file(t, "Orders 2026.csv", "Order No.;Customer E-Mail;Created at;Total\n1;a@x.example;03/12/2026 10:30;19,90\n2;b@x.example;24/12/2026 09:00;5,00\n"))
	require.NoError(t, err)
	require.Equal(t, map[string]any{
		"names": map[string]string{"": "orders"}, "userId": "Customer E-Mail", "timestamp": "Created at",
		"timeFormat": "%d/%m/%Y %H:%M", "properties": "*", "types": map[string]Type{"Total": TypeNumber}, "decimal": ",",
	}, in.Mapping)
	require.Equal(t, Field{Path: `Order No\.`, Examples: []string{"1", "2"}}, in.Fields[0])
	require.Equal(t, "%m/%d/%y %I:%M %p", timeFormatOf([]string{"1/2/26 1:30 PM", "1/31/26 1:30 PM"}))
	require.Empty(t, timeFormatOf([]string{"2026-05-01"}))

	in, err = Inspect(file(t, "log.json", `{"action":"buy","user":{"id":5,"mail":"a@x.example"},"when":"2026-05-01"}`))
	require.NoError(t, err)
	require.Equal(t, map[string]any{"eventName": "action", "userId": "user.id", "timestamp": "when", "properties": "*"}, in.Mapping)
}

func TestFilesInAZipFileAreSourcesOfTheirOwn(t *testing.T) {
	var packed strings.Builder
	w := zip.NewWriter(&packed)
	for name, text := range map[string]string{"a.json": numbered(3), "__MACOSX/a.json": "x", "dir/": ""} {
		member, err := w.Create(name)
		require.NoError(t, err)
		_, err = member.Write([]byte(text))
		require.NoError(t, err)
	}
	require.NoError(t, w.Close())
	sources, err := Expand(file(t, "export.zip", packed.String()))
	require.NoError(t, err)
	require.Len(t, sources, 1)
	require.NoError(t, sources[0].Recognize(), "reads it twice")
	events, bad := Events(t, sources[0])
	require.Empty(t, bad)
	require.Len(t, events, 3)

	_, err = Expand(file(t, "cut.zip", packed.String()[:packed.Len()-30]))
	require.ErrorContains(t, err, "is damaged, or was not copied completely")
	_, bad = Events(t, file(t, "picture.png", "\x89PNG\r\n\x1a\n\x00\x00\x00\rIHDR"))
	require.Contains(t, bad[0], "this is no text")
}

func TestThePreviewOfAPartIgnoresTheCutRecord(t *testing.T) {
	text := `{"eventName":"a","userId":"u"}` + "\n"
	for _, cut := range []string{text + text + `{"eventNa`, text + text} {
		p, err := NewPreview(Source{In: strings.NewReader(cut), Partial: true}, 9)
		require.NoError(t, err)
		require.EqualValues(t, 2, p.Records)
		require.Zero(t, p.Rejected)
		require.Empty(t, p.Rejects)
		require.False(t, p.Complete)
	}
}

func TestASpreadsheetOfEventsCanBeImportedAgain(t *testing.T) {
	events, bad := Events(t, file(t, "events.csv", "timestamp,eventName,userId,properties.price,properties.items,context.page.path,eventId\n"+
		"2026-05-01T10:00:00Z,buy,u,5,\"[1,2]\",/a,e1\n"))
	require.Empty(t, bad)
	require.Equal(t, []string{`{"eventId":"e1","userId":"u","eventName":"buy","timestamp":"2026-05-01T10:00:00Z",` +
		`"properties":{"items":[1,2],"price":5},"context":{"page":{"path":"/a"}}}`}, events)
}

func TestAmountsWithThousandsAreNumbers(t *testing.T) {
	in, err := Inspect(file(t, "orders.csv", "event,user,date,price\nbuy,u,2026-05-01,19.90\nbuy,u,2026-05-01,\"1,234.50\"\n"))
	require.NoError(t, err)
	require.Equal(t, map[string]Type{"price": TypeNumber}, in.Mapping["types"])
	require.Equal(t, ".", in.Mapping["decimal"], "1,234.50 would stay text and be missing in sums")
}
