//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"
)

// A step is something that happens to a cluster. It ends when the harm is over, and says what it was.
type step struct {
	name string
	do   func(ctx context.Context, w *world, r *rand.Rand) (text string, err error)
}

func steps() []step {
	return []step{
		{"crash", crash},
		{"pause", pauseServer},
		{"disk", diskFails},
		{"clock", clockJumps},
		{"partition", partition},
		{"slow-network", slowNetwork},
		{"restart", rollingRestart},
		{"transfer", transfer},
		{"replace", replace},
		{"resize", resize},
		{"compare", compare},
		killOften(10),
		storeAway(20 * time.Second),
		{"damage", damage},
		{"restore", restore},
		{"restore-cluster", restoreCluster},
		{"restore-node", restoreNode},
		{"certificates", certificates},
		{"authority", changeAuthority},
		{"encryption", encryption},
		{"shares", changeShares},
		{"compact", compact},
	}
}

// earlier returns the steps that an earlier version can take. It has no experiments and no journal of deletions, cannot
// compare replicas while people are deleted, and reads certificates only when it starts.
func earlier(plot []step) []step {
	newer := regexp.MustCompile("shares|restore|compare|damage|authority")
	return slices.DeleteFunc(slices.Clone(plot), func(s step) bool { return newer.MatchString(s.name) })
}

// happens reports whether a plot has a step, alone or together with another one.
func happens(plot []step, name string) bool {
	return slices.ContainsFunc(plot, func(s step) bool { return slices.Contains(strings.Split(s.name, "+"), name) })
}

// both lets two steps happen at the same time.
func both(a, b step) step {
	return step{a.name + "+" + b.name, func(ctx context.Context, w *world, r *rand.Rand) (string, error) {
		other := rand.New(rand.NewPCG(r.Uint64(), 1))
		var texts [2]string
		var errs [2]error
		var running sync.WaitGroup
		running.Go(func() { texts[0], errs[0] = a.do(ctx, w, r) })
		running.Go(func() { texts[1], errs[1] = b.do(ctx, w, other) })
		running.Wait()
		return texts[0] + ", and " + texts[1], errors.Join(errs[:]...)
	}}
}

// some waits between 1 and max seconds.
func some(ctx context.Context, r *rand.Rand, max int) time.Duration {
	d := time.Second + time.Duration(r.IntN(max*1000))*time.Millisecond
	pause(ctx, d)
	return d.Round(time.Second)
}

func names(machines []*machine) string {
	var all []string
	for _, m := range machines {
		all = append(all, m.name())
	}
	return strings.Join(all, " and ")
}

// crash kills one server, or all at the same time.
func crash(ctx context.Context, w *world, r *rand.Rand) (string, error) {
	victims := w.all()
	r.Shuffle(len(victims), func(i, j int) { victims[i], victims[j] = victims[j], victims[i] })
	if r.IntN(3) > 0 {
		victims = victims[:1]
	}
	slices.SortFunc(victims, func(a, b *machine) int { return a.number - b.number })
	for _, m := range victims {
		m.working.Lock()
		defer m.working.Unlock()
	}
	for _, m := range victims {
		m.signal(syscall.SIGKILL)
	}
	for _, m := range victims {
		if err := m.end(syscall.SIGKILL); err != nil {
			return "kill", err
		}
	}
	d := some(ctx, r, 4)
	for _, m := range victims {
		if err := m.start(); err != nil {
			return "kill", err
		}
	}
	return fmt.Sprintf("killed %s for %s", names(victims), d), nil
}

// killOften kills servers without waiting until the cluster has recovered: during starts, elections and state transfers.
func killOften(kills int) step {
	return step{"kills", func(ctx context.Context, w *world, r *rand.Rand) (string, error) {
		leaders := 0
		for i := 1; i <= kills && ctx.Err() == nil; i++ {
			m := w.pick(r)
			var s clusterStatus
			if m.get(ctx, http.MethodGet, "/api/cluster", "", &s) == nil && s.Leader == m.name() {
				leaders++
			}
			m.working.Lock()
			err := errors.Join(m.end(syscall.SIGKILL), m.start())
			m.working.Unlock()
			pause(ctx, time.Duration(r.IntN(2000))*time.Millisecond)
			if err == nil && i%20 == 0 {
				w.say("%d kills", i)
				err = w.settle(ctx, 2*time.Minute)
			}
			if err != nil {
				return fmt.Sprintf("kill %d", i), err
			}
		}
		return fmt.Sprintf("%d kills, %d of a leader", kills, leaders), nil
	}}
}

