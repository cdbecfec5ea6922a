package lease

import (
	"strings"

	"github.com/leasehold/leasehold/internal/lazy"
)

// The name of a credential at its target, such as a database user, has the cluster's mark and the beginning of the random part of its
// lease's ID. Both may be in lower case, with "_" for "-". They are usually at the end, but a template can put them anywhere:
//
//	v-oidc-car-readonly-lh-0a1b2c3d-sRYMvfr0JtIvnZUSLHZbbyYU
//	                    mark        random part
const (
	// randomInName is how many characters of the random part a name has at least.
	randomInName = 10
	// minRandomInCutName is how many of them must be left in a name that was cut short. With fewer, many leases would match.
	minRandomInCutName = 4

	// maxSearchedName is the maximum length of a name that ParseName accepts, in bytes.
	maxSearchedName = 512
)

var (
	// longWord matches the words of a name that are long enough to contain its random part.
	longWord = lazy.Regexp(`[a-z0-9]{10,}`)
	// wordsAfterMark matches the cluster's mark, and captures the rest of the name. It stops at whatever a log or a client has added, such
	// as a quote, "…" or "@host".
	wordsAfterMark = lazy.Regexp(`lh[-_][a-z0-9]+[-_]([a-z0-9_-]*)`)
)

// NamePattern finds the lease that a credential's name belongs to, by its ID alone. The zero value has no name.
type NamePattern struct {
	words   string // the long words of the name; one of them contains the beginning of the random part, unless the name is cut
	cutWord string // the last word, if it may be the beginning of the random part
}

// ParseName returns the pattern for a credential's name, which may have been cut short. The error has the code Invalid.
func ParseName(name string) (NamePattern, error) {
	if len(name) > maxSearchedName {
		return NamePattern{}, Invalidf("it is %d bytes long, at most %d are allowed", len(name), maxSearchedName)
	}

	folded := strings.ToLower(name)
	p := NamePattern{words: strings.Join(longWord().FindAllString(folded, -1), " ")}

	// In a name that was cut short, the last word may be the beginning of the random part, and too short for longWord.
	if match := wordsAfterMark().FindStringSubmatch(folded); match != nil {
		last := match[1][strings.LastIndexAny(match[1], "-_")+1:]
		if len(last) >= minRandomInCutName && len(last) < randomInName {
			p.cutWord = last
		}
	}

	if p.IsZero() {
		return p, Invalidf("%q is too short to find its lease, or was not made by Leasehold: "+
			"it must go on for at least %d characters after a mark such as lh-0a1b2c3d-", Printable(name), minRandomInCutName)
	}
	return p, nil
}

// IsZero reports whether the pattern has no name.
func (p *NamePattern) IsZero() bool { return p.words == "" && p.cutWord == "" }

// IsAmbiguous reports whether the name ends in so short a word that other leases than its own may match.
func (p *NamePattern) IsAmbiguous() bool { return p.cutWord != "" }

// Matches reports whether the name may belong to the lease with an ID.
func (p *NamePattern) Matches(id string) bool {
	random := RandomPart(id)
	if len(random) < randomInName {
		return false
	}

	// A name need not have more than the beginning of the random part, and may have it in lower case.
	random = strings.ToLower(random[:randomInName])

	return strings.Contains(p.words, random) || (p.cutWord != "" && strings.HasPrefix(random, p.cutWord))
}
