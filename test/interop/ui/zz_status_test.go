//go:build system

package ui

import (
	"fmt"
	"testing"
)

// TestStatusWithoutLeader: while a node responds but has no leader, the line below the navigation says so, also on the view that this
// node can still fill by itself.
func TestStatusWithoutLeader(t *testing.T) {
	p := newTab(t, cluster.Nodes[0])
	p.expect("status of 503", "status of 504", "status of 412", "ERR_")
	status := func(want string) {
		t.Helper()
		p.until("the status "+want, fmt.Sprintf(`document.querySelector(".link")?.textContent.startsWith(%q)`, want))
	}

	p.logIn(cluster.Token)
	p.goTo("cluster")
	status("Live")

	t.Cleanup(func() { _, _ = cluster.Script("up") })
	for _, node := range []string{"2", "3"} {
		if _, err := cluster.Script("kill", node); err != nil {
			t.Fatal(err)
		}
	}
	p.sees("The cluster has no leader.", "Version here")
	status("No leader")

	p.goTo("leases")
	p.sees("Nothing is issued, renewed, revoked or destroyed until there is one.")
	status("No leader")

	for _, node := range []string{"2", "3"} {
		if _, err := cluster.Script("start", node); err != nil {
			t.Fatal(err)
		}
	}
	status("Live")
}
