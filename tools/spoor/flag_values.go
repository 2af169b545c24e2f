package main

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
)

// dayDuration is the value of a flag for a duration, such as 90m, 48h or 7d.
type dayDuration time.Duration

// UnmarshalText implements encoding.TextUnmarshaler.
func (d *dayDuration) UnmarshalText(text []byte) error {
	const maxDays = 100_000
	if days, ok := strings.CutSuffix(string(text), "d"); ok {
		if n, err := strconv.Atoi(days); err == nil && n >= 0 && n <= maxDays {
			*d = dayDuration(time.Duration(n) * 24 * time.Hour)
			return nil
		}
	}
	v, err := time.ParseDuration(string(text))
	if err != nil || v < 0 {
		return fmt.Errorf("invalid duration %q; write 90m, 48h or 7d", text)
	}
	*d = dayDuration(v)
	return nil
}

// byteSize is the value of a flag for a size, such as 256MiB, 1GB or 4096.
type byteSize int64

// UnmarshalText implements encoding.TextUnmarshaler.
func (s *byteSize) UnmarshalText(text []byte) error {
	size, err := humanize.ParseBytes(strings.TrimSpace(string(text)))
	if err != nil || size > 1<<50 {
		return fmt.Errorf("invalid size %q; write 256MiB or 1GB", text)
	}
	*s = byteSize(size)
	return nil
}

// String uses MiB if the size is a multiple of it.
func (s byteSize) String() string {
	if s != 0 && s%(1<<20) == 0 {
		return strconv.FormatInt(int64(s>>20), 10) + "MiB"
	}
	return strconv.FormatInt(int64(s), 10) + "B"
}

// checkDates checks the values of flags for days. They may be empty.
func checkDates(dates ...string) error {
	for _, date := range dates {
		if _, err := time.Parse(time.DateOnly, date); err != nil && date != "" {
			return fmt.Errorf("invalid date %q; write it as 2026-05-01", date)
		}
	}
	return nil
}
