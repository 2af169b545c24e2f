package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"strings"
	"sync"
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
	if !env.StderrTerminal {
		return func() {}
	}
	return redraw(env.Stderr, func(elapsed time.Duration) string {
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

// redraw keeps a line on a terminal up to date until stop is called, which erases it.
func redraw(terminal io.Writer, line func(elapsed time.Duration) string) (stop func()) {
	begin := time.Now()
	done := make(chan struct{})
	var drawer sync.WaitGroup
	drawer.Go(func() {
		ticker := time.NewTicker(progressEvery)
		defer ticker.Stop()
		for {
			select {
			case <-done:
				_, _ = fmt.Fprint(terminal, "\r\x1b[K")
				return
			case <-ticker.C:
				_, _ = fmt.Fprintf(terminal, "\r%s\x1b[K", line(time.Since(begin)))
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
	watch, stop := context.WithCancel(ctx)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		shown := false
		for wait := progressAfter; ; wait = progressEvery {
			select {
			case <-watch.Done():
				if shown {
					_, _ = fmt.Fprint(env.Stderr, "\r\x1b[K")
				}
				return
			case <-time.After(wait):
			}
			if share, ok, err := server.Progress(watch, id); err == nil && ok {
				shown = true
				_, _ = fmt.Fprintf(env.Stderr, "\r%s", progressBar(share))
			}
		}
	}()
	answer, err := ask(client.WithQueryID(ctx, id))
	stop()
	<-ended
	return answer, err
}

// progressBar draws a share between 0 and 1 as a bar with a percentage.
func progressBar(share float64) string {
	done := min(max(int(share*progressWidth), 0), progressWidth)
	return fmt.Sprintf("%s%s %3.0f %%", strings.Repeat("█", done), strings.Repeat("░", progressWidth-done), 100*share)
}

// shareBar returns a function that updates a progress bar, at most once per progressEvery, and a
// function that removes it.
func shareBar(env *environment) (told func(done, total int64), hide func()) {
	if !env.StderrTerminal {
		return func(int64, int64) {}, func() {}
	}
	var drawn time.Time
	told = func(done, total int64) {
		if now := time.Now(); total > 0 && now.Sub(drawn) >= progressEvery {
			drawn = now
			_, _ = fmt.Fprintf(env.Stderr, "\r%s", progressBar(float64(done)/float64(total)))
		}
	}
	return told, func() {
		if !drawn.IsZero() {
			_, _ = fmt.Fprint(env.Stderr, "\r\x1b[K")
		}
	}
}

// bar shows a progress bar on a terminal until stop is called.
func (c *archiveConsole) bar(progress func() (done, total int64)) (stop func()) {
	if !c.Terminal {
		return func() {}
	}
	return redraw(c.Stderr, func(elapsed time.Duration) string {
		done, total := progress()
		return render.Count(done) + " of " + render.Count(total) + estimate(done, total, elapsed)
	})
}
