//go:build system

package ui

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/leasehold/leasehold/test/harness"
)

// TestProblemsOfAMember: a problem of one node shows on the pages of another, for as long as it lasts.
func TestProblemsOfAMember(t *testing.T) {
	damaged := filepath.Join(cluster.Dir, "n2", "data", "snapshot.damaged")
	if err := os.Mkdir(damaged, 0o700); err != nil {
		t.Fatal(err)
	}
	remove := func() {
		if err := os.Remove(damaged); err != nil && !errors.Is(err, os.ErrNotExist) {
			t.Error(err)
		}
	}
	t.Cleanup(remove)

	p := newTab(t, cluster.Nodes[0])
	p.logIn(cluster.Token)
	p.sees("What expires next", "n2: a damaged snapshot was set aside", "snapshot.damaged")

	p.goTo("cluster")
	p.sees("n2: a damaged snapshot was set aside", "1 problem")
	p.until("the disk of each member", `[...document.querySelectorAll('[data-resources] [data-label="Disk free"]')]
		.filter((cell) => /iB of .*iB$/.test(cell.textContent)).length === 3`)

	remove()
	p.until("the end of the problem",
		`!document.querySelector("[data-problem]") && document.querySelectorAll("[data-node] .badge.good").length === 3`)
}

func TestLastBackup(t *testing.T) {
	p := newTab(t, cluster.Nodes[2])
	p.logIn(cluster.Token)
	command(t, "operator", "raft", "snapshot", "save", filepath.Join(t.TempDir(), "backup.snap"))
	p.until("the time of the backup", `/^Last backup: (now|.* ago)$/.test(document.querySelector(".backup")?.innerText)`)
}

// TestUploadAndSealSourceFail has a node of its own, whose store refuses everything and whose source of the seal key is broken.
func TestUploadAndSealSourceFail(t *testing.T) {
	store := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) }))
	t.Cleanup(store.Close)
	own, err := harness.StartPrepared(1, "92", func(string) ([]string, error) {
		const upload = "LEASEHOLD_STORAGE__SNAPSHOT_UPLOAD__AWS_"
		return append(harness.Steady(), "LEASEHOLD_STORAGE__SNAPSHOT_DIR="+t.TempDir(),
			upload+"S3_BUCKET=backups", upload+"S3_REGION=test", upload+"S3_ENDPOINT="+store.URL, upload+"S3_FORCE_PATH_STYLE=true",
			upload+"ACCESS_KEY_ID=test", upload+"SECRET_ACCESS_KEY=only-for-the-test",
			"LEASEHOLD_SEAL__COMMAND__WRAP=/bin/false", "LEASEHOLD_SEAL__COMMAND__UNWRAP=/bin/false"), nil
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(own.Wipe)

	p := newTab(t, own.Nodes[0])
	p.logIn(own.Token)
	problems := []string{"n1: a source of the seal key does not work", "n1: backups do not reach the store"}
	p.sees(problems...)
	p.sees("Last backup: none known, and new ones fail")

	p.goTo("cluster")
	p.sees("Resources")
	p.sees(problems...)
}
