//go:build linux

package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"
)

var (
	// Parts of paths that differ between files of one kind.
	partitions  = regexp.MustCompile(`([^/]*=[^/]*|[0-9a-f]{32})/`)
	tableOfMeta = regexp.MustCompile(`^[^/]+/metadata/`)
)

// kindOf returns what the names of files with the same format and purpose have in common, such as store/*.seg.
func kindOf(name string) string {
	dir, base := path.Split(tableOfMeta.ReplaceAllString(partitions.ReplaceAllString(name, ""), "*/metadata/"))
	if strings.ContainsAny(base, "0123456789") || dir == "manifest/tables/" {
		base = "*" + path.Ext(base)
	}
	return dir + base
}

// filesByKind returns the names of the files below a directory that are not empty.
func filesByKind(root string) map[string][]string {
	kinds := map[string][]string{}
	_ = fs.WalkDir(os.DirFS(root), ".", func(name string, e fs.DirEntry, err error) error {
		if err != nil || !e.Type().IsRegular() || strings.HasSuffix(name, ".tmp") {
			return nil // files come and go
		}
		if info, err := e.Info(); err == nil && info.Size() > 0 {
			kinds[kindOf(name)] = append(kinds[kindOf(name)], name)
		}
		return nil
	})
	return kinds
}

// A flip is a bit of a file that was changed.
type flip struct {
	root, name string
	at         int
	bit        byte
	damaged    []byte
}

// flipBit damages one file of a kind below a directory. The error is fs.ErrNotExist if there is none.
func flipBit(r *rand.Rand, root, kind string) (*flip, error) {
	names := filesByKind(root)[kind]
	r.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
	for _, name := range names {
		b, err := os.ReadFile(filepath.Join(root, name))
		if errors.Is(err, fs.ErrNotExist) { // a server has just replaced it
			continue
		}
		if err != nil {
			return nil, err
		}
		var used []int // most zeros are padding, or room for more
		for at := range b {
			if b[at] != 0 || at == 0 {
				used = append(used, at)
			}
		}
		if len(used) == 0 {
			continue
		}
		f := &flip{root: root, name: name, at: oneOf(r, used...), bit: 1 << r.IntN(8), damaged: b}
		b[f.at] ^= f.bit
		return f, f.write(b)
	}
	return nil, fmt.Errorf("damage %s in %s: %w", kind, root, fs.ErrNotExist)
}

// write replaces the file. That spares a server whose backup has a hard link to it.
func (f *flip) write(b []byte) error {
	file := filepath.Join(f.root, f.name)
	return errors.Join(os.WriteFile(file+".flip", b, 0o644), os.Rename(file+".flip", file))
}

// undo is an operator with a good copy of the file. It does nothing if a server has replaced the file.
func (f *flip) undo() error {
	b, _ := os.ReadFile(filepath.Join(f.root, f.name))
	if !bytes.Equal(b, f.damaged) {
		return nil
	}
	b[f.at] ^= f.bit
	return f.write(b)
}

// namedIn returns an error unless a message tells an operator which file is damaged.
func (f *flip) namedIn(message string) error {
	name := path.Base(f.name)
	if name == "node" { // the word is in many errors
		name = "/node"
	}
	if !strings.Contains(message, name) {
		return fmt.Errorf("the error does not name the file: %s", message)
	}
	return nil
}

func (f *flip) String() string { return fmt.Sprintf("byte %d of %s", f.at, f.name) }

// A vandal damages each kind of file in turn. Clients work only between the blows, so the ledgers are exact.
type vandal struct {
	*world
	r *rand.Rand
	// loose is damage that no node is obliged to repair. It is undone before the next blow, so the trial can go on after a failure.
	loose *flip
}

// A place has files to damage.
type place struct {
	name  string
	roots func() []string
	has   func(kind string) bool
	needs []string // kinds that must be there, or the trial has not filled the place
	// strike damages a file, and says what has come of it.
	strike func(ctx context.Context, kind string) (string, error)
}

