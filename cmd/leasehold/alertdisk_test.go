//go:build system

package main

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/test/harness"
)

// TestTheSeriesOfAFullDiskOccur is the scenario of TestEverySeriesOfAnAlertOccurs that needs root, to mount a small file system.
func TestTheSeriesOfAFullDiskOccur(t *testing.T) {
	alertScenario{"a full disk", fullDisk, fullDiskSelectors}.play(t)
}

func fullDisk(t *testing.T, w *seriesWatch) {
	args, dir := single(t, key(1))
	data := filepath.Join(dir, "data")
	harness.SmallDisk(t, data, "24m")
	s := watchServer(t, w, http.DefaultClient, args...)
	s.must("POST", "sys/mounts/kv", `{"type":"kv"}`)

	value, scrape := `{"k":"`+strings.Repeat("x", 200<<10)+`"}`, w.scrape
	w.scrape = func() string {
		for range 5 {
			s.try("POST", "kv/a", value) // fails in the end
		}
		return scrape()
	}
	w.await(`vault_raft_boltdb_storeLogs{quantile="0.99"}`, above(0))

	if err := os.WriteFile(filepath.Join(data, "filler"), make([]byte, 24<<20), 0o600); err == nil {
		t.Fatal("the disk is larger than it should be")
	}
	w.await("leasehold_disk_full", equal(1))

	status, text := s.try("GET", "sys/health?voter=true", "")
	if status != http.StatusServiceUnavailable {
		t.Errorf("the readiness of a node with a full disk: status = %d, want 503: %s", status, text)
	}
	if !strings.Contains(text, `"disk_full"`) {
		t.Errorf("the readiness of a node with a full disk: got %s, want disk_full in it", text)
	}
}

// The operator is warned long before a disk is full, also if the audit log has a disk of its own. The node serves as before.
func TestADiskThatIsAlmostFullIsReported(t *testing.T) {
	t.Parallel()
	const size, filled = 256 << 20, 224 << 20
	args, dir := single(t, key(1))
	data, logs := filepath.Join(dir, "data"), filepath.Join(dir, "logs")
	harness.SmallDisk(t, data, fmt.Sprint(size))
	harness.SmallDisk(t, logs, "8m")
	link := filepath.Join(dir, "audit.log")
	if err := os.Symlink(filepath.Join(logs, "audit.log"), link); err != nil {
		t.Fatal(err)
	}

	w := &seriesWatch{t: t}
	s := watchServer(t, w, http.DefaultClient, args...)
	s.must("POST", "sys/audit/file", fmt.Sprintf(`{"type":"file","options":{"file_path":%q}}`, link))
	w.await("leasehold_disk_size_bytes", equal(size))
	w.await("leasehold_disk_free_bytes", above(filled))

	for _, c := range []struct {
		disk, named string
		bytes       int
	}{{data, data, filled}, {logs, link, 7500 << 10}} {
		w.await(`leasehold_problem{kind="disk_low"}`, equal(0))
		filler := filepath.Join(c.disk, "filler")
		if err := os.WriteFile(filler, make([]byte, c.bytes), 0o600); err != nil {
			t.Fatal(err)
		}

		w.await(`leasehold_problem{kind="disk_low"}`, equal(1))
		if _, members := s.try("GET", "sys/ha-status", ""); !strings.Contains(members, c.named+" has ") {
			t.Errorf("the members' problems do not name %s: %s", c.named, members)
		}
		w.server.awaitMatch(`level=WARN msg="a disk is almost full.*` + c.named + " has ")
		if status, text := s.try("GET", "sys/health?voter=true", ""); status != http.StatusOK {
			t.Errorf("the readiness of a node with little space in %s: got %d %s", c.disk, status, text)
		}

		if err := os.Remove(filler); err != nil {
			t.Fatal(err)
		}
	}
}
