// Package spelling suggests the known word that the user probably meant when a word is unknown.
package spelling

import (
	"cmp"
	"slices"
	"strings"

	"github.com/hbollon/go-edlib"
)

// Nearest returns the known word with the smallest edit distance to word, or "" if every distance is above most. Of several
// equally near words it returns the first.
func Nearest(word string, known []string, most int) string {
	best := ""
	for _, k := range known {
		// most shrinks to the best distance so far, which a later word has to beat.
		if d := editDistance(word, k); d <= most && (best == "" || d < most) {
			best, most = k, d
		}
	}
	return best
}

// People returns at most limit of the known display names that name may stand for, the nearest first: those that contain it in upper or
// lower case, and those that differ in a few letters, with or without their auth method's prefix, as in "oidc-ann@example.com". name itself
// is left out.
func People(name string, known []string, limit int) []string {
	const mostTypos = 2

	sought := strings.ToLower(strings.TrimSpace(name))
	distances := map[string]int{}
	var near []string
	for _, k := range known {
		whole := strings.ToLower(k)
		_, person, _ := strings.Cut(whole, "-")
		distance := min(editDistance(sought, whole), editDistance(sought, cmp.Or(person, whole)))

		// A name that contains the sought text ranks like one with a single typo, however much longer it is.
		if strings.Contains(whole, sought) {
			distance = min(distance, 1)
		}

		if distance <= mostTypos && k != name && k != "" {
			distances[k] = distance
			near = append(near, k)
		}
	}

	slices.SortFunc(near, func(a, b string) int { return cmp.Or(cmp.Compare(distances[a], distances[b]), strings.Compare(a, b)) })
	return near[:min(len(near), limit)]
}

// Field returns the known parameter that name probably stands for, or "" if that is not clear. It accepts a few wrong
// letters, other separators (maxTTL, max-ttl), and names of which one is the end of the other (ttl, default_ttl).
func Field(name string, known []string) string {
	word := plain(name)
	if len(word) < 2 {
		return ""
	}

	// First look for a known name with a few wrong letters. Longer names may have more of them.
	words := make([]string, len(known))
	for i, k := range known {
		words[i] = plain(k)
	}
	near := Nearest(word, words, len(word)/4)
	if near == "" && len(word) > 2 {
		near = Nearest(word, words, 1)
	}

	// Nearest has returned the plain form, so the name is looked up as it is spelled.
	for i, w := range words {
		if near != "" && w == near {
			return known[i]
		}
	}

	// Then look for one that differs by a prefix. The usual prefixes win, and any other match counts only if it is the only one.
	end := ""
	for _, usual := range [...]string{"default_", "token_", ""} {
		if usual != "" && slices.Contains(known, usual+name) {
			return usual + name
		}
		if name == "policy" && slices.Contains(known, usual+"policies") {
			return usual + "policies"
		}
	}

	for _, k := range known {
		if strings.HasSuffix(k, "_"+name) || strings.HasSuffix(name, "_"+k) {
			if end != "" {
				return ""
			}
			end = k
		}
	}
	return end
}

// plain returns name in lower case, and without the separators between its words.
func plain(name string) string {
	return strings.ToLower(strings.NewReplacer("_", "", "-", "", ".", "", " ", "").Replace(name))
}

// editDistance is the number of letters to insert, delete, replace or swap with their neighbour to turn a into b. Words of
// more than 64 bytes are never close to another.
func editDistance(a, b string) int {
	const limit = 64
	if len(a) > limit || len(b) > limit {
		return limit
	}
	return edlib.OSADamerauLevenshteinDistance(a, b)
}
