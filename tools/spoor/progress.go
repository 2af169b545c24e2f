package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/schollz/progressbar/v3"

	"spoor/server/ingestion/importer"
	"spoor/tools/internal/client"
	"spoor/tools/internal/render"
)

// meter shows the progress of an import.
type meter struct {
	bytes  int64 // of all files; 0 if unknown
	events int64 // 0 if unknown
}

// meterInterval is the time between two updates of the bar.
const meterInterval = 100 * time.Millisecond

// show draws a progress bar on a terminal until stop is called.
func (m meter) show(env *environment, progress func() importer.Progress) (stop func()) {
	if !env.StderrTerminal {
		return func() {}
	}
	total := int64(-1)
	switch {
	case m.events > 0:
		total = m.events
	case m.bytes > 0:
		total = m.bytes
	}
	bar := progressbar.NewOptions64(total,
		progressbar.OptionSetWriter(env.Stderr),
		progressbar.OptionSetWidth(30),
		progressbar.OptionSetPredictTime(total > 0),
		progressbar.OptionSetElapsedTime(true),
		progressbar.OptionClearOnFinish(),
		progressbar.OptionSetTheme(progressbar.Theme{Saucer: "█", SaucerPadding: "░", BarStart: "", BarEnd: ""}),
	)
	begin := time.Now()
	draw := func() {
		p := progress()
		rate := float64(p.Events) / max(time.Since(begin).Seconds(), 0.001)
		bar.Describe(fmt.Sprintf("%s events, %s/s", render.Count(p.Events), render.Count(int64(rate))))
		at := p.Bytes
		if m.events > 0 {
			at = p.Events
		}
		if total > 0 {
			at = min(at, total-1) // stop draws the last step
		}
		_ = bar.Set64(at)
	}

	done := make(chan struct{})
	var drawer sync.WaitGroup
	drawer.Go(func() {
		ticker := time.NewTicker(meterInterval)
		defer ticker.Stop()
		for {
			select {
			case <-done:
				return
			case <-ticker.C:
				draw()
			}
		}
	})
	return func() {
		close(done)
		drawer.Wait()
		_ = bar.Finish()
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

// barInterval is the time between two updates of a progress bar.
const barInterval = 100 * time.Millisecond

// bar shows a progress bar on a terminal until stop is called.
func (c *archiveConsole) bar(progress func() (done, total int64)) (stop func()) {
	if !c.Terminal {
		return func() {}
	}
	bar := progressbar.NewOptions64(-1,
		progressbar.OptionSetWriter(c.Stderr), progressbar.OptionSetWidth(30), progressbar.OptionSetPredictTime(true),
		progressbar.OptionSetElapsedTime(true), progressbar.OptionShowCount(), progressbar.OptionClearOnFinish(),
		progressbar.OptionSetTheme(progressbar.Theme{Saucer: "█", SaucerPadding: "░", BarStart: "", BarEnd: ""}))
	ended := make(chan struct{})
	var drawer sync.WaitGroup
	drawer.Go(func() {
		tick := time.NewTicker(barInterval)
		defer tick.Stop()
		for {
			select {
			case <-ended:
				return
			case <-tick.C:
				if done, total := progress(); total > 0 {
					bar.ChangeMax64(total)
					_ = bar.Set64(min(done, total-1)) // stop draws the last step
				}
			}
		}
	})
	return func() {
		close(ended)
		drawer.Wait()
		_ = bar.Finish()
	}
}