// damageAll damages each kind of file whose name, after that of its place, contains only. It finds the kinds on the disks, so
// new ones take part by themselves.
func damageAll(ctx context.Context, w *world, r *rand.Rand, only string) error {
	v := &vandal{world: w, r: r}
	if err := v.prepare(ctx); err != nil {
		return err
	}
	var failed error
	struck := 0
	for _, p := range v.places() {
		kinds := map[string][]string{}
		for _, root := range p.roots() {
			maps.Copy(kinds, filesByKind(root))
		}
		for _, kind := range p.needs {
			if kinds[kind] == nil {
				return fmt.Errorf("%s: there is no %s to damage", p.name, kind)
			}
		}
		for _, kind := range slices.Sorted(maps.Keys(kinds)) {
			if !p.has(kind) || !strings.Contains(p.name+":"+kind, only) {
				continue
			}
			struck++
			goOn, err := v.strike(ctx, p, kind)
			if failed = errors.Join(failed, err); !goOn {
				return failed
			}
		}
	}
	if struck == 0 {
		return fmt.Errorf("no kind of file has %q in its name", only)
	}
	if err := errors.Join(failed, w.finish(ctx, r)); err != nil {
		return err
	}
	events, _ := w.totals()
	fmt.Printf("damaged %d kinds of files; %d events as promised\n", struck, events)
	return nil
}

// strike damages one kind of file. goOn is false if damage may be left.
func (v *vandal) strike(ctx context.Context, p place, kind string) (goOn bool, err error) {
	v.loose = nil
	outcome, err := p.strike(ctx, kind)
	outcome = fmt.Sprintf("%s:%s: %s", p.name, kind, outcome)
	if err != nil {
		err = fmt.Errorf("%s: %w", outcome, err)
		outcome = "FAILED: " + err.Error()
	}
	v.say("%s %s", time.Now().Format(time.TimeOnly), outcome)
	if v.loose == nil {
		return err == nil, err
	}
	if err != nil {
		err = errors.Join(err, os.WriteFile(filepath.Join(v.dir, "damaged-"+path.Base(v.loose.name)), v.loose.damaged, 0o644))
	}
	undoing := v.loose.undo()
	return undoing == nil && ctx.Err() == nil, errors.Join(err, undoing)
}

// places are in an order in which nodes are replaced last.
func (v *vandal) places() []place {
	onMachines := func(dir string) func() []string {
		return func() (roots []string) {
			for _, m := range v.all() {
				roots = append(roots, filepath.Join(m.disk.files, dir))
			}
			return roots
		}
	}
	bucket := func() []string { return []string{v.objects.bucket()} }
	all := func(string) bool { return true }
	isOld := func(kind string) bool { return strings.HasPrefix(kind, "_cold/") }
	return []place{
		{"backup", onMachines("backups"), all, []string{"nightly/MANIFEST", "nightly/*.seg", "nightly/encryption.json", "deletions/journal"}, v.strikeBackup},
		{"old days", bucket, isOld, []string{"_cold/*.seg"}, v.strikeOldDay},
		{"archive", bucket, func(kind string) bool { return !isOld(kind) }, []string{"events/*.parquet", "manifest/*.json", "*/metadata/*.avro"}, v.strikeArchive},
		{"data", onMachines("data"), all, []string{"log/*.log", "snapshots/*", "store/*.seg", "store/*.cold", "store/*.traits", "encryption.json"}, v.strikeData},
	}
}

// prepare starts a cluster, and lets it write all kinds of files.
func (v *vandal) prepare(ctx context.Context) error {
	v.offloads = true
	v.bucketIsDirectory = true
	v.study = newStudy(v.world)
	v.more = append(v.more, "--erase-within", "10s")
	if err := v.found(ctx, 3); err != nil {
		return err
	}
	if _, err := v.insist(ctx, v.r, http.MethodPut, counterPath, board(0)); err != nil {
		return err
	}
	if err := v.work(ctx); err != nil {
		return err
	}
	if err := v.onAll(func(m *machine) error { return (&backup{of: m, name: "nightly"}).take(ctx) }); err != nil {
		return err
	}
	return v.objects.awaitArchive(ctx, time.Minute)
}

