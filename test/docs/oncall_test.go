package docs

import (
	"regexp"
	"strings"
	"testing"
)

const onCallPage = "docs/operate/on-call.md"

// TestEveryAlertLeadsToACommand: the page has a row for each alert, which shows whether it pages. Its last cell has a command, or a link
// to the steps.
func TestEveryAlertLeadsToACommand(t *testing.T) {
	rules := regexp.MustCompile(`(?s)- alert: (\w+).*?severity: (\w+)`).FindAllStringSubmatch(read(t, "docs/alerts.yml"), -1)
	if len(rules) < 30 {
		t.Fatalf("found %d alerts, want at least 30", len(rules))
	}

	remedies := make(map[string]string) // by the alert's name, with the asterisks if it is bold
	for line := range strings.Lines(section(t, onCallPage, "alerts")) {
		if cells := strings.Split(line, " | "); len(cells) == 3 && strings.Contains(cells[0], "Leasehold") {
			for name := range strings.SplitSeq(strings.TrimPrefix(cells[0], "| "), ", ") {
				remedies[name] = cells[2]
			}
		}
	}
	if len(remedies) != len(rules) {
		t.Errorf("%s has %d alerts, want the %d of the rules", onCallPage, len(remedies), len(rules))
	}

	for _, rule := range rules {
		name := "`" + rule[1] + "`"
		if rule[2] == "page" {
			name = "**" + name + "**"
		}
		if remedy := remedies[name]; !strings.Contains(remedy, "`leasehold ") && !strings.Contains(remedy, "](") {
			t.Errorf("%s has no row for %s with a command or a link", onCallPage, name)
		}
	}
}
