package event

import (
	"strings"
	"testing"

	"github.com/go-json-experiment/json/jsontext"
	"github.com/stretchr/testify/require"
)

func repairing() *Decoder {
	limits := DefaultLimits()
	limits.Repair = true
	return NewDecoder(limits)
}

func TestOddValuesAreStoredAndMarked(t *testing.T) {
	deep := strings.Repeat("[", 70) + strings.Repeat("]", 70)
	digits := strings.Repeat("7", 400)
	for _, c := range []struct{ sent, stored, repairs string }{
		{`"a":NaN,"b":[Infinity,-Infinity],"c":{"d":nan}`, `"a":"NaN","b":["Infinity","-Infinity"],"c":{"d":"nan"}`, "not_a_number"},
		{`"a":"\ud83d"`, `"a":"�"`, "invalid_utf8"},
		{`"a":"x\ude00y","b":"\ud83d\ude00"`, `"a":"x�y","b":"😀"`, "invalid_utf8"},
		{"\"a\":\"hi \xf0\x9f\x98\"", `"a":"hi �"`, "invalid_utf8"},
		{"\"a\":\"\xf0\x9f\x98 hi\"", `"a":"� hi"`, "invalid_utf8"},
		{"\"a\":\"K\xe4se f\xfcr Andr\xe9\"", `"a":"Käse für André"`, "invalid_utf8"},
		{"\"a\":\"schön K\xe4se\"", `"a":"schön K�se"`, "invalid_utf8"},
		{"\"Stra\xdfe\":1", `"Straße":1`, "invalid_utf8"},
		{"\"a\":\"x\x00y\tz\"", `"a":"x\u0000y\tz"`, "control_character"},
		{`"a":` + digits, `"a":"` + digits + `"`, "number_out_of_range"},
		{`"a":[-1e400]`, `"a":["-1e400"]`, "number_out_of_range"},
		{`"a":0.` + strings.Repeat("0", 2000), `"a":"0.` + strings.Repeat("0", 2000) + `"`, "number_out_of_range"},
		{`"a":1,"b":2,"a":{"c":1,"c":[3]},"d":{"e":1,"e":2}`, `"b":2,"a":{"c":[3]},"d":{"e":2}`, "duplicate_key"},
		{`"a":` + deep, `"a":` + strings.Repeat("[", 62) + `"[[[[[[[[]]]]]]]]"` + strings.Repeat("]", 62), "too_deep"},
	} {
		d := repairing()
		got := roundTrip(t, d, with(`"properties":{`+c.sent+`}`))
		want := with(`"properties":{` + c.stored + `},"context":{"spoor":{"repaired":["` + c.repairs + `"]}}`)
		sameJSON(t, want, got)
	}
}

func TestOddTimestamps(t *testing.T) {
	for sent, want := range map[string]string{
		`"٢٠٢٦-٠٥-٠١T١٠:٢٠:٣٠Z"`:      `"2026-05-01T10:20:30Z"`,
		`"۲۰۲۶-۰۵-۰۱T۱۰:۲۰:۳۰+03:30"`: `"2026-05-01T10:20:30+03:30"`,
		`"२०२६-०५-०१T१०:२०:३०.५Z"`:    `"2026-05-01T10:20:30.5Z"`,
		`"๒๕๖๙-๐๕-๐๑T๑๐:๒๐:๓๐Z"`:      `"2026-05-01T10:20:30Z"`,
		`"2569-05-01T10:20:30Z"`:      `"2026-05-01T10:20:30Z"`,
		`"2567-02-29T10:20:30Z"`:      `"2024-02-29T10:20:30Z"`,
		`"١٧٧٧٦٣٠٨٣٠٤٥٦"`:             `1777630830456`,
	} {
		got := roundTrip(t, repairing(), with(`"timestamp":`+sent))
		sameJSON(t, with(`"timestamp":`+want+`,"context":{"spoor":{"repaired":["bad_timestamp"]}}`), got)
	}
}

func TestATimeThatStandsForNoneBecomesTheTimeOfReceipt(t *testing.T) {
	for sent, kept := range map[string]string{
		`"0001-01-01T00:00:00Z"`: `,"sentTimestamp":"0001-01-01T00:00:00Z"`, `"0000-00-00 00:00:00"`: `,"sentTimestamp":"0000-00-00 00:00:00"`,
		`null`: ``, `""`: ``, `NaN`: `,"sentTimestamp":"NaN"`,
	} {
		d := repairing()
		got := roundTrip(t, d, with(`"timestamp":`+sent))
		repairs := `"bad_timestamp"`
		if sent == "NaN" {
			repairs = `"not_a_number","bad_timestamp"`
		}
		sameJSON(t, with(`"context":{"spoor":{"repaired":[`+repairs+`]`+kept+`}}`), got)
	}
}

