package members

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"spoor/server/core/api"
	"spoor/server/core/auth"
)

// ProviderOptions configure the identity provider where members can sign in (OpenID Connect).
type ProviderOptions struct {
	Issuer       string
	ClientID     string
	ClientSecret string
	Name         string            // on the button of the dashboard
	GroupsClaim  string            // claim with the groups of a person
	Roles        map[string]string // of groups; the highest one counts
	// DefaultRole is for people without an invitation or a group in Roles; "" keeps them out.
	DefaultRole string
}

// Check returns an error if the options are not complete.
func (o *ProviderOptions) Check() error {
	issuer, err := url.Parse(o.Issuer)
	switch {
	case err != nil || issuer.Host == "":
		return fmt.Errorf("%q is not the URL of an OpenID Connect provider", o.Issuer)
	case issuer.Scheme != "https" && !auth.IsLoopback(issuer.Host):
		return fmt.Errorf("the OpenID Connect provider %s must use https", o.Issuer)
	case o.ClientID == "":
		return errors.New("OpenID Connect needs a client ID")
	}
	roles := []string{o.DefaultRole}
	for _, role := range o.Roles {
		roles = append(roles, role)
	}
	for _, role := range roles {
		if role != "" && LevelOf(role) == auth.Open {
			return fmt.Errorf("unknown role %q; use owner, admin, analyst or viewer", role)
		}
	}
	return nil
}

const (
	providerTimeout = 10 * time.Second
	// SignInLife is how long somebody may take to sign in at the provider.
	SignInLife = 10 * time.Minute
)

// Provider signs members in at an identity provider.
type Provider struct {
	members *Members
	opts    ProviderOptions
	client  *http.Client

	mu    sync.Mutex
	found *oidc.Provider // nil until the provider has responded
}

// NewProvider returns a provider for options that were checked. It connects when the first member signs in.
func NewProvider(m *Members, opts ProviderOptions) *Provider {
	return &Provider{members: m, opts: opts, client: &http.Client{Timeout: providerTimeout}}
}

// Name is how the dashboard calls the provider.
func (p *Provider) Name() string { return p.opts.Name }

func (p *Provider) discover() (*oidc.Provider, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.found != nil {
		return p.found, nil
	}
	found, err := oidc.NewProvider(oidc.ClientContext(context.Background(), p.client), p.opts.Issuer)
	if err != nil {
		return nil, fmt.Errorf("ask the identity provider: %w", err)
	}
	p.found = found
	return found, nil
}

func (p *Provider) config(found *oidc.Provider, callback string) *oauth2.Config {
	return &oauth2.Config{
		ClientID: p.opts.ClientID, ClientSecret: p.opts.ClientSecret, Endpoint: found.Endpoint(), RedirectURL: callback,
		Scopes: []string{oidc.ScopeOpenID, "profile", "email"},
	}
}

// Attempt is what a browser keeps while somebody signs in at the provider.
type Attempt struct {
	State    string // comes back from the provider, so that nobody can be signed in by a link
	Nonce    string // comes back in the ID token
	Verifier string // of PKCE
}

// Start returns the address at the provider where somebody signs in, who then returns to callback.
func (p *Provider) Start(callback string) (address string, a Attempt, err error) {
	found, err := p.discover()
	if err != nil {
		return "", a, err
	}
	random := p.members.opts.Random
	a = Attempt{State: auth.NewToken(random), Nonce: auth.NewToken(random), Verifier: oauth2.GenerateVerifier()}
	address = p.config(found, callback).AuthCodeURL(a.State, oidc.Nonce(a.Nonce), oauth2.S256ChallengeOption(a.Verifier))
	return address, a, nil
}

// Errors of Finish that people can do something about.
var (
	ErrNoAccount = errors.New("this person has no account")
	ErrNoGroup   = errors.New("this person has left all groups with a role")
	ErrTaken     = errors.New("the account with this email address belongs to another person at the identity provider")
	ErrNoEmail   = errors.New("the identity provider has not confirmed the email address")
)

// identity is what the provider says about a person.
type identity struct {
	subject  string
	email    string
	name     string
	role     string // of the highest group; "" without one
	verified bool
}

