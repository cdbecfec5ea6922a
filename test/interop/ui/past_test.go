//go:build system

package ui

import (
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp/kb"
)

func TestWhoHadAccessAtATimeIsAnsweredAsByTheCommandLine(t *testing.T) {
	team(t, "then", "=sum")
	team(t, "then/007", "db", "retired")
	ask(t, 204, "POST", "then/sys/auth/userpass", `{"type":"userpass"}`)
	ann := logInByPassword(t, "then/", "ann", `path "*" { capabilities = ["create", "update", "sudo"] }`)
	revoke := func(id string) {
		ask(t, 204, "PUT", "then/007/sys/leases/revoke", fmt.Sprintf(`{"lease_id":%q,"sync":true}`, id))
	}

	// These names need protection from spreadsheets.
	ask(t, 204, "POST", "then/auth/token/roles/oct-2026", `{"token_explicit_max_ttl":"1h"}`)
	ask(t, 200, "POST", "then/auth/token/create/oct-2026", `{"policies":["default"]}`)
	issue(t, "then/=sum/app", "1h")

	earlier := issueAs(t, ann, "then/007/db/app", "30m")
	revoke(earlier)
	living := issueAs(t, createToken(t, ann, "then", "-orphan", "-ttl=1h"), "then/007/db/app", "30m")
	gone := issueAs(t, createToken(t, ann, "then"), "then/007/db/app", "30m")
	ofRetired := issueAs(t, ann, "then/007/retired/app", "30m")

	// The time is that at which the last of them was issued, to the nanosecond.
	lookup, _ := ask(t, 200, "PUT", "then/007/sys/leases/lookup", fmt.Sprintf(`{"lease_id":%q}`, ofRetired))["data"].(map[string]any)
	at := fmt.Sprint(lookup["issue_time"])
	time.Sleep(10 * time.Millisecond)
	revoke(gone)
	ask(t, 204, "DELETE", "then/007/sys/mounts/retired", "")
	later := issueAs(t, ann, "then/007/db/app", "30m")

	p := newTab(t, cluster.Nodes[0])
	p.logIn(cluster.Token)
	p.keepFiles()
	p.goTo("leases?namespace=then")
	p.isIn("then")
	p.press("main", "Who had access …")
	p.typeInto("dialog input", at+kb.Enter)
	p.sees("leases existed on", living, gone, ofRetired, "ann: db/app")
	if shown := p.shown(); strings.Contains(shown, earlier) || strings.Contains(shown, later) || strings.Contains(shown, "Revoke") {
		t.Errorf("the page has a lease of another time, or offers a revocation:\n%s", shown)
	}

	p.press("main", "Export")
	p.sees("Saved")
	written, stderr, code := cluster.CLI("lease", "search", "-namespace=then", "-all-namespaces", "-format=csv", "-existed-at="+at)
	if code != 0 || !strings.Contains(written, ",'oct-2026,") || !strings.Contains(written, ",'=sum/,") {
		t.Fatalf("the command has ended with %d, %s and %s, want 0 and the fields 'oct-2026 and '=sum/", code, stderr, written)
	}
	if saved := p.savedFile(); saved != written {
		t.Errorf("the page has saved\n%s\nand the command has written\n%s", saved, written)
	}

	// Only the history knows this mount.
	p.expect("status of 400")
	p.goTo("leases?namespace=then&mount=retired&existed_at=" + url.QueryEscape(at))
	p.until("the lease of the disabled mount", fmt.Sprintf("%s === %q", found, ofRetired))
}

