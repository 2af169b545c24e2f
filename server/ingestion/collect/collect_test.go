package collect_test

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"spoor/internal/testenv"
	"spoor/server"
	"spoor/server/ingestion/collect"
	"spoor/server/ingestion/collect/collecttest"
	"spoor/server/ingestion/compat"
	"spoor/server/ingestion/compat/posthog"
	"spoor/server/ingestion/compat/segment"
	"spoor/server/node"
)

const maxWait = 30 * time.Second

// runs starts a program and returns its URL. It ends with the test.
func runs(t *testing.T, start func(ctx context.Context, ready func(url string)) error) (url string, stop func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	ready := make(chan string, 1)
	ended := make(chan error, 1)
	go func() { ended <- start(ctx, func(url string) { ready <- url }) }()
	stopped := false
	stop = func() {
		if !stopped {
			stopped = true
			cancel()
			require.NoError(t, <-ended)
		}
	}
	t.Cleanup(stop)
	select {
	case url = <-ready:
	case err := <-ended:
		stopped = true
		t.Fatalf("it ended before it was ready: %v", err)
	}
	return url, stop
}

func endpoints(t *testing.T) *compat.Mounted {
	m, ok := compat.Mount(nil, segment.Segment{}, posthog.PostHog{})
	require.True(t, ok)
	return m
}

func startServer(t *testing.T) (url string) {
	cfg := node.Config{
		ID: "n1", DataDir: filepath.Join(t.TempDir(), "data"), Listen: "127.0.0.1:0", MemoryBytes: 32 << 20, FlushRows: 1000,
		HTTP: server.Options{Compat: endpoints(t)}, OnFatal: func(err error) { t.Error(err) },
	}
	cfg.HTTP.Notify.AllowPrivate = true
	url, _ = runs(t, func(ctx context.Context, ready func(string)) error {
		cfg.OnReady = ready
		n, err := node.Open(ctx, cfg)
		if err != nil {
			return err
		}
		if err := n.Run(ctx); err != nil {
			return err
		}
		return n.Close()
	})
	return url
}

func configOf(t *testing.T, serverURL string, brokers []string) collect.Config {
	return collect.Config{
		To: "kafka://" + strings.Join(brokers, ",") + "/events", Server: serverURL, DataDir: filepath.Join(t.TempDir(), "collector"),
		BufferBytes: collect.MinBufferBytes, Listen: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler),
		HTTP: server.Options{Compat: endpoints(t)}, OnFatal: func(err error) { t.Error(err) },
	}
}

func startCollector(t *testing.T, cfg collect.Config) (url string, stop func()) {
	url, stop = runs(t, func(ctx context.Context, ready func(string)) error {
		cfg.OnReady = ready
		return collect.Run(ctx, cfg)
	})
	require.Eventually(t, func() bool { return request(t, "GET", url+"/readyz", "").status == http.StatusOK }, maxWait, 5*time.Millisecond)
	return url, stop
}

func startKafka(t *testing.T, options ...kfake.Opt) *kfake.Cluster {
	cluster, err := kfake.NewCluster(append([]kfake.Opt{kfake.NumBrokers(1), kfake.SeedTopics(3, "events")}, options...)...)
	require.NoError(t, err)
	t.Cleanup(cluster.Close)
	return cluster
}

type reply struct {
	status int
	body   string
	header http.Header
}

