//go:build system

package ui

import (
	"fmt"
	"strings"
	"testing"
)

const issuesAnywhere = `path "*" { capabilities = ["create", "update"] }`

func TestANameOffersEveryLoginOfAPerson(t *testing.T) {
	team(t, "twice")
	for _, method := range []string{"userpass", "spare"} {
		ask(t, 204, "POST", "twice/sys/auth/"+method, `{"type":"userpass"}`)
	}
	logInByPassword(t, "twice/", "kim", issuesAnywhere)
	ask(t, 204, "POST", "twice/auth/spare/users/kim@example.com", `{"password":"long enough"}`)
	ask(t, 200, "POST", "twice/auth/spare/login/kim@example.com", `{"password":"long enough"}`)

	p := newTab(t, cluster.Nodes[0])
	p.logIn(cluster.Token)
	p.goTo("overview?namespace=twice")
	p.isIn("twice")
	p.search("kim")

	p.sees("Who do you mean?", "userpass-kim", "spare-kim@example.com")

	// The end of one login is no all-clear for the other.
	ask(t, 204, "PUT", "twice/sys/leases/revoke-prefix/auth/userpass", `{"sync":true}`)
	p.goTo("leases?namespace=twice&auth=twice/auth/userpass/kim")

	p.sees("They are not logged in now", "If they also log in by another method")
}

// Tokens share their names, and the login of their ancestor.
func TestTheLinkOfATokenCoversThatTokenAlone(t *testing.T) {
	team(t, "tokens", "db")
	ask(t, 204, "POST", "tokens/sys/auth/userpass", `{"type":"userpass"}`)
	person := logInByPassword(t, "tokens/", "pat", issuesAnywhere)
	p := newTab(t, cluster.Nodes[1])
	p.logIn(cluster.Token)

	for _, c := range []struct{ what, parent, name string }{
		{"without a name", cluster.Token, ""},
		{"with a name", cluster.Token, "deploy"},
		{"of a person", person, "laptop"},
	} {
		newToken := func() string {
			flags := []string{"-policy=pat", "-ttl=1h"}
			if c.name != "" {
				flags = append(flags, "-display-name="+c.name)
			}
			return createToken(t, c.parent, "tokens", flags...)
		}
		token := newToken()
		sought, other := issueAs(t, token, "tokens/db/app", "30m"), issueAs(t, newToken(), "tokens/db/app", "30m")

		p.goTo("lease/" + sought + "?namespace=tokens")
		p.sees(sought)
		p.press("main", "Find or revoke all that this token holds")
		p.sees("with the token itself")
		p.press(".holdings", "Revoke in tokens …")
		p.confirm("Revoke 2 leases")

		if lives(t, "tokens", sought) {
			t.Errorf("a token %s: its lease lives", c.what)
		}
		ask(t, 403, "POST", "tokens/auth/token/lookup", fmt.Sprintf(`{"token":%q}`, token))
		if !lives(t, "tokens", other) {
			t.Errorf("a token %s: the lease of another was revoked", c.what)
		}
	}
}

func TestNoLinkLeadsToTheRevocationOfTheRootToken(t *testing.T) {
	team(t, "byroot", "db")
	id := issue(t, "byroot/db/app", "1h")

	p := newTab(t, cluster.Nodes[0])
	p.logIn(cluster.Token)
	p.goTo("leases?namespace=byroot&prefix=db")
	p.sees(id)

	if js[bool](p, `Boolean(document.querySelector("table.found td a"))`) {
		t.Errorf("the root token has a link:\n%s", p.shown())
	}

	p.goTo("overview?namespace=byroot")
	p.until("the root token without a link", `document.querySelector('[data-most="root"]:not(:has(a))')`)
}

