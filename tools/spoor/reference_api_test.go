package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"spoor/server/core/api"
)

// apiSections orders the paths of the API; the longest matching prefix counts.
var apiSections = []struct {
	title    string
	prefixes []string
}{
	{"Send events", []string{"/api/events", "/api/identify", "/api/alias", "/s."}},
	{"Query", []string{"/api/query", "/api/sql", "/api/queries", "/api/analytics", "/api/catalog", "/api/boards", "/api/annotations", "/api/shared", "/shared", "/api/events/export", "/api/live"}},
	{"Alerts, reports and metrics", []string{"/api/alerts", "/api/channels", "/api/reports", "/unsubscribe", "/api/metrics", "/api/live/metrics", "/metrics/business"}},
	{"Destinations", []string{"/api/destinations"}},
	{"Users and deletion", []string{"/api/privacy", "/api/users", "/api/erasures", "/api/retention"}},
	{"Schemas and data quality", []string{"/api/schemas", "/api/policy", "/api/dlq", "/api/quality"}},
	{"Imports, archive, exports and jobs", []string{"/api/imports", "/api/raw", "/iceberg", "/api/exports", "/api/jobs"}},
	{"Keys, sources and sessions", []string{"/api/keys", "/api/sources", "/api/session"}},
	{"Members and projects", []string{"/api/members", "/api/projects", "/api/roles", "/api/invitations", "/api/account"}},
	{"Cluster and administration", []string{"/api/cluster", "/api/admin", "/api/audit"}},
	{"Monitoring", []string{"/metrics", "/healthz", "/readyz"}},
	{"Other", []string{"/"}},
}

func sectionOf(path string) int {
	best := 0
	longest := 0
	for i, section := range apiSections {
		for _, prefix := range section.prefixes {
			if strings.HasPrefix(path, prefix) && len(prefix) > longest {
				best = i
				longest = len(prefix)
			}
		}
	}
	return best
}

const apiIntro = `# HTTP API

The server describes this API itself, as OpenAPI 3.1: ` + "`curl http://127.0.0.1:7480/openapi.yaml`" + `.

Send a key as ` + "`Authorization: Bearer KEY`" + `. Errors have the form ` + "`{\"error\":{\"code\":\"...\",\"message\":\"...\"}}`" + `; see [error codes](errors.md).
Endpoints for the SDKs of other products are on [their own page](../guides/compatibility.md).

`

func apiReference(t *testing.T) string {
	t.Helper()
	var document yaml.Node
	require.NoError(t, yaml.Unmarshal(api.YAML, &document))
	d := &apiDocument{root: document.Content[0]}
	sections := make([]strings.Builder, len(apiSections))
	for _, path := range membersOf(d.find(d.root, "paths")) {
		if strings.HasPrefix(path.key, "/ui/") {
			continue // files of the dashboard
		}
		d.writePath(&sections[sectionOf(path.key)], path.key, path.value)
	}
	var out strings.Builder
	out.WriteString(apiIntro)
	for i := range sections {
		fmt.Fprintf(&out, "## %s\n\n%s", apiSections[i].title, sections[i].String())
	}
	out.WriteString("## Objects\n\n")
	for _, schema := range membersOf(d.find(d.root, "components", "schemas")) {
		fmt.Fprintf(&out, "### %s\n\n%s", schema.key, d.describe(schema.value))
	}
	return out.String()
}

// apiDocument reads an OpenAPI document in the order in which it was written.
type apiDocument struct{ root *yaml.Node }

type yamlMember struct {
	key   string
	value *yaml.Node
}

func resolve(n *yaml.Node) *yaml.Node {
	for n != nil && n.Kind == yaml.AliasNode {
		n = n.Alias
	}
	return n
}

// members lists the members of an object, those of merged objects (<<) included.
func membersOf(n *yaml.Node) []yamlMember {
	n = resolve(n)
	if n == nil || n.Kind != yaml.MappingNode {
		return nil
	}
	var list []yamlMember
	for i := 0; i < len(n.Content); i += 2 {
		if n.Content[i].Value == "<<" {
			list = append(list, membersOf(n.Content[i+1])...)
			continue
		}
		m := yamlMember{n.Content[i].Value, resolve(n.Content[i+1])}
		if at := slices.IndexFunc(list, func(other yamlMember) bool { return other.key == m.key }); at >= 0 {
			list[at] = m
			continue
		}
		list = append(list, m)
	}
	return list
}

func (d *apiDocument) find(n *yaml.Node, path ...string) *yaml.Node {
	for _, key := range path {
		at := slices.IndexFunc(membersOf(n), func(m yamlMember) bool { return m.key == key })
		if at < 0 {
			return nil
		}
		n = d.follow(membersOf(n)[at].value)
	}
	return n
}