func TestThePastKnowsThePersonWhoHasLeftByTheirShortName(t *testing.T) {
	team(t, "left", "db")
	ask(t, 204, "POST", "left/sys/auth/userpass", `{"type":"userpass"}`)
	ann := logInByPassword(t, "left/", "ann", `path "*" { capabilities = ["create", "update"] }`)
	id := issueAs(t, ann, "left/db/app", "30m")

	lookup, _ := ask(t, 200, "PUT", "left/sys/leases/lookup", fmt.Sprintf(`{"lease_id":%q}`, id))["data"].(map[string]any)
	ask(t, 204, "PUT", "left/sys/leases/revoke-search", `{"display_name":"userpass-ann","sync":true}`)
	address := func(name string) string {
		return "leases?" + url.Values{"namespace": {"left"}, "existed_at": {fmt.Sprint(lookup["issue_time"])}, "display_name": {name},
			"q": {name}}.Encode()
	}

	p := newTab(t, cluster.Nodes[0])
	p.logIn(cluster.Token)
	p.goTo(address("Ann"))
	p.sees("2 leases existed on", id)

	p.goTo(address("an"))
	p.sees("Who do you mean?", "had exactly this name", "userpass-ann")
}

func TestTheQuestionAboutThePastIsRefusedAsByTheCommandLine(t *testing.T) {
	team(t, "asked", "db")
	id := issue(t, "asked/db/app", "1h")
	p := newTab(t, cluster.Nodes[1])
	p.expect("status of 400", "status of 404")
	p.logIn(cluster.Token)

	for _, c := range []struct{ at, filter, value, sees string }{
		{"now", "label", "team:payments", "cannot be combined with a label"},
		{"now", "status", "active", "cannot be combined with a status"},
		{"now", "sort", "id", "cannot be combined with an order"},
		{"now", "mount", "mistyped", `no mount at "mistyped"`},
		{"+1h", "role", "app", "this time is in the future"},
		{"noon", "role", "app", `"noon" is not a time`},
	} {
		_, stderr, code := cluster.CLI("lease", "search", "-namespace=asked", "-all-namespaces", "-existed-at="+c.at, "-"+c.filter+"="+c.value)
		if code == 0 {
			t.Errorf("the command answers for %v, and says %s", c, stderr)
		}

		p.goTo("leases?" + url.Values{"namespace": {"asked"}, "existed_at": {c.at}, c.filter: {c.value}}.Encode())
		p.until(c.sees, fmt.Sprintf(`document.querySelector(".state.failed")?.innerText.includes(%q)`, c.sees))
	}

	// A time without a zone is that of the browser, and the address gets the zone.
	p.goTo("leases?namespace=asked")
	p.until("the page without filters", `!document.querySelector(".chips, .state.failed")`)
	p.press("main", "Who had access …")
	p.typeInto("dialog input", "2001-01-01 14:00"+kb.Enter)
	p.until("that time in the address", `Date.parse(new URLSearchParams(location.hash).get("existed_at")) === +new Date(2001, 0, 1, 14) &&
		location.hash.endsWith("Z")`)

	// The history may drop the records of that time while they are read. The leases that still exist must not be taken for all.
	js[bool](p, `(globalThis.fetch = ((send) => async (to, how) => /leases\/history.*limit=1000/.test(to)
		? new Response('{"errors":["the history does not reach back that far"]}', { status: 400 }) : send(to, how))(fetch), true)`)
	p.goTo("leases?namespace=asked&existed_at=now")
	p.sees("The history does not reach back that far.")
	if shown := p.shown(); strings.Contains(shown, id) {
		t.Errorf("a part of the leases is shown:\n%s", shown)
	}

	// Neither may those of a token that can only search.
	searcher := newTab(t, cluster.Nodes[1])
	searcher.logInWithFewRights(token(t, "asked", `path "asked/sys/leases/search" { capabilities = ["read", "sudo"] }
path "asked/sys/leases/history" { capabilities = ["read"] }`))
	searcher.goTo("leases?namespace=asked&existed_at=now")
	searcher.sees("No permission", "list and sudo on sys/leases/lookup")
	if shown := searcher.shown(); strings.Contains(shown, id) {
		t.Errorf("a part of the leases is shown:\n%s", shown)
	}
}
