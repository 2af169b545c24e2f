package server

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/go-json-experiment/json"
	"github.com/valyala/fasthttp"

	"spoor/engine/event"
	"spoor/server/core/api"
	"spoor/server/core/routing"
	"spoor/server/ingestion/ingest"
)

// postEvent stores one event.
func (s *Server) postEvent(ctx *fasthttp.RequestCtx, to target) error {
	b, err := s.readBodyAs(ctx, bodyFormat{limit: to.MaxBody, hasEvents: true})
	if err != nil {
		return err
	}
	defer b.release()
	r := s.newIngestRequest(ctx, b)
	defer r.Release()
	if err := r.StoreEvent(s.collector, b.data); err != nil {
		return err
	}
	s.countEvents(ctx, &r.Result)
	if len(r.Result.Rejected) > r.Result.WithoutConsent {
		rejected := &r.Result.Rejected[0]
		ctx.SetStatusCode(fasthttp.StatusBadRequest)
		if rejected.Code == event.CodeEventTooLarge {
			ctx.SetStatusCode(fasthttp.StatusRequestEntityTooLarge)
		}
		respond(ctx, r.Result.AppendErrorJSON(nil, rejected.Code,
			fmt.Sprintf("%s (byte %d of the body)", rejected.Message, rejected.Offset)))
		return nil
	}
	respondEvents(ctx, r.Result.AppendOneJSON)
	return nil
}

// postBatch stores the valid events and identify calls of a body.
func (s *Server) postBatch(ctx *fasthttp.RequestCtx, to target) error {
	b, err := s.readBodyAs(ctx, bodyFormat{limit: to.MaxBody, hasEvents: true})
	if err != nil {
		return err
	}
	defer b.release()
	r := s.newIngestRequest(ctx, b)
	defer r.Release()
	identify := s.identifyBatches.Get().(*ingest.IdentifyBatch)
	identify.Reset(r.Input.Origin.ReceivedAt)
	defer func() {
		identify.Reset(0) // so that it does not keep the body
		s.identifyBatches.Put(identify)
	}()
	if err := s.storeMixed(r, identify, b.data); err != nil {
		return err
	}
	s.countEvents(ctx, &r.Result)
	if rejected := onlyMalformed(&r.Result); rejected != nil {
		ctx.SetStatusCode(fasthttp.StatusBadRequest)
		respond(ctx, r.Result.AppendErrorJSON(nil, rejected.Code, fmt.Sprintf(
			`send a JSON array of events, {"batch":[...]}, or one event per line; this body is none of them: %s (byte %d of the body)`, rejected.Message, rejected.Offset)))
		return nil
	}
	respondEvents(ctx, r.Result.AppendJSON)
	return nil
}

// newIngestRequest returns a request for the collector. Its CPU slot, if it has a body, ends when the
// events are decoded.
func (s *Server) newIngestRequest(ctx *fasthttp.RequestCtx, b *body) *ingest.Request {
	who := callerOf(ctx)
	r := ingest.NewRequest()
	r.Input.Origin = event.Origin{
		ReceivedAt: s.opts.Now().UnixMicro(), Address: who.address,
		UserAgent: string(ctx.UserAgent()),
	}
	if b != nil {
		r.Input.Decoded = b.decodingDone
	}
	r.Sender = ingest.Sender{Key: who.id(), Source: who.source(), Allows: who.allowedEvents()}
	return r
}

// storeBatch stores the valid events of a body. A long body takes several log entries: if some of them
// fail, the outcome is unknown.
func (s *Server) storeBatch(r *ingest.Request, data []byte) error {
	err := r.StoreBatch(s.collector, data)
	if err != nil && r.Result.Accepted+r.Result.Duplicates > 0 {
		return fmt.Errorf("%w: %v", ErrUnknown, err)
	}
	return err
}