func TestEachNamesakeHasARevocationOfTheirOwn(t *testing.T) {
	team(t, "pair")
	team(t, "pair/shop")
	team(t, "pair/shop/eu", "db")
	ids := make(map[string]string)
	for _, home := range []string{"pair/", "pair/shop/"} {
		ask(t, 204, "POST", home+"sys/auth/userpass", `{"type":"userpass"}`)
		ids[home] = issueAs(t, logInByPassword(t, home, "bob", issuesAnywhere), "pair/shop/eu/db/app", "1h")
	}

	p := newTab(t, cluster.Nodes[2])
	p.logIn(cluster.Token)

	// Both are guests here.
	p.goTo("leases?namespace=pair/shop/eu&display_name=userpass-bob")
	p.sees("This name has 2 logins", "userpass-bob logs in at pair:", "userpass-bob logs in at pair/shop:")
	p.press(".holdings", "Revoke in pair/shop/eu …")
	p.previews("Who", "userpass-bob (userpass at pair) 1")
	p.confirm("Revoke 1 lease")

	if lives(t, "pair/shop/eu", ids["pair/"]) {
		t.Error("the person's lease lives")
	}
	if !lives(t, "pair/shop/eu", ids["pair/shop/"]) {
		t.Error("the namesake's lease was revoked")
	}
}

func TestADialogDoesNotPromiseToSpareATokenOfTheSameName(t *testing.T) {
	team(t, "nightly")
	team(t, "nightly/pay", "db")
	for _, home := range []string{"nightly", "nightly/pay"} {
		ask(t, 204, "PUT", home+"/sys/policies/acl/job", fmt.Sprintf(`{"policy":%q}`, issuesAnywhere))
		issueAs(t, createToken(t, cluster.Token, home, "-policy=job", "-ttl=1h", "-display-name=job"), "nightly/pay/db/app", "30m")
	}

	p := newTab(t, cluster.Nodes[1])
	p.logIn(cluster.Token)
	p.goTo("leases?namespace=nightly&display_name=token-job")
	p.press(".holdings", "Revoke in nightly/pay …")

	p.previews("Who", "token-job (created in nightly/pay) 2\ntoken-job (created in nightly) 1")
}

func TestTheOverviewLeadsToALoginOfANamespaceAbove(t *testing.T) {
	team(t, "guest")
	team(t, "guest/shop", "db")
	ask(t, 204, "POST", "guest/sys/auth/userpass", `{"type":"userpass"}`)
	issueAs(t, logInByPassword(t, "guest/", "eve", issuesAnywhere), "guest/shop/db/app", "1h")

	p := newTab(t, cluster.Nodes[0])
	p.logIn(cluster.Token)
	p.goTo("overview?namespace=guest/shop")
	p.isIn("guest/shop")
	p.press(".most", "userpass-eve")
	p.sees("eve: db/app", "This ends their leases in guest/shop, but not the login")

	p.press("table.found td:has(a)", "userpass-eve")
	p.sees("userpass-eve logs in at guest:", "eve: a login at userpass", "Revoke in guest …")
}

func TestThePageOfALoginHasItsChildTokensAndNoNamesake(t *testing.T) {
	team(t, "whole")
	team(t, "whole/shop", "db")
	for _, home := range []string{"whole/", "whole/shop/"} {
		ask(t, 204, "POST", home+"sys/auth/userpass", `{"type":"userpass"}`)
	}
	ofNamesake := issueAs(t, logInByPassword(t, "whole/shop/", "ida", issuesAnywhere), "whole/shop/db/app", "30m")
	person := logInByPassword(t, "whole/", "ida", issuesAnywhere)
	own := issueAs(t, person, "whole/shop/db/app", "30m")
	ofChild := issueAs(t, createToken(t, person, "whole", "-display-name=terraform"), "whole/shop/db/app", "30m")

	p := newTab(t, cluster.Nodes[1])
	p.logIn(cluster.Token)
	p.goTo("lease/" + own + "?namespace=whole/shop")
	p.press("main", "Find or revoke all that this person holds")
	p.sees("userpass-ida logs in at whole:", own, ofChild)

	p.press("main", "Export")
	p.sees("Saved 4 leases")
	p.press("dialog", "Close")

	// Further filters narrow the revocation to their matches.
	p.goTo("leases?namespace=whole&display_name=userpass-ida&auth=whole/auth/userpass&prefix=db")
	p.sees("This ends their leases in whole/shop, but not the login", own, ofChild)
	p.press(".holdings", "Revoke in whole/shop …")
	p.confirm("Revoke 2 leases")

	if lives(t, "whole/shop", own) || lives(t, "whole/shop", ofChild) {
		t.Error("a lease of the person lives")
	}
	if !lives(t, "whole/shop", ofNamesake) {
		t.Error("the namesake's lease was revoked")
	}

	// The removal of the filter leads back to the holder, who is still logged in.
	p.press("dialog", "Close")
	p.press(".chips", "Prefix db")
	p.sees("userpass-ida logs in at whole: 2 active")
}

