//go:build linux

package main

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"syscall"
	"time"
)

const (
	payloadBytes  = 30_000 // random bytes of an event, which no compression makes smaller
	volumeBatch   = 50     // events of a request
	volumePersons = 1000
	eventsPerDay  = 5000
)

// payload returns the text of event n.
func payload(n int) string {
	var seed [32]byte
	binary.LittleEndian.PutUint64(seed[:], uint64(n))
	b := make([]byte, payloadBytes)
	_, _ = rand.NewChaCha8(seed).Read(b)
	return base64.StdEncoding.EncodeToString(b)
}

// fill loads many times more data into a server than it has memory. Then it kills the server, and reads the data.
func fill(ctx context.Context, w *world, gigabytes int) error {
	m, err := newMachine(w, here)
	if err != nil {
		return err
	}
	if m.memory, err = newMemoryLimit(m.name()); err != nil {
		return fmt.Errorf("limit the memory: %w", err)
	}
	w.machines = []*machine{m}
	if err := errors.Join(m.start(), m.ready(ctx)); err != nil {
		return err
	}
	events := 0
	var now measure
	load := func() error {
		for ; events*payloadBytes < gigabytes*1e9; events += eventsPerDay {
			err := together(2, eventsPerDay/volumeBatch, func(i int) error { return m.sendPayloads(ctx, events+i*volumeBatch) })
			now = measure{}
			if err = errors.Join(err, m.measure(ctx, &now)); err != nil {
				return err
			}
			w.say("%.1f GB disk, %.0f MB memory, %.0f files", now.disk/1e9, now.memory/1e6, now.files)
		}
		return nil
	}
	count := func(query string) func() error {
		return func() error {
			b, err := m.wait(ctx, http.MethodPost, "/api/query", query+" from 2020-01-01 to 2050-01-01")
			if n, _ := total(b); err == nil && n != events {
				return fmt.Errorf("%d instead of %d", n, events)
			}
			return err
		}
	}
	for _, part := range []struct {
		name string
		do   func() error
	}{
		{"load", load},
		{"kill and start", func() error { return errors.Join(m.end(syscall.SIGKILL), m.start(), m.ready(ctx)) }},
		{"send again", func() error { return m.sendPayloads(ctx, 0) }},
		{"sum over all events", count("trend sum(one) of stored")},
		{"search a day of texts", func() error {
			return m.answer(ctx, http.MethodPost, "/api/query", `trend count of stored[text contains "spoor"] from 2024-01-01 to 2024-01-02`)
		}},
		{"export and compare a day", func() error { return m.checkPayloads(ctx) }},
		{"verify", func() error { return w.spoor(ctx, "verify", "--server", m.url(), "--key", adminKey) }},
	} {
		began := time.Now()
		if err := part.do(); err != nil {
			return fmt.Errorf("%s: %w", part.name, err)
		}
		fmt.Printf("%-26s %6.1f s, at most %d MB memory\n", part.name, time.Since(began).Seconds(), m.peakMemory()/1e6)
	}
	fmt.Printf("%d events in %.1f GB as promised\n", events, now.disk/1e9)
	return nil
}

// sendPayloads stores the batch that begins with an event.
func (m *machine) sendPayloads(ctx context.Context, first int) error {
	var b strings.Builder
	b.Grow(volumeBatch * payloadBytes * 3 / 2)
	for n := first; n < first+volumeBatch; n++ {
		at := time.Date(2024, 1, 1+n/eventsPerDay, 0, 0, n%eventsPerDay, 0, time.UTC)
		fmt.Fprintf(&b, `{"eventId":"%d","eventName":"stored","userId":"u%d","timestamp":%q,"properties":{"one":1,"n":%[1]d,"text":"%[4]s"}}`+"\n",
			n, n%volumePersons, at.Format(time.RFC3339), payload(n))
	}
	for {
		_, err := m.wait(ctx, http.MethodPost, "/api/events/batch", b.String())
		if statusOf(err) != http.StatusServiceUnavailable {
			return err
		}
		pause(ctx, time.Second)
	}
}

// checkPayloads compares the first day with what was sent.
func (m *machine) checkPayloads(ctx context.Context) error {
	b, err := m.wait(ctx, http.MethodPost, "/api/events/export", `{"from":"2024-01-01","to":"2024-01-02"}`)
	if err != nil {
		return err
	}
	seen := map[int]bool{}
	for line := range bytes.Lines(b) {
		var e struct {
			Properties struct {
				N    int
				Text string
			}
		}
		if err := json.Unmarshal(line, &e); err != nil || seen[e.Properties.N] || e.Properties.Text != payload(e.Properties.N) {
			return fmt.Errorf("this event is changed or stored twice: %.200s", line)
		}
		seen[e.Properties.N] = true
	}
	if len(seen) != eventsPerDay {
		return fmt.Errorf("%d events instead of %d", len(seen), eventsPerDay)
	}
	return nil
}
