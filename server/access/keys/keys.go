// Package keys creates, lists and revokes API keys. Package auth checks them.
package keys

import (
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/valyala/fasthttp"

	"spoor/server/access/members"
	"spoor/server/core/api"
	"spoor/server/core/auth"
	"spoor/server/core/docstore"
	"spoor/server/core/httpd"
	"spoor/server/core/platform"
)

// spec declares the keys. A document has the SHA-256 of its key as its name, and nothing that reveals the key.
var spec = docstore.Spec[[]byte]{
	Kind: auth.DocumentKind, Noun: "key", Limits: docstore.Limits{Documents: 2 * auth.MaxKeys, Bytes: docstore.MaxBytes},
	NoReferences: true, NoPersonalData: true, Rebuild: docstore.RebuildSecrets, GrantsAccess: true,
	Withhold: func(_ string, value *[]byte) (*[]byte, string) {
		public, name := auth.WithoutSecret(*value)
		if name == "" {
			return value, ""
		}
		return &public, "rejects every userId, because its identity secret is missing; run spoor key rotate " + name + ", and give the new secret to your backend"
	},
	Admit: func(r *api.Request, _ []docstore.Document, value *[]byte) (err error) {
		*value, err = auth.Adopt(*value, r.Creator, r.IsOwner)
		return err
	},
}

// stored implements auth.Store.
type stored struct {
	documents *docstore.Store
	keys      *docstore.Collection[[]byte]
	members   *members.Members
}

// Changed implements auth.Store. The members may be in the log of another project; both numbers only grow.
func (s stored) Changed() uint64 { return s.documents.Index() + s.members.Changed() }

func (s stored) HasMembers() bool { return s.members.HasAny() }

func (s stored) HasOwner() bool { return s.members.HasOwner() }

func (s stored) Keys() (keys []auth.Stored) {
	for _, d := range s.keys.AllStored() {
		keys = append(keys, auth.Stored{Name: d.Name, Value: d.Value, Index: d.Index})
	}
	return keys
}

// API handles requests.
type API struct {
	env      *platform.Env
	keys     *docstore.Collection[[]byte]
	changing sync.Mutex // held while a key is created or revoked
}

// Register lets a server or a collector accept the stored keys. A server can also create and revoke them.
func Register(env *platform.Env, m *members.Members) {
	a := &API{env: env, keys: docstore.Open(env.Documents, &spec)}
	env.HTTP.Keys.Attach(stored{env.Documents, a.keys, m})
	if env.Store == nil {
		return
	}
	env.AddGrants(a.grants)
	env.HTTP.Add([]httpd.Route{
		{Method: "GET", Path: "/api/keys", Name: "keys", Key: auth.Admin, HTTP: a.listKeys},
		{Method: "POST", Path: "/api/keys", Name: "keys", Key: auth.Admin, MaxBody: httpd.SmallBody, Audit: "key.create", HTTP: a.postKey},
		{Method: "DELETE", Path: "/api/keys/*", Name: "key", Key: auth.Admin, Audit: "key.revoke", HTTP: a.deleteKey},
	})
}

func (a *API) grants() (grants []api.Grant) {
	keys, _ := a.env.HTTP.Keys.List()
	for _, k := range keys {
		grants = append(grants, api.Grant{
			Kind: k.Role.String() + " key", Name: k.Name, Path: "/api/keys/" + k.ID, Creator: k.Creator,
			ManagesOwners: k.Role == auth.Admin && !k.Limited && a.env.Project == "",
		})
	}
	return grants
}

// keyInfo is a key as the API shows it.
type keyInfo struct {
	Key         string   `json:"key,omitzero"` // its text, only in the response that creates it
	ID          string   `json:"id"`
	Name        string   `json:"name"`
	Kind        string   `json:"kind"`
	Source      string   `json:"source,omitzero"`
	Made        string   `json:"made,omitzero"`
	Origins     []string `json:"origins,omitempty"`
	Events      []string `json:"events,omitempty"`
	Rate        float64  `json:"rate,omitzero"`
	AddressRate float64  `json:"address_rate,omitzero"`
	Static      bool     `json:"static,omitzero"` // from the command line; the API cannot revoke it

	Creator        string `json:"creator,omitzero"`
	ServerSide     bool   `json:"server_side,omitzero"`
	VerifyIdentity bool   `json:"verify_identity,omitzero"`
	IdentitySecret string `json:"identity_secret,omitzero"` // like Key
}

