//go:build system

package ui

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
)

func TestManyRolesHaveALineEachAndAFilter(t *testing.T) {
	ask(t, 204, "POST", "sys/mounts/many", `{"type":"database","config":{"default_lease_ttl":"1h"}}`)
	t.Cleanup(func() { ask(t, 204, "DELETE", "sys/mounts/many", "") })
	for _, host := range []string{"orders", "billing"} {
		ask(t, 204, "POST", "many/config/"+host, `{"plugin_name":"postgresql-database-plugin","allowed_roles":"*","verify_connection":false,
			"connection_url":"postgresql://a:b@127.0.0.1:1/a","client_url":"postgresql://`+host+`.example.com/app"}`)
		for i := range 15 {
			ask(t, 204, "POST", fmt.Sprintf("many/roles/%s-%d", host[:1], i),
				`{"db_name":"`+host+`","default_ttl":"20m","creation_statements":"CREATE ROLE \"{{name}}\" PASSWORD '{{password}}'"}`)
		}
	}

	p := newTab(t, cluster.Nodes[0])
	p.choose("Token")
	p.logInWithFewRights(token(t, "many", `path "many/creds/*" { capabilities = ["read"] }`))
	p.until("30 lines", `[...document.querySelectorAll("[data-offer]")].filter((line) => line.offsetHeight < 45).length === 30`)
	if shown := p.shown(); strings.Index(shown, "What you hold") > strings.Index(shown, "What you may take") {
		t.Errorf("the leases are not first:\n%s", shown)
	}

	p.typeInto("#filter", "Billing -1")
	p.until("the roles b-1 and b-10 to b-14", `document.querySelectorAll("[data-offer]").length === 6`)
	p.sees("PostgreSQL · app on billing.example.com · lasts 20m")

	p.run(chromedp.EmulateViewport(360, 740))
	p.until("no sideways scrolling on a phone", "document.documentElement.scrollWidth <= 360")
}

func TestMyAccessLeadsToARoleBelowWhoseRenewalShortensNothing(t *testing.T) {
	team(t, "below")
	s := newTarget(t)
	s.hooksIn(t, "below/", "vpn", "staff")
	developer := token(t, "below", `path "below/vpn/creds/*" { capabilities = ["read"] }
path "below/sys/leases/lookup" { capabilities = ["update"] }
path "below/sys/leases/renew" { capabilities = ["update"] }`)

	p := newTab(t, cluster.Nodes[1])
	p.choose("Token")
	p.logInWithFewRights(developer)
	p.press(`[data-offer="vpn/creds/staff"]`, "Open in below")
	p.isIn("below")
	p.press("[data-offer]", "Take a credential")
	p.sees("Namespace below", "It is shown only once.")
	p.press("dialog", "Close")
	p.sees("staff at vpn")

	// The lease began with one hour, and the token with two.
	id := js[string](p, `document.querySelector("[data-lease]").dataset.lease`)
	ask(t, 200, "POST", "auth/token/renew", fmt.Sprintf(`{"token":%q,"increment":"20h"}`, developer))
	ask(t, 200, "PUT", "below/sys/leases/renew", fmt.Sprintf(`{"lease_id":%q,"increment":"10h"}`, id))
	expiries := func() (ofLease, ofToken time.Time) {
		return expiryIn(t, ask(t, 200, "PUT", "below/sys/leases/lookup", fmt.Sprintf(`{"lease_id":%q}`, id))),
			expiryIn(t, ask(t, 200, "POST", "auth/token/lookup", fmt.Sprintf(`{"token":%q}`, developer)))
	}
	leaseBefore, tokenBefore := expiries()

	p.press("[data-lease]", "Renew")
	p.sees("Renewed.")

	leaseAfter, tokenAfter := expiries()
	if !leaseAfter.After(leaseBefore) {
		t.Errorf("the lease's expiry went from %s to %s", leaseBefore, leaseAfter)
	}
	if tokenAfter.Before(tokenBefore) {
		t.Errorf("the token's expiry went from %s to %s", tokenBefore, tokenAfter)
	}
}

func TestRenewWithoutALookupDoesNotCutALeaseToItsTokensEnd(t *testing.T) {
	team(t, "blind", "db")
	developer := token(t, "blind", `path "blind/db/*" { capabilities = ["create", "update"] }
path "blind/sys/leases/renew" { capabilities = ["update"] }`)
	id := issueAs(t, developer, "blind/db/app", "10h")
	expiry := func() time.Time {
		return expiryIn(t, ask(t, 200, "PUT", "blind/sys/leases/lookup", fmt.Sprintf(`{"lease_id":%q}`, id)))
	}
	before := expiry()

	p := newTab(t, cluster.Nodes[0])
	p.choose("Token")
	p.logInWithFewRights(developer)
	p.goTo("mine?namespace=blind")
	p.press("[data-lease]", "Renew")
	p.sees("The lease lasts as long as your token")

	if after := expiry(); after.Before(before) {
		t.Errorf("the lease's expiry went from %s to %s", before, after)
	}
}

// expiryIn returns the expiry in the response to a lookup.
func expiryIn(t *testing.T, response map[string]any) time.Time {
	t.Helper()
	data, _ := response["data"].(map[string]any)
	expiry, err := time.Parse(time.RFC3339Nano, fmt.Sprint(data["expire_time"]))
	if err != nil {
		t.Fatal(err)
	}
	return expiry
}
