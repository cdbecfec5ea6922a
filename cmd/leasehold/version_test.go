package main

import (
	"os"
	"regexp"
	"runtime/debug"
	"testing"
)

func TestTheCommitIsFoundInEachKindOfBuild(t *testing.T) {
	clone := func(modified string) []debug.BuildSetting {
		return []debug.BuildSetting{
			{Key: "vcs.revision", Value: "0123456789abcdef0123456789abcdef01234567"},
			{Key: "vcs.modified", Value: modified},
		}
	}

	for _, test := range []struct {
		name, module string
		settings     []debug.BuildSetting
		want         string
	}{
		{"a clone", "v0.6.0", clone("false"), "0123456789ab"},
		{"a clone with changes", "v0.6.0+dirty", clone("true"), "0123456789ab-dirty"},
		{"go install before the first tag", "v0.0.0-20260102030405-0123456789ab", nil, "0123456789ab"},
		{"go install after a tag", "v0.6.1-0.20260102030405-0123456789ab", nil, "0123456789ab"},
		{"go install of a tag", "v0.6.0", nil, ""},
		{"a copy without git", "(devel)", nil, ""},
	} {
		build := &debug.BuildInfo{Main: debug.Module{Version: test.module}, Settings: test.settings}
		if got := recordedCommit(build); got != test.want {
			t.Errorf("%s: got %q, want %q", test.name, got, test.want)
		}
	}
}

func TestTheChangelogBeginsWithThisVersion(t *testing.T) {
	if !regexp.MustCompile(`^\d+\.\d+\.\d+(-[0-9a-z.]+)?$`).MatchString(version) {
		t.Errorf("%q is not a semantic version", version)
	}
	text, err := os.ReadFile("../../CHANGELOG.md")
	if err != nil {
		t.Fatal(err)
	}
	if got, want := regexp.MustCompile(`(?m)^## \S+`).FindString(string(text)), "## "+version; got != want {
		t.Errorf("the first section is %q, want %q", got, want)
	}
}
