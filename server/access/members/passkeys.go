package members

import (
	"bytes"
	"cmp"
	"context"
	stdjson "encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/go-json-experiment/json/jsontext"
	"github.com/go-webauthn/webauthn/protocol"
	"github.com/go-webauthn/webauthn/webauthn"
	"github.com/maypok86/otter/v2"

	"spoor/server/core/api"
	"spoor/server/core/auth"
)

// Passkeys sign members in without a password, or after it (WebAuthn). The private key stays in a device or password manager,
// which uses it only for the domain where it was created.

const (
	maxPasskeys = 20
	// ceremonyLife is how long somebody may take to use their device.
	ceremonyLife  = 5 * time.Minute
	maxCeremonies = 10_000 // an entry needs about 500 bytes
)

// passkey is the public half of a key pair.
type passkey struct {
	Name       string              `json:"name"`
	Domain     string              `json:"domain"` // where it works
	Created    time.Time           `json:"created"`
	Used       time.Time           `json:"used,omitzero"`
	Credential webauthn.Credential `json:"credential"`
}

func (p *passkey) id() string { return shortID(auth.Hash(string(p.Credential.ID))) }

// passkeyView is a passkey as its member sees it.
type passkeyView struct {
	ID      string    `json:"id"`
	Name    string    `json:"name"`
	Domain  string    `json:"domain"`
	Created time.Time `json:"created"`
	Used    time.Time `json:"used,omitzero"`
}

func passkeyViews(m *Member) []passkeyView {
	views := []passkeyView{}
	for i := range m.Passkeys {
		p := &m.Passkeys[i]
		views = append(views, passkeyView{p.id(), p.Name, p.Domain, p.Created, p.Used})
	}
	return views
}

// ceremonies are the challenges that devices have not signed yet. The leader has them, since all sign-ins go there. Each can be
// signed once.
type ceremonies struct {
	open *otter.Cache[string, ceremony] // by challenge; if somebody floods the server, others try again
}

type ceremony struct {
	webauthn.SessionData
	page    string // origin of the page that began it
	creates bool   // a passkey; otherwise, it uses one
	ends    time.Time
}

func (c *ceremonies) put(session *webauthn.SessionData, page string, creates bool, now time.Time) {
	c.open.Set(session.Challenge, ceremony{*session, page, creates, now.Add(ceremonyLife)})
}

// take returns the ceremony of a challenge, which cannot be used again.
func (c *ceremonies) take(challenge, page string, creates bool, now time.Time) (*webauthn.SessionData, error) {
	found, ok := c.open.Invalidate(challenge)
	if !ok || found.creates != creates || found.page != page || !found.ends.After(now) {
		return nil, api.Fail(http.StatusUnauthorized, "passkey_expired", "this took too long; try again")
	}
	return &found.SessionData, nil
}

// holder is a member as the WebAuthn library sees them: with the passkeys of one domain.
type holder struct {
	*Member
	domain string
}

func (h holder) WebAuthnID() []byte          { return []byte(h.ID) }
func (h holder) WebAuthnName() string        { return h.Email }
func (h holder) WebAuthnDisplayName() string { return h.Display() }

func (h holder) WebAuthnCredentials() (all []webauthn.Credential) {
	for i := range h.Passkeys {
		if h.Passkeys[i].Domain == h.domain {
			all = append(all, h.Passkeys[i].Credential)
		}
	}
	return all
}

// passkeyDomain returns the domain whose passkeys a page can use.
func passkeyDomain(page string) (string, error) {
	address, err := url.Parse(page)
	if err != nil || address.Hostname() == "" {
		return "", api.Fail(http.StatusBadRequest, "bad_origin", "%.100q is not the address of a page", page)
	}
	domain := strings.ToLower(address.Hostname())
	if _, err := netip.ParseAddr(domain); err == nil {
		return "", api.Fail(http.StatusConflict, "no_domain", "passkeys belong to a name, and %s is an IP address; open the dashboard by the name of the server, or at http://localhost", domain)
	}
	if address.Scheme != "https" && domain != "localhost" && !strings.HasSuffix(domain, ".localhost") {
		return "", api.Fail(http.StatusConflict, "no_domain", "browsers use passkeys only over HTTPS; open https://%s", address.Host)
	}
	return domain, nil
}

