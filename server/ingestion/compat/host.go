package compat

import (
	"cmp"
	"errors"
	"slices"
	"strconv"
	"time"

	"github.com/google/uuid"
	"github.com/valyala/fasthttp"

	"spoor/server/analytics/flags"
	"spoor/server/core/admission"
	"spoor/server/core/api"
	"spoor/server/core/auth"
	"spoor/server/core/httpd"
	"spoor/server/core/httpd/decompress"
	"spoor/server/core/platform"
	"spoor/server/core/routing"
	"spoor/server/ingestion/intake"
)

// compatBodyShare is the divisor for the body limit of compatibility endpoints, which need memory for the translated body, too.
const compatBodyShare = 2

// errElsewhere: only the server can answer, and not a collector.
var errElsewhere = errors.New("a collector does not know this")

// endpoints serves the mounted protocols.
type endpoints struct {
	env       *platform.Env
	mounted   *Mounted
	intake    *intake.Intake
	flags     *flags.API                       // nil in a collector
	elsewhere func(*fasthttp.RequestCtx) error // nil in a server
	unknown   *unknownPaths
}

// Register adds the protocols to a server. m may be nil.
func (m *Mounted) Register(env *platform.Env, in *intake.Intake, f *flags.API) {
	m.register(&endpoints{env: env, intake: in, flags: f})
}

// RegisterInCollector adds the protocols to a collector. elsewhere answers the requests about flags.
func (m *Mounted) RegisterInCollector(env *platform.Env, in *intake.Intake, elsewhere func(*fasthttp.RequestCtx) error) {
	m.register(&endpoints{env: env, intake: in, elsewhere: elsewhere})
}

func (m *Mounted) register(e *endpoints) {
	e.mounted = m
	e.unknown = newUnknownPaths(e.env.HTTP.Metrics, m.Names())
	e.env.HTTP.AddProtocols(e, m.Names())
}

// Find implements httpd.Protocols.
func (e *endpoints) Find(path []byte) (string, fasthttp.RequestHandler) {
	dialect, handler := e.mounted.Find(path)
	if handler == nil {
		return "", nil
	}
	return dialect.Name(), func(ctx *fasthttp.RequestCtx) { (&host{endpoints: e}).serve(ctx, dialect, handler) }
}

// host implements Host for one request.
type host struct {
	*endpoints
	body     *httpd.Body // of the request, after Body
	inflated int         // the most bytes that Inflate has returned
}

// serve serves a request to a compatibility endpoint. Errors get the form that its clients understand.
func (h *host) serve(ctx *fasthttp.RequestCtx, endpoint Dialect, run Handler) {
	var err error
	if ctx.IsGet() || ctx.IsHead() || ctx.IsPost() {
		err = run.Serve(ctx, h)
	} else {
		ctx.Response.Header.Set("Allow", httpd.ProtocolMethods)
		err = api.Fail(fasthttp.StatusMethodNotAllowed, "method_not_allowed", "this path supports %s", httpd.ProtocolMethods)
	}
	if errors.Is(err, errElsewhere) {
		err = h.elsewhere(ctx)
	}
	if err == nil {
		return
	}
	f := &api.Failure{}
	var refusal *Refusal
	if !errors.As(err, &refusal) {
		f = h.env.HTTP.Delayed(err)
		refusal = &Refusal{Status: f.Status, Code: f.Code, Message: f.Message, RetryAfter: f.RetryAfter}
	}
	if refusal.Code == api.ErrNotLeader.Code {
		routing.SayNotLeader(ctx)
	}
	if refusal.Status == fasthttp.StatusInternalServerError {
		h.env.Log.Error("request failed", "method", string(ctx.Method()), "dialect", endpoint.Name(), "error", err)
	}
	translated := endpoint.Refusal(*refusal)
	ctx.SetStatusCode(translated.Status)
	if translated.RetryAfter > 0 {
		ctx.Response.Header.Set(fasthttp.HeaderRetryAfter, strconv.Itoa(translated.RetryAfter))
	}
	if f.Close {
		ctx.SetConnectionClose()
	}
	if translated.Body == nil {
		translated.Body = httpd.AppendError(nil, translated.Code, translated.Message)
	}
	httpd.Respond(ctx, translated.Body)
}

func (h *host) Admit(ctx *fasthttp.RequestCtx, key []byte) (source string, err error) {
	header := &ctx.Request.Header
	rule := httpd.Access{Role: auth.Write, AnyOrigin: true}
	err = h.env.HTTP.CheckKey(ctx, rule, key, KeyOf(header), header.Peek("X-Write-Key"),
		ctx.QueryArgs().Peek("writeKey"))
	sender := httpd.CallerOf(ctx)
	if err == nil && h.body != nil { // it was read before the sender was known
		err = h.body.Weigh(sender, max(len(h.body.Data), h.inflated))
	}
	return sender.Source(), err
}

