//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

const adminKey = "an-admin-key-of-the-trials"

// A world is a cluster with its clients, in which one scenario takes place.
type world struct {
	dir     string
	binary  string
	old     string // binary of an earlier version, on which the scenario begins; "" if it doesn't
	network *network
	ledgers []*ledger
	flags   atomic.Bool // the experiment exists

	study    *study           // nil: nobody asks the oracle
	apps     []*app           // of some ledgers
	balancer *httptest.Server // in front of the machines; nil without apps

	plainDisks        bool          // disks cannot fail, and need no processor time
	maxPause          time.Duration // longest pause of a client between requests
	offloads          bool          // old days are in an object store
	bucketIsDirectory bool          // and no S3 server is in front of it
	objects           *objectStore  // nil unless it offloads
	more              []string      // flags of every node

	counted, counting atomic.Int64 // changes of the shared counter that are confirmed, and those in doubt
	first             int          // machine that others join through

	mu       sync.RWMutex
	machines []*machine // of the cluster
	numbers  int        // machines until now

	// Somebody who destroys data holds this, so that a majority always has everything.
	destroying sync.Mutex
	certifying sync.Mutex // held while certificates are renewed
	say        func(format string, args ...any)
}

func newWorld(dir, binary string, network *network, clients int) *world {
	w := &world{dir: dir, binary: binary, network: network, first: 1, maxPause: 60 * time.Millisecond}
	for i := range clients {
		w.ledgers = append(w.ledgers, &ledger{number: i, variants: map[string]string{}, delayed: map[int]bool{}})
	}
	return w
}

// add starts a new machine that joins the cluster.
func (w *world) add(ctx context.Context) (*machine, error) {
	m, err := w.prepare(ctx)
	if err != nil {
		return nil, err
	}
	return m, w.admit(m)
}

// prepare sets up a new machine for the cluster.
func (w *world) prepare(ctx context.Context) (*machine, error) {
	w.mu.Lock()
	w.numbers++
	number := w.numbers
	w.mu.Unlock()
	certs := w.certs()
	if err := w.spoor(ctx, "cluster", "certs", "--dir", certs, fmt.Sprintf("n%d", number)); err != nil {
		return nil, err
	}
	m, err := newMachine(w, number)
	if err != nil {
		return nil, err
	}
	m.flags = []string{
		"--raft", address(number) + ":7490",
		"--peer-cert", filepath.Join(certs, m.name()+".pem"), "--peer-key", filepath.Join(certs, m.name()+".key"), "--peer-ca", filepath.Join(certs, "ca.pem"),
	}
	m.flags = append(m.flags, w.more...)
	if m.memory, err = newMemoryLimit(m.name()); err != nil && number == 1 {
		fmt.Println("The nodes run without a memory limit:", err)
	}
	if w.first != number {
		m.flags = append(m.flags, join(w.first)...)
	}
	if w.old == "" && number%2 == 0 {
		if err := m.encrypt(ctx); err != nil {
			return nil, err
		}
	}
	return m, nil
}

// join returns the flags with which a node joins the cluster of a machine.
func join(number int) []string {
	return []string{"--join", fmt.Sprintf("http://%s:7480", address(number)), "--join-token", adminKey}
}

// admit starts a machine, and lets clients use it.
func (w *world) admit(m *machine) error {
	if err := m.start(); err != nil {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.machines = append(w.machines, m)
	return nil
}

// spoor runs a command of an operator.
func (w *world) spoor(ctx context.Context, args ...string) error {
	ctx, cancel := context.WithTimeout(ctx, 15*time.Minute)
	defer cancel()
	out, err := exec.CommandContext(ctx, w.binary, args...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("spoor %s: %w: %s", strings.Join(args, " "), err, strings.TrimSpace(string(out)))
	}
	return nil
}

func (w *world) all() []*machine {
	w.mu.RLock()
	defer w.mu.RUnlock()
	return append([]*machine(nil), w.machines...)
}

func (w *world) pick(r *rand.Rand) *machine {
	all := w.all()
	return all[r.IntN(len(all))]
}

func (w *world) forget(m *machine) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for i := range w.machines {
		if w.machines[i] == m {
			w.machines = append(w.machines[:i:i], w.machines[i+1:]...)
			break
		}
	}
	if w.first == m.number {
		w.first = w.machines[0].number
	}
}

type clusterStatus struct {
	Leader string
	Nodes  []struct {
		ID, State string
		Voter     bool
	}
}

