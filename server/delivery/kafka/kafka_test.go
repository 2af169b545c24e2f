package kafka

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/avro"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestAddresses(t *testing.T) {
	a, err := ParseAddress("kafka://b1,b2:9093/shop-events?tls=true&user=spoor&mechanism=PLAIN")
	require.NoError(t, err)
	require.Equal(t, &Address{Brokers: []string{"b1:9092", "b2:9093"}, Topic: "shop-events", TLS: true, User: "spoor", Mechanism: "plain"}, a)
	for address, reason := range map[string]string{
		"https://b1/events":              "is like kafka://",
		"kafka://b1":                     "the topic",
		"kafka://b1/a/b":                 "the topic",
		"kafka:///events":                "is not a broker",
		"kafka://user:secret@b1/events":  "is not a broker",
		"kafka://b1/events?pass=x":       "unknown setting",
		"kafka://b1/events?mechanism=md": "unknown mechanism",
	} {
		_, err := ParseAddress(address)
		require.ErrorContains(t, err, reason, address)
	}
}

// fake starts a broker with a topic of three partitions.
func fake(t *testing.T) *Address {
	t.Helper()
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(3, "events"))
	require.NoError(t, err)
	t.Cleanup(cluster.Close)
	return &Address{Brokers: cluster.ListenAddrs(), Topic: "events"}
}

var dial = (&net.Dialer{}).DialContext

func page(from, to int) (records []Record) {
	for i := from; i < to; i++ {
		records = append(records, Record{Key: fmt.Appendf(nil, "u%d", i%7), Value: fmt.Appendf(nil, `{"eventId":"e%d"}`, i), Name: []byte("buy")})
	}
	return records
}

func TestATopicSaysWhereToGoOn(t *testing.T) {
	to := fake(t)
	ctx := t.Context()
	first, err := NewWriter(ctx, to, "", "spoor-1", dial)
	require.NoError(t, err)
	defer first.Close()
	positions, err := first.Positions(ctx)
	require.NoError(t, err)
	require.Empty(t, positions)
	require.NoError(t, first.Write(ctx, page(0, 50), "p1"))
	require.NoError(t, first.Write(ctx, page(50, 51), "p2"))

	second, err := NewWriter(ctx, to, "", "spoor-1", dial)
	require.NoError(t, err)
	defer second.Close()
	positions, err = second.Positions(ctx)
	require.NoError(t, err)
	require.Contains(t, positions, "p2")
	require.Error(t, first.Write(ctx, page(51, 60), "p3"), "only the latest writer can write")
	require.NoError(t, second.Write(ctx, page(51, 60), "p3"))

	offsets, err := FindOffsets(ctx, to, "", dial, true)
	require.NoError(t, err)
	require.Len(t, offsets, 3)
	reader, err := NewReader(to, "", dial, offsets)
	require.NoError(t, err)
	defer reader.Close()
	seen := map[string]int{}
	ids := map[string]bool{}
	for len(seen) < 60 {
		limited, cancel := context.WithTimeout(ctx, 20*time.Second)
		messages, next, err := reader.Read(limited, offsets)
		cancel()
		require.NoError(t, err)
		require.NotEmpty(t, messages, "%d events", len(seen))
		for _, m := range messages {
			seen[string(m.Value)]++
			ids[m.EventID("events")] = true
		}
		offsets = next
	}
	require.Len(t, ids, 60)
	for event, times := range seen {
		require.Equal(t, 1, times, event)
	}
}

