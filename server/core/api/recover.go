package api

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"time"
)

// PanicPause is how long background work waits after a panic.
const PanicPause = 10 * time.Second

// Try calls a step of background work. A panic is logged and returned as an error, so that the work can go on.
func Try(log *slog.Logger, step func() error) (err error) {
	defer Recover(log, &err)
	return step()
}

// Repeat calls step every interval until ctx ends. A panic is logged, and the work goes on after a while.
func Repeat(ctx context.Context, log *slog.Logger, interval time.Duration, step func()) {
	clock := time.NewTimer(interval)
	defer clock.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-clock.C:
		}
		pause := interval
		if Try(log, func() error { step(); return nil }) != nil {
			pause = PanicPause
		}
		clock.Reset(pause)
	}
}

// Sleep returns after a pause, or when ctx ends.
func Sleep(ctx context.Context, pause time.Duration) {
	timer := time.NewTimer(pause)
	defer timer.Stop()
	select {
	case <-ctx.Done():
	case <-timer.C:
	}
}

// Recover turns a panic into an error, and logs its cause. Background work that depends on stored documents defers it:
// otherwise one document could stop the server after each restart.
func Recover(log *slog.Logger, err *error) {
	if p := recover(); p != nil {
		log.Error("background work panicked", "panic", fmt.Sprint(p), "stack", string(debug.Stack()))
		*err = errors.New("internal error; the server's log has the reason")
	}
}
