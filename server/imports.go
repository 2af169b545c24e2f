package server

import (
	"bytes"
	"context"
	"errors"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/valyala/fasthttp"

	"spoor/engine/deadletter"
	"spoor/engine/event"
	"spoor/server/core/api"
	"spoor/server/ingestion/importer"
	"spoor/server/ingestion/imports"
	"spoor/server/ingestion/ingest"
)

func (s *Server) newImports() *imports.API {
	return imports.New(imports.Options{
		FS:        s.opts.FS,
		Dir:       s.opts.ImportDir,
		Log:       s.log,
		Now:       s.opts.Now,
		Random:    s.opts.Random,
		Jobs:      s.jobs,
		FreeBytes: func() (uint64, error) { return s.opts.FS.FreeBytes(s.opts.ImportDir) },
		Context:   s.ctx,
		Go:        s.background.Go,
	})
}

// putImportContent stores a piece of a file. It takes the bytes as they are: a compressed file stays compressed.
func (s *Server) putImportContent(ctx *fasthttp.RequestCtx, to target) error {
	offset, err := strconv.ParseInt(string(ctx.QueryArgs().Peek("offset")), 10, 64)
	if err != nil {
		return fail(fasthttp.StatusBadRequest, "bad_offset", "offset must be the position of the piece in the file, in bytes")
	}
	b := s.newBody(callerOf(ctx).id())
	defer b.release()
	if err := s.receiveBody(ctx, b, to.MaxBody); err != nil {
		return err
	}
	status, err := s.imports.Append(to.param, offset, b.data)
	if err != nil {
		return err
	}
	return respondJSON(ctx, status)
}

func (s *Server) startImport(ctx *fasthttp.RequestCtx, to target) error {
	who := callerOf(ctx)
	sink := &importSink{server: s, sender: ingest.Sender{Key: who.id(), Source: who.source(), Allows: who.allowedEvents()}}
	start := s.serveJSON(func(r *api.Request) (any, error) { return s.imports.Start(r, sink) })
	return start(ctx, to)
}

// startSampleImport stores generated events with a source of their own, so that they can be deleted again.
func (s *Server) startSampleImport(ctx *fasthttp.RequestCtx, to target) error {
	sink := &importSink{server: s, sender: ingest.Sender{Key: callerOf(ctx).id(), Source: imports.SampleSource}}
	start := s.serveJSON(func(r *api.Request) (any, error) { return s.imports.StartSample(r, sink) })
	return start(ctx, to)
}

func (s *Server) getImportRejects(ctx *fasthttp.RequestCtx, to target) error {
	var out bytes.Buffer
	if err := s.imports.WriteRejects(to.param, &out); err != nil {
		return err
	}
	ctx.Response.Header.SetContentType("text/csv; charset=utf-8")
	ctx.Response.Header.Set("Content-Disposition", `attachment; filename="rejected.csv"`)
	ctx.Response.SetBodyRaw(out.Bytes())
	return nil
}

const (
	importRetryPause = 200 * time.Millisecond
	importRetryFor   = 2 * time.Minute
)

// importSink stores the events of an import like postBatch.
type importSink struct {
	server      *Server
	sender      ingest.Sender
	isCollected bool // a collector has checked the events
	retries     atomic.Int64
}

// NewSender implements importer.Destination.
func (i *importSink) NewSender() (importer.Sender, error) { return i, nil }

// Retries implements importer.Destination.
func (i *importSink) Retries() int64 { return i.retries.Load() }

// Send implements importer.Sender.
func (i *importSink) Send(ctx context.Context, lines [][]byte) (importer.Stored, error) {
	var sum importer.Stored
	err := i.send(ctx, lines, 0, &sum)
	return sum, err
}

// send stores lines, of which the first has the index from. A line that is not JSON fails all of them, so it
// divides them until the line is alone.
func (i *importSink) send(ctx context.Context, lines [][]byte, from int, sum *importer.Stored) error {
	err := i.storeWithRetries(ctx, lines, from, sum)
	var refused *event.Reject
	isRefusal := errors.As(err, &refused) || errors.Is(err, ErrTooLarge) || errors.Is(err, ingest.ErrTooManyEvents)
	switch {
	case err == nil || !isRefusal:
		return err
	case len(lines) == 1:
		f := i.server.failureOf(err)
		sum.Refused = append(sum.Refused, importer.Refused{Index: from, Code: f.code, Message: f.message})
		return nil
	}
	half := len(lines) / 2
	if err := i.send(ctx, lines[:half], from, sum); err != nil {
		return err
	}
	return i.send(ctx, lines[half:], from+half, sum)
}

// storeWithRetries repeats what may succeed later. All events have an eventId, so that is safe.
func (i *importSink) storeWithRetries(ctx context.Context, lines [][]byte, from int, sum *importer.Stored) error {
	body := append(bytes.Join(lines, []byte{'\n'}), '\n')
	return i.retry(ctx, func() error { return i.store(body, from, sum) })
}

func (i *importSink) retry(ctx context.Context, store func() error) error {
	deadline := time.Now().Add(importRetryFor)
	for {
		err := store()
		mayPass := isBusy(err) || errors.Is(err, ErrUnknown) || errors.Is(err, ingest.ErrPartly) || errors.Is(err, ErrDiskFull)
		if err == nil || !mayPass || time.Now().After(deadline) {
			return err
		}
		i.retries.Add(1)
		select {
		case <-time.After(importRetryPause):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// StoreDeadLetters implements topics.Collected.
func (i *importSink) StoreDeadLetters(ctx context.Context, letters []*deadletter.Letter) error {
	return i.retry(ctx, func() error {
		return ingest.StoreDeadLetters(i.server.back.Events, letters, i.server.governance.LetterBounds(i.server.opts.Now()), i.server.opts.CommitTimeout)
	})
}

func (i *importSink) store(body []byte, from int, sum *importer.Stored) error {
	s := i.server
	r := ingest.NewRequest()
	defer r.Release()
	r.Input.Origin = event.Origin{ReceivedAt: s.opts.Now().UnixMicro(), Collected: i.isCollected}
	r.Sender = i.sender
	batches := &s.identifyBatches
	if i.isCollected {
		batches = &s.collectedCalls
	}
	identify := batches.Get().(*ingest.IdentifyBatch)
	identify.Reset(r.Input.Origin.ReceivedAt)
	defer func() {
		identify.Reset(0) // so that it does not keep the body
		batches.Put(identify)
	}()
	if err := s.storeMixed(r, identify, body); err != nil {
		return err
	}
	s.metrics.events(&r.Result)
	sum.Accepted += int64(r.Result.Accepted + r.Result.Identified)
	sum.Duplicates += int64(r.Result.Duplicates)
	for n := range r.Result.Rejected {
		rejected := &r.Result.Rejected[n]
		sum.Refused = append(sum.Refused, importer.Refused{
			Index: from + rejected.Index, EventID: string(r.Result.RejectedID(n)), Code: rejected.Code, Message: rejected.Message,
		})
	}
	return nil
}
