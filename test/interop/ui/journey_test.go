//go:build system

package ui

import (
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/test/harness"
)

// An operator has only a name from the database's log, and a token that may do no more than this job needs.
func TestFromADatabaseUserToTheEndOfAllAccessOfItsPerson(t *testing.T) {
	database := dbtest.StartPostgres(t)
	users := func() []string {
		return slices.Sorted(slices.Values(database.Column(t, "SELECT rolname FROM pg_roles WHERE rolname LIKE 'v-%'")))
	}

	team(t, "acme")
	team(t, "acme/shop")
	mountPostgres(t, database, "acme/shop/", "pg")

	const creds, mayAll = "acme/shop/pg/creds/readonly", `path "*" { capabilities = ["create", "read", "update", "sudo"] }`
	for _, home := range []string{"acme/", "acme/shop/"} {
		ask(t, 204, "POST", home+"sys/auth/userpass", `{"type":"userpass"}`)
	}
	carol := logInByPassword(t, "acme/", "carol", mayAll)
	child := createToken(t, carol, "acme", "-display-name=terraform")
	takeUser(t, carol, creds)
	inLog := takeUser(t, createToken(t, child, "acme", "-display-name=module"), creds)
	ofOrphan := takeUser(t, createToken(t, carol, "acme", "-orphan", "-ttl=1h", "-display-name=nightly"), creds)
	ofNamesake := takeUser(t, logInByPassword(t, "acme/shop/", "carol", mayAll), creds)

	p := newTab(t, cluster.Nodes[1])
	p.logInWithFewRights(token(t, "acme", `path "acme/sys/leases/*" { capabilities = ["read", "list", "update", "sudo"] }
path "acme/+/sys/leases/*" { capabilities = ["read", "list", "update", "sudo"] }`))

	// The list of a prefix and the search both lead with the person and the user.
	p.goTo("leases/pg/creds/readonly?namespace=acme/shop")
	p.sees("carol: readonly at pg\n" + inLog)
	p.goTo("overview?namespace=acme")
	p.isIn("acme")
	p.search(inLog)
	p.sees("Read as a database user", "carol: readonly at pg\n"+inLog, "userpass-carol\nwith token-module")

	id := js[string](p, found)
	p.openLease(id)
	p.sees("Facts", inLog, "userpass-carol", "logged in at acme by userpass/carol")
	p.goTo("leases?namespace=acme&username=" + inLog)
	p.press(".found tbody", "userpass-carol")
	p.sees("userpass-carol logs in at acme: 7 active, 2 of them with orphan tokens", inLog, ofOrphan)
	if shown := p.shown(); strings.Contains(shown, ofNamesake) {
		t.Errorf("the namesake's user is listed:\n%s", shown)
	}

	// The dialog says whom and what first. The orphan is apart, and stays.
	p.press(".holdings", "Revoke in acme …")
	p.previews("Who", "userpass-carol 5")
	p.sees("readonly at shop/pg/ 2", "tokens 2", "logins at userpass 1", "token-module 2", "token-terraform 1")
	p.sees("token-nightly 2", "End these too: 2 leases")
	p.until("whom and what above the count", `document.querySelector('[data-preview="What"]').getBoundingClientRect().bottom <=
		document.querySelector("[data-count]").getBoundingClientRect().top`)
	p.confirm("Revoke 5 leases")
	p.sees("except those of orphan tokens", "Orphan tokens of this holder stay valid")
	p.quotesNoFlag()
	if got, want := users(), slices.Sorted(slices.Values([]string{ofOrphan, ofNamesake})); !slices.Equal(got, want) {
		t.Errorf("the database has the users %q, want %q", got, want)
	}

	p.press("dialog", "Close")
	p.sees("2 active, 2 of them with orphan tokens")
	p.press(".holdings", "Revoke in acme …")
	p.includeOrphans("2 leases")
	p.confirm("Revoke 2 leases")
	p.press("dialog", "Close")
	p.sees("They are not logged in now, and no lease of theirs is left.")
	harness.Eventually(t, "only the namesake's user", func() bool { return slices.Equal(users(), []string{ofNamesake}) })

	// The history still names the user and the person.
	p.search(inLog)
	p.sees("carol: readonly at pg\n"+inLog, "gone", "with token-module")
}
