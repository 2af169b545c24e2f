// Package importer stores the events of files: it reads records, converts them to events, groups them into
// batches and sends them over several connections. The commands of spoor send them over HTTP; imports in the
// dashboard run in the server, see package imports.
//
// An import can be interrupted and repeated. Events without an eventId get one derived from the
// file, so events that are already stored count as duplicates.
package importer

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"
)

// Defaults and limits of Config.
const (
	DefaultConnections = 4
	DefaultBatchLines  = 500
	MaxConnections     = 256
	MaxBatchLines      = 10_000
	// maxBatchBytes limits a batch, unless a single line is longer. A server may pause a write key that has more than 4 MiB in progress.
	maxBatchBytes = 1 << 20
)

// Config configures an import.
type Config struct {
	Connections int              // default 4
	BatchLines  int              // default 500
	KeepRejects int              // number of rejects in the summary
	RejectsTo   io.Writer        // writes all rejects as NDJSON; may be nil
	Now         func() time.Time // default time.Now
	PerSecond   int              // maximum rate; 0 means no limit
	// Select returns the rows of a SQL statement about the events of the destination. It may be nil.
	Select func(ctx context.Context, statement string) ([][]any, error)
}

// Summary is the result of an import. It is printed as JSON.
type Summary struct {
	Files      int     `json:"files"`
	Events     int64   `json:"events"` // records, without those that the mapping skips
	Accepted   int64   `json:"accepted"`
	Duplicates int64   `json:"duplicates"`
	Rejected   int64   `json:"rejected"`
	Skipped    int64   `json:"skipped"` // by the mapping
	Bytes      int64   `json:"bytes"`   // size of the files, compressed
	Retries    int64   `json:"retries"` // retried batches
	Seconds    float64 `json:"seconds"`

	Rejects  []Reject `json:"rejects"`            // the first ones
	Warnings []string `json:"warnings,omitempty"` // guesses that may be wrong
}

// Progress is the progress of an import.
type Progress struct {
	Bytes  int64 // read from the files, compressed
	Events int64 // acknowledged
}

// Import is one import. It cannot be reused.
type Import struct {
	config  Config
	to      Destination
	bytes   atomic.Int64
	events  atomic.Int64
	done    atomic.Int64 // acknowledged or rejected
	rejects rejects
	limit   *rate.Limiter // nil without a limit

	skipped  int64
	warnings []string
	// namedBy has the first record of each source whose eventIds depend on it.
	namedBy map[int]int64

	mu         sync.Mutex
	accepted   int64
	duplicates int64
}

// New prepares an import.
func New(to Destination, config Config) *Import {
	config.Connections = cmp.Or(config.Connections, DefaultConnections)
	config.BatchLines = cmp.Or(config.BatchLines, DefaultBatchLines)
	if config.Now == nil {
		config.Now = time.Now
	}
	m := &Import{config: config, to: to, namedBy: map[int]int64{}, rejects: rejects{
		keep: config.KeepRejects, to: config.RejectsTo, first: map[int]int64{},
	}}
	if config.PerSecond > 0 {
		m.limit = rate.NewLimiter(rate.Limit(config.PerSecond), max(config.PerSecond, config.BatchLines))
	}
	return m
}

// Progress is safe for concurrent use.
func (m *Import) Progress() Progress {
	return Progress{Bytes: m.bytes.Load(), Events: m.done.Load()}
}

// importBatch holds events of one source.
type importBatch struct {
	source  int // index in the list of sources
	name    string
	unit    string // what numbers count
	data    []byte
	ends    []int   // of the events in data
	numbers []int64 // of the records in the source
}

func (b *importBatch) reset(source int, name, unit string) {
	b.source = source
	b.name = name
	b.unit = unit
	b.data = b.data[:0]
	b.ends = b.ends[:0]
	b.numbers = b.numbers[:0]
}

func (b *importBatch) lines(into [][]byte) [][]byte {
	into = into[:0]
	start := 0
	for _, end := range b.ends {
		into = append(into, b.data[start:end])
		start = end
	}
	return into
}

// Run imports the sources in order. It returns when all events are acknowledged, or at the first
// error. Records that cannot be read or converted are rejected, and are no error. The summary is valid in
// both cases.
func (m *Import) Run(ctx context.Context, sources []Source) (Summary, error) {
	begin := m.config.Now()
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)

	full := make(chan *importBatch, m.config.Connections)
	free := make(chan *importBatch, 2*m.config.Connections+1) // all batches
	for range cap(free) {
		free <- &importBatch{}
	}
	var senders sync.WaitGroup
	for range m.config.Connections {
		senders.Go(func() {
			if err := m.sendAll(ctx, full, free); err != nil {
				stop(err)
			}
		})
	}
	files := 0
	var readErr error // what was read before is stored
	for i, s := range sources {
		if readErr = m.readAll(ctx, i, s, full, free); readErr != nil {
			break
		}
		files++
	}
	close(full)
	senders.Wait()
	if len(sources) > 0 && sources[0].Mapping != nil { // all sources share it
		m.warnings = append(m.warnings, sources[0].Mapping.Warnings()...)
	}
	for i, s := range sources {
		if first, ok := m.namedBy[i]; ok && m.rejects.first[i] == first {
			m.warnings = append(m.warnings, s.Name+": the first record was rejected. The generated eventIds depend on it, "+
				"so do not correct it in place, or all events are stored again; add the corrected record at the end")
		}
	}

	summary := Summary{
		Files: files, Events: m.events.Load(), Accepted: m.accepted, Duplicates: m.duplicates,
		Rejected: m.rejects.count, Skipped: m.skipped, Warnings: m.warnings, Bytes: m.bytes.Load(), Retries: m.to.Retries(),
		Seconds: m.config.Now().Sub(begin).Seconds(), Rejects: m.rejects.kept,
	}
	if summary.Rejects == nil {
		summary.Rejects = []Reject{}
	}
	slices.SortFunc(summary.Rejects, func(a, b Reject) int {
		return cmp.Or(cmp.Compare(a.source, b.source), cmp.Compare(a.Line, b.Line))
	})
	if err := context.Cause(ctx); err != nil {
		return summary, err
	}
	return summary, readErr
}

