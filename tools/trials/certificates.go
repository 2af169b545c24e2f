//go:build linux

package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// certs is the directory with the authority of the cluster and the certificates of its nodes.
func (w *world) certs() string { return filepath.Join(w.dir, "certs") }

// certify writes certificates of all nodes into a directory, and an authority if it has none.
func (w *world) certify(ctx context.Context, dir string) error {
	args := []string{"cluster", "certs", "--dir", dir}
	for _, m := range w.all() {
		args = append(args, m.name())
	}
	return w.spoor(ctx, args...)
}

// certificates renews the certificates of all nodes while they run.
func certificates(ctx context.Context, w *world, r *rand.Rand) (string, error) {
	w.certifying.Lock()
	defer w.certifying.Unlock()
	if err := w.certify(ctx, w.certs()); err != nil {
		return "renew certificates", err
	}
	some(ctx, r, 2)
	return "renewed certificates", nil
}

// changeAuthority follows docs/operate/cluster.md: nodes trust both authorities, get new certificates, and trust only the new one.
// Open connections would hide a mistake, so one node restarts halfway and at the end. The others must notice their new files.
func changeAuthority(ctx context.Context, w *world, r *rand.Rand) (string, error) {
	const text = "changed the certificate authority"
	release, err := w.alone(ctx)
	defer release()
	if err != nil {
		return text, err
	}
	w.certifying.Lock()
	defer w.certifying.Unlock()
	all, next := w.all(), w.certs()+".next"
	defer remove(next)
	restarted := oneOf(r, all...)
	reconnect := func() error {
		if err := restarted.change(restarted.binary); err != nil {
			return err
		}
		return w.settle(ctx, 2*time.Minute)
	}
	install := func(names ...string) (err error) {
		for _, name := range names {
			err = errors.Join(err, os.Rename(filepath.Join(next, name), filepath.Join(w.certs(), name)))
		}
		return err
	}
	trust := func(authorities ...[]byte) error {
		if err := os.WriteFile(filepath.Join(next, "ca.pem"), slices.Concat(authorities...), 0o644); err != nil {
			return err
		}
		return install("ca.pem")
	}
	if err := w.certify(ctx, next); err != nil {
		return text, err
	}
	before, err := readCredentials(w.certs(), restarted)
	if err != nil {
		return text, err
	}
	after, err := readCredentials(next, restarted)
	if err != nil {
		return text, err
	}
	if err := trust(before.authority, after.authority); err != nil {
		return text, err
	}
	for i, m := range all {
		err := install(m.name()+".key", m.name()+".pem")
		if err == nil && i == 0 {
			err = reconnect()
		}
		if err != nil {
			return text, fmt.Errorf("new certificate for %s: %w", m.name(), err)
		}
	}
	if err := errors.Join(install("ca.key"), trust(after.authority), reconnect()); err != nil {
		return text, fmt.Errorf("without the old authority: %w", err)
	}
	return text, w.onAll(func(m *machine) error {
		return retry(ctx, 90*time.Second, func() error { return m.refusesCertificate(ctx, &before.pair, after.authority) })
	})
}

// credentials are what a node needs to talk to others.
type credentials struct {
	pair      tls.Certificate
	authority []byte // PEM
}

func readCredentials(dir string, m *machine) (c credentials, err error) {
	if c.pair, err = tls.LoadX509KeyPair(filepath.Join(dir, m.name()+".pem"), filepath.Join(dir, m.name()+".key")); err != nil {
		return c, err
	}
	c.authority, err = os.ReadFile(filepath.Join(dir, "ca.pem"))
	return c, err
}

// refusesCertificate returns an error unless the cluster port of a machine has a certificate from an authority, and refuses another one.
func (m *machine) refusesCertificate(ctx context.Context, other *tls.Certificate, authority []byte) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	dialer := tls.Dialer{Config: &tls.Config{
		ServerName: m.name(), RootCAs: x509.NewCertPool(),
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return other, nil },
	}}
	dialer.Config.RootCAs.AppendCertsFromPEM(authority)
	conn, err := dialer.DialContext(ctx, "tcp", address(m.number)+":7490")
	if err != nil {
		return err
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(patience))
	_, err = conn.Read(make([]byte, 1)) // in TLS 1.3, a client hears only now what the server thinks of it
	if alert := (*net.OpError)(nil); errors.As(err, &alert) && alert.Op == "remote error" {
		return nil
	}
	return errors.Join(errors.New("it does not refuse a certificate of the old authority"), err)
}
