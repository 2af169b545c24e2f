// Package collect assembles a collector: a server that takes events like any other, and writes them to a Kafka topic from which servers read them.
//
// It uses the HTTP server of package server with another backend. The settings come from a Spoor server, which is needed only for the first start.
// An event is in the topic, on all replicas, before its client gets the response. While Kafka is away, a buffer on disk takes its place: so a
// collector has data of its own only then. Package records describes the topic.
package collect

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/url"
	"path/filepath"
	"sync"
	"time"

	"spoor/internal/sockets"
	"spoor/internal/vfs"
	"spoor/server"
	"spoor/server/core/auth"
	"spoor/server/core/docstore"
	"spoor/server/core/https"
	"spoor/server/delivery/kafka"
)

// Config configures a collector.
type Config struct {
	To            string // address of the topic, see kafka.Address
	KafkaPassword string
	Server        string // URL of the Spoor server with the settings
	Key           string // for the server; "" if it needs none
	Authorities   *x509.CertPool
	DataDir       string // for the buffer and the last settings
	BufferBytes   int64
	Listen        string
	TLSCert       string // file; "" for plain HTTP
	TLSKey        string
	Logger        *slog.Logger
	// HTTP configures the HTTP server. Run sets Logger, TLS and Gauges.
	HTTP server.Options
	// OnReady is called when the collector takes requests.
	OnReady func(url string)
	// OnFatal is called when a write to the buffer has failed. The process must end.
	OnFatal func(error)
}

const (
	bufferDir = "buffer"
	lockName  = "LOCK"

	drainTimeout = 4 * time.Second // for running requests at the end
	// emptyTimeout is how long a collector that ends waits for the buffer to become empty.
	emptyTimeout = 4 * time.Second
)

// ConfigError is an error in the settings of a collector.
type ConfigError struct{ Err error }

func (e *ConfigError) Error() string { return e.Err.Error() }
func (e *ConfigError) Unwrap() error { return e.Err }

func (c *Config) check() (*kafka.Address, error) {
	to, err := kafka.ParseAddress(c.To)
	if err != nil {
		return nil, fmt.Errorf("--to: %w", err)
	}
	from, err := url.Parse(c.Server)
	switch {
	case err != nil || from.Scheme != "http" && from.Scheme != "https" || from.Host == "":
		return nil, fmt.Errorf("--server must be a URL such as https://spoor.example.com, got %q", c.Server)
	case to.Registry != "":
		return nil, errors.New("--to: collectors write JSON and need no registry")
	case c.BufferBytes < MinBufferBytes:
		return nil, fmt.Errorf("--buffer must be at least %dMiB", MinBufferBytes>>20)
	case (c.TLSCert == "") != (c.TLSKey == ""):
		return nil, errors.New("--tls-cert and --tls-key must be set together")
	}
	return to, nil
}

// Run runs a collector until ctx ends.
func Run(ctx context.Context, cfg Config) (err error) {
	to, err := cfg.check()
	if err != nil {
		return &ConfigError{err}
	}
	if cfg.TLSCert != "" {
		certificate, err := https.OpenFiles(cfg.TLSCert, cfg.TLSKey, cfg.Logger)
		if err != nil {
			return &ConfigError{fmt.Errorf("--tls-cert: %w", err)}
		}
		cfg.HTTP.TLS = certificate.Config()
	}
	if cfg.HTTP.Keys == nil {
		cfg.HTTP.Keys = &auth.Keyring{}
	}
	if !auth.IsLoopback(cfg.Listen) {
		cfg.HTTP.Keys.Require()
	}
	fsys := vfs.OS()
	if err := fsys.MkdirAll(cfg.DataDir); err != nil {
		return err
	}
	lock, err := fsys.Lock(filepath.Join(cfg.DataDir, lockName))
	if err != nil {
		return fmt.Errorf("use %s: %w", cfg.DataDir, err)
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	known, err := newSettings(&cfg, fsys)
	if err != nil {
		return err
	}
	kept, err := openBuffer(fsys, filepath.Join(cfg.DataDir, bufferDir), cfg.BufferBytes, cfg.Logger, cfg.OnFatal)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, kept.close()) }()
	out := newDelivery(to, cfg.KafkaPassword, (&net.Dialer{}).DialContext, kept, cfg.Logger)
	cfg.HTTP.Logger = cfg.Logger
	cfg.HTTP.Gauges = out.gauges()
	srv := server.NewCollector(server.Collector{
		Log: &backend{delivery: out}, Settings: docstore.New(known, refuseChange), Ready: known.ready, Elsewhere: known.pass,
	}, cfg.HTTP)

	background, stop := context.WithCancel(context.WithoutCancel(ctx))
	var running sync.WaitGroup
	running.Go(func() { known.watch(background) })
	running.Go(func() { out.run(background) })
	err = serve(ctx, &cfg, srv)
	draining, cancel := context.WithTimeout(context.WithoutCancel(ctx), drainTimeout)
	defer cancel()
	if err := srv.Shutdown(draining); err != nil {
		cfg.Logger.Warn("some requests did not finish in time", "error", err)
	}
	out.waitEmpty(emptyTimeout)
	stop()
	running.Wait()
	out.close()
	if left := kept.bytes(); left > 0 {
		cfg.Logger.Warn("events wait on disk for Kafka; start a collector with the same --data to send them", "data", cfg.DataDir, "bytes", left)
	}
	return err
}

func serve(ctx context.Context, cfg *Config, srv *server.Server) error {
	ln, err := net.Listen("tcp", cfg.Listen)
	if errors.Is(err, sockets.ErrAddressInUse) {
		return fmt.Errorf("address %s is already in use; choose another port with --listen", cfg.Listen)
	}
	if err != nil {
		return fmt.Errorf("--listen: %w", err)
	}
	served := make(chan error, 1)
	go func() { served <- srv.Serve(ln) }()
	scheme := "http://"
	if cfg.HTTP.TLS != nil {
		scheme = "https://"
	}
	cfg.Logger.Info("listening", "address", ln.Addr().String(), "data", cfg.DataDir, "to", cfg.To)
	cfg.OnReady(scheme + ln.Addr().String())
	select {
	case err := <-served:
		return err
	case <-ctx.Done():
		cfg.Logger.Info("shutting down; a second signal stops the collector at once")
		return nil
	}
}

func tlsConfig(authorities *x509.CertPool) *tls.Config {
	return &tls.Config{RootCAs: authorities, MinVersion: tls.VersionTLS12}
}
