//go:build linux

// Trials lets a cluster of real servers live through what happens to machines: crashes, failing disks, wrong clocks, broken
// networks, and operators. Meanwhile, clients write down everything that the servers confirm. At the end, all of it must hold
// on each machine: no event is lost or stored twice, nobody who was deleted is back, and settings are those that were saved last.
//
// Each scenario is derived from a seed. Needs Linux, root and iproute2. See docs/internals/testing.md.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "trials:", err)
		os.Exit(1)
	}
}

// options are those of the command line.
type options struct {
	seed                        uint64
	length                      time.Duration
	scenarios, steps            int
	nodes, clients, days, sizes int
	only, source, from, charts  string
	keep, built, with           string
	soak, fuzz, outage          time.Duration
	kills, gigabytes            int
	rate, visits                int
	attack, damage              bool
	verbose                     bool
}

func readOptions(steps string) (o options, err error) {
	flag.Uint64Var(&o.seed, "seed", uint64(time.Now().Unix()), "`seed` of the first scenario; the next one has the next number")
	flag.DurationVar(&o.length, "time", 10*time.Minute, "begin no more scenarios after this time")
	flag.IntVar(&o.scenarios, "scenarios", 0, "end after this many scenarios")
	flag.StringVar(&o.only, "only", "", "only these steps, such as disk,crash. There are: "+steps+". With -sizes or -damage, only those whose name contains this")
	flag.IntVar(&o.steps, "steps", 8, "steps of each scenario")
	flag.IntVar(&o.nodes, "nodes", 3, "nodes of the cluster")
	flag.IntVar(&o.clients, "clients", 4, "clients that send events")
	flag.StringVar(&o.with, "with", "", "more `clients` in scenarios: go and node send events through these SDKs, queries compares results with the oracle. By default all, or none with -only")
	flag.StringVar(&o.source, "source", ".", "source `directory` of spoor")
	flag.StringVar(&o.from, "from", "", "`commit` of an earlier version; every third scenario begins with it and upgrades")
	flag.IntVar(&o.days, "days", 0, "live through this many days with one server, instead of scenarios with a cluster")
	flag.IntVar(&o.sizes, "sizes", 0, "load unusual amounts of everything into one server, with up to 10 times this `number` of events")
	flag.StringVar(&o.charts, "charts", "", "`directory` for charts of what the servers needed, with -days or -soak")
	flag.StringVar(&o.keep, "keep", "", "`directory` for binaries, and for the evidence of scenarios that fail; by default a temporary one")
	flag.StringVar(&o.built, "binary", "", "use this `file` instead of building spoor; its clock cannot be set")
	flag.IntVar(&o.kills, "kills", 0, "kill the nodes of one cluster this many times")
	flag.DurationVar(&o.outage, "outage", 0, "take the object store away from one cluster for this time")
	flag.DurationVar(&o.soak, "soak", 0, "send mixed traffic to one cluster for this time, and measure what it needs")
	flag.IntVar(&o.visits, "visits", 60, "most visits per second with -soak, of 12 events each")
	flag.IntVar(&o.gigabytes, "gigabytes", 0, "load this much data into a server with 512 MiB of memory")
	flag.BoolVar(&o.attack, "attack", false, "try known attacks on a server")
	flag.BoolVar(&o.damage, "damage", false, "damage each kind of file of one cluster, its backups and its archive")
	flag.DurationVar(&o.fuzz, "fuzz", 0, "send malformed input to every port for this time")
	flag.IntVar(&o.rate, "rate", 200, "most inputs per second of each fuzzer")
	flag.BoolVar(&o.verbose, "v", false, "print each step")
	flag.Parse()
	if o.with == "" && o.only == "" {
		o.with = strings.Join(moreClients, ",")
	}
	hasScenarios := o.sizes == 0 && o.gigabytes == 0 && o.days == 0 && !o.attack && !o.damage && o.fuzz == 0
	if o.with == "" || !hasScenarios {
		o.with = "none"
	}
	for _, name := range strings.Split(o.with, ",") {
		if name != "none" && !slices.Contains(moreClients, name) {
			return o, fmt.Errorf("-with: no client is called %q; choose from %s, or none", name, strings.Join(moreClients, ", "))
		}
	}
	return o, nil
}

// moreClients are those that -with chooses from.
var moreClients = []string{"go", "node", "queries"}

func (o *options) has(client string) bool { return slices.Contains(strings.Split(o.with, ","), client) }