func TestAnUnreadableTimeMakesADeadLetter(t *testing.T) {
	for _, sent := range []string{`"yesterday"`, `"9999-12-31T00:00:00Z"`, `"1405-02-11T10:20:30Z"`, `true`, `{"a":1}`, `"2026-05-01 10:20"`} {
		d := repairing()
		_, rej := d.Add([]byte(with(`"properties":{"a":1},"timestamp":`+sent)), "", noID)
		require.NotNil(t, rej, sent)
		require.Equal(t, CodeBadTimestamp, rej.Code)
		require.NotNil(t, d.DeadLetter(), sent)
		require.Contains(t, string(d.DeadLetter().Event), `"sentTimestamp":"`)
		require.Zero(t, d.Rows())
	}
}

func TestIDsStayDifferentWhenTheyAreRepaired(t *testing.T) {
	d := repairing()
	_, err := collect(d, `{"eventId":"a\ud83d","eventName":"t","userId":"u"}`+"\n"+`{"eventId":"a\ud83e","eventName":"t","userId":"u"}`+"\n"+
		"{\"eventId\":\"a\xf0\x9f\x98\",\"eventName\":\"t\",\"userId\":\"J\xfcrgen\"}")
	require.NoError(t, err)
	require.Equal(t, `a\ud83d`, string(d.EventID(nil, 0)))
	require.Equal(t, `a\ud83e`, string(d.EventID(nil, 1)))
	require.Equal(t, `a\xf0\x9f\x98`, string(d.EventID(nil, 2)))
	require.Contains(t, string(AppendJSON(nil, RowOf(d.Seal(0), 2))), "Jürgen")
}

func TestOneOddEventDoesNotRejectItsBatch(t *testing.T) {
	odd := with(`"properties":{"x":NaN,"y":"` + "a\tb" + `"}`)
	for _, body := range []string{"[" + good + ", " + odd + " ," + good + "]", `{"batch":[` + good + `,` + odd + `,` + good + `],"x":1}`, good + "\n" + odd + "\n" + good} {
		items, err := collect(repairing(), body)
		require.NoError(t, err)
		require.Equal(t, []string{"ok", "ok", "ok"}, codesOf(items))
		require.Equal(t, RepairedNaN|RepairedControl, items[1].Repairs)
		require.Zero(t, items[2].Repairs)
	}
	_, err := collect(repairing(), "["+good+`,{"eventName":"t",userId:"u"}]`)
	require.Error(t, err, "the structure is in doubt")
}

func TestIdentifyCallsAreRepaired(t *testing.T) {
	d := repairing()
	call, rej := d.Identify([]byte(`{"userId":"u","traits":{"score":NaN},"timestamp":"0001-01-01T00:00:00Z"}`))
	require.Nil(t, rej)
	require.Equal(t, "NaN", string(call.Traits[0].Text))
	require.False(t, call.HasTime)
}

// What a repair gives is valid, and what was valid stays as it was.
func FuzzRepair(f *testing.F) {
	for _, s := range []string{good, bad, `{"a":1,"a":[NaN,{"b":"\ud800"}],}`, "{\"timestamp\":\"\xff\",\"timestamp\":null}", `{"a":{},"timestamp":""}`, `{"userId":"\udc00","x":1e999}`} {
		f.Add([]byte(s))
	}
	limits := DefaultLimits()
	limits.Depth = 5
	f.Fuzz(func(t *testing.T, data []byte) {
		if len(data) == 0 || data[0] != '{' {
			return
		}
		r := repairer{limits: &limits, in: data}
		end := r.object(0, 1)
		valid := jsontext.Value(data).IsValid()
		if end < 0 {
			require.False(t, valid, "%q", data)
			return
		}
		require.True(t, jsontext.Value(r.out).IsValid(), "%q gave %q", data[:end], r.out)
		if r.kinds == 0 && !r.badTime && len(strings.TrimSpace(string(data[end:]))) == 0 {
			require.True(t, valid, "%q", data)
		}
	})
}
