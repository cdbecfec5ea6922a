package docs

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	link = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	span = regexp.MustCompile("`([^`\n]+)`")
	// source matches Go code, in which such a text is not a link.
	source = regexp.MustCompile("(?ms)^```go\n.*?^```$")
	// made are the files that a reader creates while following a page.
	made = []string{
		"cluster/n1/seal.key", "cluster/ca.pem", "cluster/old-ca.pem", "cluster/retired", "seal.key", "gossip.key", "body", "leasehold.hcl",
	}
)

// TestLinks: the targets of all links exist, including headings.
func TestLinks(t *testing.T) {
	seen := 0
	for _, d := range documents(t) {
		for _, m := range link.FindAllStringSubmatch(source.ReplaceAllString(d.text, ""), -1) {
			target, anchor, _ := strings.Cut(m[1], "#")
			if strings.Contains(target, "://") {
				continue
			}

			seen++
			file := filepath.Join(filepath.Dir(d.name), target)
			if target == "" {
				file = d.name
			}
			if _, err := os.Stat(filepath.Join(root, file)); err != nil {
				t.Errorf("%s links to %s, which is not there", d.name, m[1])
				continue
			}

			if anchor != "" && !slices.Contains(anchors(read(t, file)), anchor) {
				t.Errorf("%s links to %s, and %s has no such heading", d.name, m[1], file)
			}
		}
	}

	if seen < 5 {
		t.Errorf("%d links were found, want at least 5", seen)
	}
}

// anchors returns the anchors of a page's headings.
func anchors(text string) []string {
	var out []string
	for _, m := range regexp.MustCompile(`(?m)^#+ (.+)$`).FindAllStringSubmatch(text, -1) {
		name := strings.ReplaceAll(strings.ToLower(m[1]), " ", "-")
		out = append(out, regexp.MustCompile(`[^a-z0-9_-]`).ReplaceAllString(name, ""))
	}
	return out
}

// TestNamedFilesExist: every word in code style that looks like a file of the repository is one. The same holds for make targets
// and the verbs of the scripts.
func TestNamedFilesExist(t *testing.T) {
	top, bases := make(map[string]bool), make(map[string]bool)
	for _, file := range sourceFiles(t) {
		if dir, _, ok := strings.Cut(file, "/"); ok {
			top[dir] = true
		}
		bases[filepath.Base(file)] = true // a page may name a file without its directory
	}

	makefile, seen := read(t, "Makefile"), 0
	for _, d := range documents(t) {
		for _, m := range span.FindAllStringSubmatch(d.text, -1) {
			word := m[1]
			if target, ok := strings.CutPrefix(word, "make "); ok {
				seen++
				if !regexp.MustCompile(`(?m)^` + regexp.QuoteMeta(strings.Fields(target)[0]) + `:`).MatchString(makefile) {
					t.Errorf("%s says %q, and the Makefile has no such target", d.name, word)
				}
			}

			word, _, _ = strings.Cut(word, " ")
			if !namesFile(word, top) || slices.Contains(made, word) {
				continue
			}

			seen++
			if _, err := os.Stat(filepath.Join(root, word)); err == nil {
				continue
			}
			if _, err := os.Stat(filepath.Join(root, filepath.Dir(d.name), word)); err != nil && !bases[word] {
				t.Errorf("%s names %s, which is not there", d.name, word)
			}
		}
	}

	if seen < 5 {
		t.Errorf("%d names were found, want at least 5", seen)
	}
}

// namesFile reports whether a word looks like a file of the repository: it begins with one of its directories, or has one of its
// file extensions.
func namesFile(word string, top map[string]bool) bool {
	if !regexp.MustCompile(`^[\w.][\w./-]*$`).MatchString(word) {
		return false
	}
	if first, _, ok := strings.Cut(word, "/"); ok && top[first] {
		return true
	}
	return slices.Contains([]string{".go", ".md", ".sh", ".yml", ".proto", ".mod"}, filepath.Ext(word))
}