func newKeyInfo(k *auth.Key) keyInfo {
	info := keyInfo{
		ID:          k.ID,
		Name:        k.Name,
		Kind:        k.Role.String(),
		Source:      k.Source,
		Origins:     k.Origins,
		Events:      k.Events,
		Rate:        k.Rate,
		AddressRate: k.AddressRate,
		Static:      k.Static,

		Creator:        k.Creator,
		ServerSide:     k.ServerSide,
		VerifyIdentity: k.VerifiesIdentity,
	}
	if !k.Made.IsZero() {
		info.Made = k.Made.UTC().Format(time.RFC3339)
	}
	return info
}

func (a *API) listKeys(ctx *fasthttp.RequestCtx, _ httpd.Target) error {
	keys, unreadable := a.env.HTTP.Keys.List()
	list := make([]keyInfo, len(keys))
	for i, k := range keys {
		list[i] = newKeyInfo(k)
	}
	warnings := make([]string, len(unreadable))
	for i, err := range unreadable {
		warnings[i] = err.Error()
	}
	return httpd.RespondJSON(ctx, struct {
		Keys     []keyInfo `json:"keys"`
		Warnings []string  `json:"warnings,omitempty"`
	}{list, warnings})
}

// keyRequest asks for a new key, or for another one with an existing name.
type keyRequest struct {
	Name        string   `json:"name"`
	Kind        string   `json:"kind"`
	Source      string   `json:"source"`
	Origins     []string `json:"origins"`
	Events      []string `json:"events"`
	Rate        float64  `json:"rate"`
	AddressRate float64  `json:"address_rate"`
	Rotate      string   `json:"rotate"` // the name of the existing key; excludes the fields above

	ServerSide     bool `json:"server_side"`
	VerifyIdentity bool `json:"verify_identity"` // a rotation can turn it on
}

// postKey creates a key. Its text is in this response only.
func (a *API) postKey(ctx *fasthttp.RequestCtx, to httpd.Target) error {
	var request keyRequest
	if err := a.env.HTTP.ReadJSON(ctx, to, &request); err != nil {
		return err
	}
	// Two nodes may both create the last allowed key of a name. The order in the log decides: the node
	// whose key came later deletes it again.
	a.changing.Lock()
	defer a.changing.Unlock()
	template, maxSameName, err := a.keyTemplate(&request)
	if err != nil {
		return err
	}
	template.Made = a.env.Now()
	template.Creator = httpd.CallerOf(ctx).Creator()
	template.VerifiesIdentity = template.VerifiesIdentity || request.VerifyIdentity
	template.Limited = template.Role == auth.Admin && (template.Limited || !a.env.HTTP.IsOwner(httpd.CallerOf(ctx)))
	key, err := auth.New(template, a.env.Random)
	if err != nil {
		return api.Fail(fasthttp.StatusBadRequest, "bad_key", "%v", err)
	}
	wait, cancel := a.env.HTTP.ChangeContext(ctx)
	defer cancel()
	index, err := a.keys.Put(wait, key.DocumentName(), &key.Document)
	if errors.Is(err, api.ErrUnknown) {
		return api.Fail(fasthttp.StatusServiceUnavailable, "unknown",
			"the key %q may or may not exist now, and nobody knows its text; list the keys and revoke it",
			api.Quoted(key.Name))
	}
	if err != nil {
		return err
	}
	live := a.env.HTTP.Keys.Live(key.Name)
	position := slices.IndexFunc(live, func(k *auth.Key) bool { return k.ID == key.ID })
	switch {
	case position < 0:
		return api.Fail(fasthttp.StatusConflict, "too_many_documents",
			"the store has reached its limit of documents; delete saved queries, boards or keys")
	case position >= maxSameName:
		if err := a.keys.Delete(wait, key.DocumentName()); err != nil {
			return err
		}
		return errTooManyKeysOf(key.Name)
	}
	a.env.Log.Info("key made", "id", key.ID, "name", key.Name, "kind", key.Role.String(), "source", key.Source, "by",
		httpd.CallerOf(ctx).ID())
	httpd.SetIndex(ctx, index)
	ctx.Response.Header.Set(fasthttp.HeaderCacheControl, "no-store")
	info := newKeyInfo(&key.Key)
	info.Key = key.Text
	info.IdentitySecret = key.IdentitySecret
	return httpd.RespondJSON(ctx, info)
}

