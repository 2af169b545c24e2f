package boards

import (
	"encoding/hex"
	"io"
	"net/http"
	"slices"
	"time"

	"github.com/go-json-experiment/json"

	"spoor/server/core/api"
)

// CommentsDocument is the kind of the documents that hold the comments on a board. They are apart from the board, so
// that a comment is no conflict for somebody who changes it.
const CommentsDocument = "board_comments"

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

// commentsOn returns the comments on a board, and the version of their document.
func (a *API) commentsOn(board string) (comments []Comment, version uint64, err error) {
	comments = []Comment{}
	if _, ok := a.store.Document(DocumentKind, board); !ok {
		return nil, 0, notFound(board)
	}
	d, ok := a.store.Document(CommentsDocument, board)
	if ok {
		err = json.Unmarshal(d.Value, &comments)
	}
	return comments, d.Index, err
}

func (a *API) putComments(c *api.Request, version uint64, comments []Comment) (any, error) {
	value, err := json.Marshal(comments)
	if err != nil {
		return nil, err
	}
	if c.Index, err = a.store.PutDocumentIf(c.Context, CommentsDocument, c.Name, version, value); err != nil {
		return nil, err
	}
	return map[string][]Comment{"comments": comments}, nil
}

// ListComments returns the comments on a board, oldest first.
func (a *API) ListComments(c *api.Request) (any, error) {
	comments, _, err := a.commentsOn(c.Name)
	if err != nil {
		return nil, err
	}
	return map[string][]Comment{"comments": comments}, nil
}

// AddComment adds a comment to a board, and returns all.
func (a *API) AddComment(c *api.Request) (any, error) {
	var request struct {
		Text string `json:"text"`
		Tile string `json:"tile"`
	}
	if err := json.Unmarshal(c.Body, &request, json.RejectUnknownMembers(true)); err != nil {
		return nil, api.Fail(http.StatusBadRequest, "bad_request", `the body must be a comment, for example {"text":"..."}: %.200s`, err)
	}
	if request.Text == "" || len(request.Text) > maxCommentBytes || len(request.Tile) > MaxTitleBytes {
		return nil, api.Fail(http.StatusBadRequest, "bad_board", "a comment must have 1 to %d bytes", maxCommentBytes)
	}
	if err := checkText("comment", request.Text); err != nil {
		return nil, err
	}
	random := make([]byte, 8)
	if _, err := io.ReadFull(a.random, random); err != nil {
		return nil, err
	}
	a.writing.Lock()
	defer a.writing.Unlock()
	comments, version, err := a.commentsOn(c.Name)
	if err != nil {
		return nil, err
	}
	comments = append(comments, Comment{
		ID: hex.EncodeToString(random), By: c.Caller, Tile: request.Tile, Text: request.Text, At: c.Now.UTC().Truncate(time.Second),
	})
	for len(comments) > maxComments || textBytes(comments) > MaxBoardBytes {
		comments = comments[1:]
	}
	return a.putComments(c, version, comments)
}

func textBytes(comments []Comment) (n int) {
	for _, comment := range comments {
		n += len(comment.Text) + len(comment.Tile)
	}
	return n
}

// DeleteComment deletes the comment with the URL parameter id, and returns the others.
func (a *API) DeleteComment(c *api.Request) (any, error) {
	a.writing.Lock()
	defer a.writing.Unlock()
	comments, version, err := a.commentsOn(c.Name)
	if err != nil {
		return nil, err
	}
	others := slices.DeleteFunc(slices.Clone(comments), func(comment Comment) bool { return comment.ID == c.Arg("id") })
	if len(others) == len(comments) {
		return nil, api.Fail(http.StatusNotFound, "not_found", "board %.100q has no such comment", c.Name)
	}
	return a.putComments(c, version, others)
}
