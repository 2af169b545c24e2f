//go:build linux

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"
)

type object = map[string]any

// An apiDescription is the OpenAPI document of a server.
type apiDescription struct {
	root       object
	operations []operation
}

type operation struct {
	method, path string
	spec         object
}

var pathParameter = regexp.MustCompile(`\{\w+\}`)

func readAPI(ctx context.Context, m *machine) (*apiDescription, error) {
	b, err := m.ask(ctx, http.MethodGet, "/openapi.yaml", "")
	if err != nil {
		return nil, err
	}
	api := &apiDescription{}
	if err := yaml.Unmarshal(b, &api.root); err != nil {
		return nil, err
	}
	paths := api.at(api.root, "paths")
	for _, path := range slices.Sorted(maps.Keys(paths)) {
		for _, method := range []string{"get", "put", "post", "delete"} {
			if spec := api.at(paths, path, method); spec != nil {
				api.operations = append(api.operations, operation{strings.ToUpper(method), path, spec})
			}
		}
	}
	return api, nil
}

// at follows names and references from a value. It returns nil if there is no such object.
func (api *apiDescription) at(v any, names ...string) object {
	o, _ := v.(object)
	if ref, ok := o["$ref"].(string); ok {
		o = api.at(api.root, strings.Split(ref, "/")[1:]...)
	}
	if len(names) == 0 {
		return o
	}
	return api.at(o[names[0]], names[1:]...)
}

// A corpus has valid inputs. Inputs that are almost valid get further than random bytes.
type corpus struct {
	*apiDescription
	queries, statements []string // from the documentation
	functions           []string // words that may be functions of SQL
	foreign             []string // requests of other products' SDKs: a path, and the body in the next line
}

func readCorpus(ctx context.Context, m *machine, source string) (*corpus, error) {
	api, err := readAPI(ctx, m)
	find := func(files, pattern, template string) (found []string) {
		names, _ := filepath.Glob(filepath.Join(source, files))
		re := regexp.MustCompile(pattern)
		for _, name := range names {
			text, _ := os.ReadFile(name)
			for _, match := range re.FindAllSubmatchIndex(text, -1) {
				found = append(found, string(re.Expand(nil, []byte(strings.ReplaceAll(template, "NAME", filepath.Base(name))), text, match)))
			}
		}
		if len(found) == 0 {
			err = errors.Join(err, fmt.Errorf("no examples in %s; set -source", files))
		}
		return found
	}
	c := &corpus{apiDescription: api}
	c.queries = strings.Split(strings.Join(find("docs/query-language.md", "(?s)```spoor\n(.*?)\n```", "$1"), "\n"), "\n")
	c.statements = find("docs/guides/sql.md", "(?s)```sql\n(.*?)\n```", "$1")
	c.functions = slices.Compact(slices.Sorted(slices.Values(find("server/postgres/*func*.go", `"([a-z][a-z_0-9]+)"[:,]`, "$1"))))
	c.foreign = find("server/ingestion/compat/testdata/requests/*", `(?m)^post (/\S*).*\n(.*)`, "/NAME$1\n$2")
	return c, err
}

var (
	edgeNumbers = strings.Fields("0 1 2 -1 7 100 255 1000 65536 2147483648 4294967296 9223372036854775807 -9223372036854775808 1e308 -1e308 1e-320 0.5")
	edgeTexts   = []string{
		"", " ", ".", "..", "*", "\x00", "\xff\xfe", "\"", "'", "\\", "%", "[]", "a[].b[]", "İß😀", "null", "NaN", "Infinity", "1d", "0s", "-1h", "999999999d", "0001-01-01",
		"9999-12-31T23:59:59Z", "1969-12-31", "2026-05-01", "Pacific/Apia", "properties.price", "user.plan", "price > 1", "purchase", "a@example.com", "https://example.com/", strings.Repeat("x", 300),
	}
	// Few names, so that requests meet what others have created.
	fewNames = []string{"a", "b", "u1", "purchase"}
	token    = regexp.MustCompile(`"[^"]*"|\d+|[\w.]+|\s+|.`)
)

// mutateText replaces, repeats or drops a few words of one of the examples, or appends a part of another one.
func mutateText(r *rand.Rand, examples ...string) string {
	words := append(token.FindAllString(oneOf(r, examples...), -1), " ")
	for range r.IntN(4) {
		other := append(token.FindAllString(oneOf(r, examples...), -1), " ")
		i := r.IntN(len(words))
		switch first := (words[i] + " ")[0]; {
		case '0' <= first && first <= '9':
			words[i] = oneOf(r, edgeNumbers...)
		case first == '"':
			words[i] = oneOf(r, toJSON(oneOf(r, edgeTexts...)), oneOf(r, edgeNumbers...), "null", "[]", "{}")
		case r.IntN(2) == 0:
			words = append(words, other[r.IntN(len(other)):]...)
		default:
			words[i] = oneOf(r, "", oneOf(r, other...), oneOf(r, other...), strings.Repeat(words[i], 20))
		}
	}
	return strings.Join(words, "")
}

// mutateBytes changes b in a few places.
func mutateBytes(r *rand.Rand, b []byte) []byte {
	for n := 1 + r.IntN(3); n > 0 && len(b) > 0; n-- {
		i := r.IntN(len(b))
		switch r.IntN(5) {
		case 0:
			b = b[:i]
		case 1:
			copy(b[i:], oneOf(r, "\xff\xff\xff\xff", "\x7f\xff\xff\xff", "\x00\x00\x00\x00", "\r\n"))
		case 2:
			b = slices.Insert(b, i, []byte(oneOf(r, edgeNumbers...))...)
		default:
			b[i] = byte(r.Uint32())
		}
	}
	return b
}

