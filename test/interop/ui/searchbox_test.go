//go:build system

package ui

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/chromedp/kb"

	"github.com/leasehold/leasehold/test/harness"
)

// search replaces the text of the search box, and presses Enter.
func (p *tab) search(text string) {
	p.t.Helper()
	p.until("the search box", `document.getElementById("search")`)
	js[bool](p, `(document.getElementById("search").value = "", true)`)
	p.typeInto("#search", text+kb.Enter)
}

func TestAPersonIsFoundByTheirShortNameAndRevokedWhereTheyLogIn(t *testing.T) {
	team(t, "staff")
	team(t, "staff/shop", "orders")
	team(t, "staff/bank", "ledger")
	const everywhere = `path "*" { capabilities = ["create", "update"] }`
	for _, namespace := range []string{"staff", "staff/bank"} {
		ask(t, 204, "POST", namespace+"/sys/auth/userpass", `{"type":"userpass"}`)
	}
	ofSam := issueAs(t, logInByPassword(t, "staff/", "sam", everywhere), "staff/shop/orders/readonly", "1h")
	ofSamira := issueAs(t, logInByPassword(t, "staff/", "samira", everywhere), "staff/shop/orders/readonly", "1h")
	ofNamesake := issueAs(t, logInByPassword(t, "staff/bank/", "sam", everywhere), "staff/bank/ledger/readonly", "1h")

	p := newTab(t, cluster.Nodes[0])
	p.logIn(cluster.Token)
	p.goTo("overview?namespace=staff")
	p.isIn("staff")
	p.search("Sam")
	p.sees("Read as a person: userpass-sam", "sam: orders/readonly", "sam: a login at userpass", "may be different people")
	const offered = `[...document.querySelectorAll("[data-holding]")].map((row) => row.dataset.holding).join()`
	p.until("a revocation for each login", offered+` === "staff,staff/bank"`)

	p.press(".holdings", "Revoke in staff …")
	p.sees("Namespace staff", "shop/orders/")
	p.typeInto("dialog input", "revoke")
	p.press("dialog", "Revoke 2 leases")
	p.sees("Close this to see whether other matches remain.", "This does not stop a new login")
	p.press("dialog", "Close")
	p.until("what remains", offered+` === "staff/bank"`)

	if lives(t, "staff/shop", ofSam) {
		t.Error("the person's lease lives")
	}
	if !lives(t, "staff/shop", ofSamira) {
		t.Error("the lease of Samira was revoked")
	}
	if !lives(t, "staff/bank", ofNamesake) {
		t.Error("the lease of the namesake in staff/bank was revoked")
	}
}

func TestRevokingAPersonSparesANamesakeWhoLogsInAbove(t *testing.T) {
	const everywhere = `path "*" { capabilities = ["create", "update"] }`
	team(t, "alike")
	team(t, "alike/shop", "orders")
	for _, namespace := range []string{"alike", "alike/shop"} {
		ask(t, 204, "POST", namespace+"/sys/auth/userpass", `{"type":"userpass"}`)
	}
	ofGuest := issueAs(t, logInByPassword(t, "alike/", "alex", everywhere), "alike/shop/orders/app", "1h")
	ofLocal := issueAs(t, logInByPassword(t, "alike/shop/", "alex", everywhere), "alike/shop/orders/app", "1h")
	p := newTab(t, cluster.Nodes[1])
	p.logIn(cluster.Token)

	p.goTo("lease/" + ofLocal + "?namespace=alike/shop")
	p.press("main", "Find or revoke all that this person holds")
	p.sees("userpass-alex logs in at alike/shop", ofLocal)
	if shown := p.shown(); strings.Contains(shown, ofGuest) {
		t.Errorf("the namesake's lease is listed:\n%s", shown)
	}
	if n := js[int](p, `document.querySelectorAll("[data-holding]").length`); n != 1 {
		t.Errorf("%d revocations are offered, want that of the lease's login", n)
	}
	p.press(".holdings", "Revoke in alike/shop …")
	p.confirm("Revoke 2 leases")

	if lives(t, "alike/shop", ofLocal) {
		t.Error("the person's lease lives")
	}
	if !lives(t, "alike/shop", ofGuest) {
		t.Error("the namesake's lease was revoked")
	}

	// Only the namesake is left, who must not be taken for the person.
	p.press("dialog", "Close")
	p.sees("They are not logged in now, and no lease of theirs is left.")
	if shown := p.shown(); strings.Contains(shown, "Revoke") {
		t.Errorf("the namesake's revocation is offered:\n%s", shown)
	}

	// The history knows as well whose a lease was.
	p.expect("status of 400") // the lookup of a lease that is gone
	p.goTo("lease/" + ofLocal + "?namespace=alike/shop")
	p.sees("logged in at alike/shop")
	p.press("main", "Find or revoke all that this person holds")
	p.sees("userpass-alex logs in at alike/shop.", "They are not logged in now")

	// From within the team, the other login cannot be ended, and the page says so.
	p.goTo("leases?namespace=alike/shop&display_name=userpass-alex")
	p.sees("userpass-alex logs in at alike:", "but not the login", "Search from root")

	// Another page closes a dialog, also in the same namespace.
	p.press(".holdings", "Revoke in alike/shop …")
	p.sees("Revoke what was found")
	p.goTo("jobs?namespace=alike/shop")
	p.until("no dialog", `!document.querySelector("dialog")`)
}

