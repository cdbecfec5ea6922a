//go:build system

package ui

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/network"

	"github.com/leasehold/leasehold/test/harness"
)

// TestTimeline: the page of a lease tells what happened to it, also after it is gone, and keeps up with it by itself.
func TestTimeline(t *testing.T) {
	mount(t, "told", "lease", "{}")
	id := issue(t, "told/one", "1h")
	p := newTab(t, cluster.Nodes[2])
	p.expect("status of 400", "status of 404") // the lease ends, and no other is below its prefix
	p.logIn(cluster.Token)
	p.goTo("lease/" + id)
	p.sees("What happened", "Issued to root")
	ask(t, 200, "PUT", "sys/leases/renew", fmt.Sprintf(`{"lease_id":%q,"increment":"2h"}`, id))
	p.until("the renewal", `document.querySelector('[data-event="renewed"]')`)
	ask(t, 202, "PUT", "sys/leases/revoke", fmt.Sprintf(`{"lease_id":%q}`, id))
	p.sees("This lease has ended", "It is gone, because it was revoked.", "Requested by")
	p.until("its end among the events", `document.querySelector('[data-event="revoked"]')`)

	p.goTo("leases/told")
	p.sees("No leases below this prefix")
	harness.Eventually(t, "a stream of the events below the prefix", func() bool {
		return slices.ContainsFunc(p.requests(), func(r *network.Request) bool {
			return strings.Contains(r.URL, "sys/leases/events?prefix=told%2F") && !strings.Contains(r.URL, "one")
		})
	})
	issue(t, "told/two", "1h")
	p.until("a lease that was issued meanwhile", `document.querySelector(".leases tbody")?.textContent.includes("two/")`)
}
