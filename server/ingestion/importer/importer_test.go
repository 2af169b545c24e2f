package importer

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
	"golang.org/x/text/encoding/charmap"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// store is a Destination that keeps events by eventId and rejects those without a person.
type store struct {
	mu      sync.Mutex
	events  map[string]string
	batches []int
	fail    func(batch int) error // the result of Send after the events are stored
	retries atomic.Int64
}

func (s *store) NewSender() (Sender, error) { return s, nil }
func (s *store) Retries() int64             { return s.retries.Load() }

// errLost is an answer that does not arrive. Like the HTTP client, Send repeats the batch then.
var errLost = errors.New("lost")

func (s *store) Send(ctx context.Context, lines [][]byte) (Stored, error) {
	result, err := s.store(lines)
	if errors.Is(err, errLost) {
		s.retries.Add(1)
		return s.Send(ctx, lines)
	}
	return result, errors.Join(err, ctx.Err())
}

func (s *store) store(lines [][]byte) (Stored, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var result Stored
	s.batches = append(s.batches, len(lines))
	for i, line := range lines {
		var e struct{ EventID, UserID string }
		if err := json.Unmarshal(line, &e); err != nil || e.UserID == "" || e.EventID == "" {
			result.Refused = append(result.Refused,
				Refused{Index: i, EventID: e.EventID, Code: "no_person", Message: "neither userId nor anonymousId"})
			continue
		}
		if _, ok := s.events[e.EventID]; ok {
			result.Duplicates++
			continue
		}
		s.events[e.EventID] = string(line)
		result.Accepted++
	}
	if s.fail != nil {
		return result, s.fail(len(s.batches))
	}
	return result, nil
}

func serve(t *testing.T) (*store, Destination) {
	t.Helper()
	s := &store{events: map[string]string{}}
	return s, s
}

func text(s string) Source { return Source{Name: "test.ndjson", In: strings.NewReader(s)} }

func numbered(n int) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, `{"eventId":"e%d","userId":"u"}`+"\n", i)
	}
	return b.String()
}

func TestAnImportStoresEveryEventOnceHoweverOftenItIsRepeated(t *testing.T) {
	s, c := serve(t)
	sum, err := New(c, Config{}).Run(t.Context(), []Source{text(numbered(2345))})
	require.NoError(t, err)
	require.EqualValues(t, 2345, sum.Accepted)
	require.EqualValues(t, 2345, sum.Events)
	require.Len(t, s.events, 2345)

	sum, err = New(c, Config{}).Run(t.Context(), []Source{text(numbered(2345))})
	require.NoError(t, err)
	require.EqualValues(t, 2345, sum.Duplicates)
	require.Len(t, s.events, 2345)
	for _, n := range s.batches {
		require.LessOrEqual(t, n, DefaultBatchLines)
	}
}

func TestAnAnswerThatGotLostCostsNothingButADuplicate(t *testing.T) {
	s, c := serve(t)
	s.fail = func(batch int) error { // stored, but the sender does not hear of it
		if batch%5 == 1 || batch%5 == 3 {
			return errLost
		}
		return nil
	}
	sum, err := New(c, Config{BatchLines: 10}).Run(t.Context(), []Source{text(numbered(300))})
	require.NoError(t, err)
	require.Len(t, s.events, 300)
	require.EqualValues(t, 300, sum.Accepted+sum.Duplicates)
	require.Positive(t, sum.Duplicates)
	require.Positive(t, sum.Retries)
}

