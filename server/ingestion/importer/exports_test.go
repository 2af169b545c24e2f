package importer

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// eachValue calls f with the names that lead to each value of JSON that is not empty.
func eachValue(t *testing.T, text string, f func(names []string, value string)) {
	t.Helper()
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.UseNumber()
	var root any
	require.NoError(t, decoder.Decode(&root))
	var walk func(names []string, v any)
	walk = func(names []string, v any) {
		switch v := v.(type) {
		case map[string]any:
			for name, member := range v {
				walk(append(slices.Clone(names), name), member)
			}
		case []any:
			for _, item := range v {
				walk(names, item)
			}
		case nil:
		default:
			if v != "" {
				f(names, fmt.Sprint(v))
			}
		}
	}
	walk(nil, root)
}

// The values in testdata/exports differ from each other, so that a value in the events proves that its field is stored.
func TestEachFieldOfAnExportIsStoredOrDocumentedAsDropped(t *testing.T) {
	guide, err := os.ReadFile("../../../docs/guides/import.md")
	require.NoError(t, err)
	// What is stored in another form.
	converted := map[string]string{
		"1777629600000000": "2026-05-01T10:00:00Z", "1777629600": "2026-05-01T10:00:00Z", "2026-05-01 10:00:00": "2026-05-01T10:00:00Z",
		"2026-05-01 10:00:07": "2026-05-01T10:00:07Z", "Germany": "DE", "shop.example": "https://shop.example/cart",
		"page_location": "url", "ga_session_id": "sessionId", "track": "Order Completed", "insert-7": "Signed up", "$device:device-7": "device-7",
	}
	for format, mapping := range Known {
		t.Run(format, func(t *testing.T) {
			row := regexp.MustCompile("(?m)^\\| `" + format + "` \\|(.*)").FindSubmatch(guide)
			require.NotNil(t, row, "the guide has no list")
			record, err := os.ReadFile("testdata/exports/" + format + ".json")
			require.NoError(t, err)
			events, bad := Events(t, Source{In: strings.NewReader(string(record)), Conversion: Conversion{Mapping: mapping}})
			require.Empty(t, bad)
			stored := map[string]bool{}
			eachValue(t, "["+strings.Join(events, ",")+"]", func(names []string, value string) {
				stored[value] = true
				stored[names[len(names)-1]] = true // lists of keys and values become objects
			})
			eachValue(t, string(record), func(names []string, value string) {
				isListed := slices.ContainsFunc(names, func(name string) bool { return strings.Contains(string(row[1]), "`"+name+"`") })
				if isStored := stored[value] || stored[converted[value]]; isStored == isListed {
					t.Errorf("%s = %s: stored is %t, and listed as dropped is %t", strings.Join(names, "."), value, isStored, isListed)
				}
			})
		})
	}
}

func ga4Row(second int, members string) string {
	return fmt.Sprintf(`{"event_name":"purchase","event_timestamp":"17776296%02d000000","user_id":"u",%s}`+"\n", second, members)
}

func convert(t *testing.T, format, text string) string {
	t.Helper()
	events, bad := Events(t, Source{In: strings.NewReader(text), Conversion: Conversion{Mapping: Known[format]}})
	require.Empty(t, bad)
	return strings.Join(events, "\n")
}

func TestShortAndOddValuesOfExportsAreStored(t *testing.T) {
	for members, want := range map[string]string{
		`"event_value_in_usd":9`: `{"event_value_in_usd":9}`, `"event_value_in_usd":25`: `{"event_value_in_usd":25}`,
		`"event_value_in_usd":0,"items":[]`:                                                        `{"event_value_in_usd":0}`,
		`"ecommerce":{"refund_value":5,"transaction_id":"7"}`:                                      `{"refund_value":5,"transaction_id":"7"}`,
		`"ecommerce":{"purchase_revenue":1,"transaction_id":"(not set)"}`:                          `{"revenue":1}`,
		`"event_params":[{"key":"n","value":{"double_value":"NaN"}}]`:                              `{"n":"NaN"}`,
		`"ecommerce":{"tax_value":1},"event_params":[{"key":"tax_value","value":{"int_value":2}}]`: `{"tax_value":2},"context":{"ga4":{"ecommerce":{"tax_value":1}}}`,
	} {
		require.Contains(t, convert(t, "ga4", ga4Row(0, members)), `"properties":`+want)
	}
	require.Contains(t, convert(t, "ga4", ga4Row(0, `"user_properties":[{"key":"plan","value":{"string_value":"pro","set_timestamp_micros":"1"}}]`)),
		`"traits":{"plan":"pro"}`, "it was set before the export begins")
	require.Contains(t, convert(t, "plausible", "name,timestamp,user_id,meta.key,meta.value,revenue_reporting_amount\n"+
		`x,2026-05-01 10:00:00,1,"['dir','n']","['C:\\','it\'s']",\N`+"\n"), `"properties":{"dir":"C:\\","n":"it's"}`)
}