func (m *Import) sendAll(ctx context.Context, full <-chan *importBatch, free chan<- *importBatch) error {
	sender, err := m.to.NewSender()
	if err != nil {
		return err
	}
	var lines [][]byte
	for b := range full {
		if ctx.Err() != nil {
			free <- b
			continue // the reader may still add one
		}
		lines = b.lines(lines)
		result, err := sender.Send(ctx, lines)
		m.mu.Lock()
		m.accepted += result.Accepted
		m.duplicates += result.Duplicates
		m.mu.Unlock()
		for _, r := range result.Refused {
			rejected := Reject{
				source: b.source, unit: b.unit, File: b.name, Line: b.numbers[r.Index], EventID: r.EventID,
				Code: r.Code, Message: r.Message,
			}
			if err := m.rejects.add(rejected, lines[r.Index]); err != nil {
				return err
			}
		}
		if err != nil {
			return fmt.Errorf("import %s, %ss %d to %d: %w", b.name, b.unit, b.numbers[0], b.numbers[len(b.numbers)-1], err)
		}
		m.done.Add(int64(len(lines)))
		free <- b
	}
	return nil
}

// readAll groups the events of a source into batches.
func (m *Import) readAll(ctx context.Context, index int, s Source, full, free chan *importBatch) error {
	events, err := openEvents(s, &m.bytes)
	if err != nil {
		return err
	}
	defer events.close()
	b, err := take(ctx, free)
	if err != nil {
		return err
	}
	b.reset(index, s.Name, events.unit())
	first := int64(0)
	isLookedUp := m.config.Select == nil
	for {
		event, from, err := events.nextEvent()
		if first == 0 {
			first = from.number
		}
		var bad *recordError
		switch {
		case errors.Is(err, io.EOF):
			for _, warning := range events.notes.warnings() {
				m.warnings = append(m.warnings, s.Name+": "+warning)
			}
			if events.names.used && events.header() == nil {
				m.namedBy[index] = first
			}
			return m.finish(ctx, b, full, free)
		case errors.As(err, &bad):
			if err := m.reject(b, bad); err != nil {
				return err
			}
			continue
		case err != nil:
			return errors.Join(fmt.Errorf("read %s: %w", events.place(&s), err), m.finish(ctx, b, full, free))
		case len(event) == 0:
			m.skipped++
			continue
		}
		if !isLookedUp && events.names.identity != nil && wasNamedByPosition(event) {
			isLookedUp = true
			events.names.byPosition = m.isStored(ctx, s.Name, events.names.positionID(from))
		}
		for item := range itemsOf(event) {
			m.events.Add(1)
			if len(b.ends) == m.config.BatchLines || len(b.ends) > 0 && len(b.data)+len(item) > maxBatchBytes {
				if err := m.finish(ctx, b, full, free); err != nil {
					return err
				}
				if b, err = take(ctx, free); err != nil {
					return err
				}
				b.reset(index, s.Name, events.unit())
			}
			b.data = events.names.appendNamed(b.data, item, from)
			b.ends = append(b.ends, len(b.data))
			b.numbers = append(b.numbers, from.number)
		}
		if from.number == first {
			events.names.used = false // its own id does not matter
		}
	}
}

// wasNamedByPosition reports whether earlier versions stored a vendor's converted record with a generated eventId.
func wasNamedByPosition(lines []byte) bool {
	return bytes.Contains(lines, []byte(`{"eventName":`)) && !bytes.Contains(lines, []byte(cookielessPrefix))
}

// isStored reports whether the destination has the eventId that earlier versions gave to the first event of a source.
func (m *Import) isStored(ctx context.Context, source, eventID string) bool {
	rows, err := m.config.Select(ctx, "SELECT 1 FROM events WHERE event_id = '"+eventID+"' LIMIT 1")
	if err != nil {
		m.warnings = append(m.warnings, fmt.Sprintf("%s: if an earlier version of Spoor has imported this file, "+
			"its events now count twice; cannot check that: %v", source, err))
	}
	return len(rows) > 0
}

// reject counts a record that cannot be sent, from the source of the batch.
func (m *Import) reject(b *importBatch, bad *recordError) error {
	m.events.Add(1)
	m.done.Add(1)
	return m.rejects.add(Reject{
		source: b.source, unit: b.unit, File: b.name, Line: bad.number, Code: bad.code, Message: bad.message,
	}, bad.text)
}

// finish passes on a batch, unless it is empty.
func (m *Import) finish(ctx context.Context, b *importBatch, full, free chan *importBatch) error {
	if len(b.ends) == 0 {
		free <- b
		return nil
	}
	if err := m.pace(ctx, len(b.ends)); err != nil {
		return err
	}
	select {
	case full <- b:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// pace waits until it may send this many events.
func (m *Import) pace(ctx context.Context, events int) error {
	if m.limit == nil {
		return nil
	}
	if err := m.limit.WaitN(ctx, events); err != nil {
		return errors.Join(context.Cause(ctx), err)
	}
	return nil
}

func take(ctx context.Context, free <-chan *importBatch) (*importBatch, error) {
	select {
	case b := <-free:
		return b, nil
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}
