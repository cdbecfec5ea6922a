package fsm

import (
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strconv"
	"testing"
)

// lastOfLevelOne is the highest type number of the commands of feature level 1.
const lastOfLevelOne = 56

// TestT30_EveryCommandHasItsLevel: every command added later has a level that this build understands, and some command or the
// stored data needs the level of the build.
func TestT30_EveryCommandHasItsLevel(t *testing.T) {
	highest := uint32(levelOfWarnings)
	for i, row := range commandTypes {
		number, level := row.number, LevelOf(row.new())
		if byNumber[number] != &commandTypes[i] || byMessage[reflect.TypeOf(row.new())] != &commandTypes[i] {
			t.Errorf("command %d (%T) has two rows", number, row.new())
		}
		switch {
		case number > lastOfLevelOne && level < 2:
			t.Errorf("command %d (%T) is new and has the first level", number, row.new())
		case number <= lastOfLevelOne && level != 1:
			t.Errorf("command %d (%T) has level %d, want 1: nodes of the first level know it", number, row.new(), level)
		}
		highest = max(highest, level)
	}
	if highest != FeatureLevel {
		t.Errorf("the build's feature level is %d, want %d, which is the highest that anything needs", FeatureLevel, highest)
	}
}

// TestFeatureLevelsAreInOneTable: the table in feature.go says what each level brought, and no level is named elsewhere.
func TestFeatureLevelsAreInOneTable(t *testing.T) {
	files, _ := filepath.Glob("*.go")
	declared := regexp.MustCompile(`(?m)^(?:const |\t)([lL]evelOf\w+) += (\d+)`)
	for _, name := range files {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		sections := regexp.MustCompile(`(?m)^\t// Level \d+: `).Split(string(text), -1)
		if name == "feature.go" && len(sections) != FeatureLevel+1 {
			t.Errorf("the table describes %d levels, want %d", len(sections)-1, FeatureLevel)
		}
		for level, section := range sections {
			for _, m := range declared.FindAllStringSubmatch(section, -1) {
				if m[2] != strconv.Itoa(level) {
					t.Errorf("%s: %s belongs to level %s of the table in feature.go", name, m[1], m[2])
				}
			}
		}
	}
}
