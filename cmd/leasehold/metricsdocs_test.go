package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/test/harness"
)

// TestSeriesThatAreNamedExist: a node exports every series in the page, the dashboard and the alert rules from its
// start, and the page lists all series that it exports.
func TestSeriesThatAreNamedExist(t *testing.T) {
	addr, _ := scrape(t)
	callATarget(watchedServer{t, http.DefaultClient, addr})

	// The leader has the series about a database soon after it has such a mount.
	watchedServer{t, http.DefaultClient, addr}.must("POST", "sys/mounts/db", `{"type":"database"}`)
	var text string
	harness.Eventually(t, "the series of the database mount", func() bool {
		text = fetch(t, addr+"/v1/sys/metrics?format=prometheus")
		return strings.Contains(text, "leasehold_mount_differs{")
	})

	families := seriesOf(text)
	samples := make(map[string]bool)
	for _, m := range regexp.MustCompile(`(?m)^([a-zA-Z_]\w*)[{ ]`).FindAllStringSubmatch(text, -1) {
		samples[m[1]] = true
	}
	if len(families) < 100 {
		t.Fatalf("the node exports %d families, want at least 100", len(families))
	}
	if len(samples) < 100 {
		t.Fatalf("the node exports %d series, want at least 100", len(samples))
	}

	for what, exprs := range map[string][]string{"docs/grafana/leasehold.json": dashboardExprs(t), "docs/alerts.yml": alertExprs(t)} {
		named := 0
		for _, e := range exprs {
			for _, name := range seriesName.FindAllString(labelPart.ReplaceAllString(e, ""), -1) {
				named++
				if !samples[name] {
					t.Errorf("%s names %s, which no node exports, in %s", what, name, e)
				}
			}
		}
		if named < 15 {
			t.Errorf("%s names %d series: the test does not understand it", what, named)
		}
	}
	compareMetricsPage(t, families)
}

// callATarget makes a call that fails, since only mounts with a target have the series about it.
func callATarget(s watchedServer) {
	harness.Eventually(s.t, "a mount to be enabled", func() bool {
		status, _ := s.try("POST", "sys/mounts/hooks", `{"type":"webhook"}`)
		return status/100 == 2
	})
	s.must("POST", "hooks/config", `{"allowed_hosts":["127.0.0.1"]}`)
	url := "http://" + harness.Refused(s.t)
	s.must("POST", "hooks/roles/ci", fmt.Sprintf(`{"issue_url":%q,"revoke_url":%[1]q,"secret":"correct horse battery staple"}`, url))
	s.try("POST", "hooks/creds/ci", "")
}

var (
	// seriesName matches the name of a series in an expression.
	seriesName = regexp.MustCompile(`\b(?:leasehold|vault|go|process)_\w+`)
	labelPart  = regexp.MustCompile(`\{[^}]*\}`)
)

// dashboardExprs returns the expressions of the dashboard, including those of its variables.
func dashboardExprs(t *testing.T) (exprs []string) {
	t.Helper()
	type target struct{ Expr string }
	var d struct {
		Panels []struct {
			Type, Title string
			Targets     []target
		}
		Templating struct {
			List []struct{ Query any }
		}
	}
	if err := json.Unmarshal([]byte(readPage(t, "grafana/leasehold.json")), &d); err != nil {
		t.Fatal(err)
	}

	for _, p := range d.Panels {
		if p.Type != "row" && len(p.Targets) == 0 {
			t.Errorf("the panel %q shows nothing", p.Title)
		}
		for _, target := range p.Targets {
			exprs = append(exprs, target.Expr)
		}
	}
	for _, v := range d.Templating.List {
		if q, ok := v.Query.(map[string]any); ok {
			text, _ := q["query"].(string)
			exprs = append(exprs, text)
		}
	}
	return exprs
}

// alertExprs returns the expressions of the alert rules.
func alertExprs(t *testing.T) (exprs []string) {
	t.Helper()
	for _, m := range regexp.MustCompile(`(?m)^ +expr: (.+)$`).FindAllStringSubmatch(readPage(t, "alerts.yml"), -1) {
		exprs = append(exprs, m[1])
	}
	return exprs
}

func readPage(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile("../../docs/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// compareMetricsPage compares docs/reference/metrics.md with the exported metrics. A row whose name ends in "*" covers series
// that other libraries define.
func compareMetricsPage(t *testing.T, families map[string]string) {
	t.Helper()
	kinds := make(map[string]string)
	var groups []string
	tableRow := regexp.MustCompile("(?m)^\\| `(\\w+\\*?)` \\| (\\w*) \\|.*\\| .+ \\|$")
	for _, m := range tableRow.FindAllStringSubmatch(readPage(t, "reference/metrics.md"), -1) {
		if prefix, group := strings.CutSuffix(m[1], "*"); group {
			groups = append(groups, prefix)
		} else {
			kinds[m[1]] = m[2]
		}
	}

	for name, kind := range kinds {
		if families[name] != kind {
			t.Errorf("docs/reference/metrics.md has %s as a %s, the node as a %q", name, kind, families[name])
		}
	}
	for name := range families {
		if kinds[name] == "" && !slices.ContainsFunc(groups, func(g string) bool { return strings.HasPrefix(name, g) }) {
			t.Errorf("docs/reference/metrics.md lacks %s", name)
		}
	}

	for _, g := range groups {
		if strings.HasPrefix("leasehold_", g) || strings.HasPrefix("vault_expire_", g) {
			t.Errorf("docs/reference/metrics.md describes %s* as one", g)
		}
	}
}
