//go:build linux

package main

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"spoor/server/core/auth"
)

// A size is an unusual amount of something, and questions that it could make slow or wrong.
type size struct {
	name  string
	send  func(ctx context.Context, m *machine, scale int) error
	check func(ctx context.Context, m *machine, scale int) error
}

// maxKeys is how many keys a server accepts, less the one that the trials use.
const maxKeys = auth.MaxKeys - 1

var firstOfMay = time.Date(2026, 5, 1, 0, 0, 0, 0, time.UTC)

func sizes() []size {
	return []size{
		{"5,000 event names", func(ctx context.Context, m *machine, _ int) error {
			return m.load(ctx, 100_000, func(i int) string {
				return fmt.Sprintf(`{"eventName":"name %d","userId":"n%d"`, i%5000, i%777)
			})
		}, func(ctx context.Context, m *machine, _ int) error {
			return errors.Join(m.expect(ctx, `"name 4999"`, 20), m.answer(ctx, http.MethodGet, "/api/catalog", ""))
		}},
		{"20,000 properties", func(ctx context.Context, m *machine, _ int) error {
			return m.load(ctx, 20_000, func(i int) string {
				var b strings.Builder
				fmt.Fprintf(&b, `{"eventName":"wide","userId":"w%d","properties":{"p%d":%d`, i%777, i, i)
				for k := range 20 {
					fmt.Fprintf(&b, `,"p%d":%d`, (i+1+k*997)%20_000, k)
				}
				b.WriteByte('}')
				return b.String()
			})
		}, func(ctx context.Context, m *machine, _ int) error {
			return errors.Join(m.expect(ctx, "wide[properties.p19999 = 19999]", 1), m.answer(ctx, http.MethodGet, "/api/catalog?event=wide", ""),
				m.answer(ctx, http.MethodGet, "/api/query/complete?q=trend+count+of+wide%5Bproperties.p1", ""))
		}},
		{"100,000 values of a property", func(ctx context.Context, m *machine, _ int) error {
			return m.load(ctx, 500_000, func(i int) string {
				return fmt.Sprintf(`{"eventName":"valued","userId":"v%d","properties":{"sku":"sku-%d"}`, i%9999, i%100_000)
			})
		}, func(ctx context.Context, m *machine, _ int) error {
			return errors.Join(m.expect(ctx, `valued[properties.sku = "sku-99999"]`, 5),
				m.answer(ctx, http.MethodPost, "/api/query", "top properties.sku of valued from 2026-05-01 to 2026-06-01 limit 10"),
				m.answer(ctx, http.MethodPost, "/api/query", "trend count of valued by properties.sku from 2026-05-01 to 2026-06-01"))
		}},
		{"one person with %d events", func(ctx context.Context, m *machine, scale int) error {
			return m.load(ctx, 5*scale, func(i int) string {
				return fmt.Sprintf(`{"eventName":"busy %d","userId":"the busy one"`, i%3)
			})
		}, func(ctx context.Context, m *machine, scale int) error {
			return errors.Join(m.expect(ctx, `("busy 0" or "busy 1" or "busy 2")`, 5*scale),
				m.answer(ctx, http.MethodPost, "/api/query", `funnel "busy 0" -> "busy 1" -> "busy 2" within 7d from 2026-05-01 to 2026-06-01`),
				m.answer(ctx, http.MethodPost, "/api/query", `sessions from 2026-05-01 to 2026-06-01`),
				m.answer(ctx, http.MethodPost, "/api/query", `paths from "busy 0" from 2026-05-01 to 2026-06-01`),
				m.answer(ctx, http.MethodGet, "/api/persons/the%20busy%20one", ""))
		}},
		{"%d people with one event", func(ctx context.Context, m *machine, scale int) error {
			return m.load(ctx, 10*scale, func(i int) string { return fmt.Sprintf(`{"eventName":"seen once","anonymousId":"stranger-%d"`, i) })
		}, func(ctx context.Context, m *machine, scale int) error {
			return errors.Join(m.expect(ctx, `"seen once"`, 10*scale),
				m.answer(ctx, http.MethodPost, "/api/query", `trend users of "seen once" every day from 2026-05-01 to 2026-06-01`),
				m.answer(ctx, http.MethodPost, "/api/query", `retention "seen once" -> any every day from 2026-05-01 to 2026-06-01`))
		}},
		{largeEvents, sendLargeEvents, checkLargeEvents},
		{"500 dashboards", func(ctx context.Context, m *machine, _ int) error {
			return each(500, func(i int) error {
				_, err := m.ask(ctx, http.MethodPut, fmt.Sprintf("/api/boards/board-%d", i), fmt.Sprintf(`{"title":"Board %d","tiles":[{"title":"Events","query":"trend count of any every day last 7d"}]}`, i))
				return err
			})
		}, func(ctx context.Context, m *machine, _ int) error {
			return m.answer(ctx, http.MethodGet, "/api/boards", "")
		}},
		{"20,000 keys", func(ctx context.Context, m *machine, _ int) error {
			return each(maxKeys, func(i int) error {
				_, err := m.ask(ctx, http.MethodPost, "/api/keys", fmt.Sprintf(`{"kind":"write","source":"s%d","name":"key %d"}`, i, i))
				return err
			})
		}, func(ctx context.Context, m *machine, _ int) error {
			return m.answer(ctx, http.MethodGet, "/api/keys", "")
		}},
		{"100 queries at the same time", func(ctx context.Context, m *machine, _ int) error {
			return m.load(ctx, 500_000, func(i int) string {
				return fmt.Sprintf(`{"eventName":"asked","userId":"q%d","properties":{"sku":"sku-%d"}`, i%9999, i%1000)
			})
		}, func(ctx context.Context, m *machine, _ int) error {
			return together(100, 100, func(i int) error {
				for {
					err := m.answer(ctx, http.MethodPost, "/api/query?cache=off", fmt.Sprintf("trend count of any[properties.sku != \"%d\"] every day from 2026-05-01 to 2026-06-01", i))
					if no := (*refusal)(nil); errors.As(err, &no) && no.status == http.StatusTooManyRequests {
						pause(ctx, 100*time.Millisecond) // as the response says
						continue
					}
					return err
				}
			})
		}},
	}
}

