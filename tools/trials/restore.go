//go:build linux

package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

// A backup is one of a machine under load, with what the ledgers said at that time.
type backup struct {
	of            *machine
	name          string
	before, after []*ledger
	deleted       []*ledger // the ledgers before the journal was read
	journal       string    // file with the deletions to repeat; "": the one next to the backup
}

func (b *backup) dir() string { return filepath.Join(b.of.disk.files, "backups", b.name) }

// take makes the backup, or brings it up to date.
func (b *backup) take(ctx context.Context) error {
	w := b.of.w
	b.before = w.promised()
	err := w.spoor(ctx, "backup", "--to", b.name, "--server", b.of.url(), "--key", adminKey)
	b.after = w.promised()
	b.deleted = b.before
	return err
}

// saveJournal gets the latest journal of deletions from the cluster.
func (b *backup) saveJournal(ctx context.Context, r *rand.Rand) error {
	b.deleted = b.of.w.promised()
	var latest struct{ Journal string }
	response, err := b.of.w.insist(ctx, r, http.MethodGet, "/api/erasures/journal?consistency=linearizable", "")
	if err = cmp.Or(err, json.Unmarshal(response, &latest)); err != nil {
		return err
	}
	b.journal = filepath.Join(b.of.dir, "deletions")
	return os.WriteFile(b.journal, []byte(latest.Journal), 0o600)
}

// backUp backs up a random machine, and lets the cluster move on for some time.
func (w *world) backUp(ctx context.Context, r *rand.Rand) (b *backup, age time.Duration, err error) {
	b = &backup{of: w.pick(r), name: fmt.Sprintf("b%d", r.IntN(3))}
	if err := retry(ctx, 2*time.Minute, func() error { return b.take(ctx) }); err != nil {
		return b, 0, fmt.Errorf("back up: %w", err)
	}
	age = some(ctx, r, 5)
	return b, age, b.saveJournal(ctx, r)
}

// restore replaces the data of a machine that is down. It returns what the machine must have then: the events from before the
// backup, none from after it, and nobody who was deleted until the journal was saved.
func (b *backup) restore(ctx context.Context, to *machine) ([]*ledger, error) {
	remove(to.data())
	if to != b.of {
		remove(to.keyFile())
		if key, err := os.ReadFile(b.of.keyFile()); err == nil {
			if err := os.WriteFile(to.keyFile(), key, 0o600); err != nil {
				return nil, err
			}
		}
	}
	args := []string{"restore", "--from", b.dir(), "--data", to.data(), "--node-id", to.name()}
	if b.journal != "" {
		args = append(args, "--deletions", b.journal)
	}
	if err := to.w.spoor(ctx, append(args, to.encryption()...)...); err != nil {
		return nil, err
	}
	for i, now := range b.of.w.promised() {
		b.before[i].sent = b.after[i].sent
		for n := range b.before[i].leavers {
			b.before[i].leavers[n].gone = b.deleted[i].leavers[n].gone
			b.before[i].leavers[n].leaves = now.leavers[n].leaves
		}
	}
	return b.before, nil
}

// spare returns a machine outside the cluster, without data and without a key.
func (w *world) spare() (*machine, error) {
	m, err := newMachine(&world{dir: w.dir, binary: w.binary, plainDisks: true}, here)
	if err == nil {
		remove(m.data())
		remove(m.keyFile())
	}
	return m, err
}

// restore restores a backup on another machine.
func restore(ctx context.Context, w *world, r *rand.Rand) (string, error) {
	release, err := w.alone(ctx)
	defer release()
	if err != nil {
		return "restore", err
	}
	b, age, err := w.backUp(ctx, r)
	text := fmt.Sprintf("restored %s elsewhere as it was %s before", b.of.name(), age)
	if err != nil {
		return text, err
	}
	refused, err := b.restoreElsewhere(ctx)
	return text, errors.Join(refused, err)
}