// retry repeats what another step can disturb, until it works or the time is over.
func retry(ctx context.Context, within time.Duration, f func() error) error {
	for began := time.Now(); ; pause(ctx, 300*time.Millisecond) {
		if err := f(); err == nil || ctx.Err() != nil || time.Since(began) > within {
			return err
		}
	}
}

// tangle lets people share devices, and deletes their data in every way. The ledgers know nothing of these events.
func (w *world) tangle(ctx context.Context, r *rand.Rand) {
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	for range 100 {
		user, device := fmt.Sprintf("tangled-%d", r.IntN(12)), fmt.Sprintf("shared-%d", r.IntN(20))
		ids := oneOf(r, fmt.Sprintf(`"userId":%q,`, user), "") + fmt.Sprintf(`"anonymousId":%q`, device)
		path, body := "/api/events", fmt.Sprintf(`{"eventName":"tangled",%s,"properties":{"a":%d,"b":"text"}}`, ids, r.IntN(3))
		switch r.IntN(8) {
		case 0:
			path, body = "/api/identify", fmt.Sprintf(`{%s,"traits":{"a":%d}}`, ids, r.IntN(3))
		case 1:
			path, body = "/api/erasures", oneOf(r,
				fmt.Sprintf(`{"kind":%q,"user":%q}`, oneOf(r, "person", "allow", "history", "unlink"), user),
				fmt.Sprintf(`{"kind":"anonymise","user":%q,"fields":["properties.b"]}`, user),
				oneOf(r, `{"kind":"events","events":["tangled"],"where":"a = 1"}`, `{"kind":"field","events":["tangled"],"fields":["properties.a"]}`))
		}
		_, _ = w.pick(r).ask(ctx, http.MethodPost, path, body) // whatever the outcome, it must be the same on all nodes
	}
}

// compare checks the replicas while people are deleted, and only one has removed them from its files.
// A node may be away for a while, but none may differ.
func compare(ctx context.Context, w *world, r *rand.Rand) (string, error) {
	release, err := w.alone(ctx)
	defer release()
	if err != nil {
		return "compare", err
	}
	w.tangle(ctx, r)
	if text, err := compact(ctx, w, r); err != nil {
		return text, err
	}
	var differs error
	err = retry(ctx, 90*time.Second, func() error {
		err := w.spoor(ctx, "cluster", "verify", "--json", "--server", w.pick(r).url(), "--key", adminKey)
		if err != nil && strings.Contains(err.Error(), `"different"`) {
			differs = err
		}
		return err
	})
	return "compared the replicas", errors.Join(differs, err)
}

// pauseServer stops a process for a while. It believes that no time has passed.
func pauseServer(ctx context.Context, w *world, r *rand.Rand) (string, error) {
	m := w.pick(r)
	m.signal(syscall.SIGSTOP)
	d := some(ctx, r, 20)
	if r.IntN(4) == 0 {
		pause(ctx, time.Minute-d)
		d = time.Minute
	}
	m.signal(syscall.SIGCONT)
	return fmt.Sprintf("paused %s for %s", m.name(), d), nil
}

// diskFails gives a disk a fault for a while, and at least until the server has met it.
func diskFails(ctx context.Context, w *world, r *rand.Rand) (string, error) {
	faults := []struct {
		name  string
		fault *diskFault
	}{
		{"full disk", &diskFault{calls: changes &^ removals, err: syscall.ENOSPC}},
		{"read-only disk", &diskFault{calls: changes, err: syscall.EROFS}},
		{"broken disk", &diskFault{calls: changes | reads, err: syscall.EIO}},
		{"disk with read errors", &diskFault{calls: reads, err: syscall.EIO}},
		{"disk with write errors", &diskFault{calls: writes, err: syscall.EIO}},
		{"disk with sync errors", &diskFault{calls: syncs, err: syscall.EIO}},
		{"slow disk", &diskFault{calls: changes, delay: time.Duration(10+r.IntN(200)) * time.Millisecond}},
		{"hanging disk", &diskFault{calls: changes, delay: 20 * time.Second}},
	}
	f, m := faults[r.IntN(len(faults))], w.pick(r)
	m.disk.failing.Lock()
	defer m.disk.failing.Unlock()
	began := time.Now()
	m.disk.fault.Store(f.fault)
	defer m.disk.fault.Store(nil)
	some(ctx, r, 12)
	err := retry(ctx, 2*time.Minute, func() error { // another step may have paused the server, or removed it
		if f.fault.calls == reads { // queries find most of what they need in memory
			_, _ = m.ask(ctx, http.MethodPost, "/api/admin/flush", "")
			_, _ = m.ask(ctx, http.MethodPost, "/api/admin/verify", "")
		}
		if f.fault.met.Load() == 0 && slices.Contains(w.all(), m) {
			return errors.New("the server has not met the fault, so this step has tested nothing")
		}
		return nil
	})
	return fmt.Sprintf("%s of %s for %s, met by %d calls", f.name, m.name(), time.Since(began).Round(time.Second), f.fault.met.Load()), err
}

