package tasks

import (
	"context"
	"errors"
	"time"

	"github.com/cenkalti/backoff/v5"
)

// jitter is the share by which a pause varies, so that those who failed together do not retry together.
const jitter = 0.2

// Backoff returns pauses that double from first up to longest. Reset starts them again.
func Backoff(first, longest time.Duration) *backoff.ExponentialBackOff {
	return &backoff.ExponentialBackOff{InitialInterval: first, MaxInterval: longest, Multiplier: 2, RandomizationFactor: jitter}
}

// PauseAfter returns the next pause after a failure. An error with the method RetryIn, such as a response with Retry-After, can
// ask for a longer one, up to the longest of pauses.
func PauseAfter(err error, pauses *backoff.ExponentialBackOff) time.Duration {
	pause := pauses.NextBackOff()
	var asks interface{ RetryIn() time.Duration }
	switch {
	case errors.Is(err, errPanic):
		return max(pause, panicPause)
	case errors.As(err, &asks):
		return max(pause, min(asks.RetryIn(), pauses.MaxInterval))
	}
	return pause
}

// Retry calls try again after a pause while mayPass says that its error is temporary, for at most the given time. It returns the
// last error of try, or that of ctx.
func Retry(ctx context.Context, pause, within time.Duration, mayPass func(error) bool, try func() error) error {
	err := try()
	if err == nil || within < pause || !mayPass(err) { // the usual case allocates nothing
		return err
	}
	Sleep(ctx, pause)
	_, err = backoff.Retry(ctx, func() (none struct{}, err error) {
		if err = try(); err != nil && !mayPass(err) {
			err = backoff.Permanent(err)
		}
		return none, err
	}, backoff.WithBackOff(backoff.NewConstantBackOff(pause)), backoff.WithMaxElapsedTime(within))
	return err
}

// Sleep returns true after a pause, or false when ctx ends.
func Sleep(ctx context.Context, pause time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-time.After(pause):
	}
	return ctx.Err() == nil
}
