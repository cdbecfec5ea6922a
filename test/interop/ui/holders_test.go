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
	p.goTo("leases?namespace=twice&display_name=userpass-kim&home=twice&login=userpass/kim")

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
			return createToken(t, c.parent, "tokens", "-policy=pat", "-ttl=1h", "-display-name="+c.name)
		}
		token := newToken()
		sought, other := issueAs(t, token, "tokens/db/app", "30m"), issueAs(t, newToken(), "tokens/db/app", "30m")

		p.goTo("lease/" + sought + "?namespace=tokens")
		p.sees(sought)
		p.press("main", "Find or revoke all that this token holds")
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
	p.expect("status of 400") // the search for a method that the team does not have
	p.goTo("overview?namespace=guest/shop")
	p.isIn("guest/shop")
	p.press(".most", "userpass/eve")
	p.sees("No such auth method is here or below.")
	p.press("main", "Search from root")

	p.sees("eve: a login at userpass")
}
