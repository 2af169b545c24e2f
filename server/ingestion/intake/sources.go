package intake

import (
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/valyala/fasthttp"

	"spoor/server/core/api"
	"spoor/server/core/auth"
	"spoor/server/core/httpd"
	"spoor/server/ingestion/ingest"
)

// arrival is the latest request of a source that stored events.
type arrival struct {
	at        atomic.Int64 // in milliseconds since the Unix epoch
	userAgent atomic.Pointer[string]
}

// arrivalStep is how often an arrival is kept, so that it costs nothing under load.
const arrivalStep = 200 // ms

// noteArrival keeps that a source sends events, and with which browser. Only keys name sources, so there are few.
func (in *Intake) noteArrival(ctx *fasthttp.RequestCtx, source string) {
	if source == "" {
		return
	}
	known, ok := in.arrivals.Load(source)
	if !ok {
		known, _ = in.arrivals.LoadOrStore(strings.Clone(source), &arrival{})
	}
	a := known.(*arrival)
	now := in.env.Now().UnixMilli()
	if now-a.at.Load() < arrivalStep {
		return
	}
	a.at.Store(now)
	userAgent := string(ctx.UserAgent())
	a.userAgent.Store(&userAgent)
}

const (
	maxRefusals      = 100
	maxRefusalText   = 200 // bytes of each text
	shownKeyLength   = 12  // enough to recognize a key, or a placeholder that was never replaced
	minHiddenKeyPart = 12
)

// refusal is a request to store events that was refused, or one of its events. It is kept in memory so that the
// dashboard can say why no events arrive from a source.
type refusal struct {
	Time    time.Time `json:"time"`             // of the last one
	Count   int       `json:"count"`            // equal ones in a row
	Source  string    `json:"source,omitzero"`  // of the key, if it is known
	Code    string    `json:"code"`             // see the error codes
	Message string    `json:"message"`          // for people
	Origin  string    `json:"origin,omitzero"`  // of the page that sent it
	Key     string    `json:"key,omitzero"`     // the first characters of an unknown key
	Address string    `json:"address,omitzero"` // of the client
}

// refusals are the latest ones, oldest first. They are of this node, since its start.
type refusals struct {
	mu   sync.Mutex
	list []refusal
}

func (l *refusals) add(r refusal) {
	for _, text := range []*string{&r.Source, &r.Message, &r.Origin} {
		*text = string([]byte((*text)[:min(len(*text), maxRefusalText)])) // a copy: it may refer to the request
	}
	r.Count = 1
	l.mu.Lock()
	defer l.mu.Unlock()
	if n := len(l.list); n > 0 {
		last := l.list[n-1]
		same := last
		same.Time, same.Count = r.Time, r.Count
		if same == r {
			l.list[n-1].Time = r.Time
			l.list[n-1].Count++
			return
		}
	}
	if len(l.list) == maxRefusals {
		l.list = slices.Delete(l.list, 0, 1)
	}
	l.list = append(l.list, r)
}

// noteRefusal keeps why a request with events was refused. candidates are what may be its key.
func (in *Intake) noteRefusal(ctx *fasthttp.RequestCtx, err error, candidates [][]byte) {
	var f *api.Failure
	if !errors.As(err, &f) {
		return // such as a rate limit: the client tries again
	}
	r := in.newRefusal(ctx)
	r.Code, r.Message = f.Code, f.Message
	if key, _ := in.env.HTTP.Keys.Identify(candidates...); key != nil {
		r.Source = key.Source
	} else {
		for _, text := range candidates {
			if len(text) > 0 {
				r.Key = shownKey(text)
				break
			}
		}
	}
	in.refusals.add(r)
}

// noteRejected keeps why the first rejected event of a request was rejected.
func (in *Intake) noteRejected(ctx *fasthttp.RequestCtx, result *ingest.Result) {
	if len(result.Rejected) == 0 {
		return
	}
	r := in.newRefusal(ctx)
	r.Source = httpd.CallerOf(ctx).Source()
	r.Code, r.Message = result.Rejected[0].Code, result.Rejected[0].Message
	in.refusals.add(r)
}

func (in *Intake) newRefusal(ctx *fasthttp.RequestCtx) refusal {
	h := &ctx.Request.Header
	return refusal{
		Time: in.env.Now().UTC(), Address: in.env.HTTP.ClientAddress(ctx).String(),
		Origin: string(auth.OriginOf(h.Peek(fasthttp.HeaderOrigin), h.Referer())),
	}
}

// shownKey returns the beginning of a key, without enough of it to use.
func shownKey(key []byte) string {
	if len(key) <= shownKeyLength {
		return string(key) // too short for a key
	}
	return string(key[:min(shownKeyLength, max(len(key)-minHiddenKeyPart, 0))]) + "…"
}

// sourceStatus is what this node knows of a source.
type sourceStatus struct {
	Source    string    `json:"source"`
	Latest    time.Time `json:"latest"` // when it last sent events
	UserAgent string    `json:"userAgent,omitzero"`
}

// getSources returns which sources send events, and the latest refusals, newest first.
func (in *Intake) getSources(ctx *fasthttp.RequestCtx, _ httpd.Target) error {
	sources := []sourceStatus{}
	in.arrivals.Range(func(source, known any) bool {
		a := known.(*arrival)
		status := sourceStatus{Source: source.(string), Latest: time.UnixMilli(a.at.Load()).UTC()}
		if userAgent := a.userAgent.Load(); userAgent != nil {
			status.UserAgent = *userAgent
		}
		sources = append(sources, status)
		return true
	})
	slices.SortFunc(sources, func(a, b sourceStatus) int { return strings.Compare(a.Source, b.Source) })
	in.refusals.mu.Lock()
	list := slices.Clone(in.refusals.list)
	in.refusals.mu.Unlock()
	slices.Reverse(list)
	return httpd.RespondJSON(ctx, map[string]any{"sources": sources, "refused": list})
}

// clear implements platform.Eraser: a refusal has the address of a client, and its message can quote an event.
func (l *refusals) clear(uint64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.list = nil
	return nil
}