// settle waits until all machines vote, follow and have everything.
func (w *world) settle(ctx context.Context, within time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	why := errors.New("nobody responds")
	for ctx.Err() == nil {
		if why = w.settled(ctx); why == nil {
			return nil
		}
		for _, m := range w.all() {
			m.keepUp()
		}
		pause(ctx, 200*time.Millisecond)
	}
	return fmt.Errorf("the cluster has not recovered within %s: %w", within, why)
}

func (w *world) settled(ctx context.Context) error {
	all := w.all()
	for _, m := range all {
		var s clusterStatus
		if err := m.get(ctx, http.MethodGet, "/api/cluster", "", &s); err != nil {
			return fmt.Errorf("%s: %w", m.name(), err)
		}
		healthy := 0
		for _, n := range s.Nodes {
			if n.Voter && (n.State == "leader" || n.State == "follower") {
				healthy++
			}
		}
		if s.Leader == "" || healthy != len(all) || len(s.Nodes) != len(all) {
			return fmt.Errorf("%s says %+v", m.name(), s)
		}
		if _, err := m.ask(ctx, http.MethodPost, "/api/query?consistency=linearizable", "trend count of any last 1d"); err != nil {
			return fmt.Errorf("%s: %w", m.name(), err)
		}
	}
	return nil
}

// A result is what a scenario has come to.
type result struct {
	steps                            []string
	events, left, settings, variants int
	silence                          time.Duration // longest time without a successful write of any client
}

func (r result) String() string {
	return fmt.Sprintf("%d events, %d deleted people, %d settings, %d variants as promised. Longest time without a write: %.1f s. %s",
		r.events, r.left, r.settings, r.variants, r.silence.Seconds(), strings.Join(r.steps, "; "))
}

