//go:build system

package workloads

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	monitoringv1 "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1"
	"sigs.k8s.io/yaml"
)

func TestChartAlerts(t *testing.T) {
	const own, other = `{job="leasehold",instance="leasehold-0"}`, `{job="leasehold-staging",instance="leasehold-0"}`
	const second, third = `up{job="leasehold",instance="leasehold-1"}`, `up{job="leasehold",instance="leasehold-2"}`
	const campaigns, started = "vault_raft_state_candidate" + own, "process_start_time_seconds" + own
	const gone = "1 1 stale"

	for name, c := range map[string]struct {
		values string
		series map[string]string
		fires  string // the only alert that fires, if any
	}{
		"healthy":         {"", map[string]string{}, ""},
		"no leader":       {"", map[string]string{"leasehold_is_leader" + own: "0x20"}, "LeaseholdNoLeader"},
		"one pod pending": {"", map[string]string{third: gone}, "LeaseholdPodMissing"},
		"all pods pending": {"",
			map[string]string{"up" + own: gone, second: gone, third: gone, "leasehold_is_leader" + own: gone}, "LeaseholdNotScraped"},
		"other installation": {"", map[string]string{"leasehold_is_leader" + other: "0x20"}, ""},
		"a Vault":            {"", map[string]string{`vault_expire_num_irrevocable_leases{job="vault"}`: "1x20"}, ""},
		"elections":          {"", map[string]string{campaigns: "0x10 9x10", started: "-3600x20"}, "LeaseholdElections"},
		"a new pod":          {"", map[string]string{campaigns: "0x10 9x10", started: "-3600x10 630x10"}, ""},
		"other prefix": {"settings: {telemetry: {metrics_prefix: lh}}",
			map[string]string{"lh_raft_peers" + own: "5x20", "leasehold_failure_tolerance" + own: "0x20"}, "LeaseholdNoFailureTolerance"},
	} {

		t.Run(name, func(t *testing.T) {
			type object = map[string]any
			rule := find[monitoringv1.PrometheusRule](t, newRelease(t, block(t, manual, "serviceMonitor:"), c.values).objects(t))

			for _, healthy := range []string{"up" + own, second, third, "leasehold_is_leader" + own} {
				if c.series[healthy] == "" {
					c.series[healthy] = "1x20"
				}
			}
			var input []object
			for series, values := range c.series {
				input = append(input, object{"series": series, "values": values})
			}

			// The query must find nothing: no other alert, and not the absence of the expected one.
			query := fmt.Sprintf(`ALERTS{alertstate="firing", alertname!=%q}`, c.fires)
			if c.fires != "" {
				query += fmt.Sprintf(` or absent(ALERTS{alertstate="firing", alertname=%q})`, c.fires)
			}
			check := object{"expr": query, "eval_time": "15m"}

			dir := t.TempDir()
			for file, content := range map[string]any{"rules.yml": rule.Spec, "test.yml": object{
				"rule_files": []string{"rules.yml"},
				"tests":      []object{{"interval": "1m", "input_series": input, "promql_expr_test": []object{check}}},
			}} {
				text, err := yaml.Marshal(content)
				must(t, err)
				must(t, os.WriteFile(dir+"/"+file, text, 0o600))
			}

			if out, err := exec.Command("promtool", "test", "rules", dir+"/test.yml").CombinedOutput(); err != nil {
				t.Errorf("want the alert %q: %s", c.fires, strings.Join(strings.Fields(string(out)), " "))
			}
		})
	}
}
