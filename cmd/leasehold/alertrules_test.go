//go:build system

package main

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

// TestAlertRules checks the rules with Prometheus' own tool: each fires in one situation and stays quiet in another.
func TestAlertRules(t *testing.T) {
	tool, err := exec.LookPath("promtool")
	if err != nil {
		t.Fatalf("promtool is missing: run scripts/deps.sh: %v", err)
	}

	const scenarios, longScenarios = "testdata/alerts_test.yml", "testdata/backupalerts_test.yml"
	for _, args := range [][]string{{"check", "rules", "../../docs/alerts.yml"}, {"test", "rules", scenarios, longScenarios}} {
		if out, err := exec.Command(tool, args...).CombinedOutput(); err != nil {
			t.Errorf("promtool %s: %v\n%s", strings.Join(args, " "), err, out)
		}
	}

	var text []byte
	for _, file := range []string{scenarios, longScenarios} {
		part, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		text = append(text, part...)
	}

	fires, quiet := make(map[string]bool), make(map[string]bool)
	for _, m := range regexp.MustCompile(`alertname: (\w+)\n +exp_alerts:( \[\])?`).FindAllStringSubmatch(string(text), -1) {
		if m[2] == "" {
			fires[m[1]] = true
		} else {
			quiet[m[1]] = true
		}
	}

	rules := regexp.MustCompile(`(?m)^ +- alert: (\w+)$`).FindAllStringSubmatch(readPage(t, "alerts.yml"), -1)
	if len(rules) < 20 {
		t.Fatalf("docs/alerts.yml has %d rules: the test does not understand it", len(rules))
	}
	for _, rule := range rules {
		if !fires[rule[1]] {
			t.Errorf("%s needs a scenario in which %s fires", scenarios, rule[1])
		}
		if !quiet[rule[1]] {
			t.Errorf("%s needs a scenario in which %s does not fire", scenarios, rule[1])
		}
	}
}
