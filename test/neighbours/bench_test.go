//go:build manual

package neighbours

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// scenarios are what the loud team does. Each entry under "Shared fairly" in docs/internals/sharing.md belongs in one of them.
var scenarios = []struct {
	name string
	run  func(*loudTeam)
}{
	{"nothing", doNothing},

	{"slow-database", sendBatchesToASlowDatabase},
	{"forwarded-batches", fillTheConnectionsToTheLeader},
	{"hanging-kubernetes", logInAtAHangingKubernetes},
	{"hanging-renewals", renewAtHangingTargets},
	{"lock-waiters", waitForALock},
	{"event-streams", openEventStreams},
	{"one-key", writeOneKey},

	{"users", createUsers},
	{"policies", useLargePolicies},
	{"large-writes", sendLargeWrites},
	{"unfinished-bodies", leaveBodiesUnfinished},
	{"unread-responses", leaveResponsesUnread},
	{"searches", searchManyLeases},
	{"addresses", callFromManyAddresses},
	{"audit-records", writeLargeAuditRecords},
	{"audit-queue", fillTheAuditQueue},

	{"wrapping", wrapData},
	{"kv", fillKV},

	{"ended-leases", endLeasesAtHangingTargets},
	{"inventories", compareLargeInventories},
	{"jobs", startManyJobs},
	{"revoke-50000", revokeManyLeases},
	{"delete-namespace", deleteANamespace},
}

const tableHead = `| the loud team | its load | lost leases | failed calls | p99 of renewals | of batches | slowest call | peak memory |
|---|---|---|---|---|---|---|---|`

// BenchmarkALoudTeam runs each scenario on a new cluster, and prints a table of what the quiet team has noticed. A scenario fails if the
// loud team has not reached its limit. What happens to the quiet team is a result, so that a build that misses the goals can be measured.
//
//	go test -tags=manual -run=NONE -bench=ALoudTeam/slow-database -benchtime=1x -v ./test/neighbours
func BenchmarkALoudTeam(b *testing.B) {
	var rows []string
	for _, scenario := range scenarios {
		b.Run(scenario.name, func(b *testing.B) {
			cells := measure(b, scenario.run)
			rows = append(rows, fmt.Sprintf("| `%s` | %s |", scenario.name, strings.Join(cells, " | ")))
		})
	}

	if len(rows) == 0 {
		b.Fatal("no scenario has a result")
	}
	fmt.Printf("\n%s\n%s\n\n", tableHead, strings.Join(rows, "\n"))
}

// measure runs one scenario, and returns the cells of its row after the name.
func measure(b *testing.B, scenario func(*loudTeam)) []string {
	cluster := startCluster(b)
	peakMemory := cluster.watchMemory()
	quiet := startQuietTeam(cluster)
	loud := newLoudTeam(cluster, quiet)

	scenario(loud)

	// The load goes on until the quiet team's last calls have returned, so that its end does not shorten them.
	lost := quiet.stop()
	loud.stop()

	quiet.log()
	loud.outcomes.log(b, "the loud team")

	resident, anonymous := peakMemory()
	kind, slowest := quiet.timings.slowest()
	return []string{
		strings.Join(loud.reached, "; "),
		fmt.Sprintf("%d of %d", lost, keptLeases),
		fmt.Sprintf("%d of %d", quiet.failures.sum(), quiet.calls.Load()),
		milliseconds(quiet.timings.percentile(singleRenewal, 99)),
		milliseconds(quiet.timings.percentile(batchedRenewal, 99)),
		fmt.Sprintf("%s (%s)", milliseconds(slowest), kind),
		fmt.Sprintf("%d MiB (%d)", resident, anonymous),
	}
}

func milliseconds(d time.Duration) string { return fmt.Sprintf("%d ms", d.Milliseconds()) }