// Whoever asks who ran a query has a lease that is gone, and a person who has logged in anew since.
func TestALeaseThatIsGoneLeadsToThePersonsNewLogin(t *testing.T) {
	const everywhere = `path "*" { capabilities = ["create", "update"] }`
	team(t, "again")
	team(t, "again/shop", "orders")
	for _, namespace := range []string{"again", "again/shop"} {
		ask(t, 204, "POST", namespace+"/sys/auth/userpass", `{"type":"userpass"}`)
	}
	gone := issueAs(t, logInByPassword(t, "again/", "kim", everywhere), "again/shop/orders/app", "1h")
	ask(t, 204, "PUT", "again/sys/leases/revoke-prefix/auth/userpass", `{"sync":true}`)
	ofPerson := issueAs(t, logInByPassword(t, "again/", "kim", everywhere), "again/shop/orders/app", "1h")
	ofNamesake := issueAs(t, logInByPassword(t, "again/shop/", "kim", everywhere), "again/shop/orders/app", "1h")

	p := newTab(t, cluster.Nodes[0])
	p.logIn(cluster.Token)
	p.expect("status of 400") // the lookup of a lease that is gone
	p.goTo("lease/" + gone + "?namespace=again/shop")
	p.press("main", "Find or revoke all that this person holds")
	p.sees("userpass-kim logs in at again:")
	p.press(".holdings", "Revoke in again …")
	p.confirm("Revoke 2 leases")

	if lives(t, "again/shop", ofPerson) {
		t.Error("the person's lease lives")
	}
	if !lives(t, "again/shop", ofNamesake) {
		t.Error("the namesake's lease was revoked")
	}
}

func TestAPersonsPageGivesNoAllClearForACredentialOfTheirChildToken(t *testing.T) {
	team(t, "lent")
	ask(t, 204, "POST", "lent/sys/auth/userpass", `{"type":"userpass"}`)
	team(t, "lent/eu")
	ask(t, 204, "POST", "lent/eu/sys/auth/userpass", `{"type":"userpass"}`)
	logInByPassword(t, "lent/eu/", "bo", `path "db/*" { capabilities = ["update"] }`)
	s := newTarget(t)
	s.hooksIn(t, "lent/", "vpn", "staff")

	child := createToken(t, logInByPassword(t, "lent/", "bo", issuesAnywhere), "lent")
	id := issueAs(t, child, "lent/vpn/creds/staff", "30m")

	p := newTab(t, cluster.Nodes[1])
	p.logIn(cluster.Token)
	p.goTo("leases?namespace=lent&auth=lent/auth/userpass/bo")
	p.sees("userpass/bo logs in at lent:")
	offered := js[string](p, `[...document.querySelectorAll("[data-holding]")].map((row) => row.dataset.holding).join()`)
	if offered != "lent" {
		t.Errorf("a revocation is offered in %q, want it only in lent", offered)
	}

	before := irrevocables(t)
	s.refuses.Store(&refusal{403, "not now"})
	ask(t, 202, "PUT", "lent/sys/leases/revoke-prefix/auth/userpass", `{"sync":false}`)
	harness.Eventually(t, "an irrevocable lease", func() bool { return irrevocables(t) > before })

	p.goTo("leases?namespace=lent&display_name=userpass-bo&auth=lent/auth/userpass")
	p.sees("Credentials that may be theirs have ended, but may work until they are destroyed.")

	// Giving up removes the lease, and leaves the credential.
	ask(t, 204, "PUT", "lent/sys/leases/revoke-force/vpn", "")
	p.expect("status of 400") // the lookup of a lease that is gone
	p.search(id)
	p.sees("possibly existing")
	p.openLease(id)
	p.sees("This lease was given up", "may still work")
}

func TestRevokingAPersonEndsAChildTokenThatHasLostItsParentOnRequest(t *testing.T) {
	const everywhere = `path "*" { capabilities = ["create", "update"] }`
	team(t, "orphaned", "db")
	ask(t, 204, "POST", "orphaned/sys/auth/userpass", `{"type":"userpass"}`)
	parent := logInByPassword(t, "orphaned/", "hank", everywhere)
	ofChild := issueAs(t, createToken(t, parent, "orphaned"), "orphaned/db/app", "1h")
	ask(t, 204, "POST", "orphaned/auth/token/revoke-orphan", fmt.Sprintf(`{"token":%q}`, parent))
	own := issueAs(t, logInByPassword(t, "orphaned/", "hank", everywhere), "orphaned/db/app", "1h")

	p := newTab(t, cluster.Nodes[2])
	p.logIn(cluster.Token)
	p.goTo("lease/" + own + "?namespace=orphaned")
	p.press("main", "Find or revoke all that this person holds")
	p.press(".holdings", "Revoke in orphaned …")
	p.includeOrphans("4 leases")
	p.confirm("Revoke 4 leases")

	if lives(t, "orphaned", ofChild) {
		t.Error("the lease of the child token lives")
	}
}

