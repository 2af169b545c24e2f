package queries

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"github.com/valyala/fasthttp"

	"spoor/engine/query"
	"spoor/engine/query/parser"
	"spoor/server/core/api"
	"spoor/server/core/docstore"
	"spoor/server/core/httpd"
)

// Catalog lists the events and fields in the data, most frequent first.
type Catalog struct {
	Events []CatalogEvent `json:"events"`
	Fields []CatalogField `json:"fields"`
}

// CatalogEvent is the name of an event and how often it occurred.
type CatalogEvent struct {
	Name      string `json:"name"`
	Events    int64  `json:"events"`
	FirstSeen string `json:"first_seen"` // by the time of the event
	LastSeen  string `json:"last_seen"`
}

// CatalogField is a field, written as in a query.
type CatalogField struct {
	Field    string   `json:"field"`
	Kinds    []string `json:"kinds"` // string, number, boolean, null, json
	Share    float64  `json:"share"` // of the events that have it, in a sample
	Examples []any    `json:"examples"`
}

func (a *API) getCatalog(ctx *fasthttp.RequestCtx, _ httpd.Target) error {
	c, err := a.runner.Catalog(string(ctx.QueryArgs().Peek("event")))
	if err != nil {
		return err
	}
	if role := httpd.CallerOf(ctx).Restriction(); role != nil {
		c.Fields = slices.DeleteFunc(c.Fields, func(f CatalogField) bool {
			path, err := FieldPath(f.Field)
			return err != nil || role.Hides(path) || parser.IsPersonID(f.Field)
		})
		if role.MinPersons > 0 {
			c.onlyNames()
		}
	}
	return httpd.RespondJSON(ctx, c)
}

// onlyNames removes what the catalog says of single events: examples, numbers and times. Those of all events remain.
func (c *Catalog) onlyNames() {
	var first, last string
	for _, e := range c.Events {
		if first == "" || e.FirstSeen < first {
			first = e.FirstSeen
		}
		last = max(last, e.LastSeen)
	}
	for i := range c.Events {
		c.Events[i] = CatalogEvent{Name: c.Events[i].Name, FirstSeen: first, LastSeen: last}
	}
	slices.SortFunc(c.Events, func(a, b CatalogEvent) int { return cmp.Compare(a.Name, b.Name) })
	for i := range c.Fields {
		c.Fields[i] = CatalogField{Field: c.Fields[i].Field, Kinds: c.Fields[i].Kinds, Examples: []any{}}
	}
	slices.SortFunc(c.Fields, func(a, b CatalogField) int { return cmp.Compare(a.Field, b.Field) })
}

// getComplete suggests how the query q could continue at pos, an offset in bytes; by default at its end.
func (a *API) getComplete(ctx *fasthttp.RequestCtx, _ httpd.Target) error {
	text := string(ctx.QueryArgs().Peek("q"))
	if len(text) > MaxBytes {
		return CheckText(text)
	}
	pos := len(text)
	if given := string(ctx.QueryArgs().Peek("pos")); given != "" {
		n, err := strconv.Atoi(given)
		if err != nil || n < 0 {
			return api.Fail(fasthttp.StatusBadRequest, "bad_pos", "pos must be an offset in bytes, not %q", api.Quoted(given))
		}
		pos = n
	}
	var suggestions []parser.Suggestion
	err := a.runner.withCatalog(func(c *query.Catalog) { suggestions = parser.Complete(text, pos, c) })
	if err != nil {
		return err
	}
	if httpd.CallerOf(ctx).Restriction() != nil { // values may be those of hidden properties
		suggestions = slices.DeleteFunc(suggestions, func(x parser.Suggestion) bool { return x.Kind == "value" })
	}
	return httpd.RespondJSON(ctx, map[string][]parser.Suggestion{"suggestions": suggestions})
}

// maxCatalogEvents is how many event names a catalog lists.
const maxCatalogEvents = 1000

// withCatalog calls use with a catalog of the current data.
func (r *Runner) withCatalog(use func(*query.Catalog)) error {
	view, err := r.Store.DB.View()
	if err != nil {
		return err
	}
	defer view.Release()
	var cohorts []string
	for _, q := range docstore.Open(r.Store.Documents, &SavedQueries).All() {
		if q.isCohort() {
			cohorts = append(cohorts, q.Name)
		}
	}
	use(query.NewCatalog(view, cohorts))
	return nil
}

// Catalog lists the events, and the fields of one event, or of all events if event is "".
func (r *Runner) Catalog(event string) (result Catalog, err error) {
	err = r.withCatalog(func(c *query.Catalog) {
		for _, e := range c.Events(maxCatalogEvents) {
			result.Events = append(result.Events, CatalogEvent{
				Name:      e.Name,
				Events:    e.Events,
				FirstSeen: formatMicros(e.First),
				LastSeen:  formatMicros(e.Last),
			})
		}
		result.Fields = catalogFields(c.Describe(event))
	})
	return result, err
}

// Fields returns the fields of all events and persons without examples, which take most of the time of Catalog.
func (r *Runner) Fields() (fields []CatalogField, err error) {
	err = r.withCatalog(func(c *query.Catalog) { fields = catalogFields(c.Kinds()) })
	return fields, err
}

func catalogFields(found []query.CatalogField) (fields []CatalogField) {
	for _, f := range found {
		fields = append(fields, CatalogField{Field: parser.FieldName(f.Path), Kinds: f.Kinds, Share: f.Share, Examples: f.Examples})
	}
	return fields
}

// EventFields returns the paths of all fields that some events have; nil stands for all events.
func (r *Runner) EventFields(events []string) ([]string, error) {
	view, err := r.Store.DB.View()
	if err != nil {
		return nil, err
	}
	defer view.Release()
	return query.EventFields(view, events), nil
}

func formatMicros(micros int64) string {
	return time.UnixMicro(micros).UTC().Format(time.RFC3339Nano)
}
