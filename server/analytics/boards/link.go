package boards

import (
	"bytes"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"encoding/hex"
	"io"
	"net/http"

	"github.com/go-json-experiment/json"

	"spoor/server/core/api"
)

// LinkDocument is the kind of the documents that hold the secrets of public links, by the name of the board. They only
// serve to show the link again: whether it works depends on the board.
const LinkDocument = "board_link"

// secretBytes are the random bytes in a link.
const secretBytes = 24

// Public says what people can do who have the public link of a board.
type Public struct {
	// Hash is the hexadecimal SHA-256 of the secret in the link.
	Hash string `json:"hash,omitzero"`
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

func (a *API) published(name string) (*Board, error) {
	d, ok := a.store.Document(DocumentKind, name)
	if !ok {
		return nil, notFound(name)
	}
	return read(d)
}

// GetLink returns the public link of a board.
func (a *API) GetLink(c *api.Request) (any, error) {
	b, err := a.published(c.Name)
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
	link.Hash = ""
	if d, ok := a.store.Document(LinkDocument, b.Name); ok {
		if secret := string(d.Value); hashOf(secret) == b.Public.Hash {
			link.Secret = secret
		}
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
	if err := json.Unmarshal(c.Body, &options, json.RejectUnknownMembers(true)); err != nil {
		return nil, api.Fail(http.StatusBadRequest, "bad_request",
			`the body must have the options of the link, for example {"embed":true}: %.200s`, err)
	}
	a.writing.Lock()
	defer a.writing.Unlock()
	b, err := a.published(c.Name)
	if err != nil {
		return nil, err
	}
	public := Public{Embed: options.Embed, Periods: options.Periods, Annotations: options.Annotations}
	if b.Public != nil && !options.Renew {
		public.Hash = b.Public.Hash
	} else {
		random := make([]byte, secretBytes)
		if _, err := io.ReadFull(a.random, random); err != nil {
			return nil, err
		}
		secret := base64.RawURLEncoding.EncodeToString(random)
		if _, err := a.store.PutDocument(c.Context, LinkDocument, c.Name, []byte(secret)); err != nil {
			return nil, err
		}
		public.Hash = hashOf(secret)
	}
	b.Public = &public
	if err := a.put(c, b); err != nil {
		return nil, err
	}
	return a.linkOf(b), nil
}

// DeleteLink revokes the public link of a board.
func (a *API) DeleteLink(c *api.Request) (any, error) {
	a.writing.Lock()
	defer a.writing.Unlock()
	b, err := a.published(c.Name)
	if err != nil {
		return nil, err
	}
	if b.Public == nil {
		return nil, api.Fail(http.StatusNotFound, "not_found", "board %.100q has no public link", c.Name)
	}
	b.Public = nil
	if err := a.put(c, b); err != nil {
		return nil, err
	}
	if err := a.deleteIfExists(c, LinkDocument); err != nil {
		return nil, err
	}
	return map[string]bool{"deleted": true}, nil
}

// deleteIfExists deletes a document that belongs to a board.
func (a *API) deleteIfExists(c *api.Request, kind string) error {
	if _, ok := a.store.Document(kind, c.Name); !ok {
		return nil
	}
	_, _, err := a.store.DeleteDocument(c.Context, kind, c.Name)
	return err
}

func hashOf(secret string) string {
	hash := sha256.Sum256([]byte(secret))
	return hex.EncodeToString(hash[:])
}

// Find returns the board with a public link; nil if there is none.
func (a *API) Find(secret string) *Board {
	if len(secret) != base64.RawURLEncoding.EncodedLen(secretBytes) {
		return nil
	}
	hash := []byte(hashOf(secret))
	for _, d := range a.store.Documents(DocumentKind) {
		if !bytes.Contains(d.Value, hash) {
			continue // without parsing all boards for everybody who guesses
		}
		b, err := read(d)
		if err == nil && b.Public != nil && subtle.ConstantTimeCompare([]byte(b.Public.Hash), hash) == 1 {
			return b
		}
	}
	return nil
}