func request(t *testing.T, method, url, body string, header ...string) reply {
	t.Helper()
	r, err := http.NewRequestWithContext(context.Background(), method, url, strings.NewReader(body))
	require.NoError(t, err)
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	response, err := http.DefaultClient.Do(r)
	require.NoError(t, err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	return reply{response.StatusCode, string(text), response.Header}
}

// post sends a request that must succeed.
func post(t *testing.T, url, body string) string {
	t.Helper()
	r := request(t, "POST", url, body)
	require.Equal(t, http.StatusOK, r.status, "%s: %s", url, r.body)
	return r.body
}

func readTopic(t *testing.T, serverURL string, brokers []string) {
	r := request(t, "PUT", serverURL+"/api/topics/web", `{"url":"kafka://`+strings.Join(brokers, ",")+`/events","fromStart":true}`)
	require.Equal(t, http.StatusOK, r.status, r.body)
}

func TestTheServerKnowsTheSameAsWithDirectSending(t *testing.T) {
	direct, consumer := startServer(t), startServer(t)
	kafka := startKafka(t)
	readTopic(t, consumer, kafka.ListenAddrs())
	a, _ := startCollector(t, configOf(t, consumer, kafka.ListenAddrs()))
	b, _ := startCollector(t, configOf(t, consumer, kafka.ListenAddrs()))

	random := rand.New(rand.NewPCG(1, testenv.Seed(t)))
	for _, r := range collecttest.Traffic(random, 600) {
		post(t, direct+r.Path, r.Body)
		post(t, []string{a, b}[random.IntN(2)]+r.Path, r.Body)
	}
	collecttest.RequireSameKnowledge(t, direct, consumer, maxWait)
}

func TestNothingIsLostWhileKafkaIsAway(t *testing.T) {
	url := startServer(t)
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	port := ln.Addr().(*net.TCPAddr).Port
	require.NoError(t, ln.Close())
	cfg := configOf(t, url, []string{fmt.Sprintf("127.0.0.1:%d", port)})

	collector, stop := startCollector(t, cfg)
	for i := range 20 {
		post(t, collector+"/api/events", fmt.Sprintf(`{"eventId":"e%d","eventName":"away","userId":"u1"}`, i))
	}
	stop() // the buffer outlives the process
	collector, _ = startCollector(t, cfg)
	post(t, collector+"/api/identify", `{"userId":"u1","traits":{"plan":"pro"}}`)

	kafka := startKafka(t, kfake.Ports(port))
	readTopic(t, url, kafka.ListenAddrs())
	require.Eventually(t, func() bool {
		return strings.Contains(post(t, url+"/api/query", "top eventName of any"), `"count":20`) &&
			strings.Contains(request(t, "GET", url+"/api/users/u1", "").body, `"plan":"pro"`)
	}, maxWait, 50*time.Millisecond)
}

func TestAFullBufferRefusesEventsInsteadOfLosingThem(t *testing.T) {
	url := startServer(t)
	cfg := configOf(t, url, []string{"127.0.0.1:1"})
	collector, _ := startCollector(t, cfg)
	text := strings.Repeat("x", 60_000)
	accepted := 0
	var refused reply
	for refused.status == 0 {
		var lines []string
		for range 200 {
			lines = append(lines, fmt.Sprintf(`{"eventName":"big","userId":"u1","properties":{"text":%q}}`, text))
		}
		r := request(t, "POST", collector+"/api/events/batch", strings.Join(lines, "\n"))
		if r.status != http.StatusOK {
			refused = r
			continue
		}
		accepted += 200
		require.Less(t, accepted*len(text), 2*collect.MinBufferBytes, "the buffer has no bound")
	}
	require.Equal(t, http.StatusServiceUnavailable, refused.status, refused.body)
	require.Equal(t, "10", refused.header.Get("Retry-After"))
	require.Contains(t, refused.body, "until Kafka takes them again")
	require.Positive(t, accepted)
}

func TestACollectorHasTheRulesOfItsServer(t *testing.T) {
	url := startServer(t)
	kafka := startKafka(t)
	readTopic(t, url, kafka.ListenAddrs())
	cfg := configOf(t, url, kafka.ListenAddrs())
	require.Equal(t, http.StatusOK, request(t, "PUT", url+"/api/schemas/buy?mode=enforce", `{"required":["price"],"properties":{"price":{"type":"number"},"email":{"type":"string","pattern":"@"}}}`).status)
	admin := keyOf(t, post(t, url+"/api/keys", `{"kind":"admin","name":"ops"}`))
	auth := []string{"Authorization", "Bearer " + admin}
	cfg.Key = keyOf(t, request(t, "POST", url+"/api/keys", `{"kind":"collect"}`, auth...).body)
	web := keyOf(t, request(t, "POST", url+"/api/keys", `{"kind":"write","source":"web"}`, auth...).body)
	var verifying struct {
		Key    string
		Secret string `json:"identity_secret"`
	}
	require.NoError(t, json.Unmarshal([]byte(request(t, "POST", url+"/api/keys", `{"kind":"write","source":"app","verify_identity":true}`, auth...).body), &verifying))

	collector, stop := startCollector(t, cfg)
	send := func(key, body string) reply {
		return request(t, "POST", collector+"/api/events", body, "Authorization", "Bearer "+key)
	}
	require.Equal(t, http.StatusUnauthorized, send("spoor_w_unknown", `{"eventName":"buy","userId":"u1"}`).status)
	require.Equal(t, http.StatusForbidden, send(cfg.Key, `{"eventName":"buy","userId":"u1"}`).status)
	refused := send(web, `{"eventId":"e1","eventName":"buy","userId":"u1"}`)
	require.Equal(t, http.StatusBadRequest, refused.status)
	require.Contains(t, refused.body, "schema_violation")
	require.Equal(t, http.StatusOK, send(web, `{"eventId":"e2","eventName":"buy","userId":"u1","properties":{"price":3,"email":"ann@shop.example"}}`).status)

	ask := func(path string) string { return request(t, "GET", url+path, "", auth...).body }
	require.Eventually(t, func() bool {
		return strings.Contains(ask("/api/dlq"), `"eventId":"e1"`) && strings.Contains(ask("/api/dlq"), `"source":"web"`)
	}, maxWait, 50*time.Millisecond, "dead letters")
	require.Eventually(t, func() bool {
		r := request(t, "POST", url+"/api/events/export", `{"where":"eventName = \"buy\""}`, auth...)
		return strings.Contains(r.body, `"email":"[personal]"`) && strings.Contains(r.body, `"source":"web"`)
	}, maxWait, 50*time.Millisecond, "the event is stored as the collector has redacted it, though [personal] is not an address")

	mac := hmac.New(sha256.New, []byte(verifying.Secret))
	mac.Write([]byte("u2"))
	require.Contains(t, send(verifying.Key, `{"eventName":"view","userId":"u2"}`).body, "unverified_user")
	require.Equal(t, http.StatusOK, send(verifying.Key, fmt.Sprintf(`{"eventName":"view","userId":"u2.%x"}`, mac.Sum(nil))).status)
	require.Eventually(t, func() bool {
		return strings.Contains(request(t, "POST", url+"/api/events/export", `{}`, auth...).body, `"userId":"u2"`)
	}, maxWait, 50*time.Millisecond, "the collector removes the signature")

	stop()
	cfg.Server = "http://127.0.0.1:1" // the collector starts without its server
	collector, _ = startCollector(t, cfg)
	require.Equal(t, http.StatusOK, send(web, `{"eventName":"buy","userId":"u1","properties":{"price":3}}`).status)
	require.Equal(t, http.StatusUnauthorized, send("spoor_w_unknown", `{"eventName":"buy","userId":"u1"}`).status)
}

func TestACollectorLetsTheServerEvaluateFlags(t *testing.T) {
	url := startServer(t)
	require.Equal(t, http.StatusOK, request(t, "PUT", url+"/api/flags/vip", `{"rules":[{"where":"plan = \"pro\""}]}`).status)
	collector, _ := startCollector(t, configOf(t, url, startKafka(t).ListenAddrs()))
	for plan, value := range map[string]string{"pro": "true", "free": "false"} {
		require.Contains(t, post(t, collector+"/ofrep/v1/evaluate/flags/vip", `{"context":{"targetingKey":"u1","plan":"`+plan+`"}}`), `"value":`+value)
		of := post(t, collector+"/posthog/flags?v=2", `{"token":"x","distinct_id":"u1","person_properties":{"plan":"`+plan+`"}}`)
		require.Contains(t, of, `"enabled":`+value)
	}
	require.Equal(t, http.StatusNotFound, request(t, "GET", collector+"/api/queries", "").status, "the rest of the API is at the server")
}

func keyOf(t *testing.T, response string) string {
	var made struct{ Key string }
	require.NoError(t, json.Unmarshal([]byte(response), &made), response)
	require.NotEmpty(t, made.Key, response)
	return made.Key
}

// large returns an event of about a size, with texts of a filler.
func large(id string, bytes int, filler string) string {
	text := strings.Repeat(filler, bytes/20/len(filler))
	properties := `"n":1`
	for i := range 20 {
		properties += fmt.Sprintf(`,"text%d":"%s"`, i, text)
	}
	return fmt.Sprintf(`{"eventId":%q,"eventName":"large","userId":"u1","properties":{%s}}`, id, properties)
}

// awaitEvents waits until a server has exactly the large events with some IDs.
func awaitEvents(t *testing.T, serverURL string, ids ...string) {
	t.Helper()
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		var got struct{ Events []struct{ EventID string } }
		require.NoError(c, json.Unmarshal([]byte(request(t, "POST", serverURL+"/api/query", "events of any").body), &got))
		var found []string
		for _, e := range got.Events {
			found = append(found, e.EventID)
		}
		require.ElementsMatch(c, ids, found)
	}, maxWait, 50*time.Millisecond)
}

