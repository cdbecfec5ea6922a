package field_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend/field"
)

// words returns all texts of these letters with up to most characters.
func words(letters string, most int) []string {
	all := []string{""}
	for from := 0; most > 0; most-- {
		for _, w := range all[from:] {
			from++
			for _, l := range letters {
				all = append(all, w+string(l))
			}
		}
	}
	return all
}

// The methods of Glob agree with a comparison of all texts that are long enough to show a difference.
func TestGlobsAreSetsOfTexts(t *testing.T) {
	texts, patterns := words("abc", 6), words("ab*", 3)
	fits := make(map[string][]bool)
	for _, p := range patterns {
		re := regexp.MustCompile("^" + strings.ReplaceAll(p, "*", ".*") + "$")
		for _, text := range texts {
			fits[p] = append(fits[p], re.MatchString(text))
		}
	}

	for _, p := range patterns {
		for _, q := range patterns {
			meets, within := false, true
			for i := range texts {
				meets = meets || (fits[p][i] && fits[q][i])
				within = within && (!fits[p][i] || fits[q][i])
			}

			if got := field.Glob(p).Overlaps(q); got != meets {
				t.Errorf("%q meets %q: got %v, want %v", p, q, got, meets)
			}
			if middle := strings.TrimSuffix(strings.TrimPrefix(q, "*"), "*"); strings.Contains(middle, "*") {
				continue // rules have "*" only at their ends
			}
			if got := field.Glob(p).Within(q); got != within {
				t.Errorf("%q within %q: got %v, want %v", p, q, got, within)
			}
		}
	}
}

func TestGlobsOverlapAlsoOutsideASCII(t *testing.T) {
	for _, c := range []struct {
		glob, other string
		want        bool
	}{
		{"müller", "müller", true},
		{"*", "müller", true},
		{"m*r", "*ülle*", true},
		{"müller", "möller", false},
	} {
		if got := field.Glob(c.glob).Overlaps(c.other); got != c.want {
			t.Errorf("%q meets %q: got %v, want %v", c.glob, c.other, got, c.want)
		}
	}
}
