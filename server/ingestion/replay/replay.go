// Package replay restores events with their original time of receipt and source. It bypasses
// schemas and redaction, which were already applied. Deduplication, deletions and retention apply
// as usual.
package replay

import (
	"bytes"
	"context"
	"errors"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/go-json-experiment/json"

	"spoor/engine"
	"spoor/engine/event"
	"spoor/engine/person"
	"spoor/segment/batch"
	"spoor/server/core/api"
	"spoor/server/core/auth"
	"spoor/server/core/httpd"
	"spoor/server/core/platform"
	"spoor/server/core/store"
	"spoor/server/ingestion/ingest"
)

// Log stores events and persons as they were. *intake.StoreLog implements it.
type Log interface {
	EventsEntry(dst []byte, b *batch.Batch) []byte
	// RestoreEvents stores events with the receivedAt that they have.
	RestoreEvents(ctx context.Context, entry []byte) (v ingest.Verdicts, index uint64, err error)
	// RestorePersons links ids and sets traits, including consent.
	RestorePersons(ctx context.Context, calls []person.IdentifyCall) (results []engine.IdentifyResult, index uint64, err error)
}

const (
	// MaxLines is the maximum number of lines in a request.
	MaxLines = 10_000
	// A log entry has at most this many rows or bytes, as in package ingest.
	sealRows  = 4096
	sealBytes = 384 << 10
	// commitsAtOnce is the maximum number of pending log entries of a request.
	commitsAtOnce = 16
	maxMessage    = 500 // length of the reason for a rejection, in bytes
)

// API handles replay requests.
type API struct {
	store    *store.Store
	log      Log
	decoders sync.Pool
}

// Register adds the feature to a server.
func Register(env *platform.Env, log Log) {
	a := &API{store: env.Store, log: log}
	env.HTTP.Add([]httpd.Route{
		{Method: "POST", Path: "/api/admin/replay", Name: "replay", Key: auth.Admin, Audit: "replay.events", AuditInBulk: true, JSON: a.Events},
		{Method: "POST", Path: "/api/admin/replay/persons", Name: "replay_persons", Key: auth.Admin, Audit: "replay.users", AuditInBulk: true, JSON: a.Persons},
		{Method: "POST", Path: "/api/admin/replay/governance", Name: "replay_governance", Key: auth.Admin, Audit: "replay.settings", AuditInBulk: true, JSON: a.Governance},
	})
}

// Answer counts the lines of a request. Each line is counted once.
type Answer struct {
	Accepted   int        `json:"accepted"`
	Duplicates int        `json:"duplicates"`
	Rejected   []Rejected `json:"rejected"`
}

// Rejected is a line that was not stored.
type Rejected struct {
	Index   int    `json:"index"`
	Code    string `json:"code"`
	Message string `json:"message"`
}

// said is what the store had added to an event.
type said struct {
	ReceivedAt string `json:"receivedAt"`
	Source     string `json:"source"`
}

// work is a request in progress.
type work struct {
	api    *API
	ctx    context.Context
	d      *event.Decoder
	lines  []int // by row of the current batch: its line
	at     int64 // receivedAt of the current batch
	mu     sync.Mutex
	answer Answer
	index  uint64
	err    error
	slots  chan struct{}
	wg     sync.WaitGroup
}

// Events stores events, one per line, in the format of an export: with receivedAt and optionally
// source.
func (a *API) Events(c *api.Request) (any, error) {
	lines, err := split(c.Body)
	if err != nil {
		return nil, err
	}
	d, _ := a.decoders.Get().(*event.Decoder)
	if d == nil {
		d = event.NewDecoder(event.ExportLimits())
	}
	w := &work{
		api: a, ctx: c.Context, d: d, answer: Answer{Rejected: []Rejected{}},
		slots: make(chan struct{}, commitsAtOnce),
	}
	for i, line := range lines {
		w.add(i, line)
	}
	w.seal()
	w.wg.Wait()
	if w.err != nil {
		return nil, w.err // some may be stored; they will be duplicates next time
	}
	a.decoders.Put(d)
	c.Index = w.index
	return w.answer, nil
}

