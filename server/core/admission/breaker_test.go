package admission_test

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"spoor/server/core/admission"
)

// process is a controller with a breaker, and a website that sends small writes.
type process struct {
	*admission.Controller
	t       *testing.T
	breaker *admission.Breaker
}

func inProcess(t *testing.T, test func(t *testing.T, p *process)) {
	synctest.Test(t, func(t *testing.T) {
		breaker := admission.NewBreaker(slog.New(slog.DiscardHandler))
		test(t, &process{t: t, breaker: breaker, Controller: admission.New(admission.Options{
			BodyBytes: 1 << 30, MaxInFlight: 64, MaxQueries: 10_000, MaxExports: 1, Breaker: breaker,
			CommitLatency: func() time.Duration { return time.Millisecond },
		})})
	})
}

func client(key string, host int) admission.Client {
	return admission.Client{Key: key, Address: netip.AddrFrom4([4]byte{10, 0, byte(host >> 8), byte(host)})}
}

const (
	fast = time.Millisecond
	slow = 50 * time.Millisecond
)

var collecting = admission.Pressure{Collecting: 0.3}

// pass lets time go by in which each small write takes so long.
func (p *process) pass(length, write time.Duration, pressure admission.Pressure) {
	for range length / admission.BreakerInterval {
		ticket, err := p.send(client("site", 1), 1000)
		require.NoError(p.t, err)
		time.Sleep(write)
		ticket.Release()
		time.Sleep(admission.BreakerInterval - write)
		p.breaker.Step(pressure)
	}
}

// send admits a body that is decompressed to so many bytes.
func (p *process) send(c admission.Client, bytes int) (*admission.Ticket, error) {
	ticket := p.Ticket(c)
	require.NoError(p.t, ticket.ReserveBody(100))
	require.NoError(p.t, ticket.StartDecoding(100, true))
	ticket.DecodingDone()
	return &ticket, ticket.Weigh(c, bytes)
}

func (p *process) query(c admission.Client) *admission.Turn {
	turn, err := p.StartQuery(p.t.Context(), c)
	require.NoError(p.t, err)
	return turn
}

// pauseOf returns how long a client is still paused.
func (p *process) pauseOf(c admission.Client) time.Duration {
	ticket := p.Ticket(c)
	defer ticket.Release()
	err := ticket.ReserveBody(64<<10 + 1)
	if err == nil {
		return 0
	}
	var busy *admission.BusyError
	require.ErrorAs(p.t, err, &busy)
	require.Equal(p.t, admission.ClientShare, busy.Resource)
	return busy.RetryAfter
}

// untilPaused lets trouble go on until a client is paused, and returns for how long.
func (p *process) untilPaused(c admission.Client) time.Duration {
	for range 100 {
		if p.pass(admission.BreakerInterval, slow, collecting); p.pauseOf(c) > 0 {
			return p.pauseOf(c)
		}
	}
	p.t.Fatalf("%v is not paused", c)
	return 0
}

func TestABusyClientIsPausedOnlyIfItHurts(t *testing.T) {
	for name, c := range map[string]struct {
		write               time.Duration
		pressure            admission.Pressure
		isTrusted, isPaused bool
	}{
		"slow writes and much garbage": {write: slow, pressure: collecting, isPaused: true},
		"a full heap":                  {write: fast, pressure: admission.Pressure{IsHeapFull: true}, isPaused: true},
		"a slow disk":                  {write: slow},
		"ordinary work at full speed":  {write: slow, pressure: admission.Pressure{Collecting: 0.05}},
		"garbage that delays nobody":   {write: fast, pressure: collecting},
		"an administrator":             {write: slow, pressure: collecting, isTrusted: true},
	} {
		t.Run(name, func(t *testing.T) {
			inProcess(t, func(t *testing.T, p *process) {
				reader := client("bi", 1)
				reader.IsTrusted = c.isTrusted
				defer p.query(reader).End()
				p.pass(time.Minute, c.write, c.pressure)
				require.Equal(t, c.isPaused, p.Stats().Pauses > 0)
			})
		})
	}
}

