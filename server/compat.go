package server

import (
	"errors"
	"slices"
	"strconv"
	"time"

	"github.com/google/uuid"
	"github.com/valyala/fasthttp"

	"spoor/server/core/admission"
	"spoor/server/core/auth"
	"spoor/server/core/routing"
	"spoor/server/ingestion/compat"
	"spoor/server/ingestion/ingest"
)

const (
	// compatMethods are the methods of compatibility endpoints: some clients send events with GET.
	compatMethods = "GET, HEAD, POST, OPTIONS"
	// compatBodyShare is the divisor for the body limit of compatibility endpoints, which need memory
	// for the translated body, too.
	compatBodyShare = 2
	// busyRetryPause is the time between two attempts of retryWhileBusy.
	busyRetryPause = 20 * time.Millisecond
)

// serveCompat serves a request to a compatibility endpoint. Errors get the form that its clients understand.
func (s *Server) serveCompat(ctx *fasthttp.RequestCtx, endpoint compat.Dialect, run compat.Handler) {
	var err error
	if ctx.IsGet() || ctx.IsHead() || ctx.IsPost() {
		err = run(&compat.Exchange{Ctx: ctx, Host: &compatHost{s: s}})
	} else {
		ctx.Response.Header.Set("Allow", compatMethods)
		err = fail(fasthttp.StatusMethodNotAllowed, "method_not_allowed", "this path supports %s", compatMethods)
	}
	if errors.Is(err, errElsewhere) {
		err = s.elsewhere(ctx)
	}
	if err == nil {
		return
	}
	f := &failure{}
	var refusal *compat.Refusal
	if !errors.As(err, &refusal) {
		f = s.failureOf(err)
		refusal = &compat.Refusal{Status: f.status, Code: f.code, Message: f.message, RetryAfter: f.retry}
	}
	if refusal.Code == codeNotLeader {
		routing.SayNotLeader(ctx)
	}
	if refusal.Status == fasthttp.StatusInternalServerError {
		s.log.Error("request failed", "method", string(ctx.Method()), "dialect", endpoint.Name(), "error", err)
	}
	translated := endpoint.Refusal(*refusal)
	ctx.SetStatusCode(translated.Status)
	if translated.RetryAfter > 0 {
		ctx.Response.Header.Set(fasthttp.HeaderRetryAfter, strconv.Itoa(translated.RetryAfter))
	}
	if f.close {
		ctx.SetConnectionClose()
	}
	if translated.Body == nil {
		translated.Body = appendError(nil, translated.Code, translated.Message)
	}
	respond(ctx, translated.Body)
}

// compatHost implements compat.Host for one request.
type compatHost struct {
	s    *Server
	body *body // of the request, after Body
}

func (h *compatHost) Admit(ctx *fasthttp.RequestCtx, key []byte) (source string, err error) {
	header := &ctx.Request.Header
	rule := accessRule{role: auth.Write, anyOrigin: true}
	err = h.s.checkKey(ctx, rule, key, compat.KeyOf(header), header.Peek("X-Write-Key"),
		ctx.QueryArgs().Peek("writeKey"))
	return callerOf(ctx).source(), err
}

func (h *compatHost) Body(ctx *fasthttp.RequestCtx) (data []byte, free func(), err error) {
	b, err := h.s.readBodyAs(ctx, bodyFormat{
		limit: h.s.opts.MaxBodyBytes / compatBodyShare, hasEvents: true,
		detectOnly: true,
	})
	if err != nil {
		return nil, nil, err
	}
	h.body = b
	return b.data, func() {
		h.body = nil
		b.release()
	}, nil
}

func (h *compatHost) Inflate(packed []byte) (data []byte, free func(), err error) {
	b := h.s.newBody(h.keyID())
	if err := h.s.decompress(b, packed, ingest.DetectEncoding(packed),
		h.s.opts.MaxBodyBytes/compatBodyShare); err != nil {
		b.release()
		return nil, nil, err
	}
	return b.data, b.release, nil
}

// Reserve does not wait: the request holds a CPU that others wait for.
func (h *compatHost) Reserve(bytes int) (free func(), err error) {
	ticket := h.s.admission.Ticket(h.keyID())
	ticket.GrowBody(bytes)
	return ticket.Release, nil
}

func (h *compatHost) keyID() string {
	if h.body == nil {
		return ""
	}
	return h.body.ticket.Key()
}

func (h *compatHost) Ready() error { return h.s.checkReady() }

func (h *compatHost) Now() time.Time { return h.s.opts.Now() }

func (h *compatHost) NewID() string { return uuid.NewString() }

// Store commits a translated batch as if it had come to POST /api/events/batch.
func (h *compatHost) Store(ctx *fasthttp.RequestCtx, b *compat.Batch, source string) error {
	s := h.s
	for i := range b.Refused {
		s.metrics.rejectedEvent(b.Refused[i].Code)
	}
	items, positions := b.Items()
	identify := s.identifyBatches.Get().(*ingest.IdentifyBatch)
	defer func() {
		identify.Reset(0) // so that it does not keep the items
		s.identifyBatches.Put(identify)
	}()
	counted := 0 // items that an earlier attempt has counted
	err := s.retryWhileBusy(func() error {
		if err := s.checkReady(); err != nil || len(items) == 0 {
			return err
		}
		r := s.newIngestRequest(ctx, h.body)
		defer r.Release()
		identify.Reset(r.Input.Origin.ReceivedAt)
		r.Input.Counted = counted
		r.Input.MaxItems = compat.ItemsPerMessage * s.opts.MaxEvents
		r.Sender.Source = source
		err := s.storeMixed(r, identify, items)
		counted = r.Input.Counted
		if err != nil {
			return err
		}
		for i := range r.Result.Rejected {
			rejected := &r.Result.Rejected[i]
			b.Refuse(positions[rejected.Index], r.Result.RejectedID(i), rejected.Code, rejected.Message)
		}
		for _, repairs := range b.Repairs() {
			r.Result.AddRepairs(repairs)
		}
		s.countEvents(ctx, &r.Result)
		return nil
	})
	if err != nil {
		return err
	}
	slices.SortStableFunc(b.Refused, func(x, y compat.Rejection) int { return x.Index - y.Index })
	// An event and the traits that came with it are one message.
	b.Refused = slices.CompactFunc(b.Refused, func(x, y compat.Rejection) bool { return x.Index == y.Index })
	if n := len(b.Refused); n > 0 {
		ctx.Response.Header.Set("X-Spoor-Rejected", strconv.Itoa(n))
	}
	return nil
}

// retryWhileBusy calls store again while it fails for lack of capacity and has certainly stored nothing,
// up to Options.WaitTimeout. Some clients resend only once, and too soon.
func (s *Server) retryWhileBusy(store func() error) error {
	deadline := time.Now().Add(s.opts.WaitTimeout)
	for {
		err := store()
		if !isBusy(err) || !time.Now().Before(deadline) {
			return err
		}
		timer := time.NewTimer(busyRetryPause)
		select {
		case <-timer.C:
		case <-s.ctx.Done():
			timer.Stop()
			return err
		}
	}
}

// isBusy reports whether nothing was stored, and a further attempt may succeed.
func isBusy(err error) bool {
	if err == nil || errors.Is(err, ErrUnknown) {
		return false
	}
	var busy *admission.BusyError
	var f *failure
	notReady := errors.As(err, &f) && f.code == codeNotReady
	return notReady || errors.As(err, &busy) || errors.Is(err, ErrNotLeader)
}
