//go:build integration

package repository

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// The tests of "leasehold connect" start each database's own client. A machine that has run the system tests has them all, and would
// hide that one is not installed for the integration tests.
func TestTheIntegrationTestsInstallEachDatabasesClient(t *testing.T) {
	onlyTools := t.TempDir()
	for _, tool := range []string{"awk", "grep", "tr", "xargs"} {
		path, err := exec.LookPath(tool)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.Symlink(path, filepath.Join(onlyTools, tool)); err != nil {
			t.Fatal(err)
		}
	}

	list := exec.Command("bash", "scripts/deps.sh", "-missing", "integration")
	list.Env = []string{"PATH=" + onlyTools}
	out, err := list.CombinedOutput()
	if err != nil {
		t.Fatalf("%v:\n%s", err, out)
	}

	missing := strings.Fields(string(out))
	for _, want := range []string{"postgresql-client", "mariadb-client-core", "redis-tools"} {
		if !slices.Contains(missing, want) {
			t.Errorf("the packages to install lack %s: %v", want, missing)
		}
	}
}
