package httpd

import (
	"context"
	"sync"
	"time"

	"github.com/valyala/fasthttp"

	"spoor/server/core/api"
	"spoor/server/core/tasks"
)

// A caller is admitted once, but a stream, a download or a connection can last for hours. All of them get their context from
// WhileAllowed, and one goroutine asks for each whether its caller would still be admitted. It reads keys, members and sessions as
// this node has applied them, so it works alike on every node, and needs no list of the changes that can take access away.

// recheckInterval is how long work may go on after this node has applied such a change.
const recheckInterval = 250 * time.Millisecond

// ErrRevoked is the cause with which the context of WhileAllowed ends.
var ErrRevoked = api.Fail(fasthttp.StatusUnauthorized, "unauthorized", "the key was revoked, or the session or its role has changed; sign in again")

// watch is the work of one caller.
type watch struct {
	isAllowed func() bool
	cancel    context.CancelCauseFunc
}

// watches are as many as there are connections, at most.
type watches struct{ all sync.Map } // keys are *watch

func (w *watches) run(ctx context.Context) {
	for tasks.Sleep(ctx, recheckInterval) {
		for key := range w.all.Range {
			if x := key.(*watch); !x.isAllowed() {
				x.cancel(ErrRevoked)
			}
		}
	}
}

// WhileAllowed returns a context that ends with parent, or with the cause ErrRevoked as soon as isAllowed returns false. The caller
// calls stop after the work.
func (s *Server) WhileAllowed(parent context.Context, isAllowed func() bool) (work context.Context, stop func()) {
	work, cancel := context.WithCancelCause(parent)
	x := &watch{isAllowed, cancel}
	s.watches.all.Store(x, nil)
	return work, func() {
		s.watches.all.Delete(x)
		cancel(nil)
	}
}

// stillAllowed returns a function that reports whether the caller of a request has kept the rights that admitted it. It does not
// keep ctx.
func (s *Server) stillAllowed(ctx *fasthttp.RequestCtx) func() bool {
	who, isAdmitted := ctx.UserValue(callerKey{}).(*Caller)
	switch {
	case !isAdmitted: // the route needs no key
		return func() bool { return true }
	case who.Member != nil:
		return s.Sessions.Follow(ctx, who.Member)
	case who.inSession:
		isSignedIn := s.Sessions.Follow(ctx, nil)
		return func() bool { return isSignedIn() && s.Keys.Holds(who.Key) }
	}
	return func() bool { return s.Keys.Holds(who.Key) }
}

// readCommand is ReadBody for a request that acts with the rights of its caller, who may have held the body back until after
// losing them.
func (s *Server) readCommand(ctx *fasthttp.RequestCtx, limit int) (*Body, error) {
	b, err := s.ReadBody(ctx, limit)
	if err == nil && !s.stillAllowed(ctx)() {
		b.Release()
		return nil, ErrRevoked
	}
	return b, err
}