func TestEveryKindOfFileIsReadByItsFirstBytes(t *testing.T) {
	plain := []byte(numbered(1000))
	var gz, gzTwo, zst bytes.Buffer
	pack := func(w io.WriteCloser, data []byte) {
		_, err := w.Write(data)
		require.NoError(t, err)
		require.NoError(t, w.Close())
	}
	pack(gzip.NewWriter(&gz), plain)
	half := bytes.LastIndexByte(plain[:len(plain)/2], '\n') + 1
	pack(gzip.NewWriter(&gzTwo), plain[:half])
	pack(gzip.NewWriter(&gzTwo), plain[half:])
	encoder, err := zstd.NewWriter(&zst)
	require.NoError(t, err)
	pack(encoder, plain)

	for name, data := range map[string][]byte{
		"plain": plain, "gzip": gz.Bytes(), "gzip of two members": gzTwo.Bytes(), "zstd": zst.Bytes(),
		"crlf and blank lines": bytes.ReplaceAll(plain, []byte("\n"), []byte("\r\n\r\n")),
		"no line end":          bytes.TrimSpace(plain),
		"byte order mark":      append([]byte("\ufeff"), plain...),
	} {
		t.Run(name, func(t *testing.T) {
			s, c := serve(t)
			path := filepath.Join(t.TempDir(), "events")
			require.NoError(t, os.WriteFile(path, data, 0o600))
			source, err := Open(path, nil)
			require.NoError(t, err)
			defer source.In.(io.Closer).Close()
			m := New(c, Config{})
			sum, err := m.Run(t.Context(), []Source{source})
			require.NoError(t, err)
			require.EqualValues(t, 1000, sum.Accepted)
			require.Len(t, s.events, 1000)
			require.EqualValues(t, len(data), sum.Bytes)
			require.Equal(t, source.Size, sum.Bytes)
			require.Equal(t, Progress{Bytes: sum.Bytes, Events: 1000}, m.Progress())
		})
	}
}

func TestAFileThatEndsInTheMiddleIsAnErrorThatNamesIt(t *testing.T) {
	var gz bytes.Buffer
	w := gzip.NewWriter(&gz)
	_, err := io.WriteString(w, numbered(5000))
	require.NoError(t, err)
	require.NoError(t, w.Close())
	_, c := serve(t)
	_, err = New(c, Config{}).Run(t.Context(), []Source{{Name: "cut.gz", In: bytes.NewReader(gz.Bytes()[:gz.Len()-20])}})
	require.ErrorContains(t, err, "cut.gz")
	require.ErrorIs(t, err, io.ErrUnexpectedEOF)
}

func TestARejectNamesItsFileAndLine(t *testing.T) {
	_, c := serve(t)
	var out bytes.Buffer
	first := "{\"eventId\":\"a\",\"userId\":\"u\"}\n\n{\"eventId\":\"b\"}\n"
	second := strings.Repeat("{\"eventId\":\"x\"}\n", 3)
	sum, err := New(c, Config{KeepRejects: 3, RejectsTo: &out}).Run(t.Context(), []Source{
		{Name: "one", In: strings.NewReader(first)}, {Name: "two", In: strings.NewReader(second)},
	})
	require.NoError(t, err)
	require.EqualValues(t, 4, sum.Rejected)
	require.Equal(t, 2, sum.Files)
	require.Len(t, sum.Rejects, 3)
	written := strings.Split(strings.TrimSpace(out.String()), "\n")
	require.Len(t, written, 4)
	require.Contains(t, out.String(), `{"file":"one","line":3,"eventId":"b","code":"no_person","message":"neither userId nor anonymousId","text":"{\"eventId\":\"b\"}"}`)
}

func TestRejectsComeInTheOrderOfTheFiles(t *testing.T) {
	_, c := serve(t)
	var sources []Source
	for _, name := range []string{"z", "y", "x"} {
		sources = append(sources, Source{Name: name, In: strings.NewReader("{}\n{}\n")})
	}
	sum, err := New(c, Config{KeepRejects: 10, BatchLines: 1}).Run(t.Context(), sources)
	require.NoError(t, err)
	var got []string
	for _, r := range sum.Rejects {
		got = append(got, fmt.Sprint(r.File, r.Line))
	}
	require.Equal(t, []string{"z1", "z2", "y1", "y2", "x1", "x2"}, got)
}

func TestALineBeyondTheBoundIsPassedOver(t *testing.T) {
	s, c := serve(t)
	long := `{"eventId":"long","userId":"` + strings.Repeat("x", MaxLineBytes) + `"}`
	sum, err := New(c, Config{KeepRejects: 5}).Run(t.Context(), []Source{text(numbered(2) + long + "\n" + `{"eventId":"after","userId":"u"}`)})
	require.NoError(t, err)
	require.EqualValues(t, 3, sum.Accepted)
	require.Contains(t, s.events, "after")
	require.Len(t, sum.Rejects, 1)
	require.Equal(t, "line_too_long", sum.Rejects[0].Code)
	require.EqualValues(t, 3, sum.Rejects[0].Line)
}

func TestManyEmptyFilesAreNoBurden(t *testing.T) {
	_, c := serve(t)
	sources := make([]Source, 100)
	for i := range sources {
		sources[i] = text("\n\n")
	}
	sum, err := New(c, Config{}).Run(t.Context(), sources)
	require.NoError(t, err)
	require.Equal(t, 100, sum.Files)
	require.Zero(t, sum.Events)
}

