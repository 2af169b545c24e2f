package scan

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
)

const basket = `[{"category":"kitchen","name":"cup","price":4.5,"quantity":3},{"category":"clothes","name":"shoes","price":89,"quantity":1},{"category":"home","name":"lamp","price":35.5,"quantity":2}]`

func BenchmarkMembers(b *testing.B) {
	fields := []Field{
		{Array: "products", Member: []string{"name"}},
		{Array: "products", Member: []string{"price"}},
		{Array: "products", Member: []string{"quantity"}},
	}
	m := NewMembers(fields, func(string) *Filter { return nil })
	m.arrays = [][]byte{[]byte(basket)}
	g := NewGroups(nil)
	b.SetBytes(int64(len(basket)))
	for b.Loop() {
		m.Row, m.json, m.values = m.Row[:0], m.json[:0], m.values[:0]
		m.add(&Worker{}, 0)
		for i := range m.Row {
			g.ofJSON(m.value(i, &fields[0]), nil)
			numberInJSON(m.value(i, &fields[1]), nil)
			numberInJSON(m.value(i, &fields[2]), nil)
		}
	}
}

func TestMembersOfAnArrayAreRead(t *testing.T) {
	array := []byte(` [ {"a" : 1, "b\"" : {"c": [1, {"x":"]"}], "d": "e\\"}} , "two,", -3.5e2 , null, [ ], {"b\"":{"d":true}} ] `)
	var members []string
	var nested []any
	eachMember(array[1:], func(member []byte) bool {
		members = append(members, string(member))
		nested = append(nested, fromJSON(memberOf(member, []string{`b"`, "d"})))
		return true
	})
	require.Equal(t, []string{`{"a" : 1, "b\"" : {"c": [1, {"x":"]"}], "d": "e\\"}}`, `"two,"`, "-3.5e2", "null", "[ ]", `{"b\"":{"d":true}}`}, members)
	require.Equal(t, []any{`e\`, nil, nil, nil, nil, true}, nested)
}

func TestShortNumbersAreExact(t *testing.T) {
	for _, str := range []string{"0", "-0", "12", "-0.3", "277.2", "99999999999999.9", "123456789012345", "0.00000000000001"} {
		v, ok := shortNumber([]byte(str))
		want, _ := strconv.ParseFloat(str, 64)
		require.True(t, ok, str)
		require.Equal(t, want+0, v, str)
	}
	for _, str := range []string{"", "-", "1e5", `"1"`, "null", "1234567890123456", "1.2.3"} {
		_, ok := shortNumber([]byte(str))
		require.False(t, ok, str)
	}
}
