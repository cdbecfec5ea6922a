//go:build system

package ui

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/leasehold/leasehold/test/harness"
)

// TestCommandsNameTheNamespace: a command that is copied from the page must not act on the root namespace.
func TestCommandsNameTheNamespace(t *testing.T) {
	ask(t, 200, "POST", "sys/namespaces/copied", "{}")
	p := newTab(t, cluster.Nodes[0])
	p.expect("status of 404")
	p.typeInto("#namespace", "copied")
	p.logIn(cluster.Token)

	p.sees("leasehold secrets enable -namespace=copied lease", "leasehold write -namespace=copied lease/first ttl=10m")
	p.goTo("locks")
	p.sees("leasehold lock -namespace=copied locks/nightly -- sleep 60")
}

func TestEmptyResultsLeadToTheOtherNamespaceWithoutACommand(t *testing.T) {
	team(t, "unsearched")
	team(t, "unsearched/eu", "db")
	id := issue(t, "unsearched/eu/db/app", "1h")
	p := newTab(t, cluster.Nodes[0])
	p.expect("status of 404", "status of 400")
	p.typeInto("#namespace", "unsearched")
	p.logIn(cluster.Token)

	p.goTo("leases?role=nobody")
	p.sees("No lease here or in a namespace below")

	p.goTo("leases/eu/db")
	p.sees("No leases below this prefix", "belongs to the namespace unsearched/eu")
	p.press(".summary", "Revoke all …")
	p.sees("in this namespace: nothing is left to revoke here")
	p.quotesNoFlag()
	p.press("dialog", "Close")
	p.press("main", "Open it there")
	p.isIn("unsearched/eu")
	p.until("the prefix there", `document.querySelector("[data-total]")?.dataset.total === "1"`)

	p.goTo("lease/" + id)
	p.isIn("unsearched/eu")
	p.sees("Facts", "root: db/app")

	p.goTo("leases")
	p.press("main", "List them all")
	p.sees(id)
}

// quotesNoFlag reports advice that was written for the command line.
func (p *tab) quotesNoFlag() {
	p.t.Helper()
	if text := js[string](p, "document.body.innerText"); regexp.MustCompile(` -[a-z]|"leasehold |X-Vault`).MatchString(text) {
		p.t.Errorf("the page quotes a command or a flag:\n%s", text)
	}
}

// isIn waits until the switcher and the address both name a namespace.
func (p *tab) isIn(namespace string) {
	p.t.Helper()
	p.until("the namespace "+namespace, fmt.Sprintf(`document.querySelector(".switcher strong")?.textContent === %[1]q &&
		new URLSearchParams(location.hash.split("?")[1]).get("namespace") === %[1]q`, namespace))
}

// switchTo opens the switcher, types a text, and presses Enter.
func (p *tab) switchTo(typed string) {
	p.t.Helper()
	p.until("the switcher", `document.querySelector(".switcher")`)
	js[bool](p, `document.querySelector(".switcher").click() ?? true`)
	p.until("the list of namespaces", `document.querySelector(".choices")`)
	p.typeInto("#namespace-sought", typed+kb.Enter)
}

func TestTheSwitcherOffersWhatTheTokenMaySee(t *testing.T) {
	for _, namespace := range []string{"offered", "offered/eu", "offered-not"} {
		team(t, namespace, "db")
	}
	p := newTab(t, cluster.Nodes[1])
	p.run(chromedp.EmulateViewport(360, 740))
	p.logInWithFewRights(token(t, "offered", `path "offered/*" { capabilities = ["read", "list", "sudo", "update"] }`))
	p.isIn("root")
	stored := js[string](p, "JSON.stringify(sessionStorage)")

	js[bool](p, `document.querySelector(".switcher").click() ?? true`)
	p.until("three namespaces", `[...document.querySelectorAll(".choices a")].map((a) => a.textContent).join() === "root,offered,offered/eu"`)
	inside(p, "the switcher", 360)
	p.typeInto("#namespace-sought", "EU"+kb.Enter)
	p.isIn("offered/eu")
	p.sees("What expires next")

	// One that exists and one that does not look the same to a token that may see neither.
	for _, namespace := range []string{"offered-not", "offered-never"} {
		p.switchTo(namespace)
		p.sees("The namespace "+namespace+" cannot be opened", "It does not exist, or this token has no permission in it.")
	}
	if now := js[string](p, "JSON.stringify(sessionStorage)"); now != stored {
		t.Errorf("switching has changed the stored session from %s to %s", stored, now)
	}
}

