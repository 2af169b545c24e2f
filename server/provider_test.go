package server_test

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/stretchr/testify/require"

	"spoor/server"
	"spoor/server/access/members"
)

// identityProvider is an OpenID Connect provider that lets everybody in. It checks the secret and PKCE.
type identityProvider struct {
	*httptest.Server
	claims    map[string]any // of the next person
	nonce     string
	challenge string
}

func newIdentityProvider(t *testing.T) *identityProvider {
	p := &identityProvider{}
	private, err := rsa.GenerateKey(rand.Reader, 2048)
	require.NoError(t, err)
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.RS256, Key: jose.JSONWebKey{Key: private, KeyID: "k"}}, nil)
	require.NoError(t, err)
	respond := func(w http.ResponseWriter, v any) {
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(v)
	}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /.well-known/openid-configuration", func(w http.ResponseWriter, _ *http.Request) {
		respond(w, map[string]any{
			"issuer": p.URL, "authorization_endpoint": p.URL + "/auth", "token_endpoint": p.URL + "/token", "jwks_uri": p.URL + "/keys",
			"end_session_endpoint": p.URL + "/logout", "id_token_signing_alg_values_supported": []string{"RS256"},
		})
	})
	mux.HandleFunc("GET /keys", func(w http.ResponseWriter, _ *http.Request) {
		respond(w, jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: private.Public(), KeyID: "k", Algorithm: "RS256", Use: "sig"}}})
	})
	mux.HandleFunc("POST /token", func(w http.ResponseWriter, r *http.Request) {
		id, secret, _ := r.BasicAuth()
		sum := sha256.Sum256([]byte(r.PostFormValue("code_verifier")))
		if id != "spoor" || secret != "secret" || base64.RawURLEncoding.EncodeToString(sum[:]) != p.challenge {
			http.Error(w, `{"error":"invalid_grant"}`, http.StatusBadRequest)
			return
		}
		claims := map[string]any{"iss": p.URL, "aud": "spoor", "nonce": p.nonce, "iat": time.Now().Unix(), "exp": time.Now().Add(time.Hour).Unix()}
		maps.Copy(claims, p.claims)
		payload, _ := json.Marshal(claims)
		signed, err := signer.Sign(payload)
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		token, _ := signed.CompactSerialize()
		respond(w, map[string]any{"access_token": "a", "token_type": "Bearer", "id_token": token})
	})
	p.Server = httptest.NewServer(mux)
	t.Cleanup(p.Close)
	return p
}

// signIn sends somebody with claims to the provider and back. It returns where they end, and their session.
func (p *identityProvider) signIn(n *testNode, claims map[string]any) (place string, b browser) {
	n.t.Helper()
	start := n.do("GET", "/api/session/provider", nil)
	require.Equal(n.t, 302, start.status, "%s", start.body)
	address, err := url.Parse(start.header.Get("Location"))
	require.NoError(n.t, err)
	args := address.Query()
	p.claims, p.nonce, p.challenge = claims, args.Get("nonce"), args.Get("code_challenge")
	attempt, _, _ := strings.Cut(start.header.Get("Set-Cookie"), ";")
	back := n.do("GET", "/api/session/callback?code=c&state="+args.Get("state"), nil, "Cookie", attempt)
	require.Equal(n.t, 302, back.status, "%s", back.body)
	for _, cookie := range back.header.Values("Set-Cookie") {
		if cookie, _, _ = strings.Cut(cookie, ";"); strings.HasPrefix(cookie, "spoor_session=") {
			b = browser{n, []string{"Cookie", cookie, "X-Spoor-Session", "1"}}
		}
	}
	return back.header.Get("Location"), b
}

func TestMembersSignInAtAnIdentityProvider(t *testing.T) {
	p := newIdentityProvider(t)
	n := start(t, server.Options{Now: time.Now, Provider: &members.ProviderOptions{
		Issuer: p.URL, ClientID: "spoor", ClientSecret: "secret", GroupsClaim: "groups", Roles: map[string]string{"data": "analyst", "it": "admin"},
	}})
	owner := browser{testNode: n}.invite("olga@shop.example", "owner")

	place, anna := p.signIn(n, map[string]any{"sub": "1", "email": "anna@shop.example", "email_verified": true, "name": "Anna", "groups": []string{"data", "other"}})
	require.Equal(t, "../../#/", place)
	require.Contains(t, string(anna.ask("GET", "/api/session", "").body), `"role":"edit","name":"Anna"`)
	_, anna = p.signIn(n, map[string]any{"sub": "1", "email": "new@shop.example", "groups": []string{"data", "it"}})
	require.Contains(t, string(anna.ask("GET", "/api/session", "").body), `"role":"admin","name":"Anna"`, "the subject counts, not the address")

	place, _ = p.signIn(n, map[string]any{"sub": "2", "email": "bob@shop.example", "email_verified": true})
	require.Equal(t, "../../#/?problem=no_account", place)
	require.Equal(t, 200, owner.ask("POST", "/api/invitations", `{"email":"bob@shop.example","role":"viewer"}`).status)
	_, bob := p.signIn(n, map[string]any{"sub": "2", "email": "Bob@shop.example", "email_verified": true})
	require.Contains(t, string(bob.ask("GET", "/api/session", "").body), `"role":"read"`, "an invitation is enough")

	// Somebody who claims the owner's address does not get the owner's account.
	place, _ = p.signIn(n, map[string]any{"sub": "3", "email": "olga@shop.example", "groups": []string{"it"}})
	require.Equal(t, "../../#/?problem=email_not_verified", place)
	place, _ = p.signIn(n, map[string]any{"sub": "1", "nonce": "of another sign-in"})
	require.Equal(t, "../../#/?problem=provider_failed", place)
	place, _ = p.signIn(n, map[string]any{"sub": "1", "aud": "another-client"})
	require.Equal(t, "../../#/?problem=provider_failed", place)
	forged := n.do("GET", "/api/session/callback?code=c&state=x", nil)
	require.Equal(t, "../../#/?problem=sign_in_expired", forged.header.Get("Location"), "a link cannot sign anybody in")

	out := bob.ask("DELETE", "/api/session", "").json(t)
	require.Contains(t, out["next"], p.URL+"/logout?")
	require.Equal(t, 401, bob.ask("GET", "/api/account", "").status)
}

