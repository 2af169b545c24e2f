// Package kafkatest starts a real Kafka on loopback, so that tests can kill it. Only tests import it.
package kafkatest

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"spoor/internal/testenv"
)

// Broker is a Kafka of one broker, which is its own controller.
type Broker struct {
	Address string // host and port

	t       testing.TB
	dir     string
	classes string
	cmd     *exec.Cmd
}

const (
	startTimeout = 90 * time.Second
	maxHeap      = "-Xmx512m"
)

// settings are those of the broker, with the ports of clients and of the controller, and the directory.
const settings = `process.roles=broker,controller
node.id=1
controller.quorum.voters=1@127.0.0.1:%[2]d
listeners=PLAINTEXT://127.0.0.1:%[1]d,CONTROLLER://127.0.0.1:%[2]d
advertised.listeners=PLAINTEXT://127.0.0.1:%[1]d
controller.listener.names=CONTROLLER
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT
log.dirs=%[3]s
num.partitions=4
offsets.topic.replication.factor=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
group.initial.rebalance.delay.ms=0
`

// Start starts a broker with its data in dir. It skips the test if Kafka is not installed; make kafka installs it.
func Start(t testing.TB, dir string) *Broker {
	t.Helper()
	b := &Broker{t: t, dir: dir, classes: find()}
	if b.classes == "" {
		testenv.Missing(t, "Kafka or Java not found: run make kafka, or set SPOOR_KAFKA_DIR")
	}
	port, controller := freePort(t), freePort(t)
	b.Address = fmt.Sprintf("127.0.0.1:%d", port)
	config := fmt.Sprintf(settings, port, controller, filepath.Join(dir, "data"))
	require.NoError(t, os.MkdirAll(dir, 0o755))
	require.NoError(t, os.WriteFile(b.config(), []byte(config), 0o644))
	out, err := b.java("kafka.tools.StorageTool", "format", "-t", "c3Bvb3Itc3Bvb3Itc3Bvbw", "-c", b.config()).CombinedOutput()
	require.NoError(t, err, "%s", out)
	t.Cleanup(b.Kill)
	b.Run()
	return b
}

func (b *Broker) config() string { return filepath.Join(b.dir, "server.properties") }

func (b *Broker) java(args ...string) *exec.Cmd {
	return exec.Command("java", append([]string{maxHeap, "-cp", b.classes}, args...)...)
}

// Run starts the broker, also again after Kill, and returns when it takes connections.
func (b *Broker) Run() {
	b.t.Helper()
	b.cmd = b.java("kafka.Kafka", b.config())
	dieWithTest(b.cmd)
	require.NoError(b.t, b.cmd.Start())
	require.Eventually(b.t, func() bool {
		conn, err := net.Dial("tcp", b.Address)
		if err == nil {
			_ = conn.Close()
		}
		return err == nil
	}, startTimeout, 50*time.Millisecond, "Kafka does not start")
}

// Kill kills the broker immediately.
func (b *Broker) Kill() {
	if b.cmd != nil {
		_ = b.cmd.Process.Kill()
		_ = b.cmd.Wait()
		b.cmd = nil
	}
}

// find returns the class path; "" if something is missing.
func find() string {
	if _, err := exec.LookPath("java"); err != nil {
		return ""
	}
	dir := os.Getenv("SPOOR_KAFKA_DIR")
	if dir == "" {
		cache, err := os.UserCacheDir()
		if err != nil {
			return ""
		}
		dir = filepath.Join(cache, "spoor-kafka")
	}
	if _, err := os.Stat(dir); err != nil {
		return ""
	}
	return filepath.Join(dir, "*")
}

func freePort(t testing.TB) int {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer ln.Close()
	return ln.Addr().(*net.TCPAddr).Port
}
