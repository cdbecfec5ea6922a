package repository

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"slices"
	"strings"
	"testing"
)

// relativeKeys are the attributes of log lines whose values mean something only within a namespace.
var relativeKeys = []string{"mount", "mount_id", "lease_id", "first_lease_id", "policy"}

// logMethods take the attributes of a log line.
var logMethods = []string{
	"Debug", "Info", "Warn", "Error", "DebugContext", "InfoContext", "WarnContext", "ErrorContext", "Log", "LogAttrs", "With",
}

// TestLogLinesNameTheNamespace guards against a line that sends an operator to another team's mount of the same name.
func TestLogLinesNameTheNamespace(t *testing.T) {
	// In these packages, a path is one of the API. In the others, it is that of a file.
	withPaths := append([]string{"path"}, relativeKeys...)
	keysByDir := map[string][]string{
		"backend": withPaths, "expiration": withPaths, "fsm": withPaths, "httpapi": withPaths, "lessor": withPaths,
		"cluster": relativeKeys, "internal": relativeKeys, "server": relativeKeys,
	}

	for dir, keys := range keysByDir {
		err := fs.WalkDir(os.DirFS("."), dir, func(name string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") {
				return err
			}
			for _, found := range linesWithoutNamespace(t, name, nil, keys) {
				t.Errorf(`%s is logged without "namespace": add it, or use mountname.Name.LogAttr`, found)
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

func TestLinesWithoutANamespaceAreFound(t *testing.T) {
	const source = `package p
func f() {
	log.Warn("failed", "mount", m.Path)
	log.Info("revoked", append(attrs, "lease_id", id)...)
	attrs = []any{"mount", m.Path}
	log.LogAttrs(ctx, level, "failed", slog.String("mount", m.Path))
	log.Warn("fine", "mount", m.Path, "namespace", ns)
	log.Warn("fine", name.LogAttr(), "lease_id", id)
}`
	want := []string{`p.go:3: "mount"`, `p.go:4: "lease_id"`, `p.go:5: "mount"`, `p.go:6: "mount"`}
	if got := linesWithoutNamespace(t, "p.go", source, relativeKeys); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// linesWithoutNamespace lists the log calls and lists of attributes in a file that have one of the keys, but no namespace. If source is
// nil, the file is read.
func linesWithoutNamespace(t *testing.T, name string, source any, keys []string) (found []string) {
	t.Helper()
	files := token.NewFileSet()
	file, err := parser.ParseFile(files, name, source, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}

	ast.Inspect(file, func(node ast.Node) bool {
		if !takesAttributes(node) {
			return true
		}

		words := wordsIn(node)
		if slices.Contains(words, "namespace") || slices.Contains(words, "LogAttr") {
			return false
		}
		for _, key := range keys {
			if slices.Contains(words, key) {
				found = append(found, fmt.Sprintf("%s:%d: %q", name, files.Position(node.Pos()).Line, key))
			}
		}
		return false
	})
	return found
}

// takesAttributes reports whether a node is the call of a logger, or a literal of the type []any.
func takesAttributes(node ast.Node) bool {
	switch node := node.(type) {
	case *ast.CallExpr:
		method, ok := node.Fun.(*ast.SelectorExpr)
		return ok && slices.Contains(logMethods, method.Sel.Name)
	case *ast.CompositeLit:
		list, ok := node.Type.(*ast.ArrayType)
		return ok && fmt.Sprint(list.Elt) == "any"
	}
	return false
}

// wordsIn returns the values of the literals below a node, and the names of the methods that it calls.
func wordsIn(node ast.Node) (words []string) {
	ast.Inspect(node, func(node ast.Node) bool {
		switch node := node.(type) {
		case *ast.BasicLit:
			words = append(words, strings.Trim(node.Value, "\"`"))
		case *ast.CallExpr:
			if method, ok := node.Fun.(*ast.SelectorExpr); ok {
				words = append(words, method.Sel.Name)
			}
		}
		return true
	})
	return words
}