// Finish signs somebody in who returned from the provider with a code, and returns the token of a new session.
func (p *Provider) Finish(ctx context.Context, a Attempt, code, callback string, from Client) (token string, err error) {
	found, err := p.discover()
	if err != nil {
		return "", err
	}
	ctx = oidc.ClientContext(ctx, p.client)
	tokens, err := p.config(found, callback).Exchange(ctx, code, oauth2.VerifierOption(a.Verifier))
	if err != nil {
		return "", fmt.Errorf("exchange the code: %w", err)
	}
	raw, _ := tokens.Extra("id_token").(string)
	idToken, err := found.Verifier(&oidc.Config{ClientID: p.opts.ClientID}).Verify(ctx, raw)
	if err != nil {
		return "", fmt.Errorf("verify the ID token: %w", err)
	}
	if idToken.Nonce != a.Nonce {
		return "", errors.New("the ID token is for another sign-in")
	}
	who, err := p.identify(idToken)
	if err != nil {
		return "", err
	}
	m, err := p.member(ctx, who)
	if err != nil {
		return "", err
	}
	return p.members.Open(ctx, m, from, raw)
}

func (p *Provider) identify(idToken *oidc.IDToken) (who identity, err error) {
	claims := map[string]any{}
	if err := idToken.Claims(&claims); err != nil {
		return who, fmt.Errorf("read the ID token: %w", err)
	}
	who.subject = p.opts.Issuer + " " + idToken.Subject
	who.email, _ = claims["email"].(string)
	who.name, _ = claims["name"].(string)
	who.verified, _ = claims["email_verified"].(bool)
	if !api.IsLine(who.name, 0, MaxNameBytes) {
		who.name = ""
	}
	groups, _ := claims[p.opts.GroupsClaim].([]any)
	order := []string{Viewer, Analyst, Admin, Owner}
	for _, group := range groups {
		name, _ := group.(string)
		role := p.opts.Roles[strings.TrimPrefix(name, "/")] // Keycloak sends paths
		if role != "" && slices.Index(order, role) > slices.Index(order, who.role) {
			who.role = role
		}
	}
	return who, nil
}

// member returns the account of a person. It creates one if the options allow it, and updates the role if it comes from a group.
func (p *Provider) member(ctx context.Context, who identity) (*Member, error) {
	s := p.members
	s.writing.Lock()
	defer s.writing.Unlock()
	m := s.find(func(m *Member) bool { return m.Subject == who.subject })
	if m == nil {
		// Anybody could claim an address that the provider has not checked.
		if !who.verified || who.email == "" {
			return nil, ErrNoEmail
		}
		email, err := parseEmail(who.email)
		if err != nil {
			return nil, ErrNoEmail
		}
		if m, err = p.adopt(ctx, who, email); err != nil {
			return nil, err
		}
	}
	if m.Disabled {
		return nil, ErrNoAccount
	}
	m.Subject = who.subject
	switch {
	case s.isLastOwner(m): // somebody must be able to correct the groups
	case who.role != "":
		m.Role = who.role
		m.RoleOfGroup = true
	case m.RoleOfGroup:
		m.Role = p.opts.DefaultRole
		if !m.hasRole() {
			return nil, errors.Join(ErrNoGroup, s.put(ctx, m), s.endSessions(ctx, m.ID, ""))
		}
	}
	if m.MadeIn != "" { // the provider knows the person, unlike who may have chosen the password
		m.MadeIn, m.Password, m.TwoFactor, m.Passkeys = "", "", twoFactor{}, nil
		if err := s.endSessions(ctx, m.ID, ""); err != nil {
			return nil, err
		}
	}
	return m, s.put(ctx, m)
}

// adopt returns the account with an email address, or a new one if the person was invited, or has a role.
func (p *Provider) adopt(ctx context.Context, who identity, email string) (*Member, error) {
	s := p.members
	if m := s.byEmail(email); m != nil {
		if m.Subject != "" { // an address can get another owner, such as a new colleague of the same name
			return nil, ErrTaken
		}
		return m, nil
	}
	invitation, name := s.invitationFor(email)
	terms := invitation
	if terms == nil {
		terms = &Invitation{Role: cmp.Or(who.role, p.opts.DefaultRole)}
	}
	if terms.Role == "" {
		return nil, ErrNoAccount
	}
	m, err := s.newMember(email, who.name, terms)
	if err == nil && invitation != nil {
		err = s.invitations.Delete(ctx, name)
	}
	return m, err
}

// SignOutURL returns the address that ends the session at the provider, or "" if it has none.
func (p *Provider) SignOutURL(session *Session, back string) string {
	p.mu.Lock()
	found := p.found
	p.mu.Unlock()
	if found == nil || session.IDToken == "" {
		return ""
	}
	var metadata struct {
		EndSession string `json:"end_session_endpoint"`
	}
	if err := found.Claims(&metadata); err != nil || metadata.EndSession == "" {
		return ""
	}
	query := url.Values{"id_token_hint": {session.IDToken}, "post_logout_redirect_uri": {back}, "client_id": {p.opts.ClientID}}
	return metadata.EndSession + "?" + query.Encode()
}
