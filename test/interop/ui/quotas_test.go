//go:build system

package ui

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
)

// TestQuotas: the page shows how to make the first quota, and then how far each is used, and by whom, also on a narrow screen.
func TestQuotas(t *testing.T) {
	p := newTab(t, cluster.Nodes[1])
	p.expect("status of 404") // the list of rate limits is empty
	p.logIn(cluster.Token)
	p.goTo("quotas")
	p.sees("leasehold quota write database path=database max_leases=5000", "leasehold quota write -rate logins")

	name, limit := strings.Repeat("crowd", 20), "<i>logins</i>"
	mount(t, "crowded", "lease", "{}")
	ask(t, 204, "POST", "sys/quotas/lease-count/"+name, `{"path":"crowded","max_leases":5}`)
	ask(t, 204, "POST", "sys/quotas/rate-limit/%3Ci%3Elogins%3C%2Fi%3E",
		`{"path":"auth/token","rate":90000,"interval":"1m","group_by":"token","cluster":true}`)
	t.Cleanup(func() { // other tests have no quotas
		ask(t, 204, "DELETE", "sys/quotas/lease-count/"+name, "")
		ask(t, 204, "DELETE", "sys/quotas/rate-limit/%3Ci%3Elogins%3C%2Fi%3E", "")
	})
	bob := token(t, "crowded-bob", `path "crowded/*" { capabilities = ["create", "update"] }`)
	for range 3 {
		issueAs(t, bob, "crowded/builds", "1h")
	}
	issue(t, "crowded/other", "1h")
	p.run(chromedp.Reload())
	row := fmt.Sprintf(`document.querySelector('[data-quota=%q]')?.innerText`, name)
	p.until("the use",
		fmt.Sprintf(`["crowded/", "4 of 5 leases", "80%%", "nearly full", "crowded-bob 3"].every((text) => %s?.includes(text))`, row))
	p.sees(limit, "90,000 requests in 1m, for each token", "all nodes count together")
	issue(t, "crowded/other", "1h")
	p.until("that it is full", row+`.includes("5 of 5 leases") && !`+row+`.includes("nearly")`)
	for _, size := range []int64{1280, 360} {
		p.run(chromedp.EmulateViewport(size, 800))
		inside(p, "the quotas", size)
	}
	p.press("[data-quota]", "token-crowded-bob")
	p.until("his leases", found+`.split(",").length >= 3`)
}

// TestQuotaUserIsOneLogin: AppRole clients share a display name, yet the link of one finds only its leases under the quota.
func TestQuotaUserIsOneLogin(t *testing.T) {
	mount(t, "shared", "lease", "{}")
	token(t, "shared", `path "shared/*" { capabilities = ["create", "update"] }`)
	ask(t, 204, "POST", "sys/auth/robots", `{"type":"approle"}`)
	ask(t, 204, "POST", "sys/quotas/lease-count/shared", `{"path":"shared","max_leases":3}`)
	t.Cleanup(func() { ask(t, 204, "DELETE", "sys/quotas/lease-count/shared", "") })
	ids := map[string]string{}
	for _, role := range []string{"ci", "ci", "shop"} {
		ask(t, 204, "POST", "auth/robots/role/"+role,
			`{"role_id":"`+role+`","bind_secret_id":false,"token_bound_cidrs":"127.0.0.0/8","token_policies":"shared"}`)
		auth, _ := ask(t, 200, "POST", "auth/robots/login", `{"role_id":"`+role+`"}`)["auth"].(map[string]any)
		ids[role] = issueAs(t, fmt.Sprint(auth["client_token"]), "shared/"+role, "1h")
	}

	p := newTab(t, cluster.Nodes[0])
	p.expect("status of 404") // the list of rate limits is empty
	p.logIn(cluster.Token)
	p.sees("The quota shared is full", "its largest user is robots/ci")
	p.press("main", "See the quotas")
	p.press(`[data-quota="shared"]`, "robots/shop")
	p.until("the lease of that role alone", fmt.Sprintf("%s === %q", found, ids["shop"]))
	p.press("main", "Revoke all found …")
	p.until("that login in the preview", `document.querySelector('[data-preview="Who"] dd')?.innerText.trim() === "robots/shop 1"`)
}
