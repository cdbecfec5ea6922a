//go:build system

package ui

import (
	"fmt"
	"testing"

	"github.com/chromedp/chromedp"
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

func TestTheOverviewBeginsWithTheClusterAndLeavesCellsEmpty(t *testing.T) {
	team(t, "calm")
	for i := range 9 {
		team(t, fmt.Sprint("calm/team-", i), "db")
	}
	issue(t, "calm/team-0/db/app", "1h")

	p := newTab(t, cluster.Nodes[1])
	p.logIn(cluster.Token)
	p.goTo("overview?namespace=calm")
	p.row("calm/team-0", "1", "")
	p.until("no zero for irrevocable leases", `document.querySelector("[data-most]")?.lastChild.textContent === ""`)
	p.until("three members", `document.querySelectorAll(".strip li").length === 3`)

	for _, width := range []int64{1280, 360} {
		p.run(chromedp.EmulateViewport(width, 640))
		if bottom := js[float64](p, `document.querySelector(".strip").getBoundingClientRect().bottom + scrollY`); bottom > 640 {
			t.Errorf("%d wide, the members end at %.0f, below the first screen", width, bottom)
		}
	}
}
