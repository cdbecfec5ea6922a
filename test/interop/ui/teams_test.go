//go:build system

package ui

import (
	"fmt"
	"net/url"
	"slices"
	"testing"
)

// row waits until the row of a team has these cells.
func (p *tab) row(team string, cells ...string) {
	p.t.Helper()
	for i, cell := range cells {
		p.until(fmt.Sprintf("%q in the row of %s", cell, team),
			fmt.Sprintf(`document.querySelector('[data-team=%q]')?.cells[%d].innerText === %q`, team, i+1, cell))
	}
}

func TestTheOverviewPutsTheTeamInTroubleFirstAndLeadsToIt(t *testing.T) {
	for _, namespace := range []string{"firm", "firm/big", "firm/stuck", "firm/stuck/eu"} {
		team(t, namespace, "db")
	}
	sendMany(t, 5, func(int) (string, string) { return "firm/big/db/app", `{"ttl":"1h"}` })
	ask(t, 204, "POST", "sys/quotas/lease-count/firm-big", `{"path":"firm/big/","max_leases":50}`)
	t.Cleanup(func() { ask(t, 204, "DELETE", "sys/quotas/lease-count/firm-big", "") })
	s := newTarget(t)
	s.hooksIn(t, "firm/stuck/eu/", "vpn", "staff")
	s.irrevocableIn(t, "firm/stuck/eu/", "vpn", "staff", 2, refusal{403, "not now"})

	p := newTab(t, cluster.Nodes[0])
	p.logIn(cluster.Token)
	p.goTo("overview?namespace=firm")
	p.row("firm/stuck", "2", "2 irrevocable in firm/stuck/eu", "")
	p.row("firm/big", "5", "", "5 of 50 leases")
	if first := js[string](p, `document.querySelector("[data-team]").dataset.team`); first != "firm/stuck" {
		t.Errorf("the first row is that of %s", first)
	}

	p.press(".teams", "2 irrevocable")
	p.isIn("firm/stuck/eu")
	p.sees("2 leases at vpn/", "not now")

	// The page above does not give an all-clear either.
	p.goTo("irrevocable?namespace=firm")
	p.press("main", "2 in firm/stuck/eu")
	p.isIn("firm/stuck/eu")
}

func TestAFullQuotaOfTheNamespaceAboveShowsInATeam(t *testing.T) {
	for _, namespace := range []string{"capped", "capped/shop", "capped/shop/eu"} {
		team(t, namespace, "db")
	}
	ask(t, 204, "POST", "sys/quotas/lease-count/capped", `{"path":"capped/","max_leases":1,"inheritable":true}`)
	t.Cleanup(func() { ask(t, 204, "DELETE", "sys/quotas/lease-count/capped", "") })
	issue(t, "capped/shop/eu/db/app", "1h")

	p := newTab(t, cluster.Nodes[2])
	p.logIn(cluster.Token)
	p.goTo("overview?namespace=capped/shop")

	p.sees("The quota capped is full")
	p.row("capped/shop/eu", "1", "a quota is full", "1 of 1 lease")
}

func TestATeamThatWasNotReadIsUnknown(t *testing.T) {
	for _, namespace := range []string{"part", "part/half", "part/half/unread", "part/unread"} {
		team(t, namespace, "db")
		issue(t, namespace+"/db/app", "1h")
	}
	p := newTab(t, cluster.Nodes[1])
	p.logInWithFewRights(token(t, "part", `path "part/sys/leases/stats" { capabilities = ["read", "sudo"] }
path "part/half/sys/leases/stats" { capabilities = ["read", "sudo"] }
path "part/unread/db/*" { capabilities = ["update"] }`))

	p.goTo("overview?namespace=part")

	p.row("part", "1", "rotations unknown")
	p.row("part/half", "at least 1", "nothing in what was read")
	p.row("part/unread", "unknown", "unknown")
	p.sees("the figures on this page leave them out")
	p.until("no all-clear", `document.querySelector('[data-figure="Irrevocable"]').textContent === "unknown"`)
}

func TestTheRequestsOfAViewDoNotGrowWithTheTeams(t *testing.T) {
	for namespace, teams := range map[string]int{"few": 1, "lots": 30} {
		team(t, namespace)
		for i := range teams {
			team(t, fmt.Sprint(namespace, "/team-", i), "db")
			issue(t, fmt.Sprint(namespace, "/team-", i, "/db/app"), "1h")
		}
	}

	// The page repeats its requests, so each counts once.
	distinctRequests := func(view, namespace, seen string) int {
		p := newTab(t, cluster.Nodes[2])
		p.expect("status of 404") // the namespace itself has no lease to list
		p.goTo(view + "?namespace=" + namespace)
		p.logIn(cluster.Token)
		p.sees(seen)
		p.until("the whole page", `document.querySelector("main").getAttribute("aria-busy") === "false"`)

		var sent []string
		for _, r := range p.requests() {
			to, _ := url.Parse(r.URL) // the browser has sent it
			sent = append(sent, fmt.Sprint(r.Headers["X-Vault-Namespace"], to.RequestURI()))
		}
		slices.Sort(sent)
		return len(slices.Compact(sent))
	}

	for view, ofAll := range map[string]string{"overview": "Show all 31", "leases": "team-29", "engines": "team-29"} {
		if few, lots := distinctRequests(view, "few", "team-0"), distinctRequests(view, "lots", ofAll); few != lots {
			t.Errorf("%s makes %d requests for one team, and %d for thirty", view, few, lots)
		}
	}
}

