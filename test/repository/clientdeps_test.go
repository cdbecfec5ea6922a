package repository

import (
	"encoding/json"
	"go/parser"
	"go/token"
	"os/exec"
	"path/filepath"
	"slices"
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

// lightTestModules are the modules that the main module requires only for the tests of its own packages and for its examples.
var lightTestModules = []string{
	"github.com/anishathalye/porcupine",
	"github.com/getkin/kin-openapi",
	"github.com/hashicorp/vault/api",
	"github.com/johannesboyne/gofakes3",
	"github.com/rabbitmq/amqp091-go",
	"github.com/rogpeppe/go-internal",
	"go.uber.org/goleak",
	"pgregory.net/rapid",
}

// Each requirement of go.mod is a minimum version for every program that imports the client and uses that module too.
func TestHeavyModulesOfTestsAreNotRequired(t *testing.T) {
	linked := strings.Fields(string(goOutput(t, "list", "-deps", "-f", "{{with .Module}}{{.Path}}{{end}}", "./cmd/leasehold")))
	var file struct {
		Require []struct {
			Path     string
			Indirect bool
		}
		Replace, Exclude []any
	}
	if err := json.Unmarshal(goOutput(t, "mod", "edit", "-json"), &file); err != nil || len(file.Require) == 0 {
		t.Fatalf("go.mod has %d requirements (%v), want some", len(file.Require), err)
	}
	for _, m := range file.Require {
		if !m.Indirect && !slices.Contains(linked, m.Path) && !slices.Contains(lightTestModules, m.Path) {
			t.Errorf("the binary does not use %s: move the tests that need it to the module test/interop", m.Path)
		}
	}
	if len(file.Replace)+len(file.Exclude) > 0 {
		t.Error(`go.mod replaces or excludes a module, so "go install" would refuse it`)
	}
}

func goOutput(t *testing.T, args ...string) []byte {
	t.Helper()
	out, err := exec.Command("go", args...).Output()
	if err != nil {
		t.Fatalf("go %s: %v", strings.Join(args, " "), err)
	}
	return out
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