// found starts a cluster.
func (w *world) found(ctx context.Context, nodes int) (err error) {
	if w.offloads {
		if w.objects, err = newObjectStore(w); err != nil {
			return err
		}
	}
	for i := range nodes {
		m, err := w.add(ctx)
		if err == nil {
			err = w.settle(ctx, time.Minute)
		}
		if err == nil && i == 0 && w.offloads {
			err = w.objects.offloadHistory(ctx, m)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// play starts a cluster and its clients, lets the steps happen, and checks every promise on every machine.
func (w *world) play(ctx context.Context, r *rand.Rand, steps []step, nodes int) (result result, err error) {
	// Deleted data leaves files and logs while the scenario lasts, so nodes that were away need a state transfer.
	w.more = append(w.more, "--erase-within", max(300*w.maxPause, time.Minute).String())
	if err := w.found(ctx, nodes); err != nil {
		return result, err
	}
	if w.old == "" { // earlier versions have no experiments
		if err := w.experiment(ctx, r); err != nil {
			return result, err
		}
	}
	if _, err := w.insist(ctx, r, http.MethodPut, counterPath, board(0)); err != nil {
		return result, err
	}
	var running sync.WaitGroup
	defer running.Wait()
	clients, stop := context.WithCancel(ctx)
	defer stop()
	failures := make(chan error, len(w.ledgers)+4)
	run := func(f func(context.Context, *rand.Rand) error) {
		own := rand.New(rand.NewPCG(r.Uint64(), 0))
		running.Go(func() {
			if err := f(clients, own); err != nil {
				w.say("%v", err)
				failures <- err
			}
		})
	}
	for _, l := range w.ledgers {
		l.lastWrite = time.Now()
	}
	if err := w.startApps(); err != nil {
		return result, err
	}
	for _, l := range w.ledgers {
		run(func(ctx context.Context, r *rand.Rand) error { return l.send(ctx, w, r) })
	}
	run(w.askQuestions)
	if w.study != nil {
		run(w.study.run)
	}
	if w.offloads {
		run(w.objects.askAboutHistory)
	}
	run(func(ctx context.Context, _ *rand.Rand) error { // what systemd does
		for ctx.Err() == nil {
			for _, m := range w.all() {
				m.keepUp()
			}
			result.silence = max(result.silence, w.silence())
			pause(ctx, 300*time.Millisecond)
		}
		return nil
	})
	began := time.Now()
	for _, s := range steps {
		select {
		case err := <-failures:
			return result, err
		default:
		}
		at := time.Since(began).Round(time.Second)
		text, err := s.do(ctx, w, r)
		result.steps = append(result.steps, fmt.Sprintf("%s %s", at, text))
		w.say("%s %s", at, text)
		w.network.heal()
		if err != nil {
			stop()
			running.Wait()
			return result, errors.Join(fmt.Errorf("%s: %w", text, err), w.inquire(ctx, r, failures))
		}
		if err := w.settle(ctx, time.Minute); err != nil {
			return result, fmt.Errorf("after %q: %w", text, err)
		}
	}
	pause(ctx, time.Second)
	stop()
	running.Wait()
	select {
	case err := <-failures:
		return result, err
	default:
	}
	for _, a := range w.apps {
		if err := a.drain(ctx); err != nil {
			return result, err
		}
		w.say("the SDK for %s has delivered %d events; its app was killed %d times", a.sdk, a.ledger.acked, a.kills)
	}
	result.events, _ = w.totals()
	for _, l := range w.ledgers {
		for _, p := range l.leavers {
			if p.gone {
				result.left++
			}
		}
		result.settings += l.setting
		result.variants += len(l.variants)
	}
	w.say("checking %d events and %d deleted people", result.events, result.left)
	return result, w.finish(ctx, r)
}

func (w *world) silence() time.Duration {
	last := time.Time{}
	for _, l := range w.ledgers {
		l.mu.Lock()
		if l.lastWrite.After(last) {
			last = l.lastWrite
		}
		l.mu.Unlock()
	}
	return time.Since(last)
}

// experiment starts an experiment. Its shares change later, and nobody's variant may.
func (w *world) experiment(ctx context.Context, r *rand.Rand) error {
	share := 10 + r.IntN(80)
	_, err := w.insist(ctx, r, http.MethodPut, "/api/flags/"+experimentID,
		fmt.Sprintf(`{"variants":[{"name":"old","value":"old"},{"name":"new","value":"new"}],"rules":[{"split":[{"variant":"old","percent":%d},{"variant":"new","percent":%d}]}]}`, share, 100-share))
	if err == nil {
		err = w.settle(ctx, time.Minute) // all nodes have it
	}
	w.flags.Store(err == nil)
	return err
}

// compare checks the promises on each machine. Clients must have stopped.
func (w *world) compare(ctx context.Context, r *rand.Rand) error {
	if err := w.settle(ctx, time.Minute); err != nil {
		return err
	}
	if err := w.onAll(func(m *machine) error { return errors.Join(w.check(ctx, m), w.checkShared(ctx, m)) }); err != nil {
		return err
	}
	w.say("every node agrees with the ledgers")
	if w.study == nil {
		return nil
	}
	return w.study.check(ctx, r)
}

// inquire says whether the promises hold after a step has failed: one slow request in a soak of hours must not hide lost events.
// Unlike finish, it asks for no check of the replicas, whose repairs would destroy evidence.
func (w *world) inquire(ctx context.Context, r *rand.Rand, failures <-chan error) error {
	for _, a := range w.apps {
		a.kill() // its SDK would go on delivering
	}
	var failed error
	for len(failures) > 0 {
		failed = errors.Join(failed, <-failures)
	}
	if err := errors.Join(failed, w.compare(ctx, r)); err != nil {
		return fmt.Errorf("and then: %w", err)
	}
	events, _ := w.totals()
	return fmt.Errorf("every node still agrees with the ledgers, about %d events", events)
}

// finish checks each machine, ends it, and reads its files.
func (w *world) finish(ctx context.Context, r *rand.Rand) error {
	if err := w.compare(ctx, r); err != nil {
		return err
	}
	if w.offloads {
		if err := w.objects.check(ctx); err != nil {
			return err
		}
		if err := w.objects.checkArchive(ctx); err != nil {
			return fmt.Errorf("archive: %w", err)
		}
	}
	return w.verify(ctx)
}

// verify compares the replicas, ends them, and reads their files.
func (w *world) verify(ctx context.Context) error {
	if err := w.spoor(ctx, "cluster", "verify", "--server", w.all()[0].url(), "--key", adminKey); err != nil {
		return err
	}
	return w.onAll(func(m *machine) error {
		if err := m.end(syscall.SIGTERM); err != nil {
			return err
		}
		return w.spoor(ctx, append([]string{"verify", "--data", m.data()}, m.encryption()...)...)
	})
}

// onAll calls f with all machines at the same time.
func (w *world) onAll(f func(*machine) error) error {
	all := w.all()
	return each(len(all), func(i int) error {
		if err := f(all[i]); err != nil {
			return fmt.Errorf("%s: %w", all[i].name(), err)
		}
		return nil
	})
}

// close ends everything that is left. It returns an error if a server has panicked or run out of memory.
func (w *world) close() (err error) {
	for _, a := range w.apps {
		a.kill()
	}
	for _, m := range w.all() {
		err = errors.Join(err, m.close())
	}
	if w.balancer != nil {
		w.balancer.Close()
	}
	if w.objects != nil {
		w.objects.kill()
	}
	w.network.heal()
	return err
}

func remove(dir string) { _ = os.RemoveAll(dir) }