// restoreElsewhere restores the backup on a spare machine, and checks what that has. refused is the error of spoor restore.
func (b *backup) restoreElsewhere(ctx context.Context) (refused, err error) {
	other, err := b.of.w.spare()
	if err != nil {
		return nil, err
	}
	promised, refused := b.restore(ctx, other)
	if refused != nil {
		return refused, nil
	}
	return nil, errors.Join(other.start(), other.ready(ctx), other.checkChange(ctx), other.checkEvents(ctx, promised), other.close())
}

// checkChange saves a query and reads it.
func (m *machine) checkChange(ctx context.Context) error {
	const path = "/api/queries/after-the-restore"
	if _, err := m.wait(ctx, http.MethodPut, path, `{"query":"trend count of any"}`); err != nil {
		return err
	}
	if _, err := m.wait(ctx, http.MethodGet, path, ""); err != nil {
		return fmt.Errorf("a query was saved after the restore, but: %w", err)
	}
	return nil
}

// restoreCluster makes a new cluster of a backup, in the network of the old one.
func restoreCluster(ctx context.Context, w *world, r *rand.Rand) (text string, err error) {
	release, err := w.alone(ctx)
	defer release()
	if err != nil {
		return "restore a cluster", err
	}
	b, age, err := w.backUp(ctx, r)
	text = fmt.Sprintf("restored %s as it was %s before into a new cluster", b.of.name(), age)
	if err != nil {
		return text, err
	}
	const first = 201 // above the machines of any scenario
	other := &world{dir: filepath.Join(w.dir, "restored"), binary: w.binary, network: w.network, plainDisks: true, first: first, numbers: first - 1}
	remove(other.dir)
	defer func() {
		for _, m := range other.all() { // unlike close, this leaves the network as another step wants it
			err = errors.Join(err, m.close())
		}
	}()
	m, err := other.prepare(ctx)
	if err != nil {
		return text, err
	}
	promised, err := b.restore(ctx, m)
	if err != nil {
		return text, errors.Join(err, m.close())
	}
	if err := errors.Join(other.admit(m), other.settle(ctx, 2*time.Minute)); err != nil {
		return text, err
	}
	if err := other.found(ctx, 2); err != nil {
		return text, err
	}
	if err := other.onAll(func(m *machine) error {
		if err := retry(ctx, time.Minute, func() error { return m.tryKey(ctx, adminKey, http.StatusOK) }); err != nil {
			return err
		}
		return m.checkEvents(ctx, promised)
	}); err != nil {
		return text, err
	}
	return text, other.verify(ctx)
}

// restoreNode gives a node its backup back, and starts it as before. The guide asks for an empty node instead, but this is what an
// operator may try first. If the node served as a cluster of its own, it would confirm events that the real one never gets.
func restoreNode(ctx context.Context, w *world, r *rand.Rand) (string, error) {
	release, err := w.alone(ctx)
	defer release()
	if err != nil {
		return "restore a node", err
	}
	b, age, err := w.backUp(ctx, r)
	m := b.of
	text := fmt.Sprintf("restored %s in its place as it was %s before", m.name(), age)
	if err != nil {
		return text, err
	}
	m.disk.failing.Lock()
	defer m.disk.failing.Unlock()
	m.working.Lock()
	defer m.working.Unlock()
	if err := m.end(syscall.SIGKILL); err != nil {
		return text, err
	}
	if _, err := b.restore(ctx, m); err != nil {
		return text, err
	}
	if others := slices.DeleteFunc(w.all(), func(o *machine) bool { return o == m }); !slices.Contains(m.flags, "--join") {
		m.flags = append(m.flags, join(others[0].number)...)
	}
	var split error
	refusal, err := m.try(ctx, func() error {
		var s clusterStatus
		if m.get(ctx, http.MethodGet, "/api/cluster", "", &s) == nil && len(s.Nodes) == 1 && s.Leader == m.name() {
			split = errors.New("it leads a cluster of its own, in spite of --join")
			return nil
		}
		return w.settled(ctx)
	})
	if err := errors.Join(err, split); err != nil || refusal == "" {
		return text, err
	}
	if !strings.Contains(refusal, "join") {
		return text, fmt.Errorf("it does not start, and does not say that it cannot join: %s", refusal)
	}
	replaced, err := w.replace(ctx, m)
	return text + "; it refused to start, " + replaced, err
}
