//go:build integration

package failover

import (
	"strings"
	"testing"
)

// TestFaults kills, pauses and restarts three nodes under load, and no guarantee may be broken. (S1 to S3, S5 to S8, S12, S13, S15,
// S18, S20, S28, S29, S31, L1, L2, L5, L6, L9, L13)
func TestFaults(t *testing.T) {
	only := []string{killLeader, killAll, pauseLeader, stopLeader, rollingRestart}
	play(t, Options{Kills: envInt(t, "LEASEHOLD_KILLS", 8), Others: 1, Only: strings.Join(only, ",")}, startPlain(t), nil)
}