func relyingParty(page string) (party *webauthn.WebAuthn, domain string, err error) {
	if domain, err = passkeyDomain(page); err != nil {
		return nil, "", err
	}
	party, err = webauthn.New(&webauthn.Config{RPID: domain, RPDisplayName: "Spoor", RPOrigins: []string{page}})
	if err != nil {
		return nil, "", fmt.Errorf("configure passkeys for %s: %w", page, err)
	}
	return party, domain, nil
}

// StartPasskey returns the options with which the browser creates a passkey for the caller. It needs the password, since a passkey
// replaces it.
func (s *Members) StartPasskey(c *api.Request, m *Member) (any, error) {
	var request struct {
		Password string `json:"password"`
	}
	if err := read(c, &request, `{"password":"..."}`); err != nil {
		return nil, err
	}
	party, domain, err := relyingParty(c.Page)
	if err != nil {
		return nil, err
	}
	if len(m.Passkeys) >= maxPasskeys {
		return nil, api.Fail(http.StatusConflict, "too_many_documents", "you have %d passkeys, which is the limit; remove one that you no longer use", maxPasskeys)
	}
	if err := s.confirm(c, m, request.Password); err != nil {
		return nil, err
	}
	who := holder{m, domain}
	options, session, err := party.BeginRegistration(who,
		webauthn.WithExclusions(webauthn.Credentials(who.WebAuthnCredentials()).CredentialDescriptors()),
		webauthn.WithAuthenticatorSelection(protocol.AuthenticatorSelection{
			ResidentKey: protocol.ResidentKeyRequirementPreferred, UserVerification: protocol.VerificationPreferred,
		}),
	)
	if err != nil {
		return nil, fmt.Errorf("begin to create a passkey: %w", err)
	}
	s.ceremonies.put(session, c.Page, true, c.Now)
	return encodeOptions(options)
}

// encodeOptions writes options for a browser. Their tags are made for encoding/json.
func encodeOptions(options any) (jsontext.Value, error) {
	text, err := stdjson.Marshal(options)
	if err != nil {
		return nil, fmt.Errorf("encode the options of a passkey: %w", err)
	}
	return text, nil
}

// AddPasskey stores a passkey that the browser has created.
func (s *Members) AddPasskey(c *api.Request, m *Member) (any, error) {
	var request struct {
		Name     string         `json:"name"`
		Response jsontext.Value `json:"response"`
	}
	if err := read(c, &request, `{"name":"Laptop","response":{...}}`); err != nil {
		return nil, err
	}
	request.Name = strings.TrimSpace(request.Name)
	if !api.IsLine(request.Name, 1, MaxNameBytes) {
		return nil, api.Fail(http.StatusBadRequest, "bad_member", "the name of a passkey must be one line of 1 to %d bytes", MaxNameBytes)
	}
	party, domain, err := relyingParty(c.Page)
	if err != nil {
		return nil, err
	}
	response, err := protocol.ParseCredentialCreationResponseBytes(request.Response)
	if err != nil {
		return nil, errBadPasskey(err)
	}
	session, err := s.ceremonies.take(response.Response.CollectedClientData.Challenge, c.Page, true, c.Now)
	if err != nil {
		return nil, err
	}
	credential, err := party.CreateCredential(holder{m, domain}, *session, response) // checks that it is for this member
	if err != nil {
		return nil, errBadPasskey(err)
	}
	isTaken := func(m *Member) bool {
		return slices.ContainsFunc(m.Passkeys, func(p passkey) bool { return bytes.Equal(p.Credential.ID, credential.ID) })
	}
	if s.find(isTaken) != nil || len(m.Passkeys) >= maxPasskeys {
		return nil, api.Fail(http.StatusConflict, "passkey_exists", "this passkey is already in use")
	}
	credential.Attestation = webauthn.CredentialAttestation{} // says who made the device
	m.Passkeys = append(m.Passkeys, passkey{Name: request.Name, Domain: domain, Created: c.Now.UTC().Truncate(time.Second), Credential: *credential})
	return passkeyViews(m)[len(m.Passkeys)-1], nil
}

