//go:build linux

package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"time"
)

// An app is a program that sends the events of a ledger through an SDK with a spool. The SDK chooses their eventIds.
// Its events are numbered from 0, and it talks to the trials in lines:
//
//	N             to the app: track the events below N
//	queued N      the SDK has taken them; they must survive kill -9
//	delivered N   the SDK says that the server has them
//
// Every other line is an error, such as an event that the server has refused.
type app struct {
	sdk      string // "go" or "node"
	command  []string
	dir      string // for its spool and its log
	endpoint string
	ledger   *ledger
	kills    int

	process *exec.Cmd // nil while it is down
	input   io.Writer
	ended   chan struct{}

	mu     sync.Mutex
	queued int
	failed error
}

// installSDKs gets what buildApps needs from the internet.
func installSDKs(o *options) error {
	dir := filepath.Join(o.source, "sdk", "js")
	if _, err := os.Stat(filepath.Join(dir, "node_modules", "esbuild")); err == nil || !o.has("node") || !hasNode() {
		return nil
	}
	_, err := command(dir, "npm", "ci", "--no-audit", "--no-fund", "--ignore-scripts", "--prefer-offline", "--loglevel=error")
	return err
}

func hasNode() bool {
	_, node := exec.LookPath("node")
	_, npm := exec.LookPath("npm")
	return node == nil && npm == nil
}

// buildApps builds the apps that the options ask for, with the SDKs in the source directory. It returns their commands by SDK.
func buildApps(o *options) (map[string][]string, error) {
	source, err := filepath.Abs(o.source)
	if err != nil {
		return nil, err
	}
	apps, built := filepath.Join(source, "tools", "trials", "apps"), filepath.Join(o.keep, "apps")
	commands := map[string][]string{}
	if o.has("go") {
		commands["go"] = []string{filepath.Join(built, "app")}
		if _, err := command(filepath.Join(apps, "go"), "go", "build", "-o", commands["go"][0], "."); err != nil {
			return nil, err
		}
	}
	if !o.has("node") {
		return commands, nil
	}
	if !hasNode() {
		fmt.Println("No events go through the SDK for Node: node or npm is not installed.")
		return commands, nil
	}
	if _, err := command(filepath.Join(source, "sdk", "js"), "node", "scripts/build.mjs", "--out", built); err != nil {
		return nil, err
	}
	sdk := filepath.Join(built, "node.mjs") // without a package.json, the name says that it is a module
	commands["node"] = []string{"node", filepath.Join(apps, "node", "app.mjs"), sdk}
	return commands, os.Rename(filepath.Join(built, "node.js"), sdk)
}

// addApp gives the world another client.
func (w *world) addApp(sdk string, command []string) {
	l := &ledger{number: len(w.ledgers)}
	l.app = &app{sdk: sdk, command: command, dir: filepath.Join(w.dir, "app-"+sdk), ledger: l}
	w.ledgers = append(w.ledgers, l)
	w.apps = append(w.apps, l.app)
}

// startApps starts the apps behind a load balancer, because an SDK knows only one address. It chooses machines at random, also
// those that are down, and loses every tenth response.
func (w *world) startApps() error {
	if len(w.apps) == 0 {
		return nil
	}
	w.balancer = httptest.NewServer(&httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			all := w.all()
			r.Out.URL.Scheme = "http"
			r.Out.URL.Host = address(all[rand.IntN(len(all))].number) + ":7480"
		},
		ModifyResponse: func(*http.Response) error {
			if rand.IntN(10) == 0 {
				return errNoAnswer
			}
			return nil
		},
		Transport: &http.Transport{DisableKeepAlives: true},
		ErrorLog:  log.New(io.Discard, "", 0),
	})
	for _, a := range w.apps {
		a.endpoint = w.balancer.URL
		if err := errors.Join(os.MkdirAll(a.dir, 0o755), a.start()); err != nil {
			return err
		}
	}
	return nil
}

