package leasehold

import (
	"go/parser"
	"go/token"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

// TestImportingTheClientAddsNoOtherModule follows the imports that "go mod tidy" follows in a program that uses the client: those of
// all files, whatever their build tags, and those of the tests of every package that the program is built from.
func TestImportingTheClientAddsNoOtherModule(t *testing.T) {
	type visit struct {
		dir       string
		withTests bool
	}
	seen := map[visit]bool{}
	var follow func(v visit, chain string)
	follow = func(v visit, chain string) {
		if seen[v] {
			return
		}
		seen[v] = true
		files, err := filepath.Glob(filepath.Join(v.dir, "*.go"))
		if err != nil || len(files) == 0 {
			t.Fatalf("%sno Go files in %s: %v", chain, v.dir, err)
		}
		for _, file := range files {
			isTest := strings.HasSuffix(file, "_test.go")
			if isTest && !v.withTests {
				continue
			}
			for _, imported := range importsOf(t, file) {
				first, _, _ := strings.Cut(imported, "/")
				if dir, own := strings.CutPrefix(imported, module); own {
					follow(visit{dir: dir, withTests: v.withTests && !isTest}, chain+file+" -> ")
				} else if strings.Contains(first, ".") {
					t.Errorf("%s%s imports %s; tests that need the server belong in client/withserver", chain, file, imported)
				}
			}
		}
	}
	follow(visit{dir: "client", withTests: true}, "")
}

func importsOf(t *testing.T, file string) []string {
	t.Helper()
	parsed, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.ImportsOnly)
	if err != nil {
		t.Fatal(err)
	}
	var paths []string
	for _, spec := range parsed.Imports {
		path, err := strconv.Unquote(spec.Path.Value)
		if err != nil {
			t.Fatal(err)
		}
		paths = append(paths, path)
	}
	return paths
}
