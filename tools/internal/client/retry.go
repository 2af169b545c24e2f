package client

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/cenkalti/backoff/v5"

	"spoor/internal/sockets"
)

// Delays between retries.
const (
	firstWait = 100 * time.Millisecond
	maxWait   = 10 * time.Second
	// maxRetryAfter is the longest Retry-After that the client obeys.
	maxRetryAfter = time.Minute
	// maxPatience is how long a query is retried while a user waits.
	maxPatience = 10 * time.Second
)

var errGiveUp = errors.New("no more tries")

// again reports whether the request may succeed later: its events are not stored, or it is unknown
// whether they are. Queries are retried only if the server was too busy to run them.
func again(m message, answer reply) bool {
	switch answer.status {
	case http.StatusTooManyRequests:
		return true
	case http.StatusServiceUnavailable:
		var e *Error
		return !m.asking || errors.As(errorOf(answer), &e) && e.Code != "timeout"
	case http.StatusInternalServerError, http.StatusBadGateway, http.StatusGatewayTimeout, http.StatusRequestTimeout:
		return !m.asking
	}
	return false
}

// unreachable reports whether nothing listens at the address, as opposed to a busy or restarting
// server.
func unreachable(err error) bool {
	var dns *net.DNSError
	return errors.Is(err, sockets.ErrConnectionRefused) || errors.As(err, &dns)
}

// untrusted explains an error of TLS that trying again does not help. It returns nil for others.
func untrusted(err error) error {
	var certificate *tls.CertificateVerificationError
	var record tls.RecordHeaderError
	switch {
	case err == nil:
		return nil
	case errors.As(err, &certificate):
		unknown := x509.UnknownAuthorityError{}
		if errors.As(err, &unknown) {
			return fmt.Errorf("%w; if the server's certificate is of your own authority, name that with --ca FILE", err)
		}
		return err
	case errors.As(err, &record), strings.Contains(err.Error(), "server gave HTTP response to HTTPS client"):
		return fmt.Errorf("%w; the server does not use TLS, so write http:// in its address", err)
	}
	return nil
}

// policy limits retries.
type policy struct {
	retryFor time.Duration
	wait     func(context.Context, time.Duration) error
	now      func() time.Time
}

// tries counts the attempts of a request.
type tries struct {
	policy *policy
	until  time.Time
	pauses backoff.ExponentialBackOff
	n      int // attempts so far
}

func (p *policy) begin(m message) tries {
	patience := p.retryFor
	if m.asking {
		patience = min(patience, maxPatience)
	}
	return tries{policy: p, until: p.now().Add(patience), pauses: newPauses(maxWait), n: 1}
}

// newPauses returns pauses that double up to about longest, each within 50% of its mean.
func newPauses(longest time.Duration) backoff.ExponentialBackOff {
	return backoff.ExponentialBackOff{InitialInterval: firstWait, MaxInterval: longest, Multiplier: 2, RandomizationFactor: 0.5}
}

// next waits before the next attempt: as long as the server asked for, or else with exponential
// backoff and jitter.
func (t *tries) next(ctx context.Context, asked time.Duration) error {
	d := min(asked, maxRetryAfter)
	if d == 0 {
		d = t.pauses.NextBackOff()
	}
	if t.policy.now().Add(d).After(t.until) {
		return errGiveUp
	}
	t.n++
	return t.policy.wait(ctx, d)
}

// Wait sleeps for d, or returns the error of ctx if that ends first.
func Wait(ctx context.Context, d time.Duration) error {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-timer.C:
		return nil
	}
}

// retryAfter parses the header, a number of seconds or a date. It returns 0 if the header is
// invalid.
func retryAfter(header string, now time.Time) time.Duration {
	if header == "" {
		return 0
	}
	if seconds, err := strconv.ParseUint(header, 10, 31); err == nil {
		return time.Duration(seconds) * time.Second
	}
	if date, err := http.ParseTime(header); err == nil {
		return max(date.Sub(now), 0)
	}
	return 0
}
