package docs

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// root is the root directory of the repository.
const root = "../.."

// document is a page of the repository.
type document struct {
	name string // path from the root directory
	text string
}

// documents reads the pages in the root directory and everything below docs/.
func documents(t *testing.T) []document {
	t.Helper()
	names := []string{"README.md", "CHANGELOG.md", "CONTRIBUTING.md", "SECURITY.md"}
	err := filepath.WalkDir(filepath.Join(root, "docs"), func(path string, d os.DirEntry, err error) error {
		if err == nil && strings.HasSuffix(path, ".md") {
			name, relErr := filepath.Rel(root, path)
			names, err = append(names, name), relErr
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}

	var list []document
	for _, name := range names {
		list = append(list, document{name, read(t, name)})
	}
	if len(list) < 6 {
		t.Fatalf("%d documents, want at least 6", len(list))
	}
	return list
}

func read(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root, name))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// block is a fenced block in a document.
type block struct {
	line   int
	kind   string // the word after the fence
	above  string // the line before the fence
	text   string
	output string // the text of the next block, if that is marked output: what the reader will see
}

// fence matches the first or the last line of a block. Blocks in list items are indented.
var fence = regexp.MustCompile("(?m)^( *)```([a-z]*)$")

func (d document) allBlocks(t *testing.T) []block {
	t.Helper()
	var out []block
	marks := fence.FindAllStringSubmatchIndex(d.text, -1)
	if len(marks)%2 != 0 {
		t.Fatalf("%s: a block has no end", d.name)
	}
	for i := 0; i < len(marks); i += 2 {
		indent, kind := d.text[marks[i][2]:marks[i][3]], d.text[marks[i][4]:marks[i][5]]
		body := strings.ReplaceAll("\n"+d.text[marks[i][1]+1:marks[i+1][0]], "\n"+indent, "\n")[1:]
		before := strings.Split("\n"+d.text[:marks[i][0]], "\n")
		if kind == "output" && len(out) > 0 {
			out[len(out)-1].output = body
		}
		out = append(out, block{line: len(before) - 1, kind: kind, above: strings.TrimSpace(before[len(before)-2]), text: body})
	}
	return out
}

// notSource are the entries of the root directory that git and the make targets write. No test may depend on what they hold.
var notSource = []string{".git", "bin", "dist", ".cluster", ".compose"}

// sourceFiles returns the paths of the repository's files, from its root directory.
func sourceFiles(t *testing.T) (files []string) {
	t.Helper()
	err := fs.WalkDir(os.DirFS(root), ".", func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case !d.IsDir():
			files = append(files, path)
		case slices.Contains(notSource, path):
			return fs.SkipDir
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}
