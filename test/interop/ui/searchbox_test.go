//go:build system

package ui

import (
	"fmt"
	"testing"

	"github.com/chromedp/chromedp/kb"
)

// search replaces the text of the search box, and presses Enter.
func (p *tab) search(text string) {
	p.t.Helper()
	p.until("the search box", `document.getElementById("search")`)
	js[bool](p, `(document.getElementById("search").value = "", true)`)
	p.typeInto("#search", text+kb.Enter)
}

// logInByPassword creates a user with a policy in a namespace that has userpass, and returns a token of theirs.
func logInByPassword(t *testing.T, namespace, name, rules string) string {
	t.Helper()
	ask(t, 204, "PUT", namespace+"/sys/policies/acl/"+name, fmt.Sprintf(`{"policy":%q}`, rules))
	ask(t, 204, "POST", namespace+"/auth/userpass/users/"+name, `{"password":"long enough","token_ttl":"1h","token_policies":"`+name+`"}`)

	auth, _ := ask(t, 200, "POST", namespace+"/auth/userpass/login/"+name, `{"password":"long enough"}`)["auth"].(map[string]any)
	return fmt.Sprint(auth["client_token"])
}

func TestAPersonIsFoundByTheirShortNameAndRevokedInEachNamespace(t *testing.T) {
	team(t, "staff")
	team(t, "staff/shop", "orders")
	team(t, "staff/bank", "ledger")
	const everywhere = `path "*" { capabilities = ["create", "update"] }`
	for _, namespace := range []string{"staff", "staff/bank"} {
		ask(t, 204, "POST", namespace+"/sys/auth/userpass", `{"type":"userpass"}`)
	}
	ofSam := issueAs(t, logInByPassword(t, "staff", "sam", everywhere), "staff/shop/orders/readonly", "1h")
	ofSamira := issueAs(t, logInByPassword(t, "staff", "samira", everywhere), "staff/shop/orders/readonly", "1h")
	ofNamesake := issueAs(t, logInByPassword(t, "staff/bank", "sam", everywhere), "staff/bank/ledger/readonly", "1h")

	p := newTab(t, cluster.Nodes[0])
	p.logIn(cluster.Token)
	p.goTo("overview?namespace=staff")
	p.isIn("staff")
	p.search("Sam")
	p.sees("Read as a person: userpass-sam", "sam: orders/readonly", "sam: a login at userpass")
	const offered = `[...document.querySelectorAll("[data-holding]")].map((row) => row.dataset.holding).join()`
	p.until("a revocation for each namespace", offered+` === "staff,staff/bank,staff/shop"`)

	p.press(".holdings", "Revoke in staff …")
	p.sees("Namespace staff", "shop/orders/")
	p.typeInto("dialog input", "revoke")
	p.press("dialog", "Revoke 2 leases")
	p.sees("The search had matches in 2 other namespaces too")
	p.press("dialog", "Close")
	p.until("what remains", offered+` === "staff/bank"`)

	if lives(t, "staff/shop", ofSam) {
		t.Error("the person's lease lives")
	}
	if !lives(t, "staff/shop", ofSamira) || !lives(t, "staff/bank", ofNamesake) {
		t.Error("the lease of somebody else was revoked")
	}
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