func split(body []byte) ([][]byte, error) {
	var lines [][]byte
	for line := range bytes.Lines(body) {
		if line = bytes.TrimSpace(line); len(line) > 0 {
			lines = append(lines, line)
		}
	}
	if len(lines) > MaxLines {
		return nil, api.Fail(http.StatusRequestEntityTooLarge, "too_many_events",
			"the body has %d lines, the limit is %d", len(lines), MaxLines)
	}
	return lines, nil
}

func (w *work) reject(line int, code, message string) {
	w.mu.Lock()
	w.answer.Rejected = append(w.answer.Rejected, Rejected{line, code, message[:min(len(message), maxMessage)]})
	w.mu.Unlock()
}

func (w *work) add(i int, line []byte) {
	var s said
	if err := json.Unmarshal(line, &s); err != nil {
		w.reject(i, event.CodeMalformed, "the line is not an exported event")
		return
	}
	t, err := time.Parse(time.RFC3339Nano, s.ReceivedAt)
	if err != nil {
		w.reject(i, "bad_received_at", "receivedAt is missing or invalid: this endpoint restores exported events; send new events to /api/events/batch")
		return
	}
	if at := t.UnixMicro(); at != w.at || len(w.lines) >= sealRows || w.d.Size()+len(line) >= sealBytes || w.d.Full() {
		w.seal()
		w.at = at
	}
	_, rej := w.d.Add(line, s.Source, nil)
	switch {
	case rej == nil:
		w.lines = append(w.lines, i)
	case rej.Code == event.CodeBatchFull && len(w.lines) > 0:
		w.seal()
		w.add(i, line)
	default:
		w.reject(i, rej.Code, rej.Message)
	}
}

// seal commits the current batch concurrently with earlier ones.
func (w *work) seal() {
	if len(w.lines) == 0 {
		return
	}
	entry := w.api.log.EventsEntry(nil, w.d.Seal(w.at))
	lines := w.lines
	w.lines = nil
	w.slots <- struct{}{}
	w.wg.Go(func() {
		defer func() { <-w.slots }()
		v, index, err := w.api.log.RestoreEvents(w.ctx, entry)
		w.mu.Lock()
		defer w.mu.Unlock()
		if err != nil {
			w.err = errors.Join(w.err, err)
			return
		}
		w.index = max(w.index, index)
		for row, line := range lines {
			switch {
			case v.Refused != nil && v.Refused[row] != nil:
				w.answer.Rejected = append(w.answer.Rejected,
					Rejected{line, v.Refused[row].Code, v.Refused[row].Message})
			case v.Duplicate != nil && v.Duplicate[row]:
				w.answer.Duplicates++
			default:
				w.answer.Accepted++
			}
		}
	})
}

// longAgo is the time of restored traits, so that newer ones are kept.
const longAgo = 0

// Persons links ids and sets traits, with an identify call per line.
func (a *API) Persons(c *api.Request) (any, error) {
	lines, err := split(c.Body)
	if err != nil {
		return nil, err
	}
	answer := Answer{Rejected: []Rejected{}}
	d := event.NewDecoder(event.DefaultLimits())
	calls, size := []person.IdentifyCall{}, 0
	commit := func() error {
		if len(calls) == 0 {
			return nil
		}
		results, index, err := a.log.RestorePersons(c.Context, calls) // calls for deleted persons are ignored
		if slices.ContainsFunc(results, func(r engine.IdentifyResult) bool { return r.Refused == engine.PersonLimit }) {
			return api.ErrPersonLimit
		}
		c.Index = index
		answer.Accepted += len(calls)
		calls, size = calls[:0], 0
		return err
	}
	for i, line := range lines {
		said, rej := d.Identify(line)
		if rej != nil {
			answer.Rejected = append(answer.Rejected, Rejected{i, rej.Code, rej.Message})
			continue
		}
		// What the decoder returns is only valid until its next call.
		call := person.IdentifyCall{UserID: bytes.Clone(said.UserID), AnonymousID: bytes.Clone(said.AnonymousID), Time: longAgo}
		for _, l := range said.Traits {
			l.Text = bytes.Clone(l.Text)
			call.Traits = append(call.Traits, l)
		}
		calls = append(calls, call)
		if size += len(line); len(calls) >= person.MaxIdentifyCalls || size >= sealBytes {
			if err := commit(); err != nil {
				return nil, err
			}
		}
	}
	if err := commit(); err != nil {
		return nil, err
	}
	return answer, nil
}
