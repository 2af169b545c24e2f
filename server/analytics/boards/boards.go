// Package boards implements the API for boards: collections of saved queries shown as tiles. A
// board is a document in the log, so all nodes and backups have it.
package boards

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"

	"github.com/go-json-experiment/json"

	"spoor/server/core/api"
	"spoor/server/ingestion/governance"
)

// DocumentKind is the kind of the documents that hold boards.
const DocumentKind = "board"

// Limits of boards.
const (
	MaxTiles      = 50
	MaxTitleBytes = 200
	// MaxQueryBytes is the maximum length of a tile's query. A board must fit in one document.
	MaxQueryBytes = 16 << 10
	// MaxTextBytes is the maximum length of a text tile, a note or a description.
	MaxTextBytes  = 8 << 10
	MaxBoardBytes = 200 << 10
)

// Store stores documents and validates queries.
type Store interface {
	PutDocument(ctx context.Context, kind, name string, value []byte) (index uint64, err error)
	// PutDocumentIf and DeleteDocumentIf return api.ErrConflict if the document has another version, see server.Documents.
	PutDocumentIf(ctx context.Context, kind, name string, version uint64, value []byte) (index uint64, err error)
	DeleteDocumentIf(ctx context.Context, kind, name string, version uint64) (index uint64, err error)
	DeleteDocument(ctx context.Context, kind, name string) (found bool, index uint64, err error)
	Document(kind, name string) (governance.Document, bool)
	Documents(kind string) []governance.Document
	// CheckQuery parses a query and returns its kind.
	CheckQuery(text string) (kind string, err error)
}

// Board is a collection of tiles.
type Board struct {
	Name  string `json:"name,omitzero"`  // from the path; not in the document
	Index uint64 `json:"index,omitzero"` // log index of its last change; not in the document
	Title string `json:"title"`
	// Description says what the board is for.
	Description string `json:"description,omitzero"`
	// Period is a time range for all tiles, such as "last 7d". Without it, each query has its own.
	Period string `json:"period,omitzero"`
	// Where is a condition for all tiles, such as `context.country = "DE"`.
	Where string `json:"where,omitzero"`
	Tiles []Tile `json:"tiles"`
	// Public is set if the board has a public link. PutLink sets it, and Put keeps it.
	Public *Public `json:"public,omitzero"`
}

// Tile is a query or a text on a board.
type Tile struct {
	Title string `json:"title"`
	Query string `json:"query"` // "" in a text tile; earlier versions need the member
	// Text is Markdown. A tile has either a text or a query.
	Text   string `json:"text,omitzero"`
	Note   string `json:"note,omitzero"`   // below the title
	Wide   bool   `json:"wide,omitzero"`   // over the full width; otherwise half of it
	Narrow bool   `json:"narrow,omitzero"` // a third of the width
	Table  bool   `json:"table,omitzero"`  // as a table
}

// API handles requests.
type API struct {
	store Store
	// writing is held from reading the current version until the new one is stored. All writes go
	// through the leader, so conflicts in the log are rare.
	writing sync.Mutex
	random  io.Reader // for public links
}

// New returns the API for a store. random makes the public links.
func New(store Store, random io.Reader) *API { return &API{store: store, random: random} }

// tag returns the ETag of a board that was stored at a log index.
func tag(index uint64) string { return `"` + strconv.FormatUint(index, 10) + `"` }

// expect returns the document of a board after it has checked If-Match; its Index is 0 if there is none. "*" matches any
// existing board.
func (a *API) expect(c *api.Request) (governance.Document, error) {
	d, ok := a.store.Document(DocumentKind, c.Name)
	switch {
	case c.IfMatch == "":
	case !ok:
		return d, api.Fail(http.StatusPreconditionFailed, "changed",
			"board %.100q does not exist any more; nothing was changed", c.Name)
	case c.IfMatch != "*" && c.IfMatch != tag(d.Index):
		return d, api.Fail(http.StatusPreconditionFailed, "changed",
			"board %.100q was changed by somebody else (now %s, expected %.40s); read it again before you change it",
			c.Name, tag(d.Index), c.IfMatch)
	}
	return d, nil
}

