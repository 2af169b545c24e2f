package spoor

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"time"
)

// Options configure a Client. Only Endpoint is required. The comments show the defaults of zero
// values.
type Options struct {
	Endpoint string // URL of the server, such as https://events.example.com
	WriteKey string // sent as a bearer token; not needed if the server has no keys

	BatchEvents int           // maximum events per request; 500, up to 10,000
	BatchBytes  int           // maximum bytes per request before compression; 512 KiB, up to 8 MiB
	FlushEvery  time.Duration // maximum time that an event waits for a batch to fill; 1 s

	QueueEvents int           // maximum events in memory; 100,000. Ignored with a spool
	QueueBytes  int64         // maximum bytes in memory; 64 MiB. Ignored with a spool
	WhenFull    Policy        // what to do if the queue is full; DropOldest
	MaxBlock    time.Duration // maximum time that Enqueue waits; 1 s

	// Synchronous makes each call wait for the server's response, for functions that are suspended
	// between requests. The call returns nil if the event is stored, and otherwise may also return
	// a *RefusedError or an error that wraps ErrUnanswered. Concurrent calls share requests.
	// MaxBlock defaults to 10 s, and WhenFull: DropOldest acts like Block.
	Synchronous bool

	// SpoolDir is a directory that only this client uses. Events are written to files in it before
	// Enqueue returns. Events that weren't sent are sent by the next client that uses the
	// directory. Empty: events are only in memory.
	SpoolDir   string
	SpoolBytes int64         // maximum size of all files; 256 MiB, at least 4 MiB
	SpoolSync  time.Duration // interval between fsyncs; 1 s. SyncEach: before Enqueue returns

	Coding    *Coding       // compression; Gzip(). Alternatives are package zstd and Plain()
	Timeout   time.Duration // per request; 30 s
	RetryBase time.Duration // the first delay is random up to this, and the limit doubles with each retry; 500 ms
	RetryMax  time.Duration // maximum delay between retries; 1 min
	// HTTPClient sends the requests, for proxies, certificates or tests. Its redirects and timeout
	// are ignored. Nil: a new client.
	HTTPClient *http.Client

	Context     map[string]any        // added to the context of every event
	Experiments map[string][]Weighted // for Variant, by name

	// BeforeSend is called with every event before it is queued, on the caller's goroutine. It can
	// change the event, for example to remove sensitive data, or return false to drop it. It may
	// modify the Context map, but must replace the other maps instead of modifying them, since they
	// belong to the caller.
	BeforeSend func(*Event) bool
	// OnDead is called with every event that the server permanently rejected. It must return
	// quickly and must not use the client.
	OnDead func(Dead)

	Logger *slog.Logger // slog.Default()
}

// Policy is what to do with an event if the queue is full.
type Policy int

// Policies for a full queue.
const (
	DropOldest Policy = iota // drop the oldest events that aren't being sent
	DropNewest               // return ErrFull from Enqueue
	Block                    // wait in Enqueue for up to MaxBlock, then return ErrFull
)

// SyncEach is a value for SpoolSync: fsync before Enqueue returns. Concurrent calls share an fsync.
const SyncEach time.Duration = -1

const (
	maxBatchEvents = 10_000
	maxBatchBytes  = 8 << 20
	minQueueBytes  = 512 << 10
	minSpoolBytes  = 4 << 20
)

// withDefaults checks the options and sets the defaults.
func (o Options) withDefaults() (Options, error) {
	base, err := url.Parse(strings.TrimRight(o.Endpoint, "/"))
	if err != nil || base.Host == "" || base.Scheme != "http" && base.Scheme != "https" {
		return o, fmt.Errorf("the Endpoint %q is not a URL like https://events.example.com", o.Endpoint)
	}
	o.Endpoint = base.String()
	set(&o.BatchEvents, 500)
	set(&o.BatchBytes, 512<<10)
	set(&o.FlushEvery, time.Second)
	set(&o.QueueEvents, 100_000)
	set(&o.QueueBytes, 64<<20)
	if o.Synchronous {
		set(&o.MaxBlock, 10*time.Second)
		set(&o.WhenFull, Block)
	}
	set(&o.MaxBlock, time.Second)
	set(&o.SpoolBytes, 256<<20)
	set(&o.SpoolSync, time.Second)
	set(&o.Timeout, 30*time.Second)
	set(&o.RetryBase, 500*time.Millisecond)
	set(&o.RetryMax, time.Minute)
	if o.Coding == nil {
		o.Coding = Gzip()
	}
	if o.Logger == nil {
		o.Logger = slog.Default()
	}
	context := map[string]any{"library": map[string]any{"name": "spoor-go", "version": Version}}
	maps.Copy(context, o.Context)
	o.Context = context
	switch {
	case o.BatchEvents < 1 || o.BatchEvents > maxBatchEvents:
		return o, fmt.Errorf("option BatchEvents is %d, want 1 to %d", o.BatchEvents, maxBatchEvents)
	case o.BatchBytes < 1 || o.BatchBytes > maxBatchBytes:
		return o, fmt.Errorf("option BatchBytes is %d, want 1 to %d", o.BatchBytes, maxBatchBytes)
	case o.QueueEvents < 1 || o.QueueBytes < minQueueBytes:
		return o, fmt.Errorf("a queue of %d events and %d bytes can't hold an event of %d bytes", o.QueueEvents,
			o.QueueBytes, minQueueBytes)
	case o.SpoolBytes < minSpoolBytes:
		return o, fmt.Errorf("option SpoolBytes is %d, want at least %d", o.SpoolBytes, minSpoolBytes)
	case o.SpoolSync < 0 && o.SpoolSync != SyncEach:
		return o, errors.New("option SpoolSync is negative; want a duration or SyncEach")
	case min(o.FlushEvery, o.MaxBlock, o.Timeout, o.RetryBase, o.RetryMax) < 0:
		return o, errors.New("a duration is negative")
	case o.WhenFull < DropOldest || o.WhenFull > Block:
		return o, fmt.Errorf("option WhenFull is %d, want DropOldest, DropNewest or Block", o.WhenFull)
	}
	return o, nil
}

func set[T comparable](option *T, standard T) {
	var zero T
	if *option == zero {
		*option = standard
	}
}

// httpClient returns the client for requests. It doesn't follow redirects, which would turn a POST
// into a GET or send the write key to another server.
func (o *Options) httpClient() *http.Client {
	client := http.Client{}
	if o.HTTPClient != nil {
		client = *o.HTTPClient
	}
	if client.Transport == nil {
		transport := http.DefaultTransport.(*http.Transport).Clone()
		transport.DisableCompression = true // responses are short
		client.Transport = transport
	}
	client.Timeout = o.Timeout
	client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return &client
}