// follow replaces a reference to a parameter or a response by what it names. References to schemas stay: they become links.
func (d *apiDocument) follow(n *yaml.Node) *yaml.Node {
	for _, m := range membersOf(n) {
		if m.key == "$ref" && !strings.HasPrefix(m.value.Value, "#/components/schemas/") {
			return d.find(d.root, strings.Split(strings.TrimPrefix(m.value.Value, "#/"), "/")...)
		}
	}
	return n
}

func (d *apiDocument) text(n *yaml.Node, path ...string) string {
	if found := d.find(n, path...); found != nil {
		return strings.TrimSpace(found.Value)
	}
	return ""
}

func (d *apiDocument) writePath(out *strings.Builder, path string, operations *yaml.Node) {
	for _, operation := range membersOf(operations) {
		if operation.key == "parameters" || operation.key == "options" {
			continue
		}
		fmt.Fprintf(out, "### %s %s\n\n%s.", strings.ToUpper(operation.key), path, strings.TrimSuffix(d.text(operation.value, "summary"), "."))
		if description := d.text(operation.value, "description"); description != "" {
			out.WriteString(" " + strings.Join(strings.Fields(description), " "))
		}
		out.WriteString("\n\n")
		var rows [][]string
		for _, list := range []*yaml.Node{d.find(operations, "parameters"), d.find(operation.value, "parameters")} {
			if list == nil {
				continue
			}
			for _, p := range list.Content {
				p = d.follow(resolve(p))
				rows = append(rows, []string{"`" + d.text(p, "name") + "`", d.text(p, "in"), d.typeOf(d.find(p, "schema")), cell(d.text(p, "description"))})
			}
		}
		out.WriteString(markdownTable([]string{"Parameter", "In", "Type", "Description"}, rows))
		d.writeContent(out, "Body", d.find(operation.value, "requestBody"))
		d.writeContent(out, "Returns", d.find(operation.value, "responses", "200"))
	}
}

// writeContent writes the type of a body, and the members of an object that has no name of its own.
func (d *apiDocument) writeContent(out *strings.Builder, title string, body *yaml.Node) {
	var types []string
	var fields string
	for _, content := range membersOf(d.find(body, "content")) {
		schema := d.find(content.value, "schema")
		name := "`" + content.key + "`"
		if schema != nil && d.find(schema, "properties") == nil {
			name = d.typeOf(schema) + " as " + name
		}
		types = append(types, name)
		fields += d.fields(schema)
	}
	if len(types) > 0 {
		fmt.Fprintf(out, "%s: %s\n\n%s", title, strings.Join(types, ", or "), fields)
	}
}

// describe renders a schema that has a name.
func (d *apiDocument) describe(schema *yaml.Node) string {
	text := strings.Join(strings.Fields(d.text(schema, "description")), " ")
	fields := d.fields(schema)
	if fields == "" {
		text = strings.TrimSpace("Type: " + d.typeOf(schema) + ". " + text)
	}
	if text != "" {
		text += "\n\n"
	}
	return text + fields
}

func (d *apiDocument) fields(schema *yaml.Node) string {
	required := map[string]bool{}
	if list := d.find(schema, "required"); list != nil {
		for _, name := range list.Content {
			required[name.Value] = true
		}
	}
	var rows [][]string
	for _, property := range membersOf(d.find(schema, "properties")) {
		help := cell(d.text(property.value, "description"))
		if required[property.key] {
			help = strings.TrimSpace("Required. " + help)
		}
		rows = append(rows, []string{"`" + property.key + "`", d.typeOf(property.value), help})
	}
	return markdownTable([]string{"Field", "Type", "Description"}, rows)
}

func (d *apiDocument) typeOf(schema *yaml.Node) string {
	if schema == nil {
		return "any"
	}
	if ref := d.text(schema, "$ref"); ref != "" {
		name := ref[strings.LastIndexByte(ref, '/')+1:]
		return fmt.Sprintf("[%s](#%s)", name, strings.ToLower(name))
	}
	if constant := d.text(schema, "const"); constant != "" {
		return "`" + constant + "`"
	}
	for _, choice := range []string{"enum", "oneOf", "anyOf", "allOf"} {
		list := d.find(schema, choice)
		if list == nil || d.find(schema, "properties") != nil {
			continue
		}
		var options []string
		for _, option := range list.Content {
			switch option = resolve(option); {
			case choice != "enum":
				options = append(options, d.typeOf(option))
			case option.Value != "":
				options = append(options, "`"+option.Value+"`")
			}
		}
		return strings.Join(options, " or ")
	}
	kind := d.find(schema, "type")
	switch {
	case kind == nil:
		return "any"
	case kind.Kind == yaml.SequenceNode:
		var kinds []string
		for _, k := range kind.Content {
			kinds = append(kinds, k.Value)
		}
		return strings.Join(kinds, " or ")
	case kind.Value == "array":
		return "array of " + d.typeOf(d.find(schema, "items"))
	}
	if properties := membersOf(d.find(schema, "properties")); len(properties) > 0 {
		names := make([]string, len(properties))
		for i, property := range properties {
			names[i] = property.key
		}
		return "object {" + strings.Join(names, ", ") + "}"
	}
	return kind.Value
}