func TestAnArrayIsReadLikeLines(t *testing.T) {
	lines := `{"userId":"u","n":1}` + "\n" + `{"userId":"u","n":[1,{"a":"] }"}]}`
	for name, document := range map[string]string{
		"one line": `[{"userId":"u","n":1},{"userId":"u","n":[1,{"a":"] }"}]}]`,
		"pretty":   " [\n  {\n    \"userId\": \"u\",\n    \"n\": 1\n  },\n  {\n \"userId\": \"u\", \"n\": [1, {\"a\": \"] }\"}]\n }\n]\n",
		"objects":  "{\n  \"userId\": \"u\",\n  \"n\": 1\n}\n{\n  \"userId\": \"u\",\n  \"n\": [1, {\"a\": \"] }\"}]\n}\n",
	} {
		s, c := serve(t)
		sum, err := New(c, Config{}).Run(t.Context(), []Source{text(lines)})
		require.NoError(t, err)
		require.EqualValues(t, 2, sum.Accepted)
		sum, err = New(c, Config{}).Run(t.Context(), []Source{text(document)})
		require.NoError(t, err)
		require.EqualValues(t, 2, sum.Duplicates, "%s: %v %v", name, sum, s.events)
	}
}

func TestABadRecordEndsNothing(t *testing.T) {
	good := func(id string) string { return `{"eventId":"` + id + `","userId":"u","eventName":"e"}` }
	mapping := func() *Mapping {
		m, err := ReadMapping([]byte("{eventId: eventId, eventName: eventName, userId: userId, timestamp: at, properties: p}"))
		require.NoError(t, err)
		return m
	}
	for name, c := range map[string]struct {
		conversion Conversion
		in         string
		rejects    []string // place, code and message
	}{
		"lines":         {Conversion{}, good("a") + "\n{\"eventId\":\n" + good("b") + "\nnonsense\n" + good("c"), []string{"f:2 no_person", "f:4 no_person"}},
		"array":         {Conversion{}, "[" + good("a") + ",{nonsense}," + good("b") + "," + good("c") + "]", []string{"f, record 2 no_person"}},
		"array, quote":  {Conversion{}, "[" + good("a") + ",\n{\"x\":\"open},\n" + good("b") + ",\n" + good("c") + "]", []string{"f, record 2 invalid_json"}},
		"mapped lines":  {Conversion{Mapping: mapping()}, good("a") + "\nnonsense\n" + good("b") + "\n" + `{"eventId":"x","userId":"u","at":"yesterday"}` + "\n" + `{"eventId":"x","userId":"u","p":"{"}` + "\n" + good("c"), []string{"f:2 invalid_value", "f:4 invalid_value", "f:5 invalid_value"}},
		"csv":           {Conversion{Format: CSV, Mapping: mapping()}, "eventId,userId,at\na,u,\nx,u\nb,u,\ny,u,yesterday\nc,u,\n", []string{"f:3 invalid_csv", "f:5 invalid_value"}},
		"csv, quote":    {Conversion{Format: CSV, Mapping: mapping()}, "eventId,userId,at\na,u,\nx,\"u,\nb,u,\nc,u,\n", []string{"f:3 invalid_csv"}},
		"csv, quotes":   {Conversion{Format: CSV, Mapping: mapping()}, "eventId,userId,at\n\"a\",u,\nx,\"u,\n\"b\",\"u\",\n\"c\",u,\n", []string{"f:3 invalid_csv"}},
		"csv, too long": {Conversion{Format: CSV, Mapping: mapping()}, "eventId,userId,at\na,u,\nx," + strings.Repeat("u", 2*MaxLineBytes) + ",\nb,u,\nc,u,", []string{"f:3 line_too_long"}},
	} {
		t.Run(name, func(t *testing.T) {
			s, client := serve(t)
			var written bytes.Buffer
			sum, err := New(client, Config{KeepRejects: 10, RejectsTo: &written}).Run(t.Context(),
				[]Source{{Name: "f", In: strings.NewReader(c.in), Conversion: c.conversion}})
			require.NoError(t, err)
			var got []string
			for _, r := range sum.Rejects {
				got = append(got, r.Place()+" "+r.Code)
				require.NotEmpty(t, r.Message)
			}
			require.Equal(t, c.rejects, got, "%v", sum.Rejects)
			require.EqualValues(t, 3, sum.Accepted)
			require.Equal(t, sum.Events, sum.Accepted+sum.Rejected)
			require.Contains(t, s.events, "c")
			require.Equal(t, len(c.rejects), strings.Count(written.String(), "\n"))
		})
	}
}