func run() (err error) {
	var names []string
	for _, s := range steps() {
		names = append(names, s.name)
	}
	o, err := readOptions(strings.Join(names, ", "))
	if err != nil {
		return err
	}

	// The network and the disks exist only for this process and its children.
	const inside = "SPOOR_TRIALS_INSIDE"
	if os.Getenv(inside) == "" {
		if err := possible(); err != nil {
			return err
		}
		if err := errors.Join(downloadModules(&o), installSDKs(&o)); err != nil {
			return err
		}
		self := exec.Command("/proc/self/exe", os.Args[1:]...)
		self.Env = append(os.Environ(), inside+"=1")
		self.Stdin, self.Stdout, self.Stderr = os.Stdin, os.Stdout, os.Stderr
		self.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS | syscall.CLONE_NEWNET, Pdeathsig: syscall.SIGKILL}
		signal.Ignore(os.Interrupt) // the child gets it, too
		return self.Run()
	}
	ctx, cancel := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer cancel()

	if o.keep == "" {
		if o.keep, err = os.MkdirTemp("", "spoor-trials-"); err != nil {
			return err
		}
		defer func() {
			if err == nil {
				remove(o.keep)
			}
		}()
	}
	t := &trials{options: o, binary: filepath.Join(o.keep, "spoor")}
	if t.binary, err = filepath.Abs(t.binary); err != nil {
		return err
	}
	if t.keep = filepath.Dir(t.binary); o.built != "" {
		t.binary, err = filepath.Abs(o.built)
	} else {
		err = build(o.source, t.binary)
	}
	if err != nil {
		return err
	}
	if o.from != "" {
		t.old = filepath.Join(t.keep, "spoor-"+o.from)
		if err := buildCommit(o.source, o.from, t.old); err != nil {
			return err
		}
	}
	if t.apps, err = buildApps(&t.options); err != nil {
		return err
	}
	if t.network, err = newNetwork(); err != nil {
		return err
	}
	name, trial := t.single(ctx)
	if trial == nil {
		return t.playAll(ctx)
	}
	w, err := t.world(name, t.clients)
	if err != nil {
		return err
	}
	w.plainDisks = true
	err = trial(w)
	if err = errors.Join(err, w.close()); err != nil {
		return fmt.Errorf("%s with seed %d FAILED: %w\n  logs and data: %s", name, o.seed, err, w.dir)
	}
	remove(w.dir)
	return nil
}

// downloadModules gets what the builds need. They run in the network of the trials, which has no way out.
func downloadModules(o *options) error {
	const download = "go list -deps ./tools/spoor >/dev/null\n"
	script := ""
	if o.built == "" {
		script = download
	}
	if o.from != "" {
		script += `old=$(mktemp -d); trap 'rm -rf "$old"' EXIT; git archive "$1" | tar -x -C "$old"; cd "$old"; ` + download
	}
	cmd := exec.Command("sh", "-ec", script, "sh", o.from)
	cmd.Dir = o.source
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("download Go modules: %w: %s", err, out)
	}
	return nil
}

// possible says why this machine cannot run the trials.
func possible() error {
	if os.Geteuid() != 0 {
		return errors.New("creating machines needs root")
	}
	if err := sh(`unshare --net --mount sh -ec 'mount -t tmpfs none /run; ip netns add probe; nsenter --net=/run/netns/probe ip tuntap add mode tap; : <>/dev/fuse'`); err != nil {
		return fmt.Errorf("creating machines needs iproute2, namespaces, /dev/net/tun and /dev/fuse: %w", err)
	}
	return nil
}

// single returns the trial that the options choose instead of random scenarios, or nil.
func (t *trials) single(ctx context.Context) (name string, trial func(*world) error) {
	r := rand.New(rand.NewPCG(t.seed, 0))
	scenario := func(s step, maxPause time.Duration) (string, func(*world) error) {
		return s.name, func(w *world) error {
			w.maxPause = maxPause
			w.offloads = t.outage > 0 || t.soak > 0 && s3Server() != ""
			result, err := w.play(ctx, r, []step{s}, t.nodes)
			if err == nil {
				fmt.Printf("%s %d: %s\n", s.name, t.seed, result)
			}
			return err
		}
	}
	switch {
	case t.sizes > 0:
		return "sizes", func(w *world) error { return grow(ctx, w, t.sizes, t.only) }
	case t.gigabytes > 0:
		return "volume", func(w *world) error { return fill(ctx, w, t.gigabytes) }
	case t.days > 0:
		return "year", func(w *world) error { return simulate(ctx, w, &t.options) }
	case t.attack:
		return "attack", func(w *world) error { return attack(ctx, w) }
	case t.damage:
		return "damage", func(w *world) error { return damageAll(ctx, w, r, t.only) }
	case t.fuzz > 0:
		return "fuzz", func(w *world) error { return fuzz(ctx, w, &t.options) }
	case t.kills > 0:
		return scenario(killOften(t.kills), 400*time.Millisecond)
	case t.outage > 0:
		return scenario(storeAway(t.outage), 5*time.Second)
	case t.soak > 0:
		return scenario(soak(t.soak, t.visits, t.charts), time.Second)
	}
	return "", nil
}

