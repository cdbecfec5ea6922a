package judge_test

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/test/sim/judge"
)

func TestEveryExemptionCitesAHeading(t *testing.T) {
	for _, e := range judge.Exemptions {
		page, _, _ := strings.Cut(e.Heading, "#")
		if !slices.Contains(headingLinks(page, readPage(t, page)), e.Heading) {
			t.Errorf("%s: the manual has no heading %s", e.Name, e.Heading)
		}
	}
}

func TestTheManualListsExactlyTheDefects(t *testing.T) {
	const page = "internals/reliability.md"
	_, section, _ := strings.Cut(readPage(t, page), "\n## Known defects\n")
	section, _, _ = strings.Cut(section, "\n## ")
	listed := headingLinks(page, section)
	for _, e := range judge.Exemptions {
		if got, want := slices.Contains(listed, e.Heading), e.Kind == judge.Defect; got != want {
			t.Errorf("%s (%s): %s is a known defect: got %v, want %v", e.Name, e.Kind, e.Heading, got, want)
		}
	}
	for _, link := range listed {
		if !slices.ContainsFunc(judge.Exemptions, func(e *judge.Exemption) bool { return e.Heading == link }) {
			t.Errorf("no exemption cites %s: remove it if the defect is fixed", link)
		}
	}
}

func readPage(t *testing.T, page string) string {
	t.Helper()
	text, err := os.ReadFile("../../../docs/" + page)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

var (
	heading     = regexp.MustCompile(`(?m)^##+ (.+)$`)
	punctuation = regexp.MustCompile(`[^\w -]`)
)

// headingLinks returns a link to each heading in a text from a page.
func headingLinks(page, text string) (links []string) {
	for _, match := range heading.FindAllStringSubmatch(text, -1) {
		words := punctuation.ReplaceAllString(strings.ToLower(match[1]), "")
		links = append(links, page+"#"+strings.ReplaceAll(words, " ", "-"))
	}
	return links
}
