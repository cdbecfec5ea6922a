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

// errorsPage explains every error text that users may see.
const errorsPage = "docs/reference/errors.md"

// errorRow is a row in a table of errors: the text, the HTTP status or a note that the node exits with it, and what to do.
var errorRow = regexp.MustCompile("(?m)^\\| `([^`\n]+)` \\|(.*)\\|$")

// formatVerb matches a verb of a format string. The page has an ellipsis in its place.
var formatVerb = regexp.MustCompile(`%(\[\d+\])?[#+]?[-0-9.]*[a-z]`)

// notForUsers are texts that users never see: they are only exchanged between nodes, or replaced by the caller.
var notForUsers = []string{
	"a call between nodes has the wrong length",
	"a newer leader has taken over",
	"no time was left to test the connection",
	"the lease changed meanwhile",
	"this node's disk is not fit to take over",
}

// notProduct are the directories whose texts users never see.
var notProduct = []string{"test", "scripts", "fake", "backendtest", "awstest", "lessortest", "clustertest", "simnet"}

// TestErrorsPage: each text on the page occurs in the code, and each fixed text of an error that the code declares by name is on
// the page.
func TestErrorsPage(t *testing.T) {
	rows := errorRow.FindAllStringSubmatch(read(t, errorsPage), -1)
	if len(rows) < 40 {
		t.Fatalf("the page has %d texts", len(rows))
	}
	literals, named := codeTexts(t)
	if len(named) < 30 {
		t.Fatalf("%d errors are declared by name, want more", len(named))
	}
	var shown []string
	for _, r := range rows {
		shown = append(shown, r[1])
		cells := strings.Split(r[2], "|")
		if len(cells) != 2 || slices.ContainsFunc(cells, func(c string) bool { return strings.TrimSpace(c) == "" }) {
			t.Errorf("%q has not a reason and a remedy: %q", r[1], r[2])
		}
		if !slices.ContainsFunc(literals, func(l string) bool { return strings.Contains(l, r[1]) }) {
			t.Errorf("the page explains %q, which the code does not say", r[1])
		}
	}
	for _, text := range named {
		if slices.Contains(notForUsers, text) {
			continue
		}
		if !slices.ContainsFunc(shown, func(s string) bool { return strings.Contains(text, s) }) {
			t.Errorf("the page does not explain %q", text)
		}
	}
}

// codeTexts reads the module's own code. literals are all its strings, and named are the texts of errors that are declared by
// name. Format verbs are replaced by an ellipsis.
func codeTexts(t *testing.T) (literals, named []string) {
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
		for _, decl := range file.Decls {
			if vars, ok := decl.(*ast.GenDecl); ok && vars.Tok == token.VAR {
				named = append(named, namedErrors(vars)...)
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return literals, named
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

// namedErrors returns the texts of the errors in one variable declaration.
func namedErrors(vars *ast.GenDecl) []string {
	var out []string
	for _, spec := range vars.Specs {
		for _, value := range spec.(*ast.ValueSpec).Values {
			if call, ok := value.(*ast.CallExpr); ok && name(call.Fun) == "WithCode" {
				value = call.Fun.(*ast.SelectorExpr).X
			}
			if unary, ok := value.(*ast.UnaryExpr); ok {
				value = unary.X
			}
			switch e := value.(type) {
			case *ast.CompositeLit: // lease.Error{Code, Message} or statusError{status, text}
				if !strings.HasSuffix(name(e.Type), "rror") {
					continue
				}
				for _, elt := range e.Elts {
					if pair, ok := elt.(*ast.KeyValueExpr); ok {
						elt = pair.Value
					}
					if text, ok := constant(elt); ok && text != "" {
						out = append(out, text)
					}
				}
			case *ast.CallExpr: // lease.Errorf(code, text); errors.New is only used inside the code
				if name(e.Fun) == "Errorf" {
					for _, arg := range e.Args {
						if text, ok := constant(arg); ok {
							out = append(out, text)
						}
					}
				}
			}
		}
	}
	return out
}

// name returns the last part of a qualified name.
func name(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.Ident:
		return e.Name
	case *ast.SelectorExpr:
		return e.Sel.Name
	}
	return ""
}
