package reliability

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"spoor/internal/testenv"
	"spoor/server/delivery/kafka/kafkatest"
	"spoor/server/ingestion/collect/collecttest"
)

// TestIntegration_KilledCollectorsKafkaAndServerChangeNothing sends the same traffic to a server, and through two collectors and a real Kafka to another one.
// On the second way, everything is killed in turn. In the end, both servers have the same people and give the same results.
func TestIntegration_KilledCollectorsKafkaAndServerChangeNothing(t *testing.T) {
	kills := number(t, "SPOOR_COLLECTOR_KILLS", 4, 80)
	const requestsPerKill = 250
	dir := t.TempDir()
	broker := kafkatest.Start(t, filepath.Join(dir, "kafka"))
	direct := serve(t, "--data", filepath.Join(dir, "direct"))

	address := freePort(t)
	startServer := func() *process {
		return serve(t, "--data", filepath.Join(dir, "server"), "--listen", address, "--allow-private-webhooks")
	}
	server := startServer()
	topic := fmt.Sprintf("kafka://%s/events", broker.Address)
	code, out := run(t, "topic", "put", "web", "--server", "http://"+address, "--url", topic+"x", "--from-start")
	require.NotZero(t, code)
	require.Contains(t, out, "there is no topic")

	startCollector := func(i int) *process {
		p := launchCommand(t, nil, "collect", "--to", topic, "--server", "http://"+address, "--listen", "127.0.0.1:0",
			"--data", filepath.Join(dir, fmt.Sprintf("collector%d", i)))
		require.True(t, p.await(), "the collector ended: %s", p.out)
		return p
	}
	collectors := []*process{startCollector(0), startCollector(1)}

	seed := testenv.Seed(t)
	t.Logf("seed %d", seed)
	random := rand.New(rand.NewPCG(seed, 0))
	kill := func(part int) (restart func()) {
		switch part {
		case 0:
			broker.Kill()
			return broker.Run
		case 1:
			server.kill()
			return func() { server = startServer() }
		}
		collectors[part-2].kill()
		collectors[part-2] = startCollector(part - 2) // its devices have no other
		return func() {}
	}
	send := func(r collecttest.Request) { // again and again, as SDKs do
		for deadline := time.Now().Add(time.Minute); ; time.Sleep(5 * time.Millisecond) {
			// A load balancer with affinity: a device keeps its collector.
			status, answer, err := collectors[r.Device%2].post(r.Path, []byte(r.Body))
			if err == nil && status == http.StatusOK {
				return
			}
			require.True(t, time.Now().Before(deadline), "%s: %d %s %v", r.Path, status, answer, err)
		}
	}
	require.Eventually(t, func() bool {
		code, _ := run(t, "topic", "put", "web", "--server", "http://"+address, "--url", topic, "--from-start")
		return code == 0
	}, time.Minute, 100*time.Millisecond)
	var restart func()
	for i, r := range collecttest.Traffic(random, kills*requestsPerKill) {
		direct.ask(r.Path, r.Body)
		send(r)
		switch i % requestsPerKill {
		case requestsPerKill / 4:
			restart = kill(i / requestsPerKill % 4)
		case requestsPerKill / 2:
			restart()
		}
	}
	collecttest.RequireSameKnowledge(t, direct.url(), server.url(), time.Minute)
}

// TestIntegration_GrowingChangesNoResult moves a running system from one node to three, and then behind collectors and Kafka, as docs/operate/scale.md says. All
// the time, the same traffic goes to a server that stays as it is, and at each step both give the same results.
func TestIntegration_GrowingChangesNoResult(t *testing.T) {
	dir := t.TempDir()
	broker := kafkatest.Start(t, filepath.Join(dir, "kafka"))
	control := serve(t, "--data", filepath.Join(dir, "control"))
	var clients, peers []string
	for range 3 {
		clients = append(clients, freePort(t))
		peers = append(peers, freePort(t))
	}
	serveNode := func(i int, args ...string) *process {
		id := fmt.Sprintf("n%d", i+1)
		return serve(t, append([]string{"--data", filepath.Join(dir, id), "--node-id", id, "--listen", clients[i], "--allow-private-webhooks"}, args...)...)
	}
	first := serveNode(0)
	url := func(address string) string { return "http://" + address }
	var entries atomic.Pointer[[]string] // where SDKs send to
	entries.Store(&[]string{url(clients[0])})

	requests := collecttest.Traffic(rand.New(rand.NewPCG(5, testenv.Seed(t))), 6000)
	sent := 0
	send := func() {
		r := requests[sent]
		sent++
		control.ask(r.Path, r.Body)
		for deadline := time.Now().Add(time.Minute); ; time.Sleep(5 * time.Millisecond) {
			to := *entries.Load()
			response, err := http.Post(to[r.Device%len(to)]+r.Path, "application/json", strings.NewReader(r.Body))
			if err == nil {
				_ = response.Body.Close()
				if response.StatusCode == http.StatusOK {
					return
				}
			}
			require.True(t, time.Now().Before(deadline), "%s: %v %v", r.Path, response, err)
		}
	}
	// during sends traffic until a change is done, and then a little more.
	during := func(change func()) {
		done := make(chan struct{})
		go func() {
			defer close(done)
			change()
		}()
		for isDone := false; !isDone && sent < len(requests)-1000; {
			send()
			select {
			case <-done:
				isDone = true
			default:
			}
		}
		<-done
		for range 200 {
			send()
		}
		for _, address := range clients {
			if _, err := http.Get(url(address) + "/readyz"); err != nil {
				continue // there is no such node yet
			}
			collecttest.RequireSameKnowledge(t, control.url(), url(address), time.Minute)
		}
	}
	during(func() {})
	during(func() { // to three nodes
		first.stop()
		serveNode(0, "--raft", peers[0])
		serveNode(1, "--raft", peers[1], "--join", url(clients[0]))
		serveNode(2, "--raft", peers[2], "--join", url(clients[0]))
		entries.Store(&[]string{url(clients[0]), url(clients[1]), url(clients[2])})
	})
	during(func() { // behind collectors and Kafka
		topic := fmt.Sprintf("kafka://%s/events", broker.Address)
		var collectors []string
		for i := range 2 {
			p := launchCommand(t, nil, "collect", "--to", topic, "--server", url(clients[i]), "--listen", "127.0.0.1:0", "--data", filepath.Join(dir, fmt.Sprint("c", i)))
			require.True(t, p.await(), "the collector ended: %s", p.out)
			collectors = append(collectors, p.url())
		}
		require.Eventually(t, func() bool {
			code, _ := run(t, "topic", "put", "web", "--server", url(clients[1]), "--url", topic, "--from-start")
			return code == 0
		}, time.Minute, 100*time.Millisecond)
		entries.Store(&collectors)
	})
	t.Logf("%d requests", sent)
}
