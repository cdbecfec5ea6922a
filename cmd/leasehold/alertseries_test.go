package main

import (
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/test/harness"
)

// otherProblems selects the kinds of problems that have no alert of their own.
const otherProblems = `leasehold_problem{kind!~"disk_full|state_differs|certificate_ends|log_time_off|` +
	`memory_low|rotation_overdue|two_clusters|database_differs"}`

// problemsThatFailCalls selects the kinds of problems with which a leader serves nobody.
const problemsThatFailCalls = `leasehold_problem{kind=~"audit_down|not_storing|not_applying|not_committing|no_seal_key|no_connections"}`

// alertScenario causes the conditions that some alerts detect.
type alertScenario struct {
	name      string
	run       func(t *testing.T, w *seriesWatch)
	selectors []string // those that it must see move, as docs/alerts.yml spells them
}

func (s alertScenario) play(t *testing.T) {
	t.Parallel()
	w := &seriesWatch{t: t}
	s.run(t, w)
	for _, selector := range s.selectors {
		if !slices.Contains(w.seen, selector) {
			t.Errorf("the scenario did not wait for %s", selector)
		}
	}
}

// fullDiskSelectors are those of TestTheSeriesOfAFullDiskOccur.
var fullDiskSelectors = []string{"leasehold_disk_full", `vault_raft_boltdb_storeLogs{quantile="0.99"}`}

// databaseSelectors are those of TestTheSeriesOfADatabaseThatDiffersOccur.
var databaseSelectors = []string{
	`leasehold_problem{kind="database_differs"}`, `leasehold_mount_differs`,
}

var alertScenarios = []alertScenario{
	{"a target that fails", failingTarget, []string{"leasehold_is_leader", "leasehold_has_leader", "vault_raft_state_candidate",
		`leasehold_problem{kind="certificate_ends"}`, "process_start_time_seconds",
		"leasehold_certificate_expiration_timestamp_seconds", "leasehold_expiry_ended_seconds_bucket",
		"leasehold_expiry_destroyed_seconds_bucket", "leasehold_mount_frozen", "leasehold_backend_up",
		`leasehold_revocations_total{result="failed"}`, "vault_expire_num_irrevocable_leases", "leasehold_mount_undestroyed_seconds",
		"leasehold_http_request_duration_seconds_count",
		`leasehold_http_request_duration_seconds_count{code=~"5..", route!="sys/health"}`}},
	{"snapshots and a restore", snapshotsAndRestore, []string{`leasehold_scheduled_snapshots_total{result="ok"}`,
		`leasehold_scheduled_snapshots_total{result="error"}`, "leasehold_restore_held", otherProblems, "leasehold_mount_overdue",
		"leasehold_last_backup_timestamp_seconds",
		"leasehold_scheduled_snapshot_period_seconds", "leasehold_log_time_seconds"}},
	{"an audit collector that is down", lostCollector, []string{problemsThatFailCalls}},
	{"a used-up rate limit", usedUpRate, []string{`leasehold_problem{kind="cluster_quota"}`,
		`leasehold_http_request_duration_seconds_count{code="429"}`}},
	{"a full lease quota", fullQuota, []string{"vault_quota_lease_count_violation", "vault_expire_register_count",
		"vault_expire_register_auth_count"}},
	{"a drill", restoredAsDrill, []string{"leasehold_drill"}},
	{"a slow disk and a lost member", slowDiskAndLostMember, []string{"vault_raft_peers", "leasehold_failure_tolerance",
		"leasehold_peer_lag_entries", "leasehold_peer_healthy", "leasehold_state_age_seconds",
		`vault_raft_leader_dispatchLog{quantile="0.99"}`, `vault_raft_rpc_appendEntries_storeLogs{quantile="0.99"}`}},
	{"full memory", fullMemory, []string{"leasehold_memory_used_bytes", "leasehold_memory_limit_bytes", "leasehold_memory_full"}},
	{"a state that differs", differingState, []string{"leasehold_peer_state_differs"}},
	{"two clusters", twoClusters, []string{`leasehold_problem{kind="two_clusters"}`}},
	{"a long outage", longOutage, []string{"leasehold_log_time_offset_seconds", "leasehold_log_time_unconfirmed_seconds"}},
	{"a rotation that fails", overdueRotation, []string{"leasehold_rotations_overdue"}},
	{"a malformed entry", malformedEntry, []string{"leasehold_malformed_commands"}},
}

