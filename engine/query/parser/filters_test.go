package parser

import (
	"encoding/json"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

// The tests of the dashboard read the same file.
func TestFiltersOfADashboardChangeAQueryAsInTheBrowser(t *testing.T) {
	text, err := os.ReadFile("../../../web/test/filters.json")
	require.NoError(t, err)
	var examples []struct{ Query, Period, Where, Result string }
	require.NoError(t, json.Unmarshal(text, &examples))
	require.NotEmpty(t, examples)
	for _, example := range examples {
		q, err := Parse(example.Query)
		require.NoError(t, err)
		filtered, err := q.WithFilters(Filters{Period: example.Period, Where: example.Where})
		require.NoError(t, err, example.Query)
		want, err := Parse(example.Result)
		require.NoError(t, err)
		require.Equal(t, want.String(), filtered.String())
	}
}

func TestAReportChangesTheZoneAndCompares(t *testing.T) {
	for query, want := range map[string]string{
		`trend users of any every hour last 2d tz "UTC"`: `trend users of any every hour last week compare tz "Asia/Tokyo"`,
		`trend users of any last 7d compare last year`:   `trend users of any last week compare last year tz "Asia/Tokyo"`,
		`top price of buy last 7d`:                       `top price of buy last week tz "Asia/Tokyo"`,
	} {
		q, err := Parse(query)
		require.NoError(t, err)
		filtered, err := q.WithFilters(Filters{Period: "last week", Zone: "Asia/Tokyo", Compare: true})
		require.NoError(t, err)
		wanted, err := Parse(want)
		require.NoError(t, err)
		require.Equal(t, wanted.String(), filtered.String())
	}
}

func TestAQueryWithoutFiltersKeepsItsForm(t *testing.T) {
	q, err := Parse(`trend count of a[x = "]" and y[] = 1], 100 * count of (a or b[z = 1])[w = 2] / users of any as "Rate" by products[].name where p = 3 user "u1" from 2026-05-01 to 2026-05-02`)
	require.NoError(t, err)
	text, _ := q.WithoutFilters()
	shown, err := Parse(text)
	require.NoError(t, err)
	require.Equal(t, `trend count of a, 100 * count of (a or b) / users of any as "Rate" by properties.products[].name from 2026-05-01T00:00:00Z to 2026-05-02T00:00:00Z`, shown.String())
}

func TestAFilterIsOnlyAConditionAndAPeriodOnlyARange(t *testing.T) {
	q, err := Parse("trend count of any")
	require.NoError(t, err)
	for _, filters := range []Filters{
		{Where: "a"},
		{Where: "a = 1 limit 3"},
		{Where: "a = 1) limit 3 where (b = 2"},
		{Where: "a = 1) last 7d"},
		{Period: "last"},
		{Period: "last 7d limit 3"},
		{Period: "limit 3"},
		{Period: `where a = 1`},
		{Period: "at least 3"},
	} {
		_, err := q.WithFilters(filters)
		require.Error(t, err, "%+v", filters)
	}
}

func TestLabelsWithoutFilters(t *testing.T) {
	q, err := Parse(`funnel "a [b]" -> a[x = 1]? -> (a or b[z = 1])[w = 2] -> a first time [y = 2] -> a[x = 2] -> a`)
	require.NoError(t, err)
	require.Equal(t, map[string]string{
		"a [b]": "a [b]", "a[properties.x = 1]": "a (2)", "(a or b[properties.z = 1])[properties.w = 2]": "(a or b)",
		"a first time [properties.y = 2]": "a first time", "a[properties.x = 2]": "a (3)", "a": "a",
	}, q.LabelsWithoutFilters())

	q, err = Parse(`experiment v exposure seen goal a[x = 1] value price guardrail b[y = 1]`)
	require.NoError(t, err)
	require.Equal(t, map[string]string{
		"a[properties.x = 1] value properties.price": "a value properties.price", "b[properties.y = 1]": "b",
	}, q.LabelsWithoutFilters())
}

func TestAQueryWithGroupsForPeopleListsThem(t *testing.T) {
	for field, want := range map[string]bool{
		"userId": true, "customer_email": true, "user.emailAddress": true, `"E-Mail"`: true, "context.ip": true, "items[].userId": true,
		"latest(phone_number)": true, "zip": false, "plan": false, "context.device": false, "email_campaign": false,
		"client_ip": true, "user.uid": true, "user.displayName": true, "context.traits.name": true, "user.address.street": true,
		"displayName": false, "user.company.name": false, "user.address.country": false,
	} {
		q, err := Parse("top " + field + " of any")
		require.NoError(t, err)
		require.Equal(t, want, q.ListsPersons(), field)
	}
}
