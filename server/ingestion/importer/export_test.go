package importer

import (
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"testing"
)

// Events returns the converted records of a source without generated eventIds, and what is wrong with the
// others. An error of the whole file is the last of them.
func Events(t testing.TB, s Source) (events, bad []string) {
	t.Helper()
	reader, err := openEvents(s, &atomic.Int64{})
	if err != nil {
		return nil, []string{err.Error()}
	}
	defer reader.close()
	for {
		event, _, err := reader.nextEvent()
		if errors.Is(err, io.EOF) {
			return events, bad
		}
		var broken *recordError
		switch {
		case errors.As(err, &broken):
			bad = append(bad, fmt.Sprintf("%d: %s", broken.number, broken.message))
		case err != nil:
			return events, append(bad, err.Error())
		case len(event) > 0:
			for item := range itemsOf(event) {
				events = append(events, string(item))
			}
		}
	}
}