// explain returns the error of a write. After a conflict, If-Match may no longer hold.
func (a *API) explain(c *api.Request, err error) error {
	if !errors.Is(err, api.ErrConflict) {
		return err
	}
	_, unexpected := a.expect(c)
	return cmp.Or(unexpected, err)
}

func read(d governance.Document) (*Board, error) {
	var b Board
	if err := json.Unmarshal(d.Value, &b); err != nil {
		return nil, api.Fail(http.StatusInternalServerError, "internal", "board %.100q is invalid; save it again",
			d.Name)
	}
	b.Name, b.Index = d.Name, d.Index
	return &b, nil
}

// withoutSecrets returns a board for people with a read key.
func (b *Board) withoutSecrets() *Board {
	if b.Public != nil {
		shown := *b.Public
		shown.Hash = ""
		b.Public = &shown
	}
	return b
}

// List returns all boards, sorted by name.
func (a *API) List(c *api.Request) (any, error) {
	list := []*Board{}
	for _, d := range a.store.Documents(DocumentKind) {
		b, err := read(d)
		if err != nil {
			return nil, err
		}
		list = append(list, b.withoutSecrets().forCaller(c))
	}
	return map[string][]*Board{"boards": list}, nil
}

// Get returns a board.
func (a *API) Get(c *api.Request) (any, error) {
	d, ok := a.store.Document(DocumentKind, c.Name)
	if !ok {
		return nil, notFound(c.Name)
	}
	c.Tag = tag(d.Index)
	b, err := read(d)
	if err != nil {
		return nil, err
	}
	return b.withoutSecrets().forCaller(c), nil
}

// forCaller replaces the queries that the caller may not run.
func (b *Board) forCaller(c *api.Request) *Board {
	if c.MaySee == nil {
		return b
	}
	seen := *b
	seen.Tiles = slices.Clone(b.Tiles)
	hidesAll := b.Where != "" && !c.MaySee("trend count of any where "+b.Where)
	if hidesAll {
		seen.Where = ""
	}
	for i := range seen.Tiles {
		if t := &seen.Tiles[i]; t.Query != "" && (hidesAll || !c.MaySee(t.Query)) {
			t.Query = ""
			t.Text = "Your role does not see this."
		}
	}
	return &seen
}

func notFound(name string) error {
	return api.Fail(http.StatusNotFound, "not_found", "unknown board %.100q; GET /api/boards lists them", name)
}

// Put creates or replaces a board, subject to If-Match.
func (a *API) Put(c *api.Request) (any, error) {
	var b Board
	if len(c.Body) > MaxBoardBytes {
		return nil, api.Fail(http.StatusRequestEntityTooLarge, "too_large", "the board has %d bytes, the limit is %d",
			len(c.Body), MaxBoardBytes)
	}
	if err := json.Unmarshal(c.Body, &b, json.RejectUnknownMembers(true)); err != nil {
		return nil, api.Fail(http.StatusBadRequest, "bad_board",
			`the body must be a board, for example {"title":"...","tiles":[{"title":"...","query":"..."}]}: %.200s`,
			err)
	}
	if err := a.check(&b); err != nil {
		return nil, err
	}
	a.writing.Lock()
	defer a.writing.Unlock()
	d, err := a.expect(c)
	if err != nil {
		return nil, err
	}
	b.Index = d.Index
	b.Public = nil
	if current, err := read(d); err == nil {
		b.Public = current.Public
	}
	if err := a.put(c, &b); err != nil {
		return nil, a.explain(c, err)
	}
	return b.withoutSecrets(), nil
}

