package boards

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"spoor/engine/query/parser"
	"spoor/server/core/api"
	"spoor/server/ingestion/governance/redact"
)

// PublicPeriods are the time ranges that visitors can choose from, if the link allows it.
var PublicPeriods = []string{
	"today", "yesterday", "last 7d", "last 30d", "last 90d", "this month", "last month", "last 12 months",
}

// PublicBoard is what the visitors of a public link see of a board. It has no queries.
type PublicBoard struct {
	Title       string       `json:"title"`
	Description string       `json:"description,omitzero"`
	Version     uint64       `json:"version"` // changes with the board
	Period      string       `json:"period,omitzero"`
	Periods     []string     `json:"periods,omitempty"` // to choose from
	Tiles       []PublicTile `json:"tiles"`
}

// PublicTile is a tile of a PublicBoard.
type PublicTile struct {
	Tile   int    `json:"tile"` // position on the board, for the result; from 0
	Title  string `json:"title"`
	Text   string `json:"text,omitzero"`
	Note   string `json:"note,omitzero"`
	Wide   bool   `json:"wide,omitzero"`
	Narrow bool   `json:"narrow,omitzero"`
	Table  bool   `json:"table,omitzero"`
}

// ForVisitors returns what visitors see of the board.
func (b *Board) ForVisitors() *PublicBoard {
	shown := &PublicBoard{
		Title: b.Title, Description: b.Description, Version: b.Index, Period: b.Period, Tiles: []PublicTile{},
	}
	if b.Public.Periods {
		shown.Periods = PublicPeriods
	}
	for i := range b.Tiles {
		if t := &b.Tiles[i]; t.isPublic() {
			shown.Tiles = append(shown.Tiles, PublicTile{
				Tile: i, Title: t.Title, Text: t.Text, Note: t.Note, Wide: t.Wide, Narrow: t.Narrow, Table: t.Table,
			})
		}
	}
	return shown
}

// isPublic reports whether visitors may see the tile. Lists of people are for those who have a key.
func (t *Tile) isPublic() bool {
	if t.Text != "" {
		return true
	}
	q, err := parser.Parse(t.Query)
	return err == nil && !q.ListsPersons()
}

// PublicQuery returns the query that a tile shows to visitors. period is "" or one of PublicPeriods.
func (b *Board) PublicQuery(tile int, period string) (string, error) {
	if tile < 0 || tile >= len(b.Tiles) || b.Tiles[tile].Text != "" || !b.Tiles[tile].isPublic() {
		return "", api.Fail(http.StatusNotFound, "not_found", "the dashboard has no such chart; reload the page")
	}
	if period == "" {
		period = b.Period
	} else if !b.Public.Periods || !slices.Contains(PublicPeriods, period) {
		return "", api.Fail(http.StatusBadRequest, "bad_period", "this dashboard does not offer that period; reload the page")
	}
	return filtered(b.Tiles[tile].Query, period, b.Where)
}

// filtered returns a query with another time range and one more condition; "" leaves it as it is.
func filtered(query, period, where string) (string, error) {
	q, err := parser.Parse(query)
	if err != nil {
		return "", err
	}
	if q, err = q.WithFilters(parser.Filters{Period: period, Where: where}); err != nil {
		return "", err
	}
	return q.String(), nil
}

// PublicResult returns a result without what is not in the chart: filters, warnings, and how much is stored. It also
// returns the time range of the result.
func PublicResult(result []byte) (public []byte, from, to time.Time, err error) {
	var members map[string]jsontext.Value
	if err := json.Unmarshal(result, &members); err != nil {
		return nil, from, to, err
	}
	var text string
	if err := json.Unmarshal(members["query"], &text); err != nil {
		return nil, from, to, err
	}
	q, err := parser.Parse(text)
	if err != nil {
		return nil, from, to, err
	}
	first, end := q.Times(time.Time{}) // the range is absolute
	text, by := q.WithoutFilters()
	if members["by"] != nil {
		if members["by"], err = json.Marshal(by); err != nil {
			return nil, from, to, err
		}
	}
	if members["query"], err = json.Marshal(text); err != nil {
		return nil, from, to, err
	}
	var asOf struct {
		DataThrough *string `json:"data_through"`
	}
	if err := json.Unmarshal(members["as_of"], &asOf); err != nil {
		return nil, from, to, err
	}
	if members["as_of"], err = json.Marshal(asOf); err != nil {
		return nil, from, to, err
	}
	delete(members, "stats")
	delete(members, "warnings")
	if public, err = json.Marshal(members, json.Deterministic(true)); err != nil {
		return nil, from, to, err
	}
	public, err = relabeled(public, q.LabelsWithoutFilters())
	return public, time.UnixMicro(first), time.UnixMicro(end), err
}

// masks numbers the personal data in a result, so that groups keep different names. The name of a field does not always say what
// is in it: a page URL or a search term can have an email address.
type masks map[string]int

// apply replaces email addresses, phone numbers, card numbers, IBANs and tokens, as in [email 1].
func (m masks) apply(text string) string {
	var out strings.Builder
	end := 0
	for _, match := range redact.Scan(nil, []byte(text)) {
		found := text[match.From:match.To]
		m[found] = cmp.Or(m[found], len(m)+1)
		fmt.Fprintf(&out, "%s[%s %d]", text[end:match.From], match.Class, m[found])
		end = match.To
	}
	return out.String() + text[end:]
}

// relabeled replaces the names of steps, series and goals, which are the members "event" and "goal" at any depth. One
// that is not in labels becomes "". It also masks all strings.
func relabeled(result []byte, labels map[string]string) ([]byte, error) {
	var out bytes.Buffer
	from := jsontext.NewDecoder(bytes.NewReader(result))
	to := jsontext.NewEncoder(&out)
	isLabel := false
	masks := masks{}
	for {
		token, err := from.ReadToken()
		if errors.Is(err, io.EOF) {
			return bytes.TrimSpace(out.Bytes()), nil
		}
		if err != nil {
			return nil, err
		}
		if isLabel && token.Kind() == '"' {
			token = jsontext.String(labels[token.String()])
		}
		if token.Kind() == '"' {
			token = jsontext.String(masks.apply(token.String()))
		}
		parent, length := from.StackIndex(from.StackDepth())
		isName := parent == '{' && length%2 == 1
		isLabel = isName && (token.String() == "event" || token.String() == "goal")
		if err := to.WriteToken(token); err != nil {
			return nil, err
		}
	}
}