func TestRowsWithoutAVisitorAreEventsOfStrangers(t *testing.T) {
	const row = `{"event_name":"purchase","event_timestamp":"177762960000000%d","user_pseudo_id":null,"privacy_info":{"analytics_storage":"No"}}` + "\n"
	events := convert(t, "ga4", fmt.Sprintf(row+row, 1, 2))
	ids := regexp.MustCompile(`"anonymousId":"cookieless-[^"]+`).FindAllString(events, -1)
	require.Len(t, slices.Compact(ids), 2)
}

func importGA4(t *testing.T, to Destination, config Config, text string) Summary {
	t.Helper()
	summary, err := New(to, config).Run(t.Context(), []Source{{In: strings.NewReader(text), Conversion: Conversion{Mapping: Known["ga4"]}}})
	require.NoError(t, err)
	return summary
}

func TestEventsOfOverlappingExportsCountOnce(t *testing.T) {
	const a, b = `{"key":"a","value":{"double_value":9}}`, `{"key":"b","value":{"int_value":"1"}}`
	twin := ga4Row(2, `"event_params":[`+a+`,`+b+`]`)
	daily := ga4Row(2, `"traffic_source":{"name":"x"},"event_params":[{"key":"b","value":{"int_value":1,"string_value":null}},{"key":"a","value":{"double_value":9.0}}]`)
	s, to := serve(t)
	importGA4(t, to, Config{}, ga4Row(1, `"items":[]`)+twin+twin)
	require.Len(t, s.events, 3, "equal rows of one file are two events")
	summary := importGA4(t, to, Config{}, daily+ga4Row(2, `"event_params":[`+a+`]`)+twin+ga4Row(1, `"items":[{"item_id":"x"}]`))
	require.EqualValues(t, 2, summary.Duplicates)
	require.Len(t, s.events, 5)

	for _, seconds := range [][2]int{{1, 2}, {2, 3}} {
		const old = `{"event":"x","properties":{"distinct_id":"u","time":150000000%d}}` + "\n"
		text := fmt.Sprintf(old+old, seconds[0], seconds[1])
		_, err := New(to, Config{}).Run(t.Context(), []Source{{In: strings.NewReader(text), Conversion: Conversion{Mapping: Known["mixpanel"]}}})
		require.NoError(t, err)
	}
	require.Len(t, s.events, 5+3, "Mixpanel's events without $insert_id")

	var ids []string
	for _, text := range []string{
		`{"name":"x","timestamp":"2026-05-01 10:00:00","user_id":"1","meta.key":["a"],"meta.value":["b"]}`,
		"name,timestamp,user_id,meta.key,meta.value\ny,2026-05-01 09:00:00,1,[],[]\nx,2026-05-01 10:00:00,1,['a'],['b']\n",
	} {
		source := Source{In: strings.NewReader(text), Conversion: Conversion{Mapping: Known["plausible"]}}
		summary, err := New(to, Config{KeepRejects: 2}).Run(t.Context(), []Source{source})
		require.NoError(t, err)
		ids = append(ids, summary.Rejects[len(summary.Rejects)-1].EventID) // the store wants a userId
	}
	require.Equal(t, ids[0], ids[1])
}

func TestAFileThatAnEarlierVersionImportedIsNotStoredAgain(t *testing.T) {
	text := `{"event_name":"ping","event_timestamp":"1777629600000000"}` + "\n" + ga4Row(1, `"items":[]`) + ga4Row(2, `"items":[]`)
	s, to := serve(t)
	earlier := Conversion{Mapping: &Mapping{vendor: "ga4", read: readGA4}}
	_, err := New(to, Config{}).Run(t.Context(), []Source{{In: strings.NewReader(text), Conversion: earlier}})
	require.NoError(t, err)
	summary := importGA4(t, to, Config{Select: func(_ context.Context, statement string) ([][]any, error) {
		if s.events[strings.Split(statement, "'")[1]] == "" {
			return nil, nil
		}
		return [][]any{{1}}, nil
	}}, text)
	require.EqualValues(t, 2, summary.Duplicates)
	require.Len(t, s.events, 2)

	summary = importGA4(t, to, Config{Select: func(context.Context, string) ([][]any, error) { return nil, errors.New("forbidden") }}, text)
	require.Contains(t, summary.Warnings[0], "count twice")
}

func TestTheTimeOfTheVendorReplacesOneThatWasNeverSet(t *testing.T) {
	for format, record := range map[string]string{
		"segment":   `{"type":"track","event":"x","userId":"u","originalTimestamp":"0001-01-01T00:00:00Z","timestamp":"2026-05-01T10:00:00Z"}`,
		"amplitude": `{"event_type":"x","user_id":"u","client_event_time":"1970-01-01 00:00:00","event_time":"2026-05-01 10:00:00"}`,
	} {
		require.Contains(t, convert(t, format, record), `"timestamp":"2026-05-01T10:00:00Z"`)
	}
}