func TestALinkOpensItsNamespaceAndAnOldOneThatOfTheLogin(t *testing.T) {
	team(t, "linked", "db")
	team(t, "linked/eu", "db")
	team(t, "linked-not")
	id := issue(t, "linked/eu/db/app", "1h")
	ask(t, 204, "PUT", "linked/sys/policies/acl/all", `{"policy":"path \"*\" { capabilities = [\"read\",\"list\",\"update\",\"sudo\"] }"}`)
	auth, _ := ask(t, 200, "POST", "linked/auth/token/create", `{"policies":["all"]}`)["auth"].(map[string]any)

	// The link is opened before the login, which does not even name the token's namespace.
	p := newTab(t, cluster.Nodes[2])
	p.goTo("lease/" + id + "?namespace=linked/eu")
	p.sees("This link leads to linked/eu.")
	p.logInWithFewRights(fmt.Sprint(auth["client_token"]))
	p.sees("Facts", "logged in at linked")
	p.isIn("linked/eu")
	if n := js[int](p, `[...document.querySelectorAll('a[href^="#/"]')].filter((a) => !a.href.includes("namespace=")).length`); n > 0 {
		t.Errorf("%d links name no namespace", n)
	}

	p.goTo("jobs")
	p.isIn("linked")
	p.sees("This page is about this namespace alone.")

	p.run(chromedp.Navigate(p.at + "/ui/?namespace=linked/eu"))
	p.isIn("linked/eu")

	for _, outside := range []string{"root", "linked-not"} {
		p.goTo("mine?namespace=" + outside)
		p.sees("The namespace "+outside+" cannot be opened", "This token belongs to the namespace linked")
	}
}

func TestAPreviewInOneTeamNeverRevokesInAnother(t *testing.T) {
	ids := make(map[string]string)
	for _, namespace := range []string{"twin-a", "twin-b"} {
		team(t, namespace, "db")
		ids[namespace] = issue(t, namespace+"/db/app", "1h")
	}
	p := newTab(t, cluster.Nodes[0])
	p.expect("status of 404")
	p.logIn(cluster.Token)
	preview := func() {
		p.goTo("leases/db?namespace=twin-a")
		p.isIn("twin-a")
		p.press("main", "Revoke all …")
		p.sees("Namespace twin-a", ids["twin-a"])
		p.typeInto("dialog input", "db/")
	}

	// A step back closes the dialog, and its button does nothing any more.
	p.goTo("leases/db?namespace=twin-b")
	p.isIn("twin-b")
	preview()
	js[bool](p, `(globalThis.stale = document.querySelector("dialog .button.danger"), history.back(), true)`)
	p.isIn("twin-b")
	p.until("no dialog", `!document.querySelector("dialog")`)
	js[bool](p, "stale.click() ?? true")

	// A click between the change of the address and the page's reaction still acts where the preview was.
	preview()
	js[bool](p, `(location.hash = "#/leases/db?namespace=twin-b", document.querySelector("dialog .button.danger").click(), true)`)
	p.isIn("twin-b")
	harness.Eventually(t, "the lease of the preview to end", func() bool { return !lives(t, "twin-a", ids["twin-a"]) })

	if !lives(t, "twin-b", ids["twin-b"]) {
		t.Error("the other team's lease was revoked")
	}
	var sentTo []any
	for _, r := range p.requests() {
		if strings.Contains(r.URL, "/sys/leases/revoke") {
			sentTo = append(sentTo, r.Headers["X-Vault-Namespace"])
		}
	}
	if fmt.Sprint(sentTo) != "[twin-a]" {
		t.Errorf("revocations were sent to %v, want one to twin-a", sentTo)
	}
}

// lives reports whether a lease of a namespace is active.
func lives(t *testing.T, namespace, id string) bool {
	t.Helper()
	status, text, err := cluster.Do(0, "PUT", "/v1/"+namespace+"/sys/leases/lookup", fmt.Sprintf(`{"lease_id":%q}`, id))
	if err != nil {
		t.Fatalf("the lookup of %s: %v", id, err)
	}
	if status != 200 && status != 400 {
		t.Fatalf("the lookup of %s: %d %s, want 200 or 400", id, status, text)
	}
	return strings.Contains(text, `"status":"active"`)
}
