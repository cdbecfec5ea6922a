//go:build system

package ui

import (
	"fmt"
	"os/exec"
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
	p.goTo("leases?namespace=twice&auth=userpass/kim&home=twice")

	p.sees("They are not logged in now", "If they also log in by another method")
}

// createToken has a token create another in a namespace.
func createToken(t *testing.T, parent, namespace string, flags ...string) string {
	t.Helper()
	create := exec.Command(cluster.Bin, append([]string{"token", "create", "-namespace=" + namespace, "-field=token"}, flags...)...)
	create.Env = append(cluster.Env(), "VAULT_TOKEN="+parent)

	token, err := create.Output()
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(string(token))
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
		p.typeInto("dialog input", "revoke")
		p.press("dialog", "Revoke 2 leases")
		p.until("the result", `document.querySelector("dialog [data-done]")`)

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
}

func TestADialogSaysThatItEndsTheLeasesOfTwoNamesakes(t *testing.T) {
	team(t, "pair")
	team(t, "pair/shop")
	team(t, "pair/shop/eu", "db")
	for _, home := range []string{"pair/", "pair/shop/"} {
		ask(t, 204, "POST", home+"sys/auth/userpass", `{"type":"userpass"}`)
		issueAs(t, logInByPassword(t, home, "bob", issuesAnywhere), "pair/shop/eu/db/app", "1h")
	}

	p := newTab(t, cluster.Nodes[2])
	p.logIn(cluster.Token)
	p.goTo("leases?namespace=pair&display_name=userpass-bob")
	p.press(".holdings", "Revoke in pair/shop/eu …")

	p.until("the caution", `document.querySelector("dialog [data-caution]")?.textContent.includes("These are of 2 holders")`)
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

	p.until("the caution", `document.querySelector("dialog [data-caution]")?.textContent.includes("These are of 2 holders")`)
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
	p.press(".most", "userpass/eve")
	p.sees("eve: db/app", "1 lease that a login holds below its own namespace")
	if shown := p.shown(); strings.Contains(shown, "Revoke") {
		t.Errorf("the team offers a revocation that would end nothing:\n%s", shown)
	}

	p.press("table.found td:has(a)", "userpass-eve")
	p.sees("userpass/eve logs in at guest.", "eve: a login at userpass", "Revoke in guest …")
}

func TestThePageOfALoginHasItsChildTokensAndNoNamesake(t *testing.T) {
	team(t, "whole")
	team(t, "whole/shop", "db")
	for _, home := range []string{"whole/", "whole/shop/"} {
		ask(t, 204, "POST", home+"sys/auth/userpass", `{"type":"userpass"}`)
	}
	issueAs(t, logInByPassword(t, "whole/shop/", "ida", issuesAnywhere), "whole/shop/db/app", "30m")
	person := logInByPassword(t, "whole/", "ida", issuesAnywhere)
	own := issueAs(t, person, "whole/shop/db/app", "30m")
	ofChild := issueAs(t, createToken(t, person, "whole", "-display-name=terraform"), "whole/shop/db/app", "30m")

	p := newTab(t, cluster.Nodes[1])
	p.logIn(cluster.Token)
	p.goTo("lease/" + own + "?namespace=whole/shop")
	p.press("main", "Find or revoke all that this person holds")
	p.sees("userpass/ida logs in at whole.", own, ofChild)

	p.press("main", "Export")
	p.sees("Saved 4 leases")
	p.press("dialog", "Close")

	// A revocation by these filters would end only the namesake's lease.
	p.goTo("leases?namespace=whole&auth=userpass/ida&home=whole&mount=db")
	p.sees("This is a part of what one holder has.", own, ofChild)
	if shown := p.shown(); strings.Contains(shown, "Revoke") {
		t.Errorf("a revocation is offered for a part:\n%s", shown)
	}

	// A display name is one more filter, and its removal leads back to the holder.
	p.goTo("leases?namespace=whole&auth=userpass/ida&home=whole&display_name=userpass-ida")
	p.sees("This is a part of what one holder has.")
	p.press(".chips", "Display name userpass-ida")
	p.sees("userpass/ida logs in at whole.", ofChild)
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
	p.sees("Also found: 2 leases that a login holds below its own namespace.")

	const buttons = `[...document.querySelectorAll("[data-holding]")].map((row) => row.dataset.holding).join()`
	if offered := js[string](p, buttons); offered != "roam,roam/bank" {
		t.Errorf("a revocation is offered in %q, want it in roam and roam/bank", offered)
	}

	p.press(".holdings", "Revoke in roam/bank …")
	p.typeInto("dialog input", "revoke")
	p.press("dialog", "Revoke 2 leases")
	p.until("the result", `document.querySelector("dialog [data-done]")`)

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
	p.goTo("leases?namespace=apart&auth=userpass/ned&home=apart")
	p.sees("a token that they have created still holds leases below")

	p.press("table.found td:has(a)", "token-job")
	p.press(".holdings", "Revoke in apart/shop …")
	p.typeInto("dialog input", "revoke")
	p.press("dialog", "Revoke 2 leases")
	p.until("the result", `document.querySelector("dialog [data-done]")`)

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