// TestEverySeriesOfAnAlertOccurs: most series are exported from the start, with a value that says that all is well, whether anything
// can change it or not. Here each one that an alert selects moves, with the labels that the alert asks for.
func TestEverySeriesOfAnAlertOccurs(t *testing.T) {
	t.Parallel()
	caused := slices.Concat(fullDiskSelectors, databaseSelectors)
	for _, s := range alertScenarios {
		caused = append(caused, s.selectors...)
		t.Run(s.name, s.play)
	}
	named := seriesSelector.FindAllString(strings.Join(alertExprs(t), "\n"), -1)
	for _, selector := range named {
		if !slices.Contains(caused, selector) {
			t.Errorf("docs/alerts.yml selects %s, and no scenario makes it occur", selector)
		}
	}
	for _, selector := range caused {
		if !slices.Contains(named, selector) {
			t.Errorf("no alert selects %s", selector)
		}
	}
}

var (
	// seriesSelector matches the name of a series with its conditions on labels. The series "up" is Prometheus' own.
	seriesSelector = regexp.MustCompile(seriesName.String() + `(?:\{[^}]*\})?`)
	labelMatcher   = regexp.MustCompile(`(\w+)(=~|!~|!=|=)"([^"]*)"`)
)

// seriesWatch waits for series, and remembers which it has seen.
type seriesWatch struct {
	t      *testing.T
	scrape func() string // returns Prometheus' text format
	server *process      // nil if the nodes run in this process
	seen   []string
}

func above(bound float64) func(float64) bool { return func(v float64) bool { return v > bound } }
func equal(want float64) func(float64) bool  { return func(v float64) bool { return v == want } }
func offBy(bound float64) func(float64) bool {
	return func(v float64) bool { return math.Abs(v) > bound }
}

// await waits until a series that the selector selects has a wanted value. labels are further conditions, such as `mount="db/"`.
func (w *seriesWatch) await(selector string, wanted func(float64) bool, labels ...string) {
	w.t.Helper()
	var values []float64
	moved := func() bool {
		values = selectSeries(w.scrape(), selector, labels)
		return slices.ContainsFunc(values, wanted)
	}
	if !harness.Poll(moved) {
		w.t.Fatalf("%s %s does not get the value that its alert is about: got %v", selector, labels, values)
	}
	w.seen = append(w.seen, selector)
}

// selectSeries returns the values of the series in a scrape that a selector and further conditions on labels select.
func selectSeries(text, selector string, conditions []string) (values []float64) {
	name := seriesName.FindString(selector)
	matchers := labelMatcher.FindAllStringSubmatch(selector+","+strings.Join(conditions, ","), -1)

	for line := range strings.Lines(text) {
		if !strings.HasPrefix(line, name+"{") && !strings.HasPrefix(line, name+" ") {
			continue
		}

		labels := map[string]string{}
		for _, m := range labelMatcher.FindAllStringSubmatch(line, -1) {
			labels[m[1]] = m[3]
		}
		fails := func(m []string) bool {
			matches := labels[m[1]] == m[3]
			if strings.HasSuffix(m[2], "~") {
				matches = regexp.MustCompile("^(?:" + m[3] + ")$").MatchString(labels[m[1]])
			}
			return matches == strings.HasPrefix(m[2], "!")
		}

		value, err := strconv.ParseFloat(strings.TrimSpace(line[strings.LastIndexByte(line, ' '):]), 64)
		if err == nil && !slices.ContainsFunc(matchers, fails) {
			values = append(values, value)
		}
	}
	return values
}