func TestASearchByLoginOffersNoRevocationThatWouldEndNothing(t *testing.T) {
	team(t, "roam")
	team(t, "roam/bank", "db")
	team(t, "roam/shop", "db")
	for _, home := range []string{"roam/", "roam/bank/"} {
		ask(t, 204, "POST", home+"sys/auth/userpass", `{"type":"userpass"}`)
	}
	guest := logInByPassword(t, "roam/", "uma", issuesAnywhere)
	issueAs(t, guest, "roam/shop/db/app", "30m")
	ofGuest := issueAs(t, guest, "roam/bank/db/app", "30m")
	issueAs(t, logInByPassword(t, "roam/bank/", "uma", issuesAnywhere), "roam/bank/db/app", "30m")

	p := newTab(t, cluster.Nodes[2])
	p.logIn(cluster.Token)
	p.goTo("leases?namespace=roam&auth=userpass/uma")
	p.sees("userpass/uma logs in at roam: 3 active", "userpass/uma logs in at roam/bank: 2 active")

	const buttons = `[...document.querySelectorAll("[data-holding]")].map((row) => row.dataset.holding).join()`
	if offered := js[string](p, buttons); offered != "roam,roam/bank" {
		t.Errorf("a revocation is offered in %q, want it in roam and roam/bank", offered)
	}

	p.press(".holdings", "Revoke in roam/bank …")
	p.confirm("Revoke 2 leases")

	if !lives(t, "roam/bank", ofGuest) {
		t.Error("the lease of the login above was revoked")
	}
}

func TestThePageOfALoginGivesNoAllClearWhileItsSeparatedTokenLivesInATeam(t *testing.T) {
	team(t, "apart")
	team(t, "apart/shop", "db")
	ask(t, 204, "POST", "apart/sys/auth/userpass", `{"type":"userpass"}`)
	const mayCreate = `path "*" { capabilities = ["create", "update", "sudo"] }`
	ask(t, 204, "PUT", "apart/shop/sys/policies/acl/ned", fmt.Sprintf(`{"policy":%q}`, issuesAnywhere))
	parent := logInByPassword(t, "apart/", "ned", mayCreate)
	id := issueAs(t, createToken(t, parent, "apart/shop", "-policy=ned", "-display-name=job"), "apart/shop/db/app", "30m")
	ask(t, 204, "POST", "apart/auth/token/revoke-orphan", fmt.Sprintf(`{"token":%q}`, parent))

	p := newTab(t, cluster.Nodes[0])
	p.logIn(cluster.Token)
	p.goTo("leases?namespace=apart&display_name=userpass-ned&auth=apart/auth/userpass")
	p.sees("2 active, 2 of them with orphan tokens", "with the orphan token-job")

	p.press(".holdings", "Revoke in apart …")
	p.sees("except those of orphan tokens", "token-job in shop")
	p.includeOrphans("2 leases")
	p.confirm("Revoke 2 leases")

	if lives(t, "apart/shop", id) {
		t.Error("the lease of the separated token lives")
	}
}

func TestTheOverviewLeadsToTheLeasesOfAnEngine(t *testing.T) {
	team(t, "busiest", "orders", "ledger")
	sought, other := issue(t, "busiest/orders/app", "1h"), issue(t, "busiest/ledger/app", "1h")

	p := newTab(t, cluster.Nodes[1])
	p.logIn(cluster.Token)
	p.goTo("overview?namespace=busiest")
	p.isIn("busiest")
	p.press(`[aria-label="Count by"]`, "Engine")
	p.press(".most", "orders/")

	p.sees(sought)
	if shown := p.shown(); strings.Contains(shown, other) {
		t.Errorf("the lease of another engine is listed:\n%s", shown)
	}
}
