package node

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"golang.org/x/net/netutil"

	"spoor/server/core/auth"
	"spoor/server/core/health"
	"spoor/server/core/https"
	"spoor/server/core/tasks"
)

// HTTPSConfig configures the certificate of the HTTP server. Without one, the server speaks plain HTTP.
type HTTPSConfig struct {
	TLSCert      string // file with the certificate
	TLSKey       string // file with its private key
	HTTPRedirect string // address to listen on for plain HTTP, to send browsers to HTTPS; "" for none

	ACMEDomain      []string // get certificates for these names, instead of reading files
	ACMEEmail       string
	ACMEAcceptTerms bool   // those of the authority; required
	ACMEDirectory   string // URL of the authority; "": Let's Encrypt
}

// Check returns an error if settings contradict each other. It names them by their flags.
func (c *HTTPSConfig) Check() error {
	switch {
	case (c.TLSCert == "") != (c.TLSKey == ""):
		return errors.New("--tls-cert and --tls-key must be set together")
	case len(c.ACMEDomain) > 0 && c.TLSCert != "":
		return errors.New("--acme-domain gets certificates by itself; leave out --tls-cert and --tls-key")
	case len(c.ACMEDomain) > 0 && !c.ACMEAcceptTerms:
		return errors.New("--acme-domain needs --acme-accept-terms: read the terms of the authority first; those of Let's Encrypt are at https://letsencrypt.org/repository")
	case len(c.ACMEDomain) == 0 && (c.ACMEEmail != "" || c.ACMEDirectory != ""):
		return errors.New("--acme-email and --acme-directory need --acme-domain")
	case c.HTTPRedirect != "" && c.TLSCert == "" && len(c.ACMEDomain) == 0:
		return errors.New("--http-redirect needs HTTPS: set --tls-cert and --tls-key, or --acme-domain")
	}
	for _, domain := range c.ACMEDomain {
		if strings.ContainsAny(domain, "*:/ ") || !strings.Contains(domain, ".") || net.ParseIP(domain) != nil {
			return fmt.Errorf("--acme-domain must be a public name such as events.example.com, got %q", domain)
		}
	}
	return nil
}

// acmeDir is the directory for certificates and their keys, in the data directory.
const acmeDir = "acme"

// openCertificate reads the files for HTTPS, if there are any.
func (n *Node) openCertificate() error {
	cfg := &n.cfg.HTTPS
	if cfg.TLSCert == "" {
		return nil
	}
	files, err := https.OpenFiles(cfg.TLSCert, cfg.TLSKey, n.log)
	if err != nil {
		return &ConfigError{fmt.Errorf("--tls-cert: %w", err)}
	}
	n.certificate = files
	n.certificates["clients"] = files.Leaf
	return nil
}

// openACME prepares HTTPS with certificates from an authority, if that is configured. Close ends it.
func (n *Node) openACME() {
	cfg := &n.cfg.HTTPS
	if len(cfg.ACMEDomain) == 0 {
		return
	}
	host, service, _ := net.SplitHostPort(n.cfg.Listen) // serve reports an error
	port, _ := net.LookupPort("tcp", service)
	n.acme = https.NewACME(https.ACMEOptions{
		Domains:     cfg.ACMEDomain,
		Email:       cfg.ACMEEmail,
		Directory:   cfg.ACMEDirectory,
		Authorities: n.cfg.Authorities,
		Dir:         filepath.Join(n.cfg.DataDir, acmeDir),
		Host:        host,
		Port:        port,
		AnswersHTTP: cfg.HTTPRedirect != "",
		Log:         n.log,
	})
	n.certificate = n.acme
	n.certificates["clients"] = n.acme.Leaf
}

// startACME gets missing certificates in the background, and renews them until Close.
func (n *Node) startACME() error {
	if n.acme == nil {
		return nil
	}
	if err := n.acme.Start(); err != nil {
		return err
	}
	if _, problem := n.acme.Leaf(); problem != nil {
		n.log.Info("getting a certificate; the authority has to reach this server at port 443, or port 80 with --http-redirect",
			"domains", n.cfg.HTTPS.ACMEDomain)
	}
	return nil
}

