package archtest

import (
	"fmt"
	"go/parser"
	"go/token"
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"
)

// sourceFile is a Go file.
type sourceFile struct {
	path    string // relative to the module root, with slashes
	test    bool
	imports []string
}

// readTree reads all Go files of the module except those that the go command ignores.
func readTree(root fs.FS) ([]sourceFile, error) {
	var files []sourceFile
	err := fs.WalkDir(root, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		base := entry.Name()
		if name != "." && (base[0] == '.' || base[0] == '_' || base == "testdata" || base == "node_modules") {
			if entry.IsDir() {
				return fs.SkipDir
			}
			return nil
		}
		if entry.IsDir() {
			if _, err := fs.Stat(root, path.Join(name, "go.mod")); err == nil && name != "." {
				return fs.SkipDir
			}
			return nil
		}
		if path.Ext(name) != ".go" {
			return nil
		}
		text, err := fs.ReadFile(root, name)
		if err != nil {
			return err
		}
		file, err := readFile(name, text)
		files = append(files, file)
		return err
	})
	return files, err
}

func readFile(name string, text []byte) (sourceFile, error) {
	parsed, err := parser.ParseFile(token.NewFileSet(), name, text, parser.ImportsOnly)
	if err != nil {
		return sourceFile{}, err
	}
	file := sourceFile{
		path: name,
		test: strings.HasSuffix(name, "_test.go"),
	}
	for _, spec := range parsed.Imports {
		imported, err := strconv.Unquote(spec.Path.Value)
		if err != nil {
			return sourceFile{}, fmt.Errorf("%s: import %s: %w", name, spec.Path.Value, err)
		}
		file.imports = append(file.imports, imported)
	}
	return file, nil
}

// layer returns the top directory of an imported package of the module, "" for other packages.
func layer(module, imported string) string {
	rest, ok := strings.CutPrefix(imported, module+"/")
	if !ok {
		return ""
	}
	top, _, _ := strings.Cut(rest, "/")
	return top
}

// below lists the layers that each layer may import, besides itself and forAll.
var below = map[string][]string{
	"tools":    {"server", "cluster", "engine", "segment", "index", "bench", "sdk"},
	"server":   {"cluster", "engine", "segment", "index"},
	"cluster":  {"engine", "segment", "index"},
	"engine":   {"segment", "index"},
	"segment":  {"index"},
	"index":    {},
	"bench":    {}, // only uses public interfaces
	"internal": {},
	"sdk":      {}, // only the file of the web SDK; sdk/go is a separate module
}

// forAll are layers that every layer may import.
var forAll = []string{"internal"}

// layerOffences lists the imports that violate the layers.
func layerOffences(module string, files []sourceFile) (offences []string) {
	for _, f := range files {
		from, _, nested := strings.Cut(f.path, "/")
		allowed, known := below[from]
		if !nested || !known {
			offences = append(offences, fmt.Sprintf("%s: the top directory must be one of %s", f.path,
				strings.Join(layers(), ", ")))
			continue
		}
		for _, imported := range f.imports {
			to := layer(module, imported)
			if imported == module {
				to = "the root"
			}
			if to == "" || to == from || slices.Contains(forAll, to) || slices.Contains(allowed, to) {
				continue
			}
			offences = append(offences, fmt.Sprintf("%s: %s must not import %s (%s)", f.path, from, imported, to))
		}
	}
	return offences
}

func layers() (names []string) {
	for name := range below {
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}

// testCode are packages that only tests may import, and that may import each other.
var testCode = []string{"internal/testenv", "engine/query/oracle", "engine/query/querytest", "engine/objstore/objstoretest", "server/core/docstore/docstoretest", "server/delivery/kafka/kafkatest", "server/ingestion/collect/collecttest", "tools/trials"}

func testOnly(dir string) bool {
	return slices.ContainsFunc(testCode, func(t string) bool { return dir == t || strings.HasPrefix(dir, t+"/") })
}

// testCodeOffences lists the files that import test code but aren't tests.
func testCodeOffences(module string, files []sourceFile) (offences []string) {
	for _, f := range files {
		if f.test || testOnly(path.Dir(f.path)) {
			continue
		}
		for _, path := range f.imports {
			if dir, ok := strings.CutPrefix(path, module+"/"); ok && testOnly(dir) {
				offences = append(offences, fmt.Sprintf("%s: only tests may import %s", f.path, path))
			}
		}
	}
	slices.Sort(offences)
	return offences
}
