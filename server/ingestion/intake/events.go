package intake

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/valyala/fasthttp"

	"spoor/engine"
	"spoor/engine/deadletter"
	"spoor/engine/event"
	"spoor/engine/person"
	"spoor/server/core/api"
	"spoor/server/core/httpd"
	"spoor/server/core/tasks"
	"spoor/server/ingestion/ingest"
)

// postEvent stores one event.
func (in *Intake) postEvent(ctx *fasthttp.RequestCtx, to httpd.Target) error {
	b, err := in.env.HTTP.ReadBodyAs(ctx, httpd.BodyFormat{Limit: to.MaxBody, HasEvents: true})
	if err != nil {
		return err
	}
	defer b.Release()
	r := in.NewRequest(ctx, b)
	defer r.Release()
	if err := r.StoreEvent(in.collector, b.Data); err != nil {
		return err
	}
	in.Report(ctx, &r.Result)
	if len(r.Result.Rejected) > r.Result.WithoutConsent {
		rejected := &r.Result.Rejected[0]
		ctx.SetStatusCode(fasthttp.StatusBadRequest)
		if rejected.Code == event.CodeEventTooLarge {
			ctx.SetStatusCode(fasthttp.StatusRequestEntityTooLarge)
		}
		httpd.Respond(ctx, r.Result.AppendErrorJSON(nil, rejected.Code,
			fmt.Sprintf("%s (byte %d of the body)", rejected.Message, rejected.Offset)))
		return nil
	}
	respondEvents(ctx, r.Result.AppendOneJSON)
	return nil
}

// postBatch stores the valid events and identify calls of a body.
func (in *Intake) postBatch(ctx *fasthttp.RequestCtx, to httpd.Target) error {
	b, err := in.env.HTTP.ReadBodyAs(ctx, httpd.BodyFormat{Limit: to.MaxBody, HasEvents: true})
	if err != nil {
		return err
	}
	defer b.Release()
	r := in.NewRequest(ctx, b)
	defer r.Release()
	if err := in.Store(r, b.Data); err != nil {
		return err
	}
	in.Report(ctx, &r.Result)
	if rejected := onlyMalformed(&r.Result); rejected != nil {
		ctx.SetStatusCode(fasthttp.StatusBadRequest)
		httpd.Respond(ctx, r.Result.AppendErrorJSON(nil, rejected.Code, fmt.Sprintf(
			`send a JSON array of events, {"batch":[...]}, or one event per line; this body is none of them: %s (byte %d of the body)`, rejected.Message, rejected.Offset)))
		return nil
	}
	respondEvents(ctx, r.Result.AppendJSON)
	return nil
}

// NewRequest returns a request for the collector. Its CPU slot, if it has a body, ends when the
// events are decoded.
func (in *Intake) NewRequest(ctx *fasthttp.RequestCtx, b *httpd.Body) *ingest.Request {
	who := httpd.CallerOf(ctx)
	r := ingest.NewRequest()
	r.Input.Origin = event.Origin{
		ReceivedAt: in.env.Now().UnixMicro(), Address: who.Address,
		UserAgent: string(ctx.UserAgent()),
	}
	if b != nil {
		r.Input.Decoded = b.DecodingDone
	}
	r.Sender = ingest.Sender{Key: who.ID(), Source: who.Source(), Allows: who.AllowedEvents(), Verify: in.Verifier(ctx)}
	return r
}

// Verifier returns what checks the user IDs of a request, or nil if its key does not verify identities.
func (in *Intake) Verifier(ctx *fasthttp.RequestCtx) event.Verifier {
	return in.env.HTTP.Keys.Verifier(httpd.CallerOf(ctx).Key)
}

// StoreEvents stores the valid events of a body. A long body takes several log entries: if some of them
// fail, the outcome is unknown.
func (in *Intake) StoreEvents(r *ingest.Request, data []byte) error {
	err := r.StoreBatch(in.collector, data)
	if err != nil && r.Result.Accepted+r.Result.Duplicates > 0 {
		return fmt.Errorf("%w: %v", api.ErrUnknown, err)
	}
	return err
}

