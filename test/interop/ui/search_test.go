//go:build system

package ui

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// found is the IDs in the table of a search, in order.
const found = `[...document.querySelectorAll(".found [data-lease]")].map((r) => r.dataset.lease).join()`

// TestSearch finds the leases of one requester, sorts them, and gets from the overview to those that end soon. The state is in the
// address, so that a reload and a step back show the same.
func TestSearch(t *testing.T) {
	mount(t, "sought", "lease", "{}")
	ann := token(t, "sought-ann", `path "sought/*" { capabilities = ["create", "update"] }`)
	long, short := issueAs(t, ann, "sought/builds", "3h"), issueAs(t, ann, "sought/builds", "50m")
	other := issue(t, "sought/builds", "40m")
	lookup, _ := ask(t, 200, "PUT", "sys/leases/lookup", fmt.Sprintf(`{"lease_id":%q}`, long))["data"].(map[string]any)
	requester, _ := lookup["requester"].(map[string]any)
	who, _ := requester["display_name"].(string)
	if who == "" {
		t.Fatalf("the lookup shows no requester: %v", lookup)
	}

	p := newTab(t, cluster.Nodes[1])
	p.logIn(cluster.Token)
	p.goTo("leases/sought/") // elsewhere is the lease of her token
	p.until("a prefix that ends in a slash", `document.querySelector("[data-total]")?.dataset.total === "3"`)
	p.unfoldFilters()
	js[bool](p, `(document.getElementById("criterion").value = "display_name",
		document.getElementById("criterion").dispatchEvent(new Event("change")))`)
	p.typeInto("#sought", who)
	p.keys(kb.Enter)
	shows := func(what string, ids ...string) {
		t.Helper()
		p.until(what, fmt.Sprintf("%s === %q", found, strings.Join(ids, ",")))
	}
	p.until("both of her leases", found+`.split(",").length === 2`)
	p.press(".found thead", "Ends")
	shows("the one that ends first, first", short, long)
	p.press(".found thead", "Ends ↑")
	shows("the other one first", long, short)
	p.run(chromedp.Reload())
	shows("the same after a reload", long, short)
	js[bool](p, "history.back() ?? true")
	shows("the former order after a step back", short, long)
	p.openLease(short)
	p.sees("Requested by", who)

	p.goTo("overview")
	p.until("who has the most leases", `document.querySelector(".most [data-most]")`)
	p.press("main", "Ending within the hour")
	p.until("those that end soon",
		fmt.Sprintf(`%[1]s.includes(%[2]q) && %[1]s.includes(%[3]q) && !%[1]s.includes(%[4]q)`, found, other, short, long))

	p.goTo("leases/sought?display_name=" + who)
	p.press("main", "Revoke all found …")
	p.until("the count", `document.querySelector("dialog [data-count]")?.textContent === "2 leases"`)
	p.until("the focus in the field", `document.activeElement?.matches("dialog input")`)
	p.keys("revoke")
	p.press("dialog", "Revoke 2 leases")
	p.until("the result", `document.querySelector("dialog [data-done]")`)
	p.press("dialog", "Close")
	p.sees("No match")
	if ttlOf(t, other) == 0 {
		t.Errorf("%s was revoked although it was not found", other)
	}
	if ttlOf(t, long) != 0 {
		t.Errorf("%s lives although it was found", long)
	}

	p.expect("status of 400")
	p.goTo("leases?status=sleeping")
	p.sees("sleeping")
}