func TestACollectorRefusesWhatKafkaWouldNeverTake(t *testing.T) {
	brokers, serverURL := startKafka(t).ListenAddrs(), startServer(t)
	readTopic(t, serverURL, brokers)
	url, _ := startCollector(t, configOf(t, serverURL, brokers))
	r := request(t, "POST", url+"/api/events", large("too large", 1_000_000, "x"))
	require.Equal(t, http.StatusRequestEntityTooLarge, r.status)
	require.Contains(t, r.body, "the limit is 524288")
	r = request(t, "POST", url+"/api/events", large("grows", 500_000, `\b`)) // it is written as \u0008
	require.Equal(t, http.StatusRequestEntityTooLarge, r.status)
	post(t, url+"/api/events", large("fits", 512<<10-340, "x"))
	awaitEvents(t, serverURL, "fits")
}

func TestADestinationListsEventsThatAreTooLargeForItsTopic(t *testing.T) {
	brokers, from, to := startKafka(t).ListenAddrs(), startServer(t), startServer(t)
	readTopic(t, to, brokers)
	destination := from + "/api/destinations/lake"
	r := request(t, "PUT", destination, `{"type":"kafka","url":"kafka://`+brokers[0]+`/events"}`)
	require.Equal(t, http.StatusOK, r.status, r.body)
	post(t, from+"/api/events", large("1 MB", 1_000_000, "x"))
	post(t, from+"/api/events", large("1 MiB", 1<<20-340, "x"))
	post(t, from+"/api/events", large("small", 100, "x"))
	awaitEvents(t, to, "1 MB", "small")
	status := request(t, "GET", destination, "").body
	require.Contains(t, status, `"eventId":"1 MiB"`)
	require.Contains(t, status, "raise its max.message.bytes")

	client, err := kgo.NewClient(kgo.SeedBrokers(brokers...))
	require.NoError(t, err)
	defer client.Close()
	_, err = kadm.NewClient(client).AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Name: "max.message.bytes", Value: new("2097152")}}, "events")
	require.NoError(t, err)
	require.Contains(t, post(t, destination+"/replay", `{"failed":true}`), `"delivered":1`)
}