func TestIdsDoNotDependOnTheMapping(t *testing.T) {
	for _, c := range []struct {
		format Format
		in     string
	}{
		{CSV, "who,what,price\nu,a,1\nu,b,2\nu,b,2\n"},
		{NDJSON, `{"who":"u","what":"a"}` + "\n" + `{"who":"u","what":"b"}` + "\n" + `{"who":"u","what":"b"}`},
	} {
		s, client := serve(t)
		for i, text := range []string{
			"{eventName: wat, userId: who, skip: {what: [a]}}", "{eventName: what, userId: who}",
			`{eventName: what, userId: who, properties: "*", types: {price: text}}`,
		} {
			m, err := ReadMapping([]byte(text))
			require.NoError(t, err)
			sum, err := New(client, Config{}).Run(t.Context(),
				[]Source{{Name: "f", In: strings.NewReader(c.in), Conversion: Conversion{Format: c.format, Mapping: m}}})
			require.NoError(t, err)
			require.EqualValues(t, []int{2, 1, 0}[i], sum.Accepted)
			require.EqualValues(t, []int{1, 0, 0}[i], sum.Skipped)
		}
		require.Len(t, s.events, 3)

		m, err := ReadMapping([]byte("{eventName: what, userId: who, revision: 2}"))
		require.NoError(t, err)
		for _, accepted := range []int{3, 0} {
			sum, err := New(client, Config{}).Run(t.Context(), []Source{{In: strings.NewReader(c.in), Conversion: m.Conversion(c.format)}})
			require.NoError(t, err)
			require.EqualValues(t, accepted, sum.Accepted)
		}
	}
	m, err := ReadMapping([]byte("{eventId: id, eventName: what, userId: who, revision: 2}"))
	require.NoError(t, err)
	event, _, err := m.Append(nil, []byte(`{"id":7,"what":"a","who":"u"}`))
	require.NoError(t, err)
	require.Equal(t, `{"eventId":"7.2","userId":"u","eventName":"a"}`, string(event))
}

func TestWhatWasReadBeforeADamageIsStored(t *testing.T) {
	var gz bytes.Buffer
	w := gzip.NewWriter(&gz)
	_, err := io.WriteString(w, numbered(50_000))
	require.NoError(t, err)
	require.NoError(t, w.Close())
	s, c := serve(t)
	sum, err := New(c, Config{}).Run(t.Context(), []Source{{Name: "cut.gz", In: bytes.NewReader(gz.Bytes()[:gz.Len()-2000])}})
	require.ErrorContains(t, err, "read cut.gz after line ")
	require.Greater(t, sum.Accepted, int64(30_000))
	require.Equal(t, sum.Events, sum.Accepted)
	require.Len(t, s.events, int(sum.Accepted))
}

func TestAnErrorOfOneSenderEndsTheImport(t *testing.T) {
	s, c := serve(t)
	errRevoked := errors.New("the key was revoked")
	s.fail = func(batch int) error {
		if batch == 3 {
			return errRevoked
		}
		return nil
	}
	_, err := New(c, Config{BatchLines: 1}).Run(t.Context(), []Source{text(numbered(10_000))})
	require.ErrorIs(t, err, errRevoked)
	require.ErrorContains(t, err, "test.ndjson, lines ")
}

func TestACanceledImportSaysWhatItDid(t *testing.T) {
	s, c := serve(t)
	ctx, cancel := context.WithCancel(t.Context())
	s.fail = func(batch int) error {
		if batch == 3 {
			cancel()
		}
		return nil
	}
	sum, err := New(c, Config{BatchLines: 10, Connections: 1}).Run(ctx, []Source{text(numbered(10_000))})
	require.ErrorIs(t, err, context.Canceled)
	require.GreaterOrEqual(t, sum.Accepted, int64(20))
	require.Less(t, sum.Accepted, int64(10_000))
}

func TestAFullDiskUnderTheRejectsEndsTheImport(t *testing.T) {
	_, c := serve(t)
	_, err := New(c, Config{RejectsTo: brokenWriter{}}).Run(t.Context(), []Source{text("{}\n")})
	require.ErrorIs(t, err, errBroken)
}

var errBroken = errors.New("broken")

type brokenWriter struct{}

