package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/jedib0t/go-pretty/v6/table"

	"spoor/segment"
)

// sizesReport says what uses disk space.
type sizesReport struct {
	Events int64       `json:"events"`
	Bytes  int64       `json:"bytes"`
	Parts  []sizesPart `json:"parts"` // largest first; they add up to Bytes
}

// sizesPart is one use of disk space.
type sizesPart struct {
	Name     string  `json:"name"`
	Bytes    int64   `json:"bytes"`
	PerEvent float64 `json:"bytes_per_event"`
}

// others are the files of a data directory that are not segments, by suffix.
var others = []struct{ suffix, name string }{
	{".log", "log"},
	{".bloom", "dedupe filters"},
	{".identity", "identity graph"},
	{".traits", "person traits"},
	{".letters", "dead letters"},
}

const (
	segmentSuffix = ".seg"
	sizesRest     = "manifest, checkpoints, documents and other"
)

// segmentSizes accounts for segment files, or for all files of data directories. A server may be
// using them: files that disappear meanwhile are skipped. It reads only the directories of segments.
func segmentSizes(names []string) (*sizesReport, error) {
	a := account{bytes: map[string]int64{}}
	for _, name := range names {
		err := filepath.WalkDir(name, func(path string, d fs.DirEntry, err error) error {
			if err == nil && !d.IsDir() {
				err = a.file(path)
			}
			if errors.Is(err, fs.ErrNotExist) && path != name {
				return nil
			}
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	return a.report(), nil
}

// account adds up bytes by part.
type account struct {
	events int64
	bytes  map[string]int64
}

func (a *account) file(path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	if strings.HasSuffix(path, segmentSuffix) {
		return oneSegment(path, a.segment)
	}
	for _, o := range others {
		if strings.HasSuffix(path, o.suffix) {
			a.bytes[o.name] += info.Size()
			return nil
		}
	}
	a.bytes[sizesRest] += info.Size()
	return nil
}

func (a *account) segment(_ string, r *segment.Reader) error {
	parts, err := r.Parts()
	if err != nil {
		return err
	}
	for _, p := range parts {
		a.bytes[p.Name] += p.Bytes
	}
	a.events += int64(r.Rows())
	return nil
}

func (a *account) report() *sizesReport {
	r := &sizesReport{Events: a.events}
	for name, bytes := range a.bytes {
		p := sizesPart{Name: name, Bytes: bytes, PerEvent: perEvent(float64(bytes), a.events)}
		r.Bytes += bytes
		r.Parts = append(r.Parts, p)
	}
	slices.SortFunc(r.Parts, func(x, y sizesPart) int {
		return cmp.Or(cmp.Compare(y.Bytes, x.Bytes),
			cmp.Compare(x.Name, y.Name))
	})
	return r
}

func perEvent(bytes float64, events int64) float64 { return bytes / float64(max(events, 1)) }

// WriteTable prints the report as a table.
func (r *sizesReport) WriteTable(w io.Writer) {
	t := newBoxTable(w, "part", "bytes", "per event", "%")
	for _, p := range r.Parts {
		t.AppendRow(table.Row{
			p.Name, p.Bytes, fmt.Sprintf("%.2f", p.PerEvent),
			fmt.Sprintf("%.1f", 100*float64(p.Bytes)/float64(max(r.Bytes, 1))),
		})
	}
	t.AppendFooter(table.Row{
		fmt.Sprintf("%d events", r.Events), r.Bytes,
		fmt.Sprintf("%.2f", perEvent(float64(r.Bytes), r.Events)),
	})
	t.Render()
}