// put stores a board under the name in the request, in place of the version b.Index. The caller holds writing.
func (a *API) put(c *api.Request, b *Board) error {
	version := b.Index
	b.Name, b.Index = "", 0
	value, err := json.Marshal(b)
	if err != nil {
		return err
	}
	if c.Index, err = a.store.PutDocumentIf(c.Context, DocumentKind, c.Name, version, value); err != nil {
		return err
	}
	b.Name = c.Name
	b.Index = c.Index
	c.Tag = tag(c.Index)
	return nil
}

// check validates texts and queries.
func (a *API) check(b *Board) error {
	if err := checkTitle("title", b.Title); err != nil {
		return err
	}
	if len(b.Tiles) > MaxTiles {
		return api.Fail(http.StatusBadRequest, "bad_board", "a board can have up to %d tiles, this one has %d",
			MaxTiles, len(b.Tiles))
	}
	if b.Tiles == nil {
		b.Tiles = []Tile{}
	}
	if err := checkText("description", b.Description); err != nil {
		return err
	}
	if _, err := filtered("trend count of any", b.Period, b.Where); err != nil {
		return api.Fail(http.StatusBadRequest, "bad_board", "the period or the filter of the board is not valid: %v", err)
	}
	for i := range b.Tiles {
		if err := a.checkTile(&b.Tiles[i], i+1); err != nil {
			return err
		}
	}
	return nil
}

func (a *API) checkTile(t *Tile, position int) error {
	if err := checkText("note of a tile", t.Note); err != nil {
		return err
	}
	if t.Wide && t.Narrow {
		return api.Fail(http.StatusBadRequest, "bad_board", "tile %d cannot be both wide and narrow", position)
	}
	if t.Text != "" {
		if t.Query != "" {
			return api.Fail(http.StatusBadRequest, "bad_board", "tile %d can have a text or a query, not both", position)
		}
		if t.Title == "" {
			return checkText("text of a tile", t.Text)
		}
		return cmp.Or(checkTitle("title of a tile", t.Title), checkText("text of a tile", t.Text))
	}
	if err := checkTitle("title of a tile", t.Title); err != nil {
		return err
	}
	if len(t.Query) > MaxQueryBytes {
		return api.Fail(http.StatusBadRequest, "bad_board", "the query of tile %d has %d bytes, the limit is %d",
			position, len(t.Query), MaxQueryBytes)
	}
	_, err := a.store.CheckQuery(t.Query)
	return err
}

func checkText(what, text string) error {
	isControl := func(r rune) bool { return r != '\n' && r != '\t' && unicode.IsControl(r) }
	if len(text) > MaxTextBytes || !utf8.ValidString(text) || strings.ContainsFunc(text, isControl) {
		return api.Fail(http.StatusBadRequest, "bad_board", "the %s must be UTF-8 of at most %d bytes", what, MaxTextBytes)
	}
	return nil
}

func checkTitle(what, text string) error {
	if !api.IsLine(text, 1, MaxTitleBytes) {
		return api.Fail(http.StatusBadRequest, "bad_board",
			"the %s must have 1 to %d bytes of UTF-8 without control characters", what, MaxTitleBytes)
	}
	return nil
}

// Delete deletes a board, subject to If-Match.
func (a *API) Delete(c *api.Request) (any, error) {
	a.writing.Lock()
	defer a.writing.Unlock()
	d, err := a.expect(c)
	if err != nil {
		return nil, err
	}
	if d.Index == 0 {
		return nil, notFound(c.Name)
	}
	index, err := a.store.DeleteDocumentIf(c.Context, DocumentKind, c.Name, d.Index)
	if err != nil {
		return nil, a.explain(c, err)
	}
	for _, kind := range []string{LinkDocument, CommentsDocument} {
		if err := a.deleteIfExists(c, kind); err != nil {
			return nil, err
		}
	}
	c.Index = index
	return map[string]bool{"deleted": true}, nil
}