// work is what the clients do between two blows. They also send events again, so that servers have to look for their eventIds.
func (v *vandal) work(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	for _, l := range v.ledgers {
		if err := errors.Join(l.track(ctx, v.world, v.r), l.visitAndLeave(ctx, v.world, v.r), l.save(ctx, v.world, v.r)); err != nil {
			return err
		}
		var again []string
		for n := v.r.IntN(min(l.acked, 50)); n < l.acked; n += 50 {
			again = append(again, fmt.Sprintf(`{"eventId":"%d-%d","eventName":"kept","userId":"u0","properties":{"n":%[2]d}}`, l.number, n))
		}
		if err := v.store(ctx, v.r, again); err != nil {
			return err
		}
	}
	v.study.shop(v.r)
	_, err := v.insist(ctx, v.r, http.MethodPost, "/api/identify", fmt.Sprintf(`{"userId":"u%d","traits":{"plan":"pro"}}`, v.r.IntN(population)))
	return errors.Join(err, v.study.confirm(ctx, v.r), v.objects.deleteVeteran(ctx, v.r))
}

// withKind returns a machine that has a kind of file below a directory, or nil.
func (v *vandal) withKind(dir, kind string) *machine {
	all := slices.DeleteFunc(v.all(), func(m *machine) bool { return filesByKind(filepath.Join(m.disk.files, dir))[kind] == nil })
	if len(all) == 0 {
		return nil
	}
	return oneOf(v.r, all...)
}

// strikeData damages a node that is down. It must repair its store by itself. For other files, it may ask to be replaced.
func (v *vandal) strikeData(ctx context.Context, kind string) (string, error) {
	m := v.withKind("data", kind)
	if m == nil {
		return "no node has such a file any more", nil
	}
	if err := errors.Join(m.answer(ctx, http.MethodPost, "/api/admin/flush", ""), v.work(ctx), m.end(syscall.SIGKILL)); err != nil {
		return "before the damage", err
	}
	f, err := flipBit(v.r, m.data(), kind)
	if errors.Is(err, fs.ErrNotExist) {
		return m.name() + " has no such file any more", errors.Join(m.start(), v.settle(ctx, time.Minute))
	}
	if err != nil {
		return m.name(), err
	}
	text := fmt.Sprintf("%s of %s", f, m.name())
	complaint, err := m.try(ctx, func() error { return v.settled(ctx) })
	if err != nil {
		return text, err
	}
	if complaint == "" {
		err := errors.Join(exactOrRefused(m.checkEvents(ctx, v.promised())), exactOrRefused(v.objects.count(ctx, m)))
		if err := errors.Join(err, v.work(ctx)); err != nil {
			return text, err
		}
		if err := v.repair(ctx, f); err != nil {
			complaint = err.Error()
		}
	}
	switch {
	case complaint == "":
		return text + ": repaired, or not in use", v.compare(ctx, v.r)
	case strings.HasPrefix(kind, "store/"):
		return text, fmt.Errorf("the store is not repaired: %s", complaint)
	}
	if err := f.namedIn(complaint); err != nil {
		return text, err
	}
	replaced, err := v.replace(ctx, m)
	if err != nil {
		return text, err
	}
	return fmt.Sprintf("%s: %s after %q", text, replaced, complaint), v.compare(ctx, v.r)
}

// exactOrRefused drops the error of a check that got no result to look at.
func exactOrRefused(err error) error {
	if statusOf(err) >= http.StatusInternalServerError || errors.Is(err, errNoAnswer) {
		return nil
	}
	return err
}

// repair compares the replicas until they are equal and all their files are good.
func (v *vandal) repair(ctx context.Context, f *flip) error {
	within := 10 * time.Second
	if strings.HasPrefix(f.name, "store/") || strings.HasPrefix(f.name, "_cold/") { // only those come from other nodes
		within = 90 * time.Second
	}
	return retry(ctx, within, func() error {
		if err := v.spoor(ctx, "cluster", "verify", "--server", v.pick(v.r).url(), "--key", adminKey); err != nil {
			return err
		}
		return v.onAll(func(m *machine) error { return v.spoor(ctx, "verify", "--server", m.url(), "--key", adminKey) })
	})
}