func (a *app) start() error {
	output, err := os.OpenFile(filepath.Join(a.dir, "log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	defer output.Close()
	cmd := exec.Command(a.command[0], a.command[1:]...)
	cmd.Env = append(os.Environ(), "ENDPOINT="+a.endpoint, "KEY="+adminKey, "SPOOL="+filepath.Join(a.dir, "spool"),
		fmt.Sprint("CLIENT=", a.ledger.number), fmt.Sprint("QUEUED=", a.queued))
	cmd.Stderr = output
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if a.input, err = cmd.StdinPipe(); err != nil {
		return err
	}
	lines, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	ended := make(chan struct{})
	a.process, a.ended = cmd, ended
	go func() {
		defer close(ended)
		for s := bufio.NewScanner(lines); s.Scan(); {
			a.hear(s.Text())
		}
		_ = cmd.Wait()
	}()
	return nil
}

// hear writes down what the app says.
func (a *app) hear(line string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	var what string
	var n int
	switch _, err := fmt.Sscan(line, &what, &n); {
	case err == nil && what == "queued":
		a.queued = n
	case err == nil && what == "delivered":
		a.ledger.mu.Lock()
		defer a.ledger.mu.Unlock()
		if n > a.ledger.acked {
			a.ledger.acked = n
			a.ledger.lastWrite = time.Now()
		}
	case a.failed == nil:
		a.failed = fmt.Errorf("the app says: %.500s", line)
	}
}

func (a *app) kill() {
	if a.process != nil {
		_ = a.process.Process.Kill()
		<-a.ended
		a.process = nil
	}
}

// await waits until the app has come as far as done wants, which gets the numbers of its events.
func (a *app) await(ctx context.Context, done func(sent, queued, delivered int) bool) error {
	for deadline := time.Now().Add(2 * time.Minute); ctx.Err() == nil; pause(ctx, 20*time.Millisecond) {
		a.mu.Lock()
		queued, failed := a.queued, a.failed
		a.mu.Unlock()
		a.ledger.mu.Lock()
		sent, delivered := a.ledger.sent, a.ledger.acked
		a.ledger.mu.Unlock()
		select {
		case <-a.ended:
			return fmt.Errorf("the app has ended; see its log in %s", a.dir)
		default:
		}
		if failed != nil || done(sent, queued, delivered) {
			return failed
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("of %d events, %d are queued and %d delivered after two minutes", sent, queued, delivered)
		}
	}
	return ctx.Err()
}

// use is the life of an app: it tracks events whether the cluster is there or not, and is killed now and then.
func (a *app) use(ctx context.Context, r *rand.Rand) error {
	// About 100 events a second. The queues of the SDKs hold 100,000, and drop older ones.
	const mostEvents, mostPause, mostQueued = 50, 500 * time.Millisecond, 50_000
	for ctx.Err() == nil {
		a.ledger.mu.Lock()
		a.ledger.sent = min(a.ledger.sent+1+r.IntN(mostEvents), a.ledger.acked+mostQueued)
		until := a.ledger.sent
		a.ledger.mu.Unlock()
		_, _ = fmt.Fprintln(a.input, until) // await notices if it has ended
		err := a.await(ctx, func(sent, queued, _ int) bool { return queued == sent })
		if err == nil && r.IntN(40) == 0 {
			a.kills++
			a.kill()
			err = a.start()
		}
		if err != nil && ctx.Err() == nil {
			return fmt.Errorf("SDK for %s: %w", a.sdk, err)
		}
		pause(ctx, time.Duration(r.Int64N(int64(mostPause))))
	}
	return nil
}

// drain waits until the SDK has delivered everything that it took, and ends the app.
func (a *app) drain(ctx context.Context) error {
	defer a.kill()
	if err := a.await(ctx, func(sent, _, delivered int) bool { return delivered == sent }); err != nil {
		return fmt.Errorf("SDK for %s: %w", a.sdk, err)
	}
	return nil
}
