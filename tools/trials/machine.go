//go:build linux

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"time"
)

// A machine has a disk, a clock and a network address of its own, and runs a server.
type machine struct {
	w      *world
	number int
	dir    string // everything of the machine, for somebody who looks for a reason later
	disk   *disk
	clock  *clock
	memory *memoryLimit // nil: no limit
	flags  []string     // of spoor serve, besides those that all have

	working sync.Mutex // held by the step that stops and starts the server

	mu      sync.Mutex
	binary  string
	server  *exec.Cmd // nil while it is down
	ended   chan struct{}
	client  *http.Client
	closed  bool    // the machine is gone
	wanted  bool    // the server should run
	answers []timed // to questions of a size
}

func (m *machine) name() string { return fmt.Sprintf("n%d", m.number) }
func (m *machine) url() string  { return "http://" + address(m.number) + ":7480" }
func (m *machine) data() string { return filepath.Join(m.disk.path, "data") }

func newMachine(w *world, number int) (*machine, error) {
	m := &machine{w: w, number: number, dir: filepath.Join(w.dir, fmt.Sprintf("n%d", number)), binary: w.binary}
	if w.old != "" {
		m.binary = w.old
	}
	files := filepath.Join(m.dir, "files")
	m.disk = &disk{path: files, files: files}
	err := os.MkdirAll(files, 0o755)
	if err == nil && number != here {
		err = w.network.plug(number)
	}
	if err == nil && !w.plainDisks {
		m.disk, err = newDisk(filepath.Join(m.dir, "disk"), files)
	}
	if err == nil {
		m.clock, err = newClock(filepath.Join(m.dir, "clock"))
	}
	m.client = &http.Client{Transport: &http.Transport{
		DialContext: (&net.Dialer{Timeout: 2 * time.Second}).DialContext, MaxIdleConnsPerHost: 64,
	}}
	return m, err
}

// start starts the server and does not wait for it.
func (m *machine) start() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.wanted = true
	if m.server != nil || m.closed {
		return nil
	}
	return m.launch()
}

// launch starts the server. The caller holds mu.
func (m *machine) launch() error {
	log, err := os.OpenFile(filepath.Join(m.dir, "log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	defer log.Close()
	fmt.Fprintf(log, "--- %s starts %s\n", time.Now().Format(time.TimeOnly), m.binary)
	args := append([]string{
		m.binary, "serve", "--data", m.data(), "--node-id", m.name(), "--listen", address(m.number) + ":7480",
		"--admin-key", adminKey, "--memory", "460MiB", "--flush-rows", "20000", "--backup-dir", filepath.Join(m.disk.path, "backups"),
	}, append(m.encryption(), m.flags...)...)
	if m.number != here {
		args = append([]string{"nsenter", "--net=/run/netns/" + namespace(m.number)}, args...)
	}
	if m.memory != nil {
		args = m.memory.within(args)
	}
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Env = append(os.Environ(), clockVariable+"="+m.clock.file, "GOTRACEBACK=all", "AWS_ACCESS_KEY_ID="+s3User, "AWS_SECRET_ACCESS_KEY="+s3Secret)
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		return err
	}
	ended := make(chan struct{})
	m.server, m.ended = cmd, ended
	go func() {
		_ = cmd.Wait()
		close(ended)
	}()
	return nil
}

// try starts a server that is down and may refuse to run. It waits until well succeeds, or returns the error with which the
// server gave up; without one, its log since this start.
func (m *machine) try(ctx context.Context, healthy func() error) (refusal string, err error) {
	m.mu.Lock()
	err = m.launch() // it is not wanted yet, so nobody starts it again
	ended := m.ended
	m.mu.Unlock()
	if err != nil {
		return "", err
	}
	gaveUp := false
	err = retry(ctx, 2*time.Minute, func() error {
		select {
		case <-ended:
			gaveUp = true
			return nil
		default:
			return healthy()
		}
	})
	if !gaveUp {
		return "", errors.Join(err, m.start())
	}
	log, err := os.ReadFile(filepath.Join(m.dir, "log"))
	starts := strings.Split(strings.TrimSpace(string(log)), "\n--- ")
	refusal = starts[len(starts)-1]
	refusal = refusal[strings.LastIndex(refusal, "\nspoor: ")+1:]
	return refusal, errors.Join(err, m.end(syscall.SIGKILL))
}

// change ends the server and starts it again with another binary.
func (m *machine) change(binary string) error {
	m.working.Lock()
	defer m.working.Unlock()
	if err := m.end(syscall.SIGTERM); err != nil {
		return err
	}
	m.mu.Lock()
	m.binary = binary
	m.mu.Unlock()
	return m.start()
}

func (m *machine) keyFile() string { return filepath.Join(m.dir, "encryption.key") }

// encryption returns the options for the data of this machine.
func (m *machine) encryption() []string {
	if _, err := os.Stat(m.keyFile()); err != nil {
		return nil
	}
	return []string{"--encryption-key-file", m.keyFile()}
}

// encrypt gives a server that is down an encryption key, or another one.
func (m *machine) encrypt(ctx context.Context) error {
	key, err := command(m.dir, m.binary, "encryption", "key")
	if err != nil {
		return err
	}
	if m.encryption() == nil {
		return os.WriteFile(m.keyFile(), []byte(key), 0o600)
	}
	next := m.keyFile() + ".next"
	if err := os.WriteFile(next, []byte(key), 0o600); err != nil {
		return err
	}
	if err := m.w.spoor(ctx, "encryption", "rotate", "--data", m.data(), "--encryption-key-file", m.keyFile(), "--new-key-file", next); err != nil {
		return err
	}
	return os.Rename(next, m.keyFile())
}

// ready waits until the server answers.
func (m *machine) ready(ctx context.Context) error {
	var err error
	for range 600 {
		m.keepUp()
		if _, err = m.ask(ctx, http.MethodPost, "/api/query", "trend count of any last 1d"); err == nil {
			return nil
		}
		pause(ctx, 100*time.Millisecond)
	}
	return err
}

// signal sends a signal to the server, if it runs.
func (m *machine) signal(s syscall.Signal) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.server != nil {
		_ = m.server.Process.Signal(s)
	}
}

