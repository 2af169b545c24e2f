package boards

import (
	"cmp"
	"net/http"
	"slices"
	"time"

	"spoor/server/core/api"
	"spoor/server/core/auth"
	"spoor/server/core/docstore"
)

// commentsSpec declares the comments on each board. They are apart from the board, so that a comment is no conflict for
// somebody who changes it.
var commentsSpec = docstore.Spec[[]Comment]{
	Kind: "board_comments", Noun: "list of comments", PartOf: Boards.Kind, Limits: docstore.Limits{Documents: Boards.Limits.Documents, Bytes: docstore.MaxBytes},
	NoReferences: true, NoPersonalData: true, Rebuild: docstore.RebuildAll,
}

const (
	maxComments     = 500 // on a board; the oldest are dropped
	maxCommentBytes = 2000
)

// Comment is what somebody says about a board.
type Comment struct {
	ID   string    `json:"id"`
	By   string    `json:"by,omitzero"`   // name of the key
	Tile string    `json:"tile,omitzero"` // title of the tile that it is about; "" for the whole board
	Text string    `json:"text"`
	At   time.Time `json:"at"`
}

// changeComments changes the comments on the board of a request, and returns all.
func (a *API) changeComments(c *api.Request, change func([]Comment) ([]Comment, error)) (any, error) {
	comments, err := a.comments.Save(c, func(current *[]Comment) (*[]Comment, error) {
		if _, err := a.boards.Get(c.Name); err != nil {
			return nil, err
		}
		next, err := change(*cmp.Or(current, new([]Comment)))
		return &next, err
	})
	return map[string]*[]Comment{"comments": comments}, err
}

// ListComments returns the comments on a board, oldest first.
func (a *API) ListComments(c *api.Request) (any, error) {
	_, err := a.boards.Get(c.Name)
	return map[string][]Comment{"comments": a.comments.Value(c.Name)}, err
}

// AddComment adds a comment to a board, and returns all.
func (a *API) AddComment(c *api.Request) (any, error) {
	var request struct {
		Text string `json:"text"`
		Tile string `json:"tile"`
	}
	if err := api.Decode(c.Body, &request, "bad_request", `the body must be a comment, for example {"text":"..."}`); err != nil {
		return nil, err
	}
	if request.Text == "" || len(request.Text) > maxCommentBytes || len(request.Tile) > MaxTitleBytes {
		return nil, api.Fail(http.StatusBadRequest, "bad_board", "a comment must have 1 to %d bytes", maxCommentBytes)
	}
	if err := checkText("comment", request.Text); err != nil {
		return nil, err
	}

	return a.changeComments(c, func(comments []Comment) ([]Comment, error) {
		comments = append(comments, Comment{
			ID: auth.NewID(a.env.Random), By: c.Caller, Tile: request.Tile, Text: request.Text, At: c.Now.UTC().Truncate(time.Second),
		})
		for len(comments) > maxComments || textBytes(comments) > MaxBoardBytes {
			comments = comments[1:]
		}
		return comments, nil
	})
}

func textBytes(comments []Comment) (n int) {
	for _, comment := range comments {
		n += len(comment.Text) + len(comment.Tile)
	}
	return n
}

// DeleteComment deletes the comment with the URL parameter id, and returns the others.
func (a *API) DeleteComment(c *api.Request) (any, error) {
	return a.changeComments(c, func(comments []Comment) ([]Comment, error) {
		i := slices.IndexFunc(comments, func(comment Comment) bool { return comment.ID == c.Arg("id") })
		if i < 0 {
			return nil, api.Fail(http.StatusNotFound, "not_found", "board %.100q has no such comment", c.Name)
		}
		return slices.Delete(comments, i, i+1), nil
	})
}
