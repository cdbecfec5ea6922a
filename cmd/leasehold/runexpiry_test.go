//go:build integration

package main

import (
	"testing"
	"time"
)

// TestRunTriesToRevokeUntilTheLeaseEnds needs a machine that does not stall for seconds: the command must end before its lease does.
func TestRunTriesToRevokeUntilTheLeaseEnds(t *testing.T) {
	t.Parallel()
	begin := time.Now()
	run := runUntilItHangs(t, `{"lease_id":"slots/a/1","lease_duration":5,"renewable":true}`, "sys/leases/revoke/")
	if code := run.awaitEnd(); code != 0 {
		t.Errorf("the lease has ended: exit code %d, want the command's 0:\n%s", code, run.output())
	}
	if took := time.Since(begin); took < 4*time.Second {
		t.Errorf("it gave up after %v, want it to try to the end of the lease", took)
	}
}
