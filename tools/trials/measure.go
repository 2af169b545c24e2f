//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"spoor/server/analytics/reports/chart"
)

// A measure is what a server needs at one time.
type measure struct {
	at                time.Time
	memory, disk      float64 // bytes
	files, goroutines float64
	write, query      float64 // latency since the previous measure, in milliseconds
}

// measure fills in what the server needs now.
func (m *machine) measure(ctx context.Context, now *measure) error {
	b, err := m.ask(ctx, http.MethodGet, "/metrics", "")
	if err != nil {
		return err
	}
	files, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", m.server.Process.Pid))
	if err != nil {
		return err
	}
	now.files = float64(len(files))
	for _, line := range strings.Split(string(b), "\n") {
		name, value, _ := strings.Cut(line, " ")
		number, _ := strconv.ParseFloat(value, 64)
		switch name {
		case "go_goroutines":
			now.goroutines = number
		case "process_resident_memory_bytes":
			now.memory = number
		}
	}
	return filepath.Walk(filepath.Join(m.disk.files, "data"), func(_ string, info os.FileInfo, err error) error {
		if err == nil {
			now.disk += float64(info.Size())
		}
		return nil // files come and go
	})
}

// flat returns an error if a server needs more and more. It compares the last quarter of the measures with the second one, by
// when caches are warm.
func flat(measures []measure) (err error) {
	const mostGrowth = 1.5
	quarter := len(measures) / 4
	for _, need := range []struct {
		name  string
		value func(measure) float64
	}{
		{"memory", func(m measure) float64 { return m.memory }},
		{"open files", func(m measure) float64 { return m.files }},
		{"goroutines", func(m measure) float64 { return m.goroutines }},
	} {
		var early, late float64
		for i := range quarter {
			early += need.value(measures[quarter+i])
			late += need.value(measures[len(measures)-quarter+i])
		}
		if late > mostGrowth*early {
			err = errors.Join(err, fmt.Errorf("%s grew by %.0f%% from the second quarter to the last", need.name, 100*(late/early-1)))
		}
	}
	return err
}

// keepLargestHeap saves a heap profile whenever the server needs more memory than before, as evidence in case it is killed.
func (m *machine) keepLargestHeap(ctx context.Context) {
	most := m.peakMemory()
	for ; ctx.Err() == nil; pause(ctx, time.Second) {
		peak := m.peakMemory()
		if peak <= most {
			continue
		}
		if profile, err := m.ask(ctx, http.MethodGet, "/api/admin/pprof/heap", ""); err == nil {
			most = peak
			_ = os.WriteFile(filepath.Join(m.dir, "heap.pprof"), profile, 0o644)
		}
	}
}

// draw writes a chart of each measure, with a line for each server.
func draw(dir, name string, label func(time.Time) string, servers ...[]measure) error {
	whole := func(unit string) func(float64) string {
		return func(v float64) string { return strings.TrimSpace(strconv.FormatFloat(v, 'f', -1, 64) + " " + unit) }
	}
	for _, c := range []struct {
		name, unit string
		value      func(measure) float64
	}{
		{"memory", "MB", func(m measure) float64 { return m.memory / 1e6 }},
		{"disk", "MB", func(m measure) float64 { return m.disk / 1e6 }},
		{"files", "", func(m measure) float64 { return m.files }},
		{"goroutines", "", func(m measure) float64 { return m.goroutines }},
		{"write", "ms", func(m measure) float64 { return m.write }},
		{"query", "ms", func(m measure) float64 { return m.query }},
	} {
		picture := chart.Chart{Format: whole(c.unit)}
		for _, m := range servers[0] {
			picture.Labels = append(picture.Labels, label(m.at))
		}
		for i, measures := range servers {
			line := chart.Line{Color: chart.Palette[i%len(chart.Palette)]}
			for _, m := range measures {
				line.Values = append(line.Values, c.value(m))
			}
			picture.Lines = append(picture.Lines, line)
		}
		b, err := picture.PNG()
		if err != nil {
			return err
		}
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(dir, name+"-"+c.name+".png"), b, 0o644); err != nil {
			return err
		}
	}
	return nil
}
