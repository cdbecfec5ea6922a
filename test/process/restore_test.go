//go:build integration

package process

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestS23_ALostClusterComesBack saves a snapshot of a cluster that is then lost. A new cluster with the same seal key accepts the
// snapshot only with -force. The lease is there, and all nodes hold back every destruction until an operator releases it. (S23,
// T11)
func TestS23_ALostClusterComesBack(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	cli := func(want int, args ...string) string {
		t.Helper()
		stdout, stderr, code := c.CLI(args...)
		if code != want {
			t.Fatalf("leasehold %s: exit code %d, want %d: %s%s", strings.Join(args, " "), code, want, stdout, stderr)
		}
		return stdout + stderr
	}

	file := filepath.Join(t.TempDir(), "backup.snap")
	cli(0, "secrets", "enable", "-path=slots", "lease")
	cli(0, "write", "slots/a", "ttl=1h")
	cli(0, "operator", "raft", "snapshot", "save", file)
	if out := cli(0, "operator", "raft", "snapshot", "inspect", file); !strings.Contains(out, "Cluster ID") {
		t.Errorf("inspect says %q", out)
	}

	c.script("down")
	for _, name := range []string{"n1", "n2", "n3"} { // the keys and the configuration stay
		if err := os.RemoveAll(filepath.Join(c.Dir, name, "data")); err != nil {
			t.Fatal(err)
		}
	}
	c.script("up", "3")
	if out := cli(2, "list", "sys/leases/lookup/slots"); strings.Contains(out, "a/") {
		t.Fatalf("the new cluster has %q", out)
	}

	if out := cli(2, "operator", "raft", "snapshot", "restore", file); !strings.Contains(out, "-force") {
		t.Errorf("the snapshot of another cluster is refused with %q", out)
	}

	cli(0, "operator", "raft", "snapshot", "restore", "-force", file)
	for i := range 3 {
		status, body, err := c.Do(i, "GET", "/v1/sys/storage/raft/hold", "")
		switch {
		case err != nil:
			t.Errorf("node %d: read the hold: %v", i, err)
		case status != 200:
			t.Errorf("node %d: got %d %s, want 200", i, status, body)
		case !strings.Contains(body, `"held":true`):
			t.Errorf("node %d: got %s, want it held", i, body)
		}
	}
	if out := cli(0, "list", "sys/leases/lookup/slots"); !strings.Contains(out, "a/") {
		t.Errorf("the leases are %q", out)
	}
	if out := cli(0, "status"); !strings.Contains(out, "Held") {
		t.Errorf("status says %q", out)
	}

	cli(0, "operator", "raft", "snapshot", "release")
	for i := range 3 {
		status, body, err := c.Do(i, "GET", "/v1/sys/storage/raft/hold", "")
		switch {
		case err != nil:
			t.Errorf("node %d: read the hold after the release: %v", i, err)
		case status != 200:
			t.Errorf("node %d: got %d %s after the release, want 200", i, status, body)
		case !strings.Contains(body, `"held":false`):
			t.Errorf("node %d: got %s, want it released", i, body)
		}
	}
}
