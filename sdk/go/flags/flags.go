// Package flags evaluates the feature flags of a Spoor server in this process, without a request for each.
//
//	all, err := flags.New(ctx, flags.Options{Endpoint: "https://spoor.example.com", ReadKey: read, WriteKey: write})
//	if err != nil { ... }
//	defer all.Close()
//	if all.Bool(ctx, "new-checkout", false, flags.Person{UserID: "u1", Attributes: map[string]any{"plan": "pro"}}) { ... }
//
// The rules arrive through a stream, so that a change takes effect within a second. Flags that only the server can evaluate, such as
// experiments in which people keep their variant, take a request.
package flags

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/growthbook/growthbook-golang"
	"github.com/tmaxmax/go-sse"
)

// Options configure Flags. Endpoint is required, and keys if the server has any.
type Options struct {
	Endpoint string // URL of the server, such as https://spoor.example.com
	ReadKey  string // for the rules
	WriteKey string // for flags that the server evaluates; a server-side one if they are server-side only
	// File keeps the latest rules, for a start without a connection. Empty: none.
	File string
	// Timeout limits how long New waits for the rules, and a call for the server; 2 s.
	Timeout time.Duration
	// HTTPClient sends the requests. It must not have a timeout, which would end the stream. Nil: http.DefaultClient.
	HTTPClient *http.Client
	Logger     *slog.Logger // slog.Default()
}

// Person is who a flag is evaluated for. Send both IDs if you know them.
type Person struct {
	UserID      string
	AnonymousID string
	Attributes  map[string]any // for the conditions of rules
}

// Flags evaluates flags. It is safe for concurrent use.
type Flags struct {
	opts   Options
	rules  *growthbook.Client
	loaded chan struct{} // closed by the first rules
	first  sync.Once
	stop   context.CancelFunc
	ended  chan struct{}

	unknown sync.Map // time until which a flag does not exist, by name
}

// Bounds of what the server sends.
const (
	maxRules  = 64 << 20 // bytes
	maxAnswer = 1 << 20
)

// unknownPause is how long a flag that does not exist is not asked for again.
const unknownPause = 10 * time.Second

// New returns the flags of a server. It waits for the rules, but only for Options.Timeout: without a connection, flags have the values
// of the last rules in Options.File, or else the fallbacks in the code. It returns an error for invalid options.
func New(ctx context.Context, options Options) (*Flags, error) {
	options.Endpoint = strings.TrimRight(options.Endpoint, "/")
	if base, err := url.Parse(options.Endpoint); err != nil || base.Host == "" {
		return nil, fmt.Errorf("spoor flags: the Endpoint %q is not a URL like https://spoor.example.com", options.Endpoint)
	}
	options.Timeout = cmp.Or(options.Timeout, 2*time.Second)
	options.HTTPClient = cmp.Or(options.HTTPClient, http.DefaultClient)
	options.Logger = cmp.Or(options.Logger, slog.Default())
	rules, err := growthbook.NewClient(ctx, growthbook.WithLogger(slog.New(slog.DiscardHandler)))
	if err != nil {
		return nil, fmt.Errorf("spoor flags: %w", err)
	}
	f := &Flags{opts: options, rules: rules, loaded: make(chan struct{}), ended: make(chan struct{})}
	if options.File != "" {
		if err := f.load(); err != nil && !errors.Is(err, os.ErrNotExist) {
			options.Logger.Warn("spoor flags: cannot read the last rules", "error", err)
		}
	}
	following, stop := context.WithCancel(context.Background())
	f.stop = stop
	go f.follow(following)
	select {
	case <-f.loaded:
	case <-time.After(options.Timeout):
		options.Logger.Warn("spoor flags: the server does not answer; using the last rules until it does")
	case <-ctx.Done():
	}
	return f, nil
}

// Close ends the stream.
func (f *Flags) Close() {
	f.stop()
	<-f.ended
}

func (f *Flags) load() error {
	text, err := os.ReadFile(f.opts.File)
	if err != nil {
		return err
	}
	return f.rules.UpdateFromApiResponseJSON(string(text))
}

// save replaces the file with the latest rules.
func (f *Flags) save(rules string) error {
	file, err := os.CreateTemp(filepath.Dir(f.opts.File), filepath.Base(f.opts.File)+".*")
	if err != nil {
		return err
	}
	_, err = file.WriteString(rules)
	err = errors.Join(err, file.Close())
	if err == nil {
		err = os.Rename(file.Name(), f.opts.File)
	}
	if err != nil {
		_ = os.Remove(file.Name())
	}
	return err
}

