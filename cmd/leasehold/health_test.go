package main

import (
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/test/harness"
)

// TestAProblemIsShownWhileItLasts follows one problem through a real server. Callers without a token learn of it, but not its details.
func TestAProblemIsShownWhileItLasts(t *testing.T) {
	t.Parallel()
	args, dir := single(t, key(1))
	s := startServer(t, args...)
	api := watchedServer{t, http.DefaultClient, "http://" + s.serves()}

	member := func() *client.NodeHealth {
		var status client.HAStatus
		if err := json.Unmarshal([]byte(api.must("GET", "sys/ha-status", "")), &status); err != nil {
			t.Fatal(err)
		}
		return status.Nodes[0].Health
	}
	// The machine may give the node other problems, such as a disk that is slow or nearly full.
	reloadProblems := func() []client.Problem {
		return slices.DeleteFunc(member().Problems, func(p client.Problem) bool { return p.Kind != "reload_failed" })
	}
	reload := func(keys string, problems int) {
		if err := os.WriteFile(filepath.Join(dir, "seal.key"), []byte(keys), 0o600); err != nil {
			t.Fatal(err)
		}
		s.hangUp()
		harness.Eventually(t, "the list of problems to follow", func() bool { return len(reloadProblems()) == problems })
	}

	reload("garbage\n", 1)
	if got := reloadProblems()[0]; !strings.Contains(got.Detail, dir) {
		t.Errorf("got %+v, want reload_failed with the name of the file", got)
	}
	for _, path := range []string{"sys/leader", "sys/health?voter=true"} {
		got := api.must("GET", path, "")
		if !strings.Contains(got, `"reload_failed"`) {
			t.Errorf("%s: got %s, want the problem reload_failed", path, got)
		}
		if strings.Contains(got, dir) {
			t.Errorf("%s: got %s, want it without the details, which name %s", path, got, dir)
		}
	}

	reload(key(1)+"\n", 0)

	if got := member().LastBackup; !got.IsZero() {
		t.Errorf("the last backup is %v before there was one", got)
	}
	api.must("GET", "sys/storage/raft/snapshot", "")
	harness.Eventually(t, "a healthy voter with a disk and a backup", func() bool {
		got := member()
		return got.Healthy && got.Votes && got.DiskFreeBytes > 0 && got.DiskSizeBytes > got.DiskFreeBytes && !got.LastBackup.IsZero()
	})
}