func errTooManyKeysOf(name string) error {
	return api.Fail(fasthttp.StatusConflict, "too_many_keys", "%d keys have the name %q; revoke the older one first",
		auth.MaxLive, api.Quoted(name))
}

// keyTemplate returns the settings of the requested key, and how many keys may have its name.
func (a *API) keyTemplate(request *keyRequest) (template auth.Key, maxSameName int, err error) {
	if keys, _ := a.env.HTTP.Keys.List(); len(keys) >= auth.MaxKeys {
		return template, 0, api.Fail(fasthttp.StatusConflict, "too_many_keys",
			"there are %d keys, which is the limit; revoke unused ones", len(keys))
	}
	if request.Rotate != "" {
		live := a.env.HTTP.Keys.Live(request.Rotate)
		switch {
		case len(live) == 0:
			return template, 0, api.Fail(fasthttp.StatusNotFound, "not_found", "no key has the name %q",
				api.Quoted(request.Rotate))
		case len(live) >= auth.MaxLive:
			return template, 0, errTooManyKeysOf(request.Rotate)
		}
		return *live[len(live)-1], auth.MaxLive, nil
	}
	role, err := auth.ParseRole(request.Kind)
	if err != nil {
		return template, 0, api.Fail(fasthttp.StatusBadRequest, "bad_key", "%v", err)
	}
	template = auth.Key{
		Name:        request.Name,
		Role:        role,
		Source:      request.Source,
		Origins:     request.Origins,
		Events:      request.Events,
		Rate:        request.Rate,
		AddressRate: request.AddressRate,
		ServerSide:  request.ServerSide,
	}
	if template.Name == "" {
		template.Name = role.String()
		if template.Source != "" {
			template.Name = template.Source + "-" + template.Name
		}
	}
	if err := template.Check(); err != nil {
		return template, 0, api.Fail(fasthttp.StatusBadRequest, "bad_key", "%v", err)
	}
	if len(a.env.HTTP.Keys.Live(template.Name)) > 0 {
		return template, 0, api.Fail(fasthttp.StatusConflict, "key_exists",
			"a key with the name %q exists; rotate it, revoke it, or choose another name", api.Quoted(template.Name))
	}
	return template, 1, nil
}

// deleteKey revokes a key. This node refuses it from the response on.
func (a *API) deleteKey(ctx *fasthttp.RequestCtx, to httpd.Target) error {
	a.changing.Lock()
	defer a.changing.Unlock()
	key := a.env.HTTP.Keys.ByID(to.Value)
	switch {
	case key == nil:
		return api.Fail(fasthttp.StatusNotFound, "not_found",
			"no key has the ID %q; GET /api/keys lists them. Keys from the command line can only be removed there",
			api.Quoted(to.Value))
	case a.env.HTTP.Keys.IsLastAdmin(key):
		return api.Fail(fasthttp.StatusConflict, "last_admin_key", "this is the last admin key; create another one first")
	}
	wait, cancel := a.env.HTTP.ChangeContext(ctx)
	defer cancel()
	if err := a.keys.Delete(wait, key.DocumentName()); err != nil {
		return err
	}
	a.env.Log.Info("key revoked", "id", key.ID, "name", key.Name, "kind", key.Role.String(), "by", httpd.CallerOf(ctx).ID())
	httpd.SetIndex(ctx, a.env.Documents.Index())
	return httpd.RespondJSON(ctx, map[string]bool{"revoked": true})
}
