//go:build system

package ui

import (
	"fmt"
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
	p.goTo("leases?namespace=twice&display_name=userpass-kim&home=twice&login=userpass/kim")

	p.sees("They are not logged in now", "If they also log in by another method")
}

func TestTheHolderOfATokenWithoutANameIsThatTokenAlone(t *testing.T) {
	team(t, "nameless", "db")
	ask(t, 204, "PUT", "nameless/sys/policies/acl/app", fmt.Sprintf(`{"policy":%q}`, issuesAnywhere))
	newToken := func() string {
		auth, _ := ask(t, 200, "POST", "nameless/auth/token/create", `{"policies":["app"],"ttl":"1h"}`)["auth"].(map[string]any)
		return fmt.Sprint(auth["client_token"])
	}
	token := newToken()
	sought, other := issueAs(t, token, "nameless/db/sought", "1h"), issueAs(t, newToken(), "nameless/db/other", "1h")

	p := newTab(t, cluster.Nodes[1])
	p.logIn(cluster.Token)
	p.goTo("leases?namespace=nameless&prefix=db/sought")
	p.until("the holder", `document.querySelector("td.drop a")`)
	js[bool](p, `(document.querySelector("td.drop a").click(), true)`)
	p.press(".holdings", "Revoke in nameless …")
	p.typeInto("dialog input", "revoke")
	p.press("dialog", "Revoke 2 leases")
	p.until("the result", `document.querySelector("dialog [data-done]")`)

	if lives(t, "nameless", sought) {
		t.Error("the token's lease lives")
	}
	ask(t, 403, "POST", "nameless/auth/token/lookup", fmt.Sprintf(`{"token":%q}`, token))
	if !lives(t, "nameless", other) {
		t.Error("the lease of the other token was revoked")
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

	p.until("the caution", `document.querySelector("dialog [data-caution]")?.textContent.includes("These are of 2 people")`)
}

func TestTheOverviewLeadsToALoginOfANamespaceAbove(t *testing.T) {
	team(t, "guest")
	team(t, "guest/shop", "db")
	ask(t, 204, "POST", "guest/sys/auth/userpass", `{"type":"userpass"}`)
	issueAs(t, logInByPassword(t, "guest/", "eve", issuesAnywhere), "guest/shop/db/app", "1h")

	p := newTab(t, cluster.Nodes[0])
	p.logIn(cluster.Token)
	p.expect("status of 400") // the search for a method that the team does not have
	p.goTo("overview?namespace=guest/shop")
	p.isIn("guest/shop")
	p.press(".most", "userpass/eve")
	p.sees("No such auth method is here or below.")
	p.press("main", "Search from root")

	p.sees("eve: a login at userpass")
}