func TestLeasesAndEnginesCoverTheTeams(t *testing.T) {
	for _, namespace := range []string{"group", "group/shop", "group/shop/eu", "group/bank"} {
		team(t, namespace)
	}
	ids := make(map[string]string)
	for _, namespace := range []string{"group/shop", "group/shop/eu", "group/bank"} {
		ask(t, 204, "POST", namespace+"/sys/mounts/db", `{"type":"lease"}`)
		ids[namespace] = issue(t, namespace+"/db/app", "1h")
	}

	p := newTab(t, cluster.Nodes[0])
	p.expect("status of 404") // the namespace itself has no lease to list
	p.logIn(cluster.Token)
	p.goTo("leases?namespace=group")
	p.until("the leases of all", `document.querySelector("[data-total]")?.textContent === "3 leases"`)
	p.row("group/shop", "2 leases")
	p.row("group/bank", "1 lease")
	p.press(`[data-team="group/shop"]`, "group/shop")
	p.sees(ids["group/shop"], ids["group/shop/eu"])

	// The engines have one path, and a button acts on that of its own team.
	p.goTo("engines?namespace=group")
	p.sees("bank/db/", "shop/db/", "shop/eu/db/")
	p.press(`[data-engine="shop/eu/db/"]`, "Freeze …")
	p.sees("Namespace group/shop/eu")
	p.typeInto("dialog input", "maintenance")
	p.press("dialog", "Freeze")
	p.sees("Thaw")
	for namespace := range ids {
		isFrozen := ask(t, 200, "GET", namespace+"/sys/mounts/db", "")["frozen"] != nil
		if want := namespace == "group/shop/eu"; isFrozen != want {
			t.Errorf("the engine of %s is frozen: %t, want %t", namespace, isFrozen, want)
		}
	}
	p.press(`[data-engine="shop/eu/db/"]`, "Thaw")
	p.sees("shop/eu/db/ is thawed.")
}

func TestNoCountReadsAsCompleteIfATeamWasLeftOut(t *testing.T) {
	for _, namespace := range []string{"some", "some/read", "some/unread"} {
		team(t, namespace, "db")
		issue(t, namespace+"/db/app", "1h")
	}
	p := newTab(t, cluster.Nodes[2])
	p.logInWithFewRights(token(t, "some", `path "some/sys/leases*" { capabilities = ["read", "list", "sudo"] }
path "some/read/sys/leases*" { capabilities = ["read", "list", "sudo"] }
path "some/read/sys/mounts/db/freeze" { capabilities = ["update", "sudo"] }`))

	p.goTo("leases?namespace=some")
	p.sees("At least 2 leases", "This token may not count the leases of some namespaces below.")
	p.until("an unknown number of irrevocable leases", `document.querySelector(".nav-count")?.textContent === "?"`)

	p.goTo("engines?namespace=some")
	p.sees("This token may not see the engines of some namespaces below.", "This token lacks update and sudo on sys/mounts/db/freeze.")
	p.press(`[data-engine="read/db/"]`, "Freeze …")
	p.press("dialog", "Cancel")

	s := newTarget(t)
	s.hooksIn(t, "some/read/", "vpn", "staff")
	s.irrevocableIn(t, "some/read/", "vpn", "staff", 1, refusal{403, "not now"})
	p.until("a lower bound", `document.querySelector(".nav-count")?.textContent === "1+"`)
}

func TestATeamWhoseRevocationIsBeingRetriedNeedsAttention(t *testing.T) {
	team(t, "retried")
	team(t, "retried/shop")
	s := newTarget(t)
	s.hooksIn(t, "retried/shop/", "vpn", "staff")
	ask(t, 204, "POST", "retried/shop/sys/mounts/vpn/tune", `{"revoke_attempts":10,"revoke_backoff":"5m","revoke_backoff_max":"5m"}`)
	id, _ := ask(t, 200, "POST", "retried/shop/vpn/creds/staff", "{}")["lease_id"].(string)

	s.refuses.Store(&refusal{409, "the user is in use"})
	ask(t, 202, "PUT", "retried/shop/sys/leases/revoke", fmt.Sprintf(`{"lease_id":%q}`, id))
	t.Cleanup(func() { ask(t, 204, "PUT", "retried/shop/sys/leases/revoke-force/vpn", "") })

	// Each node must know, although only the leader calls the target.
	for _, node := range cluster.Nodes {
		p := newTab(t, node)
		p.logIn(cluster.Token)
		p.goTo("overview?namespace=retried")
		p.row("retried/shop", "1", "1 waits for vpn/, whose last call has failed")
	}
}
