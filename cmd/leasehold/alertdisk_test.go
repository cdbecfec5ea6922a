//go:build system

package main

import (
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
	if status != http.StatusServiceUnavailable || !strings.Contains(text, `"disk_full"`) {
		t.Errorf("the readiness of a node with a full disk: got %d %s", status, text)
	}
}
