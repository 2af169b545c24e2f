// Package boards implements the API for boards: collections of saved queries shown as tiles. A
// board is a document in the log, so all nodes and backups have it.
package boards

import (
	"cmp"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"unicode"
	"unicode/utf8"

	"spoor/server/analytics/annotations"
	"spoor/server/analytics/queries"
	"spoor/server/core/api"
	"spoor/server/core/auth"
	"spoor/server/core/docstore"
	"spoor/server/core/httpd"
	"spoor/server/core/platform"
)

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

// Boards declares the boards.
var Boards = docstore.Spec[Board]{
	Kind: "board", Noun: "board", ErrorCode: "bad_board",
	Limits: docstore.Limits{Documents: 10_000, Bytes: docstore.MaxBytes, Versions: docstore.DefaultVersions},
	References: func(b *Board) []docstore.Ref {
		refs := queries.ConditionRefs(b.Where)
		for i := range b.Tiles {
			refs = append(refs, queries.Refs(b.Tiles[i].Query)...)
		}
		return refs
	},
	Serves: docstore.Always[Board], NoPersonalData: true, Rebuild: docstore.RebuildAll,
	IsPublic: func(b *Board) bool { return b.Public != nil },
	Admit: func(r *api.Request, _ []docstore.Document, b *Board) error {
		if b.Public != nil {
			b.Public.Creator = cmp.Or(r.Creator, b.Public.Creator)
		}
		return nil
	},
	Stamp: func(b *Board, name string, version uint64) { b.Name, b.Index = name, version },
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
	env         *platform.Env
	runner      *queries.Runner
	annotations *annotations.API

	boards   *docstore.Collection[Board]
	links    *docstore.Collection[[]byte]
	comments *docstore.Collection[[]Comment]
	shared   atomic.Pointer[sharedResults] // of boards with a public link
}

// Register adds the feature to a server.
func Register(env *platform.Env, runner *queries.Runner, notes *annotations.API) {
	a := &API{
		env: env, runner: runner, annotations: notes, boards: docstore.Open(env.Documents, &Boards),
		links: docstore.Open(env.Documents, &linkSpec), comments: docstore.Open(env.Documents, &commentsSpec),
	}
	_ = a.resetShared(0) // it never fails
	env.OnErasure(a.resetShared)
	env.AddGrants(a.grants)
	env.HTTP.Add([]httpd.Route{
		{Method: "GET", Path: "/api/boards", Name: "boards", Key: auth.Read, Restricted: true, JSON: a.List},
		{Method: "GET", Path: "/api/boards/*/link", Name: "board_link", Key: auth.Admin, JSON: a.GetLink},
		{Method: "PUT", Path: "/api/boards/*/link", Name: "board_link", Key: auth.Admin, MaxBody: httpd.SmallBody, Versioned: true, Audit: "dashboard.share", JSON: a.PutLink},
		{Method: "DELETE", Path: "/api/boards/*/link", Name: "board_link", Key: auth.Admin, Versioned: true, Audit: "dashboard.unshare", JSON: a.DeleteLink},
		{Method: "GET", Path: "/api/boards/*/comments", Name: "board_comments", Key: auth.Read, Restricted: true, JSON: a.ListComments},
		{Method: "POST", Path: "/api/boards/*/comments", Name: "board_comments", Key: auth.Edit, MaxBody: httpd.SmallBody, Audit: "dashboard.comment", JSON: a.AddComment},
		{Method: "DELETE", Path: "/api/boards/*/comments", Name: "board_comments", Key: auth.Edit, Audit: "dashboard.delete_comment", JSON: a.DeleteComment},
		{Method: "GET", Path: "/api/boards/*", Name: "board", Key: auth.Read, Restricted: true, JSON: a.Get},
		{Method: "PUT", Path: "/api/boards/*", Name: "board", Key: auth.Edit, Versioned: true, Audit: "dashboard.save", JSON: a.Put},
		{Method: "DELETE", Path: "/api/boards/*", Name: "board", Key: auth.Edit, Versioned: true, Audit: "dashboard.delete", JSON: a.boards.HandleDelete},
		{Method: "GET", Path: "/shared", Name: "shared_page", Key: auth.Open, HTTP: a.getSharedPage},
		{Method: "GET", Path: "/api/shared", Name: "shared_board", Key: auth.Open, HTTP: a.getSharedBoard},
		{Method: "GET", Path: "/api/shared/result", Name: "shared_result", Key: auth.Open, HTTP: a.getSharedResult},
	})
}

// withoutSecrets returns a board for people with a read key.
func (b *Board) withoutSecrets() *Board {
	if b.Public != nil {
		shown := *b.Public
		shown.Hash, shown.Creator = "", ""
		b.Public = &shown
	}
	return b
}

// List returns all boards, sorted by name.
func (a *API) List(c *api.Request) (any, error) {
	list := []*Board{}
	for _, b := range a.boards.All() {
		list = append(list, a.forCaller(c, b.withoutSecrets()))
	}
	return map[string][]*Board{"boards": list}, nil
}

// Get returns a board.
func (a *API) Get(c *api.Request) (any, error) {
	b, err := a.boards.Read(c)
	if err != nil {
		return nil, err
	}
	return a.forCaller(c, b.withoutSecrets()), nil
}

// forCaller replaces the queries that the caller may not run.
func (a *API) forCaller(c *api.Request, b *Board) *Board {
	if c.Restriction == nil {
		return b
	}
	maySee := func(text string) bool { return queries.CheckVisible(a.env.Documents, c.Restriction, text) == nil }
	seen := *b
	seen.Tiles = slices.Clone(b.Tiles)
	hidesAll := b.Where != "" && !maySee(queries.WithCondition(b.Where))
	if hidesAll {
		seen.Where = ""
	}
	for i := range seen.Tiles {
		if t := &seen.Tiles[i]; t.Query != "" && (hidesAll || !maySee(t.Query)) {
			t.Query = ""
			t.Text = "Your role does not see this."
		}
	}
	return &seen
}

// Put creates or replaces a board, subject to If-Match.
func (a *API) Put(c *api.Request) (any, error) {
	var b Board
	if len(c.Body) > MaxBoardBytes {
		return nil, api.Fail(http.StatusRequestEntityTooLarge, "too_large", "the board has %d bytes, the limit is %d",
			len(c.Body), MaxBoardBytes)
	}
	if err := api.Decode(c.Body, &b, "bad_board", `the body must be a board, for example {"title":"...","tiles":[{"title":"...","query":"..."}]}`); err != nil {
		return nil, err
	}
	if err := a.check(&b); err != nil {
		return nil, err
	}
	_, err := a.boards.Save(c, func(current *Board) (*Board, error) {
		b.Public = cmp.Or(current, &Board{}).Public
		return &b, nil
	})
	return b.withoutSecrets(), err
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
	_, err := queries.Parse(t.Query)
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
