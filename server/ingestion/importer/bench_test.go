package importer

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"sync/atomic"
	"testing"
)

// BenchmarkLines reads Spoor's own events, the most usual import.
func BenchmarkLines(b *testing.B) {
	line := `{"eventId":"0197-aaaa-bbbb-cccc","userId":"u_592422c2","eventName":"page_viewed","timestamp":"2026-11-20T07:02:58.568Z",` +
		`"properties":{"category":"home_and_living","currency":"EUR","position":10,"surface":"home","variant":"treatment_a"},` +
		`"context":{"appVersion":"4.12.0","browser":"Chrome","campaign":"brand_search","country":"NL","device":"mobile","locale":"nl-NL"}}` + "\n"
	text := []byte(strings.Repeat(line, 10_000))
	b.SetBytes(int64(len(text)))
	var batch []byte
	for b.Loop() {
		events, err := openEvents(Source{In: bytes.NewReader(text)}, &atomic.Int64{})
		if err != nil {
			b.Fatal(err)
		}
		for {
			event, from, err := events.nextEvent()
			if errors.Is(err, io.EOF) {
				break
			}
			batch = events.names.appendNamed(batch[:0], event, from)
		}
		events.close()
	}
}