func (h *host) Body(ctx *fasthttp.RequestCtx) (data []byte, free func(), err error) {
	b, err := h.env.HTTP.ReadBodyAs(ctx, httpd.BodyFormat{
		Limit: h.env.HTTP.MaxBodyBytes / compatBodyShare, HasEvents: true,
		DetectOnly: true,
	})
	if err != nil {
		return nil, nil, err
	}
	h.body = b
	return b.Data, func() {
		h.body = nil
		b.Release()
	}, nil
}

func (h *host) Inflate(packed []byte) (data []byte, free func(), err error) {
	b := h.env.HTTP.NewBody(h.owner())
	if err := h.env.HTTP.Decompress(b, packed, decompress.DetectEncoding(packed),
		h.env.HTTP.MaxBodyBytes/compatBodyShare); err != nil {
		b.Release()
		return nil, nil, err
	}
	h.inflated = max(h.inflated, len(b.Data))
	return b.Data, b.Release, nil
}

// Reserve does not wait: the request holds a CPU that others wait for.
func (h *host) Reserve(bytes int) (free func(), err error) {
	ticket := h.env.HTTP.Admission.Ticket(h.owner())
	ticket.GrowBody(bytes)
	return ticket.Release, nil
}

func (h *host) owner() admission.Client {
	if h.body == nil {
		return admission.Client{}
	}
	return h.body.Owner()
}

func (h *host) Ready() error { return h.env.HTTP.CheckReady() }

func (h *host) Now() time.Time { return h.env.Now() }

func (h *host) NewID() string { return uuid.NewString() }

// Store commits a translated batch as if it had come to POST /api/events/batch.
func (h *host) Store(ctx *fasthttp.RequestCtx, b *Batch, source string) error {
	for i := range b.Refused {
		h.intake.CountRejected(b.Refused[i].Code)
	}
	items, positions := b.Items()
	counted := 0 // items that an earlier attempt has counted
	err := h.intake.RetryWhileBusy(func() error {
		if err := h.env.HTTP.CheckReady(); err != nil || len(items) == 0 {
			return err
		}
		r := h.intake.NewRequest(ctx, h.body)
		defer r.Release()
		r.Input.Counted = counted
		r.Input.MaxItems = ItemsPerMessage * h.intake.MaxEvents
		r.Sender.Source = source
		err := h.intake.Store(r, items)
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
		h.intake.Report(ctx, &r.Result)
		return nil
	})
	if err != nil {
		return err
	}
	slices.SortStableFunc(b.Refused, func(x, y Rejection) int { return x.Index - y.Index })
	// An event and the traits that came with it are one message.
	b.Refused = slices.CompactFunc(b.Refused, func(x, y Rejection) bool { return x.Index == y.Index })
	if n := len(b.Refused); n > 0 {
		ctx.Response.Header.Set("X-Spoor-Rejected", strconv.Itoa(n))
	}
	return nil
}

// Visitor implements Host.
func (h *host) Visitor(ctx *fasthttp.RequestCtx, source string, v Visitor) (id []byte, err error) {
	address := cmp.Or(v.Address, httpd.CallerOf(ctx).Address.String())
	return h.intake.VisitorID(v.Day, source, address, cmp.Or(v.UserAgent, string(ctx.UserAgent())))
}

// HasFlags implements FlagHost.
func (h *host) HasFlags() bool {
	if h.elsewhere != nil {
		return true // perhaps: SDKs ask for them, and the server knows
	}
	all, err := h.flags.Static()
	return err != nil || len(all) > 0
}

// EvaluateFlags implements FlagHost.
func (h *host) EvaluateFlags(ctx *fasthttp.RequestCtx, key []byte, id string, attributes map[string]any, names []string) ([]flags.Result, error) {
	if h.elsewhere != nil {
		if h.body != nil {
			h.body.Restore(ctx)
		}
		return nil, errElsewhere
	}
	if _, err := h.Admit(ctx, key); err != nil {
		return nil, err
	}
	who, err := h.flags.Subject(ctx, id, attributes)
	if err != nil {
		return nil, err
	}
	isUse := len(names) > 0
	if names, err = h.flags.Existing(who, names); err != nil {
		return nil, err
	}
	if !isUse {
		names = nil
	}
	return h.flags.EvaluateAndKeep(who, isUse, names...)
}

// StaticFlags implements FlagHost.
func (h *host) StaticFlags(ctx *fasthttp.RequestCtx) ([]flags.Result, error) {
	if h.elsewhere != nil {
		return nil, errElsewhere
	}
	if err := h.env.HTTP.CheckAccess(ctx, httpd.Access{Role: auth.Read}); err != nil {
		return nil, err
	}
	return h.flags.Static()
}
