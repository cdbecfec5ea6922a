package all_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend/all"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
)

// mayNameEngines are the engines themselves, the server's clients and the tests' tools.
var mayNameEngines = []string{
	"backend", "client", "cmd/leasehold/cli", "cmd/leasehold/importer", "examples",
	"lessor/lessortest", "scripts", "test", ".git",
}

// commonWords are types of mounts that also mean other things. They count only where they are compared or given as a Type.
var commonWords = []string{"lease", "cert"}

// The server learns everything about an engine from its Spec, so that a new engine changes nothing there.
func TestNothingAboveBackendNamesAnEngine(t *testing.T) {
	names := make(map[string]bool)
	for _, b := range all.List(dialtest.InMemory()) {
		names[reflect.TypeOf(b).Elem().PkgPath()] = true
		engine := b.Spec()
		if engine.Type == lease.LockType {
			continue // its rules are those of the state machine, which cannot ask a Spec
		}
		for _, s := range append(engine.Variants, engine) {
			for _, name := range append(s.Aliases, s.Type) {
				names[name] = true
			}
		}
	}

	root, files, read := os.DirFS("../.."), token.NewFileSet(), 0
	err := fs.WalkDir(root, ".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && slices.Contains(mayNameEngines, name):
			return fs.SkipDir
		case path.Ext(name) != ".go" || strings.HasSuffix(name, "_test.go"):
			return nil
		}

		file, err := parser.ParseFile(files, "../../"+name, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		read++

		ast.PreorderStack(file, nil, func(n ast.Node, above []ast.Node) bool {
			if lit, ok := n.(*ast.BasicLit); ok {
				text, _ := strconv.Unquote(lit.Value)
				if names[text] && (!slices.Contains(commonWords, text) || usesAsType(above[len(above)-1])) {
					t.Errorf("%s names the engine %s: declare what is needed in backend.Spec", files.Position(n.Pos()), text)
				}
			}
			return true
		})
		return nil
	})
	if err != nil {
		t.Fatalf("after %d files: %v", read, err)
	}
	if read < 100 {
		t.Fatalf("read %d files, want at least 100", read)
	}
}

func usesAsType(n ast.Node) bool {
	switch n := n.(type) {
	case *ast.BinaryExpr:
		return n.Op == token.EQL || n.Op == token.NEQ
	case *ast.KeyValueExpr:
		key, ok := n.Key.(*ast.Ident)
		return ok && key.Name == "Type"
	}
	_, isCase := n.(*ast.CaseClause)
	return isCase
}
