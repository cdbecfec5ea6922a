package policy_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/leasehold/leasehold/internal/policy"
)

func TestADenyThatNeverCountsIsWarnedOf(t *testing.T) {
	for text, want := range map[string]string{
		`path "secret/*" { capabilities = ["read"] }
path "secret/+/private/*" { capabilities = ["deny"] }`: `path "secret/+/private/*" on line 2 denies nothing: path "secret/*" on line 1 takes precedence`,
		`path "a/+/b/+/c*" { policy = "deny" }
path "a/+/b/*" { policy = "read" }`: `path "a/+/b/+/c*" on line 1 denies nothing: path "a/+/b/*" on line 2 takes precedence`,
		`path "secret/*" { policy = "read" } path "secret/+/private" { policy = "deny" }`:     "",
		`path "secret/*" { policy = "read" } path "secret/team/+/x/*" { policy = "deny" }`:    "",
		`path "secret/*" { policy = "deny" } path "secret/+/private/*" { policy = "deny" }`:   "",
		`path "secret/*" { policy = "read" } path "secret/private/*" { policy = "deny" }`:     "",
		`path "secret/a*" { policy = "read" } path "secret/+/private/*" { policy = "deny" }`:  "",
		`path "secret/*" { policy = "read" } path "secret/+/private/*" { policy = "read" }`:   "",
		`path "secret/+/*" { policy = "read" } path "secret/+/private/*" { policy = "deny" }`: "",
	} {
		got := mustParse(t, text).Overruled()
		switch {
		case want == "" && len(got) != 0:
			t.Errorf("%s:\n got %q\nwant no warning", text, got)
		case want != "" && (len(got) != 1 || !strings.HasPrefix(got[0], want)):
			t.Errorf("%s:\n got %q\nwant one warning that begins with %q", text, got, want)
		}
	}
}

// TestARuleIsWarnedOfOnlyIfItNeverCounts checks, on all paths that can make a difference, that a rule with a warning never
// applies and that any other rule applies on at least one.
func TestARuleIsWarnedOfOnlyIfItNeverCounts(t *testing.T) {
	var paths []string
	for level := []string{""}; len(level) < 5000; {
		var next []string
		for _, p := range level {
			for _, segment := range []string{"", "a", "b", "ab", "z"} {
				next = append(next, strings.TrimPrefix(p+"/"+segment, "/"))
			}
		}
		paths, level = append(paths, next...), next
	}

	rapid.Check(t, func(t *rapid.T) {
		segment := rapid.SampledFrom([]string{"a", "b", "+", "+"})
		draw := func(name string) string {
			pattern := strings.Join(rapid.SliceOfN(segment, 0, 3).Draw(t, name), "/")
			if rapid.IntRange(0, 3).Draw(t, "glob") > 0 {
				pattern += rapid.SampledFrom([]string{"/*", "/a*"}).Draw(t, "end")
			}
			return strings.TrimPrefix(pattern, "/")
		}

		denied := draw("denied")
		text := fmt.Sprintf("path %q { policy = \"deny\" }\n", denied)
		for range rapid.IntRange(1, 3).Draw(t, "others") {
			if other := draw("other"); other != denied {
				text += fmt.Sprintf("path %q { policy = \"write\" }\n", other)
			}
		}
		p, err := policy.Parse("drawn", text)
		if err != nil {
			t.Fatal(err)
		}

		a := policy.NewACL(p)
		counts := slices.ContainsFunc(paths, func(path string) bool {
			return a.Check(policy.Request{Path: path, Capability: policy.Read}).Rule == denied ||
				a.Check(policy.Request{Path: path, Capability: policy.List}).Rule == denied
		})
		if warned := p.Overruled(); counts == (len(warned) > 0) {
			t.Fatalf("%s\nit counts: %v; warnings: %q", text, counts, warned)
		}
	})
}