func clockJumps(ctx context.Context, w *world, r *rand.Rand) (string, error) {
	m := w.pick(r)
	jump := time.Duration(r.IntN(7200)-3600) * time.Second
	m.clock.set(jump)
	d := some(ctx, r, 6)
	m.clock.set(0)
	return fmt.Sprintf("clock of %s wrong by %s for %s", m.name(), jump, d), nil
}

// partition cuts connections: of one machine, in one direction, or between two.
func partition(ctx context.Context, w *world, r *rand.Rand) (string, error) {
	all := w.all()
	r.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	m, others, how := all[0], all[1:], "cut off"
	switch r.IntN(4) {
	case 0:
		others, how = others[:1], "cut from one other"
	case 1:
		how = "not heard by the others"
		for _, o := range others {
			w.network.cut(m.number, o.number)
		}
		others = nil
	case 2:
		how = "deaf to the others"
		for _, o := range others {
			w.network.cut(o.number, m.number)
		}
		others = nil
	}
	for _, o := range others {
		w.network.cut(m.number, o.number)
		w.network.cut(o.number, m.number)
	}
	d := some(ctx, r, 12)
	w.network.heal()
	return fmt.Sprintf("%s %s for %s", m.name(), how, d), nil
}

func slowNetwork(ctx context.Context, w *world, r *rand.Rand) (string, error) {
	delay, loss := time.Duration(r.IntN(150))*time.Millisecond, r.Float64()/20
	w.network.change(func() { w.network.delay, w.network.loss = delay, loss })
	d := some(ctx, r, 10)
	w.network.heal()
	return fmt.Sprintf("packets %s late, %.0f%% lost for %s", delay, loss*100, d), nil
}

func rollingRestart(ctx context.Context, w *world, _ *rand.Rand) (string, error) {
	for _, m := range w.all() {
		if err := m.change(m.binary); err != nil {
			return "restart", err
		}
		if err := w.settle(ctx, 2*time.Minute); err != nil {
			return "restarted " + m.name(), err
		}
	}
	return "restarted one after the other", nil
}

// upgrade brings a cluster from the old version to the new one, sometimes with a way back before the last node.
func upgrade(ctx context.Context, w *world, r *rand.Rand) (string, error) {
	all := w.all()
	r.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	to := func(binary string, machines ...*machine) error {
		for _, m := range machines {
			if err := m.change(binary); err != nil {
				return err
			}
			if err := w.settle(ctx, time.Minute); err != nil {
				return fmt.Errorf("%s runs %s: %w", m.name(), filepath.Base(binary), err)
			}
		}
		return nil
	}
	text := "upgraded " + names(all)
	if r.IntN(2) == 0 {
		text = fmt.Sprintf("upgraded %s, went back, and %s", names(all[:len(all)-1]), text)
		if err := errors.Join(to(w.binary, all[:len(all)-1]...), to(w.old, all[:len(all)-1]...)); err != nil {
			return text, err
		}
	}
	if err := to(w.binary, all...); err != nil {
		return text, err
	}
	w.old = ""
	return text, w.experiment(ctx, r)
}

func transfer(ctx context.Context, w *world, r *rand.Rand) (string, error) {
	to := w.pick(r)
	err := w.spoor(ctx, "cluster", "transfer", to.name(), "--server", w.pick(r).url(), "--key", adminKey)
	if err != nil { // for example, it has a fault at the moment
		return "did not move leadership to " + to.name(), nil
	}
	pause(ctx, time.Second)
	return "moved leadership to " + to.name(), nil
}

// alone waits until no other step destroys data and all machines are well. release ends that, also after an error.
func (w *world) alone(ctx context.Context) (release func(), err error) {
	w.destroying.Lock()
	return w.destroying.Unlock, w.settle(ctx, 90*time.Second)
}

// replace removes a machine for good, and adds a new one.
func replace(ctx context.Context, w *world, r *rand.Rand) (string, error) {
	release, err := w.alone(ctx)
	defer release()
	if err != nil {
		return "replace", err
	}
	m := w.pick(r)
	m.working.Lock()
	defer m.working.Unlock()
	return w.replace(ctx, m)
}

// replace is what an operator does with a node that is beyond repair.
func (w *world) replace(ctx context.Context, m *machine) (string, error) {
	if err := errors.Join(m.end(syscall.SIGKILL), w.drop(ctx, m)); err != nil {
		return "remove " + m.name(), err
	}
	n, err := w.add(ctx)
	if err != nil {
		return "replace " + m.name(), err
	}
	return fmt.Sprintf("replaced %s by %s", m.name(), n.name()), w.settle(ctx, 90*time.Second)
}

