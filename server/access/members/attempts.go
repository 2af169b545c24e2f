package members

import (
	"errors"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"spoor/server/core/api"
)

// attempts limits how often somebody can guess a password or code. Only wrong ones count, so people behind one address
// do not keep each other out. The leader has the limits, since all sign-ins go there.
type attempts struct {
	mu  sync.Mutex
	all map[attempt]*rate.Limiter
}

type attempt struct {
	email   string
	network netip.Prefix
}

const maxAttempts = 20_000 // of the map; an entry needs about 200 bytes

// limits are those that a sign-in is subject to. The last one slows down guesses from many addresses; it is generous, since anybody can
// use it up for somebody else.
func (a *attempts) limits(email string, address netip.Addr, now time.Time) []*rate.Limiter {
	bits := 32
	if address.Is6() {
		bits = 64 // one customer of a provider has this many addresses
	}
	network, _ := address.Prefix(bits)
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.all) > maxAttempts {
		for k, l := range a.all {
			if l.TokensAt(now) >= float64(l.Burst()) {
				delete(a.all, k)
			}
		}
	}
	if a.all == nil || len(a.all) > maxAttempts {
		a.all = map[attempt]*rate.Limiter{}
	}
	get := func(k attempt, every time.Duration, burst int) *rate.Limiter {
		if a.all[k] == nil {
			a.all[k] = rate.NewLimiter(rate.Every(every), burst)
		}
		return a.all[k]
	}
	return []*rate.Limiter{
		get(attempt{email, network}, 30*time.Second, 10),
		get(attempt{network: network}, 5*time.Second, 30),
		get(attempt{email: email}, 10*time.Second, 300),
	}
}

// try runs check unless there were too many wrong attempts. The attempt counts if check finds a wrong password or code.
func (a *attempts) try(email string, address netip.Addr, now time.Time, check func() error) error {
	var taken []*rate.Reservation
	refund := func() {
		for _, r := range taken {
			r.CancelAt(now)
		}
	}
	for _, l := range a.limits(email, address, now) { // before check, so that attempts at the same time count
		r := l.ReserveN(now, 1)
		taken = append(taken, r)
		if r.DelayFrom(now) > 0 {
			refund()
			return api.Fail(http.StatusTooManyRequests, "too_many_attempts", "too many wrong attempts; wait a minute, then try again")
		}
	}
	err := check()
	var f *api.Failure
	if !errors.As(err, &f) || !slices.Contains([]string{"wrong_password", "wrong_code", "wrong_passkey"}, f.Code) {
		refund()
	}
	return err
}
