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
	names, err := json.Marshal(by)
	if err != nil {
		return nil, from, to, err
	}
	public, err = relabeled(public, q.LabelsWithoutFilters(), names)
	return public, time.UnixMicro(first), time.UnixMicro(end), err
}

// masks numbers the personal data in a result, so that groups keep different names. The name of a field does not always say what
// is in it: a page URL or a search term can have an email address.
type masks map[string]int

// of returns the placeholder of a text, such as [email 1].
func (m masks) of(class, text string) string {
	m[text] = cmp.Or(m[text], len(m)+1)
	return fmt.Sprintf("[%s %d]", class, m[text])
}

// apply replaces email addresses, phone numbers, card numbers, IBANs and tokens. It replaces the JSON of objects as a whole: the
// query does not name their fields, so nobody has checked them.
func (m masks) apply(text string) string {
	if strings.IndexAny(text, "[{") == 0 && strings.Contains(text, `{"`) {
		return m.of("object", text)
	}
	var out strings.Builder
	end := 0
	for _, match := range redact.Scan(nil, []byte(text)) {
		out.WriteString(text[end:match.From] + m.of(match.Class.String(), text[match.From:match.To]))
		end = match.To
	}
	return out.String() + text[end:]
}

// relabeled rewrites members of a result at any depth, since a comparison repeats them. "by" becomes by. "event" and "goal" name
// steps, series and goals; one that is not in labels becomes "". It also masks all strings, and the objects in event data.
func relabeled(result []byte, labels map[string]string, by jsontext.Value) ([]byte, error) {
	var out bytes.Buffer
	from := jsontext.NewDecoder(bytes.NewReader(result))
	to := jsontext.NewEncoder(&out)
	masks := masks{}
	member := "" // whose value comes next, or has the arrays around what comes next
	for {
		isData := member == "key" || member == "value" || member == "name"
		if isData && from.PeekKind() == '{' || member == "by" {
			value, err := from.ReadValue()
			if err != nil {
				return nil, err
			}
			if isData {
				err = to.WriteToken(jsontext.String(masks.of("object", string(value))))
			} else {
				member, err = "", to.WriteValue(by)
			}
			if err != nil {
				return nil, err
			}
			continue
		}
		token, err := from.ReadToken()
		if errors.Is(err, io.EOF) {
			return bytes.TrimSpace(out.Bytes()), nil
		}
		if err != nil {
			return nil, err
		}
		switch parent, length := from.StackIndex(from.StackDepth()); {
		case parent == '{' && length%2 == 1:
			member = token.String()
			token = jsontext.String(masks.apply(member))
		case token.Kind() == '}':
			member = ""
		case token.Kind() == '"' && (member == "event" || member == "goal"):
			token = jsontext.String(masks.apply(labels[token.String()]))
		case token.Kind() == '"':
			token = jsontext.String(masks.apply(token.String()))
		}
		if err := to.WriteToken(token); err != nil {
			return nil, err
		}
	}
}