// follow receives the rules until ctx ends.
func (f *Flags) follow(ctx context.Context) {
	defer close(f.ended)
	client := &sse.Client{HTTPClient: f.opts.HTTPClient, Backoff: sse.Backoff{InitialInterval: time.Second, MaxInterval: 30 * time.Second}}
	for ctx.Err() == nil {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, f.opts.Endpoint+"/growthbook/sub/rules", http.NoBody)
		if err != nil {
			f.opts.Logger.Error("spoor flags: cannot follow the rules", "error", err)
			return
		}
		authorize(request, f.opts.ReadKey)
		connection := client.NewConnection(request)
		connection.Buffer(nil, maxRules)
		connection.SubscribeEvent("features", f.receive)
		err = connection.Connect() // ends when the server refuses
		if ctx.Err() != nil {
			return
		}
		f.opts.Logger.Warn("spoor flags: the stream of rules has ended; trying again", "error", err)
		select {
		case <-time.After(30 * time.Second):
		case <-ctx.Done():
		}
	}
}

func (f *Flags) receive(event sse.Event) {
	if err := f.rules.UpdateFromApiResponseJSON(event.Data); err != nil {
		f.opts.Logger.Error("spoor flags: cannot use the new rules", "error", err)
		return
	}
	f.unknown.Clear()
	f.first.Do(func() { close(f.loaded) })
	if f.opts.File == "" {
		return
	}
	if err := f.save(event.Data); err != nil {
		f.opts.Logger.Warn("spoor flags: cannot keep the rules", "error", err)
	}
}

func authorize(request *http.Request, key string) {
	if key != "" {
		request.Header.Set("Authorization", "Bearer "+key)
	}
}

// Bool returns the value of a flag that is on or off. It returns fallback if there is no such flag, if it has another type, and if the
// server would have to evaluate it but does not answer.
func (f *Flags) Bool(ctx context.Context, name string, fallback bool, who Person) bool {
	return valueOf(f, ctx, name, fallback, who)
}

// String returns the value of a flag with texts, like Bool.
func (f *Flags) String(ctx context.Context, name, fallback string, who Person) string {
	return valueOf(f, ctx, name, fallback, who)
}

// Number returns the value of a flag with numbers, like Bool.
func (f *Flags) Number(ctx context.Context, name string, fallback float64, who Person) float64 {
	return valueOf(f, ctx, name, fallback, who)
}

// Object returns the value of a flag with JSON objects, like Bool. The map must not be changed.
func (f *Flags) Object(ctx context.Context, name string, fallback map[string]any, who Person) map[string]any {
	return valueOf(f, ctx, name, fallback, who)
}

func valueOf[T any](f *Flags, ctx context.Context, name string, fallback T, who Person) T {
	value, err := f.evaluate(ctx, name, who)
	if err != nil {
		f.opts.Logger.Warn("spoor flags: using the fallback", "flag", name, "error", err)
		return fallback
	}
	if typed, ok := value.(T); ok {
		return typed
	}
	return fallback
}

// evaluate returns the value of a flag, or nil if it does not exist.
func (f *Flags) evaluate(ctx context.Context, name string, who Person) (any, error) {
	client, err := f.rules.WithAttributes(who.attributes("id"))
	if err != nil {
		return nil, err
	}
	result := client.EvalFeature(ctx, name)
	if result.Source != growthbook.UnknownFeatureResultSource {
		return result.Value, nil
	}
	if until, ok := f.unknown.Load(name); ok && time.Now().Before(until.(time.Time)) {
		return nil, nil
	}
	return f.ask(ctx, name, who)
}

// attributes returns the attributes with the person's IDs. key is the name of the one that counts.
func (p *Person) attributes(key string) map[string]any {
	all := make(map[string]any, len(p.Attributes)+3)
	for name, value := range p.Attributes {
		all[name] = value
	}
	if id := cmp.Or(p.UserID, p.AnonymousID); id != "" {
		all[key] = id
	}
	if p.UserID != "" {
		all["userId"] = p.UserID
	}
	if p.AnonymousID != "" {
		all["anonymousId"] = p.AnonymousID
	}
	return all
}

// ask lets the server evaluate a flag.
func (f *Flags) ask(ctx context.Context, name string, who Person) (any, error) {
	ctx, cancel := context.WithTimeout(ctx, f.opts.Timeout)
	defer cancel()
	body, err := json.Marshal(map[string]any{"context": who.attributes("targetingKey")})
	if err != nil {
		return nil, err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, f.opts.Endpoint+"/ofrep/v1/evaluate/flags/"+url.PathEscape(name), bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	authorize(request, f.opts.WriteKey)
	response, err := f.opts.HTTPClient.Do(request)
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Body.Close() }()
	answer, err := io.ReadAll(io.LimitReader(response.Body, maxAnswer))
	switch {
	case err != nil:
		return nil, err
	case response.StatusCode == http.StatusNotFound:
		f.unknown.Store(name, time.Now().Add(unknownPause))
		return nil, nil
	case response.StatusCode != http.StatusOK:
		return nil, fmt.Errorf("the server answered with status %d: %.200s", response.StatusCode, answer)
	}
	var found struct{ Value any }
	err = json.Unmarshal(answer, &found)
	return found.Value, err
}
