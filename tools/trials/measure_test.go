//go:build linux

package main

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWhatAServerNeedsMustStayFlat(t *testing.T) {
	for _, c := range []struct {
		name   string
		change func(m *measure, week float64)
		want   string
	}{
		{"nothing changes", func(*measure, float64) {}, ""},
		{"caches warm up", func(m *measure, week float64) { m.memory *= min(week/15, 1) }, ""},
		{"the disk fills", func(m *measure, week float64) { m.disk = week * 1e6 }, ""},
		{"one peak", func(m *measure, week float64) { m.memory *= max(1, week-57) }, ""},
		{"memory leaks", func(m *measure, week float64) { m.memory += week * 5e6 }, "memory grew by 75%"},
		{"files leak", func(m *measure, week float64) { m.files += week }, "open files grew by 71%"},
		{"goroutines leak", func(m *measure, week float64) { m.goroutines += 2 * week }, "goroutines grew by 68%"},
	} {
		t.Run(c.name, func(t *testing.T) {
			var weeks []measure
			for week := range 60 {
				m := measure{memory: 90e6, files: 20, goroutines: 44}
				c.change(&m, float64(week))
				weeks = append(weeks, m)
			}
			if c.want == "" {
				require.NoError(t, flat(weeks))
			} else {
				require.EqualError(t, flat(weeks), c.want+" from the second quarter to the last")
			}
		})
	}
}
