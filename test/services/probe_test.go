//go:build system

package services

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/test/harness"
)

// The sidecar has the service's image, which may have no shell and no "test". A probe that cannot run would keep the pod from starting.
func TestTheProbeOfTheSidecarNeedsOnlyTheBinary(t *testing.T) {
	t.Parallel()
	cluster, err := harness.Start(1, "73")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cluster.Wipe)

	manifest, err := os.ReadFile(filepath.Join(cluster.Root, "packaging/kubernetes/examples/sidecar.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	found := regexp.MustCompile(`(?s)startupProbe:.*?command: \[(.*?)\]`).FindSubmatch(manifest)
	if found == nil {
		t.Fatal("the example has no startup probe with a command")
	}

	dir := t.TempDir()
	words := strings.Split(strings.ReplaceAll(string(found[1]), "/run/shop", dir), ", ")
	if words[0] != "leasehold" {
		t.Fatalf("the probe runs %q, want leasehold", words[0])
	}

	// There is no token, so a probe that sent a request would fail.
	probe := func() (string, error) {
		cmd := exec.Command(cluster.Bin, words[1:]...)
		cmd.Env = []string{"VAULT_ADDR=http://127.0.0.1:" + cluster.Ports + "10"}
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	if out, err := probe(); err == nil {
		t.Errorf("without the file, the probe succeeds with %q, want a failure", out)
	}

	if err := os.WriteFile(filepath.Join(dir, "pg_service.conf"), []byte("[app]\npassword=hunter2\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := probe(); err != nil || strings.Contains(out, "hunter2") {
		t.Errorf("with the file, got %q (%v), want a success without the password", out, err)
	}
}