// strikeOldDay damages a segment in the object store. Its node must get another one.
func (v *vandal) strikeOldDay(ctx context.Context, kind string) (string, error) {
	f, err := flipBit(v.r, v.objects.bucket(), kind)
	if err != nil {
		return "before the damage", err
	}
	if err := v.onAll(func(m *machine) error { return exactOrRefused(v.objects.count(ctx, m)) }); err != nil {
		return f.String(), err
	}
	if err := v.repair(ctx, f); err != nil {
		return f.String(), fmt.Errorf("it is not repaired: %w", err)
	}
	return f.String() + ": repaired, or not in use", errors.Join(v.objects.check(ctx), v.compare(ctx, v.r))
}

// strikeBackup damages a backup. A restore must be right, or name the file. The next backup into that directory must be good.
func (v *vandal) strikeBackup(ctx context.Context, kind string) (string, error) {
	b := &backup{of: v.withKind("backups", kind), name: "nightly"}
	if b.of == nil {
		return "no backup has such a file any more", nil
	}
	if err := b.take(ctx); err != nil {
		return "before the damage", err
	}
	f, err := flipBit(v.r, filepath.Dir(b.dir()), kind)
	if err != nil {
		return b.of.name(), err
	}
	v.loose = f
	text := fmt.Sprintf("%s of %s", f, b.of.name())
	refused, err := b.restoreElsewhere(ctx)
	if refused != nil {
		text += ": not restored"
		err = f.namedIn(refused.Error())
	}
	if err != nil {
		return text, err
	}
	if refused = b.take(ctx); refused == nil {
		if refused, err = b.restoreElsewhere(ctx); err != nil {
			return text, fmt.Errorf("the next backup: %w", err)
		}
	}
	switch {
	case refused == nil:
		return text + "; the next backup is good", nil
	case kind != "deletions/encryption.json": // keys are never overwritten, because they may be those of another node
		return text, fmt.Errorf("the next backup has not replaced it: %w", refused)
	}
	return text + "; it stays damaged", f.namedIn(refused.Error())
}

// strikeArchive damages the archive. A replay must be right, or name the file. A new leader must go on with the archive and its
// deletions, or name the file and go on once it is back.
func (v *vandal) strikeArchive(ctx context.Context, kind string) (string, error) {
	if err := v.objects.awaitArchive(ctx, 2*time.Minute); err != nil {
		return "before the damage", err
	}
	f, err := flipBit(v.r, v.objects.bucket(), kind)
	if err != nil {
		return "before the damage", err
	}
	v.loose = f
	text := f.String()
	refused, err := v.objects.replay(ctx, "--rebuild")
	if refused != nil {
		text += ": not replayed"
		err = f.namedIn(refused.Error())
	}
	if err != nil {
		return text, err
	}
	var s clusterStatus
	if err := v.pick(v.r).get(ctx, http.MethodGet, "/api/cluster", "", &s); err != nil {
		return text, err
	}
	next := slices.DeleteFunc(v.all(), func(m *machine) bool { return m.name() == s.Leader })[0]
	if err := errors.Join(v.spoor(ctx, "cluster", "transfer", next.name(), "--server", next.url(), "--key", adminKey), v.work(ctx)); err != nil {
		return text, err
	}
	worked, outcome := time.Now(), "; the archive goes on"
	err = retry(ctx, time.Minute, func() error {
		err := v.objects.archiveIsNewerThan(ctx, worked)
		isDerived := kind == "events/*.parquet" || strings.HasPrefix(kind, "*/metadata/") // nodes can write those again
		if err != nil && f.namedIn(err.Error()) == nil && !isDerived {
			outcome = "; the archive stops and names it"
			return nil
		}
		return err
	})
	if err != nil {
		return text, err
	}
	return text + outcome, nil
}
