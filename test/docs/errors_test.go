package docs

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// errorsPage explains the error texts that need more than they say themselves.
const errorsPage = "docs/reference/errors.md"

// errorRow is a row in a table of errors: a message with its cause and what to do, or a code with its status and meaning.
var errorRow = regexp.MustCompile("(?m)^\\| `([^`\n]+)` \\|(.*)\\|$")

// formatVerb matches a verb of a format string. The page has an ellipsis in its place.
var formatVerb = regexp.MustCompile(`%(\[\d+\])?[#+]?[-0-9.]*[a-z]`)

// notProduct are the directories whose texts users never see.
var notProduct = []string{"test", "scripts", "fake", "backendtest", "awstest", "lessortest", "clustertest", "simnet"}

// TestErrorsPage: each text on the page occurs in the code.
func TestErrorsPage(t *testing.T) {
	rows := errorRow.FindAllStringSubmatch(read(t, errorsPage), -1)
	if len(rows) < 40 {
		t.Fatalf("the page has %d texts", len(rows))
	}

	literals := codeTexts(t)
	for _, r := range rows {
		cells := strings.Split(r[2], "|")
		if len(cells) != 2 {
			t.Errorf("%q has %d cells, want a reason and a remedy: %q", r[1], len(cells), r[2])
		} else if slices.ContainsFunc(cells, func(c string) bool { return strings.TrimSpace(c) == "" }) {
			t.Errorf("%q has an empty cell, want a reason and a remedy: %q", r[1], r[2])
		}
		if !slices.ContainsFunc(literals, func(l string) bool { return strings.Contains(l, r[1]) }) {
			t.Errorf("the page explains %q, which the code does not say", r[1])
		}
	}
}

// codeTexts returns all strings of the module's own code. Format verbs are replaced by an ellipsis.
func codeTexts(t *testing.T) (literals []string) {
	t.Helper()
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() && slices.Contains(slices.Concat(notSource, notProduct), d.Name()) {
			return filepath.SkipDir
		}
		if !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") || strings.HasSuffix(path, ".pb.go") {
			return nil
		}

		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		ast.Inspect(file, func(n ast.Node) bool {
			if text, ok := constant(n); ok {
				literals = append(literals, text)
				return false
			}
			return true
		})
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return literals
}

// constant returns the value of a string literal, or of several that are joined by a plus.
func constant(n ast.Node) (string, bool) {
	switch e := n.(type) {
	case *ast.BasicLit:
		if e.Kind != token.STRING {
			return "", false
		}
		text, err := strconv.Unquote(e.Value)
		return formatVerb.ReplaceAllString(text, "…"), err == nil
	case *ast.BinaryExpr:
		left, ok := constant(e.X)
		if !ok || e.Op != token.ADD {
			return "", false
		}
		right, ok := constant(e.Y)
		return left + right, ok
	}
	return "", false
}
