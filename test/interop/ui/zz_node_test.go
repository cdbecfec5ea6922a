//go:build system

package ui

import (
	"fmt"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// TestNodeDies: the page shows a killed node as dead, and continues at the other nodes. The test comes last because it removes a
// node.
func TestNodeDies(t *testing.T) {
	leader, err := cluster.Leader()
	if err != nil {
		t.Fatal(err)
	}

	other := (leader + 1) % len(cluster.Nodes)
	p, lost := newTab(t, cluster.Nodes[other]), newTab(t, cluster.Nodes[leader])
	expected := []string{"status of 503", "ERR_CONNECTION_REFUSED", "ERR_CONNECTION_RESET", "ERR_EMPTY_RESPONSE", "status of 504"}
	p.expect(expected...)
	lost.expect(expected...)
	p.logIn(cluster.Token)
	lost.logIn(cluster.Token)

	p.goTo("cluster")
	p.until("three members",
		`document.querySelectorAll("[data-node]").length === 3 && document.querySelectorAll("[data-node] .badge.good").length === 3`)
	lost.sees("What expires next")

	if _, err := cluster.Script("kill", fmt.Sprint(leader+1)); err != nil {
		t.Fatal(err)
	}
	dead := fmt.Sprintf(`document.querySelector('[data-node="n%d"]')`, leader+1)
	p.until("the dead node", dead+`?.textContent.includes("not answering")`)
	p.until("another leader", `[...document.querySelectorAll("[data-node]")].some((r) => r.dataset.node !== "`+fmt.Sprintf("n%d",
		leader+1)+`" && r.textContent.includes("leader"))`)
	p.sees("2 of 3")

	p.goTo("overview")
	p.sees("What expires next", "not answering", fmt.Sprintf("Node n%d is down", leader+1),
		"2 of 3 voters work: one more failure stops the cluster.", "(of the nodes that answer)")

	// The page of the dead node keeps its data and shows how old it is.
	lost.sees("Reconnecting", "What expires next")
	lost.until("the age of the data", `/What you see is \d+[sm]/.test(document.querySelector(".banner")?.textContent)`)

	if _, err := cluster.Script("start", fmt.Sprint(leader+1)); err != nil {
		t.Fatal(err)
	}
	lost.until("it goes on by itself", `document.querySelector(".link.live") && !document.querySelector(".banner")`)
	p.until("no banner", `!document.querySelector("[data-node-down]")`)
	p.goTo("cluster")
	p.until("three members again", `document.querySelectorAll("[data-node] .badge.good").length === 3`)
}

// TestNoLeader: without a majority the page still opens. It shows the members, what they said last, and what to do, also to somebody
// who logs in now, and goes on by itself afterwards.
func TestNoLeader(t *testing.T) {
	open, late := newTab(t, cluster.Nodes[0]), newTab(t, cluster.Nodes[0])
	for _, p := range []*tab{open, late} {
		p.expect("status of 503", "status of 504", "status of 403", "status of 412", "ERR_") // while there is no leader
	}
	open.logIn(cluster.Token)
	open.sees("What expires next")

	for _, node := range []string{"2", "3"} {
		if _, err := cluster.Script("kill", node); err != nil {
			t.Fatal(err)
		}
	}
	t.Cleanup(func() { _, _ = cluster.Script("up") })
	open.sees("The cluster has no leader.", "1 of 3 voters answers, and 2 are needed.", "Start the others with their data: n2, n3.")
	open.until("what a dead member said last",
		`/[1-9]/.test(document.querySelector('[data-node="n2"] [data-label="Applied"]')?.textContent)`)
	open.sees("What expires next") // the last data is still there

	late.run(chromedp.Reload())
	late.sees("nobody can log in by name")
	late.typeInto("#token", cluster.Token)
	late.keys(kb.Enter)
	late.sees("No leader", "Start the others with their data: n2, n3.")
	late.goTo("cluster")
	late.sees("1 of 3")

	for _, node := range []string{"2", "3"} {
		if _, err := cluster.Script("start", node); err != nil {
			t.Fatal(err)
		}
	}
	open.until("it goes on by itself", `document.querySelector(".link.live") && !document.querySelector(".missing")`)
	late.until("three healthy members",
		`document.querySelectorAll("[data-node] .badge.good").length === 3 && !document.querySelector(".outage")`)
}