// storeMixed stores the valid events and identify calls of a body. While the log is overloaded, the calls
// wait: the events before them are stored already, and a client that resends everything adds to the load.
func (s *Server) storeMixed(r *ingest.Request, identify *ingest.IdentifyBatch, data []byte) error {
	r.Input.Identify = identify
	err := s.storeBatch(r, data)
	for errors.Is(err, ingest.ErrRetryInOrder) {
		err = identify.FirstLinks(func(e *ingest.IdentifyEntry) error {
			return s.retryWhileBusy(func() error {
				_, _, err := s.identifyAll(e) // rejected calls are reported below
				return err
			})
		})
		if err == nil {
			err = s.storeBatch(r, data)
		}
	}
	if err != nil {
		return err
	}
	err = identify.All(func(e *ingest.IdentifyEntry) error {
		return s.retryWhileBusy(func() error {
			erased, index, err := s.identifyAll(e)
			if err == nil {
				r.Result.AddIdentified(e.Index, erased, Erased, index)
			}
			return err
		})
	})
	if err != nil && r.Result.Accepted+r.Result.Identified+r.Result.Duplicates > 0 {
		return fmt.Errorf("%w: %v", ErrUnknown, err)
	}
	if err == nil {
		s.governance.CountIdentify(r.Result.CallsWithoutConsent, identify.Stripped)
	}
	return err
}

// identifyAll commits the calls of an entry. erased holds the positions in it of calls about deleted persons.
func (s *Server) identifyAll(e *ingest.IdentifyEntry) (erased []int, index uint64, err error) {
	wait, cancel := s.commitContext()
	defer cancel()
	return s.back.Persons.IdentifyAll(wait, e.Calls)
}

// replayLetters sends dead letters through the collector again.
func (s *Server) replayLetters(c *api.Request) (any, error) {
	return s.governance.ReplayLetters(c, func(lines []byte, source string) (map[int]bool, int, int, error) {
		r := ingest.NewRequest()
		defer r.Release()
		r.Input.Origin.Again = true
		r.Sender.Source = source
		if err := s.storeBatch(r, lines); err != nil {
			return nil, 0, 0, err
		}
		rejected := map[int]bool{}
		for i := range r.Result.Rejected {
			if r.Result.Rejected[i].Code != event.CodeNoConsent {
				rejected[r.Result.Rejected[i].Index] = true
			}
		}
		return rejected, r.Result.Duplicates, r.Result.WithoutConsent, nil
	})
}

// countEvents updates the metrics and the rate of the key, and sets the response headers. A write key
// must not find out what is stored: for it, duplicates count as accepted and there is no index.
func (s *Server) countEvents(ctx *fasthttp.RequestCtx, result *ingest.Result) {
	who := callerOf(ctx)
	s.metrics.events(result)
	s.noteRejected(ctx, result)
	if result.Accepted > 0 {
		s.noteArrival(ctx, who.source())
	}
	s.countEventsOf(who, result.Accepted+result.Identified+result.Duplicates+len(result.Rejected))
	if who.appendsOnly() {
		result.Accepted += result.Duplicates
		result.Duplicates = 0
		return
	}
	setIndex(ctx, result.Index)
}

// onlyMalformed returns the first rejection if nothing in the body was JSON; otherwise nil.
func onlyMalformed(result *ingest.Result) *ingest.Rejection {
	if result.Accepted+result.Identified+result.Duplicates > 0 || len(result.Rejected) == 0 {
		return nil
	}
	for i := range result.Rejected {
		if result.Rejected[i].Code != event.CodeMalformed {
			return nil
		}
	}
	return &result.Rejected[0]
}

// respondEvents copies a response into the memory of ctx, without allocating if it is small.
func respondEvents(ctx *fasthttp.RequestCtx, appendTo func([]byte) []byte) {
	ctx.Response.Header.SetContentType(jsonType)
	var small [256]byte
	ctx.Response.SetBody(appendTo(small[:0]))
}

// setIndex tells the client which log entry holds its write. A read that sends the value back sees the write.
func setIndex(ctx *fasthttp.RequestCtx, index uint64) {
	if index == 0 {
		return
	}
	var buf [20]byte
	text := strconv.AppendUint(buf[:0], index, 10)
	ctx.Response.Header.SetCanonical(headerIndex, text)
	ctx.Response.Header.SetCanonical(headerSession, text)
}

var (
	headerIndex   = []byte("X-Spoor-Index")
	headerSession = []byte(routing.SessionHeader)
)

// commitContext bounds a write to the log. It does not end with the client: a proposed entry is
// committed in any case.
func (s *Server) commitContext() (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.Background(), s.opts.CommitTimeout)
}

// readJSON decodes a small body. It ignores unknown members unless opts say otherwise.
func readJSON(data []byte, into any, opts ...json.Options) error {
	if err := json.Unmarshal(data, into, opts...); err != nil {
		return fail(fasthttp.StatusBadRequest, "malformed_json", "the body is not the expected JSON object: %.200s",
			err)
	}
	return nil
}