// trials are what all scenarios have in common.
type trials struct {
	options
	binary  string
	old     string              // binary of an earlier version, or ""
	apps    map[string][]string // commands by SDK
	network *network
}

func (t *trials) world(name string, clients int) (*world, error) {
	dir := filepath.Join(t.keep, name)
	remove(dir) // of an earlier run
	w := newWorld(dir, t.binary, t.network, clients)
	for _, sdk := range slices.Sorted(maps.Keys(t.apps)) {
		w.addApp(sdk, t.apps[sdk])
	}
	if t.has("queries") {
		w.study = newStudy(w)
	}
	w.say = func(format string, args ...any) {
		if t.verbose {
			fmt.Printf("  "+format+"\n", args...)
		}
	}
	return w, os.MkdirAll(dir, 0o755)
}

// chosen returns the steps that may happen.
func (t *trials) chosen() (chosen []step, err error) {
	if t.only == "" {
		return slices.DeleteFunc(steps(), func(s step) bool {
			return s.name == "clock" && t.built != "" || s.name == "store-away" && s3Server() == ""
		}), nil
	}
	for _, name := range strings.Split(t.only, ",") {
		i := slices.IndexFunc(steps(), func(s step) bool { return s.name == name })
		if i < 0 {
			return nil, fmt.Errorf("no step is called %q; see -help", name)
		}
		chosen = append(chosen, steps()[i])
	}
	return chosen, nil
}

// playAll plays scenarios until the time is over.
func (t *trials) playAll(ctx context.Context) error {
	chosen, err := t.chosen()
	if err != nil {
		return err
	}
	began, failed, played := time.Now(), 0, 0
	for ; ctx.Err() == nil && (played == 0 || time.Since(began) < t.length) && (t.scenarios == 0 || played < t.scenarios); played++ {
		scenario := t.seed + uint64(played)
		w, err := t.world(fmt.Sprintf("scenario-%d", scenario), t.clients)
		if err != nil {
			return err
		}
		r := rand.New(rand.NewPCG(scenario, 0))
		plot := make([]step, t.steps)
		for i := range plot {
			plot[i] = chosen[r.IntN(len(chosen))]
			if r.IntN(3) == 0 {
				plot[i] = both(plot[i], chosen[r.IntN(len(chosen))])
			}
		}
		if t.old != "" && scenario%3 == 0 {
			w.old = t.old
			w.study = nil // an earlier version lacks parts of the language
			half := len(plot) / 2
			plot = slices.Concat(earlier(plot[:half]), []step{{"upgrade", upgrade}}, plot[half:])
		}
		w.plainDisks = !happens(plot, "disk")
		w.offloads = w.old == "" && (happens(plot, "store-away") || scenario%2 == 0 && t.only == "" && s3Server() != "")
		at := time.Now()
		result, err := w.play(ctx, r, plot, t.nodes)
		err = errors.Join(err, w.close())
		switch took := time.Since(at).Round(time.Second); {
		case ctx.Err() != nil:
			return errors.New("interrupted")
		case err != nil:
			failed++
			fmt.Printf("scenario %d FAILED after %s: %v\n  steps: %s\n  logs and data: %s\n", scenario, took, err, strings.Join(result.steps, "; "), w.dir)
		default:
			fmt.Printf("scenario %d: %s. %s\n", scenario, took, result)
			remove(w.dir)
		}
	}
	if failed > 0 {
		return fmt.Errorf("%d of %d scenarios failed", failed, played)
	}
	fmt.Printf("%d scenarios passed\n", played)
	return nil
}

// simulate lets time pass for one server.
func simulate(ctx context.Context, w *world, o *options) error {
	if o.built != "" {
		return errors.New("-days sets the clock; leave out -binary")
	}
	began := time.Now()
	weeks, err := liveYear(ctx, w, rand.New(rand.NewPCG(o.seed, 0)), time.Date(2027, 9, 1, 0, 0, 0, 0, time.UTC), o.days)
	for _, m := range weeks {
		fmt.Printf("%s  %4.0f MB memory  %5.1f MB disk  %3.0f files  %3.0f goroutines  slowest write %5.1f ms, query %5.1f ms\n",
			m.at.Format(time.DateOnly), m.memory/1e6, m.disk/1e6, m.files, m.goroutines, m.write, m.query)
	}
	if err != nil {
		return err
	}
	if o.charts != "" { // also of a server that grows: they show since when
		err = draw(o.charts, "year", func(at time.Time) string { return at.Format("Jan 2006") }, weeks)
	}
	if err := errors.Join(err, flat(weeks)); err != nil {
		return err
	}
	fmt.Printf("%d days in %s: all results as expected\n", o.days, time.Since(began).Round(time.Second))
	return nil
}
