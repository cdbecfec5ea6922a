//go:build manual

package neighbours

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// scenario is a load of the loud team, with its name in the table.
type scenario struct {
	name string
	run  func(*loudTeam)
}

// scenarios are what the loud team does. Each entry under "Shared fairly" in docs/internals/sharing.md belongs in one of them.
var scenarios = []scenario{
	{"nothing", doNothing},

	{"slow-database", sendBatchesToASlowDatabase},
	{"forwarded-batches", fillTheConnectionsToTheLeader},
	{"hanging-kubernetes", logInAtAHangingKubernetes},
	{"hanging-renewals", renewAtHangingTargets},
	{"hanging-batches", renewInBatchesAtAHangingTarget},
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
//	go test -tags=manual -run=NONE -bench=ALoudTeam/256/slow-database -benchtime=1x -v ./test/neighbours
func BenchmarkALoudTeam(b *testing.B) {
	for _, mib := range []int{256, 512} {
		b.Run(fmt.Sprint(mib), func(b *testing.B) { printTable(b, slices.Concat(scenarios, pairsOf(heaviest)), mib) })
	}
}

// heaviest are the loads that take most memory, each in another way.
var heaviest = []scenario{
	{"slow-database", sendBatchesToASlowDatabase},
	{"hanging-batches", renewInBatchesAtAHangingTarget},
	{"hanging-renewals", renewAtHangingTargets},
	{"lock-waiters", waitForALock},
	{"unfinished-bodies", leaveBodiesUnfinished},
}

// pairsOf returns a scenario for each two of some loads, which runs them together.
func pairsOf(loads []scenario) (pairs []scenario) {
	for i, first := range loads {
		for _, second := range loads[i+1:] {
			pairs = append(pairs, scenario{first.name + "-and-" + second.name, func(l *loudTeam) { l.runTogether(first, second) }})
		}
	}
	return pairs
}

// printTable measures scenarios on nodes with so many MiB, and prints a row for each.
func printTable(b *testing.B, scenarios []scenario, mib int) {
	var rows []string
	for _, scenario := range scenarios {
		b.Run(scenario.name, func(b *testing.B) {
			cells := measure(b, scenario.run, mib)
			rows = append(rows, fmt.Sprintf("| `%s` | %s |", scenario.name, strings.Join(cells, " | ")))
		})
	}

	if len(rows) == 0 {
		b.Fatal("no scenario has a result")
	}
	fmt.Printf("\n%s\n%s\n\n", tableHead, strings.Join(rows, "\n"))
}

// measure runs one scenario, and returns the cells of its row after the name.
func measure(b *testing.B, scenario func(*loudTeam), mib int) []string {
	confineNodes(b, mib)
	cluster := startCluster(b, mib)
	cluster.fillAQuarter(mib)
	peakMemory := cluster.watchMemory()
	quiet := startQuietTeam(cluster)
	loud := newLoudTeam(cluster, quiet)

	scenario(loud)

	// The load goes on until the quiet team's last calls have returned, so that its end does not shorten them.
	lost := quiet.stop()
	loud.stop()

	quiet.log()
	loud.outcomes.log(b, "the loud team")

	peak := peakMemory()
	kind, slowest := quiet.timings.slowest()
	return []string{
		strings.Join(loud.reached, "; "),
		fmt.Sprintf("%d of %d", lost, keptLeases),
		fmt.Sprintf("%d of %d", quiet.failures.sum(), quiet.calls.Load()),
		milliseconds(quiet.timings.percentile(singleRenewal, 99)),
		milliseconds(quiet.timings.percentile(batchedRenewal, 99)),
		fmt.Sprintf("%s (%s)", milliseconds(slowest), kind),
		peak,
	}
}

func milliseconds(d time.Duration) string { return fmt.Sprintf("%d ms", d.Milliseconds()) }
