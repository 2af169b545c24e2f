// Package membership manages the nodes of a cluster: they join, catch up and become voters, stall,
// change their address, transfer leadership and leave.
//
// The Raft library stores ids, addresses and votes. Everything else that nodes must know about each
// other is a document in the log (Record). The leader asks every member for its state once a second
// (Vitals) and acts on the responses.
package membership

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"time"

	"github.com/valyala/fasthttp"

	"spoor/cluster"
	"spoor/cluster/transport"
	"spoor/engine"
)

// MaxNodes is the maximum number of node ids that a cluster can ever use.
const MaxNodes = 1000

const (
	// surveyEvery is how often the leader asks members, and followers check that the leader knows
	// their address.
	surveyEvery = time.Second
	// askTimeout is the timeout of such a request.
	askTimeout = 2 * time.Second
	// changeTimeout is the timeout of automatic changes.
	changeTimeout = 10 * time.Second
	// unreachableAfter is how long a member may be silent.
	unreachableAfter = 3 * time.Second
	// stalledAfter is how long a member's log may make no progress while it is behind.
	stalledAfter = 10 * time.Second
	// promoteAfter is how long a member must keep up before it becomes a voter.
	promoteAfter = 3 * time.Second
	// promoteLag is the maximum lag, in entries, of a member that keeps up.
	promoteLag = 256
)

const (
	vitalsPath   = "/cluster/vitals"
	announcePath = "/cluster/announce"
	statusPath   = "/cluster/status"

	nodeKind  = "node"
	tokenKind = "join-token"
)

// Errors that callers distinguish. They wrap details. Nothing was changed.
var (
	ErrRefused = errors.New("refused")      // it would do harm
	ErrUnknown = errors.New("unknown node") // not a member
	ErrToken   = errors.New("the token is unknown, expired or already used")
	ErrInvalid = errors.New("not valid") // invalid request
)

// Store gives access to documents in the log.
type Store interface {
	Document(kind, name string) (engine.Document, bool)
	Documents(kind string) []engine.Document
}

// Options configure Membership.
type Options struct {
	Disk    string // id of the data directory, see OpenIdentity
	HTTP    string // URL for clients; see SetHTTP
	Version string // of the program
	Formats transport.Formats
	TLS     bool // whether nodes have certificates, and may use any address
	Now     func() time.Time
	Every   time.Duration // time between surveys; default 1 s
	Random  io.Reader     // source of tokens
	Logger  *slog.Logger
}

// Membership is a node's view of the cluster. It embeds the node.
type Membership struct {
	*cluster.Node
	id    string
	store Store
	opts  Options
	log   *slog.Logger

	changes chan struct{} // holds a token while no change is in progress

	mu       sync.Mutex
	observed map[string]*observation // other members, while this node leads
	begun    bool                    // whether it led at the last survey
	http     string
	counts   Counts
}

// Record is what the log stores about a node, in addition to its id, address and vote.
type Record struct {
	Disk    string            `json:"disk"`
	HTTP    string            `json:"http"`
	Version string            `json:"version"`
	Formats transport.Formats `json:"formats"`
	// WantsVote means that the node becomes a voter as soon as it keeps up.
	WantsVote bool `json:"wants_vote"`
	// Removed means that the node has left. Its id cannot be used with another disk.
	Removed bool `json:"removed,omitempty"`
}

// Vitals are a node's report about itself.
type Vitals struct {
	ID           string            `json:"id"`
	Disk         string            `json:"disk"`
	Address      string            `json:"address"`
	HTTP         string            `json:"http"`
	Version      string            `json:"version"`
	Formats      transport.Formats `json:"formats"`
	Term         uint64            `json:"term"`
	LastIndex    uint64            `json:"last_index"`
	AppliedIndex uint64            `json:"applied_index"`
}

// Counts are metrics.
type Counts struct {
	Unreachable, Stalled int // as seen by the leader; 0 on other nodes
	MaxLag               uint64
}

// sighting is the leader's knowledge of a member.
type observation struct {
	vitals      Vitals
	lag         uint64    // entries that the leader had applied and the member had not
	at          time.Time // of the last response; zero if there was none
	asked       time.Time // when the first request was sent
	behindSince time.Time // since when its log makes no progress; zero if it does
	keepsUp     time.Time // since when; zero if it does not
	alarmed     bool      // whether the log has reported that it stalled or is silent
	asking      bool
}

// New returns the membership of a node and starts to respond to other nodes.
func New(node *cluster.Node, store Store, opts Options) *Membership {
	if opts.Logger == nil {
		opts.Logger = slog.New(slog.DiscardHandler)
	}
	r := &Membership{
		Node: node, id: node.Status().ID, store: store, opts: opts, log: opts.Logger, http: opts.HTTP,
		changes: make(chan struct{}, 1), observed: map[string]*observation{},
	}
	r.changes <- struct{}{}
	if node.Peers() == nil { // no other node could be older
		r.AllowCommands(opts.Formats.Commands.Max)
	}
	if p := node.Peers(); p != nil {
		p.Handle(vitalsPath, func(c *fasthttp.RequestCtx) { reply(c, r.Vitals(), nil) })
		p.Handle(statusPath, func(c *fasthttp.RequestCtx) {
			if !r.IsLeader() {
				reply(c, nil, cluster.ErrNotLeader)
				return
			}
			reply(c, r.survey(), nil)
		})
		p.Handle(announcePath, func(c *fasthttp.RequestCtx) {
			var v Vitals
			err := json.Unmarshal(c.PostBody(), &v)
			if err == nil && v.ID != transport.Caller(c) {
				err = fmt.Errorf("%w: node %s sent a report about node %.100q", ErrRefused, transport.Caller(c), v.ID)
			}
			var a announceAnswer
			if err == nil && r.IsLeader() {
				ctx, cancel := context.WithTimeout(context.Background(), changeTimeout)
				defer cancel()
				err = r.announced(ctx, v)
			} else {
				a.Leader, _ = r.Leader()
			}
			reply(c, a, err)
		})
	}
	return r
}