// urlOf returns the URL of the server, which listens on address. The certificate has to be valid for it.
func (n *Node) urlOf(address string) string {
	if n.certificate == nil {
		return "http://" + address
	}
	if n.cfg.Cluster.Advertise != "" {
		return n.cfg.Cluster.Advertise
	}
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return "https://" + address
	}
	leaf, _ := n.certificate.Leaf()
	switch {
	case n.acme != nil:
		host = n.cfg.HTTPS.ACMEDomain[0]
	case leaf.VerifyHostname(host) != nil:
		host = firstName(leaf, host)
	}
	if port == "443" && !strings.Contains(host, ":") {
		return "https://" + host
	}
	return "https://" + net.JoinHostPort(host, port)
}

// firstName returns the first host that a certificate names, or other if there is none.
func firstName(cert *x509.Certificate, other string) string {
	for _, name := range cert.DNSNames {
		if !strings.HasPrefix(name, "*") {
			return name
		}
	}
	return other
}

// warnOfPlainHTTP says what to do if others reach the server without encryption.
func (n *Node) warnOfPlainHTTP() {
	if n.certificate != nil || len(n.cfg.HTTP.TrustedProxies) > 0 || auth.IsLoopback(n.cfg.Listen) {
		return
	}
	n.log.Warn("THIS SERVER ACCEPTS PLAIN HTTP FROM THE NETWORK: anybody on the way can read events and keys. " +
		"Set --tls-cert and --tls-key, or --acme-domain; or put a TLS proxy in front and name its network with --trusted-proxy")
}

// maxRedirecting is how many connections of plain HTTP are answered at once. Others wait for seconds at most.
const maxRedirecting = 256

// serveRedirects sends browsers that use plain HTTP to the HTTPS server at address, until stop is called.
func (n *Node) serveRedirects(address *net.TCPAddr) (stop func(), err error) {
	if n.cfg.HTTPS.HTTPRedirect == "" {
		return func() {}, nil
	}
	ln, err := net.Listen("tcp", n.cfg.HTTPS.HTTPRedirect)
	if err != nil {
		return nil, explainListen(fmt.Errorf("--http-redirect: %w", err))
	}
	redirector := https.NewRedirector(address.Port, n.acme)
	var running sync.WaitGroup
	running.Go(func() {
		if err := redirector.Serve(netutil.LimitListener(ln, maxRedirecting)); !errors.Is(err, http.ErrServerClosed) {
			n.log.Error("plain HTTP is no longer redirected", "error", err)
		}
	})
	return func() {
		_ = redirector.Close()
		running.Wait()
	}, nil
}

// explainListen says what to do if the system does not let this user listen on a port.
func explainListen(err error) error {
	if !errors.Is(err, fs.ErrPermission) {
		return err
	}
	return fmt.Errorf("%w; ports below 1024 need a capability, which the systemd unit gives: "+
		"sudo setcap cap_net_bind_service=+ep $(command -v spoor)", err)
}

// certificateInterval is how often the files of certificates are compared while no client connects.
const certificateInterval = 10 * time.Second

// watchCertificates loads certificates that were replaced, and warns before they expire.
func (n *Node) watchCertificates(ctx context.Context) {
	told := map[string]string{}
	check := func(context.Context) error {
		for use, certificate := range n.certificates {
			if _, problem := certificate(); problem != nil {
				continue // it is logged where it happens
			}
			check := certificate.Check(use, time.Now())
			if check.Status != health.OK && told[use] != check.Message {
				n.log.Warn("certificate "+check.Message, "fix", check.Fix)
			}
			told[use] = check.Message
		}
		return nil
	}
	tasks.Repeat(ctx, n.log, tasks.Job{Name: "check the certificates", Every: certificateInterval, Run: check})
}
