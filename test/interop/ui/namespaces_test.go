//go:build system

package ui

import "testing"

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

// TestEmptyResultsShowTheWarning adds the header in the browser, so that the test does not depend on the words of the server.
func TestEmptyResultsShowTheWarning(t *testing.T) {
	ask(t, 200, "POST", "sys/namespaces/unsearched", "{}")
	p := newTab(t, cluster.Nodes[0])
	p.expect("status of 404", "status of 400")
	p.typeInto("#namespace", "unsearched")
	p.logIn(cluster.Token)
	js[bool](p, `(() => {
		const send = window.fetch;
		window.fetch = async (url, options) => {
			const response = await send(url, options);
			const headers = new Headers(response.headers);
			headers.set("X-Leasehold-Warning", "look below " + new URL(url).pathname + ".");
			return new Response(response.body, { status: response.status, headers });
		};
		return true;
	})()`)

	p.goTo("leases?role=nobody")
	p.sees("No match", "look below /v1/sys/leases/search.")
	p.goTo("irrevocable")
	p.sees("Nothing is irrevocable", "look below /v1/sys/leases.")
	p.goTo("lease/eu/db/creds/app/1")
	p.sees("There is no such lease", "look below /v1/sys/leases/lookup.")
	p.goTo("leases/eu/db")
	p.sees("No leases below this prefix", "look below /v1/sys/leases/stats.")
	p.press(".summary", "Revoke all …")
	p.sees("in this namespace: nothing is left to revoke here", "look below /v1/sys/leases/preview.")
}