func TestPausesGrowUntilTheClientBehaves(t *testing.T) {
	inProcess(t, func(t *testing.T, p *process) {
		reader := client("bi", 1)
		offend := func() (pause time.Duration, err error) {
			err = p.query(reader).Run(t.Context(), func(ctx context.Context) error {
				pause = p.untilPaused(reader)
				synctest.Wait()
				return ctx.Err()
			})
			_, refused := p.StartQuery(t.Context(), reader)
			require.Error(t, refused)
			p.pass(admission.BreakerInterval, fast, admission.Pressure{})
			require.Equal(t, 1, p.Stats().PausedClients)
			p.pass(pause, fast, admission.Pressure{})
			return pause, err
		}
		for i, seconds := range []time.Duration{5, 15, 45, 135, 300, 300} {
			pause, err := offend()
			require.Equal(t, seconds*time.Second, pause)
			if i == 0 {
				require.NoError(t, err, "a first offense lets the query finish")
			} else {
				require.Equal(t, &admission.BusyError{Resource: admission.ClientShare, RetryAfter: pause}, err)
			}
		}
		p.pass(6*time.Minute, fast, admission.Pressure{})
		pause, _ := offend()
		require.Equal(t, 5*time.Second, pause)
		require.Zero(t, p.Stats().Queries)
	})
}

func TestAHostileReaderDoesNotGetWritersPaused(t *testing.T) {
	inProcess(t, func(t *testing.T, p *process) {
		backend, err := p.send(client("backend", 1), 2<<20)
		require.NoError(t, err)
		defer backend.Release()
		defer p.query(client("bi", 1)).End()
		p.pass(time.Minute, slow, collecting)
		require.EqualValues(t, 2, p.Stats().Pauses, "again, because the query went on")
		require.Zero(t, p.pauseOf(client("backend", 1)))
	})
}

func TestWhoeverHasTheKeyOfASiteCannotLockOutItsVisitors(t *testing.T) {
	inProcess(t, func(t *testing.T, p *process) {
		for c, bytes := range map[admission.Client]int{client("site", 1): 15 << 20, client("backend", 1): 2 << 20} {
			ticket, err := p.send(c, bytes)
			require.NoError(t, err)
			defer ticket.Release()
		}
		p.untilPaused(client("site", 1))
		require.Zero(t, p.pauseOf(client("site", 2)))
		require.Zero(t, p.pauseOf(client("backend", 1)))
		for bytes, isRefused := range map[int]bool{64 << 10: false, 64<<10 + 1: true} {
			ticket, err := p.send(client("site", 1), bytes)
			ticket.Release()
			require.Equal(t, isRefused, err != nil, "%d bytes after decompression", bytes)
		}
	})
}

func TestAnAttackFromManyAddressesPausesTheKey(t *testing.T) {
	for _, addresses := range []int{3, 5000} { // more than are counted
		t.Run(fmt.Sprint(addresses), func(t *testing.T) {
			inProcess(t, func(t *testing.T, p *process) {
				for host := range addresses {
					defer p.query(client("bi", host)).End()
				}
				p.untilPaused(client("bi", addresses))
				require.Zero(t, p.pauseOf(client("other", 1)))
			})
		})
	}
}

func TestHugeBodiesNeedNoGarbageToBePaused(t *testing.T) {
	for bytes, isPaused := range map[int]bool{4 << 20: false, 5 << 20: true} {
		inProcess(t, func(t *testing.T, p *process) {
			ticket, err := p.send(client("backend", 1), bytes)
			require.NoError(t, err)
			defer ticket.Release()
			p.pass(time.Minute, fast, admission.Pressure{})
			require.Zero(t, p.Stats().Pauses)
			p.pass(time.Minute, slow, admission.Pressure{})
			require.Equal(t, isPaused, p.Stats().Pauses > 0)
		})
	}
}

func TestReadersAreNotBlamedForAnAdministratorsImport(t *testing.T) {
	inProcess(t, func(t *testing.T, p *process) {
		ticket, err := p.send(admission.Client{Key: "admin", IsTrusted: true}, 2<<20)
		require.NoError(t, err)
		defer p.query(client("bi", 1)).End()
		p.pass(10*time.Second, slow, collecting)
		require.Zero(t, p.Stats().Pauses)
		ticket.Release()
		p.untilPaused(client("bi", 1))
	})
}