// Run monitors the members until ctx is canceled.
func (r *Membership) Run(ctx context.Context) {
	every := r.opts.Every
	if every == 0 {
		every = surveyEvery
	}
	tick := time.NewTicker(every)
	defer tick.Stop()
	var asking sync.WaitGroup
	defer asking.Wait()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		r.step(ctx, &asking)
	}
}

// step does what is due.
func (r *Membership) step(ctx context.Context, asking *sync.WaitGroup) {
	if !r.IsLeader() {
		r.AllowCommands(r.commandVersion()) // in case this node becomes the leader
		r.mu.Lock()
		r.observed = map[string]*observation{}
		r.begun = false
		r.counts = Counts{}
		r.mu.Unlock()
		if err := r.announce(ctx); err != nil && ctx.Err() == nil {
			r.log.Warn("cannot report this node's address to the leader; retrying", "error", err)
		}
		return
	}
	if !r.IsReady() {
		return // its term has just started
	}
	r.ask(ctx, asking)
	if err := r.care(ctx); err != nil && ctx.Err() == nil && !errors.Is(err, cluster.ErrNotLeader) {
		r.log.Warn("membership change failed; retrying", "error", err)
	}
}

// SetHTTP sets the URL for clients once it is known.
func (r *Membership) SetHTTP(url string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.http = url
}

// HTTP returns the URL for clients, or "" if it is not known yet.
func (r *Membership) HTTP() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.http
}

// Vitals returns this node's report.
func (r *Membership) Vitals() Vitals {
	s := r.Node.Status()
	v := Vitals{
		ID: s.ID, Disk: r.opts.Disk, HTTP: r.HTTP(), Version: r.opts.Version, Formats: r.opts.Formats,
		Term: s.Term, LastIndex: s.LastIndex, AppliedIndex: s.AppliedIndex,
	}
	if p := r.Peers(); p != nil {
		v.Address = p.Addr()
	}
	return v
}

// record returns the record of a node, and false if there is none.
func (r *Membership) record(id string) (Record, bool) {
	d, ok := r.store.Document(nodeKind, id)
	var rec Record
	if !ok || json.Unmarshal(d.Value, &rec) != nil {
		return Record{}, false
	}
	return rec, true
}

// IsRemoved reports whether a node has left the cluster for good.
func (r *Membership) IsRemoved(id string) bool {
	rec, ok := r.record(id)
	return ok && rec.Removed
}

// Strangers returns the nodes that the data knows as members, although they are none of this cluster. So it comes from another
// cluster, by a restore or a recovery.
func (r *Membership) Strangers() (ids []string) {
	for _, d := range r.store.Documents(nodeKind) {
		if _, isMember := r.member(d.Name); !isMember && !r.IsRemoved(d.Name) {
			ids = append(ids, d.Name)
		}
	}
	return ids
}

func (r *Membership) putRecord(ctx context.Context, id string, rec Record) error {
	return r.put(ctx, nodeKind, id, rec)
}

func (r *Membership) put(ctx context.Context, kind, name string, v any) error {
	b, err := json.Marshal(v)
	if err != nil {
		return err
	}
	_, err = r.propose(ctx, engine.PutEntry(kind, name, b))
	return err
}

func (r *Membership) propose(ctx context.Context, entry []byte) (result engine.Result, err error) {
	applied, _, err := r.Propose(ctx, entry)
	if err != nil {
		return result, err
	}
	result, _ = applied.(engine.Result)
	return result, result.Err
}

// change blocks other membership changes until release is called.
func (r *Membership) change(ctx context.Context) (release func(), err error) {
	select {
	case <-r.changes:
		return func() { r.changes <- struct{}{} }, nil
	case <-ctx.Done():
		return nil, fmt.Errorf("%w: another membership change is in progress: %w", cluster.ErrOverloaded, ctx.Err())
	}
}

// call sends a JSON request to a member.
func (r *Membership) call(ctx context.Context, id, path string, ask, answer any) error {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	req, resp := fasthttp.AcquireRequest(), fasthttp.AcquireResponse()
	defer fasthttp.ReleaseRequest(req)
	defer fasthttp.ReleaseResponse(resp)
	req.Header.SetMethod(fasthttp.MethodPost)
	req.Header.SetHost(id)
	req.SetRequestURI(path)
	b, err := json.Marshal(ask)
	if err != nil {
		return err
	}
	req.SetBody(b)
	if err := r.Call(ctx, id, req, resp); err != nil {
		return err
	}
	if resp.StatusCode() != fasthttp.StatusOK {
		return fmt.Errorf("node %s answers: %.300s", id, resp.Body())
	}
	if err := json.Unmarshal(resp.Body(), answer); err != nil {
		return fmt.Errorf("the response of node %s: %w", id, err)
	}
	return nil
}

func reply(c *fasthttp.RequestCtx, v any, err error) {
	var b []byte
	if err == nil {
		b, err = json.Marshal(v)
	}
	if err != nil {
		c.Error(err.Error(), fasthttp.StatusConflict)
		return
	}
	c.SetBody(b)
}