// largeEvents is the size whose server has only smallMemory.
const largeEvents = "600 events of 1 MiB"

// largeEvent returns an event with exactly so many bytes. Its texts are all different. Those of the first half of the events compress
// very well, the others hardly.
func largeEvent(number, bytes int) string {
	const texts, end = 17, `"}}`
	var b strings.Builder
	at := firstOfMay.Add(time.Duration(number) * time.Second).Format(time.RFC3339)
	fmt.Fprintf(&b, `{"eventId":"h%d","eventName":"huge","userId":"h%d","timestamp":%q,"properties":{"n":"%d`, number, number%97, at, number)
	random := rand.NewChaCha8([32]byte{byte(number), byte(number >> 8)})
	for i := range texts {
		fmt.Fprintf(&b, `","text%d":"`, i)
		length := (bytes - b.Len() - len(end)) / (texts - i)
		raw := make([]byte, length)
		if number < 300 {
			_, _ = random.Read(raw[:16])
		} else {
			_, _ = random.Read(raw)
		}
		b.WriteString(base64.StdEncoding.EncodeToString(raw)[:length])
	}
	return b.String() + end
}

func sendLargeEvents(ctx context.Context, m *machine, _ int) error {
	_, err := m.ask(ctx, http.MethodPost, "/api/events", largeEvent(0, 1<<20+1))
	if statusOf(err) != http.StatusRequestEntityTooLarge {
		return fmt.Errorf("an event of 1 MiB and a byte: %w", err)
	}
	return each(600, func(i int) error {
		event := largeEvent(i, 1<<20)
		return retry(ctx, time.Minute, func() error {
			_, err := m.wait(ctx, http.MethodPost, "/api/events", event)
			return err
		})
	})
}

func checkLargeEvents(ctx context.Context, m *machine, _ int) error {
	err := errors.Join(m.answer(ctx, http.MethodPost, "/api/admin/compact", ""), m.expect(ctx, "huge", 600),
		m.answer(ctx, http.MethodPost, "/api/query", "events of huge from 2026-05-01 to 2026-06-01 limit 1000"),
		m.answer(ctx, http.MethodPost, "/api/query", `trend count of huge[text16 contains "spoor"] from 2026-05-01 to 2026-06-01`))
	if err != nil {
		return err
	}
	began := time.Now()
	export, err := m.wait(ctx, http.MethodPost, "/api/events/export", "{}")
	if err != nil {
		return fmt.Errorf("export: %w", err)
	}
	m.answers = append(m.answers, timed{time.Since(began), "the export of all"})
	type content struct{ Properties map[string]string }
	number := 0
	for line := range bytes.Lines(export) {
		var got, want content
		if err := errors.Join(json.Unmarshal(line, &got), json.Unmarshal([]byte(largeEvent(number, 1<<20)), &want)); err != nil {
			return err
		}
		if !maps.Equal(got.Properties, want.Properties) {
			return fmt.Errorf("event %d has changed in the export", number)
		}
		number++
	}
	if number != 600 {
		return fmt.Errorf("the export has %d events", number)
	}
	return nil
}

// each calls f for the numbers below n, from several goroutines. It returns the first error.
func each(n int, f func(i int) error) error { return together(16, n, f) }

