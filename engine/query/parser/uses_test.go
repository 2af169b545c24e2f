package parser_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"spoor/engine/query/parser"
)

func TestUsesFindsEveryField(t *testing.T) {
	for text, want := range map[string][]string{
		"trend count of any": nil,
		"trend sum(price * quantity) of a where not (b = 1 or user.c exists) by context.d every day": {"context.d", "properties.b", "properties.price", "properties.quantity", "user.c"},
		`funnel a[email = "x"] -> b within 1d`:                                                       {"properties.email"},
		`trend users of any where user in (users of a where plan = 1) and user in cohort "vip"`:      {"properties.plan", "vip (cohort)"},

		"top latest(email) of any":                               {"properties.email"},
		`trend count of any user "anna"`:                         {"userId"},
		`trend users of any where user in (users of a user "b")`: {"userId"},
	} {
		q, err := parser.Parse(text)
		require.NoError(t, err, text)
		var found []string
		parser.Uses(q, func(f *parser.Field) { found = append(found, f.Path) }, func(name string) { found = append(found, name+" (cohort)") })
		slices.Sort(found)
		require.Equal(t, want, slices.Compact(found), text)
	}
}

func TestDependenciesComeFromTheSyntaxTree(t *testing.T) {
	for text, want := range map[string]parser.Dependencies{
		`trend users of user_signed_up where page = "user.plan initial( first time user in "`: 0,
		`trend count of a by userId`:                           parser.OnIDs,
		`events of a user "ann"`:                               parser.OnNames,
		`funnel a -> b[user.plan = "pro"]`:                     parser.OnTraits,
		`funnel a -> b counting user.company`:                  parser.OnTraits,
		`top latest(plan) of a`:                                parser.OnPersonValues,
		`retention a first time -> b`:                          parser.OnFirstTime,
		`trend count of a where not (user in cohort "buyers")`: parser.OnCohorts,
		`sessions where user in (users of a[user.age > 9])`:    parser.OnCohorts | parser.OnNames | parser.OnTraits,
	} {
		q, err := parser.Parse(text)
		require.NoError(t, err, text)
		require.Equal(t, want, q.Dependencies(), text)
	}
}