// DeletePasskey removes one of the caller's passkeys.
func (s *Members) DeletePasskey(c *api.Request, m *Member) (any, error) {
	i := slices.IndexFunc(m.Passkeys, func(p passkey) bool { return p.id() == c.Name })
	if i < 0 {
		return nil, api.Fail(http.StatusNotFound, "not_found", "you have no passkey %.40q", c.Name)
	}
	m.Passkeys = slices.Delete(m.Passkeys, i, i+1)
	if len(m.Passkeys) == 0 && m.TwoFactor.Passkeys {
		return nil, api.Fail(http.StatusConflict, "in_use", "this passkey is your second factor; turn off two-factor authentication first")
	}
	return api.Deleted, nil
}

// StartPasskeySignIn returns the options with which a browser signs in. Without an email address, the browser offers the passkeys that
// it has, and the device must check who uses it. After the right password, any passkey of the member will do.
func (s *Members) StartPasskeySignIn(ctx context.Context, with Credentials, from Client) (jsontext.Value, error) {
	party, domain, err := relyingParty(with.Page)
	if err != nil {
		return nil, err
	}
	now := s.opts.Now()
	var options *protocol.CredentialAssertion
	var session *webauthn.SessionData
	if with.Email == "" {
		options, session, err = party.BeginDiscoverableLogin(webauthn.WithUserVerification(protocol.VerificationRequired))
	} else {
		var m *Member
		if m, err = s.checkPassword(ctx, with, from, nil); err != nil {
			return nil, err
		}
		who := holder{m, domain}
		if len(who.WebAuthnCredentials()) == 0 {
			return nil, api.Fail(http.StatusNotFound, "no_passkey", "you have no passkey for %s", domain)
		}
		options, session, err = party.BeginLogin(who, webauthn.WithUserVerification(protocol.VerificationPreferred))
	}
	if err != nil {
		return nil, fmt.Errorf("begin to use a passkey: %w", err)
	}
	s.ceremonies.put(session, with.Page, false, now)
	return encodeOptions(options)
}

// signInWithPasskey returns the member whose device has signed a challenge. If owner is not "", it must be theirs; otherwise, the device must
// have checked who uses it.
func (s *Members) signInWithPasskey(ctx context.Context, with Credentials, owner string) (*Member, error) {
	party, domain, err := relyingParty(with.Page)
	if err != nil {
		return nil, err
	}
	response, err := protocol.ParseCredentialRequestResponseBytes(with.Passkey)
	if err != nil {
		return nil, errBadPasskey(err)
	}
	now := s.opts.Now()
	session, err := s.ceremonies.take(response.Response.CollectedClientData.Challenge, with.Page, false, now)
	if err != nil {
		return nil, err
	}
	if string(session.UserID) != owner {
		return nil, errBadPasskey(errors.New("the challenge is for another member"))
	}
	s.writing.Lock()
	defer s.writing.Unlock()
	m := s.ByID(cmp.Or(owner, string(response.Response.UserHandle)))
	if m == nil || m.Disabled {
		return nil, errBadPasskey(errors.New("unknown member"))
	}
	who := holder{m, domain}
	var used *webauthn.Credential
	if owner == "" {
		find := func(_, _ []byte) (webauthn.User, error) { return who, nil }
		_, used, err = party.ValidatePasskeyLogin(find, *session, response)
	} else {
		used, err = party.ValidateLogin(who, *session, response)
	}
	if err != nil {
		return nil, errBadPasskey(err)
	}
	if used.Authenticator.CloneWarning {
		return nil, errBadPasskey(errors.New("its counter went back, so there is a copy of it"))
	}
	i := slices.IndexFunc(m.Passkeys, func(p passkey) bool { return bytes.Equal(p.Credential.ID, used.ID) })
	m.Passkeys[i].Credential = *used
	m.Passkeys[i].Used = now.UTC().Truncate(time.Second)
	return m, s.put(ctx, m)
}

func errBadPasskey(err error) error {
	detail := err.Error()
	var of *protocol.Error
	if errors.As(err, &of) {
		detail = of.Details
	}
	return api.Fail(http.StatusUnauthorized, "wrong_passkey", "this passkey does not work here: %.200s", detail)
}
