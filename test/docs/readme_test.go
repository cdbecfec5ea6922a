package docs

import (
	"regexp"
	"strings"
	"testing"
)

// section returns what a page says from the heading with this anchor to the next heading of its second level.
func section(t *testing.T, page, anchor string) string {
	t.Helper()
	for part := range strings.SplitSeq(read(t, page), "\n## ") {
		if anchors("# " + part)[0] == anchor {
			return part
		}
	}
	t.Fatalf("%s has no section %s", page, anchor)
	return ""
}

// headlineSources has, for each figure of the README, the words in which the section with its method states it.
var headlineSources = map[string]string{
	"0.16 s (median)": "| kill -9 of the leader | processes | 20 | 42,385 | 0 | 0.16 s,",

	"0.23 of its time, as the median of 91 jobs; 78 cost at most half. Idle nodes cost 1.9 times as much": "the median of the 91 jobs " +
		"that both have is 0.23 of its CPU time, and 78 of them cost at most half",

	"0 of 28,240, in 20 kills of the leader": "lost in 20 kills of the leader | 0 of 28,240 |",

	"none of 5,479, in 500 kills of the leader while it created them": "| 500 kills of the leader, 0 to 200 ms after it began to issue " +
		"| no orphan and no loss among 5,479 users |",

	"17 ms (median) and 45 ms (99th percentile), when 20 end each second": "at 20 per second | median 17 ms, p99 45 ms",

	"0 in 498,719 calls, under 200 injected faults": "| **200** | **498,719** | **0** |",
}

// Whoever measures again changes the page with the method, and would otherwise forget the README.
func TestTheREADMEsFiguresAreThoseOfTheirSources(t *testing.T) {
	row := regexp.MustCompile(`(?m)^\| \[.*\]\((.*)#(.*)\) \| (.*) \|$`)
	rows := row.FindAllStringSubmatch(section(t, "README.md", "status-and-limits"), -1)
	if len(rows) != len(headlineSources) {
		t.Errorf("the README has %d headline figures, want the %d of headlineSources", len(rows), len(headlineSources))
	}

	for _, cells := range rows {
		page, anchor, figure := cells[1], cells[2], cells[3]
		source, known := headlineSources[figure]
		if !known {
			t.Errorf("the README says %q, which headlineSources lacks: add it from %s#%s", figure, page, anchor)
		} else if !strings.Contains(section(t, page, anchor), source) {
			t.Errorf("the README says %q, but %s#%s does not say %q: make them agree", figure, page, anchor, source)
		}
	}
}

func TestTheREADMEHasALineForEachTopFolder(t *testing.T) {
	table := section(t, "README.md", "how-it-works")
	checked := make(map[string]bool)
	for _, file := range sourceFiles(t) {
		folder, below, _ := strings.Cut(file, "/")
		if !strings.HasSuffix(below, ".go") || strings.HasPrefix(folder, ".") || checked[folder] {
			continue
		}

		checked[folder] = true
		if !strings.Contains(table, "\n| `"+folder+"` | ") {
			t.Errorf("the README does not say what %s holds", folder)
		}
	}
}

var versionLine = regexp.MustCompile(`const version = "(.*)"`)

func TestTheREADMENamesTheVersion(t *testing.T) {
	version := versionLine.FindStringSubmatch(read(t, "cmd/leasehold/version.go"))[1]
	if !strings.Contains(read(t, "README.md"), "This is version "+version+".") {
		t.Errorf("the README does not say that this is version %s", version)
	}
}

// A pattern would match the packages of several releases, and dpkg would install them all.
func TestTheManualNamesEachPackageByItsVersion(t *testing.T) {
	version := versionLine.FindStringSubmatch(read(t, "cmd/leasehold/version.go"))[1]
	releases := regexp.MustCompile(`(?m)^## (\d\S+)`).FindAllStringSubmatch(read(t, "CHANGELOG.md"), 2)
	previous := releases[1][1]

	for _, d := range documents(t) {
		for _, b := range d.allBlocks(t) {
			want := version
			if strings.Contains(b.text, "the old version") {
				want = previous
			}
			for _, name := range regexp.MustCompile(`leasehold_(\S*)_amd64\.deb`).FindAllStringSubmatch(b.text, -1) {
				if name[1] != want {
					t.Errorf("%s:%d: got the package %s, want that of version %s", d.name, b.line, name[0], want)
				}
			}
		}
	}
}