func TestALoginThatIsTypedIntoTheSearchBoxIsOffered(t *testing.T) {
	team(t, "typed", "db")
	ask(t, 204, "POST", "typed/sys/auth/userpass", `{"type":"userpass"}`)
	logInByPassword(t, "typed/", "judy", `path "db/*" { capabilities = ["update"] }`)

	p := newTab(t, cluster.Nodes[0])
	p.logIn(cluster.Token)
	p.goTo("overview?namespace=typed")
	p.isIn("typed")
	p.search("userpass/judy")
	p.sees("Who do you mean?")

	p.press("main .state", "userpass/judy")
	p.sees("judy: a login at userpass")
}

func TestATokenThatAPersonHasCreatedIsNotSoughtElsewhere(t *testing.T) {
	team(t, "handed", "db")
	ask(t, 204, "POST", "handed/sys/auth/userpass", `{"type":"userpass"}`)
	admin := logInByPassword(t, "handed/", "admin", `path "*" { capabilities = ["create", "update"] }`)
	issueAs(t, createToken(t, admin, "handed", "-display-name=contractor"), "handed/db/app", "1h")

	p := newTab(t, cluster.Nodes[2])
	p.logIn(cluster.Token)
	p.goTo("leases?namespace=handed&display_name=token-contractor")

	p.press("main", "Revoke all found …")
	p.until("the token and its lease", `document.querySelector("dialog [data-count]")?.textContent === "2 leases"`)
}

func TestTheSearchBoxSaysHowItHasReadItsText(t *testing.T) {
	team(t, "boxed")
	team(t, "boxed/eu", "db")
	living, gone := issue(t, "boxed/eu/db/app", "1h"), issue(t, "boxed/eu/db/app", "1h")
	ask(t, 204, "PUT", "boxed/eu/sys/leases/revoke", fmt.Sprintf(`{"lease_id":%q,"sync":true}`, gone))

	p := newTab(t, cluster.Nodes[1])
	p.expect("status of 404") // the namespace itself has no lease to list
	p.logIn(cluster.Token)
	p.goTo("leases?namespace=boxed")
	p.isIn("boxed")

	for _, c := range []struct{ typed, reading, finds string }{
		{` "` + living + `" `, "a lease ID", living},
		{gone, "a lease ID", gone},
		{"db/", "a prefix", living},
		{"v-oidc-ann-readonly-lh-0a1b2c3d-sRYMvfr0", "a database user", ""},
		{"root", "a person", living},
	} {
		p.search(c.typed)
		p.sees("Read as " + c.reading)
		p.until("the result for "+c.typed, fmt.Sprintf(`document.querySelector("main").getAttribute("aria-busy") === "false" &&
			%s === %q`, found, c.finds))
		p.quotesNoFlag()
	}

	p.search("db")
	p.sees("Read as a person", "No match")
	p.press(".search-box", "a prefix")
	p.openLease(living)
	p.isIn("boxed/eu")
	p.sees("Facts")
}

func TestANameIsNotReplacedByThatOfAnotherPerson(t *testing.T) {
	team(t, "namesakes")
	ask(t, 204, "POST", "namesakes/sys/auth/userpass", `{"type":"userpass"}`)
	logInByPassword(t, "namesakes/", "mary-ann", `path "db/*" { capabilities = ["update"] }`)
	p := newTab(t, cluster.Nodes[0])
	p.logIn(cluster.Token)
	p.goTo("overview?namespace=namesakes")
	p.isIn("namesakes")

	p.search("ann")

	p.sees("Who do you mean?", "userpass-mary-ann")
	shown := p.shown()
	if strings.Contains(shown, "Revoke") {
		t.Errorf("the page offers to revoke although nobody is chosen:\n%s", shown)
	}
	if !strings.Contains(shown, "display_name=ann&") {
		t.Errorf("the page does not search for the name as it was typed, display_name=ann:\n%s", shown)
	}
}

func TestThePersonsLinkStaysWhereTheTokenMaySearch(t *testing.T) {
	team(t, "confined")
	ask(t, 204, "POST", "confined/sys/auth/userpass", `{"type":"userpass"}`)
	logInByPassword(t, "confined/", "sam", `path "db/*" { capabilities = ["update"] }`)
	p := newTab(t, cluster.Nodes[0])
	p.logInWithFewRights(token(t, "confined", `path "confined/*" { capabilities = ["read", "list", "update", "sudo"] }`))

	p.goTo("leases?namespace=confined&sort=id")
	p.press(".found tbody", "userpass-sam")

	p.sees("Revoke in confined …")
	p.isIn("confined")
}