// documentedIn returns the names in the first column of the tables of a page in docs/reference.
func documentedIn(t *testing.T, page string) map[string]bool {
	content, err := os.ReadFile(filepath.Join("..", "..", "docs", "reference", page))
	require.NoError(t, err)
	documented := map[string]bool{}
	for _, row := range regexp.MustCompile("(?m)^\\| `(\\w+)").FindAllStringSubmatch(string(content), -1) {
		require.False(t, documented[row[1]], "%s is documented twice", row[1])
		documented[row[1]] = true
	}
	return documented
}

func TestEveryMetricIsDocumented(t *testing.T) {
	documented := documentedIn(t, "metrics.md")
	name := regexp.MustCompile(`(?m)^spoor_[a-z]+(_[a-z]+)*`)
	notMetrics := []string{"spoor_session", "spoor_test", "spoor_events", "spoor_persons"} // a cookie, an event, views in Spark
	found := map[string]bool{}
	inspectSource(t, func(n ast.Node) {
		if text, ok := stringLiteral(n); ok {
			for _, m := range name.FindAllString(text, -1) {
				if !slices.Contains(notMetrics, m) {
					found[m] = true
				}
			}
		}
	})
	require.Equal(t, documented, found, "document each metric in docs/reference/metrics.md")
}

func TestEveryErrorCodeIsDocumented(t *testing.T) {
	documented := documentedIn(t, "errors.md")
	code := regexp.MustCompile(`^[a-z]+(_[a-z0-9]+)*$`)
	failing := regexp.MustCompile(`^(fail|Fail|failf|reject|Refuse|appendError)$`)
	internal := []string{"enough", "query_too_large"} // never sent to a client
	literals := map[string]bool{}
	check := func(n ast.Node) {
		if text, ok := stringLiteral(n); ok && code.MatchString(text) && !slices.Contains(internal, text) {
			require.True(t, documented[text], "document the error code %q in docs/reference/errors.md", text)
		}
	}
	inspectSource(t, func(n ast.Node) {
		switch n := n.(type) {
		case *ast.CallExpr:
			if failing.MatchString(calledName(n)) {
				for _, argument := range n.Args {
					check(argument)
				}
			}
		case *ast.KeyValueExpr:
			if key, ok := n.Key.(*ast.Ident); ok && key.Name == "Code" {
				check(n.Value)
			}
		case *ast.BasicLit:
			if text, ok := stringLiteral(n); ok {
				literals[text] = true
			}
		}
	})
	for text := range documented {
		require.True(t, literals[text], "the error code %q is documented, but the server does not send it", text)
	}
}

// inspectSource visits the program's own code in server and engine, without tests.
func inspectSource(t *testing.T, visit func(ast.Node)) {
	t.Helper()
	files := token.NewFileSet()
	for _, folder := range []string{"server", "engine"} {
		require.NoError(t, filepath.WalkDir(filepath.Join("..", "..", folder), func(path string, entry fs.DirEntry, err error) error {
			if err != nil {
				return err
			}
			if entry.IsDir() {
				if slices.Contains([]string{"testdata", "clienttest", "oracle"}, entry.Name()) {
					return filepath.SkipDir
				}
				return nil
			}
			if !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return nil
			}
			file, err := parser.ParseFile(files, path, nil, parser.SkipObjectResolution)
			if err != nil {
				return err
			}
			ast.Inspect(file, func(n ast.Node) bool {
				if n != nil {
					visit(n)
				}
				return true
			})
			return nil
		}))
	}
}

func stringLiteral(n ast.Node) (string, bool) {
	literal, ok := n.(*ast.BasicLit)
	if !ok || literal.Kind != token.STRING {
		return "", false
	}
	text, err := strconv.Unquote(literal.Value)
	return text, err == nil
}

func calledName(call *ast.CallExpr) string {
	switch f := call.Fun.(type) {
	case *ast.Ident:
		return f.Name
	case *ast.SelectorExpr:
		return f.Sel.Name
	}
	return ""
}
