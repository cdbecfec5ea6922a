package repository

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// TestGuaranteesHaveTheirKey: every number of a guarantee that the code cites has a row in docs/internals/guarantees.md, and every test
// that a row names exists.
func TestGuaranteesHaveTheirKey(t *testing.T) {
	page, err := os.ReadFile("docs/internals/guarantees.md")
	if err != nil {
		t.Fatal(err)
	}

	rows, tests := map[string]bool{}, map[string]bool{}
	for _, m := range regexp.MustCompile(`(?m)^\| ([SLT]\d+) \|`).FindAllSubmatch(page, -1) {
		rows[string(m[1])] = true
	}
	named := regexp.MustCompile("`((?:Test|Fuzz)\\w+)`").FindAllSubmatch(page, -1)
	if len(rows) < 60 {
		t.Fatalf("%d rows were found, want at least 60", len(rows))
	}
	if len(named) < len(rows) {
		t.Fatalf("%d tests were found, want at least one for each of the %d rows", len(named), len(rows))
	}

	function := regexp.MustCompile(`(?m)^func ((?:Test|Fuzz)\w+)\(`)
	inName := regexp.MustCompile(`^(?:Test|Fuzz)((?:[SLT]\d+_)+)`)
	cited := regexp.MustCompile(`\(((?:[SLT]\d+(?:, | and | to )?)+)\)`)
	number := regexp.MustCompile(`[SLT]\d+`)
	err = filepath.WalkDir(".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || !strings.HasSuffix(path, ".go") {
			return err
		}

		code, err := os.ReadFile(path)
		var cites []string
		for _, m := range function.FindAllStringSubmatch(string(code), -1) {
			tests[m[1]] = true
			cites = append(cites, inName.FindString(m[1]))
		}
		for _, m := range cited.FindAllStringSubmatch(string(code), -1) {
			cites = append(cites, m[1])
		}

		for _, n := range number.FindAllString(strings.Join(cites, " "), -1) {
			if !rows[n] {
				t.Errorf("%s cites %s, which docs/internals/guarantees.md does not explain", path, n)
			}
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}

	for _, m := range named {
		if !tests[string(m[1])] {
			t.Errorf("docs/internals/guarantees.md names %s, which is not there", m[1])
		}
	}
}
