package tokens

import (
	"regexp"
	"strings"
	"testing"
)

// TestGlobsAreThoseOfARegularExpression compares the result for every short pattern and name with that of the equivalent
// regular expression. The test is inside the package because an external test would need a token for each case.
func TestGlobsAreThoseOfARegularExpression(t *testing.T) {
	words := func(letters string, longest int) []string {
		all, level := []string{""}, []string{""}
		for range longest {
			var next []string
			for _, w := range level {
				for _, l := range letters {
					next = append(next, w+string(l))
				}
			}
			all, level = append(all, next...), next
		}
		return all
	}

	names := words("ab", 5)
	for _, pattern := range words("ab*", 5) {
		re := regexp.MustCompile("^" + strings.ReplaceAll(pattern, "*", ".*") + "$")
		for _, name := range names {
			if got, want := matchesAny([]string{pattern}, name), re.MatchString(name); got != want {
				t.Fatalf("%q on %q: got %v, want %v", pattern, name, got, want)
			}
		}
	}
}
