package repository

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// unbracketedLines returns the lines of a Go file on which && stands inside || without brackets. src is as for parser.ParseFile.
func unbracketedLines(t *testing.T, name string, src any) []int {
	t.Helper()
	positions := token.NewFileSet()
	file, err := parser.ParseFile(positions, name, src, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	if ast.IsGenerated(file) {
		return nil
	}

	var lines []int
	for node := range ast.Preorder(file) {
		either, ok := node.(*ast.BinaryExpr)
		if !ok || either.Op != token.LOR {
			continue
		}
		for _, side := range []ast.Expr{either.X, either.Y} {
			if both, ok := side.(*ast.BinaryExpr); ok && both.Op == token.LAND {
				lines = append(lines, positions.Position(both.Pos()).Line)
			}
		}
	}
	return lines
}

// Neither gofmt, vet nor staticcheck checks this.
func TestMixedConditionsHaveBrackets(t *testing.T) {
	files := 0
	err := filepath.WalkDir(".", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") {
			return err
		}

		files++
		for _, line := range unbracketedLines(t, path, nil) {
			t.Errorf("%s:%d mixes && and ||: add brackets, or give the parts names", path, line)
		}
		return nil
	})
	if err != nil || files < 100 {
		t.Errorf("got %d Go files and the error %v, want at least 100 and none", files, err)
	}
}

func TestAMixedConditionWithoutBracketsIsFound(t *testing.T) {
	const src = `package p
var _ = a || b && c
var _ = a || (b && c)
var _ = (a || b) && c
var _ = f(a && b || c)
`
	if got, want := unbracketedLines(t, "p.go", src), []int{2, 5}; !slices.Equal(got, want) {
		t.Errorf("got the lines %v, want %v", got, want)
	}
}
