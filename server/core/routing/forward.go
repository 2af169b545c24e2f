package routing

import (
	"context"
	"errors"
	"net/http"
	"net/netip"
	"time"

	"github.com/VictoriaMetrics/metrics"
	"github.com/valyala/fasthttp"

	"spoor/cluster/transport"
	"spoor/server/core/api"
	"spoor/server/core/tasks"
)

const (
	// Headers between nodes. Clients cannot set them: they count only on the port for other nodes.
	clientHeader    = "Spoor-Client-Address" // address of the client of a forwarded request
	notLeaderHeader = "Spoor-Not-Leader"     // in a response: nothing was stored, ask the leader

	// retryPause is the time between two attempts to find a leader.
	retryPause = 20 * time.Millisecond
)

// ErrHere: this node has become the leader, so it serves the request itself.
var ErrHere = errors.New("this node is the leader now")

// Forwarder forwards requests to the leader.
type Forwarder struct {
	cluster       Leadership
	leaderTimeout time.Duration // for a leader to be there
	callTimeout   time.Duration // for its response

	answered *metrics.Counter
	unknown  *metrics.Counter
	refused  *metrics.Counter
}

// NewForwarder returns a Forwarder that waits for at most leaderTimeout for a leader, and callTimeout for its
// response. It adds its metrics to set.
func NewForwarder(c Leadership, leaderTimeout, callTimeout time.Duration, set *metrics.Set) *Forwarder {
	return &Forwarder{
		cluster:       c,
		leaderTimeout: leaderTimeout,
		callTimeout:   callTimeout,
		answered:      set.NewCounter(`spoor_forwarded_requests_total{result="answered"}`),
		unknown:       set.NewCounter(`spoor_forwarded_requests_total{result="unknown"}`),
		refused:       set.NewCounter(`spoor_forwarded_requests_total{result="no_leader"}`),
	}
}

// WasForwarded reports whether another node has forwarded a request, and returns the address of its client.
func WasForwarded(ctx *fasthttp.RequestCtx) (client netip.Addr, forwarded bool) {
	if transport.Caller(ctx) == "" {
		return client, false
	}
	client, _ = netip.ParseAddr(string(ctx.Request.Header.Peek(clientHeader)))
	return client, true
}

// SayNotLeader tells the node that has forwarded a request that nothing was stored here.
func SayNotLeader(ctx *fasthttp.RequestCtx) {
	if transport.Caller(ctx) != "" {
		ctx.Response.Header.Set(notLeaderHeader, "1")
	}
}

// Here waits until there is a leader, and reports whether it is this node.
func (f *Forwarder) Here(ctx context.Context) (bool, error) {
	if f.cluster.IsLeader() {
		return true, nil
	}
	ctx, cancel := context.WithTimeout(ctx, f.leaderTimeout)
	defer cancel()
	for {
		if id, _ := f.cluster.Leader(); id != "" {
			return f.cluster.IsLeader(), nil
		}
		if !tasks.Sleep(ctx, retryPause) {
			f.refused.Inc()
			return false, errNoLeader()
		}
	}
}

// Forward sends a request to the leader and copies the response to ctx. body is the whole body, and client the
// address of the client. As long as nothing was stored, because there is no leader or it has changed, Forward
// tries again. It returns ErrHere if this node has become the leader.
func (f *Forwarder) Forward(parent context.Context, ctx *fasthttp.RequestCtx, body []byte, client netip.Addr) error {
	req := fasthttp.AcquireRequest()
	defer fasthttp.ReleaseRequest(req)
	resp := fasthttp.AcquireResponse()
	defer fasthttp.ReleaseResponse(resp)
	ctx.Request.Header.CopyTo(&req.Header)
	for _, name := range []string{
		fasthttp.HeaderConnection, fasthttp.HeaderTransferEncoding, fasthttp.HeaderExpect,
		"Keep-Alive", fasthttp.HeaderUpgrade,
	} {
		req.Header.Del(name)
	}
	req.Header.Set(clientHeader, client.String())
	req.UseHostHeader = true
	req.SetBodyRaw(body)
	waiting, cancel := context.WithTimeout(parent, f.leaderTimeout)
	defer cancel()
	for {
		if f.cluster.IsLeader() {
			return ErrHere
		}
		done, err := f.tryLeader(parent, req, resp)
		if err != nil {
			return err
		}
		if done {
			resp.Header.CopyTo(&ctx.Response.Header)
			ctx.Response.Header.ResetConnectionClose()
			ctx.Response.SetBody(resp.Body())
			return nil
		}
		if !tasks.Sleep(waiting, retryPause) {
			f.refused.Inc()
			return errNoLeader()
		}
	}
}

// tryLeader sends a request to the current leader. done is false if nothing was stored and another attempt
// makes sense.
func (f *Forwarder) tryLeader(parent context.Context, req *fasthttp.Request,
	resp *fasthttp.Response,
) (done bool, err error) {
	id, _ := f.cluster.Leader()
	if id == "" {
		return false, nil
	}
	ctx, cancel := context.WithTimeout(parent, f.callTimeout)
	defer cancel()
	err = f.cluster.Call(ctx, id, req, resp)
	if err != nil && !errors.Is(err, transport.ErrNotReached) {
		f.unknown.Inc()
		return false, api.Fail(http.StatusServiceUnavailable, "unknown",
			"the leader did not respond, so the events may or may not be stored; send them again with the same eventIds, which is safe")
	}
	if err != nil || len(resp.Header.Peek(notLeaderHeader)) > 0 {
		resp.Reset()
		return false, nil
	}
	f.answered.Inc()
	return true, nil
}

func errNoLeader() error {
	return api.Fail(http.StatusServiceUnavailable, "no_leader",
		"the cluster has no leader at the moment; nothing was stored, send the request again")
}
