//go:build system

package process

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// TestScheduledSnapshots: only the leader saves scheduled snapshots, and after it is killed, the next leader does. The oldest
// files are deleted. The command line verifies and restores a file, and the restored state is held.
func TestScheduledSnapshots(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	c.script("down")
	dir := func(node int) string { return filepath.Join(c.Dir, fmt.Sprintf("backups-%d", node)) }
	for _, node := range c.others() {
		c.configureStorage(node, fmt.Sprintf("snapshot_dir = %q\nsnapshot_every = \"1s\"\nsnapshot_keep = 3\n", dir(node)))
	}
	c.script("up")

	saved := func(node int) []string {
		files, err := filepath.Glob(filepath.Join(dir(node), "*.snap"))
		if err != nil {
			t.Fatal(err)
		}
		return files
	}

	c.mount("slots")
	id := c.issue(1, "slots/a", `{"ttl":"1h"}`)
	leader := c.leader()
	eventually(t, "the leader has saved three and removed the first", func() bool {
		return len(saved(leader)) == 3 && strings.Count(c.log(leader), "scheduled snapshot saved") > 3
	})
	for _, node := range c.others(leader) {
		if files := saved(node); len(files) > 0 && !strings.Contains(c.log(node), "leading term") {
			t.Errorf("node %d, which does not lead, has %q", node, files)
		}
	}

	c.script("kill", fmt.Sprint(leader))
	next := leader
	eventually(t, "the next leader saves", func() bool {
		next = c.leader()
		return next != leader && len(saved(next)) > 0
	})

	files := saved(next)
	slices.Sort(files)
	newest := files[len(files)-1]
	backup := filepath.Join(t.TempDir(), "kept.snap")
	text, err := os.ReadFile(newest)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(backup, text, 0o600); err != nil { // before the schedule deletes the original
		t.Fatal(err)
	}
	out, err := c.cli(next, "operator", "raft", "snapshot", "inspect", backup)
	if err != nil {
		t.Fatalf("inspect: %v: %s", err, out)
	}
	if !strings.Contains(out, "Cluster ID") {
		t.Fatalf("inspect: got %s, want the Cluster ID", out)
	}

	c.must(204, next, "PUT", "sys/leases/revoke", `{"lease_id":"`+id+`","sync":true}`)
	if out, err := c.cli(next, "operator", "raft", "snapshot", "restore", "-rewind", backup); err != nil {
		t.Fatalf("restore: %v: %s", err, out)
	}
	c.script("start", fmt.Sprint(leader))
	c.awaitSameState(1, 2, 3)
	for _, node := range c.others() {
		if r := c.lookup(node, id); r.status != 200 {
			t.Errorf("node %d: the lease of the snapshot is %v, want 200", node, r)
		} else if !strings.Contains(r.body, "a snapshot was restored") {
			t.Errorf("node %d: the lease of the snapshot is %v, want it held", node, r)
		}
	}

	c.must(204, next, "DELETE", "sys/storage/raft/hold", "")
}

// TestScheduledSnapshotsNeedADirectory: a node does not start if it cannot write to the directory, and names the setting.
func TestScheduledSnapshotsNeedADirectory(t *testing.T) {
	t.Parallel()
	c := start(t, 1)
	c.script("stop", "1")
	c.configureStorage(1, "snapshot_dir = \"/proc/backups\"\n")
	if out, err := c.Script("start", "1"); err == nil {
		t.Fatalf("the node starts: %s", out)
	}
	log := c.log(1)
	if !strings.Contains(log, "storage.snapshot_dir: ") {
		t.Errorf("its log ends with %q, want it to name storage.snapshot_dir", log[max(0, len(log)-300):])
	}
	if !strings.Contains(log, "may write to") {
		t.Errorf("its log ends with %q, want the advice on a directory that it may write to", log[max(0, len(log)-300):])
	}
}
