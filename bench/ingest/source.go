package ingest

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"sync/atomic"

	"spoor/internal/workload"
)

// Workload describes the events to generate.
type Workload struct {
	workload.Config
	// Names is the number of distinct event names, by adding suffixes to those of the workload; 0:
	// as in the workload.
	Names int
	// LateDays spreads LatePerMille of the events over this many days before their time, like
	// events of devices that were offline; 0: as in the workload.
	LateDays     int
	LatePerMille int
}

// source is an NDJSON file and the offsets of its batches.
type source struct {
	path   string
	ends   []int64 // ends[i] is the end of batch i and the start of batch i+1
	events []int32 // per batch
	total  int64
}

// batch returns the offsets and the number of events of a batch.
func (s *source) batch(i int) (from, to int64, events int) {
	if i > 0 {
		from = s.ends[i-1]
	}
	return from, s.ends[i], int(s.events[i])
}

// add adds a batch that ends at an offset.
func (s *source) add(end int64, events int) {
	s.ends = append(s.ends, end)
	s.events = append(s.events, int32(events))
	s.total += int64(events)
}

// pass reads each batch of a source once.
type pass struct {
	*source
	taken atomic.Int64 // batches
}

func (p *pass) open() (batchReader, error) {
	f, err := os.Open(p.path) // has a file position of its own
	return &fileReader{pass: p, file: f}, err
}

type fileReader struct {
	*pass
	file     *os.File
	from, to int64 // of the current batch
}

func (r *fileReader) next() (bytes int64, events int) {
	i := int(r.taken.Add(1) - 1)
	if i >= len(r.ends) {
		return 0, 0
	}
	r.from, r.to, events = r.batch(i)
	return r.to - r.from, events
}

// WriteTo uses sendfile(2) where the system has it.
func (r *fileReader) WriteTo(w io.Writer) (int64, error) {
	if _, err := r.file.Seek(r.from, io.SeekStart); err != nil {
		return 0, err
	}
	return io.CopyN(w, r.file, r.to-r.from)
}

func (r *fileReader) Close() error { return r.file.Close() }

// generate writes the workload to a new file and fsyncs it, so that the write-back doesn't disturb
// the measurement.
func generate(ctx context.Context, path string, w Workload, batch int) (s *source, err error) {
	stream, err := newStream(w, batch)
	if err != nil {
		return nil, err
	}
	f, err := os.Create(path)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	out := bufio.NewWriterSize(f, 1<<20)
	s = &source{path: path}
	var lines []byte
	at := int64(0)
	for ctx.Err() == nil {
		var events int
		if lines, events = stream.appendBatch(lines[:0]); events == 0 {
			return s, errors.Join(out.Flush(), f.Sync())
		}
		if _, err := out.Write(lines); err != nil {
			return nil, err
		}
		at += int64(len(lines))
		s.add(at, events)
	}
	return nil, ctx.Err()
}

// index finds the batches in a file of events.
func index(path string, batch int) (*source, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	s := &source{path: path}
	in := bufio.NewReaderSize(f, 1<<20)
	at := int64(0)
	lines := 0
	for err == nil {
		var line []byte
		line, err = in.ReadBytes('\n')
		at += int64(len(line))
		if len(line) > 0 {
			lines++
		}
		if lines == batch || lines > 0 && err != nil {
			s.add(at, lines)
			lines = 0
		}
	}
	if !errors.Is(err, io.EOF) {
		return nil, err
	}
	if s.total == 0 {
		return nil, fmt.Errorf("%s is empty", path)
	}
	return s, nil
}

// change applies a Workload to events, deterministically.
type change struct {
	w     Workload
	names map[string][]string
}

func newChange(w Workload) *change { return &change{w: w, names: map[string][]string{}} }

// apply changes e depending only on its id, so that duplicates stay equal.
func (c *change) apply(e *workload.Event) {
	if c.w.Names > 0 {
		names, ok := c.names[e.Name]
		if !ok {
			n := c.w.Names / workload.EventNames
			if len(c.names) < c.w.Names%workload.EventNames {
				n++
			}
			names = make([]string, max(n, 1))
			for i := range names {
				names[i] = e.Name + "_" + strconv.Itoa(i)
			}
			c.names[e.Name] = names
		}
		e.Name = names[(int(e.ID[0])<<8|int(e.ID[1]))%len(names)]
	}
	if c.w.LateDays > 0 && (int(e.ID[2])<<8|int(e.ID[3]))%1000 < c.w.LatePerMille {
		const day = 24 * 60 * 60 * 1000
		e.Time -= int64(e.ID[4]) * int64(c.w.LateDays) * day / 256
	}
}
