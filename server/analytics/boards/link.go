package boards

import (
	"bytes"
	"crypto/subtle"
	"encoding/base64"
	"net/http"
	"net/url"

	"spoor/server/core/api"
	"spoor/server/core/auth"
	"spoor/server/core/docstore"
)

// linkSpec declares the secrets of public links. They only serve to show a link again: whether it works depends on the hash in the
// board.
var linkSpec = docstore.Spec[[]byte]{
	Kind: "board_link", Noun: "public link", PartOf: Boards.Kind, Limits: docstore.Limits{Documents: Boards.Limits.Documents, Bytes: 1 << 10},
	NoReferences: true, NoPersonalData: true, Rebuild: docstore.RebuildSecrets,
	Withhold: func(string, *[]byte) (*[]byte, string) {
		return nil, "still works for those who have it, but the dashboard cannot show it; renew it to get a new one"
	},
}

// secretBytes are the random bytes in a link.
const secretBytes = 24

// Public says what people can do who have the public link of a board.
type Public struct {
	// Hash is the hexadecimal SHA-256 of the secret in the link.
	Hash string `json:"hash,omitzero"`
	// Creator is who made the secret, see api.Request.
	Creator string `json:"creator,omitzero"`
	// Embed allows other websites to show the board in a frame.
	Embed bool `json:"embed,omitzero"`
	// Periods lets visitors choose another time range from a list.
	Periods bool `json:"periods,omitzero"`
	// Annotations shows the annotations on the charts.
	Annotations bool `json:"annotations,omitzero"`
}

// Link is the public link of a board, for admins.
type Link struct {
	Public
	// Secret belongs into the URL: /shared?link=SECRET. It is empty if only the hash is known, as after a restore.
	Secret string `json:"secret"`
	Index  uint64 `json:"index"` // of the board
	// LeftOut are the titles of the tiles that visitors do not see, because they list people.
	LeftOut []string `json:"left_out,omitempty"`
}

type linkOptions struct {
	Embed       bool `json:"embed"`
	Periods     bool `json:"periods"`
	Annotations bool `json:"annotations"`
	Renew       bool `json:"renew"` // replace the secret, so that the link that people have stops working
}

// GetLink returns the public link of a board.
func (a *API) GetLink(c *api.Request) (any, error) {
	b, err := a.boards.Read(c)
	if err != nil {
		return nil, err
	}
	if b.Public == nil {
		return nil, api.Fail(http.StatusNotFound, "not_found", "board %.100q has no public link", c.Name)
	}
	return a.linkOf(b), nil
}

func (a *API) linkOf(b *Board) *Link {
	link := &Link{Public: *b.Public, Index: b.Index}
	link.Hash, link.Creator = "", ""
	if secret := string(a.links.Value(b.Name)); auth.Hash(secret) == b.Public.Hash {
		link.Secret = secret
	}
	for i := range b.Tiles {
		if !b.Tiles[i].isPublic() {
			link.LeftOut = append(link.LeftOut, b.Tiles[i].Title)
		}
	}
	return link
}

// PutLink creates the public link of a board, or changes its options.
func (a *API) PutLink(c *api.Request) (any, error) {
	var options linkOptions
	if err := api.Decode(c.Body, &options, "bad_request", `the body must have the options of the link, for example {"embed":true}`); err != nil {
		return nil, err
	}
	b, err := a.boards.Save(c, func(*Board) (*Board, error) {
		b, err := a.boards.Get(c.Name)
		if err != nil {
			return nil, err
		}
		public := Public{Embed: options.Embed, Periods: options.Periods, Annotations: options.Annotations}
		if b.Public != nil && !options.Renew {
			public.Hash, public.Creator = b.Public.Hash, b.Public.Creator
		} else {
			public.Creator = c.Creator
			public.Hash, err = a.newSecret(c)
		}
		b.Public = &public
		return b, err
	})
	if err != nil {
		return nil, err
	}
	return a.linkOf(b), nil
}

// newSecret stores the secret of a new link, and returns its hash.
func (a *API) newSecret(c *api.Request) (hash string, err error) {
	secret := base64.RawURLEncoding.AppendEncode(nil, auth.RandomBytes(a.env.Random, secretBytes))
	_, err = a.links.Put(c.Context, c.Name, &secret)
	return auth.Hash(string(secret)), err
}

// DeleteLink revokes the public link of a board.
func (a *API) DeleteLink(c *api.Request) (any, error) {
	_, err := a.boards.Save(c, func(b *Board) (*Board, error) {
		if b == nil || b.Public == nil {
			return nil, api.Fail(http.StatusNotFound, "not_found", "board %.100q has no public link", c.Name)
		}
		b.Public = nil
		return b, nil
	})
	if err != nil {
		return nil, err
	}
	return api.Deleted, a.links.Delete(c.Context, c.Name)
}

func (a *API) grants() (grants []api.Grant) {
	for _, b := range a.boards.All() {
		if b.Public != nil {
			path := "/api/boards/" + url.PathEscape(b.Name) + "/link"
			grants = append(grants, api.Grant{Kind: "public link", Name: b.Title, Path: path, Creator: b.Public.Creator})
		}
	}
	return grants
}

// Find returns the board with a public link; nil if there is none.
func (a *API) Find(secret string) *Board {
	if len(secret) != base64.RawURLEncoding.EncodedLen(secretBytes) {
		return nil
	}
	hash := []byte(auth.Hash(secret))
	for _, d := range a.boards.AllStored() {
		if !bytes.Contains(d.Value, hash) {
			continue // without parsing all boards for everybody who guesses
		}
		b := a.boards.Find(d.Name)
		if b != nil && b.Public != nil && subtle.ConstantTimeCompare([]byte(b.Public.Hash), hash) == 1 {
			return b
		}
	}
	return nil
}