// end ends the server: SIGKILL is a crash, SIGTERM an operator.
func (m *machine) end(s syscall.Signal) error {
	m.mu.Lock()
	m.wanted = false
	ended := m.ended
	m.mu.Unlock()
	m.signal(s)
	if ended != nil {
		select {
		case <-ended:
		case <-time.After(30 * time.Second):
			m.signal(syscall.SIGABRT)
			return fmt.Errorf("%s still runs 30 s after %s", m.name(), s)
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.ended == ended { // otherwise somebody has started it again
		m.server, m.ended = nil, nil
	}
	m.client.CloseIdleConnections()
	return nil
}

// keepUp starts a server that has ended by itself, as systemd does.
func (m *machine) keepUp() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.wanted || m.ended == nil {
		return
	}
	select {
	case <-m.ended:
		m.server, m.ended = nil, nil
		_ = m.launch()
	default:
	}
}

// close ends the machine for good. Its files stay.
func (m *machine) close() error {
	err := m.end(syscall.SIGKILL)
	m.mu.Lock()
	m.closed = true
	m.mu.Unlock()
	if m.number != here {
		m.w.network.unplug(m.number)
	}
	if m.memory != nil {
		err = errors.Join(err, m.memory.close())
	}
	_ = m.disk.close() // a disk that still hangs goes with the mount namespace
	if err = errors.Join(err, m.panicked()); err != nil {
		return fmt.Errorf("%s: %w", m.name(), err)
	}
	return nil
}

var panicLine = regexp.MustCompile(`(?m)^(panic:|fatal error:|.* panicked).{0,200}`)

// panicked returns the first panic in the log. A server that is started again would hide it.
func (m *machine) panicked() error {
	log, err := os.ReadFile(filepath.Join(m.dir, "log"))
	if line := panicLine.Find(log); line != nil {
		return errors.New(string(line))
	}
	return err
}

var errNoAnswer = errors.New("no response")

// ask sends a request and returns the response of status 200. Other statuses are a *refusal. headers are names and values.
func (m *machine) ask(ctx context.Context, method, path, body string, headers ...string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	return m.wait(ctx, method, path, body, headers...)
}

// patience is how long clients wait for a response.
const patience = 10 * time.Second

// wait is ask without a limit for the time.
func (m *machine) wait(ctx context.Context, method, path, body string, headers ...string) ([]byte, error) {
	r, err := http.NewRequestWithContext(ctx, method, m.url()+path, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	r.Header.Set("Authorization", "Bearer "+adminKey)
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	response, err := m.client.Do(r)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errNoAnswer, err)
	}
	defer response.Body.Close()
	b, err := io.ReadAll(response.Body)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errNoAnswer, err)
	}
	if response.StatusCode != http.StatusOK {
		return nil, &refusal{response.StatusCode, string(b)}
	}
	return b, nil
}

// A refusal is a response with an error.
type refusal struct {
	status int
	body   string
}

func (r *refusal) Error() string { return fmt.Sprintf("status %d: %.300s", r.status, r.body) }

// statusOf returns the status behind the error of a request, or 0 if there was no response.
func statusOf(err error) int {
	if no := (*refusal)(nil); errors.As(err, &no) {
		return no.status
	}
	if err == nil {
		return http.StatusOK
	}
	return 0
}

// get reads a JSON response.
func (m *machine) get(ctx context.Context, method, path, body string, v any) error {
	b, err := m.ask(ctx, method, path, body)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(b, v); err != nil {
		return fmt.Errorf("%s %s: %w: %.300s", method, path, err, b)
	}
	return nil
}
