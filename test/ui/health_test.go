//go:build system

package ui

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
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
