package https

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"github.com/caddyserver/certmagic"
)

// ACMEOptions say which certificates ACME gets, and from whom.
type ACMEOptions struct {
	Domains     []string
	Email       string         // for messages of the authority; may be empty
	Directory   string         // URL of the authority; "": Let's Encrypt
	Authorities *x509.CertPool // who may sign the certificate of Directory; nil: those of the system
	Dir         string         // for the account, keys and certificates
	Host        string         // where the server listens; "" for all addresses
	Port        int
	AnswersHTTP bool // HandleChallenges is served on port 80
	Log         *slog.Logger
}

// ACME gets certificates from an authority such as Let's Encrypt, and renews them. The authority connects to the server
// to check that it has the domain: to port 443, or to port 80 if HandleChallenges is used.
type ACME struct {
	opts    ACMEOptions
	config  *certmagic.Config
	cache   *certmagic.Cache
	issuer  *certmagic.ACMEIssuer
	failure atomic.Pointer[error] // of the last attempt
	ctx     context.Context       // ends with Close
	cancel  context.CancelFunc
}

// NewACME returns certificates that are there soon after Start. The caller calls Close.
func NewACME(opts ACMEOptions) *ACME {
	a := &ACME{opts: opts}
	a.ctx, a.cancel = context.WithCancel(context.Background())
	log := zapLogger(opts.Log)
	a.cache = certmagic.NewCache(certmagic.CacheOptions{
		GetConfigForCert: func(certmagic.Certificate) (*certmagic.Config, error) { return a.config, nil },
		Logger:           log,
	})
	a.config = certmagic.New(a.cache, certmagic.Config{
		Storage:            &certmagic.FileStorage{Path: opts.Dir},
		Logger:             log,
		OCSP:               certmagic.OCSPConfig{DisableStapling: true}, // authorities have given it up
		DefaultServerName:  opts.Domains[0],                             // for clients that connect to an address
		FallbackServerName: opts.Domains[0],
		OnEvent:            a.note,
	})
	a.issuer = certmagic.NewACMEIssuer(a.config, certmagic.ACMEIssuer{
		CA:                   opts.Directory,
		Email:                opts.Email,
		Agreed:               true, // the operator has to say so, see node.HTTPSConfig
		TrustedRoots:         opts.Authorities,
		DisableHTTPChallenge: !opts.AnswersHTTP,
		// The library listens by itself unless it finds that somebody does.
		ListenHost:                opts.Host,
		AltTLSALPNPort:            opts.Port,
		DisableDistributedSolvers: true,
		Logger:                    zapLogger(nil), // the errors are logged where they end up
	})
	a.config.Issuers = []certmagic.Issuer{a.issuer}
	return a
}

// note is called with what happens to certificates.
func (a *ACME) note(_ context.Context, event string, data map[string]any) error {
	switch event {
	case "cert_obtained":
		a.failure.Store(nil)
		a.opts.Log.Info("got a certificate", "domain", data["identifier"])
	case "cert_failed":
		if err, ok := data["error"].(error); ok {
			a.failure.Store(&err)
		}
	}
	return nil
}

// Start loads the certificates of an earlier run, and gets those that are missing in the background. The server must
// listen already.
func (a *ACME) Start() error {
	for _, domain := range a.opts.Domains {
		_, err := a.config.CacheManagedCertificate(a.ctx, domain)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("load the certificate of %s: %w", domain, err)
		}
	}
	if err := a.config.ManageAsync(a.ctx, a.opts.Domains); err != nil {
		return err
	}
	return a.cache.RenewManagedCertificates(a.ctx)
}

// Close stops renewing.
func (a *ACME) Close() {
	a.cancel()
	a.cache.Stop()
}

// HandleChallenges returns a handler that answers the authority, and leaves other requests to next.
func (a *ACME) HandleChallenges(next http.Handler) http.Handler {
	return a.issuer.HTTPChallengeHandler(next)
}

// Config implements Certificate.
func (a *ACME) Config() *tls.Config {
	config := a.config.TLSConfig()
	config.MinVersion = tls.VersionTLS12
	config.NextProtos = slices.Concat(protocols, config.NextProtos) // with that of the challenges
	return config
}

// errNoCertificate is the problem until the authority has sent the first certificate.
var errNoCertificate = errors.New("there is no certificate yet")

// Leaf implements Certificate. Of several domains, it returns the certificate that expires first.
func (a *ACME) Leaf() (leaf *x509.Certificate, problem error) {
	if failure := a.failure.Load(); failure != nil {
		problem = *failure
	}
	for _, domain := range a.opts.Domains {
		newest := a.newest(domain)
		if newest == nil {
			if problem == nil {
				problem = errNoCertificate
			}
			return nil, fmt.Errorf("%s: %w", domain, problem)
		}
		if leaf == nil || newest.NotAfter.Before(leaf.NotAfter) {
			leaf = newest
		}
	}
	return leaf, problem
}

func (a *ACME) newest(domain string) (leaf *x509.Certificate) {
	var until time.Time
	for _, cert := range a.cache.AllMatchingCertificates(domain) {
		if cert.Leaf != nil && cert.Leaf.NotAfter.After(until) {
			leaf = cert.Leaf
			until = leaf.NotAfter
		}
	}
	return leaf
}
