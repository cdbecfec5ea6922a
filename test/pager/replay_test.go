//go:build system && release

package pager

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"sort"
	"strings"
	"testing"
	"time"
)

const (
	// replayLength is how long a replay lasts. An outage must page within it.
	replayLength = 10 * time.Minute
	// eventBegin is when the event of a replay begins.
	eventBegin = 3 * time.Minute
	// eventReplays is how often an event is replayed, each time with the nodes scraped at other moments of it.
	eventReplays = 8
)

// setting is how often a Prometheus scrapes, and how often it evaluates the rules.
type setting struct{ scrape, evaluation time.Duration }

var settings = []setting{{time.Minute, time.Minute}, {time.Minute, 15 * time.Second}, {15 * time.Second, 15 * time.Second}}

type object = map[string]any

// timeline returns, for a node, the time of its first scrape in a replay, and a function with the result of the scrape at each time.
type timeline func(node int, interval time.Duration) (first time.Duration, at func(time.Duration) map[string]string)

// asState takes the scrapes of a recording for samples of a state that lasts: each interval gets the next one.
func (r recording) asState() []timeline {
	return []timeline{func(node int, interval time.Duration) (time.Duration, func(time.Duration) map[string]string) {
		return 0, func(t time.Duration) map[string]string { return r[node][int(t/interval)%len(r[node])].values }
	}}
}

// asEvent lets a recording happen once, at its own speed, between its first and its last state. Each node is scraped at some moment of it.
func (r recording) asEvent() (all []timeline) {
	chance := rand.New(rand.NewPCG(1, 1))
	for range eventReplays {
		all = append(all, func(node int, interval time.Duration) (time.Duration, func(time.Duration) map[string]string) {
			scrapes := r[node]
			moment := scrapes[chance.IntN(len(scrapes))].at

			return (eventBegin + moment) % interval, func(t time.Duration) map[string]string {
				later := sort.Search(len(scrapes), func(i int) bool { return eventBegin+scrapes[i].at > t })
				return scrapes[max(later-1, 0)].values
			}
		})
	}
	return all
}

// inputOf returns the series of a node as promtool takes them, with a step of one second.
func inputOf(line timeline, node int, interval time.Duration) (input []object) {
	first, at := line(node, interval)

	var results []map[string]string
	names := map[string]bool{"up": true}
	for t := first; t < replayLength; t += interval {
		results = append(results, at(t))
		for name := range at(t) {
			names[name] = true
		}
	}

	for name := range names {
		values := strings.Repeat("_ ", int(first/time.Second))
		for _, result := range results {
			values += fmt.Sprintf("%s _x%d ", valueIn(result, name), interval/time.Second-1)
		}

		metric, labels, _ := strings.Cut(strings.TrimSuffix(name, "}"), "{")
		series := fmt.Sprintf(`%s{job="leasehold",instance="n%d",%s}`, metric, node+1, labels)
		input = append(input, object{"series": series, "values": values})
	}
	return input
}

// valueIn returns what Prometheus stores for a series after a scrape: it marks one that is missing as stale.
func valueIn(result map[string]string, name string) string {
	switch value, found := result[name]; {
	case name == "up" && result == nil:
		return "0"
	case name == "up":
		return "1"
	case found:
		return value
	}
	return "stale"
}

// wantPages checks that exactly these alerts page at any time of the replays, with each of the settings.
func (c *cluster) wantPages(t *testing.T, replays []timeline, alerts ...string) {
	t.Helper()
	paged := []object{}
	for _, alert := range alerts {
		paged = append(paged, object{"labels": fmt.Sprintf(`{alertname=%q}`, alert), "value": 1})
	}
	check := object{"eval_time": "10m", "exp_samples": paged,
		"expr": `group by (alertname) (max_over_time(ALERTS{alertstate="firing", severity="page"}[10m]))`}

	for _, s := range settings {
		var tests []object
		for _, line := range replays {
			var input []object
			for node := range c.Nodes {
				input = append(input, inputOf(line, node, s.scrape)...)
			}
			tests = append(tests, object{"interval": "1s", "input_series": input, "promql_expr_test": []object{check}})
		}

		file := filepath.Join(t.TempDir(), "test.yml")
		text, err := json.Marshal(object{"rule_files": []string{c.rulesFile()}, "tests": tests,
			"evaluation_interval": fmt.Sprintf("%.0fs", s.evaluation.Seconds())})
		must(t, err)
		must(t, os.WriteFile(file, text, 0o600))

		if out, err := exec.Command("promtool", "test", "rules", file).CombinedOutput(); err != nil {
			t.Errorf("with scrapes every %v and evaluations every %v: %v\n%s", s.scrape, s.evaluation, err, out)
		}
	}
}
