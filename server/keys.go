package server

import (
	"errors"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/valyala/fasthttp"

	"spoor/server/access/members"
	"spoor/server/core/auth"
)

// keyStore reads the keys in the log for package auth.
type keyStore struct {
	documents interface {
		Documents(kind string) []Document
		// DocumentsIndex is the log entry that changed a document last.
		DocumentsIndex() uint64
	}
	members *members.Members
}

// Changed implements auth.Store. The members may be in the log of another project; both numbers only grow.
func (s keyStore) Changed() uint64 { return s.documents.DocumentsIndex() + s.members.Changed() }

func (s keyStore) HasMembers() bool { return s.members.HasAny() }

func (s keyStore) HasOwner() bool { return s.members.HasOwner() }

func (s keyStore) Keys() []auth.Stored {
	documents := s.documents.Documents(auth.DocumentKind)
	keys := make([]auth.Stored, len(documents))
	for i, d := range documents {
		keys[i] = auth.Stored{Name: d.Name, Value: d.Value, Index: d.Index}
	}
	return keys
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
	}
	if !k.Made.IsZero() {
		info.Made = k.Made.UTC().Format(time.RFC3339)
	}
	return info
}

func (s *Server) listKeys(ctx *fasthttp.RequestCtx, _ target) error {
	keys, unreadable := s.opts.Keys.List()
	list := make([]keyInfo, len(keys))
	for i, k := range keys {
		list[i] = newKeyInfo(k)
	}
	warnings := make([]string, len(unreadable))
	for i, err := range unreadable {
		warnings[i] = err.Error()
	}
	return respondJSON(ctx, struct {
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
	Rotate      string   `json:"rotate"` // the name of the existing key; excludes the other fields
}

// postKey creates a key. Its text is in this response only.
func (s *Server) postKey(ctx *fasthttp.RequestCtx, to target) error {
	b, err := s.readBody(ctx, to.MaxBody)
	if err != nil {
		return err
	}
	defer b.release()
	var request keyRequest
	if err := readJSON(b.data, &request, json.RejectUnknownMembers(true)); err != nil {
		return err
	}
	// Two nodes may both create the last allowed key of a name. The order in the log decides: the node
	// whose key came later deletes it again.
	s.keysMu.Lock()
	defer s.keysMu.Unlock()
	template, maxSameName, err := s.keyTemplate(&request)
	if err != nil {
		return err
	}
	template.Made = s.opts.Now()
	template.Limited = template.Role == auth.Admin && (template.Limited || !s.isOwner(callerOf(ctx)))
	key, err := auth.New(template, s.opts.Random)
	if err != nil {
		return fail(fasthttp.StatusBadRequest, "bad_key", "%v", err)
	}
	wait, cancel := s.changeContext(ctx)
	defer cancel()
	index, err := s.back.Documents.PutDocument(wait, auth.DocumentKind, key.DocumentName(), key.Document)
	if errors.Is(err, ErrUnknown) {
		return fail(fasthttp.StatusServiceUnavailable, "unknown",
			"the key %q may or may not exist now, and nobody knows its text; list the keys and revoke it",
			quoted(key.Name)).again()
	}
	if err != nil {
		return err
	}
	live := s.opts.Keys.Live(key.Name)
	position := 0
	for position < len(live) && live[position].ID != key.ID {
		position++
	}
	switch {
	case position == len(live):
		return fail(fasthttp.StatusConflict, "too_many_documents",
			"the store has reached its limit of documents; delete saved queries, boards or keys")
	case position >= maxSameName:
		if _, _, err := s.back.Documents.DeleteDocument(wait, auth.DocumentKind, key.DocumentName()); err != nil {
			return err
		}
		return errTooManyKeysOf(key.Name)
	}
	s.log.Info("key made", "id", key.ID, "name", key.Name, "kind", key.Role.String(), "source", key.Source, "by",
		callerOf(ctx).id())
	setIndex(ctx, index)
	ctx.Response.Header.Set(fasthttp.HeaderCacheControl, "no-store")
	info := newKeyInfo(&key.Key)
	info.Key = key.Text
	return respondJSON(ctx, info)
}

func errTooManyKeysOf(name string) error {
	return fail(fasthttp.StatusConflict, "too_many_keys", "%d keys have the name %q; revoke the older one first",
		auth.MaxLive, quoted(name))
}

// keyTemplate returns the settings of the requested key, and how many keys may have its name.
func (s *Server) keyTemplate(request *keyRequest) (template auth.Key, maxSameName int, err error) {
	if keys, _ := s.opts.Keys.List(); len(keys) >= auth.MaxKeys {
		return template, 0, fail(fasthttp.StatusConflict, "too_many_keys",
			"there are %d keys, which is the limit; revoke unused ones", len(keys))
	}
	if request.Rotate != "" {
		live := s.opts.Keys.Live(request.Rotate)
		switch {
		case len(live) == 0:
			return template, 0, fail(fasthttp.StatusNotFound, "not_found", "no key has the name %q",
				quoted(request.Rotate))
		case len(live) >= auth.MaxLive:
			return template, 0, errTooManyKeysOf(request.Rotate)
		}
		return *live[len(live)-1], auth.MaxLive, nil
	}
	role, err := auth.ParseRole(request.Kind)
	if err != nil {
		return template, 0, fail(fasthttp.StatusBadRequest, "bad_key", "%v", err)
	}
	template = auth.Key{
		Name:        request.Name,
		Role:        role,
		Source:      request.Source,
		Origins:     request.Origins,
		Events:      request.Events,
		Rate:        request.Rate,
		AddressRate: request.AddressRate,
	}
	if template.Name == "" {
		template.Name = role.String()
		if template.Source != "" {
			template.Name = template.Source + "-" + template.Name
		}
	}
	if err := template.Check(); err != nil {
		return template, 0, fail(fasthttp.StatusBadRequest, "bad_key", "%v", err)
	}
	if len(s.opts.Keys.Live(template.Name)) > 0 {
		return template, 0, fail(fasthttp.StatusConflict, "key_exists",
			"a key with the name %q exists; rotate it, revoke it, or choose another name", quoted(template.Name))
	}
	return template, 1, nil
}

// deleteKey revokes a key. This node refuses it from the response on.
func (s *Server) deleteKey(ctx *fasthttp.RequestCtx, to target) error {
	s.keysMu.Lock()
	defer s.keysMu.Unlock()
	key := s.opts.Keys.ByID(to.param)
	switch {
	case key == nil:
		return fail(fasthttp.StatusNotFound, "not_found",
			"no key has the ID %q; GET /api/keys lists them. Keys from the command line can only be removed there",
			quoted(to.param))
	case s.opts.Keys.IsLastAdmin(key):
		return fail(fasthttp.StatusConflict, "last_admin_key", "this is the last admin key; create another one first")
	}
	wait, cancel := s.changeContext(ctx)
	defer cancel()
	_, index, err := s.back.Documents.DeleteDocument(wait, auth.DocumentKind, key.DocumentName())
	if err != nil {
		return err
	}
	s.log.Info("key revoked", "id", key.ID, "name", key.Name, "kind", key.Role.String(), "by", callerOf(ctx).id())
	setIndex(ctx, index)
	return respondJSON(ctx, map[string]bool{"revoked": true})
}