func toJSON(v any) string {
	b, _ := json.Marshal(v)
	return string(b)
}

// value returns something that mostly fits the schema of a member or parameter.
func (c *corpus) value(r *rand.Rand, name string, of any, depth int) any {
	schema := c.at(of)
	if depth > 6 || r.IntN(30) == 0 {
		return edgeValue(r)
	}
	if examples, ok := schema["examples"].([]any); ok && r.IntN(2) == 0 {
		if text := mutateText(r, toJSON(oneOf(r, examples...))); json.Valid([]byte(text)) {
			return json.RawMessage(text)
		}
	}
	if choices, ok := schema["enum"].([]any); ok {
		return oneOf(r, choices...)
	}
	if members := c.at(schema, "properties"); members != nil {
		required, _ := schema["required"].([]any)
		out := object{}
		for _, name := range slices.Sorted(maps.Keys(members)) {
			if slices.Contains(required, any(name)) || r.IntN(4) == 0 {
				out[name] = c.value(r, name, members[name], depth+1)
			}
		}
		return out
	}
	for _, keyword := range []string{"oneOf", "anyOf", "allOf"} {
		if choices, ok := schema[keyword].([]any); ok {
			return c.value(r, name, oneOf(r, choices...), depth+1)
		}
	}
	switch fmt.Sprint(schema["type"]) {
	case "array":
		out := make([]any, r.IntN(4))
		for i := range out {
			out[i] = c.value(r, name, schema["items"], depth+1)
		}
		return out
	case "object":
		return object{oneOf(r, edgeTexts...): c.value(r, name, schema["additionalProperties"], depth+1)}
	case "integer", "number":
		return json.Number(oneOf(r, edgeNumbers...))
	case "boolean":
		return r.IntN(2) == 0
	}
	if name == "query" || name == "q" {
		return mutateText(r, c.queries...)
	}
	return oneOf(r, oneOf(r, fewNames, edgeTexts)...)
}

func edgeValue(r *rand.Rand) any {
	number := json.Number(oneOf(r, edgeNumbers...))
	return oneOf[any](r, nil, true, number, number, oneOf(r, edgeTexts...), []any{nil, number}, object{oneOf(r, edgeTexts...): number})
}

// edgeEvent returns an event that the documented queries find.
func edgeEvent(r *rand.Rand) string {
	properties := object{"products": []any{object{"price": edgeValue(r), "quantity": edgeValue(r), "name": edgeValue(r)}}, "variant": oneOf(r, "control", "b")}
	for _, name := range []string{"price", "category", "plan", "coupon", "mrr", oneOf(r, edgeTexts...)} {
		properties[name] = edgeValue(r)
	}
	return toJSON(object{
		"eventName":                       oneOf(r, "page_viewed", "search", "purchase", "signed_up", "refund", "experiment_viewed", "purchase_completed", "subscription_changed", "Order Completed"),
		oneOf(r, "userId", "anonymousId"): fmt.Sprint("u", r.IntN(50)),
		"timestamp":                       time.Now().Add(-time.Duration(r.IntN(1000)) * time.Hour),
		"properties":                      properties,
		"context":                         object{"device": edgeValue(r), "country": edgeValue(r), "campaign": edgeValue(r)},
	})
}

// expression returns SQL with arguments that its functions and operators do not expect.
func (c *corpus) expression(r *rand.Rand, depth int) string {
	if depth == 0 {
		return oneOf(r, oneOf(r, edgeNumbers...), oneOf(r, "0", "-1", "2000000000"), "'"+oneOf(r, edgeTexts...)+"'", oneOf(r, "'day'", "'abc'", "''"),
			oneOf(r, "null", "now()", "interval '0 day'", "array[]", "array[1]", "(select)", "(1, 2)", "true"))
	}
	args := make([]string, r.IntN(4))
	for i := range args {
		args[i] = c.expression(r, r.IntN(depth))
	}
	if len(args) == 2 && r.IntN(2) == 0 {
		return args[0] + oneOf(r, " / ", " % ", " - ", " || ", " ~ ", " -> ", " like ", " in ", " = any ", " at time zone ") + "(" + args[1] + ")"
	}
	return oneOf(r, c.functions...) + "(" + strings.Join(args, ", ") + ")" + oneOf(r, "", "", "", " over ()", " within group (order by 1)", "::date")
}

// request returns a request for any operation of the API.
func (c *corpus) request(r *rand.Rand) (method, path, body string) {
	o := oneOf(r, c.operations...)
	// Streams have no end, and other members would change the cluster that is compared afterwards.
	for strings.Contains(o.path, "/live/") || strings.Contains(o.path, "/sub/") || strings.HasPrefix(o.path, "/api/cluster/") {
		o = oneOf(r, c.operations...)
	}
	path = pathParameter.ReplaceAllLiteralString(o.path, url.PathEscape(oneOf(r, oneOf(r, fewNames, fewNames, edgeTexts)...)))
	arguments := url.Values{}
	parameters, _ := o.spec["parameters"].([]any)
	for _, p := range parameters {
		p := c.at(p)
		name := fmt.Sprint(p["name"])
		text := strings.Trim(toJSON(c.value(r, name, p["schema"], 0)), `"`)
		if p["in"] == "query" && (p["required"] == true || r.IntN(3) == 0) {
			arguments.Set(name, text)
		}
	}
	if schema := c.at(o.spec, "requestBody", "content", "application/json", "schema"); schema != nil {
		body = toJSON(c.value(r, "", schema, 0))
	} else if o.spec["requestBody"] != nil {
		body = mutateText(r, edgeEvent(r))
	}
	return o.method, path + "?" + arguments.Encode(), body
}