// Store stores the valid events and identify calls of a body. While the log is overloaded, the calls
// wait: the events before them are stored already, and a client that resends everything adds to the load.
func (in *Intake) Store(r *ingest.Request, data []byte) error {
	batches := &in.identifyBatches
	if r.Input.Origin.Collected {
		batches = &in.collectedCalls
	}
	identify := batches.Get().(*ingest.IdentifyBatch)
	identify.Reset(r.Input.Origin.ReceivedAt)
	identify.Verify = r.Sender.Verify
	defer func() {
		identify.Reset(0) // so that it does not keep the body
		batches.Put(identify)
	}()
	r.Input.Identify = identify
	err := in.StoreEvents(r, data)
	for errors.Is(err, ingest.ErrRetryInOrder) {
		err = identify.FirstLinks(func(e *ingest.IdentifyEntry) error {
			return in.RetryWhileBusy(func() error {
				_, _, err := in.commitCalls(e.Calls, nil) // rejected calls are reported below
				return err
			})
		})
		if err == nil {
			err = in.StoreEvents(r, data)
		}
	}
	if err != nil {
		return err
	}
	err = identify.All(func(e *ingest.IdentifyEntry) error {
		return in.RetryWhileBusy(func() error {
			if !r.Input.Origin.Collected { // otherwise, a collector has named the source
				for i := range e.Calls {
					e.Calls[i].Source = r.Sender.Source
				}
			}
			results, index, err := in.commitCalls(e.Calls, r.Sender.Verify)
			if err == nil {
				r.Result.AddIdentified(e.Index, func(call int) *event.Reject {
					return cmp.Or(rejections[results[call].Refused], in.Governance.TraitsOverQuota(e.Calls[call].Source, results[call].LeftOut))
				}, index)
			}
			return err
		})
	})
	if err != nil && r.Result.Accepted+r.Result.Identified+r.Result.Duplicates > 0 {
		return fmt.Errorf("%w: %v", api.ErrUnknown, err)
	}
	if err == nil {
		in.Governance.CountIdentify(r.Result.CallsWithoutConsent, identify.Stripped)
	}
	return err
}

// commitCalls commits identify calls as one log entry. verify is that of the sender.
//
// A sender that is verified has proved only its userId, but the traits of a user with too many devices go to whoever has the device.
// So its links are committed first, and then its traits with the userId alone.
func (in *Intake) commitCalls(calls []person.IdentifyCall, verify event.Verifier) (results []engine.IdentifyResult, index uint64, err error) {
	wait, cancel := in.env.HTTP.CommitContext()
	defer cancel()
	isMixed := func(c person.IdentifyCall) bool { return c.AnonymousID != nil && len(c.Traits) > 0 }
	if verify == nil || !slices.ContainsFunc(calls, isMixed) {
		return in.log.Identify(wait, calls)
	}
	var links, traits []person.IdentifyCall
	var mixed []int // positions of the calls in traits
	for i, c := range calls {
		if isMixed(c) {
			traits = append(traits, person.IdentifyCall{UserID: c.UserID, Time: c.Time, Traits: c.Traits, Source: c.Source})
			mixed = append(mixed, i)
			c.Traits = nil
		}
		links = append(links, c)
	}
	if results, _, err = in.log.Identify(wait, links); err != nil {
		return nil, 0, err
	}
	ofTraits, index, err := in.log.Identify(wait, traits)
	for i, r := range ofTraits {
		results[mixed[i]].Refused = cmp.Or(results[mixed[i]].Refused, r.Refused)
		results[mixed[i]].LeftOut = r.LeftOut
	}
	return results, index, err
}

// Report updates the metrics and the rate of the key, and sets the response headers. A write key
// must not find out what is stored: for it, duplicates count as accepted and there is no index.
func (in *Intake) Report(ctx *fasthttp.RequestCtx, result *ingest.Result) {
	who := httpd.CallerOf(ctx)
	in.Count(result)
	in.noteRejected(ctx, result)
	if result.Accepted > 0 {
		in.noteArrival(ctx, who.Source())
	}
	in.env.HTTP.ChargeEvents(who, result.Accepted+result.Identified+result.Duplicates+len(result.Rejected))
	if who.AppendsOnly() {
		result.Accepted += result.Duplicates
		result.Duplicates = 0
		return
	}
	httpd.SetIndex(ctx, result.Index)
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
	ctx.Response.Header.SetContentType(httpd.JSONType)
	var small [256]byte
	ctx.Response.SetBody(appendTo(small[:0]))
}

// busyRetryPause is the time between two attempts of RetryWhileBusy.
const busyRetryPause = 20 * time.Millisecond

// RetryWhileBusy calls store again while it fails for lack of capacity and has certainly stored nothing, up to the time that requests
// wait for capacity. Some clients resend only once, and too soon.
func (in *Intake) RetryWhileBusy(store func() error) error {
	return tasks.Retry(in.env.HTTP.Context(), busyRetryPause, in.env.HTTP.WaitTimeout, api.IsBusy, store)
}

// ReplayDeadLetters implements governance.Resend.
func (in *Intake) ReplayDeadLetters(lines []byte, source string) (map[int]bool, int, int, error) {
	r := ingest.NewRequest()
	defer r.Release()
	r.Input.Origin.Again = true
	r.Sender.Source = source
	if err := in.StoreEvents(r, lines); err != nil {
		return nil, 0, 0, err
	}
	rejected := map[int]bool{}
	for i := range r.Result.Rejected {
		if r.Result.Rejected[i].Code != event.CodeNoConsent {
			rejected[r.Result.Rejected[i].Index] = true
		}
	}
	return rejected, r.Result.Duplicates, r.Result.WithoutConsent, nil
}

// StoreDeadLetters stores what a collector has rejected.
func (in *Intake) StoreDeadLetters(deadLetters []*deadletter.Letter) error {
	return ingest.StoreDeadLetters(in.log, deadLetters, in.Governance.DeadLetterBounds(in.env.Now()), in.env.HTTP.CommitTimeout)
}