// resize adds two machines, and removes two while they run, which may include the leader.
func resize(ctx context.Context, w *world, r *rand.Rand) (string, error) {
	release, err := w.alone(ctx)
	defer release()
	if err != nil {
		return "resize", err
	}
	var added, removed []*machine
	for range 2 {
		m, err := w.add(ctx)
		if err != nil {
			return "add a node", err
		}
		added = append(added, m)
	}
	for range 2 {
		if err := w.settle(ctx, 2*time.Minute); err != nil {
			return "added " + names(added), err
		}
		m := w.pick(r)
		if err := w.drop(ctx, m); err != nil {
			return "remove " + m.name(), err
		}
		removed = append(removed, m)
	}
	return fmt.Sprintf("added %s, removed %s", names(added), names(removed)), nil
}

// drop removes a machine from the cluster, and ends it.
func (w *world) drop(ctx context.Context, m *machine) error {
	w.forget(m)
	err := retry(ctx, 90*time.Second, func() error { // while the others choose a leader
		_, err := w.all()[0].ask(ctx, http.MethodDelete, "/api/cluster/nodes/"+m.name(), "")
		if statusOf(err) == http.StatusNotFound { // an attempt without a response has worked
			return nil
		}
		return err
	})
	return errors.Join(err, m.close())
}

// damage changes one byte of a machine that is down, or deletes a file. The server must notice it: it repairs itself or refuses to start.
func damage(ctx context.Context, w *world, r *rand.Rand) (string, error) {
	release, err := w.alone(ctx)
	defer release()
	if err != nil {
		return "damage", err
	}
	m := w.pick(r)
	m.working.Lock()
	defer m.working.Unlock()
	if err := m.end(syscall.SIGKILL); err != nil {
		return "damage", err
	}
	root := filepath.Join(m.disk.files, "data")
	kinds := filesByKind(root)
	if len(kinds) == 0 {
		return "damage", errors.New("no files")
	}
	// Each kind of file is equally likely, however many there are.
	f, err := flipBit(r, root, oneOf(r, slices.Sorted(maps.Keys(kinds))...))
	if err != nil {
		return "damage", err
	}
	name := f.name
	text := fmt.Sprintf("damaged %s of %s", f, m.name())
	if r.IntN(4) == 0 && strings.HasPrefix(name, "store/") {
		text = fmt.Sprintf("deleted %s of %s", name, m.name())
		remove(filepath.Join(root, name))
	}
	if err := m.start(); err != nil {
		return text, err
	}
	repairs := strings.HasPrefix(name, "store/") // a damaged log needs an operator
	within := 15 * time.Second
	if repairs {
		within = 2 * time.Minute
	}
	if err = w.settle(ctx, within); err != nil && repairs {
		return text, err
	}
	if err == nil {
		// The replicas are compared, and the damaged one is rebuilt. The first comparison fails if it finds something.
		return text, retry(ctx, 2*time.Minute, func() error {
			return w.spoor(ctx, "cluster", "verify", "--server", w.pick(r).url(), "--key", adminKey)
		})
	}
	if err := w.drop(ctx, m); err != nil { // an operator reads the log and replaces the node
		return text, err
	}
	n, err := w.add(ctx)
	if err != nil {
		return text, err
	}
	return text + ", replaced it by " + n.name(), w.settle(ctx, 90*time.Second)
}

// encryption changes the encryption key of a machine, or encrypts what it has.
func encryption(ctx context.Context, w *world, r *rand.Rand) (string, error) {
	release, err := w.alone(ctx)
	defer release()
	if err != nil {
		return "encryption", err
	}
	m := w.pick(r)
	text := "new encryption key for " + m.name()
	if w.old != "" {
		return "no encryption in this version", nil
	}
	m.disk.failing.Lock() // an operator would repeat the command
	defer m.disk.failing.Unlock()
	m.working.Lock()
	defer m.working.Unlock()
	if err := m.end(syscall.SIGTERM); err != nil {
		return text, err
	}
	if err := m.encrypt(ctx); err != nil {
		return text, err
	}
	return text, m.start()
}

func changeShares(ctx context.Context, w *world, r *rand.Rand) (string, error) {
	return "changed the shares of the experiment", w.experiment(ctx, r)
}

func compact(ctx context.Context, w *world, r *rand.Rand) (string, error) {
	m := w.pick(r)
	_, err := m.ask(ctx, http.MethodPost, "/api/admin/compact", "")
	var no *refusal
	if errors.As(err, &no) && no.status < 500 {
		return "compact " + m.name(), err
	}
	return "compacted " + m.name(), nil
}
