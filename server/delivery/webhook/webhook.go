// Package webhook posts to URLs that people have entered, with signatures, and without reaching services that only this
// machine can see.
package webhook

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// Timeout is the limit for one request.
const Timeout = 15 * time.Second

// Client posts to URLs. It follows no redirects.
type Client struct{ http *http.Client }

// NewClient returns a client. Unless private addresses are allowed, it checks the address that it really connects to,
// so no name can lead it astray.
func NewClient(allowPrivate bool) *Client {
	dialer := NewDialer(allowPrivate)
	return &Client{&http.Client{
		Transport: &http.Transport{
			DialContext: dialer.DialContext, ForceAttemptHTTP2: true, MaxIdleConns: 10, IdleConnTimeout: time.Minute,
			TLSHandshakeTimeout: 5 * time.Second, MaxResponseHeaderBytes: 64 << 10,
		},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
}

// NewDialer returns a dialer that, unless private addresses are allowed, connects to public ones only.
func NewDialer(allowPrivate bool) *net.Dialer {
	dialer := &net.Dialer{Timeout: 5 * time.Second}
	if !allowPrivate {
		dialer.Control = func(_, address string, _ syscall.RawConn) error { return checkPublic(address) }
	}
	return dialer
}

// errPrivate refuses an address inside the network.
var errPrivate = errors.New("it is an address of a private network or of this machine; " +
	"to allow such destinations, start the server with --allow-private-webhooks")

// Not private by their range, but no addresses of the public internet either.
var reserved = []netip.Prefix{
	netip.MustParsePrefix("0.0.0.0/8"),
	netip.MustParsePrefix("100.64.0.0/10"), // inside of providers, and in some clouds
	netip.MustParsePrefix("192.0.0.0/24"),
	netip.MustParsePrefix("198.18.0.0/15"),
	netip.MustParsePrefix("240.0.0.0/4"),
	netip.MustParsePrefix("64:ff9b::/96"), // these three contain an IPv4 address
	netip.MustParsePrefix("64:ff9b:1::/48"),
	netip.MustParsePrefix("2002::/16"),
}

func checkPublic(address string) error {
	at, err := netip.ParseAddrPort(address)
	if err != nil {
		return err
	}
	ip := at.Addr().Unmap().WithZone("")
	public := ip.IsGlobalUnicast() && !ip.IsPrivate()
	for _, r := range reserved {
		public = public && !r.Contains(ip)
	}
	if !public {
		return errPrivate
	}
	return nil
}

const (
	maxReply    = 1 << 10
	maxURLBytes = 2000
)

// Post sends JSON, or what the header says. An answer other than success is a *Refusal. The error has nothing of the URL but its host, because
// it may be a secret.
func (c *Client) Post(ctx context.Context, to string, header http.Header, body []byte) error {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, to, bytes.NewReader(body))
	if err != nil {
		return errors.New("the URL is not valid")
	}
	request.Header.Set("Content-Type", "application/json")
	maps.Copy(request.Header, header)
	request.Header.Set("User-Agent", "Spoor")
	response, err := c.http.Do(request)
	if err != nil {
		return fmt.Errorf("cannot reach %s: %w", request.URL.Host, harmless(err))
	}
	defer func() { _ = response.Body.Close() }()
	reply, _ := io.ReadAll(io.LimitReader(response.Body, maxReply))
	if response.StatusCode/100 != 2 {
		seconds, _ := strconv.Atoi(response.Header.Get("Retry-After"))
		return &Refusal{request.URL.Host, response.StatusCode, strings.TrimSpace(string(reply)), time.Duration(seconds) * time.Second}
	}
	return nil
}

// CheckURL returns an error for people if text is not the URL of a website.
func CheckURL(text string) error {
	u, err := url.Parse(text)
	isWeb := err == nil && (u.Scheme == "https" || u.Scheme == "http") && u.Hostname() != ""
	if !isWeb || len(text) > maxURLBytes {
		return fmt.Errorf("url must begin with https:// or http:// and have at most %d bytes", maxURLBytes)
	}
	return nil
}

// CheckSecret returns an error for people if Sign cannot use a secret. The empty secret is valid.
func CheckSecret(secret string) error {
	_, err := signingKey(secret)
	return err
}

// Refusal is an answer other than success. Its text leaves out the reply, which may repeat the URL, a secret.
type Refusal struct {
	Host   string
	Status int
	Reply  string // the first KiB
	// RetryAfter is how long the server asks to wait; 0 if it does not say.
	RetryAfter time.Duration
}

func (r *Refusal) Error() string {
	return fmt.Sprintf("%s answered with status %d (%s)", r.Host, r.Status, http.StatusText(r.Status))
}

// RetryIn returns how long the receiver wants to be left alone.
func (r *Refusal) RetryIn() time.Duration { return r.RetryAfter }

// IsFinal reports whether the same body will never be accepted. Other refusals, such as those of a wrong key or path, can be
// corrected.
func (r *Refusal) IsFinal() bool {
	switch r.Status {
	case http.StatusBadRequest, http.StatusConflict, http.StatusRequestEntityTooLarge, http.StatusUnprocessableEntity:
		return true
	}
	return false
}

// Explain returns the text of an error with the reply of the other side, for admins, who may know the URL.
func Explain(err error) string {
	if refusal := (*Refusal)(nil); errors.As(err, &refusal) && refusal.Reply != "" {
		return err.Error() + ": " + refusal.Reply
	}
	return err.Error()
}

// harmless returns what was wrong with a connection without anything that was sent or received, because the URL is a
// secret.
func harmless(err error) error {
	var failed *net.OpError
	var name *net.DNSError
	switch {
	case errors.Is(err, errPrivate):
		return errPrivate
	case errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("no answer within %d seconds", int(Timeout.Seconds()))
	case errors.As(err, &name):
		return errors.New("its name is not known")
	case errors.As(err, &failed):
		return failed.Err
	}
	return errors.New("it does not answer as a web server does")
}

// Sign adds the headers of Standard Webhooks (standardwebhooks.com), for which receivers have libraries. Without
// a secret there is no signature.
func Sign(header http.Header, secret, id string, now time.Time, body []byte) error {
	at := strconv.FormatInt(now.Unix(), 10)
	header.Set("Webhook-Id", id)
	header.Set("Webhook-Timestamp", at)
	if secret == "" {
		return nil
	}
	key, err := signingKey(secret)
	if err != nil {
		return err
	}
	mac := hmac.New(sha256.New, key)
	_, _ = fmt.Fprintf(mac, "%s.%s.%s", id, at, body)
	header.Set("Webhook-Signature", "v1,"+base64.StdEncoding.EncodeToString(mac.Sum(nil)))
	return nil
}

// signingKey decodes a secret such as whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw.
func signingKey(secret string) ([]byte, error) {
	text, _ := strings.CutPrefix(secret, "whsec_")
	key, err := base64.StdEncoding.DecodeString(text)
	if err != nil {
		return nil, errors.New("secret must be base64, with whsec_ before it or not; openssl rand -base64 24 makes one")
	}
	return key, nil
}
