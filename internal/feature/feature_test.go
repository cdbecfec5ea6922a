package feature_test

import (
	"os"
	"regexp"
	"strconv"
	"testing"

	"github.com/leasehold/leasehold/internal/feature"
)

// TestTableDescribesEachLevel: the table has one section for each level up to Current, and each name is in that of its level.
func TestTableDescribesEachLevel(t *testing.T) {
	text, err := os.ReadFile("feature.go")
	if err != nil {
		t.Fatal(err)
	}
	sections := regexp.MustCompile(`(?m)^\t// Level \d+: `).Split(string(text), -1)
	if len(sections) != feature.Current+1 {
		t.Errorf("the table describes %d levels, want %d", len(sections)-1, feature.Current)
	}
	declared := regexp.MustCompile(`(?m)^\t(\w+) += (\d+)`)
	for level, section := range sections {
		for _, m := range declared.FindAllStringSubmatch(section, -1) {
			if m[2] != strconv.Itoa(level) {
				t.Errorf("%s has level %s, and is in the section of level %d", m[1], m[2], level)
			}
		}
	}
}
