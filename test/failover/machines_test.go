//go:build system

package failover

import (
	"strings"
	"testing"
)

// TestFaultsOfMachines is TestFaults with faults of disks, links and clocks.
func TestFaultsOfMachines(t *testing.T) {
	only := []string{
		killLeader, emptiedDisk, "power cut of all", "short hang of the leader's disk",
		"symmetric partition of the leader", "one-way partition: the leader's calls reach nobody", "clock of the leader an hour ahead",
	}
	c, env := startInEnvironment(t)
	play(t, Options{Kills: envInt(t, "LEASEHOLD_KILLS", 12), Others: 1, Only: strings.Join(only, ",")}, c, env)
}