func TestATrustedProxyNamesTheMember(t *testing.T) {
	loopback := netip.MustParsePrefix("127.0.0.0/8")
	for _, trusted := range [][]netip.Prefix{{loopback}, nil} {
		n := start(t, server.Options{TrustedProxies: trusted, UserHeader: "X-Forwarded-Email", UserRole: "viewer"})
		browser{testNode: n}.invite("olga@shop.example", "owner")
		as := func(email string) reply {
			return n.do("GET", "/api/members", nil, "X-Spoor-Session", "1", "X-Forwarded-Email", email)
		}
		if trusted == nil {
			require.Equal(t, 401, as("olga@shop.example").status)
			continue
		}
		require.Equal(t, 200, as("olga@shop.example").status)
		require.Equal(t, 403, as("vera@shop.example").status, "a viewer")
		twice := n.do("GET", "/api/members", nil, "X-Spoor-Session", "1", "X-Forwarded-Email", "olga@shop.example", "X-Forwarded-Email", "vera@shop.example")
		require.Equal(t, 401, twice.status, "a proxy that adds its header does not make that of the client true")
		require.Equal(t, 401, n.do("GET", "/api/members", nil, "X-Forwarded-Email", "olga@shop.example").status, "another website cannot use it")
	}
}

func TestRolesGoWithTheGroupsOfTheProvider(t *testing.T) {
	p := newIdentityProvider(t)
	n := start(t, server.Options{Now: time.Now, Provider: &members.ProviderOptions{
		Issuer: p.URL, ClientID: "spoor", ClientSecret: "secret", GroupsClaim: "groups", Roles: map[string]string{"data": "analyst", "it": "owner"},
	}})
	owner := browser{testNode: n}.invite("olga@shop.example", "owner")
	claims := func(sub, email string, groups ...string) map[string]any {
		return map[string]any{"sub": sub, "email": email, "email_verified": true, "groups": groups}
	}
	_, anna := p.signIn(n, claims("1", "anna@shop.example", "data"))
	require.Equal(t, 200, anna.ask("GET", "/api/queries", "").status)
	place, _ := p.signIn(n, claims("1", "anna@shop.example"))
	require.Equal(t, "../../#/?problem=no_group", place)
	require.Equal(t, 401, anna.ask("GET", "/api/queries", "").status, "other browsers are signed out, too")
	_, anna = p.signIn(n, claims("1", "anna@shop.example", "data"))
	require.Equal(t, 200, anna.ask("GET", "/api/queries", "").status, "who comes back to the group is back")

	// A role that an admin has given does not depend on groups.
	id := anna.ask("GET", "/api/account", "").json(t)["id"].(string)
	require.Equal(t, 200, owner.ask("PUT", "/api/members/"+id, `{"role":"viewer"}`).status)
	place, _ = p.signIn(n, claims("1", "anna@shop.example"))
	require.Equal(t, "../../#/", place)

	// A new colleague with the same address is somebody else.
	place, _ = p.signIn(n, claims("2", "anna@shop.example", "data"))
	require.Equal(t, "../../#/?problem=account_taken", place)
	require.Equal(t, "bad_member", owner.ask("PUT", "/api/members/"+id, `{"provider":true}`).errorCode(t))
	require.Equal(t, 200, owner.ask("PUT", "/api/members/"+id, `{"provider":false}`).status)
	place, _ = p.signIn(n, claims("2", "anna@shop.example", "data"))
	require.Equal(t, "../../#/", place)
	place, _ = p.signIn(n, claims("1", "anna@shop.example", "data"))
	require.Equal(t, "../../#/?problem=account_taken", place)

	// The last owner stays one, or nobody could correct the groups.
	_, ida := p.signIn(n, claims("3", "ida@shop.example", "it"))
	olga := owner.ask("GET", "/api/account", "").json(t)["id"].(string)
	require.Equal(t, 200, ida.ask("DELETE", "/api/members/"+olga, "").status)
	_, ida = p.signIn(n, claims("3", "ida@shop.example"))
	require.Equal(t, 200, ida.ask("GET", "/api/members", "").status)
}
