// Package https provides the certificate that the HTTP server shows to its clients, and sends clients of plain HTTP to
// HTTPS. It takes part before a request is read.
package https

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"time"

	"spoor/internal/certs"
)

// Certificate is what the server shows to its clients.
type Certificate interface {
	// Config returns the settings of TLS connections.
	Config() *tls.Config
	// Leaf returns the certificate in use, or nil, and why it is not the newest one.
	Leaf() (leaf *x509.Certificate, problem error)
}

// Files is a certificate in two PEM files, which are read again when they are replaced.
type Files struct{ pair *certs.KeyPair }

// OpenFiles reads a certificate and its private key.
func OpenFiles(certFile, keyFile string, log *slog.Logger) (*Files, error) {
	pair, err := certs.OpenKeyPair(certFile, keyFile, notExpired, log)
	if err != nil {
		return nil, err
	}
	return &Files{pair}, nil
}

func notExpired(cert *x509.Certificate) error {
	if time.Now().After(cert.NotAfter) {
		return fmt.Errorf("the certificate expired on %s", cert.NotAfter.Format(time.DateOnly))
	}
	return nil
}

// protocols are those that the server can speak over TLS.
var protocols = []string{"http/1.1"}

// Config implements Certificate. Ciphers are the defaults of Go, which follow what is safe.
func (f *Files) Config() *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS12,
		NextProtos: protocols,
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
			pair, _ := f.pair.Current() // it logs problems
			return pair, nil
		},
	}
}

// Leaf implements Certificate.
func (f *Files) Leaf() (leaf *x509.Certificate, problem error) {
	pair, problem := f.pair.Current()
	return pair.Leaf, problem
}
