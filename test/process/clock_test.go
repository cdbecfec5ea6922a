//go:build system

package process

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/test/failover/faults"
	"github.com/leasehold/leasehold/test/harness"
)

// startWithClock starts n nodes with an adjustable clock. set sets the error of the clock, a duration such as "72h".
func startWithClock(t *testing.T, n int) (c *cluster, set func(off string)) {
	t.Helper()
	work := t.TempDir()
	bin, clock := filepath.Join(work, "leasehold"), filepath.Join(work, "clock")
	// As for old binaries, "go run" keeps the linked one.
	build := exec.Command("go", "run", "-tags", faults.ClockTag, "-exec=cp", "./cmd/leasehold", bin)
	build.Dir = "../.."
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	set = func(off string) {
		if err := os.WriteFile(clock, []byte(off), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	set("0s")
	c = started(t)(harness.StartPrepared(n, takePorts(t), func(string) ([]string, error) {
		return append(harness.Steady(), "LEASEHOLD_BIN="+bin, faults.ClockVariable+"="+clock), nil
	}))
	return c, set
}

// TestS2_AnOperatorConfirmsThatALongOutagePassed follows "After a long outage" in docs/operate/lost-majority.md. 15 days pass while all
// nodes are down, and one node does not come back. Leases whose time is over stay active until an operator who has the seal key
// confirms the time. (S2)
func TestS2_AnOperatorConfirmsThatALongOutagePassed(t *testing.T) {
	t.Parallel()
	c, set := startWithClock(t, 3)
	c.mount("slots")
	short, long := c.issue(1, "slots/a", `{"ttl":"2h"}`), c.issue(2, "slots/a", `{"ttl":"500h"}`)
	key := "-seal-key-file=" + filepath.Join(c.Dir, "seal.key")

	switch out, errs, code := c.CLI("operator", "clock", "confirm", key); {
	case code != 1:
		t.Errorf("without an outage: exit code = %d, want 1: %s%s", code, out, errs)
	case !strings.Contains(errs, "There is nothing to confirm"):
		t.Errorf("without an outage: got %s%s, want that there is nothing to confirm", out, errs)
	}

	c.script("down")
	set("360h")
	for _, node := range []string{"1", "2"} {
		c.script("start", node)
	}
	eventually(t, "a leader", func() bool { return c.lookup(1, short).status == 200 })
	since := c.issue(1, "slots/a", `{"ttl":"2h"}`)

	out, errs, code := c.CLI("operator", "clock")
	if code != 0 {
		t.Errorf("operator clock: exit code = %d, want 0: %s%s", code, out, errs)
	}
	if !strings.Contains(out, "which would expire 2 leases and tokens") {
		t.Errorf("operator clock: got %s, want that 2 leases and tokens would expire", out)
	}
	if !strings.Contains(out, "no answer") {
		t.Errorf("operator clock: got %s, want no answer from the node that is down", out)
	}
	if !strings.Contains(errs, "leasehold operator clock confirm") {
		t.Errorf("operator clock: standard error = %q, want the command that confirms", errs)
	}

	switch out, errs, code := c.CLI("operator", "members"); {
	case code != 0:
		t.Errorf("operator members: exit code = %d, want 0: %s%s", code, out, errs)
	case !strings.Contains(errs, "leasehold operator clock"):
		t.Errorf("members do not say that the time is to be confirmed: %s%s", out, errs)
	}

	foreign := filepath.Join(t.TempDir(), "seal.key")
	if err := os.WriteFile(foreign, []byte(strings.Repeat("A", 43)+"="), 0o600); err != nil {
		t.Fatal(err)
	}
	switch _, errs, code := c.CLI("operator", "clock", "confirm", "-seal-key-file="+foreign); {
	case code != 2:
		t.Errorf("a root token and another key: exit code = %d, want 2: %s", code, errs)
	case !strings.Contains(errs, "not made with the seal key"):
		t.Errorf("a root token and another key: got %s, want that it was not made with the seal key", errs)
	}

	switch _, errs, code := c.CLI("operator", "clock", "confirm", key, "-by=400h"); {
	case code != 2:
		t.Errorf("more than the clocks show: exit code = %d, want 2: %s", code, errs)
	case !strings.Contains(errs, "cannot advance by 400h"):
		t.Errorf("more than the clocks show: got %s, want that it cannot advance by 400h", errs)
	}
	for _, id := range []string{short, long} {
		if r := c.lookup(2, id); r.status != 200 {
			t.Fatalf("a lease ended before the time was confirmed: %v", r)
		}
	}

	switch out, errs, code := c.CLI("operator", "clock", "confirm", key); {
	case code != 0:
		t.Fatalf("confirm: exit code = %d, want 0: %s%s", code, out, errs)
	case !strings.Contains(errs, "issued or renewed since the restart"):
		t.Fatalf("confirm: got %s%s, want a note on what was issued or renewed since the restart", out, errs)
	}
	eventually(t, "the leases of two hours end", func() bool { return c.lookup(2, short).status == 400 && c.lookup(2, since).status == 400 })
	if r := c.lookup(1, long); r.status != 200 {
		t.Errorf("the lease of 500 hours: %v", r)
	}

	c.script("start", "3")
	leader := c.leader()
	c.script("kill", fmt.Sprint(leader))
	eventually(t, "another leader", func() bool { return c.lookup(c.others(leader)[0], long).status == 200 })
	if r := c.lookup(c.others(leader)[0], short); r.status != 400 {
		t.Errorf("after the leader was lost: %v, want the lease ended", r)
	}
}