func (brokenWriter) Write([]byte) (int, error) { return 0, errBroken }

func TestOpenRefusesWhatIsNoFile(t *testing.T) {
	_, err := Open(t.TempDir(), nil)
	require.ErrorContains(t, err, "is a directory")
	_, err = Open(filepath.Join(t.TempDir(), "none"), nil)
	require.ErrorIs(t, err, os.ErrNotExist)
	s, err := Open("-", strings.NewReader("x"))
	require.NoError(t, err)
	require.Zero(t, s.Size)
}

func TestACorrectionOfTheFirstRecordWouldStoreAllEventsAgain(t *testing.T) {
	_, c := serve(t)
	for text, warned := range map[string]bool{
		`{"eventName":"a"}` + "\n" + `{"userId":"u"}`:               true,
		"\n[1]\n" + `{"userId":"u"}`:                                true,
		`{"userId":"u"}` + "\n" + `{"eventName":"a"}`:               false,
		`{"eventName":"a"}` + "\n" + `{"eventId":"1","userId":"u"}`: false,
	} {
		sum, err := New(c, Config{}).Run(t.Context(), []Source{{Name: "x", In: strings.NewReader(text)}})
		require.NoError(t, err)
		require.Equal(t, warned, strings.Contains(strings.Join(sum.Warnings, ""), "x: the first record was rejected"), text)
	}
}

func TestACorrectedEncodingStoresNoEventAgain(t *testing.T) {
	s, c := serve(t)
	text, err := charmap.Windows1251.NewEncoder().String("event,user,city\nпокупка,ю,Москва\nпокупка,я,Омск\n")
	require.NoError(t, err)
	for _, settings := range []string{"", "encoding: windows-1251"} {
		m, err := ReadMapping([]byte("{eventName: event, userId: user, " + settings + "}"))
		require.NoError(t, err)
		sum, err := New(c, Config{}).Run(t.Context(), []Source{{In: strings.NewReader(text), Conversion: m.Conversion(CSV)}})
		require.NoError(t, err)
		require.Equal(t, int64(2), sum.Accepted+sum.Duplicates)
	}
	require.Len(t, s.events, 2)
}

func TestAListInsteadOfAnEventIsRejected(t *testing.T) {
	s, c := serve(t)
	for _, text := range []string{
		`[{"eventName":"a","userId":"u"},[1,2],{"eventName":"b","userId":"u"}]`,
		`{"eventName":"x","userId":"u"}` + "\n" + `[{"eventName":"y","userId":"u"},{"eventName":"z","userId":"u"}]` + "\n" + `{"eventName":"y","userId":"u"}`,
	} {
		s.events = map[string]string{}
		sum, err := New(c, Config{BatchLines: 1, KeepRejects: 9}).Run(t.Context(), []Source{{In: strings.NewReader(text)}})
		require.NoError(t, err)
		require.Equal(t, int64(2), sum.Accepted, "%+v", sum)
		require.Equal(t, "not_an_object", sum.Rejects[0].Code, "the server would read a list as a batch")
	}
}

func TestThePreviewRepairsLikeTheServer(t *testing.T) {
	text := `{"eventName":"a","userId":"u","timestamp":"2569-12-01T00:00:00Z","properties":{"x":NaN,"y":"\ud83d"}}` + "\n" +
		`{"eventName":"a","userId":"undefined","anonymousId":"d"}`
	p, err := NewPreview(Source{In: strings.NewReader(text)}, 9)
	require.NoError(t, err)
	require.Zero(t, p.Rejected, "%+v", p.Rejects)
	require.Contains(t, string(p.Events[1].Event), `"ignoredId":"undefined"`)
}

func TestRecordsOfOtherProductsAreRejectedWithTheirReason(t *testing.T) {
	_, c := serve(t)
	for text, want := range map[string]string{
		`{"a": `: "malformed_json", `{"event":"x","distinct_id":""}`: "missing_person", `[1]`: "not_an_object",
	} {
		sum, err := New(c, Config{KeepRejects: 9}).Run(t.Context(), []Source{{
			In: strings.NewReader(text + "\n"), Conversion: Conversion{Format: NDJSON, Mapping: Known["posthog"]},
		}})
		require.NoError(t, err)
		require.Len(t, sum.Rejects, 1)
		require.Equal(t, want, sum.Rejects[0].Code)
		require.NotContains(t, sum.Rejects[0].Message, "nothing was stored")
	}
}
