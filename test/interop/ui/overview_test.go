//go:build system

package ui

import (
	"fmt"
	"testing"
)

// TestOverviewShowsTheLargest: if there are more prefixes than rows, the page shows those with the most leases. The exact time of
// an end appears under the pointer.
func TestOverviewShowsTheLargest(t *testing.T) {
	team(t, "largest", "zz-large")
	for i := range 8 {
		ask(t, 204, "POST", fmt.Sprint("largest/sys/mounts/aa", i), `{"type":"lease"}`)
		issue(t, fmt.Sprintf("largest/aa%d/one", i), "1h")
	}
	sendMany(t, 60, func(int) (string, string) { return "largest/zz-large/many", `{"ttl":"1h"}` })

	p := newTab(t, cluster.Nodes[0])
	p.logIn(cluster.Token)
	p.goTo("overview?namespace=largest")
	p.until("the largest prefix", `[...document.querySelectorAll(".wide-first tbody th")].some((th) => th.textContent === "zz-large/")`)
	p.until("the way to the others", `[...document.querySelectorAll(".panel-head a")].some((a) => a.textContent === "All prefixes")`)
	js[bool](p, `document.querySelector(".wide-first time").dispatchEvent(new MouseEvent("mouseover", { bubbles: true }))`)
	p.until("the exact time", `/^\d\d \w+ \d{4}, \d\d:\d\d:\d\d/.test(document.getElementById("tip").textContent)`)
}
