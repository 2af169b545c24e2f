package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"spoor/server/ingestion/importer"
	"spoor/tools/internal/client"
	"spoor/tools/internal/render"
)

// meter shows the progress of an import.
type meter struct {
	bytes  int64 // of all files; 0 if unknown
	events int64 // 0 if unknown
}

// show draws a progress bar on a terminal until stop is called.
func (m meter) show(env *environment, progress func() importer.Progress) (stop func()) {
	return env.redraw(func(elapsed time.Duration) string {
		p := progress()
		line := fmt.Sprintf("%s events, %s/s", render.Count(p.Events), render.Count(int64(float64(p.Events)/elapsed.Seconds())))
		if m.events > 0 {
			return line + estimate(p.Events, m.events, elapsed)
		}
		return line + estimate(p.Bytes, m.bytes, elapsed)
	})
}

// estimate returns a bar with the remaining time, or "" while there is nothing to estimate from.
func estimate(done, total int64, elapsed time.Duration) string {
	if done <= 0 || total <= 0 {
		return ""
	}
	share := min(1, float64(done)/float64(total))
	remaining := time.Duration(float64(elapsed) * (1 - share) / share)
	return fmt.Sprintf(" %s, %s left", progressBar(share), remaining.Round(time.Second))
}

// redraw keeps a line on a terminal up to date until stop is called, which erases it. Without a terminal, it does nothing.
func (env *environment) redraw(line func(elapsed time.Duration) string) (stop func()) {
	if !env.StderrTerminal {
		return func() {}
	}
	begin := time.Now()
	done := make(chan struct{})
	var drawer sync.WaitGroup
	drawer.Go(func() {
		ticker := time.NewTicker(progressEvery)
		defer ticker.Stop()
		for {
			select {
			case <-done:
				env.notef("\r\x1b[K")
				return
			case <-ticker.C:
				env.notef("\r%s\x1b[K", line(time.Since(begin)))
			}
		}
	})
	return func() {
		close(done)
		drawer.Wait()
	}
}

// Progress of a query is shown after progressAfter, and updated every progressEvery.
const (
	progressAfter = 500 * time.Millisecond
	progressEvery = 200 * time.Millisecond
	progressWidth = 30
)

// withProgress runs a query and shows its progress on a terminal if it takes long.
func withProgress[T any](ctx context.Context, env *environment, server *client.Client,
	ask func(ctx context.Context) (T, error),
) (T, error) {
	if !env.StderrTerminal {
		return ask(ctx)
	}
	id := rand.Text()
	watch, cancel := context.WithCancel(ctx)
	defer env.redraw(func(elapsed time.Duration) string {
		if elapsed < progressAfter {
			return ""
		}
		share, isRunning, _ := server.Progress(watch, id) // the query itself reports errors
		if !isRunning {
			return ""
		}
		return progressBar(share)
	})()
	defer cancel()
	return ask(client.WithQueryID(ctx, id))
}

// progressBar draws a share between 0 and 1 as a bar with a percentage.
func progressBar(share float64) string {
	done := min(max(int(share*progressWidth), 0), progressWidth)
	return fmt.Sprintf("%s%s %3.0f %%", strings.Repeat("█", done), strings.Repeat("░", progressWidth-done), 100*share)
}

// shareBar shows a progress bar for work that reports to told, until hide is called.
func shareBar(env *environment) (told func(done, total int64), hide func()) {
	var latest atomic.Pointer[[2]int64]
	told = func(done, total int64) { latest.Store(&[2]int64{done, total}) }
	return told, env.redraw(func(time.Duration) string {
		if p := latest.Load(); p != nil && p[1] > 0 {
			return progressBar(float64(p[0]) / float64(p[1]))
		}
		return ""
	})
}

// bar shows a progress bar on a terminal until stop is called.
func (env *environment) bar(progress func() (done, total int64)) (stop func()) {
	return env.redraw(func(elapsed time.Duration) string {
		done, total := progress()
		return render.Count(done) + " of " + render.Count(total) + estimate(done, total, elapsed)
	})
}
