package main

import (
	"encoding/json"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/test/harness"
)

// scrape starts a node with all data on disk. It returns the address of its API, and the metrics that Prometheus
// would read shortly after the node has become the leader.
func scrape(t *testing.T) (addr, text string) {
	t.Helper()
	args, _ := single(t, key(1))
	s := startServer(t, append(args, "-listener-telemetry-unauthenticated-metrics-access", "-storage-snapshot-dir="+t.TempDir())...)
	addr = "http://" + s.serves()
	leads := func() bool {
		text = fetch(t, addr+"/v1/sys/metrics?format=prometheus")
		return raftApplied.MatchString(text) && strings.Contains(text, "\nleasehold_is_leader 1\n")
	}
	if !harness.Poll(leads) {
		t.Fatalf("the node does not lead, or raft does not tell:\n%s\n%s", text, s.output())
	}
	return addr, text
}

// raftApplied matches once raft's metrics sink has counted entries.
var raftApplied = regexp.MustCompile(`(?m)^vault_raft_apply [1-9]`)

func fetch(t *testing.T, url string) string {
	t.Helper()
	resp, err := http.Get(url)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatalf("%s: read the body: %v", url, err)
	}
	if resp.StatusCode != http.StatusOK {
		t.Fatalf("%s: got %s %s, want 200", url, resp.Status, body)
	}
	return string(body)
}

// seriesOf returns the metric families of a scrape: their type by name.
func seriesOf(text string) map[string]string {
	kinds := make(map[string]string)
	for _, m := range regexp.MustCompile(`(?m)^# TYPE (\S+) (\S+)$`).FindAllStringSubmatch(text, -1) {
		kinds[m[1]] = m[2]
	}
	return kinds
}

// TestNodeExportsRaftMetrics: the metrics of raft, its store and the process are exported, although go-metrics has two
// global sinks, and so are the metrics that Vault's dashboards use.
func TestNodeExportsRaftMetrics(t *testing.T) {
	t.Parallel()
	addr, text := scrape(t)
	has := seriesOf(text)

	for _, name := range []string{
		"vault_raft_apply", "vault_raft_commitTime", "vault_raft_fsm_apply", "vault_raft_leader_lastContact", "vault_raft_state_leader",
		"vault_raft_boltdb_storeLogs", "vault_raft_boltdb_logsPerBatch", "vault_raft_snapshot_persist", "vault_raft_rpc_appendEntries",
		"vault_core_active", "vault_core_unsealed", "vault_core_handle_request", "vault_expire_num_leases",
		"vault_expire_num_irrevocable_leases", "vault_expire_leases_by_expiration", "vault_expire_register", "vault_expire_renew",
		"vault_expire_revoke", "vault_expire_revoke_prefix", "vault_expire_revoke_force", "vault_expire_lease_expiration",
		"vault_expire_lease_expiration_error", "vault_token_count", "go_goroutines",
		"process_resident_memory_bytes", "leasehold_build_info",
	} {
		if has[name] == "" {
			t.Errorf("no series %s", name)
		}
	}

	for _, pattern := range []string{
		`vault_raft_commitTime_count [1-9]`, `vault_raft_fsm_apply_count [1-9]`, `vault_raft_boltdb_storeLogs_count [1-9]`,
		`vault_raft_state_leader [1-9]`, `vault_core_active 1`, `leasehold_raft_applied_index [1-9]`,
	} {
		if !regexp.MustCompile("(?m)^" + pattern).MatchString(text) {
			t.Errorf("no line %s in:\n%s", pattern, text)
		}
	}

	// The JSON form covers the last complete ten seconds, which may have ended before the node became the leader.
	missing := []string{"vault.core.active", "vault.expire.num_leases", "vault.raft.apply", "vault.raft.commitTime", "leasehold_is_leader"}
	harness.Poll(func() bool {
		shown := shownNames(t, addr)
		missing = slices.DeleteFunc(missing, func(name string) bool { return slices.Contains(shown, name) })
		return len(missing) == 0
	})
	if len(missing) > 0 {
		t.Errorf("no series %q in the JSON form, which has %q", missing, shownNames(t, addr))
	}
}

// shownNames returns the names of all series in the JSON form.
func shownNames(t *testing.T, addr string) (names []string) {
	t.Helper()
	var shown struct {
		Gauges, Counters, Samples []struct{ Name string }
	}
	if err := json.Unmarshal([]byte(fetch(t, addr+"/v1/sys/metrics")), &shown); err != nil {
		t.Fatal(err)
	}
	for _, list := range [][]struct{ Name string }{shown.Gauges, shown.Counters, shown.Samples} {
		for _, s := range list {
			names = append(names, s.Name)
		}
	}
	return names
}
