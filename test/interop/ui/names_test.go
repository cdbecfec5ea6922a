//go:build system

package ui

import (
	"fmt"
	"path"
	"strings"
	"testing"

	"github.com/chromedp/chromedp/kb"
)

func TestTheHashOfATokenIsCutShortAndCanBeCopied(t *testing.T) {
	team(t, "hashed")
	createToken(t, cluster.Token, "hashed", "-policy=default", "-ttl=1h")
	p := newTab(t, cluster.Nodes[0])
	p.logIn(cluster.Token)
	p.goTo("leases?namespace=hashed&sort=id")
	p.until("the token", found)
	id := js[string](p, found)
	hash := path.Base(id)

	js[bool](p, `(navigator.clipboard.writeText = async (text) => { globalThis.copied = text; }, true)`)
	for _, c := range []struct{ place, sees string }{
		{"leases?namespace=hashed&sort=id", "Leases that were found"},
		{"leases/auth/token/create?namespace=hashed", "Below auth/token/create/"},
		{"lease/" + id + "?namespace=hashed", "Facts"},
	} {
		p.goTo(c.place)
		p.sees(c.sees, hash[:8])
		if text := js[string](p, "document.title + document.body.innerText"); strings.Contains(text, hash[:20]) {
			t.Errorf("%s shows the whole hash:\n%s", c.place, text)
		}

		js[bool](p, `(globalThis.copied = "", document.querySelector(".copy-id").focus(), true)`)
		p.keys(kb.Enter)
		p.until("the whole ID in the clipboard", fmt.Sprintf("copied === %q", id))
	}

	// Without a clipboard, as over plain HTTP to another machine, the ID is selected.
	js[bool](p, `(Object.defineProperty(navigator, "clipboard", { value: undefined }), document.querySelector(".copy-id").click(), true)`)
	p.until("the whole ID, selected", fmt.Sprintf("getSelection().toString() === %q", id))
}

func TestTheHolderOfAnOldRecordIsUnknown(t *testing.T) {
	team(t, "old", "db")
	ask(t, 204, "POST", "old/sys/auth/userpass", `{"type":"userpass"}`)
	id := issueAs(t, createToken(t, logInByPassword(t, "old/", "lee", issuesAnywhere), "old", "-display-name=job"), "old/db/app", "30m")
	p := newTab(t, cluster.Nodes[1])
	p.logIn(cluster.Token)

	// Such a record lacks the field.
	js[bool](p, `(globalThis.fetch = ((send) => async (to, how) => {
		const response = await send(to, how);
		if (!/leases\/(search|lookup|history)/.test(to)) return response;
		return new Response((await response.text()).replaceAll('"holder":', '"other":'), response);
	})(fetch), true)`)

	p.goTo("leases?namespace=old&mount=db")
	p.sees("unknown\nwith token-job")
	p.openLease(id)
	p.sees("Requested by\nunknown", "with token-job", "Find or revoke all that this token holds")
	if shown := p.shown(); strings.Contains(shown, "this person holds") {
		t.Errorf("the page links to a person whom it does not know:\n%s", shown)
	}
}

func TestSentencesFitOneLeaseAndNameTheDatabaseUser(t *testing.T) {
	team(t, "worded")
	s := newTarget(t)
	s.hooksIn(t, "worded/", "vpn", "staff")
	ask(t, 200, "POST", "worded/vpn/creds/staff", "{}")
	stuck := s.irrevocableIn(t, "worded/", "vpn", "staff", 1, refusal{403, "end the login: it is disabled, but owns a table"})

	p := newTab(t, cluster.Nodes[2])
	p.logIn(cluster.Token)
	p.goTo("overview?namespace=worded")
	p.sees("1 lease could not be revoked. Its credential may still work")

	p.goTo("leases/vpn?namespace=worded")
	p.press("main", "Revoke all …")
	p.sees("It becomes invalid at once. Its credential is destroyed")

	for _, place := range []string{"irrevocable", "lease/" + stuck[0]} {
		p.goTo(place + "?namespace=worded")
		p.sees("the database user is disabled, but owns a table")
		if shown := p.shown(); strings.Contains(shown, "end the login") {
			t.Errorf("%s quotes the name of the step:\n%s", place, shown)
		}
	}
}
