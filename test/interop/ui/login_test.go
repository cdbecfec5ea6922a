//go:build system

package ui

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/leasehold/leasehold/backend/auth/jwt/jwttest"
)

// method enables an auth method until the end of the test. listed sets whether the log-in page shows it.
func method(t *testing.T, path, kind, description string, listed bool) {
	t.Helper()
	seen := map[bool]string{true: "unauth", false: "hidden"}[listed]
	ask(t, 204, "POST", "sys/auth/"+path,
		fmt.Sprintf(`{"type":%q,"description":%q,"config":{"listing_visibility":%q}}`, kind, description, seen))
	t.Cleanup(func() { ask(t, 204, "DELETE", "sys/auth/"+path, "") })
}

// startProvider starts an identity provider whose users may do everything here, and enables it at a path that the page lists.
func startProvider(t *testing.T, path string) *jwttest.Provider {
	t.Helper()
	provider := jwttest.NewProvider(t)
	method(t, path, "oidc", "Acme <b>staff</b>", true)
	config := provider.Config()
	config["default_role"] = "staff"
	text, err := json.Marshal(config)
	if err != nil {
		t.Fatal(err)
	}
	ask(t, 204, "POST", "auth/"+path+"/config", string(text))
	ask(t, 204, "PUT", "sys/policies/acl/all",
		`{"policy":"path \"*\" { capabilities = [\"create\", \"read\", \"update\", \"delete\", \"list\", \"sudo\"] }"}`)
	var back []string
	for _, node := range cluster.Nodes[:2] {
		back = append(back, node+"/ui/vault/auth/"+path+"/oidc/callback")
	}
	ask(t, 204, "POST", "auth/"+path+"/role/staff",
		fmt.Sprintf(`{"user_claim":"email","bound_claims_type":"glob","bound_claims":{"sub":"*"},
			"allowed_redirect_uris":%q,"token_policies":"all","token_ttl":"1h"}`, strings.Join(back, ",")))
	return provider
}

// choose selects a log-in method with the keyboard.
func (p *tab) choose(words string) {
	p.t.Helper()
	p.until("the method "+words, fmt.Sprintf(`[...document.querySelectorAll("#method option")].some((o) => o.textContent === %q)`, words))
	js[bool](p, fmt.Sprintf(`(() => { const s = document.querySelector("#method");
		s.closest("details").open = true;
		s.selectedIndex = [...s.options].findIndex((o) => o.textContent === %q); return s.dispatchEvent(new Event("change")); })()`, words))
}

// TestLogInAtAnIdentityProvider: the log-in happens in the same tab and works through every node. Reloading the page and going
// back do no harm.
func TestLogInAtAnIdentityProvider(t *testing.T) {
	provider := startProvider(t, "acme/sso")
	provider.Change(func(w *jwttest.World) { w.Asks = true })
	for _, node := range cluster.Nodes[:2] {
		p := newTab(t, node)
		p.expect("a request to another host: " + provider.URL)
		p.until("one button, and no form", `document.querySelector(".providers button") && !document.querySelector("details").open`)

		p.press(".providers", "Log in with Acme <b>staff</b> (acme/sso)")
		p.until("the provider", `document.querySelector("#sign-in")`)
		js[bool](p, "history.back() ?? true")
		p.until("the form again, ready", `document.querySelector("form button[type=submit]")?.textContent === "Log in"`)
		p.press("form", "Log in")
		p.until("the provider again", `document.querySelector("#sign-in")`)

		p.run(chromedp.Reload())
		js[bool](p, `document.querySelector("#sign-in").click() ?? true`)
		p.sees("What expires next", "acme-sso-ann@example.com")
		at := js[string](p, "location.href + JSON.stringify(localStorage)")
		if strings.Contains(at, "code") {
			t.Errorf("%s: left behind is %s, want no code", node, at)
		}
		if strings.Contains(at, "state") {
			t.Errorf("%s: left behind is %s, want no state", node, at)
		}
		if strings.Contains(at, "lhs.") {
			t.Errorf("%s: left behind is %s, want no token", node, at)
		}

		js[bool](p, "history.back() ?? true")
		p.until("the provider after a step back", `document.querySelector("#sign-in")`)
		js[bool](p, `document.querySelector("#sign-in").click() ?? true`)
		p.sees("What expires next")

		p.press(".foot", "Log out")
		p.until("the way that was used last", `document.querySelector("#method").selectedOptions[0]?.textContent.includes("acme/sso")`)
	}
}

// TestRefusedByAnIdentityProvider: the page shows who refused the log-in, and what an operator has to allow.
func TestRefusedByAnIdentityProvider(t *testing.T) {
	provider := startProvider(t, "strict")
	provider.Change(func(w *jwttest.World) { w.Refusal = "access_denied" })
	p := newTab(t, cluster.Nodes[0])
	p.expect("a request to another host: "+provider.URL, "status of 400")
	p.choose("Acme <b>staff</b> (strict)")
	p.press("form", "Log in")
	p.sees("The identity provider has refused: access_denied.")
	p.choose("Acme <b>staff</b> (strict)")
	p.typeInto("#role", "nobody")
	p.keys(kb.Enter)
	p.sees("allowed_redirect_uris lack " + cluster.Nodes[0] + "/ui/vault/auth/strict/oidc/callback")
	p.run(chromedp.Navigate(cluster.Nodes[0] + "/ui/vault/auth/strict/oidc/callback?code=a&state=b"))
	p.sees("This login did not start in this tab")
}

// TestLogInByPassword logs in with the keyboard alone, at a method that is not listed, in a namespace, on a narrow screen.
func TestLogInByPassword(t *testing.T) {
	ask(t, 200, "POST", "sys/namespaces/crew", "{}")
	ask(t, 204, "POST", "crew/sys/auth/people", `{"type":"userpass"}`)
	ask(t, 204, "POST", "crew/auth/people/users/ann", `{"password":"correct horse","token_ttl":"1h"}`)

	p := newTab(t, cluster.Nodes[1])
	p.expect("status of 40")
	p.run(chromedp.EmulateViewport(360, 740))
	p.choose("Name and password")
	if wide := js[int](p, "document.documentElement.scrollWidth"); wide > 360 {
		t.Errorf("the form is %d wide", wide)
	}

	p.typeInto("#username", "ann")
	p.keys(kb.Tab)
	p.keys("wrong")
	p.keys(kb.Tab)
	p.keys("people")
	p.keys(kb.Tab)
	p.keys("crew")
	p.keys(kb.Enter)
	p.until("a refusal", `document.querySelector("#login-said [role=alert]")`)

	js[bool](p, `(document.querySelector("#password").value = "", true)`)
	p.typeInto("#password", "correct horse")
	p.keys(kb.Enter)
	p.until("the page", `document.querySelector(".nav")`)
	p.run(chromedp.EmulateViewport(1280, 800)) // a narrow page does not show who is logged in
	p.sees("logged in at crew", "people-ann")

	if kept := js[string](p, "JSON.stringify(localStorage) + JSON.stringify(sessionStorage)"); strings.Contains(kept, "horse") {
		t.Errorf("the password is kept: %s", kept)
	}
	unnamed := js[int](p, `[...document.querySelectorAll("input, select")].filter((f) => !f.labels?.length && !f.ariaLabel).length`)
	if unnamed > 0 {
		t.Errorf("%d fields have no name", unnamed)
	}
}
