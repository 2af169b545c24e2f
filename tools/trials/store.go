//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

const (
	s3User   = "trials"
	s3Secret = "a-secret-of-the-trials"

	// The history in the object store has one event of each veteran on each day.
	veterans    = 500
	historyDays = 10
)

// An objectStore is a real S3 server, or a directory, with the archive and the old days of a cluster.
type objectStore struct {
	w      *world
	server *exec.Cmd // nil while it is down
	// Veterans leave in the order of their numbers: these are deleted, and these have asked for it.
	left, leaving int
}

// s3Server returns the program that make s3 installs, or "".
func s3Server() string {
	cache, _ := os.UserCacheDir()
	program, _ := exec.LookPath(filepath.Join(cache, "spoor-s3", "versitygw"))
	return program
}

func newObjectStore(w *world) (*objectStore, error) {
	s := &objectStore{w: w}
	if w.bucketIsDirectory {
		w.more = append(w.more, "--archive", s.bucket(), "--archive-interval", "2s")
		return s, os.MkdirAll(s.bucket(), 0o755)
	}
	if s3Server() == "" {
		return nil, errors.New("there is no S3 server; run make s3")
	}
	w.more = append(w.more, "--archive", "s3://events", "--archive-endpoint", "http://"+address(here)+":9000", "--archive-region", "us-east-1",
		"--archive-interval", max(60*w.maxPause, 5*time.Second).String())
	return s, errors.Join(os.MkdirAll(s.bucket(), 0o755), s.start())
}

func (s *objectStore) bucket() string { return filepath.Join(s.w.dir, "s3", "events") }

func (s *objectStore) start() error {
	server := exec.Command(s3Server(), "--port", address(here)+":9000", "--access", s3User, "--secret", s3Secret, "--quiet", "posix", filepath.Dir(s.bucket()))
	server.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := server.Start(); err != nil {
		return err
	}
	s.server = server
	return nil
}

func (s *objectStore) kill() {
	if s.server != nil {
		_ = s.server.Process.Kill()
		_ = s.server.Wait()
		s.server = nil
	}
}

// offloadHistory gives the first node old events, and waits until only the object store has them.
func (s *objectStore) offloadHistory(ctx context.Context, m *machine) error {
	var events strings.Builder
	for i := range veterans * historyDays {
		at := time.Now().UTC().AddDate(0, 0, -60-i/veterans).Format(time.RFC3339)
		fmt.Fprintf(&events, `{"eventId":"old-%d","eventName":"old","userId":"veteran-%d","anonymousId":"device-%[2]d","timestamp":%q,"receivedAt":%[3]q,"properties":{"n":1}}`+"\n", i, i%veterans, at)
	}
	if err := errors.Join(m.answer(ctx, http.MethodPost, "/api/admin/replay", events.String()),
		m.answer(ctx, http.MethodPut, "/api/retention", `{"dedupe":30,"local":30}`),
		m.answer(ctx, http.MethodPost, "/api/admin/compact", "")); err != nil {
		return err
	}
	return retry(ctx, 2*time.Minute, func() error {
		if err := errors.Join(m.change(m.binary), m.ready(ctx)); err != nil { // otherwise each round takes a minute
			return err
		}
		pause(ctx, 2*time.Second)
		var status struct{ Local struct{ Events int } }
		if err := m.get(ctx, http.MethodGet, "/api/raw", "", &status); err != nil || status.Local.Events != veterans*historyDays {
			return errors.Join(err, fmt.Errorf("%d old events are in the object store", status.Local.Events))
		}
		return nil
	})
}

// askAboutHistory is the life of a client who reads the old days, and deletes people from them. Each answer is exact or an error.
func (s *objectStore) askAboutHistory(ctx context.Context, r *rand.Rand) error {
	for ctx.Err() == nil {
		if err := s.count(ctx, s.w.pick(r)); errors.Is(err, errHistory) {
			return err
		}
		if r.IntN(15) == 0 && s.left < veterans/2 {
			if err := s.deleteVeteran(ctx, r); err != nil && ctx.Err() == nil {
				return err
			}
		}
		some(ctx, r, 2)
	}
	return nil
}

func (s *objectStore) deleteVeteran(ctx context.Context, r *rand.Rand) error {
	s.leaving++
	_, err := s.w.insist(ctx, r, http.MethodDelete, fmt.Sprintf("/api/users/veteran-%d", s.left), "")
	if err == nil {
		s.left++
	}
	return err
}

var errHistory = errors.New("wrong sum over the old days")