// registry is a schema registry that gives each schema an ID.
func registry(t *testing.T) *httptest.Server {
	var mu sync.Mutex
	var schemas []json.RawMessage
	r := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		w.Header().Set("Content-Type", "application/vnd.schemaregistry.v1+json")
		var id int
		switch {
		case r.Method == http.MethodPost:
			schema, err := io.ReadAll(r.Body)
			assert.NoError(t, err)
			schemas = append(schemas, schema)
			_, _ = fmt.Fprintf(w, `{"id":%d,"version":1,"subject":"events-value"}`, len(schemas))
		case strings.HasSuffix(r.URL.Path, "/versions"):
			_, _ = fmt.Fprintf(w, `[{"subject":"events-value","version":%d}]`, len(schemas))
		case strings.HasPrefix(r.URL.Path, "/subjects/events-value/versions/"):
			_, _ = fmt.Fprintf(w, `{"id":%d,"version":1,"subject":"events-value","schema":""}`, len(schemas))
		default:
			_, err := fmt.Sscanf(r.URL.Path, "/schemas/ids/%d", &id)
			if !assert.NoError(t, err, r.URL.Path) || id > len(schemas) {
				w.WriteHeader(http.StatusNotFound)
				return
			}
			_, _ = w.Write(schemas[id-1])
		}
	}))
	t.Cleanup(r.Close)
	return r
}

func TestRecordsWithASchemaComeBackAsTheyWere(t *testing.T) {
	const event = `{"eventId":"e1","eventName":"buy","userId":"ann","timestamp":"2026-05-01T10:00:00Z","receivedAt":"2026-05-01T10:00:01Z","properties":{"price":9007199254740993,"to":{"city":"Köln"}},"context":{}}`
	registry := registry(t)
	for i, schema := range []string{Avro, Protobuf} {
		to := fake(t)
		to.Registry, to.Schema = registry.URL, schema
		w, err := NewWriter(t.Context(), to, "", "spoor-1", dial)
		require.NoError(t, err)
		defer w.Close()
		require.NoError(t, w.Write(t.Context(), []Record{{Key: []byte("ann"), Value: []byte(event), Name: []byte("buy")}}, "p1"))

		consumer, err := kgo.NewClient(kgo.SeedBrokers(to.Brokers...), kgo.ConsumeTopics("events"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
		require.NoError(t, err)
		defer consumer.Close()
		fetches := consumer.PollFetches(t.Context())
		require.Equal(t, 1, fetches.NumRecords())
		value := fetches.Records()[0].Value
		require.Equal(t, []byte{0, 0, 0, 0, byte(i + 1)}, value[:5], "the ID of the schema, as Confluent's clients expect it")

		d, err := NewDecoder(to, dial)
		require.NoError(t, err)
		decoded, err := d.JSON(t.Context(), value)
		require.NoError(t, err)
		var want, got map[string]any
		require.NoError(t, json.Unmarshal([]byte(event), &want))
		require.NoError(t, json.Unmarshal(decoded, &got), "%s", decoded)
		for name, member := range got {
			if member == nil { // an optional member of Avro
				delete(got, name)
			}
		}
		require.Equal(t, want, got, schema)
		require.Contains(t, string(decoded), "9007199254740993")

		if schema == Protobuf {
			_, err = d.JSON(t.Context(), value[:len(value)-1])
			require.ErrorContains(t, err, "does not match")
		}
		_, err = d.JSON(t.Context(), []byte{0, 0, 0, 0, 99, 1})
		require.ErrorIs(t, err, ErrRegistry)
	}
}

func TestOptionalPartsOfAvroMessagesAreNotWrapped(t *testing.T) {
	const schema = `{"type":"record","name":"Order","fields":[
		{"name":"properties","type":["null",{"type":"map","values":["null","string"]}]},
		{"name":"context","type":["null",{"type":"record","name":"Context","fields":[{"name":"ip","type":"string"}]}]},
		{"name":"timestamp","type":["null",{"type":"long","logicalType":"timestamp-millis"}]}]}`
	const event = `{"properties":{"plan":"pro"},"context":{"ip":"192.0.2.1"},"timestamp":"2026-05-01T10:00:00Z"}`
	registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(map[string]string{"schema": schema})
	}))
	defer registry.Close()
	var record map[string]any
	require.NoError(t, json.Unmarshal([]byte(event), &record))
	message, err := avro.MustParse(schema).AppendEncode([]byte{0, 0, 0, 0, 1}, record)
	require.NoError(t, err)

	d, err := NewDecoder(&Address{Registry: registry.URL}, dial)
	require.NoError(t, err)
	decoded, err := d.JSON(t.Context(), message)
	require.NoError(t, err)
	require.JSONEq(t, event, string(decoded))
}
