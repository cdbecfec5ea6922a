package docs

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// quoted matches a heading in quotation marks, which may be escaped.
const quoted = `\\?["“]([A-Z][^"”\\\n]*)\\?["”]`

// reference matches a path below the manual's directory, with the section that it may name: PATH#anchor, "Heading" in PATH, or
// PATH, "Heading". It does not match the end of a longer path or of a URL.
var reference = regexp.MustCompile(`(?:` + quoted + ` in(?: the manual )?)?(?:^|[^\w/.-])(?:\.{0,2}/)*` +
	`(docs/[\w./-]*\w)(?:#([\w-]+)|, ` + quoted + `)?`)

// brokenReferences returns the files and sections of the manual that a text names and that do not exist, and how many it names in all.
func brokenReferences(t *testing.T, text string) (broken []string, total int) {
	t.Helper()
	for line := range strings.Lines(text) {
		if !strings.Contains(line, "docs/") { // much faster than the pattern
			continue
		}
		for _, m := range reference.FindAllStringSubmatch(line, -1) {
			total++
			file, anchor := m[2], m[3]
			if heading := m[1] + m[4]; heading != "" {
				anchor = anchors("# " + heading)[0]
			}
			if _, err := os.Stat(filepath.Join(root, file)); err != nil {
				broken = append(broken, file)
			} else if anchor != "" && !slices.Contains(anchors(read(t, file)), anchor) {
				broken = append(broken, file+"#"+anchor)
			}
		}
	}
	return broken, total
}

// TestReferencesToTheManual: the pages and sections that code, messages, alerts, scripts and packaging name exist.
func TestReferencesToTheManual(t *testing.T) {
	seen := 0
	for _, file := range sourceFiles(t) {
		broken, total := brokenReferences(t, read(t, file))
		seen += total
		for _, name := range broken {
			t.Errorf("%s names %s, which is not there", file, name)
		}
	}
	if seen < 100 {
		t.Errorf("%d references were found, want at least 100", seen)
	}
}

func TestABrokenReferenceIsFound(t *testing.T) {
	for text, want := range map[string]int{
		`see DIR/README.md.`:                      0,
		`see DIR/README.md#guides`:                0,
		`see "Reference" in DIR/README.md`:        0,
		`https://example.com/DIR/gone.md`:         0,
		`see DIR/gone.md.`:                        1,
		`"../../DIR/gone.json"`:                   1,
		`see DIR/README.md#gone`:                  1,
		`"see \"Is gone\" in DIR/README.md"`:      1,
		`see DIR/README.md, "Is gone".`:           1,
		`“Is gone” in the manual (DIR/README.md)`: 1,
	} {
		// The placeholder keeps TestReferencesToTheManual from reporting this file.
		if got, _ := brokenReferences(t, strings.ReplaceAll(text, "DIR", "docs")); len(got) != want {
			t.Errorf("%s: got %q, want %d broken references", text, got, want)
		}
	}
}

// TestEveryPageIsReachable: links lead from the manual's index to each of its pages, without leaving the manual.
func TestEveryPageIsReachable(t *testing.T) {
	const index = "docs/README.md"
	unreached := make(map[string]string)
	for _, d := range documents(t) {
		if strings.HasPrefix(d.name, "docs/") {
			unreached[d.name] = d.text
		}
	}
	for queue := []string{index}; len(queue) > 0; queue = queue[1:] {
		page := queue[0]
		for _, m := range link.FindAllStringSubmatch(unreached[page], -1) {
			target, _, _ := strings.Cut(m[1], "#")
			queue = append(queue, filepath.Join(filepath.Dir(page), target))
		}
		delete(unreached, page)
	}
	for page := range unreached {
		t.Errorf("no links lead from %s to %s", index, page)
	}
}
