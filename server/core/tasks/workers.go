package tasks

import (
	"context"
	"maps"
	"sync"
	"time"

	"spoor/engine"
)

// Worker is long-running work for one version of one document, such as forwarding events to a destination.
type Worker interface {
	// Run returns when ctx ends.
	Run(ctx context.Context)
}

// Workers keeps one worker running for each of some documents. The zero value has none.
type Workers[W Worker] struct {
	changing sync.Mutex // held while workers start or stop

	mu      sync.Mutex
	running map[string]*running[W] // by the name of the document
}

type running[W Worker] struct {
	worker  W
	version uint64
	cancel  context.CancelFunc
	done    chan struct{}
}

// Keep stops the workers whose document was changed or deleted, and then starts the missing ones. start returns false for a
// document that needs no worker.
func (ws *Workers[W]) Keep(ctx context.Context, documents func() []engine.Document, start func(name string) (W, bool)) {
	ws.changing.Lock()
	defer ws.changing.Unlock()
	versions := map[string]uint64{}
	for _, d := range documents() {
		versions[d.Name] = d.Index
	}
	ws.stop(func(name string, version uint64) bool { return versions[name] != version })
	for name, version := range versions {
		if _, isRunning := ws.Get(name); isRunning {
			continue
		}
		if worker, isNeeded := start(name); isNeeded {
			ws.start(ctx, name, &running[W]{worker: worker, version: version, done: make(chan struct{})})
		}
	}
}

func (ws *Workers[W]) start(ctx context.Context, name string, r *running[W]) {
	ctx, r.cancel = context.WithCancel(ctx)
	go func() {
		defer close(r.done)
		r.worker.Run(ctx)
	}()
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if ws.running == nil {
		ws.running = map[string]*running[W]{}
	}
	ws.running[name] = r
}

// Get returns the worker of a document, if one is running.
func (ws *Workers[W]) Get(name string) (worker W, isRunning bool) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if r := ws.running[name]; r != nil {
		return r.worker, true
	}
	return worker, false
}

// Pause stops the worker of a document and keeps any from starting until resume is called, so that the caller can change what
// the worker has saved.
func (ws *Workers[W]) Pause(name string) (resume func()) {
	ws.changing.Lock()
	ws.stop(func(other string, _ uint64) bool { return other == name })
	return ws.changing.Unlock
}

// StopAll stops all workers and waits for them.
func (ws *Workers[W]) StopAll() {
	ws.changing.Lock()
	defer ws.changing.Unlock()
	ws.stop(func(string, uint64) bool { return true })
}

// stop ends some workers, all at once. The caller holds changing.
func (ws *Workers[W]) stop(selects func(name string, version uint64) bool) {
	ws.mu.Lock()
	ending := maps.Clone(ws.running)
	ws.mu.Unlock()
	maps.DeleteFunc(ending, func(name string, r *running[W]) bool { return !selects(name, r.version) })
	for _, r := range ending {
		r.cancel()
	}
	for name, r := range ending {
		<-r.done
		ws.mu.Lock()
		delete(ws.running, name)
		ws.mu.Unlock()
	}
}

// keepEvery is how soon a worker follows a change of its document.
const keepEvery = 500 * time.Millisecond

// Job returns a job that calls Keep, and that stops all workers when it stops.
func (ws *Workers[W]) Job(name string, documents func() []engine.Document, start func(name string) (W, bool)) Job {
	return Job{Name: name, Every: keepEvery, Stop: ws.StopAll, Run: func(ctx context.Context) error {
		ws.Keep(ctx, documents, start)
		return nil
	}}
}