func (s *objectStore) count(ctx context.Context, m *machine) error {
	b, err := m.ask(ctx, http.MethodPost, "/api/query?consistency=linearizable&cache=off", "trend sum(n) of old from 2020-01-01 to 2050-01-01")
	if err != nil {
		return err
	}
	n, err := total(b)
	if n > (veterans-s.left)*historyDays || n < (veterans-s.leaving)*historyDays {
		return fmt.Errorf("%w: %s says %d after %d deletions", errHistory, m.name(), n, s.left)
	}
	return err
}

// check reads the old days on every machine. The bucket must not keep segments of stores that are gone, because no deletion
// would reach them.
func (s *objectStore) check(ctx context.Context) error {
	return retry(ctx, 2*time.Minute, func() error {
		for _, m := range s.w.all() {
			if err := s.count(ctx, m); err != nil {
				return err
			}
		}
		segments, err := filepath.Glob(filepath.Join(s.bucket(), "_cold", "*", "*.seg"))
		stores := map[string]bool{}
		for _, name := range segments {
			stores[filepath.Dir(name)] = true
		}
		if len(stores) > len(s.w.all()) {
			return fmt.Errorf("the bucket has segments of %d stores, but there are %d nodes", len(stores), len(s.w.all()))
		}
		return err
	})
}

// checkArchive replays the archive into an empty server, which must then have what the clients wrote down.
func (s *objectStore) checkArchive(ctx context.Context) error {
	if err := s.awaitArchive(ctx, 10*time.Minute); err != nil {
		return err
	}
	return errors.Join(s.replay(ctx))
}

// awaitArchive waits until the archive has everything that was stored and deleted until now.
func (s *objectStore) awaitArchive(ctx context.Context, within time.Duration) error {
	now := time.Now()
	return retry(ctx, within, func() error { return s.archiveIsNewerThan(ctx, now) })
}

// replay replays the archive on a spare machine, and checks what that has. refused is the error of spoor replay.
func (s *objectStore) replay(ctx context.Context, flags ...string) (refused, err error) {
	other, err := s.w.spare()
	if err != nil {
		return nil, err
	}
	err = errors.Join(other.start(), other.ready(ctx))
	if err == nil {
		refused = s.w.spoor(ctx, append([]string{"replay", s.bucket(), "--server", other.url(), "--key", adminKey}, flags...)...)
	}
	if err == nil && refused == nil {
		err = errors.Join(other.checkEvents(ctx, s.w.promised()), s.count(ctx, other))
	}
	return refused, errors.Join(err, other.close())
}

// archiveIsNewerThan returns an error unless the archive has everything that was stored and deleted until a time.
func (s *objectStore) archiveIsNewerThan(ctx context.Context, at time.Time) error {
	for _, m := range s.w.all() {
		var status struct {
			Leads, Erasing bool
			LagSeconds     float64
			Error          string
		}
		if err := m.get(ctx, http.MethodGet, "/api/raw", "", &status); err != nil {
			return err
		}
		if !status.Leads {
			continue
		}
		if status.Erasing || status.Error != "" || status.LagSeconds+1 >= time.Since(at).Seconds() {
			return fmt.Errorf("the archive is behind: %+v", status)
		}
		return nil
	}
	return errors.New("nobody writes the archive")
}

// storeAway lets the object store hang for half of the time, and refuse connections for the other half. Writes must go on,
// also after a request that needs the old days.
func storeAway(length time.Duration) step {
	return step{"store-away", func(ctx context.Context, w *world, r *rand.Rand) (string, error) {
		if !w.offloads {
			return "no object store in this scenario", nil
		}
		text := fmt.Sprintf("object store away for %s", length)
		release, err := w.alone(ctx)
		defer release()
		if err != nil {
			return text, err
		}
		_ = w.objects.server.Process.Signal(syscall.SIGSTOP)
		pause(ctx, length/2)
		w.objects.kill()
		veteran := veterans - 1 - r.IntN(veterans/2)
		_, _ = w.pick(r).ask(ctx, http.MethodPost, "/api/erasures", fmt.Sprintf(`{"kind":"unlink","user":"veteran-%d"}`, veteran)) // it may be refused
		pause(ctx, length/2)
		err = w.settle(ctx, 90*time.Second)
		if err == nil {
			err = retry(ctx, time.Minute, func() error { return w.pick(r).tryKey(ctx, adminKey, http.StatusOK) })
		}
		return text, errors.Join(err, w.objects.start())
	}}
}
