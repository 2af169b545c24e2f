package importer

import (
	"encoding/json"
	"fmt"
	"io"
	"sync"
)

// Reject is a record that was not stored.
type Reject struct {
	File    string `json:"file"`
	Line    int64  `json:"line"` // from 1; the number of the record in a JSON array or a Parquet file
	EventID string `json:"eventId,omitempty"`
	Code    string `json:"code"`
	Message string `json:"message"`

	source int    // index of File in the list of sources
	unit   string // what Line counts
}

// Place returns the file and line of the record.
func (r *Reject) Place() string {
	if r.unit == unitRecord {
		return fmt.Sprintf("%s, record %d", r.File, r.Line)
	}
	return fmt.Sprintf("%s:%d", r.File, r.Line)
}

// rejects counts rejected lines, keeps the first ones and writes all of them.
type rejects struct {
	mu    sync.Mutex
	keep  int
	to    io.Writer
	count int64
	kept  []Reject
	first map[int]int64 // lowest Line of each source
}

func (r *rejects) add(reject Reject, line []byte) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.count++
	if line, ok := r.first[reject.source]; !ok || reject.Line < line {
		r.first[reject.source] = reject.Line
	}
	if len(r.kept) < r.keep {
		r.kept = append(r.kept, reject)
	}
	if r.to == nil {
		return nil
	}
	text, err := json.Marshal(struct {
		Reject
		Text string `json:"text"` // the event as sent, or the record if it could not be converted
	}{reject, string(line)})
	if err == nil {
		_, err = r.to.Write(append(text, '\n'))
	}
	if err != nil {
		return fmt.Errorf("write rejects: %w", err)
	}
	return nil
}