// together is each with a number of goroutines.
func together(goroutines, n int, f func(i int) error) error {
	var next atomic.Int64
	var running sync.WaitGroup
	var first atomic.Pointer[error]
	for range goroutines {
		running.Go(func() {
			for i := int(next.Add(1)) - 1; i < n && first.Load() == nil; i = int(next.Add(1)) - 1 {
				if err := f(i); err != nil {
					first.CompareAndSwap(nil, &err)
				}
			}
		})
	}
	running.Wait()
	if err := first.Load(); err != nil {
		return *err
	}
	return nil
}

// load sends events. Each begins as event says, and gets a time in May 2026.
func (m *machine) load(ctx context.Context, events int, event func(i int) string) error {
	const batch = 5000
	return each((events+batch-1)/batch, func(n int) error {
		var b strings.Builder
		from, until := n*batch, min((n+1)*batch, events)
		for i := from; i < until; i++ {
			at := firstOfMay.Add(time.Duration(i*30*24*3600/events) * time.Second)
			fmt.Fprintf(&b, "%s,\"eventId\":\"%d\",\"timestamp\":%q}\n", event(i), i, at.Format(time.RFC3339))
		}
		for {
			response, err := m.wait(ctx, http.MethodPost, "/api/events/batch", b.String())
			no := (*refusal)(nil)
			switch {
			case errors.As(err, &no) && (no.status == http.StatusTooManyRequests || no.status == http.StatusServiceUnavailable):
				pause(ctx, 100*time.Millisecond)
				continue
			case err == nil && !strings.Contains(string(response), `"rejected":[]`):
				err = fmt.Errorf("%d events got the response %.300s", until-from, response)
			}
			return err
		}
	})
}

// answer asks for something that must work, and keeps the time it took.
func (m *machine) answer(ctx context.Context, method, path, body string) error {
	began := time.Now()
	if _, err := m.wait(ctx, method, path, body); err != nil {
		return fmt.Errorf("%s %s: %w", path, body, err)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.answers = append(m.answers, timed{time.Since(began), path + " " + body})
	return nil
}

type timed struct {
	took time.Duration
	what string
}

// expect counts events.
func (m *machine) expect(ctx context.Context, of string, want int) error {
	query := "trend count of " + of + " from 2026-05-01 to 2026-06-01"
	b, err := m.wait(ctx, http.MethodPost, "/api/query", query)
	if err != nil {
		return fmt.Errorf("%s: %w", query, err)
	}
	if n, err := total(b); err != nil || n != want {
		return errors.Join(err, fmt.Errorf("%s: %d instead of %d", query, n, want))
	}
	return nil
}

// grow loads each size into a new server, and prints a line for each. only is a part of their names.
func grow(ctx context.Context, w *world, scale int, only string) error {
	fmt.Printf("%d cores\n", runtime.NumCPU())
	for i, s := range sizes() {
		name := strings.ReplaceAll(s.name, "%d events", fmt.Sprintf("%d events", 5*scale))
		name = strings.ReplaceAll(name, "%d people", fmt.Sprintf("%d people", 10*scale))
		if !strings.Contains(name, only) {
			continue
		}
		if err := w.growBy(ctx, i+1, name, s, scale); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

func (w *world) growBy(ctx context.Context, number int, name string, s size, scale int) (err error) {
	m, err := newMachine(w, number)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, m.close()) }()
	if name == largeEvents {
		if m.memory, err = newMemoryLimit(m.name()); err != nil {
			fmt.Println("The server runs without a memory limit:", err)
		}
	}
	if err := errors.Join(m.start(), m.ready(ctx)); err != nil {
		return err
	}
	began := time.Now()
	if err := s.send(ctx, m, scale); err != nil {
		return err
	}
	sent := time.Since(began)
	if err := s.check(ctx, m, scale); err != nil {
		return err
	}
	slowest := slices.MaxFunc(m.answers, func(a, b timed) int { return int(a.took - b.took) })
	fmt.Printf("%-32s sent in %5.1f s, at most %4d MB memory, slowest response %5d ms: %.110s\n", name, sent.Seconds(), m.peakMemory()/1e6, slowest.took.Milliseconds(), slowest.what)
	return nil
}

// peakMemory returns the most memory that the server has ever used, in bytes.
func (m *machine) peakMemory() (bytes int) {
	if m.server == nil {
		return 0
	}
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", m.server.Process.Pid))
	if err != nil {
		return 0
	}
	for _, line := range strings.Split(string(status), "\n") {
		if _, err := fmt.Sscanf(line, "VmHWM: %d kB", &bytes); err == nil {
			return bytes * 1024
		}
	}
	return 0
}
